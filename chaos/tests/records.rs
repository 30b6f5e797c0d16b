//! The packed runs in `chaos/records`. Each has exactly the verdict that `verdicts.yaml` gives it, and some are judged on other terms too:
//! here if that takes a parser of JSON, and otherwise in the transcript `altered_records`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use flate2::read::GzDecoder;
use record::{Check, CheckStatus, Verdict};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::runs::{Scratch, chaos, printed, text};

const RECORDS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/records");
/// Every clone of the repository has all records.
const BYTES_MAX: u64 = 10_000_000;

/// A verdict without its sentences.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Summary {
    exit_code: Option<i32>,
    /// The names of the checks, by their status.
    checks: BTreeMap<String, Vec<String>>,
    /// The kind and the count of each.
    anomalies: Vec<(String, u64)>,
    /// Phrases of the verdict that name an excuse, which a status alone does not.
    says: Vec<String>,
}

/// The summary of a record, with those of these phrases that its verdict has.
fn judged(record: &Path, phrases: &[String]) -> Summary {
    let output = chaos(&["check", "--json"]).arg(record).output().unwrap();
    let json = text(&output.stdout);
    let verdict: Value = serde_json::from_str(&json).unwrap_or_else(|_| panic!("{record:?}: {output:?}"));
    let word = |value: &Value| value.as_str().unwrap().to_owned();
    assert_has_short_findings(record, &serde_json::from_str(&json).unwrap());
    let mut summary = Summary {
        exit_code: output.status.code(),
        says: phrases.iter().filter(|phrase| json.contains(*phrase)).cloned().collect(),
        ..Summary::default()
    };
    for check in verdict["checks"].as_array().unwrap() {
        let names = summary.checks.entry(word(&check["status"])).or_default();
        names.push(word(&check["name"]));
    }
    for anomaly in verdict["anomalies"].as_array().into_iter().flatten() {
        let count = anomaly["count"].as_u64().unwrap();
        summary.anomalies.push((word(&anomaly["kind"]), count));
    }
    summary
}

/// The headline is short, each check that has not passed has a sentence, and what follows from another names a cause.
fn assert_has_short_findings(record: &Path, verdict: &Verdict) {
    let headline = verdict.reason.lines().next().unwrap();
    assert!(headline.chars().count() <= 120, "{record:?}: {headline}");
    let follows = |check: &Check| check.found.as_ref()?.follows_from.clone();
    for check in &verdict.checks {
        let has_passed = matches!(check.status, CheckStatus::Pass | CheckStatus::Skipped);
        assert_eq!(check.found.is_none(), has_passed, "{record:?}: {check:?}");
        assert!(has_passed || check.headline().chars().count() <= 120, "{record:?}: {check:?}");
        let cause = verdict.checks.iter().find(|cause| follows(check).as_ref() == Some(&cause.name));
        assert_eq!(cause.and_then(follows), None, "{record:?}: {check:?}");
    }
}

fn all_records() -> Vec<PathBuf> {
    let entries = |directory: PathBuf| fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let stores = entries(RECORDS.into()).filter(|path| path.is_dir());
    stores.flat_map(entries).collect()
}

#[test]
fn every_record_has_its_one_verdict() {
    let table = fs::read(Path::new(RECORDS).join("verdicts.yaml")).unwrap();
    let mut table: BTreeMap<String, Summary> = serde_yaml::from_slice(&table).unwrap();
    let mut differences = String::new();
    for record in all_records() {
        let name = record.strip_prefix(RECORDS).unwrap().to_str().unwrap();
        let expected = table.remove(name).unwrap_or_default();
        let found = judged(&record, &expected.says);
        if found != expected {
            let [expected, found] = [expected, found].map(|one| serde_json::to_string(&one).unwrap());
            differences += &format!("{name}\n  expected: {expected}\n  found:    {found}\n");
        }
    }
    assert!(differences.is_empty(), "{differences}");
    assert!(table.is_empty(), "these have no record: {:?}", table.keys());
}

#[test]
fn the_records_are_small() {
    let bytes: u64 = all_records().iter().map(|record| record.metadata().unwrap().len()).sum();
    assert!(bytes <= BYTES_MAX, "{bytes}");
}

/// A record as a run folder, which a test may alter.
pub(crate) struct Unpacked(Scratch);

impl Unpacked {
    pub(crate) fn of(name: &str) -> Unpacked {
        let (scratch, file) = (Scratch::new(), File::open(format!("{RECORDS}/{name}.tar.gz")));
        let mut archive = tar::Archive::new(GzDecoder::new(file.unwrap()));
        archive.unpack(&scratch.folder).unwrap();
        Unpacked(scratch)
    }

    pub(crate) fn edit(&self, file: &str, change: impl FnOnce(&str) -> String) {
        let path = self.0.out().join(file);
        fs::write(&path, change(&fs::read_to_string(&path).unwrap())).unwrap();
    }

    fn remove(&self, file: &str) {
        fs::remove_file(self.0.out().join(file)).unwrap();
    }

    pub(crate) fn check(&self) -> Command {
        let mut command = chaos(&["check"]);
        command.arg(self.0.out());
        command
    }

    #[track_caller]
    fn gives(&self, flags: &[&str], code: i32, phrase: &str) {
        let output = self.check().args(flags).output();
        let said = printed(&output.unwrap(), code);
        assert!(Vec::from_iter(said.split_whitespace()).join(" ").contains(phrase), "{said}");
    }
}

