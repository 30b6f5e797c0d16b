//! The files of a real disk, and the effect of a power cut on them.

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard};

use super::names::Names;
use super::survival::Survival;
use super::unsynced::{Loss, Unsynced};
use crate::disk::{Disk, DiskFile, read_up_to};

/// A file that this process has opened, shared by all its handles.
pub(super) struct OpenFile {
    pub(super) file: Box<dyn DiskFile>,
    unsynced: Mutex<Unsynced>,
}

impl OpenFile {
    fn new(file: Box<dyn DiskFile>) -> io::Result<Arc<OpenFile>> {
        let unsynced = Mutex::new(Unsynced::fully_synced(file.len_bytes()?));
        Ok(Arc::new(OpenFile { file, unsynced }))
    }

    pub(super) fn unsynced(&self) -> MutexGuard<'_, Unsynced> {
        self.unsynced.lock().expect("the file's lock is not poisoned")
    }

    /// Whether the file has these bytes at this offset.
    pub(super) fn holds(&self, at: u64, bytes: &[u8]) -> bool {
        read(&*self.file, at, bytes.len()).is_ok_and(|now| now == bytes)
    }

    /// Writes lost data back, given with its offsets.
    pub(super) fn restore(&self, lost: &[(u64, Vec<u8>)]) -> io::Result<()> {
        lost.iter().try_for_each(|(at, old)| self.file.write_all_at(old, *at))
    }
}

/// Every file that this process has opened, by name.
#[derive(Default)]
pub(super) struct OpenFiles {
    names: Names<Arc<OpenFile>>,
}

impl OpenFiles {
    pub(super) fn open(&mut self, disk: &dyn Disk, path: &Path) -> io::Result<Arc<OpenFile>> {
        if let Some(file) = self.names.files.get(path) {
            return Ok(Arc::clone(file));
        }
        let file = OpenFile::new(disk.open(path)?)?;
        self.names.files.insert(path.to_owned(), Arc::clone(&file));
        Ok(file)
    }

    /// Creates an empty file. An existing file of that name loses the name but keeps its data until the directory is
    /// synced.
    pub(super) fn create(&mut self, disk: &dyn Disk, path: &Path) -> io::Result<Arc<OpenFile>> {
        if self.open_replaced(disk, path)?.is_some() {
            disk.remove(path)?;
        }
        let file = OpenFile::new(disk.create(path)?)?;
        self.names.change([(path, Some(Arc::clone(&file)))]);
        Ok(file)
    }

    pub(super) fn remove(&mut self, disk: &dyn Disk, path: &Path) -> io::Result<()> {
        self.open(disk, path)?;
        disk.remove(path)?;
        self.names.change([(path, None)]);
        Ok(())
    }

    pub(super) fn rename(&mut self, disk: &dyn Disk, from: &Path, to: &Path) -> io::Result<()> {
        let file = self.open(disk, from)?;
        self.open_replaced(disk, to)?;
        disk.rename(from, to)?;
        self.names.change([(to, Some(file)), (from, None)]);
        Ok(())
    }

    /// Opens the file that is about to lose its name, if it exists, so that it can get the name back.
    fn open_replaced(&mut self, disk: &dyn Disk, path: &Path) -> io::Result<Option<Arc<OpenFile>>> {
        match self.open(disk, path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            file => file.map(Some),
        }
    }

    /// Marks the names in a directory as durable.
    pub(super) fn synced(&mut self, dir: &Path) {
        self.names.synced(dir);
    }

    /// Whether the sector at an offset of a file is synced.
    pub(super) fn is_safe(&self, path: &Path, at: u64) -> bool {
        let file = self.names.files.get(path);
        file.is_none_or(|file| file.unsynced().is_safe(at))
    }

    /// Reverts all unsynced changes of files and names, except those that survive.
    pub(super) fn cut_power(&mut self, disk: &dyn Disk, survival: &mut Survival<'_>) -> io::Result<Loss> {
        let mut loss = Loss::default();
        for file in self.names.reachable() {
            let holds = |at, bytes: &[u8]| file.holds(at, bytes);
            let lost = file.unsynced().cut_power(holds, survival, &mut loss);
            file.restore(&lost)?;
        }
        let renamed = self.names.cut_power(survival, &mut loss);
        // A file gets its name or length back as a copy. All are read before the first name changes.
        let mut copies = Vec::new();
        for (path, open) in &self.names.files {
            let len_bytes = open.unsynced().len_bytes;
            if renamed.contains(path) || len_bytes < open.file.len_bytes()? {
                copies.push((path, read(&*open.file, 0, len_bytes as usize)?));
            }
        }
        for path in &renamed {
            match disk.remove(path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        for (path, contents) in copies {
            disk.create(path)?.write_all_at(&contents, 0)?;
        }
        Ok(loss)
    }
}

/// Reads `len` bytes at `at`, with zeros after the end of the file.
pub(super) fn read(file: &dyn DiskFile, at: u64, len: usize) -> io::Result<Vec<u8>> {
    let mut bytes = read_up_to(file, at, len)?;
    bytes.resize(len, 0);
    Ok(bytes)
}
