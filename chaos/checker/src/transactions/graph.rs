//! The graph of dependencies between committed transactions, and how each model sees it.
//!
//! Two kinds of auxiliary nodes keep the number of edges linear. Each key has a *hub*, which leads from its readers to all writers
//! whose order is unknown. For real time there is a *chain*: a transaction points to the node of its acknowledgement, each node to the
//! next, and the last node before the start of a transaction to that transaction.

use record::transaction::{Isolation, Level, Order};

use super::versions::Versions;
use crate::groups::{Filler, Groups};
use crate::history::transactions::{History, NONE};

/// The kinds of edges. Of several between the same transactions, the first one makes the gravest and plainest proof.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    #[default]
    Ww,
    Wr,
    Process,
    Realtime,
    /// An rw edge from a transaction that also writes the key, to one whose write has no known order. It is a ww edge as well, since the
    /// other order of the writes would be a lost update.
    Update,
    /// A ww edge whose opposite would close a cycle.
    InferredWw,
    Rw,
    /// An rw edge that follows from an inferred order of writes.
    InferredRw,
    /// The second half of an rw edge, from a hub.
    FromHub,
    /// From the snapshot of a node to its commit. Only a [`View`] has it.
    Within,
}

/// An edge without its source, in five bytes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Edge {
    to: [u8; 4],
    pub(super) kind: Kind,
}

impl Edge {
    #[inline]
    pub(super) fn new(to: u32, kind: Kind) -> Edge {
        let to = to.to_ne_bytes();
        Edge { to, kind }
    }

    #[inline]
    pub(super) fn to(self) -> u32 {
        u32::from_ne_bytes(self.to)
    }
}

/// The nodes are the transactions, then the hubs, then the chain. No edge leads from a transaction to itself.
pub(super) struct Graph {
    pub(super) edges: Groups<Edge>,
    /// The number of nodes that are transactions.
    pub(super) transactions: u32,
    /// The transaction of each such node; `None` while all are in the graph, each as the node of its own number.
    members: Option<Vec<u32>>,
}

impl Graph {
    /// The graph of a history that has no anomaly which read committed forbids, other than a cycle.
    pub(super) fn of(versions: &Versions<'_>, updaters: &[u32], chain: &Chain) -> Graph {
        let history = versions.history;
        let first_link = (history.len() + history.keys.len()) as u32;
        let edges = Groups::collect((first_link + chain.links) as usize, |edges| {
            let mut edges = Edges { versions, edges };
            edges.of_writes();
            edges.of_reads(updaters);
            edges.of_order(chain, first_link);
        });
        Graph { edges, transactions: history.len() as u32, members: None }
    }

    /// Keeps only the nodes that have a `component`, and the edges within each. Returns the component of each remaining transaction.
    pub(super) fn restrict(&mut self, component: impl Fn(u32) -> Option<u32>) -> Vec<u32> {
        let mut kept: Vec<u32> =
            (0..self.edges.count() as u32).filter(|node| component(*node).is_some()).collect();
        let mut numbers = vec![0; self.edges.count()];
        (0..).zip(&kept).for_each(|(number, node)| numbers[*node as usize] = number);
        self.edges.retain(&kept, |from, edge| {
            (component(from) == component(edge.to()))
                .then(|| Edge::new(numbers[edge.to() as usize], edge.kind))
        });
        kept.truncate(kept.partition_point(|node| *node < self.transactions));
        let components = kept.iter().filter_map(|node| component(*node)).collect();
        self.transactions = kept.len() as u32;
        self.members = Some(kept);
        components
    }

    /// The transaction of the history that a node is.
    pub(super) fn member(&self, node: u32) -> u32 {
        self.members.as_ref().map_or(node, |members| members[node as usize])
    }

    /// The node of a transaction of the history, if the graph has it.
    pub(super) fn node_of(&self, transaction: u32) -> Option<u32> {
        match &self.members {
            Some(members) => members.binary_search(&transaction).ok().map(|node| node as u32),
            None => Some(transaction),
        }
    }

