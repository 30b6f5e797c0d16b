//! What a server says about its persistence, its connections and its memory.
//!
//! At `maxmemory`, a server evicts keys or refuses writes, whoever has filled it.

use super::client::cluster;
use super::client::connection::Connection;
use super::client::status::lacks_password;
use super::guarantees::PERSISTENCE;
use super::observe::{field, text};
use super::sentinel::fields;
use crate::store::connect::failed;
use crate::store::{Attempt, Contact, Evictions, GAUGE_TIMEOUT, QuotaGauge, QuotaUsage, Survey, as_client};
use crate::target::NodeConnection;

/// What a server allocates for the connections of a run, and for its statistics of their commands.
const CLIENTS_BYTES: u64 = 1 << 20;

/// The setting with which a user vouches for a server that hides its memory.
pub(super) const HAS_ROOM: &str = "has-room";
const HIDDEN_MEMORY: &str = "it refuses `INFO`, which tells whether there is room; the run might evict keys, so allow that \
    command, as with `ACL SETUSER NAME +info`, or add `has-room=yes` to the URL if you know that there is room";

pub(super) async fn ask(contact: Contact<'_>) -> Result<Survey, String> {
    let mut connection = Connection::open(contact.address, &as_client(contact.security)).await?;
    let info = connection.ask(&["INFO"], text).await;
    if let Some(harm) = info.as_ref().err().and_then(|error| lacks_password(error)) {
        return Ok(Survey { harm: Some(harm), ..Survey::default() });
    }
    let info = info.ok().flatten();
    let mut survey = of_info(info.as_deref().unwrap_or_default());
    if info.is_none()
        && contact.settings.get(HAS_ROOM).is_none_or(|said| !["yes", "true"].contains(&said.as_str()))
    {
        survey.harm = Some(HIDDEN_MEMORY.to_owned());
    }
    if info.as_deref().is_some_and(|info| number(info, "cluster_enabled") == Some(1)) {
        let nodes = connection.ask(&["CLUSTER", "NODES"], text).await.ok().flatten();
        survey.members = cluster::members(&nodes.unwrap_or_default(), contact.address);
    }
    for name in PERSISTENCE {
        // Clouds forbid this command.
        let Ok(setting) = connection.ask(&["CONFIG", "GET", name], fields).await else {
            break;
        };
        survey.settings.extend(setting);
    }
    Ok(survey)
}

fn of_info(info: &str) -> Survey {
    let appends = number(info, "aof_enabled").map(|on| if on == 0 { "no" } else { "yes" });
    // The connection that asks is about to be closed.
    let taken = ["connected_clients", "cluster_connections"].map(|name| number(info, name).unwrap_or(0));
    Survey {
        settings: appends.map(|on| ("appendonly".to_owned(), on.to_owned())).into_iter().collect(),
        free_connections: number(info, "maxclients")
            .map(|limit| (limit + 1).saturating_sub(taken.iter().sum())),
        ..Survey::default()
    }
}

/// Reads the memory of one server from its status.
pub(super) struct MemoryGauge(pub(super) NodeConnection);

impl QuotaGauge for MemoryGauge {
    fn read(&mut self) -> Attempt<'_, QuotaUsage> {
        Box::pin(async {
            let status = self.0.whole_status(GAUGE_TIMEOUT).await.map_err(failed)?;
            Ok(usage(&String::from_utf8_lossy(&status)))
        })
    }

    fn can_evict(&self) -> bool {
        true
    }
}

fn usage(info: &str) -> QuotaUsage {
    let of = |name| number(info, name).unwrap_or(0);
    let limit = |name| number(info, name).filter(|bytes| *bytes > 0);
    // The backlog for replicas is allocated as it fills.
    let backlog = limit("repl_backlog_active")
        .map_or(0, |_| of("repl_backlog_size").saturating_sub(of("mem_replication_backlog")));
    let remedy = match (limit("maxmemory"), field(info, "maxmemory_policy")) {
        (None, _) => "to make room, give its machine more memory".to_owned(),
        (_, Some("noeviction") | None) => {
            "to make room, raise `maxmemory`, at which it refuses writes".to_owned()
        }
        (_, Some(policy)) => format!("to make room, raise `maxmemory`, at which it evicts keys ({policy})"),
    };
    QuotaUsage {
        size: of("used_memory").saturating_sub(of("mem_not_counted_for_evict")) + backlog + CLIENTS_BYTES,
        buffers: backlog + CLIENTS_BYTES,
        quota: limit("maxmemory").or(limit("total_system_memory")),
        remedy,
        evictions: number(info, "evicted_keys").map(|count| Evictions {
            process: field(info, "run_id").unwrap_or_default().to_owned(),
            count,
            is_on: limit("maxmemory").is_some() && field(info, "maxmemory_policy") != Some("noeviction"),
            setting: "maxmemory-policy",
        }),
        ..QuotaUsage::default()
    }
}

/// A number in the answer to `INFO`, small enough for sums.
fn number(info: &str, name: &str) -> Option<u64> {
    field(info, name)?.parse().ok().filter(|number| *number < 1 << 60)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn info_tells_what_a_forbidden_config_does_not() {
        let survey =
            of_info("aof_enabled:1\r\nmaxclients:30\r\nconnected_clients:11\r\ncluster_connections:4\r\n");
        assert_eq!((survey.settings["appendonly"].as_str(), survey.free_connections), ("yes", Some(16)));
        assert_eq!(of_info(""), Survey::default());
    }

    #[test]
    fn the_usage_includes_what_a_run_makes_the_server_allocate() {
        let cache = usage(
            "used_memory:5000\r\nmem_not_counted_for_evict:1000\r\nmaxmemory:9000\r\nmaxmemory_policy:volatile-lru\r\n\
             repl_backlog_active:1\r\nrepl_backlog_size:300\r\nmem_replication_backlog:100\r\n",
        );
        assert_eq!((cache.size, cache.quota), (4200 + CLIENTS_BYTES, Some(9000)));
        assert!(cache.remedy.ends_with("evicts keys (volatile-lru)"));
        assert_eq!(usage("maxmemory:0\r\ntotal_system_memory:7\r\n").quota, Some(7));
        assert_eq!(usage("role:master").quota, None);
    }
}
