//! The hosts of a cluster, each with an agent.
//!
//! Every port of every node exists on the loopback interface of each host, and here: where the node does not
//! listen itself, its port leads to it. So a node has the same address everywhere, as on a single machine.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use hosts::place::HostPipe;
use scenario::store::{Settings, Store};
use scenario::testbed::{ClusterError, THIS_MACHINE};
use serde::de::DeserializeOwned;
use stores::target::Ports;
use tokio::task::JoinSet;

use super::external::ExternalCluster;
use crate::agent::{
    Agent, AgentError, Destination, Forward, ForwardedPort, Gateway, Request, own_network, upload,
};

/// The number of clock readings. The fastest counts: it leaves the least doubt about when the clock was read.
const CLOCK_READINGS: usize = 9;
/// How often ports are chosen before it is an error that some are in use.
const PORT_CHOICES_MAX: usize = 10;

/// The hosts of a cluster. Node number `i` runs on host number `i`.
#[derive(Debug)]
pub struct Hosts {
    agents: Vec<Agent>,
    /// The gateway address of each host.
    pub(super) gateways: Vec<SocketAddr>,
    /// The network ID of each host: the same for all runs, whatever they call the host.
    pub(super) networks: Vec<String>,
    timings: Vec<HostTiming>,
    /// The round-trip time from each host to each other one.
    distances: Vec<PeerRoundTrip>,
    /// Set if the cluster is external.
    pub(super) external: Option<ExternalCluster>,
}

/// The round-trip time and clock offset of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostTiming {
    /// The host's name.
    pub host: String,
    /// The time between a request and its result.
    pub round_trip: Duration,
    /// How far the host's clock is ahead of the local clock, in milliseconds; negative if it is behind.
    pub clock_offset_ms: i64,
}

/// The round-trip time between two hosts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PeerRoundTrip {
    pub from: String,
    pub to: String,
    /// The time between a request of one agent and the response of the other.
    pub round_trip: Duration,
}

impl Hosts {
    /// Starts all agents at once and connects the hosts. `port` is the gateway port, unless the system chooses, and `seed` is
    /// for the random choices of their proxies. After an error, nothing is left running.
    pub async fn open(hosts: Vec<HostPipe>, port: Option<u16>, seed: u64) -> Result<Hosts, ClusterError> {
        let addresses: Vec<Option<IpAddr>> = hosts.iter().map(|host| host.address).collect();
        let starts =
            hosts.into_iter().map(|host| async move { Agent::start(&host.name, host.command).await });
        let (mut agents, mut failed) = (Vec::new(), None);
        for started in at_once(starts).await {
            match started {
                Ok(agent) => agents.push(agent),
                Err(error) => failed = failed.or(Some(error)),
            }
        }
        let mut hosts = Hosts {
            agents,
            gateways: Vec::new(),
            networks: Vec::new(),
            timings: Vec::new(),
            distances: Vec::new(),
            external: None,
        };
        let connected = match failed {
            Some(error) => Err(error.into()),
            None => hosts.connect(addresses, port, seed).await,
        };
        if let Err(error) = connected {
            hosts.close().await;
            return Err(error);
        }
        Ok(hosts)
    }

    /// Opens the gateways, and checks that each host reaches all others. They share a token.
    async fn connect(
        &mut self,
        addresses: Vec<Option<IpAddr>>,
        port: Option<u16>,
        seed: u64,
    ) -> Result<(), ClusterError> {
        let token = random_token();
        let hosts = self.agents.iter().cloned().zip(addresses);
        let connects = hosts.map(|(agent, address)| {
            let request = Request::OpenGateway { token: token.clone(), address, port, seed };
            connect(agent, request)
        });
        let mut networks = vec![(THIS_MACHINE.to_owned(), own_network())];
        for connected in at_once(connects).await {
            let (gateway, timing) = connected?;
            self.networks.push(gateway.network.clone());
            networks.push((timing.host.clone(), gateway.network));
            self.gateways.push(gateway.address);
            self.timings.push(timing);
        }
        debug_assert_eq!(self.gateways.len(), self.agents.len(), "each host has one gateway");
        match shared_network(&networks) {
            Some((one, other)) => Err(ClusterError::SharedLoopback { one, other }),
            None => self.try_gateways().await,
        }
    }

