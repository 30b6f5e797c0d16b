//! The cost of a fault in throughput: time to recovery, and the shortfall in operations until then.
//!
//! The baseline is the throughput right before the fault, in a period that no earlier fault disturbs. It is the
//! median over parts of that period, because the backlog of an outage is acknowledged in one burst after it. If
//! faults follow each other too closely for a new baseline, the last one is used. With too few operations there is no
//! result.

use record::{Event, EventKind, MISMATCH, Nanos};

const SECOND: Nanos = 1_000_000_000;
/// Maximum length of the baseline period.
const BASELINE_LENGTH_MAX: Nanos = 5 * SECOND;
/// Minimum length of the baseline period.
const BASELINE_LENGTH_MIN: Nanos = SECOND;
/// Minimum number of operations in the baseline period. With fewer, chance alone causes deviations of 10 %.
const BASELINE_OPERATIONS_MIN: usize = 200;
/// Number of parts over which the median is taken.
const BASELINE_PARTS: u64 = 10;
/// Throughput has recovered at this share of the baseline.
const RECOVERED_SHARE: f64 = 0.9;
/// Throughput has dropped below this share of the baseline if the fault had an effect.
const DEGRADED_SHARE: f64 = 0.5;
/// Throughput is measured over the time in which this many operations are acknowledged at the baseline rate.
const WINDOW_OPERATIONS: f64 = 100.0;
/// Minimum length of the window over which throughput is measured.
const WINDOW_MIN: Nanos = SECOND / 4;

/// The acknowledged operations of a run. Faults have to be evaluated in order.
pub(super) struct Throughput {
    /// Sorted times of acknowledgement.
    acked: Vec<Nanos>,
    /// The last baseline, in operations per second.
    baseline: Option<f64>,
    /// End of the effects of earlier faults.
    disturbed_until: Nanos,
}

/// The effect of a fault on throughput.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct ThroughputLoss {
    /// Operations per second before the fault.
    pub(super) before: f64,
    /// Time to the recovery from the last drop; 0 if throughput never dropped.
    pub(super) recovered_after: Option<Nanos>,
    /// Missing acknowledgements in all drops, compared to the baseline.
    pub(super) operations: u64,
}

impl Throughput {
    /// The acknowledged operations in a history, until the end of the load. A mismatch is one, as in the charts.
    pub(super) fn from_events(events: &[Event], end: Nanos) -> Throughput {
        let acked = events
            .iter()
            .filter(|event| event.kind == EventKind::Ok || event.error.as_deref() == Some(MISMATCH));
        let acked = acked.map(|event| event.time).filter(|time| *time <= end);
        Throughput::new(acked.collect())
    }

    fn new(mut acked: Vec<Nanos>) -> Throughput {
        acked.sort_unstable();
        Throughput {
            baseline: None,
            // There is no throughput to disturb before the first acknowledgement.
            disturbed_until: acked.first().copied().unwrap_or(0),
            acked,
        }
    }

    /// Measures the effect of a fault whose injection began at `injecting` and was confirmed at `from`. `until` is
    /// the start of the next fault or the end of the load. Must be called in order of injection.
    pub(super) fn loss_after(
        &mut self,
        injecting: Nanos,
        from: Nanos,
        healed: Option<Nanos>,
        until: Nanos,
    ) -> Option<ThroughputLoss> {
        self.baseline = self.baseline_before(injecting).or(self.baseline);
        let loss = self.baseline.map(|before| self.compare(before, from, healed.unwrap_or(until), until));
        let recovered_after = loss.and_then(|loss| loss.recovered_after);
        let over = healed
            .unwrap_or(Nanos::MAX)
            .max(recovered_after.map_or(until, |recovered_after| from + recovered_after));
        self.disturbed_until = self.disturbed_until.max(over);
        loss
    }

    /// Operations per second before `time`, if the undisturbed period is long enough.
    fn baseline_before(&self, time: Nanos) -> Option<f64> {
        let begin = self.disturbed_until.max(time.saturating_sub(BASELINE_LENGTH_MAX));
        let length = time.checked_sub(begin).filter(|length| *length >= BASELINE_LENGTH_MIN)?;
        if self.count(begin, time) < BASELINE_OPERATIONS_MIN {
            return None;
        }
        let part = length / BASELINE_PARTS;
        let counts: Vec<f64> = (0..BASELINE_PARTS)
            .map(|n| self.count(begin + n * part, begin + (n + 1) * part) as f64)
            .collect();
        let median = record::statistics::median(&counts)?;
        (median > 0.0).then_some(median * SECOND as f64 / part as f64)
    }

