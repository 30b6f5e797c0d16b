//! A [`Disk`] that injects faults.

use std::io;
use std::mem;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, RwLock, RwLockReadGuard};
use std::time::Duration;

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng as _;

use super::damage::{DamageKind, Damaged};
use super::disk_faults::ActiveFaults;
use super::files::{OpenFile, OpenFiles, read};
use super::survival::Survival;
use super::unsynced::{Loss, whole_sectors};
use crate::disk::{Disk, DiskFile, DiskLock, LockError};
use crate::wal::frame::is_zero;

/// A disk that injects faults on command.
pub(super) struct FaultyDisk {
    disk: Arc<dyn Disk>,
    shared: Arc<Shared>,
}

struct Shared {
    /// Read-locked by every write. A power cut takes the write lock and never releases it.
    power: RwLock<()>,
    files: Mutex<OpenFiles>,
    active_faults: ActiveFaults,
    /// Lets a power cut wait for the moment between a write and its sync.
    power_cut: Mutex<PowerCutPhase>,
    power_cut_changed: Condvar,
}

/// The progress of a power cut.
#[derive(Clone, Copy, PartialEq)]
enum PowerCutPhase {
    NotRequested,
    /// A power cut waits for the next sync of unsynced data.
    WaitingForSync,
    /// A sync has been reached, and will never start.
    AtSync,
}

impl FaultyDisk {
    pub(super) fn new(disk: Arc<dyn Disk>) -> FaultyDisk {
        let shared = Shared {
            power: RwLock::new(()),
            files: Mutex::default(),
            active_faults: ActiveFaults::default(),
            power_cut: Mutex::new(PowerCutPhase::NotRequested),
            power_cut_changed: Condvar::new(),
        };
        FaultyDisk { disk, shared: Arc::new(shared) }
    }

    pub(super) fn active_faults(&self) -> &ActiveFaults {
        &self.shared.active_faults
    }

    /// Waits for unsynced data, up to `within`, then discards it and blocks all further writes.
    pub(super) fn cut_power(&self, torn: Option<u64>, within: Duration) -> io::Result<Loss> {
        self.shared.wait_for_unsynced_data(within);
        // Never release the lock.
        mem::forget(self.shared.power.write().expect("the power lock is not poisoned"));
        let mut rng = ChaCha8Rng::seed_from_u64(torn.unwrap_or_default());
        // Never near 0 or 1, because then no write would be torn.
        let probability = torn.map_or(0.0, |_| rng.random_range(0.1..=0.9));
        let mut survival = Survival::of_sectors(probability, &mut rng);
        self.shared.files().cut_power(&*self.disk, &mut survival)
    }

    /// Corrupts the log in `dir`.
    pub(super) fn damage(&self, dir: &Path, kind: DamageKind, seed: u64) -> io::Result<Damaged> {
        let _writes_blocked = self.shared.power.write().expect("the power lock is not poisoned");
        let files = self.shared.files();
        let is_safe = |path: &Path, at| files.is_safe(path, at);
        let patch = kind.choose(&*self.disk, dir, is_safe, &mut ChaCha8Rng::seed_from_u64(seed))?;
        let file = self.disk.open(&patch.file)?;
        file.write_all_at(&patch.after, patch.offset)?;
        Ok(patch.damaged())
    }

    fn handle(&self, open: Arc<OpenFile>) -> Box<dyn DiskFile> {
        let shared = Arc::clone(&self.shared);
        Box::new(FaultyFile { has_failed: AtomicBool::new(false), open, shared })
    }
}

impl Shared {
    /// The guard that every write must hold. Blocks for ever after a power cut.
    fn powered(&self) -> RwLockReadGuard<'_, ()> {
        self.power.read().expect("the power lock is not poisoned")
    }

    fn files(&self) -> MutexGuard<'_, OpenFiles> {
        self.files.lock().expect("the lock of the open files is not poisoned")
    }

    fn wait_for_unsynced_data(&self, within: Duration) {
        let mut power_cut = self.power_cut.lock().expect("the power cut's lock is not poisoned");
        *power_cut = PowerCutPhase::WaitingForSync;
        let waited = self
            .power_cut_changed
            .wait_timeout_while(power_cut, within, |power_cut| *power_cut != PowerCutPhase::AtSync);
        drop(waited.expect("the power cut's lock is not poisoned"));
    }

    /// Called before a sync of unsynced data. Blocks for ever if a power cut is waiting for this moment.
    fn before_sync(&self) {
        let mut power_cut = self.power_cut.lock().expect("the power cut's lock is not poisoned");
        if *power_cut == PowerCutPhase::NotRequested {
            return;
        }
        *power_cut = PowerCutPhase::AtSync;
        self.power_cut_changed.notify_all();
        loop {
            power_cut = self.power_cut_changed.wait(power_cut).expect("the power cut's lock is not poisoned");
        }
    }
}

