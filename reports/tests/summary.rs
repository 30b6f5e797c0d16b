//! Load results in the summary of a run.

use std::collections::BTreeMap;

use record::{
    Check, CheckStatus, Confidence, Counts, EventKind, Function, LoadPhase, LoadVerdict, LoopKind, Operation,
    Outcome, OutcomeKind, OutcomeLoad, Percentiles, Run, RunFolder, RunKind, Value,
};
use reports::document::Depth;
use reports::{ColorMode, JudgedRun, summary_json};
use serde_json::json;

use crate::common::{event, fixture, ten_minutes};
use crate::golden_files::golden_path;
use crate::several::{changed, copied};

const S: u64 = 1_000_000_000;

pub(crate) fn text_of(run: &Run, depth: Depth) -> String {
    JudgedRun::new(run, Vec::new()).document().text(depth, ColorMode::Never)
}

/// Each line with one space between its words.
pub(crate) fn without_padding(text: &str) -> String {
    text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ") + "\n").collect()
}

/// The words of the full summary.
fn summary(run: &Run) -> String {
    without_padding(&text_of(run, Depth::Full))
}

/// Ten seconds of load with 589 planned operations, and a drain of five seconds.
fn load() -> Run {
    let mut run = ten_minutes();
    (run.timeline, run.verdict) = (None, None);
    let load = run.load.as_mut().unwrap();
    load.rate = Some(50.0);
    load.planned = 589;
    load.counts = Counts { ok: 589, ..Counts::default() };
    load.ok_in_time = Some(400);
    load.phases = vec![LoadPhase { name: "steady".into(), start: 2 * S, end: 12 * S }];
    load.intervals.truncate(17);
    load.operations.remove(&Operation::Put);
    let get = load.operations.get_mut(&Operation::Get).unwrap();
    get.counts = load.counts;
    get.scheduled = get.response.clone();
    run
}

#[test]
fn throughput_excludes_the_drain() {
    let mut run = load();
    assert!(summary(&run).contains("load: 40.0/s ok of 58.9/s offered; 589 ok"), "{}", summary(&run));
    let json = summary_json(&run);
    assert_eq!(json["load"]["ok_rate"], 40.0);
    assert_eq!(json["load"]["offered_rate"], 58.9);
    // The length of the drain does not matter.
    run.load.as_mut().unwrap().intervals.truncate(10);
    assert_eq!(summary_json(&run)["load"]["ok_rate"], 40.0);
}

#[test]
fn the_cpu_time_of_the_generator_excludes_the_warm_up() {
    let mut load = load().load.unwrap();
    load.intervals.retain(|interval| interval.start >= 10 * S);
    let (first, last) = (&load.intervals[0], load.intervals.last().unwrap());
    load.client_cpu = Some((last.end - first.start) / 2);
    assert_eq!(load.client_cores(), Some(0.5));
}

#[test]
fn a_killed_run_says_what_its_history_does_not_tell() {
    let mut run = load();
    run.load = None;
    let write = |kind, time| event(1, kind, Function::Write, Value::One("v".into()), time);
    let events = [write(EventKind::Invoke, S), write(EventKind::Ok, 3 * S)];
    run.history = Some(events.into_iter().collect());
    let manifest = run.manifest.as_mut().unwrap();
    manifest.duration = 0;
    manifest.configuration = json!({"load": {"preload": true, "warmup": "2s"}});
    let text = summary(&run);
    assert!(text.contains(", at least 3.00 s, "), "{text}");
    assert!(text.contains("They include the preload and the warm-up."), "{text}");
    let json = summary_json(&run);
    assert_eq!(json["duration"], json!(null));
    // One write in the two seconds since the load began.
    assert_eq!(json["load"]["ok_rate"], 0.5);
    run.manifest.as_mut().unwrap().configuration = json!({"load": {"preload": false, "warmup": "0s"}});
    assert!(!summary(&run).contains("They include"));
}

