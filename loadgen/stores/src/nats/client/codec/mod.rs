//! A connection to NATS, and the messages that make up each operation.
//!
//! Every request carries a subject for its answer, which ends with the number of the request. So answers may arrive in any
//! order, or never: a server that loses its leader forgets what it was asked.

use std::collections::HashMap;

use serde::Deserialize;
use serde_json::json;

use super::entry::Entry;
use super::jetstream::{
    NO_RESPONDERS, NOT_CLUSTERED, Reply, STREAM_NOT_FOUND, UNAVAILABLE, WRITE_IN_PROGRESS,
    WRONG_LAST_SEQUENCE,
};
use super::message::{Message, publish};
use crate::call::Call;
use crate::compat::with_text_error;
use crate::wire::{Codec, CodecError, Received, Request, RpcStatus};

/// The metadata field of an error after which a write was certainly not executed. Its value says why.
pub(super) const NOT_EXECUTED: &str = "not-executed";
/// A conditional write came too early.
pub(super) const BUSY: &str = "busy";
/// Nobody received the write, or it was not sent.
pub(super) const UNDELIVERED: &str = "undelivered";

/// Replicas of a bucket, unless the settings say otherwise. Only a single server has fewer.
const REPLICAS: u8 = 3;
/// The number of a request that nobody made.
const NOBODY: u64 = u64::MAX;

/// One connection.
#[derive(Debug)]
pub(super) struct Nats {
    /// A token, or `user:password`.
    credential: Option<String>,
    replicas: Option<u8>,
    server: Server,
    /// The beginning of the subjects for answers; empty until the server has introduced itself.
    inbox: String,
    /// What the next answer to a request is about.
    steps: HashMap<u64, Step>,
    /// Number of requests since the last write that found no bucket or no leader.
    refused: u64,
}

/// What a server says about itself.
#[derive(Debug, Default, Deserialize)]
struct Server {
    server_id: String,
    server_name: String,
    version: String,
    client_id: u64,
}

/// A message that waits for its answer.
#[derive(Debug)]
enum Step {
    /// Finds or creates the bucket.
    Bucket,
    /// Reads a key.
    Read,
    /// Reads a key before a conditional write.
    Compare(Call),
    /// Writes a key.
    Write,
    /// Writes a key unless it has changed since it was read. Then it held a value, or not.
    Replace(Call, bool),
}

impl Nats {
    pub(super) fn new(credential: Option<&str>, replicas: Option<u8>) -> Nats {
        Nats {
            credential: credential.map(str::to_owned),
            replicas,
            server: Server::default(),
            inbox: String::new(),
            steps: HashMap::new(),
            refused: 0,
        }
    }
}

impl Codec for Nats {
    /// The server speaks first.
    fn open(&mut self, _out: &mut Vec<u8>) -> bool {
        true
    }

    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        match request {
            Request::Status => self.find_bucket(number, out),
            Request::Call { call, serializable } => match call {
                Call::Put { key, value } => {
                    self.send(number, Step::Write, &subject(key), "", value.as_bytes(), out);
                }
                Call::Get { key } if *serializable => {
                    let subject = format!("$JS.API.DIRECT.GET.{STREAM}.{}", subject(key));
                    self.send(number, Step::Read, &subject, "", b"", out);
                }
                // Scans are refused before the run.
                Call::Get { key } | Call::Scan { start: key, .. } => self.read(number, Step::Read, key, out),
                Call::Cas { key, .. } | Call::Delete { key } => {
                    self.read(number, Step::Compare(call.clone()), key, out);
                }
            },
        }
    }

    with_text_error!(receive);

    fn decode(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        let Some((message, length)) = Message::read(received).map_err(CodecError::Protocol)? else {
            return Ok(None);
        };
        let meaning = match message {
            Message::Info(about) if self.inbox.is_empty() => {
                self.greet(about, out)?;
                Received::Nothing
            }
            Message::Info(_) => Received::Nothing,
            Message::Ping => {
                out.extend_from_slice(b"PONG\r\n");
                Received::Nothing
            }
            Message::Pong => Received::Ready,
            Message::Error(reason) => {
                let refused = format!("the server refuses the connection: {reason}");
                // Such as `'Authorization Violation'`.
                return Err(if reason.contains("Auth") {
                    CodecError::Settings(format!("{refused}; check --token-file"))
                } else {
                    CodecError::Closed(refused)
                });
            }
            Message::Delivery {
                subject,
                headers,
                payload,
            } => self.deliver(subject, headers, payload, out),
        };
        Ok(Some((length, meaning)))
    }

    /// Until its key was read, a conditional write has changed nothing.
    fn has_only_read(&self, number: u64) -> bool {
        matches!(self.steps.get(&number), Some(Step::Compare(_) | Step::Read))
    }

    /// Only a conditional write. A read that nobody waits for any more was sent, and has no answer.
    fn abandon(&mut self, number: u64) -> bool {
        let is_unwritten = matches!(self.steps.get(&number), Some(Step::Compare(_)));
        if is_unwritten {
            self.steps.remove(&number);
        }
        is_unwritten
    }
}

