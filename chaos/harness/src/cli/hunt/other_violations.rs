//! Makes finds of the safety violations that arise while another find is shrunk, or tried on the real clock.

use std::error::Error;
use std::path::Path;

use record::HuntTimes;

use super::Hunter;
use super::directory::RUNS;
use super::ledger::{Confirmation, Ended, headline};
use crate::cli::shrink::{move_try, other_violations, remove, remove_other_violations};
use crate::symptom::Symptom;
use crate::verdict::Exploration;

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
        let (scenario, Some(verdict)) = (&recorded.scenario.scenario, recorded.folder.read_verdict()?) else {
            return Ok(());
        };
        let is_fast = scenario.fast_clock().is_some();
        if self.ledger().knows(&Symptom::of(&verdict), is_fast) {
            return Ok(());
        }
        let exploration = Exploration {
            suspect: recorded.suspect(),
            ..Exploration::default()
        };
        let folder = format!(
            "{RUNS}/{run}-{}{}",
            name_of(kept),
            if is_fast { "-fast-clock" } else { "" }
        );
        move_try(kept, &self.folder.path().join(&folder))?;
        self.progress.tell(&format!(
            "a variant of run {run}: NEW violation: {}",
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
}

fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().display().to_string()
}
