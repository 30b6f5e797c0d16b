//! Cluster bootstrap: the first leader writes the first configuration and the cluster id into the log.

use prost::Message as _;

use super::effects::RequestIds;
use super::turn::Replica;
use crate::kv::set_cluster_id_command;
use crate::raft::{Change, Configuration, Member, NodeId, RoleKind};

/// Facts that a replica needs until they are in its log.
pub trait Bootstrap {
    /// Name and address of every initial member, including this node; `None` until all names are known.
    fn members(&self) -> Option<Vec<(String, String)>>;

    /// The cluster id if it is known from elsewhere, else a new one; never 0.
    fn cluster_id(&self) -> u64;
}

impl<W: RequestIds> Replica<W> {
    /// Proposes the first configuration, once this leader has heard from all initial members.
    pub(super) fn propose_first_configuration(&mut self, bootstrap: &impl Bootstrap) {
        let (core, voters) = (&self.core, self.core.voters_told());
        let is_needed = core.role() == RoleKind::Leader && core.configuration().is_none() && voters > 0;
        if !is_needed || core.met().len() + 1 != voters {
            return;
        }
        let Some(members) = bootstrap.members() else {
            return;
        };
        let members = members.into_iter().map(|(name, address)| {
            let member = Member {
                name: name.as_str().into(),
                address: address.into(),
                voter: true,
                ..Member::default()
            };
            (NodeId::of(&name), member)
        });
        let first = Configuration { members: members.collect(), ..Configuration::default() };
        // Refused until the leader has committed an entry of its term; the next turn tries again.
        let _ = self.core.change(Change::Begin(first));
    }

    /// Proposes the new address of a member that has moved, one per call. `known_addresses` returns addresses that this node
    /// knows from elsewhere. If the change is refused, the next call tries again.
    pub fn propose_moved_address(
        &mut self,
        known_addresses: impl FnOnce(&Configuration) -> Vec<(NodeId, String)>,
    ) {
        if self.core.role() != RoleKind::Leader || !self.core.configuration_is_settled() {
            return;
        }
        let Some((_, configuration)) = self.core.configuration() else {
            return;
        };
        let has_moved = |(id, address): &(NodeId, String)| {
            let member = configuration.members.get(id);
            !address.is_empty() && member.is_some_and(|member| *member.address != **address)
        };
        if let Some((node, address)) = known_addresses(configuration).into_iter().find(has_moved) {
            let _ = self.core.change(Change::Move { node, address: address.into() });
        }
    }

    /// Whether writes must wait until the cluster id is committed. Then any write after it in the log proves that it was
    /// committed, and a node knows its cluster even if it is killed before it has applied anything.
    pub(super) fn awaits_cluster_id(&self) -> bool {
        let core = &self.core;
        let has_none = self.store.cluster_id() == 0 && core.role() == RoleKind::Leader;
        // If the leader cannot accept writes, the core refuses them.
        let can_write = has_none && !core.is_unfit() && !core.is_transferring();
        can_write
            && (!core.has_committed_in_its_term()
                || self.has_proposed_cluster_id()
                || self.may_propose_cluster_id())
    }

    /// Proposes a cluster id, once this leader knows that no earlier leader has done so.
    pub(super) fn propose_cluster_id(&mut self, bootstrap: &impl Bootstrap) {
        let core = &self.core;
        let is_first = self.store.cluster_id() == 0 && core.has_committed_in_its_term();
        if !is_first
            || self.has_proposed_cluster_id()
            || self.store.applied() < core.commit()
            || !self.may_propose_cluster_id()
        {
            return;
        }
        let command = set_cluster_id_command(bootstrap.cluster_id());
        if self.core.propose(command.encode_to_vec().into()).is_ok() {
            self.cluster_id_proposed_in = Some(self.core.term());
        }
    }

    /// Whether this node has proposed a cluster id in the current term.
    fn has_proposed_cluster_id(&self) -> bool {
        self.cluster_id_proposed_in == Some(self.core.term())
    }

    /// A new cluster gets its id at once. A cluster with data from the first release may already have one, which snapshots of
    /// that release do not contain. There the leader waits until all nodes are connected and run a release that would know it.
    fn may_propose_cluster_id(&self) -> bool {
        let configuration = self.core.configuration().map(|(_, known)| known);
        let is_new = configuration.is_none() && self.store.keys() == 0 && self.store.sessions() == 0;
        let would_know = |peer: &NodeId| self.peers.get(peer).is_some_and(|peer| peer.keeps_identity);
        is_new
            || match configuration {
                Some(known) => {
                    let mut others = known.members.keys().filter(|id| **id != self.own_id);
                    others.all(would_know)
                }
                None => {
                    self.peers.keys().filter(|peer| would_know(peer)).count() + 1 >= self.core.voters_told()
                }
            }
    }
}
