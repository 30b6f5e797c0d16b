//! The top of a report: the store, the verdict, and the marks of the findings on the timeline.

use record::periods::{FindingPeriods, PeriodKind};
use record::*;
use reports::detail::Detail;
use reports::{JudgedRun, with_evidence};
use serde_json::json;

use crate::common::*;

fn passed_run() -> Run {
    Run::read(&fixture("chaos-pass")).unwrap()
}

fn run_with(outcome: Outcome, check: Check) -> Run {
    let (reason, checks) = (check.detail.clone(), vec![check]);
    Run { verdict: Some(Verdict { outcome, reason, checks }), ..passed_run() }
}

fn page(run: &Run) -> String {
    reports::render(run, &Detail::default())
}

/// The page of a run whose `check` has a period from 4 s to 9 s.
fn page_with_period(judged: JudgedRun<'_>, check: &str, kind: PeriodKind) -> String {
    let root = tempfile::tempdir().unwrap();
    let (folder, mut periods) = (RunFolder::create(root.path()).unwrap(), FindingPeriods::default());
    periods.add(check, kind, 4 * SECOND, 9 * SECOND);
    periods.write(&folder).unwrap();
    with_evidence(judged, &folder).page(&Detail::default())
}

/// A write that ends at 5 s, and reads that end at 11 s and, after the load, at 70 s.
fn witness() -> Witness {
    let operations = [(Function::Write, 5), (Function::Read, 11), (Function::Read, 70)].map(|(f, at)| {
        let end = event(at, EventKind::Ok, f, Value::Absent, at * SECOND);
        (event(at, EventKind::Invoke, f, Value::Absent, at * SECOND - 1), Some(end))
    });
    Witness { key: "k".into(), sentence: "wrong".into(), operations: operations.into() }
}

fn assert_marked(page: &str, shape: &str) {
    for chart in ["findings-lane", "faults-lane", "throughput", "nodes-lane"] {
        let (_, figure) = page.split_once(&format!("<figure id=\"{chart}\"")).expect(chart);
        assert!(figure.split("</figure>").next().unwrap().contains(shape), "{chart} lacks {shape}");
    }
}

const PERIOD: &str = r#""finding-period" data-a="4000000" data-b="9000000""#;

