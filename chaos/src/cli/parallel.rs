//! Runs simulations in parallel and shows their progress.

use std::ops::ControlFlow;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use hunt::scheduler::processors;

use super::{print_stderr, progress_bar};

/// Time between progress lines without a terminal.
const STATUS_INTERVAL: Duration = Duration::from_secs(10);

/// Independent runs, numbered from 0.
pub(super) struct ParallelRuns<'a> {
    /// Number of threads [default: one per processor].
    pub(super) jobs: Option<u32>,
    /// Number of runs.
    pub(super) count: u64,
    /// What a run is called in the progress line, such as `seed`.
    pub(super) unit: &'a str,
    /// Prefix of the progress line.
    pub(super) label: &'a str,
}

impl ParallelRuns<'_> {
    /// Executes the runs and passes each result to `on_result`, in any order. `on_result` is also called a few times
    /// a second without a result. Once it returns `Break`, no more runs start, but it still gets the results of those
    /// in progress.
    pub(super) fn run<T: Send>(
        &self,
        work: impl Fn(u64) -> T + Sync,
        mut on_result: impl FnMut(Option<T>) -> ControlFlow<()>,
    ) {
        let jobs = u64::from(self.jobs.unwrap_or_else(processors)).min(self.count);
        let (next, stop) = (AtomicU64::new(0), AtomicBool::new(false));
        let (sender, results) = channel();
        let mut progress = Progress::new(self);
        thread::scope(|scope| {
            for _ in 0..jobs {
                let (next, stop, work, sender) = (&next, &stop, &work, sender.clone());
                scope.spawn(move || {
                    while !stop.load(Relaxed) {
                        let number = next.fetch_add(1, Relaxed);
                        if number >= self.count {
                            return;
                        }
                        let _ = sender.send(work(number));
                    }
                });
            }
            drop(sender);
            loop {
                let result = match results.recv_timeout(Duration::from_millis(100)) {
                    Ok(result) => Some(result),
                    Err(RecvTimeoutError::Timeout) => None,
                    Err(RecvTimeoutError::Disconnected) => break,
                };
                progress.advance(u64::from(result.is_some()));
                stop.fetch_or(on_result(result).is_break(), Relaxed);
            }
        });
        progress.bar.finish_and_clear();
    }
}

/// Progress as a bar on a terminal, and as occasional lines elsewhere.
struct Progress<'a> {
    runs: &'a ParallelRuns<'a>,
    bar: indicatif::ProgressBar,
    done: u64,
    started: Instant,
    last_status: Instant,
}

impl<'a> Progress<'a> {
    fn new(runs: &'a ParallelRuns<'a>) -> Progress<'a> {
        Progress {
            runs,
            bar: progress_bar(runs.count),
            done: 0,
            started: Instant::now(),
            last_status: Instant::now(),
        }
    }

    fn advance(&mut self, finished: u64) {
        self.done += finished;
        let ParallelRuns { count, unit, label, .. } = self.runs;
        let rate = self.done as f64 / self.started.elapsed().as_secs_f64();
        let digits = usize::from(rate < 10.0);
        let all = record::format::count(count, unit);
        let message = format!("{} of {all}, {rate:.digits$}/s", self.done);
        if !loadgen::is_drawn(&self.bar) && self.last_status.elapsed() > STATUS_INTERVAL {
            self.last_status = Instant::now();
            print_stderr(&format!("{label}: {message}"));
        }
        self.bar.set_position(self.done);
        self.bar.set_message(message);
    }
}
