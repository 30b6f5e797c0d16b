//! The transactions of a proof, one below the other, with an arrow for each edge from step to step.
//!
//! Arrows run down the right side. The one that closes a cycle goes round the bottom and up the left side. The drawing is narrow enough
//! for a phone.

use maud::{Html, html};
use record::EventKind;
use record::transaction::{Edge, EdgeKind, Proof, ProofTransaction};

use super::{class, name};
use crate::html::axis::px;
use crate::view::beginning;
use crate::view::transactions::{Shown, TRANSACTIONS_MAX, client, outcome, shown_steps};

const WIDTH: f64 = 420.0;
const LEFT: f64 = 30.0;
const RIGHT: f64 = 366.0;
const HEAD: f64 = 28.0;
const ROW: f64 = 22.0;
const PADDING: f64 = 5.0;
/// The space below a card, for the label of its edge.
const GAP: f64 = 46.0;
/// The number of characters that fit into a step, and into the head of a card.
const STEP_CHARS_MAX: usize = 40;
const CLIENT_CHARS_MAX: usize = 32;

/// A transaction with its place in the drawing.
struct Card<'a> {
    transaction: &'a ProofTransaction,
    steps: Vec<Shown<'a>>,
    top: f64,
}

impl Card<'_> {
    fn row_top(&self, row: usize) -> f64 {
        self.top + HEAD + PADDING + row as f64 * ROW
    }

    fn bottom(&self) -> f64 {
        self.row_top(self.steps.len()) + PADDING
    }

    /// The height at which an arrow meets a step, or the head for an edge without steps.
    fn anchor(&self, step: Option<usize>) -> f64 {
        let is_it = |shown: &Shown<'_>| matches!(shown, Shown::Step(index, _) if Some(*index) == step);
        let row = self.steps.iter().position(is_it);
        row.map_or(self.top + HEAD / 2.0, |row| self.row_top(row) + ROW / 2.0)
    }
}

pub(super) fn drawing(proof: &Proof) -> Html {
    let mut cards: Vec<Card<'_>> = Vec::new();
    let gap = if proof.edges.is_empty() { 2.0 * PADDING } else { GAP };
    for transaction in proof.transactions.iter().take(TRANSACTIONS_MAX) {
        cards.push(Card {
            transaction,
            steps: shown_steps(transaction),
            top: cards.last().map_or(2.0, |above| above.bottom() + gap),
        });
    }
    let is_drawn = |edge: &&Edge| edge.from.max(edge.to) < cards.len();
    let edges = || proof.edges.iter().take(TRANSACTIONS_MAX).filter(is_drawn);
    let below = if edges().any(|edge| edge.from + 1 == cards.len()) { GAP } else { 0.0 };
    let height = cards.last().map_or(0.0, Card::bottom) + below + 4.0;
    html! {
        svg.cards display="none" viewBox=(format!("0 0 {} {}", px(WIDTH), px(height))) role="img"
            aria-label="The transactions with their steps, and an arrow for each of the numbered sentences" {
            @for (number, one) in cards.iter().enumerate() { (card(number, one)) }
            @for (number, edge) in edges().enumerate() { (arrow(number, edge, &cards)) }
        }
    }
}

fn card(number: usize, card: &Card<'_>) -> Html {
    let (top, transaction) = (card.top, card.transaction);
    let tone = match transaction.outcome {
        EventKind::Ok => "good",
        EventKind::Fail => "bad",
        EventKind::Info | EventKind::Invoke => "warning",
    };
    html! {
        g {
            rect.card x=(px(LEFT)) y=(px(top)) width=(px(RIGHT - LEFT)) height=(px(card.bottom() - top)) rx="6" {}
            line.rule x1=(px(LEFT)) x2=(px(RIGHT)) y1=(px(top + HEAD)) y2=(px(top + HEAD)) {}
            text.name x=(px(LEFT + 10.0)) y=(px(top + 19.0)) { (name(number)) }
            text x=(px(LEFT + 44.0)) y=(px(top + 19.0)) { (beginning(&client(transaction), CLIENT_CHARS_MAX)) }
            text.outcome.(tone) x=(px(RIGHT - 10.0)) y=(px(top + 19.0)) text-anchor="end" { (outcome(transaction)) }
            @for (row, shown) in card.steps.iter().enumerate() {
                @let is_involved = matches!(shown, Shown::Step(_, step) if step.is_involved);
                @let (text, top) = (shown.text(), card.row_top(row));
                @if is_involved {
                    rect.marked x=(px(LEFT + 1.0)) y=(px(top + 1.0)) width=(px(RIGHT - LEFT - 2.0)) height=(px(ROW - 2.0)) {}
                }
                text.step.involved[is_involved] x=(px(LEFT + 10.0)) y=(px(top + 15.5)) { (shortened(&text)) title { (text) } }
            }
        }
    }
}

/// A step without its middle, if it is too long. The end of a list is what an edge is about.
fn shortened(text: &str) -> String {
    let length = text.chars().count();
    if length <= STEP_CHARS_MAX {
        return text.to_owned();
    }
    let end = text.chars().skip(length - (STEP_CHARS_MAX / 2 - 1));
    beginning(text, STEP_CHARS_MAX / 2).chars().chain(end).collect()
}

fn arrow(number: usize, edge: &Edge, cards: &[Card<'_>]) -> Html {
    let (from, to) = (&cards[edge.from], &cards[edge.to]);
    // An arrow may arrive at the step from which the next one leaves, and two in a row may pass the same steps.
    let start = from.anchor(edge.steps.map(|steps| steps.0)) + 4.0;
    let end = to.anchor(edge.steps.map(|steps| steps.1));
    let side = RIGHT + if number.is_multiple_of(2) { 22.0 } else { 40.0 };
    let leaving = format!("M{} {}H{}", px(RIGHT), px(start), px(side));
    let (line, head) = if edge.to == edge.from + 1 {
        let end = px(end - 4.0);
        let line = format!("{leaving}V{end}H{}", px(RIGHT + 8.0));
        (line, format!("M{} {end}l10 -5v10z", px(RIGHT)))
    } else {
        let (below, end) = (px(from.bottom() + GAP - 2.0), px(end));
        let line = format!("{leaving}V{below}H6V{end}H{}", px(LEFT - 8.0));
        (line, format!("M{} {end}l-10 -5v10z", px(LEFT)))
    };
    let middle = from.bottom() + GAP / 2.0;
    html! {
        g.arrow.(class(edge)) {
            title { (edge.clause) }
            path.shaft d=(line) {}
            path.head d=(head) {}
            circle cx=(px(side)) cy=(px(middle)) r="10" {}
            text.number x=(px(side)) y=(px(middle + 4.0)) text-anchor="middle" { (number + 1) }
            text.label x=(px(side - 16.0)) y=(px(middle + 4.0)) text-anchor="end" {
                (meaning(edge)) " "
                tspan { "(" (edge.kind.as_str()) @if let Some(key) = &edge.key { ", key " (beginning(key, 14)) } ")" }
            }
        }
    }
}

/// An edge in a few words.
fn meaning(edge: &Edge) -> String {
    let (from, to) = (name(edge.from), name(edge.to));
    match edge.kind {
        EdgeKind::Ww => format!("{to} wrote after {from}"),
        EdgeKind::Wr => format!("{to} saw the write of {from}"),
        EdgeKind::Rw => format!("{from} missed the write of {to}"),
        EdgeKind::Process => format!("one client ran {from}, then {to}"),
        EdgeKind::Realtime => format!("{from} ended before {to} began"),
    }
}
