//! Receives snapshots from other nodes: one at a time, in acknowledged chunks, and only while the sender is the leader.
//! A snapshot of a later leader replaces the transfer of an earlier one at once, even if that has stalled.

use std::sync::Arc;
use std::time::Duration;

use proto::peer::{SnapshotFrame, SnapshotOffer, SnapshotProgress, snapshot_frame::Kind};
use tokio::sync::{Mutex, OwnedMutexGuard, mpsc, oneshot, watch};
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tonic::{Status, Streaming};

use super::LinkEvent;
use super::convert::NUMBER_MAX;
use crate::raft::{Index, NodeId, Position, Term};
use crate::snapshot::{Incoming, IncomingError, SnapshotDir};

/// A transfer fails if the next chunk takes longer.
const CHUNK_TIMEOUT: Duration = Duration::from_secs(15);
/// Time for an earlier transfer to finish writing its current chunk.
const PREVIOUS_CHUNK_TIMEOUT: Duration = Duration::from_secs(5);
/// Size limit of a snapshot.
const SNAPSHOT_BYTES_MAX: u64 = 64 << 30;

/// Receives snapshots.
pub(super) struct SnapshotReceiver {
    dir: SnapshotDir,
    events: mpsc::Sender<LinkEvent>,
    /// Locked by the current transfer.
    transfer_lock: Arc<Mutex<()>>,
    /// The latest term of a leader whose offer was accepted.
    newest: watch::Sender<Term>,
}

impl SnapshotReceiver {
    pub(super) fn new(dir: SnapshotDir, events: mpsc::Sender<LinkEvent>) -> SnapshotReceiver {
        SnapshotReceiver { dir, events, transfer_lock: Arc::default(), newest: watch::Sender::new(0) }
    }

    /// Starts receiving the offered snapshot. Returns the progress reports for the peer.
    pub(super) async fn begin(
        &self,
        peer: NodeId,
        offer: SnapshotOffer,
        frames: Streaming<SnapshotFrame>,
    ) -> Result<mpsc::Receiver<Result<SnapshotProgress, Status>>, Status> {
        let last = Position { term: offer.last_term, index: offer.last_index };
        let valid = offer.term.max(last.term).max(last.index) <= NUMBER_MAX && last.term <= offer.term;
        if !valid || last.index == 0 || offer.total_bytes > SNAPSHOT_BYTES_MAX {
            return Err(Status::invalid_argument("invalid snapshot offer: term, index or size out of range"));
        }
        let transfer = Transfer {
            peer,
            term: offer.term,
            last,
            events: self.events.clone(),
            newest: self.newest.subscribe(),
        };
        // Only the current leader may replace another transfer.
        transfer.check_sender().await?;
        self.newest.send_if_modified(|newest| {
            let is_later = transfer.term > *newest;
            *newest = transfer.term.max(*newest);
            is_later
        });
        let guard = timeout(PREVIOUS_CHUNK_TIMEOUT, self.transfer_lock.clone().lock_owned()).await;
        let guard =
            guard.map_err(|_| Status::unavailable("another snapshot is being received; try again later"))?;
        let (progress, progress_reports) = mpsc::channel(4);
        tokio::spawn(transfer.run(self.dir.clone(), offer, frames, progress, guard));
        Ok(progress_reports)
    }
}

/// An incoming snapshot.
struct Transfer {
    peer: NodeId,
    term: Term,
    last: Position,
    events: mpsc::Sender<LinkEvent>,
    newest: watch::Receiver<Term>,
}

type Progress = mpsc::Sender<Result<SnapshotProgress, Status>>;

impl Transfer {
    /// Receives and installs the snapshot, or reports an error to the sender.
    async fn run(
        self,
        dir: SnapshotDir,
        offer: SnapshotOffer,
        frames: Streaming<SnapshotFrame>,
        progress: Progress,
        guard: OwnedMutexGuard<()>,
    ) {
        let received = self.receive(&dir, &offer, frames, &progress).await;
        // The next transfer may start, even if this sender does not read the error.
        drop(guard);
        if let Err(status) = received {
            tracing::warn!(peer = %self.peer, term = self.term, "receiving a snapshot failed: {}", status.message());
            let _ = progress.send(Err(status)).await;
        }
    }

