//! `assume`: what a run may take for granted about a store.

use schemars::JsonSchema;
use serde::Deserialize;

/// Something that a run may take for granted. Each assumption makes the verdict stricter; a wrong one may accuse a correct store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Assumption {
    /// The client, `status` and `operators` are known to work. The client is not tried before the load, and the same refusal of the first
    /// write for 4 s ends the run. Two leaders in a term are a violation even before any fault, and so is a request of an operator that
    /// never succeeds. `trust_errors` does the same for the errors in the history.
    CorrectAdapter,
    /// Nodes with the same changes report the same index. Adds the check `catches_up`, and an episode waits until all nodes have caught up.
    ComparableIndexes,
    /// If nodes report terms, a leader that was killed or stopped is followed by a later term. Without one, the fault counts as without
    /// effect.
    TermPerLeader,
    /// Every node answers serializable reads from its own data, so single nodes are read that way. Needs `client.builtin`.
    LocalReads,
    /// The samples of the nodes decide `converges`, and the final reads do not wait until the nodes agree. Needs `observer` and
    /// `client.builtin`.
    ExactSamples,
    /// Scenarios are written for this store. One that needs roles, watches, scans or sessions that the store lacks is refused instead of
    /// adapted. In an external cluster, no fault is prolonged, and a built-in client takes only its own settings.
    SuitableScenarios,
    /// A write before or after the load takes at most 1 s. With episodes, both deadlines are 20 times the failover time and at least 20 s,
    /// unless the file has `recovers_within`. Random faults leave at most 10 s for the last recovery, unless the scenario has a deadline.
    ShortTimeouts,
    /// The nodes notice a silent peer by their own heartbeats, and not only by TCP's keepalive or `TCP_USER_TIMEOUT`. So a deadline counts
    /// also in a partition whose bytes a proxy acknowledges.
    OwnHeartbeats,
}
