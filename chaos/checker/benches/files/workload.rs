//! The events of clients of a linearizable store, one by one, so that a long history needs no memory.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::{EventKind, Function};

/// What the clients do.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Workload {
    /// As in a run: 32 clients on 16 keys, 50 % writes of unique values, 40 % reads and 10 % compare-and-swaps, with Raft indexes.
    Run,
    /// Jepsen's independent registers: five groups of ten clients, each on one key for 200 operations. Half of a group read, the others
    /// write or swap values from 0 to 4.
    Registers,
    /// Jepsen's independent sets: five groups of ten clients, each adds 10,000 unique numbers to a key and then reads it.
    Sets,
    /// Independent counters: five groups of five clients, each on one key for 200 operations, half of them reads.
    Counters,
    /// Independent lists: five groups of five clients, each on one key for 50 operations. Half append a unique number, half read the list.
    Lists,
}

/// The fraction of changes that time out. Half of these take effect.
const UNKNOWN: f64 = 0.01;

#[derive(Debug, Clone)]
pub(crate) enum Value {
    Nil,
    One(u64),
    Pair(Option<u64>, u64),
    Set(Vec<u64>),
    List(Vec<u64>),
}

#[derive(Debug, Clone)]
pub(crate) struct Event {
    pub(crate) process: usize,
    pub(crate) kind: EventKind,
    pub(crate) f: Function,
    pub(crate) key: usize,
    pub(crate) value: Value,
    /// What a failed compare-and-swap found.
    pub(crate) found: Option<u64>,
    pub(crate) time: u64,
    /// The Raft index of the last change of the key.
    pub(crate) index: Option<u64>,
}

enum Client {
    Idle { process: usize },
    Invoked(Event),
    Answered(Event),
}

#[derive(Default)]
struct Key {
    value: Option<u64>,
    elements: Vec<u64>,
    index: u64,
    invoked: u64,
}

struct Simulation {
    workload: Workload,
    rng: ChaCha8Rng,
    clients: Vec<Client>,
    keys: Vec<Key>,
    /// The current key of each group of clients.
    groups: Vec<usize>,
    invoked: u64,
    completed: u64,
    operations: u64,
    index: u64,
    time: u64,
}

impl Workload {
    pub(crate) const ALL: [Workload; 5] =
        [Self::Run, Self::Registers, Self::Sets, Self::Counters, Self::Lists];

    pub(crate) fn name(self) -> String {
        format!("{self:?}").to_lowercase()
    }

    /// The invocations and completions of this many operations. They are the same each time.
    pub(crate) fn events(self, operations: u64) -> impl Iterator<Item = Event> {
        let (clients, keys) = match self {
            Self::Run => (32, 16),
            Self::Registers | Self::Sets => (50, 5),
            Self::Counters | Self::Lists => (25, 5),
        };
        Simulation {
            workload: self,
            rng: ChaCha8Rng::seed_from_u64(1),
            clients: (0..clients).map(|process| Client::Idle { process }).collect(),
            keys: (0..keys).map(|_| Key::default()).collect(),
            groups: (0..keys).collect(),
            invoked: 0,
            completed: 0,
            operations,
            index: 0,
            time: 0,
        }
    }
}

impl Iterator for Simulation {
    type Item = Event;

    fn next(&mut self) -> Option<Event> {
        while self.completed < self.operations {
            self.time += self.rng.random_range(1..20_000);
            let (client, time) = (self.rng.random_range(0..self.clients.len()), self.time);
            match std::mem::replace(&mut self.clients[client], Client::Idle { process: 0 }) {
                Client::Idle { process } if self.invoked < self.operations => {
                    let event = self.invoke(client, process);
                    self.clients[client] = Client::Invoked(event.clone());
                    return Some(event);
                }
                Client::Idle { .. } => {}
                Client::Invoked(event) => self.clients[client] = Client::Answered(self.answer(event)),
                Client::Answered(event) => {
                    let process = match event.kind {
                        EventKind::Info => event.process + self.clients.len(),
                        _ => event.process,
                    };
                    self.clients[client] = Client::Idle { process };
                    self.completed += 1;
                    return Some(Event { time, ..event });
                }
            }
        }
        None
    }
}

impl Simulation {
    fn invoke(&mut self, client: usize, process: usize) -> Event {
        let (group, member) = (client % self.groups.len(), client / self.groups.len());
        let key = match self.workload {
            Workload::Run => self.rng.random_range(0..self.keys.len()),
            _ => self.groups[group],
        };
        self.invoked += 1;
        self.keys[key].invoked += 1;
        let is_last = match self.workload {
            Workload::Run => false,
            Workload::Registers | Workload::Counters => self.keys[key].invoked == 200,
            Workload::Lists => self.keys[key].invoked == 50,
            Workload::Sets => self.keys[key].invoked > 10_000,
        };
        if is_last {
            self.groups[group] = self.keys.len();
            self.keys.push(Key::default());
        }
        let [one, other] = [(); 2].map(|()| self.rng.random_range(0..5));
        let (f, value) = match (self.workload, self.rng.random_range(0..100)) {
            (Workload::Run, 0..50) => (Function::Write, Value::One(self.invoked)),
            (Workload::Run, 50..60) => (Function::Cas, Value::Pair(self.keys[key].value, self.invoked)),
            (Workload::Registers, 0..33) if member >= 5 => (Function::Write, Value::One(one)),
            (Workload::Registers, _) if member >= 5 => (Function::Cas, Value::Pair(Some(one), other)),
            (Workload::Sets, _) if !is_last => (Function::Add, Value::One(self.invoked)),
            (Workload::Counters, 0..50) => (Function::Add, Value::One(one + 1)),
            (Workload::Lists, 0..50) => (Function::Append, Value::One(self.invoked)),
            _ => (Function::Read, Value::Nil),
        };
        Event { process, kind: EventKind::Invoke, f, key, value, found: None, time: self.time, index: None }
    }

    fn answer(&mut self, mut event: Event) -> Event {
        if event.f != Function::Read && self.rng.random_bool(UNKNOWN) {
            if self.rng.random_bool(0.5) {
                self.apply(&mut event.clone());
            }
            event.kind = EventKind::Info;
        } else {
            self.apply(&mut event);
            event.index = Some(self.keys[event.key].index);
        }
        event
    }

    fn apply(&mut self, event: &mut Event) {
        let key = &mut self.keys[event.key];
        event.kind = EventKind::Ok;
        match (self.workload, &event.value) {
            (Workload::Sets | Workload::Lists, Value::One(element)) => key.elements.push(*element),
            (Workload::Sets, _) => event.value = Value::Set(key.elements.clone()),
            (Workload::Lists, _) => event.value = Value::List(key.elements.clone()),
            (Workload::Counters, Value::One(amount)) => key.value = Some(key.value.unwrap_or(0) + amount),
            (Workload::Counters, _) => event.value = Value::One(key.value.unwrap_or(0)),
            (_, Value::Pair(expected, _)) if *expected != key.value => {
                (event.kind, event.found) = (EventKind::Fail, key.value);
            }
            (_, Value::One(new) | Value::Pair(_, new)) => {
                self.index += 1;
                (key.value, key.index) = (Some(*new), self.index);
            }
            _ => event.value = key.value.map_or(Value::Nil, Value::One),
        }
    }
}
