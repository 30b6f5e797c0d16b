//! The signals that stop a program.
//!
//! A signal that was ignored when the program started gets no handler, such as SIGHUP under `nohup`. So it stays ignored, also in the
//! processes that the program starts. SIGTERM and SIGINT always count: `&` in a script ignores SIGINT, and yet scripts stop their jobs with it.

use std::fs;
use std::future::poll_fn;
use std::io;
use std::sync::LazyLock;
use std::task::Poll;
use std::time::{Duration, Instant};

pub use nix::sys::signal::Signal;
use nix::sys::signal::kill;
use nix::unistd::Pid;
use tokio::signal::unix::{self, SignalKind};
use tokio::sync::watch;
use tokio::time::timeout;

/// The signals that stop a command.
pub const STOP: [Signal; 3] = [Signal::SIGINT, Signal::SIGTERM, Signal::SIGHUP];

/// The exit code of a command that was interrupted.
const INTERRUPTED: i32 = 130;

/// A second signal within this time may be a copy of the first.
const COPY_WINDOW: Duration = Duration::from_millis(300);

/// Whether this process was started with a signal ignored. False if that is unknown. The first call has to precede any handler.
pub(crate) fn is_ignored(signal: Signal) -> bool {
    static STATUS: LazyLock<String> =
        LazyLock::new(|| fs::read_to_string("/proc/self/status").unwrap_or_default());
    is_ignored_in(&STATUS, signal)
}

/// `status` is the content of `/proc/PID/status`; bit 0 of `SigIgn` is signal 1.
fn is_ignored_in(status: &str, signal: Signal) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .is_some_and(|mask| (mask >> (signal as i32 - 1)) & 1 == 1)
}

/// Stops this process as Ctrl-C does.
pub fn interrupt_this_process() {
    // A process may always signal itself.
    let _ = kill(Pid::this(), Signal::SIGINT);
}

/// Handlers of some signals. The signals no longer end the process, even after this is dropped.
#[derive(Debug)]
pub struct Signals(Vec<(Signal, unix::Signal)>);

impl Signals {
    /// Handles those of the signals that do not stay ignored. Needs a tokio runtime.
    pub fn listen(signals: &[Signal]) -> io::Result<Signals> {
        let handled = signals
            .iter()
            .filter(|signal| !is_ignored(**signal) || matches!(signal, Signal::SIGTERM | Signal::SIGINT));
        let handlers =
            handled.map(|&signal| Ok((signal, unix::signal(SignalKind::from_raw(signal as i32))?)));
        handlers.collect::<io::Result<_>>().map(Signals)
    }

    /// Waits for a signal. It is cancel safe.
    pub async fn recv(&mut self) -> Signal {
        poll_fn(|context| {
            let received = self.0.iter_mut().find_map(|(signal, handler)| {
                (handler.poll_recv(context) == Poll::Ready(Some(()))).then_some(*signal)
            });
            received.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }
}

/// Which signals directly after the first are copies of it, and no second request to stop.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copies {
    /// Those of `timeout`, which signals the process, then its whole group, and then sends SIGCONT.
    OfTimeout,
    /// All, for a program that must not quit by mistake: a wrapper may pass on a Ctrl-C that has reached its child too.
    All,
}

/// The first request to stop, which is served in order, and the second, which ends the process.
#[derive(Debug)]
pub struct StopRequests {
    stops: Signals,
    continued: Signals,
    copies: Copies,
    /// When the first signal other than SIGHUP came.
    asked_at: Option<Instant>,
}

impl StopRequests {
    /// Handles these signals, like [`Signals::listen`].
    pub fn listen(signals: &[Signal], copies: Copies) -> io::Result<StopRequests> {
        Ok(StopRequests {
            stops: Signals::listen(signals)?,
            continued: Signals::listen(&[Signal::SIGCONT])?,
            copies,
            asked_at: None,
        })
    }

    /// Waits for the first request.
    pub async fn first(&mut self) {
        let signal = self.stops.recv().await;
        self.asked_at = (signal != Signal::SIGHUP).then(Instant::now);
    }

    /// Waits for the second request. SIGHUP does not count for that: a logout sends several, and may send SIGTERM too.
    pub async fn second(&mut self) -> Signal {
        loop {
            let signal = self.stops.recv().await;
            if signal == Signal::SIGHUP {
                continue;
            }
            let Some(first) = self.asked_at else {
                self.asked_at = Some(Instant::now());
                continue;
            };
            if !self.is_copy(first).await {
                return signal;
            }
        }
    }

    async fn is_copy(&mut self, first: Instant) -> bool {
        first.elapsed() <= COPY_WINDOW
            && (self.copies == Copies::All || timeout(COPY_WINDOW, self.continued.recv()).await.is_ok())
    }
}

/// Turns true at the first of the signals that [stop](STOP) a command, and says `message`. After a second one, calls `before_exit` and
/// exits with 130. Needs a tokio runtime.
pub fn watch_for_stop(
    copies: Copies,
    message: String,
    before_exit: fn(),
) -> io::Result<watch::Receiver<bool>> {
    let mut requests = StopRequests::listen(&STOP, copies)?;
    let (sender, receiver) = watch::channel(false);
    tokio::spawn(async move {
        requests.first().await;
        sender.send_replace(true);
        crate::streams::say(message);
        requests.second().await;
        before_exit();
        std::process::exit(INTERRUPTED)
    });
    Ok(receiver)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignored_signals_are_read_from_the_process_status() {
        let ignored = |status| STOP.map(|signal| is_ignored_in(status, signal));
        let under_nohup = "Name:\tx\nSigIgn:\t0000000000001001\nSigCgt:\t0\n";
        assert_eq!(ignored(under_nohup), [false, false, true]);
        let in_a_script = "SigBlk:\t0000000000000001\nSigIgn:\t0000000000001006\n";
        assert_eq!(ignored(in_a_script), [true, false, false]);
        assert_eq!(ignored(""), [false; 3]);
    }
}
