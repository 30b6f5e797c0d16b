//! The routes between two namespaces. The test plays both nodes, with sockets from the keeper.

use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::{Duration, Instant};

use hosts::sockets::SocketKind;
use nodes::proxy::{FaultProxy, Stream, Toxic, ToxicKind};
use proxy::netns::{Keeper, Refusals};
use proxy::network::{LinkState, Network, Route};
use scenario::testbed::CutMode;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream, UdpSocket};
use tokio::time::{sleep, timeout};

use super::{CHAOS, is_forbidden};

/// The ports are in namespaces, so no other test has them. Each node uses its first port for TCP and UDP.
const PORTS: [[u16; 2]; 2] = [[20_000, 20_001], [20_010, 20_011]];
const WAIT_LIMIT: Duration = Duration::from_secs(60);

struct Pair {
    network: Network,
    proxy: FaultProxy,
    keeper: Keeper,
}

fn address(port: u16) -> SocketAddr {
    ([127, 0, 0, 1], port).into()
}

impl Pair {
    /// TCP has no proxies here. The proxies for UDP are called `to-0` and `to-1`.
    async fn new() -> Pair {
        let (keeper, proxy) = (Keeper::start(Path::new(CHAOS), 2).unwrap(), FaultProxy::embedded(1));
        let mut routes = Vec::new();
        for (to, ports) in PORTS.into_iter().enumerate() {
            let route = |port| Route::new(Some(1 - to), to, port);
            let (name, end) = (format!("to-{to}"), TcpListener::bind(address(0)).await.unwrap());
            let listen = proxy.create(&name, &end.local_addr().unwrap().to_string()).await;
            routes.extend(ports.map(route));
            routes.push(Route {
                proxy: Some((name, listen.unwrap())),
                tunnel_end: Some(end),
                ..route(ports[0])
            });
        }
        let network = Network::open(keeper.namespaces(), routes).unwrap();
        Pair { network, proxy, keeper }
    }

    fn listen(&self, node: usize, ip: &str, port: u16) -> io::Result<TcpListener> {
        listen(&self.keeper, node, (ip.parse::<IpAddr>().unwrap(), port).into())
    }

    async fn connect(&self, node: usize, port: u16) -> io::Result<TcpStream> {
        socket(&self.keeper, node, SocketKind::Tcp)?.connect(address(port)).await
    }

    /// A connection from node 0 to this listener of node 1: both ends.
    async fn connection(&self, listener: &TcpListener) -> (TcpStream, TcpStream) {
        self.network.refresh(1);
        let caller = self.connect(0, listener.local_addr().unwrap().port()).await.unwrap();
        (caller, in_time(listener.accept()).await.0)
    }

    fn bind_udp(&self, node: usize, port: u16) -> UdpSocket {
        let socket = self.keeper.namespaces()[node].socket(SocketKind::Udp).unwrap();
        let port = nix::sys::socket::SockaddrIn::new(0, 0, 0, 0, port);
        nix::sys::socket::bind(std::os::fd::AsRawFd::as_raw_fd(&socket), &port).unwrap();
        UdpSocket::from_std(socket.into()).unwrap()
    }
}

fn socket(keeper: &Keeper, node: usize, kind: SocketKind) -> io::Result<TcpSocket> {
    Ok(TcpSocket::from_std_stream(keeper.namespaces()[node].socket(kind)?.into()))
}

fn listen(keeper: &Keeper, node: usize, address: SocketAddr) -> io::Result<TcpListener> {
    let kind = if address.is_ipv4() { SocketKind::Tcp } else { SocketKind::Tcp6 };
    let socket = socket(keeper, node, kind)?;
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(16)
}

/// Other tests fork, so a dropped listener may stay open for a moment.
fn close(listener: TcpListener) {
    nix::sys::socket::shutdown(std::os::fd::AsRawFd::as_raw_fd(&listener), nix::sys::socket::Shutdown::Read)
        .unwrap();
}

async fn in_time<T>(task: impl Future<Output = io::Result<T>>) -> T {
    timeout(WAIT_LIMIT, task).await.unwrap().unwrap()
}

