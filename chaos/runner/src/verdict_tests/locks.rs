//! Histories of one lock with a TTL of 2 s, on three nodes of which n1 leads at first. Times are in seconds.

use record::CheckStatus::{self, Inconclusive, Liveness, NotPromised, Pass, Skipped, Violation};
use record::{Anomaly, Check, CheckName, Event, EventKind, Function, NodeSample, Recovery, Role, Value};
use scenario::workloads::Workload;
use scenario::workloads::locks::{LockOperation, LockOutcome, Locks, Verb};

use super::*;

const TWO_HOLDERS: &str = "9.5 grant a; 10.5 grant b";

fn time(seconds: f64) -> Nanos {
    (seconds * 1e9) as Nanos
}

/// `TIME OUTCOME OWNER`, and perhaps `@NODE`, `#TOKEN` or `+LATENCY`. The owner of a refusal is the holder, or `?`.
fn operation(text: &str) -> LockOperation {
    let words: Vec<&str> = text.split_whitespace().collect();
    let option = |sign| words.iter().find_map(|word| word.strip_prefix(sign));
    let (invoked, error) = (time(words[0].parse().unwrap()), String::new());
    let token = Some(option('#').map_or(invoked, |token| time(token.parse().unwrap())));
    let (f, outcome) = match words[1] {
        "grant" => (Verb::Acquire, LockOutcome::Granted { token, ttl: time(2.0) }),
        "grant-8s" => (Verb::Acquire, LockOutcome::Granted { token, ttl: time(8.0) }),
        "held" => (
            Verb::Acquire,
            LockOutcome::Refused { holder: Some(words[2].to_owned()).filter(|holder| holder != "?") },
        ),
        "unknown" => (Verb::Acquire, LockOutcome::Unknown { error }),
        "fail" => (Verb::Acquire, LockOutcome::Fail { error }),
        "renew" => (Verb::Renew, LockOutcome::Renewed),
        "renew?" => (Verb::Renew, LockOutcome::Unknown { error }),
        "renew-lost" => (Verb::Renew, LockOutcome::NotHeld),
        "release" => (Verb::Release, LockOutcome::Released),
        "release?" => (Verb::Release, LockOutcome::Unknown { error }),
        other => panic!("{other}"),
    };
    LockOperation {
        client: 0,
        f,
        name: "l".to_owned(),
        owner: if words[1] == "held" { text } else { words[2] }.to_owned(),
        node: option('@').unwrap_or("n1").to_owned(),
        invoked,
        completed: invoked + time(option('+').map_or(0.001, |latency| latency.parse().unwrap())),
        outcome,
    }
}

struct Run {
    scenario: Scenario,
    /// When n2 takes over.
    failover: f64,
    /// Until when another lock is used correctly.
    traffic_until: u32,
}

impl Run {
    /// A fault lasts from 10 s to 20 s.
    fn of(store: &str, fault: &str) -> Run {
        let fault = fault.replace(" }", ", at: 10s, for: 10s }");
        let text =
            format!("name: a\nduration: 60s\ncluster: {{ target: {store} }}\nworkload: {{ locks: {{}} }}\n");
        let mut scenario = Scenario::parse("a.yaml", &text).unwrap();
        scenario.faults =
            Scenario::parse("a.yaml", &format!("name: a\nduration: 60s\nfaults: [{fault}]")).unwrap().faults;
        Run { scenario, failover: 100.0, traffic_until: 60 }
    }

    fn record(&self, history: &str) -> (RunRecord, Histories) {
        let mut histories = Histories::default();
        let mut record = RunRecord {
            nodes: ["n1", "n2", "n3"].map(str::to_owned).into(),
            plan: plan(&self.scenario),
            ..RunRecord::default()
        };
        record.load.ended = time(60.0);
        histories.locks = history.split_terminator(';').map(operation).collect();
        for at in (0..self.traffic_until).step_by(3) {
            let other = |text: String| LockOperation { name: "other".to_owned(), ..operation(&text) };
            histories.locks.extend([format!("{at} grant o{at}"), format!("{at}.5 held o{at}")].map(other));
        }
        histories.locks.sort_by_key(|one| one.invoked);
        for at in (0..600).map(|tenth| time(0.1) * tenth) {
            let write =
                |kind| Event::bare(0, kind, Function::Write, "k".to_owned(), Value::One(at.to_string()), at);
            record.events.extend([EventKind::Invoke, EventKind::Ok].map(write));
            let (leader, follower) = if at < time(self.failover) { ("n1", "n2") } else { ("n2", "n1") };
            record.samples.extend([
                NodeSample::bare(follower, at, Role::Follower),
                NodeSample::bare(leader, at, Role::Leader),
            ]);
        }
        for planned in self.scenario.expand() {
            let target = planned.target.to_string();
            record.windows.push(FaultWindow {
                kind: planned.kind.name().to_owned(),
                label: planned.kind.describe(&target),
                injecting: time(10.0),
                injected: Some(time(10.01)),
                healing: Some(time(20.0)),
                healed: Some(time(20.01)),
                lacks_heal: false,
                evidence: Vec::new(),
                recovery: Recovery::default(),
                targets: if target == "all" { record.nodes.clone() } else { vec![target] },
            });
        }
        (record, histories)
    }

