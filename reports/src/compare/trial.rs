//! One run, reduced to one number per metric.

use std::collections::BTreeMap;
use std::fmt;

use record::format::count;
use record::statistic::{self, Better, Output, Point, STATISTICS, Source, Statistic};
use record::{
    ErrorCounts, Load, LoadVerdict, Measure, OperationLoad, Outcome, Percentiles, Resources, Run,
    ThresholdUnit, Verdict,
};
use serde::Serialize;
use thiserror::Error;

/// A metric to compare, from the statistics registry. Times are in nanoseconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(into = "String")]
pub enum Metric {
    /// A number of the whole run, by its name in the registry.
    Run(&'static str),
    /// A latency percentile in whole thousandths (990 for p99), of all successful operations.
    Latency(Measure, u16),
    /// Any other latency of the successful operations, such as the mean or p99.99, by its name in the registry.
    OtherLatency(Measure, &'static str),
}

/// Times in [`record::Recovery`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Recovered {
    /// Time from a fault to a new leader.
    NewLeader,
    /// Time from a fault to the next acknowledged write.
    FirstWrite,
    /// The longest time without an acknowledged write.
    WriteGap,
    /// Time from a fault until throughput is back at 90 % of its level before.
    ThroughputBack,
}

/// Metrics with a name in code.
#[expect(non_upper_case_globals, non_snake_case, reason = "they read as variants do")]
impl Metric {
    /// Successful operations per second within the measured time, without the drain.
    pub const Throughput: Metric = Metric::Run("throughput");
    /// CPU time of the generator's process per successful operation.
    pub const ClientCpu: Metric = Metric::Run("client_cpu");
    /// CPU time of all local nodes together per successful operation.
    pub const ServerCpu: Metric = Metric::Run("server_cpu");

    /// Median recovery time over the faults of a run; of write gaps, the longest.
    pub const fn Recovery(what: Recovered) -> Metric {
        Metric::Run(match what {
            Recovered::NewLeader => "new_leader",
            Recovered::FirstWrite => "first_write",
            Recovered::WriteGap => "write_gap",
            Recovered::ThroughputBack => "throughput_back",
        })
    }
}

impl Metric {
    /// All metrics in display order: throughput, latency, cost.
    pub fn all() -> Vec<Metric> {
        let mut runs = statistic::of_runs(Output::Compare).map(|statistic| Metric::Run(statistic.name));
        let latencies = [Measure::Response, Measure::Service].into_iter().flat_map(|measure| {
            let points = statistic::latencies(Output::Compare);
            points.map(move |(statistic, point)| Metric::latency(measure, statistic, point))
        });
        let first = runs.next();
        first.into_iter().chain(latencies).chain(runs).collect()
    }

    /// The metric of a latency statistic.
    pub(super) fn latency(measure: Measure, statistic: &Statistic, point: Point) -> Metric {
        match point {
            Point::Percentile(millionths) if millionths.is_multiple_of(1000) => {
                Metric::Latency(measure, (millionths / 1000) as u16)
            }
            _ => Metric::OtherLatency(measure, statistic.name),
        }
    }

    /// Whether higher is better.
    pub fn wants_much(self) -> bool {
        self.statistic().is_some_and(|statistic| statistic.better == Better::Higher)
    }

    /// The unit of the metric's values.
    pub fn unit(self) -> ThresholdUnit {
        self.statistic().map_or(ThresholdUnit::Nanoseconds, |statistic| statistic.unit)
    }

    /// Whether a valid run can have an infinite value: a cluster that never recovered from a fault.
    pub(super) fn may_be_infinite(self) -> bool {
        self.statistic().is_some_and(|statistic| matches!(statistic.source, Source::Faults(_)))
    }

    /// The metric's entry in the registry, if it has the name of one.
    fn statistic(self) -> Option<&'static Statistic> {
        let (Metric::Run(name) | Metric::OtherLatency(_, name)) = self else {
            return None;
        };
        STATISTICS.iter().find(|statistic| statistic.name == name)
    }
}

impl fmt::Display for Metric {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let label = |name| self.statistic().map_or(name, |statistic| statistic.label);
        match *self {
            Metric::Run(name) => f.pad(label(name)),
            Metric::Latency(measure, thousandths) => {
                let percentile = f64::from(thousandths) / 10.0;
                f.pad(&format!("{} p{percentile}", measure.as_str()))
            }
            Metric::OtherLatency(measure, name) => f.pad(&format!("{} {}", measure.as_str(), label(name))),
        }
    }
}

impl From<Metric> for String {
    fn from(metric: Metric) -> String {
        metric.to_string()
    }
}

/// The data of one run that a comparison uses.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Trial {
    /// Name of the run in messages, for example its directory.
    pub label: String,
    /// Values of the metrics that the run supports.
    pub metrics: BTreeMap<Metric, f64>,
    /// 95 % intervals within the run, if it is long enough. They do not include run-to-run noise.
    pub within_run: BTreeMap<Metric, (f64, f64)>,
    /// Problems with the run, one sentence each.
    pub warnings: Vec<String>,
    /// Problems that make the run useless for a verdict about its target.
    pub doubts: Vec<Doubt>,
}

/// Why a run does not describe its target. The text names the run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Doubt {
    /// The generator was the limit.
    GeneratorBound(String),
    /// The run did not reach a steady state, was too short, or had too many failures.
    Invalid(String),
    /// The target returned values that were never written.
    Damaged(String),
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Doubt::GeneratorBound(reason) | Doubt::Invalid(reason) | Doubt::Damaged(reason)) = self;
        f.write_str(reason)
    }
}

