//! Messages of the client protocol of NATS: <https://docs.nats.io/reference/reference-protocols/nats-protocol>.

use std::str::FromStr;

/// A message from the server.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Message<'a> {
    /// What the server says about itself, as JSON.
    Info(&'a str),
    /// A request for a PONG.
    Ping,
    /// The answer to a PING.
    Pong,
    /// An error that belongs to no request.
    Error(&'a str),
    /// A message to a subject with a subscription.
    Delivery {
        subject: &'a str,
        /// Empty, or a line `NATS/1.0` with an optional status, followed by headers.
        headers: &'a [u8],
        payload: &'a [u8],
    },
}

impl<'a> Message<'a> {
    /// Reads the message at the beginning, with its length; `None` if it is incomplete.
    pub(super) fn read(bytes: &'a [u8]) -> Result<Option<(Message<'a>, usize)>, String> {
        let Some(end) = bytes.windows(2).position(|two| two == b"\r\n") else {
            return Ok(None);
        };
        let foreign = || "the server does not speak the protocol of NATS".to_owned();
        let line = std::str::from_utf8(&bytes[..end]).map_err(|_| foreign())?;
        let (kind, rest) = line.split_once(' ').unwrap_or((line, ""));
        let body = &bytes[end + 2..];
        let delivery = match kind {
            "INFO" => return Ok(Some((Message::Info(rest), end + 2))),
            "PING" => return Ok(Some((Message::Ping, end + 2))),
            "PONG" => return Ok(Some((Message::Pong, end + 2))),
            "-ERR" => return Ok(Some((Message::Error(rest), end + 2))),
            "MSG" => deliver(rest, false, body),
            "HMSG" => deliver(rest, true, body),
            _ => None,
        };
        let delivery = delivery.ok_or_else(foreign)?;
        Ok(delivery.map(|(message, length)| (message, end + 2 + length)))
    }
}

/// Reads the rest of a delivery, whose first line ends with one or two lengths. The outer `None` stands for an error, the
/// inner one for an incomplete message.
fn deliver<'a>(line: &'a str, has_headers: bool, body: &'a [u8]) -> Option<Option<(Message<'a>, usize)>> {
    let mut words = line.split(' ');
    let subject = words.next()?;
    let total: usize = number(words.next_back())?;
    let headers = if has_headers { number(words.next_back())? } else { 0 };
    if headers > total {
        return None;
    }
    let Some(end) = body.get(total..).and_then(|after| after.get(..2)) else {
        return Some(None);
    };
    let (headers, payload) = body[..total].split_at(headers);
    let message = Message::Delivery { subject, headers, payload };
    (end == b"\r\n").then_some(Some((message, total + 2)))
}

fn number<T: FromStr>(word: Option<&str>) -> Option<T> {
    word?.parse().ok()
}

/// Appends a message to `subject`, whose answer is wanted at `reply`. Each of the `headers` ends with a line break.
pub(super) fn publish(subject: &str, reply: &str, headers: &str, payload: &[u8], out: &mut Vec<u8>) {
    let first = if headers.is_empty() {
        format!("PUB {subject} {reply} {}\r\n", payload.len())
    } else {
        let headers = format!("NATS/1.0\r\n{headers}\r\n");
        let total = headers.len() + payload.len();
        format!("HPUB {subject} {reply} {} {total}\r\n{headers}", headers.len())
    };
    out.extend_from_slice(first.as_bytes());
    out.extend_from_slice(payload);
    out.extend_from_slice(b"\r\n");
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn deliveries_are_read_once_they_are_complete() {
        let plain = b"MSG a.1 1 2\r\nhi\r\nPING\r\n";
        let delivery = |headers, payload| Message::Delivery { subject: "a.1", headers, payload };
        assert_eq!(Message::read(plain), Ok(Some((delivery(b"", b"hi"), 17))));
        assert_eq!(Message::read(&plain[17..]), Ok(Some((Message::Ping, 6))));
        for length in 0..17 {
            assert_eq!(Message::read(&plain[..length]), Ok(None), "{length} bytes");
        }
        let with_headers = Message::read(b"HMSG a.1 1 12 13\r\nNATS/1.0\r\n\r\nx\r\n");
        assert_eq!(with_headers, Ok(Some((delivery(b"NATS/1.0\r\n\r\n", b"x"), 33))));
    }

    #[test]
    fn other_protocols_are_refused() {
        for foreign in [
            "HTTP/1.1 400 Bad Request\r\n",
            "MSG a 1 -2\r\n",
            "MSG a 1 2\r\nlong\r\n",
            "HMSG a 1 3 2\r\nhi\r\n",
        ] {
            let refused = Message::read(foreign.as_bytes()).unwrap_err();
            assert!(refused.contains("protocol of NATS"), "{foreign:?}: {refused}");
        }
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn any_bytes_are_read_or_refused(
            kind in prop_oneof![Just("MSG "), Just("HMSG "), Just("INFO "), Just("")],
            bytes in prop::collection::vec(prop_oneof![Just(b'\r'), Just(b'\n'), Just(b' '), b'0'..=b'9', any::<u8>()], 0..40),
        ) {
            let bytes = [kind.as_bytes(), &bytes].concat();
            if let Ok(Some((_, length))) = Message::read(&bytes) {
                prop_assert!(length <= bytes.len());
                prop_assert_eq!(Message::read(&bytes[..length - 1]), Ok(None));
            }
        }
    }
}