fn is_refused(connected: io::Result<TcpStream>) -> bool {
    connected.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused)
}

async fn is_reset(mut connection: TcpStream) -> bool {
    let read = timeout(WAIT_LIMIT, connection.read(&mut [0])).await.unwrap();
    read.is_err_and(|error| error.kind() == ErrorKind::ConnectionReset)
}

async fn receive(socket: &UdpSocket) -> (String, u16) {
    let mut buffer = [0; 64];
    let (length, from) = in_time(socket.recv_from(&mut buffer)).await;
    (String::from_utf8_lossy(&buffer[..length]).into_owned(), from.port())
}

#[tokio::test]
async fn a_port_is_open_exactly_while_the_node_listens_at_any_usual_address() {
    if is_forbidden() {
        return;
    }
    let (pair, port) = (Pair::new().await, PORTS[1][0]);
    for ip in ["127.0.0.1", "0.0.0.0", "::", "::1"] {
        assert!(is_refused(pair.connect(0, port).await), "before {ip}");
        match pair.listen(1, ip, port) {
            Ok(listener) => {
                pair.connection(&listener).await;
                close(listener);
            }
            Err(error) => assert!(ip.contains(':'), "only IPv6 may be missing: {error}"),
        }
        pair.network.refresh(1);
    }
}

/// No poll comes in between, except by chance.
#[tokio::test]
async fn a_port_is_open_for_whoever_hears_of_it() {
    if is_forbidden() {
        return;
    }
    let (pair, [first, second]) = (Pair::new().await, PORTS[1]);
    let (mut caller, mut callee) = pair.connection(&pair.listen(1, "127.0.0.1", first).unwrap()).await;
    for _ in 0..20 {
        let listener = pair.listen(1, "127.0.0.1", second).unwrap();
        callee.write_u8(1).await.unwrap();
        in_time(caller.read_u8()).await;
        pair.connect(0, second).await.unwrap();
        close(listener);
        pair.network.refresh(1);
    }
}

#[tokio::test]
async fn half_closed_connections_and_resets_pass() {
    if is_forbidden() {
        return;
    }
    let pair = Pair::new().await;
    let listener = pair.listen(1, "127.0.0.1", PORTS[1][0]).unwrap();
    let (mut caller, mut callee) = pair.connection(&listener).await;
    caller.write_all(b"request").await.unwrap();
    caller.shutdown().await.unwrap();
    let mut received = String::new();
    in_time(callee.read_to_string(&mut received)).await;
    callee.write_u8(7).await.unwrap();
    assert_eq!((&*received, in_time(caller.read_u8()).await), ("request", 7));
    for is_from_caller in [true, false] {
        let (caller, callee) = pair.connection(&listener).await;
        let (one, other) = if is_from_caller { (caller, callee) } else { (callee, caller) };
        one.set_zero_linger().unwrap();
        drop(one);
        assert!(is_reset(other).await);
    }
}

#[tokio::test]
async fn a_cut_link_hides_that_a_port_is_closed_and_a_refusing_one_that_it_is_open() {
    if is_forbidden() {
        return;
    }
    let (keeper, port) = (Keeper::start(Path::new(CHAOS), 2).unwrap(), PORTS[1][0]);
    let proxy = TcpListener::bind(address(0)).await.unwrap();
    let route = Route {
        proxy: Some(("link".to_owned(), proxy.local_addr().unwrap())),
        ..Route::new(Some(0), 1, port)
    };
    let network = Network::open(keeper.namespaces(), vec![route]).unwrap();
    let connect = || socket(&keeper, 0, SocketKind::Tcp).unwrap().connect(address(port));
    network.set_link_states(&|_| LinkState::Cut);
    let mut caller = connect().await.unwrap();
    assert!(timeout(Duration::from_millis(100), caller.read_u8()).await.is_err());
    network.set_link_states(&|_| LinkState::Connected);
    assert!(is_reset(caller).await);
    assert!(is_refused(connect().await));

    let _listener = listen(&keeper, 1, address(port)).unwrap();
    network.refresh(1);
    network.set_link_states(&|_| LinkState::Refusing);
    assert!(is_refused(connect().await));
    network.set_link_states(&|_| LinkState::Connected);
    let _caller = connect().await.unwrap();
    in_time(proxy.accept()).await;
}

