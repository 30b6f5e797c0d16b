//! The owner of a child process: starts, signals and reaps it, and waits until each signal has taken effect.

use std::io;
use std::process::ExitStatus;
use std::time::Duration;

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::process::{ChildStdin, ChildStdout, Command};
use tokio::time::{Instant, sleep, timeout};

use super::node_group::is_supervisor;
use super::{Exit, Supervised};
use crate::proc::{ProcessStat, process_tree};

/// Time for SIGKILL, SIGSTOP and SIGCONT to take effect.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for a supervisor to reap the processes that were killed.
const REAP_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The processes of a node, to signal them from any thread and without waiting.
#[derive(Debug, Clone, Copy)]
pub struct Processes {
    /// The process that was started.
    pub root: Pid,
    /// Whether the descendants of `root` belong to the node.
    pub is_tree: bool,
}

impl Processes {
    /// The PIDs of the processes, the root first.
    pub fn pids(self) -> Vec<i32> {
        if self.is_tree { process_tree(self.root.as_raw()) } else { vec![self.root.as_raw()] }
    }

    /// Sends a signal to all processes, and returns their PIDs, the root first. Except for SIGCONT, a tree is suspended before, so that
    /// none of its processes forks meanwhile.
    pub fn signal(self, signal: Signal) -> nix::Result<Vec<i32>> {
        if !self.is_tree {
            return kill(self.root, signal).map(|()| self.pids());
        }
        let pids = match signal {
            Signal::SIGCONT => self.pids(),
            _ => self.suspend_tree(),
        };
        for pid in pids.iter().filter(|_| signal != Signal::SIGSTOP) {
            // The process may have exited meanwhile.
            let _ = kill(Pid::from_raw(*pid), signal);
        }
        Ok(pids)
    }

    /// Suspends all processes of the tree, until there are no new ones, and returns their PIDs.
    fn suspend_tree(self) -> Vec<i32> {
        let mut suspended = Vec::new();
        loop {
            let mut pids = self.pids();
            pids.retain(|pid| !suspended.contains(pid));
            if pids.is_empty() {
                return suspended;
            }
            for pid in pids {
                // The process may have exited meanwhile.
                let _ = kill(Pid::from_raw(pid), Signal::SIGSTOP);
                suspended.push(pid);
            }
        }
    }
}

/// A child process in a process group of its own. Dropping it kills its [`Processes`]; the runtime then reaps it.
///
/// Once it is reaped, it is never signalled again: its PID may belong to another process.
#[derive(Debug)]
pub struct Child {
    child: tokio::process::Child,
    processes: Processes,
    /// Whether the child is a supervisor whose processes were killed. It then exits by itself, and counts as killed too.
    is_reaping: bool,
}

/// Why a [`Child`] did not do what was asked. Each text follows the name of its node.
#[derive(Debug, thiserror::Error)]
pub enum ChildError {
    /// There is no process for this signal.
    #[error("cannot send {0}: it is not running")]
    NotRunning(Signal),
    /// The kernel has refused the signal.
    #[error("cannot send {0}: {1}")]
    Signal(Signal, Errno),
    /// The kernel does not report the exit of the child.
    #[error("cannot wait for its exit: {0}")]
    Wait(io::Error),
    /// The child has not exited within this time.
    #[error("is still running after {0:?}")]
    StillRunning(Duration),
    /// The process with this PID was not suspended or resumed in time.
    #[error("process {0} did not react to SIGSTOP or SIGCONT")]
    NoReaction(i32),
    /// The descendant with this PID has not exited in time.
    #[error("process {0} is still there after SIGKILL")]
    Survivor(i32),
}

impl Child {
    /// Starts the command, within a runtime. For `is_tree`, see [`Processes`].
    pub fn spawn(command: &mut Command, is_tree: bool) -> io::Result<Child> {
        // Ctrl-C in the terminal must reach only this process, not the nodes.
        let child = command.process_group(0).spawn()?;
        let pid = child.id().expect("it has not been reaped yet");
        let root = Pid::from_raw(pid.cast_signed());
        Ok(Child { child, processes: Processes { root, is_tree }, is_reaping: false })
    }

