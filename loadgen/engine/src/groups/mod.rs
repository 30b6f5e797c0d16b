//! What groups of clients do: when an operation starts, on which key and at which node, and what follows a failed attempt.
//!
//! There is no I/O and no clock in here, and all randomness comes from the seed. The load on real processes and the simulator drive the
//! same code: they call [`Groups::start`] whenever [`Groups::next_due`] has passed, send the call to [`Started::node`], and report each
//! attempt to [`Groups::answered`] or [`Groups::failed`].
//!
//! - Each group has a pool of clients, and a group at each node has one for each node. No pool waits for another.
//! - The rate of a pool is an upper limit. While all its clients are busy, nothing starts and nothing queues up.
//! - While its writes time out, a pool sends fewer at a time, and while a node answers no read, all pools write less often. So a store
//!   that is only overloaded recovers.
//! - A pool that is pinned to a node follows no redirect. It backs off while the node refuses it.
//! - A node that does not answer keeps getting new reads, so that recent ones wait there when it resumes.
//! - The caller may change the [`Shape`] of the load at any time.

mod pool;
mod shape;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::time::Duration;

use record::{Nanos, Operation, OutcomeKind};
use stores::call::Call;
use stores::outcome::{Answer, Disposition};
use stores::target::Target;

use self::pool::Pool;
pub use self::shape::{Shape, ShapeControl, ShapeCounts};
use crate::KnownKeys;
use crate::clock::nanos;
use crate::workload::{Mix, Workload, mix_bits};

/// Most reads of write-once keys choose among this many most recently acknowledged keys.
const RECENT_KEYS_MAX: usize = 4;
/// One read in this many chooses among [`EARLIER_KEYS_MAX`] keys instead. A node may lose writes and get them back with a snapshot before
/// the final reads.
const READS_PER_EARLIER_KEY: u64 = 4;
const EARLIER_KEYS_MAX: usize = 8192;
/// Shortest time to the deadline for another attempt. With less, the attempt would probably turn a definite failure into an unknown
/// outcome.
const ATTEMPT_TIME_MIN: Nanos = 10_000_000;

/// With shards, a pool leaves its node or backs off only after this many refusals in a row, for each node of the cluster. Until then, the
/// keys may just belong to other shards.
const REFUSALS_PER_NODE: usize = 4;

/// Where the clients of a group send their operations. Nodes are numbered from zero.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum At {
    /// Each node has a pool that is pinned to it.
    EachNode,
    /// One pool is pinned to this node.
    Node(usize),
    /// One pool stays with a node until that node fails or names another as the leader.
    Leader,
    /// One pool asks the nodes in turn, and follows redirects.
    Any,
}

/// The keys of a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keys {
    /// The first `n` keys of the workload.
    Shared(u64),
    /// Each write has a new key, beyond the workload's key space. Most reads ask for the most recently acknowledged keys.
    Fresh,
}

/// Clients with the same behaviour.
#[derive(Debug, Clone, PartialEq)]
pub struct Group {
    /// Where the clients send their operations.
    pub at: At,
    /// The weights of gets, puts, compare-and-swaps and deletes.
    pub mix: Mix,
    /// The keys that the clients use.
    pub keys: Keys,
    /// The number of clients in each pool.
    pub clients: usize,
    /// The most operations per second of each pool, on average.
    pub rate: f64,
    /// Time limit of an operation, with all its attempts.
    pub timeout: Duration,
    /// The most attempts after the first, redirects included. By default, a pinned client makes none, and others as many as time allows.
    pub retries: Option<u32>,
}

/// An operation in flight. It occupies a client until [`Groups::answered`] gets it, or [`Groups::failed`] ends it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Started {
    /// The node of the current attempt.
    pub node: usize,
    /// When the client gives up: the attempt has failed then, with [`OutcomeKind::TimeoutClient`].
    pub deadline: Nanos,
    /// The kind of operation.
    pub operation: Operation,
    /// The operation's number among the operations of all groups, which makes its value unique.
    pub number: u64,
    /// The number of the key.
    pub key: u64,
    pool: usize,
    retries: u32,
    is_last_attempt: bool,
    /// Whether this is an extra read, which occupies no client of the pool.
    is_extra: bool,
    has_large_value: bool,
}

