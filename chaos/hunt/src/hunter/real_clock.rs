//! Tries a find from a fast clock on the real one.
//!
//! To a node, a fast clock is like a slow machine, which excuses only a missed deadline. So a wrong answer or a crash counts at once, and
//! is shrunk first. A missed deadline is tried on the real clock first, and gets only a part of the time for shrinking until it is
//! confirmed. These tries are slow, so near the end of a hunt only its first such find still gets them.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use runner::Steering;
use scenario::Scenario;

use super::Hunter;
use super::directory::SHRUNK;
use super::processes::POLL_INTERVAL;
use crate::ledger::accuses;
use crate::scheduler::{Doubt, Slot};
use crate::shrink::{self, Control, Effort, try_real_clock};

const TRIES: u32 = 3;
/// The tries of a find begin episodes for an eighth of the hunt, or at least for this time.
const TIME_MIN: Duration = Duration::from_secs(180);
const TIME_DIVISOR: u32 = 8;
/// After that time, a try has so long for its last episode and its checks.
const OVERTIME_MAX: Duration = Duration::from_secs(600);

impl Hunter<'_> {
    /// Does nothing for a find that the real clock has shown. A deadline has to be missed there without other clusters.
    pub(super) async fn check_real_clock(
        &self,
        find: usize,
        run: &Path,
        shrunk: Option<&Scenario>,
        slot: &Slot<'_>,
    ) -> Result<(), Box<dyn Error>> {
        let fits = self.time_on_real_clock() <= self.time_until_overdue();
        if !self.ledger().is_to_try_on_real_clock(find, fits, shrunk.is_some()) {
            return Ok(());
        }
        let started = Instant::now();
        let (tries, mut failed) = self.run_on_real_clock(find, run, shrunk, &slot.begin_run()).await?;
        let needs_run_alone = self.ledger().needs_run_alone(find);
        if let Some(example) = failed.as_ref().filter(|_| needs_run_alone)
            && let Some(tried) = self.read_try(example)?
            && let (exploration, Some(Doubt::MissedDeadline)) = tried.explore()?
        {
            self.adopt_unconfirmed(tried, &exploration, Some(find))?;
            // The directory of the tries stays only if it has something else.
            let _ = example.parent().map(std::fs::remove_dir);
            failed = None;
        }
        let mut ledger = self.ledger();
        let failed = failed.and_then(|run| self.within_hunt(&run));
        ledger.note_real_clock(find, tries, failed, started.elapsed());
        self.stop_at_violation(&mut ledger);
        Ok(())
    }

    fn time_on_real_clock(&self) -> Duration {
        (self.options.time.0 / TIME_DIVISOR).max(TIME_MIN)
    }

    /// See [`try_real_clock`]. Like any run of a hunt, a try ends with its checks when its time is over.
    async fn run_on_real_clock(
        &self,
        find: usize,
        run: &Path,
        shrunk: Option<&Scenario>,
        steering: &Steering,
    ) -> Result<(u32, Option<PathBuf>), Box<dyn Error>> {
        // `--fail-fast` stops a hunt at a violation, whose tries are still wanted.
        let is_accusing = accuses(self.ledger().find(find));
        let is_wanted = || is_accusing || !*self.stop.borrow();
        let Some((recorded, symptom)) = self.run_of_find(find, run).filter(|_| is_wanted()) else {
            return Ok((0, None));
        };
        let name = self.ledger().name_of(find);
        let folder = self.folder.path().join(format!("{SHRUNK}/{name}-real-clock"));
        self.clear_search(run, &folder)?;
        let (started, time) = (Instant::now(), self.time_on_real_clock());
        let effort = Effort {
            tries: TRIES,
            budget: time + OVERTIME_MAX,
            first_run_max: Duration::ZERO,
            is_part_of_hunt: true,
            keeps_missed_deadlines: true,
        };
        let supervise = async {
            while started.elapsed() < time && is_wanted() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            steering.last_episode.store(true, Ordering::Relaxed);
            std::future::pending().await
        };
        let on_event = &|event: shrink::Event<'_>| self.follow_search(event);
        let control = Control { steering, interrupt: self.interrupt.clone(), on_event };
        let tried = tokio::select! {
            tried = try_real_clock(recorded, &symptom, shrunk.cloned(), &folder, effort, control) => tried,
            never = supervise => never,
        };
        self.adopt_other_violations(run, &folder)?;
        tried
    }
}