#[test]
fn one_cause_leads_the_checks_that_it_has_failed() {
    for (name, headline, followers) in [
        (
            "zookeeper/empty-log",
            "no_crashes: n1 ended before it was ready",
            ["faults_effective", "serves_again"],
        ),
        (
            "shared/damaged-node-is-still-recovering",
            "recovers_within: no new write was acknowledged for",
            ["serves_clients", "nodes_serve"],
        ),
    ] {
        let output = chaos(&["check", "--json"]).arg(format!("{RECORDS}/{name}.tar.gz")).output().unwrap();
        let verdict: Verdict = serde_json::from_slice(&output.stdout).unwrap();
        assert!(verdict.reason.lines().take(2).any(|line| line.starts_with(headline)), "{verdict:#?}");
        let found = |name: &str| {
            verdict.checks.iter().find(|check| check.name == name).unwrap().found.clone().unwrap()
        };
        let (cause, _) = headline.split_once(':').unwrap();
        assert!(found(cause).cause.is_some() && found(cause).time.is_some(), "{verdict:#?}");
        for follower in followers {
            assert_eq!(found(follower).follows_from.as_deref(), Some(cause), "{verdict:#?}");
        }
    }
}

/// No record violates these checks by itself.
#[test]
fn a_wrong_answer_that_is_planted_into_a_record_is_reported() {
    for (field, check) in [("term", "monotonic"), ("applied", "applied_within_commit")] {
        let run = Unpacked::of("raft/damage-repaired");
        run.edit("timeline.json", |text| {
            let mut timeline: Value = serde_json::from_str(text).unwrap();
            timeline["samples"][60][field] = 9999.into();
            timeline.to_string()
        });
        run.gives(&[], 1, &format!("violation {check}:"));
    }
}

/// As recorded, deletes that a failover may have lost explain why `k0` is absent.
#[test]
fn a_key_that_vanishes_during_a_failover_without_a_delete_is_a_violation() {
    let run = Unpacked::of("postgres/failback");
    run.edit("history.jsonl", |history| {
        let is_kept = |line: &&str| {
            let event: Value = serde_json::from_str(line).unwrap();
            let is_in_failovers = (47_000_000_000..74_569_000_000).contains(&event["time"].as_u64().unwrap());
            !(event["f"] == "delete" && event["key"] == "k0" && is_in_failovers)
        };
        history.split_inclusive('\n').filter(is_kept).collect()
    });
    run.gives(&[], 1, "n3 returned absent to a read that began after v1911");
}

/// As recorded, the shard of `k7-probe` takes no write for 1.01 s, from 4.72 s on.
#[test]
fn a_shard_that_holds_up_all_clients_is_named_if_it_is_overdue_itself() {
    let run = Unpacked::of("redis-cluster/shard-failover");
    run.edit("history.jsonl", |history| {
        let unanswered = |line: &str| {
            let event: Value = serde_json::from_str(line).unwrap();
            if (4_700_000_000..6_000_000_000).contains(&event["time"].as_u64().unwrap()) {
                line.replace(r#""type":"ok""#, r#""type":"info""#)
            } else {
                line.to_owned()
            }
        };
        history.split_inclusive('\n').map(unanswered).collect()
    });
    for (deadline, phrase) in [
        ("500ms", "the shard of the key `k7-probe` took no write"),
        ("500ms", "in the load as a whole, no write was acknowledged for 1.29 s"),
        ("1100ms", "no write was acknowledged for 1.29 s"),
    ] {
        run.gives(&["--recovers-within", deadline], 3, phrase);
    }

    // After this stall, the shard waits for less than the deadline, and the load for more.
    run.edit("facts.json", |facts| {
        let mut facts: Value = serde_json::from_str(facts).unwrap();
        facts["observed"]["stalls"] = json!([{ "from": 5_100_000_000_u64, "to": 5_400_000_000_u64 }]);
        facts.to_string()
    });
    let said = printed(&run.check().args(["--recovers-within", "500ms"]).output().unwrap(), 3);
    assert!(said.contains("no write was acknowledged for 1.29 s"), "{said}");
    assert!(!said.contains("k7-probe"), "{said}");
}

/// The load is recorded in batches. Watches, scans and strong reads are recorded at once, so they are ahead when a run is killed.
#[test]
fn a_killed_run_is_not_accused_of_the_writes_that_it_has_not_recorded() {
    const FIRST_OTHER_CLIENT: u64 = 1 << 40;
    for name in ["raft/leader-killed", "etcd/majority-down", "zookeeper/old-reads"] {
        let run = Unpacked::of(name);
        run.edit("history.jsonl", |history| {
            let is_recorded = |line: &&str| {
                let event: Value = serde_json::from_str(line).unwrap();
                let is_of_load = event["process"].as_u64() < Some(FIRST_OTHER_CLIENT);
                event["time"].as_u64() < Some(if is_of_load { 1_000_000_000 } else { 2_000_000_000 })
            };
            history.split_inclusive('\n').filter(is_recorded).collect()
        });
        let written_last = ["answers.jsonl", "facts.json", "timeline.json", "verdict.json"].into_iter();
        written_last.filter(|file| run.0.out().join(file).exists()).for_each(|file| run.remove(file));
        run.gives(&[], 4, "killed before its verdict");
    }
}
