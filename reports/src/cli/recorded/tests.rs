//! `latest` is the newest run, whatever the state of the link.

use std::fs;
use std::os::unix::fs::symlink;

use record::{MANIFEST_FILE, REPORT_FILE, SUITE_FILE, Suite};
use serde_json::json;
use tempfile::TempDir;

use super::*;

/// A working directory.
struct WorkingDir(TempDir);

impl WorkingDir {
    fn new() -> WorkingDir {
        WorkingDir(tempfile::tempdir().unwrap())
    }

    fn path(&self, path: &str) -> PathBuf {
        self.0.path().join(path)
    }

    fn in_root(&self, name: &str) -> PathBuf {
        self.path(DEFAULT_RUNS_ROOT).join(name)
    }

    /// A run in the default directory that started in this second.
    fn run(&self, name: &str, second: u32) -> PathBuf {
        write_run(self.in_root(name), &format!("2020-01-02T03:04:{second:02}Z"))
    }

    fn find(&self, given: &str) -> PathBuf {
        run_path_in(Path::new(given), self.0.path(), &self.path(DEFAULT_RUNS_ROOT))
    }

    #[track_caller]
    fn assert_latest(&self, run: &Path) {
        let absolute = self.in_root(LATEST);
        for given in
            ["latest", "latest/", "target/runs/latest", "./target/runs/latest/", absolute.to_str().unwrap()]
        {
            assert_eq!(self.find(given), run, "{given}");
            assert_eq!(self.find(&format!("{given}/history.jsonl")), run.join("history.jsonl"), "{given}");
        }
    }
}

fn write_run(folder: PathBuf, started_at: &str) -> PathBuf {
    fs::create_dir_all(&folder).unwrap();
    let name = folder.to_str().unwrap();
    let manifest = json!({ "name": name, "started_at": started_at });
    fs::write(folder.join(MANIFEST_FILE), manifest.to_string()).unwrap();
    fs::write(folder.join(REPORT_FILE), name).unwrap();
    folder
}

/// Copies a run, as an archive does when it follows a link.
fn copy(run: &Path, to: &Path) {
    fs::create_dir(to).unwrap();
    for file in [MANIFEST_FILE, REPORT_FILE] {
        fs::copy(run.join(file), to.join(file)).unwrap();
    }
}

fn page(run: &Path) -> String {
    fs::read_to_string(run.join(REPORT_FILE)).unwrap()
}

#[test]
fn paths_have_priority_over_names_in_the_root() {
    let here = WorkingDir::new();
    assert_eq!(here.find("latest"), here.path("latest"));
    let run = here.run("one", 1);
    assert_eq!(here.find("one"), run);
    assert_eq!(here.find("absent"), here.path("absent"));
    for name in ["one", "latest"] {
        let own = write_run(here.path(name), "2019-01-01T00:00:00Z");
        assert_eq!(here.find(name), own);
    }
}

#[test]
fn latest_needs_no_link() {
    let here = WorkingDir::new();
    let (old, new, link) = (here.run("z", 1), here.run("a", 2), here.in_root(LATEST));
    here.assert_latest(&new);
    for target in ["z", "gone", "latest"] {
        symlink(target, &link).unwrap();
        here.assert_latest(&new);
        fs::remove_file(&link).unwrap();
    }
    // Without support for symbolic links, Git writes a link as a text file.
    fs::write(&link, "z").unwrap();
    here.assert_latest(&new);
    fs::remove_file(&link).unwrap();
    copy(&old, &link);
    here.assert_latest(&new);
}

#[test]
fn what_an_archive_made_of_the_link_is_moved_aside() {
    let here = WorkingDir::new();
    let (link, mut before) = (here.in_root(LATEST), here.run("first", 1));
    for (second, aside) in [(2, "latest-moved"), (3, "latest-moved-2")] {
        copy(&before, &link);
        here.assert_latest(&before);
        fs::write(link.join("notes"), "mine").unwrap();
        let run = here.run(&format!("run{second}"), second);
        let lines = mark_and_describe(&run, &run);
        assert!(lines.len() == 1 && lines[0].starts_with("note: ") && lines[0].ends_with(aside), "{lines:?}");
        assert_eq!(page(&link), page(&run));
        assert_eq!(fs::read_to_string(here.in_root(aside).join("notes")).unwrap(), "mine");
        here.assert_latest(&run);
        assert_eq!(mark_and_describe(&run, &run), [""; 0]);
        fs::remove_file(&link).unwrap();
        before = run;
    }
}

