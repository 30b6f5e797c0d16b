//! A rollback happens once. Its period only says when it may have happened, so this looks for moments at which all answers fit.
//!
//! The search goes backwards through the answers of a node. They count as new for as long as every piece passes. The first one that does not
//! fit shows that some rollback came after it, and uses that one up. If none is left, the store has gone back too often.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::BTreeMap;

use record::Nanos;

use super::pieces::{Piece, Pieces};
use super::rollbacks::{DEMOTION, Side};
use super::{Rollback, Span};
use crate::{Period, seconds};

/// So many answers are tried at first, and four times as many each time that they fit.
const FIRST_TRY: usize = 256;
/// After so many dead ends, it stays unknown whether the answers fit.
const DEAD_ENDS_MAX: u32 = 24;

/// The search among rollbacks whose periods overlap.
struct Search<'s, 'a> {
    pieces: &'s Pieces<'a>,
    /// The positions of these rollbacks, the latest first.
    numbers: &'s [usize],
    /// The start of the first operation after them.
    next: Nanos,
    fails: &'s dyn Fn(&mut Piece<'_>) -> bool,
    dead_ends: Cell<u32>,
}

impl<'a> Pieces<'a> {
    /// Given that these pieces pass: pieces that have the answers during the rollbacks too and fail, if there are no moments at which they pass.
    pub fn refuted(&self, fails: &dyn Fn(&mut Piece<'_>) -> bool) -> Option<Pieces<'a>> {
        let mut numbers = Vec::from_iter(0..self.rollbacks.len());
        numbers.retain(|number| self.rollbacks[*number].times.is_some());
        numbers.sort_by_key(|number| self.rollbacks[*number].period.from);
        let mut overlapping = Vec::<(Period, Vec<usize>)>::new();
        for number in numbers {
            let own = self.rollbacks[number].period;
            match overlapping.last_mut().filter(|(period, _)| period.overlaps(own)) {
                Some((period, numbers)) => {
                    period.until = period.until.max(own.until);
                    numbers.insert(0, number);
                }
                None => overlapping.push((own, vec![number])),
            }
        }
        overlapping.iter().find_map(|(period, numbers)| {
            let next = self.spans.iter().map(|span| span.from).filter(|from| *from > period.until).min();
            Search { pieces: self, numbers, next: next.unwrap_or(Nanos::MAX), fails, dead_ends: Cell::new(0) }
                .refute()
        })
    }
}

impl<'a> Search<'_, 'a> {
    fn rollbacks(&self) -> impl Iterator<Item = &'a Rollback<'a>> {
        self.numbers.iter().map(|number| self.pieces.rollbacks[*number])
    }

    fn span(&self, operation: usize) -> Span<'a> {
        self.pieces.spans[operation]
    }

    fn is_open(&self, operation: usize, rollback: usize) -> bool {
        self.pieces.sides(operation)[rollback] == Side::Either
    }

