//! Membership changes: a new node joins, becomes a voter, and is removed again.
//!
//! This happens in the background, so that other faults can coincide with the changes.

use engine::operator::Guest;
use record::Evidence;
use scenario::testbed::{ClusterError, Occurrence};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;

use super::Processes;
use crate::cluster::Cluster;

/// A node that joins the cluster and is removed again. Dropping it stops all requests.
pub(super) struct JoiningNode {
    name: String,
    leave: Option<oneshot::Sender<()>>,
    result: JoinHandle<Guest>,
}

impl Processes {
    /// Starts a new node, which then joins the cluster as a voter.
    pub(super) async fn join(&mut self) -> Result<JoiningNode, ClusterError> {
        let node = self.cluster.start_newcomer().await?;
        let (name, address) = (node.name().to_owned(), node.address());
        let (operator, monitor) = (self.operator(), self.monitor.clone());
        let (leave, leave_requested) = oneshot::channel();
        Ok(JoiningNode {
            name: name.clone(),
            leave: Some(leave),
            result: tokio::spawn(async move {
                // The joining node gets the index after all monitored nodes.
                let on_change = || monitor.note_now(Occurrence::Membership, monitor.log().polls().len());
                let leave = async { leave_requested.await.unwrap_or_default() };
                operator.host(&name, address, leave, on_change).await
            }),
        })
    }
}

impl JoiningNode {
    /// Requests the node's removal. Returns whether that is complete.
    pub(super) fn leave(&mut self) -> bool {
        if let Some(leave) = self.leave.take() {
            let _ = leave.send(());
        }
        self.result.is_finished()
    }

    /// Waits for the removal, then ends the process. A node that could not be removed keeps running, because the cluster counts its
    /// vote.
    pub(super) async fn end(
        &mut self,
        cluster: &mut Cluster,
        evidence: &mut Vec<Evidence>,
    ) -> Result<(), ClusterError> {
        self.leave();
        let guest = (&mut self.result).await.unwrap_or_default();
        evidence.extend(guest.evidence);
        if guest.is_gone { cluster.end_newcomer(&self.name).await } else { Ok(()) }
    }
}

impl Drop for JoiningNode {
    fn drop(&mut self) {
        self.result.abort();
    }
}
