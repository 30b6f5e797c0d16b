//! `raft://`: the reference store (`proto/kv.proto`).
//!
//! The metadata of an error says whether the operation was executed. Without it, the error is ambiguous, whatever its
//! code.

use proto::metadata;
use record::{Operation, OutcomeKind};
use tonic::Code;

use crate::call::Call;
use crate::outcome::{Answer, Disposition, Obstacle};
use crate::target::protobuf::{Fields, put_bytes, put_number, put_text};
use crate::target::{Launch, Malformed, NodeStatus, Reply, Target};
use crate::wire::{Method, RpcStatus};

/// The target `raft://`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Raft;

const PUT: Method = Method::new("/raft.KeyValueService/Put");
const GET: Method = Method::new("/raft.KeyValueService/Get");
const CAS: Method = Method::new("/raft.KeyValueService/CompareAndSwap");
const DELETE: Method = Method::new("/raft.KeyValueService/Delete");
const SCAN: Method = Method::new("/raft.KeyValueService/Scan");
const STATUS: Method = Method::new("/raft.KeyValueService/GetClusterStatus");

/// `Consistency.STALE`.
const STALE: u64 = 2;

impl Target for Raft {
    fn scheme(&self) -> &'static str {
        "raft"
    }

    fn supports(&self, _operation: Operation) -> bool {
        true
    }

    fn method(&self, call: &Call) -> Method {
        match call {
            Call::Put { .. } => PUT,
            Call::Get { .. } => GET,
            Call::Cas { .. } => CAS,
            Call::Delete { .. } => DELETE,
            Call::Scan { .. } => SCAN,
        }
    }

    fn encode(&self, call: &Call, body: &mut Vec<u8>) {
        match call {
            Call::Put { key, value } => {
                put_text(1, key, body);
                put_text(2, value, body);
            }
            Call::Get { key } | Call::Delete { key } => put_text(1, key, body),
            Call::Cas { key, expected, value } => {
                put_text(1, key, body);
                // An optional field: an empty value differs from an absent one.
                if let Some(expected) = expected {
                    put_bytes(2, expected.as_bytes(), body);
                }
                put_text(3, value, body);
            }
            Call::Scan { start, limit } => {
                put_text(1, start, body);
                put_number(3, u64::from(*limit), body);
            }
        }
    }

    fn encode_serializable(&self, call: &Call, body: &mut Vec<u8>) {
        match call {
            Call::Get { .. } => put_number(2, STALE, body),
            Call::Scan { .. } => put_number(4, STALE, body),
            Call::Put { .. } | Call::Cas { .. } | Call::Delete { .. } => {}
        }
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        let mut response = Response::default();
        let mut fields = Fields::of(body);
        while let Some((field, value)) = fields.next()? {
            match (call, field) {
                (_, 1) => (response.node, response.term) = header(value.bytes())?,
                (Call::Put { .. }, 2) | (Call::Delete { .. }, 2) => response.index = value.number(),
                (Call::Cas { .. }, 2) | (Call::Get { .. }, 2) => response.yes = value.number() != 0,
                (Call::Cas { .. }, 3) | (Call::Get { .. }, 4) => response.index = value.number(),
                (Call::Cas { .. }, 4) | (Call::Get { .. }, 3) => response.value = Some(value.text()?),
                (Call::Delete { .. }, 3) => response.yes = value.number() != 0,
                (Call::Scan { .. }, 2) => response.entries += 1,
                (Call::Scan { .. }, 5) => response.index = value.number(),
                _ => {}
            }
        }
        Ok(Reply { answer: response.answer_to(call), node: response.node, term: Some(response.term) })
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        match (status.field(metadata::OUTCOME), status.grpc_code()) {
            (Some(metadata::NOT_EXECUTED), Code::FailedPrecondition | Code::Unavailable) => {
                if status.field(metadata::LEADER_ID).is_some() {
                    Disposition::Redirect
                } else {
                    Disposition::Elsewhere
                }
            }
            (Some(metadata::NOT_EXECUTED), Code::ResourceExhausted) => Disposition::Again,
            (Some(metadata::NOT_EXECUTED), _) => Disposition::Rejected,
            (Some(metadata::UNKNOWN), _) => Disposition::Ambiguous(OutcomeKind::Unsure),
            // Any other error does not come from a node that processed the request.
            (_, Code::DeadlineExceeded) => Disposition::Ambiguous(OutcomeKind::TimeoutServer),
            (_, Code::Cancelled) => Disposition::Ambiguous(OutcomeKind::Cancelled),
            _ => Disposition::Ambiguous(OutcomeKind::Unlabelled),
        }
    }

    fn obstacle(&self, status: &RpcStatus) -> Obstacle {
        match status.field(metadata::REASON) {
            Some(metadata::DISK_FULL) => Obstacle::Space,
            _ => Obstacle::Overload,
        }
    }

    fn value_bytes_max(&self) -> Option<usize> {
        Some(1 << 20)
    }

    fn leader_hint<'a>(&self, status: &'a RpcStatus) -> (Option<&'a str>, Option<&'a str>) {
        (status.field(metadata::LEADER_ID), status.field(metadata::LEADER_ADDRESS))
    }

    fn gives_leader_hints(&self) -> bool {
        true
    }

    fn only_leaders_write(&self) -> bool {
        true
    }

    fn probe(&self) -> Method {
        STATUS
    }

    fn encode_probe(&self, _body: &mut Vec<u8>) {}

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        let mut node_status = NodeStatus::default();
        let mut fields = Fields::of(body);
        while let Some((field, value)) = fields.next()? {
            match field {
                1 => node_status.node = header(value.bytes())?.0.to_owned(),
                3 => node_status.leader = value.text()?.to_owned(),
                _ => {}
            }
        }
        Ok(node_status)
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Some(Box::new(Raft))
    }
}

