//! A panic of the suite itself, which `WHITEWATER_PANIC` plants, is an error of the tool.

use std::fs;

use record::Outcome;

use crate::runs::{Scratch, assert_judged_alike, chaos, printed};

#[track_caller]
fn fails(scratch: &Scratch, place: &str, arguments: &[&str]) {
    let mut command = chaos(arguments);
    command.arg("--out").arg(scratch.out()).env("WHITEWATER_PANIC", place);
    let said = printed(&command.output().unwrap(), 5);
    assert!(said.contains("`chaos` panicked: a planted panic") && !said.contains("PASS"), "{said}");
}

#[test]
fn a_panic_ends_a_run_and_stays_in_its_record() {
    for (engine, place) in [("process", "task"), ("process", "caller"), ("sim", "thread"), ("sim", "caller")]
    {
        let scratch = Scratch::new();
        let file = scratch.write("name: a\nduration: 10m\nworkload: { rate: 20/s }\nfaults: [pause: { target: n1, at: 500ms, for: 5m }]\n");
        fails(&scratch, place, &["run", &file, "--engine", engine]);
        let verdict = scratch.verdict();
        assert!(
            verdict.outcome == Outcome::Error && verdict.reason.contains("a planted panic"),
            "{verdict:?}"
        );
        assert_judged_alike(&scratch.out());
        for process in fs::read_dir("/proc").unwrap().flatten() {
            let command = fs::read_to_string(process.path().join("cmdline")).unwrap_or_default();
            assert!(!command.contains(scratch.out().to_str().unwrap()), "{command}");
        }
    }
}

#[test]
fn a_panic_ends_a_series_of_runs() {
    for (place, line) in [
        ("thread", "run alone --engine sim --repeat 3"),
        ("caller", "run alone --engine sim --seeds 3"),
        ("caller", "hunt --engine sim"),
    ] {
        fails(&Scratch::new(), place, &Vec::from_iter(line.split(' ')));
    }
}
