//! Responses as rules see them, and a reader for those of HTTP/1 (RFC 9112), without I/O.

use std::borrow::Cow;
use std::mem::MaybeUninit;
use std::sync::Arc;

use httparse::{ParserConfig, Status};
use storefile::model::GRPC_CODES;
use tonic::Code;

use super::grpc::{AnswerType, Message};
use crate::target::value_text;
use crate::wire::RpcStatus;

/// Most bytes of the status line and the headers, or of one line of a chunked body.
const HEAD_BYTES_MAX: usize = 64 << 10;
const HEADERS_MAX: usize = 100;
const BODY_BYTES_MAX: usize = 64 << 20;
/// Most bytes of another protocol that an error quotes.
const QUOTED_BYTES_MAX: usize = 60;

/// A complete response.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Response {
    pub(super) status: u16,
    /// A line `name: value` for each, in one text: a load reads them for every operation.
    headers: String,
    /// In gRPC, the message, or the text of an error.
    pub(super) body: Vec<u8>,
    /// The type of that message.
    pub(super) answer_type: Option<Arc<AnswerType>>,
    /// The server reads no further request from this socket.
    pub(super) is_last: bool,
    /// The body ended with the socket, as it would if the server died while sending it.
    pub(super) may_be_truncated: bool,
}

impl Response {
    pub(super) fn of_message(answer_type: Arc<AnswerType>, body: Vec<u8>) -> Response {
        Response { body, answer_type: Some(answer_type), ..Response::default() }
    }

    /// An error of gRPC. A code that gRPC does not define is `UNKNOWN`.
    pub(super) fn of_error(error: RpcStatus) -> Response {
        Response {
            status: error.grpc_code() as u16,
            headers: error.metadata.iter().map(|(name, value)| format!("{name}: {value}\n")).collect(),
            body: error.message.into_bytes(),
            ..Response::default()
        }
    }

    /// `Unknown` for a status of HTTP.
    pub(super) fn grpc_code(&self) -> Code {
        Code::from_i32(self.status.into())
    }

    pub(super) fn is_grpc(&self) -> bool {
        usize::from(self.status) < GRPC_CODES.len()
    }

    pub(super) fn is_success(&self) -> bool {
        self.status == 0 || self.status / 100 == 2
    }

    /// The message of a successful call of gRPC.
    pub(super) fn message(&self) -> Option<Message<'_>> {
        Some(Message { descriptor: &self.answer_type.as_ref()?.descriptor, bytes: &self.body })
    }

    /// The first header with this name.
    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.lines().find_map(|line| {
            let (one, rest) = line.split_at_checked(name.len())?;
            rest.strip_prefix(": ").filter(|_| one.eq_ignore_ascii_case(name))
        })
    }

    /// The body; a message as JSON.
    pub(super) fn text(&self) -> Cow<'_, str> {
        match self.message() {
            Some(message) => message.json().unwrap_or_else(|malformed| malformed.to_string()).into(),
            None => str::from_utf8(&self.body).map_or_else(|_| value_text(&*self.body).into(), Cow::from),
        }
    }

    /// Whether the connection has ended in the middle of a JSON object or array.
    pub(super) fn ends_within_json(&self) -> bool {
        self.may_be_truncated
            && matches!(self.body.trim_ascii_start(), [b'{' | b'[', ..])
            && serde_json::from_slice::<serde::de::IgnoredAny>(&self.body).is_err_and(|error| error.is_eof())
    }

    /// The status, the target of a redirect, and the body, for errors.
    pub(super) fn words(&self) -> String {
        let location = self.header("location").filter(|_| self.status / 100 == 3);
        let location = location.map(|to| format!(" to {to}")).unwrap_or_default();
        let words = match GRPC_CODES.get(usize::from(self.status)) {
            Some(name) => format!("{name}: {}", self.text().trim()),
            None => format!("HTTP {}{location}: {}", self.status, self.text().trim()),
        };
        edges::secrets::mask_known(words.trim_end_matches([':', ' ']))
    }

    /// A response of gRPC with its metadata, for people.
    pub(super) fn shown(&self) -> String {
        let is_usual = |line: &&str| {
            ["content-type: ", "content-length: ", "date: "].iter().any(|name| line.starts_with(name))
        };
        let metadata: String =
            self.headers.lines().filter(|line| !is_usual(line)).map(|line| format!("\n{line}")).collect();
        self.words() + &metadata
    }

    /// Whether the list in a header has this word.
    fn lists(&self, name: &str, word: &str) -> bool {
        let mut words = self.header(name).unwrap_or_default().split(',');
        words.any(|one| one.trim().eq_ignore_ascii_case(word))
    }
}

