//! The comparison page: results by metric, and the latency distributions of all runs.
//!
//! Runs with different conditions get an explanation and no numbers. Verdicts come from [`crate::compare`].

use maud::{Html, html};
use record::format;

use super::axis::px;
use super::chart::{
    self,
    Column::{Number, Text},
};
use super::curve::{self, Line};
use super::notes::{self, Note};
use super::side_by_side::{self, RunLinks};
use super::{shell, tables};
use crate::compare::{
    Change, CheckComparison, Comparison, ComparisonVerdict, Difference, MetricComparison, Tally,
    found_in_new, readable,
};
use crate::detail::{Buckets, Slices};
use crate::side_by_side::{Figures, SideBySide};

/// The content of a comparison page.
pub struct ComparedRuns<'a> {
    /// Names and latencies of the baseline runs.
    pub base: Vec<(String, Option<&'a Slices>)>,
    /// Names and latencies of the new runs.
    pub new: Vec<(String, Option<&'a Slices>)>,
    /// Differences in conditions, with the run where they were found.
    pub differences: Vec<(String, Difference)>,
    /// Check results of both sides.
    pub checks: Vec<CheckComparison>,
    /// The result; `None` if the runs are not comparable.
    pub comparison: Option<Comparison>,
    /// Why the numbers are inconclusive, one sentence each.
    pub doubts: Vec<String>,
    /// Relative changes up to this size are noise.
    pub noise: f64,
}

/// The verdict of a comparison.
pub struct ComparisonHeadline {
    /// One or two words.
    pub word: &'static str,
    /// The reason, in one sentence.
    pub reason: String,
    class: &'static str,
    icon: &'static str,
}

impl ComparisonHeadline {
    /// The headline of a finding instead, unless this one is a failure already.
    pub(crate) fn or_finding(self, word: &'static str, reason: &str, is_proven: bool) -> ComparisonHeadline {
        if self.class == "bad" {
            return self;
        }
        let (class, icon) = if is_proven { ("bad", "✗") } else { ("warning", "?") };
        ComparisonHeadline { word, reason: sentence(reason) + ".", class, icon }
    }
}

/// The page with this headline and these notes in place of the comparison's own.
pub(crate) fn comparison_page(
    compared: &ComparedRuns<'_>,
    headline: &ComparisonHeadline,
    notes: &[Note<'_>],
    columns: Option<&SideBySide>,
) -> String {
    let figures = columns.map(Figures::of);
    let ComparisonHeadline { word, reason, class, icon } = headline;
    let body = html! {
        header {
            p.kind { "Comparison" }
            @if let Some(columns) = columns {
                h1 { (columns.title()) }
                @for ((side, runs), column) in [("Base", &compared.base), ("New", &compared.new)].iter().zip(&columns.columns) {
                    p.muted { (side) ": " (column.label) ", in " (names(runs)) }
                }
            } @else {
                h1 { (names(&compared.base)) " vs. " (names(&compared.new)) }
            }
        }
        (super::banner_of(class, icon, word, reason))
        @if compared.comparison.is_some() {
            (notes::section(notes::CAVEATS, notes))
            @if let Some(figures) = &figures { (side_by_side::costs(figures, RunLinks(None))) }
        }
        @if let Some(comparison) = compared.comparison.as_ref().filter(|comparison| !comparison.metrics.is_empty()) {
            (metrics(comparison, compared.noise))
            (curves(compared).unwrap_or_default())
        }
        (checks(&compared.checks))
        (differences(&compared.differences))
    };
    shell::page(&format!("{word}: {}", names(&compared.new)), &body, super::SCRIPT)
}

fn names(side: &[(String, Option<&Slices>)]) -> String {
    match side {
        [(only, _)] => only.clone(),
        [(first, _), ..] => format!("{first} and {} more", side.len() - 1),
        [] => "nothing".into(),
    }
}

impl ComparedRuns<'_> {
    /// The verdict: violations of the new side come first, then the performance result, if it is reliable.
    pub fn headline(&self) -> ComparisonHeadline {
        let (class, icon, word, reason) = match &self.comparison {
            comparison if self.checks.iter().any(|check| check.new.broken > 0) => {
                let numbers = match comparison {
                    Some(_) => String::new(),
                    None => format!(" Performance was not compared: {}", self.refusal()),
                };
                let broken = found_in_new(&self.checks, |tally| tally.broken);
                let reason = format!("Checks fail in the new runs: {broken}.{numbers}");
                ("bad", "✗", "Broken", reason)
            }
            None => ("warning", "?", "Not comparable", sentence(&self.refusal())),
            Some(comparison) => self.performance(comparison),
        };
        ComparisonHeadline { word, reason, class, icon }
    }

    fn refusal(&self) -> String {
        let blocking = self.differences.iter().filter(|(_, difference)| difference.blocks);
        let conditions: Vec<String> = blocking.map(|(_, difference)| difference.to_string()).collect();
        format!("the runs have different conditions: {}.", conditions.join("; "))
    }

    fn performance(&self, comparison: &Comparison) -> (&'static str, &'static str, &'static str, String) {
        let (class, icon, word, reason) = performance(comparison);
        let undecided = found_in_new(&self.checks, |tally| tally.undecided);
        // Doubts only matter if the result is undecided.
        let doubts = self.doubts.first().filter(|_| comparison.verdict == ComparisonVerdict::Undecided);
        let doubt = match (doubts, undecided.as_str()) {
            (Some(doubt), _) => doubt.clone(),
            (None, "") => return (class, icon, word, reason),
            (None, _) => format!("Some checks of the new runs are inconclusive: {undecided}"),
        };
        let because = format!("{doubt}. These results are inconclusive until this is resolved.");
        ("warning", "?", "Inconclusive", because)
    }
}

/// Capitalizes the first letter.
fn sentence(text: &str) -> String {
    let mut letters = text.chars();
    letters.next().map_or_else(String::new, |first| first.to_uppercase().chain(letters).collect())
}

fn performance(comparison: &Comparison) -> (&'static str, &'static str, &'static str, String) {
    let changed = |change| {
        let metrics = comparison.metrics.iter().filter(|metric| metric.change == change);
        metrics.map(|metric| metric.metric.to_string()).collect::<Vec<_>>().join(", ")
    };
    let (better, worse) = (changed(Change::Improved), changed(Change::Regressed));
    match comparison.verdict {
        ComparisonVerdict::Improved => {
            let undecided = changed(Change::Undecided);
            let undecided = if undecided.is_empty() {
                undecided
                } else {
                format!(" Undecided: {undecided}.")
            };
            let reason = format!("Better: {better}.{undecided}");
            ("good", "✓", "Improved", reason)
        }
        ComparisonVerdict::Regressed => ("bad", "✗", "Regressed", format!("Worse: {worse}.")),
        ComparisonVerdict::Mixed => ("bad", "✗", "Mixed", format!("Worse: {worse}. Better: {better}.")),
        ComparisonVerdict::Unchanged => (
            "neutral",
            "=",
            "Unchanged",
            "No change beyond noise.".into(),
        ),
        ComparisonVerdict::Undecided => (
            "warning",
            "?",
            "Undecided",
            "The data neither shows nor excludes a change beyond noise. The intervals limit its size. Use more runs."
                .into(),
        ),
        ComparisonVerdict::NotComparable => (
            "warning",
            "?",
            "Not comparable",
            "The runs have no metric in common.".into(),
        ),
    }
}

/// Results of every check on both sides.
fn checks(all: &[CheckComparison]) -> Html {
    html! {
        @if !all.is_empty() {
            section id="checks" {
                h2 { "Checks" }
                (chart::table("data", &[Text("check"), Text("base"), Text("new")], &html! {
                    @for check in all {
                        tr { th scope="row" { (readable(&check.name)) } td { (tally(&check.base)) } td { (tally(&check.new)) } }
                    }
                }))
            }
        }
    }
}

fn tally(tally: &Tally) -> Html {
    let (class, icon, count, word) = match tally {
        Tally { broken: 1.., .. } => ("bad", "✗", tally.broken, "failed"),
        Tally { undecided: 1.., .. } => ("warning", "?", tally.undecided, "inconclusive"),
        Tally { passed: 1.., .. } => ("good", "✓", tally.passed, "pass"),
        _ => return html! { span.muted { "skipped" } },
    };
    html! { (tables::badge(class, icon, word)) " in " (of_runs(count, tally)) }
}

fn of_runs(count: u64, tally: &Tally) -> String {
    match tally.runs() {
        1 => "the only run".into(),
        runs => format!("{count} of {runs} runs"),
    }
}

fn metrics(comparison: &Comparison, noise: f64) -> Html {
    let scale = Scale::of(comparison, noise);
    html! {
        section id="metrics" {
            h2 { "Metrics" }
            (chart::table("data metrics", &[
                Text("metric"), Number("base"), Number("new"), Number("ratio"), Text("95 % interval"), Text("result"),
            ], &html! {
                @for metric in &comparison.metrics {
                    tr {
                        th scope="row" { (metric.metric.to_string()) }
                        td.number { (format::quantity(metric.base, metric.metric.unit())) }
                        td.number { (format::quantity(metric.new, metric.metric.unit())) }
                        td.number { (format::ratio(metric.ratio)) }
                        td { (scale.drawing(metric)) div.muted { (interval_text(metric)) } }
                        td { (result(metric.change)) }
                    }
                }
            }))
            p.muted {
                "Medians of " (comparison.trials.0) " and " (format::count(comparison.trials.1, "run")) ". The ratio is new divided by base \
                 (Hodges-Lehmann); the shaded band is noise, up to " (format!("{:.1} %", noise * 100.0)) ". A metric has changed if the \
                 difference is significant (Mann-Whitney, with Holm’s correction) and the whole interval lies outside the band. \
                 It is unchanged if the whole interval lies inside. It stays undecided if a run is invalid, or if the load generator limited \
                 the side that seems no better. Errors in every run of only one side need no test."
            }
        }
    }
}

fn result(change: Change) -> Html {
    let (class, icon, word) = match change {
        Change::Improved => ("good", "✓", "improved"),
        Change::Regressed => ("bad", "✗", "regressed"),
        Change::Unchanged => ("neutral", "=", "unchanged"),
        Change::Undecided => ("warning", "?", "undecided"),
    };
    tables::badge(class, icon, word)
}

/// `1.46 to 1.53`
fn interval_text(metric: &MetricComparison) -> String {
    metric.interval.map_or_else(
        || "no interval: too few runs, or a value is zero or infinite".to_owned(),
        |interval| {
            let [low, high] = [interval.low, interval.high].map(format::ratio);
            format!("{low} to {high}")
        },
    )
}

/// A logarithmic scale of ratios, shared by all metrics, so that half and double have the same distance from one.
struct Scale {
    widest: f64,
    noise: f64,
}

/// Width and height of a chart in a cell.
const CELL: (f64, f64) = (220.0, 18.0);

impl Scale {
    fn of(comparison: &Comparison, noise: f64) -> Scale {
        let bounds = comparison.metrics.iter().flat_map(|metric| {
            let interval =
                metric.interval.map_or([metric.ratio; 2], |interval| [interval.low, interval.high]);
            interval.into_iter().chain([metric.ratio])
        });
        let widest = bounds.map(|ratio| ratio.ln().abs()).filter(|width| width.is_finite());
        Scale {
            // Keep the noise band narrow.
            widest: widest.fold(4.0 * noise.max(0.005), f64::max) * 1.05,
            noise,
        }
    }

    fn x(&self, ratio: f64) -> f64 {
        let part = ratio.ln() / self.widest;
        let part = if part.is_nan() { 0.0 } else { part.clamp(-1.0, 1.0) };
        CELL.0 / 2.0 * (1.0 + part)
    }

    fn drawing(&self, metric: &MetricComparison) -> Html {
        let (low, high) = (self.x(1.0 / (1.0 + self.noise)), self.x(1.0 + self.noise));
        let at = self.x(metric.ratio);
        let text = interval_text(metric);
        html! {
            svg.forest display="none" viewBox=(format!("0 0 {} {}", px(CELL.0), px(CELL.1))) role="img" aria-label=(text) {
                title { (text) }
                rect.band x=(px(low)) y="0" width=(px(high - low)) height=(px(CELL.1)) {}
                line.edge x1=(px(CELL.0 / 2.0)) x2=(px(CELL.0 / 2.0)) y1="0" y2=(px(CELL.1)) {}
                @if let Some(interval) = metric.interval {
                    line.interval x1=(px(self.x(interval.low))) x2=(px(self.x(interval.high))) y1="9" y2="9" {}
                }
                rect.estimate x=(px((at - 2.5).clamp(0.0, CELL.0 - 5.0))) y="4" width="5" height="10" {}
            }
        }
    }
}

/// Percentile curves of all runs, one colour per side.
fn curves(compared: &ComparedRuns<'_>) -> Option<Html> {
    let sides = [("of-base", &compared.base), ("of-new", &compared.new)];
    let totals: Vec<(&str, &String, Buckets)> = sides
        .into_iter()
        .flat_map(|(class, side)| side.iter().map(move |(name, slices)| (class, name, *slices)))
        .filter_map(|(class, name, slices)| Some((class, name, slices?.series.first()?.total())))
        .collect();
    let lines: Vec<Line<'_>> = totals
        .iter()
        .map(|(class, name, values)| Line { class: (*class).to_owned(), name: (*name).clone(), values })
        .collect();
    let drawing = curve::drawing("compared", &lines)?;
    let legend = html! {
        div.legend { (chart::line_key("of-base", "base")) (chart::line_key("of-new", "new")) }
    };
    Some(html! {
        section id="percentiles" {
            h2 { "Latency distributions" }
            div.timeline { div.wide { figure {
                (chart::caption("Latency by percentile", "One line per run.", &legend))
                (drawing)
            } } }
        }
    })
}

fn differences(all: &[(String, Difference)]) -> Html {
    html! {
        section id="differences" {
            h2 { "Differences in conditions" }
            @if all.is_empty() {
                p { "The records show no difference in machine, options or target." }
            } @else {
                (chart::table("data", &[
                    Text("condition"), Text("base"), Text("new"), Text("in run"), Text(""),
                ], &html! {
                    @for (run, difference) in all {
                        tr {
                            th scope="row" { (difference.what) }
                            td.text { (difference.base) }
                            td.text { (difference.new) }
                            td.text { (run) }
                            td { @if difference.blocks { span.badge.warning { "prevents a comparison" } } }
                        }
                    }
                }))
            }
        }
    }
}