    /// The PID of the child, also after it was reaped.
    pub fn pid(&self) -> Pid {
        self.processes.root
    }

    /// Takes the child's standard input and output, if both are pipes.
    pub fn take_pipes(&mut self) -> Option<(ChildStdin, ChildStdout)> {
        self.child.stdin.take().zip(self.child.stdout.take())
    }

    /// Reaps the child if it has exited. Later calls return the same status.
    pub fn try_wait(&mut self) -> Option<Exit> {
        let status = self.child.try_wait().ok().flatten()?;
        Some(self.exit(status))
    }

    fn exit(&self, status: ExitStatus) -> Exit {
        if self.is_reaping { Exit::from_raw(Signal::SIGKILL as i32) } else { status.into() }
    }

    /// Waits for the child to exit, and reaps it. This closes its standard input, unless that was taken.
    pub async fn wait(&mut self, limit: Duration) -> Result<Exit, ChildError> {
        match timeout(limit, self.child.wait()).await {
            Ok(status) => status.map(|status| self.exit(status)).map_err(ChildError::Wait),
            Err(_) => Err(ChildError::StillRunning(limit)),
        }
    }

    /// Sends SIGKILL to all processes of the child, and waits until they have released their files and ports.
    pub async fn kill(&mut self) -> Result<Exit, ChildError> {
        let pids = self.send_kill()?;
        // The root is reaped last, so that a caller who cancels this future does not keep a PID that is free again.
        let survivor = || pids[1..].iter().copied().find(|pid| ProcessStat::of(*pid).is_some());
        wait_for_none(&survivor).await.map_err(ChildError::Survivor)?;
        if self.is_reaping && self.wait(REAP_TIMEOUT).await.is_err() {
            self.signal(Signal::SIGKILL)?;
        }
        self.wait(SIGNAL_TIMEOUT).await
    }

    /// Kills all processes but a supervisor, which has to reap the others. Returns their PIDs, the root first.
    fn send_kill(&mut self) -> Result<Vec<i32>, ChildError> {
        self.child.id().ok_or(ChildError::NotRunning(Signal::SIGKILL))?;
        if self.processes.is_tree && is_supervisor(self.pid()) {
            let pids = self.processes.suspend_tree();
            // A supervisor that has started nothing yet would still do so.
            if pids.len() > 1 {
                self.is_reaping = true;
                for pid in &pids[1..] {
                    // The process may have exited meanwhile.
                    let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
                }
                return self.send(self.root(), Signal::SIGCONT).map(|_| pids);
            }
        }
        self.signal(Signal::SIGKILL)
    }

    /// Asks a child of this kind to end, and kills it if it outlasts its grace period, which a supervisor enforces by itself.
    pub async fn end(&mut self, kind: Supervised) -> Result<Exit, ChildError> {
        match self.terminate(kind.grace_period() + SIGNAL_TIMEOUT).await {
            Err(ChildError::StillRunning(_)) => self.kill().await,
            ended => ended,
        }
    }

    fn root(&self) -> Processes {
        Processes { is_tree: false, ..self.processes }
    }

    /// Sends SIGTERM to the root only, which shuts down the others, and waits for its exit.
    pub async fn terminate(&mut self, limit: Duration) -> Result<Exit, ChildError> {
        self.send(self.root(), Signal::SIGTERM)?;
        self.wait(limit).await
    }

    /// Sends SIGSTOP, and waits until the kernel reports all processes of the child as stopped. A traced process is in the state `t`.
    pub async fn pause(&self) -> Result<(), ChildError> {
        self.change_state(Signal::SIGSTOP, &['T', 't']).await
    }

    /// Like [`Child::pause`], but accepts that a process may be exiting.
    pub async fn pause_unless_exiting(&self) -> Result<(), ChildError> {
        self.change_state(Signal::SIGSTOP, &['T', 't', 'Z', 'X']).await
    }

