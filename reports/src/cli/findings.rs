//! What fails a comparison although no metric is shown to have regressed: wrong or missing values, failed thresholds, and results that are
//! too bad to pass for lack of proof.

use std::fmt;

use record::format::{count, printable, quantity};
use record::{Load, LoopKind, ThresholdResult, ThresholdUnit};

use super::sides::{RecordedRun, Sides};
use crate::compare::trial::{ERROR_RATE, FAILED_SHARE_MAX, all_operations};
use crate::compare::{ALPHA, Change, Comparison, Metric, MetricComparison, Trial, values};
use crate::view::{reads, stores_nothing};

/// An undecided throughput or median latency does not pass if every new run is this many times as bad as every base run: with one run a
/// side, with two, and with more.
const CENTRAL_FACTORS: [f64; 3] = [5.0, 3.0, 1.5];
/// The same for tails, means, CPU and recovery times, in which one stall of the machine can dominate a run.
const VOLATILE_FACTORS: [f64; 3] = [f64::INFINITY, 10.0, 3.0];
/// The same for the share of errors or missed reads, if the counts are too high for chance.
const SHARE_FACTOR: f64 = 1.5;
/// The z-score from which two shares differ. It is high because failures come in bursts.
const SHARE_SCORE: f64 = 4.0;
/// One new run does not pass if it has this many times the errors of any base run.
const BURST_FACTOR: f64 = 5.0;

const ADVICE: &str = "To decide, use at least six valid runs a side, and longer ones";

/// The kinds of findings, most severe first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FindingKind {
    /// Reads returned values that were never written.
    Corrupt,
    /// Reads found nothing more often.
    MissingValues,
    /// A run has a verdict that the user does not accept.
    Invalid,
    /// A threshold does not hold.
    Failed,
    /// The new runs look worse, but do not prove it.
    NoConclusion,
}

/// A reason why a comparison does not pass.
#[derive(Debug)]
pub struct Finding {
    /// What was found.
    pub kind: FindingKind,
    pub(super) reason: String,
}

impl Finding {
    /// The finding that some of these runs fail, if any does.
    pub fn in_runs(
        kind: FindingKind,
        what: &str,
        runs: &[&RecordedRun],
        fails: impl Fn(&Load) -> bool,
    ) -> Option<Finding> {
        let failed = Vec::from_iter(runs.iter().filter(|run| run.run.load.as_ref().is_some_and(&fails)));
        let reason = format!(
            "{what} in {} of {}, first in {}",
            failed.len(),
            count(runs.len(), "run"),
            failed.first()?.label
        );
        Some(Finding { kind, reason: printable(&reason) })
    }

    pub(super) fn word(&self) -> &'static str {
        match self.kind {
            FindingKind::Corrupt => "Corrupt",
            FindingKind::MissingValues => "Missing values",
            FindingKind::Invalid => "Invalid",
            FindingKind::Failed => "Failed",
            FindingKind::NoConclusion => "No conclusion",
        }
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.word().to_uppercase(), self.reason)
    }
}

/// The corrupt values and failed thresholds of the runs under test. With `strict`, an undecided threshold fails too.
pub fn findings_in(tested: &[&RecordedRun], strict: bool) -> Vec<Finding> {
    let corrupt = Finding::in_runs(
        FindingKind::Corrupt,
        "the store returned values that were never written",
        tested,
        |load| load.integrity_errors > 0,
    );
    let loads = tested.iter().filter_map(|run| run.run.load.as_ref());
    let mut expressions =
        Vec::from_iter(loads.flat_map(|load| &load.thresholds).map(|result| &result.expression));
    expressions.sort();
    expressions.dedup();
    let failed = expressions.into_iter().filter_map(|expression| {
        let fails = |result: &ThresholdResult| {
            result.expression == *expression && result.verdict.counts_as_failure(strict)
        };
        let what = format!("the threshold `{expression}` does not hold");
        Finding::in_runs(FindingKind::Failed, &what, tested, |load| load.thresholds.iter().any(fails))
    });
    corrupt.into_iter().chain(failed).collect()
}

