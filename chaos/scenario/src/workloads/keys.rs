//! The names of the keys of workloads. In an external cluster they have the prefix of the run, which deletes them at its end.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

/// Names keys, and remembers them if they have to be deleted. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct KeyRegistry {
    prefix: Option<String>,
    used: Arc<Mutex<BTreeSet<String>>>,
}

impl KeyRegistry {
    pub fn new(prefix: Option<String>) -> KeyRegistry {
        KeyRegistry { prefix, used: Arc::default() }
    }

    /// The name in the store of a key that is about to be used.
    pub(super) fn name(&self, key: String) -> String {
        let Some(prefix) = &self.prefix else { return key };
        let name = format!("{prefix}{}", key.trim_start_matches("whitewater-"));
        self.used.lock().unwrap_or_else(PoisonError::into_inner).insert(name.clone());
        name
    }

    pub fn used(&self) -> Vec<String> {
        self.used.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
    }
}
