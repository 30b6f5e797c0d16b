//! A node that joins a running cluster as a learner, becomes a voter, and is removed again.

use std::time::Duration;

use record::answers::OperatorRequest;
use record::requests::Act;
use record::{CheckName, Evidence, Nanos, evidence_of};
use server::raft::{Change, NodeId, RoleKind, Term};

use super::node::NodeConfig;
use super::observer::ObservedEvent;
use super::world::World;

/// A membership change that takes longer has failed, whatever other faults are in force.
pub const MEMBERSHIP_TIMEOUT: Duration = Duration::from_secs(10);

/// How far the membership change of a joining node has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Joining,
    Learner,
    Voter,
    /// A change has failed, so the node is only removed.
    Failed,
    Leaving,
    Removed,
}

pub(super) struct JoiningNode {
    number: usize,
    id: NodeId,
    name: String,
    stage: Stage,
    /// When the current stage began.
    since: Nanos,
    /// Evidence for the report of the fault.
    pub(super) evidence: Vec<Evidence>,
}

impl JoiningNode {
    /// Starts a node without a configuration, which waits for a leader to add it.
    pub(super) fn start(world: &mut World) -> JoiningNode {
        let name = format!("n{}", world.machines.len() + 1);
        let config = NodeConfig {
            voters: 0,
            ..world.machines[0].config.clone()
        };
        let number = world.add_machine(&name, &config);
        world
            .samples
            .requests()
            .begin(Act::Join, &name, world.load_time());
        JoiningNode {
            number,
            id: world.machines[number].id,
            name,
            stage: Stage::Joining,
            since: world.now,
            evidence: Vec::new(),
        }
    }

    /// Requests the next membership change from the leader until it is committed.
    pub(super) fn step(&mut self, world: &mut World) {
        let Some((leader, committed)) = leader(world) else {
            return;
        };
        let node = world.machines[leader].node.as_ref();
        let member = node.and_then(|node| node.core().configuration()?.1.members.get(&self.id).cloned());
        let (name, id) = (self.name.as_str(), self.id);
        let (change, done) = match (self.stage, member) {
            (Stage::Joining, Some(_)) if committed => (None, "joined"),
            (Stage::Joining, None) => {
                let (name, address) = (name.into(), name.into());
                (Some(Change::AddLearner { name, address }), "")
            }
            (Stage::Learner, Some(member)) if member.voter && committed => (None, "became a voter"),
            (Stage::Learner, Some(member)) if !member.voter => (Some(Change::Promote(id)), ""),
            _ => return,
        };
        if let Some(change) = change {
            return request_change(world, &change);
        }
        self.evidence.push(evidence_of(true, format!("{name} {done}")));
        world.coverage.members_changed += 1;
        world.notify(ObservedEvent::Membership(self.number));
        self.since = world.now;
        let (requests, now) = (world.samples.requests(), world.load_time());
        requests.end(name, now, true);
        self.stage = if self.stage == Stage::Joining {
            requests.begin(Act::Promotion, name, now);
            Stage::Learner
        } else {
            Stage::Voter
        };
    }

    /// Whether the removal of the node has to wait, because it may still become a voter. Records a failure after [`MEMBERSHIP_TIMEOUT`].
    fn awaits_promotion(&mut self, world: &World) -> bool {
        let tried = match self.stage {
            Stage::Joining => "join",
            Stage::Learner => "get a vote",
            Stage::Voter | Stage::Failed | Stage::Leaving | Stage::Removed => return false,
        };
        if world.now < self.since + MEMBERSHIP_TIMEOUT.as_nanos() as Nanos {
            return true;
        }
        let sentence = format!("{} could not {tried} within {MEMBERSHIP_TIMEOUT:?}", self.name);
        self.evidence.push(evidence_of(false, sentence));
        world.samples.requests().end(&self.name, world.load_time(), false);
        self.stage = Stage::Failed;
        false
    }

