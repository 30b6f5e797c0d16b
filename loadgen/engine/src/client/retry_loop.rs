//! Executes one operation with retries, until it ends or its deadline passes.

use std::borrow::Cow;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::{Duration, Instant};

use record::OutcomeKind;
use storefile::Claim;
use stores::outcome::{Disposition, Failure, OperationResult, Outcome};
use tokio::time::{sleep, timeout_at};
use tracing::debug;

use super::endpoint::{AttemptReason, Endpoint};
use super::{AttemptError, Call, Reads, Shared};

/// The endpoint of the next attempt.
enum Next {
    Now(usize),
    AfterPause(usize),
}

/// Gets each refusal of a write that rests on a [`Claim`] or [rejects a swap](is_rejected_swap), and returns the write for the next attempt.
pub(crate) type OnRefusal<'a> = &'a mut (dyn FnMut(&Failure, Option<Arc<str>>) -> Call + Send);

/// The state of one operation between attempts.
pub(super) struct RetryLoop<'a> {
    shared: &'a Shared,
    call: Cow<'a, Call>,
    on_refusal: Option<OnRefusal<'a>>,
    deadline: Instant,
    attempts: u32,
    redirects: u32,
    retries: u32,
    pauses: u32,
    /// Whether the next attempt follows a leader hint.
    redirected: bool,
    /// Whether the leader hint holds for this operation only, because its key is being migrated.
    is_import: bool,
    /// Redirects since the last pause. Two nodes that point at each other must not cause a tight loop.
    consecutive_redirects: u32,
    last_error: Failure,
    /// The last refusal by a node that was responsible for the operation. It is more informative than later redirects or connection errors.
    refusal: Option<Failure>,
    /// What the last node that answered said about a leader that is not among the endpoints.
    unnamed_leader: Option<String>,
    refused: Vec<(OutcomeKind, Duration)>,
}

/// Result of one attempt.
#[derive(Debug)]
pub(super) struct AttemptResult {
    /// Index of the endpoint.
    pub(super) index: usize,
    /// When the attempt was sent.
    pub(super) began: Instant,
    /// When the result arrived.
    pub(super) at: Instant,
    /// The result of the operation if it was answered, or the error.
    pub(super) result: Result<OperationResult, AttemptError>,
}

/// Shortest time to the deadline for another attempt. With less, the attempt would probably time out, and turn a
/// definite failure into an unknown outcome.
const ATTEMPT_TIME_MIN: Duration = Duration::from_millis(10);
/// Redirects followed without a pause: one to the leader, and one more in case it has just changed.
const CONSECUTIVE_REDIRECTS_MAX: u32 = 2;

