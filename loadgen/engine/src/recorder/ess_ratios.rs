//! Effective sample sizes of the latencies of a run.
//!
//! Each kind of operation has its own effective sample size: many fast reads would hide the drift of a few slow writes. An operation's
//! response times, service times, attempts and start delays share one size, because each is a part of the other or contains it: bursts in
//! one appear in all, if they are large enough to matter.

use std::collections::BTreeMap;

use record::statistics::{EffectiveSize, EssRatio, PercentileEss, share_ess_ratio};
use record::{Interval, Load, Nanos, Operation};

/// Estimates the effective sample size of latencies that are recorded in the order in which operations ended.
#[derive(Debug, Default)]
pub(super) struct EssEstimator {
    mean: EffectiveSize,
    percentiles: PercentileEss,
}

impl EssEstimator {
    pub(super) fn record(&mut self, latency: Nanos) {
        self.mean.record(latency as f64);
        self.percentiles.record(latency);
    }

    pub(super) fn ess_ratio(&self) -> EssRatio {
        self.percentiles.ess_ratio(1.0 / self.mean.autocorrelation_time())
    }
}

/// Ratios of effective to actual sample size.
#[derive(Debug, Clone, PartialEq)]
pub struct EssRatios {
    /// The ratio for the latencies of all operations together.
    pub total: EssRatio,
    /// The ratio for the latencies of each kind of operation. Missing kinds use `total`.
    operations: BTreeMap<Operation, EssRatio>,
    /// The ratio for the share of operations without success.
    pub(super) failures: f64,
}

impl EssRatios {
    pub(super) fn new(
        total: EssRatio,
        operations: impl IntoIterator<Item = (Operation, EssRatio)>,
        intervals: &[Interval],
    ) -> EssRatios {
        // Both numbers are by planned start.
        let failures = intervals
            .iter()
            .map(|interval| (interval.planned.saturating_sub(interval.latency.count), interval.planned));
        EssRatios {
            total: valid(total),
            operations: operations.into_iter().map(|(operation, ratio)| (operation, valid(ratio))).collect(),
            failures: share_ess_ratio(&failures.collect::<Vec<_>>()),
        }
    }

    /// Reads the ratios from the record of a run, which has them for each kind of operation.
    pub(super) fn recorded(total: EssRatio, load: &Load) -> EssRatios {
        let operations = load.operations.iter().filter_map(|(operation, load)| {
            let latency = load.response.as_ref().or(load.service.as_ref())?;
            let confidence = latency.confidence.as_ref()?;
            Some((*operation, confidence.ess_ratio(latency.count)))
        });
        EssRatios::new(total, operations, &load.intervals)
    }

    /// The ratios of the latencies of one operation.
    pub(super) fn of(&self, operation: Operation) -> EssRatio {
        self.operations.get(&operation).copied().unwrap_or(self.total)
    }

    /// Combines the ratios of several generators that measured the same store at the same time: their values count as duplicates.
    pub(crate) fn of_duplicates<'a>(parts: impl IntoIterator<Item = &'a EssRatios>) -> Option<EssRatios> {
        let mut parts = parts.into_iter();
        let (mut least, mut count) = (parts.next()?.clone(), 1.0);
        for part in parts {
            least.total = least.total.min(part.total);
            for (operation, ratio) in &part.operations {
                let known = least.operations.entry(*operation).or_insert(*ratio);
                *known = known.min(*ratio);
            }
            least.failures = least.failures.min(part.failures);
            count += 1.0;
        }
        let shared = |ratio: f64| ratio / count;
        least.total = least.total.map(shared);
        for ratio in least.operations.values_mut() {
            *ratio = ratio.map(shared);
        }
        least.failures = shared(least.failures);
        Some(least)
    }
}

/// Clamps a ratio to the range from 0 to 1: another process may send any number.
fn valid(ratio: EssRatio) -> EssRatio {
    ratio.map(|ratio| if ratio.is_finite() { ratio.clamp(0.0, 1.0) } else { 0.0 })
}
