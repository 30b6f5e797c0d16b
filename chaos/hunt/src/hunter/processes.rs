//! A run of a hunt on real processes: when it ends, and whether its missed deadline counts.
//!
//! On a slow store, one run could fill the whole hunt. So a run begins episodes only for a quarter of the hunt's time, and the store meets
//! several settings. It gets longer if its cluster was slow to start. When the time of the hunt is over, each run ends after its present
//! episode, and final checks that have begun are finished.

use std::error::Error;
use std::path::Path;
use std::sync::OnceLock;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use judge::symptom::Symptom;
use record::nanos::to_nanos;
use record::{HuntTimes, Outcome, Verdict};
use runner::exploration::Exploration;
use runner::{Finished, RunEvent, Steering};

use super::job::Planned;
use super::{GRACE_MIN, Hunter};
use crate::ledger::Confirmation;
use crate::scheduler::{Doubt, Slot};

/// However short the hunt is, a run may begin episodes for so many times the length of its start.
const LOADS_PER_START: u32 = 3;
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// What a hunt needs of a run.
pub(super) struct Ran {
    pub(super) verdict: Verdict,
    pub(super) exploration: Exploration,
    pub(super) times: HuntTimes,
    pub(super) confirmation: Confirmation,
}

/// When the phases of a run have begun.
struct Phases {
    start: Instant,
    load: OnceLock<Instant>,
    final_checks: OnceLock<Instant>,
}

impl Phases {
    /// Whether the run is interrupted once the hunt is overdue. Final checks have deadlines of their own, and a repetition gets the time
    /// of the load that it `repeats`.
    fn may_be_interrupted(&self, repeats: Option<Duration>) -> bool {
        let has_had =
            |load: Duration| self.load.get().is_some_and(|since| since.elapsed() > load + GRACE_MIN);
        self.final_checks.get().is_none() && repeats.is_none_or(has_had)
    }
}

/// Turns the verdict of a run into what a hunt counts until a run alone has failed too.
pub(super) fn put_in_doubt(verdict: &mut Verdict) {
    verdict.outcome = Outcome::Inconclusive;
    verdict.reason.insert_str(0, "a deadline was missed beside other clusters\n");
}

impl Hunter<'_> {
    pub(super) async fn run_on_processes(
        &self,
        planned: &Planned,
        folder: &Path,
        slot: &Slot<'_>,
    ) -> Result<Ran, Box<dyn Error>> {
        let (finished, times) = self.execute(planned, folder, slot).await?;
        let mut verdict = finished.verdict().clone();
        // A run without a verdict is not repeated, since the next seed is as good.
        let confirmation = match Doubt::of(&finished) {
            _ if planned.repeats.is_some() => Confirmation::OfEarlierRun,
            None | Some(Doubt::NoVerdict) => Confirmation::NotNeeded,
            // Its find is tried on the real clock.
            Some(_) if planned.scenario.fast_clock().is_some() && verdict.outcome == Outcome::Liveness => {
                Confirmation::NotNeeded
            }
            Some(_) if self.ledger().find_like(&Symptom::of(&verdict)).is_some() => {
                Confirmation::ByEarlierFind
            }
            Some(_) => {
                put_in_doubt(&mut verdict);
                Confirmation::Missing
            }
        };
        Ok(Ran { verdict, exploration: finished.exploration, times, confirmation })
    }

    /// Makes a run with its record. One that was aborted to spare its cluster ends the hunt.
    async fn execute(
        &self,
        planned: &Planned,
        folder: &Path,
        slot: &Slot<'_>,
    ) -> Result<(Finished, HuntTimes), Box<dyn Error>> {
        let (scenario, mut options) = (&planned.scenario, self.run_options(folder, planned.seed)?);
        // The first violation leaves the nodes as they were. It must not end the later runs too.
        options.keep_going |= self.ledger().has_violation();
        let began_exploring = self.is_exploring();
        let phases = Phases { start: Instant::now(), load: OnceLock::new(), final_checks: OnceLock::new() };
        let on_event = |event| {
            let _ = match event {
                RunEvent::Ready { .. } => phases.load.set(Instant::now()),
                RunEvent::Settling => phases.final_checks.set(Instant::now()),
                _ => Ok(()),
            };
        };
        let supervise = async |steering: &Steering| {
            let is_late = || self.is_overdue() && phases.may_be_interrupted(planned.repeats);
            while !*self.stop.borrow() && !is_late() {
                self.ledger().crash_points.share(&steering.cut_points);
                let gives_way = began_exploring && !self.is_exploring() && self.ledger().has_follow_ups();
                let is_last = planned.repeats.is_none() && (gives_way || self.is_last_episode(&phases));
                steering.last_episode.store(is_last, Ordering::Relaxed);
                steering.few_crash_states.store(self.are_runs_to_end(), Ordering::Relaxed);
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        let executed = slot.run(self.place.as_ref(), scenario, &options, supervise, &on_event).await;
        if let Some(notice) = executed.abort_notice {
            self.ledger().fail(notice);
        }
        let finished = executed.result?;
        // The version of a built-in store is among the options of the hunt.
        if scenario.cluster.target.has_user_file()
            && let Some(store) = finished.manifest().store()
        {
            self.ledger().name_store(store)?;
        }
        let Exploration { load, in_episodes, .. } = finished.exploration;
        let ready = *phases.load.get_or_init(Instant::now);
        let times = HuntTimes {
            starting: to_nanos(ready - phases.start),
            episodes: to_nanos(in_episodes),
            between_episodes: to_nanos(load.saturating_sub(in_episodes)),
            final_checks: to_nanos(ready.elapsed().saturating_sub(load)),
            ..HuntTimes::default()
        };
        Ok((finished, times))
    }

    /// Whether a run is to end after its present episode. One that has had its share goes on if no further run would fit into the hunt.
    fn is_last_episode(&self, phases: &Phases) -> bool {
        let has_had_share = |load: &Instant| {
            load.elapsed() > self.share_of_run().max((*load - phases.start) * LOADS_PER_START)
        };
        self.are_runs_to_end() || (phases.load.get().is_some_and(has_had_share) && self.has_further_runs())
    }

    /// Whether all runs are to cut their episodes and crash states short: the hunt is over, or no run starts until they have ended.
    fn are_runs_to_end(&self) -> bool {
        self.time_left().is_zero() || self.scheduler.is_draining()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_hunt_interrupts_no_final_checks_and_no_repetition_before_its_time() {
        let phases = Phases { start: Instant::now(), load: OnceLock::new(), final_checks: OnceLock::new() };
        let interrupts =
            || [None, Some(Duration::from_secs(3600))].map(|repeats| phases.may_be_interrupted(repeats));
        assert_eq!(interrupts(), [true, false]);
        phases.load.get_or_init(Instant::now);
        assert_eq!(interrupts(), [true, false]);
        phases.final_checks.get_or_init(Instant::now);
        assert_eq!(interrupts(), [false, false]);
    }
}
