//! An original member is removed, and a node with an empty disk takes its place.
//!
//! The machine keeps its number and its name, so clients, links and samples do not notice. The new member has another name in the
//! cluster, because the store does not take a removed one again.

use std::time::Duration;

use engine::operator::{Change, Connections as _};
use record::requests::Act;
use record::{Evidence, NodeLog, NodeSample, Role, evidence_of, member_name, neutral_evidence};
use server::raft::NodeId;

use super::disk::SimDisk;
use super::operator::Task;
use super::simulation::Simulation;
use super::world::World;

/// The operator goes on until the run gives up on healing the fault.
const PATIENCE: Duration = Duration::from_secs(3600);

/// A removal in force, with the task of the operator. Each yields its evidence.
pub(super) struct Removal {
    node: usize,
    stage: Stage,
}

enum Stage {
    /// The task also tells whether the member is gone.
    Removing(Task<(Vec<Evidence>, bool)>),
    /// The new node is to become a voter.
    Joining(Task<Evidence>),
}

impl World {
    /// Ends the process of a removed member, and starts one with a new name on an empty disk.
    fn replace_member(&mut self, number: usize) {
        self.end(number);
        self.oracle.forget_votes(number);
        for machine in &mut self.machines {
            machine.peer_incarnations.remove(&number);
        }
        for wire in &mut self.network.wires {
            // What the removed member has sent must not arrive under the new name.
            if wire.link.from == Some(number) {
                wire.previous = None;
            }
        }
        let now = self.load_time();
        let machine = &mut self.machines[number];
        machine.former.push((machine.id, std::mem::take(&mut machine.durable)));
        let member = member_name(&machine.name, machine.former.len());
        (machine.id, machine.disk) = (NodeId::of(&member), SimDisk::default());
        (machine.config.name, machine.config.voters) = (member.into(), 0);
        (machine.log_damaged, machine.restored, machine.moves) = (false, false, 0);
        (machine.backup, machine.power_failing) = (None, None);
        machine.known_incarnations.clear();
        machine.peer_incarnations.clear();
        self.samples.note_restored_data(NodeSample {
            log: Some(NodeLog::default()),
            ..NodeSample::bare(&machine.name, now, Role::Down)
        });
        self.start(number);
    }

    /// Lets the operator add the new node and make it a voter.
    fn add_replacement(&mut self, node: usize) -> Task<Evidence> {
        let (member, address, requests) =
            (self.member(node), self.machines[node].address(), self.samples.requests().clone());
        requests.begin(Act::Replacement, &member.name, self.load_time());
        self.operate(async move |operator, desk| {
            let (name, own_name) = (&member.name, &member.own_name);
            for change in [Change::Add(address), Change::Promote] {
                while operator.make(own_name, &change, PATIENCE).await.is_err() {}
            }
            requests.end(name, desk.now(), true);
            desk.note_change(node);
            evidence_of(
                true,
                format!("{own_name} has taken the place of {name} with an empty disk, and is a voter"),
            )
        })
    }
}

impl Simulation {
    /// Requests the removal of an original member: once from the node `via`, or else from every leader until it is done.
    pub fn remove_original(&mut self, number: usize, node: usize, via: Option<usize>) {
        if via.is_none() {
            let requests = self.world.samples.requests();
            requests.begin(Act::Removal, &self.name(node), self.now());
        }
        let world = &mut self.world;
        let (member, requests) = (world.member(node), world.samples.requests().clone());
        let has_led = |via| world.samples.last_sample(via).is_some_and(|sample| sample.role == Role::Leader);
        let via = via.map(|via| (world.member(via), has_led(via)));
        let task = world.operate(async move |operator, desk| {
            let (name, mut evidence) = (&member.name, Vec::new());
            let is_gone = match via {
                Some((via, has_led)) => {
                    evidence.push(operator.remove_once(&via, has_led, &member).await);
                    operator.is_member(&member.own_name, PATIENCE).await == Some(false)
                }
                None => operator.make(&member.own_name, &Change::Remove, PATIENCE).await.is_ok(),
            };
            evidence.push(if is_gone {
                requests.end(name, desk.now(), true);
                desk.note_change(node);
                evidence_of(true, format!("{name} was removed"))
            } else {
                neutral_evidence(format!("{name} stayed a member"))
            });
            (evidence, is_gone)
        });
        self.faults.removals.insert(number, Removal { node, stage: Stage::Removing(task) });
    }

    /// Replaces the member with a new node, if it was removed. Returns false while that is in progress.
    pub fn replace_removed(&mut self, number: usize, evidence: &mut Vec<Evidence>) -> bool {
        let Some(removal) = self.faults.removals.get_mut(&number) else {
            return true;
        };
        match &removal.stage {
            Stage::Removing(task) => {
                let Some((seen, is_gone)) = task.take() else {
                    return false;
                };
                evidence.extend(seen);
                if is_gone {
                    self.world.replace_member(removal.node);
                    removal.stage = Stage::Joining(self.world.add_replacement(removal.node));
                    return false;
                }
            }
            Stage::Joining(task) if task.has_ended() => evidence.extend(task.take()),
            Stage::Joining(_) => return false,
        }
        self.faults.removals.remove(&number);
        true
    }
}
