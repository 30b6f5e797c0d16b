//! The anomalies that need no graph: one pass over the longest lists, and one over the transactions.

use std::collections::BTreeMap;

use hashbrown::HashMap;
use record::EventKind;
use record::transaction::Phenomenon;

use super::versions::Versions;
use crate::history::transactions::{Action, History, NONE, Step, Symbol};

/// The anomalies without a cycle.
pub(super) struct Anomalies {
    /// The first case of each kind, and the number of transactions that show it.
    pub(super) found: BTreeMap<Phenomenon, (Case, u64)>,
    /// For each version, the first transaction that read it and then wrote the key, or [`NONE`].
    pub(super) updaters: Vec<u32>,
}

/// A read that shows an anomaly.
#[derive(Debug, Clone, Copy)]
pub(super) struct Case {
    pub(super) reader: u32,
    /// The index of the read among the steps of its transaction.
    pub(super) step: usize,
    /// The element or value that is wrong, or for a lost update the other transaction; otherwise [`NONE`].
    pub(super) culprit: u32,
}

/// The first wrong element of each kind in a list, with its position.
type Flaws = Vec<(Phenomenon, usize)>;

impl Anomalies {
    pub(super) fn of(versions: &Versions<'_>) -> Anomalies {
        let history = versions.history;
        let mut search = Search {
            history,
            versions,
            anomalies: Anomalies { found: BTreeMap::new(), updaters: vec![NONE; versions.count()] },
            flawed: HashMap::new(),
            reader: NONE,
            noted: Vec::new(),
            written: Vec::new(),
        };
        for key in history.key_numbers() {
            let position = |element| Some(versions.made_by(key, element)? as usize - 1);
            let flaws = flaws(history, key, history.lists.longest(key), position);
            if !flaws.is_empty() {
                search.flawed.insert(key, flaws);
            }
        }
        let mut by_key = Vec::new();
        for reader in history.numbers().filter(|one| history.transaction(*one).is_acknowledged()) {
            search.reader = reader;
            search.noted.clear();
            by_key.clear();
            by_key.extend(history.steps_of(reader).iter().copied().enumerate());
            by_key.sort_unstable_by_key(|(index, step)| (step.key, *index));
            for steps in by_key.chunk_by(|(_, one), (_, other)| one.key == other.key) {
                search.steps_on_key(steps);
            }
        }
        search.anomalies
    }
}

struct Search<'a> {
    history: &'a History,
    versions: &'a Versions<'a>,
    anomalies: Anomalies,
    /// The flaws in the longest list of each key that has any.
    flawed: HashMap<u32, Flaws>,
    /// The current transaction, and the anomalies that it has shown.
    reader: u32,
    noted: Vec<Phenomenon>,
    /// What the current transaction has written to the current key since it last read it.
    written: Vec<Symbol>,
}

