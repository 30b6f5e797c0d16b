//! The connection to an agent, as the caller sees it: gRPC over the standard input and output of the process that starts the agent, such as
//! `ssh`.
//!
//! The connection begins after [`AGENT_LINE`]: a login or the start of a container may take longer than any reply later on, and may
//! print anything before that line.

use std::collections::VecDeque;
use std::future::{Ready, ready};
use std::io;
use std::process::Stdio;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use hyper_util::rt::TokioIo;
use record::format::printable;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, BufReader, Join, join};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tonic::codegen::Service;
use tonic::transport::{Channel, Endpoint, Uri};

use super::command::{LOGGED_IN, detached, last_lines_of};

/// What an agent writes before the connection begins.
pub const AGENT_LINE: &str = "whitewater agent\n";
/// Time for the login, or for a container to start, until the agent has written [`AGENT_LINE`].
pub const START_TIMEOUT: Duration = Duration::from_secs(60);
/// The most output that may precede [`AGENT_LINE`].
const LOGIN_BYTES_MAX: usize = 256 << 10;
/// How much of the end of the output is quoted if [`AGENT_LINE`] does not come.
const QUOTED_BYTES_MAX: usize = 300;

/// A connection that was silent for so long is pinged.
pub const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
/// The connection is lost if a ping has no reply for so long.
pub const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(10);
/// How many bytes may wait for the receiver of one stream.
pub const STREAM_WINDOW: u32 = 1 << 20;
/// How many bytes may wait for all receivers. Suspended receivers must never fill this window, because all calls share it.
pub const CONNECTION_WINDOW: u32 = 1 << 30;

/// How many lines of standard error are kept.
const LAST_LINES: usize = 5;
/// How long to wait for the end of standard error.
const LAST_LINES_TIMEOUT: Duration = Duration::from_secs(1);

/// A running process that carries the connection to an agent, such as `ssh`. It is killed when dropped.
#[derive(Debug)]
pub struct HostProcess {
    child: tokio::sync::Mutex<Child>,
    last_lines: Arc<Mutex<VecDeque<String>>>,
    /// The task that reads standard error; `None` once it was awaited.
    reader: tokio::sync::Mutex<Option<JoinHandle<()>>>,
}

impl HostProcess {
    /// Starts the command, and returns its standard input and output, for [`connect`].
    pub fn start(mut command: Command) -> io::Result<(HostProcess, Pipes)> {
        // Ctrl-C in the terminal must not end the connection before this process has finished the run.
        detached(&mut command).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().map_err(|error| {
            let program = command.as_std().get_program().display();
            io::Error::new(error.kind(), format!("{program}: {error}"))
        })?;
        let input = child.stdin.take().expect("standard input is a pipe");
        let output = child.stdout.take().expect("standard output is a pipe");
        let errors = child.stderr.take().expect("standard error is a pipe");

        let last_lines = Arc::default();
        let reader = tokio::spawn(keep_last_lines(errors, Arc::clone(&last_lines)));
        let process = HostProcess {
            child: tokio::sync::Mutex::new(child),
            last_lines,
            reader: tokio::sync::Mutex::new(Some(reader)),
        };
        Ok((process, join(output, input)))
    }

    /// The last lines that the process wrote to standard error before the connection ended.
    pub async fn last_lines(&self) -> String {
        let mut reader = self.reader.lock().await;
        if let Some(reader) = reader.take() {
            // Standard error can outlive the process: a shared connection of `ssh` keeps it open.
            let _ = timeout(LAST_LINES_TIMEOUT, reader).await;
        }
        lock(&self.last_lines).make_contiguous().join(" | ")
    }

    /// Waits until the process has ended, and kills it after this time.
    pub async fn end_within(&self, limit: Duration) {
        let mut child = self.child.lock().await;
        if timeout(limit, child.wait()).await.is_err() {
            // This fails only if the process has just ended.
            let _ = child.kill().await;
        }
    }
}

async fn keep_last_lines(errors: ChildStderr, last_lines: Arc<Mutex<VecDeque<String>>>) {
    let mut lines = BufReader::new(errors).split(b'\n');
    while let Ok(Some(line)) = lines.next_segment().await {
        let line = printable(String::from_utf8_lossy(&line).trim());
        if line.ends_with(LOGGED_IN) {
            lock(&last_lines).clear();
        } else if !line.is_empty() {
            let mut last_lines = lock(&last_lines);
            last_lines.push_back(line);
            if last_lines.len() > LAST_LINES {
                last_lines.pop_front();
            }
        }
    }
}

fn lock(lines: &Mutex<VecDeque<String>>) -> MutexGuard<'_, VecDeque<String>> {
    lines.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Why there is no connection.
