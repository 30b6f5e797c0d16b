//! The known versions of one key by index, and the writes that may still take effect.

use std::collections::{HashMap, VecDeque};

use foldhash::fast::FixedState;
use record::{Event, EventKind, Function, Nanos};

use super::fingerprint::Fingerprint;
use super::{IndexFault, Request};
use crate::witness::{display_value, seconds};

/// The known versions of one key, and the writes that may still take effect.
#[derive(Debug, Default)]
pub(super) struct Key {
    /// The returned versions that may be returned again, in order of their index. The last one has the highest index so far.
    versions: VecDeque<Version>,
    /// Operations in order of invocation, from number `first_open` on: the highest index at that time, and whether they are still
    /// open. A completed operation is removed once all earlier ones have completed.
    open: VecDeque<(Floor, bool)>,
    first_open: u64,
    /// The values of versions, and the values of writes that may still take effect.
    values: HashMap<Fingerprint, WrittenValue, FixedState>,
    /// Whether a delete was invoked.
    deletes: bool,
    /// The index of the compare-and-swap that created the key, if no delete had been invoked.
    created: Option<u64>,
    /// Whether a compare-and-swap has replaced a value.
    swapped: bool,
    /// Whether old versions were dropped, and values with them.
    dropped_versions: bool,
    /// Whether writes of unknown outcome were dropped, which may still take effect.
    dropped_writes: bool,
}

/// The highest index returned before some time; `None` if there was none.
type Floor = Option<u64>;

/// An open operation.
#[derive(Debug, Clone, Copy)]
pub(super) struct Invocation {
    number: u64,
    /// The highest index returned for the key before the invocation.
    pub(super) floor: Floor,
}

/// A value of the key with its index, as returned by the store.
#[derive(Debug, Clone, Copy)]
struct Version {
    index: u64,
    value: Fingerprint,
    written: bool,
    handle: usize,
    time: Nanos,
}

/// A value that some operation has tried to write.
#[derive(Debug)]
struct WrittenValue {
    /// Writes of the value that have not failed and whose index is not known yet.
    pending: u32,
    /// Versions with this value.
    confirmed: u32,
    /// Whether several operations wrote it.
    repeated: bool,
    /// The highest index returned before the first of its writes was invoked.
    floor: Floor,
    /// If a compare-and-swap writes this value, the value that it expects.
    expected: Option<Fingerprint>,
    /// The index of the compare-and-swap that replaced this value.
    replaced: Option<u64>,
}

/// A response with an index.
pub(super) struct Response<'a> {
    pub(super) event: &'a Event,
    pub(super) handle: usize,
    pub(super) index: u64,
    /// The highest index returned before the operation was invoked.
    pub(super) floor: Floor,
}

impl Response<'_> {
    fn is_write(&self) -> bool {
        self.event.kind == EventKind::Ok && self.event.f != Function::Read
    }

    fn fault(&self, what: &str, other: Option<Version>) -> IndexFault {
        let who = self.event.node.as_deref().unwrap_or("the store");
        let (index, time) = (self.index, seconds(self.event.time));
        IndexFault {
            sentence: format!("{who} returned index {index} at {time}{what}"),
            operations: other.map(|version| version.handle).into_iter().chain([self.handle]).collect(),
        }
    }
}

impl Key {
    /// Adds an operation that was invoked.
    pub(super) fn begin(&mut self, request: Request) -> Invocation {
        let floor = self.versions.back().map(|version| version.index);
        self.open.push_back((floor, true));
        match request.new_value() {
            None => {}
            Some(Fingerprint::ABSENT) => self.deletes = true,
            Some(value) => {
                let written = self.values.entry(value).or_insert(WrittenValue {
                    pending: 0,
                    confirmed: 0,
                    repeated: false,
                    floor,
                    expected: request.expected(),
                    replaced: None,
                });
                written.repeated |= written.pending + written.confirmed > 0;
                written.pending += 1;
            }
        }
        Invocation { number: self.first_open + self.open.len() as u64 - 1, floor }
    }

    /// Removes an operation that has completed. Drops the versions that no later response may have.
    pub(super) fn close(&mut self, invocation: Invocation) {
        self.open[(invocation.number - self.first_open) as usize].1 = false;
        while self.open.front().is_some_and(|(_, open)| !open) {
            self.open.pop_front();
            self.first_open += 1;
        }
        let lowest = match self.open.front() {
            Some((floor, _)) => *floor,
            None => self.versions.back().map(|version| version.index),
        };
        while let Some(version) = self.versions.front().filter(|version| Some(version.index) < lowest) {
            let value = version.value;
            self.versions.pop_front();
            if let Some(written) = self.values.get_mut(&value) {
                written.confirmed = written.confirmed.saturating_sub(1);
                self.drop_if_unused(value);
            }
            self.dropped_versions = true;
        }
    }

    pub(super) fn remembered(&self) -> usize {
        self.versions.len() + self.values.len()
    }

