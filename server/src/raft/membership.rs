//! Cluster membership as it is stored in the log (joint consensus, §6 of the Raft paper).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use proto::storage;

use super::types::NodeId;

/// One member of the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Member {
    /// The member's name, from which the [`NodeId`] is derived.
    pub name: Arc<str>,
    /// Where other nodes reach the member, unless their own settings say otherwise.
    pub address: Arc<str>,
    /// Votes in the new (incoming) configuration, or in the only one.
    pub voter: bool,
    /// Votes in the old (outgoing) configuration while the change is joint.
    pub outgoing_voter: bool,
    /// Id of the member's store, for nodes that have not connected to it yet; 0 if unknown.
    pub store_id: u64,
    /// The address was changed while the cluster was running, so it overrides the other nodes' settings.
    pub moved: bool,
}

/// The members of the cluster. While it is joint, decisions need a majority of the incoming and of the outgoing voters. A member
/// without a vote is a learner.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Configuration {
    /// Members by id.
    pub members: BTreeMap<NodeId, Member>,
    /// Whether a change of voters is in progress, so that both sets of voters count.
    pub joint: bool,
    /// Names of removed nodes. They cannot be added again, because such a node may have lost votes or entries that it
    /// acknowledged.
    pub removed: BTreeSet<Arc<str>>,
}

/// The payload of a configuration entry is invalid.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("invalid configuration")]
pub struct NoConfiguration;

impl Configuration {
    /// Encodes the configuration for a log entry or a snapshot.
    pub fn encode(&self) -> Bytes {
        let members = self.members.values().map(|member| storage::Member {
            name: member.name.to_string(),
            address: member.address.to_string(),
            voter: member.voter,
            outgoing_voter: member.outgoing_voter,
            store_id: member.store_id,
            moved: member.moved,
        });
        let wire = storage::Configuration {
            members: members.collect(),
            joint: self.joint,
            removed: self.removed.iter().map(|name| name.to_string()).collect(),
        };
        wire.encode_to_vec().into()
    }

    /// Decodes the output of [`Configuration::encode`].
    pub fn decode(payload: Bytes) -> Result<Configuration, NoConfiguration> {
        let wire = storage::Configuration::decode(payload).map_err(|_| NoConfiguration)?;
        let mut configuration = Configuration {
            joint: wire.joint,
            removed: wire.removed.into_iter().map(Arc::from).collect(),
            ..Configuration::default()
        };
        for member in wire.members {
            let id = NodeId::of(&member.name);
            let (voter, outgoing_voter) = (member.voter, member.outgoing_voter);
            let member = Member {
                name: member.name.into(),
                address: member.address.into(),
                voter,
                outgoing_voter,
                store_id: member.store_id,
                moved: member.moved,
            };
            if configuration.members.insert(id, member).is_some() || (outgoing_voter && !configuration.joint)
            {
                return Err(NoConfiguration);
            }
        }
        if configuration.members.values().any(|member| member.voter) {
            Ok(configuration)
        } else {
            Err(NoConfiguration)
        }
    }

    /// The incoming voters or, if the configuration is not joint, all voters.
    pub fn voters(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().filter(|(_, member)| member.voter).map(|(id, _)| *id)
    }

    /// The outgoing voters; none unless the configuration is joint.
    pub fn outgoing_voters(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.members.iter().filter(|(_, member)| member.outgoing_voter).map(|(id, _)| *id)
    }

    /// Whether a node votes, in either set.
    pub fn is_voter(&self, id: NodeId) -> bool {
        self.members.get(&id).is_some_and(|member| member.voter || member.outgoing_voter)
    }
}
