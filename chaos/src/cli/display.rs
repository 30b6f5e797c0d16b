//! Feeds the events of a run to the live screen.

use std::sync::{Mutex, PoisonError};

use clap::Args;
use loadgen::screen::{ColorMode, Display, DisplayPreferences, ScreenMode, Stage};
use runner::{FaultStep, RunEvent};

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

/// The display of one run. Dropping it restores the terminal.
pub(super) struct RunDisplay(Mutex<Display>);

impl RunDisplay {
    pub(super) fn new(arguments: &DisplayArgs, json: bool, title: String) -> RunDisplay {
        let options =
            DisplayPreferences { screen: arguments.screen, color: arguments.color, quiet: false, json };
        RunDisplay(Mutex::new(Display::new(options, title, Some(Stage::Starting))))
    }

    pub(super) fn event(&self, event: RunEvent) {
        let mut display = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (stage, at, what) = match event {
            RunEvent::Progress(progress) => return display.progress(&progress),
            RunEvent::Role { at, node, role, term } => {
                display.state().set_role(at, node, role, term);
                return;
            }
            RunEvent::Host { what } => return display.event(None, &what),
            RunEvent::Fault { at, number, step, what } => {
                if matches!(step, FaultStep::Began | FaultStep::Happened) {
                    display.state().begin_fault(at, number, &what);
                }
                if matches!(step, FaultStep::Happened | FaultStep::Ended | FaultStep::Expired) {
                    display.state().end_fault(at, number);
                }
                return display.event(Some(at), &step.describe(&what));
            }
            RunEvent::Ready { proxy_api } => {
                let hint = proxy_api
                    .map(|address| format!("; list its proxies with: toxiproxy-cli -h {address} list"));
                (Stage::Loading, None, format!("cluster is up{}", hint.unwrap_or_default()))
            }
            RunEvent::Violation { at, what } => {
                (Stage::Violated, Some(at), format!("SAFETY VIOLATION: {what}; the load has stopped"))
            }
            RunEvent::Settling => {
                (Stage::Settling, None, "load finished; reading every key once more".to_owned())
            }
            RunEvent::Judging => (Stage::Judging, None, "checking".to_owned()),
        };
        display.state().enter(stage);
        display.event(at, &what);
    }
}
