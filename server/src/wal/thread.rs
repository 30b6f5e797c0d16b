//! The thread that writes requests to the log in groups.

use std::collections::VecDeque;
use std::panic;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use super::error::WalError;
use super::frame::HEADER_BYTES;
use super::log::Wal;
use super::space::LogSpace;
use super::stats::{WalStats, WalStatsSnapshot};
use crate::raft::{Index, Io, IoSeq};

/// Delay before retrying a commit on a full disk.
const FULL_DISK_RETRY_DELAY: Duration = Duration::from_millis(100);

/// A request to the thread.
#[derive(Debug)]
enum Command {
    Write(Io),
    Release(Index),
}

/// Starts the thread of a log.
#[derive(Debug)]
pub struct WalThread;

impl WalThread {
    /// Starts a thread that executes [submitted](WalHandle::submit) requests. It calls `on_durable` once per group:
    /// `Ok(seq)` means that every request up to `seq` is on disk; `Err` means that the log has failed, and is the last
    /// call. The callback should return quickly, because the next group waits for it.
    pub fn start(
        mut wal: Wal,
        on_durable: impl FnMut(Result<IoSeq, WalError>) + Send + 'static,
    ) -> WalHandle {
        let stats = wal.stats();
        let (requests, queue) = channel();
        wal.prepare_in_background();
        let thread = thread::Builder::new()
            .name("wal".to_owned())
            .spawn(move || run(wal, &queue, on_durable))
            .expect("the system can start a thread");
        WalHandle { requests: Some(requests), thread: Some(thread), stats }
    }
}

/// Submits requests to the thread. Dropping it, or preferably [`WalHandle::shutdown`], waits until all submitted
/// requests are on disk and reported.
#[derive(Debug)]
pub struct WalHandle {
    /// `None` only during the shutdown.
    requests: Option<Sender<Command>>,
    thread: Option<JoinHandle<()>>,
    stats: Arc<WalStats>,
}

impl WalHandle {
    /// Submits a request without blocking. The queue is unbounded: the core limits uncommitted bytes, and requests
    /// share their entries by reference. After a failure requests are dropped without a report.
    ///
    /// # Panics
    /// If `on_durable` has panicked.
    pub fn submit(&self, io: Io) {
        self.send(Command::Write(io));
    }

    /// Removes the segments that only contain entries up to `index`, which a durable snapshot includes, between
    /// the next groups.
    pub fn release(&self, index: Index) {
        self.send(Command::Release(index));
    }

    fn send(&self, command: Command) {
        let requests = self.requests.as_ref().expect("open until shut down");
        requests.send(command).expect("the log's thread lives as long as its handle");
    }

    /// Whether the disk is full: see [`WalStatsSnapshot::full`].
    pub fn is_full(&self) -> bool {
        self.stats.is_full()
    }

    /// The disk space of the log.
    pub(crate) fn space(&self) -> LogSpace {
        self.stats.space()
    }

    /// See [`WalStats::limit_segments`].
    pub(crate) fn limit_segments(&self, segments_max: u64) {
        self.stats.limit_segments(segments_max);
    }

    /// Whether to give up the spare segments, because snapshots need their space.
    pub(crate) fn forgo_spares(&self, forgoes: bool) {
        self.stats.set_forgoes_spares(forgoes);
    }

    /// See [`WalStats::progress`].
    pub(crate) fn progress(&self) -> u64 {
        self.stats.progress()
    }

    /// The counters of the log.
    pub fn stats(&self) -> WalStatsSnapshot {
        self.stats.snapshot()
    }

    /// Waits until all submitted requests are on disk and reported, or the log has failed. Then closes the log and
    /// releases its lock.
    ///
    /// # Panics
    /// If `on_durable` has panicked.
    pub fn shutdown(mut self) {
        if let Err(payload) = self.close() {
            panic::resume_unwind(payload);
        }
    }

    fn close(&mut self) -> thread::Result<()> {
        self.requests = None;
        self.thread.take().map_or(Ok(()), JoinHandle::join)
    }
}

