//! Descriptions of violations: a sentence, and the operations that prove it.

use record::{Nanos, Witness};

use super::proof::{INCOMPLETE, OPERATIONS_MAX, Ops, without_impossible_swaps};
use super::register::{ABSENT, Action, Op, Register};
use super::zones::{Contradiction, Zone};
use crate::history::{History, Operation};

/// Longer values are truncated in messages, but not in the operations of a witness.
const VALUE_CHARS_MAX: usize = 40;

/// A time in a message: `14.0 s`, or `event 12` if the history has no clock.
pub(super) fn display_time(history: &History, time: Nanos) -> String {
    if history.has_clock() { seconds(time) } else { format!("event {time}") }
}

/// `14.0 s`, to the microsecond, and to the nanosecond in the first millisecond.
pub(super) fn seconds(time: Nanos) -> String {
    let text = match time {
        ..1_000_000 => format!("0.{time:09}"),
        _ => format!("{}.{:06}", time / 1_000_000_000, time % 1_000_000_000 / 1000),
    };
    let cut = text.trim_end_matches('0');
    if cut.ends_with('.') { format!("{cut}0 s") } else { format!("{cut} s") }
}

/// A value in a message.
pub(super) fn display_value(value: Option<&str>) -> String {
    match value {
        None => String::from("absent"),
        Some(text @ ("" | "nil" | "null" | "absent")) => format!("\"{text}\""),
        Some(text) if text.chars().count() > VALUE_CHARS_MAX => {
            let start: String = text.chars().take(VALUE_CHARS_MAX).collect();
            format!("{start}…")
        }
        Some(text) => text.to_owned(),
    }
}

/// The result of a read in a message: a value, or all elements.
pub(super) fn display_result(history: &History, operation: &Operation) -> String {
    if !operation.is_list {
        return display_value(history.value(operation.result));
    }
    let elements: Vec<&str> = history.list(operation).collect();
    display_value(Some(&format!("[{}]", elements.join(" "))))
}

/// Describes the violations on one key.
pub(super) struct Explainer<'a> {
    pub(super) history: &'a History,
    pub(super) key: &'a str,
    /// The operations on the key; contradictions refer to them by number.
    pub(super) register: &'a Register,
}

impl<'a> Explainer<'a> {
    /// A contradiction that the exact checker found.
    pub(super) fn contradiction(&self, contradiction: &Contradiction) -> Witness {
        match contradiction {
            Contradiction::UnwrittenValue { seen_by } => self.unwritten(*seen_by),
            Contradiction::LostUpdate { swaps } => self.lost_update(*swaps),
            Contradiction::OutOfOrder { earlier, later } => self.out_of_order(*earlier, *later),
            Contradiction::Cycle { swaps } => self.cycle(swaps),
            Contradiction::Conflict { older, newer } => self.conflict(older, newer),
        }
    }

    /// A value that was never written, or only by an operation that failed.
    pub(super) fn unwritten(&self, seen_by: usize) -> Witness {
        let returned = self.returned(seen_by);
        let value = self.register.ops[seen_by].action.observed();
        let Some(failed) = value.and_then(|value| self.register.failed.get(&value)) else {
            return self.witness(format!("{returned}, a value that was never written"), &[seen_by]);
        };
        let operation = &self.history.operations()[*failed as usize];
        let when = operation.end().unwrap_or(operation.start);
        let sentence = format!(
            "{returned}, the value of a write that had failed at {}",
            display_time(self.history, when)
        );
        let mut witness = self.witness(sentence, &[seen_by]);
        witness.operations.insert(0, self.history.both_ends(*failed as usize));
        witness
    }

