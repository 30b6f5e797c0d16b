//! Finds installed programs.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Finds an executable file: at `name` if it is a path, otherwise in `search_path`, which has the format of `PATH`.
pub fn find_program(name: &OsStr, search_path: Option<&OsStr>) -> Option<PathBuf> {
    let is_program = |file: &PathBuf| {
        fs::metadata(file).is_ok_and(|about| about.is_file() && about.permissions().mode() & 0o111 != 0)
    };
    let given = Path::new(name);
    if given.components().count() > 1 {
        return Some(given.to_owned()).filter(is_program);
    }
    let directories = std::env::split_paths(search_path?);
    directories.map(|directory| directory.join(name)).find(is_program)
}
