//! The packets of MariaDB's protocol: <https://mariadb.com/kb/en/clientserver-protocol/>.

use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};

use crate::target::Malformed;
use crate::target::sql::{Login, Report};

/// The authentication plugins that MariaDB and MySQL have by default. The client begins with the first, and a server may ask for another
/// one.
pub(super) const NATIVE_PASSWORD: &str = "mysql_native_password";
pub(super) const CACHING_SHA2: &str = "caching_sha2_password";

/// Longest packet. A longer message takes several.
const BYTES_MAX: usize = 0xff_ffff;

/// The capability flags of the client: updated rows include those that hold the new value already; transactions; the protocol since version
/// 4.1 with its form of passwords; and authentication plugins.
const CAPABILITIES: u32 = 0x2 | 0x200 | 0x2000 | 0x8000 | 0x8_0000;
/// The capability flag for TLS.
const TLS: u32 = 0x800;
/// Number of the character set UTF-8 (`utf8mb4_general_ci`).
const UTF8: u8 = 45;

/// A packet of the server.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Packet<'a> {
    pub(super) sequence: u8,
    pub(super) body: &'a [u8],
}

impl<'a> Packet<'a> {
    /// Reads the packet at the beginning, with its length; `None` if it is incomplete.
    pub(super) fn read(bytes: &'a [u8]) -> Result<Option<(Packet<'a>, usize)>, Malformed> {
        let Some((&[a, b, c, sequence], rest)) = bytes.split_first_chunk() else {
            return Ok(None);
        };
        let length = u32::from_le_bytes([a, b, c, 0]) as usize;
        if length == 0 || length == BYTES_MAX {
            return Err(Malformed("the server sent an empty packet, or a value of more than 16 MiB".into()));
        }
        let packet = rest.get(..length).map(|body| Packet { sequence, body });
        Ok(packet.map(|packet| (packet, length + 4)))
    }

    /// The error in this packet, if it is one.
    pub(super) fn error(&self) -> Option<Report> {
        let (code, text) = self.body.strip_prefix(&[0xff])?.split_first_chunk()?;
        // A state such as `#42000` may follow the code.
        let text = match text {
            [b'#', _, _, _, _, _, text @ ..] => text,
            text => text,
        };
        let code = u16::from_le_bytes(*code).to_string();
        Some(Report::error(&code, String::from_utf8_lossy(text)))
    }

    /// The number of rows that a write has changed.
    pub(super) fn changed_rows(&self) -> Option<u64> {
        number(self.body.strip_prefix(&[0])?).map(|(rows, _)| rows)
    }

    /// Whether the columns or the rows end here.
    pub(super) fn is_end(&self) -> bool {
        self.body.len() < 9 && self.body[0] == 0xfe
    }

    /// The first column of a row; `None` for NULL.
    pub(super) fn first_column(&self) -> Result<Option<&'a [u8]>, Malformed> {
        if self.body[0] == 0xfb {
            return Ok(None);
        }
        let column = number(self.body).and_then(|(length, rest)| rest.get(..usize::try_from(length).ok()?));
        column.map(Some).ok_or_else(|| Malformed("a row is cut off".into()))
    }

    /// The salt for the password in the server's greeting.
    pub(super) fn greeting(&self) -> Option<Vec<u8>> {
        let (_version, rest) = until_zero(self.body.strip_prefix(&[10])?)?;
        let (_thread, rest) = rest.split_first_chunk::<4>()?;
        let (first, rest) = rest.split_first_chunk::<8>()?;
        // Skips the capability flags and the status of the server.
        let (second, _) = rest.get(19..)?.split_first_chunk::<12>()?;
        Some([&first[..], second].concat())
    }

    /// Whether the server offers TLS in its greeting.
    pub(super) fn offers_tls(&self) -> bool {
        let capabilities = until_zero(self.body).and_then(|(_version, rest)| {
            // Skips the thread ID, the first part of the salt, and a zero.
            rest.get(4 + 8 + 1..)?.first_chunk::<2>()
        });
        capabilities.is_some_and(|capabilities| u32::from(u16::from_le_bytes(*capabilities)) & TLS != 0)
    }

    /// The authentication plugin that the server wants instead, and the salt.
    pub(super) fn auth_switch(&self) -> Option<(String, &'a [u8])> {
        let (method, salt) = until_zero(self.body.strip_prefix(&[0xfe])?)?;
        Some((String::from_utf8_lossy(method).into_owned(), salt.strip_suffix(&[0]).unwrap_or(salt)))
    }
}

/// Reads a length-encoded integer.
fn number(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let (&first, rest) = bytes.split_first()?;
    let length = match first {
        ..=0xfa => return Some((first.into(), rest)),
        0xfc => 2,
        0xfd => 3,
        0xfe => 8,
        _ => return None,
    };
    let (digits, rest) = rest.split_at_checked(length)?;
    let number = digits.iter().rev();
    Some((number.fold(0, |number, digit| number << 8 | u64::from(*digit)), rest))
}

fn until_zero(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let end = bytes.iter().position(|byte| *byte == 0)?;
    Some((&bytes[..end], &bytes[end + 1..]))
}

/// Appends a message, which follows the packet `sequence - 1`.
pub(super) fn write(mut sequence: u8, body: &[u8], out: &mut Vec<u8>) {
    let mut rest = body;
    loop {
        let (now, later) = rest.split_at(rest.len().min(BYTES_MAX));
        out.extend_from_slice(&(now.len() as u32).to_le_bytes()[..3]);
        out.push(sequence);
        out.extend_from_slice(now);
        if now.len() < BYTES_MAX {
            return;
        }
        rest = later;
        sequence = sequence.wrapping_add(1);
    }
}

