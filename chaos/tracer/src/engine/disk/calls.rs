//! The system calls on files, and what each is about to do.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::libc;

use super::paths::{DataDirectory, Target};
use crate::engine::abi::*;
use crate::engine::filter::{Argument, Filter};
use crate::engine::journal::PAGE_BYTES;
use crate::engine::thread::{Call, Thread, field};
use crate::{Operation, Watch};

/// The operations of Linux AIO that change a file or sync it: `PWRITE`, `FSYNC`, `FDSYNC` and `PWRITEV`.
const AIO_CHANGES: [u16; 4] = [1, 2, 3, 8];
const WORKING_DIRECTORY: u64 = AT_FDCWD as u64;

pub(in crate::engine) fn add_calls(filter: &mut Filter, watch: Watch) {
    if watch.reads {
        filter.stop(&[SYS_read, SYS_pread64, SYS_readv, SYS_preadv, SYS_preadv2]);
    }
    if !watch.disks {
        return;
    }
    filter.stop(&[SYS_write, SYS_pwrite64, SYS_writev, SYS_pwritev, SYS_pwritev2]);
    filter.stop(&[SYS_sendfile, SYS_splice, SYS_copy_file_range, SYS_io_submit]);
    filter.stop(&[SYS_fsync, SYS_fdatasync]);
    filter.stop(&[SYS_sync, SYS_syncfs, SYS_statfs, SYS_fstatfs]);
    filter.stop(&[SYS_truncate, SYS_ftruncate, SYS_fallocate]);
    filter.stop(&[SYS_creat, SYS_openat2, SYS_mkdir, SYS_mkdirat]);
    filter.stop(&[SYS_link, SYS_linkat, SYS_symlink, SYS_symlinkat]);
    filter.stop(&[SYS_rename, SYS_renameat, SYS_renameat2]);
    filter.stop(&[SYS_unlink, SYS_unlinkat, SYS_rmdir]);
    for flag in [O_CREAT, O_TRUNC] {
        filter.stop_if(SYS_open, &[Argument::Bits(1, flag, flag)]);
        filter.stop_if(SYS_openat, &[Argument::Bits(2, flag, flag)]);
    }
    filter.stop_if(SYS_msync, &[Argument::Bits(2, MS_SYNC, MS_SYNC)]);
    let shares_file = Argument::Bits(3, MAP_SHARED | MAP_ANONYMOUS, MAP_SHARED);
    filter.stop_if(
        SYS_mmap,
        &[Argument::Bits(2, PROT_WRITE, PROT_WRITE), shares_file],
    );
}

/// What a call is about to do. Paths are [names](Target::name).
pub(super) enum FileCall {
    Read(Target),
    Write(Write),
    /// Writes or syncs these files, at least one, with Linux AIO. The tracer cannot see when that happens.
    Submit(Vec<Target>),
    /// Maps a file for writing.
    Map(Target),
    Sync(Target),
    SyncAll,
    /// Gives a file this length.
    Resize(Target, u64),
    /// Opens a file with `O_TRUNC`.
    Rewrite(Target),
    /// Reserves space, and gives the file this length.
    Reserve(Target, u64),
    /// Zeroes or moves bytes of a file.
    Punch(Target),
    Create(PathBuf),
    Remove(PathBuf),
    Rename {
        from: PathBuf,
        to: PathBuf,
        exchanges: bool,
    },
    /// Asks for the free space.
    Space,
}

pub(super) struct Write {
    pub(super) target: Target,
    pub(super) descriptor: u64,
    pub(super) bytes: Range<u64>,
    /// Whether the data is durable when the call returns.
    pub(super) is_synchronous: bool,
    pub(super) is_direct: bool,
    /// Whether the call names its offset. Otherwise another thread may move it, and a failure must not.
    pub(super) is_positioned: bool,
}

impl FileCall {
    /// The operation for rules, and its names. Only those of a rename differ.
    pub(super) fn operation(&self) -> Option<(Operation, [&Path; 2])> {
        let (operation, name): (_, &Path) = match self {
            FileCall::Read(target) => (Operation::Read, &target.name),
            FileCall::Write(write) => (Operation::Write, &write.target.name),
            FileCall::Submit(targets) => (Operation::Sync, &targets[0].name),
            FileCall::Sync(target) => (Operation::Sync, &target.name),
            FileCall::SyncAll => (Operation::Sync, ".".as_ref()),
            FileCall::Resize(target, _)
            | FileCall::Rewrite(target)
            | FileCall::Reserve(target, _)
            | FileCall::Punch(target) => (Operation::Resize, &target.name),
            FileCall::Create(name) => (Operation::Create, name),
            FileCall::Remove(name) => (Operation::Remove, name),
            FileCall::Rename { from, to, .. } => return Some((Operation::Rename, [to, from])),
            FileCall::Map(_) | FileCall::Space => return None,
        };
        Some((operation, [name; 2]))
    }