    /// A copy with more edges, each after its source.
    pub(super) fn with(&self, more: impl Iterator<Item = (u32, Edge)> + Clone) -> Graph {
        let edges = Groups::collect(self.edges.count(), |edges| {
            for from in 0..self.edges.count() as u32 {
                self.edges.of(from).iter().for_each(|edge| edges.push(from, *edge));
            }
            more.clone().for_each(|(from, edge)| edges.push(from, edge));
        });
        Graph { edges, transactions: self.transactions, members: self.members.clone() }
    }

    /// The graph whose cycles are those that a model forbids.
    pub(super) fn view(&self, model: Isolation) -> View<'_> {
        let bit = |kind: Kind| 1_u16 << kind as u16;
        let mut kinds = match model.level() {
            Level::ReadCommitted => bit(Kind::Ww) | bit(Kind::Wr),
            Level::SnapshotIsolation | Level::Serializable => !(bit(Kind::Process) | bit(Kind::Realtime)),
        };
        kinds |= match model.order() {
            Order::None => 0,
            Order::Process => bit(Kind::Process),
            Order::Realtime => bit(Kind::Process) | bit(Kind::Realtime),
        };
        View { graph: self, kinds, is_split: model.level() == Level::SnapshotIsolation }
    }
}

/// Some kinds of edges of a graph.
///
/// For snapshot isolation, each node is split into its snapshot and its commit. An rw edge leads from a snapshot to a commit, and all
/// others from a commit to a snapshot, so two rw edges in a row form no path. Otherwise snapshot and commit are the same node.
#[derive(Clone, Copy)]
pub(super) struct View<'a> {
    pub(super) graph: &'a Graph,
    kinds: u16,
    pub(super) is_split: bool,
}

impl View<'_> {
    pub(super) fn without(self, kind: Kind) -> Self {
        let kinds = self.kinds & !(1 << kind as u16);
        View { kinds, ..self }
    }

    #[inline]
    pub(super) fn has(&self, kind: Kind) -> bool {
        self.kinds & (1 << kind as u16) != 0
    }

    /// The number of nodes.
    pub(super) fn nodes(&self) -> usize {
        self.graph.edges.count() << usize::from(self.is_split)
    }

    #[inline]
    pub(super) fn snapshot(&self, transaction: u32) -> u32 {
        transaction << u32::from(self.is_split)
    }

    #[inline]
    pub(super) fn commit(&self, transaction: u32) -> u32 {
        self.snapshot(transaction) | u32::from(self.is_split)
    }

    /// The transaction of a node, as a node of the graph; `None` for an auxiliary one.
    #[inline]
    pub(super) fn transaction(&self, node: u32) -> Option<u32> {
        let whole = node >> u32::from(self.is_split);
        (whole < self.graph.transactions).then_some(whole)
    }

    /// The next edge from a node, with its target. `cursor` is 0 for the first one, and is advanced.
    #[inline(always)]
    pub(super) fn next(&self, node: u32, cursor: &mut u32) -> Option<(u32, Kind)> {
        let edges = self.graph.edges.of(node >> u32::from(self.is_split));
        let is_snapshot = node & 1 == 0;
        while let Some(edge) = edges.get(*cursor as usize) {
            *cursor += 1;
            let is_rw = matches!(edge.kind, Kind::Rw | Kind::InferredRw);
            if self.has(edge.kind) && (!self.is_split || is_rw == is_snapshot) {
                let to = if is_rw || edge.kind == Kind::FromHub {
                    self.commit(edge.to())
                } else {
                    self.snapshot(edge.to())
                };
                return Some((to, edge.kind));
            }
        }
        if self.is_split && is_snapshot && *cursor as usize == edges.len() {
            *cursor += 1;
            return Some((node | 1, Kind::Within));
        }
        None
    }

    /// The edges from a node, with their targets.
    #[inline]
    pub(super) fn successors(self, node: u32) -> impl Iterator<Item = (u32, Kind)> {
        let mut cursor = 0;
        std::iter::from_fn(move || self.next(node, &mut cursor))
    }
}

/// The chain of real time. Acknowledgements between which no transaction starts share a node.
pub(super) struct Chain {
    links: u32,
    /// For each transaction, the last node before its start, and the node of its acknowledgement; [`NONE`] if there is none.
    ends: Vec<[u32; 2]>,
}