/// The stream behind the bucket `whitewater`.
const STREAM: &str = "KV_whitewater";

/// The subject of a key. Characters with a meaning in subjects are replaced by `=` and their code.
fn subject(key: &str) -> String {
    let mut subject = "$KV.whitewater.".to_owned();
    for byte in key.bytes() {
        match byte {
            b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'/' => subject.push(byte.into()),
            _ => subject.push_str(&format!("={byte:02X}")),
        }
    }
    subject
}

impl Nats {
    /// Introduces the client, and subscribes to its answers.
    fn greet(&mut self, about: &str, out: &mut Vec<u8>) -> Result<(), CodecError> {
        self.server = serde_json::from_str(about).map_err(|error| {
            CodecError::Protocol(format!(
                "cannot decode what the server says about itself: {error}"
            ))
        })?;
        self.inbox = format!("_INBOX.{}.{}", self.server.server_id, self.server.client_id);
        let mut options = json!({
            "name": "whitewater", "lang": "rust", "version": env!("CARGO_PKG_VERSION"),
            "verbose": false, "pedantic": false, "headers": true, "no_responders": true,
        });
        match self
            .credential
            .as_deref()
            .map(|given| (given, given.split_once(':')))
        {
            Some((_, Some((user, password)))) => {
                options["user"] = user.into();
                options["pass"] = password.into();
            }
            Some((token, None)) => options["auth_token"] = token.into(),
            None => {}
        }
        let greeting = format!("CONNECT {options}\r\nSUB {}.* 1\r\nPING\r\n", self.inbox);
        out.extend_from_slice(greeting.as_bytes());
        Ok(())
    }

    fn send(
        &mut self,
        number: u64,
        step: Step,
        subject: &str,
        headers: &str,
        payload: &[u8],
        out: &mut Vec<u8>,
    ) {
        let reply = format!("{}.{number}", self.inbox);
        publish(subject, &reply, headers, payload, out);
        self.steps.insert(number, step);
    }

    /// Reads a key through the leader.
    fn read(&mut self, number: u64, step: Step, key: &str, out: &mut Vec<u8>) {
        let request = format!("{{\"last_by_subj\":\"{}\"}}", subject(key));
        let subject = format!("$JS.API.STREAM.MSG.GET.{STREAM}");
        self.send(number, step, &subject, "", request.as_bytes(), out);
    }

    fn find_bucket(&mut self, number: u64, out: &mut Vec<u8>) {
        let subject = format!("$JS.API.STREAM.INFO.{STREAM}");
        self.send(number, Step::Bucket, &subject, "", b"", out);
    }

    /// Creates the bucket in the same way as other clients do.
    fn create_bucket(&mut self, number: u64, replicas: u8, out: &mut Vec<u8>) {
        let config = json!({
            "name": STREAM, "subjects": [subject("") + ">"], "num_replicas": replicas, "storage": "file",
            "max_msgs_per_subject": 1, "discard": "new", "allow_rollup_hdrs": true, "deny_delete": true,
            "allow_direct": true, "max_msgs": -1, "max_bytes": -1, "max_age": 0,
        });
        let subject = format!("$JS.API.STREAM.CREATE.{STREAM}");
        let config = config.to_string();
        self.send(number, Step::Bucket, &subject, "", config.as_bytes(), out);
    }

    /// Handles an answer, which may lead to another message.
    fn deliver(&mut self, subject: &str, headers: &[u8], payload: &[u8], out: &mut Vec<u8>) -> Received {
        let number = subject.rsplit('.').next().and_then(|number| number.parse().ok());
        let Some((number, step)) = number.and_then(|number| self.steps.remove_entry(&number)) else {
            return Received::Nothing;
        };
        let result = match Reply::parse(headers, payload) {
            Ok(reply) => self.advance(number, step, reply, out),
            Err(unknown) => Some(Err(RpcStatus::of_store(unknown))),
        };
        match result {
            Some(result) if number != NOBODY => Received::Result { number, result },
            _ => Received::Nothing,
        }
    }

