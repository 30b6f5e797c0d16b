//! Clients that do not work, ask too seldom, or wait too briefly, to see that a store serves.

use std::time::Duration;

use analysis::Period;
use record::{CheckName, Nanos};
use scenario::Group;

use super::Facts;

/// Writes start at random times. With fewer writes per deadline on average, a deadline sometimes passes without any.
const WRITES_PER_DEADLINE_MIN: f64 = 15.0;
/// A request may be delayed on its way to a node, to the leader, to a follower, and back.
const DELAYS_PER_REQUEST: u32 = 4;

impl Facts<'_> {
    /// Why the clients may have got no answer in `period` from a store that served, and what to change.
    pub(super) fn blind_clients(
        &self,
        name: CheckName,
        period: Period,
        limit: Nanos,
    ) -> Option<&'static str> {
        let (reads, writes) = match name {
            CheckName::RecoversWithin => (false, true),
            CheckName::ServesClients => (true, false),
            CheckName::NodesServe => (true, true),
            _ => return None,
        };
        let mut breaks = self.record.client_breaks.iter();
        if breaks.any(|one| one.from <= period.until && one.until >= period.from) {
            return Some("the client program did not work all that time");
        }
        let groups = || self.scenario.workload.groups.iter();
        let write_share = |group: &Group| 1.0 - f64::from(group.mix.get) / group.mix.total() as f64;
        let anywhere = groups().filter(|group| group.is_anywhere(self.scenario.cluster.nodes.value));
        let rate = anywhere.map(|group| group.rate.0 * write_share(group)).reduce(|a, b| a + b)?;
        if name == CheckName::RecoversWithin
            && rate * Duration::from_nanos(limit).as_secs_f64() < WRITES_PER_DEADLINE_MIN
        {
            return Some("the clients write too seldom to tell: raise their `rate`");
        }
        let readers = groups().filter(|group| reads && group.mix.get > 0);
        let writers = groups().filter(|group| writes && write_share(group) > 0.0);
        let longest =
            [readers.map(|group| self.timeout(group)).max(), writers.map(|group| self.timeout(group)).max()];
        let timeout = longest.into_iter().flatten().min()?;
        (timeout <= self.tolerated_delay(period) * DELAYS_PER_REQUEST)
            .then_some("the clients do not wait long enough for the delays in force: raise their `timeout`")
    }

    fn timeout(&self, group: &Group) -> Duration {
        let scenario = self.scenario;
        let failover_time = scenario.failover_time.map(|time| time.0).unwrap_or_default();
        group.timeout.map_or(scenario.workload.timeout.0, |timeout| timeout.at(failover_time))
    }

    /// The delays in the middle of `period` that are too short to excuse the store.
    pub(super) fn tolerated_delay(&self, period: Period) -> Duration {
        self.timeline.availability.harmless_delay(period.from.midpoint(period.until))
    }
}
