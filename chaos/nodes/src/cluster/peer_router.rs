//! Routes connections between nodes to the right proxy if all nodes know a node by the same address.
//!
//! Some stores need one address for each node, because it is part of the replicated configuration. Then the address does not tell
//! which link a connection belongs to. A router listens on that address, finds out which node connects, and forwards the connection
//! to the proxy of that link:
//!
//! ```text
//!  n1 ──┐                   ┌──► proxy n1-n3 ──┐
//!       ├──► router of n3 ──┤                  ├──► n3
//!  n2 ──┘                   └──► proxy n2-n3 ──┘
//! ```
//!
//! The router preserves what the proxy does to a connection, in both directions: the order and timing of bytes, half-closed
//! connections, and resets. Only a refusal looks different: the connection is accepted and reset at once. The same happens to
//! connections from other processes.

use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};

use hosts::sockets;
use proxy::{accept_connections, join_connections};
use scenario::testbed::ClusterError;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinSet, spawn_blocking};

use crate::node::SharedPid;

/// Where to forward the connections of one node.
#[derive(Clone)]
pub(super) struct PeerRoute {
    pub(super) caller: SharedPid,
    pub(super) to: SocketAddr,
}

type PeerRoutes = Arc<Mutex<Vec<PeerRoute>>>;

/// The router in front of one node. It stops when dropped.
pub(super) struct PeerRouter {
    port: u16,
    routes: PeerRoutes,
    work: JoinSet<()>,
}

impl PeerRouter {
    /// Starts a router on `listener`.
    pub(super) fn new(listener: TcpListener, routes: Vec<PeerRoute>) -> Result<PeerRouter, ClusterError> {
        let port = listener.local_addr().map_err(ClusterError::NoDoor)?.port();
        let (routes, mut work) = (Arc::new(Mutex::new(routes)), JoinSet::new());
        let known = Arc::clone(&routes);
        let forward = move |caller, from| forward(caller, from, Arc::clone(&known));
        work.spawn(accept_connections(listener, forward));
        Ok(PeerRouter { port, routes, work })
    }

    /// Closes the listener and all connections. Returns the port that was used.
    pub(super) async fn close(mut self) -> u16 {
        self.work.shutdown().await;
        self.port
    }

    pub(super) fn add_route(&self, route: PeerRoute) {
        lock(&self.routes).push(route);
    }
}

fn lock(routes: &Mutex<Vec<PeerRoute>>) -> std::sync::MutexGuard<'_, Vec<PeerRoute>> {
    routes.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Forwards one connection until both directions have ended, or one side fails.
async fn forward(caller: TcpStream, from: SocketAddr, routes: PeerRoutes) {
    let callee = match find_upstream(&caller, from, routes).await {
        Some(to) => TcpStream::connect(to).await,
        None => Err(io::ErrorKind::NotFound.into()),
    };
    join_connections(caller, callee).await;
}

/// The address to which a connection is forwarded; `None` if it comes from no known node.
async fn find_upstream(caller: &TcpStream, from: SocketAddr, routes: PeerRoutes) -> Option<SocketAddr> {
    let dialled = caller.local_addr().ok()?;
    let routes = lock(&routes).clone();
    // Blocking: this reads the open files of all nodes.
    let found = spawn_blocking(move || {
        let nodes: Vec<Vec<i32>> = routes.iter().map(|route| route.caller.processes()).collect();
        sockets::connection_owner(from, dialled, &nodes).map(|node| routes[node].to)
    });
    let found = found.await.ok().flatten();
    if found.is_none() {
        tracing::debug!(%from, %dialled, "the connection comes from no known node, or is already closed");
    }
    found
}

#[cfg(test)]
mod tests {
    use std::process::Stdio;

    use nix::unistd::Pid;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::process::Command;

    use super::*;

    async fn listen() -> (TcpListener, SocketAddr) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        (listener, address)
    }

    fn route(process: Option<u32>, to: SocketAddr) -> PeerRoute {
        let caller = SharedPid::default();
        caller.set(process.map(|process| Pid::from_raw(process as i32)));
        PeerRoute { caller, to }
    }

    /// A router with a route for this process, its address, and the listener that it forwards to.
    async fn route_to_self() -> (PeerRouter, SocketAddr, TcpListener) {
        let (listener, address) = listen().await;
        let (upstream, to) = listen().await;
        let routes = vec![route(None, address), route(Some(std::process::id()), to)];
        (PeerRouter::new(listener, routes).unwrap(), address, upstream)
    }

    async fn is_reset(mut connection: TcpStream) -> bool {
        let read = connection.read(&mut [0]).await;
        read.is_err_and(|error| error.kind() == std::io::ErrorKind::ConnectionReset)
    }

    /// Several processes connect to the same address at the same time.
    #[tokio::test]
    async fn each_process_gets_its_own_route() {
        let (listener, address) = listen().await;
        let script = "exec 3<>/dev/tcp/127.0.0.1/$0; cat <&3";
        let mut routes = Vec::new();
        let mut clients = Vec::new();
        for number in 0..3 {
            let (upstream, to) = listen().await;
            let client = Command::new("bash")
                .args(["-c", script, &address.port().to_string()])
                .stdout(Stdio::piped())
                .kill_on_drop(true)
                .spawn()
                .unwrap();
            routes.push(route(client.id(), to));
            clients.push(client);
            tokio::spawn(async move {
                let (mut connection, _) = upstream.accept().await.unwrap();
                connection.write_all(format!("route {number}").as_bytes()).await.unwrap();
            });
        }
        let _router = PeerRouter::new(listener, routes).unwrap();
        for (number, client) in clients.into_iter().enumerate() {
            let received = client.wait_with_output().await.unwrap().stdout;
            assert_eq!(String::from_utf8(received).unwrap(), format!("route {number}"));
        }
        let stranger = TcpStream::connect(address).await.unwrap();
        assert!(is_reset(stranger).await, "this process has no route");
    }

    #[tokio::test]
    async fn half_closed_connections_stay_open() {
        let (_router, address, upstream) = route_to_self().await;
        let mut caller = TcpStream::connect(address).await.unwrap();
        let request = vec![7; 1_000_000];
        let client = async {
            caller.write_all(&request).await.unwrap();
            caller.shutdown().await.unwrap();
            let mut answer = Vec::new();
            caller.read_to_end(&mut answer).await.unwrap();
            answer
        };
        let server = async {
            let (mut callee, _) = upstream.accept().await.unwrap();
            let mut received = Vec::new();
            callee.read_to_end(&mut received).await.unwrap();
            callee.write_all(b"all of it").await.unwrap();
            received
        };
        let (answer, received) = tokio::join!(client, server);
        assert_eq!((answer.as_slice(), received == request), (&b"all of it"[..], true));
    }

    #[tokio::test]
    async fn a_reset_is_forwarded_in_both_directions() {
        let (_router, address, upstream) = route_to_self().await;
        let caller = TcpStream::connect(address).await.unwrap();
        let (callee, _) = upstream.accept().await.unwrap();
        callee.set_zero_linger().unwrap();
        drop(callee);
        assert!(is_reset(caller).await);

        let caller = TcpStream::connect(address).await.unwrap();
        let (callee, _) = upstream.accept().await.unwrap();
        caller.set_zero_linger().unwrap();
        drop(caller);
        assert!(is_reset(callee).await);

        drop(upstream);
        let refused = TcpStream::connect(address).await.unwrap();
        assert!(is_reset(refused).await, "nothing listens there any more");
    }
}
