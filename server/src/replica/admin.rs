//! Admin requests: membership changes and leadership transfers. Each one is answered, if necessary with "outcome unknown".

use std::time::Duration;

use super::effects::RequestIds;
use super::turn::Replica;
use crate::raft::{Change, ChangeRefused, Index, NodeId, Position, RoleKind, Term, TransferRefused};

/// How long a former leader waits to hear who leads after a transfer.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_secs(5);

/// Why an admin request was refused. A refused request has no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AdminRefused {
    /// This node is stopping.
    Stopping,
    /// Too many requests for a snapshot are pending.
    Overloaded,
    /// Nothing is applied yet, so a snapshot would be empty.
    NothingApplied,
    /// The newest configuration is not the expected one.
    Outdated {
        /// Index of the newest configuration.
        newest: Index,
        /// Index that the request expected.
        expected: Index,
    },
    /// The core refused the membership change.
    Change(ChangeRefused),
    /// The core refused the leadership transfer.
    Transfer(TransferRefused),
}

/// Outcome of an admin request that was started.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AdminOutcome {
    /// The change is complete: the configuration at this index is committed.
    Changed(Index),
    /// The requested node now leads.
    Transferred(NodeId),
    /// Another node than the requested one now leads.
    OtherLeader(NodeId),
    /// The target did not take over in time; this node still leads.
    StillLeads,
    /// This node cannot tell whether the request took or will take effect.
    Unknown,
    /// Unknown, because this node has stopped.
    Stopped,
}

/// Admin requests in progress.
#[derive(Debug)]
pub(super) struct PendingAdmin<A> {
    /// A membership change and its position in the log.
    change: Option<(Position, A)>,
    transfer: Option<PendingTransfer<A>>,
}

/// A leadership transfer.
#[derive(Debug)]
struct PendingTransfer<A> {
    /// The requested target; `None` for any.
    to: Option<NodeId>,
    term: Term,
    deadline: Duration,
    who: A,
}

impl<A> Default for PendingAdmin<A> {
    fn default() -> PendingAdmin<A> {
        PendingAdmin { change: None, transfer: None }
    }
}

impl<A> PendingAdmin<A> {
    /// Whether a membership change is in progress.
    pub(super) fn is_changing(&self) -> bool {
        self.change.is_some()
    }
}

impl<W: RequestIds> Replica<W> {
    /// Starts a membership change, but only if the newest configuration is at index `expected`. This keeps two administrators
    /// from overwriting each other's change. An error returns the request and why it was refused.
    pub fn change(
        &mut self,
        change: Change,
        expected: Option<Index>,
        who: W::Admin,
    ) -> Result<(), (W::Admin, AdminRefused)> {
        // Answer a completed change before a new one replaces it.
        self.resolve_admin();
        match self.begin_change(change, expected) {
            Ok(appended_at) => self.admin.change = Some((appended_at, who)),
            Err(refused) => return Err((who, refused)),
        }
        Ok(())
    }

    /// Transfers leadership to `to` or, by default, to the best successor.
    pub fn transfer(&mut self, to: Option<NodeId>, who: W::Admin) -> Result<(), (W::Admin, AdminRefused)> {
        if self.stop_deadline.is_some() {
            return Err((who, AdminRefused::Stopping));
        }
        self.resolve_admin();
        if let Err(refused) = self.core.transfer(to) {
            return Err((who, AdminRefused::Transfer(refused)));
        }
        self.admin.transfer = Some(PendingTransfer {
            to,
            term: self.core.term(),
            deadline: self.now.monotonic + SUCCESSOR_TIMEOUT,
            who,
        });
        Ok(())
    }

    fn begin_change(&mut self, change: Change, expected: Option<Index>) -> Result<Position, AdminRefused> {
        if self.stop_deadline.is_some() {
            return Err(AdminRefused::Stopping);
        }
        let newest = self.core.configuration().map_or(0, |(index, _)| index);
        // Only the leader knows which configuration is the newest.
        let leads = self.core.role() == RoleKind::Leader;
        if let Some(expected) = expected.filter(|expected| leads && *expected != newest) {
            return Err(AdminRefused::Outdated { newest, expected });
        }
        self.core.change(change).map_err(AdminRefused::Change)
    }

    /// Answers the requests whose outcome is known.
    pub(super) fn resolve_admin(&mut self) {
        let view = View::of(self);
        if let Some((appended_at, who)) = self.admin.change.take() {
            match view.change_outcome(appended_at, self.core.term_at(appended_at.index)) {
                Some(outcome) => self.effects.admin.push((who, outcome)),
                None => self.admin.change = Some((appended_at, who)),
            }
        }
        if let Some(transfer) = self.admin.transfer.take() {
            let is_overdue = self.now.monotonic > transfer.deadline;
            let outcome = view.transfer_outcome(transfer.to, transfer.term);
            match outcome.or(is_overdue.then_some(AdminOutcome::Unknown)) {
                Some(outcome) => self.effects.admin.push((transfer.who, outcome)),
                None => self.admin.transfer = Some(transfer),
            }
        }
    }

