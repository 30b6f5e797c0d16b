//! The hidden command `node-group`: the supervisor of a node, of a command of the user, or of a step of a benchmark.
//!
//! All processes that descend from its programs stay below it, even if they detach themselves. At SIGTERM, and when its parent ends in any
//! way, it asks them to end, kills them after a grace period, and reaps them.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use clap::{Args, ValueEnum};
use edges::signals::Signals;
use nix::errno::Errno;
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, wait, waitpid};
use nix::unistd::{Pid, getppid, getsid};
use tokio::sync::mpsc::{UnboundedReceiver, unbounded_channel};
use tokio::time::sleep;

use super::node_exec::{ENVIRONMENT, exec_command, fail, own_command, signal_at_end_of};
use crate::proc::{ProcessStat, process_tree};

const SUBCOMMAND: &str = "node-group";
/// With a number, the variable for each word of a program. As arguments of the supervisor, the words would show their secrets in the list
/// of processes, and a `pkill -f` among them would hit the supervisor.
const WORD_VARIABLE: &str = "WHITEWATER_WORD_";
/// Exit code of a program that was ended by a signal, plus the signal's number, as in a shell.
const ENDED_BY_SIGNAL: u8 = 128;
/// Time for killed processes to disappear.
const KILL_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// What is supervised.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Supervised {
    /// The programs of a node. If one exits with 0, the processes that it leaves take its place, as daemons do.
    Node,
    /// A program that runs to its end. What it has started ends with it.
    Task,
    /// A task that has a cluster of its own to shut down.
    Measurement,
    /// A command that injects or heals a fault. What it leaves running stays, since that may be the server of its user.
    Fault,
}

impl Supervised {
    /// The time from SIGTERM to SIGKILL. For a node, it counts only once the parent has ended: until then, the parent decides.
    pub fn grace_period(self) -> Duration {
        Duration::from_secs(match self {
            Supervised::Node => 1,
            Supervised::Task | Supervised::Fault => 5,
            Supervised::Measurement => 60,
        })
    }

    /// The command that runs a program with its arguments below `node-group` of `executable`.
    pub fn command(self, executable: &Path, words: &[impl AsRef<std::ffi::OsStr>]) -> Command {
        let kind = self.to_possible_value().expect("no kind is skipped");
        let mut command = own_command(executable);
        command.args([SUBCOMMAND, "--parent", &std::process::id().to_string()]);
        command.args(["--kind", kind.get_name()]);
        command.envs((0..).map(word_variable).zip(words));
        command
    }
}

/// Supervise programs. They end with the first of them, with this process, and with its parent.
#[derive(Debug, Args)]
pub struct GroupArgs {
    /// Process ID of the parent.
    #[arg(long, value_name = "PID")]
    parent: i32,
    /// What is supervised.
    #[arg(long, value_enum, default_value = "node")]
    kind: Supervised,
    /// Programs, each with its arguments as a JSON list [default: the one in the environment].
    #[arg(last = true, value_name = "PROGRAM")]
    programs: Vec<String>,
}

/// The command that starts several programs as one node, each given with its arguments, through `node-group` of `executable`.
pub fn group_command(executable: &Path, programs: &[Vec<String>]) -> Command {
    let mut command = Supervised::Node.command(executable, &[] as &[String]);
    let written = programs.iter().map(serde_json::to_string);
    command.arg("--").args(written.map(|text| text.expect("texts can be written as JSON")));
    command
}

fn word_variable(number: usize) -> String {
    format!("{WORD_VARIABLE}{number}")
}

/// Whether a process is a supervisor that has not ended. It may have been started through wrappers that replace themselves.
pub(super) fn is_supervisor(pid: Pid) -> bool {
    std::fs::read(format!("/proc/{pid}/cmdline"))
        .is_ok_and(|words| words.split(|byte| *byte == 0).nth(1) == Some(SUBCOMMAND.as_bytes()))
}

