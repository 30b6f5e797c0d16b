use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};
use record::cost::FaultCost;
use record::{
    Check, CheckStatus, Counts, FaultWindow, Load, LoadPhase, LoadVerdict, Machine, Manifest, Outcome,
    Recovery, RunKind, Timeline, Verdict, evidence_of,
};
use serde_json::json;

use super::*;
use crate::document::{Depth, Place};
use crate::{ColorMode, JudgedRun};

const MS: u64 = 1_000_000;

fn manifest(kind: RunKind, store: &str, settings: &[&str]) -> Manifest {
    Manifest {
        schema: 1,
        kind,
        name: "trial".into(),
        about: String::new(),
        started_at: String::new(),
        duration: 1000 * MS,
        seed: 1,
        command: Vec::new(),
        tool_version: "0.3.0".into(),
        commit: None,
        binary_sha256: None,
        machine: Machine::default(),
        nodes: Vec::new(),
        configuration: json!({ "cluster": { "target": store, "store": { "name": store, "settings": settings } }, "workload": { "fresh_keys": "100%" } }),
        partial: false,
        ending: None,
    }
}

/// A run with a fault for each of these milliseconds without a write and lost writes, after a `change`.
fn faulted(store: &str, costs: &[(u64, u64)], change: impl FnOnce(&mut Run)) -> Measured {
    let window = FaultWindow {
        kind: "kill".into(),
        label: "kill n1".into(),
        targets: Vec::new(),
        injecting: 0,
        injected: Some(0),
        healing: Some(1),
        healed: Some(1),
        lacks_heal: false,
        evidence: vec![evidence_of(true, "it is gone".into())],
        recovery: Recovery::default(),
    };
    let mut run = Run {
        manifest: Some(manifest(RunKind::Chaos, store, &[])),
        load: Some(Load::default()),
        timeline: Some(Timeline { faults: vec![window; costs.len()], ..Timeline::default() }),
        verdict: Some(Verdict { outcome: Outcome::Pass, reason: "fine".into(), checks: Vec::new() }),
        ..Run::default()
    };
    change(&mut run);
    let costs = costs.iter().enumerate().map(|(number, (millis, lost))| FaultCost {
        planned_fault: format!("fault {number}"),
        time_without_write: Some(millis * MS),
        lost_writes: Some(*lost),
        p99: Some(MS),
        ..FaultCost::default()
    });
    Measured::new(Path::new("run"), &JudgedRun::of(&run).with_costs(costs.collect()))
}

/// A second of load at this rate.
fn probe(store: &str, offered: u64, served: u64, verdict: LoadVerdict) -> Measured {
    let load = Load {
        rate: Some(offered as f64),
        counts: Counts { ok: served, unsent: offered - served, ..Counts::default() },
        ok_in_time: Some(served),
        phases: vec![LoadPhase { name: "steady".into(), start: 0, end: 1000 * MS }],
        verdict,
        ..Load::default()
    };
    let run = Run { manifest: Some(manifest(RunKind::Load, store, &[])), load: Some(load), ..Run::default() };
    Measured::new(Path::new("probe"), &JudgedRun::of(&run))
}

fn side_by_side(columns: impl IntoIterator<Item = Vec<Measured>>) -> SideBySide {
    let columns =
        columns.into_iter().enumerate().map(|(number, runs)| Column::new(&number.to_string(), runs));
    SideBySide { columns: columns.collect(), ..SideBySide::default() }.with_distinct_names()
}

fn text(all: &SideBySide) -> String {
    all.document(Place::Nowhere).text(Depth::Brief, ColorMode::Never)
}

fn answered(all: &SideBySide) -> Vec<String> {
    answers(&Figures::of(all)).into_iter().flat_map(|(_, lines)| lines).collect()
}

