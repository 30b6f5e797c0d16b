//! One connection, which is one session.
//!
//! A node answers the messages of a session in order. An operation may take several messages, so a later operation can end first.

use std::collections::VecDeque;

use hosts::security::Secret;

use super::errors::{self, BAD_VERSION, NO_NODE, OK};
use super::message::{self, Answer, Message, PARENT};
use super::operation::{NO_VERSION, Next, Operation};
use super::srvr::Srvr;
use crate::target::Malformed;
use crate::wire::{Codec, CodecError, NewCodec, Received, Request, RpcStatus};

/// The state of a session.
#[derive(Debug)]
pub(super) struct Session {
    /// `user:password`.
    credential: Option<Secret>,
    /// The parent znode of all keys.
    parent: String,
    /// Whether a deletion removes its znode.
    removes: bool,
    before_read: BeforeRead,
    phase: Phase,
    /// The ID of the server.
    server: u8,
    /// The xid of the last message.
    last: i32,
    pending: VecDeque<Pending>,
    /// Why the node has not caught up before the next answer.
    not_synced: Option<RpcStatus>,
}

/// What precedes a linearizable read, so that the node catches up.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum BeforeRead {
    #[default]
    Nothing,
    Sync,
    /// A write that expects a version which no znode has.
    RefusedWrite,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    Connecting,
    Authenticating,
    Open,
}

/// A message without an answer.
#[derive(Debug)]
struct Pending {
    /// The message's number.
    xid: i32,
    purpose: Purpose,
}

#[derive(Debug)]
enum Purpose {
    /// To learn whether the node and its leader answer, for this request.
    Status(u64),
    /// To let the node catch up before the read that follows.
    Sync,
    /// To let the node catch up through a refused write, which needs a majority.
    RefusedWrite,
    /// A step of this request.
    Operation(u64, Operation),
}

impl Session {
    pub(super) fn new(credential: Option<&str>, before_read: BeforeRead) -> Session {
        Session {
            credential: credential.map(Secret::new),
            parent: PARENT.to_owned(),
            removes: false,
            before_read,
            phase: Phase::Connecting,
            server: 0,
            last: 0,
            pending: VecDeque::new(),
            not_synced: None,
        }
    }

    pub(super) fn removing(self, removes: bool) -> Session {
        Session { removes, ..self }
    }

    /// Keeps all znodes below this path.
    pub(super) fn below(self, chroot: &str) -> Session {
        let parent = format!("{chroot}{PARENT}");
        Session { parent, ..self }
    }

    fn send(&mut self, purpose: Purpose, out: &mut Vec<u8>) {
        // Negative numbers have a special meaning.
        self.last = self.last.checked_add(1).unwrap_or(1);
        let message = match &purpose {
            Purpose::Status(_) | Purpose::Sync => Message::Sync,
            Purpose::RefusedWrite => Message::Set { path: &self.parent, value: None, version: NO_VERSION },
            Purpose::Operation(_, operation) => operation.message(),
        };
        message.write(self.last, out);
        self.pending.push_back(Pending { xid: self.last, purpose });
    }

    fn connected(&mut self, message: &[u8], out: &mut Vec<u8>) -> Result<Received, Malformed> {
        self.server = message::read_connected(message)?;
        let Some(credential) = &self.credential else {
            self.phase = Phase::Open;
            return Ok(Received::Ready);
        };
        message::write_credential(credential.expose(), out);
        self.phase = Phase::Authenticating;
        Ok(Received::Nothing)
    }

    fn authenticated(&mut self, answer: &Answer<'_>) -> Result<Received, CodecError> {
        if answer.error != OK {
            let reason = errors::message(answer.error);
            return Err(CodecError::Settings(format!(
                "the server refuses the password: {reason}; check --token-file"
            )));
        }
        self.phase = Phase::Open;
        Ok(Received::Ready)
    }

