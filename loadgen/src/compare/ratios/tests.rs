//! Tests with known ratios, and with invalid files.

use std::path::Path;

use serde_json::json;

use super::*;
use file::parse;

const P50: Metric = Metric::Latency(Measure::Service, 500);
const P99: Metric = Metric::Latency(Measure::Service, 990);

/// Trials with these throughputs in thousands; the other metrics are proportional.
fn trials(thousands: &[f64]) -> Vec<Trial> {
    let trial = |k: &f64| Trial {
        metrics: [
            (Metric::Throughput, k * 1e3),
            (P50, 1e9 / k),
            (P99, 5e9 / k),
            (Metric::ServerCpu, 1e6 / k),
        ]
        .into(),
        ..Trial::default()
    };
    thousands.iter().map(trial).collect()
}

fn configuration(target: &str) -> Value {
    json!({
        "target": target,
        "connections": 2,
        "retries": null,
        "agents": [{"host": "far.example:1"}],
        "load": {
            "arrivals": {"closed": {"clients": 256}},
            "workload": {"value_size": 256, "mix": {"put": 1}, "key_prefix": "k1-"},
            "seed": 7,
            "duration": "10s",
            "client_cores": 1,
        },
    })
}

fn setup(target: &str, nodes: usize) -> Setup {
    Setup::of(&configuration(target), Some(nodes)).unwrap()
}

fn blank() -> Ratios {
    let raft = setup("raft://: 3 nodes on this machine; data on ext4", 3);
    Ratios::between(&raft, &setup("echo://10.0.0.1:7", 1)).unwrap()
}

fn measured(first: &[f64], second: &[f64]) -> Ratios {
    blank().measured(&trials(first), &trials(second))
}

/// Ratios with a single entry.
fn only(quantity: Metric, ratio: f64, low: f64, high: f64) -> Ratios {
    let ratio = Ratio { quantity, ratio, low, high, confidence: 0.95 };
    Ratios { ratios: vec![ratio], ..blank() }
}

fn verdict_of(quantity: Metric, recorded: f64, low: f64, high: f64) -> (RatioVerdict, RatiosVerdict) {
    let middle = (low + high) / 2.0;
    let (recorded, now) = (only(quantity, recorded, recorded, recorded), only(quantity, middle, low, high));
    let judgement = judge(&recorded, &now, &[], &Quantity::GATES, 0.25);
    (judgement.ratios[0].verdict, judgement.verdict)
}

#[test]
fn a_ratio_is_the_first_targets_number_divided_by_the_seconds() {
    let ratios = measured(&[40.0, 41.0, 42.0, 43.0], &[80.0, 82.0, 84.0, 86.0]);
    let [throughput, p50, p99, cpu] = ratios.ratios[..] else { panic!("{ratios:?}") };
    assert_eq!(
        [throughput, p50, p99, cpu].map(|ratio| ratio.quantity),
        [Metric::Throughput, P50, P99, Metric::ServerCpu]
    );
    assert!((throughput.ratio - 0.5).abs() < 0.01, "{throughput:?}");
    for twice in [p50, p99, cpu] {
        assert!((twice.ratio - 2.0).abs() < 0.04, "{twice:?}");
        assert!(twice.low < 2.0 && twice.high > 2.0 && twice.confidence == 0.95, "{twice:?}");
    }
    assert_eq!(ratios.trials, [4, 4]);
    assert_eq!(ratios.pair(), "raft / echo");
}

#[test]
fn few_trials_use_the_range_of_all_pairs_as_interval() {
    let ratios = measured(&[40.0, 41.0, 44.0], &[80.0, 84.0, 88.0]);
    let throughput = ratios.ratios[0];
    assert!((throughput.low - 40.0 / 88.0).abs() < 1e-9, "{throughput:?}");
    assert!((throughput.high - 44.0 / 80.0).abs() < 1e-9, "{throughput:?}");
    assert!((throughput.confidence - 0.9).abs() < 1e-9, "{throughput:?}");
}

#[test]
fn response_times_are_preferred_and_incomplete_metrics_left_out() {
    let mut first = trials(&[40.0, 41.0]);
    let mut second = trials(&[80.0, 82.0]);
    let response = Metric::Latency(Measure::Response, 500);
    for trial in first.iter_mut().chain(&mut second) {
        trial.metrics.insert(response, 7.0);
    }
    second[1].metrics.remove(&Metric::ServerCpu);
    let ratios = blank().measured(&first, &second);
    let names: Vec<Metric> = ratios.ratios.iter().map(|ratio| ratio.quantity).collect();
    assert_eq!(names, [Metric::Throughput, response, P99]);
}

