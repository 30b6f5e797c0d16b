//! Exact linearizability of one register in O(n log n), for unique values.
//!
//! With unique values, every read identifies its write, and every compare-and-swap identifies the write that it replaced. So the
//! operations form chains: a write, its reads, the compare-and-swap that replaced its value, the reads of the new value, and so on. In
//! any linearization, the operations of a chain are adjacent (between two of them the register never holds another value), and its
//! blocks are in that order. Only the order of the chains is left to decide. Chain A must come before B if some operation of A ended
//! before some operation of B started. With `f` the earliest end and `s` the latest start in a chain, that is `A.f < B.s`. A
//! linearization exists unless two chains must each come before the other. The intervals between `f` and `s` are known as zones
//! (Gibbons and Korach 1997; Golab, Li and Shah 2011); compare-and-swaps and operations of unknown outcome are an extension.
//!
//! Times are compared strictly: if one operation ends at the nanosecond at which another starts, they are concurrent.

use super::register::{ABSENT, Action, NEVER, Op, ValueId};
use super::unique::UniqueWrites;

/// Why no linearization exists. Operations are indexes into [`UniqueWrites::ops`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Contradiction {
    /// An operation observed a value that was never written.
    UnwrittenValue { seen_by: usize },
    /// Two compare-and-swaps replaced the same value.
    LostUpdate { swaps: [usize; 2] },
    /// `later` depends on what `earlier` observed or wrote, but ended before `earlier` started.
    OutOfOrder { earlier: usize, later: usize },
    /// Each of these compare-and-swaps replaced the value of another one.
    Cycle { swaps: Vec<usize> },
    /// Two chains must each come before the other.
    Conflict { older: Zone, newer: Zone },
}

impl Contradiction {
    /// The operations that prove the contradiction.
    pub(super) fn operations(&self) -> Vec<usize> {
        let ends = |zone: &Zone| {
            [zone.last_to_start, zone.first_to_end].map(|number| number.map(|one| one as usize))
        };
        match self {
            Contradiction::UnwrittenValue { seen_by } => vec![*seen_by],
            Contradiction::LostUpdate { swaps } => swaps.to_vec(),
            Contradiction::OutOfOrder { earlier, later } => vec![*earlier, *later],
            Contradiction::Cycle { swaps } => swaps.clone(),
            Contradiction::Conflict { older, newer } => {
                [ends(older), ends(newer)].into_iter().flatten().flatten().collect()
            }
        }
    }
}

/// The earliest end and the latest start in a chain, with their operations. The initial value has no operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Zone {
    first_end: i64,
    last_start: i64,
    pub(super) first_to_end: Option<u32>,
    pub(super) last_to_start: Option<u32>,
}

impl Zone {
    /// The zone of the initial value, before every operation.
    const BEFORE_ALL: Zone = Zone { first_end: -1, last_start: -1, first_to_end: None, last_to_start: None };
    const EMPTY: Zone =
        Zone { first_end: NEVER, last_start: i64::MIN, first_to_end: None, last_to_start: None };

    fn is_forward(&self) -> bool {
        self.first_end < self.last_start
    }

    fn add(&mut self, number: u32, op: &Op) {
        if op.end < self.first_end || self.first_to_end.is_none() && self.first_end == NEVER {
            (self.first_end, self.first_to_end) = (op.end, Some(number));
        }
        if op.start > self.last_start {
            (self.last_start, self.last_to_start) = (op.start, Some(number));
        }
    }
}

/// Decides whether a linearization exists.
pub(super) fn check(writes: &UniqueWrites<'_>) -> Result<(), Contradiction> {
    let graph = Graph::new(writes)?;
    let mut zones = Zones::default();
    let mut covered = graph.chain(None, ABSENT, &mut zones)?;
    for (number, op) in (0..).zip(writes.ops.iter()) {
        if let (true, Action::Write(value)) = (graph.relevant[number as usize], op.action) {
            covered += graph.chain(Some(number), value, &mut zones)?;
        }
    }
    if covered != graph.relevant.iter().filter(|relevant| **relevant).count() {
        return Err(graph.cycle());
    }
    drop(graph);
    find_conflict(zones)
}

/// Marks a missing operation.
const NO_OPERATION: u32 = u32::MAX;

