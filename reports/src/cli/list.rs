//! `list`: the recorded runs and hunts in a directory, newest first.
//!
//! Interrupted runs are listed too; unreadable ones are reported on standard error. Missing values are `-` in the table
//! and null in the JSON.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::Args;
use edges::text::{Colours, for_terminal};
use record::format::{self, printable};
use record::statistic::{self, Output};
use record::{
    DEFAULT_RUNS_ROOT, EndingKind, Hunt, HuntEnd, Load, Manifest, Nanos, Percentiles, RecordError, Run,
    RunFolder, with_causes,
};
use serde::Serialize;

use super::{CommandError, note, print};
use crate::view;

/// Maximum number of directories; further ones are reported on standard error.
const FOLDERS_MAX: usize = 10_000;
/// Maximum width of a text column, in characters.
const CELL_CHARS_MAX: usize = 40;

/// Arguments of `list`.
#[derive(Debug, Args)]
pub struct ListArgs {
    /// Folder that contains the runs.
    #[arg(default_value = DEFAULT_RUNS_ROOT)]
    root: PathBuf,
    /// Print the list as JSON.
    #[arg(long)]
    json: bool,
}

/// One run or hunt.
#[derive(Debug, Serialize)]
struct Row {
    folder: String,
    started_at: Option<String>,
    name: String,
    kind: Option<String>,
    target: Option<String>,
    /// Planned operations per second.
    rate: Option<f64>,
    ok_per_second: Option<f64>,
    /// Latencies of all operations; response time in an open loop, service time in a closed one.
    #[serde(flatten)]
    latencies: BTreeMap<&'static str, Option<Nanos>>,
    verdict: &'static str,
    /// The human-readable verdict.
    #[serde(skip)]
    headline: &'static str,
    /// Whether the record is incomplete; unknown if only the manifest is missing.
    partial: Option<bool>,
    /// Whether the verdict is a pass only because the manual of the store allows what was found.
    allowed_anomaly: bool,
}

impl ListArgs {
    /// Prints the list.
    pub fn run(&self) -> Result<(), CommandError> {
        Ok(print(for_terminal(&list(&self.root, self.json, edges::streams::columns())?, Colours::Escaped))?)
    }
}

/// The runs in a directory as JSON, or as a table for a terminal of this width.
pub(crate) fn list(root: &Path, json: bool, width: Option<usize>) -> Result<String, CommandError> {
    let (mut rows, notes) = rows(root)?;
    // RFC 3339 times in UTC sort as text. The directory name breaks ties.
    rows.sort_by(|a, b| (&b.started_at, &b.folder).cmp(&(&a.started_at, &a.folder)));
    notes.iter().for_each(|text| note(text));
    Ok(if json {
        serde_json::to_string_pretty(&rows).map_err(io::Error::from)? + "\n"
    } else if rows.is_empty() {
        format!("no runs in {}\n", printable(&root.display().to_string()))
    } else {
        table(&rows, width)
    })
}

fn rows(root: &Path) -> Result<(Vec<Row>, Vec<String>), CommandError> {
    let failed = |error: io::Error| CommandError::Failed(format!("cannot list {}: {error}", root.display()));
    let entries = match fs::read_dir(root) {
        Err(error) if error.kind() == io::ErrorKind::NotFound && root == Path::new(DEFAULT_RUNS_ROOT) => {
            return Ok((Vec::new(), Vec::new()));
        }
        entries => entries.map_err(failed)?,
    };
    let mut folders = Vec::new();
    for entry in entries {
        let entry = entry.map_err(failed)?;
        // Links are skipped: `latest` would list a run twice.
        if entry.file_type().map_err(failed)?.is_dir() {
            folders.push(entry.path());
        }
    }
    let mut notes = Vec::new();
    // Names end in the start time, so the last ones are usually the newest.
    folders.sort();
    if folders.len() > FOLDERS_MAX {
        let rest = folders.len() - FOLDERS_MAX;
        notes.push(format!(
            "{} skipped, because there are too many; move old runs elsewhere",
            format::count(rest, "folder")
        ));
        folders.drain(..rest);
    }
    let mut rows = Vec::new();
    for path in folders {
        match row(&path, &mut notes) {
            Ok(row) => rows.push(row),
            Err(RecordError::NotARun { .. }) => {}
            Err(error) => notes.push(format!("left out: {}", with_causes(&error))),
        }
    }
    Ok((rows, notes))
}

