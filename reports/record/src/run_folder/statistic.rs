//! The statistics registry: [`STATISTICS`] lists every number that describes a run.
//!
//! Page, terminal, live screen, CSV, Prometheus, Bencher and comparisons are generated from this list. **To add a
//! percentile or a number of the whole run**, add one entry, for example for the 75th percentile:
//!
//! ```text
//! Statistic::percentile("p75", "p75", 750_000, EVERYWHERE),
//! ```
//!
//! Runs then record it with its confidence interval (`load.json` and streams have it in
//! [`further`](super::Percentiles::further)), and every output includes it. Programs rely on the names: never change or
//! reuse one.

use super::{LoadVerdict, ProcessRole, Run, ThresholdUnit};
use crate::Recovery;
use crate::statistics::{QUANTILE_SCALE, median};

/// All statistics, in display order.
pub const STATISTICS: &[Statistic] = &[
    // Page, terminal and JSON show the throughput next to the planned rate, and the live screen shows the current value.
    Statistic::of_run(
        "throughput",
        "throughput",
        ThresholdUnit::PerSecond,
        Better::Higher,
        |run| run.load.as_ref()?.ok_per_second(),
        &[Output::Compare],
    ),
    Statistic::of_latencies("min", "min", Point::Min, &[Output::Page, Output::Csv, Output::Json]),
    Statistic::of_latencies("mean", "mean", Point::Mean, &[Output::Csv, Output::Bencher, Output::Json]),
    Statistic::percentile("p50", "p50", 500_000, EVERYWHERE),
    Statistic::percentile(
        "p90",
        "p90",
        900_000,
        &[Output::Page, Output::Screen, Output::Csv, Output::Prometheus, Output::Bencher, Output::Json],
    ),
    // Only in tests, to show that an entry is enough.
    #[cfg(test)]
    Statistic::percentile("p95", "p95", 950_000, EVERYWHERE),
    Statistic::percentile("p99", "p99", 990_000, EVERYWHERE),
    Statistic::percentile(
        "p999",
        "p99.9",
        999_000,
        &[
            Output::Page,
            Output::Terminal,
            Output::Screen,
            Output::Csv,
            Output::Prometheus,
            Output::Bencher,
            Output::Json,
            Output::Compare,
        ],
    ),
    Statistic::percentile("p9999", "p99.99", 999_900, &[Output::Csv, Output::Prometheus]),
    Statistic::of_latencies(
        "max",
        "max",
        Point::Max,
        &[
            Output::Headline,
            Output::Page,
            Output::Terminal,
            Output::Screen,
            Output::Csv,
            Output::Prometheus,
            Output::Json,
        ],
    ),
    // In a run of `chaos`, failures are expected. What the generator could not send is no error of the store.
    Statistic::of_run(
        "error_rate",
        "error rate",
        ThresholdUnit::Share,
        Better::Lower,
        |run| {
            let load = run.load.as_ref().filter(|_| run.verdict.is_none())?;
            let is_generator_bound = matches!(load.verdict, LoadVerdict::GeneratorBound(_));
            let all = load.counts.total() - if is_generator_bound { load.counts.unsent } else { 0 };
            (all > 0).then(|| (all - load.counts.ok) as f64 / all as f64)
        },
        &[Output::Compare],
    ),
    Statistic::of_run(
        "client_cpu",
        "client CPU per operation",
        ThresholdUnit::Nanoseconds,
        Better::Lower,
        |run| {
            let load = run.load.as_ref().filter(|load| load.counts.ok > 0)?;
            Some(load.client_cpu? as f64 / load.counts.ok as f64)
        },
        &[Output::Compare],
    ),
    Statistic::of_run(
        "server_cpu",
        "server CPU per operation",
        ThresholdUnit::Nanoseconds,
        Better::Lower,
        |run| Some(run.resources.as_ref()?.cpu_us_per_ok(ProcessRole::Server)? * 1e3),
        &[Output::Compare],
    ),
    Statistic::of_faults("new_leader", "time to new leader", Recovery::to_new_leader),
    Statistic::of_faults("first_write", "time to first write", Recovery::to_first_write),
    Statistic::of_run(
        "write_gap",
        "longest write gap",
        ThresholdUnit::Nanoseconds,
        Better::Lower,
        |run| {
            let faults = run.timeline.as_ref()?.faults.iter();
            Some(faults.filter_map(|fault| fault.recovery.longest_write_gap).max()? as f64)
        },
        &[Output::Compare],
    ),
    Statistic::of_faults("throughput_back", "time to 90 % of throughput", Recovery::to_throughput),
];

/// All outputs. CSV, the live screen, the list of runs and the tables of a page show only latencies, and ignore numbers of
/// the whole run.
pub const EVERYWHERE: &[Output] = &[
    Output::Headline,
    Output::List,
    Output::Page,
    Output::Terminal,
    Output::Screen,
    Output::Csv,
    Output::Prometheus,
    Output::Bencher,
    Output::Json,
    Output::Compare,
];

