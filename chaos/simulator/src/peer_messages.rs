//! Messages and snapshots between nodes.

use std::sync::Arc;

use proxy::Stream;
use rand::RngExt;
use record::{CheckName, Nanos};
use server::raft::{AppendResult, Epoch, HardState, Index, Message, NodeId, Term, VoteRequest};
use server::snapshot::Stored;

use super::network::{Delivery, LOSS_DETECTION_TIME};
use super::node::{Node, SnapshotError};
use super::observer::ObservedEvent;
use super::world::{MESSAGE_OVERHEAD_BYTES, ProcessEvent, SimEvent, World};

/// Upper bound for the time that a follower takes to store a snapshot, in disk writes.
const SNAPSHOT_SYNCS_MAX: u64 = 50;

/// Share of snapshots that arrive only in part and have to be sent again.
const SNAPSHOT_LOSS: f64 = 0.25;
/// No fault records these losses, so more in a row would make a correct store miss a deadline.
const SNAPSHOTS_LOST_IN_A_ROW_MAX: u8 = 2;

impl World {
    /// The nodes at the ends of a link.
    pub(super) fn endpoints(&self, wire: usize) -> (usize, usize) {
        let link = &self.network.wires[wire].link;
        (link.from.unwrap_or(link.to), link.to)
    }

    /// Delivers the messages in transit on these links without further delay, since the fault that delayed them has ended.
    pub(super) fn expedite(&mut self, wires: &[usize]) {
        if wires.is_empty() {
            return;
        }
        let network = &self.network;
        let at = self.now + network.profile.delay;
        self.queue.expedite(at, |event| match event {
            SimEvent::Message { wire, .. } | SimEvent::Snapshot { wire, .. } => wires.contains(wire),
            SimEvent::Request { node, .. }
            | SimEvent::Response { node, .. }
            | SimEvent::AuxiliaryResponse { node, .. } => wires.contains(&network.find(None, *node)),
            _ => false,
        });
    }

    pub(super) fn send(&mut self, from: usize, to: usize, message: Message) {
        // A response goes back on the connection of the request.
        let (wire, stream) = if message.is_response() {
            (self.network.find(Some(to), from), Stream::Downstream)
        } else {
            (self.network.find(Some(from), to), Stream::Upstream)
        };
        let Some(epoch) = self.network.wires[wire].epoch else {
            return;
        };
        let (bytes, class) = (message_bytes(&message), usize::from(message.is_append()));
        let delivery = self.network.send(wire, stream, bytes, class, self.now, &mut self.rng);
        let number = self.message_log.as_mut().map_or(0, |message_log| {
            let (sender, receiver) = (self.machines[from].name.as_str(), self.machines[to].name.as_str());
            message_log.sent(sender, receiver, self.now.saturating_sub(self.load_start), &message)
        });
        let arrival = |message| SimEvent::Message { wire, epoch, from, to, number, message };
        match delivery {
            Delivery::Arrives(at, duplicate) => {
                if let Some(duplicate) = duplicate {
                    self.queue.schedule(duplicate, arrival(message.clone()));
                }
                self.queue.schedule(at, arrival(message));
            }
            Delivery::Held => self.held_messages.push((wire, arrival(message))),
            Delivery::Lost => {}
            Delivery::Cut => {
                self.queue.schedule(self.now + LOSS_DETECTION_TIME, SimEvent::Disconnect { wire, epoch })
            }
        }
    }

