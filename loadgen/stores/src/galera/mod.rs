//! MariaDB Galera Cluster.
//!
//! Every node takes writes, so there is no leader, and there are no terms. An index is a position in the order of all writes. A node that
//! waits for a majority counts as a candidate.
//!
//! Faults between nodes need network namespaces: nodes tell each other the addresses on which they listen.

pub mod client;
mod guarantees;
mod names;
mod observe;
mod survey;

use std::sync::LazyLock;
use std::time::Duration;

use hosts::security::client::Security;
use record::CheckName;
use storefile::StoreFile;

use crate::store::dialect::{Dialect, HOST, Login, PORT, Rule};
use crate::store::probe::pingable;
use crate::store::{
    Answer, Attempt, Contact, Inspector, Observer, Protocol, StartedCluster, StoreInfo, Survey, as_client,
    observe_each,
};
use crate::target::sql::DATABASE;
use client::connection::Connection;
pub(crate) use guarantees::MANUAL;
use observe::{NodeObserver, Status};

/// The setting that says when servers write and sync their log of commits.
const FLUSH: &str = "innodb_flush_log_at_trx_commit";
/// The seconds between syncs, if not every commit is synced.
const FLUSH_INTERVAL: &str = "innodb_flush_log_at_timeout";
/// The setting with which a transaction fails if a row has changed since it was read.
const SNAPSHOT_ISOLATION: &str = "innodb_snapshot_isolation";

/// The setting that is `OFF` on a server that is no node of Galera.
const WSREP_ON: &str = "wsrep_on";

/// Galera's store file.
pub(crate) static FILE: LazyLock<&StoreFile> =
    LazyLock::new(|| StoreFile::built_in("galera", include_str!("store.yaml")));

/// The URLs of MySQL Shell, and the parameters of JDBC and other drivers.
pub(crate) const DIALECT: Dialect = Dialect {
    schemes: &["mysql", "mariadb", "mysql2"],
    tls_schemes: &[],
    default_port: Some(3306),
    path: Some(DATABASE),
    login: Login::UserFirst,
    password_variable: Some("MYSQL_PWD"),
    tls_variable: None,
    is_libpq: false,
    parameters: &[
        (&["host"], Rule::Is(HOST)),
        (&["port"], Rule::Is(PORT)),
        (&["db", "dbname", "schema"], Rule::Is(DATABASE)),
        (
            &["charset", "characterencoding", "encoding", "collation", "useunicode"],
            Rule::NoEffect("the keys and values of a load are ASCII"),
        ),
        (
            &["servertimezone", "connectiontimezone", "timezone", "parsetime", "loc"],
            Rule::NoEffect("the table has no times"),
        ),
        (
            &[
                "allowpublickeyretrieval",
                "autoreconnect",
                "reconnect",
                "rewritebatchedstatements",
                "cacheprepstmts",
                "useserverprepstmts",
                "createdatabaseifnotexist",
            ],
            Rule::NoEffect("it is an option of another client"),
        ),
    ],
};

/// `observer: galera`.
#[derive(Debug)]
pub(crate) struct GaleraInspector;

impl Inspector for GaleraInspector {
    fn describe(&self, info: &mut StoreInfo) {
        info.has_leader = false;
    }

    fn protocol(&self, port: Option<&str>) -> Option<Protocol> {
        port.is_none()
            .then_some(Protocol::Own(|address, security| pingable(Connection::open(address, security))))
    }

    fn is_settled<'a>(&self, cluster: StartedCluster<'a>, _limit: Duration) -> Answer<'a, ()> {
        Box::pin(async move {
            let (nodes, mut first) = (&cluster.plan.seats, None);
            for node_spec in nodes {
                let status = Status::ask(&node_spec.address()).await?;
                let is_complete = status.is_ready && status.nodes == nodes.len();
                if !is_complete || *first.get_or_insert(status) != status {
                    return None;
                }
            }
            Some(())
        })
    }

    fn survey<'a>(&self, contact: Contact<'a>) -> Attempt<'a, Survey> {
        Box::pin(survey::ask(contact))
    }

    fn observers(&self, nodes: &[(String, String)], security: &Security) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| NodeObserver {
            address: address.to_owned(),
            security: as_client(security),
            connection: None,
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_LOG: &str = "Galera does not expose its log";
        const {
            &[
                (CheckName::OneLeaderPerTerm.as_str(), "Galera has no leader"),
                (CheckName::LogMatching.as_str(), NO_LOG),
                (CheckName::LeaderCompleteness.as_str(), NO_LOG),
                (
                    CheckName::AppliedWithinCommit.as_str(),
                    "Galera does not report writes that are committed but not applied",
                ),
                (
                    CheckName::SameState.as_str(),
                    "Galera does not tell to which position the data belongs that a read returns",
                ),
            ]
        }
    }
}
