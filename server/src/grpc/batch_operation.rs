//! One operation of a batch: how it translates into a request to the node, and the node's result into its own.

use proto::raft::{Operation, OperationResult, operation};
use proto::storage::{CompareAndSwap, Delete, Put, command::Kind};
use tonic::{Code, Status};

use super::key_value::{found_key, stamp_reused};
use super::refusal::{check_key, check_session, check_value, not_executed, operation_error};
use super::single::write;
use crate::counters;
use crate::kv::Reply;
use crate::node::{NodeRequest, Query, ResultValue};

/// The request to the node. An error if the operation is invalid.
pub fn node_request(Operation { kind, session, .. }: Operation) -> Result<NodeRequest, Status> {
    let kind = kind.ok_or_else(|| not_executed(Code::InvalidArgument, "the operation has no kind"))?;
    let command = match kind {
        operation::Kind::Get(get) => {
            check_key(&get.key)?;
            let consistency = get.consistency();
            return Ok(NodeRequest::Read(Query::Key(get.key), consistency));
        }
        operation::Kind::Put(put) => {
            check_key(&put.key)?;
            check_value(&put.value)?;
            Kind::Put(Put { key: put.key, value: put.value })
        }
        operation::Kind::Delete(delete) => {
            check_key(&delete.key)?;
            Kind::Delete(Delete { key: delete.key })
        }
        operation::Kind::CompareAndSwap(swap) => {
            check_key(&swap.key)?;
            check_value(&swap.value)?;
            Kind::CompareAndSwap(CompareAndSwap { key: swap.key, expected: swap.expected, value: swap.value })
        }
    };
    Ok(write(command, session))
}

/// The result of an operation that has failed.
pub fn failed(id: u64, status: &Status) -> OperationResult {
    OperationResult { id, error: Some(operation_error(status)), ..OperationResult::default() }
}

/// The kind of an operation, to check that a reply belongs to it.
#[derive(Debug, Clone, Copy)]
#[expect(missing_docs, reason = "the kinds of `Operation`")]
pub enum OperationKind {
    Get,
    Put,
    Delete,
    Swap,
}

impl OperationKind {
    /// An operation without a kind counts as a write.
    pub fn of(operation: &Operation) -> OperationKind {
        match operation.kind {
            Some(operation::Kind::Get(_)) => OperationKind::Get,
            Some(operation::Kind::Delete(_)) => OperationKind::Delete,
            Some(operation::Kind::CompareAndSwap(_)) => OperationKind::Swap,
            Some(operation::Kind::Put(_)) | None => OperationKind::Put,
        }
    }

    pub(super) fn operation(self) -> counters::Operation {
        match self {
            OperationKind::Get => counters::Operation::Read,
            _ => counters::Operation::Write,
        }
    }

    /// Whether a reply belongs to this kind of operation. It does not if the stamp was used for another one.
    fn fits(self, reply: &Reply) -> bool {
        match self {
            OperationKind::Get => false,
            OperationKind::Put => matches!(reply, Reply::Put),
            OperationKind::Delete => matches!(reply, Reply::Delete { .. }),
            OperationKind::Swap => matches!(reply, Reply::Swapped | Reply::NotSwapped(_)),
        }
    }
}

/// The result of an operation, from that of the node.
pub fn result(
    id: u64,
    operation_kind: OperationKind,
    answered: ResultValue,
) -> Result<OperationResult, Status> {
    let (index, done, value) = match answered {
        ResultValue::Found(found) => {
            let version = found_key(found.read)?;
            (version.index, version.value.is_some(), version.value)
        }
        ResultValue::Applied(applied) => {
            check_session(&applied.reply)?;
            if !operation_kind.fits(&applied.reply) {
                return Err(stamp_reused(&applied));
            }
            match applied.reply {
                Reply::Delete { existed } => (applied.index, existed, None),
                Reply::NotSwapped(version) => (version.index, false, version.value),
                _ => (applied.index, true, None),
            }
        }
    };
    Ok(OperationResult { id, index, done, value, error: None })
}
