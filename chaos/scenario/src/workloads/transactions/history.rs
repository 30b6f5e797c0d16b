//! The transactions of a run.

use analysis::timeline::Span;
use record::transaction::{Step, TransactionEvent};
use record::{EventKind, Nanos};
use serde::{Deserialize, Serialize};

use crate::workloads::workload::{Attempt, Operation};

/// One transaction of a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Transaction {
    pub invocation: TransactionEvent,
    /// `None` if the load has ended first.
    pub completion: Option<TransactionEvent>,
}

impl Transaction {
    /// When it was acknowledged.
    pub(super) fn committed(&self) -> Option<Nanos> {
        let end = self.completion.as_ref()?;
        (end.kind == EventKind::Ok).then_some(end.time)
    }

    /// Whether it appends to any key.
    pub(super) fn writes(&self) -> bool {
        let mut steps = self.invocation.steps.iter();
        steps.any(|step| matches!(step, Step::Append { .. }))
    }

    /// The transactions in the events of a run.
    pub(super) fn all(events: Vec<TransactionEvent>) -> Vec<Transaction> {
        let (mut all, mut open) = (Vec::new(), std::collections::HashMap::new());
        for event in events {
            if event.kind == EventKind::Invoke {
                open.insert(event.process, all.len());
                all.push(Transaction { invocation: event, completion: None });
            } else if let Some(index) = open.remove(&event.process) {
                all[index].completion = Some(event);
            }
        }
        all
    }
}

impl Operation for Transaction {
    fn attempt(&self) -> Attempt<'_> {
        let (start, end) = (&self.invocation, self.completion.as_ref());
        Attempt {
            span: Span {
                node: start.node.as_deref(),
                key: None,
                from: start.time,
                until: end.map_or(Nanos::MAX, |end| end.time),
                is_final: start.is_final,
            },
            kind: usize::from(!self.writes()),
            is_served: self.committed().is_some(),
            error: end.and_then(|end| end.error.as_deref()),
        }
    }

    fn forget(&mut self) {
        if let Some(end) = &mut self.completion {
            (end.kind, end.steps) = (EventKind::Info, Vec::new());
        }
    }
}

/// The events of these transactions, in the order of their times, as in `transactions.jsonl`.
pub(super) fn events(transactions: &[Transaction]) -> Vec<TransactionEvent> {
    let all = transactions.iter().flat_map(|one| [&one.invocation].into_iter().chain(&one.completion));
    let mut events: Vec<TransactionEvent> = all.cloned().collect();
    events.sort_by_key(|event| event.time);
    events
}
