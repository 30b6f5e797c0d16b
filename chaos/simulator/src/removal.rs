//! An original member is removed, and a node with an empty disk takes its place.
//!
//! The machine keeps its number and its name, so clients, links and samples do not notice. The new member has another name in the
//! cluster, because the store does not take a removed one again.

use record::requests::Act;
use record::{Evidence, NodeLog, NodeSample, Role, evidence_of, member_name};
use server::raft::{Change, Configuration, NodeId, RoleKind, Term};

use super::disk::SimDisk;
use super::joining::{leader, request_change, request_change_at};
use super::observer::ObservedEvent;
use super::simulation::Simulation;
use super::world::World;

/// How far a removal has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Every leader is asked until the member is gone.
    Repeating,
    /// The single request waits for this machine, whose process is paused.
    Waiting(usize),
    /// A leader of this term or a later one knows the outcome of the single request.
    Asked(Term),
    /// The member is gone, and its process still runs.
    Removed,
    /// The new node is to become a voter.
    Joining,
}

pub(super) struct Removal {
    number: usize,
    stage: Stage,
    evidence: Vec<Evidence>,
}

impl Removal {
    /// Makes the request that is due, and takes note if the member is gone.
    pub(super) fn step(&mut self, world: &mut World) {
        let (id, name) = (
            world.machines[self.number].id,
            world.machines[self.number].name.clone(),
        );
        let is_gone = committed_configuration(world, 0)
            .is_some_and(|members| members.removed.iter().any(|gone| NodeId::of(gone) == id));
        match self.stage {
            Stage::Repeating | Stage::Asked(_) if is_gone => {
                self.evidence
                    .push(evidence_of(true, format!("{name} was removed")));
                world.coverage.members_changed += 1;
                world.notify(ObservedEvent::Membership(self.number));
                world.samples.requests().end(&name, world.load_time(), true);
                self.stage = Stage::Removed;
            }
            Stage::Repeating => request_change(world, &Change::Remove(id)),
            Stage::Waiting(via) if !world.machines[via].paused => {
                let core = world.machines[via].node.as_ref().map(|node| node.core());
                let term = core
                    .filter(|core| core.role() == RoleKind::Leader)
                    .map(|core| core.term());
                let is_begun = request_change_at(world, via, Change::Remove(id));
                let how = match term {
                    Some(term) if is_begun => format!("led term {term}, and began"),
                    Some(term) => format!("led term {term}, and refused"),
                    None => "did not lead when it was asked".to_owned(),
                };
                let what = format!("{} {how} to remove {name}", world.machines[via].name);
                self.evidence.push(evidence_of(term.is_some(), what));
                self.stage = Stage::Asked(term.unwrap_or(0));
            }
            _ => {}
        }
    }

    /// Takes the next step to restore the size of the cluster. Returns whether it is restored.
    fn heal(&mut self, world: &mut World) -> bool {
        self.step(world);
        let name = world.machines[self.number].name.clone();
        match self.stage {
            Stage::Repeating | Stage::Waiting(_) => false,
            Stage::Asked(term) => {
                let id = world.machines[self.number].id;
                let stays = committed_configuration(world, term)
                    .is_some_and(|members| members.members.contains_key(&id));
                self.evidence
                    .extend(stays.then(|| record::neutral_evidence(format!("{name} stayed a member"))));
                stays
            }
            Stage::Removed => {
                world.replace_member(self.number);
                world
                    .samples
                    .requests()
                    .begin(Act::Replacement, &name, world.load_time());
                self.stage = Stage::Joining;
                false
            }
            Stage::Joining => {
                let machine = &world.machines[self.number];
                let (id, member) = (machine.id, machine.config.name.clone());
                let is_voter = committed_configuration(world, 0)
                    .map(|members| members.members.get(&id).map(|member| member.voter));
                match is_voter {
                    None => {}
                    Some(None) => {
                        let address = member.clone();
                        request_change(
                            world,
                            &Change::AddLearner {
                                name: member,
                                address,
                            },
                        );
                    }
                    Some(Some(false)) => request_change(world, &Change::Promote(id)),
                    Some(Some(true)) => {
                        let what = format!(
                            "{member} has taken the place of {name} with an empty disk, and is a voter"
                        );
                        self.evidence.push(evidence_of(true, what));
                        world.coverage.members_changed += 1;
                        world.notify(ObservedEvent::Membership(self.number));
                        world.samples.requests().end(&name, world.load_time(), true);
                        return true;
                    }
                }
                false
            }
        }
    }
}

/// The members according to a leader of `term` or later, if no earlier change can still be committed.
fn committed_configuration(world: &World, term: Term) -> Option<&Configuration> {
    let (number, is_settled) = leader(world)?;
    let core = world.machines[number].node.as_ref()?.core();
    let knows = is_settled && core.has_committed_in_its_term() && core.term() >= term;
    core.configuration()
        .filter(|_| knows)
        .map(|(_, configuration)| &**configuration)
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
        machine
            .former
            .push((machine.id, std::mem::take(&mut machine.durable)));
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
}

impl Simulation {
    /// Requests the removal of an original member: once from the node `via`, or else from every leader until it is done.
    pub fn remove_original(&mut self, number: usize, node: usize, via: Option<usize>) {
        if via.is_none() {
            let requests = self.world.samples.requests();
            requests.begin(Act::Removal, &self.name(node), self.now());
        }
        let mut removal = Removal {
            number: node,
            stage: via.map_or(Stage::Repeating, Stage::Waiting),
            evidence: Vec::new(),
        };
        removal.step(&mut self.world);
        self.faults.removals.insert(number, removal);
    }

    /// Replaces the member with a new node, if it was removed. Returns false while that is in progress.
    pub fn replace_removed(&mut self, number: usize, evidence: &mut Vec<Evidence>) -> bool {
        let Some(removal) = self.faults.removals.get_mut(&number) else {
            return true;
        };
        let is_done = removal.heal(&mut self.world);
        evidence.append(&mut removal.evidence);
        if is_done {
            self.faults.removals.remove(&number);
        }
        is_done
    }
}
