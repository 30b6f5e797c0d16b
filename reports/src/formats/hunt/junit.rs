//! A hunt in JUnit's XML format.
//!
//! Each find, each possible situation and each merged shard is a test case, under a name that is the same in every hunt. So is the
//! verdict, unless a find already fails with its reason. Outcomes become results as those of the runs of a suite do.

use std::path::Path;
use std::time::Duration;

use quick_junit::{Report, TestCase, TestSuite};
use record::{Ending, Find, Hunt, MergedShard, Outcome, ShardState, SituationCount, format};

use crate::formats::junit_xml::{NotWritten, case, xml};
use crate::view::hunt as view;

/// The hunt in `folder`.
pub(crate) fn junit(hunt: &Hunt, folder: &Path) -> Result<String, NotWritten> {
    let name = format!("hunt in {}", hunt.store_name());
    let mut suite = TestSuite::new(hunt.shard.map_or(name.clone(), |shard| format!("{name}, shard {shard}")));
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
    let ending = match &hunt.error {
        Some(error) => Ending::of_outcome(Outcome::Error, false, error),
        None => view::ending(hunt),
    };
    let mut case = case("hunt", "verdict", &ending, &format!("{}{help}", ending.reason));
    case.set_time(Duration::from_nanos(hunt.duration));
    case.set_system_out(format!("runs: {}", view::outcomes(hunt)));
    case
}

fn find(find: &Find, folder: &Path) -> TestCase {
    let mut lines = vec![find.reason.clone(), format!("seen {}", view::frequency(find))];
    let facts = view::facts(find, folder).into_iter();
    lines.extend(facts.map(|(label, text)| format!("{label}: {text}")));
    let ending = Ending::of_outcome(find.standing(), true, &find.reason);
    case("hunt.finds", &view::title(find), &ending, &lines.join("\n"))
}

/// A shard with a problem is an error, and not skipped: a CI server would show the hunt as green.
fn shard(one: &MergedShard) -> TestCase {
    let problem = view::shard_problem(one);
    let outcome = match one.state {
        ShardState::Finished => Outcome::Pass,
        _ => one.outcome.max(Outcome::Error),
    };
    let name = match (one.shard, one.state) {
        (None, _) | (_, ShardState::Duplicate | ShardState::Mismatched) => {
            one.source.clone().unwrap_or_default()
        }
        (Some(shard), _) => format!("shard {shard}"),
    };
    let mut case = case("hunt.shards", &name, &Ending::of_outcome(outcome, false, &problem), &problem);
    case.set_time(Duration::from_nanos(one.duration));
    case
}

fn situation(one: &SituationCount) -> TestCase {
    let text = format!("never reached: {}", one.about);
    let outcome = match one.count {
        0 => Outcome::Inconclusive,
        _ => Outcome::Pass,
    };
    case("hunt.situations", &one.name, &Ending::of_outcome(outcome, false, &text), &text)
}
