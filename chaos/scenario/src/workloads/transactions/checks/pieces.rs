//! Makes a history of its own from the transactions between two rollbacks.
//!
//! Of the transactions outside a piece, it has only the appends. Those that it need not have are of unknown outcome.

use std::collections::{HashMap, HashSet};

use analysis::timeline::{Piece, Pieces, Place, Rollback, Span};
use checker::transactions::History;
use record::EventKind;
use record::transaction::Step;

use crate::workloads::Rules;
use crate::workloads::transactions::{Transaction, events, may_read_old_snapshots};
use crate::workloads::workload::Operation;

/// The transactions of a run, as far as their answers count.
pub(super) struct Transactions<'a> {
    pub(super) rules: Rules<'a>,
    pub(super) all: &'a [Transaction],
}

/// An element of a list: its key, and itself.
type Element<'a> = (&'a str, &'a str);

impl Transactions<'_> {
    /// The first result of `check` for the history of a piece between these rollbacks.
    pub(super) fn find<T>(
        &self,
        rollbacks: &[&Rollback<'_>],
        check: impl Fn(History, &Piece<'_>) -> Option<T>,
    ) -> Option<T> {
        let all = self.all.iter();
        let writers =
            all.enumerate().flat_map(|(number, one)| appended(one).map(move |element| (element, number)));
        let writers: HashMap<Element<'_>, usize> = writers.collect();
        let pieces = Pieces::new(rollbacks, self.spans(&writers));
        pieces.find(|piece| check(self.history(piece, &writers), piece))
    }

    fn spans(&self, writers: &HashMap<Element<'_>, usize>) -> Vec<Span<'_>> {
        let final_reads = self.all.iter().filter(|one| one.invocation.is_final);
        let kept: HashSet<Element<'_>> = final_reads.flat_map(returned).collect();
        let may_be_old = may_read_old_snapshots(self.rules.context.guarantees);
        let spans = self.all.iter().map(|one| {
            // A snapshot with an element that was lost is from before some rollback, but not from before its elements.
            let is_old = may_be_old && !one.writes() && returned(one).any(|element| !kept.contains(&element));
            let written = returned(one).filter_map(|element| writers.get(&element));
            let began = written.map(|writer| self.all[*writer].invocation.time);
            let mut span = one.attempt().span;
            if is_old {
                span.from = began.max().unwrap_or(0).min(span.from);
            }
            span
        });
        spans.collect()
    }

    fn history(&self, piece: &mut Piece<'_>, writers: &HashMap<Element<'_>, usize>) -> History {
        let own = Vec::from_iter((0..self.all.len()).filter(|number| piece.has(*number)));
        let own = || own.iter().map(|number| &self.all[*number]);
        let keys: HashSet<&str> = own().flat_map(|one| &one.invocation.steps).map(Step::key).collect();
        let seen = own().flat_map(returned).filter_map(|element| writers.get(&element).copied());
        let seen: HashSet<usize> = seen.collect();
        for survivor in seen.iter().filter(|number| self.all[**number].committed().is_some()) {
            piece.note_survivor(*survivor);
        }
        let transactions = self.all.iter().enumerate().filter_map(|(number, one)| {
            let is_certain = match piece.place(number) {
                Place::Own => return Some(one.clone()),
                Place::Kept => true,
                Place::Earlier => seen.contains(&number),
                Place::Uncertain => false,
            };
            let is_needed = |step: &Step| matches!(step, Step::Append { .. }) && keys.contains(step.key());
            let mut other = Some(one).filter(|one| one.invocation.steps.iter().any(is_needed))?.clone();
            other.invocation.steps.retain(is_needed);
            if let Some(end) = &mut other.completion {
                end.steps.retain(is_needed);
                if end.kind == EventKind::Ok && !is_certain {
                    end.kind = EventKind::Info;
                }
            }
            Some(other)
        });
        History::of_events(&events(&Vec::from_iter(transactions)))
            .expect("a part of a valid history is one too")
    }
}

fn appended(transaction: &Transaction) -> impl Iterator<Item = Element<'_>> {
    transaction.invocation.steps.iter().filter_map(|step| match step {
        Step::Append { key, element } => Some((key.as_str(), element.as_str())),
        Step::Read { .. } => None,
    })
}

/// The elements that the reads of a committed transaction have returned.
fn returned(transaction: &Transaction) -> impl Iterator<Item = Element<'_>> {
    let committed = transaction.completion.iter().filter(|end| end.kind == EventKind::Ok);
    let lists = committed.flat_map(|end| &end.steps).filter_map(|step| match step {
        Step::Read { key, list } => Some((key, list.as_ref()?)),
        Step::Append { .. } => None,
    });
    lists.flat_map(|(key, list)| list.iter().map(move |element| (key.as_str(), element.as_str())))
}
