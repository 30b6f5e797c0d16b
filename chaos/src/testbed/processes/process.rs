//! Process faults. The operating system must confirm each before it counts as injected.

use reports::record::Evidence;

use crate::cluster::Cluster;
use crate::monitor::Monitor;
use crate::testbed::{Injection, Result, evidence_of};

pub(super) async fn kill(cluster: &mut Cluster, monitor: &Monitor, injection: &mut Injection<'_>) -> Result {
    // The leader at this moment, before the observer notices the kill.
    let leader = monitor.leader();
    for &node in injection.nodes {
        let killed = cluster.node_mut(node).kill().await;
        monitor.set_down(node, true);
        let process = describe(cluster, node, killed?, leader);
        injection.add_evidence(true, format!("{process} was killed (SIGKILL)"));
    }
    Ok(())
}

/// Names the process that a node had, and says whether it led.
pub(super) fn describe(cluster: &Cluster, node: usize, pid: i32, leader: Option<usize>) -> String {
    let led = if leader == Some(node) { ", which led," } else { "" };
    format!("process {pid} of {}{led}", cluster.nodes()[node].name())
}

pub(super) async fn stop(cluster: &mut Cluster, monitor: &Monitor, injection: &mut Injection<'_>) -> Result {
    for &node in injection.nodes {
        let may_kill = cluster.kills_after_stop_timeout();
        let process = cluster.node_mut(node);
        let (stopped, how) = match process.stop().await {
            Err(error) if may_kill && !error.is_crash() && process.pid().is_some() => (
                process.kill().await,
                format!("was killed (SIGKILL) after SIGTERM: {error}"),
            ),
            stopped => (stopped, "stopped gracefully (SIGTERM)".to_owned()),
        };
        monitor.set_down(node, true);
        injection.add_evidence(true, format!("process {} of {} {how}", stopped?, process.name()));
    }
    Ok(())
}

pub(super) async fn pause(cluster: &mut Cluster, injection: &mut Injection<'_>) -> Result {
    for &node in injection.nodes {
        let pid = cluster.node_mut(node).pause().await?;
        let name = cluster.nodes()[node].name();
        injection.add_evidence(true, format!("process {pid} of {name} is suspended"));
    }
    Ok(())
}

/// Restarts nodes, all at once, and waits until each responds.
pub(super) async fn restart(
    cluster: &mut Cluster,
    nodes: &[usize],
    monitor: &Monitor,
    evidence: &mut Vec<Evidence>,
) -> Result {
    let down: Vec<usize> = nodes
        .iter()
        .copied()
        .filter(|node| cluster.nodes()[*node].pid().is_none())
        .collect();
    let mut started = Ok(());
    for &node in &down {
        // One that does not start must not keep the others down.
        started = started.and(cluster.node_mut(node).start().await);
    }
    started?;
    for &node in &down {
        cluster.node_mut(node).ready().await?;
        monitor.set_down(node, false);
        let process = &cluster.nodes()[node];
        let what = format!(
            "{} restarted as process {}",
            process.name(),
            process.pid().unwrap_or_default()
        );
        evidence.push(evidence_of(true, what));
    }
    Ok(())
}

pub(super) async fn resume(cluster: &mut Cluster, injection: &mut Injection<'_>) -> Result {
    for &node in injection.nodes {
        if cluster.nodes()[node].is_paused() {
            let pid = cluster.node_mut(node).resume().await?;
            let name = cluster.nodes()[node].name();
            injection.add_evidence(true, format!("process {pid} of {name} resumed"));
        }
    }
    Ok(())
}
