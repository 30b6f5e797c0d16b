//! Every command and flag, with broken streams, special files, endless input and ambiguous units.

use std::net::TcpListener;
use std::process::Command;

use testkit::Commands;

const PROGRAM: &str = env!("CARGO_BIN_EXE_loadgen");
const RUN: &str = "run --target null:// --rate 200 --duration 300ms --no-report --no-sampling";

#[test]
fn every_command_and_flag_copes() {
    let folder = tempfile::tempdir().unwrap();
    let mut run = Command::new(PROGRAM);
    let run = run.args(RUN.split(' ')).args(["--out", "run"]).current_dir(&folder).output().unwrap();
    assert!(run.status.success(), "{run:?}");
    let mut other = Command::new(PROGRAM);
    other.args(RUN.split(' ')).args(["--out", "other"]).current_dir(&folder).output().unwrap();
    // What commands of the manuals read while they are parsed.
    let readme = include_str!("../../README.md");
    let store = readme.split("```").find_map(|block| block.strip_prefix("yaml"));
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
            "sweep --target null:// --rates 200 --repetitions 1 --duration 1s --warmup 0s",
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
        outputs: &["export --out", "compare --record", "compare --summary", "compare --page"],
        optional_directories: &[],
    }
    .check();
}

#[test]
fn a_bad_address_for_prometheus_is_refused_before_a_cluster_starts() {
    let folder = tempfile::tempdir().unwrap();
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    for (address, code) in [("nowhere:99999".to_owned(), 2), (taken.local_addr().unwrap().to_string(), 5)] {
        let mut run = Command::new(PROGRAM);
        run.args(["run", "--target", "raft://", "--rate", "500", "--prometheus", &address]);
        let output = run.current_dir(&folder).output().unwrap();
        let said = String::from_utf8(output.stderr).unwrap();
        assert_eq!(output.status.code(), Some(code), "{said}");
        assert!(said.contains(&address) && !said.contains("started"), "{said}");
        assert_eq!(std::fs::read_dir(&folder).unwrap().count(), 0);
    }
}
