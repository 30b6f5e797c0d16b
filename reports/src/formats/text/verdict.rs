//! The verdict on a terminal: its headline, one proof, its cause, and what the store guarantees.

use record::format;
use record::transaction::Proof;

use crate::colour::Line;
use crate::view::transactions::{TRANSACTIONS_MAX, models, proof_lines};
use crate::view::{Course, Finding, PROOF_COLUMNS, VerdictView, is_number_in_proof, proof_rows};

/// Minimum width of a label with its colon.
const LABEL_WIDTH: usize = 8;
/// Maximum number of listed findings besides the leading one.
const OTHERS_MAX: usize = 5;
/// Maximum number of events around a proof; the page has more.
const EVENTS_MAX: usize = 12;

/// The verdict and its reason.
pub(super) fn first_line(verdict_view: &VerdictView<'_>) -> Line {
    let headline = &verdict_view.headline;
    Line::headline(&headline.word.to_uppercase(), headline.tone, &format!("  {}", headline.reason))
}

/// What the verdict states besides its headline.
pub(super) fn statements<'a>(verdict_view: &'a VerdictView<'_>) -> impl Iterator<Item = String> + 'a {
    verdict_view.statements.iter().map(|statement| format!("  {statement}"))
}

/// The whole verdict, with a line for each further finding.
pub(super) fn lines(verdict_view: &VerdictView<'_>) -> Vec<Line> {
    let mut lines = vec![first_line(verdict_view)];
    lines.extend(statements(verdict_view).map(Line::from));
    if let Some(leading) = &verdict_view.leading {
        lines.extend(proof(leading).into_iter().map(Line::from));
        let courses = verdict_view.course.iter();
        lines.extend(courses.flat_map(|course| events(leading, course)).map(Line::from));
        lines.extend(facts(leading).into_iter().map(Line::from));
    }
    let others: Vec<&Finding<'_>> = verdict_view.others.iter().collect();
    super::limited(&mut lines, others, OTHERS_MAX, "finding", |finding| {
        super::status_line(finding.status, &finding.listed())
    });
    lines.extend(explain_line(verdict_view));
    lines
}

/// The command that explains the verdict, unless that is a pass.
pub(super) fn explain_line(verdict_view: &VerdictView<'_>) -> Option<Line> {
    let command = verdict_view.explain.as_ref()?;
    Some(Line::faint("help:", &format!("   {command}")))
}

/// A line of a finding, after its label, or below the previous line without one. The texts of a finding begin in one column.
fn labelled(finding: &Finding<'_>, label: &str, text: &str) -> String {
    let longest = finding.guarantee.map_or(0, |(label, _)| label.len());
    let width = (longest + 1).max(LABEL_WIDTH);
    let colon = if label.is_empty() { "" } else { ":" };
    format!("  {:<width$} {text}", format!("{label}{colon}"))
}

fn proof(finding: &Finding<'_>) -> Vec<String> {
    if let Some((first, others)) = finding.proofs.split_first() {
        return transactions(finding, first, others);
    }
    let Some(witness) = finding.witness else {
        return Vec::new();
    };
    let mut lines = vec![labelled(finding, "proof", &format!("key {}: {}", witness.key, witness.sentence))];
    let mut rows = proof_rows(witness);
    if let Some(columns) = rows.first().map(Vec::len) {
        rows.insert(0, PROOF_COLUMNS[..columns].iter().map(ToString::to_string).collect());
        let table = format::aligned(&rows, is_number_in_proof);
        lines.extend(table.into_iter().map(|row| labelled(finding, "", &row)));
    }
    lines
}

/// A line for each edge, the conclusion, the transactions, and the models.
fn transactions(finding: &Finding<'_>, proof: &Proof, others: &[Proof]) -> Vec<String> {
    let edges = proof.edges.iter().take(TRANSACTIONS_MAX);
    let clauses = edges.map(|edge| format!("{} ({});", edge.clause, edge.kind.as_str()));
    let omitted = proof.edges.len().saturating_sub(TRANSACTIONS_MAX);
    let omission =
        (omitted > 0).then(|| format!("and so on for {};", format::plural(omitted as u64, "more edge")));
    let rows = clauses.chain(omission).chain([proof.conclusion.clone()]).chain(proof_lines(proof));
    let rows = rows.enumerate();
    let mut lines: Vec<String> =
        rows.map(|(number, row)| labelled(finding, if number == 0 { "proof" } else { "" }, &row)).collect();
    lines.extend(models(proof).map(|models| labelled(finding, "models", &models)));
    if !others.is_empty() {
        let titles: Vec<String> = others.iter().map(Proof::title).collect();
        lines.push(labelled(finding, "also", &titles.join(", ")));
    }
    lines
}

fn events(finding: &Finding<'_>, course: &Course) -> Vec<String> {
    let course = course.clone().limited_to(EVENTS_MAX);
    let rows = course
        .steps
        .iter()
        .map(|step| vec![format::timestamp(step.time), step.kind.name().to_owned(), step.text.clone()]);
    let rows = format::aligned(&Vec::from_iter(rows), |column| column == 0);
    let rows = rows.into_iter().chain(course.omission()).enumerate();
    rows.map(|(number, row)| labelled(finding, if number == 0 { "events" } else { "" }, &row)).collect()
}

/// Cause, demand and guarantee.
pub(super) fn facts(finding: &Finding<'_>) -> Vec<String> {
    let facts = finding.facts().into_iter();
    let mut lines: Vec<String> = facts.map(|(label, text)| labelled(finding, label, text)).collect();
    if let Some((label, guarantee)) = finding.guarantee {
        lines.push(labelled(finding, label, &guarantee.words));
        lines.push(labelled(finding, "", &guarantee.source));
    }
    lines
}
