//! Pending client requests between proposal and answer, and their possible outcomes.
//!
//! This module sends no answers; the driver of a [`Replica`](super::Replica) does. It also defines `W` and `R`, which identify
//! writes and reads.

use std::collections::{BTreeMap, VecDeque};

use crate::kv::Applied;
use crate::raft::{Entry, Index, Position, ReadToken, Term};

/// Outcome of a write that was appended to the log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fate {
    /// The write was applied.
    Applied(Applied),
    /// The write had no effect: another leader replaced the entry.
    Replaced,
    /// This node cannot tell whether the write was or will be applied.
    Unknown,
}

/// Writes in the log that are not applied yet, by index.
#[derive(Debug)]
pub struct Writes<W> {
    waiting: VecDeque<(Position, W)>,
}

impl<W> Default for Writes<W> {
    fn default() -> Writes<W> {
        Writes { waiting: VecDeque::new() }
    }
}

impl<W> Writes<W> {
    /// Adds a write that was appended at this position, after all earlier ones.
    pub fn push(&mut self, position: Position, who: W) {
        self.waiting.push_back((position, who));
    }

    /// Whether no write is pending.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// How many writes are pending.
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    /// The write that waited for this entry, if any, with its outcome. If the entry has another term, the write was truncated
    /// from the log and had no effect.
    pub fn applied(&mut self, entry: &Entry, outcome: Option<Applied>) -> Option<(W, Fate)> {
        self.waiting.front().filter(|(position, _)| position.index <= entry.index)?;
        let (position, who) = self.waiting.pop_front()?;
        assert_eq!(
            position.index, entry.index,
            "entries are applied without gaps, so no pending write is skipped"
        );
        let fate = match outcome {
            Some(outcome) if position == entry.position() || mutant!(H19) => Fate::Applied(outcome),
            _ => Fate::Replaced,
        };
        Some((who, fate))
    }

    /// The next write with an unknown outcome because it was proposed in another term than `leads`, the term that this node leads
    /// now, if any.
    pub fn next_lost(&mut self, leads: Option<Term>) -> Option<(W, Fate)> {
        // Writes of earlier terms come first, because terms never decrease along the log.
        self.take_front_if(|position| Some(position.term) != leads)
    }

    /// The next write up to `index`, where a snapshot has replaced the log. Its outcome is unknown.
    pub fn next_covered(&mut self, index: Index) -> Option<(W, Fate)> {
        self.take_front_if(|position| position.index <= index)
    }

    fn take_front_if(&mut self, is_lost: impl Fn(&Position) -> bool) -> Option<(W, Fate)> {
        self.waiting.front().filter(|(position, _)| is_lost(position))?;
        let (_, who) = self.waiting.pop_front()?;
        let fate = if mutant!(M13) { Fate::Replaced } else { Fate::Unknown };
        Some((who, fate))
    }
}

/// Pending reads. They wait until the core confirms them, and then until the map has applied the read index. All reads of one
/// turn share a token.
#[derive(Debug)]
pub struct Reads<R> {
    next_token: ReadToken,
    unconfirmed: BTreeMap<ReadToken, Vec<R>>,
    confirmed: VecDeque<(Index, Vec<R>)>,
    count: usize,
}

impl<R> Default for Reads<R> {
    fn default() -> Reads<R> {
        Reads { next_token: 0, unconfirmed: BTreeMap::new(), confirmed: VecDeque::new(), count: 0 }
    }
}

impl<R> Reads<R> {
    /// A new token for the reads of this turn.
    pub fn next_token(&mut self) -> ReadToken {
        self.next_token += 1;
        self.next_token
    }

    /// How many reads are pending.
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether no read is pending.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Adds reads that the core was asked to confirm.
    pub fn ask(&mut self, token: ReadToken, reads: Vec<R>) {
        self.count += reads.len();
        self.unconfirmed.insert(token, reads);
    }

    /// Confirms reads: they can be answered once everything up to `index` is applied.
    pub fn confirm(&mut self, token: ReadToken, index: Index) {
        // All clients of this token may have given up.
        let Some(reads) = self.unconfirmed.remove(&token) else {
            return;
        };
        // Followers may receive confirmations out of order.
        let at = self.confirmed.partition_point(|(other, _)| *other <= index);
        self.confirmed.insert(at, (index, reads));
    }

    /// The next reads that can be answered once everything up to `applied` is applied.
    pub fn next_ready(&mut self, applied: Index) -> Option<Vec<R>> {
        self.confirmed.front().filter(|(index, _)| *index <= applied)?;
        let (_, reads) = self.confirmed.pop_front()?;
        self.count -= reads.len();
        Some(reads)
    }

