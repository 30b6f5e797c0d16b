//! Decides all nine models for a history, with as few searches as their implications allow.

use record::transaction::{Isolation, Level, Phenomenon, Proof};

use super::anomalies::Anomalies;
use super::components::Components;
use super::conflicts::Conflicts;
use super::cycle::Hop;
use super::graph::{Chain, Edge, Graph, Kind};
use super::inference::{Inference, Inferred};
use super::versions::Versions;
use super::{cycle, proof, replay};
use crate::threads::beside;

/// The steps of a replay before any inference and after all, each as a constant and a factor for the size of the graph.
const FIRST_REPLAY: (u64, u64) = (100_000, 4);
const LAST_REPLAY: (u64, u64) = (5_000_000, 20);

/// The maximum number of rounds of inference for one model.
const ROUNDS_MAX: usize = 6;

/// The models that are searched for cycles first. They settle most others, whether a store has stale reads, write skew or read skew.
const PROBES: [Isolation; 3] = [
    Isolation::StrongReadCommitted,
    Isolation::StrongSessionSerializable,
    Isolation::StrongSnapshotIsolation,
];

/// What is proved about a model.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    Holds,
    Broken,
    Undecided,
}

/// The status of every model.
pub(super) struct Models<'a> {
    versions: &'a Versions<'a>,
    anomalies: Anomalies,
    /// `None` if an anomaly puts the order of versions in doubt, so that cycles would mislead.
    graph: Option<Graph>,
    /// Models with a cycle, each with the inferred edges that it needs. Every model with a cycle implies one of them.
    cyclic: Vec<(Isolation, Vec<Inferred>)>,
    /// Models that hold. Every model that is known to hold is implied by one of them.
    holding: Vec<Isolation>,
}

/// All models, in the order in which they explain an anomaly: one that needs no order of time comes first, and then the graver one.
pub(super) fn by_gravity() -> Vec<Isolation> {
    let mut models = Isolation::ALL.to_vec();
    models.sort_by_key(|model| (model.order(), model.level()));
    models
}

/// The weakest model that forbids an anomaly without a cycle.
fn forbidding(phenomenon: Phenomenon) -> Isolation {
    match phenomenon {
        Phenomenon::Internal | Phenomenon::LostUpdate => Isolation::SnapshotIsolation,
        _ => Isolation::ReadCommitted,
    }
}

