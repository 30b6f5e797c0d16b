//! The index page: all runs, trends by scenario and store, and benchmarks.

use std::collections::BTreeMap;
use std::path::Path;

use maud::{Html, html};
use record::{Label, RunKind, format};

use super::axis::px;
use super::document::{class, section};
use super::shell;
use crate::document::{Cell, Column, Fact, Row, Section, Table, Tone};
use crate::index::{Benchmark, Index, IndexedHunt, IndexedRun, mutants};
use crate::row;
use crate::view::hunt as view;

const SCRIPT: &str = include_str!("script/index.js");

/// Maximum number of runs in a trend, the newest ones.
const TREND_MAX: usize = 40;
/// Width and height of a trend chart.
const CELL: (f64, f64) = (240.0, 30.0);
/// The height of a trend chart stands for at least this share of its highest value, so that noise does not fill it.
const SPAN_MIN: f64 = 0.2;

/// Renders the index page, with relative links to the pages of the runs.
pub(crate) fn index_page(index: &Index, all_hunts: &[IndexedHunt], name: &str) -> String {
    let notes = Section::new("notes", "Read this first").notes(index.notes.clone());
    let mut sections = vec![notes, hunts(all_hunts), pages(index), trends(&index.runs), runs(&index.runs)];
    sections.extend(index.mutants.iter().flat_map(mutants::sections));
    sections.push(benchmarks(&index.benchmarks, index.criterion_report.as_deref()));
    let body = html! {
        header {
            p.kind { "Runs" }
            h1 { (name) }
            p.about {
                (format::plural(index.runs.len() as u64, "run"))
                @if !index.runs.is_empty() { " (" (result_counts(&index.runs)) ")" }
                @if !all_hunts.is_empty() { " and " (format::plural(all_hunts.len() as u64, "hunt")) }
                ". Most runs put a replicated key-value store under load. Chaos \
                 runs can also inject faults, such as dead nodes and broken links, and check whether the store keeps its guarantees. The \
                 report of a run explains its result."
            }
        }
        @for one in &sections { (section(one)) }
    };
    shell::page(&format!("Runs: {name}"), &body, SCRIPT)
}

fn hunts(hunts: &[IndexedHunt]) -> Section {
    let (texts, numbers) = (["hunt", "result", "started"], ["time", "runs", "findings", "situations"]);
    let columns = texts.map(Column::text).into_iter().chain(numbers.map(Column::number));
    let rows = hunts.iter().map(|IndexedHunt { page, hunt, .. }| {
        let headline = view::headline(hunt);
        let shards = view::counted_shards(hunt).map(|shards| format!("merged from {shards} shards"));
        row![
            Cell::from(view::name(hunt, &hunt.label().to_string()))
                .link(page.as_deref().map(format::relative_url))
                .aside(shards.unwrap_or_default()),
            Cell::badge(headline.tone, headline.word),
            &hunt.started_at,
            format::duration(hunt.duration),
            format::grouped(hunt.counts.runs()),
            view::findings(hunt).len().to_string(),
            view::situations(hunt),
        ]
    });
    Section::new("hunts", "Hunts, newest first").table(Table::new(columns, rows))
}

fn pages(index: &Index) -> Section {
    let tones = [Tone::Good, Tone::Allowed, Tone::Warning, Tone::Bad, Tone::Neutral];
    let rows = index.pages.iter().map(|page| {
        let tone = tones.into_iter().find(|tone| class(*tone) == page.class);
        row![
            Cell::from(page.path.display().to_string()).link(Some(format::relative_url(&page.path))),
            page.kind,
            &page.subject,
            tone.map_or_else(Cell::default, |tone| Cell::badge(tone, &page.word)),
        ]
    });
    let columns = ["page", "kind", "about", "result"].map(Column::text);
    Section::new("pages", "Pages about several runs").table(Table::new(columns, rows))
}

/// The name of a store, with its settings below.
fn store(label: Option<&Label>) -> Html {
    html! {
        @if let Some(label) = label {
            (label.store)
            @if !label.settings.is_empty() { " " div.muted { (label.settings.join(", ")) } }
        } @else { "–" }
    }
}

