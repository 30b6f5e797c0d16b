//! Tracks the keys and values that a run has seen, and builds the calls that depend on them.

use std::collections::HashMap;

use record::Operation;
use stores::call::Call;
use stores::outcome::Answer;
use stores::target::Target;

use crate::workload::{Inserts, Workload};

/// The keys that a run has inserted, and the last value that it has seen under each key.
#[derive(Debug)]
pub struct KnownKeys {
    pub(crate) inserts: Inserts,
    /// The last value seen, by key number. Empty if the mix has no compare-and-swap, because no other operation expects a value.
    seen: HashMap<u64, KnownValue>,
    has_cas: bool,
    /// Whether a compare-and-swap may expect no value.
    can_create: bool,
    /// Whether it may expect a value. Otherwise each one tries to create its key.
    can_swap: bool,
}

/// A value, and the Raft index at which it was read or written.
#[derive(Debug, Default)]
struct KnownValue {
    index: u64,
    value: Option<String>,
}

impl KnownKeys {
    /// Starts with the workload's records, with unknown values.
    pub fn new(workload: &Workload) -> KnownKeys {
        KnownKeys {
            inserts: Inserts::beyond(workload.key_count()),
            seen: HashMap::new(),
            has_cas: workload.config().mix.has(Operation::Cas),
            can_create: true,
            can_swap: true,
        }
    }

    /// Adapts the operations to `target`. If the store cannot create a key by compare-and-swap, a put replaces each such operation.
    pub(crate) fn for_target(self, target: &dyn Target) -> KnownKeys {
        KnownKeys { can_create: target.can_create(), can_swap: target.can_swap(), ..self }
    }

    /// The number of keys that inserts may have added to the records.
    pub fn inserted(&self) -> u64 {
        self.inserts.started()
    }

    /// The kind of operation `number`, and the number of its key.
    pub fn operation(&mut self, workload: &Workload, number: u64) -> (Operation, u64) {
        let planned = workload.operation(number, self.inserts.known());
        let key = match planned.key {
            Some(position) => self.inserts.key_at(position),
            None => self.inserts.start(),
        };
        (self.possible(planned.operation, key), key)
    }

    /// `operation`, or a put if it is a compare-and-swap that would have to create `key` in a store that cannot do so.
    pub(crate) fn possible(&self, operation: Operation, key: u64) -> Operation {
        let has_value = || self.seen.get(&key).is_some_and(|known| known.value.is_some());
        match operation {
            Operation::Cas if !self.can_create && !has_value() => Operation::Put,
            operation => operation,
        }
    }

    /// The call of operation `number` on a key. For a read-modify-write, returns the write; the read is a get.
    pub fn call(&self, workload: &Workload, operation: Operation, number: u64, key: u64) -> Call {
        let name = workload.key(key);
        let value = || {
            let mut value = String::new();
            workload.value_into(&mut value, number, &name);
            value
        };
        match operation {
            Operation::Get => Call::Get { key: name },
            Operation::Put | Operation::Insert | Operation::Rmw => Call::Put { value: value(), key: name },
            Operation::Cas => Call::Cas {
                expected: self.seen.get(&key).and_then(|known| known.value.clone()),
                value: value(),
                key: name,
            },
            Operation::Delete => Call::Delete { key: name },
            Operation::Scan => Call::Scan { start: name, limit: workload.scan_length(number) },
        }
    }

    /// Updates the last value of a key from the answer to a call, unless a newer one is known.
    pub fn update(&mut self, key: u64, call: Call, answer: Answer) {
        if !self.has_cas || !self.can_swap || answer.is_bare_mismatch() {
            return;
        }
        let known = self.seen.entry(key).or_default();
        let index = answer.index();
        if index < known.index {
            return;
        }
        let value = match (answer, call) {
            (Answer::Read { value, .. } | Answer::Mismatch { current: value, .. }, _) => value,
            (_, Call::Put { value, .. } | Call::Cas { value, .. }) => Some(value),
            (_, Call::Delete { .. }) => None,
            (_, Call::Get { .. } | Call::Scan { .. }) => return,
        };
        *known = KnownValue { index, value };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workload::{Mix, WorkloadConfig};

    #[test]
    fn without_swaps_each_one_tries_to_create_its_key() {
        let mix = Mix::new([(Operation::Cas, 1)]).unwrap();
        let workload = Workload::new(WorkloadConfig { mix, ..WorkloadConfig::default() }, 1).unwrap();
        let mut keys = KnownKeys { can_swap: false, ..KnownKeys::new(&workload) };
        keys.update(0, keys.call(&workload, Operation::Cas, 0, 0), Answer::Swapped { index: 0 });
        assert!(matches!(keys.call(&workload, Operation::Cas, 1, 0), Call::Cas { expected: None, .. }));
    }

    #[test]
    fn a_compare_and_swap_expects_the_newest_value() {
        let config =
            WorkloadConfig { mix: Mix::new([(Operation::Cas, 1)]).unwrap(), ..WorkloadConfig::default() };
        let workload = Workload::new(config, 1).unwrap();
        let mut keys = KnownKeys::new(&workload);
        let written = |number| workload.value(number, "k0").0;
        let newest = [None, Some(0), Some(0), Some(2)];
        for (number, (index, newest)) in (0..).zip([5, 4, 6, 7].into_iter().zip(newest)) {
            let call = keys.call(&workload, Operation::Cas, number, 0);
            let expected =
                Call::Cas { key: "k0".into(), expected: newest.map(written), value: written(number) };
            assert_eq!(call, expected);
            keys.update(0, call, Answer::Swapped { index });
        }
    }
}
