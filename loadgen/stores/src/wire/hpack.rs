//! Header compression (RFC 7541), as far as a client of unary calls needs it.
//!
//! Encoding: the headers of a method's calls hardly change, so each field is added to the server's dynamic table once.
//! After that, the headers of a request take eight bytes. Decoding: the client announces a table of size zero, so equal
//! blocks have equal meaning, and one that equals the last need not be decoded again.
//!
//! Malformed blocks are errors. The encoder never evicts entries: the few that it adds stay far below the smallest
//! table size, which is checked.

use super::huffman;
use super::{Method, Security};

/// The static table (RFC 7541, appendix A), whose first index is 1.
pub(super) const STATIC: [(&str, &str); 61] = [
    (":authority", ""),
    (":method", "GET"),
    (":method", "POST"),
    (":path", "/"),
    (":path", "/index.html"),
    (":scheme", "http"),
    (":scheme", "https"),
    (":status", "200"),
    (":status", "204"),
    (":status", "206"),
    (":status", "304"),
    (":status", "400"),
    (":status", "404"),
    (":status", "500"),
    ("accept-charset", ""),
    ("accept-encoding", "gzip, deflate"),
    ("accept-language", ""),
    ("accept-ranges", ""),
    ("accept", ""),
    ("access-control-allow-origin", ""),
    ("age", ""),
    ("allow", ""),
    ("authorization", ""),
    ("cache-control", ""),
    ("content-disposition", ""),
    ("content-encoding", ""),
    ("content-language", ""),
    ("content-length", ""),
    ("content-location", ""),
    ("content-range", ""),
    ("content-type", ""),
    ("cookie", ""),
    ("date", ""),
    ("etag", ""),
    ("expect", ""),
    ("expires", ""),
    ("from", ""),
    ("host", ""),
    ("if-match", ""),
    ("if-modified-since", ""),
    ("if-none-match", ""),
    ("if-range", ""),
    ("if-unmodified-since", ""),
    ("last-modified", ""),
    ("link", ""),
    ("location", ""),
    ("max-forwards", ""),
    ("proxy-authenticate", ""),
    ("proxy-authorization", ""),
    ("range", ""),
    ("referer", ""),
    ("refresh", ""),
    ("retry-after", ""),
    ("server", ""),
    ("set-cookie", ""),
    ("strict-transport-security", ""),
    ("transfer-encoding", ""),
    ("user-agent", ""),
    ("vary", ""),
    ("via", ""),
    ("www-authenticate", ""),
];

const METHOD_POST: u8 = 0x80 | 3;
const SCHEME_HTTP: u8 = 0x80 | 6;
const SCHEME_HTTPS: u8 = 0x80 | 7;
const TIMEOUT: &str = "grpc-timeout";
const USER_AGENT: &str = concat!("loadgen/", env!("CARGO_PKG_VERSION"));
/// Default size of the dynamic table.
const TABLE_SIZE_DEFAULT: usize = 4096;
/// Size of an entry beyond its name and value.
const ENTRY_OVERHEAD: usize = 32;

/// Consecutive calls with the same timeout after which it is added to the table.
const TIMEOUT_REPEATS_MIN: u32 = 4;
/// Most timeouts in the table. The remaining time of a retry differs from call to call, and would fill it.
const TIMEOUTS_MAX: usize = 8;

/// Encodes the headers of requests.
pub(super) struct Encoder {
    scheme: u8,
    authority: String,
    /// A field sent with every call.
    credential: Option<super::tokens::Field>,
    /// The server's dynamic table, oldest entry first.
    entries: Vec<(&'static str, String)>,
    entries_bytes: usize,
    /// Maximum size of the server's table.
    table_bytes: usize,
    /// The server reduced its table, so the next block must start with a size update to zero.
    announce_empty: bool,
    /// The last `grpc-timeout` that was not in the table, and the number of consecutive calls with it.
    unindexed_timeout: (String, u32),
    /// Blocks that stay the same until the table or the credential changes, by method and timeout.
    blocks: Vec<(Method, Option<String>, Vec<u8>)>,
}

impl Encoder {
    pub(super) fn new(authority: &str) -> Encoder {
        Encoder {
            scheme: SCHEME_HTTP,
            credential: None,
            authority: authority.to_owned(),
            entries: Vec::new(),
            entries_bytes: 0,
            table_bytes: TABLE_SIZE_DEFAULT,
            announce_empty: false,
            unindexed_timeout: (String::new(), 0),
            blocks: Vec::new(),
        }
    }

