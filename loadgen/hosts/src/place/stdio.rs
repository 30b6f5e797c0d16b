//! The agent's end of its connection: its standard input and output.

use std::convert::Infallible;
use std::fs::File;
use std::io::{self, IoSlice, IsTerminal, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use tokio::io::unix::AsyncFd;
use tokio::io::{AsyncRead, AsyncWrite, Join, ReadBuf, join};
use tokio::sync::oneshot;
use tokio::time::timeout;
use tonic::transport::server::Connected;

use super::connection::{KEEP_ALIVE_INTERVAL, KEEP_ALIVE_TIMEOUT};

/// The other side replies to pings, so it is never silent for so long.
const SILENCE_MAX: Duration = KEEP_ALIVE_INTERVAL.saturating_add(KEEP_ALIVE_TIMEOUT);

/// Standard input and output, which have to be pipes or sockets.
pub fn open() -> io::Result<Join<Pipe, Pipe>> {
    if io::stdin().is_terminal() || io::stdout().is_terminal() {
        return Err(io::Error::other("they are a terminal"));
    }
    Ok(join(Pipe::new(io::stdin().as_fd())?, Pipe::new(io::stdout().as_fd())?))
}

/// One end of a pipe or socket, used without blocking: a blocked read would keep this process from exiting.
pub struct Pipe(AsyncFd<File>);

impl Pipe {
    fn new(end: BorrowedFd<'_>) -> io::Result<Pipe> {
        let end = File::from(end.try_clone_to_owned()?);
        fcntl(&end, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        #[allow(deprecated, reason = "the replacement needs unsafe code, and a `File` keeps its descriptor")]
        let end = AsyncFd::new(end)?;
        Ok(Pipe(end))
    }

    fn poll_write_with(
        &self,
        context: &mut Context<'_>,
        write: impl Fn(&File) -> io::Result<usize>,
    ) -> Poll<io::Result<usize>> {
        loop {
            let mut writable = ready!(self.0.poll_write_ready(context))?;
            // An error means that the pipe was not writable after all.
            if let Ok(written) = writable.try_io(|pipe| write(pipe.get_ref())) {
                return Poll::Ready(written);
            }
        }
    }
}

impl AsyncRead for Pipe {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        loop {
            let mut readable = ready!(self.0.poll_read_ready(context))?;
            let free = buffer.initialize_unfilled();
            // An error means that the pipe was not readable after all.
            if let Ok(count) = readable.try_io(|pipe| pipe.get_ref().read(free)) {
                buffer.advance(count?);
                return Poll::Ready(Ok(()));
            }
        }
    }
}

impl AsyncWrite for Pipe {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_with(context, |mut pipe| pipe.write(data))
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.poll_write_with(context, |mut pipe| pipe.write_vectored(data))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// A connection whose [`End`] can be awaited.
pub struct Connection<T> {
    stream: T,
    was_heard: Arc<AtomicBool>,
    /// Dropped when the other side closes the connection.
    open: Option<oneshot::Sender<Infallible>>,
}

impl<T> Connection<T> {
    /// Wraps a stream, such as the result of [`open`].
    pub fn new(stream: T) -> (Connection<T>, End) {
        let (open, closed) = oneshot::channel();
        let was_heard = Arc::new(AtomicBool::new(true));
        let end = End { closed, was_heard: Arc::clone(&was_heard) };
        let connection = Connection { stream, was_heard, open: Some(open) };
        (connection, end)
    }
}

/// Signals that a connection is closed or lost.
pub struct End {
    closed: oneshot::Receiver<Infallible>,
    was_heard: Arc<AtomicBool>,
}

impl End {
    /// Waits until the connection is closed or lost. The server also closes it if a ping has no reply, but
    /// not while it waits for a full pipe.
    pub async fn reached(mut self) {
        while timeout(SILENCE_MAX, &mut self.closed).await.is_err()
            && self.was_heard.swap(false, Ordering::Relaxed)
        {}
    }
}

impl<T> Connected for Connection<T> {
    type ConnectInfo = ();

    fn connect_info(&self) -> Self::ConnectInfo {}
}

impl<T: AsyncRead + Unpin> AsyncRead for Connection<T> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let free = buffer.remaining();
        ready!(Pin::new(&mut self.stream).poll_read(context, buffer))?;
        if buffer.remaining() < free {
            self.was_heard.store(true, Ordering::Relaxed);
        } else if free > 0 {
            self.open = None;
        }
        Poll::Ready(Ok(()))
    }
}

impl<T: AsyncWrite + Unpin> AsyncWrite for Connection<T> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, data)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        data: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, data)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
    use tokio::time::{Instant, sleep};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_connection_ends_when_it_is_closed() {
        let (mut here, there) = duplex(1);
        let (mut connection, end) = Connection::new(there);
        here.write_all(b"1").await.unwrap();
        drop(here);
        let started = Instant::now();
        assert_eq!(connection.read(&mut [0; 2]).await.unwrap(), 1);
        assert_eq!(connection.read(&mut [0; 2]).await.unwrap(), 0);
        end.reached().await;

        let (connection, end) = Connection::new(duplex(1).0);
        drop(connection);
        end.reached().await;
        assert_eq!(started.elapsed(), Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn a_silent_connection_is_lost() {
        let (mut here, there) = duplex(1);
        let (mut connection, end) = Connection::new(there);
        let talk = async {
            for _ in 0..20 {
                sleep(KEEP_ALIVE_INTERVAL).await;
                here.write_all(b"1").await.unwrap();
                connection.read_u8().await.unwrap();
            }
            std::future::pending::<()>().await;
        };
        let started = Instant::now();
        tokio::select! {
            () = talk => {}
            () = end.reached() => {}
        }
        assert!(started.elapsed() > 20 * KEEP_ALIVE_INTERVAL);
    }
}
