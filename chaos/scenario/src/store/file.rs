//! Stores that a store file describes.

use std::path::{Path, PathBuf};

use storefile::model::Kind;
use storefile::{FileError, StoreFile};
use stores::declared;
use stores::target::Installed;

use super::{Settings, Store};

/// A store file that a scenario or a command line names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reference {
    pub(super) path: String,
    /// Where the file's text is, if not at `path`.
    pub(super) copy: Option<String>,
}

impl Store {
    /// The store that the file at `path` describes.
    pub fn read(path: &Path) -> Result<Store, FileError> {
        StoreFile::read(path).map(Store::File)
    }

    /// The store file, unless it is built in: the file to record, to copy to other hosts, and to name in advice. No check and no deadline
    /// may depend on this.
    pub fn user_file(&self) -> Option<&'static StoreFile> {
        self.file().filter(|file| !stores::builtin::has(file))
    }

    /// The store file, whether it is built in or a user's.
    pub fn file(&self) -> Option<&'static StoreFile> {
        match self {
            Store::File(file) => Some(file),
            _ => None,
        }
    }

    /// The kinds of nodes; none if all are alike.
    pub fn kinds(&self) -> &'static [Kind] {
        self.file().map_or(&[], |file| &file.kinds)
    }

    /// Whether clients connect to this node, which is counted from 0.
    pub fn takes_clients(&self, node: usize) -> bool {
        self.file().is_none_or(|file| file.takes_clients(node))
    }

    /// Those of the nodes with these names, in their order, that keep keys.
    pub fn with_keys(&self, nodes: &[String]) -> Vec<String> {
        let keeping = nodes
            .iter()
            .enumerate()
            .filter(|(node, _)| self.file().is_none_or(|file| file.stores_keys(*node)));
        keeping.map(|(_, name)| name.clone()).collect()
    }

    /// This store, after the file that it names has been read. Relative paths start at `directory`.
    pub fn resolved(&self, directory: &Path) -> Result<Store, FileError> {
        let Store::Unread(Reference { path, copy }) = self else {
            return Ok(self.clone());
        };
        // Without `.`, which would show in messages.
        let path: PathBuf = directory.join(path).components().collect();
        let Some(copy) = copy.as_ref().map(|copy| directory.join(copy)) else {
            return Store::read(&path);
        };
        let text = record::text_file::read(&copy)
            .map_err(|source| FileError::Read { path: copy.clone(), source })?;
        // Parse the copy under its own path first, so that errors point to the copy.
        StoreFile::parse(&copy, &text)?;
        StoreFile::parse(&path, &text).map(Store::File)
    }

    /// Whether [`Store::resolved`] would read any file but this copy.
    pub(crate) fn needs_other_file_than(&self, copy: &str) -> bool {
        matches!(self, Store::Unread(reference) if reference.copy.as_deref() != Some(copy))
    }

    /// This store in a scenario that lies beside this copy of its file.
    pub(crate) fn with_copy(&self, copy: &str) -> Store {
        match self.user_file() {
            Some(file) => Store::Unread(Reference {
                path: file.path.to_string_lossy().into_owned(),
                copy: Some(copy.to_owned()),
            }),
            None => self.clone(),
        }
    }

    /// What the command `version` of the store file prints on this machine: the version number, or else the first line. Blocks until
    /// it has ended. `executable` supervises it.
    pub fn declared_version(&self, executable: PathBuf, settings: &Settings) -> Option<String> {
        let printed = declared::version(&Installed::new(executable, None), self.file()?, settings)?;
        Some(declared::short_version(&printed)).filter(|version| !version.is_empty())
    }

    /// Whether a user's file describes the store, read or not.
    pub fn has_user_file(&self) -> bool {
        self.user_file().is_some() || matches!(self, Store::Unread(_))
    }

    /// The program of the store's nodes with its arguments, if the scenario names them.
    pub fn own_command(&self) -> Option<&[String]> {
        match self {
            Store::Command(words) => Some(words),
            _ => None,
        }
    }
}
