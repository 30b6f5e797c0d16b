//! What a power cut can leave of the files of a node.
//!
//! [`Unsynced`] is the difference between the files and the disk at one moment. It is plain data, from which the [`Model`] and some
//! [`Choices`] make a [`State`]. A state is applied to the files themselves for a power cut, or to a copy of them.

mod choices;
mod copy;
mod data;
mod images;
#[cfg(test)]
mod real_ext4_tests;
mod tree;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs::Metadata;
use std::os::unix::fs::MetadataExt;
use std::rc::Rc;

use crate::{Loss, Model};
pub(super) use choices::{Choice, Choices, Strategy};
use data::Patch;
pub(super) use data::{Allocation, FileHistory, Length, PAGE_BYTES, Page, Resize, Version};
pub(super) use images::{Images, Point};
use tree::path_of;
pub(super) use tree::{Tree, handle, writable};

/// So many of the newest lost changes are named.
const NAMED_MAX: usize = 10;

/// A device and the number of an inode.
pub(super) type Inode = (u64, u64);
/// The position of an event in the order of all events of a node, and its time in nanoseconds. It is odd for a store into a mapping,
/// which is only noticed later.
pub(super) type Sequence = u64;
/// A name in a directory. It stays the same when the directory is renamed.
pub(super) type Entry = (Inode, OsString);

pub(super) fn inode(about: &Metadata) -> Inode {
    (about.dev(), about.ino())
}

/// A name is created, removed, or given to another file.
pub(super) struct Naming {
    pub(super) at: Sequence,
    pub(super) from: Option<Entry>,
    pub(super) to: Entry,
    /// Whether the two names have exchanged their files.
    pub(super) exchanges: bool,
    /// What has the name `to` afterwards.
    pub(super) subject: Option<Inode>,
    /// What has lost the name `to`.
    pub(super) previous: Option<Metadata>,
    /// For people: `rename of a to b`.
    pub(super) shown: String,
}

impl Naming {
    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.from.iter().chain([&self.to])
    }

    /// Whether no file system can have this change without an earlier one: they share a name, or a file was moved into a new directory.
    pub(super) fn needs(&self, earlier: &Naming) -> bool {
        let is_moved = self.from.as_ref().is_some_and(|from| from.0 != self.to.0);
        self.entries().any(|own| earlier.entries().any(|other| own == other))
            || (is_moved && earlier.subject == Some(self.to.0))
    }
}

/// All that is not durable at one moment.
#[derive(Default)]
pub(super) struct Unsynced {
    /// Sorted by name.
    pub(super) files: Vec<FileHistory>,
    /// The oldest first.
    pub(super) namings: Vec<Rc<Naming>>,
    /// ext4 has committed the changes of names and lengths before this.
    pub(super) committed: Sequence,
    /// The last sync of each of these files, and of each directory of these names, that has had one.
    pub(super) synced: BTreeMap<Inode, Sequence>,
}

/// A change of metadata.
#[derive(Clone, Copy)]
enum Change<'a> {
    Naming(&'a Rc<Naming>),
    Resize(&'a FileHistory, &'a Length),
}

impl Change<'_> {
    fn at(self) -> Sequence {
        match self {
            Change::Naming(naming) => naming.at,
            Change::Resize(_, length) => length.at,
        }
    }

    fn needs(self, earlier: Change<'_>, model: Model) -> bool {
        match (self, earlier) {
            _ if model == Model::Ext4 => true,
            (Change::Naming(own), Change::Naming(other)) => own.needs(other),
            (Change::Resize(own, _), Change::Resize(other, _)) => own.inode == other.inode,
            _ => false,
        }
    }
}

/// What a disk has after a power cut, as the way there from the files.
pub(super) struct State {
    patches: Vec<Patch>,
    /// The oldest first.
    lost_namings: Vec<Rc<Naming>>,
    /// The newest first.
    undone: Vec<Lost>,
    pub(super) loss: Loss,
}

/// A change that a state lacks.
struct Lost {
    /// 0 for the pages of a failed sync.
    at: Sequence,
    /// The last sync of its file; for a name, of its directory.
    synced: Option<Sequence>,
    /// What has decided that.
    choice: Choice,
    /// For people: `write to a`.
    what: String,
    /// The data of a file without a name matters only if it gets one back, which is counted then.
    is_counted: bool,
}

impl Lost {
    fn is_of_name(&self) -> bool {
        matches!(self.choice, Choice::Change(_, None))
    }

    /// When the change was made, if that is known.
    fn made(&self) -> Option<Sequence> {
        (self.at > 0 && self.at.is_multiple_of(2)).then_some(self.at)
    }

    fn shown(&self) -> String {
        let unsynced = if self.is_of_name() { "its directory" } else { "the file" };
        format!("{} ({unsynced} was not synced)", self.what)
    }
}

