//! Released segments whose files become new segments.
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use crate::wal_support::{Faults, MemDisk, Rng, append, dir, end, model, open, small};
use server::disk::Disk as _;
use server::raft::{Index, Io, IoSeq, Position};
use server::wal::{Wal, WalError, WalHandle, WalOptions, WalThread};

/// A log with its threads, to which entries are appended one by one.
struct Running {
    disk: MemDisk,
    handle: WalHandle,
    reports: Receiver<Result<IoSeq, WalError>>,
    ios: Vec<Io>,
}

fn options() -> WalOptions {
    small(512, 4 << 10)
}

impl Running {
    fn start() -> Running {
        let disk = MemDisk::default();
        let (wal, ..) = open(&disk, &options()).unwrap();
        let (report, reports) = channel();
        let handle = WalThread::start(wal, move |outcome| drop(report.send(outcome)));
        let ios = Vec::new();
        Running { disk, handle, reports, ios }
    }

    /// Appends entries, of which about three fill a segment. Returns the last index.
    fn append(&mut self, count: usize) -> Index {
        for _ in 0..count {
            let seq = self.ios.len() as u64 + 1;
            self.ios.push(append(seq, &[seq as u8; 400]));
            self.handle.submit(self.ios[seq as usize - 1].clone());
            let report = self.reports.recv_timeout(Duration::from_secs(60));
            assert_eq!(report.unwrap().unwrap(), seq);
        }
        self.ios.len() as u64
    }
}

fn spares(disk: &MemDisk) -> BTreeSet<String> {
    let names = disk.list(&dir()).unwrap();
    names.into_iter().filter(|name| name.contains("spare")).collect()
}

#[test]
fn a_power_failure_brings_back_nothing_of_a_recycled_segment() {
    let mut rng = Rng::new(testkit::seed_or(42));
    let mut log = Running::start();
    let (mut recycled, mut snapshot) = (0, Position::default());
    log.disk.record_images();
    for _ in 0..4 {
        let acknowledged = log.ios.len() as u64;
        log.append(1);
        let before = spares(&log.disk);
        let last = log.append(14);
        recycled += before.difference(&spares(&log.disk)).count();
        let written = model(&log.ios).entries;
        for image in log.disk.take_images() {
            let cut = MemDisk::of(image.power_cut(&mut rng, |rng| rng.chance(50)));
            let (_, found, info) = Wal::open(Arc::new(cut.clone()), &dir(), options(), snapshot).unwrap();
            assert_eq!((info.damage, found.suspect), (None, None));
            let from = found.base.index as usize;
            assert!(found.base.index <= snapshot.index);
            assert!((from + found.entries.len()) as u64 >= acknowledged);
            assert_eq!(found.entries, written[from..from + found.entries.len()]);
            assert_eq!(spares(&cut), BTreeSet::new(), "a start removes spares");
        }
        snapshot = end(1, last - 1);
        log.handle.release(snapshot.index);
        // The release is done when the next request is.
        log.append(1);
    }
    assert!(recycled > 0, "no spare was seen to go");
}

#[test]
fn the_number_of_spares_is_bounded_and_none_outlasts_the_log() {
    let mut log = Running::start();
    let last = log.append(150);
    let segments = log.disk.list(&dir()).unwrap().len();
    assert!(segments > 25, "{segments}");
    log.handle.release(last);
    log.append(2);
    // One more spare may have been taken for the next segment, and not be renamed yet.
    assert!(spares(&log.disk).len() <= 16 + 1);
    log.handle.shutdown();
    assert_eq!(spares(&log.disk), BTreeSet::new());
    assert!(log.disk.list(&dir()).unwrap().len() <= 4);
}

#[test]
fn an_idle_log_gives_the_space_of_its_spares_back() {
    let mut log = Running::start();
    let last = log.append(40);
    log.handle.release(last);
    log.append(2);
    testkit::eventually("only the last segments are left", || {
        let names = log.disk.list(&dir()).unwrap();
        (names.len() <= 4).then_some(()).ok_or(format!("{names:?}"))
    });
}

#[test]
fn on_a_full_disk_a_released_segment_is_removed_at_once() {
    const ENOSPC: i32 = 28;
    let mut log = Running::start();
    let last = log.append(40);
    log.disk.set_faults(Faults { allocate_in: Some((0, ENOSPC)), ..Faults::default() });
    // Enough to use up the segment that was prepared, and to ask for another.
    let mut seq = last;
    testkit::eventually("the disk is full", || {
        if log.handle.is_full() {
            return Ok(());
        }
        seq += 1;
        log.handle.submit(append(seq, &[1; 400]));
        Err("not yet")
    });
    let before = log.disk.list(&dir()).unwrap().len();
    log.handle.release(last);
    testkit::eventually("segments are removed", || {
        assert_eq!(spares(&log.disk), BTreeSet::new());
        let names = log.disk.list(&dir()).unwrap();
        (names.len() + 5 < before).then_some(()).ok_or(format!("{names:?}"))
    });
}