#[test]
fn reads_of_missing_keys_are_reported_with_a_warning_without_preload() {
    let mut run = load();
    assert!(!summary(&run).contains("found nothing"));
    assert!(summary_json(&run)["load"]["reads_missed"].is_null());
    let get = run.load.as_mut().unwrap().operations.get_mut(&Operation::Get).unwrap();
    get.outcomes = BTreeMap::from([(
        OutcomeKind::NotFound,
        OutcomeLoad { count: 588, latency: Percentiles::default() },
    )]);
    assert!(summary(&run).contains("\n588 of 589 reads found nothing\n"));
    assert!(!summary(&run).contains("note:"));
    assert_eq!(summary_json(&run)["load"]["reads_missed"]["missed"], 588);
    for (preload, warned) in [(true, false), (false, true)] {
        run.manifest.as_mut().unwrap().configuration = serde_json::json!({ "load": { "preload": preload } });
        let text = summary(&run);
        assert_eq!(text.contains("note: 588 of 589 reads found nothing"), warned, "{text}");
    }
}

#[test]
fn infinite_and_uncertain_percentiles_are_marked() {
    let mut run = load();
    assert!(!summary(&run).contains("including failures"));
    let get = run.load.as_mut().unwrap().operations.get_mut(&Operation::Get).unwrap();
    get.scheduled = Some(Percentiles { count: 589, never: vec!["p99".into()], ..Percentiles::default() });
    let response = get.response.as_mut().unwrap();
    response.confidence =
        Some(Box::new(Confidence { effective_count: 42.3, p50: Some((1, 2)), ..Confidence::default() }));
    let text = summary(&run);
    assert!(text.contains("\np99 including failures: get ∞\n"), "{text}");
    assert!(text.contains("p99 4.00 ms; effective sample size 42, too small for an interval"), "{text}");
    assert!(text.contains(" 900 µs ~4.00 ms "), "the median has an interval: {text}");
    let get = &summary_json(&run)["load"]["operations"]["get"];
    assert_eq!(get["scheduled"]["never"], serde_json::json!(["p99"]));
    assert_eq!(get["response"]["never"], serde_json::json!([]));
    assert_eq!(get["response"]["effective_count"], 42.3);
}

#[test]
fn verdicts_name_the_limit_and_closed_loops_have_no_plan() {
    let mut run = load();
    run.manifest.as_mut().unwrap().kind = record::RunKind::Load;
    assert!(summary(&run).starts_with("VALID") && summary(&run).contains("kept to its schedule"));
    let load = run.load.as_mut().unwrap();
    load.verdict = LoadVerdict::Overloaded("many waited".into());
    let text = summary(&run);
    assert_eq!(text.lines().next(), Some("OVERLOADED The store, not the load generator, was the limit."));
    assert_eq!(text.matches("many waited").count(), 1, "{text}");
    let load = run.load.as_mut().unwrap();
    load.verdict = LoadVerdict::Valid;
    load.kind = LoopKind::Closed;
    let text = summary(&run);
    assert!(text.starts_with("VALID") && !text.contains("plan"), "{text}");
    assert!(!text.contains("offered"), "{text}");
}

#[test]
fn failures_lead_in_an_interrupted_run_as_well() {
    let mut run = load();
    run.manifest.as_mut().unwrap().partial = true;
    assert!(summary(&run).starts_with("INTERRUPTED The run was stopped early"));
    let load = run.load.as_mut().unwrap();
    (load.counts.ok, load.counts.failed) = (539, 50);
    let first =
        "FAILURES 50 of 589 operations did not succeed (50 failed, 0 unknown). The run was stopped early";
    assert!(summary(&run).starts_with(first), "{}", summary(&run));
}

