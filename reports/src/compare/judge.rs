//! Computes the verdict of a comparison.

use std::collections::BTreeMap;

use record::format::count;
use record::statistics::{Interval, holm, mann_whitney, median, ratio, smallest_p};
use serde::Serialize;

use super::trial::{Doubt, ERROR_RATE, FAILED_SHARE_MAX, Metric, Trial};

/// Significance level for all metrics together.
pub const ALPHA: f64 = 0.05;

/// Relative changes up to this size are noise, even if significant (as in criterion and rlt).
pub const NOISE: f64 = 0.01;

/// An error rate that no variation between runs without errors explains.
const ERROR_RATE_CERTAIN: f64 = 10.0 * FAILED_SHARE_MAX;

/// Upper limit of the recommended number of trials per side.
const TRIALS_NEEDED_MAX: usize = 20;

/// Result for one metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    /// Significantly better, by more than noise.
    Improved,
    /// Significantly worse, by more than noise.
    Regressed,
    /// The interval excludes a change beyond noise.
    Unchanged,
    /// A change beyond noise is neither shown nor excluded. The interval of the ratio limits its size.
    Undecided,
}

/// Result for all metrics together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum ComparisonVerdict {
    /// Some metrics improved, none regressed.
    Improved,
    /// Some metrics regressed, none improved.
    Regressed,
    /// All metrics are unchanged.
    Unchanged,
    /// Some improved and some regressed.
    Mixed,
    /// Some metrics are undecided, and none changed.
    Undecided,
    /// The sides have different conditions, or no metric in common.
    NotComparable,
}

impl ComparisonVerdict {
    /// Whether any metric regressed.
    pub fn is_regression(self) -> bool {
        matches!(self, ComparisonVerdict::Regressed | ComparisonVerdict::Mixed)
    }
}

/// Comparison of one metric.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct MetricComparison {
    pub metric: Metric,
    /// Median of the baseline trials.
    pub base: f64,
    /// Median of the new trials.
    pub new: f64,
    /// Hodges-Lehmann ratio of new to base; ratio of the medians if a run completed no operation.
    pub ratio: f64,
    /// 95 % interval of the ratio; absent with too few trials, or if a run completed no operation.
    pub interval: Option<Interval>,
    /// Two-sided p value of the Mann-Whitney test.
    pub p: f64,
    /// `p` after Holm's correction over all metrics.
    pub p_adjusted: f64,
    /// The result.
    pub change: Change,
}

/// Comparison of two sets of runs.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Comparison {
    /// Result for all metrics together.
    pub verdict: ComparisonVerdict,
    /// The metrics that all trials have.
    pub metrics: Vec<MetricComparison>,
    /// Number of baseline and new trials.
    pub trials: (usize, usize),
    /// Warnings for the reader, one sentence each.
    pub notes: Vec<String>,
}

impl Comparison {
    /// Whether a regression of any metric is neither shown nor ruled out.
    pub fn has_undecided(&self) -> bool {
        self.metrics.iter().any(|metric| metric.change == Change::Undecided)
    }
}

