//! What a node does without I/O around its [replica](crate::replica), so that a simulator can do the same.

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;

use crate::disk::Disk;
use crate::evidence::{committed_text, parse_committed};
use crate::kv::Store;
use crate::raft::{Committed, Config, Core, Io, IoSeq};
use crate::replica::{Replica, RequestIds};
use crate::run::NodeError;
use crate::run::startup::Startup;
use crate::snapshot::SnapshotDir;
use crate::wal::{Wal, WalError, WalOptions};

pub use crate::counters::Operation;
pub use crate::evidence::COMMITTED_FILE;
pub use crate::grpc::deadline::Deadline;
pub use crate::grpc::{UnaryRequest, WatchCursor, WatchState, batch_operation, failure_status};
pub use crate::limits::Limits;
pub use crate::node::{
    Admin, AdminDone, Answer, ClientRequest, Clients, Directory, EventsRequest, Failure, Found, MemberChange,
    NodeRequest, Query, Read, ReadRequest, Responder, ResultValue, Service, SlowReads, header,
};
pub use crate::run::startup::{LOG_DIR, Storage};
pub use crate::run::{core_config, min_election_timeout_ms, snapshot_limits};

/// What a node writes to the file `committed` at each tick.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommitRecord(Committed);

impl CommitRecord {
    /// `None` if the file is to stay as it is.
    pub fn of(core: &Core) -> Option<CommitRecord> {
        core.committed().map(CommitRecord)
    }

    /// The content of the file.
    pub fn text(self) -> String {
        committed_text(self.0)
    }
}

/// Starts a node whose data directory is the root of `disk`. `committed` is the content of that file.
pub fn start(
    disk: Arc<dyn Disk>,
    committed: Option<&str>,
    options: WalOptions,
    config: Config,
) -> Result<(Core, Storage), NodeError> {
    let startup = Startup::begin(disk, Path::new(""))?;
    let log = startup.read_log(options)?;
    startup.finish(log, committed.and_then(parse_committed), config)
}

/// The state with other limits, which a replica keeps from then on.
pub fn with_limits(mut store: Store, limits: Limits) -> Store {
    store.limits = limits;
    store
}

/// The failure of a request that has no result at its deadline. Only a read cannot take effect.
pub fn late(may_take_effect: bool) -> Failure {
    Failure::late(may_take_effect)
}

/// Commits as much of `requests` as one frame takes, like the thread of the log. Returns the last request that is whole on disk.
pub fn commit_group(log: &mut Wal, requests: &mut VecDeque<Io>) -> Result<Option<IoSeq>, WalError> {
    while log.has_room()
        && let Some(io) = requests.pop_front()
    {
        if let Some(rest) = log.stage_part(io)? {
            requests.push_front(rest);
        }
    }
    log.commit().map(|()| log.staged_seq())
}

/// Measures the free space of a disk. A node does that in the background.
pub fn measure_disk(log: &Wal) {
    log.measure_disk();
}

/// Tells a replica how much disk space its log takes, and the log how much it may take. A node does that before each tick.
pub fn report_log_space<W: RequestIds>(replica: &mut Replica<W>, log: &Wal, snapshots: &SnapshotDir) {
    let stats = log.stats();
    stats.limit_segments(replica.set_log_space(stats.space(), snapshots.incoming_lacks_room()));
}
