//! Samples the CPU time and the memory of the nodes on this machine.

use std::sync::Arc;
use std::time::Duration;

use engine::clock::RunClock;
use engine::sampling::{CurrentPid, Sampler, Watched};
use nodes::processes::Processes;
use record::RunFolder;

use crate::folder::or_warn;

/// Short enough to show an election. The kernel counts CPU time in ticks of 10 ms, which are 0.02 cores in this period.
const PERIOD: Duration = Duration::from_millis(500);

/// `None` if no node is a process that the run has started here.
pub(super) fn start(testbed: &Processes, clock: RunClock) -> Option<Sampler> {
    let nodes = testbed.cluster().nodes().iter().filter(|node| node.shared_pid().current_pid().is_some());
    let watched = Vec::from_iter(nodes.map(|node| Watched::owned(node.name(), Arc::new(node.shared_pid()))));
    if watched.is_empty() {
        return None;
    }
    or_warn(Sampler::start(watched, clock, PERIOD))
}

/// Writes `resources.json`. It has no CPU time per operation, because the nodes also recover, and serve clients beside the load.
pub(super) fn write(sampler: Sampler, folder: &RunFolder) {
    or_warn(folder.write_resources(&sampler.finish(0)));
}
