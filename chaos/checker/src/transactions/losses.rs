//! Appends that the final reads lack.
//!
//! A lost append is serializable, as its transaction just moves to the end. So this check is independent of the model.

use record::transaction::{EdgeKind, Phenomenon, Proof};
use record::{EventKind, Nanos};

use super::proof::{Draft, Place};
use crate::history::transactions::{History, NONE};

/// What the final reads show.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Losses {
    /// The number of acknowledged appends that were looked for: those before the final read of their key.
    pub acknowledged: u64,
    /// Those of them that are missing, in order of acknowledgement.
    pub lost: Vec<LostAppend>,
    /// The keys that have an append which may have committed, but no final read.
    pub unread_keys: Vec<String>,
}

/// An append that is missing from the final read of its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LostAppend {
    /// The index of its transaction, in order of invocation events.
    pub transaction: usize,
    /// The key.
    pub key: String,
    /// The element.
    pub element: String,
    /// The node that ran the transaction.
    pub node: Option<String>,
    /// When the transaction was invoked.
    pub invoked: Nanos,
    /// When it was acknowledged.
    pub acknowledged: Nanos,
    append: Place,
    final_read: Place,
}

/// The final read of each key, and what it has.
struct FinalState {
    /// By key: the acknowledged final read that began last.
    reads: Vec<Option<Place>>,
    /// By write: whether the final read of its key has it.
    is_kept: Vec<bool>,
}

impl FinalState {
    fn of(history: &History) -> FinalState {
        let is_final =
            |one: &u32| history.transaction(*one).is_final && history.transaction(*one).is_acknowledged();
        let mut finals: Vec<u32> = history.numbers().filter(is_final).collect();
        finals.sort_by_key(|one| history.transaction(*one).start);
        let mut reads = vec![None; history.keys.len()];
        for transaction in finals {
            for (step, read) in history.steps_of(transaction).iter().enumerate() {
                if history.lists.result(read).is_some() {
                    reads[read.key as usize] = Some(Place { transaction, step });
                }
            }
        }
        let mut is_kept = vec![false; history.writes.items().len()];
        for read in reads.iter().flatten() {
            for write in history.writes_read(*read) {
                is_kept[write as usize] = true;
            }
        }
        FinalState { reads, is_kept }
    }
}

impl History {
    /// Looks for every acknowledged append in the final read of its key. Of several final reads, the one that began last counts.
    pub fn losses(&self) -> Losses {
        let state = FinalState::of(self);
        let (mut losses, mut is_unread) = (Losses::default(), vec![false; self.keys.len()]);
        for (append, key, write) in self.appends() {
            let transaction = self.transaction(append.transaction);
            let Some(final_read) = state.reads[key as usize] else {
                is_unread[key as usize] |= transaction.outcome != EventKind::Fail;
                continue;
            };
            if !transaction.is_acknowledged()
                || transaction.end >= self.transaction(final_read.transaction).start
            {
                continue;
            }
            losses.acknowledged += 1;
            if !state.is_kept[write as usize] {
                losses.lost.push(LostAppend {
                    transaction: append.transaction as usize,
                    key: self.key_name(key),
                    element: self.name(self.write(write).value),
                    node: (transaction.node != NONE).then(|| self.symbols.characters(transaction.node)),
                    invoked: transaction.start,
                    acknowledged: transaction.end,
                    append,
                    final_read,
                });
            }
        }
        losses.lost.sort_by_key(|lost| lost.acknowledged);
        let unread = self.key_numbers().filter(|key| is_unread[*key as usize]);
        losses.unread_keys = unread.map(|key| self.key_name(key)).collect();
        losses
    }

    /// The proof of a loss that [`History::losses`] has found in this history.
    pub fn proof_of_loss(&self, lost: &LostAppend) -> Proof {
        let (append, read) = (lost.append, lost.final_read);
        let mut draft = Draft::new(self, Phenomenon::LostAppend);
        let writer = draft.name(append.transaction);
        draft.follow_in_time(append.transaction, read.transaction);
        let clause = draft.missed(read, append);
        draft.depend(EdgeKind::Rw, read, append, clause);
        let conclusion = format!("that was the final read, so the append of {writer} is lost");
        draft.conclude(conclusion).with_sources().finish(None, 1)
    }

    /// Makes the outcome of every failed transaction unknown, for a client whose failures may be wrong. No G1a remains.
    pub fn doubt_failures(&mut self) {
        let failed = self.transactions.iter_mut().filter(|one| one.outcome == EventKind::Fail);
        failed.for_each(|transaction| transaction.outcome = EventKind::Info);
    }

    fn places(&self) -> impl Iterator<Item = Place> {
        let of =
            |transaction| (0..self.steps_of(transaction).len()).map(move |step| Place { transaction, step });
        self.numbers().flat_map(of)
    }

    /// Every append, with its key and the number of its write.
    fn appends(&self) -> impl Iterator<Item = (Place, u32, u32)> {
        self.places().filter(|_| !self.has_registers).filter_map(|place| {
            let step = &self.steps_of(place.transaction)[place.step];
            Some((place, step.key, self.find_write(step.key, step.written()?)?))
        })
    }

    /// The writes of the elements that a step returned.
    fn writes_read(&self, place: Place) -> impl Iterator<Item = u32> {
        let step = &self.steps_of(place.transaction)[place.step];
        let elements = self.lists.result(step).unwrap_or_default().iter();
        elements.filter_map(|element| self.find_write(step.key, *element))
    }
}
