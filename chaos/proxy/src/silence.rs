//! Tells the relays on both sides of a proxy that it drops everything on a connection.
//!
//! A relay knows only its own socket to the proxy, and not the link. So connections are found by their addresses, which are unique on the
//! machine.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock};

use tokio::net::TcpStream;
use tokio::sync::watch;

use crate::Stream;
use crate::counters::AtomicCounters;

static SILENT: LazyLock<watch::Sender<BTreeMap<Endpoints, DropCounter>>> =
    LazyLock::new(watch::Sender::default);

/// The addresses of a connection, which are the same for both its sockets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Endpoints([Option<SocketAddr>; 2]);

/// Counts the bytes that were dropped before they reached the proxy.
#[derive(Clone)]
pub(crate) struct DropCounter(Arc<AtomicCounters>, Stream);

/// Announces when one connection through a proxy is silent in both directions.
pub(crate) struct Silence {
    counters: Arc<AtomicCounters>,
    /// Each direction, the socket from which it reads, and whether it drops everything.
    directions: [(Stream, Endpoints, AtomicBool); 2],
}

impl Endpoints {
    pub(crate) fn of(socket: &TcpStream) -> Endpoints {
        let mut ends = [socket.local_addr().ok(), socket.peer_addr().ok()];
        ends.sort_unstable();
        Endpoints(ends)
    }

    /// Waits until a proxy drops everything on this connection, which may never happen.
    pub(crate) async fn silence(self) -> DropCounter {
        let mut silent = SILENT.subscribe();
        let silent = silent.wait_for(|silent| silent.contains_key(&self)).await;
        silent.expect("the sender is static")[&self].clone()
    }

    pub(crate) async fn end_of_silence(self) {
        // The sender is static, so the channel stays open.
        let _ = SILENT.subscribe().wait_for(|silent| !silent.contains_key(&self)).await;
    }
}

impl DropCounter {
    pub(crate) fn add(&self, bytes: u32) {
        self.0.stream(self.1).dropped.fetch_add(bytes.into(), Relaxed);
    }
}

impl Silence {
    pub(crate) fn new(client: &TcpStream, server: &TcpStream, counters: &Arc<AtomicCounters>) -> Silence {
        let directions = [(Stream::Upstream, client), (Stream::Downstream, server)];
        Silence {
            counters: Arc::clone(counters),
            directions: directions
                .map(|(stream, socket)| (stream, Endpoints::of(socket), AtomicBool::new(false))),
        }
    }

    pub(crate) fn set(&self, stream: Stream, drops_all: bool) {
        let is_silent = || self.directions.iter().all(|(.., drops)| drops.load(Relaxed));
        let was_silent = is_silent();
        for (.., drops) in self.directions.iter().filter(|(own, ..)| *own == stream) {
            drops.store(drops_all, Relaxed);
        }
        if was_silent == is_silent() {
            return;
        }
        SILENT.send_modify(|silent| {
            for (stream, ends, _) in &self.directions {
                if was_silent {
                    silent.remove(ends);
                } else {
                    silent.insert(*ends, DropCounter(Arc::clone(&self.counters), *stream));
                }
            }
        });
    }
}

impl Drop for Silence {
    fn drop(&mut self) {
        self.set(Stream::Upstream, false);
    }
}
