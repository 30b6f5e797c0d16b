//! An agent from its start to its end, which leaves nothing behind.

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use edges::signals::{STOP, Signals};
use hosts::place::connection::AGENT_LINE;
use hosts::place::stdio::{self, Connection};
use proxy::tunnel::{self, Duplex};
use record::with_causes;
use stores::target::TemporaryFolder;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::consent::Consent;
use super::nodes::Nodes;
use super::service::{Host, NewProxies};
use super::{init, leftovers};

/// Time for the last reply to reach the other side.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// Runs the agent on this machine until its standard input ends. `node_command` starts a node of the
/// reference store. The agent's temporary directory is created in `folder`, or else in the system default. `is_allowed`
/// tells whether the owner of a store that runs here is known to allow tests.
pub fn main(
    node_command: Vec<String>,
    folder: Option<PathBuf>,
    is_allowed: bool,
    new_proxies: NewProxies,
) -> ExitCode {
    let result = if init::is_pid_1() {
        init::run_agent_as_child().map_err(Into::into)
    } else {
        run_to_end(node_command, folder, is_allowed, new_proxies).map(|()| ExitCode::SUCCESS)
    };
    result.unwrap_or_else(|error| {
        // Nobody may be there any more to read this.
        edges::say!("error: {}", with_causes(&*error));
        ExitCode::FAILURE
    })
}

fn run_to_end(
    node_command: Vec<String>,
    folder: Option<PathBuf>,
    is_allowed: bool,
    new_proxies: NewProxies,
) -> Result<(), Box<dyn Error>> {
    start_logging();
    // The nodes end with the thread that has started them, so the runtime is single-threaded.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let result = runtime.block_on(run(node_command, folder, Consent::new(is_allowed), new_proxies));
    // Otherwise, this would wait for files that are being copied.
    runtime.shutdown_background();
    result
}

/// Logs to standard error, because standard output carries the connection.
fn start_logging() {
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::WARN)
        .with_writer(io::stderr)
        .with_ansi(false)
        .with_target(false)
        // Printing internal errors panics once the other side has closed standard error.
        .log_internal_errors(false)
        .init();
}

async fn run(
    node_command: Vec<String>,
    folder: Option<PathBuf>,
    consent: Consent,
    new_proxies: NewProxies,
) -> Result<(), Box<dyn Error>> {
    let interrupted = interrupted()?;
    let mut connection = stdio::open().map_err(|error| {
        format!(
            "an agent needs pipes as its standard input and output ({error}); `chaos run --on` provides them"
        )
    })?;
    let folder = match folder {
        Some(parent) => TemporaryFolder::within(&parent),
        None => TemporaryFolder::new(),
    };
    let folder = folder.map_err(|error| {
        format!(
            "{}; an agent needs a directory that it can write: in the file given with --on, name one with `folder` for SSH \
             hosts, or add `options: [--tmpfs, /tmp]` for containers",
            with_causes(&error)
        )
    })?;
    // This needs a shell. A container may have none, but everything in it ends with the agent.
    let cleanup = leftovers::remove_at_the_end(folder.path()).ok();
    connection.write_all(AGENT_LINE.as_bytes()).await?;
    let served = serve(connection, folder, node_command, consent, new_proxies, interrupted).await;
    if let Some(cleanup) = cleanup {
        cleanup.disarm();
    }
    served
}

/// Completes at the first SIGINT, SIGTERM or SIGHUP.
fn interrupted() -> io::Result<impl Future<Output = ()>> {
    let mut signals = Signals::listen(&STOP)?;
    Ok(async move {
        signals.recv().await;
    })
}

/// Serves a connection until it ends, the other side requests an exit, or it is interrupted. Then
/// kills the nodes and what they have started, heals external nodes, closes all ports and
/// removes the directory.
pub(super) async fn serve<T>(
    stream: T,
    folder: TemporaryFolder,
    node_command: Vec<String>,
    consent: Consent,
    new_proxies: NewProxies,
    interrupted: impl Future<Output = ()>,
) -> Result<(), Box<dyn Error>>
where
    T: AsyncRead + AsyncWrite + Send + Unpin + 'static,
{
    let (connection, end) = Connection::<Box<dyn Duplex>>::new(Box::new(stream));
    let (job_sender, jobs) = mpsc::unbounded_channel();
    let (exit_sender, mut exits) = mpsc::unbounded_channel();
    // Errors of nodes name their files in this form.
    let path = fs::canonicalize(folder.path())?;
    let host = Arc::new(Host::new(path.clone(), consent, new_proxies, job_sender, exit_sender));
    let ports = host.network.node_ports().clone();
    let mut nodes = Nodes::new(node_command, path, host.freezer.clone(), host.tracers.clone(), ports);
    let (stop, stopped) = oneshot::channel::<()>();
    let mut serving = tunnel::serve(host.clone(), connection, stopped);

    let mut served = Ok(());
    let exit = tokio::select! {
        ended = &mut serving => {
            served = ended;
            None
        }
        () = end.reached() => None,
        () = interrupted => None,
        () = scenario::panics::occurred() => None,
        exit = exits.recv() => exit,
        () = nodes.work(jobs) => None,
    };
    // First, so that external nodes have their own network again when they are healed.
    host.packet_filter.close().await;
    match nodes.end_all().await {
        Ok(left) if left.is_empty() => {}
        Ok(left) => tracing::warn!("killed processes that outlived their nodes: {left:?}"),
        Err(process) => tracing::warn!("process {process} is still there after SIGKILL"),
    }
    host.close().await;
    drop(folder);
    if let Some(reply) = exit {
        let _ = reply.send(());
        drop(stop);
        let _ = timeout(REPLY_TIMEOUT, serving).await;
    }
    Ok(served?)
}
