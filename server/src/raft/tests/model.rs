//! Model checking: the safety properties of the Raft paper (Figure 3) hold in every state that three nodes can reach with a few
//! faults.
//!
//! The nodes are real cores. Where [`super::random`] picks at random, the checker tries every choice: which node acts next, how
//! long a disk takes, when power is lost. A lost message is one that is never delivered. Safety must not depend on timers, so
//! there are none: any node that may campaign does so at any time, without a pre-vote. A [`Budget`] keeps the number of states
//! finite.
//!
//! `WHITEWATER_MODEL=2,1,1 cargo test --release -p server small_cluster -- --ignored --nocapture` allows two elections, one command and one
//! crash, which takes minutes.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash, Hasher};

use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

use super::cluster::{Cluster, id};
use crate::raft::core::SplitMix;
use crate::raft::{Entry, Message, NodeId, Position, RoleKind, Term};

const NODES: u64 = 3;

/// How many more events of each kind are allowed.
#[derive(Debug, Clone, Copy, Hash)]
struct Budget {
    elections: u8,
    proposals: u8,
    crashes: u8,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Event {
    /// This node starts an election.
    Campaign(u64),
    /// This node, a leader, receives a command.
    Propose(u64),
    /// This node's disk completes all pending requests.
    Sync(u64),
    /// This node loses power, with all pending disk requests, and restarts.
    Crash(u64),
    /// The message at this position on the wire is delivered.
    Deliver(usize),
}

/// The cluster, and what was observed on the way to this state.
#[derive(Clone)]
struct State {
    cluster: Cluster,
    left: Budget,
    leader_of: BTreeMap<Term, NodeId>,
    /// All applied entries, each with an upper bound of the term in which it was committed.
    committed: Vec<(Entry, Term)>,
    two_leaders: bool,
    states_diverged: bool,
    /// A node has reported a violation of the protocol.
    violation_seen: bool,
    /// An entry was truncated on some disk.
    overwritten: bool,
}

struct SmallCluster {
    budget: Budget,
    /// Called before every step, on the thread that takes it.
    prepare: fn(),
}

impl Budget {
    fn new(elections: u8, proposals: u8, crashes: u8) -> Budget {
        Budget { elections, proposals, crashes }
    }
}

impl SmallCluster {
    /// Whether there was no election yet.
    fn is_fresh(&self, left: Budget) -> bool {
        left.elections == self.budget.elections
    }
}

impl Model for SmallCluster {
    type State = State;
    type Action = Event;

    fn init_states(&self) -> Vec<State> {
        let mut first = State {
            cluster: Cluster::new(NODES, 0),
            left: self.budget,
            leader_of: BTreeMap::new(),
            committed: Vec::new(),
            two_leaders: false,
            states_diverged: false,
            violation_seen: false,
            overwritten: false,
        };
        first.normalize();
        vec![first]
    }

    fn actions(&self, state: &State, events: &mut Vec<Event>) {
        let left = state.left;
        for number in 1..=NODES {
            let node = &state.cluster.nodes[&id(number)];
            let leads = node.core.role() == RoleKind::Leader;
            // At first all nodes are the same, so node 1 can go first.
            let may_stand = !leads && node.core.may_campaign() && (number == 1 || !self.is_fresh(left));
            let may = [
                (left.elections > 0 && may_stand, Event::Campaign(number)),
                (left.proposals > 0 && leads, Event::Propose(number)),
                (!node.unsynced.is_empty(), Event::Sync(number)),
                (left.crashes > 0 && !node.unsynced.is_empty(), Event::Crash(number)),
            ];
            events.extend(may.into_iter().filter(|(may, _)| *may).map(|(_, event)| event));
        }
        let wire = &state.cluster.wire;
        let is_next = |at: &usize| !wire[..*at].iter().any(|earlier| earlier.same_stream(&wire[*at]));
        events.extend((0..wire.len()).filter(is_next).map(Event::Deliver));
    }

    fn next_state(&self, state: &State, event: Event) -> Option<State> {
        (self.prepare)();
        let mut next = state.clone();
        match event {
            Event::Campaign(number) => {
                next.left.elections -= 1;
                next.cluster.node(number).core.campaign(true);
                next.cluster.poll(id(number));
            }
            Event::Propose(number) => {
                next.left.proposals -= 1;
                next.cluster.propose(number, "x");
            }
            Event::Sync(number) => {
                let requests = &next.cluster.node(number).unsynced;
                next.overwritten |= requests.iter().any(|io| io.truncate_from.is_some());
                (0..requests.len()).for_each(|_| next.cluster.sync_one(id(number)));
            }
            Event::Crash(number) => {
                next.left.crashes -= 1;
                next.cluster.crash(id(number));
            }
            Event::Deliver(at) => {
                let envelope = next.cluster.wire.remove(at);
                next.violation_seen |= next.cluster.try_receive(envelope).is_err();
            }
        }
        next.normalize();
        next.watch();
        Some(next)
    }