/// The run has no performance numbers.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{label} holds no load numbers (load.json): only finished load runs can be compared")]
pub struct TrialError {
    label: String,
}

/// The share of the operations that did not succeed.
pub(crate) const ERROR_RATE: Metric = Metric::Run("error_rate");

/// Failure rate above which there is a warning: failing fast improves the latency of the rest.
pub(crate) const FAILED_SHARE_MAX: f64 = 0.001;

impl Trial {
    /// Takes the numbers from a record.
    pub fn of(label: &str, run: &Run) -> Result<Trial, TrialError> {
        let load = run.load.as_ref().ok_or_else(|| TrialError { label: label.to_owned() })?;
        let doubts = match &run.verdict {
            None => doubts(label, load),
            Some(verdict) => doubts_under_faults(label, load, verdict),
        };
        let mut trial = Trial {
            label: label.to_owned(),
            warnings: warnings(label, load, &doubts),
            doubts,
            ..Trial::default()
        };
        trial.add_run_metrics(run);
        match all_operations(load) {
            Some(total) => {
                trial.add_latencies(Measure::Response, total.response.as_ref());
                trial.add_latencies(Measure::Service, total.service.as_ref());
            }
            None => trial.warnings.push(format!(
                "{label}: latency was skipped, because the run has none for all operations together"
            )),
        }
        Ok(trial)
    }

    /// Adds the nodes' resource usage, for a run that was read without it.
    pub fn with_resources(mut self, resources: Option<&Resources>) -> Trial {
        self.add_run_metrics(&Run { resources: resources.cloned(), ..Run::default() });
        self
    }

    fn add_run_metrics(&mut self, run: &Run) {
        let statistics = statistic::of_runs(Output::Compare);
        self.metrics.extend(
            statistics.filter_map(|statistic| Some((Metric::Run(statistic.name), statistic.of(run)?))),
        );
    }

    fn add_latencies(&mut self, measure: Measure, latencies: Option<&Percentiles>) {
        let Some(latencies) = latencies else { return };
        for (statistic, point) in statistic::latencies(Output::Compare) {
            let metric = Metric::latency(measure, statistic, point);
            if let Some(value) = latencies.at(point) {
                self.metrics.insert(metric, value as f64);
            }
            if let Some((low, high)) = latencies.interval(point) {
                self.within_run.insert(metric, (low as f64, high as f64));
            }
        }
    }
}

/// The totals of all operations; older records only have them for a single kind of operation.
pub(crate) fn all_operations(load: &Load) -> Option<&OperationLoad> {
    let mut operations = load.operations.values();
    match (&load.total, operations.next(), operations.next()) {
        (Some(total), _, _) => Some(total),
        (None, Some(only), None) => Some(only),
        _ => None,
    }
}

fn warnings(label: &str, load: &Load, doubts: &[Doubt]) -> Vec<String> {
    // Neither verdict makes the run unusable: overload is a result, and noise shows up as variation between trials.
    let warning = match &load.verdict {
        LoadVerdict::Overloaded(because) => Some(format!("{label} was overloaded: {because}")),
        LoadVerdict::Noisy(because) => Some(format!("{label} was noisy: {because}")),
        _ => None,
    };
    warning.into_iter().chain(doubts.iter().map(Doubt::to_string)).collect()
}

/// In a run of `chaos`, failures and waiting are expected.
fn doubts_under_faults(label: &str, load: &Load, verdict: &Verdict) -> Vec<Doubt> {
    let mut doubts = doubts(label, load);
    doubts.retain(|doubt| matches!(doubt, Doubt::GeneratorBound(_)));
    if matches!(verdict.outcome, Outcome::Inconclusive | Outcome::Error) {
        let (outcome, reason) = (verdict.outcome.name(), verdict.reason.lines().next().unwrap_or_default());
        doubts.push(Doubt::Invalid(format!("{label} has the verdict {outcome}: {reason}")));
    }
    doubts
}

fn doubts(label: &str, load: &Load) -> Vec<Doubt> {
    let mut doubts = Vec::new();
    match &load.verdict {
        LoadVerdict::Valid | LoadVerdict::Overloaded(_) | LoadVerdict::Noisy(_) => {}
        LoadVerdict::GeneratorBound(because) => doubts
            .push(Doubt::GeneratorBound(format!("{label} was limited by the load generator: {because}"))),
        LoadVerdict::Unsteady(because) => {
            doubts.push(Doubt::Invalid(format!("{label} never reached a steady state: {because}")));
        }
        LoadVerdict::TooThin(because) => {
            doubts.push(Doubt::Invalid(format!("{label} is too thin: {because}")));
        }
    }
    let not_ok = load.counts.total() - load.counts.ok;
    if not_ok as f64 > load.counts.total() as f64 * FAILED_SHARE_MAX {
        let errors = ErrorCounts::of(load.operations.values()).lines();
        let error = errors.first().map_or_else(String::new, |line| format!("; {line}"));
        doubts.push(Doubt::Invalid(format!(
            "{label}: {not_ok} of {} did not succeed; latencies cover only the others{error}",
            count(load.counts.total(), "operation")
        )));
    }
    if load.integrity_errors > 0 {
        doubts.push(Doubt::Damaged(format!(
            "{label} returned {}",
            count(load.integrity_errors, "damaged value")
        )));
    }
    doubts
}
