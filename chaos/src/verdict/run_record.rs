//! The one beginning of the record of a run, for processes and the simulator.

use record::Load;

use super::{LoadPeriod, RunRecord};
use crate::fault::{FaultRunner, PlannedFault};
use crate::store::Settings;
use crate::testbed::RunErrors;

impl RunRecord {
    /// The record of a load and of the faults of this plan. The engine adds what it has observed.
    pub(crate) fn after_load(load: LoadPeriod, faults: FaultRunner, plan: &[PlannedFault]) -> RunRecord {
        let mut injector = faults.injector;
        let unreported_damage = injector.take_unreported_damage();
        let windows = injector.into_windows().into_iter();
        let (plan, windows) = windows
            .map(|(number, window)| (plan[number].clone(), window))
            .unzip();
        RunRecord {
            events: Vec::new(),
            observations: Vec::new(),
            load,
            windows,
            plan,
            samples: Vec::new(),
            requests: Vec::new(),
            final_reads_from: None,
            final_integrity_errors: 0,
            final_write_acknowledged: None,
            errors: RunErrors::default(),
            unreported_damage,
            interrupted: false,
            stalls: Vec::new(),
            halt: None,
            unsupported_checks: Vec::new(),
            settings_in_force: Settings::default(),
            latencies: None,
            messages: None,
            own_store: None,
        }
    }

    /// The simulator keeps none, since the history has everything.
    pub(crate) fn load_statistics(&self) -> Option<&Load> {
        Some(&self.load.load).filter(|load| !load.intervals.is_empty())
    }
}
