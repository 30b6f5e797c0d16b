//! Sentinel: its configuration, and what it knows about the cluster.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::timeout;

use super::client::connection::Connection;
use super::launch::quoted;
use super::observe::text;
use crate::redis::client::resp::Value;
use crate::target::Plan;

/// The name under which the Sentinels know the cluster.
const CLUSTER: &str = "whitewater";
/// A server that does not answer for this time counts as down.
const DOWN_AFTER: Duration = Duration::from_secs(3);
const FAILOVER_TIMEOUT: Duration = Duration::from_secs(10);

/// The configuration file of a Sentinel, to which it will add what it finds out.
pub(super) fn configuration(plan: &Plan, node: usize) -> String {
    let (node_spec, primary) = (&plan.seats[node], &plan.seats[0]);
    let words = |address: String| address.replace(':', " ");
    let own = words(node_spec.address_for_peers(node_spec.ports[1]));
    let (host, port) = own.split_once(' ').unwrap_or_default();
    let monitored = words(primary.address_for_peers(primary.ports[0]));
    let quorum = plan.seats.len() / 2 + 1;
    format!(
        "port {}\n\
         bind 127.0.0.1\n\
         dir {}\n\
         sentinel announce-ip {host}\n\
         sentinel announce-port {port}\n\
         sentinel monitor {CLUSTER} {monitored} {quorum}\n\
         sentinel down-after-milliseconds {CLUSTER} {}\n\
         sentinel failover-timeout {CLUSTER} {}\n\
         sentinel parallel-syncs {CLUSTER} {}\n",
        node_spec.ports[1],
        quoted(&node_spec.data.display().to_string()),
        DOWN_AFTER.as_millis(),
        FAILOVER_TIMEOUT.as_millis(),
        plan.seats.len(),
    )
}

/// Whether there is one primary, all other servers follow it, and all Sentinels know all of this.
pub(super) async fn is_settled(plan: &Plan, limit: Duration) -> Option<()> {
    let others = (plan.seats.len() - 1).to_string();
    let mut primary = None;
    for node_spec in &plan.seats {
        let info = ask(node_spec.ports[0], &["INFO", "replication"], text);
        let info = timeout(limit, info).await.ok()?.ok()??;
        if info.contains("role:master") {
            let address = node_spec.address_for_peers(node_spec.ports[0]);
            if primary.replace(address).is_some() {
                return None;
            }
        } else if !info.contains("master_link_status:up") {
            return None;
        }
    }
    for node_spec in &plan.seats {
        let known = ask(node_spec.ports[1], &["SENTINEL", "MASTER", CLUSTER], fields);
        let known = timeout(limit, known).await.ok()?.ok()?;
        let known = |name: &str| known.get(name).map_or("", String::as_str);
        let is_current = primary.as_deref() == Some(&format!("{}:{}", known("ip"), known("port")))
            && known("flags") == "master"
            && known("num-slaves") == others
            && known("num-other-sentinels") == others;
        if !is_current {
            return None;
        }
    }
    Some(())
}

async fn ask<T>(port: u16, words: &[&str], read: impl FnOnce(Value<'_>) -> T) -> Result<T, String> {
    let mut connection = Connection::open(&format!("127.0.0.1:{port}")).await?;
    connection.ask(words, read).await
}

/// An answer that alternates between names and values.
pub(super) fn fields(value: Value<'_>) -> HashMap<String, String> {
    let Value::Array(values) = value else {
        return HashMap::new();
    };
    let texts: Vec<String> = values.into_iter().filter_map(text).collect();
    let pairs = texts.chunks_exact(2);
    pairs.map(|pair| (pair[0].clone(), pair[1].clone())).collect()
}
