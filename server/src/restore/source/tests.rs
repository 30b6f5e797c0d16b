use std::path::PathBuf;

use prost::Message as _;
use proto::storage::{Command, Put, command::Kind};

use super::*;
use crate::raft::{EntryKind, SnapshotMeta, Term};
use crate::wal::Corruption;

fn at(term: Term, index: Index) -> Position {
    Position { term, index }
}

/// An entry that sets the key named after its index to its term.
fn entry(term: Term, index: Index) -> Entry {
    let kind = Kind::Put(Put { key: index.to_string(), value: term.to_string().into() });
    let command = Command { kind: Some(kind), ..Command::default() };
    Entry { term, index, kind: EntryKind::Command, payload: command.encode_to_vec().into() }
}

fn entries(term: Term, indexes: std::ops::RangeInclusive<Index>) -> Vec<Entry> {
    indexes.map(|index| entry(term, index)).collect()
}

/// A snapshot of the state after entries 1 to `last`, all of term 1.
fn loaded(last: Index) -> Option<Loaded> {
    let mut store = Store::default();
    entries(1, 1..=last).iter().for_each(|entry| drop(store.apply(entry)));
    let last = at(1, last);
    let meta = SnapshotMeta { last, ..SnapshotMeta::default() };
    Some(Loaded { meta, store, id: 0, bytes: 0 })
}

fn log(base: Position, entries: Vec<Entry>) -> Contents {
    Contents { base, entries, ..Contents::default() }
}

/// The last position, the number of keys, and the warnings.
fn replayed(snapshot: Option<Loaded>, log: Contents) -> (Position, usize, String) {
    let found = replay(snapshot, &log, Vec::new()).unwrap();
    assert_eq!(found.store.applied(), found.history.last.index);
    (found.history.last, found.store.live_keys(), found.warnings.join("\n"))
}

#[test]
fn the_log_continues_the_snapshot() {
    let (last, keys, warnings) = replayed(None, log(at(0, 0), entries(1, 1..=3)));
    assert_eq!((last, keys), (at(1, 3), 3));
    assert!(warnings.contains("entries 1 to 3 are in"), "{warnings}");

    let mut both = entries(1, 3..=6);
    both.extend(entries(2, 7..=8));
    let (last, keys, warnings) = replayed(loaded(5), log(at(1, 2), both));
    assert_eq!((last, keys), (at(2, 8), 8));
    assert!(warnings.contains("entries 6 to 8 are in"), "{warnings}");
    assert!(warnings.contains("after index 8 (term 2)"), "{warnings}");
}

#[test]
fn a_log_that_ends_before_or_contradicts_the_snapshot_is_ignored() {
    for log in [
        Contents::default(),
        log(at(1, 5), Vec::new()),
        log(at(0, 0), entries(1, 1..=4)),
        // Entries of a leader that never committed them.
        log(at(1, 3), entries(7, 4..=9)),
    ] {
        let (last, keys, warnings) = replayed(loaded(5), log);
        assert_eq!((last, keys), (at(1, 5), 5));
        assert!(!warnings.contains("may be uncommitted"), "{warnings}");
        assert!(!warnings.contains("missing: entries"), "{warnings}");
    }
}

#[test]
fn entries_of_a_lost_snapshot_are_reported_missing() {
    let (last, _, warnings) = replayed(loaded(5), log(at(1, 9), entries(1, 10..=12)));
    assert_eq!(last, at(1, 5));
    assert!(warnings.contains("begins after index 9"), "{warnings}");
    assert!(warnings.contains("missing: entries 6 to 12"), "{warnings}");
    let nothing = replay(None, &log(at(1, 9), entries(1, 10..=12)), Vec::new());
    assert!(matches!(nothing, Err(RestoreError::Damaged(_))), "{nothing:?}");
    let empty = replay(None, &Contents::default(), Vec::new());
    assert!(matches!(empty, Err(RestoreError::Empty(_))), "{empty:?}");
}

#[test]
fn damage_is_reported_with_the_lost_entries() {
    let damage = Corruption {
        path: PathBuf::from("/d/wal/7"),
        offset_bytes: 512,
        frame: 3,
        index_first: 4,
        index_last: Some(20),
        what: "rotten".to_owned(),
    };
    let damaged =
        Contents { damage: vec![damage], suspect: Some(at(2, 30)), ..log(at(0, 0), entries(1, 1..=3)) };
    let (last, _, warnings) = replayed(None, damaged);
    assert_eq!(last, at(1, 3));
    assert!(warnings.contains("/d/wal/7 at byte 512, frame 3: rotten"), "{warnings}");
    assert!(warnings.contains("missing: entries 4 to 30"), "{warnings}");
}

#[test]
fn a_command_of_another_version_is_an_error() {
    let mut entries = entries(1, 1..=2);
    entries[1].payload = vec![0xff; 9].into();
    let refused = replay(None, &log(at(0, 0), entries), Vec::new());
    assert!(refused.unwrap_err().to_string().contains("entry 2"));
}
