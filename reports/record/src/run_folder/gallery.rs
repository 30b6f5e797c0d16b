//! The results of `chaos run --gallery`: publicly known problems of stores, and whether they were reproduced.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{CheckName, Outcome};

/// File name in the directory of a gallery.
pub const GALLERY_FILE: &str = "gallery.json";
/// File name of the gallery's page.
pub const GALLERY_PAGE: &str = "gallery.html";

/// The runs of one scenario.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct GalleryCell {
    /// Name of the scenario.
    pub scenario: String,
    /// What happens in the scenario.
    pub about: String,
    /// The store.
    pub store: String,
    /// The store's version; absent if it is not installed.
    pub version: Option<String>,
    /// The store's settings, by name.
    pub with: BTreeMap<String, String>,
    /// The passage of the manual that allows what was found, and its source; absent for a violation, and if nothing was found.
    pub documented: Option<String>,
    /// The check that finds the problem.
    pub check: String,
    /// Whether the problem should occur.
    pub expected: bool,
    /// Number of runs with a result.
    pub runs: u32,
    /// Number of runs that found the problem.
    pub found: u32,
    /// Median time from the start of the load to the first proof, in seconds.
    pub seconds: Option<f64>,
    /// What was found first, in one sentence.
    pub sentence: Option<String>,
    /// The command that repeats the first run.
    pub command: Vec<String>,
    /// Directory of the first run, relative to the gallery's directory.
    pub folder: String,
    /// Why there is no result, such as the command that installs the store.
    pub missing: Option<String>,
}

/// The checks of the gallery whose problem is one of liveness. A cell does not record the outcome of its runs.
const LIVENESS_CHECKS: [CheckName; 5] = [
    CheckName::Converges,
    CheckName::LockExpiry,
    CheckName::NoCrashes,
    CheckName::NodesServe,
    CheckName::RecoversWithin,
];

impl GalleryCell {
    /// The verdict of what was found, in lower case; `None` if nothing was.
    pub fn verdict(&self) -> Option<&'static str> {
        (self.found > 0).then_some(match (&self.documented, CheckName::parse(&self.check)) {
            (Some(_), _) => "allowed anomaly",
            (None, Some(check)) if LIVENESS_CHECKS.contains(&check) => Outcome::Liveness.name(),
            (None, _) => Outcome::Violation.name(),
        })
    }

    /// Whether at least nine of ten runs showed an expected problem, or none showed an unexpected one; `None` without runs.
    pub fn is_as_expected(&self) -> Option<bool> {
        (self.runs > 0).then_some(if self.expected {
            self.found * 10 >= self.runs * 9
        } else {
            self.found == 0
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nine_of_ten_runs_show_a_problem_and_one_disproves_its_cure() {
        let cell = |expected, runs, found| {
            let cell = GalleryCell { expected, runs, found, ..GalleryCell::default() };
            cell.is_as_expected()
        };
        assert_eq!(cell(true, 0, 0), None);
        assert_eq!(cell(true, 10, 9), Some(true));
        assert_eq!(cell(true, 10, 8), Some(false));
        assert_eq!(cell(false, 10, 0), Some(true));
        assert_eq!(cell(false, 10, 1), Some(false));
    }
}
