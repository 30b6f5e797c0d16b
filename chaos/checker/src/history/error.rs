//! Errors in the events of a history.

use record::Nanos;

/// Why a sequence of events is not a valid history. Events are numbered from 1.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// A completion without an invocation.
    #[error("event {event}: process {process} completes an operation that it never invoked")]
    CompletionWithoutInvocation {
        /// The number of the event.
        event: usize,
        /// The process of the event.
        process: u64,
    },
    /// A process has two open operations.
    #[error(
        "event {event}: process {process} invokes an operation while the one of event {open} is still open"
    )]
    TwoOpen {
        /// The number of the event.
        event: usize,
        /// The process of the event.
        process: u64,
        /// The invocation of the open operation.
        open: usize,
    },
    /// A process continues after an operation of unknown outcome, which may still be open.
    #[error(
        "event {event}: process {process} is reused after an operation of unknown outcome (event {unknown})"
    )]
    ReusedAfterInfo {
        /// The number of the event.
        event: usize,
        /// The process of the event.
        process: u64,
        /// The completion of unknown outcome.
        unknown: usize,
    },
    /// The times of a process decrease.
    #[error("event {event}: the time of process {process} decreases from {before} ns to {after} ns")]
    TimeBackwards {
        /// The number of the event.
        event: usize,
        /// The process of the event.
        process: u64,
        /// The time of its previous event.
        before: Nanos,
        /// The time of this event.
        after: Nanos,
    },
    /// A completion does not match its invocation.
    #[error("event {event}: process {process} completes another operation than it invoked in event {began}")]
    Mismatch {
        /// The number of the event.
        event: usize,
        /// The process of the event.
        process: u64,
        /// The invocation.
        began: usize,
    },
    /// The value does not have the form that the function needs, for example a write of two values.
    #[error("event {event}: invalid value for {function}")]
    ValueShape {
        /// The number of the event.
        event: usize,
        /// The function of the event.
        function: &'static str,
    },
    /// A time does not fit the signed 64-bit nanoseconds of the checkers.
    #[error("event {event}: the time {time} ns is too large")]
    TimeTooLarge {
        /// The number of the event.
        event: usize,
        /// The time of the event.
        time: Nanos,
    },
}
