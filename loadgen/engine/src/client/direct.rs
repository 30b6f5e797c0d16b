//! The fast path: the first attempt of an operation is handed straight to a connection, without a task or a timer of
//! its own. Nearly every operation needs no more; a failed attempt continues in a [`RetryLoop`].

use std::sync::Arc;
use std::time::{Duration, Instant};

use stores::outcome::{Disposition, Failure, OperationResult};
use stores::wire::{CallId, Cancelled, Completion, Completions};

use super::endpoint::{AttemptReason, Endpoint};
use super::occupancy::Lease;
use super::retry_loop::{AttemptResult, OnRefusal, RetryLoop, is_claimed};
use super::{AttemptError, Call, Client, Reads};

/// Where, why and when an attempt is sent.
#[derive(Clone, Copy)]
pub(crate) struct AttemptSpec {
    /// The index of the endpoint.
    pub(crate) index: usize,
    pub(crate) reason: AttemptReason,
    pub(crate) began: Instant,
    pub(crate) deadline: Instant,
}

/// A first attempt that is in flight.
#[derive(Debug)]
pub(crate) struct FirstAttempt {
    index: usize,
    endpoint: Arc<Endpoint>,
    id: CallId,
    /// Counts the attempt as a request on its connection.
    _lease: Option<Lease>,
    pub(crate) began: Instant,
    deadline: Instant,
}

/// Result of a first attempt.
#[derive(Debug)]
pub(crate) enum AttemptOutcome {
    /// The operation has ended.
    Ended(OperationResult),
    /// The attempt failed; continue with [`Client::retry`].
    Failed(FailedAttempt),
}

/// A first attempt that failed.
#[derive(Debug)]
pub(crate) struct FailedAttempt {
    index: usize,
    began: Instant,
    at: Instant,
    error: AttemptError,
}

/// The classification of a failed attempt.
#[derive(Debug)]
pub(crate) struct ClassifiedFailure {
    pub(crate) disposition: Disposition,
    pub(crate) failure: Failure,
    /// The index of the endpoint that the error names as the leader.
    pub(crate) leader: Option<usize>,
    /// Whether only a store file says that the attempt was not executed.
    pub(crate) is_claimed: bool,
    pub(crate) took: Duration,
    pub(crate) at: Instant,
}

impl Client {
    /// Sends the first attempt of an operation. Its result will arrive in `completions` with `token`. Returns `None` if
    /// the endpoint is suspect: use [`Client::retry`] then.
    pub(crate) fn start_attempt(
        &self,
        call: &Call,
        timeout: Duration,
        began: Instant,
        token: u64,
        completions: &Arc<Completions>,
    ) -> Option<FirstAttempt> {
        let index = self.shared.first_endpoint(call);
        let endpoint = self.shared.endpoint(index);
        if endpoint.is_suspect() {
            return None;
        }
        let spec = AttemptSpec { index, reason: AttemptReason::First, began, deadline: began + timeout };
        Some(self.submit(endpoint, spec, call, token, completions))
    }

    /// Sends an attempt to the given endpoint, whatever its health. If it fails, continue with [`Client::classify`].
    pub(crate) fn start_attempt_at(
        &self,
        spec: AttemptSpec,
        call: &Call,
        token: u64,
        completions: &Arc<Completions>,
    ) -> FirstAttempt {
        self.submit(self.shared.endpoint(spec.index), spec, call, token, completions)
    }

    fn submit(
        &self,
        endpoint: Arc<Endpoint>,
        spec: AttemptSpec,
        call: &Call,
        token: u64,
        completions: &Arc<Completions>,
    ) -> FirstAttempt {
        let AttemptSpec { index, reason, began, deadline } = spec;
        endpoint.count_attempt(reason);
        self.shared.backoff.attempt_started();
        let serializable = self.shared.options.reads == Reads::Serializable;
        let (connection, lease) = endpoint.connection();
        let id = connection.submit(call, serializable, deadline - began, token, completions);
        FirstAttempt { index, endpoint, id, _lease: lease, began, deadline }
    }

    /// Classifies a failed attempt, for a caller that decides on retries itself.
    pub(crate) fn classify(&self, failed: FailedAttempt) -> ClassifiedFailure {
        let FailedAttempt { index, began, at, error } = failed;
        let endpoint = self.shared.endpoint(index);
        let (disposition, failure) = self.shared.classify(&error, &endpoint);
        let is_redirect = disposition == Disposition::Redirect;
        if is_redirect {
            endpoint.count_redirected_away();
        }
        ClassifiedFailure {
            disposition,
            leader: is_redirect.then(|| self.shared.hinted_endpoint(index, &error)).flatten(),
            is_claimed: is_claimed(&failure),
            failure,
            took: at.saturating_duration_since(began),
            at,
        }
    }

    /// The name in results of the node at the endpoint with this index, once known.
    pub(crate) fn node_name(&self, index: usize) -> Option<Arc<str>> {
        self.shared.endpoint(index).name()
    }

    /// Evaluates the completion of a first attempt.
    pub(crate) fn finish_attempt(
        &self,
        attempt: FirstAttempt,
        call: &Call,
        completion: Completion,
    ) -> AttemptOutcome {
        self.shared.backoff.attempt_ended();
        let Completion { at, result, .. } = completion;
        let result = match result {
            Ok(answer) => self.shared.decode(&attempt.endpoint, call, answer.body(), attempt.began, at),
            Err(error) => Err(AttemptError::from_call(error, at, attempt.deadline)),
        };
        match result {
            Ok(result) => {
                self.shared.update_preferred(attempt.index, call);
                AttemptOutcome::Ended(result)
            }
            Err(error) => AttemptOutcome::Failed(attempt.failed(error, at)),
        }
    }

    /// Cancels a first attempt whose deadline has passed. Returns it as an error if its result has already arrived.
    pub(crate) fn time_out_attempt(
        &self,
        attempt: FirstAttempt,
        now: Instant,
    ) -> Result<FailedAttempt, FirstAttempt> {
        let error = match attempt.id.cancel() {
            Cancelled::AlreadyDone => return Err(attempt),
            Cancelled::NotSent => AttemptError::NotSent,
            Cancelled::MaybeSent => AttemptError::Deadline,
        };
        self.shared.backoff.attempt_ended();
        Ok(attempt.failed(error, now))
    }

    /// Cancels a first attempt without evaluating it.
    pub(crate) fn cancel_attempt(&self, attempt: &FirstAttempt) {
        let _ = attempt.id.cancel();
        self.shared.backoff.attempt_ended();
    }

    /// Executes an operation with retries, after its first attempt if one has `failed`.
    pub(crate) async fn retry<'a>(
        &'a self,
        call: &'a Call,
        failed: Option<FailedAttempt>,
        deadline: Instant,
        on_refusal: Option<OnRefusal<'a>>,
    ) -> OperationResult {
        let retries = RetryLoop::new(&self.shared, call, deadline).reporting(on_refusal);
        match failed {
            Some(FailedAttempt { index, began, at, error }) => {
                let result = Err(error);
                retries.resume(AttemptResult { index, began, at, result }).await
            }
            None => retries.run().await,
        }
    }
}

impl FirstAttempt {
    fn failed(self, error: AttemptError, at: Instant) -> FailedAttempt {
        FailedAttempt { index: self.index, began: self.began, at, error }
    }
}
