//! The run folder: the files that every load or chaos run writes. The documentation of `record` lists them.

mod anomalies;
mod answers;
mod digest;
mod ending;
mod error;
mod event_line;
mod folder;
mod gallery;
mod header;
mod hunt;
mod identity;
mod journal;
mod label;
pub mod latest;
mod load;
mod log_times;
mod manifest;
mod messages;
mod mutants;
mod operation;
mod points;
mod probe;
mod resources;
mod run;
pub mod statistic;
mod suite;
mod tag;
mod threshold;
mod transactions;

pub use digest::{HistoryDigest, history_digest};
pub use ending::{Circumstances, Ending, EndingKind, Stop};
pub use error::{RecordError, io_error};
pub use folder::{
    DEFAULT_RUNS_ROOT, HISTORY_FILE, LATENCY_FILE, LOAD_FILE, MANIFEST_FILE, OBSERVATIONS_FILE, REPORT_FILE,
    RunFolder, TIMELINE_FILE, VERDICT_FILE, default_run_path, read_document,
};
pub use gallery::{GALLERY_FILE, GALLERY_PAGE, GalleryCell};
pub use header::Header;
pub use hunt::{
    Checkpoint, CrashPointCount, FastClockFind, Find, HUNT_FILE, HUNT_PAGE, Hunt, HuntCounts, HuntEnd,
    HuntRun, HuntTimes, MergedShard, NotShrunk, Reproduction, Shard, ShardState, Shrunk, SituationCount,
};
pub use identity::{drawn_seed, rfc3339, unix_time_ms};
pub use journal::{
    History, HistoryReader, HistoryWriter, LineReader, LineWriter, Lines, TornLine, history_text,
    parse_history,
};
pub use label::{Label, Promises};
pub use load::{
    Confidence, Counts, EffectiveCounts, EndpointLoad, FurtherPercentile, Interval, Lag, Load, LoadPhase,
    LoadVerdict, LoopKind, Measure, OperationLoad, OutcomeLoad, Percentiles, TermLoad,
};
pub use log_times::{LOG_FILE, LogGrowth, LogTimes};
pub use manifest::{HostInfo, Machine, Manifest, NodeInfo, RunKind};
pub use messages::{MESSAGES_FILE, Messages, PassedMessage};
pub use mutants::{Aim, MUTANTS_FILE, MutantRuns, MutantScore, MutantTrials};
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

/// Version of the schema that this crate writes.
pub const SCHEMA_VERSION: u32 = 1;
