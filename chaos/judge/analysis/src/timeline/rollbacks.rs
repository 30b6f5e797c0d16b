//! Finds the failovers and crashes at which the manual of a store allows it to go back to an earlier state.
//!
//! A crash is any fault that kills the process. It hits the primary if the crashed node leads afterwards, before it has caught up, since
//! the replicas then copy its loss. Crashes hit a majority if more than half of the nodes crash before the others have caught up. A fault
//! that can keep a write from a replica counts towards that majority, but only for the writes since it began. A failover means that a node
//! leads after another one, or at the same time.

use std::cmp::Reverse;
use std::time::Duration;

use record::{Nanos, NodeSample, Role};
use storefile::guarantees::{Allowance, Allows, Crashed, Ending};

use super::{Absence, CATCH_UP, Cause, MARGIN, NODES_MIN, SECOND, Span, Timeline, Unknown};
use crate::replication::Leadership;
use crate::{Period, seconds};

/// A node may still answer as the leader for this long after a sample has shown it in another role.
pub(super) const DEMOTION: Nanos = SECOND / 2;

/// A place at which a history is cut.
#[derive(Debug)]
pub struct Rollback<'a> {
    pub allowance: Allowance,
    /// The fault or the failover; `None` if the store needs none.
    pub cause: Option<String>,
    /// When its fault began, or else the rollback itself.
    pub(super) caused_at: Nanos,
    /// From when on clients can see the new state, and until when the old one.
    pub period: Period,
    /// The writes that were acknowledged before this time survive.
    pub keeps_until: Nanos,
    /// Until when the nodes may have the old state, but for the `late` ones: those that were out of touch, each with its own time.
    settled: Nanos,
    late: Vec<(&'a str, Nanos)>,
    /// How often a node may change sides; `None` for any number.
    pub(super) times: Option<u8>,
    /// Whether the nodes that are not late change sides together.
    pub(super) is_one_moment: bool,
    /// Whether each key may change sides at a moment of its own.
    pub(super) has_shards: bool,
    /// Whether each key may go back to a moment of its own.
    pub(super) is_per_key: bool,
    /// Whether the old state goes on after the period, since the old leader was seen to outlast the new one.
    is_undone: bool,
    /// The leaders with the old state, and the one with the new state.
    old: Vec<Tenure<'a>>,
    new: Option<Tenure<'a>>,
}

/// A node, and a period throughout which it has led.
type Tenure<'a> = (&'a str, Period);

/// The state from which an operation got its answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Side {
    Old,
    New,
    Either,
}