#[test]
fn the_full_summary_omits_nothing() {
    let mut run = ten_minutes();
    run.notes = (0..10).map(|n| format!("note {n}")).collect();
    let check = |n| Check::new(&format!("check {n}"), CheckStatus::Pass, "held".into());
    run.verdict.as_mut().unwrap().checks = (0..10).map(check).collect();
    assert!(brief(&run).contains(&"… and 2 more notes".to_owned()), "{:#?}", brief(&run));
    let text = summary(&run);
    assert!(!text.contains("\n… "), "{text}");
    for (part, count) in [("\nnote: note ", 10), ("\npass check ", 10), (" effective\n", 60)] {
        assert_eq!(text.matches(part).count(), count, "{part}: {text}");
    }
}

/// The lines of the brief summary.
fn brief(run: &Run) -> Vec<String> {
    without_padding(&text_of(run, Depth::Brief)).lines().map(str::to_owned).collect()
}

#[track_caller]
fn golden(name: &str, run: &Run) {
    testkit::golden(golden_path(&format!("brief-{name}.txt")), &text_of(run, Depth::Brief));
}

#[test]
fn the_brief_summary_of_a_load_is_a_table() {
    let run = Run::read(&fixture("load")).unwrap();
    golden("load", &run);
}

#[test]
fn the_brief_summary_has_everything_that_qualifies_its_numbers() {
    let mut run = load();
    let manifest = run.manifest.as_mut().unwrap();
    manifest.kind = RunKind::Load;
    manifest.configuration = json!({ "load": { "preload": false } });
    let load = run.load.as_mut().unwrap();
    load.verdict = LoadVerdict::Noisy("two halves differ".into());
    let get = load.operations.get_mut(&Operation::Get).unwrap();
    get.ok_in_time = Some(400);
    let missed = OutcomeLoad { count: 588, latency: Percentiles::default() };
    get.outcomes = BTreeMap::from([(OutcomeKind::NotFound, missed)]);
    get.response.as_mut().unwrap().confidence =
        Some(Box::new(Confidence { effective_count: 42.3, p50: Some((1, 2)), ..Confidence::default() }));
    get.scheduled.as_mut().unwrap().never = vec!["p99".into()];
    golden("qualified", &run);
}

#[test]
fn the_brief_summary_counts_reads_that_found_nothing() {
    let mut run = load();
    run.manifest.as_mut().unwrap().kind = RunKind::Load;
    let operations = &mut run.load.as_mut().unwrap().operations;
    let missed = OutcomeLoad { count: 12, latency: Percentiles::default() };
    operations.get_mut(&Operation::Get).unwrap().outcomes = BTreeMap::from([(OutcomeKind::NotFound, missed)]);
    let line = "12 of 589 reads found nothing".to_owned();
    for preload in [true, false] {
        run.manifest.as_mut().unwrap().configuration = json!({ "load": { "preload": preload } });
        let lines = brief(&run);
        assert!(lines.contains(&line), "{lines:#?}");
    }
}

#[test]
fn operations_that_were_never_sent_have_a_column() {
    let mut run = load();
    run.manifest.as_mut().unwrap().kind = RunKind::Load;
    let unsent = Counts { ok: 0, unsent: 589, ..Counts::default() };
    let load = run.load.as_mut().unwrap();
    (load.counts, load.ok_in_time) = (unsent, Some(0));
    let get = load.operations.get_mut(&Operation::Get).unwrap();
    (get.counts, get.ok_in_time, get.response) = (unsent, Some(0), None);
    golden("unsent", &run);
}

#[test]
fn the_brief_summary_of_a_chaos_run_has_a_line_each_for_load_and_faults() {
    let run = Run::read(&fixture("chaos-pass")).unwrap();
    golden("pass", &run);
}

