//! How the nodes of Redis and Valkey are started.

use std::path::PathBuf;

use super::client::Redis;
use crate::target::{Launch, NodeCommand, Plan, Program};

impl Redis {
    /// The configuration of a node: names and values, as in the server's configuration file. The first node is the
    /// primary.
    pub fn configuration(&self, plan: &Plan, node: usize) -> Vec<(String, String)> {
        let node_spec = &plan.seats[node];
        let mut directives = vec![
            ("port", node_spec.ports[0].to_string()),
            ("bind", "127.0.0.1".to_owned()),
            ("dir", node_spec.data.display().to_string()),
            // Replicas join at once instead of after five seconds.
            ("repl-diskless-sync-delay", "0".to_owned()),
        ];
        if node > 0 {
            let primary = &plan.seats[0];
            let address = primary.address_for_peers(primary.ports[0]);
            directives.push(("replicaof", address.replace(':', " ")));
        }
        let given = self.directives.iter();
        directives
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value))
            .chain(given.map(|(name, value)| (name.clone(), value.clone())))
            .collect()
    }
}

impl Launch for Redis {
    fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
        let (name, package) = self.program();
        let configuration = self.configuration(plan, node).into_iter();
        let arguments = configuration.flat_map(|(name, value)| {
            let values: Vec<String> = match name.as_str() {
                "dir" => vec![value],
                _ => value.split(' ').map(str::to_owned).collect(),
            };
            [vec![format!("--{name}")], values].concat()
        });
        NodeCommand {
            program: Program::Installed {
                name,
                package,
                withheld: |_| false,
            },
            arguments: arguments.collect(),
        }
    }

    fn creates_data_folder(&self) -> bool {
        false
    }

    fn durability(&self) -> &'static str {
        let appends = self.directives.get("appendonly").is_some_and(|on| on == "yes");
        let syncs = self.directives.get("appendfsync");
        match (self.wait, appends) {
            (_, true) if syncs.is_some_and(|when| when.eq_ignore_ascii_case("always")) => {
                "every write is synced on the primary before it is acknowledged"
            }
            (None, false) => "an acknowledged write is in the memory of one node",
            (None, true) => {
                "an acknowledged write is in the memory of one node, and on its disk a second later"
            }
            (Some(_), false) => "an acknowledged write is in the memory of several nodes",
            (Some(_), true) => {
                "an acknowledged write is in the memory of several nodes, and on their disks a second later"
            }
        }
    }
}

/// The configuration files of the server and of its Sentinel.
pub(super) fn file_names(plan: &Plan, node: usize) -> [PathBuf; 2] {
    let folder = plan.folder.join(&plan.seats[node].name);
    [folder.join("server.conf"), folder.join("sentinel.conf")]
}

/// How the other nodes reach the server, and how it notices soon that they are gone.
pub(super) fn announcement(plan: &Plan, node: usize) -> [(String, String); 5] {
    let node_spec = &plan.seats[node];
    let address = node_spec.address_for_peers(node_spec.ports[0]);
    let (host, port) = address.rsplit_once(':').unwrap_or_default();
    [
        ("replica-announce-ip", host),
        ("replica-announce-port", port),
        ("repl-timeout", "5"),
        ("repl-ping-replica-period", "1"),
        // For the digest of the data.
        ("enable-debug-command", "local"),
    ]
    .map(|(name, value)| (name.to_owned(), value.to_owned()))
}

/// A text as one word of a configuration file.
pub(super) fn quoted(text: &str) -> String {
    format!(
        "\"{}\"",
        text.replace('\\', r"\\")
            .replace('"', "\\\"")
            .replace('\n', r"\n")
    )
}
