//! Every command and flag, with broken streams, special files, endless input and ambiguous units.

use std::fs;

use testkit::Commands;

use crate::runs::{Scratch, chaos, printed, text};

const CLEAN: &str = "name: clean\nduration: 2s\nworkload: { rate: 100/s }\n";
/// A scenario with stale reads, whose exit code has to survive a broken output.
const STALE: &str = "name: stale\nduration: 3s\nworkload: { reads: serializable }\n";

#[test]
fn every_command_and_flag_copes() {
    let scratch = Scratch::new();
    let folder = scratch.folder.path();
    fs::write(folder.join("clean.yaml"), CLEAN).unwrap();
    fs::write(folder.join("stale.yaml"), STALE).unwrap();
    fs::write(folder.join("controls.yaml"), "stores: [{ target: raft }]").unwrap();
    for (line, code) in [("run stale.yaml --engine sim --seed 1 --out stale", 1), ("new --store store", 0)] {
        printed(&chaos(&[]).args(line.split(' ')).current_dir(folder).output().unwrap(), code);
    }
    Commands {
        program: env!("CARGO_BIN_EXE_chaos"),
        folder,
        examples: &[
            "run ../clean.yaml --engine sim --seed 1 --repeat 2",
            "validate ../clean.yaml",
            "replay ../stale",
            "check ../stale",
            "pack ../stale",
            "list",
            "explain serves_again",
            "controls --table ../controls.yaml --scenario alone --budget 0s",
            "new mine",
            "heal",
            "schema",
            "manifests --namespace tests",
            "completions bash",
            "man pages",
        ],
        slow_examples: &[
            "hunt --engine sim",
            "bench",
            "drill raft://127.0.0.1:1 --allow-faults",
            "shrink ../stale",
            "up",
            "doctor ../store.yaml",
            "mutants",
        ],
        outputs: &[
            "run --junit",
            "run --summary",
            "drill --junit",
            "drill --summary",
            "hunt --junit",
            "hunt --summary",
            "check --export",
            "check --report",
            "pack --out",
            "mutants --table",
        ],
        optional_directories: &[],
    }
    .check();
}

#[test]
fn a_sweep_keeps_its_violation_when_its_output_is_lost() {
    let scratch = Scratch::new();
    let (scenario, out) = (scratch.write(STALE), scratch.out().display().to_string());
    let mut sweep =
        chaos(&["run", &scenario, "--engine", "sim", "--seed", "1", "--seeds", "1", "--out", &out]);
    let full = fs::File::options().write(true).open("/dev/full").unwrap();
    let said = printed(&sweep.stdout(full).output().unwrap(), 1);
    assert!(said.contains("cannot write to standard output") && said.contains("recorded seed 1"), "{said}");
}

#[test]
fn the_log_of_a_node_stays_text_in_every_output() {
    let scratch = Scratch::new();
    let script = scratch.folder.path().join("dies");
    fs::write(&script, r"printf 'marker \033[2J \357\277\276 ##[error]\n::error::marker\n'; exit 3").unwrap();
    let command = format!("[sh, {}, '{{port}}']", script.display());
    let scenario =
        format!("name: a\nduration: 5s\ncluster: {{ nodes: 1, target: {{ command: {command} }} }}");
    let files =
        ["junit.xml", "summary.md"].map(|name| scratch.folder.path().join(name).display().to_string());
    let output = scratch.run(&scratch.write(&scenario), &["--junit", &files[0], "--summary", &files[1]]);
    let terminal = printed(&output, 5);
    assert!(
        !terminal.contains("##[") && terminal.lines().all(|line| !line.trim().starts_with("::")),
        "{terminal}"
    );
    for shown in files.iter().map(|file| text(&fs::read(file).unwrap())).chain([terminal]) {
        assert!(shown.contains("marker") && !shown.contains(['\u{1b}', '\u{fffe}']), "{shown}");
    }
}
