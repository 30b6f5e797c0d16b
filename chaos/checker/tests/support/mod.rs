//! A simulated linearizable store, and the history that its clients record.

use std::cmp::Reverse;
use std::collections::{BinaryHeap, HashMap};

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::{Event, EventKind, Function, Value};

/// The parameters of a simulation.
#[derive(Clone, Copy)]
pub(crate) struct Simulation {
    pub operations: usize,
    pub clients: usize,
    pub keys: usize,
    /// The fraction of operations of unknown outcome.
    pub unknown: f64,
    /// The fraction of operations that fail without taking effect.
    pub failed: f64,
    pub deletes: bool,
    pub swaps: bool,
}

impl Default for Simulation {
    fn default() -> Self {
        Self {
            operations: 400,
            clients: 6,
            keys: 3,
            unknown: 0.05,
            failed: 0.05,
            deletes: false,
            swaps: true,
        }
    }
}

/// A history, and the time from which its reads return the final values.
#[derive(Clone)]
pub(crate) struct Simulated {
    pub events: Vec<Event>,
    pub final_reads_from: u64,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Step {
    /// A client invokes its next operation.
    Begin { client: usize },
    /// An operation takes effect, possibly after its client has given up.
    Effect { number: usize },
    /// The client receives the response, or gives up.
    End { number: usize, client: usize },
}

struct RunningOperation {
    event: Event,
    kind: EventKind,
    answer: Value,
    index: u64,
}

struct Store {
    values: HashMap<String, (Option<String>, u64)>,
    index: u64,
}

impl Store {
    fn apply(&mut self, operation: &mut RunningOperation) {
        self.index += 1;
        let next = self.index;
        let slot = self.values.entry(operation.event.key.clone()).or_insert((None, 0));
        let fresh = match (operation.event.f, &operation.event.value) {
            (Function::Read, _) => {
                operation.answer = slot.0.clone().map_or(Value::Absent, Value::One);
                operation.index = slot.1;
                return;
            }
            (Function::Cas, Value::Pair(expected, new)) if *expected != slot.0 => {
                operation.answer = Value::Pair(slot.0.clone(), new.clone());
                operation.index = slot.1;
                // A client that receives the response sees the mismatch.
                if operation.kind == EventKind::Ok {
                    operation.kind = EventKind::Fail;
                }
                return;
            }
            (Function::Cas, Value::Pair(_, new)) => new.clone(),
            (Function::Write, Value::One(new)) => Some(new.clone()),
            _ => None,
        };
        *slot = (fresh, next);
        operation.index = next;
    }
}

/// Runs a simulation.
pub(crate) fn simulate(simulation: Simulation, seed: u64) -> Simulated {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut store = Store { values: HashMap::new(), index: 0 };
    let mut steps = BinaryHeap::new();
    let mut running: Vec<RunningOperation> = Vec::with_capacity(simulation.operations);
    let mut events = Vec::with_capacity(simulation.operations * 2);
    let mut process: Vec<u64> = (0..simulation.clients as u64).collect();
    let mut next_process = simulation.clients as u64;
    for client in 0..simulation.clients {
        steps.push(Reverse((rng.random_range(0..1_000_000u64), Step::Begin { client })));
    }
    let mut last = 0;
    while let Some(Reverse((time, step))) = steps.pop() {
        last = time;
        match step {
            Step::Begin { client } if running.len() < simulation.operations => {
                let number = running.len();
                let operation = draw(&mut rng, simulation, &store, process[client], number, time);
                let effect = time + rng.random_range(1..1_000_000);
                let end = effect + rng.random_range(1..1_000_000);
                match operation.kind {
                    EventKind::Fail => {}
                    // Half the operations of unknown outcome never take effect, and many others do so long after the client gave up.
                    EventKind::Info if rng.random_bool(0.5) => {}
                    EventKind::Info => {
                        let late = time + rng.random_range(1..20_000_000);
                        steps.push(Reverse((late, Step::Effect { number })));
                    }
                    _ => steps.push(Reverse((effect, Step::Effect { number }))),
                }
                events.push(operation.event.clone());
                running.push(operation);
                steps.push(Reverse((end, Step::End { number, client })));
            }
            Step::Begin { .. } => {}
            Step::Effect { number } => store.apply(&mut running[number]),
            Step::End { number, client } => {
                events.push(ended(&running[number], time));
                if running[number].kind == EventKind::Info {
                    process[client] = next_process;
                    next_process += 1;
                }
                steps.push(Reverse((time + rng.random_range(1..500_000), Step::Begin { client })));
            }
        }
    }
    let final_reads_from = last + 1;
    for key in 0..simulation.keys {
        let event = begin(next_process, Function::Read, format!("k{key}"), Value::Absent, final_reads_from);
        let mut read = RunningOperation { event, kind: EventKind::Ok, answer: Value::Absent, index: 0 };
        store.apply(&mut read);
        events.push(read.event.clone());
        events.push(ended(&read, final_reads_from + 1000));
        next_process += 1;
    }
    Simulated { events, final_reads_from }
}

fn draw(
    rng: &mut ChaCha8Rng,
    simulation: Simulation,
    store: &Store,
    process: u64,
    number: usize,
    time: u64,
) -> RunningOperation {
    let key = format!("k{}", rng.random_range(0..simulation.keys));
    let fresh = format!("v{number}");
    let (f, value) = match rng.random_range(0..100) {
        0..45 => (Function::Read, Value::Absent),
        45..55 if simulation.deletes => (Function::Delete, Value::Absent),
        drawn if drawn < 80 || !simulation.swaps => (Function::Write, Value::One(fresh)),
        _ => {
            let current = store.values.get(&key).and_then(|slot| slot.0.clone());
            (Function::Cas, Value::Pair(current, Some(fresh)))
        }
    };
    let kind = match rng.random_range(0.0..1.0) {
        draw if draw < simulation.failed => EventKind::Fail,
        draw if draw < simulation.failed + simulation.unknown => EventKind::Info,
        _ => EventKind::Ok,
    };
    let answer = value.clone();
    RunningOperation { event: begin(process, f, key, value, time), kind, answer, index: 0 }
}

fn begin(process: u64, f: Function, key: String, value: Value, time: u64) -> Event {
    let kind = EventKind::Invoke;
    Event::bare(process, kind, f, key, value, time)
}

fn ended(operation: &RunningOperation, time: u64) -> Event {
    let mut event = operation.event.clone();
    (event.kind, event.time) = (operation.kind, time);
    if operation.index > 0 || operation.kind == EventKind::Ok {
        if operation.kind != EventKind::Info {
            event.value = operation.answer.clone();
            event.index = Some(operation.index);
        }
        event.node = Some(String::from("n1"));
    }
    event
}
