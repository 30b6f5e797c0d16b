//! Internal: what all packages of Whitewater share. Its items may change in any version; `reports` re-exports the supported ones.
//!
//! The types at the top are the record of a run: [`Event`]s of a history, [`Observation`]s, the [`Timeline`], the [`Verdict`], and the
//! other files of a [`RunFolder`]. Beside them are interval logs ([`hlog`]), [`percentiles`] and [`statistics`], and helpers for text:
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
mod observation;
#[cfg(feature = "runs")]
pub mod percentiles;
pub mod requests;
#[cfg(feature = "runs")]
mod run_folder;
pub mod sample_log;
#[cfg(feature = "runs")]
pub mod statistics;
mod timeline;
pub mod transaction;
mod verdict;

pub use anomaly::{Anomaly, AnomalyKind, Citation};
pub use causes::with_causes;
pub use cells::{Cell, CellRow, Cells, TargetRole};
pub use check_name::CheckName;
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
pub use verdict::{Check, CheckStatus, Outcome, Verdict, Witness};

/// Nanoseconds since the start of the run.
pub type Nanos = u64;
