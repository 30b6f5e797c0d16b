//! The lane of the faults.
//!
//! A bar is solid only while the fault was confirmed to be active.

use maud::{Html, html};
use record::{FaultWindow, Nanos, Phase, Timeline, format};

use super::axis::{LEFT, RIGHT, TimeAxis, px};
use super::chart::{self, Column, FaultSpan, Figure, Spanned, Table};
use super::record_files::RecordFiles;
use super::rows::{BAR, ROW, TOP, place_label, row_name, text_width};
use crate::lanes::fault_rows;

/// Maximum number of rows in the data table.
const TABLE_ROWS_MAX: usize = 2000;

/// Faults by kind, and the phases of the run.
pub(super) fn figure(timeline: &Timeline, time: &TimeAxis, files: RecordFiles) -> Figure {
    let (rows, hidden) = fault_rows(&timeline.faults);
    let phase_rows = usize::from(!timeline.phases.is_empty());
    let height = (rows.len() + phase_rows) as f64 * ROW;
    let top_of = |row: usize| TOP + row as f64 * ROW + (ROW - BAR) / 2.0;
    let frame = html! {
        @if phase_rows > 0 { (row_name("phase", top_of(0))) }
        @for (n, row) in rows.iter().enumerate().filter(|(_, row)| row.first_of_kind) {
            (row_name(row.kind, top_of(n + phase_rows)))
        }
    };
    let content = html! {
        (phases(&timeline.phases, time, top_of(0)))
        @for (n, row) in rows.iter().enumerate() {
            @let top = top_of(n + phase_rows);
            @for (place, number) in row.faults.iter().enumerate() {
                @let next = row.faults.get(place + 1).map_or(RIGHT, |n| time.x(timeline.faults[*n].injecting));
                @let before = place.checked_sub(1).map(|before| &timeline.faults[row.faults[before]]);
                (fault_bar(*number, &timeline.faults[*number], before.is_none(), next, time, top))
            }
        }
    };
    let effective = timeline.faults.iter().filter(|f| crate::view::effective(f)).count() as u64;
    Figure {
        id: "faults-lane",
        heading: "Faults",
        summary: format!(
            "{}, {} with a measured effect.",
            format::plural(timeline.faults.len() as u64, "fault"),
            format::grouped(effective)
        ),
        legend: html! {
            div.legend {
                (chart::key("fault-solid", "active"))
                (chart::key("fault-hatch", "being injected or healed"))
            }
        },
        plot: (TOP, TOP + height),
        frame,
        content,
        how_to_read: html! {
            "One row per kind of fault. Solid: active, from the confirmed injection to the start of healing. Hatched: \
             being injected or healed, so the fault may or may not be active. The same windows are shaded in every \
             chart; the numbers refer to the table of faults below."
        },
        table: table(&timeline.faults, hidden, time, files),
    }
}

/// The times of the faults, of which `not_drawn` are missing in the chart.
fn table(faults: &[FaultWindow], not_drawn: usize, time: &TimeAxis, files: RecordFiles) -> Table {
    let listed = faults.iter().enumerate().take(TABLE_ROWS_MAX);
    let rows = listed.map(|(n, f)| ((f.injecting, f.healed.unwrap_or(time.end)), fault_cells(n, f)));
    Table {
        head: vec![
            Column::Number("#"),
            Column::Text("fault"),
            Column::Number("injecting"),
            Column::Number("active"),
            Column::Number("healing"),
            Column::Number("healed"),
        ],
        rows: rows.collect(),
        left_out: left_out(not_drawn, faults.len().saturating_sub(TABLE_ROWS_MAX), files),
    }
}

fn left_out(not_drawn: usize, not_listed: usize, files: RecordFiles) -> Option<String> {
    let parts = [(not_drawn, "not drawn, for lack of space"), (not_listed, "not listed")];
    let notes: Vec<String> = parts
        .into_iter()
        .filter(|(n, _)| *n > 0)
        .map(|(n, how)| format!("{} {how}", format::plural(n as u64, "fault")))
        .collect();
    let all = files.mention("; all are in timeline.json");
    (!notes.is_empty()).then(|| format!("{}{all}.", notes.join(", ")))
}

fn fault_bar(
    number: usize,
    fault: &FaultWindow,
    first_in_row: bool,
    next_x: f64,
    time: &TimeAxis,
    top: f64,
) -> Html {
    let span = FaultSpan::of(fault, time.end);
    let whole = Spanned::new(time, span.from, span.to);
    let (x, end) = (whole.x, whole.end());
    let long = format!("#{} {}", number + 1, fault.label);
    let short = format!("#{}", number + 1);
    let label = place_label(&long, &short, x, end, if first_in_row { x - LEFT } else { 0.0 }, next_x - end);
    html! {
        g.fault data-long=(long) data-short=(short) data-on="on-bar" {
            title { (long) ", " (chart::window(fault)) }
            (whole.bar("fault-hatch", top, BAR, html! {}))
            @if let Some((from, to)) = span.solid { (Spanned::new(time, from, to).bar("fault-solid", top, BAR, html! {})) }
            @if let Some(label) = label {
                text.(label.class) x=(px(label.x)) y=(px(top + 12.5)) text-anchor=(label.anchor) { (label.text) }
            }
        }
    }
}

fn phases(phases: &[Phase], time: &TimeAxis, top: f64) -> Html {
    html! {
        @for phase in phases {
            @let span = Spanned::new(time, phase.start, phase.end);
            g data-long=(phase.name) data-on="beside" {
                title { (phase.name) ", " (format::timestamp(phase.start)) " to " (format::timestamp(phase.end)) }
                (span.bar("phase", top, BAR, html! {}))
                @if text_width(&phase.name) + 8.0 < span.width {
                    text.beside x=(px(span.x + 5.0)) y=(px(top + 12.5)) { (phase.name) }
                }
            }
        }
    }
}

fn fault_cells(number: usize, fault: &FaultWindow) -> Vec<String> {
    let at = |time: Option<Nanos>| chart::or_dash(time, format::timestamp);
    vec![
        format!("{}", number + 1),
        fault.label.clone(),
        format::timestamp(fault.injecting),
        at(fault.injected),
        at(fault.healing.filter(|_| !fault.lacks_heal)),
        at(fault.undone()),
    ]
}
