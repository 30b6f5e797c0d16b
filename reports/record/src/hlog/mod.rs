//! The HdrHistogram interval log, version 1.3: histograms of consecutive intervals, one per line.
//!
//! The format is that of the Java tools (`HistogramLogWriter`, `HistogramLogReader`, `HistogramLogScanner` of HdrHistogram
//! 2.2.2). Payloads are base64 of the V2 encoding, plain or compressed.
//!
//! Histograms are validated when a log is read, and stay packed until they are needed: a long run has tens of thousands,
//! and each takes 100 kB unpacked, but about 1 kB packed. Times are exact to the nanosecond. Sums keep the highest
//! precision of their parts. Nothing is interpolated within an interval.

mod decimal;
mod payload;
mod reader;
mod writer;

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use hdrhistogram::Histogram;

pub use decimal::fixed;
pub use payload::{HISTOGRAM_BYTES_MAX, PayloadError};
pub use reader::{ENTRIES_MAX, HlogError, HlogProblem, LINE_BYTES_MAX};
pub use writer::{LogWriter, MAX_VALUE_DIVISOR, is_valid_tag};

use payload::Payload;

/// The version that this module writes. It also reads 1.2, and earlier versions if their histograms have the V2 encoding,
/// which the Java tools use since 2.1.
pub const VERSION: &str = "1.3";

/// An interval log in memory.
#[derive(Debug, Clone, PartialEq)]
pub struct IntervalLog {
    /// Start of the log: `StartTime`, or else `BaseTime`, or else the absolute time of the first interval. (With only a
    /// `BaseTime`, Java uses the first interval's time, although that is an offset.)
    pub start: SystemTime,
    /// The intervals, in the order of the log.
    pub entries: Vec<Entry>,
    /// Comments without `#`, except the headers: version, times and divisor.
    pub comments: Vec<String>,
    /// Number of an incomplete last line, which is not among the entries.
    pub torn: Option<u64>,
}

/// The latencies of one interval.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// Series, for example `put.ok.response`; the main series has no tag.
    pub tag: Option<String>,
    /// Start in nanoseconds since [`IntervalLog::start`].
    pub start: i64,
    /// Length in nanoseconds.
    pub length: i64,
    /// The largest value, to the precision of the histogram.
    max: u64,
    payload: Payload,
}

impl Entry {
    /// Packs a histogram.
    pub fn new(tag: Option<&str>, start: i64, length: i64, histogram: &Histogram<u64>) -> Entry {
        Entry {
            tag: tag.map(str::to_owned),
            start,
            length,
            max: histogram.max(),
            payload: Payload::pack(histogram),
        }
    }

    /// Unpacks the histogram.
    pub fn histogram(&self) -> Histogram<u64> {
        self.payload.unpack()
    }
}

impl IntervalLog {
    pub fn empty(start: SystemTime) -> IntervalLog {
        IntervalLog { start, entries: Vec::new(), comments: Vec::new(), torn: None }
    }

    /// The tags in the log; `None` is the main series.
    pub fn tags(&self) -> BTreeSet<Option<&str>> {
        self.entries.iter().map(|entry| entry.tag.as_deref()).collect()
    }

    /// The entries of one tag; `None` is the main series.
    pub fn tagged<'a>(&'a self, tag: Option<&'a str>) -> impl Iterator<Item = &'a Entry> {
        self.entries.iter().filter(move |entry| entry.tag.as_deref() == tag)
    }

    /// The sum of all intervals of a tag; `None` if the log does not have it.
    pub fn total(&self, tag: Option<&str>) -> Option<Histogram<u64>> {
        let mut entries = self.tagged(tag).peekable();
        entries.peek()?;
        Some(sum(entries))
    }

    /// The sum of the intervals of a tag that start at or after `from` and before `to`, in nanoseconds since the start of
    /// the log, as in the Java tools. `None` if the log does not have the tag.
    pub fn between(&self, tag: Option<&str>, from: i64, to: i64) -> Option<Histogram<u64>> {
        let mut entries = self.tagged(tag).peekable();
        entries.peek()?;
        Some(sum(entries.filter(|entry| (from..to).contains(&entry.start))))
    }
}

/// Merges the logs of several generators of one run: histograms of the same tag and interval are added. Intervals are
/// matched by their time since the start of their own log, because the generators start together but their wall clocks
/// differ. Entries are sorted by time, then tag; duplicate comments are dropped.
///
/// Intervals that only one log has are kept.
pub fn merge(logs: &[IntervalLog]) -> IntervalLog {
    let start = logs.iter().map(|log| log.start).min();
    let mut merged = IntervalLog::empty(start.unwrap_or(SystemTime::UNIX_EPOCH));
    let mut groups = BTreeMap::<(i64, i64, Option<&str>), Vec<&Entry>>::new();
    for log in logs {
        for entry in &log.entries {
            let key = (entry.start, entry.length, entry.tag.as_deref());
            groups.entry(key).or_default().push(entry);
        }
        for comment in &log.comments {
            if !merged.comments.contains(comment) {
                merged.comments.push(comment.clone());
            }
        }
    }
    merged.entries = groups.into_values().map(merge_entries).collect();
    merged
}

/// Packs a histogram like a log entry, but without base64.
pub fn pack(histogram: &Histogram<u64>) -> Vec<u8> {
    Payload::pack(histogram).compressed()
}

/// Unpacks untrusted bytes in the format of [`pack`].
pub fn unpack(bytes: &[u8]) -> Result<Histogram<u64>, PayloadError> {
    payload::decode(bytes)
}

/// Merges the entries of one interval and tag.
fn merge_entries(group: Vec<&Entry>) -> Entry {
    let first = group[0];
    if group.len() == 1 {
        return first.clone();
    }
    Entry::new(first.tag.as_deref(), first.start, first.length, &sum(group.into_iter()))
}

fn sum<'a>(entries: impl Iterator<Item = &'a Entry>) -> Histogram<u64> {
    let mut total = growing(crate::percentiles::DIGITS);
    let mut empty = true;
    for entry in entries {
        let histogram = entry.histogram();
        let digits = histogram.sigfig();
        if empty {
            total = growing(digits);
            empty = false;
        } else if digits > total.sigfig() {
            let coarser = std::mem::replace(&mut total, growing(digits));
            add(&mut total, &coarser);
        }
        add(&mut total, &histogram);
    }
    total
}

fn growing(digits: u8) -> Histogram<u64> {
    Histogram::new(digits).expect("an existing histogram has this precision")
}

fn add(total: &mut Histogram<u64>, histogram: &Histogram<u64>) {
    total.add(histogram).expect("a resizable histogram holds any u64");
}

#[cfg(test)]
mod tests;
