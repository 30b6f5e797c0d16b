//! The command with which the owner of a store starts it.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::process::Stdio;

use stores::target::Exit;
use tokio::process::{Child, Command};

/// The last lines of the output that an error quotes.
const LINES_MAX: usize = 5;

/// A command that starts a store, and may wait until that is ready. Unlike other commands, it has no supervisor, and goes
/// on if this is dropped: it may be the store itself, which has to outlive the run, and which may still be recovering when a wait for it ends.
#[derive(Debug)]
pub(super) struct Restart {
    shell: Child,
    /// The command's output. Not a pipe: the store may inherit it, and write to it for ever.
    output: File,
}

impl Restart {
    /// Starts `command` in a shell.
    pub(super) fn run(command: &str) -> io::Result<Restart> {
        let output = tempfile::tempfile()?;
        let shell = Command::new("sh")
            .args(["-c", command])
            .stdin(Stdio::null())
            .stdout(output.try_clone()?)
            .stderr(output.try_clone()?)
            // A signal for the group of this process must not reach the store.
            .process_group(0)
            .spawn()?;
        Ok(Restart { shell, output })
    }

    /// How the command has failed, if it has.
    pub(super) fn failure(&mut self) -> Option<String> {
        let status = self.shell.try_wait().ok().flatten()?;
        let exit = Exit::from(status);
        if exit.is_success() {
            return None;
        }
        let output = match last_lines(&mut self.output) {
            Ok(output) if !output.is_empty() => format!(": {output}"),
            _ => String::new(),
        };
        Some(format!("the command in `restart` has failed with {exit}{output}"))
    }
}

fn last_lines(output: &mut File) -> io::Result<String> {
    let mut text = Vec::new();
    output.rewind()?;
    output.read_to_end(&mut text)?;
    let text = String::from_utf8_lossy(&text);
    let lines: Vec<String> =
        text.lines().filter(|line| !line.trim().is_empty()).map(edges::secrets::mask_line).collect();
    Ok(lines[lines.len().saturating_sub(LINES_MAX)..].join(" | "))
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn failure(command: &str) -> Option<String> {
        let mut restart = Restart::run(command).unwrap();
        restart.shell.wait().await.unwrap();
        restart.failure()
    }

    #[tokio::test]
    async fn a_command_that_fails_is_quoted() {
        let failed = failure("seq 7; echo no such service >&2; exit 5").await.unwrap();
        assert!(failed.ends_with("has failed with exit code 5: 4 | 5 | 6 | 7 | no such service"), "{failed}");
        assert!(failure("exit 1").await.unwrap().ends_with("exit code 1"));
        assert_eq!(failure("echo done").await, None);
    }
}
