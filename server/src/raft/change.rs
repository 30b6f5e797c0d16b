//! Membership changes (§6 of the Raft paper). Adding or removing a voter goes through a joint configuration, which needs
//! majorities of both the old and the new voters. The leader leaves it automatically once it is committed. A configuration takes
//! effect as soon as it is in the log.

use std::sync::Arc;

use super::core::{Core, Role};
use super::membership::{Configuration, Member};
use super::progress::Progress;
use super::types::{EntryKind, Index, NodeId, Position};

/// A membership change.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Writes the first configuration, with the voters that the nodes were started with.
    Begin(Configuration),
    /// Adds a node that receives the log but does not vote.
    AddLearner {
        /// Name of the node.
        name: Arc<str>,
        /// Where other nodes reach the node.
        address: Arc<str>,
    },
    /// Makes a learner a voter, if it has caught up.
    Promote(NodeId),
    /// Removes a node. Its name cannot be used again.
    Remove(NodeId),
    /// Changes the address of a member.
    Move {
        /// The member.
        node: NodeId,
        /// The member's new address.
        address: Arc<str>,
    },
}

/// Why a membership change was refused. A refused change has no effect.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeRefused {
    /// This node is not the leader; names the leader, if known.
    NotLeader(Option<NodeId>),
    /// The log has no configuration yet, because the leader has not heard from every node.
    NoConfiguration,
    /// The log already has a configuration.
    HasConfiguration,
    /// An earlier change is uncommitted or still joint.
    InProgress,
    /// The leader has not committed an entry of its own term yet (a bug in single-server changes, reported by Ongaro in 2015).
    /// Retry in a moment.
    TooEarly,
    /// A leadership transfer is in progress.
    Transferring,
    /// There is no such member.
    NotAMember,
    /// There already is a member with this name.
    AlreadyAMember,
    /// The node is already a voter.
    AlreadyAVoter,
    /// A node with this name was removed earlier.
    WasRemoved,
    /// The name has the same id as another member's name.
    SameNumber,
    /// The node is the only voter.
    LastVoter,
    /// A member would have no address.
    NoAddress,
    /// The member already has this address.
    SameAddress,
    /// The learner lacks this many entries.
    Behind(u64),
    /// The new voters would have no majority without these nodes, which do not respond or have not caught up.
    NoMajority(Vec<Arc<str>>),
}

impl Core {
    /// Starts a membership change. It is complete when a configuration that is not joint is committed.
    pub fn change(&mut self, change: Change) -> Result<Position, ChangeRefused> {
        let Role::Leader(leadership) = &self.role else {
            return Err(ChangeRefused::NotLeader(self.leader));
        };
        if leadership.transfer.is_some() {
            return Err(ChangeRefused::Transferring);
        }
        if self.log.commit() < leadership.term_start_index && !mutant!(M17) {
            return Err(ChangeRefused::TooEarly);
        }
        let next = match (self.log.configuration(), change) {
            // A single node needs no address.
            (None, Change::Begin(first))
                if first.members.len() > 1
                    && first.members.values().any(|member| member.address.is_empty()) =>
            {
                return Err(ChangeRefused::NoAddress);
            }
            (None, Change::Begin(first)) => first,
            (None, _) => return Err(ChangeRefused::NoConfiguration),
            (Some(_), Change::Begin(_)) => return Err(ChangeRefused::HasConfiguration),
            (Some((index, now)), _) if (index > self.log.commit() || now.joint) && !mutant!(M16) => {
                return Err(ChangeRefused::InProgress);
            }
            (Some((_, now)), change) => self.next_configuration(now, change)?,
        };
        Ok(self.append_configuration(&next))
    }

    fn next_configuration(
        &self,
        now: &Configuration,
        change: Change,
    ) -> Result<Configuration, ChangeRefused> {
        let mut next = now.clone();
        match change {
            Change::Begin(_) => return Err(ChangeRefused::HasConfiguration),
            Change::AddLearner { address, .. } if address.is_empty() => return Err(ChangeRefused::NoAddress),
            Change::AddLearner { .. } if now.members.values().any(|member| member.address.is_empty()) => {
                return Err(ChangeRefused::NoAddress);
            }
            Change::AddLearner { name, address } => {
                let id = NodeId::of(&name);
                match now.members.get(&id) {
                    Some(member) if member.name == name => return Err(ChangeRefused::AlreadyAMember),
                    Some(_) => return Err(ChangeRefused::SameNumber),
                    None if now.removed.contains(&name) && !mutant!(M19) => {
                        return Err(ChangeRefused::WasRemoved);
                    }
                    None => {}
                }
                let learner = Member { name, address, ..Member::default() };
                next.members.insert(id, learner);
            }
            Change::Promote(id) => {
                let member = now.members.get(&id).ok_or(ChangeRefused::NotAMember)?;
                if member.voter {
                    return Err(ChangeRefused::AlreadyAVoter);
                }
                let matched = self.matched(id);
                let lag = self.log.last().index - matched;
                // With no acknowledgement yet, the node may need the whole log, however short the lag.
                if matched == 0 || lag > self.config.promote_lag_max {
                    return Err(ChangeRefused::Behind(lag));
                }
                next.enter_joint();
                next.members.entry(id).and_modify(|member| member.voter = true);
                self.check_majority(&next)?;
            }
            Change::Remove(id) => {
                let member = now.members.get(&id).ok_or(ChangeRefused::NotAMember)?;
                if !member.voter {
                    next.remove(id);
                } else if now.voters().count() == 1 {
                    return Err(ChangeRefused::LastVoter);
                } else {
                    next.enter_joint();
                    next.members.entry(id).and_modify(|member| member.voter = false);
                    self.check_majority(&next)?;
                }
            }
            Change::Move { node, address } => {
                let member = next.members.get_mut(&node).ok_or(ChangeRefused::NotAMember)?;
                match &*address {
                    "" => return Err(ChangeRefused::NoAddress),
                    same if *member.address == *same => return Err(ChangeRefused::SameAddress),
                    _ => (member.address, member.moved) = (address, true),
                }
            }
        }
        Ok(next)
    }

