//! An allowance excuses only the anomalies that its cause can explain.

use record::{Anomaly, Outcome};

use super::*;
use crate::verdict_tests::{RecordedFault, empty_record, verdict};

const DURABLE_REDIS: &str = "target: redis, with: { appendonly: yes, appendfsync: always }";
pub(super) const BIT_FLIP: &str = "disk, effect: bit-flip";
const HARMLESS: [&str; 7] = [
    "latency, delay: 2ms",
    "latency, delay: 900ms, links: clients",
    "partition, shape: clients-only",
    "reset, links: clients",
    "slow-close, delay: 1s",
    "disk, effect: slow, delay: 2ms",
    "bandwidth, rate: 10MB/s",
];
const SEPARATING: [&str; 9] = [
    "partition",
    "pause",
    "stop",
    "kill",
    "reset",
    "latency, delay: 900ms",
    "bandwidth, rate: 10KB/s",
    "disk, effect: stall",
    BIT_FLIP,
];

impl Story {
    pub(super) fn with_states(self, states: States) -> Story {
        Story { states: Some(states), ..self }
    }

    pub(super) fn outcome(&self, cluster: &str, demands: &Demands) -> Outcome {
        checker::verdict(self.judge(cluster, demands).checks).outcome
    }
}

#[test]
fn only_what_can_keep_a_write_from_a_replica_counts_towards_a_majority() {
    for (faults, expected) in [(&HARMLESS[..], LOST), (&SEPARATING[..], ALLOWED_LOSS)] {
        for fault in faults {
            let story = loss(59_800).fault(59_500, fault, &["n3"]).fault(60_000, "power-loss", &["n2"]);
            assert_eq!(story.finding("target: nats"), expected, "{fault}");
        }
    }
}

#[test]
fn a_rollback_is_to_one_earlier_state_unless_a_disk_has_lost_unsynced_data() {
    for (fault, other_survives, expected) in
        [("kill", false, ALLOWED_LOSS), ("kill", true, LOST), ("power-loss", true, ALLOWED_LOSS)]
    {
        let story = loss(20_000).other_key(30_000, other_survives).fault(40_000, fault, &["n1"]);
        assert_eq!(story.finding("target: redis"), expected, "{fault}, {other_survives}");
    }
}

#[test]
fn each_piece_is_checked_strictly() {
    let twice = |at, node| {
        let story = Story::default().write(100, "a").swap(at, node, "a", "b");
        story.swap(at + 100, node, "a", "c").write(70_000, "d").in_the_end(Some("d"))
    };
    let lost_update = Some((AnomalyKind::LostUpdates, false));
    for at in [20_000, 39_800, 50_000] {
        assert_eq!(
            twice(at, "n1").fault(40_000, "kill", &["n1"]).finding("target: redis"),
            lost_update,
            "{at}"
        );
    }
    // Both lead at that time, and each has a state of its own.
    for node in ["n1", "n2"] {
        let story = twice(46_000, node).fault(40_000, "partition", &["n1"]).failover(44_000, 50_000);
        assert_eq!(story.finding("target: redis"), lost_update, "{node}");
    }
    let comes_back = Story::default().write(100, "a").write(200, "b").fault(300, "kill", &["n1"]);
    let comes_back = comes_back.read(5_000, "n1", Some("a")).in_the_end(Some("b"));
    assert_eq!(comes_back.finding("target: redis"), Some((AnomalyKind::StaleReads, false)));
}

#[test]
fn nodes_that_claim_to_lead_for_a_while_excuse_no_loss_of_the_leader() {
    fn states(node: &str, at: u64) -> (Role, u64) {
        let leads = node == "n1" || (30_000..40_000).contains(&at);
        (if leads { Role::Leader } else { Role::Follower }, 0)
    }
    assert_eq!(loss(20_000).with_states(states).finding("target: redis"), LOST);
}

