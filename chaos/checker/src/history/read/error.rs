//! Errors while reading a history, with their location.

use std::io;

/// Why a history could not be read.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ReadError {
    /// The file cannot be opened, read or decompressed.
    #[error("cannot read history {file}")]
    Unreadable {
        /// The path as given.
        file: String,
        /// The error of the operating system or the decompressor.
        source: io::Error,
    },
    /// The file contains something that is not an event.
    #[error("{file}:{line}:{column}: {problem}")]
    Malformed {
        /// The path as given.
        file: String,
        /// The line, counted from one.
        line: u64,
        /// The column in characters, counted from one.
        column: usize,
        /// A description of the problem.
        problem: String,
    },
    /// The file is not empty, but has no events.
    #[error(
        "no events in the {} of {file}; supported are history.jsonl, Jepsen's history.edn, history.txt and logs, \
        and porcupine's key-value text",
        record::format::count(lines, "line")
    )]
    NoEvents {
        /// The path as given.
        file: String,
        /// The number of lines that are not empty.
        lines: u64,
    },
}

/// A parse error without file and line, which the caller adds.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ParseError {
    /// The offset in the text in bytes.
    pub(super) at: usize,
    pub(super) problem: String,
}

impl ParseError {
    pub(super) fn new(at: usize, problem: impl Into<String>) -> ParseError {
        let problem = problem.into();
        ParseError { at, problem }
    }

    /// An error of `serde_json` in `text`.
    pub(super) fn json(text: &str, error: &serde_json::Error) -> ParseError {
        let lines_before = text.split_inclusive('\n').take(error.line().saturating_sub(1));
        let begin: usize = lines_before.map(str::len).sum();
        // Columns are counted in bytes, from one.
        let at = text_before(text, begin + error.column().saturating_sub(1)).len();
        // A no-break space is invisible, so the error names it.
        if text[at..].starts_with('\u{a0}') {
            return ParseError::new(at, "a no-break space; replace it with a usual one");
        }
        let message = error.to_string();
        let problem = message.split(" at line ").next().unwrap_or_default();
        ParseError::new(at, format!("invalid JSON: {problem}"))
    }
}

/// The text before the character at an offset.
pub(super) fn text_before(text: &str, at: usize) -> &str {
    let mut at = at.min(text.len());
    while !text.is_char_boundary(at) {
        at -= 1;
    }
    &text[..at]
}

/// The maximum length of an excerpt in an error message.
const EXCERPT_CHARS_MAX: usize = 40;

/// The start of a text, for an error message.
pub(super) fn excerpt(text: &str) -> String {
    let text = text.trim();
    match text.char_indices().nth(EXCERPT_CHARS_MAX) {
        None => text.to_owned(),
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}
