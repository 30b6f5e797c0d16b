//! The part of admission that depends on memory: a run that would not fit is refused now, and not killed hours later.

use std::time::Duration;

use edges::units::seconds_text;
use hosts::proc::memory::LimitedBy;
use record::format;

use crate::file::Scenario;
use crate::file::memory::MemoryEstimate;
use crate::testbed::Engine;

/// Where a limit comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    System(LimitedBy),
    Flag,
}

/// A run that does not fit.
#[derive(Debug, Clone, PartialEq)]
pub struct Shortage {
    needed: MemoryEstimate,
    length: Duration,
    limit: u64,
    source: Source,
    /// The longest run in minutes, and the highest rate, with which it would fit; zero if there is none.
    minutes_max: u64,
    rate_max: u64,
    /// Whether this process can get what is needed.
    is_available: bool,
    /// Whether the cluster is known only by its URL, and whether its faults are then made by hand. `chaos drill` has fewer flags.
    is_drill: bool,
    is_manual_drill: bool,
}

/// Why a run does not fit. `system` is the limit of this process.
pub(super) fn shortage(
    scenario: &Scenario,
    engine: Engine,
    system: Option<(u64, LimitedBy)>,
) -> Option<Shortage> {
    let (needed, length) = (scenario.memory(engine), scenario.expected_length());
    let of_system = system.map(|(bytes, by)| (bytes, Source::System(by)));
    // It may be more than the machine has, which may swap.
    let of_flag = scenario.max_memory.map(|bytes| (bytes, Source::Flag));
    let (limit, source) = of_flag.or(of_system)?;
    let (rate, _) = scenario.expected_rate();
    let fits = |length, rate| scenario.memory_at(engine, length, rate) <= limit;
    (needed.bytes > limit).then(|| Shortage {
        needed,
        length,
        limit,
        source,
        minutes_max: highest(length.as_secs() / 60, |minutes| fits(Duration::from_secs(60 * minutes), rate)),
        rate_max: highest(rate as u64, |rate| fits(length, rate as f64)),
        is_available: system.is_none_or(|(bytes, _)| needed.bytes <= bytes),
        is_drill: scenario.is_drill(),
        is_manual_drill: scenario.is_manual_drill(),
    })
}

/// A number up to `most` that fits while the next does not, or zero.
fn highest(most: u64, fits: impl Fn(u64) -> bool) -> u64 {
    let (mut low, mut high) = (0, most);
    while low < high {
        let middle = high - (high - low) / 2;
        if fits(middle) {
            low = middle;
        } else {
            high = middle - 1;
        }
    }
    low
}

impl Shortage {
    /// What is not possible, and what to do.
    pub(super) fn sentences(&self) -> (String, String) {
        let limit = format::bytes(self.limit);
        let but = match self.source {
            Source::System(LimitedBy::Machine) => format!("this machine has {limit}"),
            Source::System(LimitedBy::ControlGroup) => format!("its cgroup allows {limit}"),
            Source::System(LimitedBy::ResourceLimit) => format!("`ulimit` allows {limit}"),
            Source::Flag => format!("--max-memory allows {limit}"),
        };
        let (length, needed) = (seconds_text(self.length.as_secs()), self.needed);
        let why = format!(
            "a run of {length} needs {needed} for its history and the samples of its nodes, but {but}"
        );
        let shorter = if self.is_drill && !self.is_manual_drill {
            format!("shorten it to {}m, with fewer faults or less time between them", self.minutes_max)
        } else {
            format!("shorten it (--duration {}m)", self.minutes_max)
        };
        let ways = [
            (self.minutes_max > 0).then_some(shorter),
            (self.rate_max > 0).then(|| format!("lower the rate (--rate {})", self.rate_max)),
            (!self.is_drill).then(|| "make many short runs (`chaos hunt`, or --repeat)".to_owned()),
        ];
        let mut ways: Vec<String> = ways.into_iter().flatten().collect();
        let flag = format!("--max-memory {}GiB", needed.bytes.div_ceil(1 << 30));
        ways.push(if self.is_drill && self.source != Source::Flag {
            "run it where it gets more memory".to_owned()
        } else if self.is_available {
            format!("raise the limit ({flag})")
        } else {
            format!("try it although this process cannot get so much ({flag})")
        });
        (why, ways.join(", or "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;
    const LARGE_MACHINE: Option<(u64, LimitedBy)> = Some((256 * GIB, LimitedBy::Machine));

    fn scenario(duration: &str, rest: &str) -> Scenario {
        let text = format!("name: a\nduration: {duration}\n{rest}\n");
        Scenario::parse("a.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn the_limit_of_the_system_applies_unless_the_user_sets_one() {
        let (small, by_group) =
            (Some((GIB / 2, LimitedBy::ControlGroup)), Source::System(LimitedBy::ControlGroup));
        for (duration, allowance, system, expected) in [
            ("8h", None, LARGE_MACHINE, None),
            ("8h", None, None, None),
            ("8h", Some(100 * GIB), small, None),
            ("1h", None, small, Some(by_group)),
            ("1h", Some(GIB / 2), LARGE_MACHINE, Some(Source::Flag)),
            ("1m", None, small, None),
        ] {
            let mut scenario = scenario(duration, "faults: random");
            scenario.max_memory = allowance;
            let found = shortage(&scenario, Engine::Process, system).map(|shortage| shortage.source);
            assert_eq!(found, expected, "{duration}, {allowance:?}, {system:?}");
        }
    }

    #[test]
    fn what_a_refusal_advises_is_admitted() {
        let refused = |minutes: u64, rate: u64| {
            let mut scenario = scenario(&format!("{minutes}m"), &format!("workload: {{ rate: {rate}/s }}"));
            scenario.max_memory = Some(GIB);
            shortage(&scenario, Engine::Sim, LARGE_MACHINE)
        };
        let first = refused(60, 2000).unwrap();
        let (minutes, rate) = (first.minutes_max, first.rate_max);
        assert_eq!((refused(minutes, 2000), refused(60, rate)), (None, None));
        assert!(refused(minutes + 1, 2000).is_some() && refused(60, rate + 1).is_some());
    }

    /// The runs of a long hunt have a long `duration`.
    #[test]
    fn a_load_that_ends_with_its_episodes_is_short_whatever_its_duration() {
        let episodes = "episodes: [{ name: a, times: 20, steps: [{ kill: { target: leader, for: 2T } }] }]";
        let refused = |rest: &str| {
            shortage(&scenario("24h", rest), Engine::Process, Some((GIB, LimitedBy::Machine))).is_some()
        };
        assert!(!refused(episodes));
        assert!(refused(&format!("{episodes}\nfaults: random")));
        assert!(refused("faults: { episodes: 3 }") && refused("workload: { closed: true }"));
    }
}
