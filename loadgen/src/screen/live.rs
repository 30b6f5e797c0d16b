//! The drawing thread.
//!
//! The thread polls reports, keys and signals ten times a second and draws at most four frames a second. Reports come through a channel of
//! [`REPORTS_MAX`] entries. If the channel is full, the sender drops the report; the next one contains everything.

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, TrySendError, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use ratatui::backend::{Backend, CrosstermBackend};
use ratatui::crossterm::event::{self, Event, KeyCode, KeyEventKind, KeyModifiers};
use ratatui::{Frame, Terminal};
use tokio::signal::unix::{Signal as Signals, SignalKind, signal};

use super::terminal::TerminalGuard;

/// Capacity of the report channel.
pub(super) const REPORTS_MAX: usize = 4;

/// Polling interval for reports and keys.
const WAKE_EVERY: Duration = Duration::from_millis(100);

/// Minimum time between two frames.
const FRAME_EVERY: Duration = Duration::from_millis(250);

/// Content of the live screen: receives reports and draws itself.
pub trait Picture: Clone + Send + 'static {
    /// The complete state at one moment. Reports may be dropped, so they must not be incremental.
    type Report: Send + 'static;

    /// Updates the content with the latest report. Must be implemented: the default only calls its deprecated predecessor.
    fn update(&mut self, report: Self::Report) {
        #[expect(deprecated, reason = "earlier implementations have only this method")]
        self.take_in(report);
    }

    /// Marks this copy as paused; it will not be updated. Must be implemented, like [`update`](Picture::update).
    fn pause(&mut self) {
        #[expect(deprecated, reason = "earlier implementations have only this method")]
        self.hold_still();
    }

    #[doc(hidden)]
    #[deprecated(since = "0.2.0", note = "use `update`")]
    fn take_in(&mut self, report: Self::Report) {
        self.update(report);
    }

    #[doc(hidden)]
    #[deprecated(since = "0.2.0", note = "use `pause`")]
    fn hold_still(&mut self) {
        self.pause();
    }

    /// Draws the content; must support any size, even zero.
    fn draw(&self, frame: &mut Frame<'_>, color: bool);
}

/// A live screen with its own drawing thread.
#[derive(Debug)]
pub struct Live<R> {
    reports: SyncSender<R>,
    thread: JoinHandle<()>,
}

/// The thread has ended because the user stops the run.
#[derive(Debug, PartialEq, Eq)]
pub struct Closed;

impl<R: Send + 'static> Live<R> {
    /// Takes control of the terminal on standard error.
    pub fn on_terminal(picture: impl Picture<Report = R>, color: bool) -> io::Result<Live<R>> {
        let (reports, receiver) = sync_channel(REPORTS_MAX);
        let guard = TerminalGuard::take()?;
        let terminal = Terminal::new(CrosstermBackend::new(io::stderr()))?;
        let thread = thread::Builder::new().name("screen".into()).spawn(move || {
            let stop = {
                // Restore the terminal before any signal is sent.
                let _guard = guard;
                on_terminal(terminal, &receiver, Screen::new(picture, color))
            };
            drop(receiver);
            if stop == Some(Stop::SendInterrupt) {
                // The terminal in raw mode does not turn Ctrl-C into a signal. A process may always signal itself.
                let _ = kill(Pid::this(), Signal::SIGINT);
            }
        })?;
        Ok(Live { reports, thread })
    }

    /// Draws on any backend, without keys and signals.
    pub fn on_backend<B>(picture: impl Picture<Report = R>, backend: B, color: bool) -> io::Result<Live<R>>
    where
        B: Backend + Send + 'static,
    {
        let (reports, receiver) = sync_channel(REPORTS_MAX);
        let mut terminal = Terminal::new(backend).map_err(|error| io::Error::other(error.to_string()))?;
        let thread = thread::Builder::new().name("screen".into()).spawn(move || {
            let mut screen = Screen::new(picture, color);
            loop {
                match screen.take_in(&receiver) {
                    Ok(()) => {}
                    Err(Closed) => return,
                }
                if screen.draw_if_due(&mut terminal, Instant::now()).is_err() {
                    return;
                }
                thread::sleep(WAKE_EVERY);
            }
        })?;
        Ok(Live { reports, thread })
    }

    /// Sends a report, or drops it if too many are pending.
    pub fn show(&self, report: R) -> Result<(), Closed> {
        match self.reports.try_send(report) {
            Ok(()) | Err(TrySendError::Full(_)) => Ok(()),
            Err(TrySendError::Disconnected(_)) => Err(Closed),
        }
    }

    /// A screen whose thread has ended.
    #[cfg(test)]
    pub(super) fn closed() -> Live<R> {
        Live {
            reports: sync_channel(REPORTS_MAX).0,
            thread: thread::spawn(|| {}),
        }
    }

    /// Ends the thread and waits until the terminal is restored.
    pub fn finish(self) {
        drop(self.reports);
        // A panic has already been printed, and the run does not depend on the screen.
        let _ = self.thread.join();
    }
}

