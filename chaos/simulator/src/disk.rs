//! An in-memory disk that loses unsynced data in a power cut.
//!
//! It implements [`server::disk`], so the log and the snapshots are the server's own code. Writes are readable at once. They become
//! durable when their file is synced, and names when their directory is. A power cut undoes any part of the rest, by the rules that
//! [`server::faults`] has for real disks: whole sectors of files, and the latest changes of names. Sectors are never torn.
//!
//! The server never syncs its file `committed`, so a power cut sets that back to the kernel's last writeback.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard};

use nix::errno::Errno;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::Nanos;
use server::disk::{Disk, DiskFile, DiskLock, LockError};
use server::faults::{DamageKind, Damaged, DiskFaults, Loss, Names, Survival, Unsynced, whole_sectors};
use server::simulation::{COMMITTED_FILE, CommitRecord};

/// The size of a disk.
const CAPACITY_BYTES: u64 = 16 << 30;
/// How often the kernel writes back a file that is never synced. Linux takes 30 s, which is longer than most runs.
const WRITEBACK_INTERVAL: Nanos = 1_000_000_000;
/// While a disk has errors, every sync fails, and this share of the other calls.
const FAILING_CALLS: f64 = 0.25;

/// Errors that disk faults have caused so far.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct DiskStats {
    pub(super) calls_failed: u64,
    pub(super) out_of_space: u64,
}

/// The disk of one machine. Clones are the same disk.
#[derive(Clone)]
pub(super) struct SimDisk(Arc<Mutex<DiskState>>);

impl Default for SimDisk {
    fn default() -> SimDisk {
        SimDisk::with_capacity(CAPACITY_BYTES)
    }
}

#[derive(Default)]
struct DiskState {
    capacity_bytes: u64,
    committed: CommittedFile,
    files: Vec<File>,
    /// Buffers of deleted files, for new ones: allocating fresh memory costs as much as writing it.
    spare_buffers: Vec<Vec<u8>>,
    /// The position in `files` of the file behind each name.
    names: Names<usize>,
    faults: DiskFaults,
    /// Decides which calls fail, while the disk has errors.
    errors: Option<ChaCha8Rng>,
    stats: DiskStats,
    /// Syncs fail, so everything that is written from now on will be lost.
    powered_off: bool,
    /// Syncs that still succeed before the power goes off.
    syncs_until_power_loss: Option<u32>,
}

#[derive(Default)]
struct File {
    bytes: Vec<u8>,
    unsynced: Unsynced,
}

/// The file `committed`.
#[derive(Default)]
struct CommittedFile {
    cached: Option<CommitRecord>,
    on_disk: Option<CommitRecord>,
    written_back_at: Nanos,
}

/// The readable contents of a disk at one moment.
#[derive(PartialEq, Eq)]
pub(super) struct Image {
    pub(super) files: BTreeMap<PathBuf, Vec<u8>>,
    pub(super) committed: Option<CommitRecord>,
}

impl SimDisk {
    pub(super) fn with_capacity(capacity_bytes: u64) -> SimDisk {
        SimDisk(Arc::new(Mutex::new(DiskState { capacity_bytes, ..DiskState::default() })))
    }

    /// Whether a run can fill the disk.
    pub(super) fn is_small(&self) -> bool {
        self.state().capacity_bytes < CAPACITY_BYTES
    }

    /// Overwrites the file `committed`.
    pub(super) fn write_committed(&self, record: CommitRecord, now: Nanos) {
        let file = &mut self.state().committed;
        file.cached = Some(record);
        if now >= file.written_back_at + WRITEBACK_INTERVAL {
            (file.on_disk, file.written_back_at) = (file.cached, now);
        }
    }

    /// The content of the file `committed`, if it exists.
    pub(super) fn read_committed(&self) -> Option<String> {
        self.state().committed.cached.map(CommitRecord::text)
    }

