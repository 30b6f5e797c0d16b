//! Client sessions: replies are stored, so that a command that is sent twice takes effect once (§6.3 of Ongaro's thesis).
//!
//! Everything here depends only on the log. Sessions expire by index, not by time, so all replicas agree. For the same reason the
//! limits below must not change: see "Limits" in [`crate::kv`].

use std::collections::{BTreeMap, BTreeSet};

use super::{Reply, Versioned};
use crate::limits::Limits;
use crate::raft::Index;

/// Most open sessions. Opening another one evicts the least recently used.
pub const SESSIONS_MAX: usize = Limits::USUAL.sessions;

/// How far a command's sequence number may be ahead of the last acknowledged one.
pub const SEQUENCES_AHEAD_MAX: u64 = 256;

/// A session with this many bytes of unacknowledged replies accepts no new commands. Replies are part of snapshots, and each use
/// of the session hashes them for the digest.
pub const REPLY_BYTES_MAX: usize = 1 << 20;

/// About what a snapshot stores of a session or a reply, besides values.
const SNAPSHOT_BYTES_PER_RECORD: usize = 32;

/// All open sessions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Sessions {
    by_id: BTreeMap<u64, Session>,
    /// Sessions by the index of their last use.
    by_use: BTreeSet<(Index, u64)>,
    totals: Totals,
}

/// Sums over all sessions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct Totals {
    /// The sum of their fingerprints.
    digest: u64,
    snapshot_bytes: u64,
}

impl Totals {
    fn add(&mut self, id: u64, session: &Session) {
        self.digest = self.digest.wrapping_add(fingerprint(id, session));
        self.snapshot_bytes += session.snapshot_bytes();
    }

    fn remove(&mut self, id: u64, session: &Session) {
        self.digest = self.digest.wrapping_sub(fingerprint(id, session));
        self.snapshot_bytes -= session.snapshot_bytes();
    }
}

/// An open session.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Session {
    /// Index of the last entry that used the session.
    pub(crate) used_at: Index,
    /// The client has acknowledged the replies up to this sequence number.
    pub(crate) acknowledged: u64,
    /// Unacknowledged replies by sequence number, with the entry that executed the command.
    pub(crate) replies: BTreeMap<u64, (Index, Reply)>,
}

impl Session {
    fn snapshot_bytes(&self) -> u64 {
        (self.reply_bytes() + (1 + self.replies.len()) * SNAPSHOT_BYTES_PER_RECORD) as u64
    }

    /// Bytes of the values in the session's replies.
    fn reply_bytes(&self) -> usize {
        let bytes = |(_, reply): &(Index, Reply)| match reply {
            Reply::NotSwapped(version) => version.value.as_ref().map_or(0, |value| value.len()),
            _ => 0,
        };
        self.replies.values().map(bytes).sum()
    }
}

/// How to handle a command with a session stamp.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    /// A new command: execute it and remember the reply.
    New,
    /// A retry: return this reply, from this entry.
    Done(Index, Reply),
    /// Do not execute the command: return this reply.
    Refused(Reply),
}

impl Sessions {
    /// Opens a session. Its id is the index of the entry that opens it.
    pub(super) fn open(&mut self, id: Index, sessions_max: usize) {
        if self.by_id.len() >= sessions_max
            && let Some((_, oldest)) = self.by_use.first().copied()
        {
            self.close(oldest);
        }
        self.restore(id, Session { used_at: id, ..Session::default() });
    }

    /// Closes a session. Returns whether it was open.
    pub(super) fn close(&mut self, id: u64) -> bool {
        let Some(session) = self.by_id.remove(&id) else {
            return false;
        };
        self.totals.remove(id, &session);
        self.by_use.remove(&(session.used_at, id))
    }

