//! Comma-separated values (RFC 4180): one table of intervals, one of totals.
//!
//! The header names every column with its unit. Unknown values are empty fields. Fields are quoted if needed. Lines end
//! in a line feed only, which all readers accept. Numbers have a decimal point everywhere, so that programs can rely on it;
//! a spreadsheet in a country with decimal commas has to import the file.

use std::io::Write;
use std::iter::once;
use std::time::{Duration, UNIX_EPOCH};

use record::statistic::{self, Output, Point};
use record::{Interval, Load, LoopKind, Measure, Nanos, OperationLoad, Percentiles};

use super::{FinishedRun, Format, FormatError, Selection};
use crate::view::Header;

/// Totals as CSV.
pub(super) struct Csv;

impl Format for Csv {
    fn name(&self) -> &'static str {
        "csv"
    }

    fn about(&self) -> &'static str {
        "Totals by operation, outcome and measure, comma-separated"
    }

    fn write(&self, run: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        for row in with_header(&totals(run.load()?), run) {
            writeln!(out, "{row}")?;
        }
        Ok(())
    }
}

/// Intervals as CSV.
pub(super) struct CsvIntervals;

impl Format for CsvIntervals {
    fn name(&self) -> &'static str {
        "csv-intervals"
    }

    fn about(&self) -> &'static str {
        "Intervals, comma-separated"
    }

    fn write(&self, run: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let load = run.load()?;
        // Only the log of histograms says when the run's clock was at zero: the manifest's start is seconds earlier.
        let log = Selection::default().read(&run.folder).ok();
        let zero = log.and_then(|log| log.start.duration_since(UNIX_EPOCH).ok());
        let times = load.intervals.iter().map(|interval| {
            let since_epoch = zero.map(|zero| zero.saturating_add(Duration::from_nanos(interval.start)));
            since_epoch.map(time_of_day).unwrap_or_default()
        });
        let rows = with_header(&intervals(&load.intervals), run);
        for (row, time) in rows.iter().zip(once("start_utc".to_owned()).chain(times)) {
            writeln!(out, "{row},{time}")?;
        }
        Ok(())
    }
}

/// The rows of a table, each with the ending and the [`Header`], so that these survive filtering, and joining with the rows of other runs.
fn with_header(table: &str, run: &FinishedRun) -> Vec<String> {
    let (ending, header) = (run.run.ending(), Header::of(&run.run));
    let cells = [
        ("ending", Some(ending.kind.name().to_owned())),
        ("exit_code", ending.exit_code.map(|code| code.to_string())),
        ("store", header.store),
        ("run_started_at", header.started_at),
        ("run_length_s", header.length_s.map(|length| format!("{length:.3}"))),
        ("run_ok_per_s", header.ok_per_s.map(|rate| format!("{rate:.3}"))),
    ];
    let names = cells.each_ref().map(|(name, _)| *name).join(",");
    let values = cells.map(|(_, value)| field(&edges::text::printable(&value.unwrap_or_default()))).join(",");
    let rows = table.lines().enumerate();
    rows.map(|(number, row)| format!("{row},{}", if number == 0 { &names } else { &values })).collect()
}

/// RFC 3339 in UTC, to the millisecond.
fn time_of_day(since_epoch: Duration) -> String {
    let second = record::rfc3339(since_epoch.as_secs().saturating_mul(1000));
    format!("{}.{:03}Z", second.trim_end_matches('Z'), since_epoch.subsec_millis())
}

/// One row per interval: its time, outcomes of operations that ended in it, and latency of those planned in it.
pub fn intervals(intervals: &[Interval]) -> String {
    let mut text = format!("start_s,end_s,planned,ok,failed,unknown,unsent,{}\n", columns());
    for interval in intervals {
        let counts = interval.counts;
        text += &format!(
            "{},{},{},{},{},{},{},{}\n",
            seconds(interval.start),
            seconds(interval.end),
            interval.planned,
            counts.ok,
            counts.failed,
            counts.unknown,
            counts.unsent,
            percentiles(&interval.latency)
        );
    }
    text
}

/// One row per operation, outcome and measure; `all` is all operations together.
///
/// The outcome is a detailed one (`ok`, `not_found`, `timeout_client`…), or `good` for the three successful ones
/// together, or `planned` for all planned operations, where failures count as infinitely slow (a percentile among them is
/// empty).
pub fn totals(load: &Load) -> String {
    let mut text = format!("operation,outcome,measure,{}\n", columns());
    for (name, totals) in load.by_operation() {
        text += &operation(name, totals, load.kind);
    }
    text
}

fn operation(name: &str, load: &OperationLoad, kind: LoopKind) -> String {
    let measure = Measure::main(kind != LoopKind::Closed).as_str();
    let good = load.latencies().map(|(measure, values)| ("good", measure, values));
    let planned = load.scheduled.iter();
    let planned = planned.map(|values| ("planned", Measure::Response.as_str(), values));
    let detailed = load.outcomes.iter().map(|(outcome, load)| (outcome.as_str(), measure, &load.latency));
    good.chain(planned)
        .chain(detailed)
        .map(|(outcome, measure, values)| {
            format!("{},{outcome},{measure},{}\n", field(name), percentiles(values))
        })
        .collect()
}

/// Names of the latency columns, in nanoseconds.
fn columns() -> String {
    let names = statistic::latencies(Output::Csv).map(|(statistic, _)| format!(",{}_ns", statistic.name));
    format!("count{}", names.collect::<String>())
}

fn percentiles(p: &Percentiles) -> String {
    let cells = statistic::latencies(Output::Csv).map(|(_, point)| {
        let cell = match point {
            Point::Mean => p.mean.map(|mean| format!("{mean:.1}")),
            point => p.at(point).map(|nanos| nanos.to_string()),
        };
        format!(",{}", cell.unwrap_or_default())
    });
    format!("{}{}", p.count, cells.collect::<String>())
}

/// Seconds with nine decimals, which is exact.
fn seconds(ns: Nanos) -> String {
    format!("{}.{:09}", ns / 1_000_000_000, ns % 1_000_000_000)
}

/// Quotes a field that contains a separator, quote or line break. One that a spreadsheet would take for a formula begins with `'`.
pub fn field(text: &str) -> String {
    let is_formula = text.trim_start().starts_with(['=', '+', '-', '@']) && text.parse::<f64>().is_err();
    let guard = if is_formula { "'" } else { "" };
    let text = format!("{guard}{}", edges::text::printable_lines(text));
    if text.contains([',', '"', '\n']) { format!("\"{}\"", text.replace('"', "\"\"")) } else { text }
}
