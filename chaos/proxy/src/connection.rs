//! One connection through a proxy: in each direction, bytes go from a read through a chain of toxics to a write.
//!
//! A connection owns both sockets; dropping its future closes them. Without toxics a direction is a plain copy through
//! one buffer, without a queue or allocations.

use std::convert::Infallible;
use std::future::{pending, poll_fn};
use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;

use hosts::sockets::Callers;
use tokio::io::{AsyncReadExt as _, AsyncWrite as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep_until};

use super::Stream;
use super::chain::{Chain, Ready};
use super::counters::AtomicCounters;
use super::seed::ConnectionSeed;
use super::silence::Silence;
use super::stage::{InstalledToxic, Payload, StreamEnd};

/// The largest chunk passed to toxics; Toxiproxy's value.
const CHUNK_BYTES_MAX: usize = 32 * 1024;

/// A version of a proxy's toxics.
///
/// Every connection holds the version it applies, and with it a sender that is never used. When the last connection
/// drops it, the channel closes, and the proxy knows that the next version is in force everywhere.
#[derive(Debug)]
pub(super) struct ToxicSet {
    pub(super) toxics: Vec<Arc<InstalledToxic>>,
    #[expect(dead_code, reason = "its drop is the signal")]
    pub(super) in_use: mpsc::Sender<Infallible>,
}

/// The state that is shared by all connections of a proxy.
#[derive(Debug)]
pub(super) struct ProxyContext {
    pub(super) seed: u64,
    /// Hash of the proxy's name, so that the proxies of one run draw different random numbers.
    pub(super) proxy: u64,
    pub(super) upstream: String,
    pub(super) callers: Callers,
    pub(super) counters: Arc<AtomicCounters>,
    pub(super) toxics: watch::Receiver<Arc<ToxicSet>>,
}

/// Why a connection was closed before both directions had ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CloseReason {
    /// One of the two sockets failed.
    SocketFailed,
    Close,
    Reset,
}

/// Counts the connection as closed on every exit, and as cut unless `cut` is reset.
struct ConnectionGuard<'a> {
    counters: &'a AtomicCounters,
    cut: bool,
}

impl Drop for ConnectionGuard<'_> {
    fn drop(&mut self) {
        if self.cut {
            self.counters.cut.fetch_add(1, Relaxed);
        }
        self.counters.closed.fetch_add(1, Relaxed);
    }
}

/// Forwards one accepted connection until it ends. `number` counts the connections of this proxy.
pub(super) async fn forward_connection(mut client: TcpStream, context: Arc<ProxyContext>, number: u64) {
    let mut guard = ConnectionGuard { counters: &context.counters, cut: true };
    // Like Toxiproxy, accept the client before connecting upstream.
    let mut server = match TcpStream::connect(&context.upstream).await {
        Ok(server) => server,
        Err(error) => {
            tracing::debug!(upstream = %context.upstream, %error, "cannot connect upstream, closing the client");
            context.counters.refused.fetch_add(1, Relaxed);
            guard.cut = false;
            return;
        }
    };
    // Nagle's algorithm would add delays. If this fails the socket is dead, and the next read reports it.
    let _ = client.set_nodelay(true);
    let _ = server.set_nodelay(true);
    let outcome = {
        let silence = Silence::new(&client, &server, &context.counters);
        let (client_in, client_out) = client.split();
        let (server_in, server_out) = server.split();
        let upstream = Pump::new(&context, &silence, Stream::Upstream, number).run(client_in, server_out);
        let downstream = Pump::new(&context, &silence, Stream::Downstream, number).run(server_in, client_out);
        tokio::try_join!(upstream, downstream)
    };
    match outcome {
        Ok(_) | Err(CloseReason::SocketFailed) => guard.cut = false,
        Err(CloseReason::Close) => {}
        Err(CloseReason::Reset) => {
            // With a linger time of zero, closing sends RST instead of FIN.
            let _ = client.set_zero_linger();
            let _ = server.set_zero_linger();
        }
    }
    // Close the sockets first: once the counter changes, they must be closed.
    drop((client, server));
    drop(guard);
}

/// Copies one direction.
struct Pump<'a> {
    stream: Stream,
    silence: &'a Silence,
    chain: Chain,
    changes: watch::Receiver<Arc<ToxicSet>>,
    /// Held to show that this version is in use; see [`ToxicSet`].
    toxics: Option<Arc<ToxicSet>>,
    counters: Arc<AtomicCounters>,
    reported_held: u64,
    reported_dropped: u64,
    reported_waited: u64,
    reported_late_close: bool,
}

impl<'a> Pump<'a> {
    fn new(context: &ProxyContext, silence: &'a Silence, stream: Stream, number: u64) -> Self {
        let origin = ConnectionSeed { seed: context.seed, proxy: context.proxy, connection: number };
        let mut pump = Self {
            stream,
            silence,
            chain: Chain::new(origin),
            changes: context.toxics.clone(),
            toxics: None,
            counters: Arc::clone(&context.counters),
            reported_held: 0,
            reported_dropped: 0,
            reported_waited: 0,
            reported_late_close: false,
        };
        pump.apply_toxics();
        pump
    }

