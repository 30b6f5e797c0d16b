//! `chaos run --gallery`.

use std::error::Error;
use std::path::Path;

use reports::record::{GALLERY_FILE, GALLERY_PAGE, Gallery, Outcome, RunFolder};
use reports::render_gallery;

use super::run::{RunArgs, planned_runs};
use super::selection::{ScenarioSource, SelectedScenario};
use super::session::{self, PlannedRuns, SessionResult};
use super::{print_stderr, print_stdout};
use crate::gallery::{ENTRIES, Entry, GalleryRun};
use crate::scenario::ScenarioSpec;

/// An entry with its parsed scenario and the version of the installed store.
struct Selected {
    entry: &'static Entry,
    scenario: ScenarioSpec,
    version: Option<String>,
    /// Why it cannot run.
    obstacle: Option<String>,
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
    let possible = selected.iter().filter(|one| one.obstacle.is_none());
    let planned: Vec<PlannedRuns> = possible.map(|one| plan(arguments, one)).collect();
    if planned.is_empty() {
        return Err("none of the stores is installed in a version that has the settings".into());
    }
    let result = session::run(arguments, None, "gallery".to_owned(), planned)?;
    let gallery = evaluate(&selected, &result);
    write(&gallery, &result.root)?;
    print(arguments, &gallery, &result.root)?;
    let mut cells = selected.iter().zip(&gallery.cells);
    let as_expected = cells.all(|(one, cell)| one.obstacle.is_some() || cell.is_as_expected() == Some(true));
    Ok(match result.outcome {
        Outcome::Error | Outcome::Interrupted => result.outcome,
        _ if as_expected => Outcome::Pass,
        _ => Outcome::Inconclusive,
    })
}

fn select(arguments: &RunArgs) -> Result<Vec<Selected>, Box<dyn Error>> {
    let mut selected = Vec::new();
    for entry in ENTRIES {
        let scenario = entry.scenario()?;
        let store = &scenario.cluster.target;
        if arguments
            .store
            .target
            .as_ref()
            .is_none_or(|wanted| *wanted == store.value)
        {
            let version = store.version();
            selected.push(Selected {
                entry,
                obstacle: entry.obstacle(&scenario, version.as_deref()),
                version,
                scenario,
            });
        }
    }
    match (selected.is_empty(), &arguments.store.target) {
        (true, Some(store)) => Err(format!("the gallery has nothing about {store}").into()),
        _ => Ok(selected),
    }
}

fn plan(arguments: &RunArgs, one: &Selected) -> PlannedRuns {
    let source = ScenarioSource::BuiltIn(&one.entry.included);
    let selected = SelectedScenario {
        label: one.scenario.name.value.clone(),
        demands: source.demands(),
        source,
        scenario: one.scenario.clone(),
    };
    planned_runs(arguments, selected)
}

fn evaluate(selected: &[Selected], result: &SessionResult) -> Gallery {
    let cells = selected.iter().map(|one| {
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
        one.entry.evaluate(&one.scenario, one.version.clone(), &runs)
    });
    Gallery {
        started_at: result.suite.started_at.clone(),
        cells: cells.collect(),
    }
}

fn write(gallery: &Gallery, folder: &Path) -> Result<(), Box<dyn Error>> {
    for (name, text) in [
        (GALLERY_FILE, serde_json::to_string_pretty(gallery)?),
        (GALLERY_PAGE, render_gallery(gallery)),
    ] {
        let path = folder.join(name);
        std::fs::write(&path, text).map_err(|error| format!("cannot write {}: {error}", path.display()))?;
    }
    Ok(())
}

fn print(arguments: &RunArgs, gallery: &Gallery, folder: &Path) -> std::io::Result<()> {
    let mut text = String::new();
    for cell in &gallery.cells {
        if arguments.json {
            text += &format!("{}\n", serde_json::to_string(cell)?);
            continue;
        }
        let result = match cell.is_as_expected() {
            None => cell.missing.clone().unwrap_or_default(),
            Some(as_expected) => {
                let expected = if as_expected {
                    "as expected"
                } else {
                    "NOT AS EXPECTED"
                };
                let runs = reports::count(cell.runs, "run");
                let word = cell
                    .verdict()
                    .map_or_else(|| "found".to_owned(), str::to_uppercase);
                format!("{word} in {} of {runs}, {expected}", cell.found)
            }
        };
        text += &format!("{:<29} {:<19} {result}\n", cell.scenario, cell.check);
    }
    if !arguments.json {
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
        let Command::Run(arguments) = Cli::try_parse_from(["chaos", "run", "--gallery"])
            .unwrap()
            .command
        else {
            panic!("another command")
        };
        for entry in ENTRIES {
            let one = Selected {
                entry,
                scenario: entry.scenario().unwrap(),
                version: None,
                obstacle: None,
            };
            let argument = plan(&arguments, &one).selected.source.to_string();
            let (selected, errors) = select_scenarios(&[argument.into()], &Conditions::default());
            assert!(errors.is_empty(), "{errors:?}");
            assert_eq!(selected[0].source.text(), entry.included.text);
        }
    }
}