/// The part of the response that the reader expects next.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Head,
    /// A body with a Content-Length, of which this many bytes remain.
    Body(usize),
    BodyUntilClosed,
    ChunkSize,
    Chunk(usize),
    ChunkEnd,
    Trailer,
    Done,
}

/// Reads one response, in as many pieces as it arrives in.
#[derive(Debug)]
pub(super) struct Reader {
    stage: Stage,
    /// The response to `HEAD` has no body, whatever its headers say.
    is_for_head: bool,
    response: Response,
}

impl Reader {
    /// A reader for the response to a request with this method, which may have asked the server to close the socket.
    pub(super) fn new(method: &str, closes: bool) -> Reader {
        Reader {
            stage: Stage::Head,
            is_for_head: method == "HEAD",
            response: Response { is_last: closes, ..Response::default() },
        }
    }

    /// Reads from the beginning of `received`. Returns how many bytes it has used, and the response once it is complete.
    pub(super) fn read(&mut self, received: &[u8]) -> Result<(usize, Option<Response>), String> {
        let mut rest = received;
        while self.stage != Stage::Done {
            match self.advance(rest)? {
                0 if rest.len() > HEAD_BYTES_MAX => {
                    return Err(format!("the headers of a response are longer than {HEAD_BYTES_MAX} bytes"));
                }
                0 => return Ok((received.len() - rest.len(), None)),
                used => rest = &rest[used..],
            }
        }
        // Further bytes would be taken for the response to the next request.
        self.response.is_last |= !rest.is_empty();
        Ok((received.len() - rest.len(), Some(std::mem::take(&mut self.response))))
    }

    /// The response, if it ends with the socket.
    pub(super) fn end_of_stream(&mut self) -> Option<Response> {
        (self.stage == Stage::BodyUntilClosed).then(|| Response {
            is_last: true,
            may_be_truncated: true,
            ..std::mem::take(&mut self.response)
        })
    }

    /// Reads one part. Returns its length, or 0 if it is incomplete.
    fn advance(&mut self, bytes: &[u8]) -> Result<usize, String> {
        let (used, next) = match self.stage {
            Stage::Head => return self.head(bytes),
            Stage::Body(left) if bytes.len() < left => (self.body(bytes)?, Stage::Body(left - bytes.len())),
            Stage::Body(left) => (self.body(&bytes[..left])?, Stage::Done),
            Stage::BodyUntilClosed => (self.body(bytes)?, Stage::BodyUntilClosed),
            Stage::ChunkSize => match httparse::parse_chunk_size(bytes).map_err(|_| not_http(bytes))? {
                Status::Partial => return Ok(0),
                Status::Complete((used, 0)) => (used, Stage::Trailer),
                Status::Complete((used, size)) => (used, Stage::Chunk(limited(size)?)),
            },
            Stage::Chunk(left) if bytes.len() < left => (self.body(bytes)?, Stage::Chunk(left - bytes.len())),
            Stage::Chunk(left) => (self.body(&bytes[..left])?, Stage::ChunkEnd),
            Stage::ChunkEnd => match bytes {
                [] | [b'\r'] => return Ok(0),
                [b'\r', b'\n', ..] => (2, Stage::ChunkSize),
                _ => return Err(not_http(bytes)),
            },
            Stage::Trailer => match bytes.iter().position(|byte| *byte == b'\n') {
                None => return Ok(0),
                Some(end) if bytes[..end].trim_ascii().is_empty() => (end + 1, Stage::Done),
                Some(end) => (end + 1, Stage::Trailer),
            },
            Stage::Done => return Ok(0),
        };
        self.stage = next;
        Ok(used)
    }

    fn head(&mut self, bytes: &[u8]) -> Result<usize, String> {
        let mut headers = [const { MaybeUninit::uninit() }; HEADERS_MAX];
        let mut head = httparse::Response::new(&mut []);
        let used = match ParserConfig::default().parse_response_with_uninit_headers(
            &mut head,
            bytes,
            &mut headers,
        ) {
            Ok(Status::Complete(used)) => used,
            Ok(Status::Partial) => return Ok(0),
            Err(httparse::Error::TooManyHeaders) => {
                return Err(format!("a response has more than {HEADERS_MAX} headers"));
            }
            Err(_) => return Err(not_http(bytes)),
        };
        let status = head.code.unwrap_or_default();
        // An interim response, such as 100 Continue.
        if status < 200 {
            return Ok(used);
        }
        let response = &mut self.response;
        response.status = status;
        response.headers.reserve(used);
        for header in &*head.headers {
            response.headers.extend([header.name, ": ", &String::from_utf8_lossy(header.value), "\n"]);
        }
        response.is_last |= response.lists("connection", "close")
            || (head.version == Some(0) && !response.lists("connection", "keep-alive"));
        self.stage = if self.is_for_head || matches!(status, 204 | 304) {
            Stage::Done
        } else if response.lists("transfer-encoding", "chunked") {
            Stage::ChunkSize
        } else {
            match response.header("content-length").map(str::parse) {
                None => Stage::BodyUntilClosed,
                Some(Ok(0)) => Stage::Done,
                Some(Ok(length)) => Stage::Body(limited(length)?),
                Some(Err(_)) => return Err("the Content-Length of a response is not a number".to_owned()),
            }
        };
        Ok(used)
    }

