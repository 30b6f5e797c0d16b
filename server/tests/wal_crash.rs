//! Power cuts: every moment, many subsets of what was not synced. Nothing acknowledged may be lost, and no torn write
//! may be called damage.
use crate::wal_support;
use std::sync::mpsc::channel;

use crate::wal_support::{DiskState, MemDisk, Rng, commit, model, open, small, workload};
use server::raft::Io;
use server::wal::{WalOptions, WalThread};

/// Up to this many sectors every subset is tried; beyond it, a sample of as many.
const EXHAUSTIVE_SECTORS: usize = 5;
const SAMPLES: u64 = 1 << EXHAUSTIVE_SECTORS;

/// Every power cut of `state`: what the disk may hold afterwards.
fn images(state: &DiskState, rng: &mut Rng) -> Vec<DiskState> {
    let sectors = state.sectors_at_risk();
    let exhaustive = sectors <= EXHAUSTIVE_SECTORS;
    let count = if exhaustive { 1 << sectors } else { SAMPLES };
    (0..count)
        .map(|subset: u64| {
            let percent = [2, 50, 98][(subset % 3) as usize];
            let mut bit = 0;
            state.power_cut(rng, |rng| {
                bit += 1;
                if exhaustive { subset >> (bit - 1) & 1 == 1 } else { rng.chance(percent) }
            })
        })
        .collect()
}

/// Opens `image`, expecting a state between the last acknowledged and the last submitted request, and returns how many
/// requests were in it.
fn survives(image: &DiskState, options: &WalOptions, ios: &[Io], acked: usize, hint: &str) -> usize {
    let disk = MemDisk::of(image.clone());
    let (_, recovered, info) =
        open(&disk, options).unwrap_or_else(|error| panic!("{hint}: a power cut was called damage: {error}"));
    let held = (acked..=ios.len()).find(|n| model(&ios[..*n]) == recovered);
    held.unwrap_or_else(|| panic!("{hint}: {acked} were acknowledged, found {recovered:?}, {info:?}"))
}

/// Every state of a disk, with the number of requests acknowledged in it. `acked_from` has the first state of each number.
fn with_acknowledged(disk: &MemDisk, acked_from: &[(usize, usize)]) -> Vec<(DiskState, usize)> {
    let acked = |at: usize| acked_from.iter().rev().find(|(from, _)| at >= *from).map_or(0, |(_, n)| *n);
    let states = disk.take_images().into_iter().enumerate();
    states.map(|(at, state)| (state, acked(at))).collect()
}

/// Runs `ios` on a fresh disk, one group each of random size, and returns every state of the disk with the number of
/// requests acknowledged in it.
fn run(ios: &[Io], options: &WalOptions, rng: &mut Rng) -> Vec<(DiskState, usize)> {
    let disk = MemDisk::default();
    disk.record_images();
    let (mut wal, _, _) = open(&disk, options).unwrap();
    let mut acked_from = vec![(disk.images_so_far(), 0)];
    let mut done = 0;
    while done < ios.len() {
        let group = (1 + rng.below(3) as usize).min(ios.len() - done);
        for io in &ios[done..done + group] {
            wal.stage(io).unwrap();
        }
        wal.commit().unwrap();
        done += group;
        // The image taken last is the one after the sync.
        acked_from.push((disk.images_so_far() - 1, done));
    }
    drop(wal);
    with_acknowledged(&disk, &acked_from)
}

/// Like `run`, with the log's thread, which prepares segments ahead while it writes. The interleaving is not determined by the seed,
/// the verdict is.
fn run_threaded(ios: &[Io], options: &WalOptions) -> Vec<(DiskState, usize)> {
    let disk = MemDisk::default();
    disk.record_images();
    let (wal, _, _) = open(&disk, options).unwrap();
    let mut acked_from = vec![(disk.images_so_far(), 0)];
    let (report, reports) = channel();
    let watched = disk.clone();
    let handle = WalThread::start(wal, move |outcome| {
        // Whatever changes from here on happens after the acknowledgement.
        report.send((watched.images_so_far(), outcome.unwrap() as usize)).unwrap();
    });
    for io in ios {
        handle.submit(io.clone());
    }
    handle.shutdown();
    acked_from.extend(reports.iter());
    with_acknowledged(&disk, &acked_from)
}

#[test]
fn no_power_cut_loses_what_was_acknowledged_while_segments_are_prepared_ahead() {
    let mut rng = Rng::new(testkit::seed_or(7));
    let mut options = small(512, 8 << 10);
    options.group_bytes_max = 1500;
    let ios = workload(&mut rng, 100, 900);
    let mut tried = 0;
    for (at, (state, acked)) in run_threaded(&ios, &options).into_iter().enumerate() {
        for image in images(&state, &mut rng) {
            survives(&image, &options, &ios, acked, &format!("change {at}"));
            tried += 1;
        }
    }
    assert!(tried > 100, "{tried}");
}

