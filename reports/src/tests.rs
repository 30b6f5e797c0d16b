//! Properties of the whole crate: every statistic appears in every output that its entry names, and every format can be
//! found by name.

use std::collections::BTreeSet;
use std::path::Path;

use record::hlog::LogWriter;
use record::percentiles::Latencies;
use record::statistic::{Output, Point, STATISTICS, Source, Statistic};
use record::{
    Counts, FaultWindow, Interval, LATENCY_FILE, Load, LoadPhase, LoadVerdict, LoopKind, Operation,
    OperationLoad, ProcessRole, ProcessUse, Recovery, Resources, Run, RunFolder, Timeline,
};

use crate::cli::sides::{RecordedRun, Sides};
use crate::compare::{NOISE, Trial, compare};
use crate::detail::Detail;
use crate::document::{Depth, Place};
use crate::formats::{FORMATS, FinishedRun, Selection, named};
use crate::{ColorMode, Compared, JudgedRun, render, summary_json};

const SECOND: u64 = 1_000_000_000;

/// A run of 100,000 operations in ten seconds, up to 20 ms long, with one fault that healed.
fn recorded_run(path: &Path) -> RunFolder {
    let mut latencies = Latencies::default();
    (1..=100_000).for_each(|n| latencies.record(n * 200));
    let all = latencies.percentiles_with_intervals(1.0);
    let operation = OperationLoad {
        counts: Counts { ok: 100_000, ..Counts::default() },
        response: Some(all.clone()),
        service: Some(all.clone()),
        ..OperationLoad::default()
    };
    let load = Load {
        kind: LoopKind::Poisson,
        rate: Some(10_000.0),
        planned: 100_000,
        counts: operation.counts,
        operations: [(Operation::Get, operation.clone())].into(),
        total: Some(operation),
        intervals: vec![Interval {
            start: 0,
            end: 10 * SECOND,
            planned: 100_000,
            counts: Counts { ok: 100_000, ..Counts::default() },
            latency: all,
        }],
        phases: vec![LoadPhase { name: "steady".into(), start: 0, end: 10 * SECOND }],
        client_cpu: Some(SECOND),
        retries: 70,
        verdict: LoadVerdict::Valid,
        ..Load::default()
    };
    let folder = RunFolder::create(path).unwrap();
    folder.write_load(&load).unwrap();
    folder.write_timeline(&timeline()).unwrap();
    let server = ProcessUse { role: ProcessRole::Server, cpu_us_per_ok: Some(20.0), ..ProcessUse::default() };
    let resources = Resources { processes: vec![server], ..Resources::default() };
    folder.write_resources(&resources).unwrap();
    let mut log = LogWriter::begin(Vec::new(), std::time::SystemTime::UNIX_EPOCH, &[]).unwrap();
    let histogram = latencies.into_histogram();
    for tag in [None, Some("get.ok.response")] {
        log.interval(tag, 0, 10 * SECOND as i64, &histogram).unwrap();
    }
    folder.write_file(LATENCY_FILE, &log.finish().unwrap()).unwrap();
    folder
}

fn timeline() -> Timeline {
    let fault = FaultWindow {
        kind: "kill".into(),
        label: "kill leader n1".into(),
        targets: vec!["n1".into()],
        injecting: SECOND,
        injected: Some(SECOND),
        healing: Some(2 * SECOND),
        healed: Some(2 * SECOND),
        lacks_heal: false,
        evidence: Vec::new(),
        recovery: Recovery {
            new_leader: Some(300_000_000),
            first_write: Some(400_000_000),
            longest_write_gap: Some(500_000_000),
            throughput_before: Some(2000),
            throughput_back: Some(600_000_000),
            ..Recovery::default()
        },
    };
    Timeline { faults: vec![fault], ..Timeline::default() }
}

/// The run in one output.
fn rendered(output: Output, folder: &RunFolder) -> String {
    let run = Run::read(folder).unwrap();
    let format = |name: &str| {
        let format = named(name).unwrap();
        let run = FinishedRun::read(folder.clone(), format, &Selection::default()).unwrap();
        let mut text = Vec::new();
        format.write(&run, &mut text).unwrap();
        String::from_utf8(text).unwrap()
    };
    match output {
        Output::List => crate::cli::list::list(folder.path().parent().unwrap(), false, None).unwrap(),
        Output::Headline | Output::Page => render(&run, &Detail::read(folder, &run)),
        // With the space, the last word of a line looks like any other.
        Output::Terminal => {
            JudgedRun::of(&run).document().text(Depth::Full, ColorMode::Never).replace('\n', " \n")
        }
        Output::Csv => format("csv"),
        Output::Prometheus => format("prometheus"),
        Output::Bencher => format("bmf"),
        Output::Json => summary_json(&run).to_string(),
        Output::Compare => {
            // The error rate is shown only if there are errors.
            let mut run = run;
            run.load.as_mut().unwrap().counts.failed += 1000;
            let trials = vec![Trial::of("run", &run).unwrap(); 6];
            let comparison = compare(&trials, &trials, NOISE);
            let side = || vec![RecordedRun { label: "run".into(), folder: folder.clone(), run: run.clone() }];
            let sides = Sides { base: side(), new: side() };
            let compared = Compared {
                sides: &sides,
                differences: &[],
                comparison: Some(&comparison),
                noise: NOISE,
                findings: &[],
            };
            compared.document(Place::Nowhere).text(Depth::Brief, ColorMode::Never)
        }
        // The live screen shows unfinished runs; its own tests cover this.
        Output::Screen => String::new(),
    }
}

