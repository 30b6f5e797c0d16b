//! Makes finds of the violations that arise while another find is shrunk, or tried on the real clock.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use record::{HuntTimes, RunFolder, Verdict};

use super::Hunter;
use super::directory::RUNS;
use super::ledger::{Confirmation, Ended, headline};
use super::processes::put_in_doubt;
use crate::cli::recorded_run::RecordedRun;
use crate::cli::scheduler::Doubt;
use crate::cli::shrink::{crash, move_try, other_violations, remove, remove_other_violations};
use crate::runner;
use crate::symptom::Symptom;
use crate::verdict::folder::{SavedRun, Terms};
use crate::verdict::{CheckOptions, Company, Exploration};

/// A try whose run folder a search has kept.
pub(super) struct KeptTry {
    recorded: RecordedRun,
    verdict: Verdict,
    exploration: Exploration,
    /// Whether it has missed a deadline that counts only after a run alone.
    pub(super) is_unconfirmed: bool,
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
    pub(super) fn read_try(&self, kept: &Path) -> Result<Option<KeptTry>, Box<dyn Error>> {
        let recorded = self.recorded(kept)?;
        let Some((verdict, manifest)) = recorded
            .folder
            .read_verdict()?
            .zip(recorded.folder.read_manifest()?)
        else {
            return Ok(None);
        };
        let mut saved = SavedRun::read(&recorded.folder, Terms::default())?;
        // The exploration needs the recoveries, which judging notes in the record.
        saved.judge(&CheckOptions::default());
        let company = Company::of(&saved.scenario, &mut saved.record, &verdict);
        let exploration = Exploration::of(&saved.scenario, &manifest.nodes, &saved.record, &verdict);
        Ok(Some(KeptTry {
            is_unconfirmed: Doubt::of_verdict(&verdict, &exploration, company) == Some(Doubt::MissedDeadline),
            recorded,
            verdict,
            exploration,
        }))
    }

    /// Makes a find of a `kept` try, unless one of its check says as much.
    fn adopt(&self, run: &str, kept: &Path) -> Result<(), Box<dyn Error>> {
        let Some(mut tried) = self.read_try(kept)? else {
            return Ok(());
        };
        if let Some(crash) = crash(&tried.verdict).cloned() {
            tried.verdict.reason = format!("{}: {}", crash.name, crash.detail);
            tried.verdict.checks = vec![crash];
        }
        let is_fast = tried.recorded.scenario.scenario.fast_clock().is_some();
        if self.ledger().knows(&Symptom::of(&tried.verdict), is_fast) {
            return Ok(());
        }
        // A deadline that was missed on a fast clock is tried on the real one.
        if tried.is_unconfirmed && !is_fast {
            return self.adopt_unconfirmed(tried, None);
        }
        let folder = format!(
            "{RUNS}/{run}-{}{}",
            name_of(kept),
            if is_fast { "-fast-clock" } else { "" }
        );
        move_try(kept, &self.folder.path().join(&folder))?;
        self.progress.tell(&format!(
            "a variant of run {run}: NEW {}: {}",
            tried.verdict.outcome.name(),
            headline(&tried.verdict)
        ));
        let ended = tried.ended(0, &folder, Confirmation::NotNeeded, self.elapsed());
        self.ledger().add_find_of_try(&ended);
        self.stop_at_violation(&mut self.ledger());
        self.save()
    }

    /// Makes a run of the hunt of a try that has missed a deadline beside other clusters, so that it is repeated alone like one. `find`
    /// is the find from a fast clock that the try has shown on the real one.
    pub(super) fn adopt_unconfirmed(
        &self,
        mut tried: KeptTry,
        find: Option<usize>,
    ) -> Result<(), Box<dyn Error>> {
        put_in_doubt(&mut tried.verdict);
        let number = self.ledger().new_number();
        let folder = format!("{RUNS}/{number}");
        let path = self.folder.path().join(&folder);
        move_try(tried.recorded.folder.path(), &path)?;
        runner::remove_data(&RunFolder::open(path)?);
        self.progress.tell(&format!(
            "run {number}, a try to reproduce a find: inconclusive: {}",
            headline(&tried.verdict)
        ));
        let ended = tried.ended(number, &folder, Confirmation::Missing, self.elapsed());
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

impl KeptTry {
    fn ended<'a>(
        &'a self,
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
            exploration: &self.exploration,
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
