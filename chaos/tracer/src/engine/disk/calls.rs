//! The system calls on files, and what each is about to do.

use std::ops::Range;
use std::path::Path;

use super::decode::flags_and_position;
use super::paths::Target;
use crate::engine::abi::*;
use crate::engine::crash::PAGE_BYTES;
use crate::engine::filter::{Argument, Filter};
use crate::engine::journal::NameChange;
use crate::engine::thread::{Call, Thread};
use crate::{Operation, Watch};

pub(in crate::engine) const WHOLE_FILE: Range<u64> = 0..i64::MAX as u64;

pub(in crate::engine) fn add_calls(filter: &mut Filter, watch: Watch) {
    if watch.reads {
        filter.stop(&[SYS_read, SYS_pread64, SYS_readv, SYS_preadv, SYS_preadv2]);
    }
    if !watch.disks {
        return;
    }
    filter.stop(&[SYS_write, SYS_pwrite64, SYS_writev, SYS_pwritev, SYS_pwritev2]);
    filter.stop(&[SYS_sendfile, SYS_splice, SYS_copy_file_range, SYS_io_submit]);
    filter.stop(&[SYS_fsync, SYS_fdatasync, SYS_sync_file_range]);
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
    filter.stop_if(SYS_mmap, &[Argument::Bits(3, MAP_SHARED | MAP_ANONYMOUS, MAP_SHARED)]);
    filter.stop_if(SYS_mprotect, &[Argument::Bits(2, PROT_WRITE, PROT_WRITE)]);
}

/// What a call is about to do. Paths are [names](Target::name).
pub(super) enum FileCall {
    Read(Target),
    Write(Write),
    /// Hands these writes and syncs, at least one, to Linux AIO. The tracer cannot see when they end, so a sync counts at once.
    Submit(Vec<FileCall>),
    /// Writes to a file outside of the data directory. The flag says whether that is synchronous.
    WriteOutside(Target, bool),
    /// Maps these files for writing.
    Map(Vec<Target>),
    /// Maps a file for reading, which `mprotect` may change.
    MapReadOnly,
    /// Syncs these files, at least one.
    Sync(Vec<Sync>),
    SyncAll,
    /// Begins to write the data of a file, or reserves space that it has, up to this byte.
    WriteOut(Target, Option<u64>),
    Resize(Resize),
    Name(Operation, NameChange),
    /// Asks for the free space.
    Space,
}

pub(in crate::engine) struct Sync {
    pub(in crate::engine) target: Target,
    pub(in crate::engine) bytes: Range<u64>,
    /// Whether metadata is synced only as far as reads need it.
    pub(in crate::engine) is_data_only: bool,
}

impl Sync {
    pub(super) fn of(target: Target, bytes: Range<u64>, is_data_only: bool) -> FileCall {
        FileCall::Sync(vec![Sync { target, bytes, is_data_only }])
    }
}

pub(super) struct Resize {
    pub(super) target: Target,
    /// The bytes that are removed, zeroed or moved.
    pub(super) cleared: Range<u64>,
    /// Whether it is `open` with `O_TRUNC`.
    pub(super) is_rewrite: bool,
    /// The byte up to which it reserves space.
    pub(super) reserved: Option<u64>,
    /// Whether it changes what a read can see.
    pub(super) is_visible: bool,
}

impl Resize {
    pub(super) fn to(target: Target, len: u64, is_rewrite: bool) -> FileCall {
        let (old, len) = (target.about.len(), len.min(WHOLE_FILE.end));
        let cleared = if len < old { len..WHOLE_FILE.end } else { 0..0 };
        FileCall::Resize(Resize { target, cleared, is_rewrite, reserved: None, is_visible: len != old })
    }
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
            FileCall::Submit(calls) => (Operation::Sync, calls.iter().find_map(FileCall::operation)?.1[0]),
            FileCall::Sync(syncs) => (Operation::Sync, &syncs[0].target.name),
            FileCall::SyncAll => (Operation::Sync, ".".as_ref()),
            FileCall::Resize(resize) => (Operation::Resize, &resize.target.name),
            FileCall::Name(operation, NameChange { from, to, .. }) => {
                return Some((*operation, [to, from.as_ref().unwrap_or(to)]));
            }
            FileCall::WriteOutside(..)
            | FileCall::Map(_)
            | FileCall::MapReadOnly
            | FileCall::WriteOut(..)
            | FileCall::Space => return None,
        };
        Some((operation, [name; 2]))
    }

    pub(super) fn needs_space(&self) -> bool {
        match self {
            FileCall::Write(write) => write.room() < write.len(),
            FileCall::Resize(resize) => resize.reserved.is_some(),
            FileCall::Name(operation, _) => *operation == Operation::Create,
            _ => false,
        }
    }
}

impl Write {
    pub(super) fn len(&self) -> u64 {
        self.bytes.end - self.bytes.start
    }

    /// The start and the end of the bytes that may be among the `len` that were written. Other threads may have moved the position.
    pub(super) fn written(&self, thread: Thread, len: u64) -> (u64, u64) {
        let (start, end) = (self.bytes.start, self.bytes.start + len);
        match flags_and_position(thread, self.descriptor) {
            Ok((_, position)) if !self.is_positioned => {
                (start.min(position.saturating_sub(len)), end.max(position))
            }
            _ => (start, end),
        }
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
        (1..self.len())
            .contains(&len)
            .then(|| call.with_number(number).with_argument(1, buffer).with_argument(2, len))
    }
}
