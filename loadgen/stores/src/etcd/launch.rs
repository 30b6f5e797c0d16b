//! How the nodes of etcd are started.

use super::client::Etcd;
use crate::target::{Launch, NodeCommand, NodeSpec, Package, Plan, Program};

impl Launch for Etcd {
    fn ports(&self) -> usize {
        2
    }

    fn command(&self, plan: &Plan, node: usize) -> NodeCommand {
        let node_spec = &plan.seats[node];
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let advertised = |node_spec: &NodeSpec| format!("http://{}", node_spec.peer_address());
        let members = plan.seats.iter();
        let members: Vec<_> = members
            .map(|node_spec| format!("{}={}", node_spec.name, advertised(node_spec)))
            .collect();
        let (client, peer) = (url(node_spec.ports[0]), url(node_spec.ports[1]));
        let pairs = [
            ("--name", node_spec.name.as_str()),
            ("--data-dir", &node_spec.data.display().to_string()),
            ("--listen-client-urls", &client),
            ("--advertise-client-urls", &client),
            ("--listen-peer-urls", &peer),
            ("--initial-advertise-peer-urls", &advertised(node_spec)),
            ("--initial-cluster", &members.join(",")),
            ("--initial-cluster-state", "new"),
            ("--initial-cluster-token", &plan.token),
            ("--logger", "zap"),
            ("--log-outputs", "stderr"),
            ("--log-level", "warn"),
        ]
        .map(|(flag, value)| [flag.to_owned(), value.to_owned()]);
        NodeCommand {
            program: Program::Installed {
                name: "etcd",
                package: Package::Debian("etcd-server"),
                // Each etcd flag has an environment variable. This one only permits running on unsupported processors.
                withheld: |name| name.starts_with("ETCD_") && name != "ETCD_UNSUPPORTED_ARCH",
            },
            arguments: pairs.concat(),
        }
    }

    fn durability(&self) -> &'static str {
        "etcd's defaults: every write is synced on a majority before it is acknowledged"
    }
}
