//! Finds the process that listens on ports of this host: from `/proc/net/tcp` to the sockets, and from there to the process that has
//! them open.

use std::collections::BTreeSet;
use std::fs;
use std::net::{IpAddr, Ipv4Addr, SocketAddrV4};

use hosts::proc::all_processes;
use hosts::sockets::{Socket, open_sockets, tcp_sockets};

/// Programs that listen on a published port in place of a container.
const PUBLISHERS: [&str; 8] = [
    "docker-proxy",
    "dockerd",
    "conmon",
    "rootlesskit",
    "rootlessport",
    "slirp4netns",
    "pasta",
    "pasta.avx2",
];
/// Other programs that only pass connections on to a store.
const FORWARDERS: [&str; 8] =
    ["haproxy", "envoy", "socat", "stunnel", "stunnel4", "pgbouncer", "proxysql", "maxscale"];

/// A process that listens on one or more ports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Listener {
    pub(super) pid: i32,
    /// Where to connect on this host, for each of the ports.
    pub(super) addresses: Vec<SocketAddrV4>,
}

impl Listener {
    /// The process that listens on all these ports. This reads the open files of every process.
    pub(super) fn find(ports: &[u16]) -> Result<Listener, ListenerError> {
        let sockets = listening_sockets(ports)?;
        let owners = owners(&sockets);
        let has_all = |owner: &&Owner| ports.iter().all(|port| owner.listens_on(*port));
        let Some(owner) = owners.iter().find(has_all) else {
            return Err(no_common_owner(ports, &owners));
        };
        check_is_store(&name_of(owner.pid), ports)?;
        Ok(Listener { pid: owner.pid, addresses: addresses(&owner.sockets, ports)? })
    }
}

/// Where to connect on this host for each of the ports, even if the process that listens there is in another container.
pub(super) fn listening_addresses(ports: &[u16]) -> Result<Vec<SocketAddrV4>, ListenerError> {
    let sockets = listening_sockets(ports)?;
    addresses(&sockets.iter().collect::<Vec<_>>(), ports)
}

/// The inode of a socket that listens on this port. A later socket has a different inode.
pub(super) fn listening_socket(port: u16) -> Option<u64> {
    let sockets = listening_sockets(&[port]).ok()?;
    sockets.iter().map(|socket| socket.inode).min()
}

/// The other hosts to which the process that listens on this port has connections at the same port.
pub(crate) fn hosts_connected_at(port: u16) -> BTreeSet<IpAddr> {
    let mut connections = tcp_sockets(Socket::ESTABLISHED);
    // Clients here may use another store at this port.
    match Listener::find(&[port]) {
        Ok(store) => {
            let own: BTreeSet<u64> = open_sockets(store.pid).collect();
            connections.retain(|socket| own.contains(&socket.inode));
        }
        Err(ListenerError::Closed { .. }) => connections.clear(),
        Err(_) => {}
    }
    other_hosts(&connections, port)
}

fn other_hosts(connections: &[Socket], port: u16) -> BTreeSet<IpAddr> {
    // Callers from elsewhere may happen to have the same port at their end.
    let outgoing = connections.iter().filter(|socket| socket.local.port() != port);
    let to_port = outgoing.filter(|socket| socket.remote.port() == port);
    // Connections within this host have the same address at both ends.
    let to_others = to_port.filter(|socket| socket.remote.ip() != socket.local.ip());
    let others = to_others.map(|socket| socket.remote.ip().to_canonical());
    others.filter(|address| !address.is_loopback()).collect()
}

/// The sockets that listen on these ports. An error if there is none for one of them.
fn listening_sockets(ports: &[u16]) -> Result<Vec<Socket>, ListenerError> {
    let mut sockets = tcp_sockets(Socket::LISTENING);
    sockets.retain(|socket| ports.contains(&socket.local.port()));
    let is_closed = |port: &&u16| !sockets.iter().any(|socket| socket.local.port() == **port);
    match ports.iter().find(is_closed) {
        Some(&port) => Err(ListenerError::Closed { port }),
        None => Ok(sockets),
    }
}

/// A process with the wanted sockets that it has open.
#[derive(Debug)]
struct Owner<'a> {
    pid: i32,
    sockets: Vec<&'a Socket>,
}

/// All processes that have some of these sockets open. An init process that has opened them for a service comes last.
fn owners(sockets: &[Socket]) -> Vec<Owner<'_>> {
    let owners = all_processes().into_iter().map(|pid| {
        let open: BTreeSet<u64> = open_sockets(pid).collect();
        let sockets = sockets.iter().filter(|socket| open.contains(&socket.inode));
        Owner { pid, sockets: sockets.collect() }
    });
    owners.filter(|owner| !owner.sockets.is_empty()).collect()
}

impl Owner<'_> {
    fn listens_on(&self, port: u16) -> bool {
        self.sockets.iter().any(|socket| socket.local.port() == port)
    }
}

