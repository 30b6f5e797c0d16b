//! A mistake in an episode is marked where it is, with what is allowed.

use crate::file::{Scenario, ScenarioError};

/// The steps follow a cut of the leader, with the id `cut`.
fn with_steps(steps: &str) -> String {
    format!(
        "episodes: [{{ name: e, roles: {{ old: leader, a: follower, b: follower, both: [a, b], d: n1 }}, \
         steps: [partition: {{ id: cut, target: old, for: 3T }}, {steps}] }}]"
    )
}

fn text(line: &str) -> String {
    format!("name: a\nduration: 30s\n{line}\n")
}

/// Asserts that the first problem is at the `^` in this line, and has these words.
#[track_caller]
fn assert_refused(marked: &str, words: &str) {
    let error = Scenario::parse("a.yaml", &text(&marked.replace('^', ""))).unwrap_err();
    let ScenarioError::Wrong { problems, .. } = &error else {
        panic!("{error}");
    };
    let place = problems[0].place.map(|place| (place.line, place.column));
    assert_eq!(place, marked.find('^').map(|column| (3, column + 1)), "{error}");
    assert!(error.to_string().contains(words), "{error}");
}

#[test]
fn mistakes_in_steps_are_marked() {
    for (steps, words) in [
        ("kill: { target: ^olde, for: 1T }", "did you mean `old`?"),
        ("kill: { target: a, ^at: 1s }", "allowed: id, target"),
        ("kill: { target: a, after: ^cutt }", "allowed: cut"),
        ("kill: { target: a, with: cut, after: ^cut }", "only one other"),
        ("kill: { id: ^cut, target: a }", "has the id `cut` too"),
        ("kill: { target: ^n4 }", "allowed: n1 to n3"),
        ("kill: { target: ^source }", "an event in `on`"),
        ("kill: { target: a, on: ^elected }", "did you mean `election`?"),
        ("kill: { target: a, until: ^election }", "add `for`"),
        ("kill: { between: ^[a, b] }", "no fault of links"),
        ("partition: { between: ^[a] }", "needs two sides"),
        ("partition: { between: ^[a, a] }", "on both sides"),
        ("partition: { between: ^[a, b], shape: ring }", "`shape: one-way`"),
        ("partition: { target: a, shape: deaf, mode: ^refuse }", "drop, jam"),
        ("latency: { target: a, delay: ^10us }", "1ms and more"),
        ("snapshot: { target: a, for: ^1T }", "has no duration"),
        ("transfer: { target: ^both }", "may be 2 nodes"),
        ("kill: { id: k, target: a }, stop: { target: b, after: ^k }", "give it a `for`"),
        ("kill: { id: k, target: a, for: 1T }, pause: { target: a, during: ^k }", "has taken away"),
        (
            "disk: { target: d, effect: bit-flip, for: 1T }, backup-restore: { target: ^a, for: 1T }",
            "reaches 2 of 3 nodes",
        ),
    ] {
        assert_refused(&with_steps(steps), words);
    }
}

#[test]
fn mistakes_around_steps_are_marked() {
    let kill = "steps: [kill: { target: n1, for: 1s }]";
    for (line, words) in [
        (format!("episodes: [{{ name: e, roles: {{ leader: ^n1 }}, {kill} }}]"), "a meaning of its own"),
        (format!("episodes: [{{ name: e, roles: {{ a: ^a }}, {kill} }}]"), "consists of roles"),
        (format!("episodes: [{{ name: e, times: ^0, {kill} }}]"), "allowed: 1 to"),
        ("episodes: [{ name: ^e, steps: [kill: { target: n1, for: 40s }] }]".to_owned(), "raise `duration`"),
        (
            "episodes: [{ name: e, times: 2, roles: { a: follower }, steps: [backup-restore: { target: ^a, for: 1T }] }]".to_owned(),
            "name the same node each time",
        ),
    ] {
        assert_refused(&line, words);
    }
    for (rest, words) in [
        (
            "background: [pause: { target: n2 }]".to_owned(), "from serving",
        ),
        (
            format!("background: [pause: {{ target: n2 }}]\nepisodes: [{{ name: e, {kill} }}]"),
            "keeps a node from serving",
        ),
        (
            "episodes: [{ name: e, steps: [kill: { target: n1 }] }]".to_owned(),
            "no step says how long",
        ),
        (
            "episodes: [{ name: e, steps: [membership: { for: 2s }, kill: { target: n1, for: 1s }] }]\ncluster: { nodes: 1 }".to_owned(),
            "may restart a single node",
        ),
        (with_steps("kill: { for: 1T }"), "`kill` needs a target"),
        (with_steps("kill: { target: a, for: 2 }"), "such as 1.5T"),
    ] {
        let error = Scenario::parse("a.yaml", &text(&rest))
            .unwrap_err()
            .to_string();
        assert!(error.contains("a.yaml:3:") && error.contains(words), "{error}");
    }
}

#[test]
fn steps_may_pile_up_on_one_node_and_count_like_listed_faults() {
    let steps = "pause: { target: old, with: cut, for: 1T }, disk: { id: slow, target: a, effect: slow, delay: 0.1T, for: 2T }, \
                 power-loss: { target: a, during: slow, for: 1T }, disk: { target: d, effect: bit-flip, after: cut, for: 1T }";
    let text = text(&with_steps(steps));
    let scenario = Scenario::parse("a.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
    assert!(scenario.cuts_power() && scenario.lacks_failover_time());
}

#[test]
fn a_store_has_to_offer_what_a_step_needs() {
    let parse = |steps: &str| {
        let text = text(&with_steps(steps)) + "cluster: { target: redis }";
        Scenario::parse("a.yaml", &text)
    };
    assert!(parse("move: { target: a, for: 1T }").unwrap_err().lack().is_some());
    assert!(parse("power-loss: { target: a, for: 1T }").unwrap().needs_tracer());
}

#[test]
fn a_listed_restart_of_a_single_node_during_a_change_of_members_gets_a_warning() {
    let text = "name: a\nduration: 20s\ncluster: { nodes: 1 }\n\
                faults: [membership: { at: 2s, for: 5s }, kill: { target: n1, at: 3s, for: 1s }]";
    let warnings = Scenario::parse("a.yaml", text).unwrap().warnings();
    assert!(format!("{warnings:?}").contains("may restart a single node"), "{warnings:?}");
}
