//! What a disk is known to hold, because the log has reported it as synced.
//!
//! This state belongs to the machine and outlives processes. So it shows whether promised data survived a restart, and whether it was on
//! disk when the promise was made.

use server::raft::{Core, HardState, Index, Io, Position, Term};

/// The synced term, vote and log of one machine.
#[derive(Debug, Clone, Default)]
pub(super) struct DurableState {
    pub(super) hard_state: HardState,
    /// Start of each run of entries with the same term. Entries before the first run are in a snapshot.
    runs: Vec<Position>,
    last: Index,
    /// The highest index that this process ever had on disk, even if the log was truncated later.
    highest: Index,
    /// Requests that were unsynced when the process ended may have truncated the log from here.
    maybe_truncated_from: Option<Index>,
    /// The end of the log before a fault damaged it; zero once the entries are back.
    pub(super) end_before_damage: Position,
    /// Whether a restored backup has taken the entries up to `end_before_damage`. The disk has no trace of that.
    is_restored: bool,
}

impl DurableState {
    /// What a process has recovered at its start.
    pub(super) fn recovered(core: &Core) -> DurableState {
        let last = core.last().index;
        DurableState {
            hard_state: HardState { term: core.term(), vote: core.vote() },
            runs: [core.base()].into_iter().chain(core.term_runs()).collect(),
            last,
            highest: last,
            maybe_truncated_from: None,
            end_before_damage: Position::default(),
            is_restored: false,
        }
    }

    /// A request has been synced.
    pub(super) fn synced(&mut self, io: &Io) {
        self.hard_state = io.hard_state.unwrap_or(self.hard_state);
        if let Some(end) = io.reset {
            (self.runs, self.last) = (vec![end], end.index);
        }
        if let Some(from) = io.truncate_from {
            self.runs.retain(|run| run.index < from);
            self.last = self.last.min(from - 1);
        }
        for entry in io.entries.iter() {
            if self.runs.last().is_none_or(|run| run.term != entry.term) {
                self.runs.push(entry.position());
            }
            self.last = entry.index;
        }
        self.highest = self.highest.max(self.last);
        // A trusted node has all committed entries again. The entries that it lost beyond that were never committed.
        if io.trusted || self.end() >= self.end_before_damage {
            (self.end_before_damage, self.is_restored) = (Position::default(), false);
        }
    }

    /// The process has ended before these requests were synced.
    pub(super) fn process_ended<'a>(&mut self, unsynced: impl Iterator<Item = &'a Io>) {
        let truncations = unsynced.filter_map(|io| io.reset.map(|_| 0).or(io.truncate_from));
        self.maybe_truncated_from = truncations.min();
    }

    pub(super) fn end(&self) -> Position {
        Position { term: self.term_at(self.last).unwrap_or_default(), index: self.last }
    }

    /// The term at `index`, unless only a snapshot has it.
    fn term_at(&self, index: Index) -> Option<Term> {
        let run = self.runs.partition_point(|run| run.index <= index);
        run.checked_sub(1).map(|run| self.runs[run].term)
    }

    /// Whether an entry is in the log or a snapshot, or was before the disk was damaged.
    pub(super) fn holds(&self, entry: Position) -> bool {
        if entry.index <= self.end_before_damage.index {
            return true;
        }
        entry.index <= self.last && self.term_at(entry.index).is_none_or(|term| term == entry.term)
    }

    /// Whether this process ever had its log up to `index` on disk.
    pub(super) fn reached(&self, index: Index) -> bool {
        index <= self.highest
    }

    /// Synced data that the next process did not recover, if any.
    pub(super) fn missing_in(&self, found: &DurableState) -> Option<String> {
        let (before, now) = (self.hard_state, found.hard_state);
        if now.term < before.term {
            return Some(format!("it was in term {}, and is in term {} now", before.term, now.term));
        }
        if now.term == before.term && before.vote.is_some() && now.vote != before.vote {
            return Some(format!("its vote in term {}", before.term));
        }
        let certain =
            self.maybe_truncated_from.map_or(self.last, |from| self.last.min(from.saturating_sub(1)));
        let end = Position { term: self.term_at(certain)?, index: certain };
        // A received snapshot of a later term is on disk before the request that discards the log, which conflicts with it.
        let is_replaced = found.runs.first().is_some_and(|base| base.term > self.end().term);
        (!found.holds(end) && !is_replaced).then(|| format!("entry {} of term {}", end.index, end.term))
    }

    /// A fault has damaged the disk: remembers in `found` where the log ended before.
    pub(super) fn note_damage(&self, found: &mut DurableState) {
        let before = self.end().max(self.end_before_damage);
        if found.end() < before {
            (found.end_before_damage, found.is_restored) = (before, self.is_restored);
        }
    }

    /// Like [`note_damage`](Self::note_damage), for a backup that has replaced the disk.
    pub(super) fn note_restore(&self, found: &mut DurableState) {
        self.note_damage(found);
        found.is_restored = found.end() < found.end_before_damage;
    }

    /// The end of the log as far as the disk alone can tell, even after damage.
    pub(super) fn knowable_end(&self) -> Position {
        if self.is_restored { self.end() } else { self.end().max(self.end_before_damage) }
    }
}

