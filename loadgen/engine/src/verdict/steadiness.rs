//! Whether a repetition of the run would give the same results.
//!
//! Reports only significant problems: a backlog grows if the whole confidence interval of its slope is above zero and
//! the growth is more than a temporary queue; the variation between intervals must exceed their random scatter.

use record::statistics::{coefficient_of_variation, median, theil_sen};
use record::{Interval, Nanos, Percentiles};

use super::OK_MIN;

/// Maximum steal time, as a share of the machine's time.
pub const STEAL_MAX: f64 = 0.02;
/// Maximum coefficient of variation of the intervals' throughput, beyond that of random arrivals.
pub const VARIATION_MAX: f64 = 0.25;
/// Maximum width of the median's confidence interval, relative to the median.
pub const MEDIAN_WIDTH_MAX: f64 = 0.2;
/// Minimum number of full intervals.
pub const SLICES_MIN: usize = 5;
/// A backlog growth below the arrivals of this many seconds is a temporary queue.
pub const GROWTH_SECONDS_MIN: f64 = 0.1;

/// Number of windows for the backlog trend. Their medians are less autocorrelated than single samples.
const BACKLOG_WINDOWS: usize = 20;

/// The medians of up to `BACKLOG_WINDOWS` windows of a time series of (seconds, value).
pub fn window_medians(points: &[(f64, f64)]) -> Vec<(f64, f64)> {
    let window = points.len().div_ceil(BACKLOG_WINDOWS).max(1);
    let of = |points: &[(f64, f64)], pick: fn(&(f64, f64)) -> f64| {
        median(&points.iter().map(pick).collect::<Vec<f64>>())
    };
    let medians = points
        .chunks(window)
        .filter_map(|points| Some((of(points, |point| point.0)?, of(points, |point| point.1)?)));
    medians.collect()
}

/// Data for the steadiness rules.
#[derive(Debug, Clone, Default)]
pub struct Steadiness {
    /// Intervals of the measured time, all of the same length except the last.
    pub slices: Vec<Interval>,
    /// Planned operations that have not completed, over time in seconds; empty in a closed loop, where the number is
    /// constant.
    pub backlog: Vec<(f64, f64)>,
    /// Headline latency of the whole run.
    pub latency: Percentiles,
    /// Steal time as a share of the machine's time.
    pub steal: Option<f64>,
    /// Arrivals per second; absent in a closed loop.
    pub rate: Option<f64>,
}

/// The reason why the results are not reproducible, if any.
pub(super) fn noise(steadiness: &Steadiness) -> Option<String> {
    high_steal_time(steadiness).or_else(|| varying_throughput(steadiness)).or_else(|| wide_median(steadiness))
}

/// The reason why the load never reached a steady state, if any.
pub(super) fn growing_backlog(steadiness: &Steadiness) -> Option<String> {
    let (first, last) = (steadiness.backlog.first()?, steadiness.backlog.last()?);
    let seconds = last.0 - first.0;
    if seconds < SLICES_MIN as f64 {
        return None;
    }
    let slope = theil_sen(&window_medians(&steadiness.backlog))?;
    let growth = slope.estimate * seconds;
    let much = growth > steadiness.rate? * GROWTH_SECONDS_MIN;
    let grows = slope.interval.is_some_and(|interval| interval.low > 0.0);
    (grows && much).then(|| {
        format!(
            "the backlog grew by {:.0}/s until the end ({:.0} in {seconds:.0} s): the store cannot sustain the planned rate; \
             lower the rate",
            slope.estimate, growth
        )
    })
}

fn high_steal_time(steadiness: &Steadiness) -> Option<String> {
    let steal = steadiness.steal.filter(|steal| *steal > STEAL_MAX)?;
    Some(format!(
        "steal time was {:.1} % of this machine's time (limit {:.0} %): measure on a quieter machine",
        steal * 100.0,
        STEAL_MAX * 100.0
    ))
}

