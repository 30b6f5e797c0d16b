//! Resource usage and bottleneck of a run.
//!
//! Processes that were not sampled throughout have no totals.

use maud::{Html, html};
use record::{FaultWindow, Nanos, Resources, format};

use super::axis::{TimeAxis, ValueAxis};
use super::chart::{
    self,
    Column::{Number, Text},
    Figure, Table,
};

const TOP: f64 = 8.0;
const HEIGHT: f64 = 90.0;

/// Maximum number of distinguishable lines.
const LINES_MAX: usize = 8;

/// CPU usage over time, one line per process. `None` without samples.
pub(super) fn figure(resources: &Resources, faults: &[FaultWindow], time: &TimeAxis) -> Option<Figure> {
    let lines: Vec<(usize, Vec<UsageInterval>)> = (0..resources.processes.len().min(LINES_MAX))
        .map(|process| (process, usage_intervals(resources, process)))
        .filter(|(_, intervals)| !intervals.is_empty())
        .collect();
    let most = lines.iter().flat_map(|(_, line)| line).map(|interval| interval.cores);
    let axis = ValueAxis::linear(TOP, HEIGHT, most.reduce(f64::max)?, |cores| format!("{cores:.1}"));
    let name = |process: usize| resources.processes[process].name.as_str();
    Some(Figure {
        id: "processors",
        heading: "CPU",
        summary: summary(resources),
        legend: html! {
            div.legend { @for (process, _) in &lines { (chart::line_key(&format!("line-{process}"), name(*process))) } }
        },
        plot: (TOP, TOP + HEIGHT),
        frame: chart::value_grid(&axis),
        content: html! {
            (chart::fault_bands(faults, time, TOP, HEIGHT))
            @for (process, line) in &lines { path.(format!("line-{process}")) d=(path(line, time, &axis)) {} }
        },
        how_to_read: html! {
            "CPU cores that each process used between two samples. A process that reaches the number of cores of the machine \
             was limited by CPU."
        },
        table: Table {
            head: vec![Number("from"), Number("to"), Text("process"), Number("cores")],
            rows: lines
                .iter()
                .flat_map(|(process, line)| line.iter().map(|interval| (*process, interval)))
                .map(|(process, interval)| {
                    let times = [format::timestamp(interval.from), format::timestamp(interval.to)];
                    let cells = [name(process).to_owned(), format!("{:.2}", interval.cores)];
                    ((interval.from, interval.to), times.into_iter().chain(cells).collect())
                })
                .collect(),
            left_out: None,
        },
    })
}

struct UsageInterval {
    from: Nanos,
    to: Nanos,
    cores: f64,
}

/// CPU usage of a process between samples, where both have it.
fn usage_intervals(resources: &Resources, process: usize) -> Vec<UsageInterval> {
    let pairs = resources.samples.windows(2).filter_map(|pair| {
        let used = |n: usize| {
            let sample = pair[n].processes.get(process)?.as_ref()?;
            Some(sample.cpu_user.saturating_add(sample.cpu_system))
        };
        let (from, to) = (pair[0].time, pair[1].time);
        let spent = used(1)?.saturating_sub(used(0)?);
        (to > from).then(|| UsageInterval { from, to, cores: spent as f64 / (to - from) as f64 })
    });
    pairs.collect()
}

fn path(line: &[UsageInterval], time: &TimeAxis, axis: &ValueAxis) -> String {
    time.steps(line.iter().map(|interval| (interval.from, interval.to, axis.y(interval.cores))))
}

fn summary(resources: &Resources) -> String {
    let limit = resources.bottleneck.as_ref().map(|found| found.sentence.clone());
    limit.unwrap_or_else(|| "The bottleneck was not determined.".into())
}
