//! The included scenario files, and the meaning of parsed scenarios.

use std::path::{Path, PathBuf};
use std::time::Duration;

use scenario::{Pace, Scenario, Store, Target, Within};

fn included() -> Vec<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios");
    let mut files: Vec<PathBuf> =
        std::fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).collect();
    files.sort();
    files
}

fn parse(text: &str) -> Scenario {
    Scenario::parse("test.yaml", text).unwrap_or_else(|error| panic!("{error}"))
}

#[test]
fn included_scenarios_have_no_warnings_and_match_their_file_names() {
    let files = included();
    assert!(files.len() >= 5, "{files:?}");
    for file in files {
        let scenario = Scenario::load(&file).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(scenario.name.value, file.file_stem().unwrap().to_str().unwrap());
        assert!(!scenario.about.is_empty(), "{}", file.display());
        let drawn = scenario.drawn(1);
        let has_episodes = drawn.to_yaml().contains("\nepisodes:\n");
        assert!(has_episodes || !drawn.expand().is_empty(), "{}", file.display());
        let warnings = scenario.warnings();
        assert!(warnings.is_empty(), "{}: {warnings:#?}", file.display());
    }
}

#[test]
fn a_written_scenario_parses_as_the_same_scenario() {
    for file in included() {
        let scenario = Scenario::load(&file).unwrap();
        let text = scenario.to_yaml();
        assert_eq!(parse(&text), scenario, "{text}");
        assert!(!text.contains('!'), "a fault must be a map, not a tag:\n{text}");
        let as_json = serde_json::to_value(&scenario).unwrap();
        assert_eq!(serde_json::from_value::<Scenario>(as_json).unwrap(), scenario, "as in a run's manifest");
    }
    let awkward = parse(
        "name: '007'\nabout: 'no: # \"quoted\" \u{1f30a}\n\n  and more'\nduration: 1500us\nseed: 18446744073709551615\n\
         workload: { closed: true, timeout: 250us }\n\
         checks: { converges: false, recovers_within: false, lost_writes: allow, min_acknowledged: 0 }\n",
    );
    assert_eq!(parse(&awkward.to_yaml()), awkward, "{}", awkward.to_yaml());
    assert_eq!(awkward.seed, Some(u64::MAX));
    let as_json = serde_json::to_string(&awkward).unwrap();
    assert_eq!(serde_json::from_str::<Scenario>(&as_json).unwrap(), awkward, "{as_json}");
}

/// Clients that only support the reference store are dropped for other stores, unless the file asks for them.
/// Unsupported faults are errors.
#[test]
fn included_scenarios_run_on_other_stores() {
    let (mut refused, etcd) = (Vec::new(), "etcd".parse::<Store>().unwrap());
    for file in included() {
        let own = Scenario::load(&file).unwrap();
        let scenario = match Scenario::load_for(&file, Some(&etcd)) {
            Ok(scenario) => scenario,
            Err(error) => {
                assert!(error.lack().is_some(), "{error}");
                refused.push(own.name.value);
                continue;
            }
        };
        assert_eq!(scenario.cluster.target.value, etcd);
        assert_eq!((scenario.expand(), scenario.warnings()), (own.expand(), Vec::new()));
        let auxiliary_clients =
            [&scenario.workload.watches, &scenario.workload.scans, &scenario.workload.sessions];
        assert_eq!(auxiliary_clients.map(|count| count.value), [1, 1, 0]);
        assert_eq!(own.workload.watches.value, 1);
        assert_eq!(parse(&scenario.to_yaml()), scenario);
    }
    refused.sort();
    assert_eq!(refused.join(" "), "handovers lagging-follower new-address newcomers");
}

#[test]
fn all_checks_are_enabled_by_default() {
    let scenario = parse("name: bare\nduration: 10s\n");
    assert_eq!(scenario.cluster.nodes.value, 3);
    assert_eq!(scenario.workload.pace(), Pace::Open(400.0));
    assert!(scenario.workload.rate.is_some(), "the default is written out");
    assert!(scenario.checks.linearizable && scenario.checks.one_leader_per_term);
    assert_eq!(scenario.checks.converges.deadline(), Some(Duration::from_secs(10)));
    assert_eq!(scenario.checks.recovers_within, Within::DEFAULT);
    assert!(scenario.expand().is_empty());

    let off = parse("name: off\nduration: 10s\nchecks: { converges: false, recovers_within: 3s }\n");
    assert_eq!(off.checks.converges, Within::Off);
    assert_eq!(off.checks.recovers_within.deadline(), Some(Duration::from_secs(3)));
    assert_eq!(parse("name: c\nduration: 10s\nworkload: { closed: true }\n").workload.pace(), Pace::Closed);
}

