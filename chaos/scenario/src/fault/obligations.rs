//! The liveness that a store has to show right now. A run waits for it until the deadline, so that the record shows any miss.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use analysis::timeline::{Assumptions, Needs, Tolerance};
use judge::fault::{Conduct, Data, InjectedFault, Setting, availability};
use record::requests::Act;
use record::{Nanos, NodeSample};

use crate::testbed::{Result, Testbed};

/// The run waits this long past a deadline, so that the history shows that the deadline was missed.
const MARGIN: Duration = Duration::from_secs(2);
/// A request is repeated so many times within the deadline.
const ATTEMPTS_PER_DEADLINE: u32 = 20;

/// What a run waits for from its store, and for how long.
#[derive(Debug)]
pub struct Obligations {
    pub deadline: Duration,
    tolerance: Tolerance,
    /// Whether the indexes of the nodes tell which of them is behind.
    compares_indexes: bool,
    /// The last result of [`Obligations::due_nodes`], which is too slow for every poll.
    due: Mutex<Option<Due>>,
}

/// When the faults last changed, and the nodes that have had to serve since; `None` without a majority.
type Due = (Nanos, Option<Vec<usize>>);

impl Obligations {
    pub fn new(deadline: Duration, tolerance: Tolerance, compares_indexes: bool) -> Obligations {
        Obligations { deadline, tolerance, compares_indexes, due: Mutex::default() }
    }

    /// How long all nodes have to serve before the store can lose one again.
    pub(super) fn settle_time(&self) -> Nanos {
        self.tolerance.settle_time.unwrap_or_default().as_nanos() as Nanos
    }

    /// When the run stops waiting for something that has been due since then.
    pub(super) fn patience_ends(&self, since: Nanos) -> Nanos {
        since + (self.deadline + MARGIN).as_nanos() as Nanos
    }

    /// With all faults healed: the nodes that have not served, or not caught up, after `since`.
    pub(super) fn unready_nodes(&self, testbed: &impl Testbed, since: Nanos) -> Vec<usize> {
        let (silent, events) = (testbed.not_serving(since), testbed.monitor().events());
        let is_unready = |node: &usize| {
            silent.contains(node)
                || events.answers(|answers| {
                    answers.node_owes(*node, since)
                        || (self.compares_indexes && answers.is_behind(*node, since))
                })
        };
        (0..testbed.running().len()).filter(is_unready).collect()
    }

    /// Whether reads, a shard or a node that is not `excused` have not served `since` the last fault, as they did before the first. Without any
    /// fault in force, all nodes also have to have caught up.
    pub(super) fn owes(&self, testbed: &impl Testbed, since: Nanos, excused: &BTreeSet<usize>) -> bool {
        let (running, compares_indexes) = (testbed.running(), self.compares_indexes && excused.is_empty());
        let mut nodes = (0..running.len()).filter(|node| running[*node] && !excused.contains(node));
        let events = testbed.monitor().events();
        events.shard_owes(since)
            || events.answers(|answers| {
                answers.owes_reads(since)
                    || nodes.any(|node| {
                        answers.node_owes(node, since) || (compares_indexes && answers.is_behind(node, since))
                    })
            })
    }

