//! The codec of one HTTP connection, with one request at a time. It outlives its sockets: a server may close one after any response, also
//! in the middle of an operation with several requests.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use storefile::Claim;

use hosts::security::Secret;

use super::conversation::Conversation;
use super::response::{Reader, Response};
use super::{NO_REQUEST, Shared, Subject};
use crate::call::Call;
use crate::wire::{Codec, CodecError, Received, Request, RpcStatus};

/// A socket that ends so soon after a response was not closed for being idle.
const IDLE_MIN: Duration = Duration::from_millis(500);

/// Whether the nodes keep sockets open. Some servers close each one after its first response without saying so. A second request would
/// then be lost, and its outcome unknown.
#[derive(Debug, Default)]
pub(super) struct Reuse {
    has_worked: AtomicBool,
    has_failed: AtomicBool,
}

impl Reuse {
    fn is_advisable(&self) -> bool {
        self.has_worked.load(Ordering::Relaxed) || !self.has_failed.load(Ordering::Relaxed)
    }
}

#[derive(Debug)]
pub(super) struct Session {
    shared: Arc<Shared>,
    authorization: Option<Secret>,
    address: String,
    in_flight: Option<InFlight>,
    /// When the last response arrived on the current socket.
    responded: Option<Instant>,
    leaves_socket: bool,
    unwritable: Option<String>,
}

/// An operation, and its request that waits for a response.
#[derive(Debug)]
struct InFlight {
    number: u64,
    subject: Subject,
    conversation: Conversation,
    reader: Reader,
}

impl Session {
    pub(super) fn new(shared: Arc<Shared>, authorization: Option<&str>) -> Session {
        Session {
            shared,
            authorization: authorization.map(Secret::new),
            address: String::new(),
            in_flight: None,
            responded: None,
            leaves_socket: false,
            unwritable: None,
        }
    }

    fn begin(&mut self, number: u64, request: Request, out: &mut Vec<u8>) {
        let begun = self.shared.begin(request, &self.address).ok_or_else(|| NO_REQUEST.to_owned());
        let written =
            begun.and_then(|(subject, conversation)| self.write(number, subject, conversation, out));
        self.unwritable = written.err();
    }

    /// Appends the current request of an operation, which is then in flight.
    fn write(
        &mut self,
        number: u64,
        subject: Subject,
        conversation: Conversation,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        let values = |name: &str| self.shared.value(&subject, name);
        let reader = conversation.write(
            &self.address,
            self.authorization.as_ref().map(Secret::expose),
            &values,
            out,
        )?;
        self.in_flight = Some(InFlight { number, subject, conversation, reader });
        Ok(())
    }

    /// Ends the operation, or appends its next request.
    fn respond(&mut self, in_flight: InFlight, response: &Response, out: &mut Vec<u8>) -> Received {
        let reuse = &self.shared.reuse;
        if self.responded.is_some() {
            reuse.has_worked.store(true, Ordering::Relaxed);
        }
        self.leaves_socket = response.is_last || !reuse.is_advisable();
        self.responded = (!self.leaves_socket).then(Instant::now);

        let InFlight { number, subject, mut conversation, .. } = in_flight;
        let interpretation = conversation.interpret(response, &|name| self.shared.value(&subject, name));
        let result = match interpretation {
            Some(interpretation) => self.shared.result(&subject, &conversation, interpretation),
            None => match self.write(number, subject, conversation, out) {
                Ok(()) => return Received::Nothing,
                Err(error) => Err(RpcStatus::of_store(Claim::NoRule.error(&error))),
            },
        };
        Received::Result { number, result }
    }
}

impl Codec for Session {
    fn connects_to(&mut self, address: &str) {
        address.clone_into(&mut self.address);
    }

    fn pipeline_max(&self) -> usize {
        1
    }

    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        self.begin(number, request.clone(), out);
    }

    fn call(&mut self, number: u64, call: &Call, serializable: bool, out: &mut Vec<u8>) {
        self.begin(number, Request::of(call, serializable), out);
    }

    fn unwritable(&mut self) -> Option<String> {
        self.unwritable.take()
    }

    fn decode(
        &mut self,
        received: &[u8],
        out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        self.leaves_socket = false;
        if received.is_empty() {
            return Ok(None);
        }
        let Some(mut in_flight) = self.in_flight.take() else {
            return Err(CodecError::protocol("the server sends something without a request"));
        };
        Ok(match in_flight.reader.read(received).map_err(CodecError::Protocol)? {
            (used, Some(response)) => Some((used, self.respond(in_flight, &response, out))),
            (used, None) => {
                self.in_flight = Some(in_flight);
                (used > 0).then_some((used, Received::Nothing))
            }
        })
    }

    fn end_of_stream(&mut self, out: &mut Vec<u8>) -> Option<Received> {
        if self.responded.is_some_and(|at| at.elapsed() < IDLE_MIN) {
            self.shared.reuse.has_failed.store(true, Ordering::Relaxed);
        }
        let mut in_flight = self.in_flight.take()?;
        let response = in_flight.reader.end_of_stream()?;
        Some(self.respond(in_flight, &response, out))
    }

    fn leaves_socket(&self) -> bool {
        self.leaves_socket
    }

    fn interrupt(&mut self) -> bool {
        (self.in_flight, self.responded) = (None, None);
        true
    }
}
