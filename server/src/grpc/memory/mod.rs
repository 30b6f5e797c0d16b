//! The budgets that all clients of a node share: for their calls, requests, results and responses.
//!
//! Small messages need no room, and peers never count. A client that stalls keeps its shares only while half of the budget is free.
//!
//! # The bound of a node's memory
//!
//! It is the sum of the items below. *D* is the size of the data: the keys and their values, and the keys that were deleted in the last
//! million entries. Only the disk limits it. *L* is the largest of *D*, 256 MiB and `--snapshot-bytes`. A message is *large* if it has more
//! than 4 KiB.
//!
//! * The data: *D*.
//! * Sessions: 4,096, each with 256 replies and 2 MiB of values that failed compare-and-swaps have returned. The least recently used
//!   session is evicted, and a full one refuses writes.
//! * The history for watches: 16 MiB. A watch that needs older changes ends.
//! * The committed log: 4 × *L*, half of it only while a follower catches up. Then writes are refused until a snapshot is complete.
//! * The uncommitted log, and the writes that are about to enter it: 64 MiB each. Then writes are refused.
//! * A snapshot or backup in progress: one older version of the data and the sessions, which shares all that has not changed. A snapshot
//!   from the leader is one more copy. The next one waits.
//! * Large requests, from their prefix to their result: 64 MiB. Further ones are refused as soon as their length has arrived.
//! * Operations that wait for a majority: 65,536, each with its request. Further ones are refused.
//! * Results that wait to be encoded: 256 MiB, where a large value counts once, and 64 MiB more for the operations of batches. Then reads
//!   are refused, a compare-and-swap that would return a value has an unknown outcome, and watches wait.
//! * Encoded responses that are not sent: 128 MiB, and one more response. Then large responses wait.
//! * Open calls and streams: 32,768, and 8 for each connection. Each has 16 KiB of headers, and a few messages that are not large or, in
//!   reflection, the `.proto` files. Further calls are refused.
//! * Backups: 4, each with a few chunks of 256 KiB. Further ones are refused.
//! * Each of `--max-connections`: 8 MiB of unread data in its HTTP/2 window, 1,024 calls with a message that is not large, and 80 KiB of
//!   output. Then the client waits.
//! * Each peer: 4 MiB of entries in flight, and for each stream a buffer as large as its largest message, at most 16 MiB.
//! * Connections to `--metrics-port`: as many as `ulimit -n` allows, each with one request and one page.
//!
//! This counts contents. Tables, the libraries for HTTP/2 and TLS, and the allocator add to each item, and the kernel has the buffers of
//! the sockets.
//!
//! # What clients see
//!
//! * The services for administration, health and reflection need no room, and their messages may have 16 KiB.
//! * While half of the budget for requests is used, a stream of batches is not read until its own large messages have their results. A
//!   message that finds no room ends the stream after the results of all earlier operations.
//! * A connection queues up to 8 MiB of large responses to calls, and 32 MiB for its watches and batches. While half of the node's 128 MiB
//!   is used, it queues one large response of each kind at a time.
//! * A client has stalled if it moves less than 16 KiB in 5 seconds. If half of the budget is used, its request is refused, or its
//!   connection is closed. Its writes without a response then have an unknown outcome.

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
