//! Commands that run to their end, with their output.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::process::{Command, Stdio};
use std::time::Duration;

use hosts::process::{Child, ChildError, Exit, Supervised};

use super::Installed;

/// Of a longer output, only the end is kept.
const OUTPUT_BYTES_MAX: u64 = 64 << 10;

/// The time for the command `version`. A Java program may need some seconds.
const VERSION_TIMEOUT: Duration = Duration::from_secs(20);

/// The exit status and the output of a command.
#[derive(Debug)]
pub struct StepOutput {
    /// How the command has ended; `None` if it was killed at its time limit.
    pub exit: Option<Exit>,
    /// The command's standard output.
    pub output: String,
    /// The command's standard error.
    pub errors: String,
}

/// Nothing that the command has started is left afterwards, even if this future is dropped.
pub(crate) async fn run_to_end(command: Command, limit: Duration) -> io::Result<StepOutput> {
    let (mut output, mut errors) = (tempfile::tempfile()?, tempfile::tempfile()?);
    let mut command = tokio::process::Command::from(command);
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(errors.try_clone()?);
    let mut child = Child::spawn(&mut command, true)?;
    let exit = match child.wait(limit).await {
        Ok(exit) => Some(exit),
        Err(ChildError::StillRunning(_)) => {
            child.end(Supervised::Task).await.map_err(io::Error::other)?;
            None
        }
        Err(error) => return Err(io::Error::other(error)),
    };
    Ok(StepOutput { exit, output: end_of(&mut output)?, errors: end_of(&mut errors)? })
}

/// What a program prints when these words ask for its version. What it has started ends with it, and with this process.
pub(crate) fn printed_version(installed: &Installed, words: &[String]) -> Option<String> {
    let mut command = installed.run_task(words);
    command.envs(installed.search_path().map(|path| ("PATH", path)));
    // On a thread of its own, since the caller may be inside a runtime.
    let thread = std::thread::spawn(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.ok()?.block_on(run_to_end(command, VERSION_TIMEOUT)).ok()
    });
    let ran = thread.join().ok()?.filter(|ran| ran.exit.is_some_and(Exit::is_success))?;
    // Some programs print their version to standard error.
    Some(format!("{}\n{}", ran.output, ran.errors).trim().to_owned())
}

fn end_of(file: &mut File) -> io::Result<String> {
    let from = file.metadata()?.len().saturating_sub(OUTPUT_BYTES_MAX);
    file.seek(SeekFrom::Start(from))?;
    let mut bytes = Vec::new();
    file.take(OUTPUT_BYTES_MAX).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