    pub(super) fn needs_space(&self) -> bool {
        match self {
            FileCall::Write(write) => write.room() < write.len(),
            FileCall::Reserve(..) | FileCall::Create(_) => true,
            _ => false,
        }
    }
}

impl Write {
    pub(super) fn len(&self) -> u64 {
        self.bytes.end - self.bytes.start
    }

    /// How many bytes can be written without a new block.
    pub(super) fn room(&self) -> u64 {
        self.target
            .allocated_until(self.bytes.start)
            .next_multiple_of(PAGE_BYTES)
            .saturating_sub(self.bytes.start)
    }

    /// A call that writes only the first bytes: at least one, and at most `len`.
    pub(super) fn shortened(&self, call: Call, len: u64) -> Option<Call> {
        let [_, buffer, whole, ..] = call.arguments();
        let (number, [buffer, available]) = match call.number() {
            SYS_write | SYS_pwrite64 => (call.number(), [buffer, whole]),
            SYS_writev => (SYS_write, call.thread.read(buffer)?.map(i64::cast_unsigned)),
            SYS_pwritev => (SYS_pwrite64, call.thread.read(buffer)?.map(i64::cast_unsigned)),
            _ => return None,
        };
        let unit = if self.is_direct { PAGE_BYTES } else { 1 };
        let len = len.min(available) / unit * unit;
        (1..self.len()).contains(&len).then(|| {
            call.with_number(number)
                .with_argument(1, buffer)
                .with_argument(2, len)
        })
    }
}

/// What a call is about to do. Fails with `NotFound` if that does not concern the data of the node.
pub(super) fn decode(call: &Call, data: &DataDirectory) -> io::Result<FileCall> {
    let (thread, [a, b, c, d, e, f]) = (call.thread, call.arguments());
    let decoder = Decoder { thread, data };
    let word = |address| thread.read(address).map(|[word]| word.cast_unsigned());
    let vectors = || {
        let lengths = (0..c.min(UIO_MAXIOV as u64)).filter_map(|index| word(b.wrapping_add(16 * index + 8)));
        Some(lengths.fold(0, u64::saturating_add))
    };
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
            decoder.submit((0..b).map_while(|index| word(word(c.wrapping_add(8 * index))?.wrapping_add(16))))
        }
        SYS_mmap => decoder.file(e).map(FileCall::Map),
        SYS_fsync | SYS_fdatasync => data.descriptor(thread, a).map(FileCall::Sync),
        SYS_msync => Ok(data
            .mapping(thread, a..a.saturating_add(b))
            .map_or(FileCall::SyncAll, FileCall::Sync)),
        SYS_sync | SYS_syncfs => Ok(FileCall::SyncAll),
        SYS_ftruncate => Ok(FileCall::Resize(decoder.file(a)?, b)),
        SYS_truncate => {
            let target = data.existing(&decoder.name(WORKING_DIRECTORY, a)?);
            concerning(
                target
                    .filter(Target::is_data_file)
                    .map(|target| FileCall::Resize(target, b)),
            )
        }
        SYS_fallocate => decoder.allocate(a, b as i32, c.saturating_add(d)),
        SYS_creat => decoder.open(WORKING_DIRECTORY, a, O_CREAT | O_TRUNC),
        SYS_open => decoder.open(WORKING_DIRECTORY, a, b as i32),
        SYS_openat => decoder.open(a, b, c as i32),
        SYS_openat2 => decoder.open(a, b, word(c).unwrap_or(0) as i32),
        SYS_mkdir => decoder.open(WORKING_DIRECTORY, a, O_CREAT),
        SYS_mkdirat => decoder.open(a, b, O_CREAT),
        SYS_link | SYS_symlink => decoder.open(WORKING_DIRECTORY, b, O_CREAT),
        SYS_linkat => decoder.open(c, d, O_CREAT),
        SYS_symlinkat => decoder.open(b, c, O_CREAT),
        SYS_unlink | SYS_rmdir => decoder.remove(WORKING_DIRECTORY, a),
        SYS_unlinkat => decoder.remove(a, b),
        SYS_rename => decoder.rename([WORKING_DIRECTORY, a, WORKING_DIRECTORY, b], 0),
        SYS_renameat => decoder.rename([a, b, c, d], 0),
        SYS_renameat2 => decoder.rename([a, b, c, d], e as u32),
        SYS_statfs => concerning(data.followed(thread, a)?.is_relative().then_some(FileCall::Space)),
        SYS_fstatfs => concerning(
            data.descriptor(thread, a)?
                .name
                .is_relative()
                .then_some(FileCall::Space),
        ),
        _ => concerning(None),
    }
}

