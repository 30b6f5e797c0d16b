//! Errors of a single attempt.

use std::fmt;
use std::time::{Duration, Instant};

use stores::target::Malformed;
use stores::wire::CallError;

/// Why an attempt failed.
#[derive(Debug)]
pub(crate) enum AttemptError {
    /// The deadline passed, and the request may have been sent.
    Deadline,
    /// The deadline passed before any of the request was sent.
    NotSent,
    /// The connection failed, or the server returned an error.
    Wire(CallError),
    /// The response could not be decoded.
    Malformed(Malformed),
}

/// How much earlier than this process the server may notice that a deadline has passed: the precision of timers here.
const DEADLINE_TOLERANCE: Duration = Duration::from_millis(2);

impl AttemptError {
    /// Classifies an error that arrived at `at`. Servers that enforce the deadline themselves, as gRPC asks them to,
    /// reset the stream when it passes, and may notice it first.
    pub(crate) fn from_call(error: CallError, at: Instant, deadline: Instant) -> AttemptError {
        match error {
            CallError::Lost { .. } if at + DEADLINE_TOLERANCE >= deadline => AttemptError::Deadline,
            error => AttemptError::Wire(error),
        }
    }
}

impl fmt::Display for AttemptError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AttemptError::Deadline => f.write_str("no answer before the deadline"),
            AttemptError::NotSent => f.write_str("not sent before the deadline"),
            AttemptError::Wire(error) => error.fmt(f),
            AttemptError::Malformed(error) => error.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stream_reset_at_the_deadline_is_a_timeout() {
        let began = Instant::now();
        let deadline = began + Duration::from_millis(50);
        let reset = |after| {
            let reason = "the server reset the stream (CANCEL)".to_owned();
            AttemptError::from_call(
                CallError::Lost { reason },
                began + Duration::from_millis(after),
                deadline,
            )
        };
        assert!(matches!(reset(49), AttemptError::Deadline));
        assert!(matches!(reset(51), AttemptError::Deadline));
        assert!(matches!(reset(5), AttemptError::Wire(CallError::Lost { .. })));
    }
}