    fn judge(&self, history: &str) -> (Vec<Check>, Vec<Anomaly>) {
        let (mut record, histories) = self.record(history);
        let judged = self.scenario.judge(&mut record, &histories, &CheckOptions::default());
        let (mut checks, anomalies) = (judged.verdict.checks, judged.anomalies);
        checks.retain(|check| Locks::INFO.checks.iter().any(|(name, _)| check.name == *name));
        (checks, anomalies)
    }

    #[track_caller]
    fn check(&self, name: CheckName, cases: &[(&str, CheckStatus)]) {
        for (history, expected) in cases {
            let check = self.judge(history).0.into_iter().find(|check| check.name == name).unwrap();
            assert_eq!(check.status, *expected, "{history}: {}", check.detail);
        }
    }
}

#[test]
fn an_owner_holds_from_its_response_until_its_release_or_a_ttl_after_its_invocation() {
    Run::of("etcd", "").check(
        CheckName::MutualExclusion,
        &[
            (TWO_HOLDERS, Violation),
            ("1 grant a; 1.1 grant b; 1.2 release a", Violation),
            ("1 grant a; 1.1 release a +1; 1.2 grant b", Pass),
            ("1 grant a; 1.1 release? a; 1.2 grant b", Pass),
            ("1 grant a; 1.1 grant b +0.5; 1.2 release a", Pass),
            ("1 grant a +1.5; 3 grant b", Pass),
            ("1 grant a +3; 3.5 grant b", Pass),
            ("1 unknown a; 1.5 grant b", Pass),
        ],
    );
}

#[test]
fn a_renewal_gives_its_owner_another_ttl() {
    Run::of("etcd", "").check(
        CheckName::MutualExclusion,
        &[
            ("1 grant a; 2 renew a; 2.5 renew a", Pass),
            ("1 grant a; 2.5 renew a; 4 grant b", Violation),
            ("1 grant a; 2.5 renew a +1; 4.5 grant b", Pass),
            ("1 grant a; 2.5 renew? a; 4 grant b", Pass),
            ("1 grant a; 2.5 renew a; 3 release a; 4 grant b", Pass),
            ("1 grant a; 3.5 grant b; 4 renew a", Violation),
            ("1 grant a; 3.5 grant b; 4 renew-lost a", Pass),
        ],
    );
    Run::of("etcd", "").check(
        CheckName::LockExpiry,
        &[
            ("1 grant a; 2.5 renew a; 6 held a", Pass),
            ("1 grant a; 2.5 renew a; 7 held a", Liveness),
            ("1 grant a; 5.5 held a; 6 renew a", Liveness),
            ("1 grant a; 5.5 held a; 6 renew? a", Liveness),
            ("1 grant a; 2.5 renew-lost a; 6 held a", Liveness),
            ("1 grant a; 2.5 renew? a; 8.5 held a", Pass),
            ("1 grant a; 2.5 renew? a; 9.5 held a", Liveness),
        ],
    );
    let run = Run { failover: 10.0, ..Run::of("redis", "") };
    run.check(
        CheckName::MutualExclusion,
        &[
            ("8 grant a; 9.5 renew a; 10.5 grant b @n2", NotPromised),
            ("9 grant a; 10.5 renew a @n2; 11.5 grant b @n2", Violation),
        ],
    );
}

#[test]
fn tokens_grow_unless_their_grants_are_concurrent() {
    Run::of("etcd", "").check(
        CheckName::FencingTokens,
        &[
            ("1 grant a #5; 4 grant b #5", Violation),
            ("1 grant a #5; 4 grant b #7; 7 grant c #6", Violation),
            ("1 grant a #5 +4; 4 grant b #6", Pass),
        ],
    );
    Run::of("redis", "").check(CheckName::FencingTokens, &[("", Skipped)]);
}

