//! Reads a file, which may be compressed or in UTF-16, or standard input in chunks of whole lines.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use record::text_file::decoded;

use super::zstd::ZstdDecoder;

/// The size of a read. A chunk with a longer line takes several.
const CHUNK_BYTES: usize = 256 * 1024;

/// The maximum length of a line, and of an event over several lines.
pub(super) const TEXT_BYTES_MAX: usize = 64 * 1024 * 1024;

/// The maximum length of a line that starts with a bracket. It may be the list of all events, as elle-cli's are.
const LIST_BYTES_MAX: usize = 2 * 1024 * 1024 * 1024;

// Offsets in a chunk are stored in 32 bits.
const _: () = assert!(LIST_BYTES_MAX + CHUNK_BYTES < u32::MAX as usize);

/// The input of one history.
pub(super) struct Input {
    input: Box<dyn Read + Send>,
    progress: Progress,
    /// The start of a line whose end has not been read yet.
    partial_line: Vec<u8>,
    /// A read error, which is returned after the lines before it.
    failed: Option<io::Error>,
}

/// The number of bytes read so far and the total, before decompression. Clones share the counter.
#[derive(Clone)]
pub(super) struct Progress {
    read: Arc<AtomicU64>,
    total: Option<u64>,
}

impl Progress {
    /// The current numbers. The total is `None` if unknown.
    pub(super) fn now(&self) -> (u64, Option<u64>) {
        (self.read.load(Ordering::Relaxed), self.total)
    }
}

impl Input {
    /// Opens a file, or standard input for `-`.
    pub(super) fn open(path: &Path) -> io::Result<Input> {
        if path == Path::new("-") {
            return Input::new(io::stdin(), None);
        }
        let file = File::open(path)?;
        let metadata = file.metadata()?;
        // Pipes and devices have no meaningful size.
        let bytes_total = metadata.is_file().then_some(metadata.len());
        Input::new(file, bytes_total)
    }

    pub(super) fn new(input: impl Read + Send + 'static, bytes_total: Option<u64>) -> io::Result<Input> {
        let read = Arc::new(AtomicU64::new(0));
        let progress = Progress { read: read.clone(), total: bytes_total };
        Ok(Input {
            input: Box::new(decoded(decompressed(Counted { input, bytes: read })?)),
            progress,
            partial_line: Vec::new(),
            failed: None,
        })
    }

    pub(super) fn progress(&self) -> Progress {
        self.progress.clone()
    }

    /// The next chunk of complete lines, which starts with line `number`. Only the last line of the input may lack a line end. At the end
    /// of the input, the chunk is empty.
    pub(super) fn chunk(&mut self, number: u64) -> io::Result<Vec<u8>> {
        let mut chunk = Vec::with_capacity(self.partial_line.len() + CHUNK_BYTES);
        chunk.append(&mut self.partial_line);
        loop {
            if let Some(error) = self.failed.take() {
                return Err(error);
            }
            let searched = chunk.len();
            let mut more = self.input.by_ref().take(CHUNK_BYTES as u64);
            // The text before an error is still valid.
            self.failed = more.read_to_end(&mut chunk).err();
            if let Some(end) = end_of_lines(&chunk, searched) {
                self.partial_line.extend_from_slice(&chunk[end..]);
                chunk.truncate(end);
                return Ok(chunk);
            }
            if chunk.len() == searched && self.failed.is_none() {
                return Ok(chunk);
            }
            let bytes_max = match chunk.first() {
                Some(b'[' | b'(') => LIST_BYTES_MAX,
                _ => TEXT_BYTES_MAX,
            };
            if chunk.len() >= bytes_max {
                let problem = format!("line {number} is longer than {bytes_max} bytes");
                return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
            }
        }
    }
}

/// The end of the last complete line in the text from `searched` on.
fn end_of_lines(chunk: &[u8], searched: usize) -> Option<usize> {
    if let Some(at) = memchr::memrchr(b'\n', &chunk[searched..]) {
        return Some(searched + at + 1);
    }
    // Old Macs ended lines with `\r` alone. As the last byte, it may be the first half of `\r\n`.
    let from = searched.saturating_sub(1);
    let at = memchr::memrchr(b'\r', &chunk[from..chunk.len().saturating_sub(1)])?;
    Some(from + at + 1)
}

/// Detects compression from the first bytes, not from the name of the file.
fn decompressed(mut input: impl Read + Send + 'static) -> io::Result<Box<dyn Read + Send>> {
    let mut head = Vec::new();
    input.by_ref().take(4).read_to_end(&mut head)?;
    let gzip = head.starts_with(&[0x1F, 0x8B]);
    let zstd = head == [0x28, 0xB5, 0x2F, 0xFD];
    let whole = Cursor::new(head).chain(input);
    Ok(if gzip {
        Box::new(flate2::read::MultiGzDecoder::new(whole))
    } else if zstd {
        Box::new(ZstdDecoder::new(whole))
    } else {
        Box::new(whole)
    })
}

/// Counts the bytes that are read through it.
struct Counted<R> {
    input: R,
    bytes: Arc<AtomicU64>,
}

impl<R: Read> Read for Counted<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = self.input.read(buffer)?;
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        Ok(bytes)
    }
}
