//! Text files as people save them, read as UTF-8 with `\n` at the end of lines.
//!
//! PowerShell redirects in UTF-16, editors on Windows begin a file with a byte order mark and end lines with `\r\n`,
//! and old Macs ended them with `\r`.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::Path;

use crate::input::{FILE_BYTES_MAX, too_large};
use std::string::FromUtf8Error;

/// What is wrong with text that cannot be decoded, and what to do.
pub const INVALID_TEXT: &str = "neither UTF-8 nor UTF-16; save the file as UTF-8";

/// The size of a read of UTF-16.
const PIECE_BYTES: usize = 8192;

/// Stands for half a surrogate pair, because UTF-8 never contains it.
const INVALID_BYTE: u8 = 0xFF;

/// Stands for half a character at the end of a file. In UTF-8, a second byte would follow.
const PARTIAL_CHARACTER: u8 = 0xC3;

/// Reads a text file. The error for invalid text has its line and column.
pub fn read(path: &Path) -> io::Result<String> {
    String::from_utf8(read_bytes(path)?).map_err(|error| invalid_text(&error))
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

/// Reads text as UTF-8 with `\n` at the end of lines. Invalid text stays invalid.
pub fn reader(input: impl Read) -> impl Read {
    LineEnds { input: Utf8Reader::new(input), after_return: false }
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

/// Reads UTF-8 or UTF-16 as UTF-8, without the byte order mark. Line ends stay as they are.
///
/// The first bytes decide, and UTF-8 is then passed through. Invalid UTF-16 becomes invalid UTF-8 at the same place, and
/// a file that ends within a character still does.
pub struct Utf8Reader<R> {
    input: R,
    /// The detected encoding; `None` before the first read.
    encoding: Option<Encoding>,
    /// UTF-16 that is not converted yet: less than a character.
    partial: Vec<u8>,
    /// Text to return before any other.
    text: Cursor<Vec<u8>>,
}

#[derive(Clone, Copy)]
enum Encoding {
    Utf8,
    /// The function reads a unit in the byte order of the file.
    Utf16(fn([u8; 2]) -> u16),
}

impl<R: Read> Utf8Reader<R> {
    /// Wraps the input. Nothing is read yet.
    pub fn new(input: R) -> Utf8Reader<R> {
        Utf8Reader { input, encoding: None, partial: Vec::new(), text: Cursor::default() }
    }

    /// Detects the encoding by the byte order mark. Without one, UTF-16 is recognised by its zeros, because JSON, EDN,
    /// YAML and PEM begin with ASCII.
    fn detect(&mut self) -> io::Result<Encoding> {
        let mut head = Vec::new();
        self.input.by_ref().take(3).read_to_end(&mut head)?;
        let (encoding, mark_bytes) = match head[..] {
            [0xEF, 0xBB, 0xBF] => (Encoding::Utf8, 3),
            [0xFF, 0xFE, ..] => (Encoding::Utf16(u16::from_le_bytes), 2),
            [0xFE, 0xFF, ..] => (Encoding::Utf16(u16::from_be_bytes), 2),
            [1..=0x7F, 0, ..] => (Encoding::Utf16(u16::from_le_bytes), 0),
            [0, 1..=0x7F, ..] => (Encoding::Utf16(u16::from_be_bytes), 0),
            _ => (Encoding::Utf8, 0),
        };
        head.drain(..mark_bytes);
        match encoding {
            Encoding::Utf8 => self.text = Cursor::new(head),
            Encoding::Utf16(_) => self.partial = head,
        }
        self.encoding = Some(encoding);
        Ok(encoding)
    }

    /// Converts the next piece of UTF-16; false at the end of the file.
    fn convert(&mut self, unit: fn([u8; 2]) -> u16) -> io::Result<bool> {
        let mut piece = [0; PIECE_BYTES];
        let bytes = self.input.read(&mut piece)?;
        self.partial.extend_from_slice(&piece[..bytes]);
        let (mut units, _) = self.partial.as_chunks::<2>();
        if let Some((last, before)) = units.split_last()
            && (0xD800..0xDC00).contains(&unit(*last))
        {
            // The other half of this surrogate pair is in the next piece.
            units = before;
        }
        let mut text = Vec::with_capacity(PIECE_BYTES);
        for character in char::decode_utf16(units.iter().map(|bytes| unit(*bytes))) {
            match character {
                Ok(character) => text.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes()),
                Err(_) => text.push(INVALID_BYTE),
            }
        }
        let converted_bytes = 2 * units.len();
        self.partial.drain(..converted_bytes);
        if bytes == 0 && !self.partial.is_empty() {
            self.partial.clear();
            text.push(PARTIAL_CHARACTER);
        }
        let more = bytes > 0 || !text.is_empty();
        self.text = Cursor::new(text);
        Ok(more)
    }
}

impl<R: Read> Read for Utf8Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let encoding = match self.encoding {
            Some(encoding) => encoding,
            None => self.detect()?,
        };
        while self.text.position() == self.text.get_ref().len() as u64 {
            let more = match encoding {
                Encoding::Utf8 => return self.input.read(buffer),
                Encoding::Utf16(unit) => self.convert(unit)?,
            };
            if !more {
                return Ok(0);
            }
        }
        self.text.read(buffer)
    }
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
    #![allow(clippy::unwrap_used)]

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

    /// Every encoding, with and without a byte order mark.
    fn encodings(text: &str) -> [Vec<u8>; 6] {
        let marked = format!("\u{feff}{text}");
        [
            text.as_bytes().to_vec(),
            marked.as_bytes().to_vec(),
            utf16(text, u16::to_le_bytes),
            utf16(text, u16::to_be_bytes),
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
        // Longer than `PIECE_BYTES`.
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
        let mut bytes = utf16("a: 1\r\nb: ", u16::to_le_bytes);
        bytes.extend(0xD83D_u16.to_le_bytes());
        bytes.extend(utf16("pfel\r\n", u16::to_le_bytes));
        assert_eq!(error_of(&bytes), expected, "half a surrogate pair");
    }

    #[test]
    fn a_file_that_ends_within_a_character_is_incomplete() {
        let expected = "line 2, column 2: the file ends within a character, so its end is missing";
        for bytes in encodings("a\nb😀") {
            assert_eq!(error_of(&bytes[..bytes.len() - 1]), expected, "{bytes:?}");
        }
    }
}