#[test]
fn a_leader_that_outlasts_its_successor_and_leads_again_has_lost_its_last_writes() {
    fn states(node: &str, at: u64) -> (Role, u64) {
        let leads = match node {
            "n1" => !(20_000..25_000).contains(&at),
            _ => (7_000..16_000).contains(&at),
        };
        (if leads { Role::Leader } else { Role::Follower }, 0)
    }
    let story = |lost_at| loss(lost_at).fault(3_000, "partition", &["n1"]).with_states(states);
    assert_eq!(story(4_000).finding(DURABLE_REDIS), ALLOWED_LOSS);
    assert_eq!(story(30_000).finding(DURABLE_REDIS), LOST);
}

#[test]
fn a_leader_that_cannot_be_reached_excuses_nothing_at_its_successor() {
    fn states(node: &str, at: u64) -> (Role, u64) {
        match (node, at) {
            ("n1", ..3_000) | ("n2", 7_000..14_000 | 18_000..) => (Role::Leader, 0),
            ("n1", ..30_000) => (Role::Unreachable, 0),
            _ => (Role::Follower, 0),
        }
    }
    let story = Story::default().write(100, "a").swap(9_000, "n2", "a", "b");
    let story = story.read(10_000, "n2", Some("a")).in_the_end(Some("b"));
    assert_eq!(
        story.fault(3_000, "pause", &["n1"]).with_states(states).finding(DURABLE_REDIS),
        Some((AnomalyKind::StaleReads, false))
    );
}

#[test]
fn an_excuse_ends_where_the_replica_was_seen_to_have_caught_up() {
    fn states<const COPIES_UNTIL: u64>(node: &str, at: u64) -> (Role, u64) {
        match (node, at) {
            ("n1", ..40_000) => (Role::Leader, at),
            ("n1", _) => (Role::Down, 0),
            (_, ..44_000) => (Role::Follower, at.min(COPIES_UNTIL)),
            _ => (Role::Leader, COPIES_UNTIL + at - 44_000),
        }
    }
    for target in ["n1", "n2"] {
        let story = || loss(30_000).fault(29_500, "partition", &[target]).fault(40_000, "kill", &["n1"]);
        assert_eq!(story().with_states(states::<39_900>).finding(DURABLE_REDIS), LOST);
        assert_eq!(story().with_states(states::<29_500>).finding(DURABLE_REDIS), ALLOWED_LOSS);
    }
}

#[test]
fn a_restarted_primary_excuses_old_losses_only_if_a_replica_has_copied_it() {
    fn states<const IS_COPIED: bool>(node: &str, at: u64) -> (Role, u64) {
        match (node, at) {
            ("n1", ..40_000) => (Role::Leader, at),
            ("n1", ..41_100) => (Role::Down, 0),
            ("n1", ..50_000) => (Role::Leader, at - 41_000),
            ("n1", _) => (Role::Follower, at),
            (_, 41_500..42_000) if IS_COPIED => (Role::Follower, at - 41_000),
            (_, ..42_000) => (Role::Follower, at.min(39_900)),
            _ => (Role::Leader, at),
        }
    }
    let story = || loss(20_000).fault(40_000, "kill", &["n1"]);
    for cluster in ["target: redis", "target: valkey"] {
        assert_eq!(story().with_states(states::<false>).finding(cluster), LOST);
        assert_eq!(story().with_states(states::<true>).finding(cluster), ALLOWED_LOSS);
    }
}

#[test]
fn a_failover_does_not_excuse_a_loss_that_was_seen_before_it() {
    let story = |read_at, node| {
        let story = Story::default().write(30_000, "a").read(read_at, node, None).in_the_end(None);
        story.fault(29_500, "partition", &["n2"]).fault(40_000, "kill", &["n1"]).failover(44_000, 40_000)
    };
    assert_eq!(story(45_000, "n2").finding(DURABLE_REDIS), ALLOWED_LOSS);
    assert_eq!(story(31_000, "n1").finding(DURABLE_REDIS), Some((AnomalyKind::StaleReads, false)));
}

#[test]
fn a_crash_does_not_excuse_a_loss_that_was_seen_before_it() {
    let story = |read_at| {
        let story = Story::default().write(100, "a").read(read_at, "n1", None);
        story.in_the_end(None).fault(40_000, "kill", &["n1"])
    };
    assert_eq!(story(45_000).finding("target: redis"), ALLOWED_LOSS);
    assert_eq!(story(20_000).finding("target: redis"), Some((AnomalyKind::StaleReads, false)));
}

