//! `chaos controls`, with a store whose nodes exit at once: its verdict does not depend on the machine.

use std::fs;

use crate::runs::{Scratch, chaos, printed};

/// Writes a table with one store, whose nodes are this program.
fn write_table(scratch: &Scratch, program: &str, entries: &str) {
    let store = format!(
        "name: mine\nports: [api]\nnode: {{ command: ['{program}', '{{api}}'], network: host }}\nclient: {{ builtin: redis }}\n"
    );
    let table = format!("stores: [{{ target: mine.yaml, except: [{entries}] }}, {{ target: raft }}]");
    fs::write(scratch.folder.path().join("mine.yaml"), store).unwrap();
    fs::write(scratch.folder.path().join("table.yaml"), table).unwrap();
}

#[track_caller]
fn controls(scratch: &Scratch, flags: &str, code: i32) -> String {
    let mut command = chaos(&["controls", "--table", "table.yaml", "--out", "run"]);
    printed(&command.args(flags.split_whitespace()).current_dir(&scratch.folder).output().unwrap(), code)
}

#[test]
fn results_are_kept_and_held_to_the_table_as_it_is_now() {
    let scratch = Scratch::new();
    let check = |flags: &str, code, said: &str, runs: usize| {
        let printed = controls(&scratch, &format!("--store mine --scenario stopped-in-order {flags}"), code);
        let has_run = |number: &u32| {
            scratch.out().join(format!("mine/stopped-in-order/{number}/verdict.json")).exists()
        };
        assert!(printed.contains(said) && (1..9).filter(has_run).count() == runs, "{printed}");
    };
    let entry = "{ scenarios: [stopped-in-order], verdicts: [error], reason: It exits. }";
    write_table(&scratch, "false", "");
    check("--budget 0s", 4, "0 matched, 0 mismatched, 1 not run", 0);
    check("", 1, "expected: pass", 1);
    check("", 1, "kept", 1);
    check("--again mismatches", 1, "run 1:", 2);
    write_table(&scratch, "false", entry);
    check("--again mismatches", 0, "1 matched", 2);
    check("--again all --budget 0s", 4, "0 matched", 2);
    write_table(&scratch, "no-such-store", entry);
    check("", 4, "there is no program `no-such-store`", 2);
    write_table(&scratch, "true", entry);
    check("", 0, "1 matched", 3);
    let cell = scratch.out().join("mine/stopped-in-order/cell.json");
    assert!(fs::read_to_string(&cell).unwrap().contains(r#""format": 1,"#));
    fs::write(&cell, r#"{ "format": 2 }"#).unwrap();
    check("", 5, "cell.json has format 2", 3);
    fs::write(&cell, "{").unwrap();
    check("", 5, "cannot use run/mine/stopped-in-order", 3);
}

#[test]
fn a_refused_cell_does_not_start_and_is_not_sampled() {
    let scratch = Scratch::new();
    let table = "format: 2\nstores: [{ target: raft, refuse: [{ scenarios: [alone], reason: It needs two nodes. }] }]";
    fs::write(scratch.folder.path().join("table.yaml"), table).unwrap();
    let printed = controls(&scratch, "--scenario alone", 0);
    assert!(printed.contains("It needs two nodes.") && printed.contains("1 refused"), "{printed}");
    assert!(!scratch.out().join("raft").exists());
    controls(&scratch, "--scenario alone --sample 1 --seed a", 2);
}

#[test]
fn kept_records_are_judged_again_without_their_store() {
    let scratch = Scratch::new();
    let check = |code, said: &str| {
        let printed = controls(&scratch, "--rejudge", code);
        assert!(printed.contains(said), "{printed}");
    };
    let program = scratch.folder.path().join("node");
    std::os::unix::fs::symlink("/bin/false", &program).unwrap();
    let entry = "{ scenarios: [stopped-in-order], verdicts: [error, pass], reason: It exits. }";
    write_table(&scratch, program.to_str().unwrap(), entry);
    check(2, "has no run");
    controls(&scratch, "--store mine --scenario stopped-in-order", 0);
    let cell = scratch.out().join("mine/stopped-in-order");
    fs::remove_dir_all(cell.join("1")).unwrap();
    fs::remove_file(&program).unwrap();
    check(0, "1 run: 1 unchanged");

    write_table(&scratch, program.to_str().unwrap(), "");
    check(1, "1 unchanged, 0 changed, 0 not judged; 1 cell mismatched");
    write_table(&scratch, "another", "");
    check(4, "not held to the table");
    // A change counts even if the table accepts both verdicts.
    write_table(&scratch, program.to_str().unwrap(), entry);
    let (record, pass) =
        (cell.join("1.tar.gz"), concat!(env!("CARGO_MANIFEST_DIR"), "/records/raft/leader-killed.tar.gz"));
    fs::copy(pass, &record).unwrap();
    check(1, "pass\n  was:      error");
    check(1, "1 changed, 0 not judged; 0 cells mismatched");
    fs::write(&record, "no archive").unwrap();
    check(5, "damaged");
    fs::remove_file(&record).unwrap();
    check(4, "no record");
}

#[test]
fn shards_cover_all_cells_and_a_seed_decides_a_sample() {
    let scratch = Scratch::new();
    write_table(&scratch, "false", "");
    let list = |parts: &[&str]| {
        let text: String =
            parts.iter().map(|part| controls(&scratch, &format!("--list {part}"), 0)).collect();
        let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
        lines.sort();
        lines
    };
    assert_eq!(list(&["--shard 1/3", "--shard 2/3", "--shard 3/3"]), list(&[""]));
    let [first, same, other] = ["a", "a", "b"].map(|seed| list(&[&format!("--sample 4 --seed {seed}")]));
    assert!(first.len() == 4 && first == same && first != other);
    for wrong in [
        "--shard 0/3",
        "--shard 4/3",
        "--store etcd",
        "--scenario nope",
        "--store mine --scenario new-address",
        "--store mine --scenario leader-isolated",
    ] {
        controls(&scratch, wrong, 2);
    }
}