    /// Copies all files as they are, synced or not.
    pub(super) fn image(&self) -> Image {
        let state = self.state();
        let files = state.names.files.iter();
        Image {
            files: files.map(|(path, file)| (path.clone(), state.files[*file].bytes.clone())).collect(),
            committed: state.committed.cached,
        }
    }

    /// Replaces all files with these, durably.
    pub(super) fn restore(&self, image: Image) {
        let mut state = self.state();
        (state.committed.cached, state.committed.on_disk) = (image.committed, image.committed);
        (state.files, state.names) = Default::default();
        for (path, bytes) in image.files {
            let file = state.files.len();
            state.names.files.insert(path, file);
            state.files.push(File { unsynced: Unsynced::fully_synced(bytes.len() as u64), bytes });
        }
    }

    fn state(&self) -> MutexGuard<'_, DiskState> {
        self.0.lock().expect("no thread panics while it holds the lock")
    }

    pub(super) fn set_faults(&self, faults: DiskFaults, seed: u64) {
        let mut state = self.state();
        (state.faults, state.errors) = (faults, faults.io_errors.then(|| ChaCha8Rng::seed_from_u64(seed)));
    }

    /// The state, unless this call fails.
    fn call(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let mut state = self.state();
        if state.errors.as_mut().is_some_and(|rng| rng.random_bool(FAILING_CALLS)) {
            state.stats.calls_failed += 1;
            return Err(Errno::EIO.into());
        }
        Ok(state)
    }

    pub(super) fn faults(&self) -> DiskFaults {
        self.state().faults
    }

    pub(super) fn stats(&self) -> DiskStats {
        self.state().stats
    }

    /// Runs `write` without syncs: what it writes stays in the page cache, at risk until a later sync.
    pub(super) fn unsynced<T>(&self, write: impl FnOnce() -> T) -> T {
        self.state().powered_off = true;
        let done = write();
        self.state().powered_off = false;
        done
    }

    /// Turns the power off at the sync after this many successful ones, in the middle of whatever the node does then.
    pub(super) fn schedule_power_loss(&self, syncs: u32) {
        self.state().syncs_until_power_loss = Some(syncs);
    }

    pub(super) fn is_powered_off(&self) -> bool {
        self.state().powered_off
    }

    pub(super) fn power_off(&self) {
        self.state().powered_off = true;
    }

    /// Loses unsynced data and turns the power on again. Each unsynced sector survives with the given probability. Of the unsynced
    /// changes of names, any number of the latest are undone.
    pub(super) fn lose_power(&self, survives: f64, rng: &mut ChaCha8Rng) -> Loss {
        let mut state = self.state();
        (state.powered_off, state.syncs_until_power_loss) = (false, None);
        let (mut survival, mut loss) = (Survival::of_sectors(survives, rng), Loss::default());
        for file in &mut state.files {
            let holds = |at: u64, old: &[u8]| file.bytes[at as usize..].starts_with(old);
            let lost = file.unsynced.cut_power(holds, &mut survival, &mut loss);
            file.bytes.truncate(file.unsynced.len_bytes as usize);
            file.restore(&lost);
        }
        state.committed.cached = state.committed.on_disk;
        state.names.cut_power(&mut survival, &mut loss);
        loss
    }

    /// Writes all files below a directory of the real disk.
    pub(super) fn copy_to(&self, dir: &Path) -> io::Result<()> {
        let state = self.state();
        for (path, file) in &state.names.files {
            let copy = dir.join(path);
            std::fs::create_dir_all(copy.parent().unwrap_or(dir))?;
            std::fs::write(copy, &state.files[*file].bytes)?;
        }
        let committed = state.committed.cached;
        committed.map_or(Ok(()), |record| std::fs::write(dir.join(COMMITTED_FILE), record.text()))
    }

    /// Damages a synced part of the log in this directory.
    pub(super) fn damage(&self, dir: &Path, kind: DamageKind, rng: &mut ChaCha8Rng) -> io::Result<Damaged> {
        let is_safe = |path: &Path, at: u64| {
            let state = self.state();
            let file = state.find(path).map(|file| &state.files[file]);
            file.is_ok_and(|file| file.unsynced.is_safe(at))
        };
        let patch = kind.choose(self, dir, is_safe, rng)?;
        let mut state = self.state();
        let (file, at) = (state.find(&patch.file)?, patch.offset as usize);
        state.files[file].bytes[at..at + patch.after.len()].copy_from_slice(&patch.after);
        Ok(patch.damaged())
    }
}

