//! The queues of the node's task, and their priorities.

use tokio::sync::mpsc;
use tokio::time::Instant;

use super::Control;
use super::requests::ClientRequest;
use super::ticks::Ticks;
use crate::raft::IoSeq;
use crate::transport::LinkEvent;
use crate::wal::WalError;

/// Events of each kind that one turn takes, at most, before anything is sent or written. A request counts by its number of operations.
const TURN_EVENTS_MAX: usize = 1024;

/// The queues of the node's task.
pub(crate) struct Inbox {
    durable: mpsc::UnboundedReceiver<Result<IoSeq, WalError>>,
    control: mpsc::Receiver<Control>,
    links: mpsc::Receiver<LinkEvent>,
    requests: mpsc::Receiver<ClientRequest>,
    /// The event that ended the last wait.
    first_durable: Option<Result<IoSeq, WalError>>,
    first_control: Option<Control>,
    links_taken: Vec<LinkEvent>,
    requests_taken: Vec<ClientRequest>,
}

impl Inbox {
    pub(crate) fn new(
        durable: mpsc::UnboundedReceiver<Result<IoSeq, WalError>>,
        control: mpsc::Receiver<Control>,
        links: mpsc::Receiver<LinkEvent>,
        requests: mpsc::Receiver<ClientRequest>,
    ) -> Inbox {
        Inbox {
            durable,
            control,
            links,
            requests,
            first_durable: None,
            first_control: None,
            links_taken: Vec::with_capacity(TURN_EVENTS_MAX),
            requests_taken: Vec::with_capacity(TURN_EVENTS_MAX),
        }
    }

    /// Waits for an event, at most until `turn_by`. Returns true for a tick.
    pub(super) async fn wait(&mut self, ticks: &mut Ticks, turn_by: Option<Instant>) -> bool {
        tokio::select! {
            biased;
            // Ticks come first, so that other events cannot delay the protocol's timers. At most one tick is due in
            // [`TICK`](crate::clock::TICK).
            () = ticks.next() => return true,
            event = self.durable.recv() => {
                self.first_durable = Some(event.expect("the log's thread reports until it is shut down"));
            }
            event = self.control.recv() => self.first_control = event,
            _ = self.links.recv_many(&mut self.links_taken, TURN_EVENTS_MAX) => {}
            () = tokio::time::sleep_until(turn_by.unwrap_or_else(Instant::now)), if turn_by.is_some() => {}
            // Only one request: `take_requests` takes the rest and counts their operations.
            _ = self.requests.recv_many(&mut self.requests_taken, 1) => {}
        }
        false
    }

    /// The next result from the log, if there is one.
    pub(super) fn next_durable(&mut self) -> Option<Result<IoSeq, WalError>> {
        self.first_durable.take().or_else(|| self.durable.try_recv().ok())
    }

    pub(super) fn next_control(&mut self) -> Option<Control> {
        self.first_control.take().or_else(|| self.control.try_recv().ok())
    }

    /// Moves the link events of this turn into an empty buffer.
    pub(super) fn take_links(&mut self, into: &mut Vec<LinkEvent>) {
        drain_queue(&mut self.links, &mut self.links_taken, |_| 1);
        std::mem::swap(&mut self.links_taken, into);
    }

    /// Moves the client requests of this turn into an empty buffer.
    pub(super) fn take_requests(&mut self, into: &mut Vec<ClientRequest>) {
        drain_queue(&mut self.requests, &mut self.requests_taken, operations);
        std::mem::swap(&mut self.requests_taken, into);
    }

    /// Closes the request queue and returns what is left in it.
    pub(super) fn close_requests(&mut self) -> impl Iterator<Item = ClientRequest> {
        self.requests.close();
        std::iter::from_fn(|| self.requests.try_recv().ok())
    }

    /// Closes the control queue and returns what is left in it.
    pub(super) fn close_control(&mut self) -> impl Iterator<Item = Control> {
        self.control.close();
        std::iter::from_fn(|| self.control.try_recv().ok())
    }
}

/// Moves events from a queue to `taken` up to the limit of a turn, which the last one may exceed.
fn drain_queue<T>(queue: &mut mpsc::Receiver<T>, taken: &mut Vec<T>, weight: impl Fn(&T) -> usize) {
    let mut sum: usize = taken.iter().map(&weight).sum();
    while sum < TURN_EVENTS_MAX {
        let Ok(event) = queue.try_recv() else { return };
        sum += weight(&event);
        taken.push(event);
    }
}

/// The number of operations in a request.
fn operations(request: &ClientRequest) -> usize {
    match request {
        ClientRequest::Several(several) => several.len(),
        _ => 1,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::clock::{OsClock, TICK};
    use crate::raft::NodeId;

    #[tokio::test(start_paused = true)]
    async fn ticks_go_first_under_constant_load() {
        let (durable_in, durable) = mpsc::unbounded_channel();
        let (control_in, control) = mpsc::channel(9);
        let (links_in, links) = mpsc::channel(9);
        let (requests_in, requests) = mpsc::channel(9);
        let mut inbox = Inbox::new(durable, control, links, requests);
        let mut ticks = Ticks::new(Arc::new(OsClock));
        tokio::time::sleep(TICK).await;
        for seq in 1..=3 {
            durable_in.send(Ok(seq)).unwrap();
            control_in.try_send(Control::Stop).ok().unwrap();
            let peer = NodeId::of("n2");
            links_in.try_send(LinkEvent::Down { peer, epoch: seq }).ok().unwrap();
            requests_in.try_send(ClientRequest::Several(Vec::new())).ok().unwrap();
        }
        let long_ago = Some(Instant::now());
        assert!(inbox.wait(&mut ticks, long_ago).await, "the tick was due first");
        assert!(!inbox.wait(&mut ticks, long_ago).await, "the next one is not due");
        assert!(matches!(inbox.next_durable(), Some(Ok(1))));
    }

    #[test]
    fn a_turn_takes_a_bounded_number_of_operations() {
        let (sender, mut queue) = mpsc::channel(10);
        for weight in [1000, 20, 500, 7] {
            sender.try_send(weight).unwrap();
        }
        let mut taken = Vec::new();
        drain_queue(&mut queue, &mut taken, |weight| *weight);
        assert_eq!(taken, [1000, 20, 500], "the third exceeds the limit, and nothing comes after it");
        assert_eq!(queue.try_recv(), Ok(7));
    }
}
