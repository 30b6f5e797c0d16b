//! The lines that a client program reads and writes. `chaos/docs/store-reference.md` is their manual.

use std::time::Duration;

use record::Role;
use serde_json::{Map, Value, json};

use crate::call::Call;
use crate::declared::answer::{Executed, NodeReport};
use crate::store::Settings;
use crate::target::{Acquisition, NodeView};
use crate::wire::Request;

const VERSION: u32 = 1;
/// The ID of the first request of each process. Other IDs are greater.
pub(super) const OPEN_ID: u64 = 1;
/// The key that is read to find out whether a node responds, if the program has no `status`.
const PROBE_KEY: &str = "whitewater-probe";

/// The kind of a request, which decides which answers are valid.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RequestKind {
    Read,
    /// A write or a deletion.
    Change,
    /// A compare-and-swap, a creation, or the renewal or release of a lock.
    Swap,
    Acquire,
    Transaction,
    Status,
    /// A read that stands for `status`.
    Probe,
}

/// The request `open`. The first address of each node is its client address; `timeout` is the timeout of operations.
pub(super) fn open(nodes: &[NodeView], ports: &[&str], settings: &Settings, timeout: Duration) -> String {
    let by_node = |value: &dyn Fn(&NodeView) -> Value| -> Value {
        let nodes = nodes.iter();
        nodes.map(|node| (node.name.as_str(), value(node))).collect()
    };
    let for_clients = by_node(&|node| json!(node.addresses.first()));
    let by_port = by_node(&|node| ports.iter().copied().zip(node.addresses.clone()).collect());
    let (settings, timeout_ms) = (json!(settings), time_to_answer(timeout).as_millis().max(1));
    format!(
        r#"{{"id":{OPEN_ID},"f":"open","protocol":{VERSION},"nodes":{for_clients},"ports":{by_port},"with":{settings},"timeout_ms":{timeout_ms}}}"#
    )
}

/// The time that a program gets. It is less than the timeout of an operation, so that the error of the store reaches the history.
pub(super) fn time_to_answer(timeout: Duration) -> Duration {
    timeout - timeout / 10
}

