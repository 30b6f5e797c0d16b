//! `partition`: cut links.

use judge::fault::Impact;
use rand::seq::IndexedRandom;

use super::fields::fields;
use super::{Context, Contribution, ExclusionGroup, FaultKind, RandomParams};
use crate::store::Capability;
use crate::syntax::{Mode, Problem, Shape, Spanned, Target};
use crate::testbed::{CutMode, LinkFault, Route, Symptom};

fields! {
    /// Cuts links between nodes, or between nodes and clients.
    lasting Partition {
        /// Which links are cut; the default is `isolate`. In a step with `between`, `one-way` cuts only what the first side sends.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        shape: Option<Spanned<Shape>>,
        /// What happens to data sent over a cut link.
        #[serde(default)]
        mode: Spanned<Mode>,
    } optional {
        /// The node or nodes to cut off. The shapes `ring`, `bridge` and `chain` have no target.
        target,
    }
}

impl Partition {
    fn shape(&self) -> Spanned<Shape> {
        self.shape.unwrap_or(Shape::Isolate.into())
    }
}

impl FaultKind for Partition {
    const NAME: &'static str = "partition";
    const NEEDS: &'static [Capability] = &[Capability::ClientLinks, Capability::PeerLinks];
    const GROUP: ExclusionGroup = ExclusionGroup::Partitions;

    fn impact(&self) -> Impact {
        match self.shape().value {
            // A leader sees a majority or steps down, but there is no bound on how long it takes to elect a stable one.
            shape if shape.involves_all() => Impact::Cluster,
            // Clients follow the leader and notice only by timeout that it is unreachable.
            Shape::ClientsOnly => Impact::Leader,
            Shape::Split => Impact::Minority,
            _ => Impact::Targets,
        }
    }

    fn on_links(&self) -> Option<LinkFault> {
        let (cut, symptom) = match self.mode.value {
            Mode::Drop => (CutMode::Drop, Symptom::Dropped),
            Mode::Refuse => (CutMode::Refuse, Symptom::Refused),
            Mode::Jam => (CutMode::Jam, Symptom::Held),
        };
        Some(LinkFault { route: Route::Cut(self.shape().value), toxic: cut.kind(), symptom })
    }

    fn describe(&self, target: &str) -> String {
        format!("{} {target} ({})", self.shape().value, self.mode.value)
    }

    fn check(&self, cluster: Context, found: &mut Vec<Problem>) {
        let (shape, mode) = (&self.shape(), &self.mode);
        if shape.value.involves_all() {
            return check_whole_cluster(cluster, shape, found);
        }
        if shape.value != Shape::ClientsOnly && cluster.nodes < 2 {
            let message = format!("`{}` cuts links between nodes, and there is only one", shape.value);
            return found.push(
                Problem::error(shape.location(), message).note("add nodes, or use `shape: clients-only`"),
            );
        }
        if let Some(target) = &cluster.target {
            check_target(shape, target, found);
        }
        if matches!(shape.value, Shape::OneWay | Shape::Deaf) && mode.value == Mode::Refuse {
            let message = "a refused connection carries nothing in either direction";
            let note = format!("allowed with `{}`: drop, jam", shape.value);
            found.push(Problem::error(mode.location(), message).note(note));
        }
    }

    fn keeps_from_serving(&self) -> bool {
        true
    }

    fn contribution(&self) -> Option<Contribution> {
        let cuts_off =
            matches!(self.shape().value, Shape::Isolate | Shape::Split | Shape::OneWay | Shape::Deaf);
        cuts_off.then_some(Contribution::Cut)
    }

    fn describe_between(&self, one: &str, other: &str) -> String {
        match self.shape().value {
            Shape::OneWay => format!("cut from {one} to {other} ({})", self.mode.value),
            _ => format!("cut between {one} and {other} ({})", self.mode.value),
        }
    }

    /// As in a bridge, both sides may still reach the other nodes.
    fn limit_to_two_sides(&mut self) {
        self.shape = Some(Shape::Bridge.into());
    }

    fn random(params: &mut RandomParams<'_>) -> Partition {
        let mut shapes = vec![Shape::ClientsOnly];
        if params.nodes > 1 {
            shapes.extend([Shape::Isolate, Shape::Isolate, Shape::OneWay, Shape::Deaf]);
        }
        if params.nodes > 2 {
            shapes.extend([Shape::Split, Shape::Bridge, Shape::Chain]);
        }
        if params.nodes > 3 {
            shapes.push(Shape::Ring);
        }
        let shape = *shapes.choose(params.rng).expect("there is a choice");
        let modes = match shape {
            Shape::OneWay | Shape::Deaf => &[Mode::Drop, Mode::Jam][..],
            _ => &[Mode::Drop, Mode::Refuse, Mode::Jam],
        };
        let targets = match shape {
            Shape::Split => &[Target::Minority, Target::Majority][..],
            Shape::Ring | Shape::Bridge | Shape::Chain => &[Target::Random],
            _ if !params.store.offers(Capability::Leader) => &[Target::Random],
            _ => &[Target::Leader, Target::Random],
        };
        let mode = *modes.choose(params.rng).expect("there is a choice");
        let target = *targets.choose(params.rng).expect("there is a choice");
        params.target = target.into();
        Partition { shape: Some(shape.into()), mode: mode.into() }
    }
}

/// Checks a shape that involves all nodes.
fn check_whole_cluster(cluster: Context, shape: &Spanned<Shape>, found: &mut Vec<Problem>) {
    let nodes_min = if shape.value == Shape::Ring { 4 } else { 3 };
    if cluster.nodes < nodes_min {
        let message = format!("`{}` cuts nothing in a cluster of {}", shape.value, cluster.nodes);
        let note = format!("allowed: {nodes_min} nodes and more");
        found.push(Problem::error(shape.location(), message).note(note));
    }
    // A scenario that was written out by this suite contains the default target, so that one is accepted.
    let named = cluster.target.as_ref().filter(|target| target.value != Target::default());
    if let Some(place) = named.and_then(Spanned::location) {
        let message = format!("`{}` is laid through all nodes, in a random order", shape.value);
        found.push(Problem::error(Some(place), message).note("leave out `target`"));
    }
}

/// Checks that the target of a listed partition suits its shape. A step may aim any shape at any group.
fn check_target(shape: &Spanned<Shape>, target: &Spanned<Target>, found: &mut Vec<Problem>) {
    let sides = matches!(target.value, Target::Minority | Target::Majority);
    let single = !sides && target.value != Target::All;
    match shape.value {
        Shape::Split if !sides => {
            let message =
                format!("`split` parts a minority from a majority, not {} from the rest", target.value);
            let note = "allowed: `target: minority`, `target: majority`; for one node use `shape: isolate`";
            found.push(Problem::error(target.location().or(shape.location()), message).note(note));
        }
        Shape::Isolate | Shape::OneWay | Shape::Deaf if !single => {
            let message = format!("`{}` is for a single node, not for {}", shape.value, target.value);
            let note = "allowed: leader, follower, random, or a node by name; for more use `shape: split`";
            found.push(Problem::error(target.location(), message).note(note));
        }
        _ => {}
    }
}
