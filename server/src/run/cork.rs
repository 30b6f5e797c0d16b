//! Batches small writes to a connection into few system calls.
//!
//! The HTTP/2 library passes every frame of 256 bytes or more to the system by itself, so a node with 100 responses
//! ready would make 100 system calls. Here a flush only schedules the write: the task is woken again behind all other
//! ready tasks, and then writes everything at once. On an idle node that happens immediately. Above [`FLUSH_BYTES`] a
//! flush writes at once, so that the client can work on while the node produces the rest.
//!
//! Guarantees: bytes leave in order, and before the task that wrote them sleeps; the buffer is bounded; no timer delays
//! a write. Requires that one task both reads and writes, and that it reads whenever it is woken, as HTTP/2 connections
//! do.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A flush writes at once from this size on. Less costs more system calls, more lets the client idle.
const FLUSH_BYTES: usize = 4 << 10;
/// Limit of the buffer. Further writes wait for the system.
const BUFFER_BYTES_MAX: usize = 64 << 10;
/// Writes of this size bypass the buffer.
const LARGE_BYTES: usize = 16 << 10;

/// A stream that buffers its writes.
pub(super) struct Corked<S> {
    stream: S,
    buffer: Vec<u8>,
    /// Bytes at the start of the buffer that are written already.
    written: usize,
    /// Whether the task has been woken to write the buffer.
    woken: bool,
}

impl<S> Corked<S> {
    pub(super) fn new(stream: S) -> Corked<S> {
        Corked { stream, buffer: Vec::new(), written: 0, woken: false }
    }

    pub(super) fn get_ref(&self) -> &S {
        &self.stream
    }
}

