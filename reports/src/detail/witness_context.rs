//! Context of a witness.
//!
//! A witness is a minimal set of operations that shows a violation. To rule out other explanations, a reader also needs
//! the concurrent operations on its key, and all operations that may have written the values it observed.

use std::collections::HashMap;

use record::{Event, EventKind, Function, MISMATCH, Nanos, Value, Verdict, Witness};

/// Maximum number of concurrent operations; those closest to the middle of the witness are kept.
pub(crate) const NEIGHBOURS_MAX: usize = 40;

/// Buffered operations before the most distant ones are dropped.
const BUFFERED_MAX: usize = 10_000;

/// Maximum number of possible writers; a reader could not check more.
const WRITERS_MAX: usize = 12;

/// An invocation and its completion, if any.
pub type Operation = (Event, Option<Event>);

/// Other operations that may explain a witness.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct WitnessContext {
    /// Operations on the same key that overlap the witness.
    pub around: Vec<Operation>,
    /// Operations on the same key, at any time, that may have written a value that the witness observed. Absent if there
    /// are too many.
    pub writers: Option<Vec<Operation>>,
}

/// Collects the context of every witness of a verdict from history events.
#[derive(Debug, Default)]
pub(super) struct Collector {
    contexts: Vec<ContextBuilder>,
}

#[derive(Debug)]
struct ContextBuilder {
    key: String,
    /// First start and last end of the witness's own operations.
    from: Nanos,
    to: Nanos,
    /// Client and start time of the witness's own operations.
    own: Vec<(u64, Nanos)>,
    /// Values that the witness observed; `None` is an absent key.
    seen: Vec<Option<String>>,
    open: HashMap<u64, Event>,
    concurrent: Vec<Operation>,
    writers: Vec<Operation>,
}

impl Collector {
    pub(super) fn of(verdict: Option<&Verdict>) -> Collector {
        let checks = verdict.iter().flat_map(|verdict| &verdict.checks);
        let witnesses = checks.filter_map(|check| check.witness.as_ref());
        Collector { contexts: witnesses.map(ContextBuilder::of).collect() }
    }

    pub(super) fn event(&mut self, event: &Event) {
        for context in &mut self.contexts {
            if context.key == event.key {
                context.event(event);
            }
        }
    }

    pub(super) fn finish(self) -> Vec<WitnessContext> {
        self.contexts.into_iter().map(ContextBuilder::finish).collect()
    }
}

impl ContextBuilder {
    fn of(witness: &Witness) -> ContextBuilder {
        let times = witness.operations.iter().flat_map(|(invoke, end)| {
            let end = end.as_ref().map_or(invoke.time, |end| end.time);
            [invoke.time, end]
        });
        ContextBuilder {
            key: witness.key.clone(),
            from: times.clone().min().unwrap_or(0),
            to: times.max().unwrap_or(0),
            own: witness.operations.iter().map(|(invoke, _)| (invoke.process, invoke.time)).collect(),
            seen: witness.operations.iter().filter_map(seen).collect(),
            open: HashMap::new(),
            concurrent: Vec::new(),
            writers: Vec::new(),
        }
    }

    fn event(&mut self, event: &Event) {
        if event.kind == EventKind::Invoke {
            if let Some(unended) = self.open.insert(event.process, event.clone()) {
                self.add(unended, None);
            }
        } else if let Some(invoke) = self.open.remove(&event.process) {
            self.add(invoke, Some(event.clone()));
        }
    }

    fn add(&mut self, invoke: Event, end: Option<Event>) {
        if self.own.contains(&(invoke.process, invoke.time)) {
            return;
        }
        let may_have_happened = end.as_ref().is_none_or(|end| end.kind != EventKind::Fail);
        let observed = written(&invoke).is_some_and(|value| self.seen.contains(&value));
        if may_have_happened && observed && self.writers.len() <= WRITERS_MAX {
            self.writers.push((invoke.clone(), end.clone()));
        }
        let after = invoke.time > self.to;
        // An operation without an end may still take effect during the witness.
        let before = end.as_ref().is_some_and(|end| end.time < self.from);
        if after || before {
            return;
        }
        self.concurrent.push((invoke, end));
        if self.concurrent.len() == BUFFERED_MAX {
            self.keep_nearest();
        }
    }

    fn keep_nearest(&mut self) {
        let middle = self.from + (self.to - self.from) / 2;
        self.concurrent.sort_by_key(|(invoke, _)| (invoke.time.abs_diff(middle), invoke.process));
        self.concurrent.truncate(NEIGHBOURS_MAX);
    }

    fn finish(mut self) -> WitnessContext {
        let mut open: Vec<Event> = self.open.drain().map(|(_, event)| event).collect();
        open.sort_by_key(|event| event.process);
        open.into_iter().for_each(|invoke| self.add(invoke, None));
        self.keep_nearest();
        let in_order = |(invoke, _): &Operation| (invoke.time, invoke.process);
        self.concurrent.sort_by_key(in_order);
        self.writers.sort_by_key(in_order);
        WitnessContext {
            around: self.concurrent,
            writers: (self.writers.len() <= WRITERS_MAX).then_some(self.writers),
        }
    }
}

