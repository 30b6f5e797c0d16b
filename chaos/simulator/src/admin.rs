//! Leadership transfers and snapshots on request. A fault either waits for them, or lets them go on beside the schedule.

use record::answers::OperatorRequest;
use record::{Evidence, Nanos, evidence_of};
use server::clock::TICK;
use server::raft::Index;

use super::faults::RESPONSE_TIMEOUT;
use super::joining;
use super::node::Node;
use super::observer::ObservedEvent;
use super::simulation::Simulation;
use super::world::World;

/// A leader gives a transfer one election timeout, and the election may take another.
const ELECTIONS_PER_TRANSFER: u32 = 2;

/// Leadership transfers or snapshots that were requested, with their deadline.
#[derive(Debug)]
pub struct AdminRequests {
    goals: Vec<Goal>,
    until: Nanos,
}

#[derive(Debug, Clone, Copy)]
enum Goal {
    Leads(usize),
    /// A process, given by machine and incarnation, has a snapshot up to the index.
    Snapshot((usize, u32), Index),
}

impl Goal {
    fn is_met(self, world: &World) -> bool {
        match self {
            Goal::Leads(node) => joining::leader(world).is_some_and(|(leader, _)| leader == node),
            Goal::Snapshot((node, _), index) => newest_snapshot(world, node) >= index,
        }
    }

    /// Whether the process that was asked has ended.
    fn has_process_ended(self, world: &World) -> bool {
        let Goal::Snapshot((node, incarnation), _) = self else {
            return false;
        };
        let machine = &world.machines[node];
        machine.node.is_none() || machine.incarnation != incarnation
    }

    fn evidence(self, world: &World) -> Evidence {
        let is_met = self.is_met(world);
        let name = |node: usize| &world.machines[node].name;
        let what = match self {
            Goal::Leads(node) if is_met => format!("leadership was transferred to {}", name(node)),
            Goal::Leads(node) => format!("{} did not become leader after a transfer request", name(node)),
            Goal::Snapshot((node, _), _) if self.has_process_ended(world) => {
                format!("{} ended while it took a snapshot", name(node))
            }
            Goal::Snapshot((node, _), _) => {
                let index = newest_snapshot(world, node);
                format!("{} has a snapshot up to index {index}", name(node))
            }
        };
        evidence_of(is_met, what)
    }
}

fn newest_snapshot(world: &World, node: usize) -> Index {
    world.machines[node].node.as_ref().map_or(0, Node::snapshot_index)
}

impl Simulation {
    /// Asks the leader to transfer leadership to each of these nodes in turn, and waits for each.
    pub fn transfer_leadership(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        for &node in nodes {
            let requested = self.request_transfers(&[node], evidence);
            self.await_request(&requested, evidence);
        }
    }

    /// Requests snapshots, and waits for them.
    pub fn take_snapshots(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) {
        let requested = self.request_snapshots(nodes);
        self.await_request(&requested, evidence);
    }

    fn await_request(&mut self, AdminRequests { goals, .. }: &AdminRequests, evidence: &mut Vec<Evidence>) {
        self.wait_for(|world| goals.iter().all(|goal| goal.is_met(world)));
        evidence.extend(goals.iter().map(|goal| goal.evidence(&self.world)));
    }

    /// Asks the leader to transfer leadership to these nodes. The evidence says which transfers it has not begun.
    pub fn request_transfers(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) -> AdminRequests {
        let mut goals = Vec::new();
        for &node in nodes {
            let (name, id) = (self.name(node), self.world.machines[node].id);
            let leader = joining::leader(&self.world).map(|(leader, _)| leader);
            let begun = leader.and_then(|leader| {
                let request = OperatorRequest::Transfer(self.world.member_name(id));
                self.world
                    .call_as_operator(leader, request, |node, request, actions| {
                        node.transfer(id, request, actions)
                    })
            });
            if begun == Some(true) {
                goals.push(Goal::Leads(node));
                continue;
            }
            let what = match leader {
                Some(leader) if leader == node => format!("{name} was already the leader; nothing was done"),
                Some(_) => format!("the leader did not transfer leadership to {name}"),
                None => "there was no leader to transfer from".to_owned(),
            };
            evidence.push(evidence_of(false, what));
        }
        let limit = TICK * self.world.machines[0].config.election_ticks_max() * ELECTIONS_PER_TRANSFER;
        let until = self.world.now + limit.as_nanos() as Nanos;
        AdminRequests { goals, until }
    }

    /// Asks these nodes for a snapshot of all that they have applied.
    pub fn request_snapshots(&mut self, nodes: &[usize]) -> AdminRequests {
        let goal = |node: &usize| {
            let machine = &self.world.machines[*node];
            let applied = machine.node.as_ref().map_or(0, Node::applied);
            Goal::Snapshot((*node, machine.incarnation), applied)
        };
        let goals = nodes.iter().map(goal).collect();
        for &node in nodes {
            self.world
                .call_as_operator(node, OperatorRequest::Snapshot, Node::request_snapshot);
            self.world.notify(ObservedEvent::Snapshot(node));
        }
        let until = self.world.now + RESPONSE_TIMEOUT;
        AdminRequests { goals, until }
    }

    /// The outcome of a request; `None` while it may still succeed.
    pub fn end_request(&self, AdminRequests { goals, until }: &AdminRequests) -> Option<Vec<Evidence>> {
        let world = &self.world;
        let is_decided = |goal: &Goal| goal.is_met(world) || goal.has_process_ended(world);
        let is_over = world.now >= *until || goals.iter().all(is_decided);
        is_over.then(|| goals.iter().map(|goal| goal.evidence(world)).collect())
    }
}
