//! The operations of groups of clients. [`engine::groups`] decides everything about them, as it does in real runs.

use engine::groups::{Next, ShapeControl};
use record::Nanos;
use stores::outcome::{Disposition, Failure, Outcome};

use super::in_flight::Route;
use super::{ClientAction, Clients, Ticket};

impl Clients {
    /// The clients whose groups change their shape through `control`.
    pub(crate) fn shaped_by(self, control: ShapeControl) -> Clients {
        Clients { groups: self.groups.map(|groups| groups.shaped_by(control)), ..self }
    }

    pub(crate) fn has_groups(&self) -> bool {
        self.groups.is_some()
    }

    /// When the groups may start their next operation, while the load lasts.
    pub(crate) fn next_due(&self) -> Option<Nanos> {
        self.groups.as_ref().filter(|_| !self.has_ended)?.next_due()
    }

    /// The monitor has seen this leader.
    pub(crate) fn follow_leader(&mut self, leader: Option<usize>) {
        if let Some((groups, leader)) = self.groups.as_mut().zip(leader) {
            groups.follow_leader(leader);
        }
    }

    /// Starts the operations that are due.
    pub(super) fn start_in_groups(&mut self, now: Nanos, actions: &mut Vec<ClientAction>) {
        while !self.has_ended
            && let Some(groups) = &mut self.groups
            && let Some((started, call)) = groups.start(&self.workload, now)
        {
            self.planned += 1;
            actions.push(self.execute(started.key, call, Route::Group(started), Some(now), now));
        }
    }

    /// An attempt of a group has failed. `leader` is the node that its error names as the leader. Returns nothing for other attempts.
    pub(super) fn failed_in_group(
        &mut self,
        ticket: Ticket,
        error: Disposition,
        leader: Option<usize>,
        now: Nanos,
    ) -> Option<ClientAction> {
        let op = self.in_flight.get_mut(ticket)?;
        let Route::Group(started) = &mut op.route else {
            return None;
        };
        let groups = self.groups.as_mut()?;
        let next = groups.failed(started, error, leader, now);
        if let Next::Retry(pause) = next {
            // Whatever else comes from the failed attempt is too late.
            let ticket = self.renew_ticket(ticket)?;
            self.in_flight.get_mut(ticket)?.is_pending = false;
            return Some(ClientAction::Backoff(ticket, pause));
        }
        if next == Next::Refused
            && let Some(recorded) = &mut op.recorded
        {
            recorded.planned = None;
            self.planned -= 1;
        }
        let failure = Failure { kind: error.kind(), place: String::new(), detail: String::new() };
        let outcome = match error {
            Disposition::Ambiguous(_) if op.is_write() => Outcome::Unknown(failure),
            _ => Outcome::Failed(failure),
        };
        Some(self.end(ticket, outcome, None, now))
    }
}
