//! Sends snapshots to other nodes, with little effect on heartbeats and log entries: on a separate connection, in
//! acknowledged chunks, with a limited window and rate.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use proto::peer::peer_service_client::PeerServiceClient;
use proto::peer::{
    SnapshotData, SnapshotFrame, SnapshotOffer, SnapshotProgress, StreamClass, snapshot_frame::Kind,
};
use tokio::sync::mpsc;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep_until, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Status, Streaming};

use super::LinkEvent;
use super::dial::hello;
use super::members::Members;
use crate::raft::{NodeId, Term};
use crate::snapshot::Reader;
use crate::tls;

/// Size of a chunk, and limit of unacknowledged bytes.
const CHUNK_BYTES: usize = 256 << 10;
const WINDOW_BYTES: u64 = 1 << 20;
/// A transfer fails if the receiver is silent for this long. Its final check of a large snapshot takes a while.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);

/// Why a snapshot did not reach a peer.
#[derive(Debug, thiserror::Error)]
enum SendError {
    #[error("its address is not known")]
    NoAddress,
    #[error("cannot connect")]
    Connect(#[from] tonic::transport::Error),
    #[error("{}", .0.message())]
    Refused(#[from] Status),
    #[error("cannot read the snapshot")]
    Read(#[from] std::io::Error),
    #[error("no response for {RESPONSE_TIMEOUT:?}")]
    Timeout,
    #[error("the stream ended early")]
    Ended,
}

/// Sends a snapshot to a peer as the leader of `term`, with at most `rate` bytes per second (0: unlimited), and reports
/// the result to the node. Dropping the future cancels the transfer on both sides.
pub(crate) async fn send_snapshot(
    peer: NodeId,
    term: Term,
    reader: Reader,
    rate: u64,
    members: Arc<Members>,
    events: mpsc::Sender<LinkEvent>,
) {
    let index = reader.stored.meta.last.index;
    let name = members.name_and_address(peer).0;
    tracing::info!(peer = name, index, bytes = reader.stored.bytes, "sending a snapshot");
    let last = match send(peer, term, Arc::new(reader), rate, &members).await {
        Ok(()) => Some(index),
        Err(error) => {
            tracing::warn!(
                peer = name,
                index,
                "the snapshot was not sent: {error}{}",
                ctl::causes::causes(&error)
            );
            None
        }
    };
    let _ = events.send(LinkEvent::SnapshotSent { peer, term, last }).await;
}

async fn send(
    peer: NodeId,
    term: Term,
    reader: Arc<Reader>,
    rate: u64,
    members: &Members,
) -> Result<(), SendError> {
    let address = members.address_of(peer).ok_or(SendError::NoAddress)?;
    let channel = tls::endpoint(&address, members.tls.as_ref())?
        .connect_timeout(Duration::from_secs(2))
        .tcp_nodelay(true)
        .http2_keep_alive_interval(Duration::from_secs(5))
        .keep_alive_timeout(Duration::from_secs(10))
        .connect()
        .await?;
    let stored = &reader.stored;
    let total = stored.bytes;
    let offer = SnapshotOffer {
        hello: Some(hello(members, Some(members.name_and_address(peer).0), StreamClass::Append)),
        term,
        last_term: stored.meta.last.term,
        last_index: stored.meta.last.index,
        snapshot_id: stored.id,
        total_bytes: total,
    };
    let (frames, queue) = mpsc::channel(1);
    let first = SnapshotFrame { kind: Some(Kind::Offer(offer)) };
    frames.send(first).await.map_err(|_| SendError::Ended)?;
    let request = members.authorised(Request::new(ReceiverStream::new(queue)));
    let responses = PeerServiceClient::new(channel).send_snapshot(request).await?;
    let mut responses = responses.into_inner();
    let mut progress = next(&mut responses).await?;
    let (mut sent, mut next_at) = (progress.offset, Instant::now());
    while !progress.done {
        if sent < total && sent - progress.offset.min(sent) < WINDOW_BYTES {
            sleep_until(next_at).await;
            let bytes = read(&reader, sent).await?;
            if let Some(seconds) =
                (bytes.len() as f64 / rate as f64).is_finite().then_some(bytes.len() as f64 / rate as f64)
            {
                next_at = next_at.max(Instant::now()) + Duration::from_secs_f64(seconds);
            }
            let data = SnapshotData { offset: sent, crc: crc32c::crc32c(&bytes), bytes: bytes.clone() };
            let frame = SnapshotFrame { kind: Some(Kind::Data(data)) };
            frames.send(frame).await.map_err(|_| SendError::Ended)?;
            sent += bytes.len() as u64;
        } else {
            progress = next(&mut responses).await?;
        }
    }
    Ok(())
}

async fn next(responses: &mut Streaming<SnapshotProgress>) -> Result<SnapshotProgress, SendError> {
    let answer = timeout(RESPONSE_TIMEOUT, responses.message()).await.map_err(|_| SendError::Timeout)?;
    answer?.ok_or(SendError::Ended)
}

async fn read(reader: &Arc<Reader>, at: u64) -> Result<Bytes, SendError> {
    let reader = Arc::clone(reader);
    let read = spawn_blocking(move || reader.read(at, CHUNK_BYTES)).await;
    let bytes = read.map_err(std::io::Error::other)??;
    if bytes.is_empty() { Err(SendError::Read(std::io::ErrorKind::UnexpectedEof.into())) } else { Ok(bytes) }
}
