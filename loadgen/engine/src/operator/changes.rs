//! A change of members, repeated at every node until it is committed. Each can happen only once, so a late repetition does no harm.

use std::future::poll_fn;
use std::sync::{Mutex, PoisonError};
use std::task::Poll;
use std::time::Duration;

use proto::raft::{
    AddMemberRequest, GetMembershipResponse, GetRequest, MemberRole, PromoteMemberRequest,
    RemoveMemberRequest, ResponseHeader, UpdateMemberRequest,
};
use rand::RngExt;
use record::requests::Act;
use tonic::Status;

use super::calls::{ANSWER_TIMEOUT, Request, Response, is_of_leader, is_settled};
use super::{Operator, Stage};

/// The pause before a change is requested again from a leader that has not made it.
const REFUSED_PAUSE: Duration = Duration::from_millis(50);
/// The key that the operator reads to learn the current term. Nobody writes it.
const TERM_KEY: &str = "whitewater-operator";

/// A change of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Change {
    /// Adds the node at this address as a learner.
    Add(String),
    /// Gives it this address.
    Move(String),
    /// Makes it a voter.
    Promote,
    /// Removes it.
    Remove,
}

impl Change {
    pub(super) fn request(&self, name: &str, expected_index: Option<u64>) -> Request {
        let node_id = name.to_owned();
        match self.clone() {
            Change::Add(address) => Request::AddMember(AddMemberRequest { node_id, address, expected_index }),
            Change::Move(address) => {
                Request::UpdateMember(UpdateMemberRequest { node_id, address, expected_index })
            }
            Change::Promote => Request::PromoteMember(PromoteMemberRequest { node_id, expected_index }),
            Change::Remove => Request::RemoveMember(RemoveMemberRequest { node_id, expected_index }),
        }
    }

    /// Whether a list shows that the change is committed. That holds even if it comes from a deposed leader.
    fn is_shown(&self, name: &str, list: &GetMembershipResponse) -> bool {
        let member = list.members.iter().find(|member| member.node_id == name);
        is_settled(list)
            && match self {
                Change::Add(_) => member.is_some(),
                Change::Move(address) => member.is_some_and(|member| member.address == *address),
                Change::Promote => member.is_some_and(|member| member.role() == MemberRole::Voter),
                Change::Remove => list.removed.iter().any(|removed| removed == name),
            }
    }

    fn stage(&self) -> Stage {
        match self {
            Change::Add(_) | Change::Move(_) => Stage::Member,
            Change::Promote => Stage::Voter,
            Change::Remove => Stage::Removed,
        }
    }

    fn act(&self) -> Act {
        match self {
            Change::Add(_) => Act::Join,
            Change::Move(_) => Act::Move,
            Change::Promote => Act::Promotion,
            Change::Remove => Act::Removal,
        }
    }
}

/// A request in the record, which ends when this is dropped.
struct OpenRequest<'a> {
    operator: &'a Operator,
    name: &'a str,
    is_done: bool,
}

impl Drop for OpenRequest<'_> {
    fn drop(&mut self) {
        let Operator { requests, connections, .. } = self.operator;
        requests.end(self.name, connections.now(), self.is_done);
    }
}

impl Operator {
    /// Makes a change of the member `name`. Returns the index of a configuration that has it, or after `patience` the last error of a leader.
    pub async fn make(&self, name: &str, change: &Change, patience: Duration) -> Result<u64, Status> {
        let is_conditional = self.memory().rng.random();
        let error = &Mutex::new(Status::unavailable("there was no leader"));
        let insist = |node| self.insist(node, name, change, is_conditional, error);
        let made = self.at_every_node(insist, patience).await;
        made.inspect(|_| self.memory().learn(name, change.stage()));
        made.ok_or_else(|| error.lock().unwrap_or_else(PoisonError::into_inner).clone())
    }

    /// Like [`make`](Operator::make), and records how long that has taken, for the check `requests_finish`.
    pub(super) async fn make_in_time(
        &self,
        name: &str,
        change: &Change,
        patience: Duration,
    ) -> Result<u64, Status> {
        self.requests.begin(change.act(), name, self.connections.now());
        let mut open = OpenRequest { operator: self, name, is_done: false };
        let made = self.make(name, change, patience).await;
        open.is_done = made.is_ok();
        drop(open);
        made
    }

    async fn insist(
        &self,
        node: usize,
        name: &str,
        change: &Change,
        is_conditional: bool,
        last_error: &Mutex<Status>,
    ) -> u64 {
        let mut expected = self.settled().filter(|_| is_conditional).map(|list| list.index);
        loop {
            let result = self.call(node, change.request(name, expected), None, ANSWER_TIMEOUT).await;
            if result.as_ref().is_err_and(|error| !is_of_leader(error)) {
                self.connections.sleep(self.connections.retry_pause()).await;
                continue;
            }
            // The check `operator_answers` looks for the change in this list. After an error, an earlier request may have made it.
            let list = self.members(node, ANSWER_TIMEOUT).await;
            // A node that has the configuration from a snapshot gives it another index than others do.
            if let Some(list) = list.as_ref().ok().filter(|list| is_conditional && is_settled(list)) {
                expected = Some(list.index);
            }
            match (result, list) {
                (Ok(Response::Changed(changed)), _) => return changed.index,
                (_, Ok(list)) if change.is_shown(name, &list) => return list.index,
                (Err(error), _) => *last_error.lock().unwrap_or_else(PoisonError::into_inner) = error,
                (Ok(_), _) => {}
            }
            self.connections.sleep(REFUSED_PAUSE).await;
        }
    }

    /// Whether `name` is a member, once no change that was requested before can still be committed; `None` if no node has told within
    /// `patience`.
    ///
    /// A linearizable read needs a leader that has committed an entry of its term, which decides the changes of earlier terms.
    pub async fn is_member(&self, name: &str, patience: Duration) -> Option<bool> {
        let term = |header: &Option<ResponseHeader>| header.as_ref().map(|header| header.term);
        let ask = |node| async move {
            let read = Request::Get(GetRequest { key: TERM_KEY.to_owned(), ..GetRequest::default() });
            loop {
                if let Ok(Response::Get(read)) = self.call(node, read.clone(), None, ANSWER_TIMEOUT).await
                    && let Ok(list) = self.members(node, ANSWER_TIMEOUT).await
                    && is_settled(&list)
                    && term(&list.header) == term(&read.header)
                {
                    return list.members.iter().any(|member| member.node_id == name);
                }
                self.connections.sleep(REFUSED_PAUSE).await;
            }
        };
        self.at_every_node(ask, patience).await
    }

    /// Runs `task` for all nodes at once, also for those that are started meanwhile. Returns the first result, or `None` after `patience`.
    async fn at_every_node<F: Future>(
        &self,
        task: impl Fn(usize) -> F,
        patience: Duration,
    ) -> Option<F::Output> {
        let (mut tasks, mut timeout) = (Vec::new(), self.connections.sleep(patience));
        poll_fn(|context| {
            tasks.extend((tasks.len()..self.connections.nodes()).map(|node| Box::pin(task(node))));
            for task in &mut tasks {
                if let Poll::Ready(result) = task.as_mut().poll(context) {
                    return Poll::Ready(Some(result));
                }
            }
            timeout.as_mut().poll(context).map(|()| None)
        })
        .await
    }
}
