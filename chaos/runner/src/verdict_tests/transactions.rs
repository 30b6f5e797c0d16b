//! Histories on three nodes, of which n1 leads at first. Times are in seconds.

use record::CheckStatus::{self, Inconclusive, NotPromised, Pass, Skipped, Violation};
use record::transaction::{Isolation, Step, TransactionEvent};
use record::{Anomaly, Check, CheckName, EventKind, NodeSample, Role};
use scenario::workloads::transactions::Transaction;

use super::*;

const WRITE_SKEW: &str = "5 x= y+1; 5 y= x+1; 99 x=1 y=1";
const READ_SKEW: &str = "5 x= y=1; 5 x+1 y+1; 99 x=1 y=1";
/// n1 acknowledges an append that n2 does not get before it takes over at 10 s.
const LOST_IN_FAILOVER: &str = "9.5 x+1; 9.8 x=1; 11 @n2 x+2; 99 @n2 x+3 x=2,3";

fn time(seconds: f64) -> Nanos {
    (seconds * 1e9) as Nanos
}

/// `TIME`, then `KEY+ELEMENT` for an append and `KEY=1,2` for a read, and perhaps `@NODE`, `fail` or `unknown`. Those at 99 s are the final reads.
fn transaction(process: usize, text: &str) -> Transaction {
    let words: Vec<&str> = text.split_whitespace().collect();
    let steps = words.iter().filter_map(|word| {
        let (key, rest) = word.split_once(['+', '='])?;
        let (key, element) = (key.to_owned(), rest.to_owned());
        let list = Some(rest.split_terminator(',').map(str::to_owned).collect());
        Some(if word.contains('+') { Step::Append { key, element } } else { Step::Read { key, list } })
    });
    let node = words.iter().find_map(|word| word.strip_prefix('@')).unwrap_or("n1");
    let invocation = TransactionEvent {
        is_final: words[0] == "99",
        node: Some(node.to_owned()),
        ..TransactionEvent::new(
            process as u64,
            EventKind::Invoke,
            time(words[0].parse().unwrap()),
            steps.collect(),
        )
    };
    let completion = Some(TransactionEvent {
        kind: match words.last() {
            Some(&"fail") => EventKind::Fail,
            Some(&"unknown") => EventKind::Info,
            _ => EventKind::Ok,
        },
        time: invocation.time + time(0.1),
        ..invocation.clone()
    });
    Transaction { invocation, completion }
}

struct Run {
    scenario: Scenario,
    /// When n2 takes over.
    failover: f64,
    /// For how long n1 goes on leading after that.
    overlap: f64,
    /// Until when other keys are used correctly.
    traffic_until: u32,
    is_cut_short: bool,
    options: CheckOptions,
}

impl Run {
    fn of(cluster: &str, checks: &str) -> Run {
        let text = format!(
            "name: a\nduration: 60s\ncluster: {{ target: {cluster} }}\nworkload: {{ transactions: {{}} }}\nchecks: {{ {checks} }}\n"
        );
        Run {
            scenario: Scenario::parse("a.yaml", &text).unwrap(),
            failover: 100.0,
            overlap: 0.0,
            traffic_until: 60,
            is_cut_short: false,
            options: CheckOptions::default(),
        }
    }

    fn with_failover(self) -> Run {
        Run { failover: 10.0, ..self }
    }

    fn judge(&self, history: &str) -> (Vec<Check>, Vec<Anomaly>) {
        let others = (0..self.traffic_until).flat_map(|at| {
            let [node, last] = [at, 99].map(|at| if f64::from(at) < self.failover { "n1" } else { "n2" });
            [format!("{at} @{node} o{at}+1"), format!("{at} @{node} o{at}=1"), format!("99 @{last} o{at}=1")]
        });
        let texts = history.split_terminator(';').map(str::to_owned).chain(others);
        let mut transactions =
            Vec::from_iter(texts.enumerate().map(|(process, text)| transaction(process, &text)));
        transactions.sort_by_key(|one| one.invocation.time);
        let samples = (0..600).map(|tenth| time(0.1) * tenth).flat_map(|at| {
            let n1_leads = at < time(self.failover + self.overlap);
            [("n1", n1_leads), ("n2", at >= time(self.failover))].map(|(node, leads)| NodeSample {
                applied: 1,
                ..NodeSample::bare(node, at, if leads { Role::Leader } else { Role::Follower })
            })
        });
        let mut record = RunRecord {
            nodes: ["n1", "n2", "n3"].map(str::to_owned).into(),
            samples: samples.collect(),
            settings_in_force: self.scenario.given_settings(&[]),
            interrupted: self.is_cut_short,
            ..RunRecord::default()
        };
        record.load.ended = time(60.0);
        let histories = Histories { transactions, ..Histories::default() };
        let judged = self.scenario.judge(&mut record, &histories, &self.options);
        let mut checks = judged.verdict.checks;
        checks.retain(|check| check.name == CheckName::LostAppends || check.name == CheckName::Isolation);
        (checks, judged.anomalies)
    }

    /// Asserts the statuses of `lost_appends` and `isolation`.
    #[track_caller]
    fn check(&self, history: &str, expected: [CheckStatus; 2]) {
        let checks = self.judge(history).0;
        assert_eq!(Vec::from_iter(checks.iter().map(|check| check.status)), expected, "{checks:#?}");
    }
}

