//! The file format of snapshots.
//!
//! ```text
//! magic [8]
//! chunks:  len u32   number u32   kind u32   header_crc u32 (over the twelve bytes before)   payload_crc u32   payload
//! kinds:   1 SnapshotHead (the first)   2 SnapshotChunk   3 end: id u64, total length of the file u64 (the last)
//! ```
//!
//! The last character of the magic before the newline is the format version. A file with another version, or with an
//! intact chunk of an unknown kind, was written by another release. There is one exception: if the file is a valid
//! snapshot of this format except for the version character, that character is damaged.
//!
//! Integers are little endian and checksums are CRC-32C. The `id` is a checksum over everything before the last chunk;
//! two different snapshots have the same one with a probability of 2^-32. Equal states give equal bytes. A length is
//! trusted only if its checksum is correct and it is within bounds, so reading a hostile file never needs more memory
//! than one chunk.

use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use prost::encoding::encoded_len_varint;
use proto::storage::{
    self, SnapshotChunk, SnapshotHead, SnapshotKey, SnapshotReply, SnapshotSession, snapshot_reply,
};

use crate::kv::{Frozen, Reply, Session, Store, Versioned};
use crate::raft::{Configuration, Index, Position, SnapshotMeta};

const MAGIC: [u8; 8] = *b"WWSNAP1\n";
const FORMAT_AT: usize = 6;
const CHUNK_HEADER_BYTES: usize = 20;
const HEAD: u32 = 1;
const CHUNK: u32 = 2;
const END: u32 = 3;

/// Field number and wire type of [`SnapshotChunk::keys`], and of the fields of a [`SnapshotKey`].
const KEYS_TAG: u8 = 1 << 3 | 2;
const KEY_TAG: u8 = 1 << 3 | 2;
const VALUE_TAG: u8 = 2 << 3 | 2;
const INDEX_TAG: u8 = 3 << 3;

/// A chunk ends once it reaches this size.
const CHUNK_BYTES: usize = 256 << 10;
/// The largest valid chunk. It has room for a value of the largest size, or a session with all its replies
/// ([`crate::kv::REPLY_BYTES_MAX`] and one more).
const CHUNK_BYTES_MAX: usize = 64 << 20;

/// Why a snapshot is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what} at byte {at}")]
pub struct BadSnapshot {
    /// What is wrong.
    pub what: &'static str,
    /// The offset in the file.
    pub at: u64,
}

/// A running checksum of a snapshot's bytes. It has 64 bits but only the strength of 32: it is two CRCs over the same
/// bytes with different initial values. That is enough to tell whether bytes belong to the announced snapshot or to
/// another one, because every chunk has a checksum and the state has a digest.
#[derive(Debug, Clone, Copy)]
pub(super) struct Id(u32, u32);

impl Id {
    pub(super) const EMPTY: Id = Id(0, 0x57a7_e5a7);

    pub(super) fn and(self, bytes: &[u8]) -> Id {
        Id(crc32c::crc32c_append(self.0, bytes), crc32c::crc32c_append(self.1, bytes))
    }

    pub(super) fn number(self) -> u64 {
        u64::from(self.0) << 32 | u64::from(self.1)
    }
}

/// Writes the state in order, one piece at a time. Returns the id and the number of bytes.
pub(crate) fn encode<E>(
    state: &Frozen,
    meta: &SnapshotMeta,
    mut write: impl FnMut(&[u8]) -> Result<(), E>,
) -> Result<(u64, u64), E> {
    let (mut id, mut total, mut number) = (Id::EMPTY, 0, 0);
    // The payload of a chunk follows the room for its header, so that it is not copied.
    let mut put = |kind: Option<u32>, piece: &mut Vec<u8>| {
        if let Some(kind) = kind {
            let (room, payload) = piece.split_at_mut(CHUNK_HEADER_BYTES);
            room.copy_from_slice(&header(kind, number, payload));
            number += 1;
        }
        total += piece.len() as u64;
        id = id.and(piece);
        write(piece)?;
        piece.truncate(CHUNK_HEADER_BYTES);
        Ok((id, total, number))
    };
    put(None, &mut MAGIC.to_vec())?;
    let mut chunk = vec![0; CHUNK_HEADER_BYTES];
    chunk.extend(head(state, meta).encode_to_vec());
    put(Some(HEAD), &mut chunk)?;
    let mut bytes = 0;
    for (key, version) in state.keys.iter() {
        bytes += key.len() + version.value.as_ref().map_or(0, Bytes::len) + 16;
        append_key(&mut chunk, key, version);
        if bytes >= CHUNK_BYTES {
            put(Some(CHUNK), &mut chunk)?;
            bytes = 0;
        }
    }
    for (session_id, session) in &state.sessions {
        // Protobuf merges concatenated messages into one.
        let (keys, sessions) = (Vec::new(), vec![session_to_wire(*session_id, session)]);
        chunk.extend(SnapshotChunk { keys, sessions }.encode_to_vec());
        if chunk.len() - CHUNK_HEADER_BYTES >= CHUNK_BYTES {
            put(Some(CHUNK), &mut chunk)?;
        }
    }
    let (id, total, number) = put(Some(CHUNK), &mut chunk)?;
    let total_with_end = total + CHUNK_HEADER_BYTES as u64 + 16;
    let mut end = id.number().to_le_bytes().to_vec();
    end.extend_from_slice(&total_with_end.to_le_bytes());
    write(&[header(END, number, &end).as_slice(), &end].concat())?;
    Ok((id.number(), total_with_end))
}

