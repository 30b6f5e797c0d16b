//! The nodes of a cluster that run on other hosts.

use std::collections::BTreeMap;
use std::fs;
use std::net::SocketAddrV4;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use scenario::store::Installation;
use scenario::testbed::ClusterError;
use stores::target::{Plan, Ports};

use super::hosts::at_once;
use super::links::create_proxy;
use super::{ClusterConfig, Hosts, Link, NodeProcess};
use crate::agent::{Agent, Destination, Forward, ForwardedPort, RemoteNode};
use crate::node::{NodeAddresses, NodeConfig};
use crate::proxy::FaultProxy;

pub(super) struct Deployment {
    hosts: Arc<Hosts>,
    /// What all nodes have in common. The token and the nodes come from the plan.
    config: NodeConfig,
    /// Ports on which nothing listens, for the proxies between nodes and the addresses that they share.
    free_ports: Vec<u16>,
    /// The local ports that are forwarded to the hosts.
    forwarded: Vec<ForwardedPort>,
    /// If nodes use each other's real addresses, a peer port leads to a proxy. This maps it to the port by which proxies reach the node.
    detours: BTreeMap<u16, u16>,
}

impl Deployment {
    /// Returns `None` if the nodes run on this machine.
    pub(super) fn of(spec: &ClusterConfig) -> Result<Option<Deployment>, ClusterError> {
        let Some(hosts) = &spec.hosts else {
            return Ok(None);
        };
        // `scenario::admit` says so before a run, with the reason and what to do.
        if (spec.store.info().needs_this_machine.is_some() && hosts.external.is_none())
            || hosts.agents().len() < spec.nodes
        {
            return Err(ClusterError::WrongHosts);
        }
        Ok(Some(Deployment {
            hosts: Arc::clone(hosts),
            config: NodeConfig {
                store: spec.store.clone(),
                arguments: spec.node_arguments.clone(),
                fault_injection: spec.obedient,
                watch: spec.watch,
                settings: spec.settings.clone(),
                external: hosts.external.as_ref().map(|external| external.store.clone()),
                token: String::new(),
                nodes: Vec::new(),
            },
            free_ports: Vec::new(),
            forwarded: Vec::new(),
            detours: BTreeMap::new(),
        }))
    }

    pub(super) fn hosts(&self) -> &Hosts {
        &self.hosts
    }

    /// See [`NodeConfig::has_real_addresses`].
    pub(super) fn has_real_addresses(&self) -> bool {
        self.config.has_real_addresses()
    }

    /// The host of a node. Nodes that join during the run share a host with others.
    pub(super) fn host_of(&self, number: usize) -> usize {
        number % self.hosts.agents().len()
    }

    fn agent_of(&self, number: usize) -> &Agent {
        &self.hosts.agents()[self.host_of(number)]
    }

    /// The time that a request to the host of a node takes.
    pub(super) fn round_trip(&self, number: usize) -> Duration {
        self.hosts.timings()[self.host_of(number)].round_trip
    }

    /// Takes `count` ports for each of these nodes, which lead to it on all hosts and here.
    pub(super) async fn open_ports(
        &mut self,
        numbers: Range<usize>,
        count: usize,
        ports: &mut Ports,
    ) -> Result<Vec<u16>, ClusterError> {
        let own = numbers.len() * count;
        // Hosts can be far away, so they are asked only once, also for the links: each port for other nodes needs a
        // proxy for each of them, and perhaps a detour or an address that they share.
        let has_pages = self.config.external.as_ref().is_some_and(|store| store.installation.has_status_page);
        let pages = if has_pages { numbers.len() } else { 0 };
        let between = numbers.len().pow(2) * self.config.peer_ports() + pages;
        let mut taken = self.hosts.free_ports(own + between, ports).await?;
        assert_eq!(taken.len(), own + between, "all ports that were asked for are taken");
        self.free_ports = taken.split_off(own);
        let hosts = numbers.map(|number| self.host_of(number));
        let nodes: Vec<(usize, &[u16])> = hosts.zip(taken.chunks(count)).collect();
        if self.has_real_addresses() {
            for port in taken
                .chunks(count)
                .flat_map(|own| &own[count - self.config.peer_ports()..])
                .copied()
                .collect::<Vec<_>>()
            {
                let detour = self.take_free_port();
                self.detours.insert(port, detour);
            }
        }
        let forwarded = self.hosts.open_ports(&nodes, &self.detours).await?;
        self.forwarded.extend(forwarded);
        if has_pages {
            self.open_status_pages(&nodes).await?;
        }
        Ok(taken)
    }

