//! Connections between the nodes of different hosts.
//!
//! A node reaches the nodes of other hosts at ports of its own loopback interface, where its agent listens. The
//! agent passes the connections on to the gateway of the other host, which connects to the port of the node.
//!
//! The gateway closes connections that do not begin with the right [`handshake`], and those to
//! ports that belong to none of its nodes.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use hosts::sockets::Callers;
use nix::ifaddrs::getifaddrs;
use nix::sys::socket::{setsockopt, sockopt};
use proxy::{accept_connections, join_connections};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::handshake::{self, connect_through, round_trip_to};
use crate::agent::{Destination, Forward, Gateway, own_network};

/// The limit on concurrent handshakes, so that unauthenticated callers cannot use up the file descriptors.
const GREETINGS_MAX: usize = 256;
/// How long a caller [may wait](NodePorts::wait_for) for a port, and how often it is tried.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(1);
const LISTEN_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The packet mark of connections that have passed their proxy, and are not redirected again. Kubernetes and the usual VPNs use other bits.
pub(super) const OWN_MARK: u32 = 0x77;

/// The gateway and the forwarded ports of this host. They are closed when this is dropped.
#[derive(Debug, Default)]
pub(super) struct Network {
    /// The token of all gateways; empty until this host's gateway is open.
    token: Mutex<Arc<str>>,
    node_ports: NodePorts,
    /// Who may use the forwarded ports.
    pub(super) callers: Callers,
    /// The listeners, with their connections.
    listeners: Mutex<JoinSet<()>>,
}

impl Network {
    /// The ports that other hosts may reach.
    pub(super) fn node_ports(&self) -> &NodePorts {
        &self.node_ports
    }

    /// Opens the gateway of this host.
    pub(super) async fn open_gateway(
        &self,
        token: String,
        address: Option<IpAddr>,
        port: Option<u16>,
    ) -> Result<Gateway, NetworkError> {
        let ip = address.or_else(own_address).ok_or(NetworkError::NoAddress)?;
        let failed = |source| match port {
            Some(port) => NetworkError::FixedPort { ip, port, source },
            None => NetworkError::Gateway { ip, source },
        };
        let listener = listen(ip, port.unwrap_or_default()).await.map_err(failed)?;
        let port = listener.local_addr().map_err(failed)?.port();
        let token: Arc<str> = token.into();
        *lock(&self.token) = Arc::clone(&token);
        let gate = Arc::new(Gate {
            token,
            ports: self.node_ports.clone(),
            greetings: Semaphore::new(GREETINGS_MAX),
        });
        let admit = move |caller, from| Arc::clone(&gate).admit(caller, from);
        lock(&self.listeners).spawn(accept_connections(listener, admit));
        Ok(Gateway { address: SocketAddr::new(ip, port), network: own_network() })
    }

    /// The time of a round trip to each of these gateways, or why this host cannot reach it.
    pub(super) async fn try_gateways(&self, gateways: Vec<SocketAddr>) -> Vec<Result<Duration, String>> {
        let token = lock(&self.token).clone();
        let tries = gateways.into_iter().map(|gateway| {
            let token = Arc::clone(&token);
            tokio::spawn(async move { round_trip_to(gateway, &token).await })
        });
        let tries: Vec<_> = tries.collect();
        let mut results = Vec::new();
        for tried in tries {
            results.push(tried.await.unwrap_or_else(|panic| Err(panic.to_string())));
        }
        results
    }

    /// Listens on all these ports, or on none of them.
    pub(super) async fn forward(&self, forwards: Vec<Forward>) -> Result<(), NetworkError> {
        let mut listeners = Vec::new();
        for Forward { port, to } in forwards {
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await;
            let listener = listener.map_err(|source| NetworkError::Port { port, source })?;
            listeners.push((listener, to));
        }
        let token = lock(&self.token).clone();
        for (listener, to) in listeners {
            let (token, callers) = (Arc::clone(&token), self.callers.clone());
            let forward =
                move |caller, _| forward_connection(caller, to.clone(), Arc::clone(&token), callers.clone());
            lock(&self.listeners).spawn(accept_connections(listener, forward));
        }
        Ok(())
    }

    /// Closes all listeners and their connections.
    pub(super) async fn close(&self) {
        let mut listeners = std::mem::take(&mut *lock(&self.listeners));
        listeners.shutdown().await;
    }
}

