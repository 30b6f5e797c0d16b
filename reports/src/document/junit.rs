//! A document as test results in JUnit's XML format, which GitLab, Jenkins and GitHub Actions read.

use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, SerializeError, TestCase, TestCaseStatus, TestSuite};
use record::{Ending, EndingKind, Nanos, Outcome};

use super::{Document, Fact, Tone, text};

/// The XML could not be written.
#[derive(Debug, thiserror::Error)]
#[error("cannot write the results as XML")]
pub struct NotWritten(#[from] SerializeError);

/// Tests that belong together.
#[derive(Default)]
pub struct Cases {
    pub name: String,
    pub time: Nanos,
    pub properties: Vec<(&'static str, String)>,
    pub cases: Vec<Case>,
}

/// One test. Its class and name are the same in every result of its kind, so that collectors can follow it.
pub struct Case {
    pub class: String,
    pub name: String,
    pub ending: Ending,
    /// The description of a test that has not passed is the reason of its ending, and these.
    pub facts: Vec<Fact>,
    /// What is told of every test.
    pub output: Vec<Fact>,
    pub time: Option<Nanos>,
}

impl Case {
    pub fn new(class: &str, name: impl Into<String>, ending: Ending) -> Case {
        Case {
            class: class.to_owned(),
            name: name.into(),
            ending,
            facts: Vec::new(),
            output: Vec::new(),
            time: None,
        }
    }

    /// What is neither good nor wrong, such as an allowed anomaly or an inconclusive run, is *skipped*: JUnit has no other result that
    /// neither fails a job nor is green.
    fn written(&self) -> TestCase {
        let ending = &self.ending;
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
        // A success ignores these. The description has the whole text, because GitLab shows no message.
        let description = format!("{}\n{}", ending.reason, text::of_facts(&self.facts));
        status.set_type(word.to_lowercase()).set_message(message).set_description(description.trim_end());
        let mut case = TestCase::new(self.name.as_str(), status);
        case.set_classname(self.class.as_str());
        case.time = self.time.map(Duration::from_nanos);
        if !self.output.is_empty() {
            case.set_system_out(text::of_facts(&self.output).trim_end());
        }
        case
    }
}

impl Document {
    /// The headline as a test, so that no result is an empty report.
    fn only_test(&self) -> Cases {
        let (kind, outcome) = match self.headline.tone {
            Tone::Good | Tone::Neutral => (EndingKind::Valid, Outcome::Pass),
            Tone::Allowed | Tone::Warning => (EndingKind::Inconclusive, Outcome::Inconclusive),
            Tone::Bad => (EndingKind::Failures, Outcome::Violation),
        };
        let kind =
            EndingKind::ALL.iter().copied().find(|one| one.word() == self.headline.word).unwrap_or(kind);
        let outcome = if kind == EndingKind::Error { Outcome::Error } else { outcome };
        let ending = Ending::new(kind, self.headline.to_string(), outcome.exit_code());
        let facts = self.evidence.iter().chain(self.findings.iter().flat_map(|finding| &finding.facts));
        let case = Case { facts: facts.cloned().collect(), ..Case::new(&self.title, "result", ending) };
        let properties = Vec::from_iter(self.store.clone().map(|store| ("store", store)));
        Cases { name: self.title.clone(), time: 0, properties, cases: vec![case] }
    }

    /// The tests of the document, or its headline if it has none.
    pub fn junit(&self) -> Result<String, NotWritten> {
        let mut report = Report::new(self.title.as_str());
        report.set_time(Duration::from_nanos(self.tests.iter().map(|cases| cases.time).sum()));
        let only = self.tests.is_empty().then(|| self.only_test());
        for cases in self.tests.iter().chain(&only) {
            let mut suite = TestSuite::new(cases.name.as_str());
            suite.set_time(Duration::from_nanos(cases.time));
            suite.add_properties(cases.properties.iter().map(|(name, value)| (*name, value.as_str())));
            suite.add_test_cases(cases.cases.iter().map(Case::written));
            report.add_test_suite(suite);
        }
        // The schema of Jenkins's xUnit plugin has no `skipped` on the root, which comes first.
        let text = report.to_string()?.replacen(&format!(" skipped=\"{}\"", report.skipped), "", 1);
        // The library lets some characters through that XML does not allow, and a CI server then drops all results.
        Ok(edges::text::printable_lines(&text))
    }
}