impl Drop for WalHandle {
    fn drop(&mut self) {
        // A panic of the thread has been printed already, and this may run during another one.
        let _ = self.close();
    }
}

fn run(mut wal: Wal, queue: &Receiver<Command>, mut on_durable: impl FnMut(Result<IoSeq, WalError>)) {
    let served = serve(&mut wal, queue, |seq| on_durable(Ok(seq)));
    if let Err(error) = served {
        on_durable(Err(error));
        // The directory stays locked, and requests are dropped, until the handle is dropped.
        while queue.recv().is_ok() {}
    }
}

/// Commits groups until the queue is closed and empty, or the log fails.
fn serve(
    wal: &mut Wal,
    queue: &Receiver<Command>,
    mut acknowledge: impl FnMut(IoSeq),
) -> Result<(), WalError> {
    #[cfg(any(debug_assertions, feature = "mutants"))]
    if mutant!(M30) {
        return planted::serve_acknowledging_early(wal, queue, acknowledge);
    }
    let (mut waiting, mut released) = (VecDeque::new(), None);
    loop {
        let next = waiting.pop_front().or_else(|| match released {
            Some(_) => queue.try_recv().ok(),
            None => queue.recv().ok(),
        });
        if let Some(first) = next {
            let staged_before = wal.staged_seq();
            stage_command(wal, first, &mut released, &mut waiting)?;
            while wal.has_room()
                && let Some(command) = waiting.pop_front().or_else(|| queue.try_recv().ok())
            {
                stage_command(wal, command, &mut released, &mut waiting)?;
            }
            commit_when_space_is_available(wal, queue, &mut released, &mut waiting)?;
            if let Some(seq) = wal.staged_seq().filter(|seq| Some(*seq) != staged_before) {
                assert!(
                    Some(seq) > staged_before && wal.staged_bytes() == HEADER_BYTES,
                    "request {seq} is acknowledged out of order, or before its frame is written"
                );
                acknowledge(seq);
            }
        } else if released.is_none() {
            return Ok(());
        }
        // One segment between two groups: each takes a sync of the directory, and a snapshot releases many.
        if let Some(index) = released
            && wal.release_some(index, 1)? == 0
        {
            released = None;
        }
    }
}

/// Stages a command as far as the group has room for it. The rest goes to the front of the queue.
fn stage_command(
    wal: &mut Wal,
    command: Command,
    released: &mut Option<Index>,
    waiting: &mut VecDeque<Command>,
) -> Result<(), WalError> {
    match command {
        Command::Write(io) => {
            if let Some(rest) = wal.stage_part(io)? {
                waiting.push_front(Command::Write(rest));
            }
        }
        Command::Release(index) => *released = (*released).max(Some(index)),
    }
    Ok(())
}

/// Commits the staged requests. While the disk is full, it retries, and removes segments on request to free space.
fn commit_when_space_is_available(
    wal: &mut Wal,
    queue: &Receiver<Command>,
    released: &mut Option<Index>,
    waiting: &mut VecDeque<Command>,
) -> Result<(), WalError> {
    loop {
        match wal.commit() {
            Err(error) if error.is_full() && !wal.is_poisoned() => {
                if let Some(index) = released.take() {
                    wal.release(index)?;
                }
                match queue.recv_timeout(FULL_DISK_RETRY_DELAY) {
                    Ok(Command::Release(index)) => wal.release(index)?,
                    Ok(command) => waiting.push_back(command),
                    Err(RecvTimeoutError::Timeout) => {}
                    // The handle is gone, and nothing of this group was acknowledged.
                    Err(RecvTimeoutError::Disconnected) => return Err(error),
                }
            }
            outcome => return outcome,
        }
    }
}

/// A planted bug that proves that the test suite detects lost writes.
#[cfg(any(debug_assertions, feature = "mutants"))]
mod planted {
    use std::sync::mpsc::RecvTimeoutError;
    use std::time::{Duration, Instant};

    use super::{Command, IoSeq, Receiver, Wal, WalError};

