//! An HTTP/2 connection for unary gRPC calls as a state machine without I/O and without a clock: calls and received
//! bytes go in, completions and bytes to send come out.
//!
//! - Every submitted call ends in exactly one completion, unless it is cancelled.
//! - A call counts as *not sent* only if the server cannot have acted on it: either none of its bytes were written to
//!   the socket, or the server said that it did not process it.
//! - Memory is bounded: there are limits for queued calls, headers and answers.
//!
//! Sources: RFC 9113 (HTTP/2), RFC 7541 (HPACK), and "gRPC over HTTP2" in the gRPC repository.

use std::collections::VecDeque;
use std::time::Duration;

use super::frame::{self, Head, code, flag, kind, setting};
use super::hpack::Encoder;
use super::response::{Headers, Reading};
use super::tokens::Field;
use super::{Answer, CallError, Method, Security};

/// Flow-control window of each stream; larger than any answer, so it never needs an update.
const STREAM_WINDOW: u32 = 257 << 20;
/// Flow-control window of the connection.
const CONNECTION_WINDOW: u32 = 1 << 30;
/// Received bytes after which the connection's window is updated.
const WINDOW_UPDATE_BYTES: u32 = 1 << 26;
/// Initial size of every window (RFC 9113, section 6.9.2).
const WINDOW_DEFAULT: i64 = 65_535;
/// Concurrent streams until the server's limit is known.
const STREAMS_DEFAULT: usize = 100;
/// Longest header block of an answer.
const HEADERS_MAX: usize = 64 << 10;
/// Highest stream identifier of a client.
const STREAM_LAST: u32 = 0x7fff_fffd;
/// Longest message. Stores limit answers by the number of keys, if at all: a hundred values of 1.5 MiB are 150 MiB.
const MESSAGE_MAX: usize = 256 << 20;
/// Most pending acknowledgements. A server that causes more without reading any is disconnected.
const PENDING_ACKS_MAX: usize = 10_000;
/// Written bytes after which the front of the buffer is freed, unless that would move more bytes than it frees.
const WRITTEN_BYTES_KEPT_MAX: usize = 1 << 20;

/// Receives the results of calls.
pub trait Sink<R> {
    /// Called when the call with this reply has ended.
    fn done(&mut self, reply: R, result: Result<Answer, CallError>);
}

impl<R, F: FnMut(R, Result<Answer, CallError>)> Sink<R> for F {
    fn done(&mut self, reply: R, result: Result<Answer, CallError>) {
        self(reply, result);
    }
}

/// Result of cancelling a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cancelled {
    /// None of the call was sent, and none will be.
    NotSent,
    /// The server may have received the call.
    MaybeSent,
    /// The call has ended already; its completion has been or will be delivered.
    AlreadyDone,
}

#[derive(Debug)]
enum Stream<R> {
    /// Queued until the server's stream limit allows it.
    Waiting {
        method: Method,
        timeout: Option<Duration>,
        body: Vec<u8>,
        reply: R,
    },
    Open(Box<Open<R>>),
    Ended,
}

#[derive(Debug)]
struct Open<R> {
    reply: R,
    /// Offset of the request's first byte in the whole output.
    from: u64,
    /// The request's headers changed the compression table, so later header blocks depend on them.
    changes_table: bool,
    /// Flow-control window for sending.
    window: i64,
    /// The part of the request that the windows do not allow yet.
    unsent: Vec<u8>,
    reading: Reading,
}

/// The state machine. `R` identifies a call in its completion.
pub struct Core<R> {
    encoder: Encoder,
    timeout_text: (Option<Duration>, String),
    out: Vec<u8>,
    /// How much of `out` was written.
    written: usize,
    /// Number of bytes written before the beginning of `out`.
    written_before: u64,
    /// End offsets of the acknowledgements in `out` within the whole output, oldest first.
    pending_acks: VecDeque<u64>,
    partial: Vec<u8>,
    /// Streams in order of their identifiers, starting with `first`: 1, 3, 5 ….
    streams: VecDeque<Stream<R>>,
    first: u32,
    /// Number of `streams` that have been opened.
    opened: usize,
    waiting: usize,
    waiting_max: usize,
    active: usize,
    blocked: VecDeque<u32>,
    window: i64,
    stream_window: i64,
    payload_max: usize,
    streams_max: usize,
    received_bytes: u32,
    headers: Headers,
    /// A header block that continues in the next frame.
    continued: Option<(u32, u8, Vec<u8>)>,
    /// Whether the server's first SETTINGS frame has arrived.
    settings_received: bool,
    going_away: bool,
    /// Error code and debug data of the server's GOAWAY frame.
    goaway_error: Option<String>,
}