    /// Adds the scheme for TLS, or a token.
    pub(super) fn secured(self, security: &Security) -> Encoder {
        Encoder {
            scheme: match security.tls {
                Some(_) => SCHEME_HTTPS,
                None => SCHEME_HTTP,
            },
            credential: security.credential.clone(),
            ..self
        }
    }

    pub(super) fn use_credential(&mut self, field: Option<super::tokens::Field>) {
        self.credential = field;
        self.blocks.clear();
    }

    /// Handles the table size in the server's settings. A table smaller than the default is not used at all.
    pub(super) fn table_size(&mut self, bytes: usize) {
        if bytes < TABLE_SIZE_DEFAULT && self.table_bytes > 0 {
            self.table_bytes = 0;
            self.entries.clear();
            self.blocks.clear();
            self.announce_empty = true;
        }
    }

    /// Appends the headers of a request. Returns whether later blocks depend on this one.
    pub(super) fn request(&mut self, method: Method, timeout: Option<&str>, out: &mut Vec<u8>) -> bool {
        let mut blocks = self.blocks.iter();
        if let Some((.., block)) = blocks.find(|(m, t, _)| *m == method && t.as_deref() == timeout) {
            out.extend_from_slice(block);
            return false;
        }
        let start = out.len();
        let changes_table = self.encode(method, timeout, out);
        if changes_table {
            self.blocks.clear();
        } else if timeout.is_none_or(|timeout| self.timeouts().any(|known| known == timeout)) {
            self.blocks.push((method, timeout.map(str::to_owned), out[start..].to_vec()));
        }
        changes_table
    }

    fn encode(&mut self, method: Method, timeout: Option<&str>, out: &mut Vec<u8>) -> bool {
        let before = (self.entries.len(), self.announce_empty);
        if std::mem::take(&mut self.announce_empty) {
            out.push(0x20);
        }
        out.push(METHOD_POST);
        out.push(self.scheme);
        self.field(":path", method.path(), out);
        let authority = std::mem::take(&mut self.authority);
        self.field(":authority", &authority, out);
        self.authority = authority;
        self.field("content-type", "application/grpc", out);
        self.field("te", "trailers", out);
        self.field("user-agent", USER_AGENT, out);
        let credential = self.credential.take();
        let is_replaced = |name: &str| method.metadata.iter().any(|(own, _)| own == name);
        if let Some((name, value)) = credential.as_ref().filter(|(name, _)| !is_replaced(name)) {
            self.field(name, value.expose(), out);
        }
        self.credential = credential;
        for (name, value) in method.metadata {
            self.field(name, value, out);
        }
        if let Some(timeout) = timeout {
            self.timeout(timeout, out);
        }
        before != (self.entries.len(), false)
    }

    /// The timeouts in the table.
    fn timeouts(&self) -> impl Iterator<Item = &str> {
        let timeouts = self.entries.iter().filter(|(name, _)| *name == TIMEOUT);
        timeouts.map(|(_, value)| value.as_str())
    }

    /// Adds the first timeout to the table at once, and others after some repetitions, up to a limit.
    fn timeout(&mut self, value: &str, out: &mut Vec<u8>) {
        if self.timeouts().all(|known| known != value) {
            let kept = self.timeouts().count();
            let (last, times) = &mut self.unindexed_timeout;
            if last == value {
                *times += 1;
            } else {
                last.clear();
                last.push_str(value);
                *times = 1;
            }
            if kept > 0 && (*times < TIMEOUT_REPEATS_MIN || kept >= TIMEOUTS_MAX) {
                literal(0x00, TIMEOUT, value, out);
                return;
            }
        }
        self.field(TIMEOUT, value, out);
    }