fn varying_throughput(steadiness: &Steadiness) -> Option<String> {
    let full = full_intervals(steadiness);
    let per_second: Vec<f64> = full.iter().map(|slice| per_second(slice)).collect();
    if per_second.len() < SLICES_MIN {
        return None;
    }
    let variation = coefficient_of_variation(&per_second)?;
    // Poisson arrivals have a relative standard deviation of 1/√n.
    let mean = full.iter().map(|slice| slice.counts.ok).sum::<u64>() as f64 / full.len() as f64;
    let random_scatter = 1.0 / mean.max(1.0).sqrt();
    let excess = (variation.powi(2) - random_scatter.powi(2)).max(0.0).sqrt();
    (excess > VARIATION_MAX).then(|| {
        format!(
            "throughput varied between intervals by {:.0} % of its mean (limit {:.0} %): check for interference, \
             or measure for longer",
            excess * 100.0,
            VARIATION_MAX * 100.0
        )
    })
}

fn wide_median(steadiness: &Steadiness) -> Option<String> {
    let confidence = steadiness.latency.confidence.as_ref()?;
    let p50 = steadiness.latency.p50?;
    let Some((low, high)) = confidence.p50 else {
        return no_interval(steadiness, confidence.effective_count_at(0.5));
    };
    let width = high.saturating_sub(low) as f64 / p50.max(1) as f64;
    (width > MEDIAN_WIDTH_MAX).then(|| {
        format!(
            "the confidence interval of the median is {:.0} % wide ({} to {} µs; limit {:.0} %): measure for longer",
            width * 100.0,
            low / 1000,
            high / 1000,
            MEDIAN_WIDTH_MAX * 100.0
        )
    })
}

/// The reason if the median has no confidence interval, which counts as too wide unless almost all latencies are similar. Among few
/// operations the interval may be missing by chance. Otherwise the latencies are so autocorrelated that their effective sample size is only
/// `independent`.
fn no_interval(steadiness: &Steadiness, independent: f64) -> Option<String> {
    let count = steadiness.latency.count;
    if are_similar(&steadiness.latency) {
        return None;
    }
    let cause = if full_intervals(steadiness).len() < SLICES_MIN {
        "the run was too short"
    } else {
        "the latency drifted or jumped too much"
    };
    (count >= OK_MIN).then(|| {
        format!(
            "{cause} for a confidence interval of the median ({} count as only {independent:.0} independent ones): \
             measure for longer",
            record::format::count(count, "operation")
        )
    })
}

/// Whether the range from the minimum to the 90th percentile is within the limit for the median's interval.
fn are_similar(latency: &Percentiles) -> bool {
    let range = latency.min.zip(latency.p90).zip(latency.p50);
    range.is_some_and(|((min, p90), p50)| p90.saturating_sub(min) as f64 <= p50 as f64 * MEDIAN_WIDTH_MAX)
}

/// The intervals of full length. In an open loop, those without planned operations are left out; in a closed loop, no
/// started operation means that none completed.
fn full_intervals(steadiness: &Steadiness) -> Vec<&Interval> {
    let (slices, closed) = (&steadiness.slices, steadiness.rate.is_none());
    let length = |slice: &Interval| slice.end.saturating_sub(slice.start);
    let full_length: Nanos = slices.first().map_or(0, length);
    let full = |slice: &&Interval| length(slice) == full_length && (closed || slice.planned > 0);
    slices.iter().filter(full).collect()
}

fn per_second(slice: &Interval) -> f64 {
    slice.counts.ok as f64 / (slice.end.saturating_sub(slice.start).max(1) as f64 / 1e9)
}

#[cfg(test)]
mod tests {
    use record::{Confidence, Counts, LoadVerdict};

    use super::*;

    const S: Nanos = 1_000_000_000;

