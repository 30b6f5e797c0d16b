//! Common parts of all charts: figure, frame, grid, and shaded faults.
//!
//! Every chart has a summary in words, for screen readers and for a quick look, and its data as a table.
//!
//! Without the style sheet, a drawing is a black area. So drawings are marked as hidden (`display="none"`) and legends too
//! (`hidden`), which the style sheet overrides.

use maud::{Html, html};
use record::{FaultWindow, Nanos, format};

use super::axis::{LEFT, RIGHT, TimeAxis, ValueAxis, WIDTH, px};

/// Space under a plot for the time labels.
pub(super) const TIME_LABELS: f64 = 22.0;

/// A chart over time.
///
/// The page's script moves [`Figure::content`] when zooming: shapes with `data-a` and `data-b` (start and end in
/// microseconds, see [`Spanned`]) are repositioned, paths are stretched, and everything else stays.
pub(super) struct Figure {
    /// Id, unique in the page.
    pub(super) id: &'static str,
    pub(super) heading: &'static str,
    /// Summary of the data, in one or two sentences.
    pub(super) summary: String,
    pub(super) legend: Html,
    /// Top and bottom of the plot.
    pub(super) plot: (f64, f64),
    /// Parts that do not move: value axis, row names.
    pub(super) frame: Html,
    /// Parts that are positioned by time.
    pub(super) content: Html,
    pub(super) how_to_read: Html,
    pub(super) table: Table,
}

/// Data of a chart. Every row has a time range.
pub(super) struct Table {
    pub(super) head: Vec<Column<'static>>,
    pub(super) rows: Vec<Row>,
    /// Note on omitted data.
    pub(super) left_out: Option<String>,
}

/// Heading and alignment of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Column<'a> {
    /// Left-aligned, may wrap.
    Text(&'a str),
    /// Right-aligned, never wraps.
    Number(&'a str),
    /// A number that is a percentile of several intervals: the highest of their values.
    Highest(&'a str),
}

impl Column<'_> {
    pub(super) fn name(self) -> String {
        match self {
            Column::Text(name) | Column::Number(name) => name.to_owned(),
            Column::Highest(name) => format!("highest {name}"),
        }
    }

    fn class(self) -> &'static str {
        match self {
            Column::Text(_) => "text",
            Column::Number(_) | Column::Highest(_) => "number",
        }
    }
}

/// The text of a cell; a dash if there is no value.
pub(super) fn or_dash<T>(value: Option<T>, text: impl FnOnce(T) -> String) -> String {
    value.map_or_else(|| "–".into(), text)
}

/// A time range, and the cells for it.
pub(super) type Row = ((Nanos, Nanos), Vec<String>);

impl Figure {
    pub(super) fn markup(&self, time: &TimeAxis) -> Html {
        let (title_id, desc_id) = (format!("{}-title", self.id), format!("{}-desc", self.id));
        let (top, bottom) = self.plot;
        let clip = format!("{}-clip", self.id);
        html! {
            figure id=(self.id) {
                (caption(self.heading, &self.summary, &self.legend))
                svg.plot display="none" viewBox=(format!("0 0 {} {}", px(WIDTH), px(bottom + TIME_LABELS))) role="img"
                    aria-labelledby=(format!("{title_id} {desc_id}")) data-table=(format!("{}-data", self.id))
                    data-axis=(time.end / 1000) {
                    title id=(title_id) { (self.heading) }
                    desc id=(desc_id) { (self.summary) }
                    defs {
                        clipPath id=(clip) {
                            rect x=(px(LEFT)) y="0" width=(px(RIGHT - LEFT)) height=(px(bottom + 1.0)) {}
                        }
                    }
                    (self.frame)
                    (time_grid(time, top, bottom))
                    g.placed clip-path=(format!("url(#{clip})")) { (self.content) }
                }
                div.folds {
                    details { summary { "How to read this" } p { (self.how_to_read) } }
                    @if !self.table.rows.is_empty() {
                        details { summary { "Data" } (self.table.markup(&format!("{}-data", self.id))) }
                    }
                }
            }
        }
    }
}

