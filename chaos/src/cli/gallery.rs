//! `chaos run --gallery`.

use std::error::Error;
use std::path::Path;

use hunt::controls::Signature;
use hunt::gallery::{ENTRIES, Entry, GalleryRun};
use record::{GALLERY_FILE, GALLERY_PAGE, Gallery, GalleryCell, Outcome, RunFolder};
use reports::{GalleryJudgement, render_gallery};
use runner::Finished;
use scenario::Scenario;
use serde::Serialize;

use super::run::{RunArgs, planned_runs};
use super::selection::{ScenarioSource, SelectedScenario};
use super::session::{self, PlannedRuns, SessionResult};
use super::{print_stderr, print_stdout};

/// An entry with its parsed scenario and the version of the installed store.
struct Selected {
    entry: &'static Entry,
    scenario: Scenario,
    version: Option<String>,
    /// Why the entry cannot run.
    obstacle: Option<String>,
}

/// A cell in JSON.
#[derive(Serialize)]
struct JudgedCell<'a> {
    #[serde(flatten)]
    cell: &'a GalleryCell,
    #[serde(flatten)]
    judgement: &'a GalleryJudgement,
}

/// Runs the gallery, of one store if `--target` names it, and writes its page. The outcome is a pass if every result is the expected
/// one, and inconclusive otherwise: a known problem that does not show says nothing about the store.
pub(super) fn run(arguments: &RunArgs) -> Result<Outcome, Box<dyn Error>> {
    let selected = select(arguments)?;
    for one in &selected {
        if let Some(obstacle) = &one.obstacle {
            print_stderr(&format!("skipped: {}: {obstacle}", one.scenario.name.value));
        }
    }
    let possible: Vec<&Selected> = selected.iter().filter(|one| one.obstacle.is_none()).collect();
    let planned: Vec<PlannedRuns> = possible.iter().map(|one| plan(arguments, one)).collect();
    if planned.is_empty() {
        return Err("none of the stores is installed in a version that has the settings".into());
    }
    let retry =
        |index: usize, tries, last: &Finished| is_tried_again(arguments, possible[index], tries, last);
    let result = session::run_with_retries(arguments, None, "gallery".to_owned(), planned, &retry)?;
    let (cells, judgements): (_, Vec<_>) =
        selected.iter().map(|one| evaluate(arguments, one, &result)).unzip();
    let started_at = result.suite.started_at.clone();
    let gallery = Gallery { started_at, cells };
    write(&gallery, &judgements, &result.root)?;
    print(arguments, &judged(&gallery, &judgements), &result.root)?;
    let mut cells = selected.iter().zip(&judgements);
    let as_expected =
        cells.all(|(one, judgement)| one.obstacle.is_some() || judgement.as_expected == Some(true));
    Ok(match result.outcome {
        Outcome::Error | Outcome::Interrupted => result.outcome,
        _ if as_expected => Outcome::Pass,
        _ => Outcome::Inconclusive,
    })
}

/// An error message for each named scenario that the gallery would not run.
pub(super) fn name_errors(arguments: &RunArgs) -> Vec<String> {
    let entries = ENTRIES
        .iter()
        .filter(|entry| entry.scenario().is_ok_and(|scenario| has_target(arguments, &scenario)));
    let names: Vec<&str> = entries.map(|entry| entry.included.name).collect();
    let unknown =
        arguments.scenarios.iter().filter(|given| !names.iter().any(|name| given.as_os_str() == *name));
    unknown
        .map(|given| {
            format!(
                "error: `{}` is not among the scenarios of this gallery ({}); run it without --gallery",
                given.display(),
                names.join(", ")
            )
        })
        .collect()
}

fn has_target(arguments: &RunArgs, scenario: &Scenario) -> bool {
    let wanted = arguments.store.named();
    wanted.is_none_or(|wanted| *wanted == scenario.cluster.target.value)
}

fn select(arguments: &RunArgs) -> Result<Vec<Selected>, Box<dyn Error>> {
    let mut selected = Vec::new();
    for entry in ENTRIES {
        let scenario = entry.scenario()?;
        let is_named =
            arguments.scenarios.is_empty() || arguments.scenarios.contains(&entry.included.name.into());
        if is_named && has_target(arguments, &scenario) {
            let version = scenario.cluster.target.version();
            selected.push(Selected {
                entry,
                obstacle: entry.obstacle(&scenario, version.as_deref()),
                version,
                scenario,
            });
        }
    }
    match (selected.is_empty(), arguments.store.named()) {
        (true, Some(store)) => Err(format!("the gallery has nothing about {store}").into()),
        _ => Ok(selected),
    }
}

fn plan(arguments: &RunArgs, one: &Selected) -> PlannedRuns {
    let source = ScenarioSource::BuiltIn(&one.entry.included);
    let selected =
        SelectedScenario { label: one.scenario.name.value.clone(), source, scenario: one.scenario.clone() };
    PlannedRuns {
        expects_missed_deadline: one.entry.expects_missed_deadline(one.version.as_deref()),
        ..planned_runs(arguments, selected)
    }
}