    fn field(&mut self, name: &'static str, value: &str, out: &mut Vec<u8>) {
        let found = self.entries.iter().position(|(n, v)| *n == name && v == value);
        if let Some(position) = found {
            let index = STATIC.len() + self.entries.len() - position;
            integer(0x80, 7, index, out);
            return;
        }
        let size = name.len() + value.len() + ENTRY_OVERHEAD;
        let fits = self.entries_bytes + size <= self.table_bytes;
        literal(if fits { 0x40 } else { 0x00 }, name, value, out);
        if fits {
            self.entries_bytes += size;
            self.entries.push((name, value.to_owned()));
        }
    }
}

/// Appends a literal field; `kind` tells whether it is added to the table (0x40) or not (0x00).
fn literal(kind: u8, name: &str, value: &str, out: &mut Vec<u8>) {
    let prefix = if kind == 0x40 { 6 } else { 4 };
    match STATIC.iter().position(|(known, _)| *known == name) {
        Some(position) => integer(kind, prefix, position + 1, out),
        None => {
            out.push(kind);
            text(name, out);
        }
    }
    text(value, out);
}

fn text(text: &str, out: &mut Vec<u8>) {
    integer(0, 7, text.len(), out);
    out.extend_from_slice(text.as_bytes());
}

/// Appends an integer (RFC 7541, section 5.1).
fn integer(flags: u8, prefix: u8, mut value: usize, out: &mut Vec<u8>) {
    let most = (1_usize << prefix) - 1;
    if value < most {
        out.push(flags | value as u8);
        return;
    }
    out.push(flags | most as u8);
    value -= most;
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Decodes a header block and calls `field` for each field.
pub(super) fn decode(block: &[u8], mut field: impl FnMut(&[u8], &[u8])) -> Result<(), &'static str> {
    let mut reader = Reader { rest: block };
    let (mut name, mut value) = (Vec::new(), Vec::new());
    while let Some(first) = reader.rest.first().copied() {
        name.clear();
        value.clear();
        if first & 0x80 != 0 {
            let (known, of_it) = entry(reader.integer(7)?)?;
            field(known.as_bytes(), of_it.as_bytes());
            continue;
        }
        if first & 0xe0 == 0x20 {
            if reader.integer(5)? != 0 {
                return Err("a header block sets a larger table than allowed");
            }
            continue;
        }
        // Incremental indexing makes no difference, because nothing fits into a table of size zero.
        let index = reader.integer(if first & 0xc0 == 0x40 { 6 } else { 4 })?;
        if index == 0 {
            reader.text(&mut name)?;
        } else {
            name.extend_from_slice(entry(index)?.0.as_bytes());
        }
        reader.text(&mut value)?;
        field(&name, &value);
    }
    Ok(())
}

fn entry(index: usize) -> Result<(&'static str, &'static str), &'static str> {
    let position = index.checked_sub(1).ok_or("a header has index zero")?;
    let found = STATIC.get(position).copied();
    found.ok_or("a header refers to the dynamic table, which is empty")
}

struct Reader<'a> {
    rest: &'a [u8],
}

impl Reader<'_> {
    fn byte(&mut self) -> Result<u8, &'static str> {
        let (first, rest) = self.rest.split_first().ok_or("a header block is truncated")?;
        self.rest = rest;
        Ok(*first)
    }

    fn integer(&mut self, prefix: u8) -> Result<usize, &'static str> {
        let most = (1_usize << prefix) - 1;
        let mut value = usize::from(self.byte()?) & most;
        if value < most {
            return Ok(value);
        }
        for shift in (0..28).step_by(7) {
            let byte = self.byte()?;
            value += usize::from(byte & 0x7f) << shift;
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err("an integer in a header block is too large")
    }

    fn text(&mut self, out: &mut Vec<u8>) -> Result<(), &'static str> {
        let is_huffman_coded = self.rest.first().is_some_and(|first| first & 0x80 != 0);
        let length = self.integer(7)?;
        let (text, rest) = self.rest.split_at_checked(length).ok_or("a header block is truncated")?;
        self.rest = rest;
        if is_huffman_coded {
            huffman::decode(text, out).ok_or("a header has an invalid Huffman code")
        } else {
            out.extend_from_slice(text);
            Ok(())
        }
    }
}

