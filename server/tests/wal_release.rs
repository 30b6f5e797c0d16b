//! Logs whose beginning was replaced by a snapshot.
use std::path::Path;
use std::sync::Arc;

use crate::wal_support::{
    Faults, MemDisk, Rng, append, commit, dir, end, frames, model, open, segment, small, written,
};
use server::raft::{Io, Position};
use server::wal::{Wal, WalError, WalOptions};

#[test]
fn released_segments_go_and_the_log_opens_without_them() {
    let options = small(1024, 4 << 10);
    let ios: Vec<Io> = (1..=12).map(|seq| append(seq, &[seq as u8; 600])).collect();
    for released in 0..=12 {
        let disk = MemDisk::of(written(&ios, &options));
        let snapshot = if released == 0 { Position::default() } else { end(1, released) };
        let reopen = || Wal::open(Arc::new(disk.clone()), &dir(), options.clone(), snapshot).unwrap();
        let segments = disk.state().contents().len();
        let (mut wal, ..) = reopen();
        wal.release(released).unwrap();
        drop(wal);
        let (mut wal, recovered, info) = reopen();
        assert_eq!((info.damage, recovered.suspect), (None, None), "released {released}");
        assert!(recovered.base.index <= released);
        assert_eq!(recovered.entries, model(&ios).entries[recovered.base.index as usize..]);
        assert_eq!(recovered.hard_state, model(&ios).hard_state);
        if released >= 6 {
            assert!(disk.state().contents().len() < segments, "something was removed");
        }
        commit(&mut wal, &Io { seq: 1, hard_state: None, ..append(13, b"more") }).unwrap();
        drop(wal);
        assert_eq!(reopen().1.entries.last().map(|entry| entry.index), Some(13));
    }
}

/// A frame that is larger than a segment needs space twice: for the next segment, and for a larger one in its place.
#[test]
fn a_disk_that_is_full_before_the_first_frame_of_a_segment_leaves_the_last_frame_before_it() {
    const ENOSPC: i32 = 28;
    let options = small(1024, 4 << 10);
    let ios: Vec<Io> = (1..=3).map(|seq| append(seq, &[seq as u8; 600])).collect();
    let disk = MemDisk::default();
    let (mut wal, ..) = open(&disk, &options).unwrap();
    ios.iter().for_each(|io| commit(&mut wal, io).unwrap());
    disk.set_faults(Faults { allocate_in: Some((1, ENOSPC)), ..Faults::default() });
    assert!(commit(&mut wal, &append(4, &[4; 6000])).unwrap_err().is_full());
    wal.release(3).unwrap();
    let reopen = |disk: &MemDisk| Wal::open(Arc::new(disk.clone()), &dir(), options.clone(), end(1, 3));
    let (_, recovered, info) = reopen(&MemDisk::of(disk.state())).unwrap();
    assert_eq!((info.damage, recovered.suspect), (None, None));
    assert_eq!(recovered.hard_state, model(&ios).hard_state);

    disk.set_faults(Faults::default());
    wal.commit().unwrap();
    wal.release(3).unwrap();
    assert!(!disk.state().contents().contains_key(&segment(1)), "it goes once it is not the last");
    drop(wal);
    assert_eq!(reopen(&disk).unwrap().1.entries.len(), 1);
}

/// If the last frame is removed as well, term and vote are lost with it.
#[cfg(any(debug_assertions, feature = "mutants"))]
#[test]
fn a_log_without_its_last_frame_is_not_believed_to_be_whole() {
    use server::mutants::{Mutant, plant_here};
    const ENOSPC: i32 = 28;
    let options = small(1024, 4 << 10);
    let disk = MemDisk::default();
    let (mut wal, ..) = open(&disk, &options).unwrap();
    (1..=3).for_each(|seq| commit(&mut wal, &append(seq, &[seq as u8; 600])).unwrap());
    disk.set_faults(Faults { allocate_in: Some((1, ENOSPC)), ..Faults::default() });
    assert!(commit(&mut wal, &append(4, &[4; 6000])).unwrap_err().is_full());
    plant_here(&[Mutant::M53]);
    let released = wal.release(3);
    plant_here(&[]);
    released.unwrap();
    let reopened = Wal::open(Arc::new(MemDisk::of(disk.state())), &dir(), options, end(1, 3));
    let is_whole =
        reopened.is_ok_and(|(_, recovered, info)| info.damage.is_none() && recovered.suspect.is_none());
    assert!(!is_whole);
}

