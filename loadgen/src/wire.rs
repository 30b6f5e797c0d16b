//! Connections to the nodes of a store: unary gRPC calls over HTTP/2, and other protocols with a [`Codec`].
//!
//! A call counts as *not sent* only if the server certainly did not act on it; in doubt it is *lost*. Every call ends
//! exactly once, and all queues are bounded. Streaming and retries are not supported.

pub use stores::wire::{
    Answer, CallError, CallId, Cancelled, Codec, CodecError, Completion, Completions, Connection, Core,
    Method, NewCodec, Options, Received, Request, RpcStatus, Security, Sink, StreamId, WireSecurityError,
};