    /// A hint for a value that had not been written yet: the option that makes it the initial value, if the key had not changed before.
    pub(super) fn initial_value_hint(&self, seen_by: usize) -> String {
        let observer = &self.register.ops[seen_by];
        let is_write = |op: &Op| op.action.written().is_some();
        let had_changed = |op: &Op| is_write(op) && op.end < observer.start;
        let is_source = |op: &Op| {
            is_write(op) && op.action.written() == observer.action.observed() && op.start <= observer.end
        };
        let is_written = |value| self.register.ops.iter().any(|op| op.action.written() == Some(value));
        let is_failed_for_good = |value| self.register.failed.contains_key(&value) && !is_written(value);
        // The hint names options of `chaos check`, so it is only for histories from files.
        if self.history.format.is_none()
            || self.register.ops.iter().any(is_source)
            || observer.action.observed().is_some_and(is_failed_for_good)
            || self.register.ops.iter().any(had_changed)
        {
            return String::new();
        }
        match self.observed(seen_by) {
            None => String::new(),
            Some("") => String::from("; if keys are texts, which are initially empty, use --model text"),
            value => {
                let value = display_value(value);
                // A shell would remove the quotes of a text, and split a collection.
                let quote = if value.starts_with(['"', '[', '{', '#']) { "'" } else { "" };
                format!("; if it is the initial value, use --initial {quote}{value}{quote}")
            }
        }
    }

    /// The operation at which the search got stuck.
    pub(super) fn stuck(&self, number: usize) -> Witness {
        let ops = without_impossible_swaps(self.register);
        if let Some(seen_by) = Ops(&ops).first_without_source() {
            let sentence = format!(
                "{}, a value that was never written: no compare-and-swap to it can have succeeded before",
                self.returned(seen_by)
            );
            return self.of_operations(sentence, vec![seen_by]);
        }
        let op = &ops[number];
        let tells = |op: &Op| op.action.written().is_some() || matches!(op.action, Action::Mismatch(_));
        let latest_before = (0..ops.len())
            .filter(|other| tells(&ops[*other]) && ops[*other].end < op.start)
            .max_by_key(|other| ops[*other].end);
        let is_delete = |other: &Op| other.action == Action::Write(ABSENT) && other.start <= op.end;
        let delete = ops.iter().rposition(is_delete).filter(|_| op.action.observed() == Some(ABSENT));
        let source = Ops(&ops).source(number).or(delete);
        let usual: Vec<usize> = [source, latest_before, Some(number)].into_iter().flatten().collect();
        let proof = Ops(&ops).around(number, &usual);
        let although = latest_before
            .filter(|other| proof.as_ref().is_none_or(|proof| proof.contains(other)))
            .filter(|other| op.action.contradicts(self.register.ops[*other].action))
            .map(|other| format!(", although {}", self.had_completed(other)))
            .unwrap_or_default();
        let sentence = format!("{}{although}; no linearization allows that", self.returned(number));
        match proof {
            Some(proof) => self.of_operations(sentence, proof),
            None => self.of_operations(sentence + INCOMPLETE, usual),
        }
    }

    fn lost_update(&self, swaps: [usize; 2]) -> Witness {
        let [first, second] = swaps.map(|number| match self.ended(number) {
            None => format!("{} (observed later)", display_value(self.written(number))),
            Some(when) => format!("{} (acknowledged at {when})", display_value(self.written(number))),
        });
        let from = display_value(self.observed(swaps[0]));
        let sentence = format!("lost update: {from} was replaced twice, by {first} and by {second}");
        self.witness(sentence, &swaps)
    }

    /// `later` depends on `earlier`, but ended before `earlier` was invoked.
    fn out_of_order(&self, earlier: usize, later: usize) -> Witness {
        let sentence = match self.register.ops[earlier].action {
            Action::Read(_) => {
                let old = display_value(self.observed(earlier));
                format!(
                    "{} although {}, which replaced {old}",
                    self.returned(earlier),
                    self.had_completed(later)
                )
            }
            Action::Write(_) | Action::Swap(..) | Action::Mismatch(_) => {
                format!("{} although {}", self.had_completed(later), self.only_began(earlier))
            }
        };
        // The compare-and-swap between the two, if there is only one.
        let value = self.register.ops[earlier].action.observed();
        let replaces = |number: &usize| match self.register.ops[*number].action {
            Action::Swap(from, _) => Some(from) == value,
            _ => false,
        };
        let mut links = (0..self.register.ops.len()).filter(replaces);
        let link = links.next().filter(|_| links.next().is_none());
        let numbers: Vec<usize> = [Some(later), Some(earlier), link].into_iter().flatten().collect();
        self.witness(sentence, &numbers)
    }

