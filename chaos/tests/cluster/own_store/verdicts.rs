//! A correct store gets no violation, and an adapter's mistake is not blamed on the store.

use std::fs;
use std::process::Output;

use record::CheckStatus;

use super::Variant;
use crate::runs::{Scratch, chaos, faults, printed, text};

const LOAD: &str = "name: own\nworkload: { rate: 200/s, keys: 2 }\n";

fn run(scratch: &Scratch, file: &Variant, rest: &str, with: &str) -> Output {
    let (scenario, file) = (scratch.write(&format!("{LOAD}{rest}\n")), file.write(scratch.folder.path()));
    scratch.run(&scenario, &["--target", &file, "--with", with])
}

fn check(scratch: &Scratch, more: &[&str]) -> Output {
    chaos(&["check"]).arg(scratch.out()).args(more).output().unwrap()
}

#[test]
#[ignore = "needs time"]
fn slow_the_load_waits_for_a_slow_election_and_the_leader_is_known_from_a_command() {
    let scratch = Scratch::new();
    let leader = r#"leader: [bash, -c, 'exec 3<>/dev/tcp/127.0.0.1/$0; printf "GET /leader HTTP/1.1\r\n\r\n" >&3; timeout 0.2 cat <&3; true', '{api.port}']"#;
    let file = Variant::tiny().without("status").and(leader);
    let rest = "duration: 2600ms\nchecks: { min_acknowledged: 10 }\nfaults: [kill: { target: leader, at: 1500ms, for: 500ms }]";
    // With hot keys alone, a run may be unable to see a loss, and then does not pass.
    let scenario = LOAD.replace("keys: 2", "keys: 2, fresh_keys: 50%") + rest;
    let file = file.write(scratch.folder.path());
    scratch.ends(&scenario, &["--target", &file, "--with", "election=1.5"], 0);
    let reason = scratch.verdict().reason;
    assert!(reason.contains("the deadline for a recovery was"), "{reason}");
    assert!(faults(&scratch)[0].label.starts_with("kill leader n"));
    assert_eq!(scratch.status_of("recovers_within"), CheckStatus::Pass);
    assert_eq!(scratch.status_of("one_leader_per_term"), CheckStatus::Skipped);
}

#[test]
#[ignore = "needs time"]
fn slow_the_deadline_of_the_file_applies() {
    let scratch = Scratch::new();
    let file = Variant::tiny().and("recovers_within: 100ms");
    let rest = "duration: 1500ms\nfaults: [kill: { target: all, at: 500ms, for: 100ms }]";
    let output = run(&scratch, &file, rest, "election=0.6");
    let recovery = super::check_without_stalls(&scratch, "recovers_within");
    let is_found = recovery.status == CheckStatus::Liveness
        && recovery.detail.contains("100ms, as written in tiny.yaml:");
    assert!(is_found, "{}", text(&output.stdout));
}

#[test]
#[ignore = "needs time"]
fn slow_nodes_that_differ_are_found_by_reads_and_allowed_by_the_file() {
    let scratch = Scratch::new();
    let allowed = "guarantees: [{ allows: [divergence], source: 'https://tiny.example/replication' }]";
    let file = Variant::tiny().without("status").without("cas").without("create").and(allowed);
    let rest = "duration: 1s\nchecks: { converges: 300ms, min_acknowledged: 10 }";
    let shown = printed(&run(&scratch, &file, rest, "bugs=local-reads_skips"), 0);
    assert!(
        shown.contains("ALLOWED ANOMALY") && shown.contains("https://tiny.example/replication"),
        "{shown}"
    );
    assert_eq!(scratch.status_of("converges"), CheckStatus::NotPromised);
    let strict = printed(&check(&scratch, &["--strict"]), 1);
    let is_listed = |line: &str| line.split_whitespace().take(2).eq(["violation", "converges:"]);
    assert!(strict.lines().any(is_listed), "{strict}");
}

#[test]
#[ignore = "needs time"]
fn slow_a_client_program_that_crashes_is_no_outage_of_the_store() {
    const CLIENT: &str = r#"
import json, sys
values = {}
for line in sys.stdin:
    request = json.loads(line)
    key, answer = request.get("key", ""), {"id": request["id"], "type": "ok"}
    if request["f"] == "write" and not key.startswith("whitewater-"):
        sys.exit("the driver has fallen over")
    if request["f"] == "open":
        answer["concurrent"] = True
    elif request["f"] == "write":
        values[key] = request["value"]
    else:
        answer["value"] = values.get(key)
    print(json.dumps(answer), flush=True)
"#;
    let scratch = Scratch::new();
    let client = scratch.path("client.py");
    fs::write(&client, CLIENT).unwrap();
    let client = format!("client: {{ command: [python3, '{}'] }}", client.display());
    let file = Variant::tiny().without("client").and(&client).and("recovers_within: 200ms");
    let rest = "duration: 1200ms\nfaults: [pause: { target: n1, at: 300ms, for: 100ms }]";
    let shown = printed(&run(&scratch, &file, rest, "bugs=none"), 5);
    assert!(shown.contains("the driver has fallen over"), "{shown}");
    assert_eq!(scratch.status_of("recovers_within"), CheckStatus::Inconclusive);
}

