//! Proves a pass where the order of some writes is unknown, by replaying the transactions in an order that explains every read.
//!
//! The replay is a topological sort of an acyclic view, with two more rules. A version is not overwritten before all its readers have
//! taken their snapshots. And under snapshot isolation, a transaction locks what it writes from its snapshot to its commit. The only
//! choice is which writer goes next. Writers are tried in order of time, with backtracking up to a budget, since the problem is
//! NP-complete. A failed replay proves nothing.

use std::collections::BTreeSet;
use std::ops::Bound;

use hashbrown::HashSet;
use record::Nanos;

use super::conflicts::{Access, Conflicts, find};
use super::graph::View;

/// A node of a writer whose predecessors have run, in the order in which such nodes are tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Candidate {
    /// False for the commit of a transaction that has its locks. To run that as early as possible is never wrong.
    is_choice: bool,
    deadline: Nanos,
    node: u32,
}

/// A candidate that was run.
struct Decision {
    candidate: Candidate,
    /// The length of the trail before it.
    trail: u32,
    has_alternatives: bool,
}

/// Whether the transactions can be replayed within so many steps.
pub(super) fn succeeds(view: View<'_>, conflicts: &Conflicts, budget: u64) -> bool {
    let mut replay = Replay::new(view, conflicts);
    // Memory that is reserved but not used costs nothing, and growth would leave copies behind.
    let mut decisions = Vec::<Decision>::with_capacity(view.nodes());
    // Hashes of the states that lead nowhere. A collision can only make the replay fail.
    let mut dead_ends = HashSet::new();
    let mut tried = Bound::Unbounded;
    while replay.trail.len() < view.nodes() {
        if replay.work > budget {
            return false;
        }
        let is_dead_end = dead_ends.contains(&replay.hash);
        if let Some(candidate) = (!is_dead_end).then(|| replay.next_enabled(tried)).flatten() {
            decisions.push(Decision {
                candidate,
                trail: replay.trail.len() as u32,
                has_alternatives: !replay.is_safe(candidate),
            });
            replay.run_from(vec![candidate.node]);
            tried = Bound::Unbounded;
            continue;
        }
        loop {
            dead_ends.insert(replay.hash);
            let Some(decision) = decisions.pop() else {
                return false;
            };
            replay.undo_to(decision.trail as usize);
            if decision.has_alternatives {
                tried = Bound::Excluded(decision.candidate);
                break;
            }
        }
    }
    true
}

struct Replay<'a> {
    view: View<'a>,
    conflicts: &'a Conflicts,
    /// For each node, the number of its predecessors that have not run.
    waiting: Vec<u32>,
    candidates: BTreeSet<Candidate>,
    /// For each version, the number of its readers that have not run, and whether one of all its readers writes the object too.
    unread: Vec<u32>,
    has_updater: Vec<bool>,
    /// For each object, its current version and whether it is locked.
    current: Vec<u32>,
    is_locked: Vec<bool>,
    /// The nodes that have run, and the versions that they have overwritten.
    trail: Vec<u32>,
    overwritten: Vec<u32>,
    /// The hash of the set of nodes that have run, which determines all that matters of the state.
    hash: u64,
    work: u64,
}

