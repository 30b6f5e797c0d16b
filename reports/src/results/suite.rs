//! The document of a suite: several scenarios, or several runs of one.

use std::path::Path;

use record::{Ending, Header, Median, Outcome, REPORT_FILE, Suite, SuiteRun, format};

use super::run::{evidence_in, untried_among};
use crate::document::{
    Case, Cases, Cell, Column, Depth, Document, Fact, Finding, Headline, Place, Section, Table,
};
use crate::row;
use crate::side_by_side::{Figures, SideBySide};
use crate::view::{ExplainCommand, repeats};

/// A finding names so many of its further seeds.
const SEEDS_MAX: usize = 10;
/// JUnit has the proofs of so many runs of a scenario. It is written after each run, and each proof is read from its folder.
const PROOFS_MAX: usize = 5;

/// A suite, and what its runs add to its index.
#[derive(Clone, Copy)]
pub struct SuiteResults<'a> {
    pub suite: &'a Suite,
    pub directory: &'a Path,
    /// The runs, if they have left their folders.
    pub runs: Option<&'a SideBySide>,
}

impl SuiteResults<'_> {
    /// Runs that have failed in the same way are one finding.
    pub fn document(self, place: Place<'_>) -> Document {
        let suite = self.suite;
        let missing = suite.planned.saturating_sub(suite.runs.len() as u64);
        let mut reason = format!("{} passed", tally(&Vec::from_iter(&suite.runs), "run"));
        reason.extend(not_passed(suite.runs.iter()).iter().map(|count| format!(", {count}")));
        reason.extend((missing > 0).then(|| format!("; {} missing", format::plural(missing, "run"))));
        let outcome = suite.worst().max(if missing > 0 { Outcome::Interrupted } else { Outcome::Pass });
        let has_anomaly = suite.runs.iter().any(SuiteRun::is_allowed_anomaly);
        let mut document =
            Document::of_ending(&suite.name, &Ending::of_outcome(outcome, has_anomaly, &reason));
        document.kind = vec!["suite".to_owned(), suite.started_at.clone()];
        let stores = self.runs.map_or_else(|| self.stores(), SideBySide::labels);
        document.store = Some(stores.join("; ")).filter(|stores| !stores.is_empty());
        let failed = suite.runs.iter().filter(|run| !ending(run).is_good());
        let mut groups = repeats::grouped(failed, |run| {
            (&run.scenario, run.outcome, Vec::from_iter(run.findings.iter().map(|finding| &finding.check)))
        });
        groups.sort_by_key(|same| std::cmp::Reverse(same[0].outcome));
        document.findings.extend(groups.iter().map(|same| self.finding(same, place)));
        if groups.is_empty() && !suite.command.is_empty() {
            document.next.push(Fact::code("rerun", format::command(&suite.command)).at(Depth::Full));
        }
        let kinds = self.runs.filter(|_| outcome == Outcome::Pass).map(SideBySide::tried_kinds);
        document.add(Section::new("untried", "").facts(kinds.and_then(|kinds| untried_among(&kinds))));
        document.add(self.scenarios());
        if let Some(runs) = self.runs {
            // The costs of many scenarios are too long for the end of a command.
            let (figures, depth) =
                (Figures::of(runs), if suite.scenarios.len() == 1 { Depth::Brief } else { Depth::Full });
            document.add(super::side_by_side::costs(&figures, place, depth));
            document.add(Section::new("notes", "Notes").at(Depth::Full).notes(figures.notes()));
        }
        document.sections.extend([recoveries(suite), self.list(place)]);
        document.sections.extend(self.runs.map(super::side_by_side::method));
        document.tests =
            Vec::from_iter(suite.runs.iter().map(|run| self.tests(run, document.store.as_ref(), place)));
        document.tests.extend((missing > 0).then(|| {
            let reason = format!("{} missing: the suite ended early", format::plural(missing, "run"));
            let case = Case::new(
                &suite.name,
                "missing runs",
                Ending::of_outcome(Outcome::Interrupted, false, &reason),
            );
            Cases { name: suite.name.clone(), cases: vec![case], ..Cases::default() }
        }));
        document
    }

    /// One run is no suite: its document is its `own`, or its ending if it has no record. Its test is named like those of a suite.
    pub fn of_only_run(self, own: Option<Document>) -> Document {
        let whole = self.document(Place::Nowhere);
        let [run] = &self.suite.runs[..] else { return whole };
        let own = own.unwrap_or_else(|| Document {
            next: vec![rerun(run)],
            ..Document::of_ending(&run.scenario, &ending(run))
        });
        Document { tests: whole.tests, ..own }
    }

    /// The different stores of the runs.
    fn stores(self) -> Vec<String> {
        let stores = repeats::grouped(self.suite.runs.iter().filter_map(store), |store| *store);
        stores.iter().map(|same| same[0].clone()).collect()
    }

    fn finding(self, same: &[&SuiteRun], place: Place<'_>) -> Finding {
        let (first, folder) = (same[0], self.directory.join(&same[0].folder));
        let store = store(first).filter(|_| self.stores().len() > 1);
        let store = store.map(|store| format!(" on {store}")).unwrap_or_default();
        let mut seen = format!("{} run {}{store}, seed {}", first.scenario, first.number, first.seed);
        if same.len() > 1 {
            let seeds =
                Vec::from_iter(same[1..].iter().take(SEEDS_MAX).map(|run| run.seed.to_string())).join(", ");
            let dots = if same.len() > SEEDS_MAX + 1 { ", …" } else { "" };
            seen += &format!(
                "; the same checks in {}, with the seeds {seeds}{dots}",
                format::count(same.len() - 1, "more run")
            );
        }
        let mut facts = vec![Fact::new("seen", seen), rerun(first)];
        let page = folder.join(REPORT_FILE);
        facts.push(Fact::new("page", Cell::code(place.name(&page)).link(place.link(&page))));
        let mut evidence = evidence_in(&folder, place, &first.reason);
        if evidence.is_empty() {
            evidence = checks(first);
        }
        let statements = Fact::lines("details", first.reason.lines().skip(1));
        // Each run has printed its proof already.
        let is_brief = |fact: &Fact| ["cause", "time", "also"].contains(&fact.label.as_str());
        let told = statements.into_iter().chain(evidence);
        facts.extend(told.map(|fact| if is_brief(&fact) { fact } else { fact.at(Depth::Full) }));
        facts.extend(help(first));
        Finding { headline: Headline::from(&ending(first)), facts, is_folded: false }
    }

    fn scenarios(self) -> Section {
        let rows = self.suite.scenarios.iter().map(|scenario| {
            let runs = Vec::from_iter(self.suite.runs.iter().filter(|run| run.scenario == scenario.scenario));
            row![&scenario.scenario, tally(&runs, ""), not_passed(runs.iter().copied()).join(", ")]
        });
        let columns = [Column::text("scenario"), Column::number("passed"), Column::text("not passed")];
        // With one, the headline has said it all.
        Section::new("scenarios", "Scenarios")
            .table(Table::new(columns, rows.filter(|_| self.suite.scenarios.len() > 1)))
    }

    fn list(self, place: Place<'_>) -> Section {
        let rows = self.suite.runs.iter().map(|run| {
            let Headline { tone, word, reason } = (&ending(run)).into();
            let link = place.link(&self.directory.join(&run.folder).join(REPORT_FILE));
            let name = Cell::from(format!("{} run {}", run.scenario, run.number)).link(link);
            row![name, run.seed.to_string(), Cell::badge(tone, &word.to_lowercase()).aside(reason)]
        });
        let table = Table::new([Column::text("run"), Column::number("seed"), Column::text("verdict")], rows);
        Section::new("runs", "Runs").at(Depth::Page).table(table)
    }

    /// A run has the name of its scenario and its number, not of its seed, so that collectors can match it across suites.
    fn tests(self, run: &SuiteRun, of_suite: Option<&String>, place: Place<'_>) -> Cases {
        let case = Case {
            facts: if ending(run).is_good() { Vec::new() } else { self.description(run, place) },
            output: vec![
                Fact::new("seed", run.seed.to_string()),
                Fact::code("folder", run.folder.display()),
                rerun(run),
            ],
            time: Some(run.took),
            ..Case::new(&run.scenario, format!("run {}", run.number), ending(run))
        };
        let header = run.measured.clone().unwrap_or_else(|| Header {
            store: of_suite.cloned(),
            started_at: Some(self.suite.started_at.clone()),
            ..Header::default()
        });
        Cases { name: run.scenario.clone(), time: run.took, properties: header.fields(), cases: vec![case] }
    }

    /// Most CI servers show nothing of a failed test but its description.
    fn description(self, run: &SuiteRun, place: Place<'_>) -> Vec<Fact> {
        let details = run.findings.iter().map(|finding| finding.detail.as_str());
        let told = Vec::from_iter(details.chain([run.reason.as_str()])).join("\n");
        let mut facts = checks(run);
        let failed =
            self.suite.runs.iter().filter(|one| one.scenario == run.scenario && !ending(one).is_good());
        if failed.take(PROOFS_MAX).any(|one| one.number == run.number) {
            facts.extend(evidence_in(&self.directory.join(&run.folder), place, &told));
        }
        facts.push(rerun(run));
        facts.extend(help(run));
        facts
    }
}

