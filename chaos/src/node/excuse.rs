//! A node may exit or fail to start if it was removed from its cluster, or if its data was damaged.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::NodeError;

/// Whether a node may fail, and how it has. Clones share that.
#[derive(Debug, Clone, Default)]
pub(crate) struct Excuse(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    holds: bool,
    failure: Option<String>,
}

impl Excuse {
    /// While it holds, an exit or a failed start is no error, and is kept for [`Excuse::take_failure`].
    pub(crate) fn set(&self, holds: bool) {
        *self.lock() = State { holds, failure: None };
    }

    /// How the node has failed since its last start. Returned once.
    pub(crate) fn take_failure(&self) -> Option<String> {
        self.lock().failure.take()
    }

    /// The error, unless it is excused. A kill by somebody else never is.
    pub(super) fn judge(&self, error: NodeError) -> Result<(), NodeError> {
        use NodeError::{Crashed, EndedEarly, NotReady};
        let mut state = self.lock();
        if state.holds && matches!(error, Crashed { .. } | EndedEarly { .. } | NotReady { .. }) {
            state.failure = Some(error.to_string());
            return Ok(());
        }
        Err(error)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
