//! etcd 3.4 or later.
//!
//! An index is a *revision* here, as in etcd's responses to clients. It counts changes of the data, and the data at a revision is
//! the same on all members. Entries that are committed but not applied have no revision yet. Term, vote and role come from
//! `/debug/vars`, which is a consistent snapshot of the Raft state. `Maintenance/Status` is not: it could combine the role of one
//! term with the number of the next, and so report a leader that never existed.

pub mod client;
mod compactions;
mod messages;
mod observe;
mod quota;

use std::sync::{Arc, LazyLock};
use std::time::Instant;

use hosts::security::client::Security;
use record::CheckName;
use serde::Deserialize;
use storefile::StoreFile;
use tokio::time::timeout;

use crate::store::dialect::{Dialect, Login};
use crate::store::http::Http;
use crate::store::{
    Attempt, Contact, GAUGE_TIMEOUT, Inspector, Introduction, Observer, Protocol, QuotaGauge, SAMPLE_TIMEOUT,
    StoreInfo, Survey, observe_each, settings,
};
use crate::wire::{Connection, Options};
use compactions::Compactions;
use observe::{MemberNames, MemberObserver, RaftStatus};

/// The setting that decides etcd's guarantees.
const NO_FSYNC: &str = "unsafe-no-fsync";

/// etcd's store file.
pub(crate) static FILE: LazyLock<&StoreFile> =
    LazyLock::new(|| StoreFile::built_in("etcd", include_str!("store.yaml")));

/// The endpoints of `etcdctl`. No other built-in store has URLs with `http`.
pub(crate) const DIALECT: Dialect = Dialect {
    schemes: &["http"],
    tls_schemes: &["https"],
    default_port: Some(2379),
    login: Login::UserAlways,
    password_variable: Some("ETCDCTL_PASSWORD"),
    ..Dialect::PLAIN
};

/// `observer: etcd`.
#[derive(Debug)]
pub(crate) struct EtcdInspector;

impl Inspector for EtcdInspector {
    fn describe(&self, info: &mut StoreInfo) {
        info.has_quota = true;
    }

    fn protocol(&self, port: Option<&str>) -> Option<Protocol> {
        matches!(port, None | Some("peer")).then_some(Protocol::Http("/version"))
    }

    /// With TLS, this also shows whether members accept the certificate of the clients.
    fn introduction<'a>(
        &self,
        address: &'a str,
        security: &'a Security,
    ) -> Attempt<'a, Option<Introduction>> {
        Box::pin(async move {
            let asked = async {
                let mut http = Http::secured(address, security.without_token()).await?;
                RaftStatus::read(&mut http).await
            };
            match asked.await {
                Ok(raft) => Ok(Some(raft.introduction())),
                Err(error) if security.uses_tls() => Err(format!(
                    "cannot be used with the certificates of `tls` in the file given with --on: {error}"
                )),
                // The run will show what is wrong with the member.
                Err(_) => Ok(None),
            }
        })
    }

    /// A member reports only its command line.
    fn survey<'a>(&self, contact: Contact<'a>) -> Attempt<'a, Survey> {
        #[derive(Deserialize)]
        struct Started {
            cmdline: Vec<String>,
        }
        let flags = async move {
            let mut http = Http::secured(contact.address, contact.security.without_token()).await.ok()?;
            let started: Started = serde_json::from_slice(&http.get("/debug/vars", 0).await.ok()?).ok()?;
            Some(settings::in_arguments(&started.cmdline))
        };
        Box::pin(async move {
            // HTTP may have a port of its own.
            let mut settings = timeout(GAUGE_TIMEOUT, flags).await.ok().flatten().unwrap_or_default();
            settings.retain(|name, _| name == NO_FSYNC);
            Ok(Survey { settings, ..Survey::default() })
        })
    }

    fn quota_gauge(&self, contact: Contact<'_>) -> Option<Box<dyn QuotaGauge>> {
        Some(Box::new(quota::MemberGauge::new(contact)))
    }

    fn observers(&self, nodes: &[(String, String)], security: &Security) -> Vec<Box<dyn Observer>> {
        let (names, compactions) = (MemberNames::default(), Compactions::default());
        let (start, security) = (Instant::now(), security.without_token());
        let options = Options { connect_timeout: SAMPLE_TIMEOUT, keep_alive: SAMPLE_TIMEOUT, waiting_max: 1 };
        observe_each(nodes, |name, address| MemberObserver {
            name: name.to_owned(),
            address: address.to_owned(),
            names: Arc::clone(&names),
            http: None,
            grpc: Connection::secured(address, options.clone(), security.clone()),
            security: security.clone(),
            compactions: compactions.clone(),
            last_hash: None,
            start,
            next_hash: start,
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const {
            &[
                (CheckName::LogMatching.as_str(), "etcd does not expose its log"),
                (CheckName::LeaderCompleteness.as_str(), "etcd does not expose its log"),
                (
                    CheckName::AppliedWithinCommit.as_str(),
                    "etcd does not report revisions that are committed but not applied",
                ),
            ]
        }
    }
}