    /// Makes the status page of each external node, which follows these ports of its host, appear where its observer expects it.
    async fn open_status_pages(&mut self, nodes: &[(usize, &[u16])]) -> Result<(), ClusterError> {
        let mut forwards = vec![Vec::new(); self.hosts.agents().len()];
        for &(host, ports) in nodes {
            let external = self.hosts.external.as_ref();
            let page = external.and_then(|external| external.listening(host, ports.len()));
            let port = self.take_free_port();
            forwards[host].extend(page.map(Destination::Address).map(|to| Forward { port, to }));
            let here = SocketAddrV4::new(Installation::STATUS_PAGE_HOST.into(), ports[0]);
            let forwarded = self.hosts.agents()[host].forward_from(here, port).await?;
            self.forwarded.push(forwarded);
        }
        self.hosts.forward(forwards).await
    }

    fn take_free_port(&mut self) -> u16 {
        let port = self.free_ports.pop();
        port.expect("`open_ports` has chosen enough for all links")
    }

    /// Creates the proxies of all links at once. This machine reaches the proxies on other hosts too, for probes.
    pub(super) async fn create_proxies(
        &mut self,
        proxy: &Arc<FaultProxy>,
        mut links: Vec<Link>,
    ) -> Result<Vec<Link>, ClusterError> {
        let mut entrances = vec![Vec::new(); self.hosts.agents().len()];
        for link in &mut links {
            let Some(from) = link.from else { continue };
            let port = self.take_free_port();
            let forwarded = self.agent_of(from).forward(port).await?;
            self.forwarded.push(forwarded);
            link.address.set_port(port);
            let to = Destination::Here(port);
            entrances[self.host_of(from)].push(Forward { port: link.port, to });
        }
        if self.has_real_addresses() {
            self.hosts.forward(entrances).await?;
        }
        let create = |link: Link| {
            let detour = link.from.and_then(|_| self.detours.get(&link.port));
            let upstream = detour.copied().unwrap_or(link.port);
            create_proxy(Arc::clone(proxy), link, upstream)
        };
        at_once(links.into_iter().map(create)).await.into_iter().collect()
    }

    /// Gives each port for other nodes one address that is the same for all of them. On the host of each
    /// node, it leads to the proxy of that node.
    pub(super) async fn share_addresses(
        &mut self,
        plan: &mut Plan,
        links: &[Link],
    ) -> Result<(), ClusterError> {
        let mut links_to: BTreeMap<(usize, u16), Vec<&Link>> = BTreeMap::new();
        for link in links.iter().filter(|link| link.from.is_some()) {
            links_to.entry((link.to, link.port)).or_default().push(link);
        }
        let mut forwards = vec![Vec::new(); self.hosts.agents().len()];
        for ((to, port), links) in links_to {
            let shared = self.take_free_port();
            plan.seats[to].proxies.insert(port, format!("127.0.0.1:{shared}"));
            for (host, behind) in ports_behind(to, port, &links) {
                let to = Destination::Here(behind);
                forwards[host].push(Forward { port: shared, to });
            }
        }
        self.hosts.forward(forwards).await
    }

    /// Prepares a node on its host without starting it. `number` counts all nodes, `node` those in `plan`.
    pub(super) async fn prepare(
        &self,
        plan: &Plan,
        number: usize,
        node: usize,
    ) -> Result<NodeProcess, ClusterError> {
        let nodes = plan.seats.iter().map(|node_spec| NodeAddresses {
            name: node_spec.name.clone(),
            ports: node_spec.ports.clone(),
            proxies: node_spec.proxies.clone(),
        });
        let config = NodeConfig { token: plan.token.clone(), nodes: nodes.collect(), ..self.config.clone() };
        // What is known about the node is kept here during the run, and its files come later.
        let folder = plan.folder.join(&plan.seats[node].name);
        fs::create_dir_all(&folder).map_err(|source| ClusterError::Folder { path: folder, source })?;
        let agent = self.agent_of(number);
        let remote = RemoteNode::prepare(agent.clone(), config, node).await?;
        let (host, pid) = (agent.host().to_owned(), remote.shared_pid());
        let (excuse, tracer) = (remote.excuse.clone(), remote.tracer());
        let mut process = NodeProcess::new(Box::new(remote), plan.seats[node].clone(), Some(host), pid);
        (process.excuse, process.tracer) = (excuse, Some(tracer));
        Ok(process)
    }
}

