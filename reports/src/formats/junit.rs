//! Checks and thresholds of a run as test results, in JUnit's XML format.
//!
//! Every check or threshold is a test case. A violated one is a *failure*, an undecided one is *skipped*. So is one that
//! found an allowed anomaly: JUnit has no other result that neither fails a job nor is green.

use std::io::Write;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use record::{Anomaly, CheckName, CheckStatus, Run, Suite, ThresholdVerdict, format};

use super::suite::{NotWritten, junit, xml};
use super::{FinishedRun, Format, FormatError};
use crate::view::{ALLOWED_ANOMALY, ExplainCommand};

/// JUnit's XML format.
pub(super) struct Junit;

impl Format for Junit {
    fn name(&self) -> &'static str {
        "junit"
    }

    fn about(&self) -> &'static str {
        "Checks and thresholds as test cases in JUnit's XML, for GitLab, Jenkins and GitHub Actions"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let run = &finished.run;
        let cases = cases(run, &finished.judged().anomalies);
        if cases.is_empty() {
            return Err(finished.missing("the run has neither checks nor thresholds"));
        }
        let mut suite = TestSuite::new(run.name());
        suite.add_test_cases(cases);
        let mut report = Report::new(run.name());
        if let Some(manifest) = &run.manifest {
            let duration = Duration::from_nanos(manifest.duration);
            suite.set_time(duration);
            report.set_time(duration);
            suite.add_properties(manifest.store().map(|store| ("store".to_owned(), store)));
        }
        report.add_test_suite(suite);
        write(xml(&report), out)
    }

    fn write_suite(&self, suite: &Suite, out: &mut dyn Write) -> Result<(), FormatError> {
        write(junit(suite), out)
    }
}

fn write(text: Result<String, NotWritten>, out: &mut dyn Write) -> Result<(), FormatError> {
    let text = text.map_err(std::io::Error::other)?;
    Ok(out.write_all(text.as_bytes())?)
}

fn cases(run: &Run, anomalies: &[Anomaly]) -> Vec<TestCase> {
    let checks = run.verdict.iter().flat_map(|verdict| &verdict.checks);
    let checks = checks.map(|check| {
        let status = match check.status {
            CheckStatus::Pass => TestCaseStatus::success(),
            CheckStatus::Violation | CheckStatus::Liveness => failure(),
            CheckStatus::Inconclusive | CheckStatus::Skipped | CheckStatus::NotPromised => {
                TestCaseStatus::skipped()
            }
        };
        let anomaly = anomalies
            .iter()
            .find(|anomaly| anomaly.checks.contains(&check.name));
        // These details have the headline and the proof.
        let anomaly = anomaly.filter(|_| !CheckName::is_of_locks(&check.name));
        let detail = anomaly.map_or_else(|| check.detail.clone(), description);
        let detail = match check.status {
            CheckStatus::NotPromised => format!("{}: {detail}", ALLOWED_ANOMALY.to_uppercase()),
            _ => detail,
        };
        let word = format::check_status(check.status);
        case(
            run,
            &check.name,
            described(status, word, &detail, ExplainCommand::of_check(check)),
        )
    });
    let thresholds = run.load.iter().flat_map(|load| &load.thresholds);
    let thresholds = thresholds.map(|threshold| {
        let (status, word) = match threshold.verdict {
            ThresholdVerdict::Pass => (TestCaseStatus::success(), "pass"),
            ThresholdVerdict::Fail => (failure(), "fail"),
            ThresholdVerdict::Inconclusive => (TestCaseStatus::skipped(), "inconclusive"),
        };
        case(
            run,
            &threshold.expression,
            described(status, word, &threshold.reason, None),
        )
    });
    checks.chain(thresholds).collect()
}

fn case(run: &Run, name: &str, status: TestCaseStatus) -> TestCase {
    let mut case = TestCase::new(name, status);
    case.set_classname(run.name());
    case
}

/// The status with its texts, unless it is a success.
fn described(
    mut status: TestCaseStatus,
    word: &str,
    detail: &str,
    help: Option<ExplainCommand>,
) -> TestCaseStatus {
    if !matches!(status, TestCaseStatus::Success { .. }) {
        let help = help.map(|command| format!("\nhelp: {command}"));
        status.set_message(detail);
        status.set_type(word);
        // GitLab only shows the text of the element.
        status.set_description(format!("{detail}{}", help.unwrap_or_default()));
    }
    status
}

/// The headline of an anomaly. That of transactions names no count and no key, so its proof follows.
fn description(anomaly: &Anomaly) -> String {
    match anomaly.proofs.first() {
        Some(proof) => format!("{}: {}", anomaly.headline(), proof.sentence()),
        None => anomaly.headline(),
    }
}

fn failure() -> TestCaseStatus {
    TestCaseStatus::non_success(NonSuccessKind::Failure)
}