impl Started {
    /// Forbids further attempts.
    pub fn forbid_retries(&mut self) {
        self.is_last_attempt = true;
    }
}

/// What follows a failed attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Next {
    /// Another attempt, at [`Started::node`], after this pause. The pause ends well before the deadline.
    Retry(Nanos),
    /// The operation has ended without an answer.
    End,
    /// The operation has ended, because the only node that it could ask is not the leader. That is expected: the history has it as failed,
    /// and the statistics of the load leave it out.
    Refused,
}

/// The state of all groups of a run.
#[derive(Debug)]
pub struct Groups {
    groups: Vec<Group>,
    pools: Vec<Pool>,
    /// The nodes that clients use.
    nodes: Vec<usize>,
    /// The number of nodes at the start. Further ones have joined, and were named as the leader.
    given: usize,
    /// The last leader that the caller knew.
    leader: Option<usize>,
    known: KnownKeys,
    /// The next write-once key.
    next_key: u64,
    /// The write-once keys that were acknowledged last, the newest first.
    recent: VecDeque<u64>,
    next_number: u64,
    /// When a write was acknowledged last, by any node.
    acknowledged: Nanos,
    /// The longest timeout of a read.
    read_timeout: Nanos,
    /// Whether a node that refuses one key may serve another.
    has_shards: bool,
    control: ShapeControl,
    seed: u64,
}

impl Groups {
    /// Groups that begin at `now`, in a cluster of size `nodes`. The `workload` has their shared keys, and all their operations in its mix.
    pub fn new(groups: &[Group], workload: &Workload, nodes: usize, seed: u64, now: Nanos) -> Groups {
        let readers = groups.iter().filter(|group| group.mix.has(Operation::Get));
        let mut all = Groups {
            groups: groups.to_vec(),
            pools: Vec::new(),
            nodes: Vec::new(),
            given: nodes,
            leader: None,
            known: KnownKeys::new(workload),
            next_key: workload.key_count(),
            recent: VecDeque::new(),
            next_number: 0,
            acknowledged: now,
            has_shards: false,
            control: ShapeControl::default(),
            read_timeout: readers.map(|group| nanos(group.timeout)).max().unwrap_or(0),
            seed,
        };
        for (number, group) in groups.iter().enumerate() {
            match group.at {
                At::EachNode => {}
                At::Node(node) => all.add_pool(number, node, now),
                At::Leader | At::Any => all.add_pool(number, 0, now),
            }
        }
        (0..nodes).for_each(|node| all.add_node(node, now));
        all
    }

    /// Adapts the operations to `target`: see [`KnownKeys::for_target`].
    pub(crate) fn for_target(self, target: &dyn Target) -> Groups {
        Groups { known: self.known.for_target(target), has_shards: target.has_shards(), ..self }
    }

    /// The groups whose shape is changed through `control`.
    pub fn shaped_by(self, control: ShapeControl) -> Groups {
        Groups { control, ..self }
    }

    fn add_pool(&mut self, group: usize, node: usize, now: Nanos) {
        let seed = mix_bits(self.seed ^ mix_bits((group as u64) << 32 | node as u64));
        self.pools.push(Pool::new(group, self.groups[group].clone(), node, seed, now));
    }

    /// A node has joined. Each group at every node gets a pool for it. Nothing changes if clients use it already.
    pub fn add_node(&mut self, node: usize, now: Nanos) {
        if self.nodes.contains(&node) {
            return;
        }
        self.nodes.push(node);
        for group in 0..self.groups.len() {
            let mut pools = self.pools.iter();
            if self.groups[group].at == At::EachNode
                && !pools.any(|pool| (pool.number, pool.node) == (group, node))
            {
                self.add_pool(group, node, now);
            }
        }
        self.set_retired(node, false);
    }

