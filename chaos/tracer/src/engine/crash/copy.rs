//! Copies files with all that a store may notice: holes, hard links, owners, times and extended attributes.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File, Metadata};
use std::io;
use std::os::unix::ffi::OsStringExt;
use std::os::unix::fs::{FileExt, MetadataExt, lchown, symlink};
use std::path::{Path, PathBuf};

use rustix::fs::{XattrFlags, getxattr, listxattr, readlinkat, setxattr};

use super::{Inode, PAGE_BYTES, handle, inode, path_of};
use crate::engine::journal::data_ranges;

const CHUNK_BYTES: u64 = 1 << 20;
/// The limit of Linux for the names of the attributes of a file, and for each value.
const ATTRIBUTE_BYTES_MAX: usize = 64 << 10;

/// It differs after any change of a file, except through a mapping.
pub(super) type Stamp = (Inode, i64, i64);

#[derive(Default)]
pub(super) struct Copier {
    /// Where the copy of each inode is.
    pub(super) copied: HashMap<Inode, PathBuf>,
    /// Earlier copies that nobody changes. A file with such a stamp is linked, and not copied.
    pub(super) earlier: HashMap<Stamp, PathBuf>,
    /// The stamp of each file that was copied or linked.
    pub(super) stamps: HashMap<Stamp, PathBuf>,
    pub(super) bytes: u64,
}

impl Copier {
    /// `to` must not exist, unless both are directories. Sockets and the like are left out.
    pub(super) fn copy(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        match handle(from) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            opened => opened.and_then(|file| self.copy_open(&file, to)),
        }
    }

    pub(super) fn copy_open(&mut self, file: &File, to: &Path) -> io::Result<()> {
        let (from, about) = (path_of(file), file.metadata()?);
        let stamp = (inode(&about), about.ctime(), about.ctime_nsec());
        if let Some(copy) = self.copied.get(&stamp.0) {
            return fs::hard_link(copy, to);
        }
        if about.is_symlink() {
            symlink(OsString::from_vec(readlinkat(file, "", Vec::new())?.into_bytes()), to)?;
        } else if about.is_dir() {
            fs::create_dir_all(to)?;
            for entry in fs::read_dir(&from)? {
                let name = entry?.file_name();
                self.copy(&from.join(&name), &to.join(&name))?;
            }
            copy_attributes(&from, &about, to)?;
        } else if about.is_file() {
            if self.earlier.get(&stamp).is_none_or(|copy| fs::hard_link(copy, to).is_err()) {
                self.copy_data(&File::open(&from)?, &about, to)?;
                copy_attributes(&from, &about, to)?;
            }
            // Whole seconds would not tell two changes apart.
            self.stamps.extend((stamp.2 != 0).then(|| (stamp, to.to_owned())));
        } else {
            return Ok(());
        }
        self.copied.insert(stamp.0, to.to_owned());
        Ok(())
    }

    fn copy_data(&mut self, file: &File, about: &Metadata, to: &Path) -> io::Result<()> {
        static ZEROS: [u8; PAGE_BYTES as usize] = [0; PAGE_BYTES as usize];
        let (copy, mut buffer) = (File::create_new(to)?, vec![0; about.len().min(CHUNK_BYTES) as usize]);
        copy.set_len(about.len())?;
        for range in data_ranges(file, 0..about.len()) {
            for start in range.clone().step_by(CHUNK_BYTES as usize) {
                let chunk = &mut buffer[..(range.end - start).min(CHUNK_BYTES) as usize];
                file.read_exact_at(chunk, start)?;
                for (page, at) in chunk.chunks(ZEROS.len()).zip((start..).step_by(ZEROS.len())) {
                    if *page != ZEROS[..page.len()] {
                        copy.write_all_at(page, at)?;
                        self.bytes += PAGE_BYTES;
                    }
                }
            }
        }
        copy.set_modified(about.modified()?)
    }
}

fn copy_attributes(from: &Path, about: &Metadata, to: &Path) -> io::Result<()> {
    let [mut names, mut buffer] = [(); 2].map(|()| vec![0; ATTRIBUTE_BYTES_MAX]);
    // Not every file system has attributes, and not every user may set all of them.
    let len = listxattr(from, &mut names[..]).unwrap_or(0);
    for name in names[..len].split(|byte| *byte == 0).filter(|name| !name.is_empty()) {
        let _ = getxattr(from, name, &mut buffer[..])
            .and_then(|len| setxattr(to, name, &buffer[..len], XattrFlags::empty()));
    }
    copy_owner(about, to)
}

/// The node may run as another user.
pub(super) fn copy_owner(about: &Metadata, to: &Path) -> io::Result<()> {
    if fs::metadata(to)?.uid() != about.uid() {
        lchown(to, Some(about.uid()), Some(about.gid()))?;
    }
    fs::set_permissions(to, about.permissions())
}

/// Removes a file or a directory, if it exists.
pub(super) fn remove(path: &Path) -> io::Result<()> {
    match fs::symlink_metadata(path) {
        Ok(about) if about.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(_) => Ok(()),
    }
}
