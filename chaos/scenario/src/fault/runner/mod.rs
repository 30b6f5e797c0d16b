//! Runs the faults of a plan on schedule, and the steps of episodes as they become due.

mod recording;
mod requests;

use std::collections::BTreeSet;
use std::time::Duration;

use record::Nanos;

use super::episode::{EpisodePlan, Faults, Order, Series, Wakeup};
use super::injector::{Injector, condition_never_held};
use super::pacer::Step;
use super::schedule::{FaultAction, Next, Schedule};
use super::{Obligations, Pacer, PlannedFault};
use crate::probes::Rounds;
use crate::testbed::{Result, Testbed, neutral_evidence};

pub struct FaultRunner {
    pub injector: Injector,
    /// Whether the first error aborts the run: see [`FaultRunner::for_external_cluster`].
    aborts: bool,
    /// Set if the run waits for its store.
    pub pacer: Option<Pacer>,
    pub episodes: Option<Series>,
    /// What the run waits for. With `None`, nothing waits for the store, and there are no episodes.
    obligations: Option<Obligations>,
    /// The requests with lower numbers have succeeded, or were repeated.
    requests_settled: usize,
    /// The faults by their numbers: those of the plan, and then the steps that became due.
    pub faults: Vec<PlannedFault>,
    /// The numbers of the faults that an error has left in force.
    unhealed: BTreeSet<usize>,
    /// The breakpoints of steps that are set.
    breakpoints: BTreeSet<usize>,
}

/// The progress of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultStep {
    /// The fault is in force.
    Began,
    /// The fault was injected, and has no duration.
    Happened,
    /// The fault was healed.
    Ended,
    /// The time of the fault is over, and nothing was to heal it.
    Expired,
    /// The fault could not be injected or healed.
    Failed,
}

impl FaultStep {
    /// The line for the user about this step of a fault. `what` is its label, or why it has failed.
    pub fn describe(self, what: &str) -> String {
        match self {
            FaultStep::Began | FaultStep::Happened => format!("injected: {what}"),
            FaultStep::Ended => format!("healed: {what}"),
            FaultStep::Expired => format!("ended without `heal`: {what}"),
            FaultStep::Failed => what.to_owned(),
        }
    }
}

/// A progress report for the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FaultProgress {
    pub at: Nanos,
    /// The fault's index in the plan.
    pub number: usize,
    pub step: FaultStep,
    /// The label of the fault; after [`FaultStep::Failed`], what has failed.
    pub what: String,
}

impl FaultRunner {
    /// A runner whose random choices are derived from `seed`.
    pub fn new(seed: u64) -> FaultRunner {
        FaultRunner {
            injector: Injector::new(seed),
            aborts: false,
            pacer: None,
            episodes: None,
            obligations: None,
            requests_settled: 0,
            faults: Vec::new(),
            unhealed: BTreeSet::new(),
            breakpoints: BTreeSet::new(),
        }
    }

    /// Makes the runner wait until the store meets these obligations.
    pub fn with_obligations(self, obligations: Option<Obligations>) -> FaultRunner {
        FaultRunner { obligations, ..self }
    }

    /// Also runs these episodes. All faults then act at once, and the load has to go on until [`FaultRunner::run`] returns.
    pub fn with_episodes(mut self, episodes: Option<EpisodePlan>) -> FaultRunner {
        self.injector.defers_proofs = episodes.is_some();
        self.episodes = episodes.map(Series::new);
        self
    }

    /// A runner for an external cluster. It injects nothing more after the first fault that cannot be injected or healed, nor once a node
    /// is down unexpectedly, and [aborts](judge::facts::RunErrors::abort_after) the run: the next fault might take the majority for good.
    pub fn for_external_cluster(seed: u64) -> FaultRunner {
        FaultRunner { aborts: true, ..FaultRunner::new(seed) }
    }

