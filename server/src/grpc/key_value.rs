//! `raft.KeyValueService`: the unary calls, and the entry points of the streams.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message;
use proto::raft::{
    CloseSessionRequest, CloseSessionResponse, CompareAndSwapRequest, DeleteRequest, GetClusterStatusRequest,
    GetRequest, KeyValue, OpenSessionRequest, OpenSessionResponse, PutRequest, ResponseHeader, ScanRequest,
    ScanResponse, Stamp,
};
use proto::storage::{self, command::Kind};
use tokio::time::Instant;
use tokio_stream::StreamExt as _;
use tonic::codegen::BoxStream;
use tonic::{Code, Response, Status};

use super::framing::{self, Incoming};
use super::memory::{Backlog, Memory, Outgoing, Share};
use super::refusal::{check_length, failure_status, not_executed};
use super::single::{UnaryRequest, write, written};
use super::{KEY_BYTES_MAX, REQUEST_BYTES_MAX, batch, watch};
use crate::counters::{Counters, Operation};
use crate::kv::{Applied, Reply, Scanned, Versioned};
use crate::node::{Handle, NodeRequest, Query, Read, ResultValue};
use crate::problems::Problems;

/// Most keys in one response of a scan, if they fit into [`SCAN_BYTES_MAX`].
const SCAN_KEYS_MAX: u32 = 1000;
/// Most bytes of keys and values in one response of a scan.
const SCAN_BYTES_MAX: usize = 1 << 20;

/// The metadata and the encoded messages of a response.
type Responses = Response<BoxStream<Outgoing>>;

/// A call of the service, as the transport has received it.
pub(crate) struct KeyValueCall {
    /// The messages of the request, or why they cannot be read.
    pub(crate) requests: Result<BoxStream<Incoming>, Status>,
    pub(crate) deadline: Option<Instant>,
    pub(crate) backlog: Arc<Backlog>,
}

/// `raft.KeyValueService`, served by one node.
pub(crate) struct KeyValueHandler {
    pub(crate) node: Handle,
    pub(crate) memory: Arc<Memory>,
    pub(super) node_id: Arc<str>,
    watchers: watch::Watchers,
    pub(super) counters: Arc<Counters>,
    problems: Arc<Problems>,
}

impl KeyValueHandler {
    pub(crate) fn new(
        node: Handle,
        node_id: &str,
        counters: Arc<Counters>,
        problems: Arc<Problems>,
    ) -> KeyValueHandler {
        KeyValueHandler {
            node,
            memory: Arc::default(),
            node_id: node_id.into(),
            watchers: watch::Watchers::default(),
            counters,
            problems,
        }
    }

    /// Serves a call of the method with this name.
    pub(crate) async fn call(&self, name: &str, call: KeyValueCall) -> Result<Responses, Status> {
        match name {
            "Put" => self.single::<PutRequest>(call).await,
            "Get" => self.single::<GetRequest>(call).await,
            "Delete" => self.single::<DeleteRequest>(call).await,
            "CompareAndSwap" => self.single::<CompareAndSwapRequest>(call).await,
            "Scan" => self.single::<ScanRequest>(call).await,
            "OpenSession" => self.single::<OpenSessionRequest>(call).await,
            "CloseSession" => self.single::<CloseSessionRequest>(call).await,
            "GetClusterStatus" => self.cluster_status(call).await,
            "Watch" => self.watch(call).await,
            "Batch" => Ok(Response::new(batch::serve(self, call.requests?, call.backlog))),
            _ => Err(not_executed(Code::Unimplemented, "raft.KeyValueService has no such method")),
        }
    }

    async fn single<C: UnaryRequest>(&self, call: KeyValueCall) -> Result<Responses, Status> {
        let (request, share) = self.receive::<C>(call.requests, Some(C::OPERATION)).await?;
        let (request, pending) = self.begin(request)?;
        let result = self.node.request(request, call.deadline).await;
        drop(share);
        let result = call.backlog.pace(result, call.deadline).await;
        Ok(one_message(&self.finish::<C>(pending, result)?, &call.backlog))
    }

    async fn cluster_status(&self, call: KeyValueCall) -> Result<Responses, Status> {
        self.receive::<GetClusterStatusRequest>(call.requests, None).await?;
        let status = self.node.status(call.deadline).await.map_err(failure_status)?;
        let mut response = one_message(&status, &call.backlog);
        self.problems.attach(response.metadata_mut());
        Ok(response)
    }

    async fn watch(&self, call: KeyValueCall) -> Result<Responses, Status> {
        let (request, _share) = self.receive(call.requests, None).await?;
        let watched = self.watchers.watch(self.node.clone(), &self.node_id, request, call.backlog);
        watched.await.map(Response::new)
    }

    /// The only message of a request. A failure is counted as one of `operation`.
    async fn receive<M: Message + Default>(
        &self,
        requests: Result<BoxStream<Incoming>, Status>,
        operation: Option<Operation>,
    ) -> Result<(M, Option<Share>), Status> {
        let decoded = async {
            let message = requests?.try_next().await?;
            message.ok_or_else(|| Status::internal("the request has no message"))?.decode()
        };
        decoded.await.map_err(|error| self.refuse_undecoded(operation, error, REQUEST_BYTES_MAX))
    }
}

