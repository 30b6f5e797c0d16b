//! The budgets that all clients of a node share: for their calls, requests, results and responses. `docs/memory.md` has the whole bound.
//!
//! Small messages need no room, and peers never count. A client that stalls keeps its shares only while half of the budget is free.

mod backlog;
mod budget;
mod results;

use std::sync::Arc;
use std::time::Duration;

use tonic::{Code, Status};

pub(crate) use backlog::{Backlog, Outgoing};
pub(crate) use budget::{Budget, Share};
pub(crate) use results::{Contents, Hold};

use super::refusal::not_executed;
use results::Results;

/// A message up to this size is never refused or delayed for lack of memory. The limits of calls bound such messages.
pub(crate) const SMALL_BYTES_MAX: usize = 4 << 10;
/// A transfer has stalled if it has moved less than [`PROGRESS_BYTES_MIN`] in a period of this length.
pub(crate) const STALL_PERIOD: Duration = Duration::from_secs(5);
/// One full frame of HTTP/2.
pub(crate) const PROGRESS_BYTES_MIN: usize = 16 << 10;

/// Limit of the large requests, each from its prefix to its result. A leader accepts as many bytes of uncommitted writes.
const REQUESTS_BYTES_MAX: usize = 64 << 20;
/// Limit of the encoded responses that are not sent yet.
const UNSENT_BYTES_MAX: usize = 128 << 20;
/// After encoding this much, the node polls its timers and sockets.
const BURST_BYTES_MAX: usize = 1 << 20;
/// Limit of the calls with a task of their own, besides the few that each connection may always have.
const CALLS_MAX: usize = 32 << 10;

/// The budgets of one node.
pub(crate) struct Memory {
    pub(crate) calls: Arc<Budget>,
    pub(crate) requests: Arc<Budget>,
    results: Results,
    unsent: Arc<Budget>,
    /// What the node has encoded since it last yielded.
    burst: Arc<Budget>,
}

impl Default for Memory {
    fn default() -> Memory {
        Memory {
            calls: Budget::new(CALLS_MAX),
            requests: Budget::new(REQUESTS_BYTES_MAX),
            results: Results::default(),
            unsent: Budget::new(UNSENT_BYTES_MAX),
            burst: Budget::new(BURST_BYTES_MAX),
        }
    }
}

impl Memory {
    /// Reserves room for a request of this length. A small one needs none.
    pub(crate) fn admit_request(&self, bytes: usize) -> Result<Option<Share>, Status> {
        if bytes <= SMALL_BYTES_MAX || mutant!(P5) {
            return Ok(None);
        }
        let share = self.requests.try_take(bytes).ok_or_else(|| {
            let limit = REQUESTS_BYTES_MAX >> 20;
            exhausted(&format!("the unfinished requests of this node's clients would exceed {limit} MiB"))
        })?;
        Ok(Some(share))
    }
}

/// The error for a request that was not executed, for lack of memory.
pub(crate) fn exhausted(why: &str) -> Status {
    not_executed(Code::ResourceExhausted, &format!("{why}; retry after a pause"))
}
