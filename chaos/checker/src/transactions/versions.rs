//! The versions of each key, and what reads show of their order.
//!
//! Version 0 of a key is its initial state. Version `v` of a list is the first `v` elements of the longest list that was read, so these
//! versions are in order. The versions of a register are its writes, in no meaningful order.

use record::EventKind;

use crate::groups::Groups;
use crate::history::transactions::{Action, History, NONE, Step, Symbol, Write};

/// The versions of all keys.
pub(super) struct Versions<'a> {
    pub(super) history: &'a History,
    /// For each key and version, the write that made it. It is [`NONE`] for version 0, and for an element that nobody appended.
    writes: Groups<u32>,
    /// For each write, the version that it made; [`NONE`] for an append that is not in the longest list.
    made: Vec<u32>,
    /// For each transaction, whether it was acknowledged, or is of unknown outcome and was read from.
    committed: Vec<bool>,
    /// For each key, the committed transactions whose writes have no known order, sorted. They follow version [`Versions::ordered`].
    unordered: Groups<u32>,
}

impl<'a> Versions<'a> {
    pub(super) fn of(history: &'a History) -> Versions<'a> {
        let mut writes = Groups::collect(history.keys.len(), |writes| {
            for key in history.key_numbers() {
                writes.push(key, NONE);
                if history.has_registers {
                    history.writes.range(key).for_each(|write| writes.push(key, write as u32));
                } else {
                    history.lists.longest(key).iter().for_each(|_| writes.push(key, NONE));
                }
            }
        });
        let mut made = vec![NONE; history.writes.items().len()];
        for key in history.key_numbers() {
            let writes = &mut writes.of_mut(key)[1..];
            for (write, element) in writes.iter_mut().zip(history.lists.longest(key)) {
                *write = history.find_write(key, *element).unwrap_or(NONE);
            }
            for (version, write) in (1..).zip(&*writes).filter(|(_, write)| **write != NONE) {
                made[*write as usize] = version.min(made[*write as usize]);
            }
        }
        let committed = committed(history, &made);
        let unordered = unordered(history, &made, &committed);
        Versions { history, writes, made, committed, unordered }
    }

    /// The number of versions of all keys.
    pub(super) fn count(&self) -> usize {
        self.writes.items().len()
    }

    /// The number of a version among those of all keys.
    #[inline]
    pub(super) fn id(&self, key: u32, version: u32) -> u32 {
        self.writes.range(key).start as u32 + version
    }

    /// The last version of a key whose place in the order is known.
    #[inline]
    pub(super) fn ordered(&self, key: u32) -> u32 {
        self.history.lists.longest(key).len() as u32
    }

    #[inline]
    pub(super) fn unordered(&self, key: u32) -> &[u32] {
        self.unordered.of(key)
    }

    #[inline]
    pub(super) fn is_committed(&self, transaction: u32) -> bool {
        self.committed[transaction as usize]
    }

    /// The write that made a version.
    #[inline]
    pub(super) fn write(&self, key: u32, version: u32) -> Option<&'a Write> {
        let write = *self.writes.of(key).get(version as usize)?;
        (write != NONE).then(|| self.history.write(write))
    }

    /// The transaction that made a version.
    #[inline]
    pub(super) fn writer(&self, key: u32, version: u32) -> Option<u32> {
        self.write(key, version).map(|write| write.transaction)
    }

    /// The version that the write of a value made; `None` for an append that is not in the longest list.
    #[inline]
    pub(super) fn made_by(&self, key: u32, value: Symbol) -> Option<u32> {
        let version = self.made[self.history.find_write(key, value)? as usize];
        (version != NONE).then_some(version)
    }

    /// The version that a step read, if it is a read whose result is a version.
    #[inline]
    pub(super) fn read_by(&self, step: &Step) -> Option<u32> {
        match step.action {
            Action::ReadPrefix(length) => Some(length),
            Action::ReadValue(value) => self.made_by(step.key, value),
            Action::Write(_) | Action::ReadUnknown | Action::ReadDivergent(_) => None,
        }
    }
}

fn committed(history: &History, made: &[u32]) -> Vec<bool> {
    let mut committed: Vec<bool> = history.transactions.iter().map(|one| one.is_acknowledged()).collect();
    let mut note_read = |write: u32| {
        let writer = history.write(write).transaction;
        committed[writer as usize] |= history.transaction(writer).outcome == EventKind::Info;
    };
    if history.has_registers {
        for step in &history.steps {
            if let Action::ReadValue(value) = step.action {
                history.find_write(step.key, value).into_iter().for_each(&mut note_read);
            }
        }
    } else {
        let read = (0..).zip(made).filter(|(_, version)| **version != NONE);
        read.for_each(|(write, _)| note_read(write));
    }
    committed
}

fn unordered(history: &History, made: &[u32], committed: &[bool]) -> Groups<u32> {
    let mut unordered = Groups::collect(history.keys.len(), |unordered| {
        for key in history.key_numbers() {
            for (write, version) in history.writes.of(key).iter().zip(&made[history.writes.range(key)]) {
                let is_unordered = history.has_registers || *version == NONE;
                if is_unordered && !write.is_intermediate && committed[write.transaction as usize] {
                    unordered.push(key, write.transaction);
                }
            }
        }
    });
    for key in history.key_numbers() {
        unordered.of_mut(key).sort_unstable();
    }
    unordered
}
