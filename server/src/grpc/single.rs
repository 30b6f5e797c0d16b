//! The calls for one key: how each request translates into a request to the node, and the result into a response.

use bytes::Bytes;
use prost::Message;
use proto::raft::{
    CompareAndSwapRequest, CompareAndSwapResponse, DeleteRequest, DeleteResponse, GetRequest, GetResponse,
    PutRequest, PutResponse, ResponseHeader, Stamp,
};
use proto::storage::{Command, CompareAndSwap, Delete, Put, command::Kind};
use tonic::{Code, Status};

use super::key_value::{KeyValueHandler, found_key, stamp_reused, stamp_to_storage};
use super::refusal::{check_key, check_session, check_value, failure_status, not_executed, undecoded};
use crate::counters::{Operation, RequestGuard};
use crate::kv::{Applied, Reply};
use crate::node::{Answer, Failure, NodeRequest, Query, ResultValue, header};

/// Longest part of a key in an error message.
const SHOWN_CHARS_MAX: usize = 100;

/// A request that takes one read or one write of the node.
pub trait UnaryRequest: Message + Default {
    /// The type of the response.
    type Response: Message;
    /// The kind of operation, for the metrics.
    const OPERATION: Operation;

    /// The request to the node, and the key if the response may have to name it. An error if the request is invalid.
    fn into_node_request(self) -> Result<(NodeRequest, String), Status>;

    /// Builds the response.
    fn respond(
        header: Option<ResponseHeader>,
        key: String,
        answered: ResultValue,
    ) -> Result<Self::Response, Status>;
}

/// A call that waits for the node. If it is dropped, it counts as unknown.
pub(crate) struct PendingCall {
    guard: RequestGuard,
    /// The key; empty unless the response may have to name it.
    key: String,
    is_write: bool,
}

impl PendingCall {
    pub(crate) fn is_write(&self) -> bool {
        self.is_write
    }
}

impl KeyValueHandler {
    /// The request to the node for a call, or why the call is invalid.
    pub(crate) fn begin<C: UnaryRequest>(&self, call: C) -> Result<(NodeRequest, PendingCall), Status> {
        let (request, key) = call
            .into_node_request()
            .inspect_err(|refused| self.counters.count_error(C::OPERATION, refused))?;
        let pending =
            PendingCall { guard: self.counters.begin(C::OPERATION), key, is_write: request.is_write() };
        Ok((request, pending))
    }

    /// Counts a call whose request could not be decoded, and returns its error.
    pub(crate) fn refuse_undecoded(
        &self,
        operation: Option<Operation>,
        error: Status,
        bytes_max: usize,
    ) -> Status {
        let refused = undecoded(error, bytes_max);
        if let Some(operation) = operation {
            self.counters.count_error(operation, &refused);
        }
        refused
    }

    /// The response to a call, from the result of the node.
    pub(crate) fn finish<C: UnaryRequest>(
        &self,
        PendingCall { mut guard, key, .. }: PendingCall,
        result: Result<Answer<ResultValue>, Failure>,
    ) -> Result<C::Response, Status> {
        let response = result
            .map_err(failure_status)
            .and_then(|Answer { term, value }| C::respond(header(&self.node_id, term), key, value));
        guard.set_outcome(&response);
        response
    }
}

pub(super) fn write(kind: Kind, stamp: Option<Stamp>) -> NodeRequest {
    NodeRequest::Write(Command { kind: Some(kind), stamp: stamp.map(stamp_to_storage), ..Command::default() })
}

/// The result of a write, or an error if its session did not allow it.
pub(super) fn written(answered: ResultValue) -> Result<Applied, Status> {
    let written = answered.into_applied();
    check_session(&written.reply)?;
    Ok(written)
}

impl UnaryRequest for PutRequest {
    type Response = PutResponse;
    const OPERATION: Operation = Operation::Write;

