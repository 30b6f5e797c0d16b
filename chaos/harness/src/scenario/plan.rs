//! Expands the faults of a scenario into single injections.

use super::{PlannedFault, ScenarioSpec};

impl ScenarioSpec {
    /// Every injection, ordered by time and then by position in the file.
    pub fn expand(&self) -> Vec<PlannedFault> {
        let nodes = u8::try_from(self.cluster.nodes.value).unwrap_or(u8::MAX);
        let lines = self.faults.iter().enumerate();
        let mut planned: Vec<PlannedFault> = lines
            .flat_map(|(line, fault)| fault.injections(line, nodes, self.duration.0))
            .collect();
        planned.sort_by_key(|fault| (fault.at, fault.fault, fault.repetition));
        planned
    }
}
