//! Runs the main loop as a task of its own.
//!
//! Every batch of answers wakes that loop. As a part of its caller's future, the loop would cause that whole future to be polled each time.
//! And before tokio polls the future of `block_on`, tokio asks the kernel for events once more.

use std::future::Future;

use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use super::driver::Driver;
use super::{LoadError, OnProgress};
use crate::run_data::RunData;

impl Driver {
    /// Executes the run. Dropping the future aborts it.
    pub(super) async fn drive(
        mut self,
        progress: &mut OnProgress<'_>,
        stop: &mut (impl Future<Output = ()> + Send + Unpin),
    ) -> Result<RunData, LoadError> {
        progress(&self.report());
        // If `progress` falls behind, the load waits for it.
        let (reports, mut reported) = mpsc::channel(1);
        let (stopper, stopped) = oneshot::channel();
        let mut stopper = Some(stopper);
        let mut task = JoinSet::new();
        task.spawn(async move {
            let ended = self.run_plan(reports, stopped).await;
            self.abandon_open().await;
            (self, ended)
        });
        loop {
            tokio::select! {
                biased;
                () = &mut *stop, if stopper.is_some() => {
                    // The receiver is gone if the plan has just ended.
                    let _ = stopper.take().map(|stopper| stopper.send(()));
                }
                report = reported.recv() => match report {
                    Some(report) => progress(&report),
                    None => break,
                },
            }
        }
        match task.join_next().await.expect("a task was spawned") {
            Ok((driver, Ok(()))) => driver.finish(progress).await,
            Ok((driver, Err(error))) => Err(driver.output_error(error).await),
            Err(error) => match error.try_into_panic() {
                Ok(panic) => std::panic::resume_unwind(panic),
                // The runtime is shutting down, and is about to drop this future too.
                Err(_) => std::future::pending().await,
            },
        }
    }
}