    fn cycle(&self, swaps: &[usize]) -> Witness {
        let steps: Vec<String> = swaps.iter().map(|number| display_value(self.observed(*number))).collect();
        let sentence = format!(
            "compare-and-swaps form a cycle ({} → {}), but none of these values was written otherwise",
            steps.join(" → "),
            steps[0]
        );
        self.witness(sentence, swaps)
    }

    fn conflict(&self, older: &Zone, newer: &Zone) -> Witness {
        let [first_to_end, last_to_start]: [fn(&Zone) -> Option<usize>; 2] = [
            |zone| zone.first_to_end.map(|number| number as usize),
            |zone| zone.last_to_start.map(|number| number as usize),
        ];
        let late = last_to_start(older).expect("an initial value without reads conflicts with nothing");
        let acknowledged = first_to_end(newer).expect("the initial value is never the newer one");
        // Of a chain of compare-and-swaps, begin just before the one that went wrong.
        let (ops, end_of) = (self.ops(), |number: usize| self.register.ops[number].end);
        let first = first_to_end(older);
        let began = last_to_start(newer)
            .map(|began| first.map_or(began, |first| ops.first_change_after(end_of(first), began)));
        let first = first.zip(began).map(|(first, began)| {
            let is_swap = |number: &usize| matches!(self.register.ops[*number].action, Action::Swap(..));
            let mut swaps = ops.ancestry(late).skip(1).filter(is_swap);
            swaps.find(|swap| end_of(*swap) < self.register.ops[began].start).unwrap_or(first)
        });
        let mut sentence = format!("{} although {}", self.returned(late), self.had_completed(acknowledged));
        if let (Some(first), Some(began)) = (first, began) {
            let link = if end_of(first) < end_of(acknowledged) { "before that" } else { "also" };
            sentence += &format!("; {link}, {}, and {}", self.had_completed(first), self.only_began(began));
        }
        let all = [first, began, Some(acknowledged), Some(late)];
        self.witness(sentence, &all.into_iter().flatten().collect::<Vec<_>>())
    }

    /// Selects the operations of a witness from `numbers`, most important first. An operation of unknown outcome proves nothing by itself,
    /// so one that observed its effect comes first. The writes of all observed values follow, if there is room for all.
    fn witness(&self, mut sentence: String, numbers: &[usize]) -> Witness {
        let is_unknown = |number: &usize| self.register.ops[*number].is_unknown();
        let proofs = numbers.iter().filter_map(|number| self.proof(*number, &mut Vec::new()));
        let mut chosen: Vec<usize> = Vec::new();
        for number in proofs.chain(numbers.iter().copied().filter(is_unknown)) {
            if !chosen.contains(&number) && chosen.len() < OPERATIONS_MAX {
                chosen.push(number);
            }
        }
        let core = chosen.len();
        if !self.ops().add_sources(&mut chosen) {
            chosen.truncate(core);
            let open = self.ops().add_near_sources(&mut chosen);
            let values = Vec::from_iter(open.iter().map(|number| display_value(self.observed(*number))));
            sentence += &format!(
                "; the proof starts from {}: the compare-and-swaps that led there are not listed",
                values.join(" and ")
            );
        }
        self.of_operations(sentence, chosen)
    }

