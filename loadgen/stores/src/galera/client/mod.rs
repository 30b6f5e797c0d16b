//! `galera://`: MariaDB Galera Cluster, over the protocol of MariaDB (`session.rs`).
//!
//! * Any node takes writes, and there is no leader. A write that another node has overtaken is refused, and tried again (`deadlock.rs`).
//! * An acknowledged write is on all nodes, but another node may not have applied it yet. So linearizable reads wait
//!   (`wsrep_sync_wait=1`), and serializable ones do not. With `?wsrep_sync_wait=0`, the default of the servers, no read
//!   waits, except the one that tells why a write has changed nothing.
//! * A compare-and-swap is one `UPDATE` with a condition. With `?cas=transaction`, it is a transaction in which the client reads,
//!   compares and writes (`transaction.rs`), as applications do. Whether that loses updates depends on the isolation of the server.
//! * `isolation` is the level of the transactions of `chaos` (`lists.rs`).
//! * MariaDB without Galera and MySQL work as well. A server with `read_only` then counts as a replica: it gets no write, and its reads are
//!   not linearizable. One without it is the leader.
//! * There is no index and no term: they are 0 and absent.
//!
//! `?user=…&database=…` say who logs in and where: by default `root` without a password, and `test`, which is created if it
//! is missing. Any other setting is one of the servers, for a local cluster: `?innodb_flush_log_at_trx_commit=2`.

pub(super) mod connection;
mod deadlock;
mod lists;
mod login;
mod packet;
mod session;
mod statement;
mod transaction;

use std::collections::BTreeMap;
use std::sync::Arc;

use record::OutcomeKind;

use crate::call::Call;
use crate::outcome::{Disposition, Obstacle};
use crate::target::sql::transactions::{Dialect, ISOLATION, Level, Transactions};
use crate::target::sql::{self, Login, Report};
use crate::target::{
    FileLaunch, Launch, Malformed, NodeStatus, Reply, Target, TransactionClient, TransactionOptions,
};
use crate::wire::{Codec, RpcStatus};
use session::SessionOptions;

/// The setting for how long statements wait.
pub(super) const SYNC_WAIT: &str = "wsrep_sync_wait";
/// The value of `wsrep_sync_wait` with which reads wait.
const SYNC_WAIT_DEFAULT: u8 = 1;
/// The value of `wsrep_sync_wait` with which all statements wait.
const SYNC_WAIT_MAX: u8 = 15;
/// The setting for how a compare-and-swap is executed.
pub(super) const CAS: &str = "cas";

/// The target `galera://`.
#[derive(Debug, Clone)]
pub struct Galera {
    settings: BTreeMap<String, String>,
    options: SessionOptions,
    isolation: Level,
    /// The settings of the servers of a local cluster.
    servers: BTreeMap<String, String>,
}

impl Galera {
    /// Galera with the user and the database of a new MariaDB server.
    pub const DEFAULT: Galera = Galera {
        settings: BTreeMap::new(),
        options: SessionOptions { sync_wait: SYNC_WAIT_DEFAULT, swaps_in_transactions: false },
        isolation: Level::Serializable,
        servers: BTreeMap::new(),
    };

    /// A target with these client settings, and these server settings for a local cluster.
    fn new(settings: BTreeMap<String, String>, servers: BTreeMap<String, String>) -> Result<Galera, String> {
        let sync_wait = match settings.get(SYNC_WAIT) {
            Some(given) => given.parse().ok().filter(|number| *number <= SYNC_WAIT_MAX),
            None => Some(SYNC_WAIT_DEFAULT),
        };
        let sync_wait = sync_wait.ok_or_else(|| {
            format!("`{SYNC_WAIT}`: expected a number from 0 to {SYNC_WAIT_MAX}; 1 is for reads")
        })?;
        let swaps_in_transactions = match settings.get(CAS).map(String::as_str) {
            None | Some("statement") => false,
            Some("transaction") => true,
            Some(other) => return Err(format!("`{CAS}={other}`: expected statement or transaction")),
        };
        Ok(Galera {
            isolation: Level::of(&settings)?,
            settings,
            options: SessionOptions { sync_wait, swaps_in_transactions },
            servers,
        })
    }
}

/// The login of a new server.
fn default_login() -> Login {
    Login { user: "root".to_owned(), password: String::new(), database: "test".to_owned() }
}

