//! The threads that sample a run.

#![cfg(target_os = "linux")]

use std::fs;
use std::process::Stdio;

use crate::common::*;

/// Number of threads that sample processes in this process.
fn samplers(pid: u32) -> usize {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap();
    // A thread may end while its name is read.
    let names = threads.filter_map(|thread| fs::read_to_string(thread.ok()?.path().join("comm")).ok());
    names.filter(|name| name.trim() == "proc-sampler").count()
}

/// Each sampler resolves the names of the servers, and searches the open files of all processes for them.
#[tokio::test]
async fn a_run_has_a_single_sampler() {
    for more in [&["--no-sampling"][..], &[]] {
        let stub = Stub::start(1).await;
        let parent = tempfile::tempdir().unwrap();
        let mut command = loadgen(&["run", "--rate", "200", "--duration", "1h", "--quiet"]);
        command
            .args(["--endpoints", &stub.endpoints()[0]])
            .args(more)
            .arg("--out")
            .arg(parent.path().join("run"))
            .stdout(Stdio::null());
        let mut child = command.spawn().unwrap();
        let pid = child.id().unwrap();
        // A thread sets its name itself.
        until(|| stub.executed() >= 50 && samplers(pid) > 0).await;
        assert_eq!(samplers(pid), 1, "{more:?}");
        child.kill().await.unwrap();
    }
}
