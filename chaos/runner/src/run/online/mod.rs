//! Checks responses and samples during a run, and stops everything at the first safety violation.
//!
//! The load generator passes every event of the history to the checker as it is recorded, on the same thread. That
//! takes about 0.2 µs per operation (`benches/online.rs`), as much as passing the event to another thread. In return,
//! no operation starts after the response that shows a violation, and the nodes are paused before that response is
//! even counted. Latencies are not affected, because they end when a response arrives.
//!
//! The observer passes every sample in the same way. Checking a sample costs about as much as reading it did.
//!
//! `grounds` decides which checks may stop a run. `values` needs no indexes, and `leaders` no built-in observer.

mod grounds;
mod leaders;
mod values;

use std::ops::ControlFlow;
use std::sync::{Arc, Mutex, MutexGuard};

use checker::{IndexOrder, Invariants};
use engine::clock::RunClock;
use engine::history::EventWatch;
use nodes::processes::wait_for_interrupt;
use record::{CheckName, Event, Halt, Nanos};
use scenario::monitor::OnSample;
use scenario::testbed::Freeze;
use tokio::sync::watch;

use self::leaders::ReportedLeaders;
use self::values::ValueOrder;

pub(super) use self::grounds::Grounds;
pub(super) use self::values::Missing;

/// The checker of one run. Clones share their state.
#[derive(Clone)]
pub(super) struct OnlineChecker {
    grounds: Grounds,
    state: Arc<Mutex<State>>,
    halted: watch::Receiver<bool>,
}

struct State {
    order: Option<IndexOrder>,
    leaders: Option<ReportedLeaders>,
    values: Option<ValueOrder>,
    freeze: Freeze,
    clock: RunClock,
    halt: Option<Halt>,
    /// After this, the nodes are never paused.
    is_finished: bool,
    halt_sender: watch::Sender<bool>,
}

impl OnlineChecker {
    pub(super) fn new(freeze: Freeze, clock: RunClock, grounds: Grounds) -> OnlineChecker {
        let (halt_sender, halted) = watch::channel(false);
        let state = State {
            order: grounds.indexes.then(IndexOrder::default),
            leaders: grounds.reported_leaders.then(ReportedLeaders::default),
            values: grounds.values.map(ValueOrder::new),
            freeze,
            clock,
            halt: None,
            is_finished: false,
            halt_sender,
        };
        OnlineChecker { grounds, state: Arc::new(Mutex::new(state)), halted }
    }

    /// The hook for the load generator, if anything may stop it. Only the values of the load are followed: after it, a stop saves no time.
    pub(super) fn event_hook(&self) -> Option<EventWatch> {
        let online = self.clone();
        let hook: EventWatch = Box::new(move |event| {
            online.check_event(event)?;
            let mut state = online.lock();
            match state.values.as_mut().and_then(|values| values.follow(event)) {
                Some(sentence) => state.stop_at(event, &sentence),
                None => ControlFlow::Continue(()),
            }
        });
        (self.grounds != Grounds::default()).then_some(hook)
    }

    /// A key that may be lost, if the store has acknowledged a write that began at `since` or later.
    pub(super) fn missing(&self, since: Nanos) -> Option<Missing> {
        self.lock().values.as_ref()?.missing(since)
    }

    /// The missing key was found at some node.
    pub(super) fn forget_missing(&self) {
        if let Some(values) = &mut self.lock().values {
            values.missing = None;
        }
    }

    /// Pauses the cluster, and names this key as the reason for which the load has ended.
    pub(super) fn stop_for(&self, missing: &Missing) {
        let mut state = self.lock();
        // A violation since then is found in the whole record, and must not make the load look complete.
        state.halt = None;
        state.stop(missing.seen, format!("{} ({})", missing.sentence, missing.key), None);
    }

    /// Tells the checker that a fault has begun.
    pub(super) fn note_fault(&self) {
        if let Some(leaders) = &mut self.lock().leaders {
            leaders.has_fault_begun = true;
        }
    }

    /// The hook for the observer. The first sample that violates one of the `invariants` pauses the cluster.
    /// `has_terms` says whether all leaders so far have named their terms.
    pub(super) fn sample_hook(
        &self,
        mut invariants: Invariants,
        has_terms: impl Fn() -> bool + Send + 'static,
    ) -> OnSample {
        let online = self.clone();
        if !self.grounds.invariants {
            return Box::new(move |sample| {
                let mut state = online.lock();
                if let Some(sentence) = state.leaders.as_mut().and_then(|leaders| leaders.follow(sample))
                    && has_terms()
                {
                    state.stop(sample.time, sentence, Some(CheckName::OneLeaderPerTerm.to_string()));
                }
            });
        }
        Box::new(move |sample| {
            if let Err(violation) = invariants.follow(sample) {
                let mut state = online.lock();
                state.stop(sample.time, violation.sentence, Some(violation.check.to_owned()));
            }
        })
    }

