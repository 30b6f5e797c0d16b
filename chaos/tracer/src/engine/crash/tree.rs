//! Applies a state to files: those of the node, or a copy of them.

use std::collections::HashMap;
use std::fs::{self, File, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::rc::Rc;

use nix::libc;
use rustix::fs::{AtFlags, CWD, RenameFlags, linkat, renameat_with};

use super::copy::{Copier, copy_owner, remove};
use super::{Entry, Inode, Naming, State, inode};

/// Refers to a file, a directory or a symbolic link wherever it is moved. While it is open, nothing else gets its inode.
pub(in crate::engine) fn handle(path: &Path) -> io::Result<Rc<File>> {
    File::options().read(true).custom_flags(libc::O_PATH | libc::O_NOFOLLOW).open(path).map(Rc::new)
}

pub(in crate::engine) fn path_of(file: &File) -> PathBuf {
    format!("/proc/self/fd/{}", file.as_raw_fd()).into()
}

/// Opens a file again for writing, even if it is read-only or has no name. While the node runs, that would keep it from executing the file.
pub(in crate::engine) fn writable(file: &File) -> io::Result<File> {
    let (path, permissions) = (path_of(file), file.metadata()?.permissions());
    let open = || File::options().write(true).open(&path);
    open().or_else(|_| {
        fs::set_permissions(&path, Permissions::from_mode(0o600))?;
        let opened = open();
        fs::set_permissions(&path, permissions).and(opened)
    })
}

/// The files and directories that a state may refer to, by the inodes that they had on the node.
pub(in crate::engine) struct Tree(pub(in crate::engine) HashMap<Inode, Rc<File>>);

impl State {
    /// The inodes that it refers to.
    pub(super) fn inodes(&self) -> impl Iterator<Item = Inode> {
        let of_namings = self.lost_namings.iter().flat_map(|naming| {
            naming.entries().map(|entry| entry.0).chain(naming.previous.as_ref().map(inode))
        });
        self.patches.iter().map(|patch| patch.inode).chain(of_namings)
    }
}

impl Tree {
    pub(in crate::engine) fn apply(mut self, state: &State) -> io::Result<()> {
        for patch in &state.patches {
            // A copy lacks the files that have lost their names for good.
            let Some(file) = self.0.get(&patch.inode) else {
                continue;
            };
            let file = writable(file)?;
            file.set_len(patch.len)?;
            patch.bytes.iter().try_for_each(|(at, bytes)| file.write_all_at(bytes, *at))?;
        }
        for naming in state.lost_namings.iter().rev() {
            match self.undo(naming) {
                // Its directory is gone for good, or a process outside of the node has removed it.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                undone => undone.map_err(|error| io::Error::other(format!("{}: {error}", naming.shown)))?,
            }
        }
        Ok(())
    }

    fn file(&self, inode: Inode) -> io::Result<PathBuf> {
        self.0.get(&inode).map(|file| path_of(file)).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn path(&self, (directory, name): &Entry) -> io::Result<PathBuf> {
        Ok(self.file(*directory)?.join(name))
    }

    fn undo(&mut self, naming: &Naming) -> io::Result<()> {
        let to = self.path(&naming.to)?;
        match &naming.from {
            Some(from) if naming.exchanges => {
                renameat_with(CWD, &to, CWD, self.path(from)?, RenameFlags::EXCHANGE)?
            }
            Some(from) => fs::rename(&to, self.path(from)?)?,
            // After a removal, only a socket or the like can have taken the name unseen.
            None => remove(&to)?,
        }
        let Some(about) = &naming.previous else {
            return Ok(());
        };
        if about.is_dir() {
            fs::create_dir(&to)?;
            self.0.insert(inode(about), handle(&to)?);
            return copy_owner(about, &to);
        }
        let file = self.file(inode(about))?;
        // It has no other name only if none could be made beside the data directory.
        if linkat(CWD, &file, CWD, &to, AtFlags::SYMLINK_FOLLOW).is_err() {
            Copier::default().copy_open(&self.0[&inode(about)], &to)?;
        }
        Ok(())
    }
}
