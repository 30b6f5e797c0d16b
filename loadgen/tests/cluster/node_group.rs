//! A node that consists of several programs.

use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

use hosts::proc::ProcessStat;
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

/// Starts `node-group`, prints its PID, and becomes a process that does nothing.
const PARENT: &str = r#""$0" node-group --parent $$ -- "$1" & echo "group $!"; exec sleep 60"#;
/// Starts a process in a session of its own, as Patroni does.
const DETACHING: &str = "setsid sh -c 'echo detached $$; exec sleep 60' & wait";

#[test]
fn a_detached_process_ends_when_the_parent_is_killed() {
    let program = serde_json::to_string(&["sh", "-c", DETACHING]).unwrap();
    for is_suspended in [false, true] {
        let mut parent = Command::new("sh")
            .args(["-c", PARENT, env!("CARGO_BIN_EXE_loadgen"), &program])
            .process_group(0)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(parent.stdout.take().unwrap());
        let mut lines: Vec<String> = output.lines().take(2).map(Result::unwrap).collect();
        lines.sort();
        let [detached, group] = [0, 1].map(|line| lines[line].split_once(' ').unwrap().1.parse().unwrap());
        if is_suspended {
            kill(Pid::from_raw(group), Signal::SIGSTOP).unwrap();
        }
        parent.kill().unwrap();
        parent.wait().unwrap();
        testkit::eventually("both processes to exit", || {
            let running = [detached, group].into_iter().find_map(ProcessStat::of);
            running.map_or(Ok(()), Err)
        });
    }
}
