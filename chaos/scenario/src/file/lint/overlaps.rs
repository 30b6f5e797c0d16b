//! Checks of faults that overlap or add up.

use std::collections::{BTreeMap, BTreeSet};

use judge::fault::{Data, Process};

use super::super::{Fault, Location, PlannedFault, Problem, Scenario, Target};
use crate::fault::episode::{NodeSelector, Nodes};

/// Checks faults that are active at the same time: some exclude each other, and some leave no majority.
pub(super) fn check_overlaps(scenario: &Scenario, plan: &[PlannedFault], problems: &mut Vec<Problem>) {
    let nodes = scenario.cluster.nodes.value as usize;
    // Report each pair of faults only once, however often they overlap.
    let mut reported: Vec<(usize, usize)> = Vec::new();
    for (n, earlier) in plan.iter().enumerate() {
        let overlaps = |later: &&PlannedFault| later.at < earlier.end();
        for later in plan[n + 1..].iter().take_while(overlaps) {
            let pair = (earlier.fault, later.fault);
            if reported.contains(&pair) {
                continue;
            }
            let place = scenario.faults[later.fault].timing.at.location();
            // Only a warning, because `faults: random` draws it, and a simulated node has no arguments.
            let restart = |one: &PlannedFault, other: &PlannedFault| {
                let message = restart_while_growing(&one.kind, &other.kind, nodes)?;
                Some(Problem::warning(place, message).note(RESTART_NOTE))
            };
            let problem = conflict(earlier, later, nodes, place);
            if let Some(problem) = problem.or_else(|| restart(earlier, later).or(restart(later, earlier))) {
                reported.push(pair);
                problems.push(problem);
            }
        }
    }
}

/// Checks that damage does not reach a majority. Otherwise any store could lose acknowledged writes, and a failure
/// would not be the store's fault.
pub(super) fn check_damage(scenario: &Scenario, plan: &[PlannedFault], problems: &mut Vec<Problem>) {
    let nodes = scenario.cluster.nodes.value as usize;
    let undamaged_min = nodes / 2 + 1;
    let (mut damaged_nodes, mut damaged_by_role) = (BTreeSet::new(), 0);
    for damage in listed_damage(scenario, plan).chain(damage_by_steps(scenario)) {
        match damage.node {
            Some(number) => drop(damaged_nodes.insert(number)),
            // A role may select another node each time.
            None => damaged_by_role += damage.count,
        }
        let damaged = (damaged_nodes.len() + damaged_by_role).min(nodes);
        if nodes - damaged < undamaged_min {
            let all = record::format::count(nodes, "node");
            let message = format!("`{}` may be the damage that reaches {damaged} of {all}", damage.what);
            let note = format!(
                "allowed: damage to {} in the whole run, so that a majority still has everything; name the same node each time",
                nodes - undamaged_min
            );
            return problems.push(Problem::error(damage.place, message).note(note));
        }
    }
}

/// A fault after which nodes lack data that they had synced.
struct Damage {
    what: String,
    place: Option<Location>,
    /// The damaged node, if the fault names one.
    node: Option<u8>,
    /// How many nodes the fault may hit in the whole run.
    count: usize,
}

fn listed_damage<'a>(scenario: &'a Scenario, plan: &'a [PlannedFault]) -> impl Iterator<Item = Damage> + 'a {
    let damaging = plan.iter().filter(|fault| fault.kind.node_effects().data != Data::Kept);
    damaging.map(|fault| Damage {
        what: fault.to_string(),
        place: scenario.faults[fault.fault].timing.at.location(),
        node: match fault.target {
            Target::Node(number) => Some(number),
            _ => None,
        },
        count: fault.target.count(scenario.cluster.nodes.value as usize),
    })
}

fn damage_by_steps(scenario: &Scenario) -> Vec<Damage> {
    let (nodes, no_roles) = (scenario.cluster.nodes.value as usize, BTreeMap::new());
    let episodes = scenario.episodes.iter();
    let scopes = episodes.map(|episode| (&episode.steps, &episode.roles, episode.repetitions() as usize));
    let mut found = Vec::new();
    for (steps, roles, times) in [(&scenario.background, &no_roles, 1)].into_iter().chain(scopes) {
        // Within an episode, a role stays the same node.
        let mut hit_roles = Vec::new();
        for step in steps {
            let fault = &step.kind;
            let Some(target) = step.target.as_ref().filter(|_| fault.node_effects().data != Data::Kept)
            else {
                continue;
            };
            if hit_roles.contains(&target) {
                continue;
            }
            hit_roles
                .extend(target.0.iter().all(|who| matches!(who, NodeSelector::Role(_))).then_some(target));
            found.extend(target.members(roles).into_iter().map(|who| Damage {
                what: fault.describe(&target.to_string()),
                place: target.location(),
                node: match who {
                    NodeSelector::Target(Target::Node(number)) => Some(*number),
                    _ => None,
                },
                count: times * Nodes(vec![who.clone()]).count_max(roles, nodes),
            }));
        }
    }
    found
}

