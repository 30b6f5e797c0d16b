//! Finds the files that a thread means by its descriptors, paths and addresses, and whether they are in the data directory.

use std::fs::{self, File, Metadata};
use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use nix::libc;
use nix::unistd::{Whence, lseek};

use crate::engine::crash::{Inode, PAGE_BYTES};
use crate::engine::thread::Thread;

/// The data directory of the node. It may also be a single file.
pub(super) struct DataDirectory {
    pub(super) real: PathBuf,
    /// The path that the node was given. In the node's mount namespace, that may be a mount instead of a symbolic link.
    given: PathBuf,
    /// The files that take the standard output and error of the node.
    pub(super) outputs: Vec<Inode>,
}

/// A file or directory that exists.
#[derive(Clone)]
pub(in crate::engine) struct Target {
    /// A path by which the tracer can open it.
    pub(in crate::engine) path: PathBuf,
    /// Its path below the data directory; or an absolute one, if it is elsewhere.
    pub(in crate::engine) name: PathBuf,
    pub(in crate::engine) about: Metadata,
}

impl Target {
    /// The bytes in the blocks of the file.
    pub(super) fn allocated(&self) -> u64 {
        self.about.blocks() * 512
    }

    /// Where the blocks end that the file has from `offset` on. They may be reserved beyond its end.
    pub(super) fn allocated_until(&self, offset: u64) -> u64 {
        if self.allocated() >= self.about.len() {
            return end_of_blocks(self.about.len(), self.allocated());
        }
        let hole = File::open(&self.path)
            .ok()
            .and_then(|file| lseek(file, offset.cast_signed(), Whence::SeekHole).ok());
        hole.map_or(self.about.len(), i64::cast_unsigned)
    }

    pub(in crate::engine) fn is_data_file(&self) -> bool {
        self.name.is_relative() && self.about.is_file()
    }
}

/// The end of a file without holes. Its `allocated` bytes include its tree of extents, which has no room for data: ext4 keeps four extents in
/// the inode, and 340 in each further block.
fn end_of_blocks(len: u64, allocated: u64) -> u64 {
    let tree_max = if len > 4 * PAGE_BYTES { PAGE_BYTES + len / 340 } else { 0 };
    if allocated > len.next_multiple_of(PAGE_BYTES) + tree_max { allocated } else { len }
}

impl DataDirectory {
    pub(super) fn new(given: &Path) -> io::Result<DataDirectory> {
        let real = given.canonicalize().or_else(|error| {
            let (parent, name) = given.parent().zip(given.file_name()).ok_or(error)?;
            parent.canonicalize().map(|parent| parent.join(name))
        })?;
        Ok(DataDirectory { real, given: given.to_owned(), outputs: Vec::new() })
    }

    /// See [`Target::name`].
    fn name(&self, path: &Path) -> PathBuf {
        match path.strip_prefix(&self.real).or_else(|_| path.strip_prefix(&self.given)) {
            Ok(name) if name.as_os_str().is_empty() => ".".into(),
            name => name.unwrap_or(path).to_owned(),
        }
    }

    /// The file behind a descriptor. Fails with `NotFound` for sockets and pipes.
    pub(super) fn descriptor(&self, thread: Thread, descriptor: u64) -> io::Result<Target> {
        let path = thread.proc(format_args!("fd/{}", descriptor as i32));
        let link = Some(fs::read_link(&path)?).filter(|link| link.is_absolute());
        let name = self.name(&link.ok_or(io::ErrorKind::NotFound)?);
        Ok(Target { about: fs::metadata(&path)?, name, path })
    }

    /// The [name](Target::name) for the path at `address`, which need not exist. A relative path starts at the descriptor `directory`.
    pub(super) fn entry(&self, thread: Thread, directory: u64, address: u64) -> io::Result<PathBuf> {
        let path = reachable(thread, directory as i32, address)?;
        let (parent, name) = path.parent().zip(path.file_name()).ok_or(io::ErrorKind::NotFound)?;
        Ok(self.name(&resolved(parent)?.join(name)))
    }

    /// The name of what the path at `address` leads to.
    pub(super) fn followed(&self, thread: Thread, directory: u64, address: u64) -> io::Result<PathBuf> {
        Ok(self.name(&resolved(&reachable(thread, directory as i32, address)?)?))
    }

    /// What has this name. A symbolic link is not followed.
    pub(super) fn existing(&self, name: &Path) -> Option<Target> {
        let path: PathBuf = self.real.join(name).components().collect();
        Some(Target { about: fs::symlink_metadata(&path).ok()?, name: name.to_owned(), path })
    }

    /// The files that have names and are shared at these addresses, each with its bytes there.
    pub(super) fn mappings(&self, thread: Thread, addresses: &Range<u64>) -> Vec<(Target, Range<u64>)> {
        let maps = fs::read(thread.proc("maps")).unwrap_or_default();
        let mapping = |line: &str| {
            let (all, mut fields) = (mapped_range(line)?, line.split(' ').skip(1));
            let (start, end) = (
                all.start.max(addresses.start),
                all.end.min(addresses.end.div_ceil(PAGE_BYTES).saturating_mul(PAGE_BYTES)),
            );
            fields.next().filter(|permissions| start < end && permissions.ends_with('s'))?;
            let offset = u64::from_str_radix(fields.next()?, 16).ok()?;
            let target = self.existing(&self.name(line[line.find('/')?..].as_ref()))?;
            target.about.is_file().then(|| (target, offset + (start - all.start)..offset + (end - all.start)))
        };
        String::from_utf8_lossy(&maps).lines().filter_map(mapping).collect()
    }
}

/// The path at `address`, as the tracer has to write it.
fn reachable(thread: Thread, directory: i32, address: u64) -> io::Result<PathBuf> {
    let path = thread.read_path(address);
    let start = match directory {
        _ if path.as_ref().is_some_and(|path| path.is_absolute()) => thread.proc("root"),
        libc::AT_FDCWD => thread.proc("cwd"),
        directory => thread.proc(format_args!("fd/{directory}")),
    };
    // This fails for a process that may not be inspected, which is not the same as a wrong path.
    fs::read_link(&start)?;
    let path = path.ok_or(io::ErrorKind::NotFound)?;
    Ok(start.join(path.strip_prefix("/").unwrap_or(&path)))
}

/// The path without links, in the mount namespace of the node. If it leads nowhere, the node's call fails as well.
fn resolved(path: &Path) -> io::Result<PathBuf> {
    let file = File::options()
        .read(true)
        .custom_flags(libc::O_PATH)
        .open(path)
        .map_err(|_| io::ErrorKind::NotFound)?;
    fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))
}

/// The addresses in a line of `/proc/PID/maps`.
pub(in crate::engine) fn mapped_range(line: &str) -> Option<Range<u64>> {
    let mut ends = line.split(['-', ' ']).map(|end| u64::from_str_radix(end, 16).ok());
    Some(ends.next()??..ends.next()??)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_of_extents_is_no_room_and_reserved_blocks_are() {
        let ends = [(87, 88), (87, 100), (1, 2)]
            .map(|(len, allocated)| end_of_blocks(len * PAGE_BYTES, allocated * PAGE_BYTES));
        assert_eq!(ends, [87, 100, 2].map(|pages| pages * PAGE_BYTES));
    }
}