    /// Injects and heals the faults of `plan`. Their times count from `begin`; the run lasts for `length`. With episodes, it returns
    /// when those are over; but not before the run is, if there is a plan too.
    pub async fn run<T: Testbed>(
        &mut self,
        testbed: &mut T,
        probes: &mut impl Rounds<T>,
        plan: &[PlannedFault],
        begin: Nanos,
        length: Duration,
        report: impl Fn(FaultProgress),
    ) {
        let mut schedule = Schedule::new(plan, length);
        self.faults = plan.to_vec();
        let pacer = self.pacer.clone();
        let begin = || begin + pacer.as_ref().map_or(0, Pacer::delay);
        self.announce_deadline(testbed);
        while !self.must_abort(testbed) {
            let now = elapsed(testbed, begin());
            let monitor = testbed.monitor();
            match schedule.next(now, |condition| monitor.holds(condition)) {
                next @ (Next::Over | Next::Wait(_)) => {
                    let (mut wakeup, end) = (Wakeup::NEVER, begin() + length.as_nanos() as Nanos);
                    self.repeat_request_after_episode(testbed).await;
                    if let Some(order) = self.next_step(testbed, end, &mut wakeup) {
                        self.obey(testbed, probes, order, &report).await;
                        continue;
                    }
                    match (next, &self.episodes) {
                        (Next::Wait(until), _) => wakeup.by(begin() + until.as_nanos() as Nanos),
                        (_, Some(episodes)) if !episodes.is_over() => {}
                        (_, Some(_)) if !plan.is_empty() && now < length => wakeup.by(end),
                        (_, Some(_)) => return,
                        (_, None) => return self.await_last_recovery(testbed).await,
                    }
                    assert!(wakeup.at < Nanos::MAX, "every wait of an episode has a deadline");
                    if !self.sleep(testbed, &wakeup, plan).await {
                        break;
                    }
                    self.injector.collect_proofs(testbed);
                }
                Next::Do(action, number) => {
                    let fault = &plan[number];
                    if !self.await_store(testbed, action, fault).await {
                        break;
                    }
                    if action == FaultAction::Inject
                        && !Injector::has_target(testbed.monitor(), fault)
                        && schedule.retry_targeting(number, now)
                    {
                        continue;
                    }
                    let from = testbed.now();
                    let result = self.perform(testbed, action, number, fault).await;
                    if let Some(pacer) = &pacer {
                        pacer.after(from, testbed.now());
                    }
                    if action == FaultAction::Inject {
                        // An injection may have had to wait for a leader, or for its proof.
                        let at = self.injector.injected_at(number).unwrap_or_else(|| testbed.now());
                        schedule.schedule_heal(number, Duration::from_nanos(at.saturating_sub(begin())));
                    }
                    let heals = matches!(action, FaultAction::Heal { .. }) && result.is_ok();
                    // After the end of the run, `heal_all` finishes the healing.
                    if heals && self.injector.is_in_force(number) && elapsed(testbed, begin()) < length {
                        schedule.retry_heal(number, elapsed(testbed, begin()));
                    }
                    self.report(testbed, action, number, result, &report);
                    if action == FaultAction::Inject {
                        self.repeat_listed_transfer(testbed, number).await;
                    }
                }
            }
        }
        if self.must_abort(testbed) {
            return;
        }
        for number in schedule.waiting() {
            let why = condition_never_held(&plan[number]);
            self.injector.give_up(testbed.now(), number, &plan[number], None, why);
        }
    }

    /// Waits for a wakeup. Unless a fault may wait for what the nodes report, they are polled by the pace of the store meanwhile. Returns
    /// false if the run is to end.
    async fn sleep(&self, testbed: &mut impl Testbed, wakeup: &Wakeup, plan: &[PlannedFault]) -> bool {
        let is_calm = plan.is_empty() && wakeup.awaited.is_empty() && !wakeup.awaits_condition;
        let series = self.episodes.as_ref().filter(|_| is_calm);
        let _slow = series.map(|series| testbed.monitor().poll_slowly(series.plan.failover_time));
        testbed.wait_for(&wakeup.awaited, wakeup.at).await
    }

