//! Capacity measurement: the highest rate that meets an objective ([`search_until`]), and latency as a function of the rate
//! ([`sweep_while`]).
//!
//! A *probe* is a run at a fixed rate. [`probe::judge`] defines when it passes. The search starts far below the estimate and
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
//! [`algorithm::RECOVERY_TRIES_MAX`] after each failed probe), whatever the store does. The search is deterministic for the same
//! probe results. Probes are run by a [`Prober`]; [`LoadProber`] is the one for real stores.

mod algorithm;
mod config;
mod live;
mod probe;
mod sweep;

#[cfg(test)]
mod simulated;
#[cfg(test)]
mod tests;

pub(crate) use algorithm::{Step, search_until};
pub(crate) use config::SearchConfig;
pub(crate) use live::{LoadProber, SLICE};
pub(crate) use probe::{Limits, Probe, ProbeRecord, Prober, Purpose};
pub(crate) use reports::{Capacity, Unknown};
pub(crate) use sweep::{RATES_MAX, Sweep, geometric, is_below_saturation, order, sweep_while};
