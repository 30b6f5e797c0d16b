//! Whether the members of an external cluster are back after a restart.
//!
//! That a process listens on the ports of a member says little: a wrong command may have started it without its data or its cluster.

use std::time::Duration;

use reports::record::Role;
use tokio::time::{Instant, sleep, timeout};

use super::{Cluster, ClusterError};
use crate::store::QuotaGauge;

/// Time for a member to say who it is after its start. Without a quorum, it may say nothing.
const IDENTITY_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const CHECK_THE_COMMAND: &str =
    "check that `restart` in the file given with --on starts it with its own data and settings";

impl Cluster {
    /// `n2 on db2`.
    pub(crate) fn member_name(&self, node: usize) -> String {
        let name = &self.plan.seats[node].name;
        match self.hosts().and_then(|hosts| hosts.agents().get(node)) {
            Some(agent) => format!("{name} on {}", agent.host()),
            None => name.clone(),
        }
    }

    /// An error if the process that was just started for a member says that it is another one.
    pub(crate) async fn check_identity(&self, node: usize) -> Result<(), ClusterError> {
        let Some(Some(before)) = self.identities.get(node) else {
            return Ok(());
        };
        let (_, address) = self.observed(&self.nodes[node]);
        let answer = timeout(
            IDENTITY_TIMEOUT,
            self.kind.introduction(&address, self.security()),
        );
        match answer.await {
            Ok(Ok(Some(now))) if now.name != *before => Err(self.member_error(
                node,
                &format!(
                    "was the member `{before}`, but the process that has taken its place is `{}`, whose answers say \
                     nothing about the store; {CHECK_THE_COMMAND}",
                    reports::printable(&now.name)
                ),
            )),
            _ => Ok(()),
        }
    }

    /// Waits until each of these members leads, or knows a leader.
    pub(crate) async fn wait_until_joined(&self, nodes: &[usize]) -> Result<(), ClusterError> {
        let (mut observers, limit) = (self.observers(), self.kind.start_timeout());
        let deadline = Instant::now() + limit;
        loop {
            let mut missing = None;
            // All are asked, because observers learn the names of the members from each other.
            for (node, observer) in observers.iter_mut().enumerate() {
                let has_joined = match timeout(self.sample_timeout(), observer.sample()).await {
                    Ok(Some(sample)) => sample.role == Role::Leader || sample.leader.is_some(),
                    _ => false,
                };
                if !has_joined && nodes.contains(&node) {
                    missing = missing.or(Some(node));
                }
            }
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

    /// A gauge for each member, with its name and host. None if the store has no quota.
    pub(crate) fn quota_gauges(&self) -> Vec<(String, Box<dyn QuotaGauge>)> {
        let gauges = self.nodes.iter().enumerate().filter_map(|(node, process)| {
            let gauge = self
                .kind
                .quota_gauge(&self.observed(process).1, self.security())?;
            Some((self.member_name(node), gauge))
        });
        gauges.collect()
    }

    fn member_error(&self, node: usize, what: &str) -> ClusterError {
        ClusterError::Process {
            node: self.member_name(node),
            what: what.to_owned(),
        }
    }
}
