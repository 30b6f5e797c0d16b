//! Histories with a loss, a stale read or a lost update, each with and without the cause that its excuse needs.

use analysis::history::{FIRST_STRONG_READER, is_violation, judge};
use analysis::timeline::{CheckContext, DamageLog, Demands, Events, Judged, Layout, Timeline, decide};
use checker::Options;
use checker::history::History;
use judge::Judgement;
use record::effects::FaultEffect;
use record::{
    AnomalyKind, CheckName, CheckStatus, Event, EventKind, FaultWindow, Function, Nanos, NodeSample, Role,
    Value,
};
use scenario::fault::Fault;
use scenario::{Scenario, Store};

use super::window;

mod altered_files;
mod proofs;
mod reach;

type States = fn(&str, u64) -> (Role, u64);

const MILLISECOND: Nanos = 1_000_000;
const FINAL_READS: u64 = 200_000;

/// A run of three nodes, which n1 leads. Times are milliseconds, and an operation takes one.
#[derive(Clone, Default)]
struct Story {
    events: Vec<Event>,
    faults: Vec<FaultWindow>,
    /// The faults, as a scenario lists them.
    actions: Vec<Fault>,
    /// How each of the faults has deviated from its kind.
    deviations: Vec<judge::facts::Deviation>,
    /// The role and the index of a node at a time, instead of `failover`.
    states: Option<States>,
    /// From when on n2 leads, and from when on n1 follows.
    failover: Option<(u64, u64)>,
}

impl Story {
    fn operation(mut self, at: u64, node: &str, f: Function, asked: Value, answer: Value) -> Story {
        let process = self.events.len() as u64;
        let event = |kind, value, at| Event::bare(process, kind, f, "k".to_owned(), value, at * MILLISECOND);
        self.events.push(event(EventKind::Invoke, asked, at));
        self.events.push(Event { node: Some(node.to_owned()), ..event(EventKind::Ok, answer, at + 1) });
        self
    }

    fn write(self, at: u64, value: &str) -> Story {
        let value = Value::One(value.to_owned());
        self.operation(at, "n1", Function::Write, value.clone(), value)
    }

    fn swap(self, at: u64, node: &str, from: &str, to: &str) -> Story {
        let value = Value::Pair(Some(from.to_owned()), Some(to.to_owned()));
        self.operation(at, node, Function::Cas, value.clone(), value)
    }

    fn read(self, at: u64, node: &str, value: Option<&str>) -> Story {
        let value = value.map_or(Value::Absent, |value| Value::One(value.to_owned()));
        self.operation(at, node, Function::Read, Value::Absent, value)
    }

    fn in_the_end(self, value: Option<&str>) -> Story {
        self.read(FINAL_READS, "n2", value)
    }

    /// Another key is written at this time, and the final read finds it or not.
    fn other_key(mut self, at: u64, survives: bool) -> Story {
        let other = Story::default().write(at, "x").in_the_end(survives.then_some("x"));
        self.events.extend(other.events.into_iter().map(|event| Event {
            key: format!("other-{at}"),
            process: event.process + at * 1000,
            ..event
        }));
        self
    }

    /// The last two operations are of one client.
    fn by_one_client(mut self) -> Story {
        let process = self.events.last().unwrap().process;
        self.events.iter_mut().rev().take(4).for_each(|event| event.process = process);
        self
    }

    /// The last operation has this index.
    fn index(mut self, index: u64) -> Story {
        self.events.last_mut().unwrap().index = Some(index);
        self
    }

    /// The last operation is a strong read.
    fn strong(mut self) -> Story {
        self.events.iter_mut().rev().take(2).for_each(|event| event.process += FIRST_STRONG_READER);
        self
    }

