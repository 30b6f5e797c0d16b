//! Outcomes of operations, and the classification of errors.
//!
//! An operation counts as *not executed* only if the store said so or if none of its bytes were sent. Otherwise a write
//! is unknown. A read has no effect, so a read without an answer has failed. Retries are the business of
//! the client.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, Instant};

use record::OutcomeKind;

/// A successful answer of the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Answer {
    /// The write was applied.
    Written {
        /// Raft index of the write.
        index: u64,
    },
    /// The value of a key.
    Read {
        /// `None` if the key is absent.
        value: Option<String>,
        /// Raft index of the key's last mutation.
        index: u64,
    },
    /// The key is absent now.
    Deleted {
        /// Raft index of the deletion.
        index: u64,
        /// Whether the key held a value before.
        existed: bool,
    },
    /// The compare-and-swap found the expected value and replaced it.
    Swapped {
        /// Raft index of the write.
        index: u64,
    },
    /// The compare-and-swap found another value and changed nothing.
    Mismatch {
        /// The value found; `None` if the key was absent.
        current: Option<String>,
        /// Raft index of the key's last mutation.
        index: u64,
    },
    /// A range was read.
    Scanned {
        /// Number of keys found.
        entries: u64,
        /// Raft index of the state that was read.
        index: u64,
    },
}

/// A sentinel in place of the index of a mismatch: the store has not said which value it found.
const NOTHING_REPORTED: u64 = u64::MAX;
/// A sentinel in place of the index of another answer: see [`Answer::may_be_truncated`].
pub(crate) const UNFRAMED: u64 = u64::MAX - 1;

impl Answer {
    /// Whether the answer came from a body that ended with its connection, so that a fault may have cut it short.
    #[inline]
    pub fn may_be_truncated(&self) -> bool {
        self.index_or_mark() == UNFRAMED
    }

    /// A compare-and-swap did not find the expected value, and that is all that the store says.
    pub fn bare_mismatch() -> Answer {
        Answer::Mismatch { current: None, index: NOTHING_REPORTED }
    }

    /// Whether this is [`Answer::bare_mismatch`], whose fields mean nothing.
    #[inline]
    pub fn is_bare_mismatch(&self) -> bool {
        matches!(self, Answer::Mismatch { index: NOTHING_REPORTED, .. })
    }

    /// The Raft index in the answer.
    #[inline]
    pub fn index(&self) -> u64 {
        match self.index_or_mark() {
            UNFRAMED => 0,
            index => index,
        }
    }

    #[inline]
    fn index_or_mark(&self) -> u64 {
        match self {
            Answer::Written { index }
            | Answer::Read { index, .. }
            | Answer::Deleted { index, .. }
            | Answer::Swapped { index }
            | Answer::Mismatch { index, .. }
            | Answer::Scanned { index, .. } => *index,
        }
    }

    /// The outcome of an operation with this answer, provided that the value read is intact.
    #[inline]
    pub fn kind(&self) -> OutcomeKind {
        match self {
            Answer::Read { value: None, .. } | Answer::Deleted { existed: false, .. } => {
                OutcomeKind::NotFound
            }
            Answer::Mismatch { .. } => OutcomeKind::CasConflict,
            _ => OutcomeKind::Ok,
        }
    }

    /// Whether the answer acknowledges a write.
    #[inline]
    pub fn is_acknowledged_write(&self) -> bool {
        matches!(self, Answer::Written { .. } | Answer::Deleted { .. } | Answer::Swapped { .. })
    }
}

/// Whether an operation was executed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The operation was executed.
    Ok(Answer),
    /// The operation was not executed and never will be.
    Failed(Failure),
    /// The operation may have been executed, or may be later.
    Unknown(Failure),
}

/// The outcome of an operation and the attempts that led to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperationResult {
    /// Whether the operation was executed.
    pub outcome: Outcome,
    /// Node that answered.
    pub node: Option<Arc<str>>,
    /// Term in which the node answered.
    pub term: Option<u64>,
    /// Attempts made because a node redirected the client.
    pub redirects: u32,
    /// Attempts after the first that were not redirects.
    pub retries: u32,
    /// Latency of the attempt that was answered.
    pub answered_after: Option<Duration>,
    /// Outcome and latency of each earlier attempt.
    pub refused: Vec<(OutcomeKind, Duration)>,
    /// When the operation ended.
    pub at: Instant,
}

impl OperationResult {
    /// A result without any attempt, ended at `at`.
    #[inline]
    pub fn without_answer(outcome: Outcome, at: Instant) -> OperationResult {
        OperationResult {
            outcome,
            node: None,
            term: None,
            redirects: 0,
            retries: 0,
            answered_after: None,
            refused: Vec::new(),
            at,
        }
    }

    /// The answer, if there is one.
    #[inline]
    pub fn answer(&self) -> Option<&Answer> {
        match &self.outcome {
            Outcome::Ok(answer) => Some(answer),
            Outcome::Failed(_) | Outcome::Unknown(_) => None,
        }
    }

    /// Whether the store answered.
    #[inline]
    pub fn is_ok(&self) -> bool {
        self.answer().is_some()
    }
}

/// Why an operation has no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failure {
    /// The kind of failure; never a kind that belongs to an answer.
    pub kind: OutcomeKind,
    /// The endpoint that caused the failure; empty if there is none.
    pub place: String,
    /// Details for the reader.
    pub detail: String,
}