/// Runs the programs until one of them or the parent ends, or until SIGTERM.
pub fn group(args: &GroupArgs) -> ExitCode {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let ended = runtime.and_then(|runtime| runtime.block_on(run(args)));
    if args.kind != Supervised::Fault {
        kill_descendants();
    }
    ended.unwrap_or_else(|failure| fail(&failure))
}

async fn run(args: &GroupArgs) -> io::Result<ExitCode> {
    let mut parent_ended = std::pin::pin!(watch_parent(args.parent)?);
    // Orphans become children of this process, so that they can be found.
    set_child_subreaper(true)?;
    let mut terminate = Signals::listen(&[Signal::SIGTERM])?;
    let mut group = Group::start(args)?;
    let waits_for_parent = tokio::select! {
        code = group.first_end() => return Ok(code),
        _ = terminate.recv() => args.kind == Supervised::Node,
        () = &mut parent_ended => false,
    };
    let grace_period = async {
        if waits_for_parent {
            parent_ended.await;
        }
        sleep(args.kind.grace_period()).await;
    };
    if args.kind == Supervised::Fault {
        return Ok(group.interrupt(grace_period).await);
    }
    Ok(tokio::select! {
        code = group.stop() => code,
        () = grace_period => ended_by(Signal::SIGKILL),
    })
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

/// The programs of a supervisor.
struct Group {
    kind: Supervised,
    /// For each program, its process or those that have taken its place.
    programs: Vec<Vec<Pid>>,
    ends: UnboundedReceiver<WaitStatus>,
}

impl Group {
    fn start(args: &GroupArgs) -> io::Result<Group> {
        let mut programs = Vec::new();
        for program in &args.programs {
            let words: Vec<String> = serde_json::from_str(program).map_err(|error| {
                io::Error::other(format!("{program} is not a JSON list of texts: {error}"))
            })?;
            programs.push(vec![start(args.kind, words.into_iter().map(Into::into))?]);
        }
        if programs.is_empty() {
            let words = (0..).map(word_variable).map_while(std::env::var_os);
            programs.push(vec![start(args.kind, words)?]);
        }
        Ok(Group { kind: args.kind, programs, ends: reap() })
    }

    /// Waits until a program has ended. It is cancel safe.
    async fn first_end(&mut self) -> ExitCode {
        loop {
            let end = self.ends.recv().await;
            let Some(pid) = end.and_then(|end| end.pid()) else {
                return exit_code(end);
            };
            let known = self.programs.concat();
            let Some(program) = self.programs.iter_mut().find(|program| program.contains(&pid)) else {
                continue;
            };
            program.retain(|other| *other != pid);
            if matches!(end, Some(WaitStatus::Exited(_, 0))) && self.kind == Supervised::Node {
                program.extend(children().into_iter().filter(|child| !known.contains(child)));
            }
            if program.is_empty() {
                return exit_code(end);
            }
        }
    }

    /// Asks the programs to end, and waits until no process is left. A program may stop its own processes in an order of its own. Orphans
    /// that it leaves, as a shell does, get the signal next.
    async fn stop(&mut self) -> ExitCode {
        let (mut next, mut signalled) = (self.programs.concat(), Vec::new());
        // A node with a single process takes its exit code from that process.
        let only = next.first().copied().filter(|_| next.len() == 1);
        let mut code = ExitCode::SUCCESS;
        loop {
            send(&next, Signal::SIGTERM);
            signalled.extend(next);
            let Some(end) = self.ends.recv().await else {
                return code;
            };
            let is_as_asked = matches!(end, WaitStatus::Signaled(_, Signal::SIGTERM, _));
            if only.is_some() && end.pid() == only && !is_as_asked {
                code = exit_code(Some(end));
            }
            next = children();
            let is_a_program_left = self.programs.iter().flatten().any(|pid| next.contains(pid));
            next.retain(|child| !is_a_program_left && !signalled.contains(child));
        }
    }

    /// Asks all processes of a command to end at once, as a terminal does: a shell runs its trap only after the program that it waits for.
    /// Daemons are spared, and so is what a trap leaves running, since either may be the server that the command has started again.
    async fn interrupt(&mut self, grace_period: impl Future<Output = ()>) -> ExitCode {
        let program = self.programs.concat();
        let attached = || {
            let is_attached = |pid: &Pid| program.contains(pid) || getsid(Some(*pid)) == getsid(None);
            Vec::from_iter(descendants().into_iter().filter(is_attached))
        };
        let asked = attached();
        send(&asked, Signal::SIGTERM);
        // A program that has tried to read from the terminal is suspended.
        send(&asked, Signal::SIGCONT);
        let is_left = || attached().iter().any(|pid| asked.contains(pid));
        let ended = async {
            let code = self.first_end().await;
            while is_left() {
                sleep(POLL_INTERVAL).await;
            }
            code
        };
        tokio::select! {
            code = ended => return code,
            () = grace_period => {}
        }
        let is_hanging = attached().iter().any(|pid| program.contains(pid));
        kill_while(|_| {
            let mut doomed = attached();
            doomed.retain(|pid| is_hanging || asked.contains(pid));
            (!doomed.is_empty()).then_some(doomed)
        });
        ended_by(Signal::SIGKILL)
    }
}

fn send(processes: &[Pid], signal: Signal) {
    for pid in processes {
        // An error means that the process has just ended.
        let _ = kill(*pid, signal);
    }
}

/// The descendants of this process that have not ended.
fn descendants() -> Vec<Pid> {
    let tree = process_tree(std::process::id().cast_signed());
    tree.into_iter().skip(1).map(Pid::from_raw).collect()
}

/// The children among the [`descendants`].
fn children() -> Vec<Pid> {
    let own = std::process::id().cast_signed();
    let is_child = |pid: &Pid| ProcessStat::of(pid.as_raw()).is_some_and(|stat| stat.parent == own);
    descendants().into_iter().filter(is_child).collect()
}

/// Starts a program that ends with this process.
fn start(kind: Supervised, mut words: impl Iterator<Item = OsString>) -> io::Result<Pid> {
    let program = words.next().ok_or_else(|| io::Error::other("a program without a name"))?;
    let mut command = exec_command(&std::env::current_exe()?, Path::new(&program));
    for variable in (0..).map(word_variable).take_while(|name| std::env::var_os(name).is_some()) {
        command.env_remove(variable);
    }
    if kind == Supervised::Fault {
        // As in a shell, so that `kill 0` and `setsid` mean the same.
        command.process_group(0);
    }
    Ok(Pid::from_raw(command.args(words).spawn()?.id().cast_signed()))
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

/// Kills and reaps all descendants, including orphans, such as the PostgreSQL of a Patroni that has crashed. A zombie would go to PID 1,
/// which may never reap it, and a server that finds its old PID in use refuses to start.
fn kill_descendants() {
    kill_while(|has_children| has_children.then(descendants));
}

/// Kills the processes that `find` returns and reaps them, until it returns `None`. It is told whether a child is left.
fn kill_while(find: impl Fn(bool) -> Option<Vec<Pid>>) {
    let has_children = || loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::StillAlive) => return true,
            Ok(_) => {}
            Err(_) => return false,
        }
    };
    let deadline = Instant::now() + KILL_TIMEOUT;
    while let Some(left) = find(has_children()).filter(|_| Instant::now() < deadline) {
        send(&left, Signal::SIGKILL);
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn ended_by(signal: Signal) -> ExitCode {
    ExitCode::from(ENDED_BY_SIGNAL.wrapping_add(signal as i32 as u8))
}

fn exit_code(end: Option<WaitStatus>) -> ExitCode {
    match end {
        Some(WaitStatus::Exited(_, code)) => ExitCode::from(code as u8),
        Some(WaitStatus::Signaled(_, signal, _)) => ended_by(signal),
        _ => ExitCode::from(ENVIRONMENT),
    }
}