    fn answered(&mut self, message: &[u8], out: &mut Vec<u8>) -> Result<Received, Malformed> {
        let answer = Answer::read(message)?;
        let pending = self.pending.pop_front().filter(|pending| pending.xid == answer.xid);
        let pending =
            pending.ok_or_else(|| Malformed("the server sent an answer without a request".into()))?;
        let failed = |error: i32| RpcStatus::of_store(errors::message(error));
        let (number, result) = match pending.purpose {
            Purpose::Sync => {
                self.not_synced = (answer.error != OK).then(|| failed(answer.error));
                return Ok(Received::Nothing);
            }
            Purpose::RefusedWrite => {
                let is_committed = matches!(answer.error, BAD_VERSION | NO_NODE);
                self.not_synced = (!is_committed).then(|| failed(answer.error));
                return Ok(Received::Nothing);
            }
            Purpose::Status(number) if answer.error == OK => (number, Ok(vec![self.server])),
            Purpose::Status(number) => (number, Err(failed(answer.error))),
            Purpose::Operation(number, mut operation) => {
                let result = match (self.not_synced.take(), operation.receive(&answer)?) {
                    (Some(not_synced), _) => Err(not_synced),
                    (None, Next::Written) => Ok(Response::write(true, message)),
                    (None, Next::Found) => Ok(Response::write(false, message)),
                    (None, Next::Failed(error)) => Err(failed(error)),
                    (None, Next::Send) => {
                        self.send(Purpose::Operation(number, operation), out);
                        return Ok(Received::Nothing);
                    }
                };
                (number, result)
            }
        };
        Ok(Received::Result { number, result })
    }
}

impl Codec for Session {
    fn open(&mut self, out: &mut Vec<u8>) -> bool {
        message::write_connect(out);
        true
    }

    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        let purpose = match request {
            Request::Status => Purpose::Status(number),
            Request::Call { call, serializable } => {
                if !serializable && !call.is_write() {
                    match self.before_read {
                        BeforeRead::Nothing => {}
                        BeforeRead::Sync => self.send(Purpose::Sync, out),
                        BeforeRead::RefusedWrite => self.send(Purpose::RefusedWrite, out),
                    }
                }
                Purpose::Operation(number, Operation::new(&self.parent, call).removing(self.removes))
            }
        };
        self.send(purpose, out);
    }

    fn decode(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        let Some((message, length)) = message::frame(received)? else {
            return Ok(None);
        };
        let meaning = match self.phase {
            Phase::Connecting => self.connected(message, out)?,
            Phase::Authenticating => self.authenticated(&Answer::read(message)?)?,
            Phase::Open => self.answered(message, out)?,
        };
        Ok(Some((length, meaning)))
    }

    fn has_only_read(&self, number: u64) -> bool {
        self.pending.iter().any(|pending| match &pending.purpose {
            Purpose::Operation(of, operation) => *of == number && operation.has_only_read(),
            Purpose::Status(_) | Purpose::Sync | Purpose::RefusedWrite => false,
        })
    }

    fn more_status(&self) -> Option<NewCodec> {
        Some(NewCodec::new(|| Box::new(Srvr::default())))
    }
}

/// The result of an operation, as the session hands it to the target: the last answer, after a byte that says whether it
/// belongs to a write.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Response<'a> {
    /// Whether the operation has changed the znode.
    pub(super) is_write: bool,
    /// The value that was read.
    pub(super) value: Option<&'a [u8]>,
    pub(super) index: u64,
    pub(super) term: u64,
}

impl<'a> Response<'a> {
    fn write(is_write: bool, message: &[u8]) -> Vec<u8> {
        [&[u8::from(is_write)], message].concat()
    }

    pub(super) fn parse(body: &'a [u8]) -> Result<Response<'a>, Malformed> {
        let (is_write, message) =
            body.split_first().ok_or_else(|| Malformed("the answer is empty".into()))?;
        let (is_write, answer) = (*is_write != 0, Answer::read(message)?);
        let value = match answer.error {
            OK if !is_write => answer.value()?,
            OK | NO_NODE => None,
            error => return Err(Malformed(format!("unexpected {}", errors::message(error)))),
        };
        Ok(Response {
            is_write,
            index: if is_write || value.is_some() { answer.stat()?.changed } else { answer.zxid },
            value,
            term: answer.zxid >> 32,
        })
    }
}

#[cfg(test)]
mod tests;
