//! What a cluster does that a fault can wait for. All of it is visible from outside: to clients, to the monitor, or on links.

mod answers;
mod demand;
mod leadership;
mod occurrence;
mod shards;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use record::{Event, Function, Nanos, NodeSample, Role};
use tokio::sync::Notify;

use self::leadership::Leadership;

pub(crate) use self::answers::Answers;
pub use self::occurrence::Occurrence;

/// An occurrence at a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClusterEvent {
    /// What has happened.
    pub kind: Occurrence,
    /// The index of the node, from 0. Only an election and a restart are always at one of the initial nodes.
    pub node: usize,
    /// When the event was seen.
    pub at: Nanos,
}

/// A filter for the events to wait for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Awaited {
    /// What is to happen.
    pub kind: Occurrence,
    /// Earlier events do not count.
    pub since: Nanos,
    /// The nodes whose events count; empty for any node.
    pub nodes: Vec<usize>,
}

/// All events of a run so far. Clones share them.
#[derive(Clone)]
pub struct ClusterEvents {
    state: Arc<Mutex<State>>,
    added: Arc<Notify>,
}

struct State {
    /// The names of the initial nodes.
    names: Vec<String>,
    nodes: Vec<NodeState>,
    leadership: Leadership,
    answers: Answers,
    /// Set if the store has shards.
    shards: Option<shards::Shards>,
    /// The events of each kind and node, in order of time.
    times: BTreeMap<(Occurrence, usize), Vec<Period>>,
    /// The latest start of a write that was acknowledged.
    newest_write: Option<Nanos>,
    /// The index before the first entry in the log of the leader, if the store reports it.
    leader_log_start: u64,
    /// The latest time that was seen.
    now: Nanos,
}

/// When an event began, and when it was seen. These differ only for a write.
type Period = (Nanos, Nanos);

#[derive(Clone, Default)]
struct NodeState {
    is_down: bool,
    /// When the node's current process has last shown that it serves.
    served: Option<Nanos>,
    /// The last log index in the node's latest sample.
    last_index: Option<u64>,
    /// Whether the leader had discarded the entries after `last_index`.
    needs_snapshot: bool,
}

impl State {
    /// Whether a node that was behind the log of the leader has a log now that begins after its old one.
    fn shows_installed_snapshot(&mut self, node: usize, sample: &NodeSample) -> bool {
        let seen = &mut self.nodes[node];
        let mut is_installed = false;
        if let Some(log) = &sample.log {
            is_installed = seen.needs_snapshot && seen.last_index < Some(log.start.0);
            seen.last_index = Some(log.last);
            if sample.role == Role::Leader {
                self.leader_log_start = log.start.0;
            }
        }
        seen.needs_snapshot = seen.last_index.is_some_and(|last| last < self.leader_log_start);
        is_installed
    }
}

impl ClusterEvents {
    /// For the nodes `n1`, `n2` and so on, of which only the leader acknowledges writes.
    pub fn of(nodes: usize) -> ClusterEvents {
        ClusterEvents::new((1..=nodes).map(|node| format!("n{node}")).collect(), false)
    }

    /// For nodes with these names. With `writes_anywhere`, clients send their writes to all of them.
    pub fn new(names: Vec<String>, writes_anywhere: bool) -> ClusterEvents {
        let state = State {
            nodes: vec![NodeState::default(); names.len()],
            answers: Answers::new(names.len()),
            leadership: Leadership::new(names.len(), writes_anywhere),
            names,
            shards: None,
            times: BTreeMap::new(),
            newest_write: None,
            leader_log_start: 0,
            now: 0,
        };
        ClusterEvents { state: Arc::new(Mutex::new(state)), added: Arc::default() }
    }

    /// Declares that the keys are divided among the nodes.
    pub fn expect_shards(&self) {
        self.lock().shards = Some(shards::Shards::default());
    }

    pub fn has_shards(&self) -> bool {
        self.lock().shards.is_some()
    }

    /// Records that each shard has acknowledged a write that began at `began` or later.
    pub fn all_shards_written(&self, began: Nanos) {
        if let Some(shards) = &mut self.lock().shards {
            shards.written = Some(began);
        }
    }

    /// Whether a shard has yet to acknowledge a write that began at or after `since`.
    pub fn shard_owes(&self, since: Nanos) -> bool {
        self.lock().shards.as_ref().is_some_and(|shards| shards.written < Some(since))
    }

    /// With shards: the one among `leaders` that serves the busiest keys.
    pub fn leader_under_load(&self, leaders: &[usize]) -> Option<usize> {
        self.lock().shards.as_ref()?.leader_under_load(leaders)
    }

