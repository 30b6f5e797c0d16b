//! Runs of the `chaos` program on foreign stores, of which it only knows the command.

#[allow(dead_code, reason = "its `main`")]
#[path = "../../examples/one_file_store.rs"]
mod one_file_store;

use std::fs;

use nix::sys::signal::Signal;
use record::CheckStatus;
use serde_json::json;
use testkit::Program;

use crate::runs::{Scratch, assert_has, end, without_deadlines};

/// The shell command that starts the store from `examples/one_file_store.rs`. A test calls this first: see [`Program::new`].
fn one_file_store() -> String {
    let program = Program::new(|arguments| {
        one_file_store::serve(arguments.iter().map(ToString::to_string).collect()).unwrap();
    });
    program.exec("{id} {port} {data}")
}

fn as_command(command: &[&str]) -> String {
    json!({ "command": command }).to_string()
}

/// Writes a store file that wrongly says that this script starts no other process. Returns its path from the scenario.
fn as_single_process(scratch: &Scratch, script: &str) -> &'static str {
    let command = ["sh", "-c", &script.replace("{port}", "{api.port}")];
    let node = json!({ "command": command, "single_process": true, "creates_data": true, "network": "host" });
    let file = json!({ "name": "foreign", "ports": ["api"], "node": node, "client": { "builtin": "raft" }, "observer": "raft" });
    fs::write(scratch.path("store.yaml"), file.to_string()).unwrap();
    "store.yaml"
}

const KILLS: &str = "kill: { target: all, at: 1s, for: 200ms, every: 1s, times: 3 }";

/// A scenario for a single node.
fn scenario(target: &str, duration: &str, fault: &str) -> String {
    without_deadlines(&format!(
        "name: foreign\nduration: {duration}\nseed: 7\ncluster: {{ nodes: 1, target: {target} }}\n\
         workload: {{ rate: 200/s, keys: 8, mix: {{ put: 45, get: 45, cas: 5, delete: 5 }} }}\nfaults: [{fault}]\n"
    ))
}

#[test]
fn a_durable_store_passes_and_its_other_processes_end_with_it() {
    let (script, scratch) = (format!("sleep 600 & {}", one_file_store()), Scratch::new());
    scratch.ends(&scenario(&as_command(&["sh", "-c", &script]), "5s", KILLS), &[], 0);
    for check in ["log_matching", "leader_completeness"] {
        assert_eq!(scratch.status_of(check), CheckStatus::Skipped);
    }
}

/// On a busy machine, etcd and NATS may take longer to exit than `stop` waits. That is no crash.
#[test]
#[ignore = "needs time"]
fn slow_a_store_that_does_not_exit_after_sigterm_is_killed_and_started_again() {
    let (script, scratch) = (format!("trap '' TERM; {}", one_file_store()), Scratch::new());
    let stop = "stop: { target: all, at: 1s, for: 1s }";
    scratch.ends(&scenario(&as_command(&["sh", "-c", &script]), "36s", stop), &[], 0);
    assert_has(
        &scratch.read("timeline.json"),
        &["was killed (SIGKILL) after SIGTERM", "n1 restarted as process"],
    );
}

#[test]
fn leftover_processes_of_a_store_are_killed_and_reported() {
    let (script, scratch) = (format!("sleep 600 & {}", one_file_store()), Scratch::new());
    let kill = "kill: { target: all, at: 1s, for: 200ms }";
    let said = scratch.ends(&scenario(as_single_process(&scratch, &script), "2s", kill), &[], 5);
    assert_has(&said, &["outlived them, which were killed now"]);
}

/// The process is only known by its process group: its environment is empty, and its parent has exited.
#[test]
fn leftover_processes_of_a_killed_run_are_found() {
    let (store, scratch) = (one_file_store(), Scratch::new());
    let script =
        format!("env -i sh -c 'while :; do sleep 1; done' {} & {store}", scratch.path("marker").display());
    let scenario = scenario(as_single_process(&scratch, &script), "60s", "");
    end(scratch.start(&scenario, &[], "cluster is up"), Signal::SIGKILL);
    assert!(!scratch.processes().is_empty(), "the process is left behind");
    for expected in ["killed", "nothing to remove"] {
        assert_has(&scratch.says("heal run", 0), &[expected]);
        scratch.wait_until_gone();
    }
}

#[test]
fn a_store_that_cannot_be_started_is_an_environment_error() {
    for (command, expected) in [
        (&["./no-such-store", "{port}"][..], &["there is no program `./no-such-store`"][..]),
        (&["sh", "-c", "echo out of luck >&2; exit 3", "{port}"], &["exit code 3", "out of luck"]),
        (&["sh", "-c", "sleep 600 & exit 3", "{port}"], &["exit code 3"]),
        (&["sh", "-c", "kill -9 $$", "{port}"], &["was killed by another process"]),
    ] {
        assert_has(&Scratch::new().ends(&scenario(&as_command(command), "5s", KILLS), &[], 5), expected);
    }
}
