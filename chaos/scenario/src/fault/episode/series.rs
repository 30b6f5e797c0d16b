//! Runs the episodes of a scenario one after the other, with the background around them and the waits between them.
//!
//! ```text
//! warm-up ─► background ─► episode ─► wait ─► episode … ─► background healed ─► wait ─► quiet phase
//! ```
//!
//! An episode with a [`Load`](super::Load) changes the shape of the load some time before its steps, and restores it some time after them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use engine::groups::Shape;
use record::nanos::to_nanos;
use record::{EpisodeRun, Episodes, LoadChange, Nanos, ServiceWait};

use super::order::{Faults, Order, Wakeup};
use super::roles::Inheritance;
use super::steps::{POLL_INTERVAL, Steps};
use super::{Episode, Step};
use crate::fault::Obligations;
use crate::syntax::{Occurrence, Spanned, Time};
use crate::testbed::{Awaited, Testbed};

/// Twice what the check `traffic` needs before and after the faults.
const QUIET_WRITES: usize = 20;
/// A quiet phase lasts `T`, but no longer than this once it has its writes.
const QUIET_MAX: Duration = Duration::from_secs(4);
/// Enough for the scans that a verdict needs, if the faults have left no time for them.
const LAST_QUIET_MIN: Duration = Duration::from_millis(1500);

/// The episodes of a run.
#[derive(Debug, Clone)]
pub struct EpisodePlan {
    pub background: Vec<Spanned<Step>>,
    pub episodes: Vec<Episode>,
    pub failover_time: Duration,
    /// The number of entries in the scenario's list of faults.
    pub listed: usize,
    /// Whether the nodes that an episode may restart have to show their services first.
    pub(crate) probes_before_restarts: bool,
    pub seed: u64,
}

/// The progress of an `EpisodePlan`.
pub struct Series {
    pub plan: EpisodePlan,
    /// While it is set, no episode begins but the first.
    pub last_episode: Arc<AtomicBool>,
    stage: Stage,
    background: Option<Steps>,
    /// The index of the next episode, and how often it has run.
    upcoming: (usize, u32),
    /// The change of the load for the next episode, until its steps begin.
    load: Option<LoadChange>,
    /// The number of episodes that had run before the last probes.
    probed_after: usize,
    /// What the last episode has left to the next.
    inheritance: Inheritance,
    record: Episodes,
}

enum Stage {
    New,
    /// Waits until every node has served since this time.
    Wait(Nanos, Then),
    /// Waits until this time, at which the store can fail over again, or the load has had its new shape for long enough.
    Settle(Nanos),
    /// Waits until enough writes were acknowledged since this time.
    Quiet(Nanos, Then),
    /// The next episode is chosen. The last one has ended at this time, unless the nodes were waited for since.
    Choose(Option<Nanos>),
    /// These nodes are probed, and then the episode is chosen again.
    Probe(Vec<usize>),
    Episode(Box<Steps>),
    /// The steps are over, and the load keeps its shape until this time.
    Restore(Nanos),
    /// Waits until the background is healed.
    Close,
    Over,
}

/// What follows a wait.
#[derive(Clone, Copy)]
enum Then {
    Background,
    Episode,
    End,
}

impl Series {
    pub fn new(plan: EpisodePlan) -> Series {
        Series {
            plan,
            last_episode: Arc::default(),
            stage: Stage::New,
            background: None,
            upcoming: (0, 0),
            load: None,
            probed_after: 0,
            inheritance: Inheritance::default(),
            record: Episodes::default(),
        }
    }

    pub fn is_over(&self) -> bool {
        matches!(self.stage, Stage::Over)
    }

    /// Since when the series has been waiting for the nodes, if it is.
    pub(crate) fn waits_since(&self) -> Option<Nanos> {
        match self.stage {
            Stage::Wait(since, _) => Some(since),
            _ => None,
        }
    }

    /// Restarts the wait for the nodes.
    pub(crate) fn wait_again(&mut self, now: Nanos) {
        if let Stage::Wait(since, _) = &mut self.stage {
            *since = now;
        }
    }

    /// Begins no further episode.
    pub(crate) fn end_early(&mut self) {
        self.stage = self.close();
    }

    /// What has happened so far. Each step has the number of its fault.
    pub fn into_record(self) -> Episodes {
        self.record
    }

