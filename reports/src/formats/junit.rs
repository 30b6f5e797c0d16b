//! A run as test results, in JUnit's XML format. The first test case is the run itself; each check and each threshold is another.

use std::io::Write;
use std::time::Duration;

use quick_junit::{Report, TestCase, TestSuite};
use record::{Anomaly, CheckName, CheckStatus, Ending, EndingKind, Outcome, Run, Suite, ThresholdVerdict};

use super::junit_xml::{NotWritten, case, xml};
use super::suite::junit;
use super::{FinishedRun, Format, FormatError};
use crate::view::ExplainCommand;

/// JUnit's XML format.
pub(super) struct Junit;

impl Format for Junit {
    fn name(&self) -> &'static str {
        "junit"
    }

    fn about(&self) -> &'static str {
        "The run, its checks and its thresholds as test cases in JUnit's XML, for GitLab, Jenkins and GitHub Actions"
    }

    fn write(&self, finished: &FinishedRun, out: &mut dyn Write) -> Result<(), FormatError> {
        let run = &finished.run;
        let mut suite = TestSuite::new(run.name());
        suite.add_test_cases(cases(run, &finished.judged().anomalies));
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
    let ending = run.ending();
    let mut whole = case(run.name(), "run", &ending, &ending.reason);
    if let Some(code) = ending.exit_code {
        whole.set_system_out(format!("{ending}\nexit code {code}"));
    }
    let checks = run.verdict.iter().flat_map(|verdict| &verdict.checks);
    let checks = checks.map(|check| {
        let outcome = match check.status {
            CheckStatus::Pass | CheckStatus::NotPromised => Outcome::Pass,
            CheckStatus::Violation => Outcome::Violation,
            CheckStatus::Liveness => Outcome::Liveness,
            CheckStatus::Inconclusive | CheckStatus::Skipped => Outcome::Inconclusive,
        };
        let anomaly = anomalies.iter().find(|anomaly| anomaly.checks.contains(&check.name));
        // These details have the headline and the proof.
        let anomaly = anomaly.filter(|_| !CheckName::is_of_locks(&check.name));
        let detail = anomaly.map_or_else(|| check.detail.clone(), description);
        let ending = Ending::of_outcome(outcome, check.status == CheckStatus::NotPromised, &detail);
        let help = ExplainCommand::of_check(check).map(|command| format!("\nhelp: {command}"));
        case(run.name(), &check.name, &ending, &(detail + &help.unwrap_or_default()))
    });
    let thresholds = run.load.iter().flat_map(|load| &load.thresholds);
    let thresholds = thresholds.map(|threshold| {
        let (kind, exit_code) = match threshold.verdict {
            ThresholdVerdict::Pass => (EndingKind::Pass, 0),
            ThresholdVerdict::Inconclusive => (EndingKind::Inconclusive, 0),
            ThresholdVerdict::Fail => (EndingKind::ThresholdFailed, Ending::THRESHOLD),
        };
        let ending = Ending::new(kind, &threshold.reason, exit_code);
        case(run.name(), &threshold.expression, &ending, &threshold.reason)
    });
    std::iter::once(whole).chain(checks).chain(thresholds).collect()
}

/// The headline of an anomaly. That of transactions names no count and no key, so its proof follows.
fn description(anomaly: &Anomaly) -> String {
    match anomaly.proofs.first() {
        Some(proof) => format!("{}: {}", anomaly.headline(), proof.sentence()),
        None => anomaly.headline(),
    }
}