/// Leaves out the buffers, which hold the token.
impl<R: std::fmt::Debug> std::fmt::Debug for Core<R> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Core")
            .field("active", &self.active)
            .field("waiting", &self.waiting)
            .finish_non_exhaustive()
    }
}

/// Stream identifier of a call.
pub type StreamId = u32;

impl<R> Core<R> {
    /// A new connection, with the client preface in its output. At most `waiting_max` calls may be queued.
    pub fn new(authority: &str, waiting_max: usize) -> Core<R> {
        let mut out = Vec::with_capacity(64 << 10);
        out.extend_from_slice(frame::PREFACE);
        let settings = [
            (setting::HEADER_TABLE_SIZE, 0),
            (setting::ENABLE_PUSH, 0),
            (setting::INITIAL_WINDOW_SIZE, STREAM_WINDOW),
        ];
        frame::settings(&settings, &mut out);
        let more = CONNECTION_WINDOW - WINDOW_DEFAULT as u32;
        frame::write(kind::WINDOW_UPDATE, 0, 0, &more.to_be_bytes(), &mut out);
        Core {
            encoder: Encoder::new(authority),
            timeout_text: (None, String::new()),
            out,
            written: 0,
            written_before: 0,
            pending_acks: VecDeque::new(),
            partial: Vec::new(),
            streams: VecDeque::new(),
            first: 1,
            opened: 0,
            waiting: 0,
            waiting_max,
            active: 0,
            blocked: VecDeque::new(),
            window: WINDOW_DEFAULT,
            stream_window: WINDOW_DEFAULT,
            payload_max: frame::PAYLOAD_MAX,
            streams_max: STREAMS_DEFAULT,
            received_bytes: 0,
            headers: Headers::default(),
            continued: None,
            settings_received: false,
            going_away: false,
            goaway_error: None,
        }
    }

    /// Like [`Core::new`], with TLS below it or a token with every call.
    pub fn secured(authority: &str, waiting_max: usize, security: &Security) -> Core<R> {
        let mut core = Core::new(authority, waiting_max);
        core.encoder = core.encoder.secured(security);
        core
    }

    /// Queues all calls until [`Core::use_token`].
    pub(super) fn wait_for_token(&mut self) {
        self.streams_max = 0;
    }

    /// Starts the queued calls. They and all later ones have this field.
    pub(super) fn use_token(&mut self, field: Option<Field>) {
        self.encoder.use_credential(field);
        self.streams_max = STREAMS_DEFAULT;
        self.update_streams();
    }

    /// Whether new calls need another connection.
    pub fn is_spent(&self) -> bool {
        self.going_away || self.first as usize + 2 * self.streams.len() > STREAM_LAST as usize
    }

    /// Whether there are neither open nor queued calls.
    pub fn is_idle(&self) -> bool {
        self.active == 0 && self.waiting == 0
    }

    /// Whether the queue of calls is full.
    pub fn is_full(&self) -> bool {
        self.waiting >= self.waiting_max
    }

    /// Bytes to write to the socket.
    pub fn outgoing(&self) -> &[u8] {
        &self.out[self.written..]
    }

    /// Removes `bytes` bytes from the output after they were written.
    pub fn handed_over(&mut self, bytes: usize) {
        self.written += bytes;
        let written_total = self.written_before + self.written as u64;
        while self.pending_acks.front().is_some_and(|end| *end <= written_total) {
            self.pending_acks.pop_front();
        }
        if self.written == self.out.len() {
            self.written_before += self.written as u64;
            self.out.clear();
            self.written = 0;
        } else if self.written >= WRITTEN_BYTES_KEPT_MAX.max(self.out.len() - self.written) {
            self.written_before += self.written as u64;
            self.out.drain(..self.written);
            self.written = 0;
        }
    }

    /// Starts a call. The connection must be neither spent nor full.
    pub fn submit(
        &mut self,
        method: Method,
        timeout: Option<Duration>,
        encode: impl FnOnce(&mut Vec<u8>),
        reply: R,
    ) -> StreamId {
        let id = self.first + 2 * self.streams.len() as u32;
        if self.active >= self.streams_max || self.waiting > 0 {
            let mut body = Vec::new();
            encode(&mut body);
            self.waiting += 1;
            self.streams.push_back(Stream::Waiting { method, timeout, body, reply });
        } else {
            let open = self.open(id, method, timeout, encode, reply);
            self.streams.push_back(Stream::Open(open));
            self.opened += 1;
        }
        id
    }