    pub(super) fn deliver(
        &mut self,
        wire: usize,
        epoch: Epoch,
        from: usize,
        to: usize,
        number: u64,
        message: Message,
    ) {
        let is_current = self.network.wires[wire].epoch == Some(epoch);
        // Requests sent before the connection ended may still be read on the other side.
        let is_late = !message.is_response()
            && self.network.wires[wire].previous == Some((epoch, self.machines[to].incarnation));
        let is_read = is_current || (is_late && self.rng.random());
        if !is_read {
            return;
        }
        if let Some(message_log) = &mut self.message_log {
            message_log.arrived(number, self.now.saturating_sub(self.load_start));
        }
        self.update_trace((from as u64) << 8 | to as u64 | fingerprint(&message) << 16);
        self.coverage.count(&message);
        let peer = self.machines[from].id;
        let vote_request = match &message {
            Message::VoteRequest(request) if !request.pre_vote => Some(*request),
            Message::VoteRequest(request) => {
                self.note_pre_vote(to, peer, request);
                None
            }
            _ => None,
        };
        let before = self.machines[to].hard_state;
        let received = self.with(to, |node, actions| node.receive(peer, epoch, message, actions));
        if let Some(request) = vote_request {
            self.check_vote(to, peer, &request, before);
        }
        if let Some(Err(violation)) = received {
            let sentence =
                format!("n{} reports a protocol violation by n{}: {violation:?}", to + 1, from + 1);
            self.report_violation(CheckName::LogMatching, sentence);
        }
    }

    /// Remembers whether a candidate deserves the pre-vote it asks for. It may ask again before the node has responded.
    fn note_pre_vote(&mut self, number: usize, candidate: NodeId, request: &VoteRequest) {
        let machine = &mut self.machines[number];
        if let Some(node) = &machine.node {
            let earned = request.last >= node.core().last().max(machine.durable.end_before_damage);
            *machine.pre_votes_earned.entry(candidate).or_default() |= earned;
        }
    }

    /// After a snapshot from the leader of `term`, a follower must have everything in it committed, installed or not.
    fn check_snapshot_result(&mut self, number: usize, term: Term, last: Index) {
        let Some(node) = &self.machines[number].node else {
            return;
        };
        let (commit, is_behind) = (node.core().commit(), node.core().commit() < last);
        if node.core().term() == term && is_behind {
            let sentence = format!(
                "n{} refused a snapshot up to entry {last} from its leader, but has committed only up to entry {commit}",
                number + 1
            );
            self.report_violation(CheckName::SnapshotsTakenIn, sentence);
        }
    }

    /// If the node has just granted its vote, the candidate must have deserved it.
    fn check_vote(&mut self, number: usize, candidate: NodeId, request: &VoteRequest, before: HardState) {
        let machine = &self.machines[number];
        let granted = machine.hard_state != before
            && machine.hard_state.term == request.term
            && machine.hard_state.vote == Some(candidate);
        if let Some(node) = machine.node.as_ref().filter(|_| granted)
            && let Err((check, sentence)) =
                super::oracle::check_vote_earned(number, request, node.core().last(), &machine.durable)
        {
            self.report_violation(check, sentence);
        }
    }

    /// Ends a connection. The dialing node learns of it after a delay.
    pub(super) fn disconnect(&mut self, wire: usize) {
        let Some(epoch) = self.network.wires[wire].epoch.take() else {
            return;
        };
        self.held_messages.retain(|(other, _)| *other != wire);
        let (from, to) = self.endpoints(wire);
        self.network.wires[wire].previous = Some((epoch, self.machines[to].incarnation));
        let at = self.network.close(wire, self.now);
        self.network.wires[wire].open_until = at;
        let peer = self.machines[to].id;
        self.schedule_for(from, at, ProcessEvent::PeerDown(peer, epoch));
    }