    async fn run(mut self, mut source: ReadHalf<'_>, mut dest: WriteHalf<'_>) -> Result<(), CloseReason> {
        let mut buffer = vec![0; CHUNK_BYTES_MAX].into_boxed_slice();
        let mut reading = true;
        loop {
            let next_due = self.chain.step(Instant::now());
            self.update_counters();
            let writing = match self.chain.ready() {
                Some(Ready::Bytes(_)) => true,
                Some(Ready::End(ending)) => return finish(ending, &mut dest).await,
                None => false,
            };
            tokio::select! {
                // Biased, so that a published change takes effect before another byte moves.
                biased;
                changed = self.changes.changed() => {
                    if changed.is_err() {
                        return Err(CloseReason::Close);
                    }
                    self.apply_toxics();
                }
                written = write_ready(&mut dest, &self.chain), if writing => match written {
                    Ok(len) => self.record_written(len),
                    // The receiver is gone. The other direction may still have bytes from it, and ends by itself.
                    Err(_) => return Ok(()),
                },
                read = source.read(&mut buffer), if reading && self.chain.has_room() => match read {
                    Ok(0) => {
                        reading = false;
                        self.chain.push(Payload::End(StreamEnd::Eof), Instant::now());
                    }
                    Err(_) => {
                        reading = false;
                        self.chain.push(Payload::End(StreamEnd::SocketFailed), Instant::now());
                    }
                    Ok(len) => {
                        if self.forward(&buffer[..len], &mut dest).await.is_err() {
                            return Ok(());
                        }
                    }
                },
                () = sleep_until_due(next_due) => {}
            }
        }
    }

    /// Forwards the bytes that were read, directly if no toxic is active.
    async fn forward(&mut self, bytes: &[u8], dest: &mut WriteHalf<'_>) -> io::Result<()> {
        let mut sent = 0;
        let mut result = Ok(());
        if self.chain.is_plain() {
            match write_now(dest, bytes).await {
                Ok(len) => sent = len,
                Err(error) => result = Err(error),
            }
            self.counters.stream(self.stream).forwarded.fetch_add(sent as u64, Relaxed);
        }
        if sent < bytes.len() {
            self.chain.push(Payload::Data(bytes[sent..].to_vec()), Instant::now());
        }
        result
    }

    fn record_written(&mut self, len: usize) {
        self.chain.consume(len);
        self.counters.stream(self.stream).forwarded.fetch_add(len as u64, Relaxed);
    }

    fn apply_toxics(&mut self) {
        let toxics = Arc::clone(&self.changes.borrow_and_update());
        let of_stream = toxics.toxics.iter().filter(|installed| installed.toxic.stream == self.stream);
        let now = Instant::now();
        self.chain.apply(of_stream, now);
        self.chain.step(now);
        self.update_counters();
        self.silence.set(self.stream, self.chain.drops_all());
        self.toxics = Some(toxics);
    }

    fn update_counters(&mut self) {
        if self.chain.closes_late() && !std::mem::replace(&mut self.reported_late_close, true) {
            self.counters.late_closes.fetch_add(1, Relaxed);
        }
        let waited = self.chain.waited_byte_us();
        let counters = self.counters.stream(self.stream);
        counters.waited.fetch_add(waited.wrapping_sub(self.reported_waited), Relaxed);
        self.reported_waited = waited;
        let (held, dropped) = (self.chain.held_bytes(), self.chain.dropped_bytes());
        if (held, dropped) != (self.reported_held, self.reported_dropped) {
            self.update_byte_counters(held, dropped);
        }
    }

    fn update_byte_counters(&mut self, held: u64, dropped: u64) {
        let counters = self.counters.stream(self.stream);
        counters.dropped.fetch_add(dropped - self.reported_dropped, Relaxed);
        // Adding a negative difference wraps around to the correct result.
        counters.held.fetch_add(held.wrapping_sub(self.reported_held), Relaxed);
        (self.reported_held, self.reported_dropped) = (held, dropped);
    }
}

impl Drop for Pump<'_> {
    /// Bytes still held when the connection ends count as dropped.
    fn drop(&mut self) {
        self.update_byte_counters(0, self.chain.dropped_bytes() + self.chain.held_bytes());
    }
}

async fn finish(ending: StreamEnd, dest: &mut WriteHalf<'_>) -> Result<(), CloseReason> {
    match ending {
        StreamEnd::Eof => {
            // Only this direction: a client that has closed its side still gets its response.
            let _ = dest.shutdown().await;
            Ok(())
        }
        StreamEnd::SocketFailed => Err(CloseReason::SocketFailed),
        StreamEnd::Close => Err(CloseReason::Close),
        StreamEnd::Reset => Err(CloseReason::Reset),
    }
}

async fn write_ready(dest: &mut WriteHalf<'_>, chain: &Chain) -> io::Result<usize> {
    match chain.ready() {
        Some(Ready::Bytes(bytes)) => dest.write(bytes).await,
        _ => pending().await,
    }
}

/// Writes as much as the socket accepts without waiting.
async fn write_now(dest: &mut WriteHalf<'_>, bytes: &[u8]) -> io::Result<usize> {
    poll_fn(|cx| match Pin::new(&mut *dest).poll_write(cx, bytes) {
        Poll::Pending => Poll::Ready(Ok(0)),
        ready => ready,
    })
    .await
}

async fn sleep_until_due(next_due: Option<Instant>) {
    match next_due {
        Some(at) => sleep_until(at).await,
        None => pending().await,
    }
}
