//! Parses interval logs by the rules of Java's `HistogramLogScanner` and `HistogramLogReader`.
//!
//! Errors have a line number. Only the last line may be incomplete, which is reported in [`IntervalLog::torn`]. This is
//! stricter than Java, which skips invalid lines.

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read};
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use super::decimal::nanoseconds;
use super::payload::{Payload, PayloadError};
use super::{Entry, IntervalLog};

/// Maximum length of a line.
pub const LINE_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Maximum number of intervals: a hundred tags per second for half a day.
pub const ENTRIES_MAX: usize = 4_320_000;

/// Timestamps this much below the start are offsets (`HistogramLogReader`: more than a year).
const YEAR_NS: i64 = 365 * 24 * 3600 * 1_000_000_000;

/// A log could not be read.
#[derive(Debug, thiserror::Error)]
#[error("line {line} of the interval log is invalid")]
pub struct HlogError {
    /// Line number, counted from one.
    pub line: u64,
    /// The reason.
    #[source]
    pub problem: HlogProblem,
}

/// A problem with a line.
#[derive(Debug, thiserror::Error)]
pub enum HlogProblem {
    /// An I/O error.
    #[error("reading failed")]
    Io(#[source] io::Error),
    /// Not UTF-8.
    #[error("it is not UTF-8 text")]
    NotText,
    /// Longer than [`LINE_BYTES_MAX`].
    #[error("it is longer than {LINE_BYTES_MAX} bytes")]
    TooLong,
    /// More than [`ENTRIES_MAX`] intervals.
    #[error("the log has more than {ENTRIES_MAX} intervals; split it")]
    TooMany,
    /// Another version of the format.
    #[error("the log has version {0}; only 1.0 to 1.3 are supported")]
    Version(String),
    /// The wrong number of fields.
    #[error(
        "an interval is [Tag=…,]start,length,max,histogram, but this line has {0} fields besides the tag"
    )]
    Fields(usize),
    /// An empty tag.
    #[error("the tag is empty")]
    EmptyTag,
    /// A field is not a number of seconds.
    #[error("the {field} `{text}` is not a number of seconds such as 0.127")]
    Seconds {
        /// Name of the field.
        field: &'static str,
        /// The field's text.
        text: String,
    },
    /// The largest value is not a number.
    #[error("the largest value `{0}` is not a number")]
    Max(String),
    /// The histogram is invalid.
    #[error(transparent)]
    Payload(#[from] PayloadError),
}

impl IntervalLog {
    /// Reads a log.
    pub fn read(input: impl Read) -> Result<IntervalLog, HlogError> {
        let mut input = BufReader::new(input);
        let mut scanner = Scanner::default();
        let mut line = Vec::new();
        for number in 1.. {
            let error_at = |problem| HlogError { line: number, problem };
            line.clear();
            let limit = LINE_BYTES_MAX as u64 + 1;
            let read = input.by_ref().take(limit).read_until(b'\n', &mut line);
            let bytes = read.map_err(|error| error_at(HlogProblem::Io(error)))?;
            if bytes == 0 {
                break;
            }
            if line.len() > LINE_BYTES_MAX {
                return Err(error_at(HlogProblem::TooLong));
            }
            let is_complete = line.last() == Some(&b'\n');
            match scanner.line(&line) {
                Ok(()) => {}
                Err(_) if !is_complete => scanner.torn = Some(number),
                Err(problem) => return Err(error_at(problem)),
            }
        }
        Ok(scanner.finish())
    }

    /// Reads the log in a file.
    pub fn open(path: &Path) -> Result<IntervalLog, HlogError> {
        let file =
            File::open(path).map_err(|error| HlogError { line: 1, problem: HlogProblem::Io(error) })?;
        IntervalLog::read(file)
    }
}

/// Parser state. Times are nanoseconds since the Unix epoch.
#[derive(Debug, Default)]
struct Scanner {
    start: Option<i64>,
    base: Option<i64>,
    /// Start times are absolute until the end of the log.
    entries: Vec<Entry>,
    comments: Vec<String>,
    torn: Option<u64>,
}

