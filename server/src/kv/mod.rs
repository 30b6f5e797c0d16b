//! The replicated map: the state machine that applies committed entries, with a digest to compare replicas.
//!
//! Applying is deterministic: the same entries in the same order give the same state and the same replies on every node. There is
//! no clock, and only a broken invariant can fail. [`Store::freeze`] takes a consistent copy for a snapshot without stopping
//! writes. The cost of every call is independent of the number of keys, except for the search among them.
//!
//! # Limits
//!
//! [`DELETION_ENTRIES`], `TOMBSTONES_PURGED_PER_ENTRY`, [`SESSIONS_MAX`], [`SEQUENCES_AHEAD_MAX`] and [`REPLY_BYTES_MAX`] are part of
//! the meaning of the log: with another value, a node derives another state from the same entries. A release must not change them,
//! since two releases may run in one cluster. A new value would need a log entry of its own that announces it, written once all members
//! understand it and valid from there on, and snapshots would have to record it. The history in `tests/formats/v2/meanings.txt` reaches
//! every limit and must always give the same digests.

mod divergence;
mod history;
mod map;
mod sessions;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use prost::Message as _;
use proto::storage::{CloseSession, Command, Stamp, command::Kind};

pub use history::{Event, Events, TooOld};
pub use sessions::{REPLY_BYTES_MAX, SEQUENCES_AHEAD_MAX, SESSIONS_MAX, Session};

use crate::limits::Limits;
use crate::raft::{Entry, EntryKind, Index};
use history::History;
use map::Map;
use sessions::{Sessions, Verdict};

/// A deleted key leaves a tombstone for this many entries. Must not change: see "Limits" above.
pub const DELETION_ENTRIES: u64 = Limits::USUAL.deletion_entries;
/// Most tombstones purged per entry. An entry creates at most one, so two are enough to work off a backlog. Must not change: see
/// "Limits" above.
const TOMBSTONES_PURGED_PER_ENTRY: usize = 2;
/// What a snapshot stores of a key besides its name and value: an index and lengths.
const SNAPSHOT_BYTES_PER_KEY: u64 = 16;

/// The replicated state on one node.
#[derive(Debug, Default)]
pub struct Store {
    /// Includes tombstones (`value: None`), so that a read can return the index of a deletion.
    map: Map,
    /// The keys of all tombstones in `map`, by the index of the deletion.
    tombstones: BTreeMap<Index, String>,
    sessions: Sessions,
    applied: Index,
    cluster_id: u64,
    /// Sum of [`fingerprint`] over `map`, so it does not depend on the order of insertion.
    map_digest: u64,
    keys: u64,
    /// Bytes of the keys and values in `map`.
    bytes: u64,
    history: History,
    pub(crate) limits: Limits,
}

/// The value of a key and the index of its last change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Versioned {
    /// The value; `None` if the key does not exist.
    pub value: Option<Bytes>,
    /// Index of the entry that last changed the key; 0 if it was never set, or its tombstone is purged.
    pub index: Index,
}

/// Result of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The key was set.
    Put,
    /// The key does not exist any more.
    Delete {
        /// Whether the key existed before.
        existed: bool,
    },
    /// The current value was the expected one, and the key was set.
    Swapped,
    /// The current value, returned here, was not the expected one. Nothing changed.
    NotSwapped(Versioned),
    /// A session was opened; its id is the index of this entry.
    SessionOpened,
    /// The session is closed.
    SessionClosed {
        /// Whether the session was open before.
        existed: bool,
    },
    /// Nothing changed: the session is unknown, closed or evicted, or too far behind its client after a restore.
    SessionExpired,
    /// Nothing changed: the command was applied earlier, and the client has acknowledged its reply.
    ReplyForgotten,
    /// Nothing changed: the sequence number is too far ahead of the last acknowledged one, or the unacknowledged replies are too
    /// large.
    SequenceTooFar,
}

/// The outcome of a command. A retry gets the outcome of the first attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Applied {
    /// The entry that executed the command.
    pub index: Index,
    /// The result.
    pub reply: Reply,
}

/// One page of a scan.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Scanned {
    /// The keys that exist, in order. May be empty even if `next` is set.
    pub entries: Vec<(String, Versioned)>,
    /// Where to continue; `None` at the end of the range.
    pub next: Option<String>,
}

/// An immutable copy of the state, from which a snapshot is written.
#[derive(Debug)]
pub struct Frozen {
    /// All keys, including tombstones.
    pub keys: Arc<BTreeMap<String, Versioned>>,
    /// All sessions, by id.
    pub sessions: Vec<(u64, Session)>,
    /// The last entry applied.
    pub applied: Index,
    /// See [`Store::digest`].
    pub digest: u64,
    /// See [`Store::cluster_id`].
    pub cluster_id: u64,
}

