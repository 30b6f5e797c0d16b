//! A TCP connection inside a `Tunnel` call.
//!
//! A stream of gRPC does not tell how a connection ended: for the server, a cancelled call ends like a
//! finished one. So the messages tell it, in both directions alike:
//!
//! * An empty segment closes the direction in which it is sent. The other one stays open.
//! * If a stream ends before both directions are closed, the connection was reset.

use std::io;

use bytes::BytesMut;
use proto::chaos::Segment;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{mpsc, oneshot};
use tonic::Streaming;

/// Segments of a connection that may wait to be sent.
pub(crate) const SEGMENTS_QUEUED_MAX: usize = 4;
/// The most data in a segment.
const SEGMENT_BYTES_MAX: usize = 64 << 10;
/// The least free memory with which a read is worth its call.
const READ_BYTES_MIN: usize = 4 << 10;

/// Carries the data of a socket over a call until both directions are closed, or the connection is reset on
/// one side, which resets it on the other. Both ends of the call use this: `outgoing` leads into their own
/// stream, `incoming` is that of the other end.
pub(crate) async fn carry(
    mut socket: TcpStream,
    outgoing: mpsc::Sender<Segment>,
    mut incoming: Streaming<Segment>,
) {
    // If this fails, the socket is closed, and reading fails as well.
    let _ = socket.set_nodelay(true);
    match exchange(&mut socket, &outgoing, &mut incoming).await {
        Ok(()) => {
            drop((socket, outgoing));
            // Dropping the stream before its end would cancel the call, and discard what is not sent yet.
            while let Ok(Some(_)) = incoming.message().await {}
        }
        Err(error) => {
            tracing::debug!(%error, "a forwarded connection was reset");
            // Makes closing the connection reset it.
            let _ = socket.set_zero_linger();
        }
    }
}

async fn exchange(
    socket: &mut TcpStream,
    outgoing: &mpsc::Sender<Segment>,
    incoming: &mut Streaming<Segment>,
) -> io::Result<()> {
    let (reader, writer) = socket.split();
    let (done, all_sent) = oneshot::channel();
    tokio::try_join!(send(reader, outgoing, done), receive(writer, incoming, all_sent))?;
    Ok(())
}

/// Sends what the socket receives. `done` is dropped after the closing segment.
async fn send(
    mut reader: ReadHalf<'_>,
    outgoing: &mpsc::Sender<Segment>,
    done: oneshot::Sender<()>,
) -> io::Result<()> {
    let mut buffer = BytesMut::new();
    loop {
        if buffer.capacity() < READ_BYTES_MIN {
            buffer.reserve(SEGMENT_BYTES_MAX);
        }
        let count = reader.read_buf(&mut buffer).await?;
        let segment = Segment {
            data: buffer.split().freeze(),
            ..Segment::default()
        };
        outgoing.send(segment).await.map_err(|_| reset())?;
        if count == 0 {
            drop(done);
            return Ok(());
        }
    }
}

/// Writes what arrives to the socket. Returns only after everything was sent, because the connection may be
/// reset until then.
async fn receive(
    mut writer: WriteHalf<'_>,
    incoming: &mut Streaming<Segment>,
    all_sent: oneshot::Receiver<()>,
) -> io::Result<()> {
    loop {
        match incoming.message().await {
            Ok(Some(segment)) if segment.data.is_empty() => break,
            Ok(Some(segment)) => writer.write_all(&segment.data).await?,
            Ok(None) | Err(_) => return Err(reset()),
        }
    }
    writer.shutdown().await?;
    tokio::select! {
        // The other end finishes its stream as soon as it has received everything.
        biased;
        _ = all_sent => Ok(()),
        _ = incoming.message() => Err(reset()),
    }
}

fn reset() -> io::Error {
    io::ErrorKind::ConnectionReset.into()
}
