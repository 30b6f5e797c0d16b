//! The run folder: the files that every load or chaos run writes.
//!
//! | file | type | content |
//! |---|---|---|
//! | `manifest.json` | [`Manifest`] | command, machine, seed and configuration |
//! | `history.jsonl` | [`Event`] a line | every operation: invocation and completion, in Jepsen's model |
//! | `observations.jsonl` | [`Observation`] a line | scans, watches, and responses to resent writes |
//! | `latency.hlog` | HdrHistogram interval log | latencies in nanoseconds, with a tag per operation, outcome and measure |
//! | `load.json` | [`Load`] | counts and percentiles, in total and per interval |
//! | `resources.json` | [`Resources`] | CPU, memory and disk usage of client and servers, and the bottleneck |
//! | `timeline.json` | [`Timeline`] | faults with their measured effect; role and term of each node |
//! | `messages.json` | [`Messages`] | the last messages between nodes, for simulated runs |
//! | `verdict.json` | [`Verdict`] | the outcome, check by check, and each [`Anomaly`] |
//! | `report.html` | | the page |
//! | `nodes/<id>/` | | data and log of each node; after a [`Halt`] also `state.json`, the last [`NodeSample`] with a response |
//!
//! The runs of a suite share a folder with its index `suite.json` ([`Suite`]). `mutants.json` ([`MutantScore`]) lists
//! which planted bugs a suite caught.
//!
//! All times are nanoseconds since the start of the run, from one monotonic clock ([`Nanos`]). Readers ignore unknown
//! fields and refuse a `schema` above their own [`SCHEMA_VERSION`].

mod anomaly;
mod digest;
mod error;
mod folder;
mod gallery;
mod history;
mod identity;
mod journal;
pub(crate) mod latest;
mod load;
mod manifest;
mod messages;
mod mutants;
mod observation;
mod operation;
mod points;
mod probe;
mod resources;
mod run;
pub mod statistic;
mod suite;
mod tag;
mod threshold;
mod timeline;
mod verdict;

pub use anomaly::{Anomaly, AnomalyKind, Citation};
pub use digest::HistoryDigest;
pub use error::RecordError;
pub(crate) use error::io_error;
pub use folder::{
    DEFAULT_RUNS_ROOT, HISTORY_FILE, LATENCY_FILE, LOAD_FILE, MANIFEST_FILE, OBSERVATIONS_FILE, REPORT_FILE,
    RunFolder, TIMELINE_FILE, VERDICT_FILE, default_run_path,
};
pub use gallery::{GALLERY_FILE, GALLERY_PAGE, Gallery, GalleryCell};
pub use history::{Event, EventKind, Function, MISMATCH, Value};
pub use identity::{drawn_seed, rfc3339, unix_time_ms};
pub use journal::{History, HistoryReader, HistoryWriter, LineReader, LineWriter, Lines, TornLine};
pub use load::{
    Confidence, Counts, EffectiveCounts, EndpointLoad, FurtherPercentile, Interval, Lag, Load, LoadPhase,
    LoadVerdict, LoopKind, Measure, OperationLoad, OutcomeLoad, Percentiles, TermLoad,
};
pub use manifest::{HostInfo, Machine, Manifest, NodeInfo, RunKind};
pub use messages::{MESSAGES_FILE, Messages, PassedMessage};
pub use mutants::{Aim, MUTANTS_FILE, MutantRuns, MutantScore, MutantTrials};
pub use observation::{Change, Observation, ScanAnswer, StampReply, StampedAnswer, WatchMessage};
pub use operation::{Operation, OutcomeKind};
pub use probe::{FSYNC_PROBE_WRITES, binary_sha256, git_commit, own_sha256};
pub use resources::{
    Bottleneck, BottleneckKind, FsyncUse, MachineSample, MachineUse, ProcessRole, ProcessSample, ProcessUse,
    RESOURCES_FILE, ResourceSample, Resources, SAMPLES_MAX, THREADS_LISTED_MAX, ThreadUse,
};
pub use run::Run;
pub use suite::{FaultRuns, Finding, Median, Recoveries, SUITE_FILE, ScenarioRuns, Suite, SuiteRun};
pub use tag::Tag;
pub use threshold::{ThresholdResult, ThresholdUnit, ThresholdVerdict};
pub use timeline::{Evidence, FaultWindow, Halt, NodeLog, NodeSample, Phase, Recovery, Role, Timeline};
pub use verdict::{Check, CheckStatus, Outcome, Verdict, Witness};

/// Nanoseconds since the start of the run.
pub type Nanos = u64;

/// Version of the schema that this crate writes.
pub const SCHEMA_VERSION: u32 = 1;
