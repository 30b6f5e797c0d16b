//! Tries each kind of operation once before a measurement, so that a store that refuses one says why before the clock starts.
//!
//! The operations use a key that no load uses, with the prefix of the workload, because permissions may depend on it. The key is deleted
//! again, and nothing of this is in a history or in the results. A workload that only reads gets no write.

use std::sync::Arc;
use std::time::{Duration, Instant};

use record::format::plural;
use record::{Operation, OutcomeKind};
use stores::outcome::{Failure, Outcome};
use tokio::time::sleep;

use crate::client::{Call, Client};
use crate::workload::Workload;

/// How long an operation is retried: longer than an election takes.
const RETRY_TIME: Duration = Duration::from_secs(5);
/// Limits of the timeout. A measurement may have a timeout that only some operations meet, or practically none.
const TIMEOUT_MIN: Duration = Duration::from_secs(2);
const TIMEOUT_MAX: Duration = Duration::from_secs(30);
/// The pause before the first retry; it doubles with each further one.
const PAUSE_FIRST: Duration = Duration::from_millis(20);
/// The key is between one and two times this far beyond the records, out of reach of inserts.
const KEY_DISTANCE: u64 = 1_000_000_000_000;
/// No store is expected to refuse a value of this size for its size.
const SMALL_VALUE_BYTES: usize = 256;

/// The result of the preflight check.
#[derive(Debug, Default)]
pub struct Preflight {
    /// The first operation that has not succeeded.
    pub refusal: Option<Refusal>,
    /// The key, if it may have been written and could not be deleted, and why.
    pub left: Option<(Arc<str>, Failure)>,
}

/// An operation that has not succeeded.
#[derive(Debug)]
pub struct Refusal {
    /// The operation, as in `a put of 256 bytes`.
    pub what: String,
    /// The reason.
    pub failure: Failure,
    /// The size of a smaller value that the store has accepted.
    pub accepted_bytes: Option<usize>,
}

/// Tries the calls that these operations send, with the workload's largest value. `timeout` is the measurement's timeout.
pub async fn preflight(
    client: &Client,
    workload: &Workload,
    operations: &[Operation],
    timeout: Duration,
) -> Preflight {
    let distance = KEY_DISTANCE + hosts::random() as u64 % KEY_DISTANCE;
    let mut prober = Prober {
        client,
        workload,
        key: workload.key(workload.key_count() + distance),
        timeout: timeout.clamp(TIMEOUT_MIN, TIMEOUT_MAX),
        may_exist: false,
    };
    let refusal = prober.all(operations).await.err();
    let mut left = None;
    if prober.may_exist && client.target().supports(Operation::Delete) {
        let key = Arc::clone(&prober.key);
        // The user has waited for this store already.
        let retry_time = if refusal.is_some() { Duration::ZERO } else { RETRY_TIME };
        let deleted = prober.execute(&Call::Delete { key }, retry_time).await;
        left = deleted.err().map(|failure| (prober.key, failure));
    }
    Preflight { refusal, left }
}

struct Prober<'a> {
    client: &'a Client,
    workload: &'a Workload,
    key: Arc<str>,
    timeout: Duration,
    /// Whether the key may have a value.
    may_exist: bool,
}

impl Prober<'_> {
    async fn all(&mut self, operations: &[Operation]) -> Result<(), Refusal> {
        use Operation::{Cas, Delete, Get, Insert, Put, Rmw, Scan};
        let has = |kinds: &[Operation]| kinds.iter().any(|kind| operations.contains(kind));
        let key = Arc::clone(&self.key);
        let bytes = self.workload.config().value_size.largest();
        let value = self.workload.value_of_size(0, &key, bytes);
        let puts = has(&[Put, Insert, Rmw]) || (has(&[Cas]) && !self.client.target().can_create());
        let put = Call::Put { key: Arc::clone(&key), value: value.clone() };
        let cas = Call::Cas { key: Arc::clone(&key), expected: puts.then(|| value.clone()), value };
        let scan = Call::Scan { start: Arc::clone(&key), limit: 1 };
        let get = Call::Get { key: Arc::clone(&key) };
        let size = plural(bytes as u64, "byte");
        for (is_sent, call, what) in [
            (puts, put, format!("a put of {size}")),
            (has(&[Cas]), cas, format!("a compare-and-swap of {size}")),
            (has(&[Get, Rmw]), get, "a get".to_owned()),
            (has(&[Scan]), scan, "a scan".to_owned()),
            (has(&[Delete]), Call::Delete { key }, "a delete".to_owned()),
        ] {
            if is_sent && let Err(failure) = self.execute(&call, RETRY_TIME).await {
                let is_accepted = bytes > SMALL_VALUE_BYTES && self.accepts_small(call).await;
                return Err(Refusal {
                    what,
                    failure,
                    accepted_bytes: is_accepted.then_some(SMALL_VALUE_BYTES),
                });
            }
        }
        Ok(())
    }

    /// Whether a write succeeds with a small value. Some stores close the connection on a large value, without an error message.
    async fn accepts_small(&mut self, mut call: Call) -> bool {
        let small = self.workload.value_of_size(0, &self.key, SMALL_VALUE_BYTES);
        match &mut call {
            Call::Put { value, .. } => *value = small,
            Call::Cas { expected, value, .. } => {
                *expected = expected.as_ref().map(|_| small.clone());
                *value = small;
            }
            Call::Get { .. } | Call::Scan { .. } | Call::Delete { .. } => return false,
        }
        self.execute(&call, Duration::ZERO).await.is_ok()
    }

    /// Retries a call until it succeeds, every node has rejected it, or `retry_time` is over. All calls here are safe to repeat.
    async fn execute(&mut self, call: &Call, retry_time: Duration) -> Result<(), Failure> {
        let (began, mut pause) = (Instant::now(), PAUSE_FIRST);
        let (mut earlier, mut rejections) = (None, 0);
        let sets_value = matches!(call, Call::Put { .. } | Call::Cas { .. });
        loop {
            let result = self.client.execute(call, Instant::now() + self.timeout).await;
            self.may_exist |= sets_value && !matches!(result.outcome, Outcome::Failed(_));
            let failure = match result.outcome {
                Outcome::Ok(_) => {
                    self.may_exist &= !matches!(call, Call::Delete { .. });
                    return Ok(());
                }
                Outcome::Failed(failure) | Outcome::Unknown(failure) => failure.or_earlier(earlier.take()),
            };
            rejections += usize::from(failure.kind == OutcomeKind::Rejected);
            if rejections >= self.client.endpoints().len() || began.elapsed() + pause >= retry_time {
                return Err(failure);
            }
            earlier = Some(failure);
            sleep(pause).await;
            pause *= 2;
        }
    }
}