#[test]
fn each_fault_has_its_own_answer_and_one_lossy_run_is_not_hidden() {
    let first = [0, 0, 7].map(|lost| faulted("a", &[(3000, lost), (20, 0)], |_| {}));
    let second = [900, 1000, 1100].map(|millis| faulted("b", &[(millis, 0), (30, 0)], |_| {}));
    let all = side_by_side([first.into(), second.into()]);
    assert_eq!(
        answered(&all),
        [
            "fault 0: b (1.00 s)",
            "fault 1: no clear difference between a (20.0 ms) and b (30.0 ms)",
            "a: 7 in all, by 1 of 6 faults",
            "b: none",
        ]
    );
    let document = all.document(Place::Nowhere);
    assert!(
        document.markdown().contains("| fault 0 | a | 3.00 s | 0 (0–7) | 1.00 ms |"),
        "{}",
        document.markdown()
    );
    assert!(
        all.csv().contains("a,a,,trial,fault 0,lost_writes,count,0.0,0.0,7.0,range,3,false"),
        "{}",
        all.csv()
    );
    assert!(document.page().contains("(0–7)"));
}

#[test]
fn a_store_is_not_told_from_itself() {
    let mut random = ChaCha8Rng::seed_from_u64(testkit::seed_or(1));
    // An election of etcd takes one or two timeouts, and a split vote another one.
    let mut election =
        || 1000 + random.next_u64() % 1000 + if random.next_u64().is_multiple_of(10) { 1500 } else { 0 };
    let mut column =
        || Vec::from_iter((0..3).map(|_| faulted("a", &[(); 3].map(|()| (election(), 0)), |_| {})));
    let is_told = |lines: Vec<String>| {
        lines.iter().any(|line| line.starts_with("fault") && !line.contains("no clear difference"))
    };
    let told = (0..500).filter(|_| is_told(answered(&side_by_side([column(), column()])))).count();
    assert!(told <= 25, "{told} of 500");
}

#[test]
fn a_number_that_its_run_disowns_is_left_out_but_never_a_loss() {
    type Change = fn(&mut Run);
    let changes: [(Change, [bool; 2]); 6] = [
        (|_| {}, [true, true]),
        (
            |run| run.load.as_mut().unwrap().verdict = LoadVerdict::GeneratorBound(String::new()),
            [true, false],
        ),
        (|run| run.verdict.as_mut().unwrap().outcome = Outcome::Inconclusive, [false, false]),
        (|run| run.verdict.as_mut().unwrap().outcome = Outcome::Error, [false, false]),
        (
            |run| {
                let verdict = run.verdict.as_mut().unwrap();
                verdict.outcome = Outcome::Violation;
                verdict.checks = vec![Check::new("traffic", CheckStatus::Inconclusive, String::new())];
            },
            [false, false],
        ),
        (|run| run.timeline.as_mut().unwrap().faults[0].evidence.clear(), [false, false]),
    ];
    for (change, expected) in changes {
        let all = side_by_side([vec![faulted("a", &[(500, 3)], change)]]);
        let figures = Figures::of(&all);
        let [time, lost, .., p99] = figures.faults[0].cells[0];
        assert_eq!([time.is_some(), p99.is_some()], expected);
        assert_eq!(lost.unwrap().median, 3.0);
        assert_eq!(figures.notes().is_empty(), expected == [true, true]);
    }
}

#[test]
fn a_store_that_the_generator_could_not_saturate_is_never_called_slower() {
    let sweep = |store, top: (u64, LoadVerdict)| {
        let round =
            |_| [probe(store, 1000, 1000, LoadVerdict::Valid), probe(store, 8000, top.0, top.1.clone())];
        Vec::from_iter((0..3).flat_map(round))
    };
    let behind = |served| (served, LoadVerdict::Overloaded(String::new()));
    assert_eq!(
        answered(&side_by_side([sweep("a", behind(5000)), sweep("b", behind(2000))])),
        ["a (5,000/s)"]
    );
    let bound = (7000, LoadVerdict::GeneratorBound(String::new()));
    let all = side_by_side([sweep("a", behind(5000)), sweep("b", bound)]);
    assert_eq!(answered(&all), ["no clear difference between a (5,000/s) and b (≥ 1,000/s)"]);
    assert!(text(&all).contains("the load generator was the limit"), "{}", text(&all));
    assert!(all.unequal_conditions().is_empty());
}

