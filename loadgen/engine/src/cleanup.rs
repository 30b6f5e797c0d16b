//! Deletes what a load has written, and nothing else.
//!
//! Most stores cannot list their keys, and a name alone proves nothing: `k7` may be somebody's data. So each key that the load may have
//! written is read, and deleted only if a load wrote its value: the value names this very key, and has the right checksum. The clients have
//! no conditional delete, so a write of somebody else between that read and the delete would be lost.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use record::Operation;
use stores::outcome::{Answer, Failure, Outcome};
use tokio::task::JoinSet;

use crate::client::Client;
use crate::workload::Workload;

/// Keys that are read or deleted concurrently.
const CONCURRENCY: usize = 64;
/// Most attempts for each key, while the outcome is unknown.
const ATTEMPTS: usize = 3;
/// After this many failed keys, the store is assumed to be down.
const FAILURES_MAX: u64 = 64;
/// If the last key is unknown, the search ends after this many absent keys: more than the usual limit of operations in flight.
const GAP_MAX: u64 = 5_000;

/// Which keys a load may have written.
#[derive(Debug)]
pub struct Written {
    /// The workload, which names the keys.
    pub workload: Arc<Workload>,
    /// Whether to delete only values with the workload's tag, instead of the values of any load.
    pub is_own_only: bool,
    /// The key numbers to search.
    pub extent: Extent,
}

/// A set of key numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Extent {
    /// The keys of the first `n` operations of a workload without inserts.
    Operations(u64),
    /// The whole key space.
    KeySpace,
    /// The key space, at least this many inserted keys, and further ones as long as there are any.
    Beyond(u64),
}

impl Extent {
    /// The extent of a run. `operations` is the number of operations including the warm-up, if they were the first ones of the workload and
    /// nothing was preloaded. `inserts` is a lower bound.
    pub fn of_run(workload: &Workload, operations: Option<u64>, inserts: u64) -> Extent {
        match operations {
            _ if workload.config().mix.has(Operation::Insert) => Extent::Beyond(inserts),
            Some(operations) if operations < workload.key_count() => Extent::Operations(operations),
            _ => Extent::KeySpace,
        }
    }
}

/// What a cleanup has done.
#[derive(Debug, Default)]
pub struct Cleaned {
    /// Keys that were deleted.
    pub deleted: u64,
    /// Keys that were left, because their values are not from the load.
    pub kept: u64,
    /// Keys that could not be read or deleted. If there are many, the remaining ones were not tried.
    pub failed: u64,
    /// The first key that failed, and why.
    pub first_failure: Option<(String, Failure)>,
}

/// Deletes the keys. `timeout` is the time limit of each read and each delete.
pub async fn clean_up(client: &Client, written: Written, timeout: Duration) -> Cleaned {
    let search = Arc::new(Mutex::new(Search::new(&written)));
    let written = Arc::new(written);
    let mut workers = JoinSet::new();
    for _ in 0..CONCURRENCY {
        let (client, written, search) = (client.clone(), Arc::clone(&written), Arc::clone(&search));
        workers.spawn(async move {
            loop {
                let Some(number) = lock(&search).next() else {
                    return;
                };
                let key = written.workload.key(number);
                let key_outcome = remove(&client, &written, &key, timeout).await;
                lock(&search).ended(number, &key, key_outcome);
                // A target in this process never waits.
                tokio::task::coop::consume_budget().await;
            }
        });
    }
    workers.join_all().await;
    std::mem::take(&mut lock(&search).cleaned)
}

fn lock(search: &Mutex<Search>) -> MutexGuard<'_, Search> {
    search.lock().unwrap_or_else(PoisonError::into_inner)
}

enum KeyOutcome {
    Absent,
    Deleted,
    Kept,
    Failed(Failure),
}

/// A delete of unknown outcome is repeated only after another read.
async fn remove(client: &Client, written: &Written, key: &str, timeout: Duration) -> KeyOutcome {
    let tag = if written.is_own_only { written.workload.config().tag.as_str() } else { "" };
    let (mut key_outcome, mut was_there) = (KeyOutcome::Absent, false);
    for _ in 0..ATTEMPTS {
        let outcome = match client.get(key, Instant::now() + timeout).await.outcome {
            Outcome::Ok(Answer::Read { value: Some(value), .. }) => {
                if !Workload::name_of(key, &value).is_some_and(|name| name.starts_with(tag)) {
                    return KeyOutcome::Kept;
                }
                was_there = true;
                client.delete(key, Instant::now() + timeout).await.outcome
            }
            other => other,
        };
        match outcome {
            Outcome::Ok(_) if was_there => return KeyOutcome::Deleted,
            Outcome::Ok(_) => return KeyOutcome::Absent,
            Outcome::Failed(failure) | Outcome::Unknown(failure) => key_outcome = KeyOutcome::Failed(failure),
        }
    }
    key_outcome
}

/// Hands out key numbers, and counts the outcomes.
struct Search {
    /// Explicit key numbers. If there are any, they replace `range`.
    listed: BTreeSet<u64>,
    range: std::ops::Range<u64>,
    /// Whether each key that is found extends the range.
    is_open: bool,
    cleaned: Cleaned,
}

impl Search {
    fn new(written: &Written) -> Search {
        let (workload, keys) = (&written.workload, written.workload.key_count());
        let (operations, end) = match written.extent {
            Extent::Operations(operations) => (operations, 0),
            Extent::KeySpace => (0, keys),
            Extent::Beyond(inserts) => (0, keys.saturating_add(inserts).saturating_add(GAP_MAX)),
        };
        let planned = (0..operations).map(|number| workload.operation(number, keys));
        Search {
            listed: planned.filter(|one| one.operation.is_write()).filter_map(|one| one.key).collect(),
            range: 0..end,
            is_open: matches!(written.extent, Extent::Beyond(_)),
            cleaned: Cleaned::default(),
        }
    }

    fn next(&mut self) -> Option<u64> {
        if self.cleaned.failed >= FAILURES_MAX {
            return None;
        }
        self.listed.pop_first().or_else(|| self.range.next())
    }

    fn ended(&mut self, number: u64, key: &str, key_outcome: KeyOutcome) {
        let cleaned = &mut self.cleaned;
        match key_outcome {
            KeyOutcome::Absent => return,
            KeyOutcome::Deleted => cleaned.deleted += 1,
            KeyOutcome::Kept => cleaned.kept += 1,
            KeyOutcome::Failed(failure) => {
                cleaned.failed += 1;
                cleaned.first_failure.get_or_insert_with(|| (key.to_owned(), failure));
            }
        }
        if self.is_open {
            self.range.end = self.range.end.max(number.saturating_add(GAP_MAX + 1));
        }
    }
}