impl Disk for FaultyDisk {
    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        let _power = self.shared.powered();
        self.disk.create_dir_all(dir)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        self.disk.list(dir)
    }

    fn open(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let _power = self.shared.powered();
        Ok(self.handle(self.shared.files().open(&*self.disk, path)?))
    }

    fn create(&self, path: &Path) -> io::Result<Box<dyn DiskFile>> {
        let _power = self.shared.powered();
        Ok(self.handle(self.shared.files().create(&*self.disk, path)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let _power = self.shared.powered();
        self.shared.files().rename(&*self.disk, from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let _power = self.shared.powered();
        self.shared.files().remove(&*self.disk, path)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.shared.active_faults.before_sync(0)?;
        let _power = self.shared.powered();
        let mut files = self.shared.files();
        self.disk.sync_dir(dir)?;
        files.synced(dir);
        Ok(())
    }

    fn lock(&self, path: &Path) -> Result<Box<dyn DiskLock>, LockError> {
        self.disk.lock(path)
    }
}

struct FaultyFile {
    open: Arc<OpenFile>,
    shared: Arc<Shared>,
    /// The last sync of the file has failed, and nothing was written since.
    has_failed: AtomicBool,
}

impl DiskFile for FaultyFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        self.shared.active_faults.before_read(buf.len() as u64)?;
        self.open.file.read_at(buf, offset)
    }

    fn write_all_at(&self, buf: &[u8], offset: u64) -> io::Result<()> {
        let _power = self.shared.powered();
        self.has_failed.store(false, Relaxed);
        let (file, mut unsynced) = (&*self.open.file, self.open.unsynced());
        let end = offset + buf.len() as u64;
        if end > unsynced.len_bytes {
            self.shared.active_faults.before_grow()?;
        }
        let sectors = whole_sectors(offset, buf.len());
        let old = read(file, sectors.start, (sectors.end - sectors.start) as usize)?;
        let old = if is_zero(&old) { Vec::new() } else { old };
        // Zeros written over zeros, as in a new segment, make no difference when lost.
        if !old.is_empty() || !is_zero(buf) {
            unsynced.record_write(sectors, old);
        }
        let written = file.write_all_at(buf, offset);
        // A failed write may have had a partial effect.
        unsynced.len_bytes = match written {
            Ok(()) => unsynced.len_bytes.max(end),
            Err(_) => file.len_bytes().unwrap_or(unsynced.len_bytes),
        };
        written
    }

    fn sync_data(&self) -> io::Result<()> {
        // As on Linux: the pages are gone, so another sync has nothing to write, and succeeds.
        if self.has_failed.swap(false, Relaxed) {
            return Ok(());
        }
        let (sync_point, at_risk) = {
            let unsynced = self.open.unsynced();
            (unsynced.sync_point(), unsynced.bytes_at_risk())
        };
        if let Err(error) = self.shared.active_faults.before_sync(at_risk) {
            let _power = self.shared.powered();
            let (mut unsynced, mut loss) = (self.open.unsynced(), Loss::default());
            let holds = |at, bytes: &[u8]| self.open.holds(at, bytes);
            let lost = unsynced.lose_writes(holds, &mut Survival::default(), &mut loss);
            self.open.restore(&lost)?;
            self.shared.active_faults.record_dropped(loss.bytes);
            self.has_failed.store(true, Relaxed);
            return Err(error);
        }
        if at_risk > 0 {
            self.shared.before_sync();
        }
        self.open.file.sync_data()?;
        let _power = self.shared.powered();
        self.open.unsynced().synced(sync_point);
        Ok(())
    }

    fn len_bytes(&self) -> io::Result<u64> {
        self.open.file.len_bytes()
    }

    fn is_deleted(&self) -> bool {
        self.open.file.is_deleted()
    }

    fn allocate(&self, len_bytes: u64) -> io::Result<()> {
        let _power = self.shared.powered();
        let (file, mut unsynced) = (&*self.open.file, self.open.unsynced());
        if len_bytes > unsynced.len_bytes {
            self.shared.active_faults.before_grow()?;
        }
        file.allocate(len_bytes)?;
        unsynced.len_bytes = file.len_bytes()?;
        Ok(())
    }

    fn forget_cache(&self) -> io::Result<()> {
        self.open.file.forget_cache()
    }
}
