//! Counts the results that wait to be encoded. They share their values with the store, but keep them in memory after an overwrite.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, Weak};

use bytes::Bytes;

use super::SMALL_BYTES_MAX;
use super::budget::{Budget, Share};
use crate::kv::{Applied, Events, Reply};
use crate::node::{Found, Read, ResultValue};

/// Limit of the keys and values in waiting results.
const CONTENT_BYTES_MAX: usize = 256 << 20;
/// The operations of batches may take the count up to here, so that large values alone end no batch stream.
const TOTAL_BYTES_MAX: usize = CONTENT_BYTES_MAX + (64 << 20);
/// What an operation of a batch counts as, without its value. Its result may have the text of an error.
const OPERATION_BYTES: usize = 512;
/// What an entry of a scan or an event of a watch counts as, without its key and value.
const ENTRY_BYTES: usize = 64;

/// What a result keeps in memory.
#[derive(Default)]
pub(crate) struct Contents<'a> {
    large_values: Vec<&'a Bytes>,
    other_bytes: usize,
}

impl<'a> Contents<'a> {
    /// Only a result that has changed no key has contents.
    pub(crate) fn of_result(result: &'a ResultValue) -> Contents<'a> {
        let mut contents = Contents::default();
        match result {
            ResultValue::Found(Found { read: Read::Key(version), .. })
            | ResultValue::Applied(Applied { reply: Reply::NotSwapped(version), .. }) => {
                contents.add(0, version.value.as_ref())
            }
            ResultValue::Found(Found { read: Read::Range(page), .. }) => {
                for (key, version) in &page.entries {
                    contents.add(ENTRY_BYTES + key.len(), version.value.as_ref());
                }
            }
            ResultValue::Applied(_) => {}
        }
        contents
    }

    pub(crate) fn of_events(found: &'a Events) -> Contents<'a> {
        let mut contents = Contents::default();
        for event in &found.events {
            contents.add(ENTRY_BYTES + event.key.len(), event.value.as_ref());
        }
        contents
    }

    fn add(&mut self, bytes: usize, value: Option<&'a Bytes>) {
        self.other_bytes += bytes;
        match value {
            Some(value) if value.len() > SMALL_BYTES_MAX => self.large_values.push(value),
            small => self.other_bytes += small.map_or(0, Bytes::len),
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.large_values.is_empty() && self.other_bytes == 0
    }

    pub(crate) fn is_small(&self) -> bool {
        self.large_values.is_empty() && self.other_bytes <= SMALL_BYTES_MAX
    }
}

/// The waiting results of a node. A large value counts once, however many results have it.
pub(super) struct Results {
    pub(super) budget: Arc<Budget>,
    values: HeldValues,
}

impl Default for Results {
    fn default() -> Results {
        Results { budget: Budget::new(CONTENT_BYTES_MAX), values: HeldValues::default() }
    }
}

impl Results {
    /// Counts a result, if it fits. The hold keeps a reference to `owner`.
    pub(super) fn hold(&self, contents: &Contents<'_>, owner: &Arc<()>) -> Option<Hold> {
        let values = contents.large_values.iter().map(|value| self.hold_value(value));
        Some(Hold {
            _share: self.budget.try_take(contents.other_bytes)?,
            _values: values.collect::<Option<_>>()?,
            _owner: Arc::clone(owner),
        })
    }

    /// The same for the results that this many operations of a batch will have.
    pub(super) fn hold_operations(&self, count: usize, owner: &Arc<()>) -> Option<Hold> {
        let bytes = count * OPERATION_BYTES;
        (self.budget.used() + bytes <= TOTAL_BYTES_MAX).then(|| Hold {
            _share: self.budget.take(bytes),
            _values: Vec::new(),
            _owner: Arc::clone(owner),
        })
    }

    fn hold_value(&self, value: &Bytes) -> Option<Arc<HeldValue>> {
        let (mut values, address) = (self.values.lock(), value.as_ptr().addr());
        if let Some(held) = values.get(&address).and_then(Weak::upgrade) {
            return Some(held);
        }
        let held = Arc::new(HeldValue {
            _share: self.budget.try_take(value.len())?,
            value: value.clone(),
            all: self.values.clone(),
        });
        values.insert(address, Arc::downgrade(&held));
        Some(held)
    }
}

/// Counts a result until this is dropped.
pub(crate) struct Hold {
    _share: Share,
    _values: Vec<Arc<HeldValue>>,
    _owner: Arc<()>,
}

/// The large values of waiting results, by their address.
#[derive(Clone, Default)]
struct HeldValues(Arc<Mutex<HashMap<usize, Weak<HeldValue>>>>);

impl HeldValues {
    fn lock(&self) -> MutexGuard<'_, HashMap<usize, Weak<HeldValue>>> {
        self.0.lock().expect("no code panics while holding the lock")
    }
}

struct HeldValue {
    _share: Share,
    value: Bytes,
    all: HeldValues,
}

impl Drop for HeldValue {
    fn drop(&mut self) {
        self.all.lock().remove(&self.value.as_ptr().addr());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_counts_once_and_until_its_last_result_is_gone() {
        let (results, owner) = (Results::default(), Arc::new(()));
        let others = results.budget.take(CONTENT_BYTES_MAX - 15_000);
        let [old, new] = [0, 1].map(|byte| Bytes::from(vec![byte; 10_000]));
        let hold = |value: &Bytes| {
            let mut contents = Contents::default();
            contents.add(10, Some(value));
            results.hold(&contents, &owner)
        };
        let mut held: Vec<Hold> = (0..100).filter_map(|_| hold(&old)).collect();
        assert_eq!(held.len(), 100);
        held.truncate(1);
        assert!(hold(&new).is_none());
        assert!(results.hold_operations(128 << 10, &owner).is_some());
        assert!(results.hold_operations(129 << 10, &owner).is_none());
        held.clear();
        assert!(hold(&new).is_some());
        drop(others);
        assert_eq!((results.budget.used(), results.values.lock().len()), (0, 0));
    }
}