#[test]
#[ignore = "needs time"]
fn slow_a_follower_may_refuse_all_reads_but_has_to_respond() {
    let rest = "duration: 3s\nchecks: { converges: 3s }\nfaults: [kill: { target: n2, at: 1s, for: 100ms }]";
    for (bugs, expected) in [("bugs=closed", CheckStatus::Liveness), ("bugs=none", CheckStatus::Pass)] {
        let scratch = Scratch::new();
        let output = run(&scratch, &Variant::tiny().without("status"), rest, bugs);
        assert_eq!(scratch.status_of("serves_again"), expected, "{}", text(&output.stdout));
    }
}

const DAMAGE: &str = "disk: { target: n1, effect: bit-flip, at: 1500ms, for: 100ms }";

#[test]
#[ignore = "needs time"]
fn slow_a_node_that_never_serves_again_is_found_although_another_is_damaged() {
    let scratch = Scratch::new();
    let file =
        Variant::tiny().and("guarantees: [{ allows: [stale-reads], source: 'https://tiny.example/reads' }]");
    let kill = "kill: { target: n2, at: 3s, for: 100ms }";
    let rest = format!("duration: 5s\nchecks: {{ converges: 3s }}\nfaults: [{DAMAGE}, {kill}]");
    printed(&run(&scratch, &file, &rest, "bugs=local-reads_mute"), 3);
    for (level, code) in [("service", 3), ("history", 4)] {
        let shown = printed(&check(&scratch, &["--evidence", level]), code);
        assert!(shown.contains("n2 answered no read"), "{shown}");
    }
}

#[test]
#[ignore = "needs time"]
fn slow_an_exit_after_the_repair_of_a_node_is_not_excused() {
    let scratch = Scratch::new();
    let rest = format!("duration: 9s\nchecks: {{ converges: 3s }}\nfaults: [{DAMAGE}]");
    // The store does not read its journal, so it runs despite the damage.
    let output = run(&scratch, &Variant::tiny(), &rest, "bugs=forgets_aborts");
    assert_eq!(scratch.status_of("no_crashes"), CheckStatus::Inconclusive, "{}", text(&output.stdout));
}

#[test]
fn a_run_stops_at_a_loss_and_its_report_has_the_logs_of_that_time() {
    let scratch = Scratch::new();
    let file = Variant::tiny().and("trust_errors: true").write(scratch.folder.path());
    let rest = "duration: 60s\nfaults: [kill: { target: all, at: 1500ms, for: 100ms }]";
    let scenario = LOAD.replace("keys: 2", "keys: 50") + rest;
    let shown = scratch.ends(&scenario, &["--target", &file, "--with", "bugs=forgets"], 1);
    assert_eq!(scratch.status_of("online"), CheckStatus::Violation, "{shown}");
    assert!(shown.split_once("events:").is_some_and(|(_, events)| events.contains("kill")), "{shown}");
    assert!(scratch.read("nodes/n1/log").starts_with("n1 listens\n"));
    assert!(scratch.read("logs/n1.txt").starts_with("before load  n1 listens\n"));
    let logs = ["n1", "n2", "n3"].map(|node| scratch.read(&format!("logs/{node}.txt")));
    assert!(logs.concat().contains(" s  n"), "{logs:?}");
    assert!(scratch.read("report.html").contains(" listens</samp>"));
}

#[test]
#[ignore = "needs time"]
fn slow_a_key_that_stays_absent_ends_the_load_and_the_final_reads_tell_a_loss_from_a_misread_error() {
    for (bugs, code, status) in
        [("bugs=forgets", 1, CheckStatus::Violation), ("bugs=hides", 4, CheckStatus::Inconclusive)]
    {
        let scratch = Scratch::new();
        let file = Variant::tiny().write(scratch.folder.path());
        let scenario = "name: own\nduration: 60s\nworkload: { rate: 100/s, keys: 150, mix: { put: 1, get: 4 } }\n\
             faults: [kill: { target: all, at: 1500ms, for: 100ms }, pause: { target: n1, at: 55s, for: 1s }]";
        let shown = scratch.ends(scenario, &["--target", &file, "--with", bugs], code);
        assert_eq!(["online", "linearizable"].map(|check| scratch.status_of(check)), [status; 2], "{shown}");
        assert_eq!(faults(&scratch).len(), 1, "{shown}");
    }
}
