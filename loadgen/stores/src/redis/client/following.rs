//! Follows the primary that the Sentinels name, as Jedis and go-redis do.
//!
//! Those drivers subscribe to `+switch-master`. This one polls all Sentinels, and believes the one with the highest configuration epoch.

use std::collections::HashMap;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::cluster;
use super::connection::Connection;
use crate::redis::observe::text;
use crate::redis::sentinel::{CLUSTER, fields};
use crate::target::ClusterView;
use crate::wire::Security;

/// The pause between two polls of one Sentinel.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The pause after a poll that may have cost new connections, and has not led to a primary.
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// The time for an answer, which may need a new connection with TLS and a login, over any distance.
pub(super) const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// In `primary`, until a Sentinel has answered.
const UNKNOWN: usize = usize::MAX;

/// What a Sentinel says of a primary: the fields of `SENTINEL MASTER`.
pub(super) type Primary = HashMap<String, String>;

/// What the Sentinels of one cluster say.
#[derive(Debug)]
pub(super) struct Following {
    servers: Servers,
    sentinels: Vec<Sentinel>,
    /// The address of each server for the load.
    endpoints: Vec<String>,
    is_started: AtomicBool,
    /// The highest configuration epoch whose primary was found, plus one.
    epoch: AtomicUsize,
    /// An index of `endpoints`.
    primary: AtomicUsize,
}

/// The servers with the data, at their addresses without proxies.
#[derive(Debug, Clone)]
pub(super) struct Servers {
    pub(super) addresses: Vec<String>,
    pub(super) security: Security,
}

#[derive(Debug, Clone)]
pub(super) struct Sentinel {
    pub(super) address: String,
    pub(super) security: Security,
    /// The name under which it knows the cluster.
    pub(super) cluster: String,
}

impl Following {
    pub(super) fn new(servers: Servers, sentinels: Vec<Sentinel>) -> Following {
        Following {
            endpoints: servers.addresses.clone(),
            servers,
            sentinels,
            is_started: AtomicBool::new(false),
            epoch: AtomicUsize::new(0),
            primary: AtomicUsize::new(UNKNOWN),
        }
    }

    /// The second port of a node is that of its Sentinel. Without any, there is no failover, and no primary is ever named.
    pub(super) fn of_started(cluster: &ClusterView) -> Following {
        let nodes = || cluster.nodes.iter().filter(|node| node.addresses.len() > 1);
        let servers = Servers {
            addresses: nodes().map(|node| node.addresses[0].clone()).collect(),
            security: Security::default(),
        };
        let sentinels = nodes().map(|node| Sentinel {
            address: node.addresses[1].clone(),
            security: Security::default(),
            cluster: CLUSTER.to_owned(),
        });
        Following {
            endpoints: nodes().map(|node| node.endpoint.clone()).collect(),
            ..Following::new(servers, sentinels.collect())
        }
    }

    /// The endpoint of the primary.
    pub(super) fn primary(&self) -> Option<&str> {
        Some(self.endpoints.get(self.primary.load(Ordering::Relaxed))?)
    }

    /// Polls each Sentinel in a task of its own, until this value is dropped.
    pub(super) fn start(self: &Arc<Self>) {
        if !self.is_started.swap(true, Ordering::Relaxed) {
            for sentinel in &self.sentinels {
                tokio::spawn(poll(Arc::downgrade(self), sentinel.clone()));
            }
        }
    }

    /// Takes note of what a Sentinel says. `None` if its primary is none of the servers.
    async fn learn(&self, primary: &Primary) -> Option<()> {
        let epoch: usize = primary.get("config-epoch")?.parse().ok()?;
        // The Sentinel that leads a failover raises the epoch before it replaces the primary.
        let is_failing_over = primary.get("flags")?.contains("failover_in_progress");
        if !is_failing_over && epoch >= self.epoch.load(Ordering::Relaxed) {
            let number = self.servers.position(primary).await?;
            if self.epoch.fetch_max(epoch + 1, Ordering::Relaxed) <= epoch {
                self.primary.store(number, Ordering::Relaxed);
            }
        }
        Some(())
    }
}

impl Servers {
    /// Which server this primary is. All are asked at once, since the one that it replaces may hang.
    pub(super) async fn position(&self, primary: &Primary) -> Option<usize> {
        let mut asked = JoinSet::new();
        for (number, address) in self.addresses.iter().cloned().enumerate() {
            let (security, primary) = (self.security.clone(), primary.clone());
            asked.spawn(timeout(ANSWER_TIMEOUT, async move {
                is_at(&address, &security, &primary).await?.then_some(number)
            }));
        }
        while let Some(answer) = asked.join_next().await {
            if let Ok(Ok(Some(number))) = answer {
                return Some(number);
            }
        }
        None
    }
}

/// Whether a primary is the server at `address`. Behind a proxy or NAT, the Sentinels know it by another address than its clients do.
async fn is_at(address: &str, security: &Security, primary: &Primary) -> Option<bool> {
    let (host, port) = (primary.get("ip")?, primary.get("port")?);
    if is_same(address, &cluster::address(host, port.parse().ok()?, address)?).await {
        return Some(true);
    }
    let mut server = Connection::open(address, security).await.ok()?;
    let info = server.ask(&["INFO", "server"], text).await.ok().flatten();
    let run_id = format!("run_id:{}", primary.get("runid")?);
    if info.is_some_and(|info| info.lines().any(|line| line == run_id)) {
        return Some(true);
    }
    // A Sentinel learns the run ID of a new primary only after it has named it.
    let own = server.ask(&["CONFIG", "GET", "replica-announce-*"], fields);
    let own = own.await.ok()?;
    Some(own.get("replica-announce-ip")? == host && own.get("replica-announce-port")? == port)
}

/// Whether two addresses lead to one socket.
pub(super) async fn is_same(one: &str, other: &str) -> bool {
    let resolve = async |address: &str| Vec::from_iter(lookup_host(address).await.into_iter().flatten());
    one == other || {
        let sockets = resolve(one).await;
        resolve(other).await.iter().any(|socket| sockets.contains(socket))
    }
}

async fn poll(following: Weak<Following>, sentinel: Sentinel) {
    let mut connection = None;
    while let Some(following) = following.upgrade() {
        let learnt = match timeout(ANSWER_TIMEOUT, sentinel.primary(&mut connection)).await {
            Ok(Some(primary)) => following.learn(&primary).await,
            _ => None,
        };
        drop(following);
        sleep(learnt.map_or(RETRY_INTERVAL, |()| POLL_INTERVAL)).await;
    }
}

impl Sentinel {
    /// The connection is kept only after a complete answer.
    async fn primary(&self, kept: &mut Option<Connection>) -> Option<Primary> {
        let mut connection = match kept.take() {
            Some(connection) => connection,
            None => Connection::open(&self.address, &self.security).await.ok()?,
        };
        let words = ["SENTINEL", "MASTER", &self.cluster];
        let primary = connection.ask(&words, fields).await.ok()?;
        *kept = Some(connection);
        Some(primary)
    }
}
