//! Compares the ports on which nodes listen with those that their file declares.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use hosts::sockets::{Listener, listeners};
use nodes::cluster::{Cluster, ClusterConfig, SharedPid};
use proxy::netns::{Refusals, RefusedPort};
use storefile::{NodeValues, StoreFile};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::finding::Finding;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Each look makes the kernel walk through its whole table of connections, so the pauses double up to this.
const POLL_INTERVAL_MAX: Duration = Duration::from_millis(1600);
const DECLARE_IT: &str = "add a name to `ports`, such as `gossip`, `gossip/udp` or `gossip/tcp+udp`, and make the node listen there:\n\
                          `{gossip}` is the address, and `{gossip.port}` the number";

/// Watches the ports of a cluster from its start on, until it is dropped. It is not for a cluster under load.
#[derive(Default)]
pub(crate) struct PortWatch(OnceLock<Watched>);

struct Watched {
    file: &'static StoreFile,
    nodes: Vec<NodeValues>,
    seen: Arc<ListenerCache>,
    /// The refused connections of each node, if the nodes are in network namespaces.
    refusals: Vec<Refusals>,
    _polling: JoinSet<()>,
}

/// The listeners of each node, when it last had any.
struct ListenerCache(Vec<(SharedPid, Mutex<Vec<Listener>>)>);

impl ListenerCache {
    fn look(&self) -> Vec<Vec<Listener>> {
        let look = |(pid, last): &(SharedPid, Mutex<Vec<Listener>>)| {
            let now = listeners(&pid.processes());
            let mut last = last.lock().unwrap_or_else(PoisonError::into_inner);
            if !now.is_empty() {
                *last = now;
            }
            last.clone()
        };
        self.0.iter().map(look).collect()
    }
}

impl PortWatch {
    /// Begins to watch nodes that are about to start. Does nothing unless they belong to a store file, on this machine.
    pub(crate) fn follow(&self, spec: &ClusterConfig, cluster: &Cluster) {
        let file = spec.store.user_file().filter(|_| spec.hosts.is_none());
        let Some((file, startup)) = file.zip(cluster.kind().startup()) else {
            return;
        };
        let nodes = cluster.nodes();
        let seen = nodes.iter().map(|node| (node.shared_pid(), Mutex::default()));
        let seen = Arc::new(ListenerCache(seen.collect()));
        let (polled, mut polling) = (Arc::clone(&seen), JoinSet::new());
        polling.spawn(async move {
            let mut pause = POLL_INTERVAL;
            loop {
                sleep(pause).await;
                polled.look();
                pause = POLL_INTERVAL_MAX.min(2 * pause);
            }
        });
        let watch = |node| Refusals::watch(cluster.namespace(node)?).ok();
        let refusals: Option<Vec<Refusals>> = (0..nodes.len()).map(watch).collect();
        self.0.get_or_init(|| Watched {
            file,
            nodes: startup.placeholders(cluster.shared_plan()).nodes,
            seen,
            refusals: refusals.unwrap_or_default(),
            _polling: polling,
        });
    }

    /// Whatever about the ports may explain why no cluster has formed, the most certain first.
    pub(crate) fn hints(&self) -> Vec<Finding> {
        let undeclared = self.blocked().or_else(|| self.undeclared());
        undeclared.into_iter().chain(self.unused()).collect()
    }

    /// A port that is not declared, on which one node listens, and which another one has failed to reach.
    pub(super) fn blocked(&self) -> Option<Finding> {
        let watched = self.0.get()?;
        watched.refusals.iter().find(|refusals| !refusals.ports().is_empty())?;
        let undeclared = watched.undeclared();
        let blocked = undeclared.iter().find_map(|(node, port)| {
            let mut callers = watched.refusals.iter().enumerate();
            // A node may try its own port before it listens there.
            let (caller, _) = callers.find(|(caller, refusals)| {
                refusals.ports().contains(port) && !undeclared.contains(&(*caller, *port))
            })?;
            Some((&watched.nodes[caller].name, *node, port))
        });
        let (caller, node, port) = blocked?;
        let callee = &watched.nodes[node].name;
        let finding = Finding::new(format!(
            "{caller} cannot reach {callee} at port {}, which is not declared: only declared ports lead from one node to another",
            describe(*port)
        ));
        Some(watched.with_ports(finding).advice(watched.advice(node, *port)))
    }

