//! Converts the workload of a scenario to the load generator's configuration.

use std::time::Duration;

use loadgen::{Arrivals, LoadConfig, Mix, Rate, WorkloadConfig};
use reports::record::Function;

use super::{Pace, ScenarioSpec};

/// The load may start operations this much late: that is little compared to the effect of a fault.
const LATENESS_LIMIT: Duration = Duration::from_millis(20);

impl ScenarioSpec {
    /// The load of a run with this seed.
    pub(crate) fn load_config(&self, seed: u64) -> LoadConfig {
        let workload = &self.workload;
        let mix = workload.mix.value;
        let weights = [
            (Function::Write, mix.put),
            (Function::Read, mix.get),
            (Function::Cas, mix.cas),
            (Function::Delete, mix.delete),
        ];
        let clients = workload.clients.value as usize;
        let arrivals = match workload.pace() {
            Pace::Open(rate) => Arrivals::Poisson {
                rate: Rate::per_1000_seconds((rate * 1000.0) as u64),
            },
            Pace::Closed => Arrivals::Closed { clients },
        };
        LoadConfig {
            workload: WorkloadConfig {
                mix: Mix::new(weights).expect("a scenario with an empty mix is rejected"),
                keys: u64::from(workload.keys.value),
                value_size: (workload.value_size.value as usize).into(),
                ..WorkloadConfig::default()
            },
            arrivals,
            duration: self.duration.0,
            timeout: workload.timeout.0,
            max_in_flight: clients.max(1),
            // The load shares its thread with proxies and observers. The run measures outages of hundreds of
            // milliseconds, during which arrivals are expected to queue up.
            lateness_limit: LATENESS_LIMIT,
            waits_are_expected: true,
            seed,
            ..LoadConfig::default()
        }
    }
}