#[tokio::test]
async fn datagrams_come_from_the_port_of_their_sender_and_get_replies() {
    if is_forbidden() {
        return;
    }
    let (pair, [[own, _], [port, _]]) = (Pair::new().await, PORTS);
    let callee = pair.bind_udp(1, port);
    // A declared port, an ephemeral one, and one that the callee has itself.
    let _taken = pair.bind_udp(1, 40_001);
    for (source, is_kept) in [(own, true), (40_000, true), (40_001, false)] {
        let caller = pair.bind_udp(0, source);
        caller.send_to(b"ping", address(port)).await.unwrap();
        let (text, seen) = receive(&callee).await;
        assert_eq!((&*text, seen == source), ("ping", is_kept));
        callee.send_to(b"pong", address(seen)).await.unwrap();
        assert_eq!(receive(&caller).await, ("pong".to_owned(), port));
    }
}

#[tokio::test]
async fn datagrams_meet_the_faults_of_their_link() {
    if is_forbidden() {
        return;
    }
    let (pair, [[own, _], [port, _]]) = (Pair::new().await, PORTS);
    let (caller, callee) = (pair.bind_udp(0, own), pair.bind_udp(1, port));
    let up = &[Stream::Upstream];
    pair.proxy.cut("to-1", CutMode::Drop, up).await.unwrap();
    caller.send_to(b"lost", address(port)).await.unwrap();
    callee.send_to(b"other way", address(own)).await.unwrap();
    assert_eq!(receive(&caller).await.0, "other way");
    let counters = async || pair.proxy.counters("to-1").await.unwrap().unwrap();
    let deadline = testkit::Deadline::start();
    while counters().await.upstream.dropped_bytes == 0 {
        sleep(deadline.pause("the datagram to be dropped", &())).await;
    }
    pair.proxy.reset("to-1").await.unwrap();
    let latency = ToxicKind::Latency { latency_ms: 100, jitter_ms: 0 };
    pair.proxy.add_toxic("to-1", Toxic::new(Stream::Upstream, latency)).await.unwrap();
    // Datagrams that are sent while the tunnel closes are lost.
    let (start, mut buffer) = (Instant::now(), [0; 4]);
    while callee.try_recv(&mut buffer).is_err() {
        caller.send_to(b"late", address(port)).await.unwrap();
        sleep(deadline.pause("a datagram to arrive", &())).await;
    }
    assert!(&buffer == b"late" && start.elapsed() >= Duration::from_millis(100));
}

#[tokio::test]
async fn attempts_at_undeclared_ports_are_seen() {
    if is_forbidden() {
        return;
    }
    let pair = Pair::new().await;
    let refusals = Refusals::watch(&pair.keeper.namespaces()[0]).unwrap();
    let _undeclared = pair.listen(1, "0.0.0.0", 7000).unwrap();
    assert!(is_refused(pair.connect(0, 7000).await));
    pair.bind_udp(0, 0).send_to(b"?", address(7001)).await.unwrap();
    let deadline = testkit::Deadline::start();
    while refusals.ports().len() < 2 {
        sleep(deadline.pause("both attempts", &refusals.ports())).await;
    }
    let seen: Vec<_> = refusals.ports().iter().map(|seen| (seen.port, seen.is_udp)).collect();
    assert_eq!(seen, [(7000, false), (7001, true)]);
}