    pub(super) fn send_snapshot(&mut self, from: usize, peer: NodeId) {
        let Some(to) = self.machine_of(peer) else { return };
        let wire = self.network.find(Some(from), to);
        let node = self.machines[from].node.as_ref();
        let term = node.map_or(0, |node| node.core().term());
        let newest = node.and_then(Node::newest_snapshot);
        let epoch = self.network.wires[wire].epoch;
        let aborted = SimEvent::SnapshotSent { wire, term, last: None };
        let (Some(newest), Some(epoch)) = (newest, epoch) else {
            return self.queue.schedule(self.now + LOSS_DETECTION_TIME, aborted);
        };
        let (bytes, class) = (newest.1.len(), 1);
        let sent = Arc::new(newest);
        match self.network.send(wire, Stream::Upstream, bytes, class, self.now, &mut self.rng) {
            // 100 MB/s, and the time to write it to disk.
            Delivery::Arrives(at, _) => {
                self.notify(ObservedEvent::Snapshot(to));
                let takes =
                    10 * bytes as Nanos + self.sync_latency * self.rng.random_range(1..SNAPSHOT_SYNCS_MAX);
                self.queue.schedule(at + takes, SimEvent::Snapshot { wire, epoch, term, sent });
            }
            _ => self.queue.schedule(self.now + LOSS_DETECTION_TIME, aborted),
        }
    }

    pub(super) fn deliver_snapshot(
        &mut self,
        wire: usize,
        epoch: Epoch,
        term: Term,
        sent: &(Stored, bytes::Bytes),
    ) {
        let (from, to) = self.endpoints(wire);
        let peer = self.machines[from].id;
        let mut last = None;
        if self.network.wires[wire].epoch == Some(epoch) {
            // A snapshot has its own connection, which may break alone.
            let total = sent.1.len();
            let lost = &mut self.machines[to].snapshots_lost_in_a_row;
            let arrived = if self.rng.random_bool(SNAPSHOT_LOSS) && *lost < SNAPSHOTS_LOST_IN_A_ROW_MAX {
                *lost += 1;
                self.rng.random_range(0..total)
            } else {
                *lost = 0;
                total
            };
            let result = self.with(to, |node, actions| {
                node.snapshot_arrived(peer, term, &sent.0, &sent.1, arrived, actions)
            });
            if let Some(Err(SnapshotError::ProtocolViolation(violation))) = &result {
                let sentence =
                    format!("n{} received a snapshot that violates the protocol: {violation:?}", to + 1);
                self.report_violation(CheckName::LogMatching, sentence);
            }
            if let Some(Ok(installed)) = result {
                self.coverage.snapshots_installed += u64::from(installed);
                self.check_snapshot_result(to, term, sent.0.meta.last.index);
                last = Some(sent.0.meta.last.index);
            }
        }
        let at = self.now + self.network.profile.delay;
        self.queue.schedule(at, SimEvent::SnapshotSent { wire, term, last });
    }
}

fn message_bytes(message: &Message) -> usize {
    match message {
        Message::AppendRequest(request) => {
            let entries = request.entries.iter().map(|entry| entry.payload.len() + 16);
            MESSAGE_OVERHEAD_BYTES + entries.sum::<usize>()
        }
        _ => MESSAGE_OVERHEAD_BYTES,
    }
}

/// A cheap hash of a message for the trace.
fn fingerprint(message: &Message) -> u64 {
    match message {
        Message::VoteRequest(request) => 1 | request.last.index << 8 | request.term << 32,
        Message::VoteResponse(response) => 2 | u64::from(response.granted) << 8 | response.term << 32,
        Message::AppendRequest(request) => {
            3 | request.commit << 8 | request.prev.index << 28 | (request.entries.len() as u64) << 48
        }
        Message::AppendResponse(response) => match response.result {
            AppendResult::Matched(index) => 4 | index << 8,
            AppendResult::Rejected { rejected, hint } => 5 | rejected << 8 | hint.index << 32,
        },
        Message::Heartbeat(heartbeat) => 6 | heartbeat.commit << 8 | heartbeat.read_seq << 32,
        Message::HeartbeatResponse(response) => 7 | response.read_seq << 8,
        Message::TimeoutNow { term } => 8 | term << 8,
        Message::ReadIndexRequest(request) => 9 | request.term << 8,
        Message::ReadIndexResponse(response) => 10 | response.index.unwrap_or(0) << 8,
    }
}
