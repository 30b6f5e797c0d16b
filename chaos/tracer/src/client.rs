//! Starts the tracer of a node, and talks to it.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use clap::Args;

use crate::{Report, Request, Watch};

/// A request may have to copy the data directory.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Trace the processes of one node, as the requests on standard input say.
#[derive(Debug, Args)]
pub struct TracerArgs {
    #[command(flatten)]
    pub(crate) watch: Watch,
    /// The data directory of the node.
    #[arg(long, value_name = "DIR")]
    pub(crate) data: PathBuf,
}

/// Where a tracer keeps removed files and crash states: beside the data directory, and so on its file system.
pub(crate) fn own_directory(data: &Path) -> PathBuf {
    data.with_file_name(format!(".{}.tracer", data.file_name().unwrap_or_default().display()))
}

/// Wait for a tracer, and replace this process with a program below a seccomp filter.
#[derive(Debug, Args)]
pub struct TracedArgs {
    #[command(flatten)]
    pub(crate) watch: Watch,
    /// Process ID of the tracer.
    #[arg(long, value_name = "PID")]
    pub(crate) tracer: i32,
    /// Program and its arguments.
    #[arg(required = true, last = true, value_name = "PROGRAM")]
    pub(crate) program: Vec<OsString>,
}

/// Why a tracer does not work.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TracerError {
    /// This processor is not supported.
    #[error("the tracer supports only x86-64 and aarch64, and this machine is {}", std::env::consts::ARCH)]
    Architecture,
    /// Root may not inspect the processes of other users, as in a container.
    #[error("the nodes would run as the user {0}, whose processes root cannot trace without CAP_SYS_PTRACE")]
    OtherUser(String),
    /// The tracer could not be started, has ended, or does not respond.
    #[error("the tracer does not respond: {0}")]
    Connection(String),
    /// The system has refused something. The text begins with "cannot".
    #[error("the tracer {0}")]
    Refused(String),
}

impl TracerError {
    /// What a user can do if [`check`] fails.
    pub fn remedy(&self) -> &'static str {
        match self {
            TracerError::Architecture => "run it on x86-64 or aarch64, or leave the fault out",
            TracerError::OtherUser(_) => {
                "run it as another user than root, or give the container that capability"
            }
            TracerError::Connection(_) | TracerError::Refused(_) => {
                "run it without a debugger, with `kernel.yama.ptrace_scope` at 0 or 1, and outside of sandboxes that forbid ptrace or \
                 seccomp; or leave the fault out"
            }
        }
    }
}

impl From<io::Error> for TracerError {
    fn from(error: io::Error) -> TracerError {
        TracerError::Connection(error.to_string())
    }
}

/// The tracer process of one node. It ends with this process, or when this is dropped; the kernel then kills the node.
#[derive(Debug)]
pub struct Tracer {
    executable: PathBuf,
    watch: Watch,
    process: Child,
    directory: PathBuf,
    /// Gone after an error, so that a late response is not taken for that of the next request.
    channel: Mutex<Option<BufReader<UnixStream>>>,
}

impl Tracer {
    /// Starts a tracer. `executable` has the commands `node-tracer` and `node-traced`. The parent of `data` has to exist.
    pub fn start(executable: &Path, watch: Watch, data: &Path) -> Result<Tracer, TracerError> {
        if !cfg!(any(target_arch = "x86_64", target_arch = "aarch64")) {
            return Err(TracerError::Architecture);
        }
        // The node may have another working directory.
        let executable = executable.canonicalize().unwrap_or_else(|_| executable.to_owned());
        let (channel, theirs) = UnixStream::pair()?;
        channel.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
        let mut command = Command::new(&executable);
        command.arg("node-tracer").args(watch.flags()).arg("--data").arg(std::path::absolute(data)?);
        // Ctrl-C in the terminal must not reach it.
        let process = command.stdin(OwnedFd::from(theirs)).stdout(Stdio::null()).process_group(0).spawn()?;
        let tracer = Tracer {
            executable,
            watch,
            process,
            directory: own_directory(&std::path::absolute(data)?),
            channel: Mutex::new(Some(BufReader::new(channel))),
        };
        if let Some(clock) = watch.fast_clock {
            tracer.ask(&Request::SpeedUp(clock))?;
        }
        if let Some(model) = watch.crash_states {
            tracer.ask(&Request::KeepStates(model))?;
        }
        Ok(tracer)
    }

