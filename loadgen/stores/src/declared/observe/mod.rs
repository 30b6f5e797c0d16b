//! Observers for a store that has none in Rust: from `status`, from the command `leader`, or from the mere fact that a node responds.
//!
//! Little is concluded from what such a node reports. Its role selects targets, its index is shown, and its digest is compared after the
//! load. The only invariant is `one_leader_per_term`, and only if every leader has named its term.

mod leader;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::time::Duration;

use hosts::security::client::{Security, with_token};
use record::{CheckName, NodeSample, Role};
use storefile::StoreFile;
use storefile::model::Operation;

use self::leader::LeaderCommand;
pub(super) use self::leader::named_node;
use super::Launcher;
use super::answer::NodeReport;
use crate::store::terms::ObservedTerm;
use crate::store::{Answer, Observer};
use crate::target::{NodeConnection, Plan, Target};
use crate::wire::Options;

/// The time limit for a node's response. The monitor gives up earlier.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
const NO_LOG: &str = "a store file shows no log";
const LOOSE_INDEX: &str = "the index of a store file need not be that of Raft";
/// The checks that these observers cannot support. The first is supported if leaders report their terms.
const UNSUPPORTED: &[(&str, &str)] = &[
    (CheckName::OneLeaderPerTerm.as_str(), "`status` has not named the term of each leader"),
    (CheckName::LogMatching.as_str(), NO_LOG),
    (CheckName::LeaderCompleteness.as_str(), NO_LOG),
    (CheckName::Monotonic.as_str(), LOOSE_INDEX),
    (CheckName::AppliedWithinCommit.as_str(), LOOSE_INDEX),
    (CheckName::SameState.as_str(), LOOSE_INDEX),
];

/// What the observers of a cluster have learnt of its terms. Clones share it.
#[derive(Debug, Clone, Default)]
pub(super) struct Observation {
    terms: Arc<ReportedTerms>,
    /// Synthetic terms, for leaders that report none.
    promotions: ObservedTerm,
}

#[derive(Debug, Default)]
struct ReportedTerms {
    highest: AtomicU64,
    was_named: AtomicBool,
    was_missing: AtomicBool,
}

/// The port at which a node is asked for its status, counted from 0.
pub(super) fn observed_port(file: &StoreFile) -> usize {
    let status = file.client.requests().and_then(|requests| requests.status.as_ref());
    let port = status.and_then(|status| file.port_number(status.port.as_ref()?));
    port.unwrap_or_default()
}

impl Observation {
    /// An observer for each node of the plan; `nodes` has their names and the addresses of their [`observed_port`].
    pub(super) fn observers(
        &self,
        launcher: &Launcher,
        plan: &Plan,
        client: &Arc<dyn Target>,
        nodes: &[(String, String)],
        security: &Security,
    ) -> Vec<Box<dyn Observer>> {
        let options =
            Options { connect_timeout: RESPONSE_TIMEOUT, keep_alive: RESPONSE_TIMEOUT, waiting_max: 16 };
        let observer = |(node, (_, address)): (usize, &(String, String))| -> Box<dyn Observer> {
            Box::new(NodeObserver {
                file: launcher.file,
                client: Arc::clone(client),
                connection: NodeConnection::new(
                    client,
                    address,
                    options.clone(),
                    with_token(security, &|token| client.credential(token)),
                ),
                command: LeaderCommand::of(launcher, plan, node),
                has_port: launcher.file.ports_of(node).contains(&observed_port(launcher.file)),
                observation: self.clone(),
            })
        };
        nodes.iter().enumerate().map(observer).collect()
    }