    /// Checks the next event. Pauses the cluster after a violation.
    pub(super) fn check_event(&self, event: &Event) -> ControlFlow<()> {
        let mut state = self.lock();
        if state.halt.is_some() {
            return ControlFlow::Break(());
        }
        let Some(Err(violation)) = state.order.as_mut().map(|order| order.follow(event)) else {
            return ControlFlow::Continue(());
        };
        state.stop_at(event, &violation.sentence)
    }

    /// The violation that paused the cluster, if any.
    pub(super) fn halt(&self) -> Option<Halt> {
        self.lock().halt.clone()
    }

    /// Stops checking, and returns the violation that paused the cluster, if any.
    pub(super) fn finish(&self) -> Option<Halt> {
        let mut state = self.lock();
        state.is_finished = true;
        state.halt.clone()
    }

    /// Waits until the cluster is paused, which may never happen.
    pub(super) async fn halted(&self) {
        wait_for_interrupt(&mut self.halted.clone()).await;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("the checker does not panic")
    }
}

impl State {
    fn stop_at(&mut self, response: &Event, sentence: &str) -> ControlFlow<()> {
        self.stop(response.time, format!("{sentence} ({})", response.key), None);
        ControlFlow::Break(())
    }

    /// Pauses the cluster, unless it is paused already.
    fn stop(&mut self, seen: Nanos, sentence: String, invariant: Option<String>) {
        if self.halt.is_some() || self.is_finished {
            return;
        }
        (self.freeze)();
        self.halt = Some(Halt { seen, frozen: self.clock.now(), sentence, invariant });
        self.halt_sender.send_replace(true);
    }
}

#[cfg(test)]
mod tests {
    use record::{EventKind, Function, NodeSample, Role, Value};

    use super::*;

    fn online(enabled: bool) -> OnlineChecker {
        let grounds = Grounds { indexes: enabled, invariants: enabled, ..Grounds::default() };
        OnlineChecker::new(Box::new(|| {}), RunClock::start(), grounds)
    }

    fn leader(node: &str, time: Nanos) -> NodeSample {
        NodeSample { term: 7, ..NodeSample::bare(node, time, Role::Leader) }
    }

    /// Reports two leaders of one term, and calls `then` after the first.
    fn two_leaders(enabled: bool, then: impl Fn(&OnlineChecker)) -> OnlineChecker {
        let online = online(enabled);
        let mut on_sample = online.sample_hook(Invariants::of_cluster(3, true), || true);
        on_sample(&leader("n1", 1));
        assert_eq!(online.halt(), None);
        then(&online);
        on_sample(&leader("n2", 2));
        // Only the first violation is reported.
        on_sample(&leader("n3", 3));
        online
    }

    fn event(time: Nanos, kind: EventKind, value: Value, index: Option<u64>) -> Event {
        Event {
            process: 0,
            kind,
            f: Function::Read,
            key: "k".into(),
            value,
            time,
            index,
            node: None,
            term: None,
            error: None,
        }
    }

    fn read() -> Event {
        event(4, EventKind::Invoke, Value::Absent, None)
    }

    #[test]
    fn a_response_with_a_violation_stops_the_load_and_the_final_check_agrees() {
        let mut events = Vec::new();
        // The key was deleted at index 9, so a later read must not return its value from index 8.
        for (time, value, index) in [(1, Value::Absent, 9), (3, Value::One("a".into()), 8)] {
            events.push(event(time, EventKind::Invoke, Value::Absent, None));
            events.push(event(time + 1, EventKind::Ok, value, Some(index)));
        }
        let online = online(true);
        let is_break: Vec<bool> = events.iter().map(|event| online.check_event(event).is_break()).collect();
        assert_eq!(is_break, [false, false, false, true]);
        let halt = online.halt().expect("the run is over");
        assert_eq!((halt.seen, halt.invariant), (4, None));
        let checks = checker::check_history(&events, &checker::Options::default());
        let order = checks.iter().find(|check| check.name == "index_order");
        let witness = order.and_then(|check| check.witness.as_ref()).unwrap();
        assert!(halt.sentence.starts_with(&witness.sentence), "{witness:?}");
    }

    #[test]
    fn a_sample_that_violates_an_invariant_stops_the_load() {
        let online = two_leaders(true, |online| assert!(online.check_event(&read()).is_continue()));
        let halt = online.halt().expect("the run is over");
        assert_eq!((halt.seen, halt.invariant.as_deref()), (2, Some("one_leader_per_term")));
        assert!(halt.sentence.contains("two leaders in term 7"), "{}", halt.sentence);
        assert!(*online.halted.borrow());
        assert!(online.check_event(&read()).is_break());
    }

    #[test]
    fn a_disabled_or_finished_checker_pauses_no_nodes() {
        let disabled = two_leaders(false, |_| {});
        let finished = two_leaders(true, |online| assert_eq!(online.finish(), None));
        for online in [disabled, finished] {
            assert_eq!(online.halt(), None);
            assert!(!*online.halted.borrow());
            assert!(online.check_event(&read()).is_continue());
        }
    }
}
