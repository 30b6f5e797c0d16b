//! Results of a suite on a terminal.

use record::{Recoveries, ScenarioRuns, Suite, SuiteRun, format};

use super::{LEGEND, MEASURES, cells, explain, headline, listed, not_passed, passed, reason, word};

/// Maximum width of the table. Scenario names are truncated to fit.
pub const COLUMNS_MAX: usize = 80;
/// Minimum width of a truncated name.
const NAME_MIN: usize = 10;
/// Maximum number of listed runs that did not pass.
const RUNS_MAX: usize = 10;
/// Maximum number of listed faults; `suite.json` has all.
const FAULTS_MAX: usize = 20;

/// A row per scenario, with its other outcomes below it, and a line per run that did not pass.
pub fn table(suite: &Suite) -> String {
    let mut text = format!("{}\n", headline(suite));
    if suite.scenarios.is_empty() {
        return text;
    }
    let mut rows = vec![vec![String::new(), "passed".to_owned()]];
    let row = |scenario: &ScenarioRuns| vec![format::printable(&scenario.scenario), passed(suite, scenario)];
    rows.extend(suite.scenarios.iter().map(row));
    truncate_names(&mut rows);
    let lines = format::aligned(&rows, |column| column == 1);
    text += &joined(&lines[..1]);
    for (scenario, line) in suite.scenarios.iter().zip(&lines[1..]) {
        text += &format!("{line}\n");
        for (_, outcome) in not_passed(suite, scenario) {
            text += &format!("  {outcome}\n");
        }
    }
    let not_passed = listed(suite);
    for run in not_passed.iter().take(RUNS_MAX) {
        text += &format!("{}\n", format::printable(&line(run)));
    }
    if not_passed.len() > RUNS_MAX {
        text += &format!("… {} more in suite.json\n", not_passed.len() - RUNS_MAX);
    }
    let worst = not_passed.iter().rev().max_by_key(|run| run.outcome);
    text.extend(worst.and_then(|run| explain(run)).map(|command| format!("help: {command}\n")));
    text
}

/// The recovery from each fault of a scenario, below its description.
pub fn faults(scenario: &ScenarioRuns) -> String {
    if scenario.faults.is_empty() {
        return String::new();
    }
    let mut rows = vec![MEASURES.map(str::to_owned).to_vec()];
    for fault in scenario.faults.iter().take(FAULTS_MAX) {
        let (medians, intervals) = medians_and_intervals(&fault.recovery, scenario.runs());
        rows.extend([medians, intervals]);
    }
    let lines = format::aligned(&rows, |_| false);
    let lines = Vec::from_iter(lines.iter().map(|line| format!("  {line}")));
    let mut text = joined(&lines[..1]);
    for (fault, lines) in scenario.faults.iter().zip(lines[1..].chunks(2)) {
        text += &format!("{}\n{}", wrapped(&format::printable(&fault.fault)), joined(lines));
    }
    if scenario.faults.len() > FAULTS_MAX {
        text += &format!("… {} more in suite.json\n", scenario.faults.len() - FAULTS_MAX);
    }
    text + &wrapped(LEGEND) + "\n"
}

/// The recovery columns as two rows: side by side, they would be too wide.
fn medians_and_intervals(recovery: &Recoveries, runs: u64) -> (Vec<String>, Vec<String>) {
    let split = |cell: String| {
        let (median, interval) = cell.split_once(' ').unwrap_or((&cell, ""));
        (median.to_owned(), interval.to_owned())
    };
    cells(recovery, runs).into_iter().map(split).unzip()
}

/// The lines that are not blank, each with its line break.
fn joined(lines: &[String]) -> String {
    let lines = lines.iter().map(|line| line.trim_end());
    lines.filter(|line| !line.is_empty()).flat_map(|line| [line, "\n"]).collect()
}

fn line(run: &SuiteRun) -> String {
    format!("{}: {} run {}, seed {}: {}", word(run), run.scenario, run.number, run.seed, reason(run))
}

/// Truncates the names in the first column if the table would be too wide.
fn truncate_names(rows: &mut [Vec<String>]) {
    let widths = format::column_widths(rows);
    let others: usize = widths.iter().skip(1).map(|width| width + 2).sum();
    for row in rows {
        row[0] = truncated(&row[0], COLUMNS_MAX.saturating_sub(others).max(NAME_MIN));
    }
}

fn truncated(text: &str, width: usize) -> String {
    if text.chars().count() <= width {
        return text.to_owned();
    }
    let mut short: String = text.chars().take(width.saturating_sub(1)).collect();
    short.push('…');
    short
}

/// Wraps text at spaces, to lines of at most [`COLUMNS_MAX`].
fn wrapped(text: &str) -> String {
    let mut lines = vec![String::new()];
    for word in text.split(' ') {
        let line = lines.last_mut().expect("there is always a line");
        if line.chars().count() + word.chars().count() >= COLUMNS_MAX {
            lines.push(word.to_owned());
        } else {
            if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(word);
        }
    }
    lines.join("\n")
}
