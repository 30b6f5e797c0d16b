//! What a node reports about itself, as messages of the `.proto` files.

use proto::raft::{
    ClusterMember, DumpStateResponse, DumpedMember, GetClusterStatusResponse, GetMembershipResponse,
    MemberRole, PeerStatus, ResponseHeader, Role, TermRun,
};

use super::admin::no_configuration;
use super::driver::Driver;
use super::requests::Failure;
use super::service::Service;
use crate::clock::monotonic_ns;
use crate::raft::{Configuration, Index, NodeId, RoleKind, Term};

/// The header of a response of the node with this name.
pub fn header(node_id: &str, term: Term) -> Option<ResponseHeader> {
    Some(ResponseHeader { node_id: node_id.to_owned(), term })
}

pub(crate) fn role(role: RoleKind) -> Role {
    match role {
        RoleKind::Follower => Role::Follower,
        RoleKind::PreCandidate => Role::PreCandidate,
        RoleKind::Candidate => Role::Candidate,
        RoleKind::Leader => Role::Leader,
    }
}

impl Driver {
    pub(super) fn status(&self) -> GetClusterStatusResponse {
        let (core, members) = (self.replica.core(), &self.parts.members);
        let configuration = core.configuration().map(|(_, known)| &**known);
        let leader = core.leader().map(|leader| members.name_and_address(leader));
        let (leader_id, mut leader_address) = leader.unwrap_or_default();
        if core.leader() == Some(members.own_id) {
            leader_address.clone_from(&self.parts.own_address);
        }
        let own_role = match core.voters_told() {
            0 if configuration.is_none() => MemberRole::NotAMember,
            _ => member_role(configuration, members.own_id),
        };
        GetClusterStatusResponse {
            header: header(&members.own_name, core.term()),
            role: role(core.role()).into(),
            leader_id,
            leader_address,
            commit_index: core.commit(),
            applied_index: self.replica.store().applied(),
            last_index: core.last().index,
            durable_index: core.durable_index(),
            state_digest: self.replica.store().digest(),
            voters: configuration.map_or(core.voters_told(), |known| known.voters().count()) as u32,
            peers: self.peers(),
            incarnation: members.incarnation,
            log_start_index: core.base().index,
            snapshot_index: self.replica.newest_snapshot().index,
            unfit: self.unfit().to_owned(),
            suspect_index: core.suspect().map_or(0, |position| position.index),
            own_role: own_role.into(),
            cluster_id: members.cluster_id(),
        }
    }

    /// A status for each address of another node.
    fn peers(&self) -> Vec<PeerStatus> {
        let (core, members) = (self.replica.core(), &self.parts.members);
        let configuration = core.configuration().map(|(_, known)| &**known);
        let slots = members.slots();
        let is_found = |id: &NodeId| {
            let mut found = slots.iter().filter_map(|(_, node)| node.as_ref());
            *id == members.own_id || found.any(|(_, found)| found == id)
        };
        // If all members are known by name, an address without a name is only a leftover flag.
        let unnamed = if configuration.is_some_and(|known| known.members.keys().all(is_found)) {
            MemberRole::NotAMember
        } else {
            MemberRole::Voter
        };
        let peers = slots.into_iter().map(|(address, node)| {
            let id = node.as_ref().map(|(_, id)| *id);
            PeerStatus {
                node_id: node.map(|(name, _)| name).unwrap_or_default(),
                address,
                connected: id.is_some_and(|id| self.links.contains_key(&id)),
                match_index: id.map_or(0, |id| core.matched(id)),
                role: id.map_or(unnamed, |id| member_role(configuration, id)).into(),
                receives_snapshot: id.is_some_and(|id| core.receives_snapshot(id)),
            }
        });
        peers.collect()
    }

    pub(super) fn dump(&self, digest_index: Index) -> DumpStateResponse {
        let (core, store, members) = (self.replica.core(), self.replica.store(), &self.parts.members);
        let name = |id: Option<NodeId>| id.map(|id| members.name_and_address(id).0).unwrap_or_default();
        let (configuration_index, configuration) = core.configuration().unzip();
        let known = configuration.into_iter().flat_map(|known| known.members.values());
        let dumped = known.map(|member| DumpedMember {
            node_id: member.name.to_string(),
            address: member.address.to_string(),
            voter: member.voter,
            outgoing_voter: member.outgoing_voter,
        });
        let log = core.term_runs().into_iter().map(|run| TermRun { first_index: run.index, term: run.term });
        let (digest_index, digest) = match digest_index {
            0 => (store.applied(), store.digest()),
            index => store.digest_at(index).map_or((0, 0), |digest| (index, digest)),
        };
        let snapshot = self.replica.newest_snapshot();
        DumpStateResponse {
            node_id: members.own_name.clone(),
            incarnation: members.incarnation,
            term: core.term(),
            voted_for: name(core.vote()),
            role: role(core.role()).into(),
            leader_id: name(core.leader()),
            commit_index: core.commit(),
            applied_index: store.applied(),
            last_index: core.last().index,
            durable_index: core.durable_index(),
            log: log.collect(),
            log_start_index: core.base().index,
            log_start_term: core.base().term,
            snapshot_index: snapshot.index,
            snapshot_term: snapshot.term,
            members: dumped.collect(),
            joint: configuration.is_some_and(|known| known.joint),
            configuration_index: configuration_index.unwrap_or_default(),
            digest_index,
            digest,
            suspect_index: core.suspect().map_or(0, |position| position.index),
            unfit: self.unfit().to_owned(),
            time_ns: monotonic_ns(),
        }
    }

    fn unfit(&self) -> &'static str {
        match (self.replica.is_out_of_space(), self.replica.core().disk_is_stalled()) {
            _ if self.replica.core().is_quarantined() => "it is quarantined",
            (true, _) => "the disk is full",
            (_, true) => "the disk does not respond",
            _ => "",
        }
    }
}

impl Service<'_> {
    /// The configuration in the log of a leader.
    pub fn membership(&self) -> Result<GetMembershipResponse, Failure> {
        let core = self.replica.core();
        if core.role() != RoleKind::Leader {
            return Err(self.not_leader(core.leader()));
        }
        let own = NodeId::of(self.directory.own_name());
        let Some((index, configuration)) = core.configuration() else {
            return Err(no_configuration());
        };
        let members = configuration.members.iter().map(|(id, member)| ClusterMember {
            node_id: member.name.to_string(),
            address: member.address.to_string(),
            role: member_role(Some(configuration), *id).into(),
            match_index: if *id == own { core.durable_index() } else { core.matched(*id) },
            connected: *id == own || self.replica.is_connected(*id),
        });
        Ok(GetMembershipResponse {
            header: header(self.directory.own_name(), core.term()),
            index,
            committed: index <= core.commit(),
            joint: configuration.joint,
            members: members.collect(),
            removed: configuration.removed.iter().map(|name| name.to_string()).collect(),
        })
    }
}

/// The role of `id` in a configuration. Without one, all nodes vote.
fn member_role(configuration: Option<&Configuration>, id: NodeId) -> MemberRole {
    let Some(configuration) = configuration else {
        return MemberRole::Voter;
    };
    match configuration.members.get(&id) {
        None => MemberRole::NotAMember,
        Some(member) if member.voter => MemberRole::Voter,
        Some(member) if member.outgoing_voter => MemberRole::OutgoingVoter,
        Some(_) => MemberRole::Learner,
    }
}
