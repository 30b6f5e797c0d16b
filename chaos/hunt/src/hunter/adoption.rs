//! Makes finds of the violations that arise while another find is shrunk, or tried on the real clock.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use judge::CheckOptions;
use judge::symptom::Symptom;
use record::{HuntTimes, RunFolder, Verdict};
use runner::exploration::Exploration;
use runner::folder::{SavedRun, Terms};

use super::processes::put_in_doubt;
use super::{Event, Hunter};
use crate::directory::remove;
use crate::ledger::{Confirmation, Ended, RUNS};
use crate::recorded_run::RecordedRun;
use crate::scheduler::Doubt;
use crate::shrink::{crash, move_try, other_violations, remove_other_violations};

/// A try whose run folder a search has kept.
pub(super) struct KeptTry<'a> {
    path: &'a Path,
    recorded: RecordedRun,
    verdict: Verdict,
}

impl Hunter<'_> {
    /// Removes the directory of an earlier `search` for the failure of a `run`, but not what that has found.
    pub(super) fn clear_search(&self, run: &Path, search: &Path) -> Result<(), Box<dyn Error>> {
        if search.exists() {
            self.adopt_other_violations(run, search)?;
            // The record on the disk may refer to the directory.
            self.save()?;
            remove(search)?;
        }
        Ok(())
    }

    /// Takes the runs that a `search` for the failure of a `run` has kept.
    pub(super) fn adopt_other_violations(&self, run: &Path, search: &Path) -> Result<(), Box<dyn Error>> {
        for kept in other_violations(search) {
            self.adopt(&name_of(run), &kept)?;
        }
        Ok(remove_other_violations(search)?)
    }

    /// Returns nothing for a try that was stopped before its verdict.
    pub(super) fn read_try<'a>(&self, path: &'a Path) -> Result<Option<KeptTry<'a>>, Box<dyn Error>> {
        let recorded = self.recorded(path)?;
        let verdict = recorded.folder.read_verdict()?;
        Ok(verdict.map(|verdict| KeptTry { path, recorded, verdict }))
    }

    /// Makes a find of a `kept` try, unless one of its check says as much.
    fn adopt(&self, run: &str, kept: &Path) -> Result<(), Box<dyn Error>> {
        let Some(mut tried) = self.read_try(kept)? else {
            return Ok(());
        };
        if let Some(crash) = crash(&tried.verdict).cloned() {
            tried.verdict.reason = crash.headline();
            tried.verdict.checks = vec![crash];
        }
        let is_fast = tried.recorded.scenario.scenario.fast_clock().is_some();
        if self.ledger().knows(&Symptom::of(&tried.verdict), is_fast) {
            return Ok(());
        }
        let (exploration, doubt) = tried.explore()?;
        // A deadline that was missed on a fast clock is tried on the real one.
        if doubt == Some(Doubt::MissedDeadline) && !is_fast {
            return self.adopt_unconfirmed(tried, &exploration, None);
        }
        let folder = format!("{RUNS}/{run}-{}{}", name_of(kept), if is_fast { "-fast-clock" } else { "" });
        move_try(kept, &self.folder.path().join(&folder))?;
        self.tell(Event::FindInVariant { run, verdict: &tried.verdict });
        let ended = tried.ended(&exploration, 0, &folder, Confirmation::NotNeeded, self.elapsed());
        self.ledger().add_find_of_try(&ended);
        self.stop_at_violation(&mut self.ledger());
        self.save()
    }

    /// Makes a run of the hunt of a try that has missed a deadline beside other clusters, so that it is repeated alone like one. `find`
    /// is the find from a fast clock that the try has shown on the real one.
    pub(super) fn adopt_unconfirmed(
        &self,
        mut tried: KeptTry<'_>,
        exploration: &Exploration,
        find: Option<usize>,
    ) -> Result<(), Box<dyn Error>> {
        put_in_doubt(&mut tried.verdict);
        let number = self.ledger().new_number();
        let folder = format!("{RUNS}/{number}");
        let path = self.folder.path().join(&folder);
        move_try(tried.path, &path)?;
        runner::remove_data(&RunFolder::open(path)?);
        self.tell(Event::TryInDoubt { number, verdict: &tried.verdict });
        let ended = tried.ended(exploration, number, &folder, Confirmation::Missing, self.elapsed());
        {
            let mut ledger = self.ledger();
            ledger.add(&ended);
            if let Some(find) = find {
                ledger.note_miss_beside_others(find, &folder);
            }
        }
        self.save()
    }
}

impl KeptTry<'_> {
    /// What the try has explored, and how other clusters may have spoilt it. Its run folder has neither, so it is judged again.
    pub(super) fn explore(&self) -> Result<(Exploration, Option<Doubt>), Box<dyn Error>> {
        let folder = &self.recorded.folder;
        let mut saved = SavedRun::read(folder, Terms::default())?;
        let verdict = saved.judge(&CheckOptions::default()).verdict;
        let nodes = folder.read_manifest()?.map(|manifest| manifest.nodes).unwrap_or_default();
        let exploration = Exploration::of(&saved.scenario, &nodes, &saved.record, &verdict);
        let doubt = Doubt::of_verdict(&verdict, &exploration, saved.record.had_company);
        Ok((exploration, doubt))
    }

    fn ended<'a>(
        &'a self,
        exploration: &'a Exploration,
        number: u64,
        folder: &'a str,
        confirmation: Confirmation,
        after: Duration,
    ) -> Ended<'a> {
        Ended {
            number,
            seed: self.recorded.seed,
            scenario: &self.recorded.scenario.scenario,
            verdict: &self.verdict,
            exploration,
            folder,
            // The time of a try is that of the shrinking.
            times: HuntTimes::default(),
            confirmation,
            after,
        }
    }
}

/// Whether the run of a find was a try. The directories of the others are `N` and `N-alone`.
pub(super) fn is_adopted_try(run: &Path) -> bool {
    name_of(run).trim_end_matches("-alone").parse::<u64>().is_err()
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().display().to_string()
}
