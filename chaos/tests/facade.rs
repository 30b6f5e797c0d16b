//! The released types lose nothing on their way to the working types and back.

use chaos::scenario::{Demands, Fault, FaultsSpec, Feature, Scenario, ScenarioSpec, Store};

fn text(rest: &str) -> String {
    format!("name: a\nduration: 20s\n{rest}\n")
}

const WITH_REMOVAL: &str =
    "faults: [remove: { target: n3, at: 3s, for: 2s }, kill: { target: n1, at: 12s, for: 1s }]";

#[test]
fn a_fault_without_a_released_variant_is_kept_and_run() {
    let mut spec = ScenarioSpec::parse("a.yaml", &text(WITH_REMOVAL)).unwrap();
    let working = harness::scenario::Scenario::parse("a.yaml", &text(WITH_REMOVAL)).unwrap();
    assert_eq!(spec.to_yaml(), working.to_yaml());
    let run = chaos::sim::simulate_demanding((&spec, &Demands::default()), 1, false);
    assert_eq!(run.verdict.outcome, reports::record::Outcome::Pass);
    assert!(run.coverage.members_changed > 0);

    let [kill] = &spec.expand()[..] else {
        panic!("{spec:?}")
    };
    assert_eq!(kill.action, spec.faults[kill.fault].value);
    spec.faults = FaultsSpec::default();
    assert!(spec.to_yaml().contains("remove:") && !spec.to_yaml().contains("kill:"));
}

#[test]
fn the_first_scenario_type_names_what_it_cannot_hold() {
    for (rest, key) in [
        (WITH_REMOVAL, "remove"),
        ("faults: { episodes: 1 }", "faults.episodes"),
        (
            "episodes: [{ name: e, steps: [kill: { target: n1, for: 1s }] }]",
            "episodes",
        ),
        ("failover_time: 1s", "failover_time"),
        ("workload: { groups: [mix: { put: 1 }] }", "workload.groups"),
        ("workload: { fresh_keys: 10% }", "workload.fresh_keys"),
        ("checks: { latency: { p50: 1s } }", "checks.latency"),
    ] {
        let error = Scenario::parse("a.yaml", &text(rest)).unwrap_err().to_string();
        assert!(error.contains(&format!("cannot hold `{key}`")), "{error}");
    }
}

#[test]
fn random_faults_are_the_same_through_the_released_types() {
    let text = text("cluster: { nodes: 5 }\nfaults: random");
    let working = harness::scenario::Scenario::parse("a.yaml", &text).unwrap();
    let released = Scenario::parse("a.yaml", &text).unwrap();
    for seed in 0..50 {
        assert_eq!(released.drawn(seed).to_yaml(), working.drawn(seed).to_yaml());
    }
}

#[test]
fn a_rolling_restart_expands_to_stops() {
    let text = text("faults: [rolling-restart: { at: 1s, for: 1s, between: 2s }]");
    let plan = Scenario::parse("a.yaml", &text).unwrap().expand();
    let Fault::Stop(last) = &plan[2].action else {
        panic!("{plan:?}")
    };
    assert_eq!(format!("{} at {}", last.target.value, last.at.value), "n3 at 7s");
}

#[test]
fn every_store_stays_the_same_in_a_written_scenario() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/own_store/tiny.yaml");
    let command = Store::Command(["mine", "{port}", "{peers}"].map(String::from).into());
    let named = stores::builtin::names().into_iter().chain(["raft", file]);
    for store in named.map(|name| name.parse().unwrap()).chain([command]) {
        let written = ScenarioSpec::parse_for("a.yaml", &text(""), Some(&store))
            .unwrap()
            .to_yaml();
        assert!(!written.contains("\\0"), "{written}");
        assert_eq!(
            ScenarioSpec::parse("a.yaml", &written)
                .unwrap()
                .cluster
                .target
                .value,
            store
        );
    }
    assert_eq!("etcd".parse(), Ok(Store::Etcd));
}

#[allow(deprecated)]
#[test]
fn faults_have_the_properties_that_their_actions_had() {
    // Whether the fault is an outage, ends processes, is injected by the node itself, needs a process, and is on links.
    let machines = Some(Feature::Machines);
    for (entry, expected, feature) in [
        ("kill: { target: n1", [true, true, false, true, false], None),
        ("pause: { target: n1", [true, false, false, true, false], None),
        (
            "rolling-restart: { between: 1s",
            [true, true, false, true, false],
            None,
        ),
        (
            "power-loss: { target: n1",
            [true, true, true, true, false],
            machines,
        ),
        (
            "disk: { target: n1, effect: full",
            [false, false, true, true, false],
            machines,
        ),
        (
            "latency: { target: n1, delay: 20ms",
            [false, false, false, false, true],
            None,
        ),
    ] {
        let text = format!("name: one\nduration: 60s\nfaults:\n  - {entry}, at: 1s, for: 2s }}\n");
        let scenario = Scenario::parse("one.yaml", &text).unwrap();
        let action = scenario.faults.iter().next().unwrap().action();
        let found = [
            action.is_outage(),
            action.ends_processes(),
            action.is_obeyed(),
            action.needs_process(),
            action.is_on_links(),
        ];
        assert_eq!(
            (found, Feature::needed_for(action)),
            (expected, feature),
            "{entry}"
        );
    }
}
