//! Copies of what a start removes from a log. They are evidence, and may be the last copy of the data.

use std::io;
use std::path::{Path, PathBuf};

use super::error::WalError;
use super::frame::Lsn;
use super::recover::read_file;
use crate::disk::Disk;

const TORN_PREFIX: &str = "torn-";
/// Any power failure may tear a write, so only the newest ones are kept.
const TORN_WRITES_MAX: usize = 4;

/// Copies damaged segments, durably. The copies stay until the operator removes them.
pub(super) fn keep_damaged_files(
    disk: &dyn Disk,
    dir: &Path,
    paths: &[PathBuf],
    lsn: Lsn,
) -> Result<(), WalError> {
    for path in paths {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let copy = dir.join(format!("damaged-{lsn}-{name}"));
        disk.open(path)
            .and_then(|file| write_copy(disk, dir, &copy, &read_file(&*file)?))
            .map_err(|source| WalError::io("keep the damaged file as", &copy, source))?;
    }
    Ok(())
}

/// Copies what is left of frame `lsn`, durably, before it is overwritten with zeros. Unless the frame `was_synced`, it is most likely a
/// torn write, and a full disk is no reason not to start.
pub(super) fn keep_cut(
    disk: &dyn Disk,
    dir: &Path,
    lsn: Lsn,
    data: &[u8],
    was_synced: bool,
) -> Result<(), WalError> {
    let prefix = if was_synced { "damaged-" } else { TORN_PREFIX };
    // With the checksum in the name, a start after an interrupted one does not replace the copy by one with fewer sectors.
    let copy = dir.join(format!("{prefix}{lsn:020}-{:08x}.frame", crc32c::crc32c(data)));
    let room = if was_synced { Ok(()) } else { remove_old_torn_writes(disk, dir) };
    let kept = room.and_then(|()| write_copy(disk, dir, &copy, data));
    match kept.map_err(|source| WalError::io("keep the end of the log as", &copy, source)) {
        Err(error) if error.is_full() && !was_synced => {
            tracing::warn!(file = %copy.display(), "the disk has no room for a copy of the unfinished write");
            Ok(())
        }
        kept => kept,
    }
}

fn remove_old_torn_writes(disk: &dyn Disk, dir: &Path) -> io::Result<()> {
    let names = disk.list(dir)?;
    let newest_first = names.iter().rev().filter(|name| name.starts_with(TORN_PREFIX));
    newest_first.skip(TORN_WRITES_MAX - 1).try_for_each(|name| disk.remove(&dir.join(name)))
}

fn write_copy(disk: &dyn Disk, dir: &Path, copy: &Path, data: &[u8]) -> io::Result<()> {
    let file = disk.create(copy)?;
    let written = file.write_all_at(data, 0).and_then(|()| file.sync_data());
    // The original is still there, and a part of a copy would only take space.
    written.inspect_err(|_| drop(disk.remove(copy)))?;
    disk.sync_dir(dir)
}
