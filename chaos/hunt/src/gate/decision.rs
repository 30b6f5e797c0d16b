//! Whether the new build is worse, from pairs of trials, after any number of them.
//!
//! A pair gives the logarithm of the ratio of a figure, so what the machine does to both of its trials cancels. The mean of these has a
//! confidence sequence: an interval that holds after *every* pair at once, so that stopping at the first clear answer is no cheating. It
//! is that of the t-test with a normal mixture (Lai 1976; Wang and Ramdas 2023), which needs no variance in advance. It assumes that pairs
//! are independent and about normal. An outlier widens it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use record::Operation;
use serde::Serialize;

/// The chance to pass a figure that is at its limit is at most about half of this.
const ALPHA_OF_PASS: f64 = 0.1;
/// The chance to accuse a build that is no worse is at most about half of this for the CPU time, and the same for all latencies together.
const ALPHA_OF_FAILURE: f64 = 0.05;
/// The precision of the mixture. It makes the interval narrowest after about ten pairs.
const PRECISION: f64 = 0.5;
/// Trials may agree exactly because clocks and histograms round. That is no certainty.
const VARIANCE_MIN: f64 = 0.01 * 0.01;
/// If failures strike both builds alike, the first so many are all of the new one in 1 of 32 cases.
const FAILED_TRIALS_MIN: usize = 5;

/// A time that a trial measures.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(into = "String")]
pub enum Figure {
    /// Of all nodes, for one operation.
    Cpu,
    /// Each kind of operation has its own: that of a mix jumps between those of its kinds.
    Median(Operation),
    /// A busy machine only ever adds to a latency, so this shows a wait that the median hides.
    Minimum(Operation),
}

impl Figure {
    /// A build is worse only if its estimate is above this ratio.
    pub(super) fn tolerance(self) -> f64 {
        match self {
            Figure::Cpu => 1.1,
            Figure::Median(_) => 1.5,
            Figure::Minimum(_) => 1.3,
        }
    }

    /// A pass has ruled out this ratio.
    pub(super) fn limit(self) -> f64 {
        match self {
            Figure::Cpu => 1.2,
            Figure::Median(_) => 2.5,
            Figure::Minimum(_) => 2.0,
        }
    }
}

impl fmt::Display for Figure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Figure::Cpu => f.write_str("CPU time per operation"),
            Figure::Median(operation) => write!(f, "median latency of {operation}"),
            Figure::Minimum(operation) => write!(f, "minimum latency of {operation}"),
        }
    }
}

impl From<Figure> for String {
    fn from(figure: Figure) -> String {
        figure.to_string()
    }
}

/// The figures of a trial in nanoseconds; `None` for one that it has too few samples of.
pub(super) type Figures = BTreeMap<Figure, Option<f64>>;

/// A trial of the base and one of the new build, in turns. One that has failed has the reason instead of figures.
pub(super) type Pair = [Result<Figures, String>; 2];

/// The most severe last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Answer {
    Pass,
    Undecided,
    Worse,
}

/// What the pairs show of one figure. What they do not show yet is `None`.
#[derive(Debug, Clone, Serialize)]
pub struct Estimate {
    pub figure: Figure,
    pub answer: Answer,
    /// The pairs that have the figure.
    pub pairs: usize,
    /// Geometric means, in nanoseconds.
    pub base: Option<f64>,
    pub new: Option<f64>,
    /// The new build's divided by that of the base, and its confidence bounds.
    pub ratio: Option<f64>,
    pub at_least: Option<f64>,
    pub at_most: Option<f64>,
}

/// What the pairs so far show.
#[derive(Debug, Clone, Serialize)]
pub struct Speed {
    pub pairs: usize,
    pub figures: Vec<Estimate>,
    /// The reasons of the trials that have failed, of the base and of the new build.
    pub failed_trials: [Vec<String>; 2],
}

