//! RESP2, the protocol of Redis: <https://redis.io/docs/latest/develop/reference/protocol-spec/>.
//!
//! Servers answer the commands of a connection in order. A write with `WAIT` is two commands, and its result is known
//! with the second answer.

use std::collections::VecDeque;
use std::sync::Arc;

use hosts::security::{Secret, split_login};
use record::OutcomeKind;

use super::cluster;
use super::status::StatusQuery;
use crate::call::Call;
use crate::outcome::Disposition;
use crate::target::Malformed;
use crate::wire::{Codec, CodecError, Received, Request, RpcStatus};

/// The metadata field of the error for a write that `WAIT` does not confirm. Redis itself has no error for this.
pub(super) const NOT_REPLICATED: &str = "not-replicated";

/// The prefix of the error for a command that the server is too old for, or that was renamed.
pub(super) const UNKNOWN_COMMAND: &str = "ERR unknown command";

/// A command that no server has, to learn how this one words its error for that.
const NO_COMMAND: &str = "XYZZY";

/// How long `WAIT` waits for replicas.
const WAIT_MILLISECONDS: &str = "1000";

/// Sets a key if it holds the expected value, or is absent without one. Otherwise returns the current value in a list.
/// `GETEX` counts as a write, so a replica refuses the script even if nothing would change: its value may be old.
const COMPARE_AND_SWAP: &str = "local v = redis.call('GETEX', KEYS[1]) \
     if v == (ARGV[2] or false) then redis.call('SET', KEYS[1], ARGV[1]) return 1 end \
     return {v}";

/// Deletes a key, and writes to the replication stream even if it is absent. `WAIT` only waits for the changes of its own connection,
/// so a primary without replicas would otherwise confirm the deletion of a key that its successor has.
const DELETE_AND_REPLICATE: &str = "local n = redis.call('DEL', KEYS[1]) \
     if n == 0 then redis.call('SET', KEYS[1], '') redis.call('DEL', KEYS[1]) end \
     return n";

/// Deepest nesting of lists. Only errors of the protocol have more.
const DEPTH_MAX: usize = 8;

/// One connection.
#[derive(Debug)]
pub(super) struct Resp {
    /// A password, or `user:password`.
    credential: Option<Secret>,
    wait: Option<u32>,
    /// Whether the answer to AUTH is still missing.
    authenticating: bool,
    /// The database, until the answer to SELECT has arrived. A connection begins in number 0.
    selecting: Option<u32>,
    /// The address of the node, as `host:port`.
    address: String,
    /// Whether each operation follows `ASKING`, for a slot that the node is importing.
    is_asking: bool,
    /// Whether `READONLY` was sent, after which a replica in a cluster serves reads.
    reads_at_replica: bool,
    reads: ReadCommand,
    /// Whether the server has answered the first pending command by refusing the connection.
    is_connection_refused: bool,
    pending: VecDeque<Pending>,
}

/// The command for linearizable reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReadCommand {
    /// `GETEX`. A replica of Redis would answer `GET` with stale data.
    GetEx,
    /// `GETEX`, until it is clear whether the server has it.
    GetExOrGet,
    Get,
}

/// A command without an answer.
#[derive(Debug)]
struct Pending {
    /// The number of the request that the command belongs to.
    number: u64,
    purpose: Purpose,
}

#[derive(Debug)]
enum Purpose {
    /// The command's answer is the result.
    Result,
    /// The command prepares the next one, whose answer tells whether it has worked.
    Preparation,
    /// A read of this key that a replica may serve. In a cluster, the replica needs `READONLY` first.
    LocalRead(Arc<str>),
    /// `GETEX` of this key, which the server may not know.
    TentativeRead(Arc<str>),
    /// [`NO_COMMAND`], after `GETEX` of this key has got this error. The same error means that the server has neither.
    Comparison(Arc<str>, Vec<u8>),
    /// `GET` after the same error. A server that refuses this too may only be refusing everything for now.
    FallbackRead,
    /// A write that `WAIT` follows.
    Write,
    /// `WAIT`, after a write with this result.
    Wait(Result<Vec<u8>, RpcStatus>),
    Status(StatusQuery),
}

