//! Converts the workload of a scenario to the load generator's configuration.

use std::time::Duration;

use engine::groups::{self, ShapeControl};
use engine::operator::Routine;
use engine::run::LoadConfig;
use engine::schedule::{Arrivals, Rate};
use engine::workload::{Mix, Workload, WorkloadConfig, WorkloadError};
use record::{Function, Operation};

use super::model::Arguments;
use super::{At, Pace, Scenario, Share};
use crate::testbed::Engine;

/// The load may start operations this much late: that is little compared to the effect of a fault.
const LATENESS_LIMIT: Duration = Duration::from_millis(20);

impl Scenario {
    /// What the operator does on its own during a load whose shape changes through `shape`.
    pub fn operator_routine(&self, engine: Engine, shape: &ShapeControl) -> Option<Routine> {
        let is_busy = self.workload.operator.map_or(engine == Engine::Sim, |operator| operator.value);
        is_busy.then(|| Routine {
            shape: shape.clone(),
            transfers: matches!(self.workload.arguments, Some(Arguments::Varied | Arguments::All)),
        })
    }

    /// The groups of clients, with their times resolved to durations. The failover time has to be known if they refer to it.
    pub fn client_groups(&self) -> Vec<groups::Group> {
        let failover_time = self.failover_time_or_nominal();
        let resolved = self.workload.groups.iter().map(|group| groups::Group {
            at: match group.at.value {
                At::EachNode => groups::At::EachNode,
                At::Leader => groups::At::Leader,
                At::Any => groups::At::Any,
                At::Node(number) => groups::At::Node(
                    (0..usize::from(number) - 1).filter(|node| self.takes_clients(*node)).count(),
                ),
            },
            mix: mix_of([group.mix.value]),
            keys: match group.keys.shared() {
                Some(count) => groups::Keys::Shared(count.into()),
                None => groups::Keys::Fresh,
            },
            clients: group.clients.value as usize,
            rate: group.rate.0,
            timeout: group.timeout.map_or(self.workload.timeout.0, |time| time.at(failover_time)),
            retries: group.retries,
        });
        resolved.collect()
    }

    /// How long the most patient client waits for an answer.
    pub fn longest_timeout(&self) -> Duration {
        let of_groups = self.workload.groups.iter().filter_map(|group| group.timeout);
        of_groups
            .map(|time| time.at(self.failover_time_or_nominal()))
            .fold(self.workload.timeout.0, Duration::max)
    }

    /// The load of a run with this seed. With groups, it has their shared keys and all their operations, in a closed loop of all their
    /// clients.
    pub fn load_config(&self, seed: u64) -> LoadConfig {
        let (workload, groups) = (&self.workload, &self.workload.groups);
        let (mix, clients, pace) = if groups.is_empty() {
            (
                with_inserts(mix_of([workload.mix.value]), workload.fresh_keys.map(|share| share.value)),
                workload.clients.value,
                workload.pace(),
            )
        } else {
            let nodes = (0..self.cluster.nodes.value)
                .filter(|node| self.takes_clients(*node as usize))
                .count() as u32;
            let clients = groups.iter().map(|group| group.clients.value * group.pools(nodes));
            (mix_of(groups.iter().map(|group| group.mix.value)), clients.sum(), Pace::Closed)
        };
        let clients = clients as usize;
        let arrivals = match pace {
            Pace::Open(rate) => Arrivals::Poisson { rate: Rate::per_1000_seconds((rate * 1000.0) as u64) },
            Pace::Closed => Arrivals::Closed { clients },
        };
        let mut config = WorkloadConfig {
            mix,
            keys: u64::from(workload.shared_keys()),
            value_size: (workload.value_size.value as usize).into(),
            key_size: workload.key_size.map(|size| size.value as usize),
            ..WorkloadConfig::default()
        };
        if let Err(WorkloadError::ValueTooSmall { needed, .. }) = Workload::new(config.clone(), seed) {
            config.value_size = needed.into();
        }
        LoadConfig {
            workload: config,
            arrivals,
            duration: self.load_length_max(),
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

/// A mix in which this share of the puts are inserts.
fn with_inserts(mix: Mix, share: Option<Share>) -> Mix {
    /// The sum of the new weights, which is fine enough for any share.
    const TOTAL: u64 = 1_000_000;
    let Some(Share(percent)) = share else { return mix };
    let total: u64 = mix.weights().values().copied().map(u64::from).sum();
    let weights = mix.weights().iter().flat_map(|(&operation, &weight)| {
        let weight = (u64::from(weight) * TOTAL).div_ceil(total) as u32;
        let inserts = if operation == Operation::Put { weight * u32::from(percent) / 100 } else { 0 };
        [(operation, weight - inserts), (Operation::Insert, inserts)]
    });
    Mix::new(weights).expect("the weights are only divided")
}

/// The sum of these mixes.
fn mix_of(mixes: impl IntoIterator<Item = super::Mix>) -> Mix {
    let weights = mixes.into_iter().flat_map(|mix| {
        [
            (Function::Write, mix.put),
            (Function::Read, mix.get),
            (Function::Cas, mix.cas),
            (Function::Delete, mix.delete),
        ]
    });
    Mix::new(weights).expect("a scenario with an empty mix is rejected")
}