/// The text by which an output shows a statistic; `None` if it has no place for this kind.
fn expected_text(output: Output, statistic: &Statistic) -> Option<String> {
    let (name, label) = (statistic.name, statistic.label);
    let Source::Latencies(point) = statistic.source else {
        return match output {
            Output::Page | Output::List | Output::Screen | Output::Csv => None,
            Output::Headline => Some(format!("<dt>{label}</dt>")),
            Output::Terminal => Some(format!("  {label}: ")),
            Output::Prometheus => Some(format!("\nwhitewater_{name}")),
            Output::Bencher => Some(format!("\"run/{name}\"")),
            Output::Json => Some(format!("\"{name}\":")),
            Output::Compare => Some(format!("\n  {label} ")),
        };
    };
    Some(match (output, point) {
        (Output::Screen, _) => return None,
        (Output::Headline, Point::Max) => "<dt>slowest</dt>".into(),
        (Output::Headline, _) => format!("<dt>{label}</dt>"),
        (Output::List, _) => format!(" {label} "),
        (Output::Page, _) => format!(">{label}</th>"),
        (Output::Terminal, _) => format!("  {label} "),
        (Output::Csv, _) => format!(",{name}_ns"),
        (Output::Prometheus, Point::Percentile(millionths)) => {
            format!("quantile=\"{}\"", f64::from(millionths) / 1e6)
        }
        (Output::Prometheus, _) => "quantile=\"1\"".into(),
        (Output::Bencher, _) => format!("/response/{name}\""),
        (Output::Json, _) => format!("\"{name}\":"),
        (Output::Compare, _) => format!("\n  response {label} "),
    })
}

#[test]
fn every_statistic_is_in_every_output_of_its_entry() {
    let root = tempfile::tempdir().unwrap();
    let folder = recorded_run(&root.path().join("run"));
    let mut found = 0;
    for statistic in STATISTICS {
        for output in statistic.outputs {
            let Some(expected) = expected_text(*output, statistic) else {
                continue;
            };
            let text = rendered(*output, &folder);
            assert!(text.contains(&expected), "{output:?} lacks {expected:?}:\n{text}");
            found += 1;
        }
    }
    assert!(found > 50, "{found}");
    let names: BTreeSet<&str> = STATISTICS.iter().map(|statistic| statistic.name).collect();
    assert_eq!(names.len(), STATISTICS.len(), "names are unique");
}

#[test]
fn outputs_do_not_blame_the_sample_for_what_an_older_record_lacks() {
    let root = tempfile::tempdir().unwrap();
    let folder = recorded_run(&root.path().join("run"));
    let mut load = folder.read_load().unwrap().unwrap();
    let get = load.operations.get_mut(&Operation::Get).unwrap();
    for percentiles in [&mut get.response, &mut get.service] {
        percentiles.as_mut().unwrap().p99 = None;
    }
    folder.write_load(&load).unwrap();
    let page = rendered(Output::Page, &folder);
    assert!(page.contains(">n/a</td>") && !page.contains("too few samples for this percentile"));
    let text = JudgedRun::of(&Run::read(&folder).unwrap()).document().text(Depth::Brief, ColorMode::Never);
    assert!(text.contains("  n/a  ") && !text.contains("too few samples"), "{text}");
}

#[test]
fn every_format_writes_the_run_or_says_what_is_missing() {
    let root = tempfile::tempdir().unwrap();
    let folder = recorded_run(&root.path().join("run"));
    let names: BTreeSet<&str> = FORMATS.iter().map(|format| format.name()).collect();
    assert_eq!(names.len(), FORMATS.len(), "names are unique");
    for format in FORMATS {
        assert!(!format.about().is_empty() && !format.about().ends_with('.'));
        let run = FinishedRun::read(folder.clone(), *format, &Selection::default()).unwrap();
        let mut text = Vec::new();
        let written = format.write(&run, &mut text);
        assert!(written.is_ok() && !text.is_empty(), "{format:?}");
    }
}
