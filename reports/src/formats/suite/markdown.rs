//! Results of a suite as Markdown, for a GitHub job summary.

use std::collections::{BTreeMap, BTreeSet};

use record::{Suite, SuiteRun, format};

use super::{explain, headline, listed, not_passed, passed, reason, word};
use crate::view::ExplainCommand;

/// Maximum number of listed runs that did not pass.
const RUNS_MAX: usize = 50;
/// GitHub drops the whole summary if a step writes more than 1 MiB.
pub const SUMMARY_BYTES_MAX: usize = 1 << 20;
/// Space for the line that counts omitted runs.
const REST_BYTES: usize = 100;
/// Maximum length of an entry in the list below a run, in characters.
const DETAIL_MAX: usize = 2000;

/// The findings of the runs that did not pass, and a table of all scenarios. Ends with an empty line, so that more text
/// can follow.
pub fn markdown(suite: &Suite) -> String {
    markdown_within(suite, &BTreeMap::new(), SUMMARY_BYTES_MAX)
}

/// Like [`markdown()`], with the label of the store of some scenarios, and within this number of bytes. The table is always complete;
/// runs that do not fit are counted.
pub fn markdown_within(suite: &Suite, stores: &BTreeMap<String, String>, bytes_max: usize) -> String {
    let mut text = format!("### {}: {}\n\n", escaped(&suite.name), headline(suite));
    let mut table = "| scenario | passed | not passed |\n|---|--:|---|\n".to_owned();
    for scenario in &suite.scenarios {
        let results: Vec<String> = not_passed(suite, scenario).into_iter().map(|(_, text)| text).collect();
        table += &format!(
            "| {} | {} | {} |\n",
            escaped(&scenario.scenario),
            passed(suite, scenario),
            results.join(", "),
        );
    }
    table.push('\n');
    let not_passed = listed(suite);
    let mut shown = 0;
    for run in not_passed.iter().take(RUNS_MAX) {
        let details = details(run, stores.get(&run.scenario).map(String::as_str));
        if text.len() + details.len() + table.len() + REST_BYTES > bytes_max {
            break;
        }
        text += &details;
        shown += 1;
    }
    if not_passed.len() > shown {
        text += &format!("… and {} more.\n\n", not_passed.len() - shown);
    }
    text + &table
}

fn details(run: &SuiteRun, store: Option<&str>) -> String {
    let mut text = format!(
        "**{}**: {} run {}{}, seed {}: {}\n\n",
        word(run),
        escaped(&run.scenario),
        run.number,
        store.map(|store| format!(" on {}", escaped(store))).unwrap_or_default(),
        run.seed,
        escaped(&reason(run))
    );
    let findings = run.findings.iter();
    let findings = findings.map(|finding| format!("{}: {}", finding.check, finding.detail));
    let entries = run.reason.lines().map(str::to_owned).chain(findings);
    let mut written = BTreeSet::from([reason(run)]);
    for entry in entries.filter(|entry| written.insert(entry.clone())) {
        let entry: String = entry.chars().take(DETAIL_MAX).collect();
        text += &format!("- {}\n", escaped(&entry));
    }
    if run.folder.file_name().is_some() {
        text += &format!("- **folder:** {}\n", escaped(&run.folder.to_string_lossy()));
    }
    text.extend(explain(run).as_ref().map(explain_item));
    // An indented code block cannot be closed by its content.
    text + &format!("\n    {}\n\n", one_line(&format::command(&run.command)))
}

/// The command as an item of a list.
pub(in crate::formats) fn explain_item(command: &ExplainCommand) -> String {
    format!("- **help:** `{command}`\n")
}

/// Escapes Markdown.
pub(in crate::formats) fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    let line = one_line(text);
    // At the start of a line, these prefixes begin a list, a heading, or a command to GitHub Actions.
    let starts = ["- ", "+ ", "--", "==", "::"];
    let start = line.trim_start();
    let marker = starts.iter().any(|marker| start.starts_with(marker)).then(|| line.len() - start.len());
    for (at, character) in line.char_indices() {
        if marker == Some(at) || r"\`*_{}[]<>|#~&$!@".contains(character) {
            escaped.push('\\');
        }
        escaped.push(character);
    }
    escaped
}

pub(in crate::formats) fn one_line(text: &str) -> String {
    format::printable(&text.replace(['\n', '\r'], " "))
}
