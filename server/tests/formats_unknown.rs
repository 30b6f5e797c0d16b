//! Data written by another release is reported as such, never as damage, and is left unchanged.
use crate::common;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::wal_support::{DiskState, MemDisk, append, commit, frames, open, segment, small, written};
use server::disk::{Disk as _, OsDisk};
use server::kv::Store;
use server::raft::{Entry, Position, SnapshotMeta};
use server::snapshot::{SnapshotDir, SnapshotError};
use server::wal::{Wal, WalError, WalOptions};

/// A log of two segments with several frames in each.
fn log() -> DiskState {
    let ios: Vec<_> = (1..=12).map(|seq| append(seq, &[seq as u8; 500])).collect();
    written(&ios, &options())
}

fn options() -> WalOptions {
    small(1024, 8 << 10)
}

fn put(data: &mut [u8], at: usize, bytes: &[u8]) {
    data[at..at + bytes.len()].copy_from_slice(bytes);
}

/// Changes a header of a segment, and its copy, and makes its checksum right again.
fn change_segment(data: &mut [u8], copies: &[usize], at: usize, bytes: &[u8]) {
    for copy in copies {
        let header = &mut data[copy * 512..(copy + 1) * 512];
        put(header, at, bytes);
        let crc = crc32c::crc32c(&header[12..]);
        put(header, 8, &crc.to_le_bytes());
    }
}

/// Like `change_segment`, for the header of the frame in `frame`.
fn change_frame(frame: &mut [u8], at: usize, bytes: &[u8]) {
    put(frame, at, bytes);
    let crc = crc32c::crc32c(&frame[8..112]);
    put(frame, 4, &crc.to_le_bytes());
    let copy = frame.len() - 112;
    frame.copy_within(..112, copy);
}

/// Opens the log after a change of segment 2 and expects that it is refused with the error `expected`, and left unchanged.
fn refused(change: impl FnOnce(&mut Vec<u8>), expected: &str) {
    let mut state = log();
    state.damage(&segment(2), change);
    let disk = MemDisk::of(state.clone());
    let error = open(&disk, &options()).map(drop).unwrap_err();
    let said = error.to_string();
    assert!(matches!(error, WalError::Version { .. } | WalError::UnknownPart { .. }), "{said}");
    for part in [expected, "wal-000000000002.seg", "format 2", "start the version that wrote it"] {
        assert!(said.contains(part), "no {part:?} in: {said}");
    }
    assert!(disk.state().contents() == state.contents(), "nothing is changed");
}

/// The byte range of the second frame of segment 2.
fn second_frame() -> std::ops::Range<usize> {
    let frames = frames(&log(), 2, 1024);
    frames[1].0..frames[2].0
}

#[test]
fn a_segment_of_another_version_is_refused_also_if_one_of_its_headers_is_damaged() {
    let version_3 = 3_u32.to_le_bytes();
    refused(|data| change_segment(data, &[0, 1], 12, &version_3), "log format 3");
    refused(
        |data| {
            change_segment(data, &[0, 1], 12, &version_3);
            data[100] ^= 1;
        },
        "log format 3",
    );
}

#[test]
fn a_frame_of_another_format_or_with_flags_of_another_release_is_refused() {
    let frame = second_frame();
    refused(|data| change_frame(&mut data[frame.clone()], 0, b"WWF3"), "a frame of format 3");
    // The header of another format may be longer, so that its checksum does not match.
    refused(
        |data| {
            put(data, frame.start, b"WWF3....");
            let copy = frame.end - 112;
            put(data, copy, b"WWF3....");
        },
        "a frame of format 3",
    );
    refused(
        |data| change_frame(&mut data[frame.clone()], 52, &4_u32.to_le_bytes()),
        "a frame with the flags 0x4",
    );
}

#[test]
fn a_frame_of_another_release_behind_damage_keeps_the_damage_from_being_cut_off() {
    let frame = second_frame();
    refused(
        |data| {
            change_frame(&mut data[frame.clone()], 52, &4_u32.to_le_bytes());
            data[1024..1536].fill(0);
            data[frame.start - 512..frame.start].fill(0);
        },
        "a frame with the flags 0x4",
    );
}

#[test]
fn a_record_of_another_release_is_refused() {
    let frame = second_frame();
    refused(
        |data| {
            let frame = &mut data[frame.clone()];
            frame[112] = 9;
            let len = u32::from_le_bytes(frame[36..40].try_into().unwrap()) as usize;
            let crc = crc32c::crc32c(&frame[112..112 + len]);
            change_frame(frame, 40, &crc.to_le_bytes());
        },
        "a record of kind 9",
    );
}

/// The hard case: the bit is in a version field, and outside some of the checksums.
#[test]
fn a_flipped_bit_in_a_version_is_damage_that_the_copy_makes_up_for() {
    let frame = second_frame();
    for at in [12, frame.start + 3] {
        for bit in 0..8 {
            let mut state = log();
            state.damage(&segment(2), |data| data[at] ^= 1 << bit);
            let (_, recovered, info) = open(&MemDisk::of(state), &options()).unwrap();
            assert_eq!((recovered.entries.len(), info.mended), (12, 1), "byte {at} bit {bit}");
        }
    }
}

