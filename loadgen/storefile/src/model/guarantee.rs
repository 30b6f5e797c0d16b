//! What the manual of a store allows.

use std::collections::BTreeMap;

use notation::yaml::Spanned;
use schemars::JsonSchema;
use serde::Deserialize;

/// Anomalies that the manual of the store allows. All entries that fit the settings apply.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Guarantee {
    /// The settings with which this applies; by default, with any.
    #[serde(default)]
    pub when: BTreeMap<String, Spanned<String>>,
    /// The anomalies.
    pub allows: Spanned<Vec<Anomaly>>,
    /// The cause that a lost write needs; by default, a failover. For an early or late expiry, the fault of a clock; by default, any.
    pub after: Option<Spanned<Cause>>,
    /// The nodes that a `kill`, `power-loss` or `restart` has to hit; by default, any one.
    #[serde(default)]
    pub of: AffectedNodes,
    /// What the manual says, in one sentence, for reports.
    pub says: Option<String>,
    /// The address of the page that says it.
    pub source: Spanned<String>,
}

/// What the manual of a store guarantees.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Holds {
    /// The guarantee, in one sentence.
    pub says: String,
    /// The address of the page that says it.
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
    /// A write that is not acknowledged may be on only some nodes, so that its value comes and goes.
    PartialWrites,
    /// Every node takes writes by itself: nodes keep different values for a key, and all other anomalies occur without a fault.
    Divergence,
    /// A lock expires before its TTL, as far as a clock has gained time.
    EarlyExpiry,
    /// A lock outlasts its TTL, as far as a clock has lost time.
    LateExpiry,
}

/// What may lose an acknowledged write, or move the expiry of a lock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// Another node becomes the leader.
    Failover,
    /// Nodes are killed, or lose their power.
    Kill,
    /// Nodes lose their power.
    PowerLoss,
    /// Nodes end in any way, also by SIGTERM: the store keeps its data in memory.
    Restart,
    /// A wall clock jumps, or differs from that of another node.
    ClockJump,
    /// The clocks of a node run too fast or too slowly.
    ClockDrift,
}

/// The nodes that have to lose a write for the cluster to lose it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[serde(rename = "Hit")]
pub enum AffectedNodes {
    /// Any one node.
    #[default]
    Any,
    /// A node that leads afterwards.
    Leader,
    /// A majority of the nodes.
    Majority,
    /// All nodes.
    All,
}
