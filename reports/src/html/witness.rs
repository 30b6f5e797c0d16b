//! Proof of a violation: a sentence, the operations as bars over time, and the same as a table.
//!
//! An operation without a known end is drawn open-ended.

use maud::{Html, html};
use record::{Event, EventKind, FaultWindow, Nanos, Witness, format};

use super::axis::{LEFT, RIGHT, TimeAxis, px};
use super::chart::{self, Spanned};
use super::record_files::RecordFiles;
use super::rows::text_width;
use super::{document, proof};
use crate::detail::{NEIGHBOURS_MAX, Operation, WitnessContext};
use crate::document::{Cell, Column, Table, with_code};
use crate::row;
use crate::view::{operation_text, operation_text_in};

const TOP: f64 = 6.0;
const ROW: f64 = 26.0;
const BAR: f64 = 18.0;

/// Maximum number of operations; a witness should have a handful.
const OPERATIONS_MAX: usize = 60;

/// Renders a witness. `number` makes its ids unique in the page.
pub(super) fn witness(
    witness: &Witness,
    context: Option<&WitnessContext>,
    number: usize,
    faults: &[FaultWindow],
    files: RecordFiles,
) -> Html {
    let mut own: Vec<&Operation> = witness.operations.iter().collect();
    own.sort_by_key(|(invoke, _)| (invoke.time, invoke.process));
    let hidden = own.len().saturating_sub(OPERATIONS_MAX);
    own.truncate(OPERATIONS_MAX);
    let others = context.map_or(&[][..], |context| &context.around);
    let proof = context.and_then(|context| proof::of(witness, context));
    html! {
        div.witness data-proof=[proof] {
            p.sentence { (with_code(&witness.sentence)) }
            @if own.is_empty() {
                p.muted { "The check reported no operations." }
            } @else {
                (drawing(witness, &own, others, number, faults))
                (table(&own))
                @if !others.is_empty() {
                    details {
                        summary {
                            (format::plural(others.len() as u64, "other operation")) " on this key at the same time"
                            @if others.len() == NEIGHBOURS_MAX { ", the nearest; the history may have more" }
                        }
                        (table(&others.iter().collect::<Vec<_>>()))
                    }
                }
            }
            (files.omitted(hidden, "more operation", " in verdict.json"))
        }
    }
}

/// The operations of the witness in full colour, and concurrent ones in pale.
fn drawing(
    witness: &Witness,
    own: &[&Operation],
    others: &[Operation],
    number: usize,
    faults: &[FaultWindow],
) -> Html {
    let time = time_axis(own);
    let mut rows: Vec<(&Operation, bool)> = own.iter().map(|operation| (*operation, true)).collect();
    rows.extend(others.iter().map(|operation| (operation, false)));
    rows.sort_by_key(|((invoke, _), _)| (invoke.time, invoke.process));
    let height = rows.len() as f64 * ROW;
    let active: Vec<FaultWindow> = faults
        .iter()
        .filter(|f| f.injecting <= time.end && f.healed.is_none_or(|healed| healed >= time.start))
        .cloned()
        .collect();
    let (title_id, desc_id) = (format!("witness-{number}-title"), format!("witness-{number}-desc"));
    html! {
        figure {
            div.timeline { div.wide {
                svg.plot display="none" viewBox=(format!("0 0 1000 {}", px(TOP + height + chart::TIME_LABELS))) role="img"
                    aria-labelledby=(format!("{title_id} {desc_id}")) {
                    title id=(title_id) { "Operations on key " (witness.key) }
                    desc id=(desc_id) { (witness.sentence) }
                    (chart::fault_bands(&active, &time, TOP, height))
                    (chart::time_grid(&time, TOP, TOP + height))
                    @for (n, ((invoke, end), is_own)) in rows.iter().enumerate() {
                        g.around[!is_own] { (bar(&witness.key, invoke, end.as_ref(), &time, TOP + n as f64 * ROW + (ROW - BAR) / 2.0)) }
                    }
                }
            } }
            div.legend {
                (chart::key("op-ok", "ok")) (chart::key("op-fail", "failed"))
                (chart::key("op-open", "unknown, may take effect at any later time"))
                @if !others.is_empty() { span.key hidden { "pale: other operations on this key" } }
                @if !active.is_empty() { (chart::key("band", "fault")) }
            }
            @if !active.is_empty() {
                p.muted { "Faults in this period: "
                    @for (n, fault) in active.iter().enumerate() {
                        @if n > 0 { "; " } (fault.label)
                        @if let Some(at) = fault.undone().filter(|at| *at <= time.end) { ", healed at " (format::timestamp(at)) }
                    }
                    "."
                }
            }
        }
    }
}

