//! Stores that a user's file describes.
//!
//! Programs match [`Store`] exhaustively, so it cannot get another variant. A file travels in [`Store::Command`] instead, behind a first
//! word with a NUL, which no argument of a program has. Only this module knows those words.

use std::path::{Path, PathBuf};

use storefile::{FileError, StoreFile};
use stores::declared;

use super::{Settings, Store};

/// Followed by the absolute path and the text of a valid file.
const READ: &str = "\0store-file";
/// Followed by the path as it was written, and perhaps by that of a copy.
const UNREAD: &str = "\0unread-store-file";
/// A version has to fit into a title.
const VERSION_CHARACTERS_MAX: usize = 60;

/// A store file that a scenario or a command line names.
#[derive(Debug, Clone, Copy)]
pub(super) struct Reference<'a> {
    pub(super) path: &'a str,
    /// Where its text is, if not at `path`.
    pub(super) copy: Option<&'a str>,
}

impl Store {
    /// The store that this file describes.
    pub(crate) fn from_file(file: &'static StoreFile) -> Store {
        let path = file.path.to_string_lossy().into_owned();
        Store::Command(vec![READ.to_owned(), path, file.text.clone()])
    }

    /// The store that the file at `path` describes.
    pub(crate) fn read(path: &Path) -> Result<Store, FileError> {
        StoreFile::read(path).map(Store::from_file)
    }

    /// The user's file that describes it. That of a built-in store is in [`Store::info`].
    pub(crate) fn file(&self) -> Option<&'static StoreFile> {
        match self.words()? {
            [marker, path, text] if marker == READ => StoreFile::parse(Path::new(path), text).ok(),
            _ => None,
        }
    }

    /// The same store, after the file that it names has been read. Relative paths start at `directory`.
    pub(crate) fn resolved(&self, directory: &Path) -> Result<Store, FileError> {
        let Some(Reference { path, copy }) = self.reference() else {
            return Ok(self.clone());
        };
        // Without `.`, which would show in messages.
        let path: PathBuf = directory.join(path).components().collect();
        let Some(copy) = copy.map(|copy| directory.join(copy)) else {
            return Store::read(&path);
        };
        let text = reports::text_file::read(&copy).map_err(|source| FileError::Read {
            path: copy.clone(),
            source,
        })?;
        // In its own place first, so that a mistake is shown there.
        StoreFile::parse(&copy, &text)?;
        StoreFile::parse(&path, &text).map(Store::from_file)
    }

    /// The same store in a scenario that lies beside this copy of its file.
    pub(crate) fn with_copy(&self, copy: &str) -> Store {
        match self.file() {
            Some(file) => Store::unread(Reference {
                path: &file.path.to_string_lossy(),
                copy: Some(copy),
            }),
            None => self.clone(),
        }
    }

    /// What the command `version` of its file says on this machine: the version number, or else the first line. Blocks until it has ended.
    pub(crate) fn declared_version(&self, settings: &Settings) -> Option<String> {
        let printed = declared::version(self.file()?, settings)?;
        let version = declared::version_number(&printed).or(printed.lines().next())?;
        Some(version.chars().take(VERSION_CHARACTERS_MAX).collect())
    }

    pub(super) fn unread(reference: Reference<'_>) -> Store {
        let words = [UNREAD, reference.path].into_iter().chain(reference.copy);
        Store::Command(words.map(str::to_owned).collect())
    }

    /// The file that it names, until that is [read](Store::resolved).
    pub(super) fn reference(&self) -> Option<Reference<'_>> {
        match self.words()? {
            [marker, path, copy @ ..] if marker == UNREAD => Some(Reference {
                path,
                copy: copy.first().map(String::as_str),
            }),
            _ => None,
        }
    }

    /// Whether a user's file describes it, read or not.
    pub(crate) fn has_file(&self) -> bool {
        self.file().is_some() || self.reference().is_some()
    }

    /// The program of its nodes with its arguments, if the scenario names them.
    pub(crate) fn own_command(&self) -> Option<&[String]> {
        self.words().filter(|_| !self.has_file())
    }

    fn words(&self) -> Option<&[String]> {
        match self {
            Store::Command(words) => Some(words),
            _ => None,
        }
    }
}
