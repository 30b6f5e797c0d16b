//! `chaos run --gallery`.

use std::error::Error;
use std::path::Path;

use edges::streams::print_coloured;
use hunt::gallery::GalleryJudgement;
use hunt::suite::PlannedRuns;
use record::{GALLERY_FILE, GALLERY_PAGE, GalleryCell, Outcome, OutputFile, REPORT_FILE, format, io_error};
use reports::document::{Cell, Column, Depth, Document, Fact, Place, Row, Section, Table, Tone};
use reports::row;
use serde::Serialize;

use super::run::RunArgs;
use super::{expectation, print_stderr, print_stdout, session};

#[derive(Serialize)]
struct JudgedCell {
    #[serde(flatten)]
    cell: GalleryCell,
    #[serde(flatten)]
    judgement: GalleryJudgement,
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
    let cells = Vec::from_iter(selected.iter().map(|one| {
        let (cell, judgement) = one.evaluate(&result.suite, &result.verdicts, &result.root, arguments.repeat);
        JudgedCell { cell, judgement }
    }));
    let as_expected = cells.iter().filter(|judged| judged.judgement.as_expected == Some(true)).count();
    let outcome = match result.outcome {
        Outcome::Error | Outcome::Interrupted => result.outcome,
        _ if as_expected == planned.len() => Outcome::Pass,
        _ => Outcome::Inconclusive,
    };
    let (scenarios, skipped) = (format::count(planned.len(), "scenario"), cells.len() - planned.len());
    let reason = format!("{as_expected} of {scenarios} ended as expected, {skipped} skipped");
    let mut document = expectation::document("Known problems of stores", outcome, &reason);
    document.kind = vec!["Gallery".to_owned(), result.suite.started_at.clone()];
    add_cells(&mut document, &cells, &result.root);
    let record = serde_json::json!({ "started_at": result.suite.started_at, "cells": cells });
    for (name, text) in [(GALLERY_FILE, format!("{record:#}")), (GALLERY_PAGE, document.page())] {
        let path = result.root.join(name);
        OutputFile::write(&path, text.as_bytes()).map_err(io_error("write", &path))?;
    }
    reports::index::link_back(&result.root);
    if arguments.json {
        for judged in &cells {
            print_stdout(serde_json::to_string(judged)? + "\n");
        }
    } else {
        document.next.push(Fact::code("page", result.root.join(GALLERY_PAGE).display()));
        print_coloured(document.text(Depth::Brief, arguments.show.color));
    }
    Ok(outcome)
}

/// Adds a row for each cell of the gallery in `root`, and to the page a section for each that has run.
fn add_cells(document: &mut Document, cells: &[JudgedCell], root: &Path) {
    document.about =
        "Each known problem was provoked, and again with the settings that prevent it, if there are any."
            .into();
    let found = cells.iter().find(|judged| judged.cell.found > 0);
    document
        .next
        .extend(found.map(|first| Fact::code("help", format!("chaos explain {}", first.cell.check))));
    let on_page = |title| Column::text(title).at(Depth::Page);
    let columns = [
        Column::text("scenario"),
        on_page("store"),
        Column::text("check"),
        on_page("expected"),
        Column::number("found in"),
        Column::number("after").at(Depth::Page),
        Column::text("result"),
    ];
    document.add(Section::new("gallery", "").table(Table::new(columns, cells.iter().map(JudgedCell::row))));
    let have_run = cells.iter().filter(|judged| judged.judgement.as_expected.is_some());
    document.sections.extend(have_run.map(|judged| judged.section(root)));
}

impl JudgedCell {
    fn row(&self) -> Row {
        let JudgedCell { cell, judgement } = self;
        let tone = if cell.documented.is_some() { Tone::Allowed } else { Tone::Bad };
        let result = match (judgement.as_expected, cell.verdict()) {
            (Some(true), Some(verdict)) => Cell::badge(tone, verdict).aside("as expected"),
            (Some(true), None) => Cell::badge(Tone::Good, "as expected"),
            (Some(false), _) => Cell::badge(Tone::Warning, "NOT AS EXPECTED")
                .aside(judgement.mismatch.clone().unwrap_or_default()),
            (None, _) => {
                Cell::badge(Tone::Neutral, "no result").aside(cell.missing.clone().unwrap_or_default())
            }
        };
        let settings = Vec::from_iter(cell.with.iter().map(|(name, value)| format!("{name}={value}")));
        row![
            Cell::from(&cell.scenario).link(judgement.as_expected.map(|_| format!("#{}", cell.scenario))),
            Cell::from(format!("{} {}", cell.store, cell.version.as_deref().unwrap_or_default()))
                .aside(settings.join(", ")),
            &cell.check,
            if cell.expected { "found" } else { "nothing found" },
            format!("{} of {}", cell.found, cell.runs),
            Cell::measured(cell.seconds, |seconds| format!("{seconds:.1} s")),
            result,
        ]
    }

    fn section(&self, root: &Path) -> Section {
        let (cell, tries) = (&self.cell, self.judgement.retries + 1);
        let found =
            cell.sentence.as_deref().or(cell.missing.as_deref()).unwrap_or("The problem was not found.");
        let report = Place::File(&root.join(GALLERY_PAGE)).link(&root.join(&cell.folder).join(REPORT_FILE));
        let facts = [
            Some(Fact::new("what happens", &cell.about)),
            Some(Fact::new("result", found)),
            (tries > 1).then(|| Fact::new("tries", format!("{tries}, because it depends on a race"))),
            cell.documented.as_ref().map(|passage| Fact::new("the manual allows", passage)),
            Some(Fact::code("repeat", format::command(&cell.command))),
            report.map(|url| Fact::new("run", Cell::from(&cell.folder).link(Some(url)))),
        ];
        Section::new(&cell.scenario, &cell.scenario).at(Depth::Page).facts(facts.into_iter().flatten())
    }
}

#[cfg(test)]
#[test]
fn a_gallery_names_stores_and_results_and_links_only_to_what_exists() {
    let root = tempfile::tempdir().unwrap();
    std::fs::create_dir(root.path().join("kept")).unwrap();
    std::fs::write(root.path().join("kept").join(REPORT_FILE), "").unwrap();
    let cells =
        [("kept", Some(true)), ("removed", Some(false)), ("skipped", None)].map(|(name, as_expected)| {
            let (scenario, folder, store) = (name.into(), name.into(), "redis".into());
            let cell = GalleryCell { scenario, folder, store, runs: 10, found: 9, ..GalleryCell::default() };
            JudgedCell { cell, judgement: GalleryJudgement { as_expected, ..GalleryJudgement::default() } }
        });
    let mut document = expectation::document("", Outcome::Inconclusive, "");
    add_cells(&mut document, &cells, root.path());
    let page = document.page();
    for text in ["redis", "9 of 10", "NOT AS EXPECTED", "\"./kept/report.html\"", "\"#removed\""] {
        assert!(page.contains(text), "{text}");
    }
    assert!(!page.contains("removed/report.html") && !page.contains("\"#skipped\""));
}
