//! What a node has changed, and its disk does not have yet.
//!
//! The real files always hold what the node sees. The journal has what is needed to go back: the [`content`] that writes have replaced,
//! and the changes of [`names`]. It keeps enough for either [`Model`], so each power cut can choose.
//!
//! A call makes durable what its man page says, and only if it succeeds. A kernel may write anything back at any time, so whatever the
//! journal cannot follow becomes durable, which accuses no store. But it is [`unseen`], which keeps a store from passing.

mod content;
mod names;
mod syncs;
mod unseen;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::{Duration, Instant};

use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;

use super::crash::{Allocation, Inode, Sequence, State, Strategy, Tree, Unsynced, inode};
use super::disk::{Sync, Target, WHOLE_FILE};
use crate::{Loss, Model};
pub(super) use content::data_ranges;
use content::{Access, Content, Resizing};
pub(super) use names::NameChange;
use names::Names;
use syncs::Syncs;
use unseen::Unseen;

/// Linux writes a file back when it has been dirty for this long (`vm.dirty_expire_centisecs`).
const WRITEBACK_AGE: Duration = Duration::from_secs(30);
/// ext4 commits its journal at least this often.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);
/// The most dirty files. Each needs a descriptor, and a kernel may write them at any time.
const FILES_MAX: usize = 1500;
/// The point of a change that no sync ends.
const LASTING: Sequence = Sequence::MAX;

fn inode_at(path: &Path) -> Option<Inode> {
    fs::symlink_metadata(path).ok().as_ref().map(inode)
}

pub(super) struct Journal {
    root: PathBuf,
    /// A directory for the files that have lost their names.
    links: PathBuf,
    /// The data directory that the entries refer to. While it is open, no other one gets its inode.
    directory: Option<File>,
    /// The time of point 0.
    began: Instant,
    now: Sequence,
    /// The point of each second that has passed lately.
    seconds: VecDeque<(Instant, Sequence)>,
    files: BTreeMap<Inode, Content>,
    names: Names,
    syncs: Syncs,
    /// ext4 has committed the changes of names and lengths before this point.
    committed: Sequence,
    /// All before this point is older than the interval of commits.
    aged: Sequence,
    /// When the cache of the device was last flushed.
    flushed: Sequence,
    /// The change that the kernel is making.
    pending: Option<Pending>,
    pub(super) unseen: Unseen,
}

enum Pending {
    Naming(Box<names::Pending>),
    /// The flag says whether the file is opened with `O_TRUNC`.
    Resize(Inode, Resizing, bool),
}

impl Journal {
    pub(super) fn new(root: PathBuf, links: PathBuf) -> Journal {
        Journal {
            root,
            links,
            directory: None,
            began: Instant::now(),
            now: 0,
            seconds: VecDeque::new(),
            files: BTreeMap::new(),
            names: Names::default(),
            syncs: Syncs::default(),
            committed: 0,
            aged: 0,
            flushed: 0,
            pending: None,
            unseen: Unseen::new(),
        }
    }

    /// The point of a new event. The one before it is free for what is noticed on that occasion.
    fn next(&mut self) -> Sequence {
        self.now = (self.now + 2).max(self.point_at(Instant::now()) & !1);
        self.now
    }

    pub(super) fn point_at(&self, time: Instant) -> Sequence {
        time.saturating_duration_since(self.began).as_nanos() as Sequence
    }

    /// The files are on the disk as they are, and no process of the node is left.
    pub(super) fn forget(&mut self) {
        (self.files, self.names, self.directory) = (BTreeMap::new(), Names::default(), None);
        self.unseen.forget();
    }

    /// Forgets everything if the data was replaced while the node was down, as by a backup.
    pub(super) fn note_start(&mut self) {
        let known = self.directory.as_ref().and_then(|directory| directory.metadata().ok());
        if known.is_some_and(|known| Some(inode(&known)) != inode_at(&self.root)) {
            self.forget();
        }
        self.inherit_failed_syncs();
    }

    /// From now on, a process runs that cannot know of the syncs that have failed so far.
    pub(super) fn inherit_failed_syncs(&mut self) {
        self.files.values_mut().for_each(Content::note_start);
    }

    /// What a power cut would keep now, although it may not be durable.
    pub(super) fn unseen(&self) -> BTreeSet<String> {
        let files = self.files.values().filter_map(|content| match content.access {
            Access::Unseen(why) if content.has_name() => {
                self.unseen.describe("writes to", &content.name, why)
            }
            _ => None,
        });
        unseen::abridged(files.chain(self.unseen.current()).collect())
    }

    pub(super) fn written_outside(&self) -> BTreeSet<String> {
        self.unseen.outside()
    }