    /// Requests the removal of the node once it is a voter. Returns whether the removal is complete.
    pub(super) fn leave(&mut self, world: &mut World) -> bool {
        if self.stage == Stage::Removed {
            return true;
        }
        if self.awaits_promotion(world) {
            return false;
        }
        if self.stage != Stage::Leaving {
            self.stage = Stage::Leaving;
            world
                .samples
                .requests()
                .begin(Act::Removal, &self.name, world.load_time());
        }
        let Some((leader, committed)) = leader(world) else {
            return false;
        };
        let node = world.machines[leader].node.as_ref();
        let configuration = node.and_then(|node| node.core().configuration());
        let Some((_, configuration)) = configuration else {
            return false;
        };
        let (is_member, was_removed) = (
            configuration.members.contains_key(&self.id),
            configuration.removed.contains(self.name.as_str()),
        );
        if is_member {
            let id = self.id;
            request_change(world, &Change::Remove(id));
            return false;
        }
        if was_removed && !committed {
            return false;
        }
        if was_removed {
            let (name, address) = (self.name.as_str().into(), self.name.as_str().into());
            let again = Change::AddLearner { name, address };
            if send_change(world, leader, again) == Some(true) {
                let sentence = format!("{} was removed, but may rejoin without its data", self.name);
                world.report_violation(CheckName::Membership, sentence);
            }
        }
        let what = if was_removed {
            "was removed"
        } else {
            "never joined"
        };
        self.evidence
            .push(evidence_of(was_removed, format!("{} {what}", self.name)));
        world.coverage.members_changed += u64::from(was_removed);
        if was_removed {
            world.notify(ObservedEvent::Membership(self.number));
        }
        world.samples.requests().end(&self.name, world.load_time(), true);
        world.end(self.number);
        world.machines[self.number].removed = true;
        self.stage = Stage::Removed;
        true
    }
}

/// Sends a change to every node that believes it is the leader, as a script would that tries all addresses.
pub(super) fn request_change(world: &mut World, change: &Change) {
    for (_, number) in leaders(world) {
        request_change_at(world, number, change.clone());
        request_change_too_early(world, number);
    }
}

/// Requests a membership change from deposed leaders. It can never commit, so it must be rolled back.
pub(super) fn request_change_at_deposed_leaders(world: &mut World) {
    let leaders = leaders(world);
    let latest = leaders.iter().max().copied();
    for (_, number) in leaders.into_iter().filter(|leader| Some(*leader) != latest) {
        let (name, address) = ("stranded".into(), "nowhere".into());
        request_change_at(world, number, Change::AddLearner { name, address });
    }
}

/// Requests a change from a leader that must refuse it at this moment.
pub(super) fn request_change_too_early(world: &mut World, number: usize) {
    if !may_change(world, number) {
        let (name, address) = ("too-early".into(), "nowhere".into());
        request_change_at(world, number, Change::AddLearner { name, address });
    }
}

/// A leader may begin a change only if no other is pending and it has committed an entry of its own term.
fn may_change(world: &World, number: usize) -> bool {
    world.machines[number].node.as_ref().is_some_and(|node| {
        let core = node.core();
        core.configuration_is_settled() && core.term_at(core.commit()) == Some(core.term())
    })
}

/// Requests a change from one node. Returns whether the node has begun the change.
pub(super) fn request_change_at(world: &mut World, leader: usize, change: Change) -> bool {
    let may_change = may_change(world, leader);
    let begun = send_change(world, leader, change);
    if begun == Some(true) && !may_change {
        let name = world.machines[leader].name.clone();
        let sentence = format!("{name} begins a membership change before the previous one is safe");
        world.report_violation(CheckName::Membership, sentence);
    }
    begun == Some(true)
}

/// Whether the node has begun the change; `None` if it does not run.
fn send_change(world: &mut World, node: usize, change: Change) -> Option<bool> {
    let request = match &change {
        Change::AddLearner { name, .. } => OperatorRequest::Add(name.to_string()),
        Change::Promote(id) => OperatorRequest::Promote(world.member_name(*id)),
        Change::Remove(id) => OperatorRequest::Remove(world.member_name(*id)),
        other => unreachable!("the operator does not request {other:?}"),
    };
    world.call_as_operator(node, request, |node, request, actions| {
        node.change(change, request, actions)
    })
}

/// The leader of the latest term, and whether its newest configuration is committed.
pub(super) fn leader(world: &World) -> Option<(usize, bool)> {
    let (_, number) = leaders(world).into_iter().max()?;
    let node = world.machines[number].node.as_ref()?;
    Some((number, node.core().configuration_is_settled()))
}

/// All running nodes that believe they are the leader, with their terms.
fn leaders(world: &World) -> Vec<(Term, usize)> {
    let running = world.machines.iter().enumerate().filter_map(|(number, machine)| {
        let node = machine.node.as_ref().filter(|_| !machine.paused)?;
        (node.core().role() == RoleKind::Leader).then(|| (node.core().term(), number))
    });
    running.collect()
}
