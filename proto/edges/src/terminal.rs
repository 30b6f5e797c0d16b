//! Who has the terminal.
//!
//! The kernel stops a job in the background that reads its terminal or changes its modes. So only a job in the foreground asks questions,
//! shows a live screen or draws a progress bar. Ctrl-Z, `bg` and `fg` move a job at any time: ask before every use.

use std::io::{self, IsTerminal};

use nix::errno::Errno;
use nix::unistd::{getpgrp, tcgetpgrp};

use crate::signals::{Signal, is_ignored};

/// Whether standard error is a terminal that this process may take. It may not after `&`, under `timeout` in a script, or once the
/// terminal has closed.
pub fn is_foreground() -> bool {
    // A script has no job control, so its `&` leaves a command in the foreground group. It takes SIGINT and the input away instead.
    let is_detached = is_ignored(Signal::SIGINT) && !io::stdin().is_terminal();
    let has_terminal = match tcgetpgrp(io::stderr()) {
        Ok(group) => group == getpgrp(),
        // Job control applies only to the controlling terminal.
        Err(Errno::ENOTTY) => io::stderr().is_terminal(),
        Err(_) => false,
    };
    has_terminal && !is_detached
}

/// Whether somebody can see a question on standard error, and answer it on standard input.
pub fn can_ask() -> bool {
    io::stdin().is_terminal() && is_foreground()
}
