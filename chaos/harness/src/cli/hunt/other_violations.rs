//! Makes finds of the violations that arise while another find is shrunk, or tried on the real clock.

use std::error::Error;
use std::path::Path;

use record::{HuntTimes, Outcome, RunFolder};

use super::Hunter;
use super::directory::RUNS;
use super::ledger::{Confirmation, Ended, headline};
use super::processes::put_in_doubt;
use crate::cli::recorded_run::RecordedRun;
use crate::cli::shrink::{crash, move_try, other_violations, remove, remove_other_violations};
use crate::runner;
use crate::symptom::Symptom;
use crate::verdict::folder::{SavedRun, Terms};
use crate::verdict::{CheckOptions, Exploration};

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

    /// Makes a find of a `kept` try, unless one of its check says as much.
    fn adopt(&self, run: &str, kept: &Path) -> Result<(), Box<dyn Error>> {
        let recorded = self.recorded(kept)?;
        let (scenario, Some(mut verdict)) = (&recorded.scenario.scenario, recorded.folder.read_verdict()?)
        else {
            return Ok(());
        };
        if let Some(crash) = crash(&verdict).cloned() {
            verdict.reason = format!("{}: {}", crash.name, crash.detail);
            verdict.checks = vec![crash];
        }
        let is_fast = scenario.fast_clock().is_some();
        let is_known = self.ledger().knows(&Symptom::of(&verdict), is_fast);
        // A deadline that was missed on a fast clock is tried on the real one.
        if is_known || (!is_fast && self.adopt_if_unconfirmed(kept, None)?) {
            return Ok(());
        }
        let (exploration, _) = explore(&recorded)?;
        let folder = format!(
            "{RUNS}/{run}-{}{}",
            name_of(kept),
            if is_fast { "-fast-clock" } else { "" }
        );
        move_try(kept, &self.folder.path().join(&folder))?;
        self.progress.tell(&format!(
            "a variant of run {run}: NEW {}: {}",
            verdict.outcome.name(),
            headline(&verdict)
        ));
        self.ledger().add_find_of_try(&Ended {
            number: 0,
            seed: recorded.seed,
            scenario,
            verdict: &verdict,
            exploration: &exploration,
            folder: &folder,
            times: HuntTimes::default(),
            confirmation: Confirmation::NotNeeded,
            after: self.elapsed(),
        });
        self.stop_at_violation(&mut self.ledger());
        self.save()
    }

    /// Makes a run of the hunt of a `kept` try that has missed a deadline beside other clusters, so that it is repeated alone like one.
    /// Returns whether it has. `find` is the find from a fast clock that the try has shown on the real one.
    pub(super) fn adopt_if_unconfirmed(
        &self,
        kept: &Path,
        find: Option<usize>,
    ) -> Result<bool, Box<dyn Error>> {
        let recorded = self.recorded(kept)?;
        let verdict = recorded.folder.read_verdict()?;
        let Some(mut verdict) = verdict.filter(|verdict| verdict.outcome == Outcome::Liveness) else {
            return Ok(false);
        };
        let (exploration, had_company) = explore(&recorded)?;
        if !had_company || exploration.has_crash {
            return Ok(false);
        }
        put_in_doubt(&mut verdict);
        let number = self.ledger().new_number();
        let folder = format!("{RUNS}/{number}");
        let path = self.folder.path().join(&folder);
        move_try(kept, &path)?;
        runner::remove_data(&RunFolder::open(path)?);
        self.progress.tell(&format!(
            "run {number}, a try to reproduce a find: inconclusive: {}",
            headline(&verdict)
        ));
        let ended = Ended {
            number,
            seed: recorded.seed,
            scenario: &recorded.scenario.scenario,
            verdict: &verdict,
            exploration: &exploration,
            folder: &folder,
            // The time of a try is that of the shrinking.
            times: HuntTimes::default(),
            confirmation: Confirmation::Missing,
            after: self.elapsed(),
        };
        {
            let mut ledger = self.ledger();
            ledger.add(&ended);
            if let Some(find) = find {
                ledger.note_miss_beside_others(find, &folder);
            }
        }
        self.save().map(|()| true)
    }
}

/// What a recorded try has explored, and whether other clusters ran beside it.
fn explore(recorded: &RecordedRun) -> Result<(Exploration, bool), Box<dyn Error>> {
    let mut saved = SavedRun::read(&recorded.folder, Terms::default())?;
    let verdict = saved.judge(&CheckOptions::default()).verdict;
    let nodes = recorded.folder.read_manifest()?.map(|manifest| manifest.nodes);
    let exploration = Exploration::of(
        &saved.scenario,
        &nodes.unwrap_or_default(),
        &saved.record,
        &verdict,
    );
    Ok((exploration, saved.record.had_company))
}

/// Whether the run of a find was a try. The directories of the others are `N` and `N-alone`.
pub(super) fn is_adopted_try(run: &Path) -> bool {
    name_of(run).trim_end_matches("-alone").parse::<u64>().is_err()
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().display().to_string()
}
