//! An external cluster, with a node on each host: unlike a managed one, it runs before and after the run, and is tested as it is.
//!
//! Clients and observers reach its nodes like managed ones: at ports of the loopback interface, which lead to the
//! store. The nodes themselves know nothing of proxies, and connect to the addresses of the other hosts. So each agent redirects these
//! connections, which begin on its host, to the proxies there:
//!
//! ```text
//!  host 1                                                                  host 2
//!  n1 ─► db2:2380 ═ redirected ═► proxy n1-n2 ─► port ─► token ─► gateway ─► port ─► db2:2380 ─► n2
//! ```
//!
//! A connection that comes through the gateway has the source address 127.0.0.1. Where a store minds that, the port behind the proxy
//! leads directly to `db2`, past the redirect.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, SocketAddrV4};
use std::time::Duration;

use engine::client::Security;
use hosts::place::NodeTls;
use record::{rfc3339, unix_time_ms};
use scenario::store::Introduction;
use scenario::testbed::{ClusterError, NodeNames};
use stores::target::NodeSpec;
use tokio::time::{sleep, timeout};

use super::{Cluster, Hosts, Link};
use crate::agent::{Destination, Forward, FoundStore, Redirect, Request};
use crate::node::ExternalStore;

/// Time for a node to report its name. It has responded before.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// What is known of an external cluster.
#[derive(Debug)]
pub(super) struct ExternalCluster {
    pub(super) store: ExternalStore,
    /// Set if clients need TLS.
    pub(super) tls: Option<NodeTls>,
    /// The TLS settings and login for clients.
    pub(super) security: Security,
    /// What each agent has found, in the order of the hosts, and so of the nodes.
    found: Vec<FoundStore>,
    /// The address at which the others reach each member directly, unless one of its ports has another.
    direct: Vec<Ipv4Addr>,
}

impl Hosts {
    /// Locks an external cluster against other runs, and finds its node on each host. After an error, nothing is left running but that
    /// cluster. `tls` and `login` are for its clients.
    pub async fn find_stores(
        mut self,
        store: ExternalStore,
        tls: Option<NodeTls>,
        login: Option<Security>,
    ) -> Result<Hosts, ClusterError> {
        match ExternalCluster::find(&self, store, tls, login).await {
            Ok(external) => {
                self.external = Some(external);
                Ok(self)
            }
            Err(error) => {
                self.close().await;
                Err(error)
            }
        }
    }

    /// The ports of an external cluster on which no member listens.
    pub fn unused_ports(&self) -> Vec<u16> {
        let Some(ExternalCluster { store, found, .. }) = &self.external else {
            return Vec::new();
        };
        let ports = store.ports.iter().enumerate();
        let unused = ports.filter(|(number, _)| found.iter().all(|found| found.listening[*number].is_none()));
        unused.map(|(_, port)| *port).collect()
    }
}

/// Locks the store on all hosts. All runs do so in the same order, so if two begin at once, one gets all locks.
async fn lock(hosts: &Hosts, store: &ExternalStore) -> Result<(), ClusterError> {
    let user = std::env::var("USER").map(|user| format!(" of {user}"));
    let user = user.unwrap_or_default();
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    let (process, since) = (std::process::id(), rfc3339(unix_time_ms()));
    let request = Request::Lock {
        ports: store.ports.clone(),
        holder: format!("process {process}{user} on {}, since {since}", machine.trim()),
    };
    let mut agents: Vec<_> = hosts.networks.iter().zip(hosts.agents()).collect();
    agents.sort_by_key(|(network, _)| *network);
    for (_, agent) in agents {
        agent.execute::<()>(request.clone()).await?;
    }
    Ok(())
}

/// Finds the store on all hosts, or else the same store without the program that usually manages it.
async fn look_for(
    hosts: &Hosts,
    store: ExternalStore,
) -> Result<(ExternalStore, Vec<FoundStore>), ClusterError> {
    let find = async |store: ExternalStore| {
        let found = hosts.request_all::<FoundStore>(|_| Request::FindStore(store.clone())).await;
        found.map(|found| (store, found))
    };
    let (usual, manager) = (find(store.clone()).await, store.installation.main_port);
    let Some(installation) = store.installation.unmanaged().filter(|_| usual.is_err()) else {
        return Ok(usual?);
    };
    let unmanaged = find(ExternalStore { installation, ..store }).await;
    // A manager that is missing on some hosts only has failed there.
    let has_no_manager =
        |(_, found): &(_, Vec<FoundStore>)| found.iter().all(|one| one.listening[manager].is_none());
    Ok(unmanaged.ok().filter(has_no_manager).map_or(usual, Ok)?)
}

