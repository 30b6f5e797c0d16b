//! End-to-end runs of the `chaos` program on real processes.
//!
//! * A correct store passes `leader-kill`, in which its leader is really killed.
//! * Two planted bugs are caught, and the first sample of a node that shows one stops the run.
//! * A run leaves nothing behind, even if it is interrupted, killed, or uses a toxiproxy-server.
//! * A node that does not come back is a liveness violation.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use nix::sys::signal::Signal;
use nodes::proxy::Embedded;
use record::{CheckStatus, NodeSample, Outcome, RunFolder, Timeline, Verdict};
use server::damage_report::DamageReport;

use crate::runs::{Scratch, block_on, built_in, chaos, signal, text, wait_for_line, without_deadlines};

#[test]
#[ignore = "needs time"]
fn slow_a_correct_store_survives_repeated_leader_kills() {
    let scratch = Scratch::new();
    scratch.pass_in_time(&built_in("leader-kill"), &[]);
    let folder = RunFolder::open(scratch.out()).unwrap();
    let load = folder.read_load().unwrap().unwrap();
    assert_eq!(load.counts.total(), load.planned, "every planned operation is accounted for");
    let timeline = folder.read_timeline().unwrap().unwrap();
    let leaders_killed = timeline.faults.iter().filter(|fault| {
        fault.kind == "kill" && fault.evidence.iter().any(|evidence| evidence.what.contains("which led"))
    });
    assert!(leaders_killed.count() >= 3, "{:#?}", timeline.faults);
    check_invariants(&scratch.verdict(), &timeline);
    check_clients(&scratch.verdict());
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
    let page = fs::read_to_string(scratch.out().join("report.html")).unwrap();
    assert!(page.contains("leader-kill") && !page.contains("src=\"http"));
    scratch.wait_until_gone();
}

/// Watches, scans and sessions made observations without a violation, also when their node was killed.
fn check_clients(verdict: &Verdict) {
    let detail = |name: &str| {
        let check = verdict.checks.iter().find(|check| check.name == name).unwrap();
        assert_eq!(check.status, CheckStatus::Pass, "{check:?}");
        check.detail.clone()
    };
    let watched = detail("watches");
    assert!(
        watched.contains("moved to another node") && !watched.contains("changes were skipped"),
        "{watched}"
    );
    assert!(!watched.contains("another node 0 times"), "{watched}");
    detail("scans");
    detail("exactly_once");
}

/// Every invariant was checked on all samples, and holds.
fn check_invariants(verdict: &Verdict, timeline: &Timeline) {
    let logs = timeline.samples.iter().filter(|sample| sample.log.is_some()).count();
    for name in [
        "one_leader_per_term",
        "log_matching",
        "leader_completeness",
        "monotonic",
        "applied_within_commit",
        "same_state",
    ] {
        let check = verdict.checks.iter().find(|check| check.name == name).unwrap();
        assert_eq!(check.status, CheckStatus::Pass, "{name}: {}", check.detail);
        assert!(check.detail.starts_with(&format!("{logs} samples")), "{name}: {}", check.detail);
    }
    let last = |node: &str| timeline.samples.iter().rfind(|sample| sample.node == node).unwrap();
    let applied: Vec<u64> = ["n1", "n2", "n3"].map(|node| last(node).applied).to_vec();
    assert!(
        applied.windows(2).all(|pair| pair[0] == pair[1]),
        "applied indexes in the last samples: {applied:?}"
    );
}

