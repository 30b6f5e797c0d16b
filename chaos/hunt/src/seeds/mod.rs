//! Many simulations at a time, for [`Sweep`]s and for planted bugs.

mod sweep;

use std::error::Error;
use std::ops::ControlFlow;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread;
use std::time::Duration;

use record::Verdict;

use crate::scheduler::{Interruptible, processors};

pub use self::sweep::{Sweep, Tally};

/// Takes the number of runs that have ended, a few times a second. It is dropped after the last one.
pub type Meter = Box<dyn FnMut(u64)>;

/// The threads that simulate.
pub struct Threads<'a> {
    /// By default, one per processor.
    pub jobs: Option<u32>,
    pub interruptible: &'a Interruptible,
    /// Makes the meter of a batch, from its label and the number of its runs.
    pub meter: fn(&str, u64) -> Meter,
}

impl Threads<'_> {
    pub fn is_interrupted(&self) -> bool {
        self.interruptible.runtime.block_on(tokio::task::yield_now());
        *self.interruptible.interrupt.borrow()
    }

    /// Makes `count` independent runs, numbered from 0, and passes each result to `on_result`, in any order. That is also called a few
    /// times a second without a result. After a `Break` or an interrupt, no more runs start, but it still gets the results of those in
    /// progress.
    pub(crate) fn run<T: Send>(
        &self,
        label: &str,
        count: u64,
        work: impl Fn(u64) -> T + Sync,
        mut on_result: impl FnMut(Option<T>) -> ControlFlow<()>,
    ) {
        let jobs = u64::from(self.jobs.unwrap_or_else(processors)).min(count);
        let (next, stop) = (AtomicU64::new(0), AtomicBool::new(false));
        let (sender, results) = channel();
        let (mut meter, mut done) = ((self.meter)(label, count), 0);
        thread::scope(|scope| {
            for _ in 0..jobs {
                let (next, stop, work, sender) = (&next, &stop, &work, sender.clone());
                scope.spawn(move || {
                    while !stop.load(Relaxed) {
                        let number = next.fetch_add(1, Relaxed);
                        if number >= count {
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
                done += u64::from(result.is_some());
                meter(done);
                stop.fetch_or(on_result(result).is_break() || self.is_interrupted(), Relaxed);
            }
        });
    }
}

/// The error for a seed that was simulated `again`, with another verdict.
pub(crate) fn not_deterministic(again: &Verdict) -> Box<dyn Error> {
    let message = "internal error: the same seed gave another result; the simulator is not deterministic";
    format!("{message}: {}", again.reason).into()
}
