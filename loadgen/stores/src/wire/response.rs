//! Parsing of responses: headers, one message, and trailers with the status.
//!
//! Nearly all header blocks are equal, so a block is decoded only if it differs from the last successful one. Equal
//! blocks have equal meaning, because the dynamic table has size zero.

use tonic::Code;

use super::{Answer, CallError, RpcStatus, hpack};

/// Length of the prefix of a message: a compression flag, and the length of the message.
const PREFIX_BYTES: usize = 5;

/// A response that is being received.
#[derive(Debug, Default)]
pub(super) struct Reading {
    /// Whether the response's headers have arrived, with HTTP status 200.
    pub(super) started: bool,
    /// The response's message with the prefix.
    pub(super) body: Vec<u8>,
}

/// What follows from a header block.
#[derive(Debug)]
pub(super) enum HeaderAction {
    /// More frames will follow.
    Continue,
    /// The response is complete.
    Done(Result<Answer, CallError>),
    /// The response is invalid, but more frames would follow.
    Reset(CallError),
}

/// The last header blocks that indicated success.
#[derive(Debug, Default)]
pub(super) struct Headers {
    begin: Vec<u8>,
    end: Vec<u8>,
}

impl Headers {
    /// Processes a header block.
    pub(super) fn read(&mut self, block: &[u8], ends: bool, reading: &mut Reading) -> HeaderAction {
        if ends && reading.started && block == self.end {
            return HeaderAction::Done(message(reading));
        }
        if !ends && !reading.started && !block.is_empty() && block == self.begin {
            reading.started = true;
            return HeaderAction::Continue;
        }
        let fields = match Fields::of(block) {
            Ok(fields) => fields,
            Err(why) => return HeaderAction::Reset(CallError::Protocol { reason: why.into() }),
        };
        match (ends, fields.grpc_status()) {
            (true, Some(0)) if reading.started => {
                self.end = block.to_vec();
                HeaderAction::Done(message(reading))
            }
            (true, Some(0)) => HeaderAction::Done(Err(CallError::Protocol {
                reason: "the answer has a status but no message".into(),
            })),
            (true, Some(code)) => {
                HeaderAction::Done(Err(CallError::Status(Box::new(fields.into_status(code)))))
            }
            (true, None) => HeaderAction::Done(Err(fields.without_status())),
            (false, _) => match fields.http.as_str() {
                "200" if !reading.started => {
                    self.begin = block.to_vec();
                    reading.started = true;
                    HeaderAction::Continue
                }
                informational if informational.starts_with('1') => HeaderAction::Continue,
                _ => HeaderAction::Reset(fields.without_status()),
            },
        }
    }
}

/// The single message of a successful response.
fn message(reading: &mut Reading) -> Result<Answer, CallError> {
    let wrong = |reason: &str| Err(CallError::Protocol { reason: reason.into() });
    let message = std::mem::take(&mut reading.body);
    let Some([compressed, l1, l2, l3, l4]) = message.first_chunk().copied() else {
        return wrong("the answer has no message");
    };
    if compressed != 0 {
        return wrong("the answer is compressed, which was not requested");
    }
    let length = u32::from_be_bytes([l1, l2, l3, l4]) as usize;
    if length != message.len() - PREFIX_BYTES {
        return wrong("the answer is not exactly one message");
    }
    Ok(Answer { message, prefix: PREFIX_BYTES })
}

/// The decoded fields of a header block.
#[derive(Debug, Default)]
struct Fields {
    http: String,
    status: Option<String>,
    message: String,
    others: Vec<(String, String)>,
}

impl Fields {
    fn of(block: &[u8]) -> Result<Fields, &'static str> {
        let mut fields = Fields::default();
        hpack::decode(block, |name, value| {
            let text = String::from_utf8_lossy(value).into_owned();
            match name {
                b":status" => fields.http = text,
                b"grpc-status" => fields.status = Some(text),
                b"grpc-message" => fields.message = percent_decoded(value),
                _ => fields.others.push((String::from_utf8_lossy(name).into_owned(), text)),
            }
        })?;
        Ok(fields)
    }

    /// The gRPC status; an invalid number counts as UNKNOWN.
    fn grpc_status(&self) -> Option<u32> {
        self.status.as_ref().map(|status| status.parse().unwrap_or(Code::Unknown as u32))
    }

    fn into_status(self, code: u32) -> RpcStatus {
        RpcStatus { code, message: self.message, metadata: self.others }
    }

    /// The error for a response without gRPC status ("HTTP to gRPC status code mapping" in the gRPC repository).
    fn without_status(self) -> CallError {
        if self.http.is_empty() || self.http == "200" {
            let reason = "the answer ended without a status".into();
            return CallError::Protocol { reason };
        }
        let code = match self.http.as_str() {
            "400" => Code::Internal,
            "401" => Code::Unauthenticated,
            "403" => Code::PermissionDenied,
            "404" => Code::Unimplemented,
            "429" | "502" | "503" | "504" => Code::Unavailable,
            _ => Code::Unknown,
        };
        let message = format!("HTTP {}", self.http);
        CallError::Status(Box::new(RpcStatus { code: code as u32, message, metadata: self.others }))
    }
}

