//! The event stream of a run: one JSON document per line, written during the run.
//!
//! The first line is `start`, then comes one `interval` per interval, in order, and the last line is `end`. Each has a
//! `type` and the `schema` version of the record, whose types it uses. Readers must ignore unknown types and fields.

use record::{
    Counts, Ending, Interval, Load, LoadVerdict, Manifest, Measure, Nanos, RunKind, SCHEMA_VERSION,
};
use schemars::JsonSchema;
use serde::Serialize;

/// One line of the stream.
#[derive(Debug, Serialize, JsonSchema)]
#[serde(tag = "type", rename_all = "lowercase")]
pub enum Line<'a> {
    /// The run begins.
    Start {
        /// Version of the record's schema.
        schema: u32,
        /// Load or chaos.
        kind: RunKind,
        /// Name of the run.
        name: &'a str,
        /// Wall-clock start, RFC 3339 in UTC.
        started_at: &'a str,
        /// The seed of all random choices in the run.
        seed: u64,
    },
    /// An interval is over, and so is every operation that was planned in it.
    Interval {
        /// Version of the record's schema.
        schema: u32,
        /// Number of the interval, counted from zero.
        number: u64,
        /// What `latency` is measured from.
        measure: Measure,
        /// The numbers, as in `load.json`.
        #[serde(flatten)]
        interval: &'a Interval,
    },
    /// The run is over.
    End {
        /// Version of the record's schema.
        schema: u32,
        /// Operations that the plan wanted to start.
        planned: u64,
        /// Outcomes of the planned operations.
        counts: Counts,
        /// Longest time without any acknowledged write, and when it began.
        longest_write_gap: Option<(Nanos, Nanos)>,
        /// Reads that returned a value nobody can have written there.
        integrity_errors: u64,
        /// Whether these numbers can be trusted.
        verdict: &'a LoadVerdict,
        /// How the run ended.
        ending: &'a Ending,
    },
}

/// The first line of a stream, including the line feed.
pub fn start(manifest: &Manifest) -> String {
    text(&Line::Start {
        schema: SCHEMA_VERSION,
        kind: manifest.kind,
        name: &manifest.name,
        started_at: &manifest.started_at,
        seed: manifest.seed,
    })
}

/// The line of interval `number`, counted from zero, including the line feed. `measure` tells what its latencies are.
pub fn line(interval: &Interval, number: u64, measure: Measure) -> String {
    text(&Line::Interval { schema: SCHEMA_VERSION, number, measure, interval })
}

/// The last line of a stream, including the line feed.
pub fn end(load: &Load, ending: &Ending) -> String {
    text(&Line::End {
        schema: SCHEMA_VERSION,
        planned: load.planned,
        counts: load.counts,
        longest_write_gap: load.longest_write_gap,
        integrity_errors: load.integrity_errors,
        verdict: &load.verdict,
        ending,
    })
}

fn text(line: &Line<'_>) -> String {
    let mut text = serde_json::to_string(line).expect("a line has only types that JSON can represent");
    text.push('\n');
    text
}