impl ExternalCluster {
    async fn find(
        hosts: &Hosts,
        store: ExternalStore,
        tls: Option<NodeTls>,
        login: Option<Security>,
    ) -> Result<ExternalCluster, ClusterError> {
        lock(hosts, &store).await?;
        let (store, mut found) = look_for(hosts, store).await?;
        for (found, gateway) in found.iter_mut().zip(&hosts.gateways) {
            // Clouds give machines public addresses that only their routers know.
            found.host.extend(ip_v4(gateway));
        }
        let all: Vec<Vec<Ipv4Addr>> = found.iter().map(|found| found.host.clone()).collect();
        for (host, found) in found.iter_mut().enumerate() {
            found.host = own_addresses(host, &all);
            if found.host.is_empty() {
                let host = hosts.agents()[host].host().to_owned();
                return Err(ClusterError::NoOwnAddress { host });
            }
        }
        let direct = found.iter().zip(&hosts.gateways).map(|(found, gateway)| {
            let listening = found.listening.iter().flatten().map(|address| *address.ip());
            let mut own = listening.chain(ip_v4(gateway)).filter(|ip| found.host.contains(ip));
            own.next().unwrap_or(found.host[0])
        });
        let direct = direct.collect();
        Ok(ExternalCluster {
            security: login.or_else(|| Some(tls.as_ref()?.security.clone())).unwrap_or_default(),
            store,
            tls,
            found,
            direct,
        })
    }

    /// The addresses of a host that lead to no other one.
    pub(super) fn addresses(&self, host: usize) -> &[Ipv4Addr] {
        &self.found[host].host
    }

    /// Where other machines reach the port for clients of the member on a host.
    pub(super) fn direct_address(&self, host: usize) -> SocketAddrV4 {
        SocketAddrV4::new(self.direct[host], self.store.ports[0])
    }

    /// Makes these ports of a host lead to the store there.
    pub(super) fn forwards(&self, host: usize, ports: &[u16]) -> Vec<Forward> {
        let listening = self.found[host].listening.iter();
        let forwards = ports.iter().zip(listening).filter_map(|(&port, &address)| {
            let to = Destination::Address(address?);
            Some(Forward { port, to })
        });
        forwards.collect()
    }

    /// Where the member on a host has listened before the run, at its port with this position.
    pub(super) fn listening(&self, host: usize, number: usize) -> Option<SocketAddrV4> {
        self.found[host].listening[number]
    }

    /// How other hosts reach the member's port with index `number`, unless they use the gateway.
    pub(super) fn direct_way(&self, host: usize, number: usize) -> Option<Destination> {
        let listening = self.listening(host, number);
        if listening.is_some() && number < self.store.installation.relayed_ports {
            return None;
        }
        let usual = SocketAddrV4::new(self.direct[host], self.store.ports[number]);
        let own = listening.filter(|address| !address.ip().is_loopback());
        Some(Destination::Member(own.unwrap_or(usual)))
    }

    /// For each host, the connections of its node that go through the proxies of these links instead. `nodes` lists all nodes.
    fn redirects(&self, nodes: &[NodeSpec], links: &[Link]) -> Vec<Vec<Redirect>> {
        let mut redirects = vec![Vec::new(); self.found.len()];
        for link in links {
            let mut ports = nodes[link.to].ports.iter().zip(&self.store.ports);
            let port = ports.find_map(|(ours, port)| (*ours == link.port).then_some(*port));
            if let (Some(from), Some(port)) = (link.from, port) {
                redirects[from].push(Redirect {
                    to: self.found[link.to].host.clone(),
                    port,
                    proxy: link.address.port(),
                });
            }
        }
        redirects
    }
}

impl Cluster {
    /// Whether the cluster is external, so that its nodes have to survive the run.
    pub fn is_external(&self) -> bool {
        self.external().is_some() || self.is_at_url()
    }

    pub(super) fn external(&self) -> Option<&ExternalCluster> {
        self.hosts()?.external.as_ref()
    }

    /// Finds external nodes, and checks that they are one cluster. Nothing is done to them.
    pub(super) async fn attach_external(&mut self) -> Result<(), ClusterError> {
        let plan = self.plan.clone();
        for node in 0..plan.seats.len() {
            let process = self.prepare_node(&plan, node, node).await?;
            self.nodes.push(process);
        }
        self.encryption = self.find_encryption().await?;
        let introductions = self.ask_for_names().await?;
        let identity = |node: &Option<(Introduction, String)>| Some(node.as_ref()?.0.name.clone());
        self.identities = introductions.iter().map(identity).collect();
        // The nodes can be compared only if all of them report a name.
        let all: Option<Vec<_>> = introductions.into_iter().collect();
        self.names = NodeNames::new(all.unwrap_or_default()).map_err(ClusterError::NotOneCluster)?;
        Ok(())
    }

