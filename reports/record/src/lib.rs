//! The run folder: the files that every load or chaos run writes.
//!
//! | file | type | content |
//! |---|---|---|
//! | `manifest.json` | [`Manifest`] | command, machine, seed and configuration; the [`Ending`] of a load |
//! | `history.jsonl` | [`Event`] a line | every operation: invocation and completion, in Jepsen's model |
//! | `observations.jsonl` | [`Observation`] a line | scans, watches, and responses to resent writes |
//! | `answers.jsonl` | | further responses to watches, scans and sessions, and those to an operator |
//! | `transactions.jsonl` | | every transaction over several keys, if the run had any |
//! | `latency.hlog` | HdrHistogram interval log | latencies in nanoseconds, with a tag per operation, outcome and measure |
//! | `load.json` | [`Load`] | counts and percentiles, in total and per interval |
//! | `resources.json` | [`Resources`] | CPU, memory and disk usage of client and servers, and the bottleneck |
//! | `timeline.json` | [`Timeline`] | faults with their measured effect, and their episodes; role and term of each node |
//! | `messages.json` | [`Messages`] | the last messages between nodes, for simulated runs |
//! | `verdict.json` | [`Verdict`] | the outcome, check by check, and each [`Anomaly`] |
//! | `report.html` | | the page |
//! | `nodes/<id>/` | | data and log of each node; after a [`Halt`] also `state.json`, the last [`NodeSample`] with a response |
//!
//! The runs of a suite share a directory with its index `suite.json` ([`Suite`]). `mutants.json` ([`MutantScore`]) lists
//! which planted bugs a suite caught.
//!
//! All times are nanoseconds since the start of the run, from one monotonic clock ([`Nanos`]). Readers ignore unknown
//! fields and refuse a `schema` above their own [`SCHEMA_VERSION`].
//!
//! Beside the files are interval logs ([`hlog`]), [`percentiles`] and [`statistics`], and helpers for text:
//! [`mod@format`] for numbers, [`text_file`] for what users write, [`OutputFile`] for what commands write.
//! A [`sample_log`] collects the samples of nodes during a run. [`transaction`] has the events and proofs of transactions.
//!
//! The run folder, logs, percentiles and statistics need the feature `runs`. `checker` leaves it out, to build few crates.
//!
//! This crate has no network access and no async code.

mod anomaly;
pub mod answers;
mod causes;
mod cells;
mod check_name;
mod chores;
#[cfg(feature = "runs")]
pub mod cost;
#[cfg(feature = "runs")]
pub mod detail;
pub mod effects;
mod episodes;
mod error_counts;
mod evidence_level;
pub mod format;
mod history;
#[cfg(feature = "runs")]
pub mod hlog;
mod member_names;
pub mod nanos;
mod observation;
pub mod outage;
#[cfg(feature = "runs")]
pub mod percentiles;
#[cfg(feature = "runs")]
pub mod periods;
pub mod requests;
#[cfg(feature = "runs")]
mod run_folder;
pub mod sample_log;
#[cfg(feature = "runs")]
pub mod statistics;
mod timeline;
pub mod transaction;
#[cfg(feature = "runs")]
pub mod values;
mod verdict;

pub use anomaly::{Anomaly, AnomalyKind, Citation};
pub use causes::with_causes;
pub use cells::{Cell, CellRow, Cells, TargetRole};
pub use check_name::CheckName;
pub use chores::{ChoreCount, Chores};
pub use edges::output::OutputFile;
pub use edges::text_file;
pub use episodes::{EpisodeRun, Episodes, LoadChange, ServiceWait, StepRun};
pub use error_counts::ErrorCounts;
pub use evidence_level::EvidenceLevel;
pub use history::{
    Event, EventKind, FIRST_AUXILIARY_PROCESS, FOLLOWER_REFUSAL, Function, MISMATCH, NO_LENGTH, Value,
};
pub use member_names::{member_name, place_of_member};
pub use observation::{Change, Observation, ScanAnswer, StampReply, StampedAnswer, WatchMessage};
#[cfg(feature = "runs")]
pub use run_folder::*;
pub use timeline::{
    Evidence, FaultWindow, Halt, NodeLog, NodeSample, Phase, Recovery, Role, Timeline, evidence_of,
    neutral_evidence,
};
pub use verdict::{Check, CheckStatus, Found, Outcome, Verdict, Witness};

/// Nanoseconds since the start of the run.
pub type Nanos = u64;
