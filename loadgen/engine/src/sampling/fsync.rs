//! Fsync totals of a server.
//!
//! Fsyncs before the first page do not count. A restarted server, detected by a falling counter, continues the totals.
//! Percentiles are upper bounds of the server's own histogram buckets.

use record::FsyncUse;
use record::statistics::percentile_rank;

use super::scrape::Fsyncs;

#[derive(Debug, Default)]
pub(super) struct FsyncTotals {
    base: Option<Fsyncs>,
    last: Fsyncs,
    /// Fsyncs of earlier processes of the same server.
    ended: Fsyncs,
    max: Option<u64>,
}

impl FsyncTotals {
    /// Adds the counters of a page. `from_zero`: the server started after the sampling.
    pub(super) fn update(&mut self, now: Fsyncs, from_zero: bool) {
        if self.base.is_none() {
            self.base = Some(if from_zero { Fsyncs::default() } else { now.clone() });
        } else if now.count < self.last.count || now.total < self.last.total {
            self.ended = self.so_far();
            self.base = Some(Fsyncs::default());
        }
        self.max = self.max.max(now.max);
        self.last = now;
    }

    /// Count and nanoseconds so far; `None` before the first page.
    pub(super) fn count_and_total(&self) -> Option<(u64, u64)> {
        let base = self.base.as_ref()?;
        Some((
            self.ended.count + (self.last.count - base.count.min(self.last.count)),
            self.ended.total + (self.last.total - base.total.min(self.last.total)),
        ))
    }

    fn so_far(&self) -> Fsyncs {
        let (count, total) = self.count_and_total().unwrap_or_default();
        let base = self.base.as_ref().map_or(&[][..], |base| &base.buckets);
        Fsyncs {
            count,
            total,
            max: self.max,
            buckets: add(&self.ended.buckets, &subtract(&self.last.buckets, base)),
        }
    }

    /// The totals for the record.
    pub(super) fn summary(&self) -> Option<FsyncUse> {
        self.base.as_ref()?;
        let all = self.so_far();
        Some(FsyncUse {
            count: all.count,
            total: all.total,
            mean: all.total.checked_div(all.count),
            p50: quantile_bound(&all.buckets, 500_000),
            p99: quantile_bound(&all.buckets, 990_000),
            max: all.max,
        })
    }
}

/// Subtracts an earlier state of a cumulative histogram, which may be empty.
fn subtract(now: &[(u64, u64)], base: &[(u64, u64)]) -> Vec<(u64, u64)> {
    let before = |edge| base.iter().find(|(of, _)| *of == edge).map_or(0, |(_, count)| *count);
    now.iter().map(|&(edge, count)| (edge, count.saturating_sub(before(edge)))).collect()
}

/// Adds two cumulative histograms; if their bounds differ, returns only the newer one.
fn add(older: &[(u64, u64)], newer: &[(u64, u64)]) -> Vec<(u64, u64)> {
    let same = older.len() == newer.len() && older.iter().zip(newer).all(|(a, b)| a.0 == b.0);
    if same { older.iter().zip(newer).map(|(a, b)| (a.0, a.1 + b.1)).collect() } else { newer.to_vec() }
}

/// The bucket bound of a quantile in millionths; `None` if it is infinite.
fn quantile_bound(buckets: &[(u64, u64)], millionths: u32) -> Option<u64> {
    let total = buckets.last()?.1;
    let rank = percentile_rank(millionths, total);
    let (edge, _) = buckets.iter().find(|(_, count)| *count >= rank.max(1))?;
    (*edge != u64::MAX).then_some(*edge)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(count: u64, total: u64, buckets: [u64; 2]) -> Fsyncs {
        Fsyncs {
            count,
            total,
            max: Some(total / 10),
            buckets: vec![(1000, buckets[0]), (2000, buckets[1]), (u64::MAX, count)],
        }
    }

    #[test]
    fn fsyncs_before_the_first_page_do_not_count() {
        let mut totals = FsyncTotals::default();
        assert_eq!((totals.summary(), totals.count_and_total()), (None, None));
        totals.update(page(1000, 90_000_000, [0, 0]), false);
        assert_eq!(totals.count_and_total(), Some((0, 0)));
        assert_eq!(totals.summary().unwrap().mean, None);
        totals.update(page(1100, 90_150_000, [60, 99]), false);
        let all = totals.summary().unwrap();
        assert_eq!((all.count, all.total, all.mean), (100, 150_000, Some(1500)));
        assert_eq!((all.p50, all.p99), (Some(1000), Some(2000)));
    }

    #[test]
    fn a_restarted_server_continues_the_totals() {
        let mut totals = FsyncTotals::default();
        totals.update(page(100, 1000, [0, 0]), false);
        totals.update(page(150, 1500, [50, 50]), false);
        totals.update(page(10, 700, [0, 10]), false);
        totals.update(page(50, 1400, [0, 50]), false);
        let all = totals.summary().unwrap();
        assert_eq!((all.count, all.total), (100, 1900));
        assert_eq!((all.p50, all.p99, all.max), (Some(1000), Some(2000), Some(150)));
    }

    #[test]
    fn a_late_server_counts_from_zero() {
        let mut totals = FsyncTotals::default();
        totals.update(page(10, 700, [0, 10]), true);
        assert_eq!(totals.count_and_total(), Some((10, 700)));
    }

    #[test]
    fn quantiles_in_the_infinite_bucket_are_unknown() {
        let mut totals = FsyncTotals::default();
        totals.update(page(0, 0, [0, 0]), false);
        totals.update(page(100, 900, [60, 90]), false);
        let all = totals.summary().unwrap();
        assert_eq!((all.p50, all.p99), (Some(1000), None));
        assert_eq!(quantile_bound(&[], 500_000), None);
        assert_eq!(quantile_bound(&[(1000, 0), (u64::MAX, 0)], 500_000), None);
    }
}