#[test]
fn repeated_runs_end_with_a_table_and_the_most_severe_exit_code() {
    let scratch = Scratch::new();
    let scenario = scratch.scenario("4s");
    let output = scratch.run(&scenario, &["--repeat", "2", "--seed", "5", "--json"]);
    assert_eq!(output.status.code(), Some(0), "{}{}", text(&output.stdout), text(&output.stderr));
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

/// Runs a store with a planted bug under repeated faults, and expects a safety violation with a witness.
fn expect_violation(mutant: &str, schedule: &str) {
    let scratch = Scratch::new();
    let scenario = format!("name: planted\nworkload: {{ rate: 400/s, clients: 32, keys: 16 }}\n{schedule}\n");
    let output = scratch.run(
        &scratch.write(&without_deadlines(&scenario)),
        &[
            "--seed",
            "7",
            // Otherwise the run would stop before the final reads.
            "--keep-going",
            &format!("--node-arg=--mutant={mutant}"),
        ],
    );
    assert_eq!(output.status.code(), Some(1), "{mutant}: {}{}", text(&output.stdout), text(&output.stderr));
    let verdict = scratch.verdict();
    assert_eq!(verdict.outcome, Outcome::Violation);
    let lost = verdict.checks.iter().find(|check| check.name == "lost_writes").unwrap();
    let violated: Vec<&str> = verdict
        .checks
        .iter()
        .filter(|check| check.status == CheckStatus::Violation && check.witness.is_some())
        .map(|check| check.name.as_str())
        .collect();
    assert!(
        violated.contains(&"linearizable") || violated.contains(&"lost_writes"),
        "{violated:?} {}",
        lost.detail
    );
    scratch.wait_until_gone();
}

#[test]
fn acknowledging_before_the_log_is_durable_is_caught() {
    // Each episode waits until the nodes serve again, however long they take to start.
    expect_violation(
        "M30",
        "duration: 2m\nfailover_time: 500ms\nepisodes:\n  \
         - { name: crash, times: 5, steps: [{ kill: { target: all, offset: 500ms, for: 300ms } }] }",
    );
}

#[test]
fn the_first_sample_with_a_violation_stops_the_run_and_the_state_is_kept() {
    let scratch = Scratch::new();
    let scenario = scratch.folder.path().join("long.yaml");
    // An isolated leader with this bug acknowledges writes that no other node has. The history is not checked
    // during the run, since two writes with the same index could stop it first: only a sample of the next leader does.
    fs::write(
        &scenario,
        "name: long\nduration: 10m\nworkload: { mix: { put: 1 }, rate: 100/s, keys: 1000000, reads: serializable }\n\
         checks: { linearizable: false }\nfaults:\n  \
         - partition: { shape: isolate, target: leader, at: 1s, for: 2s, every: 4s }\n",
    )
    .unwrap();
    let output = scratch.run(&scenario.display().to_string(), &["--node-arg=--mutant=M45"]);
    let printed = text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{}{printed}", text(&output.stdout));
    assert!(printed.contains("SAFETY VIOLATION") && printed.contains("the load has stopped"), "{printed}");
    scratch.wait_until_gone();

    let folder = RunFolder::open(scratch.out()).unwrap();
    let timeline = folder.read_timeline().unwrap().unwrap();
    let halt = timeline.halt.unwrap();
    let invariant = halt.invariant.expect("a sample of a node stopped the run");
    let verdict = scratch.verdict();
    let violated = verdict.checks.iter().find(|check| check.name == invariant);
    assert_eq!(
        violated.map(|check| check.status),
        Some(CheckStatus::Violation),
        "the final check agrees: {verdict:#?}"
    );
    let online = verdict.checks.iter().find(|check| check.name == "online").unwrap();
    assert!(
        online.detail.starts_with(&halt.sentence)
            && online.detail.ends_with(&format!("this violation of {invariant}")),
        "{}",
        online.detail
    );
    for node in ["n1", "n2", "n3"] {
        let folder = scratch.out().join("nodes").join(node);
        assert!(fs::read_dir(folder.join("data")).unwrap().next().is_some(), "{node}");
        let data = fs::metadata(folder.join("data")).unwrap().permissions();
        assert_eq!(std::os::unix::fs::PermissionsExt::mode(&data) & 0o077, 0, "the data is private");
        let state = fs::read_to_string(folder.join("state.json")).unwrap();
        let state: NodeSample = serde_json::from_str(&state).unwrap();
        let mut answers = timeline.samples.iter().filter(|sample| sample.log.is_some());
        let last = answers.rfind(|sample| sample.node == node);
        assert_eq!(Some(&state), last, "the last sample of {node}");
        let log = fs::read_to_string(folder.join("log")).unwrap();
        assert!(!log.contains("stopping"), "{node} continued after it was paused: {log}");
    }
}

/// With few operations, a follower that is slightly behind is rarely asked for a key that has just changed.
#[test]
fn stale_reads_from_an_isolated_node_are_caught() {
    let scratch = Scratch::new();
    let scenario = scratch.folder.path().join("old.yaml");
    fs::write(
        &scenario,
        "name: old\nduration: 10s\nworkload: { rate: 30/s, clients: 16, keys: 4, reads: serializable }\nfaults:\n  \
         - partition: { shape: isolate, target: follower, at: 1s, for: 5s }\n",
    )
    .unwrap();
    let output = scratch.run(&scenario.display().to_string(), &[]);
    let printed = text(&output.stdout) + &text(&output.stderr);
    assert_eq!(output.status.code(), Some(1), "{printed}");
    scratch.wait_until_gone();
}

#[test]
fn a_paused_cluster_stays_stopped_until_it_is_killed() {
    let scratch = Scratch::new();
    block_on(pause_and_kill(&scratch));
    scratch.wait_until_gone();
}

async fn pause_and_kill(scratch: &Scratch) {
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
}

#[test]
fn an_interrupted_run_heals_faults_and_writes_a_partial_report() {
    let scratch = Scratch::new();
    let out = scratch.out().display().to_string();
    let scenario = scratch.scenario("60s");
    let mut child = chaos(&["run", &scenario, "--out", &out])
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_for_line(&mut child, "injected: kill leader");
    signal(&child, Signal::SIGINT);
    assert_eq!(child.wait().unwrap().code(), Some(130));
    scratch.wait_until_gone();
    assert_eq!(scratch.verdict().outcome, Outcome::Interrupted);
    let folder = RunFolder::open(scratch.out()).unwrap();
    assert!(folder.read_manifest().unwrap().unwrap().partial);
    assert!(!folder.read_history().unwrap().unwrap().events.is_empty());
    assert!(scratch.out().join("report.html").is_file());
}

#[test]
fn paused_nodes_do_not_outlive_a_killed_run() {
    let scratch = Scratch::new();
    let out = scratch.out().display().to_string();
    let scenario = scratch.folder.path().join("still.yaml");
    fs::write(
        &scenario,
        "name: still\nduration: 60s\nfaults:\n  - pause: { target: n2, at: 500ms, for: 50s }\n",
    )
    .unwrap();
    let mut child = chaos(&["run", &scenario.display().to_string(), "--out", &out])
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_for_line(&mut child, "injected: pause n2");
    assert!(scratch.processes().len() > 3, "{:?}", scratch.processes());
    signal(&child, Signal::SIGKILL);
    child.wait().unwrap();
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_a_run_can_use_the_api_of_a_toxiproxy_server() {
    let scratch = Scratch::new();
    let (address_in, address) = std::sync::mpsc::channel();
    let (done, wait) = tokio::sync::oneshot::channel::<()>();
    let server = std::thread::spawn(move || {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let proxies = Embedded::new(1);
            let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
            address_in.send(proxies.serve_api(listener).unwrap()).unwrap();
            let _ = wait.await;
            let left = proxies.proxies().await.unwrap();
            proxies.shutdown().await;
            left
        })
    });
    let address = address.recv().unwrap();
    let faults = "  - partition: { shape: isolate, mode: refuse, target: leader, at: 1s, for: 1s }\n  - latency: { target: all, \
                  delay: 40ms, at: 3s, for: 1s }\n";
    let scenario =
        format!("name: links\nduration: 6s\nworkload: {{ rate: 200/s, clients: 16 }}\nfaults:\n{faults}");
    scratch.pass_in_time(&scenario, &["--toxiproxy", &format!("http://{address}")]);
    let narrow = Scratch::new();
    let scenario = "name: narrow\nduration: 2s\nfaults: [{ bandwidth: { target: n1, rate: 50KB/s, at: 500ms, for: 1s } }]\n";
    let output = narrow.run(&narrow.write(scenario), &["--toxiproxy", &address.to_string()]);
    assert!(text(&output.stdout).contains("`bandwidth` to each connection"), "{output:?}");
    drop(done);
    let left = server.join().unwrap();
    assert!(left.is_empty(), "proxies left on a server that is not ours: {left:?}");
    scratch.wait_until_gone();
}

