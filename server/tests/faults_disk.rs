//! The fault-injecting disk, checked against what a real disk may do.
//!
//! After a power cut every synced byte is there, and every other one is old or, with a torn write, old or new by whole
//! sectors; of the names, the later changes are gone. And a log on such a disk keeps what it acknowledged.

#[path = "common/held_sync.rs"]
mod held_sync;

use crate::wal_support;
use std::collections::BTreeMap;
use std::mem;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::channel;
use std::time::Duration;

use crate::wal_support::{MemDisk, Rng, append, dir, model, open, small, workload};
use held_sync::wait_for_a_held_sync;
use proptest::prelude::*;
use server::disk::{Disk, DiskFile, OsDisk};
use server::faults::{Answer, Command, DamageKind, DiskFaults, Faults, Loss, SECTOR_BYTES};
use server::wal::{Wal, WalError, WalThread};
use tempfile::TempDir;

const SECTOR: usize = SECTOR_BYTES as usize;
/// Long enough for any machine; a test that works never waits for it.
const DEADLINE: Duration = Duration::from_secs(60);

fn cut(faults: &Faults, torn: Option<u64>) -> Loss {
    let answer = faults.obey(Command::PowerCut { torn, within_ms: 0 }).unwrap();
    answer.loss.unwrap()
}

const NONE: DiskFaults =
    DiskFaults { io_errors: false, full: false, stall: false, delay_us: 0, bytes_per_second: None };
const IO_ERRORS: DiskFaults = DiskFaults { io_errors: true, ..NONE };
const FULL: DiskFaults = DiskFaults { full: true, ..NONE };
const STALL: DiskFaults = DiskFaults { stall: true, ..NONE };

fn trouble(faults: &Faults, trouble: DiskFaults) -> Answer {
    faults.obey(Command::Disk(trouble)).unwrap()
}

/// A faulty disk over a directory of the real one.
fn on_real_disk() -> (TempDir, Faults, Arc<dyn Disk>) {
    let folder = tempfile::tempdir().unwrap();
    let faults = Faults::new(Arc::new(OsDisk), folder.path().to_owned());
    let disk = faults.machine().disk;
    (folder, faults, disk)
}

/// A faulty disk over one in memory, where a sync takes no time.
fn in_memory() -> (MemDisk, Faults, Arc<dyn Disk>) {
    let memory = MemDisk::default();
    let faults = Faults::new(Arc::new(memory.clone()), dir());
    let disk = faults.machine().disk;
    (memory, faults, disk)
}

/// An operation on one file.
#[derive(Debug, Clone)]
enum FileOp {
    Write { at: usize, len: usize, byte: u8 },
    Allocate(usize),
    Sync,
}

fn file_ops() -> impl Strategy<Value = Vec<FileOp>> {
    let write =
        (0..3000_usize, 1..2000_usize, 0..4_u8).prop_map(|(at, len, byte)| FileOp::Write { at, len, byte });
    let op =
        prop_oneof![5 => write, 1 => (1..6000_usize).prop_map(FileOp::Allocate), 2 => Just(FileOp::Sync)];
    prop::collection::vec(op, 0..12)
}

/// Applies the operations to a file and to a model of it. Returns the model's current and synced content.
fn apply_ops(file: &dyn DiskFile, ops: &[FileOp]) -> (Vec<u8>, Vec<u8>) {
    let (mut live, mut durable) = (Vec::new(), Vec::new());
    for op in ops {
        match *op {
            FileOp::Write { at, len, byte } => {
                file.write_all_at(&vec![byte; len], at as u64).unwrap();
                live.resize(live.len().max(at + len), 0);
                live[at..at + len].fill(byte);
            }
            FileOp::Allocate(len) => {
                // As in the log, files only grow.
                let len = len.max(live.len());
                file.allocate(len as u64).unwrap();
                live.resize(len, 0);
            }
            FileOp::Sync => {
                file.sync_data().unwrap();
                durable.clone_from(&live);
            }
        }
    }
    (live, durable)
}