    /// A fault that lasts a second: its kind, and after a comma its further fields.
    fn fault(mut self, at: u64, fault: &str, targets: &[&str]) -> Story {
        let fault = if fault == "partition" { "partition, shape: isolate" } else { fault };
        let (kind, fields) = fault.split_at(fault.find(',').unwrap_or(fault.len()));
        let text =
            format!("name: a\nduration: 9s\nfaults: [{kind}: {{ target: n1, at: 1s, for: 1s{fields} }}]");
        let action = Scenario::parse("a.yaml", &text).unwrap().faults[0].kind.clone();
        let window = window(targets, at * MILLISECOND, (at + 1000) * MILLISECOND);
        let label = action.describe(&targets.join(" "));
        self.actions.push(action);
        self.faults.push(FaultWindow { kind: kind.to_owned(), label, ..window });
        self
    }

    fn failover(self, promoted: u64, demoted: u64) -> Story {
        Story { failover: Some((promoted, demoted)), ..self }
    }

    fn effects(&self) -> Vec<FaultEffect> {
        self.actions
            .iter()
            .zip(&self.faults)
            .map(|(action, window)| action.conduct().effect(window, &self.deviations, 100_000))
            .collect()
    }

    fn judge(&self, cluster: &str, demands: &Demands) -> Judged {
        let scenario =
            Scenario::parse("a.yaml", &format!("name: a\nduration: 5s\ncluster: {{ {cluster} }}\n")).unwrap();
        let (promoted, demoted) = self.failover.unwrap_or((u64::MAX, u64::MAX));
        let samples = (0..FINAL_READS).step_by(100).flat_map(|at| {
            let role = |leads| if leads { Role::Leader } else { Role::Follower };
            [("n1", at < demoted), ("n2", at >= promoted)].map(|(node, leads)| {
                let (role, applied) = self.states.map_or((role(leads), 1), |states| states(node, at));
                NodeSample { applied, ..NodeSample::bare(node, at * MILLISECOND, role) }
            })
        });
        let guarantees = &scenario.guarantees(&scenario.given_settings(&[]));
        let events = Events {
            faults: &self.faults,
            effects: &self.effects(),
            samples: &samples.collect::<Vec<_>>(),
            replicas: &ALL.map(str::to_owned),
            damage: &DamageLog::default(),
            promises: &[],
        };
        let options = Options { final_reads_from: Some(FINAL_READS * MILLISECOND), ..Options::default() };
        decide(|assumptions| {
            let timeline = &Timeline::new(events, guarantees, demands, Layout::Replicas, assumptions);
            judge(
                &History::new(&self.events).unwrap(),
                &options,
                CheckContext { guarantees, demands, timeline },
            )
        })
    }

    /// The leading anomaly, and whether it is allowed. The checks have to agree.
    #[track_caller]
    fn finding(&self, cluster: &str) -> Option<(AnomalyKind, bool)> {
        let Judged { checks, anomalies, .. } = self.judge(cluster, &Demands::default());
        let found = anomalies.first().map(|first| (first.kind, first.allowed));
        assert_eq!(
            checks.iter().any(is_violation),
            found.is_some_and(|(_, allowed)| !allowed),
            "{checks:#?}"
        );
        assert_eq!(
            checks.iter().all(|check| check.status == CheckStatus::Pass),
            found.is_none(),
            "{checks:#?}"
        );
        for (invoke, end) in anomalies.iter().flat_map(|one| &one.witness).flat_map(|proof| &proof.operations)
        {
            assert!(
                [invoke].into_iter().chain(end).all(|event| self.events.contains(event)),
                "{anomalies:#?}"
            );
        }
        found
    }
}

const ALL: [&str; 3] = ["n1", "n2", "n3"];
const LOST: Option<(AnomalyKind, bool)> = Some((AnomalyKind::LostWrites, false));
const ALLOWED_LOSS: Option<(AnomalyKind, bool)> = Some((AnomalyKind::LostWrites, true));

/// `b` is written at that time, and lost.
fn loss(at: u64) -> Story {
    Story::default().write(100, "a").write(at, "b").in_the_end(Some("a"))
}

