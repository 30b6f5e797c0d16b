//! Numbers the states of a list or text that only grows at its end.
//!
//! A read returns the whole list or text. So only states that are a prefix of some result need to be distinguished; all others are
//! one state, [`DEAD_END`]. That stops the search early on a wrong order.

use std::collections::HashMap;
use std::hash::Hash;

use foldhash::fast::FixedState;

/// The number of a prefix.
pub(super) type Prefix = u32;

/// The empty prefix.
pub(super) const EMPTY: Prefix = 0;

/// Any state that is not a prefix of a result.
pub(super) const DEAD_END: Prefix = u32::MAX;

/// A trie of all results.
pub(super) struct Prefixes<'a, T> {
    children: HashMap<(Prefix, T), Prefix, FixedState>,
    /// For each prefix, the one without its last element. It has a smaller number.
    parent: Vec<Prefix>,
    /// The last inserted result, and the numbers of its prefixes, shortest first. The next result usually shares most of them.
    last: &'a [T],
    path: Vec<Prefix>,
}

impl<'a, T: Copy + Eq + Hash> Prefixes<'a, T> {
    pub(super) fn new() -> Self {
        Self { children: HashMap::default(), parent: vec![EMPTY], last: &[], path: vec![EMPTY] }
    }

    pub(super) fn insert(&mut self, result: &'a [T]) -> Prefix {
        let common = common(self.last, result);
        self.path.truncate(common + 1);
        let mut prefix = self.path[common];
        for part in &result[common..] {
            let next = self.parent.len() as Prefix;
            let longer = *self.children.entry((prefix, *part)).or_insert(next);
            if longer == next {
                self.parent.push(prefix);
            }
            prefix = longer;
            self.path.push(prefix);
        }
        self.last = result;
        prefix
    }

    /// The state after `more` is appended to `prefix`.
    pub(super) fn extend(&self, prefix: Prefix, more: &[T]) -> Prefix {
        let longer =
            more.iter().try_fold(prefix, |prefix, part| self.children.get(&(prefix, *part)).copied());
        longer.unwrap_or(DEAD_END)
    }

    /// For each prefix, whether a longer one starts with it.
    pub(super) fn are_extended(&self) -> Vec<bool> {
        let mut are_extended = vec![false; self.parent.len()];
        for prefix in &self.parent[1..] {
            are_extended[*prefix as usize] = true;
        }
        are_extended
    }

    /// An index for [`Descendants::begins_with`].
    pub(super) fn descendants(&self) -> Descendants {
        let mut size = vec![1; self.parent.len()];
        for prefix in (1..size.len()).rev() {
            size[self.parent[prefix] as usize] += size[prefix];
        }
        let mut place = vec![0; size.len()];
        let mut next_place = vec![1; size.len()];
        for prefix in 1..size.len() {
            let shorter = self.parent[prefix] as usize;
            place[prefix] = next_place[shorter];
            next_place[shorter] += size[prefix];
            next_place[prefix] = place[prefix] + 1;
        }
        Descendants { place, size }
    }
}

/// The prefixes in depth-first order: each is followed by those that start with it.
pub(super) struct Descendants {
    place: Vec<u32>,
    /// For each prefix, the number of prefixes that start with it, itself included.
    size: Vec<u32>,
}

impl Descendants {
    pub(super) fn begins_with(&self, longer: Prefix, shorter: Prefix) -> bool {
        if shorter == DEAD_END || longer == DEAD_END {
            return false;
        }
        let (first, size) = (self.place[shorter as usize], self.size[shorter as usize]);
        (first..first + size).contains(&self.place[longer as usize])
    }
}

/// The length of the common prefix. Compares block by block, since results are long.
fn common<T: Eq>(a: &[T], b: &[T]) -> usize {
    const BLOCK: usize = 64;
    let blocks = a.as_chunks::<BLOCK>().0.iter().zip(b.as_chunks::<BLOCK>().0);
    let same = blocks.take_while(|(a, b)| a == b).count() * BLOCK;
    same + a[same..].iter().zip(&b[same..]).take_while(|(a, b)| a == b).count()
}