/// In what the new runs are worse than the base, beyond the regressions that `comparison` has found in their trials.
pub fn findings_between(
    sides: &Sides,
    comparison: &Comparison,
    trials: [&[Trial]; 2],
    noise: f64,
) -> Vec<Finding> {
    let mut reasons = Vec::new();
    if !comparison.verdict.is_regression() {
        reasons.extend(more_errors(sides).or_else(|| burst_of_errors(trials)));
        let undecided = comparison.metrics.iter().filter(|metric| metric.change == Change::Undecided);
        reasons.extend(
            undecided
                .filter_map(|metric| withdrawn(metric, noise).or_else(|| far_worse(metric.metric, trials))),
        );
        if reasons.is_empty() {
            reasons.extend(higher_mean(sides));
        }
    }
    let inconclusive = reasons.into_iter().map(|reason| Finding { kind: FindingKind::NoConclusion, reason });
    missing_values(sides).into_iter().chain(inconclusive).collect()
}

/// The reason for a metric that would have regressed if all runs were valid.
fn withdrawn(metric: &MetricComparison, noise: f64) -> Option<String> {
    let interval = metric.interval.filter(|_| metric.p_adjusted <= ALPHA)?;
    let worse_at_least = if metric.metric.wants_much() { interval.high.recip() } else { interval.low };
    (worse_at_least > 1.0 + noise).then(|| {
        format!("{} is significantly worse, but not all runs are valid: see the notes", metric.metric)
    })
}

fn far_worse(metric: Metric, [base, new]: [&[Trial]; 2]) -> Option<String> {
    let factors = match metric {
        Metric::Throughput | Metric::Latency(_, 500) => CENTRAL_FACTORS,
        ERROR_RATE | Metric::ClientCpu => return None,
        _ => VOLATILE_FACTORS,
    };
    let (base, new) = (values(metric, base)?, values(metric, new)?);
    let shown = |value| quantity(value, metric.unit());
    if metric.wants_much() {
        let [new, base] = gap(&new, &base, factors)?.map(shown);
        Some(format!("{metric} is at most {new} in the new runs, and at least {base} in the base. {ADVICE}"))
    } else {
        // No factor measures the distance from a recovery time of 0.
        let gap = gap(&base, &new, factors).filter(|[base, new]| *base > 0.0 || new.is_infinite())?;
        Some(rise(metric, gap.map(shown)))
    }
}

/// The mean shows stalls in runs that are too short for a p99.
fn higher_mean(sides: &Sides) -> Option<String> {
    let [base, new] = of_loads(sides, |load| {
        let all = all_operations(load)?;
        all.response.as_ref().or(all.service.as_ref())?.mean
    })?;
    let gap = gap(&base, &new, VOLATILE_FACTORS)?;
    Some(rise("mean latency", gap.map(|mean| quantity(mean, ThresholdUnit::Nanoseconds))))
}

fn more_errors(sides: &Sides) -> Option<String> {
    let [base, new] =
        of_loads(sides, |load| Some((load.counts.total() - load.counts.ok, load.counts.total())))?;
    // One stall of the machine fails all operations in flight, but hardly in three runs of one side.
    let is_telling =
        new.len() >= 3 || new.iter().all(|(failed, all)| *failed as f64 > *all as f64 * FAILED_SHARE_MAX);
    Some(rise(ERROR_RATE, higher_share(&base, &new).filter(|_| is_telling)?))
}

fn burst_of_errors(trials: [&[Trial]; 2]) -> Option<String> {
    let [base, new] = trials.map(|trials| values(ERROR_RATE, trials)?.into_iter().reduce(f64::max));
    let (base, new) = base.zip(new).filter(|(base, new)| *new > FAILED_SHARE_MAX.max(base * BURST_FACTOR))?;
    Some(format!(
        "{ERROR_RATE} is up to {} in the new runs, and at most {} in the base. {ADVICE}",
        percent(new),
        percent(base)
    ))
}