#[test]
fn the_whole_interval_of_a_regression_exceeds_the_tolerance() {
    use RatioVerdict::{Better, Ok, Regression, Unsure};
    let (held, open) = (RatiosVerdict::Held, RatiosVerdict::NoConclusion);
    for (quantity, low, high, verdict, all) in [
        // More throughput is better: for 0.4, less than 0.3 is a regression and more than 0.5 an improvement.
        (Metric::Throughput, 0.2, 0.29, Regression, RatiosVerdict::Regression),
        (Metric::Throughput, 0.2, 0.31, Unsure, open),
        (Metric::Throughput, 0.2, 0.41, Ok, held),
        (Metric::Throughput, 0.49, 0.7, Ok, held),
        (Metric::Throughput, 0.51, 0.7, Better, held),
        // For all other metrics, less is better.
        (P50, 0.51, 0.7, Regression, RatiosVerdict::Regression),
        (P50, 0.49, 0.7, Unsure, open),
        (P50, 0.29, 0.7, Ok, held),
        (P50, 0.2, 0.31, Ok, held),
        (P50, 0.2, 0.29, Better, held),
        (Metric::ServerCpu, 0.51, 0.7, Regression, RatiosVerdict::Regression),
        (Metric::ServerCpu, 0.2, 0.29, Better, held),
        // Not a gate.
        (P99, 0.51, 0.7, Regression, held),
        (P99, 0.49, 0.7, Unsure, held),
    ] {
        assert_eq!(verdict_of(quantity, 0.4, low, high), (verdict, all), "{quantity} {low} {high}");
    }
    // A bound that equals the limit does not exceed it.
    assert_eq!(verdict_of(Metric::Throughput, 1.0, 0.5, 0.75).0, Unsure);
    assert_eq!(verdict_of(Metric::Throughput, 1.0, 0.5, 1.0).0, Ok);
    assert_eq!(verdict_of(Metric::Throughput, 1.0, 1.25, 2.0).0, Ok);
    assert_eq!(verdict_of(P50, 1.0, 1.25, 2.0).0, Unsure);
    assert_eq!(verdict_of(P50, 1.0, 1.0, 1.5).0, Ok);
    assert_eq!(verdict_of(P50, 1.0, 0.5, 0.75).0, Ok);
}

#[test]
fn an_undecided_ratio_prevents_a_pass_but_not_a_regression() {
    let now = only(Metric::Throughput, 2.0, 1.2, 2.7);
    let mut recorded = only(Metric::Throughput, 3.4, 3.2, 3.6);
    let judgement = judge(&recorded, &now, &[], &Quantity::GATES, 0.25);
    assert_eq!(judgement.ratios[0].verdict, RatioVerdict::Unsure);
    assert_eq!(judgement.verdict, RatiosVerdict::NoConclusion);
    assert!(judgement.reasons[0].starts_with("throughput looks worse"));
    assert!(judgement.reasons[0].contains("use more trials"));
    // Only the worse end of the interval exceeds the limit.
    let near = only(Metric::Throughput, 2.6, 1.2, 2.7);
    let judgement = judge(&recorded, &near, &[], &Quantity::GATES, 0.25);
    assert_eq!(judgement.ratios[0].verdict, RatioVerdict::Ok);
    assert_eq!(judgement.verdict, RatiosVerdict::Held);
    assert_eq!(judgement.reasons, [""; 0]);

    recorded.ratios.extend(only(P50, 1.0, 1.0, 1.0).ratios);
    let mut both = now;
    both.ratios.extend(only(P50, 2.0, 1.9, 2.1).ratios);
    let judgement = judge(&recorded, &both, &[], &Quantity::GATES, 0.25);
    assert_eq!(judgement.verdict, RatiosVerdict::Regression);
}