/// The operations that read or replaced each value.
struct Graph<'a> {
    ops: &'a [Op],
    /// Whether each operation must be in the linearization. One of unknown outcome that was not observed can be left out.
    relevant: Vec<bool>,
    replaced_by: Vec<u32>,
    /// The readers of value `v` are `readers[reader_start[v]..reader_start[v + 1]]`.
    readers: Vec<u32>,
    reader_start: Vec<u32>,
}

impl<'a> Graph<'a> {
    fn new(writes: &'a UniqueWrites<'_>) -> Result<Self, Contradiction> {
        let ops = &writes.ops[..];
        let count = writes.values as usize;
        let mut writer = vec![NO_OPERATION; count];
        for (number, op) in (0..).zip(ops) {
            if let Some(value) = op.action.written() {
                writer[value as usize] = number;
            }
        }
        let relevant = relevant_operations(ops, &writer)?;
        // Reuses the memory.
        let mut replaced_by = writer;
        replaced_by.fill(NO_OPERATION);
        let mut reader_start = vec![0; count + 1];
        for (number, op) in (0..).zip(ops).filter(|(number, _)| relevant[*number as usize]) {
            match op.action {
                Action::Swap(from, _) => match std::mem::replace(&mut replaced_by[from as usize], number) {
                    NO_OPERATION => {}
                    first => {
                        let swaps = [first as usize, number as usize];
                        return Err(Contradiction::LostUpdate { swaps });
                    }
                },
                Action::Read(value) => reader_start[value as usize + 1] += 1,
                Action::Write(_) | Action::Mismatch(_) => {}
            }
        }
        for value in 0..count {
            reader_start[value + 1] += reader_start[value];
        }
        // Each start advances while its readers are added, and ends at the start of the next value.
        let mut readers = vec![0; reader_start[count] as usize];
        for (number, op) in (0..).zip(ops) {
            if let (true, Action::Read(value)) = (relevant[number as usize], op.action) {
                let next = &mut reader_start[value as usize];
                readers[*next as usize] = number;
                *next += 1;
            }
        }
        reader_start.rotate_right(1);
        reader_start[0] = 0;
        Ok(Graph { ops, relevant, replaced_by, readers, reader_start })
    }

    fn readers_of(&self, value: ValueId) -> &[u32] {
        let [start, end] = [value, value + 1].map(|value| self.reader_start[value as usize] as usize);
        &self.readers[start..end]
    }

    /// The compare-and-swap that replaced a value, and the value that it wrote.
    fn swap_of(&self, value: ValueId) -> Option<(u32, ValueId)> {
        let swap = Some(self.replaced_by[value as usize]).filter(|swap| *swap != NO_OPERATION)?;
        Some((swap, self.ops[swap as usize].action.written()?))
    }

    /// Adds the zone of the chain that starts with a write or the initial value. Returns the number of operations in the chain.
    fn chain(&self, head: Option<u32>, value: ValueId, zones: &mut Zones) -> Result<usize, Contradiction> {
        let mut walk = ChainWalk {
            ops: self.ops,
            zone: if head.is_some() { Zone::EMPTY } else { Zone::BEFORE_ALL },
            length: 0,
        };
        if let Some(head) = head {
            walk.block(&[head])?;
        }
        let mut value = value;
        loop {
            walk.block(self.readers_of(value))?;
            let Some((swap, to)) = self.swap_of(value) else {
                break;
            };
            walk.block(&[swap])?;
            value = to;
        }
        if walk.zone.is_forward() {
            zones.forward.push(walk.zone);
        } else {
            zones.backward.push(walk.zone);
        }
        Ok(walk.length)
    }

    /// Finds a cycle among the compare-and-swaps that are in no chain.
    fn cycle(&self) -> Contradiction {
        let mut reached = vec![false; self.ops.len()];
        let mut follow = |mut value: ValueId| {
            while let Some((swap, to)) = self.swap_of(value) {
                reached[swap as usize] = true;
                value = to;
            }
        };
        follow(ABSENT);
        for (number, op) in self.ops.iter().enumerate() {
            if let (true, Action::Write(value)) = (self.relevant[number], op.action) {
                follow(value);
            }
        }
        let is_swap = |number: usize| matches!(self.ops[number].action, Action::Swap(..));
        let start = (0..self.ops.len())
            .find(|number| self.relevant[*number] && is_swap(*number) && !reached[*number])
            .expect("an operation in no chain is in a cycle of compare-and-swaps, or reads from one");
        let after = |swap: usize| {
            self.ops[swap].action.written().and_then(|to| self.swap_of(to)).map(|(swap, _)| swap as usize)
        };
        let swaps = std::iter::successors(Some(start), |swap| after(*swap).filter(|next| *next != start));
        let swaps = swaps.collect();
        Contradiction::Cycle { swaps }
    }
}

