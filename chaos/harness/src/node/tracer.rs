//! Delays the syncs of any program, with `strace`.
//!
//! `strace` is attached only while a delay is in force, and holds each thread that enters a sync. Other system calls pass, but cost more
//! meanwhile. It needs no root and changes nothing on the machine: it ends with this process, and the kernel then releases the threads.

use std::fs::{self, OpenOptions};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::{self, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use hosts::process::exec_command;
use loadgen::target::NodeSpec;
use tokio::process::{Child, Command};

const PROGRAM: &str = "strace";
/// The system calls that are delayed.
const SYNCS: [&str; 5] = ["fsync", "fdatasync", "msync", "syncfs", "sync_file_range"];
/// The delay of a disk that stalls. Older versions of `strace` take at most 2^31 microseconds.
pub(crate) const STALL: Duration = Duration::from_secs(2_000);
const ATTACH_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(2);

/// Why this machine cannot delay syncs.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Untraceable {
    #[error("the syncs of this store are delayed with `strace`, which is not installed")]
    NotInstalled,
    #[error("the syncs of this store are delayed with `strace`, which cannot attach to a process: {0}")]
    Refused(String),
}

impl Untraceable {
    pub(crate) fn remedy(&self) -> &'static str {
        match self {
            Untraceable::NotInstalled => {
                "install it (Debian and Ubuntu: apt-get install strace), or leave the fault out"
            }
            Untraceable::Refused(_) => {
                "run it as root or with `sysctl kernel.yama.ptrace_scope=0`, give a container the capability SYS_PTRACE, or leave \
                 the fault out"
            }
        }
    }
}

/// Whether this machine, and this user, can delay syncs. It is tried once, on a process of our own.
pub(crate) fn check() -> Result<(), Untraceable> {
    static CHECKED: OnceLock<Result<(), Untraceable>> = OnceLock::new();
    CHECKED.get_or_init(try_tracing).clone()
}

fn try_tracing() -> Result<(), Untraceable> {
    let refused = |error: std::io::Error| Untraceable::Refused(error.to_string());
    let mut subject = process::Command::new("/bin/cat")
        .stdin(Stdio::piped())
        .spawn()
        .map_err(refused)?;
    let (pid, deadline) = (subject.id().cast_signed(), Instant::now() + ATTACH_TIMEOUT);
    let mut tracer = process::Command::new(PROGRAM)
        .args(arguments(STALL, &[pid]))
        .stderr(Stdio::piped())
        .spawn();
    while let Ok(Ok(None)) = tracer.as_mut().map(process::Child::try_wait)
        && !is_traced(pid)
        && Instant::now() < deadline
    {
        std::thread::sleep(POLL_INTERVAL);
    }
    let is_attached = is_traced(pid);
    // `wait` closes the input of `cat`, so that it exits, and the tracer with it.
    subject.wait().map_err(refused)?;
    match tracer.and_then(process::Child::wait_with_output) {
        Ok(_) if is_attached => Ok(()),
        Ok(output) => Err(Untraceable::Refused(last_line(&String::from_utf8_lossy(
            &output.stderr,
        )))),
        Err(error) if error.kind() == ErrorKind::NotFound => Err(Untraceable::NotInstalled),
        Err(error) => Err(refused(error)),
    }
}

/// The tracer of one node, which is attached or not.
#[derive(Debug, Default)]
pub(super) struct Tracer {
    /// The program with the command `node-exec`, if the node may be traced.
    pub(super) executable: Option<PathBuf>,
    /// The `strace` process, and the delay.
    attached: Option<(Child, Duration)>,
}

/// How many syncs of a node were held so far.
pub(crate) fn delayed_syncs(node_spec: &NodeSpec) -> u64 {
    syncs_in(&fs::read_to_string(log_of(node_spec)).unwrap_or_default())
}

/// The output of all tracers of a node: a line for each sync.
fn log_of(node_spec: &NodeSpec) -> PathBuf {
    node_spec.log.with_file_name("strace.log")
}

