//! Log matching (§5.3 of the Raft paper), from the terms in the logs.
//!
//! The only leader of a term appends all entries of that term to its log, which it never changes otherwise. So in every log with
//! entries of a term, these start at the same index, after an entry of the same earlier term. That is equivalent to log matching: if it
//! holds for every term, two logs that share an entry share everything before it, and if two logs violate log matching, some term
//! starts differently. The times of samples do not matter, and neither do restarts.
//!
//! The check keeps the start of each term, and the last log of each node so that it only compares the new part of a log.

use std::collections::{BTreeMap, HashMap};

use record::CheckName;
use record::format::count;

use super::{Coverage, Invariant, Sample, Source};

/// The check `log_matching`: two logs with the same entry are equal up to that entry.
#[derive(Default)]
pub(super) struct Matching {
    terms: BTreeMap<u64, TermEntries>,
    /// The runs of equal terms in the last log of each node, which have been compared.
    logs: HashMap<Box<str>, Vec<(u64, u64)>>,
    compared: u64,
    /// Whether the cluster has a single node, which has nothing to compare with.
    is_single_node: bool,
}

/// Where the entries of one term are in the logs so far.
#[derive(Default)]
struct TermEntries {
    first: Option<FirstEntry>,
    /// The lowest known index of an entry of the term, from logs whose start was compacted.
    lowest: Option<(u64, Source)>,
}

/// The first entry of a term.
struct FirstEntry {
    index: u64,
    /// The term of the entry before it.
    term_before: u64,
    source: Source,
}

impl Invariant for Matching {
    const NAME: CheckName = CheckName::LogMatching;
    const NEEDS_LOG: bool = true;

    fn follow(&mut self, sample: &Sample<'_>) -> Result<(), String> {
        let (start, mut term_before) = sample.log.start;
        if start > 0 {
            let entries = self.terms.entry(term_before).or_default();
            entries.note_lowest(start, sample);
            entries.contradiction(term_before)?;
        }
        let runs = &sample.log.runs;
        let node = sample.status.node.as_str();
        let known = self.logs.get(node).map_or(0, |before| common_runs(before, runs));
        for (at, &(index, term)) in runs.iter().enumerate() {
            // The first run may follow another entry than before.
            if at == 0 || at >= known {
                self.compare(sample, index, term_before, term)?;
            }
            term_before = term;
        }
        match self.logs.get_mut(node) {
            Some(before) => before.clone_from(runs),
            None => drop(self.logs.insert(node.into(), runs.clone())),
        }
        Ok(())
    }

    fn coverage(&self) -> Coverage {
        match self.terms.len() {
            0 if self.logs.is_empty() => Coverage::Nothing("no log"),
            0 => Coverage::Nothing("no log entry"),
            _ if self.compared == 0 && !self.is_single_node => {
                Coverage::Nothing("no two nodes with entries of the same term")
            }
            terms => Coverage::Enough(format!(
                "{} in the logs, {} between nodes without a conflict",
                count(terms, "term"),
                count(self.compared, "comparison")
            )),
        }
    }
}

impl Matching {
    /// The check for a cluster with this many nodes.
    pub(super) fn of_cluster(nodes: usize) -> Matching {
        Matching { is_single_node: nodes == 1, ..Matching::default() }
    }

    /// Compares a run of entries of one term, which starts at `index` after an entry of `term_before`.
    fn compare(
        &mut self,
        sample: &Sample<'_>,
        index: u64,
        term_before: u64,
        term: u64,
    ) -> Result<(), String> {
        if term < term_before {
            return Err(format!(
                "in the log of {} an entry of term {term} at index {index} follows one of term {term_before}",
                sample.source()
            ));
        }
        // The run started in the compacted part of the log.
        if term == term_before {
            return Ok(());
        }
        let entries = self.terms.entry(term).or_default();
        let source = || sample.source();
        let first = entries.first.get_or_insert_with(|| FirstEntry { index, term_before, source: source() });
        if (first.index, first.term_before) != (index, term_before) {
            let second = FirstEntry { index, term_before, source: source() };
            return Err(format!("the entries of term {term} start {first}, but {second}"));
        }
        self.compared += u64::from(*first.source.node != *sample.status.node);
        entries.contradiction(term)
    }
}

impl TermEntries {
    fn note_lowest(&mut self, index: u64, sample: &Sample<'_>) {
        if self.lowest.as_ref().is_none_or(|(lowest, _)| index < *lowest) {
            self.lowest = Some((index, sample.source()));
        }
    }

    /// Checks that no log has an entry of `term` before the first one.
    fn contradiction(&self, term: u64) -> Result<(), String> {
        match (&self.first, &self.lowest) {
            (Some(FirstEntry { index, source, .. }), Some((lowest, place))) if lowest < index => {
                Err(format!(
                    "term {term} starts at index {index} in the log of {source}, but {place} has an entry of that term at \
                    index {lowest}"
                ))
            }
            _ => Ok(()),
        }
    }
}

impl std::fmt::Display for FirstEntry {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let FirstEntry { index, term_before, source } = self;
        match term_before {
            0 => write!(f, "at index {index} at the start of the log of {source}"),
            _ => write!(f, "at index {index} after term {term_before} in the log of {source}"),
        }
    }
}

/// The number of runs at the start of a log that it has in common with `before`.
fn common_runs(before: &[(u64, u64)], now: &[(u64, u64)]) -> usize {
    let begins = now.first().map_or(0, |(index, _)| *index);
    let before = &before[before.partition_point(|(index, _)| *index < begins)..];
    let pairs = before.iter().zip(now);
    pairs.take_while(|(before, now)| before == now).count()
}
