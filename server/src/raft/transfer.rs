//! Leadership transfer (§3.10 of Ongaro's thesis): stop accepting proposals, wait until the successor has the whole log on its
//! disk, and send it `TimeoutNow`.

use super::core::{Core, Role, SendWhen};
use super::message::Message;
use super::types::{NodeId, Term};

/// A transfer in progress. It is abandoned when `ticks_left` reaches 0.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(super) struct Transfer {
    to: NodeId,
    ticks_left: u32,
    timeout_now_sent: bool,
}

/// Why a transfer was refused. A refused transfer has no effect.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TransferRefused {
    /// This node is not the leader; names the leader, if known.
    NotLeader(Option<NodeId>),
    /// A transfer to this node is already in progress.
    InProgress(NodeId),
    /// The target is already the leader.
    LeadsAlready,
    /// The target is not a voter.
    NotAVoter,
    /// This node is not connected to the target.
    NotConnected,
    /// No other node can lead.
    Nobody,
}

impl Core {
    /// Starts to transfer leadership to `to` or, by default, to the eligible voter with the longest matching log. Returns the
    /// target. Proposals are refused until the target leads or an election timeout has passed.
    pub fn transfer(&mut self, to: Option<NodeId>) -> Result<NodeId, TransferRefused> {
        let Role::Leader(leadership) = &self.role else {
            return Err(TransferRefused::NotLeader(self.leader));
        };
        if let Some(transfer) = &leadership.transfer {
            return Err(TransferRefused::InProgress(transfer.to));
        }
        let to = match to {
            Some(to) if to == self.config.id => return Err(TransferRefused::LeadsAlready),
            Some(to) if !self.may_lead(to) => return Err(TransferRefused::NotAVoter),
            Some(to) if !self.connected.contains_key(&to) => return Err(TransferRefused::NotConnected),
            Some(to) => to,
            None => self.best_successor().ok_or(TransferRefused::Nobody)?,
        };
        if let Role::Leader(leadership) = &mut self.role {
            leadership.transfer =
                Some(Transfer { to, ticks_left: self.config.election_ticks.end, timeout_now_sent: false });
        }
        Ok(to)
    }

    /// Abandons the transfer after an election timeout, so that proposals are accepted again. The target may still win an
    /// election later.
    pub(super) fn tick_transfer(&mut self) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        if let Some(transfer) = &mut leadership.transfer {
            transfer.ticks_left = transfer.ticks_left.saturating_sub(1);
            let keeps_waiting = mutant!(H41) && transfer.timeout_now_sent;
            if transfer.ticks_left == 0 && !keeps_waiting {
                leadership.transfer = None;
            }
        }
    }

    /// Whether a transfer waits for its target to catch up.
    pub(super) fn transfer_awaits_target(&self) -> bool {
        let Role::Leader(leadership) = &self.role else {
            return false;
        };
        leadership.transfer.as_ref().is_some_and(|transfer| !transfer.timeout_now_sent)
    }

    /// Sends `TimeoutNow` once the target has the whole log on its disk.
    pub(super) fn send_timeout_now_if_caught_up(&mut self) {
        let (term, last) = (self.hard_state.term, self.log.last().index);
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let Some(transfer) = leadership.transfer.as_mut().filter(|transfer| !transfer.timeout_now_sent)
        else {
            return;
        };
        let to = transfer.to;
        if leadership.progress.get(&to).is_some_and(|progress| progress.matched == last) {
            transfer.timeout_now_sent = true;
            leadership.lease_disabled = true;
            self.send(SendWhen::Now, to, Message::TimeoutNow { term });
        }
    }

    /// Stops leading, because the disk has stalled or this node has no vote. If the best successor has every committed entry, it
    /// is asked to start an election at once.
    pub(super) fn step_down(&mut self) {
        let (term, last) = (self.hard_state.term, self.log.last().index);
        let successor =
            self.best_successor().filter(|peer| self.matched(*peer) >= last.min(self.log.commit()));
        if let Some(successor) = successor {
            self.send(SendWhen::Now, successor, Message::TimeoutNow { term });
        }
        self.become_follower(term, None);
    }

    /// The leader asks this node to take over.
    pub(super) fn on_timeout_now(&mut self, from: NodeId, term: Term) {
        let from_leader = term == self.hard_state.term && self.leader == Some(from);
        if from_leader && !matches!(self.role, Role::Leader(_)) && self.may_campaign() {
            self.campaign(true);
        }
    }

    /// The eligible voter that responds and whose matching index is highest.
    pub(super) fn best_successor(&self) -> Option<NodeId> {
        let Role::Leader(leadership) = &self.role else {
            return None;
        };
        let fit = leadership.progress.iter().filter(|(peer, progress)| {
            progress.fit != Some(false) && self.responds(**peer) && self.may_lead(**peer)
        });
        fit.max_by_key(|(_, progress)| progress.matched).map(|(peer, _)| *peer)
    }

    fn may_lead(&self, peer: NodeId) -> bool {
        match self.log.configuration() {
            Some((_, configuration)) => configuration.members.get(&peer).is_some_and(|member| member.voter),
            None => self.met().contains(&peer),
        }
    }
}