    /// A node is gone for good. No further operation starts there. The last node stays.
    pub fn remove_node(&mut self, node: usize) {
        if self.nodes != [node] {
            self.nodes.retain(|other| *other != node);
            self.set_retired(node, true);
        }
    }

    fn set_retired(&mut self, node: usize, is_retired: bool) {
        let pinned = self.pools.iter_mut().filter(|pool| pool.is_pinned());
        for pool in pinned.filter(|pool| pool.node == node) {
            pool.is_retired = is_retired;
        }
    }

    /// Points the groups with [`At::Leader`] at this node, which is needed in a store whose followers forward operations. Only a change of
    /// leader moves the groups: they may have left a leader that they cannot reach.
    pub fn follow_leader(&mut self, node: usize) {
        if self.leader.replace(node) == Some(node) {
            return;
        }
        for pool in self.pools.iter_mut().filter(|pool| pool.group.at == At::Leader) {
            pool.node = node;
        }
    }

    /// The keys up to this number may have been written, and are to be read after the load.
    pub fn key_count(&self) -> u64 {
        self.next_key
    }

    /// When [`Groups::start`] is to be called next. The time may have passed, and any other call may change it.
    pub fn next_due(&self) -> Option<Nanos> {
        self.pools.iter().fold(None, |first, pool| match first {
            Some(time) if time <= pool.earliest() => first,
            _ => first.into_iter().chain(pool.due(self.acknowledged)).min(),
        })
    }

    /// Starts an operation that is due. If it returns none, nothing is due any more at `now`.
    pub fn start(&mut self, workload: &Workload, now: Nanos) -> Option<(Started, Call)> {
        (0..self.pools.len()).find_map(|pool| {
            let may_be_due = self.pools[pool].earliest() <= now;
            may_be_due.then(|| self.start_in(pool, workload, now))?
        })
    }

    fn start_in(&mut self, index: usize, workload: &Workload, now: Nanos) -> Option<(Started, Call)> {
        self.pools[index].due(self.acknowledged).filter(|due| *due <= now)?;
        let halvings = self.pools.iter().map(|pool| pool.rate_halvings(now, self.read_timeout));
        let halvings = halvings.max().unwrap_or(0);
        let pool = &mut self.pools[index];
        let operation = pool.arrive(now, self.acknowledged, halvings, &self.control.shape())?;
        let key = match pool.group.keys {
            Keys::Shared(count) => pool.below(count),
            Keys::Fresh if operation.is_write() => {
                self.next_key += 1;
                self.next_key - 1
            }
            Keys::Fresh if self.recent.is_empty() => {
                pool.skip(now);
                return None;
            }
            Keys::Fresh => {
                let among = match pool.below(READS_PER_EARLIER_KEY) {
                    0 => self.recent.len(),
                    _ => self.recent.len().min(RECENT_KEYS_MAX),
                };
                self.recent[pool.below(among as u64) as usize]
            }
        };
        let operation = self.known.possible(operation, key);
        if pool.group.at == At::Any || !self.nodes.contains(&pool.node) && !pool.is_pinned() {
            pool.node = following(&self.nodes, pool.node);
        }
        let large_size = self.control.start(operation);
        let started = Started {
            node: pool.node,
            deadline: now + nanos(pool.group.timeout),
            operation,
            number: self.next_number,
            key,
            pool: index,
            retries: 0,
            is_last_attempt: false,
            is_extra: pool.occupy(operation, now),
            has_large_value: large_size.is_some(),
        };
        self.next_number += 1;
        let mut call = self.known.call(workload, operation, started.number, key);
        if let (Call::Put { key, value } | Call::Cas { key, value, .. }, Some(size)) = (&mut call, large_size)
        {
            *value = workload.value_of_size(started.number, key, size);
        }
        Some((started, call))
    }

