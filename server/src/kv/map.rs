//! A sorted map that can be frozen for a snapshot while writes continue.
//!
//! Normally there is one sorted map. While a frozen copy exists, that map is shared and immutable, and changes go to an overlay.
//! After the copy is dropped, [`Map::settle`] merges the overlay in bounded steps, so no call takes long. Reads always see the
//! same result.

use std::collections::{BTreeMap, btree_map};
use std::iter::Peekable;
use std::ops::Bound;
use std::sync::Arc;

use super::Versioned;

/// Most keys merged per call: well below a millisecond for short keys in a map of millions.
const SETTLE_KEYS_MAX: usize = 512;

/// Keys and their versions, including tombstones.
#[derive(Debug, Default)]
pub(super) struct Map {
    keys: Arc<BTreeMap<String, Versioned>>,
    /// Changes since `keys` was frozen that are not merged yet; `None` marks a removed key.
    overlay: BTreeMap<String, Option<Versioned>>,
    frozen: bool,
}

impl Map {
    pub(super) fn of(keys: BTreeMap<String, Versioned>) -> Map {
        Map { keys: Arc::new(keys), ..Map::default() }
    }

    pub(super) fn get(&self, key: &str) -> Option<&Versioned> {
        match self.overlay.get(key) {
            Some(version) => version.as_ref(),
            None => self.keys.get(key),
        }
    }

    /// Sets a key and returns its previous version.
    pub(super) fn insert(&mut self, key: String, version: Versioned) -> Option<Versioned> {
        match self.both_unless_frozen() {
            None => {
                let before = self.overlay.insert(key.clone(), Some(version));
                before.unwrap_or_else(|| self.keys.get(&key).cloned())
            }
            Some((keys, overlay)) => {
                let newest = if mutant!(H21) { overlay.get(&key).cloned() } else { overlay.remove(&key) };
                let older = keys.insert(key, version);
                newest.unwrap_or(older)
            }
        }
    }

    /// Removes a key completely, including its tombstone.
    pub(super) fn remove(&mut self, key: &str) {
        match self.both_unless_frozen() {
            None => {
                self.overlay.insert(key.to_owned(), None);
            }
            Some((keys, overlay)) => {
                overlay.remove(key);
                keys.remove(key);
            }
        }
    }

    /// The keys from `start` on, in order, with their newest version.
    pub(super) fn range(&self, start: &str) -> Range<'_> {
        let from = (Bound::Included(start), Bound::Unbounded);
        Range {
            older: self.keys.range::<str, _>(from).peekable(),
            overlay: self.overlay.range::<str, _>(from).peekable(),
        }
    }

    /// An immutable copy in constant time; `None` while an earlier copy is in use or the overlay is not merged yet: see
    /// [`Map::settle`].
    pub(super) fn freeze(&mut self) -> Option<Arc<BTreeMap<String, Versioned>>> {
        if self.frozen || !self.overlay.is_empty() {
            return None;
        }
        self.frozen = true;
        Some(Arc::clone(&self.keys))
    }

    /// Allows the overlay to be merged. Returns false if the frozen copy has not been dropped yet.
    pub(super) fn thaw(&mut self) -> bool {
        if Arc::get_mut(&mut self.keys).is_none() {
            return false;
        }
        self.frozen = false;
        true
    }

    /// Merges a bounded number of changes from the overlay, unless the map is frozen. Returns true when none is left.
    pub(super) fn settle(&mut self) -> bool {
        let Some((keys, overlay)) = self.both_unless_frozen() else {
            return false;
        };
        for _ in 0..SETTLE_KEYS_MAX {
            match overlay.pop_first() {
                None => return true,
                Some((key, Some(version))) => drop(keys.insert(key, version)),
                Some((key, None)) => drop(keys.remove(&key)),
            }
        }
        overlay.is_empty()
    }

    /// The main map and the overlay, unless the main map is frozen.
    #[allow(clippy::type_complexity)]
    fn both_unless_frozen(
        &mut self,
    ) -> Option<(&mut BTreeMap<String, Versioned>, &mut BTreeMap<String, Option<Versioned>>)> {
        if self.frozen { None } else { Some((Arc::get_mut(&mut self.keys)?, &mut self.overlay)) }
    }
}