/// Why the screen closes before the end of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stop {
    /// The user pressed a key, so the process must still be signalled.
    SendInterrupt,
    /// The process has received a signal, or the terminal is gone.
    AlreadySignalled,
}

/// Draws until the reports end or the user stops the run.
fn on_terminal<B: Backend, P: Picture>(
    mut terminal: Terminal<B>,
    reports: &Receiver<P::Report>,
    mut screen: Screen<P>,
) -> Option<Stop> {
    let mut signals = StopSignals::start();
    loop {
        if screen.take_in(reports).is_err() {
            return None;
        }
        if screen.draw_if_due(&mut terminal, Instant::now()).is_err() {
            return Some(Stop::AlreadySignalled);
        }
        if let Some(stop) = signals.wait(WAKE_EVERY) {
            return Some(stop);
        }
        while event::poll(Duration::ZERO).is_ok_and(|there| there) {
            match event::read().map(|event| key(&event)) {
                Ok(Some(Key::Stop)) => return Some(Stop::SendInterrupt),
                Ok(Some(Key::Pause)) => screen.toggle_pause(),
                Ok(Some(Key::Resize)) => screen.next_frame = Instant::now(),
                Ok(None) => {}
                Err(_) => break,
            }
        }
    }
}

/// Handlers of the signals that end a run. They also prevent signals without another handler from ending the process
/// while the terminal is in raw mode.
struct StopSignals {
    runtime: Option<tokio::runtime::Runtime>,
    /// Signals that also stop the run.
    stopping: Vec<Signals>,
    /// Signals after which the run must be stopped with SIGINT.
    other: Vec<Signals>,
}

impl StopSignals {
    /// Works with fewer signals, or none, if a handler or the runtime is not available.
    fn start() -> StopSignals {
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .ok();
        let _entered = runtime.as_ref().map(|runtime| runtime.enter());
        let listen = |kinds: [SignalKind; 2]| match _entered {
            Some(_) => kinds.into_iter().filter_map(|kind| signal(kind).ok()).collect(),
            None => Vec::new(),
        };
        let stopping = listen([SignalKind::interrupt(), SignalKind::terminate()]);
        let other = listen([SignalKind::hangup(), SignalKind::quit()]);
        drop(_entered);
        StopSignals {
            runtime,
            stopping,
            other,
        }
    }

    /// Waits for `time` or a signal.
    fn wait(&mut self, time: Duration) -> Option<Stop> {
        let Some(runtime) = &self.runtime else {
            thread::sleep(time);
            return None;
        };
        let (stopping, other) = (&mut self.stopping, &mut self.other);
        runtime.block_on(async {
            tokio::select! {
                () = any(stopping) => Some(Stop::AlreadySignalled),
                () = any(other) => Some(Stop::SendInterrupt),
                () = tokio::time::sleep(time) => None,
            }
        })
    }
}

/// Resolves at the first of the signals.
async fn any(signals: &mut [Signals]) {
    std::future::poll_fn(|context| {
        let received = signals
            .iter_mut()
            .any(|signal| matches!(signal.poll_recv(context), std::task::Poll::Ready(Some(()))));
        if received {
            std::task::Poll::Ready(())
        } else {
            std::task::Poll::Pending
        }
    })
    .await;
}

#[derive(Debug, PartialEq, Eq)]
enum Key {
    Stop,
    Pause,
    Resize,
}

fn key(event: &Event) -> Option<Key> {
    match event {
        Event::Resize(..) => Some(Key::Resize),
        Event::Key(key) if key.kind == KeyEventKind::Press => match key.code {
            KeyCode::Char('c' | 'C') if key.modifiers.contains(KeyModifiers::CONTROL) => Some(Key::Stop),
            KeyCode::Char('q' | 'Q') => Some(Key::Stop),
            KeyCode::Char('p' | 'P') => Some(Key::Pause),
            _ => None,
        },
        _ => None,
    }
}

/// The content and the time of the next frame.
struct Screen<P> {
    present: P,
    /// The content to draw while paused.
    paused: Option<P>,
    next_frame: Instant,
    color: bool,
}

impl<P: Picture> Screen<P> {
    fn new(picture: P, color: bool) -> Screen<P> {
        Screen {
            present: picture,
            paused: None,
            next_frame: Instant::now(),
            color,
        }
    }

    /// Processes the pending reports. Fails when the sender is gone.
    fn take_in(&mut self, reports: &Receiver<P::Report>) -> Result<(), Closed> {
        loop {
            match reports.try_recv() {
                Ok(report) => self.present.update(report),
                Err(TryRecvError::Empty) => return Ok(()),
                Err(TryRecvError::Disconnected) => return Err(Closed),
            }
        }
    }

