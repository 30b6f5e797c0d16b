//! The checks of transactions.
//!
//! The checker finds the anomalies. `isolation` and `appends` say how far the manual of the store allows them, by checking the `pieces`
//! between the rollbacks of the run.

mod appends;
mod isolation;
mod pieces;

use analysis::timeline::Span;
use checker::transactions::History;
use record::format::plural;
use record::transaction::Proof;
use record::{Check, CheckName, CheckStatus, Nanos};

use self::pieces::Transactions;
use super::{Transaction, events};
use crate::workloads::checks::{Found, Rules};

/// With fewer commits, a run has not tested the transactions.
const COMMITS_MIN: usize = 20;

pub(super) fn check(name: CheckName, all: &[Transaction], rules: Rules<'_>) -> Result<Check, Box<Found>> {
    match (History::of_events(&events(all)), name) {
        (Ok(history), CheckName::Isolation) => isolation::judge(&history, &Transactions { rules, all }),
        (Ok(history), _) => appends::judge(&history, &Transactions { rules, all }),
        (Err(error), _) => {
            Ok(name.check(CheckStatus::Inconclusive, format!("invalid history of transactions: {error}")))
        }
    }
}

/// Why the transactions of the load are too few for a pass.
pub(super) fn too_thin(transactions: &[Transaction]) -> Option<String> {
    let of_load = || transactions.iter().filter(|one| !one.invocation.is_final);
    let commits = of_load().filter_map(Transaction::committed).count();
    let all = plural(of_load().count() as u64, "transaction");
    (commits < COMMITS_MIN).then(|| format!("only {commits} of {all} committed; {COMMITS_MIN} are needed"))
}

/// The transactions of a proof, without those that have only written what was read.
fn spans(proof: &Proof) -> Vec<Span<'_>> {
    let all = proof.transactions.iter().enumerate();
    let telling = all.filter(|(index, _)| !proof.is_only_source(*index));
    let spans = telling.map(|(_, one)| Span {
        node: one.node.as_deref(),
        key: None,
        from: one.start.unwrap_or(0),
        until: one.end.unwrap_or(Nanos::MAX),
        is_final: false,
    });
    spans.collect()
}
