//! The messages of PostgreSQL's protocol, version 3: <https://www.postgresql.org/docs/current/protocol-message-formats.html>.

use crate::target::Malformed;
use crate::target::sql::Report;

/// Longest message before the login is complete. A longer one is a different protocol.
const LOGIN_BYTES_MAX: usize = 30_000;

/// What the request for TLS has in place of a version of the protocol.
const TLS: u32 = 80_877_103;

/// A message from the server.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Message<'a> {
    /// A step of the login, with its data.
    Login(u32, &'a [u8]),
    /// A statement was prepared.
    Prepared,
    /// The first column of a row; `None` for NULL.
    Row(Option<&'a [u8]>),
    /// A statement is complete, such as `UPDATE 1`.
    Complete(&'a [u8]),
    /// A statement or the connection failed.
    Error(Report),
    /// A statement succeeded, but something is wrong.
    Warning(Report),
    /// The transaction has ended, and the server accepts the next statement.
    Ready,
    /// Nothing of interest.
    Other,
}

impl<'a> Message<'a> {
    /// Reads the message at the beginning, with its length; `None` if it is incomplete.
    pub(super) fn read(bytes: &'a [u8], logged_in: bool) -> Result<Option<(Message<'a>, usize)>, Malformed> {
        let Some((&[kind, a, b, c, d], rest)) = bytes.split_first_chunk() else {
            return Ok(None);
        };
        let length = u32::from_be_bytes([a, b, c, d]) as usize;
        if length < 4 || (!logged_in && length > LOGIN_BYTES_MAX) {
            return Err(Malformed(
                "the server does not speak the protocol of PostgreSQL".into(),
            ));
        }
        let Some(body) = rest.get(..length - 4) else {
            return Ok(None);
        };
        let message = Message::parse(kind, body);
        let message = message.ok_or_else(|| Malformed(format!("a message `{}` is cut off", kind as char)))?;
        Ok(Some((message, length + 1)))
    }

    fn parse(kind: u8, body: &'a [u8]) -> Option<Message<'a>> {
        Some(match kind {
            b'R' => {
                let (step, data) = body.split_first_chunk()?;
                Message::Login(u32::from_be_bytes(*step), data)
            }
            b'1' => Message::Prepared,
            b'D' => Message::Row(first_column(body)?),
            b'C' => Message::Complete(body.strip_suffix(&[0])?),
            b'E' => Message::Error(report(body)),
            b'N' => match report(body) {
                warning if warning.severity == "WARNING" => Message::Warning(warning),
                _ => Message::Other,
            },
            b'Z' => Message::Ready,
            _ => Message::Other,
        })
    }
}

fn first_column(row: &[u8]) -> Option<Option<&[u8]>> {
    let (_columns, rest) = row.split_first_chunk::<2>()?;
    let (length, rest) = rest.split_first_chunk()?;
    match u32::from_be_bytes(*length) {
        u32::MAX => Some(None),
        length => rest.get(..length as usize).map(Some),
    }
}

fn report(body: &[u8]) -> Report {
    let mut report = Report::default();
    for field in body.split(|byte| *byte == 0) {
        let Some((kind, text)) = field.split_first() else {
            continue;
        };
        let text = String::from_utf8_lossy(text);
        match kind {
            // The first may be translated, and the second replaces it.
            b'S' | b'V' => report.severity = text.into(),
            b'C' => report.code = text.into(),
            b'M' => report.text = text.into(),
            b'D' => report.text += &format!(" ({text})"),
            _ => {}
        }
    }
    report
}

/// Appends the request for TLS.
pub(super) fn ask_for_tls(out: &mut Vec<u8>) {
    with_length(out, |out| out.extend_from_slice(&TLS.to_be_bytes()));
}

/// Appends the first message of a connection, or the second one with TLS.
pub(super) fn start(parameters: &[(&str, &str)], out: &mut Vec<u8>) {
    with_length(out, |out| {
        out.extend_from_slice(&[0, 3, 0, 0]);
        for (name, value) in parameters {
            text(name, out);
            text(value, out);
        }
        out.push(0);
    });
}

/// Appends a message of the login.
pub(super) fn login(data: &[u8], out: &mut Vec<u8>) {
    message(b'p', out, |out| out.extend_from_slice(data));
}

/// Appends the beginning of a login with SCRAM.
pub(super) fn login_with(mechanism: &str, first: &str, out: &mut Vec<u8>) {
    message(b'p', out, |out| {
        text(mechanism, out);
        with_count(first.as_bytes(), out);
    });
}

/// Appends the preparation of a statement.
pub(super) fn prepare(name: &str, sql: &str, out: &mut Vec<u8>) {
    message(b'P', out, |out| {
        text(name, out);
        text(sql, out);
        out.extend_from_slice(&[0, 0]);
    });
}

/// Appends the execution of a prepared statement as one transaction. Parameters and results are in binary form.
pub(super) fn execute(name: &str, parameters: &[&[u8]], out: &mut Vec<u8>) {
    message(b'B', out, |out| {
        text("", out);
        text(name, out);
        out.extend_from_slice(&[0, 1, 0, 1]);
        out.extend_from_slice(&(parameters.len() as u16).to_be_bytes());
        for parameter in parameters {
            with_count(parameter, out);
        }
        out.extend_from_slice(&[0, 1, 0, 1]);
    });
    message(b'E', out, |out| out.extend_from_slice(&[0; 5]));
    message(b'S', out, |_| {});
}

fn message(kind: u8, out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    out.push(kind);
    with_length(out, write);
}

/// Appends a length, which includes itself, and what `write` appends.
fn with_length(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    out.extend_from_slice(&[0; 4]);
    write(out);
    let length = (out.len() - start) as u32;
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

fn with_count(bytes: &[u8], out: &mut Vec<u8>) {
    out.extend_from_slice(&(bytes.len() as u32).to_be_bytes());
    out.extend_from_slice(bytes);
}

/// A text ends with a zero, so it ends early if it contains one.
fn text(text: &str, out: &mut Vec<u8>) {
    out.extend(text.bytes().take_while(|byte| *byte != 0));
    out.push(0);
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn messages_are_read_once_they_are_complete() {
        let row = b"D\0\0\0\x0c\0\x01\0\0\0\x02hirest";
        assert_eq!(
            Message::read(row, true).unwrap(),
            Some((Message::Row(Some(b"hi")), 13))
        );
        assert_eq!(Message::read(&row[..12], true).unwrap(), None);
        let null = b"D\0\0\0\x0a\0\x01\xff\xff\xff\xff";
        assert_eq!(Message::read(null, true).unwrap(), Some((Message::Row(None), 11)));
        let error = b"E\0\0\0\x27SERREUR\0VERROR\0C25006\0Mno\0Dwhy\0Fx\0\0";
        let Some((Message::Error(report), _)) = Message::read(error, true).unwrap() else {
            panic!("it is an error");
        };
        assert_eq!(report.to_string(), "ERROR 25006: no (why)");
    }

    #[test]
    fn another_protocol_is_refused() {
        for bytes in [
            &b"-ERR unknown command"[..],
            b"HTTP/1.1 400 Bad Request",
            b"R\0\0\0\x03",
        ] {
            assert!(Message::read(bytes, false).is_err());
        }
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn any_bytes_are_read_or_refused(kind in prop::sample::select(&b"R1DCENZSK"[..]), length in 0..40u8, bytes in prop::collection::vec(prop_oneof![Just(0), any::<u8>()], 0..40)) {
            let bytes = [&[kind, 0, 0, 0, length][..], &bytes].concat();
            if let Ok(Some((_, read))) = Message::read(&bytes, true) {
                prop_assert_eq!(read, usize::from(length) + 1);
                prop_assert_eq!(Message::read(&bytes[..read - 1], true).unwrap(), None);
            }
        }
    }
}
