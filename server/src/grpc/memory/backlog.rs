//! Flow control of large responses, which are copied when they are encoded, on the thread that also sends the heartbeats.
//!
//! A response is encoded only while its connection and its node have few unsent bytes, and while the node has encoded little since it
//! last polled its timers and sockets. Until then its result waits, with a [`Hold`]. The node has one thread for all connections, so
//! nothing happens between [`Backlog::has_room`] and [`Backlog::track`] in one poll.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use bytes::{Buf, Bytes};
use tokio::time::{Instant, sleep};

use super::{Budget, Contents, Hold, Memory, PROGRESS_BYTES_MIN, SMALL_BYTES_MAX, STALL_PERIOD};
use crate::grpc::deadline::until;
use crate::node::{Answer, Failure, ResultValue};

/// Limit of the unsent responses to unary calls on one connection.
const UNARY_BYTES_MAX: usize = 8 << 20;
/// The same for streams. They have a limit of their own, because a client may stop reading one and still make calls.
const STREAM_BYTES_MAX: usize = 32 << 20;

type NodeResult = Result<Answer<ResultValue>, Failure>;

/// The encoded responses of one kind that a connection has not sent yet. One message may take a budget beyond its limit.
pub(crate) struct Backlog {
    memory: Arc<Memory>,
    unsent: Arc<Budget>,
    /// Shorter messages are not counted. A unary call has only one, but a stream can stall on them while its results pile up.
    counted_bytes_min: usize,
    /// The counted bytes that were sent in the current period. Having sent everything counts as enough.
    progress: AtomicUsize,
    /// Each [`Hold`] of this backlog has a reference.
    holds: Arc<()>,
}

impl Backlog {
    pub(crate) fn of_unary_calls(memory: &Arc<Memory>) -> Arc<Backlog> {
        Backlog::new(memory, UNARY_BYTES_MAX, SMALL_BYTES_MAX + 1)
    }

    pub(crate) fn of_streams(memory: &Arc<Memory>) -> Arc<Backlog> {
        Backlog::new(memory, STREAM_BYTES_MAX, 0)
    }

    fn new(memory: &Arc<Memory>, limit: usize, counted_bytes_min: usize) -> Arc<Backlog> {
        Arc::new(Backlog {
            memory: Arc::clone(memory),
            unsent: Budget::new(limit),
            counted_bytes_min,
            progress: AtomicUsize::new(0),
            holds: Arc::new(()),
        })
    }

    /// Whether a large response may be encoded now.
    pub(crate) fn has_room(&self) -> bool {
        self.unsent.has_room() && self.node_has_room() && self.memory.burst.has_room()
    }

    /// Whether everything is sent.
    pub(crate) fn is_empty(&self) -> bool {
        self.unsent.used() == 0
    }

    /// The second half of the node's budget is for connections that have sent everything, so a few slow readers delay nobody else.
    fn node_has_room(&self) -> bool {
        let all = &self.memory.unsent;
        !all.is_scarce() || all.has_room() && self.is_empty()
    }

    /// Waits until a large response may be encoded.
    pub(crate) async fn until_room(&self) {
        while !self.has_room() {
            if !self.unsent.has_room() {
                self.unsent.eased().await;
            } else if self.node_has_room() {
                self.memory.burst.eased().await;
            } else {
                tokio::select! {
                    () = self.unsent.eased() => {}
                    () = self.memory.unsent.eased() => {}
                }
            }
        }
    }

    /// Whether the response for this result may be encoded now.
    pub(crate) fn takes(&self, result: &NodeResult) -> bool {
        match result {
            Ok(answer) => Contents::of_result(&answer.value).is_small() || self.has_room(),
            Err(_) => true,
        }
    }

    /// Returns the result of a unary call once it may be encoded, or a failure if it cannot wait.
    pub(crate) async fn pace(&self, result: NodeResult, deadline: Option<Instant>) -> NodeResult {
        if self.takes(&result) {
            return result;
        }
        let answer = result?;
        let _hold = self.hold_result(&answer.value)?;
        tokio::select! {
            biased;
            () = self.until_room() => Ok(answer),
            () = until(deadline) => Err(Failure::late(matches!(answer.value, ResultValue::Applied(_)))),
        }
    }

