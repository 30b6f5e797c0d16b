//! `etcd://`: etcd's v3 API (`api/etcdserverpb/rpc.proto` and `api/mvccpb/kv.proto` in its repository).
//!
//! Every node accepts every operation and forwards writes to the leader, so there are no redirects and no leader hints.
//!
//! * The index of an answer is a revision: that of the key's last change if a value was found, otherwise that of the
//!   store.
//! * A compare-and-swap is a transaction: compare, then put, or else get. An absent key has version 0.
//! * Reads are linearizable by default, or serializable (`RangeRequest.serializable`).
//! * Deleting an absent key changes nothing. Its answer has the revision of the store, which other answers may have too.
//! * An answer identifies its member by number only. Formatting it for each answer would be too expensive, so the probe
//!   does it once per connection.
//!
//! `disposition` classifies errors, based on those that etcd 3.4 to 3.6 returns (`api/v3rpc/rpctypes/error.go`) and
//! the places in its code that return them. An unlisted error is ambiguous.

mod locks;
mod ranges;
mod transactions;

use prost::Message;
use record::{Operation, OutcomeKind};
use tonic::Code;

use super::messages::{STATUS, StatusResponse};
use crate::call::Call;
use crate::outcome::{Answer, Disposition};
use crate::target::protobuf::{Fields, put_bytes, put_message, put_number, put_number_always, put_text};
use crate::target::{
    FileLaunch, Launch, LockClient, LockOptions, Malformed, NodeStatus, RangeClient, RangeOptions, Reply,
    Target, TransactionClient, TransactionOptions,
};
use crate::wire::{Login, Method, RpcStatus};

/// Most keys returned by a scan, as in the reference store. Without a limit, etcd sends the whole range.
const SCAN_KEYS_MAX: u32 = 1000;

/// The target `etcd://`.
#[derive(Debug, Clone, Copy, Default)]
pub struct Etcd;

const PUT: Method = Method::new("/etcdserverpb.KV/Put");
const RANGE: Method = Method::new("/etcdserverpb.KV/Range");
const TXN: Method = Method::new("/etcdserverpb.KV/Txn");
const DELETE_RANGE: Method = Method::new("/etcdserverpb.KV/DeleteRange");

const LOGIN: Login = Login {
    method: Method::new("/etcdserverpb.Auth/Authenticate"),
    encode: |user, password, body| {
        put_text(1, user, body);
        put_text(2, password, body);
    },
    token: |body| {
        let mut fields = Fields::of(body);
        loop {
            if let (2, token) = fields.next().ok()?? {
                return token.text().ok().map(str::to_owned);
            }
        }
    },
    refused: "authentication failed",
    not_needed: "authentication is not enabled",
};

/// `Compare.CompareTarget.VALUE`. `VERSION` and the result `EQUAL` are 0, the default, and so are not encoded.
const TARGET_VALUE: u64 = 3;

