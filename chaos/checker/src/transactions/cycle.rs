//! Finds a short cycle, by breadth-first searches within the components.
//!
//! The shortest of all cycles takes a search from every transaction, which is quadratic. So the searches have a budget: they try every
//! start in a small graph, and starts that are spread over a large one. The verdict does not depend on that.

use std::collections::VecDeque;

use hashbrown::HashSet;

use super::components::Components;
use super::graph::{Kind, View};
use crate::history::transactions::NONE;

/// The number of edges that all searches may follow, besides those of the first [`SEARCHES_MIN`].
const BUDGET: u64 = 3_000_000;
const SEARCHES_MIN: usize = 4;

/// The number of transactions on the best cycle from which the search starts once more.
const RESTARTS_MAX: usize = 6;

/// A transaction on a cycle, with its edge to the next one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Hop {
    pub(super) from: u32,
    pub(super) kind: Kind,
}

/// A short cycle in a view that has one. Of the shortest that are found, it is the first for which `is_telling` holds, if any.
pub(super) fn shortest(
    view: View<'_>,
    components: &Components,
    is_telling: impl Fn(&[Hop]) -> bool,
) -> Vec<Hop> {
    let mut search =
        Search { view, components, reached: vec![(NONE, NONE); view.nodes()], touched: Vec::new(), work: 0 };
    // Every cycle passes a commit, since no edge leads from one snapshot to another.
    let is_on_cycle = |transaction: &u32| components.containing(view.commit(*transaction)).is_some();
    let starts: Vec<u32> = (0..view.graph.transactions).filter(is_on_cycle).collect();
    let (mut best, mut best_tells) = (Vec::new(), false);
    for (searches, at) in spread(starts.len()).enumerate() {
        if (best.len() == 2 && best_tells) || (searches >= SEARCHES_MIN && search.work > BUDGET) {
            break;
        }
        let length_max = match best.len() {
            0 => usize::MAX,
            length => length - usize::from(best_tells),
        };
        if let Some(cycle) = search.through(starts[at], length_max) {
            let tells = is_telling(&cycle);
            if tells || cycle.len() != best.len() {
                (best, best_tells) = (cycle, tells);
            }
        }
    }
    // A cycle through any start passes the transactions that cause it, and these have shorter cycles of their own.
    for hop in best.clone().iter().take(RESTARTS_MAX) {
        if best.len() > 2 {
            best = search.through(hop.from, best.len() - 1).unwrap_or(best);
        }
    }
    // A cycle that passes the snapshot and the commit of a transaction apart has a shortcut between them.
    while let Some(shorter) = repeated(&best).and_then(|twice| search.through(twice, best.len() - 1)) {
        best = shorter;
    }
    best
}

/// The numbers below `count`, in an order whose every beginning is spread evenly.
fn spread(count: usize) -> impl Iterator<Item = usize> {
    let size = count.next_power_of_two().max(2);
    let reversed = move |number: usize| number.reverse_bits() >> (usize::BITS - size.ilog2());
    (0..size).map(reversed).filter(move |number| *number < count)
}

fn repeated(cycle: &[Hop]) -> Option<u32> {
    let mut seen = HashSet::new();
    cycle.iter().map(|hop| hop.from).find(|from| !seen.insert(*from))
}

struct Search<'a> {
    view: View<'a>,
    components: &'a Components,
    /// For each node, the number of transactions on the shortest path to it, and the node before it.
    reached: Vec<(u32, u32)>,
    touched: Vec<u32>,
    work: u64,
}

impl Search<'_> {
    /// The shortest cycle through the commit of a transaction, if it has at most so many transactions.
    fn through(&mut self, transaction: u32, length_max: usize) -> Option<Vec<Hop>> {
        for node in self.touched.drain(..) {
            self.reached[node as usize] = (NONE, NONE);
        }
        let (view, start) = (self.view, self.view.commit(transaction));
        let mut queue = VecDeque::from([(start, 0)]);
        while let Some((node, length)) = queue.pop_front() {
            if node == start && length > 0 {
                return Some(self.cycle(start));
            }
            if length > self.reached[node as usize].0 {
                continue;
            }
            for (next, kind) in view.successors(node) {
                self.work += 1;
                // Only the edges that leave a transaction count, so that auxiliary nodes make no cycle longer.
                let is_hop = kind != Kind::Within && view.transaction(node).is_some();
                let length = length + u32::from(is_hop);
                let is_better = length < self.reached[next as usize].0 && length as usize <= length_max;
                if !is_better || !self.components.connect(start, next) {
                    continue;
                }
                self.reached[next as usize] = (length, node);
                self.touched.push(next);
                if is_hop {
                    queue.push_back((next, length));
                } else {
                    queue.push_front((next, length));
                }
            }
        }
        None
    }

    /// The cycle that a search has closed. Where two transactions have several edges, the first [`Kind`] counts.
    fn cycle(&self, start: u32) -> Vec<Hop> {
        let view = self.view;
        let (mut hops, mut to) = (Vec::new(), start);
        // The transaction after the current place, across auxiliary nodes.
        let mut next = NONE;
        loop {
            let node = self.reached[to as usize].1;
            next = view.transaction(to).unwrap_or(next);
            if let Some(from) = view.transaction(node).filter(|from| view.transaction(to) != Some(*from)) {
                let taken = view.successors(node).filter(|(target, _)| *target == to);
                let direct = view.graph.edges.of(from).iter();
                let direct = direct.filter(|edge| edge.to() == next && view.has(edge.kind));
                let kinds = taken.map(|(_, kind)| kind).chain(direct.map(|edge| edge.kind));
                hops.extend(kinds.min().map(|kind| Hop { from, kind }));
            }
            to = node;
            if to == start {
                hops.reverse();
                return hops;
            }
        }
    }
}
