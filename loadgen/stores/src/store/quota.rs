//! The quota of a store that refuses writes, or evicts keys, once its database is too large.

use std::time::Duration;

use super::Attempt;

/// Time for a node to report its usage.
pub(crate) const GAUGE_TIMEOUT: Duration = Duration::from_secs(2);

/// Reads how much of its quota one node uses.
pub trait QuotaGauge: Send {
    /// Reads the usage. An error is the node's own, or says why the node has not responded.
    fn read(&mut self) -> Attempt<'_, QuotaUsage>;

    /// Fails if so many more bytes would fill more than `percent` of a limit that nodes do not report. The error has the remedy.
    /// One node answers for all.
    fn try_room(&mut self, _bytes: u64, _percent: u64) -> Attempt<'_, ()> {
        Box::pin(async { Ok(()) })
    }

    /// Whether some settings make the store evict keys. Its usage then has [`QuotaUsage::evictions`].
    fn can_evict(&self) -> bool {
        false
    }
}

/// What a process of a node reports about the keys that it has evicted.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Evictions {
    /// Changes with a restart, which resets the count.
    pub process: String,
    /// The number of evicted keys.
    pub count: u64,
    /// Whether its settings make it evict keys at its quota.
    pub is_on: bool,
    /// The name of the setting that says so.
    pub setting: &'static str,
}

/// What a node reports about its quota.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct QuotaUsage {
    /// The size of the node's database, in bytes.
    pub size: u64,
    /// The part of `size` that the node has yet to allocate for a run.
    pub buffers: u64,
    /// The quota in bytes; `None` if the node has none, or does not report it.
    pub quota: Option<u64>,
    /// Whether deleting keys frees nothing.
    pub keeps_history: bool,
    /// The alarms with which the cluster refuses writes, in its own words.
    pub alarms: Vec<String>,
    /// How an operator frees space, and disarms these alarms.
    pub remedy: String,
    /// Absent if the node does not count them.
    pub evictions: Option<Evictions>,
}
