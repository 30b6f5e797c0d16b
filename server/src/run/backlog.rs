//! Flow control of large responses, which are copied when they are encoded, on the thread that also sends the heartbeats.
//!
//! A response is encoded only while its connection has few unsent bytes, and while the node has encoded little since it last polled its
//! timers and sockets. Until then it refers to the values in the store, and has only its keys to itself. The node has one thread for all
//! connections, so nothing happens between [`Backlog::has_room`] and [`Backlog::track`] in one poll.

use std::future::{Future, poll_fn};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::task::Poll;

use bytes::Bytes;
use tokio::sync::Notify;

/// Messages up to this size are not counted. The limit of streams on a connection bounds them.
pub(super) const SMALL_BYTES_MAX: usize = 4 << 10;
/// Limit of the unsent responses to unary calls on one connection.
const UNARY_BYTES_MAX: usize = 8 << 20;
/// The same for streams. They have a limit of their own, because a client may stop reading one and still make calls.
const STREAM_BYTES_MAX: usize = 32 << 20;
/// After encoding this much, the node polls its timers and sockets.
const BURST_BYTES_MAX: usize = 1 << 20;

/// A count of bytes. One message may take it beyond its limit.
struct Budget {
    limit: usize,
    used: AtomicUsize,
    released: Notify,
}

impl Budget {
    fn new(limit: usize) -> Arc<Budget> {
        Arc::new(Budget {
            limit,
            used: AtomicUsize::new(0),
            released: Notify::new(),
        })
    }

    fn has_room(&self) -> bool {
        self.used.load(Relaxed) < self.limit
    }

    async fn until_room(&self) {
        let released = self.released.notified();
        if !self.has_room() {
            released.await;
        }
    }

    /// Returns true if these bytes have used up the budget.
    fn charge(&self, bytes: usize) -> bool {
        let before = self.used.fetch_add(bytes, Relaxed);
        before < self.limit && before + bytes >= self.limit
    }

    fn release(&self, bytes: usize) {
        let before = self.used.fetch_sub(bytes, Relaxed);
        if before >= self.limit && before - bytes < self.limit {
            self.released.notify_waiters();
        }
    }
}

/// What a node has encoded since it last yielded, for all its connections.
#[derive(Clone)]
pub(super) struct Burst(Arc<Budget>);

impl Default for Burst {
    fn default() -> Burst {
        Burst(Budget::new(BURST_BYTES_MAX))
    }
}

impl Burst {
    fn add(&self, bytes: usize) {
        if self.0.charge(bytes) {
            let budget = Arc::clone(&self.0);
            tokio::spawn(async move {
                tokio::task::yield_now().await;
                budget.release(budget.used.load(Relaxed));
            });
        }
    }
}

/// The encoded responses of one kind that a connection has not sent yet.
#[derive(Clone)]
pub(super) struct Backlog {
    unsent: Arc<Budget>,
    burst: Burst,
}

impl Backlog {
    pub(super) fn of_unary_calls(burst: &Burst) -> Backlog {
        Backlog {
            unsent: Budget::new(UNARY_BYTES_MAX),
            burst: burst.clone(),
        }
    }

    pub(super) fn of_streams(burst: &Burst) -> Backlog {
        Backlog {
            unsent: Budget::new(STREAM_BYTES_MAX),
            burst: burst.clone(),
        }
    }

    /// Whether a response may be encoded now.
    pub(super) fn has_room(&self) -> bool {
        self.unsent.has_room() && self.burst.0.has_room()
    }

    /// Waits until a response may be encoded.
    pub(super) async fn until_room(&self) {
        while !self.has_room() {
            self.unsent.until_room().await;
            self.burst.0.until_room().await;
        }
    }

    /// Polls a future that may encode a response only while there is room for one.
    pub(super) async fn paced<F: Future>(&self, future: F) -> F::Output {
        let mut future = pin!(future);
        loop {
            self.until_room().await;
            let while_there_is_room = poll_fn(|cx| {
                if self.has_room() {
                    future.as_mut().poll(cx).map(Some)
                } else {
                    Poll::Ready(None)
                }
            });
            if let Some(output) = while_there_is_room.await {
                return output;
            }
        }
    }

    /// Counts an encoded message until the HTTP/2 library drops it: when it is sent, or its call is cancelled.
    pub(super) fn track(&self, message: Bytes) -> Bytes {
        if message.len() <= SMALL_BYTES_MAX {
            return message;
        }
        self.burst.add(message.len());
        self.unsent.charge(message.len());
        Bytes::from_owner(Unsent {
            message,
            budget: Arc::clone(&self.unsent),
        })
    }
}

struct Unsent {
    message: Bytes,
    budget: Arc<Budget>,
}

impl AsRef<[u8]> for Unsent {
    fn as_ref(&self) -> &[u8] {
        &self.message
    }
}

impl Drop for Unsent {
    fn drop(&mut self) {
        self.budget.release(self.message.len());
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::time::Duration;

    use tokio::sync::mpsc;
    use tokio::time::timeout;

    use super::*;

    /// Starts tasks that each encode a response of 1 MiB.
    fn respond(backlog: &Backlog, count: usize) -> mpsc::UnboundedReceiver<Bytes> {
        let (queue, responses) = mpsc::unbounded_channel();
        for _ in 0..count {
            let (backlog, queue) = (backlog.clone(), queue.clone());
            tokio::spawn(async move {
                let encode = async { backlog.track(vec![0; 1 << 20].into()) };
                let _ = queue.send(backlog.paced(encode).await);
            });
        }
        responses
    }

    /// The responses that are encoded while none is sent. The paused clock advances once all tasks are idle.
    async fn unsent(responses: &mut mpsc::UnboundedReceiver<Bytes>) -> Vec<Bytes> {
        let mut held = Vec::new();
        while let Ok(Some(response)) = timeout(Duration::from_secs(1), responses.recv()).await {
            held.push(response);
        }
        held
    }

    #[tokio::test(start_paused = true)]
    async fn responses_wait_for_their_own_reader_only() {
        let burst = Burst::default();
        let mut slow = respond(&Backlog::of_unary_calls(&burst), 20);
        let mut held = unsent(&mut slow).await;
        assert_eq!(held.len(), UNARY_BYTES_MAX >> 20);

        let mut other = respond(&Backlog::of_unary_calls(&burst), 3);
        assert_eq!(unsent(&mut other).await.len(), 3);

        held.truncate(held.len() - 2);
        assert_eq!(unsent(&mut slow).await.len(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn another_task_runs_between_large_responses() {
        let mut responses = respond(&Backlog::of_streams(&Burst::default()), 20);
        let encoded_before = tokio::spawn(async move { responses.recv().await.map(|_| 1 + responses.len()) });
        assert_eq!(encoded_before.await.unwrap(), Some(1));
    }
}