    /// Waits until there is a [`blocked`](PortWatch::blocked) port.
    pub(super) async fn until_blocked(&self) -> Finding {
        loop {
            if let Some(finding) = self.blocked() {
                return finding;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Ports on which nodes listen, and which are not declared.
    pub(super) fn undeclared(&self) -> Option<Finding> {
        let watched = self.0.get()?;
        let undeclared = watched.undeclared();
        let (node, first) = undeclared.first()?;
        let ports = undeclared.iter().filter(|(other, _)| other == node);
        let ports: Vec<String> = ports.map(|(_, port)| describe(*port)).collect();
        let (name, ports) = (&watched.nodes[*node].name, ports.join(", "));
        let effect = if watched.refusals.is_empty() {
            "no fault reaches what passes through such a port"
        } else {
            "no other node can reach such a port"
        };
        let finding =
            Finding::new(format!("{name} listens on a port that is not declared: {ports}; {effect}"));
        Some(
            watched
                .with_ports(finding)
                .advice(format!("if nodes need it, {}", watched.advice(*node, *first))),
        )
    }

    /// A declared port on which a node that has started does not listen.
    pub(super) fn unused(&self) -> Option<Finding> {
        let watched = self.0.get()?;
        let (seen, declared) = (watched.seen.look(), watched.file.port_list());
        let started =
            watched.nodes.iter().zip(&seen).enumerate().filter(|(_, (_, listeners))| !listeners.is_empty());
        let declared = &declared;
        let mut all = started.flat_map(|(number, (node, listeners))| {
            let ports = watched.file.ports_of(number).into_iter();
            ports.map(move |port| (node, listeners, node.ports[port], &declared[port]))
        });
        let (node, _, number, port) = all.find(|(node, listeners, number, port)| {
            let fits = |one: &Listener| {
                one.address.port() == *number && if one.is_udp { port.udp } else { port.tcp }
            };
            !listeners.iter().any(|one| fits(one) && is_reachable(one.address.ip(), node))
        })?;
        let name = port.name;
        let finding = Finding::new(format!(
            "{} does not listen on its port `{name}`, {}:{number}",
            node.name,
            node.host()
        ));
        let is_told = watched.file.fixed_ports.contains_key(name)
            || watched.file.uses(|used| used.split('.').next() == Some(name));
        Some(watched.with_ports(finding).advice(if is_told {
            "nothing, if the node opens it later or only at times; otherwise check that it listens at `{host}`, and whether it is TCP or UDP".to_owned()
        } else {
            format!("pass `{{{name}}}` or `{{{name}.port}}` to the node")
        }))
    }

    /// A port that all nodes have, and on which one listens at all addresses.
    pub(super) fn needs_namespaces(&self) -> Option<Finding> {
        let watched = self.0.get().filter(|watched| watched.file.has_own_addresses())?;
        let mut addresses = watched.seen.look().swap_remove(0).into_iter().map(|one| one.address);
        let address = addresses.find(|address| {
            address.ip().is_unspecified() && watched.nodes[0].ports.contains(&address.port())
        })?;
        let finding = Finding::new(format!(
            "the nodes listen on {address}, which only one of them can do without a network namespace"
        ));
        Some(finding.advice("for `loadgen` and `chaos up`, make them listen only at `{host}`, unless they can share one such service"))
    }
}

impl Watched {
    /// The nodes that listen on ports that are not declared, with these ports.
    fn undeclared(&self) -> Vec<(usize, RefusedPort)> {
        let declared = self.file.port_list();
        let mut found = Vec::new();
        for (node, listeners) in self.seen.look().into_iter().enumerate() {
            for Listener { address, is_udp } in listeners {
                let mut ports = self.nodes[node].ports.iter().zip(&declared);
                let is_declared = ports.any(|(number, port)| {
                    *number == address.port() && if is_udp { port.udp } else { port.tcp }
                });
                let one = (node, RefusedPort { port: address.port(), is_udp });
                if !is_declared && !found.contains(&one) {
                    found.push(one);
                }
            }
        }
        found
    }

    /// How to declare a port of a node. Its number may be declared already, for the other protocol.
    fn advice(&self, node: usize, port: RefusedPort) -> String {
        let mut declared = self.nodes[node].ports.iter().zip(self.file.port_list());
        match declared.find(|(number, _)| **number == port.port) {
            Some((_, same)) => format!(
                "write `{0}/tcp+udp` in `ports`: the node uses the number of `{0}` for both protocols",
                same.name
            ),
            None if self.undeclared().iter().any(|(other, same)| *other != node && *same == port) => {
                format!(
                    "add a name to `ports`, and `fixed_ports: {{ NAME: {} }}`: each node then has an address of its own, `{{host}}`",
                    port.port
                )
            }
            None => DECLARE_IT.to_owned(),
        }
    }

    /// Adds where each node listens, and the line with the declared ports.
    fn with_ports(&self, mut finding: Finding) -> Finding {
        let declared = self.file.port_list();
        for (node, listeners) in self.nodes.iter().zip(self.seen.look()) {
            let shown = listeners.iter().map(|one| {
                let number = node.ports.iter().position(|port| *port == one.address.port());
                let name = match number.map(|number| declared[number]) {
                    Some(port) if one.is_udp && !port.udp => format!("{}, declared only for tcp", port.name),
                    Some(port) if !one.is_udp && !port.tcp => format!("{}, declared only for udp", port.name),
                    Some(port) => port.name.to_owned(),
                    None => "not declared".to_owned(),
                };
                format!("{}/{} ({name})", one.address, protocol(one.is_udp))
            });
            let shown: Vec<String> = shown.collect();
            let shown = if shown.is_empty() { "no port".to_owned() } else { shown.join(", ") };
            finding = finding.row(format!("{} listens on", node.name), shown);
        }
        finding.at(self.file, self.file.ports.location())
    }
}

/// Whether connections to a node arrive at a socket with this address.
fn is_reachable(address: IpAddr, node: &NodeValues) -> bool {
    address.is_unspecified() || address.to_canonical() == node.host()
}

fn describe(port: RefusedPort) -> String {
    format!("{}/{}", port.port, protocol(port.is_udp))
}

fn protocol(is_udp: bool) -> &'static str {
    if is_udp { "udp" } else { "tcp" }
}
