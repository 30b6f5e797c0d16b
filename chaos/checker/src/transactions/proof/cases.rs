//! The proofs of anomalies without a cycle.

use record::transaction::{EdgeKind, Isolation, Phenomenon, Proof};

use super::{Draft, Place, find_step, place_of_write};
use crate::history::transactions::{Action, History};
use crate::transactions::anomalies::Case;
use crate::transactions::versions::Versions;

pub(in crate::transactions) fn of_case<'a>(
    versions: &Versions<'a>,
    phenomenon: Phenomenon,
    case: Case,
) -> Draft<'a> {
    let mut draft = Draft::new(versions.history, phenomenon);
    let read = Place { transaction: case.reader, step: case.step };
    let conclusion = match phenomenon {
        Phenomenon::GarbageRead => Some(draft.garbage(read, case.culprit)),
        Phenomenon::IncompatibleOrder => draft.incompatible_order(read),
        Phenomenon::Internal => draft.internal(read),
        Phenomenon::LostUpdate => draft.lost_update(read, case.culprit),
        _ => draft.wrong_element(phenomenon, read, case.culprit),
    };
    draft.conclude(conclusion.expect("the steps that show an anomaly are in the history")).with_sources()
}

/// The proof for the first acknowledged append that no read returned, although one returned an append that began after it. It has only
/// that append and the last such read.
pub(in crate::transactions) fn of_lost_append(versions: &Versions<'_>) -> Option<Proof> {
    let history = versions.history;
    if history.has_registers {
        return None;
    }
    let start = |transaction: u32| history.transaction(transaction).start;
    // By key: the read of its longest list that began last.
    let mut last_reads: Vec<Option<Place>> = vec![None; history.keys.len()];
    for transaction in history.numbers() {
        for (step, read) in history.steps_of(transaction).iter().enumerate() {
            let last = &mut last_reads[read.key as usize];
            if read.action == Action::ReadPrefix(versions.ordered(read.key))
                && last.is_none_or(|last| start(last.transaction) < start(transaction))
            {
                *last = Some(Place { transaction, step });
            }
        }
    }
    let mut lost = Vec::new();
    for (key, read) in history.key_numbers().zip(last_reads) {
        let writes = (1..=versions.ordered(key)).filter_map(|version| versions.write(key, version));
        let Some((read, later)) = read.zip(writes.max_by_key(|write| start(write.transaction))) else {
            continue;
        };
        let appends = history.writes.of(key).iter().filter(|write| {
            let writer = history.transaction(write.transaction);
            writer.is_acknowledged()
                && writer.end < start(later.transaction).min(start(read.transaction))
                && versions.made_by(key, write.value).is_none()
        });
        lost.extend(appends.map(|write| (write, key, read, later.value)));
    }
    let (write, key, read, later) =
        *lost.iter().min_by_key(|(write, ..)| history.transaction(write.transaction).end)?;
    let append = place_of_write(history, key, write.value)?;
    let mut draft = Draft::new(history, Phenomenon::LostAppend);
    draft.follow_in_time(append.transaction, read.transaction);
    let clause = draft.missed(read, append);
    draft.depend(EdgeKind::Rw, read, append, clause);
    let conclusion = format!(
        "that list has {}, which was appended later, and no read has {}, so it is lost",
        draft.symbol(later),
        draft.value(append)
    );
    Some(draft.conclude(conclusion).finish(Some(Isolation::StrongReadCommitted), lost.len() as u64))
}

/// The steps of a transaction on the key of one of them, with their places.
fn on_same_key(history: &History, place: Place) -> impl DoubleEndedIterator<Item = (Place, Action)> {
    let steps = history.steps_of(place.transaction);
    let same = steps.iter().enumerate().filter(move |(_, step)| step.key == steps[place.step].key);
    same.map(move |(step, one)| (Place { step, ..place }, one.action))
}

fn is_write((_, action): &(Place, Action)) -> bool {
    matches!(action, Action::Write(_))
}

