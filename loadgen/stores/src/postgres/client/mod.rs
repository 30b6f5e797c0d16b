//! `postgres://`: PostgreSQL, over its own protocol (`session.rs`).
//!
//! * Only the primary takes writes; a standby refuses them, and the client tries the next node. Reads go to the primary as
//!   well, unless they are serializable.
//! * A write that is acknowledged with a warning has an unknown outcome: if the wait for a synchronous standby is
//!   cancelled, the server reports success, and warns that the transaction might not have been replicated.
//! * A deletion that finds nothing takes a second statement, which commits a message to the log: a primary that was replaced
//!   cannot do that. So it takes longer than other deletions.
//! * `isolation` is the level of the transactions of `chaos` (`lists.rs`).
//! * There is no index and no term: they are 0 and absent. The timeline, which changes when a standby is promoted, names
//!   the leader.
//!
//! `?user=…&database=…` say who logs in and where; by default `postgres`, and the database with the name of the user. Any other setting belongs to Patroni or to
//! the servers, for a local cluster: `?synchronous_mode=true`, `?postgresql.fsync=off`.

mod authentication;
mod lists;
mod message;
mod scram;
mod session;
mod statement;
pub(super) mod survey;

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

/// Settings of clients that the server gets in the startup message.
pub(super) const APPLICATION_NAME: &str = "application_name";
const OPTIONS: &str = "options";

/// The target `postgres://`.
#[derive(Debug, Clone)]
pub struct Postgres {
    settings: BTreeMap<String, String>,
    isolation: Level,
    /// The settings of the servers of a local cluster.
    servers: BTreeMap<String, String>,
}

impl Postgres {
    /// PostgreSQL with the user and the database that its packages create.
    pub const DEFAULT: Postgres =
        Postgres { settings: BTreeMap::new(), isolation: Level::Serializable, servers: BTreeMap::new() };
}

/// The user that the packages of PostgreSQL create. As for psql, the database is that with the name of the user.
fn default_login() -> Login {
    Login { user: "postgres".to_owned(), password: String::new(), database: String::new() }
}