    /// The checks that the samples so far do not allow, each with the reason.
    pub(super) fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        let has_terms = self.terms.was_named.load(SeqCst) && !self.terms.was_missing.load(SeqCst);
        &UNSUPPORTED[usize::from(has_terms)..]
    }

    /// Converts a report to a sample. Without reported terms, the later of two leaders gets the higher term: the other may be deposed
    /// without knowing it.
    fn sample(&mut self, report: NodeReport) -> NodeSample {
        let leads = report.role == Some(Role::Leader);
        let terms = &self.terms;
        terms.was_named.fetch_or(leads && report.term.is_some(), SeqCst);
        terms.was_missing.fetch_or(leads && report.term.is_none(), SeqCst);
        let highest = terms.highest.fetch_max(report.term.unwrap_or(0), SeqCst);
        let term = match report.term {
            Some(term) => term,
            None if leads || highest == 0 => self.promotions.observe(leads),
            None => highest,
        };
        let index = report.index.unwrap_or(0);
        NodeSample {
            term,
            commit: index,
            applied: index,
            digest: report.digest,
            ..NodeSample::bare("", 0, if leads { Role::Leader } else { Role::Follower })
        }
    }
}

struct NodeObserver {
    file: &'static StoreFile,
    client: Arc<dyn Target>,
    connection: NodeConnection,
    command: Option<LeaderCommand>,
    /// Whether the node's kind has the port at which nodes are asked.
    has_port: bool,
    observation: Observation,
}

impl NodeObserver {
    async fn report(&self) -> Option<NodeReport> {
        if !self.has_port {
            return Some(NodeReport::default());
        }
        let body = self.connection.status_body(RESPONSE_TIMEOUT).await.ok()?;
        if self.file.client.builtin.is_none() {
            return NodeReport::decode(&body).ok();
        }
        let status = self.client.probed(&body).ok()?;
        let sharding = self.file.shards.and(self.client.sharding());
        let mut shards = sharding.into_iter().flat_map(|sharding| sharding.shards(&body));
        let leads = (!status.node.is_empty() && status.node == status.leader)
            || shards.any(|shard| shard.nodes[0].id == status.node);
        Some(NodeReport {
            role: (leads && self.file.operations().contains(&Operation::Status)).then_some(Role::Leader),
            ..NodeReport::default()
        })
    }
}

impl Observer for NodeObserver {
    fn asks_node(&self) -> bool {
        self.has_port
    }

    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let mut report = self.report().await?;
            if let Some(command) = &mut self.command {
                report.role = command.names_node().then_some(Role::Leader);
                // The command's result may be seconds old. Combined with the current term, a deposed leader would seem to lead in its
                // successor's term.
                report.term = None;
            }
            if self.file.shards.is_some() {
                // Terms, indexes and digests of different shards cannot be compared.
                report = NodeReport { role: report.role, ..NodeReport::default() };
            }
            Some(self.observation.sample(report))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report(role: Role, term: Option<u64>) -> NodeReport {
        NodeReport { role: Some(role), term, ..NodeReport::default() }
    }

    fn has_terms(observation: &Observation) -> bool {
        observation.unsupported_checks().len() < UNSUPPORTED.len()
    }

    #[test]
    fn without_terms_the_later_of_two_leaders_counts() {
        let mut nodes = vec![Observation::default(); 2];
        let mut term = |node: usize, role| nodes[node].sample(report(role, None)).term;
        assert_eq!((term(0, Role::Leader), term(1, Role::Follower)), (1, 1));
        assert_eq!((term(1, Role::Leader), term(0, Role::Leader)), (2, 1));
        assert!(!has_terms(&nodes[0]));
    }

    #[test]
    fn only_leaders_have_to_name_their_term() {
        let mut nodes = vec![Observation::default(); 2];
        assert!(!has_terms(&nodes[0]));
        assert_eq!(nodes[0].sample(report(Role::Leader, Some(7))).term, 7);
        assert_eq!(nodes[1].sample(report(Role::Follower, None)).term, 7);
        assert!(has_terms(&nodes[0]));
        nodes[1].sample(report(Role::Leader, None));
        assert!(!has_terms(&nodes[0]));
    }
}