/// The fields of all kinds of responses.
#[derive(Default)]
struct Response<'a> {
    node: &'a str,
    term: u64,
    index: u64,
    yes: bool,
    value: Option<&'a str>,
    entries: u64,
}

impl Response<'_> {
    fn answer_to(&self, call: &Call) -> Answer {
        let index = self.index;
        match call {
            Call::Put { .. } => Answer::Written { index },
            Call::Get { .. } => Answer::Read {
                // Empty text is not encoded, so a missing value is empty.
                value: self.yes.then(|| self.value.unwrap_or_default().to_owned()),
                index,
            },
            Call::Cas { .. } if self.yes => Answer::Swapped { index },
            Call::Cas { .. } => Answer::Mismatch { current: self.value.map(str::to_owned), index },
            Call::Delete { .. } => Answer::Deleted { index, existed: self.yes },
            Call::Scan { .. } => Answer::Scanned { entries: self.entries, index },
        }
    }
}

/// Node and term of a response header.
fn header(message: &[u8]) -> Result<(&str, u64), Malformed> {
    let (mut node, mut term) = ("", 0);
    let mut fields = Fields::of(message);
    while let Some((field, value)) = fields.next()? {
        match field {
            1 => node = value.text()?,
            2 => term = value.number(),
            _ => {}
        }
    }
    Ok((node, term))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use prost::Message;
    use proto::raft::{
        CompareAndSwapRequest, CompareAndSwapResponse, Consistency, DeleteRequest, DeleteResponse,
        GetClusterStatusResponse, GetRequest, GetResponse, KeyValue, PutRequest, PutResponse, ResponseHeader,
        ScanRequest, ScanResponse,
    };

    use super::*;

    fn encoded(call: &Call) -> Vec<u8> {
        let mut body = Vec::new();
        Raft.encode(call, &mut body);
        body
    }

    fn answered(call: &Call, message: &impl Message) -> (Answer, String, Option<u64>) {
        let body = message.encode_to_vec();
        let reply = Raft.answer(call, &body).unwrap();
        (reply.answer, reply.node.to_owned(), reply.term)
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn requests_match_the_generated_code(key in ".*", value in ".*", expected: Option<String>, limit: u32) {
            let name: std::sync::Arc<str> = key.as_str().into();
            let put = Call::Put { key: name.clone(), value: value.clone() };
            let same = PutRequest { key: key.clone(), value: value.clone(), session: None };
            prop_assert_eq!(PutRequest::decode(&*encoded(&put)).unwrap(), same);
            let get = GetRequest { key: key.clone(), ..Default::default() };
            prop_assert_eq!(GetRequest::decode(&*encoded(&Call::Get { key: name.clone() })).unwrap(), get);
            let delete = DeleteRequest { key: key.clone(), session: None };
            prop_assert_eq!(DeleteRequest::decode(&*encoded(&Call::Delete { key: name.clone() })).unwrap(), delete);
            let cas = Call::Cas { key: name.clone(), expected: expected.clone(), value: value.clone() };
            let same = CompareAndSwapRequest { key: key.clone(), expected, value, session: None };
            prop_assert_eq!(CompareAndSwapRequest::decode(&*encoded(&cas)).unwrap(), same);
            let scan = ScanRequest { start: key, limit, ..Default::default() };
            prop_assert_eq!(ScanRequest::decode(&*encoded(&Call::Scan { start: name, limit })).unwrap(), scan);
        }

        #[test]
        fn only_reads_can_be_serializable(key in ".*", limit: u32) {
            let name: std::sync::Arc<str> = key.as_str().into();
            let serializable = |call: Call| {
                let mut body = encoded(&call);
                Raft.encode_serializable(&call, &mut body);
                body
            };
            let consistency = Consistency::Stale.into();
            let get = GetRequest { key: key.clone(), consistency };
            prop_assert_eq!(GetRequest::decode(&*serializable(Call::Get { key: name.clone() })).unwrap(), get);
            let scan = ScanRequest { start: key, limit, consistency, ..Default::default() };
            prop_assert_eq!(ScanRequest::decode(&*serializable(Call::Scan { start: name.clone(), limit })).unwrap(), scan);
            let delete = Call::Delete { key: name };
            prop_assert_eq!(serializable(delete.clone()), encoded(&delete));
        }

        #[test]
        fn answers_of_the_generated_code_are_decoded(
            node in ".*", term: u64, index: u64, yes: bool, value in ".*", current: Option<String>, entries in 0..5_usize
        ) {
            let key: std::sync::Arc<str> = "k".into();
            let header = Some(ResponseHeader { node_id: node.clone(), term });
            let from = (node.clone(), Some(term));
            let put = PutResponse { header: header.clone(), index };
            let (answer, node, term) = answered(&Call::Put { key: key.clone(), value: "v".into() }, &put);
            prop_assert_eq!((answer, (node, term)), (Answer::Written { index }, from.clone()));
            let get = GetResponse { header: header.clone(), found: yes, value: value.clone(), index, ..Default::default() };
            let (answer, node, term) = answered(&Call::Get { key: key.clone() }, &get);
            let read = Answer::Read { value: yes.then_some(value), index };
            prop_assert_eq!((answer, (node, term)), (read, from.clone()));
            let cas = CompareAndSwapResponse { header: header.clone(), swapped: yes, index, current: current.clone() };
            let call = Call::Cas { key: key.clone(), expected: None, value: "v".into() };
            let swapped = if yes { Answer::Swapped { index } } else { Answer::Mismatch { current, index } };
            prop_assert_eq!(answered(&call, &cas).0, swapped);
            let delete = DeleteResponse { header: header.clone(), index, existed: yes };
            let deleted = Answer::Deleted { index, existed: yes };
            prop_assert_eq!(answered(&Call::Delete { key: key.clone() }, &delete).0, deleted);
            let pair = KeyValue { key: "a".into(), value: "b".into(), index: 3, ..Default::default() };
            let scan = ScanResponse { header, entries: vec![pair; entries], applied_index: index, ..Default::default() };
            let scanned = Answer::Scanned { entries: entries as u64, index };
            prop_assert_eq!(answered(&Call::Scan { start: key, limit: 9 }, &scan).0, scanned);
        }
    }

    #[test]
    fn the_probe_reports_node_and_leader() {
        let status = GetClusterStatusResponse {
            header: Some(ResponseHeader { node_id: "n1".into(), term: 4 }),
            leader_id: "n2".into(),
            ..Default::default()
        };
        let node_status = Raft.probed(&status.encode_to_vec()).unwrap();
        assert_eq!((node_status.node.as_str(), node_status.leader.as_str()), ("n1", "n2"));
    }

    fn status(code: Code, metadata: &[(&'static str, &str)]) -> RpcStatus {
        RpcStatus {
            code: code as u32,
            message: "as the store put it".into(),
            metadata: metadata.iter().map(|(k, v)| ((*k).into(), (*v).into())).collect(),
        }
    }

    #[test]
    fn errors_are_classified() {
        use Disposition::{Again, Ambiguous, Elsewhere, Redirect, Rejected};
        let not = (metadata::OUTCOME, metadata::NOT_EXECUTED);
        let unknown = (metadata::OUTCOME, metadata::UNKNOWN);
        let hint = (metadata::LEADER_ID, "node2");
        let unsure = Ambiguous(OutcomeKind::Unsure);
        let unlabelled = Ambiguous(OutcomeKind::Unlabelled);
        type Row<'a> = (Code, &'a [(&'static str, &'a str)], Disposition);
        let table: &[Row<'_>] = &[
            // The store says that the operation was not executed.
            (Code::FailedPrecondition, &[not, hint], Redirect),
            (Code::FailedPrecondition, &[not], Elsewhere),
            (Code::FailedPrecondition, &[not, (metadata::LEADER_ID, "")], Elsewhere),
            (Code::Unavailable, &[not], Elsewhere),
            (Code::Unavailable, &[not, hint], Redirect),
            (Code::ResourceExhausted, &[not], Again),
            (Code::ResourceExhausted, &[not, hint], Again),
            (Code::InvalidArgument, &[not], Rejected),
            (Code::Unimplemented, &[not], Rejected),
            // The store says that the outcome is unknown; a leader hint does not change that.
            (Code::Unavailable, &[unknown], unsure),
            (Code::FailedPrecondition, &[unknown, hint], unsure),
            (Code::DeadlineExceeded, &[unknown], unsure),
            // Without metadata no code is safe.
            (Code::FailedPrecondition, &[hint], unlabelled),
            (Code::Unavailable, &[], unlabelled),
            (Code::InvalidArgument, &[], unlabelled),
            (Code::ResourceExhausted, &[], unlabelled),
            (Code::Unimplemented, &[], unlabelled),
            (Code::Internal, &[], unlabelled),
            (Code::Aborted, &[(metadata::OUTCOME, "maybe")], unlabelled),
            (Code::Cancelled, &[], Ambiguous(OutcomeKind::Cancelled)),
            (Code::DeadlineExceeded, &[], Ambiguous(OutcomeKind::TimeoutServer)),
        ];
        for (code, metadata, expected) in table {
            let status = status(*code, metadata);
            assert_eq!(Raft.disposition(&status), *expected, "{code:?} {metadata:?}");
        }
    }
}
