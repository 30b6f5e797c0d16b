//! Reads lines ahead in another thread.
//!
//! The thread reads, decompresses, splits the text into lines, and finds the events that need no parser. It is at most a few
//! chunks ahead, so memory does not grow with the file. A read error is returned after the lines before it.

use std::char::REPLACEMENT_CHARACTER;
use std::io;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use super::input::{Input, Progress};
use super::plain::{PlainEvent, Scalars, Source};
use super::scan::{ScannedEvent, scan};
use super::split::split;

/// The maximum number of chunks that are read ahead.
const CHUNKS_AHEAD_MAX: usize = 4;

/// The lines of one input.
pub(super) struct Lines {
    /// The last message is `None`; if the channel closes without it, the reading thread has panicked.
    chunks: Receiver<io::Result<Option<Chunk>>>,
    progress: Progress,
    chunk: Chunk,
    /// The index of the next line in the chunk.
    next: usize,
    number: u64,
}

/// Consecutive lines.
#[derive(Default)]
struct Chunk {
    text: String,
    lines: Vec<Line>,
    scalars: Scalars,
    /// Whether the last line has a line end.
    terminated: bool,
    /// Whether bytes that are not UTF-8 have been replaced by U+FFFD.
    has_invalid_text: bool,
}

/// The range of a line in its chunk, without the line end.
struct Line {
    begin: usize,
    end: usize,
    content: Content,
}

/// What the reading thread has found in a line.
enum Content {
    Scanned(ScannedEvent),
    Plain(PlainEvent),
    Other,
}

impl Lines {
    /// Starts the reading thread, which ends soon after these lines are dropped.
    pub(super) fn of(input: Input) -> io::Result<Lines> {
        let (sender, chunks) = sync_channel(CHUNKS_AHEAD_MAX);
        let progress = input.progress();
        thread::Builder::new().name("history reader".into()).spawn(move || read(input, &sender))?;
        Ok(Lines { chunks, progress, chunk: Chunk::default(), next: 0, number: 0 })
    }

    /// Advances to the next line; false at the end of the file.
    pub(super) fn advance(&mut self) -> io::Result<bool> {
        while self.next == self.chunk.lines.len() {
            match self.chunks.recv() {
                Ok(chunk) => match chunk? {
                    Some(chunk) => (self.chunk, self.next) = (chunk, 0),
                    None => return Ok(false),
                },
                Err(_) => return Err(io::Error::other("the reading thread panicked")),
            }
        }
        self.next += 1;
        self.number += 1;
        Ok(true)
    }

    /// Whether U+FFFD in the current line may stand for bytes that are not UTF-8.
    pub(super) fn has_invalid_text(&self) -> bool {
        self.chunk.has_invalid_text && self.line().contains(REPLACEMENT_CHARACTER)
    }

    /// The event in the current line with the text that it refers to, if the line has the form of our own writer.
    pub(super) fn scanned(&self) -> Option<(&ScannedEvent, &str)> {
        match &self.current()?.content {
            Content::Scanned(event) => Some((event, &self.chunk.text)),
            _ => None,
        }
    }

    /// The event in the current line with its source text and scalars, if it is plain.
    pub(super) fn plain(&self) -> Option<(&PlainEvent, Source<'_>)> {
        let Chunk { text, scalars, .. } = &self.chunk;
        match &self.current()?.content {
            Content::Plain(event) => Some((event, Source { text, scalars })),
            _ => None,
        }
    }

    fn current(&self) -> Option<&Line> {
        self.chunk.lines.get(self.next.checked_sub(1)?)
    }

    /// The number of the line, counted from one.
    pub(super) fn number(&self) -> u64 {
        self.number
    }

    /// Whether the current line has a line end. Only the last line of a file can lack it, and may then be truncated.
    pub(super) fn terminated(&self) -> bool {
        !self.is_last() || self.chunk.terminated
    }

    /// The number of bytes read so far and the total, before decompression. The total is `None` if unknown.
    pub(super) fn progress(&self) -> (u64, Option<u64>) {
        self.progress.now()
    }

    fn is_last(&self) -> bool {
        self.next == self.chunk.lines.len()
    }

    /// The current line without its line end.
    pub(super) fn line(&self) -> &str {
        self.current().map_or("", |line| &self.chunk.text[line.begin..line.end])
    }
}

/// The reading thread. It ends at the end of the input, or when the receiver is dropped.
fn read(mut input: Input, sender: &SyncSender<io::Result<Option<Chunk>>>) {
    let mut number = 1;
    loop {
        let chunk =
            input.chunk(number).map(|bytes| if bytes.is_empty() { None } else { Some(Chunk::of(bytes)) });
        let (lines, more) = match &chunk {
            Ok(Some(chunk)) => (chunk.lines.len(), true),
            Ok(None) | Err(_) => (0, false),
        };
        if sender.send(chunk).is_err() || !more {
            return;
        }
        number += lines as u64;
    }
}

impl Chunk {
    fn of(bytes: Vec<u8>) -> Chunk {
        let (text, has_invalid_text) = match String::from_utf8(bytes) {
            Ok(text) => (text, false),
            Err(error) => {
                let mut text = String::from_utf8_lossy(error.as_bytes()).into_owned();
                // The file was truncated within a character. The line is then as incomplete as without that half.
                let is_truncated = error.utf8_error().error_len().is_none();
                if is_truncated {
                    text.pop();
                }
                (text, !is_truncated)
            }
        };
        let mut chunk = Chunk {
            text: String::new(),
            lines: Vec::with_capacity(text.len() / 80),
            scalars: Scalars::default(),
            terminated: text.ends_with(['\n', '\r']) || text.is_empty(),
            has_invalid_text,
        };
        let mut begin = 0;
        for end in memchr::memchr_iter(b'\n', text.as_bytes()) {
            let is_pair = text.as_bytes()[begin..end].ends_with(b"\r");
            chunk.push(&text, begin, end - usize::from(is_pair));
            begin = end + 1;
        }
        if begin < text.len() {
            chunk.push(&text, begin, text.len() - usize::from(chunk.terminated));
        }
        Chunk { text, ..chunk }
    }

    /// Adds a line, or several where it contains the line end of old Macs, a `\r` alone. The events that need no parser contain none, so
    /// they need no search.
    fn push(&mut self, text: &str, mut begin: usize, end: usize) {
        loop {
            let content = self.content(text, begin, end);
            let length = match content {
                Content::Other => memchr::memchr(b'\r', &text.as_bytes()[begin..end]),
                _ => None,
            };
            let Some(length) = length else {
                return self.lines.push(Line { begin, end, content });
            };
            self.push(text, begin, begin + length);
            begin += length + 1;
        }
    }

    #[inline]
    fn content(&mut self, text: &str, begin: usize, end: usize) -> Content {
        // Only the full parser can decide whether the invalid bytes matter.
        if self.has_invalid_text {
            return Content::Other;
        }
        if let Some(event) = scan(text, begin, end) {
            return Content::Scanned(event);
        }
        split(text, begin, end, &mut self.scalars).map_or(Content::Other, Content::Plain)
    }
}