    /// The plan for the requests of an operator, which name an external node as its cluster does.
    pub(crate) fn plan_for_operators(&self) -> stores::target::Plan {
        let mut plan = self.shared_plan.clone();
        for (seat, identity) in plan.seats.iter_mut().zip(&self.identities) {
            seat.name = identity.clone().unwrap_or_else(|| seat.name.clone());
        }
        plan
    }

    /// Whether requests of an operator have the names of the run, because the members of an external cluster report none.
    pub(crate) fn lacks_own_names(&self) -> bool {
        self.identities.iter().any(Option::is_none)
    }

    /// Puts the proxies between external nodes, and waits until they respond.
    pub async fn intercept_links(&mut self) -> Result<(), ClusterError> {
        self.redirect_through(&self.links).await?;
        for node in &mut self.nodes {
            node.ready().await?;
        }
        if let Some(external) = self.external() {
            sleep(external.store.installation.reconnect_time).await;
        }
        Ok(())
    }

    /// Asks external nodes for their own names. Each answer has the name of the node in the run.
    async fn ask_for_names(&self) -> Result<Vec<Option<(Introduction, String)>>, ClusterError> {
        let mut introductions = Vec::new();
        for node in &self.nodes {
            let (name, address) = self.observed(node);
            let answer = timeout(ANSWER_TIMEOUT, self.kind.introduction(&address, self.security()));
            let answer = answer.await.unwrap_or_else(|_| {
                Err(format!("did not report its name within {ANSWER_TIMEOUT:?}; try again"))
            });
            match answer {
                Ok(introduction) => introductions.push(introduction.map(|one| (one, name))),
                Err(what) => return Err(ClusterError::Process { node: name, what }),
            }
        }
        Ok(introductions)
    }

    /// Lets external nodes connect to each other through the proxies of these links, and directly where there is none.
    pub(super) async fn redirect_through(&self, links: &[Link]) -> Result<(), ClusterError> {
        let Some(hosts) = self.hosts() else { return Ok(()) };
        let Some(external) = &hosts.external else {
            return Ok(());
        };
        let redirects = external.redirects(&self.plan.seats, links);
        let requests = hosts.request_all::<()>(|host| Request::Redirect(redirects[host].clone()));
        requests.await?;
        Ok(())
    }
}

fn ip_v4(address: &SocketAddr) -> Option<Ipv4Addr> {
    match address.ip() {
        IpAddr::V4(ip) => Some(ip),
        IpAddr::V6(_) => None,
    }
}

/// The addresses of a host that lead to no other one. Many hosts have a container bridge address, such as 172.17.0.1, by which nobody else
/// reaches them.
fn own_addresses(host: usize, all: &[Vec<Ipv4Addr>]) -> Vec<Ipv4Addr> {
    let is_shared = |address: &Ipv4Addr| {
        let mut others = all.iter().enumerate().filter(|(other, _)| *other != host);
        others.any(|(_, addresses)| addresses.contains(address))
    };
    let mut own: Vec<Ipv4Addr> = all[host].iter().copied().filter(|ip| !is_shared(ip)).collect();
    own.sort_unstable();
    own.dedup();
    own
}

#[cfg(test)]
mod tests {
    use std::future::ready;
    use std::path::Path;
    use std::sync::{Arc, Mutex};

    use serde_json::{Value, json};

    use super::*;
    use crate::cluster::fake_host::{etcd_on, fake_host, usual_answer};
    use crate::node::NodeRequest;
    use crate::proxy::FaultProxy;

    /// The address of the container bridge, which every host has.
    const BRIDGE: Ipv4Addr = Ipv4Addr::new(172, 17, 0, 1);

    /// All requests so far, each with the number of its host.
    type Requests = Arc<Mutex<Vec<(usize, Request)>>>;

    fn address(host: usize) -> Ipv4Addr {
        Ipv4Addr::new(10, 9, 0, host as u8 + 1)
    }

    fn answer(host: usize, request: &Request) -> Value {
        match request {
            Request::FindStore(store) => {
                let ports = store.ports.iter();
                json!(FoundStore {
                    listening: ports.map(|port| Some(SocketAddrV4::new(address(host), *port))).collect(),
                    host: vec![BRIDGE, address(host)],
                })
            }
            request => usual_answer(request, &host.to_string()),
        }
    }

