//! The Bencher metric format: `{"benchmark": {"measure": {"value", "lower_value", "upper_value"}}}`
//! (<https://bencher.dev/docs/reference/bencher-metric-format>), for `bencher run --adapter json`.
//!
//! Results use Bencher's two built-in measures, with its units: `latency` in nanoseconds and `throughput` in operations
//! per second. Percentiles that the sample is too small for are omitted. Bounds are the recorded 95 % confidence
//! interval, if there is one. The format has only numbers, so a run that has failed is refused.

use std::collections::BTreeMap;
use std::io::Write;

use record::statistic::{self, Output, Point};
use record::{Load, Percentiles, Run, ThresholdUnit};
use serde::Serialize;

use super::{FinishedRun, Format, FormatError};
use crate::view::Header;

/// Maximum length of the run's name within a benchmark's name, which Bencher limits to 1024 characters.
const NAME_CHARS_MAX: usize = 900;
const STORE_CHARS_MAX: usize = 110;

/// Bencher metric format.
pub(super) struct Bmf;

impl Format for Bmf {
    fn name(&self) -> &'static str {
        "bmf"
    }

    fn about(&self) -> &'static str {
        "Bencher metric format, for `bencher run --adapter json`"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let (name, ending) = (finished.run.name(), finished.run.ending());
        let mut benchmarks = benchmarks(name, finished.load()?);
        if ending.has_failed() {
            let format = self.name();
            return Err(FormatError::Failed { format, ending });
        }
        benchmarks.extend(run_statistics(name, &finished.run));
        benchmarks.extend([measured(name, &Header::of(&finished.run))]);
        Ok(out.write_all(text(&benchmarks).as_bytes())?)
    }
}

type Benchmarks = BTreeMap<String, Benchmark>;

/// A measure and its value.
#[derive(Debug, Serialize)]
#[serde(rename_all = "lowercase")]
enum Benchmark {
    Latency(Metric),
    Throughput(Metric),
    /// Several measures, by their names.
    #[serde(untagged)]
    Several(BTreeMap<&'static str, Metric>),
}

#[derive(Debug, Serialize)]
struct Metric {
    value: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    lower_value: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    upper_value: Option<f64>,
}

impl From<f64> for Metric {
    /// A metric without bounds.
    fn from(value: f64) -> Metric {
        Metric { value, lower_value: None, upper_value: None }
    }
}

/// The document of a run. Benchmarks are named `<run>/<operation>` for the throughput of successful operations, and
/// `<run>/<operation>/<measure>/<statistic>` for latencies; `all` is all operations together.
pub fn render(name: &str, load: &Load) -> String {
    text(&benchmarks(name, load))
}

fn text(benchmarks: &Benchmarks) -> String {
    let mut text =
        serde_json::to_string_pretty(benchmarks).expect("a map of strings to finite numbers is valid JSON");
    text.push('\n');
    text
}

/// Prefix of a run's benchmark names.
fn prefix(name: &str) -> String {
    if name.trim().is_empty() { "run".into() } else { name.chars().take(NAME_CHARS_MAX).collect() }
}

/// The format has no text but names. The store gets a benchmark of its own, so that the others keep their history across its versions.
fn measured(name: &str, header: &Header) -> (String, Benchmark) {
    let store = String::from_iter(header.store.as_deref().unwrap_or("unknown").chars().take(STORE_CHARS_MAX));
    let measures = [
        ("start-time-seconds", header.start_s()),
        ("length-seconds", header.length_s),
        ("throughput", header.ok_per_s),
    ];
    let known = measures.into_iter().filter_map(|(measure, value)| Some((measure, Metric::from(value?))));
    (format!("{}/store/{store}", prefix(name)), Benchmark::Several(known.collect()))
}

/// Whole-run statistics, as the measure that fits their unit.
fn run_statistics(name: &str, run: &Run) -> Benchmarks {
    let name = prefix(name);
    let statistics = statistic::of_run(Output::Bencher, run);
    statistics
        .map(|(statistic, value)| {
            let benchmark = match statistic.unit {
                ThresholdUnit::Nanoseconds => Benchmark::Latency(value.into()),
                _ => Benchmark::Throughput(value.into()),
            };
            (format!("{name}/{}", statistic.name), benchmark)
        })
        .collect()
}

fn benchmarks(name: &str, load: &Load) -> Benchmarks {
    let name = prefix(name);
    let mut benchmarks = Benchmarks::new();
    let mut rate = |operation: &str, rate: Option<f64>| {
        let benchmark = rate.map(|value| Benchmark::Throughput(value.into()));
        benchmarks.extend(benchmark.map(|benchmark| (format!("{name}/{operation}"), benchmark)));
    };
    rate("all", load.ok_per_second());
    for operation in load.operations.keys() {
        rate(operation.as_str(), load.ok_per_second_of(*operation));
    }
    for (operation, measure, percentiles) in load.latencies() {
        for (statistic, metric) in statistics(percentiles) {
            let name = format!("{name}/{operation}/{measure}/{statistic}");
            benchmarks.insert(name, Benchmark::Latency(metric));
        }
    }
    benchmarks
}

fn statistics(p: &Percentiles) -> impl Iterator<Item = (&'static str, Metric)> {
    statistic::latencies(Output::Bencher).filter_map(|(statistic, point)| {
        let value = match point {
            Point::Mean => p.mean,
            point => p.at(point).map(|nanos| nanos as f64),
        };
        let bounds = p.interval(point);
        let metric = Metric {
            value: value.filter(|value| value.is_finite())?,
            lower_value: bounds.map(|(lower, _)| lower as f64),
            upper_value: bounds.map(|(_, upper)| upper as f64),
        };
        Some((statistic.name, metric))
    })
}
