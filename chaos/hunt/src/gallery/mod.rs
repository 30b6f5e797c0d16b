//! The gallery: what is publicly known about stores, each shown by a scenario, and prevented by a setting.

mod exhibit;

use std::collections::BTreeMap;

use record::statistics::median;
use record::{Anomaly, Check, CheckName, CheckStatus, GalleryCell, Nanos, Outcome, Verdict};
use scenario::{Included, OF_WORKLOADS, ON_REQUEST, Scenario, ScenarioError};
use serde::Serialize;

use crate::controls::{Pattern, Signature, Versions};

pub use self::exhibit::{Exhibit, name_errors, select};

/// A problem that has not shown in so many runs is not as expected.
const TRIES_MAX: u64 = 3;

/// How the whole verdicts of a cell compare with the expected ones.
#[derive(Debug, Default, Serialize)]
pub struct GalleryJudgement {
    /// Whether the verdicts are as expected; `None` without runs.
    pub as_expected: Option<bool>,
    /// The first verdict that is neither the problem nor its absence, and the expected one.
    pub mismatch: Option<String>,
    /// Runs that were added because the problem had not occurred.
    pub retries: u32,
}

/// A scenario of the gallery.
#[derive(Debug)]
pub(crate) struct Entry {
    /// The scenario as it is built in.
    pub(crate) included: Included,
    problem: Problem,
    /// When the problem should show.
    expected: Expected,
}

/// How a problem shows.
#[derive(Debug, PartialEq)]
struct Problem {
    /// The checks that can find the problem.
    checks: &'static [CheckName],
    /// The [`Pattern`] of the whole verdict of a run that shows the problem. Any other run has to pass.
    verdict: &'static str,
    /// For transactions, which may show several anomalies at once: how the title of the meant one begins.
    proof: Option<&'static str>,
}

/// When a problem should show with the settings of a scenario.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expected {
    Always,
    /// Always, with a setting that only these [`Versions`] have.
    AlwaysWith(&'static str),
    Never,
    /// Never, with a setting that only these [`Versions`] have.
    NeverWith(&'static str),
    /// In these [`Versions`] of the store.
    In(&'static [&'static str]),
}

macro_rules! included {
    ($name:literal) => {
        Included { name: $name, text: include_str!(concat!("../../../gallery/", $name, ".yaml")) }
    };
}

macro_rules! entries {
    ($($name:literal, $problem:expr, $expected:expr;)*) => {
        &[$(Entry {
            included: included!($name),
            problem: $problem,
            expected: $expected,
        },)*]
    };
}

/// An acknowledged write is missing at the end.
const LOST: Problem = Problem {
    checks: &[CheckName::LostWrites],
    verdict: "allowed-anomaly allowed(lost-writes) lost_writes=not-promised linearizable=not-promised index_order=not-promised?",
    proof: None,
};
/// A read returns what was overwritten before it began.
const OLD: Problem = Problem {
    checks: &[CheckName::Linearizable, CheckName::IndexOrder],
    verdict: "allowed-anomaly allowed(stale-reads) linearizable=not-promised index_order=not-promised?",
    proof: None,
};
/// A stale read in a store that promises linearizable reads.
const FORBIDDEN_OLD: Problem = Problem {
    verdict: "violation forbidden(stale-reads) linearizable=violation index_order=violation online=violation? scans=violation?",
    ..OLD
};
/// Two clients have replaced the same value. A store that may return old values has the first check besides the second.
const LOST_UPDATE: Problem = Problem {
    checks: &[CheckName::LinearizableWrites, CheckName::Linearizable],
    verdict: "allowed-anomaly allowed(lost-updates) linearizable=not-promised linearizable_writes=not-promised",
    proof: None,
};
/// A replica stays behind the others.
const BEHIND: Problem =
    Problem { checks: &[CheckName::Converges], verdict: "liveness converges=liveness", proof: None };