impl Resp {
    pub(super) fn new(credential: Option<&str>, wait: Option<u32>) -> Resp {
        Resp {
            credential: credential.map(Secret::new),
            wait,
            authenticating: false,
            selecting: None,
            address: String::new(),
            is_asking: false,
            reads_at_replica: false,
            reads: ReadCommand::GetEx,
            is_connection_refused: false,
            pending: VecDeque::new(),
        }
    }

    pub(super) fn in_database(self, db: u32) -> Resp {
        let selecting = (db > 0).then_some(db);
        Resp { selecting, ..self }
    }

    pub(super) fn asking(self, is_asking: bool) -> Resp {
        Resp { is_asking, ..self }
    }

    pub(super) fn reading_with(self, reads: ReadCommand) -> Resp {
        Resp { reads, ..self }
    }

    /// Sends any command. Its result is the answer as it arrives.
    pub(super) fn send(&mut self, words: &[&str], out: &mut Vec<u8>) {
        command(words, out);
        self.expect(0, Purpose::Result);
    }

    /// Awaits the result of the write that was just appended, with `WAIT` if the client has that setting.
    pub(super) fn expect_write(&mut self, number: u64, out: &mut Vec<u8>) {
        let Some(replicas) = self.wait else {
            return self.expect(number, Purpose::Result);
        };
        command(&["WAIT", &replicas.to_string(), WAIT_MILLISECONDS], out);
        self.expect(number, Purpose::Write);
    }

    fn expect(&mut self, number: u64, purpose: Purpose) {
        self.pending.push_back(Pending { number, purpose });
    }

    /// Takes the answer to a command, which is `bytes` as it has arrived. Returns the result of the request once that is known.
    fn answered(
        &mut self,
        Pending { number, purpose }: Pending,
        value: &Value<'_>,
        bytes: &[u8],
        out: &mut Vec<u8>,
    ) -> Option<Result<Vec<u8>, RpcStatus>> {
        let result = |address: &str| match value {
            Value::Error(message) => Err(refusal(message, address)),
            _ => Ok(bytes.to_vec()),
        };
        match (purpose, value) {
            (Purpose::Preparation, _) => None,
            (Purpose::LocalRead(key), Value::Error(message)) if message.starts_with(b"MOVED ") => {
                self.reads_at_replica = true;
                command(&["READONLY"], out);
                self.expect(number, Purpose::Preparation);
                self.call(number, &Call::Get { key }, true, out);
                None
            }
            (Purpose::TentativeRead(key), Value::Error(message)) if self.may_lack_getex(message) => {
                if self.reads == ReadCommand::Get || is_unknown_command(message) {
                    self.reads = ReadCommand::Get;
                    self.call(number, &Call::Get { key }, false, out);
                } else {
                    command(&[NO_COMMAND, &key], out);
                    self.expect(number, Purpose::Comparison(key, message.to_vec()));
                }
                None
            }
            (Purpose::Comparison(key, error), Value::Error(other))
                if self.reads != ReadCommand::GetEx && wording(&error) == wording(other) =>
            {
                command(&["GET", &key], out);
                self.expect(number, Purpose::FallbackRead);
                None
            }
            (Purpose::Comparison(_, error), _) => Some(Err(refusal(&error, &self.address))),
            (Purpose::TentativeRead(_), Value::Bulk(_)) => {
                self.reads = ReadCommand::GetEx;
                Some(result(&self.address))
            }
            (Purpose::FallbackRead, Value::Bulk(_)) if self.reads == ReadCommand::GetExOrGet => {
                self.reads = ReadCommand::Get;
                Some(result(&self.address))
            }
            (
                Purpose::Result | Purpose::LocalRead(_) | Purpose::TentativeRead(_) | Purpose::FallbackRead,
                _,
            ) => Some(result(&self.address)),
            (Purpose::Write, _) => {
                let purpose = Purpose::Wait(result(&self.address));
                self.pending.push_front(Pending { number, purpose });
                None
            }
            // Of two answers, the one to WAIT only says whether the first counts.
            (Purpose::Wait(written), _) => {
                Some(written.and_then(|written| self.confirmed(value).map(|()| written)))
            }
            (Purpose::Status(mut query), _) => {
                let status = query.take(value, &self.address, out);
                if status.is_none() {
                    self.expect(number, Purpose::Status(query));
                }
                status
            }
        }
    }

