//! Prepares the next segment gradually while the current one fills up. Writing all its zeros at once would delay syncs,
//! and the nodes of a cluster, whose logs grow alike, would do it at the same time.
//!
//! Written zeros spare each sync a change of metadata, and double the bytes that the disk gets. For large frames that is a loss, so
//! after a segment of those the next one is a new file whose space is only reserved.

use std::cell::Cell;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, TryRecvError, channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use super::error::WalError;
use super::options::WalOptions;
use super::segment::{CHUNK_BYTES, Order, Segment, UnfinishedSegment, unfinished_name};
use super::space::Measured;
use super::spares::Spares;
use super::stats::WalStats;
use crate::disk::Disk;

/// Delay before checking a full disk for space again.
const FULL_DISK_RETRY_DELAY: Duration = Duration::from_millis(500);
/// How often a commit that waits for a segment checks whether the disk is full, and a log at its limit whether it still is.
const FULL_DISK_POLL_INTERVAL: Duration = Duration::from_millis(5);
/// How often the free space of the disk is measured.
const MEASURE_INTERVAL: Duration = Duration::from_millis(100);
/// Spares are removed if the log grows by less than a step in this time.
const SPARES_IDLE_TIME: Duration = Duration::from_secs(2);

/// Chunk size for zeros that no commit waits for yet. Larger chunks are used to catch up.
pub(super) const FILL_STEP_BYTES: u64 = 128 << 10;

/// A message to the thread.
enum Command {
    Segment(Order),
    /// This many bytes of the current segment are in use.
    Used(u64),
}

/// A thread that prepares one segment at a time on request, and waits while the disk is full. Joined when dropped.
pub(super) struct Preparer {
    /// `None` only during the drop.
    commands: Option<Sender<Command>>,
    done: Receiver<Result<Segment, WalError>>,
    thread: Option<JoinHandle<()>>,
    stats: Arc<WalStats>,
    spares: Arc<Spares>,
    /// The last reported usage of the current segment.
    used_bytes: u64,
}

impl Preparer {
    pub(super) fn start(
        disk: Arc<dyn Disk>,
        dir: PathBuf,
        options: WalOptions,
        stats: Arc<WalStats>,
    ) -> Preparer {
        let (commands, queue) = channel();
        let (finished, done) = channel();
        let spares = Arc::new(Spares::new(disk.clone()));
        let work = Worker {
            spares: Arc::clone(&spares),
            disk,
            dir,
            options,
            stats: Arc::clone(&stats),
            queue,
            measured_at: Cell::new(Instant::now()),
        };
        let thread = thread::Builder::new()
            .name("wal-prepare".to_owned())
            .spawn(move || work.run(&finished))
            .expect("the system can start a thread");
        Preparer { commands: Some(commands), done, thread: Some(thread), stats, spares, used_bytes: 0 }
    }

    /// Requests a segment.
    pub(super) fn prepare(&mut self, order: Order) {
        self.used_bytes = 0;
        self.send(Command::Segment(order));
    }

    /// Where released segments go, unless the disk needs their space.
    pub(super) fn spares(&self) -> Option<&Spares> {
        self.stats.keeps_spares().then_some(&self.spares)
    }

    /// Reports the usage of the current segment.
    pub(super) fn report_usage(&mut self, used_bytes: u64) {
        if used_bytes >= self.used_bytes + FILL_STEP_BYTES {
            self.used_bytes = used_bytes;
            self.send(Command::Used(used_bytes));
        }
    }

    /// Waits for the requested segment. Returns `None` while the disk is full.
    pub(super) fn take(&self) -> Option<Result<Segment, WalError>> {
        self.send(Command::Used(u64::MAX));
        loop {
            match self.done.recv_timeout(FULL_DISK_POLL_INTERVAL) {
                Ok(segment) => return Some(segment),
                Err(RecvTimeoutError::Timeout) if self.stats.is_full() => return None,
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => {
                    panic!("preparing a segment returns an error and does not panic")
                }
            }
        }
    }

    fn send(&self, command: Command) {
        if let Some(commands) = &self.commands {
            // Fails only if the thread has panicked, which `take` reports.
            let _ = commands.send(command);
        }
    }
}

impl Drop for Preparer {
    fn drop(&mut self) {
        self.commands = None;
        if let Some(thread) = self.thread.take() {
            // A panic of the thread has been printed already, and this may run during another one.
            let _ = thread.join();
        }
        self.spares.clear();
    }
}

/// The log is being closed.
struct Closed;

/// The state of the thread.
struct Worker {
    disk: Arc<dyn Disk>,
    dir: PathBuf,
    options: WalOptions,
    stats: Arc<WalStats>,
    spares: Arc<Spares>,
    queue: Receiver<Command>,
    measured_at: Cell<Instant>,
}

impl Worker {
    fn run(&self, finished: &Sender<Result<Segment, WalError>>) {
        while let Ok(command) = self.next_command() {
            // Late usage reports concern the previous segment.
            let Command::Segment(order) = command else {
                continue;
            };
            let Ok(segment) = self.prepare_when_space_is_available(order) else {
                return;
            };
            self.stats.set_full(false);
            if finished.send(segment).is_err() {
                return;
            }
        }
    }