    /// How long acknowledged requests stay only in memory.
    const HOLD: Duration = Duration::from_secs(2);

    /// Acknowledges requests on arrival, and writes them every two seconds, when a group is full, and at shutdown. An
    /// orderly shutdown loses nothing, but `kill -9` loses up to two seconds of acknowledged requests, as in stores
    /// with periodic syncs.
    pub(super) fn serve_acknowledging_early(
        wal: &mut Wal,
        queue: &Receiver<Command>,
        mut acknowledge: impl FnMut(IoSeq),
    ) -> Result<(), WalError> {
        let mut write_at = Instant::now() + HOLD;
        loop {
            match queue.recv_timeout(write_at.saturating_duration_since(Instant::now())) {
                Ok(Command::Write(io)) => {
                    wal.stage(&io)?;
                    acknowledge(io.seq);
                }
                Ok(Command::Release(index)) => {
                    wal.commit()?;
                    wal.release(index)?;
                }
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return wal.commit(),
            }
            if Instant::now() >= write_at || !wal.has_room() {
                wal.commit()?;
                write_at = Instant::now() + HOLD;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;
    use crate::disk::OsDisk;
    use crate::raft::{Entry, HardState, Position};
    use crate::wal::WalOptions;

    #[test]
    fn the_preparation_of_a_segment_is_progress_of_the_disk() {
        let dir = tempfile::tempdir().unwrap();
        let options = WalOptions { segment_bytes: 1 << 20, ..WalOptions::new("n1") };
        let (wal, ..) = Wal::open(Arc::new(OsDisk), dir.path(), options, Position::default()).unwrap();
        let commits = wal.stats().snapshot().syncs;
        let handle = WalThread::start(wal, |_| {});
        testkit::eventually("the file and its first zeros count", || {
            let steps = handle.progress() - commits;
            (steps >= 2).then_some(()).ok_or(format!("{steps} steps"))
        });
    }

    /// Appends entries, each with a commit of its own, and releases all but the last. Returns the steps of preparation.
    fn append(handle: &WalHandle, reports: &Receiver<IoSeq>, indexes: Range<Index>, bytes: usize) -> u64 {
        let steps = || handle.progress() - handle.stats().syncs;
        let before = steps();
        for index in indexes {
            let entry =
                Entry { term: 1, index, payload: vec![index as u8 | 1; bytes].into(), ..Entry::default() };
            handle.submit(Io {
                seq: index,
                hard_state: Some(HardState { term: 1, vote: None }),
                entries: [entry].into(),
                ..Io::default()
            });
            assert_eq!(reports.recv_timeout(Duration::from_secs(60)), Ok(index));
            handle.release(index - 1);
        }
        steps() - before
    }

    #[test]
    fn zeros_are_written_ahead_of_small_frames_only() {
        let dir = tempfile::tempdir().unwrap();
        let options = WalOptions { segment_bytes: 1 << 20, ..WalOptions::new("n1") };
        let open = |snapshot| Wal::open(Arc::new(OsDisk), dir.path(), options.clone(), snapshot).unwrap();
        let (report, reports) = channel();
        let handle = WalThread::start(open(Position::default()).0, move |seq| {
            report.send(seq.unwrap()).unwrap();
        });
        // Three of these fill a segment, whose only step is the creation of its file.
        append(&handle, &reports, 1..10, 300 << 10);
        let steps = append(&handle, &reports, 10..40, 300 << 10);
        assert!((9..=11).contains(&steps), "{steps} steps for ten segments");
        let steps = append(&handle, &reports, 40..880, 8 << 10);
        assert!(steps >= 16, "{steps} steps for ten segments");
        append(&handle, &reports, 880..891, 300 << 10);
        handle.shutdown();

        let (_, recovered, info) = open(Position { term: 1, index: 889 });
        assert_eq!((info.damage, recovered.suspect), (None, None));
        assert_eq!(recovered.entries.last().unwrap().payload, vec![123; 300 << 10]);
    }
}
