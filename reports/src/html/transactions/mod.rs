//! The proofs of anomalies of transactions: what the anomaly is, the transactions with their edges, and when they ran.

mod cards;
mod times;

use maud::{Html, html};
use record::transaction::{Edge, EdgeKind, Isolation, Proof};
use record::{Anomaly, EventKind, FaultWindow, format};

use super::record_files::RecordFiles;
use crate::view::transactions::{TRANSACTIONS_MAX, table};

/// Maximum number of proofs of one anomaly. A checker makes one for each kind.
const PROOFS_MAX: usize = 10;

/// The first proof of each anomaly, with the others folded; empty without proofs.
pub(super) fn section(anomalies: &[Anomaly], faults: &[FaultWindow], files: RecordFiles) -> Html {
    let proved = anomalies.iter().filter_map(|anomaly| Some((anomaly, anomaly.proofs.split_first()?)));
    let proved: Vec<_> = proved.collect();
    html! {
        @if !proved.is_empty() {
            section #transactions {
                h2 { "What the transactions did" }
                @for (anomaly, (first, others)) in proved {
                    div.anomaly.(if anomaly.allowed { "allowed" } else { "bad" }) {
                        h3 { (first.title()) }
                        (proof(first, faults, files))
                        @for other in others.iter().take(PROOFS_MAX) {
                            details.also { summary { "Also found: " (other.title()) } (proof(other, faults, files)) }
                        }
                    }
                }
            }
        }
    }
}

fn proof(proof: &Proof, faults: &[FaultWindow], files: RecordFiles) -> Html {
    let omitted = proof.transactions.len().saturating_sub(TRANSACTIONS_MAX);
    html! {
        p.meaning { (proof.explanation()) }
        div.sides {
            (cards::drawing(proof))
            div {
                (argument(proof))
                (times::figure(proof, faults))
            }
        }
        (files.omitted(omitted, "more transaction", " in verdict.json"))
        (facts(proof))
        details { summary { "The transactions as a table" } (super::document::table(&table(proof))) }
    }
}

/// A numbered clause for each edge, and what follows from them.
fn argument(proof: &Proof) -> Html {
    let is_order = proof.phenomenon.is_cycle();
    let shown = proof.transactions.iter().enumerate().take(TRANSACTIONS_MAX);
    let unknown = shown.filter(|(_, transaction)| transaction.outcome == EventKind::Info);
    html! {
        @if !proof.edges.is_empty() {
            ol.clauses {
                @for edge in proof.edges.iter().take(TRANSACTIONS_MAX) {
                    li.(class(edge)) {
                        (sentence(&edge.clause))
                        @if is_order { " " b { "So " (name(edge.from)) " comes before " (name(edge.to)) "." } }
                    }
                }
            }
        }
        p.conclusion {
            (sentence(&proof.conclusion))
            @if is_order { " No order of the transactions fits all these facts." }
        }
        @for (index, _) in unknown.filter(|_| is_order) {
            p.muted { "The client of " (name(index)) " got no answer. A read returned one of its writes, so it has committed." }
        }
    }
}

/// A clause as a sentence. It begins with a word of the checker's, never with a key or a value.
fn sentence(clause: &str) -> String {
    let mut characters = clause.chars();
    let first = characters.next().map(|first| first.to_ascii_uppercase());
    first.into_iter().chain(characters).chain(['.']).collect()
}

fn facts(proof: &Proof) -> Html {
    let model = |model: Isolation| html! { code { (model) } ": " (model.demand()) };
    let noun = if proof.phenomenon.is_cycle() { "group" } else { "transaction" };
    html! {
        @if let Some(broken) = proof.broken {
            dl.facts {
                dt { "Weakest model broken" } dd { (model(broken)) }
                dt { "Strongest that holds" } dd { @match proof.holds { Some(holds) => (model(holds)), None => "none" } }
                dt { "How often" }
                dd {
                    "in " (format::plural(proof.cases, noun))
                    @if proof.phenomenon.is_cycle() { " of transactions with a cycle" }
                }
            }
        }
    }
}

/// The name of a transaction by its index.
fn name(index: usize) -> String {
    format!("T{}", index.saturating_add(1))
}

/// The class that gives an edge its colour.
fn class(edge: &Edge) -> &'static str {
    match edge.kind {
        EdgeKind::Rw => "missed",
        EdgeKind::Ww | EdgeKind::Wr => "seen",
        EdgeKind::Process | EdgeKind::Realtime => "later",
    }
}