/// Runs a short scenario that kills n1, and changes the first segment of its log before it restarts. Returns the exit
/// code.
fn run_with_changed_log(scratch: &Scratch, change: impl FnOnce(&mut Vec<u8>)) -> Option<i32> {
    let out = scratch.out().display().to_string();
    let scenario = scratch.folder.path().join("damage.yaml");
    let fault =
        "  - kill: { target: n1, at: 2s, for: 2s }\nchecks: { converges: 10s, recovers_within: false }\n";
    fs::write(
        &scenario,
        format!("name: damage\nduration: 8s\nworkload: {{ rate: 300/s, clients: 16 }}\nfaults:\n{fault}"),
    )
    .unwrap();
    let mut child = chaos(&["run", &scenario.display().to_string(), "--out", &out])
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    wait_for_line(&mut child, "injected: kill n1");
    let segment = scratch.out().join("nodes/n1/data/wal/wal-000000000001.seg");
    let mut bytes = fs::read(&segment).unwrap();
    change(&mut bytes);
    fs::write(&segment, bytes).unwrap();
    child.wait().unwrap().code()
}

#[test]
fn a_node_that_does_not_restart_is_a_liveness_violation() {
    let scratch = Scratch::new();
    // The contents of the missing half are unknown, so the node refuses to start.
    let code = run_with_changed_log(&scratch, |bytes| bytes.truncate(bytes.len() / 2));
    assert_eq!(code, Some(3));
    let verdict = scratch.verdict();
    let crashes = verdict.checks.iter().find(|check| check.name == "no_crashes").unwrap();
    assert_eq!(crashes.status, CheckStatus::Liveness, "{}", crashes.detail);
    assert!(crashes.detail.contains("exit code 6"), "{}", crashes.detail);
    scratch.wait_until_gone();
}

#[test]
fn a_node_with_a_corrupted_log_recovers_it_from_its_peers() {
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

#[test]
fn chaos_up_keeps_a_cluster_until_interrupted() {
    let scratch = Scratch::new();
    let out = scratch.out().display().to_string();
    let mut child =
        chaos(&["up", "--json", "--out", &out]).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let mut line = String::new();
    BufReader::new(child.stdout.take().unwrap()).read_line(&mut line).unwrap();
    let endpoints: serde_json::Value = serde_json::from_str(&line).unwrap();
    for endpoint in endpoints["endpoints"].as_array().unwrap() {
        std::net::TcpStream::connect(endpoint.as_str().unwrap()).unwrap();
    }
    signal(&child, Signal::SIGINT);
    assert_eq!(child.wait().unwrap().code(), Some(0));
    scratch.wait_until_gone();
}
