//! What a server of MariaDB or MySQL says about its settings, its connections, and its part in replication.

use super::client::connection::Connection;
use super::{FLUSH, FLUSH_INTERVAL, SNAPSHOT_ISOLATION, WSREP_ON};
use crate::store::{Contact, Survey, Topology, as_client};

/// The schema with the variables and the status: that of MariaDB, or that of MySQL.
const SCHEMA: &str = "/*M! information_schema */ /*!50700 performance_schema */";

/// The threads that apply the log of another server: in MariaDB, and in MySQL.
const APPLIERS: [&str; 2] = [
    "SELECT variable_value FROM information_schema.global_status WHERE variable_name = 'Slaves_running'",
    "SELECT count(*) FROM performance_schema.replication_applier_status WHERE service_state = 'ON'",
];

/// The connections of the user, whose processes everybody may list.
const OWN_CONNECTIONS: &str =
    "SELECT count(*) FROM information_schema.processlist WHERE user = substring_index(user(), '@', 1)";

/// Whether the server has made changes of its own: in MariaDB the last one of its domain, and in MySQL any.
const IS_ORIGIN: [&str; 2] = [
    "SELECT locate(concat(',', @@gtid_domain_id, '-', @@server_id, '-'), concat(',', @@gtid_binlog_pos))",
    "SELECT locate(@@server_uuid, @@global.gtid_executed)",
];

pub(super) async fn ask(contact: Contact<'_>) -> Result<Survey, String> {
    let mut server =
        Server(Connection::open_as(contact.address, &as_client(contact.security), contact.settings).await?);
    let mut survey = Survey { free_connections: server.free_connections().await, ..Survey::default() };
    for name in [FLUSH, FLUSH_INTERVAL, SNAPSHOT_ISOLATION] {
        survey
            .settings
            .extend(server.text(&lookup("variables", name)).await.map(|value| (name.to_owned(), value)));
    }
    if server.number("SELECT @@global.wsrep_on").await != Some(1) {
        survey.settings.insert(WSREP_ON.to_owned(), "OFF".to_owned());
        survey.topology = Some(Topology::SinglePrimary);
        survey.harm = server.is_writable_replica().await.then(|| {
            "it is a replica without `read_only`, so it would take writes that its primary lacks, and replication could stop; \
             set `read_only` there, or leave its address out"
                .to_owned()
        });
    }
    Ok(survey)
}

/// The query for an entry of the global `variables` or `status`.
fn lookup(table: &str, name: &str) -> String {
    format!("SELECT (SELECT variable_value FROM {SCHEMA}.global_{table} WHERE variable_name = '{name}')")
}

/// A server whose errors count as NULL.
struct Server(Connection);

impl Server {
    async fn text(&mut self, query: &str) -> Option<String> {
        self.0.ask(query).await.ok()?
    }

    async fn number(&mut self, query: &str) -> Option<u64> {
        self.text(query).await?.parse().ok()
    }

    /// The largest answer to these queries.
    async fn most(&mut self, queries: [&str; 2]) -> u64 {
        self.number(queries[0]).await.max(self.number(queries[1]).await).unwrap_or(0)
    }

    /// Of two servers that replicate from each other, the one without `read_only` is the primary. One in the middle of a chain has a replica
    /// too, but only passes on the changes of another.
    async fn is_writable_replica(&mut self) -> bool {
        let senders = "SELECT count(*) FROM information_schema.processlist WHERE command LIKE 'Binlog Dump%'";
        let has_replicas = self.most([&lookup("status", "Slaves_connected"), senders]).await > 0;
        let is_primary = has_replicas && self.most(IS_ORIGIN).await > 0;
        self.most(APPLIERS).await > 0 && !is_primary && self.number("SELECT @@read_only").await == Some(0)
    }

    /// The least room under the limits of the server and the user. The connection that asks is about to be closed.
    async fn free_connections(&mut self) -> Option<u64> {
        let mut least = None;
        let limits = [
            ("max_connections", &*lookup("status", "Threads_connected")),
            ("max_user_connections", OWN_CONNECTIONS),
        ];
        for (limit, taken) in limits {
            let limit = self.number(&format!("SELECT @@{limit}")).await.filter(|limit| *limit > 0);
            let free = limit
                .zip(self.number(taken).await)
                .map(|(limit, taken)| limit.saturating_sub(taken.saturating_sub(1)));
            least = least.into_iter().chain(free).min();
        }
        least
    }
}