    /// Ends an operation with its answer.
    pub fn answered(&mut self, started: Started, call: Call, answer: Answer, now: Nanos) {
        let pool = &mut self.pools[started.pool];
        pool.release(&started);
        pool.served(started.operation);
        let keys = pool.group.keys;
        if answer.is_acknowledged_write() {
            self.acknowledged = now;
            // The node may have become the leader.
            let pools = self.pools.iter_mut();
            pools.filter(|pool| pool.node == started.node).for_each(Pool::wake);
        }
        match keys {
            Keys::Shared(_) => self.known.update(started.key, call, answer),
            Keys::Fresh if answer.is_acknowledged_write() => {
                self.recent.truncate(EARLIER_KEYS_MAX - 1);
                self.recent.push_front(started.key);
            }
            Keys::Fresh => {}
        }
    }

    /// An attempt has failed or timed out. `leader` is the node that its error names as the leader.
    pub fn failed(
        &mut self,
        started: &mut Started,
        error: Disposition,
        leader: Option<usize>,
        now: Nanos,
    ) -> Next {
        // Clients use a node that has joined from when they are sent there until it is gone.
        if let Some(joined) = leader.filter(|leader| *leader >= self.given) {
            self.add_node(joined, now);
        }
        // A node that has joined has no proxy, so a failure to connect means that its process is gone.
        if error == Disposition::NotSent && started.node >= self.given {
            self.remove_node(started.node);
        }
        let pool = &mut self.pools[started.pool];
        let from = started.node;
        let leader = leader.filter(|leader| *leader != from && !pool.is_pinned());
        let stays = pool.is_pinned() || matches!(error, Disposition::Again | Disposition::Rejected);
        let next = match leader {
            Some(leader) => leader,
            None if stays => from,
            // Another operation has moved the pool already.
            None if pool.group.at == At::Leader && pool.node != from && !self.has_shards => pool.node,
            None => following(&self.nodes, from),
        };
        let is_refusal = matches!(error, Disposition::Redirect | Disposition::Elsewhere);
        let is_of_key =
            self.has_shards && is_refusal && pool.count_refusal() < REFUSALS_PER_NODE * self.given;
        if pool.group.at == At::Leader && next != from && !is_of_key {
            pool.node = next;
        }
        let retries_max = pool.group.retries.or(pool.is_pinned().then_some(0));
        let may_retry = !started.is_last_attempt && retries_max.is_none_or(|most| started.retries < most);
        // Two nodes may name each other, so only every other redirect is followed at once.
        let pause = match leader {
            Some(_) if started.retries.is_multiple_of(2) => 0,
            _ => pool.retry_pause(started.retries),
        };
        let is_repeatable = !matches!(error, Disposition::Rejected | Disposition::Ambiguous(_));
        if is_repeatable && may_retry && now + pause + ATTEMPT_TIME_MIN < started.deadline {
            started.node = next;
            started.retries += 1;
            return Next::Retry(pause);
        }
        pool.release(started);
        if started.has_large_value && is_repeatable {
            self.control.refused();
        }
        // A pool that asks the nodes in turn meets followers all the time, and a store file's redirect ends the operation.
        let is_passing = pool.group.at == At::Any && started.is_last_attempt && leader.is_some();
        if error == Disposition::Ambiguous(OutcomeKind::TimeoutClient) {
            // The client has waited long enough, and needs no pause.
            pool.timed_out(started, now);
        } else if !is_of_key && !is_passing {
            pool.back_off(started.operation, is_refusal, now);
        }
        if is_refusal && (pool.is_pinned() || started.retries == 0) { Next::Refused } else { Next::End }
    }
}

/// The node after this one, wrapping around.
fn following(nodes: &[usize], node: usize) -> usize {
    let later = nodes.iter().filter(|other| **other > node).min();
    later.or(nodes.iter().min()).copied().unwrap_or(node)
}