    /// In a run that waits for its store, waits until that is ready for this action. Returns false if the run is to end.
    async fn await_store(
        &self,
        testbed: &mut impl Testbed,
        action: FaultAction,
        fault: &PlannedFault,
    ) -> bool {
        let Some(pacer) = &self.pacer else { return true };
        if self.injector.last_change() == 0 {
            if !pacer.before_all(testbed).await {
                return false;
            }
            testbed.monitor().events().answers(|answers| answers.learn());
        }
        let Some(obligations) = &self.obligations else {
            return true;
        };
        let injected_faults = || {
            let all = self.injector.injected_faults(&self.faults);
            all.map(|(_, injected)| injected)
        };
        let step = Step {
            obligations,
            impaired: obligations.excused_nodes(testbed, injected_faults()),
            needs_leader: action == FaultAction::Inject && fault.needs_leader(),
            expects_election: injected_faults()
                .any(|one| one.window.healed.is_none() && !one.fault.hits_running_disk),
        };
        pacer.before(testbed, step).await
    }

    /// Waits for the recovery from the last fault. It counts from the end of a restart that went on in the background.
    async fn await_last_recovery(&mut self, testbed: &mut impl Testbed) {
        let from = testbed.now();
        let was_restarting = self.injector.await_proofs(testbed).await;
        let Some(pacer) = &self.pacer else { return };
        if was_restarting {
            pacer.after(from, testbed.now());
        }
        if let Some(obligations) = &self.obligations {
            pacer.after_all(testbed, obligations).await;
        }
    }

    /// The deadline also decides when clients count as having stopped to ask.
    fn announce_deadline(&self, testbed: &impl Testbed) {
        let Some(obligations) = &self.obligations else {
            return;
        };
        let deadline = obligations.deadline.as_nanos() as Nanos;
        testbed.monitor().events().answers(|answers| answers.set_deadline(deadline));
    }

    /// Probes the nodes that the next episode may restart, unless the background excuses a node. After a miss, no episode begins.
    async fn probe<T: Testbed>(&mut self, testbed: &mut T, probes: &mut impl Rounds<T>, nodes: &[usize]) {
        let Some((episodes, obligations)) = self.episodes.as_mut().zip(self.obligations.as_ref()) else {
            return;
        };
        let faults = self.injector.injected_faults(&self.faults).map(|(_, injected)| injected);
        let are_all_due =
            obligations.excused_nodes(testbed, faults).is_some_and(|excused| excused.is_empty());
        if are_all_due && !probes.round(testbed, nodes, obligations.deadline).await {
            episodes.end_early();
        }
    }

    /// The step of an episode that is due, if any. Episodes have to fit in before `end`.
    fn next_step(&mut self, testbed: &impl Testbed, end: Nanos, wakeup: &mut Wakeup) -> Option<Order> {
        let (episodes, obligations) = (self.episodes.as_mut()?, self.obligations.as_ref()?);
        let injected_faults = || self.injector.injected_faults(&self.faults).map(|(_, injected)| injected);
        let faults = Faults {
            next_number: self.faults.len(),
            obligations,
            is_service_pending: &|| {
                obligations.is_pending(testbed, self.injector.last_change(), injected_faults())
            },
            is_healing: &|number| self.injector.is_in_force(number) && !self.unhealed.contains(&number),
        };
        episodes.next(testbed, &faults, end, wakeup)
    }

