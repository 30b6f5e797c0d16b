//! What the manual of a store allows.

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

/// Anomalies that the manual of the store allows. Every entry whose `when` matches the settings applies.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Guarantee {
    /// The entry applies only if the settings have these values. By default, it always applies.
    #[serde(default)]
    pub when: BTreeMap<String, Spanned<String>>,
    /// The anomalies.
    pub allows: Spanned<Vec<Anomaly>>,
    /// The event after which the anomaly is allowed. For a lost write, the default is a failover. For an early or late expiry, name a clock
    /// fault; by default, any clock fault allows it.
    pub after: Option<Spanned<Cause>>,
    /// The nodes that a `kill`, `power-loss` or `restart` has to hit before a lost write is allowed; by default, any one node.
    #[serde(default)]
    pub of: AffectedNodes,
    /// What the manual says, in one sentence, for reports.
    pub says: Option<String>,
    /// The URL of the page of the manual that says so.
    pub source: Spanned<String>,
}

/// What the manual of a store guarantees.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Holds {
    /// The guarantee, in one sentence.
    pub says: String,
    /// The URL of the page of the manual that says so.
    pub source: String,
}

/// An anomaly that a manual may allow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Anomaly {
    /// An acknowledged write is missing.
    LostWrites,
    /// A read returns an overwritten value.
    StaleReads,
    /// A compare-and-swap overwrites a concurrent write.
    LostUpdates,
    /// An unacknowledged write may reach only some nodes, so that one read returns its value and the next does not.
    PartialWrites,
    /// Every node accepts writes independently. Nodes may keep different values for a key, and all other anomalies may occur without a
    /// fault.
    Divergence,
    /// A lock expires before its TTL is over, by at most the time that a clock has gained.
    EarlyExpiry,
    /// A lock outlasts its TTL, by at most the time that a clock has lost.
    LateExpiry,
}

/// An event after which an acknowledged write may be lost, or a lock may expire early or late.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// Another node becomes the leader.
    Failover,
    /// Nodes are killed, or lose their power.
    Kill,
    /// Nodes lose their power.
    PowerLoss,
    /// Nodes stop in any way, even by SIGTERM. This is for a store that keeps its data in memory.
    Restart,
    /// A wall clock jumps, or differs from that of another node.
    ClockJump,
    /// The clocks of a node run too fast or too slowly.
    ClockDrift,
}

/// The nodes that a fault has to hit before the cluster may lose a write.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[serde(rename = "Hit")]
pub enum AffectedNodes {
    /// Any one node.
    #[default]
    Any,
    /// A node that is the leader after the fault.
    Leader,
    /// A majority of the nodes.
    Majority,
    /// All nodes.
    All,
}
