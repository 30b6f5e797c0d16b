//! Clients that do not work, ask too seldom, or wait too briefly, to see that a store serves.

use std::time::Duration;

use analysis::Period;
use record::{CheckName, Nanos};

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
        let groups = || self.brief.load.groups.iter();
        let anywhere = groups().filter(|group| group.is_anywhere);
        let rate = anywhere.map(|group| group.writes_per_second).reduce(|a, b| a + b)?;
        if name == CheckName::RecoversWithin
            && rate * Duration::from_nanos(limit).as_secs_f64() < WRITES_PER_DEADLINE_MIN
        {
            return Some("the clients write too seldom to tell: raise their `rate`");
        }
        let readers = groups().filter(|group| reads && group.reads);
        let writers = groups().filter(|group| writes && group.writes_per_second > 0.0);
        let longest = [readers.map(|group| group.timeout).max(), writers.map(|group| group.timeout).max()];
        let timeout = longest.into_iter().flatten().min()?;
        (timeout <= self.tolerated_delay(period) * DELAYS_PER_REQUEST)
            .then_some("the clients do not wait long enough for the delays in force: raise their `timeout`")
    }

    /// The delays in the middle of `period` that are too short to excuse the store.
    pub(super) fn tolerated_delay(&self, period: Period) -> Duration {
        self.timeline.availability.harmless_delay(period.from.midpoint(period.until))
    }
}