    /// Three hosts with an external etcd cluster.
    async fn hosts(requests: &Requests) -> Arc<Hosts> {
        let mut pipes = Vec::new();
        for host in 0..3 {
            let requests = Arc::clone(requests);
            let answer = move |request: Request| {
                let answer = answer(host, &request);
                requests.lock().unwrap().push((host, request));
                ready(answer)
            };
            pipes.push(fake_host(&format!("db{}", host + 1), answer).await);
        }
        let store = ExternalStore {
            ports: vec![2379, 2380],
            installation: scenario::store::Store::built_in("etcd").unwrap().info().installation(),
            takes_probes: true,
            restart: None,
            is_out_of_reach: false,
        };
        let hosts = Hosts::open(pipes, None, 1).await.unwrap();
        Arc::new(hosts.find_stores(store, None, None).await.unwrap())
    }

    async fn start(hosts: &Arc<Hosts>, folder: &Path) -> Cluster {
        let proxy = FaultProxy::on_hosts(1, hosts.agents().to_vec());
        let mut cluster = Cluster::start(&etcd_on(hosts, folder), proxy).await.unwrap();
        cluster.intercept_links().await.unwrap();
        cluster
    }

    /// The requests of one host.
    fn requests_of(host: usize, requests: &Requests) -> Vec<Request> {
        let requests = requests.lock().unwrap();
        let requests = requests.iter().filter(|(number, _)| *number == host);
        requests.map(|(_, request)| request.clone()).collect()
    }

    #[tokio::test]
    async fn external_nodes_reach_each_other_through_the_proxies() {
        let (folder, requests) = (tempfile::tempdir().unwrap(), Requests::default());
        let hosts = hosts(&requests).await;
        let mut cluster = start(&hosts, folder.path()).await;
        for host in 0..3 {
            let (mut redirects, mut stores) = (Vec::new(), Vec::new());
            for request in requests_of(host, &requests) {
                match request {
                    Request::Redirect(request) => redirects.push(request),
                    Request::Forward(forwards) => {
                        stores.extend(forwards.into_iter().filter_map(|forward| match forward.to {
                            Destination::Address(store) => Some(store),
                            _ => None,
                        }));
                    }
                    _ => {}
                }
            }
            let links = cluster.links().iter().filter(|link| link.from == Some(host));
            let expected: Vec<Redirect> = links
                .map(|link| Redirect { to: vec![address(link.to)], port: 2380, proxy: link.address.port() })
                .collect();
            assert_eq!(expected.len(), 2);
            assert_eq!(redirects, [expected]);
            let own = |port| SocketAddrV4::new(address(host), port);
            assert_eq!(stores, [own(2379), own(2380)]);
        }
        cluster.shutdown().await;
        hosts.close().await;
    }

    /// Also after a violation, when other nodes are suspended and then killed.
    #[tokio::test]
    async fn external_nodes_survive_the_run() {
        let (folder, requests) = (tempfile::tempdir().unwrap(), Requests::default());
        let hosts = hosts(&requests).await;
        let mut cluster = start(&hosts, folder.path()).await;
        cluster.freezer().freeze();
        cluster.pause_all().await.unwrap();
        cluster.kill_all().await;
        let released = cluster.release_nodes().await;
        assert!(released.is_empty(), "{released:?}");
        let failed = cluster.shutdown().await;
        assert!(failed.is_empty(), "{failed:?}");
        for host in 0..3 {
            let requests = requests_of(host, &requests);
            // The agent's tests show that an external node ignores `Freeze`, `halt` and `discard`.
            let harmless = |request: &Request| match request {
                Request::Node { request, .. } => matches!(
                    request,
                    NodeRequest::ready {}
                        | NodeRequest::poll_exit {}
                        | NodeRequest::halt {}
                        | NodeRequest::discard {}
                        | NodeRequest::end {}
                ),
                Request::PrepareNode { config, .. } => config.external.is_some(),
                _ => true,
            };
            assert!(requests.iter().all(harmless), "{requests:?}");
            let is_farewell = |request: &&Request| match request {
                Request::Redirect(redirects) => redirects.is_empty(),
                Request::Node { request, .. } => matches!(request, NodeRequest::end {}),
                Request::Proxy(request) => *request == json!("DeleteAll"),
                _ => false,
            };
            // Without its proxies, a node that still needs them would be cut off.
            let farewell: Vec<&Request> = requests.iter().filter(is_farewell).collect();
            assert!(
                matches!(farewell[..], [Request::Redirect(_), Request::Node { .. }, Request::Proxy(_)]),
                "{farewell:?}"
            );
        }
        hosts.close().await;
    }

    #[test]
    fn an_address_that_several_hosts_have_leads_to_none_of_them() {
        let all = [vec![BRIDGE, address(0), address(0)], vec![address(1), BRIDGE]];
        assert_eq!(own_addresses(0, &all), [address(0)]);
        assert_eq!(own_addresses(1, &all), [address(1)]);
        assert!(own_addresses(0, &[vec![BRIDGE], vec![BRIDGE]]).is_empty());
    }
}
