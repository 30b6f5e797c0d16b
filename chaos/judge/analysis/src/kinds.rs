//! The attempts of each kind of request in a history. One kind may fail while the others work.

use std::collections::{BTreeMap, HashMap};

use record::{Event, EventKind, Function, MISMATCH, Nanos, Value};

use super::Period;
use super::attempts::{Attempts, Services};

/// The attempts of puts, creates, compare-and-swaps and deletes.
///
/// One in vain counts only if its node has served another write within `near` of it, and so was within reach. A mismatch serves nobody: it
/// is in vain if the key was last acknowledged to hold what was expected, and otherwise no attempt.
pub fn of_writes(
    events: &[Event],
    services: &Services<'_>,
    near: Nanos,
) -> impl Iterator<Item = (&'static str, Attempts)> + use<> {
    let (mut open, mut held) = (HashMap::new(), HashMap::new());
    let mut kinds = BTreeMap::<_, Vec<_>>::new();
    for event in events.iter().filter(|event| event.f != Function::Read) {
        if event.kind == EventKind::Invoke {
            open.insert(event.process, event);
            continue;
        }
        let Some(invoke) = open.remove(&event.process) else { continue };
        let (kind, expected, new) = match &invoke.value {
            Value::Pair(None, new) => ("create", None, new.as_ref()),
            Value::Pair(expected, new) => ("compare-and-swap", expected.as_ref(), new.as_ref()),
            Value::One(new) => ("put", None, Some(new)),
            _ => ("delete", None, None),
        };
        let (is_served, around) = (
            event.kind == EventKind::Ok,
            Period { from: invoke.time.saturating_sub(near), until: event.time + near },
        );
        if is_served {
            held.insert(&event.key, new);
        }
        let is_fair =
            event.error.as_deref() == Some(MISMATCH) && held.get(&event.key).copied().flatten() != expected;
        let node = event.node.as_deref().and_then(|node| services.nodes.get(node));
        if is_served || !is_fair && node.is_some_and(|node| node.writes.has_answer(around)) {
            kinds.entry(kind).or_default().push((Period { from: invoke.time, until: event.time }, is_served));
        }
    }
    kinds.into_iter().map(|(kind, all)| (kind, Attempts::of(all.into_iter())))
}

/// The reads of each key of which some have failed.
pub fn of_reads(events: &[Event]) -> impl Iterator<Item = (&str, Attempts)> {
    let mut keys = BTreeMap::<_, Vec<_>>::new();
    for (from, end) in super::invocations::ended(events).filter(|(_, end)| end.f == Function::Read) {
        keys.entry(end.key.as_str())
            .or_default()
            .push((Period { from, until: end.time }, end.kind == EventKind::Ok));
    }
    keys.retain(|_, all| all.iter().any(|(_, is_served)| !is_served));
    keys.into_iter().map(|(key, all)| (key, Attempts::of(all.into_iter())))
}
