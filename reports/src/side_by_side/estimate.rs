//! One figure from several runs.

use record::ThresholdUnit;
use record::statistics::{median, median_interval};

use super::Measured;
use crate::view::cost::shown;

/// What the brackets of a figure hold.
pub(crate) const INTERVALS: &str = "Each figure is the median of its runs. Beside it stands their range, or from six runs on the 95 % \
    confidence interval; lost and failed writes always have their range.";

/// The median of independent runs.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Estimate<'a> {
    pub(crate) median: f64,
    /// The 95 % confidence interval of the median from six runs on, and else the range of the runs.
    pub(crate) low: f64,
    pub(crate) high: f64,
    pub(crate) is_confidence_interval: bool,
    pub(crate) runs: usize,
    /// Whether the true value may be higher.
    pub(crate) is_lower_bound: bool,
    pub(crate) unit: ThresholdUnit,
    /// The run with the median, or with the next higher value.
    pub(crate) run: &'a Measured,
}

impl<'a> Estimate<'a> {
    /// `None` without values.
    pub(super) fn of(
        values: impl Iterator<Item = (f64, &'a Measured)>,
        unit: ThresholdUnit,
    ) -> Option<Estimate<'a>> {
        let mut runs = Vec::from_iter(values);
        runs.sort_by(|one, other| one.0.total_cmp(&other.0));
        let values = Vec::from_iter(runs.iter().map(|(value, _)| *value));
        let median = median(&values)?;
        // A count is of lost or failed writes, and an interval would hide those of a single run.
        let interval = median_interval(&values).filter(|_| unit != ThresholdUnit::Count);
        let is_rare = unit == ThresholdUnit::Count && median == 0.0;
        Some(Estimate {
            median,
            low: interval.map_or(values[0], |interval| interval.low),
            high: interval.map_or(values[values.len() - 1], |interval| interval.high),
            is_confidence_interval: interval.is_some(),
            runs: values.len(),
            is_lower_bound: false,
            unit,
            run: runs[if is_rare { runs.len() - 1 } else { runs.len() / 2 }].1,
        })
    }

    /// `≥ 1.42 s`.
    pub(crate) fn value(&self) -> String {
        if self.is_lower_bound && self.median == 0.0 {
            return "–".to_owned();
        }
        let bound = if self.is_lower_bound { "≥ " } else { "" };
        format!("{bound}{}", shown(self.median, self.unit))
    }

    /// `1.10 s–1.93 s`; `None` if all runs agree.
    pub(crate) fn interval(&self) -> Option<String> {
        let [low, high] = [self.low, self.high].map(|value| shown(value, self.unit));
        (low != high).then(|| format!("{low}–{high}"))
    }

    /// The value with its interval.
    pub(crate) fn text(&self) -> String {
        self.value() + &self.interval().map(|interval| format!(" ({interval})")).unwrap_or_default()
    }
}