/// Where to connect to each of these ports, on which some of the sockets listen.
fn addresses(sockets: &[&Socket], ports: &[u16]) -> Result<Vec<SocketAddrV4>, ListenerError> {
    ports.iter().map(|port| address(sockets, *port)).collect()
}

fn address(sockets: &[&Socket], port: u16) -> Result<SocketAddrV4, ListenerError> {
    let on_port = sockets.iter().filter(|socket| socket.local.port() == port);
    let listening: Vec<IpAddr> = on_port.map(|socket| socket.local.ip()).collect();
    let usable = listening.iter().filter_map(|ip| {
        let address = ipv4_for(*ip)?;
        // A socket for IPv6 that listens beside one for IPv4 may accept nothing else.
        Some((ip.is_ipv6(), !address.is_loopback(), address))
    });
    match usable.min() {
        Some((_, _, address)) => Ok(SocketAddrV4::new(address, port)),
        None => Err(ListenerError::OnlyIpv6 { port, listening }),
    }
}

/// The IPv4 address at which this host reaches a socket that listens at `ip`.
fn ipv4_for(ip: IpAddr) -> Option<Ipv4Addr> {
    match ip.to_canonical() {
        ip if ip.is_unspecified() => Some(Ipv4Addr::LOCALHOST),
        IpAddr::V4(ip) => Some(ip),
        IpAddr::V6(_) => None,
    }
}

fn name_of(pid: i32) -> String {
    let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
    name.trim_end().to_owned()
}

/// An error if the program with this name, which listens on these ports, stands in front of the store: faults would hit the wrong process.
fn check_is_store(name: &str, ports: &[u16]) -> Result<(), ListenerError> {
    let (program, port) = (name.to_owned(), ports.first().copied().unwrap_or_default());
    if PUBLISHERS.contains(&name) {
        Err(ListenerError::InContainer { program, port })
    } else if FORWARDERS.contains(&name) {
        Err(ListenerError::Forwarded { program, port })
    } else {
        Ok(())
    }
}

/// Why no process has all these ports.
fn no_common_owner(ports: &[u16], owners: &[Owner<'_>]) -> ListenerError {
    let mut found = Vec::new();
    for &port in ports {
        let Some(owner) = owners.iter().find(|owner| owner.listens_on(port)) else {
            return ListenerError::Hidden { port };
        };
        let name = name_of(owner.pid);
        if let Err(error) = check_is_store(&name, &[port]) {
            return error;
        }
        found.push(format!("{port} of `{name}` ({})", owner.pid));
    }
    ListenerError::Several { found: found.join(", ") }
}

/// Why no store can be tested at some ports.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ListenerError {
    #[error(
        "nothing listens on port {port} here; start the store, name the right one with --target, or correct `ports:` in \
         the file given with --on; a store in a container on an SSH host needs `--network host`"
    )]
    Closed { port: u16 },
    #[error(
        "the store runs in a container, for which `{program}` listens on port {port}, so faults would miss it; start the container \
         with `--network host`, or test containers of one machine there, with `containers: {{ running: [NAMES] }}`"
    )]
    InContainer { program: String, port: u16 },
    #[error(
        "port {port} belongs to `{program}`, so faults would miss the store behind it; name the ports of the store itself with \
         `ports:` in the file given with --on"
    )]
    Forwarded { program: String, port: u16 },
    #[error(
        "this user cannot see which process listens on port {port}; log in as root, or add `sudo: true` to the file given \
         with --on"
    )]
    Hidden { port: u16 },
    #[error(
        "the ports belong to different processes: {found}; name those of the store itself with `ports:` in the file \
         given with --on"
    )]
    Several { found: String },
    #[error(
        "the store listens on port {port} only at {listening:?}; let it listen at an IPv4 address as well, or name \
         another port with `ports:` in the file given with --on"
    )]
    OnlyIpv6 { port: u16, listening: Vec<IpAddr> },
}

#[cfg(test)]
mod tests {
    use std::net::{SocketAddr, TcpListener, TcpStream};
    use std::os::fd::OwnedFd;
    use std::process::{Command, Stdio};

    use super::*;

    fn listen(address: &str) -> (TcpListener, u16) {
        let listener = TcpListener::bind(address).unwrap();
        let port = listener.local_addr().unwrap().port();
        (listener, port)
    }

    /// Children forked by other tests hold this test's sockets for a moment, until they call `exec`. So this
    /// retries until the result is the expected one, or the deadline passes.
    fn find(ports: &[u16], is_expected: impl Fn(&Result<Listener, ListenerError>) -> bool) -> String {
        testkit::eventually("the expected listener", || {
            let found = Listener::find(ports);
            if is_expected(&found) { Ok(format!("{found:?}")) } else { Err(format!("{found:?}")) }
        })
    }

    fn find_process(pid: u32, ports: &[u16]) -> String {
        find(ports, |found| found.as_ref().is_ok_and(|found| found.pid == pid as i32))
    }