fn header(kind: u32, number: u32, payload: &[u8]) -> [u8; CHUNK_HEADER_BYTES] {
    let len = u32::try_from(payload.len()).expect("a chunk is far below 4 GiB");
    let mut header = [0; CHUNK_HEADER_BYTES];
    for (at, value) in [(0, len), (4, number), (8, kind)] {
        header[at..at + 4].copy_from_slice(&value.to_le_bytes());
    }
    let crc = crc32c::crc32c(&header[..12]);
    header[12..16].copy_from_slice(&crc.to_le_bytes());
    header[16..].copy_from_slice(&crc32c::crc32c(payload).to_le_bytes());
    header
}

fn head(state: &Frozen, meta: &SnapshotMeta) -> SnapshotHead {
    let configuration = meta.configuration.as_ref().map(|known| known.encode());
    SnapshotHead {
        last_term: meta.last.term,
        last_index: meta.last.index,
        configuration: configuration
            .map(|bytes| storage::Configuration::decode(bytes).expect("it was just encoded")),
        state_digest: state.digest,
        keys: state.keys.len() as u64,
        sessions: state.sessions.len() as u64,
        cluster_id: state.cluster_id,
    }
}

/// Appends the encoding of a [`SnapshotChunk`] with one key. Building that message first would copy the key, and take three times as long.
fn append_key(chunk: &mut Vec<u8>, key: &str, version: &Versioned) {
    let key = (!key.is_empty()).then_some(key.as_bytes());
    let fields = [(KEY_TAG, key), (VALUE_TAG, version.value.as_deref())];
    let index = (version.index != 0).then_some(version.index);
    let field_bytes = |field: &[u8]| 1 + encoded_len_varint(field.len() as u64) + field.len();
    let len = fields.iter().filter_map(|(_, field)| field.map(field_bytes)).sum::<usize>()
        + index.map_or(0, |index| 1 + encoded_len_varint(index));
    append_number(chunk, KEYS_TAG, len as u64);
    for (tag, field) in fields {
        if let Some(field) = field {
            append_number(chunk, tag, field.len() as u64);
            chunk.extend_from_slice(field);
        }
    }
    if let Some(index) = index {
        append_number(chunk, INDEX_TAG, index);
    }
}

/// Appends a tag and a varint.
fn append_number(chunk: &mut Vec<u8>, tag: u8, mut number: u64) {
    chunk.push(tag);
    while number >= 0x80 {
        chunk.push(number as u8 | 0x80);
        number >>= 7;
    }
    chunk.push(number as u8);
}

fn key_to_wire(key: &str, version: &Versioned) -> SnapshotKey {
    SnapshotKey { key: key.to_owned(), value: version.value.clone(), index: version.index }
}

fn session_to_wire(session_id: u64, session: &Session) -> SnapshotSession {
    use snapshot_reply::Kind;
    let reply = |(sequence, (index, reply)): (&u64, &(Index, Reply))| SnapshotReply {
        sequence: *sequence,
        index: *index,
        kind: match reply {
            Reply::Put => Some(Kind::Put(true)),
            Reply::Delete { existed } => Some(Kind::Delete(*existed)),
            Reply::Swapped => Some(Kind::Swapped(true)),
            Reply::NotSwapped(version) => Some(Kind::NotSwapped(key_to_wire("", version))),
            other => panic!("{other:?} is not a reply that sessions store"),
        },
    };
    SnapshotSession {
        session_id,
        used_at: session.used_at,
        acknowledged: session.acknowledged,
        replies: session.replies.iter().map(reply).collect(),
    }
}

