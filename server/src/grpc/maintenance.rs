//! `raft.MaintenanceService`: backups.
//!
//! A backup streams a snapshot. The node writes that in the background as usual, and the file is read in chunks, no
//! faster than the receiver and the node's rate limit allow. So a backup keeps no copy of the state in memory and
//! delays no request. If the disk cannot take a snapshot, the same bytes are made from a frozen copy of the state.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ctl::causes::causes;
use proto::raft::maintenance_service_server::MaintenanceService;
use proto::raft::{BackupChunk, BackupHead, BackupRequest, Consistency};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Code, Request, Response, Status};

use super::admin::AdminAccess;
use super::admin_calls::unexpected;
use super::deadline;
use super::refusal::{failure_status, not_executed};
use crate::node::{Admin, AdminDone, Failure, FrozenState, Handle, Query, header};
use crate::raft::{Index, Position, Term};
use crate::snapshot::{self, SnapshotDir, SnapshotFile};

/// Most concurrent backups. Each may keep a file on disk that a newer snapshot has replaced.
const BACKUPS_MAX: usize = 4;
/// Bytes that are read and sent at once.
const CHUNK_BYTES: usize = 256 << 10;
/// A backup ends if its receiver reads nothing for this long.
const READ_TIMEOUT: Duration = Duration::from_secs(60);

type Chunks = mpsc::Sender<Result<BackupChunk, Status>>;

/// `raft.MaintenanceService`, served by one node.
pub(crate) struct MaintenanceHandler {
    source: Source,
    access: AdminAccess,
    backups: Arc<Semaphore>,
}

/// The source of backups.
#[derive(Clone)]
struct Source {
    node: Handle,
    node_id: Arc<str>,
    snapshots: SnapshotDir,
    /// Bytes per second; 0 means unlimited.
    rate: u64,
}

impl MaintenanceHandler {
    pub(crate) fn new(
        node: Handle,
        node_id: &str,
        access: AdminAccess,
        snapshots: SnapshotDir,
        rate: u64,
    ) -> MaintenanceHandler {
        let source = Source { node, node_id: node_id.into(), snapshots, rate };
        MaintenanceHandler { source, access, backups: Arc::new(Semaphore::new(BACKUPS_MAX)) }
    }
}

#[tonic::async_trait]
impl MaintenanceService for MaintenanceHandler {
    type BackupStream = ReceiverStream<Result<BackupChunk, Status>>;

    async fn backup(&self, request: Request<BackupRequest>) -> Result<Response<Self::BackupStream>, Status> {
        self.access.check(&request)?;
        let permit = self.backups.clone().try_acquire_owned().map_err(|_| {
            let text = format!("this node already sends {BACKUPS_MAX} backups; try another node, or later");
            not_executed(Code::ResourceExhausted, &text)
        })?;
        let deadline = deadline::of(&request);
        // Once a linearizable read of any key has returned, everything acknowledged before it is applied here.
        let read = Query::Key(String::new());
        let found = self.source.node.read(read, Consistency::Linearizable, deadline);
        let found = found.await.map_err(failure_status)?;
        let (chunks, stream) = mpsc::channel(1);
        let backup = self.source.clone().run(found.term, found.value.applied, chunks, permit);
        tokio::spawn(backup);
        Ok(Response::new(ReceiverStream::new(stream)))
    }
}

impl Source {
    /// Sends a backup with at least the state at `index`, until the receiver disconnects or the node stops.
    async fn run(self, term: Term, index: Index, chunks: Chunks, _permit: OwnedSemaphorePermit) {
        let sent = tokio::select! {
            sent = self.send(term, index, &chunks) => sent,
            () = self.node.stopped() => Err(failure_status(Failure::Stopping)),
            () = chunks.closed() => return,
        };
        if let Err(status) = sent {
            tracing::warn!("backup failed: {}", status.message());
            let _ = timeout(READ_TIMEOUT, chunks.send(Err(status))).await;
        }
    }

    async fn send(&self, term: Term, index: Index, chunks: &Chunks) -> Result<(), Status> {
        let (mut content, last, total_bytes) = self.content(index).await?;
        tracing::info!(index = last.index, bytes = total_bytes, "sending a backup");
        let mut head = Some(BackupHead {
            header: header(&self.node_id, term),
            last_index: last.index,
            last_term: last.term,
            total_bytes,
        });
        let (mut at, mut next_at) = (0, Instant::now());
        while at < total_bytes {
            sleep_until(next_at).await;
            let data = content.read(at).await?;
            at += data.len() as u64;
            if let Some(pause) = pause(data.len(), self.rate) {
                next_at = next_at.max(Instant::now()) + pause;
            }
            let head = head.take();
            let taken = timeout(READ_TIMEOUT, chunks.send(Ok(BackupChunk { head, data }))).await;
            if taken.is_err() {
                let text = format!("backup aborted: the receiver read nothing for {READ_TIMEOUT:?}");
                return Err(not_executed(Code::DeadlineExceeded, &text));
            }
        }
        Ok(())
    }