#[test]
fn tolerance_and_gates_are_configurable() {
    let (recorded, now) = (only(P99, 1.0, 1.0, 1.0), only(P99, 1.3, 1.2, 1.4));
    let verdict = |gates: &[Quantity], tolerance| {
        let judgement = judge(&recorded, &now, &[], gates, tolerance);
        (judgement.ratios[0].verdict, judgement.verdict)
    };
    let gates = [Quantity::P99];
    assert_eq!(verdict(&gates, 0.1), (RatioVerdict::Regression, RatiosVerdict::Regression));
    assert_eq!(verdict(&gates, 0.25), (RatioVerdict::Unsure, RatiosVerdict::NoConclusion));
    assert_eq!(verdict(&gates, 0.35), (RatioVerdict::Ok, RatiosVerdict::Held));
    assert_eq!(verdict(&Quantity::GATES, 0.1), (RatioVerdict::Regression, RatiosVerdict::Held));
    // Gates that are missing in the file are reported.
    let judgement = judge(&recorded, &now, &[], &Quantity::GATES, 0.1);
    assert_eq!(judgement.notes.len(), 3, "{:?}", judgement.notes);
    assert!(judgement.notes[0].contains("no throughput is recorded"));
}

#[test]
fn a_missing_ratio_prevents_a_pass_but_not_a_regression() {
    let recorded = measured(&[40.0, 41.0], &[80.0, 82.0]);
    let without = |quantity, slower: f64| {
        let mut now = measured(&[40.0 / slower, 41.0 / slower], &[80.0, 82.0]);
        now.ratios.retain(|ratio| ratio.quantity != quantity);
        judge(&recorded, &now, &[], &Quantity::GATES, 0.25)
    };
    let judgement = without(Metric::ServerCpu, 1.0);
    assert_eq!(judgement.verdict, RatiosVerdict::NoConclusion);
    assert_eq!(judgement.ratios[3].verdict, RatioVerdict::Missing);
    assert!(judgement.reasons[0].contains("server CPU per operation was recorded but not measured"));
    assert_eq!(without(Metric::ServerCpu, 2.0).verdict, RatiosVerdict::Regression);
    let judgement = without(P99, 1.0);
    assert_eq!(judgement.verdict, RatiosVerdict::Held);
    assert_eq!(judgement.ratios[2].verdict, RatioVerdict::Missing);
}

#[test]
fn invalid_trials_allow_no_conclusion() {
    let mut recorded = measured(&[40.0, 41.0], &[80.0, 82.0]);
    let of = |recorded: &Ratios, doubt: Doubt, side, slower: f64| {
        let now = measured(&[40.0 / slower, 41.0 / slower], &[80.0, 82.0]);
        judge(recorded, &now, &[(side, &doubt)], &Quantity::GATES, 0.25)
    };
    let bound = || Doubt::GeneratorBound("new-1 was limited by the load generator: late".into());
    for slower in [1.0, 2.0] {
        for doubt in [bound(), Doubt::Invalid("new-1 is too thin".into())] {
            let judgement = of(&recorded, doubt.clone(), SideName::New, slower);
            assert_eq!(judgement.verdict, RatiosVerdict::NoConclusion, "{doubt}");
            assert_eq!(judgement.reasons, [doubt.to_string()]);
        }
    }
    let damaged = of(&recorded, Doubt::Damaged("2 damaged".into()), SideName::Base, 1.0);
    assert_eq!(damaged.verdict, RatiosVerdict::Damaged);
    // The second target was limited by the generator when recorded too, so the limit is the same. The first was not.
    recorded.second.generator_bound = true;
    let judgement = of(&recorded, bound(), SideName::New, 1.0);
    assert_eq!(judgement.verdict, RatiosVerdict::Held);
    assert!(judgement.notes[0].contains("as when it was recorded"));
    assert_eq!(of(&recorded, bound(), SideName::New, 2.0).verdict, RatiosVerdict::Regression);
    assert_eq!(of(&recorded, bound(), SideName::Base, 1.0).verdict, RatiosVerdict::NoConclusion);
}

#[test]
fn a_generator_bottleneck_is_recorded_for_its_side() {
    let mut second = trials(&[80.0, 82.0]);
    second[1].doubts = vec![Doubt::GeneratorBound("busy".into())];
    let first = trials(&[40.0, 41.0]);
    let ratios = blank().measured(&first, &second);
    assert!(!ratios.first.generator_bound && ratios.second.generator_bound);
    assert_eq!(doubts(&first, &second), [(SideName::New, &Doubt::GeneratorBound("busy".into()))]);
}

