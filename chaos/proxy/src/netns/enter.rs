//! The hidden command `enter-namespace`, which runs a program in a namespace of a keeper.

use std::convert::Infallible;
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use clap::Args;
use nix::sched::{CloneFlags, setns};
use nix::unistd::geteuid;

use hosts::process::fail;

/// Replace this process with another program in a network namespace.
#[derive(Debug, Args)]
pub struct EnterArgs {
    /// Process ID of the keeper.
    #[arg(long, value_name = "PID")]
    keeper: u32,
    /// The keeper's file descriptor for the namespace.
    #[arg(long, value_name = "NUMBER")]
    file: i32,
    /// Program and its arguments.
    #[arg(required = true, last = true, value_name = "PROGRAM")]
    program: Vec<OsString>,
}

/// The command prefix that runs a program in the namespace.
pub(super) fn prefix(executable: &Path, keeper: u32, file: i32) -> Vec<String> {
    let (executable, keeper, file) = (executable.to_string_lossy(), keeper.to_string(), file.to_string());
    let words = [&*executable, "enter-namespace", "--keeper", &keeper, "--file", &file, "--"];
    words.map(str::to_owned).to_vec()
}

/// Replaces this process, which must have only one thread, with the program. Returns only on failure.
pub fn enter(args: &EnterArgs) -> ExitCode {
    match replace_process(args) {
        Ok(never) => match never {},
        Err(failure) => fail(&failure),
    }
}

fn replace_process(args: &EnterArgs) -> io::Result<Infallible> {
    join(args).map_err(|error| {
        io::Error::other(format!("cannot enter a network namespace of process {}: {error}", args.keeper))
    })?;
    let (program, arguments) = args.program.split_first().expect("clap requires a program");
    // A user other than root loses all capabilities here.
    let error = Command::new(program).args(arguments).exec();
    Err(io::Error::other(format!("cannot run {}: {error}", program.display())))
}

fn join(EnterArgs { keeper, file, .. }: &EnterArgs) -> io::Result<()> {
    let network = File::open(format!("/proc/{keeper}/fd/{file}"))?;
    if !geteuid().is_root() {
        let users = File::open(format!("/proc/{keeper}/ns/user"))?;
        setns(users, CloneFlags::CLONE_NEWUSER)?;
    }
    Ok(setns(network, CloneFlags::CLONE_NEWNET)?)
}
