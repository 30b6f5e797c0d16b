//! `resources.json`: resource usage of the processes and the machine, over time and in total, and the bottleneck of the
//! run.
//!
//! Values that could not be read are absent. Counters come from the kernel or the store and start at the first sample. A
//! restarted process keeps its name, and its counters continue. There are at most [`SAMPLES_MAX`] samples: at the limit,
//! every second one is dropped and the sampling rate is halved.

use serde::{Deserialize, Serialize};

use super::folder::read_document;
use super::{Machine, RecordError, RunFolder};
use crate::Nanos;

/// Name of the resources in a run folder.
pub const RESOURCES_FILE: &str = "resources.json";

/// Maximum number of samples of a run.
pub const SAMPLES_MAX: usize = 1000;

/// Maximum number of threads listed per process, busiest first.
pub const THREADS_LISTED_MAX: usize = 8;

/// Resource usage and bottleneck of a run.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Resources {
    /// Sampling period in nanoseconds.
    pub period: Nanos,
    /// Period of the kept samples in nanoseconds; longer than `period` after a long run.
    pub period_kept: Nanos,
    /// Time from the first sample to the last, in nanoseconds. Shares below refer to it.
    pub span: Nanos,
    /// Number of samples taken, including dropped ones.
    pub samples_taken: u64,
    /// CPU time of the sampling itself, in nanoseconds.
    pub sampling_cpu: Option<Nanos>,
    /// Successful operations, for CPU time per operation; 0 in a chaos run, which has none.
    pub ok_operations: u64,
    /// Total usage by process.
    pub processes: Vec<ProcessUse>,
    /// Usage of the whole machine.
    pub machine: MachineUse,
    /// The bottleneck, if it was determined.
    pub bottleneck: Option<Bottleneck>,
    /// Values that could not be read, one sentence each.
    pub notes: Vec<String>,
    /// The samples, by time.
    pub samples: Vec<ResourceSample>,
}

/// Whether a process is a client or a server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ProcessRole {
    /// Sends requests.
    Client,
    /// Serves requests.
    #[default]
    Server,
}

/// Resource usage of one process between the first sample and the last.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProcessUse {
    /// Name of the node or of the generator.
    pub name: String,
    /// Client or server.
    pub role: ProcessRole,
    /// Process ids, in order; several after restarts, none if the process was never found.
    pub pids: Vec<u32>,
    /// User and system CPU time in nanoseconds.
    pub cpu: Option<Nanos>,
    /// CPU microseconds per successful operation of the run.
    pub cpu_us_per_ok: Option<f64>,
    /// Average number of cores used.
    pub cores_used: Option<f64>,
    /// Maximum number of cores used between two kept samples.
    pub cores_used_max: Option<f64>,
    /// Average core usage of the process's busiest thread, at most 1.
    pub busiest_thread: Option<f64>,
    /// The busiest threads first, summed by name; at most [`THREADS_LISTED_MAX`].
    pub threads: Vec<ThreadUse>,
    /// Maximum resident memory of all samples, in bytes.
    pub rss_max_bytes: Option<u64>,
    /// Major page faults.
    pub major_faults: Option<u64>,
    /// Time that the process's threads were runnable without a core, in nanoseconds, summed over threads.
    pub run_queue_delay: Option<Nanos>,
    /// The longest run-queue delay of any one thread, as a share of `span`.
    pub run_queue_share: Option<f64>,
    /// Share of periods in which the process's control group (such as a container) was throttled by its CPU limit. Absent without a
    /// limit.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_limit_share: Option<f64>,
    /// Bytes read from disk.
    pub read_bytes: Option<u64>,
    /// Bytes written to disk.
    pub write_bytes: Option<u64>,
    /// Fsync statistics that the store reports.
    pub fsync: Option<FsyncUse>,
}

/// Resource usage of all threads with one name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ThreadUse {
    /// Name in the kernel (at most 15 bytes).
    pub name: String,
    /// CPU time in nanoseconds.
    pub cpu: Nanos,
    /// Time runnable without a core, in nanoseconds.
    pub run_queue_delay: Nanos,
}

/// Fsync statistics of the log, as reported by the store.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct FsyncUse {
    /// Number of fsyncs.
    pub count: u64,
    /// Total time in nanoseconds.
    pub total: Nanos,
    /// Mean in nanoseconds.
    pub mean: Option<Nanos>,
    /// Median in nanoseconds: the upper bound of the store's histogram bucket. Absent if the store has no histogram.
    pub p50: Option<Nanos>,
    /// 99th percentile; see `p50`.
    pub p99: Option<Nanos>,
    /// Maximum since the store started, in nanoseconds, if reported.
    pub max: Option<Nanos>,
}

