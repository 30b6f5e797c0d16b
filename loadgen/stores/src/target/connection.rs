//! A connection to one node of any store.

use std::sync::Arc;
use std::time::Duration;

use record::OutcomeKind;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::{NodeStatus, Shard, Target};
use crate::call::Call;
use crate::outcome::Disposition;
use crate::wire::{
    Answer, CallError, CallId, Carrier, Completions, ConnectRefusal, Connection, Interpreter, Method,
    NewCodec, Options, Reply, Request, RpcStatus, Security, Tokens, finished,
};

/// A connection that speaks the protocol of the target, gRPC or another one.
#[derive(Debug)]
pub struct NodeConnection {
    target: Arc<dyn Target>,
    wire: Connection,
    /// The connection for the second part of the status: see [`crate::wire::Codec::more_status`].
    more_status: Option<Connection>,
    /// Takes the place of `wire`, which is then never opened.
    carrier: Option<Arc<dyn Carrier>>,
    interpreter: Option<Arc<dyn Interpreter>>,
    /// Whether the target encodes each request as one call of gRPC.
    is_grpc: bool,
}

impl NodeConnection {
    /// A connection to `address` (host:port), which is opened on first use.
    pub fn new(
        target: &Arc<dyn Target>,
        address: &str,
        options: Options,
        security: Security,
    ) -> NodeConnection {
        let interpreter = target.interpreter();
        let security = match &interpreter {
            Some(interpreter) => interpreter.security(address, security),
            None => security,
        };
        let credential = security.credential().map(str::to_owned);
        let codec = target.codec(credential.as_deref());
        let carrier = target.carrier(address);
        let has_codec = codec.is_some();
        let more_status = codec.and_then(|codec| codec.more_status());
        let more_status = more_status
            .map(|codec| Connection::with_codec(address, options.clone(), security.clone(), codec));
        let wire = if has_codec {
            let store = Arc::clone(target);
            let (target, renewal) = (Arc::clone(target), security.renewal.clone());
            let codec = NewCodec::new(move || {
                // The token file may have been rotated.
                let token = renewal.as_ref().map(|renewal| renewal.token.current());
                let renewed = token.map(|token| target.credential(token.expose()).1);
                let codec = target.codec(renewed.as_deref().or(credential.as_deref()));
                codec.expect("a target always speaks the same protocol")
            });
            let codec = codec.replaced_after(move |status| turns_away(&*store, status));
            Connection::with_codec(address, options, security, codec)
        } else if let Some(renewal) = security.renewal.clone() {
            let store = Arc::clone(target);
            let tokens = Tokens {
                renewal,
                login: target.login(),
                field: Box::new(move |token| store.credential(token)),
                errors: target.credential_errors(),
            };
            Connection::with_tokens(address, options, security, tokens)
        } else {
            Connection::secured(address, options, security)
        };
        NodeConnection {
            target: Arc::clone(target),
            wire,
            more_status,
            is_grpc: !has_codec && carrier.is_none() && interpreter.is_none(),
            carrier,
            interpreter,
        }
    }

    /// Whether no call is queued or in flight.
    pub fn is_idle(&self) -> bool {
        self.wire.is_idle()
    }

    /// Why the node has refused the connection, after a call that failed.
    pub fn refusal(&self) -> Option<ConnectRefusal> {
        self.wire.refusal()
    }

    /// Starts an operation, whose completion arrives in `completions` with `token`.
    pub fn submit(
        &self,
        call: &Call,
        serializable: bool,
        timeout: Duration,
        token: u64,
        completions: &Arc<Completions>,
    ) -> CallId {
        if self.is_grpc {
            let encode = |body: &mut Vec<u8>| encode(&*self.target, call, serializable, body);
            let method = self.target.method(call);
            self.wire.submit(method, Some(timeout), encode, token, completions)
        } else if let Some(interpreter) = &self.interpreter {
            let reply = Reply::Queue(token, Arc::clone(completions));
            Arc::clone(interpreter).start(&self.wire, request(call, serializable), timeout, reply)
        } else if let Some(carrier) = &self.carrier {
            carrier.submit_request(request(call, serializable), timeout, token, completions)
        } else {
            let reply = Reply::Queue(token, Arc::clone(completions));
            self.wire.submit_call(call, serializable && !call.is_write(), reply)
        }
    }

    /// Executes an operation. Dropping the future cancels it.
    pub async fn call(
        &self,
        call: &Call,
        serializable: bool,
        timeout: Duration,
    ) -> Result<Answer, CallError> {
        if self.is_grpc {
            let encode = |body: &mut Vec<u8>| encode(&*self.target, call, serializable, body);
            self.wire.call(self.target.method(call), Some(timeout), encode).await
        } else {
            self.request(request(call, serializable), timeout).await
        }
    }

