//! A node may exit or fail to start if it was removed from its cluster, if its data was damaged or restored, or if its disk fails.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use judge::facts::{Cause, FailedNode};
use record::Nanos;
use record::nanos::to_nanos;

use super::ClusterError;
use super::errors::failure_of;

/// Whether a node may fail, and how it has failed. Clones share the state.
#[derive(Debug, Clone, Default)]
pub struct Excuse(Arc<Mutex<State>>);

/// An exit or a failed start that was no error, because of its `cause`.
#[derive(Debug)]
pub struct ExcusedFailure {
    pub cause: Cause,
    pub noticed: Instant,
    pub error: ClusterError,
}

impl ExcusedFailure {
    /// The fact, for this node, in a run whose clock shows `now`.
    pub fn of_node(self, node: &str, now: Nanos) -> FailedNode {
        let failed = failure_of(&self.error, now.saturating_sub(to_nanos(self.noticed.elapsed())));
        FailedNode { node: Some(node.to_owned()), after: Some(self.cause), ..failed }
    }
}

#[derive(Debug, Default)]
struct State {
    cause: Option<Cause>,
    expects_disk_errors: bool,
    failure: Option<String>,
    all_failures: Vec<ExcusedFailure>,
    times_ready: u32,
}

impl Excuse {
    /// While there is a cause, an exit or a failed start is no error, and is kept for [`Excuse::take_failure`].
    pub fn set(&self, cause: Option<Cause>) {
        let mut state = self.lock();
        (state.cause, state.failure) = (cause, None);
    }

    /// Excuses the exit of the current process, whatever other cause there is.
    pub fn expect_disk_errors(&self, expects: bool) {
        self.lock().expects_disk_errors = expects;
    }

    pub fn expects_disk_errors(&self) -> bool {
        self.lock().expects_disk_errors
    }

    /// Takes back the excuse of a failure whose cause did not occur.
    pub fn retract(&self, failure: &str) {
        self.lock().all_failures.pop_if(|last| last.error.to_string() == failure);
    }

    /// The node gets a new process.
    pub fn note_start(&self) {
        let mut state = self.lock();
        (state.failure, state.expects_disk_errors) = (None, false);
    }

    /// Every excused failure so far. Returned once.
    pub fn take_all_failures(&self) -> Vec<ExcusedFailure> {
        std::mem::take(&mut self.lock().all_failures)
    }

    /// How often the node has been found ready.
    pub fn times_ready(&self) -> u32 {
        self.lock().times_ready
    }

    pub fn note_ready(&self) {
        self.lock().times_ready += 1;
    }

    /// How the node has failed since its last start. Returned once.
    pub fn take_failure(&self) -> Option<String> {
        self.lock().failure.take()
    }

    /// The error, unless it is excused. A kill by somebody else never is, nor is a [disorderly](ClusterError::Disorderly) end.
    pub fn judge(&self, error: ClusterError) -> Result<(), ClusterError> {
        use ClusterError::{Crashed, EndedEarly, OnHost};
        let mut state = self.lock();
        if let Some(cause) = state.expects_disk_errors.then_some(Cause::DiskError).or(state.cause)
            && (error.is_late_start()
                || matches!(error, Crashed { .. } | EndedEarly { .. } | OnHost { is_crash: true, .. }))
        {
            state.failure = Some(error.to_string());
            state.all_failures.push(ExcusedFailure { cause, noticed: Instant::now(), error });
            return Ok(());
        }
        Err(error)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_may_give_up_for_any_cause_but_crash_for_none() {
        use Cause::{Damage, DiskError, EarlierDamage, FailedSync, Removal, Restore};
        let exit =
            || ClusterError::OnHost { host: "a".to_owned(), what: "it ended".to_owned(), is_crash: true };
        for cause in [Removal, Damage, EarlierDamage, Restore, DiskError, FailedSync] {
            let excuse = Excuse::default();
            excuse.set(Some(cause));
            excuse.expect_disk_errors(cause == DiskError);
            assert!(excuse.judge(exit()).is_ok(), "{cause:?}");
            assert!(
                excuse.judge(ClusterError::Disorderly(Box::new(exit()))).is_err_and(|end| end.is_crash())
            );
        }
    }
}
