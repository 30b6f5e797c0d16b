//! The log in memory: all entries since the last compaction, and how far each is committed, applied and durable.

use std::collections::VecDeque;
use std::sync::Arc;

use super::membership::Configuration;
use super::types::{Entry, EntryKind, Index, IoSeq, Position, Recovered, SnapshotMeta, Term};

/// Compacted entries that are freed at once, and with each tick.
const FREED_PER_STEP: usize = 1024;

/// The log and its indexes.
///
/// Invariants: `base ≤ applying ≤ commit ≤ last`, `durable ≤ last`, `submitted ≤ last`.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
pub(super) struct Log {
    /// The position right before the first entry. A snapshot covers everything up to here.
    base: Position,
    /// Contiguous from `base.index + 1`; terms never decrease.
    entries: Vec<Entry>,
    /// Compacted entries whose memory is not freed yet. Freeing 100,000 at once takes 5 ms, in which all clients wait.
    compacted: Vec<Entry>,
    /// All configurations in the log, oldest first, preceded by the one in force at the snapshot.
    configurations: Vec<(Index, Arc<Configuration>)>,
    /// The commit index. Never decreases.
    commit: Index,
    /// Last index passed to the state machine. Never decreases.
    applying: Index,
    /// Last index submitted to the disk.
    submitted: Index,
    /// A snapshot that ends here has replaced the log; not yet submitted to the disk.
    reset: Option<Position>,
    /// Lowest index truncated since the last [`Log::take_io`].
    truncated_from: Option<Index>,
    /// Last index on this node's disk that no pending request overwrites.
    durable: Index,
    /// Like `durable`, but without what only a snapshot has made durable so far.
    written: Index,
    /// Pending disk requests and what each makes durable.
    in_flight: VecDeque<InFlightWrite>,
}

#[derive(Debug)]
#[cfg_attr(test, derive(Clone, Hash))]
struct InFlightWrite {
    seq: IoSeq,
    reset: bool,
    truncated_from: Option<Index>,
    last: Index,
}

/// The log's part of the next disk request.
pub(super) struct LogIo {
    pub(super) reset: Option<Position>,
    pub(super) truncate_from: Option<Index>,
    pub(super) entries: Arc<[Entry]>,
}

impl Log {
    /// The log found on disk. Until a leader sends its commit index, only the entries in the snapshot count as committed.
    pub(super) fn recovered(found: Recovered) -> Log {
        let Recovered { snapshot, base, entries, .. } = found;
        for (entry, index) in entries.iter().zip(base.index + 1..) {
            assert_eq!(entry.index, index, "a recovered log must be contiguous after {base:?}");
        }
        let end = entries.last().map_or(base, Entry::position);
        assert!(
            base.index <= snapshot.last.index && snapshot.last.index <= end.index,
            "a recovered log from {base:?} to {end:?} must contain the end of its snapshot, {:?}",
            snapshot.last
        );
        let applied = if mutant!(M26) { end.index } else { snapshot.last.index };
        let again = u64::from(mutant!(M34) && applied > base.index);
        let mut log = Log {
            base,
            entries,
            compacted: Vec::new(),
            configurations: Vec::new(),
            commit: applied,
            applying: applied - again,
            submitted: end.index,
            reset: None,
            truncated_from: None,
            durable: end.index,
            written: end.index,
            in_flight: VecDeque::new(),
        };
        log.configurations =
            snapshot.configuration.map(|known| (snapshot.last.index, known)).into_iter().collect();
        let offset = (snapshot.last.index - base.index) as usize;
        let found = log.entries[offset..].iter().filter_map(configuration_in);
        if !mutant!(H04) || log.configurations.is_empty() {
            log.configurations.extend(found);
        }
        log
    }

    pub(super) fn last(&self) -> Position {
        self.entries.last().map_or(self.base, Entry::position)
    }

    /// The position right before the first entry.
    pub(super) fn base(&self) -> Position {
        self.base
    }

    pub(super) fn commit(&self) -> Index {
        self.commit
    }

    pub(super) fn durable(&self) -> Index {
        self.durable
    }

    /// The last index that the log on disk has reached, even without the snapshot.
    pub(super) fn written(&self) -> Index {
        self.written.min(self.durable)
    }

    /// The newest configuration and its index, committed or not: it takes effect when it is appended (§6 of the Raft paper).
    pub(super) fn configuration(&self) -> Option<(Index, &Arc<Configuration>)> {
        self.configurations.last().map(|(index, found)| (*index, found))
    }

    /// The configuration as of `index`.
    pub(super) fn configuration_at(&self, index: Index) -> Option<&Arc<Configuration>> {
        let count = self.configurations.partition_point(|(at, _)| *at <= index);
        Some(&self.configurations[count.checked_sub(1)?].1)
    }

