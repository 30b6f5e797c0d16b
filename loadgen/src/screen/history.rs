//! Values of the last seconds of a run, for the charts.
//!
//! Keeps at most [`SECONDS_MAX`] seconds. A second without a report has no value, rather than zero.

use std::collections::VecDeque;
use std::time::Duration;

use record::Nanos;

use super::snapshot::Snapshot;

/// Number of seconds to keep, which is more than any terminal has columns.
pub(super) const SECONDS_MAX: usize = 1024;

/// The values of one second.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub(super) struct Second {
    /// Successful operations per second.
    pub(super) ok_per_second: Option<f64>,
    /// 99th percentile in nanoseconds.
    pub(super) p99: Option<Nanos>,
}

#[derive(Debug, Clone, Default)]
pub(super) struct History {
    complete: VecDeque<Second>,
    /// Index of the current second.
    current_second: u64,
    p99: Option<Nanos>,
    /// Time of the report that ended the last complete second, and the number of successful operations at that time.
    last_end: (Duration, u64),
}

impl History {
    /// Adds a report; reports arrive in order.
    pub(super) fn push(&mut self, snapshot: &Snapshot) {
        let second = snapshot.elapsed.as_secs();
        if second > self.current_second {
            let (since, ok_before) = self.last_end;
            let seconds = snapshot.elapsed.saturating_sub(since).as_secs_f64();
            let ok = snapshot.counts.ok.saturating_sub(ok_before) as f64;
            let p99 = self.p99.take();
            self.add(Second { ok_per_second: (seconds > 0.0).then(|| ok / seconds), p99 });
            // There were no reports in the seconds between.
            let silent = second - self.current_second - 1;
            for _ in 0..silent.min(SECONDS_MAX as u64) {
                self.add(Second::default());
            }
            self.current_second = second;
            self.last_end = (snapshot.elapsed, snapshot.counts.ok);
        }
        self.p99 = snapshot.latency.as_ref().and_then(|latency| latency.p99).or(self.p99);
    }

    fn add(&mut self, second: Second) {
        if self.complete.len() == SECONDS_MAX {
            self.complete.pop_front();
        }
        self.complete.push_back(second);
    }

    /// The last `count` complete seconds, oldest first.
    pub(super) fn last(&self, count: usize) -> impl Iterator<Item = &Second> {
        self.complete.iter().skip(self.complete.len().saturating_sub(count))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::screen::snapshot::LatencyRow;

    fn at(ms: u64, ok: u64, p99: Option<Nanos>) -> Snapshot {
        let mut snapshot = Snapshot {
            elapsed: Duration::from_millis(ms),
            latency: Some(LatencyRow { p99, ..LatencyRow::default() }),
            ..Snapshot::default()
        };
        snapshot.counts.ok = ok;
        snapshot
    }

    fn all(history: &History) -> Vec<Second> {
        history.last(SECONDS_MAX).copied().collect()
    }

    #[test]
    fn a_second_has_its_rate_and_latest_percentile() {
        let mut history = History::default();
        for (ms, ok, p99) in [(100, 10, Some(5)), (900, 90, Some(7)), (950, 95, None), (1000, 100, None)] {
            history.push(&at(ms, ok, p99));
        }
        let first = Second { ok_per_second: Some(100.0), p99: Some(7) };
        assert_eq!(all(&history), [first]);
        history.push(&at(2000, 350, None));
        let second = Second { ok_per_second: Some(250.0), p99: None };
        assert_eq!(all(&history), [first, second]);
        assert_eq!(history.last(1).count(), 1);
    }

    #[test]
    fn seconds_without_a_report_have_no_value() {
        let mut history = History::default();
        history.push(&at(4000, 400, None));
        history.push(&at(5000, 500, None));
        let rates: Vec<Option<f64>> = all(&history).iter().map(|second| second.ok_per_second).collect();
        assert_eq!(rates, [Some(100.0), None, None, None, Some(100.0)]);
    }

    #[test]
    fn old_seconds_are_dropped() {
        let mut history = History::default();
        for second in 1..3000 {
            history.push(&at(second * 1000, second, None));
        }
        assert_eq!(all(&history).len(), SECONDS_MAX);
        history.push(&at(u64::MAX / 2, 9999, None));
        assert_eq!(all(&history).len(), SECONDS_MAX);
    }
}
