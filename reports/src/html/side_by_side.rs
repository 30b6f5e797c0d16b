//! The page of a benchmark, a sweep or a suite: a column for each store.

use std::cmp::Reverse;
use std::path::Path;

use maud::{Html, html};
use record::{Outcome, format};

use super::chart::{
    self,
    Column::{Number, Text},
};
use super::{banner_of, fold, notes, shell, tables, throughput_curves, tone_class, verdict};
use crate::side_by_side::{
    Column, Estimate, FaultRow, Figures, INTERVALS, Measured, SideBySide, answers, offered,
};
use crate::view::Tone;
use crate::view::cost::{LEGEND, LOST_WRITES, MEASURES, WITHOUT_WRITE};
use crate::view::logs::way_from;

/// More faults are only in CSV.
const FAULT_ROWS_MAX: usize = 200;
/// More runs that did not pass are only counted.
const FAILED_RUNS_MAX: usize = 10;
/// With more columns, a cell is narrow.
const WIDE_COLUMNS_MAX: usize = 3;
/// Longer settings are folded, so that the chart stays on the first screen.
const WIDE_CHARACTERS: usize = 130;
const NARROW_CHARACTERS: usize = 22;

/// Makes the links of a page at this path; without a path there are none.
#[derive(Clone, Copy)]
pub(super) struct RunLinks<'a>(pub(super) Option<&'a Path>);

impl RunLinks<'_> {
    pub(super) fn to(self, run: &Measured) -> Option<String> {
        Some(format::relative_url(&way_from(self.0?, &run.page())?))
    }

    fn around(self, run: &Measured, title: &str, content: &Html) -> Html {
        html! { @if let Some(url) = self.to(run) { a href=(url) title=(title) { (content) } } @else { span title=(title) { (content) } } }
    }

    /// A value that leads to its run, and its interval.
    fn figure(self, estimate: Option<Estimate<'_>>, what: &str) -> Html {
        html! {
            @if let Some(one) = estimate {
                (self.around(one.run, &one.basis(), &html! { strong { (one.value()) } })) " " (what)
                @if let Some(interval) = one.interval() { " " span.muted.nowrap.small { "(" (interval) ")" } }
            } @else { span.muted { "– " (what) } }
        }
    }
}

impl SideBySide {
    /// The page, for a file at this path. Without a path, it has no links.
    pub fn page(&self, path: Option<&Path>) -> String {
        page(self, path)
    }
}

fn page(all: &SideBySide, path: Option<&Path>) -> String {
    let (figures, links) = (Figures::of(all), RunLinks(path));
    let (answers, notes) = (answers(&figures), figures.notes());
    let body = html! {
        header.compact {
            h1 { (all.title()) }
            p.muted {
                "Measured by Whitewater, as the clients saw it."
                @if all.columns.iter().any(|column| column.label.store.starts_with("raft ")) { " “raft” is Whitewater’s own store, and not for production." }
                " " a href="#method" { "Method and machine" }
            }
        }
        // A benchmark, which has a method, begins with its answers.
        @if all.method.is_empty() { (failed_runs(all, links).unwrap_or_default()) }
        @if !answers.is_empty() {
            section.answers aria-label="Answers" {
                @for (question, lines) in &answers { div { h2 { (question) } ul { @for line in lines { li { (line) } } } } }
            }
        }
        section.overview {
            (matrix(&figures, links))
            (throughput_curves::figure(&figures, links).unwrap_or_default())
        }
        p.muted { (INTERVALS) " A figure leads to its run. " @if !figures.faults.is_empty() { (LEGEND) } }
        (notes::section("Notes", &notes::unnamed(&notes)))
        (costs(&figures, links))
        (speeds(&figures, links))
        (method(all))
    };
    shell::page(&all.title(), &body, "")
}