impl Speed {
    pub(super) fn of(pairs: &[Pair]) -> Speed {
        let measured = pairs.iter().flatten().flatten().flat_map(|figures| figures.keys().copied());
        let figures = BTreeSet::from_iter(measured.chain([Figure::Cpu]));
        let latencies = (figures.len() - 1) as f64;
        let estimate = |figure: Figure| {
            let value = |trial: &Result<Figures, String>| {
                let value = trial.as_ref().ok()?.get(&figure).copied().flatten();
                value.filter(|value| *value > 0.0).map(f64::ln)
            };
            let logs = Vec::from_iter(pairs.iter().filter_map(|[base, new]| value(base).zip(value(new))));
            let share = if figure == Figure::Cpu { 1.0 } else { latencies };
            Estimate::of(figure, &logs, ALPHA_OF_FAILURE / share)
        };
        let failed = |side: usize| Vec::from_iter(pairs.iter().filter_map(|pair| pair[side].clone().err()));
        Speed {
            pairs: pairs.len(),
            figures: figures.into_iter().map(estimate).collect(),
            failed_trials: [failed(0), failed(1)],
        }
    }

    /// A pair with a failed trial has no figures, so a build must not pass by failing whenever it is slow.
    pub(super) fn answer_of_failures(&self) -> Answer {
        match self.failed_trials.each_ref().map(Vec::len) {
            [0, new] if new >= FAILED_TRIALS_MIN => Answer::Worse,
            [base, new] if new > base + 1 => Answer::Undecided,
            _ => Answer::Pass,
        }
    }

    pub(super) fn answer(&self) -> Answer {
        self.figures.iter().map(|figure| figure.answer).fold(self.answer_of_failures(), Answer::max)
    }
}

impl Estimate {
    /// `logs` has the logarithms of the figure of each pair.
    fn of(figure: Figure, logs: &[(f64, f64)], alpha_of_failure: f64) -> Estimate {
        let (base, new): (Vec<f64>, Vec<f64>) = logs.iter().copied().unzip();
        let ratios = Vec::from_iter(logs.iter().map(|(base, new)| new - base));
        let ratio = mean(&ratios).map(f64::exp);
        let at_least = interval(&ratios, alpha_of_failure).map(|(low, _)| low.exp());
        // All intervals of the sequence hold at once, so the best one so far does.
        let highs = (1..=ratios.len()).filter_map(|pairs| interval(&ratios[..pairs], ALPHA_OF_PASS));
        let at_most = highs.map(|(_, high)| high.exp()).reduce(f64::min);
        let at_most = at_most.zip(ratio).map(|(high, ratio)| high.max(ratio));
        let is_tolerable = ratio.is_some_and(|ratio| ratio <= figure.tolerance());
        let answer = if !is_tolerable && at_least.is_some_and(|low| low > 1.0) {
            Answer::Worse
        } else if is_tolerable && at_most.is_some_and(|high| high < figure.limit()) {
            Answer::Pass
        } else {
            Answer::Undecided
        };
        let (base, new) = (mean(&base).map(f64::exp), mean(&new).map(f64::exp));
        Estimate { figure, answer, pairs: logs.len(), base, new, ratio, at_least, at_most }
    }
}

fn mean(values: &[f64]) -> Option<f64> {
    (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
}

/// The interval of the mean. The chance that it ever misses, as values are added, is at most `alpha`. Too few values have none.
fn interval(values: &[f64], alpha: f64) -> Option<(f64, f64)> {
    let (count, mean) = (values.len() as f64, mean(values)?);
    let variance = values.iter().map(|value| (value - mean).powi(2)).sum::<f64>() / count;
    let weight = count + PRECISION;
    let bound = weight * (1.0 - (alpha * alpha * PRECISION / weight).powf(1.0 / count));
    (bound < count).then(|| {
        let radius = (variance.max(VARIANCE_MIN) * bound / (count - bound)).sqrt();
        (mean - radius, mean + radius)
    })
}
