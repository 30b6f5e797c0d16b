//! Makes proofs: picks their transactions from the history, and says in plain words what is wrong.

mod cases;
mod cycles;
mod premises;

use hashbrown::HashMap;
use record::Nanos;
use record::transaction::{
    self, Edge, EdgeKind, Isolation, Phenomenon, Proof, ProofStep, ProofTransaction, Schema,
};

pub(super) use cases::{of_case, of_lost_append};
pub(super) use cycles::{join_chains, normalize, of_cycle};

use crate::history::transactions::{Action, History, NEVER, NONE, Step, Symbol};
use crate::witness::{display_value, seconds};

/// A step: its transaction, and its index among the steps of that.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) transaction: u32,
    pub(super) step: usize,
}

/// A proof in the making. Transactions are numbered in the order in which they are first named.
pub(super) struct Draft<'a> {
    history: &'a History,
    proof: Proof,
    members: HashMap<u32, usize>,
}

impl<'a> Draft<'a> {
    pub(super) fn new(history: &'a History, phenomenon: Phenomenon) -> Draft<'a> {
        Draft {
            history,
            proof: Proof {
                schema: Schema,
                phenomenon,
                broken: None,
                holds: None,
                cases: 1,
                has_clock: history.has_clock,
                transactions: Vec::new(),
                edges: Vec::new(),
                conclusion: String::new(),
            },
            members: HashMap::new(),
        }
    }

    pub(super) fn conclude(mut self, conclusion: String) -> Draft<'a> {
        self.proof.conclusion = conclusion;
        self
    }

    pub(super) fn finish(self, broken: Option<Isolation>, cases: u64) -> Proof {
        Proof { broken, cases, ..self.proof }
    }

    /// The name of a transaction, such as `T2`. Adds it to the proof if it is new.
    pub(super) fn name(&mut self, transaction: u32) -> String {
        format!("T{}", self.member(transaction) + 1)
    }

    /// What a step wrote or read. Marks the step as involved.
    pub(super) fn value(&mut self, place: Place) -> String {
        let member = self.member(place.transaction);
        let step = &mut self.proof.transactions[member].steps[place.step];
        step.is_involved = true;
        let values = step.values.iter().map(|value| display_value(Some(value))).collect();
        ProofStep { values, ..step.clone() }.value_text()
    }

    /// `T1 read key 7 as [1 2]` or `T1 appended 3 to key 7`. Marks the step as involved.
    pub(super) fn did(&mut self, place: Place) -> String {
        let (name, value, key) = (self.name(place.transaction), self.value(place), self.key(place));
        match self.step(place).action {
            Action::Write(_) => format!("{name} {} {value} to key {key}", self.wrote()),
            _ => format!("{name} read key {key} as {value}"),
        }
    }

    /// Adds a dependency between two steps.
    pub(super) fn depend(&mut self, kind: EdgeKind, from: Place, to: Place, clause: String) {
        let edge = Edge {
            from: self.member(from.transaction),
            to: self.member(to.transaction),
            kind,
            key: Some(self.history.key_name(self.step(from).key)),
            steps: Some((from.step, to.step)),
            clause,
        };
        self.proof.edges.push(edge);
    }

    /// Adds the edge from an acknowledged transaction to one that began later.
    pub(super) fn follow_in_time(&mut self, from: u32, to: u32) {
        let (earlier, later) = (self.history.transaction(from), self.history.transaction(to));
        let (one, other) = (self.name(from), self.name(to));
        let mut clause =
            format!("{one} was acknowledged at {}, before {other} began", self.time(earlier.end));
        if later.has_invocation {
            clause += &format!(" at {}", self.time(later.start));
        }
        self.follow(EdgeKind::Realtime, from, to, clause);
    }

    fn follow(&mut self, kind: EdgeKind, from: u32, to: u32, clause: String) {
        let edge =
            Edge { from: self.member(from), to: self.member(to), kind, key: None, steps: None, clause };
        self.proof.edges.push(edge);
    }

    fn step(&self, place: Place) -> &'a Step {
        &self.history.steps_of(place.transaction)[place.step]
    }

    fn key(&self, place: Place) -> String {
        self.symbol(self.history.keys[self.step(place).key as usize])
    }

    fn symbol(&self, symbol: Symbol) -> String {
        display_value(Some(&self.history.name(symbol)))
    }

    fn time(&self, time: Nanos) -> String {
        if self.history.has_clock { seconds(time) } else { format!("event {time}") }
    }

    fn wrote(&self) -> &'static str {
        if self.history.has_registers { "wrote" } else { "appended" }
    }

    fn member(&mut self, number: u32) -> usize {
        *self.members.entry(number).or_insert_with(|| {
            self.proof.transactions.push(copy(self.history, number));
            self.proof.transactions.len() - 1
        })
    }
}

/// The step that wrote a value to a key.
pub(super) fn place_of_write(history: &History, key: u32, value: Symbol) -> Option<Place> {
    let transaction = history.write(history.find_write(key, value)?).transaction;
    let action = Action::Write(value);
    find_step(history, transaction, |step| *step == Step { key, action })
}

/// The first step of a transaction for which `is_wanted` holds.
pub(super) fn find_step(
    history: &History,
    transaction: u32,
    is_wanted: impl Fn(&Step) -> bool,
) -> Option<Place> {
    let step = history.steps_of(transaction).iter().position(is_wanted)?;
    Some(Place { transaction, step })
}

fn copy(history: &History, number: u32) -> ProofTransaction {
    let transaction = history.transaction(number);
    let name = |symbol| (symbol != NONE).then(|| history.symbols.characters(symbol));
    let steps = history.steps_of(number).iter().map(|step| {
        let action = match (step.action, history.has_registers) {
            (Action::Write(_), false) => transaction::Action::Append,
            (Action::Write(_), true) => transaction::Action::Write,
            (Action::ReadUnknown, _) => transaction::Action::ReadUnknown,
            (_, false) => transaction::Action::ReadList,
            (_, true) => transaction::Action::ReadRegister,
        };
        let read = history.result(step).unwrap_or_default().iter().copied();
        let initial = history.initial.clone().filter(|_| step.action == Action::ReadPrefix(0));
        ProofStep {
            action,
            key: history.key_name(step.key),
            values: read.chain(step.written()).map(|value| history.name(value)).chain(initial).collect(),
            is_involved: false,
        }
    });
    ProofTransaction {
        process: name(transaction.process),
        node: name(transaction.node),
        line: transaction.line.into(),
        index: (transaction.index != NONE).then_some(transaction.index.into()),
        outcome: transaction.outcome,
        start: transaction.has_invocation.then_some(transaction.start),
        end: (transaction.end != NEVER).then_some(transaction.end),
        steps: steps.collect(),
    }
}
