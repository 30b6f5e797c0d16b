//! Leader completeness and state machine safety (§5.4 of the Raft paper), from the terms in the logs.
//!
//! If a node in term t reports an entry as committed, the leader of t or of an earlier term committed it. So every leader of a later
//! term must have the entry from the start of its term. By log matching, a log with the last committed entry has all entries before
//! it, so one comparison per sample is enough.
//!
//! The sample that shows the last commit of an old leader may come after the first sample of the next leader. So the first sampled log
//! of each term's leader is kept, from the last known committed entry on. The part before was compared at that time, and a leader's
//! log only grows (the checks `one_leader_per_term` and `monotonic` ensure that).

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};

use record::{CheckName, NodeLog, Role};

use super::{Coverage, Invariant, Sample, Source, has_entry};

/// The check `leader_completeness`: every leader has all entries committed in earlier terms, and no two entries are committed at
/// the same index.
#[derive(Default)]
pub(super) struct Completeness {
    /// The committed entries of each term.
    committed: BTreeMap<u64, TermRange>,
    /// The last entry that nodes in each term reported as committed, for the terms in which it advanced.
    last_committed: BTreeMap<u64, Committed>,
    /// The first sample of the leader of each term.
    leaders: BTreeMap<u64, Leader>,
}

/// The lowest and the highest known index of a committed entry of one term.
struct TermRange {
    from: (u64, Source),
    to: (u64, Source),
    /// Committed entries before this range are known back to this index.
    known_from: u64,
}

/// An entry that a node in the term `by` reported as committed.
struct Committed {
    index: u64,
    term: u64,
    by: u64,
    source: Source,
}

/// The log of a leader when it was first sampled.
struct Leader {
    source: Source,
    log: NodeLog,
}

impl Invariant for Completeness {
    const NAME: CheckName = CheckName::LeaderCompleteness;
    const NEEDS_LOG: bool = true;

    fn follow(&mut self, sample: &Sample<'_>) -> Result<(), String> {
        // If the node has lost committed entries, the last one that it still has counts.
        let index = sample.status.commit.min(sample.log.last);
        if let Some(term) = sample.log.term_at(index).filter(|_| index > 0) {
            self.note_committed(sample, index)?;
            self.commit(Committed { index, term, by: sample.status.term, source: sample.source() })?;
        }
        match sample.status.role {
            Role::Leader => self.check_leader(sample),
            _ => Ok(()),
        }
    }

    fn coverage(&self) -> Coverage {
        let Some(first) = self.last_committed.keys().next() else {
            return Coverage::Nothing("no committed entry");
        };
        let later = self.leaders.range((Excluded(*first), Unbounded));
        Coverage::Enough(match later.count() {
            0 => "no committed entry was replaced; there was no later leader".into(),
            1 => "no committed entry was replaced; the one later leader had them all".into(),
            count => format!("no committed entry was replaced; all {count} later leaders had them"),
        })
    }
}

impl Completeness {
    /// Records which committed entries of each term a log has, from the last one at `end` back to the known ones.
    fn note_committed(&mut self, sample: &Sample<'_>, mut end: u64) -> Result<(), String> {
        let (start, before) = sample.log.start;
        let committed = sample.log.runs.partition_point(|(first, _)| *first <= end);
        for &(first, term) in sample.log.runs[..committed].iter().rev() {
            let known = self.committed.get(&term);
            // By log matching, everything before this run is known as well.
            let known = known.is_some_and(|known| known.from.0 == first && known.known_from <= start);
            self.extend_range(term, first, end, sample)?;
            if known {
                return Ok(());
            }
            end = first - 1;
        }
        match start {
            0 => Ok(()),
            _ => self.extend_range(before, start, start, sample),
        }
    }

