//! Runs of the `chaos` program on foreign stores, of which it only knows the command.

#[allow(dead_code, reason = "its `main`")]
#[path = "../../examples/one_file_store.rs"]
mod one_file_store;

use std::fs;
use std::process::Stdio;

use nix::sys::signal::Signal;
use record::{CheckStatus, Outcome};
use serde_json::json;
use testkit::Program;

use crate::runs::{Scratch, chaos, signal, text, wait_for_line, without_deadlines};

/// The shell command that starts the store from `examples/one_file_store.rs`. A test calls this first: see [`Program::new`].
fn one_file_store() -> String {
    let program = Program::new(|arguments| {
        one_file_store::serve(arguments.iter().map(ToString::to_string).collect()).unwrap();
    });
    program.exec("{id} {port} {data}")
}

/// Runs a single node with `command` and kills it several times. Returns the exit code and the output.
fn run_with_kills(scratch: &Scratch, command: &[&str]) -> (Option<i32>, String) {
    let kills = "kill: { target: all, at: 1s, for: 200ms, every: 1s, times: 3 }";
    run_with(scratch, &as_command(command), "5s", kills)
}

fn as_command(command: &[&str]) -> String {
    json!({ "command": command }).to_string()
}

/// Writes a store file that wrongly says that this script starts no other process. Returns its path from the scenario.
fn as_single_process(scratch: &Scratch, script: &str) -> &'static str {
    let command = ["sh", "-c", &script.replace("{port}", "{api.port}")];
    let node = json!({ "command": command, "single_process": true, "creates_data": true, "network": "host" });
    let file = json!({ "name": "foreign", "ports": ["api"], "node": node, "client": { "builtin": "raft" }, "observer": "raft" });
    fs::write(scratch.folder.path().join("store.yaml"), file.to_string()).unwrap();
    "store.yaml"
}

fn run_with(scratch: &Scratch, target: &str, duration: &str, fault: &str) -> (Option<i32>, String) {
    let text_of_scenario = format!(
        "name: foreign\nduration: {duration}\ncluster: {{ nodes: 1, target: {target} }}\n\
         workload: {{ rate: 200/s, keys: 8, mix: {{ put: 45, get: 45, cas: 5, delete: 5 }} }}\n\
         faults:\n  - {fault}\n"
    );
    let output = scratch.run(&scratch.write(&without_deadlines(&text_of_scenario)), &["--seed", "7"]);
    (output.status.code(), text(&output.stdout) + &text(&output.stderr))
}

#[test]
fn a_durable_store_passes_and_its_other_processes_end_with_it() {
    let (script, scratch) = (format!("sleep 600 & {}", one_file_store()), Scratch::new());
    let (code, printed) = run_with_kills(&scratch, &["sh", "-c", &script]);
    assert_eq!(code, Some(0), "{printed}");
    let verdict = scratch.verdict();
    let skipped = |name: &str| {
        let check = verdict.checks.iter().find(|check| check.name == name);
        check.map(|check| check.status) == Some(CheckStatus::Skipped)
    };
    assert!(skipped("log_matching") && skipped("leader_completeness"), "{printed}");
    scratch.wait_until_gone();
}

/// On a busy machine, etcd and NATS may take longer to exit than `stop` waits. That is no crash.
#[test]
fn a_store_that_does_not_exit_after_sigterm_is_killed_and_started_again() {
    let script = format!("trap '' TERM; {}", one_file_store());
    let scratch = Scratch::new();
    let command = as_command(&["sh", "-c", &script]);
    let (code, printed) = run_with(&scratch, &command, "36s", "stop: { target: all, at: 1s, for: 1s }");
    assert_eq!(code, Some(0), "{printed}");
    let timeline = fs::read_to_string(scratch.out().join("timeline.json")).unwrap();
    for expected in ["was killed (SIGKILL) after SIGTERM", "n1 restarted as process"] {
        assert!(timeline.contains(expected), "{expected}: {printed}");
    }
    scratch.wait_until_gone();
}

/// The one-file store, started by a shell that deletes its data each time.
#[test]
fn a_store_that_loses_its_data_at_a_restart_is_caught() {
    let script = format!("rm -f {{data}}; {}", one_file_store());
    let scratch = Scratch::new();
    let (code, printed) = run_with_kills(&scratch, &["sh", "-c", &script]);
    assert_eq!(code, Some(1), "{printed}");
    assert_eq!(scratch.verdict().outcome, Outcome::Violation);
    scratch.wait_until_gone();
}

#[test]
fn leftover_processes_of_a_store_are_killed_and_reported() {
    let script = format!("sleep 600 & {}", one_file_store());
    let scratch = Scratch::new();
    let kill = "kill: { target: all, at: 1s, for: 200ms }";
    let (code, printed) = run_with(&scratch, as_single_process(&scratch, &script), "2s", kill);
    assert_eq!(code, Some(5), "{printed}");
    assert!(printed.contains("outlived them, which were killed now"), "{printed}");
    scratch.wait_until_gone();
}

/// The process is only known by its process group: its environment is empty, and its parent has exited.
#[test]
fn leftover_processes_of_a_killed_run_are_found() {
    let (store, scratch) = (one_file_store(), Scratch::new());
    let marker = scratch.folder.path().join("marker");
    let script = format!("env -i sh -c 'while :; do sleep 1; done' {} & {store}", marker.display());
    let path = scratch.folder.path().join("foreign.yaml");
    let target = as_single_process(&scratch, &script);
    let scenario = format!("name: foreign\nduration: 60s\ncluster: {{ nodes: 1, target: {target} }}\n");
    fs::write(&path, scenario).unwrap();
    let out = scratch.out().display().to_string();
    let mut child =
        chaos(&["run", &path.display().to_string(), "--out", &out]).stderr(Stdio::piped()).spawn().unwrap();
    wait_for_line(&mut child, "cluster is up");
    signal(&child, Signal::SIGKILL);
    child.wait().unwrap();
    assert!(!scratch.processes().is_empty(), "the process is left behind");
    for expected in ["killed", "nothing to remove"] {
        let healed = chaos(&["heal", &out]).output().unwrap();
        let printed = text(&healed.stdout) + &text(&healed.stderr);
        assert!(healed.status.success() && printed.contains(expected), "{printed}");
        scratch.wait_until_gone();
    }
}

#[test]
fn a_store_that_cannot_be_started_is_an_environment_error() {
    for (command, expected) in [
        (&["./no-such-store", "{port}"][..], "there is no program `./no-such-store`"),
        (&["sh", "-c", "echo out of luck >&2; exit 3", "{port}"], "exit code 3"),
        (&["sh", "-c", "echo out of luck >&2; exit 3", "{port}"], "out of luck"),
        (&["sh", "-c", "sleep 600 & exit 3", "{port}"], "exit code 3"),
        (&["sh", "-c", "kill -9 $$", "{port}"], "was killed by another process"),
    ] {
        let scratch = Scratch::new();
        let (code, printed) = run_with_kills(&scratch, command);
        assert_eq!(code, Some(5), "{printed}");
        assert!(printed.contains(expected), "{printed}");
        scratch.wait_until_gone();
    }
}
