//! Every command and flag, with broken streams, special files, endless input and ambiguous units.

use testkit::Commands;

use crate::hunts::shard;
use crate::several::copied;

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