#[cfg(test)]
mod tests {
    use server::raft::Entry;

    use super::*;

    fn appended(terms: &[u64], from: Index) -> Io {
        let entries =
            (from..).zip(terms).map(|(index, term)| Entry { term: *term, index, ..Entry::default() });
        Io { entries: entries.collect(), ..Io::default() }
    }

    fn at(term: u64, index: Index) -> Position {
        Position { term, index }
    }

    #[test]
    fn holds_entries_after_truncations_and_snapshots() {
        let mut durable = DurableState::default();
        durable.synced(&appended(&[1, 1, 2], 1));
        assert!(durable.holds(at(1, 2)) && durable.holds(at(2, 3)));
        assert!(!durable.holds(at(1, 3)) && !durable.holds(at(2, 4)));
        durable.synced(&Io { truncate_from: Some(3), ..appended(&[4], 3) });
        assert!(durable.holds(at(4, 3)) && !durable.holds(at(2, 3)) && durable.reached(3));
        durable.synced(&Io { reset: Some(at(5, 9)), ..Io::default() });
        assert!(durable.holds(at(4, 3)) && durable.holds(at(5, 9)) && !durable.holds(at(5, 10)));
    }

    #[test]
    fn reports_lost_data_unless_it_may_have_been_truncated() {
        let mut before = DurableState::default();
        before.synced(&appended(&[1, 1, 2], 1));
        let mut after = DurableState::default();
        after.synced(&appended(&[1, 1], 1));
        assert_eq!(before.missing_in(&after).as_deref(), Some("entry 3 of term 2"));
        before.process_ended([&appended(&[], 1)].into_iter());
        assert!(before.missing_in(&after).is_some());
        let truncation = Io { truncate_from: Some(3), ..Io::default() };
        before.process_ended([&truncation].into_iter());
        assert_eq!(before.missing_in(&after), None);
        before.hard_state.term = 7;
        assert!(before.missing_in(&after).is_some_and(|what| what.contains("term 7")));
    }

    #[test]
    fn a_snapshot_of_a_later_term_replaces_a_longer_log() {
        let mut before = DurableState::default();
        before.synced(&appended(&[1, 2, 2], 1));
        let missing_after = |snapshot| {
            let mut after = DurableState::default();
            after.synced(&Io { reset: Some(snapshot), ..Io::default() });
            before.missing_in(&after)
        };
        assert_eq!(missing_after(at(3, 2)), None);
        assert!(missing_after(at(2, 2)).is_some());
    }

    #[test]
    fn damaged_entries_count_as_held_until_they_are_back() {
        let mut before = DurableState::default();
        before.synced(&appended(&[1, 1, 2], 1));
        let mut after = DurableState::default();
        after.synced(&appended(&[1], 1));
        before.note_damage(&mut after);
        assert_eq!(after.end_before_damage, at(2, 3));
        after.synced(&appended(&[1, 2], 2));
        assert_eq!(after.end_before_damage, Position::default());
    }
}
