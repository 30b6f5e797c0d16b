//! Reads what our programs have stored, up to a limit. A run folder may come from anywhere, with a link to a device in the place of a file.

use std::fs;
use std::io::{self, BufRead, Read};
use std::path::Path;

/// The documents that grow with the length of a run, or with the number of runs. All others are small, whatever has happened.
const GROWING: [&str; 11] = [
    "cell.json",
    "crash-state.json",
    "facts.json",
    "hunt.json",
    "load.json",
    "log-times.json",
    "messages.json",
    "resources.json",
    "suite.json",
    "timeline.json",
    "verdict.json",
];

/// Size limit of a document that grows. The timeline of a run of several days is smaller.
const GROWING_BYTES_MAX: u64 = 4 << 30;

/// Size limit of every other document, and of the files that users write.
pub(crate) const FILE_BYTES_MAX: u64 = 16 << 20;

/// The values that any JSON text may have. In memory, each may take hundreds of bytes, although it has only two in the text.
const VALUES_MAX: usize = 500_000;

/// A document that grows, or a line, may have one more value for so many bytes. Ours have names, times and indentation, and so need more.
const VALUE_BYTES_MIN: usize = 6;

/// Size limit of a line. A line with the largest values of a store is shorter.
const LINE_BYTES_MAX: u64 = 256 << 20;

/// Fails if a document with this path may not have so many bytes.
pub fn check_size(path: &Path, bytes: u64) -> io::Result<()> {
    let bytes_max = if grows(path) { GROWING_BYTES_MAX } else { FILE_BYTES_MAX };
    if bytes > bytes_max {
        return Err(too_large("it", bytes_max));
    }
    Ok(())
}

fn grows(path: &Path) -> bool {
    GROWING.iter().any(|name| path.ends_with(name))
}

/// Reads a whole JSON document, which has to be a regular file.
pub fn read_document(path: &Path) -> io::Result<Vec<u8>> {
    // Check the type first: opening a pipe would wait for its writer.
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
    }
    check_size(path, metadata.len())?;
    let text = fs::read(path)?;
    let more = if grows(path) { text.len() / VALUE_BYTES_MIN } else { 0 };
    check_values("it", &text, VALUES_MAX + more)?;
    Ok(text)
}

/// Like [`read_line`], for a line of JSON.
pub fn read_record(input: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<usize> {
    let bytes = read_line(input, line)?;
    check_values("a line", line, VALUES_MAX + bytes / VALUE_BYTES_MIN)?;
    Ok(bytes)
}

/// Counts the values of a JSON text without parsing it: each follows a comma or an opening bracket. Those in strings count too.
fn check_values(what: &str, text: &[u8], values_max: usize) -> io::Result<()> {
    let values = || text.iter().filter(|byte| matches!(byte, b',' | b'[' | b'{')).count();
    if text.len() > values_max && values() > values_max {
        let message = format!(
            "{what} has more than {values_max} values, which no run writes; check that this is the right file"
        );
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, message));
    }
    Ok(())
}

/// Replaces `line` by the next line, including its line ending. Returns the length, which is 0 at the end of the input.
pub fn read_line(input: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<usize> {
    line.clear();
    let bytes = input.take(LINE_BYTES_MAX + 1).read_until(b'\n', line)?;
    if bytes as u64 > LINE_BYTES_MAX {
        return Err(too_large("a line", LINE_BYTES_MAX));
    }
    Ok(bytes)
}

pub(crate) fn too_large(what: &str, bytes_max: u64) -> io::Error {
    let message = format!("{what} has more than {} MiB; check that this is the right file", bytes_max >> 20);
    io::Error::new(io::ErrorKind::FileTooLarge, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_without_an_end_is_refused() {
        let error = read_document(Path::new("/dev/zero")).unwrap_err();
        assert_eq!(error.to_string(), "it is not a regular file");

        let sparse = tempfile::NamedTempFile::new().unwrap();
        assert!(read_document(sparse.path()).unwrap().is_empty());
        sparse.as_file().set_len(FILE_BYTES_MAX + 1).unwrap();
        let error = read_document(sparse.path()).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);

        let mut input = io::BufReader::new(b"one\n".chain(io::repeat(0)));
        let mut line = Vec::new();
        assert_eq!(read_line(&mut input, &mut line).unwrap(), 4);
        let error = read_line(&mut input, &mut line).unwrap_err();
        assert!(error.to_string().starts_with("a line has more than 256 MiB"));
    }

    #[test]
    fn only_a_document_that_grows_may_be_large_and_none_may_expand_many_times() {
        let folder = tempfile::tempdir().unwrap();
        let (dense, usual) = ("0,".repeat(2 * VALUES_MAX), "12345678,".repeat(VALUES_MAX + 1));
        for (name, text, is_read) in [
            ("manifest.json", &usual, false),
            ("timeline.json", &usual, true),
            ("timeline.json", &dense, false),
        ] {
            let path = folder.path().join(name);
            fs::write(&path, text).unwrap();
            assert_eq!(read_document(&path).is_ok(), is_read, "{name}");
            assert_eq!(check_size(&path, 1 << 30).is_ok(), name == "timeline.json");
        }
        assert!(read_record(&mut usual.as_bytes(), &mut Vec::new()).is_ok());
        assert!(read_record(&mut dense.as_bytes(), &mut Vec::new()).is_err());
    }
}