/// Resource usage of the whole machine between the first sample and the last.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MachineUse {
    /// Logical processors online.
    pub cores: Option<u32>,
    /// Share of CPU time that was not idle; waiting for a disk counts as idle, steal as busy.
    pub busy_share: Option<f64>,
    /// Share of CPU time that the hypervisor gave to other guests.
    pub steal_share: Option<f64>,
    /// Share of CPU time that was idle while a disk request was pending.
    pub iowait_share: Option<f64>,
    pub memory_bytes: Option<u64>,
    /// Minimum available memory of all samples, in bytes.
    pub memory_available_min_bytes: Option<u64>,
    /// Median `fdatasync` latency before the run, in nanoseconds; see [`super::Machine::fsync_p50`].
    pub probe_fsync_p50: Option<Nanos>,
    /// 99th percentile of the `fdatasync` latency before the run.
    pub probe_fsync_p99: Option<Nanos>,
}

/// Counters at one point in time.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ResourceSample {
    /// Time since the start of the run.
    pub time: Nanos,
    /// One entry per element of [`Resources::processes`]; absent while a process was not running.
    pub processes: Vec<Option<ProcessSample>>,
    /// Counters of the whole machine.
    pub machine: MachineSample,
}

/// Counters of one process. They start with the first sample of the run and continue across restarts.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ProcessSample {
    /// Process id.
    pub pid: u32,
    /// CPU time in user mode, in nanoseconds.
    pub cpu_user: Nanos,
    /// CPU time in the kernel, in nanoseconds.
    pub cpu_system: Nanos,
    /// Resident memory in bytes.
    pub rss_bytes: u64,
    /// Number of threads.
    pub threads: u32,
    /// Major page faults.
    pub major_faults: u64,
    /// Voluntary context switches.
    pub voluntary_switches: Option<u64>,
    /// Involuntary context switches.
    pub involuntary_switches: Option<u64>,
    /// Time that the process's threads were runnable without a core, in nanoseconds.
    pub run_queue_delay: Option<Nanos>,
    /// Bytes read from disk.
    pub read_bytes: Option<u64>,
    /// Bytes written to disk.
    pub write_bytes: Option<u64>,
    /// Fsyncs reported by the store.
    pub fsyncs: Option<u64>,
    /// Time spent in fsyncs, in nanoseconds.
    pub fsync_time: Option<Nanos>,
}

/// Counters of the machine since boot.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct MachineSample {
    /// CPU time of all processors, in nanoseconds.
    pub cpu_total: Option<Nanos>,
    /// The part of `cpu_total` that was idle, including iowait.
    pub cpu_idle: Option<Nanos>,
    /// The part of `cpu_total` that was idle while a disk request was pending.
    pub iowait: Option<Nanos>,
    /// The part of `cpu_total` that was given to other guests by the hypervisor.
    pub steal: Option<Nanos>,
    pub context_switches: Option<u64>,
    /// Load average over one minute.
    pub load_average: Option<f64>,
    /// Memory available without swapping, in bytes.
    pub memory_available_bytes: Option<u64>,
}

/// The bottleneck of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Bottleneck {
    pub kind: BottleneckKind,
    /// One sentence with the numbers that show it.
    pub sentence: String,
}

/// Resources that can limit a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BottleneckKind {
    /// CPU of the generator.
    Client,
    /// CPU of the servers or of the machine.
    Cpu,
    /// Disk of the servers.
    Disk,
    /// Network between client and servers.
    Network,
    /// Operations waited while no resource was near its limit: a lock, a queue or a window in the store.
    Queue,
    /// Memory of the machine.
    Memory,
    /// CPU time taken by other guests of the host.
    Steal,
    /// No resource was near its limit.
    None,
    /// The samples do not show the bottleneck.
    Unknown,
}

impl BottleneckKind {
    /// The name used everywhere: records, command line, pages.
    pub fn as_str(self) -> &'static str {
        match self {
            BottleneckKind::Client => "client",
            BottleneckKind::Cpu => "cpu",
            BottleneckKind::Disk => "disk",
            BottleneckKind::Network => "network",
            BottleneckKind::Queue => "queue",
            BottleneckKind::Memory => "memory",
            BottleneckKind::Steal => "steal",
            BottleneckKind::None => "none",
            BottleneckKind::Unknown => "unknown",
        }
    }
}

impl Resources {
    /// Adds the disk latency that was measured before the run.
    pub fn set_probe(&mut self, machine: &Machine) {
        self.machine.probe_fsync_p50 = machine.fsync_p50;
        self.machine.probe_fsync_p99 = machine.fsync_p99;
    }

