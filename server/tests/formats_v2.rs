//! Version 2 of everything on disk, as a released program wrote it: `formats/v2/README.md` says how.
//!
//! A test that fails here says that directories of that release are not read any more, or that something else is written under the same
//! version. Changing the stored files fixes neither.
use crate::common;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::wal_support::{MemDisk, commit, dir, end, segment, small};
use flate2::read::GzDecoder;
use server::disk::OsDisk;
use server::identity::Identity;
use server::kv::Versioned;
use server::raft::{Configuration, Entry, EntryKind, HardState, Io, NodeId, Position};
use server::snapshot::SnapshotDir;
use server::wal::frame::{FrameHeader, HEADER_BYTES};
use server::wal::{Wal, WalOptions};
use tempfile::TempDir;

const OTHER_BYTES: &str =
    "this is not what version 2 writes: it needs a number of its own, see tests/formats/v2/README.md";

pub(crate) fn stored(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/formats").join(name)
}

fn unzipped(path: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    GzDecoder::new(File::open(path).unwrap()).read_to_end(&mut bytes).unwrap();
    bytes
}

pub(crate) fn unpack(from: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for item in fs::read_dir(from).unwrap() {
        let path = item.unwrap().path();
        let name = path.file_name().unwrap();
        if path.is_dir() {
            unpack(&path, &to.join(name));
        } else if path.extension().is_some_and(|end| end == "gz") {
            fs::write(to.join(path.file_stem().unwrap()), unzipped(&path)).unwrap();
        } else {
            fs::copy(&path, to.join(name)).unwrap();
        }
    }
}

/// A copy of a stored data directory, and where it is.
fn copy(name: &str) -> (TempDir, PathBuf) {
    let temporary = tempfile::tempdir().unwrap();
    let data_dir = temporary.path().join("node3");
    unpack(&stored(name), &data_dir);
    (temporary, data_dir)
}

fn deleted(index: u64) -> Versioned {
    Versioned { value: None, index }
}

fn voters(configuration: &Configuration) -> Vec<&str> {
    let members = configuration.members.values().filter(|member| member.voter);
    let mut names: Vec<&str> = members.map(|member| &*member.name).collect();
    names.sort_unstable();
    names
}

#[test]
fn a_stored_directory_holds_what_its_release_said_of_it() {
    let (_temporary, data_dir) = copy("v2/node3");
    let (_, found) = SnapshotDir::open(Arc::new(OsDisk), &data_dir.join("snapshots")).unwrap();
    assert!(found.damaged.is_empty(), "{:?}", found.damaged);
    let (snapshot, mut store) = found.newest.unwrap();
    assert_eq!((snapshot.meta.last, store.digest()), (end(4, 24), 0xfc79_24f7_0e7e_92b7));
    assert_eq!(store.sessions(), 2);
    assert_eq!((store.get("pear"), store.get("quince")), (deleted(10), deleted(17)));
    let configuration = snapshot.meta.configuration.unwrap();
    assert_eq!(voters(&configuration), ["node1", "node2", "node3"]);
    assert_eq!(configuration.removed, BTreeSet::from(["node4".into()]));

    let options = WalOptions::new("node3");
    let (wal, log, info) =
        Wal::open(Arc::new(OsDisk), &data_dir.join("wal"), options, snapshot.meta.last).unwrap();
    assert_eq!((info.damage, info.cut, info.mended), (None, None, 0));
    let vote = Some(NodeId::of("node2"));
    assert_eq!(log.hard_state, HardState { term: 5, vote });
    assert_eq!((log.base, log.suspect), (end(4, 24), Some(end(5, 49))));
    log.entries.iter().for_each(|entry| drop(store.apply(entry)));
    assert_eq!(
        (store.applied(), store.digest()),
        (46, 0x4a18_2bb8_3603_3ce4),
        "the digest that the leader of the cluster had there"
    );
    drop(wal);
    let left = fs::read_dir(data_dir.join("wal")).unwrap();
    let unfinished =
        left.filter(|item| item.as_ref().unwrap().path().extension().unwrap_or_default() == "tmp");
    assert_eq!(unfinished.count(), 0, "what `kill -9` left half done is removed");
}

#[test]
fn a_stored_directory_knows_its_cluster_its_starts_and_where_members_have_moved() {
    let (_temporary, data_dir) = copy("v2-identity/node3");
    let (_, found) = SnapshotDir::open(Arc::new(OsDisk), &data_dir.join("snapshots")).unwrap();
    let (snapshot, store) = found.newest.unwrap();
    assert_eq!(snapshot.meta.last, end(1, 4));
    assert_eq!(store.cluster_id(), 0x7d04_ebe3_ddeb_df7c);
    let configuration = snapshot.meta.configuration.unwrap();
    let members: BTreeSet<_> = configuration
        .members
        .values()
        .map(|member| (&*member.name, &*member.address, member.store_id, member.moved))
        .collect();
    let expected = [
        ("node1", "localhost:31911", 0xf2e6_a9d4_b891_502d, false),
        ("node2", "localhost:31912", 0xa0ee_f3c2_3fcd_4a9f, false),
        ("node3", "localhost:31914", 0x2b55_b307_ab79_5a49, true),
    ];
    assert_eq!(members, BTreeSet::from(expected));
    let identity = Identity::open(&OsDisk, &data_dir, || 1).unwrap();
    let expected = Identity {
        store_id: 0x2b55_b307_ab79_5a49,
        cluster_id: 0x7d04_ebe3_ddeb_df7c,
        address: "localhost:31914".to_owned(),
        incarnations: vec![0x0000_0001_2e29_0467, 0x0000_0002_1b0f_72d1],
        last_met: [("node1", 0x0000_0001_2560_bd9a), ("node2", 0x0000_0001_15d5_343e)]
            .map(|(name, met)| (name.to_owned(), met))
            .into(),
        ..Identity::default()
    };
    assert_eq!(identity, expected);
}

