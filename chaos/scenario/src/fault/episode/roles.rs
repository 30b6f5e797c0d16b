//! Binds the roles of an episode to nodes, and finds the nodes of a step.
//!
//! A role such as `follower` gets a node that has no other role. If the store reports no roles, or has no leader at that moment, the seed
//! chooses a node.
//!
//! `previous.target` is the target of the step that ended last, and also stands in for a role that the episode before did not have. Of a
//! group, the seed chooses one node, and the first episode of a run gets a random one. An inherited node gets no second role: if it
//! happens to lead, a role with the value `leader` gets a random other node.

use std::collections::BTreeMap;

use rand::seq::IndexedRandom;
use record::Nanos;

use super::nodes::LAST_TARGET;
use super::{NodeSelector, Nodes};
use crate::fault::target::{TargetPicker, needs_leader};
use crate::syntax::{Occurrence, Spanned, Target};
use crate::testbed::{Awaited, Testbed};

/// The roles of one run of an episode.
pub(super) struct Roles {
    /// The nodes of each role, with targets resolved to node names. `None` if no node matched one of the role's targets.
    bound: BTreeMap<String, Option<Nodes>>,
    /// The nodes that were bound one by one.
    taken: Vec<usize>,
    /// The election that gives the successor.
    succession: Awaited,
}

/// What an episode leaves to the next: the nodes of each of its roles, of its successor, and of its [`LAST_TARGET`].
#[derive(Default)]
pub(super) struct Inheritance(BTreeMap<String, Vec<usize>>);

/// Why a selector matches no node.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Missing {
    /// The selector may match after an election.
    Yet(String),
    ForGood(String),
}

/// What chooses the nodes of a step.
pub(super) struct Choice<'a> {
    pub(super) picker: &'a mut TargetPicker,
    /// The node of the event that has set the step off.
    pub(super) source: Option<usize>,
}

impl Roles {
    /// Binds the roles now. A node name and `leader` resolve to that node; every other single-node role gets a node that has no role yet.
    /// Without a leader, or if that has inherited a role, `leader` is treated as `random`. So is a role with nothing to inherit.
    pub(super) fn bind(
        roles: &BTreeMap<String, Spanned<Nodes>>,
        inheritance: &Inheritance,
        testbed: &impl Testbed,
        picker: &mut TargetPicker,
    ) -> Roles {
        let (running, leader, monitor) = (testbed.running(), testbed.leader(), testbed.monitor());
        let mut targets = Vec::new();
        let (mut bound, mut taken) = (BTreeMap::new(), Vec::new());
        for (name, nodes) in roles {
            let mut others = Vec::new();
            for who in &nodes.0 {
                match who {
                    NodeSelector::Target(target) => targets.push((name, *target)),
                    NodeSelector::Previous(role) => match inheritance.choose(role, &taken, picker) {
                        Some(node) => {
                            taken.push(node);
                            others.push(NodeSelector::Target(named(node)));
                        }
                        None => targets.push((name, Target::Random)),
                    },
                    other => others.push(other.clone()),
                }
            }
            bound.insert(name.clone(), Some(Nodes(others)));
        }
        // The most selective targets are resolved first.
        targets.sort_by_key(|(_, target)| match target {
            Target::Node(_) => 0,
            Target::Leader => 1,
            Target::MostBehind | Target::MostUpToDate => 2,
            Target::Follower => 3,
            Target::Random | Target::All | Target::Minority | Target::Majority => 4,
        });
        let has_free_leader = leader.is_some_and(|leader| !taken.contains(&leader));
        for (name, target) in targets {
            let target = if target == Target::Leader && !has_free_leader { Target::Random } else { target };
            let nodes = if NodeSelector::is_one(target) {
                let free = |must_run: bool| -> Vec<bool> {
                    let is_free = |node| !taken.contains(&node) && (running[node] || !must_run);
                    (0..running.len()).map(is_free).collect()
                };
                let mut nodes = picker.resolve(target, &free(true), leader, monitor);
                if nodes.is_empty() {
                    // A node that is down may be running again when its step is due.
                    nodes = picker.resolve(target, &free(false), leader, monitor);
                }
                taken.extend(&nodes);
                nodes
            } else {
                picker.resolve(target, &running, leader, monitor)
            };
            let role = bound.entry(name.clone()).or_default();
            match role {
                Some(Nodes(names)) if !nodes.is_empty() => {
                    names.extend(nodes.into_iter().map(|node| NodeSelector::Target(named(node))))
                }
                _ => *role = None,
            }
        }
        let succession = Awaited {
            kind: Occurrence::Election,
            since: testbed.now(),
            nodes: (0..running.len()).filter(|node| Some(*node) != leader || running.len() == 1).collect(),
        };
        Roles { bound, taken, succession }
    }