    /// The first entry of each term.
    pub(super) fn term_runs(&self) -> Vec<Position> {
        let mut runs: Vec<Position> = Vec::new();
        let mut at = 0;
        while let Some(first) = self.entries.get(at) {
            runs.push(first.position());
            at += self.entries[at..].partition_point(|entry| entry.term == first.term);
        }
        runs
    }

    /// The term of the entry at `index`; `None` after the last entry and before `base`.
    pub(super) fn term_at(&self, index: Index) -> Option<Term> {
        match index.checked_sub(self.base.index)? {
            0 => Some(self.base.term),
            offset => self.entries.get(offset as usize - 1).map(|entry| entry.term),
        }
    }

    /// Entries starting at `from`, which must be after `base`, up to `bytes_max` in total; at least one if there are any.
    pub(super) fn batch(&self, from: Index, bytes_max: usize) -> &[Entry] {
        let rest = &self.entries[self.slot(from).min(self.entries.len())..];
        let mut bytes = 0;
        let count = rest
            .iter()
            .take_while(|entry| {
                let fits = bytes == 0 || bytes + entry_bytes(entry) <= bytes_max && !mutant!(P1);
                bytes += entry_bytes(entry);
                fits
            })
            .count();
        &rest[..count]
    }

    /// The lowest index such that the entries after it, up to `end`, take at most `bytes`.
    pub(super) fn index_before_bytes(&self, end: Index, bytes: u64) -> Index {
        let mut left = bytes;
        let up_to_end = &self.entries[..self.slot(end + 1).min(self.entries.len())];
        let fit = up_to_end.iter().rev().take_while(|entry| {
            let rest = left.checked_sub(entry_bytes(entry) as u64);
            left = rest.unwrap_or(0);
            rest.is_some()
        });
        end.saturating_sub(fit.count() as u64).max(self.base.index)
    }

    /// The last position at or before `index` whose term is at most `term`: the next place where two logs can match. It skips a
    /// whole term at once, so finding the common prefix takes at most one probe per term. The start of the log if `index` is
    /// before `base`.
    pub(super) fn find_conflict_by_term(&self, term: Term, index: Index) -> Position {
        if index < self.base.index {
            return Position::default();
        }
        let end = ((index - self.base.index) as usize).min(self.entries.len());
        // Terms never decrease, so a binary search works.
        let count = self.entries[..end].partition_point(|entry| entry.term <= term);
        match count.checked_sub(1) {
            Some(at) => self.entries[at].position(),
            None if self.base.term <= term => self.base,
            None => Position::default(),
        }
    }

    /// Appends a new entry.
    pub(super) fn push(&mut self, entry: Entry) {
        assert_eq!(entry.index, self.last().index + 1, "entries are appended without gaps");
        assert!(entry.term >= self.last().term, "terms never decrease along the log");
        self.configurations.extend(configuration_in(&entry));
        self.entries.push(entry);
        // Free one compacted entry, so that the next entry can reuse its memory.
        self.compacted.pop();
    }

    /// Merges entries from a leader that follow a matching position. Existing entries stay; the first entry with a different term
    /// truncates the log from there (§5.3 of the Raft paper). So a late, shorter append never removes anything. Entries that a
    /// snapshot already covers are skipped.
    pub(super) fn merge(&mut self, entries: &[Entry]) {
        let Some(new) = entries.iter().position(|entry| {
            entry.index > self.base.index && (mutant!(M10) || self.term_at(entry.index) != Some(entry.term))
        }) else {
            return;
        };
        self.truncate_from(entries[new].index);
        for entry in &entries[new..] {
            self.push(entry.clone());
        }
    }

    /// The first entry from a leader that differs from a committed one, as index, own term, leader's term. A properly elected
    /// leader never sends one.
    pub(super) fn committed_conflict(&self, entries: &[Entry]) -> Option<(Index, Term, Term)> {
        let committed = entries.iter().take_while(|entry| entry.index <= self.commit);
        committed
            .filter_map(|entry| Some((entry.index, self.term_at(entry.index)?, entry.term)))
            .find(|(_, known, found)| known != found)
    }

    pub(super) fn truncate_from(&mut self, index: Index) {
        if index > self.last().index {
            return;
        }
        assert!(
            index > self.commit,
            "cannot truncate committed entry {index} (commit index {}): two leaders disagree about committed entries",
            self.commit
        );
        self.entries.truncate(self.slot(index));
        self.configurations.retain(|(at, _)| *at < index || mutant!(M21));
        if index <= self.submitted {
            self.truncated_from = Some(self.truncated_from.map_or(index, |earlier| earlier.min(index)));
            self.submitted = index - 1;
        }
        self.durable = self.durable.min(index - 1);
    }

