//! `assume`: what a run may take for granted about a store.

use schemars::JsonSchema;
use serde::Deserialize;

/// Something that a run may assume about the store. Each assumption makes the verdict stricter, so a wrong assumption may cause a correct
/// store to fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Assumption {
    /// The client, `status` and `operators` are known to work, so the run does not test the client before the load. If the store keeps
    /// refusing the first write with the same error for 4 s, the run ends. Two leaders in one term are a violation even before any fault. A
    /// request under `operators` that never succeeds is a violation too. To have the errors in the history trusted as well, set
    /// `trust_errors`.
    CorrectAdapter,
    /// Nodes that have the same changes report the same index. This adds the check `catches_up`, and makes an episode wait until all nodes
    /// have caught up.
    ComparableIndexes,
    /// After a leader is killed or stopped, the next leader has a higher term. If nodes report terms and the run sees no such leader, it
    /// concludes that the fault had no effect.
    TermPerLeader,
    /// Every node answers serializable reads from its own data, so the run uses such reads to read from a particular node. Needs
    /// `client.builtin`.
    LocalReads,
    /// The state that the observer polls from the nodes is exact enough to decide the check `converges`. The final reads then do not wait
    /// until the nodes agree. Needs `observer` and `client.builtin`.
    ExactSamples,
    /// The scenarios are written for this store. If a scenario needs roles, watches, scans or sessions that the store lacks, it is refused
    /// instead of adapted. In a cluster that is running already, faults are not extended to wait for a slow store, and a built-in client
    /// accepts only its own settings.
    SuitableScenarios,
    /// The store answers and recovers quickly. Before and after the load, each attempt to write times out after 1 s. With episodes, the
    /// deadlines `recovers_within` and `converges` are 20 times the failover time and at least 20 s, unless the store file sets
    /// `recovers_within`. If the scenario sets no deadline, random faults leave 10 s for the last recovery, or only 5 s with
    /// `recovers_within: adaptive`.
    ShortTimeouts,
    /// The nodes detect a silent peer with their own heartbeats, and do not rely only on TCP keepalive or `TCP_USER_TIMEOUT`. Deadlines
    /// then apply even during a partition that TCP cannot detect, because a proxy still acknowledges the data that the nodes send.
    OwnHeartbeats,
}