    /// Refuses new voters without a majority that responds and has caught up. They might never elect a leader again, not even to
    /// undo the change: a node that has lost its data does not vote before a leader has sent it everything.
    fn check_majority(&self, next: &Configuration) -> Result<(), ChangeRefused> {
        let works = |voter: &NodeId| {
            let has_caught_up = self.progress_of(*voter).is_some_and(Progress::has_caught_up);
            *voter == self.config.id || has_caught_up && self.responds(*voter)
        };
        let (working, missing): (Vec<NodeId>, Vec<NodeId>) = next.voters().partition(works);
        if working.len() > missing.len() {
            Ok(())
        } else {
            let names = missing.iter().map(|id| Arc::clone(&next.members[id].name));
            Err(ChangeRefused::NoMajority(names.collect()))
        }
    }

    /// If the newest configuration is committed, leaves a joint one, or steps down if this node has no vote in it. Calling it again
    /// has no effect.
    pub(super) fn after_commit(&mut self) {
        let Some((index, configuration)) = self.log.configuration() else {
            return;
        };
        if index > self.log.commit() || !matches!(self.role, Role::Leader(_)) {
            return;
        }
        if configuration.joint {
            if mutant!(H13) && self.log.term_at(index) != Some(self.hard_state.term) {
                return;
            }
            let next = configuration.after_joint();
            self.append_configuration(&next);
        } else if !configuration.is_voter(self.config.id) && self.has_committed_in_its_term() {
            // Tell the others the commit index first. No other node may know yet that the change is committed.
            self.broadcast_heartbeats();
            self.step_down();
        }
    }

    fn append_configuration(&mut self, next: &Configuration) -> Position {
        let mut next = next.clone();
        for (id, member) in &mut next.members {
            member.store_id = self.stores.get(id).copied().unwrap_or(member.store_id);
        }
        self.append(EntryKind::Configuration, next.encode())
            .expect("the leader may always append a configuration")
    }

    /// Starts replicating to new members and stops for removed ones.
    pub(super) fn sync_progress_with_members(&mut self) {
        let last = self.log.last().index;
        let Some((_, configuration)) = self.log.configuration() else {
            return;
        };
        let (configuration, own) = (Arc::clone(configuration), self.config.id);
        if let Role::Leader(leadership) = &mut self.role {
            let members = &configuration.members;
            leadership.progress.retain(|peer, _| members.contains_key(peer));
            for peer in members.keys().filter(|peer| **peer != own) {
                leadership.progress.entry(*peer).or_insert_with(|| Progress::new(last));
            }
        }
    }

    /// Whether a leader replicates to this peer.
    pub(super) fn replicates_to(&self, peer: NodeId) -> bool {
        self.log.configuration().is_none_or(|(_, configuration)| configuration.members.contains_key(&peer))
    }

    /// The configuration as of `index`, for a snapshot that ends there.
    pub fn configuration_at(&self, index: Index) -> Option<&Arc<Configuration>> {
        self.log.configuration_at(index)
    }

    /// Whether this node leads and has committed an entry of its own term. From then on its commit index is up to date.
    pub fn has_committed_in_its_term(&self) -> bool {
        matches!(&self.role, Role::Leader(leadership) if self.log.commit() >= leadership.term_start_index)
    }

    /// Whether the newest configuration is committed and not joint, so no change is in progress.
    pub fn configuration_is_settled(&self) -> bool {
        self.log
            .configuration()
            .is_some_and(|(index, configuration)| index <= self.log.commit() && !configuration.joint)
    }
}

impl Configuration {
    /// Makes the current voters the outgoing voters as well.
    fn enter_joint(&mut self) {
        if mutant!(M16) {
            return;
        }
        self.joint = true;
        for member in self.members.values_mut() {
            member.outgoing_voter = member.voter;
        }
    }

    /// The configuration that follows a joint one: only the incoming voters remain, and members that lost their vote are removed.
    fn after_joint(&self) -> Configuration {
        let mut next = self.clone();
        next.joint = false;
        let gone = self.members.iter().filter(|(_, member)| member.outgoing_voter && !member.voter);
        gone.for_each(|(id, _)| next.remove(*id));
        next.members.values_mut().for_each(|member| member.outgoing_voter = false);
        next
    }

    fn remove(&mut self, id: NodeId) {
        if let Some(member) = self.members.remove(&id) {
            self.removed.insert(member.name);
        }
    }
}
