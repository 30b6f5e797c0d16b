//! Starts on data directories that lack some of their files, or entries.

use std::fs;
use std::path::Path;

use bytes::Bytes;
use clap::Parser as _;
use prost::Message as _;

use super::*;
use crate::disk::OsDisk;
use crate::identity::with_checksum;
use crate::kv::set_cluster_id_command;
use crate::raft::{Committed, Entry, EntryKind, HardState, Io, Member, Position, SnapshotMeta};
use crate::snapshot::SnapshotDir;
use crate::wal::Wal;

/// The parts of a data directory that can be lost.
const PARTS: [&str; 4] = ["peers", "identity identity.v2", "wal", "snapshots"];

/// Writes the data directory of node1. Its log names these members, or has no configuration yet if there are none. A
/// minus marks a removed one.
fn write_data_dir(dir: &Path, members: &str, met: &str) {
    let identity = Identity {
        store_id: 1,
        cluster_id: 7,
        incarnations: vec![1 << 32],
        last_met: met.split_whitespace().map(|name| (name.to_owned(), 1 << 32)).collect(),
        ..Identity::default()
    };
    identity.save(&OsDisk, dir).unwrap();
    if !met.is_empty() {
        let peers: String = met.split_whitespace().map(with_checksum).collect();
        fs::write(dir.join("peers"), peers).unwrap();
    }
    let configuration = (!members.is_empty()).then(|| Arc::new(configuration(members)));
    let first = configuration.as_ref().map(|first| (EntryKind::Configuration, first.encode()));
    let set_id = Bytes::from(set_cluster_id_command(7).encode_to_vec());
    // The second command proves that the first is committed.
    let commands = [set_id.clone(), set_id].map(|payload| (EntryKind::Command, payload));
    let entries = first.into_iter().chain(commands).zip(1..);
    let entries: Vec<Entry> =
        entries.map(|((kind, payload), index)| Entry { term: 1, index, kind, payload }).collect();
    write_log(&dir.join("wal"), &entries);
    let mut store = Store::default();
    entries.iter().for_each(|entry| drop(store.apply(entry)));
    let (snapshots, _) = SnapshotDir::open(Arc::new(OsDisk), &dir.join("snapshots")).unwrap();
    let last = Position { term: 1, index: store.applied() };
    let meta = SnapshotMeta { last, configuration };
    snapshots.write(&store.freeze().unwrap(), meta).unwrap();
}

fn configuration(members: &str) -> Configuration {
    let member = |name: &str| Member {
        name: name.into(),
        address: format!("{name}:1").into(),
        voter: true,
        ..Member::default()
    };
    let (removed, members): (Vec<&str>, Vec<&str>) =
        members.split_whitespace().partition(|name| name.starts_with('-'));
    Configuration {
        members: members.into_iter().map(|name| (NodeId::of(name), member(name))).collect(),
        removed: removed.iter().map(|name| name[1..].into()).collect(),
        ..Configuration::default()
    }
}

fn write_log(dir: &Path, entries: &[Entry]) {
    let mut options = WalOptions::new("node1");
    options.segment_bytes = 64 << 10;
    let opened = Wal::open(Arc::new(OsDisk), dir, options, Position::default());
    let mut wal = opened.unwrap().0;
    let io = Io {
        seq: 1,
        hard_state: Some(HardState { term: 1, vote: None }),
        entries: entries.into(),
        ..Io::default()
    };
    wal.stage(&io).unwrap();
    wal.commit().unwrap();
}

/// Copies a file or a directory, if it exists.
fn copy(from: &Path, to: &Path) {
    if from.is_dir() {
        fs::create_dir(to).unwrap();
        for item in fs::read_dir(from).unwrap() {
            let name = item.unwrap().file_name();
            copy(&from.join(&name), &to.join(&name));
        }
    } else if from.exists() {
        fs::copy(from, to).unwrap();
    }
}

/// Returns up to where the node knows that it lacks entries.
fn open(dir: &Path, flags: &str) -> Result<Option<Position>, NodeError> {
    let line = format!("server --node-id node1 --port 1 {flags}");
    let args = Args::try_parse_from(line.split_whitespace()).unwrap();
    let home = || DataDir { disk: Arc::new(OsDisk), dir: dir.to_owned() };
    let mut opened = open_state(&args, &home(), "localhost:1")?;
    open_members(&args, &mut opened, home(), None, None)?;
    Ok(opened.core.suspect())
}

#[test]
fn whatever_is_left_of_a_directory_tells_a_single_node_from_a_member() {
    // In the first case, the node has never met the third node of its cluster.
    for (members, met) in [("", "node2"), ("node1 node2 node3", "node2"), ("node1", "")] {
        let whole = tempfile::tempdir().unwrap();
        write_data_dir(whole.path(), members, met);
        let is_single = members == "node1";
        for lost in 0_u32..1 << PARTS.len() {
            let left = (0..PARTS.len()).filter(|part| (lost >> *part) & 1 == 0);
            let left: Vec<&str> = left.flat_map(|part| PARTS[part].split(' ')).collect();
            let is_empty = !left.iter().any(|part| whole.path().join(part).exists());
            for flags in ["--single-node", "--peers b:1,c:1", "--peers b:1,c:1 --join"] {
                let dir = tempfile::tempdir().unwrap();
                left.iter().for_each(|part| copy(&whole.path().join(part), &dir.path().join(part)));
                let opened = open(dir.path(), flags);
                let case = format!("members {members:?}, left {left:?}, {flags}: {opened:?}");
                let fits = is_single == (flags == "--single-node");
                // Nobody can give a single node its log back.
                let has_data = !is_single || left.contains(&"wal");
                assert_eq!(opened.is_ok(), is_empty || fits && has_data, "{case}");
                assert!(is_single || !case.contains("cluster of one"), "{case}");
            }
        }
    }
}

