//! Results of a suite in JUnit's XML format, which GitLab, Jenkins and GitHub Actions read.
//!
//! Every run is a test case. Its name is the scenario and run number, not the seed, so that collectors can match it
//! across suites. A violation is a *failure*, a problem of the environment an *error*, and an inconclusive run is
//! *skipped*. So is a run with an allowed anomaly: JUnit has no other result that neither fails a job nor is green.

use std::collections::BTreeMap;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, SerializeError, TestCase, TestCaseStatus, TestSuite};
use record::{Outcome, Suite, SuiteRun, format};

use super::{explain, reason, word};

/// The XML could not be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write the results as XML")]
pub struct NotWritten(#[from] SerializeError);

/// All runs of a suite.
pub fn junit(suite: &Suite) -> Result<String, NotWritten> {
    junit_with_stores(suite, &BTreeMap::new())
}

/// Like [`junit()`], with the label of the store of some scenarios, which the record of a suite does not have.
#[doc(hidden)]
pub fn junit_with_stores(suite: &Suite, stores: &BTreeMap<String, String>) -> Result<String, NotWritten> {
    let mut report = Report::new(suite.name.as_str());
    report.set_time(time(suite.runs.iter()));
    for scenario in &suite.scenarios {
        let runs = || suite.runs.iter().filter(|run| run.scenario == scenario.scenario);
        let mut cases = TestSuite::new(scenario.scenario.as_str());
        cases.set_time(time(runs()));
        cases.add_properties(
            stores
                .get(&scenario.scenario)
                .map(|store| ("store", store.as_str())),
        );
        cases.add_test_cases(runs().map(case));
        report.add_test_suite(cases);
    }
    xml(&report)
}

/// The library lets some characters through that XML does not allow, and a CI server then drops all results.
pub(in crate::formats) fn xml(report: &Report) -> Result<String, NotWritten> {
    Ok(edges::text::printable_lines(&report.to_string()?))
}

fn time<'a>(runs: impl Iterator<Item = &'a SuiteRun>) -> Duration {
    Duration::from_nanos(runs.map(|run| run.took).sum())
}

fn case(run: &SuiteRun) -> TestCase {
    let mut case = TestCase::new(format!("run {}", run.number), status(run));
    case.set_classname(run.scenario.as_str());
    case.set_time(Duration::from_nanos(run.took));
    case.set_system_out(format!(
        "seed {}\nfolder {}\nrerun: {}",
        run.seed,
        run.folder.display(),
        format::command(&run.command)
    ));
    case
}

fn status(run: &SuiteRun) -> TestCaseStatus {
    let mut status = match run.outcome {
        Outcome::Pass if run.is_allowed_anomaly() => TestCaseStatus::skipped(),
        Outcome::Pass => return TestCaseStatus::success(),
        Outcome::Violation | Outcome::Liveness => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Outcome::Error => TestCaseStatus::non_success(NonSuccessKind::Error),
        Outcome::Inconclusive | Outcome::Interrupted => TestCaseStatus::skipped(),
    };
    let (message, kind) = if run.is_allowed_anomaly() {
        (
            format!("{}: {}", word(run).to_uppercase(), reason(run)),
            word(run),
        )
    } else {
        (reason(run), run.outcome.name().to_owned())
    };
    status.set_message(message);
    status.set_type(kind);
    // GitLab only shows the text of the element.
    let findings = run
        .findings
        .iter()
        .map(|finding| format!("{}: {}", finding.check, finding.detail))
        .filter(|finding| *finding != run.reason);
    let help = explain(run).map(|command| format!("help: {command}"));
    let lines: Vec<String> = [run.reason.clone()]
        .into_iter()
        .chain(findings)
        .chain(help)
        .collect();
    status.set_description(lines.join("\n"));
    status
}
