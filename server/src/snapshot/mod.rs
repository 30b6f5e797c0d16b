//! Snapshots on disk. A node writes them in the background or receives them from another node, and keeps only the
//! newest.
//!
//! A snapshot is written under a temporary name, synced and renamed, then the directory is synced. Only after that are
//! older snapshots removed. So a file with the name of a snapshot was complete once, and every byte of it is verified
//! before use. A damaged snapshot is renamed, never deleted and never used.

mod files;
mod format;
mod incoming;
mod steps;

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;

pub(crate) use files::{SnapshotFile, read, read_newest};
pub(crate) use format::encode;
pub use format::{BadSnapshot, Loaded};
pub use incoming::{Incoming, IncomingError};

use crate::damage_report::{self, DamageReport};
use crate::disk::{Disk, DiskFile, read_up_to};
use crate::kv::Frozen;
use crate::raft::{Index, Position, SnapshotMeta};
use steps::{Outgoing, STEP_BYTES};

/// Why a snapshot could not be written, read or kept.
#[derive(Debug, thiserror::Error)]
pub enum SnapshotError {
    /// The disk failed or is full. The stored snapshots are unchanged.
    #[error("cannot {action} {}", path.display())]
    Disk {
        /// The failed action, as a verb phrase.
        action: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// Another release wrote the file, and is needed to read it.
    #[error(
        "{} has {found}, this program reads only snapshot format 1; start the version that wrote it. Nothing was changed",
        path.display()
    )]
    Unknown {
        /// The file.
        path: PathBuf,
        /// The unknown feature.
        found: String,
    },
    /// No thread could be started to write the snapshot. The stored snapshots are unchanged.
    #[error("cannot start a thread to write the snapshot; the limit on threads or memory may be reached")]
    Thread {
        /// The operating system's error.
        source: io::Error,
    },
    /// The file is damaged, or not a snapshot.
    #[error("{} is not a usable snapshot", path.display())]
    Bad {
        /// The file.
        path: PathBuf,
        /// What is wrong with the file.
        source: BadSnapshot,
    },
}

impl SnapshotError {
    fn disk(action: &'static str, path: &Path) -> impl Fn(io::Error) -> SnapshotError {
        let path = path.to_owned();
        move |source| SnapshotError::Disk { action, path: path.clone(), source }
    }
}

/// The snapshot directory of one node. Clones refer to the same directory.
#[derive(Clone)]
pub struct SnapshotDir {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    readers: Arc<Readers>,
    /// See [`SnapshotDir::incoming_lacks_room`].
    lacks_room: Arc<AtomicBool>,
}

/// Counts the open [`Reader`]s of a directory: each has a clone of the `Arc`.
#[derive(Default)]
struct Readers(Arc<()>);

