//! Leadership transfers and snapshots: by the `operators` of a store file, or else by the admin service of the reference store.

use engine::operator::{self, Member};
use futures_util::future::join_all;
use record::Evidence;
use scenario::monitor::Monitor;
use scenario::testbed::{Occurrence, evidence_of};

use super::admin;
use super::operators::Operator;
use super::proofs::Observed;
use crate::cluster::Cluster;

/// All that a request needs, so that it can run in the background.
pub(super) struct Requester {
    nodes: Vec<Member>,
    of_reference_store: operator::Operator,
    /// `None` for the reference store.
    operator: Option<Operator>,
    monitor: Monitor,
}

impl Requester {
    pub(super) fn of(
        cluster: &Cluster,
        monitor: &Monitor,
        of_reference_store: operator::Operator,
    ) -> Requester {
        let nodes = (0..cluster.nodes().len()).map(|node| admin::member(cluster, node));
        Requester {
            nodes: nodes.collect(),
            of_reference_store,
            operator: Operator::of(cluster, monitor),
            monitor: monitor.clone(),
        }
    }

    /// Asks the leader to transfer leadership to each of these nodes in turn.
    pub(super) async fn transfers(self, nodes: Vec<usize>) -> Observed {
        let mut evidence = Vec::new();
        for node in nodes {
            evidence.push(self.transfer(node).await);
        }
        (evidence, Ok(()))
    }

    /// Asks these nodes to take a snapshot, all at once.
    pub(super) async fn snapshots(self, nodes: Vec<usize>) -> Observed {
        let snapshots = Vec::from_iter(nodes.into_iter().map(|node| self.snapshot(node)));
        (join_all(snapshots).await, Ok(()))
    }

    async fn transfer(&self, successor: usize) -> Evidence {
        let Some(leader) = self.monitor.leader() else {
            return evidence_of(false, "there was no leader to transfer from".to_owned());
        };
        if leader == successor {
            let name = &self.nodes[successor].name;
            return evidence_of(false, format!("{name} led already; nothing was done"));
        }
        match &self.operator {
            Some(operator) => operator.transfer(leader, successor).await,
            None => {
                let evidence =
                    self.of_reference_store.transfer(&self.nodes[leader], &self.nodes[successor]).await;
                if evidence.effective {
                    // The next fault that targets the leader must hit the new one.
                    self.monitor.sample_now().await;
                }
                evidence
            }
        }
    }

    async fn snapshot(&self, node: usize) -> Evidence {
        let evidence = match &self.operator {
            Some(operator) => operator.snapshot(node).await,
            None => self.of_reference_store.snapshot(&self.nodes[node]).await,
        };
        if evidence.effective {
            self.monitor.note_now(Occurrence::Snapshot, node);
        }
        evidence
    }
}