/// Outputs that show statistics. Records and streams contain all of them. A new format uses the closest of these outputs,
/// such as [`Output::Csv`] for columns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Output {
    /// The key numbers of a run: at the top of its page, in Markdown, as counters of a trace, in the line for a probe.
    Headline,
    /// The list of recorded runs.
    List,
    /// The tables of a page.
    Page,
    /// The summary on a terminal, and the table of a sweep.
    Terminal,
    /// The live screen.
    Screen,
    /// Comma-separated values.
    Csv,
    /// The text format of Prometheus. It ignores the mean, which is `_sum` divided by `_count` of its histograms.
    Prometheus,
    /// The metric format of Bencher.
    Bencher,
    /// The summary as JSON, and the points of a sweep.
    Json,
    /// Comparisons of runs. More metrics need more runs per side, because of the correction for multiple comparisons.
    Compare,
}

/// A number that describes a run, and how to compute it.
#[derive(Debug, Clone, Copy)]
pub struct Statistic {
    /// Name in machine-readable outputs: field, column, or part of a name.
    pub name: &'static str,
    /// Human-readable name.
    pub label: &'static str,
    pub unit: ThresholdUnit,
    /// Whether lower or higher is better.
    pub better: Better,
    /// Where the value comes from.
    pub source: Source,
    /// Outputs that show the statistic.
    pub outputs: &'static [Output],
}

/// Direction of improvement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Better {
    /// Lower is better.
    Lower,
    /// Higher is better.
    Higher,
}

/// Source of a statistic's value.
#[derive(Debug, Clone, Copy)]
pub enum Source {
    /// A set of latencies. A run has many: one per operation and [`super::Measure`], and one per interval.
    Latencies(Point),
    /// The whole run.
    Run(fn(&Run) -> Option<f64>),
    /// Each fault of a run, infinite if the cluster never recovered. The value for the run is the median.
    Faults(fn(&Recovery) -> Option<f64>),
}

/// A point of a distribution. Any percentile can be an entry of [`STATISTICS`]. Another kind of point also needs a field
/// in [`super::Percentiles`], and code that computes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Point {
    /// The smallest value.
    Min,
    Mean,
    /// The percentile in millionths: 990,000 is the 99th.
    Percentile(u32),
    /// The largest value.
    Max,
}

impl Statistic {
    const fn of_latencies(
        name: &'static str,
        label: &'static str,
        point: Point,
        outputs: &'static [Output],
    ) -> Statistic {
        Statistic {
            name,
            label,
            unit: ThresholdUnit::Nanoseconds,
            better: Better::Lower,
            source: Source::Latencies(point),
            outputs,
        }
    }

    const fn percentile(
        name: &'static str,
        label: &'static str,
        millionths: u32,
        outputs: &'static [Output],
    ) -> Statistic {
        assert!(millionths > 0 && millionths < QUANTILE_SCALE);
        Statistic::of_latencies(name, label, Point::Percentile(millionths), outputs)
    }

    const fn of_run(
        name: &'static str,
        label: &'static str,
        unit: ThresholdUnit,
        better: Better,
        value: fn(&Run) -> Option<f64>,
        outputs: &'static [Output],
    ) -> Statistic {
        Statistic { name, label, unit, better, source: Source::Run(value), outputs }
    }

    const fn of_faults(
        name: &'static str,
        label: &'static str,
        time: fn(&Recovery) -> Option<f64>,
    ) -> Statistic {
        Statistic {
            name,
            label,
            unit: ThresholdUnit::Nanoseconds,
            better: Better::Lower,
            source: Source::Faults(time),
            outputs: &[Output::Compare],
        }
    }

    /// The value for a whole run; `None` for latency statistics, or if the record lacks it.
    pub fn of(&self, run: &Run) -> Option<f64> {
        match self.source {
            Source::Latencies(_) => None,
            Source::Run(value) => value(run),
            Source::Faults(time) => {
                let faults = run.timeline.iter().flat_map(|timeline| &timeline.faults);
                let times: Vec<f64> = faults.filter_map(|fault| time(&fault.recovery)).collect();
                median(&times)
            }
        }
    }
}

/// The latency statistics that an output shows, with their point of the distribution.
pub fn latencies(output: Output) -> impl Iterator<Item = (&'static Statistic, Point)> + Clone {
    shown_in(output).filter_map(|statistic| match statistic.source {
        Source::Latencies(point) => Some((statistic, point)),
        Source::Run(_) | Source::Faults(_) => None,
    })
}

/// The [`latencies`] of an output that are percentiles.
pub fn percentiles_in(output: Output) -> impl Iterator<Item = (&'static Statistic, Point)> + Clone {
    latencies(output).filter(|(_, point)| matches!(point, Point::Percentile(_)))
}

/// The whole-run statistics that an output shows.
pub fn of_runs(output: Output) -> impl Iterator<Item = &'static Statistic> + Clone {
    shown_in(output).filter(|statistic| !matches!(statistic.source, Source::Latencies(_)))
}

/// The whole-run statistics that an output shows, with their values for this run, if finite.
pub fn of_run(output: Output, run: &Run) -> impl Iterator<Item = (&'static Statistic, f64)> {
    let known = of_runs(output).filter_map(|statistic| Some((statistic, statistic.of(run)?)));
    known.filter(|(_, value)| value.is_finite())
}

/// All percentiles, in millionths.
pub fn percentiles() -> impl Iterator<Item = (&'static Statistic, u32)> + Clone {
    STATISTICS.iter().filter_map(|statistic| match statistic.source {
        Source::Latencies(Point::Percentile(millionths)) => Some((statistic, millionths)),
        _ => None,
    })
}

fn shown_in(output: Output) -> impl Iterator<Item = &'static Statistic> + Clone {
    STATISTICS.iter().filter(move |statistic| statistic.outputs.contains(&output))
}
