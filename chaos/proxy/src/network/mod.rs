//! Connects nodes that have a network namespace each, at their real addresses.
//!
//! In every other namespace, and on the machine, an *entrance* listens at the address of each port of a node:
//!
//! ```text
//!  namespace of n1               machine                                 namespace of n2
//!  n1 ──► entrance at n2's port ──► proxy n1-n2 ──► entrance at n2's port ──► n2
//! ```
//!
//! An entrance passes on the order and timing of bytes, half-closed connections, and resets. It listens only while the port behind it
//! does, so a closed port refuses connections. `ports.rs` says how that is known in time. The exceptions are in [`LinkState`].
//!
//! Datagrams travel through the same proxies, see `datagrams.rs`.

mod datagrams;
mod entrance;
mod packet_loss;
mod ports;

use std::collections::BTreeMap;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use hosts::sockets::SocketKind;
use tokio::net::{TcpListener, UdpSocket};
use tokio::task::{AbortHandle, JoinSet, spawn_blocking};

use crate::netns::Namespace;
use entrance::Entrance;
pub use packet_loss::has_filter_failed;
use ports::NodePorts;

/// The path to one port of a node, from one namespace or from the machine.
#[derive(Debug)]
pub struct Route {
    /// The number of the namespace in which the route begins; `None` for the machine.
    pub from: Option<usize>,
    /// The number of the node's namespace.
    pub to: usize,
    /// The port of the node.
    pub port: u16,
    /// The address at which the route begins.
    pub entrance: SocketAddr,
    /// The address from which the node sees the connections and datagrams come.
    pub source: Ipv4Addr,
    /// The name and the address of the proxy that the route leads through, if any.
    pub proxy: Option<(String, SocketAddr)>,
    /// Set for UDP: the listener on the machine at which its datagrams arrive. It is the upstream of the proxy.
    pub tunnel_end: Option<TcpListener>,
}

impl Route {
    /// A route for TCP without a proxy, where all nodes have the address 127.0.0.1.
    pub fn new(from: Option<usize>, to: usize, port: u16) -> Route {
        Route {
            from,
            to,
            port,
            entrance: (Ipv4Addr::LOCALHOST, port).into(),
            source: Ipv4Addr::LOCALHOST,
            proxy: None,
            tunnel_end: None,
        }
    }
}

/// What a fault does to new connections on a link.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LinkState {
    /// New connections are refused only if the node's port is closed.
    Connected,
    /// New connections are accepted and get no response, so that the caller cannot tell whether the port is closed.
    Cut,
    /// New connections are refused.
    Refusing,
}

/// The routes between namespaces. Dropping it closes their listeners and connections.
#[derive(Debug)]
pub struct Network(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    nodes: Vec<NodeNamespace>,
    entrances: Vec<Entrance>,
    /// The entrances for UDP, by namespace and address.
    datagram_entrances: BTreeMap<(Option<usize>, SocketAddr), Arc<UdpSocket>>,
    /// The first error that has kept a route from working.
    failure: OnceLock<String>,
    /// All tasks of the network; `None` once the network is dropped.
    tasks: Mutex<Option<JoinSet<()>>>,
}

/// The namespace of a node, with its ports.
#[derive(Debug)]
struct NodeNamespace {
    namespace: Namespace,
    ports: NodePorts,
    /// Unused TCP sockets, so that most connections need not wait for the keeper.
    spare: Mutex<Vec<OwnedFd>>,
}

