//! What the faults of a run leave in its record.

use judge::{LoadPeriod, RunRecord};
use record::FaultWindow;

use super::FaultRunner;
use crate::fault::episode::Series;

impl FaultRunner {
    /// The record of these faults and of their load. The engine adds what it has observed.
    pub fn into_record(self, load: LoadPeriod) -> RunRecord {
        let mut injector = self.injector;
        let unreported_damage = injector.take_unreported_damage();
        let mut deviations = injector.take_deviations();
        let (numbers, windows): (Vec<usize>, Vec<FaultWindow>) = injector.into_windows().into_iter().unzip();
        let plan = numbers.iter().map(|number| self.faults[*number].clone().recorded()).collect();
        let mut episodes = self.episodes.map(Series::into_record).unwrap_or_default();
        // A listed fault that was never due has no window.
        let in_runs = episodes.runs.iter_mut().flat_map(|run| &mut run.steps);
        for step in episodes.background.iter_mut().chain(in_runs) {
            step.fault = numbers.partition_point(|number| *number < step.fault);
        }
        for (fault, _) in &mut deviations {
            *fault = numbers.partition_point(|number| *number < *fault);
        }
        RunRecord {
            load,
            evidence_counts: windows.iter().map(|window| window.evidence.len()).collect(),
            windows,
            plan,
            deviations,
            episodes,
            unreported_damage,
            ..RunRecord::default()
        }
    }
}
