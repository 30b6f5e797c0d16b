//! Sends the requests of the operator to nodes, and records them with their responses.

use record::answers::{Done, OperatorReply, OperatorRequest, OperatorResult};
use server::raft::{NodeId, RoleKind, Term};
use server::replica::AdminOutcome;

use super::node::{Actions, AdminReply, AdminRequest, Node};
use super::world::World;

impl World {
    /// `send` passes the request to the node, and returns whether the node has begun it. `None` if the node does not run.
    pub(super) fn call_as_operator(
        &mut self,
        node: usize,
        request: OperatorRequest,
        send: impl FnOnce(&mut Node, AdminRequest, &mut Actions) -> bool,
    ) -> Option<bool> {
        let number = self.samples.requests().calls().ask(request, self.load_time());
        let is_begun = self.with(node, |node, actions| send(node, AdminRequest(number), actions));
        if is_begun == Some(false) {
            self.samples
                .requests()
                .calls()
                .answer(number, OperatorReply::Refused);
        }
        is_begun
    }

    /// Records the response to a request that a node has begun.
    pub(super) fn answer_operator(
        &self,
        node: usize,
        AdminRequest(number): AdminRequest,
        term: Term,
        reply: AdminReply,
    ) {
        let done = |says| self.done(node, term, says);
        let reply = match reply {
            AdminReply::Snapshot(index) => done(OperatorResult::Snapshot(index)),
            AdminReply::Outcome(AdminOutcome::Changed(_)) => done(OperatorResult::Changed),
            AdminReply::Outcome(AdminOutcome::Transferred(leader)) => {
                done(OperatorResult::Leader(self.member_name(leader)))
            }
            AdminReply::Outcome(AdminOutcome::OtherLeader(_) | AdminOutcome::StillLeads) => {
                OperatorReply::Refused
            }
            AdminReply::Outcome(AdminOutcome::Unknown | AdminOutcome::Stopped) => return,
        };
        self.samples.requests().calls().answer(number, reply);
    }

    /// Once the operator has made a request: asks each node that believes it is the leader for the members.
    pub(super) fn list_members(&self) {
        let calls = self.samples.requests().calls();
        if calls.is_empty() {
            return;
        }
        for (number, machine) in self.machines.iter().enumerate() {
            let core = machine.node.as_ref().filter(|_| !machine.paused).map(Node::core);
            let leader = core.filter(|core| core.role() == RoleKind::Leader);
            let Some((core, (_, configuration))) =
                leader.and_then(|core| Some((core, core.configuration()?)))
            else {
                continue;
            };
            let [voters, others] = [true, false].map(|votes| {
                let members = configuration
                    .members
                    .values()
                    .filter(|member| member.voter == votes);
                members.map(|member| member.name.to_string()).collect()
            });
            let call = calls.ask(OperatorRequest::Members, self.load_time());
            calls.answer(
                call,
                self.done(number, core.term(), OperatorResult::Members { voters, others }),
            );
        }
    }

    /// The name that a member has in its cluster.
    pub(super) fn member_name(&self, id: NodeId) -> String {
        let machine = self.machines.iter().find(|machine| machine.id == id);
        machine.map_or_else(|| id.to_string(), |machine| machine.config.name.to_string())
    }

    fn done(&self, node: usize, term: Term, says: OperatorResult) -> OperatorReply {
        OperatorReply::Done(Done {
            time: self.load_time(),
            node: self.machines[node].config.name.to_string(),
            term,
            says,
        })
    }
}