#[test]
fn elsewhere_a_users_own_latest_stays_and_the_failure_is_told() {
    let here = WorkingDir::new();
    let own = write_run(here.path("results/latest"), "2019-01-01T00:00:00Z");
    let (its_page, run) = (page(&own), write_run(here.path("results/new"), "2020-01-01T00:00:00Z"));
    let lines = mark_and_describe(&run, &run);
    assert!(
        lines[0].starts_with("warning: cannot replace ") && lines[0].ends_with("results/new"),
        "{lines:?}"
    );
    assert_eq!((page(&own), here.find("results/latest")), (its_page, own.clone()));

    fs::remove_dir_all(&own).unwrap();
    assert_eq!(here.find("results/latest"), run);
    copy(&run, &own);
    let newer = write_run(here.path("results/newer"), "2021-01-01T00:00:00Z");
    assert_eq!(here.find("results/latest"), newer);
    mark_and_describe(&newer, &newer);
    assert_eq!(page(&own), page(&newer));
}

#[test]
fn a_link_that_cannot_be_made_is_told() {
    let run = WorkingDir::new().in_root("gone");
    let lines = mark_and_describe(&run, &run);
    assert!(lines[0].starts_with("warning: cannot create the link "), "{lines:?}");
}

#[test]
fn a_run_that_ended_before_it_was_marked_is_the_latest() {
    let here = WorkingDir::new();
    let old = here.run("old", 1);
    mark_and_describe(&old, &old);
    here.assert_latest(&here.run("killed", 2));
    let empty = here.in_root("no-manifest-20200102T030403");
    fs::create_dir(&empty).unwrap();
    here.assert_latest(&empty);
    let damaged = here.run("damaged-20200102T030404", 4);
    fs::write(damaged.join(MANIFEST_FILE), "{").unwrap();
    here.assert_latest(&damaged);
}

#[test]
fn runs_of_the_same_second_are_told_apart() {
    let here = WorkingDir::new();
    let runs = ["a", "b", "c"].map(|name| here.run(name, 1));
    for run in &runs {
        mark_and_describe(run, run);
        here.assert_latest(run);
    }
    fs::remove_file(here.in_root(LATEST)).unwrap();
    copy(&runs[0], &here.in_root(LATEST));
    here.assert_latest(&runs[0]);
    let (second, first) = (here.run("x-20200102T030402-2", 2), here.run("x-20200102T030402", 2));
    mark_and_describe(&first, &first);
    here.assert_latest(&second);
}

#[test]
fn runs_in_suites_count_but_trials_do_not() {
    let here = WorkingDir::new();
    here.run("alone", 1);
    let (top, last) = (here.in_root("suite-20200102T030402"), here.run("suite-20200102T030402/kill/10", 2));
    here.assert_latest(&last);
    here.run("suite-20200102T030402/kill/9", 2);
    let listed = |folder| {
        json!({ "folder": folder, "scenario": "kill", "number": 1, "seed": 1, "command": [], "took": 1, "outcome": "pass",
                "reason": "", "findings": [] })
    };
    let mut suite = serde_json::to_value(Suite::default()).unwrap();
    for runs in [json!([listed("kill/9")]), json!([listed("kill/9"), listed("kill/10")])] {
        suite["runs"] = runs;
        fs::write(top.join(SUITE_FILE), suite.to_string()).unwrap();
        here.assert_latest(&last);
    }
    mark_and_describe(&last, &top);
    assert_eq!(page(&here.in_root(LATEST)), page(&last));
    here.run("kill-shrunk-20200102T030403/run", 3);
    here.run("compare-20200102T030404/base-1", 4);
    here.assert_latest(&last);
}

#[test]
fn a_link_in_the_working_directory_hides_no_later_run() {
    let here = WorkingDir::new();
    here.run("first", 1);
    let out = write_run(here.path("out"), "2020-01-02T03:04:02Z");
    mark_and_describe(&out, &out);
    assert_eq!(here.find("latest"), out);
    here.assert_latest(&here.run("third", 3));
}

#[test]
fn a_run_from_a_wrong_clock_does_not_stay_the_latest() {
    let here = WorkingDir::new();
    let ahead = write_run(here.in_root("ahead"), "2999-01-01T00:00:00Z");
    here.assert_latest(&ahead);
    here.assert_latest(&here.run("now", 1));
}

#[test]
fn a_suite_may_be_named_latest() {
    let here = WorkingDir::new();
    here.run("old", 1);
    let (top, run) = (here.in_root(LATEST), here.run("latest/1", 2));
    assert_eq!(mark_and_describe(&run, &top), [""; 0]);
    assert_eq!((here.find("latest"), here.find("target/runs/latest/1")), (top, run));
}
