//! Aggregates the runs of a suite.
//!
//! Runs are independent of each other, but faults within a run are not. So each run contributes a single value to a median, and
//! confidence intervals depend on the number of runs.

use std::path::PathBuf;
use std::time::Duration;

use record::nanos::to_nanos;
use record::statistics::{median, median_interval};
use record::{
    CheckStatus, FaultRuns, FaultWindow, Finding, Median, Outcome, Recoveries, Recovery, SCHEMA_VERSION,
    ScenarioRuns, Suite, SuiteRun, Verdict,
};

/// The runs of a suite so far.
pub(super) struct Collection {
    suite: Suite,
    /// The runs of each scenario, in the order of the suite.
    scenarios: Vec<Measured>,
}

/// The runs of one scenario so far.
#[derive(Default)]
struct Measured {
    outcomes: Vec<Outcome>,
    /// The planned faults of each run with a record of them, and the recovery from each one that was injected.
    runs: Vec<(Vec<String>, Vec<Option<Recovery>>)>,
}

/// A finished run.
pub(super) struct Ended<'a> {
    /// Index of the run's scenario in the suite.
    pub(super) scenario: usize,
    /// The run's directory, relative to the suite's directory.
    pub(super) folder: PathBuf,
    /// The run's random seed.
    pub(super) seed: u64,
    /// The command that repeats the run.
    pub(super) command: Vec<String>,
    /// Time from the run's start to its verdict.
    pub(super) took: Duration,
    /// The run's verdict.
    pub(super) verdict: &'a Verdict,
    /// What the run has measured, if it has a record.
    pub(super) measured: Option<record::Header>,
    /// The run's planned faults, in order.
    pub(super) plan: Vec<String>,
    /// The recovery from each fault; empty if the run was aborted.
    pub(super) faults: &'a [FaultWindow],
}

impl Collection {
    /// An empty suite of these scenarios, whose names must be unique.
    pub(super) fn new(
        name: String,
        scenarios: &[String],
        planned: u64,
        command: Vec<String>,
        started_at: String,
    ) -> Self {
        let named =
            |scenario: &String| ScenarioRuns { scenario: scenario.clone(), ..ScenarioRuns::default() };
        Collection {
            suite: Suite {
                schema: SCHEMA_VERSION,
                name,
                started_at,
                command,
                planned,
                runs: Vec::new(),
                scenarios: scenarios.iter().map(named).collect(),
            },
            scenarios: scenarios.iter().map(|_| Measured::default()).collect(),
        }
    }

    /// The record of the runs so far.
    pub(super) fn suite(&self) -> &Suite {
        &self.suite
    }

    /// Counts one more run as planned.
    pub(super) fn plan_another(&mut self) {
        self.suite.planned += 1;
    }

    /// Adds a run.
    pub(super) fn add(&mut self, ended: Ended<'_>) {
        let measured = &mut self.scenarios[ended.scenario];
        let summary = &mut self.suite.scenarios[ended.scenario];
        measured.outcomes.push(ended.verdict.outcome);
        if !ended.faults.is_empty() {
            // A fault that was not injected needs no recovery.
            let recoveries = ended.faults.iter();
            let recoveries = recoveries.map(|fault| fault.injected.map(|_| fault.recovery.clone()));
            measured.runs.push((ended.plan, recoveries.collect()));
        }
        self.suite.runs.push(SuiteRun {
            folder: ended.folder,
            scenario: summary.scenario.clone(),
            number: measured.outcomes.len() as u64,
            seed: ended.seed,
            command: ended.command,
            took: to_nanos(ended.took),
            outcome: ended.verdict.outcome,
            reason: ended.verdict.reason.clone(),
            findings: findings(ended.verdict),
            measured: ended.measured,
        });
        *summary.outcomes.entry(ended.verdict.outcome).or_default() += 1;
        summary.recovery = measured.recovery();
        summary.faults = measured.faults();
    }
}

/// Allowed anomalies come last, and a missed deadline after a violation of safety, so the first finding is one that has decided.
fn findings(verdict: &Verdict) -> Vec<Finding> {
    let found = verdict.checks.iter();
    let found = found.filter(|check| match check.status {
        CheckStatus::Pass | CheckStatus::Skipped => false,
        // In a run with a violation, an inconclusive check is often just a consequence of it.
        CheckStatus::Inconclusive => verdict.outcome < Outcome::Liveness,
        _ => true,
    });
    let mut found = Vec::from_iter(found);
    found.sort_by_key(|check| match check.status {
        CheckStatus::Violation => 0,
        CheckStatus::NotPromised => 2,
        _ => 1,
    });
    found
        .into_iter()
        .map(|check| Finding { check: check.name.clone(), detail: check.detail.clone() })
        .collect()
}

/// A metric of a recovery. Infinite if the cluster did not recover, and none if there was nothing to measure.
type Metric = fn(&Recovery) -> Option<f64>;

const LOST_OPERATIONS: Metric = |recovery| recovery.lost_operations.map(|lost| lost as f64);

impl Measured {
    /// Medians over all runs, with one value for each.
    fn recovery(&self) -> Recoveries {
        let over_runs = |metric: Metric, combine: fn(&[f64]) -> Option<f64>| {
            let values = self.runs.iter().filter_map(|(_, recoveries)| {
                let values: Vec<f64> = recoveries.iter().flatten().filter_map(metric).collect();
                combine(&values)
            });
            median_of_runs(values)
        };
        Recoveries {
            new_leader: over_runs(Recovery::to_new_leader, median),
            first_write: over_runs(Recovery::to_first_write, median),
            throughput_back: over_runs(Recovery::to_throughput, median),
            lost_operations: over_runs(LOST_OPERATIONS, |lost| (!lost.is_empty()).then(|| lost.iter().sum())),
        }
    }