impl Scanner {
    fn line(&mut self, line: &[u8]) -> Result<(), HlogProblem> {
        let line = std::str::from_utf8(line).map_err(|_| HlogProblem::NotText)?;
        let line = line.trim_end_matches(['\n', '\r']);
        if let Some(comment) = line.strip_prefix('#') {
            self.comment(comment)
        } else if line.is_empty() || line.starts_with("\"StartTimestamp\"") {
            Ok(())
        } else if self.entries.len() == ENTRIES_MAX {
            Err(HlogProblem::TooMany)
        } else {
            self.interval(line)
        }
    }

    fn comment(&mut self, comment: &str) -> Result<(), HlogProblem> {
        let field = |name: &str| comment.strip_prefix('[')?.strip_prefix(name)?.strip_prefix(':');
        let time = |rest: &str| {
            let text = rest.split_whitespace().next().unwrap_or_default();
            let text = text.trim_end_matches(']');
            seconds("time of the header", text)
        };
        if let Some(rest) = comment.strip_prefix("[Histogram log format version ") {
            let version = rest.trim_end_matches(']');
            match version {
                "1.0" | "1.1" | "1.2" | "1.3" => Ok(()),
                other => Err(HlogProblem::Version(other.to_owned())),
            }
        } else if let Some(rest) = field("StartTime") {
            // The first `StartTime` is the start of the log. Java lets later ones change the base of offsets.
            let time = time(rest)?;
            self.start.get_or_insert(time);
            Ok(())
        } else if let Some(rest) = field("BaseTime") {
            self.base = Some(time(rest)?);
            Ok(())
        } else if field("MaxValueDivisor").is_some() {
            // The divisor only scales the third field, which is redundant.
            Ok(())
        } else {
            self.comments.push(comment.to_owned());
            Ok(())
        }
    }

    fn interval(&mut self, line: &str) -> Result<(), HlogProblem> {
        let (tag, rest) = match line.strip_prefix("Tag=") {
            Some(rest) => {
                let (tag, rest) = rest.split_once(',').ok_or(HlogProblem::Fields(0))?;
                if tag.is_empty() {
                    return Err(HlogProblem::EmptyTag);
                }
                (Some(tag.to_owned()), rest)
            }
            None => (None, line),
        };
        let fields: Vec<&str> = rest.split(',').map(str::trim).collect();
        let [start, length, max, histogram] = fields[..] else {
            return Err(HlogProblem::Fields(fields.len()));
        };
        let timestamp = seconds("start", start)?;
        let length = match seconds("length", length)? {
            length @ 0.. => length,
            _ => {
                return Err(HlogProblem::Seconds { field: "length", text: length.to_owned() });
            }
        };
        if !max.parse::<f64>().is_ok_and(f64::is_finite) {
            return Err(HlogProblem::Max(max.to_owned()));
        }
        let (payload, histogram) = Payload::from_base64(histogram)?;
        let absolute = self
            .absolute(timestamp)
            .ok_or_else(|| HlogProblem::Seconds { field: "start", text: start.to_owned() })?;
        self.entries.push(Entry { tag, start: absolute, length, max: histogram.max(), payload });
        Ok(())
    }

    /// As in `HistogramLogReader.nextIntervalHistogram`: with a base time, timestamps are relative to it. Without one,
    /// those far below the start time are relative to that, and others are absolute.
    fn absolute(&mut self, timestamp: i64) -> Option<i64> {
        let start = *self.start.get_or_insert_with(|| self.base.unwrap_or(timestamp));
        let base =
            *self.base.get_or_insert(if timestamp < start.saturating_sub(YEAR_NS) { start } else { 0 });
        base.checked_add(timestamp)
    }

    fn finish(self) -> IntervalLog {
        let start = self.start.or(self.base).unwrap_or(0);
        let mut entries = self.entries;
        for entry in &mut entries {
            entry.start = entry.start.saturating_sub(start);
        }
        IntervalLog { start: system_time(start), entries, comments: self.comments, torn: self.torn }
    }
}

fn seconds(field: &'static str, text: &str) -> Result<i64, HlogProblem> {
    nanoseconds(text).ok_or_else(|| HlogProblem::Seconds { field, text: text.to_owned() })
}

fn system_time(ns: i64) -> SystemTime {
    let distance = Duration::from_nanos(ns.unsigned_abs());
    let time = if ns < 0 { UNIX_EPOCH.checked_sub(distance) } else { UNIX_EPOCH.checked_add(distance) };
    time.unwrap_or(UNIX_EPOCH)
}
