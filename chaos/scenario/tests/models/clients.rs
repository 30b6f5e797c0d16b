//! The clients of a model, and what it answers them.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use rand::RngExt;
use record::answers::{Answer, Cause, Refusal, Refused};
use record::transaction::{Step, TransactionEvent};
use record::{Counts, Event, EventKind, Function, MISMATCH, Nanos, Observation, ScanAnswer, Value};
use scenario::workloads::Histories;
use scenario::workloads::locks::{LockOperation, LockOutcome, Verb};
use scenario::workloads::transactions::Transaction;

use crate::case::{Bug, DEADLINE, Harm, Model, Request, Tick, pick};
use crate::cluster::{Cluster, TICK};
use crate::log::{Change, Content, Log};
use crate::truth::Contradiction;

pub(crate) const TIMEOUT: Nanos = 3 * TICK;
pub(crate) const TTL: Nanos = 10 * TICK;
const MILLISECOND: Nanos = 1_000_000;

/// One request on its way.
struct Call {
    key: String,
    shard: usize,
    node: usize,
    from: Nanos,
    until: Nanos,
    kind: EventKind,
    /// Whether the store carries it out, also if the client does not learn that.
    takes_effect: bool,
    is_at_rival: bool,
    bug: Option<Bug>,
}

pub(crate) struct Clients<'a> {
    pub cluster: Cluster<'a>,
    pub events: Vec<Event>,
    pub histories: Histories,
    pub observations: Vec<Observation>,
    pub answers: Vec<Answer>,
    pub counts: Counts,
    /// The ticks in which a request of the load got an error.
    pub errors: Vec<Tick>,
    /// By key: the last acknowledged content since the store last went back by right, with its time and its node.
    promised: HashMap<String, (Content, Nanos, usize)>,
    /// What has been written with an unknown outcome, and so may appear at any time.
    unsure: Vec<(String, Content)>,
    /// The last of these for each key, until that is written again.
    partial: HashMap<String, Content>,
    /// By lock: its holder as the clients see it.
    holders: HashMap<String, String>,
    /// The nodes whose last request of some kind has failed. They have no time left to fail another.
    overdue: BTreeSet<(usize, Request)>,
    /// Since when the watch at the first node has received nothing.
    silent_since: Option<Tick>,
    last_informed_swap: Tick,
    number: u64,
    is_final: bool,
}

