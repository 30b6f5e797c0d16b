//! What a client program has to know of its cluster, and the record of the program's failures.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Instant;

use hosts::place::node_name;

use storefile::Settings;

use super::{Installed, Plan, Startup};

/// A cluster that has its addresses: see [`Target::for_cluster`](super::Target::for_cluster).
#[derive(Debug, Clone)]
pub struct ClusterView {
    pub nodes: Vec<NodeView>,
    /// The directory for the standard error of client programs. Without one, only its last lines are kept.
    pub folder: Option<PathBuf>,
    /// Starts programs that end with this process.
    pub installed: Installed,
    /// A command that runs the rest of its arguments in a network where the real addresses of the nodes lead through the proxies of the
    /// clients. Empty if there is no such network: client programs then get the endpoints.
    pub prefix: Vec<String>,
    /// Like `prefix`, for a network without proxies. Empty if that is the network of the machine.
    pub direct_prefix: Vec<String>,
    /// The settings from `setup.keep`.
    pub kept: Settings,
}

/// One node of a [`ClusterView`].
#[derive(Debug, Clone)]
pub struct NodeView {
    /// `n1`, `n2` and so on.
    pub name: String,
    /// The address (host:port) that the load uses: a proxy's address, if there is one.
    pub endpoint: String,
    /// The real addresses of the node's ports, as far as they are known. The first is for clients.
    pub addresses: Vec<String>,
    /// The same ports as the nodes know them. These differ if each node has an address of its own, in a namespace.
    pub own_addresses: Vec<String>,
    /// The addresses at which the other nodes reach these ports, as far as they are known.
    pub advertised: Vec<String>,
}

/// A time in which a process of a client program did not work. It says nothing about the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientBreak {
    /// When the oldest request that the process left unanswered was sent, or else when it broke.
    pub from: Instant,
    /// When the restarted process began to take requests, if it has.
    pub until: Option<Instant>,
    /// A sentence that says what happened, with the last lines of the program.
    pub what: String,
}

impl ClusterView {
    /// The cluster of a plan, without proxies.
    pub fn of_plan(plan: &Plan, startup: Option<&dyn Startup>, installed: Installed) -> ClusterView {
        let values = startup.map(|startup| startup.placeholders(plan).nodes);
        let at = |host, ports: &[u16]| -> Vec<String> {
            ports.iter().map(|port| format!("{host}:{port}")).collect()
        };
        let nodes = plan.seats.iter().enumerate().map(|(node, node_spec)| {
            let shared = || at(Ipv4Addr::LOCALHOST, &node_spec.ports);
            let values = values.as_ref().map(|values| &values[node]);
            let addresses = values.map_or_else(shared, |values| values.direct.clone());
            NodeView {
                name: node_spec.name.clone(),
                endpoint: addresses[0].clone(),
                own_addresses: values.map_or_else(shared, |values| at(values.host(), &values.ports)),
                advertised: values.map(|values| values.advertised.clone()).unwrap_or_default(),
                addresses,
            }
        });
        ClusterView {
            nodes: nodes.collect(),
            folder: Some(plan.folder.clone()),
            kept: startup.map(|startup| startup.state().lock().kept.clone()).unwrap_or_default(),
            ..ClusterView::of_endpoints(&[], installed)
        }
    }

    /// A cluster of which only the addresses for clients are known.
    pub fn of_endpoints(endpoints: &[String], installed: Installed) -> ClusterView {
        let nodes = endpoints.iter().enumerate().map(|(node, endpoint)| NodeView {
            name: node_name(node),
            endpoint: endpoint.clone(),
            addresses: vec![endpoint.clone()],
            own_addresses: vec![endpoint.clone()],
            advertised: Vec::new(),
        });
        ClusterView {
            nodes: nodes.collect(),
            folder: None,
            installed,
            prefix: Vec::new(),
            direct_prefix: Vec::new(),
            kept: Settings::new(),
        }
    }
}
