//! How the nodes of the reference store are started.

use super::client::Raft;
use crate::target::{Installed, Launch, NodeStatus, Plan};

impl Raft {
    /// Arguments that run the reference store as node number `node` of `plan`, until its standard input is closed.
    pub fn node_arguments(plan: &Plan, node: usize) -> Vec<String> {
        let node_spec = &plan.seats[node];
        let mut arguments = [
            "--node-id",
            &node_spec.name,
            "--port",
            &node_spec.ports[0].to_string(),
            "--data-dir",
            &node_spec.data.display().to_string(),
            "--exit-with-stdin",
        ]
        .map(str::to_owned)
        .to_vec();
        match plan.addresses(Some(node)) {
            peers if peers.is_empty() => arguments.push("--single-node".to_owned()),
            peers => arguments.extend(["--peers".to_owned(), peers]),
        }
        arguments
    }
}

impl Launch for Raft {
    fn arguments(&self, plan: &Plan, node: usize, additional: &[String]) -> Vec<String> {
        [&["node", "--log", "warn"].map(str::to_owned)[..], &Raft::node_arguments(plan, node), additional]
            .concat()
    }

    fn software(&self, _: &Installed, _probed: &NodeStatus) -> String {
        // Nodes do not report their version, but they are this executable.
        concat!("whitewater ", env!("CARGO_PKG_VERSION")).into()
    }

    fn durability(&self) -> &'static str {
        "every write is synced on a majority before it is acknowledged"
    }
}