impl<'a> RetryLoop<'a> {
    pub(super) fn new(shared: &'a Shared, call: &'a Call, deadline: Instant) -> RetryLoop<'a> {
        RetryLoop {
            shared,
            call: Cow::Borrowed(call),
            on_refusal: None,
            deadline,
            attempts: 0,
            redirects: 0,
            retries: 0,
            pauses: 0,
            redirected: false,
            is_import: false,
            consecutive_redirects: 0,
            last_error: Failure::new(OutcomeKind::Unavailable, "never tried"),
            refusal: None,
            unnamed_leader: None,
            refused: Vec::new(),
        }
    }

    /// Makes the loop report refusals to `on_refusal`.
    pub(super) fn reporting(self, on_refusal: Option<OnRefusal<'a>>) -> RetryLoop<'a> {
        RetryLoop { on_refusal, ..self }
    }

    /// Executes the operation.
    pub(super) async fn run(self) -> OperationResult {
        let first = self.shared.first_endpoint(&self.call);
        self.run_from(first).await
    }

    /// Continues after a first attempt that was made without a retry loop.
    pub(super) async fn resume(mut self, attempted: AttemptResult) -> OperationResult {
        let endpoint = self.shared.endpoint(attempted.index);
        self.attempts = 1;
        match self.evaluate(&endpoint, attempted) {
            ControlFlow::Break(ended) => self.end(ended),
            ControlFlow::Continue(next) => match self.next_endpoint(next).await {
                Some(index) => self.run_from(index).await,
                None => self.fail_unexecuted(),
            },
        }
    }

    async fn run_from(mut self, mut index: usize) -> OperationResult {
        loop {
            let endpoint = self.shared.endpoint(index);
            let is_import = std::mem::take(&mut self.is_import);
            let next = if endpoint.is_usable(self.deadline).await {
                if Instant::now() >= self.deadline {
                    return self.fail_unexecuted();
                }
                self.count_attempt(&endpoint);
                let attempted =
                    attempt(self.shared, index, &endpoint, &self.call, is_import, self.deadline).await;
                match self.evaluate(&endpoint, attempted) {
                    ControlFlow::Break(ended) => return self.end(ended),
                    ControlFlow::Continue(next) => next,
                }
            } else {
                let reason = match endpoint.probe_error() {
                    Some(error) => format!("{} cannot be used: {error}", endpoint.address),
                    None => format!("{} does not answer", endpoint.address),
                };
                self.last_error = Failure::new(OutcomeKind::Unavailable, reason);
                // The hint led to a dead node, so the next attempt counts as a retry.
                self.redirected = false;
                Next::AfterPause(self.shared.fail_over(index))
            };
            index = match self.next_endpoint(next).await {
                Some(index) => index,
                None => return self.fail_unexecuted(),
            };
        }
    }

    /// The endpoint of the next attempt, after any pause; `None` if no time or no retry is left.
    async fn next_endpoint(&mut self, next: Next) -> Option<usize> {
        let retries_left = self.shared.options.retries.is_none_or(|most| self.retries < most);
        if !self.redirected && self.attempts > 0 && !retries_left {
            return None;
        }
        match next {
            Next::Now(index) => Some(index),
            Next::AfterPause(index) => self.pause().await.then_some(index),
        }
    }

    /// Decides after an attempt whether the operation has ended, or where to try next.
    fn evaluate(
        &mut self,
        endpoint: &Endpoint,
        attempted: AttemptResult,
    ) -> ControlFlow<OperationResult, Next> {
        let AttemptResult { index, began, at, result } = attempted;
        let error = match result {
            Ok(answered) => {
                self.shared.route_key(index, &self.call);
                return ControlFlow::Break(answered);
            }
            Err(error) => error,
        };
        let (disposition, failure) = self.shared.classify(&error, endpoint);
        debug!(endpoint = endpoint.address, ?disposition, %error, "attempt refused");
        self.refused.push((failure.kind, at.saturating_duration_since(began)));
        if disposition != Disposition::NotSent {
            self.unnamed_leader = self.shared.unnamed_leader(index, &error);
        }
        update_health(endpoint, disposition, began, at);
        let is_claimed = is_claimed(&failure);
        let next = match disposition {
            // Such an error names no leader, so each node is asked once before a pause.
            Disposition::Elsewhere
                if is_claimed && !(self.attempts as usize).is_multiple_of(self.shared.given) =>
            {
                Next::Now(self.shared.fail_over(index))
            }
            Disposition::Redirect => {
                endpoint.count_redirected_away();
                self.follow_hint(index, &error)
            }
            Disposition::Elsewhere | Disposition::NotSent => Next::AfterPause(self.shared.fail_over(index)),
            Disposition::Again => Next::AfterPause(index),
            Disposition::Rejected => {
                return ControlFlow::Break(OperationResult::without_answer(Outcome::Failed(failure), at));
            }
            Disposition::Ambiguous(_) => {
                self.shared.route_key(self.shared.fail_over(index), &self.call);
                let outcome = self.call.without_answer(failure);
                return ControlFlow::Break(OperationResult::without_answer(outcome, at));
            }
        };
        if let Some(on_refusal) = &mut self.on_refusal
            && (is_claimed || is_rejected_swap(&self.call, &failure))
        {
            self.call = Cow::Owned(on_refusal(&failure, endpoint.name()));
        }
        match disposition {
            Disposition::Elsewhere | Disposition::Again => self.refusal = Some(failure),
            _ => self.last_error = failure,
        }
        ControlFlow::Continue(next)
    }

    fn follow_hint(&mut self, index: usize, error: &AttemptError) -> Next {
        match self.shared.hinted_endpoint(index, error) {
            Some(leader) if leader != index && self.shared.options.follow_redirects => {
                self.shared.prefer(leader);
                self.redirected = true;
                self.is_import =
                    self.shared.slot_redirect(error).is_some_and(|redirect| redirect.is_temporary);
                self.consecutive_redirects += 1;
                if self.consecutive_redirects > CONSECUTIVE_REDIRECTS_MAX {
                    Next::AfterPause(leader)
                } else {
                    Next::Now(leader)
                }
            }
            _ => Next::AfterPause(self.shared.fail_over(index)),
        }
    }

    fn count_attempt(&mut self, endpoint: &Endpoint) {
        let reason = match (self.attempts, std::mem::take(&mut self.redirected)) {
            (0, _) => AttemptReason::First,
            (_, true) => AttemptReason::Redirect,
            (_, false) => AttemptReason::Retry,
        };
        self.redirects += u32::from(reason == AttemptReason::Redirect);
        self.retries += u32::from(reason == AttemptReason::Retry);
        self.attempts += 1;
        endpoint.count_attempt(reason);
    }

    /// Sleeps before the next attempt; false if the deadline would pass first.
    async fn pause(&mut self) -> bool {
        let pause = self.shared.pause(self.pauses);
        self.pauses += 1;
        self.consecutive_redirects = 0;
        if Instant::now() + pause + ATTEMPT_TIME_MIN >= self.deadline {
            return false;
        }
        let _pause = self.shared.backoff.pause();
        sleep(pause).await;
        true
    }

    /// Fails the operation. No attempt was executed, so the outcome is certain.
    fn fail_unexecuted(mut self) -> OperationResult {
        let failure = match self.unnamed_leader.take() {
            Some(leader) => Failure::new(OutcomeKind::NotLeader, leader),
            None => self.refusal.take().unwrap_or_else(|| self.last_error.clone()),
        };
        self.end(OperationResult::without_answer(Outcome::Failed(failure), Instant::now()))
    }

    /// Adds the attempts to the result.
    fn end(self, result: OperationResult) -> OperationResult {
        OperationResult { redirects: self.redirects, retries: self.retries, refused: self.refused, ..result }
    }
}