#[test]
fn a_kill_excuses_the_same_within_any_fault() {
    for fault in ["kill", "power-loss", BIT_FLIP, "disk, effect: misdirected-write"] {
        assert_eq!(
            loss(20_000).fault(40_000, fault, &["n1"]).finding("target: redis"),
            ALLOWED_LOSS,
            "{fault}"
        );
    }
    let mut forced = loss(20_000).fault(40_000, "stop", &["n1"]);
    forced.deviations.push(judge::facts::Deviation::KilledAfterSigterm);
    assert_eq!(forced.finding("target: redis"), ALLOWED_LOSS);
}

#[test]
fn damage_is_only_held_against_a_store_that_promises_to_survive_it() {
    let (lenient, strict) = (Demands::default(), Demands::default().or_strict(true));
    let at_leader = |at| loss(at).fault(40_000, BIT_FLIP, &["n1"]);
    let wrong_read = |node| {
        let story = Story::default().write(100, "a").read(50_000, node, Some("#"));
        story.in_the_end(Some("a")).fault(40_000, BIT_FLIP, &["n3"])
    };
    assert_eq!(at_leader(20_000).outcome("target: raft", &lenient), Outcome::Violation);
    for cluster in ["target: etcd", "target: nats", "target: zookeeper", "target: postgres", DURABLE_REDIS] {
        for explained in [at_leader(20_000), at_leader(60_000), wrong_read("n3")] {
            assert_eq!(explained.outcome(cluster, &lenient), Outcome::Inconclusive, "{cluster}");
            assert_eq!(explained.outcome(cluster, &strict), Outcome::Violation, "{cluster}");
        }
        for unexplained in [
            at_leader(20_000).read(30_000, "n1", Some("a")).strong(),
            wrong_read("n1"),
            loss(60_000).fault(40_000, BIT_FLIP, &["n3"]),
            loss(20_000).fault(40_000, BIT_FLIP, &["n3"]),
        ] {
            assert_eq!(unexplained.outcome(cluster, &lenient), Outcome::Violation, "{cluster}");
        }
    }
}

#[test]
fn neither_a_read_that_may_be_stale_nor_a_later_fault_shows_that_a_crash_has_lost_nothing() {
    let read = |value| Story::default().write(100, "a").fault(200, "kill", &ALL).read(2000, "n1", value);
    let outcome = |story: Story| {
        let story = story.write(3000, "b").fault(4000, "pause", &["n3"]).in_the_end(Some("b"));
        story.outcome("target: galera, with: { wsrep_sync_wait: 0 }", &Demands::default())
    };
    assert_eq!(outcome(read(None)), Outcome::Inconclusive);
    assert_eq!(outcome(read(Some("a")).strong()), Outcome::Pass);
}

#[test]
fn timelines_of_earlier_releases_give_the_same_effects() {
    let others = ["power-loss", "backup-restore", "move"];
    for fault in SEPARATING.iter().chain(&HARMLESS[1..5]).chain(&others) {
        let story = Story::default().fault(100, fault, &["n1"]);
        assert_eq!(story.effects(), [FaultEffect::of_earlier_release(&story.faults[0])], "{fault}");
    }
}

#[test]
fn lost_writes_are_in_the_first_line_whatever_else_has_failed() {
    for (status, expected) in [
        (CheckStatus::Pass, ""),
        (CheckStatus::Liveness, " (allowed), and converges failed"),
        (CheckStatus::Violation, " (allowed), and converges failed"),
        (CheckStatus::Inconclusive, " (allowed), and converges is undecided"),
    ] {
        let mut loss = Anomaly::new(AnomalyKind::LostWrites, (3, 9), None);
        loss.allowed = true;
        let checks = vec![
            CheckName::LostWrites.check(CheckStatus::NotPromised, "lost".to_owned()),
            CheckName::Converges.check(status, "why".to_owned()),
        ];
        let mut judgement = Judgement::new(checks, vec![loss], None);
        judgement.lead_with_loss();
        let first = judgement.verdict.reason.lines().next().unwrap();
        assert_eq!(first, format!("3 of 9 acknowledged writes lost{expected}"));
    }
}