#[test]
fn an_anomaly_is_allowed_as_far_as_the_settings_promise_no_more() {
    let isolated = "isolation: repeatable-read, innodb_snapshot_isolation: ON";
    for (cluster, read_skew, write_skew) in [
        ("etcd", Violation, Violation),
        ("redis", Violation, Violation),
        ("postgres", Violation, Violation),
        ("postgres, with: { isolation: repeatable-read }", Violation, NotPromised),
        ("postgres, with: { isolation: read-committed }", NotPromised, NotPromised),
        ("galera, nodes: 1", Violation, Violation),
        (&format!("galera, nodes: 1, with: {{ {isolated} }}"), Violation, NotPromised),
        ("galera, nodes: 1, with: { isolation: repeatable-read }", NotPromised, NotPromised),
        ("galera", NotPromised, NotPromised),
    ] {
        let run = Run::of(cluster, "");
        run.check("", [Pass, Pass]);
        run.check(READ_SKEW, [Pass, read_skew]);
        run.check(WRITE_SKEW, [Pass, write_skew]);
    }
    let aborted_read = "5 x+1 fail; 6 x=1; 99 x=";
    Run::of("galera", "").check(aborted_read, [Pass, Violation]);
    Run::of("galera, with: { isolation: read-uncommitted }", "").check(aborted_read, [Pass, NotPromised]);
}

#[test]
fn a_demand_replaces_the_promised_model() {
    Run::of("postgres", "isolation: snapshot-isolation").check(WRITE_SKEW, [Pass, Pass]);
    let mut run = Run::of("postgres, with: { isolation: read-committed }", "isolation: snapshot-isolation");
    run.check(READ_SKEW, [Pass, Violation]);
    let anomaly = run.judge(READ_SKEW).1.remove(0);
    assert_eq!(anomaly.demand.unwrap(), "`isolation: snapshot-isolation` in the scenario");
    run.scenario.demands = run.scenario.demands.clone().or_strict(true);
    run.check(WRITE_SKEW, [Pass, Violation]);
    run.options.isolation = Some(Isolation::ReadCommitted);
    run.check(READ_SKEW, [Pass, Pass]);
}

#[test]
fn a_failover_excuses_only_what_it_may_lose() {
    Run::of("etcd", "").with_failover().check(LOST_IN_FAILOVER, [Violation, Violation]);
    Run::of("redis", "").check(LOST_IN_FAILOVER, [Violation, Violation]);
    let run = Run::of("redis", "").with_failover();
    run.check(LOST_IN_FAILOVER, [NotPromised, NotPromised]);
    assert!(run.judge(LOST_IN_FAILOVER).1.iter().all(|anomaly| anomaly.cause.is_some()));
    run.check("2 x+1; 99 @n2 x=", [Violation, Violation]);
    run.check(&format!("{LOST_IN_FAILOVER}; 9.5 a= b+1; 9.5 b= a+1; 99 a=1 b=1"), [NotPromised, Violation]);
    // A part of the transaction has survived.
    run.check("9.5 x+1 y+1; 99 @n2 x= y=1", [Violation, Violation]);
}

#[test]
fn a_deposed_leader_may_serve_an_old_state_but_no_impossible_one() {
    let run = Run::of("redis", "").with_failover();
    run.check("9 x+1; 9.5 x=; 99 @n2 x=1", [Pass, Violation]);
    let run = Run { overlap: 5.0, ..run };
    run.check("11 @n2 x+1; 12 x=; 99 @n2 x=1", [Pass, NotPromised]);
    run.check("9.5 x+1 y+1; 9.8 x=1 y=; 99 @n2 x=1 y=1", [Pass, Violation]);
    run.check("9.5 x+1 fail; 9.8 x=1; 99 @n2 x=", [Pass, Violation]);
    run.check("9.5 x+1; 9.8 x=1,7; 99 @n2 x=", [NotPromised, Violation]);
    let anomaly = run.judge("9.5 x+1 y+1; 9.8 x=1 y=; 99 @n2 x=1 y=1").1.remove(0);
    assert!(anomaly.proofs[0].transactions.iter().all(|one| one.start > Some(time(9.0))));
}

#[test]
fn a_synchronous_primary_may_show_an_unacknowledged_append_that_a_failover_loses() {
    let run = Run::of("postgres, with: { synchronous_mode: true }", "").with_failover();
    run.check(&LOST_IN_FAILOVER.replacen("x+1", "x+1 unknown", 1), [Pass, NotPromised]);
    // Each piece is serializable by itself.
    run.check(LOST_IN_FAILOVER, [Violation, NotPromised]);
}

#[test]
fn an_allowed_loss_does_not_hide_keys_that_were_not_read() {
    let run = Run::of("redis", "").with_failover();
    run.check(&format!("{LOST_IN_FAILOVER}; 20 y+1"), [Inconclusive, NotPromised]);
}

#[test]
fn a_lost_append_is_a_violation_even_where_it_is_serializable() {
    let run = Run::of("postgres", "");
    run.check("5 x+1; 99 x+2 x=2", [Violation, NotPromised]);
    // The final read of an earlier release may have got an old snapshot.
    run.check("5 x+1; 99 x=", [Inconclusive, NotPromised]);
}

#[test]
fn without_final_reads_a_failover_still_excuses_its_period() {
    let mut run = Run::of("redis", "").with_failover();
    run.is_cut_short = true;
    run.check("9.5 x+1; 9.8 x=1; 11 @n2 x+2; 12 @n2 x=2", [Skipped, NotPromised]);
}

#[test]
fn too_little_traffic_is_no_pass_and_hides_no_violation() {
    let run = |traffic_until| Run { traffic_until, ..Run::of("etcd", "") };
    run(5).check("", [Inconclusive; 2]);
    run(20).check("59 x+1 fail", [Inconclusive; 2]);
    run(5).check(WRITE_SKEW, [Inconclusive, Violation]);
    run(60).check("5 x+1", [Inconclusive, Pass]);
}
