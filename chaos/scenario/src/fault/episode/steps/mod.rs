//! Decides when the steps of one run of an episode begin and end, and which nodes they hit.
//!
//! A `kill` that is `after` a cut should leave the cluster no time to repair itself, so it comes just before the cut is healed. Steps
//! that are due at the same moment follow each other in this order: nodes are restarted and resumed; crashes, pauses and cuts begin;
//! other faults end. No step waits for a kill, a stop or a restart to finish, so it can hit a node that is still starting.

mod breakpoints;
mod orders;
mod restarts;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use record::nanos::to_nanos;
use record::{EpisodeRun, Nanos, StepRun};

use super::order::{Faults, Order, Wakeup};
use super::roles::{Choice, Inheritance, Missing, Roles};
use super::{Episode, NodeSelector, Relation, Step, Trigger};
use crate::fault::injector::HEAL_TIMEOUT;
use crate::fault::target::TargetPicker;
use crate::syntax::Occurrence;
use crate::testbed::{Awaited, ClusterEvent, Testbed};
use breakpoints::Breakpoint;

/// The polling interval for changes that raise no event: conditions, and the end of a healing.
pub(super) const POLL_INTERVAL: Nanos = 10_000_000;

/// One run of an episode, or the background.
pub(super) struct Steps {
    episode: Arc<Episode>,
    /// The index of the first step among the scenario's listed faults, background and episode steps; and how often the episode has run
    /// before.
    first_line: (usize, u32),
    failover_time: Duration,
    roles: Roles,
    picker: TargetPicker,
    progress: Vec<Progress>,
    /// Whether the steps without a length stay in force, although the others are over.
    pub(super) holds: bool,
    /// Set if a fault was still not healed after its deadline.
    pub(super) is_stuck: bool,
    /// The injected or skipped steps that are not in the record yet. Each has the number of its fault.
    pub(super) ran: Vec<StepRun>,
    recorded_successor: Option<usize>,
}