#[test]
fn a_failover_excuses_nothing_that_the_new_leader_has_acknowledged() {
    let story = Story::default().write(100, "a").swap(47_000, "n2", "a", "b").in_the_end(Some("a"));
    let story = story.fault(40_000, "partition", &["n1"]).failover(44_000, 50_000);
    assert_eq!(story.finding("target: redis"), LOST);
}

#[test]
fn unrelated_faults_do_not_widen_an_excuse() {
    let cut = |at| loss(at).fault(60_000, "power-loss", &["n2"]);
    assert_eq!(cut(59_000).fault(58_000, "latency, delay: 5ms", &["n3"]).finding("target: nats"), LOST);
    assert_eq!(cut(20_000).fault(58_000, "partition", &["n3"]).finding("target: nats"), LOST);
    let mut idle = loss(59_000).fault(60_000, "power-loss", &ALL);
    idle.faults[0].evidence.push(scenario::testbed::evidence_of(false, "all data was synced".to_owned()));
    assert_eq!(idle.finding("target: nats"), LOST);
}

#[test]
fn a_node_does_not_sync_while_it_is_paused() {
    let killed = loss(53_000).fault(60_000, "kill", &["n1"]);
    let cluster = "target: redis, with: { appendonly: yes }";
    assert_eq!(killed.finding(cluster), LOST);
    assert_eq!(killed.fault(55_500, "pause", &["n1"]).finding(cluster), ALLOWED_LOSS);
}

#[test]
fn a_history_that_could_not_show_a_loss_does_not_pass() {
    let before = || Story::default().write(100, "a").fault(200, "kill", &ALL);
    let status = |story: Story| {
        let checks =
            story.write(3000, "b").in_the_end(Some("b")).judge("target: redis", &Demands::default()).checks;
        checks.iter().find(|check| check.name == CheckName::LostWrites).unwrap().status
    };
    assert_eq!(status(before()), CheckStatus::Inconclusive);
    assert_eq!(status(before().read(2000, "n1", Some("a"))), CheckStatus::Pass);
    assert_eq!(status(before().read(2000, "n1", None)), CheckStatus::NotPromised);
}

#[test]
fn a_power_loss_lets_only_the_nodes_go_back_that_it_can_reach() {
    let scenario = Scenario::parse("a.yaml", "name: a\nduration: 5s\ncluster: { target: nats }").unwrap();
    let mut record = empty_record(&scenario);
    // n2 forgets its term.
    record.samples = (0..100)
        .map(|second| NodeSample {
            term: if second < 40 { 5 } else { 4 },
            incarnation: Some("1".to_owned()),
            ..NodeSample::bare("n2", second * 1000 * MILLISECOND, Role::Follower)
        })
        .collect();
    for (at, targets, expected) in [
        (39_500, &["n2"][..], CheckStatus::NotPromised),
        (39_500, &["n1", "n3"], CheckStatus::NotPromised),
        (39_500, &["n3"], CheckStatus::Violation),
        (20_500, &["n2"], CheckStatus::Violation),
    ] {
        let story = Story::default().fault(at, "power-loss", targets);
        record.windows = story.faults;
        let recorded = |action: &Fault| RecordedFault { kind: action.conduct(), ..RecordedFault::default() };
        record.plan = story.actions.iter().map(recorded).collect();
        let checks = verdict(&scenario, &ALL.map(str::to_owned), &mut record).verdict.checks;
        let check = checks.iter().find(|check| check.name == CheckName::Monotonic).unwrap();
        assert_eq!(check.status, expected, "{targets:?} at {at}");
    }
}

#[test]
fn a_failover_excuses_what_the_new_leader_had_forwarded_as_a_follower() {
    let story = Story::default().write(100, "a").swap(39_500, "n2", "a", "b").in_the_end(Some("a"));
    let story = story.fault(40_000, "kill", &["n1"]).failover(44_000, 40_000);
    assert_eq!(story.finding(DURABLE_REDIS), ALLOWED_LOSS);
}

