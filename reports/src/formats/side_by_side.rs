//! The figures of several columns for a terminal, as Markdown, as CSV and as JSON.

use record::{ThresholdUnit, format};
use serde_json::{Value, json};

use super::csv::field;
use super::suite::escaped;
use crate::side_by_side::{Column, Estimate, Figures, INTERVALS, SideBySide, answers, offered};
use crate::view::cost::{LEGEND, MEASURES};

/// More faults are only in the page and in CSV.
const FAULTS_MAX: usize = 40;
/// A terminal has room for the first measures only.
const MEASURES_ON_TERMINAL: usize = 2;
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

/// Headings and rows. An empty first cell repeats the one above it.
type Table = Vec<Vec<String>>;

impl SideBySide {
    /// All figures for a terminal.
    pub fn text(&self) -> String {
        let figures = Figures::of(self);
        let mut parts =
            Vec::from_iter(self.columns.iter().map(|column| description(column).join("\n  ") + "\n"));
        parts.extend(speed_table(&figures).map(|table| aligned(&table)));
        parts.extend(Some(costs_text(&figures)).filter(|text| !text.is_empty()));
        let answers = answers(&figures).into_iter();
        parts.extend(answers.map(|(question, lines)| format!("{question}:\n  {}\n", lines.join("\n  "))));
        let notes = figures.notes().into_iter().map(|note| format!("note: {note}\n"));
        edges::text::printable_lines(&(parts.join("\n") + &notes.collect::<String>()))
    }

    /// Only the costs of the faults, for a terminal; empty without any.
    pub fn costs_text(&self) -> String {
        edges::text::printable_lines(&costs_text(&Figures::of(self)))
    }

    /// All figures as Markdown.
    pub fn markdown(&self) -> String {
        let figures = Figures::of(self);
        let mut text = format!("### {}\n\n", escaped(&self.title()));
        for (question, lines) in answers(&figures) {
            text += &format!("**{question}**\n\n{}", list(&lines));
        }
        for column in &self.columns {
            let lines = description(column);
            text += &format!("**{}**\n\n{}", escaped(&lines[0]), list(&lines[1..]));
        }
        text.extend(speed_table(&figures).map(|table| markdown_table(&table)));
        text + &costs_markdown(&figures) + &list(&[figures.notes(), self.method.clone()].concat())
    }

    /// Only the costs of the faults and the notes, as Markdown; empty without faults.
    pub fn costs_markdown(&self) -> String {
        let figures = Figures::of(self);
        let costs = costs_markdown(&figures);
        if costs.is_empty() { costs } else { costs + &list(&figures.notes()) }
    }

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

/// The name of a column, and a line each for its settings, its promises and its verdicts.
fn description(column: &Column) -> Vec<String> {
    let mut lines = vec![column.name.clone()];
    lines.extend(
        (!column.label.settings.is_empty())
            .then(|| format!("settings: {}", column.label.settings.join(", "))),
    );
    if let Some(promises) = column.promises() {
        lines.push(format!("promises: {}", promises.holds));
        lines.extend(promises.allows.iter().map(|exception| format!("except: {exception}")));
    }
    let verdicts = Vec::from_iter(column.verdicts().iter().map(ToString::to_string));
    lines.extend((!verdicts.is_empty()).then(|| format!("verdicts: {}", verdicts.join(", "))));
    lines
}

fn cell(estimate: Option<Estimate<'_>>) -> String {
    estimate.map_or_else(|| "–".to_owned(), |estimate| estimate.text())
}

fn speed_table(figures: &Figures<'_>) -> Option<Table> {
    let mut table = vec![["store", "offered", "throughput", "p50", "p99"].map(String::from).to_vec()];
    for (column, speed) in figures.columns.iter().zip(&figures.speeds) {
        table.extend(speed.points.iter().enumerate().map(|(number, point)| {
            let name = if number == 0 { column.name.clone() } else { String::new() };
            let p50 = if point.has_kept_up { cell(point.p50) } else { "fell behind".to_owned() };
            vec![name, offered(point.offered), point.throughput.text(), p50, cell(point.p99)]
        }));
    }
    (table.len() > 1).then_some(table)
}

fn cost_table(figures: &Figures<'_>, measures: usize) -> Option<Table> {
    let has_stores = figures.columns.len() > 1;
    let headings = MEASURES[..measures].iter().map(|measure| measure.heading);
    let headings = ["fault"].into_iter().chain(has_stores.then_some("store")).chain(headings);
    let mut table = vec![Vec::from_iter(headings.map(String::from))];
    for row in figures.faults.iter().take(FAULTS_MAX) {
        table.extend(figures.columns.iter().zip(&row.cells).enumerate().map(|(number, (column, cells))| {
            let fault = if number == 0 { figures.name_of(row) } else { String::new() };
            let names = [fault].into_iter().chain(has_stores.then(|| column.name.clone()));
            names.chain(cells[..measures].iter().copied().map(cell)).collect()
        }));
    }
    (table.len() > 1).then_some(table)
}

fn omitted_faults(figures: &Figures<'_>) -> String {
    match figures.faults.len().saturating_sub(FAULTS_MAX) {
        0 => String::new(),
        more => format!("The page and the CSV have {}. ", format::count(more, "more fault")),
    }
}

fn costs_text(figures: &Figures<'_>) -> String {
    let table = cost_table(figures, MEASURES_ON_TERMINAL);
    table
        .map(|table| format!("{}{}{INTERVALS}\n", aligned(&table), omitted_faults(figures)))
        .unwrap_or_default()
}

fn costs_markdown(figures: &Figures<'_>) -> String {
    let table = cost_table(figures, MEASURES.len()).map(|table| markdown_table(&table));
    table
        .map(|table| format!("{table}{}{INTERVALS} {LEGEND}\n\n", omitted_faults(figures)))
        .unwrap_or_default()
}

/// A table whose first cells stand on lines of their own, since a terminal is too narrow for them.
fn aligned(table: &Table) -> String {
    let rest =
        Vec::from_iter(table.iter().map(|row| row[1..].iter().map(|cell| format::printable(cell)).collect()));
    let mut text = String::new();
    for (number, (row, line)) in table.iter().zip(format::aligned(&rest, |_| false)).enumerate() {
        text.extend((number > 0 && !row[0].is_empty()).then(|| format::printable(&row[0]) + "\n"));
        text += &format!("  {}\n", line.trim_end());
    }
    text
}

fn markdown_table(table: &Table) -> String {
    let line = |row: &Vec<String>| {
        format!("| {} |\n", Vec::from_iter(row.iter().map(|cell| escaped(cell))).join(" | "))
    };
    format!(
        "{}|{}\n{}\n",
        line(&table[0]),
        "---|".repeat(table[0].len()),
        table[1..].iter().map(line).collect::<String>()
    )
}

fn list(lines: &[String]) -> String {
    let entries: String = lines.iter().map(|line| format!("- {}\n", escaped(line))).collect();
    if entries.is_empty() { entries } else { entries + "\n" }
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
