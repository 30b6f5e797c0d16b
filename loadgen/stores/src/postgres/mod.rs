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

use crate::store::{Answer, Formation, Inspector, Observer, Protocol, Settings, credential, observe_each};
pub(crate) use guarantees::MANUAL;
use observe::PatroniObserver;

/// The name of the port of Patroni's REST interface.
const PATRONI: &str = "patroni";

/// Its store file.
pub(crate) static FILE: LazyLock<&StoreFile> =
    LazyLock::new(|| StoreFile::built_in("postgres", include_str!("store.yaml")));

/// `observer: postgres`.
#[derive(Debug)]
pub(crate) struct Patronis;

impl Inspector for Patronis {
    fn observed_port(&self) -> Option<&'static str> {
        Some(PATRONI)
    }

    /// The other ports respond only while there is a leader.
    fn protocol(&self, port: Option<&str>) -> Option<Protocol> {
        (port == Some("etcd-peer")).then_some(Protocol::Http("/version"))
    }

    fn is_settled<'a>(&self, cluster: Formation<'a>, limit: Duration) -> Answer<'a, ()> {
        Box::pin(observe::is_settled(cluster, limit))
    }

    fn settings_in_force<'a>(&self, address: &'a str, security: &'a Security) -> Answer<'a, Settings> {
        Box::pin(async move {
            client::connection::settings(address, credential(security).as_deref(), &guarantees::DURABILITY)
                .await
                .ok()
        })
    }

    fn observers(&self, nodes: &[(String, String)], _: &Security) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| PatroniObserver {
            address: address.to_owned(),
        })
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
                (
                    CheckName::SameState.as_str(),
                    "PostgreSQL has no digest of its data",
                ),
            ]
        }
    }
}