#[test]
fn a_log_that_begins_behind_every_snapshot_is_not_believed_to_be_whole() {
    let options = small(1024, 4 << 10);
    let ios: Vec<Io> = (1..=12).map(|seq| append(seq, &[seq as u8; 600])).collect();
    let disk = MemDisk::of(written(&ios, &options));
    let (mut wal, ..) = open(&disk, &options).unwrap();
    wal.release(9).unwrap();
    drop(wal);
    // The snapshot is lost: the node has nothing, but it knows what it acknowledged.
    let (_, recovered, info) = open(&disk, &options).unwrap();
    assert_eq!((recovered.base, recovered.entries.len()), (Position::default(), 0));
    assert_eq!(recovered.suspect, Some(end(1, 12)));
    assert!(info.damage.is_some());
    assert_eq!(open(&disk, &options).unwrap().1, recovered, "and knows it the next time");
}

#[test]
fn a_snapshot_that_the_log_does_not_reach_or_contradicts_replaces_it() {
    let options = small(1024, 8 << 10);
    let ios: Vec<Io> = (1..=5).map(|seq| append(seq, b"x")).collect();
    for snapshot in [end(2, 9), end(2, 3)] {
        let disk = MemDisk::of(written(&ios, &options));
        let reopen = || Wal::open(Arc::new(disk.clone()), &dir(), options.clone(), snapshot).unwrap();
        for _ in 0..2 {
            let (_, recovered, _) = reopen();
            assert_eq!((recovered.base, recovered.entries.len(), recovered.suspect), (snapshot, 0, None));
        }
        let mut next = append(snapshot.index + 1, b"y");
        next.seq = 1;
        next.entries = [server::raft::Entry { term: 2, ..next.entries[0].clone() }].into();
        next.hard_state = Some(server::raft::HardState { term: 2, vote: None });
        commit(&mut reopen().0, &next).unwrap();
        assert_eq!(reopen().1.entries.len(), 1);
    }
}

#[test]
fn configurations_resets_and_trust_are_read_back() {
    let options = small(1024, 8 << 10);
    let disk = MemDisk::default();
    let (mut wal, ..) = open(&disk, &options).unwrap();
    let mut first = append(1, b"members");
    let mut entry = first.entries[0].clone();
    entry.kind = server::raft::EntryKind::Configuration;
    first.entries = [entry.clone()].into();
    commit(&mut wal, &first).unwrap();
    drop(wal);
    assert_eq!(open(&disk, &options).unwrap().1.entries, [entry]);
    let (mut wal, ..) = open(&disk, &options).unwrap();
    let reset = Io { seq: 1, reset: Some(end(1, 40)), ..append(41, b"behind") };
    commit(&mut wal, &Io { hard_state: None, ..reset }).unwrap();
    drop(wal);
    let found = Wal::open(Arc::new(disk.clone()), &dir(), options.clone(), end(1, 40)).unwrap().1;
    assert_eq!((found.base, found.entries.len(), found.entries[0].index), (end(1, 40), 1, 41));
}

/// A power cut at any moment of a release or a reset leaves the log as it was before or after.
#[test]
fn a_power_cut_while_segments_are_released_leaves_the_log_whole() {
    let mut rng = Rng::new(testkit::seed_or(15));
    let options = small(1024, 4 << 10);
    let ios: Vec<Io> = (1..=12).map(|seq| append(seq, &[seq as u8; 600])).collect();
    let disk = MemDisk::of(written(&ios, &options));
    let (mut wal, ..) = open(&disk, &options).unwrap();
    disk.record_images();
    wal.release(10).unwrap();
    commit(&mut wal, &Io { seq: 1, hard_state: None, ..append(13, b"more") }).unwrap();
    drop(wal);
    for state in disk.take_images() {
        for percent in [0, 30, 70, 100] {
            let cut = MemDisk::of(state.power_cut(&mut rng, |rng| rng.chance(percent)));
            let (_, recovered, info) = Wal::open(Arc::new(cut), &dir(), options.clone(), end(1, 10)).unwrap();
            assert_eq!((info.damage, recovered.suspect), (None, None));
            assert!(recovered.base.index <= 10);
            let last = recovered.entries.last().unwrap().index;
            assert!((12..=13).contains(&last), "{last}");
        }
    }
}

