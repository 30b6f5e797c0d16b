//! Every command and flag, with broken streams, special files, endless input and ambiguous units.

use std::fs;

use testkit::Commands;

use crate::hunts::shard;
use crate::several::{copied, reports_in};

#[test]
fn every_command_and_flag_copes() {
    let folder = tempfile::tempdir().unwrap();
    copied(&folder.path().join("runs/load"), "load");
    copied(&folder.path().join("runs/other"), "load");
    copied(&folder.path().join("runs/chaos"), "chaos-violation");
    shard(&folder.path().join("shard"), 1, 1, |_| {});
    Commands {
        program: env!("CARGO_BIN_EXE_reports"),
        folder: folder.path(),
        examples: &[
            "render ../runs/chaos",
            "show ../runs/chaos",
            "list ../runs",
            "export ../runs/chaos --format junit",
            "compare ../runs/load ../runs/other",
            "merge ../shard",
            "index ../runs",
            "trace ../runs/chaos",
            "completions bash",
            "man pages",
        ],
        slow_examples: &[],
        outputs: &[
            "render --out",
            "export --out",
            "compare --out",
            "trace --out",
            "merge --junit",
            "merge --summary",
        ],
        optional_directories: &["index --criterion"],
    }
    .check();
}

#[test]
fn a_device_in_the_place_of_a_document_is_not_read() {
    let folder = tempfile::tempdir().unwrap();
    let run = folder.path().join("run");
    copied(&run, "chaos-pass");
    fs::remove_file(run.join("timeline.json")).unwrap();
    std::os::unix::fs::symlink("/dev/null", run.join("timeline.json")).unwrap();
    let output = reports_in(folder.path(), &["show", "run"]);
    let said = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(said.contains("not a regular file"), "{said}");
}