    /// CPU microseconds of all processes with this role per successful operation; `None` unless all of them were sampled.
    pub fn cpu_us_per_ok(&self, role: ProcessRole) -> Option<f64> {
        let mut of_role = self.processes.iter().filter(|process| process.role == role).peekable();
        of_role.peek()?;
        of_role.map(|process| process.cpu_us_per_ok).sum()
    }
}

impl RunFolder {
    /// Writes `resources.json`.
    pub fn write_resources(&self, resources: &Resources) -> Result<(), RecordError> {
        let path = self.file(RESOURCES_FILE);
        // Not indented like the other documents, because nine tenths of it are numbers for a chart.
        let text = serde_json::to_vec(resources).map_err(|source| RecordError::Malformed { path, source })?;
        self.write_file(RESOURCES_FILE, &text).map(drop)
    }

    /// Reads `resources.json`, if there is one.
    pub fn read_resources(&self) -> Result<Option<Resources>, RecordError> {
        read_document(&self.file(RESOURCES_FILE))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn process(role: ProcessRole, cpu_us_per_ok: Option<f64>) -> ProcessUse {
        ProcessUse { role, cpu_us_per_ok, ..ProcessUse::default() }
    }

    #[test]
    fn cpu_per_operation_needs_samples_of_all_processes() {
        let mut resources = Resources::default();
        assert_eq!(resources.cpu_us_per_ok(ProcessRole::Server), None);
        resources.processes = vec![
            process(ProcessRole::Client, Some(30.0)),
            process(ProcessRole::Server, Some(40.0)),
            process(ProcessRole::Server, Some(20.0)),
        ];
        assert_eq!(resources.cpu_us_per_ok(ProcessRole::Client), Some(30.0));
        assert_eq!(resources.cpu_us_per_ok(ProcessRole::Server), Some(60.0));
        resources.processes.push(process(ProcessRole::Server, None));
        assert_eq!(resources.cpu_us_per_ok(ProcessRole::Server), None);
    }

    #[test]
    fn the_disk_probe_is_copied() {
        let mut resources = Resources::default();
        resources.set_probe(&Machine { fsync_p50: Some(3), fsync_p99: Some(9), ..Machine::default() });
        let machine = resources.machine;
        assert_eq!((machine.probe_fsync_p50, machine.probe_fsync_p99), (Some(3), Some(9)));
    }

    #[test]
    fn resources_round_trip() {
        let dir = tempfile::tempdir().unwrap();
        let folder = RunFolder::create(dir.path().join("run")).unwrap();
        assert_eq!(folder.read_resources().unwrap(), None);
        let resources = Resources {
            span: 5,
            processes: vec![process(ProcessRole::Client, Some(1.5))],
            samples: vec![ResourceSample {
                time: 3,
                processes: vec![None, Some(ProcessSample::default())],
                ..ResourceSample::default()
            }],
            bottleneck: Some(Bottleneck { kind: BottleneckKind::Disk, sentence: "disk: it is slow".into() }),
            ..Resources::default()
        };
        folder.write_resources(&resources).unwrap();
        assert_eq!(folder.read_resources().unwrap(), Some(resources));
    }

    #[test]
    fn unknown_fields_are_ignored_and_missing_ones_have_defaults() {
        let text = r#"{"span": 7, "later": true, "processes": [{"name": "n1", "colour": "red"}]}"#;
        let resources: Resources = serde_json::from_str(text).unwrap();
        assert_eq!((resources.span, resources.processes[0].name.as_str()), (7, "n1"));
        assert_eq!(resources.processes[0].cpu, None);
    }

    #[test]
    fn a_damaged_file_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let folder = RunFolder::create(dir.path().join("run")).unwrap();
        fs::write(folder.file(RESOURCES_FILE), "{\"span\": ").unwrap();
        let error = folder.read_resources().unwrap_err();
        assert!(matches!(error, RecordError::Malformed { .. }), "{error}");
    }

    #[test]
    fn bottleneck_names_match_serde() {
        for kind in [
            BottleneckKind::Client,
            BottleneckKind::Cpu,
            BottleneckKind::Disk,
            BottleneckKind::Network,
            BottleneckKind::Queue,
            BottleneckKind::Memory,
            BottleneckKind::Steal,
            BottleneckKind::None,
            BottleneckKind::Unknown,
        ] {
            let text = serde_json::to_string(&kind).unwrap();
            assert_eq!(text, format!("\"{}\"", kind.as_str()));
        }
    }
}