/// The node gets flags that it refuses after it has read all files, and before it dials any peer.
#[tokio::test]
async fn the_program_takes_the_stored_directory_for_that_of_a_node_of_three() {
    let (_temporary, data_dir) = copy("v2/node3");
    let mut node = common::Node::start("node3", &data_dir, "--port 0 --single-node");
    let said = node.refuses_with(2).await;
    assert!(said.contains("a cluster with 3 voters"), "{said}");
    let identity = fs::read_to_string(data_dir.join("identity")).unwrap();
    assert!(identity.contains("a7cdc0ffe4af0b89"), "{identity}");
    let peers = fs::read_to_string(data_dir.join("peers")).unwrap();
    assert!(peers.contains("node1 a75355cd414a1688"), "{peers}");
}

/// The length of the fixed part of a record, by kind: the table in `wal/record.rs`, written down a second time.
const HEADS: [usize; 9] = [0, 18, 9, 21, 21, 17, 17, 1, 79];

/// The kinds of the records in a segment, read by nothing but that table.
fn kinds(segment: &[u8], align_bytes: usize) -> BTreeSet<u8> {
    let number = |at: usize| u32::from_le_bytes(segment[at..at + 4].try_into().unwrap()) as usize;
    let (mut kinds, mut frame) = (BTreeSet::new(), align_bytes);
    while let Some(header) = segment.get(frame..).and_then(FrameHeader::parse) {
        let (mut record, end) = (frame + HEADER_BYTES, frame + header.frame_len());
        while record < end {
            let kind = segment[record];
            record += HEADS[usize::from(kind)]
                + match kind {
                    3 | 4 => number(record + 1),
                    8 => 16 * number(record + 75),
                    _ => 0,
                };
            kinds.insert(kind);
        }
        assert_eq!(record, end, "the records fill the frame at {frame}");
        frame += header.extent_bytes(align_bytes);
    }
    kinds
}

#[test]
fn the_stored_logs_hold_every_kind_of_record() {
    let every = BTreeSet::from([1, 2, 3, 4, 5, 6, 7, 8]);
    let released = unzipped(&stored("v2/node3/wal/wal-000000000001.seg.gz"));
    assert_eq!(kinds(&released, 4096), every);
    assert_eq!(kinds(&unzipped(&stored("v2/every-record.seg.gz")), 512), every);
}

/// A small log with every kind of record, as it is written now.
fn every_record() -> Vec<u8> {
    let disk = MemDisk::default();
    let open = |snapshot| Wal::open(Arc::new(disk.clone()), &dir(), small(512, 8 << 10), snapshot).unwrap();
    let entry = |term, index, kind| Entry { term, index, kind, payload: vec![index as u8; 40].into() };
    let hard_state = |term, vote| Some(HardState { term, vote });
    let mut wal = open(Position::default()).0;
    let first = Io {
        seq: 1,
        hard_state: hard_state(1, Some(NodeId::of("node2"))),
        entries: [entry(1, 1, EntryKind::Command), entry(1, 2, EntryKind::Configuration)].into(),
        ..Io::default()
    };
    let second = Io {
        seq: 2,
        hard_state: hard_state(2, None),
        truncate_from: Some(2),
        entries: [entry(2, 2, EntryKind::Command)].into(),
        ..Io::default()
    };
    [first, second].iter().for_each(|io| commit(&mut wal, io).unwrap());
    drop(wal);
    // Open with a snapshot beyond the end of the log, then without it, and then mark the log as recovered.
    drop(open(end(2, 5)));
    let mut wal = open(Position::default()).0;
    let back =
        Io { seq: 1, entries: [entry(2, 1, EntryKind::Command)].into(), trusted: true, ..Io::default() };
    commit(&mut wal, &back).unwrap();
    drop(wal);
    disk.state().contents()[&segment(1)].clone()
}

#[test]
fn the_log_is_written_as_version_2() {
    assert!(every_record() == unzipped(&stored("v2/every-record.seg.gz")), "{OTHER_BYTES}");
}

#[test]
fn a_snapshot_is_written_as_version_2() {
    let (temporary, data_dir) = copy("v2/node3");
    let snapshots = data_dir.join("snapshots");
    let contents = |dir: &Path| -> BTreeMap<_, _> {
        let items = fs::read_dir(dir).unwrap().map(|item| item.unwrap());
        items.map(|item| (item.file_name(), fs::read(item.path()).unwrap())).collect()
    };
    let as_stored = contents(&snapshots);
    let (_, found) = SnapshotDir::open(Arc::new(OsDisk), &snapshots).unwrap();
    let (read, mut store) = found.newest.unwrap();
    let again = temporary.path().join("again");
    let (writer, _) = SnapshotDir::open(Arc::new(OsDisk), &again).unwrap();
    writer.write(&store.freeze().unwrap(), read.meta).unwrap();
    assert!(contents(&again) == as_stored, "{OTHER_BYTES}");
}