/// The gravest ending, and each run that did not pass, with its findings and its command. `None` if all have passed.
fn failed_runs(all: &SideBySide, links: RunLinks<'_>) -> Option<Html> {
    let runs = all.columns.iter().flat_map(|column| column.runs.iter().map(move |run| (column, run)));
    let mut failed = Vec::from_iter(runs.filter_map(|(column, run)| {
        let (outcome, headline) = run.verdict.as_ref()?;
        (*outcome != Outcome::Pass).then_some((*outcome, headline, column, run))
    }));
    failed.sort_by_key(|(outcome, ..)| Reverse(*outcome));
    let (_, gravest, ..) = *failed.first()?;
    let counts = all.columns.iter().filter_map(|column| {
        let same = column.verdicts().into_iter().find(|same| same.headline.word == gravest.word)?;
        Some(format!("{}: {same}", column.name))
    });
    let reason = Vec::from_iter(counts).join("; ");
    Some(html! {
        (banner_of(tone_class(gravest.tone), verdict::icon(gravest.tone), gravest.word, &reason))
        section #finding aria-label="Findings" {
            @for (_, headline, column, run) in failed.iter().take(FAILED_RUNS_MAX) {
                div.statement {
                    (tables::badge(tone_class(headline.tone), verdict::icon(headline.tone), headline.word))
                    " " strong { (verdict::with_code(&headline.reason)) }
                }
                @for other in &run.other_findings { div.statement { "Also: " (verdict::with_code(other)) } }
                @if let Some(manifest) = &run.conditions.manifest {
                    @let name = format!("{} on {}, seed {}", manifest.name, column.name, manifest.seed);
                    (verdict::repeat(&manifest.command))
                    p { (links.around(run, "The page of this run", &html! { (name) })) }
                }
            }
            @if failed.len() > FAILED_RUNS_MAX {
                p.muted { (format::count(failed.len() - FAILED_RUNS_MAX, "more run")) " did not pass." }
            }
        }
    })
}

/// What each store promises, whether that held, and the two numbers of each fault.
fn matrix(figures: &Figures<'_>, links: RunLinks<'_>) -> Html {
    let columns = figures.columns;
    let headings = Vec::from_iter(
        [Text("median (interval)")].into_iter().chain(columns.iter().map(|column| Text(&column.name))),
    );
    let has_verdicts =
        columns.iter().any(|column| !column.verdicts().is_empty() || !column.failures.is_empty());
    let rows = html! {
        @if columns.iter().any(|column| !column.label.settings.is_empty()) {
            tr { th scope="row" { "settings" } @for column in columns { td.promise { (settings(column, columns.len())) } } }
        }
        @if has_verdicts {
            tr { th scope="row" { "promises" } @for column in columns { td.promise { (promises(column)) } } }
            tr { th scope="row" { "did that hold?" } @for column in columns { td { (verdicts(column, links)) } } }
        }
        @if figures.speeds.iter().any(|speed| speed.peak.is_some()) {
            @let has_bound = figures.speeds.iter().any(|speed| speed.peak.is_some_and(|peak| peak.is_lower_bound));
            tr { th scope="row" { "highest throughput" @if has_bound { div.muted.small { "≥: limit not reached" } } } @for speed in &figures.speeds { td { (links.figure(speed.peak, "")) } } }
        }
        @for row in figures.faults.iter().take(FAULT_ROWS_MAX) { (fault_row(figures, row, links)) }
    };
    html! {
        (chart::table("stores", &headings, &rows))
        @if figures.faults.len() > FAULT_ROWS_MAX {
            p.muted { "The CSV has " (format::count(figures.faults.len() - FAULT_ROWS_MAX, "more fault")) "." }
        }
    }
}

fn fault_row(figures: &Figures<'_>, row: &FaultRow<'_>, links: RunLinks<'_>) -> Html {
    // With many columns, the words of a measure stand once.
    let is_narrow = figures.columns.len() > WIDE_COLUMNS_MAX;
    let (outage, lost) = if is_narrow {
        ("", "lost")
    } else {
        (MEASURES[WITHOUT_WRITE].heading, MEASURES[LOST_WRITES].heading)
    };
    html! {
        tr {
            th scope="row" { (figures.name_of(row)) @if is_narrow { div.muted.small { "time without a write" } } }
            @for cell in &row.cells {
                td.loses[cell[LOST_WRITES].is_some_and(|lost| lost.high > 0.0)] {
                    div { (links.figure(cell[WITHOUT_WRITE], outage)) }
                    div { (links.figure(cell[LOST_WRITES], lost)) }
                }
            }
        }
    }
}

fn settings(column: &Column, columns: usize) -> Html {
    let (all, count) = (column.label.settings.join(", "), column.label.settings.len());
    let room = if columns > WIDE_COLUMNS_MAX { NARROW_CHARACTERS } else { WIDE_CHARACTERS };
    html! {
        @if count == 0 { "the defaults" }
        @else if all.len() <= room { (all) }
        @else { details { summary { (count) " changed" } (all) } }
    }
}

