//! Passes events from the links to the replica, and handles peers that violate the protocol.

use tonic::Status;

use super::driver::Driver;
use crate::problems::{Severity, Subject};
use crate::raft::{Message, NodeId, Position, Term, Violation};
use crate::replica::PeerInfo;
use crate::transport::{LinkEvent, StreamCloser};

impl Driver {
    pub(super) fn on_link(&mut self, event: LinkEvent) {
        match event {
            LinkEvent::Up { peer, epoch, link, store_id, min_election_timeout_ms } => {
                let greeting =
                    PeerInfo { store_id, min_election_timeout_ms, stores_cluster_id: link.keeps_identity };
                self.links.insert(peer, (epoch, link));
                self.replica.peer_up(peer, epoch, greeting);
            }
            LinkEvent::Down { peer, epoch } => {
                let known = self.links.get(&peer);
                if known.is_some_and(|(current, _)| *current == epoch) {
                    self.links.remove(&peer);
                }
                self.replica.peer_down(peer, epoch);
            }
            LinkEvent::DataLost { loss, by } => self.on_data_lost(loss, &by),
            LinkEvent::Refused { by } => self.on_refused(&by),
            LinkEvent::Responses { peer, epoch, messages } => {
                messages.into_iter().for_each(|message| self.replica.receive_response(peer, epoch, message));
            }
            LinkEvent::Accepted { peer, append, answers } => {
                self.answers.insert((peer, append), answers);
            }
            LinkEvent::Requests { peer, messages, stream } => self.on_requests(peer, messages, &stream),
            LinkEvent::SnapshotOffered { peer, term, last, wanted } => {
                drop(wanted.send(self.wants_snapshot(peer, term, last)))
            }
            LinkEvent::SnapshotLoaded { peer, last, store, admitted } => {
                let _ = admitted.send(self.admit_state(peer, last, &store).map(|()| store));
            }
            // If the sender of the snapshot is gone, the replica installs it anyway.
            LinkEvent::SnapshotReceived { peer, term, stored, store, taken } => {
                drop(taken.send(self.snapshot_arrived(peer, term, *stored, *store)))
            }
            LinkEvent::SnapshotSent { peer, term, last } => self.snapshot_sent(peer, term, last),
        }
    }

    /// Processes requests up to the first protocol violation, which ends the stream.
    fn on_requests(&mut self, peer: NodeId, messages: Vec<Message>, stream: &StreamCloser) {
        for message in messages {
            if let Err(refusal) = self.admit_request(peer, &message) {
                return stream.close_with(refusal);
            }
            if let Err(violation) = self.replica.receive_request(peer, message) {
                return stream.close_with(self.report(peer, violation));
            }
        }
    }

    /// Whether to accept a snapshot from a peer. The error says why not.
    fn wants_snapshot(&mut self, peer: NodeId, term: Term, last: Position) -> Result<(), Status> {
        self.admit_offer(peer, term, last)?;
        match self.replica.receiving_snapshot(peer, term, last) {
            Ok(true) => Ok(()),
            Ok(false) => {
                let now = self.replica.core().term();
                Err(Status::aborted(format!(
                    "outdated snapshot: it is from the leader of term {term}, and the current term is {now}"
                )))
            }
            Err(violation) => Err(self.report(peer, violation)),
        }
    }

    /// Logs a protocol violation, once for each peer and kind, and keeps it in the status until this node is restarted. Returns
    /// the error for the peer.
    pub(super) fn report(&mut self, peer: NodeId, violation: Violation) -> Status {
        if self.violations.insert(peer, violation) != Some(violation) {
            let name = self.parts.members.name_and_address(peer).0;
            let problem =
                Severity::Contradiction.problem(format!("has seen {name} violate the protocol: {violation}"));
            self.parts.members.problems.set(Subject::Violation(peer), Some(problem));
            tracing::error!(
                peer = name,
                number = %peer,
                "protocol violation by a peer, so its stream was closed: {violation}. Either another program uses its name, which \
                 --admin-token-file and --tls-cert prevent, or the data of two nodes contradicts each other: compare their state \
                 with `server ctl status`"
            );
        }
        // This code makes the peer log the status as an error.
        Status::invalid_argument(format!(
            "{} detected a protocol violation: {violation}",
            self.parts.members.own_name
        ))
    }
}
