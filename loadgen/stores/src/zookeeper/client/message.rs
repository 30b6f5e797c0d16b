//! The messages of ZooKeeper's protocol (`zookeeper.jute` in its source): big-endian fields after the length of the
//! message.

use crate::target::Malformed;

/// The parent of all keys, below the chroot.
pub(super) const PARENT: &str = "/whitewater";
/// The version that stands for any.
pub(super) const ANY_VERSION: i32 = -1;
/// The xid of the message with the password, which the answer repeats.
const AUTHENTICATION: i32 = -4;
/// Size of a znode's metadata, at the end of an answer.
const STAT_BYTES: usize = 68;
/// Longest message. A longer one is another protocol.
const MESSAGE_BYTES_MAX: usize = 128 << 20;

/// A request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Message<'a> {
    /// Lets the node catch up with its leader.
    Sync,
    /// Reads a znode.
    Get { path: &'a str },
    /// Replaces the data of a znode with this version.
    Set { path: &'a str, value: Option<&'a str>, version: i32 },
    /// Removes a znode of any version.
    Remove { path: &'a str },
    /// Creates a znode.
    Create { path: &'a str, value: Option<&'a str> },
}

impl Message<'_> {
    /// Appends the request with its xid.
    pub(super) fn write(&self, xid: i32, out: &mut Vec<u8>) {
        let operation: i32 = match self {
            Message::Sync => 9,
            Message::Get { .. } => 4,
            Message::Set { .. } => 5,
            Message::Remove { .. } => 2,
            // `create2`, whose answer contains the metadata.
            Message::Create { .. } => 15,
        };
        framed(out, |out| {
            put_int(xid, out);
            put_int(operation, out);
            match *self {
                Message::Sync => put_text(Some("/"), out),
                Message::Get { path } => {
                    put_text(Some(path), out);
                    // Without a watch.
                    out.push(0);
                }
                Message::Set { path, value, version } => {
                    put_text(Some(path), out);
                    put_text(value, out);
                    put_int(version, out);
                }
                Message::Remove { path } => {
                    put_text(Some(path), out);
                    put_int(ANY_VERSION, out);
                }
                Message::Create { path, value } => {
                    put_text(Some(path), out);
                    put_text(value, out);
                    // One entry in the access control list: everyone may do everything.
                    put_int(1, out);
                    put_int(31, out);
                    put_text(Some("world"), out);
                    put_text(Some("anyone"), out);
                    // A persistent znode.
                    put_int(0, out);
                }
            }
        });
    }
}

/// Appends the request for a session, the first message of a connection.
pub(super) fn write_connect(out: &mut Vec<u8>) {
    framed(out, |out| {
        put_int(0, out);
        // The last zxid that this client has seen.
        out.extend_from_slice(&[0; 8]);
        // The timeout in milliseconds. The server reduces it to the longest one that it allows.
        put_int(i32::MAX, out);
        // A new session, without a password.
        out.extend_from_slice(&[0; 8]);
        put_int(16, out);
        out.extend_from_slice(&[0; 16]);
        // The session is not read-only.
        out.push(0);
    });
}

/// Appends `user:password`.
pub(super) fn write_credential(credential: &str, out: &mut Vec<u8>) {
    framed(out, |out| {
        put_int(AUTHENTICATION, out);
        put_int(100, out);
        put_int(0, out);
        put_text(Some("digest"), out);
        put_text(Some(credential), out);
    });
}

/// The path of a key. A percent sign and two digits stand for every byte that may be invalid in the name of a znode.
pub(super) fn path(parent: &str, key: &str) -> String {
    let mut path = format!("{parent}/");
    if key.is_empty() {
        path.push('%');
    }
    for (at, byte) in key.bytes().enumerate() {
        match byte {
            // `.` and `..` are invalid, and `/` begins another znode.
            b'.' if at == 0 => path.push_str("%2E"),
            b'%' | b'/' => path.push_str(&format!("%{byte:02X}")),
            b'!'..=b'~' => path.push(char::from(byte)),
            _ => path.push_str(&format!("%{byte:02X}")),
        }
    }
    path
}

/// The message at the beginning, without its length prefix, and its length including the prefix; `None` if it is incomplete.
pub(super) fn frame(received: &[u8]) -> Result<Option<(&[u8], usize)>, Malformed> {
    let Some((length, rest)) = received.split_first_chunk() else {
        return Ok(None);
    };
    let length = usize::try_from(i32::from_be_bytes(*length)).ok();
    let length = length.filter(|length| *length <= MESSAGE_BYTES_MAX);
    let length =
        length.ok_or_else(|| Malformed("the server does not speak the protocol of ZooKeeper".into()))?;
    Ok(rest.get(..length).map(|message| (message, length + 4)))
}

