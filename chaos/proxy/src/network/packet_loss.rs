//! Drops the packets of a node while the proxy of its connection drops everything.
//!
//! Otherwise the socket of the relay would acknowledge them, and keepalive and `TCP_USER_TIMEOUT` would never find the dead peer. Linux
//! may demand `CAP_NET_ADMIN` for a filter on a TCP socket. A user has that in the namespaces of the nodes, but not on the machine.

use std::future::pending;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use socket2::{SockFilter, SockRef};
use tokio::io::copy;
use tokio::time::sleep;

use super::ports::PortCheckingStream;
use crate::relay::join;
use crate::silence::{DropCounter, Endpoints};

/// `ret #0` in classic BPF.
const DROP_ALL: [SockFilter; 1] = [SockFilter::new(0x06, 0, 0, 0)];
const COUNT_INTERVAL: Duration = Duration::from_millis(10);
const IDLE_INTERVAL_MAX: Duration = Duration::from_millis(250);

static HAS_FILTER_FAILED: AtomicBool = AtomicBool::new(false);

/// Whether the system has forbidden a socket filter, so that the bytes of a silent connection were acknowledged.
pub fn has_filter_failed() -> bool {
    HAS_FILTER_FAILED.load(Relaxed)
}

/// Forwards a connection until it ends, or until its partition is healed.
pub(super) async fn relay(mut caller: PortCheckingStream, mut callee: PortCheckingStream) {
    let (number, mut node, mut proxy) = match (caller.node, callee.node) {
        (Some(number), None) => (number, caller, callee),
        (None, Some(number)) => (number, callee, caller),
        _ => return join(&mut caller, Ok(&mut callee)).await,
    };
    let ends = Endpoints::of(&proxy.stream);
    let counter = tokio::select! {
        () = join(&mut node, Ok(&mut proxy)) => return,
        counter = ends.silence() => counter,
    };
    // A reset needs no acknowledgement, so no retransmission backoff delays it after the partition.
    let _ = node.stream.set_zero_linger();
    if let Err(error) = SockRef::from(&node.stream).attach_filter(&DROP_ALL) {
        HAS_FILTER_FAILED.store(true, Relaxed);
        tracing::debug!(%error, "cannot filter a socket, so only the proxy drops its bytes");
    }
    let listeners = &node.network.nodes[number].ports.listeners;
    let addresses = node.stream.peer_addr().ok().zip(node.stream.local_addr().ok());
    let unacknowledged = || addresses.and_then(|(from, to)| listeners.unacknowledged_bytes(from, to));
    let drop_packets = async {
        // The proxy counts what has arrived without the filter.
        let _ = tokio::join!(copy(&mut node.stream, &mut proxy.stream), count(unacknowledged, &counter));
        pending::<()>().await;
    };
    tokio::select! {
        biased;
        () = ends.end_of_silence() => {}
        () = drop_packets => {}
    }
}

/// Counts the bytes by which the send queue of the node grows, until its socket is gone.
async fn count(unacknowledged: impl Fn() -> Option<u32>, counter: &DropCounter) {
    let (mut counted, mut pause) = (None, COUNT_INTERVAL);
    while let Some(bytes) = unacknowledged() {
        counter.add(bytes.saturating_sub(counted.unwrap_or(bytes)));
        // The sockets that a node has given up stay for minutes.
        pause = if counted.replace(bytes) == Some(bytes) {
            IDLE_INTERVAL_MAX.min(pause + pause / 8)
        } else {
            COUNT_INTERVAL
        };
        sleep(pause).await;
    }
}