fn one_message(message: &impl Message, backlog: &Arc<Backlog>) -> Responses {
    let message = backlog.track(framing::encode(message));
    Response::new(Box::pin(tokio_stream::once(Ok(message))))
}

pub(super) fn stamp_to_storage(stamp: Stamp) -> storage::Stamp {
    storage::Stamp {
        session_id: stamp.session_id,
        sequence: stamp.sequence,
        acknowledged: stamp.acknowledged,
    }
}

impl UnaryRequest for ScanRequest {
    type Response = ScanResponse;
    const OPERATION: Operation = Operation::Read;

    fn into_node_request(self) -> Result<(NodeRequest, String), Status> {
        let consistency = self.consistency();
        for bound in [&self.start, &self.end] {
            check_length("a bound of the range", bound.len(), KEY_BYTES_MAX)?;
        }
        let limit = Some(self.limit).filter(|limit| (1..=SCAN_KEYS_MAX).contains(limit));
        let query = Query::Range {
            start: self.start,
            end: Some(self.end).filter(|end| !end.is_empty()),
            keys_max: limit.unwrap_or(SCAN_KEYS_MAX) as usize,
            bytes_max: SCAN_BYTES_MAX,
        };
        Ok((NodeRequest::Read(query, consistency), String::new()))
    }

    fn respond(
        header: Option<ResponseHeader>,
        _: String,
        answered: ResultValue,
    ) -> Result<ScanResponse, Status> {
        let found = answered.into_found();
        let Scanned { entries, next } = found_range(found.read)?;
        let entries = entries.into_iter().map(|(key, version)| {
            let (value, value_bytes) = text_or_bytes(version.value.unwrap_or_default());
            KeyValue { key, value, value_bytes, index: version.index }
        });
        Ok(ScanResponse {
            header,
            entries: entries.collect(),
            next_start: next.unwrap_or_default(),
            consistency: found.consistency.into(),
            applied_index: found.applied,
        })
    }
}

impl UnaryRequest for OpenSessionRequest {
    type Response = OpenSessionResponse;
    const OPERATION: Operation = Operation::Write;

    fn into_node_request(self) -> Result<(NodeRequest, String), Status> {
        Ok((write(Kind::OpenSession(storage::OpenSession {}), None), String::new()))
    }

    fn respond(
        header: Option<ResponseHeader>,
        _: String,
        answered: ResultValue,
    ) -> Result<OpenSessionResponse, Status> {
        Ok(OpenSessionResponse { header, session_id: written(answered)?.index })
    }
}

impl UnaryRequest for CloseSessionRequest {
    type Response = CloseSessionResponse;
    const OPERATION: Operation = Operation::Write;

    fn into_node_request(self) -> Result<(NodeRequest, String), Status> {
        let session_id = self.session_id;
        let close = Kind::CloseSession(storage::CloseSession { session_id });
        Ok((write(close, None), String::new()))
    }

    fn respond(
        header: Option<ResponseHeader>,
        _: String,
        answered: ResultValue,
    ) -> Result<CloseSessionResponse, Status> {
        let closed = written(answered)?;
        let Reply::SessionClosed { existed } = closed.reply else {
            return Err(stamp_reused(&closed));
        };
        Ok(CloseSessionResponse { header, index: closed.index, existed })
    }
}

pub(super) fn found_key(read: Read) -> Result<Versioned, Status> {
    match read {
        Read::Key(version) => Ok(version),
        Read::Range(_) => Err(Status::internal("requested a key, got a range")),
    }
}

fn found_range(read: Read) -> Result<Scanned, Status> {
    match read {
        Read::Range(scanned) => Ok(scanned),
        Read::Key(_) => Err(Status::internal("requested a range, got a key")),
    }
}

/// A value as text; if it is not UTF-8, an empty text and the bytes.
pub(super) fn text_or_bytes(value: Bytes) -> (String, Option<Bytes>) {
    match std::str::from_utf8(&value) {
        Ok(text) => (text.to_owned(), None),
        Err(_) => (String::new(), Some(value)),
    }
}

pub(super) fn stamp_reused(written: &Applied) -> Status {
    // Only a retry whose stamp was used for another command gets here.
    Status::failed_precondition(format!(
        "the stamp was already used for another command, executed at index {}",
        written.index
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::grpc::VALUE_BYTES_MAX;

    /// The text travels in a header, and clients limit those to a few KiB.
    #[test]
    fn the_error_for_a_reused_stamp_names_the_index_and_not_the_value() {
        let reply =
            Reply::NotSwapped(Versioned { value: Some(vec![b'x'; VALUE_BYTES_MAX].into()), index: 3 });
        let error = stamp_reused(&Applied { index: 77, reply });
        let text = error.message();
        assert!(text.len() < 200, "{} bytes", text.len());
        assert!(text.contains("index 77"), "{text}");
    }
}
