//! The load generator's calls as requests to a simulated node, and the node's replies as answers.

use bytes::Bytes;
use engine::auxiliary;
use proto::metadata;
use proto::raft::{
    BatchCompareAndSwap, BatchDelete, BatchGet, BatchPut, CompareAndSwapRequest, Consistency, DeleteRequest,
    GetRequest, Operation, OperationError, OperationResult, PutRequest, Stamp, operation::Kind,
};
use stores::call::Call;
use stores::outcome::Answer;
use stores::wire::RpcStatus;
use tonic::Status;
use tonic::metadata::KeyAndValueRef;

use crate::node::{Reply, Request, Response};

/// The unary request for a call. A read has this `consistency`, and a write that `session`.
pub(super) fn unary(call: &Call, session: Option<Stamp>, consistency: Consistency) -> Request {
    Request::Client(match call.clone() {
        Call::Get { key } => {
            auxiliary::Request::Get(GetRequest { key: String::from(&*key), consistency: consistency.into() })
        }
        Call::Put { key, value } => {
            auxiliary::Request::Put(PutRequest { key: String::from(&*key), value, session })
        }
        Call::Cas { key, expected, value } => auxiliary::Request::CompareAndSwap(CompareAndSwapRequest {
            key: String::from(&*key),
            expected,
            value,
            session,
        }),
        Call::Delete { key } => {
            auxiliary::Request::Delete(DeleteRequest { key: String::from(&*key), session })
        }
        Call::Scan { .. } => unreachable!("the load has no scans"),
    })
}

/// The same as the operation `id` of a batch.
pub(super) fn batched(id: u64, call: &Call, session: Option<Stamp>, consistency: Consistency) -> Request {
    let kind = match call.clone() {
        Call::Get { key } => {
            Kind::Get(BatchGet { key: String::from(&*key), consistency: consistency.into() })
        }
        Call::Put { key, value } => Kind::Put(BatchPut { key: String::from(&*key), value: value.into() }),
        Call::Cas { key, expected, value } => Kind::CompareAndSwap(BatchCompareAndSwap {
            key: String::from(&*key),
            expected: expected.map(Bytes::from),
            value: value.into(),
        }),
        Call::Delete { key } => Kind::Delete(BatchDelete { key: String::from(&*key) }),
        Call::Scan { .. } => unreachable!("the load has no scans"),
    };
    Request::Batch(Operation { id, kind: Some(kind), session })
}

/// The answer to a request with the term of its node, or the error as the client of real runs gets it. The index of a new session is its id.
pub(super) fn answer(request: &Request, reply: Reply) -> Result<(Answer, u64), RpcStatus> {
    use auxiliary::Response as To;
    let (header, answer) = match (request, *reply.map_err(|error| of_status(&error))?) {
        (_, Response::Client(To::Get(get))) => {
            (get.header, Answer::Read { value: get.found.then_some(get.value), index: get.index })
        }
        (_, Response::Client(To::Put(put))) => (put.header, Answer::Written { index: put.index }),
        (_, Response::Client(To::OpenSession(opened))) => {
            (opened.header, Answer::Written { index: opened.session_id })
        }
        (_, Response::Client(To::Delete(delete))) => {
            (delete.header, Answer::Deleted { index: delete.index, existed: delete.existed })
        }
        (_, Response::Client(To::CompareAndSwap(swap))) if swap.swapped => {
            (swap.header, Answer::Swapped { index: swap.index })
        }
        (_, Response::Client(To::CompareAndSwap(swap))) => {
            (swap.header, Answer::Mismatch { current: swap.current, index: swap.index })
        }
        (Request::Batch(Operation { kind: Some(kind), .. }), Response::Batch(mut batch)) => {
            (batch.header, of_result(kind, batch.results.remove(0))?)
        }
        (_, other) => unreachable!("{other:?} answers no call of the load"),
    };
    Ok((answer, header.map_or(0, |header| header.term)))
}

fn of_result(kind: &Kind, result: OperationResult) -> Result<Answer, RpcStatus> {
    let OperationResult { index, done, value, error, .. } = result;
    if let Some(OperationError { code, message, outcome, leader_id, .. }) = error {
        let fields = [(metadata::OUTCOME, outcome), (metadata::LEADER_ID, leader_id)];
        let metadata = fields.map(|(name, value)| (name.to_owned(), value)).into();
        return Err(RpcStatus { code, message, metadata });
    }
    let value = value.map(|value| String::from_utf8_lossy(&value).into_owned());
    Ok(match kind {
        Kind::Get(_) => Answer::Read { value: value.filter(|_| done), index },
        Kind::Put(_) => Answer::Written { index },
        Kind::Delete(_) => Answer::Deleted { index, existed: done },
        Kind::CompareAndSwap(_) if done => Answer::Swapped { index },
        Kind::CompareAndSwap(_) => Answer::Mismatch { current: value, index },
    })
}

fn of_status(status: &Status) -> RpcStatus {
    let fields = status.metadata().iter().filter_map(|field| match field {
        KeyAndValueRef::Ascii(name, value) => {
            Some((name.as_str().to_owned(), value.to_str().ok()?.to_owned()))
        }
        KeyAndValueRef::Binary(..) => None,
    });
    RpcStatus { code: status.code() as u32, message: status.message().to_owned(), metadata: fields.collect() }
}
