//! Redis and Valkey, with or without Sentinel.
//!
//! There are no terms. Each promotion that is observed counts as one, so that of two primaries the later one is the leader. An index
//! is an offset in the replication stream, and says nothing across a failover.

pub mod client;
mod guarantees;
mod observe;
mod sentinel;
mod survey;

use std::sync::LazyLock;
use std::time::Duration;

use hosts::security::client::Security;
use record::CheckName;
use storefile::StoreFile;

use crate::store::dialect::{Dialect, Login, Rule};
use crate::store::probe::pingable;
use crate::store::terms::ObservedTerm;
use crate::store::{
    Answer, Attempt, Contact, GAUGE_TIMEOUT, Inspector, Observer, Protocol, QuotaGauge, StartedCluster,
    Survey, as_client, observe_each,
};
use client::connection::Connection;
pub(crate) use guarantees::{MANUAL, VALKEY_MANUAL};
use observe::ServerObserver;

/// The store file of Redis.
pub(crate) static FILE: LazyLock<&StoreFile> =
    LazyLock::new(|| StoreFile::built_in("redis", include_str!("store.yaml")));

/// The store file of Valkey, which differs from Redis's only in names.
pub(crate) static VALKEY_FILE: LazyLock<&StoreFile> = LazyLock::new(|| {
    let text = FILE.text.replace("redis-server", "valkey-server");
    let text = text.replace("redis-cli", "valkey-cli");
    StoreFile::built_in("valkey", &text.replace(": redis", ": valkey"))
});

/// The URLs of `redis-cli -u`, and the parameters of redis-py and go-redis.
pub(crate) const DIALECT: Dialect = Dialect {
    schemes: &[],
    tls_schemes: &["rediss"],
    default_port: Some(6379),
    path: Some(client::DB),
    login: Login::SecretFirst,
    password_variable: Some("REDISCLI_AUTH"),
    tls_variable: None,
    is_libpq: false,
    parameters: &[
        (&["database"], Rule::Is(client::DB)),
        (&["protocol"], Rule::Only(&["2", "resp2"], "the client speaks RESP2, so remove it")),
        (&["clientname", "decoderesponses"], Rule::NoEffect("it is an option of another client")),
    ],
};

/// The URLs of `valkey-cli -u`.
pub(crate) const VALKEY_DIALECT: Dialect = Dialect { tls_schemes: &["valkeys"], ..DIALECT };

/// `observer: redis`.
#[derive(Debug)]
pub(crate) struct RedisInspector;

impl Inspector for RedisInspector {
    fn protocol(&self, port: Option<&str>) -> Option<Protocol> {
        let protocol = Protocol::Own(|address, security| pingable(Connection::open(address, security)));
        matches!(port, None | Some(sentinel::PORT)).then_some(protocol)
    }

    fn is_settled<'a>(&self, cluster: StartedCluster<'a>, limit: Duration) -> Answer<'a, ()> {
        Box::pin(sentinel::is_settled(cluster, limit))
    }

    fn survey<'a>(&self, contact: Contact<'a>) -> Attempt<'a, Survey> {
        Box::pin(survey::ask(contact))
    }

    fn quota_gauge(&self, contact: Contact<'_>) -> Option<Box<dyn QuotaGauge>> {
        Some(Box::new(survey::MemoryGauge(contact.connect(GAUGE_TIMEOUT))))
    }

    fn observers(&self, nodes: &[(String, String)], security: &Security) -> Vec<Box<dyn Observer>> {
        let term = ObservedTerm::default();
        observe_each(nodes, |_, address| ServerObserver {
            address: address.to_owned(),
            security: as_client(security),
            connection: None,
            term: term.clone(),
            last_offset: None,
            digests: observe::DigestPace::default(),
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_TERMS: &str = "Redis has no terms";
        const NO_LOG: &str = "Redis has no log of what is committed";
        const OFFSETS: &str = "offsets do not identify a state across a failover";
        const {
            &[
                (CheckName::OneLeaderPerTerm.as_str(), NO_TERMS),
                (CheckName::LogMatching.as_str(), NO_LOG),
                (CheckName::LeaderCompleteness.as_str(), NO_LOG),
                (CheckName::AppliedWithinCommit.as_str(), NO_LOG),
                (CheckName::Monotonic.as_str(), OFFSETS),
                (CheckName::SameState.as_str(), OFFSETS),
            ]
        }
    }
}