/// A lock expires early, and gets a second holder. Setting the clock right again may delay other expiries.
const TWO_HOLDERS: Problem = Problem {
    checks: &[CheckName::MutualExclusion],
    verdict: "allowed-anomaly allowed(two-holders) mutual_exclusion=not-promised allowed(late-expiry)? lock_expiry=not-promised?",
    proof: None,
};
/// A loss in a store that promises durability.
const FORBIDDEN_LOSS: Problem = Problem {
    verdict: "violation forbidden(lost-writes) lost_writes=violation linearizable=violation index_order=violation? \
              scans=violation? watches=violation?",
    ..LOST
};
/// A former primary is not demoted: it returns stale values, and its writes hang.
const TWO_PRIMARIES: Problem = Problem {
    checks: &[CheckName::NodesServe],
    verdict: "liveness allowed(stale-reads) linearizable=not-promised nodes_serve=liveness catches_up=liveness faults_effective=inconclusive",
    proof: None,
};
/// A node does not start on its own files. The others are compared without it.
const NO_START: Problem = Problem {
    checks: &[CheckName::NoCrashes],
    verdict: "liveness no_crashes=liveness serves_again=liveness faults_effective=inconclusive",
    proof: None,
};
/// A lock outlasts its TTL.
const OVERDUE: Problem =
    Problem { checks: &[CheckName::LockExpiry], verdict: "liveness lock_expiry=liveness", proof: None };

/// Transactions show this anomaly, which their isolation level allows.
const fn not_isolated(proof: &'static str) -> Problem {
    Problem {
        checks: &[CheckName::Isolation],
        verdict: "allowed-anomaly allowed(isolation) isolation=not-promised",
        proof: Some(proof),
    }
}

/// What `chaos run --gallery` runs: each problem, and what prevents it.
pub(crate) const ENTRIES: &[Entry] = entries! {
    // https://github.com/etcd-io/etcd/issues/20418
    "etcd-old-reads", FORBIDDEN_OLD, Expected::In(&["3.4.20..3.4.41", "3.5.0..3.5.27", "3.6.0..3.6.8"]);
    "redis-failover", LOST, Expected::Always;
    "redis-failover-wait", LOST, Expected::Never;
    "redis-restart", LOST, Expected::Always;
    "redis-restart-appendonly", LOST, Expected::Never;
    "valkey-failover", LOST, Expected::Always;
    "valkey-failover-wait", LOST, Expected::Never;
    "nats-power-loss", LOST, Expected::Always;
    "nats-power-loss-synced", LOST, Expected::NeverWith("2.10.0..");
    // The head of its scenario has the cause.
    "nats-slow-rollback", BEHIND, Expected::In(&["2.11.6..2.15.3"]);
    "zookeeper-old-reads", OLD, Expected::Always;
    "zookeeper-old-reads-quorum", OLD, Expected::Never;
    "galera-old-reads", OLD, Expected::Always;
    "galera-old-reads-synced", OLD, Expected::Never;
    "galera-lost-updates", LOST_UPDATE, Expected::AlwaysWith("10.11.8..");
    "galera-lost-updates-isolated", LOST_UPDATE, Expected::NeverWith("10.11.8..");
    "postgres-failover", LOST, Expected::Always;
    "postgres-failover-synchronous", LOST, Expected::Never;
    "redis-lock-jump", TWO_HOLDERS, Expected::Always;
    "redis-lock-jump-control", TWO_HOLDERS, Expected::Never;
    // https://github.com/etcd-io/etcd/issues/12291
    "etcd-lease-jump", OVERDUE, Expected::In(&["3.4.0..3.4.23"]);
    "etcd-lease-jump-control", OVERDUE, Expected::Never;
    "etcd-lease-drift", TWO_HOLDERS, Expected::Always;
    "etcd-lease-drift-control", TWO_HOLDERS, Expected::Never;
    "postgres-clock-jump", TWO_PRIMARIES, Expected::Always;
    "postgres-clock-jump-control", TWO_PRIMARIES, Expected::Never;
    "zookeeper-empty-log", NO_START, Expected::In(&["..3.9.2"]);
    "zookeeper-empty-log-control", NO_START, Expected::Never;
    "etcd-early-acknowledgement", FORBIDDEN_LOSS, Expected::In(&["3.4.0..3.4.20", "3.5.0..3.5.4"]);
    "postgres-read-skew", not_isolated("read skew"), Expected::Always;
    "postgres-read-skew-repeatable", not_isolated("read skew"), Expected::Never;
    "postgres-write-skew", not_isolated("write skew"), Expected::Always;
    "postgres-write-skew-serializable", not_isolated("write skew"), Expected::Never;
    "mariadb-lost-updates", not_isolated("lost update"), Expected::AlwaysWith("10.11.8..");
    "mariadb-lost-updates-isolated", not_isolated("lost update"), Expected::NeverWith("10.11.8..");
    "galera-write-skew", not_isolated("write skew"), Expected::Always;
    "galera-write-skew-one-node", not_isolated("write skew"), Expected::Never;
};