/// The command that sets the cluster id. Releases that do not know the field close session 0 instead, which is never open, so
/// nothing changes there.
pub fn set_cluster_id_command(cluster_id: u64) -> Command {
    Command { kind: Some(Kind::CloseSession(CloseSession { session_id: 0 })), stamp: None, cluster_id }
}

/// The cluster id set in these log entries, if it is certainly committed. A later command proves that, because the leader accepts
/// no writes before.
pub fn cluster_id_of(entries: &[Entry]) -> u64 {
    let mut payloads =
        entries.iter().filter(|entry| entry.kind == EntryKind::Command && !entry.payload.is_empty());
    let may_set_id = |entry: &&Entry| entry.payload.len() == set_cluster_id_command(1).encoded_len();
    let found = payloads.by_ref().filter(may_set_id).find_map(|entry| {
        let command = Command::decode(entry.payload.clone()).ok()?;
        (command.cluster_id != 0).then_some(command.cluster_id)
    });
    found.filter(|_| payloads.next().is_some()).unwrap_or_default()
}

/// Whether a payload is a command that [`Store::apply`] can execute. Every payload is checked with this before it enters the log.
/// Only commands that change a key may carry a session stamp.
pub fn is_command(payload: &Bytes) -> bool {
    payload.is_empty() || Command::decode(payload.clone()).is_ok_and(|command| is_valid(&command))
}

/// The first entry with a command that this release does not know, so another release wrote it.
pub fn first_unknown(entries: &[Entry]) -> Option<Index> {
    let is_known = |entry: &&Entry| entry.kind != EntryKind::Command || is_command(&entry.payload);
    entries.iter().find(|entry| !is_known(entry)).map(|entry| entry.index)
}

fn is_valid(command: &Command) -> bool {
    match &command.kind {
        None => false,
        Some(Kind::OpenSession(_) | Kind::CloseSession(_)) => command.stamp.is_none(),
        Some(_) => true,
    }
}

impl Store {
    /// Applies the next entry. Returns `None` if it has no command.
    pub fn apply(&mut self, entry: &Entry) -> Option<Applied> {
        assert_eq!(entry.index, self.applied + 1, "entries are applied in order, each exactly once");
        self.applied = entry.index;
        if mutant!(H40) && entry.payload.is_empty() {
            self.sessions.forget_replies();
        }
        let applied = match entry.kind {
            EntryKind::Command if !entry.payload.is_empty() => Some(self.apply_command(entry)),
            _ => None,
        };
        self.purge_tombstones();
        self.history.applied(self.digest());
        applied
    }

    fn apply_command(&mut self, entry: &Entry) -> Applied {
        let command = Command::decode(entry.payload.clone()).ok().filter(is_valid);
        if let Some(command) = command.as_ref().filter(|_| self.cluster_id == 0) {
            self.cluster_id = command.cluster_id;
        }
        let parts = command.and_then(|command| Some((command.kind?, command.stamp)));
        // Payloads are checked with `is_command`, and a log with an unknown command is not opened.
        let (kind, stamp) =
            parts.unwrap_or_else(|| panic!("entry {} has no command known to this release", entry.index));
        let Some(stamp) = stamp else {
            return self.execute(kind, entry.payload.len());
        };
        let Stamp { session_id, sequence, acknowledged } = stamp;
        match self.sessions.check(session_id, sequence, acknowledged, entry.index) {
            Verdict::New => {
                let applied = self.execute(kind, entry.payload.len());
                let reply = applied.reply.clone();
                self.sessions.remember(session_id, sequence, entry.index, reply);
                applied
            }
            Verdict::Done(index, reply) => Applied { index, reply },
            Verdict::Refused(reply) => Applied { index: entry.index, reply },
        }
    }

    /// Executes a command with a payload of `payload_bytes`.
    fn execute(&mut self, kind: Kind, payload_bytes: usize) -> Applied {
        let index = self.applied;
        let reply = match kind {
            Kind::Put(put) => {
                self.set(put.key, Some(compact_value(put.value, payload_bytes)));
                Reply::Put
            }
            // Deleting a key that does not exist leaves no tombstone.
            Kind::Delete(delete) if self.map.get(&delete.key).is_none() => Reply::Delete { existed: false },
            Kind::Delete(delete) => Reply::Delete { existed: self.set(delete.key, None).value.is_some() },
            Kind::CompareAndSwap(swap) => {
                let current = self.get(&swap.key);
                if current.value == swap.expected {
                    self.set(swap.key, Some(compact_value(swap.value, payload_bytes)));
                    Reply::Swapped
                } else {
                    Reply::NotSwapped(current)
                }
            }
            Kind::OpenSession(_) => {
                self.sessions.open(index, self.limits.sessions);
                Reply::SessionOpened
            }
            Kind::CloseSession(close) => {
                let existed = self.sessions.close(close.session_id);
                Reply::SessionClosed { existed }
            }
        };
        Applied { index, reply }
    }