    /// Drops a write of unknown outcome to save memory, although it may still take effect.
    pub(super) fn forget_write(&mut self, value: Fingerprint) {
        self.dropped_writes = true;
        if let Some(written) = self.values.get_mut(&value) {
            written.pending = written.pending.saturating_sub(1);
            self.drop_if_unused(value);
        }
    }

    fn drop_if_unused(&mut self, value: Fingerprint) {
        let over = |written: &WrittenValue| written.pending + written.confirmed == 0;
        if self.values.get(&value).is_some_and(over) {
            self.values.remove(&value);
        }
    }

    /// Records a failed write.
    pub(super) fn fail_write(
        &mut self,
        value: Fingerprint,
        event: &Event,
        handle: usize,
    ) -> Result<(), IndexFault> {
        let Some(written) = self.values.get_mut(&value) else {
            return Ok(());
        };
        if written.pending > 0 {
            written.pending -= 1;
            self.drop_if_unused(value);
            return Ok(());
        }
        let Some(returned) = self.versions.iter().rfind(|version| version.value == value) else {
            return Ok(());
        };
        let sentence = format!(
            "a write failed at {}, but its value had been returned with index {} at {}",
            seconds(event.time),
            returned.index,
            seconds(returned.time)
        );
        Err(IndexFault { sentence, operations: vec![returned.handle, handle] })
    }

    /// Records an acknowledged write.
    pub(super) fn acknowledge_write(
        &mut self,
        response: &Response<'_>,
        value: Fingerprint,
    ) -> Result<(), IndexFault> {
        if let Some(floor) = response.floor.filter(|floor| response.index <= *floor) {
            let what = format!(" for a write invoked after index {floor} had been returned");
            return Err(self.fault_at(response, what, floor));
        }
        self.insert_version(response, value, None)
    }

    /// Records a value that was read, or found by a failed compare-and-swap.
    pub(super) fn read(&mut self, response: &Response<'_>, text: Option<&str>) -> Result<(), IndexFault> {
        let value = Fingerprint::of(text);
        if let Some(floor) = response.floor.filter(|floor| response.index < *floor) {
            // Deleting an absent key may not change its index, and a store without tombstones has no index for a deleted key.
            let gone = self.at(floor).is_some_and(|version| version.value == Fingerprint::ABSENT);
            if value == Fingerprint::ABSENT && (gone || (response.index == 0 && self.deletes)) {
                return Ok(());
            }
            let what = format!(
                " and {} for a read invoked after index {floor} had been returned",
                display_value(text)
            );
            return Err(self.fault_at(response, what, floor));
        }
        if response.index == 0 && (value == Fingerprint::ABSENT || self.values.contains_key(&value)) {
            return Ok(());
        }
        self.insert_version(response, value, text)
    }

    fn at(&self, index: u64) -> Option<Version> {
        let found = self.versions.binary_search_by_key(&index, |version| version.index);
        found.ok().map(|at| self.versions[at])
    }

    /// A contradiction between this response and the version at another index.
    fn fault_at(&self, response: &Response<'_>, what: String, index: u64) -> IndexFault {
        let other = self.at(index);
        let when = other.map_or(String::new(), |version| format!(" at {}", seconds(version.time)));
        response.fault(&format!("{what}{when}"), other)
    }

    /// Adds a version. An index has one value, and a value that was written once has one index. `read` is the value that a read
    /// returned.
    fn insert_version(
        &mut self,
        response: &Response<'_>,
        value: Fingerprint,
        read: Option<&str>,
    ) -> Result<(), IndexFault> {
        let index = response.index;
        let written = response.is_write();
        // New versions nearly always come last.
        let position = match self.versions.back() {
            Some(last) if last.index >= index => {
                self.versions.partition_point(|version| version.index < index)
            }
            _ => self.versions.len(),
        };
        if let Some(version) = self.versions.get_mut(position).filter(|version| version.index == index) {
            let what = match (version.value == value, version.written && written) {
                (_, true) => ", which had been returned for another write",
                (false, _) => ", which had been returned with another value",
                (true, false) => {
                    version.written |= written;
                    return Ok(());
                }
            };
            return Err(self.fault_at(response, what.to_owned(), index));
        }
        let expected = self.take_pending(response, value, read)?;
        self.check_swaps(response, value, position)?;
        self.versions.insert(
            position,
            Version { index, value, written, handle: response.handle, time: response.event.time },
        );
        match expected {
            Some(expected) => self.record_swap(response, expected, position),
            None => Ok(()),
        }
    }