#[test]
fn a_refusal_needs_an_owner_that_may_still_hold_the_lock() {
    Run::of("etcd", "").check(
        CheckName::LockExpiry,
        &[
            ("1 grant a; 4.9 held a +3", Pass),
            ("1 grant a; 5.5 held a", Liveness),
            ("1 grant a; 5.5 held ?", Liveness),
            ("1 grant-8s a; 10 held a", Pass),
            ("1 grant a; 1.1 release a; 4 held a", Liveness),
            ("1 grant a; 1.1 release? a; 4 held a", Pass),
            ("1 grant a; 3.9 held a; 4 release a", Pass),
            ("1 grant a; 5.5 held a; 6 release a", Liveness),
            ("1 grant a; 9 held ? +1; 9.5 grant b", Pass),
            ("1 unknown a; 30 held a; 33 held a", Pass),
            ("1 unknown a; 30 held a; 35 held a", Liveness),
            ("1 unknown a; 30 held ?; 35 held ?", Liveness),
            ("1 unknown a; 2 unknown b; 30 held ?; 35 held ?", Pass),
            ("1 grant a; 2 unknown b; 6 held a", Liveness),
            ("1 fail a; 2 held ?", Liveness),
            ("1 fail a; 2 held a", Liveness),
        ],
    );
}

#[test]
fn only_undisturbed_time_counts_towards_an_expiry() {
    let name = CheckName::LockExpiry;
    Run::of("etcd", "pause: { target: all }")
        .check(name, &[("9 grant a; 25 held a", Pass), ("9 grant a; 27 held a", Liveness)]);
    Run::of("etcd", "pause: { target: n3 }")
        .check(name, &[("11 grant a; 18 held a @n3", Pass), ("11 grant a; 18 held a", Liveness)]);
    let run = Run { failover: 10.0, ..Run::of("etcd", "") };
    run.check(
        name,
        &[
            ("9 grant a; 15 held a", Pass),
            ("9 grant a; 17 held a", Liveness),
            ("1 grant a; 11 held a", Liveness),
        ],
    );
}

#[test]
fn a_clock_excuses_an_early_expiry_as_far_as_it_has_gained_time() {
    for (store, clock, history, expected) in [
        ("redis", "n1, jump: 60s", TWO_HOLDERS, NotPromised),
        ("redis", "n1, jump: 500ms", TWO_HOLDERS, Violation),
        ("redis", "n3, jump: 60s", TWO_HOLDERS, Violation),
        ("redis", "n1, jump: -60s", TWO_HOLDERS, Violation),
        ("redis", "n1, jump: -60s", "19.5 grant a; 20.5 grant b", NotPromised),
        ("redis", "n1, jump: 60s", "12 grant a; 13 grant b", Violation),
        ("redis", "n2, jump: 60s", "12 grant a; 13 grant b @n2", NotPromised),
        ("redis", "n2, jump: 60s", "22 grant a; 23 grant b @n2", Violation),
        ("etcd", "n1, jump: 60s", TWO_HOLDERS, Violation),
        ("etcd", "n1, drift: 200%", "12 grant a @n2; 12.7 grant b @n3", NotPromised),
        ("etcd", "n1, drift: 200%", "12 grant a; 12.5 grant b", Violation),
        ("etcd", "n1, drift: 200%", "22 grant a; 23 grant b", Violation),
    ] {
        Run::of(store, &format!("clock: {{ target: {clock} }}"))
            .check(CheckName::MutualExclusion, &[(history, expected)]);
    }
}

#[test]
fn a_clock_excuses_a_late_expiry_as_far_as_it_has_lost_time() {
    for (store, clock, history, expected) in [
        ("redis", "jump: -5s", "9 grant a; 16 held a", NotPromised),
        ("redis", "jump: -5s", "9 grant a; 16 held a; 19 held a", Liveness),
        ("redis", "jump: -5s", "9 grant a; 9.1 release a; 16 held a", Liveness),
        ("redis", "jump: -5s", "9 grant a +0.2; 9.01 grant b; 9.07 release b; 16 held ?", NotPromised),
        ("redis", "jump: -5s", "9 grant a; 12 release a; 16 held a", Liveness),
        ("redis", "jump: 60s", "9 grant a; 16 held a", Liveness),
        ("redis", "jump: 60s", "19 grant a; 50 held a", NotPromised),
        ("etcd", "jump: -10s", "9 grant a; 16 held a", Liveness),
        ("etcd", "drift: -80%", "11 grant a; 19 held a", NotPromised),
        ("etcd", "drift: -10%", "11 grant a; 19 held a", Liveness),
    ] {
        Run::of(store, &format!("clock: {{ target: n1, {clock} }}"))
            .check(CheckName::LockExpiry, &[(history, expected)]);
    }
}