impl Unsynced {
    /// The changes of metadata that a model may lose, the oldest first.
    fn changes(&self, model: Model) -> Vec<Change<'_>> {
        let resizes =
            self.files.iter().flat_map(|file| file.resizes().map(move |length| Change::Resize(file, length)));
        let mut changes: Vec<Change<'_>> = self.namings.iter().map(Change::Naming).chain(resizes).collect();
        changes.retain(|change| model == Model::Posix || change.at() >= self.committed);
        changes.sort_by_key(|change| change.at());
        changes
    }

    pub(super) fn count_changes(&self, model: Model) -> usize {
        self.changes(model).len()
    }

    pub(super) fn state(&self, model: Model, choices: &mut dyn Choices) -> State {
        let (mut lost, mut committed, mut loss) = (Vec::<Change<'_>>::new(), self.committed, Loss::default());
        let (mut undone, mut lost_namings, mut lost_resizes) = (Vec::new(), Vec::new(), BTreeSet::new());
        let last_sync = |inode: Inode| self.synced.get(&inode).copied();
        for (index, change) in self.changes(model).into_iter().enumerate() {
            let choice = match change {
                Change::Naming(_) => Choice::Change(index, None),
                Change::Resize(file, _) => Choice::Change(index, Some(file.inode)),
            };
            if !lost.iter().any(|earlier| change.needs(*earlier, model)) && choices.choose(choice, 2) > 0 {
                committed = change.at() + 1;
                loss.changes_survived += 1;
                continue;
            }
            lost.push(change);
            let (what, synced) = match change {
                Change::Naming(naming) => {
                    lost_namings.push(Rc::clone(naming));
                    (naming.shown.clone(), naming.entries().filter_map(|entry| last_sync(entry.0)).max())
                }
                Change::Resize(file, length) => {
                    lost_resizes.insert(length.at);
                    (format!("resize of {}", file.name), last_sync(file.inode))
                }
            };
            undone.push(Lost { at: change.at(), synced, choice, what, is_counted: true });
        }
        (loss.names, loss.resizes) = (lost_namings.len() as u64, lost_resizes.len() as u64);
        let mut patches = Vec::new();
        for file in &self.files {
            let (patch, fate) = file.patch(model, &lost_resizes, committed, choices);
            if file.has_name {
                loss.bytes += fate.lost;
                loss.bytes_survived += fate.survived;
            }
            undone.extend(fate.last_lost_write.map(|at| Lost {
                at,
                synced: last_sync(file.inode),
                choice: Choice::Data(file.inode),
                what: format!("write to {}", file.name),
                is_counted: file.has_name,
            }));
            patches.extend(patch);
        }
        undone.sort_unstable_by(|one, other| (other.at, &other.what).cmp(&(one.at, &one.what)));
        loss.undone = undone.iter().filter(|lost| lost.is_counted).take(NAMED_MAX).map(Lost::shown).collect();
        State { patches, lost_namings, undone, loss }
    }

    /// The memory that it takes, roughly.
    fn bytes(&self) -> u64 {
        self.files.iter().map(FileHistory::bytes).sum()
    }
}

impl State {
    /// Equal for states of one moment that leave the same.
    fn fingerprint(&self) -> u64 {
        use std::hash::{DefaultHasher, Hash, Hasher};
        let mut hasher = DefaultHasher::new();
        self.patches.hash(&mut hasher);
        self.lost_namings.iter().for_each(|naming| naming.at.hash(&mut hasher));
        hasher.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_undone_change_has_its_time_and_the_last_sync_of_its_file_or_directory() {
        let appended = |number: u64, at: Sequence| FileHistory {
            inode: (0, number),
            name: format!("log{number}"),
            has_name: true,
            len: 1,
            lengths: vec![Length { at, old: 0, resize: None }],
            pages: BTreeMap::new(),
            allocations: Vec::new(),
            written_out: 0,
            flushed: 0,
            dropped: BTreeMap::new(),
        };
        let rename = Naming {
            at: 40,
            from: Some(((0, 8), "a".into())),
            to: ((0, 9), "b".into()),
            exchanges: false,
            subject: Some((0, 1)),
            previous: None,
            shown: "rename of a to b".to_owned(),
        };
        let unsynced = Unsynced {
            files: vec![appended(1, 30), appended(2, 20), appended(3, 11)],
            namings: vec![Rc::new(rename)],
            committed: 0,
            synced: [((0, 1), 8), ((0, 8), 6), ((0, 9), 4)].into(),
        };
        let state = unsynced.state(Model::Posix, &mut Strategy::ALL_LOST.choices(&unsynced, Model::Posix));
        assert_eq!(
            Vec::from_iter(state.undone.iter().map(|lost| (lost.what.as_str(), lost.made(), lost.synced))),
            [
                ("rename of a to b", Some(40), Some(6)),
                ("write to log1", Some(30), Some(8)),
                ("write to log2", Some(20), None),
                ("write to log3", None, None),
            ]
        );
    }
}