impl<'a> Rollback<'a> {
    fn new(allowance: Allowance, cause: Option<String>, from: Nanos, until: Nanos) -> Rollback<'a> {
        Rollback {
            allowance,
            cause,
            caused_at: from,
            period: Period { from, until },
            keeps_until: if allowance.allows.is_loss() { 0 } else { Nanos::MAX },
            settled: until,
            late: Vec::new(),
            times: Some(1),
            is_one_moment: true,
            has_shards: false,
            is_per_key: false,
            is_undone: false,
            old: Vec::new(),
            new: None,
        }
    }

    /// Whether acknowledged writes may be lost. Otherwise only unacknowledged ones may, and the old leader may answer stale reads.
    pub fn is_loss(&self) -> bool {
        self.allowance.allows.is_loss()
    }

    pub(super) fn side(&self, span: Span<'_>) -> Side {
        let has_answered = |(node, led): &Tenure<'_>| {
            span.node == Some(*node) && led.from <= span.from && span.until <= led.until
        };
        let late = self.late.iter().filter(|(node, _)| span.node.is_none_or(|own| own == *node));
        let settled = late.map(|(_, until)| *until).fold(self.settled, Nanos::max);
        if self.old.iter().any(has_answered) || span.until < self.period.from {
            Side::Old
        } else if self.new.iter().any(has_answered) {
            Side::New
        } else if span.from <= settled && (!span.is_final || self.allowance.allows == Allows::Divergence) {
            Side::Either
        } else {
            self.side_before(0)
        }
    }

    /// The side of a node that has so many changes of sides before it.
    pub(super) fn side_before(&self, changes: u8) -> Side {
        if changes.is_multiple_of(2) == self.is_undone { Side::Old } else { Side::New }
    }

    pub(super) fn is_late_at(&self, node: Option<&str>) -> bool {
        self.late.iter().any(|(late, _)| Some(*late) == node)
    }

    /// Whether both excuse the same at the same moment.
    pub(super) fn is_like(&self, other: &Rollback<'_>) -> bool {
        let is_plain = |one: &Rollback<'_>| one.old.is_empty() && one.new.is_none() && !one.is_undone;
        let reach = |one: &Rollback<'_>| (one.keeps_until, one.is_per_key);
        is_plain(self) && is_plain(other) && reach(self) == reach(other)
    }

    /// Makes it one after which the old state goes on.
    fn undo(&mut self) {
        (self.is_undone, self.times) = (true, Some(2));
    }

    /// Whether this rollback may have hidden the `earlier` operation from the `later` one.
    pub fn separates(&self, earlier: Span<'_>, later: Span<'_>) -> bool {
        match (self.side(earlier), self.side(later)) {
            (Side::Old, Side::Old) | (Side::New, Side::New) => false,
            (_, Side::New) if self.is_loss() => earlier.until >= self.keeps_until,
            _ => true,
        }
    }

    /// Whether it separates any two operations of a proof.
    pub(crate) fn divides(&self, proof: &[Span<'_>]) -> bool {
        let mut pairs = proof.iter().flat_map(|one| proof.iter().map(move |other| (*one, *other)));
        pairs.any(|(one, other)| one.from <= other.from && self.separates(one, other))
    }
}

/// The rollbacks that the guarantees allow in a run.
pub(super) fn find<'a>(timeline: &Timeline<'a>, absences: &[Absence<'a>]) -> Vec<Rollback<'a>> {
    let mut all = Vec::new();
    for &allowance in &timeline.guarantees.allowances {
        let finder = Finder { timeline, absences, allowance };
        let found = match allowance.allows {
            Allows::StaleReads | Allows::LostUpdates | Allows::PartialWrites => Vec::new(),
            Allows::Divergence => vec![finder.divergence()],
            Allows::LossInOutage => finder.outages(),
            Allows::LossInFailover | Allows::StaleReadsInFailover => finder.failovers(),
            Allows::LossInCrash { after, of, age } => finder.crashes(after, of, age),
        };
        all.extend(found.into_iter().map(|rollback| finder.complete(rollback)));
    }
    all
}

fn tenure<'a>(leadership: &Leadership<'a>) -> Tenure<'a> {
    let (from, until) = (leadership.from, leadership.certain_until);
    (leadership.node, Period { from, until })
}

struct Finder<'t, 'a> {
    timeline: &'t Timeline<'a>,
    absences: &'t [Absence<'a>],
    allowance: Allowance,
}

impl<'t, 'a> Finder<'t, 'a> {
    /// Whether one of some nodes has the allowance at this time.
    fn applies(&self, is_meant: impl Fn(&str) -> bool, time: Nanos) -> bool {
        let period = Period { from: time, until: time };
        self.timeline.is_allowed_at(is_meant, period, |own| own.allowances.contains(&self.allowance))
    }

