//! Summary of a run in Markdown, for a CI job summary or a review comment.

use std::io::Write;

use record::{Suite, format};

use super::suite::{escaped, explain_item, markdown, one_line};
use super::text::rerun_command;
use super::{FinishedRun, Format, FormatError};
use crate::view::stages::StageTable;
use crate::view::{self, Finding, JudgedRun, PROOF_COLUMNS, Traffic, cost, transactions};

/// Markdown summary.
pub(super) struct Markdown;

impl Format for Markdown {
    fn name(&self) -> &'static str {
        "markdown"
    }

    fn about(&self) -> &'static str {
        "Summary for a CI job or a review comment"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        Ok(out.write_all(document(&finished.judged()).as_bytes())?)
    }

    fn write_suite(&self, suite: &Suite, out: &mut dyn Write) -> Result<(), FormatError> {
        Ok(writeln!(out, "{}", markdown(suite).trim_end())?)
    }
}

/// Maximum number of listed faults, of stages, and of checks: a comment is limited to 64 KiB.
const ROWS_MAX: usize = 100;

/// Verdict, key numbers, failed checks, faults, and the command to repeat the run.
pub(crate) fn document(judged: &JudgedRun<'_>) -> String {
    let (run, verdict_view) = (judged.run, judged.verdict_view());
    let headline = &verdict_view.headline;
    let mut text = format!(
        "### {}: {}\n\n{}\n\n",
        escaped(run.name()),
        headline.word.to_lowercase(),
        escaped(&headline.reason)
    );
    text += &verdict_view.leading.as_ref().map(finding).unwrap_or_default();
    let store = run.manifest.as_ref().and_then(record::Manifest::store_with_lacks);
    let notes = verdict_view.statements.iter().cloned().chain(view::notes(run));
    let drawn = run.manifest.as_ref().and_then(view::drawn_by).map(|by| format!("The episodes were {by}."));
    for note in notes.chain(store.map(|store| format!("The store: {store}."))).chain(drawn) {
        text += &format!("- {}\n", escaped(&note));
    }
    text.extend(verdict_view.explain.as_ref().map(explain_item));
    text.extend(judged.stages.as_ref().map(stages));
    let numbers = view::key_numbers(judged, Traffic::of(run).as_ref());
    if !numbers.is_empty() {
        text += "\n| | | |\n|---|--:|---|\n";
        for number in numbers {
            text +=
                &format!("| {} | {} | {} |\n", number.name, escaped(&number.value), escaped(&number.detail));
        }
    }
    // An indented code block cannot be closed by its content.
    let command = rerun_command(run).map(|command| format!("\n    {}\n", one_line(&command)));
    text + &others(&verdict_view.others) + &faults(judged) + &command.unwrap_or_default()
}

/// A finding in Markdown: its proof, its cause, and what the store guarantees.
fn finding(finding: &Finding<'_>) -> String {
    let mut text = String::new();
    if let Some(proof) = finding.proofs.first() {
        text += &format!("**proof:** {}\n\n", escaped(&proof.sentence()));
        text += &table(&transactions::COLUMNS, &transactions::rows(proof));
        text.extend(transactions::models(proof).map(|models| format!("- **models:** {models}\n")));
    } else if let Some(witness) = finding.witness {
        text += &format!("**proof:** key {}: {}\n\n", escaped(&witness.key), escaped(&witness.sentence));
        text += &table(&PROOF_COLUMNS, &view::proof_rows(witness));
    }
    for (label, fact) in finding.facts() {
        text += &format!("- **{label}:** {}\n", escaped(fact));
    }
    if let Some((label, guarantee)) = finding.guarantee {
        let source = if format::is_link(&guarantee.source) {
            format!("<{}>", guarantee.source)
        } else {
            escaped(&guarantee.source)
        };
        text += &format!("- **{label}:** {} ({source})\n", escaped(&guarantee.words));
    }
    text
}

/// A table with as many of the columns as its rows have; empty without rows.
fn table(columns: &[&str], rows: &[Vec<String>]) -> String {
    let Some(count) = rows.first().map(Vec::len) else {
        return String::new();
    };
    let mut text = format!("| {} |\n|{}\n", columns[..count].join(" | "), "---|".repeat(count));
    for row in rows {
        let cells: Vec<String> = row.iter().map(|cell| escaped(cell)).collect();
        text += &format!("| {} |\n", cells.join(" | "));
    }
    text + "\n"
}

fn stages(stages: &StageTable) -> String {
    let (shown, more) = stages.rows.split_at(stages.rows.len().min(ROWS_MAX));
    let mut text = format!("\n{}", table(&StageTable::COLUMNS, shown));
    if !more.is_empty() {
        text += &format!("… and {} more.\n", more.len());
    }
    text.extend(stages.caveat.map(|caveat| escaped(caveat) + "\n"));
    text
}

fn others(findings: &[Finding<'_>]) -> String {
    let mut text = String::new();
    for finding in findings.iter().take(ROWS_MAX) {
        text += &format!("\n- **{}**: {}", format::check_status(finding.status), escaped(&finding.listed()));
    }
    if text.is_empty() { text } else { text + "\n" }
}

fn faults(judged: &JudgedRun<'_>) -> String {
    let faults = judged.run.timeline.as_ref().map_or(&[][..], |timeline| &timeline.faults);
    if faults.is_empty() {
        return String::new();
    }
    let time = |time: Option<u64>| time.map_or_else(|| "–".into(), format::duration);
    let measures = cost::MEASURES.iter().filter(|_| !judged.costs.is_empty());
    let headings =
        Vec::from_iter(measures.map(|measure| measure.heading).chain(["new leader", "first write"]));
    let mut text = format!(
        "\n| # | fault | effect | {} |\n|--:|---|---|{}\n",
        headings.join(" | "),
        "--:|".repeat(headings.len())
    );
    for (number, fault) in faults.iter().enumerate().take(ROWS_MAX) {
        let effect = if view::effective(fault) { "measured" } else { "**not shown**" };
        let times = [fault.recovery.new_leader, fault.recovery.first_write].map(time);
        let cells = Vec::from_iter(judged.costs.get(number).into_iter().flat_map(cost::cells).chain(times));
        text +=
            &format!("| {} | {} | {effect} | {} |\n", number + 1, escaped(&fault.label), cells.join(" | "));
    }
    let more = faults.len().saturating_sub(ROWS_MAX);
    if more > 0 {
        text += &format!("\n… and {more} more.\n");
    }
    text
}
