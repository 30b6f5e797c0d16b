//! Comma-separated values (RFC 4180): one table of intervals, one of totals.
//!
//! The header names every column with its unit. Unknown values are empty fields. Fields are quoted if needed. Lines end
//! in a line feed only, which all readers accept. Numbers have a decimal point everywhere, so that programs can rely on it;
//! a spreadsheet in a country with decimal commas has to import the file.

use std::io::Write;

use record::statistic::{self, Output, Point};
use record::{Interval, Load, LoopKind, Measure, Nanos, OperationLoad, Percentiles};

use super::{FinishedRun, Format, FormatError};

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
        write_with_ending(&totals(run.load()?), run, out)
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
        write_with_ending(&intervals(&run.load()?.intervals), run, out)
    }
}

/// Adds the ending to each row of a table, so that it survives filtering, and joining with the rows of other runs.
fn write_with_ending(table: &str, run: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
    let ending = run.run.ending();
    let code = ending.exit_code.map(|code| code.to_string()).unwrap_or_default();
    let mut rows = table.lines();
    writeln!(out, "{},ending,exit_code", rows.next().unwrap_or_default())?;
    Ok(rows.try_for_each(|row| writeln!(out, "{row},{},{code}", ending.kind.name()))?)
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
