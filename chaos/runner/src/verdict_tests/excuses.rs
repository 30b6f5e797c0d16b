//! What errors of the run, and damaged or restored files, excuse.

use analysis::timeline::Demands;
use judge::facts::{FailedNode, RunErrors};
use record::{CheckName, CheckStatus, NodeSample, Observation, Outcome, Role};
use scenario::testbed::ClusterError;

use super::*;

fn scenario(faults: &str) -> Scenario {
    let text = format!(
        "name: test\nduration: 30s\nworkload: {{ watches: 2, scans: 1, sessions: 1 }}\nfaults:\n{faults}\n"
    );
    Scenario::parse("test.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
}

/// Somebody else kills n2.
fn add_kill(errors: &mut RunErrors) {
    let node = "n2".to_owned();
    errors.add(&ClusterError::Killed { node }, "");
}

#[test]
fn errors_replace_only_an_outage_that_they_may_explain() {
    let scenario = scenario("- kill: { target: leader, at: 3s, for: 1s }");
    let judged = |add_errors: fn(&mut RunErrors)| {
        let mut record = empty_record(&scenario);
        record.final_write_acknowledged = Some(false);
        add_errors(&mut record.errors);
        let verdict = verdict(&scenario, &["n1".to_owned()], &mut record).verdict;
        (verdict.outcome, verdict.reason)
    };
    let (outcome, outage) = judged(|_| {});
    assert_eq!(outcome, Outcome::Liveness);

    let not_injected = judged(|errors| {
        let error = ClusterError::Unsupported("kill processes".to_owned());
        errors.add_tool_error(&error, "could not be injected: kill n1");
    });
    let also = "also: could not be injected: kill n1: this testbed cannot kill processes";
    assert_eq!(not_injected, (Outcome::Liveness, format!("{outage}\n{also}")));

    let killed = "node n2 was killed by another process (SIGKILL)";
    let explained = format!("{killed}\nthis may explain: {outage}");
    assert_eq!(judged(add_kill), (Outcome::Error, explained));

    let crashed_too = judged(|errors| {
        add_kill(errors);
        errors.failed_nodes.push(FailedNode::exit(None, 0, "n3 panicked".to_owned()));
    });
    let expected = format!("no_crashes: a node exited unexpectedly\nno_crashes: n3 panicked\nalso: {killed}");
    assert_eq!(crashed_too, (Outcome::Liveness, expected));
}

/// The status of a check after a run on etcd, whose n1 is damaged from time 100 to 200.
fn with_damage(name: CheckName, is_strict: bool, fill: impl Fn(&mut RunRecord)) -> CheckStatus {
    let scenario =
        Scenario::parse("test.yaml", "name: test\nduration: 30s\ncluster: { target: etcd }").unwrap();
    let (mut record, nodes) = (empty_record(&scenario), ["n1", "n2", "n3"].map(str::to_owned));
    record.errors.damage.begin("n1", 100);
    record.errors.damage.end("n1", 200);
    fill(&mut record);
    let demands = Demands::default().or_strict(is_strict);
    let checks = verdict(&scenario.clone().demanding(demands), &nodes, &mut record).verdict.checks;
    checks.iter().find(|check| check.name == name).unwrap().status
}

#[test]
fn damage_excuses_only_the_samples_of_its_own_node_while_it_lasts() {
    for (node, time, is_excused) in
        [("n1", 150, true), ("n1", 50, false), ("n1", 250, false), ("n2", 150, false)]
    {
        let differs = |record: &mut RunRecord| {
            let samples = [node, "n3"].map(|node| NodeSample {
                digest: Some(node.to_owned()),
                ..NodeSample::bare(node, time, Role::Follower)
            });
            record.samples = samples.into();
        };
        let status = with_damage(CheckName::SameState, false, differs);
        assert_eq!(status != CheckStatus::Violation, is_excused, "{node} at {time}");
    }
}

#[test]
fn only_a_suspect_node_may_return_a_corrupt_value() {
    const SECOND: Nanos = 1_000_000_000;
    for (node, time, is_excused) in
        [("n1", 5 * SECOND, true), ("n1", SECOND, false), ("n2", 5 * SECOND, false)]
    {
        let is_corrupt = |record: &mut RunRecord| {
            record.plan = plan(&scenario("- disk: { target: n1, effect: bit-flip, at: 3s, for: 1s }"));
            record.windows = vec![window(&["n1"], 3 * SECOND, 4 * SECOND)];
            record.samples = vec![NodeSample::bare("n3", 0, Role::Leader)];
            let event = |kind: &str, value: Option<&str>| serde_json::json!({ "process": 0, "type": kind, "f": "read", "key": "k", "value": value, "time": time, "node": node });
            let events = [event("invoke", None), event("ok", Some("garbage"))];
            record.events = events.map(|event| serde_json::from_str(&event.to_string()).unwrap()).into();
            record.final_integrity_errors = 1;
        };
        let statuses = [
            with_damage(CheckName::Integrity, false, is_corrupt),
            with_damage(CheckName::Integrity, true, is_corrupt),
        ];
        assert_eq!(
            statuses.map(|status| status != CheckStatus::Violation),
            [is_excused, false],
            "{node} at {time}"
        );
    }
}

#[test]
fn a_watch_may_be_behind_only_if_a_suspect_node_has_sent_its_last_message() {
    const SECOND: Nanos = 1_000_000_000;
    for (senders, expected) in
        [(["n2", "n1"], CheckStatus::Inconclusive), (["n1", "n2"], CheckStatus::Liveness)]
    {
        let misses_a_write = |record: &mut RunRecord| {
            record.plan = plan(&scenario("- disk: { target: n1, effect: bit-flip, at: 3s, for: 1s }"));
            record.windows = vec![window(&["n1"], 3 * SECOND, 4 * SECOND)];
            record.samples = vec![NodeSample::bare("n3", 0, Role::Leader)];
            for index in 1..=3 {
                let (time, value) = ((4 + index) * SECOND, index.to_string());
                record.events.extend([("invoke", time), ("ok", time + 1)].map(|(kind, time)| {
                    let event = serde_json::json!({
                        "process": 0, "type": kind, "f": "write", "key": "k", "value": value, "time": time, "node": "n3"
                    });
                    serde_json::from_str::<record::Event>(&event.to_string()).unwrap()
                }));
                record.observations.extend(senders.get(index as usize - 1).map(|node| {
                    Observation::Watch(record::WatchMessage {
                        watch: 0,
                        prefix: String::new(),
                        time: time + 2,
                        node: (*node).to_owned(),
                        from: index,
                        index,
                        changes: vec![record::Change { key: "k".to_owned(), value: Some(value), index }],
                    })
                }));
            }
            record.final_reads_from = Some(20 * SECOND);
        };
        let status = with_damage(CheckName::Watches, false, misses_a_write);
        assert_eq!(status, expected, "{senders:?}");
    }
}

#[test]
fn a_restore_explains_a_lasting_outage_only_without_an_intact_majority() {
    const SECOND: Nanos = 1_000_000_000;
    let nodes = ["n1", "n2", "n3"].map(str::to_owned);
    for (target, kill_ends, is_strict, expected) in [
        ("postgres", 102, false, CheckStatus::Inconclusive),
        ("postgres", 6, false, CheckStatus::Liveness),
        ("postgres", 102, true, CheckStatus::Liveness),
        ("raft", 102, false, CheckStatus::Liveness),
    ] {
        let text = format!(
            "name: a\nduration: 200s\ncluster: {{ target: {target} }}\nfaults:\n\
             - backup-restore: {{ target: n1, at: 3s, for: 97s }}\n- kill: {{ target: n3, at: 5s, for: {}s }}",
            kill_ends - 5
        );
        let scenario = Scenario::parse("a.yaml", &text).unwrap();
        let mut record = empty_record(&scenario);
        record.windows =
            vec![window(&["n1"], 3 * SECOND, 100 * SECOND), window(&["n3"], 5 * SECOND, kill_ends * SECOND)];
        record.final_write_acknowledged = Some(false);
        let demands = Demands::default().or_strict(is_strict);
        let checks = verdict(&scenario.clone().demanding(demands), &nodes, &mut record).verdict.checks;
        let check = checks.iter().find(|check| check.name == CheckName::ServesAgain).unwrap();
        assert_eq!(check.status, expected, "{target}, {kill_ends}, {is_strict}");
    }
}

#[test]
fn damage_explains_a_later_outage_only_if_the_cluster_has_lost_writes_to_it() {
    const SECOND: Nanos = 1_000_000_000;
    let nodes = ["n1", "n2", "n3"].map(str::to_owned);
    let text = "name: a\nduration: 200s\ncluster: { target: etcd }\nfaults: [disk: { target: n1, effect: bit-flip, at: 3s, for: 1s }]";
    let scenario = Scenario::parse("a.yaml", text).unwrap();
    for (in_the_end, expected) in [(None, CheckStatus::Inconclusive), (Some("a"), CheckStatus::Liveness)] {
        let mut record = empty_record(&scenario);
        record.windows = vec![window(&["n1"], 3 * SECOND, 4 * SECOND)];
        let events = [
            ("invoke", "write", Some("a"), 1),
            ("ok", "write", Some("a"), 2),
            ("invoke", "read", None, 201),
            ("ok", "read", in_the_end, 202),
        ];
        let events = events.map(|(kind, f, value, second)| {
            let event = serde_json::json!({
                "process": 0, "type": kind, "f": f, "key": "k", "value": value, "time": second * SECOND, "node": "n2"
            });
            serde_json::from_str(&event.to_string()).unwrap()
        });
        record.events = events.into();
        record.final_reads_from = Some(200 * SECOND);
        record.final_write_acknowledged = Some(false);
        let checks = verdict(&scenario, &nodes, &mut record).verdict.checks;
        let check = checks.iter().find(|check| check.name == CheckName::ServesAgain);
        assert_eq!(check.unwrap().status, expected, "{checks:#?}");
    }
}

#[test]
fn a_quorum_has_a_majority_of_the_replicas_and_of_all_members() {
    const SPLIT: &str = "partition: { shape: split, target: minority";
    const KILL: &str = "kill: { target: minority";
    for (fault, targets, has_quorum) in [
        (SPLIT, &["n1", "n4"][..], true),
        (SPLIT, &["n1", "n2"], false),
        (KILL, &["n4", "n5"], true),
        (KILL, &["n3", "n4", "n5"], false),
    ] {
        let text = format!(
            "name: a\nduration: 30s\ncluster: {{ target: nats, nodes: 5 }}\nfaults: [{fault}, at: 3s, for: 1s }}]"
        );
        let scenario = Scenario::parse("a.yaml", &text).unwrap();
        let members = ["n1", "n2", "n3", "n4", "n5"].map(str::to_owned);
        let mut record = empty_record(&scenario);
        record.samples = members.iter().map(|node| NodeSample::bare(node, 0, Role::Follower)).collect();
        record.windows = vec![window(targets, 3000, 4000)];
        record.nodes = members.to_vec();
        judge::phases(&scenario.brief(&record), &mut record);
        assert_eq!(record.windows[0].recovery.progress_required, Some(has_quorum), "{fault}: {targets:?}");
    }
}