/// Whether only a store file says that the attempt was not executed.
pub(super) fn is_claimed(failure: &Failure) -> bool {
    matches!(Claim::of(&failure.detail), Some((Claim::Fail(_), _)))
}

/// Whether the store has rejected a compare-and-swap, as it does in a conflict.
pub(crate) fn is_rejected_swap(call: &Call, failure: &Failure) -> bool {
    matches!(call, Call::Cas { .. }) && failure.kind == OutcomeKind::Rejected
}

/// Updates the health of an endpoint after an error.
fn update_health(endpoint: &Endpoint, disposition: Disposition, began: Instant, at: Instant) {
    match disposition {
        Disposition::NotSent | Disposition::Ambiguous(OutcomeKind::Transport) => endpoint.connection_lost(),
        Disposition::Ambiguous(OutcomeKind::TimeoutClient) => endpoint.attempt_timed_out(began),
        _ => endpoint.answered("", at),
    }
}

/// Sends the operation once and waits for the result.
async fn attempt(
    shared: &Shared,
    index: usize,
    endpoint: &Endpoint,
    call: &Call,
    is_import: bool,
    deadline: Instant,
) -> AttemptResult {
    let began = Instant::now();
    let remaining = deadline.saturating_duration_since(began);
    let _in_flight = shared.backoff.attempt();
    let serializable = shared.options.reads == Reads::Serializable;
    let (connection, _lease) = endpoint.connection_for(is_import);
    let sent = connection.call(call, serializable, remaining);
    let result = match timeout_at(deadline.into(), sent).await {
        Ok(Ok(answer)) => shared.decode(endpoint, call, answer.body(), began, Instant::now()),
        Ok(Err(error)) => Err(AttemptError::from_call(error, Instant::now(), deadline)),
        // The request may have been sent, so it may be executed.
        Err(_) => Err(AttemptError::Deadline),
    };
    AttemptResult { index, began, at: Instant::now(), result }
}
