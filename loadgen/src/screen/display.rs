//! Shows a run on the screen, in a bar or in lines.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use edges::terminal::is_foreground;
use engine::clock::{LENGTH_MAX, nanos};
use engine::run::Progress;
use indicatif::{ProgressBar, ProgressStyle};
use record::Nanos;

use super::bar::progress_bar;
use super::live::Live;
use super::mode::{DisplayMode, DisplayPreferences, TerminalEnvironment};
use super::state::{SECOND, Stage, State};

/// Interval of plain progress lines. Each has the rate of that time, because at a low rate most seconds have none.
const LINE_EVERY: Nanos = 10 * SECOND;

/// Maximum refresh rate of the progress bar, per second.
const BAR_HZ: u8 = 5;

/// The display of one run. Dropping it restores the terminal.
#[derive(Debug)]
pub struct Display {
    state: Arc<Mutex<State>>,
    kind: Kind,
    /// When the next plain progress line is due.
    next_line: Nanos,
}

#[derive(Debug)]
enum Kind {
    Silent,
    Screen(Live),
    Bar(ProgressBar),
    Lines,
}

impl Display {
    /// Starts the best display that the terminal allows. A run that is only a load has no `stage`.
    pub fn new(preferences: DisplayPreferences, title: String, stage: Option<Stage>) -> Display {
        let state = Arc::new(Mutex::new(State { title, stage, ..State::default() }));
        let kind = match DisplayMode::choose(preferences, TerminalEnvironment::detect()) {
            DisplayMode::Silent => Kind::Silent,
            DisplayMode::Lines => Kind::Lines,
            DisplayMode::Bar => Kind::Bar(bar()),
            DisplayMode::Screen { color } => match Live::start(Arc::clone(&state), color) {
                Ok(live) => Kind::Screen(live),
                Err(error) => {
                    edges::say!("no live screen: {error}; use --screen off to avoid this message");
                    Kind::Bar(bar())
                }
            },
        };
        Display { state, kind, next_line: LINE_EVERY }
    }

    /// The state, for what only the screen shows.
    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Shows a report of the load.
    pub fn progress(&mut self, progress: &Progress) {
        self.state().advance(progress);
        if let Kind::Bar(bar) = &self.kind {
            let message = line(&self.state(), SECOND);
            bar.set_length(progress.total.as_millis() as u64);
            bar.set_position(progress.elapsed.min(progress.total).as_millis() as u64);
            bar.set_message(message);
        }
        let now = nanos(progress.elapsed);
        if now >= self.next_line {
            self.next_line = (now / LINE_EVERY + 1) * LINE_EVERY;
            if self.prints_lines() {
                let text = line(&self.state(), LINE_EVERY);
                self.say(&text);
            }
        }
    }

    /// Shows an event, with its time in the run if it has one: in its pane, above the bar, or as a line.
    pub fn event(&self, at: Option<Nanos>, what: &str) {
        let time = at.map(|at| format!("{:6.2} s  ", at as f64 / 1e9)).unwrap_or_default();
        let text = format!("{time}{what}");
        match &self.kind {
            Kind::Bar(bar) => bar.suspend(|| self.say(&text)),
            _ if self.prints_lines() => self.say(&text),
            _ => {}
        }
        self.state().add_event(text);
    }

    /// Whether plain lines have to show the run now.
    fn prints_lines(&self) -> bool {
        match &self.kind {
            Kind::Silent => false,
            Kind::Screen(live) => live.is_closed() || !is_foreground(),
            Kind::Bar(_) => !is_foreground(),
            Kind::Lines => true,
        }
    }

    /// The lines of a run with stages stand below the line that names it.
    fn say(&self, text: &str) {
        let indent = if self.state().stage.is_some() { "  " } else { "" };
        edges::say!("{indent}{text}");
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        if let Kind::Bar(bar) = &self.kind {
            bar.finish_and_clear();
        }
    }
}

fn bar() -> ProgressBar {
    let style = ProgressStyle::with_template("{wide_bar} {msg}");
    progress_bar(None, BAR_HZ).with_style(style.unwrap_or_else(|_| ProgressStyle::default_bar()))
}

/// The progress in one line, with the rate of the last `span`.
fn line(state: &State, span: Nanos) -> String {
    let Progress { elapsed, total, counts, in_flight, queued, .. } = state.progress;
    format!(
        "{}{}s  {} ok, {} failed, {} unknown  {}  {in_flight} in flight{}",
        elapsed.as_secs(),
        if total < LENGTH_MAX { format!("/{}", total.as_secs()) } else { String::new() },
        counts.ok,
        counts.failed,
        counts.unknown,
        state.recent_rate(span),
        if queued > 0 { format!(", {queued} queued") } else { String::new() },
    )
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use record::Counts;

    use super::*;

    #[test]
    fn a_line_names_every_count_and_has_the_rate_since_the_line_before() {
        let quiet = DisplayPreferences { quiet: true, ..DisplayPreferences::default() };
        let mut display = Display::new(quiet, String::new(), None);
        for (seconds, ok, rate) in [(10, 24, "2"), (20, 27, "0.3"), (30, 27, "0")] {
            display.progress(&Progress {
                elapsed: Duration::from_secs(seconds),
                total: Duration::from_secs(30),
                counts: Counts { ok, failed: 1, unknown: 2, unsent: 0 },
                in_flight: 7,
                queued: 20,
                ..Progress::default()
            });
            assert_eq!(
                line(&display.state(), LINE_EVERY),
                format!("{seconds}/30s  {ok} ok, 1 failed, 2 unknown  {rate} ok/s  7 in flight, 20 queued")
            );
            assert_eq!(display.next_line, seconds * SECOND + LINE_EVERY);
        }
    }
}
