//! Warns once, with a diagnosis, when a node has had no leader for long.

use std::time::Duration;

use tokio::time::Instant;

use super::driver::Driver;

/// Time without a leader before the warning. An election takes a fraction of it.
const WARN_AFTER: Duration = Duration::from_secs(10);

/// Tracks the time without a leader.
#[derive(Debug, Default)]
pub(super) struct Leaderless {
    since: Option<Instant>,
    warned: bool,
}

impl Leaderless {
    /// Whether to warn now.
    fn is_due(&mut self, has_leader: bool, now: Instant) -> bool {
        if has_leader {
            *self = Leaderless::default();
            return false;
        }
        let since = *self.since.get_or_insert(now);
        let due = !self.warned && now.duration_since(since) >= WARN_AFTER;
        self.warned |= due;
        due
    }
}

impl Driver {
    pub(super) fn warn_without_leader(&mut self) {
        let core = self.replica.core();
        if core.is_quarantined() || !self.leaderless.is_due(core.leader().is_some(), Instant::now()) {
            return;
        }
        let (index, configuration) = core.configuration().unzip();
        let voters = configuration.map_or(core.voters_told(), |known| known.voters().count());
        let connected: Vec<String> =
            self.links.keys().map(|peer| self.parts.members.name_and_address(*peer).0).collect();
        let connected = if connected.is_empty() { "no other node".to_owned() } else { connected.join(", ") };
        let seconds = WARN_AFTER.as_secs();
        tracing::warn!(
            voters,
            configuration_index = index,
            "no leader for {seconds} s: a majority of the voters must be running and connected; connected to {connected}"
        );
        let recovering = self.parts.members.recovering();
        if !recovering.is_empty() {
            tracing::warn!(
                "{} lost data that they had acknowledged, and do not vote until a leader has sent it again. If no other node can \
                 lead, stop all nodes and make a new cluster from their data directories: see `server restore --help`",
                recovering.join(" and ")
            );
        }
        let differences =
            configuration.map(|known| self.parts.members.differences(known, &self.parts.own_address));
        for difference in differences.unwrap_or_default() {
            tracing::warn!("{difference}");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_period_without_a_leader_is_reported_once() {
        let mut leaderless = Leaderless::default();
        let start = Instant::now();
        let mut due =
            |has_leader, seconds| leaderless.is_due(has_leader, start + Duration::from_secs(seconds));
        assert!(!due(false, 0));
        assert!(!due(false, 9));
        assert!(due(false, 10));
        assert!(!due(false, 11));
        assert!(!due(true, 12));
        assert!(!due(false, 13));
        assert!(!due(false, 22));
        assert!(due(false, 23));
    }
}
