//! Expands the faults of a scenario into single injections.

use super::{ListedFault, PlannedFault, Scenario};

impl Scenario {
    /// Every injection, ordered by time and then by position in the file.
    pub fn expand(&self) -> Vec<PlannedFault> {
        let lines = self.faults.iter().enumerate();
        let mut planned: Vec<PlannedFault> =
            lines.flat_map(|(line, fault)| fault.injections(line, self.size(), self.duration.0)).collect();
        planned.sort_by_key(|fault| (fault.at, fault.fault, fault.repetition));
        planned
    }

    /// The entry of the list, or the [part](ListedFault::parts) of one, that an injection of [`Scenario::expand`] comes from.
    pub fn source_of(&self, planned: &PlannedFault) -> ListedFault {
        let mut repetitions = self.faults[planned.fault].repetitions(self.size(), self.duration.0);
        let repetition = repetitions.nth(planned.repetition as usize);
        repetition.expect("the injection is one of this scenario").0
    }

    fn size(&self) -> u8 {
        u8::try_from(self.cluster.nodes.value).unwrap_or(u8::MAX)
    }
}