    /// Whether the store has to serve with the faults so far, has not done so `since` they last changed, and still has time.
    pub(super) fn is_pending<'a>(
        &self,
        testbed: &impl Testbed,
        since: Nanos,
        faults: impl Iterator<Item = InjectedFault<'a>>,
    ) -> bool {
        // After a crash, a missed deadline adds nothing to the verdict.
        if testbed.now() >= self.patience_ends(since) || !testbed.staying_down().is_empty() {
            return false;
        }
        let mut due = self.due.lock().unwrap_or_else(PoisonError::into_inner);
        due.take_if(|(changed, _)| *changed != since);
        let (_, Some(nodes)) = due.get_or_insert_with(|| (since, self.due_nodes(testbed, faults))) else {
            return false;
        };
        let events = testbed.monitor().events();
        events.owes_write(since)
            || events.answers(|answers| {
                answers.owes_reads(since) || nodes.iter().any(|node| answers.node_owes(*node, since))
            })
    }

    /// The nodes that need not serve with the faults so far; `None` if the cluster need not.
    pub(super) fn excused_nodes<'a>(
        &self,
        testbed: &impl Testbed,
        faults: impl Iterator<Item = InjectedFault<'a>>,
    ) -> Option<BTreeSet<usize>> {
        let due = self.due_nodes(testbed, faults)?;
        Some((0..testbed.running().len()).filter(|node| !due.contains(node)).collect())
    }

    /// The nodes that have to serve once the faults that are being healed are over; `None` if no majority is available.
    fn due_nodes<'a>(
        &self,
        testbed: &impl Testbed,
        faults: impl Iterator<Item = InjectedFault<'a>>,
    ) -> Option<Vec<usize>> {
        let damages = |injected: &InjectedFault<'_>| injected.fault.effects.data != Data::Kept;
        let unsettles = |injected: &InjectedFault<'_>| {
            self.tolerance.settle_time.is_some() && injected.window.healed.is_some()
        };
        let relevant = faults
            .filter(|injected| injected.window.healing.is_none() || damages(injected) || unsettles(injected));
        let relevant: Vec<InjectedFault<'_>> = relevant.collect();
        let names: Vec<String> = (0..testbed.running().len()).map(|node| testbed.name(node)).collect();
        let log = testbed.monitor().log();
        let availability = |samples: &[NodeSample]| {
            let setting = Setting {
                nodes: &names,
                without_data: &[],
                may_have_more_nodes: false,
                tolerance: self.tolerance,
                samples,
                has_one_log: true,
                // A run waits only for what is certainly due.
                load: u64::MAX,
                first_served: &|_, at| Some(at),
                assumptions: &Assumptions::all(),
            };
            availability(&relevant, setting)
        };
        let availability = if relevant.iter().any(damages) {
            log.with_samples(availability)
        } else {
            let mut last: Vec<_> = (0..names.len()).filter_map(|node| log.last_sample(node)).collect();
            last.sort_by_key(|sample| sample.time);
            availability(&last)
        };
        let is_due = |needs| {
            let stretches = availability.stretches(needs);
            stretches.last().is_some_and(|last| last.until == Nanos::MAX)
        };
        let nodes = (0..names.len()).filter(|node| is_due(Needs::Node(&names[*node])));
        is_due(Needs::Majority).then(|| nodes.collect())
    }

    /// Whether nothing but requests of an operator has happened to the cluster for a whole deadline.
    pub(super) fn is_calm<'a>(
        &self,
        mut faults: impl Iterator<Item = InjectedFault<'a>>,
        now: Nanos,
    ) -> bool {
        let deadline = self.deadline.as_nanos() as Nanos;
        faults.all(|injected| {
            injected.fault.request.is_some()
                || injected.window.healed.is_some_and(|healed| healed + deadline <= now)
        })
    }

    /// What a fault has asked for, if the store has to do that in the end. Other stores may take snapshots only when they see fit, and
    /// one that has to settle cannot make just any node its leader.
    pub(super) fn owed(&self, fault: Conduct) -> Option<Act> {
        match fault.request? {
            Act::Transfer if self.tolerance.settle_time.is_none() => Some(Act::Transfer),
            Act::Snapshot if self.tolerance.is_reference => Some(Act::Snapshot),
            _ => None,
        }
    }

    /// Repeats the transfer or snapshot that a fault has requested for `node` in vain. A single one may fail in any
    /// store, for example if the node is behind.
    pub(super) async fn repeat(&self, testbed: &mut impl Testbed, act: Act, node: usize) -> Result {
        if leads_already(testbed, act, node) || !testbed.running()[node] {
            return Ok(());
        }
        let (requests, name) = (testbed.monitor().log().requests().clone(), testbed.name(node));
        requests.begin(act, &name, testbed.now());
        let done = self.request_until_done(testbed, act, node).await;
        requests.end(&name, testbed.now(), matches!(done, Ok(true)));
        done.map(drop)
    }

    async fn request_until_done(&self, testbed: &mut impl Testbed, act: Act, node: usize) -> Result<bool> {
        let end = self.patience_ends(testbed.now());
        let pause = (self.deadline / ATTEMPTS_PER_DEADLINE).as_nanos() as Nanos;
        while testbed.now() < end {
            if testbed.request(act, node).await?.iter().any(|evidence| evidence.effective) {
                return Ok(true);
            }
            if !testbed.wait_until(testbed.now() + pause).await {
                break;
            }
            if leads_already(testbed, act, node) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn leads_already(testbed: &impl Testbed, act: Act, node: usize) -> bool {
    act == Act::Transfer && testbed.monitor().leader() == Some(node)
}
