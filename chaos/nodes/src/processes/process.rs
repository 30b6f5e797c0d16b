//! Process faults. They hit all their targets together, and the operating system must confirm each before it counts as injected.

use std::pin::Pin;

use futures_util::future::join_all;
use judge::facts::Deviation;
use record::Evidence;
use record::effects::KILLED_AFTER_SIGTERM;
use scenario::monitor::Monitor;
use scenario::testbed::{ClusterError, Result, evidence_of, neutral_evidence};

use super::proofs::{Effect, Observed};
use crate::cluster::Cluster;
use crate::node::Node;

/// An operation on one node, which needs no cluster.
type Task<T = Evidence> = Pin<Box<dyn Future<Output = Result<T>> + Send>>;

/// Runs the tasks together. In an external cluster, it runs one after the other, and none after an error.
fn together<T: Send>(
    cluster: &Cluster,
    tasks: Vec<Task<T>>,
) -> impl Future<Output = Observed<T>> + Send + use<T> {
    let is_external = cluster.is_external();
    async move {
        let mut results = Vec::new();
        if is_external {
            for task in tasks {
                results.push(task.await);
                if matches!(results.last(), Some(Err(_))) {
                    break;
                }
            }
        } else {
            results = join_all(tasks).await;
        }
        let (mut evidence, mut errors) = (Vec::new(), Vec::new());
        for result in results {
            match result {
                Ok(one) => evidence.push(one),
                Err(error) => errors.push(error),
            }
        }
        (evidence, worst(errors))
    }
}

/// Of the errors of several nodes, the one to report. A late start may be excused, so it must not hide the crash of another node.
pub(super) fn worst(errors: Vec<ClusterError>) -> Result {
    errors.into_iter().min_by_key(ClusterError::is_late_start).map_or(Ok(()), Err)
}

pub(super) fn kill(
    cluster: &Cluster,
    monitor: &Monitor,
    nodes: &[usize],
) -> impl Future<Output = Observed> + Send + use<> {
    // The leader at this moment, before the observer notices the kill.
    let leader = monitor.leader();
    let tasks = nodes.iter().map(|&node| -> Task {
        let (mut process, monitor) = (cluster.nodes()[node].shared(), monitor.clone());
        Box::pin(async move {
            // At once, so that the next fault does not take the node for the leader.
            monitor.set_down(node, true);
            let killed = process.kill().await;
            // Again, because the node may have been seen to start meanwhile.
            monitor.set_down(node, true);
            let process = describe_named(process.name(), killed?, leader == Some(node));
            Ok(evidence_of(true, format!("{process} was killed (SIGKILL)")))
        })
    });
    together(cluster, tasks.collect())
}

/// Names the process that a node had, and says whether it led.
pub(super) fn describe(cluster: &Cluster, node: usize, pid: i32, leader: Option<usize>) -> String {
    describe_named(cluster.nodes()[node].name(), pid, leader == Some(node))
}

fn describe_named(name: &str, pid: i32, has_led: bool) -> String {
    let led = if has_led { ", which led," } else { "" };
    format!("process {pid} of {name}{led}")
}

/// Stops the nodes with SIGTERM. With `may_kill`, a process that does not exit in time is killed.
pub(super) fn stop(
    cluster: &Cluster,
    monitor: &Monitor,
    nodes: &[usize],
    may_kill: bool,
) -> impl Future<Output = Observed<Effect>> + Send + use<> {
    let tasks = nodes.iter().map(|&node| -> Task<Effect> {
        let (mut process, monitor) = (cluster.nodes()[node].shared(), monitor.clone());
        Box::pin(async move {
            let (stopped, how, deviation) = match process.stop().await {
                Err(error) if may_kill && !error.is_crash() && process.pid().is_some() => (
                    process.kill().await,
                    format!("{KILLED_AFTER_SIGTERM}: {error}"),
                    Some(Deviation::KilledAfterSigterm),
                ),
                stopped => (stopped, "stopped gracefully (SIGTERM)".to_owned(), None),
            };
            monitor.set_down(node, true);
            let evidence = evidence_of(true, format!("process {} of {} {how}", stopped?, process.name()));
            Ok(Effect { evidence, deviation })
        })
    });
    together(cluster, tasks.collect())
}

