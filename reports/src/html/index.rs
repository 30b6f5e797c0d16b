//! The index page: all runs, trends by scenario and store, and benchmarks.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use maud::{Html, html};
use record::{Label, RunKind, format};

use super::axis::px;
use super::chart::{
    self,
    Column::{Number, Text},
};
use super::{caveats, mutants, shell, tone_class};
use crate::index::{Benchmark, Index, IndexedHunt, IndexedRun};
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
        (caveats(&index.notes))
        @if !all_hunts.is_empty() { (hunts(all_hunts)) }
        @if !index.pages.is_empty() { (pages(&index.pages)) }
        (trends(&index.runs))
        @if !index.runs.is_empty() { (runs(&index.runs)) }
        @if let Some(score) = &index.mutants { (mutants::section(score)) }
        (benchmarks(&index.benchmarks, index.criterion_report.as_deref()))
    };
    shell::page(&format!("Runs: {name}"), &body, SCRIPT)
}

fn hunts(hunts: &[IndexedHunt]) -> Html {
    let columns = [
        Text("hunt"),
        Text("result"),
        Text("started"),
        Number("time"),
        Number("runs"),
        Number("finds"),
        Number("situations"),
    ];
    html! {
        section id="hunts" {
            h2 { "Hunts, newest first" }
            (chart::table("data", &columns, &html! {
                @for IndexedHunt { page, hunt, .. } in hunts {
                    @let (headline, _) = view::headline(hunt);
                    tr {
                        th scope="row" {
                            @if let Some(page) = page { a href=(format::relative_url(page)) { (view::name(hunt)) } } @else { (view::name(hunt)) }
                            @if let Some(shards) = view::counted_shards(hunt) { div.muted { "merged from " (shards) " shards" } }
                        }
                        td { span.badge.(tone_class(headline.tone)) { (headline.word) } }
                        td.nowrap { (hunt.started_at) }
                        td.number { (format::duration(hunt.duration)) }
                        td.number { (format::grouped(hunt.counts.runs())) }
                        td.number { (hunt.finds.len()) }
                        td.number { (view::situations(hunt)) }
                    }
                }
            }))
        }
    }
}

