//! A connection that speaks the protocol of a [`Codec`], as a state machine without I/O and without a clock. It keeps
//! the same guarantees as the one for gRPC ([`super::core`]): every request ends exactly once, and counts as *not sent*
//! only if none of its bytes were written to the socket, or none that could change the store.

use std::collections::VecDeque;

use super::codec::{Codec, CodecError, Received, Request};
use super::{Answer, CallError, Cancelled, Sink};
use crate::call::Call;

/// Unwritten bytes up to which requests are encoded. The others wait in a queue, from which they can be cancelled.
const OUTGOING_BYTES_MAX: usize = 64 << 10;
/// Longest message. A longer one is a different protocol, or a mistake.
const MESSAGE_BYTES_MAX: usize = 256 << 20;

/// The state machine. `R` identifies a request in its result.
#[derive(Debug)]
pub(super) struct Pipeline<R> {
    codec: Box<dyn Codec>,
    /// Whether the server accepts requests.
    ready: bool,
    closed: bool,
    /// The codec has left the socket: nothing more is written to it or read from it.
    has_left_socket: bool,
    /// Requests that were not encoded yet, with consecutive numbers.
    waiting: VecDeque<(Request, Option<R>)>,
    waiting_max: usize,
    /// Requests without a result, by number.
    sent: VecDeque<Sent<R>>,
    /// The number of the next request that is encoded.
    next: u64,
    out: Vec<u8>,
    /// How much of `out` was written.
    written: usize,
    /// Number of bytes written before the beginning of `out`.
    written_before: u64,
    /// The beginning of an incomplete message.
    partial: Vec<u8>,
}

#[derive(Debug)]
struct Sent<R> {
    number: u64,
    /// Offset of the request's first byte in the whole output.
    from: u64,
    /// `None` once the request was cancelled: its result is ignored.
    reply: Option<R>,
}

impl<R> Pipeline<R> {
    /// A new connection. At most `waiting_max` requests may be queued.
    pub(super) fn new(mut codec: Box<dyn Codec>, waiting_max: usize) -> Pipeline<R> {
        let mut out = Vec::new();
        let must_wait = codec.open(&mut out);
        Pipeline {
            codec,
            ready: !must_wait,
            closed: false,
            has_left_socket: false,
            waiting: VecDeque::new(),
            waiting_max,
            sent: VecDeque::new(),
            next: 0,
            out,
            written: 0,
            written_before: 0,
            partial: Vec::new(),
        }
    }

    pub(super) fn start_tls(&mut self, received: &[u8], plain: &mut Vec<u8>) -> Result<bool, CodecError> {
        self.codec.negotiate_tls(received, plain, &mut self.out)
    }

    pub(super) fn before_tls_records(&mut self, received: &[u8]) -> Result<Option<usize>, CodecError> {
        self.codec.before_tls_records(received, &mut self.out)
    }

    pub(super) fn is_spent(&self) -> bool {
        self.closed
    }

    pub(super) fn is_idle(&self) -> bool {
        self.sent.is_empty() && self.waiting.is_empty()
    }

    pub(super) fn is_full(&self) -> bool {
        self.waiting.len() >= self.waiting_max.max(1)
    }

    pub(super) fn outgoing(&self) -> &[u8] {
        if self.has_left_socket {
            return &[];
        }
        &self.out[self.written..]
    }

    pub(super) fn unwritable(&mut self) -> Option<String> {
        self.codec.unwritable()
    }

    pub(super) fn has_left_socket(&self) -> bool {
        self.has_left_socket
    }

    /// Whether requests wait for a new socket. If so, all further input and output belongs to the new socket.
    pub(super) fn renew_socket(&mut self) -> bool {
        !self.closed && std::mem::take(&mut self.has_left_socket)
    }

    pub(super) fn handed_over(&mut self, bytes: usize) {
        self.written += bytes;
        if self.written == self.out.len() {
            self.written_before += self.written as u64;
            self.out.clear();
            self.written = 0;
            self.encode_waiting();
        }
    }

    /// Queues a request and returns its number.
    pub(super) fn submit(&mut self, request: Request, reply: R) -> u64 {
        let number = self.next + self.waiting.len() as u64;
        self.waiting.push_back((request, Some(reply)));
        self.encode_waiting();
        number
    }