impl Chain {
    pub(super) fn of(history: &History) -> Chain {
        let start = |number: &u32| history.transaction(*number).start;
        let end = |number: &u32| history.transaction(*number).end;
        let mut by_start: Vec<u32> = history.numbers().collect();
        by_start.sort_by_key(start);
        let mut by_end = by_start.clone();
        by_end.retain(|one| history.transaction(*one).is_acknowledged());
        by_end.sort_by_key(end);
        let mut acknowledged = by_end.into_iter().peekable();
        let (mut links, mut ends) = (0, vec![[NONE; 2]; history.len()]);
        for starting in by_start {
            let link = links;
            while let Some(ended) = acknowledged.next_if(|ended| end(ended) < start(&starting)) {
                (ends[ended as usize][1], links) = (link, link + 1);
            }
            ends[starting as usize][0] = links.checked_sub(1).unwrap_or(NONE);
        }
        Chain { links, ends }
    }
}

/// Finds the edges of a history.
struct Edges<'a> {
    versions: &'a Versions<'a>,
    edges: &'a mut Filler<Edge>,
}

impl Edges<'_> {
    #[inline]
    fn add(&mut self, from: u32, to: u32, kind: Kind) {
        if from != to && from != NONE && to != NONE {
            self.edges.push(from, Edge::new(to, kind));
        }
    }

    #[inline]
    fn writer(&self, key: u32, version: u32) -> u32 {
        self.versions.writer(key, version).unwrap_or(NONE)
    }

    fn hub(&self, key: u32) -> u32 {
        self.versions.history.len() as u32 + key
    }

    fn of_writes(&mut self) {
        let versions = self.versions;
        for key in versions.history.key_numbers() {
            let last = versions.ordered(key);
            for version in 1..last {
                self.add(self.writer(key, version), self.writer(key, version + 1), Kind::Ww);
            }
            for writer in versions.unordered(key) {
                self.add(self.writer(key, last), *writer, Kind::Ww);
                self.add(self.hub(key), *writer, Kind::FromHub);
            }
        }
    }

    fn of_reads(&mut self, updaters: &[u32]) {
        let (versions, history) = (self.versions, self.versions.history);
        // For each key, the first of its unordered writers that has read the last ordered version.
        let mut first_updaters = vec![NONE; history.keys.len()];
        for reader in history.numbers() {
            for step in history.steps_of(reader) {
                let Some(version) = versions.read_by(step) else {
                    continue;
                };
                let (key, writer) = (step.key, self.writer(step.key, version));
                self.add(writer, reader, Kind::Wr);
                let last = versions.ordered(key);
                if version < last {
                    self.add(reader, self.writer(key, version + 1), Kind::Rw);
                } else if version == last {
                    self.before_unordered(reader, key, &mut first_updaters[key as usize]);
                } else if writer != reader {
                    // The write of a register follows the version that its transaction has read.
                    self.add(reader, updaters[versions.id(key, version) as usize], Kind::Rw);
                }
            }
        }
    }

    /// Adds the edges from a reader of the last ordered version to the writers after it.
    fn before_unordered(&mut self, reader: u32, key: u32, first_updater: &mut u32) {
        let writers = self.versions.unordered(key);
        if writers.is_empty() {
            return;
        }
        // Through the hub, a reader that is among the writers would reach itself.
        if writers.binary_search(&reader).is_err() {
            self.add(reader, self.hub(key), Kind::Rw);
        } else if *first_updater == NONE {
            *first_updater = reader;
            writers.iter().for_each(|writer| self.add(reader, *writer, Kind::Update));
        } else {
            // This closes a cycle with the first one, so edges to the other writers would change no verdict.
            self.add(reader, *first_updater, Kind::Rw);
        }
    }

    /// Adds process order and real time. No edge leaves a transaction of unknown outcome, which may commit at any later time.
    fn of_order(&mut self, chain: &Chain, first_link: u32) {
        let (versions, history) = (self.versions, self.versions.history);
        let node = |link: u32| link.saturating_add(first_link);
        for number in history.numbers().filter(|one| versions.is_committed(*one)) {
            let [before, after] = chain.ends[number as usize];
            self.add(history.transaction(number).previous, number, Kind::Process);
            self.add(node(before), number, Kind::Realtime);
            self.add(number, node(after), Kind::Realtime);
        }
        for link in 1..chain.links {
            self.add(node(link - 1), node(link), Kind::Realtime);
        }
    }
}