fn every_power_cut(align_bytes: u32, segment_bytes: u64, payload_max: u64, seed: u64) {
    let mut rng = Rng::new(testkit::seed_or(seed));
    let options = small(align_bytes, segment_bytes);
    let ios = workload(&mut rng, 100, payload_max);
    let mut torn = 0;
    let mut tried = 0;
    for (at, (state, acked)) in run(&ios, &options, &mut rng).into_iter().enumerate() {
        for image in images(&state, &mut rng) {
            let hint = format!("align {align_bytes}, change {at}");
            let held = survives(&image, &options, &ios, acked, &hint);
            torn += usize::from(held == acked);
            tried += 1;
        }
    }
    println!("{tried} images, {torn} without anything unacknowledged");
    // The counts depend on the seed; every seed covers both outcomes well.
    assert!(tried > 300 && torn > 50 && tried - torn > 20, "{tried}, {torn}");
}

#[test]
fn no_power_cut_loses_what_was_acknowledged_on_sectors() {
    every_power_cut(512, 8 << 10, 900, 1);
}

#[test]
fn no_power_cut_loses_what_was_acknowledged_on_pages() {
    every_power_cut(4096, 32 << 10, 3000, 2);
}

#[test]
fn no_power_cut_loses_what_was_acknowledged_when_frames_outgrow_the_segments() {
    every_power_cut(512, 2 << 10, 3000, 3);
}

#[test]
fn a_power_cut_during_recovery_loses_nothing_and_recovery_goes_on_after_it() {
    let mut rng = Rng::new(testkit::seed_or(4));
    let options = small(512, 8 << 10);
    let ios = workload(&mut rng, 16, 900);
    let mut second_cuts = 0;
    for (at, (state, acked)) in run(&ios, &options, &mut rng).into_iter().enumerate() {
        let crashed = state.power_cut(&mut rng, |rng| rng.chance(50));
        let disk = MemDisk::of(crashed);
        disk.record_images();
        let (mut wal, recovered, _) = open(&disk, &options).unwrap();
        // Entries that a recovery has returned must never be lost: the node may have acknowledged them since.
        let held = (acked..=ios.len()).find(|n| model(&ios[..*n]) == recovered).unwrap();
        let opened = disk.images_so_far();
        for io in &ios[held..] {
            commit(&mut wal, io).unwrap();
        }
        drop(wal);
        for (step, state) in disk.take_images().into_iter().enumerate() {
            let floor = if step + 1 >= opened { held } else { acked };
            for _ in 0..4 {
                let image = state.power_cut(&mut rng, |rng| rng.chance(50));
                survives(&image, &options, &ios, floor, &format!("change {at}, then {step}"));
                second_cuts += 1;
            }
        }
    }
    assert!(second_cuts > 1000, "{second_cuts}");
}

#[test]
fn a_killed_process_loses_nothing_that_it_wrote_even_if_the_power_goes_after_the_restart() {
    // kill -9 leaves the system's cache alone: the last frame is read back although it was never synced. What is read
    // back is built upon, so opening must make it durable.
    let mut rng = Rng::new(testkit::seed_or(5));
    let options = small(512, 8 << 10);
    let ios = workload(&mut rng, 12, 900);
    for (at, (state, _)) in run(&ios, &options, &mut rng).into_iter().enumerate() {
        let disk = MemDisk::of(state);
        let (wal, recovered, _) = open(&disk, &options).unwrap();
        drop(wal);
        let dark = disk.state().power_cut(&mut rng, |_| false);
        let (_, again, info) = open(&MemDisk::of(dark), &options).unwrap();
        assert_eq!(again, recovered, "change {at}");
        assert_eq!(info.cut, None, "change {at}");
    }
}

#[test]
fn a_torn_tail_is_reported_with_its_place() {
    let options = small(512, 8 << 10);
    let disk = MemDisk::default();
    let (mut wal, _, _) = open(&disk, &options).unwrap();
    commit(&mut wal, &wal_support::append(1, b"kept")).unwrap();
    disk.record_images();
    commit(&mut wal, &wal_support::append(2, &[7; 1500])).unwrap();
    drop(wal);
    let written = disk.take_images().into_iter().next().unwrap();
    assert_eq!(written.sectors_at_risk(), 4);
    let mut nth = 0;
    let image = written.power_cut(&mut Rng::new(testkit::seed_or(6)), |_| {
        nth += 1;
        nth == 2
    });
    let disk = MemDisk::of(image);
    let (_, recovered, info) = open(&disk, &options).unwrap();
    assert_eq!(recovered.entries.len(), 1);
    assert_eq!((info.segments, info.frames), (1, 1));
    let cut = info.cut.unwrap();
    assert_eq!(cut.path, wal_support::segment(1));
    assert_eq!((cut.offset_bytes, cut.frame, cut.bytes), (1536, 2, 1024));

    let (_, again, info) = open(&disk, &options).unwrap();
    assert_eq!(again, recovered);
    assert_eq!(info.cut, None, "the cut is durable");
}