    async fn obey<T: Testbed>(
        &mut self,
        testbed: &mut T,
        probes: &mut impl Rounds<T>,
        order: Order,
        report: &impl Fn(FaultProgress),
    ) {
        let (from, next) = (testbed.now(), self.faults.len());
        let (action, number, result) = match order {
            Order::Inject(fault, aim, seed) => {
                self.faults.push(fault);
                self.injector.reseed(seed);
                let result = self.injector.inject_at(testbed, next, &self.faults[next], aim).await;
                (FaultAction::Inject, next, result.map(Some))
            }
            Order::SetBreakpoint(id, nodes, event) => {
                self.breakpoints.insert(id);
                if let Err(error) = testbed.set_breakpoint(id, &nodes, &event).await {
                    testbed.errors().add_tool_error(&error, &format!("cannot wait for `{event}`"));
                }
                return;
            }
            Order::ClearBreakpoint(id, number) => {
                if let Some((number, reached)) = number.zip(testbed.reached(id)) {
                    self.injector.note(number, neutral_evidence(reached.what.clone()));
                }
                return self.clear_breakpoint(testbed, id).await;
            }
            Order::Probe(nodes) => return self.probe(testbed, probes, &nodes).await,
            Order::Skip(fault, label, why) => {
                let label = self.injector.give_up(from, next, &fault, Some(label), why);
                self.faults.push(fault);
                (FaultAction::GiveUp, next, Ok(Some(label)))
            }
            Order::Heal(number, ending) => {
                if let Some(ending) = ending {
                    self.injector.note(number, ending);
                }
                let result = self.injector.heal(testbed, number).await;
                self.unhealed.extend(result.is_err().then_some(number));
                (FaultAction::Heal { early: false }, number, result)
            }
        };
        if let Some(pacer) = &self.pacer {
            pacer.after(from, testbed.now());
        }
        self.report(testbed, action, number, result, report);
    }

    async fn clear_breakpoint(&mut self, testbed: &mut impl Testbed, id: usize) {
        self.breakpoints.remove(&id);
        if let Err(error) = testbed.clear_breakpoint(id).await {
            testbed
                .errors()
                .add(&error, "a node that was held at an operation on a file could not be released");
        }
    }

    fn must_abort(&self, testbed: &mut impl Testbed) -> bool {
        if !self.aborts {
            return false;
        }
        let errors = testbed.errors();
        if let Some(outage) = errors.first_outage().cloned() {
            errors.abort_after("a further fault could cost the majority, after this", &outage);
        }
        errors.abort.reason().is_some()
    }

    /// Heals all faults that are still in force.
    pub async fn heal_all(&mut self, testbed: &mut impl Testbed) {
        while let Some(&id) = self.breakpoints.first() {
            self.clear_breakpoint(testbed, id).await;
        }
        for error in self.injector.heal_all(testbed).await {
            let doing = "not all faults could be healed";
            if self.aborts {
                testbed.errors().abort_after(doing, &error);
            }
            testbed.errors().add(&error, doing);
        }
    }

    /// Returns the label of the fault, if anything was done.
    async fn perform(
        &mut self,
        testbed: &mut impl Testbed,
        action: FaultAction,
        number: usize,
        fault: &PlannedFault,
    ) -> Result<Option<String>> {
        match action {
            FaultAction::Inject => self.injector.inject(testbed, number, fault).await.map(Some),
            FaultAction::GiveUp => {
                let why = condition_never_held(fault);
                Ok(Some(self.injector.give_up(testbed.now(), number, fault, None, why)))
            }
            FaultAction::Heal { early } => {
                if let Some(until) = fault.until {
                    self.injector.ended_by(testbed.now(), number, until, early);
                }
                self.injector.heal(testbed, number).await
            }
        }
    }

