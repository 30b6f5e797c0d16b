//! The operations on locks, as `locks.jsonl` has them.

use analysis::timeline::Span;
use record::{Event, EventKind, Function, Nanos, Value};
use serde::{Deserialize, Serialize};

use crate::workloads::workload::{Attempt, Operation};

/// The kinds of requests, in the order of their outages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    Acquire,
    Renew,
    Release,
}

/// One attempt to acquire, renew or release a lock at one node.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct LockOperation {
    pub client: u32,
    pub f: Verb,
    pub name: String,
    /// Each acquire has a new owner, which its renewals and its release repeat.
    pub owner: String,
    pub node: String,
    pub invoked: Nanos,
    /// When the client stopped waiting.
    pub completed: Nanos,
    #[serde(flatten)]
    pub outcome: LockOutcome,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum LockOutcome {
    /// `ttl` is the one that was asked for, unless the store has named another.
    Granted {
        token: Option<u64>,
        ttl: Nanos,
    },
    Refused {
        holder: Option<String>,
    },
    Renewed,
    Released,
    /// A renewal or a release has found that its owner no longer holds the lock.
    NotHeld,
    Fail {
        error: String,
    },
    Unknown {
        error: String,
    },
}

impl LockOperation {
    pub(super) fn is_grant(&self) -> bool {
        matches!(self.outcome, LockOutcome::Granted { .. })
    }

    /// Whether it has begun a TTL.
    pub(super) fn is_lease(&self) -> bool {
        self.is_grant() || self.outcome == LockOutcome::Renewed
    }

    pub(super) fn is_refusal(&self) -> bool {
        matches!(self.outcome, LockOutcome::Refused { .. })
    }

    pub(super) fn token(&self) -> Option<u64> {
        match self.outcome {
            LockOutcome::Granted { token, .. } => token,
            _ => None,
        }
    }

    /// The invocation and the completion, as in a proof. The history of a proof has no renewals, so one is shown as a further acquire.
    pub(super) fn events(&self) -> (Event, Option<Event>) {
        let (f, owner) = match self.f {
            Verb::Acquire => (Function::Acquire, self.owner.clone()),
            Verb::Renew => (Function::Acquire, format!("{} (renewal)", self.owner)),
            Verb::Release => (Function::Release, self.owner.clone()),
        };
        let event = |kind, time| {
            Event::bare(self.client.into(), kind, f, self.name.clone(), Value::One(owner.clone()), time)
        };
        let (kind, error) = match &self.outcome {
            LockOutcome::Granted { .. } | LockOutcome::Renewed | LockOutcome::Released => {
                (EventKind::Ok, None)
            }
            LockOutcome::Refused { .. } => (EventKind::Fail, Some("the lock is held")),
            LockOutcome::NotHeld => (EventKind::Fail, Some("not the holder")),
            LockOutcome::Fail { error } => (EventKind::Fail, Some(error.as_str())),
            LockOutcome::Unknown { error } => (EventKind::Info, Some(error.as_str())),
        };
        let end = Event {
            node: Some(self.node.clone()),
            error: error.map(str::to_owned),
            ..event(kind, self.completed)
        };
        (event(EventKind::Invoke, self.invoked), Some(end))
    }
}

impl Operation for LockOperation {
    fn attempt(&self) -> Attempt<'_> {
        let error = match &self.outcome {
            LockOutcome::Fail { error } | LockOutcome::Unknown { error } => Some(error.as_str()),
            _ => None,
        };
        Attempt {
            span: Span {
                node: Some(&self.node),
                key: Some(&self.name),
                from: self.invoked,
                until: self.completed,
                is_final: false,
            },
            kind: self.f as usize,
            is_served: error.is_none() && self.outcome != LockOutcome::NotHeld,
            error,
        }
    }

    fn forget(&mut self) {
        let error = "its answer does not count".to_owned();
        self.outcome = LockOutcome::Unknown { error };
    }

    fn cut_off(&mut self, now: Nanos) {
        self.completed = self.completed.min(now);
    }
}
