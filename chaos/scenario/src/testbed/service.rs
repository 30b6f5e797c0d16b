//! What the runner gets from a cluster of real nodes.

use std::sync::Arc;

use engine::client::Security;
use record::NodeInfo;
use stores::room::RoomAlarm;
use stores::target::Target;

use crate::testbed::NodeNames;

/// Suspends all nodes at once, from any thread and without waiting.
pub type Freeze = Box<dyn Fn() + Send>;

/// How clients reach the nodes of a cluster, and what the nodes report.
#[derive(Clone)]
pub struct Service {
    /// The initial nodes, with their addresses for clients.
    pub nodes: Vec<NodeInfo>,
    /// Those of `nodes` to which clients connect.
    pub for_clients: Vec<NodeInfo>,
    /// The names that the nodes use in their own cluster.
    pub own_names: NodeNames,
    /// The protocol of the clients.
    pub target: Arc<dyn Target>,
    /// What clients need for their connections.
    pub security: Security,
    /// How many connections the load may open to each node; 0 leaves that to its client.
    pub connections: usize,
    /// Whether every node accepts every operation, so that clients should use all of them.
    pub serves_anywhere: bool,
    /// Aborts the run when an external cluster says that it has no room.
    pub room_alarm: RoomAlarm,
    /// Checks that need more information than the nodes provide, each with the reason.
    pub unsupported_checks: Vec<(String, String)>,
}

impl Service {
    /// The names of the initial nodes.
    pub fn names(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.id.clone()).collect()
    }

    /// The position of a node among those [for clients](Service::for_clients).
    pub fn position_for_clients(&self, node: usize) -> Option<usize> {
        self.for_clients.iter().position(|one| self.nodes.get(node).is_some_and(|wanted| wanted.id == one.id))
    }

    /// The security of a client beside the load, with the credential as its protocol takes it.
    pub fn client_security(&self) -> stores::wire::Security {
        hosts::security::client::with_token(&self.security, &|token| self.target.credential(token))
    }
}