#[test]
fn the_brief_summary_has_the_highest_cost_unless_the_run_ended_early() {
    let here = tempfile::tempdir().unwrap();
    copied(here.path(), "chaos-pass");
    changed(here.path(), "timeline.json", |timeline| {
        for (fault, seconds) in timeline["faults"].as_array_mut().unwrap().iter_mut().zip([1, 2, 1, 3]) {
            fault["recovery"]["planned_fault"] = json!("kill");
            fault["recovery"]["time_without_write"] = json!(seconds * S);
        }
    });
    let folder = RunFolder::open(here.path()).unwrap();
    let mut run = Run::read(&folder).unwrap();
    for is_partial in [false, true] {
        run.manifest.as_mut().unwrap().partial = is_partial;
        let text = JudgedRun::read(&folder, &run).document().text(Depth::Brief, ColorMode::Never);
        let parts = ["3.00 s without a write", "the highest, by isolate leader n2 (drop)"];
        assert_eq!(parts.map(|part| text.contains(part)), [!is_partial; 2], "{text}");
    }
}

#[test]
fn without_costs_the_brief_summary_has_a_long_write_gap() {
    let mut run = Run::read(&fixture("chaos-pass")).unwrap();
    assert!(!text_of(&run, Depth::Brief).contains("write gap"));
    run.load.as_mut().unwrap().longest_write_gap = Some((2 * S, S));
    let line = "longest write gap: 2.00 s from 1.000 s".to_owned();
    assert!(brief(&run).contains(&line), "{:#?}", brief(&run));
    run.timeline.as_mut().unwrap().faults.clear();
    assert!(brief(&run).contains(&line), "{:#?}", brief(&run));
}

#[test]
fn beside_lost_writes_no_gap_between_acknowledgements_is_shown() {
    let run = Run::read(&fixture("chaos-violation")).unwrap();
    let loss = record::Anomaly::new(record::AnomalyKind::LostWrites, (458, 1702), None);
    for (anomalies, is_shown) in [(Vec::new(), true), (vec![loss], false)] {
        let text = JudgedRun::new(&run, anomalies).document().text(Depth::Full, ColorMode::Never);
        for figure in ["longest write gap", "to the first write; the slowest"] {
            assert_eq!(text.contains(figure), is_shown, "{text}");
        }
    }
}

#[test]
fn a_failed_run_shows_what_failed_and_its_proof_once() {
    let run = Run::read(&fixture("chaos-violation")).unwrap();
    let text = text_of(&run, Depth::Brief);
    assert_eq!(text.matches("Process 11 read").count(), 1, "{text}");
    assert!(!text.contains("recovers_within"), "that check could not decide: {text}");
    golden("violation", &run);
}

#[test]
fn a_proof_has_the_whole_sentence_of_its_witness() {
    let mut run = Run::read(&fixture("chaos-violation")).unwrap();
    let check = &mut run.verdict.as_mut().unwrap().checks[0];
    let sentence = "n3 returned 1 although 2 was acknowledged; before that, 1 was acknowledged";
    check.witness.as_mut().unwrap().sentence = sentence.to_owned();
    assert_eq!(brief(&run)[1], format!("proof: key k7: {sentence}"));
}

#[test]
fn an_allowed_anomaly_is_shown_beside_another_outcome() {
    let mut run = Run::read(&fixture("chaos-violation")).unwrap();
    let verdict = run.verdict.as_mut().unwrap();
    verdict.outcome = Outcome::Inconclusive;
    verdict.reason = "recovers_within: One fault was never confirmed healed.".to_owned();
    let check = &mut verdict.checks[0];
    (check.status, check.witness) = (CheckStatus::NotPromised, None);
    let line = "allowed: linearizable: k7 is not linearizable; 15 other keys are.".to_owned();
    assert!(brief(&run).contains(&line), "{:#?}", brief(&run));
}

#[test]
fn every_summary_has_the_words_of_the_store() {
    for name in ["load", "chaos-pass"] {
        let mut run = Run::read(&fixture(name)).unwrap();
        for operation in run.load.as_mut().unwrap().operations.values_mut() {
            operation.errors = BTreeMap::from([("other errors".into(), 9), ("rejected: OOM".into(), 1)]);
        }
        for text in [Depth::Brief, Depth::Full].map(|depth| text_of(&run, depth)) {
            assert!(text.contains(": rejected: OOM\n"), "{text}");
        }
    }
}