    /// Medians for each fault, if all runs had the same ones.
    fn faults(&self) -> Vec<FaultRuns> {
        let Some((plan, _)) = self.runs.first() else {
            return Vec::new();
        };
        if self.runs.iter().any(|(other, _)| other != plan) {
            return Vec::new();
        }
        let fault_runs = |number: usize, fault: &String| {
            let over_runs = |metric: Metric| {
                let recoveries =
                    self.runs.iter().filter_map(|(_, recoveries)| recoveries.get(number)?.as_ref());
                median_of_runs(recoveries.filter_map(metric))
            };
            FaultRuns {
                fault: fault.clone(),
                recovery: Recoveries {
                    new_leader: over_runs(Recovery::to_new_leader),
                    first_write: over_runs(Recovery::to_first_write),
                    throughput_back: over_runs(Recovery::to_throughput),
                    lost_operations: over_runs(LOST_OPERATIONS),
                },
            }
        };
        plan.iter().enumerate().map(|(number, fault)| fault_runs(number, fault)).collect()
    }
}

/// The median of values from independent runs.
fn median_of_runs(values: impl Iterator<Item = f64>) -> Option<Median> {
    let values: Vec<f64> = values.collect();
    let finite = |value: f64| value.is_finite().then_some(value.round() as u64);
    Some(Median {
        runs: values.len() as u64,
        value: finite(median(&values)?),
        interval: median_interval(&values).map(|interval| (finite(interval.low), finite(interval.high))),
    })
}

#[cfg(test)]
mod tests {
    use record::Check;

    use super::*;

    const SECOND: record::Nanos = 1_000_000_000;

    /// A fault with a new leader after `leader` seconds and `lost` operations.
    fn fault(leader: Option<u64>, lost: u64) -> FaultWindow {
        FaultWindow {
            kind: "kill".into(),
            label: "kill leader n1".into(),
            targets: Vec::new(),
            injecting: 0,
            injected: Some(0),
            healing: None,
            healed: None,
            lacks_heal: false,
            evidence: Vec::new(),
            recovery: Recovery {
                new_leader: leader.map(|seconds| seconds * SECOND),
                lost_operations: Some(lost),
                ..Recovery::default()
            },
        }
    }

    fn add(collection: &mut Collection, plan: &[&str], faults: &[FaultWindow], outcome: Outcome) {
        let verdict = Verdict {
            outcome,
            reason: "for a reason".into(),
            checks: vec![
                Check::new("fine", CheckStatus::Pass, "yes".into()),
                Check::new("lost_writes", CheckStatus::Violation, "one is gone".into()),
            ],
        };
        collection.add(Ended {
            scenario: 0,
            folder: "1".into(),
            seed: 1,
            command: Vec::new(),
            took: Duration::from_secs(1),
            verdict: &verdict,
            measured: None,
            plan: plan.iter().map(ToString::to_string).collect(),
            faults,
        });
    }

    fn collection() -> Collection {
        Collection::new("s".into(), &["s".into()], 9, Vec::new(), String::new())
    }

    #[test]
    fn each_run_contributes_one_value_to_the_median() {
        let mut collection = collection();
        for run in 1..=6 {
            let faults = [fault(Some(run), 10), fault(Some(run + 2), 5), fault(None, 1)];
            add(&mut collection, &["a", "b", "c"], &faults, Outcome::Pass);
        }
        let summary = &collection.suite().scenarios[0];
        let leader = summary.recovery.new_leader.unwrap();
        assert_eq!((leader.runs, leader.value), (6, Some(4 * SECOND + SECOND / 2)));
        assert_eq!(leader.interval, Some((Some(2 * SECOND), Some(7 * SECOND))));
        assert_eq!(summary.recovery.lost_operations.unwrap().value, Some(16));
        // No write was acknowledged after the faults, and the throughput was not measured.
        assert_eq!(summary.recovery.first_write.unwrap().value, None);
        assert_eq!(summary.recovery.throughput_back, None);
        let faults = &summary.faults;
        assert_eq!((faults.len(), faults[2].fault.as_str()), (3, "c"));
        assert_eq!(faults[0].recovery.new_leader.unwrap().value, Some(3 * SECOND + SECOND / 2));
        assert_eq!(faults[2].recovery.new_leader, None);
    }

    #[test]
    fn the_first_finding_is_one_that_has_decided() {
        let check = |name: &str, status| Check::new(name, status, String::new());
        let verdict = Verdict {
            outcome: Outcome::Liveness,
            reason: String::new(),
            checks: vec![
                check("linearizable", CheckStatus::NotPromised),
                check("nodes_serve", CheckStatus::Liveness),
            ],
        };
        let names = Vec::from_iter(findings(&verdict).into_iter().map(|finding| finding.check));
        assert_eq!(names, ["nodes_serve", "linearizable"]);
    }

    #[test]
    fn single_faults_are_reported_only_if_all_runs_had_the_same() {
        let mut collection = collection();
        add(&mut collection, &["a"], &[fault(Some(1), 1)], Outcome::Pass);
        add(&mut collection, &["b"], &[fault(Some(3), 3)], Outcome::Violation);
        // This run failed before its first fault.
        add(&mut collection, &[], &[], Outcome::Error);
        let suite = collection.suite();
        assert!(suite.scenarios[0].faults.is_empty());
        assert_eq!(suite.scenarios[0].recovery.new_leader.unwrap().value, Some(2 * SECOND));
        assert_eq!((suite.scenarios[0].runs(), suite.scenarios[0].passed()), (3, 1));
        assert_eq!(suite.worst(), Outcome::Violation);
        assert_eq!(suite.runs[1].number, 2);
        assert_eq!(suite.runs[1].findings.len(), 1);
    }
}
