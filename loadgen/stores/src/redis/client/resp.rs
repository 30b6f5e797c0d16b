//! RESP2, the protocol of Redis: <https://redis.io/docs/latest/develop/reference/protocol-spec/>.
//!
//! Servers answer the commands of a connection in order. A write with `WAIT` is two commands, and its result is known
//! with the second answer.

use std::collections::VecDeque;

use crate::call::Call;
use crate::compat::with_text_error;
use crate::target::Malformed;
use crate::wire::{Codec, CodecError, Received, Request, RpcStatus};

/// The metadata field of the error for a write that `WAIT` does not confirm. Redis itself has no error for this.
pub(super) const NOT_REPLICATED: &str = "not-replicated";

/// How long `WAIT` waits for replicas.
const WAIT_MILLISECONDS: &str = "1000";

/// Sets a key if it holds the expected value, or is absent without one. Otherwise returns the current value in a list.
/// `GETEX` counts as a write, so a replica refuses the script even if nothing would change: its value may be old.
const COMPARE_AND_SWAP: &str = "local v = redis.call('GETEX', KEYS[1]) \
     if v == (ARGV[2] or false) then redis.call('SET', KEYS[1], ARGV[1]) return 1 end \
     return {v}";

/// Deepest nesting of lists. Only errors of the protocol have more.
const DEPTH_MAX: usize = 8;

/// One connection.
#[derive(Debug)]
pub(super) struct Resp {
    /// A password, or `user:password`.
    credential: Option<String>,
    wait: Option<u32>,
    /// Whether the answer to AUTH is still missing.
    authenticating: bool,
    pending: VecDeque<Pending>,
}

/// A request without a complete answer.
#[derive(Debug)]
struct Pending {
    number: u64,
    /// Whether the answer to WAIT follows the one to the write.
    waits: bool,
    /// The answer to the write, while that to WAIT is missing.
    written: Option<Result<Vec<u8>, RpcStatus>>,
}

impl Resp {
    pub(super) fn new(credential: Option<&str>, wait: Option<u32>) -> Resp {
        Resp {
            credential: credential.map(str::to_owned),
            wait,
            authenticating: false,
            pending: VecDeque::new(),
        }
    }

    /// Sends any command. Its result is the answer as it arrives.
    pub(super) fn send(&mut self, words: &[&str], out: &mut Vec<u8>) {
        command(words, out);
        self.pending.push_back(Pending {
            number: 0,
            waits: false,
            written: None,
        });
    }
}

impl Codec for Resp {
    fn open(&mut self, out: &mut Vec<u8>) -> bool {
        let Some(credential) = &self.credential else {
            return false;
        };
        match credential.split_once(':') {
            Some((user, password)) => command(&["AUTH", user, password], out),
            None => command(&["AUTH", credential], out),
        }
        self.authenticating = true;
        true
    }

    fn request(&mut self, number: u64, request: &Request, out: &mut Vec<u8>) {
        let mut waits = false;
        match request {
            Request::Status => command(&["INFO"], out),
            Request::Call { call, serializable } => {
                write_call(call, *serializable, out);
                if let Some(replicas) = self.wait.filter(|_| call.is_write()) {
                    waits = true;
                    command(&["WAIT", &replicas.to_string(), WAIT_MILLISECONDS], out);
                }
            }
        }
        self.pending.push_back(Pending {
            number,
            waits,
            written: None,
        });
    }

    with_text_error!(receive);

    fn decode(
        &mut self,
        received: &[u8],
        _out: &mut Vec<u8>,
    ) -> Result<Option<(usize, Received)>, CodecError> {
        let Some((value, length)) = Value::read(received, 0)? else {
            return Ok(None);
        };
        if std::mem::take(&mut self.authenticating) {
            return match value {
                Value::Error(reason) => Err(CodecError::Settings(format!(
                    "the server refuses the password: {}; check --token-file",
                    String::from_utf8_lossy(reason)
                ))),
                _ => Ok(Some((length, Received::Ready))),
            };
        }
        let pending = self.pending.front_mut();
        let pending =
            pending.ok_or_else(|| CodecError::protocol("the server sent an answer without a request"))?;
        let result = match (pending.written.take(), &value) {
            // Of two answers, the one to WAIT only says whether the first counts.
            (Some(Ok(written)), Value::Integer(replicas)) => match self.wait.map(i64::from) {
                Some(wanted) if *replicas < wanted => Err(not_replicated(&format!(
                    "only {replicas} of {} confirmed the write",
                    record::format::count(wanted, "replica")
                ))),
                _ => Ok(written),
            },
            (Some(Err(refused)), _) => Err(refused),
            // The write was executed, whatever is wrong with WAIT.
            (Some(Ok(_)), Value::Error(message)) => Err(not_replicated(&String::from_utf8_lossy(message))),
            (_, Value::Error(message)) => Err(RpcStatus::of_store(String::from_utf8_lossy(message))),
            (_, _) => Ok(received[..length].to_vec()),
        };
        let received = if std::mem::take(&mut pending.waits) {
            pending.written = Some(result);
            Received::Nothing
        } else {
            let number = pending.number;
            self.pending.pop_front();
            Received::Result { number, result }
        };
        Ok(Some((length, received)))
    }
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
        // Refused before the run; an unknown command is an error without an effect.
        Call::Scan { .. } => command(&["SCAN"], out),
    }
}

