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
use crate::limits::Limits;
use crate::node::{Failure, Handle, header};
use crate::raft::Index;

/// Most concurrent watches on one node.
const WATCHERS_MAX: usize = 1024;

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
        let state = WatchState::start(request, *node.applied().borrow(), &Limits::USUAL, Instant::now())?;
        let permit = self.0.clone().try_acquire_owned().map_err(|_| {
            let text = format!("this node already serves {WATCHERS_MAX} watches; try another node");
            not_executed(Code::ResourceExhausted, &text)
        })?;
        let (prefix, from, bytes_max) = state.first_read();
        let (_, found) = node.events(prefix, from, bytes_max).await.map_err(failure_status)?;
        WatchState::check_first_read(found)?;
        let watch = Watch { node, node_id: node_id.to_owned(), state, backlog, _permit: permit };
        let messages = futures_util::stream::try_unfold(watch, |mut watch| async move {
            let message = watch.next_message().await?;
            Ok(Some((watch.backlog.track(framing::encode(&message)), watch)))
        });
        Ok(Box::pin(messages))
    }
}

fn too_old(TooOld { first }: TooOld) -> Status {
    let text = format!(
        "changes before index {first} are no longer available; read the current state and watch from there"
    );
    with_metadata(not_executed(Code::OutOfRange, &text), metadata::FIRST_INDEX, &first.to_string())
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
    pub const MESSAGE_BYTES: usize = Limits::USUAL.watch_message_bytes;

    /// The position at which a watch begins, on a node that has applied all entries up to `applied`.
    pub fn start(request: WatchRequest, applied: Index) -> Result<WatchCursor, Status> {
        check_length("the prefix", request.prefix.len(), KEY_BYTES_MAX)?;
        let next = match request.start_index {
            0 => applied + 1,
            index => index,
        };
        Ok(WatchCursor { prefix: request.prefix, next })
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
            Event { key: event.key, value, value_bytes: value_bytes.flatten(), index: event.index }
        });
        Ok(WatchResponse { header, events: events.collect(), index: found.up_to })
    }
}

/// What a watch reads, and which messages it sends when. It has no clock, so the simulator runs it too.
#[derive(Debug)]
pub struct WatchState {
    cursor: WatchCursor,
    message_bytes: usize,
    progress_interval: Duration,
    progress_at: Instant,
}

impl WatchState {
    /// A watch that begins `now`, on a node that has applied all entries up to `applied`.
    pub fn start(
        request: WatchRequest,
        applied: Index,
        limits: &Limits,
        now: Instant,
    ) -> Result<WatchState, Status> {
        Ok(WatchState {
            cursor: WatchCursor::start(request, applied)?,
            message_bytes: limits.watch_message_bytes,
            progress_interval: limits.watch_progress_interval,
            progress_at: now + limits.watch_progress_interval,
        })
    }

    /// The prefix, the index and the size of the read that shows whether the start index is still available.
    pub fn first_read(&self) -> (String, Index, usize) {
        (String::new(), self.cursor.next, 0)
    }

    /// Refuses the watch if it is not.
    pub fn check_first_read(found: Result<Events, TooOld>) -> Result<(), Status> {
        found.map(drop).map_err(too_old)
    }

    /// The next read is due once the node has applied this index, or at this time.
    pub fn due(&self) -> (Index, Instant) {
        (self.cursor.next, self.progress_at)
    }

    /// The prefix, the index and the size of that read.
    pub fn next_read(&self) -> (String, Index, usize) {
        (self.cursor.prefix.clone(), self.cursor.next, self.message_bytes)
    }

    /// The message for what the read has found. There is none if only other keys have changed, unless a report of the position is due. An
    /// error ends the watch.
    pub fn message(
        &mut self,
        header: Option<ResponseHeader>,
        found: Result<Events, TooOld>,
        now: Instant,
    ) -> Result<Option<WatchResponse>, Status> {
        let message = self.cursor.advance(header, found)?;
        if message.events.is_empty() && now < self.progress_at {
            return Ok(None);
        }
        self.progress_at = now + self.progress_interval;
        Ok(Some(message))
    }
}

struct Watch {
    node: Handle,
    node_id: String,
    state: WatchState,
    backlog: Arc<Backlog>,
    _permit: OwnedSemaphorePermit,
}

impl Watch {
    async fn next_message(&mut self) -> Result<WatchResponse, Status> {
        let mut applied = self.node.applied();
        loop {
            let (next, progress_at) = self.state.due();
            let has_changes = async { applied.wait_for(|applied| *applied >= next).await.is_ok() };
            if timeout_at(progress_at, has_changes).await == Ok(false) {
                return Err(failure_status(Failure::Stopping));
            }
            if let Some(message) = self.more().await? {
                return Ok(message);
            }
        }
    }

    /// Reads the next changes, and returns them once they may be encoded.
    async fn more(&mut self) -> Result<Option<WatchResponse>, Status> {
        loop {
            let (prefix, from, bytes_max) = self.state.next_read();
            let events = self.node.events(prefix, from, bytes_max).await;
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
            return self.state.message(header(&self.node_id, term), found, Instant::now());
        }
    }
}