fn runs(runs: &[IndexedRun]) -> Section {
    let filter = html! {
        @if !runs.is_empty() {
            p hidden { label { "Filter " input #filter type="search" placeholder="name, store, commit, seed=7 …"; } " " span #found.muted {} }
        }
    };
    let texts = ["run", "store", "result", "commit"].map(Column::text);
    let numbers = ["started", "seed", "ok/s", "p99", "without a write", "writes lost"].map(Column::number);
    let table = Table::new(texts.into_iter().chain(numbers), runs.iter().map(run_row));
    let legend = runs.iter().any(|run| run.cost.is_some()).then_some(
        "Without a write, writes lost: the longest time of any fault, and the losses of all. A write that was lost does not end the time without a \
         write. ≥: it may be longer. –: not measured.",
    );
    Section::new("runs", "All runs, newest first").drawing(filter).table(table).remarks(legend)
}

fn run_row(run: &IndexedRun) -> Row {
    let manifest = &run.manifest;
    let commit = manifest.commit.as_deref().unwrap_or("–");
    let short: String = commit.chars().take(10).collect();
    let kind = match manifest.kind {
        RunKind::Load => "load",
        RunKind::Chaos => "chaos",
    };
    let words = format!(
        "{} {} seed={} {} {kind} {commit} {} {}",
        manifest.name,
        run.label.as_ref().map(Label::to_string).unwrap_or_default(),
        manifest.seed,
        run.word,
        manifest.started_at,
        run.folder.display()
    );
    let cost = |measure: usize| Cell::measured(run.cost.as_ref(), |cost| cost[measure].clone());
    let row = row![
        Cell::from(&manifest.name).link(run.page.as_deref().map(format::relative_url)),
        Cell::default().drawn(store(run.label.as_ref())),
        Cell::badge(run.tone, &run.word),
        Cell::code(short),
        &manifest.started_at,
        manifest.seed.to_string(),
        Cell::measured(run.ok_rate, format::rate),
        Cell::measured(run.p99, format::duration),
        cost(0),
        cost(1),
    ];
    Row { words: Some(words.to_lowercase()), ..row }
}

/// Trends of each scenario or load on each store, from the oldest run to the newest.
fn trends(runs: &[IndexedRun]) -> Section {
    let mut by_name: BTreeMap<(&str, Option<&Label>, &str), Vec<&IndexedRun>> = BTreeMap::new();
    for run in runs {
        let of_name =
            by_name.entry((run.manifest.name.as_str(), run.label.as_ref(), run.demand.as_str())).or_default();
        if of_name.len() < TREND_MAX {
            of_name.push(run);
        }
    }
    for of_name in by_name.values_mut() {
        of_name.reverse();
    }
    by_name.retain(|_, of_name| of_name.len() > 1);
    let drawn = |drawing| Cell::default().drawn(drawing);
    let rows = by_name.iter().map(|((name, label, demand), of_name)| {
        row![
            Cell::from(*name).aside(*demand),
            drawn(store(*label)),
            of_name.len().to_string(),
            drawn(results(of_name)),
            drawn(trend(of_name, |run| run.ok_rate, format::rate)),
            drawn(trend(of_name, |run| run.p99.map(|p99| p99 as f64), |p99| format::duration(p99 as u64))),
        ]
    });
    let first = [Column::text("name"), Column::text("store"), Column::number("runs")];
    let columns = first.into_iter().chain(["results", "ok/s", "p99"].map(Column::text));
    Section::new("trends", "Trends").table(Table::new(columns, rows)).remarks([format!(
        "Oldest to newest of at most {TREND_MAX} runs. Lines break where machine, target or options changed; each point shows its commit."
    )])
}

fn results(runs: &[&IndexedRun]) -> Html {
    let width = (CELL.0 / runs.len() as f64).min(14.0);
    html! {
        svg.trend display="none" viewBox=(format!("0 0 {} {}", px(CELL.0), px(CELL.1))) role="img"
            aria-label=(runs.iter().map(|run| run.word.as_str()).collect::<Vec<_>>().join(", ")) {
            @for (place, run) in runs.iter().enumerate() {
                rect.(format!("result-{}", class(run.tone))) x=(px(place as f64 * width)) y="5" width=(px((width - 1.5).max(1.0)))
                    height="20" { title { (commit_and_time(run)) ": " (run.word) } }
            }
        }
        div.muted { (result_counts(runs.iter().copied())) }
    }
}

/// How often each result occurred: `Pass: 2, Violation: 1`.
fn result_counts<'a>(runs: impl IntoIterator<Item = &'a IndexedRun>) -> String {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    for run in runs {
        *counts.entry(&run.word).or_default() += 1;
    }
    let counts = counts.iter().map(|(word, count)| format!("{word}: {count}"));
    counts.collect::<Vec<_>>().join(", ")
}

/// Commit and time of a run.
fn commit_and_time(run: &IndexedRun) -> String {
    let commit = run.manifest.commit.as_deref().unwrap_or("no commit");
    format!("{}, {}", commit.chars().take(10).collect::<String>(), run.manifest.started_at)
}

/// A line through the values; a dash if no run has one.
fn trend(
    runs: &[&IndexedRun],
    value: impl Fn(&IndexedRun) -> Option<f64>,
    text: impl Fn(f64) -> String,
) -> Html {
    let values: Vec<Option<f64>> =
        runs.iter().map(|run| value(run).filter(|value| value.is_finite())).collect();
    let known: Vec<f64> = values.iter().copied().flatten().collect();
    let (Some(low), Some(high)) =
        (known.iter().copied().reduce(f64::min), known.iter().copied().reduce(f64::max))
    else {
        return html! { "–" };
    };
    let step = CELL.0 / (runs.len() - 1).max(1) as f64;
    let scale = if text(low) == text(high) { 0.0 } else { 22.0 / (high - low).max(high * SPAN_MIN) };
    let y = |value: f64| CELL.1 / 2.0 - scale * (value - low.midpoint(high));
    let mut path = String::new();
    let mut before: Option<&IndexedRun> = None;
    for (place, (run, value)) in runs.iter().zip(&values).enumerate() {
        let Some(value) = value else {
            before = None;
            continue;
        };
        let joined = before.is_some_and(|before| run.continues(before));
        let command = if joined { "L" } else { "M" };
        path += &format!("{command}{} {}", px(place as f64 * step), px(y(*value)));
        before = Some(run);
    }
    let summary = format!(
        "{} to {}, last {}",
        text(low),
        text(high),
        known.last().map_or_else(String::new, |last| text(*last))
    );
    html! {
        svg.trend display="none" viewBox=(format!("0 0 {} {}", px(CELL.0), px(CELL.1))) role="img" aria-label=(summary) {
            title { (summary) }
            path.p50 d=(path) {}
            @for (place, (run, value)) in runs.iter().zip(&values).enumerate() {
                @if let Some(value) = value {
                    circle.point cx=(px(place as f64 * step)) cy=(px(y(*value))) r="2.4" { title { (commit_and_time(run)) ": " (text(*value)) } }
                }
            }
        }
        div.muted { (summary) }
    }
}

/// A time in nanoseconds, with three digits even if it is only a few.
fn time(nanos: f64) -> String {
    if nanos < 999.5 {
        format!("{} ns", format::three_digits(nanos))
    } else {
        format::duration(nanos.round() as u64)
    }
}

fn benchmarks(all: &[Benchmark], report: Option<&Path>) -> Section {
    let percent = |part: f64| format!("{:+.1} %", part * 100.0);
    let rows = all.iter().map(|Benchmark { name, mean: (mean, (low, high)), change }| {
        row![
            name,
            time(*mean),
            format!("{} to {}", time(*low), time(*high)),
            Cell::measured(*change, |(change, _)| percent(change)),
            Cell::measured(*change, |(_, (low, high))| format!("{} to {}", percent(low), percent(high))),
        ]
    });
    let numbers = ["mean", "95 % interval", "change", "95 % interval of change"].map(Column::number);
    let report =
        report.map(|report| Cell::from("Criterion’s report").link(Some(format::relative_url(report))));
    Section::new("benchmarks", "Benchmarks")
        .facts(report.map(|report| Fact::new("charts and throughput", report)))
        .table(Table::new([Column::text("benchmark")].into_iter().chain(numbers), rows))
}