    /// The cluster id; 0 until the log sets it.
    pub fn cluster_id(&self) -> u64 {
        self.cluster_id
    }

    /// Sets the cluster id.
    pub fn with_cluster_id(mut self, cluster_id: u64) -> Store {
        self.cluster_id = cluster_id;
        self
    }

    /// The current value of a key.
    pub fn get(&self, key: &str) -> Versioned {
        self.map.get(key).cloned().unwrap_or_default()
    }

    /// The existing keys from `start` up to but not including `end` (`None`: to the last key). Returns at most `keys_max` keys,
    /// and fewer if they exceed `bytes_max` or there are many tombstones among them.
    pub fn scan(&self, start: &str, end: Option<&str>, keys_max: usize, bytes_max: usize) -> Scanned {
        let mut scanned = Scanned::default();
        let mut bytes = 0;
        for (visited, (key, version)) in self.map.range(start).enumerate() {
            if end.is_some_and(|end| key.as_str() >= end) {
                break;
            }
            if visited == self.limits.scan_visits {
                scanned.next = Some(key.clone());
                break;
            }
            let Some(value) = &version.value else { continue };
            let size = key.len() + value.len();
            let is_full = scanned.entries.len() >= keys_max || bytes + size > bytes_max;
            if is_full && !scanned.entries.is_empty() {
                scanned.next = Some(key.clone());
                break;
            }
            bytes += size;
            scanned.entries.push((key.clone(), version.clone()));
        }
        scanned
    }

    /// The changes since the entry `from`, inclusive, of keys that start with `prefix`: up to `bytes_max`, but at least one.
    pub fn events(&self, prefix: &str, from: Index, bytes_max: usize) -> Result<Events, TooOld> {
        self.history.events(prefix, from, self.applied, bytes_max)
    }

    /// Index of the last applied entry.
    pub fn applied(&self) -> Index {
        self.applied
    }

    /// Number of keys, including tombstones.
    pub fn keys(&self) -> u64 {
        self.keys
    }

    /// About the size of a snapshot.
    pub(crate) fn snapshot_bytes(&self) -> u64 {
        self.bytes + self.keys * SNAPSHOT_BYTES_PER_KEY + self.sessions.snapshot_bytes()
    }

    /// Number of keys that exist.
    pub(crate) fn live_keys(&self) -> usize {
        self.keys as usize - self.tombstones.len()
    }

    /// Number of open sessions.
    pub fn sessions(&self) -> usize {
        self.sessions.len()
    }

    /// A checksum to detect replicas that have diverged. States that differ in a key, a value, the index of a change or a session
    /// have the same digest with a probability of 2^-32.
    pub fn digest(&self) -> u64 {
        self.map_digest.wrapping_add(self.sessions.digest())
    }

    /// The digest after the entry at `index`, if it is recent.
    pub fn digest_at(&self, index: Index) -> Option<u64> {
        self.history.digest_at(index)
    }

    /// A consistent copy of the current state, in constant time. `None` while an earlier copy is in use or its changes are not
    /// merged yet: see [`Store::thaw`] and [`Store::settle`].
    pub fn freeze(&mut self) -> Option<Frozen> {
        Some(Frozen {
            keys: self.map.freeze()?,
            sessions: self.sessions.iter().map(|(id, session)| (id, session.clone())).collect(),
            applied: self.applied,
            digest: self.digest(),
            cluster_id: self.cluster_id,
        })
    }

    /// Allows the changes since [`Store::freeze`] to be merged. Returns false if the frozen copy has not been dropped yet.
    pub fn thaw(&mut self) -> bool {
        self.map.thaw()
    }

    /// Merges a bounded number of changes made since [`Store::freeze`]. Returns true when all are merged. Has no visible effect
    /// on reads.
    pub fn settle(&mut self) -> bool {
        self.map.settle()
    }