#[test]
fn a_file_round_trips_and_contains_no_addresses_or_times() {
    let scratch = tempfile::tempdir().unwrap();
    let path = scratch.path().join("ratios.json");
    let ratios = measured(&[40.0, 41.0, 43.0], &[80.0, 82.0, 84.0]);
    ratios.write(&path).unwrap();
    let read = Ratios::read(&path).unwrap();
    let text = read.text().unwrap();
    assert_eq!(text, std::fs::read_to_string(&path).unwrap());
    assert_eq!(read.differences(&ratios), Vec::<String>::new());
    for (read, written) in read.ratios.iter().zip(&ratios.ratios) {
        assert_eq!(read.quantity, written.quantity);
        assert!((read.ratio / written.ratio - 1.0).abs() < 1e-3);
    }
    assert_eq!(
        json!(read.options),
        json!({"arrivals.closed.clients": 256, "connections": 2, "mix.put": 1, "value_size": 256})
    );
    for place in ["10.0.0.1", "far.example", "ext4", "k1-"] {
        assert!(!text.contains(place), "{place}: {text}");
    }
    let throughput = &text[text.find("throughput\"").unwrap()..];
    assert!(throughput.contains("\"ratio\": 0.5,"), "{throughput}");
    assert!(text.contains("first target's number divided by the second's"));
}

#[test]
fn a_file_is_read_and_replaced_however_it_was_saved() {
    let scratch = tempfile::tempdir().unwrap();
    let path = scratch.path().join("ratios.json");
    let ratios = measured(&[40.0, 41.0], &[80.0, 82.0]);
    let text = ratios.text().unwrap();
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let powershell: Vec<u8> = windows.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for saved in [windows.into_bytes(), powershell] {
        std::fs::write(&path, saved).unwrap();
        assert_eq!(Ratios::read(&path).unwrap().text().unwrap(), text);
        ratios.write(&path).unwrap();
    }
}

#[test]
fn only_recorded_ratios_are_overwritten_and_atomically() {
    let scratch = tempfile::tempdir().unwrap();
    let root = scratch.path();
    let ratios = measured(&[40.0, 41.0], &[80.0, 82.0]);
    let refused = |path: &Path, reason: &str| {
        for refused in [Ratios::check_writable(path), ratios.write(path)] {
            let error = refused.unwrap_err();
            let source = std::error::Error::source(&error).map(ToString::to_string);
            let message = format!("{error} {source:?}");
            assert!(message.contains(reason), "{reason}: {message}");
        }
    };
    refused(root, "it is a directory");
    refused(&root.join("new/"), "is a directory");
    Ratios::check_writable(Path::new("/dev/null")).unwrap();
    ratios.write(Path::new("/dev/null")).unwrap();
    assert!(ratios.write(Path::new("/dev/full")).is_err());
    let other = root.join("Cargo.toml");
    for text in ["[package]\n", "", "{\"schema\": \"other\"}"] {
        std::fs::write(&other, text).unwrap();
        refused(&other, "does not contain recorded ratios");
        assert_eq!(std::fs::read_to_string(&other).unwrap(), text);
    }
    // A file in the place of a directory.
    refused(&other.join("puts.json"), "cannot write");
    refused(&other.join("deeper/puts.json"), "cannot write");

    // Checking creates nothing, not even the directory.
    let path = root.join("kept/here/puts.json");
    Ratios::check_writable(&path).unwrap();
    assert!(!root.join("kept").exists());
    ratios.write(&path).unwrap();
    // A file of any version is replaced, and a symbolic link is kept.
    std::fs::write(&path, format!("{{\"schema\": \"{}\", \"version\": 9}}", file::SCHEMA)).unwrap();
    let link = root.join("link.json");
    std::os::unix::fs::symlink(&path, &link).unwrap();
    Ratios::check_writable(&link).unwrap();
    ratios.write(&link).unwrap();
    assert!(link.is_symlink());
    assert!(Ratios::read(&path).is_ok());
    let left = std::fs::read_dir(path.parent().unwrap()).unwrap().count();
    assert_eq!(left, 1, "no temporary file is left");
}

