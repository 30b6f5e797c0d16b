//! Watches. A watch keeps only its position and reads more changes from the node when the transport asks for a message,
//! so the changes that a slow client has not read do not pile up.

use std::sync::Arc;
use std::time::Duration;

use proto::metadata;
use proto::raft::{Event, ResponseHeader, WatchRequest, WatchResponse};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};
use tonic::codegen::BoxStream;
use tonic::{Code, Status};

use super::key_value::text_or_bytes;
use super::memory::{Backlog, Contents, Outgoing};
use super::refusal::{check_length, failure_status, not_executed, with_metadata};
use super::{KEY_BYTES_MAX, framing};
use crate::kv::{Events, TooOld};
use crate::node::{Failure, Handle, header};
use crate::raft::Index;

/// Most concurrent watches on one node.
const WATCHERS_MAX: usize = 1024;
/// A watch without events reports its position this often, however many changes other keys have.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(5);

/// The watches of one node.
pub(super) struct Watchers(Arc<Semaphore>);

impl Default for Watchers {
    fn default() -> Watchers {
        Watchers(Arc::new(Semaphore::new(WATCHERS_MAX)))
    }
}

impl Watchers {
    /// Starts a watch.
    pub(super) async fn watch(
        &self,
        node: Handle,
        node_id: &str,
        request: WatchRequest,
        backlog: Arc<Backlog>,
    ) -> Result<BoxStream<Outgoing>, Status> {
        let cursor = WatchCursor::start(request, *node.applied().borrow())?;
        let permit = self.0.clone().try_acquire_owned().map_err(|_| {
            let text = format!("this node already serves {WATCHERS_MAX} watches; try another node");
            not_executed(Code::ResourceExhausted, &text)
        })?;
        // Fail now if the start index is no longer available.
        first_available(&node, cursor.next).await?;
        let watch = Watch {
            node,
            node_id: node_id.to_owned(),
            cursor,
            backlog,
            _permit: permit,
        };
        let messages = futures_util::stream::try_unfold(watch, |mut watch| async move {
            let message = watch.next_message().await?;
            Ok(Some((watch.backlog.track(framing::encode(&message)), watch)))
        });
        Ok(Box::pin(messages))
    }
}

async fn first_available(node: &Handle, next: Index) -> Result<(), Status> {
    let (_, available) = node
        .events(String::new(), next, 0)
        .await
        .map_err(failure_status)?;
    available.map(drop).map_err(too_old)
}

fn too_old(TooOld { first }: TooOld) -> Status {
    let text = format!(
        "changes before index {first} are no longer available; read the current state and watch from there"
    );
    with_metadata(
        not_executed(Code::OutOfRange, &text),
        metadata::FIRST_INDEX,
        &first.to_string(),
    )
}

/// The position of a watch.
#[derive(Debug)]
pub struct WatchCursor {
    /// What the watched keys begin with.
    pub prefix: String,
    /// The first index that the client has not received.
    pub next: Index,
}

impl WatchCursor {
    /// Target size of a message.
    pub const MESSAGE_BYTES: usize = 256 << 10;

    /// The position at which a watch begins, on a node that has applied all entries up to `applied`.
    pub fn start(request: WatchRequest, applied: Index) -> Result<WatchCursor, Status> {
        check_length("the prefix", request.prefix.len(), KEY_BYTES_MAX)?;
        let next = match request.start_index {
            0 => applied + 1,
            index => index,
        };
        Ok(WatchCursor {
            prefix: request.prefix,
            next,
        })
    }

    /// Makes a message of the changes that the node has found at this position, and moves on. An error ends the watch.
    pub fn advance(
        &mut self,
        header: Option<ResponseHeader>,
        found: Result<Events, TooOld>,
    ) -> Result<WatchResponse, Status> {
        let found = found.map_err(too_old)?;
        self.next = found.up_to + 1;
        let events = found.events.into_iter().map(|event| {
            let (value, value_bytes) = event.value.map(text_or_bytes).unzip();
            Event {
                key: event.key,
                value,
                value_bytes: value_bytes.flatten(),
                index: event.index,
            }
        });
        Ok(WatchResponse {
            header,
            events: events.collect(),
            index: found.up_to,
        })
    }
}

struct Watch {
    node: Handle,
    node_id: String,
    cursor: WatchCursor,
    backlog: Arc<Backlog>,
    _permit: OwnedSemaphorePermit,
}

impl Watch {
    async fn next_message(&mut self) -> Result<WatchResponse, Status> {
        let mut applied = self.node.applied();
        let progress_at = Instant::now() + PROGRESS_INTERVAL;
        loop {
            let next = self.cursor.next;
            let has_changes = async { applied.wait_for(|applied| *applied >= next).await.is_ok() };
            if timeout_at(progress_at, has_changes).await == Ok(false) {
                return Err(failure_status(Failure::Stopping));
            }
            let message = self.more().await?;
            // Send no message if only other keys have changed.
            if !message.events.is_empty() || Instant::now() >= progress_at {
                return Ok(message);
            }
        }
    }

    /// Reads the next changes, and returns them once they may be encoded.
    async fn more(&mut self) -> Result<WatchResponse, Status> {
        loop {
            let (prefix, next) = (self.cursor.prefix.clone(), self.cursor.next);
            let events = self.node.events(prefix, next, WatchCursor::MESSAGE_BYTES).await;
            let (term, found) = events.map_err(failure_status)?;
            let contents = found.as_ref().map(Contents::of_events).unwrap_or_default();
            if !contents.is_small() && !self.backlog.has_room() {
                let Some(_hold) = self.backlog.hold(&contents) else {
                    // Too many results wait on this node, so the watch reads these changes again.
                    drop(found);
                    self.backlog.until_room().await;
                    continue;
                };
                self.backlog.until_room().await;
            }
            return self.cursor.advance(header(&self.node_id, term), found);
        }
    }
}
