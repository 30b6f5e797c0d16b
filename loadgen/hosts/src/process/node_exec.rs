//! The hidden command `node-exec`, which starts a program that does not outlive its parent.

use std::convert::Infallible;
use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use clap::Args;
use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::Signal;
use nix::unistd::{Pid, getppid};

use super::{find_program, why_not_runnable};

/// The exit code for errors of the environment.
pub(super) const ENVIRONMENT: u8 = 5;

/// Replace this process with another program that is killed when the parent ends.
#[derive(Debug, Args)]
pub struct ExecArgs {
    /// Process ID of the parent.
    #[arg(long, value_name = "PID")]
    parent: i32,
    /// Program and its arguments.
    #[arg(required = true, last = true, value_name = "PROGRAM")]
    program: Vec<OsString>,
}

/// The command that starts `program` through `node-exec` of `executable`. The kernel kills it when the *thread* that has spawned it
/// ends, even if it is suspended (`PR_SET_PDEATHSIG`).
pub fn exec_command(executable: &Path, program: &Path) -> Command {
    let mut command = own_command(executable);
    command.args(["node-exec", "--parent", &std::process::id().to_string(), "--"]).arg(program);
    command
}

/// The command for `executable`. The caller may give it another working directory.
pub(super) fn own_command(executable: &Path) -> Command {
    let has_directory = executable.components().count() > 1;
    let absolute = std::path::absolute(executable).ok().filter(|_| has_directory);
    Command::new(absolute.as_deref().unwrap_or(executable))
}

/// Replaces this process with the program. Returns only on failure.
pub fn exec(args: &ExecArgs) -> ExitCode {
    match replace_process(args) {
        Ok(never) => match never {},
        Err(failure) => fail(&failure),
    }
}

/// Prints why a helper process cannot go on, and returns its exit code.
pub fn fail(failure: &io::Error) -> ExitCode {
    edges::say!("error: {failure}");
    ExitCode::from(ENVIRONMENT)
}

/// Lets the system send a signal to this process when its parent ends.
pub(super) fn signal_at_end_of(parent: i32, signal: Signal) -> io::Result<()> {
    set_pdeathsig(signal)?;
    // If the parent ended before `set_pdeathsig`, the signal will never arrive.
    if getppid() != Pid::from_raw(parent) {
        return Err(io::Error::other(format!(
            "process {parent} is not the parent of this one, or has ended"
        )));
    }
    Ok(())
}

fn replace_process(args: &ExecArgs) -> io::Result<Infallible> {
    signal_at_end_of(args.parent, Signal::SIGKILL)?;
    let (program, arguments) = args.program.split_first().expect("clap requires a program");
    let error = Command::new(program).args(arguments).exec();
    let search_path = std::env::var_os("PATH");
    let why = match why_not_runnable(program, search_path.as_deref()) {
        Some(why) => why,
        None if error.kind() == io::ErrorKind::NotFound
            && find_program(program, search_path.as_deref()).is_some() =>
        {
            "its interpreter or its dynamic loader does not exist; it may have been built for another system"
                .to_owned()
        }
        None => error.to_string(),
    };
    Err(io::Error::other(format!("cannot run {}: {why}", program.display())))
}
