//! Disk faults that leave the data intact. A node injects them into itself on command; its counters and the way it exits prove the
//! effect.
//!
//! Several faults can affect one disk. When one ends, the others stay in force.

use std::time::Duration;

use engine::operator::Operator;
use record::Evidence;
use record::format::count;
use scenario::monitor::Monitor;
use scenario::testbed::{ClusterError, evidence_of, neutral_evidence};
use server::faults::{Answer, Command, DiskCounts, DiskFaults};

use super::commands::{NodeReply, send_commands};
use super::{admin, process};
use crate::cluster::{Cluster, NodeProcess};

/// The exit code of a node whose disk failed.
const EXIT_DISK_ERROR: i32 = 5;

/// A fault on the disks of some nodes.
pub(super) struct DiskFault {
    trouble: DiskFaults,
    /// The reply of each node before the fault.
    before: Vec<NodeReply>,
}

impl DiskFault {
    /// Reads the counters of the disks, and allows the nodes to exit if their disk will fail.
    pub(super) async fn prepare(
        cluster: &mut Cluster,
        nodes: &[usize],
        trouble: DiskFaults,
    ) -> Result<DiskFault, ClusterError> {
        let looks = nodes.iter().map(|node| (*node, Command::Look));
        let before = send_commands(cluster, looks.collect()).await?;
        if trouble.io_errors {
            for &node in nodes {
                cluster.node_mut(node).allow_exit(Some(EXIT_DISK_ERROR));
            }
        }
        Ok(DiskFault { trouble, before })
    }

    /// Injects the fault, in addition to the `others` in force.
    pub(super) async fn begin(
        &self,
        cluster: &mut Cluster,
        operator: &Operator,
        others: &[&DiskFault],
        evidence: &mut Vec<Evidence>,
    ) -> Result<(), ClusterError> {
        let all = self.before.iter().map(|reply| {
            let trouble = self.trouble.and(combined_trouble(others, reply));
            (reply.node, Command::Disk(trouble))
        });
        send_commands(cluster, all.collect()).await?;
        if self.trouble.full {
            // The log may not need more space for minutes, because it is preallocated. A snapshot needs it at once.
            for reply in &self.before {
                let asked = operator.snapshot(&admin::member(cluster, reply.node)).await;
                evidence.push(neutral_evidence(format!("requested a snapshot: {}", asked.what)));
            }
        }
        Ok(())
    }

    /// Removes the fault but leaves the `others` in force, records its effect, and restarts the nodes that exited because of it.
    /// Continues after errors, and returns the first.
    pub(super) async fn end(
        &self,
        cluster: &mut Cluster,
        others: &[&DiskFault],
        monitor: &Monitor,
        evidence: &mut Vec<Evidence>,
    ) -> Result<(), ClusterError> {
        let (mut result, mut ended) = (Ok(()), Vec::new());
        for before in &self.before {
            let process = cluster.node_mut(before.node);
            match end_on_node(process, before, combined_trouble(others, before), self.trouble, evidence).await
            {
                Ok(true) => ended.push(before.node),
                Ok(false) => {}
                Err(error) => result = result.and(Err(error)),
            }
            monitor.set_down(before.node, process.pid().is_none());
        }
        result.and(process::restart(cluster, &ended, monitor, evidence).await)
    }
}

/// The combined effect of these faults on the disk of one process.
fn combined_trouble(others: &[&DiskFault], reply: &NodeReply) -> DiskFaults {
    let here = others.iter().filter(|other| other.before.iter().any(|theirs| theirs.is_same_process(reply)));
    here.fold(DiskFaults::default(), |all, other| all.and(other.trouble))
}

