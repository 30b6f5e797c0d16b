//! `chaos run --gallery`.

use std::error::Error;
use std::path::Path;

use hunt::suite::PlannedRuns;
use record::{GALLERY_FILE, GALLERY_PAGE, Gallery, GalleryCell, Outcome};
use reports::{GalleryJudgement, render_gallery};
use serde::Serialize;

use super::run::RunArgs;
use super::{print_stderr, print_stdout, session};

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
    let selected = hunt::gallery::select(arguments.store.named(), &arguments.scenarios)?;
    for one in &selected {
        if let Some(obstacle) = &one.obstacle {
            print_stderr(&format!("skipped: {}: {obstacle}", one.scenario.name.value));
        }
    }
    let possible = selected.iter().filter(|one| one.obstacle.is_none());
    let planned =
        Vec::from_iter(possible.map(|one| PlannedRuns::of_gallery(one, arguments.seed, arguments.repeat)));
    if planned.is_empty() {
        return Err("none of the stores is installed in a version that has the settings".into());
    }
    let result = session::run(arguments, &arguments.flags(), None, "gallery".to_owned(), &planned)?;
    let (cells, judgements): (_, Vec<_>) = selected
        .iter()
        .map(|one| one.evaluate(&result.suite, &result.verdicts, &result.root, arguments.repeat))
        .unzip();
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