#[derive(Default)]
struct Progress {
    state: State,
    anchor: Option<(Relation, usize)>,
    /// If the step begins `during` another one: its random offset, as a share of that step's length.
    share: f64,
    seed: u64,
    number: usize,
    /// The event that has set the step off.
    source: Option<ClusterEvent>,
    breakpoint: Breakpoint,
    /// The node that has reached the breakpoint.
    held: Option<usize>,
    began: Option<Nanos>,
    /// When the step ended, for the steps that begin `after` it.
    ended: Option<Nanos>,
    /// The nodes that the step has hit.
    nodes: Vec<usize>,
    /// Whether the step begins again as soon as it is healed.
    is_renewed: bool,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum State {
    /// The step waits for another step, or for its `on`.
    #[default]
    Pending,
    /// The step begins at this time, or as soon as it has its nodes.
    Due(Nanos),
    Injecting,
    /// The fault is in force until this time at most; with `None`, until the other steps are over.
    InForce(Option<Nanos>),
    /// The fault is due to be healed. The flag says whether its `until` trigger fired.
    Ending(bool),
    /// The times of the first and the last attempt to heal the fault.
    Healing(Nanos, Nanos),
    Over,
    Skipped,
}

/// The action that is due for a step. Of several actions, the one with the lowest rank comes first.
enum Intent {
    Skip(String),
    /// Ends the outage of a node. This precedes injections, because the node may be the target of the next step.
    Restore,
    /// A crash or a cut comes before other faults end, so that the cluster cannot repair itself in between.
    Strike(Sides),
    Heal,
    /// Injects any other fault. This comes last, because it may need a working cluster.
    Request(Sides),
}

/// The nodes of a target, or of the two sides of `between`.
type Sides = Vec<Vec<usize>>;

impl Progress {
    /// Whether the step waits for nothing but the end of the other steps.
    fn is_done(&self) -> bool {
        matches!(self.state, State::InForce(None) | State::Over | State::Skipped)
    }
}

impl Intent {
    fn rank(&self) -> u8 {
        match self {
            Intent::Skip(_) => 0,
            Intent::Restore => 1,
            Intent::Strike(_) => 2,
            Intent::Heal => 3,
            Intent::Request(_) => 4,
        }
    }
}

impl Steps {
    /// Begins an episode now. `seed` decides all its random choices.
    pub(super) fn begin(
        episode: Episode,
        first_line: (usize, u32),
        failover_time: Duration,
        seed: u64,
        inheritance: &Inheritance,
        testbed: &impl Testbed,
    ) -> Steps {
        let mut picker = TargetPicker::new(seed);
        let roles = Roles::bind(&episode.roles, inheritance, testbed, &mut picker);
        let progress = episode.steps.iter().map(|step| Progress {
            anchor: step.anchor(&episode.steps),
            share: picker.rng().random(),
            seed: picker.rng().random(),
            ..Progress::default()
        });
        Steps {
            progress: progress.collect(),
            episode: Arc::new(episode),
            first_line,
            failover_time,
            roles,
            picker,
            holds: false,
            is_stuck: false,
            ran: Vec::new(),
            recorded_successor: None,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.progress.iter().all(|step| matches!(step.state, State::Over | State::Skipped))
    }

    /// A disk or clock fault ends with its process. Marks such steps for reinjection if a node of theirs has restarted, and returns whether
    /// there are any.
    pub(super) fn renew(&mut self, testbed: &impl Testbed) -> bool {
        for (step, progress) in self.episode.steps.iter().zip(&mut self.progress) {
            let restart = Awaited {
                kind: Occurrence::Restart,
                since: progress.began.map_or(0, |began| began + 1),
                nodes: progress.nodes.clone(),
            };
            let is_in_process = step.kind.node_effects().needs_fault_injection;
            if is_in_process && progress.state == State::InForce(None) && testbed.happened(&restart).is_some()
            {
                (progress.state, progress.is_renewed) = (State::Ending(false), true);
            }
        }
        self.progress.iter().any(|step| step.state == State::Ending(false))
    }

    /// The record of an episode that begins. `index` is the position of the episode in its scenario.
    pub(super) fn record(&mut self, index: usize, testbed: &impl Testbed) -> EpisodeRun {
        EpisodeRun {
            index,
            name: self.episode.name.value.clone(),
            began: self.roles.since(),
            roles: self.describe_roles(testbed),
            ended: None,
            steps: Vec::new(),
            load: None,
        }
    }

    /// Adds to `record` what has happened since the last update.
    pub(super) fn update(&mut self, record: &mut EpisodeRun, testbed: &impl Testbed) {
        // Nothing else changes who has a role.
        if self.roles.successor(testbed) != self.recorded_successor {
            record.roles = self.describe_roles(testbed);
        }
        record.ended = self.is_over().then(|| testbed.now());
        record.steps.append(&mut self.ran);
    }

    fn describe_roles(&mut self, testbed: &impl Testbed) -> BTreeMap<String, Vec<String>> {
        self.recorded_successor = self.roles.successor(testbed);
        let mut choice = Choice { picker: &mut self.picker, source: None };
        self.roles.describe(testbed, &mut choice)
    }

    /// What the next episode inherits, once this one is over. A step that lasts until the others are over only sets the scene.
    pub(super) fn bequeath(&mut self, testbed: &impl Testbed) -> Inheritance {
        let steps = self.episode.steps.iter().zip(&self.progress);
        let aimed = steps.filter(|(step, progress)| !step.is_open_ended() && !progress.nodes.is_empty());
        let last = aimed.max_by_key(|(_, progress)| progress.ended);
        let last_target = last.map(|(_, progress)| progress.nodes.clone()).unwrap_or_default();
        let mut choice = Choice { picker: &mut self.picker, source: None };
        self.roles.bequeath(last_target, testbed, &mut choice)
    }

    /// What is to be done now. If nothing is, and the episode is not over, `wakeup` says when that may change.
    pub(super) fn next(
        &mut self,
        testbed: &impl Testbed,
        faults: &Faults<'_>,
        wakeup: &mut Wakeup,
    ) -> Option<Order> {
        let (indexes, mut intents, mut are_done) = (0..self.progress.len(), Vec::new(), true);
        for index in indexes.clone() {
            if !self.progress[index].is_done() {
                if let Some(intent) = self.advance(index, testbed, faults, wakeup) {
                    intents.push((index, intent));
                }
                let progress = &self.progress[index];
                are_done &= progress.is_done()
                    || progress.state == State::Pending && self.episode.steps[index].is_armed();
            }
        }
        if !self.holds && are_done {
            let armed = self.progress.iter_mut().filter(|progress| progress.state == State::Pending);
            armed.for_each(|progress| progress.state = State::Over);
            // In reverse order, because faults can build on each other.
            let last = indexes.rev().find(|index| self.progress[*index].state == State::InForce(None));
            intents.extend(last.map(|index| (index, Intent::Heal)));
        }
        if let Some(order) = self.breakpoint_order() {
            return Some(order);
        }
        let (index, intent) = intents.into_iter().min_by_key(|(_, intent)| intent.rank())?;
        Some(match intent {
            Intent::Skip(why) => self.skip(index, why, testbed, faults.next_number),
            Intent::Strike(sides) | Intent::Request(sides) => {
                self.inject(index, sides, testbed, faults.next_number)
            }
            Intent::Restore | Intent::Heal => self.heal(index, testbed.now()),
        })
    }

    /// Advances the state of a step until it has to wait, or needs an action of the runner.
    fn advance(
        &mut self,
        index: usize,
        testbed: &impl Testbed,
        faults: &Faults<'_>,
        wakeup: &mut Wakeup,
    ) -> Option<Intent> {
        let (now, episode) = (testbed.now(), Arc::clone(&self.episode));
        let step = &episode.steps[index].value;
        let is_outage = || step.kind.node_effects().is_outage();
        let is_strike = || is_outage() || step.kind.on_links().is_some();
        let heal = || {
            if is_outage() { Intent::Restore } else { Intent::Heal }
        };
        loop {
            self.progress[index].state = match self.progress[index].state {
                State::Pending => match self.start(index, step, testbed, wakeup) {
                    Ok(start) => State::Due(start?),
                    Err(why) => return Some(Intent::Skip(why)),
                },
                State::Due(at) => {
                    return match self.aim(index, step, at, testbed, wakeup) {
                        Ok(Some(sides)) if is_strike() => Some(Intent::Strike(sides)),
                        Ok(sides) => sides.map(Intent::Request),
                        Err(why) => Some(Intent::Skip(why)),
                    };
                }
                State::Injecting if step.is_open_ended() => State::InForce(None),
                State::Injecting => State::InForce(Some(now + to_nanos(step.length_at(self.failover_time)))),
                State::InForce(end) => {
                    let (end, began) = (end?, self.progress[index].began?);
                    let until = step.until.as_ref();
                    let has_come =
                        until.is_some_and(|until| self.comes(until, began, index, testbed, wakeup).is_some());
                    if !has_come && now < end {
                        wakeup.by(end);
                        return None;
                    }
                    if step.hold && (faults.is_service_pending)() {
                        wakeup.by(now + POLL_INTERVAL);
                        return None;
                    }
                    // A request ends when it has succeeded or failed.
                    if !is_outage() && !step.length_at(self.failover_time).is_zero() {
                        self.progress[index].ended = Some(now);
                    }
                    State::Ending(has_come)
                }
                State::Ending(_) => return Some(heal()),
                State::Healing(first, last) => {
                    let is_healing = (faults.is_healing)(self.progress[index].number);
                    if is_healing && now < first + to_nanos(HEAL_TIMEOUT) {
                        wakeup.by(last + POLL_INTERVAL);
                        return (now >= last + POLL_INTERVAL).then(heal);
                    }
                    self.is_stuck |= is_healing;
                    self.progress[index].ended.get_or_insert(last);
                    if std::mem::take(&mut self.progress[index].is_renewed) {
                        State::Due(now)
                    } else {
                        State::Over
                    }
                }
                State::Over | State::Skipped => return None,
            };
        }
    }

    /// When a pending step begins, if that is known by now. An error is why it never does.
    fn start(
        &mut self,
        index: usize,
        step: &Step,
        testbed: &impl Testbed,
        wakeup: &mut Wakeup,
    ) -> Result<Option<Nanos>, String> {
        let (now, anchor) = (testbed.now(), self.progress[index].anchor);
        let from = match anchor {
            None => Some(self.roles.since()),
            Some((_, other)) if self.progress[other].state == State::Skipped => {
                return Err(format!("`{}` was skipped", self.id(other)));
            }
            Some((Relation::With | Relation::During, other)) => self.progress[other].began,
            Some((Relation::After, other)) => self.progress[other].ended,
        };
        let Some(from) = from else { return Ok(None) };
        let offset = step.offset.map(|offset| to_nanos(offset.at(self.failover_time)));
        let Some(on) = &step.on else {
            let at_random = self.enclosing(step).map_or(0, |other| {
                let length = self.episode.steps[other].length;
                let length = length.map_or(self.failover_time, |length| length.at(self.failover_time));
                to_nanos(length.mul_f64(self.progress[index].share))
            });
            return Ok(Some(from + offset.unwrap_or(at_random)));
        };
        let deadline = self.deadline(step, from);
        let earlier = anchor.map_or(index, |(_, other)| other);
        let come = if step.file_event().is_some() {
            self.want_breakpoint(index, step, testbed);
            wakeup.by(now + POLL_INTERVAL);
            let reached = testbed.reached(self.breakpoint_id(index));
            self.progress[index].held = reached.map(|reached| reached.node);
            reached.map(|reached| (reached.at.min(deadline), None))
        } else {
            self.comes(on, from, earlier, testbed, wakeup)
        };
        match come {
            Some((at, source)) if at <= deadline => {
                self.progress[index].source = source;
                Ok(Some(at + offset.unwrap_or(0)))
            }
            _ if step.is_armed() => Ok(None),
            _ if now >= deadline => Err(format!("`{}` did not come in time", on.value)),
            _ => {
                wakeup.by(deadline);
                Ok(None)
            }
        }
    }

    /// The step `during` which this one begins.
    fn enclosing(&self, step: &Step) -> Option<usize> {
        let (relation, other) = step.anchor(&self.episode.steps)?;
        (relation == Relation::During).then_some(other)
    }

    /// Until when a step waits that has begun to wait at `from`.
    fn deadline(&self, step: &Step, from: Nanos) -> Nanos {
        let own = from + to_nanos(step.wait_timeout(self.failover_time));
        let enclosing = self.enclosing(step).filter(|other| self.episode.steps[*other].length.is_some());
        match enclosing {
            // The end of the enclosing step wakes the runner anyway.
            Some(other) => {
                let end = self.progress[other].ended.unwrap_or(Nanos::MAX);
                step.within.map_or(end, |_| own.min(end))
            }
            None => own,
        }
    }

    /// When a trigger fired after `since`, and its event. The event that triggered the step `earlier` does not count again.
    fn comes(
        &mut self,
        trigger: &Trigger,
        since: Nanos,
        earlier: usize,
        testbed: &impl Testbed,
        wakeup: &mut Wakeup,
    ) -> Option<(Nanos, Option<ClusterEvent>)> {
        let now = testbed.now();
        let (kind, who) = match trigger {
            Trigger::Event(kind, who) => (*kind, who),
            // It has a breakpoint instead.
            Trigger::File(_) => return None,
            Trigger::Holds(condition) => {
                wakeup.awaits_condition = true;
                wakeup.by(now + POLL_INTERVAL);
                return testbed.monitor().holds(*condition).then_some((now, None));
            }
        };
        // A fixed seed makes every poll choose the same nodes.
        let mut choice = Choice { picker: &mut TargetPicker::new(self.progress[earlier].seed), source: None };
        let Ok(nodes) = self.roles.find(who.as_slice(), testbed, &mut choice) else {
            wakeup.awaits_condition = true;
            wakeup.by(now + POLL_INTERVAL);
            return None;
        };
        let used = self.progress[earlier].source.filter(|source| source.kind == kind);
        let since = used.map_or(since, |used| since.max(used.at + 1));
        let awaited = Awaited { kind, since, nodes };
        let event = testbed.happened(&awaited);
        wakeup.awaited.extend(event.is_none().then_some(awaited));
        event.map(|event| (event.at, Some(event)))
    }

    /// The nodes of a step that is due `at`, if it is to begin now. An error is why it never does.
    fn aim(
        &self,
        index: usize,
        step: &Step,
        at: Nanos,
        testbed: &impl Testbed,
        wakeup: &mut Wakeup,
    ) -> Result<Option<Sides>, String> {
        let now = testbed.now();
        if let Some(other) = self.enclosing(step)
            && self.progress[other].ended.is_some_and(|ended| ended < at)
        {
            return Err(format!("`{}` was over", self.id(other)));
        }
        if now < at {
            wakeup.by(at);
            return Ok(None);
        }
        let mut choice = Choice {
            picker: &mut TargetPicker::new(self.progress[index].seed),
            source: self.progress[index].source.map(|event| event.node).or(self.progress[index].held),
        };
        let (kind, mut sides) = (&step.kind, Sides::new());
        let via = step.kind.via().map(|via| (&via.value, true));
        for (names, is_via) in step.sides().map(|names| (names, false)).chain(via) {
            let effective = names.0.iter().map(|who| match who {
                NodeSelector::Target(target) => NodeSelector::Target(kind.effective_target(*target)),
                other => other.clone(),
            });
            match self.roles.find(&effective.collect::<Vec<_>>(), testbed, &mut choice) {
                Ok(mut nodes) => {
                    // Two roles may have turned out to be the same node.
                    nodes.retain(|node| is_via || sides.iter().all(|side| !side.contains(node)));
                    if nodes.is_empty() {
                        return Err("both sides are the same node".to_owned());
                    }
                    sides.push(nodes);
                }
                Err(Missing::Yet(_)) if now < self.deadline(step, at) => {
                    wakeup.by(now + POLL_INTERVAL);
                    let election = Awaited { kind: Occurrence::Election, since: now + 1, nodes: Vec::new() };
                    // A simulated history may be some nanoseconds ahead of the clock. Waiting for a recorded election would return at once.
                    let is_pending = testbed.happened(&election).is_none();
                    wakeup.awaited.extend(is_pending.then_some(election));
                    return Ok(None);
                }
                Err(Missing::Yet(why) | Missing::ForGood(why)) => return Err(why),
            }
        }
        Ok(Some(sides))
    }

    fn id(&self, index: usize) -> &str {
        self.episode.steps[index].id.as_ref().map_or("", |id| id.as_str())
    }
}