fn pages(pages: &[(PathBuf, &str)]) -> Html {
    html! {
        section id="pages" {
            h2 { "Pages about several runs" }
            (chart::table("data", &[Text("page"), Text("kind")], &html! {
                @for (page, kind) in pages {
                    tr {
                        th scope="row" { a href=(format::relative_url(page)) { (page.display().to_string()) } }
                        td { (kind) }
                    }
                }
            }))
        }
    }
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

fn runs(runs: &[IndexedRun]) -> Html {
    html! {
        section id="runs" {
            h2 { "All runs, newest first" }
            p hidden { label { "Filter " input #filter type="search" placeholder="name, store, seed, commit …"; } " " span #found.muted {} }
            (chart::table("data", &[
                Text("run"), Text("store"), Text("result"), Text("started"), Text("commit"), Number("seed"), Number("ok/s"),
                Number("p99"), Number("without a write"),
            ], &html! {
                @for run in runs { (row(run)) }
            }))
            p.muted { "Without a write: for the costliest fault of the run, the time without a write that lasted. ≥: it may be \
                longer. –: not measured." }
        }
    }
}

fn row(run: &IndexedRun) -> Html {
    let manifest = &run.manifest;
    let commit = manifest.commit.as_deref().unwrap_or("–");
    let short: String = commit.chars().take(10).collect();
    let kind = match manifest.kind {
        RunKind::Load => "load",
        RunKind::Chaos => "chaos",
    };
    let words = format!(
        "{} {} {} {} {kind} {commit} {} {}",
        manifest.name,
        run.label.as_ref().map(Label::to_string).unwrap_or_default(),
        manifest.seed,
        run.word,
        manifest.started_at,
        run.folder.display()
    );
    html! {
        tr data-words=(words.to_lowercase()) {
            th scope="row" {
                @if let Some(page) = &run.page { a href=(format::relative_url(page)) { (manifest.name) } } @else { (manifest.name) }
            }
            td { (store(run.label.as_ref())) }
            td { span.badge.(tone_class(run.tone)) { (run.word) } }
            td.nowrap { (manifest.started_at) }
            td { code { (short) } }
            td.number { (manifest.seed) }
            td.number { (chart::or_dash(run.ok_rate, format::rate)) }
            td.number { (chart::or_dash(run.p99, format::duration)) }
            td.number { (run.without_write.as_deref().unwrap_or("–")) }
        }
    }
}

/// Trends of each scenario on each store, from the oldest run to the newest.
fn trends(runs: &[IndexedRun]) -> Html {
    let mut by_name: BTreeMap<(&str, Option<&Label>), Vec<&IndexedRun>> = BTreeMap::new();
    for run in runs {
        let of_name = by_name.entry((run.manifest.name.as_str(), run.label.as_ref())).or_default();
        if of_name.len() < TREND_MAX {
            of_name.push(run);
        }
    }
    for of_name in by_name.values_mut() {
        of_name.reverse();
    }
    by_name.retain(|_, of_name| of_name.len() > 1);
    html! {
        @if !by_name.is_empty() {
            section id="trends" {
                h2 { "Trends" }
                (chart::table("data", &[
                    Text("name"), Text("store"), Number("runs"), Text("results"), Text("ok/s"), Text("p99"),
                ], &html! {
                    @for ((name, label), of_name) in &by_name {
                        tr {
                            th scope="row" { (name) }
                            td { (store(*label)) }
                            td.number { (of_name.len()) }
                            td { (results(of_name)) }
                            td { (trend(of_name, |run| run.ok_rate, format::rate)) }
                            td { (trend(of_name, |run| run.p99.map(|p99| p99 as f64), |p99| format::duration(p99 as u64))) }
                        }
                    }
                }))
                p.muted { "Oldest to newest of at most " (TREND_MAX) " runs. Lines break where machine, target \
                    or options changed; each point shows its commit." }
            }
        }
    }
}

fn results(runs: &[&IndexedRun]) -> Html {
    let width = (CELL.0 / runs.len() as f64).min(14.0);
    html! {
        svg.trend display="none" viewBox=(format!("0 0 {} {}", px(CELL.0), px(CELL.1))) role="img"
            aria-label=(runs.iter().map(|run| run.word.as_str()).collect::<Vec<_>>().join(", ")) {
            @for (place, run) in runs.iter().enumerate() {
                rect.(format!("result-{}", tone_class(run.tone))) x=(px(place as f64 * width)) y="5" width=(px((width - 1.5).max(1.0)))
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

fn benchmarks(all: &[Benchmark], report: Option<&Path>) -> Html {
    let percent = |part: f64| format!("{:+.1} %", part * 100.0);
    html! {
        @if !all.is_empty() {
            section id="benchmarks" {
                h2 { "Benchmarks" }
                @if let Some(report) = report {
                    p { a href=(format::relative_url(report)) { "Criterion’s report" } " has the charts and the throughput." }
                }
                (chart::table("data", &[
                    Text("benchmark"), Number("mean"), Text("95 % interval"), Number("change"), Text("95 % interval of change"),
                ], &html! {
                    @for benchmark in all {
                        @let (mean, (low, high)) = benchmark.mean;
                        tr {
                            th scope="row" { (benchmark.name) }
                            td.number { (time(mean)) }
                            td.text { (time(low)) " to " (time(high)) }
                            td.number { (chart::or_dash(benchmark.change, |(change, _)| percent(change))) }
                            td.text { @if let Some((_, (low, high))) = benchmark.change { (percent(low)) " to " (percent(high)) } }
                        }
                    }
                }))
            }
        }
    }
}