/// Compares two sides. Relative changes up to `noise` are ignored. The caller ensures that both have the same conditions
/// ([`super::differences`]).
pub fn compare(base: &[Trial], new: &[Trial], noise: f64) -> Comparison {
    let mut notes: Vec<String> = base.iter().chain(new).flat_map(|trial| trial.warnings.clone()).collect();
    let (dead_base, dead_new) = (is_dead(base), is_dead(new));
    for (dead, side) in [(dead_base, "first"), (dead_new, "second")] {
        if dead {
            notes.push(format!("no operation succeeded in any run of the {side} side"));
        }
    }
    // If only one side completed no operations, no test is needed.
    let certain = dead_base != dead_new;
    let mut metrics: Vec<MetricComparison> = Vec::new();
    for metric in Metric::all() {
        match values(metric, base).zip(values(metric, new)) {
            Some(_) if dead_base && dead_new => {}
            // So few errors are no result, and each further metric makes the others harder to decide.
            Some((old, now)) if metric == ERROR_RATE && old.iter().chain(&now).all(is_error_free) => {}
            Some((old, now)) => metrics.extend(compare_metric(metric, &old, &now)),
            None => notes.extend(left_out(metric, base, new)),
        }
    }
    let has = |percentile| {
        metrics.iter().any(|one| matches!(one.metric, Metric::Latency(_, own) if own == percentile))
    };
    if has(500) && !has(990) {
        notes.push("tail latency was not compared: use longer runs, which have a p99".to_owned());
    }
    let adjusted = holm(&metrics.iter().map(|metric| metric.p).collect::<Vec<f64>>());
    // The corrected p of complete separation. If that is not significant, no result can be.
    let decidable = smallest_p(base.len(), new.len()) * metrics.len() as f64 <= ALPHA;
    for (metric, p_adjusted) in metrics.iter_mut().zip(adjusted) {
        metric.p_adjusted = p_adjusted;
        metric.change = if metric.metric == ERROR_RATE && !certain {
            change_of_errors(metric, noise, base, new)
        } else if decidable || certain {
            after_doubts(change(metric, noise, certain), base, new)
        } else {
            Change::Undecided
        };
    }
    if !decidable && !certain && !metrics.is_empty() {
        notes.push(too_few(base, new, metrics.len()));
    }
    Comparison { verdict: overall(&metrics), metrics, trials: (base.len(), new.len()), notes }
}

/// Trials per side needed for a significant change with this number of metrics.
pub fn trials_needed(metrics: usize) -> usize {
    let enough = |trials: &usize| smallest_p(*trials, *trials) * metrics as f64 <= ALPHA;
    (2..TRIALS_NEEDED_MAX).find(enough).unwrap_or(TRIALS_NEEDED_MAX)
}

/// Whether no operation succeeded in any trial.
fn is_dead(trials: &[Trial]) -> bool {
    !trials.is_empty() && trials.iter().all(has_no_throughput)
}

fn has_no_throughput(trial: &Trial) -> bool {
    trial.metrics.get(&Metric::Throughput) == Some(&0.0)
}

/// The values of a metric; `None` unless all trials have a usable one. If no operation succeeded, throughput is zero and
/// latency infinite: the worst values, not missing ones.
pub fn values(metric: Metric, trials: &[Trial]) -> Option<Vec<f64>> {
    let usable = |value: &f64| match metric {
        metric if metric.wants_much() => value.is_finite(),
        ERROR_RATE => value.is_finite(),
        // Recovery times may be zero (no disruption) or infinite (no recovery).
        metric if metric.may_be_infinite() => !value.is_nan(),
        _ => *value > 0.0 && value.is_finite(),
    };
    let value = |trial: &Trial| match (metric, trial.metrics.get(&metric)) {
        (Metric::Latency(..) | Metric::OtherLatency(..), None) if has_no_throughput(trial) => {
            Some(f64::INFINITY)
        }
        (_, value) => value.copied().filter(usable),
    };
    let values: Option<Vec<f64>> = trials.iter().map(value).collect();
    values.filter(|values| !values.is_empty())
}

fn compare_metric(metric: Metric, base: &[f64], new: &[f64]) -> Option<MetricComparison> {
    let p = mann_whitney(base, new)?.p;
    let (old, now) = (median(base)?, median(new)?);
    let shift = ratio(base, new);
    Some(MetricComparison {
        metric,
        base: old,
        new: now,
        // With zero or infinite values, only ranks and medians are meaningful.
        ratio: match &shift {
            Some(shift) => shift.estimate,
            None if old == now => 1.0,
            None => now / old,
        },
        interval: shift.and_then(|shift| shift.interval),
        p,
        p_adjusted: p,
        change: Change::Undecided,
    })
}

fn change(metric: &MetricComparison, noise: f64, certain: bool) -> Change {
    // The reciprocal makes the threshold symmetric on a log scale.
    let (least, most) = (1.0 / (1.0 + noise), 1.0 + noise);
    let Interval { low, high } =
        metric.interval.unwrap_or(Interval { low: metric.ratio, high: metric.ratio });
    let is_significant = certain || metric.p_adjusted <= ALPHA;
    match (low > most, high < least) {
        (false, false) if metric.interval.is_some() && low >= least && high <= most => Change::Unchanged,
        (larger, smaller) if is_significant && (larger || smaller) => {
            if larger == metric.metric.wants_much() { Change::Improved } else { Change::Regressed }
        }
        _ => Change::Undecided,
    }
}

