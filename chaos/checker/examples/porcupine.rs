//! Compares the checker with [porcupine](https://github.com/anishathalye/porcupine), a checker in Go: prints a table of the verdicts and
//! times of both on the same histories.
//!
//! ```sh
//! taskset --cpu-list 0 cargo run --release -p checker --example porcupine
//! ```
//!
//! Both checkers use all processors that they may; `taskset` leaves them one. A time is the median of five checks, and starts with the
//! events in memory. Porcupine gives up after ten seconds.

#[allow(dead_code, clippy::unwrap_used, reason = "written for tests, which use all of it")]
#[path = "../tests/support/mod.rs"]
mod support;

use std::error::Error;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{env, thread};

use checker::history::History;
use checker::history::write::{Format, WriteError, Writer};
use checker::{CheckStatus, check_linearizable};
use record::{Event, EventKind, Function, Value};
use support::{Simulation, simulate};

const SEED: u64 = 1;

const RUNS: usize = 5;

fn main() -> Result<(), Box<dyn Error>> {
    if cfg!(debug_assertions) {
        return Err("a debug build is too slow for a comparison; add --release".into());
    }
    let folder = env::current_exe()?.with_extension("files");
    fs::create_dir_all(&folder)?;
    let porcupine = build_porcupine(&folder)?;

    println!("Processors: {}\n", thread::available_parallelism()?);
    println!("| history | operations | checker | porcupine |\n|---|---|---|---|");
    for (number, (name, events)) in (1..).zip(histories()) {
        let file = folder.join(format!("{number}.jsonl"));
        write(&events, &file)?;
        let invocations = events.iter().filter(|event| event.kind == EventKind::Invoke);
        let (our_time, ours) = check(&events);
        let (their_time, theirs) = check_with_porcupine(&porcupine, &file)?;
        let operations = invocations.count();
        println!("| {name} | {operations} | {ours:?}, {our_time:.1?} | {theirs:?}, {their_time:.1?} |");
        if ours != theirs && ![ours, theirs].contains(&CheckStatus::Inconclusive) {
            return Err(format!("the checkers disagree on {}", file.display()).into());
        }
    }
    Ok(())
}

fn build_porcupine(folder: &Path) -> Result<PathBuf, Box<dyn Error>> {
    let program = folder.join("porcupine");
    let status = Command::new("go")
        .args(["build", "-buildvcs=false", "-o"])
        .arg(&program)
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/benches/porcupine"))
        .status()
        .map_err(|error| {
            format!(
                "cannot run `go`, which builds porcupine; is Go installed? See https://go.dev/dl ({error})"
            )
        })?;
    if status.success() { Ok(program) } else { Err("`go build` failed".into()) }
}

/// The histories, and what is special about them. Those that may take porcupine exponential time are short, because its memory grows with
/// both the time and the length.
fn histories() -> [(&'static str, Vec<Event>); 11] {
    let register = |operations, clients| Simulation {
        operations,
        clients,
        keys: 1,
        unknown: 0.0,
        failed: 0.0,
        deletes: false,
        swaps: false,
    };
    let (few, many) = (register(5_000, 5), register(1_000, 50));
    let swaps = Simulation { swaps: true, ..few };
    let keys = Simulation { keys: 100, ..register(100_000, 50) };
    let unknown = |unknown| Simulation { unknown, ..register(1_000, 5) };
    let events = |simulation| simulate(simulation, SEED).events;
    [
        ("5 clients", events(few)),
        ("5 clients, long", events(register(50_000, 5))),
        ("5 clients, compare-and-swaps", events(swaps)),
        ("5 clients, repeated values", with_repeated_values(events(few))),
        ("5 clients, a stale read", with_stale_read(events(few))),
        ("5 clients, 1% unknown outcomes", events(unknown(0.01))),
        ("5 clients, 10% unknown outcomes", events(unknown(0.1))),
        ("5 clients, 10% unknown outcomes, a stale read", with_stale_read(events(unknown(0.1)))),
        ("50 clients", events(many)),
        ("50 clients, a stale read", with_stale_read(events(many))),
        ("50 clients, 100 keys", events(keys)),
    ]
}

/// Leaves ten different values, so that reads do not show which write they observed.
fn with_repeated_values(mut events: Vec<Event>) -> Vec<Event> {
    for event in &mut events {
        if let Value::One(value) = &mut event.value {
            // The last digit.
            *value = value.split_off(value.len() - 1);
        }
    }
    events
}

/// Lets a read in the middle return the first value, which was overwritten long before.
fn with_stale_read(mut events: Vec<Event>) -> Vec<Event> {
    let succeeded = |event: &Event, f| event.kind == EventKind::Ok && event.f == f;
    let middle = events.len() / 2;
    let first = events.iter().position(|event| succeeded(event, Function::Write));
    let read = events[middle..].iter().position(|event| succeeded(event, Function::Read));
    let (first, read) = first.zip(read).expect("half of the operations are reads");
    events[middle + read].value = events[first].value.clone();
    events
}

fn write(events: &[Event], file: &Path) -> Result<(), WriteError> {
    let mut writer = Writer::new(File::create(file)?, Format::Jsonl);
    for event in events {
        writer.append(&event.into())?;
    }
    writer.finish()?;
    Ok(())
}

fn check(events: &[Event]) -> (Duration, CheckStatus) {
    let mut runs = [(); RUNS].map(|()| {
        let start = Instant::now();
        let history = History::new(events).expect("the simulated clients record valid histories");
        let status = check_linearizable(&history).status;
        (start.elapsed(), status)
    });
    runs.sort_by_key(|(time, _)| *time);
    runs[RUNS / 2]
}

fn check_with_porcupine(program: &Path, file: &Path) -> Result<(Duration, CheckStatus), Box<dyn Error>> {
    let output = Command::new(program).arg(file).stderr(Stdio::inherit()).output()?;
    let line = String::from_utf8(output.stdout)?;
    let verdict = line.trim_end().split_once(' ');
    let (verdict, nanoseconds) = verdict.ok_or_else(|| format!("porcupine failed: {}", output.status))?;
    let status = match verdict {
        "Ok" => CheckStatus::Pass,
        "Illegal" => CheckStatus::Violation,
        _ => CheckStatus::Inconclusive,
    };
    Ok((Duration::from_nanos(nanoseconds.parse()?), status))
}
