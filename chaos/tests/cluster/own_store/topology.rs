//! A store with an address for each node, a token and locked nodes: with shards, too slow for its load, or split for good.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use nix::sys::signal::Signal;

use super::Variant;
use crate::namespaces::is_forbidden;
use crate::runs::{Scratch, chaos, faults, printed, signal};

const SHARDS: &str = "    create: { request: 'PUT /create/{key}', body: '{value}', answers: [{ status: 200, is: ok }, { status: 409, is: mismatch }] }
    status: { request: GET /role/any, answers: [{ status: 200, is: leader }] }
nodes: 2
shards: {}
";

const KILL: &str = "name: kill
duration: 3s
workload: { rate: 80/s, clients: 4, keys: 8, fresh_keys: 30%, mix: { put: 2, get: 1, cas: 1 } }
faults: [kill: { target: leader, at: 1s, for: 200ms }]
";

/// Writes the store file with further lines. Returns its path.
fn store(scratch: &Scratch, more: &str) -> String {
    let path = scratch.path("files.yaml");
    fs::write(path.with_extension("py"), include_str!("files.py")).unwrap();
    fs::write(&path, [include_str!("files.yaml"), more].concat()).unwrap();
    path.display().to_string()
}

#[test]
fn a_sound_store_with_shards_passes() {
    if is_forbidden() {
        return;
    }
    let scratch = Scratch::new();
    scratch.ends(KILL, &["--target", &store(&scratch, SHARDS)], 0);
    assert_eq!(faults(&scratch)[0].targets.len(), 1);
    assert!(scratch.read("nodes/n2/log").contains("side process"));
    assert!(!scratch.out().join("nodes/n3").exists());
}

#[test]
#[ignore = "waits for deadlines, in network namespaces"]
fn the_writes_of_one_shard_do_not_hide_the_outage_of_another() {
    shard_stays_down("kind=stays-down");
}

#[test]
#[ignore = "waits for deadlines, in network namespaces"]
fn the_outage_of_a_range_of_keys_is_found() {
    shard_stays_down("kind=ranges");
}

#[test]
#[ignore = "waits for deadlines, in network namespaces"]
fn a_replica_that_no_longer_answers_for_one_shard_is_found() {
    let scratch = Scratch::new();
    let scenario = format!("{}checks: {{ converges: 2s }}", KILL.replace(", cas: 1", ""));
    scratch.ends(&scenario, &["--target", &store(&scratch, SHARDS), "--with", "kind=mute"], 3);
    let check = scratch.check("serves_again");
    assert!(check.detail.contains("for the key `k0-probe`"), "{check:?}");
}

fn shard_stays_down(kind: &str) {
    let scratch = Scratch::new();
    let file = store(&scratch, &format!("{SHARDS}recovers_within: 2s"));
    scratch.ends(&KILL.replace("leader", "n1"), &["--target", &file, "--with", kind], 3);
    let check = scratch.check("recovers_within");
    assert_eq!(check.status, record::CheckStatus::Liveness);
    assert!(check.detail.starts_with("the shard of the key"), "{check:?}");
}

#[test]
#[ignore = "takes half a minute, in network namespaces"]
fn a_slow_store_gets_less_load_and_the_verdict_says_so() {
    gets_less_load("kind=slow");
}

#[test]
#[ignore = "takes half a minute, in network namespaces"]
fn a_store_with_slow_reads_gets_less_load() {
    gets_less_load("kind=slow-reads");
}

#[test]
#[ignore = "takes a minute, in network namespaces"]
fn a_store_whose_single_write_outlasts_the_timeout_gets_less_load() {
    gets_less_load("kind=slow-answers");
}

fn gets_less_load(kind: &str) {
    let scratch = Scratch::new();
    let scenario = scratch
        .write("name: heavy\nduration: 12s\nworkload: { rate: 500/s, clients: 64, keys: 8, timeout: 1s }\n");
    printed(
        &scratch.run(&scenario, &["--target", &store(&scratch, "recovers_within: 5s"), "--with", kind]),
        0,
    );
    let reason = scratch.verdict().reason;
    assert!(reason.contains("the load was lowered from 64 clients"), "{reason}");
}

#[test]
#[ignore = "waits for deadlines, in network namespaces"]
fn a_store_that_stays_split_is_not_taken_for_a_wrong_file() {
    let scratch = Scratch::new();
    let mut doctor = chaos(&["doctor", &store(&scratch, ""), "--with", "kind=splits"]);
    let printed = printed(&doctor.current_dir(scratch.folder.path()).output().unwrap(), 4);
    assert!(printed.contains("FINDING  after a partition of") && !printed.contains("node.join"), "{printed}");
}

#[test]
fn the_error_of_a_set_up_is_shown_while_it_is_repeated() {
    let scratch = Scratch::new();
    let file =
        Variant::tiny().and("setup: [sh, -c, 'printf needs-%s six; exit 1']").write(scratch.folder.path());
    let mut child = chaos(&["doctor", "--target", &file])
        .current_dir(scratch.folder.path())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().trim() == "needs-six"));
    signal(&child, Signal::SIGINT);
    assert_eq!(child.wait().unwrap().code(), Some(130));
}