fn conflict(
    earlier: &PlannedFault,
    later: &PlannedFault,
    nodes: usize,
    place: Option<Location>,
) -> Option<Problem> {
    let intersect = always_intersect(earlier.target, later.target, nodes);
    let restored = [(earlier, later), (later, earlier)].into_iter();
    let mut restored = restored.filter(|(restored, other)| intersect && ends_within(restored, other));
    if let Some((restored, other)) = restored.next() {
        let message = format!("`{restored}` ends the process while `{other}` acts on it");
        return Some(
            Problem::error(place, message)
                .note("let the data be restored before that begins, or after it has ended"),
        );
    }
    if earlier.kind.node_effects().needs_fault_injection
        && !earlier.is_outage()
        && later.is_outage()
        && intersect
    {
        let message = format!("`{later}` ends the process while `{earlier}` acts on it");
        return Some(Problem::error(place, message).note("let one end before the other begins"));
    }
    if !earlier.is_outage() || !later.kind.needs_running_node() {
        return (intersect && same_links(&earlier.kind, &later.kind)).then(|| {
            let message = format!("`{later}` meets `{earlier}` on the same links");
            Problem::error(place, message).note("let one end before the other begins")
        });
    }
    // A member that is only down can be removed.
    if intersect && later.kind.node_effects().removes_member && earlier.kind.node_effects().allows_removal() {
        return None;
    }
    if intersect {
        let message = format!("`{later}` needs a process that `{earlier}` has taken away");
        return Some(Problem::error(place, message).note("let one end before the other begins"));
    }
    if !later.is_outage() {
        return None;
    }
    let down = (earlier.target.count(nodes) + later.target.count(nodes)).min(nodes);
    let each_leaves_majority =
        [earlier, later].iter().all(|fault| nodes - fault.target.count(nodes) > nodes / 2);
    (each_leaves_majority && nodes - down <= nodes / 2).then(|| {
        let message = format!("`{later}` while `{earlier}` may leave no majority");
        Problem::warning(place, message).note("no write can be acknowledged during that time")
    })
}

pub(super) const RESTART_NOTE: &str = "its process would refuse to start with --single-node; start with more nodes, or keep the two faults apart";

/// The message if `ends` restarts the only node of a cluster that `joins` enlarges.
pub(super) fn restart_while_growing(joins: &Fault, ends: &Fault, nodes: usize) -> Option<String> {
    let restarts = joins.node_effects().adds_member && ends.node_effects().process == Process::Ends;
    let name = ends.name();
    (nodes == 1 && restarts)
        .then(|| format!("`{name}` may restart a single node while `membership` has added a second one"))
}

/// Whether data is restored while another fault acts on the node's process.
fn ends_within(restored: &PlannedFault, other: &PlannedFault) -> bool {
    let in_force = other.at..=other.end();
    restored.kind.node_effects().data == Data::Restored
        && (other.is_outage() || other.kind.node_effects().needs_fault_injection)
        && in_force.contains(&restored.end())
}

/// Whether two faults of the same kind act on the same kind of links. Overlapping disk and clock faults are allowed:
/// they add up.
fn same_links(a: &Fault, b: &Fault) -> bool {
    let (Some(one), Some(other)) = (a.on_links(), b.on_links()) else {
        return false;
    };
    let (one, other) = (one.route.links(), other.route.links());
    let intersect = (one.has_peers() && other.has_peers()) || (one.has_clients() && other.has_clients());
    intersect && a.name() == b.name()
}

/// Whether two targets always have a node in common, whichever nodes they resolve to.
fn always_intersect(a: Target, b: Target, nodes: usize) -> bool {
    match (a, b) {
        (Target::Node(a), Target::Node(b)) => a == b,
        // The cluster elects another leader when the first one is gone.
        (Target::Leader, Target::Leader) => nodes == 1,
        _ => a.count(nodes) + b.count(nodes) > nodes,
    }
}
