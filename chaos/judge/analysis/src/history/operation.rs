//! The operations of a history of registers, with what each one wrote and observed.

use checker::history::History;
use record::{Event, EventKind, Function, MISMATCH, Nanos, Value, Witness};

use crate::Period;
use crate::timeline::Span;

/// The first process ID for operations whose outcome is changed to unknown: each needs a process of its own.
pub(super) const FIRST_SPARE_PROCESS: u64 = 1 << 41;

/// Processes with this ID or a higher one read at the store's strongest consistency level.
pub const FIRST_STRONG_READER: u64 = 1 << 42;

/// The content of a key; `None` if it is absent.
pub(super) type Content<'a> = Option<&'a str>;

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Operation {
    /// The index of the operation in the recorded history.
    pub(super) number: usize,
    pub(super) invoke: Event,
    pub(super) end: Option<Event>,
}

impl Operation {
    /// All operations of `history`, in order of invocation.
    pub(super) fn all(history: &History) -> Vec<Operation> {
        let operations = (0..history.operations().len()).map(|number| {
            let (invoke, end) = history.both_ends(number);
            Operation { number, invoke, end }
        });
        operations.collect()
    }

    pub(super) fn key(&self) -> &str {
        &self.invoke.key
    }

    pub(super) fn outcome(&self) -> EventKind {
        self.end.as_ref().map_or(EventKind::Info, |end| end.kind)
    }

    pub(super) fn is_ok(&self) -> bool {
        self.outcome() == EventKind::Ok
    }

    pub(super) fn start(&self) -> Nanos {
        self.invoke.time
    }

    /// When the client stopped waiting.
    pub(super) fn finish(&self) -> Nanos {
        self.end.as_ref().map_or(Nanos::MAX, |end| end.time)
    }

    /// The latest time at which the operation can have taken effect.
    pub(super) fn latest(&self) -> Nanos {
        match self.outcome() {
            EventKind::Info => Nanos::MAX,
            _ => self.finish(),
        }
    }

    pub(super) fn index(&self) -> Option<u64> {
        self.end.as_ref()?.index
    }

    pub(super) fn node(&self) -> Option<&str> {
        self.end.as_ref()?.node.as_deref()
    }

    pub(super) fn period(&self) -> Period {
        self.span(None).period()
    }

    pub(super) fn span(&self, final_reads_from: Option<Nanos>) -> Span<'_> {
        Span {
            node: self.node(),
            key: Some(self.key()),
            from: self.start(),
            until: self.finish(),
            is_final: final_reads_from.is_some_and(|from| self.start() >= from),
        }
    }

    /// Whether the operation may have changed its key. In a store that `has_indexes`, a delete without one has only found it absent.
    pub(super) fn is_change(&self, has_indexes: bool) -> bool {
        let is_idle =
            self.invoke.f == Function::Delete && self.is_ok() && has_indexes && self.index().is_none();
        self.written().is_some() && !is_idle
    }

    /// The value that the operation was to write, whatever its outcome.
    pub(super) fn attempted(&self) -> Option<&str> {
        match &self.invoke.value {
            Value::One(value) | Value::Pair(_, Some(value)) => Some(value),
            _ => None,
        }
    }

    /// What the operation has written, or may have.
    pub(super) fn written(&self) -> Option<Content<'_>> {
        match (self.invoke.f, &self.invoke.value) {
            _ if self.outcome() == EventKind::Fail => None,
            (Function::Read, _) => None,
            (_, Value::One(value)) => Some(Some(value)),
            (_, Value::Pair(_, new)) => Some(new.as_deref()),
            _ => Some(None),
        }
    }

    pub(super) fn is_acknowledged_write(&self) -> bool {
        self.is_ok() && self.written().is_some()
    }

    /// What a compare-and-swap has replaced, or may have.
    pub(super) fn replaced(&self) -> Option<Content<'_>> {
        match &self.invoke.value {
            Value::Pair(expected, _) if self.outcome() != EventKind::Fail => Some(expected.as_deref()),
            _ => None,
        }
    }

    /// What a read has returned, or what a failed compare-and-swap has found.
    pub(super) fn read(&self) -> Option<Content<'_>> {
        let end = self.end.as_ref()?;
        match (end.f, end.kind, &end.value) {
            (Function::Read, EventKind::Ok, Value::One(value)) => Some(Some(value)),
            (Function::Read, EventKind::Ok, _) => Some(None),
            (Function::Cas, EventKind::Fail, Value::Pair(found, _)) if end.value != self.invoke.value => {
                Some(found.as_deref())
            }
            _ => None,
        }
    }

    /// Why the operation has failed, or has an unknown outcome.
    pub(super) fn error(&self) -> Option<&str> {
        self.end.as_ref()?.error.as_deref()
    }

    /// The expected value of a compare-and-swap that got a mismatch, if the store did not return the actual value.
    pub(super) fn missed(&self) -> Option<Content<'_>> {
        match (&self.invoke.value, &self.end.as_ref()?.value) {
            (Value::Pair(expected, _), Value::Absent) if self.error() == Some(MISMATCH) => {
                Some(expected.as_deref())
            }
            _ => None,
        }
    }

    /// This operation, with a compare-and-swap turned into a plain write.
    pub(super) fn unconditional(&self) -> Operation {
        let mut write = self.clone();
        if let Value::Pair(_, Some(new)) = &self.invoke.value {
            for event in [&mut write.invoke].into_iter().chain(&mut write.end) {
                (event.f, event.value) = (Function::Write, Value::One(new.clone()));
            }
        }
        write
    }
}

/// A history in which each operation has its number as its process, so that any of them may have an unknown outcome.
pub(super) fn history_of(operations: &[Operation]) -> History {
    let events = operations.iter().flat_map(|operation| {
        let events = [&operation.invoke].into_iter().chain(&operation.end);
        events.map(|event| Event { process: operation.number as u64, ..event.clone() })
    });
    History::new(&events.collect::<Vec<_>>()).expect("each process has one operation of a valid history")
}

/// A proof that consists of these operations, as they are in the `recorded` history.
pub(super) fn witness(
    recorded: &[Operation],
    sentence: String,
    numbers: impl IntoIterator<Item = usize>,
) -> Witness {
    let operations: Vec<&Operation> = numbers.into_iter().map(|number| &recorded[number]).collect();
    Witness {
        key: operations.first().map_or("", |first| first.key()).to_owned(),
        sentence,
        operations: operations.iter().map(|one| (one.invoke.clone(), one.end.clone())).collect(),
    }
}