    fn body(&mut self, bytes: &[u8]) -> Result<usize, String> {
        limited((self.response.body.len() + bytes.len()) as u64)?;
        self.response.body.extend_from_slice(bytes);
        Ok(bytes.len())
    }
}

fn limited(length: u64) -> Result<usize, String> {
    let length = usize::try_from(length).ok().filter(|length| *length <= BODY_BYTES_MAX);
    length.ok_or_else(|| format!("the body of a response is longer than {BODY_BYTES_MAX} bytes"))
}

fn not_http(bytes: &[u8]) -> String {
    let quoted = &bytes[..bytes.len().min(QUOTED_BYTES_MAX)];
    format!("the response is not HTTP/1: \"{}\"", quoted.escape_ascii())
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    /// The response in `text`, which arrives in pieces of this size before the socket is closed.
    pub(in super::super) fn read(method: &str, text: &str, piece: usize) -> Result<Option<Response>, String> {
        let (mut reader, mut received) = (Reader::new(method, false), Vec::new());
        for piece in text.as_bytes().chunks(piece) {
            received.extend_from_slice(piece);
            match reader.read(&received)? {
                (_, Some(response)) => return Ok(Some(response)),
                (used, None) => drop(received.drain(..used)),
            }
        }
        Ok(reader.end_of_stream())
    }

    #[test]
    fn every_kind_of_body_is_read_in_pieces_of_any_size() {
        let chunked =
            "1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1;x=y\r\na\r\n2\r\nbc\r\n0\r\nT: 1\r\n\r\n";
        for (method, text, body, is_last) in [
            ("GET", "1.1 200 OK\r\ncontent-LENGTH: 3\r\n\r\nabc", "abc", false),
            ("GET", chunked, "abc", false),
            ("GET", "1.1 200 OK\r\n\r\nabc", "abc", true),
            ("GET", "1.0 200 OK\r\nContent-Length: 3\r\n\r\nabc", "abc", true),
            ("GET", "1.0 200 OK\r\nConnection: Keep-Alive\r\nContent-Length: 0\r\n\r\n", "", false),
            ("GET", "1.1 200\nConnection: close\nContent-Length: 1\n\na", "a", true),
            ("PUT", "1.1 100 Continue\r\n\r\nHTTP/1.1 204 No Content\r\n\r\n", "", false),
            ("HEAD", "1.1 200 OK\r\nContent-Length: 3\r\n\r\n", "", false),
        ] {
            let text = format!("HTTP/{text}");
            for piece in 1..=text.len() {
                let response = read(method, &text, piece).unwrap().unwrap();
                assert_eq!((&*response.text(), response.is_last), (body, is_last), "{text}");
            }
        }
    }

    #[test]
    fn store_files_name_the_codes_of_grpc_by_their_numbers() {
        for (number, name) in (0..).zip(GRPC_CODES) {
            assert_eq!(name.replace('_', ""), format!("{:?}", Code::from_i32(number)).to_uppercase());
        }
    }

    #[test]
    fn a_truncated_response_is_none() {
        for text in [
            "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n0\r\n\r\n",
        ] {
            for end in 0..text.len() {
                assert_eq!(read("GET", &text[..end], 7), Ok(None), "{end}");
            }
        }
    }

    #[test]
    fn a_socket_with_surplus_bytes_is_not_used_again() {
        let response = read("GET", "HTTP/1.1 200 OK\r\nContent-Length: 1\r\n\r\nab", 99);
        assert!(response.unwrap().unwrap().is_last);
    }

    #[test]
    fn other_protocols_and_excessive_sizes_are_errors() {
        let endless = format!("HTTP/1.1 200 OK\r\nA: {}", "a".repeat(HEAD_BYTES_MAX));
        for (text, error) in [
            ("-ERR unknown command\r\n", "not HTTP/1: \"-ERR unknown command\\r\\n\""),
            ("HTTP/1.1 200 OK\r\nContent-Length: x\r\n\r\n", "not a number"),
            ("HTTP/1.1 200 OK\r\nContent-Length: 99999999999\r\n\r\n", "longer than"),
            ("HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffffff\r\n", "longer than"),
            (&endless, "longer than"),
        ] {
            let found = read("GET", text, 4096).unwrap_err();
            assert!(found.contains(error), "{found}");
        }
    }
}
