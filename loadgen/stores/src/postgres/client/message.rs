//! Reads and writes the messages of PostgreSQL's protocol with `postgres-protocol`:
//! <https://www.postgresql.org/docs/current/protocol-message-formats.html>.
//!
//! That crate works only on a `BytesMut`, so every message passes through `buffer`, which a connection reuses.

use std::io;

use bytes::BytesMut;
use fallible_iterator::FallibleIterator;
use postgres_protocol::IsNull;
use postgres_protocol::message::backend::{DataRowBody, ErrorFields, Header, Message};
use postgres_protocol::message::frontend;

use crate::target::Malformed;
use crate::target::sql::Report;

/// Longest message before the login is complete. A longer one is a different protocol.
const LOGIN_BYTES_MAX: usize = 30_000;
/// The format of parameters and results.
const BINARY: i16 = 1;

/// Reads the message at the beginning, with its length; `None` if it is incomplete.
pub(super) fn read(
    bytes: &[u8],
    logged_in: bool,
    buffer: &mut BytesMut,
) -> Result<Option<(Message, usize)>, Malformed> {
    let foreign = || Malformed("the server does not speak the protocol of PostgreSQL".into());
    let Some(header) = Header::parse(bytes).map_err(|_| foreign())? else {
        return Ok(None);
    };
    // The length in the header leaves out the tag.
    let length = header.len() as usize + 1;
    if !logged_in && length > LOGIN_BYTES_MAX {
        return Err(foreign());
    }
    let Some(message) = bytes.get(..length) else {
        return Ok(None);
    };
    let invalid = |error| Malformed(format!("a message `{}` is invalid: {error}", char::from(header.tag())));
    buffer.extend_from_slice(message);
    // This takes the message out of the buffer, also if it is invalid.
    let message = Message::parse(buffer).map_err(invalid)?;
    Ok(message.map(|message| (message, length)))
}

/// The first column of a row; `None` for NULL.
pub(super) fn first_column(row: &DataRowBody) -> Result<Option<Vec<u8>>, Malformed> {
    let range = row.ranges().next().ok().flatten();
    let range = range.ok_or_else(|| Malformed("a row is cut off".into()))?;
    Ok(range.map(|range| row.buffer()[range].to_vec()))
}

/// An `ErrorResponse` or a `NoticeResponse`.
pub(super) fn report(mut fields: ErrorFields<'_>) -> Report {
    let mut report = Report::default();
    while let Ok(Some(field)) = fields.next() {
        let text = String::from_utf8_lossy(field.value_bytes());
        match field.type_() {
            // The field `S` may be localised, and `V` replaces it.
            b'S' | b'V' => report.severity = text.into(),
            b'C' => report.code = text.into(),
            b'M' => report.text = text.into(),
            b'D' => report.text += &format!(" ({text})"),
            _ => {}
        }
    }
    report
}

/// Appends the messages that `write` encodes.
pub(super) fn append(
    buffer: &mut BytesMut,
    out: &mut Vec<u8>,
    write: impl FnOnce(&mut BytesMut) -> io::Result<()>,
) {
    write(buffer).expect("texts have no zero byte, and messages less than 2 GiB");
    out.extend_from_slice(buffer);
    buffer.clear();
}

/// Appends an `SSLRequest`.
pub(super) fn ssl_request(buffer: &mut BytesMut, out: &mut Vec<u8>) {
    append(buffer, out, |buffer| {
        frontend::ssl_request(buffer);
        Ok(())
    });
}

/// Appends a `StartupMessage`. Strings are NUL-terminated, so a value ends early if it contains a NUL.
pub(super) fn startup(parameters: &[(&str, &str)], buffer: &mut BytesMut, out: &mut Vec<u8>) {
    let parameters =
        parameters.iter().map(|(name, value)| (*name, value.split('\0').next().unwrap_or_default()));
    append(buffer, out, |buffer| frontend::startup_message(parameters, buffer));
}

