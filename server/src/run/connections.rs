//! Limits the number of client connections.
//!
//! Clients can never use up the file descriptors that the log and the peers need. A connection beyond the limit is
//! closed at once.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep};
use tokio_stream::Stream;
use tonic::transport::server::{Connected, TcpConnectInfo};

use super::cork::Corked;

/// Pause after a failed `accept`, such as for lack of file descriptors, which will not be there at once.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// File descriptors reserved for the log, snapshots, peers, metrics and the runtime.
const FILES_RESERVED: u64 = 64;
/// Shortest time between two warnings about refused connections.
const WARNING_INTERVAL: Duration = Duration::from_secs(10);

/// Raises the limit of open files as far as allowed, and returns how many connections fit: `asked`, or fewer.
pub(super) fn connections_max(asked: usize) -> usize {
    let files = getrlimit(Resource::RLIMIT_NOFILE).map_or(1024, |(soft, hard)| {
        match setrlimit(Resource::RLIMIT_NOFILE, hard, hard) {
            Ok(()) => hard,
            Err(_) => soft,
        }
    });
    let fit = usize::try_from(files.saturating_sub(FILES_RESERVED)).unwrap_or(usize::MAX);
    if fit < asked {
        tracing::warn!(
            "--max-connections {asked} exceeds the {files} files that this process may open (`ulimit -n`): \
             accepting {fit}"
        );
    }
    asked.min(fit).max(1)
}

/// Accepted connections, up to `connections_max` at a time.
pub(super) fn incoming(
    listener: TcpListener,
    connections_max: usize,
) -> impl Stream<Item = io::Result<Connection>> {
    let room = Arc::new(Semaphore::new(connections_max));
    let state = (listener, room, None::<Instant>);
    futures_util::stream::unfold(state, move |(listener, room, mut warned)| async move {
        loop {
            let stream = match listener.accept().await {
                Ok((stream, _)) => stream,
                Err(error) => {
                    if warning_is_due(&mut warned) {
                        tracing::warn!("cannot accept a connection: {error}");
                    }
                    sleep(ACCEPT_PAUSE).await;
                    continue;
                }
            };
            let Ok(permit) = Arc::clone(&room).try_acquire_owned() else {
                if warning_is_due(&mut warned) {
                    tracing::warn!(
                        "closed a new connection: {connections_max} are open, the limit (--max-connections)"
                    );
                }
                continue;
            };
            let connection = stream.set_nodelay(!mutant!(P6)).map(|()| Connection::new(stream, permit));
            // The client has closed the connection already.
            let Ok(connection) = connection else { continue };
            return Some((Ok(connection), (listener, room, warned)));
        }
    })
}

fn warning_is_due(last: &mut Option<Instant>) -> bool {
    let due = last.is_none_or(|last| last.elapsed() >= WARNING_INTERVAL);
    if due {
        *last = Some(Instant::now());
    }
    due
}

/// An accepted connection. Dropping it makes room for another.
pub(super) struct Connection {
    stream: Corked<TcpStream>,
    _permit: OwnedSemaphorePermit,
}

impl Connection {
    fn new(stream: TcpStream, permit: OwnedSemaphorePermit) -> Connection {
        Connection { stream: Corked::new(stream), _permit: permit }
    }
}

impl Connected for Connection {
    type ConnectInfo = TcpConnectInfo;

    fn connect_info(&self) -> TcpConnectInfo {
        self.stream.get_ref().connect_info()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;
    use tokio_stream::StreamExt as _;

    use super::*;

    #[tokio::test]
    async fn connections_beyond_the_limit_are_closed() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut incoming = Box::pin(incoming(listener, 2));
        let mut clients = Vec::new();
        let mut taken = Vec::new();
        for _ in 0..2 {
            clients.push(TcpStream::connect(address).await.unwrap());
            taken.push(incoming.next().await.unwrap().unwrap());
        }
        let mut third = TcpStream::connect(address).await.unwrap();
        let refused = async { third.read(&mut [0; 1]).await.unwrap_or(0) };
        tokio::select! {
            _ = incoming.next() => panic!("the limit is reached"),
            bytes = refused => assert_eq!(bytes, 0),
        }
        taken.pop();
        let _fourth = TcpStream::connect(address).await.unwrap();
        assert!(incoming.next().await.unwrap().is_ok());
    }
}