#[test]
fn a_column_that_has_only_measured_the_generator_is_incomplete() {
    let bound = probe("b", 8000, 7000, LoadVerdict::GeneratorBound(String::new()));
    let shown = text(&side_by_side([vec![probe("a", 8000, 8000, LoadVerdict::Valid)], vec![bound]]));
    assert!(shown.contains("INCOMPLETE") && shown.contains("the load generator was the limit"), "{shown}");
}

#[test]
fn stores_and_settings_may_differ_but_not_load_or_machine() {
    let unequal = |change: fn(&mut Manifest)| {
        let other = faulted("b", &[(1, 0)], |run| change(run.manifest.as_mut().unwrap()));
        let all = side_by_side([vec![faulted("a", &[(1, 0)], |_| {})], vec![other]]);
        Vec::from_iter(all.unequal_conditions().into_iter().map(|(_, difference)| difference.what))
    };
    assert!(
        unequal(|manifest| manifest.configuration["cluster"]["with"] = json!({ "sync": "no" })).is_empty()
    );
    assert_eq!(unequal(|manifest| manifest.configuration["workload"]["clients"] = json!(9)), ["clients"]);
    assert_eq!(unequal(|manifest| manifest.machine.cores = Some(64)), ["cores"]);
}

#[test]
fn columns_of_one_store_are_named_by_what_differs_and_a_column_has_one_store() {
    let with = |settings: &[&str]| {
        faulted("a", &[(1, 0)], |run| run.manifest = Some(manifest(RunKind::Chaos, "a", settings)))
    };
    let all =
        side_by_side([vec![with(&["x=1"])], vec![with(&["x=1", "y=<2>"]), with(&[])], vec![with(&["x=1"])]]);
    assert_eq!(all.title(), "a (0) vs. a (y=<2>) vs. a (2)");
    assert!(text(&all).contains("it has tested a, and not a with x=1, y=<2>"), "{}", text(&all));
    let document = all.document(Place::Nowhere);
    assert!(!document.page().contains("<2>") && !document.markdown().contains("<2>"));
}

#[test]
fn the_losses_of_random_faults_are_named_although_they_have_no_row() {
    let runs = ["one", "another"].map(|name| {
        let mut run = faulted("a", &[(100, 25)], |_| {});
        run.costs[0].planned_fault = name.into();
        run
    });
    let all = side_by_side([runs.into()]);
    assert_eq!(answered(&all), ["a: 50 in all, by 2 of 2 faults"]);
    assert!(text(&all).contains("no row for 2 faults"));
}

#[test]
fn a_load_that_overwrites_its_keys_cannot_say_that_none_was_lost() {
    let overwriting = |run: &mut Run| {
        if let Some(manifest) = &mut run.manifest {
            manifest.configuration["workload"]["fresh_keys"] = "50%".into();
        }
    };
    let all = side_by_side([vec![faulted("a", &[(100, 0)], overwriting)], Vec::new()]);
    assert_eq!(answered(&all), ["a: none seen, but overwritten writes cannot be counted", "1: not measured"]);
}

