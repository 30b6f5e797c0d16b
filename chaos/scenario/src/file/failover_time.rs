//! What follows from `T`, the failover time of a store: the deadlines of a scenario with episodes.

use std::time::Duration;

use judge::facts::FAILOVERS_PER_DEADLINE;

use super::{Scenario, Span};
use crate::store::Store;
use crate::syntax::Within;
use crate::testbed::Engine;

/// The shortest deadline for the reference store.
const DEADLINE_MIN: Duration = Duration::from_secs(5);
/// The shortest deadline for other stores, which may have timeouts of several seconds besides those of elections.
const OTHER_STORE_DEADLINE_MIN: Duration = Duration::from_secs(20);

impl Scenario {
    /// The scenario for a store with this failover time.
    pub fn with_failover_time(&self, failover_time: Duration) -> Scenario {
        let timed = Scenario { failover_time: Some(Span(failover_time).into()), ..self.clone() };
        timed.with_deadlines()
    }

    /// The scenario with the failover time that it lacks, if that is known without a measurement. In the simulator, it follows from the
    /// election timeout: a follower waits for up to twice as long, and the first one to stand needs a few round trips.
    pub fn timed_for(self, engine: Engine) -> Scenario {
        if engine != Engine::Sim || !self.lacks_failover_time() {
            return self.with_deadlines();
        }
        // A run with settings that cannot be simulated is refused.
        let settings = self.simulated_settings().ok().flatten();
        let millis = simulator::election_timeout_ms(settings.as_ref());
        self.with_failover_time(Duration::from_millis(millis * 5 / 3))
    }

    /// Sets the deadlines that a scenario with episodes leaves to the run. Measured deadlines are set later.
    fn with_deadlines(mut self) -> Scenario {
        if self.episodes.is_empty() || self.lacks_failover_time() || self.measures_deadlines() {
            return self;
        }
        let deadline = self.usual_deadline();
        for within in [&mut self.checks.recovers_within, &mut self.checks.converges] {
            if within.is_measured() {
                *within = Within::By(Span(deadline));
            }
        }
        self
    }

    /// The time that the store gets to recover, if nothing else says so.
    pub fn usual_deadline(&self) -> Duration {
        let least =
            if self.cluster.target.value == Store::Raft { DEADLINE_MIN } else { OTHER_STORE_DEADLINE_MIN };
        (self.failover_time_or_nominal() * FAILOVERS_PER_DEADLINE).max(least)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scenario(rest: &str) -> Scenario {
        let episodes = "episodes: [{ name: one, steps: [{ kill: { target: n1, for: 1T } }] }]";
        let text = format!("name: a\nduration: 20s\n{episodes}\n{rest}\n");
        Scenario::parse("a.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    /// `T` and both deadlines, in milliseconds.
    fn times(scenario: &Scenario) -> [Option<u128>; 3] {
        let checks = &scenario.checks;
        let failover_time = scenario.failover_time.map(|time| time.0);
        [failover_time, checks.recovers_within.deadline(), checks.converges.deadline()]
            .map(|time| time.map(|time| time.as_millis()))
    }

    #[test]
    fn deadlines_follow_the_failover_time_unless_they_are_written() {
        let measured =
            |rest, millis| times(&scenario(rest).with_failover_time(Duration::from_millis(millis)));
        assert_eq!(measured("", 400), [400, 8_000, 8_000].map(Some));
        assert_eq!(measured("", 100), [100, 5_000, 5_000].map(Some));
        assert_eq!(measured("cluster: { target: etcd }", 400), [400, 20_000, 20_000].map(Some));
        let written = "checks: { recovers_within: 10s, converges: false }";
        assert_eq!(measured(written, 400), [Some(400), Some(10_000), None]);
        let given = scenario("failover_time: 1s").timed_for(Engine::Process);
        assert_eq!(times(&given), [1_000, 20_000, 20_000].map(Some));
    }

    #[test]
    fn only_the_simulator_knows_the_failover_time_beforehand() {
        assert!(scenario("").timed_for(Engine::Process).lacks_failover_time());
        assert_eq!(times(&scenario("").timed_for(Engine::Sim))[0], Some(250));
        let slow = scenario("cluster: { with: { election-timeout: 600ms } }");
        assert_eq!(times(&slow.timed_for(Engine::Sim))[0], Some(1_000));
    }
}
