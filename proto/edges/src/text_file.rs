//! Text files as people save them, read as UTF-8 with `\n` at the end of lines.
//!
//! PowerShell redirects in UTF-16, editors on Windows begin a file with a byte order mark and end lines with `\r\n`,
//! and old Macs ended them with `\r`.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::string::FromUtf8Error;

use encoding_rs_io::DecodeReaderBytesBuilder;

use crate::input::{FILE_BYTES_MAX, too_large};

/// What is wrong with text that cannot be decoded, and what to do.
pub const INVALID_TEXT: &str = "neither UTF-8 nor UTF-16 with a byte order mark; save the file as UTF-8";

/// Reads a text file. The error for invalid text has its line and column.
pub fn read(path: &Path) -> io::Result<String> {
    let bytes = read_bytes(path)?;
    if bytes.iter().take(2).any(|byte| *byte == 0) {
        return Err(io::Error::new(io::ErrorKind::InvalidData, INVALID_TEXT));
    }
    String::from_utf8(bytes).map_err(|error| invalid_text(&error))
}

/// Reads a text file without checking that all of it is text, for formats such as PEM that allow anything around their
/// contents.
pub fn read_bytes(path: &Path) -> io::Result<Vec<u8>> {
    let mut text = Vec::new();
    let mut file = File::open(path)?.take(FILE_BYTES_MAX + 1);
    reader(&mut file).read_to_end(&mut text)?;
    if file.limit() == 0 {
        return Err(too_large("it", FILE_BYTES_MAX));
    }
    Ok(text)
}

/// Reads text as UTF-8 with `\n` at the end of lines. Invalid UTF-8 stays invalid.
pub fn reader(input: impl Read) -> impl Read {
    LineEnds { input: decoded(input), after_return: false }
}

fn invalid_text(error: &FromUtf8Error) -> io::Error {
    let found = error.utf8_error();
    let problem = match found.error_len() {
        Some(_) => INVALID_TEXT,
        None => "the file ends within a character, so its end is missing",
    };
    let before = String::from_utf8_lossy(&error.as_bytes()[..found.valid_up_to()]);
    let line = before.matches('\n').count() + 1;
    let column = before.rsplit('\n').next().unwrap_or_default().chars().count() + 1;
    let message = format!("line {line}, column {column}: {problem}");
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// Reads UTF-8, or UTF-16 with a byte order mark, as UTF-8 without one. Line ends stay as they are.
pub fn decoded<R: Read>(input: R) -> impl Read + use<R> {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}

/// Replaces `\r\n` and `\r` by `\n`.
struct LineEnds<R> {
    input: R,
    /// Whether the last byte was `\r`. A following `\n` belongs to it.
    after_return: bool,
}

impl<R: Read> Read for LineEnds<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let bytes = self.input.read(buffer)?;
            if bytes == 0 || (!self.after_return && !buffer[..bytes].contains(&b'\r')) {
                return Ok(bytes);
            }
            let mut kept = 0;
            for at in 0..bytes {
                let byte = buffer[at];
                if byte != b'\n' || !self.after_return {
                    buffer[kept] = if byte == b'\r' { b'\n' } else { byte };
                    kept += 1;
                }
                self.after_return = byte == b'\r';
            }
            if kept > 0 {
                return Ok(kept);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "name: ä€😀\n\n# 😀😀\nlast: 1";

    /// Returns one byte at a time, so that every character is split.
    struct Slow<'a>(&'a [u8]);

    impl Read for Slow<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let bytes = buffer.len().min(1);
            self.0.read(&mut buffer[..bytes])
        }
    }

    fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    fn encodings(text: &str) -> [Vec<u8>; 4] {
        let marked = format!("\u{feff}{text}");
        [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf16(&marked, u16::to_le_bytes),
            utf16(&marked, u16::to_be_bytes),
        ]
    }

    fn all_of(mut input: impl Read) -> Vec<u8> {
        let mut text = Vec::new();
        input.read_to_end(&mut text).unwrap();
        text
    }

    fn error_of(bytes: &[u8]) -> String {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("text");
        std::fs::write(&path, bytes).unwrap();
        read(&path).unwrap_err().to_string()
    }

    #[test]
    fn every_encoding_and_line_end_gives_the_same_text() {
        for line_end in ["\n", "\r\n", "\r"] {
            for bytes in encodings(&TEXT.replace('\n', line_end)) {
                let name = format!("{line_end:?} {:?}", &bytes[..4]);
                assert_eq!(all_of(reader(&bytes[..])), TEXT.as_bytes(), "{name}");
                assert_eq!(all_of(reader(Slow(&bytes))), TEXT.as_bytes(), "{name}");
            }
        }
        assert_eq!(all_of(reader(&b"a\rb\r\n\r\r\nc\n\r"[..])), b"a\nb\n\n\nc\n\n");
        // Longer than any buffer.
        let long = TEXT.repeat(2000);
        for bytes in encodings(&long) {
            assert!(all_of(reader(&bytes[..])) == long.as_bytes(), "{:?}", &bytes[..4]);
        }
    }

    #[test]
    fn short_files_have_an_encoding_as_well() {
        for text in ["", "7", "7\n"] {
            for bytes in encodings(text) {
                assert_eq!(all_of(reader(&bytes[..])), text.as_bytes(), "{bytes:?}");
            }
        }
    }

    #[test]
    fn invalid_text_is_located() {
        let expected = format!("line 2, column 4: {INVALID_TEXT}");
        assert_eq!(error_of(b"a: 1\r\nb: \xE4pfel\r\n"), expected, "Windows-1252");
        for unmarked in [u16::to_le_bytes, u16::to_be_bytes] {
            assert_eq!(error_of(&utf16("a: 1", unmarked)), INVALID_TEXT);
        }
    }

    #[test]
    fn a_file_that_ends_within_a_character_is_incomplete() {
        let expected = "line 2, column 2: the file ends within a character, so its end is missing";
        for bytes in &encodings("a\nb😀")[..2] {
            assert_eq!(error_of(&bytes[..bytes.len() - 1]), expected, "{bytes:?}");
        }
    }
}