    fn toggle_pause(&mut self) {
        self.paused = match self.paused.take() {
            Some(_) => None,
            None => {
                let mut paused = self.present.clone();
                paused.pause();
                Some(paused)
            }
        };
        self.next_frame = Instant::now();
    }

    fn draw_if_due<B: Backend>(
        &mut self,
        terminal: &mut Terminal<B>,
        now: Instant,
    ) -> Result<bool, B::Error> {
        if now < self.next_frame {
            return Ok(false);
        }
        self.next_frame = now + FRAME_EVERY;
        let picture = self.paused.as_ref().unwrap_or(&self.present);
        terminal.draw(|frame| picture.draw(frame, self.color))?;
        Ok(true)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use ratatui::backend::TestBackend;
    use ratatui::crossterm::event::KeyEvent;

    use super::*;
    use crate::screen::snapshot::Snapshot;
    use crate::screen::view;

    fn snapshot(ok: u64) -> Snapshot {
        let mut snapshot = Snapshot {
            elapsed: Duration::from_secs(ok),
            total: Duration::from_secs(100),
            ..Snapshot::default()
        };
        snapshot.counts.ok = ok;
        snapshot
    }

    fn shown(terminal: &Terminal<TestBackend>) -> String {
        terminal.backend().to_string()
    }

    #[test]
    fn reports_are_dropped_if_the_channel_is_full() {
        let (reports, receiver) = sync_channel(REPORTS_MAX);
        let live = Live {
            reports,
            thread: thread::spawn(|| {}),
        };
        for number in 0..1000 {
            assert_eq!(live.show(snapshot(number)), Ok(()));
        }
        assert_eq!(receiver.try_iter().count(), REPORTS_MAX);
        drop(receiver);
        assert_eq!(live.show(snapshot(0)), Err(Closed));
        live.finish();
    }

    #[test]
    fn at_most_four_frames_are_drawn_per_second() {
        let mut terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
        let mut screen = Screen::new(view::Picture::default(), false);
        let start = screen.next_frame;
        let drawn = (0..100)
            .filter(|step| {
                let now = start + Duration::from_millis(10) * *step;
                screen.draw_if_due(&mut terminal, now).unwrap()
            })
            .count();
        assert_eq!(drawn, 4);
    }

    #[test]
    fn a_paused_display_resumes_at_the_current_state() {
        let mut terminal = Terminal::new(TestBackend::new(80, 24)).unwrap();
        let (reports, receiver) = sync_channel(REPORTS_MAX);
        let mut screen = Screen::new(view::Picture::default(), false);
        let mut show = |screen: &mut Screen<view::Picture>, ok| {
            reports.try_send(snapshot(ok)).unwrap();
            screen.take_in(&receiver).unwrap();
            screen.next_frame = Instant::now();
            screen.draw_if_due(&mut terminal, screen.next_frame).unwrap();
            shown(&terminal)
        };
        assert!(show(&mut screen, 11).contains("11 ok"));
        screen.toggle_pause();
        let paused = show(&mut screen, 12);
        assert!(paused.contains("11 ok") && paused.contains("paused"));
        screen.toggle_pause();
        let again = show(&mut screen, 13);
        assert!(again.contains("13 ok") && !again.contains("paused"));
        // The charts include the seconds of the pause.
        assert_eq!(screen.present.history.last(usize::MAX).count(), 13);
        drop(reports);
        assert_eq!(screen.take_in(&receiver), Err(Closed));
    }

    #[test]
    fn keys_are_recognised() {
        let press = |code, modifiers| key(&Event::Key(KeyEvent::new(code, modifiers)));
        let none = KeyModifiers::NONE;
        assert_eq!(press(KeyCode::Char('q'), none), Some(Key::Stop));
        assert_eq!(press(KeyCode::Char('c'), KeyModifiers::CONTROL), Some(Key::Stop));
        assert_eq!(press(KeyCode::Char('c'), none), None);
        assert_eq!(press(KeyCode::Char('p'), none), Some(Key::Pause));
        assert_eq!(press(KeyCode::Esc, none), None);
        assert_eq!(key(&Event::Resize(10, 10)), Some(Key::Resize));
        let mut release = KeyEvent::new(KeyCode::Char('q'), none);
        release.kind = KeyEventKind::Release;
        assert_eq!(key(&Event::Key(release)), None);
    }

    #[test]
    fn the_thread_ends_on_finish() {
        let live = Live::on_backend(view::Picture::default(), TestBackend::new(80, 24), true).unwrap();
        assert_eq!(live.show(snapshot(5)), Ok(()));
        live.finish();
    }
}