    /// The same command below this tracer, with the same PID. Its process waits for [`Request::Attach`].
    pub fn enclose(&self, command: &Command) -> Command {
        let mut traced = Command::new(&self.executable);
        traced.arg("node-traced").args(self.watch.flags());
        traced.args(["--tracer", &self.process.id().to_string(), "--"]);
        traced.arg(command.get_program()).args(command.get_args());
        for (name, value) in command.get_envs() {
            match value {
                Some(value) => traced.env(name, value),
                None => traced.env_remove(name),
            };
        }
        if let Some(directory) = command.get_current_dir() {
            traced.current_dir(directory);
        }
        traced
    }

    /// Sends a request, and blocks until it is carried out.
    pub fn ask(&self, request: &Request) -> Result<Report, TracerError> {
        let ended = || TracerError::Connection("it has ended".to_owned());
        let mut slot = self.channel.lock().unwrap_or_else(PoisonError::into_inner);
        let mut channel = slot.take().ok_or_else(ended)?;
        let mut line = serde_json::to_string(request).map_err(io::Error::from)? + "\n";
        channel.get_mut().write_all(line.as_bytes())?;
        line.clear();
        if channel.read_line(&mut line)? == 0 {
            return Err(ended());
        }
        *slot = Some(channel);
        let response: Result<Report, String> = serde_json::from_str(&line).map_err(io::Error::from)?;
        response.map_err(TracerError::Refused)
    }
}

impl Drop for Tracer {
    fn drop(&mut self) {
        // An error means that it has ended, or has made no directory.
        let _ = self.process.kill().and_then(|()| self.process.wait());
        let _ = std::fs::remove_dir_all(&self.directory);
    }
}

/// Whether a node can be traced that changes to this user if root starts it.
pub fn check_user(user: &str) -> Result<(), TracerError> {
    const CAP_SYS_PTRACE: u64 = 1 << 19;
    let status = std::fs::read_to_string("/proc/self/status")?;
    let field = |key| status.lines().find_map(|line| line.strip_prefix(key)?.split_whitespace().next());
    let capabilities = field("CapEff:").and_then(|bits| u64::from_str_radix(bits, 16).ok());
    if field("Uid:") == Some("0") && capabilities.is_some_and(|bits| bits & CAP_SYS_PTRACE == 0) {
        return Err(TracerError::OtherUser(user.to_owned()));
    }
    Ok(())
}

/// Whether this user can trace on this machine. It is tried on `executable --version`.
pub fn check(executable: &Path, watch: Watch) -> Result<(), TracerError> {
    let tracer = Tracer::start(executable, watch, Path::new("/dev/null"))?;
    let mut command = tracer.enclose(Command::new(executable).arg("--version"));
    let mut subject = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn()?;
    let attached = tracer.ask(&Request::Attach(subject.id().cast_signed()));
    if attached.is_err() {
        subject.kill()?;
    }
    let output = subject.wait_with_output()?;
    attached?;
    if !output.status.success() {
        let said = String::from_utf8_lossy(&output.stderr);
        let said = said.trim().trim_start_matches("error: ");
        return Err(TracerError::Refused(format!("cannot run a program ({}): {said}", output.status)));
    }
    let Report { unskewed, unseen, .. } = tracer.ask(&Request::Status)?;
    match (unskewed.first(), unseen.first()) {
        (Some(why), _) => Err(TracerError::Refused(format!("cannot change the clocks of {why}"))),
        (_, Some(why)) => Err(TracerError::Refused(format!("cannot see {why}"))),
        (None, None) => Ok(()),
    }
}