#[tokio::test]
async fn tcp_timeouts_find_a_peer_behind_a_partition_and_healing_resets_the_other_connections() {
    if is_forbidden() {
        return;
    }
    let (keeper, proxy) = (Keeper::start(Path::new(CHAOS), 2).unwrap(), FaultProxy::embedded(1));
    let mut ports = stores::target::Ports::default();
    let port = ports.take(1).unwrap()[0];
    let link = proxy.create("link", &address(port).to_string()).await.unwrap();
    let route = |from, proxy| Route { proxy, ..Route::new(from, 1, port) };
    let routes = vec![route(Some(0), Some(("link".to_owned(), link))), route(None, None)];
    let network = Network::open(keeper.namespaces(), routes).unwrap();
    let pair = Pair { network, proxy, keeper };
    let listener = pair.listen(1, "127.0.0.1", port).unwrap();
    let (watchful, mut patient) = (pair.connection(&listener).await, pair.connection(&listener).await);
    pair.proxy.cut("link", CutMode::Drop, &Stream::BOTH).await.unwrap();
    let later = pair.connection(&listener).await;

    let (second, watchful) = (Duration::from_secs(1), [watchful.0, watchful.1, later.0]);
    for socket in watchful.iter().map(socket2::SockRef::from) {
        socket
            .set_tcp_keepalive(&socket2::TcpKeepalive::new().with_time(second).with_interval(second))
            .unwrap();
        socket.set_tcp_user_timeout(Some(second)).unwrap();
    }
    for mut socket in watchful {
        let read = timeout(WAIT_LIMIT, socket.read(&mut [0])).await.unwrap();
        assert_eq!(read.unwrap_err().kind(), ErrorKind::TimedOut);
    }

    in_time(patient.0.write_all(b"lost")).await;
    let deadline = testkit::Deadline::start();
    while let Some(counters) = pair.proxy.counters("link").await.unwrap()
        && counters.upstream.dropped_bytes != 4
    {
        sleep(deadline.pause("the bytes to be counted", &counters)).await;
    }
    pair.proxy.heal("link").await.unwrap();
    assert!(is_reset(patient.0).await && is_reset(patient.1).await);
    let (mut caller, mut callee) = pair.connection(&listener).await;
    in_time(caller.write_u8(7)).await;
    assert_eq!(in_time(callee.read_u8()).await, 7);
}

#[tokio::test]
async fn nodes_with_their_own_addresses_share_a_port_number_and_see_who_calls() {
    if is_forbidden() {
        return;
    }
    let keeper = Keeper::start_in(Some([127, 80, 0, 0].into()), Path::new(CHAOS), 2).unwrap();
    let (hosts, port) = ([0, 1].map(|node| keeper.namespaces()[node].host()), PORTS[0][0]);
    let mut routes = Vec::new();
    for to in [0, 1] {
        let route = || Route {
            entrance: (hosts[to], port).into(),
            source: hosts[1 - to],
            ..Route::new(Some(1 - to), to, port)
        };
        let tunnel_end = Some(TcpListener::bind(address(0)).await.unwrap());
        routes.extend([route(), Route { tunnel_end, ..route() }]);
    }
    let pair = Pair {
        network: Network::open(keeper.namespaces(), routes).unwrap(),
        proxy: FaultProxy::embedded(1),
        keeper,
    };
    let second = SocketAddr::from((hosts[1], port));
    let connect = || socket(&pair.keeper, 0, SocketKind::Tcp).unwrap().connect(second);
    let listen_everywhere = |node| listen(&pair.keeper, node, ([0; 4], port).into()).unwrap();
    let _own = listen_everywhere(0);
    assert!(is_refused(connect().await), "a node must not reach itself in place of its peer");
    pair.network.refresh(0);
    let listener = listen_everywhere(1);
    pair.network.refresh(1);
    let _caller = in_time(connect()).await;
    assert_eq!(in_time(listener.accept()).await.1.ip(), hosts[0]);

    let callee = pair.bind_udp(1, port);
    for caller in [pair.bind_udp(0, port), pair.bind_udp(0, 0)] {
        caller.send_to(b"?", second).await.unwrap();
        let (_, source) = in_time(callee.recv_from(&mut [0])).await;
        assert_eq!(source.ip(), hosts[0]);
        callee.send_to(b"!", source).await.unwrap();
        assert_eq!(in_time(caller.recv_from(&mut [0])).await.1, second);
    }
}
