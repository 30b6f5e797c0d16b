//! Prometheus text exposition format 0.0.4
//! (<https://prometheus.io/docs/instrumenting/exposition_formats/>), for node_exporter's textfile collector. A live `/metrics`
//! endpoint can be built from a [`Page`] as well.
//!
//! Every metric family has HELP and TYPE, and its samples follow in one block. Units are seconds and operations. Label
//! values are escaped and label names checked. Unknown values have no sample. Names start with `whitewater_`, and their
//! meaning never changes.

mod labels;

use std::io::Write;

use hdrhistogram::Histogram;
use record::hlog::IntervalLog;
use record::statistic::{self, Output, Point};
use record::statistics::QUANTILE_SCALE;
use record::{AnomalyKind, CheckName, CheckStatus, Counts, Ending, Load, Nanos, Tag, ThresholdUnit};

pub use labels::{LabelError, Labels, RESERVED};

use super::{FinishedRun, Format, FormatError};
use crate::view::Header;

/// Prometheus text format.
pub(super) struct Prometheus;

impl Format for Prometheus {
    fn name(&self) -> &'static str {
        "prometheus"
    }

    fn about(&self) -> &'static str {
        "Text exposition format, for node_exporter's textfile collector"
    }

    fn has_histograms(&self) -> bool {
        true
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let header = Header::of(&finished.run);
        let labels = [("run", finished.run.name()), ("store", header.store.as_deref().unwrap_or_default())];
        let labels = Labels::new(labels).expect("the names are valid and not reserved");
        let series = finished.histograms.as_ref().map(Series::of).unwrap_or_default();
        let (mut page, ending) = (Page::new(&labels), finished.run.ending());
        page.ending(&ending, lost_writes(finished));
        page.header(&header);
        match &finished.run.load {
            Some(load) => page.load(load, &series, ending.has_failed()),
            None => page.valid(ending.is_good()),
        }
        for (statistic, value) in statistic::of_run(Output::Prometheus, &finished.run) {
            let (unit, value) = match statistic.unit {
                ThresholdUnit::Nanoseconds => ("_seconds", value / 1e9),
                _ => ("", value),
            };
            let name = format!("whitewater_{}{unit}", statistic.name);
            page.single(&name, "gauge", statistic.label, value);
        }
        Ok(out.write_all(page.text().as_bytes())?)
    }
}

/// The number of acknowledged writes that were lost, if a check has counted them.
fn lost_writes(finished: &FinishedRun) -> Option<u64> {
    let anomalies = finished.judged().anomalies;
    let lost = anomalies.iter().find(|one| one.kind == AnomalyKind::LostWrites);
    let mut checks = finished.run.verdict.iter().flat_map(|verdict| &verdict.checks);
    let has_none =
        checks.any(|check| check.name == CheckName::LostWrites && check.status == CheckStatus::Pass);
    lost.map(|lost| lost.count).or(has_none.then_some(0))
}

/// Upper bounds of the buckets: 50 µs to 1 min, three per decade.
const BOUNDS: [Nanos; 19] = [
    50_000,
    100_000,
    250_000,
    500_000,
    1_000_000,
    2_500_000,
    5_000_000,
    10_000_000,
    25_000_000,
    50_000_000,
    100_000_000,
    250_000_000,
    500_000_000,
    1_000_000_000,
    2_500_000_000,
    5_000_000_000,
    10_000_000_000,
    30_000_000_000,
    60_000_000_000,
];

/// A histogram with its labels.
#[derive(Debug, Clone)]
pub struct Series {
    /// The operation; `all` is all operations together.
    pub operation: String,
    /// Outcome of the operations; empty if the tag has none.
    pub outcome: String,
    /// Kind of latency; empty if the tag has none.
    pub measure: String,
    /// Latencies in nanoseconds.
    pub histogram: Histogram<u64>,
}

impl Series {
    /// The series of a log, summed over the run, by their tags `<operation>.<outcome>.<measure>`. The main series has no
    /// tag and is skipped, because it is the sum of others. A tag of another form becomes the operation.
    pub fn of(log: &IntervalLog) -> Vec<Series> {
        let tags = log.tags();
        tags.into_iter()
            .flatten()
            .filter_map(|tag| {
                let histogram = log.total(Some(tag))?;
                Some(match Tag::parse(tag) {
                    Some(tag) => Series::tagged(tag, histogram),
                    None => Series {
                        operation: tag.to_owned(),
                        outcome: String::new(),
                        measure: String::new(),
                        histogram,
                    },
                })
            })
            .collect()
    }

    /// The series with the labels of a tag.
    pub fn tagged(tag: Tag, histogram: Histogram<u64>) -> Series {
        Series {
            operation: tag.operation.as_str().to_owned(),
            outcome: tag.outcome.as_str().to_owned(),
            measure: tag.measure.as_str().to_owned(),
            histogram,
        }
    }
}

