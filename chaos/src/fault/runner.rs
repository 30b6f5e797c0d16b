//! Runs the faults of a plan on schedule.

use std::time::Duration;

use reports::record::Nanos;

use super::PlannedFault;
use super::injector::{Injector, condition_never_held};
use super::schedule::{FaultAction, Next, Schedule};
use crate::testbed::{Result, Testbed};

pub(crate) struct FaultRunner {
    pub(crate) injector: Injector,
}

/// The progress of a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FaultStep {
    /// It is in force.
    Began,
    /// It was injected, and has no duration.
    Happened,
    /// It was healed.
    Ended,
    /// It could not be injected or healed.
    Failed,
}

/// A progress report for the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FaultProgress {
    pub(crate) at: Nanos,
    /// The fault's index in the plan.
    pub(crate) number: usize,
    pub(crate) step: FaultStep,
    /// The fault and what was done, as text.
    pub(crate) what: String,
}

impl FaultRunner {
    /// A runner whose random choices are derived from `seed`.
    pub(crate) fn new(seed: u64) -> FaultRunner {
        FaultRunner {
            injector: Injector::new(seed),
        }
    }

    /// Injects and heals the faults of `plan`. Their times count from `begin`; the run lasts for `length`.
    pub(crate) async fn run(
        &mut self,
        testbed: &mut impl Testbed,
        plan: &[PlannedFault],
        (begin, length): (Nanos, Duration),
        report: impl Fn(FaultProgress),
    ) {
        let mut schedule = Schedule::new(plan, length);
        loop {
            let now = elapsed(testbed, begin);
            let monitor = testbed.monitor();
            match schedule.next(now, |condition| monitor.holds(condition)) {
                Next::Over => return,
                Next::Wait(until) => {
                    if !testbed.wait_until(begin + until.as_nanos() as Nanos).await {
                        break;
                    }
                }
                Next::Do(action, number) => {
                    let fault = &plan[number];
                    if action == FaultAction::Inject
                        && !Injector::has_target(testbed.monitor(), fault)
                        && schedule.retry_targeting(number, now)
                    {
                        continue;
                    }
                    let result = self.perform(testbed, action, number, fault).await;
                    let injected = self
                        .injector
                        .injected_at(number)
                        .filter(|_| action == FaultAction::Inject);
                    if action == FaultAction::Inject {
                        // An injection may have had to wait for a leader, or for its proof.
                        let at = injected.unwrap_or_else(|| testbed.now());
                        schedule.schedule_heal(number, Duration::from_nanos(at.saturating_sub(begin)));
                    }
                    let heals = matches!(action, FaultAction::Heal { .. }) && result.is_ok();
                    // After the end of the run, `heal_all` takes care of it.
                    if heals && self.injector.is_in_force(number) && elapsed(testbed, begin) < length {
                        schedule.retry_heal(number, elapsed(testbed, begin));
                    }
                    self.report(testbed, action, (number, fault), injected, result, &report);
                }
            }
        }
        for number in schedule.waiting() {
            let why = condition_never_held(&plan[number]);
            self.injector.give_up(testbed.now(), number, &plan[number], why);
        }
    }

    /// Heals all faults that are still in force.
    pub(crate) async fn heal_all(&mut self, testbed: &mut impl Testbed) {
        for error in self.injector.heal_all(testbed).await {
            testbed.errors().add(&error, "not all faults could be healed");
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
                Ok(Some(self.injector.give_up(testbed.now(), number, fault, why)))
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
        &mut self,
        testbed: &mut impl Testbed,
        action: FaultAction,
        (number, fault): (usize, &PlannedFault),
        injected: Option<Nanos>,
        result: Result<Option<String>>,
        report: &impl Fn(FaultProgress),
    ) {
        let (done, step) = match action {
            // No node matched the target.
            FaultAction::Inject if injected.is_none() && result.is_ok() => ("given up", FaultStep::Failed),
            FaultAction::GiveUp => ("given up", FaultStep::Failed),
            FaultAction::Inject if fault.length.is_zero() => ("injected", FaultStep::Happened),
            FaultAction::Inject => ("injected", FaultStep::Began),
            FaultAction::Heal { .. } => ("healed", FaultStep::Ended),
        };
        let (step, what) = match result {
            // A fault without a duration was already reported at its injection.
            Ok(Some(_)) if step == FaultStep::Ended && fault.length.is_zero() => return,
            Ok(Some(label)) => (step, format!("{done}: {label}")),
            Ok(None) => return,
            Err(error) => {
                let doing = format!("could not be {done}: {fault}");
                match action {
                    // Its targets are excused until it is undone, like those of a complete fault, and not for longer.
                    FaultAction::Inject => testbed.errors().add_harmless(&error, &doing),
                    _ => testbed.errors().add(&error, &doing),
                }
                (FaultStep::Failed, format!("{doing}: {error}"))
            }
        };
        let at = injected.unwrap_or_else(|| testbed.now());
        report(FaultProgress {
            at,
            number,
            step,
            what,
        });
    }
}

fn elapsed(testbed: &impl Testbed, begin: Nanos) -> Duration {
    Duration::from_nanos(testbed.now().saturating_sub(begin))
}