    fn refute(&self) -> Option<Pieces<'a>> {
        let mut open = Vec::from_iter(0..self.pieces.spans.len());
        open.retain(|operation| self.numbers.iter().any(|number| self.is_open(*operation, *number)));
        open.sort_by_key(|operation| self.span(*operation).from);
        let unused = vec![0; self.pieces.rollbacks.len()];
        // Mostly, all nodes fit with the same moments.
        self.explain(&open, 0, &unused, true).err()?;
        let go_together = self.rollbacks().all(|one| one.is_one_moment);
        let has_shards = self.rollbacks().any(|one| one.has_shards);
        // The answers that change sides at the same moments: those of each node, and with `None` those of all that were in touch.
        let mut lanes = BTreeMap::<(Reverse<Option<&str>>, Option<&str>), Vec<usize>>::new();
        for operation in open {
            let Span { node, key, .. } = self.span(operation);
            if has_shards && key.is_none() && !go_together {
                continue;
            }
            let is_in_touch = go_together && self.rollbacks().all(|one| !one.is_late_at(node));
            for node in node.map(Some).into_iter().chain(is_in_touch.then_some(None)) {
                lanes.entry((Reverse(node), key.filter(|_| has_shards))).or_default().push(operation);
            }
        }
        lanes.iter().filter(|(_, lane)| lane.len() > 1).find_map(|((node, _), lane)| {
            self.dead_ends.set(0);
            self.explain(lane, if node.0.is_some() { 0 } else { DEMOTION }, &unused, go_together).err()
        })
    }

    /// Whether these answers fit, if each rollback has happened so many `uses` times after them. The change of sides takes up to `slack`.
    fn explain(
        &self,
        answers: &[usize],
        slack: Nanos,
        uses: &[u8],
        needs_proof: bool,
    ) -> Result<(), Pieces<'a>> {
        let fits = |from: usize| self.passes(&answers[from..], uses);
        let (mut fitting, mut count) = (answers.len(), FIRST_TRY);
        let mut failing = loop {
            match answers.len().saturating_sub(count) {
                _ if fitting == 0 => return Ok(()),
                from if fits(from) => (fitting, count) = (from, count * 4),
                from => break from,
            }
        };
        while fitting - failing > 1 {
            let middle = failing.midpoint(fitting);
            *if fits(middle) { &mut fitting } else { &mut failing } = middle;
        }
        let (misfit, mut tried, mut refutation) =
            (self.span(answers[failing]), Vec::<&Rollback<'_>>::new(), None);
        // Those that may have happened right then come first.
        let (near, later) =
            self.numbers.iter().partition::<Vec<usize>, _>(|number| self.is_open(answers[failing], **number));
        for (number, is_near) in
            near.into_iter().map(|one| (one, true)).chain(later.into_iter().rev().map(|one| (one, false)))
        {
            let rollback = self.pieces.rollbacks[number];
            let is_left = Some(uses[number]) < rollback.times
                && answers[failing..].iter().any(|one| self.is_open(*one, number));
            if !is_left || is_near && tried.iter().any(|other| other.is_like(rollback)) {
                continue;
            }
            tried.push(rollback);
            let moment =
                misfit.from.saturating_sub(slack).max(if is_near { 0 } else { rollback.period.from });
            let before = Vec::from_iter(answers.iter().copied().filter(|one| self.span(*one).until < moment));
            let mut uses = uses.to_vec();
            uses[number] += 1;
            let Err(mut pieces) = self.explain(&before, slack, &uses, needs_proof) else { return Ok(()) };
            pieces.remark.get_or_insert_with(|| {
                let cause = rollback.cause.as_deref().unwrap_or("a rollback");
                format!(
                    "; {cause} cannot explain both that and the answer at {}",
                    seconds(misfit.until.min(self.next))
                )
            });
            refutation.get_or_insert(pieces);
            if self.dead_ends.get() > DEAD_ENDS_MAX {
                return refutation.filter(|_| needs_proof).map_or(Ok(()), Err);
            }
        }
        self.dead_ends.update(|count| count + u32::from(refutation.is_none()));
        Err(refutation.unwrap_or_else(|| self.with(answers, uses)))
    }

    /// The pieces with these answers in them.
    fn with(&self, answers: &[usize], uses: &[u8]) -> Pieces<'a> {
        self.pieces.with_sides(answers, |sides| {
            for &number in self.numbers {
                if sides[number] == Side::Either {
                    sides[number] = self.pieces.rollbacks[number].side_before(uses[number]);
                }
            }
        })
    }

    /// Only the pieces of these answers, the next one and the final reads can tell.
    fn passes(&self, answers: &[usize], uses: &[u8]) -> bool {
        let (pieces, from) = (self.with(answers, uses), self.span(answers[0]).from);
        let mut telling = pieces
            .iter()
            .filter(|piece| piece.is_final || piece.starts.overlaps(Period { from, until: self.next }));
        !telling.any(|mut piece| (self.fails)(&mut piece))
    }
}
