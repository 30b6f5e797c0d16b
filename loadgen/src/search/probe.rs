//! Probes, and the criteria that they must meet.

use std::future::Future;
use std::path::PathBuf;
use std::time::Duration;

use engine::window_medians;
use record::statistics::theil_sen;
use record::{Percentiles, ThresholdResult, ThresholdVerdict};
pub(crate) use reports::ProbeVerdict;
use serde::{Serialize, Serializer};

use crate::threshold::{Aggregation, Evidence, MetricKind, Query, Sample, Threshold, evaluate};

/// Minimum share of the planned operations that must complete within the measured time.
pub(crate) const ACHIEVED_SHARE_MIN: f64 = 0.98;

/// Growth of the backlog, relative to the planned rate, that is still attributed to random variation.
pub(crate) const GROWTH_SHARE_MAX: f64 = 0.005;

/// Runs probes against a store or a simulation.
pub(crate) trait Prober {
    /// The error of a failed probe.
    type Error;

    /// Runs Poisson arrivals at `rate` operations per second: a warm-up, `length` of measurement, and a drain. No
    /// operation is in flight when this completes.
    fn probe(&mut self, rate: f64, length: Duration) -> impl Future<Output = Result<Probe, Self::Error>>;
}

/// The measurements of a probe.
#[derive(Debug)]
pub(crate) struct Probe {
    /// Operations planned within the measured time.
    pub planned: u64,
    /// Operations completed within the measured time, whenever they were planned. In a steady state, this equals
    /// `planned`.
    pub answered: u64,
    /// Successful operations per second, as in the record of a run.
    pub achieved_rate: f64,
    /// Planned operations that failed.
    pub errors: u64,
    /// The measured time.
    pub length: Duration,
    /// Response times of successful operations.
    pub latency: Percentiles,
    /// Backlog over time: seconds since the start of the measurement, and the number of due operations that have not
    /// completed. At least twenty samples.
    pub backlog: Vec<(f64, f64)>,
    /// The reason if the generator was the limit. Operations that pile up to the limit in flight are not its fault;
    /// they count in `answered` and `backlog`.
    pub generator_bound: Option<String>,
    /// Evidence for thresholds.
    pub evidence: Box<dyn Evidence>,
    /// Directory of the run's record, if kept.
    pub folder: Option<PathBuf>,
}

/// Pass criteria of a probe.
#[derive(Debug, Clone)]
pub(crate) struct Limits {
    pub objectives: Vec<Threshold>,
    /// Maximum share of failed operations.
    pub errors_max: f64,
}

/// A verdict with its reasons.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Judgement {
    pub verdict: ProbeVerdict,
    /// Why the probe did not pass, one sentence each.
    pub reasons: Vec<String>,
    /// The result of each objective.
    pub objectives: Vec<ThresholdResult>,
}

/// The purpose of a probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Purpose {
    /// The first probe, far below the guess.
    Baseline,
    /// Doubles the rate.
    Climb,
    /// Halves the rate because the first probe failed.
    Descend,
    /// Bisects the gap.
    Bisect,
    /// Repeats an inconclusive probe with a greater length.
    Repeat,
    /// Checks at the baseline rate whether the store has recovered.
    Recovery,
    /// Repeats the highest passing rate.
    Confirm,
    /// Repeats the failed rate above the highest passing rate.
    ConfirmLimit,
    /// Runs at 90 % of the result, the rate to quote as sustained.
    Sustained,
    /// A point of a sweep.
    Sweep,
}

/// A probe in the result.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct ProbeRecord {
    pub purpose: Purpose,
    /// Planned operations per second.
    pub rate: f64,
    /// The measured time in seconds.
    pub seconds: f64,
    /// Operations planned in that time.
    pub planned: u64,
    /// Successful operations per second, without the drain.
    pub achieved_rate: f64,
    /// Planned operations that failed.
    pub errors: u64,
    /// Response times of successful operations.
    pub latency: Percentiles,
    pub verdict: ProbeVerdict,
    /// Why the probe did not pass.
    pub reasons: Vec<String>,
    /// The result of each objective.
    pub objectives: Vec<ThresholdResult>,
    /// Directory of the probe's record.
    #[serde(skip_serializing_if = "Option::is_none", serialize_with = "as_text")]
    pub folder: Option<PathBuf>,
}

/// Lossy, because JSON strings are Unicode, but file names may not be.
fn as_text<S: Serializer>(path: &Option<PathBuf>, serializer: S) -> Result<S::Ok, S::Error> {
    let text = path.as_ref().map(|path| path.to_string_lossy());
    text.serialize(serializer)
}

impl ProbeRecord {
    /// Whether the probe is undecided because a confidence interval has no upper bound: the slow values came in too few bursts to tell how
    /// frequent they are. A longer probe sees more of them.
    pub(super) fn has_open_interval(&self) -> bool {
        let is_open = |result: &ThresholdResult| {
            let has_no_end = result.interval.is_some_and(|(_, high)| high.is_none());
            result.verdict == ThresholdVerdict::Inconclusive && has_no_end
        };
        self.verdict == ProbeVerdict::Marginal && self.objectives.iter().any(is_open)
    }

    pub(super) fn new(purpose: Purpose, rate: f64, probe: Probe, limits: &Limits) -> ProbeRecord {
        let judgement = judge(&probe, limits);
        ProbeRecord {
            purpose,
            rate,
            seconds: probe.length.as_secs_f64(),
            planned: probe.planned,
            achieved_rate: probe.achieved_rate,
            errors: probe.errors,
            latency: probe.latency,
            verdict: judgement.verdict,
            reasons: judgement.reasons,
            objectives: judgement.objectives,
            folder: probe.folder,
        }
    }
}