/// Removes the fault from one node. Returns true if the node has exited because of it.
async fn end_on_node(
    process: &mut NodeProcess,
    before: &NodeReply,
    remaining: DiskFaults,
    trouble: DiskFaults,
    evidence: &mut Vec<Evidence>,
) -> Result<bool, ClusterError> {
    let name = process.name().to_owned();
    let ineligible = match admin::ineligible_reason(&process.address()).await.as_str() {
        "" => String::new(),
        ineligible => format!("; the node reported: {ineligible}"),
    };
    let reply = set_trouble(process, remaining).await;
    // The fault has had its effect by now. A node that does not reply is exiting.
    let has_failed =
        reply.as_ref().map_or(true, |after| after.disk.syncs_failed > before.answer.disk.syncs_failed);
    if trouble.io_errors
        && let Some(end) = process.allowed_exit(has_failed).await?
    {
        let last = process.last_answer().await;
        let counts =
            last.map(|last| observed_effect(trouble, &difference(&last.disk, &before.answer.disk)).1);
        let counts = counts.unwrap_or_else(|| "its disk counters are unknown".to_owned());
        let what =
            format!("{name} exited unexpectedly with {end}, which is allowed after a disk error: {counts}");
        evidence.push(evidence_of(true, what));
        return Ok(true);
    }
    if process.pid() != before.pid {
        let what = format!("{name} had confirmed the fault of its disk, and was ended while it was in force");
        evidence.push(evidence_of(true, what));
        return Ok(false);
    }
    process.allow_exit(remaining.io_errors.then_some(EXIT_DISK_ERROR));
    let after = reply?;
    let (shown, counts) = observed_effect(trouble, &difference(&after.disk, &before.answer.disk));
    evidence.push(evidence_of(shown, format!("the disk of {name}: {counts}{ineligible}")));
    let state =
        if remaining == DiskFaults::default() { "works again" } else { "is still affected by other faults" };
    evidence.push(evidence_of(after.trouble == remaining, format!("the disk of {name} {state}")));
    Ok(false)
}

/// Leaves only the `remaining` faults on the disk. Fails if the node has exited or is exiting.
async fn set_trouble(process: &mut NodeProcess, remaining: DiskFaults) -> Result<Answer, ClusterError> {
    process.send_command(Command::Disk(remaining)).await?;
    process.answer().await
}

fn difference(now: &DiskCounts, before: &DiskCounts) -> DiskCounts {
    DiskCounts {
        syncs: now.syncs - before.syncs,
        syncs_failed: now.syncs_failed - before.syncs_failed,
        bytes_dropped: now.bytes_dropped - before.bytes_dropped,
        reads_failed: now.reads_failed - before.reads_failed,
        out_of_space: now.out_of_space - before.out_of_space,
        syncs_held: now.syncs_held - before.syncs_held,
        held_ns: now.held_ns - before.held_ns,
        slowed: now.slowed - before.slowed,
        slowed_ns: now.slowed_ns - before.slowed_ns,
    }
}

/// Whether the counters show the fault, and a summary of them.
fn observed_effect(trouble: DiskFaults, counts: &DiskCounts) -> (bool, String) {
    let total = |ns| format!("{:.1?} in total", Duration::from_nanos(ns));
    if trouble.io_errors {
        let (failed, lost) = (counts.syncs_failed, count(counts.bytes_dropped, "unsynced byte"));
        let what = format!("{} answered EIO, with {lost} lost", count(failed, "sync"));
        return (failed > 0, what);
    }
    if trouble.full {
        let refused = counts.out_of_space;
        let what = format!("{} for space answered ENOSPC", count(refused, "request"));
        return (refused > 0, what);
    }
    if trouble.stall {
        let (held, long) = (counts.syncs_held, total(counts.held_ns));
        if held == 0 && counts.held_ns > 0 {
            return (true, format!("syncs that had stalled before were held for {long}"));
        }
        return (held > 0, format!("{} held for {long}", count(held, "sync")));
    }
    let (slowed, long) = (counts.slowed, total(counts.slowed_ns));
    let what = format!("{} slowed down by {long}", count(slowed, "call"));
    (slowed > 0, what)
}