impl Search<'_> {
    fn note(&mut self, phenomenon: Phenomenon, step: usize, culprit: u32) {
        if self.noted.contains(&phenomenon) {
            return;
        }
        self.noted.push(phenomenon);
        let reader = self.reader;
        let case = Case { reader, step, culprit };
        self.anomalies.found.entry(phenomenon).or_insert((case, 0)).1 += 1;
    }

    /// Examines the steps of the current transaction on one key, each with its index.
    fn steps_on_key(&mut self, steps: &[(usize, Step)]) {
        self.written.clear();
        let mut earlier = None;
        for (index, step) in steps {
            self.written.extend(step.written());
            let Some(result) = self.history.result(step) else {
                continue;
            };
            self.result(*index, step, result);
            if !self.is_consistent(earlier, result) {
                self.note(Phenomenon::Internal, *index, NONE);
            }
            earlier = Some(result);
            self.written.clear();
        }
        if steps.len() > 1 {
            self.future_reads(steps);
            self.lost_update(steps);
        }
    }

    /// Examines the result of a read by itself.
    fn result(&mut self, index: usize, step: &Step, result: &[Symbol]) {
        let (history, key) = (self.history, step.key);
        let flaws = match step.action {
            Action::ReadPrefix(_) if self.flawed.is_empty() => Flaws::new(),
            Action::ReadPrefix(_) => self.flawed.get(&key).cloned().unwrap_or_default(),
            Action::ReadValue(_) => flaws(history, key, result, |_| Some(0)),
            _ => {
                self.note(Phenomenon::IncompatibleOrder, index, NONE);
                let positions: HashMap<Symbol, usize> =
                    result.iter().enumerate().rev().map(|(at, one)| (*one, at)).collect();
                flaws(history, key, result, |element| positions.get(&element).copied())
            }
        };
        for (phenomenon, at) in flaws.into_iter().filter(|(_, at)| *at < result.len()) {
            self.note(phenomenon, index, result[at]);
        }
        let last = match step.action {
            Action::ReadPrefix(length) => self.versions.write(key, length),
            _ => (result.last())
                .and_then(|last| history.find_write(key, *last))
                .map(|write| history.write(write)),
        };
        if let Some(write) = last.filter(|write| write.is_intermediate && write.transaction != self.reader) {
            self.note(Phenomenon::IntermediateRead, index, write.value);
        }
    }

    /// Whether a result follows from the `earlier` read of the key by the same transaction, and what that has written since.
    fn is_consistent(&self, earlier: Option<&[Symbol]>, result: &[Symbol]) -> bool {
        let before = match self.written.last() {
            Some(last) if self.history.has_registers => return result == [*last],
            _ => result.strip_suffix(&self.written[..]),
        };
        before.is_some_and(|before| earlier.is_none_or(|earlier| earlier == before))
    }

    fn future_reads(&mut self, steps: &[(usize, Step)]) {
        // What a read must not return: the versions of the later writes, and for lists all versions from the first of them on.
        let mut later: BTreeMap<u32, Symbol> = BTreeMap::new();
        let first_read = steps.iter().position(|(_, step)| step.written().is_none());
        for (index, step) in steps[first_read.unwrap_or(steps.len())..].iter().rev() {
            if let Some(value) = step.written() {
                later.extend(self.versions.made_by(step.key, value).map(|version| (version, value)));
            } else if let Some(read) = self.versions.read_by(step) {
                let from = if self.history.has_registers { read } else { 0 };
                if let Some((_, value)) = later.range(from..=read).next() {
                    self.note(Phenomenon::FutureRead, *index, *value);
                }
            }
        }
    }

    fn lost_update(&mut self, steps: &[(usize, Step)]) {
        let (index, first) = &steps[0];
        let Some(version) = self.versions.read_by(first) else {
            return;
        };
        if steps.iter().any(|(_, step)| step.written().is_some()) {
            let updater = &mut self.anomalies.updaters[self.versions.id(first.key, version) as usize];
            match *updater {
                NONE => *updater = self.reader,
                other => self.note(Phenomenon::LostUpdate, *index, other),
            }
        }
    }
}

/// The flaws in the result of a read. `position` finds the first place of an element in it.
fn flaws(history: &History, key: u32, list: &[Symbol], position: impl Fn(Symbol) -> Option<usize>) -> Flaws {
    let mut flaws = Flaws::new();
    for (at, element) in list.iter().enumerate() {
        let is_before = |element| position(element).is_some_and(|position| position < at);
        let flaw = match history.find_write(key, *element).map(|write| history.write(write)) {
            None => Phenomenon::GarbageRead,
            Some(_) if is_before(*element) => Phenomenon::DuplicateElements,
            Some(write) if history.transaction(write.transaction).outcome == EventKind::Fail => {
                Phenomenon::AbortedRead
            }
            Some(write) if !history.has_registers && write.previous != NONE && !is_before(write.previous) => {
                Phenomenon::ReorderedAppends
            }
            Some(_) => continue,
        };
        if flaws.iter().all(|(other, _)| *other != flaw) {
            flaws.push((flaw, at));
        }
    }
    flaws
}
