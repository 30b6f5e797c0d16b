//! The memory of long runs: what `chaos validate` estimates, and what is refused.

use std::fs;
use std::process::{Command, Stdio};
use std::time::Duration;

use crate::runs::{Scratch, chaos, printed};

/// Runs `chaos` with a limit of 1.5 GiB on its address space.
fn limited(line: &str, code: i32) -> String {
    let scratch = Scratch::new();
    let mut command = Command::new("sh");
    command.args([
        "-c",
        r#"ulimit -v 1572864; exec "$@""#,
        "sh",
        env!("CARGO_BIN_EXE_chaos"),
    ]);
    let output = command
        .args(line.split(' '))
        .current_dir(&scratch.folder)
        .output();
    let said = printed(&output.unwrap(), code);
    assert_eq!(fs::read_dir(&scratch.folder).unwrap().count(), 0, "{line}");
    said
}

#[test]
fn a_run_that_would_not_fit_is_refused_before_it_starts() {
    for (line, limit) in [
        (
            "run random-mix --duration 8h",
            "a run of 8h or more gets 1.00 GiB by default",
        ),
        ("validate random-mix --duration 30d --engine sim", "gets 1.00 GiB"),
        (
            "run random-mix --duration 7h --engine sim --seeds 2",
            "`ulimit` allows 1.50 GiB",
        ),
        (
            "run random-mix --duration 1h --max-memory 100MiB",
            "--max-memory allows 100 MiB",
        ),
    ] {
        let said = limited(line, 2);
        let texts = [limit, "of memory", "(--duration ", "chaos hunt", "(--max-memory "];
        assert!(texts.iter().all(|text| said.contains(text)), "{line}: {said}");
    }
}

#[test]
fn the_longest_run_is_validated_with_little_memory() {
    let said = limited(
        "validate random-mix --duration 30d --seed 3 --max-memory 10000GiB",
        0,
    );
    assert!(said.contains("GiB of memory") && said.contains("only the first 20000"));
}

/// The estimate for a run, and the peak of its resident memory without the pages of the program, in bytes.
fn estimated_and_measured(line: &str) -> (u64, u64) {
    let validated = chaos(&["validate", "--json"])
        .args(line.split(' '))
        .output()
        .unwrap();
    let preview: serde_json::Value = serde_json::from_slice(&validated.stdout).unwrap();
    let scratch = Scratch::new();
    let mut run = chaos(&["run"]);
    run.args(line.split(' ')).arg("--out").arg(scratch.out());
    let mut run = run.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    let mut peak = 0;
    while run.try_wait().unwrap().is_none() {
        let status = fs::read_to_string(format!("/proc/{}/status", run.id())).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:"));
        let kibibytes = line.map_or(0, |line| {
            line.trim_end_matches("kB").trim().parse::<u64>().unwrap()
        });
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
        assert!(
            measured <= estimated,
            "{measured} bytes, but the estimate is {estimated}"
        );
    }
    // The estimate is for the seeds whose nodes keep the longest logs.
    let growth = (long.0 - short.0) as f64 / (long.1 - short.1) as f64;
    assert!(
        (1.0..4.0).contains(&growth),
        "the estimate grows {growth} times as fast as the memory"
    );
}
