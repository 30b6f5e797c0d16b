//! Shows the progress of many simulations: as a bar on a terminal, and as occasional lines elsewhere.

use std::time::{Duration, Instant};

use hunt::seeds::Meter;
use indicatif::ProgressFinish;

use super::{print_stderr, progress_bar};

/// Time between progress lines without a terminal.
const STATUS_INTERVAL: Duration = Duration::from_secs(10);

/// `unit` is what a run is called, such as `seed`.
pub(super) fn meter(label: &str, count: u64, unit: &str) -> Meter {
    let bar = progress_bar(count).with_finish(ProgressFinish::AndClear);
    let (label, all) = (label.to_owned(), record::format::count(count, unit));
    let started = Instant::now();
    let mut last_status = started;
    Box::new(move |done| {
        let rate = done as f64 / started.elapsed().as_secs_f64();
        let digits = usize::from(rate < 10.0);
        let message = format!("{done} of {all}, {rate:.digits$}/s");
        if !loadgen::is_drawn(&bar) && last_status.elapsed() > STATUS_INTERVAL {
            last_status = Instant::now();
            print_stderr(&format!("{label}: {message}"));
        }
        bar.set_position(done);
        bar.set_message(message);
    })
}
