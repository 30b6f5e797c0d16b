//! Snapshots (§7 of the Raft paper) replace the start of the log: on this node, and on followers that need entries the log no
//! longer has. Their content and transport are up to the caller.

use super::core::{Core, Role, SendWhen};
use super::message::{AppendResponse, AppendResult, Message};
use super::types::{Index, NodeId, Position, SnapshotMeta, Term};
use super::violation::Violation;

impl Core {
    /// A snapshot of this node's state up to `snapshot` is durable. Drops the log up to there, but keeps the entries after
    /// `keep_from` for followers that lag.
    pub fn compact(&mut self, snapshot: Position, keep_from: Index) {
        self.log.compact(snapshot.index.min(keep_from));
    }

    /// A snapshot from the leader of `term` is durable here. If this returns true, the caller must replace its state machine with
    /// the snapshot before it applies anything else. If false, the snapshot is not needed, or its sender's term has passed.
    pub fn install(&mut self, from: NodeId, term: Term, snapshot: SnapshotMeta) -> Result<bool, Violation> {
        let last = snapshot.last;
        if !self.snapshot_arrives(from, term, last)? {
            return Ok(false);
        }
        let commit = self.log.commit();
        if last.index <= commit {
            self.acknowledge(from, commit);
            return Ok(false);
        }
        let known = self.log.term_at(last.index);
        let conflicts = known.is_some_and(|term| term != last.term);
        if mutant!(M22) && self.log.last().index > last.index {
            return Ok(false);
        }
        let is_news = known != Some(last.term) && !(mutant!(M23) && conflicts);
        if is_news {
            self.log.reset(snapshot);
        } else {
            // The log already has all entries of the snapshot and keeps any later entries.
            self.log.commit_to(last.index);
        }
        // A snapshot does not carry the leader's commit index.
        self.finish_recovery(last.index, Index::MAX);
        self.acknowledge(from, last.index);
        Ok(is_news)
    }

    /// A snapshot that ends at `last`, or a part of it, has arrived from the leader of `term`. This resets the election timer.
    /// Returns false if that term has passed and the snapshot is useless.
    pub fn snapshot_arrives(&mut self, from: NodeId, term: Term, last: Position) -> Result<bool, Violation> {
        if self.is_quarantined || !self.follow(from, term)? {
            return Ok(false);
        }
        let committed = last.index <= self.log.commit();
        match self.log.term_at(last.index) {
            Some(known) if committed && known != last.term => {
                Err(Violation::Snapshot { from, index: last.index, known, found: last.term })
            }
            _ => Ok(true),
        }
    }

    /// Sending a snapshot to `peer` has ended: it was installed up to `last`, or it failed.
    pub fn snapshot_sent(&mut self, peer: NodeId, last: Option<Index>) {
        let (base, heartbeat_ticks) = (self.log.base().index, self.config.heartbeat_ticks);
        if let Role::Leader(leadership) = &mut self.role
            && let Some(progress) = leadership.progress.get_mut(&peer)
        {
            match last.filter(|last| *last >= base) {
                Some(last) => progress.resume_after_snapshot(last),
                None if mutant!(M42) => {}
                None => progress.retry_snapshot_after(4 * heartbeat_ticks),
            }
        }
    }

    fn acknowledge(&mut self, to: NodeId, index: Index) {
        let response =
            AppendResponse { term: self.hard_state.term, result: AppendResult::Matched(index), read_seq: 0 };
        self.send(SendWhen::LogDurable, to, Message::AppendResponse(response));
    }
}
