//! Runs that nobody watches: under `nohup` and `timeout`, in the background, and after the terminal has closed. `commands` tries the same
//! with every command that ends soon.

use std::fs;
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use record::Outcome;
use testkit::{Terminal, eventually};

use crate::runs::{Scratch, printed, signal};

const CHAOS: &str = env!("CARGO_BIN_EXE_chaos");
const ENTERS_SCREEN: &str = "\u{1b}[?1049h";
const LEAVES_SCREEN: &str = "\u{1b}[?1049l";
const ENDLESS: &str = "name: endless\nduration: 10m\ncluster: { nodes: 1 }\nworkload: { rate: 200/s }\n";

/// Whether a signal is in a mask of `/proc/PID/status`, such as `SigIgn`.
fn is_in_mask(process: u32, mask: &str, signal: Signal) -> bool {
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    let mask = status.lines().find_map(|line| line.strip_prefix(mask));
    let mask = mask.map_or(0, |mask| u64::from_str_radix(mask[1..].trim(), 16).unwrap());
    (mask >> (signal as i32 - 1)) & 1 == 1
}

fn children(process: u32) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{process}/task")).unwrap().flatten();
    let lists = threads.map(|thread| fs::read_to_string(thread.path().join("children")).unwrap_or_default());
    let all: String = lists.collect();
    all.split_whitespace().map(|pid| pid.parse().unwrap()).collect()
}

fn on_terminal(scratch: &Scratch, script: &str, scenario: &str) -> Terminal {
    let (scenario, out) = (scratch.write(scenario), scratch.out().display().to_string());
    let words = [CHAOS, "run", &scenario, "--out", &out];
    Terminal::start(scratch.folder.path(), script, &words).unwrap()
}

#[test]
fn long_commands_keep_ignoring_hangups_and_end_in_order_under_timeout() {
    for (line, has_nodes) in [
        ("run scenario.yaml", true),
        ("up --nodes 1", true),
        ("run scenario.yaml --engine sim --duration 5s --seeds 1000000 --jobs 1", false),
        ("hunt --engine sim --jobs 1 --for 10m", false),
    ] {
        let scratch = Scratch::new();
        scratch.write(ENDLESS);
        let mut command = Command::new("sh");
        command.args(["-c", r#"trap '' HUP INT; exec "$@""#, "sh", CHAOS]);
        command.args(line.split(' ')).arg("--out").arg(scratch.out());
        command.current_dir(&scratch.folder).env_remove("GITHUB_STEP_SUMMARY");
        let command = command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let child = command.stdin(Stdio::null()).spawn().unwrap();
        let handles_stop = |process| is_in_mask(process, "SigCgt", Signal::SIGTERM);
        eventually("the command and its nodes to handle signals", || {
            let mut nodes = children(child.id());
            nodes.retain(|node| handles_stop(*node));
            let is_ready = handles_stop(child.id()) && nodes.is_empty() != has_nodes;
            is_ready.then_some(()).ok_or(line)
        });
        let is_ignored =
            [Signal::SIGHUP, Signal::SIGINT].map(|signal| is_in_mask(child.id(), "SigIgn", signal));
        for sent in [Signal::SIGTERM, Signal::SIGTERM, Signal::SIGCONT] {
            signal(&child, sent);
        }
        let output = child.wait_with_output().unwrap();
        assert_eq!(is_ignored, [true, false], "{line}");
        let said = printed(&output, if line.starts_with("up") { 0 } else { 130 });
        assert!(said.contains("interrupted: "), "{line}: {said}");
        scratch.wait_until_gone();
    }
}

#[test]
fn the_live_view_follows_its_job_to_the_background_and_back() {
    let scratch = Scratch::new();
    let script = r#"set -m; "$@" & read; fg; echo "stopped by $?"; bg; echo behind; read; jobs; fg"#;
    let mut terminal = on_terminal(&scratch, script, ENDLESS);
    terminal.wait_for("cluster is up");
    assert!(!terminal.text().contains(ENTERS_SCREEN));
    terminal.press("\n").unwrap();
    terminal.wait_for(ENTERS_SCREEN);
    terminal.press("\u{1a}").unwrap();
    terminal.wait_for(LEAVES_SCREEN);
    terminal.wait_for(&format!("stopped by {}", 128 + Signal::SIGTSTP as i32));
    terminal.wait_for("behind");
    terminal.press("\n").unwrap();
    terminal.wait_for("Running");
    terminal.wait_for(ENTERS_SCREEN);
    terminal.press("q").unwrap();
    assert_eq!(terminal.exit_code(), Some(130), "{}", terminal.text());
    assert_eq!(scratch.verdict().outcome, Outcome::Interrupted);
    scratch.wait_until_gone();
}

#[test]
fn a_terminal_that_closes_ends_a_run_in_order_unless_hangups_are_ignored() {
    for is_ignored in [false, true] {
        let scratch = Scratch::new();
        let trap = if is_ignored { "trap '' HUP;" } else { "" };
        let script = format!(r#"{trap} echo $$ >job; exec "$@""#);
        let mut terminal = on_terminal(&scratch, &script, ENDLESS);
        terminal.wait_for(ENTERS_SCREEN);
        let history = scratch.out().join("history.jsonl");
        let size = || fs::metadata(&history).map_or(0, |file| file.len());
        eventually("the load to begin", || (size() > 0).then_some(()).ok_or(()));
        drop(terminal);
        let job = fs::read_to_string(scratch.folder.path().join("job")).unwrap();
        let job = Pid::from_raw(job.trim().parse().unwrap());
        if is_ignored {
            let before = size();
            eventually("the load to go on", || (size() > before).then_some(()).ok_or(()));
            assert!(!scratch.out().join("verdict.json").exists());
            kill(job, Signal::SIGTERM).unwrap();
        }
        scratch.wait_until_gone();
        assert_eq!(scratch.verdict().outcome, Outcome::Interrupted);
        assert!(scratch.out().join("report.html").is_file());
    }
}

#[test]
fn only_the_foreground_is_asked_whether_a_run_folder_may_be_repeated() {
    let scratch = Scratch::new();
    let scenario = scratch
        .write("name: own\nduration: 5s\ncluster: { nodes: 1, target: { command: ['false', '{port}'] } }");
    printed(&scratch.run(&scenario, &[]), 5);
    fs::remove_file(scratch.out().join("seal")).unwrap();
    let script = r#"set -m; "$@" & wait $!; echo "behind: $?"; "$@""#;
    let mut terminal = Terminal::start(scratch.folder.path(), script, &[CHAOS, "replay", "run"]).unwrap();
    for text in ["add --trust", "behind: 2", "go on? [y/N]"] {
        terminal.wait_for(text);
    }
    terminal.press("n\n").unwrap();
    assert_eq!(terminal.exit_code(), Some(2), "{}", terminal.text());
}
