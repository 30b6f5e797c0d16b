//! Results of a suite on a terminal, one line per scenario.

use record::{ScenarioRuns, Suite, SuiteRun, format};

use super::{LEGEND, MEASURES, cells, headline, listed, not_passed, passed, reason, word};

/// Maximum width of the table. Scenario names are truncated to fit.
pub const COLUMNS_MAX: usize = 100;
/// Minimum width of a truncated name.
const NAME_MIN: usize = 10;
/// Maximum number of listed runs that did not pass.
const RUNS_MAX: usize = 10;
/// Maximum number of listed faults; `suite.json` has all.
const FAULTS_MAX: usize = 20;

/// One line per scenario, and one per run that did not pass.
pub fn table(suite: &Suite) -> String {
    let mut text = format!("{}\n", headline(suite));
    let rows: Vec<Vec<String>> = suite.scenarios.iter().map(|one| row(suite, one)).collect();
    if rows.is_empty() {
        return text;
    }
    let [leader, write, back, shortfall] = MEASURES.map(str::to_owned);
    let titles = vec![
        String::new(),
        "passed".to_owned(),
        leader,
        write,
        back,
        shortfall,
        String::new(),
    ];
    let mut rows = [vec![titles], rows].concat();
    truncate_names(&mut rows);
    text += &format::aligned(&rows, |column| column == 1).join("\n");
    text += &format!("\n{}\n", wrapped(LEGEND));
    let not_passed = listed(suite);
    for run in not_passed.iter().take(RUNS_MAX) {
        text += &format!("{}\n", format::printable(&line(run)));
    }
    if not_passed.len() > RUNS_MAX {
        text += &format!("… {} more in suite.json\n", not_passed.len() - RUNS_MAX);
    }
    text
}

/// The recovery from each fault of a scenario, one line each.
pub fn faults(scenario: &ScenarioRuns) -> String {
    if scenario.faults.is_empty() {
        return String::new();
    }
    let titles = [&MEASURES[..], &["fault"]].concat();
    let mut rows = vec![titles.into_iter().map(str::to_owned).collect()];
    for fault in scenario.faults.iter().take(FAULTS_MAX) {
        let mut row = cells(&fault.recovery, scenario.runs()).to_vec();
        row.push(format::printable(&fault.fault));
        rows.push(row);
    }
    let mut text = format::aligned(&rows, |_| false).join("\n") + "\n";
    if scenario.faults.len() > FAULTS_MAX {
        text += &format!("… {} more in suite.json\n", scenario.faults.len() - FAULTS_MAX);
    }
    text
}

fn row(suite: &Suite, scenario: &ScenarioRuns) -> Vec<String> {
    let runs = scenario.runs();
    let name = format::printable(&scenario.scenario);
    let mut row = vec![name, passed(suite, scenario)];
    row.extend(cells(&scenario.recovery, runs));
    row.push(worst(suite, scenario));
    row
}

/// The most severe outcome with its count, and the number of other runs that did not pass: `1 violation +2`.
fn worst(suite: &Suite, scenario: &ScenarioRuns) -> String {
    let mut results = not_passed(suite, scenario).into_iter();
    let mut text = results.next().map(|(_, text)| text).unwrap_or_default();
    let others: u64 = results.map(|(count, _)| count).sum();
    if others > 0 {
        text += &format!(" +{others}");
    }
    text
}

fn line(run: &SuiteRun) -> String {
    format!(
        "{}: {} run {}, seed {}: {}",
        word(run),
        run.scenario,
        run.number,
        run.seed,
        reason(run)
    )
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