/// Heading, sentence and legend of a chart.
pub(super) fn caption(heading: &str, summary: &str, legend: &Html) -> Html {
    html! {
        figcaption {
            h3 { (heading) }
            p.summary { (summary) }
            (legend)
        }
    }
}

impl Table {
    fn markup(&self, id: &str) -> Html {
        html! {
            div.scroll {
                table.data id=(id) {
                    thead { tr { @for column in &self.head { th.(column.class()) scope="col" { (column.name()) } } } }
                    tbody {
                        @for ((from, to), cells) in &self.rows {
                            tr data-a=(from / 1000) data-b=(to / 1000) {
                                @for (cell, column) in cells.iter().zip(&self.head) { td.(column.class()) { (cell) } }
                            }
                        }
                    }
                }
            }
            @if let Some(left_out) = &self.left_out { p.muted { (left_out) } }
        }
    }
}

/// Horizontal grid lines with labels on the left.
pub(super) fn value_grid(axis: &ValueAxis) -> Html {
    html! {
        g.grid {
            @for (value, label) in &axis.ticks {
                @let y = axis.y(*value);
                line x1=(px(LEFT)) x2=(px(RIGHT)) y1=(px(y)) y2=(px(y)) {}
                text.tick x=(px(LEFT - 8.0)) y=(px(y + 4.0)) text-anchor="end" { (label) }
            }
        }
    }
}

/// Vertical grid lines from `top` to `bottom` with labels below.
pub(super) fn time_grid(axis: &TimeAxis, top: f64, bottom: f64) -> Html {
    let ticks: Vec<(f64, String)> =
        axis.ticks().into_iter().map(|(time, label)| (axis.x(time), label)).collect();
    html! {
        g.grid.ticks data-top=(px(top)) data-bottom=(px(bottom)) {
            @for (x, label) in &ticks {
                line x1=(px(*x)) x2=(px(*x)) y1=(px(top)) y2=(px(bottom)) {}
                // A label at the edge must not exceed the drawing.
                text.tick x=(px(*x)) y=(px(bottom + 16.0)) text-anchor=(if *x > RIGHT - 20.0 { "end" } else { "middle" }) {
                    (label)
                }
            }
        }
    }
}

/// Position of a time range. Very short ranges are drawn wider to be visible; the script gets the exact times.
pub(super) struct Spanned {
    pub(super) x: f64,
    pub(super) width: f64,
    from: Nanos,
    to: Nanos,
}

impl Spanned {
    pub(super) fn new(axis: &TimeAxis, from: Nanos, to: Nanos) -> Spanned {
        const WIDTH_MIN: f64 = 1.5;
        let x = axis.x(from).min(RIGHT - WIDTH_MIN);
        Spanned { x, width: (axis.x(to.max(from)) - x).max(WIDTH_MIN), from, to: to.max(from) }
    }

    /// Start and end in microseconds, for the script.
    pub(super) fn micros(&self) -> (Nanos, Nanos) {
        (self.from / 1000, self.to / 1000)
    }

    pub(super) fn end(&self) -> f64 {
        self.x + self.width
    }

    /// A bar over this time range.
    pub(super) fn bar(&self, class: &str, top: f64, height: f64, title: Html) -> Html {
        html! {
            rect.(class) data-a=(self.from / 1000) data-b=(self.to / 1000) x=(px(self.x)) y=(px(top)) width=(px(self.width))
                height=(px(height)) { (title) }
        }
    }
}

/// A vertical line at a point in time.
pub(super) fn mark(class: &str, axis: &TimeAxis, at: Nanos, top: f64, bottom: f64) -> Html {
    let x = px(axis.x(at).min(RIGHT - 1.0));
    html! { line.(class) data-a=(at / 1000) x1=(x) x2=(x) y1=(px(top)) y2=(px(bottom)) {} }
}

