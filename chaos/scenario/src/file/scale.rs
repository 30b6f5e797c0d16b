//! `--duration`, `--nodes`, `--rate` and `--max-memory`: the same scenario at another scale.

use super::{Faults, Generator, Pace, Problem, Rate, Scenario, Span, Spanned, Workload, lint};

/// The lowest rate of a load or a pool, in operations per second. Scaled rates are multiples of it.
const RATE_STEP: f64 = 0.001;

/// What replaces the size of a scenario.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Scale {
    pub duration: Option<Span>,
    pub nodes: Option<u32>,
    /// The rate of all clients together.
    pub rate: Option<Rate>,
    /// In bytes.
    pub max_memory: Option<u64>,
}

impl Scale {
    /// Each flag that is given, with its value, and the scale without it.
    fn flags(self) -> impl Iterator<Item = ([String; 2], Scale)> {
        let all = [
            ("--duration", self.duration.map(|span| span.to_string()), Scale { duration: None, ..self }),
            ("--nodes", self.nodes.map(|nodes| nodes.to_string()), Scale { nodes: None, ..self }),
            ("--rate", self.rate.map(|rate| rate.to_string()), Scale { rate: None, ..self }),
            (
                "--max-memory",
                self.max_memory.map(edges::units::bytes_text),
                Scale { max_memory: None, ..self },
            ),
        ];
        all.into_iter().filter_map(|(flag, value, others)| Some(([flag.to_owned(), value?], others)))
    }

    /// The flags of a command line.
    pub fn words(self) -> Vec<String> {
        self.flags().flat_map(|(words, _)| words).collect()
    }

    /// A scenario, as it was written, at this scale.
    pub(super) fn applied_to(self, written: &Scenario) -> Scenario {
        let mut scenario = written.clone();
        if let Some(duration) = self.duration {
            scenario.duration = Spanned::from_command_line(duration);
        }
        if let Some(nodes) = self.nodes {
            scenario.cluster.nodes = Spanned::from_command_line(nodes);
        }
        if let Some(bytes) = self.max_memory {
            scenario.max_memory = Some(bytes);
        }
        if let Some(rate) = self.rate {
            let is_drawn = matches!(scenario.faults, Faults::Episodes(_));
            let workload = &mut scenario.workload;
            // The generator may draw the groups, and the number of their pools.
            workload.rate_when_drawn = is_drawn.then_some(rate);
            if !is_drawn || workload.rate.is_some() || workload.closed.value || !workload.groups.is_empty() {
                scenario.set_rate(rate);
            }
        }
        // The scenario has asked for a share of its own operations, which a smaller run cannot reach.
        let rates = self.rate.map(|rate| rate.0).or(scenario.total_rate()).zip(written.total_rate());
        let share = scenario.duration.0.div_duration_f64(written.duration.0)
            * rates.map_or(1.0, |(rate, before)| rate / before);
        if let Some(least) = scenario.checks.min_acknowledged.as_mut().filter(|_| share < 1.0) {
            *least = (*least as f64 * share).ceil() as u64;
        }
        scenario
    }

    /// Names the flags without which a scenario, as it was written, would not have these problems.
    pub(super) fn blame(self, written: &Scenario, problems: &mut [Problem]) {
        for ([flag, value], others) in self.flags() {
            let without = lint::problems(&others.applied_to(written));
            for problem in problems.iter_mut() {
                // Both lists are sorted by place.
                let first = without.partition_point(|other| other.place < problem.place);
                let mut there = without[first..].iter().take_while(|other| other.place == problem.place);
                if !there.any(|other| other.message == problem.message) {
                    let note = format!("this follows from `{flag} {value}`; change it, or leave it out");
                    problem.notes.push(note);
                }
            }
        }
    }
}

impl Scenario {
    /// Draws the scenario's episodes, and gives what is drawn the rate of the command line.
    pub(super) fn drawn_by(mut self, generator: &Generator, seed: u64) -> Scenario {
        let Some(rate) = self.workload.rate_when_drawn.take() else {
            return generator.draw(self, seed).fitted();
        };
        let draw = |scenario| {
            let mut drawn = generator.draw(scenario, seed).fitted();
            drawn.set_rate(rate);
            drawn
        };
        let drawn = draw(self.clone());
        if lint::accepts(&drawn) {
            return drawn;
        }
        // The groups would write too many keys. A load that has a rate gets no groups.
        self.set_rate(rate);
        draw(self)
    }

    /// Operations per second of all clients together; `None` in a closed loop.
    pub fn total_rate(&self) -> Option<f64> {
        let (workload, nodes) = (&self.workload, self.cluster.nodes.value);
        if workload.groups.is_empty() {
            return match workload.pace() {
                Pace::Open(rate) => Some(rate),
                Pace::Closed => None,
            };
        }
        let rates = workload.groups.iter().map(|group| group.rate.0 * f64::from(group.pools(nodes)));
        Some(rates.sum())
    }

