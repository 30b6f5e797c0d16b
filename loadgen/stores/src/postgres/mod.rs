//! PostgreSQL with Patroni.
//!
//! A term is a *timeline*: a standby begins a new one when it is promoted. An index is a position in the write-ahead log. Positions
//! on different timelines say nothing about each other.

pub mod client;
mod guarantees;
mod observe;
mod settings;

use std::sync::LazyLock;
use std::time::Duration;

use hosts::security::client::Security;
use record::CheckName;
use storefile::StoreFile;

use crate::store::dialect::{Dialect, HOST, Login, PORT, Rule};
use crate::store::{
    Answer, Attempt, Contact, Inspector, Introduction, Observer, Protocol, StartedCluster, Survey,
    observe_each,
};
use crate::target::sql::DATABASE;
pub(crate) use guarantees::MANUAL;
use observe::PatroniObserver;

/// The name of the port of Patroni's REST interface.
const PATRONI: &str = "patroni";

/// PostgreSQL's store file.
pub(crate) static FILE: LazyLock<&StoreFile> =
    LazyLock::new(|| StoreFile::built_in("postgres", include_str!("store.yaml")));

/// The URLs of libpq, and the parameters of JDBC and Prisma.
pub(crate) const DIALECT: Dialect = Dialect {
    schemes: &["postgresql", "pgsql"],
    tls_schemes: &[],
    default_port: Some(5432),
    path: Some(DATABASE),
    login: Login::UserFirst,
    password_variable: Some("PGPASSWORD"),
    tls_variable: Some("PGSSLMODE"),
    is_libpq: true,
    parameters: &[
        (&["host", "hostaddr"], Rule::Is(HOST)),
        (&["port"], Rule::Is(PORT)),
        (&["dbname"], Rule::Is(DATABASE)),
        (&["applicationname", "fallbackapplicationname"], Rule::Is(client::APPLICATION_NAME)),
        (
            &["targetsessionattrs", "targetservertype"],
            Rule::Only(
                &["any", "read-write", "primary", "master", "preferprimary"],
                "the client finds the primary among the nodes, and `--reads serializable` reads from all of them",
            ),
        ),
        (&["loadbalancehosts"], Rule::Only(&["disable", "false"], "--route chooses among the nodes")),
        (&["clientencoding"], Rule::Only(&["utf8", "utf-8", "auto"], "the client uses UTF-8, so remove it")),
        (
            &["channelbinding"],
            Rule::Only(
                &["disable", "prefer"],
                "remove it, and use sslmode=verify-full, which also keeps others from posing as the server",
            ),
        ),
        (&["gssencmode"], Rule::Only(&["disable", "prefer"], "encrypt with sslmode instead of GSSAPI")),
        (
            &["sslnegotiation"],
            Rule::Only(&["postgres"], "remove it: PostgreSQL also takes the usual request for TLS"),
        ),
        (&["sslsni"], Rule::Only(&["1"], "the name of the host is always sent, so remove it")),
        (
            &["schema", "currentschema", "searchpath"],
            Rule::Only(
                &["public"],
                "the table is in the first schema of the search path: write options=-csearch_path%3DNAME",
            ),
        ),
        (&["service"], Rule::Only(&[], "write the host, user and database of the service in the URL")),
        (
            &["pgbouncer", "preparethreshold", "statementcachesize", "rewritebatchedinserts"],
            Rule::NoEffect("it is an option of another client"),
        ),
    ],
};

/// `observer: postgres`.
#[derive(Debug)]
pub(crate) struct PatroniInspector;

impl Inspector for PatroniInspector {
    fn observed_port(&self) -> Option<&'static str> {
        Some(PATRONI)
    }

    /// The other ports respond only while there is a leader.
    fn protocol(&self, port: Option<&str>) -> Option<Protocol> {
        (port == Some("etcd-peer")).then_some(Protocol::Http("/version"))
    }

    fn is_settled<'a>(&self, cluster: StartedCluster<'a>, limit: Duration) -> Answer<'a, ()> {
        Box::pin(observe::is_settled(cluster, limit))
    }

    fn survey<'a>(&self, contact: Contact<'a>) -> Attempt<'a, Survey> {
        Box::pin(client::survey::ask(contact, &guarantees::DURABILITY))
    }

    fn introduction<'a>(&self, address: &'a str, _: &'a Security) -> Attempt<'a, Option<Introduction>> {
        Box::pin(async move { Ok(observe::introduction(address).await) })
    }

    fn observers(&self, nodes: &[(String, String)], _: &Security) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| PatroniObserver { address: address.to_owned() })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_LOG: &str = "Patroni does not expose the write-ahead log";
        const {
            &[
                (
                    CheckName::OneLeaderPerTerm.as_str(),
                    "standbys that do not know of each other may begin timelines with the same number",
                ),
                (CheckName::LogMatching.as_str(), NO_LOG),
                (CheckName::LeaderCompleteness.as_str(), NO_LOG),
                (
                    CheckName::AppliedWithinCommit.as_str(),
                    "Patroni does not report which part of the write-ahead log is on several nodes",
                ),
                (
                    CheckName::Monotonic.as_str(),
                    "a former leader gives up what only it has, so that its position decreases",
                ),
                (CheckName::SameState.as_str(), "PostgreSQL has no digest of its data"),
            ]
        }
    }
}
