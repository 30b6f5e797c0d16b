//! Heals a store that was suspended or killed, or cleans up after nodes, even if this process cannot.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};

/// Runs a command as soon as standard input is closed.
const AT_THE_END: &str = r#"read end; exec sh -c "$1""#;

/// A command that runs as soon as this is dropped or this process has ended, however that happens. It can be disarmed.
#[derive(Debug)]
pub(crate) struct CleanupGuard {
    /// The shell that waits to run the command. Its standard input is closed when this is dropped.
    shell: Child,
}

impl CleanupGuard {
    /// Arms a guard with a shell command.
    pub(crate) fn arm(command: &str) -> io::Result<CleanupGuard> {
        let shell = Command::new("sh")
            .args(["-c", AT_THE_END, "sh", command])
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // A signal for the group of this process must not reach the shell.
            .process_group(0)
            .spawn()?;
        Ok(CleanupGuard { shell })
    }

    /// Cancels the command.
    pub(crate) fn disarm(mut self) {
        // The shell is killed before its standard input is closed. If this fails, it has ended already.
        let _ = self.shell.kill();
        let _ = self.shell.wait();
    }
}

/// Prefixes `command` with a kill of `pid`: service managers start nothing while the old process exists.
pub(super) fn after_end_of(pid: i32, command: &str) -> String {
    format!(
        "kill -KILL {pid}; while grep -qs '^State:.[^XZ]' /proc/{pid}/status; do sleep 0.1; done; {command}"
    )
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn the_command_runs_at_the_end_unless_it_is_disarmed() {
        let folder = tempfile::tempdir().unwrap();
        let [needed, needless] = ["needed", "needless"].map(|name| folder.path().join(name));
        let cleanup = |file: &Path| CleanupGuard::arm(&format!("echo > '{}'", file.display())).unwrap();
        let (kept, disarmed) = (cleanup(&needed), cleanup(&needless));
        disarmed.disarm();
        assert!(!needed.exists() && !needless.exists());
        drop(kept);
        testkit::eventually("the command to run", || needed.metadata());
        assert!(needed.exists() && !needless.exists());
    }
}
