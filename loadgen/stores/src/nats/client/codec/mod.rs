//! A connection to NATS, and the messages that make up each operation.
//!
//! Every message carries a reply subject, which ends with the number of its request and with its own serial number. So answers may arrive
//! in any order, never, or twice: a server that loses its leader forgets what it was asked, and two leaders may both answer. The first
//! counts.

use std::collections::HashMap;

use serde_json::json;

use hosts::security::Secret;

use super::entry::Entry;
use super::greeting::{Server, Tls, refusal};
use super::jetstream::{
    DISABLED, NO_RESPONDERS, NOT_CLUSTERED, Reply, STREAM_NOT_FOUND, TOO_FEW_SERVERS, UNAVAILABLE,
    WRITE_IN_PROGRESS, WRONG_LAST_SEQUENCE,
};
use super::message::{Message, publish};
use crate::call::Call;
use crate::wire::{Codec, CodecError, Received, Request, RpcStatus};

/// The metadata field of an error after which a write was certainly not executed. Its value says why.
pub(super) const NOT_EXECUTED: &str = "not-executed";
/// A conditional write arrived while another write to the key was in progress.
pub(super) const BUSY: &str = "busy";
/// Nobody received the write, or it was not sent.
pub(super) const UNDELIVERED: &str = "undelivered";
/// The user may not publish the message.
pub(super) const FORBIDDEN: &str = "forbidden";

/// Replicas of a bucket, unless the settings say otherwise. Only a single server has fewer.
const REPLICAS: u8 = 3;
/// The request number for the codec's own requests, whose results no caller waits for.
const INTERNAL_REQUEST: u64 = u64::MAX;

/// One connection.
#[derive(Debug)]
pub(super) struct Nats {
    /// A token, `user:password`, or an NKey.
    credential: Option<Secret>,
    tls: Tls,
    replicas: Option<u8>,
    /// Whether a deletion purges its key.
    purges: bool,
    server: Server,
    /// The prefix of the reply subjects; empty until the server has sent `INFO`.
    inbox: String,
    /// The last message of each request.
    awaited: HashMap<u64, Awaited>,
    /// Number of messages so far.
    sent: u64,
    /// Number of requests since the last write that found no bucket or no leader.
    refused: u64,
}

/// A message that waits for its answer.
#[derive(Debug)]
struct Awaited {
    /// The message's number on this connection.
    serial: u64,
    step: Step,
    subject: String,
}

/// What a message does.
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
    /// Writes a key unless it has changed since it was read. The flag says whether the key held a value then.
    Replace(Call, bool),
    /// Removes all messages of a key.
    Purge,
    /// Returns the answer as it is.
    Api,
}

impl Nats {
    pub(super) fn new(credential: Option<&str>, replicas: Option<u8>) -> Nats {
        Nats {
            credential: credential.map(Secret::new),
            tls: Tls::Off,
            replicas,
            purges: false,
            server: Server::default(),
            inbox: String::new(),
            awaited: HashMap::new(),
            sent: 0,
            refused: 0,
        }
    }

    pub(super) fn purging(self, purges: bool) -> Nats {
        Nats { purges, ..self }
    }

    pub(super) fn version(&self) -> &str {
        &self.server.version
    }

    /// Sends any request to JetStream.
    pub(super) fn ask_api(&mut self, subject: &str, body: &str, out: &mut Vec<u8>) {
        self.send(0, Step::Api, subject, "", body.as_bytes(), out);
    }
}

