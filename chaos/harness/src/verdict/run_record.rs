//! Creates the record of a run, in the same way for processes and the simulator.

use std::time::Duration;

use engine::groups::Shape;
use record::effects::FaultEffect;
use record::{Load, Nanos};

use super::{LoadPeriod, RunRecord};
use crate::analysis::Period;
use crate::fault::FaultRunner;
use crate::fault::episode::Series;
use crate::scenario::Scenario;
use crate::store::Settings;
use crate::testbed::RunErrors;

impl RunRecord {
    /// The periods in which episodes gave the load such a shape.
    pub(super) fn load_changes(&self, scenario: &Scenario, is_meant: impl Fn(&Shape) -> bool) -> Vec<Period> {
        let changes = self.episodes.runs.iter().filter_map(|run| {
            let (change, load) = run.load.as_ref().zip(scenario.episodes.get(run.index)?.load)?;
            is_meant(&load.shape()).then(|| Period {
                from: change.from,
                until: change.until.unwrap_or(Nanos::MAX),
            })
        });
        changes.collect()
    }

    /// The record of a load and of its faults. The engine adds what it has observed.
    pub(crate) fn after_load(load: LoadPeriod, faults: FaultRunner) -> RunRecord {
        let mut injector = faults.injector;
        let unreported_damage = injector.take_unreported_damage();
        let (numbers, windows): (Vec<usize>, _) = injector.into_windows().into_iter().unzip();
        let plan = numbers
            .iter()
            .map(|number| faults.faults[*number].clone())
            .collect();
        let mut episodes = faults.episodes.map(Series::into_record).unwrap_or_default();
        // A listed fault that was never due has no window.
        let in_runs = episodes.runs.iter_mut().flat_map(|run| &mut run.steps);
        for step in episodes.background.iter_mut().chain(in_runs) {
            step.fault = numbers.partition_point(|number| *number < step.fault);
        }
        RunRecord {
            events: Vec::new(),
            observations: Vec::new(),
            answers: Vec::new(),
            locks: Vec::new(),
            transactions: Vec::new(),
            load,
            windows,
            plan,
            episodes,
            samples: Vec::new(),
            requests: Vec::new(),
            final_reads_from: None,
            final_integrity_errors: 0,
            final_write_acknowledged: None,
            unread_nodes: None,
            probes: Default::default(),
            file_operations: Vec::new(),
            errors: RunErrors::default(),
            unreported_damage,
            interrupted: false,
            stalls: Vec::new(),
            halt: None,
            unsupported_checks: Vec::new(),
            settings_in_force: Settings::default(),
            latencies: None,
            messages: None,
            deadlines: None,
            agreement: None,
            client_breaks: Vec::new(),
            shard_waits: Vec::new(),
        }
    }

    /// What each fault did.
    pub(super) fn effects(&self, scenario: &Scenario) -> Vec<FaultEffect> {
        /// The key of an operation, and the framing of a protocol.
        const OVERHEAD_BYTES: u64 = 128;
        let bytes =
            self.load.load.counts.total() * (u64::from(scenario.workload.value_size.value) + OVERHEAD_BYTES);
        let seconds = Duration::from_nanos(self.load.ended.saturating_sub(self.load.started)).as_secs();
        let faults = self.windows.iter().zip(&self.plan);
        faults
            .map(|(window, planned)| planned.kind.effect(window, bytes / seconds.max(1)))
            .collect()
    }

    /// The statistics of the load. The simulator keeps none, since the history has everything.
    pub(crate) fn load_statistics(&self) -> Option<&Load> {
        Some(&self.load.load).filter(|load| !load.intervals.is_empty())
    }
}
