//! Clients that run transactions beside the load, and their history. `verdict::transactions` judges it.

mod clients;
mod generator;

use record::transaction::{Order, Step, TransactionEvent};
use record::{EventKind, Nanos, RecordError, RunFolder};
use stores::store::Guarantees;

pub(crate) use clients::{TransactionClients, TransactionLog};

/// One transaction of a run.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Transaction {
    pub(crate) invocation: TransactionEvent,
    /// `None` if the load has ended first.
    pub(crate) completion: Option<TransactionEvent>,
}

impl Transaction {
    /// When it was acknowledged.
    pub(crate) fn committed(&self) -> Option<Nanos> {
        let end = self.completion.as_ref()?;
        (end.kind == EventKind::Ok).then_some(end.time)
    }

    /// Whether it appends to any key.
    pub(crate) fn writes(&self) -> bool {
        let mut steps = self.invocation.steps.iter();
        steps.any(|step| matches!(step, Step::Append { .. }))
    }

    /// The transactions in the events of a run.
    pub(crate) fn all(events: Vec<TransactionEvent>) -> Vec<Transaction> {
        let (mut all, mut open) = (Vec::new(), std::collections::HashMap::new());
        for event in events {
            if event.kind == EventKind::Invoke {
                open.insert(event.process, all.len());
                all.push(Transaction {
                    invocation: event,
                    completion: None,
                });
            } else if let Some(index) = open.remove(&event.process) {
                all[index].completion = Some(event);
            }
        }
        all
    }
}

/// Whether a transaction that only reads may see an old snapshot, by the manual of the store.
pub(crate) fn may_read_old_snapshots(guarantees: &Guarantees) -> bool {
    let model = guarantees.promised_isolation().model;
    model.is_none_or(|model| model.order() != Order::Realtime)
}

/// The events of these transactions, in the order of their times, as in `transactions.jsonl`.
pub(crate) fn events(transactions: &[Transaction]) -> Vec<TransactionEvent> {
    let all = transactions
        .iter()
        .flat_map(|one| [&one.invocation].into_iter().chain(&one.completion));
    let mut events: Vec<TransactionEvent> = all.cloned().collect();
    events.sort_by_key(|event| event.time);
    events
}

pub(crate) fn write_history(folder: &RunFolder, transactions: &[Transaction]) -> Result<(), RecordError> {
    let mut writer = folder.transaction_writer()?;
    for event in events(transactions) {
        writer.append(&event)?;
    }
    writer.finish().map(drop)
}
