//! The figures of several columns as CSV and as JSON.

use record::ThresholdUnit;
use serde_json::{Value, json};

use super::csv::field;
use crate::side_by_side::{Estimate, Figures, SideBySide, offered};
use crate::view::cost::MEASURES;

/// The fields of a figure in CSV and JSON. Never change one.
const FIELDS: [&str; 13] = [
    "column",
    "store",
    "settings",
    "scenario",
    "row",
    "measure",
    "unit",
    "median",
    "low",
    "high",
    "interval",
    "runs",
    "is_lower_bound",
];

impl SideBySide {
    /// A line for each figure.
    pub fn csv(&self) -> String {
        let lines = records(&Figures::of(self)).into_iter().map(|record| {
            let cells = record.map(|cell| cell.as_str().map_or_else(|| cell.to_string(), field));
            cells.join(",") + "\n"
        });
        FIELDS.join(",") + "\n" + &lines.collect::<String>()
    }

    /// The lines of [`SideBySide::csv`], and the notes.
    pub fn json(&self) -> Value {
        let figures = Figures::of(self);
        let objects =
            records(&figures).into_iter().map(|record| Value::from_iter(FIELDS.into_iter().zip(record)));
        json!({ "schema": 1, "kind": "side-by-side", "figures": Vec::from_iter(objects), "notes": figures.notes() })
    }
}

/// The [`FIELDS`] of each figure.
fn records(figures: &Figures<'_>) -> Vec<[Value; FIELDS.len()]> {
    let mut records = Vec::new();
    for (number, (column, speed)) in figures.columns.iter().zip(&figures.speeds).enumerate() {
        let mut add = |scenario: &str, row: &str, measure: &str, estimate: Option<Estimate<'_>>| {
            let Some(one) = estimate else { return };
            let unit = match one.unit {
                ThresholdUnit::Nanoseconds => "ns",
                ThresholdUnit::PerSecond => "1/s",
                ThresholdUnit::Share | ThresholdUnit::Count => "count",
            };
            // JSON has no number for infinity.
            let number = |value: f64| {
                if value.is_finite() { json!(value) } else { json!("inf") }
            };
            let interval = if one.is_confidence_interval { "95%" } else { "range" };
            records.push([
                json!(column.name),
                json!(column.label.store),
                json!(column.label.settings.join(" ")),
                json!(scenario),
                json!(row),
                json!(measure),
                json!(unit),
                number(one.median),
                number(one.low),
                number(one.high),
                json!(interval),
                json!(one.runs),
                json!(one.is_lower_bound),
            ]);
        };
        add("", "peak", "throughput", speed.peak);
        for point in &speed.points {
            let row = point.offered.map_or_else(|| offered(None), |rate| rate.to_string());
            for (measure, estimate) in
                [("throughput", Some(point.throughput)), ("p50", point.p50), ("p99", point.p99)]
            {
                add("", &row, measure, estimate);
            }
        }
        for row in &figures.faults {
            for (measure, estimate) in MEASURES.iter().zip(row.cells[number]) {
                add(row.scenario, row.fault, measure.name, estimate);
            }
        }
    }
    records
}
