//! Counts how often rare paths of the protocol were taken, because runs without them prove little.

use std::fmt;
use std::ops::AddAssign;

use server::raft::{AppendResult, Message};

/// Counts of one or more runs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize)]
pub struct Coverage {
    /// Terms with a leader.
    pub reigns: u64,
    /// Vote requests, without pre-votes.
    pub votes: u64,
    /// Appends that followers rejected because their log did not match.
    pub conflicts: u64,
    /// Snapshots installed on followers.
    pub snapshots_installed: u64,
    /// Membership changes.
    pub members_changed: u64,
    /// Leadership transfers that were begun.
    pub handovers: u64,
    /// Restarts that truncated an unsynced tail of the log.
    pub logs_cut: u64,
    /// Restarts that found synced entries damaged.
    pub logs_damaged: u64,
}

impl Coverage {
    pub(super) fn count(&mut self, message: &Message) {
        match message {
            Message::VoteRequest(request) if !request.pre_vote => self.votes += 1,
            Message::AppendResponse(response) if matches!(response.result, AppendResult::Rejected { .. }) => {
                self.conflicts += 1;
            }
            Message::TimeoutNow { .. } => self.handovers += 1,
            _ => {}
        }
    }

    fn labeled(&self) -> [(&'static str, u64); 8] {
        [
            ("terms with a leader", self.reigns),
            ("vote requests", self.votes),
            ("conflicting appends", self.conflicts),
            ("snapshots installed", self.snapshots_installed),
            ("membership changes", self.members_changed),
            ("leadership transfers", self.handovers),
            ("truncated logs", self.logs_cut),
            ("damaged logs", self.logs_damaged),
        ]
    }
}

impl AddAssign for Coverage {
    fn add_assign(&mut self, other: Coverage) {
        self.reigns += other.reigns;
        self.votes += other.votes;
        self.conflicts += other.conflicts;
        self.snapshots_installed += other.snapshots_installed;
        self.members_changed += other.members_changed;
        self.handovers += other.handovers;
        self.logs_cut += other.logs_cut;
        self.logs_damaged += other.logs_damaged;
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts =
            self.labeled().map(|(label, count)| format!("{label} {}", record::format::grouped(count)));
        f.write_str(&counts.join(", "))
    }
}
