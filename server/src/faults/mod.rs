//! Disk and clock faults, injected on command into one running node.
//!
//! ```text
//!  standard input  ──► control ──┬─► disk    power loss, I/O errors, full, stalls, slow, corruption
//!  standard output ◄─ responses ─┴─► clock   jumps, drift
//! ```
//!
//! A test suite starts a node with [`node`] instead of [`crate::cli::node`], writes one [`Command`] per line, and reads
//! one [`Answer`] per line. The module opens no ports, and injects nothing without a command; until then it only costs
//! a read of the data that each write replaces. The `server` program never uses it, in any build.
//!
//! # The disk
//!
//! The faulty disk wraps the real disk ([`crate::disk`]) for the log and the snapshots. Until a file is synced it remembers the data
//! that each write replaced, and until a directory is synced the files that its names referred to. So it can revert everything that a
//! power cut may lose. It is never safer than a real disk, and never does anything that POSIX rules out:
//!
//! * **power cut**: all unsynced data is lost or, with torn writes, some unsynced sectors and the latest changes of
//!   names. If a sync follows soon, the power fails between a write and its sync.
//! * **errors**: a sync fails with EIO and its data is lost, because Linux drops such pages from its cache; later syncs
//!   may succeed without it. Reads fail with EIO too. Writes succeed, because they only reach the page cache.
//! * **full**: every call that extends a file fails with ENOSPC.
//! * **stall**, **slow**: syncs hang, or take longer.
//! * **flipped bits**, **misdirected writes**: one bit of the log on disk changes, or one of its sectors is overwritten
//!   with another, without any error.
//!
//! [`Unsynced`] decides what a power cut leaves of a file, and [`Names`] what it leaves of names. They touch no disk,
//! so that simulated disks follow the same rules.
//!
//! Data that an earlier process left in the page cache counts as synced, because its state is unknown. The small files
//! beside the log and the snapshots are subject to errors, a full disk and slow or stalled syncs, but not to flipped
//! bits and misdirected writes.
//!
//! # The clock
//!
//! See [`crate::clock`] for its uses. The clock starts without faults.

mod clock;
mod control;
mod counts;
mod damage;
mod disk;
mod disk_faults;
mod files;
mod names;
mod survival;
mod unsynced;

use std::io;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use serde::{Deserialize, Serialize};

pub use clock::ClockReading;
pub use counts::DiskCounts;
pub use damage::{DamageKind, Damaged, Patch};
pub use disk_faults::DiskFaults;
pub use names::Names;
pub use survival::Survival;
pub use unsynced::{Loss, SECTOR_BYTES, SyncPoint, Unsynced, whole_sectors};

use crate::config::Args;
use crate::disk::{Disk, OsDisk};
use crate::run::Machine;
use clock::FaultyClock;
use disk::FaultyDisk;

/// A command, written as one JSON object per line.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Command {
    /// Only returns the current state.
    Look,
    /// Replaces the active disk faults.
    Disk(DiskFaults),
    /// Adjusts the clock.
    Clock {
        /// Milliseconds to add to the clock's time; negative for back.
        by_ms: i64,
        /// The clock's speed relative to the machine's clock: 0.1 is 10 % faster, -0.5 is half as fast.
        drift: f64,
    },
    /// Removes all clock faults.
    ClockRight,
    /// Corrupts synced data of the log.
    Damage {
        /// The kind of corruption.
        rot: DamageKind,
        /// Seeds the choice of the place.
        seed: u64,
    },
    /// Discards unsynced data and blocks all further writes. A node in its own process then responds and ends at once
    /// with SIGKILL.
    PowerCut {
        /// Seeds the choice of the unsynced sectors that survive; without a seed, none does.
        torn: Option<u64>,
        /// How long to wait for a moment with unsynced data.
        within_ms: u64,
    },
}

/// The result of a [`Command`], and the counters since the process started.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Answer {
    /// The clock's reading.
    pub clock: ClockReading,
    /// The active disk faults.
    pub trouble: DiskFaults,
    /// The counters of the disk.
    pub disk: DiskCounts,
    /// Where the log was corrupted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub damaged: Option<Damaged>,
    /// What the power cut lost.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss: Option<Loss>,
}

/// The fault injection of one machine.
#[derive(Clone)]
pub struct Faults {
    disk: Arc<FaultyDisk>,
    clock: Arc<FaultyClock>,
    log_dir: PathBuf,
}

impl Faults {
    /// Wraps `disk`, which holds the log in `log_dir`.
    pub fn new(disk: Arc<dyn Disk>, log_dir: PathBuf) -> Faults {
        Faults { disk: Arc::new(FaultyDisk::new(disk)), clock: Arc::new(FaultyClock::default()), log_dir }
    }

    /// The disk and clock for a node to use.
    pub fn machine(&self) -> Machine {
        Machine { disk: self.disk.clone(), clock: self.clock.clone() }
    }

    /// Runs a command. After a power cut, every write blocks for ever.
    pub fn obey(&self, command: Command) -> io::Result<Answer> {
        let (mut damaged, mut loss) = (None, None);
        match command {
            Command::Look => {}
            Command::Disk(trouble) => self.disk.active_faults().set(trouble),
            Command::Clock { by_ms, drift } => self.clock.set(by_ms, drift)?,
            Command::ClockRight => self.clock.reset(),
            Command::Damage { rot, seed } => damaged = Some(self.disk.damage(&self.log_dir, rot, seed)?),
            Command::PowerCut { torn, within_ms } => {
                loss = Some(self.disk.cut_power(torn, Duration::from_millis(within_ms))?);
            }
        }
        let (trouble, disk) = self.disk.active_faults().state();
        Ok(Answer { clock: self.clock.reading(), trouble, disk, damaged, loss })
    }
}

/// Runs a node like [`crate::cli::node`], with commands on standard input. It exits when standard input is closed. If
/// the node ends by itself, it writes a last response.
pub fn node(mut args: Args) -> ExitCode {
    let faults = Faults::new(Arc::new(OsDisk), args.data_dir().join("wal"));
    let machine = faults.machine();
    // The command loop detects the end of standard input.
    args.exit_with_stdin = false;
    let commands = faults.clone();
    thread::spawn(move || control::run_commands(&commands));
    let code = crate::cli::node_on(machine, args);
    control::write_response(&faults.obey(Command::Look).map_err(|error| error.to_string()));
    code
}
