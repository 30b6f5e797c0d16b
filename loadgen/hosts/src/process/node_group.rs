//! A node that consists of several programs, such as a server and the process that watches over it.
//!
//! All processes that descend from the programs stay below this one, even if they detach themselves, so signals reach the whole node.

use std::io;
use std::path::Path;
use std::process::{Child, Command, ExitCode};
use std::time::{Duration, Instant};

use clap::Args;
use edges::signals::Signals;
use nix::errno::Errno;
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitStatus, wait};
use nix::unistd::{Pid, getppid};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};

use super::Processes;
use super::node_exec::{ENVIRONMENT, exec_command, fail, own_command, signal_at_end_of};
use crate::proc::{ProcessStat, process_tree};

/// Exit code of a program that was ended by a signal, plus the signal's number, as in a shell.
const ENDED_BY_SIGNAL: u8 = 128;
/// Time for killed processes to disappear.
const KILL_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Run several programs as one node. They end with the first of them, with this process, and with its parent.
#[derive(Debug, Args)]
pub struct GroupArgs {
    /// Process ID of the parent.
    #[arg(long, value_name = "PID")]
    parent: i32,
    /// End with the program even if it exits with 0 and leaves processes behind. Otherwise these take its place, as daemons do.
    #[arg(long)]
    task: bool,
    /// Programs, each with its arguments as a JSON list.
    #[arg(required = true, last = true, value_name = "PROGRAM")]
    programs: Vec<String>,
}

/// The command that starts several programs, each given with its arguments, through `node-group` of `executable`.
pub fn group_command(executable: &Path, programs: &[Vec<String>]) -> Command {
    supervised(executable, &[], programs)
}

/// The command that runs a program with its arguments through `node-group` of `executable`, and then kills what it has left behind.
pub fn task_command(executable: &Path, words: &[String]) -> Command {
    supervised(executable, &["--task"], &[words.to_vec()])
}

fn supervised(executable: &Path, flags: &[&str], programs: &[Vec<String>]) -> Command {
    let mut command = own_command(executable);
    command.args(["node-group", "--parent", &std::process::id().to_string()]);
    command.args(flags).arg("--");
    let written = programs.iter().map(serde_json::to_string);
    command.args(written.map(|text| text.expect("texts can be written as JSON")));
    command
}

/// Runs the programs until one of them or the parent ends, or until SIGTERM.
pub fn group(args: &GroupArgs) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let ended = runtime.and_then(|runtime| runtime.block_on(run(args)));
    ended.unwrap_or_else(|failure| fail(&failure))
}

async fn run(args: &GroupArgs) -> io::Result<ExitCode> {
    let parent_ended = watch_parent(args.parent)?;
    let ended = tokio::select! {
        ended = supervise(args) => ended,
        () = parent_ended => Ok(ExitCode::from(ENVIRONMENT)),
    };
    kill_children();
    ended
}

/// Returns a future that is ready when the parent has ended.
///
/// The kernel announces that with SIGCONT: SIGKILL would leave no time to kill detached descendants, such as the PostgreSQL of
/// Patroni, and no other signal reaches a suspended process. A suspended process group gets SIGHUP first.
fn watch_parent(parent: i32) -> io::Result<impl Future<Output = ()>> {
    let mut signals = Signals::listen(&[Signal::SIGCONT, Signal::SIGHUP])?;
    signal_at_end_of(parent, Signal::SIGCONT)?;
    Ok(async move {
        while getppid() == Pid::from_raw(parent) {
            signals.recv().await;
        }
    })
}

