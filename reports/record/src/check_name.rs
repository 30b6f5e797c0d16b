//! The names of all checks.
//!
//! Files keep them as text ([`Check::name`]), so that a verdict with a check of a later version still opens. Code compares that text
//! with a [`CheckName`].

use std::fmt;

use crate::{Check, CheckStatus};

macro_rules! check_names {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// A check, described by what holds if it passes.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum CheckName {
            $($(#[$doc])* $variant,)*
        }

        impl CheckName {
            /// All checks.
            pub const ALL: &[CheckName] = &[$(CheckName::$variant,)*];

            /// The name in files and messages. Programs rely on it: never change one.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(CheckName::$variant => $name,)*
                }
            }

            /// The check of this name, if this version knows it.
            pub fn parse(name: &str) -> Option<CheckName> {
                match name {
                    $($name => Some(CheckName::$variant),)*
                    _ => None,
                }
            }
        }
    };
}

check_names! {
    // Checks of histories and observations.
    /// The events are a valid history of a known data type.
    History = "history",
    /// The file of a history is not truncated.
    Complete = "complete",
    /// The history is linearizable.
    Linearizable = "linearizable",
    /// The writes alone are linearizable, in a store whose reads or swaps are weaker.
    LinearizableWrites = "linearizable_writes",
    /// No node returns an older value than it has returned before.
    MonotonicReads = "monotonic_reads",
    /// The final reads return every acknowledged write that was not overwritten.
    LostWrites = "lost_writes",
    /// The indexes in the responses agree with what clients saw.
    IndexOrder = "index_order",
    /// Watches agree with the history.
    Watches = "watches",
    /// Scans agree with the history.
    Scans = "scans",
    /// A resent write takes effect once.
    ExactlyOnce = "exactly_once",
    /// The responses to an operator's requests agree with each other, and with the history.
    OperatorAnswers = "operator_answers",
    /// Reads return only what was written to their key.
    Integrity = "integrity",
    /// No violation rests on an answer that the client of a store file may have misread.
    Adapter = "adapter",

    // Checks of locks.
    /// No lock has two holders at once.
    MutualExclusion = "mutual_exclusion",
    /// Each grant of a lock has a greater fencing token than all earlier ones.
    FencingTokens = "fencing_tokens",
    /// A lock is free in time after its TTL or its release.
    LockExpiry = "lock_expiry",

    // Checks of transactions.
    /// The transactions satisfy a model of isolation.
    Isolation = "isolation",
    /// The final reads return every acknowledged append.
    LostAppends = "lost_appends",

    // Checks of samples of the nodes.
    /// A term has at most one leader.
    OneLeaderPerTerm = "one_leader_per_term",
    /// Logs that share an entry agree on everything before it.
    LogMatching = "log_matching",
    /// A leader has every entry that was committed in an earlier term.
    LeaderCompleteness = "leader_completeness",
    /// Terms, votes and indexes of a node do not go back.
    Monotonic = "monotonic",
    /// Only committed entries are applied.
    AppliedWithinCommit = "applied_within_commit",
    /// Nodes at the same applied index have the same state.
    SameState = "same_state",
    /// All nodes reach the same state after the load.
    Converges = "converges",

    // Checks of a whole run.
    /// No check has stopped the run early.
    Online = "online",
    /// No node exits by itself.
    NoCrashes = "no_crashes",
    /// A node starts on whatever a power cut could leave of its disk, and a single one has every acknowledged write.
    CrashStates = "crash_states",
    /// A node that reads corrupted data reports it.
    DamageNoticed = "damage_noticed",
    /// Writes are acknowledged in time while enough nodes are connected.
    RecoversWithin = "recovers_within",
    /// A write after the run is acknowledged.
    ServesAgain = "serves_again",
    /// Reads, scans, watches and sessions get answers in time.
    ServesClients = "serves_clients",
    /// Each node answers its own clients in time.
    NodesServe = "nodes_serve",
    /// Leadership transfers and membership changes finish in time.
    RequestsFinish = "requests_finish",
    /// Each node applies in time what others have applied.
    CatchesUp = "catches_up",
    /// A leader stays while nothing changes.
    ElectionsEnd = "elections_end",
    /// Response times stay within the limits of the scenario.
    Latency = "latency",
    /// The faults took effect.
    FaultsEffective = "faults_effective",
    /// Clients sent enough to notice a failure.
    Traffic = "traffic",

    // Checks that only the simulator can make.
    /// A committed entry is on a majority.
    CommittedByMajority = "committed_by_majority",
    /// What a node acknowledges is synced, and survives a restart.
    DurablePromises = "durable_promises",
    /// A linearizable read is served from a state that is new enough.
    FreshReads = "fresh_reads",
    /// A leader keeps the entries that follow a snapshot that it sends.
    LogKept = "log_kept",
    /// Changes of membership are safe.
    Membership = "membership",
    /// Messages between nodes stay below the simulator's limit of events per second.
    MessageStorm = "message_storm",
    /// A node votes for one candidate in a term.
    OneVotePerTerm = "one_vote_per_term",
    /// After a snapshot from its leader, a follower has committed all entries in the snapshot.
    SnapshotsTakenIn = "snapshots_taken_in",
    /// Applying the same entries gives the same state.
    StateDigests = "state_digests",
    /// A response agrees with what was applied.
    TrueAnswers = "true_answers",
}

impl CheckName {
    /// Whether the check of this name is one of locks.
    pub fn is_of_locks(name: &str) -> bool {
        matches!(Self::parse(name), Some(Self::MutualExclusion | Self::FencingTokens | Self::LockExpiry))
    }

    /// Whether the check of this name is one of transactions.
    pub fn is_of_transactions(name: &str) -> bool {
        matches!(Self::parse(name), Some(Self::Isolation | Self::LostAppends))
    }

    /// A result of this check, without a witness.
    pub fn check(self, status: CheckStatus, detail: String) -> Check {
        Check::new(self.as_str(), status, detail)
    }
}

impl fmt::Display for CheckName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl PartialEq<CheckName> for String {
    fn eq(&self, name: &CheckName) -> bool {
        self.as_str() == name.as_str()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_keeps_its_name_as_text_and_an_unknown_name_is_no_check() {
        let check = CheckName::LostWrites.check(CheckStatus::Pass, String::new());
        assert_eq!(check.name, "lost_writes");
        assert!(check.name == CheckName::LostWrites && check.name != CheckName::Linearizable);
        assert_eq!(CheckName::parse(&check.name), Some(CheckName::LostWrites));
        assert_eq!(CheckName::parse("of_a_later_version"), None);
    }
}