    /// Marks one pending write of `value` as taken effect. Returns the value that it expected, if it was the only write.
    fn take_pending(
        &mut self,
        response: &Response<'_>,
        value: Fingerprint,
        read: Option<&str>,
    ) -> Result<Option<Fingerprint>, IndexFault> {
        if value == Fingerprint::ABSENT {
            return Ok(None);
        }
        let Some(written) = self.values.get_mut(&value) else {
            if self.dropped_writes {
                return Ok(None);
            }
            let or = if self.dropped_versions { ", or which had already been overwritten" } else { "" };
            let what = format!(" and {}, which no client had tried to write{or}", display_value(read));
            return Err(response.fault(&what, None));
        };
        if written.pending == 0 {
            // Another write of this value may have been dropped.
            if self.dropped_writes {
                return Ok(None);
            }
            let other = self.versions.iter().rfind(|version| version.value == value);
            let index = other.map_or(0, |version| version.index);
            let what = format!(", but the same value had been returned with index {index}");
            return Err(self.fault_at(response, what, index));
        }
        if let Some(floor) = written.floor.filter(|floor| response.index <= *floor) {
            let what = format!(" and a value whose write was invoked after index {floor} had been returned");
            return Err(self.fault_at(response, what, floor));
        }
        written.pending -= 1;
        written.confirmed += 1;
        Ok(written.expected.filter(|_| !written.repeated))
    }

    /// Checks that no version comes between a value and the compare-and-swap that replaced it. `position` is the position of the new
    /// version.
    fn check_swaps(
        &self,
        response: &Response<'_>,
        value: Fingerprint,
        position: usize,
    ) -> Result<(), IndexFault> {
        if let Some(created) =
            self.created.filter(|created| response.index < *created && value != Fingerprint::ABSENT)
        {
            let what = format!(", although a compare-and-swap created the key at index {created}");
            return Err(self.fault_at(response, what, created));
        }
        if !self.swapped {
            return Ok(());
        }
        let before = position.checked_sub(1).map(|before| self.versions[before]);
        let broken =
            before.and_then(|before| self.replaced(before.value).filter(|swap| *swap > response.index));
        if let Some(swap) = broken {
            let what = format!(", between a value and the compare-and-swap at index {swap} that replaced it");
            return Err(self.fault_at(response, what, swap));
        }
        let next = self.versions.get(position).map(|next| next.index);
        match self.replaced(value) {
            Some(swap) if swap < response.index || next.is_some_and(|next| next < swap) => {
                let what = format!(", but the compare-and-swap that replaced its value has index {swap}");
                Err(self.fault_at(response, what, swap))
            }
            _ => Ok(()),
        }
    }

    /// The index of the compare-and-swap that replaced a value, if the value was written only once.
    fn replaced(&self, value: Fingerprint) -> Option<u64> {
        self.values.get(&value).filter(|written| !written.repeated)?.replaced
    }

    /// Records that the version at `position` replaced `expected`, which must be the version right before it.
    fn record_swap(
        &mut self,
        response: &Response<'_>,
        expected: Fingerprint,
        position: usize,
    ) -> Result<(), IndexFault> {
        let before = position.checked_sub(1).map(|before| self.versions[before]);
        if expected == Fingerprint::ABSENT {
            if self.deletes {
                return Ok(());
            }
            self.created = Some(response.index);
            return match before.filter(|before| before.value != Fingerprint::ABSENT) {
                Some(before) => Err(response.fault(
                    &format!(
                        " for a compare-and-swap that expected an absent key, but index {} had a value",
                        before.index
                    ),
                    Some(before),
                )),
                None => Ok(()),
            };
        }
        let Some(written) = self.values.get_mut(&expected) else {
            let what = " for a compare-and-swap of a value that had been overwritten or never written";
            return if self.dropped_writes { Ok(()) } else { Err(response.fault(what, before)) };
        };
        if written.repeated {
            return Ok(());
        }
        if let Some(other) = written.replaced {
            let what =
                format!(" for a compare-and-swap of a value that another one had replaced at index {other}");
            return Err(self.fault_at(response, what, other));
        }
        (written.replaced, self.swapped) = (Some(response.index), true);
        // The expected value is the version right before, or a pending write of it may have taken effect in between.
        let right_before = before.is_some_and(|before| before.value == expected);
        let in_between = written.pending > 0 && written.floor < Some(response.index);
        if right_before || in_between {
            return Ok(());
        }
        let what = " for a compare-and-swap of a value that had been overwritten";
        Err(response.fault(what, before))
    }
}

#[cfg(test)]
mod tests {
    use record::Value;

    use super::*;

    /// If one of two writes of a value was dropped to save memory, a read may have returned the value of the dropped write.
    #[test]
    fn a_dropped_write_of_a_repeated_value_causes_no_false_alarm() {
        let value = Fingerprint::of(Some("a"));
        let event = Event::bare(
            0,
            EventKind::Ok,
            Function::Read,
            String::from("k"),
            Value::One(String::from("a")),
            5,
        );
        for forgotten in [false, true] {
            let mut key = Key::default();
            for _ in 0..2 {
                key.begin(Request::Write(value));
            }
            if forgotten {
                key.forget_write(value);
            } else {
                key.fail_write(value, &event, 0).expect("no answer has shown it");
            }
            let mut read = |index| {
                let response = Response { event: &event, handle: 0, index, floor: None };
                key.read(&response, Some("a"))
            };
            assert_eq!(read(3), Ok(()));
            assert_eq!(read(7).is_ok(), forgotten);
        }
    }
}
