//! Selects the calls that prove a violation on a mutex.

use super::prefix::{Prefix, Selection};
use crate::proof::{INCOMPLETE, OPERATIONS_MAX};

/// Leaves out each acquire together with its release, since either alone would make a correct call look wrong.
pub(super) fn select(prefix: &Prefix<'_>, is_same_process: impl Fn(usize, usize) -> bool) -> Selection {
    let (calls, accused) = (prefix.calls, prefix.accused);
    let is_acquire = |call: usize| calls[call].op.function == "acquire";
    let mut others: Vec<usize> = Vec::new();
    for &call in prefix.changes.iter().filter(|call| **call != accused) {
        let candidates = if is_acquire(call) { 0..0 } else { 0..others.len() };
        let released = candidates
            .filter(|at| is_acquire(others[*at]) && prefix.argument(others[*at]) == prefix.argument(call))
            .min_by_key(|at| {
                (calls[others[*at]].end > calls[accused].end, !is_same_process(others[*at], call))
            });
        if let Some(at) = released {
            others.remove(at);
        } else {
            others.push(call);
        }
    }
    // Those who still wait for the lock can only explain a release.
    if is_acquire(accused) && others.iter().all(|call| is_acquire(*call)) {
        others.retain(|call| calls[*call].end <= calls[accused].end);
    }
    let mut shown = [&others[..], &[accused]].concat();
    if !prefix.fails(&shown) || prefix.fails(&others) {
        shown.clone_from(&prefix.changes);
    }
    if shown.len() <= OPERATIONS_MAX {
        return Selection { shown, omission: "" };
    }
    let latest = others.into_iter().rev().take(OPERATIONS_MAX - 1);
    Selection { shown: latest.chain([accused]).collect(), omission: INCOMPLETE }
}
