//! Queries about local files, for the suite and its agents.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

/// Reads a byte of a file, which has to be inside of this directory.
pub(super) fn read_byte(folder: &Path, file: &Path, offset: u64) -> io::Result<u8> {
    let file = fs::canonicalize(file)?;
    if !file.starts_with(fs::canonicalize(folder)?) {
        return Err(io::Error::other("it is not a file of this node"));
    }
    let mut byte = [0];
    File::open(file)?.read_exact_at(&mut byte, offset)?;
    Ok(byte[0])
}

/// The number of out-of-memory kills since the system was booted.
pub(super) fn oom_kills() -> u64 {
    let counters = fs::read_to_string("/proc/vmstat").unwrap_or_default();
    let count = counters.lines().find_map(|line| line.strip_prefix("oom_kill "));
    count.and_then(|count| count.trim().parse().ok()).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use std::path::PathBuf;

    use super::*;

    #[test]
    fn only_files_of_the_node_are_read() {
        let host = tempfile::tempdir().unwrap();
        let host = fs::canonicalize(host.path()).unwrap();
        let node = host.join("n1");
        fs::create_dir(&node).unwrap();
        for file in ["n1/log", "n10", "secret"] {
            fs::write(host.join(file), "ab").unwrap();
        }
        let read = |file: PathBuf, offset| read_byte(&node, &file, offset).ok();
        assert_eq!(read(node.join("log"), 1), Some(b'b'));
        assert_eq!(read(node.join("log"), 2), None, "it ends before");
        for file in [host.join("n10"), node.join("../secret"), node.join("missing")] {
            assert_eq!(read(file, 0), None);
        }
    }
}