/// The line of a request, unless the protocol lacks the operation.
pub(super) fn request(
    id: u64,
    node: &str,
    request: &Request,
    has_status: bool,
) -> Option<(RequestKind, String)> {
    let (request_kind, name, fields): (_, _, Vec<(&str, &str)>) = match request {
        Request::Status if has_status => (RequestKind::Status, "status", Vec::new()),
        Request::Status => (RequestKind::Probe, "read", vec![("key", PROBE_KEY)]),
        Request::Call { call, .. } => match call {
            Call::Get { key } => (RequestKind::Read, "read", vec![("key", key)]),
            Call::Put { key, value } => (RequestKind::Change, "write", vec![("key", key), ("value", value)]),
            Call::Delete { key } => (RequestKind::Change, "delete", vec![("key", key)]),
            Call::Cas { key, expected, value } => match expected {
                Some(expected) => {
                    (RequestKind::Swap, "cas", vec![("key", key), ("expected", expected), ("value", value)])
                }
                None => (RequestKind::Swap, "create", vec![("key", key), ("value", value)]),
            },
            Call::Scan { .. } => return None,
        },
    };
    let fields = [("f", name), ("node", node)].into_iter().chain(fields);
    let fields: Vec<String> = fields.map(|(name, text)| format!(r#""{name}":{}"#, json!(text))).collect();
    Some((request_kind, format!(r#"{{"id":{id},{}}}"#, fields.join(","))))
}

/// A line of a program with an id. Each error of this type says what is wrong with the line.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) id: u64,
    fields: Map<String, Value>,
}

/// A valid answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum ProgramAnswer {
    Executed(Executed),
    Report(NodeReport),
    Lock(Acquisition),
    /// A committed transaction, with its `steps`. The dispatch reduces them to their lists.
    Steps(Value),
    Fail(String),
    Unknown(String),
}

impl Response {
    pub(super) fn parse(line: &str) -> Result<Response, String> {
        let Ok(fields) = serde_json::from_str::<Map<String, Value>>(line) else {
            return Err("it is not a JSON object; print anything but answers to standard error".to_owned());
        };
        let id = fields.get("id").and_then(Value::as_u64);
        let id = id.ok_or("it needs the number of its request as `id`")?;
        Ok(Response { id, fields })
    }

    /// The answer to `open`: whether the process takes several requests at a time, or the error of the program.
    pub(super) fn to_open(&self) -> Result<Result<bool, String>, String> {
        if self.id != OPEN_ID {
            return Err(format!("the answer to `open` has the id {OPEN_ID}"));
        }
        Ok(match self.to(RequestKind::Change)? {
            ProgramAnswer::Fail(error) | ProgramAnswer::Unknown(error) => Err(error),
            _ => Ok(self.field("concurrent", "true or false", Value::as_bool)? == Some(true)),
        })
    }

    pub(super) fn to(&self, request_kind: RequestKind) -> Result<ProgramAnswer, String> {
        let error = || match self.fields.get("error") {
            None | Some(Value::Null) => "the client program gave no `error`".to_owned(),
            Some(Value::String(text)) => text.clone(),
            Some(other) => other.to_string(),
        };
        let kind = self.fields.get("type").and_then(Value::as_str);
        Ok(match (kind.unwrap_or_default(), request_kind) {
            ("fail", _) => ProgramAnswer::Fail(error()),
            ("unknown", _) => ProgramAnswer::Unknown(error()),
            ("ok", RequestKind::Read | RequestKind::Probe) => ProgramAnswer::Executed(self.value()?),
            ("ok", RequestKind::Change | RequestKind::Swap) => ProgramAnswer::Executed(Executed::Done),
            ("ok", RequestKind::Transaction) => {
                ProgramAnswer::Steps(self.fields.get("steps").cloned().unwrap_or_default())
            }
            ("ok", RequestKind::Status) => ProgramAnswer::Report(self.report()?),
            ("mismatch", RequestKind::Swap) => ProgramAnswer::Executed(Executed::Mismatch),
            ("ok", RequestKind::Acquire) => ProgramAnswer::Lock(Acquisition::Granted {
                token: self.field("token", "a whole number, 0 or more", Value::as_u64)?,
                ttl: None,
            }),
            ("mismatch", RequestKind::Acquire) => ProgramAnswer::Lock(Acquisition::Refused {
                holder: self.field("holder", "a string", |holder| holder.as_str().map(str::to_owned))?,
            }),
            (_, RequestKind::Swap | RequestKind::Acquire) => {
                return Err("`type` must be ok, mismatch, fail or unknown".to_owned());
            }
            _ => return Err("`type` must be ok, fail or unknown".to_owned()),
        })
    }

    /// A forgotten value must not pass for an absent key: that would be a lost write.
    fn value(&self) -> Result<Executed, String> {
        match self.fields.get("value") {
            Some(Value::String(value)) => Ok(Executed::Value(value.clone())),
            Some(Value::Null) => Ok(Executed::Absent),
            _ => {
                Err("the answer to `read` needs a `value`: a string, or null if the key is absent".to_owned())
            }
        }
    }

    fn report(&self) -> Result<NodeReport, String> {
        let role = |role: &Value| match role.as_str()? {
            "leader" => Some(Role::Leader),
            "follower" => Some(Role::Follower),
            _ => None,
        };
        Ok(NodeReport {
            role: self.field("role", "leader or follower", role)?,
            term: self.field("term", "a whole number, 0 or more", Value::as_u64)?,
            index: self.field("index", "a whole number, 0 or more", Value::as_u64)?,
            digest: self.field("digest", "a string", |digest| digest.as_str().map(str::to_owned))?,
        })
    }

    /// A field that may be missing or null.
    fn field<T>(&self, name: &str, wanted: &str, read: fn(&Value) -> Option<T>) -> Result<Option<T>, String> {
        let given = self.fields.get(name).filter(|value| !value.is_null());
        let read = given.map(|value| read(value).ok_or_else(|| format!("`{name}` must be {wanted}")));
        read.transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_and_values_stay_text() {
        let call =
            Call::Cas { key: "a\"b".into(), expected: Some("1\n2".to_owned()), value: "\\".to_owned() };
        let serializable = false;
        let (request_kind, line) = request(7, "n1", &Request::Call { call, serializable }, true).unwrap();
        let expected = r#"{"id":7,"f":"cas","node":"n1","key":"a\"b","expected":"1\n2","value":"\\"}"#;
        assert_eq!((request_kind, line.as_str()), (RequestKind::Swap, expected));
    }

    #[test]
    fn only_an_answer_that_fits_its_question_is_valid() {
        let answer =
            |request_kind, rest: &str| Response::parse(&format!(r#"{{"id":2,{rest}}}"#))?.to(request_kind);
        let absent = answer(RequestKind::Read, r#""type":"ok","value":null,"more":1"#);
        assert_eq!(absent, Ok(ProgramAnswer::Executed(Executed::Absent)));
        for (request_kind, rest, complaint) in [
            (RequestKind::Read, r#""type":"ok""#, "needs a `value`"),
            (RequestKind::Read, r#""type":"ok","value":5"#, "needs a `value`"),
            (RequestKind::Read, r#""type":"mismatch""#, "`type` must be"),
            (RequestKind::Change, r#""type":"mismatch""#, "`type` must be"),
            (RequestKind::Swap, r#""type":"info""#, "`type` must be"),
            (RequestKind::Swap, r#""ok":true"#, "`type` must be"),
            (RequestKind::Status, r#""type":"ok","role":"primary""#, "`role` must be"),
            (RequestKind::Status, r#""type":"ok","term":-1"#, "`term` must be"),
            (RequestKind::Change, r#""type":"ok"} {"#, "not a JSON object"),
        ] {
            let error = answer(request_kind, rest).unwrap_err();
            assert!(error.contains(complaint), "{rest}: {error}");
        }
        assert!(Response::parse(r#"{"id":"2","type":"ok"}"#).is_err());
    }
}