#[test]
fn a_failover_excuses_only_the_locks_that_it_may_lose() {
    let run = |store| Run { failover: 10.0, ..Run::of(store, "") };
    let across = "9.5 grant a; 10.5 grant b @n2";
    run("etcd").check(CheckName::MutualExclusion, &[(across, Violation)]);
    run("redis").check(
        CheckName::MutualExclusion,
        &[
            (across, NotPromised),
            ("9 grant a; 9.5 grant b", Violation),
            ("9.5 grant a; 10.5 grant b @n2; 11 grant c @n2", Violation),
        ],
    );
}

#[test]
fn an_allowed_anomaly_has_its_cause_and_a_demand_forbids_it() {
    let mut run = Run::of("redis", "clock: { target: n1, jump: 60s }");
    let anomaly = run.judge(TWO_HOLDERS).1.remove(0);
    assert!(anomaly.allowed && anomaly.cause.unwrap().starts_with("clock n1"));
    assert_eq!(anomaly.witness.unwrap().operations.len(), 2);
    run.scenario.checks.mutual_exclusion = Some(true.into());
    run.check(CheckName::MutualExclusion, &[(TWO_HOLDERS, Violation)]);
    run.scenario.checks.mutual_exclusion = Some(false.into());
    assert_eq!(run.judge(TWO_HOLDERS).1, []);
    run.scenario.demands = run.scenario.demands.clone().or_strict(true);
    run.check(CheckName::MutualExclusion, &[(TWO_HOLDERS, Violation)]);
}

#[test]
fn too_little_traffic_is_no_pass_and_hides_no_violation() {
    for traffic_until in [0, 6, 30] {
        let run = Run { traffic_until, ..Run::of("etcd", "") };
        let statuses: Vec<_> = run.judge("").0.iter().map(|check| check.status).collect();
        assert_eq!(statuses, [Inconclusive; 3]);
        run.check(CheckName::MutualExclusion, &[(TWO_HOLDERS, Violation)]);
    }
}

#[test]
fn grants_that_arrive_after_their_ttl_and_a_lock_that_is_never_free_again_prove_nothing() {
    let late = Vec::from_iter((50..56).map(|at| format!("{at} grant o{at} +3; {at}.5 held o{at}")));
    let run = Run { traffic_until: 0, ..Run::of("etcd", "") };
    run.check(CheckName::MutualExclusion, &[(&late.join(";"), Inconclusive)]);
    Run::of("etcd", "")
        .check(CheckName::LockExpiry, &[("1 grant a; 2 unknown b; 2.5 held a; 59 held b", Inconclusive)]);
}

#[test]
fn renewals_that_never_work_are_no_pass() {
    let owners = |renewal: &str, after: u32| {
        String::from_iter(
            (1..=5).map(|n| format!("{} grant o{n}; {}.5 {renewal} o{n};", 10 * n, 10 * n + after)),
        )
    };
    Run::of("etcd", "").check(
        CheckName::MutualExclusion,
        &[
            (&owners("renew", 0), Pass),
            (&owners("renew?", 0), Inconclusive),
            (&owners("renew-lost", 0), Violation),
            (&owners("renew-lost", 3), Pass),
        ],
    );
}

#[test]
fn a_run_waits_for_contention_and_for_an_expiry() {
    let suffices = |releases: u32, tail: &str| {
        let round = |at| format!("{at} grant o{at}; {at}.2 held o{at}; {at}.4 release o{at};");
        let history = String::from_iter((0..releases).map(round)) + tail;
        let operations = Vec::from_iter(history.split_terminator(';').map(operation));
        Locks::default().is_enough(&Run::of("etcd", "").scenario.workloads(), &operations)
    };
    assert!(suffices(5, "6 grant a; 9 grant b"));
    assert!(!suffices(5, "6 grant a") && !suffices(4, "6 grant a; 9 grant b"));
}