    /// Removes all confirmed reads. A node that no longer leads may not see their index committed for a long time.
    pub fn take_confirmed(&mut self) -> Vec<R> {
        let reads: Vec<R> = self.confirmed.drain(..).flat_map(|(_, reads)| reads).collect();
        self.count -= reads.len();
        reads
    }

    /// Removes the reads that the core could not confirm.
    pub fn take_asked(&mut self, token: ReadToken) -> Vec<R> {
        let reads = self.unconfirmed.remove(&token).unwrap_or_default();
        self.count -= reads.len();
        reads
    }

    /// Removes all reads.
    pub fn take_all(&mut self) -> Vec<R> {
        self.count = 0;
        let confirmed = self.confirmed.drain(..).flat_map(|(_, reads)| reads);
        let asked = std::mem::take(&mut self.unconfirmed).into_values().flatten();
        confirmed.chain(asked).collect()
    }

    /// Keeps only the reads for which `waits` is true.
    pub fn retain(&mut self, waits: impl Fn(&R) -> bool) {
        if self.count == 0 {
            return;
        }
        self.unconfirmed.values_mut().for_each(|reads| reads.retain(&waits));
        self.unconfirmed.retain(|_, reads| !reads.is_empty());
        self.confirmed.iter_mut().for_each(|(_, reads)| reads.retain(&waits));
        self.confirmed.retain(|(_, reads)| !reads.is_empty());
        let asked: usize = self.unconfirmed.values().map(Vec::len).sum();
        self.count = asked + self.confirmed.iter().map(|(_, reads)| reads.len()).sum::<usize>();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kv::Reply;

    fn position(term: Term, index: Index) -> Position {
        Position { term, index }
    }

    fn entry(term: Term, index: Index) -> Entry {
        Entry { term, index, ..Entry::default() }
    }

    fn put(index: Index) -> Applied {
        Applied { index, reply: Reply::Put }
    }

    #[test]
    fn a_write_taken_in_with_the_last_vote_is_not_lost_with_the_change_of_leaders() {
        let mut writes = Writes::default();
        writes.push(position(1, 4), "old");
        writes.push(position(3, 5), "new");
        assert_eq!(writes.next_lost(Some(3)), Some(("old", Fate::Unknown)));
        assert_eq!(writes.next_lost(Some(3)), None);
        assert_eq!(writes.next_lost(None), Some(("new", Fate::Unknown)));
        assert!(writes.is_empty());
    }

    #[test]
    fn another_leaders_entry_in_its_place_means_that_a_write_never_happened() {
        let mut writes = Writes::default();
        writes.push(position(1, 4), "replaced");
        writes.push(position(3, 5), "done");
        assert_eq!(writes.applied(&entry(3, 3), Some(put(3))), None);
        let replaced = writes.applied(&entry(3, 4), Some(put(4)));
        assert_eq!(replaced, Some(("replaced", Fate::Replaced)));
        let done = writes.applied(&entry(3, 5), Some(put(5)));
        assert_eq!(done, Some(("done", Fate::Applied(put(5)))));
    }

    #[test]
    fn writes_covered_by_a_snapshot_are_answered() {
        let mut writes = Writes::default();
        writes.push(position(1, 4), "covered");
        writes.push(position(1, 9), "behind");
        assert_eq!(writes.next_covered(8), Some(("covered", Fate::Unknown)));
        assert_eq!(writes.next_covered(8), None);
        assert_eq!(writes.len(), 1);
    }

    #[test]
    fn reads_wait_for_the_map_and_end_with_the_leadership() {
        let mut reads = Reads::default();
        let second = reads.next_token();
        reads.ask(second, vec!["second"]);
        reads.confirm(second, 2);
        // Confirmed later, but with a lower index.
        let first = reads.next_token();
        reads.ask(first, vec!["first"]);
        reads.confirm(first, 1);
        assert_eq!(reads.next_ready(0), None, "index 1 is not applied yet");
        assert_eq!(reads.next_ready(1), Some(vec!["first"]));
        assert_eq!(reads.next_ready(1), None);
        assert_eq!(reads.take_confirmed(), ["second"]);
        assert!(reads.is_empty());
    }

    #[test]
    fn abandoned_reads_are_dropped() {
        let mut reads = Reads::default();
        for (who, is_confirmed) in [("gone", false), ("here", false), ("gone", true)] {
            let token = reads.next_token();
            reads.ask(token, vec![who]);
            if is_confirmed {
                reads.confirm(token, 7);
            }
        }
        reads.retain(|who| *who == "here");
        assert_eq!(reads.len(), 1);
        assert_eq!(reads.take_all(), ["here"]);
        assert!(reads.is_empty());
    }
}
