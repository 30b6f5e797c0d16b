//! An agent as `chaos` sees it: handles requests, forwards ports, and returns files.

use std::error::Error as _;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;
use std::task::{Context, Waker};
use std::time::Duration;

use hosts::place::connection::{HostProcess, NoAgent};
use proto::chaos::host_service_client::HostServiceClient;
use proto::chaos::{FetchRequest, FilePart};
use proxy::{accept_connections, tunnel};
use serde::de::{DeserializeOwned, IgnoredAny};
use tokio::net::TcpListener;
use tokio::process::Command;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::task::coop::unconstrained;
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status};

use super::{AgentError, Request, version};
use crate::node::FreezeHost;

/// Time for an agent to end its nodes and remove their files.
const CLEANUP_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for the agent's process to exit after its cleanup.
const EXIT_TIMEOUT: Duration = Duration::from_secs(5);

/// Sends requests to an agent.
type Client = HostServiceClient<Channel>;

/// An agent on another machine and the connection to it. Clones share both, and the last one ends them.
#[derive(Debug, Clone)]
pub struct Agent {
    host: Arc<str>,
    client: Client,
    process: Arc<HostProcess>,
    runtime: Handle,
}

impl Agent {
    /// Starts an agent with this command, whose standard input and output become the connection, and waits until it
    /// responds. `host` is its name in messages.
    pub async fn start(host: &str, command: Command) -> Result<Agent, AgentError> {
        let (process, pipes) = HostProcess::start(command)
            .map_err(|source| AgentError::Start { host: host.to_owned(), source })?;
        let client = match tunnel::connect(pipes).await {
            // The log of a node can have many megabytes.
            Ok(channel) => Client::new(channel).max_decoding_message_size(usize::MAX),
            Err(problem) => return Err(start_error(host.to_owned(), problem, &process).await),
        };
        let agent =
            Agent { host: host.into(), client, process: Arc::new(process), runtime: Handle::current() };
        // The connection begins with the first request. Until then, the agent hears nothing, and would soon give up.
        // Every version knows this request, and its answer shows whether the agent has another version.
        agent.execute::<u64>(Request::ReadClock).await?;
        Ok(agent)
    }

    pub fn host(&self) -> &str {
        &self.host
    }

    /// Sends a request and returns its result, whose type the documentation of `Request` names.
    pub async fn execute<T: DeserializeOwned>(&self, request: Request) -> Result<T, AgentError> {
        let json = serde_json::to_vec(&request).expect("a request can be written as JSON");
        let request = proto::chaos::Order { json: json.into() };
        let answer = self.client.clone().execute(request).await;
        let answer = self.check(answer).await?;
        version::check(&answer).map_err(|what| self.refused(what))?;
        serde_json::from_slice(&answer.get_ref().json)
            .map_err(|error| self.refused(format!("its answer cannot be read: {error}")))
    }

    /// Sends a request from any thread, without waiting for its result. Later requests do not overtake it.
    pub fn send(&self, request: Request) {
        let agent = self.clone();
        let mut call = Box::pin(unconstrained(async move {
            if let Err(error) = agent.execute::<IgnoredAny>(request).await {
                tracing::debug!(%error, "a request failed for whose result nobody waits");
            }
        }));
        let _runtime = self.runtime.enter();
        // The first poll puts the request in the queue of the connection, which a new task would do too late.
        let mut context = Context::from_waker(Waker::noop());
        if call.as_mut().poll(&mut context).is_pending() {
            self.runtime.spawn(call);
        }
    }

    /// Listens on this port of the loopback interface here, and forwards the connections of this user to the same port there,
    /// until the guard is dropped.
    pub async fn forward(&self, port: u16) -> Result<ForwardedPort, AgentError> {
        self.forward_from(SocketAddrV4::new(Ipv4Addr::LOCALHOST, port), port).await
    }

    /// Like `forward`, but listens at `here`, which may be any loopback address.
    pub(crate) async fn forward_from(
        &self,
        here: SocketAddrV4,
        port: u16,
    ) -> Result<ForwardedPort, AgentError> {
        let listener = TcpListener::bind(here).await;
        let listener = listener.map_err(|source| AgentError::Port {
            host: self.host().to_owned(),
            port: here.port(),
            source,
        })?;
        let mut work = JoinSet::new();
        let client = self.client.clone();
        let forward = move |caller, _| tunnel::forward(caller, port, client.clone());
        work.spawn(accept_connections(listener, forward));
        Ok(ForwardedPort { _work: work })
    }

    /// Copies the files of all nodes there into directories below `into`; with `logs_only`, without their data.
    pub async fn fetch(&self, into: &Path, logs_only: bool) -> Result<(), AgentError> {
        let answer = self.client.clone().fetch(FetchRequest { logs_only }).await;
        let mut parts = self.check(answer).await?.into_inner();
        let mut latest = None;
        while let Some(part) = self.check(parts.message().await).await? {
            let path = path_inside(into, &part.path)
                .ok_or_else(|| self.refused(format!("`{}` is not a path inside a directory", part.path)))?;
            latest = match write_part(&path, &part, latest) {
                Ok(file) => Some((part.path, file)),
                Err(source) => return Err(AgentError::File { path, source }),
            };
        }
        Ok(())
    }

