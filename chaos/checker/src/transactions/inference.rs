//! Infers the order of two writes where the opposite order would close a cycle.
//!
//! Let A and B write the same key. If B came first, there would be a ww edge from B to A, and an rw edge to A from every reader of B's
//! version. So A comes first if its snapshot reaches the commit of B, or if its commit reaches the snapshot of such a reader. That holds
//! only under the model of the view. Each search stays near its writer, so the inference is sound but not complete.

use hashbrown::HashSet;

use super::conflicts::{Conflicts, find};
use super::graph::{Edge, Kind, View};
use crate::history::transactions::NONE;

/// The number of nodes that the searches of one round visit together, unless each then visits fewer than [`VISITS_MIN`].
const VISITS_PER_ROUND: usize = 3_000_000;
const VISITS_MIN: usize = 100;

/// The maximum number of new orders for one write in one round. Those of more distant writes mostly follow from them.
const ORDERS_MAX: usize = 6;

/// An edge that follows from an inferred order of writes to `key`.
#[derive(Debug, Clone, Copy)]
pub(super) struct Inferred {
    pub(super) from: u32,
    pub(super) edge: Edge,
    pub(super) key: u32,
    /// The earlier writer. The order follows from a path from it to `reached`: the later writer, or a reader of its version.
    pub(super) earlier: u32,
    pub(super) reached: u32,
    /// That path has only edges of earlier rounds.
    pub(super) round: u8,
}

/// That `earlier` writes an object before `later`.
#[derive(Clone, Copy)]
struct WriteOrder {
    object: u32,
    earlier: u32,
    later: u32,
    /// See [`Inferred::earlier`].
    reached: u32,
}

impl WriteOrder {
    /// The same for both orders of the writes.
    fn pair(self) -> [u32; 3] {
        [self.object, self.earlier.min(self.later), self.earlier.max(self.later)]
    }
}

/// The inferences under one model.
pub(super) struct Inference<'a> {
    conflicts: &'a Conflicts,
    /// The pairs of writes that have an order. If the opposite one follows too, the first has closed a cycle already.
    settled: HashSet<[u32; 3]>,
    round: u8,
    pub(super) edges: Vec<Inferred>,
}

impl<'a> Inference<'a> {
    pub(super) fn new(conflicts: &'a Conflicts) -> Inference<'a> {
        Inference { conflicts, settled: HashSet::new(), round: 0, edges: Vec::new() }
    }

    /// Adds the edges that follow from an acyclic view, and returns whether there are any.
    pub(super) fn extend(&mut self, view: View<'_>) -> bool {
        let (conflicts, known) = (self.conflicts, self.edges.len());
        let writers = (0..view.graph.transactions).filter(|one| !conflicts.writes.of(*one).is_empty());
        let visits_max = (VISITS_PER_ROUND / writers.clone().count().max(1)).max(VISITS_MIN);
        let (mut visitors, mut reached) = (vec![NONE; view.nodes()], Vec::new());
        let mut by_reads = Vec::new();
        for earlier in writers {
            reached.clear();
            reach(view, view.commit(earlier), earlier, visits_max, &mut visitors, &mut reached);
            let from_commit = reached.len();
            reach(view, view.snapshot(earlier), earlier, visits_max, &mut visitors, &mut reached);
            let own = conflicts.writes.of(earlier);
            let mut room = vec![[ORDERS_MAX; 2]; own.len()];
            for (at, node) in reached.iter().enumerate() {
                let Some(other) = view.transaction(*node).filter(|other| *other != earlier) else {
                    continue;
                };
                let writes = conflicts.writes.of(other).iter().filter(|_| *node == view.commit(other));
                let sees_commit = at < from_commit && *node == view.snapshot(other);
                let reads = conflicts.reads.of(other).iter().filter(|_| sees_commit);
                let writes = writes.map(|write| (write.object, other, false));
                let reads = reads.map(|read| (read.object, conflicts.writers[read.version as usize], true));
                for (object, later, is_by_read) in writes.chain(reads) {
                    let Ok(write) = own.binary_search_by_key(&object, |write| write.object) else {
                        continue;
                    };
                    let (order, room) = (
                        WriteOrder { object, earlier, later, reached: other },
                        &mut room[write][usize::from(is_by_read)],
                    );
                    if *room == 0 || later == earlier || later == NONE {
                        continue;
                    }
                    *room -= 1;
                    if is_by_read {
                        by_reads.push(order);
                    } else {
                        // Without snapshots, the path to the later writer makes a ww edge redundant.
                        self.add(order, view.is_split);
                    }
                }
            }
        }
        // These come last, since the same contradiction is easier to follow as a stale read than as writes in the wrong order.
        by_reads.into_iter().for_each(|order| self.add(order, true));
        self.round += 1;
        self.edges.len() > known
    }

    fn add(&mut self, order: WriteOrder, needs_ww: bool) {
        if !self.settled.insert(order.pair()) {
            return;
        }
        let conflicts = self.conflicts;
        let key = conflicts.keys[order.object as usize];
        let mut add = |from, kind| {
            let edge = Edge::new(order.later, kind);
            self.edges.push(Inferred {
                from,
                edge,
                key,
                earlier: order.earlier,
                reached: order.reached,
                round: self.round,
            });
        };
        if needs_ww {
            add(order.earlier, Kind::InferredWw);
        }
        let write = find(conflicts.writes.of(order.earlier), order.object);
        let readers = write.into_iter().flat_map(|write| conflicts.readers.of(write.version));
        for reader in readers.filter(|reader| **reader != order.later) {
            add(*reader, Kind::InferredRw);
        }
    }
}

/// Appends the nearest nodes from `start` on to `reached`, but none that `visitor` has visited before.
fn reach(
    view: View<'_>,
    start: u32,
    visitor: u32,
    visits_max: usize,
    visitors: &mut [u32],
    reached: &mut Vec<u32>,
) {
    let (mut at, end) = (reached.len(), reached.len() + visits_max);
    let mut visit = |node: u32, reached: &mut Vec<u32>| {
        if std::mem::replace(&mut visitors[node as usize], visitor) != visitor {
            reached.push(node);
        }
    };
    visit(start, reached);
    while at < reached.len() && reached.len() < end {
        for (next, _) in view.successors(reached[at]).take(visits_max) {
            visit(next, reached);
        }
        at += 1;
    }
}