    /// Records an event.
    pub fn note(&self, kind: Occurrence, node: usize, at: Nanos) {
        self.add(&mut self.lock(), kind, node, (at, at));
    }

    /// Takes the next event of the history.
    pub fn follow(&self, event: &Event) {
        let state = &mut *self.lock();
        state.now = state.now.max(event.time);
        let known = state.names.iter().position(|name| Some(name) == event.node.as_ref());
        let Some(began) = state.answers.demand.follow(event, known) else {
            return;
        };
        if let Some(node) = known.map(|node| &mut state.nodes[node]).filter(|node| !node.is_down) {
            node.served = node.served.max(Some(began));
        }
        // A node need not serve again once its shards have moved to others.
        let obliged = known.filter(|_| state.shards.is_none());
        state.answers.answered(obliged, event.f != Function::Read, began);
        if event.f == Function::Read {
            return;
        }
        if let Some((shards, node)) = state.shards.as_mut().zip(known) {
            shards.acknowledged(&event.key, node);
        }
        let period = (began, event.time);
        state.newest_write = state.newest_write.max(Some(began));
        let node = known.unwrap_or(state.names.len());
        self.add(state, Occurrence::Acknowledgement, node, period);
        if known.is_some() && state.leadership.acknowledged(node, event.term, began, event.time) {
            self.add(state, Occurrence::Election, node, (event.time, event.time));
        }
    }

    /// Takes the next sample of a node.
    pub fn sampled(&self, sample: &NodeSample) {
        let (state, at) = (&mut *self.lock(), sample.time);
        state.now = state.now.max(at);
        let node = state.names.iter().position(|name| *name == sample.node);
        let Some(node) = node else { return };
        state.answers.sampled(node, sample);
        if state.shows_installed_snapshot(node, sample) {
            self.add(state, Occurrence::Snapshot, node, (at, at));
        }
        // A response may arrive after the end of its process.
        if !sample.is_answer() || state.nodes[node].is_down {
            return;
        }
        if sample.role != Role::Leader {
            state.leadership.reports_following(node, at);
        } else if state.leadership.reports_leading(node, sample.term, at) {
            self.add(state, Occurrence::Election, node, (at, at));
        }
        if matches!(sample.role, Role::Leader | Role::Follower) {
            state.nodes[node].served = Some(at);
        }
    }

    /// The process of a node has ended.
    pub fn ended(&self, node: usize) {
        let state = &mut *self.lock();
        if let Some(ended) = state.nodes.get_mut(node) {
            (ended.is_down, ended.served) = (true, None);
            state.leadership.end_claim(node, state.now);
        }
    }

    /// A node has a process that responds.
    pub fn started(&self, node: usize, at: Nanos) {
        let state = &mut *self.lock();
        if state.nodes.get_mut(node).is_some_and(|node| std::mem::take(&mut node.is_down)) {
            self.add(state, Occurrence::Restart, node, (at, at));
        }
    }

    /// The first event that matches `awaited`. In a leaderless store, the first successful write that began at or after `awaited.since`
    /// stands in for an election.
    pub fn first(&self, awaited: &Awaited) -> Option<ClusterEvent> {
        let state = self.lock();
        let (kind, began_min) = match awaited.kind {
            Occurrence::Election if state.leadership.is_leaderless() && state.newest_write.is_some() => {
                (Occurrence::Acknowledgement, awaited.since)
            }
            kind => (kind, 0),
        };
        let last_node = match awaited.kind {
            Occurrence::Election => state.names.len().saturating_sub(1),
            _ => usize::MAX,
        };
        let lists = state.times.range((kind, 0)..=(kind, last_node));
        let lists = lists.filter(|((_, node), _)| awaited.nodes.is_empty() || awaited.nodes.contains(node));
        let firsts = lists.filter_map(|((_, node), times)| {
            let later = &times[times.partition_point(|(_, at)| *at < awaited.since)..];
            let (_, at) = later.iter().find(|(began, _)| *began >= began_min)?;
            Some((*at, *node))
        });
        let ((at, node), kind) = (firsts.min()?, awaited.kind);
        Some(ClusterEvent { kind, node, at })
    }

    /// Whether one of these events has happened.
    pub fn has_any(&self, awaited: &[Awaited]) -> bool {
        awaited.iter().any(|awaited| self.first(awaited).is_some())
    }

    /// Waits, possibly forever, until one of the `awaited` events has happened.
    pub async fn wait_for_any(&self, awaited: &[Awaited]) {
        if awaited.is_empty() {
            return std::future::pending().await;
        }
        loop {
            // Subscribe before checking, so that no notification is missed.
            let added = self.added.notified();
            if self.has_any(awaited) {
                return;
            }
            added.await;
        }
    }

