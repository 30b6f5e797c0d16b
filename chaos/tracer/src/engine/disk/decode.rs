//! Finds out from the arguments of a system call what it is about to do.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::{fs, io};

use super::calls::{FileCall, Resize, Sync, WHOLE_FILE, Write};
use super::paths::{DataDirectory, Target};
use crate::Operation;
use crate::engine::abi::*;
use crate::engine::crash::{PAGE_BYTES, inode};
use crate::engine::journal::NameChange;
use crate::engine::thread::{Call, Thread, field};

// The operations of Linux AIO that change a file or sync it.
const AIO_PWRITE: u16 = 1;
const AIO_FSYNC: u16 = 2;
const AIO_FDSYNC: u16 = 3;
const AIO_PWRITEV: u16 = 8;
const WORKING_DIRECTORY: u64 = AT_FDCWD as u64;

/// What a call is about to do. Fails with `NotFound` if that does not concern the data of the node.
pub(super) fn decode(call: &Call, data: &DataDirectory) -> io::Result<FileCall> {
    let (thread, [a, b, c, d, e, f]) = (call.thread, call.arguments());
    let decoder = Decoder { thread, data };
    let word = |address| thread.read(address).map(|[word]| word.cast_unsigned());
    let vectors = || Some(decoder.length_of_vectors(b, c));
    match call.number() {
        SYS_read | SYS_pread64 | SYS_readv | SYS_preadv | SYS_preadv2 => decoder.file(a).map(FileCall::Read),
        SYS_write => decoder.write(a, None, || Some(c), 0),
        SYS_pwrite64 => decoder.write(a, Some(d), || Some(c), 0),
        SYS_writev => decoder.write(a, None, vectors, 0),
        SYS_pwritev => decoder.write(a, Some(d), vectors, 0),
        SYS_pwritev2 => decoder.write(a, (d != u64::MAX).then_some(d), vectors, f as i32),
        SYS_sendfile => decoder.write(a, None, || None, 0),
        SYS_splice | SYS_copy_file_range => decoder.write(c, word(d), || None, 0),
        SYS_io_submit => {
            let requests = (0..b).map_while(|index| thread.read(word(c.wrapping_add(8 * index))?));
            let calls = Vec::from_iter(requests.filter_map(|request| decoder.submit(request).ok()));
            concerning((!calls.is_empty()).then_some(FileCall::Submit(calls)))
        }
        SYS_mmap => decoder.map(e, c as i32),
        SYS_mprotect => {
            let targets = Vec::from_iter(
                data.mappings(thread, &(a..a.saturating_add(b))).into_iter().map(|(target, _)| target),
            );
            concerning((!targets.is_empty()).then_some(FileCall::Map(targets)))
        }
        SYS_fsync | SYS_fdatasync => {
            Ok(Sync::of(data.descriptor(thread, a)?, WHOLE_FILE, call.number() == SYS_fdatasync))
        }
        SYS_msync => {
            let mappings = data.mappings(thread, &(a..a.saturating_add(b))).into_iter();
            let syncs =
                Vec::from_iter(mappings.map(|(target, bytes)| Sync { target, bytes, is_data_only: true }));
            concerning((!syncs.is_empty()).then_some(FileCall::Sync(syncs)))
        }
        SYS_sync_file_range => Ok(FileCall::WriteOut(decoder.file(a)?, None)),
        SYS_sync => Ok(FileCall::SyncAll),
        SYS_syncfs => concerning(
            (data.descriptor(thread, a)?.about.dev() == fs::metadata(&data.real)?.dev())
                .then_some(FileCall::SyncAll),
        ),
        SYS_ftruncate => concerning(resize(decoder.any_file(a)?, b, false)),
        SYS_truncate => {
            concerning(decoder.followed(WORKING_DIRECTORY, a).and_then(|target| resize(target, b, false)))
        }
        SYS_fallocate => {
            decoder.allocate(a, b as i32, c.min(WHOLE_FILE.end)..c.saturating_add(d).min(WHOLE_FILE.end))
        }
        SYS_creat => decoder.open(WORKING_DIRECTORY, a, O_CREAT | O_TRUNC),
        SYS_open => decoder.open(WORKING_DIRECTORY, a, b as i32),
        SYS_openat => decoder.open(a, b, c as i32),
        SYS_openat2 => decoder.open(a, b, word(c).unwrap_or(0) as i32),
        SYS_mkdir => decoder.open(WORKING_DIRECTORY, a, O_CREAT),
        SYS_mkdirat => decoder.open(a, b, O_CREAT),
        SYS_link => decoder.link(WORKING_DIRECTORY, b),
        SYS_symlink => decoder.open(WORKING_DIRECTORY, b, O_CREAT),
        SYS_linkat => decoder.link(c, d),
        SYS_symlinkat => decoder.open(b, c, O_CREAT),
        SYS_unlink | SYS_rmdir => decoder.remove(WORKING_DIRECTORY, a),
        SYS_unlinkat => decoder.remove(a, b),
        SYS_rename => decoder.rename([WORKING_DIRECTORY, a, WORKING_DIRECTORY, b], 0),
        SYS_renameat => decoder.rename([a, b, c, d], 0),
        SYS_renameat2 => decoder.rename([a, b, c, d], e as u32),
        SYS_statfs => {
            concerning(data.followed(thread, WORKING_DIRECTORY, a)?.is_relative().then_some(FileCall::Space))
        }
        SYS_fstatfs => concerning(data.descriptor(thread, a)?.name.is_relative().then_some(FileCall::Space)),
        _ => concerning(None),
    }
}