    /// Like [`Pipeline::submit`]. The operation is copied only if it has to wait.
    pub(super) fn submit_call(&mut self, call: &Call, serializable: bool, reply: R) -> u64 {
        if !self.waiting.is_empty() || !self.has_room() {
            return self.submit(Request::of(call, serializable), reply);
        }
        let number = self.add_sent(reply);
        self.codec.call(number, call, serializable, &mut self.out);
        number
    }

    pub(super) fn cancel(&mut self, number: u64) -> Cancelled {
        if let Some(position) = number.checked_sub(self.next) {
            let waiting = self.waiting.get_mut(position as usize);
            return match waiting.and_then(|(_, reply)| reply.take()) {
                Some(_) => Cancelled::NotSent,
                None => Cancelled::AlreadyDone,
            };
        }
        let sent = self.sent.iter_mut().find(|sent| sent.number == number);
        let Some(from) = sent.and_then(|sent| sent.reply.take().map(|_| sent.from)) else {
            return Cancelled::AlreadyDone;
        };
        if self.codec.interrupt() {
            let is_written = from < self.written_before + self.written as u64;
            self.sent.clear();
            self.leave_socket(self.out.len());
            return if is_written { Cancelled::MaybeSent } else { Cancelled::NotSent };
        }
        if self.codec.abandon(number) {
            self.sent.retain(|sent| sent.number != number);
            return Cancelled::NotSent;
        }
        Cancelled::MaybeSent
    }

    pub(super) fn receive(&mut self, bytes: &[u8], sink: &mut impl Sink<R>) -> Result<(), CodecError> {
        if self.has_left_socket {
            return Ok(());
        }
        let mut joined = std::mem::take(&mut self.partial);
        let mut rest = bytes;
        if !joined.is_empty() {
            joined.extend_from_slice(bytes);
            rest = &joined;
        }
        let mut encoded = self.out.len();
        while let Some((length, meaning)) = self.codec.decode(rest, &mut self.out)? {
            rest = &rest[length..];
            self.take(meaning, sink);
            if self.codec.leaves_socket() {
                self.leave_socket(encoded);
                return Ok(());
            }
            encoded = self.out.len();
        }
        if rest.len() > MESSAGE_BYTES_MAX {
            return Err(CodecError::Protocol(format!("a message is longer than {MESSAGE_BYTES_MAX} bytes")));
        }
        // A long message is not copied again with each of its parts.
        self.partial = if rest.len() == joined.len() && !joined.is_empty() { joined } else { rest.to_vec() };
        self.encode_waiting();
        Ok(())
    }

    /// The server has closed the socket, which may end a message.
    pub(super) fn end_of_stream(&mut self, sink: &mut impl Sink<R>) {
        let encoded = self.out.len();
        if !self.has_left_socket
            && let Some(meaning) = self.codec.end_of_stream(&mut self.out)
        {
            self.take(meaning, sink);
            self.leave_socket(encoded);
        }
    }

    fn take(&mut self, meaning: Received, sink: &mut impl Sink<R>) {
        match meaning {
            Received::Nothing => {}
            Received::Ready => self.ready = true,
            Received::Result { number, result } => self.finish(number, result, sink),
        }
    }

    /// Drops what is left of the socket's input, and of its output, which ends at `encoded` in `out`. The link only goes on if it
    /// has a request.
    fn leave_socket(&mut self, encoded: usize) {
        self.has_left_socket = true;
        self.partial.clear();
        self.handed_over(encoded - self.written);
        self.closed = self.is_idle();
    }

    pub(super) fn close(&mut self, reason: &str, sink: &mut impl Sink<R>) {
        self.closed = true;
        let written = self.written_before + self.written as u64;
        for sent in std::mem::take(&mut self.sent) {
            if let Some(reply) = sent.reply {
                let may_be_executed = sent.from < written && !self.codec.has_only_read(sent.number);
                sink.done(
                    reply,
                    Err(if may_be_executed { CallError::lost(reason) } else { CallError::not_sent(reason) }),
                );
            }
        }
        for (_, reply) in std::mem::take(&mut self.waiting) {
            if let Some(reply) = reply {
                sink.done(reply, Err(CallError::not_sent(reason)));
            }
        }
    }

