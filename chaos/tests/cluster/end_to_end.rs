//! End-to-end runs of the `chaos` program on real processes.
//!
//! * A correct store passes `leader-kill`, in which its leader is really killed.
//! * Two planted bugs are caught, and the first sample of a node that shows one stops the run.
//! * A run leaves nothing behind, even if it is interrupted or killed.
//! * A node that does not come back is a liveness violation.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use nix::sys::signal::Signal;
use record::{CheckStatus, NodeSample, Outcome, Timeline};
use server::damage_report::DamageReport;

use crate::runs::{Scratch, assert_has, built_in, end, evidence, one_kill, printed, text, without_deadlines};

#[test]
#[ignore = "needs time"]
fn slow_a_correct_store_survives_repeated_leader_kills() {
    let scratch = Scratch::new();
    scratch.pass_in_time(&built_in("leader-kill"), &[]);
    let folder = scratch.record();
    let load = folder.read_load().unwrap().unwrap();
    assert_eq!(load.counts.total(), load.planned, "every planned operation is accounted for");
    let timeline = folder.read_timeline().unwrap().unwrap();
    let leaders_killed =
        timeline.faults.iter().filter(|fault| fault.kind == "kill" && evidence(fault).contains("which led"));
    assert!(leaders_killed.count() >= 3, "{:#?}", timeline.faults);
    check_invariants(&scratch, &timeline);
    check_clients(&scratch);
    for fault in timeline.faults.iter().filter(|fault| fault.label.starts_with("kill leader")) {
        let recovery = &fault.recovery;
        assert_eq!(recovery.progress_required, Some(true), "{fault:#?}");
        assert!(recovery.new_leader.is_some() && recovery.first_write.is_some(), "{fault:#?}");
        assert!(recovery.lost_operations.is_some(), "{fault:#?}");
    }
    let before = timeline.faults.iter().map(|fault| fault.recovery.throughput_before);
    assert!(before.max() > Some(Some(0)), "{:#?}", timeline.faults);
    // A new leader may be elected before throughput drops noticeably, but killing all nodes always loses operations.
    let lost = timeline.faults.iter().map(|fault| fault.recovery.lost_operations);
    assert!(lost.max() > Some(Some(0)), "{:#?}", timeline.faults);
    let page = scratch.read("report.html");
    assert!(page.contains("leader-kill") && !page.contains("src=\"http"));
    let nodes = folder.read_resources().unwrap().unwrap().processes;
    assert!(nodes.iter().any(|node| node.pids.len() > 1), "restarts are followed: {nodes:#?}");
    assert!(page.contains("id=\"processors\"") && page.contains("id=\"memory\""));
}

/// Watches, scans and sessions made observations without a violation, also when their node was killed.
fn check_clients(scratch: &Scratch) {
    scratch.assert_pass(&["watches", "scans", "exactly_once"]);
    let watched = scratch.check("watches").detail;
    assert!(
        watched.contains("moved to another node") && !watched.contains("changes were skipped"),
        "{watched}"
    );
    assert!(!watched.contains("another node 0 times"), "{watched}");
}

/// Every invariant was checked on all samples, and holds.
fn check_invariants(scratch: &Scratch, timeline: &Timeline) {
    let logs = timeline.samples.iter().filter(|sample| sample.log.is_some()).count();
    for name in
        "one_leader_per_term log_matching leader_completeness monotonic applied_within_commit same_state"
            .split(' ')
    {
        let check = scratch.check(name);
        assert_eq!(check.status, CheckStatus::Pass, "{check:?}");
        assert!(check.detail.starts_with(&format!("{logs} samples")), "{check:?}");
    }
    let last = |node: &str| timeline.samples.iter().rfind(|sample| sample.node == node).unwrap();
    let applied = ["n1", "n2", "n3"].map(|node| last(node).applied);
    assert_eq!(applied, [applied[0]; 3], "applied indexes in the last samples");
}