fn snapshots() -> PathBuf {
    PathBuf::from("/data/snapshots")
}

/// A disk with one snapshot, and where it is.
fn snapshot() -> (DiskState, PathBuf) {
    let disk = MemDisk::default();
    let (dir, _) = SnapshotDir::open(Arc::new(disk.clone()), &snapshots()).unwrap();
    write_snapshot(&dir);
    let path = snapshots().join(&disk.list(&snapshots()).unwrap()[0]);
    (disk.state(), path)
}

fn write_snapshot(dir: &SnapshotDir) {
    let mut store = Store::default();
    let empty = Entry { term: 1, index: 1, ..Entry::default() };
    store.apply(&empty);
    let last = Position { term: 1, index: 1 };
    let meta = SnapshotMeta { last, configuration: None };
    dir.write(&store.freeze().unwrap(), meta).unwrap();
}

/// A chunk of a snapshot.
fn chunk(number: u32, kind: u32, payload: &[u8]) -> Vec<u8> {
    let mut chunk = Vec::new();
    for value in [payload.len() as u32, number, kind] {
        chunk.extend_from_slice(&value.to_le_bytes());
    }
    chunk.extend_from_slice(&crc32c::crc32c(&chunk).to_le_bytes());
    chunk.extend_from_slice(&crc32c::crc32c(payload).to_le_bytes());
    [&chunk, payload].concat()
}

#[test]
fn a_snapshot_of_another_release_is_refused_and_left_where_it_is() {
    let (whole, path) = snapshot();
    let format_2 = [&b"WWSNAP2\n"[..], &chunk(0, 1, b"who knows")].concat();
    let new_chunk = [&b"WWSNAP1\n"[..], &chunk(0, 1, b""), &chunk(1, 4, b"news")].concat();
    for (bytes, expected) in [(format_2, "snapshot format 2"), (new_chunk, "a chunk of kind 4")] {
        let mut state = whole.clone();
        state.damage(&path, |data| *data = bytes);
        let disk = MemDisk::of(state.clone());
        let opened = SnapshotDir::open(Arc::new(disk.clone()), &snapshots());
        let error = opened.map(drop).unwrap_err();
        let said = error.to_string();
        assert!(matches!(error, SnapshotError::Unknown { .. }), "{said}");
        for part in [expected, path.to_str().unwrap(), "format 1", "start the version that wrote it"] {
            assert!(said.contains(part), "no {part:?} in: {said}");
        }
        assert!(disk.state().contents() == state.contents(), "nothing is changed");
    }
}

/// The snapshots are read first. Their damage is handled only if the log is of this version, too.
#[tokio::test]
async fn a_node_changes_nothing_in_the_directory_of_another_release() {
    let temporary = tempfile::tempdir().unwrap();
    let data_dir = temporary.path().join("node1");
    let disk = || Arc::new(OsDisk);
    let log = small(4096, 64 << 10);
    drop(Wal::open(disk(), &data_dir.join("wal"), log, Position::default()).unwrap());
    let path = data_dir.join("wal/wal-000000000001.seg");
    let mut data = fs::read(&path).unwrap();
    change_segment(&mut data, &[0, 1], 12, &3_u32.to_le_bytes());
    fs::write(&path, data).unwrap();
    let (dir, _) = SnapshotDir::open(disk(), &data_dir.join("snapshots")).unwrap();
    write_snapshot(&dir);
    for name in disk().list(&data_dir.join("snapshots")).unwrap() {
        fs::write(data_dir.join("snapshots").join(name), "damaged").unwrap();
    }
    fs::write(data_dir.join("snapshots/unfinished.tmp"), "begun").unwrap();
    leaves_alone(&data_dir, "log format 3").await;
}

/// The format is the same, but a later version has commands that this one does not know.
#[tokio::test]
async fn a_node_does_not_start_on_a_command_of_another_release() {
    let temporary = tempfile::tempdir().unwrap();
    let data_dir = temporary.path().join("node1");
    let (mut wal, ..) =
        Wal::open(Arc::new(OsDisk), &data_dir.join("wal"), small(4096, 64 << 10), Position::default())
            .unwrap();
    // Field 15 of a `Command`, with two bytes.
    for io in [append(1, &[]), append(2, &[15 << 3 | 2, 2, 7, 7])] {
        commit(&mut wal, &io).unwrap();
    }
    drop(wal);
    fs::create_dir(data_dir.join("snapshots")).unwrap();
    leaves_alone(&data_dir, "entry 2 of the log").await;
}

/// A node refuses to start on this directory, for this reason, and changes nothing.
async fn leaves_alone(data_dir: &Path, reason: &str) {
    let contents = || ["wal", "snapshots"].map(|name| common::contents(&data_dir.join(name)));
    let before = contents();
    let said = common::Node::start("node1", data_dir, "--port 0 --single-node").refuses_with(5).await;
    assert!(said.contains(reason) && said.contains("start the version that wrote it"), "{said}");
    assert!(contents() == before, "{said}");
}
