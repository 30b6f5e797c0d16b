use super::*;

fn scenario() -> Scenario {
    let text = "
name: three
duration: 60s
failover_time: 200ms
workload:
  groups:
    - { at: each-node, mix: { get: 1 } }
    - { at: leader, mix: { put: 1 } }
    - { at: any, mix: { get: 1 }, keys: 9 }
background:
  - latency: { target: all, delay: 0.05T }
episodes:
  - name: first
    steps: [kill: { target: follower, for: 1T }]
  - name: frozen
    roles: { old: leader, a: follower }
    steps:
      - partition: { id: cut, target: old, for: 4T }
      - kill: { id: crash, target: a, with: cut, for: 1T }
      - pause: { target: old, with: crash, for: 3T }
  - name: last
    steps: [stop: { target: leader, for: 1T }]
";
    Scenario::parse("three.yaml", text).unwrap_or_else(|error| panic!("{error}"))
}

/// A store that fails if a node is paused for at least T together with a cut, and if each node has a reader.
fn fails(scenario: &Scenario) -> bool {
    let failover_time = scenario.failover_time_or_nominal();
    let is_frozen = |episode: &Episode| {
        episode.steps.iter().any(|step| {
            step.kind.name() == "pause"
                && step.with.is_some()
                && step.length_at(failover_time) >= failover_time
        })
    };
    let has_cut = scenario.steps().any(|step| step.kind.name() == "partition");
    scenario.episodes.iter().any(is_frozen)
        && has_cut
        && scenario.workload.groups[0] == self::scenario().workload.groups[0]
}

#[tokio::test]
async fn only_what_the_failure_needs_is_left_whichever_episode_was_suspected() {
    for suspect in [Some(1), Some(0), None] {
        let found = smallest(scenario(), suspect, async |scenario: &Scenario| {
            assert!(is_valid(scenario));
            if fails(scenario) { Answer::Yes } else { Answer::No }
        })
        .await;
        assert_eq!(size(&found), "1 episode with 2 steps, 2 groups of clients");
        let [cut, pause] = &found.episodes[0].steps[..] else { panic!("{found:?}") };
        assert_eq!(pause.with, cut.id, "it begins as the removed step did");
        let lengths = [cut, pause].map(|step| step.length.unwrap().to_string());
        assert_eq!(lengths, ["0.1T", "1.5T"]);
    }
}

#[test]
fn an_episode_is_repeated_alone_and_with_its_predecessor() {
    let names = |suspect| -> Vec<Vec<String>> {
        let titles =
            |one: &Scenario| outline(one).into_iter().filter(|line| line.starts_with("episode")).collect();
        alone(&scenario(), suspect).iter().map(titles).collect()
    };
    assert_eq!(names(0), [["episode first, 5 times"]]);
    let frozen = names(1);
    assert_eq!(frozen[0], ["episode frozen, 5 times (a: follower, old: leader)"]);
    assert_eq!(frozen[1][..2], ["episode first", "episode frozen (a: follower, old: leader)"]);
    assert!(names(3).is_empty());
}

#[test]
fn a_search_begins_with_the_suspect_and_never_runs_a_later_episode() {
    let points = starting_points(&scenario(), Some(1), Some(1));
    assert_eq!(Vec::from_iter(points.iter().map(|one| one.episodes.len())), [1, 6, 2]);
    assert!(points.iter().all(|one| one.episodes.last().unwrap().name.value == "frozen"));
    assert_eq!(starting_points(&scenario(), None, None), [scenario()]);
}
