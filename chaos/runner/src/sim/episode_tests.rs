//! Episodes in the simulator.

use server::mutants::{Mutant, plant_here};

use super::*;

fn scenario(episodes: &str) -> Scenario {
    let groups = "[{ at: each-node, mix: { get: 1 }, timeout: 4T }, { at: each-node, mix: { put: 1 }, rate: 50/s, timeout: 1T }]";
    let text = format!(
        "name: a\nduration: 60s\nfailover_time: 300ms\nworkload: {{ groups: {groups} }}\nepisodes:\n{episodes}"
    );
    Scenario::parse("a.yaml", &text).unwrap_or_else(|error| panic!("{error}"))
}

fn simulated(scenario: &Scenario, seed: u64) -> Simulated {
    simulate(scenario, seed, true)
}

#[test]
fn the_correct_store_passes_and_the_load_ends_with_the_episodes() {
    let scenario = scenario(
        "- name: successor\n  roles: { old: leader }\n  steps:\n\
         \x20 - partition: { id: cut, target: old, for: 10T, until: election }\n\
         \x20 - kill: { target: successor, after: cut, for: 1T }\n\
         - name: slow-disk\n  roles: { a: follower, b: follower }\n  steps:\n\
         \x20 - disk: { id: slow, target: a, effect: slow, delay: 0.1T, for: 2T }\n\
         \x20 - partition: { between: [leader, b], with: slow, for: 1T }\n\
         \x20 - kill: { target: a, during: slow, offset: 1T, for: 0.2T }\n",
    );
    let seed = testkit::seed_or(1);
    let run = simulated(&scenario, seed);
    assert_eq!(run.verdict.outcome, Outcome::Pass, "{:#?}", run.verdict);
    assert!(run.length < 20_000_000_000, "{}", run.length);
    assert_eq!(run.trace, simulated(&scenario, seed).trace);
}

/// The idle time is longer than every deadline, and the crash leaves the writes from before it unanswered.
#[test]
fn a_store_that_nobody_writes_to_is_not_accused_and_gets_its_writes_back() {
    let scenario = scenario(
        "- { name: idle, load: { writes: 0, after: 25T }, steps: [kill: { target: leader, for: 1T }] }\n\
         - { name: large, load: { value_size: 1048576, values: 2 }, steps: [pause: { target: follower, for: 2T }] }\n",
    );
    let seed = testkit::seed_or(1);
    let verdict = simulated(&scenario, seed).verdict;
    assert_eq!(verdict.outcome, Outcome::Pass, "{verdict:#?}");
    let (record, _) = Run::new(&scenario, seed, StopConditions::of(&Demands::default(), true), None).finish();
    let changes: Vec<_> = record.episodes.runs.iter().flat_map(|run| &run.load).collect();
    let [idle, large] = changes[..] else { panic!("{changes:#?}") };
    assert!(idle.writes == 0 && idle.reads > 100 && large.large_values == 2, "{changes:#?}");
    let writes = record
        .events
        .iter()
        .filter(|event| event.kind == record::EventKind::Invoke && event.f != record::Function::Read);
    let meanwhile = writes.filter(|write| write.time > idle.from + 100 && Some(write.time) < idle.until);
    assert_eq!(meanwhile.count(), 0);
}

#[test]
fn the_correct_store_passes_with_the_longest_keys_and_varied_arguments() {
    let text = "name: a\nduration: 4s\nworkload: { rate: 50/s, key_size: 4096, arguments: varied }\n\
                faults: [kill: { target: leader, at: 1s, for: 1s }]";
    let (scenario, seed) = (Scenario::parse("a.yaml", text).unwrap(), testkit::seed_or(1));
    let verdict = simulated(&scenario, seed).verdict;
    assert_eq!(verdict.outcome, Outcome::Pass, "{verdict:#?}");
    let stop = StopConditions::of(&Demands::default(), true);
    let (record, _) = Run::new(&scenario, seed, stop, None).finish();
    assert_eq!(record.events.iter().map(|event| event.key.len()).max(), Some(4096));
}

#[test]
fn a_leader_that_reads_without_a_majority_is_found_from_outside() {
    plant_here(&[Mutant::M37]);
    let scenario = scenario("- { name: cut, times: 8, steps: [partition: { target: leader, for: 3T }] }\n");
    let mut runs = (testkit::seed_or(1)..).take(5).map(|seed| simulated(&scenario, seed));
    assert!(runs.any(|run| run.verdict.outcome == Outcome::Violation));
}

