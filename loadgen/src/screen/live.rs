//! The drawing thread.
//!
//! The thread polls reports, keys and signals ten times a second and draws at most four frames a second. Reports come through a channel of
//! [`REPORTS_MAX`] entries. If the channel is full, the sender drops the report; the next one contains everything.

use std::io;
use std::sync::mpsc::{Receiver, SyncSender, TryRecvError, TrySendError, sync_channel};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use edges::signals::{Signal, Signals, interrupt_this_process};
use ratatui::backend::Backend;
use ratatui::{Frame, Terminal};
use tokio::runtime::Runtime;

use super::keys::{Key, Keyboard};
use super::terminal::{Tty, never_stop_for_terminal};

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

    /// Updates the content with the latest report.
    fn update(&mut self, report: Self::Report);

    /// Marks this copy as paused; it will not be updated.
    fn pause(&mut self);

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
    /// Takes control of the terminal on standard error, whenever this process is in its foreground.
    pub fn on_terminal(picture: impl Picture<Report = R>, color: bool) -> io::Result<Live<R>> {
        let (reports, receiver) = sync_channel(REPORTS_MAX);
        let tty = Tty::claim()?;
        let thread = thread::Builder::new().name("screen".into()).spawn(move || {
            // This restores the terminal before any signal is sent.
            let stop = on_terminal(tty, &receiver, Screen::new(picture, color));
            drop(receiver);
            if stop == Some(Stop::SendInterrupt) {
                // The terminal in raw mode does not turn Ctrl-C into a signal.
                interrupt_this_process();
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
        Live { reports: sync_channel(REPORTS_MAX).0, thread: thread::spawn(|| {}) }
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
    /// The process has received a signal, or the terminal does not work.
    AlreadySignalled,
}

/// Draws until the reports end or the user stops the run.
fn on_terminal<P: Picture>(
    mut tty: Tty,
    reports: &Receiver<P::Report>,
    mut screen: Screen<P>,
) -> Option<Stop> {
    never_stop_for_terminal();
    let (mut signals, mut keyboard) = (ScreenSignals::start(), Keyboard::open());
    loop {
        if screen.take_in(reports).is_err() {
            return None;
        }
        let keys = tty.canvas().and_then(|canvas| match canvas {
            Some(canvas) => screen.draw_if_due(canvas, Instant::now()).map(|_| keyboard.pressed()),
            None => Ok(Vec::new()),
        });
        let Ok(keys) = keys else {
            return Some(Stop::AlreadySignalled);
        };
        for key in keys {
            match key {
                Key::Stop => return Some(Stop::SendInterrupt),
                Key::Pause => screen.toggle_pause(),
                Key::Suspend => tty.suspend(),
            }
        }
        match signals.wait(WAKE_EVERY) {
            None => {}
            Some(Signal::SIGCONT) => tty.continued(),
            Some(Signal::SIGINT | Signal::SIGTERM) => return Some(Stop::AlreadySignalled),
            Some(_) => return Some(Stop::SendInterrupt),
        }
    }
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
struct Screen<P> {
    present: P,
    /// The content to draw while paused.
    paused: Option<P>,
    next_frame: Instant,
    color: bool,
}

impl<P: Picture> Screen<P> {
    fn new(picture: P, color: bool) -> Screen<P> {
        Screen { present: picture, paused: None, next_frame: Instant::now(), color }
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
    use ratatui::backend::TestBackend;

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
        let live = Live { reports, thread: thread::spawn(|| {}) };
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
    fn the_thread_ends_on_finish() {
        let live = Live::on_backend(view::Picture::default(), TestBackend::new(80, 24), true).unwrap();
        assert_eq!(live.show(snapshot(5)), Ok(()));
        live.finish();
    }
}