impl File {
    fn write(&mut self, bytes: &[u8], at: usize) {
        let sectors = whole_sectors(at as u64, bytes.len());
        let known = sectors.start as usize..self.bytes.len().min(sectors.end as usize);
        let old = self.bytes.get(known).unwrap_or_default().to_vec();
        self.unsynced.record_write(sectors, old);
        if self.bytes.len() < at {
            self.extend(at);
        }
        let (inside, beyond) = bytes.split_at(bytes.len().min(self.bytes.len() - at));
        self.bytes[at..at + inside.len()].copy_from_slice(inside);
        if !beyond.is_empty() {
            self.bytes.extend_from_slice(beyond);
            self.unsynced.len_bytes = self.bytes.len() as u64;
        }
    }

    fn extend(&mut self, len: usize) {
        self.bytes.resize(len, 0);
        self.unsynced.len_bytes = len as u64;
    }

    /// Puts lost data back, given with its offsets.
    fn restore(&mut self, lost: &[(u64, Vec<u8>)]) {
        for (at, old) in lost {
            let at = *at as usize;
            self.bytes[at..at + old.len()].copy_from_slice(old);
        }
    }
}

impl DiskState {
    fn find(&self, path: &Path) -> io::Result<usize> {
        let found = self.names.files.get(path).copied();
        found.ok_or_else(|| Errno::ENOENT.into())
    }

    /// Whether a sync succeeds now.
    fn sync(&mut self) -> io::Result<()> {
        match &mut self.syncs_until_power_loss {
            Some(0) => self.powered_off = true,
            Some(left) => *left -= 1,
            None => {}
        }
        if self.powered_off || self.faults.io_errors {
            self.stats.calls_failed += u64::from(!self.powered_off);
            return Err(Errno::EIO.into());
        }
        Ok(())
    }

    fn free_bytes(&self) -> u64 {
        let lengths = self.names.files.values().map(|file| self.files[*file].bytes.len() as u64);
        self.capacity_bytes.saturating_sub(lengths.sum())
    }

    /// Whether a file may grow to `len` now.
    fn grow(&mut self, file: usize, len: usize) -> io::Result<()> {
        if self.faults.full || (len - self.files[file].bytes.len()) as u64 > self.free_bytes() {
            self.stats.out_of_space += 1;
            return Err(Errno::ENOSPC.into());
        }
        Ok(())
    }
}

impl Disk for SimDisk {
    fn create_dir_all(&self, _dir: &Path) -> io::Result<()> {
        self.call().map(drop)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let state = self.call()?;
        let inside = state.names.files.keys().filter(|path| path.parent() == Some(dir));
        Ok(inside.filter_map(|path| Some(path.file_name()?.to_str()?.to_owned())).collect())
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let file = self.call()?.find(path)?;
        Ok(self.handle(file))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let mut state = self.call()?;
        let bytes = state.spare_buffers.pop().unwrap_or_default();
        state.files.push(File { bytes, ..File::default() });
        let file = state.files.len() - 1;
        state.names.change([(path, Some(file))]);
        Ok(self.handle(file))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.call()?;
        let file = state.find(from)?;
        state.names.change([(to, Some(file)), (from, None)]);
        Ok(())
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.call()?;
        state.find(path)?;
        state.names.change([(path, None)]);
        Ok(())
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        let mut state = self.state();
        state.sync()?;
        state.names.synced(dir);
        state.free_unlinked();
        Ok(())
    }

