//! Limits what a connection reads in one poll of its task.
//!
//! The HTTP/2 library reads all that has arrived before it hands out the first call. After a pause of the process, that can be
//! megabytes of calls that their clients have reset since, and the library closes a connection with too many of those.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// No further read begins in a poll that has read this much.
pub(super) const BYTES_PER_POLL: usize = 256 << 10;

/// The bytes that a connection has read in the current poll.
#[derive(Clone, Default)]
pub(super) struct ReadQuota(Arc<AtomicUsize>);

impl ReadQuota {
    /// Call this at the start of each poll.
    pub(super) fn renew(&self) {
        self.0.store(0, Relaxed);
    }

    pub(super) fn limit<S>(&self, stream: S) -> Limited<S> {
        Limited { stream, read: self.clone() }
    }
}

/// A stream that yields to other tasks when its quota is used up.
pub(super) struct Limited<S> {
    stream: S,
    read: ReadQuota,
}

impl<S: AsyncRead + Unpin> AsyncRead for Limited<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.read.0.load(Relaxed) >= BYTES_PER_POLL {
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        let before = buf.filled().len();
        ready!(Pin::new(&mut self.stream).poll_read(cx, buf))?;
        self.read.0.fetch_add(buf.filled().len() - before, Relaxed);
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Limited<S> {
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