    /// Groups keep their shares of the rate. A closed loop becomes an open one.
    pub(super) fn set_rate(&mut self, rate: Rate) {
        let factor = self.total_rate().map_or(1.0, |before| rate.0 / before);
        let Workload { groups, rate: single, closed, .. } = &mut self.workload;
        if groups.is_empty() {
            (*single, *closed) = (Some(Spanned::from_command_line(rate)), false.into());
        }
        // A rate of zero is a mistake, which the linter reports.
        for group in groups.iter_mut().filter(|group| group.rate.0 > 0.0) {
            let steps = (group.rate.0 * factor / RATE_STEP).round().max(1.0);
            group.rate.value = Rate(steps / RATE_STEP.recip());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;
    use crate::file::{INCLUDED, Overrides, ScenarioError};

    fn scale(duration: &str, nodes: Option<u32>, rate: &str) -> Scale {
        let (duration, rate) = (duration.parse().ok(), rate.parse().ok());
        Scale { duration, nodes, rate, max_memory: None }
    }

    fn parse(text: &str, scale: Scale) -> Result<Scenario, ScenarioError> {
        Scenario::parse_with(Path::new("a.yaml"), text, Overrides { scale, ..Overrides::default() })
    }

    /// The run of this seed has the scale, also when it is read from its folder.
    fn check_run(scenario: &Scenario, seed: u64, scale: Scale) -> Scenario {
        let run = scenario.for_run(None, seed);
        let name = format!("{}, seed {seed}", *run.name);
        assert_eq!(Scenario::parse("a.yaml", &run.to_yaml()).unwrap(), run, "{name}");
        assert!(scale.duration.is_none_or(|span| span == *run.duration), "{name}");
        assert!(scale.nodes.is_none_or(|nodes| nodes == *run.cluster.nodes), "{name}");
        let total = run.total_rate().unwrap();
        assert!((total - scale.rate.unwrap().0).abs() < 0.1, "{name}: {total}");
        run
    }

    #[test]
    fn every_built_in_scenario_takes_the_flags_or_names_the_one_that_it_cannot_take() {
        let scale = scale("150s", Some(5), "77/s");
        let mut taken = 0;
        for included in INCLUDED {
            match parse(included.text, scale) {
                Ok(scenario) => {
                    check_run(&scenario, 1, scale);
                    taken += 1;
                }
                Err(error) => assert!(error.to_string().contains("this follows from `--"), "{error}"),
            }
        }
        assert!(taken * 2 > INCLUDED.len(), "{taken}");
    }

    #[test]
    fn groups_keep_their_shares_and_a_closed_loop_opens() {
        let groups = "name: a\nduration: 9s\nworkload: { groups: [{ mix: { get: 1 }, rate: 10/s }, \
                      { at: leader, mix: { put: 1 }, rate: 50/s }] }";
        let scenario = parse(groups, scale("", Some(5), "300/s")).unwrap();
        let rates: Vec<f64> = scenario.workload.groups.iter().map(|group| group.rate.0).collect();
        assert_eq!(rates, [30.0, 150.0]);
        let closed = "name: a\nduration: 9s\nworkload: { closed: true }";
        let scenario = parse(closed, scale("", None, "7/s")).unwrap();
        assert_eq!(scenario.workload.pace(), Pace::Open(7.0));
    }

    #[test]
    fn the_generator_keeps_a_usual_size_and_rate_and_still_draws_groups() {
        let text = "name: a\nduration: 3s\nfaults: { episodes: 3 }";
        let (usual, only_rate) = (scale("", Some(3), "400/s"), scale("", None, "400/s"));
        let mut sizes = BTreeSet::new();
        for seed in 0..20 {
            let run = check_run(&parse(text, usual).unwrap(), seed, usual);
            assert!(!run.workload.groups.is_empty(), "seed {seed}");
            sizes.insert(*check_run(&parse(text, only_rate).unwrap(), seed, only_rate).cluster.nodes);
        }
        assert!(sizes.len() > 1, "{sizes:?}");
        let too_many_keys = scale("", None, "1000000/s");
        let run = check_run(&parse(text, too_many_keys).unwrap(), 1, too_many_keys);
        assert!(run.workload.groups.is_empty());
    }

    #[test]
    fn a_smaller_run_needs_fewer_acknowledged_operations() {
        let text = "name: a\nduration: 20s\nchecks: { min_acknowledged: 4000 }";
        for (duration, rate, least) in
            [("", "", 4000), ("10s", "", 2000), ("10s", "100/s", 500), ("1m", "", 4000)]
        {
            let checks = parse(text, scale(duration, None, rate)).unwrap().checks;
            assert_eq!(checks.min_acknowledged, Some(least), "{duration} {rate}");
        }
    }

    #[test]
    fn an_error_names_the_flags_that_cause_it_and_no_others() {
        let kill = "faults: [kill: { target: n3, at: 5s, for: 2s }]";
        let fresh = "workload: { groups: [{ mix: { put: 1, get: 1 }, keys: fresh }] }";
        for (rest, scale, error, flags) in [
            (kill, scale("6s", Some(5), "9/s"), "the run lasts 6s", &["--duration 6s"][..]),
            (kill, scale("1m", Some(2), "9/s"), "there is no n3", &["--nodes 2"]),
            ("faults: random", scale("3s", None, ""), "as the command line changes it", &["--duration 3s"]),
            (fresh, scale("1h", None, "1000/s"), "fresh keys", &["--duration 3600s", "--rate 1000/s"]),
            ("workload: { keys: 0 }", scale("6s", Some(5), "9/s"), "no keys", &[]),
        ] {
            let printed = parse(&format!("name: a\nduration: 30s\n{rest}"), scale).unwrap_err().to_string();
            assert!(printed.contains(error), "{printed}");
            let named = printed.split("this follows from `").skip(1);
            let named: Vec<&str> = named.filter_map(|rest| rest.split('`').next()).collect();
            assert_eq!(named, flags, "{printed}");
        }
    }
}