/// A snapshot that was read.
#[derive(Debug)]
pub struct Loaded {
    /// The snapshot's last entry and configuration.
    pub meta: SnapshotMeta,
    /// The state in the snapshot.
    pub store: Store,
    /// Checksum that identifies the snapshot's bytes.
    pub id: u64,
    /// The length of the snapshot.
    pub bytes: u64,
}

/// Reads and verifies a snapshot of `total` bytes. `read` returns the given number of bytes at an offset; it is never
/// called beyond `total`.
pub(super) fn decode<E: From<BadSnapshot>>(
    total: u64,
    mut read: impl FnMut(u64, usize) -> Result<Vec<u8>, E>,
) -> Result<Loaded, E> {
    let mut reader = Reader::of(total);
    reader.begin(&mut read)?;
    let head = reader.chunk(&mut read)?;
    let head = match head {
        (HEAD, payload) => SnapshotHead::decode(payload.as_slice()).ok(),
        _ => None,
    };
    let head = head.ok_or(invalid("the first chunk is not the head", 8))?;
    let (mut keys, mut sessions) = (Vec::new(), Vec::new());
    loop {
        let (at, id) = (reader.at, reader.id);
        let (kind, payload) = reader.chunk(&mut read)?;
        match kind {
            CHUNK => {
                let chunk = SnapshotChunk::decode(payload.as_slice())
                    .map_err(|_| invalid("a chunk cannot be decoded", at))?;
                keys.extend(
                    chunk
                        .keys
                        .into_iter()
                        .map(|key| (key.key, Versioned { value: key.value, index: key.index })),
                );
                for session in chunk.sessions {
                    sessions
                        .push(session_from_wire(session).ok_or(invalid("a session cannot be decoded", at))?);
                }
            }
            END => {
                reader.end(at, id, &payload)?;
                return assemble(head, keys, sessions, id.number(), total).map_err(E::from);
            }
            _ => return Err(invalid("a chunk of unknown kind", at).into()),
        }
    }
}

/// For a file that [`decode`] has rejected: the feature that shows another release wrote it, or `None` if it is
/// damaged.
pub(super) fn unknown_feature<E: From<BadSnapshot>>(
    total: u64,
    mut read: impl FnMut(u64, usize) -> Result<Vec<u8>, E>,
) -> Option<String> {
    let mut reader = Reader::of(total);
    let magic = reader.take(MAGIC.len(), &mut read).ok()?;
    if magic == MAGIC {
        return loop {
            let (kind, _) = reader.chunk(&mut read).ok()?;
            if !(HEAD..=END).contains(&kind) {
                break Some(format!("a chunk of kind {kind}"));
            }
        };
    }
    let format = char::from(magic[FORMAT_AT]);
    let mut with_our_format = magic;
    with_our_format[FORMAT_AT] = MAGIC[FORMAT_AT];
    if with_our_format != MAGIC || !format.is_ascii_digit() {
        return None;
    }
    reader.id = Id::EMPTY.and(&MAGIC);
    match Verifier(reader).verify_until(total, read) {
        Ok(()) => None,
        Err(_) => Some(format!("snapshot format {format}")),
    }
}

fn invalid(what: &'static str, at: u64) -> BadSnapshot {
    BadSnapshot { what, at }
}

fn assemble(
    head: SnapshotHead,
    keys: Vec<(String, Versioned)>,
    sessions: Vec<(u64, Session)>,
    id: u64,
    bytes: u64,
) -> Result<Loaded, BadSnapshot> {
    let configuration = head.configuration.map(|wire| Configuration::decode(wire.encode_to_vec().into()));
    let configuration =
        configuration.transpose().map_err(|_| invalid("the configuration cannot be decoded", 8))?;
    if keys.len() as u64 != head.keys || sessions.len() as u64 != head.sessions {
        return Err(invalid("keys or sessions are missing", 8));
    }
    let store = Store::restore(head.last_index, keys, sessions).with_cluster_id(head.cluster_id);
    if store.digest() != head.state_digest && !mutant!(M33, M44) {
        return Err(invalid("the digest of the state is wrong", 8));
    }
    let last = Position { term: head.last_term, index: head.last_index };
    let meta = SnapshotMeta { last, configuration: configuration.map(Arc::new) };
    Ok(Loaded { meta, store, id, bytes })
}

fn session_from_wire(session: SnapshotSession) -> Option<(u64, Session)> {
    use snapshot_reply::Kind;
    let mut replies = std::collections::BTreeMap::new();
    for reply in session.replies {
        let kind = match reply.kind? {
            Kind::Put(_) => Reply::Put,
            Kind::Delete(existed) => Reply::Delete { existed },
            Kind::Swapped(_) => Reply::Swapped,
            Kind::NotSwapped(key) => Reply::NotSwapped(Versioned { value: key.value, index: key.index }),
        };
        replies.insert(reply.sequence, (reply.index, kind));
    }
    let found = Session { used_at: session.used_at, acknowledged: session.acknowledged, replies };
    Some((session.session_id, found))
}

