//! How to test whether a store is linearizable: several threads use the store, a recorder records their requests and the responses, and
//! the checker checks the history.

use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::thread;

use checker::check_linearizable;
use checker::history::{History, Recorder};

type Values = Mutex<HashMap<&'static str, u32>>;

/// The store under test. With the cache it is not linearizable, because writes do not invalidate cached values.
struct Store {
    values: Values,
    cache: Option<Values>,
}

impl Store {
    fn new(cached: bool) -> Store {
        Store { values: Values::default(), cache: cached.then(Values::default) }
    }

    fn put(&self, key: &'static str, value: u32) {
        let mut values = self.values.lock().unwrap_or_else(PoisonError::into_inner);
        values.insert(key, value);
    }

    fn get(&self, key: &'static str) -> Option<u32> {
        let values = self.values.lock().unwrap_or_else(PoisonError::into_inner);
        let value = *values.get(key)?;
        match &self.cache {
            None => Some(value),
            Some(cache) => {
                let mut cache = cache.lock().unwrap_or_else(PoisonError::into_inner);
                Some(*cache.entry(key).or_insert(value))
            }
        }
    }
}

/// Four clients write and read one key. Every value is written once, so every read shows which write it observed.
fn record(store: &Store) -> History {
    let recorder = Recorder::new();
    thread::scope(|scope| {
        for number in 0..4 {
            let mut client = recorder.client();
            scope.spawn(move || {
                for value in number * 100..number * 100 + 50 {
                    let write = client.write("x", value);
                    store.put("x", value);
                    write.ok();

                    let read = client.read("x");
                    read.ok(store.get("x"));
                }
            });
        }
    });
    recorder.history()
}

fn main() {
    for cached in [false, true] {
        let check = check_linearizable(&record(&Store::new(cached)));
        println!("with a cache: {cached}\n{:?}: {}\n", check.status, check.detail);
    }
}

#[cfg(test)]
mod tests {
    use checker::CheckStatus;

    use super::*;

    #[test]
    fn the_store_is_linearizable() {
        let check = check_linearizable(&record(&Store::new(false)));
        assert_eq!(check.status, CheckStatus::Pass, "{}", check.detail);
    }

    /// The test does not depend on timing: the client whose value is cached first overwrites it and reads it again.
    #[test]
    fn a_stale_cache_is_found() {
        let check = check_linearizable(&record(&Store::new(true)));
        assert_eq!(check.status, CheckStatus::Violation, "{}", check.detail);
        let witness = check.witness.expect("a violation has a witness");
        assert_eq!(witness.key, "x");
        assert!((2..=4).contains(&witness.operations.len()), "{witness:?}");
    }
}