impl<S: AsyncWrite + Unpin> Corked<S> {
    /// Writes out the buffer.
    fn poll_drain(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        while self.written < self.buffer.len() {
            let rest = &self.buffer[self.written..];
            match ready!(Pin::new(&mut self.stream).poll_write(cx, rest))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                bytes => self.written += bytes,
            }
        }
        self.written = 0;
        self.buffer.clear();
        Poll::Ready(Ok(()))
    }

    /// Makes room for another write.
    fn poll_room(&mut self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.buffer.len() < BUFFER_BYTES_MAX { Poll::Ready(Ok(())) } else { self.poll_drain(cx) }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Corked<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.poll_drain(cx) {
            Poll::Ready(Err(error)) => return Poll::Ready(Err(error)),
            // While the socket is full, the system wakes the task when there is room. Waking it here as well would
            // spin.
            drained => self.woken = drained.is_pending(),
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Corked<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.as_mut().poll_write_vectored(cx, &[io::IoSlice::new(buf)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let bytes: usize = bufs.iter().map(|buf| buf.len()).sum();
        if bytes >= LARGE_BYTES {
            ready!(self.poll_drain(cx))?;
            return Pin::new(&mut self.stream).poll_write_vectored(cx, bufs);
        }
        ready!(self.poll_room(cx))?;
        bufs.iter().for_each(|buf| self.buffer.extend_from_slice(buf));
        Poll::Ready(Ok(bytes))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        if self.buffer.is_empty() {
            return Pin::new(&mut self.stream).poll_flush(cx);
        }
        if self.buffer.len() >= FLUSH_BYTES {
            return self.poll_drain(cx);
        }
        if !std::mem::replace(&mut self.woken, true) {
            cx.waker().wake_by_ref();
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_drain(cx))?;
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Wake, Waker};

    use proptest::prelude::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream, duplex};

    use super::*;

    /// Counts wake-ups of a task.
    #[derive(Default)]
    struct Count(AtomicUsize);

    impl Wake for Count {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Counts writes to the underlying stream.
    struct Counted {
        stream: DuplexStream,
        writes: usize,
    }

    impl AsyncRead for Counted {
        fn poll_read(
            mut self: Pin<&mut Self>,
            cx: &mut Context<'_>,
            buf: &mut ReadBuf<'_>,
        ) -> Poll<io::Result<()>> {
            Pin::new(&mut self.stream).poll_read(cx, buf)
        }
    }

    impl AsyncWrite for Counted {
        fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
            self.writes += 1;
            Pin::new(&mut self.stream).poll_write(cx, buf)
        }

        fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            Pin::new(&mut self.stream).poll_flush(cx)
        }

        fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
            Pin::new(&mut self.stream).poll_shutdown(cx)
        }
    }

    fn corked(room_bytes: usize) -> (Corked<Counted>, DuplexStream) {
        let (stream, peer) = duplex(room_bytes);
        (Corked::new(Counted { stream, writes: 0 }), peer)
    }

    /// Reads from the corked end, as a connection does, and never returns by itself.
    async fn read(stream: &mut Corked<Counted>) {
        let mut byte = [0];
        let _ = stream.read(&mut byte).await;
    }

    #[tokio::test]
    async fn flushes_of_one_poll_are_written_together_in_the_next() {
        let (mut stream, mut peer) = corked(1 << 20);
        for _ in 0..50 {
            stream.write_all(&[7; 80]).await.unwrap();
            stream.flush().await.unwrap();
        }
        assert_eq!(stream.stream.writes, 0);
        let mut received = vec![0; 50 * 80];
        tokio::select! {
            biased;
            () = read(&mut stream) => panic!("the peer sends nothing"),
            bytes = peer.read_exact(&mut received) => assert_eq!(bytes.unwrap(), received.len()),
        }
        assert_eq!(stream.stream.writes, 1);
        assert!(received.iter().all(|byte| *byte == 7));
    }

    #[tokio::test]
    async fn a_full_buffer_is_written_by_the_flush_itself() {
        let (mut stream, mut peer) = corked(1 << 20);
        stream.write_all(&[7; FLUSH_BYTES]).await.unwrap();
        assert_eq!(stream.stream.writes, 0, "not flushed yet");
        stream.flush().await.unwrap();
        assert_eq!(stream.stream.writes, 1);
        let mut received = vec![0; FLUSH_BYTES];
        assert_eq!(peer.read_exact(&mut received).await.unwrap(), FLUSH_BYTES);
    }

    #[tokio::test]
    async fn flushing_wakes_the_task_once_per_poll() {
        let (mut stream, _peer) = corked(1 << 20);
        let count = Arc::new(Count::default());
        let waker = Waker::from(Arc::clone(&count));
        let mut cx = Context::from_waker(&waker);
        assert!(Pin::new(&mut stream).poll_flush(&mut cx).is_ready());
        assert_eq!(count.0.load(Ordering::Relaxed), 0, "the buffer is empty");
        for turn in 1..=3 {
            for _ in 0..5 {
                assert!(Pin::new(&mut stream).poll_write(&mut cx, b"frame").is_ready());
                assert!(Pin::new(&mut stream).poll_flush(&mut cx).is_ready());
            }
            assert_eq!(count.0.load(Ordering::Relaxed), turn);
            let mut byte = [0];
            let mut buf = ReadBuf::new(&mut byte);
            assert!(Pin::new(&mut stream).poll_read(&mut cx, &mut buf).is_pending());
            assert_eq!(stream.stream.writes, turn);
        }
    }

    #[tokio::test]
    async fn flushing_into_a_full_socket_does_not_spin() {
        let (mut stream, _peer) = corked(10);
        let count = Arc::new(Count::default());
        let waker = Waker::from(Arc::clone(&count));
        let mut cx = Context::from_waker(&waker);
        assert!(Pin::new(&mut stream).poll_write(&mut cx, &[1; 100]).is_ready());
        for _ in 0..5 {
            assert!(Pin::new(&mut stream).poll_flush(&mut cx).is_ready());
            let mut byte = [0];
            let mut buf = ReadBuf::new(&mut byte);
            assert!(Pin::new(&mut stream).poll_read(&mut cx, &mut buf).is_pending());
        }
        assert_eq!(count.0.load(Ordering::Relaxed), 1, "only for the first poll");
    }

    #[tokio::test]
    async fn the_buffer_is_bounded_and_writers_wait_for_room() {
        let (mut stream, mut peer) = corked(10);
        let endless = async {
            loop {
                stream.write_all(&[1; 1000]).await.unwrap();
            }
        };
        let blocked = tokio::select! {
            biased;
            () = endless => false,
            () = std::future::ready(()) => true,
        };
        assert!(blocked);
        let buffer = stream.buffer.len();
        assert!((BUFFER_BYTES_MAX..BUFFER_BYTES_MAX + LARGE_BYTES).contains(&buffer), "{buffer}");
        let mut received = vec![0; buffer];
        tokio::select! {
            biased;
            () = read(&mut stream) => panic!("the peer sends nothing"),
            bytes = peer.read_exact(&mut received) => assert_eq!(bytes.unwrap(), buffer),
        }
    }

    #[tokio::test]
    async fn the_buffer_is_written_before_shutdown() {
        let (mut stream, mut peer) = corked(1 << 20);
        stream.write_all(b"goodbye").await.unwrap();
        stream.flush().await.unwrap();
        stream.shutdown().await.unwrap();
        let mut received = Vec::new();
        peer.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, b"goodbye");
    }

    #[tokio::test]
    async fn a_closed_peer_is_an_error() {
        let (mut stream, peer) = corked(10);
        drop(peer);
        stream.write_all(b"hello").await.unwrap();
        let mut byte = [0];
        let error = stream.read(&mut byte).await.unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::BrokenPipe);
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn bytes_leave_in_order(
            room_bytes in 1_usize..50_000,
            writes in prop::collection::vec((1_usize..40_000, any::<bool>()), 1..30),
        ) {
            let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
            let sent: Vec<u8> = (0..writes.iter().map(|(bytes, _)| bytes).sum::<usize>()).map(|n| (n % 251) as u8).collect();
            let received = runtime.block_on(async {
                let (mut stream, mut peer) = corked(room_bytes);
                let receiving = tokio::spawn(async move {
                    let mut received = Vec::new();
                    peer.read_to_end(&mut received).await.unwrap();
                    received
                });
                let mut rest = &sent[..];
                for (bytes, flush) in &writes {
                    let (now, later) = rest.split_at(*bytes);
                    rest = later;
                    stream.write_all(now).await.unwrap();
                    if *flush {
                        stream.flush().await.unwrap();
                        // The poll ends, and the next one begins with a read.
                        poll_fn(|cx| {
                            let mut byte = [0];
                            let mut buf = ReadBuf::new(&mut byte);
                            let _ = Pin::new(&mut stream).poll_read(cx, &mut buf);
                            Poll::Ready(())
                        })
                        .await;
                    }
                }
                stream.shutdown().await.unwrap();
                drop(stream);
                receiving.await.unwrap()
            });
            prop_assert!(received == sent);
        }
    }
}