#[test]
fn a_proof_is_marked_even_after_the_end_of_the_load() {
    for (name, status, outcome) in [
        ("linearizable", CheckStatus::Violation, Outcome::Violation),
        ("mutual_exclusion", CheckStatus::NotPromised, Outcome::Pass),
        ("lock_expiry", CheckStatus::Liveness, Outcome::Liveness),
    ] {
        let check = Check { witness: Some(witness()), ..Check::new(name, status, "wrong".into()) };
        let page = page(&run_with(outcome, check));
        assert_marked(&page, r#""finding-moment" data-a="70000000""#);
        assert!(page.contains(">70 s<"), "{name}");
    }
}

#[test]
fn a_loss_is_marked_with_its_writes_and_the_first_read_that_misses_one() {
    let mut run =
        run_with(Outcome::Pass, Check::new("linearizable", CheckStatus::NotPromised, "lost".into()));
    run.load.as_mut().unwrap().write_gaps = vec![(SECOND, SECOND)];
    let mut loss = Anomaly::new(AnomalyKind::LostWrites, (5, 9), Some(witness()));
    (loss.allowed, loss.checks) = (true, vec!["linearizable".into(), "lost_writes".into()]);
    let page = page_with_period(JudgedRun::new(&run, vec![loss]), "lost_writes", PeriodKind::LostWrites);
    assert_marked(&page, PERIOD);
    assert_marked(&page, r#""finding-moment" data-a="11000000""#);
    assert!(page.contains(r#""lost-later" data-a="4000000""#) && page.contains("finding allowed"));
}

#[test]
fn an_outage_is_marked_if_its_period_was_recorded_and_else_named() {
    let run =
        run_with(Outcome::Liveness, Check::new("recovers_within", CheckStatus::Liveness, "late".into()));
    let judged = JudgedRun::new(&run, Vec::new());
    assert_marked(&page_with_period(judged, "recovers_within", PeriodKind::Overdue), PERIOD);
    assert!(page(&run).contains("for lack of a recorded time: recovers within."));
}

#[test]
fn the_stop_of_a_run_marks_only_the_invariant_that_caused_it() {
    for (name, is_marked) in [("log_matching", true), ("same_state", false)] {
        let mut run = run_with(Outcome::Violation, Check::new(name, CheckStatus::Violation, "wrong".into()));
        run.timeline.as_mut().unwrap().halt = Some(Halt {
            seen: 3 * SECOND,
            frozen: 4 * SECOND,
            sentence: "wrong".into(),
            invariant: Some("log_matching".into()),
        });
        assert_eq!(page(&run).contains("noticed at 3.000 s"), is_marked);
    }
}

#[test]
fn a_pass_names_its_skipped_checks_and_shows_the_faults_before_them() {
    let mut run =
        run_with(Outcome::Pass, Check::new("same_state", CheckStatus::Skipped, "no digests".into()));
    run.verdict.as_mut().unwrap().reason = "none lost\nall 9 checks passed; not checked: same_state".into();
    let page = page(&run);
    let order =
        ["not checked: same_state<", "id=\"charts\"", "id=\"faults\"", ">Skipped checks<", "no digests"];
    assert!(order.map(|text| page.find(text).expect(text)).is_sorted());
    assert!(!page.contains("id=\"findings-lane\""));
}

#[test]
fn a_failure_begins_with_its_command_and_a_pass_with_its_limit() {
    let top = |run: &Run| page(run).split_once("id=\"charts\"").unwrap().0.to_owned();
    let mut failed =
        run_with(Outcome::Violation, Check::new("scans", CheckStatus::Violation, "wrong".into()));
    failed.manifest.as_mut().unwrap().command = vec!["chaos".into(), "again".into()];
    assert!(top(&failed).contains("chaos again") && !top(&failed).contains("not tried"));
    assert!(top(&passed_run()).contains("not tried</dt><dd>power cuts, pauses, "));
}

#[test]
fn only_a_failure_says_how_to_pack_it_and_says_so_once() {
    let failed = run_with(Outcome::Violation, Check::new("scans", CheckStatus::Violation, "wrong".into()));
    for (run, times) in [(failed, 1), (passed_run(), 0)] {
        let judged = JudgedRun::new(&run, Vec::new()).in_folder("runs/one");
        assert_eq!(judged.page(&Detail::default()).matches("<code>chaos pack .</code>").count(), times);
        assert_eq!(judged.document().markdown().matches("chaos pack runs/one").count(), times);
    }
}

#[test]
fn only_its_tries_say_who_led_in_a_drill() {
    let mut run = passed_run();
    assert!(page(&run).contains(">new leader</th>"));
    run.manifest.as_mut().unwrap().configuration = json!({ "cluster": { "url": "redis://db1,db2" } });
    assert!(page(&run).contains(">leader</th>") && !page(&run).contains(">new leader<"));
}

#[test]
fn a_store_without_roles_and_terms_is_drawn_with_neither() {
    let mut run = passed_run();
    for sample in &mut run.timeline.as_mut().unwrap().samples {
        (sample.role, sample.term) = (Role::Follower, 0);
    }
    let page = page(&run);
    assert!(page.contains("<title>up, ") && !page.contains("follower t0") && !page.contains("term 0"));
    let mut trace = Vec::new();
    reports::formats::trace::write(&run, None, &mut trace).unwrap();
    let trace = String::from_utf8(trace).unwrap();
    assert!(
        trace.contains(r#""name":"up""#)
            && !trace.contains(r#""role":"follower""#)
            && !trace.contains("term 0")
    );
}

#[test]
fn the_version_of_a_built_in_store_is_shown_and_prevents_no_comparison() {
    let run = |cluster| {
        let mut run = passed_run();
        run.manifest.as_mut().unwrap().configuration = json!({ "cluster": cluster });
        run
    };
    let built_in =
        |version| run(json!({ "target": "etcd", "store": { "name": "etcd", "version": version } }));
    let own = |version| run(json!({ "store": { "name": "mine", "version": version, "lacks": [] } }));
    let older = run(json!({ "target": "etcd" }));
    assert!(page(&built_in("3.4")).contains(">on etcd 3.4<") && page(&older).contains(">on etcd<"));
    assert!(page(&own("mine build 7")).contains(">on mine build 7<"));
    let blocks = |base: &Run, new: &Run| {
        Vec::from_iter(reports::compare::differences(base, new).iter().map(|one| one.blocks))
    };
    assert!(blocks(&older, &built_in("3.4")).is_empty());
    assert_eq!(blocks(&built_in("3.4"), &built_in("3.5")), [false]);
    assert_eq!(blocks(&own("1.0"), &own("1.1")), [true]);
    let options = |run: Run| reports::compare::options(&run.manifest.unwrap().configuration);
    assert_eq!(options(older), options(built_in("3.4")));
}
