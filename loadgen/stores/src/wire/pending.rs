//! Calls in flight: where their results go, and how they are cancelled.

use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Instant;

use tokio::sync::oneshot;
use tokio::task::AbortHandle;

use super::connection::Link;
use super::{Answer, CallError, Cancelled, Carrier, Completion, Completions};

/// Where the result of a call goes.
pub enum Reply {
    /// Into a queue, with this token.
    Queue(u64, Arc<Completions>),
    /// To the caller that waits for it.
    One(oneshot::Sender<Result<Answer, CallError>>),
    /// To a function, with the time of its arrival. It runs while the connection is locked, so it must not make a call.
    Function(Box<dyn FnOnce(Result<Answer, CallError>, Instant) + Send + Sync>),
}

impl fmt::Debug for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Reply")
    }
}

/// A call in flight.
pub struct CallId {
    pub(super) holder: Holder,
    pub(super) number: u64,
}

/// What executes a call.
pub(super) enum Holder {
    /// The call has ended at once.
    Nothing,
    Link(Arc<Link>),
    Carrier(Arc<dyn Carrier>),
    /// A task, and the reply until it is used.
    Task(AbortHandle, Arc<Mutex<Option<Reply>>>),
}

impl fmt::Debug for CallId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CallId").field("number", &self.number).finish_non_exhaustive()
    }
}

/// Waits for the answer to a call, which is cancelled if the future is dropped.
pub(crate) async fn finished(
    call: CallId,
    answer: oneshot::Receiver<Result<Answer, CallError>>,
) -> Result<Answer, CallError> {
    let _cancel_on_drop = CancelOnDrop(call);
    let ended = answer.await;
    ended.unwrap_or_else(|_| Err(CallError::lost("the connection task has ended")))
}

/// Cancels a call when dropped, unless it has ended.
struct CancelOnDrop(CallId);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        let _ = self.0.cancel();
    }
}

impl CallId {
    pub(super) fn carried(carrier: Arc<dyn Carrier>, number: u64) -> CallId {
        let holder = Holder::Carrier(carrier);
        CallId { holder, number }
    }

    /// An operation of several calls, in a task. If it is cancelled, it counts as perhaps sent.
    pub(crate) fn spawned(
        calls: impl Future<Output = Result<Answer, CallError>> + Send + 'static,
        reply: Reply,
    ) -> CallId {
        let reply = Arc::new(Mutex::new(Some(reply)));
        let own = Arc::clone(&reply);
        let task = tokio::spawn(async move {
            let result = calls.await;
            if let Some(reply) = own.lock().unwrap_or_else(PoisonError::into_inner).take() {
                reply.send(result, Instant::now());
            }
        });
        CallId { holder: Holder::Task(task.abort_handle(), reply), number: 0 }
    }

    /// Cancels the call, so that its completion never arrives unless it has ended already. Returns whether the server
    /// may have received it.
    pub fn cancel(&self) -> Cancelled {
        match &self.holder {
            Holder::Link(link) => link.cancel(self.number),
            Holder::Carrier(carrier) => carrier.cancel(self.number),
            Holder::Task(task, reply) => {
                task.abort();
                let unused = reply.lock().unwrap_or_else(PoisonError::into_inner).take();
                unused.map_or(Cancelled::AlreadyDone, |_| Cancelled::MaybeSent)
            }
            Holder::Nothing => Cancelled::AlreadyDone,
        }
    }
}

impl Reply {
    /// Delivers a result that has arrived at `at`.
    pub(crate) fn send(self, result: Result<Answer, CallError>, at: Instant) {
        match self {
            Reply::Queue(token, completions) => completions.push(Completion { token, at, result }),
            // The receiver is gone if the caller has cancelled.
            Reply::One(reply) => drop(reply.send(result)),
            Reply::Function(function) => function(result, at),
        }
    }
}
