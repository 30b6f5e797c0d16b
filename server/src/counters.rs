//! Counters of a node, updated by events and read by its metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use tonic::Status;

/// Counters updated by events.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) requests: [[AtomicU64; 3]; 2],
    pub(crate) elections_won: AtomicU64,
    pub(crate) snapshots_taken: AtomicU64,
    pub(crate) snapshots_failed: AtomicU64,
    pub(crate) snapshots_installed: AtomicU64,
    pub(crate) snapshots_sent: AtomicU64,
    pub(crate) snapshots_not_sent: AtomicU64,
    /// When the certificate in force expires, in Unix time; 0 without TLS.
    pub(crate) certificate_expiry: AtomicU64,
}

/// Kinds of client operations.
#[derive(Debug, Clone, Copy)]
pub enum Operation {
    /// An operation that changes nothing.
    Read,
    /// An operation that goes through the log.
    Write,
}

/// The outcome of an operation, as reported to the client.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Outcome {
    Ok,
    NotExecuted,
    /// Also used if the client disconnected before the response.
    Unknown,
}

impl Outcome {
    fn with(status: &Status) -> Outcome {
        let outcome = status.metadata().get(proto::metadata::OUTCOME);
        if outcome.is_some_and(|outcome| outcome == proto::metadata::NOT_EXECUTED) {
            Outcome::NotExecuted
        } else {
            Outcome::Unknown
        }
    }
}

impl Counters {
    /// Counts an operation when the returned guard is dropped, as unknown unless its outcome was set.
    pub(crate) fn begin(self: &Arc<Self>, operation: Operation) -> RequestGuard {
        RequestGuard { counters: Arc::clone(self), operation, outcome: Outcome::Unknown }
    }

    /// Counts an operation by its result.
    pub(crate) fn count_result<T>(&self, operation: Operation, outcome: &Result<T, Status>) {
        match outcome {
            Ok(_) => self.add(operation, Outcome::Ok),
            Err(status) => self.count_error(operation, status),
        }
    }

    /// Counts an operation that failed with this status.
    pub(crate) fn count_error(&self, operation: Operation, status: &Status) {
        self.add(operation, Outcome::with(status));
    }

    /// Counts an operation whose client disconnected before the response.
    pub(crate) fn count_disconnect(&self, operation: Operation) {
        self.add(operation, Outcome::Unknown);
    }

    fn add(&self, operation: Operation, outcome: Outcome) {
        self.requests[operation as usize][outcome as usize].fetch_add(1, Relaxed);
    }
}

/// Counts an operation when dropped.
pub(crate) struct RequestGuard {
    counters: Arc<Counters>,
    operation: Operation,
    outcome: Outcome,
}

impl RequestGuard {
    /// Sets the outcome from the response.
    pub(crate) fn set_outcome<T>(&mut self, answer: &Result<T, Status>) {
        self.outcome = match answer {
            Ok(_) => Outcome::Ok,
            Err(status) => Outcome::with(status),
        };
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.counters.add(self.operation, self.outcome);
    }
}
