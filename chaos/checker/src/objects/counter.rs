//! The range of values that a read of a counter may return.

use std::ops::RangeInclusive;

use super::prefix::{Argument, Prefix};
use crate::proof::{OPERATIONS_MAX, WINDOW_MAX};

/// The argument that the accused read is outside the range which the adds allow, from the start or from an earlier read on.
pub(super) fn out_of_range(prefix: &Prefix<'_>) -> Option<Argument> {
    let since = |read: Option<usize>| {
        let (range, adds) = range_since(prefix, read);
        // A counter wraps around, so sums beyond its limits exclude nothing.
        let wraps = [range.start(), range.end()].iter().any(|sum| i64::try_from(**sum).is_err());
        if wraps || range.contains(&result(prefix, prefix.accused)) {
            return None;
        }
        let range = display(&range);
        let reason = match read {
            None => format!(", although the adds allow only {range}"),
            Some(read) => format!(
                ", although {} had been returned at {}, after which the adds allow only {range}",
                result(prefix, read),
                prefix.ended(read)
            ),
        };
        let latest = adds.into_iter().rev();
        Some(Argument::new(read.into_iter().chain(latest), reason))
    };
    let earlier = prefix.reads.iter().rev().filter(|read| prefix.precedes(**read, prefix.accused));
    let since_a_read = || earlier.take(WINDOW_MAX).find_map(|read| since(Some(*read)));
    // Where the adds are too many to show, an earlier read stands for most of them.
    if prefix.changes.len() < OPERATIONS_MAX {
        since(None).or_else(since_a_read)
    } else {
        since_a_read().or_else(|| since(None))
    }
}

/// The words for a read that is wrong although it is within the range.
pub(super) fn within_range(prefix: &Prefix<'_>) -> String {
    format!(" (the adds allow some values from {})", display(&range_since(prefix, None).0))
}

/// The range of the accused read, with the adds that may have taken effect since the earlier read or the start.
fn range_since(prefix: &Prefix<'_>, read: Option<usize>) -> (RangeInclusive<i128>, Vec<usize>) {
    let mut adds = prefix.changes.clone();
    adds.retain(|add| read.is_none_or(|read| !prefix.precedes(*add, read)));
    let mut low = read.map_or(0, |read| result(prefix, read));
    let mut high = low;
    for &add in &adds {
        let amount: i128 = prefix.argument(add).parse().unwrap_or(0);
        let is_certain =
            prefix.precedes(add, prefix.accused) && read.is_none_or(|read| prefix.precedes(read, add));
        low += if is_certain { amount } else { amount.min(0) };
        high += if is_certain { amount } else { amount.max(0) };
    }
    (low..=high, adds)
}

fn result(prefix: &Prefix<'_>, read: usize) -> i128 {
    prefix.results(read).find_map(|text| text.parse().ok()).unwrap_or(0)
}

fn display(range: &RangeInclusive<i128>) -> String {
    if range.start() == range.end() {
        range.start().to_string()
    } else {
        format!("{} to {}", range.start(), range.end())
    }
}