    /// The result of a request after this answer; `None` if it takes another message.
    fn advance(
        &mut self,
        number: u64,
        step: Step,
        reply: Reply,
        out: &mut Vec<u8>,
    ) -> Option<Result<Vec<u8>, RpcStatus>> {
        match (step, reply) {
            (Step::Bucket, reply) => self.bucket(number, reply, out),
            (Step::Read, Reply::Entry(entry)) => Some(Ok(entry.encode())),
            (Step::Compare(call), Reply::Entry(entry)) => self.compare(number, call, entry, out),
            (step @ (Step::Write | Step::Replace(..)), Reply::Stored(sequence)) => {
                self.refused = 0;
                let existed = matches!(step, Step::Replace(_, true));
                Some(Ok(Entry {
                    written: true,
                    sequence,
                    value: existed.then(Vec::new),
                }
                .encode()))
            }
            (Step::Replace(call, _), Reply::Refused { code, .. }) if code == WRONG_LAST_SEQUENCE => {
                let key = key(&call).to_owned();
                self.read(number, Step::Compare(call), &key, out);
                None
            }
            (step, Reply::Refused { code, reason }) => Some(Err(self.refuse(&step, code, &reason, out))),
            (_, other) => Some(Err(RpcStatus::of_store(format!("unexpected answer {other:?}")))),
        }
    }

    /// Continues a conditional write whose key was read.
    fn compare(
        &mut self,
        number: u64,
        call: Call,
        found: Entry,
        out: &mut Vec<u8>,
    ) -> Option<Result<Vec<u8>, RpcStatus>> {
        let (value, marker) = match &call {
            Call::Cas { expected, value, .. }
                if expected.as_deref().map(str::as_bytes) == found.value.as_deref() =>
            {
                (value.clone(), "")
            }
            // Even if the key is absent: only a write proves that the leader still is one.
            Call::Delete { .. } => (String::new(), "KV-Operation: DEL\r\n"),
            _ => return Some(Ok(found.encode())),
        };
        let headers = format!(
            "Nats-Expected-Last-Subject-Sequence: {}\r\n{marker}",
            found.sequence
        );
        let subject = subject(key(&call));
        let step = Step::Replace(call, found.value.is_some());
        self.send(number, step, &subject, &headers, value.as_bytes(), out);
        None
    }

    /// The status of the node, once the bucket exists: its name, the leader and the version, a line each.
    fn bucket(&mut self, number: u64, reply: Reply, out: &mut Vec<u8>) -> Option<Result<Vec<u8>, RpcStatus>> {
        let Server {
            server_name, version, ..
        } = &self.server;
        let leader = match reply {
            Reply::Bucket { leader } => leader.unwrap_or_else(|| server_name.clone()),
            Reply::Refused {
                code: NO_RESPONDERS | UNAVAILABLE,
                ..
            } => String::new(),
            Reply::Refused {
                code: STREAM_NOT_FOUND,
                ..
            } => {
                self.create_bucket(number, self.replicas.unwrap_or(REPLICAS), out);
                return None;
            }
            // No other refusal is a reason for fewer replicas: the nodes may still be starting.
            Reply::Refused {
                code: NOT_CLUSTERED, ..
            } if self.replicas.is_none() => {
                self.create_bucket(number, 1, out);
                return None;
            }
            Reply::Refused { code, reason } => {
                return Some(Err(RpcStatus::of_store(format!(
                    "cannot create the bucket `whitewater`: {reason} ({code}); the setting `replicas` says how many \
                     nodes it needs"
                ))));
            }
            other => return Some(Err(RpcStatus::of_store(format!("unexpected answer {other:?}")))),
        };
        Some(Ok(format!("{server_name}\n{leader}\n{version}").into_bytes()))
    }

    /// The error of an operation. A write is certainly not executed if nobody received it, or if it was not sent yet.
    ///
    /// Without a bucket or a leader, which looks the same to a writer, this also looks for the bucket. During an outage it
    /// does so less and less often.
    fn refuse(&mut self, step: &Step, code: u32, reason: &str, out: &mut Vec<u8>) -> RpcStatus {
        if matches!(code, NO_RESPONDERS | STREAM_NOT_FOUND) {
            self.refused += 1;
            if self.refused.is_power_of_two() {
                self.find_bucket(NOBODY, out);
            }
        }
        let is_written = matches!(step, Step::Write | Step::Replace(..));
        let (why, text) = match code {
            NO_RESPONDERS => (
                UNDELIVERED,
                "not executed: the bucket has no leader, or JetStream is not enabled".to_owned(),
            ),
            WRITE_IN_PROGRESS => (BUSY, "another write to the same key is in progress".to_owned()),
            _ if is_written => return RpcStatus::of_store(format!("{reason} ({code})")),
            _ => (UNDELIVERED, format!("not executed: {reason}")),
        };
        RpcStatus::of_store(format!("{text} ({code})")).with_field(NOT_EXECUTED, why)
    }
}

fn key(call: &Call) -> &str {
    match call {
        Call::Put { key, .. } | Call::Get { key } | Call::Cas { key, .. } | Call::Delete { key } => key,
        Call::Scan { start, .. } => start,
    }
}

#[cfg(test)]
mod tests;
