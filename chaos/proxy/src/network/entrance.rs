//! The listeners at the address of one TCP port of a node, in another namespace or on the machine.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::sync::{Arc, Mutex};

use hosts::sockets::SocketKind;
use rustix::net::{Shutdown, bind, listen, shutdown, sockopt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::ports::{PortCheckingStream, PortFilter};
use super::{LinkState, Route, Shared, lock, packet_loss};
use crate::relay::{accept, join};

/// Connections that may wait to be accepted.
const ACCEPT_BACKLOG: i32 = 1024;

#[derive(Debug)]
pub(super) struct Entrance {
    pub(super) route: Route,
    pub(super) state: watch::Sender<LinkState>,
    /// The listener at the entrance. For 127.0.0.1, there is also one at `::1` if the system has IPv6: `localhost` may mean either.
    listeners: Mutex<Vec<Listener>>,
}

/// A socket that starts and stops listening without the keeper, and so without waiting.
#[derive(Debug)]
struct Listener {
    socket: OwnedFd,
    address: SocketAddr,
    /// The socket is bound when it first listens: until then, a command that prepares the node may use the port on the machine.
    is_bound: bool,
    /// The accept task, while the socket listens.
    accepting: Option<AbortHandle>,
}

impl Entrance {
    /// An entrance that does not listen yet. `create` makes a socket where the route begins.
    pub(super) fn new(
        route: Route,
        create: &dyn Fn(SocketKind) -> io::Result<OwnedFd>,
    ) -> io::Result<Entrance> {
        let listener = |kind, address| {
            let socket = create(kind)?;
            sockopt::set_socket_reuseaddr(&socket, true)?;
            io::Result::Ok(Listener { socket, address, is_bound: false, accepting: None })
        };
        let mut listeners = vec![listener(SocketKind::Tcp, route.entrance)?];
        if route.entrance.ip() == Ipv4Addr::LOCALHOST {
            listeners.extend(listener(SocketKind::Tcp6, (Ipv6Addr::LOCALHOST, route.port).into()));
        }
        Ok(Entrance {
            route,
            state: watch::Sender::new(LinkState::Connected),
            listeners: Mutex::new(listeners),
        })
    }

    /// Stops listening. Open connections stay.
    pub(super) fn close(&self) {
        for listener in lock(&self.listeners).iter_mut() {
            if let Some(task) = listener.accepting.take() {
                task.abort();
                // This only fails if the socket does not listen.
                let _ = shutdown(&listener.socket, Shutdown::Read);
            }
        }
    }
}

impl Listener {
    fn listen(&mut self) -> io::Result<TcpListener> {
        if !self.is_bound {
            bind(&self.socket, &self.address)?;
            self.is_bound = true;
        }
        // The runtime takes a socket that was shut down for closed forever, so it gets another handle each time.
        let handle = self.socket.try_clone()?;
        listen(&self.socket, ACCEPT_BACKLOG)?;
        TcpListener::from_std(handle.into())
    }
}

impl Shared {
    /// Makes an entrance listen or not, as its link and its port demand.
    pub(super) fn update_entrance(self: &Arc<Self>, number: usize) {
        let entrance = &self.entrances[number];
        let is_open = match *entrance.state.borrow() {
            LinkState::Connected => self.destination(&entrance.route).is_some(),
            LinkState::Cut => true,
            LinkState::Refusing => false,
        };
        if !is_open {
            return entrance.close();
        }
        let mut listeners = lock(&entrance.listeners);
        for listener in listeners.iter_mut().filter(|listener| listener.accepting.is_none()) {
            match listener.listen() {
                Ok(socket) => listener.accepting = self.spawn(serve(Arc::clone(self), number, socket)),
                // IPv6 may be switched off.
                Err(_) if listener.address.is_ipv6() => {}
                Err(error) => self.record_failure("listen in place of", entrance.route.port, &error),
            }
        }
    }

    /// Connects to the next hop of a route: its proxy, or else its node.
    async fn connect(self: &Arc<Self>, entrance: &Entrance) -> io::Result<PortCheckingStream> {
        let route = &entrance.route;
        self.refresh(route.to, PortFilter::All);
        if self.destination(route).is_none() {
            // The proxy would close the connection at once.
            let mut state = entrance.state.subscribe();
            let _ = state.wait_for(|state| *state != LinkState::Cut).await;
        }
        let address = self.destination(route).ok_or(io::ErrorKind::ConnectionRefused)?;
        let (stream, node) = match &route.proxy {
            Some((_, proxy)) => (TcpStream::connect(proxy).await?, None),
            None if route.source != Ipv4Addr::LOCALHOST => {
                let socket =
                    TcpSocket::from_std_stream(self.outside_socket(route.to, SocketKind::Tcp).await?.into());
                // An entrance may need the same port later.
                socket.set_reuseaddr(true)?;
                socket.bind((route.source, 0).into())?;
                (socket.connect(address).await?, Some(route.to))
            }
            None => {
                let kind = if address.is_ipv4() { SocketKind::Tcp } else { SocketKind::Tcp6 };
                let socket = TcpSocket::from_std_stream(self.socket(route.to, kind).await?.into());
                (socket.connect(address).await?, Some(route.to))
            }
        };
        let network = Arc::clone(self);
        Ok(PortCheckingStream { stream, network, node })
    }
}

async fn serve(network: Arc<Shared>, number: usize, listener: TcpListener) {
    loop {
        let (caller, _) = accept(&listener).await;
        network.spawn(forward(Arc::clone(&network), number, caller));
    }
}

async fn forward(network: Arc<Shared>, number: usize, stream: TcpStream) {
    let entrance = &network.entrances[number];
    let node = entrance.route.from;
    // The connection itself may tell the callee to connect back.
    if let Some(node) = node {
        network.refresh(node, PortFilter::Closed);
    }
    let callee = network.connect(entrance).await;
    let callee = callee.inspect_err(|error| network.record_failure("connect to", entrance.route.port, error));
    let mut caller = PortCheckingStream { stream, network, node };
    match callee {
        Ok(callee) => packet_loss::relay(caller, callee).await,
        Err(error) => join(&mut caller, Err(error)).await,
    }
}
