//! Requests without side effects, to find out whether and how fast a node responds.

use std::time::Duration;

use proto::raft::key_value_service_client::KeyValueServiceClient;
use proto::raft::{GetClusterStatusRequest, PutRequest};
use tokio::task::JoinSet;
use tokio::time::{interval, timeout};
use tonic::transport::{Channel, Endpoint};

use super::http::Http;
use super::{Attempt, SAMPLE_TIMEOUT};
use crate::wire::Security;

/// Some stores refuse larger requests.
const REQUEST_BYTES_MAX: usize = 500_000;
/// How long a node that has been started may take for a response. That includes the delays of this program, which may be overloaded.
const FIRST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// How to probe a port of a node.
#[derive(Debug, Clone, Copy)]
pub enum Protocol {
    /// gRPC with `KeyValueService`.
    KeyValue,
    /// HTTP, with the path of a page that always exists, such as `/version`.
    Http(&'static str),
    /// A protocol that only this store speaks. The function connects to an address: see `pingable`.
    Own(for<'a> fn(&'a str, &'a Security) -> Attempt<'a, Box<dyn Ping>>),
}

/// A connection on which a node responds to requests that change nothing. After an error, it is not used again.
pub trait Ping: Send {
    /// Sends a request of at least `bytes` and waits for the response. The node must need the whole request for it, but no quorum.
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()>;
}

/// For [`Protocol::Own`], as in `Protocol::Own(|address, security| pingable(Connection::open(address, security)))`.
pub(crate) fn pingable<'a, C: Ping + 'static>(
    opened: impl Future<Output = Result<C, String>> + Send + 'a,
) -> Attempt<'a, Box<dyn Ping>> {
    Box::pin(async move {
        let connection: Box<dyn Ping> = Box::new(opened.await?);
        Ok(connection)
    })
}

/// An open connection for probes.
pub struct ProbeConnection(Box<dyn Ping>);

impl ProbeConnection {
    /// Connects and makes one request, so that later requests are not delayed by the handshake.
    pub async fn open(
        protocol: Protocol,
        address: &str,
        security: &Security,
    ) -> Result<ProbeConnection, String> {
        let opened: Box<dyn Ping> = match protocol {
            Protocol::KeyValue => {
                let channel = channel(address).connect().await;
                let channel = channel.map_err(|error| format!("{error:?}"))?;
                Box::new(KeyValueServiceClient::new(channel))
            }
            Protocol::Http(path) => {
                let http = Http::open(address).await?;
                Box::new(Page { http, path })
            }
            Protocol::Own(open) => open(address, security).await?,
        };
        let mut connection = ProbeConnection(opened);
        connection.request(0).await?;
        Ok(connection)
    }

    /// Waits until a node that has been started responds, even if slowly. While no connection has an outcome, further ones are opened beside
    /// it, since a starting node may never serve one that it has accepted too early.
    pub async fn first_response(protocol: Protocol, address: &str) -> Result<(), String> {
        let (mut probes, mut turns) = (JoinSet::new(), interval(SAMPLE_TIMEOUT));
        let first_outcome = async {
            loop {
                tokio::select! {
                    Some(outcome) = probes.join_next() => return outcome.map_err(|panic| panic.to_string())?,
                    _ = turns.tick() => {}
                }
                let address = address.to_owned();
                probes.spawn(async move {
                    ProbeConnection::open(protocol, &address, &Security::default()).await.map(drop)
                });
            }
        };
        let outcome = timeout(FIRST_RESPONSE_TIMEOUT, first_outcome).await;
        outcome.map_err(|_| "no response".to_owned())?
    }

    /// Sends at least `bytes`, in several requests if necessary, and waits for the responses.
    pub async fn request(&mut self, bytes: usize) -> Result<(), String> {
        let mut remaining = bytes;
        loop {
            let size = remaining.min(REQUEST_BYTES_MAX);
            self.0.ping(size).await?;
            remaining -= size;
            if remaining == 0 {
                return Ok(());
            }
        }
    }
}

impl Ping for KeyValueServiceClient<Channel> {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move {
            if bytes == 0 {
                let answer = self.get_cluster_status(GetClusterStatusRequest {}).await;
                return answer.map(drop).map_err(|status| status.to_string());
            }
            // The empty key makes the node refuse the write.
            let put = PutRequest { key: String::new(), value: "x".repeat(bytes), ..PutRequest::default() };
            match self.put(put).await {
                Err(status) if status.code() == tonic::Code::InvalidArgument => Ok(()),
                Err(status) => Err(status.to_string()),
                Ok(_) => Err("the node accepted a write with an empty key".to_owned()),
            }
        })
    }
}

/// A page, on an open connection.
struct Page {
    http: Http,
    path: &'static str,
}

impl Ping for Page {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move { self.http.get(self.path, bytes).await.map(drop) })
    }
}

/// A direct connection to a node, not through a proxy.
pub fn channel(address: &str) -> Endpoint {
    let endpoint =
        Endpoint::from_shared(format!("http://{address}")).expect("a loopback address is a valid endpoint");
    endpoint.connect_timeout(SAMPLE_TIMEOUT).tcp_nodelay(true)
}

#[cfg(test)]
mod tests {
    use std::future::pending;
    use std::sync::atomic::{AtomicBool, Ordering};

    use tokio::time::sleep;

    use super::*;

    /// Refuses long requests, as some stores do.
    struct Strict;

    impl Ping for Strict {
        fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
            let is_short = bytes <= REQUEST_BYTES_MAX;
            Box::pin(async move { is_short.then_some(()).ok_or("too long".to_owned()) })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_node_has_started_and_a_silent_one_has_not() {
        static HAS_ACCEPTED: AtomicBool = AtomicBool::new(false);
        let slow = Protocol::Own(|_, _| {
            pingable(async {
                sleep(4 * SAMPLE_TIMEOUT).await;
                Ok(Strict)
            })
        });
        let forgets_its_first_connection = Protocol::Own(|_, _| {
            pingable(async {
                if !HAS_ACCEPTED.swap(true, Ordering::Relaxed) {
                    pending::<()>().await;
                }
                Ok(Strict)
            })
        });
        let silent = Protocol::Own(|_, _| pingable(pending::<Result<Strict, String>>()));
        let refuses = Protocol::Own(|_, _| pingable(async { Err::<Strict, _>("refused".to_owned()) }));
        for (protocol, error) in [
            (slow, None),
            (forgets_its_first_connection, None),
            (silent, Some("no response")),
            (refuses, Some("refused")),
        ] {
            let outcome = ProbeConnection::first_response(protocol, "").await;
            assert_eq!(outcome.err().as_deref(), error);
        }
    }

    #[tokio::test]
    async fn a_long_request_is_sent_in_parts() {
        let protocol = Protocol::Own(|_, _| pingable(async { Ok(Strict) }));
        let mut connection = ProbeConnection::open(protocol, "", &Security::default()).await.unwrap();
        assert_eq!(connection.request(2 * REQUEST_BYTES_MAX + 1).await, Ok(()));
    }
}
