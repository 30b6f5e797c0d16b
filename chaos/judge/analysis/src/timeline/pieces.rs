//! Cuts the operations of any workload into the pieces between rollbacks.
//!
//! A piece has the operations that certainly got their answers from the same side of every rollback. One that may have got it from either
//! side is in no piece at first, and its write may be in both. [`Pieces::refuted`] then finds its side.

use std::collections::HashMap;
use std::rc::Rc;

use record::Nanos;

use super::Rollback;
use super::rollbacks::Side;
use crate::{Period, seconds};

/// Where and when an operation was answered.
#[derive(Debug, Clone, Copy)]
pub struct Span<'a> {
    pub node: Option<&'a str>,
    /// Its key, if it has only one.
    pub key: Option<&'a str>,
    pub from: Nanos,
    /// When its client stopped waiting.
    pub until: Nanos,
    /// Whether it reads the final state. A run waits for the end of every rollback before that.
    pub is_final: bool,
}

impl Span<'_> {
    pub fn period(self) -> Period {
        let Span { from, until, .. } = self;
        Period { from, until }
    }
}

/// The pieces of a history. Operations are named by their positions in it.
#[derive(Clone)]
pub struct Pieces<'a> {
    pub(super) rollbacks: &'a [&'a Rollback<'a>],
    pub(super) spans: Rc<[Span<'a>]>,
    /// The sides of the operations of each group, one for each rollback.
    groups: Vec<Vec<Side>>,
    group_of: Vec<usize>,
    /// The end of a proof, if that rests on a rollback being used up.
    pub(super) remark: Option<String>,
}

/// One piece, and what it has to know of the writes outside it.
pub struct Piece<'a> {
    pieces: &'a Pieces<'a>,
    own: usize,
    /// Whether the piece has final reads.
    pub is_final: bool,
    /// When its first and its last operation began.
    pub(super) starts: Period,
    /// By group.
    relations: Vec<Relation>,
}

/// How the writes of a group stand to a piece.
struct Relation {
    /// The piece has those that were acknowledged before this time.
    kept_until: Nanos,
    /// When the last write began that the piece has seen, if it begins with one state of the group for all keys.
    survivor: Option<Nanos>,
    /// Those that were acknowledged before this time precede the piece.
    earlier_until: Nanos,
}

/// What an acknowledged write is to a piece.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Place {
    Own,
    /// It is in the state that the piece begins with.
    Kept,
    /// It is in that state, or lost.
    Earlier,
    /// It may take effect during the piece, or never.
    Uncertain,
}