/// The metrics of a load, finished or running. `labels` are added to every sample; `histograms` may be empty.
pub fn render(load: &Load, labels: &Labels, histograms: &[Series]) -> String {
    let mut page = Page::new(labels);
    page.load(load, histograms, false);
    page.text()
}

/// Builds a page family by family.
#[derive(Debug)]
pub struct Page<'a> {
    labels: &'a Labels,
    text: String,
}

impl<'a> Page<'a> {
    /// An empty page; `labels` are added to every sample.
    pub fn new(labels: &'a Labels) -> Page<'a> {
        Page { labels, text: String::new() }
    }

    pub fn text(self) -> String {
        self.text
    }

    fn ending(&mut self, ending: &Ending, lost_writes: Option<u64>) {
        self.family("whitewater_ending", "gauge", "1 for the way in which the run ended.");
        self.count("whitewater_ending", &[("ending", ending.kind.name())], 1);
        if let Some(code) = ending.exit_code {
            self.single("whitewater_exit_code", "gauge", "Exit code of the run.", code.into());
        }
        if let Some(lost) = lost_writes {
            let help = "Acknowledged writes that the final reads lack.";
            self.single("whitewater_lost_writes", "gauge", help, lost as f64);
        }
    }

    fn header(&mut self, header: &Header) {
        for (name, help, value) in [
            ("whitewater_start_time_seconds", "Start of the run, since 1970.", header.start_s()),
            ("whitewater_length_seconds", "Length of the load, without warm-up and drain.", header.length_s),
            (
                "whitewater_throughput_operations_per_second",
                "Successful operations per second of the whole load.",
                header.ok_per_s,
            ),
        ] {
            if let Some(value) = value {
                self.single(name, "gauge", help, value);
            }
        }
    }

    fn valid(&mut self, is_valid: bool) {
        let help = "1 if the run has passed and its load is valid, else 0.";
        self.single("whitewater_valid", "gauge", help, u8::from(is_valid).into());
    }

    fn load(&mut self, load: &Load, histograms: &[Series], has_failed: bool) {
        operations(load, self);
        generator(load, self);
        self.valid(!has_failed && Ending::of_validity(load).is_good());
        endpoints(load, self);
        percentiles(load, self);
        buckets(histograms.iter(), self);
    }

    /// Starts a family; its samples must follow.
    pub fn family(&mut self, name: &str, kind: &str, help: &str) {
        self.text += &format!("# HELP {name} {}\n# TYPE {name} {kind}\n", labels::escape_help(help));
    }

    /// Adds a sample to the current family.
    pub fn sample(&mut self, name: &str, labels: &[(&str, &str)], value: f64) {
        self.text += &format!("{name}{} {value}\n", self.labels.with(labels));
    }

    /// Adds an integer sample.
    pub fn count(&mut self, name: &str, labels: &[(&str, &str)], value: u64) {
        self.text += &format!("{name}{} {value}\n", self.labels.with(labels));
    }

    /// Adds the outcome counts of an operation.
    pub fn results(&mut self, operation: &str, counts: Counts) {
        for (result, count) in [
            ("ok", counts.ok),
            ("failed", counts.failed),
            ("unknown", counts.unknown),
            ("unsent", counts.unsent),
        ] {
            let labels = [("operation", operation), ("result", result)];
            self.count("whitewater_operations_total", &labels, count);
        }
    }

    /// Adds a family with a single sample.
    pub fn single(&mut self, name: &str, kind: &str, help: &str, value: f64) {
        self.family(name, kind, help);
        self.sample(name, &[], value);
    }
}

fn operations(load: &Load, page: &mut Page<'_>) {
    page.family(
        "whitewater_operations_total",
        "counter",
        "Operations by outcome: ok, failed, unknown or unsent.",
    );
    for (operation, numbers) in &load.operations {
        page.results(operation.as_str(), numbers.counts);
    }
    if load.operations.values().any(|numbers| !numbers.outcomes.is_empty()) {
        page.family("whitewater_outcomes_total", "counter", "Operations by how they ended, in detail.");
        for (operation, numbers) in &load.operations {
            for (outcome, ended) in &numbers.outcomes {
                let labels = [("operation", operation.as_str()), ("outcome", outcome.as_str())];
                page.count("whitewater_outcomes_total", &labels, ended.count);
            }
        }
    }
}

fn generator(load: &Load, page: &mut Page<'_>) {
    let counters = [
        ("whitewater_planned_operations_total", "Operations that the plan wanted to start.", load.planned),
        ("whitewater_attempts_total", "Requests sent: first ones, redirects and retries.", load.attempts),
        ("whitewater_redirects_total", "Requests sent again because a node redirected.", load.redirects),
        ("whitewater_retries_total", "Requests sent again for any other reason.", load.retries),
        (
            "whitewater_integrity_errors_total",
            "Reads that returned a value nobody can have written there.",
            load.integrity_errors,
        ),
    ];
    for (name, help, value) in counters {
        if name == "whitewater_attempts_total" && load.attempts < load.counts.ok {
            // Older records do not have this counter.
            continue;
        }
        page.family(name, "counter", help);
        page.count(name, &[], value);
    }
    if let Some(cpu) = load.client_cpu {
        let help = "CPU time of the load generator.";
        page.single("whitewater_client_cpu_seconds_total", "counter", help, seconds(cpu));
    }
    if let Some(rate) = load.rate {
        let help = "Operations a second that the plan asks for.";
        page.single("whitewater_offered_operations_per_second", "gauge", help, rate);
    }
    if let Some((length, _)) = load.longest_write_gap {
        let help = "Longest time without any acknowledged write.";
        page.single("whitewater_longest_write_gap_seconds", "gauge", help, seconds(length));
    }
}

fn endpoints(load: &Load, page: &mut Page<'_>) {
    if load.endpoints.is_empty() {
        return;
    }
    page.family("whitewater_endpoint_attempts_total", "counter", "Requests sent to each endpoint.");
    for one in &load.endpoints {
        let node = one.node.as_deref().unwrap_or_default();
        let labels = [("endpoint", one.endpoint.as_str()), ("node", node)];
        page.count("whitewater_endpoint_attempts_total", &labels, one.attempts);
    }
    page.family("whitewater_endpoint_answers_total", "counter", "Requests that each endpoint answered.");
    for one in &load.endpoints {
        let node = one.node.as_deref().unwrap_or_default();
        let labels = [("endpoint", one.endpoint.as_str()), ("node", node)];
        page.count("whitewater_endpoint_answers_total", &labels, one.ok);
    }
}

fn percentiles(load: &Load, page: &mut Page<'_>) {
    const NAME: &str = "whitewater_latency_percentile_seconds";
    page.family(
        NAME,
        "gauge",
        "Latency of operations that ended ok, as the record has it; a percentile that the sample cannot support has no sample.",
    );
    for (operation, measure, percentiles) in load.latencies() {
        for (_, point) in statistic::latencies(Output::Prometheus) {
            let quantile = match point {
                Point::Min => 0.0,
                Point::Mean => continue,
                Point::Percentile(millionths) => f64::from(millionths) / f64::from(QUANTILE_SCALE),
                Point::Max => 1.0,
            };
            let Some(value) = percentiles.at(point) else {
                continue;
            };
            let quantile = quantile.to_string();
            let labels = [("operation", operation), ("measure", measure), ("quantile", quantile.as_str())];
            page.sample(NAME, &labels, seconds(value));
        }
    }
}

/// Adds the family of latency histograms, unless there are none.
pub fn buckets<'a>(histograms: impl ExactSizeIterator<Item = &'a Series>, page: &mut Page<'_>) {
    if histograms.len() == 0 {
        return;
    }
    page.family(
        "whitewater_latency_seconds",
        "histogram",
        "Latency by operation, outcome and measure. A value counts below a bound if the step of the histogram that it fell into begins at or below it (three digits).",
    );
    for series in histograms {
        let labels = [
            ("operation", series.operation.as_str()),
            ("outcome", series.outcome.as_str()),
            ("measure", series.measure.as_str()),
        ];
        let (below, sum) = cumulative(&series.histogram);
        for (bound, count) in BOUNDS.iter().zip(below) {
            let bound = seconds(*bound).to_string();
            let labels = [labels[0], labels[1], labels[2], ("le", bound.as_str())];
            page.count("whitewater_latency_seconds_bucket", &labels, count);
        }
        let count = series.histogram.len();
        let infinite = [labels[0], labels[1], labels[2], ("le", "+Inf")];
        page.count("whitewater_latency_seconds_bucket", &infinite, count);
        page.sample("whitewater_latency_seconds_sum", &labels, sum / 1e9);
        page.count("whitewater_latency_seconds_count", &labels, count);
    }
}

/// The number of values at or below each bound, and the sum of all values in nanoseconds, each at the middle of its
/// bucket.
fn cumulative(histogram: &Histogram<u64>) -> ([u64; BOUNDS.len()], f64) {
    let mut below = [0_u64; BOUNDS.len()];
    let mut sum = 0.0;
    for step in histogram.iter_recorded() {
        let (value, count) = (step.value_iterated_to(), step.count_at_value());
        sum += histogram.median_equivalent(value) as f64 * count as f64;
        let lowest = histogram.lowest_equivalent(value);
        for (bound, below) in BOUNDS.iter().zip(&mut below) {
            if lowest <= *bound {
                *below = below.saturating_add(count);
            }
        }
    }
    (below, sum)
}

fn seconds(ns: Nanos) -> f64 {
    ns as f64 / 1e9
}