impl<'a> Clients<'a> {
    pub(crate) fn new(cluster: Cluster<'a>) -> Clients<'a> {
        Clients {
            cluster,
            events: Vec::new(),
            histories: Histories::default(),
            observations: Vec::new(),
            answers: Vec::new(),
            counts: Counts::default(),
            errors: Vec::new(),
            promised: HashMap::new(),
            unsure: Vec::new(),
            partial: HashMap::new(),
            holders: HashMap::new(),
            overdue: BTreeSet::new(),
            silent_since: None,
            last_informed_swap: 0,
            number: 0,
            is_final: false,
        }
    }

    pub(crate) fn tick(&mut self, now: Tick) {
        self.cluster.advance(now);
        if self.cluster.has_gone_back {
            self.promised.clear();
        }
        let (case, hot) = (self.cluster.case, format!("k{}", self.cluster.random.random_range(0..3)));
        let key =
            if self.cluster.random.random_bool(0.3) { format!("f{}", self.number) } else { hot.clone() };
        let f = if key == hot && self.cluster.random.random_bool(0.03) {
            Function::Delete
        } else {
            Function::Write
        };
        self.access(f, key, 0);
        let (f, hot) = ([Function::Read, Function::Cas][now as usize % 2], format!("k{}", now / 2 % 3));
        self.access(f, hot, 1);
        if case.has_locks {
            self.lock(format!("l{}", now / 2 % 2));
        }
        if case.has_transactions {
            self.transact(now / 25, true, 2);
            self.transact(now / 25, now.is_multiple_of(4), 3);
        }
        if case.has_ranges() {
            self.scan();
            self.watch();
        }
    }

    /// Reads all keys that are written more than once.
    fn scan(&mut self) {
        let call = self.call("k", Request::Read, 4);
        let mut entries = BTreeMap::new();
        for (index, change) in (1..).zip(&self.log(&call).0).filter(|(_, change)| change.key.starts_with('k'))
        {
            let value = if let Content::Text(text) = &change.content { Some(text.clone()) } else { None };
            entries.insert(change.key.clone(), record::Change { key: change.key.clone(), value, index });
        }
        let scan = ScanAnswer {
            begun: call.from,
            time: call.until,
            node: self.cluster.name(call.node),
            start: "k".to_owned(),
            end: Some("l".to_owned()),
            index: self.log(&call).0.len() as u64,
            entries: entries.into_values().filter(|entry| entry.value.is_some()).collect(),
        };
        self.observations.extend((call.kind == EventKind::Ok).then_some(Observation::Scan(scan)));
    }

    /// A stream does not survive the absence of its node. Its client gives up on it after two deadlines.
    fn watch(&mut self) {
        let (now, cluster) = (self.cluster.now, &mut self.cluster);
        let is_dropped = cluster
            .case
            .bug
            .as_ref()
            .is_some_and(|(bug, ticks)| (*bug, ticks.start) == (Bug::SilentStream, now));
        if is_dropped || !cluster.is_usable(0) {
            self.silent_since.get_or_insert(now - 1);
        }
        let Some(since) = self.silent_since.take_if(|since| now == *since + 2 * DEADLINE) else { return };
        cluster.truth.has_outage |= cluster.hits.iter().all(|hit| {
            hit.fault.ticks.end + DEADLINE < since && !matches!(hit.fault.harm, Harm::Damage | Harm::Restore)
        });
        self.answers.push(Answer::Refusal(Refusal {
            time: now * TICK,
            node: cluster.name(0),
            key: String::new(),
            request: Refused::Watch { start_index: 1 },
            cause: Cause::SilentSince(since * TICK),
            message: String::new(),
        }));
    }

    /// Reads every key. Returns when that began.
    pub(crate) fn read_back(&mut self) -> Nanos {
        let end = self.cluster.now;
        (end + 1..end + 20).for_each(|now| self.cluster.advance(now));
        self.is_final = true;
        let mut keys = Vec::from_iter(self.events.iter().map(|event| event.key.clone()));
        keys.sort();
        keys.dedup();
        keys.into_iter().for_each(|key| self.access(Function::Read, key, 0));
        for generation in (0..=end / 25).filter(|_| self.cluster.case.has_transactions) {
            self.transact(generation, true, 0);
        }
        self.cluster.now * TICK
    }

    fn call(&mut self, key: &str, request: Request, slot: u64) -> Call {
        self.number += 1;
        let cluster = &mut self.cluster;
        let shard = usize::from(*key.as_bytes().last().unwrap()) % cluster.shards.len();
        let (servers, is_calm) = (cluster.servers(shard), cluster.in_force().next().is_none());
        let rival = cluster.shards[shard].rival.as_ref().map(|rival| rival.0);
        let rival = rival.filter(|node| !cluster.is_silent(*node) && !servers.contains(node));
        let (bug, random) = (cluster.bug(), &mut cluster.random);
        let node = match rival {
            _ if self.is_final => cluster.shards[shard].leader,
            Some(rival)
                if slot == 1 && random.random_bool(0.3) || servers.is_empty() || random.random_bool(0.2) =>
            {
                rival
            }
            _ if servers.is_empty() => random.random_range(0..cluster.case.nodes),
            _ => pick(random, &servers),
        };
        let is_refused = bug == Some(Bug::Outage(request))
            || bug == Some(Bug::ShardOutage)
                && shard == 0
                && request == if cluster.case.has_locks { Request::Lock } else { Request::Read }
            || request == Request::Swap && bug == Some(Bug::Outage(Request::Write));
        let is_served = (servers.contains(&node) || rival == Some(node)) && !is_refused;
        let is_overdue = self.overdue.remove(&(node, request));
        let kind = match is_served {
            true if is_calm || random.random_bool(0.93) || is_overdue => EventKind::Ok,
            false if random.random_bool(0.7) => EventKind::Fail,
            _ => EventKind::Info,
        };
        self.overdue.extend((kind != EventKind::Ok).then_some((node, request)));
        let from = cluster.now * TICK + (1 + slot * 20) * MILLISECOND + self.number;
        Call {
            key: key.to_owned(),
            shard,
            node,
            from,
            until: from
                + if kind == EventKind::Info { TIMEOUT } else { random.random_range(1..36) * MILLISECOND },
            kind,
            takes_effect: is_served && (kind == EventKind::Ok || random.random_bool(0.5)),
            is_at_rival: rival == Some(node),
            bug,
        }
    }

    fn log(&mut self, call: &Call) -> &mut Log {
        let shard = &mut self.cluster.shards[call.shard];
        match &mut shard.rival {
            Some((_, log, ..)) if call.is_at_rival => log,
            _ => &mut shard.log,
        }
    }

    /// What a key held so many ticks before a call.
    fn get(&mut self, call: &Call, key: &str, ago: Tick) -> Content {
        self.log(call).get(key, call.from.saturating_sub(ago * TICK))
    }

    fn put(&mut self, call: &Call, key: &str, content: Content, is_dropped: bool) {
        if call.kind == EventKind::Info {
            self.unsure.push((key.to_owned(), content.clone()));
            self.partial.insert(key.to_owned(), content.clone());
        } else if call.kind == EventKind::Ok && !call.is_at_rival {
            self.partial.remove(key);
            self.promised.insert(key.to_owned(), (content.clone(), call.until, call.node));
        }
        if call.takes_effect && !is_dropped {
            self.log(call).0.push(Change { at: call.from, key: key.to_owned(), content });
        }
    }

    /// Notes a contradiction if an acknowledged call `lacks` what was promised before it.
    fn compare(&mut self, call: &Call, key: &str, lacks: impl Fn(&Content) -> bool) {
        let place = |node| if self.cluster.case.has_one_address { 0 } else { node };
        if let Some((content, at, node)) = self.promised.get(key)
            && call.kind == EventKind::Ok
            && !call.is_at_rival
            && *at < call.from
            && lacks(content)
        {
            let (first, second) =
                ((at.saturating_sub(36 * MILLISECOND), place(*node)), (call.until, place(call.node)));
            self.cluster.truth.contradictions.push(Contradiction { key: key.to_owned(), first, second });
        }
    }

    fn access(&mut self, f: Function, key: String, slot: u64) {
        let request = match f {
            Function::Read => Request::Read,
            Function::Cas => Request::Swap,
            _ => Request::Write,
        };
        let call = self.call(&key, request, slot);
        let text =
            |content: &Content| if let Content::Text(text) = content { Some(text.clone()) } else { None };
        let value = |content: &Content| text(content).map_or(Value::Absent, Value::One);
        let new =
            if f == Function::Delete { Content::Absent } else { Content::Text(format!("v{}", self.number)) };
        let (mut kind, mut error) = (call.kind, (call.kind != EventKind::Ok).then_some("unavailable"));
        let (asked, answer) = match f {
            Function::Read => (Value::Absent, value(&self.read(&call))),
            Function::Cas => {
                let ago = pick(&mut self.cluster.random, &[0, 0, 0, 0, 6]);
                let expected = self.get(&call, &key, ago);
                let asked = Value::Pair(text(&expected), text(&new));
                self.note_swap(&call, &expected);
                let matches = self.get(&call, &key, 0) == expected && call.bug != Some(Bug::Mismatches);
                if matches || call.bug == Some(Bug::IgnoredConditions) {
                    self.compare_text(&call, &expected);
                    self.put(&call, &key, new, false);
                } else if kind == EventKind::Ok {
                    (kind, error) = (EventKind::Fail, Some(MISMATCH));
                } else if kind == EventKind::Info {
                    self.unsure.push((key.clone(), new));
                }
                (asked.clone(), asked)
            }
            _ => {
                let is_dropped = call.bug == Some(Bug::DroppedWrites) && self.cluster.now.is_multiple_of(2);
                self.put(&call, &key, new.clone(), is_dropped);
                (value(&new), value(&new))
            }
        };
        match call.kind {
            EventKind::Ok => self.counts.ok += 1,
            _ => self.errors.push(self.cluster.now),
        }
        let event = |kind, value, time| Event::bare(self.number, kind, f, key.clone(), value, time);
        let answer = if kind == EventKind::Ok { answer } else { asked.clone() };
        let (node, error) = (Some(self.cluster.name(call.node)), error.map(str::to_owned));
        self.events.extend([
            event(EventKind::Invoke, asked, call.from),
            Event { node, error, ..event(kind, answer, call.until) },
        ]);
    }

    /// Mismatches show an outage only while clients keep expecting what they know to be the current value.
    fn note_swap(&mut self, call: &Call, expected: &Content) {
        if self.promised.get(&call.key).is_some_and(|(held, at, _)| held == expected && *at < call.from) {
            self.last_informed_swap = self.cluster.now;
        } else if call.bug == Some(Bug::Mismatches) && self.cluster.now > self.last_informed_swap + 4 {
            self.cluster.truth.owes_nothing();
        }
    }

    fn read(&mut self, call: &Call) -> Content {
        let cluster = &mut self.cluster;
        let leader = cluster.shards[call.shard].leader;
        let is_free = cluster.is_weak("reads", call.node, 0)
            || cluster.is_weak("reads", leader, 0) && cluster.case.one_in(5)
            || cluster.is_damaged(call.node) && cluster.case.one_in(3);
        let ago = match call.bug {
            _ if self.is_final => 0,
            _ if is_free => cluster.random.random_range(0..20),
            Some(Bug::StaleReads) => 5,
            _ => 0,
        };
        let may_be_stale =
            is_free || [call.node, leader].iter().any(|node| cluster.is_weak("reads", *node, 60));
        let is_partial = cluster.case.model == Model::Quorums && cluster.random.random_bool(0.4);
        // It mostly stays only until its key is written again.
        let is_stuck = self.cluster.case.one_in(16);
        let mut partial = self
            .partial
            .get_key_value(&call.key)
            .into_iter()
            .chain(self.unsure.iter().filter(|_| is_stuck).rev().map(|(key, content)| (key, content)));
        let partial = partial.find(|(key, _)| is_partial && **key == call.key);
        let content =
            partial.map(|(_, content)| content.clone()).unwrap_or_else(|| self.get(call, &call.key, ago));
        if self.is_final || !may_be_stale {
            self.compare_text(call, &content);
        }
        content
    }

    fn compare_text(&mut self, call: &Call, seen: &Content) {
        // A write that is under way may be seen already.
        let is_sure = !self.unsure.iter().any(|(key, content)| *key == call.key && content == seen);
        self.compare(call, &call.key, |promised| is_sure && promised != seen);
    }

    fn lock(&mut self, name: String) {
        let call = self.call(&name, Request::Lock, 2);
        let random = &mut self.cluster.random;
        let own = self.holders.get(&name).filter(|_| random.random_bool(0.45)).cloned();
        let f = if own.is_some() {
            pick(random, &[Verb::Renew, Verb::Release, Verb::Release])
        } else {
            Verb::Acquire
        };
        let owner = own.unwrap_or_else(|| format!("o{}", self.number));
        let (holder, token) = match self.get(&call, &name, 0) {
            Content::Lock(holder, until, token) => {
                (holder.filter(|_| until > call.from && !self.has_jumped(until - TTL)), token)
            }
            _ => (None, 0),
        };
        let is_its_own = holder.as_ref() == Some(&owner) && call.bug != Some(Bug::NotHeld);
        let (outcome, next) = match f {
            Verb::Acquire if holder.is_none() || call.bug == Some(Bug::TwoHolders) => (
                LockOutcome::Granted { token: Some(token + 1), ttl: TTL },
                Some((Some(owner.clone()), token + 1)),
            ),
            Verb::Acquire => (LockOutcome::Refused { holder }, None),
            Verb::Renew if is_its_own => (LockOutcome::Renewed, Some((holder, token))),
            Verb::Release if is_its_own => (LockOutcome::Released, Some((None, token))),
            _ => (LockOutcome::NotHeld, None),
        };
        let has_jump = self.cluster.case.has("leases", "wall-clock")
            && self.cluster.hits.iter().any(|hit| hit.fault.harm == Harm::ClockJump);
        let may_be_stale = (0..self.cluster.case.nodes).any(|node| self.cluster.is_weak("reads", node, 60));
        let is_taken = |promised: &Content| match (promised, &outcome) {
            (Content::Lock(_, until, _), _) if *until < call.until + TICK || has_jump => false,
            (Content::Lock(Some(_), ..), LockOutcome::Granted { .. }) => true,
            (Content::Lock(Some(holder), ..), LockOutcome::NotHeld) => *holder == owner && !may_be_stale,
            _ => false,
        };
        self.compare(&call, &name, is_taken);
        if let Some((holder, token)) = next {
            self.put(&call, &name, Content::Lock(holder, call.from + TTL, token), false);
        }
        let outcome = match call.kind {
            EventKind::Ok => outcome,
            EventKind::Fail => LockOutcome::Fail { error: "unavailable".to_owned() },
            _ => LockOutcome::Unknown { error: "timeout".to_owned() },
        };
        if f != Verb::Acquire && outcome != LockOutcome::Renewed {
            // Its owner no longer relies on the lock.
            self.holders.remove(&name);
            self.promised.remove(&name);
        } else if matches!(outcome, LockOutcome::Granted { .. }) {
            self.holders.remove(&name);
            let is_abandoned = self.cluster.random.random_bool(0.3) || self.cluster.now < 2;
            self.holders.extend((!is_abandoned).then(|| (name.clone(), owner.clone())));
        }
        let (client, node) = (self.number as u32, self.cluster.name(call.node));
        self.histories.locks.push(LockOperation {
            client,
            f,
            name,
            owner,
            node,
            invoked: call.from,
            completed: call.until,
            outcome,
        });
    }

    /// Whether leases go by the wall clock of the leader, and that has jumped since this time.
    fn has_jumped(&self, since: Nanos) -> bool {
        let mut jumps = self.cluster.in_force().filter(|hit| hit.fault.harm == Harm::ClockJump);
        self.cluster.case.has("leases", "wall-clock")
            && jumps.any(|hit| {
                hit.fault.ticks.start * TICK > since && hit.targets.contains(&self.cluster.shards[0].leader)
            })
    }

    /// Reads both lists of a generation, and perhaps appends to one.
    fn transact(&mut self, generation: u64, appends: bool, slot: u64) {
        let keys = ["x", "y"].map(|name| format!("{name}{generation}"));
        let call = self.call(&keys[0], Request::Transaction, slot);
        let is_old =
            !appends && (self.cluster.is_weak("level", call.node, 0) || call.bug == Some(Bug::OldSnapshots));
        // Any node may ask the leader.
        let deciding = [call.node, self.cluster.shards[0].leader];
        let is_strict = !deciding.iter().any(|node| self.cluster.is_weak("level", *node, 60));
        let (mut asked, mut answered) = (Vec::new(), Vec::new());
        for key in &keys {
            let Content::List(list) = self.get(&call, key, if is_old { 5 } else { 0 }) else {
                self.compare_list(&call, key, &[], is_strict);
                answered.push(Step::Read { key: key.clone(), list: Some(Vec::new()) });
                continue;
            };
            self.compare_list(&call, key, &list, is_strict);
            answered.push(Step::Read { key: key.clone(), list: Some(list) });
        }
        asked.extend(keys.iter().map(|key| Step::Read { key: key.clone(), list: None }));
        if appends {
            let key = &keys[self.number as usize / 3 % 2];
            let mut list = if let Content::List(list) = self.get(&call, key, 0) { list } else { Vec::new() };
            list.push(self.number.to_string());
            let is_dropped = call.bug == Some(Bug::DroppedAppends) && self.cluster.now.is_multiple_of(2);
            self.put(&call, key, Content::List(list), is_dropped);
            if !is_strict {
                self.promised.remove(key);
            }
            let step = Step::Append { key: key.to_owned(), element: self.number.to_string() };
            asked.push(step.clone());
            answered.push(step);
        }
        let event = |kind, time, steps| TransactionEvent {
            node: Some(self.cluster.name(call.node)),
            is_final: self.is_final,
            ..TransactionEvent::new(self.number, kind, time, steps)
        };
        let completion =
            event(call.kind, call.until, if call.kind == EventKind::Ok { answered } else { asked.clone() });
        self.histories.transactions.push(Transaction {
            invocation: event(EventKind::Invoke, call.from, asked),
            completion: Some(completion),
        });
    }

    fn compare_list(&mut self, call: &Call, key: &str, seen: &[String], is_strict: bool) {
        let lacks = |promised: &Content| matches!(promised, Content::List(list) if list.last().is_some_and(|last| !seen.contains(last)));
        self.compare(call, key, |promised| is_strict && lacks(promised));
    }
}