#[test]
fn differences_in_targets_and_options_are_listed() {
    let mut other = configuration("etcd://");
    other["load"]["workload"]["value_size"] = json!(1024);
    other["load"]["overflow"] = json!("shed");
    // These options do not matter.
    other["load"]["duration"] = json!("3s");
    other["load"]["seed"] = json!(8);
    let etcd = Setup::of(&other, Some(3)).unwrap();
    let mut raft = etcd.clone();
    raft.target = "raft".into();
    raft.nodes = Some(5);
    let now = Ratios::between(&raft, &etcd).unwrap();
    assert_eq!(
        blank().differences(&now),
        [
            "nodes of raft: 3 recorded, 5 now",
            "second target: echo recorded, etcd now",
            "overflow: not given recorded, shed now",
            "value_size: 256 recorded, 1024 now",
        ]
    );
    // Before the first run, the number of nodes is unknown.
    raft.nodes = None;
    raft.options = blank().options;
    let early = Ratios::between(&raft, &raft).unwrap();
    assert_eq!(blank().differences(&early), ["second target: echo recorded, raft now"]);
    assert_eq!(
        Ratios::between(&raft, &etcd).unwrap_err(),
        ["overflow: not given and shed", "value_size: 256 and 1024"]
    );
    assert_eq!(Setup::of(&json!({"load": {}}), None), None);
}

#[test]
fn invalid_files_are_refused_with_a_reason() {
    let good = measured(&[40.0, 41.0], &[80.0, 82.0]).text().unwrap();
    assert!(parse(good.as_bytes()).is_ok());
    let edited = |edit: &dyn Fn(&mut Value)| {
        let mut document: Value = serde_json::from_str(&good).unwrap();
        edit(&mut document);
        document.to_string()
    };
    for (text, reason) in [
        ("{".to_owned(), "EOF"),
        ("[]".to_owned(), "no schema"),
        (edited(&|d| d["schema"] = json!("other")), "its schema is `other`"),
        (edited(&|d| d["version"] = json!(2)), "its version is 2"),
        (edited(&|d| drop(d.as_object_mut().unwrap().remove("version"))), "no version"),
        (edited(&|d| d["ratios"] = json!([])), "no ratio"),
        (edited(&|d| d["ratios"][0]["ratio"] = json!(0.0)), "above zero"),
        (edited(&|d| d["ratios"][0]["low"] = json!(-1)), "above zero"),
        (edited(&|d| d["ratios"][0]["high"] = json!(0.1)), "within its interval"),
        (edited(&|d| d["ratios"][0]["confidence"] = json!(95)), "between 0 and 1"),
        (edited(&|d| d["ratios"][0]["quantity"] = json!("speed")), "`speed` is not a quantity"),
        (edited(&|d| d["ratios"][1] = d["ratios"][0].clone()), "throughput twice"),
        (edited(&|d| d["surprise"] = json!(1)), "surprise"),
        (edited(&|d| drop(d.as_object_mut().unwrap().remove("options"))), "options"),
    ] {
        let refused = parse(text.as_bytes()).unwrap_err();
        assert!(refused.contains(reason), "{reason}: {refused}");
    }
}

#[test]
fn unreachable_nodes_are_compared_as_far_as_both_sides_know_them() {
    let ratios = |allowed: bool, unreachable: Option<u64>, nodes: Option<usize>| {
        let mut configuration = configuration("raft://");
        configuration["allow_unreachable"] = allowed.into();
        if let Some(unreachable) = unreachable {
            configuration["unreachable_nodes"] = unreachable.into();
        }
        let setup = Setup::of(&configuration, nodes).unwrap();
        Ratios::between(&setup, &setup).unwrap()
    };
    let unreachable = |count| ratios(true, Some(count), Some(3));
    // Earlier files only have the permission to start without unreachable nodes.
    let earlier = ratios(true, None, Some(3));
    let usual = ratios(false, Some(0), Some(3));
    for (recorded, now, differing) in [
        (&earlier, unreachable(0), None),
        (&earlier, unreachable(1), None),
        (&earlier, usual.clone(), Some("allow_unreachable: true recorded")),
        (&usual, unreachable(0), None),
        (&usual, unreachable(1), Some("unreachable_nodes: not given recorded, 1 now")),
        (&unreachable(1), unreachable(0), Some("unreachable_nodes: 1 recorded, 0 now")),
    ] {
        let found = recorded.differences(&now);
        assert_eq!(found.len(), usize::from(differing.is_some()), "{found:?}");
        assert!(differing.is_none_or(|words| found[0].starts_with(words)), "{found:?}");
        // Before the trials, the number is unknown.
        for allowed in [false, true] {
            assert_eq!(recorded.differences(&ratios(allowed, None, None)), Vec::<String>::new());
        }
    }
}
