use std::collections::BTreeSet;

use judge::fault::Data;
use sha2::{Digest, Sha256};

use super::choice::Topic;
use super::*;
use crate::fault::episode::Episode;
use crate::file::admit::Site;

fn parse(rest: &str) -> Result<Scenario, String> {
    let text = format!("name: a\nduration: 4s\nfaults: {{ episodes: 1 }}\n{rest}\n");
    Scenario::parse("a.yaml", &text).map_err(|error| error.to_string())
}

#[test]
fn every_choice_in_the_library_is_valid_syntax() {
    assert_eq!(Library::versions().unwrap().last().unwrap().check(), Ok(()));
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

/// A recorded seed must keep drawing the same run. A new entry in the data needs `since` with a later version.
#[test]
fn a_hundred_seeds_keep_drawing_the_same_runs() {
    let scenario = Scenario::parse("a.yaml", "name: a\nduration: 2s\nfaults: { episodes: 1 }").unwrap();
    let mut hash = Sha256::new();
    let (mut sizes, mut names) = (BTreeSet::new(), BTreeSet::new());
    for seed in 1..=100 {
        let drawn = scenario.drawn(seed);
        let parts = (&drawn.cluster, &drawn.workload.groups, &drawn.background, &drawn.episodes);
        hash.update(serde_json::to_string(&parts).unwrap());
        sizes.insert(drawn.cluster.nodes.value);
        names.extend(drawn.episodes.into_iter().map(|episode| episode.name.value));
    }
    assert_eq!(Vec::from_iter(sizes), [1, 2, 3, 4, 5, 7]);
    assert!(names.contains("free") && names.len() > 20, "{names:?}");
    let hash: String = hash.finalize()[..8].iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(hash, "69e5e89bdb4fafcb", "give a new entry in chaos/generator a `since`");
}

#[test]
fn an_entry_is_drawn_from_its_version_on() {
    let first = &Library::versions().unwrap()[0];
    let mut library = first.clone();
    let entry = serde_yaml::from_str("{ since: 2, kill: { target: old, for: 1T } }");
    library.steps.faults.push(entry.unwrap());
    let [one, two] = &library.by_version()[..] else { panic!("there are two versions") };
    assert_eq!(format!("{one:?}"), format!("{first:?}"));
    assert_eq!((two.steps.faults.len(), two.check()), (first.steps.faults.len() + 1, Ok(())));
}

#[test]
fn every_pattern_is_possible_in_a_cluster_of_three() {
    let (library, scenario) = (&Library::versions().unwrap()[0], parse("").unwrap());
    let swarm = |removes| {
        let limits = Limits {
            scenario: &scenario,
            generator: &Generator::new(1.into()),
            store: &library.reference_store,
            removes,
            restores: false,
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
    let with_leases = parse("cluster: { with: { lease-reads: true } }").unwrap();
    for seed in 1..=2 {
        let drawn = scenario.drawn(seed);
        assert_eq!(drawn.cluster.nodes.value, 3);
        assert!(!drawn.needed_by_steps().any(|need| need == Capability::PeerLinks));
        assert!(!drawn.has_fault(|effects| effects.cuts_power || effects.data == Data::Restored));
        assert!(!with_leases.drawn(seed).has_fault(|effects| effects.skews_clocks));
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
            generator: &Generator::new(1.into()),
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

/// The runs that version 2 draws for the reference store with these seeds.
fn second_version(rest: &str, seeds: std::ops::RangeInclusive<u64>) -> Vec<Scenario> {
    let text = format!("name: a\nduration: 20s\nfailover_time: 250ms\nfaults: {{ episodes: 2 }}\n{rest}\n");
    let scenario = Scenario::parse("a.yaml", &text).unwrap();
    seeds.map(|seed| scenario.drawn(seed)).collect()
}

#[test]
fn version_2_draws_what_version_1_never_does() {
    let runs = second_version("", 0..=10);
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
    let restoring: Vec<_> =
        runs.iter().filter(|run| run.has_fault(|effects| effects.data == Data::Restored)).collect();
    assert!(!restoring.is_empty());
    assert!(restoring.iter().flat_map(|run| &run.episodes).all(|episode| episode.wait));
}

#[test]
fn only_a_store_with_group_commit_gets_slow_disks_as_a_background() {
    for (store, has_group_commit) in [("raft", true), ("etcd", true), ("nats", false)] {
        let runs = second_version(&format!("cluster: {{ target: {store} }}"), 0..=5);
        let mut steps = runs.iter().flat_map(|run| &run.background);
        let has_slow_disks = steps.any(|step| step.kind.name() == "disk");
        assert_eq!(has_slow_disks, has_group_commit, "{store}");
    }
}

#[test]
fn version_2_excludes_combinations_where_version_1_excludes_kinds() {
    let allows = |steps: &str| {
        let text = format!(
            "name: a\nduration: 60s\ncluster: {{ with: {{ lease-reads: true }} }}\n\
             episodes: [{{ name: e, roles: {{ d: n1, a: follower }}, steps: [{steps}] }}]"
        );
        let scenario = Scenario::parse("a.yaml", &text).unwrap();
        [1, 2].map(|version| {
            let limits = Limits {
                scenario: &scenario,
                generator: &Generator::new(version.into()),
                store: &Library::versions().unwrap()[0].reference_store,
                removes: true,
                restores: version > 1,
            };
            limits.allow(&scenario.episodes[0], &[])
        })
    };
    let damage = "disk: { target: d, effect: bit-flip, for: 1T }";
    let (restore, removal) = ("backup-restore: { target: d, for: 6T }", "remove: { target: a, for: 1T }");
    for steps in [damage, &format!("{restore}, kill: {{ target: d, offset: 1T, for: 0.5T }}")] {
        assert_eq!(allows(steps), [false, true], "{steps}");
    }
    for steps in [
        "clock: { target: a, jump: 1s, for: 1T }".to_owned(),
        format!("{damage}, {removal}"),
        restore.to_owned(),
        format!("{restore}, kill: {{ target: a, for: 1T }}"),
    ] {
        assert_eq!(allows(&steps), [false, false], "{steps}");
    }
}

#[test]
fn a_service_that_the_user_has_turned_off_is_not_probed() {
    let runs = second_version("workload: { watches: 0 }", 1..=3);
    assert!(runs.iter().all(|run| run.checks.services.is_none()));
}

#[test]
fn the_exclusions_that_are_named_follow_from_the_store() {
    let names = |rest: &str, what: &str| {
        let exclusions = Generator::new(2.into()).exclusions(&parse(rest).unwrap());
        exclusions.iter().any(|(named, _)| named.contains(what))
    };
    // A run may draw the setting.
    assert!(names("", "lease-reads") && !names("cluster: { target: etcd }", "lease-reads"));
    assert!(names("", "fewer than three nodes"));
    assert!(
        names("cluster: { target: galera }", "the end of a process") && !names("", "the end of a process")
    );
}

#[test]
fn version_3_follows_up_at_once_for_every_store_that_survives_it() {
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
fn version_3_excludes_values_and_combinations_where_version_2_excludes_kinds() {
    let allows = |nodes: u32, steps: &str| {
        let roles = if steps.contains("target: d,") { "d: n1" } else { "" };
        let text = format!(
            "name: a\nduration: 60s\ncluster: {{ nodes: {nodes}, with: {{ lease-reads: true }} }}\n\
             episodes: [{{ name: e, roles: {{ {roles} }}, steps: [{steps}] }}]"
        );
        let scenario = Scenario::parse("a.yaml", &text).unwrap();
        [2, 3].map(|version| {
            let limits = Limits {
                scenario: &scenario,
                generator: &Generator::new(version.into()),
                store: &Library::versions().unwrap()[0].reference_store,
                removes: true,
                restores: false,
            };
            limits.allow(&scenario.episodes[0], &[])
        })
    };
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
    ] {
        assert_eq!(allows(nodes, &steps), [false, is_allowed], "{nodes}: {steps}");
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
