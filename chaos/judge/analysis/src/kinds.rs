//! The attempts of each kind of request in a history. One kind may fail while the others work.

use std::collections::{BTreeMap, HashMap};

use record::{Event, EventKind, Function, MISMATCH, Nanos, Value};

use super::Period;
use super::attempts::{Attempts, NodeServices, Services};
use super::timeline::{Assumptions, Unknown};

/// The words for an outage, and a key if that counts.
type Kind<'a> = (&'static str, Option<&'a str>);

/// Attempts, by their kind.
pub struct Kinds<'a> {
    by_key: bool,
    all: BTreeMap<Kind<'a>, Vec<(Period, bool)>>,
}

impl<'a> Kinds<'a> {
    /// With shards, the requests of one key may fail while the others succeed, so they also count `by_key`.
    pub fn new(by_key: bool) -> Kinds<'a> {
        Kinds { by_key, all: BTreeMap::new() }
    }

    /// Adds an attempt. Its kind is named by the words for its outage.
    pub fn add(&mut self, outage: &'static str, key: Option<&'a str>, period: Period, is_served: bool) {
        for key in [None].into_iter().chain(key.filter(|_| self.by_key).map(Some)) {
            self.all.entry((outage, key)).or_default().push((period, is_served));
        }
    }

    /// The kinds of which some attempt was in vain, each with the words for its outage.
    pub fn failing(self) -> impl Iterator<Item = (String, Attempts)> {
        let failing = self.all.into_iter().filter(|(_, all)| all.iter().any(|(_, is_served)| !is_served));
        failing.map(|((outage, key), all)| {
            let outage = key.map_or_else(|| outage.to_owned(), |key| format!("for `{key}`, {outage}"));
            (outage, Attempts::of(all.into_iter()))
        })
    }

    /// Adds the reads, if their keys count.
    pub fn add_reads(&mut self, events: &'a [Event]) {
        let events = if self.by_key { events } else { &[] };
        for (from, end) in super::invocations::ended(events).filter(|(_, end)| end.f == Function::Read) {
            self.add(
                "no read was answered",
                Some(&end.key),
                Period { from, until: end.time },
                end.kind == EventKind::Ok,
            );
        }
    }

    /// Adds the puts, creates, compare-and-swaps and deletes.
    ///
    /// An error counts only if another write was served within a part of the deadline `limit`, and its node was within reach: surely if
    /// that has served it, and perhaps if it has served one within `limit`. A mismatch is an answer. But it serves nobody if its key was
    /// last acknowledged to hold what was expected.
    pub fn add_writes(
        &mut self,
        events: &'a [Event],
        services: &Services<'_>,
        limit: Nanos,
        assumptions: &Assumptions,
    ) {
        let (mut open, mut held) = (HashMap::new(), HashMap::new());
        for event in events.iter().filter(|event| event.f != Function::Read) {
            if event.kind == EventKind::Invoke {
                open.insert(event.process, event);
                continue;
            }
            let Some(invoke) = open.remove(&event.process) else { continue };
            let (kind, expected, new) = match &invoke.value {
                Value::Pair(None, new) => ("no create was answered", None, new.as_ref()),
                Value::Pair(expected, new) => {
                    ("no compare-and-swap was answered", expected.as_ref(), new.as_ref())
                }
                Value::One(new) => ("no put was acknowledged", None, Some(new)),
                _ => ("no delete was acknowledged", None, None),
            };
            let (key, period) = (Some(event.key.as_str()), Period { from: invoke.time, until: event.time });
            let (is_done, is_mismatch) =
                (event.kind == EventKind::Ok, event.error.as_deref() == Some(MISMATCH));
            let node = event.node.as_deref().and_then(|node| services.nodes.get(node));
            let serves_within = |near: Nanos, node: &NodeServices| {
                node.writes
                    .has_answer(Period { from: period.from.saturating_sub(near), until: period.until + near })
            };
            let was_in_reach = |node| {
                serves_within(limit / 4, node)
                    || serves_within(limit, node)
                        && services.nodes.values().any(|other| serves_within(limit / 4, other))
                        && !assumptions.grant(Unknown::Pause, String::new)
            };
            if is_done || is_mismatch || node.is_some_and(was_in_reach) {
                self.add(kind, key, period, is_done || is_mismatch);
            }
            let is_unfair = is_mismatch && held.get(&event.key).copied().flatten() == expected;
            if event.f == Function::Cas && (is_done || is_unfair) {
                self.add("no compare-and-swap with the current value succeeded", key, period, is_done);
            }
            if is_done {
                held.insert(&event.key, new);
            }
        }
    }
}