    /// Counts a result that has to wait. `None` if too many wait on this node.
    pub(crate) fn hold(&self, contents: &Contents<'_>) -> Option<Hold> {
        self.memory.results.hold(contents, &self.holds)
    }

    /// The same for the result of a call. A compare-and-swap has been executed, and its session remembers that, so it is not refused.
    pub(crate) fn hold_result(&self, result: &ResultValue) -> Result<Hold, Failure> {
        self.hold(&Contents::of_result(result)).ok_or(match result {
            ResultValue::Applied(_) => Failure::Interrupted,
            ResultValue::Found(_) => Failure::Overloaded,
        })
    }

    /// The same for the results that this many operations of a batch will have, without their values.
    pub(crate) fn hold_operations(&self, count: usize) -> Option<Hold> {
        self.memory.results.hold_operations(count, &self.holds)
    }

    /// Counts an encoded message until the HTTP/2 library drops it: when it is sent, or its call is cancelled.
    pub(crate) fn track(self: &Arc<Self>, message: Bytes) -> Outgoing {
        let bytes = message.len();
        if bytes < self.counted_bytes_min {
            return message.into();
        }
        if self.memory.burst.charge(bytes) {
            let burst = Arc::clone(&self.memory.burst);
            tokio::spawn(async move {
                tokio::task::yield_now().await;
                burst.release(burst.used());
            });
        }
        self.unsent.charge(bytes);
        self.memory.unsent.charge(bytes);
        let backlog = Arc::clone(self);
        Outgoing { rest: message, counted: Some(Counted { bytes, backlog }) }
    }

    /// Completes when a client has stopped reading one of its backlogs, and has a part of a budget that is scarce.
    pub(crate) async fn reader_has_stalled(backlogs: &[Arc<Backlog>]) {
        loop {
            for backlog in backlogs {
                let is_idle = backlog.is_empty();
                backlog.progress.store(if is_idle { PROGRESS_BYTES_MIN } else { 0 }, Relaxed);
            }
            sleep(STALL_PERIOD).await;
            if backlogs.iter().any(|backlog| backlog.has_stalled()) {
                return;
            }
        }
    }

    fn has_stalled(&self) -> bool {
        let has_results = Arc::strong_count(&self.holds) > 1;
        let is_scarce =
            self.memory.unsent.is_scarce() || has_results && self.memory.results.budget.is_scarce();
        is_scarce && self.progress.load(Relaxed) < PROGRESS_BYTES_MIN
    }
}

/// Data for the HTTP/2 library to send.
pub(crate) struct Outgoing {
    rest: Bytes,
    counted: Option<Counted>,
}

impl From<Bytes> for Outgoing {
    fn from(rest: Bytes) -> Outgoing {
        Outgoing { rest, counted: None }
    }
}

impl Buf for Outgoing {
    fn remaining(&self) -> usize {
        self.rest.len()
    }

    fn chunk(&self) -> &[u8] {
        &self.rest
    }

    fn advance(&mut self, bytes: usize) {
        self.rest.advance(bytes);
        if let Some(counted) = &self.counted {
            counted.backlog.progress.fetch_add(bytes, Relaxed);
        }
    }
}

struct Counted {
    bytes: usize,
    backlog: Arc<Backlog>,
}

