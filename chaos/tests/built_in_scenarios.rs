//! Built-in scenarios, in directories without any scenario file.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Output;

use record::RunFolder;
use serde_json::Value;

use crate::runs::{Scratch, chaos, printed, text};

fn chaos_in(scratch: &Scratch, arguments: &[&str]) -> Output {
    let mut command = chaos(arguments);
    command.current_dir(scratch.folder.path()).output().unwrap()
}

/// The `file` and the `name` of each scenario that `chaos list` shows.
fn list(scratch: &Scratch, arguments: &[&str]) -> Vec<(String, String)> {
    let output = chaos_in(scratch, &[&["list", "--json"], arguments].concat());
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let rows: Vec<Value> = serde_json::from_slice(&output.stdout).unwrap();
    let field = |row: &Value, key: &str| row[key].as_str().unwrap().to_owned();
    let rows = rows.iter().map(|row| (field(row, "file"), field(row, "name")));
    rows.collect()
}

#[test]
fn a_recorded_run_goes_by_its_name() {
    let scratch = Scratch::new();
    for arguments in ["run alone --engine sim --seed 1", "check latest"] {
        let words: Vec<&str> = arguments.split(' ').collect();
        let output = chaos_in(&scratch, &words);
        assert_eq!(output.status.code(), Some(0), "{arguments}: {output:?}");
    }
}

#[test]
fn the_first_run_reads_thousands_of_writes_back_and_does_not_count_that_as_load() {
    let output = chaos_in(&Scratch::new(), &["run", "leader-kill", "--engine", "sim", "--seed", "1"]);
    let printed = text(&output.stdout);
    let number_before = |words| -> u32 {
        let (before, _) = printed.split_once(words).unwrap_or_else(|| panic!("{output:?}"));
        before.rsplit(' ').next().unwrap().replace(',', "").parse().unwrap()
    };
    assert!(number_before(" read back") >= 2000, "{printed}");
    assert!((380..450).contains(&number_before("/s ok")), "{printed}");
}

#[test]
fn a_name_selects_a_scenario_and_repeats_its_run() {
    let scratch = Scratch::new();
    let run = ["run", "alone", "--engine", "sim", "--seed", "1", "--out", "run"];
    let output = chaos_in(&scratch, &run);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
    let folder = RunFolder::open(scratch.out()).unwrap();
    let command = folder.read_manifest().unwrap().unwrap().command;
    let repeat: Vec<&str> = command.iter().skip(1).map(String::as_str).collect();
    assert!(repeat.starts_with(&["run", "alone"]), "{repeat:?}");
    let output = chaos_in(&scratch, &repeat);
    assert_eq!(output.status.code(), Some(0), "{output:?}");
}

#[test]
fn all_are_listed_unless_there_is_a_folder_of_scenarios() {
    let scratch = Scratch::new();
    let files = fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios")).unwrap();
    let listed = list(&scratch, &[]);
    assert_eq!(listed.len(), files.count());
    assert!(listed.iter().all(|(file, name)| file == name), "{listed:?}");
    let printed = text(&chaos_in(&scratch, &["list"]).stdout);
    let (scenarios, gallery) = printed.split_once("\nGallery, ").unwrap();
    assert!(scenarios.contains("leader-kill ") && !scenarios.contains("postgres-lock "));
    assert!(gallery.contains("\npostgres-lock "), "{gallery}");

    let folder = scratch.folder.path().join("chaos/scenarios");
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("own.yaml"), "name: own\nduration: 5s\n").unwrap();
    let own = ("chaos/scenarios/own.yaml".to_owned(), "own".to_owned());
    assert_eq!(list(&scratch, &[]), [own]);
}

/// A scenario with an error in its second line, so that no run begins.
const BROKEN: &str = "name: alone\nduration: 30\n";

/// What `chaos run alone` prints before it refuses to run.
fn refused(scratch: &Scratch) -> String {
    let output = chaos_in(scratch, &["run", "alone"]);
    assert_eq!(output.status.code(), Some(2), "{output:?}");
    text(&output.stderr)
}

#[test]
fn in_a_checkout_a_name_selects_the_file_that_is_listed() {
    let scratch = Scratch::new();
    let folder = scratch.folder.path().join("chaos/scenarios");
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("alone.yaml"), BROKEN).unwrap();
    let printed = refused(&scratch);
    assert!(printed.contains("chaos/scenarios/alone.yaml:2:11"), "{printed}");
    assert!(!printed.contains("note: `alone`"), "{printed}");
}

/// The directory of an earlier run has its random faults written out, so another seed would not change them.
#[test]
fn a_file_or_folder_with_the_name_of_a_built_in_scenario_is_noted() {
    let scratch = Scratch::new();
    let path = scratch.folder.path().join("alone");
    fs::create_dir(&path).unwrap();
    let printed = refused(&scratch);
    let note = "note: `alone` is a directory here, which is used instead of the built-in scenario;";
    assert!(printed.starts_with(note), "{printed}");
    fs::remove_dir(&path).unwrap();
    fs::write(&path, BROKEN).unwrap();
    let printed = refused(&scratch);
    assert!(printed.starts_with(&note.replace("directory", "file")), "{printed}");
}

#[test]
fn a_new_scenario_begins_as_a_copy_and_replaces_no_file() {
    let scratch = Scratch::new();
    let new = |arguments: &str| {
        let command = format!("new {arguments}");
        let output = chaos_in(&scratch, &command.split(' ').collect::<Vec<&str>>());
        let printed = text(&output.stdout) + &text(&output.stderr);
        (output.status.code(), printed)
    };
    let (code, printed) = new("my-first --from slow-links");
    assert_eq!(code, Some(0), "{printed}");
    assert!(printed.contains(" run my-first.yaml"), "{printed}");
    let file = scratch.folder.path().join("my-first.yaml");
    let written = fs::read_to_string(&file).unwrap();
    assert!(written.starts_with("# "), "the comments stay: {written}");
    assert_eq!(list(&scratch, &["."]), [("./my-first.yaml".to_owned(), "my-first".to_owned())]);

    for (arguments, expected) in [
        ("my-first", "my-first.yaml already exists"),
        ("My-Second", "lower-case letters, digits and hyphens"),
        ("my-second --from slow-link", "slow-links"),
    ] {
        let (code, printed) = new(arguments);
        assert_eq!(code, Some(2), "{printed}");
        assert!(printed.contains(expected), "{printed}");
    }
    assert_eq!(fs::read_to_string(&file).unwrap(), written);
    assert!(!scratch.folder.path().join("my-second.yaml").exists());
}

#[test]
fn the_list_begins_with_five_to_start_with_and_each_of_its_names_can_be_copied() {
    let scratch = Scratch::new();
    let checkout = concat!(env!("CARGO_MANIFEST_DIR"), "/..");
    let mut all = BTreeSet::new();
    for directory in [scratch.folder.path(), checkout.as_ref()] {
        let output = chaos(&["list"]).current_dir(directory).output();
        let list = printed(&output.unwrap(), 0);
        let rows = list.lines().filter(|line| line.starts_with(char::is_lowercase));
        let names = Vec::from_iter(rows.map(|row| row.split(' ').next().unwrap().to_owned()));
        assert!(
            names.len() > 90 && names[0].contains("leader-kill") && names[4].contains("power-loss-torn"),
            "{list}"
        );
        all.extend(names);
    }
    for (number, name) in all.iter().enumerate() {
        let mut new = chaos(&["new", &format!("copy-{number}"), "--from", name]);
        printed(&new.current_dir(&scratch.folder).output().unwrap(), 0);
    }
}