fn is_error_free(rate: &f64) -> bool {
    *rate <= FAILED_SHARE_MAX
}

/// Errors make a run invalid, but here they are the result. If one side has none, and the other has plenty in every run, no test is needed.
fn change_of_errors(metric: &MetricComparison, noise: f64, base: &[Trial], new: &[Trial]) -> Change {
    let [base, new] = [base, new].map(|trials| values(ERROR_RATE, trials).unwrap_or_default());
    let only_first_fails = |first: &[f64], second: &[f64]| {
        first.iter().all(|rate| *rate >= ERROR_RATE_CERTAIN) && second.iter().all(is_error_free)
    };
    if only_first_fails(&new, &base) {
        Change::Regressed
    } else if only_first_fails(&base, &new) {
        Change::Improved
    } else {
        change(metric, noise, false)
    }
}

/// Drops results that invalid runs cannot support. If the generator was the limit, the store may be faster than measured:
/// that side can be shown to be better, but not worse.
fn after_doubts(change: Change, base: &[Trial], new: &[Trial]) -> Change {
    let any = |trials: &[Trial], matches: fn(&Doubt) -> bool| {
        trials.iter().flat_map(|trial| &trial.doubts).any(matches)
    };
    let generator_bound = |trials| any(trials, |doubt| matches!(doubt, Doubt::GeneratorBound(_)));
    let invalid = |trials| any(trials, |doubt| !matches!(doubt, Doubt::GeneratorBound(_)));
    let supported = match change {
        _ if invalid(base) || invalid(new) => false,
        Change::Improved => !generator_bound(base),
        Change::Regressed => !generator_bound(new),
        Change::Unchanged => !generator_bound(base) && !generator_bound(new),
        Change::Undecided => true,
    };
    if supported { change } else { Change::Undecided }
}

fn overall(metrics: &[MetricComparison]) -> ComparisonVerdict {
    let any = |change| metrics.iter().any(|metric| metric.change == change);
    match (any(Change::Improved), any(Change::Regressed)) {
        _ if metrics.is_empty() => ComparisonVerdict::NotComparable,
        (true, true) => ComparisonVerdict::Mixed,
        (true, false) => ComparisonVerdict::Improved,
        (false, true) => ComparisonVerdict::Regressed,
        (false, false) if any(Change::Undecided) => ComparisonVerdict::Undecided,
        (false, false) => ComparisonVerdict::Unchanged,
    }
}

/// Explains why a metric is not compared, if any trial has it.
fn left_out(metric: Metric, base: &[Trial], new: &[Trial]) -> Option<String> {
    let has = |trial: &&Trial| trial.metrics.contains_key(&metric);
    let with = base.iter().chain(new).filter(has).count();
    let all = base.len() + new.len();
    (with > 0).then(|| {
        if with == all {
            format!("{metric} was skipped: it is zero in some runs")
        } else {
            format!("{metric} was skipped: only {with} of {all} runs have it")
        }
    })
}

fn too_few(base: &[Trial], new: &[Trial], metrics: usize) -> String {
    let needed = trials_needed(metrics);
    match (base, new) {
        ([base], [new]) => {
            let differs = |(metric, a): (&Metric, &(f64, f64))| {
                let b = new.within_run.get(metric)?;
                (a.1 < b.0 || b.1 < a.0).then(|| metric.to_string())
            };
            let within: &BTreeMap<Metric, (f64, f64)> = &base.within_run;
            let differing: Vec<String> = within.iter().filter_map(differs).collect();
            let differing = if differing.is_empty() {
                String::new()
            } else {
                format!(" (within the runs, {} differ)", differing.join(", "))
            };
            format!("one run a side cannot show run-to-run noise{differing}; use at least {needed} a side")
        }
        _ => format!(
            "{} and {} are too few for {}: use at least {needed} a side",
            base.len(),
            count(new.len(), "run"),
            count(metrics, "metric")
        ),
    }
}