#[test]
fn a_failover_may_lose_what_the_replica_was_not_seen_to_have_however_old() {
    /// From 5 s on, n2 copies at half the speed. It has the first 22.5 s when it is promoted.
    fn states(node: &str, at: u64) -> (Role, u64) {
        match (node, at) {
            ("n1", ..40_000) => (Role::Leader, at),
            ("n1", _) => (Role::Down, 0),
            (_, ..5_000) => (Role::Follower, at),
            (_, ..44_000) => (Role::Follower, 2_500 + at.min(40_000) / 2),
            _ => (Role::Leader, at - 21_500),
        }
    }
    for (fault, lost_at, expected) in [
        ("partition", 25_000, ALLOWED_LOSS),
        ("partition", 15_000, LOST),
        (HARMLESS[0], 25_000, ALLOWED_LOSS),
        (HARMLESS[0], 15_000, LOST),
    ] {
        let story = loss(lost_at).fault(10_000, fault, &["n2"]).fault(40_000, "kill", &["n1"]);
        assert_eq!(story.with_states(states).finding(DURABLE_REDIS), expected, "{fault}, {lost_at}");
    }
}

#[test]
fn a_former_leader_may_be_seen_to_lag_too() {
    /// n1 returns as a leader, is demoted, and copies n2 at half the speed.
    fn states(node: &str, at: u64) -> (Role, u64) {
        match (node, at) {
            ("n1", ..10_000) | ("n2", 10_500..60_000) => (Role::Leader, at),
            ("n1", ..11_000) | ("n2", 60_000..) => (Role::Down, 0),
            ("n1", ..14_000) => (Role::Leader, 9_900),
            ("n1", ..64_000) => (Role::Follower, 3_000 + at.min(60_000) / 2),
            ("n1", _) => (Role::Leader, at - 31_000),
            _ => (Role::Follower, at.min(9_900)),
        }
    }
    for (lost_at, expected) in [(50_000, ALLOWED_LOSS), (25_000, LOST)] {
        let story = Story::default().write(100, "a").swap(lost_at, "n2", "a", "b").in_the_end(Some("a"));
        let story = story.fault(10_000, "kill", &["n1"]).fault(60_000, "kill", &["n2"]);
        assert_eq!(story.with_states(states).finding(DURABLE_REDIS), expected, "{lost_at}");
    }
}

#[test]
fn an_index_that_does_not_follow_the_leader_limits_no_loss() {
    fn states(node: &str, at: u64) -> (Role, u64) {
        match (node, at) {
            ("n1", ..90_000) => (Role::Leader, at),
            ("n1", _) => (Role::Down, 0),
            (_, ..94_000) => (Role::Follower, 1_000_000 + at),
            _ => (Role::Leader, 1_000_000 + at),
        }
    }
    let story = loss(50_000).fault(10_000, "kill", &["n2"]).fault(90_000, "kill", &["n1"]);
    let story = story.with_states(states);
    assert_eq!(story.finding("target: redis"), ALLOWED_LOSS);
    assert_eq!(story.other_key(60_000, true).finding("target: redis"), LOST);
}

#[test]
fn a_rolling_restart_is_not_taken_for_a_crash_of_all_nodes() {
    let cluster = "target: galera, with: { innodb_flush_log_at_trx_commit: 0 }";
    for (gap, expected) in [(0, Outcome::Pass), (5_000, Outcome::Inconclusive), (20_000, Outcome::Violation)]
    {
        let story = loss(59_000)
            .fault(60_000 - 2 * gap, "kill", &["n1"])
            .fault(60_000 - gap, "kill", &["n2"])
            .fault(60_000, "kill", &["n3"]);
        assert_eq!(story.outcome(cluster, &Demands::default()), expected, "{gap}");
    }
}

#[test]
fn only_an_index_without_an_epoch_shows_the_loss_of_overwritten_keys() {
    for (epoch, expected) in [(0, Outcome::Pass), (1 << 32, Outcome::Inconclusive)] {
        let story = Story::default().write(100, "a").index(epoch + 1).fault(200, "kill", &ALL);
        let story = story.write(3000, "b").index(2 * epoch + 2).in_the_end(Some("b")).index(2 * epoch + 2);
        assert_eq!(story.outcome("target: zookeeper, with: { sync: quorum }", &Demands::default()), expected);
    }
}
