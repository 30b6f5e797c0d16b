//! Recognises a leader that lacks committed entries.
//!
//! Raft rules that out only while disks keep what they acknowledged. If a majority returns with older copies of its data, it
//! can elect such a leader, and this node may have the last copy of acknowledged writes. The protocol alone would let that
//! leader overwrite them, wherever they are compacted or the commit index was forgotten.

use std::cmp::Ordering;

use super::core::Core;
use super::message::Message;
use super::types::{Position, Term};

/// How the log of a leader differs from this node's log. The text is a phrase to print after the name of the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Contradiction {
    /// No log can contain both entries.
    #[error(
        "has entry {} of term {}, but this node has committed entry {} of term {}",
        found.index, found.term, committed.index, committed.term
    )]
    Terms { found: Position, committed: Position },
    /// Two leaders have written this entry in the same term.
    #[error("has another command than this node in entry {} of term {}", .0.index, .0.term)]
    Command(Position),
}

/// A commit index that can outlast a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Committed {
    /// A committed entry.
    pub(crate) last: Position,
    /// The entry was committed in this term or before. Leaders of earlier terms may lack it.
    pub(crate) known_in: Term,
}

impl Core {
    /// How a request contradicts this node's log, if it does. Ask before [`Core::receive_request`].
    pub(crate) fn contradiction_in(&self, request: &Message) -> Option<Contradiction> {
        let Message::AppendRequest(append) = request else {
            return None;
        };
        if append.term < self.term() {
            return None;
        }
        // Later entries cannot contradict anything: their terms are not below the term of `prev`.
        let last = self.log.last().index;
        let known = self.lost_commit.map_or(last, |lost| lost.index.max(last));
        let mut overlap = append.entries.iter().take_while(|entry| entry.index <= known);
        self.contradiction_at(append.term, append.prev).or_else(|| {
            overlap.find_map(|entry| {
                let position = entry.position();
                let is_held = entry.index > self.log.base().index && entry.index <= last;
                let own = is_held.then(|| &self.log.batch(entry.index, 0)[0]);
                if own.is_some_and(|own| own.term == entry.term && own != entry) {
                    Some(Contradiction::Command(position))
                } else {
                    self.contradiction_at(append.term, position)
                }
            })
        })
    }

    /// The contradiction with a committed entry, if any, given that the leader of `term` has an entry at `found`. Terms never decrease
    /// along a log, so the check also works for compacted entries, lost ones, and those after the commit index.
    pub(crate) fn contradiction_at(&self, term: Term, found: Position) -> Option<Contradiction> {
        let index = found.index.clamp(self.log.base().index, self.log.commit());
        let held = self.log.term_at(index).map(|term| Position { term, index });
        let fits = |committed: &Position| match found.index.cmp(&committed.index) {
            Ordering::Less => found.term <= committed.term,
            Ordering::Equal => found.term == committed.term,
            Ordering::Greater => found.term >= committed.term,
        };
        let committed = held.into_iter().chain(self.lost_commit).find(|committed| !fits(committed))?;
        (term >= self.term()).then_some(Contradiction::Terms { found, committed })
    }

    /// The committed entry that this node has lost, if a snapshot that ends at `last` would replace it without showing whether it
    /// contains it. A snapshot names only its last entry, and one of a later term and index can follow any entry. That is no
    /// contradiction: a correct leader sends the same.
    pub(crate) fn unverifiable_in(&self, last: Position) -> Option<Position> {
        self.lost_commit.filter(|lost| {
            let is_missing =
                lost.index > self.log.commit() && self.log.term_at(lost.index) != Some(lost.term);
            is_missing && last.index > lost.index && last.term > lost.term
        })
    }

    /// Takes this node out of the protocol for good: it follows no leader, and neither votes nor campaigns.
    pub(crate) fn quarantine(&mut self) {
        self.is_quarantined = true;
        self.become_follower(self.term(), None);
    }

    /// See [`Core::quarantine`].
    pub(crate) fn is_quarantined(&self) -> bool {
        self.is_quarantined
    }

    /// The last committed entry in the log on disk, for [`Core::restore_commit`]. `None` while the term is not on disk, and during a
    /// recovery: the earlier record may be the only evidence of the loss.
    pub(crate) fn committed(&self) -> Option<Committed> {
        let index = self.log.commit().min(self.log.written());
        let term = self.log.term_at(index)?;
        (index > 0 && self.hard_state_is_durable() && self.recovering_until.is_none())
            .then_some(Committed { last: Position { term, index }, known_in: self.term() })
    }

    /// Continues with the commit index from before a restart. If the log lacks that entry, `lost_commit` keeps it: every later leader must
    /// have it. It is only a lower bound of what is lost, so the caller must also [mark the loss](Core::mark_state_lost), unless the log
    /// knows its extent.
    pub(crate) fn restore_commit(&mut self, Committed { last, known_in }: Committed) {
        let has_entry = self.log.term_at(last.index) == Some(last.term);
        if known_in > self.term() {
            // The disk has lost this term, and with it any vote in it. A vote for itself keeps the node from giving another.
            self.set_hard_state(known_in, Some(self.config.id));
        }
        // An earlier entry of the same term is from the same leader, so it is committed too. Only applied entries can be compared with
        // the state in a snapshot, and this node may have their last copy.
        let kept = self.log.find_conflict_by_term(last.term, last.index);
        if kept.term == last.term {
            self.log.commit_to(kept.index);
        }
        self.lost_commit = (!has_entry && last.index > self.log.commit()).then_some(last);
    }
}
