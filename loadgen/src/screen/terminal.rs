//! Takes control of the terminal and restores it.
//!
//! The screen has the terminal only while this process is in its foreground. The terminal is restored however the run ends: when
//! the [`Tty`] is dropped, which includes a panic in its thread, and before the panic message of any other thread.

use std::io::{self, Write};
use std::panic;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use edges::terminal::is_foreground;
use nix::sys::signal::{SigSet, Signal, killpg};
use nix::unistd::getpgrp;
use ratatui::Terminal;
use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::cursor::{Hide, Show};
use ratatui::crossterm::execute;
use ratatui::crossterm::terminal::{
    EnterAlternateScreen, LeaveAlternateScreen, disable_raw_mode, enable_raw_mode,
};

/// The time in which SIGTSTP stops this process. It never does without a shell that could continue it.
const SUSPEND_TIMEOUT: Duration = Duration::from_secs(1);

/// Whether a [`Tty`] exists: the process has only one terminal.
static CLAIMED: AtomicBool = AtomicBool::new(false);
/// Whether the terminal shows the screen.
static TAKEN: AtomicBool = AtomicBool::new(false);
static HOOK: Once = Once::new();

pub(super) type Canvas = Terminal<CrosstermBackend<Output>>;

/// The terminal on standard error.
#[derive(Debug)]
pub(super) struct Tty {
    /// Set while the terminal is taken.
    canvas: Option<Canvas>,
    /// When Ctrl-Z was pressed, until the process continues.
    suspended: Option<Instant>,
}

impl Tty {
    /// Takes the terminal, unless this process is in the background. Fails if the terminal is not suitable, or already in use.
    pub(super) fn claim() -> io::Result<Tty> {
        if CLAIMED.swap(true, Ordering::SeqCst) {
            return Err(io::Error::other("the terminal already shows another run"));
        }
        HOOK.call_once(|| {
            let before = panic::take_hook();
            panic::set_hook(Box::new(move |info| {
                restore();
                before(info);
            }));
        });
        let mut tty = Tty { canvas: None, suspended: None };
        tty.canvas()?;
        Ok(tty)
    }

    /// Takes or leaves the terminal as the foreground changes. Returns where to draw, if this process has it.
    pub(super) fn canvas(&mut self) -> io::Result<Option<&mut Canvas>> {
        let is_stopping = self.suspended.is_some_and(|at| at.elapsed() < SUSPEND_TIMEOUT);
        if is_stopping || !is_foreground() {
            self.leave();
        } else if self.canvas.is_none() {
            TAKEN.store(true, Ordering::SeqCst);
            // Raw mode is still noted as on if the terminal was left from the background.
            disable_raw_mode()?;
            enable_raw_mode()?;
            execute!(Output, EnterAlternateScreen, Hide)?;
            self.canvas = Some(Terminal::new(CrosstermBackend::new(Output))?);
        }
        Ok(self.canvas.as_mut())
    }

    /// Does what Ctrl-Z does outside raw mode.
    pub(super) fn suspend(&mut self) {
        self.leave();
        self.suspended = Some(Instant::now());
        // A process may always signal its own group.
        let _ = killpg(getpgrp(), Signal::SIGTSTP);
    }

    /// The process was stopped, and the shell may have reset the terminal meanwhile. So it has to be taken anew.
    pub(super) fn continued(&mut self) {
        self.leave();
        self.suspended = None;
    }

    fn leave(&mut self) {
        self.canvas = None;
        restore();
    }
}

impl Drop for Tty {
    fn drop(&mut self) {
        self.leave();
        CLAIMED.store(false, Ordering::SeqCst);
    }
}

/// Keeps the calling thread from stopping the process if that is moved to the background just before it uses the terminal.
pub(super) fn never_stop_for_terminal() {
    // It fails only for signals that do not exist.
    let _ = SigSet::from_iter([Signal::SIGTTIN, Signal::SIGTTOU]).thread_block();
}

/// Restores the terminal, if it shows the screen.
fn restore() {
    if TAKEN.swap(false, Ordering::SeqCst) {
        let _ = execute!(Output, LeaveAlternateScreen, Show);
        // Otherwise the modes are those of the shell by now.
        if is_foreground() {
            let _ = disable_raw_mode();
        }
    }
}

/// Standard error without its errors: ratatui panics if it cannot show the cursor of a terminal that has closed.
#[derive(Debug)]
pub(super) struct Output;

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        edges::streams::draw(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
