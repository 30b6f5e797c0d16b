//! What a NATS server reports about JetStream on its monitoring page.

use std::collections::BTreeSet;
use std::time::Duration;

use serde::Deserialize;
use tokio::time::timeout;

use crate::store::connect::failed;
use crate::store::http::Http;
use crate::target::Plan;

const BUCKET_STREAM: &str = "KV_whitewater";

/// The needed part of the page.
#[derive(Debug, Deserialize)]
pub(super) struct Status {
    /// The meta group of all servers; absent for a single server.
    meta_cluster: Option<Group>,
    #[serde(default)]
    account_details: Vec<Account>,
    #[serde(default)]
    pub(super) config: Config,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Config {
    /// In nanoseconds.
    pub(super) sync_interval: Option<u64>,
    pub(super) sync_always: bool,
}

#[derive(Debug, Deserialize)]
struct Account {
    #[serde(default)]
    stream_detail: Vec<Stream>,
}

/// A stream. An external cluster has other streams besides the bucket's.
#[derive(Debug, Deserialize)]
pub(super) struct Stream {
    name: String,
    pub(super) cluster: Option<Group>,
    pub(super) state: StreamState,
}

/// A Raft group.
#[derive(Debug, Deserialize)]
pub(super) struct Group {
    /// The leader's name; empty during an election.
    #[serde(default)]
    pub(super) leader: String,
    /// The other servers.
    #[serde(default)]
    pub(super) replicas: Vec<serde::de::IgnoredAny>,
}

#[derive(Debug, Deserialize)]
pub(super) struct StreamState {
    pub(super) messages: u64,
    pub(super) bytes: u64,
    pub(super) first_seq: u64,
    pub(super) last_seq: u64,
}

impl Status {
    /// Asks the server. After an error, the connection must be dropped.
    pub(super) async fn ask(http: &mut Http) -> Option<Status> {
        let page = http.get("/jsz?streams=true", 0).await.ok()?;
        serde_json::from_slice(&page).ok()
    }

    /// The stream of the bucket, if this server has a replica.
    pub(super) fn bucket(&self) -> Option<&Stream> {
        let mut streams = self.account_details.iter().flat_map(|account| &account.stream_detail);
        streams.find(|stream| stream.name == BUCKET_STREAM)
    }
}

/// The server's own name.
pub(super) async fn server_name(http: &mut Http) -> Result<String, String> {
    #[derive(Deserialize)]
    struct Server {
        server_name: String,
    }
    let server: Server = serde_json::from_slice(&http.get("/varz", 0).await?).map_err(failed)?;
    Ok(server.server_name)
}

/// The address of the monitoring page: the same port as for clients, on another address of this machine. So it needs no port of its own.
pub(super) fn page_address(client_address: &str) -> String {
    client_address.replace("127.0.0.1", "127.0.0.2")
}

/// Whether all servers name the same leader of the cluster, and the same leader of the bucket.
pub(super) async fn is_settled(plan: &Plan, limit: Duration) -> Option<()> {
    let (mut of_cluster, mut of_bucket) = (BTreeSet::new(), BTreeSet::new());
    for node_spec in &plan.seats {
        let address = page_address(&node_spec.address());
        let asked = async { Status::ask(&mut Http::open(&address).await.ok()?).await };
        let status = timeout(limit, asked).await.ok()??;
        let bucket = status.bucket().and_then(|bucket| bucket.cluster.as_ref());
        of_bucket.extend(bucket.map(|group| group.leader.clone()));
        of_cluster.extend(status.meta_cluster.map(|group| group.leader));
    }
    let agree = |leaders: &BTreeSet<String>| leaders.len() <= 1 && !leaders.contains("");
    (agree(&of_cluster) && agree(&of_bucket)).then_some(())
}