impl Network {
    /// Opens the routes, within a runtime.
    pub fn open(namespaces: &[Namespace], routes: Vec<Route>) -> io::Result<Network> {
        let create = |node: Option<usize>, kind: SocketKind| match node {
            Some(node) => namespaces[node].outside_socket(kind),
            None => kind.create(),
        };
        let (of_datagrams, of_streams): (Vec<Route>, Vec<Route>) =
            routes.into_iter().partition(|route| route.tunnel_end.is_some());
        let mut nodes = Vec::new();
        for (number, namespace) in namespaces.iter().enumerate() {
            nodes.push(NodeNamespace {
                namespace: namespace.clone(),
                ports: NodePorts::new(namespace, number, &of_streams)?,
                spare: Mutex::default(),
            });
        }
        let mut entrances = Vec::new();
        for route in of_streams {
            let from = route.from;
            entrances.push(Entrance::new(route, &|kind| create(from, kind))?);
        }
        let mut datagram_entrances = BTreeMap::new();
        for route in &of_datagrams {
            let socket = create(route.from, SocketKind::Udp)?;
            rustix::net::bind(&socket, &route.entrance)?;
            let socket = UdpSocket::from_std(socket.into())?;
            datagram_entrances.insert((route.from, route.entrance), Arc::new(socket));
        }
        let network = Network(Arc::new(Shared {
            nodes,
            entrances,
            datagram_entrances,
            failure: OnceLock::new(),
            tasks: Mutex::new(Some(JoinSet::new())),
        }));
        for route in of_datagrams {
            datagrams::open(&network.0, route)?;
        }
        network.0.spawn(ports::poll(Arc::clone(&network.0)));
        Ok(network)
    }

    /// Sets the state of all links, given the names of their proxies.
    pub fn set_link_states(&self, state_of: &dyn Fn(&str) -> LinkState) {
        for (number, entrance) in self.0.entrances.iter().enumerate() {
            if let Some((name, _)) = &entrance.route.proxy {
                entrance.state.send_replace(state_of(name));
                self.0.update_entrance(number);
            }
        }
    }

    /// Why a route has not worked although no fault was to stop it, if that has happened. The nodes are not to blame then.
    pub fn failure(&self) -> Option<&str> {
        self.0.failure.get().map(String::as_str)
    }

    /// Opens and closes the entrances to a node at once, without waiting for the next poll.
    pub fn refresh(&self, node: usize) {
        self.0.refresh(node, ports::PortFilter::All);
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        let tasks = lock(&self.0.tasks).take();
        drop(tasks);
        self.0.entrances.iter().for_each(Entrance::close);
    }
}

impl Shared {
    /// Runs a task until it ends, or the network is dropped.
    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> Option<AbortHandle> {
        let mut tasks = lock(&self.tasks);
        let tasks = tasks.as_mut()?;
        while tasks.try_join_next().is_some() {}
        Some(tasks.spawn(task))
    }

    /// Records an error of this machine, such as a lack of file descriptors. Nodes and faults cause the others.
    fn record_failure(&self, doing: &str, port: u16, error: &io::Error) {
        use io::ErrorKind::{BrokenPipe, ConnectionRefused, ConnectionReset, TimedOut, UnexpectedEof};
        if !matches!(
            error.kind(),
            BrokenPipe | ConnectionRefused | ConnectionReset | TimedOut | UnexpectedEof
        ) {
            self.failure.get_or_init(|| format!("cannot {doing} port {port} of a node: {error}"));
        }
    }

    /// A new socket that can take the address of another node, as seen from this one.
    async fn outside_socket(&self, node: usize, kind: SocketKind) -> io::Result<OwnedFd> {
        let namespace = self.nodes[node].namespace.clone();
        spawn_blocking(move || namespace.outside_socket(kind)).await?
    }

    /// A new socket in a namespace.
    async fn socket(&self, node: usize, kind: SocketKind) -> io::Result<OwnedFd> {
        let NodeNamespace { namespace, spare, .. } = &self.nodes[node];
        let namespace = || namespace.clone();
        if kind != SocketKind::Tcp {
            let namespace = namespace();
            return spawn_blocking(move || namespace.socket(kind)).await?;
        }
        loop {
            if let Some(socket) = lock(spare).pop() {
                return Ok(socket);
            }
            let namespace = namespace();
            let sockets = spawn_blocking(move || namespace.sockets(kind)).await??;
            lock(spare).extend(sockets);
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
