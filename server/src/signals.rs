//! How a running node reacts to signals.
//!
//! SIGTERM or SIGINT starts an orderly shutdown. A second one, or a shutdown that takes too long, ends the process at
//! once, whatever blocks the node: no acknowledged write depends on how a process ends. SIGHUP only reloads
//! certificates, also under `nohup`.

use std::future::Future;
use std::io;
use std::process::exit;
use std::thread;
use std::time::Duration;

use edges::signals::{Copies, Signal, StopRequests};
use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::oneshot;
use tokio::time::sleep;

/// Limit of an orderly shutdown. It takes a few seconds at most, even if the log cannot be closed; service managers
/// wait longer before they kill.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(9);

/// Handles signals from now on, on a separate thread because the disk can block the node's thread. The returned future completes when
/// the node should stop.
pub(crate) fn listen() -> io::Result<impl Future<Output = ()>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let entered = runtime.enter();
    let mut requests = StopRequests::listen(&[Signal::SIGTERM, Signal::SIGINT], Copies::OfTimeout)?;
    // Certificates are reloaded elsewhere; this registration keeps SIGHUP from ending a process without any.
    let _ = signal(SignalKind::hangup())?;
    drop(entered);
    let (stop, stopping) = oneshot::channel();
    let handle_signals = async move {
        requests.first().await;
        tracing::info!("stopping");
        // The receiver may be gone already.
        let _ = stop.send(());
        tokio::select! {
            signal = requests.second() => {
                tracing::warn!("second stop signal: exiting at once; no acknowledged write is lost");
                exit(128 + signal as i32)
            }
            () = sleep(SHUTDOWN_TIMEOUT), if !mutant!(M54) => {
                tracing::error!("shutdown took longer than {SHUTDOWN_TIMEOUT:?}: exiting; no acknowledged write is lost");
                exit(5)
            }
        }
    };
    thread::Builder::new().name("signals".to_owned()).spawn(move || runtime.block_on(handle_signals))?;
    Ok(async {
        // The sender lives until the process ends.
        let _ = stopping.await;
    })
}