/// Longest error detail that becomes part of a label.
const LABEL_CHARS_MAX: usize = 400;

impl Failure {
    pub fn new(kind: OutcomeKind, detail: impl Into<String>) -> Failure {
        Failure { kind, place: String::new(), detail: detail.into() }
    }

    /// The same failure, attributed to an endpoint.
    pub fn at(self, place: &str) -> Failure {
        Failure { place: place.to_owned(), ..self }
    }

    /// The label under which the error is counted: its kind, and the reason that the store or the connection gave. Endpoints are counted
    /// separately.
    pub fn label(&self) -> String {
        let has_no_reason =
            matches!(self.kind, OutcomeKind::TimeoutClient | OutcomeKind::Shed | OutcomeKind::Unfinished);
        if has_no_reason || self.detail.is_empty() {
            return self.kind.words().to_owned();
        }
        let detail: String = self.detail.chars().take(LABEL_CHARS_MAX).collect();
        format!("{}: {detail}", self.kind.words())
    }

    /// What to report of an operation that was repeated. The last repetition is often cut short by the deadline, or finds the connection
    /// closed, and then says less than an earlier one.
    pub fn or_earlier(self, earlier: Option<Failure>) -> Failure {
        let is_silent = match self.kind {
            OutcomeKind::TimeoutClient | OutcomeKind::Transport | OutcomeKind::Refused => true,
            // No node was asked.
            OutcomeKind::Unavailable => self.place.is_empty(),
            _ => false,
        };
        earlier.filter(|_| is_silent).unwrap_or(self)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.words())?;
        if !self.place.is_empty() {
            write!(f, ", at {}", self.place)?;
        }
        if !self.detail.is_empty() {
            write!(f, ": {}", self.detail)?;
        }
        Ok(())
    }
}

/// How the client reacts to an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Disposition {
    /// Not executed; the error names the leader: ask it at once.
    Redirect,
    /// Not executed; try another node after a pause.
    Elsewhere,
    /// Not executed because of overload or a conflict; try the same node after a pause.
    Again,
    /// Not executed, because nothing was sent.
    NotSent,
    /// Rejected for good: do not retry.
    Rejected,
    /// The operation may have been executed: do not retry.
    Ambiguous(OutcomeKind),
}

impl Disposition {
    /// The outcome kind of an attempt with this error, and of its operation if no later attempt succeeds.
    #[inline]
    pub fn kind(self) -> OutcomeKind {
        match self {
            Disposition::Redirect => OutcomeKind::NotLeader,
            Disposition::Elsewhere => OutcomeKind::Unavailable,
            Disposition::Again => OutcomeKind::Overloaded,
            Disposition::NotSent => OutcomeKind::Refused,
            Disposition::Rejected => OutcomeKind::Rejected,
            Disposition::Ambiguous(kind) => kind,
        }
    }
}

/// Why a node has not executed an operation that may succeed there a moment later: see [`Disposition::Again`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// The node is overloaded.
    Overload,
    /// Another operation on the same key came first.
    Conflict,
    /// The node's disk is full.
    Space,
}

impl Obstacle {
    /// The failure of an attempt to which the store gave this reason.
    pub fn failure(self, reason: &str) -> Failure {
        match self {
            Obstacle::Overload => Failure::new(OutcomeKind::Overloaded, reason),
            Obstacle::Conflict => Failure::new(OutcomeKind::Rejected, format!("conflict: {reason}")),
            Obstacle::Space => Failure::new(OutcomeKind::Rejected, reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_leave_out_details_that_vary() {
        let one = Failure::new(OutcomeKind::TimeoutClient, "127.0.0.1:1");
        let two = Failure::new(OutcomeKind::TimeoutClient, "127.0.0.1:2");
        assert_eq!(one.label(), two.label());
        let hint = "n2 leads at localhost:2";
        assert_eq!(
            Failure::new(OutcomeKind::NotLeader, hint).at("localhost:1").label(),
            format!("no leader reached before the deadline: {hint}")
        );
        let verbose = Failure::new(OutcomeKind::Unsure, "x".repeat(1000));
        assert!(verbose.label().len() < LABEL_CHARS_MAX + 40);
    }

    #[test]
    fn a_timeout_does_not_replace_the_words_of_the_store() {
        let full = Failure::new(OutcomeKind::Unsure, "database space exceeded").at("a:1");
        let timeout = Failure::new(OutcomeKind::TimeoutClient, "").at("a:1");
        let untried = Failure::new(OutcomeKind::Unavailable, "never tried");
        for silent in [timeout, untried] {
            assert_eq!(silent.clone().or_earlier(Some(full.clone())), full);
            assert_eq!(full.clone().or_earlier(Some(silent)), full);
        }
    }

    #[test]
    fn each_answer_has_its_outcome_kind() {
        let absent = Answer::Read { value: None, index: 1 };
        assert_eq!(absent.kind(), OutcomeKind::NotFound);
        let mismatch = Answer::Mismatch { current: None, index: 1 };
        assert_eq!(mismatch.kind(), OutcomeKind::CasConflict);
        assert_eq!(Answer::Written { index: 1 }.kind(), OutcomeKind::Ok);
        assert!(Answer::Written { index: 1 }.is_acknowledged_write() && !mismatch.is_acknowledged_write());
    }
}
