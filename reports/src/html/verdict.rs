//! The top of a page: the headline, one proof, its cause and what the store guarantees. Further findings are folded.

use maud::{Markup, html};
use record::{Witness, format};

use super::chart::{self, Column};
use super::tables::badge;
use super::{banner_of, tone_class};
use crate::view::{self, Finding, PROOF_COLUMNS, Tone, VerdictView};

/// Maximum number of folded findings; the table of checks has all.
const OTHERS_MAX: usize = 20;

pub(super) fn section(verdict_view: &VerdictView<'_>) -> Markup {
    let headline = &verdict_view.headline;
    let leading = verdict_view.leading.as_ref();
    let leading = leading.filter(|one| one.witness.is_some() || one.guarantee.is_some());
    html! {
        (banner_of(tone_class(headline.tone), icon(headline.tone), headline.word, &headline.reason))
        @if leading.is_some() || !verdict_view.statements.is_empty() || !verdict_view.others.is_empty() {
            section #finding.(tone_class(headline.tone)) aria-label="Finding" {
                @if let Some(leading) = leading { (finding(leading)) }
                @for statement in &verdict_view.statements { p.statement { (statement) } }
                @for other in verdict_view.others.iter().take(OTHERS_MAX) {
                    details.other.(tone_class(other.tone())) {
                        summary {
                            (badge(tone_class(other.tone()), icon(other.tone()), format::check_status(other.status)))
                            " " (other.headline)
                        }
                        @if let Some(detail) = other.detail { p { (detail) } }
                        (finding(other))
                        p { a href="#checks" { "All checks" } }
                    }
                }
            }
        }
    }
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

fn finding(finding: &Finding<'_>) -> Markup {
    html! {
        dl.facts {
            @if let Some((lost, all)) = finding.lost { dt { "writes" } dd { (lost_writes(lost, all)) } }
            @if let Some(witness) = finding.witness { dt { "proof" } dd { (proof(witness)) } }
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

/// The share of the acknowledged writes that was lost, as a bar.
fn lost_writes(lost: u64, all: u64) -> Markup {
    // A single lost write has to be visible.
    let width = (100.0 * lost as f64 / all.max(1) as f64).clamp(0.5, 100.0);
    html! {
        svg.lost display="none" viewBox="0 0 100 1" preserveAspectRatio="none" aria-hidden="true" {
            rect.result-neutral width="100" height="1" {}
            rect.result-bad width=(format!("{width:.1}")) height="1" {}
        }
        div.lost {
            strong { (format::grouped(lost)) " lost (" (format::share(lost, all)) ")" }
            span { (format::grouped(all.saturating_sub(lost))) " kept or overwritten" }
        }
    }
}

/// Text in which names of settings stand between backticks.
pub(super) fn with_code(text: &str) -> Markup {
    html! { @for (n, part) in text.split('`').enumerate() { @if n % 2 == 1 { code { (part) } } @else { (part) } } }
}

/// The sentence, and the operations as a table.
fn proof(witness: &Witness) -> Markup {
    let rows = view::proof_rows(witness);
    let titles = PROOF_COLUMNS.into_iter().take(rows.first().map_or(0, Vec::len));
    let column = |(n, title)| {
        if view::is_number_in_proof(n) {
            Column::Number(title)
        } else {
            Column::Text(title)
        }
    };
    let columns: Vec<Column> = titles.enumerate().map(column).collect();
    html! {
        p { "Key " code { (witness.key) } ": " (witness.sentence) }
        @if !rows.is_empty() {
            (chart::table("data proof", &columns, &html! {
                @for row in &rows {
                    tr { @for (n, cell) in row.iter().enumerate() { td.(if view::is_number_in_proof(n) { "number" } else { "text" }) { (cell) } } }
                }
            }))
        }
    }
}
