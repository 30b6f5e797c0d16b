//! Restores old copies of node data, as an administrator does with a backup, or a machine that reverts to its last snapshot.
//!
//! The node loses everything that it confirmed after the copy, and nothing on its disk shows this. Two numbers prove the loss: the
//! highest index that the copy can contain, and the node's index right before it was killed.

use engine::clock::RunClock;
use record::{Evidence, NodeSample, Role};
use scenario::monitor::Monitor;
use scenario::testbed::{ClusterError, evidence_of, neutral_evidence};

use super::process;
use crate::cluster::{Cluster, DataCopy};

/// The copy of one node's data.
pub(super) struct Backup {
    node: usize,
    /// `None` once the copy was restored.
    copy: Option<DataCopy>,
    /// The node's last sample before the copy: the copy contains at least this much.
    before: Option<NodeSample>,
    /// The first sample after the copy: the copy contains at most this much.
    after: Option<NodeSample>,
}

/// Copies the data of nodes while they keep running.
pub(super) async fn take(
    cluster: &mut Cluster,
    nodes: &[usize],
    monitor: &Monitor,
    backups: &mut Vec<Backup>,
    evidence: &mut Vec<Evidence>,
) -> Result<(), ClusterError> {
    for &node in nodes {
        let before = monitor.log().last_sample(node);
        let copy = Some(cluster.node_mut(node).copy_data().await?);
        monitor.wait_for_samples_of(&[node]).await;
        let after = monitor.log().last_sample(node).filter(|after| Some(after) != before.as_ref());
        let name = cluster.nodes()[node].name();
        evidence.push(neutral_evidence(format!("the data of {name} was copied")));
        backups.push(Backup { node, copy, before, after });
    }
    Ok(())
}

/// Whether some copies have not been restored yet.
pub(super) fn is_pending(backups: &[Backup]) -> bool {
    backups.iter().any(|backup| backup.copy.is_some())
}

/// Kills all nodes, then restarts them on the copies.
pub(super) async fn restore(
    cluster: &mut Cluster,
    backups: &mut [Backup],
    monitor: &Monitor,
    clock: RunClock,
    evidence: &mut Vec<Evidence>,
) -> Result<(), ClusterError> {
    for backup in backups.iter().filter(|backup| backup.copy.is_some()) {
        let process = cluster.node_mut(backup.node);
        if process.pid().is_some() {
            let killed = process.kill().await;
            monitor.set_down(backup.node, true);
            killed?;
        }
    }
    for backup in backups.iter_mut() {
        let Some(copy) = backup.copy.take() else { continue };
        // Drain samples of the old process, so that they are not taken for samples of the new one.
        monitor.wait_for_samples_of(&[backup.node]).await;
        let (name, last) = (cluster.nodes()[backup.node].name(), monitor.log().last_sample(backup.node));
        evidence.push(data_loss(name, last.as_ref(), backup.after.as_ref()));
        let left = backup.before.as_ref().and_then(|before| before.log.clone());
        monitor.log().note_restored_data(NodeSample {
            // If the node had not reported its log before the copy, nothing can be expected of it.
            log: last.and_then(|last| last.log).map(|_| left.unwrap_or_default()),
            ..NodeSample::bare(name, clock.now(), Role::Down)
        });
        copy.put_back().await?;
    }
    let nodes: Vec<usize> = backups.iter().map(|backup| backup.node).collect();
    process::restart(cluster, &nodes, monitor, evidence).await
}

/// Removes the copies that were not restored.
pub(super) fn discard(backups: &mut [Backup], evidence: &mut Vec<Evidence>) {
    for backup in backups {
        if backup.copy.take().is_some() {
            let what = "the run ended before the copy was restored; it was removed";
            evidence.push(evidence_of(false, what.to_owned()));
        }
    }
}

/// Whether a node that had reached `last` loses confirmed entries when it restarts on a copy that reaches at most `copied`.
fn data_loss(name: &str, last: Option<&NodeSample>, copied: Option<&NodeSample>) -> Evidence {
    // A store without indexes always reports 0.
    let (Some(last @ 1..), Some(copied)) = (last.map(confirmed), copied.map(confirmed)) else {
        let what = format!("{name} did not report an index, so it is unknown whether it lost anything");
        return evidence_of(false, what);
    };
    if last > copied {
        evidence_of(
            true,
            format!(
                "{name} had confirmed everything up to index {last}, and was set back to {copied} at most"
            ),
        )
    } else {
        evidence_of(false, format!("{name} had confirmed nothing since the copy, so it has lost nothing"))
    }
}

/// The last index that a node has on disk, or the last that it has applied if it does not report the former.
fn confirmed(sample: &NodeSample) -> u64 {
    sample.log.as_ref().map_or(sample.applied, |log| log.durable)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_loses_data_only_if_it_confirmed_more_than_the_copy_holds() {
        let at = |applied| NodeSample { applied, ..NodeSample::bare("n1", 0, Role::Follower) };
        let (early, late) = (at(7), at(9));
        assert!(data_loss("n1", Some(&late), Some(&early)).effective);
        for (last, copied) in [(Some(&late), Some(&late)), (Some(&late), None), (None, None)] {
            let seen = data_loss("n1", last, copied);
            assert!(!seen.effective && !seen.neutral, "{seen:?}");
        }
        let without_indexes = data_loss("n1", Some(&at(0)), Some(&at(0)));
        assert_eq!(without_indexes, data_loss("n1", None, None));
    }
}
