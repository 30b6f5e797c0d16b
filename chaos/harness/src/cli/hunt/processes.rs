//! A run of a hunt on real processes: when it ends, and whether its missed deadline counts.

use std::convert::Infallible;
use std::error::Error;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use record::{HuntTimes, Outcome, Verdict};
use tokio::sync::watch;

use super::ledger::{Confirmation, headline, nanos};
use super::{GRACE_MIN, Hunter};
use crate::cli::scheduler::{Slot, may_be_due_to_load};
use crate::cli::shrink::remove;
use crate::runner::{self, Finished, RunEvent};
use crate::scenario::{Scenario, Span};
use crate::verdict::Exploration;

/// The final checks of a run get this time, even if the hunt is over.
const FINAL_CHECKS_TIME: Duration = Duration::from_secs(120);

/// What a hunt needs of a run.
pub(super) struct Ran {
    pub(super) verdict: Verdict,
    pub(super) exploration: Exploration,
    pub(super) times: HuntTimes,
    pub(super) confirmation: Confirmation,
}

impl Hunter<'_> {
    pub(super) async fn run_on_processes(
        &self,
        scenario: &Scenario,
        seed: u64,
        folder: &Path,
        slot: &mut Slot<'_>,
    ) -> Result<Ran, Box<dyn Error>> {
        let (mut finished, mut times) = self.execute(scenario, seed, folder, None, slot).await?;
        let (mut verdict, mut confirmation) = (finished.verdict().clone(), Confirmation::NotNeeded);
        if verdict.outcome == Outcome::Liveness && may_be_due_to_load(&finished) && slot.had_company() {
            let (started, is_known) = (Instant::now(), || self.ledger().find_like(&verdict).is_some());
            if !is_known() {
                let miss = headline(&verdict);
                self.progress.tell(&format!(
                    "seed {seed} has missed a deadline, and waits to run alone: {miss}"
                ));
                slot.be_alone().await;
            }
            // Another job may have confirmed the same check meanwhile.
            if is_known() {
                confirmation = Confirmation::ByEarlierFind;
            } else {
                match self.repeat(scenario, seed, &finished, times, slot).await? {
                    Ok(alone) => (verdict, finished) = (alone.verdict().clone(), alone),
                    Err(doubt) => {
                        (verdict.outcome, confirmation) = (Outcome::Inconclusive, Confirmation::Missing);
                        verdict.reason = format!(
                            "a deadline was missed beside other clusters, {doubt}: {}",
                            verdict.reason
                        );
                    }
                }
            }
            times.repeating = nanos(started.elapsed());
        }
        Ok(Ran {
            verdict,
            exploration: finished.exploration,
            times,
            confirmation,
        })
    }

    /// Repeats the episodes of a run. If that fails too, it takes the place of the first in its folder. Otherwise this returns why the first
    /// is in doubt.
    async fn repeat(
        &self,
        scenario: &Scenario,
        seed: u64,
        first: &Finished,
        times: HuntTimes,
        slot: &Slot<'_>,
    ) -> Result<Result<Finished, &'static str>, Box<dyn Error>> {
        // The first failure of a hunt is worth overtime.
        if *self.stop.borrow() || (self.time_left().is_zero() && self.ledger().has_failure()) {
            return Ok(Err("and no time was left to run it alone"));
        }
        let mut again = scenario.clone();
        again.failover_time = first.exploration.failover_time.map(|time| Span(time).into());
        again
            .episodes
            .truncate(first.episodes.runs.last().map_or(1, |last| last.index + 1));
        let (folder, aside) = (
            first.folder.path(),
            first.folder.path().with_extension("beside-others"),
        );
        std::fs::rename(folder, &aside)?;
        let time = Duration::from_nanos(times.starting) + first.exploration.load + GRACE_MIN;
        let (alone, _) = self.execute(&again, seed, folder, Some(time), slot).await?;
        let why = match alone.verdict().outcome {
            Outcome::Liveness | Outcome::Violation => return Ok(remove(&aside).map(|()| Ok(alone))?),
            Outcome::Pass => "but not alone",
            _ => "and alone the run decided nothing",
        };
        remove(folder)?;
        std::fs::rename(&aside, folder)?;
        Ok(Err(why))
    }

    /// Runs a scenario with its record. A run that was aborted to spare its cluster ends the hunt.
    ///
    /// With its `own_time`, it runs all its episodes, and is not overdue before that has passed.
    async fn execute(
        &self,
        scenario: &Scenario,
        seed: u64,
        folder: &Path,
        own_time: Option<Duration>,
        slot: &Slot<'_>,
    ) -> Result<(Finished, HuntTimes), Box<dyn Error>> {
        let options = self.options(folder, seed)?;
        let (started, ready, settling) = (Instant::now(), OnceLock::new(), OnceLock::new());
        let on_event = |event| {
            slot.follow(&event);
            let _ = match event {
                RunEvent::Ready { .. } => ready.set(Instant::now()),
                RunEvent::Settling => settling.set(Instant::now()),
                _ => Ok(()),
            };
        };
        let (interrupter, interrupt) = watch::channel(false);
        let last_episode = &own_time.map_or_else(|| Arc::clone(&self.last_episode), |_| Arc::default());
        let earliest = started + own_time.unwrap_or_default();
        slot.begin_run();
        let executed = tokio::select! {
            executed = runner::run_until(self.place.as_ref(), scenario, &options, interrupt, last_episode, &on_event) => executed,
            never = self.interrupt_when_due(&interrupter, earliest, &settling) => match never {},
        };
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
        let Exploration {
            load, in_episodes, ..
        } = finished.exploration;
        let ready = *ready.get_or_init(Instant::now);
        let times = HuntTimes {
            starting: nanos(ready - started),
            episodes: nanos(in_episodes),
            between_episodes: nanos(load.saturating_sub(in_episodes)),
            final_checks: nanos(ready.elapsed().saturating_sub(load)),
            ..HuntTimes::default()
        };
        Ok((finished, times))
    }

    /// Interrupts a run when the hunt stops, or is overdue after `earliest`. `settling` gets the time at which its final checks begin.
    async fn interrupt_when_due(
        &self,
        interrupter: &watch::Sender<bool>,
        earliest: Instant,
        settling: &OnceLock<Instant>,
    ) -> Infallible {
        let is_late = || {
            self.is_overdue()
                && Instant::now() > earliest
                && settling
                    .get()
                    .is_none_or(|since| since.elapsed() > FINAL_CHECKS_TIME)
        };
        while !*self.stop.borrow() && !is_late() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        interrupter.send_replace(true);
        // The run still has to heal its faults and write its record.
        std::future::pending().await
    }
}
