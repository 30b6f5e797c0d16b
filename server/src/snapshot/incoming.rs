//! Receives a snapshot from another node. The pieces go to a file that survives broken connections and restarts, unless
//! the disk needs its space. Only a complete and verified file replaces the previous snapshot.

use std::path::PathBuf;
use std::sync::atomic::Ordering::Relaxed;

use super::{Loaded, SnapshotDir, SnapshotError, Stored, steps};
use crate::disk::DiskFile;
use crate::raft::{Index, Position, SnapshotMeta};

/// Why a piece or a complete snapshot was rejected.
#[derive(Debug, thiserror::Error)]
pub enum IncomingError {
    /// A piece is missing or a duplicate.
    #[error("a piece begins at byte {found} instead of {expected}")]
    Gap {
        /// The expected start.
        expected: u64,
        /// The actual start.
        found: u64,
    },
    /// The piece exceeds the announced length.
    #[error("a piece of {0} bytes exceeds the announced length")]
    TooLong(usize),
    /// The checksum of the piece is wrong.
    #[error("a piece was corrupted in transit")]
    Damaged,
    /// The snapshot is incomplete.
    #[error("the snapshot is incomplete: received {have} of {total} bytes")]
    Missing {
        /// Bytes received.
        have: u64,
        /// Bytes announced.
        total: u64,
    },
    /// The id differs from the announced one.
    #[error("received snapshot {found:016x} instead of {announced:016x}")]
    Another {
        /// The announced id.
        announced: u64,
        /// The actual id.
        found: u64,
    },
    /// The last entry differs from the announced one.
    #[error("the last entry of the received snapshot is not the announced one")]
    AnotherEnd,
    /// The snapshot cannot be stored, or is invalid.
    #[error(transparent)]
    Store(#[from] SnapshotError),
}

/// A snapshot that is being received.
pub struct Incoming {
    dir: SnapshotDir,
    path: PathBuf,
    file: Box<dyn DiskFile>,
    last: Position,
    id: u64,
    total: u64,
    /// Bytes received; they may not be synced yet.
    offset: u64,
}

impl Incoming {
    /// Starts to receive the snapshot with this `id`, or resumes where an earlier connection or process stopped.
    /// Removes the received parts of any other snapshot. Fails if the rest does not fit on the disk.
    pub fn begin(dir: &SnapshotDir, last: Position, id: u64, total: u64) -> Result<Incoming, SnapshotError> {
        let name = format!("recv-{:020}-{:020}-{id:016x}.part", last.index, last.term);
        let mut exists = false;
        for other in dir.names()?.iter().filter(|name| name.ends_with(".part")) {
            exists |= *other == name;
            if *other != name {
                if mutant!(H29) {
                    let in_the_way = std::io::Error::from(std::io::ErrorKind::AlreadyExists);
                    return Err(SnapshotError::disk("replace", &dir.dir.join(other))(in_the_way));
                }
                dir.remove(other)?;
            }
        }
        let path = dir.dir.join(name);
        let opened = if exists { dir.disk.open(&path) } else { dir.disk.create(&path) };
        let file = opened.map_err(SnapshotError::disk("open", &path))?;
        // After a power cut, lost bytes read as zeros or are missing; the final check of the id detects that.
        let offset = file.len_bytes().map_err(SnapshotError::disk("look at", &path))?;
        let mut incoming = Incoming { dir: dir.clone(), path, file, last, id, total, offset };
        if offset > total {
            incoming.start_over()?;
        }
        let lacks_room = dir.disk.free_bytes(&dir.dir).is_some_and(|free| free < total - incoming.offset);
        dir.lacks_room.store(lacks_room, Relaxed);
        if lacks_room {
            return Err(SnapshotError::disk("find room for", &incoming.path)(
                std::io::ErrorKind::StorageFull.into(),
            ));
        }
        Ok(incoming)
    }