    /// Lets each host connect to all others, and measure the round-trip times.
    async fn try_gateways(&mut self) -> Result<(), ClusterError> {
        let tried = self.request_all::<Vec<Result<Duration, String>>>(|host| {
            let mut others = self.gateways.clone();
            others.remove(host);
            Request::TryGateways(others)
        });
        let tried = tried.await?;
        let name = |host: usize| self.agents[host].host().to_owned();
        for (host, results) in tried.into_iter().enumerate() {
            let others = (0..self.agents.len()).filter(|other| *other != host);
            for (other, result) in others.zip(results) {
                let (from, to) = (name(host), name(other));
                match result {
                    Ok(round_trip) => self.distances.push(PeerRoundTrip { from, to, round_trip }),
                    Err(what) => return Err(ClusterError::Unreachable { from, to, what }),
                }
            }
        }
        Ok(())
    }

    /// The round-trip time from each host to each other one.
    pub fn distances(&self) -> &[PeerRoundTrip] {
        &self.distances
    }

    pub fn agents(&self) -> &[Agent] {
        &self.agents
    }

    /// The round-trip time and clock offset of each host.
    pub fn timings(&self) -> &[HostTiming] {
        &self.timings
    }

    /// Uploads to all hosts the files that the store file refers to and that nodes need. Returns the store's version on each host.
    pub async fn install(
        &self,
        store: &Store,
        settings: &Settings,
    ) -> Result<Vec<Option<String>>, ClusterError> {
        if let Some(file) = store.user_file() {
            let failed = |path: &Path| {
                let path = path.to_owned();
                move |source| ClusterError::Folder { path, source }
            };
            for path in upload::needed_files(file, settings).map_err(failed(&file.path))? {
                for piece in upload::pieces(&path).map_err(failed(&path))? {
                    let piece = piece.map_err(failed(&path))?;
                    self.request_all::<()>(|_| Request::Upload(piece.clone())).await?;
                }
            }
        }
        Ok(self.request_all(|_| Request::ReadVersion(store.clone(), settings.clone())).await?)
    }

    /// Makes the ports of nodes lead there from everywhere. Each node is given by the number of its host and its
    /// ports. This machine forwards connections until the guards are dropped. A port that has a detour is left free on the other hosts,
    /// where the detour leads to it instead.
    pub(super) async fn open_ports(
        &self,
        nodes: &[(usize, &[u16])],
        detours: &BTreeMap<u16, u16>,
    ) -> Result<Vec<ForwardedPort>, ClusterError> {
        let mut forwarded = Vec::new();
        let mut forwards = vec![Vec::new(); self.agents.len()];
        for &(home, ports) in nodes {
            for &port in ports {
                forwarded.push(self.agents[home].forward(port).await?);
            }
            let gateway = self.gateways[home];
            let to_home = |(number, &port): (usize, &u16)| {
                let direct = self.external.as_ref().and_then(|external| external.direct_way(home, number));
                Forward {
                    port: detours.get(&port).copied().unwrap_or(port),
                    to: direct.unwrap_or(Destination::Host { gateway, port }),
                }
            };
            for (host, forwards) in forwards.iter_mut().enumerate() {
                match &self.external {
                    _ if host != home => forwards.extend(ports.iter().enumerate().map(to_home)),
                    Some(external) => forwards.extend(external.forwards(home, ports)),
                    None => {}
                }
            }
        }
        self.forward(forwards).await?;
        Ok(forwarded)
    }

    /// Takes `count` ports on which nothing listens, neither here nor on any host.
    pub(super) async fn free_ports(&self, count: usize, ports: &mut Ports) -> Result<Vec<u16>, ClusterError> {
        let (mut free, mut choices) = (Vec::new(), 1);
        loop {
            let taken = ports.take(count - free.len())?;
            let answers = self.request_all::<Vec<u16>>(|_| Request::BusyPorts(taken.clone()));
            let answers = answers.await?;
            let in_use = answers.concat();
            free.extend(taken.into_iter().filter(|port| !in_use.contains(port)));
            let mut busy = self.agents.iter().zip(answers);
            match busy.find_map(|(agent, busy)| Some((agent.host(), *busy.first()?))) {
                None => return Ok(free),
                Some((host, port)) if choices == PORT_CHOICES_MAX => {
                    let host = host.to_owned();
                    return Err(ClusterError::BusyPort { host, port });
                }
                Some(_) => choices += 1,
            }
        }
    }

    /// Makes each host forward ports of its loopback interface. `forwards` are in the order of the hosts.
    pub(super) async fn forward(&self, forwards: Vec<Vec<Forward>>) -> Result<(), ClusterError> {
        assert_eq!(forwards.len(), self.agents.len(), "each host has one list of forwards");
        self.request_all::<()>(|host| Request::Forward(forwards[host].clone())).await?;
        Ok(())
    }

