//! The changes that a power cut cannot undo, although they may not be durable.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use wildmatch::WildMatch;

use super::NameChange;
use crate::engine::crash::{Inode, Sequence};
use crate::engine::disk::kind_of;

/// Files that hold the data of no store: those of the kernel, shared memory, the counters of a JVM, and compiled Python.
const NO_DATA: [&str; 5] = ["/dev/*", "/proc/*", "/sys/*", "*/hsperfdata_*", "*/__pycache__*"];
const ENTRIES_MAX: usize = 1000;
const NAMED_MAX: usize = 8;
const OUTSIDE: &str = "outside of the data directory";

pub(in crate::engine) struct Unseen {
    no_data: Vec<WildMatch>,
    /// Each with its last occurrence. It is by the inode whose sync ends it, if there is one.
    entries: BTreeMap<(Option<Inode>, String), Sequence>,
    /// All files outside of the data directory that the node has ever changed.
    outside: BTreeSet<String>,
}

/// At most a few, for people.
pub(super) fn abridged(all: BTreeSet<String>) -> BTreeSet<String> {
    let more = (all.len() > NAMED_MAX).then(|| "yet more".to_owned());
    all.into_iter().take(NAMED_MAX).chain(more).collect()
}

impl Unseen {
    pub(super) fn new() -> Unseen {
        Unseen {
            no_data: NO_DATA.map(WildMatch::new).into(),
            entries: BTreeMap::new(),
            outside: BTreeSet::new(),
        }
    }

    /// Takes patterns for further files that hold no data.
    pub(in crate::engine) fn ignore(&mut self, patterns: &[String]) {
        self.no_data.extend(patterns.iter().map(|pattern| WildMatch::new(pattern)));
    }

    /// `writes to a/* (why)`, unless that file holds no data.
    pub(super) fn describe(&self, what: &str, name: &Path, why: &str) -> Option<String> {
        let name = name.to_string_lossy();
        let shown = match name.rsplit_once('/') {
            Some((directory, file)) if name.starts_with('/') => format!("{directory}/{}", kind_of(file)),
            _ => kind_of(&name),
        };
        (!self.no_data.iter().any(|pattern| pattern.matches(&name)))
            .then(|| format!("{what} {shown} ({why})"))
    }

    pub(super) fn add(&mut self, ended_by: Option<Inode>, what: Option<String>, at: Sequence) {
        self.entries.extend(what.map(|what| ((ended_by, what), at)));
        if self.entries.len() > ENTRIES_MAX {
            self.entries.pop_last();
        }
    }

    /// A change outside of the data directory. Unless it is durable `at` once, it lasts until a sync of this inode.
    pub(super) fn add_outside(&mut self, what: &str, name: &Path, inode: Inode, at: Option<Sequence>) {
        let what = self.describe(what, name, OUTSIDE);
        self.outside.extend(what.clone().filter(|_| self.outside.len() <= NAMED_MAX));
        if let Some(at) = at {
            self.add(Some(inode), what, at);
        }
    }

    /// A name in a directory outside of the data directory changes. It belongs to this `file` until then, if to any.
    pub(super) fn rename_outside(
        &mut self,
        change: &NameChange,
        directory: Inode,
        file: Option<Inode>,
        at: Sequence,
    ) {
        const CREATION: &str = "the creation of";
        let what = match (&change.from, file) {
            (Some(_), _) => "a rename to",
            (None, None) => CREATION,
            (None, Some(file)) => {
                self.sync(Some(file), at);
                // A temporary file leaves no trace.
                let creation = self.describe(CREATION, &change.to, OUTSIDE).unwrap_or_default();
                if self.entries.remove(&(Some(directory), creation.clone())).is_some() {
                    let writes = self.describe("writes to", &change.to, OUTSIDE).unwrap_or_default();
                    return self.outside.retain(|what| *what != creation && *what != writes);
                }
                "the removal of"
            }
        };
        self.add_outside(what, &change.to, directory, Some(at));
    }

    /// Forgets what has happened `before` some point: to one inode, or to all.
    pub(super) fn sync(&mut self, inode: Option<Inode>, before: Sequence) {
        self.entries
            .retain(|(ended_by, _), at| *at >= before || inode.is_some_and(|inode| *ended_by != Some(inode)));
    }

    pub(super) fn forget(&mut self) {
        self.entries.clear();
    }

    pub(super) fn current(&self) -> impl Iterator<Item = String> {
        self.entries.keys().map(|(_, what)| what.clone())
    }

    pub(super) fn outside(&self) -> BTreeSet<String> {
        abridged(self.outside.clone())
    }
}
