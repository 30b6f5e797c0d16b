//! Every command and flag, with broken streams, special files, endless input and ambiguous units.

use std::fs;

use testkit::Commands;

use crate::runs::Scratch;

const CLEAN: &str =
    "name: clean\nduration: 500ms\nworkload: { rate: 100/s }\nchecks: { min_acknowledged: 1 }\n";
/// A scenario with stale reads, whose exit code has to survive a broken output.
const STALE: &str = "name: stale\nduration: 3s\nworkload: { reads: serializable }\n";

#[test]
fn every_command_and_flag_copes() {
    let scratch = Scratch::new();
    let folder = scratch.folder.path();
    fs::write(folder.join("clean.yaml"), CLEAN).unwrap();
    fs::write(folder.join("stale.yaml"), STALE).unwrap();
    fs::write(folder.join("controls.yaml"), "stores: [{ target: raft }]").unwrap();
    scratch.says("run stale.yaml --engine sim --seed 1 --out stale", 1);
    scratch.says("new --store store", 0);
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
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
            "gate --target raft --target raft",
            &format!("drill raft://{} --allow-faults", silent.local_addr().unwrap()),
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
            "gate --junit",
            "gate --summary",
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
