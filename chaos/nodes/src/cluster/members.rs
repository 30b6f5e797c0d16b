//! Whether the members of an external cluster are back after a restart, or after the run has broken their connections.
//!
//! That a process listens on the ports of a member says little: a wrong command may have started it without its data or its cluster.

use std::time::Duration;

use record::{NodeSample, Role};
use scenario::store::Observer;
use scenario::testbed::ClusterError;
use tokio::time::{Instant, sleep, timeout};

use super::Cluster;

/// Time for a member to report its identity after its start. Without a quorum, it may say nothing.
const IDENTITY_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const CHECK_THE_COMMAND: &str =
    "check that `restart` in the file given with --on starts it with its own data and settings";

impl Cluster {
    /// The name of a node with its host, such as `n2 on db2`.
    pub(crate) fn member_name(&self, node: usize) -> String {
        let name = &self.plan.seats[node].name;
        match self.hosts().and_then(|hosts| hosts.agents().get(node)) {
            Some(agent) => format!("{name} on {}", agent.host()),
            None => name.clone(),
        }
    }

    /// An error if the process that was just started for a member reports a different identity.
    pub(crate) async fn check_identity(&self, node: usize) -> Result<(), ClusterError> {
        let Some(Some(before)) = self.identities.get(node) else {
            return Ok(());
        };
        let (_, address) = self.observed(&self.nodes[node]);
        let answer = timeout(IDENTITY_TIMEOUT, self.kind.introduction(&address, self.security()));
        match answer.await {
            Ok(Ok(Some(now))) if now.name != *before => Err(self.member_error(
                node,
                &format!(
                    "was the member `{before}`, but the process that has taken its place is `{}`, whose answers say \
                     nothing about the store; {CHECK_THE_COMMAND}",
                    record::format::printable(&now.name)
                ),
            )),
            _ => Ok(()),
        }
    }

    /// A sample of each member that serves.
    async fn sample_members(&self, observers: &mut [Box<dyn Observer>]) -> Vec<Option<NodeSample>> {
        let mut samples = Vec::new();
        // All members are asked, because observers learn the names of the members from each other.
        for observer in observers {
            let sample = timeout(self.sample_timeout(), observer.sample()).await.ok().flatten();
            samples.push(sample.filter(|sample| sample.role != Role::Candidate));
        }
        samples
    }

    /// Whether exactly one member leads, if the store has a single leader.
    fn has_one_leader(&self, samples: &[Option<NodeSample>]) -> bool {
        let leaders = samples.iter().flatten().filter(|sample| sample.role == Role::Leader);
        !self.has_leader || self.target.has_shards() || leaders.count() == 1
    }

    /// Waits until all members serve under one leader, and have reached the highest applied index seen when they first did.
    pub(super) async fn caught_up(&self) {
        let (mut observers, mut wanted) = (self.observers(), None);
        loop {
            let samples = self.sample_members(&mut observers).await;
            if samples.iter().all(Option::is_some) && self.has_one_leader(&samples) {
                let applied = samples.iter().flatten().map(|sample| sample.applied);
                if applied.clone().min() >= *wanted.get_or_insert(applied.max()) {
                    return;
                }
            } else {
                wanted = None;
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until all members have applied what has been written so far. The error names the member that is furthest behind.
    pub async fn wait_until_replicated(&self, limit: Duration) -> Result<(), String> {
        if timeout(limit, self.caught_up()).await.is_ok() {
            return Ok(());
        }
        let samples = self.sample_members(&mut self.observers()).await;
        let last = (0..samples.len()).min_by_key(|node| samples[*node].as_ref().map(|sample| sample.applied));
        let name = self.member_name(last.unwrap_or_default());
        Err(format!("{name} has not applied a write within {limit:?}; check that it replicates"))
    }

    /// Waits until each of these members leads, or knows a leader. If nodes do not report their leader, a member has to serve while
    /// exactly one node leads.
    pub async fn wait_until_joined(&self, nodes: &[usize]) -> Result<(), ClusterError> {
        let (mut observers, limit) = (self.observers(), self.kind.start_timeout());
        let names_leader = self.external().is_none_or(|external| external.store.installation.names_leader);
        let deadline = Instant::now() + limit;
        loop {
            let samples = self.sample_members(&mut observers).await;
            let has_joined = |sample: &NodeSample| {
                if names_leader {
                    sample.role == Role::Leader || sample.leader.is_some()
                } else {
                    self.has_one_leader(&samples)
                }
            };
            let missing = nodes.iter().copied().find(|node| !samples[*node].as_ref().is_some_and(has_joined));
            match missing {
                None => return Ok(()),
                Some(node) if Instant::now() > deadline => {
                    let what = format!("has not joined its cluster within {limit:?}; {CHECK_THE_COMMAND}");
                    return Err(self.member_error(node, &what));
                }
                Some(_) => sleep(POLL_INTERVAL).await,
            }
        }
    }

    fn member_error(&self, node: usize, what: &str) -> ClusterError {
        ClusterError::Process { node: self.member_name(node), what: what.to_owned() }
    }
}
