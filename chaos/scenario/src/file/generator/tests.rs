use std::collections::BTreeSet;

use judge::fault::Data;

use super::choice::Topic;
use super::*;
use crate::fault::episode::Episode;
use crate::file::admit::Site;

fn parse(rest: &str) -> Result<Scenario, String> {
    let text = format!("name: a\nduration: 4s\nfaults: {{ episodes: 3 }}\n{rest}\n");
    Scenario::parse("a.yaml", &text).map_err(|error| error.to_string())
}

#[test]
fn every_choice_in_the_library_is_valid_syntax() {
    assert_eq!(Library::get().unwrap().check(), Ok(()));
}

#[test]
fn a_drawn_scenario_is_valid_for_every_store_and_needs_no_generator() {
    for store in Store::names() {
        let scenario = parse(&format!("cluster: {{ target: {store} }}")).unwrap();
        for seed in [1, testkit::seed()] {
            let drawn = scenario.drawn(seed);
            let text = drawn.to_yaml();
            let again = Scenario::parse("drawn.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(again.to_yaml(), text, "{store}, seed {seed}");
            assert!(!again.has_random_faults() && !again.episodes.is_empty(), "{text}");
            assert!(!again.workload.groups.is_empty(), "{text}");
        }
    }
}

#[test]
fn a_hundred_seeds_draw_every_size_and_many_patterns() {
    let scenario = parse("").unwrap();
    let (mut sizes, mut names) = (BTreeSet::new(), BTreeSet::new());
    for drawn in (1..=100).map(|seed| scenario.drawn(seed)) {
        sizes.insert(drawn.cluster.nodes.value);
        names.extend(drawn.episodes.into_iter().map(|episode| episode.name.value));
    }
    assert_eq!(Vec::from_iter(sizes), [1, 2, 3, 4, 5, 7]);
    assert!(names.contains("free") && names.len() > 20, "{names:?}");
}

#[test]
fn a_scenario_that_names_an_earlier_version_draws_the_same() {
    let drawn = |version| {
        let text = format!("name: a\nduration: 4s\nfaults: {{ episodes: {version} }}");
        Scenario::parse("a.yaml", &text).unwrap().drawn(1).to_yaml()
    };
    assert_eq!([drawn(1), drawn(2)], [drawn(3), drawn(3)]);
}

#[test]
fn every_pattern_is_possible_in_a_cluster_of_three() {
    let (library, scenario) = (Library::get().unwrap(), parse("").unwrap());
    let swarm = |removes| {
        let limits = Limits {
            scenario: &scenario,
            generator: &Generator::default(),
            store: &library.reference_store,
            removes,
            restores: true,
        };
        let swarm = Swarm::deal(library, limits, 1);
        let rng = &mut Topic::Episode.rng(1, 0);
        let all = library.patterns.iter().chain(&library.runs.regular);
        let impossible = all.filter(|pattern| swarm.pattern(pattern, rng).is_none());
        BTreeSet::from_iter(impossible.map(|pattern| format!("{pattern:?}")))
    };
    assert_eq!(&swarm(false) & &swarm(true), BTreeSet::new());
}

#[test]
fn a_longer_run_begins_with_the_episodes_of_a_shorter_one() {
    let short = parse("").unwrap();
    let mut long = short.clone();
    long.duration.value.0 *= 2;
    let (short, long) = (short.drawn(7).episodes, long.drawn(7).episodes);
    assert!(long.len() > short.len() && long.starts_with(&short));
}

#[test]
fn what_the_user_has_written_is_kept() {
    let given = "cluster: { nodes: 3, with: { snapshot-entries: 7 } }\nworkload: { keys: 16, value_size: 64, scans: 1 }";
    let scenario = parse(given).unwrap();
    for seed in 1..=6 {
        let Scenario { cluster, workload, .. } = scenario.drawn(seed);
        assert_eq!(cluster.nodes.value, 3);
        assert_eq!(cluster.settings()["snapshot-entries"], "7");
        assert!(!cluster.with.contains_key("snapshot-trailing"));
        assert!(workload.groups.is_empty());
        assert_eq!((workload.value_size.value, workload.scans.value), (64, 1));
    }
}

#[test]
fn nothing_is_drawn_that_the_place_lacks_or_that_a_correct_store_need_not_survive() {
    let mut scenario = parse("cluster: { target: etcd }").unwrap();
    if let Faults::Episodes(generator) = &mut scenario.faults {
        generator.limit_to(Site::OtherHosts);
    }
    let scenario = scenario.drawing_if(Capability::PeerLinks, || false);
    for seed in 1..=2 {
        let drawn = scenario.drawn(seed);
        assert_eq!(drawn.cluster.nodes.value, 3);
        assert!(!drawn.needed_by_steps().any(|need| need == Capability::PeerLinks));
        assert!(!drawn.has_fault(|effects| effects.data == Data::Restored));
    }
}

#[test]
fn damage_is_drawn_only_for_a_store_that_says_that_it_survives_it() {
    for (store, survives) in [("raft", true), ("etcd", false)] {
        let scenario = parse(&format!("cluster: {{ target: {store} }}")).unwrap();
        let damages = |seed| {
            let drawn = scenario.drawn(seed);
            drawn.has_fault(|effects| effects.data == judge::fault::Data::Damaged)
        };
        assert_eq!((1..=12).any(damages), survives, "{store}");
    }
}

#[test]
fn a_store_that_needs_an_operator_after_an_outage_loses_no_process_beside_another_node() {
    let allows = |steps: &str| {
        let text = format!(
            "name: a\nduration: 60s\nepisodes: [{{ name: e, roles: {{ a: follower, b: follower }}, steps: [{steps}] }}]"
        );
        let scenario = Scenario::parse("a.yaml", &text).unwrap();
        let limits = Limits {
            scenario: &scenario,
            generator: &Generator::default(),
            store: &Episodes { survives_total_outages: false, ..Episodes::default() },
            removes: false,
            restores: false,
        };
        limits.allow(&scenario.episodes[0], &[])
    };
    let cut = "partition: { target: a, for: 1T }";
    assert!(allows(&format!("{cut}, partition: {{ target: b, for: 1T }}")));
    assert!(allows(&format!("{cut}, kill: {{ target: a, for: 1T }}")));
    assert!(!allows(&format!("{cut}, kill: {{ target: b, for: 1T }}")));
    assert!(!allows("partition: { shape: bridge, for: 1T }, kill: { target: b, for: 1T }"));
}

#[test]
fn settings_that_weaken_a_guarantee_are_refused() {
    let scenario = parse("cluster: { target: etcd }").unwrap();
    let entry = [("unsafe-no-fsync".to_owned(), "true".to_owned())].into();
    let store = Episodes { settings: [("fast".to_owned(), vec![entry])].into(), ..Episodes::default() };
    let mut problems = Vec::new();
    scenario.check_drawn_settings(&store, &mut problems);
    assert!(problems[0].message.contains("weaken"), "{problems:?}");
    let mut drawn = scenario;
    drawn.draw_settings(&store, 1);
    assert!(drawn.cluster.with.is_empty());
}

/// The runs that are drawn for the reference store with these seeds.
fn runs(rest: &str, seeds: std::ops::RangeInclusive<u64>) -> Vec<Scenario> {
    let text = format!("name: a\nduration: 20s\nfailover_time: 250ms\nfaults: {{ episodes: 3 }}\n{rest}\n");
    let scenario = Scenario::parse("a.yaml", &text).unwrap();
    seeds.map(|seed| scenario.drawn(seed)).collect()
}

#[test]
fn a_few_seeds_vary_the_load_the_roles_and_the_data() {
    let runs = runs("", 5..=15);
    for run in &runs {
        Scenario::parse("drawn.yaml", &run.to_yaml()).unwrap_or_else(|error| panic!("{error}"));
    }
    let shapes: Vec<_> = runs.iter().flat_map(Scenario::loads).map(|load| load.shape()).collect();
    assert!(shapes.iter().any(|shape| shape.writes == 0.0 && shape.reads > 0.0));
    assert!(runs.iter().any(|run| run.workload.key_size.is_some()));
    assert!(runs.iter().any(|run| run.workload.arguments.is_some()));
    assert!(runs.iter().any(|run| run.services() == Services::BeforeRestarts));
    assert!(shapes.iter().any(|shape| shape.writes > 1.0));
    assert!(shapes.iter().any(|shape| shape.large_size == 1 << 20));
    let mut old = runs.iter().flat_map(|run| &run.episodes).filter_map(|episode| episode.roles.get("old"));
    assert!(old.any(|old| old.to_string() != "leader"), "no roles are permuted");
    assert!(runs.iter().any(|run| run.has_fault(|effects| effects.data == Data::Restored)));
}

#[test]
fn only_a_store_with_group_commit_gets_slow_disks_as_a_background() {
    for (store, has_group_commit) in [("raft", true), ("etcd", true), ("nats", false)] {
        let runs = runs(&format!("cluster: {{ target: {store} }}"), 0..=5);
        let mut steps = runs.iter().flat_map(|run| &run.background);
        let has_slow_disks = steps.any(|step| step.kind.name() == "disk");
        assert_eq!(has_slow_disks, has_group_commit, "{store}");
    }
}

#[test]
fn a_service_that_the_user_has_turned_off_is_not_probed() {
    let runs = runs("workload: { watches: 0 }", 1..=3);
    assert!(runs.iter().all(|run| run.checks.services.is_none()));
}

#[test]
fn the_exclusions_that_are_named_follow_from_the_store() {
    let names = |rest: &str, what: &str| {
        let exclusions = Generator::default().exclusions(&parse(rest).unwrap());
        exclusions.iter().any(|(named, _)| named.contains(what))
    };
    // A run may draw the setting.
    assert!(names("", "lease-reads") && !names("cluster: { target: etcd }", "lease-reads"));
    assert!(
        names("cluster: { target: galera }", "the end of a process") && !names("", "the end of a process")
    );
}

#[test]
fn episodes_follow_up_at_once_for_every_store_that_survives_it() {
    for (store, is_at_once) in [("raft", true), ("etcd", true), ("galera", false)] {
        let text = format!(
            "name: a\nduration: 20s\nfailover_time: 250ms\ncluster: {{ target: {store}, nodes: 3 }}\nfaults: {{ episodes: 3 }}"
        );
        let drawn = Scenario::parse("a.yaml", &text).unwrap().drawn(1);
        Scenario::parse("drawn.yaml", &drawn.to_yaml()).unwrap_or_else(|error| panic!("{error}"));
        let follow_ups =
            Vec::from_iter(drawn.episodes.iter().filter(|episode| episode.name.value == "follow-up"));
        let inherits = |episode: &&Episode| episode.roles["a"].to_string().starts_with("previous.");
        assert!(!follow_ups.is_empty() && follow_ups.iter().all(inherits), "{store}");
        assert_eq!(follow_ups.iter().any(|episode| !episode.wait), is_at_once, "{store}");
        assert_eq!(drawn.workload.operator.is_some(), store == "raft");
    }
}

#[test]
fn values_and_combinations_are_excluded_and_no_kinds() {
    let allows = |nodes: u32, steps: &str| {
        let roles = if steps.contains("target: d,") { "d: n1" } else { "" };
        let text = format!(
            "name: a\nduration: 60s\ncluster: {{ nodes: {nodes}, with: {{ lease-reads: true }} }}\n\
             episodes: [{{ name: e, roles: {{ {roles} }}, steps: [{steps}] }}]"
        );
        let scenario = Scenario::parse("a.yaml", &text).unwrap();
        let limits = Limits {
            scenario: &scenario,
            generator: &Generator::default(),
            store: &Library::get().unwrap().reference_store,
            removes: true,
            restores: true,
        };
        limits.allow(&scenario.episodes[0], &[])
    };
    let restore = "backup-restore: { target: d, for: 6T }";
    let (jump, removal) = ("clock: { target: n2, jump: -1s, for: 1T }", "remove: { target: n2, for: 1T }");
    let (moved, damage) = ("move: { target: n1, for: 1T }", "disk: { target: d, effect: bit-flip, for: 1T }");
    for (nodes, steps, is_allowed) in [
        (3, jump.to_owned(), true),
        (3, "clock: { target: n2, drift: 9%, for: 1T }".to_owned(), true),
        (3, "clock: { target: n2, drift: -20%, for: 1T }".to_owned(), false),
        (3, format!("{jump}, pause: {{ target: n3, for: 1T }}"), false),
        (2, removal.to_owned(), true),
        (2, moved.to_owned(), true),
        (1, moved.to_owned(), true),
        (2, format!("{removal}, {moved}"), false),
        (3, format!("{removal}, {moved}"), true),
        (3, format!("{removal}, {damage}"), false),
        (4, format!("{removal}, {damage}"), true),
        (3, format!("{restore}, kill: {{ target: d, offset: 1T, for: 0.5T }}"), true),
        (3, format!("{restore}, kill: {{ target: n2, for: 1T }}"), false),
        (3, restore.to_owned(), false),
    ] {
        assert_eq!(allows(nodes, &steps), is_allowed, "{nodes}: {steps}");
    }
}

#[test]
fn mistakes_are_named() {
    let own = "episodes: [{ name: a, steps: [kill: { target: leader, for: 1T }] }]";
    assert!(parse(own).unwrap_err().contains("the scenario has its own"));
    for (faults, expected) in [
        ("{ episodes: 99 }", "there is no version 99"),
        ("{ episodes: 1, random: [kill] }", "exclude each other"),
    ] {
        let error = Scenario::parse("a.yaml", &format!("name: a\nduration: 60s\nfaults: {faults}"));
        let error = error.unwrap_err().to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn locks_and_transactions_wait_for_a_slow_store_as_long_as_the_drawn_clients() {
    let text =
        "name: a\nduration: 200s\nfailover_time: 10s\ncluster: { target: postgres }\nfaults: { episodes: 3 }";
    let drawn = Scenario::parse("a.yaml", text).unwrap().drawn(testkit::seed());
    assert!(drawn.workloads().timeout.as_secs() >= 20);
}
