//! Shows the progress of a run: as a live view or a bar in the foreground of a terminal, and as plain lines elsewhere.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use clap::Args;
use edges::terminal::is_foreground;
use indicatif::ProgressBar;
use loadgen::screen::{ColorMode, DisplayMode, DisplayPreferences, Live, ScreenMode, TerminalEnvironment};
use loadgen::{LastLine, rounded_rate};
use runner::RunEvent;

use super::{print_stderr, progress_bar};
use crate::screen::{State, View};

/// Time between progress lines without a terminal.
const PLAIN_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Args)]
#[command(next_help_heading = "Output")]
pub(super) struct DisplayArgs {
    /// Print a summary with all details.
    #[arg(short, long)]
    pub(super) verbose: bool,

    /// Show a live view of leaders, faults and throughput.
    #[arg(long, value_name = "WHEN", default_value = "auto", hide_short_help = true)]
    screen: ScreenMode,

    /// Use colours.
    #[arg(long, value_name = "WHEN", default_value = "auto", hide_short_help = true)]
    pub(super) color: ColorMode,
}

impl DisplayArgs {
    pub(super) fn demands_screen(&self) -> bool {
        matches!(self.screen, ScreenMode::On)
    }
}

/// The display of one run.
pub(super) struct RunDisplay {
    kind: Mutex<DisplayKind>,
    printed: Mutex<Printed>,
}

/// When the progress was last printed as a line, and what it was.
struct Printed {
    at: Instant,
    line: LastLine,
}

enum DisplayKind {
    Live(Live<State>, Box<State>),
    Bar(ProgressBar),
    Lines,
}

impl RunDisplay {
    pub(super) fn new(arguments: &DisplayArgs, json: bool, title: String) -> RunDisplay {
        let options =
            DisplayPreferences { screen: arguments.screen, color: arguments.color, quiet: false, json };
        let kind = match DisplayMode::choose(options, TerminalEnvironment::detect()) {
            DisplayMode::Screen { color } => match Live::on_terminal(View::default(), color) {
                Ok(live) => DisplayKind::Live(live, Box::new(State::new(title))),
                Err(error) => {
                    print_stderr(&format!("no live view: {error}; use --screen off to avoid this message"));
                    DisplayKind::Bar(progress_bar(0))
                }
            },
            DisplayMode::Bar => DisplayKind::Bar(progress_bar(0)),
            DisplayMode::Lines | DisplayMode::Silent => DisplayKind::Lines,
        };
        RunDisplay {
            kind: Mutex::new(kind),
            printed: Mutex::new(Printed { at: Instant::now(), line: LastLine::default() }),
        }
    }

    pub(super) fn event(&self, event: RunEvent) {
        let mut kind = self.kind.lock().unwrap_or_else(PoisonError::into_inner);
        if let DisplayKind::Live(live, state) = &mut *kind {
            state.take_in(&event);
            if live.show(State::clone(state)).is_err() {
                // The run is being interrupted, and plain lines show better how it ends.
                finish(std::mem::replace(&mut *kind, DisplayKind::Lines));
            } else if is_foreground() {
                return;
            }
        }
        kind.event(event, &mut self.printed.lock().unwrap_or_else(PoisonError::into_inner));
    }
}

/// Restores the terminal.
impl Drop for RunDisplay {
    fn drop(&mut self) {
        let kind = self.kind.get_mut().unwrap_or_else(PoisonError::into_inner);
        finish(std::mem::replace(kind, DisplayKind::Lines));
    }
}

fn finish(kind: DisplayKind) {
    match kind {
        DisplayKind::Live(live, _) => live.finish(),
        DisplayKind::Bar(bar) => bar.finish_and_clear(),
        DisplayKind::Lines => {}
    }
}

impl DisplayKind {
    fn event(&self, event: RunEvent, printed: &mut Printed) {
        match event {
            RunEvent::Host { what } => self.line(format!("  {what}")),
            RunEvent::Ready { proxy_api: Some(address) } => {
                self.line(format!("  cluster is up; list its proxies with: toxiproxy-cli -h {address} list"))
            }
            RunEvent::Ready { proxy_api: None } => self.line("  cluster is up".to_owned()),
            RunEvent::Fault { at, step, what, .. } => {
                self.line(format!("  {:6.2} s  {}", at as f64 / 1e9, step.describe(&what)));
            }
            // Too frequent for lines: the observer takes twenty samples a second of every node.
            RunEvent::Role { .. } => {}
            RunEvent::Violation { at, what } => self
                .line(format!("  {:6.2} s  SAFETY VIOLATION: {what}; the load has stopped", at as f64 / 1e9)),
            RunEvent::Settling => self.line("  load finished; reading every key once more".to_owned()),
            RunEvent::Judging => self.line("  checking".to_owned()),
            RunEvent::Progress { elapsed, total, counts, ok_per_second } => {
                self.progress(elapsed, total, counts.ok, ok_per_second, printed)
            }
        }
    }

    fn progress(&self, elapsed: Duration, total: Duration, ok: u64, rate: f64, printed: &mut Printed) {
        let text = |rate: f64| {
            let (elapsed, total) = (elapsed.as_secs_f64(), total.as_secs_f64());
            // `total` is the planned duration, which a run may exceed.
            let total = total.max(elapsed);
            format!("{elapsed:.0}/{total:.0} s, {ok} ok, {}/s", rounded_rate(rate))
        };
        match self {
            DisplayKind::Bar(bar) if is_foreground() => {
                bar.set_length(total.as_millis() as u64);
                bar.set_position(elapsed.as_millis() as u64);
                bar.set_message(text(rate));
            }
            _ if printed.at.elapsed() >= PLAIN_INTERVAL => {
                printed.at = Instant::now();
                print_stderr(&format!("  {}", text(printed.line.advance(elapsed, ok))));
            }
            _ => {}
        }
    }

    fn line(&self, text: String) {
        match self {
            DisplayKind::Bar(bar) => bar.suspend(|| print_stderr(&text)),
            _ => print_stderr(&text),
        }
    }
}
