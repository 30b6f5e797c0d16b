//! The nodes of a model: who leads, who serves, and what they lose. A model takes as long and loses as much as its promises allow.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use record::{Nanos, NodeSample, Role};

use crate::case::{Aim, Bug, Case, DEADLINE, FAULTS, Fault, Harm, Mode, Model, Request, Tick, pick};
use crate::log::Log;
use crate::truth::{Occasion, Truth};

pub(crate) const TICK: Nanos = 100_000_000;
/// The longest outage that still leaves the clients time for each kind of request.
const OUTAGE_MAX: Tick = DEADLINE - 6;

/// A fault with the nodes that it has hit.
pub(crate) struct Hit {
    pub fault: Fault,
    pub targets: Vec<usize>,
    /// For a strain, whether the store stops serving; for a block, whether the leader stays; for damage, whether the node runs on it.
    pub is_severe: bool,
}

#[derive(Default)]
pub(crate) struct Shard {
    pub log: Log,
    pub leader: usize,
    term: u64,
    /// While there is no leader: since when, and when the next one takes over.
    election: Option<(Tick, Tick)>,
    /// Since when nothing is served although a majority is there.
    owes_since: Option<Tick>,
    /// A node that still serves an earlier history: whether it calls itself leader, and for how many more ticks once it is connected.
    pub rival: Option<(usize, Log, bool, Tick)>,
    /// For each node: up to when it has copied the log.
    copied: Vec<Nanos>,
}

pub(crate) struct Cluster<'a> {
    pub case: &'a Case,
    pub random: ChaCha8Rng,
    pub now: Tick,
    pub shards: Vec<Shard>,
    pub hits: Vec<Hit>,
    pub truth: Truth,
    pub samples: Vec<NodeSample>,
    /// Whether it has gone back in this tick, as its promises allow.
    pub has_gone_back: bool,
    /// Whether only the leader serves.
    refuses_at_followers: bool,
    /// Whether it has lost its majority, and serves no more by itself.
    pub needs_operator: bool,
    lag: Nanos,
    starts: Vec<u64>,
}

impl Harm {
    fn ends_process(self) -> bool {
        matches!(self, Harm::Stop | Harm::Kill | Harm::PowerLoss | Harm::Damage | Harm::Upgrade)
    }

    pub(crate) fn silences(self) -> bool {
        self.ends_process() || self == Harm::Pause
    }

    fn separates(self) -> bool {
        !matches!(self, Harm::None | Harm::ClockJump)
    }
}

