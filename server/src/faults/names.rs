//! The names of files, and the changes to them that a power cut would undo.

use std::collections::BTreeMap;
use std::mem;
use std::path::{Path, PathBuf};

use super::survival::Survival;
use super::unsynced::Loss;

/// The names of a disk. `F` stands for a file, which can have several names or none over time.
pub struct Names<F> {
    /// The file behind each name.
    pub files: BTreeMap<PathBuf, F>,
    /// Changes since the last sync of their directory, oldest first: the file that was behind each name before.
    changes: Vec<Vec<(PathBuf, Option<F>)>>,
}

impl<F> Default for Names<F> {
    fn default() -> Names<F> {
        Names { files: BTreeMap::new(), changes: Vec::new() }
    }
}

impl<F> Names<F> {
    /// Puts other files behind these names, or none, in a single step.
    pub fn change<const COUNT: usize>(&mut self, names: [(&Path, Option<F>); COUNT]) {
        let before = names.map(|(path, file)| self.replace(path.to_owned(), file));
        self.changes.push(before.into());
    }

    /// Makes the names in a directory durable.
    pub fn synced(&mut self, dir: &Path) {
        self.changes.retain(|change| change[0].0.parent() != Some(dir));
    }

    /// Undoes the unsynced changes that do not survive a power cut. Returns the names that they concern.
    pub fn cut_power(&mut self, survival: &mut Survival<'_>, loss: &mut Loss) -> Vec<PathBuf> {
        let kept = survival.names(self.changes.len());
        let undone = mem::take(&mut self.changes).split_off(kept);
        loss.names += undone.len() as u64;
        let names = undone.into_iter().flatten().rev();
        names.map(|(path, file)| self.replace(path, file).0).collect()
    }

    /// Every file that has a name, or would get one back in a power cut. Some occur twice.
    pub fn reachable(&self) -> impl Iterator<Item = &F> {
        let before = self.changes.iter().flatten();
        let unnamed = before.filter_map(|(_, file)| file.as_ref());
        self.files.values().chain(unnamed)
    }

    /// Returns the name with the file that was behind it.
    fn replace(&mut self, path: PathBuf, file: Option<F>) -> (PathBuf, Option<F>) {
        let before = match file {
            Some(file) => self.files.insert(path.clone(), file),
            None => self.files.remove(&path),
        };
        (path, before)
    }
}
