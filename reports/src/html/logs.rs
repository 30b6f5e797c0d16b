//! The logs of the nodes side by side, with the events of a violation between their lines.

use std::collections::BTreeMap;

use maud::{Html, html};
use record::{Nanos, format};

use super::fold;
use crate::view::Course;
use crate::view::course::Step;
use crate::view::logs::{Excerpt, LogLine, time_text};

/// What was seen at one time.
#[derive(Default)]
struct Row<'a> {
    steps: Vec<&'a Step>,
    /// The lines, by column.
    cells: BTreeMap<usize, Vec<Html>>,
}

pub(super) fn section(logs: &[Excerpt], course: Option<&Course>) -> Html {
    let resolution = logs.iter().filter_map(|log| log.resolution).max();
    let course = course.filter(|_| resolution.is_some());
    let has_lines = |log: &&Excerpt| log.selection.as_ref().is_ok_and(|shown| !shown.lines.is_empty());
    let untimed = logs.iter().filter(has_lines).filter(|log| log.resolution.is_none());
    let untimed: Vec<&str> = untimed.map(|log| log.node.as_str()).collect();
    let title = course.map_or("The end of the logs", |_| "Logs around the proof");
    fold::section(
        "logs",
        title,
        &format::count(logs.len(), "node"),
        &html! {
            p.muted {
                @if let Some(resolution) = resolution {
                    "A line has the time at which it was seen in its log, which was looked at every " (format::duration(resolution))
                    ". It is late if the node buffers its output. "
                }
                @if !untimed.is_empty() { "No times were recorded for " (untimed.join(", ")) ", so these are the last lines." }
            }
            div.scroll { table.logs style=(format!("min-width: {}em", 8 + 14 * logs.len())) {
                thead { tr { th scope="col" { "time" } @for log in logs { th scope="col" { (heading(log)) } } } }
                tbody { @for (time, row) in rows(logs, course) {
                    @if !row.cells.is_empty() {
                        tr {
                            td.number { (time_text(time)) }
                            @for column in 0..logs.len() { td { @for line in row.cells.get(&column).into_iter().flatten() { (line) } } }
                        }
                    }
                    @for step in row.steps {
                        tr.(format!("step-{}", step.kind.name())) {
                            td.number { (format::timestamp(step.time)) }
                            td colspan=(logs.len()) { (step.kind.name()) " · " (step.text) }
                        }
                    }
                } }
            } }
        },
    )
}

fn heading(log: &Excerpt) -> Html {
    html! {
        strong { (log.node) } " "
        @if let Some(folder) = &log.folder {
            @if let Some(timed) = &log.timed_path { a href=(format::relative_url(&folder.join(timed))) { "whole log" } " · " }
            a href=(format::relative_url(&folder.join(&log.path))) { @if log.timed_path.is_some() { "as printed" } @else { "whole log" } }
        } @else {
            code { (log.timed_path.as_ref().unwrap_or(&log.path).display()) } " in the run folder"
        }
        @match &log.selection {
            Ok(shown) => {
                @if shown.lines.is_empty() { div { "no lines in this time" } }
                @if shown.left_out > 0 { div { (format::plural(shown.left_out as u64, "line")) " left out" } }
            }
            Err(error) => { div { "unreadable: " (error) } }
        }
    }
}

fn rows<'a>(logs: &[Excerpt], course: Option<&'a Course>) -> BTreeMap<Option<Nanos>, Row<'a>> {
    let mut rows = BTreeMap::<_, Row<'a>>::new();
    for step in course.into_iter().flat_map(|course| &course.steps) {
        rows.entry(Some(step.time)).or_default().steps.push(step);
    }
    for (column, log) in logs.iter().enumerate() {
        for line in log.selection.iter().flat_map(|shown| &shown.lines) {
            let cells = &mut rows.entry(line.time).or_default().cells;
            cells.entry(column).or_default().push(entry(&log.node, line));
        }
    }
    rows
}

fn entry(node: &str, line: &LogLine) -> Html {
    html! {
        div title=(format!("line {}", line.number)) {
            samp { b { (node) } " " @for piece in &line.pieces { @if piece.differs { mark { (piece.text) } } @else { (piece.text) } } }
            @if line.count > 1 {
                div.repeats {
                    (format::plural(line.count as u64, "time"))
                    @if let Some((first, last)) = line.period.filter(|(first, last)| first != last) {
                        ", " (time_text(Some(first))) " to " (time_text(Some(last)))
                    }
                    @if line.pieces.iter().any(|piece| piece.differs) { "; the marked parts differ" }
                }
            }
        }
    }
}
