//! The loops over a histogram that thresholds need, some of them during the load and on its thread. Those of `hdrhistogram` are generic.

use hdrhistogram::{AdditionError, Histogram};
use record::statistics::{self, Interval};

/// Adds `values` to `sum`.
pub fn add(sum: &mut Histogram<u64>, values: &Histogram<u64>) -> Result<(), AdditionError> {
    sum.add(values)
}

/// The number of values for which `matches` holds.
pub fn count_matching(values: &Histogram<u64>, matches: &dyn Fn(f64) -> bool) -> u64 {
    let steps = values.iter_recorded();
    let matching = steps.filter(|step| matches(step.value_iterated_to() as f64));
    matching.map(|step| step.count_since_last_iteration()).sum()
}

/// The mean and the standard deviation.
pub fn mean_and_deviation(values: &Histogram<u64>) -> (f64, f64) {
    (values.mean(), values.stdev())
}

/// See [`Histogram::value_at_quantile`].
pub fn value_at_quantile(values: &Histogram<u64>, quantile: f64) -> u64 {
    values.value_at_quantile(quantile)
}

/// See [`statistics::percentile_interval_among`].
pub fn percentile_interval_among(
    values: &Histogram<u64>,
    total: u64,
    quantile: f64,
    effective_count: f64,
) -> Option<Interval> {
    statistics::percentile_interval_among(values, total, quantile, effective_count)
}