#[test]
fn no_store_may_lose_a_write_without_a_cause() {
    for store in Store::names() {
        let cluster = format!("target: {store}");
        assert_eq!(loss(50_000).finding(&cluster), LOST, "{store}");
        let others = loss(50_000).fault(50_500, "pause", &ALL).fault(51_000, "kill", &["n3"]);
        assert_eq!(others.finding(&cluster), LOST, "{store}");
        let anomaly = loss(50_000).judge(&cluster, &Demands::default()).anomalies.remove(0);
        assert_eq!(anomaly.headline(), "1 of 2 acknowledged writes lost");
        assert!(anomaly.guarantee.is_some() && anomaly.cause.is_none(), "{anomaly:?}");
    }
}

#[test]
fn a_failover_excuses_the_writes_after_the_last_survivor_until_one_leader_is_left() {
    let judged = |at, cluster| {
        loss(at)
            .other_key(35_000, true)
            .fault(40_000, "partition", &["n1"])
            .failover(44_000, 50_000)
            .finding(cluster)
    };
    for cluster in ["target: redis", "target: valkey, with: { wait: 1 }", "target: postgres"] {
        for (at, expected) in [(30_000, LOST), (36_000, ALLOWED_LOSS), (49_000, ALLOWED_LOSS), (52_000, LOST)]
        {
            assert_eq!(judged(at, cluster), expected, "{cluster} at {at}");
        }
    }
    for cluster in ["target: postgres, with: { synchronous_mode: on }", "target: etcd", "target: nats"] {
        assert_eq!(judged(45_000, cluster), LOST, "{cluster}");
    }
}

#[test]
fn a_crash_only_excuses_what_the_settings_leave_unsynced() {
    let (kill, power) = ("kill", "power-loss");
    let delayed =
        "postgres, with: { postgresql.synchronous_commit: off, postgresql.wal_writer_delay: 15000 }";
    for (cluster, fault, targets, recent, old) in [
        (delayed, kill, &["n1"][..], ALLOWED_LOSS, ALLOWED_LOSS),
        ("redis, with: { save: 1 1 }", kill, &["n1"], ALLOWED_LOSS, LOST),
        ("redis, with: { shutdown-on-sigterm: nosave }", "stop", &["n1"], ALLOWED_LOSS, ALLOWED_LOSS),
        ("redis", kill, &["n1"], ALLOWED_LOSS, ALLOWED_LOSS),
        ("redis", kill, &["n3"], LOST, LOST),
        ("redis", "stop", &["n1"], LOST, LOST),
        ("redis, with: { save: '' }", "stop", &["n1"], ALLOWED_LOSS, ALLOWED_LOSS),
        ("redis, with: { appendonly: yes }", kill, &["n1"], ALLOWED_LOSS, LOST),
        ("redis, with: { appendonly: yes, appendfsync: no }", kill, &ALL, LOST, LOST),
        ("redis, with: { appendonly: yes, appendfsync: no }", power, &ALL, ALLOWED_LOSS, ALLOWED_LOSS),
        ("redis, with: { appendonly: yes, appendfsync: always }", power, &ALL, LOST, LOST),
        ("nats", power, &ALL, ALLOWED_LOSS, ALLOWED_LOSS),
        ("nats", power, &["n2"], LOST, LOST),
        ("nats", kill, &ALL, LOST, LOST),
        ("nats, with: { sync_interval: 10s }", power, &ALL, ALLOWED_LOSS, LOST),
        ("nats, with: { sync_interval: Always }", power, &ALL, LOST, LOST),
        ("etcd", power, &ALL, LOST, LOST),
        ("etcd, with: { unsafe-no-fsync: yes }", power, &["n1", "n2"], ALLOWED_LOSS, ALLOWED_LOSS),
        ("zookeeper, with: { forceSync: no }", power, &ALL, ALLOWED_LOSS, ALLOWED_LOSS),
        ("zookeeper, with: { forceSync: false }", power, &ALL, LOST, LOST),
        ("galera, with: { innodb-flush-log-at-trx-commit: 0 }", kill, &ALL, ALLOWED_LOSS, LOST),
        ("galera, with: { innodb_flush_log_at_trx_commit: 0 }", kill, &["n1", "n2"], LOST, LOST),
        ("galera, with: { innodb_flush_log_at_trx_commit: 2 }", kill, &ALL, LOST, LOST),
        ("postgres", power, &ALL, LOST, LOST),
        ("postgres, with: { postgresql.synchronous_commit: off }", kill, &["n1"], ALLOWED_LOSS, LOST),
        ("postgres, with: { postgresql.fsync: off }", power, &["n1"], ALLOWED_LOSS, ALLOWED_LOSS),
    ] {
        let judged = |at| loss(at).fault(60_000, fault, targets).finding(&format!("target: {cluster}"));
        assert_eq!(
            [59_800, 20_000, 70_000].map(judged),
            [recent, old, LOST],
            "{cluster}: {fault} {targets:?}"
        );
    }
}