#[test]
fn a_bad_verdict_names_its_scenario_and_the_only_worse_store_is_not_taken_for_the_best() {
    let column = |store, millis| {
        let stuck = faulted(store, &[], |run| {
            run.manifest.as_mut().unwrap().name = "cut".into();
            run.verdict.as_mut().unwrap().outcome = Outcome::Liveness;
        });
        Vec::from_iter((0..3).map(|_| faulted(store, &[(millis, 0)], |_| {})).chain([stuck]))
    };
    let stores = [("a", 0), ("b", 0), ("c", 0), ("d", 0), ("e", 9000)];
    let all = side_by_side(stores.map(|(store, millis)| column(store, millis)));
    assert_eq!(answered(&all), ["fault 0: no clear best; worse: e (9.00 s)", "none in these runs"]);
    for verdict in ["on a: liveness violation in 1 of 4 runs (cut)\n", "did not recover"] {
        assert!(text(&all).contains(verdict), "{}", text(&all));
    }
}

#[test]
fn a_curve_has_a_gap_where_a_rate_is_left_out() {
    let valid = |rate| probe("a", rate, rate, LoadVerdict::Valid);
    let bound = probe("a", 4000, 4000, LoadVerdict::GeneratorBound(String::new()));
    let all = side_by_side([vec![valid(1000), valid(2000), bound, valid(8000)]]);
    let speed = &Figures::of(&all).speeds[0];
    let joined = speed.points.windows(2).map(|pair| speed.are_neighbours(&pair[0], &pair[1]));
    assert_eq!(Vec::from_iter(joined), [true, false]);
}

#[test]
fn a_benchmark_is_no_better_than_an_unfinished_run_that_has_seen_an_anomaly() {
    let check = |status| Check::new("linearizable", status, String::new());
    for (outcome, check, expected) in [
        (Outcome::Error, check(CheckStatus::Pass), Outcome::Pass),
        (Outcome::Error, check(CheckStatus::Violation).in_doubt("why"), Outcome::Inconclusive),
        (Outcome::Liveness, check(CheckStatus::Liveness), Outcome::Liveness),
    ] {
        let root = tempfile::tempdir().unwrap();
        let run = record::RunFolder::create(root.path().join("a/kill/1")).unwrap();
        run.write_manifest(&manifest(RunKind::Chaos, "a", &[])).unwrap();
        run.write_verdict(&Verdict { outcome, reason: String::new(), checks: vec![check] }).unwrap();
        let column = json!({
            "target": "a", "folder": "a", "has_leader": true, "steps": { "kill": [] }, "finished": { "kill/2": "pass" }, "failures": {}
        });
        let bench = json!({ "kind": "bench", "schema": 1, "command": [], "seed": 1, "method": [], "rows": {}, "columns": [column] });
        assert_eq!(serde_json::from_value::<Bench>(bench).unwrap().outcome(root.path()), expected);
    }
}

#[test]
fn a_failed_suite_begins_with_its_finding_and_has_no_empty_row() {
    let failed = faulted("a", &[(500, 0)], |run| {
        run.verdict =
            Some(Verdict { outcome: Outcome::Violation, reason: "3 stale reads".into(), checks: Vec::new() });
        run.manifest.as_mut().unwrap().command = vec!["chaos".into(), "again".into()];
        run.timeline.as_mut().unwrap().faults[0].evidence.clear();
    });
    let all = side_by_side([vec![faulted("a", &[], |_| {}), failed]]);
    let page = all.document(Place::Nowhere).page();
    let order =
        ["a: violation in 1 of 2 runs", "3 stale reads", "chaos again", "run/report.html", "did not hold"];
    assert!(order.map(|part| page.find(part).expect(part)).is_sorted(), "{page}");
    assert!(Figures::of(&all).faults.is_empty());
}

#[test]
fn a_finding_is_explained_by_its_check() {
    let late = faulted("a", &[(1, 0)], |run| {
        let check = json!({ "name": "recovers_within", "status": "liveness", "detail": "late" });
        let checks = vec![serde_json::from_value::<Check>(check).unwrap()];
        run.verdict = Some(Verdict { outcome: Outcome::Liveness, reason: "late".into(), checks });
    });
    let told = side_by_side([vec![late]]).document(Place::Nowhere).text(Depth::Full, ColorMode::Never);
    assert!(told.contains("chaos explain recovers_within"), "{told}");
}