/// Appends a command: a list of strings.
pub fn command(parts: &[&str], out: &mut Vec<u8>) {
    out.extend_from_slice(format!("*{}\r\n", parts.len()).as_bytes());
    for part in parts {
        out.extend_from_slice(format!("${}\r\n", part.len()).as_bytes());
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
                Ok(text
                    .filter(|_| is_complete)
                    .map(|text| (Value::Bulk(Some(text)), after + length + 2)))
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
            _ => Err(Malformed(
                "the server does not speak the protocol of Redis".into(),
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    /// The results of requests after these bytes have arrived.
    fn results(codec: &mut Resp, mut bytes: &[u8]) -> Vec<(u64, Result<String, String>)> {
        let mut results = Vec::new();
        while let Some((length, received)) = codec.receive(bytes, &mut Vec::new()).unwrap() {
            bytes = &bytes[length..];
            if let Received::Result { number, result } = received {
                let result = result.map(|body| String::from_utf8(body).unwrap());
                results.push((number, result.map_err(|status| status.message)));
            }
        }
        results
    }

    fn put() -> Request {
        Request::Call {
            call: Call::Put {
                key: "k".into(),
                value: "v".into(),
            },
            serializable: false,
        }
    }

    #[test]
    fn a_write_that_too_few_replicas_have_is_not_acknowledged() {
        let mut codec = Resp::new(None, Some(1));
        let mut out = Vec::new();
        for number in 0..4 {
            codec.request(number, &put(), &mut out);
        }
        let text = String::from_utf8(out).unwrap();
        assert!(text.starts_with("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n*3\r\n$4\r\nWAIT\r\n"));
        let results = results(
            &mut codec,
            b"+OK\r\n:2\r\n+OK\r\n:0\r\n-READONLY no\r\n:0\r\n+OK\r\n-NOPERM no\r\n",
        );
        assert_eq!(results[0], (0, Ok("+OK\r\n".into())));
        assert!(results[1].1.as_ref().unwrap_err().starts_with("NOTREPLICATED "));
        assert_eq!(results[2], (2, Err("READONLY no".into())));
        assert_eq!(results[3], (3, Err("NOTREPLICATED NOPERM no".into())));
    }

    #[test]
    fn replicas_refuse_what_must_not_be_old() {
        let key: std::sync::Arc<str> = "k".into();
        let swap = Call::Cas {
            key: key.clone(),
            expected: None,
            value: "v".into(),
        };
        for call in [Call::Get { key }, swap] {
            let mut out = Vec::new();
            write_call(&call, false, &mut out);
            let text = String::from_utf8(out).unwrap();
            assert!(text.contains("GETEX"), "{text}");
        }
    }

    #[test]
    fn a_connection_begins_with_the_password() {
        let mut codec = Resp::new(Some("me:secret"), None);
        let mut out = Vec::new();
        assert!(codec.open(&mut out));
        assert_eq!(out, b"*3\r\n$4\r\nAUTH\r\n$2\r\nme\r\n$6\r\nsecret\r\n");
        let refused = codec.receive(b"-WRONGPASS invalid\r\n", &mut out);
        assert!(refused.unwrap_err().contains("WRONGPASS"));
        assert!(!Resp::new(None, None).open(&mut out));
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        /// Whatever arrives, in whatever pieces: no panic, and a value is only read once it is complete.
        #[test]
        fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(prop_oneof![Just(b'\r'), Just(b'\n'), Just(b'$'), Just(b'*'), Just(b':'), b'0'..=b'9', any::<u8>()], 0..60)) {
            if let Ok(Some((value, length))) = Value::read(&bytes, 0) {
                prop_assert!(length <= bytes.len());
                prop_assert_eq!(Value::parse(&bytes[..length]).unwrap(), value);
                prop_assert_eq!(Value::read(&bytes[..length - 1], 0).unwrap_or(None), None);
            }
        }

        #[test]
        fn commands_are_values(parts in prop::collection::vec(".*", 1..5)) {
            let mut out = Vec::new();
            command(&parts.iter().map(String::as_str).collect::<Vec<_>>(), &mut out);
            let expected = parts.iter().map(|part| Value::Bulk(Some(part.as_bytes()))).collect();
            prop_assert_eq!(Value::parse(&out).unwrap(), Value::Array(expected));
        }
    }
}
