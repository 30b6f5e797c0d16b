//! Stalled and slow disks for nodes that cannot inject them into themselves: a tracer holds their syncs.

use std::ops::DerefMut;
use std::time::Duration;

use reports::count;
use server::faults::DiskFaults;

use super::Processes;
use crate::cluster::Cluster;
use crate::node::tracer::{STALL, delayed_syncs};
use crate::testbed::{Injection, Result};

/// A delay of the syncs of one process.
pub(super) struct SyncDelay {
    /// The fault's index in the plan.
    number: usize,
    node: usize,
    pid: Option<i32>,
    delay: Duration,
    /// The number of the node's syncs that were delayed before this fault.
    before: u64,
}

impl<C: DerefMut<Target = Cluster>> Processes<C> {
    /// Delays the syncs of the targets, in addition to what other faults do to them.
    pub(super) async fn delay_syncs(&mut self, trouble: DiskFaults, injection: &mut Injection<'_>) -> Result {
        let delay = if trouble.stall {
            STALL
        } else {
            Duration::from_micros(trouble.delay_us)
        };
        for &node in injection.nodes {
            let process = &self.cluster.nodes()[node];
            self.sync_delays.push(SyncDelay {
                number: injection.number,
                node,
                pid: process.pid(),
                delay,
                before: delayed_syncs(process.node_spec()),
            });
            self.apply_sync_delays(node).await?;
        }
        Ok(())
    }

    /// Removes this delay, and records how many syncs it has affected.
    pub(super) async fn release_syncs(&mut self, injection: &mut Injection<'_>) -> Result {
        while let Some(place) = self
            .sync_delays
            .iter()
            .position(|one| one.number == injection.number)
        {
            let SyncDelay {
                node, delay, before, ..
            } = self.sync_delays.remove(place);
            let process = &self.cluster.nodes()[node];
            let syncs = delayed_syncs(process.node_spec()).saturating_sub(before);
            let how = if delay == STALL {
                "held".to_owned()
            } else {
                format!("delayed by {delay:?} each")
            };
            let what = format!("the disk of {}: {} {how}", process.name(), count(syncs, "sync"));
            injection.add_evidence(syncs > 0, what);
            self.apply_sync_delays(node).await?;
        }
        Ok(())
    }

    /// Applies the sum of the delays on the node's current process. A new process has none of the earlier faults.
    async fn apply_sync_delays(&mut self, node: usize) -> Result {
        let process = (node, self.cluster.nodes()[node].pid());
        let delay = self
            .sync_delays
            .iter()
            .filter(|one| (one.node, one.pid) == process)
            .map(|one| one.delay)
            .reduce(|sum, delay| (sum + delay).min(STALL));
        Ok(self.cluster.node_mut(node).as_node().delay_syncs(delay).await?)
    }
}
