//! `chaos check` on the folders of simulated runs. `Scratch::run` asserts that each of them gives the verdict of its run.

use std::fs;
use std::sync::LazyLock;

use record::{CheckStatus, Verdict};

use crate::runs::Scratch;

const SIMULATED: [&str; 4] = ["--engine", "sim", "--seed", "1"];

/// A run in which the leader is killed at this time, and the election takes about two seconds or more.
#[track_caller]
fn outage(at: &str, deadline: &str, more: &[&str], code: i32) -> Scratch {
    let scratch = Scratch::new();
    let scenario = format!(
        "name: outage\nduration: 12s\ncluster: {{ with: {{ election-timeout: 2s }} }}\nworkload: {{ rate: 100/s, clients: 200 }}\n\
         checks: {{ recovers_within: {deadline} }}\nfaults: [kill: {{ target: leader, at: {at}, for: 200ms }}]\n"
    );
    scratch.ends(&scenario, &[&SIMULATED, more].concat(), code);
    scratch
}

/// A run whose outage keeps its deadline of 6 s, in a copy that a test may alter.
fn patient() -> Scratch {
    static FILES: LazyLock<Files> = LazyLock::new(|| files_of(&outage("2s", "6s", &[], 0)));
    restored(&FILES)
}

/// The same run with a deadline of 1 s, which it misses.
fn hasty() -> Scratch {
    static FILES: LazyLock<Files> = LazyLock::new(|| files_of(&outage("2s", "1s", &[], 3)));
    restored(&FILES)
}

/// A run folder as an archive in memory, since nothing would remove a directory that all tests share.
type Files = Vec<u8>;

fn files_of(run: &Scratch) -> Files {
    let mut archive = tar::Builder::new(Vec::new());
    archive.append_dir_all("run", run.out()).unwrap();
    archive.into_inner().unwrap()
}

fn restored(files: &[u8]) -> Scratch {
    let scratch = Scratch::new();
    tar::Archive::new(files).unpack(&scratch.folder).unwrap();
    scratch
}

#[track_caller]
fn judged(scratch: &Scratch, flags: &str, code: i32) -> Verdict {
    serde_json::from_str(&scratch.says(&format!("check run --json {flags}"), code)).unwrap()
}

fn statuses(verdict: Verdict) -> Vec<(String, CheckStatus)> {
    verdict.checks.into_iter().map(|check| (check.name, check.status)).collect()
}

#[track_caller]
fn edit(scratch: &Scratch, file: &str, old: &str, new: &str) {
    let path = scratch.out().join(file);
    let text = fs::read_to_string(&path).unwrap();
    assert!(text.contains(old), "{text}");
    fs::write(path, text.replacen(old, new, 1)).unwrap();
}

#[test]
#[ignore = "simulates every built-in scenario"]
fn long_proof_every_built_in_scenario_gives_its_verdict_again() {
    for file in fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/scenarios")).unwrap() {
        let (path, scratch) = (file.unwrap().path(), Scratch::new());
        if path.extension().is_some_and(|ending| ending == "yaml") {
            let output = scratch.run(path.file_stem().unwrap().to_str().unwrap(), &SIMULATED);
            assert!(scratch.out().join("verdict.json").is_file(), "{output:?}");
        }
    }
}

#[test]
fn another_deadline_gives_what_a_run_with_it_gives() {
    let (patient, hasty) = (patient(), hasty());
    for (run, other, own, deadline, code) in
        [(&patient, &hasty, "6s", "1s", 3), (&hasty, &patient, "1s", "6s", 0)]
    {
        let by_flag = judged(run, &format!("--recovers-within {deadline}"), code);
        assert!(by_flag.reason.contains(&format!("the run had `{own}`")), "{by_flag:#?}");
        edit(
            run,
            "scenario.yaml",
            &format!("recovers_within: {own}"),
            &format!("recovers_within: {deadline}"),
        );
        assert_eq!(judged(run, "", code), by_flag);
        assert_eq!(statuses(by_flag), statuses(other.verdict()));
    }
    let converges = ("converges".to_owned(), CheckStatus::Liveness);
    assert!(statuses(judged(&hasty, "--converges 1us", 3)).contains(&converges));
    hasty.says("check run --converges 0s", 2);
}

