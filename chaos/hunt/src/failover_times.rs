//! The failover times that the runs of a hunt have measured, so that later runs need not.
//!
//! Once three failovers are timed, later runs with the same timeouts and the same rate of clocks use their median. If `episodes.settings`
//! has no list named `timeouts`, all settings have to be the same. A resumed hunt measures again.

use std::collections::BTreeMap;
use std::time::Duration;

use runner::{FAILOVERS, SLOW_FAILOVER};
use scenario::Scenario;
use scenario::store::Settings;

/// The list in `episodes.settings` of a store file that decides its failover time.
const TIMEOUTS: &str = "timeouts";

/// The measured times, in ascending order.
#[derive(Default)]
pub(crate) struct FailoverTimes(BTreeMap<Conditions, Vec<Duration>>);

/// What a failover time depends on.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Conditions {
    /// The time of a smaller cluster is that of a restart.
    can_lose_a_node: bool,
    fast_clock: Option<u32>,
    settings: Settings,
}

impl Conditions {
    fn of(scenario: &Scenario) -> Conditions {
        let (mut settings, file) = (scenario.cluster.settings(), scenario.cluster.target.file());
        if let Some(timeouts) = file.and_then(|file| file.episodes.settings.get(TIMEOUTS)) {
            settings.retain(|name, _| timeouts.iter().any(|entry| entry.contains_key(name)));
        }
        Conditions {
            can_lose_a_node: scenario.cluster.nodes.value > 2,
            fast_clock: scenario.fast_clock(),
            settings,
        }
    }
}

impl FailoverTimes {
    pub(crate) fn add(&mut self, scenario: &Scenario, measured: Duration) {
        let times = self.0.entry(Conditions::of(scenario)).or_default();
        times.push(measured);
        times.sort_unstable();
    }

    /// The median of what runs like this one have measured, once that rests on enough failovers.
    pub(crate) fn of(&self, scenario: &Scenario) -> Option<Duration> {
        let times = self.0.get(&Conditions::of(scenario))?;
        // A run repeats only a quick failover.
        let is_certain = times.len() >= FAILOVERS || times.iter().all(|time| *time < SLOW_FAILOVER);
        is_certain.then(|| times[times.len() / 2])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_holds_for_clusters_with_the_same_timeouts() {
        let etcd = |cluster: &str| {
            let text = format!("name: a\nduration: 9s\ncluster: {{ target: etcd, {cluster} }}");
            Scenario::parse("a.yaml", &text).expect("it is valid")
        };
        let mut times = FailoverTimes::default();
        for seconds in [9, 1, 2] {
            assert_eq!(times.of(&etcd("nodes: 3")), None);
            times.add(&etcd("nodes: 3"), Duration::from_secs(seconds));
        }
        for (cluster, seconds) in [
            ("nodes: 5, with: { snapshot-count: 50 }", Some(2)),
            ("with: { election-timeout: 500 }", None),
            ("nodes: 1", None),
        ] {
            assert_eq!(times.of(&etcd(cluster)), seconds.map(Duration::from_secs), "{cluster}");
        }
    }
}
