//! Records the changes of names, until they are durable.
//!
//! A removed or replaced file has to come back as the same inode. For that, the tracer keeps hard links in a directory beside the data.

use std::fs::{self, File, Metadata};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::engine::crash::{Entry, Inode, Naming, Sequence, handle, inode};

/// The most changes that are kept. Each needs descriptors, and a kernel may write the oldest at any time.
const NAMINGS_MAX: usize = 1500;

/// A change of a name below the data directory.
pub(in crate::engine) struct NameChange {
    pub(in crate::engine) from: Option<PathBuf>,
    pub(in crate::engine) to: PathBuf,
    pub(in crate::engine) exchanges: bool,
    /// Whether a new inode gets the name.
    pub(in crate::engine) is_new: bool,
}

/// A change, with what it takes to undo it.
pub(super) struct Recorded {
    pub(super) naming: Rc<Naming>,
    pub(super) is_new: bool,
    handles: Vec<(Inode, Rc<File>)>,
    _link: Option<Link>,
}

/// Another name for a removed file, so that the very inode can come back.
struct Link(PathBuf);

impl Drop for Link {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

/// A change that the kernel is making.
pub(super) struct Pending {
    pub(super) to: PathBuf,
    path: PathBuf,
    before: Option<Inode>,
    recorded: Recorded,
}

impl Pending {
    /// `links` is a directory for the files that lose their names.
    pub(super) fn new(change: &NameChange, root: &Path, links: &Path, at: Sequence) -> io::Result<Pending> {
        let (path, mut handles) = (root.join(&change.to), Vec::new());
        let mut open = |path: &Path| -> io::Result<Metadata> {
            let file = handle(path)?;
            let about = file.metadata()?;
            handles.push((inode(&about), file));
            Ok(about)
        };
        let mut entry = |name: &PathBuf| -> io::Result<Entry> {
            let path = root.join(name);
            let (directory, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::InvalidInput)?;
            Ok((inode(&open(directory)?), name.to_owned()))
        };
        let (from, to) = (change.from.as_ref().map(&mut entry).transpose()?, entry(&change.to)?);
        let before = open(&path).ok();
        let previous = before.clone().filter(|_| !change.exchanges);
        let link = previous.as_ref().filter(|about| !about.is_dir()).and_then(|_| {
            let link = links.join(at.to_string());
            fs::create_dir_all(links).and_then(|()| fs::hard_link(&path, &link)).ok().map(|()| Link(link))
        });
        let name = change.to.display();
        let shown = match &change.from {
            Some(from) if change.exchanges => format!("exchange of {} and {name}", from.display()),
            Some(from) => format!("rename of {} to {name}", from.display()),
            None if previous.is_some() => format!("removal of {name}"),
            None => format!("creation of {name}"),
        };
        let naming =
            Rc::new(Naming { at, from, to, exchanges: change.exchanges, subject: None, previous, shown });
        let recorded = Recorded { naming, is_new: change.is_new, handles, _link: link };
        Ok(Pending { to: change.to.clone(), path, before: before.as_ref().map(inode), recorded })
    }

    /// The call has returned, or its thread was killed. In either case, the files tell whether it has had its effect.
    pub(super) fn finish(mut self) -> Option<Recorded> {
        let subject = fs::symlink_metadata(&self.path).ok().as_ref().map(inode);
        Rc::get_mut(&mut self.recorded.naming)?.subject = subject;
        (subject != self.before).then_some(self.recorded)
    }
}

/// The oldest first.
#[derive(Default)]
pub(super) struct Names(Vec<Recorded>);

impl Names {
    /// Returns the point before which the changes have had to become durable.
    pub(super) fn push(&mut self, recorded: Recorded) -> Sequence {
        self.0.push(recorded);
        if self.0.len() > NAMINGS_MAX { self.0.remove(0).naming.at + 1 } else { 0 }
    }

    pub(super) fn sync_all(&mut self, before: Sequence) {
        self.0.retain(|recorded| recorded.naming.at >= before);
    }

    /// Makes the changes in a directory durable, with those that they need.
    pub(super) fn sync(&mut self, directory: Inode, before: Sequence) {
        let mut durable = Vec::<Recorded>::new();
        for index in (0..self.0.len()).rev() {
            let naming = &self.0[index].naming;
            let is_inside = naming.at < before && naming.entries().any(|entry| entry.0 == directory);
            if is_inside || durable.iter().any(|later| later.naming.needs(naming)) {
                durable.push(self.0.remove(index));
            }
        }
    }

    /// The last change `before` some point that ext4 has to commit for a sync of a file. `fdatasync` needs only its creation.
    pub(super) fn last_of(&self, file: Inode, is_data_only: bool, before: Sequence) -> Option<Sequence> {
        let mut own = self
            .0
            .iter()
            .filter(|recorded| recorded.naming.subject == Some(file) && recorded.naming.at < before);
        own.rfind(|recorded| recorded.is_new || !is_data_only).map(|recorded| recorded.naming.at)
    }

    pub(super) fn namings(&self) -> Vec<Rc<Naming>> {
        self.0.iter().map(|recorded| Rc::clone(&recorded.naming)).collect()
    }

    pub(super) fn handles(&self) -> impl Iterator<Item = (Inode, Rc<File>)> {
        self.0.iter().flat_map(|recorded| recorded.handles.iter().cloned())
    }

    /// The files that have lost a name.
    pub(super) fn removed_files(&self) -> impl Iterator<Item = &File> {
        let removals = self
            .0
            .iter()
            .filter(|recorded| recorded.naming.previous.as_ref().is_some_and(|about| !about.is_dir()));
        removals.filter_map(|recorded| Some(&*recorded.handles.last()?.1))
    }
}
