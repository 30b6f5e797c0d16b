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

pub use record::{
    Aim, Anomaly, AnomalyKind, Bottleneck, BottleneckKind, Change, Check, CheckStatus, Citation, Confidence,
    Counts, DEFAULT_RUNS_ROOT, EffectiveCounts, Ending, EndingKind, EndpointLoad, Event, EventKind, Evidence,
    FSYNC_PROBE_WRITES, FaultRuns, FaultWindow, Finding, FsyncUse, Function, FurtherPercentile, GALLERY_FILE,
    GALLERY_PAGE, Gallery, GalleryCell, HISTORY_FILE, Halt, History, HistoryDigest, HistoryReader,
    HistoryWriter, HostInfo, Interval, LATENCY_FILE, LOAD_FILE, Lag, LineReader, LineWriter, Lines, Load,
    LoadPhase, LoadVerdict, LoopKind, MANIFEST_FILE, MESSAGES_FILE, MISMATCH, MUTANTS_FILE, Machine,
    MachineSample, MachineUse, Manifest, Measure, Median, Messages, MutantRuns, MutantScore, MutantTrials,
    Nanos, NodeInfo, NodeLog, NodeSample, OBSERVATIONS_FILE, Observation, Operation, OperationLoad, Outcome,
    OutcomeKind, OutcomeLoad, PassedMessage, Percentiles, Phase, ProcessRole, ProcessSample, ProcessUse,
    REPORT_FILE, RESOURCES_FILE, RecordError, Recoveries, Recovery, ResourceSample, Resources, Role, Run,
    RunFolder, RunKind, SAMPLES_MAX, SCHEMA_VERSION, SUITE_FILE, ScanAnswer, ScenarioRuns, StampReply,
    StampedAnswer, Suite, SuiteRun, THREADS_LISTED_MAX, TIMELINE_FILE, Tag, TermLoad, ThreadUse,
    ThresholdResult, ThresholdUnit, ThresholdVerdict, Timeline, TornLine, VERDICT_FILE, Value, Verdict,
    WatchMessage, Witness, binary_sha256, default_run_path, drawn_seed, git_commit, own_sha256, rfc3339,
    statistic, unix_time_ms,
};