    /// Answers all pending requests when this node ends.
    pub(super) fn abandon_admin(&mut self) {
        let change = self.admin.change.take().map(|(_, who)| who);
        let transfer = self.admin.transfer.take().map(|transfer| transfer.who);
        let wanted = self.snapshots.take_requests();
        let waiting = change.into_iter().chain(transfer).chain(wanted);
        self.effects.admin.extend(waiting.map(|who| (who, AdminOutcome::Stopped)));
    }
}

/// The state of a node that determines the outcome of admin requests.
#[derive(Debug, Clone, Copy)]
struct View {
    own_id: NodeId,
    term: Term,
    leads: bool,
    leader: Option<NodeId>,
    transferring: bool,
    /// Index of the newest configuration, if it is committed and no change is in progress.
    settled: Option<Index>,
}

impl View {
    fn of<W: RequestIds>(replica: &Replica<W>) -> View {
        let core = &replica.core;
        let configuration = core.configuration().map(|(index, _)| index);
        View {
            own_id: replica.own_id,
            term: core.term(),
            leads: core.role() == RoleKind::Leader,
            leader: core.leader(),
            transferring: core.is_transferring(),
            settled: configuration.filter(|_| core.configuration_is_settled()),
        }
    }

    /// Outcome of a membership change that was appended at `appended_at`, where the log now has an entry of term `found`; `None`
    /// while it is pending.
    fn change_outcome(&self, appended_at: Position, found: Option<Term>) -> Option<AdminOutcome> {
        // A leader never truncates its own log, but on any other node the entry may have been replaced.
        let still_leads = self.leads && self.term == appended_at.term;
        let is_own = still_leads || found == Some(appended_at.term);
        match self.settled.filter(|index| is_own && *index >= appended_at.index) {
            Some(index) => Some(AdminOutcome::Changed(index)),
            None if still_leads => None,
            None => Some(AdminOutcome::Unknown),
        }
    }

    /// Outcome of a leadership transfer started in `term`; `None` while it is pending.
    fn transfer_outcome(&self, to: Option<NodeId>, term: Term) -> Option<AdminOutcome> {
        if let Some(leader) = self.leader.filter(|_| self.term > term) {
            let is_target = to.map_or(leader != self.own_id, |to| leader == to);
            return Some(if is_target {
                AdminOutcome::Transferred(leader)
            } else {
                AdminOutcome::OtherLeader(leader)
            });
        }
        let still_leads = self.leads && self.term == term && !self.transferring;
        still_leads.then_some(AdminOutcome::StillLeads)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Node 1 follows node 2 in term 5. The configuration at index 9 is settled.
    const VIEW: View = View {
        own_id: NodeId(1),
        term: 5,
        leads: false,
        leader: Some(NodeId(2)),
        transferring: false,
        settled: Some(9),
    };

    fn at(term: Term, index: Index) -> Position {
        Position { term, index }
    }

    #[test]
    fn a_change_succeeds_only_if_its_own_entry_is_committed() {
        let changed = Some(AdminOutcome::Changed(9));
        assert_eq!(VIEW.change_outcome(at(4, 9), Some(4)), changed);
        assert_eq!(VIEW.change_outcome(at(4, 8), Some(4)), changed, "the second entry of a joint change");
        let unknown = Some(AdminOutcome::Unknown);
        let replaced = VIEW.change_outcome(at(3, 9), Some(4));
        assert_eq!(replaced, unknown, "another leader replaced the configuration");
        let cut = VIEW.change_outcome(at(4, 10), None);
        assert_eq!(cut, unknown, "truncated, or not committed yet");
        let leading = View { leads: true, leader: Some(NodeId(1)), ..VIEW };
        assert_eq!(leading.change_outcome(at(5, 10), Some(5)), None, "still pending");
        let compacted = leading.change_outcome(at(5, 9), None);
        assert_eq!(compacted, changed, "the entry may have been compacted");
    }

    #[test]
    fn a_transfer_succeeds_only_if_the_target_leads() {
        let transferred = Some(AdminOutcome::Transferred(NodeId(2)));
        assert_eq!(VIEW.transfer_outcome(Some(NodeId(2)), 4), transferred);
        assert_eq!(VIEW.transfer_outcome(None, 4), transferred);
        let elsewhere = Some(AdminOutcome::OtherLeader(NodeId(2)));
        assert_eq!(VIEW.transfer_outcome(Some(NodeId(3)), 4), elsewhere);
        let again = View { leads: true, leader: Some(NodeId(1)), ..VIEW };
        let itself = Some(AdminOutcome::OtherLeader(NodeId(1)));
        assert_eq!(again.transfer_outcome(None, 4), itself, "this node was elected again");
        let still = Some(AdminOutcome::StillLeads);
        assert_eq!(again.transfer_outcome(None, 5), still, "the leader did not change");
        let unknown = View { leader: None, ..VIEW };
        assert_eq!(unknown.transfer_outcome(None, 4), None);
        let open = View { transferring: true, ..again };
        assert_eq!(open.transfer_outcome(None, 5), None);
    }
}