fn promises(column: &Column) -> Html {
    html! {
        @if let Some(promises) = column.promises() {
            (promises.holds)
            @if format::is_link(&promises.source) { " (" a href=(promises.source) rel="noreferrer" { "manual" } ")" }
            @if !promises.allows.is_empty() {
                details { summary { strong { "with " (format::count(promises.allows.len(), "exception")) } } ul { @for one in &promises.allows { li { (one) } } } }
            }
        } @else { "–" }
    }
}

fn verdicts(column: &Column, links: RunLinks<'_>) -> Html {
    let verdicts = column.verdicts();
    // The passes matter only if there is nothing else.
    let shown = verdicts.iter().filter(|same| same.headline.tone != Tone::Good || verdicts.len() == 1);
    html! {
        @for same in shown {
            @let tone = same.headline.tone;
            @let (icon, answer) = match tone {
                Tone::Good => ("✓", "yes"),
                Tone::Allowed => ("!", "with an exception"),
                // The promises are about safety, which a missed deadline does not break.
                Tone::Bad if same.outcome == Outcome::Liveness => ("✗", "did not recover"),
                Tone::Bad => ("✗", "did not hold"),
                Tone::Warning | Tone::Neutral => ("?", "unknown"),
            };
            @let text = if tone == Tone::Good { format::count(same.count, "run") } else { same.to_string() };
            div { (tables::badge(tone_class(tone), icon, answer)) " " (links.around(same.first, &same.headline.reason, &html! { span.small { (text) } })) }
        }
        @if !column.failures.is_empty() { div { (tables::badge("warning", "?", "incomplete")) " " span.small { "see below" } } }
    }
}

/// All measures of each fault.
pub(super) fn costs(figures: &Figures<'_>, links: RunLinks<'_>) -> Html {
    let measures = MEASURES.iter().map(|measure| Text(measure.heading));
    let headings = Vec::from_iter([Text("fault"), Text("store")].into_iter().chain(measures));
    html! {
        @if !figures.faults.is_empty() {
            section #costs {
                h2 { "What each fault cost" }
                (chart::table("data", &headings, &html! {
                    @for row in figures.faults.iter().take(FAULT_ROWS_MAX) {
                        @for (column, cell) in figures.columns.iter().zip(&row.cells) {
                            tr {
                                td.text { (figures.name_of(row)) } td.text { (column.name) }
                                @for estimate in cell { td { (links.figure(*estimate, "")) } }
                            }
                        }
                    }
                }))
            }
        }
    }
}

fn speeds(figures: &Figures<'_>, links: RunLinks<'_>) -> Html {
    let headings = [Text("store"), Number("offered"), Text("throughput"), Text("p50"), Text("p99")];
    let rows = html! {
        @for (column, speed) in figures.columns.iter().zip(&figures.speeds) {
            @for point in &speed.points {
                tr {
                    td.text { (column.name) } td.number { (offered(point.offered)) } td { (links.figure(Some(point.throughput), "")) }
                    td { @if point.has_kept_up { (links.figure(point.p50, "")) } @else { "fell behind" } }
                    td { (links.figure(point.p99, "")) }
                }
            }
        }
    };
    let has_rows = figures.speeds.iter().any(|speed| !speed.points.is_empty());
    html! { @if has_rows { section #rates { h2 { "Latency at each rate" } (chart::table("data", &headings, &rows)) } } }
}

fn method(all: &SideBySide) -> Html {
    let runs = all.columns.iter().flat_map(|column| &column.runs);
    let mut manifests = runs.filter_map(|run| run.conditions.manifest.as_ref());
    let syncs = manifests.clone().filter_map(|manifest| Some(manifest.machine.fsync_p50? as f64));
    let sync = record::statistics::median(&Vec::from_iter(syncs));
    let machine = manifests.next_back().map(|manifest| {
        let machine = &manifest.machine;
        let facts = [
            machine.cpu.clone(),
            machine.cores.map(|cores| format::count(cores, "core")),
            machine.memory_bytes.map(format::bytes),
            machine.os.clone(),
            sync.map(|median| format!("median fdatasync {}", format::duration(median as record::Nanos))),
        ];
        let nodes = if machine.hosts.is_empty() {
            ""
        } else {
            " The nodes ran on other hosts, which each run names."
        };
        format!("The machine: {}.{nodes}", Vec::from_iter(facts.into_iter().flatten()).join(", "))
    });
    let command = html! { pre.command { code { (format::command(&all.command)) } } };
    html! {
        section #method {
            h2 { "Method" }
            ul { @for sentence in all.method.iter().chain(&machine) { li { (sentence) } } }
            @if !all.command.is_empty() { (fold::section("command", "Command", "", &command)) }
        }
    }
}