/// Appends a `Parse`, which prepares a statement.
pub(super) fn parse(name: &str, sql: &str, buffer: &mut BytesMut, out: &mut Vec<u8>) {
    append(buffer, out, |buffer| frontend::parse(name, sql, [], buffer));
}

/// Appends the messages that run a prepared statement, and the `Sync` that ends its transaction.
pub(super) fn execute(name: &str, parameters: &[&[u8]], buffer: &mut BytesMut, out: &mut Vec<u8>) {
    execute_first(name, parameters, buffer, out);
    append(buffer, out, |buffer| {
        frontend::sync(buffer);
        Ok(())
    });
}

/// Appends `Bind` and `Execute`, which run a prepared statement in the same transaction as the next one.
pub(super) fn execute_first(name: &str, parameters: &[&[u8]], buffer: &mut BytesMut, out: &mut Vec<u8>) {
    let write = |parameter: &&[u8], buffer: &mut BytesMut| {
        buffer.extend_from_slice(parameter);
        Ok(IsNull::No)
    };
    append(buffer, out, |buffer| {
        let bound = frontend::bind("", name, [BINARY], parameters, write, [BINARY], buffer);
        bound.map_err(|_| io::ErrorKind::InvalidInput)?;
        frontend::execute("", 0, buffer)
    });
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn read(bytes: &[u8], logged_in: bool) -> Result<Option<(Message, usize)>, Malformed> {
        super::read(bytes, logged_in, &mut BytesMut::new())
    }

    #[test]
    fn one_allocation_serves_all_messages() {
        let mut buffer = BytesMut::with_capacity(256);
        let allocation = buffer.as_ptr().addr()..=buffer.as_ptr().addr() + buffer.capacity();
        let mut expected = Vec::new();
        execute("get", &[b"key"], &mut BytesMut::new(), &mut expected);
        for _ in 0..100 {
            let mut out = Vec::new();
            execute("get", &[b"key"], &mut buffer, &mut out);
            assert_eq!(out, expected);
            let row = b"D\0\0\0\x0c\0\x01\0\0\0\x02hi";
            assert!(super::read(row, true, &mut buffer).unwrap().is_some());
            assert!(buffer.is_empty() && allocation.contains(&buffer.as_ptr().addr()));
        }
    }

    #[test]
    fn messages_are_read_once_they_are_complete() {
        let column = |bytes: &[u8]| match read(bytes, true).unwrap()? {
            (Message::DataRow(row), length) => Some((first_column(&row).unwrap(), length)),
            _ => panic!("it is a row"),
        };
        let row = b"D\0\0\0\x0c\0\x01\0\0\0\x02hirest";
        assert_eq!(column(row), Some((Some(b"hi".to_vec()), 13)));
        assert_eq!(column(&row[..12]), None);
        assert_eq!(column(b"D\0\0\0\x0a\0\x01\xff\xff\xff\xff"), Some((None, 11)));
        let error = b"E\0\0\0\x27SERREUR\0VERROR\0C25006\0Mno\0Dwhy\0Fx\0\0";
        let Some((Message::ErrorResponse(error), _)) = read(error, true).unwrap() else {
            panic!("it is an error");
        };
        assert_eq!(report(error.fields()).to_string(), "ERROR 25006: no (why)");
    }

    #[test]
    fn another_protocol_is_refused() {
        for bytes in [&b"-ERR unknown command"[..], b"HTTP/1.1 400 Bad Request", b"R\0\0\0\x03"] {
            assert!(read(bytes, false).is_err());
        }
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn any_bytes_are_read_or_refused(kind in prop::sample::select(&b"R1DCENZSK"[..]), length in 0..40u8, bytes in prop::collection::vec(prop_oneof![Just(0), any::<u8>()], 0..40)) {
            let bytes = [&[kind, 0, 0, 0, length][..], &bytes].concat();
            if let Ok(Some((_, taken))) = read(&bytes, true) {
                prop_assert_eq!(taken, usize::from(length) + 1);
                prop_assert!(read(&bytes[..taken - 1], true).unwrap().is_none());
            }
        }
    }
}
