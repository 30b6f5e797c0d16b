//! Appends that the final reads lack, and what remains to be checked once their loss is excused.
//!
//! A lost append is serializable, as its transaction just moves to the end. So this check is independent of the model.

use hashbrown::HashSet;
use record::transaction::{EdgeKind, Phenomenon, Proof};
use record::{EventKind, Nanos};

use super::proof::{Draft, Place};
use crate::history::transactions::{Action, History, Lists, NONE};

/// What the final reads show.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Losses {
    /// The number of acknowledged appends that were looked for: those before the final read of their key.
    pub acknowledged: u64,
    /// Those of them that are missing, in order of acknowledgement.
    pub lost: Vec<LostAppend>,
    /// Appends of unknown outcome that a read returned, and that are missing too. They break no promise to their client, but make the
    /// same anomalies of isolation as those in `lost`.
    pub seen_and_lost: Vec<LostAppend>,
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
    /// When it was acknowledged. For an unknown outcome, when the first transaction that read the element was.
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
    #[doc(hidden)]
    pub fn losses(&self) -> Losses {
        let state = FinalState::of(self);
        let first_seen = self.first_seen();
        let (mut losses, mut is_unread) = (Losses::default(), vec![false; self.keys.len()]);
        for (append, key, write) in self.appends() {
            let transaction = self.transaction(append.transaction);
            let Some(final_read) = state.reads[key as usize] else {
                is_unread[key as usize] |= transaction.outcome != EventKind::Fail;
                continue;
            };
            let (acknowledged, list) = match transaction.outcome {
                EventKind::Ok => (transaction.end, &mut losses.lost),
                EventKind::Info => (first_seen[write as usize], &mut losses.seen_and_lost),
                EventKind::Fail | EventKind::Invoke => continue,
            };
            if acknowledged >= self.transaction(final_read.transaction).start {
                continue;
            }
            losses.acknowledged += u64::from(transaction.is_acknowledged());
            if !state.is_kept[write as usize] {
                list.push(LostAppend {
                    transaction: append.transaction as usize,
                    key: self.key_name(key),
                    element: self.name(self.write(write).value),
                    node: (transaction.node != NONE).then(|| self.symbols.characters(transaction.node)),
                    invoked: transaction.start,
                    acknowledged,
                    append,
                    final_read,
                });
            }
        }
        losses.lost.sort_by_key(|lost| lost.acknowledged);
        losses.seen_and_lost.sort_by_key(|lost| lost.acknowledged);
        let unread = self.key_numbers().filter(|key| is_unread[*key as usize]);
        losses.unread_keys = unread.map(|key| self.key_name(key)).collect();
        losses
    }

    /// The proof of a loss that [`History::losses`] has found in this history, before any was excused.
    #[doc(hidden)]
    pub fn proof_of_loss(&self, lost: &LostAppend) -> Proof {
        let (append, read) = (lost.append, lost.final_read);
        let mut draft = Draft::new(self, Phenomenon::LostAppend);
        let writer = draft.name(append.transaction);
        if self.transaction(append.transaction).is_acknowledged() {
            draft.follow_in_time(append.transaction, read.transaction);
        }
        let clause = draft.missed(read, append);
        draft.depend(EdgeKind::Rw, read, append, clause);
        let conclusion = format!("that was the final read, so the append of {writer} is lost");
        draft.conclude(conclusion).with_sources().finish(None, 1)
    }

    /// Removes all that the loss of these transactions explains, so that a check finds only other anomalies. It never adds one.
    ///
    /// The outcome of a lost transaction becomes unknown, and so do its reads. So do the reads of every transaction that saw a lost
    /// element, which counts as lost itself if the final reads lack one of its appends. Keys without a final read may have lost appends
    /// unnoticed, so their reads go too. A transaction that is lost only in part still shows as an anomaly.
    #[doc(hidden)]
    pub fn excuse_losses(&mut self, transactions: impl IntoIterator<Item = usize>) {
        let known = transactions.into_iter().filter(|number| *number < self.len());
        let mut lost: Vec<u32> = known.map(|number| number as u32).collect();
        if lost.is_empty() {
            return;
        }
        let state = FinalState::of(self);
        // For each transaction, those that read an append of it which the final reads lack.
        let mut witnesses = vec![Vec::new(); self.len()];
        for read in self.places() {
            for write in self.writes_read(read).filter(|write| !state.is_kept[*write as usize]) {
                witnesses[self.write(write).transaction as usize].push(read.transaction);
            }
        }
        let incomplete = self.appends().filter(|(_, _, write)| !state.is_kept[*write as usize]);
        let incomplete: HashSet<u32> = incomplete.map(|(append, ..)| append.transaction).collect();
        let mut is_forgotten = vec![false; self.len()];
        while let Some(number) = lost.pop() {
            let transaction = &mut self.transactions[number as usize];
            if transaction.is_acknowledged() {
                transaction.outcome = EventKind::Info;
            }
            is_forgotten[number as usize] = true;
            for witness in std::mem::take(&mut witnesses[number as usize]) {
                is_forgotten[witness as usize] = true;
                lost.extend(incomplete.get(&witness));
            }
        }
        self.forget_reads(|transaction, key| {
            is_forgotten[transaction] || state.reads[key as usize].is_none()
        });
    }

    /// Makes the outcome of every failed transaction unknown, for a client whose failures may be wrong. No G1a remains.
    #[doc(hidden)]
    pub fn doubt_failures(&mut self) {
        let failed = self.transactions.iter_mut().filter(|one| one.outcome == EventKind::Fail);
        failed.for_each(|transaction| transaction.outcome = EventKind::Info);
    }

    /// Makes some reads unknown, by their transaction and key. The longest lists and the order of processes follow from what remains.
    fn forget_reads(&mut self, is_forgotten: impl Fn(usize, u32) -> bool) {
        let mut lists = Lists::default();
        for number in 0..self.len() {
            let previous = self.transactions.get(self.transactions[number].previous as usize);
            if let Some(previous) = previous.filter(|previous| !previous.is_acknowledged()) {
                self.transactions[number].previous = previous.previous;
            }
            for step in &mut self.steps[self.transactions[number].step_range()] {
                step.action = match self.lists.result(step) {
                    _ if step.written().is_none() && is_forgotten(number, step.key) => Action::ReadUnknown,
                    Some(list) => lists.add(step.key, list),
                    None => step.action,
                };
            }
        }
        self.lists = lists;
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

    /// For each write, the first acknowledgement of a transaction that read it.
    fn first_seen(&self) -> Vec<Nanos> {
        let mut times = vec![Nanos::MAX; self.writes.items().len()];
        for read in self.places() {
            for write in self.writes_read(read) {
                times[write as usize] = times[write as usize].min(self.transaction(read.transaction).end);
            }
        }
        times
    }
}
