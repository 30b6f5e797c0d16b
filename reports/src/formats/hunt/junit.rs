//! A hunt in JUnit's XML format.
//!
//! Each find, each possible situation and each merged shard is a test case, under a name that is the same in every hunt. So is the
//! verdict, unless a find already fails with its reason. Outcomes become results as those of the runs of a suite do.

use std::path::Path;
use std::time::Duration;

use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use record::{Find, Hunt, MergedShard, Outcome, ShardState, SituationCount, format};

use crate::formats::suite::{NotWritten, xml};
use crate::view::{Headline, Tone, hunt as view};

/// The hunt in `folder`.
pub(crate) fn junit(hunt: &Hunt, folder: &Path) -> Result<String, NotWritten> {
    let name = format!("hunt in {}", hunt.store_name());
    let mut suite = TestSuite::new(
        hunt.shard
            .map_or(name.clone(), |shard| format!("{name}, shard {shard}")),
    );
    let has_violation = hunt.finds.iter().any(|find| find.standing() >= Outcome::Liveness);
    suite.add_test_cases((!has_violation || hunt.error.is_some()).then(|| verdict(hunt)));
    suite.add_test_cases(hunt.finds.iter().map(|one| find(one, folder)));
    suite.add_test_cases(hunt.shards.iter().map(shard));
    suite.add_test_cases(hunt.counts.missed().chain(hunt.counts.reached()).map(situation));
    suite.add_properties([
        ("store", hunt.store.as_str()),
        ("runs", &hunt.counts.runs().to_string()),
        ("command", &format::command(&hunt.command)),
    ]);
    let time = Duration::from_nanos(hunt.duration);
    suite.set_time(time);
    let mut report = Report::new(name);
    report.set_time(time);
    report.add_test_suite(suite);
    xml(&report)
}

fn verdict(hunt: &Hunt) -> TestCase {
    let help = view::explain(hunt).map(|command| format!("\nhelp: {command}"));
    let help = help.unwrap_or_default();
    let status = match &hunt.error {
        Some(error) => non_success(
            Outcome::Error,
            "error",
            error.lines().next().unwrap_or_default(),
            &format!("{error}{help}"),
        ),
        None => status(
            hunt.outcome,
            &view::headline(hunt).0,
            &format!("{}{help}", hunt.reason),
        ),
    };
    let mut case = case("hunt", "verdict", status);
    case.set_time(Duration::from_nanos(hunt.duration));
    case.set_system_out(format!("runs: {}", view::outcomes(hunt)));
    case
}

fn find(find: &Find, folder: &Path) -> TestCase {
    let mut lines = vec![find.reason.clone(), format!("seen {}", view::frequency(find))];
    let facts = view::facts(find, folder).into_iter();
    lines.extend(facts.map(|(label, text)| format!("{label}: {text}")));
    let status = status(find.standing(), &view::of_find(find), &lines.join("\n"));
    case("hunt.finds", &view::title(find), status)
}

/// A shard with a problem is an error, and not skipped: a CI server would show the hunt as green.
fn shard(one: &MergedShard) -> TestCase {
    let (state, problem) = (view::shard_state(one.state), view::shard_problem(one));
    let status = match one.state {
        ShardState::Finished => TestCaseStatus::success(),
        _ => non_success(one.outcome.max(Outcome::Error), state, &problem, &problem),
    };
    let name = match (one.shard, one.state) {
        (None, _) | (_, ShardState::Duplicate | ShardState::Mismatched) => {
            one.source.clone().unwrap_or_default()
        }
        (Some(shard), _) => format!("shard {shard}"),
    };
    let mut case = case("hunt.shards", &name, status);
    case.set_time(Duration::from_nanos(one.duration));
    case
}

fn situation(one: &SituationCount) -> TestCase {
    let text = format!("never reached: {}", one.about);
    let status = match one.count {
        0 => non_success(Outcome::Inconclusive, "inconclusive", &text, &text),
        _ => TestCaseStatus::success(),
    };
    case("hunt.situations", &one.name, status)
}

fn case(class: &str, name: &str, status: TestCaseStatus) -> TestCase {
    let mut case = TestCase::new(name, status);
    case.set_classname(class);
    case
}

fn status(outcome: Outcome, headline: &Headline, description: &str) -> TestCaseStatus {
    let message = match headline.tone {
        Tone::Good => return TestCaseStatus::success(),
        Tone::Allowed => format!("{}: {}", headline.word.to_uppercase(), headline.reason),
        _ => headline.reason.clone(),
    };
    non_success(outcome, &headline.word.to_lowercase(), &message, description)
}

fn non_success(outcome: Outcome, kind: &str, message: &str, description: &str) -> TestCaseStatus {
    let mut status = match outcome {
        Outcome::Violation | Outcome::Liveness => TestCaseStatus::non_success(NonSuccessKind::Failure),
        Outcome::Error => TestCaseStatus::non_success(NonSuccessKind::Error),
        Outcome::Pass | Outcome::Inconclusive | Outcome::Interrupted => TestCaseStatus::skipped(),
    };
    // GitLab only shows the description.
    status
        .set_type(kind)
        .set_message(message)
        .set_description(description);
    status
}
