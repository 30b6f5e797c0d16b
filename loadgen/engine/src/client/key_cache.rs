//! Remembers which endpoint has served a key, for a store whose shards show only in its refusals.

use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

/// Keys that share an entry cost a refusal now and then.
const ENTRIES: usize = 1 << 18;

/// By the hash of a key, the number of its endpoint plus 1; 0 if that is unknown.
#[derive(Debug)]
pub(super) struct KeyCache(Vec<AtomicU8>);

impl KeyCache {
    pub(super) fn new() -> KeyCache {
        KeyCache(std::iter::repeat_with(AtomicU8::default).take(ENTRIES).collect())
    }

    pub(super) fn endpoint(&self, key: &str) -> Option<usize> {
        usize::from(self.entry(key).load(Relaxed)).checked_sub(1)
    }

    pub(super) fn set(&self, key: &str, endpoint: usize) {
        self.entry(key).store(u8::try_from(endpoint + 1).unwrap_or(0), Relaxed);
    }

    fn entry(&self, key: &str) -> &AtomicU8 {
        &self.0[BuildHasherDefault::<DefaultHasher>::new().hash_one(key) as usize % ENTRIES]
    }
}
