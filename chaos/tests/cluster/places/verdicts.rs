//! What the record of a run has to show, however busy this machine is.

use std::path::Path;
use std::process::Output;

use reports::record::{Check, CheckStatus, FaultWindow, Outcome, RunFolder};

use crate::runs::text;

/// On a busy machine, these checks may be inconclusive. [`expect_effective_faults`] stands in for the last one.
const CHECKS_OF_SPEED: [&str; 3] = ["recovers_within", "traffic", EFFECT_CHECK];
const EFFECT_CHECK: &str = "faults_effective";
/// No store may skip these checks.
const REQUIRED_CHECKS: [&str; 3] = ["linearizable", "lost_writes", "converges"];
/// At least this many operations are acknowledged on any machine. Without them, the checks would have nothing to judge.
const ACKNOWLEDGED_MIN: u64 = 100;

/// The name and the status of each check that does not depend on the speed of the machine.
pub(super) type Statuses = Vec<(String, CheckStatus)>;

/// Expects that the faults of the run in this directory have proven their effect, and that all its checks have passed, except that
/// the speed checks may be inconclusive. `output` is the output of `chaos`.
pub(super) fn expect_safe(run: &Path, output: &Output) -> Statuses {
    let printed = text(&output.stdout) + &text(&output.stderr);
    let run = RunFolder::open(run).unwrap_or_else(|error| panic!("{error}: {printed}"));
    let verdict = run
        .read_verdict()
        .unwrap()
        .unwrap_or_else(|| panic!("no verdict: {printed}"));
    let judged = [Outcome::Pass, Outcome::Inconclusive];
    // In a suite, the exit code may come from another run.
    let has_code = |outcome: &Outcome| output.status.code() == Some(outcome.exit_code().into());
    assert!(
        judged.contains(&verdict.outcome) && judged.iter().any(has_code),
        "{printed}"
    );

    let checks = verdict.checks.iter();
    let checks: Vec<&Check> = checks
        .filter(|check| !CHECKS_OF_SPEED.contains(&check.name.as_str()))
        .collect();
    for check in &checks {
        let is_fine = matches!(check.status, CheckStatus::Pass | CheckStatus::Skipped);
        assert!(is_fine, "{check:?}: {printed}");
    }
    for name in REQUIRED_CHECKS {
        let has_passed = |check: &&Check| check.name == name && check.status == CheckStatus::Pass;
        assert!(
            checks.iter().any(has_passed),
            "`{name}` has not passed: {printed}"
        );
    }
    let faults = run.read_timeline().unwrap().unwrap().faults;
    expect_effective_faults(&verdict.checks, &faults, &printed);
    let counts = run.read_load().unwrap().unwrap().counts;
    assert!(counts.ok >= ACKNOWLEDGED_MIN, "{counts:?}: {printed}");
    checks
        .iter()
        .map(|check| (check.name.clone(), check.status))
        .collect()
}

/// At least half of the faults have to prove their effect. On a busy machine, a fault may find no leader, and is then never injected. Beyond
/// that, only the scenario can excuse one.
fn expect_effective_faults(checks: &[Check], faults: &[FaultWindow], printed: &str) {
    let doubtful: Vec<&FaultWindow> = faults.iter().filter(|fault| fault.doubt().is_some()).collect();
    assert!(
        !faults.is_empty() && 2 * doubtful.len() <= faults.len(),
        "{doubtful:?}: {printed}"
    );
    let has_passed = |check: &Check| check.name == EFFECT_CHECK && check.status == CheckStatus::Pass;
    let were_never_injected = doubtful.iter().all(|fault| fault.injected.is_none());
    assert!(
        checks.iter().any(has_passed) || were_never_injected,
        "{doubtful:?}: {printed}"
    );
}
