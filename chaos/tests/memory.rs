//! The memory of long runs: what `chaos validate` estimates, and what is refused.

use std::collections::BTreeSet;
use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use record::{Event, Function};

use crate::runs::{Scratch, chaos, printed};

/// Runs `chaos` with a limit of 1.5 GiB on its address space.
fn limited(line: &str, code: i32) -> String {
    let scratch = Scratch::new();
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -v 1572864; exec "$@""#, "sh", env!("CARGO_BIN_EXE_chaos")]);
    let output = command.args(line.split(' ')).current_dir(&scratch.folder).output();
    let said = printed(&output.unwrap(), code);
    assert_eq!(fs::read_dir(&scratch.folder).unwrap().count(), 0, "{line}");
    said
}

#[test]
fn the_refusal_of_a_drill_names_only_flags_that_its_command_line_takes() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap();
    for (flags, is_timed) in [("--duration 3d", true), ("--times 1000 --pause 5m -- true", false)] {
        let said = limited(&format!("drill redis://{address} --allow-faults {flags}"), 2);
        assert!(said.contains("of memory") && said.contains("shorten it"), "{said}");
        assert_eq!(said.contains("--duration"), is_timed, "{said}");
        assert!(!said.contains("--max-memory") && !said.contains("--repeat"), "{said}");
    }
}

#[test]
fn a_run_reads_back_only_the_keys_that_it_has_written() {
    let scratch = Scratch::new();
    let scenario = scratch.write("name: wide\nduration: 1s\nworkload: { keys: 4000000000 }\n");
    limited(&format!("run {scenario} --engine sim --seed 1 --out {}", scratch.out().display()), 0);
    let from = scratch.record().read_timeline().unwrap().unwrap().final_reads_from.unwrap();
    let events = scratch.history();
    let keys = |wanted: &dyn Fn(&Event) -> bool| {
        let of_load = events.iter().filter(|event| event.key.starts_with('k') && wanted(event));
        BTreeSet::from_iter(of_load.map(|event| &event.key))
    };
    let written = keys(&|event| event.f != Function::Read);
    assert!(written.len() > 50, "{written:?}");
    assert_eq!(keys(&|event| event.time >= from), written);
}

/// The estimate for a run, and the peak of its resident memory without the pages of the program, in bytes.
fn estimated_and_measured(line: &str) -> (u64, u64) {
    let validated = chaos(&["validate", "--json"]).args(line.split(' ')).output().unwrap();
    let preview: serde_json::Value = serde_json::from_slice(&validated.stdout).unwrap();
    let scratch = Scratch::new();
    let mut run = chaos(&["run"]);
    run.args(line.split(' ')).arg("--out").arg(scratch.out());
    let mut run = run.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let mut peak = 0;
    while run.try_wait().unwrap().is_none() {
        let status = fs::read_to_string(format!("/proc/{}/status", run.id())).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
        let kibibytes = line.map_or(0, |line| line.trim_end_matches("kB").trim().parse::<u64>().unwrap());
        peak = peak.max(kibibytes << 10);
        std::thread::sleep(Duration::from_millis(10));
    }
    assert!(scratch.out().join("timeline.json").is_file(), "{line}");
    (preview["memory_bytes"].as_u64().unwrap(), peak)
}

#[test]
#[ignore = "needs time"]
fn slow_the_estimate_holds_for_real_runs() {
    let simulated = "random-mix --engine sim --seed 3 --duration";
    let [short, long] = ["1m", "10m"].map(|length| estimated_and_measured(&format!("{simulated} {length}")));
    // A busy machine sends fewer operations, so nothing says how much this one needs at least.
    let on_processes = estimated_and_measured("random-mix --seed 3 --duration 1m --rate 1000");
    println!("estimated and measured: {short:?}, {long:?}, {on_processes:?}");
    for (estimated, measured) in [short, long, on_processes] {
        assert!(measured <= estimated, "{measured} bytes, but the estimate is {estimated}");
    }
    // The estimate is for the seeds whose nodes keep the longest logs.
    let growth = (long.0 - short.0) as f64 / (long.1 - short.1) as f64;
    assert!((1.0..4.0).contains(&growth), "the estimate grows {growth} times as fast as the memory");
}