    /// Adds what holds for every rollback.
    fn complete(&self, mut rollback: Rollback<'a>) -> Rollback<'a> {
        let (timeline, period) = (self.timeline, rollback.period);
        for cause in
            self.absences.iter().map(|absence| absence.cause).filter(|cause| cause.period().overlaps(period))
        {
            let until = cause.healed().saturating_add(DEMOTION);
            rollback.late.extend(cause.window.targets.iter().map(|node| (node.as_str(), until)));
            rollback.period.until = rollback.period.until.max(until);
        }
        let grant = |unknown| {
            timeline.assumptions.grant(unknown, || rollback.cause.clone().unwrap_or("a failover".to_owned()))
        };
        // A store that numbers its changes has a log, and goes back to some place in it.
        let has_log = timeline.samples.iter().any(|sample| sample.applied > 0);
        rollback.has_shards = timeline.has_shards;
        rollback.is_per_key = rollback.is_per_key || timeline.has_shards || !has_log && grant(Unknown::Order);
        rollback.is_one_moment = !grant(Unknown::Moment);
        rollback
    }

    /// From when the first node may diverge until the last one no longer does.
    fn divergence(&self) -> Rollback<'a> {
        let starts = || self.timeline.events.promises.iter().map(|promise| promise.from);
        let applying = || starts().filter(|from| self.applies(|_| true, *from));
        let until = starts().filter(|from| Some(*from) > applying().max()).min().unwrap_or(Nanos::MAX);
        Rollback { times: None, ..Rollback::new(self.allowance, None, applying().min().unwrap_or(0), until) }
    }

