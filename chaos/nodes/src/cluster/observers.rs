//! How the nodes of a cluster are observed.

use scenario::store::Observer;

use super::{Cluster, NodeProcess, external, url};

impl Cluster {
    /// Whether the nodes are observed at their ports for clients, because the run has no other, or the usual one is closed.
    pub(super) fn is_observed_by_client(&self) -> bool {
        let lacks_port =
            |external: &external::ExternalCluster| external.listening(0, self.kind.observed_port()).is_none();
        self.is_at_url() || self.external().is_some_and(lacks_port)
    }

    /// An observer for each node, in the order of the nodes.
    pub fn observers(&self) -> Vec<Box<dyn Observer>> {
        let nodes: Vec<_> = self.nodes.iter().map(|node| self.observed(node)).collect();
        if self.is_observed_by_client() {
            return stores::store::observe_by_client(&self.kind, &self.target, &nodes, self.security());
        }
        self.kind.observers(&self.plan, &self.target, &nodes, self.security())
    }

    /// A new observer for a node that has moved.
    pub(crate) fn observer_of(&self, node: usize) -> Option<Box<dyn Observer>> {
        self.observers().into_iter().nth(node)
    }

    /// The name of a node, and the direct address at which it is observed.
    pub(super) fn observed(&self, node: &NodeProcess) -> (String, String) {
        let number = self.plan.seats.iter().position(|seat| seat.name == node.name());
        if let Some(number) = number.filter(|_| self.is_observed_by_client()) {
            return (node.name().to_owned(), self.address_for_clients(number));
        }
        let port = node.node_spec().ports[self.kind.observed_port()];
        (node.name().to_owned(), format!("127.0.0.1:{port}"))
    }

    /// Checks that need more information than the nodes provide, each with the reason.
    pub fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        if self.is_observed_by_client() { url::UNSUPPORTED_BY_CLIENT } else { self.kind.unsupported_checks() }
    }
}