impl<'a> Pieces<'a> {
    pub fn new(rollbacks: &'a [&'a Rollback<'a>], spans: Vec<Span<'a>>) -> Pieces<'a> {
        let (groups, group_of) = (vec![vec![Side::Either; rollbacks.len()]], vec![0; spans.len()]);
        let mut pieces = Pieces { rollbacks, spans: spans.into(), groups, group_of, remark: None };
        pieces.regroup(0..pieces.spans.len(), |span, sides| {
            sides.iter_mut().zip(rollbacks).for_each(|(side, rollback)| *side = rollback.side(span));
        });
        pieces
    }

    /// These pieces, with other sides for some operations.
    pub(super) fn with_sides(&self, operations: &[usize], change: impl Fn(&mut [Side])) -> Pieces<'a> {
        let mut pieces = self.clone();
        pieces.regroup(operations.iter().copied(), |_, sides| change(sides));
        pieces
    }

    fn regroup(&mut self, operations: impl Iterator<Item = usize>, change: impl Fn(Span<'a>, &mut [Side])) {
        let mut numbers = HashMap::<_, _>::from_iter(self.groups.iter().cloned().zip(0..));
        for operation in operations {
            let mut sides = self.sides(operation).to_vec();
            change(self.spans[operation], &mut sides);
            self.group_of[operation] = *numbers.entry(sides).or_insert_with_key(|sides| {
                self.groups.push(sides.clone());
                self.groups.len() - 1
            });
        }
    }

    pub(super) fn sides(&self, operation: usize) -> &[Side] {
        &self.groups[self.group_of[operation]]
    }

    /// The pieces, in order of their first operations.
    pub fn iter(&self) -> impl Iterator<Item = Piece<'_>> {
        let mut all = Vec::from_iter(
            (0..self.groups.len()).map(|own| (own, Period { from: Nanos::MAX, until: 0 }, false)),
        );
        for (span, group) in self.spans.iter().zip(&self.group_of) {
            let (_, starts, is_final) = &mut all[*group];
            *starts = Period { from: starts.from.min(span.from), until: starts.until.max(span.from) };
            *is_final |= span.is_final;
        }
        all.retain(|(own, starts, _)| {
            starts.from <= starts.until && !self.groups[*own].contains(&Side::Either)
        });
        all.sort_by_key(|(_, starts, _)| starts.from);
        all.into_iter().map(|(own, starts, is_final)| {
            let relations = self.groups.iter().map(|other| self.relation(&self.groups[own], other, is_final));
            Piece { pieces: self, own, is_final, starts, relations: relations.collect() }
        })
    }

    /// The first result of `check` for a piece, wherever the rollbacks have happened.
    pub fn find<T>(&self, check: impl Fn(&mut Piece<'_>) -> Option<T>) -> Option<T> {
        let first = |pieces: &Pieces<'_>| pieces.iter().find_map(|mut piece| check(&mut piece));
        first(self).or_else(|| first(&self.refuted(&|piece| check(piece).is_some())?))
    }

    fn relation(&self, own: &[Side], other: &[Side], is_final: bool) -> Relation {
        let mut relation = Relation {
            kept_until: Nanos::MAX,
            earlier_until: Nanos::MAX,
            survivor: (!other.contains(&Side::Either)).then_some(0),
        };
        let sides = self.rollbacks.iter().zip(own.iter().zip(other));
        for (rollback, (own, _)) in sides.filter(|(_, (own, other))| own != other) {
            let (kept_until, earlier_until) = match own {
                Side::New => (rollback.keeps_until, rollback.period.from),
                // The final reads have every write that no rollback may lose, whichever leader has acknowledged it.
                _ if is_final && !rollback.is_loss() => (Nanos::MAX, 0),
                _ => (0, 0),
            };
            relation.kept_until = relation.kept_until.min(kept_until);
            // A write may reach the other side late only if the nodes do not go back together.
            if !rollback.is_one_moment {
                relation.earlier_until = relation.earlier_until.min(earlier_until);
            }
            relation.survivor.take_if(|_| rollback.is_per_key);
        }
        relation
    }
}

impl Relation {
    /// When a write began that has survived, and so shows that one which was acknowledged at this time has too.
    fn outlived_by(&self, acknowledged: Nanos) -> Option<Nanos> {
        let is_open = (self.kept_until..self.earlier_until).contains(&acknowledged);
        self.survivor.filter(|began| is_open && acknowledged < *began)
    }
}

impl Piece<'_> {
    pub fn has(&self, operation: usize) -> bool {
        self.pieces.group_of[operation] == self.own
    }

    /// Notes that the piece has seen this acknowledged write. It then has the writes that were acknowledged before that one began, too.
    pub fn note_survivor(&mut self, write: usize) {
        let relation = &mut self.relations[self.pieces.group_of[write]];
        relation.survivor = relation.survivor.map(|last| last.max(self.pieces.spans[write].from));
    }

    /// The end of a proof with writes that were acknowledged at these times, if it is not plain that no rollback explains it.
    pub fn why_unexcused(&self, acknowledged: impl Iterator<Item = Nanos>) -> Option<String> {
        let spans = &self.pieces.spans;
        let writes =
            Vec::from_iter(acknowledged.filter_map(|time| spans.iter().position(|span| span.until == time)));
        let outlived_by =
            |write: &usize| self.relations[self.pieces.group_of[*write]].outlived_by(spans[*write].until);
        let why = match writes.iter().find_map(outlived_by) {
            Some(began) => format!("a later write has survived, which began at {}", seconds(began)),
            None if writes.last().is_some_and(|write| self.place(*write) == Place::Earlier) => {
                "that write was not lost: another answer after the rollback has it".to_owned()
            }
            None => return self.pieces.remark.clone(),
        };
        Some(format!("; no rollback explains that, since {why}"))
    }

    pub fn place(&self, write: usize) -> Place {
        let relation = &self.relations[self.pieces.group_of[write]];
        match self.pieces.spans[write].until {
            _ if self.has(write) => Place::Own,
            acknowledged
                if acknowledged < relation.kept_until || relation.outlived_by(acknowledged).is_some() =>
            {
                Place::Kept
            }
            acknowledged if acknowledged < relation.earlier_until => Place::Earlier,
            _ => Place::Uncertain,
        }
    }
}