    fn report(
        &self,
        testbed: &mut impl Testbed,
        action: FaultAction,
        number: usize,
        result: Result<Option<String>>,
        report: &impl Fn(FaultProgress),
    ) {
        let fault = &self.faults[number];
        let injected = self.injector.injected_at(number).filter(|_| action == FaultAction::Inject);
        let (done, step) = match action {
            // No node matched the target.
            FaultAction::Inject if !self.injector.is_in_force(number) && result.is_ok() => {
                ("given up", FaultStep::Failed)
            }
            FaultAction::GiveUp => ("given up", FaultStep::Failed),
            FaultAction::Inject if fault.length.is_zero() => ("injected", FaultStep::Happened),
            FaultAction::Inject => ("injected", FaultStep::Began),
            FaultAction::Heal { .. } if self.injector.lacks_heal(number) => ("ended", FaultStep::Expired),
            FaultAction::Heal { .. } => ("healed", FaultStep::Ended),
        };
        let (step, what) = match result {
            // A fault without a duration was already reported at its injection.
            Ok(Some(_))
                if matches!(step, FaultStep::Ended | FaultStep::Expired) && fault.length.is_zero() =>
            {
                return;
            }
            Ok(Some(label)) if step == FaultStep::Failed => (step, format!("{done}: {label}")),
            Ok(Some(label)) => (step, label),
            Ok(None) => return,
            Err(error) => {
                let doing = format!("could not be {done}: {fault}");
                match action {
                    // A node that has crashed before the fault could hit it is a finding.
                    FaultAction::Inject if self.aborts && error.is_crash() => {
                        testbed.errors().add(&error, &doing);
                    }
                    _ if self.aborts => {
                        testbed.errors().abort_after(&format!("{fault} could not be {done}"), &error)
                    }
                    // The fault's targets are excused until it is undone, like those of a complete fault, and not for longer.
                    FaultAction::Inject => testbed.errors().add_tool_error(&error, &doing),
                    _ => testbed.errors().add(&error, &doing),
                }
                (FaultStep::Failed, format!("{doing}: {error}"))
            }
        };
        let at = injected.unwrap_or_else(|| testbed.now());
        report(FaultProgress { at, number, step, what });
    }
}

fn elapsed(testbed: &impl Testbed, begin: Nanos) -> Duration {
    Duration::from_nanos(testbed.now().saturating_sub(begin))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::Scenario;
    use crate::testbed::fake::Fake;
    use crate::testbed::run_now;

    /// Runs a fault for n1, and later kills n2.
    fn run(mut runner: FaultRunner, fault: &str, failing: &'static str) -> Fake {
        let text = format!(
            "name: two\nduration: 20s\nfaults:\n- {fault} target: n1, at: 2s, for: 1s }}\n- kill: {{ target: n2, at: 8s, for: 1s }}\n"
        );
        let scenario = Scenario::parse("two.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
        let mut testbed = Fake { failing, ..Fake::new(3) };
        run_now(runner.run(&mut testbed, &mut (), &scenario.expand(), 0, scenario.duration.0, |_| {}));
        run_now(runner.heal_all(&mut testbed));
        testbed
    }

    #[test]
    fn the_first_fault_that_fails_on_an_external_cluster_is_the_last_and_no_finding() {
        for (fault, failing, expected) in [
            ("kill: {", "restart", &["kill", "restart", "restart"][..]),
            ("pause: {", "resume", &["pause", "resume", "resume"]),
            (
                "partition: { shape: isolate,",
                "heal_link_fault",
                &["inject_link_fault", "heal_link_fault", "heal_link_fault"],
            ),
            ("stop: {", "stop", &["stop", "restart"]),
        ] {
            let Fake { done, errors, .. } = run(FaultRunner::for_external_cluster(1), fault, failing);
            assert_eq!(done, expected);
            let why = errors.abort.reason().unwrap_or_default();
            assert!(why.ends_with(&format!("on db1: no {failing}")), "{why}");
            assert!(errors.is_empty(), "{errors:?}");
        }
    }

    #[test]
    fn a_crash_in_an_external_cluster_ends_the_faults_and_stays_a_finding() {
        let Fake { done, errors, .. } = run(FaultRunner::for_external_cluster(1), "pause: {", "wait");
        assert_eq!(done, ["pause", "resume"]);
        assert!(errors.abort.reason().is_some() && !errors.failed_nodes.is_empty(), "{errors:?}");
    }

    #[test]
    fn a_managed_cluster_gets_all_faults() {
        let Fake { done, errors, .. } = run(FaultRunner::new(1), "pause: {", "resume");
        assert!(done.contains(&"kill") && errors.abort.reason().is_none(), "{done:?}");
        assert!(!errors.failed_nodes.is_empty());
    }
}