#[test]
fn a_power_loss_of_one_node_needs_another_that_lacks_the_write() {
    let cut = loss(59_000).fault(60_000, "power-loss", &["n2"]);
    assert_eq!(cut.clone().fault(58_000, "partition", &["n3"]).finding("target: nats"), ALLOWED_LOSS);
    assert_eq!(cut.fault(69_000, "kill", &ALL).finding("target: nats"), LOST);
}

#[test]
fn an_excused_loss_hides_no_later_one_of_the_same_key() {
    let story = Story::default().write(45_000, "a").read(60_000, "n2", Some("a")).write(70_000, "b");
    let story = story.in_the_end(Some("a")).fault(40_000, "partition", &["n1"]).failover(44_000, 50_000);
    assert_eq!(story.finding("target: redis"), LOST);
}

/// The key is written again, so that the final reads miss nothing.
#[test]
fn stale_reads_excuse_no_loss_and_no_other_anomaly() {
    let start = || Story::default().write(100, "a").write(200, "b");
    let end = |story: Story| story.write(900, "c").in_the_end(Some("c"));
    let stale = || start().read(400, "n2", Some("a"));
    for cluster in ["target: nats", "target: zookeeper", "target: galera, with: { wsrep-sync-wait: 0 }"] {
        let finding = |story| end(story).finding(cluster);
        assert_eq!(finding(start()), None);
        assert_eq!(finding(stale()), Some((AnomalyKind::StaleReads, true)));
        assert_eq!(finding(stale().strong()), Some((AnomalyKind::StaleReads, false)));
        assert_eq!(finding(start().read(400, "n2", Some("c"))), Some((AnomalyKind::ImpossibleReads, false)));
        assert_eq!(
            finding(start().index(273).write(300, "x").index(1)),
            Some((AnomalyKind::WriteOrder, false))
        );
        let twice = start().swap(300, "n1", "b", "x").swap(400, "n1", "b", "y");
        assert_eq!(finding(twice), Some((AnomalyKind::LostUpdates, false)));
    }
    for cluster in ["target: nats", "target: zookeeper"] {
        let reads = |node, value| start().read(300, node, Some("b")).read(400, "n2", value);
        for unrelated in [reads("n1", Some("a")).by_one_client(), reads("n2", Some("a"))] {
            assert_eq!(end(unrelated).finding(cluster), Some((AnomalyKind::StaleReads, true)));
        }
        for value in [Some("a"), None] {
            let finding = end(reads("n2", value).by_one_client()).finding(cluster);
            assert_eq!(finding, Some((AnomalyKind::NonMonotonicReads, false)));
        }
    }
    for cluster in
        ["target: zookeeper, with: { sync: quorum }", "target: galera", "target: postgres", "target: redis"]
    {
        assert_eq!(end(stale()).finding(cluster), Some((AnomalyKind::StaleReads, false)), "{cluster}");
    }
}