impl Codec for Nats {
    /// `INFO` may precede the server's part of the handshake, and so may an error. No message begins as a record of TLS does.
    fn before_tls_records(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<usize>, CodecError> {
        let mut at = 0;
        while let Some(first) = received.get(at) {
            if first.is_ascii_control() {
                self.tls = Tls::Established;
                return Ok(Some(at));
            }
            let Some((message, length)) = Message::read(&received[at..]).map_err(CodecError::Protocol)?
            else {
                break;
            };
            match message {
                Message::Info(about) if self.inbox.is_empty() => {
                    self.tls = Tls::Wanted;
                    self.greet(about, out)?;
                }
                Message::Error(reason) => return Err(refusal(reason)),
                _ => {}
            }
            at += length;
        }
        Ok(None)
    }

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
                Call::Delete { key } if self.purges => {
                    let filter = json!({ "filter": subject(key) }).to_string();
                    self.send(
                        number,
                        Step::Purge,
                        &format!("$JS.API.STREAM.PURGE.{STREAM}"),
                        "",
                        filter.as_bytes(),
                        out,
                    );
                }
                Call::Cas { key, .. } | Call::Delete { key } => {
                    self.read(number, Step::Compare(call.clone()), key, out);
                }
            },
        }
    }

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
            Message::Error(reason) => self.forbidden(reason).ok_or_else(|| refusal(reason))?,
            Message::Delivery { subject, headers, payload } => self.deliver(subject, headers, payload, out),
        };
        Ok(Some((length, meaning)))
    }

    /// Until its key was read, a conditional write has changed nothing.
    fn has_only_read(&self, number: u64) -> bool {
        matches!(self.step(number), Some(Step::Compare(_) | Step::Read))
    }

    /// Only a conditional write can be abandoned. A read that nobody waits for any more was sent, and has no answer.
    fn abandon(&mut self, number: u64) -> bool {
        let is_unwritten = matches!(self.step(number), Some(Step::Compare(_)));
        if is_unwritten {
            self.awaited.remove(&number);
        }
        is_unwritten
    }
}