async fn supervise(args: &GroupArgs) -> io::Result<ExitCode> {
    // Orphans become children of this process, so that they can be found.
    set_child_subreaper(true)?;
    let mut terminate = Signals::listen(&[Signal::SIGTERM])?;
    // For each program, its process or those that have taken its place.
    let mut programs = Vec::new();
    for program in &args.programs {
        programs.push(vec![Pid::from_raw(start(program)?.id() as i32)]);
    }
    let mut ends = reap();
    loop {
        let end = tokio::select! {
            end = ends.recv() => end,
            _ = terminate.recv() => break,
        };
        let Some(pid) = end.and_then(|end| end.pid()) else {
            return Ok(exit_code(end));
        };
        let known = programs.concat();
        let Some(program) = programs.iter_mut().find(|program| program.contains(&pid)) else {
            continue;
        };
        program.retain(|other| *other != pid);
        if matches!(end, Some(WaitStatus::Exited(_, 0))) && !args.task {
            program.extend(children().into_iter().filter(|child| !known.contains(child)));
        }
        if program.is_empty() {
            return Ok(exit_code(end));
        }
    }
    // A program may stop its own processes in an order of its own. Orphans that it leaves, as a shell does, get the signal next.
    let (mut next, mut signalled) = (programs.concat(), Vec::new());
    // A node with a single process takes its exit code from that process.
    let only = next.first().copied().filter(|_| next.len() == 1);
    let mut code = ExitCode::SUCCESS;
    loop {
        for pid in next {
            // An error means that the process has just ended.
            let _ = kill(pid, Signal::SIGTERM);
            signalled.push(pid);
        }
        let Some(end) = ends.recv().await else {
            return Ok(code);
        };
        if only.is_some() && end.pid() == only && !matches!(end, WaitStatus::Signaled(_, Signal::SIGTERM, _))
        {
            code = exit_code(Some(end));
        }
        next = children();
        let is_a_program_left = programs.iter().flatten().any(|pid| next.contains(pid));
        next.retain(|child| !is_a_program_left && !signalled.contains(child));
    }
}

/// The children of this process that have not ended.
fn children() -> Vec<Pid> {
    let own = std::process::id().cast_signed();
    let is_child = |pid: &i32| ProcessStat::of(*pid).is_some_and(|stat| stat.parent == own);
    process_tree(own)
        .into_iter()
        .filter(is_child)
        .map(Pid::from_raw)
        .collect()
}

/// Starts a program that ends with this process.
fn start(program: &str) -> io::Result<Child> {
    let words: Vec<String> = serde_json::from_str(program)
        .map_err(|error| io::Error::other(format!("{program} is not a JSON list of texts: {error}")))?;
    let executable = std::env::current_exe()?;
    let (program, arguments) = words
        .split_first()
        .ok_or_else(|| io::Error::other("a program without a name"))?;
    let mut command = exec_command(&executable, Path::new(program));
    command.args(arguments).spawn()
}

/// Reaps all children, and returns how they end, until there is none. Orphans must be reaped too:
/// a zombie seems to exist, and Patroni waits in vain for the end of its PostgreSQL.
fn reap() -> UnboundedReceiver<WaitStatus> {
    let (sender, ends) = unbounded_channel();
    std::thread::spawn(move || {
        loop {
            match wait() {
                Ok(status) => {
                    // Nobody listens any more when this process is about to end.
                    let _ = sender.send(status);
                }
                Err(Errno::EINTR) => {}
                // There are no processes left.
                Err(_) => return,
            }
        }
    });
    ends
}

/// Kills all descendants, including orphans, such as the PostgreSQL of a Patroni that has crashed, or was stopped during its start.
fn kill_children() {
    for child in children() {
        let tree = Processes {
            root: child,
            is_tree: true,
        };
        // An error means that the child has just ended.
        let _ = tree.signal(Signal::SIGKILL);
    }
    // A process that is still exiting would be taken for one that has outlived its node.
    let deadline = Instant::now() + KILL_TIMEOUT;
    while !children().is_empty() && Instant::now() < deadline {
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn exit_code(end: Option<WaitStatus>) -> ExitCode {
    match end {
        Some(WaitStatus::Exited(_, code)) => ExitCode::from(code as u8),
        Some(WaitStatus::Signaled(_, signal, _)) => {
            ExitCode::from(ENDED_BY_SIGNAL.wrapping_add(signal as i32 as u8))
        }
        _ => ExitCode::from(ENVIRONMENT),
    }
}