    /// Gives each host its request, all at once, and returns the results in the order of the hosts.
    pub(super) async fn request_all<T>(
        &self,
        request: impl Fn(usize) -> Request,
    ) -> Result<Vec<T>, AgentError>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let requests = self.agents.iter().cloned().enumerate();
        let calls = requests.map(|(host, agent)| {
            let request = request(host);
            async move { agent.execute::<T>(request).await }
        });
        at_once(calls).await.into_iter().collect()
    }

    /// Ends all nodes, and kills what they have left behind. Returns the name of each host, with the ids of the
    /// processes that had outlived their nodes, or else the PID of one that survived the kill.
    pub async fn end_nodes(&self) -> Vec<(String, Result<Vec<i32>, i32>)> {
        let agents = self.agents.iter().cloned();
        let ended = at_once(agents.map(|agent| async move {
            let left = agent.execute::<Result<Vec<i32>, i32>>(Request::EndNodes).await;
            // An agent that has lost the connection does the same by itself.
            (agent.host().to_owned(), left.unwrap_or(Ok(Vec::new())))
        }));
        ended.await
    }

    /// Copies the files of all nodes into directories below `folder`; with `logs_only`, without their data. Returns an
    /// error for each host from which some are missing.
    pub async fn fetch(&self, folder: &Path, logs_only: bool) -> Vec<AgentError> {
        let copies = self.agents.iter().cloned().map(|agent| {
            let folder = folder.to_owned();
            async move { agent.fetch(&folder, logs_only).await }
        });
        at_once(copies).await.into_iter().filter_map(Result::err).collect()
    }

    /// Ends all agents at once, and with them what they have started. Does nothing if they have ended
    /// already.
    pub async fn close(&self) {
        let agents = self.agents.iter().cloned();
        at_once(agents.map(|agent| async move { agent.close().await })).await;
    }
}

/// Makes all calls at once, and returns their results in the same order.
pub(super) async fn at_once<T: Send + 'static>(
    calls: impl Iterator<Item: Future<Output = T> + Send + 'static>,
) -> Vec<T> {
    let calls = calls.enumerate().map(|(number, call)| async move { (number, call.await) });
    let mut results = calls.collect::<JoinSet<_>>().join_all().await;
    results.sort_by_key(|(number, _)| *number);
    results.into_iter().map(|(_, result)| result).collect()
}

/// Opens the gateway of a host, and measures its round-trip time and clock offset.
async fn connect(agent: Agent, open_gateway: Request) -> Result<(Gateway, HostTiming), AgentError> {
    Ok((agent.execute(open_gateway).await?, measure(&agent).await?))
}

/// The names of two machines that are the same, or have the same network. Each is given with its name and its
/// network.
fn shared_network(machines: &[(String, String)]) -> Option<(String, String)> {
    machines.iter().enumerate().find_map(|(number, (name, network))| {
        let mut earlier = machines[..number].iter();
        let (same, _) = earlier.find(|(_, other)| other == network)?;
        Some((same.clone(), name.clone()))
    })
}

async fn measure(agent: &Agent) -> Result<HostTiming, AgentError> {
    let mut readings = Vec::new();
    for _ in 0..CLOCK_READINGS {
        let (asked_at, start) = (SystemTime::now(), Instant::now());
        let shown_ns: u64 = agent.execute(Request::ReadClock).await?;
        let round_trip = start.elapsed();
        let middle = asked_at + round_trip / 2;
        readings.push((round_trip, milliseconds_ahead(shown_ns, middle)));
    }
    let fastest = readings.into_iter().min_by_key(|(round_trip, _)| *round_trip);
    let (round_trip, clock_offset_ms) = fastest.expect("there are several readings");
    Ok(HostTiming { host: agent.host().to_owned(), round_trip, clock_offset_ms })
}

/// How far a clock that showed `shown_ns` since 1970 at the moment `now` is ahead.
fn milliseconds_ahead(shown_ns: u64, now: SystemTime) -> i64 {
    let now_ns = now.duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    ((shown_ns as f64 - now_ns as f64) / 1e6).round() as i64
}