#[test]
fn a_directory_that_was_to_hold_data_does_not_start_empty() {
    let snapshot = "snap-00000000000000000009-00000000000000000001.snap";
    for remnant in [
        "restore.unfinished".to_owned(),
        "restored".to_owned(),
        "snapshots/unfinished.tmp".to_owned(),
        format!("snapshots/{snapshot}"),
        format!("snapshots/damaged-{snapshot}"),
    ] {
        // A first start may have ended right after it had created the log.
        for has_empty_log in [false, true] {
            let dir = tempfile::tempdir().unwrap();
            if has_empty_log {
                write_log(&dir.path().join("wal"), &[]);
            }
            fs::create_dir(dir.path().join("snapshots")).unwrap();
            fs::write(dir.path().join(&remnant), "WWSNAP1\n").unwrap();
            for flags in ["--single-node", "--peers b:1,c:1", "--single-node"] {
                let refused = open(dir.path(), flags).unwrap_err();
                assert_eq!(refused.exit_code(), 6, "{remnant}, {flags}: {refused}");
                assert!(refused.to_string().contains("`server restore`"), "{refused}");
            }
            assert!(dir.path().join(&remnant).exists());
            if has_empty_log {
                let joined = open(dir.path(), "--peers b:1,c:1 --join");
                assert_eq!(joined.is_ok(), remnant != "restore.unfinished", "{remnant}: {joined:?}");
            }
        }
    }
}

#[test]
fn a_cluster_that_shrank_to_one_node_has_no_other_copy_of_a_lost_log() {
    let dir = tempfile::tempdir().unwrap();
    write_data_dir(dir.path(), "node1 -node2", "node2");
    let flags = "--peers node2=b:1";
    open(dir.path(), flags).unwrap();
    fs::remove_dir_all(dir.path().join("wal")).unwrap();
    let refused = open(dir.path(), flags).unwrap_err();
    assert!(matches!(refused, NodeError::Log(WalError::Corrupt(_))), "{refused}");
}

#[test]
fn a_damaged_log_without_a_copy_is_not_changed_whatever_the_flags() {
    let dir = tempfile::tempdir().unwrap();
    write_data_dir(dir.path(), "node1", "");
    damage_is_refused_and_kept(&dir);
}

#[test]
fn the_log_of_a_quarantined_node_has_no_copy() {
    let dir = tempfile::tempdir().unwrap();
    write_data_dir(dir.path(), "node1 node2 node3", "node2");
    evidence::write_quarantine(&OsDisk, dir.path(), "a reason").unwrap();
    damage_is_refused_and_kept(&dir);
}

fn damage_is_refused_and_kept(dir: &tempfile::TempDir) {
    let segment = dir.path().join("wal/wal-000000000001.seg");
    let mut data = fs::read(&segment).unwrap();
    let address = data.windows(7).position(|bytes| bytes == b"node1:1");
    data[address.unwrap()] ^= 1;
    fs::write(&segment, &data).unwrap();
    for flags in ["--single-node", "--peers b:1", "--peers b:1 --join"] {
        let refused = open(dir.path(), flags).unwrap_err();
        assert!(matches!(refused, NodeError::Log(WalError::Corrupt(_))), "{flags}: {refused}");
        assert!(fs::read(&segment).unwrap() == data, "{flags}");
    }
}

#[test]
fn a_commit_index_that_the_log_cannot_account_for_is_a_loss_of_unknown_extent() {
    // The log has three entries of term 1.
    for (term, index, known_in, is_lost) in
        [(1, 3, 1, false), (1, 2, 1, false), (1, 4, 1, true), (2, 3, 2, true), (1, 3, 2, true)]
    {
        let committed = Committed { last: Position { term, index }, known_in };
        let start = |members, met, flags| {
            let dir = tempfile::tempdir().unwrap();
            write_data_dir(dir.path(), members, met);
            fs::remove_dir_all(dir.path().join("snapshots")).unwrap();
            fs::write(dir.path().join("committed"), evidence::committed_text(committed)).unwrap();
            open(dir.path(), flags).map_err(|error| error.exit_code())
        };
        let member = start("node1 node2 node3", "node2", "--peers b:1,c:1");
        assert_eq!(member, Ok(is_lost.then_some(Position::UNKNOWN_LOSS)), "{committed:?}");
        let single = start("node1", "", "--single-node");
        assert_eq!(single.err(), is_lost.then_some(6), "{committed:?}");
    }
}

#[test]
fn a_snapshot_does_not_hide_that_the_log_has_dropped_entries_not_even_after_another_start() {
    let dir = tempfile::tempdir().unwrap();
    write_data_dir(dir.path(), "node1 node2 node3", "node2");
    fs::remove_dir_all(dir.path().join("wal")).unwrap();
    write_log(&dir.path().join("wal"), &[]);
    let committed = Committed { last: Position { term: 1, index: 2 }, known_in: 1 };
    fs::write(dir.path().join("committed"), evidence::committed_text(committed)).unwrap();
    for _ in 0..2 {
        assert_eq!(open(dir.path(), "--peers b:1,c:1").unwrap(), Some(Position::UNKNOWN_LOSS));
    }
}

#[test]
fn a_lease_ends_before_any_follower_may_vote_for_another_leader() {
    assert_eq!(lease_ms(15), 121, "150 ms, less 15 for the ticks, less a tenth");
    for ticks in 5..=6000_u32 {
        let stickiness_ms = u64::from(ticks - 1) * 10 - 5;
        let lease_ms = lease_ms(ticks);
        assert!(lease_ms > 0 && lease_ms * 10 <= stickiness_ms * 9, "{ticks} ticks: {lease_ms} ms");
    }
}
