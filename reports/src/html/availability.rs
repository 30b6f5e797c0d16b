//! Availability for writes over time.
//!
//! A gap is a time without an acknowledged write. It is computed from single operations, because intervals would hide
//! shorter gaps.

use maud::html;
use record::periods::Period;
use record::{FaultWindow, Load, Nanos, format};

use super::axis::TimeAxis;
use super::chart::{self, Column::Number, Figure, Spanned, Table};
use super::finding_lane;
use super::rows::{BAR, ROW, TOP, row_name};

/// Maximum number of gaps, the longest ones.
const GAPS_MAX: usize = 1000;

/// The gaps of a load; `None` without writes or recorded gaps. `lost` are the periods in which lost writes were acknowledged.
pub(super) fn figure(
    load: &Load,
    faults: &[FaultWindow],
    lost: &[Period],
    time: &TimeAxis,
) -> Option<Figure> {
    let wrote = load.longest_write_gap.is_some() || !load.write_gaps.is_empty();
    // Older records only have the longest gap.
    let gaps_known =
        !load.write_gaps.is_empty() || load.longest_write_gap.is_some_and(|(length, _)| length < 100_000_000);
    if !wrote || !gaps_known {
        return None;
    }
    let mut gaps: Vec<(Nanos, Nanos)> = load.write_gaps.clone();
    gaps.sort_by_key(|(_, length)| std::cmp::Reverse(*length));
    gaps.truncate(GAPS_MAX);
    gaps.sort_unstable();
    // Writes in flight at the end of the load may be acknowledged after it.
    let successful = load.intervals.iter().filter(|interval| interval.counts.ok > 0);
    let ends = load.phases.iter().map(|phase| phase.end);
    let end = ends.chain(successful.map(|interval| interval.end)).max();
    let end = end.unwrap_or(time.end).min(time.end);
    let start = load.phases.iter().map(|phase| phase.start).min().unwrap_or(0);
    let top = TOP + (ROW - BAR) / 2.0;
    let bar = |class: &str, from: Nanos, to: Nanos| {
        let title = format!(
            "{} to {} ({})",
            format::timestamp(from),
            format::timestamp(to),
            format::duration(to - from)
        );
        Spanned::new(time, from, to).bar(class, top, BAR, html! { title { (title) } })
    };
    Some(Figure {
        id: "availability",
        heading: "Availability",
        summary: if lost.is_empty() {
            summary(load)
        } else {
            "Writes that were lost later were no service, although they were acknowledged.".to_owned()
        },
        legend: html! {
            div.legend {
                (chart::key("served", "writes acknowledged")) (chart::key("gap", "outage"))
                @if !lost.is_empty() { (chart::key("lost-later", "acknowledged, but some or all lost later")) }
            }
        },
        plot: (TOP, TOP + ROW),
        frame: row_name("writes", top),
        content: html! {
            (chart::fault_bands(faults, time, TOP, ROW))
            (bar("served", start, end.max(start)))
            (finding_lane::bars("lost-later", lost, time, top, BAR))
            @for (from, length) in &gaps { (bar("gap", *from, from.saturating_add(*length))) }
        },
        how_to_read: html! {
            "Red: clients waited for 0.1 s or more, and no write was acknowledged. Slow answers and planned pauses are green."
        },
        table: table(&gaps),
    })
}

fn table(gaps: &[(Nanos, Nanos)]) -> Table {
    let rows = gaps.iter().map(|(from, length)| {
        let to = from.saturating_add(*length);
        let cells = vec![format::timestamp(*from), format::timestamp(to), format::duration(*length)];
        ((*from, to), cells)
    });
    Table {
        head: vec![Number("from"), Number("to"), Number("duration")],
        rows: rows.collect(),
        left_out: None,
    }
}

fn summary(load: &Load) -> String {
    let total: Nanos = load.write_gaps.iter().map(|(_, length)| length).sum();
    let omitted = if load.write_gaps.len() > GAPS_MAX {
        format!(
            " Only the {} longest are drawn, and only the first 10,000 of a load are counted.",
            format::grouped(GAPS_MAX as u64)
        )
    } else {
        String::new()
    };
    match (load.write_gaps.len() as u64, load.longest_write_gap) {
        (0, Some((longest, _))) => {
            format!("Longest gap between writes: {}.", format::duration(longest))
        }
        (count, _) => format!(
            "{} without an acknowledged write, {} in total.{omitted}",
            format::plural(count, "gap"),
            format::duration(total)
        ),
    }
}
