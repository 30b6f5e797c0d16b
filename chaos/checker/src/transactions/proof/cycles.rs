//! The proofs of cycles. The graph keeps only the kind of an edge, so its key and steps are looked up here.

use hashbrown::HashMap;
use record::transaction::{EdgeKind, Isolation, Level, Order, Phenomenon};

use super::{Draft, Place};
use crate::history::transactions::Step;
use crate::transactions::cycle::Hop;
use crate::transactions::graph::Kind;
use crate::transactions::inference::Inferred;
use crate::transactions::versions::Versions;

const OTHER_ORDER: &str = "the other order of the writes would close a cycle too";

/// The proof of a cycle in the view of `model`. No weaker level with the same order may be known to have one.
pub(in crate::transactions) fn of_cycle<'a>(
    versions: &Versions<'a>,
    model: Isolation,
    mut hops: Vec<Hop>,
    inferred: &[Inferred],
) -> Draft<'a> {
    let history = versions.history;
    normalize(&mut hops, model, |from| (history.transaction(from).start, from));
    let mut draft = Draft::new(history, phenomenon(&hops, model));
    for hop in &hops {
        draft.name(hop.from);
    }
    for (hop, next) in hops.iter().zip(hops.iter().cycle().skip(1)) {
        let (from, to) = (hop.from, next.from);
        let is_earlier = history.transaction(from).end < history.transaction(to).start;
        match hop.kind {
            Kind::Process if !is_earlier || model.order() != Order::Realtime => {
                let process = history.symbols.characters(history.transaction(from).process);
                let clause = format!("process {process} ran {} before {}", draft.name(from), draft.name(to));
                draft.follow(EdgeKind::Process, from, to, clause);
            }
            Kind::Process | Kind::Realtime => draft.follow_in_time(from, to),
            kind => {
                let is_this = |one: &&Inferred| (one.from, one.edge.to(), one.edge.kind) == (from, to, kind);
                let key = inferred.iter().find(is_this).map(|one| one.key);
                let places = dependency(versions, kind, from, to, key);
                let (earlier, later) = places.expect("every dependency in the graph comes from two steps");
                draft.explain(versions, kind, earlier, later);
            }
        }
    }
    draft.conclude(match hops.len() {
        2 => "so each must come before the other".to_owned(),
        _ => "so T1 must come before itself".to_owned(),
    })
}

/// Gives a cycle the form in which its proof tells it, from the transaction with the earliest `start` on.
pub(in crate::transactions) fn normalize<T: Ord>(
    hops: &mut [Hop],
    model: Isolation,
    start: impl Fn(u32) -> T,
) {
    let earliest = (0..hops.len()).min_by_key(|at| start(hops[*at].from));
    hops.rotate_left(earliest.unwrap_or(0));
    simplify(hops, model);
}

/// Makes one edge of each chain of edges of one process, or of ww edges on one list. `member` gives the transaction of a node.
pub(in crate::transactions) fn join_chains(
    versions: &Versions<'_>,
    hops: &mut Vec<Hop>,
    member: impl Fn(u32) -> u32,
) {
    let changes_kind = (1..hops.len()).find(|at| hops[*at].kind != hops[at - 1].kind);
    hops.rotate_left(changes_kind.unwrap_or(0));
    let mut joined: Vec<Hop> = Vec::new();
    for (hop, next) in hops.iter().zip(hops.iter().cycle().skip(1)) {
        let is_implied = joined.last().is_some_and(|last| {
            let (from, to) = (member(last.from), member(next.from));
            from != to
                && last.kind == hop.kind
                && match hop.kind {
                    Kind::Process => true,
                    Kind::Ww => dependency(versions, Kind::Ww, from, to, None).is_some(),
                    _ => false,
                }
        });
        if !is_implied {
            joined.push(*hop);
        }
    }
    *hops = joined;
}

fn is_rw(hop: &Hop) -> bool {
    matches!(hop.kind, Kind::Rw | Kind::InferredRw)
}

/// Turns edges that are both ww and rw into rw, which needs no argument, wherever the model still forbids the cycle.
fn simplify(hops: &mut [Hop], model: Isolation) {
    for at in 0..hops.len() {
        let neighbours = [at + hops.len() - 1, at + 1].map(|other| hops[other % hops.len()]);
        if hops[at].kind == Kind::Update
            && (model.level() == Level::Serializable || !neighbours.iter().any(is_rw))
        {
            hops[at].kind = Kind::Rw;
        }
    }
}

