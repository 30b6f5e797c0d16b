//! The histograms behind the latencies of a run, which allow the runs of several generators to be merged.
//!
//! Merged parts give exactly the percentiles of the whole run, because histograms are added and percentiles are never
//! averaged. Only the confidence intervals are approximate: see [`LatencyTotals::absorb`].

use record::percentiles::Latencies;
use record::statistics::EssRatio;
use record::{Lag, Load, LoopKind, Nanos, Percentiles};

use super::aggregates::{Aggregates, Summary};
use super::ess_ratios::EssRatios;

/// Names of the histograms without a tag.
const PACER: &str = "lag.pacer";
const QUEUE: &str = "lag.queue";

/// The histograms of a run.
#[derive(Debug)]
pub struct LatencyTotals {
    aggregates: Aggregates,
    pacer: Latencies,
    queue: Latencies,
    ess_ratios: EssRatios,
}

impl LatencyTotals {
    pub(super) fn new(
        aggregates: Aggregates,
        pacer: Latencies,
        queue: Latencies,
        ess_ratios: EssRatios,
    ) -> LatencyTotals {
        LatencyTotals { aggregates, pacer, queue, ess_ratios }
    }

    /// Rebuilds the totals from the record of a run and its [`LatencyTotals::series`]. The error is the name of an
    /// unknown series.
    pub fn rebuild(
        load: &Load,
        ess_ratio: EssRatio,
        series: &[(String, Latencies)],
    ) -> Result<LatencyTotals, String> {
        let aggregates = Aggregates::new(load.kind != LoopKind::Closed);
        let ess_ratios = EssRatios::recorded(ess_ratio, load);
        let mut totals =
            LatencyTotals::new(aggregates, Latencies::default(), Latencies::default(), ess_ratios);
        for (operation, load) in &load.operations {
            totals.aggregates.merge_counts(*operation, load);
        }
        for (name, latencies) in series {
            match name.as_str() {
                PACER => totals.pacer.absorb(latencies),
                QUEUE => totals.queue.absorb(latencies),
                _ if totals.aggregates.merge_named(name, latencies) => {}
                _ => return Err(name.clone()),
            }
        }
        Ok(totals)
    }

    /// All histograms that are not empty, by name.
    pub fn series(&self) -> Vec<(String, &Latencies)> {
        let mut all = self.aggregates.named();
        all.push((PACER.to_owned(), &self.pacer));
        all.push((QUEUE.to_owned(), &self.queue));
        all.retain(|(_, latencies)| latencies.count() > 0);
        all
    }

    /// Ratios of effective to actual sample size.
    pub fn ess_ratios(&self) -> &EssRatios {
        &self.ess_ratios
    }

    /// Sets the ratios of effective to actual sample size.
    pub(crate) fn set_ess_ratios(&mut self, ess_ratios: EssRatios) {
        self.ess_ratios = ess_ratios;
    }

    /// Adds another part of the run, whose counts and errors are in `load`. The effective sample size is not updated,
    /// because it depends on the order of values across all parts, which is unknown.
    pub(crate) fn absorb(&mut self, other: &LatencyTotals, load: &Load) {
        for (operation, load) in &load.operations {
            self.aggregates.merge_counts(*operation, load);
        }
        for (name, latencies) in other.aggregates.named() {
            self.aggregates.merge_named(&name, latencies);
        }
        self.pacer.absorb(&other.pacer);
        self.queue.absorb(&other.queue);
    }

    /// Latency of all successful operations: response time in an open loop, service time in a closed one.
    pub fn headline(&self) -> Percentiles {
        self.aggregates.headline().percentiles_with_intervals(self.ess_ratios.total)
    }

    /// The values behind [`LatencyTotals::headline`].
    pub fn headline_latencies(&self) -> &Latencies {
        self.aggregates.headline()
    }

    /// Successful operations that ended before the end of the load.
    pub(super) fn ok_in_time(&self) -> u64 {
        self.aggregates.ok_in_time()
    }

    /// Number of arrivals that were noticed later than `limit`.
    pub(crate) fn noticed_later_than(&self, limit: Nanos) -> u64 {
        self.pacer.above(limit)
    }

    /// Number of operations that were started later than `limit`.
    pub(crate) fn started_later_than(&self, limit: Nanos) -> u64 {
        self.aggregates.lag().above(limit)
    }

    /// How late operations were started, and why.
    pub(crate) fn lag(&self) -> Lag {
        Lag {
            total: self.aggregates.lag().percentiles(),
            pacer: self.pacer.percentiles(),
            queue: self.queue.percentiles(),
        }
    }

    /// Results by operation and in total.
    pub(crate) fn summary(&self) -> Summary {
        self.aggregates.summarize(&self.ess_ratios)
    }
}
