//! Transactions that append to lists and read them, at one node of any store that has them.

use std::time::Duration;

use record::transaction::Step;

use super::{BoxFuture, Malformed, Target};
use crate::outcome::{Disposition, Obstacle};
use crate::store::connect::DirectError;
use crate::wire::{CallError, Options, RpcStatus, Security};

/// The result of a transaction: the list of each of its reads, in their order.
pub type Lists = Vec<Vec<String>>;

/// Runs one transaction at a time at one node. It never repeats one that may have been seen.
pub trait TransactionClient: Send {
    /// Runs a transaction, and sets `may_commit` before it sends anything that could commit it. The future may be dropped at any time.
    fn attempt<'a>(
        &'a mut self,
        steps: &'a [Step],
        may_commit: &'a mut bool,
    ) -> BoxFuture<'a, Result<Lists, TransactionError>>;

    /// Deletes lists, if they are kept apart from the keys of the load. Otherwise they are deleted like those.
    fn delete_lists<'a>(&'a mut self, _keys: &'a [String]) -> Option<BoxFuture<'a, Result<(), String>>> {
        None
    }
}

impl dyn TransactionClient {
    /// Runs a transaction within `timeout`. Returns its steps, with a list for each read.
    ///
    /// # Errors
    /// Unless it has committed. Only the commit can have an unknown outcome.
    pub async fn execute(
        &mut self,
        steps: &[Step],
        timeout: Duration,
    ) -> Result<Vec<Step>, TransactionError> {
        let mut may_commit = false;
        let result = tokio::time::timeout(timeout, self.attempt(steps, &mut may_commit)).await;
        let late = || TransactionError::Unknown("no answer before the deadline".to_owned());
        let mut lists = match result.unwrap_or_else(|_| Err(late())) {
            Ok(lists) => lists.into_iter(),
            Err(TransactionError::Unknown(error)) if !may_commit => {
                return Err(TransactionError::Failed(error));
            }
            Err(error) => return Err(error),
        };
        let mut steps = steps.to_vec();
        for step in &mut steps {
            if let Step::Read { list, .. } = step {
                *list = Some(lists.next().ok_or(Malformed("a read has no result".into()))?);
            }
        }
        Ok(steps)
    }
}

/// What a [`TransactionClient`] is made from.
#[derive(Clone)]
pub struct TransactionOptions {
    pub timeout: Duration,
    /// TLS and credentials.
    pub security: Security,
}

impl TransactionOptions {
    pub(crate) fn wire(&self) -> Options {
        Options::for_one_caller(self.timeout)
    }
}

/// A transaction that is not known to have committed, with the error as text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TransactionError {
    /// It was rolled back because of another transaction.
    Conflict(String),
    /// It has not committed for another reason, and never will.
    Failed(String),
    /// It may have committed, or may still do so.
    Unknown(String),
}

impl TransactionError {
    /// An error of a store, as its client classifies it.
    pub(crate) fn of_status(status: &RpcStatus, target: &dyn Target) -> TransactionError {
        let text = status.message.clone();
        match target.disposition(status) {
            Disposition::Ambiguous(_) => TransactionError::Unknown(text),
            _ if target.obstacle(status) == Obstacle::Conflict => TransactionError::Conflict(text),
            _ => TransactionError::Failed(text),
        }
    }

    pub(crate) fn of_direct(error: DirectError, target: &dyn Target) -> TransactionError {
        match error {
            DirectError::Store(status) => TransactionError::of_status(&status, target),
            other => TransactionError::Unknown(other.to_string()),
        }
    }

    pub(crate) fn of_call(
        error: &CallError,
        disposition: impl Fn(&RpcStatus) -> Disposition,
    ) -> TransactionError {
        if error.is_definite(disposition) {
            TransactionError::Failed(error.to_string())
        } else {
            TransactionError::Unknown(error.to_string())
        }
    }
}

impl From<Malformed> for TransactionError {
    fn from(malformed: Malformed) -> TransactionError {
        TransactionError::Unknown(malformed.to_string())
    }
}

/// An element as a part of a value, in a store without lists.
pub(crate) fn encode_element(element: &str) -> String {
    format!("{element},")
}

/// The elements in a value that [`encode_element`] has built.
pub(crate) fn decode_list(value: &str) -> Vec<String> {
    value.split_terminator(',').map(str::to_owned).collect()
}

pub(crate) fn has_appends(steps: &[Step]) -> bool {
    steps.iter().any(|step| matches!(step, Step::Append { .. }))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Never answers, before or after it has sent the commit.
    struct Silent {
        commits: bool,
    }

    impl TransactionClient for Silent {
        fn attempt<'a>(
            &'a mut self,
            _: &'a [Step],
            may_commit: &'a mut bool,
        ) -> BoxFuture<'a, Result<Lists, TransactionError>> {
            *may_commit = self.commits;
            Box::pin(std::future::pending())
        }
    }

    #[tokio::test]
    async fn a_timeout_is_unknown_only_once_the_commit_was_sent() {
        for commits in [false, true] {
            let mut client: Box<dyn TransactionClient> = Box::new(Silent { commits });
            let result = client.execute(&[], Duration::from_millis(1)).await;
            assert_eq!(matches!(result, Err(TransactionError::Unknown(_))), commits, "{result:?}");
            assert_eq!(matches!(result, Err(TransactionError::Failed(_))), !commits, "{result:?}");
        }
    }
}