/// The ID of the server that answers the request for a session: it is the first byte of the session ID.
pub(super) fn read_connected(message: &[u8]) -> Result<u8, Malformed> {
    let mut fields = Fields(message);
    let (_version, timeout) = (fields.int()?, fields.int()?);
    let [server, ..] = fields.take::<8>()?;
    match timeout {
        ..=0 => Err(Malformed("the server refuses to open a session".into())),
        _ => Ok(server),
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Answer<'a> {
    /// The number of the request.
    pub(super) xid: i32,
    /// The zxid of the last change that the node has processed.
    pub(super) zxid: u64,
    /// The error code: see `errors.rs`.
    pub(super) error: i32,
    body: &'a [u8],
}

/// Metadata of a znode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stat {
    /// The zxid of the znode's last change.
    pub(super) changed: u64,
    pub(super) version: i32,
}

impl<'a> Answer<'a> {
    pub(super) fn read(message: &'a [u8]) -> Result<Answer<'a>, Malformed> {
        let mut fields = Fields(message);
        Ok(Answer { xid: fields.int()?, zxid: fields.long()?, error: fields.int()?, body: fields.0 })
    }

    /// The data of the znode that was read.
    pub(super) fn value(&self) -> Result<Option<&'a [u8]>, Malformed> {
        let mut fields = Fields(self.body);
        match usize::try_from(fields.int()?) {
            Ok(length) => fields.0.get(..length).map(Some).ok_or_else(too_short),
            Err(_) => Ok(None),
        }
    }

    /// The metadata of the znode that was read or written.
    pub(super) fn stat(&self) -> Result<Stat, Malformed> {
        let at = self.body.len().checked_sub(STAT_BYTES).ok_or_else(too_short)?;
        let mut fields = Fields(&self.body[at..]);
        let _created = fields.long()?;
        let changed = fields.long()?;
        let _times = fields.take::<16>()?;
        let version = fields.int()?;
        Ok(Stat { changed, version })
    }
}

/// Reads fields from the beginning of a message.
struct Fields<'a>(&'a [u8]);

impl Fields<'_> {
    fn take<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (field, rest) = self.0.split_first_chunk().ok_or_else(too_short)?;
        self.0 = rest;
        Ok(*field)
    }

    fn int(&mut self) -> Result<i32, Malformed> {
        self.take().map(i32::from_be_bytes)
    }

    fn long(&mut self) -> Result<u64, Malformed> {
        self.take().map(u64::from_be_bytes)
    }
}

fn too_short() -> Malformed {
    Malformed("a message of the server is too short".into())
}

/// Appends a message and its length.
fn framed(out: &mut Vec<u8>, write: impl FnOnce(&mut Vec<u8>)) {
    let start = out.len();
    put_int(0, out);
    write(out);
    let length = (out.len() - start - 4) as u32;
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
}

fn put_int(number: i32, out: &mut Vec<u8>) {
    out.extend_from_slice(&number.to_be_bytes());
}

/// Appends a text. An absent one differs from an empty one.
fn put_text(text: Option<&str>, out: &mut Vec<u8>) {
    put_int(text.map_or(-1, |text| text.len() as i32), out);
    out.extend_from_slice(text.unwrap_or_default().as_bytes());
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// The key of a path.
    fn key(path: &str) -> String {
        let name = path.strip_prefix("/whitewater/").unwrap();
        let mut bytes = Vec::new();
        let mut rest = name.as_bytes();
        while let Some((first, after)) = rest.split_first() {
            rest = after;
            if *first != b'%' {
                bytes.push(*first);
            } else if let Some((digits, after)) = rest.split_first_chunk::<2>() {
                let digits = std::str::from_utf8(digits).unwrap();
                bytes.push(u8::from_str_radix(digits, 16).unwrap());
                rest = after;
            }
        }
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn requests_are_encoded_as_zookeeper_reads_them() {
        let mut out = Vec::new();
        let set = Message::Set { path: "/a", value: None, version: 2 };
        set.write(7, &mut out);
        let expected = [
            &[0, 0, 0, 22, 0, 0, 0, 7, 0, 0, 0, 5, 0, 0, 0, 2][..],
            b"/a",
            &[255, 255, 255, 255, 0, 0, 0, 2],
        ];
        assert_eq!(out, expected.concat());
    }

    #[test]
    fn another_protocol_is_recognised() {
        let refused = frame(b"HTTP/1.1 400 Bad Request\r\n").unwrap_err();
        assert!(refused.0.contains("protocol of ZooKeeper"), "{refused}");
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn every_key_has_a_valid_path_of_its_own(given in prop_oneof![".*", "[./%a]{0,4}"]) {
            let path = path(PARENT, &given);
            let name = path.strip_prefix("/whitewater/").unwrap();
            prop_assert!(!name.is_empty() && !name.starts_with('.'));
            prop_assert!(name.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'/'));
            prop_assert_eq!(key(&path), given);
        }

        #[test]
        fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(prop_oneof![Just(0), Just(255), any::<u8>()], 0..120)) {
            if let Ok(Some((message, length))) = frame(&bytes) {
                prop_assert!(length == message.len() + 4 && length <= bytes.len());
                prop_assert_eq!(frame(&bytes[..length - 1]), Ok(None));
            }
            let _ = read_connected(&bytes);
            if let Ok(answer) = Answer::read(&bytes) {
                let _ = (answer.value(), answer.stat());
            }
        }
    }
}