    fn lock(&self, _path: &Path) -> Result<Box<dyn DiskLock>, LockError> {
        Ok(Box::new(SimLock))
    }

    fn free_bytes(&self, _dir: &Path) -> Option<u64> {
        Some(self.state().free_bytes())
    }

    fn reserved_bytes(&self, path: &Path) -> u64 {
        let state = self.state();
        state.find(path).map_or(0, |file| state.files[file].bytes.len() as u64)
    }
}

impl DiskState {
    /// Reuses the memory of files that have no name and cannot get one back.
    fn free_unlinked(&mut self) {
        let reachable: BTreeSet<usize> = self.names.reachable().copied().collect();
        for (number, file) in self.files.iter_mut().enumerate() {
            // A file that is still being read is not at risk: reads end within the step, and a transfer that holds it open is aborted.
            if !reachable.contains(&number) && file.bytes.capacity() > 0 {
                let mut bytes = std::mem::take(file).bytes;
                bytes.clear();
                self.spare_buffers.push(bytes);
            }
        }
    }
}

struct SimLock;

impl DiskLock for SimLock {}

struct SimFile {
    disk: SimDisk,
    file: usize,
    /// The last sync of the file has failed, and nothing was written since.
    has_failed: AtomicBool,
}

impl SimDisk {
    fn handle(&self, file: usize) -> Box<dyn DiskFile> {
        Box::new(SimFile { disk: self.clone(), file, has_failed: AtomicBool::new(false) })
    }
}