/// Scenarios that show a problem only by chance, so that a few runs prove nothing.
const RARE: &[Included] = &[
    included!("etcd-failed-sync"),
    included!("redis-failed-sync"),
    included!("galera-slow-leave"),
    included!("nats-lost-updates"),
    included!("nats-stalled-leader"),
    included!("postgres-lock"),
    included!("postgres-lock-etcd2"),
    included!("postgres-slow-start"),
    included!("zookeeper-interrupted-sync"),
    included!("zookeeper-old-reads-sync"),
    included!("zookeeper-stalled-sync"),
    included!("etcd-random-mix"),
    included!("nats-random-mix"),
    included!("postgres-random-mix"),
    included!("zookeeper-random-mix"),
];

/// All scenarios of the gallery.
pub fn scenarios() -> impl Iterator<Item = &'static Included> {
    ENTRIES.iter().map(|entry| &entry.included).chain(RARE).chain(OF_WORKLOADS).chain(ON_REQUEST)
}

/// A run of an entry.
#[derive(Debug)]
struct GalleryRun<'a> {
    verdict: &'a Verdict,
    anomalies: Vec<Anomaly>,
    command: &'a [String],
    /// Relative to the directory of the gallery.
    folder: String,
}

impl Entry {
    pub(crate) fn scenario(&self) -> Result<Scenario, ScenarioError> {
        self.included.load(None)
    }

    /// Why the entry cannot run with this version of the store; `None` for the version means that the store is not installed.
    fn obstacle(&self, scenario: &Scenario, version: Option<&str>) -> Option<String> {
        match (version, self.expected) {
            (None, _) => Some(scenario.cluster.target.installation()),
            (Some(version), Expected::AlwaysWith(range) | Expected::NeverWith(range)) => {
                versions(range).obstacle(version)
            }
            _ => None,
        }
    }

    /// Whether the problem should show as a missed deadline. A crash is a liveness violation too, but other clusters do not excuse it.
    fn expects_missed_deadline(&self, version: Option<&str>) -> bool {
        self.pattern(version).outcome() == Outcome::Liveness
            && !self.problem.checks.contains(&CheckName::NoCrashes)
    }

    /// The verdict that is expected of this version.
    fn pattern(&self, version: Option<&str>) -> Pattern {
        if self.expected.holds(version) {
            self.problem.verdict.parse().expect("a test parses all patterns of the gallery")
        } else {
            Pattern::pass()
        }
    }

    /// Whether another run follows the last of so many tries: only if the problem should have shown, and merely did not.
    fn is_tried_again(&self, version: Option<&str>, tries: u64, last: &Signature) -> bool {
        self.expected.holds(version) && tries < TRIES_MAX && last.is_pass()
    }

    /// Compares whole verdicts: nine of ten `planned` runs have to show an expected problem, and all others have to pass. Further
    /// runs are retries.
    fn judge(&self, version: Option<&str>, seen: &[Signature], planned: u32) -> GalleryJudgement {
        let expected = self.pattern(version);
        let mismatch = seen.iter().find(|seen| !expected.matches(seen) && !seen.is_pass());
        let matches = seen.iter().filter(|seen| expected.matches(seen)).count() as u32;
        let runs = seen.len() as u32;
        GalleryJudgement {
            as_expected: (runs > 0).then(|| mismatch.is_none() && matches * 10 >= runs.min(planned) * 9),
            mismatch: mismatch.map(|seen| format!("`{seen}` instead of `{expected}`")),
            retries: runs.saturating_sub(planned),
        }
    }

