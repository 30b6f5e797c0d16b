//! The check `latency`: percentiles of the response times of the whole load, against the limits of the scenario.
//!
//! An operation that did not succeed counts as infinitely slow. Otherwise a store would meet every limit by refusing what takes long.

use record::format::{count, duration, grouped};
use record::statistics::{BEYOND_MIN, QUANTILE_SCALE, percentile_rank, supported_rank};
use record::{Check, CheckName, CheckStatus, LoadVerdict, Nanos};

use super::RunRecord;
use crate::brief::{Brief, LatencyLimit};
use crate::facts::stalled;

/// `None` if the scenario has no limits.
pub(super) fn check(brief: &Brief, record: &RunRecord) -> Option<Check> {
    let limits = brief.checks.latency.as_ref()?.iter();
    let results: Vec<(CheckStatus, String)> = limits.map(|limit| judge(*limit, record)).collect();
    let status = [CheckStatus::Liveness, CheckStatus::Inconclusive]
        .into_iter()
        .find(|worst| results.iter().any(|(status, _)| status == worst))
        .unwrap_or(CheckStatus::Pass);
    let deciding = results.into_iter().filter(|(other, _)| *other == status);
    let details: Vec<String> = deciding.map(|(_, detail)| detail).collect();
    Some(CheckName::Latency.check(status, details.join("; ")))
}

fn judge(limit: LatencyLimit, record: &RunRecord) -> (CheckStatus, String) {
    let LatencyLimit { name, millionths, time } = limit;
    let (times, total) = (&record.load.response_times, record.load.load.counts.total());
    let is_max = millionths == QUANTILE_SCALE;
    if total == 0 || (!is_max && supported_rank(millionths, total).is_none()) {
        let needed = match QUANTILE_SCALE - millionths {
            0 => 1,
            beyond => (BEYOND_MIN * u64::from(QUANTILE_SCALE)).div_ceil(beyond.into()),
        };
        let detail = format!(
            "{name} needs {}, and the load had {}; raise `rate` or `duration`",
            count(grouped(needed), "operation"),
            grouped(total)
        );
        return (CheckStatus::Inconclusive, detail);
    }
    let (rank, allowed) = (percentile_rank(millionths, total), time.0.as_nanos() as Nanos);
    let failed = total.saturating_sub(times.count());
    let value = (rank <= times.count()).then(|| times.at_rank(rank));
    let mut detail = match value.map(|value| (value, duration(value))) {
        Some((value, shown)) if value <= allowed => {
            return (CheckStatus::Pass, format!("{name} is {shown}, within {}", time.value));
        }
        Some((_, shown)) => format!("{name} is {shown}, above the limit of {}", time.value),
        None => format!("{name} is above the limit of {}", time.value),
    };
    if failed > 0 {
        let (failed, total) = (grouped(failed), grouped(total));
        detail += &format!(" ({failed} of {total} operations did not succeed, and count as infinitely slow)");
    }
    let too_many = (failed + times.above(allowed)).saturating_sub(total - rank).max(1);
    match doubt(record, too_many) {
        Some(doubt) => (CheckStatus::Inconclusive, format!("{detail}, but {doubt}")),
        None => (CheckStatus::Liveness, detail),
    }
}

/// Why the test itself may have made so many operations slow.
fn doubt(record: &RunRecord, operations: u64) -> Option<String> {
    let period = &record.load;
    if let LoadVerdict::GeneratorBound(why) = &period.load.verdict {
        return Some(format!("the load generator was the bottleneck ({why})"));
    }
    if record.was_tampered_with() {
        return Some("the links were changed through --proxy-api".to_owned());
    }
    let stalled = stalled(&record.stalls, period.started, period.ended);
    let share = stalled as f64 / period.ended.saturating_sub(period.started).max(1) as f64;
    let in_stalls = (share * period.load.counts.total() as f64).ceil() as u64;
    (in_stalls >= operations).then(|| format!("the machine stalled for {}", duration(stalled)))
}

#[cfg(test)]
mod tests {
    use notation::units::Span;

    use super::super::tests::brief;
    use super::*;
    use crate::facts::Stall;

    const MS: Nanos = 1_000_000;

    /// A load of ten seconds with so many operations of 1 ms, of 100 ms, and that failed.
    fn judged(limits: &'static str, [fast, slow, failed]: [u64; 3], change: fn(&mut RunRecord)) -> Check {
        let limit = |limit: &'static str| {
            let (name, time) = limit.split_once(": ").unwrap();
            let percent = name.strip_prefix('p').map_or(100.0, |percent| percent.parse::<f64>().unwrap());
            LatencyLimit {
                name,
                millionths: (percent * 1e4).round() as u32,
                time: time.parse::<Span>().unwrap().into(),
            }
        };
        let (mut brief, mut record) = (brief(), RunRecord::default());
        brief.checks.latency = Some(limits.split(", ").map(limit).collect());
        let period = &mut record.load;
        for (operations, time) in [(fast, MS), (slow, 100 * MS)] {
            (0..operations).for_each(|_| period.response_times.record(time));
        }
        (period.load.counts.ok, period.load.counts.unknown) = (fast + slow, failed);
        period.ended = 10_000 * MS;
        change(&mut record);
        check(&brief, &record).unwrap()
    }

    #[test]
    fn a_percentile_counts_failures_as_infinitely_slow_and_needs_enough_operations() {
        use CheckStatus::{Inconclusive, Liveness, Pass};
        for (limits, operations, status, detail) in [
            ("p99: 5ms", [990, 5, 5], Pass, "p99 is 1.00 ms, within 5ms"),
            ("p99: 5ms", [989, 11, 0], Liveness, "p99 is 100 ms, above the limit of 5ms"),
            ("p99: 5s", [989, 0, 11], Liveness, "11 of 1,000 operations did not succeed"),
            ("p50: 5ms, max: 100ms", [999, 1, 0], Pass, "; max is 100 ms, within 100ms"),
            ("p50: 5ms, max: 99ms", [999, 1, 0], Liveness, "max is 100 ms"),
            ("max: 1h", [999, 0, 1], Liveness, "max is above the limit"),
            ("p99: 5ms", [999, 0, 0], Inconclusive, "and the load had 999"),
            ("p99.9: 5ms, p95: 5ms", [900, 100, 0], Liveness, "p95 is 100 ms"),
            ("max: 5ms", [0, 0, 0], Inconclusive, "max needs 1 operation,"),
        ] {
            let check = judged(limits, operations, |_| {});
            assert!(check.status == status && check.detail.contains(detail), "{limits}: {check:?}");
        }
    }

    #[test]
    fn the_test_machine_excuses_only_what_it_can_have_caused() {
        fn stall(record: &mut RunRecord) {
            let (from, to) = (1000 * MS, 1200 * MS);
            record.stalls.push(Stall { from, to });
        }
        assert_eq!(judged("p99: 5ms", [975, 25, 0], stall).status, CheckStatus::Inconclusive);
        assert_eq!(judged("p99: 5ms", [900, 100, 0], stall).status, CheckStatus::Liveness);
        let bound = judged("p99: 5ms", [900, 100, 0], |record| {
            record.load.load.verdict = LoadVerdict::GeneratorBound("late".into());
        });
        assert_eq!(bound.status, CheckStatus::Inconclusive);
    }
}