/// Decodes a gRPC message, in which some bytes are written as `%` and two hexadecimal digits.
fn percent_decoded(text: &[u8]) -> String {
    let mut out = Vec::with_capacity(text.len());
    let mut rest = text;
    while let Some((first, after)) = rest.split_first() {
        let digits = after.get(..2).and_then(|digits| std::str::from_utf8(digits).ok());
        match digits.and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) if *first == b'%' => {
                out.push(byte);
                rest = &after[2..];
            }
            _ => {
                out.push(*first);
                rest = after;
            }
        }
    }
    String::from_utf8_lossy(&out).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A header block of literal fields.
    fn block(fields: &[(&str, &str)]) -> Vec<u8> {
        let mut out = Vec::new();
        for (name, value) in fields {
            out.extend([0x00, name.len() as u8]);
            out.extend(name.bytes());
            out.push(value.len() as u8);
            out.extend(value.bytes());
        }
        out
    }

    fn ended(begin: &[(&str, &str)], body: &[u8], end: &[(&str, &str)]) -> Result<Answer, CallError> {
        let (mut headers, mut reading) = (Headers::default(), Reading::default());
        if !begin.is_empty() {
            match headers.read(&block(begin), false, &mut reading) {
                HeaderAction::Continue => {}
                HeaderAction::Reset(error) => return Err(error),
                other => panic!("{other:?}"),
            }
        }
        reading.body.extend_from_slice(body);
        match headers.read(&block(end), true, &mut reading) {
            HeaderAction::Done(result) => result,
            other => panic!("{other:?}"),
        }
    }

    const OK: &[(&str, &str)] = &[(":status", "200"), ("content-type", "application/grpc")];

    #[test]
    fn a_message_with_status_zero_is_the_answer() {
        let answer = ended(OK, b"\0\0\0\0\x02hi", &[("grpc-status", "0")]).unwrap();
        assert_eq!(answer.body(), b"hi");
        let empty = ended(OK, b"\0\0\0\0\0", &[("grpc-status", "0")]).unwrap();
        assert_eq!(empty.body(), b"");
    }

    #[test]
    fn anything_else_is_an_error() {
        let status = |code: u32, message: &str, result: Result<Answer, CallError>| match result {
            Err(CallError::Status(status)) => {
                assert_eq!((status.code, status.message.as_str()), (code, message));
            }
            other => panic!("{other:?}"),
        };
        let refusal = [("grpc-status", "9"), ("grpc-message", "not%20here%"), ("raft-outcome", "x")];
        status(9, "not here%", ended(OK, b"", &refusal));
        status(9, "not here%", ended(&[], b"", &[&OK[..1], &refusal].concat()));
        status(14, "HTTP 503", ended(&[(":status", "503")], b"", &[]));
        status(2, "", ended(OK, b"", &[("grpc-status", "nonsense")]));
        let protocol = |why: &str, result: Result<Answer, CallError>| match result {
            Err(CallError::Protocol { reason }) => assert!(reason.contains(why), "{reason}"),
            other => panic!("{other:?}"),
        };
        let zero = &[("grpc-status", "0")][..];
        protocol("no message", ended(OK, b"", zero));
        protocol("no message", ended(&[], b"", zero));
        protocol("compressed", ended(OK, b"\x01\0\0\0\0", zero));
        protocol("exactly one", ended(OK, b"\0\0\0\0\0\0\0\0\0\0", zero));
        protocol("exactly one", ended(OK, b"\0\0\0\0\x07hi", zero));
        protocol("without a status", ended(OK, b"", &[("other", "x")]));
    }

    #[test]
    fn error_metadata_is_kept_and_repeated_blocks_are_equivalent() {
        let mut headers = Headers::default();
        for _ in 0..3 {
            let mut reading = Reading::default();
            assert!(matches!(headers.read(&block(OK), false, &mut reading), HeaderAction::Continue));
            reading.body.extend_from_slice(b"\0\0\0\0\x01x");
            let done = headers.read(&block(&[("grpc-status", "0")]), true, &mut reading);
            assert!(matches!(done, HeaderAction::Done(Ok(answer)) if answer.body() == b"x"));
        }
        let Err(CallError::Status(status)) =
            ended(OK, b"", &[("grpc-status", "9"), ("raft-leader-id", "n2")])
        else {
            panic!("a refusal");
        };
        assert_eq!(status.metadata, [("raft-leader-id".to_owned(), "n2".to_owned())]);
    }
}
