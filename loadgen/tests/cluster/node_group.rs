//! A node that consists of several programs.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Exits at SIGTERM, and leaves a process behind that speaks up when its input ends.
const CARELESS: &str = "trap 'exit 0' TERM; exec 3<&0; (read -r line <&3; echo survived) & echo ready; wait";

#[test]
fn what_a_program_leaves_behind_ends_with_a_graceful_stop() {
    let program = serde_json::to_string(&["sh", "-c", CARELESS]).unwrap();
    let mut group = Command::new(env!("CARGO_BIN_EXE_loadgen"))
        .args([
            "node-group",
            "--parent",
            &std::process::id().to_string(),
            "--",
            &program,
        ])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let input = group.stdin.take();
    let (mut output, mut printed) = (BufReader::new(group.stdout.take().unwrap()), String::new());
    output.read_line(&mut printed).unwrap();
    kill(Pid::from_raw(group.id() as i32), Signal::SIGTERM).unwrap();
    assert!(group.wait().unwrap().success());
    drop(input);
    output.read_to_string(&mut printed).unwrap();
    assert_eq!(printed, "ready\n");
}
