//! What a tracer is asked, and what it reports. Each message is a line of JSON.

use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The system calls that are stopped. Each stop costs time, and the filter of a running node cannot be changed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Args, Serialize, Deserialize)]
pub struct Watch {
    /// Writes, syncs, and changes of lengths and names.
    #[arg(long)]
    pub disks: bool,
    /// Reads of files.
    #[arg(long)]
    pub reads: bool,
    /// Readings of clocks, and absolute timeouts.
    #[arg(long)]
    pub clocks: bool,
    /// Relative timeouts.
    #[arg(long)]
    pub drift: bool,
    /// The speed of the clocks without any fault. It needs `clocks` and `drift`.
    #[arg(skip)]
    #[serde(default)]
    pub fast_clock: Option<FastClock>,
    /// Keeps the crash states of this model at each new crash point. It needs `disks`.
    #[arg(skip)]
    #[serde(default)]
    pub crash_states: Option<Model>,
}

/// Clocks that run faster than those of the machine. All nodes with the same one agree on the time, whenever they start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FastClock {
    /// The speed; 1 is that of the machine.
    pub rate: u32,
    /// When the wall clock was that of the machine, in milliseconds of Unix time.
    pub since_ms: u64,
}

impl Watch {
    /// Whether no tracer is needed.
    pub fn is_empty(self) -> bool {
        self == Watch::default()
    }

    /// What either of the two watches.
    #[must_use]
    pub fn and(self, other: Watch) -> Watch {
        Watch {
            disks: self.disks || other.disks,
            reads: self.reads || other.reads,
            clocks: self.clocks || other.clocks,
            drift: self.drift || other.drift,
            fast_clock: self.fast_clock.or(other.fast_clock),
            crash_states: self.crash_states.or(other.crash_states),
        }
    }

    pub(crate) fn flags(self) -> impl Iterator<Item = &'static str> {
        let all = [
            (self.disks, "--disks"),
            (self.reads, "--reads"),
            (self.clocks, "--clocks"),
            (self.drift, "--drift"),
        ];
        all.into_iter().filter_map(|(is_set, flag)| is_set.then_some(flag))
    }
}

/// An operation on a file or directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "FileOperation")]
pub enum Operation {
    /// `rename`. Both the old and the new name can match.
    Rename,
    /// A new file, directory or link.
    Create,
    /// `unlink` and `rmdir`.
    Remove,
    /// `truncate`, `fallocate`, and `open` with `O_TRUNC`.
    Resize,
    /// `fsync` and similar calls, and the end of a write with `O_SYNC` or `O_DSYNC`.
    Sync,
    /// `write` and similar calls, but not writes to memory-mapped files.
    Write,
    /// `read` and similar calls, but not reads from memory-mapped files.
    Read,
}

impl fmt::Display for Operation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The model of a file system, which decides what a power cut may lose.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema, ValueEnum)]
#[serde(rename_all = "kebab-case")]
pub enum Model {
    /// Like ext4 with its defaults: changes to directory entries and file lengths reach the disk in order, a prefix of the appended data
    /// survives, and pages are written whole.
    #[default]
    Ext4,
    /// Guarantees little more than POSIX does: only the sync of a directory makes its entries durable, and any unsynced sector may be
    /// missing.
    Posix,
}

impl fmt::Display for Model {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// A side of an operation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Moment {
    /// The call is made, and has had no effect yet.
    Before,
    /// The call has succeeded, and has not returned yet.
    After,
}

impl fmt::Display for Moment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

/// The key of a rule, chosen by the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RuleId {
    /// The rule of the fault with this number.
    Fault(usize),
    /// The breakpoint with this number.
    Breakpoint(usize),
}

/// What happens to some operations. A rule ends with the node's process, but for a breakpoint that was not reached.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Rule {
    /// The operations that match.
    pub operations: Vec<Operation>,
    /// A pattern with `*` and `?` for the path below the data directory.
    pub files: Option<String>,
    /// How many matching operations pass first.
    pub skip: u64,
    /// How many operations are hit at most.
    pub count: Option<u64>,
    /// What happens to them.
    pub action: Action,
    /// Makes a breakpoint wait for a new crash point, on either side of an operation.
    pub first_sight: Option<FirstSight>,
}

/// A side of an operation on a kind of file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct CrashPoint {
    /// The operation.
    pub operation: Operation,
    /// A pattern for the path of the file, with `*` in the place of numbers and random words.
    pub files: String,
    /// The side.
    pub moment: Moment,
}

