//! Clients that are neither a codec nor a single call of gRPC for each request.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;

use super::{
    Answer, CallError, CallId, Cancelled, Completions, Connection, Reply, Request, Security, finished,
};

/// Turns each request into calls of gRPC, and their results into one that the target decodes. It keeps the rules of a connection.
pub trait Interpreter: fmt::Debug + Send + Sync {
    /// The security of a new connection to `address`, for which the user has given this one.
    fn security(&self, address: &str, given: Security) -> Security;

    /// Starts a request, whose result goes to `reply`.
    fn start(self: Arc<Self>, wire: &Connection, request: Request, timeout: Duration, reply: Reply)
    -> CallId;
}

/// Takes requests to one node, by other means than a socket of this process. It keeps the rules of a connection: a call ends
/// once, and is *not sent* only if that is certain.
pub trait Carrier: fmt::Debug + Send + Sync {
    /// Starts a call, whose result goes to `reply`. The caller gives it up after `timeout`. Returns its number.
    fn start(&self, request: Request, timeout: Duration, reply: Reply) -> u64;

    /// Cancels a call: see [`CallId::cancel`].
    fn cancel(&self, number: u64) -> Cancelled;

    /// The latest request that was sent and its response, if there is one, as they were written.
    fn last_exchange(&self) -> Option<(String, Option<String>)>;
}

impl dyn Carrier {
    /// Like [`Connection::submit_request`](super::Connection::submit_request).
    pub(crate) fn submit_request(
        self: &Arc<Self>,
        request: Request,
        timeout: Duration,
        token: u64,
        completions: &Arc<Completions>,
    ) -> CallId {
        let number = self.start(request, timeout, Reply::Queue(token, Arc::clone(completions)));
        CallId::carried(Arc::clone(self), number)
    }

    /// Like [`Connection::request`](super::Connection::request).
    pub(crate) async fn request(
        self: &Arc<Self>,
        request: Request,
        timeout: Duration,
    ) -> Result<Answer, CallError> {
        let (reply, answer) = oneshot::channel();
        let number = self.start(request, timeout, Reply::One(reply));
        finished(CallId::carried(Arc::clone(self), number), answer).await
    }
}
