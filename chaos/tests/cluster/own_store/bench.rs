//! `chaos bench` on a store with a planted outage and planted losses.

use std::fs;

use record::RunFolder;
use reports::document::{Depth, Place};
use reports::{Bench, ColorMode, SideBySide};

use crate::runs::{Scratch, assert_has, chaos, printed};

const STORE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/own_store/forgetful.yaml");
/// The timeout outlasts the pause, so every write that the store drops is acknowledged.
const SCENARIO: &str = "name: paused\nduration: 6s\n\
    workload: { mix: { put: 1, get: 1 }, fresh_keys: 100%, rate: 100/s, timeout: 30s }\n\
    faults: [pause: { target: n1, at: 2s, for: 1500ms }]\nchecks: { recovers_within: false }\n";

#[test]
#[ignore = "needs time"]
fn slow_a_benchmark_counts_planted_losses_outlives_a_missing_store_and_goes_on() {
    let scratch = Scratch::new();
    let (scenario, out) = (scratch.write(SCENARIO), scratch.out().display().to_string());
    let bench = |rounds: &str, more: &[&str], code| {
        let mut command =
            chaos(&["bench", "--scenario", &scenario, "--nodes=1", "--rounds", rounds, "--out", &out]);
        command.args(["--rates=100", "--probe-length=1s", "--target", STORE, "--with", "loses=25"]);
        command.args(["--target", STORE, "--with", "python=no-such-program"]);
        printed(&command.args(more).output().unwrap(), code)
    };
    let said = bench("1", &[], 1);
    assert!(said.contains("4 measurements on 2 stores, in about 1 min"), "{said}");
    let csv = scratch.read("results.csv");
    let median = |measure: &str| {
        let (_, rest) = csv.split_once(&format!("for 1500ms,{measure},")).unwrap_or_else(|| panic!("{csv}"));
        rest.split(',').nth(1).unwrap().parse::<f64>().unwrap()
    };
    assert_eq!(median("lost_writes"), 25.0);
    assert!(median("time_without_write") >= 1.4e9, "{csv}");
    let page = scratch.read("results.html");
    assert_has(&page, &["loses=25", "no-such-program", "href=\"./1-forgetful/paused/1/report.html\""]);
    assert!(scratch.read("results.md").contains("| 25 |"));
    assert!(scratch.out().join("1-forgetful/sweep/1/results.html").is_file());

    // Only the missing store is left.
    assert!(bench("1", &[], 1).contains("2 measurements on 2 stores"));
    assert!(bench("1", &["--with", "loses=1"], 2).contains("holds another benchmark"));
    fs::write(&scenario, SCENARIO.replace("100/s", "200/s")).unwrap();
    assert!(bench("1", &[], 2).contains("holds another benchmark"));

    // The losses also count if their run has ended with an error, and after it has been repeated.
    let mut record = Bench::read(&scratch.out()).unwrap().unwrap();
    let column = &mut record.columns[0];
    column.finished.remove("paused/1").unwrap();
    column.failures.insert("paused".into(), "the disk is full".into());
    record.write(&scratch.out()).unwrap();
    let markdown = SideBySide::read(&[scratch.out()]).unwrap().document(Place::Nowhere).markdown();
    assert!(markdown.contains("| 25 |"), "{markdown}");
    fs::write(&scenario, SCENARIO).unwrap();
    let said = bench("1", &[], 1);
    assert!(said.contains("50 in all, by 2 of 2 faults"), "{said}");

    let twice = SideBySide::read(&[scratch.out(), scratch.out()]).unwrap();
    let beside_another = twice.document(Place::Nowhere).text(Depth::Brief, ColorMode::Never);
    assert!(beside_another.contains(&format!("({out}/1-forgetful)")), "{beside_another}");
    scratch.wait_until_gone();
}

#[test]
#[ignore = "needs time"]
fn slow_the_sweep_has_the_settings_and_the_size_of_the_runs_with_faults() {
    let scratch = Scratch::new();
    let mut command = chaos(&[
        "bench",
        "--rounds=1",
        "--rates=100",
        "--probe-length=1s",
        "--out",
        &scratch.out().display().to_string(),
    ]);
    command.args(["--scenario", &scratch.write(SCENARIO), "--nodes=1", "--with", "snapshot-entries=5000"]);
    let said = printed(&command.output().unwrap(), 0);
    assert!(said.contains("with snapshot-entries=5000, 1 node"), "{said}");
    let sweep = scratch.read("1-raft/sweep/1/results.html");
    assert!(sweep.contains("--snapshot-entries=5000, 1 node"));
    let cores = |run: &str| {
        RunFolder::open(scratch.out().join(run)).unwrap().read_manifest().unwrap().unwrap().machine.cores
    };
    assert_eq!(
        cores("1-raft/sweep/1/01-100"),
        cores("1-raft/paused/1"),
        "a confined generator still names the whole machine"
    );
    scratch.wait_until_gone();
}