impl<'a> Cluster<'a> {
    pub(crate) fn new(case: &'a Case) -> Cluster<'a> {
        let mut random = ChaCha8Rng::seed_from_u64(!case.seed);
        let shard = |leader| Shard { leader, term: 1, copied: vec![0; case.nodes], ..Shard::default() };
        Cluster {
            case,
            now: 0,
            shards: (0..if case.model == Model::Shards { 3 } else { 1 }).map(shard).collect(),
            hits: Vec::new(),
            truth: Truth::default(),
            samples: Vec::new(),
            has_gone_back: false,
            needs_operator: false,
            refuses_at_followers: case.has_one_address
                || case.model != Model::Quorums && random.random_bool(0.4),
            lag: pick(&mut random, &[0, 1, 3, 10, 30]) * TICK,
            starts: vec![0; case.nodes],
            random,
        }
    }

    pub(crate) fn bug(&self) -> Option<Bug> {
        self.case.bug.as_ref().filter(|(_, ticks)| ticks.contains(&self.now)).map(|(bug, _)| *bug)
    }

    pub(crate) fn in_force(&self) -> impl Iterator<Item = &Hit> {
        self.hits.iter().filter(|hit| hit.fault.ticks.contains(&self.now))
    }

    fn suffers(&self, node: usize, is_meant: impl Fn(Harm) -> bool) -> bool {
        self.in_force().any(|hit| hit.targets.contains(&node) && is_meant(hit.fault.harm))
    }

    pub(crate) fn is_silent(&self, node: usize) -> bool {
        self.suffers(node, Harm::silences)
    }

    pub(crate) fn is_usable(&self, node: usize) -> bool {
        !self.suffers(node, |harm| harm.silences() || matches!(harm, Harm::Cut | Harm::Block))
    }

    /// Whether a node has had the weak value of a setting at some time within so many ticks around now.
    pub(crate) fn is_weak(&self, name: &str, node: usize, around: Tick) -> bool {
        let was_weak = self.case.has(name, "weak");
        let upgrade =
            self.hits.iter().find(|hit| hit.fault.harm == Harm::Upgrade && hit.targets.contains(&node));
        match upgrade.filter(|_| self.case.upgrade.is_some_and(|(changed, _)| changed == name)) {
            None => was_weak,
            Some(hit) if was_weak => self.now < hit.fault.ticks.end + around,
            Some(hit) => self.now + around >= hit.fault.ticks.end,
        }
    }

    /// Whether a node runs on altered files, and so may answer anything.
    pub(crate) fn is_damaged(&self, node: usize) -> bool {
        let is_altered = |hit: &&Hit| matches!(hit.fault.harm, Harm::Damage | Harm::Restore) && hit.is_severe;
        self.hits
            .iter()
            .filter(is_altered)
            .any(|hit| hit.targets.contains(&node) && self.now >= hit.fault.ticks.end)
    }

    fn loses_in_failover(&self) -> bool {
        self.case.model == Model::Primary || self.case.has("failover", "lossy")
    }

    fn has_majority(&self) -> bool {
        let away = (0..self.case.nodes).filter(|node| !self.is_usable(*node)).count();
        !self.needs_operator && 2 * away < self.case.nodes && (self.case.model != Model::Shards || away <= 1)
    }

    /// Whether a fault keeps a shard from serving although a majority is there.
    fn is_stuck(&self, shard: &Shard) -> bool {
        let blocks = |hit: &Hit| matches!(hit.fault.harm, Harm::Strain | Harm::Block) && hit.is_severe;
        self.in_force().any(|hit| blocks(hit) && hit.targets.contains(&shard.leader))
    }

    /// The nodes that serve the current history of a shard.
    pub(crate) fn servers(&self, shard: usize) -> Vec<usize> {
        let shard = &self.shards[shard];
        let serves = shard.election.is_none() && self.has_majority() && !self.is_stuck(shard);
        let is_rival = |node| shard.rival.as_ref().is_some_and(|rival| rival.0 == node);
        let takes_part = |node| node == shard.leader || !self.refuses_at_followers && !is_rival(node);
        (0..self.case.nodes).filter(|node| serves && self.is_usable(*node) && takes_part(*node)).collect()
    }

    /// Everything that happens at the beginning of a tick.
    pub(crate) fn advance(&mut self, now: Tick) {
        (self.now, self.has_gone_back) = (now, false);
        for fault in self.case.faults.iter().filter(|fault| fault.ticks.start == now) {
            self.inject(fault);
        }
        for number in 0..self.hits.len() {
            self.crash(number);
        }
        let ended = (0..self.case.nodes).filter(|node| self.suffers(*node, Harm::ends_process)).count();
        self.needs_operator |= (self.case.model, self.case.mode) == (Model::Quorums, Mode::Run)
            && self.case.one_in(11)
            && 2 * ended > self.case.nodes;
        if self.bug() == Some(Bug::Loss)
            && self.case.bug.as_ref().is_some_and(|(_, ticks)| ticks.start == now)
        {
            self.shards[0].log.go_back_to(now.saturating_sub(self.random.random_range(3..15)) * TICK);
        }
        if self.case.evicts && now == 30 {
            self.shards[0].log.0.retain(|change| change.at > 10 * TICK || !change.key.starts_with('f'));
        }
        (0..self.shards.len()).for_each(|shard| self.replicate(shard));
        self.note_outage();
        if now.is_multiple_of(2) {
            self.sample();
        }
    }

    fn inject(&mut self, fault: &Fault) {
        let (nodes, leader) = (self.case.nodes, self.shards[0].leader);
        let (first, count) = match fault.aim {
            _ if FAULTS[fault.row].0.contains("ring") => (0, nodes),
            Aim::Follower => (leader + self.random.random_range(1..nodes.max(2)), 1),
            Aim::Majority | Aim::All if fault.harm.silences() && fault.harm != Harm::Damage => (
                self.random.random_range(0..nodes),
                if fault.aim == Aim::All { nodes } else { nodes / 2 + 1 },
            ),
            _ => (leader, 1),
        };
        let mut targets = Vec::from_iter((first..first + count).map(|node| node % nodes));
        targets.retain(|node| !self.is_silent(*node));
        if targets.is_empty() || nodes == 1 && fault.harm == Harm::Cut {
            return;
        }
        let is_severe = self.random.random_bool(if fault.harm == Harm::Block { 0.5 } else { 0.3 });
        if fault.harm.separates() {
            self.truth.loners.extend(&targets);
        }
        targets.iter().filter(|_| fault.harm.ends_process()).for_each(|node| self.starts[*node] += 1);
        self.hits.push(Hit { fault: fault.clone(), targets, is_severe });
        let is_unseen =
            !matches!(self.case.model, Model::Majority | Model::Primary) || self.case.has_one_address;
        if self.loses_in_failover() && is_unseen && fault.harm.separates() {
            let until = fault.ticks.end + if self.case.has_one_address { 40 } else { 155 };
            // A drill sees a fault at each node that falls silent.
            for _ in 0..if self.case.mode == Mode::Run { 1 } else { count + 1 } {
                self.occasion(self.now.saturating_sub(30), until, Vec::new(), 0);
            }
        }
    }

    fn occasion(&mut self, from: Tick, until: Tick, late: Vec<usize>, keeps: Tick) {
        self.truth.occasions.push(Occasion { from, until, late, keeps });
    }

    /// Loses what the end of nodes may lose, at the beginning or the end of their fault.
    fn crash(&mut self, number: usize) {
        let loses = self.case.settings.iter().find(|(name, _)| *name == "loses");
        let Some((ending, of)) = loses.and_then(|(_, value)| value.split_once("-of-")) else { return };
        let is_drill = self.case.mode != Mode::Run;
        let counts = |harm: Harm| match ending {
            "restart" => harm.ends_process(),
            "kill" => matches!(harm, Harm::Kill | Harm::PowerLoss | Harm::Damage),
            _ => harm == Harm::PowerLoss,
        };
        let needed = match of {
            "majority" => self.case.nodes / 2 + 1,
            "all" => self.case.nodes,
            _ => 1,
        };
        let Hit { fault: Fault { harm, ticks, .. }, targets, .. } = &self.hits[number];
        let (harm, ticks, targets) = (*harm, ticks.clone(), targets.clone());
        if self.now == ticks.start && harm.separates() {
            // Nobody knows when a node has caught up, how a command has ended it, or that a restore is a kill.
            let recent = || {
                self.hits
                    .iter()
                    .filter(|hit| hit.fault.harm.separates() && hit.fault.ticks.end + 40 > self.now)
            };
            let may_count =
                |harm| counts(harm) || ending != "power-loss" && (is_drill || harm == Harm::Restore);
            let hit = (0..self.case.nodes).filter(|node| recent().any(|hit| hit.targets.contains(node)));
            if hit.count() >= needed && recent().any(|hit| may_count(hit.fault.harm)) {
                let until = recent().map(|hit| hit.fault.ticks.end).max().unwrap_or(0) + 10;
                let late = if of == "leader" { (0..self.case.nodes).collect() } else { Vec::new() };
                for _ in 0..if is_drill || of == "leader" { targets.len() } else { 1 } {
                    self.occasion(self.now.saturating_sub(6), until, late.clone(), 0);
                }
            }
        }
        let ended = (0..self.case.nodes).filter(|node| self.suffers(*node, counts)).count();
        // Without an index, nothing shows that a node still lacks the writes since an earlier fault.
        let may_lag = self.case.one_in(3) && !self.case.has_indexes && !is_drill && ended + 1 == needed;
        let lagging = self.hits.iter().filter(|_| may_lag).find(|hit| {
            matches!(hit.fault.harm, Harm::Pause | Harm::Cut)
                && (hit.fault.ticks.end..hit.fault.ticks.end + 40).contains(&self.now)
                && hit.targets.iter().any(|node| !self.is_silent(*node))
        });
        let (shard, lags_since) = (&self.shards[0], lagging.map(|hit| hit.fault.ticks.start));
        let is_due = match of {
            "any" => self.now == if self.case.one_in(2) { ticks.start } else { ticks.end },
            // It comes back before another node has taken over.
            "leader" => self.now == ticks.end && targets.contains(&shard.leader) && shard.rival.is_none(),
            _ => self.now == ticks.start && (ended >= needed || lags_since.is_some()),
        };
        if !is_due || !counts(harm) {
            return;
        }
        let back =
            ticks.start.saturating_sub(self.random.random_range(0..30)).max(lags_since.unwrap_or(0)) * TICK;
        let follower = (shard.leader + 1) % self.case.nodes;
        let lingers =
            of == "any" && self.case.nodes > 1 && self.now + 6 < ticks.end && !self.refuses_at_followers;
        let lingers_for =
            if self.random.random_bool(0.05) { 15 } else { 2 }.min(ticks.end.saturating_sub(self.now + 2));
        let is_unordered = self.case.model == Model::Buffer
            && self.random.random_bool(if harm == Harm::PowerLoss { 0.7 } else { 0.1 });
        let (is_usable, shard) = (self.is_usable(follower), &mut self.shards[0]);
        if lingers && is_usable {
            shard.rival = Some((follower, shard.log.clone(), false, lingers_for));
        }
        if is_unordered {
            shard.log.0.retain(|change| {
                change.at <= back
                    || change.key.ends_with(['1', '3', '5']) && change.key.starts_with(['k', 'f'])
            });
        } else {
            shard.log.go_back_to(back);
        }
        shard.copied.iter_mut().for_each(|copied| *copied = back.min(*copied));
        self.has_gone_back = true;
    }

    fn replicate(&mut self, number: usize) {
        let (now, leader) = (self.now, self.shards[number].leader);
        let usable = Vec::from_iter((0..self.case.nodes).map(|node| self.is_usable(node)));
        let can_serve = self.has_majority() && !self.is_stuck(&self.shards[number]);
        let (takes, lag) =
            (self.random.random_range(2..=OUTAGE_MAX), if self.loses_in_failover() { self.lag } else { 0 });
        let never_ends = self.bug() == Some(Bug::NoFailover);
        let shard = &mut self.shards[number];
        if let Some((node, .., left)) = &mut shard.rival {
            *left = left.saturating_sub(Tick::from(usable[*node]));
        }
        let is_ended = |node| {
            self.hits.iter().any(|hit| {
                hit.fault.harm.ends_process() && hit.fault.ticks.contains(&now) && hit.targets.contains(&node)
            })
        };
        // A former leader gives up its own writes only to a leader that it can reach.
        shard.rival.take_if(|(node, _, leads, left)| {
            *left == 0 && usable[*node] && (usable[leader] || !*leads) || is_ended(*node)
        });
        if !usable[leader] {
            shard.election.get_or_insert((now, now + takes));
        }
        let Some((since, ends)) = shard.election else {
            let is_rival = |node| shard.rival.as_ref().is_some_and(|rival| rival.0 == node);
            for node in (0..usable.len()).filter(|node| usable[*node] && !is_rival(*node)) {
                shard.copied[node] = (now * TICK).saturating_sub(lag).max(shard.copied[node]);
            }
            shard.owes_since = None;
            return;
        };
        shard.owes_since = can_serve.then(|| shard.owes_since.unwrap_or(now));
        let is_overdue = shard.owes_since.is_some_and(|since| now >= since + OUTAGE_MAX);
        let is_rival = |node: &usize| shard.rival.as_ref().is_some_and(|rival| rival.0 == *node);
        let candidates = Vec::from_iter((0..usable.len()).filter(|node| usable[*node]));
        let candidates = if candidates.iter().all(is_rival) {
            candidates
        } else {
            candidates.into_iter().filter(|node| !is_rival(node)).collect()
        };
        if can_serve && usable[leader] {
            self.resume(number, since);
        } else if can_serve && (now >= ends || is_overdue) && !never_ends {
            let successor = pick(&mut self.random, &candidates);
            self.fail_over(number, successor, since);
        }
    }

    /// The leader is back before another has taken over. But another may have led between two samples.
    fn resume(&mut self, number: usize, since: Tick) {
        let was_replaced = self.case.has_terms && self.loses_in_failover() && self.random.random_bool(0.1);
        let shard = &mut self.shards[number];
        (shard.election, shard.term) = (None, shard.term + if was_replaced { 2 } else { 1 });
        if was_replaced {
            let back = (since * TICK).saturating_sub(self.lag + TICK);
            shard.log.go_back_to(back);
            shard.copied.iter_mut().for_each(|copied| *copied = back.min(*copied));
            self.has_gone_back = true;
        }
    }

    fn fail_over(&mut self, number: usize, successor: usize, since: Tick) {
        let (old, is_deep) = (self.shards[number].leader, self.bug() == Some(Bug::DeepLoss));
        let goes_on = self.suffers(old, |harm| matches!(harm, Harm::Cut | Harm::Pause))
            && !self.suffers(old, Harm::ends_process);
        // A node that only its clients cannot reach goes on replicating, so only an election could lose its writes.
        let hands_over = self.case.model != Model::Primary
            && (self.in_force().filter(|hit| hit.targets.contains(&old)))
                .all(|hit| !hit.fault.harm.separates() || FAULTS[hit.fault.row].0.contains("clients-only"));
        let (loses, left) = (self.loses_in_failover() && !hands_over, self.random.random_range(1..15));
        let back_at =
            self.in_force().filter(|hit| hit.targets.contains(&old)).map(|hit| hit.fault.ticks.end).max();
        let shard = &mut self.shards[number];
        (shard.leader, shard.term, shard.election) = (successor, shard.term + 1, None);
        let copied = shard.copied[successor];
        if loses {
            let has_rival = goes_on && !self.case.has_one_address;
            let own = shard.rival.take_if(|rival| rival.0 == successor);
            shard.rival = has_rival.then(|| (old, shard.log.clone(), true, left));
            match own {
                Some((_, log, ..)) => shard.log = log,
                None => shard.log.go_back_to(copied),
            }
            shard.copied.iter_mut().for_each(|own| *own = copied.min(*own));
            self.has_gone_back = !is_deep;
            let until = back_at.filter(|_| has_rival).map_or(self.now, |at| at + left) + 10;
            // A replica that has copied nothing new since an earlier failover shows no index.
            let is_known = self.case.has_indexes && shard.term == 2;
            let keeps = if is_known { (copied / TICK).saturating_sub(27) } else { 0 };
            self.truth.loners.push(old);
            if self.case.model == Model::Primary {
                self.occasion(since.saturating_sub(6), until, self.truth.loners.clone(), keeps);
            }
        }
        if self.bug() == Some(Bug::Hole)
            && (self.case.has_indexes || self.case.model == Model::Primary && self.case.one_in(3))
            && self.hits.len() == 1
            && self.case.faults.len() == 1
        {
            let log = &mut self.shards[number].log.0;
            // Before the first fault, every write is acknowledged. Nothing overwrites these.
            let fresh = Vec::from_iter(
                (0..log.len()).filter(|at| log[*at].key.starts_with('f') && log[*at].at < since * TICK),
            );
            if let [.., lost, _, _] = fresh[..] {
                log.remove(lost);
                self.truth.has_hole = self.hits[0].fault.harm != Harm::PowerLoss;
            }
        }
        if is_deep {
            // Its index does not show that.
            let lost = self.shards[number].log.0.iter_mut().filter(|change| change.at + 40 * TICK > copied);
            lost.for_each(|change| change.key.clear());
        }
    }

    fn note_outage(&mut self) {
        let usable = Vec::from_iter((0..self.case.nodes).map(|node| self.is_usable(node)));
        let is_blocked =
            |shard: &Shard| self.is_stuck(shard) || self.suffers(shard.leader, |harm| harm == Harm::Block);
        let is_restored =
            self.hits.iter().any(|hit| hit.fault.harm == Harm::Restore && hit.fault.ticks.end == self.now);
        let refused = match self.bug() {
            _ if is_restored || !self.has_majority() || self.shards.iter().any(is_blocked) => None,
            Some(Bug::Outage(Request::Transaction)) if !self.case.has_transactions => None,
            Some(Bug::Outage(Request::Lock)) if !self.case.has_locks => None,
            Some(Bug::Outage(request)) => Some(request),
            Some(Bug::ShardOutage) => Some(Request::Read),
            Some(Bug::NoFailover)
                if self.shards.iter().all(|shard| shard.election.is_some() && shard.rival.is_none()) =>
            {
                Some(Request::Write)
            }
            _ => None,
        };
        match refused.or(self
            .bug()
            .filter(|bug| *bug == Bug::Mismatches && self.in_force().next().is_none())
            .map(|_| Request::Swap))
        {
            Some(request) => self.truth.refuses(request, self.now, &usable),
            None => self.truth.owes_nothing(),
        }
    }

    fn sample(&mut self) {
        let (case, first) = (self.case, &self.shards[0]);
        let nodes = if case.has_one_address { first.leader..first.leader + 1 } else { 0..case.nodes };
        for node in nodes {
            let time = self.now * TICK + node as Nanos + 1;
            let mut sample = NodeSample::bare(&self.name(node), time, Role::Follower);
            let as_rival =
                |shard: &'_ Shard| shard.rival.as_ref().is_some_and(|rival| rival.0 == node && rival.2);
            if self.is_silent(node) {
                let is_known = case.mode == Mode::Run && self.suffers(node, Harm::ends_process);
                sample.role = if is_known { Role::Down } else { Role::Unreachable };
                self.samples.push(sample);
                continue;
            }
            let leads = self.shards.iter().any(|shard| shard.leader == node || as_rival(shard));
            if leads && !matches!(case.model, Model::Quorums | Model::Buffer) {
                sample.role = Role::Leader;
            }
            if case.has_terms && !as_rival(first) {
                sample.term = first.term;
            }
            if case.has_indexes {
                sample.applied = match &first.rival {
                    Some((rival, log, ..)) if *rival == node => log.0.len(),
                    _ if node == first.leader => first.log.0.len(),
                    _ => first.log.length_at(first.copied[node]),
                } as u64;
            }
            sample.incarnation =
                Some(format!("{node}-{}", if case.has_names { self.starts[node] } else { 0 }));
            self.samples.push(sample);
        }
    }

    pub(crate) fn name(&self, node: usize) -> String {
        format!("n{}", if self.case.has_one_address { 1 } else { node + 1 })
    }
}
