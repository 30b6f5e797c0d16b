//! Starts `loadgen`, and reads what it leaves.

use std::path::Path;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use record::{Load, Manifest, RunFolder};
use tokio::process::{Child, Command};
use tokio::time::timeout;

use super::TEST_TIMEOUT;

/// The arguments in a line without quotation marks.
pub fn words(line: &str) -> Vec<&str> {
    line.split_whitespace().collect()
}

/// The program with these arguments. It ends with the test.
pub fn loadgen(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_loadgen"));
    command.args(arguments).stdin(Stdio::null()).kill_on_drop(true);
    // The results of a test do not belong in the summary of the CI job.
    command.env_remove("GITHUB_STEP_SUMMARY");
    command
}

/// The program in a directory, with pipes for its output.
pub fn loadgen_in(folder: impl AsRef<Path>, line: &str) -> Command {
    let mut command = loadgen(&words(line));
    command.current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

pub fn spawn(folder: impl AsRef<Path>, line: &str) -> Child {
    loadgen_in(folder, line).spawn().unwrap()
}

pub fn signal(child: &Child, signal: Signal) {
    kill(Pid::from_raw(child.id().unwrap() as i32), signal).unwrap();
}

/// Waits for a process, asserts its exit code, and returns its standard output and then its standard error.
pub async fn exits_with(code: i32, child: Child) -> String {
    let output = timeout(TEST_TIMEOUT, child.wait_with_output()).await.unwrap().unwrap();
    let printed = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_eq!(output.status.code(), Some(code), "{printed}");
    printed
}

/// Runs the program in a directory, as [`exits_with`] does.
pub async fn ends_with(code: i32, folder: impl AsRef<Path>, line: &str) -> String {
    // A test that fails shows this.
    println!("loadgen {line}");
    exits_with(code, spawn(folder, line)).await
}

/// The record of `--out run`.
pub fn recorded(folder: impl AsRef<Path>) -> (RunFolder, Manifest, Load) {
    let run = RunFolder::open(folder.as_ref().join("run")).unwrap();
    let (manifest, load) = (run.read_manifest().unwrap().unwrap(), run.read_load().unwrap().unwrap());
    (run, manifest, load)
}
