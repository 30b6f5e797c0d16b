//! The open watches of a simulated node. The server's [`WatchState`] decides what they read and send.

use engine::auxiliary;
use proto::raft::WatchRequest;
use server::kv::{Events, TooOld};
use server::raft::{Index, Term};
use server::simulation::{ClientRequest, EventsRequest, WatchState};
use tokio::sync::oneshot;
use tonic::Status;

use super::{Actions, Node, Response, Ticket};

/// A watch, with the read that it waits for.
pub(super) struct Watch {
    ticket: Ticket,
    state: WatchState,
    /// Whether the client has been told that its stream is open.
    is_open: bool,
    read: Option<oneshot::Receiver<(Term, Result<Events, TooOld>)>>,
}

impl Node {
    /// Begins a watch.
    pub(super) fn watch(&mut self, ticket: Ticket, request: WatchRequest, actions: &mut Actions) {
        match WatchState::start(request, self.applied(), &self.config.limits, self.instant()) {
            Ok(state) => self.watches.push(Watch { ticket, state, is_open: false, read: None }),
            Err(invalid) => actions.replies.push((ticket, Err(invalid))),
        }
        self.after_input(actions);
    }

    /// The client of a watch has left.
    pub(crate) fn close_watch(&mut self, ticket: Ticket) {
        self.watches.retain(|watch| watch.ticket != ticket);
    }

    /// Requests the reads that are due.
    pub(super) fn read_for_watches(&mut self) {
        for place in 0..self.watches.len() {
            if let Some((prefix, from, bytes_max)) = self.due_read(&self.watches[place]) {
                let (reply, read) = oneshot::channel();
                self.watches[place].read = Some(read);
                self.pass_to_service(ClientRequest::Events(EventsRequest { prefix, from, bytes_max, reply }));
            }
        }
    }

    fn due_read(&self, watch: &Watch) -> Option<(String, Index, usize)> {
        let (next, progress_at) = watch.state.due();
        match watch.read {
            Some(_) => None,
            None if !watch.is_open => Some(watch.state.first_read()),
            None => {
                (self.applied() >= next || self.instant() >= progress_at).then(|| watch.state.next_read())
            }
        }
    }

    /// Sends what the reads have found. Returns whether a watch has got ahead, and has more to read.
    pub(super) fn feed_watches(&mut self, actions: &mut Actions) -> bool {
        let (mut watches, mut has_more) = (std::mem::take(&mut self.watches), false);
        watches.retain_mut(|watch| {
            let Some(Ok((term, found))) = watch.read.as_mut().map(oneshot::Receiver::try_recv) else {
                return true;
            };
            let before = (watch.is_open, watch.state.due().0);
            let message = self.next_message(watch, term, found).transpose();
            let goes_on = !matches!(message, Some(Err(_)));
            actions.replies.extend(
                message.map(|message| (watch.ticket, message.map(|one| Box::new(Response::Client(one))))),
            );
            // With a planted bug, a watch may not get ahead.
            has_more |= goes_on
                && (watch.is_open, watch.state.due().0) > before
                && self.applied() >= watch.state.due().0;
            goes_on
        });
        self.watches = watches;
        has_more
    }

    fn next_message(
        &self,
        watch: &mut Watch,
        term: Term,
        found: Result<Events, TooOld>,
    ) -> Result<Option<auxiliary::Response>, Status> {
        watch.read = None;
        if !std::mem::replace(&mut watch.is_open, true) {
            return WatchState::check_first_read(found).map(|()| Some(auxiliary::Response::Watch));
        }
        let message = watch.state.message(self.header(term), found, self.instant())?;
        Ok(message.map(auxiliary::Response::Changes))
    }
}