impl<'a> Models<'a> {
    pub(super) fn of(versions: &'a Versions<'a>) -> Models<'a> {
        let history = versions.history;
        let (anomalies, chain) = beside(history.len(), || Anomalies::of(versions), || Chain::of(history));
        let mut models = Models { versions, anomalies, graph: None, cyclic: Vec::new(), holding: Vec::new() };
        if models.status(Isolation::ReadCommitted) != Status::Broken {
            let mut graph = Graph::of(versions, &std::mem::take(&mut models.anomalies.updaters), &chain);
            drop(chain);
            models.decide(&mut graph);
            models.graph = Some(graph);
        }
        models
    }

    pub(super) fn status(&self, model: Isolation) -> Status {
        let mut forbidden = self.anomalies.found.keys();
        if self.has_cycle(model) || forbidden.any(|one| model.implies(forbidding(*one))) {
            Status::Broken
        } else if self.holding.iter().any(|holding| holding.implies(model)) {
            Status::Holds
        } else {
            Status::Undecided
        }
    }

    /// One proof for each kind of anomaly without a cycle that `model` forbids, and one cycle, the gravest first. The cycle is that of
    /// the first of `candidates` that `model` implies and that has one.
    pub(super) fn proofs(&self, model: Isolation, candidates: &[Isolation]) -> Vec<Proof> {
        let mut proofs = Vec::new();
        for (phenomenon, (case, cases)) in &self.anomalies.found {
            let broken = forbidding(*phenomenon);
            if model.implies(broken) {
                proofs.push(proof::of_case(self.versions, *phenomenon, *case).finish(Some(broken), *cases));
            }
        }
        let mut candidates = candidates.iter().copied();
        let weakest = candidates.find(|one| model.implies(*one) && self.has_cycle(*one));
        proofs.extend(weakest.and_then(|weakest| self.cycle(weakest)));
        proofs.sort_by_key(|proof| (proof.broken.map(|one| (one.order(), one.level())), proof.phenomenon));
        proofs
    }

    fn has_cycle(&self, model: Isolation) -> bool {
        self.cyclic.iter().any(|(cyclic, _)| model.implies(*cyclic))
    }

    fn decide(&mut self, graph: &mut Graph) {
        let has_registers = self.versions.history.has_registers;
        let whole = Components::of(graph.view(Isolation::StrictSerializable));
        let has_cycles = whole.count > 0;
        // Every cycle of every model lies within a component of the whole graph. A replay of registers needs all edges.
        let components = (!has_registers).then(|| graph.restrict(|node| whole.containing(node)));
        drop(whole);
        if has_cycles {
            self.find_cycles(graph);
        }
        let mut conflicts = None;
        for model in Isolation::ALL.iter().rev().copied() {
            if self.status(model) != Status::Undecided {
                continue;
            }
            let needs_order = match model.level() {
                Level::ReadCommitted => false,
                Level::SnapshotIsolation => true,
                Level::Serializable => has_registers,
            };
            let conflicts = needs_order.then(|| {
                &*conflicts.get_or_insert_with(|| match &components {
                    Some(components) => Conflicts::of_lists(self.versions, graph, components),
                    None => Conflicts::of_registers(self.versions),
                })
            });
            match conflicts.filter(|conflicts| !conflicts.is_empty()) {
                Some(conflicts) => self.order_writes(graph, conflicts, model),
                None => self.holding.push(model),
            }
        }
    }

    /// Finds the models with a cycle, in a graph that has one.
    fn find_cycles(&mut self, graph: &Graph) {
        self.cyclic.push((Isolation::StrictSerializable, Vec::new()));
        let mut acyclic: Vec<Isolation> = Vec::new();
        for model in PROBES.into_iter().chain(by_gravity()) {
            if self.has_cycle(model) || acyclic.iter().any(|stronger| stronger.implies(model)) {
                continue;
            }
            match Components::of(graph.view(model)).count {
                0 => acyclic.push(model),
                _ => self.cyclic.push((model, Vec::new())),
            }
        }
    }

    /// Decides a model whose view is acyclic, if a replay succeeds or the inferred order of writes closes a cycle.
    fn order_writes(&mut self, graph: &Graph, conflicts: &Conflicts, model: Isolation) {
        let replays = |graph: &Graph, (steps, factor): (u64, u64)| {
            let size = (graph.edges.count() + graph.edges.items().len()) as u64;
            replay::succeeds(graph.view(model), conflicts, steps + factor * size)
        };
        if replays(graph, FIRST_REPLAY) {
            return self.holding.push(model);
        }
        let (mut inference, mut extended) = (Inference::new(conflicts), None);
        for _ in 0..ROUNDS_MAX {
            if !inference.extend(extended.as_ref().unwrap_or(graph).view(model)) {
                break;
            }
            let extended = extended.insert(with_inferred(graph, &inference.edges));
            if Components::of(extended.view(model)).count > 0 {
                return self.cyclic.push((model, inference.edges));
            }
        }
        if replays(extended.as_ref().unwrap_or(graph), LAST_REPLAY) {
            self.holding.push(model);
        }
    }

    /// The proof of a cycle that a model forbids.
    fn cycle(&self, model: Isolation) -> Option<Proof> {
        let causes = self.cyclic.iter().filter(|(cyclic, _)| model.implies(*cyclic));
        let (_, inferred) =
            causes.min_by_key(|(cyclic, inferred)| (!inferred.is_empty(), *cyclic != model))?;
        let graph = self.graph.as_ref()?;
        let extended = (!inferred.is_empty()).then(|| with_inferred(graph, inferred));
        let view = extended.as_ref().unwrap_or(graph).view(model);
        let only_writes = (model.level() == Level::ReadCommitted).then(|| view.without(Kind::Wr));
        let mut views = only_writes.into_iter().chain([view]).map(|view| (view, Components::of(view)));
        let (view, components) = views.find(|(_, components)| components.count > 0)?;
        // A proof names transactions by their numbers in the history.
        let renumbered = |one: &Inferred| Inferred {
            from: graph.member(one.from),
            edge: Edge::new(graph.member(one.edge.to()), one.edge.kind),
            earlier: graph.member(one.earlier),
            reached: graph.member(one.reached),
            ..*one
        };
        let in_history: Vec<Inferred> = inferred.iter().map(renumbered).collect();
        let explain = |hops: &[Hop]| {
            let hops = hops.iter().map(|hop| Hop { from: graph.member(hop.from), kind: hop.kind });
            proof::of_cycle(self.versions, model, hops.collect(), &in_history)
        };
        // A cycle on one key mostly repeats a lost update or an internal inconsistency, which has a proof of its own.
        let is_telling = |hops: &[Hop]| {
            self.anomalies.found.is_empty()
                || hops.len() > 2
                || explain(hops).finish(None, 1).keys().len() > 1
        };
        let mut hops = cycle::shortest(view, &components, is_telling);
        proof::join_chains(self.versions, &mut hops, |node| graph.member(node));
        proof::normalize(&mut hops, model, |node| {
            (self.versions.history.transaction(graph.member(node)).start, node)
        });
        let draft = explain(&hops).with_premises(self.versions, view, &hops, inferred);
        Some(draft.finish(Some(model), components.count.into()))
    }
}

fn with_inferred(graph: &Graph, inferred: &[Inferred]) -> Graph {
    graph.with(inferred.iter().map(|one| (one.from, one.edge)))
}