impl Draft<'_> {
    fn garbage(&mut self, read: Place, element: u32) -> String {
        let (did, element) = (self.did(read), self.symbol(element));
        format!("{did}, but no transaction {} {element} to that key", self.wrote())
    }

    /// An element that was written, but must not be in the result as it is.
    fn wrong_element(&mut self, phenomenon: Phenomenon, read: Place, element: u32) -> Option<String> {
        let (history, key) = (self.history, self.step(read).key);
        let write = place_of_write(history, key, element)?;
        let (writer, value, wrote) = (self.name(write.transaction), self.value(write), self.wrote());
        let did = self.did(read);
        let seen = if write.transaction == read.transaction {
            format!("{did}, with its own {value}; ")
        } else {
            let clause = self.read_from(write, read);
            self.depend(EdgeKind::Wr, write, read, clause);
            String::new()
        };
        Some(match phenomenon {
            Phenomenon::DuplicateElements => {
                format!("{seen}{value} was appended once, but is in the list twice")
            }
            Phenomenon::AbortedRead => format!("but {writer} failed, so nothing of it may be seen"),
            Phenomenon::FutureRead => format!("{did}, before it {wrote} {value} itself"),
            Phenomenon::IntermediateRead => {
                let (last, _) = on_same_key(history, write).rfind(is_write)?;
                format!("but {writer} then {wrote} {}, so that state was never committed", self.value(last))
            }
            _ => {
                let previous = history.write(history.find_write(key, element)?).previous;
                let previous = self.value(place_of_write(history, key, previous)?);
                format!(
                    "{seen}{writer} appended {previous} before {value}, but the list has no {previous} before {value}"
                )
            }
        })
    }

    fn incompatible_order(&mut self, read: Place) -> Option<String> {
        let (history, step) = (self.history, self.step(read));
        let (list, longest) = (history.result(step)?, history.lists.longest(step.key));
        let at = list.iter().zip(longest).position(|(one, other)| one != other)?;
        let readers = history.numbers().filter_map(|reader| {
            find_step(history, reader, |other| {
                other.key == step.key
                    && matches!(other.action, Action::ReadPrefix(length) if length as usize > at)
            })
        });
        let other = readers.min_by_key(|other| other.transaction.abs_diff(read.transaction))?;
        let (one, another) = (self.did(other), self.did(read));
        let (first, second) = (self.symbol(longest[at]), self.symbol(list[at]));
        Some(format!(
            "{one}, and {another}; element {} of the list is {first} in one and {second} in the other, although a list only grows",
            at + 1
        ))
    }

    fn internal(&mut self, read: Place) -> Option<String> {
        let before = on_same_key(self.history, read).filter(|(place, _)| place.step < read.step);
        let before: Vec<(Place, Action)> = before.collect();
        // The result follows from the last read and the appends since, or from the last step on a register.
        let first = if self.history.has_registers {
            before.len().checked_sub(1)?
        } else {
            before.iter().rposition(|step| !is_write(step)).unwrap_or(0)
        };
        let mut story = self.did(before.get(first)?.0);
        for (write, _) in &before[first + 1..] {
            story += &format!(", appended {}", self.value(*write));
        }
        let result = self.value(read);
        Some(format!("{story}, and then read that key as {result}, which does not follow from its own steps"))
    }

    fn lost_update(&mut self, read: Place, other: u32) -> Option<String> {
        let (history, key) = (self.history, self.step(read).key);
        let reads = [find_step(history, other, |step| step.key == key)?, read];
        for (read, others) in [(reads[0], reads[1]), (reads[1], reads[0])] {
            let (write, _) = on_same_key(history, others).find(is_write)?;
            let clause = self.missed(read, write);
            self.depend(EdgeKind::Rw, read, write, clause);
        }
        Some("so both changed the same state of the key, and neither saw the other".to_owned())
    }

    /// The clause of a wr edge.
    pub(super) fn read_from(&mut self, write: Place, read: Place) -> String {
        let (did, reader, result) = (self.did(write), self.name(read.transaction), self.value(read));
        if self.history.has_registers {
            format!("{did}, and {reader} read it")
        } else {
            format!("{did}, and {reader} read it in {result}")
        }
    }

    /// The clause of an rw edge.
    pub(in crate::transactions) fn missed(&mut self, read: Place, write: Place) -> String {
        let (did, writer, value) = (self.did(read), self.name(write.transaction), self.value(write));
        if self.history.has_registers {
            format!("{did}, which {writer} overwrote with {value}")
        } else {
            format!("{did}, without the {value} that {writer} appended")
        }
    }
}