    /// Not if the server has answered `GETEX` before, or if the code of this error to it names another cause.
    fn may_lack_getex(&self, error: &[u8]) -> bool {
        self.reads != ReadCommand::GetEx && disposition_by_code(&error_text(error)).is_none()
    }

    /// Judges the answer to WAIT. The write was executed, whatever is wrong with this answer.
    fn confirmed(&self, answer: &Value<'_>) -> Result<(), RpcStatus> {
        let wanted = i64::from(self.wait.unwrap_or_default());
        match answer {
            Value::Integer(replicas) if *replicas >= wanted => Ok(()),
            Value::Integer(replicas) => Err(not_replicated(&format!(
                "only {replicas} of {} confirmed the write",
                record::format::count(wanted, "replica")
            ))),
            Value::Error(message) => Err(not_replicated(&error_text(message))),
            _ => Err(not_replicated("WAIT returned no number")),
        }
    }

    /// The error if this is what a server says to a connection that it does not accept.
    fn connection_refusal(&mut self, error: &[u8]) -> Option<CodecError> {
        let refusal = if error.starts_with(b"ERR max number of clients") {
            CodecError::Full(error_text(error))
        } else if error.starts_with(b"DENIED ") {
            CodecError::Settings(format!("the server refuses the connection: {}", error_text(error)))
        } else {
            return None;
        };
        self.is_connection_refused = true;
        Some(refusal)
    }
}

impl Codec for Resp {
    fn open(&mut self, out: &mut Vec<u8>) -> bool {
        if let Some(credential) = &self.credential {
            match split_login(credential.expose()) {
                (Some(user), password) => command(&["AUTH", user, password], out),
                (None, password) => command(&["AUTH", password], out),
            }
            self.authenticating = true;
        }
        if let Some(db) = self.selecting {
            command(&["SELECT", &db.to_string()], out);
        }
        self.authenticating || self.selecting.is_some()
    }

    fn connects_to(&mut self, address: &str) {
        address.clone_into(&mut self.address);
    }

    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        match request {
            Request::Status => self.expect(number, Purpose::Status(StatusQuery::begin(out))),
            Request::Call { call, serializable } => self.call(number, call, *serializable, out),
        }
    }

    fn call(&mut self, number: u64, call: &Call, serializable: bool, out: &mut Vec<u8>) {
        if self.is_asking {
            command(&["ASKING"], out);
            self.expect(number, Purpose::Preparation);
        }
        let replicas = self.wait.filter(|_| call.is_write());
        match call {
            Call::Delete { key } if replicas.is_some() => {
                command(&["EVAL", DELETE_AND_REPLICATE, "1", key], out)
            }
            _ => write_call(call, serializable || self.reads == ReadCommand::Get, out),
        }
        let purpose = match (replicas, call) {
            (Some(_), _) => return self.expect_write(number, out),
            (None, Call::Get { key }) if serializable && !self.reads_at_replica => {
                Purpose::LocalRead(Arc::clone(key))
            }
            (None, Call::Get { key }) if !serializable && self.reads == ReadCommand::GetExOrGet => {
                Purpose::TentativeRead(Arc::clone(key))
            }
            (None, _) => Purpose::Result,
        };
        self.expect(number, purpose);
    }

    /// Only the first pending command counts as refused: a proxy may pass the refusal on for one command, and have others executed.
    fn has_only_read(&self, number: u64) -> bool {
        let is_refused = |first: &Pending| {
            first.number == number && !matches!(first.purpose, Purpose::Wait(_) | Purpose::Preparation)
        };
        self.is_connection_refused && self.pending.front().is_some_and(is_refused)
    }

    fn decode(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        let Some((value, length)) = Value::read(received, 0)? else {
            return Ok(None);
        };
        if let Value::Error(error) = value
            && let Some(refused) = self.connection_refusal(error)
        {
            return Err(refused);
        }
        if std::mem::take(&mut self.authenticating) {
            return match value {
                Value::Error(reason) => Err(CodecError::Settings(format!(
                    "the server refuses the password: {}; check --token-file or the URL",
                    error_text(reason)
                ))),
                _ if self.selecting.is_some() => Ok(Some((length, Received::Nothing))),
                _ => Ok(Some((length, Received::Ready))),
            };
        }
        if let Some(db) = self.selecting.take() {
            return match value {
                Value::Error(reason) => Err(CodecError::Settings(format!(
                    "the server refuses database {db}: {}; {}",
                    error_text(reason),
                    if reason.starts_with(b"NOAUTH") {
                        "pass the password with --token-file"
                    } else {
                        "correct or remove the number in the URL"
                    }
                ))),
                _ => Ok(Some((length, Received::Ready))),
            };
        }
        let Some(pending) = self.pending.pop_front() else {
            return Err(match value {
                Value::Error(error) => {
                    CodecError::Closed(format!("the server ended the connection: {}", error_text(error)))
                }
                _ => CodecError::protocol("the server sent an answer without a request"),
            });
        };
        let number = pending.number;
        let meaning = match self.answered(pending, &value, &received[..length], out) {
            Some(result) => Received::Result { number, result },
            None => Received::Nothing,
        };
        Ok(Some((length, meaning)))
    }
}

