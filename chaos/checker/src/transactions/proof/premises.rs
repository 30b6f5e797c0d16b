//! Completes a proof with what its edges take for granted, so that its involved steps are a violation by themselves.
//!
//! These premises are the read that shows an order of appends, the path from which an order of writes was inferred, the read that shows
//! that a transaction of unknown outcome has committed, and the writes of the values that were read.

use std::collections::VecDeque;

use hashbrown::{HashMap, HashSet};

use super::cycles::dependency;
use super::{Draft, Place, find_step, place_of_write};
use crate::history::transactions::Step;
use crate::transactions::cycle::Hop;
use crate::transactions::graph::{Kind, View};
use crate::transactions::inference::Inferred;
use crate::transactions::versions::Versions;

/// Premises are added only while a proof has at most so many transactions, which is as many as its witness shows.
const TRANSACTIONS_MAX: usize = 12;

/// An edge between two transactions, as nodes of the graph.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Link {
    from: u32,
    to: u32,
    kind: Kind,
}

/// Collects the premises of a cycle.
struct Premises<'a> {
    versions: &'a Versions<'a>,
    view: View<'a>,
    /// Sorted by source, and then by round.
    inferred: Vec<&'a Inferred>,
    /// The edges of the cycle, and then those from which its edges were inferred.
    links: Vec<Link>,
    transactions: Vec<u32>,
    steps: Vec<Place>,
}

impl Draft<'_> {
    /// Adds the premises of a cycle. `hops` and `inferred` refer to the nodes of the graph.
    pub(in crate::transactions) fn with_premises(
        mut self,
        versions: &Versions<'_>,
        view: View<'_>,
        hops: &[Hop],
        inferred: &[Inferred],
    ) -> Self {
        let pairs = hops.iter().zip(hops.iter().cycle().skip(1));
        let mut premises = Premises {
            versions,
            view,
            inferred: Vec::from_iter(inferred),
            links: pairs.map(|(hop, next)| Link { from: hop.from, to: next.from, kind: hop.kind }).collect(),
            transactions: hops.iter().map(|hop| view.graph.member(hop.from)).collect(),
            steps: Vec::new(),
        };
        premises.inferred.sort_by_key(|one| one.from);
        let is_complete = premises.collect().is_some();
        let mut clauses = Vec::new();
        for place in premises.steps {
            if !self.is_involved(place) {
                clauses.push(self.did(place));
            }
        }
        for transaction in premises.transactions {
            self.member(transaction);
        }
        if !clauses.is_empty() {
            self.proof.conclusion += &format!(", given that {}", clauses.join(", and "));
        }
        if is_complete {
            return self.with_sources();
        }
        self.proof.conclusion += "; that takes more transactions to show than are listed";
        self
    }

    /// Adds the writes of all that the involved reads returned. If there is no room for all, it adds none.
    pub(in crate::transactions) fn with_sources(mut self) -> Self {
        let history = self.history;
        let mut members = Vec::from_iter(self.members.keys().copied());
        members.sort_unstable();
        let (mut writes, mut writers) = (Vec::new(), HashSet::<u32>::from_iter(members.iter().copied()));
        for transaction in members {
            let steps = history.steps_of(transaction).iter().enumerate();
            for (_, read) in steps.filter(|(step, _)| self.is_involved(Place { transaction, step: *step })) {
                let values = history.result(read).unwrap_or_default().iter();
                writes.extend(values.filter_map(|value| place_of_write(history, read.key, *value)));
            }
        }
        writers.extend(writes.iter().map(|write| write.transaction));
        if writers.len() > TRANSACTIONS_MAX {
            self.proof.conclusion += "; the writers of the other values that were read are not listed";
            return self;
        }
        let first = self.members.len() + 1;
        for write in writes {
            self.value(write);
        }
        let names = match self.members.len() {
            last if last < first => return self,
            last if last == first => format!("T{last}"),
            last if last == first + 1 => format!("T{first} and T{last}"),
            last => format!("T{first} to T{last}"),
        };
        self.proof.conclusion += &format!("; {names} {} values that were read", self.wrote());
        self
    }

    fn is_involved(&self, place: Place) -> bool {
        let member = self.members.get(&place.transaction);
        member.is_some_and(|member| self.proof.transactions[*member].steps[place.step].is_involved)
    }
}

/// Each function that adds something returns `None` if the premises cannot be complete.
impl<'a> Premises<'a> {
    fn collect(&mut self) -> Option<()> {
        let mut next = 0;
        while let Some(&link) = self.links.get(next) {
            self.add_link(link)?;
            next += 1;
        }
        for transaction in self.transactions.clone() {
            if !self.versions.history.transaction(transaction).is_acknowledged() {
                self.add_commit(transaction)?;
            }
        }
        Some(())
    }