    fn steady() -> Steadiness {
        let slice = |n: u64| Interval {
            start: n * S,
            end: (n + 1) * S,
            planned: 1000,
            counts: Counts { ok: 990 + n % 3 * 10, ..Counts::default() },
            latency: Percentiles::default(),
        };
        Steadiness {
            slices: (0..10).map(slice).collect(),
            backlog: (0..100_u32).map(|n| (f64::from(n) / 10.0, f64::from(3 + n % 4))).collect(),
            latency: Percentiles {
                p50: Some(2_000_000),
                confidence: Some(Box::new(Confidence {
                    p50: Some((1_950_000, 2_050_000)),
                    ..Confidence::default()
                })),
                ..Percentiles::default()
            },
            steal: Some(0.019),
            rate: Some(1000.0),
        }
    }

    fn judge(steadiness: &Steadiness) -> Option<LoadVerdict> {
        growing_backlog(steadiness)
            .map(LoadVerdict::Unsteady)
            .or_else(|| noise(steadiness).map(LoadVerdict::Noisy))
    }

    #[test]
    fn stalled_intervals_of_a_closed_loop_count() {
        let mut closed = steady();
        closed.rate = None;
        closed.backlog.clear();
        assert_eq!(judge(&closed), None);
        for slice in &mut closed.slices[3..6] {
            slice.planned = 0;
            slice.counts.ok = 0;
        }
        assert!(matches!(judge(&closed), Some(LoadVerdict::Noisy(why)) if why.contains("between intervals")));
    }

    fn assert_reason(change: impl FnOnce(&mut Steadiness), word: &str) {
        let mut changed = steady();
        change(&mut changed);
        match judge(&changed) {
            Some(LoadVerdict::Noisy(why)) => assert!(word != "grew" && why.contains(word), "{why}"),
            Some(LoadVerdict::Unsteady(why)) => assert!(word == "grew" && why.contains(word), "{why}"),
            other => panic!("{word}: {other:?}"),
        }
    }

    #[test]
    fn a_steady_run_is_valid() {
        assert_eq!(judge(&steady()), None);
        assert_eq!(judge(&Steadiness::default()), None);
    }

    #[test]
    fn each_kind_of_unsteadiness_is_reported() {
        assert_reason(|s| s.steal = Some(0.021), "steal time was 2.1 %");
        assert_reason(|s| s.backlog.iter_mut().for_each(|(at, open)| *open += *at * 50.0), "grew");
        assert_reason(|s| s.slices[4].counts.ok = 3000, "between intervals");
        assert_reason(
            |s| {
                if let Some(confidence) = &mut s.latency.confidence {
                    confidence.p50 = Some((1_500_000, 2_000_000));
                }
            },
            "median is 25 % wide",
        );
    }

    /// Neighbouring samples are autocorrelated, so a hundred of them are not a hundred independent observations of a trend.
    #[test]
    fn a_slow_wave_of_the_backlog_is_not_growth() {
        let wave = |n: u32| {
            let at = 3 * n % 200;
            f64::from(8 * at.min(200 - at) + 2 * n)
        };
        let mut waves = steady();
        waves.backlog = (0..100).map(|n| (f64::from(n) / 10.0, wave(n))).collect();
        let low =
            |points: &[(f64, f64)]| theil_sen(points).and_then(|slope| slope.interval).map(|slope| slope.low);
        assert!(low(&waves.backlog) > Some(0.0), "single samples seem to show growth");
        assert_eq!(judge(&waves), None);
    }

    #[test]
    fn temporary_queues_random_scatter_and_short_runs_are_valid() {
        let mut queue = steady();
        queue.backlog[50].1 = 800.0;
        assert_eq!(judge(&queue), None);
        let mut few = steady();
        few.slices.iter_mut().enumerate().for_each(|(n, slice)| {
            slice.counts.ok = if n % 2 == 0 { 9 } else { 14 };
        });
        assert_eq!(judge(&few), None, "within the random scatter of eleven arrivals");
        let mut short = steady();
        short.slices.truncate(4);
        short.slices[0].counts.ok = 1;
        short.backlog = short.backlog[..40].iter().map(|(at, _)| (*at, at * 1e4)).collect();
        assert_eq!(judge(&short), None);
    }
}