impl<'a> Replay<'a> {
    /// Runs all nodes that need no choice.
    fn new(view: View<'a>, conflicts: &'a Conflicts) -> Replay<'a> {
        let nodes = 0..view.nodes() as u32;
        let mut waiting = vec![0; view.nodes()];
        for (next, _) in nodes.clone().flat_map(|node| view.successors(node)) {
            waiting[next as usize] += 1;
        }
        let versions = 0..conflicts.readers.count() as u32;
        let mut has_updater = vec![false; versions.len()];
        for reader in 0..view.graph.transactions {
            for read in conflicts.reads.of(reader) {
                has_updater[read.version as usize] |=
                    find(conflicts.writes.of(reader), read.object).is_some();
            }
        }
        let mut replay = Replay {
            view,
            conflicts,
            waiting,
            candidates: BTreeSet::new(),
            unread: versions.map(|version| conflicts.readers.of(version).len() as u32).collect(),
            has_updater,
            current: conflicts.initial.clone(),
            is_locked: vec![false; conflicts.keys.len()],
            trail: Vec::with_capacity(view.nodes()),
            overwritten: Vec::with_capacity(conflicts.writes.items().len()),
            hash: 0,
            work: 0,
        };
        let mut free = Vec::new();
        for node in nodes {
            if replay.waiting[node as usize] == 0 {
                replay.release(node, &mut free);
            }
        }
        replay.run_from(free);
        replay
    }

    /// The reads and the writes of the transaction of a node.
    fn accesses(&self, node: u32) -> (&'a [Access], &'a [Access]) {
        let Conflicts { reads, writes, .. } = self.conflicts;
        let transaction = self.view.transaction(node);
        transaction.map_or((&[], &[]), |one| (reads.of(one), writes.of(one)))
    }

    /// Whether a node is a snapshot, and whether it is a commit.
    fn roles(&self, node: u32) -> (bool, bool) {
        let is_whole = !self.view.is_split;
        (is_whole || node & 1 == 0, is_whole || node & 1 == 1)
    }

    fn candidate(&self, node: u32) -> Option<Candidate> {
        let transaction = self.view.transaction(node)?;
        (!self.conflicts.writes.of(transaction).is_empty()).then(|| Candidate {
            is_choice: self.roles(node).0,
            deadline: self.conflicts.deadlines[transaction as usize],
            node,
        })
    }

    fn release(&mut self, node: u32, free: &mut Vec<u32>) {
        match self.candidate(node) {
            Some(candidate) => drop(self.candidates.insert(candidate)),
            None => free.push(node),
        }
    }

    fn next_enabled(&mut self, after: Bound<Candidate>) -> Option<Candidate> {
        let mut examined = 0;
        let mut candidates = self.candidates.range((after, Bound::Unbounded)).inspect(|_| examined += 1);
        let found = candidates.find(|candidate| self.is_enabled(candidate.node)).copied();
        self.work += examined;
        found
    }

    fn is_enabled(&self, node: u32) -> bool {
        let ((reads, writes), (is_snapshot, is_commit)) = (self.accesses(node), self.roles(node));
        writes.iter().all(|write| {
            let current = self.current[write.object as usize] as usize;
            let reads_too = is_snapshot && find(reads, write.object).is_some();
            if is_commit {
                self.unread[current] == u32::from(reads_too)
            } else {
                // Another writer that reads the current version needs the lock first.
                !self.is_locked[write.object as usize] && (reads_too || !self.has_updater[current])
            }
        })
    }

    /// Whether an enabled candidate leaves no other one worse off: it takes no lock, and makes no version that has to be read.
    fn is_safe(&self, candidate: Candidate) -> bool {
        let mut writes = self.accesses(candidate.node).1.iter();
        !candidate.is_choice
            || (!self.view.is_split && writes.all(|write| self.unread[write.version as usize] == 0))
    }

    /// Runs these nodes, and all that they free and that need no choice.
    fn run_from(&mut self, mut free: Vec<u32>) {
        while let Some(node) = free.pop() {
            if let Some(candidate) = self.candidate(node) {
                self.candidates.remove(&candidate);
            }
            let ((reads, writes), (is_snapshot, is_commit)) = (self.accesses(node), self.roles(node));
            for read in reads.iter().filter(|_| is_snapshot) {
                let current = self.current[read.object as usize];
                assert_eq!(current, read.version, "a replayed read returns what the history says");
                self.unread[read.version as usize] -= 1;
            }
            for write in writes {
                self.is_locked[write.object as usize] = !is_commit;
                if is_commit {
                    let current = &mut self.current[write.object as usize];
                    self.overwritten.push(std::mem::replace(current, write.version));
                }
            }
            self.trail.push(node);
            self.hash ^= scrambled(node);
            for (next, _) in self.view.successors(node) {
                self.work += 1;
                self.waiting[next as usize] -= 1;
                if self.waiting[next as usize] == 0 {
                    self.release(next, &mut free);
                }
            }
        }
    }

    fn undo_to(&mut self, length: usize) {
        for node in self.trail.split_off(length).into_iter().rev() {
            for (next, _) in self.view.successors(node) {
                if let Some(candidate) = self.candidate(next).filter(|_| self.waiting[next as usize] == 0) {
                    self.candidates.remove(&candidate);
                }
                self.waiting[next as usize] += 1;
            }
            self.hash ^= scrambled(node);
            let ((reads, writes), (is_snapshot, is_commit)) = (self.accesses(node), self.roles(node));
            for write in writes.iter().rev() {
                self.is_locked[write.object as usize] = !is_snapshot;
                if is_commit {
                    let before = self.overwritten.pop().expect("every commit has saved what it overwrote");
                    self.current[write.object as usize] = before;
                }
            }
            for read in reads.iter().filter(|_| is_snapshot) {
                self.unread[read.version as usize] += 1;
            }
            self.candidates.extend(self.candidate(node));
        }
    }
}

/// The hash of a node, by the finaliser of SplitMix64. It has no seed, so that a verdict is the same in every run.
fn scrambled(node: u32) -> u64 {
    let mut bits = (u64::from(node) + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15);
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
