//! Whether the record of a run shows that its model has broken a promise. It is decided from what the model really did, and errs towards no.

use std::collections::BTreeMap;

use record::Nanos;

use crate::case::{DEADLINE, Request, Tick};
use crate::cluster::TICK;

/// Two answers that no single state gives.
#[derive(Debug)]
pub(crate) struct Contradiction {
    pub key: String,
    /// When and where each was answered.
    pub first: (Nanos, usize),
    pub second: (Nanos, usize),
}

/// An occasion on which the promises let a model go back once.
#[derive(Debug)]
pub(crate) struct Occasion {
    pub from: Tick,
    pub until: Tick,
    /// The nodes that may learn of it at any later time.
    pub late: Vec<usize>,
    /// What was acknowledged before this tick stays.
    pub keeps: Tick,
}

#[derive(Debug, Default)]
pub(crate) struct Truth {
    pub contradictions: Vec<Contradiction>,
    pub occasions: Vec<Occasion>,
    /// The nodes that may have had a state of their own.
    pub loners: Vec<usize>,
    /// For each kind of request that is refused: since when, and the nodes that have been of use all that time.
    refusals: BTreeMap<Request, (Tick, Vec<bool>)>,
    pub has_outage: bool,
    /// Whether a log lacks a write before others that it has.
    pub has_hole: bool,
}

impl Truth {
    /// Notes that a bug refuses a kind of request in this tick, in which these nodes are of use.
    pub(crate) fn refuses(&mut self, request: Request, now: Tick, usable: &[bool]) {
        let (since, throughout) = self.refusals.entry(request).or_insert((now, usable.to_vec()));
        throughout.iter_mut().zip(usable).for_each(|(always, now)| *always &= now);
        if 2 * throughout.iter().filter(|usable| **usable).count() <= usable.len() {
            self.refusals.remove(&request);
        } else {
            // Some kinds get two timeouts more, and some are not tried in each tick.
            self.has_outage |= now - *since > DEADLINE + 14;
        }
    }

    pub(crate) fn owes_nothing(&mut self) {
        self.refusals.clear();
    }

    pub(crate) fn shows_broken_promise(&self, nodes: usize, has_shards: bool) -> bool {
        let too_many = |is_meant: &dyn Fn(usize) -> bool, gap: Nanos| {
            let all =
                || self.contradictions.iter().filter(|one| is_meant(one.first.1) && is_meant(one.second.1));
            let of_key =
                |key: &str| self.outnumber_occasions(all().filter(|one| !has_shards || one.key == key), gap);
            all().any(|one| of_key(&one.key))
        };
        self.has_outage
            || self.has_hole
            || self.contradictions.iter().any(|one| self.outnumber_occasions([one].into_iter(), 0))
            || (0..nodes).any(|own| too_many(&|node| node == own, TICK))
            || too_many(&|node| !self.loners.contains(&node), 7 * TICK)
    }

    /// Whether more of these contradictions lie a `gap` apart than there are occasions for them.
    fn outnumber_occasions<'a>(&self, all: impl Iterator<Item = &'a Contradiction>, gap: Nanos) -> bool {
        let mut apart = Vec::<&Contradiction>::new();
        for one in all {
            apart.extend(
                apart
                    .last()
                    .is_none_or(|last| last.second.0.saturating_add(gap) < one.first.0)
                    .then_some(one),
            );
        }
        let explains = |occasion: &Occasion, one: &Contradiction| {
            let is_late = [one.first.1, one.second.1].iter().any(|node| occasion.late.contains(node));
            let (first, second) = (one.first.0 / TICK, one.second.0 / TICK);
            first >= occasion.keeps && second >= occasion.from && (first <= occasion.until || is_late)
        };
        let occasions =
            self.occasions.iter().filter(|occasion| apart.iter().any(|one| explains(occasion, one)));
        apart.len() > occasions.count()
    }
}
