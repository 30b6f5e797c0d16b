//! Quarantine: a node whose committed entries a leader contradicts keeps its data and leaves the protocol, also after a
//! restart, until an operator has decided which side to keep.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use ctl::causes::causes;
use tonic::Status;

use super::driver::Driver;
use crate::disk::Disk;
use crate::evidence::{self, CommitWriter};
use crate::kv::Store;
use crate::mutants::is_any_planted;
use crate::problems::{Severity, Subject};
use crate::raft::{Message, NodeId, Position, Term};
use crate::transport::quarantine_refusal;

/// Delay between attempts to record a quarantine.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// Where a node keeps its [`evidence`].
pub(crate) struct Evidence {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) data_dir: PathBuf,
    pub(crate) commits: CommitWriter,
}

impl Driver {
    /// Checks a request of a peer before the replica gets it. The error is for the peer.
    pub(super) fn admit_request(&mut self, peer: NodeId, request: &Message) -> Result<(), Status> {
        let found = self.replica.core().contradiction_in(request);
        self.admit(peer, found.map(|found| found.to_string()))
    }

    /// Like [`Self::admit_request`], for the offer of a snapshot that ends at `last`.
    pub(super) fn admit_offer(&mut self, peer: NodeId, term: Term, last: Position) -> Result<(), Status> {
        let found = self.replica.core().contradiction_at(term, last);
        self.admit(peer, found.map(|found| found.to_string()))
    }

    /// Like [`Self::admit_request`], for the state in a snapshot that ends at `last`, before it replaces the one on disk.
    pub(super) fn admit_state(&mut self, peer: NodeId, last: Position, state: &Store) -> Result<(), Status> {
        let found = self.replica.store().divergence(state).map(|index| {
            let end = last.index;
            format!("has a snapshot up to entry {end} that disagrees with this node about the write of entry {index}")
        });
        self.admit(peer, found)?;
        // Not after the installation: once the snapshot is on disk, a restart no longer sees the loss.
        if let Some(lost) = self.replica.core().unverifiable_in(last) {
            tracing::warn!(
                peer = self.parts.members.name_and_address(peer).0,
                "cannot verify that the leader has entry {} of term {}, which was committed and which this node has lost: its snapshot \
                 ends at entry {} of term {}, and does not show earlier terms. This node accepts the snapshot. If a majority has lost \
                 data or was started from older copies, acknowledged writes may be missing; otherwise none are",
                lost.index,
                lost.term,
                last.index,
                last.term
            );
        }
        Ok(())
    }

    fn admit(&mut self, peer: NodeId, contradiction: Option<String>) -> Result<(), Status> {
        // A planted bug is to show its effect to clients, and a quarantine would turn that into a mere outage.
        if let Some(contradiction) = contradiction
            && !self.replica.core().is_quarantined()
            && !is_any_planted()
        {
            let leader = self.parts.members.name_and_address(peer).0;
            let why = format!("the leader {leader} {contradiction}");
            self.record_quarantine(why.clone());
            self.quarantine(&why);
        }
        if self.replica.core().is_quarantined() { quarantine_refusal(&self.parts.members) } else { Ok(()) }
    }

    /// Begins a quarantine, or continues the one from before a restart.
    pub(crate) fn quarantine(&mut self, why: &str) {
        self.replica.quarantine();
        let problem = Severity::Contradiction.problem(format!("is quarantined: {why}"));
        self.parts.members.problems.set(Subject::Quarantine, Some(problem));
        let dir = self.parts.evidence.data_dir.display();
        tracing::error!(
            "this node is quarantined: {why}. It may have the only copy or record of acknowledged writes, so it keeps its data, and neither \
             follows nor votes. The usual cause is that other nodes were started from older copies of their data. To continue with \
             the data of this node, stop all nodes and run `server restore {dir}`. To continue with that of the leader, stop this \
             node, move {dir} away, and start it with --join"
        );
    }

    /// Writes the reason to disk in the background, until that succeeds.
    fn record_quarantine(&self, why: String) {
        let evidence = &self.parts.evidence;
        let (disk, data_dir) = (Arc::clone(&evidence.disk), evidence.data_dir.clone());
        let write = move || evidence::write_quarantine(&*disk, &data_dir, &why);
        let node = self.parts.has_leader.subscribe();
        tokio::spawn(async move {
            let mut has_failed = false;
            // After the node has stopped, the directory may belong to another process.
            while node.has_changed().is_ok()
                && let Ok(Err(error)) = tokio::task::spawn_blocking(write.clone()).await
            {
                if !std::mem::replace(&mut has_failed, true) {
                    let causes = causes(&error);
                    tracing::error!(
                        "the quarantine is not on disk yet: {error}{causes}; check the disk before a restart"
                    );
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        });
    }

    /// Keeps the commit index for the next start.
    pub(super) fn record_commit(&mut self) {
        if let Some(committed) = self.replica.core().committed() {
            self.parts.evidence.commits.record(committed);
        }
    }
}
