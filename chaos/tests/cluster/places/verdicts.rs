//! What the record of a run has to show in every place.

use std::path::Path;
use std::process::Output;

use record::{CheckStatus, RunFolder};

use crate::runs::printed;

/// No store may skip these checks.
const REQUIRED_CHECKS: [&str; 5] =
    ["linearizable", "lost_writes", "converges", "faults_effective", "traffic"];

/// The name and the status of each check.
pub(super) type Statuses = Vec<(String, CheckStatus)>;

/// Expects that the run in this directory has passed without an anomaly. `output` is the output of `chaos`.
pub(super) fn expect_pass(run: &Path, output: &Output) -> Statuses {
    let printed = printed(output, 0);
    let verdict = RunFolder::open(run).unwrap().read_verdict().unwrap().unwrap();
    assert!(!verdict.is_allowed_anomaly(), "{printed}");
    let statuses = Statuses::from_iter(verdict.checks.into_iter().map(|check| (check.name, check.status)));
    for name in REQUIRED_CHECKS {
        assert!(
            statuses.contains(&(name.to_owned(), CheckStatus::Pass)),
            "`{name}` has not passed: {printed}"
        );
    }
    statuses
}
