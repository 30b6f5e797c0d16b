//! How much time the faults of clocks have added to the life of a lease, or taken from it.

use std::collections::BTreeSet;

use record::{FaultWindow, Nanos};
use storefile::guarantees::{ClockError, Expiry, Statement};

use super::Timeline;
use crate::{Period, seconds};

/// Roles are sampled, so a node may have led this long before it was seen to.
const SAMPLING: Nanos = 1_000_000_000;
/// A node may notice the change of its clock this long after it was confirmed.
const NOTICED_WITHIN: Nanos = 100_000_000;

/// An injected fault of clocks.
pub struct Skew<'a> {
    pub window: &'a FaultWindow,
    pub jump_nanos: f64,
    /// The time that is gained in each unit of time.
    pub rate: f64,
}

impl Timeline<'_> {
    /// How far the manual lets a lease expire early or late within `life`, with the main cause and the words of the manual. Only the clocks
    /// count of the nodes that have `answered`, or have led meanwhile.
    pub fn clock_shift(
        &self,
        expiry: Expiry,
        life: Period,
        answered: [&str; 2],
    ) -> Option<(Nanos, String, Statement)> {
        let leaders = self.leaderships().iter();
        let leaders = leaders.filter(|one| one.from <= life.until + SAMPLING && life.from <= one.until);
        let mut nodes = BTreeSet::from_iter(leaders.map(|one| one.node));
        if nodes.is_empty() {
            nodes.extend(self.replicas.iter().map(String::as_str));
        }
        nodes.extend(answered);
        let mut allowances = Vec::from_iter(self.guarantees.expiries.iter().filter(|one| {
            one.allows == expiry
                && self.is_allowed_at(|node| nodes.contains(node), life, |own| own.expiries.contains(one))
        }));
        allowances.sort_by_key(|one| one.after as u8);
        allowances.dedup_by_key(|one| one.after);
        let counts = |skew: &&Skew<'_>| skew.window.targets.iter().any(|node| nodes.contains(node.as_str()));
        let mut parts = Vec::new();
        for skew in self.skews.iter().filter(counts) {
            let shift = |error| skew.shift(error, expiry, life, nodes.len() > 1);
            parts.extend(allowances.iter().map(|one| (shift(one.after), skew.window, one.manual)));
        }
        let amount: Nanos = parts.iter().map(|(amount, ..)| amount).sum();
        let (_, window, manual) = parts.into_iter().max_by_key(|(amount, ..)| *amount)?;
        let healing = window.healing.filter(|at| *at <= life.until);
        let healing = healing.map(|at| format!(", healed at {}", seconds(at)));
        (amount > 0).then(|| (amount, super::named(window) + &healing.unwrap_or_default(), manual))
    }
}

impl Skew<'_> {
    /// By how much this error can have moved the expiry of a lease that lived in `life`. A clock that is wrong by a constant time matters
    /// only if the lease `changes_node`.
    fn shift(&self, error: ClockError, expiry: Expiry, life: Period, changes_node: bool) -> Nanos {
        let window = self.window;
        let period = |from, until: Option<Nanos>| Period {
            from,
            until: until.map_or(Nanos::MAX, |until| until + NOTICED_WITHIN),
        };
        let overlaps = |period: Period| period.overlaps(life);
        let directed = |gain: f64| if expiry == Expiry::Early { gain } else { -gain }.max(0.0);
        let only_if = |holds: bool, time: f64| if holds { time } else { 0.0 };
        let in_force = period(window.injecting, window.healed);
        let drifted = |during: Period| self.rate * in_force.within(during).length() as f64;
        let offset = drifted(Period { from: 0, ..life });
        let shift = match error {
            ClockError::Drift => directed(drifted(life)),
            ClockError::Jump if changes_node => {
                only_if(overlaps(in_force), self.jump_nanos.abs() + offset.abs())
            }
            ClockError::Jump => {
                let is_healed = window.healing.is_some_and(|from| overlaps(period(from, window.healed)));
                only_if(overlaps(period(window.injecting, window.injected)), directed(self.jump_nanos))
                    + only_if(is_healed, directed(-self.jump_nanos) + directed(-offset))
            }
        };
        shift as Nanos
    }
}