/// Which crash points are new to a breakpoint.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstSight {
    /// Those that are not.
    pub known: BTreeSet<CrashPoint>,
    /// After this time, any point will do.
    pub patience: Duration,
}

impl Rule {
    /// A rule for all these operations, on any file.
    pub fn new(action: Action, operations: &[Operation]) -> Rule {
        Rule { operations: operations.to_vec(), files: None, skip: 0, count: None, action, first_sight: None }
    }
}

/// What a rule does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Holds the call until the rule is removed.
    Stall,
    /// Holds the call for a while.
    Slow {
        /// The time for each call.
        delay: Duration,
        /// The throughput, which all files share.
        bytes_per_second: Option<u64>,
    },
    /// Fails the call with EIO. After a sync, all or some of its pages count as clean, although they were not written.
    IoError {
        /// Decides which pages.
        seed: u64,
    },
    /// Fails a call that needs space with ENOSPC. A write first fills the last block of its file.
    Full {
        /// Whether every matching call needs space, as with copy-on-write.
        always: bool,
    },
    /// Writes only half of the bytes, without an error.
    ShortWrite,
    /// Holds the first matching call, and from then on all calls on files, until the rule is removed. If nobody asks for its hits
    /// within two seconds, it is dropped instead: the caller may be waiting for this very node.
    Break(Moment),
}

/// A fault of a node's clocks. It outlives the node's process.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
pub struct Skew {
    /// Moves the wall clock.
    pub jump_ms: i64,
    /// The speed of all clocks; 1 is that of the machine.
    pub rate: f64,
}

/// A request to a tracer.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Request {
    /// Traces the process with this PID, which a command of [`Tracer::enclose`](crate::Tracer::enclose) has started.
    Attach(i32),
    /// Takes patterns for the paths of files that hold no data, so that no write to them is unseen.
    Ignore(Vec<String>),
    /// Changes nothing.
    Status,
    /// Adds a rule.
    AddRule(RuleId, Rule),
    /// Reports the hits of a rule.
    Hits(RuleId),
    /// Removes a rule, releases the calls that it holds, and reports its hits.
    RemoveRule(RuleId),
    /// Sets the clocks from which skews deviate.
    SpeedUp(FastClock),
    /// Adds a skew. Jumps add up, and rates multiply.
    AddSkew(usize, Skew),
    /// Removes a skew, and reports who has read it. After the last one, the wall clock is right again.
    RemoveSkew(usize),
    /// Makes all changes so far durable.
    SyncAll,
    /// Drops the pages of failed syncs from the page cache, so that reads return what the disk has.
    Evict,
    /// Kills what is left of the node, undoes what is not durable, and reports the loss.
    CutPower {
        /// Decides what is durable.
        model: Model,
        /// With a seed, a part of the rest survives.
        torn: Option<u64>,
    },
    /// Reports the operations since the last such request.
    TakeOperations,
    /// From now on, holds the node at each new crash point, to keep the crash states of this model.
    KeepStates(Model),
    /// Kills what is left of the node, keeps no further crash states, and reports them. The seed decides the torn ones.
    ListStates(u64),
    /// Kills what is left of the node, builds a crash state, and reports what that lacks.
    BuildState {
        /// The index of the state in the list.
        index: usize,
        /// Takes back all that the state has undone, except for these changes and those that the model loses with them.
        only: Option<BTreeSet<ChangeId>>,
        /// A new path for the state. Without one, it replaces the data.
        into: Option<PathBuf>,
    },
    /// Kills what is left of the node, and replaces its data with a copy of what is at this path.
    ReplaceData(PathBuf),
}

impl Request {
    /// Replaces the data with the crash state that has this index in the list.
    pub fn state(index: usize) -> Request {
        Request::BuildState { index, only: None, into: None }
    }
}

/// The response to a request. What does not concern the request has its default.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// Whether no thread of the node can run. `/proc` does not tell that from a thread that only waits for its tracer.
    pub is_suspended: bool,
    /// What a rule has done.
    pub hits: Hits,
    /// Who has read a skewed clock.
    pub readings: ClockReadings,
    /// What a power cut has lost, or a crash state lacks.
    pub loss: Loss,
    /// All changes that a crash state lacks, the newest first.
    pub undone: Vec<Undone>,
    /// The bytes of failed syncs that only the page cache had when the request came.
    pub bytes_dropped: u64,
    /// Those of them in files that an earlier process of the node had failed to sync.
    pub bytes_inherited: u64,
    /// Whether the node has ever written or synced a file in its data directory.
    pub has_written: bool,
    /// Whether a descriptor has yet to get the error of a failed sync, or has got it since the last request.
    pub owes_errors: bool,
    /// The programs that have asked for `io_uring`, and got `ENOSYS`.
    pub refused_io_uring: BTreeSet<String>,
    /// The changes that may not be durable, and that a power cut cannot undo, each with the reason.
    pub unseen: BTreeSet<String>,
    /// The programs whose clocks could not be changed, each with the reason.
    pub unskewed: BTreeSet<String>,
    /// The operations that the node has made.
    pub operations: Vec<SeenOperation>,
    /// The crash states that were kept.
    pub crash_states: CrashStates,
}