    fn into_node_request(self) -> Result<(NodeRequest, String), Status> {
        let PutRequest { key, value, session } = self;
        check_key(&key)?;
        check_value(value.as_bytes())?;
        let value = value.into();
        Ok((write(Kind::Put(Put { key, value }), session), String::new()))
    }

    fn respond(
        header: Option<ResponseHeader>,
        _: String,
        answered: ResultValue,
    ) -> Result<PutResponse, Status> {
        let written = written(answered)?;
        let Reply::Put = written.reply else {
            return Err(stamp_reused(&written));
        };
        Ok(PutResponse { header, index: written.index })
    }
}

impl UnaryRequest for GetRequest {
    type Response = GetResponse;
    const OPERATION: Operation = Operation::Read;

    fn into_node_request(self) -> Result<(NodeRequest, String), Status> {
        check_key(&self.key)?;
        let consistency = self.consistency();
        let query = Query::Key(self.key.clone());
        Ok((NodeRequest::Read(query, consistency), self.key))
    }

    fn respond(
        header: Option<ResponseHeader>,
        key: String,
        answered: ResultValue,
    ) -> Result<GetResponse, Status> {
        let found = answered.into_found();
        let version = found_key(found.read)?;
        let value = version.value.map(|value| text(&key, value)).transpose()?;
        Ok(GetResponse {
            header,
            found: value.is_some(),
            value: value.unwrap_or_default(),
            index: version.index,
            consistency: found.consistency.into(),
            applied_index: found.applied,
        })
    }
}

impl UnaryRequest for DeleteRequest {
    type Response = DeleteResponse;
    const OPERATION: Operation = Operation::Write;

    fn into_node_request(self) -> Result<(NodeRequest, String), Status> {
        let DeleteRequest { key, session } = self;
        check_key(&key)?;
        Ok((write(Kind::Delete(Delete { key }), session), String::new()))
    }

    fn respond(
        header: Option<ResponseHeader>,
        _: String,
        answered: ResultValue,
    ) -> Result<DeleteResponse, Status> {
        let written = written(answered)?;
        let Reply::Delete { existed } = written.reply else {
            return Err(stamp_reused(&written));
        };
        Ok(DeleteResponse { header, index: written.index, existed })
    }
}

impl UnaryRequest for CompareAndSwapRequest {
    type Response = CompareAndSwapResponse;
    const OPERATION: Operation = Operation::Write;

    fn into_node_request(self) -> Result<(NodeRequest, String), Status> {
        check_key(&self.key)?;
        check_value(self.value.as_bytes())?;
        let swap = CompareAndSwap {
            key: self.key.clone(),
            expected: self.expected.map(Into::into),
            value: self.value.into(),
        };
        Ok((write(Kind::CompareAndSwap(swap), self.session), self.key))
    }

    fn respond(
        header: Option<ResponseHeader>,
        key: String,
        answered: ResultValue,
    ) -> Result<CompareAndSwapResponse, Status> {
        let written = written(answered)?;
        let mut response =
            CompareAndSwapResponse { header, swapped: true, index: written.index, current: None };
        match written.reply {
            Reply::Swapped => {}
            Reply::NotSwapped(version) => {
                response.swapped = false;
                response.index = version.index;
                response.current = version.value.map(|value| text(&key, value)).transpose()?;
            }
            _ => return Err(stamp_reused(&written)),
        }
        Ok(response)
    }
}

/// Batches can write any bytes, but the calls for one key carry only text.
fn text(key: &str, value: Bytes) -> Result<String, Status> {
    String::from_utf8(value.into()).map_err(|_| {
        // The headers of a response limit the length of a status.
        let shown: String = key.chars().take(SHOWN_CHARS_MAX).collect();
        let rest = if shown.len() < key.len() { "…" } else { "" };
        let text = format!(
            "the value of {shown:?}{rest} is not UTF-8; read it with a batch, a scan or a watch, which carry bytes"
        );
        not_executed(Code::FailedPrecondition, &text)
    })
}
