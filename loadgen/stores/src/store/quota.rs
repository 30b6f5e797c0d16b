//! The quota of a store that refuses writes once its database is too large, and that deleting keys does not shrink.

use super::Attempt;

/// Reads how much of its quota one node uses.
pub trait QuotaGauge: Send {
    /// An error is what the node has said, or why it has said nothing.
    fn read(&mut self) -> Attempt<'_, QuotaUsage>;
}

/// What a node reports about its quota.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QuotaUsage {
    /// The size of its database, in bytes.
    pub size: u64,
    /// `None` if it has no quota, or does not report it.
    pub quota: Option<u64>,
    /// The alarms with which the cluster refuses writes, in its own words.
    pub alarms: Vec<String>,
    /// How its owner makes room, and ends these alarms.
    pub remedy: String,
}