proptest! {
    #![proptest_config(testkit::properties(500))]

    #[test]
    fn a_power_cut_leaves_of_a_file_exactly_what_was_synced(ops in file_ops()) {
        let (memory, faults, disk) = in_memory();
        let path = dir().join("file");
        let file = disk.create(&path).unwrap();
        disk.sync_dir(&dir()).unwrap();
        let (live, durable) = apply_ops(&*file, &ops);
        prop_assert_eq!(memory.state().contents()[&path].clone(), live);
        cut(&faults, None);
        prop_assert_eq!(memory.state().contents()[&path].clone(), durable);
    }

    #[test]
    fn a_torn_write_leaves_sectors_that_are_old_or_new(ops in file_ops(), seed in any::<u64>()) {
        let (memory, faults, disk) = in_memory();
        let path = dir().join("file");
        let file = disk.create(&path).unwrap();
        disk.sync_dir(&dir()).unwrap();
        let (live, mut durable) = apply_ops(&*file, &ops);
        cut(&faults, Some(seed));
        let left = memory.state().contents()[&path].clone();
        prop_assert!(left.len() == live.len() || left.len() == durable.len(), "{}", left.len());
        durable.resize(live.len(), 0);
        for (number, sector) in left.chunks(SECTOR).enumerate() {
            let from = number * SECTOR;
            let one_of = |whole: &[u8]| sector == &whole[from..from + sector.len()];
            prop_assert!(one_of(&live) || one_of(&durable), "sector {number}");
        }
    }

    #[test]
    fn of_the_names_the_later_changes_are_gone(ops in name_ops(), torn in any::<Option<u64>>()) {
        let (memory, faults, disk) = in_memory();
        let states = change_names(&*disk, &ops);
        prop_assert_eq!(&memory.state().contents(), states.last().unwrap());
        let loss = cut(&faults, torn);
        let kept = states.len() - 1 - loss.names as usize;
        prop_assert!(torn.is_some() || kept == 0);
        prop_assert_eq!(&memory.state().contents(), &states[kept]);
    }
}

/// An operation on the names in a directory.
#[derive(Debug, Clone, Copy)]
enum NameOp {
    Create(u8),
    Rename(u8, u8),
    Remove(u8),
    Sync,
}

fn name_ops() -> impl Strategy<Value = Vec<NameOp>> {
    let name = || 0..4_u8;
    let op = prop_oneof![
        4 => name().prop_map(NameOp::Create),
        3 => (name(), name()).prop_map(|(from, to)| NameOp::Rename(from, to)),
        2 => name().prop_map(NameOp::Remove),
        1 => Just(NameOp::Sync),
    ];
    prop::collection::vec(op, 0..12)
}

type Contents = BTreeMap<PathBuf, Vec<u8>>;

/// Every state of the directory since its last sync, that one first. Each file is synced and unlike all others.
fn change_names(disk: &dyn Disk, ops: &[NameOp]) -> Vec<Contents> {
    let path = |name: u8| dir().join(name.to_string());
    let mut states = vec![Contents::new()];
    for (number, op) in ops.iter().enumerate() {
        let mut now = states.last().unwrap().clone();
        match *op {
            NameOp::Create(name) => {
                let text = vec![number as u8 + 1; 700];
                let file = disk.create(&path(name)).unwrap();
                file.write_all_at(&text, 0).unwrap();
                file.sync_data().unwrap();
                now.insert(path(name), text);
            }
            NameOp::Rename(from, to) if from != to && now.contains_key(&path(from)) => {
                disk.rename(&path(from), &path(to)).unwrap();
                let file = now.remove(&path(from)).unwrap();
                now.insert(path(to), file);
            }
            NameOp::Remove(name) if now.contains_key(&path(name)) => {
                disk.remove(&path(name)).unwrap();
                now.remove(&path(name));
            }
            NameOp::Sync => {
                disk.sync_dir(&dir()).unwrap();
                states.clear();
            }
            _ => continue,
        }
        states.push(now);
    }
    states
}

