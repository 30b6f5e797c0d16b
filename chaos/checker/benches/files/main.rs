//! Measures `chaos check` from the file to the verdict: wall time, processor time and peak memory, as GNU `time` reports them.
//!
//! | argument | meaning |
//! |---|---|
//! | `--program PATH` | the absolute path of `chaos`. Several programs take turns |
//! | `--operations N` | the length of each history; ten million by default |
//! | `--rounds N` | how often each program checks each file; three by default. The round with the median wall time is shown |
//! | `--only TEXT` | only the files with this in their name |
//! | `--keep DIRECTORY` | keeps the files there, for a profiler |
//!
//! Without a program, it only tests that short histories of all workloads pass.

mod notation;
mod workload;

use std::error::Error;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::{self, Command};

use checker::{Options, Outcome};
use notation::Notation;
use workload::Workload;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

struct Arguments {
    programs: Vec<PathBuf>,
    operations: u64,
    rounds: usize,
    only: String,
    keep: Option<PathBuf>,
}

impl Arguments {
    fn parse() -> Result<Arguments> {
        let (mut programs, mut operations, mut rounds) = (Vec::new(), None, 3);
        let (mut only, mut keep) = (String::new(), None);
        let mut words = std::env::args().skip(1);
        while let Some(word) = words.next() {
            let mut value = || words.next().ok_or(format!("{word} needs a value"));
            match word.as_str() {
                "--program" => programs.push(value()?.into()),
                "--operations" => operations = Some(value()?.parse()?),
                "--rounds" => rounds = value()?.parse::<std::num::NonZero<usize>>()?.get(),
                "--only" => only = value()?,
                "--keep" => keep = Some(value()?.into()),
                // Cargo passes the arguments of the other benchmarks too.
                _ => {}
            }
        }
        Ok(Arguments {
            operations: operations.unwrap_or(if programs.is_empty() { 3_000 } else { 10_000_000 }),
            programs,
            rounds,
            only,
            keep,
        })
    }
}

fn main() -> Result<()> {
    let arguments = Arguments::parse()?;
    let folder = arguments.keep.clone().unwrap_or_else(std::env::temp_dir);
    for workload in Workload::ALL {
        for notation in Notation::ALL {
            let name = format!("{}.{}", workload.name(), notation.ending());
            if !name.contains(&arguments.only) {
                continue;
            }
            let path = match arguments.keep {
                Some(_) => folder.join(&name),
                None => folder.join(format!("checker-{}-{name}", process::id())),
            };
            let done = write(&path, workload, notation, arguments.operations)
                .and_then(|()| measure(&name, &path, &arguments));
            if arguments.keep.is_none() {
                fs::remove_file(&path)?;
            }
            done?;
        }
    }
    Ok(())
}

fn write(path: &Path, workload: Workload, notation: Notation, operations: u64) -> Result<()> {
    let mut out = BufWriter::with_capacity(1 << 20, File::create(path)?);
    for (number, event) in workload.events(operations).enumerate() {
        notation.write(&mut out, workload, number, &event)?;
    }
    out.flush()?;
    // Otherwise the kernel writes during the measurement.
    Ok(out.get_ref().sync_all()?)
}

fn measure(name: &str, path: &Path, arguments: &Arguments) -> Result<()> {
    if arguments.programs.is_empty() {
        let (history, _) = checker::history::load(path, None, |_, _| {})?;
        let checks = checker::check(&history, &Options::default());
        assert_eq!(checker::outcome(&checks), Outcome::Pass, "{name}: {checks:?}");
        return Ok(());
    }
    let mut usages = vec![Vec::new(); arguments.programs.len()];
    for _ in 0..arguments.rounds {
        for (program, usages) in arguments.programs.iter().zip(&mut usages) {
            usages.push(usage(program, path)?);
        }
    }
    let megabytes = fs::metadata(path)?.len() / 1_000_000;
    for (program, mut usages) in arguments.programs.iter().zip(usages) {
        usages.sort_by(|one, other| one[0].total_cmp(&other[0]));
        let [wall, user, system, kibibytes] = usages[usages.len() / 2];
        println!(
            "{name:16} {megabytes:5} MB  {wall:6.2} s wall  {:6.2} s CPU  {:5.0} MB peak  {}",
            user + system,
            kibibytes * 1024.0 / 1e6,
            program.display()
        );
    }
    Ok(())
}

/// The wall, user and system time in seconds and the peak memory in KiB of a check that passes.
fn usage(program: &Path, history: &Path) -> Result<[f64; 4]> {
    let mut command = Command::new("time");
    command.args(["--format", "%e %U %S %M"]).arg(program);
    let output = command.arg("check").arg(history).output();
    let output = output.map_err(|error| format!("cannot start GNU time: {error}"))?;
    let errors = String::from_utf8_lossy(&output.stderr);
    if !output.status.success() {
        return Err(format!("{}{errors}", String::from_utf8_lossy(&output.stdout)).into());
    }
    let numbers = errors.lines().next_back().unwrap_or_default().split(' ');
    let numbers: Vec<f64> = numbers.filter_map(|number| number.parse().ok()).collect();
    Ok(numbers[..].try_into()?)
}
