//! Export formats, as seen by users and by authors of formats.

#[path = "../examples/own_format.rs"]
#[allow(dead_code, unreachable_pub)]
mod own_format;

use record::{FaultRuns, Outcome, Recoveries, ScenarioRuns, Suite, SuiteRun};
use reports::formats::{FORMATS, FinishedRun, Format, Selection};
use serde_json::{Value, json};

use crate::common::fixture;
use crate::several::output_of;
use crate::summary::without_padding;
use own_format::Gnuplot;

#[test]
fn a_custom_format_writes_a_recorded_run() {
    let run = FinishedRun::read(fixture("load"), &Gnuplot, &Selection::default()).unwrap();
    let mut text = Vec::new();
    Gnuplot.write(&run, &mut text).unwrap();
    let text = String::from_utf8(text).unwrap();
    let intervals = &run.load().unwrap().intervals;
    let lines: Vec<Vec<&str>> = text.lines().map(|line| line.split(' ').collect()).collect();
    assert_eq!(lines.len(), intervals.len() + 1);
    let p50 = lines[0].iter().position(|label| *label == "p50").unwrap() - 1;
    for (line, interval) in lines[1..].iter().zip(intervals) {
        assert_eq!(line.len(), lines[0].len() - 1, "{text}");
        let expected = interval.latency.p50.map(|nanos| nanos as f64 / 1e6);
        assert_eq!(line[p50].parse().ok().filter(|ms: &f64| !ms.is_nan()), expected);
    }
}

#[test]
fn export_supports_every_format_and_the_help_and_the_manual_list_it() {
    let (run, manual) = (fixture("chaos-violation"), include_str!("../../chaos/docs/reports.md"));
    let help = output_of(run.path(), "export --help");
    for format in FORMATS {
        let name = format.name();
        assert!(help.contains(&format!("- {name}:")) && manual.contains(&format!("`{name}`")), "{name}");
        if !format.has_histograms() && name != "bmf" {
            assert_ne!(output_of(run.path(), &format!("export . -f {name}")), "");
        }
    }
}

#[test]
fn the_json_export_has_the_whole_load() {
    let run = fixture("by-hand");
    let document: Value = serde_json::from_str(&output_of(run.path(), "export . -f json")).unwrap();
    assert_eq!(document["load"], json!(run.read_load().unwrap()));
}

#[test]
fn a_suite_is_shown_scenario_by_scenario() {
    let dir = tempfile::tempdir().unwrap();
    let run = |number| SuiteRun {
        folder: format!("leader-kill/{number}").into(),
        scenario: "leader-kill".to_owned(),
        number,
        seed: 1,
        command: Vec::new(),
        took: 1,
        outcome: Outcome::Pass,
        reason: "All held.".to_owned(),
        findings: Vec::new(),
        measured: None,
    };
    let suite = Suite {
        planned: 3,
        runs: vec![run(1), run(2)],
        scenarios: vec![
            ScenarioRuns {
                scenario: "leader-kill".into(),
                outcomes: [(Outcome::Pass, 2)].into(),
                faults: vec![FaultRuns {
                    fault: "kill leader at 5s for 2s".into(),
                    recovery: Recoveries::default(),
                }],
                ..ScenarioRuns::default()
            },
            ScenarioRuns { scenario: "pause".into(), ..ScenarioRuns::default() },
        ],
        ..Suite::default()
    };
    suite.write(dir.path()).unwrap();
    let text = without_padding(&output_of(dir.path(), "show ."));
    for part in ["1 run missing", "\nleader-kill 2 of 2\n", "leader-kill: kill leader at 5s"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    assert_eq!(serde_json::from_str::<Suite>(&output_of(dir.path(), "show --json .")).unwrap(), suite);
}