    /// Makes everything durable, because earlier changes cannot be undone past one that is unseen. There is nothing to say of a file without data, and nothing to do.
    pub(super) fn give_up(&mut self, what: Option<String>) {
        let at = self.next();
        if what.is_some() {
            self.flush(at);
        }
        self.unseen.add(None, what, at);
    }

    /// A file outside of the data directory is written.
    pub(super) fn write_outside(&mut self, target: &Target, is_synchronous: bool) {
        let at = (!is_synchronous).then_some(self.next());
        self.unseen.add_outside("writes to", &target.name, inode(&target.about), at);
    }

    fn open_directory(&mut self) {
        if self.directory.is_none() {
            self.directory = File::open(&self.root).ok();
        }
    }

    /// Changes the entry of a file, and makes one if there is none. After an error, the file is durable as it is.
    fn update<T>(
        &mut self,
        target: &Target,
        change: impl FnOnce(&mut Content, Sequence) -> io::Result<T>,
    ) -> Option<T> {
        self.open_directory();
        let (key, at) = (inode(&target.about), self.next());
        let known = self.files.remove(&key);
        if self.files.len() >= FILES_MAX {
            self.flush_files(at, |_| true);
        }
        let content = known.map_or_else(|| Content::open(target, self.began + Duration::from_nanos(at)), Ok);
        match content.and_then(|mut content| Ok((change(&mut content, at)?, content))) {
            Ok((result, content)) => {
                self.files.insert(key, content);
                return Some(result);
            }
            // The thread was killed, so its call has no effect.
            Err(_) if !target.path.exists() => {}
            Err(error) => {
                self.unseen.add(None, self.unseen.describe("writes to", &target.name, &error.to_string()), at)
            }
        }
        None
    }

    fn observe(content: &mut Content, bytes: &Range<u64>, at: Sequence) {
        if content.observe(bytes, at).is_err() {
            content.lose_sight("mapped into memory, and not readable");
        }
    }

    fn flush_files(&mut self, before: Sequence, is_due: impl Fn(&Content) -> bool) {
        self.files.retain(|_, content| {
            if is_due(content) {
                Journal::observe(content, &WHOLE_FILE, before - 1);
                content.sync(&WHOLE_FILE, before);
            }
            content.is_needed()
        });
    }

    fn flush(&mut self, before: Sequence) {
        self.names.sync_all(before);
        self.flush_files(before, |_| true);
    }

    pub(super) fn before_write(&mut self, target: &Target, bytes: &Range<u64>, is_direct: bool) {
        self.update(target, |content, at| content.before_write(bytes, is_direct, at));
    }

    pub(super) fn before_mapping(&mut self, target: &Target) {
        if target.name.is_relative() {
            self.update(target, |content, _| content.before_mapping());
        } else {
            self.unseen.add_outside("stores into", &target.name, inode(&target.about), Some(LASTING));
        }
    }

    /// Before the length of a file changes, or the bytes that are `cleared` are removed, zeroed or moved.
    pub(super) fn before_resize(&mut self, target: &Target, cleared: Range<u64>, is_rewrite: bool) {
        match self.update(target, |content, at| content.before_resize(cleared, at)) {
            Some(Some(resizing)) => {
                self.pending = Some(Pending::Resize(inode(&target.about), resizing, is_rewrite))
            }
            Some(None) => self.give_up(self.unseen.describe(
                "a resize of",
                &target.name,
                "it removes more than 64 MiB of data",
            )),
            None => {}
        }
    }

    /// The kernel begins to write the data of a file, or has `reserved` space up to some byte within it. Neither promises anything.
    pub(super) fn before_write_out(&mut self, target: &Target, reserved: Option<u64>) {
        let at = self.next();
        if let Some(content) = self.files.get_mut(&inode(&target.about)) {
            match reserved {
                Some(end) => content.reserve(end, at),
                None => content.write_out(Allocation::PartialWriteOut, at),
            }
        }
    }