impl Readers {
    fn exist(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

/// A snapshot on disk.
#[derive(Debug, Clone)]
pub struct Stored {
    /// The snapshot's last entry and configuration.
    pub meta: SnapshotMeta,
    /// Checksum that identifies the snapshot's bytes.
    pub id: u64,
    /// The length of the file.
    pub bytes: u64,
    path: PathBuf,
    /// Set when a read finds the file damaged or missing.
    damaged: Arc<AtomicBool>,
}

impl Stored {
    /// Whether a read has found the file damaged or missing since it was stored.
    pub fn is_damaged(&self) -> bool {
        self.damaged.load(Relaxed)
    }
}

/// The snapshots found at startup.
#[derive(Default)]
pub struct Found {
    /// The newest intact snapshot, with its state.
    pub newest: Option<(Stored, crate::kv::Store)>,
    /// The errors of newer, damaged snapshots.
    pub damaged: Vec<SnapshotError>,
}

/// The name of a snapshot while it is written.
pub(crate) const UNFINISHED: &str = "unfinished.tmp";
/// Precedes the name of a damaged snapshot.
const DAMAGED: &str = "damaged-";

impl SnapshotDir {
    /// Opens the snapshots in `dir`, which is created if necessary. Removes unfinished and outdated files, and renames
    /// damaged snapshots.
    pub fn open(disk: Arc<dyn Disk>, dir: &Path) -> Result<(SnapshotDir, Found), SnapshotError> {
        let (snapshot_dir, found) = SnapshotDir::open_read_only(disk, dir)?;
        snapshot_dir.tidy(found.newest.as_ref().map(|(newest, _)| newest), &found.damaged)?;
        Ok((snapshot_dir, found))
    }

    /// Like [`SnapshotDir::open`], but modifies no files, for use before it is known that this release may write here.
    /// Call [`SnapshotDir::tidy`] later.
    pub(crate) fn open_read_only(
        disk: Arc<dyn Disk>,
        dir: &Path,
    ) -> Result<(SnapshotDir, Found), SnapshotError> {
        disk.create_dir_all(dir).map_err(SnapshotError::disk("create the directory", dir))?;
        let snapshot_dir =
            SnapshotDir { disk, dir: dir.to_owned(), readers: Arc::default(), lacks_room: Arc::default() };
        let mut damaged = Vec::new();
        let newest = snapshot_dir.load_newest(&mut damaged)?;
        let newest = newest.map(|(path, loaded)| (snapshot_dir.stored(path, &loaded), loaded.store));
        Ok((snapshot_dir, Found { newest, damaged }))
    }

    /// Removes unfinished files and snapshots older than the newest intact one, and renames damaged ones.
    pub(crate) fn tidy(
        &self,
        newest: Option<&Stored>,
        damaged: &[SnapshotError],
    ) -> Result<(), SnapshotError> {
        let names = self.names()?;
        if names.iter().any(|name| name == UNFINISHED) {
            self.remove(UNFINISHED)?;
        }
        self.remove_parts_if_tight(Index::MAX, newest.map_or(0, |newest| newest.bytes));
        for error in damaged {
            if let SnapshotError::Bad { path, .. } = error {
                self.set_aside(path)?;
            }
        }
        // An older snapshot remains only if the node crashed right after installing the newest.
        self.remove_before(newest.map_or(0, |newest| newest.meta.last.index), false)
    }

    /// Writes a snapshot of `state`, durably. This may take long: run it on a background thread. After an error, the
    /// stored snapshots are unchanged.
    pub fn write(&self, state: &Frozen, meta: SnapshotMeta) -> Result<Stored, SnapshotError> {
        self.write_in_place_of(None, state, meta)
    }

    /// Like [`SnapshotDir::write`], when `newest` is the current snapshot. If `newest` has the same last entry and is
    /// intact, writes nothing and returns `None`. If it is damaged, renames it.
    pub fn write_if_needed(
        &self,
        newest: Option<&Stored>,
        state: &Frozen,
        meta: SnapshotMeta,
    ) -> Result<Option<Stored>, SnapshotError> {
        let same_position = newest.filter(|newest| newest.meta.last == meta.last && !newest.is_damaged());
        if let Some(newest) = same_position
            && self.reader(newest).is_ok_and(|reader| reader.verify(newest.bytes).is_ok())
        {
            return Ok(None);
        }
        let damaged = newest.filter(|newest| newest.is_damaged());
        self.write_in_place_of(damaged, state, meta).map(Some)
    }

    fn write_in_place_of(
        &self,
        damaged: Option<&Stored>,
        state: &Frozen,
        meta: SnapshotMeta,
    ) -> Result<Stored, SnapshotError> {
        self.remove_parts_if_tight(meta.last.index, 0);
        let unfinished = self.dir.join(UNFINISHED);
        let (id, bytes) = self.write_unfinished(&unfinished, state, &meta).inspect_err(|_| {
            // Free the space now; otherwise the next start does it.
            let _ = self.disk.remove(&unfinished);
        })?;
        if let Some(damaged) = damaged {
            // Only now: a crash between the two renames loses no intact snapshot.
            self.set_aside(&damaged.path)?;
        }
        self.put_in_place(&unfinished, meta, id, bytes)
    }

    fn write_unfinished(
        &self,
        path: &Path,
        state: &Frozen,
        meta: &SnapshotMeta,
    ) -> Result<(u64, u64), SnapshotError> {
        let failed = SnapshotError::disk("write the snapshot", path);
        let file = self.disk.create(path).map_err(&failed)?;
        let mut at = 0;
        let id_and_bytes = format::encode(state, meta, |piece| {
            file.write_all_at(piece, at)?;
            if steps::is_sync_due(at, piece) {
                file.sync_data()?;
                // The next step can reuse this memory.
                let _ = file.forget_cache();
            }
            at += piece.len() as u64;
            Ok(())
        });
        let id_and_bytes = id_and_bytes.map_err(&failed)?;
        if !mutant!(H34) {
            file.sync_data().map_err(&failed)?;
        }
        Ok(id_and_bytes)
    }

    /// Gives a complete file its final name and removes older snapshots.
    fn put_in_place(
        &self,
        unfinished: &Path,
        meta: SnapshotMeta,
        id: u64,
        bytes: u64,
    ) -> Result<Stored, SnapshotError> {
        let name = file_name(meta.last);
        let path = self.dir.join(&name);
        self.disk.rename(unfinished, &path).map_err(SnapshotError::disk("put in place", &path))?;
        self.sync()?;
        // The leader may have sent a later snapshot while this one was written, and then this one goes too.
        let newest = self.names().ok().and_then(|names| self.snapshots(&names).pop());
        let newest = newest.map_or(meta.last, |(position, _)| position);
        // The new snapshot is installed, so a failure here is harmless: the next one retries the removal.
        if let Err(error) = self.remove_before(newest.index, bytes > STEP_BYTES) {
            tracing::warn!("cannot remove an older snapshot: {error}{}", ctl::causes::causes(&error));
        }
        Ok(Stored { meta, id, bytes, path, damaged: Arc::default() })
    }

    /// Renames a damaged snapshot so that it is no longer used. The file may be missing.
    fn set_aside(&self, path: &Path) -> Result<(), SnapshotError> {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let aside = self.dir.join(format!("{DAMAGED}{name}"));
        match self.disk.rename(path, &aside) {
            Ok(()) => {
                tracing::error!(
                    file = %aside.display(),
                    { damage_report::FIELD } = %DamageReport::SnapshotSetAside,
                    "renamed a damaged snapshot; look at the disk"
                );
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(SnapshotError::disk("set aside", path)(error)),
        }
        Ok(())
    }

    /// Removes the snapshots that end before `index`. Another thread may do the same at the same time.
    fn remove_before(&self, index: Index, in_steps: bool) -> Result<(), SnapshotError> {
        let mut outgoing = Vec::new();
        for (position, older) in self.snapshots(&self.names()?) {
            if position.index < index {
                if in_steps {
                    outgoing.extend(Outgoing::open(&self.dir.join(&older)));
                }
                match self.remove(&older) {
                    Err(SnapshotError::Disk { source, .. }) if source.kind() == io::ErrorKind::NotFound => {}
                    outcome => outcome?,
                }
            }
        }
        self.sync()?;
        // A reader is counted before it opens its file, and none can open these any more.
        if !self.readers.exist() {
            // After an error, the system frees the rest at once.
            let _ = outgoing.into_iter().try_for_each(Outgoing::free);
        }
        Ok(())
    }

    /// Opens a snapshot for sending. It stays readable to its end even if a newer snapshot replaces it.
    pub fn reader(&self, stored: &Stored) -> Result<Reader, SnapshotError> {
        let counted = Arc::clone(&self.readers.0);
        let file = self.disk.open(&stored.path).inspect_err(|error| {
            let gone = error.kind() == io::ErrorKind::NotFound;
            stored.damaged.fetch_or(gone, Relaxed);
        });
        Ok(Reader {
            file: file.map_err(SnapshotError::disk("open", &stored.path))?,
            stored: stored.clone(),
            verifier: Mutex::new(format::Verifier::of(stored.bytes)),
            _counted: counted,
        })
    }

    /// Reads the newest intact snapshot. `damaged` gets the errors of newer ones.
    fn load_newest(
        &self,
        damaged: &mut Vec<SnapshotError>,
    ) -> Result<Option<(PathBuf, Loaded)>, SnapshotError> {
        for (_, name) in self.snapshots(&self.names()?).into_iter().rev() {
            let path = self.dir.join(name);
            match self.load(&path) {
                Ok(loaded) => return Ok(Some((path, loaded))),
                Err(error @ SnapshotError::Bad { .. }) => damaged.push(error),
                Err(error) => return Err(error),
            }
        }
        Ok(None)
    }

    fn load(&self, path: &Path) -> Result<Loaded, SnapshotError> {
        let failed = SnapshotError::disk("read the snapshot", path);
        let file = self.disk.open(path).map_err(&failed)?;
        let total = file.len_bytes().map_err(&failed)?;
        let read = |at, len| read_up_to(&*file, at, len).map_err(ReadError::Io);
        let path = path.to_owned();
        format::decode(total, read).map_err(|error| match error {
            ReadError::Io(source) => failed(source),
            ReadError::Bad(source) => match format::unknown_feature(total, read) {
                Some(found) => SnapshotError::Unknown { path, found },
                None => SnapshotError::Bad { path, source },
            },
        })
    }

    fn stored(&self, path: PathBuf, loaded: &Loaded) -> Stored {
        Stored {
            meta: loaded.meta.clone(),
            id: loaded.id,
            bytes: loaded.bytes,
            path,
            damaged: Arc::default(),
        }
    }

    fn names(&self) -> Result<Vec<String>, SnapshotError> {
        self.disk.list(&self.dir).map_err(SnapshotError::disk("list", &self.dir))
    }

    /// The snapshots among these file names, oldest first.
    fn snapshots(&self, names: &[String]) -> Vec<(Position, String)> {
        let mut found: Vec<_> =
            names.iter().filter_map(|name| Some((position_of(name)?, name.clone()))).collect();
        found.sort_by_key(|(position, _)| (position.index, position.term));
        found
    }

    fn remove(&self, name: &str) -> Result<(), SnapshotError> {
        let path = self.dir.join(name);
        self.disk.remove(&path).map_err(SnapshotError::disk("remove", &path))
    }

    fn sync(&self) -> Result<(), SnapshotError> {
        if mutant!(M15) {
            return Ok(());
        }
        self.disk.sync_dir(&self.dir).map_err(SnapshotError::disk("sync the directory", &self.dir))
    }
}

enum ReadError {
    Io(io::Error),
    Bad(BadSnapshot),
}

impl From<BadSnapshot> for ReadError {
    fn from(invalid: BadSnapshot) -> ReadError {
        ReadError::Bad(invalid)
    }
}

/// A snapshot that is being sent.
pub struct Reader {
    file: Box<dyn DiskFile>,
    /// The snapshot being sent.
    pub stored: Stored,
    verifier: Mutex<format::Verifier>,
    /// See [`Readers`].
    _counted: Arc<()>,
}

impl Reader {
    /// Reads up to `len` bytes at `at`; none at the end. Everything before the end of the read has been verified.
    /// Damage is an error for this and all later reads, and sets [`Stored::is_damaged`].
    pub fn read(&self, at: u64, len: usize) -> io::Result<Bytes> {
        let left = self.stored.bytes.saturating_sub(at);
        let len = len.min(usize::try_from(left).unwrap_or(usize::MAX));
        if !mutant!(M52) {
            self.verify(at + len as u64)?;
        }
        read_up_to(&*self.file, at, len).map(Bytes::from)
    }

    fn verify(&self, until: u64) -> io::Result<()> {
        if self.stored.is_damaged() {
            return Err(io::Error::new(io::ErrorKind::InvalidData, "the snapshot is damaged"));
        }
        let mut verifier = self.verifier.lock().unwrap_or_else(PoisonError::into_inner);
        let outcome =
            verifier.verify_until(until, |at, len| read_up_to(&*self.file, at, len).map_err(ReadError::Io));
        outcome.map_err(|error| {
            // Treat an unreadable file as damaged.
            self.stored.damaged.store(true, Relaxed);
            match error {
                ReadError::Io(source) => source,
                ReadError::Bad(invalid) => io::Error::new(io::ErrorKind::InvalidData, invalid),
            }
        })
    }
}

/// Whether a file has the name of a snapshot.
pub(crate) fn is_snapshot(name: &str) -> bool {
    position_of(name).is_some()
}

/// Whether a file is an unfinished or a damaged snapshot.
pub(crate) fn is_remnant(name: &str) -> bool {
    name == UNFINISHED || name.strip_prefix(DAMAGED).is_some_and(is_snapshot)
}

fn file_name(last: Position) -> String {
    format!("snap-{:020}-{:020}.snap", last.index, last.term)
}

fn position_of(name: &str) -> Option<Position> {
    let (index, term) = name.strip_prefix("snap-")?.strip_suffix(".snap")?.split_once('-')?;
    let position = Position { index: index.parse().ok()?, term: term.parse().ok()? };
    (file_name(position) == name).then_some(position)
}
