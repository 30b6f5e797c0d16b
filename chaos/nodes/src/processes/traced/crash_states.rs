//! Starts a node on other data than it has left, once the run is over.

use std::time::Duration;

use scenario::testbed::Result;
use tracer::{Report, Request};

use super::Processes;
use crate::cluster::NodeProcess;

impl Processes {
    /// Kills all nodes for good. Nothing observes them from now on.
    pub async fn end_for_crash_states(&mut self) {
        self.check_for_crashes();
        self.note_down_nodes();
        (self._guard, self.traced.has_ended_nodes) = (None, true);
        for node in 0..self.cluster.nodes().len() {
            if let Err(crash) = self.cluster.node_mut(node).kill_if_running().await {
                self.errors.add(&crash, "");
            }
            let excuse = &self.cluster.nodes()[node].excuse;
            excuse.set(None);
            excuse.expect_disk_errors(false);
        }
    }

    pub async fn ask_tracer(&self, node: usize, request: Request) -> Result<Report> {
        self.cluster.nodes()[node].ask_tracer(request).await
    }

    /// Starts one node on the data that it has, until `check` has returned. The inner error says how the node has failed: it has exited, or
    /// was not ready within `limit`.
    pub async fn try_start<T>(
        &mut self,
        node: usize,
        limit: Duration,
        check: impl Future<Output = T>,
    ) -> Result<std::result::Result<T, String>> {
        let process = self.cluster.node_mut(node);
        process.start().await?;
        let ready = tokio::time::timeout(limit, process.ready()).await;
        let exit = async |process: &mut NodeProcess| {
            loop {
                match process.ended_by_itself() {
                    Some(Err(crash)) => return crash.to_string(),
                    Some(Ok(exit)) => return format!("it exited with {exit}"),
                    None => tokio::time::sleep(Duration::from_millis(10)).await,
                }
            }
        };
        let result = match ready {
            Ok(Ok(())) => {
                tokio::select! { checked = check => Ok(checked), failure = exit(process) => Err(failure) }
            }
            Ok(Err(error)) if error.is_crash() => Err(error.to_string()),
            Ok(Err(error)) => return Err(error),
            Err(_) => Err(format!("it was not ready after {limit:.0?}")),
        };
        let ended = self.cluster.node_mut(node).kill_if_running().await;
        Ok(result.and_then(|checked| ended.map(|()| checked).map_err(|crash| crash.to_string())))
    }
}