#[cfg(test)]
mod tests {
    use hosts::security::Secret;
    use proptest::prelude::*;

    use super::*;

    fn bytes(hex: &str) -> Vec<u8> {
        let digits: String = hex.split_whitespace().collect();
        (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()).collect()
    }

    fn read(block: &[u8]) -> Result<Vec<(String, String)>, &'static str> {
        let mut fields = Vec::new();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        decode(block, |name, value| fields.push((text(name), text(value))))?;
        Ok(fields)
    }

    fn pairs(pairs: &[(&str, &str)]) -> Vec<(String, String)> {
        pairs.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect()
    }

    #[test]
    fn rfc_examples_without_dynamic_table_are_decoded() {
        // RFC 7541, appendix C.2.1 to C.2.4, C.3.1 and C.4.1.
        let custom = "400a 6375 7374 6f6d 2d6b 6579 0d63 7573 746f 6d2d 6865 6164 6572";
        assert_eq!(read(&bytes(custom)), Ok(pairs(&[("custom-key", "custom-header")])));
        let path = "040c 2f73 616d 706c 652f 7061 7468";
        assert_eq!(read(&bytes(path)), Ok(pairs(&[(":path", "/sample/path")])));
        let secret = "1008 7061 7373 776f 7264 0673 6563 7265 74";
        assert_eq!(read(&bytes(secret)), Ok(pairs(&[("password", "secret")])));
        assert_eq!(read(&[0x82]), Ok(pairs(&[(":method", "GET")])));
        let request = pairs(&[
            (":method", "GET"),
            (":scheme", "http"),
            (":path", "/"),
            (":authority", "www.example.com"),
        ]);
        let plain = "8286 8441 0f77 7777 2e65 7861 6d70 6c65 2e63 6f6d";
        assert_eq!(read(&bytes(plain)).as_ref(), Ok(&request));
        let coded = "8286 8441 8cf1 e3c2 e5f2 3a6b a0ab 90f4 ff";
        assert_eq!(read(&bytes(coded)), Ok(request));
    }

    #[test]
    fn integers_match_the_rfc() {
        // Appendix C.1.
        let mut out = Vec::new();
        integer(0, 5, 10, &mut out);
        integer(0, 5, 1337, &mut out);
        integer(0, 8, 42, &mut out);
        assert_eq!(out, [10, 31, 154, 10, 42]);
        let mut reader = Reader { rest: &out[1..4] };
        assert_eq!(reader.integer(5), Ok(1337));
    }

    #[test]
    fn references_to_the_empty_table_and_size_increases_are_errors() {
        assert!(read(&[0xbe]).is_err());
        assert!(read(&[0x80]).is_err());
        assert!(read(&[0x3f, 0xe1, 0x1f]).is_err());
        assert_eq!(read(&[0x20]), Ok(Vec::new()));
    }

    const PUT: Method = Method::new("/raft.KeyValueService/Put");
    const GET: Method = Method::new("/raft.KeyValueService/Get");

    #[test]
    fn repeated_headers_are_indexed() {
        let mut encoder = Encoder::new("127.0.0.1:1");
        let mut first = Vec::new();
        assert!(encoder.request(PUT, Some("2000000u"), &mut first));
        // Before any reference to the dynamic table, the block can be decoded with an empty one.
        let expected = pairs(&[
            (":method", "POST"),
            (":scheme", "http"),
            (":path", "/raft.KeyValueService/Put"),
            (":authority", "127.0.0.1:1"),
            ("content-type", "application/grpc"),
            ("te", "trailers"),
            ("user-agent", USER_AGENT),
            ("grpc-timeout", "2000000u"),
        ]);
        assert_eq!(read(&first), Ok(expected));
        let mut second = Vec::new();
        assert!(!encoder.request(PUT, Some("2000000u"), &mut second));
        assert_eq!(second, [0x83, 0x86, 0xc3, 0xc2, 0xc1, 0xc0, 0xbf, 0xbe]);
        let mut other = Vec::new();
        assert!(encoder.request(GET, Some("1u"), &mut other), "a new path");
        let mut again = Vec::new();
        assert!(!encoder.request(PUT, Some("2000000u"), &mut again));
        assert_eq!(again, [0x83, 0x86, 0xc4, 0xc3, 0xc2, 0xc1, 0xc0, 0xbf]);
    }

    #[test]
    fn repeated_timeouts_are_indexed() {
        let mut encoder = Encoder::new("a:1");
        let mut length = |timeout: &str| {
            let mut block = Vec::new();
            encoder.request(PUT, Some(timeout), &mut block);
            block.len()
        };
        // The first timeout is that of a status probe, which does not repeat.
        length("500000u");
        let in_full = length("2000000u");
        for _ in 2..TIMEOUT_REPEATS_MIN {
            assert_eq!(length("2000000u"), in_full);
        }
        length("2000000u");
        assert_eq!((length("2000000u"), length("500000u")), (8, 8));
        // Neither unique timeouts nor many repeated ones may fill the table.
        for rest in 0..100 {
            assert!(length(&format!("{rest}u")) > 8);
        }
        for limit in 100..200 {
            for _ in 0..2 * TIMEOUT_REPEATS_MIN {
                length(&format!("{limit}m"));
            }
        }
        assert_eq!(length("2000000u"), 8);
        let kept = encoder.entries.iter().filter(|(name, _)| *name == "grpc-timeout");
        assert_eq!(kept.count(), TIMEOUTS_MAX);
    }

    #[test]
    fn a_server_without_a_table_gets_literal_headers() {
        let mut encoder = Encoder::new("a:1");
        encoder.request(PUT, None, &mut Vec::new());
        encoder.table_size(0);
        let mut block = Vec::new();
        assert!(encoder.request(PUT, None, &mut block));
        assert_eq!(block[0], 0x20);
        let mut next = Vec::new();
        assert!(!encoder.request(PUT, None, &mut next));
        assert_eq!(read(&next).map(|fields| fields.len()), Ok(7));
        assert_eq!(block[1..], next);
    }

    proptest! {
        #![proptest_config(testkit::properties(256))]

        #[test]
        fn arbitrary_bytes_do_not_panic(block: Vec<u8>) {
            let _ = read(&block);
        }

        #[test]
        fn a_kept_block_is_what_would_be_encoded(steps in prop::collection::vec((0..60_usize, 0..6_usize, 1..40), 0..60)) {
            let (mut keeping, mut plain) = (Encoder::new("a:1"), Encoder::new("a:1"));
            for (step, choice, times) in steps {
                match step {
                    0 => [&mut keeping, &mut plain].into_iter().for_each(|encoder| encoder.table_size(0)),
                    1..5 => {
                        // The longer ones do not fit into the table.
                        let field = (choice > 0).then(|| ("token", Secret::new("t".repeat(choice * 1000))));
                        keeping.use_credential(field.clone());
                        plain.use_credential(field);
                    }
                    _ => for _ in 0..times {
                        let method = [PUT, GET][step % 2];
                        let timeout = (choice > 0).then(|| format!("{choice}S"));
                        let (mut kept, mut encoded) = (vec![0], vec![0]);
                        prop_assert_eq!(
                            keeping.request(method, timeout.as_deref(), &mut kept),
                            plain.encode(method, timeout.as_deref(), &mut encoded)
                        );
                        prop_assert_eq!(kept, encoded);
                    },
                }
            }
        }
    }
}
