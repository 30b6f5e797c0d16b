//! What faults ask of the operator: leadership transfers, snapshots, and a node that joins and leaves again.

use std::cell::Cell;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use engine::operator::Guest;
use record::{Evidence, evidence_of};

use super::faults::POLL_INTERVAL;
use super::node::NodeConfig;
use super::observer::ObservedEvent;
use super::operator::Task;
use super::simulation::Simulation;

/// Leadership transfers or snapshots that were requested. A fault either waits for them, or lets them go on beside the schedule.
#[derive(Debug)]
pub struct AdminRequests(Vec<Task<Evidence>>);

/// A node that joins the cluster as a learner, becomes a voter, and is removed again.
pub(super) struct JoiningNode {
    node: usize,
    may_leave: Rc<Cell<bool>>,
    task: Task<Guest>,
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

    /// Every call of the operator has a time limit.
    fn await_request(&mut self, requested: &AdminRequests, evidence: &mut Vec<Evidence>) {
        while self.world.violation.is_none() && !self.is_interrupted() {
            if let Some(ended) = self.end_request(requested) {
                return evidence.extend(ended);
            }
            self.advance(self.world.now + POLL_INTERVAL);
        }
    }

    /// Asks the leader that the samples show to transfer leadership to these nodes. The evidence says which transfers were not requested.
    pub fn request_transfers(&mut self, nodes: &[usize], evidence: &mut Vec<Evidence>) -> AdminRequests {
        let (world, mut tasks) = (&mut self.world, Vec::new());
        world.sample_nodes();
        for &node in nodes {
            let successor = world.member(node);
            let what = match world.samples.leader() {
                Some(leader) if leader != node => {
                    let leader = world.member(leader);
                    tasks.push(
                        world.operate(async move |operator, _| operator.transfer(&leader, &successor).await),
                    );
                    continue;
                }
                Some(_) => format!("{} was already the leader; nothing was done", successor.name),
                None => "there was no leader to transfer from".to_owned(),
            };
            evidence.push(evidence_of(false, what));
        }
        AdminRequests(tasks)
    }

    /// Asks these nodes for a snapshot of all that they have applied.
    pub fn request_snapshots(&mut self, nodes: &[usize]) -> AdminRequests {
        let request = |&node: &usize| {
            let member = self.world.member(node);
            self.world.notify(ObservedEvent::Snapshot(node));
            self.world.operate(async move |operator, _| operator.snapshot(&member).await)
        };
        AdminRequests(nodes.iter().map(request).collect())
    }

    /// The outcome of a request; `None` while it may still succeed.
    pub fn end_request(&mut self, AdminRequests(tasks): &AdminRequests) -> Option<Vec<Evidence>> {
        tasks.iter().all(Task::has_ended).then(|| {
            // The next fault that targets the leader must hit the new one.
            self.world.sample_nodes();
            tasks.iter().filter_map(Task::take).collect()
        })
    }

    /// Starts a node without a configuration, which then joins the cluster as a voter.
    pub fn add_member(&mut self, number: usize) {
        let world = &mut self.world;
        let name = format!("n{}", world.machines.len() + 1);
        let config = NodeConfig { voters: 0, ..world.machines[0].config.clone() };
        let node = world.add_machine(&name, &config);
        let (address, may_leave) = (world.machines[node].address(), Rc::new(Cell::new(false)));
        let flag = Rc::clone(&may_leave);
        let leave = poll_fn(move |_| if flag.get() { Poll::Ready(()) } else { Poll::Pending });
        let task = world.operate(async move |operator, desk| {
            operator.host(&name, address, leave, || desk.note_change(node)).await
        });
        self.faults.joining_nodes.insert(number, JoiningNode { node, may_leave, task });
    }

    /// Removes the node that [`add_member`](Self::add_member) has added. Returns false while the removal is still in progress. A node that
    /// could not be removed keeps running, because the cluster counts its vote.
    pub fn remove_member(&mut self, number: usize, evidence: &mut Vec<Evidence>) -> bool {
        let Some(JoiningNode { node, may_leave, task }) = self.faults.joining_nodes.get(&number) else {
            return true;
        };
        if !may_leave.replace(true) {
            self.world.poll_operator();
        }
        let Some(guest) = task.take() else { return false };
        if guest.is_gone {
            self.world.end(*node);
            self.world.machines[*node].removed = true;
        }
        evidence.extend(guest.evidence);
        self.faults.joining_nodes.remove(&number);
        true
    }
}
