//! A node that consists of several programs.

use std::io::{BufRead, BufReader, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, ChildStdout, Command, Stdio};

use hosts::proc::ProcessStat;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// Exits at SIGTERM, and leaves a process behind that prints a line when its input ends. The subshell says `ready` itself: until it has
/// reset the trap that it inherits, it loses a SIGTERM.
const CARELESS: &str = "trap 'exit 0' TERM; exec 3<&0; (echo ready; read -r line <&3; echo survived) & wait";

#[test]
fn what_a_program_leaves_behind_ends_with_a_graceful_stop() {
    let program = serde_json::to_string(&["sh", "-c", CARELESS]).unwrap();
    let mut group = Command::new(env!("CARGO_BIN_EXE_loadgen"))
        .args(["node-group", "--parent", &std::process::id().to_string(), "--", &program])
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

/// Starts a shell script below `node-group`. Returns the group, the first line of its output, and the rest.
fn start(flags: &[&str], script: &str) -> (Child, String, BufReader<ChildStdout>) {
    let mut group = Command::new(env!("CARGO_BIN_EXE_loadgen"))
        .args(["node-group", "--parent", &std::process::id().to_string()])
        .args(flags)
        .args(["--", &serde_json::to_string(&["sh", "-c", script]).unwrap()])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut output, mut line) = (BufReader::new(group.stdout.take().unwrap()), String::new());
    output.read_line(&mut line).unwrap();
    (group, line.trim().to_owned(), output)
}

#[test]
fn sigterm_reaches_a_server_behind_a_wrapper() {
    let server =
        r#"sh -c 'trap "echo stopped; exit 7" TERM; echo ready; while :; do sleep 0.05; done'; exit 3"#;
    let (mut group, _, mut output) = start(&[], server);
    kill(Pid::from_raw(group.id() as i32), Signal::SIGTERM).unwrap();
    assert!(group.wait().unwrap().success());
    let mut printed = String::new();
    output.read_to_string(&mut printed).unwrap();
    assert_eq!(printed, "stopped\n");
}

#[test]
fn the_exit_code_after_sigterm_is_that_of_the_only_program() {
    let (mut group, _, _output) = start(&[], "trap 'exit 7' TERM; echo ready; while :; do sleep 0.05; done");
    kill(Pid::from_raw(group.id() as i32), Signal::SIGTERM).unwrap();
    assert_eq!(group.wait().unwrap().code(), Some(7));
}

/// Leaves a daemon behind, and prints its PID.
const DAEMONIZING: &str = "setsid sleep 60 & echo $!";

#[test]
fn a_daemon_takes_the_place_of_its_program() {
    let (mut group, daemon, _) = start(&[], DAEMONIZING);
    let (pid, daemon) = (group.id() as i32, daemon.parse().unwrap());
    testkit::eventually("the daemon to be all that is left", || {
        let tree = hosts::proc::process_tree(pid);
        (tree == [pid, daemon]).then_some(()).ok_or(tree)
    });
    assert_eq!(group.try_wait().unwrap(), None);
    kill(Pid::from_raw(daemon), Signal::SIGKILL).unwrap();
    group.wait().unwrap();
}

/// A zombie would go to PID 1, and make a server think that its old process still runs.
#[tokio::test]
async fn a_killed_node_leaves_no_zombie() {
    use tokio::io::AsyncBufReadExt;

    let words = ["sh", "-c", "setsid sleep 60 & sleep 60 & echo ready; wait"].map(str::to_owned);
    let mut command =
        hosts::process::group_command(env!("CARGO_BIN_EXE_loadgen").as_ref(), &[words.to_vec()]);
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut node = hosts::process::Child::spawn(&mut command.into(), true).unwrap();
    let mut output = tokio::io::BufReader::new(node.take_pipes().unwrap().1);
    output.read_line(&mut String::new()).await.unwrap();
    let pids = hosts::proc::process_tree(node.pid().as_raw());
    // Orphans would now come here, and stay.
    nix::sys::prctl::set_child_subreaper(true).unwrap();
    let exit = node.kill().await.unwrap();
    nix::sys::prctl::set_child_subreaper(false).unwrap();
    assert_eq!((pids.len(), exit.signal()), (4, Some(Signal::SIGKILL as i32)));
    assert!(pids.iter().all(|pid| ProcessStat::read(*pid).is_none()), "{pids:?}");
}

#[test]
fn a_task_leaves_no_daemon() {
    let (mut group, daemon, _) = start(&["--kind", "task"], DAEMONIZING);
    assert!(group.wait().unwrap().success());
    testkit::eventually("the daemon to exit", || {
        ProcessStat::of(daemon.parse().unwrap()).map_or(Ok(()), Err)
    });
}