/// A secret of 32 hexadecimal characters: the gateways are open to their network.
fn random_token() -> String {
    format!("{:032x}", hosts::random())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::cluster::fake_host::{fake_host, usual_answer};

    /// A host in this network. `problems` are the errors of its connections to the other hosts.
    async fn host(name: &str, network: &str, problems: [Option<&'static str>; 2]) -> HostPipe {
        let network = network.to_owned();
        let answer = move |request: Request| -> Value {
            match request {
                Request::TryGateways(_) => {
                    json!(problems.map(|problem| problem.map_or(Ok(Duration::ZERO), Err)))
                }
                request => usual_answer(&request, &network),
            }
        };
        fake_host(name, move |request| std::future::ready(answer(request))).await
    }

    #[tokio::test]
    async fn hosts_that_cannot_reach_each_other_are_named() {
        let hosts = vec![
            host("db1", "a", [None; 2]).await,
            host("db2", "b", [None, Some("10.0.0.3:4000: timed out")]).await,
            host("db3", "c", [None; 2]).await,
        ];
        let error = Hosts::open(hosts, None, 1).await.unwrap_err().to_string();
        let expected = "db2 cannot reach db3: 10.0.0.3:4000: timed out; open the firewall";
        assert!(error.starts_with(expected) && error.contains("`port: 7700`"), "{error}");
    }

    #[tokio::test]
    async fn a_machine_with_two_names_is_refused() {
        let here = own_network();
        for (networks, expected) in [
            (["a", "a"], "db1 and db2 share a loopback interface"),
            (["a", here.as_str()], "this machine and db2 share a loopback interface"),
        ] {
            let hosts =
                vec![host("db1", networks[0], [None; 2]).await, host("db2", networks[1], [None; 2]).await];
            let error = Hosts::open(hosts, None, 1).await.unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[tokio::test]
    async fn only_ports_that_are_in_use_are_chosen_again() {
        let host = fake_host("db1", |request| {
            std::future::ready(match request {
                Request::BusyPorts(ports) if ports.len() > 1 => json!([ports[0]]),
                request => usual_answer(&request, "a"),
            })
        });
        let hosts = Hosts::open(vec![host.await], None, 1).await.unwrap();
        let free = hosts.free_ports(3, &mut Ports::default()).await.unwrap();
        assert_eq!(free.len(), 3);
    }

    #[test]
    fn the_offset_of_a_clock_is_rounded_to_milliseconds() {
        let now = UNIX_EPOCH + Duration::from_secs(1_800_000_000);
        let ahead = |ns: i64| milliseconds_ahead(1_800_000_000_000_000_000_u64.wrapping_add_signed(ns), now);
        assert_eq!(ahead(0), 0);
        assert_eq!(ahead(2_600_000), 3);
        assert_eq!(ahead(-1_500_400_000), -1500);
    }

    #[test]
    fn tokens_differ() {
        let (one, other) = (random_token(), random_token());
        assert!(one.len() == 32 && other.len() == 32 && one != other);
    }

    #[tokio::test(start_paused = true)]
    async fn results_keep_the_order_of_the_calls() {
        let calls = [3, 1, 2].into_iter().map(|number| async move {
            tokio::time::sleep(Duration::from_secs(number)).await;
            number
        });
        assert_eq!(at_once(calls).await, [3, 1, 2]);
    }

    #[tokio::test]
    async fn a_host_that_cannot_be_reached_is_named() {
        let pipe = HostPipe {
            name: "lab1".to_owned(),
            command: tokio::process::Command::new("/no/such/program"),
            address: None,
        };
        let error = Hosts::open(vec![pipe], None, 1).await.unwrap_err();
        assert!(error.to_string().contains("lab1"), "{error}");
    }

    #[tokio::test]
    async fn each_host_reports_its_round_trips_and_what_its_nodes_have_left() {
        let mut pipes = Vec::new();
        for (name, micros, left) in [("db1", 900, Ok(vec![7])), ("db2", 400, Err(8))] {
            let host = fake_host(name, move |order| {
                std::future::ready(match order {
                    Request::TryGateways(_) => json!([Ok::<_, String>(Duration::from_micros(micros))]),
                    Request::EndNodes => json!(left),
                    order => usual_answer(&order, name),
                })
            });
            pipes.push(host.await);
        }
        let hosts = Hosts::open(pipes, None, 1).await.unwrap();
        let distances =
            hosts.distances().iter().map(|one| (&*one.from, &*one.to, one.round_trip.as_micros()));
        assert_eq!(Vec::from_iter(distances), [("db1", "db2", 900), ("db2", "db1", 400)]);
        assert_eq!(hosts.end_nodes().await, [("db1".to_owned(), Ok(vec![7])), ("db2".to_owned(), Err(8))]);
    }
}