fn ending(run: &SuiteRun) -> Ending {
    Ending::of_outcome(run.outcome, run.is_allowed_anomaly(), &run.reason)
}

fn store(run: &SuiteRun) -> Option<&String> {
    run.measured.as_ref()?.store.as_ref()
}

fn rerun(run: &SuiteRun) -> Fact {
    Fact::code("rerun", format::command(&run.command))
}

/// The checks that have not passed, as far as the reason does not tell of them.
fn checks(run: &SuiteRun) -> Vec<Fact> {
    let untold = run
        .findings
        .iter()
        .filter(|finding| !run.reason.contains(&format!("{}: {}", finding.check, finding.detail)));
    untold.map(|finding| Fact::new(&finding.check, &finding.detail)).collect()
}

fn help(run: &SuiteRun) -> Option<Fact> {
    let checks = run.findings.iter().map(|finding| finding.check.as_str());
    Some(Fact::code("help", ExplainCommand::new(run.outcome, run.is_allowed_anomaly(), checks)?))
}

/// `18 of 20 runs`: those without any anomaly, and all.
fn tally(runs: &[&SuiteRun], noun: &str) -> String {
    let passed = runs.iter().filter(|run| ending(run).is_good()).count() as u64;
    let all = if noun.is_empty() {
        format::grouped(runs.len() as u64)
    } else {
        format::plural(runs.len() as u64, noun)
    };
    format!("{} of {all}", format::grouped(passed))
}