/// The stages of a fault on the time axis.
pub(super) struct FaultSpan {
    pub(super) from: Nanos,
    /// When the fault was certainly active.
    pub(super) solid: Option<(Nanos, Nanos)>,
    pub(super) to: Nanos,
}

impl FaultSpan {
    pub(super) fn of(fault: &FaultWindow, end: Nanos) -> FaultSpan {
        let to = fault.healed.unwrap_or(end).max(fault.injecting);
        let solid = fault.injected.map(|injected| {
            let from = injected.clamp(fault.injecting, to);
            (from, fault.healing.unwrap_or(to).clamp(from, to))
        });
        FaultSpan { from: fault.injecting, solid, to }
    }
}

/// Above this number of faults, the shaded areas are merged and have no tooltips.
const NAMED_BANDS_MAX: usize = 100;

/// Shaded areas of faults in a chart.
pub(super) fn fault_bands(faults: &[FaultWindow], axis: &TimeAxis, top: f64, height: f64) -> Html {
    if faults.len() > NAMED_BANDS_MAX {
        return html! {
            g.bands {
                @for (from, to) in merged_windows(faults, axis) { (Spanned::new(axis, from, to).bar("band", top, height, html! {})) }
            }
        };
    }
    html! {
        g.bands {
            @for (n, fault) in faults.iter().enumerate() {
                @let span = FaultSpan::of(fault, axis.end);
                @let title = html! { title { "#" (n + 1) " " (fault.label) ", " (window(fault)) } };
                (Spanned::new(axis, span.from, span.to).bar("band", top, height, title))
                (mark("edge", axis, span.from, top, top + height))
            }
        }
    }
}

/// Time ranges in which any fault was active.
fn merged_windows(faults: &[FaultWindow], axis: &TimeAxis) -> Vec<(Nanos, Nanos)> {
    let spans = faults.iter().map(|fault| FaultSpan::of(fault, axis.end));
    let mut spans: Vec<(Nanos, Nanos)> = spans.map(|span| (span.from, span.to)).collect();
    spans.sort_unstable();
    let mut all: Vec<(Nanos, Nanos)> = Vec::new();
    for (from, to) in spans {
        match all.last_mut() {
            Some(last) if from <= last.1 => last.1 = last.1.max(to),
            _ => all.push((from, to)),
        }
    }
    all
}

/// Time range of a fault, as text.
pub(super) fn window(fault: &FaultWindow) -> String {
    let from = format::timestamp(fault.injecting);
    match fault.healed {
        Some(healed) => {
            let length = format::duration(healed.saturating_sub(fault.injecting));
            format!("{from} to {} ({length})", format::timestamp(healed))
        }
        None => format!("from {from}, never confirmed healed"),
    }
}

/// A legend entry with a coloured box.
pub(super) fn key(class: &str, text: &str) -> Html {
    html! {
        span.key hidden {
            svg viewBox="0 0 14 10" aria-hidden="true" { rect.(class) x="0" y="0" width="14" height="10" rx="2" {} }
            (text)
        }
    }
}

/// A legend entry with a line.
pub(super) fn line_key(class: &str, text: &str) -> Html {
    html! {
        span.key hidden {
            svg viewBox="0 0 14 10" aria-hidden="true" { line.(class) x1="0" x2="14" y1="5" y2="5" {} }
            (text)
        }
    }
}

/// Hatch patterns for all charts.
pub(super) fn patterns() -> Html {
    html! {
        svg.patterns width="0" height="0" aria-hidden="true" {
            defs {
                @for name in ["hatch-fault", "hatch-quiet", "hatch-warn", "hatch-bad"] {
                    pattern id=(name) width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)" {
                        rect.(format!("{name}-ground")) width="6" height="6" {}
                        line.(format!("{name}-line")) x1="0" x2="0" y1="0" y2="6" {}
                    }
                }
            }
        }
    }
}