fn row(path: &Path, notes: &mut Vec<String>) -> Result<Row, RecordError> {
    if let Some(hunt) = Hunt::read(path)? {
        return Ok(row_of_hunt(path, &hunt));
    }
    let folder = RunFolder::open(path)?;
    let mut damaged = |error: RecordError| notes.push(with_causes(&error));
    let manifest = folder.read_manifest().unwrap_or_else(|error| {
        damaged(error);
        None
    });
    let load = folder.read_load().unwrap_or_else(|error| {
        damaged(error);
        None
    });
    let verdict = folder.read_verdict().unwrap_or_else(|error| {
        damaged(error);
        None
    });
    let run = Run { manifest, load, verdict, ..Run::default() };
    let kind = run.ending().kind;
    let is_partial =
        kind == EndingKind::NoVerdict || (kind == EndingKind::Interrupted && run.verdict.is_none());
    let (manifest, load) = (run.manifest.as_ref(), run.load.as_ref());
    let latencies = load.and_then(latencies);
    Ok(Row {
        folder: path.to_string_lossy().into_owned(),
        started_at: manifest.map(|manifest| manifest.started_at.clone()),
        name: match manifest {
            Some(manifest) => manifest.name.clone(),
            None => path.file_name().unwrap_or_default().to_string_lossy().into_owned(),
        },
        kind: manifest.and_then(|manifest| serialized_name(&manifest.kind)),
        target: manifest.and_then(target),
        rate: load.and_then(|load| load.rate),
        ok_per_second: load.and_then(Load::ok_per_second),
        latencies: statistic::latencies(Output::List)
            .map(|(statistic, point)| (statistic.name, latencies.and_then(|all| all.at(point))))
            .collect(),
        verdict: if is_partial { "partial" } else { verdict_name(kind) },
        allowed_anomaly: kind == EndingKind::AllowedAnomaly,
        headline: kind.word(),
        partial: is_partial.then_some(true).or(manifest.map(|manifest| manifest.partial)),
    })
}

/// The name of an ending in the JSON, where an allowed anomaly has a field of its own.
fn verdict_name(kind: EndingKind) -> &'static str {
    if kind == EndingKind::AllowedAnomaly { EndingKind::Pass.name() } else { kind.name() }
}

fn row_of_hunt(path: &Path, hunt: &Hunt) -> Row {
    let kind =
        if view::hunt::is_unfinished(hunt) { EndingKind::Interrupted } else { view::hunt::ending(hunt).kind };
    let latencies = statistic::latencies(Output::List);
    Row {
        folder: path.to_string_lossy().into_owned(),
        started_at: Some(hunt.started_at.clone()),
        name: hunt.shard.map_or_else(|| "hunt".to_owned(), |shard| format!("shard {shard}")),
        kind: Some("hunt".to_owned()),
        target: Some(hunt.store.clone()),
        rate: None,
        ok_per_second: None,
        latencies: latencies.map(|(statistic, _)| (statistic.name, None)).collect(),
        verdict: verdict_name(kind),
        allowed_anomaly: kind == EndingKind::AllowedAnomaly,
        headline: view::hunt::headline(hunt).word,
        partial: Some(matches!(hunt.end, HuntEnd::Unfinished | HuntEnd::Interrupted)),
    }
}

/// Latencies of all operations together.
fn latencies(load: &Load) -> Option<&Percentiles> {
    let total = load.total.as_ref()?;
    total.response.as_ref().or(total.service.as_ref())
}