/// See [`Map::range`].
pub(super) struct Range<'a> {
    older: Peekable<btree_map::Range<'a, String, Versioned>>,
    overlay: Peekable<btree_map::Range<'a, String, Option<Versioned>>>,
}

impl<'a> Iterator for Range<'a> {
    type Item = (&'a String, &'a Versioned);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match (self.older.peek(), self.overlay.peek()) {
                (_, None) => return self.older.next(),
                (Some((older, _)), Some((overlay, _))) if older < overlay => return self.older.next(),
                (older, Some((overlay, _))) => {
                    if older.is_some_and(|(older, _)| older == overlay) {
                        self.older.next();
                    }
                    if let Some((key, Some(version))) = self.overlay.next() {
                        return Some((key, version));
                    }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn version(index: u64) -> Versioned {
        Versioned { value: None, index }
    }

    fn content(map: &Map, start: &str) -> Vec<(String, Versioned)> {
        let range = map.range(start);
        range.map(|(key, version)| (key.clone(), version.clone())).collect()
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        /// In every state (frozen, thawed, partly merged) the map equals a plain one.
        #[test]
        fn equals_a_plain_map_in_every_state(
            steps in prop::collection::vec((0_u8..10, 0_u16..1500, 1_u16..900), 1..80)
        ) {
            let (mut map, mut plain) = (Map::default(), BTreeMap::new());
            let (mut copy, mut frozen) = (None, BTreeMap::new());
            let mut index = 0;
            for (action, first, count) in steps {
                let keys = (first..first + count).map(|number| format!("{number:04}"));
                match action {
                    0 if copy.is_none() => {
                        copy = map.freeze();
                        frozen = plain.clone();
                    }
                    1 => {
                        copy = None;
                        prop_assert!(map.thaw());
                    }
                    2 | 3 => {
                        let settled = map.settle();
                        prop_assert_eq!(settled, copy.is_none() && !map.frozen && map.overlay.is_empty());
                    }
                    4 | 5 => keys.for_each(|key| {
                        map.remove(&key);
                        plain.remove(&key);
                    }),
                    _ => for key in keys {
                        index += 1;
                        prop_assert_eq!(map.insert(key.clone(), version(index)), plain.insert(key, version(index)));
                    },
                }
                let start = format!("{first:04}");
                let expected: Vec<_> = plain.range(start.clone()..).map(|(key, at)| (key.clone(), at.clone())).collect();
                prop_assert_eq!(content(&map, &start), expected);
                prop_assert_eq!(map.get(&start), plain.get(&start));
                if let Some(copy) = &copy {
                    prop_assert_eq!(&**copy, &frozen);
                }
            }
        }
    }

    #[test]
    fn the_overlay_is_merged_in_bounded_steps_while_writes_continue() {
        let mut map = Map::default();
        let copy = map.freeze();
        let changed = 10 * SETTLE_KEYS_MAX as u64;
        for index in 0..changed {
            map.insert(format!("{index}"), version(index));
        }
        assert!(!map.settle(), "nothing is merged while the copy is in use");
        drop(copy);
        assert!(map.thaw());
        assert_eq!(map.overlay.len() as u64, changed, "`thaw` merges nothing");
        let mut steps = 0;
        loop {
            let left = map.overlay.len();
            let settled = map.settle();
            assert!(left - map.overlay.len() <= SETTLE_KEYS_MAX, "each step is bounded");
            if settled {
                break;
            }
            assert!(map.freeze().is_none(), "the overlay is not merged yet");
            map.insert(format!("other{steps}"), version(steps));
            steps += 1;
        }
        assert!(steps < 10, "merging outpaces the writes");
        assert!(map.freeze().is_some());
        assert_eq!(map.range("").count() as u64, changed + steps);
    }
}
