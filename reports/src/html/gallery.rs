//! The page of a gallery.

use maud::{Html, html};
use record::{Gallery, GalleryCell, REPORT_FILE, format};
use serde::Serialize;

use super::chart::{
    self,
    Column::{Number, Text},
};
use super::{shell, tables};

/// How the whole verdicts of a cell compare with the expected ones.
#[derive(Debug, Default, Serialize)]
pub struct GalleryJudgement {
    /// Whether the verdicts are as expected; `None` without runs.
    pub as_expected: Option<bool>,
    /// The first verdict that is neither the problem nor its absence, and the expected one.
    pub mismatch: Option<String>,
    /// Runs that were added because the problem had not occurred.
    pub retries: u32,
}

/// Renders the page, with relative links to the reports of the runs.
pub fn render_gallery(gallery: &Gallery, judgements: &[GalleryJudgement]) -> String {
    let cells = || gallery.cells.iter().zip(judgements);
    let body = html! {
        header {
            p.kind { "Gallery" }
            h1 { "What is known about stores, and whether it showed" }
            p.about { "Each known problem was provoked, and again with the settings that prevent it, if there are any." }
        }
        section id="gallery" {
            (chart::table("data", &[
                Text("store"), Text("settings"), Text("what happens"), Text("expected"), Text("result"), Number("found in"), Number("after"),
            ], &html! {
                @for (cell, judgement) in cells() { (row(cell, judgement)) }
            }))
            p.muted { "Started " (gallery.started_at) "." }
        }
        @for (cell, judgement) in cells().filter(|(_, judgement)| judgement.as_expected.is_some()) { (detail(cell, judgement)) }
    };
    shell::page("Gallery", &body, "")
}

fn row(cell: &GalleryCell, judgement: &GalleryJudgement) -> Html {
    let expected = if cell.expected { "found" } else { "nothing found" };
    html! {
        tr {
            td { (cell.store) " " (cell.version.as_deref().unwrap_or_default()) }
            td { (settings(cell)) }
            td { a href=(format!("#{}", cell.scenario)) { (cell.about) } }
            td { (expected) }
            td {
                @match judgement.as_expected {
                    Some(true) if cell.found > 0 && cell.documented.is_some() => (tables::badge("allowed", "!", "allowed anomaly")),
                    Some(true) if cell.found > 0 => (tables::badge("bad", "✗", cell.verdict().unwrap_or_default())),
                    Some(true) => (tables::badge("good", "✓", "as expected")),
                    Some(false) => (tables::badge("warning", "?", "not as expected")),
                    None => (tables::badge("neutral", "–", cell.missing.as_deref().unwrap_or("no result"))),
                }
            }
            td.number { (cell.found) " of " (cell.runs) }
            td.number { (cell.seconds.map(|seconds| format!("{seconds:.1} s")).unwrap_or_default()) }
        }
    }
}

fn settings(cell: &GalleryCell) -> String {
    let settings: Vec<String> = cell.with.iter().map(|(name, value)| format!("{name}: {value}")).collect();
    match settings[..] {
        [] => "defaults".to_owned(),
        _ => settings.join(", "),
    }
}

fn detail(cell: &GalleryCell, judgement: &GalleryJudgement) -> Html {
    html! {
        section id=(cell.scenario) {
            h2 { (cell.scenario) }
            @if let Some(mismatch) = &judgement.mismatch { p { "Not as expected: " (mismatch) "." } }
            p { (cell.sentence.as_deref().or(cell.missing.as_deref()).unwrap_or("The problem was not found.")) }
            @if judgement.retries > 0 { p { "It depends on a race, and was tried " (judgement.retries + 1) " times." } }
            @if let Some(documented) = &cell.documented {
                p { "The documentation of " (cell.store) " allows this: " (documented) "." }
            }
            p { "Repeat it: " code { (format::command(&cell.command)) } }
            p { a href=(format!("{}/{REPORT_FILE}", cell.folder)) { "report of the run" } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_names_stores_settings_and_results() {
        let found = GalleryCell {
            scenario: "redis-failover".into(),
            store: "redis".into(),
            version: Some("7.0.15".into()),
            check: "lost_writes".into(),
            expected: true,
            runs: 10,
            found: 10,
            seconds: Some(12.34),
            sentence: Some("3 <of> 4 writes are lost".into()),
            folder: "redis-failover/1".into(),
            ..GalleryCell::default()
        };
        let missing =
            GalleryCell { missing: Some("apt-get install valkey-server".into()), ..GalleryCell::default() };
        let page = render_gallery(
            &Gallery { started_at: "2026-01-02T03:04:05Z".into(), cells: vec![found, missing] },
            &[Some(true), None].map(|as_expected| GalleryJudgement { as_expected, ..Default::default() }),
        );
        for text in [
            "redis 7.0.15",
            "10 of 10",
            "12.3 s",
            "3 &lt;of&gt; 4 writes",
            "redis-failover/1/report.html",
            "apt-get install valkey-server",
        ] {
            assert!(page.contains(text), "{text}");
        }
    }
}