    /// Without roles, any absence may have led to a failover. Its nodes may take a while to learn of that.
    fn outages(&self) -> Vec<Rollback<'a>> {
        let causes = self.absences.iter().map(|absence| absence.cause);
        let rollbacks = causes.filter(|cause| self.applies(|_| true, cause.begins())).map(|cause| {
            let [soon, until] = [MARGIN, CATCH_UP].map(|time| cause.healed().saturating_add(time));
            let is_slow = self
                .timeline
                .assumptions
                .grant(Unknown::Failover, || format!("whether one followed {} much later", cause.named()));
            Rollback {
                settled: if is_slow { until } else { soon },
                late: cause.window.targets.iter().map(|node| (node.as_str(), until)).collect(),
                // A command may have made any number of faults.
                times: (!cause.effect.restarts_unseen).then_some(1),
                ..Rollback::new(self.allowance, Some(cause.named()), cause.window.injecting, until)
            }
        });
        rollbacks.collect()
    }

    /// A rollback for each node that began to lead after or beside others.
    fn failovers(&self) -> Vec<Rollback<'a>> {
        let all = &self.timeline.replication.leaderships;
        let seen = all.iter().enumerate().filter_map(|(number, new)| {
            let earlier = &all[..number];
            let last_end = earlier.iter().map(|old| old.until).max()?.min(new.from);
            // A node that leads again may have copied any leader that began since it last did.
            let own = earlier.iter().rfind(|old| old.node == new.node);
            let is_replaced = |old: &&Leadership<'_>| {
                old.node != new.node && (old.until >= last_end || own.is_some_and(|own| own.from < old.from))
            };
            let old = earlier.iter().filter(is_replaced).max_by_key(|old| old.until)?;
            let rollback = self.failover(earlier, old, new);
            self.applies(|node| node == old.node || node == new.node, rollback.period.from)
                .then_some(rollback)
        });
        let others = self.unseen_failovers().into_iter().chain(self.moves());
        seen.chain(others.filter(|rollback| self.applies(|_| true, rollback.period.from))).collect()
    }

    /// A rollback if no node was seen to take over in the end, or before the next fault; and one for each gap in the terms of the leaders.
    fn unseen_failovers(&self) -> Vec<Rollback<'a>> {
        let grant = |what: String| self.timeline.assumptions.grant(Unknown::Failover, || what);
        let leaders = &self.timeline.replication.leaderships;
        let last = leaders.iter().max_by_key(|leadership| leadership.until);
        let last = last.filter(|last| {
            last.until < Nanos::MAX
                && grant(format!("which node led after {} from {} on", last.node, seconds(last.until)))
        });
        let mut periods = Vec::from_iter(last.map(|last| (last.certain_until, Nanos::MAX)));
        let causes = || self.absences.iter().map(|absence| absence.cause);
        for (first, next) in causes().flat_map(|first| causes().map(move |next| (first, next))) {
            let gap = first.begins()..next.begins();
            let is_old = |one: &Leadership<'_>| {
                first.hits(one.node) && !next.hits(one.node) && (one.from..=one.until).contains(&gap.start)
            };
            if !gap.is_empty()
                && next.window.targets.iter().any(|node| !first.hits(node))
                && gap.end <= first.healed().saturating_add(MARGIN)
                && leaders.iter().any(is_old)
                && !leaders.iter().any(|one| gap.contains(&one.from))
                && grant(format!("whether one came just before {}", next.named()))
            {
                let healed = first.healed().max(next.healed());
                periods.push((gap.start, healed.saturating_add(DEMOTION)));
            }
        }
        let mut latest = None::<&NodeSample>;
        for new in
            self.timeline.samples.iter().filter(|sample| sample.role == Role::Leader && sample.term > 0)
        {
            if let Some(old) = latest.filter(|old| new.term > old.term + 1)
                && grant(format!("who led between the terms {} and {}", old.term, new.term))
            {
                periods.push((old.time.saturating_sub(MARGIN), new.time + DEMOTION));
            }
            latest = latest.filter(|old| old.term > new.term).or(Some(new));
        }
        let rollback =
            |(from, until)| Rollback { times: None, ..Rollback::new(self.allowance, None, from, until) };
        periods.into_iter().map(rollback).collect()
    }

    /// A rollback for each time that one address led to another leader than before.
    fn moves(&self) -> Vec<Rollback<'a>> {
        let (mut last, mut all) = (None::<&NodeSample>, Vec::new());
        let samples = if self.timeline.has_moving_addresses { self.timeline.samples } else { &[] };
        for new in samples.iter().filter(|sample| sample.role == Role::Leader) {
            let Some(old) =
                last.replace(new).filter(|old| old.node == new.node && old.incarnation != new.incarnation)
            else {
                continue;
            };
            // A server may have another name after a restart. And clients may stay connected to the old one for longer than the observer.
            let earlier = || samples.iter().take_while(|sample| sample.time < new.time);
            let is_shown = earlier().any(|sample| sample.incarnation == new.incarnation)
                || earlier()
                    .all(|sample| sample.time < old.time || sample.node != new.node || sample.is_answer());
            let what =
                || format!("which server answered the clients of {} around {}", new.node, seconds(new.time));
            let is_assumed = self.timeline.assumptions.grant(Unknown::Failover, what);
            let fault =
                self.absences.iter().map(|absence| absence.cause).rfind(|cause| cause.begins() <= new.time);
            let after = fault.map(|cause| format!(", after {}", cause.named())).unwrap_or_default();
            let cause =
                format!("the failover behind the address of {} at {}{after}", new.node, seconds(new.time));
            let from = old.time.saturating_sub(MARGIN + DEMOTION);
            let may_linger = is_assumed && self.timeline.replicas.len() < NODES_MIN;
            let until = new.time + if may_linger { CATCH_UP } else { MARGIN };
            all.extend((is_shown || is_assumed).then(|| Rollback {
                caused_at: fault.map_or(from, Cause::begins),
                times: (!may_linger).then_some(1),
                ..Rollback::new(self.allowance, Some(cause), from, until)
            }));
        }
        all
    }

    /// The rollback from `old`, which is one of the `earlier` leaders, to `new`.
    fn failover(
        &self,
        earlier: &[Leadership<'a>],
        old: &Leadership<'a>,
        new: &Leadership<'a>,
    ) -> Rollback<'a> {
        let from = old.certain_until.min(new.began_after);
        let until =
            if old.until > new.from { old.until.min(new.until).saturating_add(DEMOTION) } else { new.from };
        let faults = self.absences.iter().filter(|absence| {
            let cause = absence.cause;
            cause.begins() <= new.from
                && absence.until >= from
                && (cause.hits(old.node) || cause.hits(new.node))
        });
        let fault = faults.max_by_key(|absence| (absence.cause.hits(old.node), absence.cause.begins()));
        let after = fault.map(|absence| format!(", after {}", absence.cause.named()));
        let cause = format!(
            "the failover from {} to {} at {}{}",
            old.node,
            new.node,
            seconds(new.from),
            after.unwrap_or_default()
        );
        let mut rollback = Rollback {
            caused_at: fault.map_or(new.from, |absence| absence.cause.begins()),
            // A leader that is silent leads no more, though it may answer when it is back.
            settled: until.min(old.last_seen.max(new.from) + DEMOTION),
            late: vec![(old.node, until)],
            old: earlier.iter().map(tenure).collect(),
            ..Rollback::new(self.allowance, Some(cause), from, until)
        };
        if old.last_seen > new.until {
            rollback.undo();
        }
        // A leader that gives way again may be a former one that has returned with an old state.
        if rollback.is_loss() || !rollback.is_undone {
            rollback.new = Some(tenure(new));
        }
        if rollback.is_loss() && !rollback.is_undone {
            let replication = &self.timeline.replication;
            let copied = earlier.iter().filter_map(|one| replication.copied_until(one, new)).max();
            rollback.keeps_until = copied.unwrap_or(0).saturating_sub(MARGIN);
        }
        rollback
    }

    fn crashes(&self, after: Ending, of: Crashed, age: Option<Duration>) -> Vec<Rollback<'a>> {
        let (absences, replicas) = (self.absences.iter(), self.timeline.replicas.len());
        let needed = match of {
            Crashed::Any => 1,
            Crashed::Majority => replicas / 2 + 1,
            Crashed::All => replicas,
            Crashed::Leader => {
                let crashes = absences.map(|absence| absence.cause);
                return crashes
                    .filter(|cause| self.is_crash(*cause, after))
                    .flat_map(|crash| self.leaders_after(crash, age))
                    .collect();
            }
        };
        let rollbacks = absences.filter_map(|last| self.crash_of_several(last, after, needed, age));
        rollbacks.collect()
    }

    fn is_crash(&self, cause: Cause<'_>, ending: Ending) -> bool {
        ending.includes(cause.effect) && self.applies(|node| cause.hits(node), cause.begins())
    }

    /// The rollback if `needed` replicas lack writes from the beginning of the `last` absence on: some have ended in this way, and other
    /// faults have kept the writes from the others. Later faults do not count.
    fn crash_of_several(
        &self,
        last: &'t Absence<'a>,
        ending: Ending,
        needed: usize,
        age: Option<Duration>,
    ) -> Option<Rollback<'a>> {
        let (from, replicas) = (last.cause.begins(), self.timeline.replicas);
        let hit = |absences: &[&Absence<'_>]| {
            let is_hit = |node: &&String| absences.iter().any(|absence| absence.cause.hits(node));
            replicas.iter().filter(is_hit).count()
        };
        let those = |is_meant: &dyn Fn(&Absence<'a>) -> bool| -> Vec<&'t Absence<'a>> {
            let away = self.absences.iter().filter(|one| one.covers(from) && hit(&[*one]) > 0);
            away.filter(|one| is_meant(one)).collect()
        };
        let is_crash = |absence: &Absence<'_>| self.is_crash(absence.cause, ending);
        let suffice = |away: &[&Absence<'_>]| hit(away) >= needed && away.iter().any(|one| is_crash(one));
        let (away, crashed) = (those(&|_| true), those(&is_crash));
        let adds_nothing = !is_crash(last) && suffice(&those(&|one| !std::ptr::eq(one, last)));
        if hit(&[last]) == 0 || !suffice(&away) || adds_nothing {
            return None;
        }
        // A node that has not crashed lacks only the writes since its fault began.
        let lacks_from = |absence: &Absence<'_>| match absence.cause.window.injecting {
            _ if is_crash(absence) => 0,
            began => began.saturating_sub(MARGIN),
        };
        let mut bounds = Vec::from_iter(away.iter().map(|one| lacks_from(one)));
        bounds.sort_unstable();
        let (lacks_since, lacking) = bounds
            .into_iter()
            .map(|bound| (bound, those(&|one| lacks_from(one) <= bound)))
            .find(|(_, lacking)| suffice(lacking))?;
        let healed = lacking.iter().map(|one| one.cause.healed()).max()?;
        // While another node has the writes, their loss may show only when one that lacks them takes over.
        let takeovers = lacking.iter().filter(|_| hit(&crashed) < replicas.len()).filter_map(|one| {
            let leaders = self.timeline.leaderships();
            let mut own =
                leaders.iter().filter(|leader| one.cause.hits(leader.node) && one.covers(leader.from));
            let at = if leaders.is_empty() { one.until } else { own.next()?.from };
            let is_known = at <= one.certain_until && !leaders.is_empty();
            (at > healed && (is_known || self.timeline.assumptions.grant(Unknown::Lag, || one.cause.named())))
                .then_some(at)
        });
        let until = takeovers.fold(healed, Nanos::max);
        let unsynced_since = crashed.iter().map(|one| self.unsynced_since(one.cause, age)).min()?;
        let crash = crashed.iter().max_by_key(|one| one.cause.begins())?;
        let is_shown = suffice(&those(&|one| one.certain_until >= from));
        let earliest = away.iter().min_by_key(|one| one.certain_until)?;
        (is_shown || self.timeline.assumptions.grant(Unknown::Lag, || earliest.cause.named())).then(|| {
            Rollback {
                keeps_until: lacks_since.max(unsynced_since),
                is_per_key: crashed.iter().any(|one| loses_in_any_order(one.cause)),
                ..Rollback::new(self.allowance, Some(crash.cause.named()), from, until.max(from))
            }
        })
    }

    /// A rollback for each time that a target of a crash began to lead before it had caught up with another leader.
    fn leaders_after(&self, crash: Cause<'a>, age: Option<Duration>) -> Vec<Rollback<'a>> {
        let (replication, restart) = (&self.timeline.replication, crash.restarts());
        let mut rollbacks = Vec::new();
        for node in &crash.window.targets {
            let caught_up = if replication.has_indexes() {
                replication.caught_up(node, crash.healed()).unwrap_or(Nanos::MAX)
            } else {
                crash.healed().saturating_add(CATCH_UP)
            };
            let (own, others): (Vec<_>, Vec<_>) =
                replication.leaderships.iter().partition(|one| one.node == node);
            for leader in own.into_iter().filter(|one| (restart..=caught_up).contains(&one.from)) {
                let mut rollback = Rollback {
                    keeps_until: self.unsynced_since(crash, age),
                    is_per_key: loses_in_any_order(crash),
                    new: Some(tenure(leader)),
                    ..Rollback::new(
                        self.allowance,
                        Some(crash.named()),
                        restart.max(leader.began_after),
                        leader.from,
                    )
                };
                if replication.prevails(leader) {
                    // From then on, the node lacks nothing that the cluster has.
                    rollbacks.push(rollback);
                    break;
                }
                rollback.undo();
                rollback.settled = leader.until.saturating_add(DEMOTION);
                rollback.period.until = rollback.settled;
                rollback.old = others.iter().map(|other| tenure(other)).collect();
                rollbacks.push(rollback);
            }
        }
        rollbacks
    }

    /// Since when the targets of a crash may not have synced, if they do so within `age` while they can.
    fn unsynced_since(&self, crash: Cause<'_>, age: Option<Duration>) -> Nanos {
        let Some(age) = age else { return 0 };
        let (age, crashed) = (age.as_nanos() as Nanos + MARGIN, crash.window.injecting);
        let hits_target = |fault: &Cause<'_>| fault.window.targets.iter().any(|node| crash.hits(node));
        let blocks = |fault: &Cause<'_>| fault.effect.blocks_syncs || fault.effect.alters_files();
        let causes = self.absences.iter().map(|absence| absence.cause);
        let earlier = causes.filter(|fault| fault.window.injecting < crashed);
        let mut blocking: Vec<Cause<'_>> = earlier.filter(blocks).filter(hits_target).collect();
        blocking.sort_by_key(|fault| Reverse(fault.window.injecting));
        blocking.into_iter().fold(crashed.saturating_sub(age), |from, fault| {
            if fault.healed() >= from { fault.window.injecting.saturating_sub(age) } else { from }
        })
    }
}

/// Whether a crash has dropped unsynced data, which a disk writes in any order.
fn loses_in_any_order(crash: Cause<'_>) -> bool {
    Ending::PowerLoss.includes(crash.effect)
}