    /// Sends SIGCONT, and waits until no process of the child is stopped. Accepts that one has exited.
    pub async fn resume(&self) -> Result<(), ChildError> {
        self.change_state(Signal::SIGCONT, &['R', 'S', 'D', 'I', 't', 'Z', 'X']).await
    }

    /// Sends a signal, and waits until the kernel reports one of these states for all processes of the child.
    async fn change_state(&self, signal: Signal, states: &[char]) -> Result<(), ChildError> {
        self.signal(signal)?;
        let has_reacted = |pid: i32| ProcessStat::read(pid).is_some_and(|stat| states.contains(&stat.state));
        let processes = self.processes;
        let straggler = || processes.pids().into_iter().find(|pid| !has_reacted(*pid));
        wait_for_none(&straggler).await.map_err(ChildError::NoReaction)
    }

    fn signal(&self, signal: Signal) -> Result<Vec<i32>, ChildError> {
        self.send(self.processes, signal)
    }

    fn send(&self, to: Processes, signal: Signal) -> Result<Vec<i32>, ChildError> {
        self.child.id().ok_or(ChildError::NotRunning(signal))?;
        to.signal(signal).map_err(|error| ChildError::Signal(signal, error))
    }
}

impl Drop for Child {
    fn drop(&mut self) {
        // The child may have been reaped.
        let _ = self.send_kill();
    }
}

/// Polls until `pending` finds no process. Fails with the PID that it finds after [`SIGNAL_TIMEOUT`].
async fn wait_for_none(pending: &(dyn Fn() -> Option<i32> + Sync)) -> Result<(), i32> {
    let deadline = Instant::now() + SIGNAL_TIMEOUT;
    while let Some(pid) = pending() {
        if Instant::now() > deadline {
            return Err(pid);
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Stdio;

    use tokio::io::{AsyncBufReadExt, BufReader};

    use super::*;

    /// A shell, and the PID of its child.
    async fn tree() -> (Child, i32) {
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 60 & echo $!; wait"]);
        let mut child = Child::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()), true).unwrap();
        let mut lines = BufReader::new(child.take_pipes().unwrap().1).lines();
        (child, lines.next_line().await.unwrap().unwrap().parse().unwrap())
    }

    #[tokio::test]
    async fn signals_have_reached_the_whole_tree_when_a_call_returns() {
        let (mut child, descendant) = tree().await;
        let pids = [child.pid().as_raw(), descendant];
        let are_stopped = || pids.map(|pid| ProcessStat::of(pid).map(|stat| stat.state == 'T'));
        child.pause().await.unwrap();
        assert_eq!(are_stopped(), [Some(true); 2]);
        child.resume().await.unwrap();
        assert_eq!(are_stopped(), [Some(false); 2]);
        assert_eq!(child.try_wait(), None);
        let exit = child.kill().await.unwrap();
        assert!(exit.is_due_to(Signal::SIGKILL), "{exit}");
        assert_eq!((are_stopped(), child.try_wait()), ([None; 2], Some(exit)));
    }

    #[tokio::test]
    async fn a_reaped_child_is_not_signalled() {
        let mut child = Child::spawn(Command::new("sleep").arg("60"), false).unwrap();
        let waited = child.wait(Duration::from_millis(1)).await;
        assert!(matches!(waited, Err(ChildError::StillRunning(_))), "{waited:?}");
        assert!(child.terminate(SIGNAL_TIMEOUT).await.unwrap().is_due_to(Signal::SIGTERM));
        let killed = child.kill().await;
        assert!(matches!(killed, Err(ChildError::NotRunning(_))), "{killed:?}");
    }

    #[tokio::test]
    async fn dropping_kills_the_whole_tree() {
        let (child, descendant) = tree().await;
        let pids = [child.pid().as_raw(), descendant];
        drop(child);
        testkit::eventually("both processes to exit", || {
            pids.into_iter().find_map(ProcessStat::of).map_or(Ok(()), Err)
        });
    }
}
