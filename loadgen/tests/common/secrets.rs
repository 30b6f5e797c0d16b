//! Looks for a password in what a command has written.

use std::fs;
use std::path::Path;

pub const PASSWORD: &str = "made-up-word";

/// Returns the number of files below the folder.
pub fn assert_no_file_has_the_password(path: &Path) -> usize {
    if path.is_dir() {
        let entries = fs::read_dir(path).unwrap();
        return entries.map(|entry| assert_no_file_has_the_password(&entry.unwrap().path())).sum();
    }
    let text = String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned();
    assert!(!text.contains(PASSWORD), "{}", path.display());
    1
}
