//! The requests `acquire`, `renew` and `release`. They go to the processes of the load.

use serde_json::{Value, json};

use super::Route;
use super::protocol::RequestKind;
use crate::declared::answer::{self, Executed};
use crate::target::{Acquisition, BoxFuture, LockClient, LockError, LockOptions};
use crate::wire::Answer;

pub(super) struct Locks {
    pub(super) route: Route,
    pub(super) options: LockOptions,
}

impl LockClient for Locks {
    fn acquire<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<Acquisition, LockError>> {
        Box::pin(async move {
            let ttl_ms = self.options.ttl.as_millis() as u64;
            let request = json!({ "f": "acquire", "key": name, "owner": owner, "ttl_ms": ttl_ms });
            let answer = self.send(RequestKind::Acquire, request).await?;
            Ok(serde_json::from_slice(answer.body()).expect("the dispatch has encoded it"))
        })
    }

    fn renew<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<bool, LockError>> {
        let ttl_ms = self.options.ttl.as_millis() as u64;
        Box::pin(self.if_held(json!({ "f": "renew", "key": name, "owner": owner, "ttl_ms": ttl_ms })))
    }

    fn release<'a>(&'a self, name: &'a str, owner: &'a str) -> BoxFuture<'a, Result<bool, LockError>> {
        Box::pin(self.if_held(json!({ "f": "release", "key": name, "owner": owner })))
    }
}

impl Locks {
    /// Sends a request that only the holder of a lock may make. Returns whether it was executed.
    async fn if_held(&self, request: Value) -> Result<bool, LockError> {
        Ok(self.send(RequestKind::Swap, request).await?.body() == Executed::Done.encode())
    }

    async fn send(&self, request_kind: RequestKind, request: Value) -> Result<Answer, LockError> {
        let result = self.route.send(request_kind, request, self.options.timeout).await;
        result.map_err(|error| LockError::of(&error, answer::disposition))
    }
}
