//! Tracks the keys that a run inserts: which inserts were started, and which keys exist.
//!
//! The tracker follows YCSB's `AcknowledgedCounterGenerator`: reads may use the keys of all inserts before the first open one. Unlike YCSB,
//! it excludes inserts that failed or have an unknown outcome; they leave gaps, which positions skip. So [`Inserts::key_at`] returns only
//! acknowledged keys.

use std::collections::BTreeMap;

/// Most gaps stored, at eight bytes each. At this limit [`Inserts::known`] stops growing, so later inserts are not
/// read.
const GAPS_MAX: usize = 1 << 20;

/// The keys that a run inserts after its records, by number.
#[derive(Debug, Clone)]
pub struct Inserts {
    records: u64,
    started: u64,
    /// All inserts below this one have ended.
    ended_below: u64,
    /// Inserts that ended out of order, and whether they were acknowledged. At most as many as are in flight.
    ended_out_of_order: BTreeMap<u64, bool>,
    /// Inserts below `ended_below` that were not acknowledged, in order.
    gaps: Vec<u64>,
}

impl Inserts {
    /// No inserts yet; their key numbers follow the `records`.
    pub fn beyond(records: u64) -> Inserts {
        Inserts { records, started: 0, ended_below: 0, ended_out_of_order: BTreeMap::new(), gaps: Vec::new() }
    }

    /// Starts an insert and returns the number of its key, which is unique.
    pub fn start(&mut self) -> u64 {
        self.started += 1;
        self.records + self.started - 1
    }

    /// Number of inserts started.
    pub fn started(&self) -> u64 {
        self.started
    }

    /// Ends the insert of `key`. Ignores keys that were not started or have already ended.
    pub fn end(&mut self, key: u64, acknowledged: bool) {
        let Some(ordinal) = key.checked_sub(self.records) else {
            return;
        };
        if ordinal < self.ended_below || ordinal >= self.started || self.gaps.len() >= GAPS_MAX {
            return;
        }
        self.ended_out_of_order.entry(ordinal).or_insert(acknowledged);
        while let Some(acknowledged) = self.ended_out_of_order.remove(&self.ended_below) {
            if !acknowledged {
                self.gaps.push(self.ended_below);
            }
            self.ended_below += 1;
            if self.gaps.len() >= GAPS_MAX {
                self.ended_out_of_order.clear();
            }
        }
    }

    /// Number of keys known to exist: the records, and the acknowledged inserts before the first open one.
    /// [`Workload::operation`](super::Workload::operation) needs it.
    pub fn known(&self) -> u64 {
        self.records + self.ended_below - self.gaps.len() as u64
    }

    /// The key number at a position below [`Inserts::known`]. Records come first, then the acknowledged inserts in the
    /// order in which they were started.
    pub fn key_at(&self, position: u64) -> u64 {
        let Some(nth) = position.checked_sub(self.records) else {
            return position;
        };
        // `gap - at` acknowledged inserts precede gap number `at`. This never decreases, so a binary search works.
        let (mut low, mut high) = (0, self.gaps.len());
        while low < high {
            let middle = low + (high - low) / 2;
            if self.gaps[middle] - middle as u64 <= nth {
                low = middle + 1;
            } else {
                high = middle;
            }
        }
        self.records + nth + low as u64
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn keys_become_known_in_order_and_gaps_are_skipped() {
        let mut inserts = Inserts::beyond(10);
        assert_eq!((inserts.known(), inserts.key_at(9)), (10, 9));
        let keys: Vec<u64> = (0..5).map(|_| inserts.start()).collect();
        assert_eq!((keys, inserts.started()), (vec![10, 11, 12, 13, 14], 5));
        inserts.end(11, true);
        assert_eq!(inserts.known(), 10, "10 is still open");
        inserts.end(10, false);
        assert_eq!((inserts.known(), inserts.key_at(10)), (11, 11));
        inserts.end(12, false);
        inserts.end(14, true);
        inserts.end(13, true);
        assert_eq!(inserts.known(), 13);
        let known: Vec<u64> = (9..13).map(|position| inserts.key_at(position)).collect();
        assert_eq!(known, [9, 11, 13, 14]);
    }

    #[test]
    fn unknown_and_ended_inserts_are_ignored() {
        let mut inserts = Inserts::beyond(10);
        inserts.start();
        for key in [0, 9, 11, 500] {
            inserts.end(key, true);
        }
        assert_eq!(inserts.known(), 10);
        inserts.end(10, false);
        inserts.end(10, true);
        assert_eq!(inserts.known(), 10);
        let next = inserts.start();
        inserts.end(next, true);
        assert_eq!((inserts.known(), inserts.key_at(10)), (11, 11));
    }

    #[test]
    fn at_the_limit_of_gaps_no_more_keys_become_known() {
        let mut inserts = Inserts::beyond(1);
        for _ in 0..GAPS_MAX {
            let key = inserts.start();
            inserts.end(key, false);
        }
        for _ in 0..10 {
            let key = inserts.start();
            inserts.end(key, true);
        }
        assert_eq!((inserts.known(), inserts.gaps.len(), inserts.ended_out_of_order.len()), (1, GAPS_MAX, 0));
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        /// Compares with a model that stores everything.
        #[test]
        fn acknowledged_inserts_before_the_first_open_one_are_known(
            records in 0_u64..100,
            fates in proptest::collection::vec((any::<bool>(), any::<u16>()), 0..200),
            open in proptest::collection::vec(any::<prop::sample::Index>(), 0..3),
        ) {
            let mut inserts = Inserts::beyond(records);
            for _ in &fates {
                inserts.start();
            }
            let open: Vec<usize> = if fates.is_empty() {
                Vec::new()
                } else {
                open.iter().map(|at| at.index(fates.len())).collect()
            };
            let mut order: Vec<usize> = (0..fates.len()).filter(|at| !open.contains(at)).collect();
            order.sort_by_key(|at| fates[*at].1);
            for at in order {
                inserts.end(records + at as u64, fates[at].0);
            }
            let first_open = open.iter().copied().min().unwrap_or(fates.len());
            let expected: Vec<u64> = (0..records)
                .chain((0..first_open).filter(|at| fates[*at].0).map(|at| records + at as u64))
                .collect();
            let known: Vec<u64> = (0..inserts.known()).map(|position| inserts.key_at(position)).collect();
            prop_assert_eq!(known, expected);
        }
    }
}