/// Decides whether a probe passes. The generator must have kept up, at least [`ACHIEVED_SHARE_MIN`] of the planned
/// operations must complete in time, the error rate must be within its limit, the backlog must not grow, and each
/// objective must hold over its whole 95 % confidence interval, or for every operation.
pub(crate) fn judge(probe: &Probe, limits: &Limits) -> Judgement {
    let objectives: Vec<ThresholdResult> =
        limits.objectives.iter().map(|objective| evaluate(objective, probe.evidence.as_ref())).collect();
    let (verdict, reasons) = match &probe.generator_bound {
        Some(reason) => (ProbeVerdict::GeneratorBound, vec![reason.clone()]),
        None if probe.planned == 0 => {
            let reason = "no operation was planned: the rate is too low for the probe length";
            (ProbeVerdict::TooThin, vec![reason.to_owned()])
        }
        None => worst_verdict(probe, limits, &objectives),
    };
    Judgement { verdict, reasons, objectives }
}

/// The worst verdict that applies, and its reasons.
fn worst_verdict(
    probe: &Probe,
    limits: &Limits,
    objectives: &[ThresholdResult],
) -> (ProbeVerdict, Vec<String>) {
    let mut failures = Vec::new();
    failures.extend(low_throughput(probe));
    failures.extend(too_many_errors(probe, limits.errors_max));
    failures.extend(growing_backlog(probe));
    let (mut thin, mut marginal) = (Vec::new(), Vec::new());
    for (objective, result) in limits.objectives.iter().zip(objectives) {
        let reasons = match result.verdict {
            ThresholdVerdict::Pass => continue,
            ThresholdVerdict::Fail if is_thin(objective, result, probe) => &mut thin,
            ThresholdVerdict::Fail => &mut failures,
            // Dependent values, as under drift, widen the interval beyond every measured value.
            ThresholdVerdict::Inconclusive if slowest_operation_meets(objective, probe) => continue,
            ThresholdVerdict::Inconclusive => &mut marginal,
        };
        reasons.push(result.reason.clone());
    }
    [(ProbeVerdict::Failed, failures), (ProbeVerdict::TooThin, thin), (ProbeVerdict::Marginal, marginal)]
        .into_iter()
        .find(|(_, reasons)| !reasons.is_empty())
        .unwrap_or((ProbeVerdict::Passed, Vec::new()))
}

/// Minimum number of operations to evaluate an objective, if it is on a percentile.
pub(super) fn operations_needed(objective: &Threshold) -> Option<u64> {
    match objective.aggregation {
        Aggregation::Percentile(percentile) => Some(percentile.values_needed()),
        _ => None,
    }
}

/// Whether an objective failed only because too little was measured.
fn is_thin(objective: &Threshold, result: &ThresholdResult, probe: &Probe) -> bool {
    if result.measured.is_some() {
        return false;
    }
    let query = Query {
        metric: objective.selector.metric,
        operation: objective.selector.operation,
        outcome: objective.selector.outcome,
        endpoint: objective.selector.endpoint.as_deref(),
        within: None,
    };
    // With `over`, each window has a share of the operations.
    let part = objective
        .over
        .map_or(1.0, |over| (over.as_secs_f64() / probe.length.as_secs_f64().max(1e-9)).min(1.0));
    let needed = operations_needed(objective).unwrap_or(1) as f64;
    let is_enough = |sample: Sample| sample.total.max(sample.histogram.len()) as f64 * part >= needed;
    match query.metric.kind() {
        // With enough operations, an infinite value is a failure.
        MetricKind::Latency => !probe.evidence.latencies(&query).is_ok_and(is_enough),
        MetricKind::Tally => true,
        MetricKind::Outages => probe.evidence.outages(&query).is_err(),
    }
}

/// Whether an upper limit of a percentile holds even for the slowest operation.
fn slowest_operation_meets(objective: &Threshold, probe: &Probe) -> bool {
    let of_maximum = Threshold { aggregation: Aggregation::Max, ..objective.clone() };
    operations_needed(objective).is_some()
        && objective.comparison.wants_little()
        && evaluate(&of_maximum, probe.evidence.as_ref()).verdict == ThresholdVerdict::Pass
}

fn low_throughput(probe: &Probe) -> Option<String> {
    let share = probe.answered as f64 / probe.planned.max(1) as f64;
    (share < ACHIEVED_SHARE_MIN).then(|| {
        format!(
            "only {:.1} % of the {} planned operations completed in time (minimum {:.0} %)",
            share * 100.0,
            probe.planned,
            ACHIEVED_SHARE_MIN * 100.0
        )
    })
}

fn too_many_errors(probe: &Probe, errors_max: f64) -> Option<String> {
    let share = probe.errors as f64 / probe.planned.max(1) as f64;
    (share > errors_max).then(|| {
        format!(
            "{} of {} operations ({:.3} %) failed (limit {:.3} %)",
            probe.errors,
            probe.planned,
            share * 100.0,
            errors_max * 100.0
        )
    })
}

fn growing_backlog(probe: &Probe) -> Option<String> {
    let growth = backlog_growth(&probe.backlog)?;
    let rate = probe.planned as f64 / probe.length.as_secs_f64().max(1e-9);
    (growth > GROWTH_SHARE_MAX * rate).then(|| format!("the backlog grew by {growth:.0}/s"))
}

/// Significant growth of a backlog in operations per second: the Theil-Sen slope through the medians of twenty windows,
/// if its 95 % confidence interval is above zero. Points are (seconds, operations).
pub(crate) fn backlog_growth(points: &[(f64, f64)]) -> Option<f64> {
    let slope = theil_sen(&window_medians(points))?;
    (slope.interval?.low > 0.0).then_some(slope.estimate)
}
