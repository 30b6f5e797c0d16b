//! Results of a suite in JUnit's XML format, which GitLab, Jenkins and GitHub Actions read.
//!
//! Every run is a test case. Its name is the scenario and run number, not the seed, so that collectors can match it
//! across suites. Runs that were planned and did not take place are one more case.

use std::collections::BTreeMap;
use std::time::Duration;

use quick_junit::{Report, TestCase, TestSuite};
use record::{Ending, Outcome, Suite, SuiteRun, format};

use super::{explain, reason};
use crate::formats::junit_xml::{self, NotWritten, xml};

/// All runs of a suite.
pub fn junit(suite: &Suite) -> Result<String, NotWritten> {
    junit_with_stores(suite, &BTreeMap::new())
}

/// Like [`junit()`], with the label of the store of some scenarios, which the record of a suite does not have.
pub fn junit_with_stores(suite: &Suite, stores: &BTreeMap<String, String>) -> Result<String, NotWritten> {
    let mut report = Report::new(suite.name.as_str());
    report.set_time(time(suite.runs.iter()));
    for scenario in &suite.scenarios {
        let runs = || suite.runs.iter().filter(|run| run.scenario == scenario.scenario);
        let mut cases = TestSuite::new(scenario.scenario.as_str());
        cases.set_time(time(runs()));
        cases.add_properties(stores.get(&scenario.scenario).map(|store| ("store", store.as_str())));
        cases.add_test_cases(runs().map(case));
        report.add_test_suite(cases);
    }
    let missing = suite.planned.saturating_sub(suite.runs.len() as u64);
    if missing > 0 {
        let reason = format!("{} missing: the suite ended early", format::plural(missing, "run"));
        let ending = Ending::of_outcome(Outcome::Interrupted, false, &reason);
        let mut cases = TestSuite::new(suite.name.as_str());
        cases.add_test_case(junit_xml::case(&suite.name, "missing runs", &ending, &reason));
        report.add_test_suite(cases);
    }
    xml(&report)
}

fn time<'a>(runs: impl Iterator<Item = &'a SuiteRun>) -> Duration {
    Duration::from_nanos(runs.map(|run| run.took).sum())
}

fn case(run: &SuiteRun) -> TestCase {
    let ending = Ending::of_outcome(run.outcome, run.is_allowed_anomaly(), &reason(run));
    let name = format!("run {}", run.number);
    let mut case = junit_xml::case(&run.scenario, &name, &ending, &description(run));
    case.set_time(Duration::from_nanos(run.took));
    case.set_system_out(format!(
        "seed {}\nfolder {}\nrerun: {}",
        run.seed,
        run.folder.display(),
        format::command(&run.command)
    ));
    case
}

fn description(run: &SuiteRun) -> String {
    let findings = run
        .findings
        .iter()
        .map(|finding| format!("{}: {}", finding.check, finding.detail))
        .filter(|finding| *finding != run.reason);
    let help = explain(run).map(|command| format!("help: {command}"));
    let lines: Vec<String> = [run.reason.clone()].into_iter().chain(findings).chain(help).collect();
    lines.join("\n")
}