#[test]
fn a_node_that_panics_at_its_start_has_crashed() {
    plant_here(&[Mutant::H23]);
    let scenario = scenario(
        "- name: short-log\n  times: 4\n  steps:\n\
         \x20 - snapshot: { id: take, target: n1, offset: 1T }\n\
         \x20 - disk: { target: n1, effect: misdirected-write, after: take, for: 0.1T }\n",
    );
    let verdict = simulated(&scenario, 1).verdict;
    assert_eq!(verdict.outcome, Outcome::Liveness, "{verdict:#?}");
    let mut checks = verdict.checks.iter();
    assert!(checks.any(|check| check.detail.starts_with("n1 panicked: ")), "{verdict:#?}");
}

#[test]
fn a_power_loss_does_not_outlast_a_process_that_a_disk_error_ends_first() {
    let scenario = scenario(
        "- name: both\n  times: 12\n  roles: { old: leader }\n  steps:\n\
         \x20 - disk: { id: bad, target: leader, effect: io-error, for: 0.5T }\n\
         \x20 - power-loss: { target: old, with: bad, for: 0.05T }\n",
    );
    let verdict = simulated(&scenario, testkit::seed_or(1)).verdict;
    assert!(verdict.outcome <= Outcome::Inconclusive, "{verdict:#?}");
}

#[test]
fn a_step_with_a_request_interrupts_it_and_one_after_it_waits_for_it() {
    for request in ["transfer", "snapshot"] {
        let scenario = scenario(&format!(
            "- name: asked\n  roles: {{ a: follower, b: follower }}\n  steps:\n\
             \x20 - {request}: {{ id: ask, target: a }}\n\
             \x20 - pause: {{ target: a, with: ask, for: 50ms }}\n\
             \x20 - pause: {{ target: b, after: ask, for: 1ms }}\n"
        ));
        let stops = StopConditions::of(&Demands::default(), true);
        let (record, _) = Run::new(&scenario, testkit::seed_or(1), stops, None).finish();
        let [ask, with, after] = &record.windows[..] else {
            panic!("{:#?}", record.windows);
        };
        assert!(with.injecting.abs_diff(ask.injecting) < 100, "{with:#?}");
        assert!(ask.injected >= with.healed && Some(after.injecting) >= ask.injected, "{ask:#?}");
    }
}

#[test]
fn a_step_begins_in_the_instant_of_its_event_and_a_stop_delays_no_other_step() {
    let scenario = scenario(
        "- name: instant\n  roles: { old: leader, a: follower }\n  steps:\n\
         \x20 - stop: { id: stop, target: old, on: acknowledgement, for: 1ms }\n\
         \x20 - pause: { target: a, with: stop, for: 1ms }\n",
    );
    let stops = StopConditions::of(&Demands::default(), true);
    let (record, _) = Run::new(&scenario, testkit::seed_or(1), stops, None).finish();
    let [stop, pause] = &record.windows[..] else {
        panic!("{:#?}", record.windows);
    };
    let is_write =
        |event: &&record::Event| event.kind == record::EventKind::Ok && event.f != record::Function::Read;
    let mut writes = record.events.iter().filter(is_write);
    // The history keeps simultaneous events a nanosecond apart.
    assert!(writes.any(|write| write.time.abs_diff(stop.injecting) < 100), "{stop:#?}");
    assert!(pause.injecting.abs_diff(stop.injecting) < 100, "{pause:#?}");
    assert!(stop.injected > pause.healed && stop.healing >= stop.injected, "{stop:#?}");
    assert_eq!(stop.doubt(), None);
}

/// The nodes of a role in each episode that has it.
fn nodes_in_role(record: &RunRecord, role: &str) -> Vec<String> {
    record.episodes.runs.iter().filter_map(|run| Some(run.roles.get(role)?.join("+"))).collect()
}

#[test]
fn an_episode_inherits_the_node_that_was_hit_last_and_the_roles_by_name() {
    let pair = "- { name: first, roles: { x: random, z: random }, steps: [pause: { target: x, for: 1T }, kill: { target: z, for: 2T }] }\n\
         - { name: next, wait: false, roles: { hit: previous.target, same: previous.x, old: leader }, steps: [pause: { target: old, for: 1T }] }\n";
    let scenario = scenario(&pair.repeat(4));
    let (record, _) =
        Run::new(&scenario, testkit::seed(), StopConditions::of(&Demands::default(), false), None).finish();
    let [x, z, hit, same, old] = ["x", "z", "hit", "same", "old"].map(|role| nodes_in_role(&record, role));
    assert_eq!((x.len(), &hit, &same), (4, &z, &x));
    assert!(
        (0..4).all(|pair| old[pair].starts_with('n') && old[pair] != hit[pair] && old[pair] != same[pair]),
        "{old:?}"
    );
}

#[test]
fn a_role_with_nothing_to_inherit_gets_any_node() {
    let scenario =
        scenario("- { name: only, roles: { a: previous.target }, steps: [kill: { target: a, for: 1T }] }\n");
    let verdict = simulated(&scenario, testkit::seed_or(1)).verdict;
    assert_eq!(verdict.outcome, Outcome::Pass, "{verdict:#?}");
}