    /// Calls any method of a store that speaks gRPC.
    pub(crate) async fn rpc(
        &self,
        method: Method,
        timeout: Duration,
        body: &[u8],
    ) -> Result<Answer, CallError> {
        self.wire.call(method, Some(timeout), |out| out.extend_from_slice(body)).await
    }

    async fn request(&self, request: Request, timeout: Duration) -> Result<Answer, CallError> {
        if let Some(interpreter) = &self.interpreter {
            let (reply, answer) = oneshot::channel();
            let call = Arc::clone(interpreter).start(&self.wire, request, timeout, Reply::One(reply));
            return finished(call, answer).await;
        }
        match &self.carrier {
            Some(carrier) => carrier.request(request, timeout).await,
            None => self.wire.request(request).await,
        }
    }

    /// See [`Carrier::last_exchange`]; `None` for a socket.
    pub fn last_exchange(&self) -> Option<(String, Option<String>)> {
        self.carrier.as_ref()?.last_exchange()
    }

    /// The undecoded answer to [`Request::Status`], or to the probe of a store that speaks gRPC.
    pub(crate) async fn status_body(&self, limit: Duration) -> Result<Vec<u8>, CallError> {
        if self.is_grpc {
            let encode = |body: &mut Vec<u8>| self.target.encode_probe(body);
            let answer = self.wire.call(self.target.probe(), Some(limit), encode);
            return answer.await.map(|answer| answer.body().to_vec());
        }
        Ok(self.request(Request::Status, limit).await?.body().to_vec())
    }

    /// Asks the node for its status.
    pub async fn status(&self, limit: Duration) -> Result<NodeStatus, CallError> {
        Ok(self.survey(limit).await?.0)
    }

    /// Asks the node for its status, and for the shards of its cluster if that has any.
    pub async fn survey(&self, limit: Duration) -> Result<(NodeStatus, Vec<Shard>), CallError> {
        let status = self.whole_status(limit).await?;
        let node_status = self.target.probed(&status);
        let node_status =
            node_status.map_err(|malformed| CallError::Protocol { reason: malformed.to_string() })?;
        let shards = self.target.sharding().map(|sharding| sharding.shards(&status));
        Ok((node_status, shards.unwrap_or_default()))
    }

    /// The body of the status, with its second part if the protocol has one.
    pub async fn whole_status(&self, limit: Duration) -> Result<Vec<u8>, CallError> {
        let ask = async {
            let mut status = self.status_body(limit).await?;
            if let Some(connection) = &self.more_status
                && let Ok(more) = connection.request(Request::Status).await
            {
                status.extend_from_slice(more.body());
            }
            Ok(status)
        };
        timeout(limit, ask)
            .await
            .unwrap_or_else(|_| Err(CallError::Lost { reason: format!("no answer within {limit:?}") }))
    }
}

/// Whether an error may send the client to another node, and does not say to which. That node may be at the same address by now.
pub(crate) fn turns_away(target: &dyn Target, error: &RpcStatus) -> bool {
    let names_node = || {
        let redirect = target.sharding().and_then(|sharding| sharding.redirect(error));
        redirect.is_some() || target.leader_hint(error) != (None, None)
    };
    match target.disposition(error) {
        Disposition::Redirect | Disposition::Elsewhere => !names_node(),
        // Replicas have more ways to refuse than a client knows: a standby of PostgreSQL calls a serializable transaction not supported.
        other => other == Disposition::Ambiguous(OutcomeKind::Unlabelled),
    }
}

/// Appends the encoded gRPC request of an operation.
pub fn encode(target: &dyn Target, call: &Call, serializable: bool, body: &mut Vec<u8>) {
    target.encode(call, body);
    if serializable && !call.is_write() {
        target.encode_serializable(call, body);
    }
}

fn request(call: &Call, serializable: bool) -> Request {
    Request::of(call, serializable && !call.is_write())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::redis::client::Redis;

    #[test]
    fn a_node_that_names_another_one_or_serves_keeps_its_connection() {
        let of = |message| turns_away(&Redis::REDIS, &RpcStatus::of_store(message));
        assert!(of("READONLY") && of("NOREPLICAS") && of("ERR Error running script: -READONLY"));
        assert!(!of("BUSY") && !of("OOM"));
        let moved = RpcStatus::of_store("MOVED to a:1").with_field("slot", "7");
        assert!(!turns_away(&Redis::REDIS, &moved.with_field("address", "a:1")));
    }
}
