//! PID 1 of a container: reaps zombies.
//!
//! PID 1 inherits all orphans in the container, and has to reap them. Otherwise they stay as zombies, which look
//! alive to a store that checks the process id in its lock file. The agent cannot do that itself: it would take the exits of its nodes
//! away from the tasks that wait for them.

use std::io;
use std::process::{Command, ExitCode};

use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

/// Exit code of a program that was ended by a signal, plus the signal's number, as in a shell.
const ENDED_BY_SIGNAL: u8 = 128;

/// Whether this process inherits all orphans.
pub(super) fn is_pid_1() -> bool {
    std::process::id() == 1
}

/// Starts this program again with the same arguments, passes signals on to it, and waits for all processes until it has ended.
pub(super) fn run_agent_as_child() -> io::Result<ExitCode> {
    let mut command = Command::new(std::env::current_exe()?);
    let agent = command.args(std::env::args_os().skip(1)).spawn()?;
    let agent = Pid::from_raw(agent.id() as i32);
    let signals = [Signal::SIGCHLD, Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP];
    let signals = SigSet::from_iter(signals);
    // Block the signals only after the spawn, because the agent would inherit the mask.
    signals.thread_block()?;
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG))? {
            WaitStatus::Exited(pid, code) if pid == agent => return Ok(ExitCode::from(code as u8)),
            WaitStatus::Signaled(pid, signal, _) if pid == agent => {
                return Ok(ExitCode::from(ENDED_BY_SIGNAL + signal as u8));
            }
            WaitStatus::StillAlive => match signals.wait()? {
                Signal::SIGCHLD => {}
                signal => kill(agent, signal)?,
            },
            _ => {}
        }
    }
}