#[test]
fn repeated_runs_end_with_a_table_and_the_most_severe_exit_code() {
    let scratch = Scratch::new();
    let output = scratch.run(&scratch.write(&one_kill("3s")), &["--repeat", "2", "--seed", "5", "--json"]);
    printed(&output, 0);
    let lines: Vec<serde_json::Value> =
        text(&output.stdout).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines.len(), 3);
    assert_eq!((&lines[0]["seed"], &lines[1]["seed"]), (&5.into(), &6.into()));
    let all = &lines[2];
    assert_eq!((all["kind"].as_str(), all["runs"][1]["outcome"].as_str()), (Some("suite"), Some("pass")));
    let first_write = &all["scenarios"][0]["faults"][0]["recovery"]["first_write"];
    assert_eq!(first_write["runs"], 2, "{all}");
    assert!(first_write["value"].as_u64() > Some(0), "{all}");
    assert!(first_write["interval"].is_null(), "two runs are too few for an interval");
    for run in ["1", "2"] {
        assert!(scratch.out().join(run).join("report.html").is_file());
    }
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_acknowledging_before_the_log_is_durable_is_caught() {
    let scratch = Scratch::new();
    // Each episode waits until the nodes serve again, however long they take to start.
    let scenario = "name: planted\nworkload: { rate: 400/s, clients: 32, keys: 16 }\nduration: 2m\nfailover_time: 500ms\n\
        episodes: [{ name: crash, times: 5, steps: [kill: { target: all, offset: 500ms, for: 300ms }] }]";
    // Without `--keep-going`, the run would stop before the final reads.
    let flags = ["--seed", "7", "--keep-going", "--node-arg=--mutant=M30"];
    let said = scratch.ends(&without_deadlines(scenario), &flags, 1);
    let is_proven = |check: record::Check| check.status == CheckStatus::Violation && check.witness.is_some();
    assert!(is_proven(scratch.check("linearizable")) || is_proven(scratch.check("lost_writes")), "{said}");
}

#[test]
fn the_first_sample_with_a_violation_stops_the_run_and_the_state_is_kept() {
    let scratch = Scratch::new();
    // An isolated leader with this bug acknowledges writes that no other node has. The history is not checked
    // during the run, since two writes with the same index could stop it first: only a sample of the next leader does.
    let scenario = "name: long\nduration: 10m\nworkload: { mix: { put: 1 }, rate: 100/s, keys: 1000000, reads: serializable }\n\
        checks: { linearizable: false }\nfaults: [partition: { shape: isolate, target: leader, at: 1s, for: 2s, every: 4s }]";
    let said = scratch.ends(scenario, &["--node-arg=--mutant=M45"], 1);
    assert_has(&said, &["SAFETY VIOLATION", "the load has stopped"]);

    let timeline = scratch.record().read_timeline().unwrap().unwrap();
    let halt = timeline.halt.unwrap();
    let invariant = halt.invariant.expect("a sample of a node stopped the run");
    assert_eq!(scratch.status_of(&invariant), CheckStatus::Violation, "the final check agrees: {said}");
    let online = scratch.check("online").detail;
    assert!(online.starts_with(&halt.sentence), "{online}");
    assert!(online.ends_with(&format!("this violation of {invariant}")), "{online}");
    for node in ["n1", "n2", "n3"] {
        let data = scratch.out().join(format!("nodes/{node}/data"));
        assert!(fs::read_dir(&data).unwrap().next().is_some(), "{node}");
        assert_eq!(data.metadata().unwrap().permissions().mode() & 0o077, 0, "the data is private");
        let state: NodeSample =
            serde_json::from_str(&scratch.read(&format!("nodes/{node}/state.json"))).unwrap();
        let last = timeline.samples.iter().rfind(|sample| sample.log.is_some() && sample.node == node);
        assert_eq!(Some(&state), last, "the last sample of {node}");
        let log = scratch.read(&format!("nodes/{node}/log"));
        assert!(!log.contains("stopping"), "{node} continued after it was paused: {log}");
    }
}