/// Whether another try is due. `--repeat` measures how often a problem shows, so it gets none.
fn is_tried_again(arguments: &RunArgs, one: &Selected, tries: u64, last: &Finished) -> bool {
    let seen = Signature::of(last.verdict(), &last.folder.read_anomalies().unwrap_or_default());
    arguments.repeat == 1 && one.entry.is_tried_again(one.version.as_deref(), tries, &seen)
}

fn evaluate(arguments: &RunArgs, one: &Selected, result: &SessionResult) -> (GalleryCell, GalleryJudgement) {
    let runs = result.suite.runs.iter().zip(&result.verdicts);
    let runs = runs.filter(|(run, _)| run.scenario == one.scenario.name.value);
    let runs = runs.map(|(run, verdict)| GalleryRun {
        verdict,
        anomalies: (RunFolder::open(result.root.join(&run.folder)))
            .and_then(|folder| folder.read_anomalies())
            .unwrap_or_default(),
        command: &run.command,
        folder: run.folder.display().to_string(),
    });
    let runs: Vec<GalleryRun<'_>> = runs.collect();
    let seen: Vec<Signature> = runs.iter().map(|run| Signature::of(run.verdict, &run.anomalies)).collect();
    (
        one.entry.evaluate(&one.scenario, one.version.clone(), &runs),
        one.entry.judge(one.version.as_deref(), &seen, arguments.repeat),
    )
}

fn judged<'a>(gallery: &'a Gallery, judgements: &'a [GalleryJudgement]) -> Vec<JudgedCell<'a>> {
    let cells = gallery.cells.iter().zip(judgements);
    cells.map(|(cell, judgement)| JudgedCell { cell, judgement }).collect()
}

fn write(gallery: &Gallery, judgements: &[GalleryJudgement], folder: &Path) -> Result<(), Box<dyn Error>> {
    let document =
        serde_json::json!({ "started_at": gallery.started_at, "cells": judged(gallery, judgements) });
    for (name, text) in [
        (GALLERY_FILE, serde_json::to_string_pretty(&document)?),
        (GALLERY_PAGE, render_gallery(gallery, judgements)),
    ] {
        let path = folder.join(name);
        std::fs::write(&path, text).map_err(|error| format!("cannot write {}: {error}", path.display()))?;
    }
    Ok(())
}

fn print(arguments: &RunArgs, cells: &[JudgedCell<'_>], folder: &Path) -> std::io::Result<()> {
    let mut text = String::new();
    let names = cells.iter().map(|judged| judged.cell.scenario.len());
    let width = names.max().unwrap_or(0);
    for judged @ JudgedCell { cell, judgement } in cells {
        if arguments.json {
            text += &format!("{}\n", serde_json::to_string(judged)?);
            continue;
        }
        let result = match (judgement.as_expected, &judgement.mismatch) {
            (None, _) => cell.missing.clone().unwrap_or_default(),
            (_, Some(mismatch)) => format!("NOT AS EXPECTED: {mismatch}"),
            (Some(as_expected), None) => {
                let expected = if as_expected { "as expected" } else { "NOT AS EXPECTED" };
                let runs = match judgement.retries {
                    0 => record::format::count(cell.runs, "run"),
                    retries => format!("{} tries", retries + 1),
                };
                let word = cell.verdict().map_or_else(|| "found".to_owned(), str::to_uppercase);
                format!("{word} in {} of {runs}, {expected}", cell.found)
            }
        };
        text += &format!("{:<width$} {:<19} {result}\n", cell.scenario, cell.check);
    }
    if !arguments.json {
        if let Some(first) = cells.iter().find(|judged| judged.cell.found > 0) {
            text += &format!("help: chaos explain {}, or any other check above\n", first.cell.check);
        }
        text += &format!("page: {}\n", folder.join(GALLERY_PAGE).display());
    }
    print_stdout(text);
    Ok(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use clap::Parser;

    use super::super::selection::{Conditions, select_scenarios};
    use super::super::{Cli, Command};
    use super::*;

    #[test]
    fn each_scenario_can_be_repeated_by_its_name() {
        let Command::Run(arguments) = Cli::try_parse_from(["chaos", "run", "--gallery"]).unwrap().command
        else {
            panic!("another command")
        };
        // This executable has no tracer to admit the others with.
        for entry in ENTRIES.iter().filter(|entry| !entry.scenario().unwrap().needs_tracer()) {
            let one = Selected { entry, scenario: entry.scenario().unwrap(), version: None, obstacle: None };
            let argument = plan(&arguments, &one).selected.source.to_string();
            let (selected, errors) = select_scenarios(&[argument.into()], &Conditions::default());
            assert!(errors.is_empty(), "{errors:?}");
            assert_eq!(selected[0].source.text(), entry.included.text);
        }
    }
}
