//! Containers in pods that end with this process.

use std::io;
use std::os::unix::process::CommandExt;
use std::process::{Child, Stdio};

use tokio::process::Command;

/// Runs `kubectl` as soon as standard input is closed.
const AT_THE_END: &str = r#"read end; exec kubectl "$@""#;

/// A container for an agent in each of some pods. The containers end when this is dropped, and also if this process is killed.
#[derive(Debug)]
pub(super) struct Pods {
    pub(super) names: Vec<String>,
    /// The `--selector` argument for the pods.
    pub(super) selector: String,
    /// The name of the agent's container in each pod.
    pub(super) container: String,
    /// Processes that each end one or more containers as soon as their standard input is closed.
    removers: Vec<Child>,
}

impl Pods {
    /// `ends` are the `kubectl` commands that end the containers. The containers may be created afterwards, so that nothing is left behind
    /// if this process is killed meanwhile.
    pub(super) fn new(
        names: Vec<String>,
        selector: String,
        container: String,
        ends: &[Command],
    ) -> io::Result<Pods> {
        let removers = ends.iter().map(start_remover).collect::<io::Result<_>>()?;
        Ok(Pods { names, selector, container, removers })
    }
}

impl Drop for Pods {
    fn drop(&mut self) {
        // Close all inputs first, so that the removers run in parallel.
        for remover in &mut self.removers {
            drop(remover.stdin.take());
        }
        for remover in &mut self.removers {
            // If a remover fails, the containers end by themselves.
            let _ = remover.wait();
        }
    }
}

/// Starts a shell that runs this `kubectl` command once this process has ended.
fn start_remover(kubectl: &Command) -> io::Result<Child> {
    std::process::Command::new("sh")
        .args(["-c", AT_THE_END, "sh"])
        .args(kubectl.as_std().get_args())
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        // Ctrl-C in the terminal must reach only this process.
        .process_group(0)
        .spawn()
}
