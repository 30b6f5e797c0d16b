//! Episodes on a fake cluster, whose events follow a script. `T` is 100 ms, and the first episode begins at 100 ms.

use record::{Episodes, FaultWindow, Nanos, NodeSample, Role};

use crate::fault::FaultRunner;
use crate::file::Scenario;
use crate::syntax::Occurrence::{self, Acknowledgement, Election, Restart};
use crate::testbed::fake::Fake;
use crate::testbed::{ClusterEvent, Testbed, run_now};

const MS: Nanos = 1_000_000;

struct Ran {
    windows: Vec<FaultWindow>,
    episodes: Episodes,
    testbed: Fake,
}

/// Three nodes, of which n2 leads. Each event has its node from 0, and its time in milliseconds.
fn cluster(events: &[(Occurrence, usize, Nanos)]) -> Fake {
    let mut testbed = Fake::new(3);
    testbed.monitor().log().note(1, NodeSample::bare("n2", 0, Role::Leader));
    let writes = (1..=20).map(|at| (Acknowledgement, 1, at));
    let script = writes.chain(events.iter().copied());
    testbed.script = script.map(|(kind, node, at)| ClusterEvent { kind, node, at: at * MS }).collect();
    testbed
}

fn run_on(mut testbed: Fake, rest: &str, seed: u64) -> Ran {
    let text = format!(
        "name: a\nduration: 3s\nfailover_time: 100ms\nchecks: {{ recovers_within: 1s, converges: 1s }}\n{rest}"
    );
    let scenario = Scenario::parse("a.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(Scenario::parse("a.yaml", &scenario.to_yaml()).unwrap(), scenario);
    let mut runner = FaultRunner::new(seed)
        .with_obligations(scenario.obligations())
        .with_episodes(scenario.episode_plan(seed));
    run_now(runner.run(&mut testbed, &mut (), &scenario.expand(), 0, scenario.duration.0, |_| {}));
    let windows = runner.injector.into_windows().into_iter();
    Ran {
        windows: windows.map(|(_, window)| window).collect(),
        episodes: runner.episodes.unwrap().into_record(),
        testbed,
    }
}

/// One episode with these roles and steps.
fn run(roles: &str, steps: &[&str], events: &[(Occurrence, usize, Nanos)]) -> Ran {
    let episodes =
        format!("episodes: [{{ name: one, roles: {{ {roles} }}, steps: [{}] }}]", steps.join(", "));
    run_on(cluster(events), &episodes, 1)
}

impl Ran {
    /// Each fault with its period in milliseconds, or with why it was skipped.
    fn timeline(&self) -> Vec<String> {
        let line = |window: &FaultWindow| match window.healed {
            Some(healed) => format!("{} {}..{}", window.label, window.injecting / MS, healed / MS),
            None => format!("{} {} {}", window.label, window.injecting / MS, window.doubt().unwrap()),
        };
        self.windows.iter().map(line).collect()
    }
}

#[test]
fn steps_begin_with_during_and_after_each_other() {
    let steps = [
        "partition: { id: cut, target: old, for: 3T }",
        "pause: { id: frozen, target: old, with: cut, for: 2T }",
        "partition: { between: [a, b], during: cut, offset: 0.5T, for: 30ms }",
        "latency: { target: [a, b], delay: 0.05T }",
        "kill: { target: old, after: frozen, for: 1T }",
        "kill: { target: a, after: cut, for: 1T }",
    ];
    let ran = run("old: leader, a: n1, b: follower", &steps, &[]);
    let expected = [
        "isolate old n2 (drop) 100..400",
        "pause old n2 100..300",
        "latency a+b n1 n3 5ms 100..500",
        "cut between a n1 and b n3 (drop) 150..180",
        "kill old n2 300..400",
        "kill a n1 400..500",
    ];
    assert_eq!(ran.timeline(), expected);
    // A node is back before it is hit again, and a crash comes before the end of a cut.
    let last = ["resume", "kill", "restart", "kill", "heal_link_fault", "restart", "heal_link_fault"];
    assert!(ran.testbed.done.ends_with(&last), "{:?}", ran.testbed.done);
    assert_eq!(ran.episodes.runs[0].steps[3].between, [["n1"], ["n3"]]);
}

#[test]
fn events_start_and_end_steps() {
    let steps = [
        "partition: { id: cut, target: old, for: 5T, until: restart of successor }",
        "kill: { target: successor, during: cut, offset: 1.5T, for: 1T }",
        "pause: { id: first, target: source, with: cut, on: election, offset: 3ms, for: 2ms }",
        "pause: { target: rest, with: first, on: election, within: 1T, for: 1T }",
    ];
    let events = [(Election, 2, 230), (Restart, 0, 240), (Restart, 2, 370)];
    let ran = run("old: leader", &steps, &events);
    let expected = [
        "isolate old n2 (drop) 100..370",
        "pause source n3 233..235",
        "kill successor n3 250..350",
        "pause rest 333 skipped: `election` did not come in time",
    ];
    assert_eq!(ran.timeline(), expected);
    assert_eq!(ran.episodes.runs[0].roles["successor"], ["n3"]);
}

#[test]
fn a_step_without_its_node_is_skipped_with_those_that_follow_it() {
    let steps = [
        "pause: { id: one, target: old, for: 1T }",
        "kill: { id: two, target: successor, during: one, offset: 0ms, for: 1T }",
        "kill: { target: a, after: two, for: 1T }",
        "kill: { target: c, for: 1T }",
    ];
    let ran = run("old: leader, a: follower, b: follower, c: follower", &steps, &[]);
    let expected = [
        "kill c 100 skipped: no node matches `c`",
        "pause old n2 100..200",
        "kill successor 200 skipped: no successor was elected",
        "kill a 200 skipped: `two` was skipped",
    ];
    assert_eq!(ran.timeline(), expected);
    assert_eq!(ran.episodes.steps().filter(|step| step.is_skipped).count(), 3);
}

#[test]
fn an_episode_keeps_its_choices_when_another_is_removed() {
    let episode = |name: &str| {
        let steps = "pause: { id: p, target: a, for: 1T }, kill: { target: b, during: p, for: 1ms }";
        format!("{{ name: {name}, times: 6, roles: {{ a: random, b: random }}, steps: [{steps}] }}")
    };
    let choices = |episodes: &str, seed| {
        let ran = run_on(cluster(&[]), &format!("episodes: [{episodes}]"), seed);
        let runs = ran.episodes.runs.iter().filter(|run| run.name == "kept");
        let choices = runs.map(|run| {
            assert_ne!(run.roles["a"], run.roles["b"]);
            (run.roles.clone(), ran.windows[run.steps[1].fault].injecting - run.began)
        });
        choices.collect::<Vec<_>>()
    };
    let alone = choices(&episode("kept"), 1);
    assert!(alone.len() == 6 && alone.iter().any(|run| run.0 != alone[0].0), "{alone:?}");
    assert_eq!(choices(&format!("{}, {}", episode("other"), episode("kept")), 1), alone);
    assert_ne!(choices(&episode("kept"), 2), alone);
}

#[test]
fn the_background_spans_the_episodes_that_fit() {
    let rest = "background: [latency: { target: all, delay: 2ms }]\nfaults: [pause: { target: n3, at: 50ms, for: 10ms }]\nepisodes:\n\
                - { name: long, times: 3, steps: [kill: { target: n1, for: 12T }] }\n\
                - { name: short, steps: [kill: { target: n1, for: 1T }] }";
    let expected = [
        "pause n3 50..60",
        "latency all n1 n2 n3 2ms 100..2600",
        "kill n1 100..1300",
        "kill n1 1300..2500",
        "kill n1 2500..2600",
    ];
    assert_eq!(run_on(cluster(&[]), rest, 1).timeline(), expected);
}

#[test]
fn nothing_follows_a_wait_that_did_not_end() {
    let testbed = Fake { failing: "restart", ..cluster(&[]) };
    let ran = run_on(testbed, "episodes: [{ name: a, times: 2, steps: [kill: { target: n1, for: 1T }] }]", 1);
    assert_eq!(ran.testbed.done, ["kill", "restart"]);
    let wait = ran.episodes.waits.last().unwrap();
    assert_eq!((wait.from / MS, wait.until / MS, wait.has_ended), (200, 3200, false));
    assert_eq!(wait.not_serving, ["n1"]);
}

#[test]
fn a_disk_fault_of_the_background_comes_back_after_a_restart() {
    let rest = "background: [disk: { target: n1, effect: slow, delay: 1ms }]\n\
                episodes: [{ name: a, times: 3, steps: [kill: { target: n1, for: 1T }] }]";
    let expected = [
        "disk n1 (slow, 1ms) 100..200",
        "kill n1 100..200",
        "disk n1 (slow, 1ms) 200..400",
        "kill n1 200..300",
        "kill n1 300..400",
    ];
    assert_eq!(run_on(cluster(&[(Restart, 0, 200)]), rest, 1).timeline(), expected);
}