    /// Cancels a call, whose completion will never be delivered.
    pub fn cancel(&mut self, id: StreamId) -> Cancelled {
        let Some(stream) = self.stream(id) else {
            return Cancelled::AlreadyDone;
        };
        let cancelled = match std::mem::replace(stream, Stream::Ended) {
            Stream::Ended => return Cancelled::AlreadyDone,
            Stream::Waiting { .. } => {
                self.waiting -= 1;
                Cancelled::NotSent
            }
            Stream::Open(open) => {
                self.active -= 1;
                if self.is_unwritten(&open) && !open.changes_table {
                    self.unsend(id, open.from);
                    Cancelled::NotSent
                } else {
                    self.send_cancel(id);
                    Cancelled::MaybeSent
                }
            }
        };
        self.update_streams();
        cancelled
    }

    fn send_cancel(&mut self, id: StreamId) {
        let payload = code::CANCEL.to_be_bytes();
        frame::write(kind::RST_STREAM, 0, id, &payload, &mut self.out);
    }

    /// Sends a PING frame.
    pub fn ping(&mut self) {
        frame::write(kind::PING, 0, 0, &[0; 8], &mut self.out);
    }

    /// Processes received bytes. After an error the connection is unusable: [`Core::close`] it.
    pub fn receive(&mut self, bytes: &[u8], sink: &mut impl Sink<R>) -> Result<(), String> {
        let mut incomplete = std::mem::take(&mut self.partial);
        let mut rest = bytes;
        if !incomplete.is_empty() {
            incomplete.extend_from_slice(bytes);
            rest = &incomplete;
        }
        while let Some(head) = Head::parse(rest) {
            if !self.settings_received && (head.kind != kind::SETTINGS || head.has(flag::ACK)) {
                return Err("the server does not speak HTTP/2: its first frame is not SETTINGS".into());
            }
            if head.length > frame::PAYLOAD_MAX {
                return Err(format!("a frame of {} bytes exceeds the limit", head.length));
            }
            let Some(payload) = rest.get(frame::HEADER_BYTES..frame::HEADER_BYTES + head.length) else {
                break;
            };
            self.frame(head, payload, sink)?;
            rest = &rest[frame::HEADER_BYTES + head.length..];
        }
        self.partial = rest.to_vec();
        self.update_streams();
        Ok(())
    }

    /// Ends the connection and all its calls. Calls of which no byte was written count as not sent.
    pub fn close(&mut self, reason: &str, sink: &mut impl Sink<R>) {
        self.going_away = true;
        let reason = match &self.goaway_error {
            Some(goaway_error) => &format!("{reason}, after GOAWAY with {goaway_error}"),
            None => reason,
        };
        for stream in std::mem::take(&mut self.streams) {
            match stream {
                Stream::Ended => {}
                Stream::Waiting { reply, .. } => sink.done(reply, Err(CallError::not_sent(reason))),
                Stream::Open(open) if self.is_unwritten(&open) => {
                    sink.done(open.reply, Err(CallError::not_sent(reason)));
                }
                Stream::Open(open) => sink.done(open.reply, Err(CallError::lost(reason))),
            }
        }
        (self.active, self.waiting, self.opened) = (0, 0, 0);
    }

    fn stream(&mut self, id: StreamId) -> Option<&mut Stream<R>> {
        let position = self.position(id)?;
        self.streams.get_mut(position)
    }

    /// Index of a stream in `streams`, if the identifier is one of a client (odd) and not removed yet.
    fn position(&self, id: StreamId) -> Option<usize> {
        let distance = id.checked_sub(self.first)?;
        distance.is_multiple_of(2).then_some(distance as usize / 2)
    }

    /// Whether none of the request's bytes were written.
    fn is_unwritten(&self, open: &Open<R>) -> bool {
        self.written_before + self.written as u64 <= open.from
    }

    fn open(
        &mut self,
        id: StreamId,
        method: Method,
        timeout: Option<Duration>,
        encode: impl FnOnce(&mut Vec<u8>),
        reply: R,
    ) -> Box<Open<R>> {
        self.active += 1;
        let from = self.written_before + self.out.len() as u64;
        let headers_at = self.out.len();
        frame::write(kind::HEADERS, flag::END_HEADERS, id, &[], &mut self.out);
        if timeout.is_some() && self.timeout_text.0 != timeout {
            self.timeout_text = (timeout, timeout.map(timeout_text).unwrap_or_default());
        }
        let text = timeout.map(|_| self.timeout_text.1.as_str());
        let changes_table = self.encoder.request(method, text, &mut self.out);
        set_length(&mut self.out, headers_at);
        let data_at = self.out.len();
        frame::write(kind::DATA, flag::END_STREAM, id, &[0; 5], &mut self.out);
        encode(&mut self.out);
        let body_at = data_at + frame::HEADER_BYTES;
        let message = (self.out.len() - body_at - 5) as u32;
        self.out[body_at + 1..body_at + 5].copy_from_slice(&message.to_be_bytes());
        let mut open = Box::new(Open {
            reply,
            from,
            changes_table,
            window: self.stream_window,
            unsent: Vec::new(),
            reading: Reading::default(),
        });
        let body = self.out.len() - body_at;
        let room = self.window.min(open.window).max(0) as usize;
        if body <= room.min(self.payload_max) {
            set_length(&mut self.out, data_at);
            self.window -= body as i64;
            open.window -= body as i64;
        } else {
            open.unsent = self.out.split_off(body_at);
            self.out.truncate(data_at);
            self.send_more(id, &mut open);
        }
        open
    }