    /// The content of a backup with at least the state at `index`, its last entry and its length.
    async fn content(&self, index: Index) -> Result<(Content, Position, u64), Status> {
        let mut why = self.node.status(None).await.map_err(failure_status)?.unfit;
        if why.is_empty() {
            match self.snapshot(index).await {
                Ok(file) => {
                    let (last, bytes) = (file.last, file.bytes);
                    return Ok((Content::File(Arc::new(file)), last, bytes));
                }
                Err(status) => why = status.message().to_owned(),
            }
        }
        let frozen = self.node.frozen_state().await.map_err(failure_status)?;
        tracing::info!("a backup is sent from memory, because {why}");
        // The length comes first in the stream, so the state is encoded twice.
        let measured = spawn_blocking(move || {
            let Ok((_, bytes)) = snapshot::encode(&frozen.state, &frozen.meta, |_| Ok::<_, Infallible>(()));
            (frozen, bytes)
        });
        let (frozen, bytes) = measured.await.map_err(|panic| Status::internal(panic.to_string()))?;
        let last = frozen.meta.last;
        Ok((Content::Encoded(encode(frozen)), last, bytes))
    }

    /// A snapshot with at least the state at `index`.
    async fn snapshot(&self, index: Index) -> Result<SnapshotFile, Status> {
        loop {
            match self.node.admin(Admin::Snapshot, None).await.map_err(failure_status)? {
                // That snapshot was started before this backup; take another one.
                AdminDone::Snapshot { last, .. } if last.index < index => {}
                AdminDone::Snapshot { .. } => break,
                other => return Err(unexpected(&other)),
            }
        }
        let snapshots = self.snapshots.clone();
        let opened = spawn_blocking(move || snapshots.open_newest()).await;
        match opened.map_err(|panic| Status::internal(panic.to_string()))? {
            Ok(Some(snapshot)) => Ok(snapshot),
            Ok(None) => Err(unreadable("it is missing, although it was just written")),
            Err(error) => Err(unreadable(&format!("{error}{}", causes(&error)))),
        }
    }
}

/// The bytes of a backup.
enum Content {
    File(Arc<SnapshotFile>),
    Encoded(mpsc::Receiver<Bytes>),
}

impl Content {
    /// The next chunk, which begins at `at`.
    async fn read(&mut self, at: u64) -> Result<Bytes, Status> {
        match self {
            Content::File(snapshot) => read(snapshot, at).await,
            Content::Encoded(chunks) => {
                let ended = || Status::internal("the encoding of the state ended early");
                chunks.recv().await.ok_or_else(ended)
            }
        }
    }
}

/// Encodes a state as fast as its chunks are taken, until the receiver is dropped.
fn encode(frozen: Arc<FrozenState>) -> mpsc::Receiver<Bytes> {
    let (chunks, taken) = mpsc::channel(1);
    spawn_blocking(move || {
        snapshot::encode(&frozen.state, &frozen.meta, |piece| {
            let mut parts = piece.chunks(CHUNK_BYTES).map(Bytes::copy_from_slice);
            parts.try_for_each(|part| chunks.blocking_send(part))
        })
    });
    taken
}

/// Reads a chunk of a file.
async fn read(snapshot: &Arc<SnapshotFile>, at: u64) -> Result<Bytes, Status> {
    let snapshot = Arc::clone(snapshot);
    let read = spawn_blocking(move || snapshot.read(at, CHUNK_BYTES)).await;
    match read.map_err(std::io::Error::other).flatten() {
        Ok(data) if !data.is_empty() => Ok(data),
        Ok(_) => Err(unreadable("the file is truncated")),
        Err(error) => Err(unreadable(&error.to_string())),
    }
}

fn unreadable(why: &str) -> Status {
    let text = format!("this node cannot read its newest snapshot: {why}; try another node");
    not_executed(Code::Unavailable, &text)
}

/// The time that `bytes` take at the given rate; `None` without a limit.
fn pause(bytes: usize, rate: u64) -> Option<Duration> {
    (rate > 0).then(|| Duration::from_secs_f64(bytes as f64 / rate as f64))
}
