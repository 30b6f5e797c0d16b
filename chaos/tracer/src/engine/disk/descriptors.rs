//! Which processes of a node have a file open or mapped, and which of their descriptors have yet to get the error of a failed sync.
//!
//! Linux reports such an error once to each descriptor that was open on the file: see fsync(2).

use std::collections::{HashMap, HashSet};
use std::fs;

use nix::libc::O_ACCMODE;

use super::decode::flags_and_position;
use crate::engine::crash::{Inode, inode};
use crate::engine::thread::Thread;

/// A process, and the number of one of its descriptors.
type Descriptor = (Thread, u64);

#[derive(Default)]
pub(in crate::engine) struct Descriptors {
    processes: HashSet<Thread>,
    /// Each with its file, and whether it can write.
    owed: HashMap<Descriptor, (Inode, bool)>,
    has_paid: bool,
}

fn file_of((process, number): Descriptor) -> Option<Inode> {
    fs::metadata(process.proc(format_args!("fd/{number}"))).ok().as_ref().map(inode)
}

impl Descriptors {
    pub(in crate::engine) fn add(&mut self, thread: Thread) {
        self.processes.extend(thread.process());
    }

    pub(super) fn forget(&mut self, thread: Thread) {
        self.processes.remove(&thread);
        self.owed.retain(|(process, _), _| *process != thread);
    }

    /// The descriptors that are open on a file.
    pub(super) fn of(&self, file: Inode) -> impl Iterator<Item = Descriptor> {
        let all = self.processes.iter().flat_map(|process| {
            let entries = fs::read_dir(process.proc("fd")).into_iter().flatten().flatten();
            entries.filter_map(|entry| Some((*process, entry.file_name().to_str()?.parse().ok()?)))
        });
        all.filter(move |descriptor| file_of(*descriptor) == Some(file))
    }

    /// Whether a process may have a file mapped for writing.
    pub(super) fn is_mapped(&self, (_, number): Inode) -> bool {
        let number = number.to_string();
        let is_mapping = |line: &str| matches!(Vec::from_iter(line.splitn(6, ' '))[..], [_, "rw-s" | "-w-s" | "rwxs", _, _, inode, ..] if inode == number);
        let mut maps = self.processes.iter().map(|process| fs::read(process.proc("maps")));
        maps.any(|maps| maps.map_or(true, |maps| String::from_utf8_lossy(&maps).lines().any(is_mapping)))
    }

    /// A sync of a file has failed, which the thread that has made it with some descriptor is told.
    pub(super) fn owe_error(&mut self, file: Inode, thread: Thread, number: Option<u64>) {
        for descriptor in Vec::from_iter(self.of(file)) {
            let can_write =
                flags_and_position(descriptor.0, descriptor.1).is_ok_and(|(flags, _)| flags & O_ACCMODE != 0);
            self.owed.insert(descriptor, (file, can_write));
        }
        if let Some(told) = thread.process().zip(number) {
            self.owed.remove(&told);
        }
    }

    /// Whether the sync of a file with this descriptor has to fail.
    pub(super) fn pay_error(&mut self, file: Inode, thread: Thread, number: u64) -> bool {
        let owed = (!self.owed.is_empty()).then(|| self.owed.remove(&(thread.process()?, number))).flatten();
        let is_owed = owed.is_some_and(|(owed, _)| owed == file);
        self.has_paid |= is_owed;
        is_owed
    }

    /// Forgets the descriptors that were closed, since a new one with the same number is owed nothing.
    pub(super) fn forget_closed(&mut self) {
        self.owed.retain(|descriptor, (file, _)| file_of(*descriptor) == Some(*file));
    }

    /// See [`Report::owes_errors`](crate::Report::owes_errors).
    pub(in crate::engine) fn take_owes_errors(&mut self) -> bool {
        std::mem::take(&mut self.has_paid) || self.owed.values().any(|(_, can_write)| *can_write)
    }
}
