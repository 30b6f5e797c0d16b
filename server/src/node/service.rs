//! Passes the requests of clients to the replica, and answers them from its effects. It has no clock, socket or task, so the simulator runs
//! it too. `admin` has the requests of operators.

use prost::Message as _;
use proto::raft::Consistency;
use tokio::time::Instant;

use super::requests::{Answer, ClientRequest, Clients, Failure, Found, Read, ReadRequest, ResultValue};
use super::slow_reads::{SlowRead, SlowReads};
use crate::raft::NodeId;
use crate::replica::waiting::Fate;
use crate::replica::{Effects, Refusal, Replica};

/// The names and addresses that a node knows from its connections.
pub trait Directory {
    /// The name of this node.
    fn own_name(&self) -> &str;

    /// The name and the address of a node. Each is empty if it is unknown.
    fn name_and_address(&self, id: NodeId) -> (String, String);
}

/// See the module documentation.
pub struct Service<'a> {
    /// The node's replica.
    pub replica: &'a mut Replica<Clients>,
    /// The reads that wait for the end of a turn.
    pub slow_reads: &'a mut SlowReads,
    /// Names the leader in errors.
    pub directory: &'a dyn Directory,
}

impl Service<'_> {
    /// Takes a request. The replica's time counts from `started_at`, and `clock_ms` reads the clock of the protocol.
    pub fn on_request(&mut self, request: ClientRequest, started_at: Instant, clock_ms: &impl Fn() -> u64) {
        let since_start =
            |deadline: Option<Instant>| deadline.map(|at| at.saturating_duration_since(started_at));
        match request {
            ClientRequest::Several(requests) => {
                for request in requests {
                    self.on_request(request, started_at, clock_ms);
                }
            }
            ClientRequest::Write { command, deadline, reply } => {
                self.replica.write(|| command.encode_to_vec().into(), since_start(deadline), reply)
            }
            ClientRequest::Read(read) => {
                let terms = (read.consistency, since_start(read.deadline));
                let found =
                    self.replica.read(read, terms, |read, store| read.query.run_unless_scan(store), clock_ms);
                if let Some((read, found, consistency)) = found {
                    self.answer_or_queue(read, found, consistency);
                }
            }
            ClientRequest::Events(events) => self.queue(SlowRead::Events(events)),
        }
    }

    /// Answers all requests whose outcome is known.
    pub fn answer(&mut self, effects: &mut Effects<Clients>) {
        let term = self.replica.core().term();
        for (reply, outcome) in effects.completed_writes.drain(..) {
            reply.send(match outcome {
                Ok(Fate::Applied(applied)) => Ok(Answer { term, value: ResultValue::Applied(applied) }),
                Ok(Fate::Replaced) => Err(Failure::Replaced { term }),
                Ok(Fate::Unknown) => Err(Failure::LeadershipLost { term }),
                Err(refusal) => Err(self.failure(refusal)),
            });
        }
        for read in effects.ready_reads.drain(..) {
            let found = read.query.run_unless_scan(self.replica.store());
            self.answer_or_queue(read, found, Consistency::Linearizable);
        }
        for (read, refusal) in effects.failed_reads.drain(..) {
            read.reply.send(Err(self.failure(refusal)));
        }
        for (reply, outcome) in effects.admin.drain(..) {
            let _ = reply.send(self.outcome(outcome));
        }
    }

    /// Serves the scans and the reads of watches that wait, until the time of the turn `is_over`.
    pub fn serve_slow_reads(&mut self, is_over: impl Fn() -> bool) {
        let mut reads = std::mem::take(self.slow_reads);
        let store = self.replica.store();
        reads.serve(is_over, |read| match read {
            SlowRead::Scan(scan, consistency) => {
                let found = scan.query.run(store);
                self.answer_read(scan, found, consistency);
            }
            SlowRead::Events(asked) => {
                let events = store.events(&asked.prefix, asked.from, asked.bytes_max);
                let _ = asked.reply.send((self.replica.core().term(), events));
            }
        });
        *self.slow_reads = reads;
    }

    /// Refuses those reads, because the node is stopping.
    pub fn reject_slow_reads(&mut self) {
        self.slow_reads.serve(|| false, SlowRead::reject);
    }

    fn queue(&mut self, read: SlowRead) {
        self.slow_reads.push(read, self.replica.store().limits.waiting_requests);
    }

    fn answer_or_queue(&mut self, read: ReadRequest, found: Option<Read>, consistency: Consistency) {
        match found {
            Some(found) => self.answer_read(read, found, consistency),
            None => self.queue(SlowRead::Scan(read, consistency)),
        }
    }

    fn answer_read(&self, read: ReadRequest, found: Read, consistency: Consistency) {
        let value =
            ResultValue::Found(Found { read: found, consistency, applied: self.replica.store().applied() });
        let term = self.replica.core().term();
        read.reply.send(Ok(Answer { term, value }));
    }

    fn failure(&self, refusal: Refusal) -> Failure {
        let locate = |leader| self.directory.name_and_address(leader);
        Failure::refused(refusal, self.replica.core().term(), locate)
    }

    pub(super) fn not_leader(&self, leader: Option<NodeId>) -> Failure {
        self.failure(Refusal::NotLeader(leader))
    }
}
