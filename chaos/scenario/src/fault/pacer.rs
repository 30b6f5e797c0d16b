//! Makes a run wait for a store that is slower than its scenario expects.
//!
//! The first fault waits for the writes that a verdict needs before it, which are late on a busy machine.
//!
//! The load goes on until the faults are over and the store has recovered, or has missed its deadline. In an *adaptive* run the schedule
//! waits as well: its clock stops while a fault is injected or healed, and wherever it leaves the reference store time to recover, until
//! this store has done so. After one missed deadline nothing waits any more.

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use engine::clock::RunClock;
use judge::facts::Deadline;
use record::{Event, EventKind, Function, Nanos};

use super::Obligations;
use crate::monitor::SAMPLE_INTERVAL;
use crate::testbed::Testbed;

const SECOND: Nanos = 1_000_000_000;
/// A store has recovered when it has acknowledged so many new writes. The check `traffic` needs them after the faults.
const RECOVERY_WRITES: usize = 10;
/// Steps that follow each other faster are meant to hit a store that has not recovered.
const RECOVERY_GAP: Nanos = 3 * SECOND / 2;
/// After a late recovery, clients get this time to notice what it has done.
const AFTERMATH: Nanos = SECOND;
/// The run waits this long past a deadline, so that the history shows that the deadline was missed.
const MARGIN: Nanos = 2 * SECOND;
/// How long a run waits for the few operations without which it is inconclusive: before its first fault, and again at its end.
pub const TRAFFIC_PATIENCE: Nanos = 10 * SECOND;

/// Follows the load and the faults of a run. Clones share their state.
#[derive(Clone)]
pub struct Pacer(Arc<Mutex<State>>);

struct State {
    deadline: Deadline,
    is_adaptive: bool,
    /// The start of the open write of each process.
    open: HashMap<u64, Nanos>,
    /// The starts of the last acknowledged writes.
    acknowledged: VecDeque<Nanos>,
    /// When the last fault was injected or healed.
    last_step: Nanos,
    /// For how long the clock of the schedule has stopped.
    delay: Nanos,
    are_faults_over: bool,
    is_load_over: bool,
    has_missed_deadline: bool,
    /// False once the store has served for a whole deadline without the leader that was waited for.
    elects: bool,
}

/// The next step of the schedule.
pub(super) struct Step<'a> {
    pub(super) obligations: &'a Obligations,
    /// The nodes that the faults in force keep from serving; `None` if the store need not serve.
    pub(super) impaired: Option<BTreeSet<usize>>,
    pub(super) needs_leader: bool,
    /// Whether an impaired leader has to be replaced. One with a bad disk may stay as long as it serves.
    pub(super) expects_election: bool,
}

impl State {
    fn has_writes_since(&self, since: Nanos) -> bool {
        self.acknowledged.len() == RECOVERY_WRITES && self.acknowledged.iter().all(|start| *start >= since)
    }

    fn has_recovered(&self) -> bool {
        self.has_writes_since(self.last_step)
    }

    fn is_late(&self, now: Nanos) -> bool {
        now > self.last_step + self.deadline.limit.as_nanos() as Nanos + MARGIN
    }
}

impl Pacer {
    /// A pacer that only prolongs the load.
    pub fn new(deadline: Deadline) -> Pacer {
        Pacer(Arc::new(Mutex::new(State {
            deadline,
            is_adaptive: false,
            open: HashMap::new(),
            acknowledged: VecDeque::new(),
            last_step: 0,
            delay: 0,
            are_faults_over: false,
            is_load_over: false,
            has_missed_deadline: false,
            elects: true,
        })))
    }

    /// Makes the schedule wait too.
    pub fn adapt(&self) {
        self.lock().is_adaptive = true;
    }

    /// Takes the next event of the history.
    pub fn follow(&self, event: &Event) {
        if event.f == Function::Read {
            return;
        }
        let mut state = self.lock();
        if event.kind == EventKind::Invoke {
            state.open.insert(event.process, event.time);
        } else if let (Some(start), EventKind::Ok) = (state.open.remove(&event.process), event.kind) {
            if state.acknowledged.len() == RECOVERY_WRITES {
                state.acknowledged.pop_front();
            }
            state.acknowledged.push_back(start);
        }
    }

    /// The deadline for a recovery.
    pub fn deadline(&self) -> Deadline {
        self.lock().deadline.clone()
    }

    /// Whether the store has failed to recover in time, and need not be waited for any more.
    pub fn has_missed_deadline(&self, now: Nanos) -> bool {
        let state = self.lock();
        state.has_missed_deadline || (state.is_late(now) && !state.has_recovered())
    }

    /// Whether the store has acknowledged as many writes as a run without faults needs.
    pub fn has_seen_writes(&self) -> bool {
        self.lock().has_writes_since(0)
    }

    /// By how much the schedule is late.
    pub fn delay(&self) -> Nanos {
        self.lock().delay
    }

