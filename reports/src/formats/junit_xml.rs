//! What the JUnit files of runs, suites and hunts share: which ending is which result, and XML that CI servers accept.

use quick_junit::{NonSuccessKind, Report, SerializeError, TestCase, TestCaseStatus};
use record::{Ending, EndingKind, Outcome};

/// The XML could not be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write the results as XML")]
pub struct NotWritten(#[from] SerializeError);

pub(super) fn xml(report: &Report) -> Result<String, NotWritten> {
    // The schema of Jenkins's xUnit plugin has no `skipped` on the root, which comes first.
    let text = report.to_string()?;
    let text = text.replacen(&format!(" skipped=\"{}\"", report.skipped), "", 1);
    // The library lets some characters through that XML does not allow, and a CI server then drops all results.
    Ok(edges::text::printable_lines(&text))
}

/// A test case that ends like this. `description` is the whole text, because GitLab shows no message.
///
/// What is neither good nor wrong, such as an allowed anomaly or an inconclusive run, is *skipped*: JUnit has no other result that
/// neither fails a job nor is green.
pub(super) fn case(class: &str, name: &str, ending: &Ending, description: &str) -> TestCase {
    let is_one_of =
        |outcomes: &[Outcome]| outcomes.iter().any(|one| Some(one.exit_code()) == ending.exit_code);
    let mut status = if ending.is_good() {
        TestCaseStatus::success()
    } else if is_one_of(&[Outcome::Pass, Outcome::Inconclusive, Outcome::Interrupted]) {
        TestCaseStatus::skipped()
    } else if is_one_of(&[Outcome::Error]) || ending.exit_code.is_none() {
        TestCaseStatus::non_success(NonSuccessKind::Error)
    } else {
        TestCaseStatus::non_success(NonSuccessKind::Failure)
    };
    let word = ending.kind.word();
    let message = match ending.kind {
        EndingKind::AllowedAnomaly => format!("{}: {}", word.to_uppercase(), ending.headline()),
        _ => ending.headline().to_owned(),
    };
    // A success ignores these.
    status.set_type(word.to_lowercase()).set_message(message).set_description(description);
    let mut case = TestCase::new(name, status);
    case.set_classname(class);
    case
}
