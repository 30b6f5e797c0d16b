//! What the clients of all workloads share: a connection to each node, and random choices of their own.

use std::sync::Arc;

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use stores::target::Target;

use crate::testbed::Service;

/// Each workload has a range of random streams from this one on, apart from those of the load, the faults and the generator.
const FIRST_STREAMS: u64 = 0x1_0000;

/// The random choices of a client of the workload at this position of the list.
pub(super) fn rng(workload: usize, seed: u64, client: u32) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream((FIRST_STREAMS + workload as u64) << 32 | u64::from(client));
    rng
}

/// The connections of one client to all nodes, of which it uses one at a time.
pub(super) struct Roaming<C> {
    nodes: Vec<(String, C)>,
    /// The position in `nodes` of each node of the cluster, if it takes clients.
    positions: Vec<Option<usize>>,
    at: usize,
    target: Arc<dyn Target>,
    endpoints: Vec<String>,
    /// The position of the leader that a service such as Sentinel has named last.
    named: Option<usize>,
}

impl<C> Roaming<C> {
    /// Clients with consecutive numbers begin at different nodes. `connect` takes an endpoint.
    pub(super) fn new(service: &Service, client: u32, connect: impl Fn(&str) -> C) -> Roaming<C> {
        let connected = service.for_clients.iter().map(|node| (node.id.clone(), connect(&node.endpoint)));
        Roaming {
            nodes: connected.collect(),
            positions: (0..service.nodes.len()).map(|node| service.position_for_clients(node)).collect(),
            at: client as usize % service.for_clients.len(),
            target: Arc::clone(&service.target),
            endpoints: service.for_clients.iter().map(|node| node.endpoint.clone()).collect(),
            named: None,
        }
    }

    pub(super) fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// The name of the node in use.
    pub(super) fn name(&self) -> &str {
        &self.nodes[self.at].0
    }

    /// The connection to the node in use.
    pub(super) fn connection(&self) -> &C {
        &self.nodes[self.at].1
    }

    pub(super) fn connection_mut(&mut self) -> &mut C {
        &mut self.nodes[self.at].1
    }

    /// Stays if the node has no endpoint, because it has joined later or takes no clients.
    pub(super) fn move_to(&mut self, node: usize) {
        self.at = self.positions.get(node).copied().flatten().unwrap_or(self.at);
    }

    pub(super) fn move_to_next(&mut self) {
        self.at = (self.at + 1) % self.nodes.len();
    }

    /// Moves to a random node with this probability. A client that is told who leads moves whenever that changes, and only then, as a
    /// driver does. Returns whether it has chosen a node.
    pub(super) fn roam(&mut self, probability: f64, rng: &mut ChaCha8Rng) -> bool {
        let leader = self.target.named_leader();
        let next = match leader.and_then(|leader| self.endpoints.iter().position(|one| one == leader)) {
            Some(named) => (self.named.replace(named) != Some(named)).then_some(named),
            None => rng.random_bool(probability).then(|| rng.random_range(0..self.nodes.len())),
        };
        self.at = next.unwrap_or(self.at);
        next.is_some()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_clients_share_their_random_choices() {
        let clients = (0..2).flat_map(|workload| (0..64).map(move |client| rng(workload, 7, client)));
        // The load has the first stream, and its arrivals and the faults have the second.
        let others = [0, 1].map(|stream| {
            let mut rng = ChaCha8Rng::seed_from_u64(7);
            rng.set_stream(stream);
            rng
        });
        let first: BTreeSet<u64> = clients.chain(others).map(|mut rng| rng.random()).collect();
        assert_eq!(first.len(), 130);
    }
}
