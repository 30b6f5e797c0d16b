//! In a store with shards: which nodes serve the busiest keys, and when all shards have taken a write.

use std::collections::BTreeMap;

use record::Nanos;

/// The number of keys whose nodes are remembered.
const KEYS_MAX: usize = 16;

#[derive(Default)]
pub(super) struct Shards {
    /// The node that acknowledged the last write of each of the first keys, which most clients share. Keys are ordered by their length and
    /// name, and so by their number.
    writers: BTreeMap<(usize, String), usize>,
    /// Each shard has acknowledged a write that began at this time or later.
    pub(super) written: Option<Nanos>,
}

impl Shards {
    pub(super) fn acknowledged(&mut self, key: &str, node: usize) {
        self.writers.insert((key.len(), key.to_owned()), node);
        if self.writers.len() > KEYS_MAX {
            self.writers.pop_last();
        }
    }

    /// The node among `leaders` that serves the first key; any of them if none has served one.
    pub(super) fn leader_under_load(&self, leaders: &[usize]) -> Option<usize> {
        self.writers.values().find(|node| leaders.contains(node)).or(leaders.first()).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_leader_under_load_follows_the_first_key_through_a_failover() {
        let mut shards = Shards::default();
        assert_eq!(shards.leader_under_load(&[]), None);
        (10..100).for_each(|key| shards.acknowledged(&format!("k{key}"), 1));
        shards.acknowledged("k2", 2);
        assert_eq!(shards.leader_under_load(&[0, 1, 2]), Some(2));
        assert_eq!(shards.leader_under_load(&[0, 1]), Some(1));
        shards.acknowledged("k2", 5);
        assert_eq!(shards.leader_under_load(&[0, 1, 2, 5]), Some(5));
    }
}
