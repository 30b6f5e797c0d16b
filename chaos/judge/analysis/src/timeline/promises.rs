//! What each node guarantees at each time. An upgrade may change that.

use record::Nanos;
use storefile::guarantees::Guarantees;

use super::{Timeline, Unknown};
use crate::Period;

/// What a node guarantees, from its start or from a restart on.
#[derive(Clone, Copy)]
pub struct Promise<'a> {
    pub node: &'a str,
    pub from: Nanos,
    pub guarantees: &'a Guarantees,
}

impl<'a> Timeline<'a> {
    /// The guarantees that differ from those of the whole run.
    pub fn stronger_guarantees(&self) -> impl Iterator<Item = &'a Guarantees> {
        self.events.promises.iter().map(|promise| promise.guarantees).filter(|own| *own != self.guarantees)
    }

    /// The nodes that `allow` something at some time in `period`.
    fn allowing(&self, period: Period, allow: impl Fn(&Guarantees) -> bool) -> impl Iterator<Item = &'a str> {
        let all = self.events.promises;
        let in_force = all.iter().filter(move |one| {
            let is_replaced = |next: &Promise<'_>| {
                next.node == one.node && one.from < next.from && next.from <= period.from
            };
            one.from <= period.until && allow(one.guarantees) && !all.iter().any(is_replaced)
        });
        in_force.map(|promise| promise.node)
    }

    /// Whether one of `nodes` has guarantees in `period` that `allow` something.
    pub(super) fn is_allowed_at(
        &self,
        is_meant: impl Fn(&str) -> bool,
        period: Period,
        allow: impl Fn(&Guarantees) -> bool,
    ) -> bool {
        match self.events.promises {
            [] => allow(self.guarantees),
            _ => self.allowing(period, allow).any(is_meant),
        }
    }

    /// Whether an answer of `node` falls under guarantees that `allow` something: its own, or those of the leader that it may have asked.
    pub fn is_allowed(
        &self,
        node: Option<&str>,
        period: Period,
        allow: impl Fn(&Guarantees) -> bool,
    ) -> bool {
        let decides = |other: &str| match self.leaderships() {
            _ if node.is_none_or(|node| node == other) => true,
            [] => self.assumptions.grant(Unknown::Settings, || other.to_owned()),
            all => all.iter().any(|one| {
                one.node == other && period.overlaps(Period { from: one.began_after, until: one.until })
            }),
        };
        self.is_allowed_at(decides, period, allow)
    }
}
