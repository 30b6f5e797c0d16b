//! Adapters that are wrong on purpose: `chaos doctor` names each, and no run takes one for a violation of the store.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use nix::sys::signal::Signal;

use super::Variant;
use crate::namespaces::is_forbidden;
use crate::runs::{Scratch, assert_has, chaos, printed, signal};

/// The leader replicates writes that it cannot acknowledge. Those to fresh keys are still there for the final reads.
const SCENARIO: &str = "name: short\nduration: 4s\nworkload: { rate: 200/s, clients: 8, fresh_keys: 50% }\nfaults:\n  \
                        - partition: { shape: deaf, target: leader, at: 1s, for: 1500ms }\n";

fn doctor(scratch: &Scratch, file: &str) -> Command {
    let mut command = chaos(&["doctor", file]);
    command.current_dir(scratch.folder.path());
    command
}

fn with_bug(bug: &str) -> Variant {
    Variant::tiny().replace("bugs: none", &format!("bugs: {bug}"))
}

fn with_careless_client(mistake: &str) -> Variant {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/own_store/careless_client.py");
    let client = format!(
        "client: {{ command: [python3, '{program}', {mistake}], operations: [read, write, cas, status] }}"
    );
    Variant::tiny().without("client").and(&client)
}

/// Asserts that `chaos doctor` fails at this step, and prints all `parts`.
#[track_caller]
fn is_named(variant: &Variant, step: u8, parts: &[&str]) {
    let scratch = Scratch::new();
    let file = variant.write(scratch.folder.path());
    let printed = printed(&doctor(&scratch, &file).output().unwrap(), 5);
    assert_has(&printed, parts);
    assert_has(&printed, &[&format!("has failed at step {step} of 7")]);
    scratch.wait_until_gone();
}

/// Asserts that a run ends with this exit code, and prints all `parts`.
#[track_caller]
fn run_ends(variant: &Variant, code: i32, parts: &[&str]) {
    let scratch = Scratch::new();
    let file = variant.write(scratch.folder.path());
    let output = scratch.run(&scratch.write(SCENARIO), &["--target", &file]);
    let printed = printed(&output, code);
    // The output is line-wrapped.
    assert_has(&printed.split_whitespace().collect::<Vec<_>>().join(" "), parts);
    scratch.wait_until_gone();
}

/// Asserts that both `chaos doctor` and the guard before the load of a run fail, and print all `parts`.
#[track_caller]
fn is_named_by_both(variant: &Variant, step: u8, parts: &[&str]) {
    is_named(variant, step, parts);
    run_ends(variant, 5, &[parts, &["doctor"]].concat());
}

#[test]
fn a_right_file_passes_every_step() {
    let scratch = Scratch::new();
    // A daemon that forks away stays a part of its node.
    let file = with_bug("daemon").without("delete").write(scratch.folder.path());
    let printed = printed(&doctor(&scratch, &file).args(["--out", "logs"]).output().unwrap(), 0);
    let parts = [
        "a daemon has forked away",
        "the client has no `delete`",
        "reads are refused by",
        "recovers_within: ",
        "absence proves no rule right",
        "no rule covers",
        "tiny.yaml has passed\n",
    ];
    assert_has(&printed, &parts);
    let log = fs::read_to_string(scratch.path("logs/doctor.log")).unwrap();
    assert!(log.contains("PUT /kv/whitewater-check-") && !printed.contains("PUT /kv/"));
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_an_answer_of_a_follower_that_the_file_does_not_explain_is_shown() {
    let scratch = Scratch::new();
    // These rules hide the shared one for a refusal.
    let shadowing = "{ status: 503, value: { json: /cell }, is: ok }";
    let file = Variant::tiny()
        .replace("{ status: 404, is: absent }", &format!("{{ status: 404, is: absent }}, {shadowing}"))
        .replace(
            "'DELETE /kv/{key}', answers: [",
            "'DELETE /kv/{key}', answers: [{ status: 503, is: unknown }, ",
        )
        .write(scratch.folder.path());
    let printed = printed(&doctor(&scratch, &file).output().unwrap(), 0);
    let parts = [
        "neither takes nor refuses a read",
        "the rule cannot be applied",
        shadowing,
        "neither takes nor refuses a delete",
        "swaps are refused by",
    ];
    assert_has(&printed, &parts);
    assert!(!printed.contains("neither takes nor refuses a cas"), "{printed}");
    scratch.wait_until_gone();
}

#[test]
fn an_interrupt_leaves_nothing_running() {
    let scratch = Scratch::new();
    let file = Variant::tiny().write(scratch.folder.path());
    let mut child = doctor(&scratch, &file).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().starts_with("3. ")));
    signal(&child, Signal::SIGINT);
    assert_eq!(child.wait().unwrap().code(), Some(130));
    assert_eq!(scratch.processes(), [""; 0]);
}

#[test]
fn what_keeps_nodes_from_starting_is_named() {
    let missing = Variant::tiny().replace("  command: [python3,", "  command: [no-such-python,");
    is_named(&missing, 1, &["no-such-python", "install Python 3.10"]);
    let parts = ["ended with exit code 2", "--bugs=typo", "no such bug: typo", "tiny.yaml:"];
    is_named(&with_bug("typo"), 2, &parts);
}

