//! Nodes that join a running cluster and are removed again. Clients and observers ignore them.

use std::collections::HashMap;
use std::net::SocketAddr;

use scenario::testbed::ClusterError;
use stores::target::{NodeSpec, node_name};

use super::peer_router::PeerRoute;
use super::{Cluster, NodeProcess};

impl Cluster {
    /// The name of the next node to join. Names are never reused, because a store remembers removed members.
    pub fn next_newcomer(&self) -> String {
        node_name(self.nodes.len() + self.joining_nodes.len())
    }

    /// Starts a node that waits to be added to the cluster. It reaches the other nodes directly, and ends with the cluster at the
    /// latest.
    pub async fn start_newcomer(&mut self) -> Result<&NodeProcess, ClusterError> {
        let (mut plan, number) = (self.plan.clone(), self.nodes.len() + self.joining_nodes.len());
        let port = match &mut self.deployment {
            None => self.ports.take(1)?,
            Some(deployment) => {
                // All joining nodes have the same index in the plan, by which an agent knows its nodes.
                let mut others = self.joining_nodes.iter().zip(self.nodes.len()..);
                let host = deployment.host_of(number);
                if others.any(|(node, other)| node.pid().is_some() && deployment.host_of(other) == host) {
                    let what = "start another node where one that has joined is still running";
                    return Err(ClusterError::Unsupported(what.to_owned()));
                }
                deployment.open_ports(number..number + 1, 1, &mut self.ports).await?
            }
        };
        for (node, seat) in plan.seats.iter_mut().enumerate() {
            seat.name = self.own_name(node);
        }
        plan.seats.push(NodeSpec::new(self.folder(), self.next_newcomer(), &port));
        let plan = self.folder.apply(plan);
        let node = plan.seats.len() - 1;
        let mut process = self.prepare_node(&plan, number, node).await?;
        process.as_node().add_argument("--join".to_owned()).await?;
        for ((_, port), router) in &self.peer_routers {
            router.add_route(PeerRoute {
                caller: process.shared_pid(),
                to: SocketAddr::from(([127, 0, 0, 1], *port)),
            });
        }
        self.joining_nodes.push(process);
        let process = self.joining_nodes.last_mut().expect("it was just pushed");
        process.start().await?;
        process.ready().await?;
        Ok(process)
    }

    /// Ends the process of a node that has joined during the run.
    pub async fn end_newcomer(&mut self, name: &str) -> Result<(), ClusterError> {
        match self.joining_nodes.iter_mut().find(|node| node.name() == name) {
            Some(node) => node.end().await,
            None => Ok(()),
        }
    }

    /// The addresses of [`Cluster::addresses`], in the order in which the nodes were first started.
    pub(crate) fn direct_addresses(&self) -> Vec<String> {
        let nodes = self.nodes.iter().chain(&self.joining_nodes);
        nodes.map(NodeProcess::address).collect()
    }

    /// The direct address of each node, including those that have joined during the run.
    pub fn addresses(&self) -> HashMap<String, String> {
        let nodes = self.nodes.iter().chain(&self.joining_nodes);
        nodes.map(|node| (node.name().to_owned(), node.address())).collect()
    }
}