impl Target for Etcd {
    fn scheme(&self) -> &'static str {
        "etcd"
    }

    fn supports(&self, _operation: Operation) -> bool {
        true
    }

    fn method(&self, call: &Call) -> Method {
        match call {
            Call::Put { .. } => PUT,
            Call::Get { .. } | Call::Scan { .. } => RANGE,
            Call::Cas { .. } => TXN,
            Call::Delete { .. } => DELETE_RANGE,
        }
    }

    fn encode(&self, call: &Call, body: &mut Vec<u8>) {
        match call {
            Call::Put { key, value } => {
                put_text(1, key, body);
                put_text(2, value, body);
            }
            Call::Get { key } | Call::Delete { key } => put_text(1, key, body),
            Call::Cas { key, expected, value } => transaction(key, expected.as_deref(), value, body),
            Call::Scan { start, limit } => {
                let limit = match *limit {
                    0 => SCAN_KEYS_MAX,
                    limit => limit.min(SCAN_KEYS_MAX),
                };
                // A zero byte is the lowest key as the start of a range, and no limit as its end.
                put_text(1, if start.is_empty() { "\0" } else { start }, body);
                put_text(2, "\0", body);
                put_number(3, u64::from(limit), body);
            }
        }
    }

    fn encode_serializable(&self, call: &Call, body: &mut Vec<u8>) {
        if matches!(call, Call::Get { .. } | Call::Scan { .. }) {
            put_number(7, 1, body);
        }
    }

    fn answer<'a>(&self, call: &Call, body: &'a [u8]) -> Result<Reply<'a>, Malformed> {
        let mut header = Header::default();
        let (mut number, mut entries, mut found) = (0, 0, None);
        let mut fields = Fields::of(body);
        while let Some((field, value)) = fields.next()? {
            match (call, field) {
                (_, 1) => header = Header::read(value.bytes())?,
                (Call::Get { .. }, 2) => found = Some(KeyValue::read(value.bytes())?),
                (Call::Scan { .. }, 2) => entries += 1,
                // Number of keys deleted, or whether the comparison succeeded.
                (Call::Delete { .. } | Call::Cas { .. }, 2) => number = value.number(),
                (Call::Cas { .. }, 3) => found = pair_in_transaction(value.bytes())?,
                _ => {}
            }
        }
        let index = header.revision;
        let answer = match call {
            Call::Put { .. } => Answer::Written { index },
            Call::Get { .. } => Answer::Read {
                index: found.as_ref().map_or(index, |found| found.mod_revision),
                value: found.map(|found| found.value.to_owned()),
            },
            Call::Cas { .. } if number != 0 => Answer::Swapped { index },
            Call::Cas { .. } => Answer::Mismatch {
                index: found.as_ref().map_or(index, |found| found.mod_revision),
                current: found.map(|found| found.value.to_owned()),
            },
            Call::Delete { .. } => Answer::Deleted { index, existed: number != 0 },
            Call::Scan { .. } => Answer::Scanned { entries, index },
        };
        Ok(Reply { answer, node: "", term: Some(header.term) })
    }

    fn disposition(&self, status: &RpcStatus) -> Disposition {
        disposition(status)
    }

    /// The token comes from `Auth/Authenticate`.
    fn credential(&self, token: &str) -> (&'static str, String) {
        ("token", token.to_owned())
    }

    fn locks(&self, address: &str, options: &LockOptions) -> Option<Box<dyn LockClient>> {
        Some(Box::new(locks::Leases::new(address, options)))
    }

    fn ranges(&self, address: &str, options: &RangeOptions) -> Option<Box<dyn RangeClient>> {
        Some(Box::new(ranges::Ranges::new(address, options)))
    }

    fn transactions(
        &self,
        address: &str,
        options: &TransactionOptions,
    ) -> Option<Box<dyn TransactionClient>> {
        Some(Box::new(transactions::Transactions::new(address, options)))
    }

    fn login(&self) -> Option<&'static Login> {
        Some(&LOGIN)
    }

    /// etcd 3.4 serves its status without authentication. A JWT also expires with any change of users or roles, which is checked instead of
    /// applying a write; 3.4 has its own message for that.
    fn credential_errors(&self) -> &'static [&'static str] {
        &[
            "etcdserver: invalid auth token",
            "etcdserver: user name is empty",
            "etcdserver: revision of auth store is old",
            "auth: revision in header is old",
        ]
    }

    fn probe(&self) -> Method {
        STATUS
    }

    fn encode_probe(&self, _body: &mut Vec<u8>) {}

    fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
        let status = StatusResponse::decode(body).map_err(|error| Malformed(error.to_string()))?;
        Ok(NodeStatus {
            node: member_name(status.header.map_or(0, |header| header.member_id)),
            leader: member_name(status.leader),
            software: if status.version.is_empty() {
                String::new()
            } else {
                format!("etcd {}", status.version)
            },
        })
    }

    fn launch(&self) -> Option<Box<dyn Launch>> {
        Some(FileLaunch::of_client(*super::FILE, &crate::store::Settings::new(), true))
    }
}

/// A member's identifier in hexadecimal, as etcd's tools print it; empty for zero.
fn member_name(id: u64) -> String {
    match id {
        0 => String::new(),
        id => format!("{id:x}"),
    }
}

/// Encodes a `TxnRequest`: put if the key holds the expected value, otherwise get.
fn transaction(key: &str, expected: Option<&str>, value: &str, body: &mut Vec<u8>) {
    put_message(1, body, |compare| {
        put_number(2, expected.map_or(0, |_| TARGET_VALUE), compare);
        put_text(3, key, compare);
        match expected {
            Some(expected) => put_bytes(7, expected.as_bytes(), compare),
            None => put_number_always(4, 0, compare),
        }
    });
    put_message(2, body, |success| {
        put_message(2, success, |put| {
            put_text(1, key, put);
            put_text(2, value, put);
        });
    });
    put_message(3, body, |failure| {
        put_message(1, failure, |get| put_text(1, key, get));
    });
}