    async fn receive(
        &self,
        dir: &SnapshotDir,
        offer: &SnapshotOffer,
        mut frames: Streaming<SnapshotFrame>,
        progress: &Progress,
    ) -> Result<(), Status> {
        let (dir, last) = (dir.clone(), self.last);
        let (id, total) = (offer.snapshot_id, offer.total_bytes);
        let mut incoming =
            blocking(move || Incoming::begin(&dir, last, id, total).map_err(IncomingError::from)).await?;
        loop {
            self.check_sender().await?;
            self.report(progress, incoming.offset(), false).await?;
            if incoming.offset() == total {
                break;
            }
            // Cancelled only here, between two chunks, so that no thread writes for a transfer that has ended.
            let frame = tokio::select! {
                frame = timeout(CHUNK_TIMEOUT, frames.message()) => frame,
                replaced = self.replaced() => return Err(replaced),
            };
            let frame = frame.map_err(|_| Status::deadline_exceeded("the next chunk timed out"))??;
            let Some(Kind::Data(data)) = frame.and_then(|frame| frame.kind) else {
                return Err(Status::invalid_argument("the snapshot is incomplete"));
            };
            incoming = blocking(move || {
                incoming.write(data.offset, &data.bytes, data.crc)?;
                Ok(incoming)
            })
            .await?;
        }
        let (loaded, incoming) = blocking(move || Ok((incoming.load()?, incoming))).await?;
        let (peer, term, store) = (self.peer, self.term, Box::new(loaded.store));
        let store =
            self.ask_node(|admitted| LinkEvent::SnapshotLoaded { peer, last, store, admitted }).await?;
        let stored = blocking(move || incoming.put_in_place(loaded.meta)).await?;
        self.ask_node(|taken| LinkEvent::SnapshotReceived {
            peer,
            term,
            stored: Box::new(stored),
            store,
            taken,
        })
        .await?;
        self.report(progress, total, true).await
    }

    /// Asks the node whether the sender is still its leader, and resets its election timer.
    async fn check_sender(&self) -> Result<(), Status> {
        let (peer, term, last) = (self.peer, self.term, self.last);
        self.ask_node(|wanted| LinkEvent::SnapshotOffered { peer, term, last, wanted }).await
    }

    /// Completes when a later leader has started to send a snapshot.
    async fn replaced(&self) -> Status {
        let mut newest = self.newest.clone();
        match newest.wait_for(|newest| *newest > self.term).await {
            Ok(newest) => Status::aborted(format!(
                "replaced by the snapshot of the leader of term {}; this one is from term {}",
                *newest, self.term
            )),
            Err(_) => stopping(),
        }
    }

    async fn report(&self, progress: &Progress, offset: Index, done: bool) -> Result<(), Status> {
        let sent = tokio::select! {
            sent = progress.send(Ok(SnapshotProgress { offset, done })) => sent,
            replaced = self.replaced() => return Err(replaced),
        };
        sent.map_err(|_| Status::cancelled("the sender has disconnected"))
    }

    async fn ask_node<T>(
        &self,
        event: impl FnOnce(oneshot::Sender<Result<T, Status>>) -> LinkEvent,
    ) -> Result<T, Status> {
        let (reply, answer) = oneshot::channel();
        self.events.send(event(reply)).await.map_err(|_| stopping())?;
        answer.await.unwrap_or_else(|_| Err(stopping()))
    }
}

fn stopping() -> Status {
    Status::unavailable("this node is stopping")
}

/// Runs file operations on a blocking thread.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, IncomingError> + Send + 'static,
) -> Result<T, Status> {
    let done = spawn_blocking(work).await.map_err(|error| Status::internal(error.to_string()))?;
    done.map_err(|error| {
        let text = format!("{error}{}", ctl::causes::causes(&error));
        match error {
            IncomingError::Store(_) => Status::internal(text),
            _ => Status::data_loss(text),
        }
    })
}

#[cfg(test)]
mod tests;
