//! Makes a history of its own from the reads and writes between two rollbacks.
//!
//! Of the writes outside the piece, it has those that no rollback may lose, and those whose values it has seen. They become plain writes.

use std::collections::{HashMap, HashSet};

use record::Nanos;

use super::operation::Operation;
use crate::timeline::{Piece, Place};

/// The history of a piece of these operations.
pub(super) fn history(piece: &mut Piece<'_>, operations: &[Operation]) -> Vec<Operation> {
    let has_indexes = operations.iter().any(|operation| operation.index().is_some());
    let (own, mut others): (Vec<_>, Vec<_>) =
        operations.iter().enumerate().partition(|(at, _)| piece.has(*at));
    let own: Vec<&Operation> = own.into_iter().map(|(_, operation)| operation).collect();
    let seen = Seen::by(&own, has_indexes);
    others.retain(|(_, one)| {
        (one.is_change(has_indexes) || seen.value_of(one).is_some())
            && seen.keys.contains(one.key())
            && one.start() <= seen.period.1
    });
    others.sort_by_key(|(_, one)| one.start());
    for (at, write) in &others {
        if write.is_ok() && seen.value_of(write).is_some_and(|first| first < Nanos::MAX) {
            piece.note_survivor(*at);
        }
    }
    let place = |at: usize, write: &Operation| {
        if write.is_ok() { piece.place(at) } else { Place::Uncertain }
    };
    let mut keys = HashMap::<&str, OtherWrites>::new();
    for (at, write) in &others {
        keys.entry(write.key()).or_default().add(write, place(*at, write), seen.period.0);
    }
    let inherited = others.iter().filter_map(|&(at, write)| {
        let (key, first_seen) = (&keys[write.key()], seen.value_of(write));
        let took_effect_by = match (place(at, write), write.written()) {
            (_, None) => return Some(write.clone()),
            // Only the count of lost writes needs those that were overwritten.
            (Place::Kept, _) if !piece.is_final && first_seen.is_none() && write.finish() < key.last_kept => {
                return None;
            }
            (Place::Kept, _) => write.finish(),
            (Place::Earlier, Some(Some(_))) if first_seen? < Nanos::MAX => write.finish(),
            (_, Some(Some(_))) => first_seen?.max(write.latest()),
            // Deletes cannot be told apart, so one from before the piece stands for all of them.
            (_, Some(None)) => {
                let is_needed = write.latest() >= seen.period.0 || key.last_delete == Some(write.number);
                (is_needed && seen.may_have_seen_delete(write)).then_some(Nanos::MAX)?
            }
        };
        let mut write = write.unconditional();
        write.end.take_if(|_| took_effect_by == Nanos::MAX);
        write.end.iter_mut().for_each(|end| end.time = took_effect_by);
        Some(write)
    });
    // A mismatch without a value may be due to a write that is left out.
    let is_decided = |swap: &&&Operation| match (swap.missed(), keys.get(swap.key())) {
        (Some(expected), Some(others)) => {
            let written = expected.and_then(|value| seen.starts.get(&(swap.key(), value)));
            !others.may_take_effect(written.copied().unwrap_or(0), swap.finish())
        }
        _ => true,
    };
    let own = own.iter().filter(is_decided).map(|one| (*one).clone());
    let mut history: Vec<Operation> = own.chain(inherited).collect();
    history.sort_by_key(|operation| operation.number);
    history
}

/// What the operations of a piece have done and observed.
#[derive(Default)]
struct Seen<'a> {
    /// From the first invocation to the last completion.
    period: (Nanos, Nanos),
    keys: HashSet<&'a str>,
    /// By key and value: when it was first seen. That is never, if only a compare-and-swap of unknown outcome may have seen it.
    values: HashMap<(&'a str, &'a str), Nanos>,
    /// By key and value: when its write began.
    starts: HashMap<(&'a str, &'a str), Nanos>,
    /// By key: the operations that found it absent, or may have.
    absences: HashMap<&'a str, Vec<&'a Operation>>,
    /// By key: the acknowledged writes.
    writes: HashMap<&'a str, Vec<&'a Operation>>,
}

impl<'a> Seen<'a> {
    fn by(operations: &[&'a Operation], has_indexes: bool) -> Seen<'a> {
        let mut seen = Seen { period: (Nanos::MAX, 0), ..Seen::default() };
        for &operation in operations {
            let key = operation.key();
            seen.period = (seen.period.0.min(operation.start()), seen.period.1.max(operation.finish()));
            seen.keys.insert(key);
            let is_change = operation.is_change(has_indexes);
            let is_idle_delete = operation.written().is_some() && !is_change;
            match operation.read().or(operation.replaced()).or(is_idle_delete.then_some(None)) {
                Some(Some(value)) => {
                    let first = seen.values.entry((key, value)).or_insert(Nanos::MAX);
                    *first = operation.latest().min(*first);
                }
                Some(None) => seen.absences.entry(key).or_default().push(operation),
                None => {}
            }
            if let Some(Some(value)) = operation.written() {
                seen.starts.insert((key, value), operation.start());
            }
            if is_change && operation.is_ok() {
                seen.writes.entry(key).or_default().push(operation);
            }
        }
        seen
    }

    /// When the value of a write was first seen; `None` if nothing may have seen it.
    fn value_of(&self, write: &'a Operation) -> Option<Nanos> {
        self.values.get(&(write.key(), write.attempted()?)).copied()
    }

    /// Whether the key of a delete was found absent before it was written again.
    fn may_have_seen_delete(&self, delete: &Operation) -> bool {
        let writes = self.writes.get(delete.key()).into_iter().flatten();
        let later = writes.filter(|next| next.start() > delete.latest());
        let overwritten = later.map(|next| next.finish()).min().unwrap_or(Nanos::MAX);
        let mut absences = self.absences.get(delete.key()).into_iter().flatten();
        absences.any(|absent| absent.latest() >= delete.start() && absent.start() <= overwritten)
    }
}

/// The writes of one key outside a piece.
#[derive(Default)]
struct OtherWrites {
    /// The start of each, in order, with the latest time at which it or an earlier one can have taken effect.
    reaches: Vec<(Nanos, Nanos)>,
    /// The start of the last one that is kept.
    last_kept: Nanos,
    /// The number of the last delete that has ended before the piece, and may be lost.
    last_delete: Option<usize>,
}

impl OtherWrites {
    /// Adds the next write in order of invocation. The piece has begun at `begin`.
    fn add(&mut self, write: &Operation, place: Place, begin: Nanos) {
        let latest = self.reaches.last().map_or(0, |(_, latest)| *latest);
        self.reaches.push((write.start(), latest.max(write.latest())));
        if place == Place::Kept {
            self.last_kept = self.last_kept.max(write.start().min(begin));
        } else if write.written() == Some(None) && write.latest() < begin {
            self.last_delete = Some(write.number);
        }
    }

    fn may_take_effect(&self, from: Nanos, until: Nanos) -> bool {
        let begun = &self.reaches[..self.reaches.partition_point(|(start, _)| *start <= until)];
        begun.last().is_some_and(|(_, latest)| *latest >= from)
    }
}