    /// Waits for a command. An idle log gives up its spares meanwhile.
    fn next_command(&self) -> Result<Command, Closed> {
        loop {
            match self.command_before(Instant::now() + SPARES_IDLE_TIME)? {
                Some(command) => return Ok(command),
                None => self.spares.clear(),
            }
        }
    }

    /// Waits for a command until `end`, and keeps the measurement of the disk up to date.
    fn command_before(&self, end: Instant) -> Result<Option<Command>, Closed> {
        loop {
            if self.measured_at.get().elapsed() >= MEASURE_INTERVAL {
                self.measure();
            }
            let until = end.min(self.measured_at.get() + MEASURE_INTERVAL);
            match self.queue.recv_timeout(until.saturating_duration_since(Instant::now())) {
                Ok(command) => return Ok(Some(command)),
                Err(RecvTimeoutError::Timeout) if until == end => return Ok(None),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return Err(Closed),
            }
        }
    }

    /// Measures the disk, without the spares if it needs their space.
    fn measure(&self) {
        if !self.stats.keeps_spares() {
            self.spares.clear();
        }
        self.stats.set_measured(Measured::of(&*self.disk, &self.dir));
        self.measured_at.set(Instant::now());
    }

    fn prepare_when_space_is_available(&self, order: Order) -> Result<Result<Segment, WalError>, Closed> {
        let mut used_bytes = 0;
        loop {
            while self.stats.check_segment_limit(&self.dir).is_err() {
                self.stats.set_full(true);
                used_bytes = u64::MAX;
                self.wait(FULL_DISK_POLL_INTERVAL, &mut used_bytes)?;
            }
            match self.prepare(order, &mut used_bytes)? {
                Err(error) if error.is_full() => {
                    self.stats.set_full(true);
                    self.spares.clear();
                    // A full log accepts no writes, so no usage report will ask for more.
                    used_bytes = u64::MAX;
                }
                Err(error) if error.is_out_of_files() => {}
                outcome => return Ok(outcome),
            }
            self.wait(FULL_DISK_RETRY_DELAY, &mut used_bytes)?;
        }
    }

    /// Waits for the given time, and processes usage reports meanwhile.
    fn wait(&self, time: Duration, used_bytes: &mut u64) -> Result<(), Closed> {
        let end = Instant::now() + time;
        while let Some(command) = self.command_before(end)? {
            *used_bytes = command.used_bytes().max(*used_bytes);
        }
        Ok(())
    }

    fn prepare(&self, order: Order, used_bytes: &mut u64) -> Result<Result<Segment, WalError>, Closed> {
        let unfinished = self.dir.join(unfinished_name(order.number));
        let segment_bytes = self.options.segment_bytes;
        let disk = &*self.disk;
        let recycled = if order.expects_large_frames {
            self.spares.remove_one();
            None
        } else {
            self.spares.take(&unfinished, segment_bytes)
        };
        let begun = UnfinishedSegment::begin(disk, unfinished, recycled, order, segment_bytes, &self.options);
        self.measure();
        let mut filling = match begun {
            Ok(filling) => filling,
            Err(error) => return Ok(Err(error)),
        };
        self.stats.preparation_synced();
        while !filling.is_full() {
            // When the log is closed, the incomplete file stays until the next start: it proves that the segment before
            // it must exist.
            let missing_bytes = self.wait_for_demand(&filling, used_bytes)?;
            let chunk_bytes = missing_bytes.clamp(FILL_STEP_BYTES, CHUNK_BYTES as u64);
            if let Err(error) = filling.fill(chunk_bytes as usize) {
                filling.discard();
                return Ok(Err(error));
            }
            self.stats.preparation_synced();
        }
        Ok(filling.finish(&self.dir))
    }

    /// Waits until the usage of the current segment requires more of the next one. Returns the missing bytes.
    fn wait_for_demand(&self, filling: &UnfinishedSegment<'_>, used_bytes: &mut u64) -> Result<u64, Closed> {
        loop {
            match self.queue.try_recv() {
                Ok(command) => *used_bytes = command.used_bytes().max(*used_bytes),
                Err(TryRecvError::Empty) => break,
                // Complete the first step anyway, so that short segments are finished.
                Err(TryRecvError::Disconnected) if filling.filled_bytes() > 0 => return Err(Closed),
                Err(TryRecvError::Disconnected) => break,
            }
        }
        loop {
            match target_bytes(*used_bytes).saturating_sub(filling.filled_bytes()) {
                0 => *used_bytes = self.next_command()?.used_bytes(),
                missing_bytes => return Ok(missing_bytes),
            }
        }
    }
}

impl Command {
    fn used_bytes(&self) -> u64 {
        match self {
            Command::Used(bytes) => *bytes,
            Command::Segment(_) => unreachable!("one segment is requested at a time"),
        }
    }
}

/// How much of the next segment should be filled at this usage of the current one: a quarter more and one step, so that
/// it is complete in time.
fn target_bytes(used_bytes: u64) -> u64 {
    used_bytes.saturating_add(used_bytes / 4).saturating_add(FILL_STEP_BYTES)
}
