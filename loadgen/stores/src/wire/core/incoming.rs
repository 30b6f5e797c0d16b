//! Processing of received frames.

use super::super::frame::{self, Head, code, flag, kind, setting};
use super::super::response::HeaderAction;
use super::super::{Answer, CallError};
use super::{Core, HEADERS_MAX, MESSAGE_MAX, PENDING_ACKS_MAX, Sink, Stream, StreamId, WINDOW_UPDATE_BYTES};

/// Longest part kept of a GOAWAY frame's debug data.
const GOAWAY_TEXT_BYTES_MAX: usize = 256;

impl<R> Core<R> {
    pub(super) fn frame(
        &mut self,
        head: Head,
        payload: &[u8],
        sink: &mut impl Sink<R>,
    ) -> Result<(), String> {
        if self.continued.is_some() && head.kind != kind::CONTINUATION {
            return Err("another frame interrupted a header block".into());
        }
        match head.kind {
            kind::DATA => self.data(head, payload, sink),
            kind::HEADERS => {
                let block = frame::unpadded(head, payload).ok_or("a frame has more padding than payload")?;
                if head.has(flag::END_HEADERS) {
                    self.block(head.stream, head.has(flag::END_STREAM), block, sink);
                } else {
                    self.continued = Some((head.stream, head.flags, block.to_vec()));
                }
                Ok(())
            }
            kind::CONTINUATION => self.continuation(head, payload, sink),
            kind::RST_STREAM => {
                let code = number(payload).ok_or("a RST_STREAM frame has the wrong length")?;
                if code == code::REFUSED_STREAM {
                    let reason = "the server refused the stream without processing it";
                    self.fail_unprocessed(head.stream, reason, sink);
                } else {
                    let reason = format!("the server reset the stream ({})", error_name(code));
                    self.finish(head.stream, Err(CallError::lost(&reason)), sink);
                }
                Ok(())
            }
            kind::SETTINGS => self.settings(head, payload),
            kind::PING => {
                if payload.len() != 8 {
                    return Err("a PING frame has the wrong length".into());
                }
                if head.has(flag::ACK) {
                    return Ok(());
                }
                self.acknowledge(kind::PING, payload)
            }
            kind::GOAWAY => {
                let last = payload
                    .get(..8)
                    .and_then(|payload| number(&payload[..4]))
                    .ok_or("a GOAWAY frame has the wrong length")?;
                self.goaway_error = goaway_error(&payload[4..]);
                self.goaway(last & 0x7fff_ffff, sink);
                Ok(())
            }
            kind::WINDOW_UPDATE => self.window_update(head, payload),
            kind::PUSH_PROMISE => Err("the server sent PUSH_PROMISE although push is disabled".into()),
            _ => Ok(()),
        }
    }

    fn data(&mut self, head: Head, payload: &[u8], sink: &mut impl Sink<R>) -> Result<(), String> {
        let data = frame::unpadded(head, payload).ok_or("a frame has more padding than payload")?;
        self.received_bytes += head.length as u32;
        if self.received_bytes >= WINDOW_UPDATE_BYTES {
            let received_bytes = std::mem::take(&mut self.received_bytes);
            frame::write(kind::WINDOW_UPDATE, 0, 0, &received_bytes.to_be_bytes(), &mut self.out);
        }
        let Some(Stream::Open(open)) = self.stream(head.stream) else {
            return Ok(());
        };
        if !open.reading.started {
            let reason = "the answer has data before its headers".into();
            self.reset_stream(head.stream, CallError::Protocol { reason }, sink);
            return Ok(());
        }
        let body = &mut open.reading.body;
        if body.len() + data.len() > MESSAGE_MAX + 5 {
            let reason = format!("the answer is larger than {MESSAGE_MAX} bytes");
            self.reset_stream(head.stream, CallError::Protocol { reason }, sink);
            return Ok(());
        }
        body.extend_from_slice(data);
        if head.has(flag::END_STREAM) {
            let reason = "the answer ended without a status".into();
            self.finish(head.stream, Err(CallError::Protocol { reason }), sink);
        }
        Ok(())
    }