#[test]
fn a_sector_that_lies_where_another_belongs_is_known_wherever_the_log_begins() {
    // In one segment, and in several.
    assert!(misdirect_sectors(&without_beginning(9), 9) > 20);
    assert!(misdirect_sectors(&without_beginning(16), 16) > 300);
}

#[test]
fn a_sector_that_lies_where_another_belongs_is_known_in_a_log_that_was_damaged_before() {
    let disk = without_beginning(9);
    for round in 1..=2 {
        let mut image = disk.state();
        let number = (1..).find(|number| image.contents().contains_key(&segment(*number)));
        let number = number.unwrap();
        let (at, _) = frames(&image, number, 512)[1];
        image.damage(&segment(number), |data| data[at + 120] ^= 1);
        let damaged = MemDisk::of(image);
        let opened = Wal::open(Arc::new(damaged.clone()), &dir(), options(), end(1, 6)).unwrap();
        assert!(opened.2.damage.is_some());
        drop(opened);
        assert!(misdirect_sectors(&damaged, 9) > 5, "round {round}");
    }
}

fn options() -> WalOptions {
    small(512, 4 << 10)
}

/// A log of this many entries of which a snapshot holds the first six.
fn without_beginning(entries: u64) -> MemDisk {
    let ios: Vec<Io> =
        (1..=entries).map(|seq| append(seq, &vec![seq as u8; seq as usize * 211 % 900])).collect();
    let disk = MemDisk::of(written(&ios, &options()));
    let (mut wal, ..) = open(&disk, &options()).unwrap();
    wal.release(6).unwrap();
    disk
}

/// Puts every sector of a log that had `entries` over every other one. Returns how often something was known to be missing.
fn misdirect_sectors(disk: &MemDisk, entries: u64) -> usize {
    let (state, snapshot) = (disk.state(), end(1, 6));
    let reopen = |disk: MemDisk| Wal::open(Arc::new(disk), &dir(), options(), snapshot);
    let whole = reopen(MemDisk::of(state.clone())).unwrap().1;
    let segments = state.contents().into_iter().filter(|(path, _)| !is_aside(path));
    let sectors = segments.flat_map(|(path, data)| {
        let frames = data[512..].chunks(512).map(<[u8]>::to_vec).zip(1..);
        let frames: Vec<_> = frames.filter(|(sector, _)| sector.iter().any(|byte| *byte != 0)).collect();
        frames.into_iter().map(move |(sector, number)| (path.clone(), number * 512, sector))
    });
    let sectors: Vec<_> = sectors.collect();
    let mut known = 0;
    for (path, at, old) in &sectors {
        for (_, from, new) in sectors.iter().filter(|(_, _, new)| new != old) {
            let mut image = state.clone();
            image.damage(path, |data| data[*at..at + 512].copy_from_slice(new));
            let hint = format!("the sector at {from} lies at {at} of {path:?}");
            let (_, recovered, _) =
                reopen(MemDisk::of(image)).unwrap_or_else(|error| panic!("{hint}: {error}"));
            assert_eq!(recovered.hard_state, whole.hard_state, "{hint}");
            if !(recovered == whole) {
                assert_eq!(recovered.suspect, Some(end(1, entries)), "{hint}");
            }
            known += usize::from(recovered.suspect.is_some());
        }
    }
    known
}

/// Whether a file is one that was damaged and kept.
fn is_aside(path: &Path) -> bool {
    path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("damaged-"))
}

#[test]
fn the_only_copy_of_a_log_whose_snapshot_is_lost_is_refused_and_kept() {
    let options = small(1024, 4 << 10);
    let ios: Vec<Io> = (1..=12).map(|seq| append(seq, &[seq as u8; 600])).collect();
    let disk = MemDisk::of(written(&ios, &options));
    let (mut wal, ..) = open(&disk, &options).unwrap();
    wal.release(8).unwrap();
    drop(wal);
    let mut alone = options.clone();
    alone.only_copy = true;
    let before = disk.state().contents();
    let refused = open(&disk, &alone).map(drop).unwrap_err();
    assert!(matches!(refused, WalError::Corrupt(_)), "{refused}");
    assert_eq!(disk.state().contents(), before);
    assert!(open(&disk, &options).unwrap().2.damage.is_some(), "others have it");
}
