//! What the servers and their Sentinels know about the cluster.

use std::collections::HashMap;
use std::time::Duration;

use tokio::time::timeout;

use super::client::connection::Connection;
use super::observe::text;
use crate::redis::client::resp::Value;
use crate::store::StartedCluster;
use crate::wire::Security;

/// The name under which the Sentinels know the cluster.
pub(super) const CLUSTER: &str = "whitewater";
/// The name of the Sentinels' port in a store file that starts them.
pub(super) const PORT: &str = "sentinel";

/// Whether there is one primary, all other servers follow it, and all Sentinels know all of this.
pub(super) async fn is_settled(cluster: StartedCluster<'_>, limit: Duration) -> Option<()> {
    let plan = cluster.plan;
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
    let primary = primary?;
    for port in plan.seats.iter().filter_map(|node_spec| cluster.port(node_spec, PORT)) {
        let known = ask(port, &["SENTINEL", "MASTER", CLUSTER], fields);
        let known = timeout(limit, known).await.ok()?.ok()?;
        let known = |name: &str| known.get(name).map_or("", String::as_str);
        let is_current = primary == format!("{}:{}", known("ip"), known("port"))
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
    let mut connection = Connection::open(&format!("127.0.0.1:{port}"), &Security::default()).await?;
    connection.ask(words, read).await
}

/// An answer that alternates between names and values.
pub(super) fn fields(value: Value<'_>) -> HashMap<String, String> {
    let Value::Array(values) = value else {
        return HashMap::new();
    };
    let texts: Vec<String> = values.into_iter().filter_map(text).collect();
    texts.as_chunks().0.iter().map(|[name, value]| (name.clone(), value.clone())).collect()
}
