//! What a node sees on its disk, to find out what is lost in a power cut.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::unistd::{Whence, lseek};
use server::faults::Loss;

/// Bytes are compared in blocks of this size. Nodes stay suspended meanwhile, and a loop over each byte would take seconds.
const BLOCK_BYTES: usize = 4096;

/// All files by path. Zeros at the end are left out: stores reserve space in this way.
#[derive(Debug, Default)]
pub(super) struct Contents(BTreeMap<PathBuf, Vec<u8>>);

impl Contents {
    pub(super) fn read(folder: &Path) -> io::Result<Contents> {
        let mut contents = Contents::default();
        contents.add(folder)?;
        Ok(contents)
    }

    /// What differs on the disk after a power cut.
    pub(super) fn loss(&self, after: &Contents) -> Loss {
        let mut loss = Loss::default();
        let paths: BTreeSet<&PathBuf> = self.0.keys().chain(after.0.keys()).collect();
        for path in paths {
            let (before, after) = (self.0.get(path), after.0.get(path));
            let [one, other] = [before, after].map(|bytes| bytes.map(Vec::as_slice).unwrap_or_default());
            let bytes = difference(one, other);
            loss.bytes += bytes;
            loss.files += u64::from(bytes > 0);
            loss.names += u64::from(before.is_some() != after.is_some());
        }
        loss
    }

    fn add(&mut self, folder: &Path) -> io::Result<()> {
        for entry in fs::read_dir(folder)? {
            let entry = entry?;
            let (path, kind) = (entry.path(), entry.file_type()?);
            if kind.is_dir() {
                self.add(&path)?;
            } else if kind.is_file() {
                let bytes = read_used(&path)?;
                self.0.insert(path, bytes);
            }
        }
        Ok(())
    }
}

/// The bytes of a file, without the zeros at its end.
fn read_used(path: &Path) -> io::Result<Vec<u8>> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    let length = end_of_data(&file)?;
    file.rewind()?;
    file.take(length).read_to_end(&mut bytes)?;
    let mut blocks = bytes.chunks(BLOCK_BYTES);
    let last = blocks.rposition(|block| *block != [0; BLOCK_BYTES][..block.len()]);
    bytes.truncate(last.map_or(0, |last| (last + 1) * BLOCK_BYTES));
    let last = bytes.iter().rposition(|byte| *byte != 0);
    bytes.truncate(last.map_or(0, |last| last + 1));
    bytes.shrink_to_fit();
    Ok(bytes)
}

/// The offset at which the file's data ends and only preallocated space follows.
fn end_of_data(file: &File) -> io::Result<u64> {
    let mut end = 0;
    loop {
        match lseek(file, end, Whence::SeekData) {
            Ok(data) => end = lseek(file, data, Whence::SeekHole)?,
            Err(Errno::ENXIO) => return Ok(end as u64),
            Err(error) => return Err(error.into()),
        }
    }
}

/// The number of bytes that differ.
fn difference(one: &[u8], other: &[u8]) -> u64 {
    let blocks = one.chunks(BLOCK_BYTES).zip(other.chunks(BLOCK_BYTES));
    let blocks = blocks.filter(|(one, other)| one != other);
    let bytes = blocks.flat_map(|(one, other)| one.iter().zip(other));
    let changed = bytes.filter(|(one, other)| one != other);
    (changed.count() + one.len().abs_diff(other.len())) as u64
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::os::unix::fs::FileExt;

    use super::*;

    #[test]
    fn reserved_space_is_left_out_but_not_what_follows_a_hole() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let file = File::create(&path).unwrap();
        file.set_len(1 << 30).unwrap();
        assert!(read_used(&path).unwrap().is_empty());
        file.write_all_at(b"one", 0).unwrap();
        file.write_all_at(b"two", 100_000).unwrap();
        file.write_all_at(&[0; 10_000], 100_003).unwrap();
        let bytes = read_used(&path).unwrap();
        assert_eq!((&bytes[..3], &bytes[100_000..]), (&b"one"[..], &b"two"[..]));
    }

    #[test]
    fn a_loss_consists_of_bytes_and_of_names() {
        let folder = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).unwrap();
        fs::create_dir(folder.path().join("logs")).unwrap();
        write("logs/1", "one two\0\0\0");
        write("kept", "kept");
        write("new", "");
        let before = Contents::read(folder.path()).unwrap();
        assert_eq!(before.loss(&before), Loss::default());
        // The end of the log is gone, an overwritten byte is back, and so is a removed file.
        write("logs/1", "One\0\0\0\0\0\0\0");
        fs::remove_file(folder.path().join("new")).unwrap();
        write("removed", "!");
        let expected = Loss {
            bytes: 6,
            files: 2,
            names: 2,
            ..Loss::default()
        };
        assert_eq!(before.loss(&Contents::read(folder.path()).unwrap()), expected);
    }
}