/// What follows from an error that begins with one of the codes of Redis. `ERR` tells nothing.
pub(super) fn disposition_by_code(error: &str) -> Option<Disposition> {
    Some(match error.split(' ').next()? {
        "READONLY" | "MOVED" | "ASK" => Disposition::Redirect,
        "LOADING" | "MASTERDOWN" | "NOREPLICAS" | "MISCONF" | "CLUSTERDOWN" => Disposition::Elsewhere,
        "TRYAGAIN" | "BUSY" => Disposition::Again,
        "OOM" | "NOAUTH" | "WRONGPASS" | "NOPERM" | "WRONGTYPE" | "EXECABORT" => Disposition::Rejected,
        "UNBLOCKED" => Disposition::Ambiguous(OutcomeKind::Unsure),
        _ => return None,
    })
}

/// An error without the name of the command, and without numbers, which may count requests or tell the time.
fn wording(error: &[u8]) -> String {
    error_text(error).to_uppercase().replace("GETEX", NO_COMMAND).replace(char::is_numeric, "")
}

/// Whether an error says outright that the server has no such command. One that knows only its name has an error of its own for it.
fn is_unknown_command(error: &[u8]) -> bool {
    let words = error_text(error).to_lowercase();
    let has_any = |wanted: &[&str]| wanted.iter().any(|word| words.contains(word));
    has_any(&["command", "getex"]) && has_any(&["unknown", "unrecogni", "invalid", "support", "implemented"])
}

/// The text of an error. The error for an unknown command repeats its arguments, which are left out: they may be a password.
fn error_text(error: &[u8]) -> String {
    // Redis quotes the arguments of a command that it does not know, such as a renamed AUTH.
    let text = edges::secrets::mask_known(&String::from_utf8_lossy(error));
    let words = text.split(", with args beginning with").next();
    words.unwrap_or_default().to_owned()
}

/// An error of the node at `address`.
fn refusal(error: &[u8], address: &str) -> RpcStatus {
    let words = error_text(error);
    let advice = if words.to_lowercase().contains("getex") {
        "; linearizable reads are sent as GETEX (Redis 6.2), and those of --reads serializable as GET"
    } else {
        ""
    };
    cluster::redirect(&words, address).unwrap_or_else(|| RpcStatus::of_store(words + advice))
}

pub(super) fn not_replicated(why: &str) -> RpcStatus {
    RpcStatus::of_store(format!("NOTREPLICATED {why}")).with_field(NOT_REPLICATED, "true")
}