pub(super) fn pause(cluster: &Cluster, nodes: &[usize]) -> impl Future<Output = Observed> + Send + use<> {
    let tasks = nodes.iter().map(|&node| -> Task {
        let mut process = cluster.nodes()[node].shared();
        Box::pin(async move {
            let pid = process.pause().await?;
            Ok(evidence_of(true, format!("process {pid} of {} is suspended", process.name())))
        })
    });
    together(cluster, tasks.collect())
}

pub(super) fn resume(cluster: &Cluster, nodes: &[usize]) -> impl Future<Output = Observed> + Send + use<> {
    let paused = nodes.iter().map(|node| &cluster.nodes()[*node]).filter(|node| node.is_paused());
    let tasks = paused.map(|node| -> Task {
        let mut process = node.shared();
        Box::pin(async move {
            let pid = process.resume().await?;
            Ok(evidence_of(true, format!("process {pid} of {} resumed", process.name())))
        })
    });
    together(cluster, tasks.collect())
}

/// Starts the nodes that have no process. The returned future waits until each responds, or has been ended again.
pub(super) async fn start(
    cluster: &mut Cluster,
    nodes: &[usize],
    monitor: &Monitor,
) -> impl Future<Output = Observed> + Send + use<> {
    let mut tasks: Vec<Task> = Vec::new();
    for &node in nodes {
        let process = cluster.node_mut(node);
        if process.pid().is_some() {
            continue;
        }
        // A node that does not start must not keep the others down.
        if let Err(error) = process.start().await {
            tasks.insert(0, Box::pin(std::future::ready(Err(error))));
            continue;
        }
        tasks.push(await_start(cluster, node, monitor));
    }
    together(cluster, tasks)
}

/// Waits for those of the nodes that have a process, like the future of [`start`].
pub(super) fn await_starts(
    cluster: &Cluster,
    nodes: &[usize],
    monitor: &Monitor,
) -> impl Future<Output = Observed> + Send + use<> {
    let running = nodes.iter().filter(|node| cluster.nodes()[**node].pid().is_some());
    together(cluster, running.map(|node| await_start(cluster, *node, monitor)).collect())
}

fn await_start(cluster: &Cluster, node: usize, monitor: &Monitor) -> Task {
    let process = &cluster.nodes()[node];
    let pid = process.pid().unwrap_or_default();
    let what = format!("{} restarted as process {pid}", process.name());
    let (started, monitor) = (process.started(), monitor.clone());
    Box::pin(async move {
        if !started.await? {
            return Ok(neutral_evidence(format!("{what}, which ended before it responded")));
        }
        monitor.set_down(node, false);
        Ok(evidence_of(true, what))
    })
}

/// Restarts nodes, and waits until each responds.
pub(super) async fn restart(
    cluster: &mut Cluster,
    nodes: &[usize],
    monitor: &Monitor,
    evidence: &mut Vec<Evidence>,
) -> Result {
    let (observed, result) = start(cluster, nodes, monitor).await.await;
    evidence.extend(observed);
    result
}

#[cfg(test)]
mod tests {
    use scenario::testbed::LateStart;

    use super::*;

    #[test]
    fn no_late_start_hides_the_crash_of_another_node() {
        let errors = vec![
            ClusterError::NotReady {
                node: "n1".to_owned(),
                port: 1,
                waited: std::time::Duration::ZERO,
                log: "log".into(),
            },
            LateStart::default().of("n2".to_owned(), "store".to_owned()),
            ClusterError::OutOfMemory { node: "n3".to_owned() },
        ];
        let reported = worst(errors);
        assert!(matches!(reported, Err(ClusterError::OutOfMemory { .. })), "{reported:?}");
    }
}
