//! The drawing thread. It looks for keys and signals ten times a second, and draws at most four frames a second.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use edges::signals::{Signal, Signals, interrupt_this_process};
use ratatui::Terminal;
use ratatui::backend::Backend;
use tokio::runtime::Runtime;

use super::keys::{Key, Keyboard};
use super::state::State;
use super::terminal::{Tty, never_stop_for_terminal};
use super::view;

/// Polling interval for keys.
const WAKE_EVERY: Duration = Duration::from_millis(100);

/// Minimum time between two frames.
const FRAME_EVERY: Duration = Duration::from_millis(250);

/// A live screen. Dropping it ends its thread, and waits until the terminal is restored.
#[derive(Debug)]
pub(super) struct Live {
    /// Set by whichever side ends first.
    closed: Arc<AtomicBool>,
    thread: Option<JoinHandle<()>>,
}

impl Live {
    /// Takes control of the terminal on standard error, whenever this process is in its foreground.
    pub(super) fn start(state: Arc<Mutex<State>>, color: bool) -> io::Result<Live> {
        let tty = Tty::claim()?;
        let closed = Arc::new(AtomicBool::new(false));
        let shared = Arc::clone(&closed);
        let thread = thread::Builder::new().name("screen".into()).spawn(move || {
            let screen = Screen { state, paused: None, next_frame: Instant::now(), color };
            // This restores the terminal before any signal is sent.
            let must_interrupt = show(tty, screen, &shared);
            shared.store(true, Ordering::SeqCst);
            if must_interrupt {
                // The terminal in raw mode does not turn Ctrl-C into a signal.
                interrupt_this_process();
            }
        })?;
        Ok(Live { closed, thread: Some(thread) })
    }

    /// Whether the screen has left the terminal for good, because the run is being stopped or drawing has failed.
    pub(super) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::SeqCst) || self.thread.as_ref().is_none_or(JoinHandle::is_finished)
    }
}

impl Drop for Live {
    fn drop(&mut self) {
        self.closed.store(true, Ordering::SeqCst);
        if let Some(thread) = self.thread.take() {
            // A panic has already been printed, and the run does not depend on the screen.
            let _ = thread.join();
        }
    }
}

/// Draws until the run ends or the user stops it. Returns whether the run has yet to be told to stop.
fn show(mut tty: Tty, mut screen: Screen, closed: &AtomicBool) -> bool {
    never_stop_for_terminal();
    let (mut signals, mut keyboard) = (ScreenSignals::start(), Keyboard::open());
    while !closed.load(Ordering::SeqCst) {
        let keys = tty.canvas().and_then(|canvas| match canvas {
            Some(canvas) => screen.draw_if_due(canvas, Instant::now()).map(|()| keyboard.pressed()),
            None => Ok(Vec::new()),
        });
        let Ok(keys) = keys else {
            return false;
        };
        for key in keys {
            match key {
                Key::Stop => return true,
                Key::Pause => screen.toggle_pause(),
                Key::Suspend => tty.suspend(),
            }
        }
        match signals.wait(WAKE_EVERY) {
            None => {}
            Some(Signal::SIGCONT) => tty.continued(),
            Some(Signal::SIGINT | Signal::SIGTERM) => return false,
            Some(_) => return true,
        }
    }
    false
}

/// Handlers of SIGCONT and of the signals that end a run. They also prevent signals without another handler from ending the process
/// while the terminal is in raw mode.
struct ScreenSignals(Option<(Signals, Runtime)>);

impl ScreenSignals {
    /// Works without signals if a handler or the runtime is not available.
    fn start() -> ScreenSignals {
        use Signal::{SIGCONT, SIGHUP, SIGINT, SIGQUIT, SIGTERM};
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let started = runtime.and_then(|runtime| {
            let signals =
                runtime.block_on(async { Signals::listen(&[SIGINT, SIGTERM, SIGHUP, SIGQUIT, SIGCONT]) })?;
            Ok((signals, runtime))
        });
        ScreenSignals(started.ok())
    }

    /// Waits for `time` or a signal.
    fn wait(&mut self, time: Duration) -> Option<Signal> {
        let Some((signals, runtime)) = &mut self.0 else {
            thread::sleep(time);
            return None;
        };
        runtime.block_on(async { tokio::time::timeout(time, signals.recv()).await.ok() })
    }
}

/// The content and the time of the next frame.
struct Screen {
    state: Arc<Mutex<State>>,
    /// What to draw while paused.
    paused: Option<State>,
    next_frame: Instant,
    color: bool,
}

impl Screen {
    /// A copy, so that a slow terminal does not hold up the run.
    fn present(&self) -> State {
        self.state.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn toggle_pause(&mut self) {
        self.paused = self.paused.is_none().then(|| self.present());
        self.next_frame = Instant::now();
    }

    fn draw_if_due<B: Backend>(&mut self, terminal: &mut Terminal<B>, now: Instant) -> Result<(), B::Error> {
        if now >= self.next_frame {
            self.next_frame = now + FRAME_EVERY;
            let state = self.paused.clone().unwrap_or_else(|| self.present());
            terminal.draw(|frame| view::draw(frame, &state, self.color, self.paused.is_some()))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use ratatui::backend::TestBackend;

    use super::*;

    #[test]
    fn a_frame_changes_only_when_it_is_due_and_not_while_paused() {
        let mut terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
        let start = Instant::now();
        let mut screen = Screen { state: Arc::default(), paused: None, next_frame: start, color: false };
        let mut show = |screen: &mut Screen, ok: u64, now: Instant| {
            screen.state.lock().unwrap().progress.counts.ok = ok;
            screen.draw_if_due(&mut terminal, now).unwrap();
            terminal.backend().to_string()
        };
        assert!(show(&mut screen, 10, start).contains("10 ok"));
        assert!(show(&mut screen, 11, start + WAKE_EVERY).contains("10 ok"));
        screen.toggle_pause();
        let paused = show(&mut screen, 12, Instant::now());
        assert!(paused.contains("11 ok") && paused.contains("paused"));
        screen.toggle_pause();
        let again = show(&mut screen, 13, Instant::now());
        assert!(again.contains("13 ok") && !again.contains("paused"));
    }
}