    /// How often the runs of the entry have found the problem. `version` is the installed version of the store.
    fn evaluate(&self, scenario: &Scenario, version: Option<String>, runs: &[GalleryRun<'_>]) -> GalleryCell {
        let store = &scenario.cluster.target;
        let settings: BTreeMap<String, String> = scenario.cluster.shown_settings();
        let expected = self.expected.holds(version.as_deref());
        // Other runs failed before they could find anything, or are inconclusive.
        let checks = runs
            .iter()
            .filter_map(|run| Some((run, self.result(run.verdict, expected)?)))
            .filter(|(run, check)| is_found(check) || is_decided(run.verdict));
        let checks: Vec<(&GalleryRun<'_>, &Check)> = checks.collect();
        let found: Vec<_> = checks.iter().filter(|(_, check)| is_found(check)).collect();
        let seconds: Vec<f64> = found.iter().filter_map(|(_, check)| proven_at(check)).collect();
        let first = found.first().copied().or(checks.first()).map(|(run, _)| *run).or(runs.first());
        // An anomaly beside a liveness violation is another matter.
        let anomaly = found
            .first()
            .filter(|(_, check)| check.status != CheckStatus::Liveness)
            .and_then(|(run, _)| run.anomalies.first());
        GalleryCell {
            scenario: scenario.name.value.clone(),
            about: scenario.about.clone(),
            store: store.to_string(),
            with: settings,
            documented: (anomaly.filter(|anomaly| anomaly.allowed))
                .and_then(|anomaly| anomaly.guarantee.as_ref())
                .map(|manual| format!("{} ({})", manual.words, manual.source)),
            check: self.problem.checks[0].to_string(),
            expected,
            runs: checks.len() as u32,
            found: found.len() as u32,
            seconds: median(&seconds),
            sentence: (anomaly.map(|anomaly| self.problem.headline(anomaly)))
                .or_else(|| found.first().map(|(_, check)| check.detail.clone())),
            command: first.map_or(Vec::new(), |run| run.command.to_vec()),
            folder: first.map_or(String::new(), |run| run.folder.clone()),
            missing: self
                .obstacle(scenario, version.as_deref())
                .or_else(|| checks.is_empty().then_some(runs.first()?.verdict.reason.clone())),
            version,
        }
    }

    /// The check that found the problem, or else the first one. Where no problem is expected, any violation counts as one.
    fn result<'a>(&self, verdict: &'a Verdict, expected: bool) -> Option<&'a Check> {
        let named = |name: &CheckName| verdict.checks.iter().find(|check| check.name == *name);
        let checks = || self.problem.checks.iter().filter_map(named);
        let is_violation = |check: &&Check| !expected && check.status == CheckStatus::Violation;
        checks()
            .find(|check| is_found(check))
            .or_else(|| verdict.checks.iter().find(is_violation))
            .or_else(|| checks().next())
    }
}

impl Problem {
    /// The headline of an anomaly, by the meant proof if it has that.
    fn headline(&self, anomaly: &Anomaly) -> String {
        let mut anomaly = anomaly.clone();
        let is_meant = |title: String| self.proof.is_some_and(|meant| title.starts_with(meant));
        anomaly.proofs.sort_by_key(|proof| !is_meant(proof.title()));
        anomaly.headline()
    }
}

impl Expected {
    fn holds(self, version: Option<&str>) -> bool {
        let Expected::In(series) = self else {
            return matches!(self, Expected::Always | Expected::AlwaysWith(_));
        };
        series.iter().any(|range| versions(range).contains(version.unwrap_or_default()))
    }
}

fn versions(range: &str) -> Versions {
    range.parse().expect("a test parses all ranges of the gallery")
}

/// Whether the run was conclusive, so that the absence of the problem counts.
fn is_decided(verdict: &Verdict) -> bool {
    let is_inconclusive = |check: &Check| check.status == CheckStatus::Inconclusive;
    !matches!(verdict.outcome, Outcome::Interrupted | Outcome::Inconclusive | Outcome::Error)
        && !verdict.checks.iter().any(is_inconclusive)
}

fn is_found(check: &Check) -> bool {
    matches!(check.status, CheckStatus::Violation | CheckStatus::Liveness | CheckStatus::NotPromised)
}

