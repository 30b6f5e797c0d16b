//! Disk and clock faults for nodes that do not inject them into themselves. The tracer of each node carries them out, and its counters
//! prove them.

mod breakpoints;
mod clocks;
mod crash_states;
mod disks;
mod power;

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use record::Nanos;
use scenario::testbed::Result;
use tracer::{CrashPoint, Report, Request, SeenOperation, Skew};

use super::Processes;
use breakpoints::Breakpoint;
use disks::TracedFault;

/// What the tracers have been asked to do.
#[derive(Default)]
pub(super) struct Traced {
    // By the fault's index in the plan.
    disks: BTreeMap<usize, TracedFault>,
    skews: BTreeMap<usize, Skew>,
    breakpoints: BTreeMap<usize, Breakpoint>,
    /// What the breakpoints at first sight have reached, by their IDs.
    first_sights: Vec<(usize, CrashPoint, u64)>,
    cut_points: scenario::testbed::CutPoints,
    /// Whether the nodes were ended, to be started on their crash states.
    pub(super) has_ended_nodes: bool,
    /// Until when each node may still exit because of a disk error that is over.
    late_exits: BTreeMap<usize, Nanos>,
}

impl Processes {
    /// Sends a request to the tracers of these nodes at once.
    fn ask_tracers<F: Fn(usize) -> Request>(
        &self,
        nodes: &[usize],
        request: F,
    ) -> impl Future<Output = Result<Vec<Report>>> + Send + use<F> {
        let asked = join_all(nodes.iter().map(|&node| self.cluster.nodes()[node].ask_tracer(request(node))));
        async move { asked.await.into_iter().collect() }
    }

    fn traced_disks(&self) -> Vec<usize> {
        (0..self.cluster.nodes().len()).filter(|_| self.cluster.watch().disks).collect()
    }

    /// Makes durable what the nodes have written so far, as the system does after a while.
    pub async fn sync_disks(&mut self) -> Result {
        self.ask_tracers(&self.traced_disks(), |_| Request::SyncAll).await?;
        // No fault can hit the first start; only crash states can.
        self.take_file_operations().await.map(drop)
    }

    /// After the run itself has changed a file of this node: no power cut may undo that.
    pub(super) async fn keep_files_of(&mut self, node: usize) -> Result {
        let node = self.cluster.watch().disks.then_some(node);
        self.ask_tracers(node.as_slice(), |_| Request::SyncAll).await.map(drop)
    }

    /// The operations that the nodes have made on their files since the last call.
    pub async fn take_file_operations(&mut self) -> Result<Vec<SeenOperation>> {
        let reports = self.ask_tracers(&self.traced_disks(), |_| Request::TakeOperations).await?;
        Ok(reports.into_iter().flat_map(|report| report.operations).collect())
    }
}

fn listed(names: &BTreeSet<String>) -> String {
    Vec::from_iter(names.iter().map(String::as_str)).join(", ")
}

/// The limits of a proof about the disk of a node, if it has any.
fn unseen(node: &str, report: &Report) -> Option<String> {
    (!report.unseen.is_empty())
        .then(|| format!("on {node}, the tracer could not see {}", listed(&report.unseen)))
}