    fn continuation(&mut self, head: Head, payload: &[u8], sink: &mut impl Sink<R>) -> Result<(), String> {
        let Some((stream, flags, mut block)) = self.continued.take() else {
            return Err("a CONTINUATION frame without a header block".into());
        };
        if stream != head.stream {
            return Err("a header block continues on another stream".into());
        }
        if block.len() + payload.len() > HEADERS_MAX {
            return Err(format!("the headers of an answer exceed {HEADERS_MAX} bytes"));
        }
        block.extend_from_slice(payload);
        if head.has(flag::END_HEADERS) {
            self.block(stream, flags & flag::END_STREAM != 0, &block, sink);
        } else {
            self.continued = Some((stream, flags, block));
        }
        Ok(())
    }

    /// Processes a complete header block: the headers or the trailers of an answer.
    fn block(&mut self, id: StreamId, ends: bool, block: &[u8], sink: &mut impl Sink<R>) {
        let position = self.position(id);
        let Some(Stream::Open(open)) = position.and_then(|position| self.streams.get_mut(position)) else {
            return;
        };
        match self.headers.read(block, ends, &mut open.reading) {
            HeaderAction::Continue => {}
            HeaderAction::Done(result) => self.finish(id, result, sink),
            HeaderAction::Reset(error) => self.reset_stream(id, error, sink),
        }
    }

    fn settings(&mut self, head: Head, payload: &[u8]) -> Result<(), String> {
        if head.has(flag::ACK) {
            return Ok(());
        }
        let (settings, rest) = payload.as_chunks::<6>();
        if !rest.is_empty() {
            return Err("a SETTINGS frame has the wrong length".into());
        }
        for [i1, i2, v1, v2, v3, v4] in settings {
            let value = u32::from_be_bytes([*v1, *v2, *v3, *v4]);
            match u16::from_be_bytes([*i1, *i2]) {
                setting::HEADER_TABLE_SIZE => self.encoder.table_size(value as usize),
                setting::MAX_CONCURRENT_STREAMS => self.streams_max = value as usize,
                setting::INITIAL_WINDOW_SIZE => self.initial_window(value)?,
                setting::MAX_FRAME_SIZE => self.payload_max = frame_size(value)?,
                _ => {}
            }
        }
        if !self.settings_received {
            // If the first SETTINGS frame has no limit of streams, there is none.
            self.settings_received = true;
            let limits_streams =
                |[i1, i2, ..]: &[u8; 6]| u16::from_be_bytes([*i1, *i2]) == setting::MAX_CONCURRENT_STREAMS;
            if !settings.iter().any(limits_streams) {
                self.streams_max = usize::MAX;
            }
        }
        self.acknowledge(kind::SETTINGS, &[])
    }

    fn acknowledge(&mut self, kind: u8, payload: &[u8]) -> Result<(), String> {
        if self.pending_acks.len() >= PENDING_ACKS_MAX {
            return Err(format!(
                "the server does not read, and more than {PENDING_ACKS_MAX} acknowledgements are pending"
            ));
        }
        frame::write(kind, flag::ACK, 0, payload, &mut self.out);
        let end = self.written_before + self.out.len() as u64;
        self.pending_acks.push_back(end);
        Ok(())
    }

    /// Changes the window of new streams, and the windows of open streams by the difference (RFC 9113, section 6.9.2).
    fn initial_window(&mut self, value: u32) -> Result<(), String> {
        if value > 0x7fff_ffff {
            return Err("the server's initial window is too large".into());
        }
        let difference = i64::from(value) - self.stream_window;
        self.stream_window = i64::from(value);
        for (position, stream) in self.streams.iter_mut().enumerate() {
            if let Stream::Open(open) = stream {
                open.window += difference;
                let id = self.first + 2 * position as u32;
                if !open.unsent.is_empty() && !self.blocked.contains(&id) {
                    self.blocked.push_back(id);
                }
            }
        }
        Ok(())
    }