#[test]
#[ignore = "needs time"]
fn slow_an_undeclared_port_is_named() {
    if is_forbidden() {
        return;
    }
    let variant = with_bug("undeclared-port").replace("{peer.advertised}", "{peer}");
    is_named(&variant, 2, &["which is not declared", "ports: [api, peer]"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_read_that_takes_an_error_for_the_value_is_named() {
    let parts = ["a value for a key that was never written", "error: not applied"];
    is_named_by_both(&with_bug("errors-200"), 3, &parts);
}

#[test]
#[ignore = "needs time"]
fn slow_a_read_that_keeps_a_newline_is_named() {
    is_named_by_both(&with_bug("newline"), 3, &["a newline or blanks around the value"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_write_without_a_rule_for_its_success_is_named() {
    let variant =
        Variant::tiny().replace("'{value}', answers: [{ status: 200,", "'{value}', answers: [{ status: 204,");
    is_named(&variant, 2, &["no rule takes their response as `ok`"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_cas_without_its_condition_is_named() {
    let parts = ["a cas was taken as ok, although the key held another value"];
    is_named_by_both(&with_bug("blind-cas"), 3, &parts);
}

#[test]
#[ignore = "needs time"]
fn slow_a_cas_that_the_client_makes_of_a_read_and_a_write_is_unclear() {
    let scratch = Scratch::new();
    let file = with_careless_client("compares-itself").write(scratch.folder.path());
    let printed = printed(&doctor(&scratch, &file).output().unwrap(), 4);
    assert_has(&printed, &["UNCLEAR", "concurrent swaps from the same value", "see step 3"]);
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_client_that_retries_into_a_mismatch_is_named() {
    is_named_by_both(&with_careless_client("retries"), 3, &["a cas was taken as a mismatch"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_client_that_crashes_or_prints_nonsense_is_named() {
    is_named_by_both(&with_careless_client("crashes"), 3, &["the client program broke", "cannot swap"]);
    is_named(&with_careless_client("nonsense"), 3, &["the client program broke", "swapping"]);
}

#[test]
#[ignore = "needs time"]
fn slow_an_error_that_lies_during_a_fault_is_named() {
    let parts = ["was taken as `fail`, and yet it was applied", "{ status: 503, is: fail }"];
    // The store lies whenever its leader steps down. With the usual timeout, a busy machine causes that at an earlier step.
    let variant = with_bug("lying-error").replace("election: '0.3'", "election: '1.5'");
    is_named(&variant, 7, &parts);
}

#[test]
#[ignore = "needs time"]
fn slow_an_error_that_lies_without_a_fault_is_named() {
    is_named_by_both(&with_bug("lying-often"), 3, &["and yet it was applied"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_timeout_that_is_reported_as_fail_is_named() {
    let variant = with_careless_client("timeout-is-fail");
    is_named(&variant, 7, &["and yet it was applied", "timed out"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_timeout_that_only_the_load_meets_as_fail_does_not_accuse_the_store() {
    let variant = with_careless_client("timeout-of-load-is-fail");
    run_ends(&variant, 4, &["adapter", "timed out"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_write_that_takes_errors_for_ok_is_named() {
    let variant = Variant::tiny().replace(
        "body: '{value}', answers: [{ status: 200,",
        "body: '{value}', answers: [{ status: [200, 503],",
    );
    is_named_by_both(&variant, 3, &["was taken as ok, but no node shows it"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_status_that_calls_every_node_the_leader_is_named() {
    is_named_by_both(&with_bug("all-lead"), 4, &["n1, n2, n3 all say that they lead"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_client_that_hangs_is_named() {
    is_named_by_both(&with_careless_client("hangs"), 3, &["the client program broke"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_client_that_is_stuck_after_a_failover_is_not_taken_for_a_stuck_store() {
    let variant = with_careless_client("sticks")
        .replace("election: '0.3'", "election: '0.8'")
        .replace("node:\n", "node:\n  starts_within: 8s\n");
    is_named(&variant, 5, &["only when it was started again"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_client_that_ignores_the_node_is_named() {
    is_named(&with_careless_client("ignores-node"), 3, &["the client ignores `node`"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_run_names_the_port_that_keeps_its_cluster_from_forming() {
    if is_forbidden() {
        return;
    }
    let variant = with_bug("undeclared-port").replace("{peer.advertised}", "{peer}");
    run_ends(&variant.replace("node:\n", "node:\n  starts_within: 5s\n"), 5, &["which is not declared"]);
}

#[test]
#[ignore = "needs etcd"]
fn a_timeout_of_etcd_that_is_taken_as_fail_is_named() {
    let scratch = Scratch::new();
    let right = include_str!("../../../examples/stores/etcd-http/etcd-http.yaml");
    let wrong = right.replace("  http:\n", "  http:\n    answers: [{ status: 503, is: fail }]\n");
    let printed = printed(&doctor(&scratch, &scratch.write(&wrong)).output().unwrap(), 5);
    assert_has(&printed, &["and yet it was applied", "{ status: 503, is: fail }", "step 7"]);
}

#[test]
#[ignore = "needs time"]
fn slow_a_store_in_memory_passes_only_if_its_guarantees_allow_the_loss_at_a_restart() {
    let file = include_str!("forgetful.yaml").replace("\nnode:\n", "\nnode:\n  starts_within: 5s\n");
    for (after, code, words) in
        [("restart", 0, "which `guarantees` allows"), ("power-loss", 5, "say so in `guarantees`")]
    {
        let scratch = Scratch::new();
        let allowed = format!(
            "guarantees: [{{ allows: [lost-writes], after: {after}, source: 'https://example.org' }}]\n"
        );
        fs::write(scratch.path("forgetful.yaml"), file.clone() + &allowed).unwrap();
        fs::write(scratch.path("forgetful.py"), include_str!("forgetful.py")).unwrap();
        let output = doctor(&scratch, "forgetful.yaml").args(["--nodes", "1"]).output();
        assert_has(&printed(&output.unwrap(), code), &[words]);
        scratch.wait_until_gone();
    }
}
