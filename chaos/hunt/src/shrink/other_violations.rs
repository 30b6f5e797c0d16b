//! Keeps the recorded tries that fail otherwise than the run that is shrunk, since they may not do so again.

use std::error::Error;
use std::fs;
use std::path::{Path, PathBuf};

use judge::symptom::Symptom;
use record::{Check, CheckName, CheckStatus, Outcome, RunFolder, Verdict, io_error};
use runner::SCENARIO_FILE;

/// The subdirectory of a search that has one such run for each check.
const FOLDER: &str = "other-violations";

/// Where a try with this verdict belongs, if it fails otherwise than `sought`. Only the first one is kept there.
pub(super) fn destination(search: &Path, sought: &Symptom, verdict: &Verdict) -> Option<PathBuf> {
    let found = Symptom::of(verdict);
    let is_sought = sought.outcome == found.outcome && sought.shows_in(verdict);
    let check = match crash(verdict) {
        Some(crash) if !sought.checks.contains(&crash.name) => &crash.name,
        _ => found.checks.first().filter(|_| found.is_violation() && !is_sought)?,
    };
    let suffix = if found.outcome == Outcome::Liveness { "-liveness" } else { "" };
    Some(search.join(FOLDER).join(format!("{check}{suffix}")))
}

/// The check that reports a crash in a run without a safety violation. The crash may explain all deadlines that the run has missed.
pub(crate) fn crash(verdict: &Verdict) -> Option<&Check> {
    let is_crash =
        |check: &&Check| check.name == CheckName::NoCrashes && check.status == CheckStatus::Liveness;
    verdict.checks.iter().find(is_crash).filter(|_| verdict.outcome == Outcome::Liveness)
}

/// The runs that the search in this directory has kept.
pub fn other_violations(search: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(search.join(FOLDER)).into_iter().flatten().flatten();
    let mut runs = Vec::from_iter(entries.map(|entry| entry.path()));
    runs.sort();
    runs
}

/// Moves a try, and makes the command in its manifest and on its page name the scenario at the new path.
pub(crate) fn move_try(from: &Path, to: &Path) -> Result<(), Box<dyn Error>> {
    fs::create_dir_all(to).map_err(io_error("create", to))?;
    fs::rename(from, to).map_err(io_error("move", from))?;
    let folder = RunFolder::open(to)?;
    if let Some(mut manifest) = folder.read_manifest()?
        && let Some(scenario) = manifest.command.iter_mut().find(|word| word.ends_with(SCENARIO_FILE))
    {
        *scenario = to.join(SCENARIO_FILE).display().to_string();
        folder.write_manifest(&manifest)?;
        reports::render_folder(&folder)?;
    }
    Ok(())
}

/// Removes the kept runs of a search, and its directory if nothing else is there.
pub(crate) fn remove_other_violations(search: &Path) -> Result<(), String> {
    crate::directory::remove(&search.join(FOLDER))?;
    let _ = fs::remove_dir(search);
    Ok(())
}

#[cfg(test)]
mod tests {
    use record::CheckName::{Converges, Linearizable, LostWrites, NoCrashes, RecoversWithin};
    use record::CheckStatus::{Inconclusive, Liveness, Violation};

    use super::*;

    #[test]
    fn only_a_violation_that_is_not_sought_is_kept() {
        let verdict = |checks: &[(CheckName, CheckStatus)]| {
            checker::verdict(checks.iter().map(|(name, status)| name.check(*status, String::new())).collect())
        };
        let place = |sought, found: &[_]| {
            destination(Path::new("search"), &Symptom::of(&verdict(&[sought])), &verdict(found))
        };
        let is_kept = |sought, found: &[_]| place(sought, found).is_some();
        let (late, stale, lost) =
            ((RecoversWithin, Liveness), (Linearizable, Violation), (LostWrites, Violation));
        assert!(is_kept(late, &[lost]) && is_kept(late, &[late, lost]) && is_kept(stale, &[lost]));
        let crash = (NoCrashes, Liveness);
        assert!(is_kept(stale, &[late]) && is_kept(late, &[crash]) && !is_kept(crash, &[late, crash]));
        assert_eq!(place(late, &[late, crash]), place(late, &[crash]));
        assert!(!is_kept(stale, &[lost, stale]) && !is_kept(late, &[late]));
        assert!(!is_kept(late, &[(LostWrites, Inconclusive)]));
        // Replicas that are late must not take the place of replicas that differ.
        assert_ne!(place(stale, &[(Converges, Liveness)]), place(stale, &[(Converges, Violation)]));
    }
}