impl Target for Galera {
    fn scheme(&self) -> &'static str {
        "galera"
    }

    fn with_settings(&self, settings: &BTreeMap<String, String>) -> Result<Arc<dyn Target>, String> {
        let is_of_clients = |(name, _): &(String, String)| self.client_settings().contains(&name.as_str());
        let (of_clients, of_servers) =
            super::names::as_declared(settings)?.into_iter().partition(is_of_clients);
        super::FILE.settings_with(&of_servers)?;
        Ok(Arc::new(Galera::new(of_clients, of_servers)?))
    }

    fn client_settings(&self) -> &'static [&'static str] {
        &[sql::USER, sql::DATABASE, SYNC_WAIT, CAS, ISOLATION]
    }

    fn codec(&self, credential: Option<&str>) -> Option<Box<dyn Codec>> {
        Some(Box::new(self.session(credential)))
    }

    fn transactions(
        &self,
        address: &str,
        options: &TransactionOptions,
    ) -> Option<Box<dyn TransactionClient>> {
        Some(Box::new(Transactions::new(self.clone(), address, &options.security)))
    }

    fn overlooks_closes(&self) -> bool {
        true
    }

    fn asks_for_tls(&self) -> bool {
        true
    }

    /// A password, or `user:password`.
    fn credential(&self, token: &str) -> (&'static str, String) {
        ("login", token.to_owned())
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        sql::answer(call, body)
    }

    /// An error during the commit (1180) is not certain: the other nodes may have the write.
    fn disposition(&self, status: &RpcStatus) -> Disposition {
        let (severity, code) = Report::severity_and_code(status);
        match code {
            _ if severity == deadlock::UNCONFIRMED => Disposition::Ambiguous(OutcomeKind::Unlabelled),
            // Deadlock, which also means that a write of another node came first, and a row that has changed since it was read.
            "1213" | "1020" => Disposition::Again,
            // The node is outside its cluster, timed out waiting for a lock or for earlier writes, or is read-only.
            "1047" | "1205" | "1290" => Disposition::Elsewhere,
            code if sql::MISSING.contains(&code) => Disposition::Elsewhere,
            // Access denied to a database or a table, and a key or a message that is too long.
            "1044" | "1142" | "1143" | "1406" | "1153" => Disposition::Rejected,
            _ => Disposition::Ambiguous(OutcomeKind::Unlabelled),
        }
    }

    fn obstacle(&self, status: &RpcStatus) -> Obstacle {
        match Report::severity_and_code(status).1 {
            "1213" | "1020" => Obstacle::Conflict,
            _ => Obstacle::Overload,
        }
    }

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        let text = sql::status(body)?;
        let mut lines = text.lines();
        let mut line = || lines.next().unwrap_or_default();
        let (address, version, name, is_primary) = (line(), line(), line(), line() == "1");
        let product = if version.contains("MariaDB") { "MariaDB" } else { "MySQL" };
        let version = version.split('-').next().unwrap_or_default();
        Ok(NodeStatus {
            node: if name.is_empty() { address } else { name }.to_owned(),
            leader: if is_primary { address } else { "" }.to_owned(),
            software: format!("{product} {version}"),
        })
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Some(FileLaunch::of_client(*super::FILE, &self.servers, false))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::target::sql::Returned;

    #[test]
    fn only_errors_before_the_commit_are_certain() {
        let of = |severity: &str, code: &str| {
            let report = Report { severity: severity.to_owned(), ..Report::error(code, "text") };
            Galera::DEFAULT.disposition(&report.to_status())
        };
        assert_eq!(of("ERROR", "1213"), Disposition::Again);
        assert_eq!(of("ERROR", "1047"), Disposition::Elsewhere);
        let unlabelled = Disposition::Ambiguous(OutcomeKind::Unlabelled);
        for (severity, code) in
            [("ERROR", "1180"), (deadlock::UNCONFIRMED, "1213"), ("ERROR", "1053"), ("", "")]
        {
            assert_eq!(of(severity, code), unlabelled, "{severity} {code}");
        }
    }

    #[test]
    fn a_node_is_named_as_in_its_cluster() {
        let probed = |text: &str| {
            let body = Returned::Value(Some(text.into())).into_body();
            Galera::DEFAULT.probed(&body).unwrap()
        };
        let named = probed("host:3306\n10.11.19-MariaDB-0+deb12u1\nn1");
        assert_eq!((&*named.node, &*named.leader), ("n1", ""));
        assert_eq!(named.software, "MariaDB 10.11.19");
        assert_eq!(probed("host:3306\n10.11.19\n").node, "host:3306");
        let primary = probed("host:3306\n10.11.19\n\n1");
        assert_eq!((&*primary.node, &*primary.leader), ("host:3306", "host:3306"));
    }

    #[test]
    fn settings_are_checked() {
        let with = |name: &str, value: &str| {
            let settings = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            Galera::DEFAULT.with_settings(&settings)
        };
        assert!(with("user", "me").is_ok() && with(SYNC_WAIT, "0").is_ok());
        assert!(with(CAS, "transaction").is_ok());
        assert!(with(CAS, "yes").unwrap_err().contains("statement or transaction"));
        for wrong in ["16", "on", "-1"] {
            assert!(with(SYNC_WAIT, wrong).unwrap_err().contains("from 0 to 15"), "{wrong}");
        }
        assert!(with("wsrep_retry_autocommit", "1").is_ok());
        assert!(with("Bind-Address", "::1").unwrap_err().contains("cannot be set"));
        let external = "galera://a:1?wsrep_retry_autocommit=1".parse::<crate::endpoints::Endpoints>();
        assert!(external.unwrap_err().to_string().contains("a setting of the servers"));
    }
}
