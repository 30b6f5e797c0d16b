//! Lowers the load of a scenario to what a slow store can serve. Otherwise abandoned requests would pile up in the store, and it would
//! be accused of an outage that the load has caused.

use std::time::Duration;

use record::format::count;

use super::{Checks, Scenario};
use crate::syntax::{Rate, Span, Time};

/// The share of the store's throughput that the load may use. The rest is for recoveries.
const UTILISATION: f64 = 0.5;
/// A timeout is at least this multiple of the time in which the store answers all clients.
const TIMEOUT_FACTOR: f64 = 4.0;

/// What a store has served without any fault.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Capacity {
    /// The most concurrent operations that were answered well within their timeout; at least 1.
    pub clients: u32,
    /// Writes or reads per second, whichever are slower.
    pub throughput: f64,
}

impl Checks {
    /// The default of `min_acknowledged`.
    pub const ACKNOWLEDGED_MIN: u64 = 100;
}

impl Scenario {
    /// The number of clients of all pools.
    pub fn total_clients(&self) -> u32 {
        let pools = self.workload.groups.iter();
        let clients = pools.map(|group| group.clients.value * group.pools(self.cluster.nodes.value));
        clients.reduce(|sum, more| sum + more).unwrap_or(self.workload.clients.value)
    }

    pub fn with_timeout(&self, timeout: Duration) -> Scenario {
        let mut scenario = self.clone();
        scenario.workload.timeout.value = Span(timeout);
        scenario
    }

    /// The scenario with a timeout for operations that take this long.
    pub fn with_latency(&self, latency: Duration) -> Scenario {
        self.with_timeout(latency.mul_f64(TIMEOUT_FACTOR))
    }

    /// Fits the clients, the rate and the timeouts. Returns a sentence that says what has changed.
    pub fn fit_to(&mut self, capacity: Capacity) -> String {
        let (before, rate_before) = (self.describe_load(), self.total_rate());
        let (clients, failover_time) = (self.total_clients().max(1), self.failover_time_or_nominal());
        let fewer = |own: &mut u32| *own = (*own * capacity.clients / clients).clamp(1, (*own).max(1));
        if self.workload.groups.is_empty() {
            fewer(&mut self.workload.clients.value);
        }
        self.workload.groups.iter_mut().for_each(|group| fewer(&mut group.clients.value));

        // Each client beside the load has a request in the queue as well.
        let (beside, _) = self.load_of_workloads();
        let round = f64::from(self.total_clients() + beside) / capacity.throughput;
        let timeout = Duration::from_millis(100 * (TIMEOUT_FACTOR * round * 10.0).ceil() as u64);
        self.workload.timeout.value = Span(self.workload.timeout.0.max(timeout));
        for own in self.workload.groups.iter_mut().filter_map(|group| group.timeout.as_mut()) {
            own.value = Time::Fixed(own.at(failover_time).max(timeout));
        }

        let rate = UTILISATION * capacity.throughput;
        let rate = if rate < 1.0 { (100.0 * rate).ceil() / 100.0 } else { rate.ceil() };
        if rate_before.is_none_or(|before| rate < before) {
            self.set_rate(Rate(rate));
            // Faults and refusals leave a part of the operations.
            let reachable = (rate * self.duration.0.as_secs_f64() / 4.0).max(1.0) as u64;
            let scaled = |least: u64| {
                rate_before
                    .map_or(least.min(reachable), |before| (least as f64 * rate / before).ceil() as u64)
            };
            self.checks.min_acknowledged = self
                .checks
                .min_acknowledged
                .map(scaled)
                .or((reachable < Checks::ACKNOWLEDGED_MIN).then_some(reachable));
        }
        format!(
            "the store served only about {:.1} operations a second before any fault, so the load was lowered from {before} to {}",
            capacity.throughput,
            self.describe_load()
        )
    }

    fn describe_load(&self) -> String {
        let rate = self
            .total_rate()
            .map_or_else(|| "closed loop".to_owned(), |rate| format!("{}/s", (100.0 * rate).round() / 100.0));
        format!("{} ({rate}, timeout {})", count(self.total_clients(), "client"), self.workload.timeout.value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::INCLUDED;

    #[test]
    fn every_built_in_scenario_fits_a_slow_store() {
        for included in INCLUDED {
            let mut scenario = included.load(None).expect("it is valid").drawn(1);
            let (clients, least) = (scenario.total_clients(), scenario.checks.min_acknowledged);
            let note = scenario.fit_to(Capacity { clients: 8, throughput: 20.0 });
            assert!(scenario.total_rate().is_some_and(|rate| rate < 10.1), "{note}");
            assert!(
                scenario.total_clients() <= clients
                    && scenario.checks.min_acknowledged <= least.or(Some(100)),
                "{note}"
            );
            let round = Duration::from_millis(50) * scenario.total_clients();
            assert!(scenario.workload.timeout.0 >= 4 * round, "{note}");
            assert!(
                scenario.client_groups().iter().all(|group| group.clients > 0 && group.timeout >= 4 * round),
                "{note}"
            );
        }
    }
}
