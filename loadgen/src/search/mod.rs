//! Capacity measurement: the highest rate that meets an objective ([`search()`]), and latency as a function of the rate
//! ([`sweep()`]).
//!
//! A *probe* is a run at a fixed rate. [`judge`] defines when it passes. The search starts far below the estimate and
//! doubles the rate until a probe fails. It then bisects the gap on a logarithmic scale until the requested precision
//! is reached. Finally it repeats the highest passing rate three times and the failed rate above it once. If the
//! generator was the limit, the result is only a lower bound. A probe with too few operations is inconclusive: it is
//! repeated with a greater length, or, at the maximum length, at a higher rate.
//!
//! A probe is undecided if an objective is neither met nor missed with statistical certainty. It is repeated with a greater
//! length, at once with the maximum one if a few slow values leave its confidence interval open. If that does not decide
//! it, the search looks for the result below this rate, but reports only rates that failed for certain as an upper bound.
//!
//! Prior art: mutilate's `--search`, CockroachDB's `kvbench`, OpenSearch's `--redline-test`, the crate `cliff`; the
//! shuffled order of a sweep is rpc-perf's.
//!
//! Guarantees: the result contains every probe. The number of probes is bounded ([`SearchConfig::probes_max`], and
//! [`RECOVERY_TRIES_MAX`] after each failed probe), whatever the store does. The search is deterministic for the same
//! probe results. Probes are run by a [`Prober`]; [`LoadProber`] is the one for real stores.

mod algorithm;
mod capacity;
mod config;
mod live;
mod probe;
mod sweep;

#[cfg(test)]
mod simulated;
#[cfg(test)]
mod tests;

pub use algorithm::{
    BLIND_LOOKS_MAX, CONFIRMATIONS, RECOVERY_TRIES_MAX, REOPENINGS_MAX, SearchResult, Step, search,
    search_until,
};
pub use capacity::{Capacity, Unknown};
pub use config::{SearchConfig, SearchConfigError};
pub use live::{LoadProber, SLICE};
pub use probe::{
    ACHIEVED_SHARE_MIN, GROWTH_SHARE_MAX, Judgement, Limits, Probe, ProbeRecord, ProbeVerdict, Prober,
    Purpose, backlog_growth, judge,
};
pub use sweep::{RATES_MAX, Sweep, SweepPoint, geometric, knee, order, sweep, sweep_until};
pub(crate) use sweep::{is_below_saturation, sweep_while};
