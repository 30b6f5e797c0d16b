//! The outcomes of the transactions, and how many of them met on a key.

use record::{EventKind, Nanos};

use crate::history::transactions::{History, NEVER};

/// The numbers of transactions in a history.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Counts {
    /// Those that were acknowledged.
    pub committed: u64,
    /// Those that were rolled back.
    pub failed: u64,
    /// Those of unknown outcome, whether or not a read shows that they committed.
    pub unknown: u64,
    /// Those that have not failed, and were open at the same time as another such one on the same key, which at least one of the two writes.
    /// Without them, a history says little about isolation.
    pub overlapping: u64,
}

impl Counts {
    pub(super) fn of(history: &History) -> Counts {
        let count = |outcome| history.transactions.iter().filter(|one| one.outcome == outcome).count() as u64;
        Counts {
            committed: count(EventKind::Ok),
            failed: count(EventKind::Fail),
            unknown: count(EventKind::Info),
            overlapping: overlapping(history),
        }
    }
}

fn overlapping(history: &History) -> u64 {
    // A transaction without a completion would overlap with all later ones.
    let span = |number: u32| match history.transaction(number) {
        one if one.end == NEVER => (one.start, one.start),
        one => (one.start, one.end),
    };
    let invoked = history.numbers().filter(|one| {
        history.transaction(*one).has_invocation && history.transaction(*one).outcome != EventKind::Fail
    });
    let mut by_start: Vec<u32> = invoked.collect();
    by_start.sort_by_key(|number| history.transaction(*number).start);
    let mut overlaps = vec![false; history.len()];
    sweep(history, by_start.iter().map(|one| (*one, span(*one))), &mut overlaps);
    // With time reversed, the same sweep finds the overlaps with transactions that start later.
    let reversed = |(start, end): (Nanos, Nanos)| (NEVER - 1 - end, NEVER - 1 - start);
    sweep(history, by_start.iter().rev().map(|one| (*one, reversed(span(*one)))), &mut overlaps);
    overlaps.into_iter().filter(|overlaps| *overlaps).count() as u64
}

/// Marks each transaction that starts before the end of a conflicting one that came earlier in `spans`.
fn sweep(history: &History, spans: impl Iterator<Item = (u32, (Nanos, Nanos))>, overlaps: &mut [bool]) {
    // For each key, the first time after all its writers, and after all its transactions.
    let mut busy_until = vec![[0; 2]; history.keys.len()];
    for (number, (start, end)) in spans {
        let steps = history.steps_of(number);
        overlaps[number as usize] |= steps
            .iter()
            .any(|step| start < busy_until[step.key as usize][usize::from(step.written().is_some())]);
        for step in steps {
            let [writers, all] = &mut busy_until[step.key as usize];
            *all = (end + 1).max(*all);
            if step.written().is_some() {
                *writers = (end + 1).max(*writers);
            }
        }
    }
}