/// Appends a statement.
pub(super) fn query(sql: &str, out: &mut Vec<u8>) {
    write(0, &[&[3], sql.as_bytes()].concat(), out);
}

/// The beginning of a login, which is also the request for TLS.
pub(super) fn handshake_header(with_tls: bool) -> Vec<u8> {
    let capabilities = if with_tls { CAPABILITIES | TLS } else { CAPABILITIES };
    let mut body = capabilities.to_le_bytes().to_vec();
    body.extend_from_slice(&(BYTES_MAX as u32).to_le_bytes());
    body.push(UTF8);
    body.extend_from_slice(&[0; 23]);
    body
}

/// The answer to the greeting.
pub(super) fn log_in(login: &Login, salt: &[u8], with_tls: bool) -> Vec<u8> {
    let password = scramble(&login.password, salt);
    let mut body = handshake_header(with_tls);
    body.extend(login.user.bytes().take_while(|byte| *byte != 0));
    body.extend_from_slice(&[0, password.len() as u8]);
    body.extend_from_slice(&password);
    body.extend_from_slice(NATIVE_PASSWORD.as_bytes());
    body.push(0);
    body
}

/// The password in the form of [`NATIVE_PASSWORD`]: hashed with the salt.
pub(super) fn scramble(password: &str, salt: &[u8]) -> Vec<u8> {
    if password.is_empty() {
        return Vec::new();
    }
    let sha1 = |bytes: &[u8]| digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes);
    let once = sha1(password.as_bytes());
    let twice = sha1(once.as_ref());
    let salted = sha1(&[salt, twice.as_ref()].concat());
    let pairs = once.as_ref().iter().zip(salted.as_ref());
    pairs.map(|(once, salted)| once ^ salted).collect()
}

/// The password in the form of [`CACHING_SHA2`], which a server can check if the user has logged in since it was started.
pub(super) fn scramble_sha2(password: &str, salt: &[u8]) -> Vec<u8> {
    if password.is_empty() {
        return Vec::new();
    }
    let once = digest(&SHA256, password.as_bytes());
    let twice = digest(&SHA256, once.as_ref());
    let salted = digest(&SHA256, &[twice.as_ref(), salt].concat());
    let pairs = once.as_ref().iter().zip(salted.as_ref());
    pairs.map(|(once, salted)| once ^ salted).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn packet(body: &[u8]) -> Packet<'_> {
        Packet { sequence: 0, body }
    }

    #[test]
    fn the_greeting_of_a_server_is_read() {
        let greeting = b"\x0a5.5.5-10.11.19-MariaDB\0\x09\0\0\0IVU+r\"NA\0\xfe\xf7\x08\x02\0\xff\x81\x15\
            \0\0\0\0\0\0\x1d\0\0\0;D$'5tk<'O7f\0mysql_native_password\0";
        assert_eq!(packet(greeting).greeting().unwrap(), b"IVU+r\"NA;D$'5tk<'O7f");
        assert_eq!(packet(b"\x0a5.5").greeting(), None);
        let other = packet(b"\xfeed25519\0salt\0").auth_switch().unwrap();
        assert_eq!(other, ("ed25519".to_owned(), &b"salt"[..]));
    }

    #[test]
    fn a_login_hides_the_password() {
        assert_eq!(
            scramble("secret", b"IVU+r\"NA;D$'5tk<'O7f"),
            [189, 19, 103, 175, 38, 183, 49, 119, 65, 91, 106, 45, 160, 216, 251, 111, 246, 196, 1, 201]
        );
        assert!(scramble("", b"salt").is_empty());
    }

    #[test]
    fn results_are_decoded() {
        let error = packet(b"\xff\xbd\x04#40001Deadlock found").error().unwrap();
        assert_eq!(error.to_string(), "ERROR 1213: Deadlock found");
        let early = packet(b"\xff\x10\x04Too many connections").error().unwrap();
        assert_eq!(early.to_string(), "ERROR 1040: Too many connections");
        assert_eq!(packet(b"\0\xfc\x01\x01\0\x02\0\0\0").changed_rows(), Some(257));
        assert_eq!(packet(b"\x02hi").first_column(), Ok(Some(&b"hi"[..])));
        assert_eq!(packet(b"\xfb").first_column(), Ok(None));
        assert!(packet(b"\x03hi").first_column().is_err());
        assert!(packet(b"\xfe\0\0\x02\0").is_end());
    }

    #[test]
    fn a_long_message_takes_several_packets() {
        let mut out = Vec::new();
        write(0, &vec![7; BYTES_MAX], &mut out);
        assert_eq!(out.len(), BYTES_MAX + 8);
        assert_eq!(out[..4], [0xff, 0xff, 0xff, 0]);
        assert_eq!(out[BYTES_MAX + 4..], [0, 0, 0, 1]);
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn any_bytes_are_read_or_refused(first in prop::sample::select(&b"\x00\x03\x0a\xfb\xfc\xfd\xfe\xff"[..]), bytes in prop::collection::vec(any::<u8>(), 0..50)) {
            let body = [&[first], &bytes[..]].concat();
            let mut out = Vec::new();
            write(9, &body, &mut out);
            let (packet, length) = Packet::read(&out).unwrap().unwrap();
            prop_assert_eq!((packet.body, packet.sequence, length), (&body[..], 9, out.len()));
            prop_assert_eq!(Packet::read(&out[..length - 1]), Ok(None));
            let _ = (packet.error(), packet.changed_rows(), packet.is_end(), packet.first_column());
            let _ = (packet.greeting(), packet.auth_switch());
        }
    }
}
