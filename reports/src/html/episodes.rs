//! The episodes of a run, with the nodes in their roles and their steps.

use maud::{Html, html};
use record::{EpisodeRun, Episodes, FaultWindow, LoadChange, ServiceWait, StepRun, format};

use super::chart::{
    self,
    Column::{Number, Text},
};
use super::record_files::RecordFiles;

const ROWS_MAX: usize = 200;

/// One row for each episode that began; `None` for a run without episodes. `faults` are those of the timeline.
pub(super) fn section(episodes: &Episodes, faults: &[FaultWindow], files: RecordFiles) -> Option<Html> {
    let head = [Number("#"), Text("episode"), Text("window"), Text("roles"), Text("steps")];
    (!episodes.is_empty()).then(|| html! {
        section id="episodes" {
            h2 { "Episodes" }
            (chart::table("faults", &head, &html! {
                @if !episodes.background.is_empty() {
                    tr { td.number {} td.text { "background" } td.text { "throughout" } td.text {} td.text { (steps(&episodes.background, faults)) } }
                }
                @for (n, run) in episodes.runs.iter().enumerate().take(ROWS_MAX) { (row(n + 1, run, faults)) }
            }))
            (files.omitted(episodes.runs.len().saturating_sub(ROWS_MAX), "more episode", " in timeline.json"))
            @for wait in episodes.waits.iter().filter(|wait| !wait.has_ended) { p { (given_up(wait)) } }
            p.muted { "Steps have the numbers of the table of faults." }
        }
    })
}

fn row(number: usize, run: &EpisodeRun, faults: &[FaultWindow]) -> Html {
    html! {
        tr {
            td.number { (number) }
            td.text { (run.name) }
            td.text {
                span.nowrap { "from " (format::timestamp(run.began)) } " "
                @match run.ended {
                    Some(ended) => span.nowrap { "to " (format::timestamp(ended)) },
                    None => div.muted { "until the run ended" },
                }
            }
            td.text {
                @for (role, nodes) in &run.roles {
                    div { (role) ": " @if nodes.is_empty() { "no node" } @else { (nodes.join(", ")) } }
                }
            }
            td.text {
                @if let Some(change) = &run.load { div { (load(change)) } }
                (steps(&run.steps, faults))
            }
        }
    }
}

fn steps(steps: &[StepRun], faults: &[FaultWindow]) -> Html {
    html! {
        @for step in steps {
            @if let Some(fault) = faults.get(step.fault) {
                div { "#" (step.fault + 1) " " (fault.label) @if step.is_skipped { " (skipped)" } }
            }
        }
    }
}

fn load(change: &LoadChange) -> String {
    let start = format!("load: {}, from {}", change.label, format::timestamp(change.from));
    let Some(until) = change.until.map(format::timestamp) else {
        return start + " until the run ended";
    };
    let (reads, writes) = (format::plural(change.reads, "read"), format::plural(change.writes, "write"));
    let large = match change.large_values {
        0 => String::new(),
        values => format!(", with {}", format::plural(values.into(), "large value")),
    };
    format!("{start} to {until} ({reads} and {writes} began{large})")
}

fn given_up(wait: &ServiceWait) -> String {
    let who = match &wait.not_serving[..] {
        [] => "The cluster".to_owned(),
        nodes => nodes.join(", "),
    };
    let (from, until) = (format::timestamp(wait.from), format::timestamp(wait.until));
    format!("{who} did not serve from {from} to {until}, so no further episode began.")
}