#[test]
fn a_log_keeps_what_it_acknowledged_whenever_the_power_fails() {
    let mut rng = Rng::new(testkit::seed_or(21));
    let options = small(512, 8 << 10);
    let (mut lost, mut survived) = (0, 0);
    for round in 0..60 {
        let ios = workload(&mut rng, 60, 900);
        let disk = MemDisk::default();
        let faults = Faults::new(Arc::new(disk.clone()), dir());
        let (wal, _, _) =
            Wal::open(faults.machine().disk, &dir(), options.clone(), Default::default()).unwrap();
        let (report, reports) = channel();
        let handle = WalThread::start(wal, move |outcome| {
            let _ = report.send(outcome.unwrap());
        });
        // Some requests have nothing to write, and so nothing to sync.
        let last = ios.iter().rposition(|io| io.hard_state.is_some() || !io.entries.is_empty());
        let enough = rng.below(last.unwrap() as u64 + 1);
        let (before, after) = ios.split_at(enough as usize);
        before.iter().for_each(|io| handle.submit(io.clone()));
        while enough > 0 && reports.recv_timeout(DEADLINE).unwrap() < enough {}
        // The power fails while something is written and not synced.
        trouble(&faults, STALL);
        after.iter().for_each(|io| handle.submit(io.clone()));
        wait_for_a_held_sync(&faults);
        let loss = cut(&faults, rng.chance(50).then(|| rng.next()));
        // The log's thread blocks for ever after the power cut, so it cannot be joined.
        mem::forget(handle);
        let acknowledged = reports.try_iter().last().unwrap_or(enough).max(enough) as usize;
        let (_, recovered, info) = open(&MemDisk::of(disk.state()), &options).unwrap();
        let held = (acknowledged..=ios.len()).find(|count| model(&ios[..*count]) == recovered);
        assert!(held.is_some(), "round {round}: {acknowledged} acknowledged, {loss:?}, {info:?}");
        (lost, survived) = (lost + loss.bytes, survived + loss.bytes_survived);
    }
    assert!(lost > 0 && survived > 0, "{lost} {survived}");
}

#[test]
fn a_failed_sync_has_lost_what_it_was_to_make_durable_and_the_log_goes_on_from_what_was_there_before() {
    let options = small(512, 64 << 10);
    let disk = MemDisk::default();
    let faults = Faults::new(Arc::new(disk.clone()), dir());
    let opened = Wal::open(faults.machine().disk, &dir(), options.clone(), Default::default());
    let mut wal = opened.unwrap().0;
    wal_support::commit(&mut wal, &append(1, b"kept")).unwrap();
    trouble(&faults, IO_ERRORS);
    let error = wal_support::commit(&mut wal, &append(2, &[7; 1500])).unwrap_err();
    assert!(matches!(error, WalError::Io { .. }), "{error}");
    let counts = trouble(&faults, NONE).disk;
    assert_eq!(counts.syncs_failed, 1);
    assert!(counts.bytes_dropped >= 1500, "{counts:?}");
    assert!(matches!(wal_support::commit(&mut wal, &append(2, b"again")), Err(WalError::Poisoned)));
    drop(wal);
    let recovered = open(&disk, &options).unwrap().1;
    assert_eq!(recovered, model(&[append(1, b"kept")]));
}

#[test]
fn of_a_write_only_the_sectors_that_it_changed_can_be_lost() {
    let rewritten = || {
        let (_, faults, disk) = in_memory();
        let file = disk.create(&dir().join("file")).unwrap();
        disk.sync_dir(&dir()).unwrap();
        let mut text = vec![1_u8; 8 * SECTOR];
        file.write_all_at(&text, 0).unwrap();
        file.sync_data().unwrap();
        text[SECTOR] = 2;
        file.write_all_at(&text, 0).unwrap();
        (faults, file)
    };
    for torn in [None, Some(1), Some(2), Some(3)] {
        let (faults, _file) = rewritten();
        let loss = cut(&faults, torn);
        assert_eq!(loss.bytes + loss.bytes_survived, SECTOR_BYTES, "{loss:?}");
    }
    let (faults, file) = rewritten();
    trouble(&faults, IO_ERRORS);
    file.sync_data().unwrap_err();
    assert_eq!(trouble(&faults, NONE).disk.bytes_dropped, SECTOR_BYTES);
}

#[test]
fn a_full_disk_takes_what_it_has_room_for_already() {
    let (folder, faults, disk) = on_real_disk();
    let file = disk.create(&folder.path().join("file")).unwrap();
    file.allocate(1000).unwrap();
    trouble(&faults, FULL);
    file.write_all_at(&[1; 1000], 0).unwrap();
    for refused in [file.write_all_at(&[1], 1000), file.allocate(2000)] {
        assert_eq!(refused.unwrap_err().kind(), std::io::ErrorKind::StorageFull);
    }
    assert_eq!(trouble(&faults, NONE).disk.out_of_space, 2);
    file.allocate(2000).unwrap();
}

#[test]
fn a_stalled_sync_returns_when_the_stall_ends_and_was_counted_until_then() {
    let (folder, faults, disk) = on_real_disk();
    let file = disk.create(&folder.path().join("file")).unwrap();
    trouble(&faults, STALL);
    let (done, returned) = channel();
    std::thread::scope(|scope| {
        scope.spawn(|| done.send(file.sync_data()).unwrap());
        wait_for_a_held_sync(&faults);
        assert!(returned.try_recv().is_err());
        trouble(&faults, NONE);
        returned.recv_timeout(DEADLINE).unwrap().unwrap();
    });
    let counts = faults.obey(Command::Look).unwrap().disk;
    assert!(counts.held_ns > 0, "{counts:?}");
    file.sync_data().unwrap();
}

