//! Shows how far a hunt is: as a bar on a terminal, and as occasional lines elsewhere.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use indicatif::ProgressBar;

use super::super::{print_timed, progress_bar};

/// Without a terminal, the status is printed if nothing else was for this long.
const SILENCE_MAX: Duration = Duration::from_secs(30);

pub(super) struct Progress {
    bar: ProgressBar,
    started: Instant,
    time: Duration,
    /// The time that the hunt had taken before it was resumed.
    before: Duration,
    last_line: Mutex<Instant>,
}

impl Progress {
    pub(super) fn new(time: Duration, before: Duration) -> Progress {
        Progress {
            bar: progress_bar(time.as_millis() as u64),
            started: Instant::now(),
            time,
            before,
            last_line: Mutex::new(Instant::now()),
        }
    }

    /// Prints a line above the bar. The line may quote a store, so it is made printable.
    pub(super) fn tell(&self, line: &str) {
        *self.last_line.lock().unwrap_or_else(PoisonError::into_inner) = Instant::now();
        print_timed(&self.bar, self.elapsed(), &record::format::printable(line));
    }

    pub(super) fn show(&self, status: &str) {
        let left = self.time.saturating_sub(self.elapsed()).as_secs();
        let status = format!("{}:{:02} left; {status}", left / 60, left % 60);
        let silence = self.last_line.lock().unwrap_or_else(PoisonError::into_inner).elapsed();
        if !loadgen::is_drawn(&self.bar) && silence > SILENCE_MAX {
            self.tell(&status);
        }
        self.bar.set_position(self.elapsed().as_millis() as u64);
        self.bar.set_message(status);
    }

    fn elapsed(&self) -> Duration {
        self.before + self.started.elapsed()
    }

    pub(super) fn finish(&self) {
        self.bar.finish_and_clear();
    }
}
