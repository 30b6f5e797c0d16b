//! How the chores of a store have fared.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The requests of each chore, by its name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Chores(pub BTreeMap<String, ChoreCount>);

/// The requests of one chore.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChoreCount {
    /// How many have ended.
    pub ended: u64,
    /// How many of those have succeeded.
    pub succeeded: u64,
    /// Why the first one has failed that has.
    pub error: Option<String>,
}

impl Chores {
    /// Whether no request has ended.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Counts further requests of a chore.
    pub fn add(&mut self, name: &str, count: &ChoreCount) {
        let sum = self.0.entry(name.to_owned()).or_default();
        sum.ended = sum.ended.saturating_add(count.ended);
        sum.succeeded = sum.succeeded.saturating_add(count.succeeded);
        sum.error = sum.error.take().or_else(|| count.error.clone());
    }

    /// A sentence for each chore that has never succeeded.
    pub fn failures(&self) -> impl Iterator<Item = String> {
        self.0.iter().filter(|(_, count)| count.succeeded == 0).map(|(name, count)| {
            let (requests, error) = (crate::format::plural(count.ended, "request"), count.error.as_deref());
            format!("the chore `{name}` never succeeded, in {requests}: {}", error.unwrap_or_default())
        })
    }
}