    /// The number of bytes received.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Stores the next piece.
    pub fn write(&mut self, offset: u64, bytes: &[u8], crc: u32) -> Result<(), IncomingError> {
        if offset != self.offset {
            return Err(IncomingError::Gap { expected: self.offset, found: offset });
        }
        if bytes.len() as u64 > self.total - self.offset {
            return Err(IncomingError::TooLong(bytes.len()));
        }
        if crc32c::crc32c(bytes) != crc {
            return Err(IncomingError::Damaged);
        }
        self.file.write_all_at(bytes, offset).map_err(SnapshotError::disk("write to", &self.path))?;
        self.offset += bytes.len() as u64;
        if steps::is_sync_due(offset, bytes)
            && let Err(error) = self.file.sync_data()
        {
            // The bytes may still be in the cache, and a later sync may succeed without them.
            self.start_over()?;
            return Err(SnapshotError::disk("sync", &self.path)(error).into());
        }
        Ok(())
    }

    /// Verifies the complete snapshot and installs it durably. If it is invalid, discards all its bytes, so that the
    /// next attempt starts over.
    pub fn finish(mut self) -> Result<(Stored, Loaded), IncomingError> {
        let loaded = self.load()?;
        Ok((self.put_in_place(loaded.meta.clone())?, loaded))
    }

    /// The first half of [`Incoming::finish`], which leaves the stored snapshots unchanged.
    pub(crate) fn load(&mut self) -> Result<Loaded, IncomingError> {
        if self.offset != self.total {
            return Err(IncomingError::Missing { have: self.offset, total: self.total });
        }
        if !mutant!(H06) {
            self.file.sync_data().map_err(SnapshotError::disk("sync", &self.path))?;
        }
        let verified = self.verify();
        if verified.is_err() {
            self.start_over()?;
        }
        verified
    }

    /// The second half of [`Incoming::finish`], with what [`Incoming::load`] has found.
    pub(crate) fn put_in_place(self, meta: SnapshotMeta) -> Result<Stored, IncomingError> {
        Ok(self.dir.put_in_place(&self.path, meta, self.id, self.total)?)
    }

    fn verify(&self) -> Result<Loaded, IncomingError> {
        let loaded = self.dir.load(&self.path)?;
        if loaded.id != self.id {
            return Err(IncomingError::Another { announced: self.id, found: loaded.id });
        }
        if loaded.meta.last == self.last { Ok(loaded) } else { Err(IncomingError::AnotherEnd) }
    }

    fn start_over(&mut self) -> Result<(), SnapshotError> {
        self.file = self.dir.disk.create(&self.path).map_err(SnapshotError::disk("empty", &self.path))?;
        self.offset = 0;
        Ok(())
    }
}

impl Drop for Incoming {
    fn drop(&mut self) {
        if self.dir.is_tight(self.total) {
            // A complete snapshot has another name by now.
            let _ = self.dir.disk.remove(&self.path);
        }
    }
}

impl SnapshotDir {
    /// Whether a snapshot of the leader was refused for lack of space since the last call. The log should then shrink.
    pub(crate) fn incoming_lacks_room(&self) -> bool {
        self.lacks_room.swap(false, Relaxed)
    }

    /// Whether a part that may never be completed could take the room of this node's own snapshots of `bytes`.
    fn is_tight(&self, bytes: u64) -> bool {
        self.disk.free_bytes(&self.dir).is_some_and(|free| free / 2 < bytes)
    }

    /// Removes the parts of snapshots that end at `index_max` or before, if the disk is tight for them or for a snapshot of `bytes`. After
    /// a failure, the next transfer removes them.
    pub(super) fn remove_parts_if_tight(&self, index_max: Index, bytes: u64) {
        for name in self.names().unwrap_or_default() {
            let index =
                name.strip_prefix("recv-").and_then(|rest| rest.split('-').next()?.parse::<Index>().ok());
            if index.is_some_and(|index| index <= index_max)
                && let Ok(received) = self.disk.open(&self.dir.join(&name)).and_then(|file| file.len_bytes())
                && self.is_tight(bytes.max(received))
            {
                let _ = self.remove(&name);
            }
        }
    }
}