/// The stream behind the bucket `whitewater`.
pub(super) const STREAM: &str = "KV_whitewater";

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
    /// Sends `CONNECT`, and subscribes to the reply subjects.
    fn greet(&mut self, about: &str, out: &mut Vec<u8>) -> Result<(), CodecError> {
        self.server = Server::read(about, self.tls)?;
        self.inbox = format!("_INBOX.{}.{}", self.server.server_id, self.server.client_id);
        let connect = self.server.connect(self.credential.as_ref().map(Secret::expose))?;
        out.extend_from_slice(format!("{connect}SUB {}.* 1\r\nPING\r\n", self.inbox).as_bytes());
        Ok(())
    }

    /// The result of the request whose message the user may not publish. The error names only the subject, so `None` unless just one
    /// request has that subject.
    fn forbidden(&mut self, reason: &str) -> Option<Received> {
        let (words, rest) = reason.trim_matches('\'').split_once(" for Publish to \"")?;
        let (denied, _) = rest.split_once('"')?;
        let mut requests = self.awaited.iter().filter(|(_, last)| last.subject == denied);
        let (Some((&number, _)), None) = (requests.next(), requests.next()) else {
            return None;
        };
        self.awaited.remove(&number);
        // Errors are counted by their text, so the key is left out.
        let keys = subject("");
        let denied = denied
            .split_once(&keys)
            .map_or_else(|| denied.to_owned(), |(before, _)| format!("{before}{keys}>"));
        let error = RpcStatus::of_store(format!("{words} for Publish to \"{denied}\""));
        let result = Err(error.with_field(NOT_EXECUTED, FORBIDDEN));
        Some(Received::Result { number, result })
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
        self.sent += 1;
        let serial = self.sent;
        let reply = format!("{}.{number}-{serial}", self.inbox);
        publish(subject, &reply, headers, payload, out);
        let subject = subject.to_owned();
        self.awaited.insert(number, Awaited { serial, step, subject });
    }

    fn step(&self, number: u64) -> Option<&Step> {
        self.awaited.get(&number).map(|last| &last.step)
    }

    /// Takes the request that waits for an answer at this subject.
    fn take_awaited(&mut self, reply: &str) -> Option<(u64, Step)> {
        let (number, serial) = reply.rsplit('.').next()?.split_once('-')?;
        let number = number.parse().ok()?;
        self.awaited.get(&number).filter(|last| serial.parse() == Ok(last.serial))?;
        Some((number, self.awaited.remove(&number)?.step))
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
        let Some((number, step)) = self.take_awaited(subject) else {
            return Received::Nothing;
        };
        let result = match Reply::parse(headers, payload) {
            _ if matches!(step, Step::Api) => Some(Ok(payload.to_vec())),
            Ok(reply) => self.advance(number, step, reply, out),
            Err(unknown) => Some(Err(RpcStatus::of_store(unknown))),
        };
        match result {
            Some(result) if number != INTERNAL_REQUEST => Received::Result { number, result },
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
                Some(Ok(Entry { written: true, sequence, value: existed.then(Vec::new) }.encode()))
            }
            (Step::Purge, Reply::Purged(messages)) => {
                Some(Ok(Entry { written: true, sequence: 0, value: (messages > 0).then(Vec::new) }.encode()))
            }
            (Step::Replace(call, _), Reply::Refused { code, .. }) if code == WRONG_LAST_SEQUENCE => {
                let key = call.key().to_owned();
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
            // A deletion writes even if the key is absent: only a write proves that the leader has not been deposed.
            Call::Delete { .. } => (String::new(), "KV-Operation: DEL\r\n"),
            _ => return Some(Ok(found.encode())),
        };
        let headers = format!("Nats-Expected-Last-Subject-Sequence: {}\r\n{marker}", found.sequence);
        let subject = subject(call.key());
        let step = Step::Replace(call, found.value.is_some());
        self.send(number, step, &subject, &headers, value.as_bytes(), out);
        None
    }

    /// The status of the node, once the bucket exists: its name, the leader and the version, a line each.
    fn bucket(&mut self, number: u64, reply: Reply, out: &mut Vec<u8>) -> Option<Result<Vec<u8>, RpcStatus>> {
        let Server { server_name, version, .. } = &self.server;
        let leader = match reply {
            Reply::Bucket { leader } => leader.unwrap_or_else(|| server_name.clone()),
            Reply::Refused { code: NO_RESPONDERS, .. } if !self.server.jetstream => {
                return Some(Err(no_bucket(NO_RESPONDERS, "JetStream not enabled: no responders")));
            }
            Reply::Refused { code: NO_RESPONDERS | UNAVAILABLE, .. } => String::new(),
            Reply::Refused { code: STREAM_NOT_FOUND, .. } => {
                self.create_bucket(number, self.replicas.unwrap_or(REPLICAS), out);
                return None;
            }
            // No other refusal is a reason for fewer replicas: the nodes may still be starting.
            Reply::Refused { code: NOT_CLUSTERED, .. } if self.replicas.is_none() => {
                self.create_bucket(number, 1, out);
                return None;
            }
            Reply::Refused { code, reason } => return Some(Err(no_bucket(code, &reason))),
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
                self.find_bucket(INTERNAL_REQUEST, out);
            }
        }
        let is_written = matches!(step, Step::Write | Step::Replace(..) | Step::Purge);
        let (why, text) = match code {
            NO_RESPONDERS => (
                UNDELIVERED,
                "no responders: the bucket has no leader, or JetStream is not enabled".to_owned(),
            ),
            WRITE_IN_PROGRESS => (BUSY, format!("{reason}: another write to the same key is in progress")),
            _ if is_written => return RpcStatus::of_store(format!("{reason} ({code})")),
            _ => (UNDELIVERED, format!("not executed: {reason}")),
        };
        RpcStatus::of_store(format!("{text} ({code})")).with_field(NOT_EXECUTED, why)
    }
}

/// The error if the bucket can neither be found nor created.
fn no_bucket(code: u32, reason: &str) -> RpcStatus {
    let advice = if code == NO_RESPONDERS || DISABLED.contains(&code) {
        "start the server with --jetstream, and enable JetStream for the account of the user"
    } else if code == NOT_CLUSTERED || TOO_FEW_SERVERS.contains(&code) {
        "the setting `replicas` says how many nodes it needs"
    } else {
        "create it as the account demands, with `nats kv add whitewater`"
    };
    RpcStatus::of_store(format!("cannot create the bucket `whitewater`: {reason} ({code}); {advice}"))
}

#[cfg(test)]
mod tests;