    /// Ends the agent (`Request::Exit`), and waits until its process is gone.
    pub async fn close(&self) {
        // If this fails, the agent has lost the connection, and exits as well.
        let _ = timeout(CLEANUP_TIMEOUT, self.execute::<IgnoredAny>(Request::Exit)).await;
        self.process.end_within(EXIT_TIMEOUT).await;
    }

    async fn check<T>(&self, answer: Result<T, Status>) -> Result<T, AgentError> {
        let status = match answer {
            Ok(answer) => return Ok(answer),
            Err(status) => status,
        };
        // Only errors that arise on this side have a source.
        if matches!(status.code(), Code::Unavailable | Code::Unknown) || status.source().is_some() {
            return Err(AgentError::Lost {
                host: self.host().to_owned(),
                said: self.process.last_lines().await,
            });
        }
        Err(AgentError::Refused {
            host: self.host().to_owned(),
            what: status.message().to_owned(),
            is_missing: status.code() == Code::NotFound,
        })
    }

    fn refused(&self, what: String) -> AgentError {
        AgentError::Refused { host: self.host().to_owned(), what, is_missing: false }
    }
}

impl FreezeHost for Agent {
    fn freeze(&self) {
        self.send(Request::Freeze);
    }
}

async fn start_error(host: String, problem: NoAgent, process: &HostProcess) -> AgentError {
    match problem {
        NoAgent::Printed(output) => AgentError::Printed { host, output },
        NoAgent::Ended => AgentError::Lost { host, said: process.last_lines().await },
        NoAgent::Silent => AgentError::Silent { host, said: process.last_lines().await },
    }
}

/// A port of this machine that leads to another host. Dropping this closes the listener and its connections.
#[derive(Debug)]
pub struct ForwardedPort {
    _work: JoinSet<()>,
}

/// `None` if the path leads out of the directory.
fn path_inside(folder: &Path, path: &str) -> Option<PathBuf> {
    let is_name = |part: Component<'_>| matches!(part, Component::Normal(_));
    let is_inside = !path.is_empty() && Path::new(path).components().all(is_name);
    is_inside.then(|| folder.join(path))
}

/// Writes a piece of a file and returns the file. `latest` is the file of the previous piece.
fn write_part(path: &Path, part: &FilePart, latest: Option<(String, File)>) -> io::Result<File> {
    let mut file = match latest {
        Some((name, file)) if name == part.path => file,
        _ => {
            // The data of a node is as private here as on its host.
            let create = |folder| fs::DirBuilder::new().recursive(true).mode(0o700).create(folder);
            path.parent().map_or(Ok(()), create)?;
            File::create(path)?
        }
    };
    file.write_all(&part.data)?;
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[tokio::test]
    async fn a_lost_connection_is_explained_by_the_last_lines_of_standard_error() {
        let error = Agent::start("db1", shell("echo no route >&2; exit 255")).await;
        let error = error.unwrap_err();
        assert!(matches!(&error, AgentError::Lost { said, .. } if said == "no route"));
        assert_eq!(error.to_string(), "the connection to db1 has ended: no route");

        let error = Agent::start("db1", shell("seq 9 >&2")).await.unwrap_err();
        assert!(matches!(error, AgentError::Lost { said, .. } if said == "5 | 6 | 7 | 8 | 9"));
    }

    #[tokio::test]
    async fn a_login_that_prints_without_end_is_quoted() {
        let error = Agent::start("db1", shell("exec yes")).await;
        let error = error.unwrap_err().to_string();
        assert!(error.starts_with("db1 has printed \"y | y | y\""), "{error}");
    }

    /// Tokio's paused clock skips ahead to the timeout.
    #[tokio::test(start_paused = true)]
    async fn a_login_that_hangs_is_given_up() {
        let error = Agent::start("db1", shell("exec sleep 60")).await.unwrap_err();
        let expected = "no agent has answered on db1 within 60s; check that the host is up";
        assert_eq!(error.to_string(), expected);
    }

    #[tokio::test]
    async fn a_program_that_does_not_exist_is_named() {
        let error = Agent::start("db1", Command::new("/no/ssh")).await.unwrap_err();
        assert!(matches!(error, AgentError::Start { .. }));
        assert!(error.to_string().contains("db1") && error.to_string().contains("/no/ssh"));
    }

    #[test]
    fn files_stay_inside_the_folder() {
        let inside = |path: &str| path_inside(Path::new("run/n1"), path);
        assert_eq!(inside("data/log"), Some("run/n1/data/log".into()));
        for path in ["", "..", "../n2", "data/../../n2", "/etc/passwd"] {
            assert_eq!(inside(path), None, "{path}");
        }
    }

    #[test]
    fn pieces_of_a_file_are_put_together() {
        let folder = tempfile::tempdir().unwrap();
        let mut latest = None;
        for (name, data) in [("a/log", "on"), ("a/log", "e"), ("empty", ""), ("b", "two")] {
            let part = FilePart { path: name.to_owned(), data: data.into() };
            let file = write_part(&folder.path().join(name), &part, latest).unwrap();
            latest = Some((part.path, file));
        }
        let read = |name: &str| fs::read_to_string(folder.path().join(name)).unwrap();
        assert_eq!([read("a/log"), read("empty"), read("b")], ["one", "", "two"]);
    }
}