fn missing_values(sides: &Sides) -> Option<Finding> {
    if sides.new.iter().any(|run| stores_nothing(&run.run)) {
        return None;
    }
    let [base, new] = of_loads(sides, |load| Some(reads(load)))?;
    let [base, new] = higher_share(&base, &new).filter(|_| fill_keys_alike(sides))?;
    Some(Finding {
        kind: FindingKind::MissingValues,
        reason: format!(
            "at least {new} of the reads found nothing in the new runs, and at most {base} in the base. Look for lost writes and stale reads with `chaos run`"
        ),
    })
}

/// Whether all runs have a preload, or else write as many keys in the same time.
fn fill_keys_alike(sides: &Sides) -> bool {
    let setting =
        |run: &RecordedRun, name| Some(run.run.manifest.as_ref()?.configuration["load"][name].clone());
    let is_open = |run: &RecordedRun| run.run.load.as_ref().is_some_and(|load| load.kind != LoopKind::Closed);
    let is_as_long = |run| {
        ["warmup", "duration"].into_iter().all(|name| setting(run, name) == setting(&sides.base[0], name))
    };
    sides.all().all(|run| setting(run, "preload") == Some(true.into()))
        || sides.all().all(|run| is_open(run) && is_as_long(run))
}

/// A value of each base run and of each new one. `None` with runs of `chaos`, whose faults cause errors and stalls.
fn of_loads<T>(sides: &Sides, value: impl Fn(&Load) -> Option<T>) -> Option<[Vec<T>; 2]> {
    let of_run = |run: &RecordedRun| value(run.run.load.as_ref().filter(|_| run.run.verdict.is_none())?);
    let [base, new] = [&sides.base, &sides.new].map(|runs| runs.iter().map(of_run).collect::<Option<_>>());
    Some([base?, new?])
}

/// The highest share of the base and the lowest of the new runs, if these have a higher one. Each run has its part and its total.
fn higher_share(base: &[(u64, u64)], new: &[(u64, u64)]) -> Option<[String; 2]> {
    let shares =
        |runs: &[(u64, u64)]| Vec::from_iter(runs.iter().map(|(part, all)| *part as f64 / *all as f64));
    let sums = |runs: &[(u64, u64)]| {
        runs.iter().fold((0.0, 0.0), |sum, (part, all)| (sum.0 + *part as f64, sum.1 + *all as f64))
    };
    let ((base_part, base_all), (new_part, new_all)) = (sums(base), sums(new));
    let pooled = (base_part + new_part) / (base_all + new_all);
    let error = (pooled * (1.0 - pooled) * (base_all.recip() + new_all.recip())).sqrt();
    let is_significant = new_part / new_all - base_part / base_all > SHARE_SCORE * error;
    let gap = gap(&shares(base), &shares(new), [SHARE_FACTOR; 3]).filter(|_| is_significant)?;
    Some(gap.map(percent))
}

/// The highest of `low` and the lowest of `high`, if they are further apart than the factor for their number.
fn gap(low: &[f64], high: &[f64], factors: [f64; 3]) -> Option<[f64; 2]> {
    let factor = factors.into_iter().take(low.len().min(high.len())).next_back()?;
    let (low, high) = (low.iter().copied().reduce(f64::max)?, high.iter().copied().reduce(f64::min)?);
    (high > low * factor).then_some([low, high])
}

fn rise(what: impl fmt::Display, [base, new]: [String; 2]) -> String {
    format!("{what} is at least {new} in the new runs, and at most {base} in the base. {ADVICE}")
}

fn percent(share: f64) -> String {
    quantity(share, ThresholdUnit::Share)
}