    /// Rebuilds the state after the entry `applied` from its parts.
    pub fn restore(
        applied: Index,
        keys: impl IntoIterator<Item = (String, Versioned)>,
        sessions: impl IntoIterator<Item = (u64, Session)>,
    ) -> Store {
        let mut store = Store { applied, history: History::starting_after(applied), ..Store::default() };
        // From keys that are sorted already, the map is built without a search.
        let keys = keys.into_iter().filter(|(_, version)| !(mutant!(M33) && version.index == applied));
        let keys: BTreeMap<String, Versioned> = keys.collect();
        for (key, version) in &keys {
            store.map_digest = store.map_digest.wrapping_add(fingerprint(key, version));
            store.bytes += key.len() as u64 + value_bytes(version);
            if version.value.is_none() {
                store.tombstones.insert(version.index, key.clone());
            }
        }
        (store.keys, store.map) = (keys.len() as u64, Map::of(keys));
        for (id, session) in sessions.into_iter().filter(|_| !mutant!(M44)) {
            store.sessions.restore(id, session);
        }
        store
    }

    /// Adds the keys of `old` that do not exist here. Only a planted bug does that.
    pub(crate) fn keep_keys_of(&mut self, old: &Store) {
        for (key, version) in old.map.range("") {
            if version.value.is_some() && self.get(key).value.is_none() {
                self.put_version(key.clone(), version.clone());
            }
        }
    }

    fn set(&mut self, key: String, value: Option<Bytes>) -> Versioned {
        let version = Versioned { value, index: self.applied };
        let event = Event { index: self.applied, key: key.clone(), value: version.value.clone() };
        self.history.changed(event, &self.limits);
        self.put_version(key, version)
    }

    fn put_version(&mut self, key: String, new: Versioned) -> Versioned {
        let key_checksum = crc32c::crc32c(key.as_bytes());
        self.map_digest = self.map_digest.wrapping_add(fingerprint_of(key_checksum, &new));
        if new.value.is_none() {
            self.tombstones.insert(new.index, key.clone());
        }
        let key_bytes = key.len() as u64;
        self.bytes += key_bytes + value_bytes(&new);
        // `insert` returns the old version. A lookup before it would double the cost.
        let before = self.map.insert(key, new);
        let replaced_bytes = before.as_ref().map_or(0, |old| key_bytes + value_bytes(old));
        self.bytes = self.bytes.saturating_sub(replaced_bytes);
        let old = before.as_ref().map_or(0, |old| fingerprint_of(key_checksum, old));
        self.map_digest = self.map_digest.wrapping_sub(old);
        self.keys += u64::from(before.is_none());
        if let Some(Versioned { value: None, index }) = before {
            self.tombstones.remove(&index);
        }
        before.unwrap_or_default()
    }

    /// Purges old tombstones. What is purged, and when, depends only on the state and the log, so all nodes do the same at the
    /// same entry.
    fn purge_tombstones(&mut self) {
        for _ in 0..TOMBSTONES_PURGED_PER_ENTRY {
            let oldest = self.tombstones.first_entry();
            let due = oldest
                .filter(|oldest| oldest.key().saturating_add(self.limits.deletion_entries) <= self.applied);
            let Some((index, key)) = due.map(|due| due.remove_entry()) else {
                return;
            };
            let forgotten = Versioned { value: None, index };
            self.map_digest = self.map_digest.wrapping_sub(fingerprint(&key, &forgotten));
            self.map.remove(&key);
            self.keys -= 1;
            self.bytes = self.bytes.saturating_sub(key.len() as u64);
        }
    }
}

fn value_bytes(version: &Versioned) -> u64 {
    version.value.as_ref().map_or(0, |value| value.len() as u64)
}

/// Decides how to store a value, which is a slice of the entry's payload. A value that makes up most of the payload shares its
/// memory with the log. A smaller one is copied, so that it does not keep the rest of the payload alive.
fn compact_value(value: Bytes, payload_bytes: usize) -> Bytes {
    if value.len() >= payload_bytes / 4 * 3 { value } else { Bytes::copy_from_slice(&value) }
}

/// A 64-bit checksum of a key and its version. 32 of the bits depend on the value.
fn fingerprint(key: &str, version: &Versioned) -> u64 {
    fingerprint_of(crc32c::crc32c(key.as_bytes()), version)
}

/// [`fingerprint`], given the checksum of the key.
fn fingerprint_of(low: u32, version: &Versioned) -> u64 {
    let value = version.value.as_deref().unwrap_or_default();
    let high = crc32c::crc32c_append(low ^ version.value.is_some() as u32, value);
    mix(low, high, version.index)
}

/// The finalizer of MurmurHash3. It spreads the input over all bits, so that sums of fingerprints do not cancel out.
fn mix(low: u32, high: u32, index: u64) -> u64 {
    let mut z = (u64::from(high) << 32 | u64::from(low)) ^ index.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    z = (z ^ (z >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
    z = (z ^ (z >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
    z ^ (z >> 33)
}

#[cfg(test)]
mod tests;
