//! The top of a page: the headline, one proof, its cause and what the store guarantees. Further findings are folded.

use maud::{Html, html};
use record::{CheckName, Witness, format};

use super::chart::{self, Column};
use super::tables::badge;
use super::{banner_of, fold, notes, tone_class};
use crate::detail::Operation;
use crate::view::{self, Course, ExplainCommand, Finding, PROOF_COLUMNS, Tone, VerdictView};

/// Maximum number of folded findings; the table of checks has all.
const OTHERS_MAX: usize = 20;

/// `command` repeats the run; it is empty if there is no need for that.
pub(super) fn section(verdict_view: &VerdictView<'_>, command: &[String]) -> Html {
    let headline = &verdict_view.headline;
    let leading = verdict_view.leading.as_ref();
    let leading = leading.filter(|one| one.witness.is_some() || one.guarantee.is_some());
    html! {
        (banner_of(tone_class(headline.tone), icon(headline.tone), headline.word, &headline.reason))
        @if !command.is_empty() || verdict_view.explain.is_some() || leading.is_some() || !verdict_view.statements.is_empty() || !verdict_view.others.is_empty() {
            section #finding.(tone_class(headline.tone)) aria-label="Finding" {
                (repeat(command))
                @if let Some(leading) = leading { (finding(leading)) }
                @for statement in notes::merged(&notes::unnamed(&verdict_view.statements)) { div.statement { (statement) } }
                @for other in verdict_view.others.iter().take(OTHERS_MAX) {
                    details.other.(tone_class(other.tone())) {
                        summary {
                            (badge(tone_class(other.tone()), icon(other.tone()), format::check_status(other.status)))
                            " " (other.headline)
                        }
                        // A witness replaces the detail.
                        @if let (Some(detail), None) = (other.detail, other.witness) { p { (detail) } }
                        (finding(other))
                        p { a href="#checks" { "All checks" } }
                    }
                }
                @if let Some(command) = &verdict_view.explain { (explain(command)) }
            }
        }
    }
}

/// The command that repeats a run, if it is known.
pub(super) fn repeat(command: &[String]) -> Html {
    html! { @if !command.is_empty() { div.statement { span.muted { "Repeat: " } code { (format::command(command)) } } } }
}

pub(super) fn explain(command: &ExplainCommand) -> Html {
    html! { p.muted { "For the meaning of this verdict, and what to do, run " code { (command) } } }
}

pub(super) fn icon(tone: Tone) -> &'static str {
    match tone {
        Tone::Good => "✓",
        Tone::Allowed => "!",
        Tone::Warning => "?",
        Tone::Bad => "✗",
        Tone::Neutral => "–",
    }
}

fn finding(finding: &Finding<'_>) -> Html {
    html! {
        dl.facts {
            @if let Some((lost, all)) = finding.lost {
                @if finding.check == CheckName::LostAppends.as_str() { dt { "appends" } dd { (lost_writes(lost, all, "kept")) } }
                @else { dt { "writes" } dd { (lost_writes(lost, all, "kept or overwritten")) } }
            }
            @if let Some(proof) = finding.proofs.first() {
                dt { "proof" }
                dd { a href="#transactions" { (format::plural(proof.transactions.len() as u64, "transaction")) ", drawn below" } }
            } @else if let Some(witness) = finding.witness { dt { "proof" } dd { (proof(witness, finding.telling_operation())) } }
            @for (label, text) in finding.facts() { dt { (label) } dd { (with_code(text)) } }
            @if let Some((label, guarantee)) = finding.guarantee {
                dt { (label) }
                dd {
                    (with_code(&guarantee.words)) br;
                    @if format::is_link(&guarantee.source) { a href=(guarantee.source) rel="noreferrer" { (guarantee.source) } }
                    @else { code { (guarantee.source) } }
                }
            }
        }
    }
}

/// The proof of a finding, unless it is one of transactions, which needs a drawing.
pub(super) fn proof_on_keys(finding: &Finding<'_>) -> Option<Html> {
    let witness = finding.witness.filter(|_| finding.proofs.is_empty())?;
    Some(proof(witness, finding.telling_operation()))
}

/// The events around the proof, folded.
pub(super) fn events(course: &Course) -> Html {
    let content = html! {
        (chart::table("data events", &[Column::Number("seen at"), Column::Text("kind"), Column::Text("event")], &html! {
            @for step in &course.steps {
                tr.(format!("step-{}", step.kind.name())) {
                    td.number { (format::timestamp(step.time)) } td.nowrap { (step.kind.name()) } td.text { (step.text) }
                }
            }
        }))
        @if let Some(omission) = course.omission() { p.muted { (omission) } }
    };
    fold::section("events", "Events", "the faults and leaders that led up to the violation", &content)
}

/// The share of the acknowledged writes that was lost, as a bar. `rest` describes the others.
fn lost_writes(lost: u64, all: u64, rest: &str) -> Html {
    // A single lost write has to be visible.
    let width = (100.0 * lost as f64 / all.max(1) as f64).clamp(0.5, 100.0);
    html! {
        svg.lost display="none" viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true" {
            rect.result-neutral width="100" height="1" {}
            rect.result-bad width=(format!("{width:.1}")) height="1" {}
        }
        div.lost {
            strong { (format::grouped(lost)) " lost (" (format::share(lost, all)) ")" }
            span { (format::grouped(all.saturating_sub(lost))) " " (rest) }
        }
    }
}

/// Text in which names of settings stand between backticks.
pub(super) fn with_code(text: &str) -> Html {
    // A store's own text may have a lone backtick.
    if text.matches('`').count() % 2 == 1 {
        return html! { (text) };
    }
    html! { @for (n, part) in text.split('`').enumerate() { @if n % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// The sentence, and the operations as a table.
fn proof(witness: &Witness, telling: Option<&Operation>) -> Html {
    let order = |(invoke, _): &Operation| (invoke.time, invoke.process);
    let telling_row =
        telling.map(|telling| witness.operations.iter().filter(|one| order(one) < order(telling)).count());
    let rows = view::proof_rows(witness);
    let titles = PROOF_COLUMNS.into_iter().take(rows.first().map_or(0, Vec::len));
    let column = |(n, title)| {
        if view::is_number_in_proof(n) { Column::Number(title) } else { Column::Text(title) }
    };
    let columns: Vec<Column> = titles.enumerate().map(column).collect();
    html! {
        p { "Key " code { (witness.key) } ": " (witness.sentence) }
        @if !rows.is_empty() {
            (chart::table("data proof", &columns, &html! {
                @for (number, row) in rows.iter().enumerate() {
                    tr.telling[Some(number) == telling_row] {
                        @for (n, cell) in row.iter().enumerate() { td.(if view::is_number_in_proof(n) { "number" } else { "text" }) { (cell) } }
                    }
                }
            }))
        }
    }
}
