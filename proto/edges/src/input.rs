//! Reads what our programs have stored, up to a limit. A run folder may come from anywhere, with a link to a device in the place of a file.

use std::fs;
use std::io::{self, BufRead, Read};
use std::path::Path;

/// Size limit of a document. The timeline of a run of several days is smaller.
const DOCUMENT_BYTES_MAX: u64 = 4 << 30;

/// Size limit of a line. A line with the largest values of a store is shorter.
const LINE_BYTES_MAX: u64 = 256 << 20;

/// Reads a whole regular file.
pub fn read_document(path: &Path) -> io::Result<Vec<u8>> {
    // Check the type first: opening a pipe would wait for its writer.
    let metadata = fs::metadata(path)?;
    if !metadata.is_file() {
        return Err(io::Error::new(
            io::ErrorKind::InvalidInput,
            "it is not a regular file",
        ));
    }
    if metadata.len() > DOCUMENT_BYTES_MAX {
        return Err(too_large("it", DOCUMENT_BYTES_MAX));
    }
    fs::read(path)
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
    let message = format!(
        "{what} has more than {} MiB; check that this is the right file",
        bytes_max >> 20
    );
    io::Error::new(io::ErrorKind::FileTooLarge, message)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn input_without_an_end_is_refused() {
        let error = read_document(Path::new("/dev/zero")).unwrap_err();
        assert_eq!(error.to_string(), "it is not a regular file");

        let sparse = tempfile::NamedTempFile::new().unwrap();
        assert!(read_document(sparse.path()).unwrap().is_empty());
        sparse.as_file().set_len(DOCUMENT_BYTES_MAX + 1).unwrap();
        let error = read_document(sparse.path()).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::FileTooLarge);

        let mut input = io::BufReader::new(b"one\n".chain(io::repeat(0)));
        let mut line = Vec::new();
        assert_eq!(read_line(&mut input, &mut line).unwrap(), 4);
        let error = read_line(&mut input, &mut line).unwrap_err();
        assert!(error.to_string().starts_with("a line has more than 256 MiB"));
    }
}