    pub(super) fn before_naming(&mut self, change: &NameChange) {
        self.open_directory();
        let (at, names) = (self.next(), || change.from.iter().chain([&change.to]));
        if names().all(|name| name.is_absolute()) {
            let directory = change.to.parent().and_then(inode_at).unwrap_or_default();
            return self.unseen.rename_outside(change, directory, inode_at(&change.to), at);
        }
        if names().any(|name| name.is_absolute() || name == Path::new(".")) {
            let what = self.unseen.describe(
                "a change of the name",
                &change.to,
                "it crosses the border of the data directory",
            );
            // A node may create its data directory.
            return self.give_up(what.filter(|_| !change.is_new));
        }
        match names::Pending::new(change, &self.root, &self.links, at) {
            Ok(pending) => self.pending = Some(Pending::Naming(Box::new(pending))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => {
                self.give_up(self.unseen.describe("a change of the name", &change.to, &error.to_string()))
            }
        }
    }

    /// Whether [`Journal::after_change`] has to be called before any other call is recorded.
    pub(super) fn is_changing(&self) -> bool {
        self.pending.is_some()
    }

    /// The call has returned, or its thread was killed.
    pub(super) fn after_change(&mut self, has_failed: bool) {
        match self.pending.take() {
            Some(Pending::Naming(pending)) => {
                let name = pending.to.clone();
                let Some(recorded) = pending.finish() else { return };
                let naming = &recorded.naming;
                if let Some(subject) = naming.subject.filter(|_| recorded.is_new) {
                    self.syncs.create(subject, naming.at);
                }
                if let Some(content) = naming.subject.and_then(|subject| self.files.get_mut(&subject)) {
                    content.name = name;
                    // ext4 begins to write a file that replaces another one (`auto_da_alloc`), but no commit waits for that.
                    if naming.previous.is_some() {
                        content.write_out(Allocation::WholeWriteOut, naming.at);
                    }
                }
                self.committed = self.committed.max(self.names.push(recorded));
            }
            Some(Pending::Resize(key, resizing, is_rewrite)) if !has_failed => {
                let Some(content) = self.files.get_mut(&key) else {
                    return;
                };
                content.is_rewritten |= is_rewrite;
                if content.after_resize(resizing).is_err() {
                    content.lose_sight("not readable");
                }
            }
            _ => {}
        }
    }

    pub(super) fn unsynced_bytes(&self, target: &Target) -> u64 {
        self.files.get(&inode(&target.about)).map_or(0, Content::unsynced_bytes)
    }

    /// Notes which of the files that were opened with `O_TRUNC` are closed by now.
    pub(super) fn note_closed(&mut self, is_open: impl Fn(Inode) -> bool) {
        let at = self.next();
        for (_, content) in
            self.files.iter_mut().filter(|(key, content)| content.is_rewritten && !is_open(**key))
        {
            content.is_rewritten = false;
            content.write_out(Allocation::WholeWriteOut, at);
        }
    }

    /// Notes which of the mapped files are so no longer, since each sync of one has to compare all its data.
    pub(super) fn note_unmapped(&mut self, is_mapped: impl Fn(Inode) -> bool) {
        let (at, is_changing) = (self.next(), self.is_changing());
        for (key, content) in self
            .files
            .iter_mut()
            .filter(|(_, content)| !is_changing && matches!(content.access, Access::Mapped(_)))
        {
            content.note_mapping(is_mapped(*key), at - 1);
        }
    }

    /// The point at which a sync begins: of some files, or of all. It covers the changes before that.
    pub(super) fn before_sync(&mut self, syncs: Option<&[Sync]>) -> Sequence {
        let at = self.next();
        for (key, content) in &mut self.files {
            match syncs {
                Some(syncs) => syncs
                    .iter()
                    .filter(|sync| inode(&sync.target.about) == *key)
                    .for_each(|sync| Journal::observe(content, &sync.bytes, at - 1)),
                None => Journal::observe(content, &WHOLE_FILE, at - 1),
            }
        }
        at
    }

    /// A sync that began `at` some point has succeeded.
    pub(super) fn after_sync(&mut self, Sync { target, bytes, is_data_only }: &Sync, at: Sequence) {
        let key = inode(&target.about);
        self.flushed = self.flushed.max(at);
        self.unseen.sync(Some(key), at);
        if target.name.is_relative() {
            self.syncs.sync(Some(key), at);
        }
        if !target.is_data_file() {
            // ext4 commits for each sync of a directory. Of a file elsewhere, the journal does not know that it has not.
            self.committed = self.committed.max(at);
            return self.names.sync(key, at);
        }
        let content = self.files.get_mut(&key);
        let metadata = content.as_ref().and_then(|content| content.last_metadata(bytes, at));
        let metadata = metadata.max(self.names.last_of(key, *is_data_only, at));
        self.committed = self.committed.max(metadata.map_or(0, |last| last + 1));
        if content.is_some_and(|content| {
            content.sync(bytes, at);
            !content.is_needed()
        }) {
            self.files.remove(&key);
        }
    }

    /// A sync of everything that began `at` some point has succeeded.
    pub(super) fn after_sync_all(&mut self, at: Sequence) {
        self.syncs.sync(None, at);
        self.make_durable(at);
    }

    /// Makes all changes before some point durable. That alone is no sync of the node.
    pub(super) fn make_durable(&mut self, at: Sequence) {
        self.names.sync_all(at);
        self.unseen.sync(None, at);
        self.files.values_mut().for_each(|content| content.sync(&WHOLE_FILE, at));
        self.files.retain(|_, content| content.is_needed());
    }

    /// Returns the number of bytes that now count as clean, although the disk lacks them.
    pub(super) fn fail_sync(&mut self, target: &Target, seed: u64) -> u64 {
        let content = self.files.get_mut(&inode(&target.about));
        content.and_then(|content| content.fail_sync(&mut ChaCha8Rng::seed_from_u64(seed)).ok()).unwrap_or(0)
    }

    pub(super) fn bytes_dropped(&self) -> u64 {
        self.files.values().map(Content::bytes_dropped).sum()
    }

    pub(super) fn bytes_inherited(&self) -> u64 {
        self.files.values().filter(|content| content.is_inherited).map(Content::bytes_dropped).sum()
    }

    pub(super) fn evict(&mut self) -> io::Result<()> {
        self.files.values_mut().try_for_each(Content::evict)
    }

    /// Makes durable what a kernel would have written by now. It is called about once a second.
    pub(super) fn write_back(&mut self) {
        if self.is_changing() {
            return;
        }
        let at = self.next();
        self.seconds.push_back((Instant::now(), at));
        let before =
            |age| self.seconds.iter().rfind(|(time, _)| time.elapsed() >= age).map_or(0, |(_, at)| *at);
        let (committed, written) = (before(COMMIT_INTERVAL), before(WRITEBACK_AGE));
        (self.committed, self.aged) = (self.committed.max(committed), committed);
        self.seconds.retain(|(_, at)| *at > written);
        self.names.sync_all(written);
        self.unseen.sync(None, written);
        self.flush_files(at, |content| content.since.elapsed() >= WRITEBACK_AGE);
    }

    /// The name of a file that is mapped for writing, if there is one.
    pub(super) fn mapped_file(&self) -> Option<&Path> {
        self.files
            .values()
            .filter(|content| matches!(content.access, Access::Mapped(_)))
            .map(|content| content.name.as_path())
            .min()
    }

    /// The files that may change without a new time of change.
    pub(super) fn volatile(&self) -> BTreeSet<Inode> {
        self.files.keys().copied().collect()
    }

    pub(super) fn removed_files(&self) -> impl Iterator<Item = &File> {
        self.names.removed_files()
    }

    pub(super) fn unsynced(&mut self) -> io::Result<Unsynced> {
        self.before_sync(None);
        let files =
            self.files.values().filter_map(|content| content.history(self.flushed, self.aged).transpose());
        let mut files = files.collect::<io::Result<Vec<_>>>()?;
        // The numbers of inodes differ from run to run.
        files.sort_by(|one, other| one.name.cmp(&other.name));
        let namings = self.names.namings();
        let directories = namings.iter().flat_map(|naming| naming.entries().map(|entry| entry.0));
        let changed = files.iter().map(|file| file.inode).chain(directories);
        let synced = changed.filter_map(|key| Some((key, self.syncs.last(key)?))).collect();
        Ok(Unsynced { files, namings, committed: self.committed, synced })
    }

    /// Undoes what is not durable. No process of the node may be left. Returns the loss, and what was unseen.
    pub(super) fn cut_power(
        &mut self,
        model: Model,
        torn: Option<u64>,
    ) -> io::Result<(Loss, BTreeSet<String>)> {
        let unsynced = self.unsynced()?;
        let state = unsynced
            .state(model, &mut torn.map_or(Strategy::ALL_LOST, Strategy::Torn).choices(&unsynced, model));
        let unseen = self.unseen();
        self.undo(&state).map(|()| (state.loss, unseen))
    }

    pub(super) fn undo(&mut self, state: &State) -> io::Result<()> {
        let files = self.files.iter().map(|(key, content)| (*key, Rc::clone(&content.file)));
        let applied = Tree(self.names.handles().chain(files).collect()).apply(state);
        self.forget();
        applied
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_sync_of_the_node_is_the_last_one_of_a_changed_file() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        fs::write(&path, "old").unwrap();
        let target = Target { about: fs::metadata(&path).unwrap(), path, name: "log".into() };
        let mut journal = Journal::new(folder.path().to_owned(), folder.path().join("links"));
        let synced_after_write = |journal: &mut Journal| {
            journal.before_write(&target, &(0..3), false);
            Vec::from_iter(journal.unsynced().unwrap().synced.into_values())
        };
        let at = journal.before_sync(None);
        journal.make_durable(at);
        assert!(synced_after_write(&mut journal).is_empty());

        let at = journal.before_sync(None);
        journal.after_sync(&Sync { target: target.clone(), bytes: WHOLE_FILE, is_data_only: true }, at);
        assert_eq!(synced_after_write(&mut journal), [at]);

        let at = journal.before_sync(None);
        journal.after_sync_all(at);
        assert_eq!(synced_after_write(&mut journal), [at]);
    }
}
