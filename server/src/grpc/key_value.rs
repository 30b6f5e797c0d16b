//! `raft.KeyValueService`: the unary calls, and the entry points of the streams.

use std::sync::Arc;

use bytes::Bytes;
use proto::raft::key_value_service_server::KeyValueService;
use proto::raft::{
    BatchRequest, BatchResponse, CloseSessionRequest, CloseSessionResponse, CompareAndSwapRequest,
    CompareAndSwapResponse, DeleteRequest, DeleteResponse, GetClusterStatusRequest, GetClusterStatusResponse,
    GetRequest, GetResponse, KeyValue, OpenSessionRequest, OpenSessionResponse, PutRequest, PutResponse,
    ResponseHeader, ScanRequest, ScanResponse, Stamp, WatchRequest, WatchResponse,
};
use proto::storage::{self, command::Kind};
use tokio_stream::wrappers::ReceiverStream;
use tonic::codegen::BoxStream;
use tonic::{Request, Response, Status, Streaming};

use super::refusal::{check_length, failure_status};
use super::single::{UnaryRequest, write, written};
use super::{KEY_BYTES_MAX, batch, deadline, watch};
use crate::counters::{Counters, Operation};
use crate::kv::{Applied, Reply, Scanned, Versioned};
use crate::node::{Handle, NodeRequest, Query, Read, ResultValue};
use crate::problems::Problems;

/// Most keys in one response of a scan, if they fit into [`SCAN_BYTES_MAX`].
const SCAN_KEYS_MAX: u32 = 1000;
/// Most bytes of keys and values in one response of a scan.
const SCAN_BYTES_MAX: usize = 1 << 20;

/// `raft.KeyValueService`, served by one node.
pub(crate) struct KeyValueHandler {
    pub(crate) node: Handle,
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
            node_id: node_id.into(),
            watchers: watch::Watchers::default(),
            counters,
            problems,
        }
    }

    async fn single<C: UnaryRequest>(&self, request: Request<C>) -> Result<Response<C::Response>, Status> {
        let deadline = deadline::of(&request);
        let (request, call) = self.begin(request.into_inner())?;
        let result = self.node.request(request, deadline).await;
        self.finish::<C>(call, result).map(Response::new)
    }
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
            KeyValue {
                key,
                value,
                value_bytes,
                index: version.index,
            }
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
        Ok((
            write(Kind::OpenSession(storage::OpenSession {}), None),
            String::new(),
        ))
    }

    fn respond(
        header: Option<ResponseHeader>,
        _: String,
        answered: ResultValue,
    ) -> Result<OpenSessionResponse, Status> {
        Ok(OpenSessionResponse {
            header,
            session_id: written(answered)?.index,
        })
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
        Ok(CloseSessionResponse {
            header,
            index: closed.index,
            existed,
        })
    }
}

#[tonic::async_trait]
impl KeyValueService for KeyValueHandler {
    type WatchStream = BoxStream<WatchResponse>;
    type BatchStream = ReceiverStream<Result<BatchResponse, Status>>;

    async fn put(&self, request: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        self.single(request).await
    }

    async fn get(&self, request: Request<GetRequest>) -> Result<Response<GetResponse>, Status> {
        self.single(request).await
    }

    async fn delete(&self, request: Request<DeleteRequest>) -> Result<Response<DeleteResponse>, Status> {
        self.single(request).await
    }

    async fn compare_and_swap(
        &self,
        request: Request<CompareAndSwapRequest>,
    ) -> Result<Response<CompareAndSwapResponse>, Status> {
        self.single(request).await
    }

    async fn scan(&self, request: Request<ScanRequest>) -> Result<Response<ScanResponse>, Status> {
        self.single(request).await
    }

    async fn watch(&self, request: Request<WatchRequest>) -> Result<Response<Self::WatchStream>, Status> {
        let watched = self
            .watchers
            .watch(self.node.clone(), &self.node_id, request.into_inner());
        watched.await.map(Response::new)
    }

    async fn batch(
        &self,
        request: Request<Streaming<BatchRequest>>,
    ) -> Result<Response<Self::BatchStream>, Status> {
        let results = batch::serve(
            self.node.clone(),
            self.node_id.clone(),
            self.counters.clone(),
            request.into_inner(),
        );
        Ok(Response::new(results))
    }

    async fn open_session(
        &self,
        request: Request<OpenSessionRequest>,
    ) -> Result<Response<OpenSessionResponse>, Status> {
        self.single(request).await
    }

    async fn close_session(
        &self,
        request: Request<CloseSessionRequest>,
    ) -> Result<Response<CloseSessionResponse>, Status> {
        self.single(request).await
    }

    async fn get_cluster_status(
        &self,
        request: Request<GetClusterStatusRequest>,
    ) -> Result<Response<GetClusterStatusResponse>, Status> {
        let deadline = deadline::of(&request);
        let status = self.node.status(deadline).await;
        let mut response = Response::new(status.map_err(failure_status)?);
        self.problems.attach(response.metadata_mut());
        Ok(response)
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
        let reply = Reply::NotSwapped(Versioned {
            value: Some(vec![b'x'; VALUE_BYTES_MAX].into()),
            index: 3,
        });
        let error = stamp_reused(&Applied { index: 77, reply });
        let text = error.message();
        assert!(text.len() < 200, "{} bytes", text.len());
        assert!(text.contains("index 77"), "{text}");
    }
}