/// When the last operation of the proof ended, in seconds since the start of the load.
fn proven_at(check: &Check) -> Option<f64> {
    let operations = check.witness.iter().flat_map(|witness| &witness.operations);
    let ends = operations.filter_map(|(_, ended)| ended.as_ref().map(|ended| ended.time));
    ends.max().map(|end: Nanos| end as f64 / 1e9)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::path::Path;

    use super::*;

    #[test]
    fn every_problem_is_shown_and_prevented_by_a_valid_scenario() {
        let (by_fault, others): (Vec<&Entry>, Vec<&Entry>) = ENTRIES
            .iter()
            .partition(|entry| [TWO_HOLDERS, OVERDUE, TWO_PRIMARIES, NO_START].contains(&entry.problem));
        for pair in by_fault.chunks(2) {
            let [shown, control] = [pair[0], pair[1]].map(|entry| entry.scenario().unwrap());
            assert_eq!(pair[1].expected, Expected::Never);
            assert_ne!((shown.faults, shown.episodes), (control.faults, control.episodes));
            assert_eq!((shown.cluster, shown.workload), (control.cluster, control.workload));
        }
        let (by_version, by_settings): (Vec<&Entry>, Vec<&Entry>) =
            others.into_iter().partition(|entry| matches!(entry.expected, Expected::In(_)));
        for entry in by_version {
            entry.scenario().unwrap();
        }
        for pair in by_settings.chunks(2) {
            let [shown, prevented] = pair else { panic!("an entry without its counterpart") };
            assert!(shown.expected.holds(None) && !prevented.expected.holds(None));
            assert_eq!(shown.problem, prevented.problem);
            let [shown, prevented] = [shown, prevented].map(|entry| entry.scenario().unwrap());
            assert_eq!(shown.cluster.target, prevented.cluster.target);
            assert_ne!(
                (shown.cluster.settings(), shown.workload.transactions),
                (prevented.cluster.settings(), prevented.workload.transactions)
            );
            assert_eq!(shown.faults, prevented.faults);
        }
    }

    #[test]
    fn every_file_of_the_folder_is_built_in() {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../gallery");
        let files = std::fs::read_dir(folder).unwrap();
        let files: BTreeSet<String> =
            files.map(|file| file.unwrap().file_name().into_string().unwrap()).collect();
        let names = scenarios().map(|one| one.load(None).unwrap().name.value);
        let included: BTreeSet<String> = names.map(|name| format!("{name}.yaml")).collect();
        assert_eq!(included, files);
    }

    #[test]
    fn a_problem_is_expected_in_the_versions_that_have_it() {
        let expected = Expected::In(&["3.4.20..3.4.41", "3.5.0..3.5.27"]);
        for (version, has_it) in [
            ("3.4.19", false),
            ("3.4.23", true),
            ("3.4.42", false),
            ("3.5.27", true),
            ("3.5.28", false),
            ("unknown", false),
        ] {
            assert_eq!(expected.holds(Some(version)), has_it, "{version}");
        }
    }

    #[test]
    fn a_cell_tells_liveness_from_safety_as_its_runs_do() {
        for Problem { checks, verdict, .. } in ENTRIES.iter().map(|entry| &entry.problem) {
            let cell = GalleryCell { check: checks[0].to_string(), found: 1, ..GalleryCell::default() };
            let is_liveness = cell.verdict() == Some(Outcome::Liveness.name());
            assert_eq!(is_liveness, verdict.starts_with("liveness"), "{verdict}");
        }
    }

    #[test]
    fn only_an_expected_outage_needs_the_machine_for_itself() {
        let entries = ENTRIES.iter().filter(|entry| entry.expects_missed_deadline(Some("3.4.23")));
        assert_eq!(
            Vec::from_iter(entries.map(|entry| entry.included.name)),
            ["etcd-lease-jump", "postgres-clock-jump"]
        );
    }

    #[test]
    fn all_patterns_and_ranges_are_valid() {
        for entry in ENTRIES {
            entry.problem.verdict.parse::<Pattern>().unwrap();
            entry.expected.holds(Some("0"));
            entry.obstacle(&entry.scenario().unwrap(), Some("0"));
        }
    }

    #[test]
    fn whole_verdicts_decide_and_only_a_missed_problem_is_tried_again() {
        let named = |name| ENTRIES.iter().find(|entry| entry.included.name == name).unwrap();
        let (problem, cure) = (named("redis-failover"), named("redis-failover-wait"));
        let lost = LOST.verdict;
        let accused = &*lost.replace("allowed-anomaly", "liveness catches_up=liveness");
        let undecided = "inconclusive traffic=inconclusive";
        let nine_and = |last| [vec![lost; 9], vec![last]].concat();
        for (entry, seen, planned, as_expected, is_tried_again) in [
            (problem, vec![lost], 1, true, false),
            (problem, vec![accused], 1, false, false),
            (problem, vec![undecided], 1, false, false),
            (problem, vec!["pass"], 1, false, true),
            (problem, vec!["pass", lost], 1, true, false),
            (problem, vec!["pass", lost], 2, false, false),
            (problem, vec!["pass"; 3], 1, false, false),
            (problem, nine_and("pass"), 10, true, false),
            (problem, nine_and(accused), 10, false, false),
            (cure, vec!["pass"], 1, true, false),
            (cure, vec![lost], 1, false, false),
            (cure, vec!["pass", undecided], 2, false, false),
        ] {
            let seen: Vec<Signature> = seen.into_iter().map(Signature::written).collect();
            let again = entry.is_tried_again(None, seen.len() as u64, seen.last().unwrap());
            let judgement = entry.judge(None, &seen, planned);
            assert_eq!((judgement.as_expected, again), (Some(as_expected), is_tried_again), "{seen:?}");
        }
    }

    #[test]
    fn only_runs_with_the_check_count() {
        let verdict = |status: Option<CheckStatus>| Verdict {
            outcome: Outcome::Pass,
            reason: "a reason".to_owned(),
            checks: status
                .map(|status| Check::new("lost_writes", status, "a detail".to_owned()))
                .into_iter()
                .collect(),
        };
        let verdicts =
            [verdict(Some(CheckStatus::NotPromised)), verdict(Some(CheckStatus::Pass)), verdict(None)];
        let runs = verdicts.iter().map(|verdict| GalleryRun {
            anomalies: Vec::new(),
            verdict,
            command: &[],
            folder: String::new(),
        });
        let runs: Vec<GalleryRun<'_>> = runs.collect();
        let mut entries = ENTRIES.iter();
        let entry = entries.find(|entry| entry.included.name.contains("redis")).unwrap();
        let scenario = entry.scenario().unwrap();
        let cell = entry.evaluate(&scenario, Some("7".to_owned()), &runs);
        assert_eq!((cell.runs, cell.found), (2, 1));
        assert_eq!(cell.sentence.as_deref(), Some("a detail"));
        let missing = entry.evaluate(&scenario, None, &[]);
        assert!(missing.missing.unwrap().contains("apt-get install redis-server"));
    }

    #[test]
    fn any_violation_counts_where_no_problem_is_expected() {
        let verdict = Verdict {
            outcome: Outcome::Violation,
            reason: String::new(),
            checks: vec![
                Check::new("lost_writes", CheckStatus::Pass, String::new()),
                Check::new("integrity", CheckStatus::Violation, String::new()),
            ],
        };
        for (name, found) in [("redis-failover", 0), ("redis-failover-wait", 1)] {
            let entry = ENTRIES.iter().find(|entry| entry.included.name == name).unwrap();
            let run =
                GalleryRun { anomalies: Vec::new(), verdict: &verdict, command: &[], folder: String::new() };
            let cell = entry.evaluate(&entry.scenario().unwrap(), Some("7".to_owned()), &[run]);
            assert_eq!((cell.found, cell.is_as_expected()), (found, Some(false)), "{name}");
        }
    }

    #[test]
    fn a_version_without_the_setting_is_not_run() {
        let mut entries = ENTRIES.iter();
        let entry = entries.find(|entry| entry.included.name == "nats-power-loss-synced");
        let entry = entry.unwrap();
        let scenario = entry.scenario().unwrap();
        let old = entry.obstacle(&scenario, Some("2.9.10")).unwrap();
        assert!(old.contains("needs version 2.10.0") && old.contains("PATH"), "{old}");
        assert_eq!(entry.obstacle(&scenario, Some("2.10.0")), None);
    }
}