    fn window_update(&mut self, head: Head, payload: &[u8]) -> Result<(), String> {
        let more =
            i64::from(number(payload).ok_or("a WINDOW_UPDATE frame has the wrong length")? & 0x7fff_ffff);
        if head.stream == 0 {
            self.window += more;
            if self.window > 0x7fff_ffff {
                return Err("the server made the connection's window overflow".into());
            }
        } else if let Some(Stream::Open(open)) = self.stream(head.stream) {
            open.window += more;
        }
        Ok(())
    }

    /// Handles GOAWAY: the server may have processed streams up to `last`, but none above.
    fn goaway(&mut self, last: StreamId, sink: &mut impl Sink<R>) {
        self.going_away = true;
        for position in 0..self.streams.len() {
            let id = self.first + 2 * position as u32;
            let is_unprocessed = id > last || matches!(self.streams[position], Stream::Waiting { .. });
            if is_unprocessed {
                let reason = "the server is closing the connection and did not process the call";
                self.fail_unprocessed(id, reason, sink);
            }
        }
    }

    /// Ends a call that the server claims not to have processed. If it had begun to answer, the call counts as lost.
    fn fail_unprocessed(&mut self, id: StreamId, reason: &str, sink: &mut impl Sink<R>) {
        let error = match self.stream(id) {
            Some(Stream::Open(open)) if open.reading.started => {
                CallError::lost(&format!("{reason}, but had begun to answer"))
            }
            _ => CallError::not_sent(reason),
        };
        self.finish(id, Err(error), sink);
    }

    /// Ends a call with an error, and resets its stream.
    fn reset_stream(&mut self, id: StreamId, error: CallError, sink: &mut impl Sink<R>) {
        self.send_cancel(id);
        self.finish(id, Err(error), sink);
    }

    fn finish(&mut self, id: StreamId, result: Result<Answer, CallError>, sink: &mut impl Sink<R>) {
        let Some(stream) = self.stream(id) else { return };
        match std::mem::replace(stream, Stream::Ended) {
            Stream::Ended => {}
            Stream::Waiting { reply, .. } => {
                self.waiting -= 1;
                sink.done(reply, result);
            }
            Stream::Open(open) => {
                self.active -= 1;
                if !open.unsent.is_empty() {
                    // The answer came before the request was complete: do not send the rest.
                    self.send_cancel(id);
                }
                sink.done(open.reply, result);
            }
        }
    }
}

/// RFC 9113, section 6.5.2.
fn frame_size(value: u32) -> Result<usize, String> {
    let size = value as usize;
    if (frame::PAYLOAD_MAX..1 << 24).contains(&size) {
        Ok(size)
    } else {
        Err(format!("the server announced an invalid frame size of {size} bytes"))
    }
}

fn number(payload: &[u8]) -> Option<u32> {
    payload.try_into().ok().map(u32::from_be_bytes)
}

/// Error code and debug data of a GOAWAY frame; `None` if the code is NO_ERROR.
fn goaway_error(payload: &[u8]) -> Option<String> {
    let (code, text) = payload.split_first_chunk()?;
    let code = u32::from_be_bytes(*code);
    let text = &text[..text.len().min(GOAWAY_TEXT_BYTES_MAX)];
    (code != 0).then(|| format!("{} ({})", error_name(code), text.escape_ascii()))
}

/// RFC 9113, section 7.
fn error_name(code: u32) -> String {
    const NAMES: [&str; 14] = [
        "NO_ERROR",
        "PROTOCOL_ERROR",
        "INTERNAL_ERROR",
        "FLOW_CONTROL_ERROR",
        "SETTINGS_TIMEOUT",
        "STREAM_CLOSED",
        "FRAME_SIZE_ERROR",
        "REFUSED_STREAM",
        "CANCEL",
        "COMPRESSION_ERROR",
        "CONNECT_ERROR",
        "ENHANCE_YOUR_CALM",
        "INADEQUATE_SECURITY",
        "HTTP_1_1_REQUIRED",
    ];
    let name = NAMES.get(code as usize);
    name.map_or_else(|| format!("code {code}"), |name| (*name).to_owned())
}