    fn compare(&self, before: f64, from: Nanos, healed: Nanos, until: Nanos) -> ThroughputLoss {
        let window = ((WINDOW_OPERATIONS / before * SECOND as f64) as Nanos).max(WINDOW_MIN);
        let usual = before * window as f64 / SECOND as f64;
        let share = |at: Nanos| self.count(at, at + window) as f64 / usual;
        // A window starts at each acknowledgement. Windows that reach past the end are ignored.
        let window_starts = |from: Nanos| {
            let later = self.acked.partition_point(|acked| *acked <= from);
            let later = self.acked[later..].iter().copied();
            std::iter::once(from).chain(later).take_while(move |at| at + window <= until)
        };
        let next_drop = |from: Nanos| window_starts(from).find(|at| share(*at) < DEGRADED_SHARE);
        // The first period begins with the fault, so that a slight drop counts too. Each later one begins with a deep drop.
        let (mut begin, mut dropped_at) = (from, next_drop(from).filter(|at| *at <= healed));
        let mut operations = 0.0;
        loop {
            let recovered_at =
                window_starts(dropped_at.unwrap_or(begin)).find(|at| share(*at) >= RECOVERED_SHARE);
            let end = recovered_at.unwrap_or(until).max(begin);
            let expected = before * (end - begin) as f64 / SECOND as f64;
            operations += (expected - self.count(begin, end) as f64).max(0.0);
            dropped_at = recovered_at.and_then(next_drop);
            let Some(later) = dropped_at else {
                return ThroughputLoss {
                    before,
                    recovered_after: recovered_at.map(|recovered_at| recovered_at - from),
                    operations: operations as u64,
                };
            };
            begin = later;
        }
    }

    fn count(&self, from: Nanos, until: Nanos) -> usize {
        let before = |time: Nanos| self.acked.partition_point(|acked| *acked < time);
        before(until).saturating_sub(before(from))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An operation every `every_ms` in `from..until`, all in milliseconds.
    fn steady(from: u64, until: u64, every_ms: usize) -> Vec<Nanos> {
        (from..until).step_by(every_ms).map(|at| at * SECOND / 1000).collect()
    }

    fn ms(millis: u64) -> Nanos {
        millis * SECOND / 1000
    }

    #[track_caller]
    fn assert_near(value: u64, expected: u64, tolerance: u64) {
        assert!(value.abs_diff(expected) <= tolerance, "{value} is not {expected}");
    }

    #[test]
    fn an_outage_loses_the_operations_expected_during_it() {
        // 200/s, nothing from 10 s to 11.5 s, then the backlog at once, then 200/s again.
        let acked = [steady(2000, 10_000, 5), vec![ms(11_500); 300], steady(11_500, 20_000, 5)];
        let mut throughput = Throughput::new(acked.concat());
        let loss = throughput.loss_after(ms(9990), ms(10_000), Some(ms(12_000)), ms(20_000)).unwrap();
        assert_eq!(loss.before, 200.0);
        assert_near(loss.recovered_after.unwrap(), ms(1500), ms(50));
        assert_near(loss.operations, 300, 10);
        // The burst does not raise the next baseline.
        let next = throughput.loss_after(ms(14_000), ms(14_000), Some(ms(15_000)), ms(20_000)).unwrap();
        assert_eq!((next.before, next.recovered_after, next.operations), (200.0, Some(0), 0));
    }

    #[test]
    fn a_good_second_between_two_outages_does_not_end_the_count() {
        let acked = [steady(0, 5000, 5), steady(6000, 7000, 5), steady(11_000, 20_000, 5)];
        let loss = Throughput::new(acked.concat())
            .loss_after(ms(5000), ms(5000), Some(ms(6000)), ms(20_000))
            .unwrap();
        assert_near(loss.recovered_after.unwrap(), ms(6000), ms(50));
        assert_near(loss.operations, 1000, 10);
    }

    #[test]
    fn a_fault_right_after_another_uses_the_same_baseline() {
        let acked = [steady(0, 5000, 5), steady(9000, 20_000, 5)].concat();
        let mut throughput = Throughput::new(acked);
        let first = throughput.loss_after(ms(5000), ms(5000), Some(ms(8000)), ms(6000)).unwrap();
        assert_eq!(first.recovered_after, None, "the second fault came before the recovery");
        assert_near(first.operations, 200, 2);
        let second = throughput.loss_after(ms(6000), ms(6000), Some(ms(9000)), ms(20_000)).unwrap();
        assert_eq!(second.before, 200.0);
        assert_near(second.recovered_after.unwrap(), ms(3000), ms(50));
        assert_near(second.operations, 600, 10);
    }

    #[test]
    fn a_mismatch_counts_as_throughput_and_an_error_does_not() {
        let failed = |time, error: &str| Event {
            error: Some(error.to_owned()),
            ..Event::bare(1, EventKind::Fail, record::Function::Cas, "k".into(), record::Value::Absent, time)
        };
        let events = [failed(1, MISMATCH), failed(2, "no leader")];
        assert_eq!(Throughput::from_events(&events, SECOND).acked, [1]);
    }

    #[test]
    fn too_little_traffic_gives_no_result() {
        let mut throughput = Throughput::new(steady(0, 20_000, 50));
        assert_eq!(throughput.loss_after(ms(9000), ms(9000), Some(ms(10_000)), ms(20_000)), None);
        // A fault right after the first acknowledgement has no baseline, whatever the length of the load before.
        let mut late = Throughput::new(steady(8500, 20_000, 1));
        assert_eq!(late.loss_after(ms(9000), ms(9000), Some(ms(10_000)), ms(20_000)), None);
    }

    #[test]
    fn a_store_that_stays_slow_loses_operations_until_the_end() {
        let acked = [steady(0, 5000, 5), steady(5000, 15_000, 20)].concat();
        let loss = Throughput::new(acked).loss_after(ms(5000), ms(5000), Some(ms(6000)), ms(15_000)).unwrap();
        assert_eq!(loss.recovered_after, None);
        assert_near(loss.operations, 1500, 5);
    }
}