    /// Whether the server and the unwritten bytes allow another request.
    fn has_room(&self) -> bool {
        self.ready
            && self.sent.len() < self.codec.pipeline_max()
            && self.out.len() - self.written < OUTGOING_BYTES_MAX
    }

    fn encode_waiting(&mut self) {
        while !self.waiting.is_empty()
            && self.has_room()
            && let Some((request, reply)) = self.waiting.pop_front()
        {
            if let Some(reply) = reply {
                let number = self.add_sent(reply);
                self.codec.request(number, &request, &mut self.out);
            } else {
                // The request was cancelled while it was waiting.
                self.next += 1;
            }
        }
    }

    /// Notes the request that is about to be encoded, and returns its number.
    fn add_sent(&mut self, reply: R) -> u64 {
        let (number, reply) = (self.next, Some(reply));
        self.next += 1;
        let from = self.written_before + self.out.len() as u64;
        self.sent.push_back(Sent { number, from, reply });
        number
    }

    fn finish(&mut self, number: u64, result: Result<Vec<u8>, super::RpcStatus>, sink: &mut impl Sink<R>) {
        let sent = match self.sent.iter().position(|sent| sent.number == number) {
            Some(0) => self.sent.pop_front(),
            position => position.and_then(|position| self.sent.remove(position)),
        };
        if let Some(reply) = sent.and_then(|sent| sent.reply) {
            sink.done(
                reply,
                match result {
                    Ok(message) => Ok(Answer::of(message)),
                    Err(status) => Err(CallError::Status(Box::new(status))),
                },
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::RpcStatus;

    /// Lines: the server greets with `hello`, answers in order, and `!` begins an error.
    #[derive(Debug, Default)]
    struct Lines {
        pending: VecDeque<u64>,
        greeted: bool,
        /// The request that has only read so far.
        reads: Option<u64>,
    }

    impl Codec for Lines {
        fn open(&mut self, out: &mut Vec<u8>) -> bool {
            out.extend_from_slice(b"hi\n");
            true
        }

        fn pipeline_max(&self) -> usize {
            2
        }

        fn request(&mut self, number: u64, _request: &Request, out: &mut Vec<u8>) {
            self.pending.push_back(number);
            out.extend_from_slice(format!("{number}\n").as_bytes());
        }

        fn decode(
            &mut self,
            received: &[u8],
            _out: &mut Vec<u8>,
        ) -> Result<Option<(usize, Received)>, CodecError> {
            let Some(end) = received.iter().position(|byte| *byte == b'\n') else {
                return Ok(None);
            };
            let line = &received[..end];
            let meaning = match std::mem::replace(&mut self.greeted, true) {
                false if line == b"hello" => Received::Ready,
                false => return Err(CodecError::protocol("no greeting")),
                true => Received::Result {
                    number: self
                        .pending
                        .pop_front()
                        .ok_or(CodecError::protocol("an answer without a request"))?,
                    result: match line.strip_prefix(b"!") {
                        Some(error) => Err(RpcStatus::of_store(String::from_utf8_lossy(error))),
                        None => Ok(line.to_vec()),
                    },
                },
            };
            Ok(Some((end + 1, meaning)))
        }

        fn has_only_read(&self, number: u64) -> bool {
            self.reads == Some(number)
        }
    }

    type Ended = Vec<(char, Result<Answer, CallError>)>;

    fn write_all(pipeline: &mut Pipeline<char>) -> String {
        let mut written = String::new();
        while !pipeline.outgoing().is_empty() {
            written.push_str(&String::from_utf8_lossy(pipeline.outgoing()));
            pipeline.handed_over(pipeline.outgoing().len());
        }
        written
    }

    fn receive(pipeline: &mut Pipeline<char>, text: &str) -> Ended {
        let mut ended = Ended::new();
        let mut sink = |reply, result| ended.push((reply, result));
        let received = pipeline.receive(text.as_bytes(), &mut sink);
        assert_eq!(received, Ok(()));
        ended
    }

    fn answer(text: &str) -> Result<Answer, CallError> {
        Ok(Answer::of(text.as_bytes().to_vec()))
    }

    #[test]
    fn requests_wait_for_the_greeting_and_for_their_turn() {
        let mut pipeline = Pipeline::new(Box::new(Lines::default()), 10);
        for reply in ['a', 'b', 'c'] {
            pipeline.submit(Request::Status, reply);
        }
        assert_eq!(write_all(&mut pipeline), "hi\n");
        assert_eq!(receive(&mut pipeline, "hel"), []);
        assert_eq!(receive(&mut pipeline, "lo\n"), []);
        assert_eq!(write_all(&mut pipeline), "0\n1\n");
        assert_eq!(receive(&mut pipeline, "x\n!y"), [('a', answer("x"))]);
        assert_eq!(write_all(&mut pipeline), "2\n");
        let refused = CallError::Status(Box::new(RpcStatus::of_store("y")));
        assert_eq!(receive(&mut pipeline, "\nz\n"), [('b', Err(refused)), ('c', answer("z"))]);
        assert!(pipeline.is_idle());
    }

    #[test]
    fn an_operation_by_reference_waits_like_any_request() {
        let call = Call::Get { key: "k".into() };
        let run = |submit: &dyn Fn(&mut Pipeline<char>, char) -> u64| {
            let mut pipeline = Pipeline::new(Box::new(Lines::default()), 10);
            let mut seen = Vec::new();
            for (replies, received) in [("a", "hello\n"), ("bcd", "1\n2\n"), ("", "3\n4\n"), ("e", "5\n")] {
                let numbers: Vec<_> = replies.chars().map(|reply| submit(&mut pipeline, reply)).collect();
                seen.push((numbers, write_all(&mut pipeline), receive(&mut pipeline, received)));
            }
            seen
        };
        assert_eq!(
            run(&|pipeline, reply| pipeline.submit_call(&call, false, reply)),
            run(&|pipeline, reply| pipeline.submit(Request::of(&call, false), reply))
        );
    }

    #[test]
    fn only_what_was_never_written_counts_as_not_sent() {
        let mut pipeline = Pipeline::new(Box::new(Lines::default()), 10);
        write_all(&mut pipeline);
        receive(&mut pipeline, "hello\n");
        pipeline.submit(Request::Status, 'a');
        write_all(&mut pipeline);
        let [_b, c, d] = ['b', 'c', 'd'].map(|reply| pipeline.submit(Request::Status, reply));
        assert_eq!(pipeline.cancel(c), Cancelled::NotSent);
        assert_eq!(pipeline.cancel(c), Cancelled::AlreadyDone);
        let mut ended = Vec::new();
        let mut sink = |reply, result: Result<Answer, CallError>| {
            ended.push((reply, matches!(result, Err(CallError::NotSent { .. }))));
        };
        pipeline.close("test", &mut sink);
        assert_eq!(ended, [('a', false), ('b', true), ('d', true)]);
        assert_eq!(pipeline.cancel(d), Cancelled::AlreadyDone);
        assert!(pipeline.is_spent());
    }

    #[test]
    fn what_has_only_read_counts_as_not_sent_when_the_connection_ends() {
        let lines = Lines { reads: Some(1), ..Lines::default() };
        let mut pipeline = Pipeline::new(Box::new(lines), 10);
        write_all(&mut pipeline);
        receive(&mut pipeline, "hello\n");
        for reply in ['a', 'b'] {
            pipeline.submit(Request::Status, reply);
        }
        write_all(&mut pipeline);
        let mut ended = Vec::new();
        let mut sink = |reply, result: Result<Answer, CallError>| {
            ended.push((reply, matches!(result, Err(CallError::NotSent { .. }))));
        };
        pipeline.close("test", &mut sink);
        assert_eq!(ended, [('a', false), ('b', true)]);
    }

    #[test]
    fn the_answer_to_a_cancelled_request_is_not_given_to_another_one() {
        let mut pipeline = Pipeline::new(Box::new(Lines::default()), 10);
        write_all(&mut pipeline);
        receive(&mut pipeline, "hello\n");
        let a = pipeline.submit(Request::Status, 'a');
        write_all(&mut pipeline);
        pipeline.submit(Request::Status, 'b');
        assert_eq!(pipeline.cancel(a), Cancelled::MaybeSent);
        assert_eq!(receive(&mut pipeline, "1\n2\n"), [('b', answer("2"))]);
    }
}