fn concerning<T>(found: Option<T>) -> io::Result<T> {
    found.ok_or_else(|| io::ErrorKind::NotFound.into())
}

pub(super) fn flags_and_position(thread: Thread, descriptor: u64) -> io::Result<(i32, u64)> {
    let info = fs::read_to_string(thread.proc(format_args!("fdinfo/{}", descriptor as i32)))?;
    let number = |key, radix| {
        field(&info, key)
            .and_then(|text| u64::from_str_radix(text, radix).ok())
            .ok_or(io::ErrorKind::InvalidData)
    };
    Ok((number("flags:", 8)? as i32, number("pos:", 10)?))
}

struct Decoder<'a> {
    thread: Thread,
    data: &'a DataDirectory,
}

impl Decoder<'_> {
    fn file(&self, descriptor: u64) -> io::Result<Target> {
        concerning(Some(self.data.descriptor(self.thread, descriptor)?).filter(Target::is_data_file))
    }

    /// Also a file outside of the data directory, unless it has no name or is the node's output.
    fn any_file(&self, descriptor: u64) -> io::Result<Target> {
        let target = self.data.descriptor(self.thread, descriptor)?;
        concerning(
            (target.is_data_file()
                || (target.about.is_file() && target.about.nlink() > 0 && !self.is_output(&target)))
            .then_some(target),
        )
    }

    fn map(&self, descriptor: u64, protection: i32) -> io::Result<FileCall> {
        let target = self.any_file(descriptor)?;
        if protection & PROT_WRITE != 0 {
            return Ok(FileCall::Map(vec![target]));
        }
        concerning(
            (flags_and_position(self.thread, descriptor)?.0 & O_RDWR != 0).then_some(FileCall::MapReadOnly),
        )
    }

    /// What the path leads to, if it exists. A symbolic link is followed.
    fn followed(&self, directory: u64, path: u64) -> Option<Target> {
        self.data.existing(&self.data.followed(self.thread, directory, path).ok()?)
    }

    /// The length of a copy between descriptors is unknown: it counts as a write of the rest of the file, and of one more page.
    fn write(
        &self,
        descriptor: u64,
        offset: Option<u64>,
        len: impl Fn() -> Option<u64>,
        options: i32,
    ) -> io::Result<FileCall> {
        let target = self.any_file(descriptor)?;
        let (flags, position) = flags_and_position(self.thread, descriptor)?;
        let is_synchronous = flags & O_DSYNC != 0 || options & (RWF_DSYNC | RWF_SYNC) != 0;
        if target.name.is_absolute() {
            return Ok(FileCall::WriteOutside(target, is_synchronous));
        }
        let appends = flags & O_APPEND != 0 || options & RWF_APPEND != 0;
        let start = if appends { target.about.len() } else { offset.unwrap_or(position) };
        // The kernel refuses a negative offset, and writes at most 2 GiB at once.
        concerning(i64::try_from(start).ok())?;
        let len = len().unwrap_or(target.about.len().saturating_sub(start) + PAGE_BYTES).min(i32::MAX as u64);
        Ok(FileCall::Write(Write {
            target,
            descriptor,
            bytes: start..start + len,
            is_synchronous,
            is_direct: flags & O_DIRECT != 0,
            is_positioned: offset.is_some() && !appends,
        }))
    }

    fn length_of_vectors(&self, address: u64, count: u64) -> u64 {
        let lengths = (0..count.min(UIO_MAXIOV as u64))
            .filter_map(|index| self.thread.read(address.wrapping_add(16 * index + 8)));
        lengths.fold(0, |sum, [len]| sum.saturating_add(len.cast_unsigned()))
    }

    /// The `request` is the first words of an `iocb`.
    fn submit(&self, request: [i64; 6]) -> io::Result<FileCall> {
        let [_, options, operation, buffer, count, offset] = request.map(i64::cast_unsigned);
        let (descriptor, options) = (operation >> 32, (options >> 32) as i32);
        match operation as u16 {
            AIO_PWRITE => self.write(descriptor, Some(offset), || Some(count), options),
            AIO_PWRITEV => {
                self.write(descriptor, Some(offset), || Some(self.length_of_vectors(buffer, count)), options)
            }
            sync @ (AIO_FSYNC | AIO_FDSYNC) => {
                Ok(Sync::of(self.data.descriptor(self.thread, descriptor)?, WHOLE_FILE, sync == AIO_FDSYNC))
            }
            _ => concerning(None),
        }
    }

    fn allocate(&self, descriptor: u64, mode: i32, bytes: std::ops::Range<u64>) -> io::Result<FileCall> {
        let target = self.file(descriptor)?;
        let (len, reserves) = (target.about.len(), mode & !FALLOC_FL_KEEP_SIZE == 0);
        if reserves && bytes.end <= len.min(target.allocated()) {
            return concerning((mode == 0).then_some(FileCall::WriteOut(target, Some(bytes.end))));
        }
        let end = bytes.end;
        let is_visible =
            (!reserves && bytes.start < len) || (mode & FALLOC_FL_KEEP_SIZE == 0 && bytes.end > len);
        let cleared = match mode {
            _ if reserves => 0..0,
            FALLOC_FL_COLLAPSE_RANGE | FALLOC_FL_INSERT_RANGE => bytes.start..WHOLE_FILE.end,
            _ => bytes,
        };
        Ok(FileCall::Resize(Resize {
            target,
            cleared,
            is_rewrite: false,
            reserved: reserves.then_some(end),
            is_visible,
        }))
    }

    fn open(&self, directory: u64, path: u64, flags: i32) -> io::Result<FileCall> {
        let name = self.data.entry(self.thread, directory, path)?;
        concerning(match self.data.existing(&name) {
            None => (flags & O_CREAT != 0).then(|| naming(Operation::Create, name, true)),
            Some(_) if flags & (O_TRUNC | O_EXCL) != O_TRUNC => None,
            Some(_) => self
                .followed(directory, path)
                .filter(|target| !self.is_output(target))
                .and_then(|target| resize(target, 0, true)),
        })
    }

    fn link(&self, directory: u64, path: u64) -> io::Result<FileCall> {
        let name = self.data.entry(self.thread, directory, path)?;
        concerning(self.data.existing(&name).is_none().then(|| naming(Operation::Create, name, false)))
    }

    fn remove(&self, directory: u64, path: u64) -> io::Result<FileCall> {
        let target = self.data.existing(&self.data.entry(self.thread, directory, path)?);
        // A socket or the like holds no data.
        let target = target.filter(|target| {
            target.name.is_relative()
                || target.about.is_file()
                || target.about.is_dir()
                || target.about.is_symlink()
        });
        concerning(target.map(|target| naming(Operation::Remove, target.name, false)))
    }

    fn is_output(&self, target: &Target) -> bool {
        self.data.outputs.contains(&inode(&target.about))
    }

    fn rename(&self, [old_directory, old, new_directory, new]: [u64; 4], flags: u32) -> io::Result<FileCall> {
        let from = self.data.entry(self.thread, old_directory, old)?;
        let to = self.data.entry(self.thread, new_directory, new)?;
        concerning(self.data.existing(&from))?;
        let exchanges = flags & RENAME_EXCHANGE != 0;
        Ok(FileCall::Name(Operation::Rename, NameChange { from: Some(from), to, exchanges, is_new: false }))
    }
}

fn resize(target: Target, len: u64, is_rewrite: bool) -> Option<FileCall> {
    if target.is_data_file() {
        return Some(Resize::to(target, len, is_rewrite));
    }
    (target.about.is_file() && target.about.len() != len).then_some(FileCall::WriteOutside(target, false))
}

fn naming(operation: Operation, to: PathBuf, is_new: bool) -> FileCall {
    FileCall::Name(operation, NameChange { from: None, to, exchanges: false, is_new })
}