#[derive(Debug, PartialEq, Eq)]
pub enum NoAgent {
    /// Standard output has ended.
    Ended,
    /// Nothing has come within [`START_TIMEOUT`].
    Silent,
    /// The last output, after which [`AGENT_LINE`] has not come in time.
    Printed(String),
}

/// Waits until the agent has started, and connects to it.
///
/// The connection begins with the first call, which has to follow soon: until then, the agent receives nothing, and would time out.
pub async fn connect(mut pipes: Pipes) -> Result<Channel, NoAgent> {
    wait_for_agent(&mut pipes).await?;
    let channel = Endpoint::from_static("http://agent")
        .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .connect_with_connector_lazy(Connector(Some(TokioIo::new(pipes))));
    Ok(channel)
}

pub(super) async fn wait_for_agent(output: &mut (impl AsyncRead + Unpin)) -> Result<(), NoAgent> {
    let mut printed = Vec::new();
    match timeout(START_TIMEOUT, read_login(output, &mut printed)).await {
        Ok(Err(_)) => Err(NoAgent::Ended),
        _ if printed.ends_with(AGENT_LINE.as_bytes()) => Ok(()),
        _ => {
            let last = last_lines_of(&printed[printed.len().saturating_sub(QUOTED_BYTES_MAX)..]);
            Err(last.map_or(NoAgent::Silent, NoAgent::Printed))
        }
    }
}

/// Reads byte by byte, because what follows the line of the agent belongs to the connection.
async fn read_login(output: &mut (impl AsyncRead + Unpin), printed: &mut Vec<u8>) -> io::Result<()> {
    while !printed.ends_with(AGENT_LINE.as_bytes()) && printed.len() < LOGIN_BYTES_MAX {
        printed.push(output.read_u8().await?);
    }
    Ok(())
}

/// The standard output and input of a process.
pub type Pipes = Join<ChildStdout, ChildStdin>;

/// A connector that connects only once: data lost in the pipes cannot be sent again.
struct Connector(Option<TokioIo<Pipes>>);

impl Service<Uri> for Connector {
    type Response = TokioIo<Pipes>;
    type Error = io::Error;
    type Future = Ready<io::Result<TokioIo<Pipes>>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        let pipes = self.0.take();
        ready(pipes.ok_or_else(|| io::Error::new(io::ErrorKind::NotConnected, "the connection has ended")))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncWriteExt, duplex};
    use tokio::time::sleep;

    use super::*;

    /// Waits for an agent behind a login that takes `time`, prints `printed`, and then stays silent.
    async fn after_login(time: Duration, printed: &str) -> Result<(), NoAgent> {
        let (mut login, mut output) = duplex(1000);
        let log_in = async {
            sleep(time).await;
            login.write_all(printed.as_bytes()).await.unwrap();
        };
        tokio::join!(log_in, wait_for_agent(&mut output)).1
    }

    #[tokio::test(start_paused = true)]
    async fn a_login_may_take_longer_than_a_reply() {
        let slow = KEEP_ALIVE_INTERVAL + 3 * KEEP_ALIVE_TIMEOUT;
        assert_eq!(after_login(slow, AGENT_LINE).await, Ok(()));
        let too_slow = START_TIMEOUT + Duration::from_secs(1);
        assert_eq!(after_login(too_slow, AGENT_LINE).await, Err(NoAgent::Silent));
    }

    #[tokio::test(start_paused = true)]
    async fn a_login_may_print_something_but_has_to_start_the_agent() {
        let after = async |text: &str| after_login(Duration::ZERO, text).await;
        for text in ["Welcome!\n", "\n", "no line break", "whitewater "] {
            assert_eq!(after(&format!("{text}{AGENT_LINE}")).await, Ok(()), "{text}");
        }
        assert_eq!(after("password: ").await, Err(NoAgent::Printed("password:".to_owned())));
        let endless = "=".repeat(LOGIN_BYTES_MAX + 1);
        let expected = endless[..QUOTED_BYTES_MAX].to_owned();
        assert_eq!(after(&endless).await, Err(NoAgent::Printed(expected)));
    }

    /// What the agent sends right after its line must not be lost.
    #[tokio::test]
    async fn the_connection_begins_after_the_line() {
        let (mut agent, mut output) = duplex(1000);
        agent.write_all(AGENT_LINE.as_bytes()).await.unwrap();
        agent.write_all(b"settings").await.unwrap();
        drop(agent);
        wait_for_agent(&mut output).await.unwrap();
        let mut rest = String::new();
        output.read_to_string(&mut rest).await.unwrap();
        assert_eq!(rest, "settings");
        assert_eq!(wait_for_agent(&mut output).await, Err(NoAgent::Ended));
    }
}