    /// Before the first fault, waits until the store has acknowledged some writes. Returns false if the run is to end.
    pub(super) async fn before_all(&self, testbed: &mut impl Testbed) -> bool {
        let waits = |state: &State| !state.has_recovered() && state.delay < TRAFFIC_PATIENCE;
        while waits(&self.lock()) {
            let now = testbed.now();
            if !testbed.wait_until(now + SAMPLE_INTERVAL.as_nanos() as Nanos).await {
                return false;
            }
            self.lock().delay += testbed.now() - now;
        }
        true
    }

    /// Waits until the store is ready for a step. Returns false if the run is to end.
    pub(super) async fn before(&self, testbed: &mut impl Testbed, step: Step<'_>) -> bool {
        let from = testbed.now();
        let (impaired, needs_recovery) = {
            let state = self.lock();
            match step.impaired.filter(|_| state.is_adaptive && !state.has_missed_deadline) {
                Some(impaired) => (impaired, from >= state.last_step + RECOVERY_GAP),
                None => return true,
            }
        };
        let mut has_waited = false;
        loop {
            let now = testbed.now();
            let has_leader = match testbed.monitor().leader() {
                Some(leader) => !(needs_recovery && step.expects_election && impaired.contains(&leader)),
                None => !step.needs_leader,
            };
            let last_step = self.lock().last_step;
            let owes = step.obligations.owes(testbed, last_step, &impaired);
            {
                let mut state = self.lock();
                let serves = !needs_recovery || (state.has_recovered() && !owes);
                if serves && (has_leader || !state.elects) {
                    break;
                }
                if state.is_late(now) || !testbed.staying_down().is_empty() {
                    (state.has_missed_deadline, state.elects) = (!serves, false);
                    state.delay += now - from;
                    return true;
                }
            }
            has_waited = true;
            if !testbed.wait_until(now + SAMPLE_INTERVAL.as_nanos() as Nanos).await {
                return false;
            }
        }
        if !has_waited {
            return true;
        }
        let goes_on = !needs_recovery || testbed.wait_until(testbed.now() + AFTERMATH).await;
        self.lock().delay += testbed.now() - from;
        goes_on
    }

    /// Records that a step took this period.
    pub(super) fn after(&self, from: Nanos, until: Nanos) {
        let mut state = self.lock();
        state.last_step = until;
        if state.is_adaptive {
            state.delay += until - from;
        }
    }

    /// After the last step, waits until every node serves and has caught up, or is late. A load that ended earlier could not show that.
    pub(super) async fn after_all(&self, testbed: &mut impl Testbed, obligations: &Obligations) {
        loop {
            let now = testbed.now();
            let (since, is_decided) = {
                let state = self.lock();
                (state.last_step, state.is_load_over || state.has_missed_deadline || state.is_late(now))
            };
            if is_decided
                || !testbed.staying_down().is_empty()
                || !obligations.owes(testbed, since, &BTreeSet::new())
                || !testbed.wait_until(now + SAMPLE_INTERVAL.as_nanos() as Nanos).await
            {
                return;
            }
        }
    }

    /// No further step follows.
    pub fn end_faults(&self) {
        self.lock().are_faults_over = true;
    }

    /// Waits until the load may end, which was planned for `end`. With `awaits_recovery`, that is not before the store has recovered
    /// from the last fault.
    pub async fn end_of_load(&self, clock: RunClock, end: Nanos, awaits_recovery: bool) {
        while !self.may_end(clock.now(), end, awaits_recovery) {
            tokio::time::sleep(SAMPLE_INTERVAL / 5).await;
        }
        self.lock().is_load_over = true;
    }

    fn may_end(&self, now: Nanos, end: Nanos, awaits_recovery: bool) -> bool {
        let state = self.lock();
        let is_decided = || state.has_recovered() || state.has_missed_deadline || state.is_late(now);
        now >= end + state.delay && (!awaits_recovery || (state.are_faults_over && is_decided()))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no thread panics while it holds the lock")
    }
}

#[cfg(test)]
mod tests {
    use record::Value;

    use super::*;

    #[test]
    fn the_load_goes_on_until_the_store_has_recovered_or_is_late() {
        let pacer = Pacer::new(Deadline::measured(Some(std::time::Duration::ZERO), None));
        let write = |at: Nanos| {
            for kind in [EventKind::Invoke, EventKind::Ok] {
                pacer.follow(&Event::bare(
                    0,
                    kind,
                    Function::Write,
                    "k".to_owned(),
                    Value::Absent,
                    at * SECOND,
                ));
            }
        };
        let may_end = |at: Nanos| pacer.may_end(at * SECOND, 10 * SECOND, true);
        (0..RECOVERY_WRITES).for_each(|_| write(1));
        assert!(!may_end(11), "a fault is still to be healed");
        assert!(pacer.may_end(11 * SECOND, 10 * SECOND, false));
        pacer.after(4 * SECOND, 25 * SECOND);
        pacer.end_faults();
        assert!(!may_end(25 + 60) && may_end(25 + 63), "a slow restart earns no time");
        (0..RECOVERY_WRITES).for_each(|_| write(30));
        assert!(may_end(30));
    }
}
