//! Checks the files and directories that a command will write, before it starts anything. Errors are messages for the user.

use std::path::Path;

use edges::output::check_directory;

pub(super) use reports::open_output;

/// Why nothing can be written to this directory.
pub(super) fn folder_error(folder: &Path) -> Option<String> {
    let error = check_directory(folder).err()?;
    Some(format!("error: cannot write to {}: {error}; name another directory", folder.display()))
}

/// Like `folder_error`, for a directory that has to be new or empty.
pub(super) fn new_folder_error(folder: &Path) -> Option<String> {
    if std::fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_some()) {
        return Some(format!("error: {} is not empty; name a new directory for the run", folder.display()));
    }
    folder_error(folder)
}