    fn properties(&self) -> Vec<Property<SmallCluster>> {
        vec![
            Property::always("election safety", |_, state: &State| !state.two_leaders),
            Property::always("log matching", |_, state: &State| state.logs_match()),
            Property::always("leader completeness", |_, state: &State| state.leaders_are_complete()),
            Property::always("state machine safety", |_, state: &State| !state.states_diverged),
            Property::always("the protocol is kept", |_, state: &State| !state.violation_seen),
            Property::sometimes("a command is committed", |_, state: &State| {
                state.committed.iter().any(|(entry, _)| !entry.payload.is_empty())
            }),
            Property::sometimes("a second leader finds something committed", |_, state: &State| {
                state.leader_of.len() > 1 && !state.committed.is_empty()
            }),
            Property::sometimes("an entry is overwritten", |_, state: &State| state.overwritten),
        ]
    }
}

impl State {
    /// Removes differences that do not affect the behaviour.
    fn normalize(&mut self) {
        for node in self.cluster.nodes.values_mut() {
            // There are no timeouts here, and the uptime only matters to leases.
            (node.core.random, node.core.election_timeout_ticks) = (SplitMix(0), 0);
            node.core.uptime_ticks = 0;
        }
        let nodes = &self.cluster.nodes;
        // Responses that their receiver would ignore.
        self.cluster.wire.retain(|envelope| {
            let (asker, term) = match &envelope.message {
                Message::VoteResponse(response) => (&nodes[&envelope.to].core, response.term),
                Message::AppendResponse(response) => (&nodes[&envelope.to].core, response.term),
                _ => return true,
            };
            term > asker.term() || term == asker.term() && asker.role() != RoleKind::Follower
        });
    }

    fn watch(&mut self) {
        for (leader, term) in self.cluster.leaders() {
            self.two_leaders |= *self.leader_of.entry(term).or_insert(leader) != leader;
        }
        for node in self.cluster.nodes.values() {
            for (at, entry) in node.applied.iter().enumerate() {
                match self.committed.get(at) {
                    Some((known, _)) => self.states_diverged |= known != entry,
                    None => self.committed.push((entry.clone(), node.core.term())),
                }
            }
        }
    }

    /// If two logs have an entry with the same index and term, they are equal up to there.
    fn logs_match(&self) -> bool {
        let logs: Vec<&[Entry]> = self.cluster.nodes.values().map(|node| node.log()).collect();
        let matching = |one: &[Entry], other: &[Entry]| {
            let same = |(one, other): &(&Entry, &Entry)| one.position() == other.position();
            let agreed = one.iter().zip(other).rposition(|pair| same(&pair));
            agreed.is_none_or(|last| one[..=last] == other[..=last])
        };
        (0..logs.len()).all(|at| logs[..at].iter().all(|other| matching(logs[at], other)))
    }

    /// A leader has every entry that was committed in an earlier term.
    fn leaders_are_complete(&self) -> bool {
        let leaders = self.cluster.nodes.values();
        let mut leaders = leaders.filter(|node| node.core.role() == RoleKind::Leader);
        leaders.all(|leader| {
            let before = |committed: &&(Entry, Term)| committed.1 < leader.core.term();
            let mut owed = self.committed.iter().filter(before);
            owed.all(|(entry, _)| leader.log().contains(entry))
        })
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.cluster.nodes.hash(hasher);
        // The order of messages on the wire does not matter.
        let wire = self.cluster.wire.iter().map(hash_of).fold(0, u64::wrapping_add);
        (wire, self.left, &self.leader_of, &self.committed).hash(hasher);
        (self.two_leaders, self.states_diverged).hash(hasher);
        (self.violation_seen, self.overwritten).hash(hasher);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &State) -> bool {
        hash_of(self) == hash_of(other)
    }
}

fn hash_of(what: impl Hash) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(what)
}

impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for node in self.cluster.nodes.values() {
            let log: Vec<Position> = node.log().iter().map(Entry::position).collect();
            let core = &node.core;
            writeln!(f, "{:?} in term {}, log {log:?}, commit {}", core.role(), core.term(), core.commit())?;
        }
        Ok(())
    }
}

fn check(model: SmallCluster) -> impl Checker<SmallCluster> {
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let budget = model.budget;
    let checker = model.checker().threads(threads);
    let checked = checker.finish_when(HasDiscoveries::AnyFailures).spawn_dfs().join();
    let (states, depth) = (checked.unique_state_count(), checked.max_depth());
    println!("{budget:?}: {states} states, up to {depth} events deep");
    checked
}

fn budgets() -> Vec<Budget> {
    let Ok(given) = std::env::var("WHITEWATER_MODEL") else {
        return vec![Budget::new(2, 0, 1), Budget::new(1, 1, 1)];
    };
    let numbers: Vec<u8> = given.split(',').filter_map(|number| number.parse().ok()).collect();
    let [elections, proposals, crashes] = numbers[..] else {
        panic!(
            "WHITEWATER_MODEL must be three numbers (elections, commands, crashes), such as 2,1,1, not `{given}`"
        );
    };
    vec![Budget::new(elections, proposals, crashes)]
}

#[test]
#[ignore = "takes long: `cargo test-proofs` runs it"]
fn long_proof_no_state_of_a_small_cluster_violates_safety() {
    let mut reached = BTreeSet::new();
    for budget in budgets() {
        let checked = check(SmallCluster { budget, prepare: || {} });
        for property in checked.model().properties() {
            match property.expectation {
                Expectation::Sometimes => {
                    reached.extend(checked.discovery(property.name).map(|_| property.name));
                }
                _ => checked.assert_no_discovery(property.name),
            }
        }
    }
    println!("reached: {reached:?}");
    assert!(reached.len() == 3 || std::env::var_os("WHITEWATER_MODEL").is_some());
}

#[cfg(any(debug_assertions, feature = "mutants"))]
#[test]
fn a_leader_that_commits_alone_violates_safety() {
    let checked = check(SmallCluster {
        budget: Budget::new(2, 0, 0),
        prepare: || crate::mutants::plant_here(&[crate::mutants::Mutant::M45]),
    });
    let properties = checked.model().properties().into_iter();
    let mut promises = properties.filter(|property| property.expectation.discovery_is_failure());
    assert!(promises.any(|promise| checked.discovery(promise.name).is_some()));
}