#[test]
fn galera_may_only_lose_updates_of_concurrent_transactions() {
    let cluster = |more: &str| {
        format!("target: galera, with: {{ cas: transaction, innodb_snapshot_isolation: {more} }}")
    };
    let swaps = |at, node| {
        let first = Story::default().write(100, "a").swap(200, "n1", "a", "b");
        first.swap(at, node, "a", "c").in_the_end(Some("c"))
    };
    let lost = |allowed| Some((AnomalyKind::LostUpdates, allowed));
    assert_eq!(swaps(200, "n1").finding(&cluster("OFF")), lost(true));
    assert_eq!(swaps(200, "n2").finding(&cluster("OFF")), lost(true));
    assert_eq!(swaps(300, "n1").finding(&cluster("OFF")), lost(false));
    assert_eq!(swaps(200, "n1").finding(&cluster("ON")), lost(true));
    assert_eq!(swaps(200, "n2").finding("target: galera"), lost(false));
    // Allowances add up, each for its own anomaly.
    let stale =
        Story::default().write(100, "a").write(200, "b").read(300, "n2", Some("a")).in_the_end(Some("b"));
    assert_eq!(stale.finding(&cluster("OFF")), Some((AnomalyKind::StaleReads, false)));
    let allowed = stale.judge(&cluster("OFF, wsrep_sync_wait: 0"), &Demands::default()).anomalies.remove(0);
    assert!(allowed.allowed && allowed.guarantee.unwrap().source.ends_with("wsrep_sync_wait"));
}

#[test]
fn a_demand_forbids_what_the_manual_allows() {
    let no_loss = Scenario::demands_in("checks: { lost_writes: none }");
    let failover = |story: Story| story.fault(40_000, "partition", &["n1"]).failover(44_000, 50_000);
    // The second one is hidden from the final reads.
    let rewritten = Story::default().write(100, "a").write(45_000, "b").read(50_100, "n2", Some("a"));
    for story in [loss(45_000), rewritten.write(60_000, "c").in_the_end(Some("c"))].map(failover) {
        assert!(story.finding("target: redis").unwrap().1);
        for (demands, source) in
            [(&no_loss, "lost_writes: none"), (&Demands::default().or_strict(true), "--strict")]
        {
            let Judged { checks, anomalies, .. } = story.judge("target: redis", demands);
            assert!(checks.iter().any(is_violation) && !anomalies[0].allowed);
            assert!(anomalies[0].demand.as_ref().unwrap().contains(source));
            assert!(anomalies[0].cause.as_ref().unwrap().starts_with("the failover from n1 to n2"));
        }
    }
    // A demand that no write is lost still allows stale reads.
    let stale =
        Story::default().write(100, "a").write(200, "b").read(300, "n2", Some("a")).in_the_end(Some("b"));
    assert!(stale.judge("target: zookeeper", &no_loss).anomalies[0].allowed);
}

#[test]
fn a_loss_is_called_a_loss_even_if_its_key_is_written_again() {
    let story = Story::default().write(100, "a").write(200, "b").fault(300, "power-loss", &ALL);
    let story = story.read(5000, "n2", Some("a")).strong().write(6000, "c").in_the_end(Some("c"));
    for cluster in ["target: redis", "target: zookeeper, with: { forceSync: no }"] {
        assert_eq!(story.finding(cluster), Some((AnomalyKind::ReadsOfLostWrites, true)), "{cluster}");
        let Judged { checks, anomalies, .. } = story.judge(cluster, &Demands::default());
        let judgement = Judgement::new(checks, anomalies, Some("none lost".to_owned()));
        assert_eq!(judgement.verdict.reason, "acknowledged writes lost: 1 of 2 reads missed them");
    }
}
