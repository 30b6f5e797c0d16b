//! `faults: random`: a fault schedule drawn from the seed of a run. It ends early enough to leave a quiet phase in
//! which the cluster must recover.

use std::time::Duration;

use super::{Faults, RandomKind, Scenario, Share, Within};
use crate::fault::{FaultProfile, WARM_UP};
use crate::store::Assumption;

/// Minimum time between the last fault and the end of the run.
const QUIET_PHASE_MIN: Duration = Duration::from_secs(5);
/// The share of random faults that must show an effect. It is below 100 %, because a random fault may find no suitable
/// node to act on.
const EFFECTIVE_FAULTS_DEFAULT: Share = Share(70);

impl Scenario {
    /// Whether the faults depend on the seed.
    pub fn has_random_faults(&self) -> bool {
        !matches!(self.faults, Faults::Listed(_))
    }

    /// The scenario with its random faults or episodes drawn from this seed. Only their targets are still chosen during the run.
    pub fn drawn(&self, seed: u64) -> Scenario {
        self.drawn_up_to(seed, usize::MAX)
    }

    /// Like [`drawn`](Scenario::drawn), with only the first so many random faults.
    pub(super) fn drawn_up_to(&self, seed: u64, faults_max: usize) -> Scenario {
        let mut scenario = self.clone();
        scenario.seed = Some(seed);
        let named: Option<Vec<RandomKind>> = match &self.faults {
            Faults::Listed(_) => return scenario,
            Faults::Episodes(generator) => return scenario.drawn_by(generator, seed),
            Faults::Random => None,
            Faults::RandomOf(kinds) => Some(kinds.iter().map(|kind| kind.value).collect()),
        };
        let end = self.duration.0.saturating_sub(self.quiet_phase());
        scenario.checks.effective_faults.get_or_insert(EFFECTIVE_FAULTS_DEFAULT);
        let cluster = &self.cluster;
        let profile = FaultProfile::draw(cluster.nodes.value, &cluster.target, named.as_deref(), seed);
        scenario.faults = Faults::Listed(profile.faults(end, faults_max));
        scenario
    }

    /// The shortest run in which random faults are possible.
    pub(super) fn random_duration_min(&self) -> Duration {
        WARM_UP + self.quiet_phase() + Duration::from_secs(5)
    }

