//! Keeps the recorded tries that violate safety otherwise than the run that is shrunk, since they may not do so again.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use record::{Outcome, RunFolder, Verdict, io_error};

use crate::runner::SCENARIO_FILE;
use crate::symptom::Symptom;

/// The subdirectory of a search that has one such run for each check.
const FOLDER: &str = "other-violations";

/// Where a try with this verdict belongs, if it violates safety otherwise than `sought`. Only the first one is kept there.
pub(super) fn destination(search: &Path, sought: &Symptom, verdict: &Verdict) -> Option<PathBuf> {
    let is_sought = sought.outcome == Outcome::Violation && sought.shows_in(verdict);
    let path = search.join(FOLDER).join(Symptom::of(verdict).checks.first()?);
    (verdict.outcome == Outcome::Violation && !is_sought).then_some(path)
}

/// The runs that the search in this directory has kept.
pub(in crate::cli) fn other_violations(search: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(search.join(FOLDER)).into_iter().flatten().flatten();
    let mut runs = Vec::from_iter(entries.map(|entry| entry.path()));
    runs.sort();
    runs
}

/// Moves a try, and makes the command in its manifest and on its page name the scenario at the new path.
pub(in crate::cli) fn move_try(from: &Path, to: &Path) -> Result<(), Box<dyn Error>> {
    fs::create_dir_all(to).map_err(io_error("create", to))?;
    fs::rename(from, to).map_err(io_error("move", from))?;
    let folder = RunFolder::open(to)?;
    if let Some(mut manifest) = folder.read_manifest()?
        && let Some(scenario) = manifest
            .command
            .iter_mut()
            .find(|word| word.ends_with(SCENARIO_FILE))
    {
        *scenario = to.join(SCENARIO_FILE).display().to_string();
        folder.write_manifest(&manifest)?;
        reports::render_folder(&folder)?;
    }
    Ok(())
}

/// Removes the kept runs of a search, and its directory if nothing else is there.
pub(in crate::cli) fn remove_other_violations(search: &Path) -> Result<(), String> {
    super::remove(&search.join(FOLDER))?;
    let _ = fs::remove_dir(search);
    Ok(())
}

#[cfg(test)]
mod tests {
    use record::CheckName::{self, Linearizable, LostWrites, RecoversWithin};
    use record::CheckStatus::{self, Liveness, Violation};

    use super::*;

    #[test]
    fn only_a_safety_violation_that_is_not_sought_is_kept() {
        let verdict = |checks: &[(CheckName, CheckStatus)]| {
            checker::verdict(
                checks
                    .iter()
                    .map(|(name, status)| name.check(*status, String::new()))
                    .collect(),
            )
        };
        let is_kept = |sought, found: &[_]| {
            destination(
                Path::new("search"),
                &Symptom::of(&verdict(&[sought])),
                &verdict(found),
            )
            .is_some()
        };
        let (late, stale, lost) = (
            (RecoversWithin, Liveness),
            (Linearizable, Violation),
            (LostWrites, Violation),
        );
        assert!(is_kept(late, &[lost]) && is_kept(late, &[late, lost]) && is_kept(stale, &[lost]));
        assert!(!is_kept(stale, &[lost, stale]) && !is_kept(stale, &[late]) && !is_kept(late, &[late]));
    }
}
