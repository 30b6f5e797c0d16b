//! ZooKeeper 3.6 or later.
//!
//! An index is a *zxid*, as in the answers to clients. Its upper half is the epoch of a leader, which is the term, and its lower half
//! counts the changes in this epoch. While a node looks for a leader, it says nothing about itself and counts as unreachable.
//!
//! Faults between nodes need network namespaces. Before an election, a node tells the others the address on which it listens, and those
//! with a higher number connect to that address, whatever their own configuration says.

pub mod client;
mod four_letter_words;
mod guarantees;
mod names;
mod observe;

use std::future::ready;
use std::sync::LazyLock;
use std::time::Duration;

use hosts::security::client::Security;
use record::CheckName;
use storefile::StoreFile;
use tokio::time::timeout;

use crate::store::dialect::{Dialect, Login};
use crate::store::probe::pingable;
use crate::store::{Answer, Inspector, Observer, Protocol, StartedCluster, observe_each};
pub(crate) use guarantees::MANUAL;
pub use observe::DIGEST_INTERVAL;
use observe::{NodeObserver, Status, agree};

/// ZooKeeper's store file.
pub(crate) static FILE: LazyLock<&StoreFile> =
    LazyLock::new(|| StoreFile::built_in("zookeeper", include_str!("store.yaml")));

/// The connection strings of `zkCli.sh`, after the schemes that its users give them.
pub(crate) const DIALECT: Dialect = Dialect {
    schemes: &["zk"],
    default_port: Some(2181),
    path: Some(client::CHROOT),
    login: Login::UserAlways,
    ..Dialect::PLAIN
};

/// `observer: zookeeper`.
#[derive(Debug)]
pub(crate) struct ZookeeperInspector;

impl Inspector for ZookeeperInspector {
    /// The name and the role of a node come on two connections, which a load balancer may lead to different nodes.
    fn term_in_status(&self, status: &[u8]) -> Option<u64> {
        client::epoch(status)
    }

    fn protocol(&self, port: Option<&str>) -> Option<Protocol> {
        port.is_none().then_some(Protocol::Own(|address, security| {
            pingable(ready(Ok(four_letter_words::Address(address.to_owned(), security.clone()))))
        }))
    }

    fn is_settled<'a>(&self, cluster: StartedCluster<'a>, limit: Duration) -> Answer<'a, ()> {
        Box::pin(async move {
            let (mut nodes, plain) = (Vec::new(), crate::wire::Security::default());
            for node_spec in &cluster.plan.seats {
                let address = node_spec.address();
                let answer = timeout(limit, four_letter_words::ask(&address, &plain, "srvr")).await;
                nodes.push(Status::read(&answer.ok()?.ok()?)?);
            }
            agree(&nodes).then_some(())
        })
    }

    fn observers(&self, nodes: &[(String, String)], security: &Security) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| NodeObserver {
            address: address.to_owned(),
            security: security.without_token().clone(),
            serving_since: None,
            received: None,
            digests: String::new(),
        })
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const NO_LOG: &str = "ZooKeeper does not expose its log";
        const {
            &[
                (
                    CheckName::OneLeaderPerTerm.as_str(),
                    "a new leader of ZooKeeper still reports the term of the one before for a moment",
                ),
                (CheckName::LogMatching.as_str(), NO_LOG),
                (CheckName::LeaderCompleteness.as_str(), NO_LOG),
                (
                    CheckName::AppliedWithinCommit.as_str(),
                    "ZooKeeper does not report changes that are committed but not applied",
                ),
            ]
        }
    }
}
