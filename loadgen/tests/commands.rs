//! Every command and flag, with broken streams, special files, endless input and ambiguous units.

use std::net::TcpListener;
use std::process::Command;

use testkit::Commands;

const PROGRAM: &str = env!("CARGO_BIN_EXE_loadgen");
const RUN: &str = "run --target null:// --rate 1k --duration 150ms --no-report --no-sampling";

#[test]
fn every_command_and_flag_copes() {
    let folder = tempfile::tempdir().unwrap();
    for name in ["run", "other"] {
        let run =
            Command::new(PROGRAM).args(RUN.split(' ')).args(["--out", name]).current_dir(&folder).output();
        assert!(run.as_ref().unwrap().status.success(), "{run:?}");
    }
    // What commands of the manuals read while they are parsed.
    let tutorial = include_str!("../../chaos/docs/own-store.md");
    let store = tutorial.split("```").find_map(|block| block.strip_prefix("yaml"));
    std::fs::create_dir(folder.path().join("workloads")).unwrap();
    for (name, text) in [
        ("my-store.yaml", store.unwrap()),
        ("nightly.yaml", "key-space: 10"),
        ("workloads/workloada", "recordcount=10\noperationcount=10"),
    ] {
        std::fs::write(folder.path().join(name), text).unwrap();
    }
    let agent = TcpListener::bind("127.0.0.1:0").unwrap();
    let coordinate =
        format!("coordinate --agents {0} -- run --endpoints {0} --rate 10", agent.local_addr().unwrap());
    Commands {
        program: PROGRAM,
        folder: folder.path(),
        examples: &[
            &format!("{RUN} --threshold goodput:count>1m"),
            "load --target null:// --key-space 10",
            "cleanup --target null:// ../run",
            "show ../run",
            "list ..",
            "export ../run --format csv",
            "schema",
            "compare ../run ../other",
            "sweep --target null:// --rates 1k --repetitions 1 --duration 200ms --warmup 0s",
            "completions bash",
            "man pages",
        ],
        slow_examples: &[
            "compare --target null:// --target null://",
            "search --target null:// --slo p99<1s",
            // Only a running cluster takes certificates and tokens.
            &format!("run --endpoints {} --rate 10", agent.local_addr().unwrap()),
            "agent",
            &coordinate,
        ],
        outputs: &["export --out", "compare --summary", "compare --page"],
        optional_directories: &[],
    }
    .check();
}