/// For each host, the port behind the shared address of this port of node `to`: a proxy's port, or the port
/// itself on the host of the node.
fn ports_behind(to: usize, port: u16, links: &[&Link]) -> Vec<(usize, u16)> {
    let proxies = links.iter().filter_map(|link| Some((link.from?, link.address.port())));
    proxies.chain([(to, port)]).collect()
}

#[cfg(test)]
mod tests {
    use std::future::ready;
    use std::sync::Mutex;

    use scenario::store::Store;
    use tokio::sync::Barrier;
    use tokio::time::timeout;

    use super::*;
    use crate::agent::Request;
    use crate::cluster::Cluster;
    use crate::cluster::fake_host::{etcd_on, fake_host, usual_answer};

    /// Much more than a start takes on hosts that answer.
    const START_TIMEOUT: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn clusters_that_need_other_hosts_are_not_started() {
        let host = fake_host("db1", |request| ready(usual_answer(&request, "a"))).await;
        let hosts = Arc::new(Hosts::open(vec![host], None, 1).await.unwrap());
        let is_possible = |store, nodes| {
            let deployment =
                Deployment::of(&ClusterConfig { nodes, store, ..etcd_on(&hosts, "run".as_ref()) });
            !matches!(deployment, Err(ClusterError::WrongHosts))
        };
        assert!(is_possible(Store::built_in("etcd").unwrap(), 1));
        assert!(!is_possible(Store::built_in("etcd").unwrap(), 2), "there is only one host");
        assert!(!is_possible(Store::built_in("galera").unwrap(), 1));
    }

    /// Hosts can be far away, so a start must not wait for them once for each link.
    #[tokio::test]
    async fn all_links_are_created_at_once_after_one_question_for_ports() {
        const NODES: usize = 3;
        let requests = Arc::new(Mutex::new(Vec::new()));
        // No proxy is there before all of them are requested.
        let all_requested = Arc::new(Barrier::new(NODES * (NODES - 1)));
        let mut pipes = Vec::new();
        for host in 0..NODES {
            let (requests, all_requested) = (Arc::clone(&requests), Arc::clone(&all_requested));
            let answer = move |request: Request| {
                let answer = usual_answer(&request, &host.to_string());
                let what = match request {
                    Request::BusyPorts(_) => "question",
                    Request::Forward(_) => "forward",
                    Request::Proxy(request) if request.get("CreateAt").is_some() => "proxy",
                    _ => "other",
                };
                requests.lock().unwrap().push(what);
                let all_requested = Arc::clone(&all_requested);
                async move {
                    if what == "proxy" {
                        all_requested.wait().await;
                    }
                    answer
                }
            };
            pipes.push(fake_host(&format!("db{}", host + 1), answer).await);
        }
        let hosts = Arc::new(Hosts::open(pipes, None, 1).await.unwrap());
        let folder = tempfile::tempdir().unwrap();
        let proxy = FaultProxy::on_hosts(1, hosts.agents().to_vec());
        let spec = etcd_on(&hosts, folder.path());
        let started = timeout(START_TIMEOUT, Cluster::start(&spec, proxy)).await;
        let mut cluster = started.expect("all proxies are requested at once").unwrap();
        let requests = requests.lock().unwrap().clone();
        let count = |what: &str| requests.iter().filter(|request| **request == what).count();
        assert_eq!(count("question"), NODES);
        // One request to each host leads to the nodes, and one to the addresses that they share.
        assert_eq!(count("forward"), 2 * NODES);
        cluster.shutdown().await;
        hosts.close().await;
    }

    #[test]
    fn each_node_reaches_a_shared_address_through_its_own_proxy() {
        let link = |from, port| Link {
            name: String::new(),
            from: Some(from),
            to: 1,
            port: 20_001,
            address: ([127, 0, 0, 1], port).into(),
        };
        let (first, third) = (link(0, 40_000), link(2, 50_000));
        assert_eq!(ports_behind(1, 20_001, &[&first, &third]), [(0, 40_000), (2, 50_000), (1, 20_001)]);
    }
}
