//! Finds the history in the folder of a run: ours, or one of Jepsen or Maelstrom.

use std::io;
use std::path::{Path, PathBuf};

use super::ReadError;

/// The file names of histories. Jepsen writes one history in several formats, so the most detailed formats come first.
pub(super) const NAMES: [&str; 5] =
    ["history.jsonl", "history.edn", "history.json", "history.txt", "jepsen.log"];

pub(super) const COMPRESSIONS: [&str; 3] = ["", ".gz", ".zst"];

/// The file that [`open`](super::open) reads for a path: the history in it if it is a directory, and otherwise the path itself.
pub fn locate(path: &Path) -> Result<PathBuf, ReadError> {
    if path == Path::new("-") || !path.is_dir() {
        return Ok(path.to_owned());
    }
    let names = NAMES.iter();
    let mut files = names.flat_map(|name| COMPRESSIONS.map(|ending| path.join(format!("{name}{ending}"))));
    // A file that cannot be examined is not skipped: opening it reports the error.
    let found = files.find(|file| file.try_exists().unwrap_or(true));
    found.ok_or_else(|| {
        let mut problem = format!("this directory has none of {}", NAMES.join(", "));
        let latest = path.join("latest");
        if latest.is_dir() {
            problem += &format!("; name one run, such as {}", latest.display());
        }
        ReadError::Unreadable {
            file: path.display().to_string(),
            source: io::Error::new(io::ErrorKind::NotFound, problem),
        }
    })
}
