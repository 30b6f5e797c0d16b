//! The transactions of a proof as bars on a time axis, with the faults of that time.

use maud::{Html, html};
use record::transaction::{Proof, ProofTransaction};
use record::{EventKind, FaultWindow, Nanos};

use super::name;
use crate::html::axis::{self, TimeAxis, px};
use crate::html::chart::{self, FaultSpan, TIME_LABELS};
use crate::html::rows::{BAR, ROW, TOP, text_width};
use crate::view::transactions::TRANSACTIONS_MAX;

/// The drawing is half as wide as the other charts, to stand beside the transactions.
const WIDTH: f64 = 480.0;
const LEFT: f64 = 32.0;
const RIGHT: f64 = WIDTH - 8.0;
/// Maximum number of faults that are drawn and named.
const FAULTS_MAX: usize = 8;

pub(super) fn figure(proof: &Proof, faults: &[FaultWindow]) -> Html {
    let transactions = &proof.transactions[..proof.transactions.len().min(TRANSACTIONS_MAX)];
    let times = transactions.iter().flat_map(|one| [one.start, one.end]).flatten();
    let Some((first, last)) = times.clone().min().zip(times.max()) else {
        return html! {};
    };
    let margin = (last - first) / 20 + 1;
    let time = TimeAxis::new(first.saturating_sub(margin), last.saturating_add(margin));
    let is_active =
        |fault: &&FaultWindow| fault.injecting <= time.end && fault.healed.is_none_or(|at| at >= time.start);
    let faults: Vec<&FaultWindow> = faults.iter().filter(is_active).take(FAULTS_MAX).collect();
    let bottom = TOP + transactions.len() as f64 * ROW;
    let has = |outcome| transactions.iter().any(|one| one.outcome == outcome);
    html! {
        figure.times {
            figcaption { @if proof.has_clock { "When they ran" } @else { "When they ran, by the numbers of their events" } }
            svg.plot display="none" viewBox=(format!("0 0 {} {}", px(WIDTH), px(bottom + TIME_LABELS))) role="img"
                aria-label="Each transaction from its invocation to its completion; the table below has the times" {
                @for fault in &faults {
                    @let span = FaultSpan::of(fault, time.end);
                    (bar("band", &time, (span.from, span.to), TOP, bottom - TOP))
                }
                (grid(&time, proof.has_clock, bottom))
                @for (number, transaction) in transactions.iter().enumerate() {
                    @let top = TOP + number as f64 * ROW + (ROW - BAR) / 2.0;
                    text.row-name x=(px(LEFT - 6.0)) y=(px(top + 12.5)) text-anchor="end" { (name(number)) }
                    @let (class, span) = span(transaction, &time);
                    (bar(class, &time, span, top, BAR))
                }
            }
            div.legend {
                @if has(EventKind::Ok) { (chart::key("op-ok", "committed")) }
                @if has(EventKind::Fail) { (chart::key("op-fail", "failed")) }
                @if has(EventKind::Info) { (chart::key("op-open", "unknown, may commit at any later time")) }
                @for fault in &faults { (chart::key("band", &fault.label)) }
            }
        }
    }
}

/// The class and the extent of a transaction's bar. Without an invocation, it only marks the completion.
fn span(transaction: &ProofTransaction, time: &TimeAxis) -> (&'static str, (Nanos, Nanos)) {
    let start = transaction.start.or(transaction.end).unwrap_or(time.start);
    match (transaction.outcome, transaction.end) {
        (EventKind::Ok, Some(end)) => ("op-ok", (start, end)),
        (EventKind::Fail, Some(end)) => ("op-fail", (start, end)),
        _ => ("op-open", (start, time.end)),
    }
}

fn x(time: &TimeAxis, at: Nanos) -> f64 {
    LEFT + (time.x(at) - axis::LEFT) / (axis::RIGHT - axis::LEFT) * (RIGHT - LEFT)
}

fn bar(class: &str, time: &TimeAxis, span: (Nanos, Nanos), top: f64, height: f64) -> Html {
    const WIDTH_MIN: f64 = 3.0;
    let (left, right) = (x(time, span.0), x(time, span.1));
    html! { rect.(class) x=(px(left)) y=(px(top)) width=(px((right - left).max(WIDTH_MIN))) height=(px(height)) {} }
}

/// Grid lines, with as many labels as fit.
fn grid(time: &TimeAxis, has_clock: bool, bottom: f64) -> Html {
    let ticks = time.ticks().into_iter();
    let ticks = ticks.map(|(at, label)| (x(time, at), if has_clock { label } else { at.to_string() }));
    let mut free_from = 0.0;
    let ticks = ticks.map(|(x, label)| {
        let half = text_width(&label) / 2.0;
        let fits = x - half >= free_from && x + half <= WIDTH;
        if fits {
            free_from = x + half + 14.0;
        }
        (x, fits.then_some(label))
    });
    html! {
        g.grid {
            @for (x, label) in ticks.collect::<Vec<_>>() {
                line x1=(px(x)) x2=(px(x)) y1=(px(TOP)) y2=(px(bottom)) {}
                @if let Some(label) = label { text.tick x=(px(x)) y=(px(bottom + 16.0)) text-anchor="middle" { (label) } }
            }
        }
    }
}