/// Verifies a snapshot incrementally while it is read for another purpose.
#[derive(Debug)]
pub(super) struct Verifier(Reader);

impl Verifier {
    pub(super) fn of(total: u64) -> Verifier {
        Verifier(Reader::of(total))
    }

    /// Verifies everything before `until`, up to the end of the chunk that contains it.
    pub(super) fn verify_until<E: From<BadSnapshot>>(
        &mut self,
        until: u64,
        mut read: impl FnMut(u64, usize) -> Result<Vec<u8>, E>,
    ) -> Result<(), E> {
        let Verifier(reader) = self;
        while reader.at < until.min(reader.total) {
            if reader.at == 0 {
                reader.begin(&mut read)?;
            }
            let (at, id) = (reader.at, reader.id);
            match reader.chunk(&mut read)? {
                (END, payload) => reader.end(at, id, &payload)?,
                _ if reader.at == reader.total => return Err(invalid("the end is missing", at).into()),
                _ => {}
            }
        }
        Ok(())
    }
}

#[derive(Debug)]
struct Reader {
    at: u64,
    total: u64,
    id: Id,
    number: u32,
}

impl Reader {
    /// A reader at the start of a snapshot of `total` bytes.
    fn of(total: u64) -> Reader {
        Reader { at: 0, total, id: Id::EMPTY, number: 0 }
    }

    fn begin<E: From<BadSnapshot>>(
        &mut self,
        read: &mut impl FnMut(u64, usize) -> Result<Vec<u8>, E>,
    ) -> Result<(), E> {
        if self.take(MAGIC.len(), read)? == MAGIC {
            Ok(())
        } else {
            Err(invalid("the file does not start like a snapshot", 0).into())
        }
    }

    /// Verifies the last chunk, which begins at `at`, against the `id` of the bytes before it and the length.
    fn end(&self, at: u64, id: Id, payload: &[u8]) -> Result<(), BadSnapshot> {
        let expected = [id.number().to_le_bytes(), self.total.to_le_bytes()].concat();
        if payload == expected && self.at == self.total {
            Ok(())
        } else {
            Err(invalid("the end does not match the data before it", at))
        }
    }

    fn take<E: From<BadSnapshot>>(
        &mut self,
        len: usize,
        read: &mut impl FnMut(u64, usize) -> Result<Vec<u8>, E>,
    ) -> Result<Vec<u8>, E> {
        if self.total - self.at < len as u64 {
            return Err(invalid("the file ends too early", self.at).into());
        }
        let bytes = read(self.at, len)?;
        if bytes.len() != len {
            return Err(invalid("the file ends too early", self.at).into());
        }
        self.at += len as u64;
        self.id = self.id.and(&bytes);
        Ok(bytes)
    }

    fn chunk<E: From<BadSnapshot>>(
        &mut self,
        read: &mut impl FnMut(u64, usize) -> Result<Vec<u8>, E>,
    ) -> Result<(u32, Vec<u8>), E> {
        let at = self.at;
        let header = self.take(CHUNK_HEADER_BYTES, read)?;
        let number = |at: usize| {
            let mut value = [0; 4];
            value.copy_from_slice(&header[at..at + 4]);
            u32::from_le_bytes(value)
        };
        let (len, sequence, kind) = (number(0), number(4), number(8));
        if crc32c::crc32c(&header[..12]) != number(12) || sequence != self.number {
            return Err(invalid("the header of a chunk is damaged", at).into());
        }
        if len as usize > CHUNK_BYTES_MAX {
            return Err(invalid("a chunk is too long", at).into());
        }
        self.number += 1;
        let payload = self.take(len as usize, read)?;
        if crc32c::crc32c(&payload) == number(16) {
            Ok((kind, payload))
        } else {
            Err(invalid("a chunk is damaged", at).into())
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_encoded_as_their_message_is() {
        let (mut chunk, mut message) = (Vec::new(), SnapshotChunk::default());
        for key in [0, 1, 127, 128].map(|len| "k".repeat(len)) {
            for len in [None, Some(0), Some(120), Some(20_000)] {
                for index in [0, 127, 128, u64::MAX] {
                    let value = len.map(|len| vec![7; len].into());
                    let version = Versioned { value, index };
                    append_key(&mut chunk, &key, &version);
                    message.keys.push(key_to_wire(&key, &version));
                }
            }
        }
        assert!(chunk == message.encode_to_vec());
    }
}