    #[test]
    fn a_process_is_found_by_its_ports() {
        let ((_one, first), (other, second)) = (listen("127.0.0.1:0"), listen("0.0.0.0:0"));
        let here = |port| SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        let expected =
            Listener { pid: std::process::id() as i32, addresses: vec![here(second), here(first)] };
        let found = find_process(std::process::id(), &[second, first]);
        assert_eq!(found, format!("Ok({expected:?})"));
        // Both ends of a connection outlive the listener, and do not count as listeners.
        let _caller = TcpStream::connect(here(second)).unwrap();
        let _connection = other.accept().unwrap();
        drop(other);
        let found = find(&[first, second], Result::is_err);
        assert_eq!(found, format!("Err(Closed {{ port: {second} }})"));
    }

    #[test]
    fn a_process_out_of_sight_has_addresses_and_a_socket_that_no_later_one_has() {
        let (listener, port) = listen("127.0.0.1:0");
        let here = SocketAddrV4::new(Ipv4Addr::LOCALHOST, port);
        assert_eq!(listening_addresses(&[port]).unwrap(), [here]);
        let socket = listening_socket(port);
        assert!(socket.is_some() && socket == listening_socket(port));
        // The socket stays open until every child that other tests fork meanwhile has called `exec`.
        drop(listener);
        testkit::eventually("the socket to close", || {
            (listening_socket(port) != socket).then_some(()).ok_or(socket)
        });
    }

    #[test]
    fn ports_of_different_processes_are_refused() {
        let ((_own, own_port), (inherited, port)) = (listen("127.0.0.1:0"), listen("127.0.0.1:0"));
        // The child inherits the listening socket as its standard input.
        let mut child =
            Command::new("sleep").arg("60").stdin(Stdio::from(OwnedFd::from(inherited))).spawn().unwrap();
        let pid = child.id();
        let alone = find_process(pid, &[port]);
        let both = find(&[own_port, port], Result::is_err);
        child.kill().unwrap();
        child.wait().unwrap();
        assert!(alone.contains(&format!("pid: {pid}")), "{alone}");
        assert!(both.contains(&format!("{port} of `sleep` ({pid})")), "{both}");
    }

    #[test]
    fn a_program_in_front_of_the_store_is_not_taken_for_it() {
        let error = |name| check_is_store(name, &[2379]).unwrap_err().to_string();
        assert!(error("docker-proxy").starts_with("the store runs in a container, for which `docker-proxy`"));
        assert!(error("pgbouncer").starts_with("port 2379 belongs to `pgbouncer`"));
        check_is_store("etcd", &[2379]).unwrap();
    }

    #[test]
    fn only_listeners_for_ipv4_are_usable() {
        let usable = |ip: &str| ipv4_for(ip.parse().unwrap()).map(|ip| ip.to_string());
        for (ip, expected) in [
            ("0.0.0.0", Some("127.0.0.1")),
            ("::", Some("127.0.0.1")),
            ("10.9.0.2", Some("10.9.0.2")),
            ("::ffff:10.9.0.2", Some("10.9.0.2")),
            ("::1", None),
            ("2001:db8::1", None),
        ] {
            assert_eq!(usable(ip).as_deref(), expected, "{ip}");
        }
    }

    #[test]
    fn a_store_without_ipv4_is_told_where_it_listens() {
        let socket = |ip: &str| Socket {
            local: SocketAddr::new(ip.parse().unwrap(), 2380),
            remote: ([0, 0, 0, 0], 0).into(),
            state: Socket::LISTENING,
            inode: 1,
        };
        let error = address(&[&socket("2001:db8::1")], 2380).unwrap_err().to_string();
        assert!(error.contains("port 2380") && error.contains("2001:db8::1"), "{error}");
        let both = [&socket("::"), &socket("10.9.0.2")];
        assert_eq!(address(&both, 2380).unwrap().to_string(), "10.9.0.2:2380");
    }

    #[test]
    fn connections_within_this_host_lead_to_no_other() {
        let connection = |local: &str, remote: &str| Socket {
            local: local.parse().unwrap(),
            remote: remote.parse().unwrap(),
            state: Socket::ESTABLISHED,
            inode: 1,
        };
        let connections = [
            connection("10.9.0.1:40000", "10.9.0.1:2380"),
            connection("10.9.0.1:40001", "127.0.0.1:2380"),
            connection("10.9.0.1:40002", "10.9.0.2:2379"),
            connection("10.9.0.1:2380", "10.9.0.3:40003"),
            connection("10.9.0.1:2380", "10.9.0.5:2380"),
            connection("[::ffff:10.9.0.1]:40004", "[::ffff:10.9.0.4]:2380"),
        ];
        let expected = BTreeSet::from([IpAddr::from([10, 9, 0, 4])]);
        assert_eq!(other_hosts(&connections, 2380), expected);
    }
}