#[test]
fn a_disk_has_every_trouble_that_it_was_told_and_a_stall_holds_until_it_ends_itself() {
    let (folder, faults, disk) = on_real_disk();
    let file = disk.create(&folder.path().join("file")).unwrap();
    let slow = DiskFaults { delay_us: 2000, ..NONE };
    trouble(&faults, STALL.and(slow));
    let (done, returned) = channel();
    std::thread::scope(|scope| {
        scope.spawn(|| done.send(file.sync_data()).unwrap());
        wait_for_a_held_sync(&faults);
        trouble(&faults, STALL.and(IO_ERRORS));
        assert!(returned.try_recv().is_err());
        trouble(&faults, IO_ERRORS);
        let failed = returned.recv_timeout(DEADLINE).unwrap();
        assert_eq!(failed.unwrap_err().raw_os_error(), Some(5));
    });
    let rates = |one, other| {
        let with = |bytes_per_second| DiskFaults { bytes_per_second, ..slow };
        let both = with(one).and(with(other));
        (both.delay_us, both.bytes_per_second)
    };
    assert_eq!(rates(Some(7), Some(5)), (4000, Some(5)));
    assert_eq!(rates(None, Some(5)), (4000, Some(5)));
}

#[test]
fn a_slow_disk_takes_as_long_as_it_was_told() {
    let (folder, faults, disk) = on_real_disk();
    let file = disk.create(&folder.path().join("file")).unwrap();
    let slow = DiskFaults { delay_us: 2000, bytes_per_second: Some(512_000), ..NONE };
    trouble(&faults, slow);
    file.write_all_at(&[1; 5120], 0).unwrap();
    let begun = std::time::Instant::now();
    file.sync_data().unwrap();
    assert!(begun.elapsed() >= Duration::from_millis(12), "{:?}", begun.elapsed());
    let counts = trouble(&faults, NONE).disk;
    assert_eq!((counts.slowed, counts.slowed_ns / 1_000_000), (1, 12));
}

#[test]
fn damage_is_where_the_answer_says_and_the_log_notices() {
    let mut rng = Rng::new(testkit::seed_or(22));
    let options = small(512, 8 << 10);
    let ios = workload(&mut rng, 60, 900);
    let state = wal_support::written(&ios, &options);
    for seed in 0..200 {
        let kind = [DamageKind::BitFlip, DamageKind::MisdirectedWrite][seed as usize % 2];
        let disk = MemDisk::of(state.clone());
        let faults = Faults::new(Arc::new(disk.clone()), dir());
        let damaged = faults.obey(Command::Damage { rot: kind, seed }).unwrap().damaged.unwrap();
        let (before, after) = (state.contents(), disk.state().contents());
        let at = damaged.offset as usize;
        assert_eq!(before[&damaged.file][at], damaged.before);
        assert_eq!(after[&damaged.file][at], damaged.after);
        let changed = (damaged.before ^ damaged.after).count_ones();
        assert!(changed == 1 || changed > 0 && kind == DamageKind::MisdirectedWrite);
        let (_, _, info) =
            open(&disk, &options).unwrap_or_else(|error| panic!("{kind:?} {damaged:?}: {error}"));
        assert!(info.damage.is_some() || info.mended > 0, "nobody noticed {kind:?} {damaged:?}: {info:?}");
    }
}

#[test]
fn the_server_program_has_no_way_to_any_of_this() {
    // The program is built with all features that these tests need, faults included.
    let server = |flags: &[&str]| {
        let output = std::process::Command::new(env!("CARGO_BIN_EXE_server")).args(flags).output().unwrap();
        let said = [output.stdout, output.stderr].concat();
        (output.status.code(), String::from_utf8(said).unwrap())
    };
    let node = ["--node-id", "n1", "--port", "0", "--single-node", "--obey"];
    let (code, said) = server(&node);
    assert_eq!(code, Some(2), "{said}");
    assert!(said.contains("unexpected argument '--obey'"), "{said}");
    let (code, help) = server(&["--help"]);
    assert_eq!(code, Some(0));
    assert!(help.contains("--data-dir") && !help.contains("obey"), "{help}");
}