/// Which operations must be in the linearization: those that are known to have taken effect, and those whose value was observed by one
/// that must be in it.
fn relevant_operations(ops: &[Op], writer: &[u32]) -> Result<Vec<bool>, Contradiction> {
    let mut relevant: Vec<bool> = ops.iter().map(|op| !op.is_unknown()).collect();
    for known in 0..ops.len() {
        // If an operation observed the value of a write of unknown outcome, that write took effect as well, and so on.
        let mut next = (!ops[known].is_unknown()).then_some(known);
        while let Some(number) = next.take() {
            let Some(value) = ops[number].action.observed().filter(|value| *value != ABSENT) else {
                continue;
            };
            let source = writer[value as usize];
            if source == NO_OPERATION {
                return Err(Contradiction::UnwrittenValue { seen_by: number });
            }
            let source = source as usize;
            next = (!std::mem::replace(&mut relevant[source], true)).then_some(source);
        }
    }
    Ok(relevant)
}

/// The zones of all chains.
#[derive(Default)]
struct Zones {
    forward: Vec<Zone>,
    backward: Vec<Zone>,
}

/// Follows a chain, block by block.
struct ChainWalk<'a> {
    ops: &'a [Op],
    zone: Zone,
    length: usize,
}

impl ChainWalk<'_> {
    /// Adds a block. No operation in it may have ended before one in an earlier block started.
    fn block(&mut self, block: &[u32]) -> Result<(), Contradiction> {
        let (before, latest) = (self.zone.last_start, self.zone.last_to_start);
        if let Some(latest) = latest
            && let Some(later) = block.iter().copied().find(|number| self.ops[*number as usize].end < before)
        {
            return Err(Contradiction::OutOfOrder { earlier: latest as usize, later: later as usize });
        }
        for &number in block {
            self.zone.add(number, &self.ops[number as usize]);
        }
        self.length += block.len();
        Ok(())
    }
}

/// Finds two chains that must each come before the other.
///
/// Two backward zones (`s ≤ f`) never conflict. Two forward zones conflict if they overlap, and then two neighbours overlap. A backward
/// zone conflicts with a forward one that contains it. The forward zones are disjoint by then, so only the last one that starts before
/// the backward zone can contain it.
fn find_conflict(zones: Zones) -> Result<(), Contradiction> {
    let Zones { mut forward, backward } = zones;
    forward.sort_unstable_by_key(|zone| (zone.first_end, zone.last_start));
    let overlapping = forward.windows(2).filter(|pair| pair[1].first_end < pair[0].last_start);
    let found = overlapping.map(|pair| conflict_between(pair[0], pair[1])).min_by_key(conflict_time);
    if let Some(found) = found {
        return Err(found);
    }
    let inside = backward.iter().filter_map(|zone| {
        let after = forward.partition_point(|candidate| candidate.first_end < zone.last_start);
        let candidate = forward[..after].last()?;
        (zone.first_end < candidate.last_start).then(|| conflict_between(*candidate, *zone))
    });
    inside.min_by_key(conflict_time).map_or(Ok(()), Err)
}

/// Takes the chain with the later start for the older one, whose value was observed again; [`earliest`](super::earliest) corrects that
/// for a proof. The initial value is always older.
fn conflict_between(a: Zone, b: Zone) -> Contradiction {
    let is_start = |zone: &Zone| zone.first_to_end.is_none();
    let a_is_older = is_start(&a) || (!is_start(&b) && a.last_start > b.last_start);
    let (older, newer) = if a_is_older { (a, b) } else { (b, a) };
    Contradiction::Conflict { older, newer }
}

fn conflict_time(contradiction: &Contradiction) -> i64 {
    match contradiction {
        Contradiction::Conflict { older, .. } => older.last_start,
        _ => i64::MAX,
    }
}
