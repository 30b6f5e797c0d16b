//! Results of a suite, for people and for test result collectors.
//!
//! The output depends only on the record ([`Suite`]). Names and messages are untrusted, and escaped for each format.

mod junit;
mod markdown;
mod table;

pub use super::junit_xml::NotWritten;
pub use junit::junit;
pub use junit::junit_with_stores;
pub use markdown::{SUMMARY_BYTES_MAX, markdown, markdown_within};
pub(super) use markdown::{escaped, explain_item, one_line};
pub use table::{COLUMNS_MAX, faults, table};

use record::{Median, Outcome, Recoveries, ScenarioRuns, Suite, SuiteRun, format};

use crate::view::{ALLOWED_ANOMALY, ExplainCommand, Shortened};

/// Titles of the recovery columns, in the order of [`cells`].
const MEASURES: [&str; 4] = ["new leader", "first write", "90 % back", "shortfall"];

/// Explains the recovery columns.
const LEGEND: &str = "times: seconds after the fault; shortfall: operations. Each is the median over the runs, with its 95 % interval \
                      from six runs on. never: not by the end, or for throughput by the next fault; * some runs have no value, – none has";

/// `18 of 20 runs passed, 1 violation, 1 inconclusive`.
fn headline(suite: &Suite) -> String {
    let allowed = suite.runs.iter().filter(|run| run.is_allowed_anomaly()).count() as u64;
    let passed = suite.count(Outcome::Pass) - allowed;
    let mut text =
        format!("{} of {} passed", format::grouped(passed), format::plural(suite.runs.len() as u64, "run"));
    let others: Vec<(Outcome, u64)> = outcomes().map(|one| (one, suite.count(one))).collect();
    for (outcome, count) in others {
        if count > 0 {
            text += &format!(", {}", counted(count, outcome));
        }
    }
    if allowed > 0 {
        text += &format!(", {}", with_allowed_anomaly(allowed));
    }
    let missing = suite.planned.saturating_sub(suite.runs.len() as u64);
    if missing > 0 {
        text += &format!("; {} missing", format::plural(missing, "run"));
    }
    text
}

/// All outcomes except a pass, the most severe first.
fn outcomes() -> impl Iterator<Item = Outcome> {
    [Outcome::Violation, Outcome::Liveness, Outcome::Error, Outcome::Inconclusive, Outcome::Interrupted]
        .into_iter()
}

/// The recovery columns, in the order of [`MEASURES`]. `runs` is the number of runs of the scenario.
fn cells(recovery: &Recoveries, runs: u64) -> [String; 4] {
    let seconds = |nanos: u64| format!("{:.2}", nanos as f64 / 1e9);
    let count = |count: u64| count.to_string();
    [
        cell(&recovery.new_leader, runs, seconds),
        cell(&recovery.first_write, runs, seconds),
        cell(&recovery.throughput_back, runs, seconds),
        cell(&recovery.lost_operations, runs, count),
    ]
}

fn cell(median: &Option<Median>, runs: u64, show: impl Fn(u64) -> String) -> String {
    let Some(median) = median else {
        return "–".to_owned();
    };
    let number = |value: Option<u64>| value.map_or_else(|| "never".to_owned(), &show);
    let mut text = number(median.value);
    if median.runs < runs {
        text.push('*');
    }
    if let Some((low, high)) = median.interval {
        text += &format!(" {}–{}", number(low), number(high));
    }
    text
}

/// The runs of a scenario that did not pass, by result and the most severe first: their number, and `2 inconclusive`.
fn not_passed(suite: &Suite, scenario: &ScenarioRuns) -> Vec<(u64, String)> {
    let others = outcomes().filter_map(|outcome| {
        let count = scenario.outcomes.get(&outcome)?;
        Some((*count, counted(*count, outcome)))
    });
    let runs = suite.runs.iter().filter(|run| run.scenario == scenario.scenario);
    let allowed = runs.filter(|run| run.is_allowed_anomaly()).count() as u64;
    let all = others.chain([(allowed, with_allowed_anomaly(allowed))]);
    all.filter(|(count, _)| *count > 0).collect()
}

/// `18/20`: runs without any anomaly, and all runs.
fn passed(suite: &Suite, scenario: &ScenarioRuns) -> String {
    let others: u64 = not_passed(suite, scenario).iter().map(|(count, _)| count).sum();
    format!("{}/{}", scenario.runs().saturating_sub(others), scenario.runs())
}

fn with_allowed_anomaly(count: u64) -> String {
    format::count(count, "allowed anomaly")
}

/// The runs that did not pass, and after them those with an allowed anomaly.
fn listed(suite: &Suite) -> Vec<&SuiteRun> {
    let is_listed = |run: &&SuiteRun| run.outcome != Outcome::Pass || run.is_allowed_anomaly();
    let mut runs: Vec<&SuiteRun> = suite.runs.iter().filter(is_listed).collect();
    runs.sort_by_key(|run| run.outcome == Outcome::Pass);
    runs
}

/// The word for the result of a run.
fn word(run: &SuiteRun) -> String {
    if run.is_allowed_anomaly() { ALLOWED_ANOMALY.to_lowercase() } else { short(run.outcome).to_owned() }
}

/// The reason of a run in one short line.
fn reason(run: &SuiteRun) -> String {
    Shortened::of_reason(&run.reason).headline
}

fn explain(run: &SuiteRun) -> Option<ExplainCommand> {
    let checks = run.findings.iter().map(|finding| finding.check.as_str());
    ExplainCommand::new(run.outcome, run.is_allowed_anomaly(), checks)
}

/// `1 violation`, `3 errors`, `2 inconclusive`.
fn counted(count: u64, outcome: Outcome) -> String {
    match outcome {
        Outcome::Violation | Outcome::Error => format::plural(count, short(outcome)),
        _ => format!("{count} {}", short(outcome)),
    }
}

/// The short name of an outcome.
fn short(outcome: Outcome) -> &'static str {
    match outcome {
        Outcome::Liveness => "liveness",
        other => other.name(),
    }
}

#[cfg(test)]
mod tests;
