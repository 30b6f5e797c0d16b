//! Levels of evidence: which data the checks of a run may use, and which level each check needs.

use std::fmt;

use crate::CheckName;

/// The data that the checks of a run may use. Each level includes the earlier ones.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum EvidenceLevel {
    /// The requests of clients and the values in the responses.
    History,
    /// Also whether the nodes run and serve. Every store gives this much.
    Service,
    /// Also what a store reports about itself: indexes in responses, samples of nodes, and the state of simulated nodes.
    #[default]
    All,
}

impl EvidenceLevel {
    /// All levels, from the lowest.
    pub const LEVELS: [EvidenceLevel; 3] = [Self::History, Self::Service, Self::All];

    /// The name on command lines and in files.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::History => "history",
            Self::Service => "service",
            Self::All => "all",
        }
    }

    /// The level of this name.
    pub fn parse(name: &str) -> Option<EvidenceLevel> {
        Self::LEVELS.into_iter().find(|level| level.as_str() == name)
    }

    /// The lowest level with the check of this name. An unknown check, from a later version, gets the highest level.
    pub fn of_check(name: &str) -> EvidenceLevel {
        CheckName::parse(name).map_or(Self::All, Self::needed_by)
    }

    fn needed_by(check: CheckName) -> EvidenceLevel {
        use CheckName as C;
        match check {
            C::Linearizable | C::LinearizableWrites | C::MonotonicReads | C::LostWrites | C::Integrity => {
                Self::History
            }
            C::MutualExclusion | C::FencingTokens | C::Isolation | C::LostAppends => Self::History,
            // At the level `all`, these checks use indexes too.
            C::Watches | C::Scans | C::ExactlyOnce | C::OperatorAnswers => Self::History,
            C::LockExpiry | C::CrashStates => Self::Service,
            // These checks find no violation, but tell whether a run counts.
            C::History | C::Complete | C::Adapter | C::FaultsEffective | C::Traffic => Self::History,
            C::NoCrashes | C::RecoversWithin | C::ServesAgain => Self::Service,
            C::ServesClients | C::NodesServe | C::RequestsFinish | C::Latency => Self::Service,
            C::IndexOrder => Self::All,
            C::OneLeaderPerTerm
            | C::LogMatching
            | C::LeaderCompleteness
            | C::Monotonic
            | C::AppliedWithinCommit
            | C::SameState
            | C::Converges
            | C::CatchesUp
            | C::ElectionsEnd
            | C::DamageNoticed
            | C::Online => Self::All,
            C::CommittedByMajority
            | C::DurablePromises
            | C::FreshReads
            | C::LogKept
            | C::Membership
            | C::MessageStorm
            | C::OneVotePerTerm
            | C::SnapshotsTakenIn
            | C::StateDigests
            | C::TrueAnswers => Self::All,
        }
    }
}

impl fmt::Display for EvidenceLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}