    /// What is to be done now. If nothing is, and the series is not over, `wakeup` says when that may change. An episode begins only if it
    /// will be over by `end`.
    pub fn next(
        &mut self,
        testbed: &impl Testbed,
        faults: &Faults<'_>,
        end: Nanos,
        wakeup: &mut Wakeup,
    ) -> Option<Order> {
        let now = testbed.now();
        loop {
            if let Some(background) = &mut self.background
                && let Some(order) = background.next(testbed, faults, wakeup)
            {
                self.record.background.append(&mut background.ran);
                return Some(order);
            }
            self.stage = match &mut self.stage {
                Stage::New => Stage::Wait(now, Then::Background),
                &mut Stage::Wait(since, then) => {
                    self.wait(since, then, testbed, faults.obligations, wakeup)?
                }
                &mut Stage::Quiet(since, then) => {
                    self.be_quiet(since, then, testbed, faults.obligations, wakeup)?
                }
                &mut (Stage::Settle(until) | Stage::Restore(until)) if now < until => {
                    wakeup.by(until);
                    return None;
                }
                Stage::Settle(_) => Stage::Choose(None),
                Stage::Restore(_) => {
                    self.restore_load(testbed);
                    Stage::Choose(Some(now))
                }
                &mut Stage::Choose(ended) => self.choose(ended, end, testbed),
                Stage::Probe(nodes) => {
                    let order = Order::Probe(std::mem::take(nodes));
                    self.stage = Stage::Choose(None);
                    return Some(order);
                }
                Stage::Episode(steps) => {
                    let order = steps.next(testbed, faults, wakeup);
                    // The run may end at any time.
                    let record = self.record.runs.last_mut().expect("it was added at its start");
                    steps.update(record, testbed);
                    if order.is_some() || record.ended.is_none() {
                        return order;
                    }
                    self.inheritance = steps.bequeath(testbed);
                    if steps.is_stuck {
                        self.restore_load(testbed);
                        self.close()
                    } else {
                        let load = self.plan.episodes[record.index].load;
                        let after = load.and_then(|load| load.after).unwrap_or(Time::ZERO.into());
                        Stage::Restore(now + to_nanos(after.at(self.plan.failover_time)))
                    }
                }
                Stage::Close if self.background.as_ref().is_some_and(|steps| !steps.is_over()) => {
                    return None;
                }
                Stage::Close if self.record.waits.iter().any(|wait| !wait.has_ended) => Stage::Over,
                Stage::Close => Stage::Wait(now, Then::End),
                Stage::Over => return None,
            };
        }
    }

    fn wait(
        &mut self,
        since: Nanos,
        then: Then,
        testbed: &impl Testbed,
        obligations: &Obligations,
        wakeup: &mut Wakeup,
    ) -> Option<Stage> {
        let (now, unready) = (testbed.now(), || obligations.unready_nodes(testbed, since));
        let owes_reads = || testbed.monitor().events().answers(|answers| answers.owes_reads(since));
        let late = (testbed.cluster_serves(since) && !owes_reads()).then(unready);
        let has_ended = late.as_ref().is_some_and(Vec::is_empty);
        let down = testbed.staying_down();
        let is_decided = late.is_some_and(|late| late.iter().all(|node| down.contains(node)));
        if !is_decided && now < obligations.patience_ends(since) {
            wakeup.by(now + POLL_INTERVAL);
            return None;
        }
        let not_serving = unready().into_iter().filter(|_| !has_ended);
        self.record.waits.push(ServiceWait {
            from: since,
            until: now,
            has_ended,
            not_serving: not_serving.map(|node| testbed.name(node)).collect(),
        });
        Some(match then {
            _ if !has_ended => self.close(),
            Then::Episode => Stage::Settle(now + obligations.settle_time()),
            Then::Background | Then::End => Stage::Quiet(now, then),
        })
    }

    fn be_quiet(
        &mut self,
        since: Nanos,
        then: Then,
        testbed: &impl Testbed,
        obligations: &Obligations,
        wakeup: &mut Wakeup,
    ) -> Option<Stage> {
        let next_write = |since: Nanos| {
            let (kind, nodes) = (Occurrence::Acknowledgement, Vec::new());
            testbed.happened(&Awaited { kind, since, nodes }).map(|write| write.at + 1)
        };
        let has_writes = (0..QUIET_WRITES).try_fold(since, |since, _| next_write(since)).is_some();
        let length = if has_writes { self.plan.failover_time.min(QUIET_MAX) } else { obligations.deadline };
        let is_too_short = matches!(then, Then::End) && testbed.now() < since + to_nanos(LAST_QUIET_MIN);
        if is_too_short || testbed.now() < since + to_nanos(length) {
            wakeup.by(testbed.now() + POLL_INTERVAL);
            return None;
        }
        if matches!(then, Then::End) {
            return Some(Stage::Over);
        }
        testbed.monitor().events().answers(|answers| answers.learn());
        let background = Episode {
            name: "background".to_owned().into(),
            roles: BTreeMap::new(),
            steps: self.plan.background.clone(),
            load: None,
            wait: true,
            times: None,
            stream: None,
        };
        let plan = &self.plan;
        let mut steps = Steps::begin(
            background,
            (plan.listed, 0),
            plan.failover_time,
            plan.seed,
            &self.inheritance,
            testbed,
        );
        steps.holds = true;
        self.background = Some(steps);
        Some(Stage::Settle(since + obligations.settle_time()))
    }