/// What a power cut has lost of all that was unsynced.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Loss {
    /// The bytes of writes that were undone.
    pub bytes: u64,
    /// The bytes of writes that have survived.
    pub bytes_survived: u64,
    /// The changes of names that were undone.
    pub names: u64,
    /// The calls of `truncate` and `fallocate` that were undone.
    pub resizes: u64,
    /// The changes of names and lengths that have survived.
    pub changes_survived: u64,
    /// The newest changes that were undone, each with the sync that it lacked.
    pub undone: Vec<String>,
}

/// What can be taken back on its own, in the states of one moment and one model.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum ChangeId {
    /// The change of a name or a length with this index, the oldest first.
    Metadata(usize),
    /// The writes to the file with this device and inode. In a first start, also its resizes.
    Data((u64, u64)),
}

/// A change that a crash state lacks.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Undone {
    /// How to take it back.
    pub id: ChangeId,
    /// As in `write to wal/1.log (the file was not synced)`.
    pub shown: String,
    /// The same for all such changes of a kind of file, as in `write to wal/*.log`.
    pub kind: String,
    /// As in `write to wal/1.log`.
    pub what: String,
    /// Whether it is the change of a name, which needs a sync of its directory.
    pub is_of_name: bool,
    /// How long before the cut it was made; of several writes, the last. Unknown for a store into a mapping, and after a failed sync.
    pub age: Option<Duration>,
    /// How long before the cut the node's last successful sync of the file, or of that directory, began. `None` if it has made none.
    pub sync_age: Option<Duration>,
}

/// The crash states of a node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrashStates {
    /// In the order in which to try them. The first is the data at the end, without any loss. The second is from before the first operation.
    pub states: Vec<CrashState>,
    /// How long ago each period began and ended in which the node was held.
    pub holds: Vec<(Duration, Duration)>,
    /// The number of new crash points for which there was no space.
    pub left_out: u64,
    /// See [`Report::unseen`]: all that was so at any crash point.
    pub unseen: BTreeSet<String>,
    /// What the node has changed outside of its data directory, and no state has.
    pub outside: BTreeSet<String>,
}

/// What a power cut could have left of the data of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CrashState {
    /// The same for all states of one moment.
    pub image: usize,
    /// That moment, as in ``before `sync` of wal/1.log``.
    pub point: String,
    /// The kind of the file of that operation: see [`CrashPoint::files`].
    pub files: String,
    /// The same for states that were made in the same way at the same point, on any node.
    pub class: String,
    /// How long ago the node went on from there. Until then, it has made no further call on a file.
    pub age: Duration,
    /// The file of the last [`Operation::Sync`] before that moment, and how long ago it began.
    pub last_sync: Option<(String, Duration)>,
    /// Whether that was before the first [`Request::SyncAll`].
    pub is_first_start: bool,
    /// `posix` only if none of the states of `ext4` is the same.
    pub model: Model,
    /// See [`Loss::undone`].
    pub undone: Vec<String>,
}

/// What a rule has done.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hits {
    /// The number of calls.
    pub calls: u64,
    /// The first of them, with its file.
    pub first: Option<(Operation, String)>,
    /// For a breakpoint at first sight: its point, and how many operations that match it have passed before.
    pub point: Option<(CrashPoint, u64)>,
    /// For how long they were held in total.
    pub held: Duration,
    /// The bytes of failed syncs that count as clean.
    pub bytes_dropped: u64,
}

/// The names of the programs that have read a clock while it was skewed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClockReadings {
    /// The readers of the wall clock.
    pub wall: BTreeSet<String>,
    /// The readers of the monotonic clock.
    pub monotonic: BTreeSet<String>,
    /// The programs that have set a timer which the tracer made due before their clock showed its time.
    pub early_timers: BTreeSet<String>,
    /// How far the wall clock was ahead of the machine's at the end.
    pub ahead_ns: i64,
}

/// An operation that a node has made on a kind of file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SeenOperation {
    /// The operation.
    pub operation: Operation,
    /// See [`CrashPoint::files`].
    pub files: String,
}
