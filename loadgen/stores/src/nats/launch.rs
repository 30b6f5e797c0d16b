//! How the nodes of NATS are started.

use std::path::PathBuf;

use super::client::{Nats, STORE_DIR};
use crate::target::{Launch, NodeCommand, NodeSpec, Package, Plan, Program};

impl Launch for Nats {
    fn ports(&self) -> usize {
        2
    }

    fn files(&self, plan: &Plan, node: usize) -> Vec<(PathBuf, String)> {
        let node_spec = &plan.seats[node];
        let data = node_spec.data.display().to_string();
        let data = data.replace('\\', r"\\").replace('"', "\\\"");
        let mut text = format!(
            "server_name: {}\nlisten: \"{}\"\njetstream {{\n  {STORE_DIR}: \"{data}\"\n",
            node_spec.name,
            node_spec.address()
        );
        for (name, value) in &self.directives {
            text.push_str(&format!("  {name}: {value}\n"));
        }
        text.push_str("}\n");
        let others = plan.seats.iter().enumerate();
        let others = others.filter(|(other, _)| *other != node);
        let routes: Vec<_> = others
            .map(|(_, other)| format!("\"nats://{}\"", other.peer_address()))
            .collect();
        // A single node with a cluster would wait for others.
        if !routes.is_empty() {
            let (token, port, routes) = (&plan.token, node_spec.peer_port(), routes.join(", "));
            text.push_str(&format!(
                "cluster {{\n  name: {token}\n  listen: \"127.0.0.1:{port}\"\n  no_advertise: true\n  routes: [{routes}]\n}}\n"
            ));
        }
        vec![(configuration(node_spec), text)]
    }

    fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
        let file = configuration(&plan.seats[node]);
        NodeCommand {
            program: Program::Installed {
                name: "nats-server",
                package: Package::Debian("nats-server"),
                withheld: |_| false,
            },
            arguments: vec!["--config".to_owned(), file.display().to_string()],
        }
    }

    fn durability(&self) -> &'static str {
        match self.directives.get("sync_interval").map(String::as_str) {
            Some(interval) if interval.eq_ignore_ascii_case("always") => {
                "every write is synced on a majority before it is acknowledged"
            }
            Some(_) => {
                "an acknowledged write is in the memory of a majority, and on their disks after `sync_interval`"
            }
            None => {
                "an acknowledged write is in the memory of a majority, and on their disks two minutes later"
            }
        }
    }
}

/// The configuration file of a node.
fn configuration(node_spec: &NodeSpec) -> PathBuf {
    node_spec.data.with_file_name("nats.conf")
}
