//! Step 4: exactly one node says that it leads, or with shards at least one, and it takes writes.

use std::time::Duration;

use engine::clock::RunClock;
use nodes::cluster::{Cluster, MonitorGuard};
use record::{NodeSample, Role};
use scenario::monitor::Monitor;

use super::ProgressSink;
use super::finding::Finding;
use super::session::{Backoff, Session};

/// Time for the nodes of a cluster that takes writes to agree on their leader, and on their data.
const AGREE_WITHIN: Duration = Duration::from_secs(5);
/// How often the leader is asked to write. It may change meanwhile.
const WRITE_TRIES: usize = 5;

/// The monitor that runs use, here for sampling the current state of the nodes.
pub(super) struct Observers {
    monitor: Monitor,
    _polling: MonitorGuard,
    names: Vec<String>,
    /// The number of samples that have been looked at.
    known: usize,
}

impl Observers {
    pub(super) fn start(cluster: &Cluster) -> Observers {
        let (monitor, polling) = nodes::cluster::start_monitor(cluster, RunClock::start(), Box::new(|_| {}));
        Observers {
            monitor,
            _polling: polling,
            names: cluster.nodes().iter().map(|node| node.name().to_owned()).collect(),
            known: 0,
        }
    }

    /// A fresh sample of each node, if it responds.
    pub(super) async fn sample(&mut self) -> Vec<Option<NodeSample>> {
        self.monitor.sample_now().await;
        let recent = self.monitor.since(self.known);
        self.known += recent.len();
        let last = |name: &String| recent.iter().rfind(|sample| sample.node == *name);
        let each = self.names.iter().map(last);
        each.map(|sample| sample.filter(|sample| sample.is_answer()).cloned()).collect()
    }
}

/// The nodes that say that they lead.
pub(super) fn leaders(samples: &[Option<NodeSample>]) -> Vec<usize> {
    let leads = |node: &usize| samples[*node].as_ref().is_some_and(|sample| sample.role == Role::Leader);
    (0..samples.len()).filter(leads).collect()
}

/// Waits until exactly one node says that it leads. Returns it, with its term. With shards, the one that took the last write is preferred.
pub(super) async fn find(
    session: &Session,
    observers: &mut Observers,
    limit: Duration,
) -> Result<(usize, u64), Finding> {
    let (caller, mut backoff) = (&session.caller, Backoff::new());
    let leaders = loop {
        let samples = observers.sample().await;
        let leaders = leaders(&samples);
        let busy = leaders.iter().find(|leader| **leader == session.writer);
        if let Some(&leader) = busy.or(leaders.first()).filter(|_| leaders.len() == 1 || session.has_shards())
        {
            return Ok((leader, samples[leader].as_ref().map_or(0, |sample| sample.term)));
        }
        if !backoff.lasts(limit).await {
            break leaders;
        }
    };
    let without = "if the store has no leader, leave out `status` and `leader`";
    if leaders.is_empty() {
        let what = format!(
            "no node is the leader after {limit:?}, although {} takes writes",
            caller.name(session.writer)
        );
        let advice = match caller.file.leader {
            Some(_) => "the command has to exit with 0, and print the name or an address of the leader".to_owned(),
            None => caller.advice(
                "add a rule with `is: leader` that matches the response of the leader, before the one with `is: follower`",
                "answer `status` with `\"role\": \"leader\"` for the leader",
            ),
        };
        let finding = caller.with_status(Finding::new(what), &[session.writer]).await;
        return Err(finding.advice(format!("{advice};\n{without}")).after(session.partition.as_deref()));
    }
    let what = format!(
        "{} all say that they lead, for {limit:?} and without any fault in force",
        caller.names(&leaders)
    );
    let advice = match caller.file.leader {
        Some(_) => "the command has to print only the leader, and not the node that it asks".to_owned(),
        None => caller.advice(
            "narrow the rule with `is: leader`: it matches the response of a follower too",
            "report the role of the node that `node` names, and `leader` only if that node itself leads",
        ),
    };
    let finding = caller.with_status(Finding::new(what), &leaders[..2]).await;
    let advice = format!("{advice};\nif each leads for other keys, add `shards: {{}}`;\n{without}");
    Err(finding.advice(advice).after(session.partition.as_deref()))
}

/// Checks what the choice of targets and the check of terms rely on.
pub(super) async fn check(
    session: &mut Session,
    observers: &mut Observers,
    tell: &ProgressSink,
) -> Result<(), Finding> {
    let mut tries = 0;
    loop {
        // A command may take seconds.
        let limit = AGREE_WITHIN * if session.caller.file.leader.is_some() { 3 } else { 1 };
        let (leader, _) = find(session, observers, limit).await?;
        if !session.caller.file.takes_clients(leader) {
            tell.passed(format!("only {} leads; its kind takes no clients", session.caller.name(leader)));
            return Ok(());
        }
        let write = session.write_at(leader).await?;
        if write.is_acknowledged() && session.has_shards() {
            let leaders = session.caller.names(&leaders(&observers.sample().await));
            tell.passed(format!("shards are led by {leaders}; {} takes writes", write.name));
            return Ok(());
        }
        if write.is_acknowledged() {
            tell.passed(format!("only {} leads, and it takes writes", write.name));
            return Ok(());
        }
        // Waits until the cluster serves.
        let elsewhere = session.write().await?;
        tries += 1;
        if tries == WRITE_TRIES {
            let what = format!(
                "{} is taken for the leader, but takes no writes, and {} does",
                write.name, elsewhere.name
            );
            let finding = Finding::new(what).rows(write.rows());
            let finding = session.caller.with_status(finding, &[elsewhere.node, leader]).await;
            return Err(finding.advice("correct how the role is taken from the status"));
        }
    }
}

/// Checks what else the status says: every node answers, and idle nodes have the same digest.
pub(super) async fn check_status(
    session: &Session,
    observers: &mut Observers,
    tell: &ProgressSink,
) -> Result<(), Finding> {
    let (caller, mut backoff) = (&session.caller, Backoff::new());
    for node in caller.nodes() {
        tell.exchange(caller.show_status(node).await.0);
    }
    loop {
        let samples = observers.sample().await;
        let silent = samples.iter().position(Option::is_none);
        let digest = |node: usize| samples[node].as_ref().and_then(|sample| sample.digest.as_ref());
        let differing = caller.nodes().into_iter().find(|node| digest(*node) != digest(0));
        let (what, nodes, advice) = match (silent, differing) {
            (Some(node), _) => (
                format!("{} has no status", caller.name(node)),
                vec![node],
                caller.advice(
                    "add a rule with `is: follower` for this response",
                    "answer `status` for followers too, and within half a second",
                ),
            ),
            (None, Some(node)) => (
                format!("the digests of {} differ, although nothing is written", caller.names(&[0, node])),
                vec![0, node],
                "a digest must depend on the data alone; without one, runs compare the nodes by reading each key".to_owned(),
            ),
            (None, None) => {
                match digest(0) {
                    Some(_) => tell.passed("all nodes have the same digest"),
None if session.has_shards() => {}
                    None => tell.skipped("there is no digest, so runs compare the nodes by reading each key"),
                }
                return Ok(());
            }
        };
        if !backoff.lasts(AGREE_WITHIN).await {
            let finding = caller.with_status(Finding::new(what), &nodes).await.advice(advice);
            // A node without a status only disables checks, but a wrong digest causes false violations.
            if silent.is_none() {
                return Err(finding);
            }
            tell.warning(finding);
            return Ok(());
        }
    }
}
