//! Ctrl-C, SIGTERM and SIGHUP: the first ends the run gracefully, the second ends the process.

use std::fs;

use engine::run::stop_signal;
use stores::target::stop_all;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::{oneshot, watch};

use super::{CommandError, INTERRUPTED};

/// Signal handlers of a whole command, which may run several measurements.
pub(super) struct Interrupts {
    received: watch::Receiver<bool>,
}

impl Interrupts {
    /// Installs the handlers. A second Ctrl-C or SIGTERM ends the process; a second SIGHUP does not, because a closed
    /// terminal may send several.
    pub(super) fn listen() -> Result<Interrupts, CommandError> {
        let on = |kind| signal(kind).map_err(CommandError::environment);
        let (mut interrupts, mut terminations) = (on(SignalKind::interrupt())?, on(SignalKind::terminate())?);
        // Under nohup, the process must outlive the terminal.
        let mut hangups = if ignores_hangup() {
            None
        } else {
            Some(on(SignalKind::hangup())?)
        };
        let (sender, received) = watch::channel(false);
        tokio::spawn(async move {
            loop {
                let hung_up = tokio::select! {
                    Some(()) = interrupts.recv() => false,
                    Some(()) = terminations.recv() => false,
                    Some(()) = next(&mut hangups) => true,
                    else => return,
                };
                match (sender.send_replace(true), hung_up) {
                    (false, _) => {
                        edges::say!(
                            "interrupted: waiting for operations in flight (press Ctrl-C again to quit now)"
                        );
                    }
                    (true, true) => {}
                    (true, false) => {
                        edges::say!("interrupted again: the record is incomplete");
                        stop_all();
                        std::process::exit(i32::from(INTERRUPTED));
                    }
                }
            }
        });
        Ok(Interrupts { received })
    }

    /// Whether a signal has arrived.
    pub(super) fn received(&self) -> bool {
        *self.received.borrow()
    }

    /// Resolves at the first signal, or immediately if one has already arrived.
    pub(super) fn stop(&self) -> oneshot::Receiver<()> {
        let (mut sender, stop) = oneshot::channel();
        let mut received = self.received.clone();
        tokio::spawn(async move {
            let interrupted = async { received.wait_for(|received| *received).await.is_ok() };
            let interrupted = tokio::select! {
                interrupted = interrupted => interrupted,
                // The receiver is gone: the work has ended.
                () = sender.closed() => false,
            };
            if interrupted {
                let _ = sender.send(());
            }
        });
        stop
    }
}

async fn next(signals: &mut Option<Signal>) -> Option<()> {
    match signals {
        Some(signals) => signals.recv().await,
        None => std::future::pending().await,
    }
}

/// Whether SIGHUP was ignored at the start, as under nohup. False if that is unknown.
fn ignores_hangup() -> bool {
    fs::read_to_string("/proc/self/status").is_ok_and(|status| has_hangup_ignored(&status))
}

/// `status` is the content of `/proc/PID/status`; bit 0 of `SigIgn` is signal 1, SIGHUP.
fn has_hangup_ignored(status: &str) -> bool {
    let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
        .is_some_and(|mask| mask & 1 == 1)
}

/// Resolves at the first signal; a second one ends the process.
pub(super) fn first_interrupt() -> Result<oneshot::Receiver<()>, CommandError> {
    Ok(Interrupts::listen()?.stop())
}

/// Runs `work`, or fails if the user interrupts it.
pub(super) async fn until_interrupted<T>(work: impl Future<Output = T>) -> Result<T, CommandError> {
    let stop = first_interrupt()?;
    tokio::select! {
        done = work => Ok(done),
        () = stop_signal(stop) => {
            Err(CommandError::new(INTERRUPTED, "interrupted before a result was available"))
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn ignored_hangup_is_read_from_the_process_status() {
        assert!(has_hangup_ignored(
            "Name:\tx\nSigIgn:\t0000000000001001\nSigCgt:\t0\n"
        ));
        assert!(!has_hangup_ignored(
            "SigBlk:\t0000000000000001\nSigIgn:\t0000000000001000\n"
        ));
        assert!(!has_hangup_ignored(""));
    }

    #[tokio::test]
    async fn one_interrupt_stops_current_and_later_work() {
        let (sender, received) = watch::channel(false);
        let interrupts = Interrupts { received };
        let first = interrupts.stop();
        assert!(!interrupts.received());
        sender.send_replace(true);
        first.await.unwrap();
        assert!(interrupts.received());
        interrupts.stop().await.unwrap();
    }
}