/// The pair that the get of a transaction found, in a `ResponseOp`; `None` if the put was executed.
fn pair_in_transaction(message: &[u8]) -> Result<Option<KeyValue<'_>>, Malformed> {
    let mut found = None;
    let mut fields = Fields::of(message);
    while let Some((field, value)) = fields.next()? {
        if field != 1 {
            continue;
        }
        let mut range = Fields::of(value.bytes());
        while let Some((field, value)) = range.next()? {
            if field == 2 {
                found = Some(KeyValue::read(value.bytes())?);
            }
        }
    }
    Ok(found)
}

/// A `ResponseHeader`.
#[derive(Default)]
struct Header {
    revision: u64,
    term: u64,
}

impl Header {
    fn read(message: &[u8]) -> Result<Header, Malformed> {
        let mut header = Header::default();
        let mut fields = Fields::of(message);
        while let Some((field, value)) = fields.next()? {
            match field {
                3 => header.revision = value.number(),
                4 => header.term = value.number(),
                _ => {}
            }
        }
        Ok(header)
    }
}

/// An `mvccpb.KeyValue`.
#[derive(Default)]
struct KeyValue<'a> {
    mod_revision: u64,
    value: &'a str,
    lease: u64,
}

impl<'a> KeyValue<'a> {
    fn read(message: &'a [u8]) -> Result<KeyValue<'a>, Malformed> {
        let mut pair = KeyValue::default();
        let mut fields = Fields::of(message);
        while let Some((field, value)) = fields.next()? {
            match field {
                3 => pair.mod_revision = value.number(),
                5 => pair.value = value.text()?,
                6 => pair.lease = value.number(),
                _ => {}
            }
        }
        Ok(pair)
    }
}

/// Classifies an error of etcd. Only errors returned before a write is proposed to Raft, or instead of applying it,
/// count as not executed.
fn disposition(status: &RpcStatus) -> Disposition {
    let own = status.message.strip_prefix("etcdserver: ");
    match (status.grpc_code(), own) {
        // Refused by an interceptor, before the operation is processed.
        (Code::Unavailable, Some("no leader")) => Disposition::Elsewhere,
        // Also refused by an interceptor; etcd 3.6 changed the code.
        (
            Code::Unavailable | Code::FailedPrecondition,
            Some("not capable" | "rpc not supported for learner"),
        ) => Disposition::Elsewhere,
        // The node's Raft instance dropped the proposal: there is no leader, or a leadership transfer is in progress.
        (Code::Unknown, None) if status.message == "raft proposal dropped" => Disposition::Elsewhere,
        // Too many committed entries are not applied yet. This is checked before the proposal. The servers send it as `Unknown`,
        // although their list of errors has the other code.
        (Code::Unknown | Code::ResourceExhausted, Some("too many requests")) => Disposition::Again,
        // The request is validated before the proposal.
        (
            Code::InvalidArgument,
            Some(
                "key is not provided"
                | "value is provided"
                | "lease is provided"
                | "too many operations in txn request"
                | "duplicate key given in txn request"
                | "request is too large"
                | "user name is empty",
            ),
        ) => Disposition::Rejected,
        // Authentication is checked before the proposal, permissions instead of applying it.
        (Code::Unauthenticated, Some("invalid auth token")) => Disposition::Rejected,
        (Code::PermissionDenied, Some("permission denied")) => Disposition::Rejected,
        // The proposal was not applied in time, but may still be.
        (Code::Unavailable, Some(text)) if text.starts_with("request timed out") => {
            Disposition::Ambiguous(OutcomeKind::TimeoutServer)
        }
        (Code::DeadlineExceeded, _) => Disposition::Ambiguous(OutcomeKind::TimeoutServer),
        (Code::Cancelled, _) => Disposition::Ambiguous(OutcomeKind::Cancelled),
        // Any other error of etcd itself. One of them is "mvcc: database space exceeded": the first write beyond the
        // quota is executed although it gets this error (`quotaApplierV3`); only later ones are not.
        (_, Some(_)) => Disposition::Ambiguous(OutcomeKind::Unsure),
        _ => Disposition::Ambiguous(OutcomeKind::Unlabelled),
    }
}

#[cfg(test)]
mod tests;