/// The value that an operation observed (`Some(None)` for an absent key); `None` if it observed nothing.
pub(crate) fn seen(operation: &Operation) -> Option<Option<String>> {
    let (invoke, end) = operation;
    let end = end.as_ref()?;
    match (invoke.f, end.kind, &end.value, &invoke.value) {
        (Function::Read, EventKind::Ok, Value::Absent, _) => Some(None),
        (Function::Read, EventKind::Ok, Value::One(value), _) => Some(Some(value.clone())),
        // A successful compare-and-swap saw the expected value.
        (Function::Cas, EventKind::Ok, _, Value::Pair(expected, _)) => Some(expected.clone()),
        // A failed compare-and-swap reports the value that it saw.
        (Function::Cas, EventKind::Fail, Value::Pair(actual, _), _)
            if end.error.as_deref().is_none_or(|error| error == MISMATCH) =>
        {
            Some(actual.clone())
        }
        _ => None,
    }
}

/// The value that an operation writes (`Some(None)` for a delete); `None` if it writes nothing.
pub(crate) fn written(invoke: &Event) -> Option<Option<String>> {
    match (invoke.f, &invoke.value) {
        (Function::Write, Value::One(value)) => Some(Some(value.clone())),
        (Function::Cas, Value::Pair(_, new)) => Some(new.clone()),
        (Function::Delete, _) => Some(None),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use record::{Check, CheckStatus, Function, Outcome, Value};

    fn event(process: u64, kind: EventKind, key: &str, time: Nanos) -> Event {
        Event::bare(process, kind, Function::Read, key.into(), Value::Absent, time)
    }

    #[test]
    fn operations_on_the_same_key_that_overlap_the_witness_are_kept() {
        use EventKind::{Invoke, Ok};
        let witness = Witness {
            key: "a".into(),
            sentence: "It broke.".into(),
            operations: vec![(event(1, Invoke, "a", 100), Some(event(1, Ok, "a", 200)))],
        };
        let verdict = Verdict {
            outcome: Outcome::Violation,
            reason: String::new(),
            checks: vec![Check {
                witness: Some(witness),
                ..Check::new("linearizable", CheckStatus::Violation, String::new())
            }],
        };
        let mut collector = Collector::of(Some(&verdict));
        for event in [
            event(2, Invoke, "a", 10),
            event(2, Ok, "a", 50),
            event(3, Invoke, "a", 60),
            event(1, Invoke, "a", 100),
            event(4, Invoke, "b", 110),
            event(4, Ok, "b", 120),
            event(3, Ok, "a", 130),
            event(5, Invoke, "a", 150),
            event(1, Ok, "a", 200),
            event(6, Invoke, "a", 201),
            event(6, Ok, "a", 300),
        ] {
            collector.event(&event);
        }
        let found = collector.finish();
        let processes: Vec<u64> = found[0].around.iter().map(|(invoke, _)| invoke.process).collect();
        assert_eq!(processes, [3, 5]);
        assert!(found[0].around[1].1.is_none());
    }

    #[test]
    fn a_failed_compare_and_swap_observed_the_current_value() {
        let cas = |kind, current: &str, error: Option<&str>| Event {
            f: Function::Cas,
            value: Value::Pair(Some(current.into()), Some("new".into())),
            error: error.map(str::to_owned),
            ..event(1, kind, "a", 0)
        };
        let observed = |error| {
            let invoke = cas(EventKind::Invoke, "expected", None);
            seen(&(invoke, Some(cas(EventKind::Fail, "current", error))))
        };
        assert_eq!(observed(Some(MISMATCH)), Some(Some("current".to_owned())));
        assert_eq!(observed(Some("no leader")), None);
    }

    #[test]
    fn possible_writers_of_an_observed_value_are_kept() {
        use EventKind::{Fail, Invoke, Ok};
        let with_value = |process, kind, f, value: &str, time| Event {
            f,
            value: Value::One(value.into()),
            ..event(process, kind, "a", time)
        };
        let own = (event(1, Invoke, "a", 100), Some(with_value(1, Ok, Function::Read, "x", 200)));
        let mut context =
            ContextBuilder::of(&Witness { key: "a".into(), sentence: String::new(), operations: vec![own] });
        let write = |process, value, time| with_value(process, Invoke, Function::Write, value, time);
        for event in [
            write(2, "x", 1),
            with_value(2, Ok, Function::Write, "x", 2),
            write(3, "y", 3),
            with_value(3, Ok, Function::Write, "y", 4),
            write(4, "x", 5),
            with_value(4, Fail, Function::Write, "x", 6),
            write(5, "x", 7),
        ] {
            context.event(&event);
        }
        let writers = context.finish().writers.unwrap_or_default();
        let processes: Vec<u64> = writers.iter().map(|(invoke, _)| invoke.process).collect();
        assert_eq!(processes, [2, 5]);
    }
}
