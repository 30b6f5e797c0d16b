//! Locks with a time to live (TTL), at one node of any store that has them.

use std::time::Duration;

use super::{BoxFuture, Malformed};
use crate::outcome::Disposition;
use crate::wire::{CallError, Options, RpcStatus, Security};

/// Acquires, renews and releases locks at one node. It never retries, and the caller enforces the timeout. No two acquires have the same owner.
pub trait LockClient: Send + Sync {
    /// Takes the lock if it is free, without waiting for it.
    fn acquire<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<Acquisition, LockError>>;

    /// Starts the TTL again if this owner holds the lock. Returns whether it did. No owner renews a lock after its release.
    fn renew<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<bool, LockError>>;

    /// Frees the lock if this owner holds it. Returns whether it did.
    fn release<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<bool, LockError>>;
}

/// What a [`LockClient`] is made from.
#[derive(Clone)]
pub struct LockOptions {
    /// The TTL that each acquire and each renewal asks for.
    pub ttl: Duration,
    /// The timeout of an operation.
    pub timeout: Duration,
    /// TLS and credentials.
    pub security: Security,
}

impl LockOptions {
    pub(crate) fn wire(&self) -> Options {
        Options::for_one_caller(self.timeout)
    }
}

/// The answer to an acquire.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum Acquisition {
    /// The owner holds the lock.
    Granted {
        /// The fencing token, if the store has any.
        token: Option<u64>,
        /// The TTL that the store has chosen, if it says so.
        ttl: Option<Duration>,
    },
    /// Another owner holds the lock.
    Refused {
        /// That owner, if the store names it.
        holder: Option<String>,
    },
}

/// An operation without an answer, with the error as text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LockError {
    /// It has not changed the lock, and never will.
    Failed(String),
    /// It may have changed the lock, or may still do so.
    Unknown(String),
}

impl LockError {
    pub(crate) fn of(error: &CallError, disposition: impl Fn(&RpcStatus) -> Disposition) -> LockError {
        if error.is_definite(disposition) {
            LockError::Failed(error.to_string())
        } else {
            LockError::Unknown(error.to_string())
        }
    }

    /// The same error in a step that cannot change the lock.
    pub(crate) fn without_effect(self) -> LockError {
        let (LockError::Failed(text) | LockError::Unknown(text)) = self;
        LockError::Failed(text)
    }
}

impl From<Malformed> for LockError {
    fn from(malformed: Malformed) -> LockError {
        LockError::Unknown(malformed.to_string())
    }
}
