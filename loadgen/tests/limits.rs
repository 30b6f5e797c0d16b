//! Limits of the system: open files, and a disk that is full.

use std::process::{Output, Stdio};

use record::RunFolder;
use tempfile::TempDir;
use tokio::process::Command;
use tokio::time::timeout;

use crate::common::*;

/// The output of the program after these commands of a shell.
async fn after(limits: &str, arguments: &[&str]) -> Output {
    let script = format!("{limits}; exec \"$0\" \"$@\"");
    let mut command = Command::new("sh");
    command.args(["-c", &script, env!("CARGO_BIN_EXE_loadgen")]);
    command.args(arguments).stdin(Stdio::null()).kill_on_drop(true);
    timeout(TEST_TIMEOUT, command.output()).await.unwrap().unwrap()
}

#[tokio::test]
async fn connections_beyond_the_limit_of_open_files_are_refused() {
    let (one_node, three_nodes) = (["--endpoints", "127.0.0.1:1"], ["--target", "raft://"]);
    let refused = "exceed the limit of 100 open files";
    for (limits, to, code, words) in [
        ("ulimit -n 100", one_node, 2, [refused, "--connections 36"]),
        ("ulimit -n 100", three_nodes, 2, [refused, "--connections 12"]),
        // The program may raise this limit.
        ("ulimit -S -n 100", one_node, 5, ["127.0.0.1:1", "does not answer"]),
    ] {
        let arguments = [&["sweep", "--rates", "10", "--connections", "50"][..], &to].concat();
        let output = after(limits, &arguments).await;
        let printed = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{limits}, {to:?}: {printed}");
        assert!(words.iter().all(|word| printed.contains(word)), "{printed}");
    }
}

/// A file that has reached the limit of its size cannot grow, as on a full disk.
#[tokio::test]
async fn a_full_disk_does_not_cost_the_results() {
    let stub = Stub::start(1).await;
    let parent = TempDir::new().unwrap();
    let out = parent.path().join("run");
    let line = format!(
        "run --endpoints {} --rate 2k --arrival constant --duration 2s --no-report --out {}",
        stub.endpoints()[0],
        out.display()
    );
    // 256 KiB. Without the trap, the signal of this limit ends the process.
    let output = after("trap '' XFSZ; ulimit -f 512", &words(&line)).await;
    let printed = String::from_utf8_lossy(&output.stdout);
    let warned = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(5), "{printed}{warned}");
    assert!(printed.contains("response times:"), "{printed}");
    for word in ["history.jsonl", "--no-history"] {
        assert!(warned.contains(word), "{word}: {warned}");
    }
    let load = RunFolder::open(&out).unwrap().read_load().unwrap().unwrap();
    assert!(load.counts.ok > 0);
}
