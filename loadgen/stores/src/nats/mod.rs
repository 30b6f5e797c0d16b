//! The key-value store of NATS JetStream.
//!
//! The bucket is a replicated stream. Its leader counts as the leader of the cluster, since all reads and writes of the load go
//! through it. It has three replicas unless `replicas` says otherwise; further servers only pass requests on.
//!
//! An index is a sequence of the stream. There are no terms in what all versions report, and no digest of the data: numbers and sizes
//! of the messages stand for it.

pub mod client;
mod guarantees;
mod observe;
mod status;

use std::sync::LazyLock;
use std::time::Duration;

use hosts::security::client::Security;
use record::CheckName;
use storefile::StoreFile;

use crate::store::dialect::{Dialect, Login};
use crate::store::http::Http;
use crate::store::probe::pingable;
use crate::store::terms::ObservedTerm;
use crate::store::{
    Answer, Attempt, Contact, Inspector, Introduction, Observer, Protocol, QuotaGauge, StartedCluster,
    StoreInfo, Survey, observe_each,
};
use client::account;
use client::connection::Connection;
pub(crate) use guarantees::MANUAL;
use observe::ServerObserver;
use status::{Status, page_address};

const SYNC_INTERVAL: &str = "sync_interval";
const ALWAYS: &str = "always";

/// The store file of NATS.
pub(crate) static FILE: LazyLock<&StoreFile> =
    LazyLock::new(|| StoreFile::built_in("nats", include_str!("store.yaml")));

/// The URLs of `nats --server`.
pub(crate) const DIALECT: Dialect = Dialect {
    tls_schemes: &["tls"],
    default_port: Some(4222),
    login: Login::SecretFirst,
    password_variable: Some("NATS_PASSWORD"),
    ..Dialect::PLAIN
};

/// `observer: nats`.
#[derive(Debug)]
pub(crate) struct NatsInspector;

impl Inspector for NatsInspector {
    fn describe(&self, info: &mut StoreInfo) {
        info.needs_this_machine = Some("its status page has a port of its own, which is not forwarded");
    }

    fn protocol(&self, port: Option<&str>) -> Option<Protocol> {
        let protocol = Protocol::Own(|address, _| pingable(Connection::open(address)));
        matches!(port, None | Some("route")).then_some(protocol)
    }

    fn is_settled<'a>(&self, cluster: StartedCluster<'a>, limit: Duration) -> Answer<'a, ()> {
        Box::pin(status::is_settled(cluster.plan, limit))
    }

    fn survey<'a>(&self, contact: Contact<'a>) -> Attempt<'a, Survey> {
        Box::pin(async move {
            if contact.at_url {
                return account::survey(contact).await;
            }
            let status = Status::ask(&mut Http::open(&page_address(contact.address)).await?).await;
            let config = status.ok_or("its monitoring page shows no status")?.config;
            // Servers before version 2.10 neither have nor report `sync_interval`.
            let interval = config
                .sync_interval
                .map(|nanos| humantime::format_duration(Duration::from_nanos(nanos)).to_string());
            let interval = config.sync_always.then(|| ALWAYS.to_owned()).or(interval);
            let settings =
                interval.map(|interval| (SYNC_INTERVAL.to_owned(), interval)).into_iter().collect();
            Ok(Survey { settings, ..Survey::default() })
        })
    }

    fn quota_gauge(&self, contact: Contact<'_>) -> Option<Box<dyn QuotaGauge>> {
        Some(Box::new(account::Account::at(contact)))
    }

    fn introduction<'a>(&self, address: &'a str, _: &'a Security) -> Attempt<'a, Option<Introduction>> {
        Box::pin(async move {
            let asked = async { status::server_name(&mut Http::open(&page_address(address)).await?).await };
            let name = asked.await.map_err(|error| {
                format!(
                    "shows no monitoring page at its last port; set `http_port` in its configuration: {error}"
                )
            })?;
            Ok(Some(Introduction { name, members: Vec::new(), mentions_names: true }))
        })
    }

    fn observers(&self, nodes: &[(String, String)], _: &Security) -> Vec<Box<dyn Observer>> {
        let term = ObservedTerm::default();
        observe_each(nodes, |name, address| ServerObserver {
            name: name.to_owned(),
            page: page_address(address),
            http: None,
            term: term.clone(),
            has_peers: false,
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_TERMS: &str = "NATS does not report its terms";
        const NO_LOG: &str = "NATS does not expose its log";
        const {
            &[
                (CheckName::OneLeaderPerTerm.as_str(), NO_TERMS),
                (CheckName::LogMatching.as_str(), NO_LOG),
                (CheckName::LeaderCompleteness.as_str(), NO_LOG),
                (CheckName::AppliedWithinCommit.as_str(), NO_LOG),
                (CheckName::Monotonic.as_str(), "a restarted server reads its messages one after the other"),
                (CheckName::SameState.as_str(), "NATS has no digest of its data"),
            ]
        }
    }
}
