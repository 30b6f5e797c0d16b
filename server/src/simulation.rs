//! Internal: what a node does without I/O around its [replica](crate::replica), so that a simulator can do the same. It may change with any
//! release.

pub use crate::counters::Operation;
pub use crate::grpc::{UnaryRequest, WatchCursor, failure_status};
pub use crate::mutants::bug::Bug;
pub use crate::node::{Failure, Found, NodeRequest, Query, Read, ResultValue, header};
pub use crate::run::{core_config, min_election_timeout_ms, snapshot_limits};

/// What no release promises.
#[doc(hidden)]
pub mod internal {
    use super::Bug;
    use crate::replica::{Replica, RequestIds};
    use crate::wal::Wal;

    /// The bugs in `WHITEWATER_MUTANT`, or the first name in it that is no bug of this build.
    pub fn bugs_of_environment() -> Result<Vec<Bug>, String> {
        Bug::try_of_environment()
    }

    /// Tells a replica how much disk space its log takes. A node does that before each tick.
    pub fn report_log_space<W: RequestIds>(replica: &mut Replica<W>, log: &Wal) {
        replica.set_log_space(log.stats().space());
    }
}