impl Tracer {
    /// Delays each sync of these processes of a node, and of those that they start.
    pub(super) async fn set(
        &mut self,
        delay: Option<Duration>,
        pids: &[i32],
        node_spec: &NodeSpec,
    ) -> Result<(), String> {
        if self.attached.as_ref().map(|(_, delay)| *delay) == delay {
            return Ok(());
        }
        self.end().await;
        let Some(delay) = delay.filter(|_| !pids.is_empty()) else {
            return Ok(());
        };
        let (executable, log) = (
            self.executable.as_ref().ok_or("it is not on this machine")?,
            &log_of(node_spec),
        );
        let output = OpenOptions::new().create(true).append(true).open(log);
        let output = output.map_err(|error| format!("cannot open {}: {error}", log.display()))?;
        let mut child = Command::from(exec_command(executable, Path::new(PROGRAM)))
            .args(arguments(delay, pids))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(output)
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map_err(|error| format!("cannot start `{PROGRAM}`: {error}"))?;
        let deadline = Instant::now() + ATTACH_TIMEOUT;
        // A process that has ended meanwhile makes no syncs.
        let is_free = |pid: &i32| tracer_of(*pid) == Some(0);
        while pids.iter().any(is_free) {
            if !matches!(child.try_wait(), Ok(None)) || Instant::now() > deadline {
                let printed = last_line(&fs::read_to_string(log).unwrap_or_default());
                return Err(format!("`{PROGRAM}` did not attach: {printed}"));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        self.attached = Some((child, delay));
        Ok(())
    }

    /// Releases the threads. With SIGKILL, because `strace` waits for ever if it is asked to detach from a held thread that is exiting.
    pub(super) async fn end(&mut self) {
        if let Some((mut child, _)) = self.attached.take() {
            // If this fails, `strace` has exited with the traced processes.
            let _ = child.kill().await;
        }
    }
}

fn arguments(delay: Duration, pids: &[i32]) -> Vec<String> {
    let syncs = SYNCS.join(",");
    let mut arguments = ["-f", "-qq", "-e", "signal=none"].map(str::to_owned).to_vec();
    arguments.push(format!("-etrace={syncs}"));
    arguments.push(format!(
        "-einject={syncs}:delay_enter={}",
        delay.min(STALL).as_micros()
    ));
    arguments.extend(pids.iter().map(|pid| format!("-p{pid}")));
    arguments
}

/// The calls that have begun in the output of `strace`.
fn syncs_in(log: &str) -> u64 {
    let calls = |sync: &&str| log.matches(&format!("{sync}(")).count() as u64;
    SYNCS.iter().map(calls).sum()
}

/// The PID of the tracer of `pid`, or 0 without one; `None` if `pid` has ended.
fn tracer_of(pid: i32) -> Option<u32> {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let field = |name: &str| {
        status
            .lines()
            .find_map(|line| line.strip_prefix(name))
            .map(str::trim)
    };
    field("State:").filter(|state| !state.starts_with(['Z', 'X']))?;
    field("TracerPid:")?.parse().ok()
}

fn is_traced(pid: i32) -> bool {
    tracer_of(pid).is_some_and(|tracer| tracer != 0)
}

fn last_line(text: &str) -> String {
    text.lines().last().unwrap_or("it printed nothing").to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sync_counts_once_even_if_it_is_interrupted_or_never_returns() {
        let log = "[pid 7] fdatasync(3 <unfinished ...>\n[pid 8] fsync(4) = 0 (DELAYED)\n\
                   [pid 7] <... fdatasync resumed>) = 0 (DELAYED)\n[pid 7] fdatasync(3";
        assert_eq!(syncs_in(log), 3);
        assert_eq!(
            syncs_in("strace: attach: ptrace(PTRACE_SEIZE, 7): No such process"),
            0
        );
    }
}
