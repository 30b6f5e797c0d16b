//! The lane of the findings, and the marks that the gravest one leaves in every chart.

use maud::{Html, html};
use record::periods::Period;
use record::{CheckStatus, Nanos, format};

use super::axis::{LEFT, RIGHT, TimeAxis, px};
use super::chart::{self, Column, Figure, Spanned, Table};
use super::document::class as tone_class;
use super::rows::{BAR, ROW, TOP, place_label, row_name};
use crate::view::marks::Mark;

/// Maximum number of rows; the table has all findings.
const ROWS_MAX: usize = 12;
/// Maximum number of bars of one finding. Of more periods, neighbours share a bar.
const BARS_MAX: usize = 200;

/// One row for each finding that has a time; `None` if none has.
pub(super) fn figure(marks: &[Mark], time: &TimeAxis) -> Option<Figure> {
    let timed: Vec<_> = marks.iter().filter_map(|mark| Some((mark, mark.extent()?))).collect();
    let (gravest, _) = timed.first()?;
    let drawn = &timed[..timed.len().min(ROWS_MAX)];
    let top_of = |row: usize| TOP + row as f64 * ROW + (ROW - BAR) / 2.0;
    let rows = timed.iter().map(|(mark, extent)| (*extent, vec![mark.headline.clone(), mark.when()]));
    let count = match timed.len() {
        1 => "1 finding".to_owned(),
        count => format!("{count} findings; the first row"),
    };
    let omitted = match timed.len() - drawn.len() {
        0 => String::new(),
        count => format!(" Only under Data: {}.", format::count(count, "more finding")),
    };
    Some(Figure {
        id: "findings-lane",
        heading: "Findings",
        summary: format!("{count}: {}.{omitted}", gravest.when()),
        legend: html! {},
        plot: (TOP, TOP + drawn.len() as f64 * ROW),
        frame: html! { @for (n, (mark, _)) in drawn.iter().enumerate() { (row_name(kind(mark), top_of(n))) } },
        content: html! { @for (n, (mark, extent)) in drawn.iter().enumerate() { (row(mark, *extent, time, top_of(n))) } },
        how_to_read: html! {
            "One row per finding. A line is a moment: that of the operation which is marked in the proof, of the last commit in a proof \
             of transactions, or at which the run noticed a failure. A proof shows one case, and further cases have no line. A bar is a \
             period: in which a service was awaited, in which writes were acknowledged and later lost, or in which the nodes were checked \
             after the load. The first row is repeated in the charts below."
        },
        table: Table {
            head: vec![Column::Text("finding"), Column::Text("time")],
            rows: rows.collect(),
            left_out: None,
        },
    })
}

/// Names the findings without a time; empty if there are none.
pub(super) fn unmarked(marks: &[Mark]) -> Html {
    let untimed = marks.iter().filter(|mark| mark.extent().is_none());
    let names: Vec<&str> = untimed.map(|mark| mark.check.as_str()).collect();
    html! {
        @if !names.is_empty() { p.muted { "Failed checks that are not marked, for lack of a recorded time: " (names.join(", ")) "." } }
    }
}

/// Draws the gravest finding that has a time over a chart.
pub(super) fn overlay(figure: &mut Figure, marks: &[Mark], time: &TimeAxis) {
    let Some(mark) = marks.iter().find(|mark| mark.extent().is_some()) else {
        return;
    };
    let (top, bottom) = figure.plot;
    figure.content = html! { (figure.content) g.overlay.(tone_class(mark.tone)) { (shapes(mark, time, top, bottom - top)) } };
}

/// The bars of some periods.
pub(super) fn bars(class: &str, periods: &[Period], time: &TimeAxis, top: f64, height: f64) -> Html {
    html! {
        @for bar in periods.chunks(periods.len().div_ceil(BARS_MAX).max(1)) {
            (Spanned::new(time, bar[0].from, bar[bar.len() - 1].until).bar(class, top, height, html! {}))
        }
    }
}

fn shapes(mark: &Mark, time: &TimeAxis, top: f64, height: f64) -> Html {
    html! {
        (bars("finding-period", &mark.periods, time, top, height))
        @if let Some(at) = mark.proved_at { (chart::mark("finding-moment", time, at, top, top + height)) }
    }
}

fn kind(mark: &Mark) -> &'static str {
    match mark.status {
        CheckStatus::Liveness => "liveness",
        CheckStatus::NotPromised => "allowed",
        _ => "violation",
    }
}

fn row(mark: &Mark, (from, until): (Nanos, Nanos), time: &TimeAxis, top: f64) -> Html {
    let (whole, long) = (Spanned::new(time, from, until), &mark.headline);
    // The label keeps clear of the line of a proof, which is wider than its time.
    let (start, end) = (whole.x - 2.0, whole.end() + 2.0);
    let label = place_label(long, &mark.check, start, end, start - LEFT, RIGHT - end);
    html! {
        g.finding.(tone_class(mark.tone)) data-long=(long) data-short=(mark.check) data-on="on-bar" {
            title { (mark.headline) "; " (mark.when()) }
            (whole.bar("extent", top, BAR, html! {}))
            (shapes(mark, time, top, BAR))
            @if let Some(label) = label {
                text.(label.class) x=(px(label.x)) y=(px(top + 12.5)) text-anchor=(label.anchor) { (label.text) }
            }
        }
    }
}