#[tokio::test]
async fn a_paused_cluster_stays_stopped_until_it_is_killed() {
    let scratch = Scratch::new();
    let mut cluster = scratch.cluster().await;
    cluster.node_mut(1).kill().await.unwrap();
    cluster.freezer().freeze();
    cluster.pause_all().await.unwrap();
    let running = cluster.nodes().iter().filter_map(|node| node.pid());
    let states: Vec<String> =
        running.map(|pid| fs::read_to_string(format!("/proc/{pid}/stat")).unwrap()).collect();
    assert_eq!(states.len(), 2);
    assert!(states.iter().all(|state| state.contains(") T ")), "{states:?}");
    cluster.kill_all().await;
    assert!(cluster.nodes().iter().all(|node| node.pid().is_none()));
    assert_eq!(cluster.shutdown().await.len(), 0);
    scratch.wait_until_gone();
}

#[test]
fn an_interrupted_run_heals_faults_and_writes_a_partial_report() {
    let scratch = Scratch::new();
    let child = scratch.start(&one_kill("60s"), &[], "injected: kill leader");
    assert_eq!(end(child, Signal::SIGINT), Some(130));
    scratch.wait_until_gone();
    assert_eq!(scratch.verdict().outcome, Outcome::Interrupted);
    assert!(scratch.manifest().partial && !scratch.history().is_empty());
    assert!(scratch.out().join("report.html").is_file());
}

#[test]
fn paused_nodes_do_not_outlive_a_killed_run() {
    let scratch = Scratch::new();
    let scenario = "name: still\nduration: 60s\nfaults: [pause: { target: n2, at: 500ms, for: 50s }]";
    let child = scratch.start(scenario, &[], "injected: pause n2");
    assert!(scratch.processes().len() > 3, "{:?}", scratch.processes());
    end(child, Signal::SIGKILL);
    scratch.wait_until_gone();
}

/// Runs a short scenario that kills n1, and changes the first segment of its log before it restarts. Returns the exit
/// code.
fn run_with_changed_log(scratch: &Scratch, change: impl FnOnce(&mut Vec<u8>)) -> Option<i32> {
    let scenario = "name: damage\nduration: 8s\nworkload: { rate: 300/s, clients: 16 }\n\
        faults: [kill: { target: n1, at: 2s, for: 2s }]\nchecks: { converges: 10s, recovers_within: false }";
    let mut child = scratch.start(scenario, &[], "injected: kill n1");
    let segment = scratch.out().join("nodes/n1/data/wal/wal-000000000001.seg");
    let mut bytes = fs::read(&segment).unwrap();
    change(&mut bytes);
    fs::write(&segment, bytes).unwrap();
    let code = child.wait().unwrap().code();
    scratch.wait_until_gone();
    code
}

#[test]
#[ignore = "needs time"]
fn slow_a_node_that_does_not_restart_is_a_liveness_violation() {
    let scratch = Scratch::new();
    // The contents of the missing half are unknown, so the node refuses to start.
    assert_eq!(run_with_changed_log(&scratch, |bytes| bytes.truncate(bytes.len() / 2)), Some(3));
    let crashes = scratch.check("no_crashes");
    assert!(crashes.status == CheckStatus::Liveness && crashes.detail.contains("exit code 6"), "{crashes:?}");
}

#[test]
#[ignore = "needs time"]
fn slow_a_node_with_a_corrupted_log_recovers_it_from_its_peers() {
    let scratch = Scratch::new();
    // In the second frame, right after its header of 112 bytes: acknowledged long ago.
    let code = run_with_changed_log(&scratch, |bytes| bytes[2 * 4096 + 115] ^= 0xff);
    assert_eq!(code, Some(0), "{:#?}", scratch.verdict());
    let logs = fs::read_dir(scratch.out().join("nodes/n1")).unwrap().flatten();
    let logs = logs.filter(|entry| entry.path().is_file());
    let log: String = logs.map(|entry| fs::read_to_string(entry.path()).unwrap_or_default()).collect();
    let mut reports = log.lines().filter_map(DamageReport::in_line);
    assert!(reports.any(|report| report == DamageReport::EntriesLost), "{log}");
    scratch.wait_until_gone();
}