    /// Drops the entries up to `index`, which a durable snapshot covers.
    pub(super) fn compact(&mut self, index: Index) {
        let Some(count) = index.checked_sub(self.base.index).filter(|count| *count > 0) else {
            return;
        };
        assert!(
            index <= self.applying,
            "cannot compact up to entry {index}: only {} is applied",
            self.applying
        );
        self.base = self.entries[count as usize - 1].position();
        // Only the entries that stay are moved. The log will grow about as long again. If it outgrew its capacity, all nodes would
        // copy it at the same time, and room that is never written takes no memory.
        let mut kept = Vec::with_capacity(2 * self.entries.len());
        kept.extend(self.entries.drain(count as usize..));
        self.compacted = std::mem::replace(&mut self.entries, kept);
        self.free_compacted();
        let older = self.configurations.partition_point(|(at, _)| *at <= index);
        self.configurations.drain(..older.saturating_sub(1));
    }

    /// Frees some of the entries that [`Log::compact`] has dropped.
    pub(super) fn free_compacted(&mut self) {
        match self.compacted.len().saturating_sub(FREED_PER_STEP) {
            0 => self.compacted = Vec::new(),
            left => self.compacted.truncate(left),
        }
    }

    /// Replaces the whole log with a durable snapshot that ends after the commit index.
    pub(super) fn reset(&mut self, snapshot: SnapshotMeta) {
        let last = snapshot.last;
        assert!(last.index > self.commit, "a snapshot must not end before the commit index");
        self.base = last;
        self.entries.clear();
        if !mutant!(M18) {
            let known = snapshot.configuration.map(|known| (last.index, known));
            self.configurations = known.into_iter().collect();
        }
        (self.commit, self.applying) = (last.index, last.index);
        (self.submitted, self.durable) = (last.index, last.index);
        self.truncated_from = None;
        (self.reset, self.written) = (Some(last), 0);
    }

    /// Whether there is anything to write.
    pub(super) fn has_io(&self) -> bool {
        self.reset.is_some() || self.truncated_from.is_some() || self.submitted < self.last().index
    }

    /// What to write in disk request `seq`.
    pub(super) fn take_io(&mut self, seq: IoSeq) -> LogIo {
        let io = LogIo {
            reset: self.reset.take(),
            truncate_from: self.truncated_from.take(),
            entries: self.entries[self.slot(self.submitted + 1)..].into(),
        };
        self.submitted = self.last().index;
        self.in_flight.push_back(InFlightWrite {
            seq,
            reset: io.reset.is_some(),
            truncated_from: io.truncate_from,
            last: self.submitted,
        });
        io
    }

    /// All disk requests up to `seq` are durable.
    pub(super) fn io_done(&mut self, seq: IoSeq) {
        let mut done = None;
        while self.in_flight.front().is_some_and(|io| io.seq <= seq) {
            done = self.in_flight.pop_front();
        }
        let Some(done) = done else { return };
        if self.reset.is_some() || self.in_flight.iter().any(|io| io.reset) {
            // These writes belong to the log before the reset. The snapshot is the durable part of the new one.
            return;
        }
        // A write may complete after its entries were replaced in memory. The new entries are not durable yet, so nothing from
        // the lowest pending truncation on counts.
        let cuts = self.in_flight.iter().filter_map(|io| io.truncated_from).chain(self.truncated_from);
        let cut = cuts.min().map_or(Index::MAX, |from| from - 1);
        self.written = done.last.min(cut).min(self.last().index);
        // At least `base`: the snapshot that ends there is durable.
        self.durable = self.written.max(self.base.index);
    }

    /// Size of the entries `from..=to`.
    pub(super) fn range_bytes(&self, from: Index, to: Index) -> usize {
        self.entries[self.slot(from)..self.slot(to + 1)].iter().map(entry_bytes).sum()
    }

    /// Advances the commit index; a lower `index` has no effect.
    pub(super) fn commit_to(&mut self, index: Index) {
        assert!(
            index <= self.last().index,
            "commit index {index} is past the last entry {}",
            self.last().index
        );
        self.commit = self.commit.max(index);
    }

    /// Committed entries to apply now. Each is returned once, in order.
    pub(super) fn take_committed(&mut self) -> &[Entry] {
        let range = self.slot(self.applying + 1)..self.slot(self.commit + 1);
        self.applying = self.commit;
        &self.entries[range]
    }

    /// Position in `entries` of the entry at `index`, which must be after `base`.
    fn slot(&self, index: Index) -> usize {
        let offset = index.checked_sub(self.base.index + 1);
        offset.expect("compacted entries are never accessed") as usize
    }
}

/// The configuration in an entry, if it has one.
fn configuration_in(entry: &Entry) -> Option<(Index, Arc<Configuration>)> {
    if entry.kind != EntryKind::Configuration {
        return None;
    }
    let found = Configuration::decode(entry.payload.clone());
    let found = found.expect("configurations are validated before they are appended");
    Some((entry.index, Arc::new(found)))
}

/// Approximate size of an entry in a message or in memory.
pub(super) fn entry_bytes(entry: &Entry) -> usize {
    entry.payload.len() + 32
}

#[cfg(test)]
mod tests;