fn concerning<T>(found: Option<T>) -> io::Result<T> {
    found.ok_or_else(|| io::ErrorKind::NotFound.into())
}

struct Decoder<'a> {
    thread: Thread,
    data: &'a DataDirectory,
}

impl Decoder<'_> {
    fn file(&self, descriptor: u64) -> io::Result<Target> {
        concerning(Some(self.data.descriptor(self.thread, descriptor)?).filter(Target::is_data_file))
    }

    fn name(&self, directory: u64, path: u64) -> io::Result<PathBuf> {
        concerning(Some(self.data.entry(self.thread, directory, path)?).filter(|name| name.is_relative()))
    }

    /// The length of a copy between descriptors is unknown: it counts as a write of the rest of the file, and of one more page.
    fn write(
        &self,
        descriptor: u64,
        offset: Option<u64>,
        len: impl Fn() -> Option<u64>,
        options: i32,
    ) -> io::Result<FileCall> {
        let target = self.file(descriptor)?;
        let info = fs::read_to_string(self.thread.proc(format_args!("fdinfo/{}", descriptor as i32)))?;
        let number = |key, radix| {
            field(&info, key)
                .and_then(|text| u64::from_str_radix(text, radix).ok())
                .ok_or(io::ErrorKind::InvalidData)
        };
        let flags = number("flags:", 8)? as i32;
        let appends = flags & O_APPEND != 0 || options & RWF_APPEND != 0;
        let start = if appends {
            target.about.len()
        } else {
            offset.unwrap_or(number("pos:", 10)?)
        };
        // The kernel refuses a negative offset, and writes at most 2 GiB at once.
        concerning(i64::try_from(start).ok())?;
        let len = len()
            .unwrap_or(target.about.len().saturating_sub(start) + PAGE_BYTES)
            .min(i32::MAX as u64);
        Ok(FileCall::Write(Write {
            target,
            descriptor,
            bytes: start..start + len,
            is_synchronous: flags & O_DSYNC != 0 || options & (RWF_DSYNC | RWF_SYNC) != 0,
            is_direct: flags & O_DIRECT != 0,
            is_positioned: offset.is_some() && !appends,
        }))
    }

    /// Each of the `requests` is the word of an `iocb` with its operation and its descriptor.
    fn submit(&self, requests: impl Iterator<Item = u64>) -> io::Result<FileCall> {
        let changes = requests.filter(|request| AIO_CHANGES.contains(&(*request as u16)));
        let targets = changes.filter_map(|request| self.data.descriptor(self.thread, request >> 32).ok());
        let targets: Vec<Target> = targets.filter(|target| target.name.is_relative()).collect();
        concerning((!targets.is_empty()).then_some(FileCall::Submit(targets)))
    }

    fn allocate(&self, descriptor: u64, mode: i32, end: u64) -> io::Result<FileCall> {
        let target = self.file(descriptor)?;
        let len = target.about.len();
        concerning(match mode {
            0 | FALLOC_FL_KEEP_SIZE if end <= len.min(target.allocated()) => None,
            0 => Some(FileCall::Reserve(target, len.max(end))),
            FALLOC_FL_KEEP_SIZE => Some(FileCall::Reserve(target, len)),
            _ => Some(FileCall::Punch(target)),
        })
    }

    fn open(&self, directory: u64, path: u64, flags: i32) -> io::Result<FileCall> {
        let name = self.name(directory, path)?;
        concerning(match self.data.existing(&name) {
            None => (flags & O_CREAT != 0).then_some(FileCall::Create(name)),
            Some(target) => (flags & (O_TRUNC | O_EXCL) == O_TRUNC && target.is_data_file())
                .then_some(FileCall::Rewrite(target)),
        })
    }

    fn remove(&self, directory: u64, path: u64) -> io::Result<FileCall> {
        concerning(
            self.data
                .existing(&self.name(directory, path)?)
                .map(|target| FileCall::Remove(target.name)),
        )
    }

    fn rename(&self, [old_directory, old, new_directory, new]: [u64; 4], flags: u32) -> io::Result<FileCall> {
        let from = self.data.entry(self.thread, old_directory, old)?;
        let to = self.data.entry(self.thread, new_directory, new)?;
        let exchanges = flags & libc::RENAME_EXCHANGE != 0;
        concerning(
            (from.is_relative() || to.is_relative()).then_some(FileCall::Rename { from, to, exchanges }),
        )
    }
}
