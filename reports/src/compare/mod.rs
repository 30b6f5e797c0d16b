//! Statistical comparison of two sets of runs.
//!
//! Two runs of the same configuration often differ by more than the change under test, so a comparison needs several runs
//! per side, best alternated. For each metric it computes the Hodges-Lehmann ratio with its 95 % interval and the
//! Mann-Whitney p value, corrected after Holm for the number of metrics. A metric has changed if the result is
//! significant *and* the whole interval lies beyond the noise threshold (default [`NOISE`]). It is unchanged if the whole
//! interval lies within the threshold, and undecided otherwise. One run per side is always undecided: noise within a run
//! says nothing about noise between runs.
//!
//! Runs with different conditions are refused, with a list of the differences ([`differences`]). Requests of one run
//! never count as independent trials. The false positive rate of a whole comparison is below 5 %.

mod checks;
mod conditions;
mod judge;
mod text;
pub(crate) mod trial;

#[cfg(test)]
mod tests;

pub(crate) use checks::deciding_checks;
pub use checks::{CheckComparison, Tally, checks, found_in_new};
pub(crate) use conditions::demand;
pub use conditions::{
    Difference, UNREACHABLE_OPTIONS, all_differences, differences, differing_options, options,
};
pub use judge::{
    ALPHA, Change, Comparison, ComparisonVerdict, MetricComparison, NOISE, compare, trials_needed, values,
};
pub(crate) use text::noteworthy;
pub use text::{format_differences, refusal};
pub use trial::{Doubt, Metric, Recovered, Trial, TrialError};
