//! Makes a single request through a link.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::time::Duration;

use scenario::store::{ProbeConnection, Protocol};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::cluster::{Cluster, Link, SharedPid};

/// Invalid in every supported protocol, so that the node closes the connection.
/// Redis takes the first line for an unknown command, and only closes at the malformed array after it.
const GARBAGE: &[u8] = b"not a valid request\r\n\r\n*?\r\n\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0";
/// The most round trips to another host that a probe may need, on top of the time that it takes without any
/// distance.
const ROUND_TRIPS_MAX: u32 = 20;
/// The least time to wait for another host to refuse a connection.
const REFUSAL_TIMEOUT_MIN: Duration = Duration::from_millis(200);

pub(super) struct ProbedLink {
    pub(super) name: String,
    pub(super) address: SocketAddr,
    pub(super) protocol: Protocol,
    /// The TLS and the login of the clients.
    pub(super) security: stores::wire::Security,
    /// The time for a request to the farthest host at the link's ends, if the nodes run on other hosts.
    pub(super) round_trip: Option<Duration>,
    /// Whether the proxy is on another host. An agent forwards the connections: they are accepted here, and reset a
    /// little later if the proxy refuses them.
    pub(super) is_forwarded: bool,
    /// The processes at both ends, and their ids when this was created.
    pub(super) endpoints: Vec<(SharedPid, Option<i32>)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProbeKind {
    /// A request of at least this many bytes.
    Request(usize),
    /// Garbage, on which the node closes the connection.
    Garbage,
    /// Only a connection, without a request.
    Connect,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum ProbeResult {
    /// A response, or the regular close of the connection, after this time.
    Success(Duration),
    Timeout,
    /// The connection was reset after this time.
    Reset(Duration),
    /// Any other error.
    Failure(String),
}

impl ProbedLink {
    /// `None` if the port behind the link does not respond to probes.
    pub(super) fn through(link: &Link, cluster: &Cluster) -> Option<ProbedLink> {
        let endpoints = link.from.into_iter().chain([link.to]);
        let endpoints = endpoints.map(|node| cluster.nodes()[node].shared_pid());
        Some(ProbedLink {
            name: link.name.clone(),
            address: link.address,
            protocol: cluster.protocol(link)?,
            security: stores::store::as_client(cluster.security()),
            round_trip: cluster.round_trip(link),
            is_forwarded: cluster.has_distant_proxy(link),
            endpoints: endpoints.map(|end| (end.clone(), end.get().map(|pid| pid.as_raw()))).collect(),
        })
    }

    /// Whether the processes at both ends are still the same and are running.
    pub(super) fn is_alive(&self) -> bool {
        self.endpoints.iter().all(|(end, pid)| {
            let now = end.get().map(|pid| pid.as_raw());
            now == *pid && now.is_some() && !end.is_stopped()
        })
    }

    /// Makes the request on a new connection. `limit` is for nodes on this machine; those on other hosts get more
    /// time.
    pub(super) async fn ask(&self, kind: ProbeKind, limit: Duration) -> ProbeResult {
        let asked = async {
            match kind {
                ProbeKind::Request(bytes) => self.request(bytes).await,
                ProbeKind::Garbage => self.wait_for_close().await,
                ProbeKind::Connect => self.connect().await,
            }
        };
        let limit = limit + self.extra_time(kind);
        timeout(limit, asked).await.unwrap_or(ProbeResult::Timeout)
    }

    /// The time that a probe may need in addition because of the round trips to other hosts.
    fn extra_time(&self, kind: ProbeKind) -> Duration {
        let distance = self.round_trip.unwrap_or_default() * ROUND_TRIPS_MAX;
        match kind {
            ProbeKind::Connect if self.is_forwarded => distance.max(REFUSAL_TIMEOUT_MIN),
            _ => distance,
        }
    }

    /// Measures a request on a connection that is already open.
    async fn request(&self, bytes: usize) -> ProbeResult {
        let asked = async {
            let mut connection =
                ProbeConnection::open(self.protocol, &self.address.to_string(), &self.security).await?;
            let start = Instant::now();
            connection.request(bytes).await?;
            Ok(start.elapsed())
        };
        asked.await.map_or_else(ProbeResult::Failure, ProbeResult::Success)
    }

    async fn connect(&self) -> ProbeResult {
        let start = Instant::now();
        let connected = TcpStream::connect(self.address).await;
        let took = start.elapsed();
        match connected {
            Ok(connection) if self.is_reset_soon(&connection).await => {
                ProbeResult::Failure("Connection refused".to_owned())
            }
            Ok(_) => ProbeResult::Success(took),
            Err(error) => ProbeResult::Failure(error.to_string()),
        }
    }

    /// Whether the proxy on another host refuses a connection that was accepted here.
    async fn is_reset_soon(&self, connection: &TcpStream) -> bool {
        if !self.is_forwarded {
            return false;
        }
        let limit = self.extra_time(ProbeKind::Connect);
        let ended = timeout(limit, connection.peek(&mut [0])).await;
        ended.is_ok_and(|received| received.is_err())
    }

    /// Sends garbage and measures the time until the connection is closed.
    async fn wait_for_close(&self) -> ProbeResult {
        let start = Instant::now();
        let ended = async {
            let mut stream = TcpStream::connect(self.address).await?;
            stream.write_all(GARBAGE).await?;
            let mut buffer = [0; 1024];
            while stream.read(&mut buffer).await? > 0 {}
            Ok::<_, std::io::Error>(())
        };
        match ended.await {
            Ok(()) => ProbeResult::Success(start.elapsed()),
            Err(error) if error.kind() == ErrorKind::ConnectionReset => ProbeResult::Reset(start.elapsed()),
            Err(error) => ProbeResult::Failure(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    const WAIT_LIMIT: Duration = Duration::from_secs(60);

    /// The listener stands for the agent that forwards connections to the proxy.
    #[tokio::test]
    async fn a_connection_to_another_host_is_refused_if_a_reset_follows() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let link = |round_trip| ProbedLink {
            name: "n1-n2".to_owned(),
            address: listener.local_addr().unwrap(),
            protocol: Protocol::KeyValue,
            security: stores::wire::Security::default(),
            round_trip: Some(round_trip),
            is_forwarded: true,
            endpoints: Vec::new(),
        };
        let accept = async || listener.accept().await.unwrap().0;

        let (near, start) = (link(Duration::from_millis(1)), Instant::now());
        let (asked, _open) = tokio::join!(near.ask(ProbeKind::Connect, WAIT_LIMIT), accept());
        let ProbeResult::Success(took) = asked else { panic!("{asked:?}") };
        let waited = start.elapsed() - took;
        assert!(waited >= REFUSAL_TIMEOUT_MIN, "the wait for a reset does not count");

        // The round trip is so long that even a busy machine is in time with the reset.
        let far = link(WAIT_LIMIT / ROUND_TRIPS_MAX);
        let refuse = async { accept().await.set_zero_linger().unwrap() };
        let (asked, ()) = tokio::join!(far.ask(ProbeKind::Connect, WAIT_LIMIT), refuse);
        assert!(matches!(asked, ProbeResult::Failure(_)), "{asked:?}");
    }
}
