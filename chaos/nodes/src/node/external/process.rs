//! The process of an external node, which is no child of this one: only signals reach it.

use std::time::Duration;

use hosts::proc::ProcessStat;
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::time::{Instant, sleep};

use super::listener::listening_socket;

/// Time for a process to be suspended or resumed.
const REACTION_TIMEOUT: Duration = Duration::from_secs(5);
const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// The first process of a machine or container, which ignores signals from within.
pub(super) const INIT: i32 = 1;

/// A handle to one process, which never refers to a later process with the same PID.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct ExternalProcess {
    pid: i32,
    mark: ProcessIdentity,
}

/// What identifies a process, although its PID may be reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ProcessIdentity {
    /// The start time of the process.
    Start(u64),
    /// A socket that listens on this port: see [`listening_socket`].
    Socket { port: u16, number: u64 },
}

impl ExternalProcess {
    /// An error if there is no such process.
    pub(super) fn of(pid: i32) -> Result<ExternalProcess, ProcessError> {
        let stat = ProcessStat::of(pid).ok_or(ProcessError::Gone { pid })?;
        Ok(ExternalProcess { pid, mark: ProcessIdentity::Start(stat.started) })
    }

    /// The process in another container that listens on this port. Nothing is known of it but that socket, and like the first process
    /// there, it gets no signals.
    pub(super) fn out_of_reach(port: u16) -> Option<ExternalProcess> {
        let number = listening_socket(port)?;
        Some(ExternalProcess { pid: INIT, mark: ProcessIdentity::Socket { port, number } })
    }

    pub(super) fn pid(self) -> i32 {
        self.pid
    }

    pub(super) fn is_there(self) -> bool {
        self.state().is_some()
    }

    /// Whether this user may send signals to the process.
    pub(super) fn check_rights(self) -> Result<(), ProcessError> {
        self.signal(None)
    }

    /// Suspends the process (SIGSTOP), and waits until the system reports it as stopped.
    pub(super) async fn suspend(self) -> Result<(), ProcessError> {
        self.signal(Some(Signal::SIGSTOP))?;
        let is_done = |state: Option<char>| matches!(state, Some('T') | None);
        self.wait_until(is_done, Signal::SIGSTOP, REACTION_TIMEOUT).await?;
        if self.is_there() { Ok(()) } else { Err(ProcessError::Gone { pid: self.pid }) }
    }

    /// Resumes the process (SIGCONT), and waits until it runs. Accepts that it may have ended.
    pub(super) async fn resume(self) -> Result<(), ProcessError> {
        match self.signal(Some(Signal::SIGCONT)) {
            Ok(()) | Err(ProcessError::Gone { .. }) => {}
            Err(error) => return Err(error),
        }
        let is_done = |state: Option<char>| state != Some('T');
        self.wait_until(is_done, Signal::SIGCONT, REACTION_TIMEOUT).await
    }

    /// Sends a signal that ends the process; [`ExternalProcess::gone`] waits until it has.
    pub(super) fn end(self, signal: Signal) -> Result<(), ProcessError> {
        self.signal(Some(signal))
    }

    /// Waits until the process has ended after this signal.
    pub(super) async fn gone(self, signal: Signal, limit: Duration) -> Result<(), ProcessError> {
        self.wait_until(|state| state.is_none(), signal, limit).await
    }

    /// As in [`ProcessStat::state`]; `None` if the process has ended.
    fn state(self) -> Option<char> {
        match self.mark {
            ProcessIdentity::Start(started) => {
                let stat = ProcessStat::of(self.pid)?;
                (stat.started == started).then_some(stat.state)
            }
            // Whether it runs or sleeps is not visible.
            ProcessIdentity::Socket { port, number } => {
                (listening_socket(port) == Some(number)).then_some('S')
            }
        }
    }

    /// Sends a signal. With `None`, only checks the permission to send one.
    pub(super) fn signal(self, signal: Option<Signal>) -> Result<(), ProcessError> {
        let pid = self.pid;
        if pid == INIT {
            return Err(ProcessError::Init);
        }
        if !self.is_there() {
            return Err(ProcessError::Gone { pid });
        }
        kill(Pid::from_raw(pid), signal).map_err(|error| match error {
            Errno::ESRCH => ProcessError::Gone { pid },
            source => ProcessError::Refused { pid, source },
        })
    }

    async fn wait_until(
        self,
        is_done: impl Fn(Option<char>) -> bool,
        signal: Signal,
        limit: Duration,
    ) -> Result<(), ProcessError> {
        let deadline = Instant::now() + limit;
        while !is_done(self.state()) {
            if Instant::now() > deadline {
                let pid = self.pid;
                return Err(ProcessError::NoReaction { pid, signal, limit });
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}

/// Why a process cannot be controlled.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ProcessError {
    #[error("process {pid} has ended")]
    Gone { pid: i32 },
    #[error(
        "the store is the first process of its machine or container, which cannot be suspended or killed from within; \
         let another process start it"
    )]
    Init,
    #[error(
        "cannot send signals to process {pid}; log in as root, or add `sudo: true` to the file given with --on: {source}"
    )]
    Refused { pid: i32, source: Errno },
    #[error("process {pid} has not reacted to {signal} within {limit:?}")]
    NoReaction { pid: i32, signal: Signal, limit: Duration },
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::{Child, Command};

    use super::*;

    fn start() -> (Child, ExternalProcess) {
        let child = Command::new("sleep").arg("60").spawn().unwrap();
        let process = ExternalProcess::of(child.id() as i32).unwrap();
        (child, process)
    }

    #[tokio::test]
    async fn a_process_is_suspended_and_resumed() {
        let (mut child, process) = start();
        process.check_rights().unwrap();
        process.suspend().await.unwrap();
        let suspended = process.state();
        process.resume().await.unwrap();
        let resumed = process.state();
        child.kill().unwrap();
        child.wait().unwrap();
        assert_eq!(suspended, Some('T'));
        assert!(resumed.is_some_and(|state| state != 'T'), "{resumed:?}");
    }

    #[tokio::test]
    async fn a_process_that_has_ended_gets_no_signals() {
        let (mut child, process) = start();
        process.end(Signal::SIGKILL).unwrap();
        process.gone(Signal::SIGKILL, REACTION_TIMEOUT).await.unwrap();
        assert_eq!(child.wait().unwrap().signal(), Some(Signal::SIGKILL as i32));
        let error = process.suspend().await.unwrap_err();
        assert!(matches!(error, ProcessError::Gone { .. }), "{error}");
        process.resume().await.unwrap();
    }

    /// The PID of a process that has ended may be reused.
    #[test]
    fn a_later_process_with_the_same_id_is_another_one() {
        let (mut child, process) = start();
        let ProcessIdentity::Start(started) = process.mark else { panic!("{process:?}") };
        let earlier = ExternalProcess { mark: ProcessIdentity::Start(started - 1), ..process };
        let error = earlier.end(Signal::SIGKILL).unwrap_err();
        let is_there = process.is_there();
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(matches!(error, ProcessError::Gone { .. }) && is_there, "{error}");
    }

    #[test]
    fn the_first_process_is_refused() {
        let process = ExternalProcess { pid: INIT, mark: ProcessIdentity::Start(0) };
        let error = process.check_rights().unwrap_err();
        assert!(matches!(error, ProcessError::Init), "{error}");
    }
}