/// The target in the configuration, or else the store, the only endpoint, or the number of nodes.
fn target(manifest: &Manifest) -> Option<String> {
    if let Some(target) = manifest.configuration.get("target").and_then(|target| target.as_str()) {
        return Some(target.to_owned());
    }
    let is_named = |label: &record::Label| {
        crate::view::has_store_file(&manifest.configuration) || !label.settings.is_empty()
    };
    if let Some(label) =
        record::Label::of(manifest).filter(|label| is_named(label) || manifest.nodes.len() > 1)
    {
        return Some(label.to_string());
    }
    match manifest.nodes.as_slice() {
        [] => None,
        [node] => Some(node.endpoint.clone()),
        nodes => Some(format!("{} nodes", nodes.len())),
    }
}

/// The serialized name of an enum variant.
fn serialized_name(value: &impl Serialize) -> Option<String> {
    let value = serde_json::to_value(value).ok()?;
    value.as_str().map(str::to_owned)
}

/// The columns before the latencies. The first `TEXT_COLUMNS` contain text.
const COLUMNS: [&str; 7] = ["time", "run", "name", "kind", "target", "rate", "ok/s"];
const TEXT_COLUMNS: usize = 5;
/// The columns that a narrow terminal does without, in this order. The default name of a run folder has the first two.
const OPTIONAL_COLUMNS: [&str; 5] = ["time", "name", "kind", "rate", "target"];

fn table(rows: &[Row], width: Option<usize>) -> String {
    let latencies = statistic::latencies(Output::List).map(|(statistic, _)| statistic.label);
    let head = COLUMNS.into_iter().chain(latencies).chain(["verdict"]);
    let mut cells = vec![head.map(str::to_owned).collect::<Vec<String>>()];
    cells.extend(rows.iter().map(row_cells));
    let mut optional = OPTIONAL_COLUMNS.iter();
    loop {
        let is_number = |column: usize| {
            column + 1 < cells[0].len() && !COLUMNS[..TEXT_COLUMNS].contains(&cells[0][column].as_str())
        };
        let lines = format::aligned(&cells, is_number);
        let is_too_wide = width.is_some_and(|width| lines.iter().any(|line| line.chars().count() > width));
        let dropped = optional.next().filter(|_| is_too_wide);
        match dropped.and_then(|name| cells[0].iter().position(|head| head == name)) {
            Some(column) => cells.iter_mut().for_each(|row| drop(row.remove(column))),
            None => return lines.join("\n") + "\n",
        }
    }
}

fn row_cells(row: &Row) -> Vec<String> {
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".into());
    let rate = |rate: Option<f64>| or_dash(rate.map(format_rate));
    let mut cells = vec![
        cell(or_dash(row.started_at.clone())),
        printable(&argument(Path::new(&row.folder))),
        cell(row.name.clone()),
        or_dash(row.kind.clone()),
        cell(or_dash(row.target.clone())),
        rate(row.rate),
        rate(row.ok_per_second),
    ];
    let latencies = statistic::latencies(Output::List);
    cells.extend(latencies.map(|(statistic, _)| {
        let latency = row.latencies.get(statistic.name).copied().flatten();
        or_dash(latency.map(format::duration))
    }));
    cells.push(row.headline.to_lowercase());
    cells
}

/// What names a run for `show` and `compare`. It is never shortened.
fn argument(folder: &Path) -> String {
    let name = folder.strip_prefix(DEFAULT_RUNS_ROOT).ok();
    // A path of that name would have priority.
    let name = name.filter(|name| !name.exists());
    format::command(&[name.unwrap_or(folder).display().to_string()])
}

/// Rates below 10 have two decimals.
fn format_rate(rate: f64) -> String {
    match rate {
        ..10.0 => format!("{rate:.2}"),
        _ => format!("{rate:.0}"),
    }
}

fn cell(text: String) -> String {
    let text = printable(&text);
    if text.chars().count() <= CELL_CHARS_MAX {
        text
    } else {
        text.chars().take(CELL_CHARS_MAX - 1).chain(['…']).collect()
    }
}

#[cfg(test)]
#[test]
fn small_rates_have_decimals() {
    assert_eq!([0.4, 2.5, 12.6].map(format_rate), ["0.40", "2.50", "13"]);
}