impl DiskFile for SimFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let state = self.disk.call()?;
        let bytes = &state.files[self.file].bytes;
        let from = (offset as usize).min(bytes.len());
        let len = buf.len().min(bytes.len() - from);
        buf[..len].copy_from_slice(&bytes[from..from + len]);
        Ok(len)
    }

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        let mut state = self.disk.call()?;
        self.has_failed.store(false, Relaxed);
        let end = offset as usize + buf.len();
        if end > state.files[self.file].bytes.len() {
            state.grow(self.file, end)?;
        }
        state.files[self.file].write(buf, offset as usize);
        Ok(())
    }

    fn sync_data(&self) -> io::Result<()> {
        let mut state = self.disk.state();
        // As on Linux: the pages are gone, so another sync has nothing to write, and succeeds.
        if self.has_failed.swap(false, Relaxed) && !state.powered_off {
            return Ok(());
        }
        let outcome = state.sync();
        let powered_off = state.powered_off;
        let file = &mut state.files[self.file];
        match outcome {
            Ok(()) => file.unsynced.synced(file.unsynced.sync_point()),
            // A kernel drops pages that it cannot write. Without power it does nothing more.
            Err(_) if !powered_off => {
                let holds = |at: u64, old: &[u8]| file.bytes[at as usize..].starts_with(old);
                let lost = file.unsynced.lose_writes(holds, &mut Survival::default(), &mut Loss::default());
                file.restore(&lost);
                self.has_failed.store(true, Relaxed);
            }
            Err(_) => {}
        }
        outcome
    }

    fn len_bytes(&self) -> io::Result<u64> {
        Ok(self.disk.call()?.files[self.file].bytes.len() as u64)
    }

    fn allocate(&self, len_bytes: u64) -> io::Result<()> {
        let mut state = self.disk.call()?;
        if len_bytes as usize > state.files[self.file].bytes.len() {
            state.grow(self.file, len_bytes as usize)?;
            state.files[self.file].extend(len_bytes as usize);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use server::faults::SECTOR_BYTES;

    use super::*;

    fn written(disk: &SimDisk) -> Box<dyn DiskFile> {
        let file = disk.create(Path::new("dir/file.x")).unwrap();
        file.write_all_at(&[1; 2048], 0).unwrap();
        file.sync_data().unwrap();
        disk.sync_dir(Path::new("dir")).unwrap();
        file
    }

    fn read(disk: &SimDisk) -> Vec<u8> {
        let file = disk.open(Path::new("dir/file.x")).unwrap();
        let mut bytes = vec![9; file.len_bytes().unwrap() as usize];
        file.read_at(&mut bytes, 0).unwrap();
        bytes
    }

    #[test]
    fn a_power_cut_loses_whole_unsynced_sectors_and_nothing_else() {
        let mut lost_some = false;
        for seed in 0..100 {
            let (disk, mut rng) = (SimDisk::default(), ChaCha8Rng::seed_from_u64(seed));
            let file = written(&disk);
            file.write_all_at(&[2; 1024], 512).unwrap();
            disk.lose_power(0.5, &mut rng);
            let bytes = read(&disk);
            assert_eq!((bytes.len(), bytes[0], bytes[2047]), (2048, 1, 1));
            for sector in bytes.chunks(SECTOR_BYTES as usize) {
                assert!(sector.iter().all(|byte| *byte == sector[0]), "a torn sector");
            }
            lost_some |= bytes[512] != bytes[1024];
        }
        assert!(lost_some);
    }

    #[test]
    fn without_survivors_the_disk_is_as_it_was_at_the_last_sync() {
        let (disk, mut rng) = (SimDisk::default(), ChaCha8Rng::seed_from_u64(1));
        let file = written(&disk);
        file.write_all_at(&[2; 4096], 1024).unwrap();
        disk.create(Path::new("dir/new.x")).unwrap();
        disk.rename(Path::new("dir/file.x"), Path::new("dir/other.x")).unwrap();
        let loss = disk.lose_power(0.0, &mut rng);
        assert_eq!((loss.bytes, loss.bytes_survived, loss.files), (4096, 0, 1));
        assert_eq!(loss.names, 2, "one file was created, and one renamed");
        assert_eq!(read(&disk), [1; 2048]);
        assert_eq!(disk.list(Path::new("dir")).unwrap(), ["file.x"]);
    }

    #[test]
    fn a_failed_sync_loses_the_unsynced_writes() {
        let disk = SimDisk::default();
        let file = written(&disk);
        file.write_all_at(&[2; 100], 0).unwrap();
        disk.set_faults(DiskFaults { io_errors: true, ..DiskFaults::default() }, 1);
        assert!(file.sync_data().is_err());
        file.sync_data().expect("the error is reported once");
        disk.set_faults(DiskFaults { full: true, ..DiskFaults::default() }, 1);
        assert!(file.allocate(9999).is_err());
        assert_eq!(read(&disk), [1; 2048]);
        assert_eq!(disk.stats(), DiskStats { calls_failed: 1, out_of_space: 1 });
    }

    #[test]
    fn each_call_of_a_disk_with_errors_fails_for_some_seeds_and_not_for_others() {
        let (path, other) = (Path::new("dir/file.x"), Path::new("dir/other.x"));
        let failures = |seed| {
            let disk = SimDisk::default();
            let file = written(&disk);
            drop(disk.create(other));
            disk.set_faults(DiskFaults { io_errors: true, ..DiskFaults::default() }, seed);
            [
                disk.list(path).is_err(),
                disk.open(path).is_err(),
                disk.create(Path::new("dir/new.x")).is_err(),
                file.read_at(&mut [0], 0).is_err(),
                file.write_all_at(&[0], 0).is_err(),
                file.allocate(4096).is_err(),
                disk.rename(path, Path::new("dir/renamed.x")).is_err(),
                disk.remove(other).is_err(),
            ]
        };
        let outcomes = BTreeSet::from_iter((0..100).flat_map(|seed| failures(seed).into_iter().enumerate()));
        assert_eq!(outcomes.len(), 2 * 8);
    }
}