    /// Begins the next episode that fits, or the wait before it.
    fn choose(&mut self, ended: Option<Nanos>, end: Nanos, testbed: &impl Testbed) -> Stage {
        if self.load.is_none() && !self.record.runs.is_empty() && self.last_episode.load(Ordering::Relaxed) {
            return self.close();
        }
        let plan = &self.plan;
        // Without episodes, the background lasts as long as the list of faults may.
        if plan.episodes.is_empty() && testbed.now() < end {
            return Stage::Settle(end);
        }
        while let Some(episode) = plan.episodes.get(self.upcoming.0) {
            let (index, repetition) = self.upcoming;
            let fits = || testbed.now() + to_nanos(episode.longest(plan.failover_time)) <= end;
            if repetition == episode.repetitions() || (self.load.is_none() && !fits()) {
                self.upcoming = (index + 1, 0);
                continue;
            }
            if let Some(ended) = ended.filter(|_| episode.wait) {
                return Stage::Wait(ended, Then::Episode);
            }
            if ended.is_none() && self.background.as_mut().is_some_and(|steps| steps.renew(testbed)) {
                return Stage::Choose(None);
            }
            let before: usize = plan.episodes[..index].iter().map(|episode| episode.steps.len()).sum();
            let first_line = (plan.listed + plan.background.len() + before, repetition);
            let seed = plan.seed_of(index, repetition);
            let mut steps = Steps::begin(
                episode.clone(),
                first_line,
                plan.failover_time,
                seed,
                &self.inheritance,
                testbed,
            );
            if plan.probes_before_restarts && ended.is_none() && self.probed_after < self.record.runs.len() {
                self.probed_after = self.record.runs.len();
                let nodes = steps.may_restart(testbed);
                if !nodes.is_empty() {
                    return Stage::Probe(nodes);
                }
            }
            if let Some(load) = episode.load.filter(|_| self.load.is_none()) {
                testbed.monitor().load_shape().replace(load.shape());
                self.load = Some(load.record(testbed.now()));
                // The writes of probes would end an idle period.
                self.probed_after = self.record.runs.len();
                let before = load.before.unwrap_or(Time::ZERO.into());
                return Stage::Settle(testbed.now() + to_nanos(before.at(plan.failover_time)));
            }
            self.upcoming.1 += 1;
            self.record.runs.push(EpisodeRun { load: self.load.take(), ..steps.record(index, testbed) });
            return Stage::Episode(Box::new(steps));
        }
        self.close()
    }

    /// Gives the load its usual shape again, if the last episode has changed it.
    fn restore_load(&mut self, testbed: &impl Testbed) {
        if let Some(change) = self.record.runs.last_mut().and_then(|run| run.load.as_mut()) {
            let counts = testbed.monitor().load_shape().replace(Shape::default());
            change.until = Some(testbed.now());
            (change.reads, change.writes, change.large_values) =
                (counts.reads, counts.writes, counts.large_values);
        }
    }

    fn close(&mut self) -> Stage {
        if let Some(background) = &mut self.background {
            background.holds = false;
        }
        Stage::Close
    }
}

impl EpisodePlan {
    /// The seed of one run of an episode. It does not depend on other episodes, unless they have its name and it has no `stream`.
    fn seed_of(&self, index: usize, repetition: u32) -> u64 {
        let episode = &self.episodes[index];
        let namesakes = self.episodes[..index].iter().filter(|other| other.name == episode.name);
        let stream: Vec<u64> = match episode.stream {
            Some(stream) => vec![stream.into()],
            None => episode.name.bytes().map(u64::from).chain([namesakes.count() as u64]).collect(),
        };
        // As in FNV-1a. The generator that gets the result spreads its bits.
        let words = [self.seed].into_iter().chain(stream).chain([repetition.into()]);
        words.fold(0xcbf2_9ce4_8422_2325, |hash: u64, word| (hash ^ word).wrapping_mul(0x0100_0000_01b3))
    }
}