    /// When the roles were bound.
    pub(super) fn since(&self) -> Nanos {
        self.succession.since
    }

    /// The successor, once it is elected.
    pub(super) fn successor(&self, testbed: &impl Testbed) -> Option<usize> {
        testbed.happened(&self.succession).map(|event| event.node)
    }

    /// The nodes of these names now, each once, in the order in which they are named.
    pub(super) fn find(
        &self,
        names: &[NodeSelector],
        testbed: &impl Testbed,
        choice: &mut Choice<'_>,
    ) -> Result<Vec<usize>, Missing> {
        let mut found = Vec::new();
        for who in names {
            for node in self.find_one(who, testbed, choice)? {
                if !found.contains(&node) {
                    found.push(node);
                }
            }
        }
        Ok(found)
    }

    fn find_one(
        &self,
        who: &NodeSelector,
        testbed: &impl Testbed,
        choice: &mut Choice<'_>,
    ) -> Result<Vec<usize>, Missing> {
        let running = testbed.running();
        let successor = || self.successor(testbed);
        let mut nodes: Vec<usize> = match who {
            NodeSelector::Role(name) => match self.bound.get(name) {
                Some(Some(nodes)) => self.find(&nodes.0, testbed, choice)?,
                _ => Vec::new(),
            },
            NodeSelector::Successor => {
                vec![successor().ok_or_else(|| Missing::Yet("no successor was elected".to_owned()))?]
            }
            // It is resolved when the roles are bound.
            NodeSelector::Previous(_) => Vec::new(),
            NodeSelector::Source => choice.source.into_iter().collect(),
            NodeSelector::Rest => {
                let has_role = |node: &usize| self.taken.contains(node) || Some(*node) == successor();
                (0..running.len()).filter(|node| !has_role(node)).collect()
            }
            NodeSelector::Target(target) => {
                let (monitor, leader) = (testbed.monitor(), testbed.leader());
                let target = match *target {
                    target if !needs_leader(target) || leader.is_some() => target,
                    _ if monitor.events().has_roles() => {
                        return Err(Missing::Yet("there was no leader".to_owned()));
                    }
                    _ => Target::Random,
                };
                choice.picker.resolve(target, &running, leader, monitor)
            }
        };
        // The source of an event may be a node that has joined during the run.
        nodes.retain(|node| *node < running.len());
        if nodes.is_empty() {
            return Err(Missing::ForGood(format!("no node matches `{who}`")));
        }
        Ok(nodes)
    }

    /// The nodes in each role so far, and the successor if there is one.
    fn nodes(&self, testbed: &impl Testbed, choice: &mut Choice<'_>) -> BTreeMap<String, Vec<usize>> {
        let roles = self.bound.keys().map(|name| NodeSelector::Role(name.clone()));
        let known = roles.chain([NodeSelector::Successor]).filter_map(|who| {
            let nodes = self.find_one(&who, testbed, choice).unwrap_or_default();
            (who != NodeSelector::Successor || !nodes.is_empty()).then(|| (who.to_string(), nodes))
        });
        known.collect()
    }

    /// The same by their names.
    pub(super) fn describe(
        &self,
        testbed: &impl Testbed,
        choice: &mut Choice<'_>,
    ) -> BTreeMap<String, Vec<String>> {
        let names = |nodes: Vec<usize>| nodes.into_iter().map(|node| testbed.name(node)).collect();
        let roles = self.nodes(testbed, choice).into_iter();
        roles.map(|(role, nodes)| (role, names(nodes))).collect()
    }

    /// What the next episode inherits from this one, which has hit these nodes last.
    pub(super) fn bequeath(
        &self,
        last_target: Vec<usize>,
        testbed: &impl Testbed,
        choice: &mut Choice<'_>,
    ) -> Inheritance {
        let mut roles = self.nodes(testbed, choice);
        roles.entry(LAST_TARGET.to_owned()).or_insert(last_target);
        Inheritance(roles)
    }
}

impl Inheritance {
    /// One of the nodes of a role that is not `taken`, or else one of the last target.
    fn choose(&self, role: &str, taken: &[usize], picker: &mut TargetPicker) -> Option<usize> {
        [role, LAST_TARGET].into_iter().find_map(|role| {
            let free = Vec::from_iter(self.0.get(role)?.iter().filter(|node| !taken.contains(node)));
            free.choose(picker.rng()).map(|node| **node)
        })
    }
}

/// The target that is always this node.
pub(super) fn named(node: usize) -> Target {
    Target::Node(u8::try_from(node + 1).unwrap_or(u8::MAX))
}