    /// The node that was last seen to become the leader, unless it has stepped down or ended since. With shards, there is none.
    pub fn leader(&self) -> Option<usize> {
        let state = self.lock();
        state.leadership.leader().filter(|_| state.shards.is_none())
    }

    /// Whether the nodes report which of them leads.
    pub fn has_roles(&self) -> bool {
        self.lock().leadership.has_roles()
    }

    /// Whether a node has served a client at or after `since`, or has reported that it leads or follows.
    pub fn has_served(&self, node: usize, since: Nanos) -> bool {
        self.lock().nodes.get(node).is_some_and(|node| node.served >= Some(since))
    }

    /// Whether a write that began at or after `since` was acknowledged, by each shard.
    pub fn has_written(&self, since: Nanos) -> bool {
        !self.shard_owes(since) && self.lock().newest_write >= Some(since)
    }

    /// Whether no such write was acknowledged, although clients still ask for one. The probes of shards always do.
    pub fn owes_write(&self, since: Nanos) -> bool {
        self.shard_owes(since)
            || (!self.has_written(since) && self.lock().answers.demand.is_asked(true, None, since))
    }

    /// Whether only clients can show that a node serves, and none asks it any more.
    pub fn is_unasked(&self, node: usize, since: Nanos) -> bool {
        let state = self.lock();
        let is_asked = |is_write| state.answers.demand.is_asked(is_write, Some(node), since);
        !(state.leadership.has_roles() || is_asked(false) || is_asked(true))
    }

    /// Calls `look`, under the lock, with the record of the services that the nodes have provided.
    pub fn answers<T>(&self, look: impl FnOnce(&mut Answers) -> T) -> T {
        look(&mut self.lock().answers)
    }

    fn add(&self, state: &mut State, kind: Occurrence, node: usize, (began, at): Period) {
        let times = state.times.entry((kind, node)).or_default();
        // Threads may report in another order than they have read the clock.
        let at = times.last().map_or(at, |(_, last)| at.max(*last));
        times.push((began, at));
        self.added.notify_waiters();
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread panics while it holds the lock")
    }
}

#[cfg(test)]
mod tests {
    use record::Value;

    use super::*;

    fn write(events: &ClusterEvents, node: &str, (began, at): Period) {
        for (kind, time) in [(record::EventKind::Invoke, began), (record::EventKind::Ok, at)] {
            events.follow(&Event {
                node: Some(node.to_owned()),
                ..Event::bare(0, kind, Function::Write, "k".to_owned(), Value::Absent, time)
            });
        }
    }

    fn first(
        events: &ClusterEvents,
        kind: Occurrence,
        since: Nanos,
        nodes: &[usize],
    ) -> Option<(usize, Nanos)> {
        let nodes = nodes.to_vec();
        let event = events.first(&Awaited { kind, since, nodes })?;
        Some((event.node, event.at))
    }

    #[test]
    fn the_first_event_since_a_time_is_found_later_too() {
        let events = ClusterEvents::of(3);
        write(&events, "n1", (1, 2));
        events.ended(0);
        write(&events, "n2", (5, 6));
        events.started(0, 7);
        events.started(1, 8);
        assert_eq!(first(&events, Occurrence::Acknowledgement, 2, &[]), Some((0, 2)));
        assert_eq!(first(&events, Occurrence::Acknowledgement, 0, &[1, 2]), Some((1, 6)));
        assert_eq!(first(&events, Occurrence::Election, 0, &[]), Some((1, 6)));
        assert_eq!(first(&events, Occurrence::Restart, 0, &[]), Some((0, 7)));
        assert_eq!(first(&events, Occurrence::Restart, 8, &[]), None, "n2 was never down");
        assert!(events.has_served(1, 5) && !events.has_served(0, 0) && !events.has_written(6));
    }

    #[test]
    fn without_a_leader_the_next_write_stands_for_an_election() {
        let events = ClusterEvents::new(vec!["a".to_owned(), "b".to_owned()], true);
        write(&events, "a", (1, 6));
        write(&events, "b", (7, 8));
        assert_eq!(first(&events, Occurrence::Election, 5, &[]), Some((1, 8)));
    }

    #[tokio::test]
    async fn an_event_of_another_thread_ends_the_wait() {
        let events = ClusterEvents::of(1);
        let awaited = [Awaited { kind: Occurrence::Acknowledgement, since: 3, nodes: Vec::new() }];
        let writer = events.clone();
        let writes =
            async { std::thread::spawn(move || [(1, 2), (3, 4)].map(|period| write(&writer, "n1", period))) };
        let _ = tokio::join!(events.wait_for_any(&awaited), writes);
        assert!(events.has_written(3));
    }
}