impl Target for Postgres {
    fn scheme(&self) -> &'static str {
        "postgres"
    }

    fn with_settings(&self, settings: &BTreeMap<String, String>) -> Result<Arc<dyn Target>, String> {
        let is_of_clients = |(name, _): &(String, String)| self.client_settings().contains(&name.as_str());
        let (settings, servers) = settings.clone().into_iter().partition(is_of_clients);
        let checked = super::FILE.settings_with(&servers);
        checked.map_err(|why| format!("{why}; the client takes {}", self.client_settings().join(", ")))?;
        let isolation = Level::of(&settings)?;
        Ok(Arc::new(Postgres { settings, isolation, servers }))
    }

    fn client_settings(&self) -> &'static [&'static str] {
        &[sql::USER, sql::DATABASE, APPLICATION_NAME, OPTIONS, ISOLATION]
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

    /// An error rolls the transaction back. But that is certain only for the errors that PostgreSQL itself reports before it commits: other
    /// stores that speak its protocol have further ones.
    fn disposition(&self, status: &RpcStatus) -> Disposition {
        match Report::severity_and_code(status) {
            ("WARNING", _) => Disposition::Ambiguous(OutcomeKind::Unsure),
            // Read-only transaction.
            ("ERROR", "25006") => Disposition::Redirect,
            // A standby that does not have the table yet cannot create it.
            ("ERROR", code) if sql::MISSING.contains(&code) => Disposition::Elsewhere,
            // Serialization failure, deadlock, and lock not available.
            ("ERROR", "40001" | "40P01" | "55P03") => Disposition::Again,
            // Insufficient privilege, invalid byte sequence, and a key that is too long for an index.
            ("ERROR", "42501" | "22021" | "54000") => Disposition::Rejected,
            _ => Disposition::Ambiguous(OutcomeKind::Unlabelled),
        }
    }

    fn obstacle(&self, status: &RpcStatus) -> Obstacle {
        match Report::severity_and_code(status).1 {
            "40001" | "40P01" | "55P03" => Obstacle::Conflict,
            _ => Obstacle::Overload,
        }
    }

    fn overlooks_closes(&self) -> bool {
        true
    }

    fn only_leaders_write(&self) -> bool {
        true
    }

    /// A standby is named by its address. The primary and the standbys that follow it share a timeline, which stands for
    /// the leader.
    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        let text = sql::status(body)?;
        let mut lines = text.lines();
        let mut line = || lines.next().unwrap_or_default();
        let (address, version, is_standby, timeline) = (line(), line(), line() == "t", line());
        let leader = match timeline {
            "" if is_standby => String::new(),
            // The server does not tell its timeline.
            "" => format!("primary {address}"),
            timeline => format!("timeline-{timeline}"),
        };
        let version = version.split(' ').next().unwrap_or_default();
        Ok(NodeStatus {
            node: if is_standby { address.to_owned() } else { leader.clone() },
            leader,
            software: format!("PostgreSQL {version}"),
        })
    }

    /// The time of the server's start, which a promotion does not change.
    fn incarnation(&self, body: &[u8]) -> Option<String> {
        sql::value(body)?.lines().nth(4).map(str::to_owned)
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Some(FileLaunch::of_client(*super::FILE, &self.servers, true))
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
            Postgres::DEFAULT.disposition(&report.to_status())
        };
        assert_eq!(of("ERROR", "25006"), Disposition::Redirect);
        assert_eq!(of("ERROR", "40001"), Disposition::Again);
        let unsure = Disposition::Ambiguous(OutcomeKind::Unsure);
        assert_eq!(of("WARNING", "01000"), unsure);
        // A code says nothing if the severity is another one.
        let unlabelled = Disposition::Ambiguous(OutcomeKind::Unlabelled);
        for (severity, code) in [("FATAL", "25006"), ("ERROR", "40003"), ("", ""), ("?", "")] {
            assert_eq!(of(severity, code), unlabelled, "{severity} {code}");
        }
    }

    #[test]
    fn a_primary_and_its_standbys_name_the_same_leader() {
        let probed = |text: &str| {
            let body = Returned::Value(Some(text.into())).into_body();
            Postgres::DEFAULT.probed(&body).unwrap()
        };
        let primary = probed("10.0.0.1:5432\n15.14 (Debian 15.14-0+deb12u1)\nf\n1A");
        assert_eq!((&*primary.node, &*primary.leader), ("timeline-1A", "timeline-1A"));
        assert_eq!(primary.software, "PostgreSQL 15.14");
        let standby = probed("10.0.0.2:5432\n15.14\nt\n1A");
        assert_eq!((&*standby.node, &*standby.leader), ("10.0.0.2:5432", "timeline-1A"));
        assert_eq!(probed("10.0.0.2:5432\n15.14\nt").leader, "");
        let without_log = probed("10.0.0.1:5432\n15.14\nf");
        assert!(without_log.node == without_log.leader && without_log.node.contains("10.0.0.1:5432"));
    }

    #[test]
    fn a_promotion_is_no_restart() {
        let incarnation = |role_and_start: &str| {
            let text = format!("10.0.0.2:5432\n15.14\n{role_and_start}");
            Postgres::DEFAULT.incarnation(&Returned::Value(Some(text.as_str().into())).into_body()).unwrap()
        };
        assert_eq!(incarnation("t\n\n1700000000.25"), incarnation("f\n2\n1700000000.25"));
        assert_ne!(incarnation("f\n2\n1700000000.25"), incarnation("f\n2\n1700000060.5"));
    }

    #[test]
    fn unknown_settings_are_refused() {
        let with = |name: &str| {
            let settings = BTreeMap::from([(name.to_owned(), "x".to_owned())]);
            Postgres::DEFAULT.with_settings(&settings)
        };
        assert!(with("user").is_ok() && with("database").is_ok());
        assert!(with("postgresql.fsync").is_ok());
        assert!(with("fsync").unwrap_err().ends_with(
            "postgresql.*; the client takes user, database, application_name, options, isolation"
        ));
    }
}