    fn add_link(&mut self, link: Link) -> Option<()> {
        let (versions, history) = (self.versions, self.versions.history);
        let [from, to] = [link.from, link.to].map(|node| self.view.graph.member(node));
        self.add_transaction(from)?;
        self.add_transaction(to)?;
        if matches!(link.kind, Kind::Process | Kind::Realtime) {
            return Some(());
        }
        let inferred = self.inference_of(link);
        let (earlier, later) = dependency(versions, link.kind, from, to, inferred.map(|one| one.key))?;
        self.add_step(earlier)?;
        self.add_step(later)?;
        let (one, other) = (self.step(earlier), self.step(later));
        match link.kind {
            Kind::InferredWw | Kind::InferredRw => self.add_inference(inferred?),
            Kind::Ww => {
                let made = |step: &Step| versions.made_by(step.key, step.written()?);
                let version = made(other).or(made(one));
                self.add_read(|step| step.key == one.key && versions.read_by(step) >= version)
            }
            Kind::Update => self.add_last_write(from, one.key),
            // The write of a register follows the version that its transaction has read.
            Kind::Rw if history.has_registers && versions.read_by(one) != Some(0) => {
                self.add_step(find_step(history, to, |step| step.key == one.key)?)
            }
            _ => Some(()),
        }
    }

    /// Adds both writes of an inferred order, and the path that the opposite order would close to a cycle.
    fn add_inference(&mut self, inferred: &Inferred) -> Option<()> {
        let (view, key, later) = (self.view, inferred.key, inferred.edge.to());
        self.add_last_write(view.graph.member(inferred.earlier), key)?;
        let path = if inferred.reached == later {
            self.path(view.snapshot(inferred.earlier), view.commit(later), inferred.round)
        } else {
            let reader = view.graph.member(inferred.reached);
            self.add_step(find_step(self.versions.history, reader, |step| step.key == key)?)?;
            self.path(view.commit(inferred.earlier), view.snapshot(inferred.reached), inferred.round)
        };
        for link in path? {
            if !self.links.contains(&link) {
                self.links.push(link);
            }
        }
        Some(())
    }

    /// A short path between two nodes of the view, last edge first, of edges that were known before this round of inference.
    fn path(&self, start: u32, goal: u32, round: u8) -> Option<Vec<Link>> {
        let view = self.view;
        let (mut reached, mut queue) = (HashMap::new(), VecDeque::from([start]));
        while !reached.contains_key(&goal) {
            let node = queue.pop_front()?;
            for (next, kind) in view.successors(node) {
                let ends = view.transaction(node).zip(view.transaction(next));
                let inferred = ends.and_then(|(from, to)| self.inference_of(Link { from, to, kind }));
                if inferred.is_none_or(|one| one.round < round) && !reached.contains_key(&next) {
                    reached.insert(next, (node, kind));
                    queue.push_back(next);
                }
            }
        }
        let (mut path, mut node, mut to) = (Vec::<Link>::new(), goal, view.transaction(goal)?);
        while node != start {
            let (before, kind) = reached[&node];
            if let Some(from) = view.transaction(before).filter(|_| kind != Kind::Within) {
                match path.last_mut() {
                    // These orders are transitive.
                    Some(last) if last.kind == kind && matches!(kind, Kind::Process | Kind::Realtime) => {
                        last.from = from
                    }
                    _ => path.push(Link { from, to, kind }),
                }
                to = from;
            }
            node = before;
        }
        Some(path)
    }

    fn inference_of(&self, link: Link) -> Option<&'a Inferred> {
        let first = self.inferred.partition_point(|one| one.from < link.from);
        let mut own = self.inferred[first..].iter().copied().take_while(|one| one.from == link.from);
        own.find(|one| (one.edge.to(), one.edge.kind) == (link.to, link.kind))
    }

    /// Adds a read of something that a transaction of unknown outcome wrote.
    fn add_commit(&mut self, transaction: u32) -> Option<()> {
        let history = self.versions.history;
        let writes = history.steps_of(transaction);
        self.add_read(|read| {
            let mut values =
                writes.iter().filter(|write| write.key == read.key).filter_map(|write| write.written());
            values.any(|value| history.result(read).is_some_and(|result| result.contains(&value)))
        })
    }

    /// Adds such a read unless there is one: from a transaction of the proof, or else the first of the history.
    fn add_read(&mut self, is_wanted: impl Fn(&Step) -> bool) -> Option<()> {
        if self.steps.iter().any(|place| is_wanted(self.step(*place))) {
            return Some(());
        }
        let history = self.versions.history;
        let mut readers = self.transactions.iter().copied().chain(history.numbers());
        let read = readers.find_map(|reader| find_step(history, reader, &is_wanted))?;
        self.add_step(read)
    }

    fn add_last_write(&mut self, transaction: u32, key: u32) -> Option<()> {
        let mut steps = self.versions.history.steps_of(transaction).iter();
        let step = steps.rposition(|step| step.key == key && step.written().is_some())?;
        self.add_step(Place { transaction, step })
    }

    fn add_step(&mut self, place: Place) -> Option<()> {
        self.add_transaction(place.transaction)?;
        self.steps.push(place);
        Some(())
    }

    fn add_transaction(&mut self, transaction: u32) -> Option<()> {
        let is_new = !self.transactions.contains(&transaction);
        let fits = self.transactions.len() + usize::from(is_new) <= TRANSACTIONS_MAX;
        fits.then(|| self.transactions.extend(is_new.then_some(transaction)))
    }

    fn step(&self, place: Place) -> &'a Step {
        &self.versions.history.steps_of(place.transaction)[place.step]
    }
}