/// The class of a cycle. An inferred edge holds only under its model, so the level counts and not only the edges.
fn phenomenon(hops: &[Hop], model: Isolation) -> Phenomenon {
    match model.level() {
        Level::ReadCommitted if hops.iter().any(|hop| hop.kind == Kind::Wr) => {
            Phenomenon::CircularInformationFlow
        }
        Level::ReadCommitted => Phenomenon::WriteCycle,
        Level::SnapshotIsolation if hops.iter().filter(|hop| is_rw(hop)).count() > 1 => {
            Phenomenon::NonadjacentAntiDependencies
        }
        Level::SnapshotIsolation => Phenomenon::SingleAntiDependency,
        Level::Serializable => Phenomenon::AntiDependencyCycle,
    }
}

/// The steps that make a dependency. An inferred one has a `key`.
pub(super) fn dependency(
    versions: &Versions<'_>,
    kind: Kind,
    from: u32,
    to: u32,
    key: Option<u32>,
) -> Option<(Place, Place)> {
    let history = versions.history;
    let places = |transaction| {
        let steps = history.steps_of(transaction).iter().enumerate();
        steps.map(move |(step, one)| (Place { transaction, step }, one))
    };
    let mut later: HashMap<u32, Vec<(Place, &Step)>> = HashMap::new();
    for (place, step) in places(to).filter(|(_, step)| key.is_none_or(|key| step.key == key)) {
        later.entry(step.key).or_default().push((place, step));
    }
    let made = |step: &Step| versions.made_by(step.key, step.written()?);
    let is_last = |step: &Step| {
        let write = step.written().and_then(|value| history.find_write(step.key, value));
        write.is_some_and(|write| !history.write(write).is_intermediate)
    };
    // Whether a write comes right after a version, or may do so.
    let follows = |version: u32, write: &Step| match (made(write), history.has_registers) {
        (Some(next), false) => next == version + 1,
        (None, false) => write.written().is_some() && version == versions.ordered(write.key),
        (_, true) => {
            let reads_it = |(_, step): &(Place, &Step)| versions.read_by(step) == Some(version);
            is_last(write) && (version == 0 || later[&write.key].first().is_some_and(reads_it))
        }
    };
    let makes_edge = |one: &Step, other: &Step| match kind {
        Kind::Ww if history.has_registers => made(one).is_some_and(|version| follows(version, other)),
        // An append that nobody read follows all that were read.
        Kind::Ww => made(one).is_some_and(|version| {
            other.written().is_some() && made(other).is_none_or(|later| later > version)
        }),
        Kind::Wr => made(one).is_some() && made(one) == versions.read_by(other),
        Kind::InferredWw => is_last(one) && is_last(other),
        Kind::InferredRw => versions.read_by(one).is_some() && is_last(other),
        Kind::Update => {
            let is_unordered = versions.unordered(one.key).binary_search(&from).is_ok();
            let read = versions.read_by(one).filter(|read| *read == versions.ordered(one.key));
            is_unordered && read.is_some_and(|version| follows(version, other))
        }
        _ => versions.read_by(one).is_some_and(|version| follows(version, other)),
    };
    places(from).find_map(|(earlier, one)| {
        let (later, _) = later.get(&one.key)?.iter().find(|(_, other)| makes_edge(one, other))?;
        Some((earlier, *later))
    })
}

impl Draft<'_> {
    /// Adds a dependency with its clause.
    fn explain(&mut self, versions: &Versions<'_>, kind: Kind, from: Place, to: Place) {
        let (kind, from, clause) = match kind {
            Kind::Wr => (EdgeKind::Wr, from, self.read_from(from, to)),
            Kind::InferredRw => (EdgeKind::Rw, from, format!("{} ({OTHER_ORDER})", self.missed(from, to))),
            Kind::InferredWw => {
                (EdgeKind::Ww, from, format!("{} ({OTHER_ORDER})", self.overwritten(from, to)))
            }
            Kind::Ww => {
                let later = self.step(to);
                let is_read = later.written().and_then(|value| versions.made_by(later.key, value));
                let reason = is_read.map_or(" (reads returned the first, and never the second)", |_| "");
                (EdgeKind::Ww, from, self.overwritten(from, to) + reason)
            }
            Kind::Update => {
                let (key, state) = (self.step(from).key, self.value(from));
                let steps = self.history.steps_of(from.transaction);
                let step = steps.iter().rposition(|step| step.key == key && step.written().is_some());
                let write = step.map_or(from, |step| Place { step, ..from });
                let (order, name) = (self.overwritten(write, to), self.name(from.transaction));
                let reason =
                    format!("{name} read that key as {state}, so the other order would be a lost update");
                (EdgeKind::Ww, write, format!("{order} ({reason})"))
            }
            _ => (EdgeKind::Rw, from, self.missed(from, to)),
        };
        self.depend(kind, from, to, clause);
    }

    /// The clause of a ww edge.
    fn overwritten(&mut self, from: Place, to: Place) -> String {
        let (did, name, value) = (self.did(from), self.name(to.transaction), self.value(to));
        format!("{did}, and {name} {} {value} after it", self.wrote())
    }
}