    fn ops(&self) -> Ops<'a> {
        Ops(&self.register.ops)
    }

    fn of_operations(&self, sentence: String, chosen: Vec<usize>) -> Witness {
        let mut operations: Vec<u32> =
            chosen.into_iter().map(|number| self.register.ops[number].operation).collect();
        operations.sort_unstable();
        operations.dedup();
        Witness {
            key: self.key.to_owned(),
            sentence,
            operations: operations
                .into_iter()
                .map(|number| self.history.both_ends(number as usize))
                .collect(),
        }
    }

    /// A successful operation that proves that this one took effect: itself, one that observed its value, or one that observed a value
    /// that replaced it.
    fn proof(&self, number: usize, tried: &mut Vec<usize>) -> Option<usize> {
        let op = &self.register.ops[number];
        if !op.is_unknown() {
            return Some(number);
        }
        tried.push(number);
        let written = op.action.written()?;
        let saw = |number: &usize| self.register.ops[*number].action.observed() == Some(written);
        let observers: Vec<usize> = (0..self.register.ops.len()).filter(saw).collect();
        let known = observers
            .iter()
            .copied()
            .filter(|number| !self.register.ops[*number].is_unknown())
            .min_by_key(|number| self.register.ops[*number].end);
        known.or_else(|| {
            let unknown = observers.into_iter();
            unknown
                .filter_map(|number| if tried.contains(&number) { None } else { self.proof(number, tried) })
                .next()
        })
    }

    fn operation(&self, number: usize) -> &'a Operation {
        &self.history.operations()[self.register.ops[number].operation as usize]
    }

    fn began(&self, number: usize) -> String {
        display_time(self.history, self.operation(number).start)
    }

    /// When an operation completed, if its outcome is known.
    fn ended(&self, number: usize) -> Option<String> {
        let end = self.operation(number).end();
        let known = end.filter(|_| !self.register.ops[number].is_unknown());
        known.map(|time| display_time(self.history, time))
    }

    /// The value that an operation observed.
    fn observed(&self, number: usize) -> Option<&'a str> {
        let operation = self.operation(number);
        match self.register.ops[number].action {
            Action::Read(_) => self.history.value(operation.result),
            _ => self.history.value(operation.argument),
        }
    }

    /// The value that an operation wrote.
    fn written(&self, number: usize) -> Option<&'a str> {
        let operation = self.operation(number);
        match self.register.ops[number].action {
            Action::Swap(..) | Action::Mismatch(_) => self.history.value(operation.new_value),
            _ => self.history.value(operation.argument),
        }
    }

    /// Describes the operation that contradicts others.
    fn returned(&self, number: usize) -> String {
        let op = &self.register.ops[number];
        let began = self.began(number);
        let who = self.history.node(self.operation(number));
        let who = who.filter(|_| !op.is_unknown()).unwrap_or("the store");
        let when = match self.ended(number) {
            Some(ended) => format!("at {ended} (invoked at {began})"),
            None => format!("some time after {began}"),
        };
        let (observed, written) = (display_value(self.observed(number)), display_value(self.written(number)));
        match op.action {
            Action::Read(_) => format!("{who} returned {observed} {when}"),
            Action::Swap(..) => format!("{who} replaced {observed} by {written} {when}"),
            Action::Mismatch(_) => format!("{who} refused to replace {observed} by {written} {when}"),
            Action::Write(_) => format!("{who} acknowledged the write of {written} {when}"),
        }
    }

    /// Describes an operation that had completed before.
    fn had_completed(&self, number: usize) -> String {
        let when = self.ended(number).map_or_else(String::new, |when| format!(" at {when}"));
        let (observed, written) = (self.observed(number), self.written(number));
        match self.register.ops[number].action {
            Action::Read(_) => format!("{} was read{when}", display_value(observed)),
            Action::Mismatch(_) => format!("a value other than {} was found{when}", display_value(observed)),
            Action::Swap(..) => format!(
                "the compare-and-swap from {} to {} was acknowledged{when}",
                display_value(observed),
                display_value(written)
            ),
            Action::Write(_) if written.is_none() => format!("a delete was acknowledged{when}"),
            Action::Write(_) => format!("{} was acknowledged{when}", display_value(written)),
        }
    }

    /// Describes an operation that had not been invoked before.
    fn only_began(&self, number: usize) -> String {
        let when = self.began(number);
        let (observed, written) = (self.observed(number), self.written(number));
        match self.register.ops[number].action {
            Action::Read(_) => format!("a read of {} only began at {when}", display_value(observed)),
            Action::Mismatch(_) => {
                format!("the failed compare-and-swap from {} only began at {when}", display_value(observed))
            }
            Action::Swap(..) => format!(
                "the compare-and-swap from {} to {} only began at {when}",
                display_value(observed),
                display_value(written)
            ),
            Action::Write(_) if written.is_none() => format!("the delete only began at {when}"),
            Action::Write(_) => format!("the write of {} only began at {when}", display_value(written)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::seconds;

    #[test]
    fn times_have_no_trailing_zeros() {
        let times = [0, 4, 1_500, 999_999, 1_000_000, 14_000_000_000, 14_000_001_999];
        let expected =
            ["0.0 s", "0.000000004 s", "0.0000015 s", "0.000999999 s", "0.001 s", "14.0 s", "14.000001 s"];
        assert_eq!(times.map(seconds), expected);
    }
}