/// The ports of the nodes on this host, each with the time for which a caller waits until it listens. Clones share them.
#[derive(Debug, Clone, Default)]
pub(super) struct NodePorts(Arc<Mutex<BTreeMap<u16, Duration>>>);

impl NodePorts {
    pub(super) fn add(&self, ports: &[u16]) {
        lock(&self.0).extend(ports.iter().map(|port| (*port, Duration::ZERO)));
    }

    /// Lets callers wait for these ports. On its own host, a caller has been accepted already, so it cannot be refused and try again. A
    /// ZooKeeper follower whose new leader listens a moment too late would give up on it, and the store would seem slow to recover.
    pub(super) fn wait_for(&self, ports: &[u16]) {
        lock(&self.0).extend(ports.iter().map(|port| (*port, LISTEN_TIMEOUT)));
    }

    async fn connect(&self, port: u16) -> io::Result<TcpStream> {
        let patience = lock(&self.0).get(&port).copied().unwrap_or_default();
        connect_within(patience, || TcpStream::connect((Ipv4Addr::LOCALHOST, port))).await
    }

    fn contains(&self, port: u16) -> bool {
        lock(&self.0).contains_key(&port)
    }
}

/// Retries `connect` until it succeeds or `patience` has passed.
async fn connect_within<F>(patience: Duration, connect: impl Fn() -> F) -> io::Result<TcpStream>
where
    F: Future<Output = io::Result<TcpStream>>,
{
    let until = tokio::time::Instant::now() + patience;
    loop {
        match connect().await {
            Err(_) if tokio::time::Instant::now() < until => tokio::time::sleep(LISTEN_POLL_INTERVAL).await,
            connected => return connected,
        }
    }
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Listens on an address, or on all of them if this machine does not have it: clouds give machines public addresses
/// that only their routers know.
async fn listen(ip: IpAddr, port: u16) -> io::Result<TcpListener> {
    match TcpListener::bind((ip, port)).await {
        Err(error) if error.kind() == io::ErrorKind::AddrNotAvailable => {
            let all: IpAddr = match ip {
                IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
                IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
            };
            TcpListener::bind((all, port)).await
        }
        bound => bound,
    }
}

/// Decides who may connect to which port.
struct Gate {
    token: Arc<str>,
    ports: NodePorts,
    /// One permit for each handshake in progress.
    greetings: Semaphore,
}

impl Gate {
    /// Handles a connection from another host.
    async fn admit(self: Arc<Self>, mut caller: TcpStream, from: SocketAddr) {
        match self.requested_port(&mut caller).await {
            Ok(Some(port)) => {
                let callee = self.ports.connect(port).await;
                join_connections(caller, callee).await;
            }
            // The caller only wanted to know whether this is the gateway.
            Ok(None) => {}
            Err(error) => tracing::warn!("refused a connection from {from}: {error}"),
        }
    }

    async fn requested_port(&self, caller: &mut TcpStream) -> io::Result<Option<u16>> {
        let permit = self.greetings.try_acquire();
        let _permit = permit
            .map_err(|_| io::Error::other("too many callers have not shown yet that they know the token"))?;
        let port = handshake::admit(caller, &self.token).await?;
        match port {
            Some(port) if !self.ports.contains(port) => {
                Err(io::Error::other(format!("port {port} belongs to no node here")))
            }
            port => Ok(port),
        }
    }
}

async fn forward_connection(caller: TcpStream, to: Destination, token: Arc<str>, callers: Callers) {
    if !callers.admit(&caller) {
        return;
    }
    let callee = connect(to, &token).await;
    join_connections(caller, callee).await;
}

async fn connect(to: Destination, token: &str) -> io::Result<TcpStream> {
    match to {
        Destination::Here(port) => TcpStream::connect((Ipv4Addr::LOCALHOST, port)).await,
        Destination::Address(address) => {
            // Bind to 127.0.0.1: peer certificates often list it as an IP SAN.
            let socket = TcpSocket::new_v4()?;
            socket.bind((Ipv4Addr::LOCALHOST, 0).into())?;
            socket.connect(address.into()).await
        }
        Destination::Member(address) => {
            let connect = || async move {
                let socket = TcpSocket::new_v4()?;
                setsockopt(&socket, sockopt::Mark, &OWN_MARK)?;
                socket.connect(address.into()).await
            };
            connect_within(LISTEN_TIMEOUT, connect).await
        }
        Destination::Host { gateway, port } => connect_through(gateway, token, port).await,
    }
}

/// The address at which `ssh` reached this host, or else its first one that others may reach.
fn own_address() -> Option<IpAddr> {
    let connection = std::env::var("SSH_CONNECTION").unwrap_or_default();
    let first = || host_addresses().first().copied().map(IpAddr::V4);
    server_address(&connection).or_else(first)
}

/// The server's address in `SSH_CONNECTION`, which lists client address, client port, server address and server port.
fn server_address(connection: &str) -> Option<IpAddr> {
    let address: IpAddr = connection.split_ascii_whitespace().nth(2)?.parse().ok()?;
    Some(address).filter(|address| !address.is_loopback())
}

/// All addresses at which other hosts may reach this one.
pub fn host_addresses() -> Vec<Ipv4Addr> {
    let interfaces = getifaddrs().into_iter().flatten();
    let addresses = interfaces.filter_map(|interface| Some(interface.address?.as_sockaddr_in()?.ip()));
    addresses.filter(|address| !address.is_loopback()).collect()
}

/// Why this host cannot be connected to others.
#[derive(Debug, thiserror::Error)]
pub(super) enum NetworkError {
    #[error(
        "cannot listen on {ip}, where the other hosts should reach this one; check its network, and the file given \
         with --on: {source}"
    )]
    Gateway { ip: IpAddr, source: io::Error },
    #[error(
        "cannot listen on port {port} of {ip}; `port` in the file given with --on is for the traffic between agents, so neither \
         `sshd`, the store nor another run may use it, and below 1024 it needs root: {source}"
    )]
    FixedPort { ip: IpAddr, port: u16, source: io::Error },
    #[error(
        "this host has no address at which the others could reach it; connect it to their network, for which the \
         file given with --on has settings"
    )]
    NoAddress,
    #[error(
        "cannot listen on 127.0.0.1:{port}, where the nodes here reach those of other hosts; stop what uses \
         this port, or start the run again, which then chooses other ports: {source}"
    )]
    Port { port: u16, source: io::Error },
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddrV4;

    use stores::target::Ports;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    const TOKEN: &str = "secret";

    /// A host with an open gateway.
    async fn host() -> (Network, SocketAddr) {
        let host = Network::default();
        let address = Some(IpAddr::V4(Ipv4Addr::LOCALHOST));
        let gateway = host.open_gateway(TOKEN.to_owned(), address, None).await.unwrap();
        (host, gateway.address)
    }

    async fn node() -> (TcpListener, u16) {
        let node = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = node.local_addr().unwrap().port();
        (node, port)
    }

    /// A chain of forwarded ports on one host that ends at a node of another host.
    struct Route {
        here: Network,
        there: Network,
        node: TcpListener,
        forwards: Vec<Forward>,
        _ports: Ports,
    }

    impl Route {
        async fn open() -> Route {
            let ((here, _), (there, gateway)) = (host().await, host().await);
            let (node, port) = node().await;
            there.node_ports().add(&[port]);
            let mut ports = Ports::default();
            let taken = ports.take(3).unwrap();
            let to = [
                Destination::Address(SocketAddrV4::new(Ipv4Addr::LOCALHOST, taken[1])),
                Destination::Here(taken[2]),
                Destination::Host { gateway, port },
            ];
            let forwards = taken.into_iter().zip(to);
            let forwards: Vec<Forward> = forwards.map(|(port, to)| Forward { port, to }).collect();
            here.forward(forwards.clone()).await.unwrap();
            Route { here, there, node, forwards, _ports: ports }
        }

        /// Both ends of a new connection.
        async fn connect(&self) -> (TcpStream, TcpStream) {
            let caller = TcpStream::connect(("127.0.0.1", self.forwards[0].port));
            let caller = caller.await.unwrap();
            (caller, self.node.accept().await.unwrap().0)
        }
    }

    async fn is_closed(mut connection: TcpStream) -> bool {
        connection.read(&mut [0]).await.unwrap_or(0) == 0
    }

    #[tokio::test]
    async fn nodes_reach_those_of_other_hosts() {
        let route = Route::open().await;
        let (mut caller, mut callee) = route.connect().await;
        let (mut request, mut answer) = (String::new(), String::new());
        caller.write_all(b"request").await.unwrap();
        caller.shutdown().await.unwrap();
        callee.read_to_string(&mut request).await.unwrap();
        callee.write_all(b"answer").await.unwrap();
        drop(callee);
        caller.read_to_string(&mut answer).await.unwrap();
        assert_eq!([request, answer], ["request", "answer"]);
    }

    #[tokio::test]
    async fn a_reset_reaches_the_other_host() {
        let route = Route::open().await;
        for is_reset_by_caller in [true, false] {
            let (caller, callee) = route.connect().await;
            let (left, mut other) = if is_reset_by_caller { (caller, callee) } else { (callee, caller) };
            left.set_zero_linger().unwrap();
            drop(left);
            let error = other.read(&mut [0]).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::ConnectionReset);
        }
    }

    #[tokio::test]
    async fn a_port_in_use_is_named_and_free_again_after_the_end() {
        let Route { here, there, forwards, _ports, .. } = Route::open().await;
        let error = there.forward(forwards.clone()).await.unwrap_err().to_string();
        assert!(error.contains(&forwards[0].port.to_string()), "{error}");
        here.close().await;
        there.forward(forwards).await.unwrap();
    }

    #[tokio::test]
    async fn only_the_token_leads_to_a_node_and_only_to_nodes() {
        let (host, gateway) = host().await;
        let ((_node, port), (_other, other_port)) = (node().await, node().await);
        host.node_ports().add(&[port]);
        for (token, port) in [("other", port), (TOKEN, other_port)] {
            let connection = connect_through(gateway, token, port).await.unwrap();
            assert!(is_closed(connection).await, "{token} {port}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_without_a_token_is_closed_after_a_while() {
        let (_host, gateway) = host().await;
        let mut connection = TcpStream::connect(gateway).await.unwrap();
        connection.read_exact(&mut [0; 16]).await.unwrap();
        connection.write_all(b"sec").await.unwrap();
        assert!(is_closed(connection).await);
    }

    #[tokio::test]
    async fn only_so_many_callers_may_wait_with_their_token() {
        let (listener, _) = node().await;
        let gateway = listener.local_addr().unwrap();
        let gate =
            Arc::new(Gate { token: TOKEN.into(), ports: NodePorts::default(), greetings: Semaphore::new(1) });
        let admit = move |caller, from| Arc::clone(&gate).admit(caller, from);
        let mut listeners = JoinSet::new();
        listeners.spawn(accept_connections(listener, admit));
        let mut first = TcpStream::connect(gateway).await.unwrap();
        first.read_exact(&mut [0; 16]).await.unwrap();
        let second = TcpStream::connect(gateway).await.unwrap();
        assert!(is_closed(second).await);
    }

    /// 192.0.2.0/24 is reserved for documentation.
    #[tokio::test]
    async fn the_address_may_be_that_of_a_router_in_front_of_the_host() {
        let (host, address) = (Network::default(), IpAddr::from([192, 0, 2, 1]));
        let gateway = host.open_gateway(TOKEN.to_owned(), Some(address), None).await.unwrap();
        assert_eq!(gateway.address.ip(), address);
        let here = (Ipv4Addr::LOCALHOST, gateway.address.port()).into();
        let tried = host.try_gateways(vec![here]).await;
        assert!(matches!(tried[..], [Ok(_)]), "{tried:?}");
    }

    #[tokio::test]
    async fn a_fixed_port_is_used_or_named() {
        let mut ports = Ports::default();
        let (ip, port) = (IpAddr::V4(Ipv4Addr::LOCALHOST), ports.take(1).unwrap()[0]);
        let (first, second) = (Network::default(), Network::default());
        let gateway = first.open_gateway(TOKEN.to_owned(), Some(ip), Some(port)).await;
        assert_eq!(gateway.unwrap().address.port(), port);
        let error = second.open_gateway(TOKEN.to_owned(), Some(ip), Some(port)).await;
        let error = error.unwrap_err().to_string();
        assert!(error.contains(&format!("port {port} of 127.0.0.1; `port`")), "{error}");
    }

    #[test]
    fn ssh_tells_the_address_of_the_server() {
        let address = |connection| server_address(connection).map(|address| address.to_string());
        assert_eq!(address("10.0.0.1 50000 10.0.0.2 22").as_deref(), Some("10.0.0.2"));
        assert_eq!(address("::1 50000 ::1 22"), None, "other hosts cannot use it");
        assert_eq!(address(""), None);
    }
}