    /// Checks the stamp of a command in the entry at `index`. Marks the session as used and drops its acknowledged replies.
    pub(super) fn check(&mut self, id: u64, sequence: u64, acknowledged: u64, index: Index) -> Verdict {
        let Some(session) = self.by_id.get_mut(&id) else {
            return Verdict::Refused(Reply::SessionExpired);
        };
        self.totals.remove(id, session);
        self.by_use.remove(&(session.used_at, id));
        session.used_at = index;
        self.by_use.insert((index, id));
        // An acknowledgement cannot be withdrawn, nor go beyond the last reply.
        let known = session.replies.last_key_value().map_or(session.acknowledged, |(last, _)| *last);
        session.acknowledged = session.acknowledged.max(acknowledged.min(known));
        let kept_after = session.acknowledged;
        session.replies.retain(|sequence, _| *sequence > kept_after);
        self.totals.add(id, session);
        if sequence <= session.acknowledged {
            return Verdict::Refused(Reply::ReplyForgotten);
        }
        if let Some((index, reply)) = session.replies.get(&sequence) {
            return Verdict::Done(*index, reply.clone());
        }
        let ahead = sequence - session.acknowledged;
        if ahead > SEQUENCES_AHEAD_MAX && sequence.saturating_sub(acknowledged) <= SEQUENCES_AHEAD_MAX {
            // The client keeps to the limit, but has replies that this session never gave, as after a restore from a backup.
            // No acknowledgement can close that gap.
            return Verdict::Refused(Reply::SessionExpired);
        }
        if ahead > SEQUENCES_AHEAD_MAX || session.reply_bytes() >= REPLY_BYTES_MAX {
            return Verdict::Refused(Reply::SequenceTooFar);
        }
        Verdict::New
    }

    /// Stores the reply to a command that was just executed.
    pub(super) fn remember(&mut self, id: u64, sequence: u64, index: Index, reply: Reply) {
        if let Some(session) = self.by_id.get_mut(&id) {
            self.totals.remove(id, session);
            session.replies.insert(sequence, (index, reply));
            self.totals.add(id, session);
        }
    }

    /// Drops the replies of all sessions. Only a planted bug does that.
    pub(super) fn forget_replies(&mut self) {
        for (id, session) in &mut self.by_id {
            self.totals.remove(*id, session);
            session.replies.clear();
            self.totals.add(*id, session);
        }
    }

    /// Adds a session from a snapshot.
    pub(super) fn restore(&mut self, id: u64, session: Session) {
        self.totals.add(id, &session);
        self.by_use.insert((session.used_at, id));
        self.by_id.insert(id, session);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &Session)> {
        self.by_id.iter().map(|(id, session)| (*id, session))
    }

    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// A checksum to detect replicas that have diverged. Two different sets of sessions have the same one with a probability of
    /// 2^-32.
    pub(super) fn digest(&self) -> u64 {
        self.totals.digest
    }

    /// About the size of the sessions in a snapshot.
    pub(super) fn snapshot_bytes(&self) -> u64 {
        self.totals.snapshot_bytes
    }
}

/// A checksum of a session, spread over 64 bits so that sums do not cancel out. It is only as strong as one 32-bit CRC, since the
/// second one covers the same bytes from another start value. That detects mistakes, but not manipulation. The cost grows with
/// the stored replies, of which there are few.
fn fingerprint(id: u64, session: &Session) -> u64 {
    let mut bytes = Vec::with_capacity(64);
    for number in [id, session.used_at, session.acknowledged] {
        bytes.extend_from_slice(&number.to_le_bytes());
    }
    for (sequence, (index, reply)) in &session.replies {
        bytes.extend_from_slice(&sequence.to_le_bytes());
        bytes.extend_from_slice(&index.to_le_bytes());
        put_reply(&mut bytes, reply);
    }
    let low = crc32c::crc32c(&bytes);
    super::mix(low, crc32c::crc32c_append(!low, &bytes), id)
}

fn put_reply(bytes: &mut Vec<u8>, reply: &Reply) {
    let (tag, version) = match reply {
        Reply::Put => (1, None),
        Reply::Delete { existed } => (2 + u8::from(*existed), None),
        Reply::Swapped => (4, None),
        Reply::NotSwapped(version) => (5, Some(version)),
        other => panic!("{other:?} is not a reply that sessions store"),
    };
    bytes.push(tag);
    if let Some(Versioned { value, index }) = version {
        bytes.extend_from_slice(&index.to_le_bytes());
        bytes.push(u8::from(value.is_some()));
        bytes.extend_from_slice(value.as_deref().unwrap_or_default());
    }
}
