//! Resource usage and bottleneck of a run.
//!
//! Processes that were not sampled throughout have no totals.

use maud::html;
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

const MIB: f64 = 1024.0 * 1024.0;

/// What a process has used between two samples.
struct Usage {
    from: Nanos,
    to: Nanos,
    cores: f64,
    /// Resident memory at the end, in bytes.
    memory: u64,
}

/// A process that has samples.
struct Line<'a> {
    name: &'a str,
    class: String,
    usage: Vec<Usage>,
}

/// A chart of one part of [`Usage`].
struct Quantity {
    id: &'static str,
    heading: &'static str,
    value: fn(&Usage) -> f64,
    /// The axis reaches at least this value, so that its labels differ.
    axis_min: f64,
    text: fn(f64) -> String,
    how_to_read: &'static str,
}

const CPU: Quantity = Quantity {
    id: "processors",
    heading: "CPU",
    value: |usage| usage.cores,
    axis_min: 0.1,
    text: |cores| format!("{cores:.2} cores"),
    how_to_read: "CPU cores that each process used between two samples; a server includes its child processes. A process that \
                  reaches the number of cores of the machine was limited by CPU.",
};

const MEMORY: Quantity = Quantity {
    id: "memory",
    heading: "Memory",
    value: |usage| usage.memory as f64 / MIB,
    axis_min: 4.0,
    text: |mib| format::bytes((mib * MIB) as u64),
    how_to_read: "Resident memory of each process; of a server with several processes, that of the largest. The numbers are in the \
                  data of the CPU chart.",
};

/// CPU and memory over time, one line per process. Empty without samples.
pub(super) fn figures(resources: &Resources, faults: &[FaultWindow], time: &TimeAxis) -> Vec<Figure> {
    let lines = resources.processes.iter().enumerate().take(LINES_MAX).map(|(index, process)| Line {
        name: &process.name,
        class: format!("line-{index}"),
        usage: usage(resources, index, time),
    });
    let lines = Vec::from_iter(lines.filter(|line| !line.usage.is_empty()));
    let Some(mut cpu) = figure(&CPU, &lines, faults, time) else {
        return Vec::new();
    };
    if let Some(bottleneck) = &resources.bottleneck {
        cpu.summary.clone_from(&bottleneck.sentence);
    }
    cpu.table = table(&lines);
    let mut figures = Vec::from_iter(std::iter::once(cpu).chain(figure(&MEMORY, &lines, faults, time)));
    if resources.processes.len() > LINES_MAX {
        for figure in &mut figures {
            figure.summary += &format!(" Only the first {LINES_MAX} processes are drawn.");
        }
    }
    figures
}

fn figure(
    quantity: &Quantity,
    lines: &[Line<'_>],
    faults: &[FaultWindow],
    time: &TimeAxis,
) -> Option<Figure> {
    let (value, text) = (quantity.value, quantity.text);
    let all = lines.iter().flat_map(|line| line.usage.iter().map(move |usage| (line.name, usage)));
    let (name, most) = all.max_by(|(_, a), (_, b)| value(a).total_cmp(&value(b)))?;
    let axis = ValueAxis::linear(TOP, HEIGHT, value(most).max(quantity.axis_min), text);
    let path = |usage: &[Usage]| time.steps(usage.iter().map(|one| (one.from, one.to, axis.y(value(one)))));
    Some(Figure {
        id: quantity.id,
        heading: quantity.heading,
        summary: format!("Maximum {}: {name}, around {}.", text(value(most)), format::timestamp(most.to)),
        legend: html! { div.legend { @for line in lines { (chart::line_key(&line.class, line.name)) } } },
        plot: (TOP, TOP + HEIGHT),
        frame: chart::value_grid(&axis),
        content: html! {
            (chart::fault_bands(faults, time, TOP, HEIGHT))
            @for line in lines { path.(line.class.as_str()) d=(path(&line.usage)) {} }
        },
        how_to_read: html! { (quantity.how_to_read) " A line has a gap around the time in which its process did not exist." },
        table: Table { head: Vec::new(), rows: Vec::new(), left_out: None },
    })
}

/// The usage of a process between the samples on the axis, where both have it.
fn usage(resources: &Resources, process: usize, time: &TimeAxis) -> Vec<Usage> {
    let pairs = resources.samples.windows(2).filter_map(|pair| {
        let (first, second) =
            (pair[0].processes.get(process)?.as_ref()?, pair[1].processes.get(process)?.as_ref()?);
        let [before, after] = [first, second].map(|sample| sample.cpu_user.saturating_add(sample.cpu_system));
        let (from, to, memory) = (pair[0].time, pair[1].time, second.rss_bytes);
        // A process without memory is about to end.
        (from < to.min(time.end) && memory > 0).then(|| Usage {
            from,
            to,
            cores: after.saturating_sub(before) as f64 / (to - from) as f64,
            memory,
        })
    });
    pairs.collect()
}

fn table(lines: &[Line<'_>]) -> Table {
    let mut rows = Vec::new();
    for line in lines {
        rows.extend(line.usage.iter().map(|usage| {
            let times = [usage.from, usage.to].map(format::timestamp);
            let cells = [line.name.to_owned(), format!("{:.2}", usage.cores), format::bytes(usage.memory)];
            ((usage.from, usage.to), times.into_iter().chain(cells).collect::<Vec<String>>())
        }));
    }
    let head = vec![Number("from"), Number("to"), Text("process"), Number("cores"), Number("memory")];
    Table { head, rows, left_out: None }
}