    /// Length of the quiet phase at the end, in which the cluster must recover.
    fn quiet_phase(&self) -> Duration {
        let is_short = self.measures_deadlines() && self.cluster.target.assumes(Assumption::ShortTimeouts);
        let recovers_within = match self.checks.recovers_within {
            Within::Adaptive if is_short => None,
            within => within.deadline(),
        };
        recovers_within.unwrap_or_default().max(QUIET_PHASE_MIN)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn random(nodes: u32, store: &str) -> Scenario {
        let cluster = format!("cluster: {{ nodes: {nodes}, target: {store} }}");
        let text = format!("name: mix\nduration: 40s\n{cluster}\nfaults: random\n");
        Scenario::parse("mix.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn a_measured_deadline_does_not_change_the_faults_of_a_seed() {
        let built_in = crate::Included::find("random-mix").unwrap();
        let built_in = built_in.load(Some(&crate::store::Store::built_in("etcd").unwrap())).unwrap();
        for (measured, seconds) in [(built_in, 3), (random(3, "etcd"), 10)] {
            assert!(measured.checks.recovers_within.is_measured());
            let mut written = measured.clone();
            written.checks.recovers_within = Within::By(crate::syntax::Span(Duration::from_secs(seconds)));
            for seed in 0..20 {
                assert_eq!(measured.drawn(seed).faults, written.drawn(seed).faults, "seed {seed}");
            }
        }
    }

    #[test]
    fn drawn_scenarios_are_valid_and_end_with_a_quiet_phase() {
        let (mut seen, mut empty_plans) = (BTreeSet::new(), 0);
        for seed in 0..testkit::rounds(140) {
            // If an unsupported fault were drawn, parsing would fail.
            let scenario =
                random(seed as u32 % 7 + 1, ["raft", "etcd", "zookeeper", "galera"][seed as usize % 4]);
            let drawn = scenario.drawn(seed);
            let text = drawn.to_yaml();
            let reparsed =
                Scenario::parse("drawn.yaml", &text).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            assert_eq!(reparsed, drawn, "seed {seed}");
            assert_eq!(drawn, scenario.drawn(seed), "seed {seed}");
            let plan = drawn.expand();
            assert!(plan.iter().all(|fault| fault.end() <= Duration::from_secs(30)), "seed {seed}:\n{text}");
            empty_plans += u32::from(plan.is_empty());
            seen.extend(plan.iter().map(|fault| fault.kind.name()));
        }
        assert_eq!(seen.len(), RandomKind::default_kinds().len(), "{seen:?}");
        assert_eq!(empty_plans, 0);
    }

    /// A recorded seed must keep producing the same run.
    #[test]
    fn a_seed_keeps_drawing_the_same_faults() {
        let scenario = Scenario::parse("mix.yaml", "name: mix\nduration: 25s\nfaults: random\n").unwrap();
        let plan = scenario.drawn(2).expand();
        let plan: Vec<String> = plan.iter().map(ToString::to_string).collect();
        let expected = [
            "membership at 3s for 1485ms",
            "bandwidth most-up-to-date 87KB/s (peers and clients) at 6577ms for 581ms",
            "isolate random (jam) at 7932ms for 992ms",
            "latency majority 76ms ± 38ms at 13052ms for 362ms",
        ];
        assert_eq!(plan, expected);
    }

    /// These plans come from the release in which the links of the two stores could not fail.
    #[test]
    fn zookeeper_and_galera_draw_link_faults_only_if_they_are_named() {
        for (store, second) in [("zookeeper", "most-up-to-date"), ("galera", "random")] {
            let parse = |faults: &str| {
                let text =
                    format!("name: mix\nduration: 25s\ncluster: {{ target: {store} }}\nfaults: {faults}\n");
                Scenario::parse("mix.yaml", &text).unwrap()
            };
            let plan = parse("random").drawn(2).expand();
            let plan: Vec<String> = plan.iter().map(ToString::to_string).collect();
            let expected = [
                "kill random at 3s for 1485ms",
                &format!("stop {second} at 6577ms for 581ms"),
                "kill random at 7687ms for 752ms",
                "pause random at 10936ms for 445ms",
            ];
            assert_eq!(plan, expected);
            let has_link_faults = |scenario: Scenario| {
                let mut faults = (0..50).flat_map(|seed| scenario.drawn(seed).expand());
                faults.any(|fault| fault.kind.on_links().is_some())
            };
            assert!(!has_link_faults(parse("random")));
            assert!(has_link_faults(parse("{ random: [kill, partition] }")));
        }
    }

    #[test]
    fn only_the_given_kinds_are_drawn() {
        let read = |store: &str, kinds: &str| {
            let head = format!("name: mix\nduration: 40s\ncluster: {{ target: {store} }}\n");
            Scenario::parse("mix.yaml", &format!("{head}faults: {{ random: [{kinds}] }}\n"))
        };
        let scenario = read("raft", "move, backup-restore").unwrap();
        assert_eq!(Scenario::parse("again.yaml", &scenario.to_yaml()).unwrap(), scenario);
        let mut seen = BTreeSet::new();
        for seed in 0..50 {
            let drawn = scenario.drawn(seed);
            assert_eq!(Scenario::parse("drawn.yaml", &drawn.to_yaml()).unwrap(), drawn);
            seen.extend(drawn.expand().iter().map(|fault| fault.kind.name()));
        }
        assert_eq!(seen, BTreeSet::from(["backup-restore", "move"]));
        for (store, kinds, expected) in [
            ("etcd", "kill, move", "moves to another address"),
            (
                "{ command: [x, '{port}', '{peers}'] }",
                "backup-restore",
                "the data directory of this command is unknown",
            ),
            ("raft, nodes: 2", "backup-restore", "restored from a backup"),
            ("raft", "kill, killing", "`killing` is unknown"),
            ("raft", "", "at least one kind of fault"),
        ] {
            let error = read(store, kinds).map(drop).unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn other_stores_lose_their_power_at_random_only_if_the_scenario_names_it() {
        let text = "name: mix\nduration: 40s\ncluster: { target: nats }\nfaults: { random: [power-loss] }\n";
        let named = Scenario::parse("mix.yaml", text).unwrap();
        assert!(named.needs_tracer());
        for seed in 0..50 {
            let drawn = named.drawn(seed);
            assert!(drawn.needs_tracer(), "seed {seed}");
            // A released seed has no torn writes.
            assert!(!drawn.to_yaml().contains("torn: true"), "seed {seed}");
            assert_eq!(Scenario::parse("drawn.yaml", &drawn.to_yaml()).unwrap(), drawn);
            assert!(!random(3, "nats").drawn(seed).needs_tracer(), "seed {seed}");
        }
    }

    #[test]
    fn a_run_too_short_for_random_faults_is_rejected() {
        let text = "name: mix\nduration: 12s\nfaults: random\n";
        let error = Scenario::parse("mix.yaml", text).map(drop).unwrap_err().to_string();
        assert!(error.contains("18s"), "{error}");
    }
}