/// `1 violation`, `2 inconclusive`: the most severe first.
fn not_passed<'a>(runs: impl Iterator<Item = &'a SuiteRun>) -> Vec<String> {
    let mut groups = repeats::grouped(runs.filter(|run| !ending(run).is_good()), |run| run.outcome);
    groups.sort_by_key(|same| std::cmp::Reverse(same[0].outcome));
    let counted = |same: &Vec<&SuiteRun>| match (same[0].outcome, ending(same[0]).kind.word().to_lowercase())
    {
        (Outcome::Inconclusive | Outcome::Interrupted, adjective) => format!("{} {adjective}", same.len()),
        (_, noun) => format::count(same.len(), &noun),
    };
    groups.iter().map(counted).collect()
}

/// The recovery from each fault, over the runs of its scenario.
fn recoveries(suite: &Suite) -> Section {
    let rows = suite.scenarios.iter().flat_map(|scenario| {
        scenario.faults.iter().map(move |fault| {
            let cell = |median: Option<Median>, show: fn(u64) -> String| {
                let Some(median) = median else { return Cell::from("–") };
                let number = |value: Option<u64>| value.map_or_else(|| "never".to_owned(), show);
                let interval =
                    median.interval.map(|(low, high)| format!("({}–{})", number(low), number(high)));
                let mark = if median.runs < scenario.runs() { "*" } else { "" };
                Cell::from(number(median.value) + mark).aside(interval.unwrap_or_default())
            };
            let (recovery, name) = (&fault.recovery, format!("{}: {}", scenario.scenario, fault.fault));
            let mut row = row![if suite.scenarios.len() > 1 { &name } else { &fault.fault }];
            let times = [recovery.new_leader, recovery.first_write, recovery.throughput_back];
            row.cells.extend(times.map(|time| cell(time, format::duration)));
            row.cells.push(cell(recovery.lost_operations, format::grouped));
            row
        })
    });
    let columns = ["fault", "new leader", "first write", "90 % throughput", "shortfall"].map(Column::text);
    let legend = "Times after the fault, and a shortfall in operations. Each is the median of the runs, with its 95 % interval from six \
                  runs on. never: not by the end, or for throughput by the next fault. *: some runs have no value. –: none has.";
    let section = Section::new("recoveries", "Recovery").folded("from each fault").at(Depth::Full);
    section.table(Table::new(columns, rows).grouped()).remarks([legend])
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::path::PathBuf;

    use quick_junit::{Report, TestCaseStatus};
    use record::{FaultRuns, Recoveries, ScenarioRuns};

    use super::*;
    use crate::ColorMode;

    const MS: u64 = 1_000_000;

    fn run(scenario: &str, number: u64, outcome: Outcome, reason: &str) -> SuiteRun {
        let findings = match outcome {
            Outcome::Pass => Vec::new(),
            _ => vec![record::Finding {
                check: "lost_writes".into(),
                detail: "k7 | <lost>\u{1b}[2J\nat 3 s".into(),
            }],
        };
        SuiteRun {
            folder: PathBuf::from(scenario).join(number.to_string()),
            scenario: scenario.into(),
            number,
            seed: 6 + number,
            command: ["chaos", "run", "my file.yaml"].map(String::from).into(),
            took: 1500 * MS,
            outcome,
            reason: reason.into(),
            findings,
            measured: (outcome != Outcome::Error).then(|| Header {
                store: Some("etcd 3.4".into()),
                started_at: Some(format!("2027-01-02T03:04:0{number}Z")),
                length_s: Some(1.5),
                ok_per_s: Some(100.0 * number as f64),
            }),
        }
    }

    fn median(runs: u64, value: u64, interval: Option<(u64, u64)>) -> Option<Median> {
        Some(Median {
            runs,
            value: Some(value),
            interval: interval.map(|(low, high)| (Some(low), Some(high))),
        })
    }

    fn scenario(name: &str, runs: &[SuiteRun]) -> ScenarioRuns {
        let mut outcomes = BTreeMap::new();
        for run in runs.iter().filter(|run| run.scenario == name) {
            *outcomes.entry(run.outcome).or_default() += 1;
        }
        let recovery = Recoveries {
            new_leader: median(6, 12_412 * MS, Some((10_380 * MS, 14_450 * MS))),
            first_write: median(7, 12_430 * MS, Some((10_400 * MS, 14_470 * MS))),
            throughput_back: Some(Median { runs: 7, value: None, interval: Some((Some(700 * MS), None)) }),
            lost_operations: None,
        };
        let fault = FaultRuns { fault: "kill leader at 5s for 2s".into(), recovery: recovery.clone() };
        ScenarioRuns { scenario: name.into(), outcomes, recovery, faults: vec![fault] }
    }

    fn suite() -> Suite {
        let mut runs: Vec<SuiteRun> =
            (1..=6).map(|number| run("leader-kill", number, Outcome::Pass, "all checks passed")).collect();
        runs.push(run("leader-kill", 7, Outcome::Violation, "lost_writes: 3 writes are gone"));
        runs.push(run("cut", 1, Outcome::Inconclusive, "too little traffic"));
        runs.push(run("cut", 2, Outcome::Error, "no ports"));
        runs.push(run("cut", 3, Outcome::Liveness, "it did not come back"));
        Suite {
            name: "night".into(),
            planned: 14,
            scenarios: vec![scenario("leader-kill", &runs), scenario("cut", &runs)],
            runs,
            ..Suite::default()
        }
    }

    fn document(suite: &Suite) -> Document {
        SuiteResults { suite, directory: Path::new("out"), runs: None }.document(Place::Nowhere)
    }

    /// The text without its padding.
    fn words(suite: &Suite, depth: Depth) -> String {
        let text = document(suite).text(depth, ColorMode::Never);
        text.lines().map(|line| Vec::from_iter(line.split_whitespace()).join(" ") + "\n").collect()
    }

    #[test]
    fn a_text_counts_the_runs_of_each_scenario_and_has_the_recovery_from_each_fault() {
        let text = words(&suite(), Depth::Brief);
        let headline = "VIOLATION 6 of 10 runs passed, 1 violation, 1 liveness violation, 1 error, 1 inconclusive; 4 runs missing\n";
        assert!(text.starts_with(headline), "{text}");
        assert!(
            text.contains("\nviolation: lost_writes: 3 writes are gone\nseen: leader-kill run 7, seed 13\n"),
            "{text}"
        );
        let rows =
            "\nleader-kill 6 of 7 1 violation\ncut 0 of 3 1 liveness violation, 1 error, 1 inconclusive\n";
        assert!(text.contains(rows), "{text}");
        assert!(!text.contains("12.4"), "a median over unlike faults is a time that never happened: {text}");
        let text = words(&suite(), Depth::Full);
        assert!(text.contains("\nleader-kill: kill leader at 5s for 2s\n12.4 s* (10.4 s–"), "{text}");
        assert!(text.contains(" never (700 ms–never)\n"), "{text}");
    }

    #[test]
    fn markdown_begins_with_the_store_the_finding_and_the_command() {
        let text = document(&suite()).markdown();
        let order = [
            "night on etcd 3.4",
            "3 writes are gone",
            "run 7, seed 13",
            "`chaos run 'my file.yaml'`",
            "out/leader-kill/7",
            r"k7 \| \<lost\>",
            "| scenario |",
        ];
        assert!(order.map(|part| text.find(part).expect(part)).is_sorted(), "{text}");
    }

    #[test]
    fn runs_that_fail_alike_are_one_finding_whose_detail_stands_once() {
        let lagging = |number| SuiteRun {
            findings: vec![record::Finding { check: "converges".into(), detail: "n1 lags".into() }],
            ..run("leader-kill", number, Outcome::Liveness, "converges: n1 lags\nn2 is down")
        };
        let text = words(&Suite { runs: (1..=3).map(lagging).collect(), ..Suite::default() }, Depth::Full);
        assert_eq!(["n1 lags", "n2 is down"].map(|part| text.matches(part).count()), [1, 1], "{text}");
        assert!(text.contains("seed 7; the same checks in 2 more runs, with the seeds 8, 9\n"), "{text}");
    }

    #[test]
    fn junit_separates_violations_from_environment_errors() {
        let text = document(&suite()).junit().unwrap();
        let report = Report::deserialize_from_str(&text).unwrap();
        let skipped: usize = report.test_suites.iter().map(|suite| suite.skipped).sum();
        assert_eq!((report.tests, report.failures, report.errors, skipped), (11, 2, 1, 2));
        let last = report.test_suites.last().unwrap();
        assert_eq!(last.test_cases[0].name.as_str(), "missing runs");
        let lost = &report.test_suites[6].test_cases[0];
        assert_eq!(lost.name.as_str(), "run 7");
        let TestCaseStatus::NonSuccess { message, description, .. } = &lost.status else {
            panic!("{text}");
        };
        assert_eq!(message.as_ref().unwrap().as_str(), "lost_writes: 3 writes are gone");
        assert!(description.as_ref().unwrap().contains("k7 | <lost>"));
        let TestCaseStatus::Skipped { message, .. } = &report.test_suites[7].test_cases[0].status else {
            panic!("{text}");
        };
        assert_eq!(message.as_ref().unwrap().as_str(), "too little traffic");
    }

    #[test]
    fn junit_says_what_each_run_has_measured() {
        let report = Report::deserialize_from_str(&document(&suite()).junit().unwrap()).unwrap();
        let second = &report.test_suites[1];
        let properties =
            second.properties.iter().map(|one| format!("{}={}", one.name.as_str(), one.value.as_str()));
        assert_eq!(second.name.as_str(), "leader-kill");
        assert_eq!(
            Vec::from_iter(properties),
            ["store=etcd 3.4", "started_at=2027-01-02T03:04:02Z", "length_s=1.500", "ok_per_s=200.000"]
        );
    }

    #[test]
    fn an_only_run_without_a_record_has_its_verdict_and_is_no_suite() {
        let suite = Suite { runs: vec![run("cut", 1, Outcome::Error, "no ports")], ..Suite::default() };
        let document =
            SuiteResults { suite: &suite, directory: Path::new("out"), runs: None }.of_only_run(None);
        let (text, junit) = (document.markdown(), document.junit().unwrap());
        assert!(text.starts_with("### cut: error\n\nno ports\n") && !text.contains("suite"), "{text}");
        assert!(
            junit.contains("<testsuite name=\"cut\"") && junit.contains("<error message=\"no ports\""),
            "{junit}"
        );
    }

    /// GitLab shows only the text of an element, not its attributes.
    #[test]
    fn junit_has_the_reason_as_text_even_without_findings() {
        let mut suite = suite();
        suite.runs.iter_mut().for_each(|run| run.findings.clear());
        let report = Report::deserialize_from_str(&document(&suite).junit().unwrap()).unwrap();
        let TestCaseStatus::NonSuccess { description, .. } = &report.test_suites[8].test_cases[0].status
        else {
            panic!("{report:?}");
        };
        assert!(description.as_ref().unwrap().contains("no ports"), "{report:?}");
    }

    #[test]
    fn each_finding_has_its_cause_and_in_junit_the_commands_that_repeat_it() {
        let (here, suite) = (tempfile::tempdir().unwrap(), suite());
        let check = |name: &str, cause: &str| {
            let found = record::Found {
                sentence: format!("{name} has failed"),
                cause: Some(cause.to_owned()),
                time: Some(3939 * MS),
                replay: Some(format!("kept/{name}")),
                ..record::Found::default()
            };
            let mut check = serde_json::json!({ "name": name, "status": "liveness", "detail": "" });
            check["finding"] = serde_json::json!(found);
            check
        };
        let checks = [check("crash_states", "an undone write"), check("no_crashes", "a full disk")];
        let verdict = serde_json::json!({ "outcome": "liveness", "reason": "", "checks": checks });
        let folder = here.path().join("cut/3");
        std::fs::create_dir_all(&folder).unwrap();
        std::fs::write(folder.join("verdict.json"), verdict.to_string()).unwrap();
        let results = SuiteResults { suite: &suite, directory: here.path(), runs: None };
        let document = results.document(Place::Nowhere);
        let brief =
            Vec::from_iter(document.text(Depth::Brief, ColorMode::Never).split_whitespace()).join(" ");
        for part in ["cause: an undone write", "cause: a full disk", "time: 3.939 s"] {
            assert!(brief.contains(part), "{part}: {brief}");
        }
        let report = Report::deserialize_from_str(&document.junit().unwrap()).unwrap();
        let TestCaseStatus::NonSuccess { description: Some(text), .. } =
            &report.test_suites[9].test_cases[0].status
        else {
            panic!("{report:?}");
        };
        for part in [
            "an undone write",
            "kept/crash_states",
            "a full disk",
            "kept/no_crashes",
            "chaos run 'my file.yaml'",
        ] {
            assert!(text.contains(part), "{part}: {report:?}");
        }
    }

    #[test]
    fn suites_round_trip() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(Suite::read(folder.path()).unwrap(), None);
        let suite = suite();
        suite.write(folder.path()).unwrap();
        assert_eq!(Suite::read(folder.path()).unwrap(), Some(suite.clone()));
        assert_eq!(serde_json::to_value(&suite).unwrap()["kind"], "suite");
        assert_eq!(suite.worst(), Outcome::Violation);
    }
}