/// From the first invocation to the last completion, with a margin.
fn time_axis(operations: &[&Operation]) -> TimeAxis {
    let ends = |(invoke, end): &Operation| end.as_ref().map_or(invoke.time, |e| e.time.max(invoke.time));
    let start = operations.iter().map(|o| o.0.time).min().unwrap_or(0);
    let end = operations.iter().map(|o| ends(o)).max().unwrap_or(0);
    let margin = (end - start) / 20 + 1;
    TimeAxis::new(start.saturating_sub(margin), end.saturating_add(margin))
}

fn bar(key: &str, invoke: &Event, end: Option<&Event>, time: &TimeAxis, top: f64) -> Html {
    let (class, to) = match end {
        Some(e) if e.kind == EventKind::Ok => ("op-ok", e.time),
        Some(e) if e.kind == EventKind::Fail => ("op-fail", e.time),
        _ => ("op-open", time.end),
    };
    let span = Spanned::new(time, invoke.time, to);
    let (x, width) = (span.x, span.width);
    let label = operation_text_in(key, invoke, end);
    let inside = text_width(&label) + 8.0 < width;
    // Next to the bar, on the side with more space.
    let (text_x, anchor) = match (inside, RIGHT - (x + width) >= x - LEFT) {
        (true, _) => (x + 5.0, "start"),
        (false, true) => (x + width + 4.0, "start"),
        (false, false) => (x - 4.0, "end"),
    };
    let room = if inside {
        width
    } else if anchor == "start" {
        RIGHT - text_x
    } else {
        text_x - LEFT
    };
    html! {
        g {
            title { "process " (invoke.process) ": " (label) }
            text.row-name x=(px(LEFT - 8.0)) y=(px(top + 13.0)) text-anchor="end" { "p" (invoke.process) }
            (span.bar(class, top, BAR, html! {}))
            text.(if !inside { "beside" } else if class == "op-ok" { "on-ok" } else { "on-op" }) x=(px(text_x)) y=(px(top + 13.0)) text-anchor=(anchor) {
                (truncated(&label, room))
            }
        }
    }
}

fn truncated(text: &str, room: f64) -> String {
    let fits = (room / 6.3).max(4.0) as usize;
    if text.chars().count() <= fits {
        return text.to_owned();
    }
    text.chars().take(fits - 1).chain(['…']).collect()
}

fn table(operations: &[&Operation]) -> Html {
    let exact_time = |time: Nanos| format!("{}.{:09} s", time / 1_000_000_000, time % 1_000_000_000);
    let rows = operations.iter().map(|(invoke, end)| {
        let end = end.as_ref();
        row![
            invoke.process.to_string(),
            operation_text(invoke, end),
            &invoke.key,
            exact_time(invoke.time),
            end.map_or_else(|| "never".to_owned(), |end| exact_time(end.time)),
            Cell::measured(end.and_then(|end| end.node.as_deref()), str::to_owned),
            Cell::measured(end.and_then(|end| end.term), |term| term.to_string()),
            Cell::measured(end.and_then(|end| end.index), |index| index.to_string()),
            end.and_then(|end| end.error.as_deref()).unwrap_or(""),
        ]
    });
    let columns = [
        Column::number("process"),
        Column::text("operation"),
        Column::text("key"),
        Column::number("start"),
        Column::number("end"),
        Column::text("node"),
        Column::number("term"),
        Column::number("index"),
        Column::text("error"),
    ];
    document::table(&Table::new(columns, rows))
}
