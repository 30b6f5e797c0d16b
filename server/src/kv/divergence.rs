//! Detects whether two states come from diverged logs. A snapshot has no log that could be compared.

use super::{DELETION_ENTRIES, Store};
use crate::raft::Index;

impl Store {
    /// The index of a change in the earlier of two states that the later one neither contains nor has overwritten. Then they
    /// come from different logs. Takes one pass over both.
    pub(crate) fn divergence(&self, other: &Store) -> Option<Index> {
        let (earlier, later) = if self.applied <= other.applied { (self, other) } else { (other, self) };
        let mut later_keys = later.map.range("").peekable();
        earlier.map.range("").find_map(|(key, version)| {
            while later_keys.next_if(|(other, _)| *other < key).is_some() {}
            let is_explained = match later_keys.next_if(|(other, _)| *other == key) {
                Some((_, now)) => now.index > earlier.applied || now == version,
                // The key's tombstone may have been purged.
                None => {
                    let deleted = version.value.as_ref().map_or(version.index, |_| earlier.applied + 1);
                    deleted.saturating_add(DELETION_ENTRIES) <= later.applied
                }
            };
            (!is_explained).then_some(version.index)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kv::Versioned;

    /// A state with these keys, values and indexes. An empty value is a tombstone.
    fn state(applied: Index, keys: &[(&str, &'static str, Index)]) -> Store {
        let keys = keys.iter().map(|&(key, value, index)| {
            let value = (!value.is_empty()).then(|| value.into());
            (key.to_owned(), Versioned { value, index })
        });
        Store::restore(applied, keys, [])
    }

    #[test]
    fn a_later_state_contains_or_has_overwritten_every_change() {
        let (kept, gone) = (("b", "1", 5), ("d", "", 7));
        let earlier = state(10, &[kept, gone]);
        for (later, expected) in [
            (state(10, &[kept, gone]), None),
            (state(20, &[("a", "1", 12), kept, ("c", "1", 13), gone]), None),
            (state(20, &[("b", "", 11), ("d", "2", 12)]), None),
            (state(7 + DELETION_ENTRIES, &[kept]), None),
            (state(11 + DELETION_ENTRIES, &[]), None),
            (state(20, &[gone]), Some(5)),
            (state(20, &[("b", "0", 4), gone]), Some(5)),
            (state(20, &[("b", "2", 5), gone]), Some(5)),
            (state(20, &[kept, ("d", "1", 6)]), Some(7)),
            (state(6 + DELETION_ENTRIES, &[kept]), Some(7)),
            (state(10 + DELETION_ENTRIES, &[]), Some(5)),
        ] {
            assert_eq!(earlier.divergence(&later), expected, "{later:?}");
            assert_eq!(later.divergence(&earlier), expected, "{later:?}");
        }
    }
}
