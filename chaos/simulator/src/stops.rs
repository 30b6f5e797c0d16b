//! Graceful stops that nobody waits for.

use record::{Evidence, Nanos, evidence_of};

use super::faults::RESPONSE_TIMEOUT;
use super::simulation::Simulation;

/// Processes that were asked to stop.
#[derive(Debug)]
pub struct Stopping {
    nodes: Vec<usize>,
    since: Nanos,
}

impl Stopping {
    /// Whether this node was asked to stop.
    pub fn includes(&self, node: usize) -> bool {
        self.nodes.contains(&node)
    }
}

impl Simulation {
    /// Asks processes to stop.
    pub fn begin_stop(&mut self, nodes: &[usize]) -> Stopping {
        for &node in nodes {
            self.world.request_stop(node);
        }
        Stopping { nodes: nodes.to_vec(), since: self.world.now }
    }

    /// When the last of the processes has ended, and the evidence; `None` while one is still stopping. A process that takes too long is
    /// killed.
    pub fn end_stop(&mut self, stopping: &Stopping) -> Option<(Nanos, Vec<Evidence>)> {
        let runs = |simulation: &Simulation, node: usize| simulation.world.machines[node].node.is_some();
        let is_late = self.world.now >= stopping.since + RESPONSE_TIMEOUT;
        if !is_late && stopping.nodes.iter().any(|node| runs(self, *node)) {
            return None;
        }
        let (mut last, mut evidence) = (stopping.since, Vec::new());
        for &node in &stopping.nodes {
            let how = if runs(self, node) {
                self.world.kill(node);
                "did not stop on request, and was killed"
            } else {
                "stopped on request"
            };
            evidence.push(evidence_of(true, format!("{} {how}", self.name(node))));
            last = last.max(self.world.machines[node].ended_at);
        }
        Some((last - self.world.load_start, evidence))
    }
}