#[test]
fn repeated_faults_expand_into_one_list_ordered_by_time() {
    let scenario =
        Scenario::load(&Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/leader-kill.yaml")).unwrap();
    let plan = scenario.expand();
    let lines: Vec<String> = plan.iter().map(ToString::to_string).collect();
    let expected = [
        "kill leader at 5s for 2s",
        "kill leader at 11s for 2s",
        "kill leader at 17s for 2s",
        "isolate leader (drop) at 22s for 3s",
        "latency all 20ms ± 5ms at 25500ms for 2500ms",
        "kill all at 28500ms for 1s",
    ];
    assert_eq!(lines, expected);
    assert_eq!(plan[1].repetition, 1);
    assert_eq!(plan[3].fault, 1);
}

#[test]
fn a_fault_without_a_count_repeats_until_the_end_of_the_run() {
    let scenario =
        parse("name: often\nduration: 20s\nfaults:\n- pause: { target: n2, at: 1s, for: 2s, every: 6s }\n");
    let starts: Vec<u64> = scenario.expand().iter().map(|fault| fault.at.as_secs()).collect();
    assert_eq!(starts, [1, 7, 13], "the one at 19 s would end after the run");
}

#[test]
fn a_rolling_restart_stops_every_node_once() {
    let scenario =
        parse("name: roll\nduration: 20s\nfaults:\n- rolling-restart: { at: 2s, for: 1s, between: 3s }\n");
    let plan = scenario.expand();
    let targets: Vec<(u64, Target)> = plan.iter().map(|fault| (fault.at.as_secs(), fault.target)).collect();
    assert_eq!(targets, [(2, Target::Node(1)), (6, Target::Node(2)), (10, Target::Node(3))]);
    assert!(plan.iter().all(|fault| fault.kind.name() == "stop" && fault.length == Duration::from_secs(1)));
}

#[test]
fn the_example_in_the_module_documentation_is_valid() {
    let source = include_str!("../scenario/src/file/mod.rs");
    let (_, rest) = source.split_once("//! ```yaml\n").unwrap();
    let (example, _) = rest.split_once("//! ```\n").unwrap();
    let text: String = example.lines().map(|line| format!("{}\n", line.trim_start_matches("//! "))).collect();
    assert_eq!(parse(&text).expand().len(), 2 + 2 + 1 + 1 + 4 + 3 + 3 + 2, "{text}");
}

#[test]
fn targets_have_the_right_number_of_nodes() {
    let counts = |target: Target| [1, 2, 3, 4, 5].map(|nodes| target.count(nodes));
    assert_eq!(counts(Target::Minority), [0, 0, 1, 1, 2]);
    assert_eq!(counts(Target::Majority), [1, 2, 2, 3, 3]);
    assert_eq!(counts(Target::All), [1, 2, 3, 4, 5]);
    assert_eq!(counts(Target::Follower), [0, 1, 1, 1, 1]);
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

/// A file as editors, shells and web pages leave it.
fn saved_variants(text: &str) -> [(&'static str, Vec<u8>); 7] {
    let windows = text.replace('\n', "\r\n");
    [
        ("a byte order mark", format!("\u{feff}{text}").into_bytes()),
        ("PowerShell's `>`", utf16(&format!("\u{feff}{windows}"), u16::to_le_bytes)),
        ("UTF-16 BE", utf16(&format!("\u{feff}{text}"), u16::to_be_bytes)),
        ("Windows line ends", windows.into_bytes()),
        ("old Mac line ends", text.replace('\n', "\r").into_bytes()),
        ("no last line end", text.trim_end().as_bytes().to_vec()),
        ("no-break spaces", text.replace(' ', "\u{a0}").into_bytes()),
    ]
}

#[test]
fn a_saved_file_gives_the_same_scenario_or_the_same_error() {
    let folder = tempfile::tempdir().unwrap();
    let load = |contents: &[u8]| {
        let path = folder.path().join("saved.yaml");
        std::fs::write(&path, contents).unwrap();
        Scenario::load(&path).map_err(|error| error.to_string())
    };
    let text = include_str!("../scenarios/leader-kill.yaml");
    let clean = load(text.as_bytes()).unwrap();
    let wrong = text.replace("rate: 400/s", "rate: 400");
    let error = load(wrong.as_bytes()).unwrap_err();
    assert!(error.contains("saved.yaml:14:"), "{error}");
    for (variant, contents) in saved_variants(text) {
        assert_eq!(load(&contents).as_ref(), Ok(&clean), "{variant}");
    }
    for (variant, contents) in saved_variants(&wrong) {
        assert_eq!(load(&contents).unwrap_err(), error, "{variant}");
    }
    for spelling in [text.replace('\n', "  \n\n"), text.replace("true", "True")] {
        assert_eq!(load(spelling.as_bytes()).as_ref(), Ok(&clean), "{spelling}");
    }
    let error = load(b"name: caf\xE9\n").unwrap_err();
    assert!(error.contains("line 1, column 10: neither UTF-8 nor UTF-16"), "{error}");
}

#[test]
fn the_example_scenario_has_no_warnings() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/one-file-store.yaml");
    let scenario = Scenario::load(&file).unwrap_or_else(|error| panic!("{error}"));
    assert_eq!(scenario.warnings(), []);
    assert_eq!(scenario.workload.watches.value, 0);
}