#[test]
fn a_deadline_beyond_the_end_of_the_load_is_inconclusive() {
    let run = outage("10500ms", "1s", &[], 3);
    let statuses = statuses(judged(&run, "--recovers-within 30s", 4));
    for name in ["recovers_within", "serves_clients"] {
        assert_eq!(run.status_of(name), CheckStatus::Liveness);
        assert!(statuses.contains(&(name.to_owned(), CheckStatus::Inconclusive)), "{statuses:?}");
    }
}

#[test]
fn other_evidence_gives_what_a_run_with_it_gives() {
    let (history, all) = (outage("2s", "1s", &["--evidence", "history"], 0), hasty());
    assert_eq!(judged(&history, "--evidence all", 3), all.verdict());
    assert_eq!(judged(&all, "--evidence history", 0), history.verdict());
}

#[test]
fn a_check_that_was_off_can_be_demanded_afterwards() {
    let run = Scratch::new();
    let scenario =
        "name: stale\nduration: 3s\nworkload: { reads: serializable }\nchecks: { linearizable: false }\n";
    run.ends(scenario, &SIMULATED, 0);
    run.says("check run --strict", 1);
    edit(&run, "scenario.yaml", "linearizable: false", "linearizable: true");
    run.says("check run", 1);
}

#[test]
fn the_page_is_written_again_and_the_record_stays() {
    let run = patient();

    run.says("check run --recovers-within 1s --report run/report.html", 3);
    assert!(run.read("report.html").contains("no new write was acknowledged"));
    assert!(run.says("check run --report run/facts.json", 2).contains("would overwrite"));
    assert_eq!(judged(&run, "", 0), run.verdict());
}

#[test]
fn a_page_has_the_marks_of_its_own_verdict() {
    let run = hasty();

    edit(&run, "finding-periods.json", "overdue", "noticed");
    run.says("check run --report run/again.html", 3);
    assert!(run.read("again.html") == run.read("report.html"));
}

#[test]
fn a_folder_without_facts_says_first_what_is_copied() {
    let run = hasty();
    edit(&run, "facts.json", "\"format\": 1", "\"format\": 2");
    assert!(run.says("check run", 2).contains("use a newer"));
    fs::remove_file(run.out().join("facts.json")).unwrap();
    let text = run.says("check run", 3);
    // Only the headline and the store come before it.
    let copied = text.lines().take(3).find(|line| line.contains("copied"));
    assert!(
        copied.is_some_and(|line| line.contains("recovers_within") && !line.contains("linearizable")),
        "{text}"
    );
    assert!(run.says("check run --recovers-within 6s", 2).contains("lacks the facts"));
}

#[test]
fn a_record_that_has_lost_a_line_or_a_file_is_no_pass() {
    let run = patient();
    let history = run.read("history.jsonl");
    edit(&run, "history.jsonl", history.lines().last().unwrap(), "");
    assert!(run.says("check run", 4).contains("history.jsonl is missing or truncated"));
    fs::write(run.out().join("history.jsonl"), history).unwrap();
    for file in ["facts.json", "timeline.json"] {
        let path = run.out().join(file);
        let whole = fs::read(&path).unwrap();
        fs::write(&path, &whole[..whole.len() / 2]).unwrap();
        assert!(run.says("check run", 4).contains(&format!("{file} is missing or truncated")));
        fs::write(path, whole).unwrap();
    }
    for file in ["answers.jsonl", "timeline.json"] {
        fs::remove_file(run.out().join(file)).unwrap();
        assert!(run.says("check run", 4).contains(&format!("{file} is missing or truncated")));
    }
}

#[test]
fn the_timeline_marks_the_outage_that_the_verdict_names() {
    let run = hasty();
    let periods: serde_json::Value = serde_json::from_str(&run.read("finding-periods.json")).unwrap();
    let outage = &periods["checks"]["recovers_within"][0];
    let [from, until] = ["from", "until"].map(|end| outage[end].as_f64().unwrap() / 1e9);
    assert!(run.read("verdict.json").contains(&format!("acknowledged for {:.2} s ", until - from)));
    assert!(run.read("report.html").contains("waited from 2."));
}
