//! How a scenario names the kinds of nodes of its store file.

use super::{At, Problem, Scenario, Target};
use crate::fault::episode::{NodeSelector, Nodes};

impl Scenario {
    /// Replaces the name of a kind in roles and steps with its nodes. A role of the same name takes precedence.
    pub(super) fn resolve_kinds(&mut self) {
        let kinds = self.kinds();
        let resolve = |nodes: &mut Nodes, roles: &[String]| {
            let members = |who: NodeSelector| {
                let is_named = |name: &String| matches!(&who, NodeSelector::Role(role) if role == name && !roles.contains(role));
                match kinds.iter().find(|kind| is_named(&kind.name)) {
                    Some(kind) => kind
                        .members()
                        .map(|node| NodeSelector::Target(Target::Node(node as u8 + 1)))
                        .collect(),
                    None => vec![who],
                }
            };
            nodes.0 = std::mem::take(&mut nodes.0).into_iter().flat_map(members).collect();
        };
        let mut steps = Vec::from_iter(self.background.iter_mut().map(|step| (step, Vec::new())));
        for episode in &mut self.episodes {
            let roles = Vec::from_iter(episode.roles.keys().cloned());
            episode.roles.values_mut().for_each(|nodes| resolve(&mut nodes.value, &roles));
            steps.extend(episode.steps.iter_mut().map(|step| (step, roles.clone())));
        }
        for (step, roles) in steps {
            let step = &mut step.value;
            let sides = step.between.iter_mut().flat_map(|sides| &mut sides.value);
            step.target
                .iter_mut()
                .map(|nodes| &mut nodes.value)
                .chain(sides)
                .for_each(|nodes| resolve(nodes, &roles));
        }
    }
}

/// Checks `of` in the list of faults, and the clients that are pinned to a node.
pub(super) fn check(scenario: &Scenario, problems: &mut Vec<Problem>) {
    let kinds = scenario.kinds();
    for fault in scenario.faults.iter() {
        let Some(of) = &fault.of else { continue };
        let mut refuse =
            |message: String, note: String| problems.push(Problem::error(of.location(), message).note(note));
        let Some(kind) = kinds.iter().find(|kind| kind.name == **of) else {
            let names = Vec::from_iter(kinds.iter().map(|kind| kind.name.as_str()));
            let note = if names.is_empty() {
                "leave `of` out".to_owned()
            } else {
                format!("allowed: {}", names.join(", "))
            };
            refuse(format!("{} has no kind of node `{}`", *scenario.cluster.target, **of), note);
            continue;
        };
        match fault.target.map(|target| target.value) {
            Some(
                target @ (Target::Random
                | Target::All
                | Target::Follower
                | Target::Minority
                | Target::Majority),
            ) => {
                if target.count(kind.members().len()) == 0 {
                    refuse(
                        format!("`{}` has too few nodes for `{target}`", kind.name),
                        "aim at `random`".to_owned(),
                    );
                }
            }
            _ => refuse(
                "`of` does not limit this target".to_owned(),
                "allowed with it: random, all, follower, minority, majority".to_owned(),
            ),
        }
    }
    for at in scenario.workload.places_of_clients() {
        if let At::Node(number) = at.value
            && !scenario.takes_clients(usize::from(number) - 1)
        {
            problems.push(
                Problem::error(at.location(), format!("n{number} takes no clients"))
                    .note("name a node whose kind has the first port"),
            );
        }
    }
}