    /// Records committed entries of `term` at both indexes. Terms never decrease in a log, so the ranges of two terms must not overlap,
    /// and the range of the earlier term must come first.
    fn extend_range(&mut self, term: u64, first: u64, last: u64, sample: &Sample<'_>) -> Result<(), String> {
        let start = sample.log.start.0;
        let range = self.committed.entry(term).or_insert_with(|| TermRange {
            from: (first, sample.source()),
            to: (last, sample.source()),
            known_from: start,
        });
        if first < range.from.0 {
            range.from = (first, sample.source());
        }
        if last > range.to.0 {
            range.to = (last, sample.source());
        }
        range.known_from = range.known_from.min(start);
        let this = (&term, &self.committed[&term]);
        if let Some(earlier) = self.committed.range(..term).next_back() {
            in_order(earlier, this)?;
        }
        match self.committed.range((Excluded(term), Unbounded)).next() {
            Some(later) => in_order(this, later),
            None => Ok(()),
        }
    }

    /// Records a committed entry, and checks that later leaders have it.
    fn commit(&mut self, committed: Committed) -> Result<(), String> {
        let by = committed.by;
        let before = self.last_committed.range(..=by).next_back();
        if before.is_some_and(|(_, before)| before.index >= committed.index) {
            return Ok(());
        }
        while let Some((&term, after)) = self.last_committed.range(by..).next()
            && after.index <= committed.index
        {
            self.last_committed.remove(&term);
        }
        // Leaders of even later terms were compared with a later committed entry.
        let next = self.last_committed.range(by..).next();
        let until = next.map_or(Unbounded, |(term, _)| Included(*term));
        for (term, leader) in self.leaders.range((Excluded(by), until)) {
            has_committed(*term, &leader.source, &leader.log, &committed)?;
        }
        self.last_committed.insert(by, committed);
        Ok(())
    }

    /// Checks that a leader has the entries committed in earlier terms.
    fn check_leader(&mut self, sample: &Sample<'_>) -> Result<(), String> {
        let term = sample.status.term;
        let committed = self.last_committed.range(..term).next_back();
        if let Some((_, committed)) = committed {
            has_committed(term, &sample.source(), sample.log, committed)?;
        }
        let compared = committed.map_or(0, |(_, committed)| committed.index);
        self.leaders
            .entry(term)
            .or_insert_with(|| Leader { source: sample.source(), log: tail(sample.log, compared) });
        Ok(())
    }
}

/// The part of a log after `index`.
fn tail(log: &NodeLog, index: u64) -> NodeLog {
    let runs = log.runs.partition_point(|(first, _)| *first <= index);
    NodeLog {
        start: log.start,
        runs: log.runs[runs.saturating_sub(1)..].to_vec(),
        last: log.last,
        ..NodeLog::default()
    }
}

/// Checks that the committed entries of an earlier term come before those of a later one.
fn in_order(earlier: (&u64, &TermRange), later: (&u64, &TermRange)) -> Result<(), String> {
    let ((first_term, first), (second_term, second)) = (earlier, later);
    if first.to.0 < second.from.0 {
        return Ok(());
    }
    let common = first.from.0.max(second.from.0);
    let source = |range: &TermRange| {
        if range.from.0 == common { range.from.1.to_string() } else { range.to.1.to_string() }
    };
    if common <= first.to.0.min(second.to.0) {
        return Err(format!(
            "entry {common} was committed twice: with term {first_term} on {}, with term {second_term} on {}",
            source(first),
            source(second)
        ));
    }
    Err(format!(
        "entry {} was committed with term {first_term} on {}, but the earlier entry {} with the later term {second_term} on {}",
        first.to.0, first.to.1, second.from.0, second.from.1
    ))
}

/// Checks that the log of the leader of `term` has a committed entry.
fn has_committed(term: u64, source: &Source, log: &NodeLog, committed: &Committed) -> Result<(), String> {
    has_entry(log, committed.index, committed.term).map_err(|instead| {
        format!(
            "{source} leads term {term} without entry {} of term {}, which was committed in term {} according to {}: {instead}",
            committed.index, committed.term, committed.by, committed.source
        )
    })
}
