//! HTTP/2 frames (RFC 9113, sections 4 and 6): their headers, and those that a client writes.

/// Length of a frame header.
pub(super) const HEADER_BYTES: usize = 9;
/// The client connection preface (RFC 9113, section 3.4).
pub(super) const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Longest payload accepted, and also sent unless the server allows more.
pub(super) const PAYLOAD_MAX: usize = 16_384;

/// Frame types.
pub(super) mod kind {
    pub(in super::super) const DATA: u8 = 0;
    pub(in super::super) const HEADERS: u8 = 1;
    pub(in super::super) const RST_STREAM: u8 = 3;
    pub(in super::super) const SETTINGS: u8 = 4;
    pub(in super::super) const PUSH_PROMISE: u8 = 5;
    pub(in super::super) const PING: u8 = 6;
    pub(in super::super) const GOAWAY: u8 = 7;
    pub(in super::super) const WINDOW_UPDATE: u8 = 8;
    pub(in super::super) const CONTINUATION: u8 = 9;
    /// An undefined type, which servers must ignore (RFC 9113, section 5.5).
    pub(in super::super) const IGNORED: u8 = 0xe7;
}

/// Frame flags.
pub(super) mod flag {
    pub(in super::super) const END_STREAM: u8 = 0x1;
    pub(in super::super) const ACK: u8 = 0x1;
    pub(in super::super) const END_HEADERS: u8 = 0x4;
    pub(in super::super) const PADDED: u8 = 0x8;
    pub(in super::super) const PRIORITY: u8 = 0x20;
}

/// Identifiers of settings.
pub(super) mod setting {
    pub(in super::super) const HEADER_TABLE_SIZE: u16 = 1;
    pub(in super::super) const ENABLE_PUSH: u16 = 2;
    pub(in super::super) const MAX_CONCURRENT_STREAMS: u16 = 3;
    pub(in super::super) const INITIAL_WINDOW_SIZE: u16 = 4;
    pub(in super::super) const MAX_FRAME_SIZE: u16 = 5;
}

/// Error codes.
pub(super) mod code {
    pub(in super::super) const REFUSED_STREAM: u32 = 7;
    pub(in super::super) const CANCEL: u32 = 8;
}

/// A frame header.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) length: usize,
    pub(super) kind: u8,
    pub(super) flags: u8,
    pub(super) stream: u32,
}

impl Head {
    /// Parses a header, if there are enough bytes.
    pub(super) fn parse(bytes: &[u8]) -> Option<Head> {
        let [a, b, c, kind, flags, s1, s2, s3, s4] = *bytes.first_chunk()?;
        Some(Head {
            length: u32::from_be_bytes([0, a, b, c]) as usize,
            kind,
            flags,
            stream: u32::from_be_bytes([s1, s2, s3, s4]) & 0x7fff_ffff,
        })
    }

    fn write(self, out: &mut Vec<u8>) {
        let [_, a, b, c] = (self.length as u32).to_be_bytes();
        let [s1, s2, s3, s4] = self.stream.to_be_bytes();
        out.extend_from_slice(&[a, b, c, self.kind, self.flags, s1, s2, s3, s4]);
    }

    pub(super) fn has(self, flag: u8) -> bool {
        self.flags & flag != 0
    }
}

/// Appends a frame.
pub(super) fn write(kind: u8, flags: u8, stream: u32, payload: &[u8], out: &mut Vec<u8>) {
    let length = payload.len();
    Head { length, kind, flags, stream }.write(out);
    out.extend_from_slice(payload);
}

/// Appends a SETTINGS frame.
pub(super) fn settings(settings: &[(u16, u32)], out: &mut Vec<u8>) {
    let fields =
        settings.iter().flat_map(|(id, value)| [&id.to_be_bytes()[..], &value.to_be_bytes()].concat());
    write(kind::SETTINGS, 0, 0, &fields.collect::<Vec<u8>>(), out);
}

/// The payload without padding and priority; `None` if it is too short for them.
pub(super) fn unpadded(head: Head, payload: &[u8]) -> Option<&[u8]> {
    let mut rest = payload;
    let mut padding = 0;
    if head.has(flag::PADDED) {
        let (first, after) = rest.split_first()?;
        (padding, rest) = (usize::from(*first), after);
    }
    if head.kind == kind::HEADERS && head.has(flag::PRIORITY) {
        rest = rest.get(5..)?;
    }
    rest.get(..rest.len().checked_sub(padding)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heads_round_trip() {
        let head = Head { length: 0x12_3456, kind: kind::DATA, flags: flag::END_STREAM, stream: 0x7fff_fffe };
        let mut out = Vec::new();
        head.write(&mut out);
        assert_eq!(Head::parse(&out), Some(head));
        assert_eq!(Head::parse(&out[..8]), None);
    }

    #[test]
    fn padding_and_priority_are_removed_or_refused() {
        let head = |flags| Head { length: 0, kind: kind::HEADERS, flags, stream: 1 };
        assert_eq!(unpadded(head(0), b"abc"), Some(&b"abc"[..]));
        assert_eq!(unpadded(head(flag::PADDED), b"\x02abcde"), Some(&b"abc"[..]));
        assert_eq!(unpadded(head(flag::PADDED), b"\x06abcde"), None);
        assert_eq!(unpadded(head(flag::PADDED | flag::PRIORITY), b"\x01pppppab"), Some(&b"a"[..]));
        assert_eq!(unpadded(head(flag::PRIORITY), b"abc"), None);
        assert_eq!(unpadded(head(flag::PADDED), b""), None);
    }
}