    /// Sends as much of a request as the flow-control windows allow.
    fn send_more(&mut self, id: StreamId, open: &mut Open<R>) {
        let mut sent = 0;
        while sent < open.unsent.len() {
            let room = self.window.min(open.window).max(0) as usize;
            let length = room.min(self.payload_max).min(open.unsent.len() - sent);
            if length == 0 {
                self.blocked.push_back(id);
                break;
            }
            let last = sent + length == open.unsent.len();
            let flags = if last { flag::END_STREAM } else { 0 };
            frame::write(kind::DATA, flags, id, &open.unsent[sent..sent + length], &mut self.out);
            self.window -= length as i64;
            open.window -= length as i64;
            sent += length;
        }
        open.unsent.drain(..sent);
    }

    /// Turns the unsent frames of a call into frames of an unknown type, which the server ignores. Frames of other
    /// calls between them keep their places.
    fn unsend(&mut self, id: StreamId, from: u64) {
        self.blocked.retain(|blocked| *blocked != id);
        let mut at = (from - self.written_before) as usize;
        while let Some(head) = Head::parse(&self.out[at..]) {
            if head.stream == id {
                if head.kind == kind::DATA {
                    self.window += head.length as i64;
                }
                // Type, flags and stream.
                self.out[at + 3..at + frame::HEADER_BYTES].copy_from_slice(&[kind::IGNORED, 0, 0, 0, 0, 0]);
            }
            at += frame::HEADER_BYTES + head.length;
        }
    }

    /// Removes ended streams from the front, and opens queued ones as far as the limit allows.
    fn update_streams(&mut self) {
        self.unblock();
        while self.waiting > 0 && self.active < self.streams_max && !self.going_away {
            self.open_next();
        }
        while let Some(Stream::Ended) = self.streams.front() {
            self.streams.pop_front();
            self.opened = self.opened.saturating_sub(1);
            self.first += 2;
        }
    }

    fn open_next(&mut self) {
        let position = self.opened;
        self.opened += 1;
        let Some(stream) = self.streams.get_mut(position) else {
            return;
        };
        if let Stream::Waiting { .. } = stream
            && let Stream::Waiting { method, timeout, body, reply } = std::mem::replace(stream, Stream::Ended)
        {
            self.waiting -= 1;
            let id = self.first + 2 * position as u32;
            let open = self.open(id, method, timeout, |out| out.extend_from_slice(&body), reply);
            self.streams[position] = Stream::Open(open);
        }
    }

    fn unblock(&mut self) {
        for _ in 0..self.blocked.len() {
            if self.window <= 0 {
                return;
            }
            let Some(id) = self.blocked.pop_front() else {
                return;
            };
            let Some(stream) = self.stream(id) else { continue };
            if let Stream::Open(mut open) = std::mem::replace(stream, Stream::Ended) {
                self.send_more(id, &mut open);
                if let Some(stream) = self.stream(id) {
                    *stream = Stream::Open(open);
                }
            }
        }
    }
}

fn set_length(out: &mut [u8], head_at: usize) {
    let length = (out.len() - head_at - frame::HEADER_BYTES) as u32;
    out[head_at..head_at + 3].copy_from_slice(&length.to_be_bytes()[1..]);
}

/// Formats a timeout for gRPC: at most eight digits and a unit.
fn timeout_text(timeout: Duration) -> String {
    const VALUE_MAX: u128 = 99_999_999;
    let units = [(timeout.as_micros(), 'u'), (timeout.as_millis(), 'm'), (timeout.as_secs().into(), 'S')];
    let fits = units.iter().find(|(value, _)| *value <= VALUE_MAX);
    let (value, unit) = fits.copied().unwrap_or((VALUE_MAX, 'H'));
    format!("{value}{unit}")
}

#[cfg(test)]
mod tests;

mod incoming;
