//! The names of all checks.
//!
//! Files keep them as text ([`Check::name`]), so that a verdict with a check of a later version still opens. Code compares that text
//! with a [`CheckName`].

use std::fmt;

use crate::{Check, CheckStatus};

macro_rules! check_names {
    ($($variant:ident = $name:literal: $property:literal,)*) => {
        /// A check, described by what holds if it passes.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum CheckName {
            $(#[doc = $property] $variant,)*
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

            /// What holds if the check passes. Pages and `chaos explain` show it.
            pub const fn property(self) -> &'static str {
                match self {
                    $(CheckName::$variant => $property,)*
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
    History = "history": "The recorded events form a valid history.",
    Complete = "complete": "No file of the record is missing or truncated.",
    Linearizable = "linearizable": "One order of all operations explains every response, and respects real time.",
    LinearizableWrites = "linearizable_writes": "The writes alone are linearizable, in a store that allows stale reads or lost updates.",
    MonotonicReads = "monotonic_reads": "No client reads an older value at a node than it has read there before.",
    LostWrites = "lost_writes": "The final reads return every acknowledged write that was not overwritten.",
    IndexOrder = "index_order": "The indexes in the responses agree with what clients saw.",
    Watches = "watches": "A watch reports every change once, in order and without gaps.",
    Scans = "scans": "A scan returns the keys that it asked for, in order, as they were at one moment.",
    ExactlyOnce = "exactly_once": "A write that is sent again in a session takes effect once.",
    OperatorAnswers = "operator_answers": "The answers to membership changes, transfers and snapshots are true.",
    Integrity = "integrity": "Every value that was read is intact, and had been written to its key.",
    Adapter = "adapter": "No violation rests on an answer that the client of a store file may have misread.",

    // Checks of locks.
    MutualExclusion = "mutual_exclusion": "No lock has two holders at once.",
    FencingTokens = "fencing_tokens": "Each grant of a lock has a greater token than all earlier grants.",
    LockExpiry = "lock_expiry": "A lock is free in time after its TTL or its release.",

    // Checks of transactions.
    Isolation = "isolation": "The transactions satisfy the model of isolation that the store promises.",
    LostAppends = "lost_appends": "The final reads return every append of an acknowledged transaction.",

    // Checks of samples of the nodes.
    OneLeaderPerTerm = "one_leader_per_term": "No two nodes lead in the same term.",
    LogMatching = "log_matching": "Two logs that hold the same entry agree on everything before it.",
    LeaderCompleteness = "leader_completeness": "A leader has every entry that was committed in an earlier term.",
    Monotonic = "monotonic": "The term, the vote and the indexes of a node do not go back.",
    AppliedWithinCommit = "applied_within_commit": "A node applies only committed entries.",
    SameState = "same_state": "Nodes that have applied the same entries have the same data.",
    Converges = "converges": "After the load, all nodes reach the same state in time.",

    // Checks of a whole run.
    Online = "online": "No violation has stopped the run early.",
    NoCrashes = "no_crashes": "No node exits by itself, and each one starts again after its fault.",
    CrashStates = "crash_states": "A node starts on whatever a power cut could leave of its files, and has its acknowledged writes.",
    DamageNoticed = "damage_noticed": "A node that reads corrupted data reports that.",
    RecoversWithin = "recovers_within": "Writes are acknowledged in time, as long as a majority is up and connected.",
    ServesAgain = "serves_again": "After the load, the cluster takes a write, and each node provides each service.",
    ServesClients = "serves_clients": "Reads, transactions, locks, scans, watches and sessions get answers in time.",
    NodesServe = "nodes_serve": "Each healthy node answers its own clients in time.",
    RequestsFinish = "requests_finish": "Leadership transfers, snapshots and membership changes finish in time.",
    CatchesUp = "catches_up": "Each healthy node applies in time what the others have applied.",
    ElectionsEnd = "elections_end": "A leader stays as long as nothing changes.",
    Latency = "latency": "Response times stay within the limits that the scenario names.",
    FaultsEffective = "faults_effective": "The faults have measurably taken effect, and each was ended as planned.",
    Traffic = "traffic": "The clients have done enough to notice a failure.",

    // Checks that only the simulator can make.
    CommittedByMajority = "committed_by_majority": "An entry is committed only when no later leader can lack it.",
    DurablePromises = "durable_promises": "What a node acknowledges is synced, and survives its restart.",
    FreshReads = "fresh_reads": "A linearizable read is served from a state with all entries that were committed before it.",
    LogKept = "log_kept": "A leader keeps the entries that follow a snapshot which it sends.",
    Membership = "membership": "Changes of the membership are safe, and each node uses the configuration in its log.",
    MessageStorm = "message_storm": "The nodes do not flood each other with messages.",
    OneVotePerTerm = "one_vote_per_term": "A node votes for one candidate in a term.",
    SnapshotsTakenIn = "snapshots_taken_in": "A follower installs a snapshot of its leader, unless it has committed all entries in it.",
    StateDigests = "state_digests": "Applying the same entries gives the same state on every node.",
    TrueAnswers = "true_answers": "A write that was refused never takes effect, and no write does so twice.",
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