impl Drop for Counted {
    fn drop(&mut self) {
        let backlog = &self.backlog;
        // Other connections are woken first, or this one could take the room again each time.
        backlog.memory.unsent.release(self.bytes);
        backlog.unsent.release(self.bytes);
        if backlog.is_empty() {
            backlog.progress.store(PROGRESS_BYTES_MIN, Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::time::Duration;

    use tokio::sync::mpsc;
    use tokio::time::timeout;

    use super::super::UNSENT_BYTES_MAX;
    use super::*;

    #[test]
    fn an_executed_swap_whose_result_finds_no_room_has_an_unknown_outcome() {
        use crate::kv::{Applied, Reply, Versioned};

        let backlog = Backlog::of_unary_calls(&Arc::default());
        let found = Versioned { value: Some(vec![0; 257 << 20].into()), index: 1 };
        let swap = ResultValue::Applied(Applied { index: 2, reply: Reply::NotSwapped(found) });
        assert_eq!(backlog.hold_result(&swap).err(), Some(Failure::Interrupted));
    }

    /// Starts tasks that each encode a response of 1 MiB.
    fn respond(backlog: &Arc<Backlog>, count: usize) -> mpsc::UnboundedReceiver<Outgoing> {
        let (queue, responses) = mpsc::unbounded_channel();
        for _ in 0..count {
            let (backlog, queue) = (backlog.clone(), queue.clone());
            tokio::spawn(async move {
                backlog.until_room().await;
                let _ = queue.send(backlog.track(vec![0; 1 << 20].into()));
            });
        }
        responses
    }

    /// The responses that are encoded while none is sent. The paused clock advances once all tasks are idle.
    async fn unsent(responses: &mut mpsc::UnboundedReceiver<Outgoing>) -> Vec<Outgoing> {
        let mut held = Vec::new();
        while let Ok(Some(response)) = timeout(Duration::from_secs(1), responses.recv()).await {
            held.push(response);
        }
        held
    }

    #[tokio::test(start_paused = true)]
    async fn responses_wait_for_their_own_reader_only() {
        let memory = Arc::default();
        let mut slow = respond(&Backlog::of_unary_calls(&memory), 20);
        let mut held = unsent(&mut slow).await;
        assert_eq!(held.len(), UNARY_BYTES_MAX >> 20);

        let mut other = respond(&Backlog::of_unary_calls(&memory), 3);
        assert_eq!(unsent(&mut other).await.len(), 3);

        held.truncate(held.len() - 2);
        assert_eq!(unsent(&mut slow).await.len(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn another_task_runs_between_large_responses() {
        let mut responses = respond(&Backlog::of_streams(&Arc::default()), 20);
        let encoded_before = tokio::spawn(async move { responses.recv().await.map(|_| 1 + responses.len()) });
        assert_eq!(encoded_before.await.unwrap(), Some(1));
    }

    #[tokio::test(start_paused = true)]
    async fn connections_share_one_budget_and_get_one_response_each_from_its_second_half() {
        let (memory, mut held, mut waiting) = (Arc::default(), Vec::new(), Vec::new());
        for _ in 0..67 {
            let mut responses = respond(&Backlog::of_streams(&memory), 40);
            held.push(unsent(&mut responses).await);
            waiting.push(responses);
        }
        let counts: Vec<usize> = held.iter().map(Vec::len).collect();
        assert_eq!(counts, [&[32; 2][..], &[1; 64], &[0]].concat());
        held[0].pop();
        assert_eq!(unsent(&mut waiting[66]).await.len(), 1);
    }

    #[tokio::test(start_paused = true)]
    async fn a_reader_has_stalled_only_without_progress_and_while_memory_is_scarce() {
        let memory: Arc<Memory> = Arc::default();
        let backlog = Backlog::of_streams(&memory);
        let mut stalled = pin!(Backlog::reader_has_stalled(std::slice::from_ref(&backlog)));
        let mut message = backlog.track(vec![0; 1 << 20].into());
        assert!(timeout(STALL_PERIOD * 7 / 2, &mut stalled).await.is_err());
        let _others = memory.unsent.take(UNSENT_BYTES_MAX / 2);
        for _ in 0..5 {
            message.advance(PROGRESS_BYTES_MIN);
            assert!(timeout(STALL_PERIOD, &mut stalled).await.is_err());
        }
        message.advance(1);
        assert!(timeout(STALL_PERIOD, &mut stalled).await.is_ok());
        let idle = Backlog::of_streams(&memory);
        assert!(timeout(3 * STALL_PERIOD, Backlog::reader_has_stalled(&[idle])).await.is_err());
    }
}
