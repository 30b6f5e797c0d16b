//! `ask-sentinels: yes`: the client follows the primary that the Sentinels name, as Jedis and go-redis do.
//!
//! Those drivers subscribe to `+switch-master`. This one polls all Sentinels, and believes the one with the highest configuration epoch.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::connection::Connection;
use crate::redis::sentinel::{CLUSTER, fields};
use crate::store::SAMPLE_TIMEOUT;
use crate::target::ClusterView;

/// The pause between two polls of one Sentinel.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// In `primary`, until a Sentinel has answered.
const UNKNOWN: usize = usize::MAX;
use crate::wire::Security;

/// A host and a port.
type Address = [String; 2];

/// What the Sentinels of one cluster say.
#[derive(Debug)]
pub(super) struct Discovery {
    nodes: Vec<Node>,
    is_started: AtomicBool,
    /// The highest configuration epoch whose primary was found, plus one.
    epoch: AtomicUsize,
    /// An index of `nodes`.
    primary: AtomicUsize,
}

#[derive(Debug)]
struct Node {
    /// The server's address for the load.
    endpoint: String,
    /// The addresses without proxies.
    server: String,
    sentinel: String,
}

impl Discovery {
    /// The second port of a node is that of its Sentinel. Without any, there is no failover, and no primary is ever named.
    pub(super) fn new(cluster: &ClusterView) -> Discovery {
        let nodes = cluster.nodes.iter().filter_map(|node| {
            Some(Node {
                endpoint: node.endpoint.clone(),
                server: node.addresses.first()?.clone(),
                sentinel: node.addresses.get(1)?.clone(),
            })
        });
        Discovery {
            nodes: nodes.collect(),
            is_started: AtomicBool::new(false),
            epoch: AtomicUsize::new(0),
            primary: AtomicUsize::new(UNKNOWN),
        }
    }

    /// The endpoint of the primary.
    pub(super) fn primary(&self) -> Option<&str> {
        let node = self.nodes.get(self.primary.load(Ordering::Relaxed))?;
        Some(&node.endpoint)
    }

    /// Polls each Sentinel in a task of its own, until this value is dropped.
    pub(super) fn start(self: &Arc<Self>) {
        if !self.is_started.swap(true, Ordering::Relaxed) {
            for node in &self.nodes {
                tokio::spawn(poll(Arc::downgrade(self), node.sentinel.clone()));
            }
        }
    }

    /// Takes note of the primary of a configuration. Sentinels know a server by the address that it announces, which is not the client's.
    async fn learn(&self, epoch: usize, announced: &Address) {
        if epoch < self.epoch.load(Ordering::Relaxed) {
            return;
        }
        for (number, node) in self.nodes.iter().enumerate() {
            let own = async {
                let mut connection = Connection::open(&node.server, &Security::default()).await.ok()?;
                let mut own = connection
                    .ask(&["CONFIG", "GET", "replica-announce-*"], fields)
                    .await
                    .ok()?;
                Some([
                    own.remove("replica-announce-ip")?,
                    own.remove("replica-announce-port")?,
                ])
            };
            if timeout(SAMPLE_TIMEOUT, own)
                .await
                .is_ok_and(|own| own.as_ref() == Some(announced))
            {
                if self.epoch.fetch_max(epoch + 1, Ordering::Relaxed) <= epoch {
                    self.primary.store(number, Ordering::Relaxed);
                }
                return;
            }
        }
    }
}

async fn poll(discovery: Weak<Discovery>, sentinel: String) {
    let mut connection = None;
    while let Some(discovery) = discovery.upgrade() {
        let answer = timeout(SAMPLE_TIMEOUT, configuration(&sentinel, &mut connection)).await;
        if let Ok(Some((epoch, primary))) = answer {
            discovery.learn(epoch, &primary).await;
        }
        drop(discovery);
        sleep(POLL_INTERVAL).await;
    }
}

/// The epoch of a Sentinel's configuration, and the address of its primary. The connection is kept only after a complete answer.
async fn configuration(sentinel: &str, kept: &mut Option<Connection>) -> Option<(usize, Address)> {
    let mut connection = match kept.take() {
        Some(connection) => connection,
        None => Connection::open(sentinel, &Security::default()).await.ok()?,
    };
    let mut known = connection
        .ask(&["SENTINEL", "MASTER", CLUSTER], fields)
        .await
        .ok()?;
    *kept = Some(connection);
    // The Sentinel that leads a failover raises the epoch before it replaces the primary.
    if known.get("flags")?.contains("failover_in_progress") {
        return None;
    }
    Some((
        known.get("config-epoch")?.parse().ok()?,
        [known.remove("ip")?, known.remove("port")?],
    ))
}
