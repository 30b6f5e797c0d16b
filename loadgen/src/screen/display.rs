//! Displays the progress of a run on standard error.

use std::io;
use std::time::Duration;

use edges::terminal::is_foreground;
use engine::clock::LENGTH_MAX;
use engine::run::Progress;
use indicatif::{ProgressBar, ProgressStyle};
use ratatui::backend::Backend;

use super::bar::progress_bar;
use super::live::Live;
use super::mode::DisplayMode;
use super::rate::{LastLine, rounded_rate};
use super::snapshot::Snapshot;
use super::view::Picture;

/// Interval of plain progress lines.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// Maximum refresh rate of the progress bar, per second.
const BAR_HZ: u8 = 5;

/// A progress display. Dropping it restores the terminal.
#[derive(Debug)]
pub struct Display {
    kind: Kind,
    /// Whether the display is on the terminal of this process, whose foreground it needs.
    is_on_terminal: bool,
    /// When the next plain line is due.
    next_line: Duration,
    last_line: LastLine,
}

#[derive(Debug)]
enum Kind {
    Silent,
    Screen(Live<Snapshot>),
    Bar(ProgressBar),
    Lines,
}

impl Display {
    /// Starts a display for a run that starts operations for `total`. If the live screen is not available, a progress
    /// bar replaces it.
    pub fn new(mode: DisplayMode, total: Duration) -> Display {
        let kind = match mode {
            DisplayMode::Silent => Kind::Silent,
            DisplayMode::Lines => Kind::Lines,
            DisplayMode::Bar => Kind::Bar(bar(total)),
            DisplayMode::Screen { color } => match Live::on_terminal(Picture::default(), color) {
                Ok(live) => Kind::Screen(live),
                Err(error) => {
                    edges::say!("no live screen: {error}; use --screen off to avoid this message");
                    Kind::Bar(bar(total))
                }
            },
        };
        Display { kind, is_on_terminal: true, next_line: LINE_EVERY, last_line: LastLine::default() }
    }

    /// Starts the live screen on any backend, without keys and signals, for example for benchmarks.
    pub fn on_backend<B: Backend + Send + 'static>(backend: B, color: bool) -> io::Result<Display> {
        Ok(Display {
            kind: Kind::Screen(Live::on_backend(Picture::default(), backend, color)?),
            is_on_terminal: false,
            next_line: LINE_EVERY,
            last_line: LastLine::default(),
        })
    }

    /// Shows a report without blocking: the live screen drops it if too many are pending.
    pub fn show(&mut self, progress: &Progress) {
        match &self.kind {
            Kind::Silent => return,
            Kind::Screen(live) => {
                if live.show(Snapshot::from(progress)).is_err() {
                    // The user has stopped the run. Continue with lines, so that messages about that stay readable.
                    self.replace(Kind::Lines);
                    self.next_line = progress.elapsed;
                }
            }
            Kind::Bar(bar) => {
                bar.set_length(progress.total.as_millis() as u64);
                bar.set_position(progress.elapsed.min(progress.total).as_millis() as u64);
                bar.set_message(line(progress, progress.ok_per_second));
            }
            Kind::Lines => {}
        }
        if progress.elapsed < self.next_line {
            return;
        }
        let rate = self.last_line.advance(progress.elapsed, progress.counts.ok);
        if matches!(self.kind, Kind::Lines) || self.is_on_terminal && !is_foreground() {
            edges::say!("{}", line(progress, rate));
        }
        while self.next_line <= progress.elapsed {
            self.next_line += LINE_EVERY;
        }
    }

    /// Ends the display and restores the terminal.
    pub fn finish(self) {}

    fn replace(&mut self, kind: Kind) {
        match std::mem::replace(&mut self.kind, kind) {
            Kind::Silent | Kind::Lines => {}
            Kind::Screen(live) => live.finish(),
            Kind::Bar(bar) => bar.finish_and_clear(),
        }
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        self.replace(Kind::Silent);
    }
}

fn bar(total: Duration) -> ProgressBar {
    let bar = progress_bar(Some(total.as_millis() as u64), BAR_HZ);
    let style = ProgressStyle::with_template("{wide_bar} {msg}");
    bar.set_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()));
    bar
}

fn line(progress: &Progress, rate: f64) -> String {
    let rate = rounded_rate(rate);
    let counts = progress.counts;
    let mut text = format!(
        "{}{}s  {} ok, {} failed, {} unknown  {rate} ok/s  {} in flight",
        progress.elapsed.as_secs(),
        if progress.total < LENGTH_MAX { format!("/{}", progress.total.as_secs()) } else { String::new() },
        counts.ok,
        counts.failed,
        counts.unknown,
        progress.in_flight
    );
    if progress.queued > 0 {
        text += &format!(", {} queued", progress.queued);
    }
    text
}

#[cfg(test)]
mod tests {
    use ratatui::backend::TestBackend;
    use record::Counts;

    use super::*;

    fn progress() -> Progress {
        Progress {
            elapsed: Duration::from_millis(12_300),
            total: Duration::from_secs(30),
            planned: 100,
            counts: Counts { ok: 70, failed: 1, unknown: 2, unsent: 0 },
            in_flight: 7,
            queued: 20,
            ok_per_second: 5.6,
            interval: None,
            closed: Vec::new(),
        }
    }

    #[test]
    fn a_line_names_every_count() {
        assert_eq!(
            line(&progress(), 5.6),
            "12/30s  70 ok, 1 failed, 2 unknown  6 ok/s  7 in flight, 20 queued"
        );
    }

    #[test]
    fn lines_are_printed_periodically() {
        let mut display = Display::new(DisplayMode::Lines, Duration::from_secs(30));
        display.show(&progress());
        assert_eq!(display.next_line, Duration::from_secs(20));
        display.finish();
    }

    #[test]
    fn a_closed_screen_is_replaced_by_lines() {
        // A backend of size zero draws nothing. Replace its thread with one that has ended.
        let mut display = Display::on_backend(TestBackend::new(0, 0), false).unwrap();
        display.show(&progress());
        assert!(matches!(display.kind, Kind::Screen(_)));
        let gone = Live::closed();
        display.kind = Kind::Screen(gone);
        display.show(&progress());
        assert!(matches!(display.kind, Kind::Lines));
        display.finish();
    }
}