fn write_call(call: &Call, serializable: bool, out: &mut Vec<u8>) {
    match call {
        Call::Put { key, value } => command(&["SET", key, value], out),
        Call::Get { key } if serializable => command(&["GET", key], out),
        // The same as GET without options. But it counts as a write, so a replica refuses it instead of answering with
        // what it has.
        Call::Get { key } => command(&["GETEX", key], out),
        Call::Delete { key } => command(&["DEL", key], out),
        Call::Cas { key, expected, value } => {
            let mut parts = vec!["EVAL", COMPARE_AND_SWAP, "1", key, value];
            parts.extend(expected.as_deref());
            command(&parts, out);
        }
        // Scans are refused before the run; an unknown command is an error without an effect.
        Call::Scan { .. } => command(&["SCAN"], out),
    }
}

/// Appends a command: a list of strings.
pub fn command(parts: &[&str], out: &mut Vec<u8>) {
    let length = |kind, length: usize, out: &mut Vec<u8>| {
        out.push(kind);
        // For a few bytes, a loop is faster than a call of `memcpy`.
        out.extend(itoa::Buffer::new().format(length).bytes());
        out.extend_from_slice(b"\r\n");
    };
    length(b'*', parts.len(), out);
    for part in parts {
        length(b'$', part.len(), out);
        out.extend_from_slice(part.as_bytes());
        out.extend_from_slice(b"\r\n");
    }
}

/// A value of the protocol.
#[derive(Debug, PartialEq, Eq)]
pub enum Value<'a> {
    /// A status such as `OK`.
    Simple(&'a [u8]),
    /// An error: a code in capitals, and a message.
    Error(&'a [u8]),
    /// A number.
    Integer(i64),
    /// A text; `None` if it is absent.
    Bulk(Option<&'a [u8]>),
    /// A list.
    Array(Vec<Value<'a>>),
}

impl<'a> Value<'a> {
    /// Reads a complete value.
    pub(super) fn parse(bytes: &'a [u8]) -> Result<Value<'a>, Malformed> {
        match Value::read(bytes, 0)? {
            Some((value, length)) if length == bytes.len() => Ok(value),
            _ => Err(Malformed("not exactly one value".into())),
        }
    }

    /// Reads the value at the beginning, with its length; `None` if it is incomplete.
    ///
    /// # Errors
    /// If the bytes are not in this protocol.
    pub fn first(bytes: &'a [u8]) -> Result<Option<(Value<'a>, usize)>, Malformed> {
        Value::read(bytes, 0)
    }

    fn read(bytes: &'a [u8], depth: usize) -> Result<Option<(Value<'a>, usize)>, Malformed> {
        let Some(end) = bytes.windows(2).position(|two| two == b"\r\n") else {
            return Ok(None);
        };
        let (line, after) = (&bytes[1.min(end)..end], end + 2);
        let number = || {
            let text = std::str::from_utf8(line).ok();
            let number = text.and_then(|text| text.parse::<i64>().ok());
            number.ok_or_else(|| Malformed("a length or number is missing".into()))
        };
        let simple = |value| Ok(Some((value, after)));
        match bytes[0] {
            b'+' => simple(Value::Simple(line)),
            b'-' => simple(Value::Error(line)),
            b':' => simple(Value::Integer(number()?)),
            b'$' => {
                let Ok(length) = usize::try_from(number()?) else {
                    return simple(Value::Bulk(None));
                };
                let text = bytes.get(after..after.saturating_add(length));
                let is_complete = bytes.len() >= after.saturating_add(length).saturating_add(2);
                Ok(text.filter(|_| is_complete).map(|text| (Value::Bulk(Some(text)), after + length + 2)))
            }
            b'*' if depth < DEPTH_MAX => {
                let (mut values, mut at) = (Vec::new(), after);
                for _ in 0..number()? {
                    let Some((value, length)) = Value::read(&bytes[at..], depth + 1)? else {
                        return Ok(None);
                    };
                    values.push(value);
                    at += length;
                }
                Ok(Some((Value::Array(values), at)))
            }
            _ => Err(Malformed("the server does not speak the protocol of Redis".into())),
        }
    }
}

#[cfg(test)]
mod tests;
