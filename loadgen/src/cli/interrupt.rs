//! Ctrl-C, SIGTERM and SIGHUP: the first ends the run gracefully, the second ends the process.

use edges::signals::{Copies, watch_for_stop};
use engine::run::stop_signal;
use stores::target::stop_all;
use tokio::sync::{oneshot, watch};

use super::{CommandError, INTERRUPTED};

/// Signal handlers of a whole command, which may run several measurements.
pub(super) struct Interrupts {
    received: watch::Receiver<bool>,
}

impl Interrupts {
    /// Installs the handlers.
    pub(super) fn listen() -> Result<Interrupts, CommandError> {
        let message = "interrupted: waiting for operations in flight (press Ctrl-C again to quit now)";
        let before_exit = || {
            edges::say!("interrupted again: the record is incomplete");
            stop_all();
        };
        let received = watch_for_stop(Copies::OfTimeout, message.to_owned(), before_exit)
            .map_err(CommandError::environment)?;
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
    use super::*;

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
