//! `clock_rate`: the clocks of all nodes run faster than real time, so that the timeouts of the store take less of it.
//!
//! A clock fault in such a run deviates from the fast clock. Patroni does not work on one: it compares the time in its PID file with the
//! start of the process in `/proc`, which the tracer does not change.

use storefile::model::Episodes;

use super::{Problem, Scenario, Span};
use crate::workloads::KINDS;

impl Scenario {
    /// The rate of the clocks, unless it is that of real time.
    pub fn fast_clock(&self) -> Option<u32> {
        self.clock_rate.map(|rate| rate.value).filter(|rate| *rate > 1)
    }

    /// Lets the clocks run at this rate, and leaves out the workloads that need the real one.
    pub fn speed_up_clocks(&mut self, rate: u32) {
        self.clock_rate = Some(rate.into());
        let excluded = KINDS.iter().filter(|kind| kind.info().needs_real_clock.is_some());
        self.choose_workloads(|chosen| excluded.for_each(|kind| kind.set(chosen, false)));
    }

    /// The same episodes on the real clock, with as much more time as the timeouts of the store take there. Its run measures `T` again.
    pub fn on_real_clock(&self) -> Scenario {
        let rate = self.fast_clock().unwrap_or(1);
        let mut real = Scenario {
            clock_rate: None,
            failover_time: None,
            duration: Span(self.duration.0 * rate).into(),
            ..self.clone()
        };
        for within in [&mut real.checks.recovers_within, &mut real.checks.converges] {
            if within.deadline().is_some() {
                *within = super::Within::Measured;
            }
        }
        real
    }
}

pub(super) fn check(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let Some(rate) = scenario.clock_rate.filter(|rate| rate.value != 1) else {
        return;
    };
    let beside = scenario.workload.beside();
    let (message, note) = if let Some(error) = Episodes::clock_rate_error(rate.value) {
        error
    } else if scenario.cluster.target.injects_own_faults() {
        (
            "the reference store has no fast clock".to_owned(),
            "shorten its timeouts under `cluster.with`, or use `--engine sim`".to_owned(),
        )
    } else if let Some((kind, why)) =
        beside.kinds().find_map(|kind| Some((kind, kind.info().needs_real_clock?)))
    {
        (format!("on a fast clock, {why}"), format!("leave out `clock_rate` or `workload.{}`", kind.name()))
    } else {
        return;
    };
    problems.push(Problem::error(rate.location(), message).note(note));
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(store: &str, rest: &str) -> Result<Scenario, String> {
        let text = format!("name: a\nduration: 20s\ncluster: {{ target: {store} }}\n{rest}");
        Scenario::parse("a.yaml", &text).map_err(|error| error.to_string())
    }

    #[test]
    fn a_rate_that_would_give_a_wrong_verdict_is_refused() {
        for (store, rest, why) in [
            ("nats", "clock_rate: 0", "allowed: 1 to 10"),
            ("nats", "clock_rate: 11", "allowed: 1 to 10"),
            ("raft", "clock_rate: 2", "no fast clock"),
            ("etcd", "clock_rate: 2\nworkload: { locks: {} }", "locks expire"),
        ] {
            let error = parse(store, rest).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }

    #[test]
    fn a_fast_clock_shortens_the_time_for_which_a_write_may_be_unsynced() {
        let allowed = |rest, interval: &str| {
            let settings = [("sync_interval".to_owned(), interval.to_owned())].into();
            parse("nats", rest).unwrap().guarantees(&settings).allowances
        };
        assert_eq!(allowed("clock_rate: 6", "120s"), allowed("", "20s"));
        assert_ne!(allowed("", "120s"), allowed("", "20s"));
    }

    #[test]
    fn nothing_that_was_measured_on_a_fast_clock_holds_on_the_real_one() {
        let rest = "clock_rate: 6\nepisodes: [{ name: e, steps: [kill: { target: n1, for: 1T }] }]";
        let seconds = std::time::Duration::from_secs;
        let fast = parse("nats", rest).unwrap().with_failover_time(seconds(1));
        assert!(fast.needs_tracer() && fast.watch().drift);
        let real = fast.on_real_clock();
        assert!(real.lacks_failover_time() && !real.needs_tracer() && real.duration.0 == seconds(120));
        assert_eq!(real.with_failover_time(seconds(7)).checks.converges.deadline(), Some(seconds(140)));
    }
}
