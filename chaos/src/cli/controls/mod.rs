//! `chaos controls`.

mod rejudge;
mod report;

use std::error::Error;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use clap::{Args, ValueEnum};
use hunt::controls::{self, Cell, Options, Part, Table};
use hunt::directory::folder_error;
use hunt::scheduler::Jobs;
use record::{Outcome, own_sha256};

use self::report::Report;
use super::{print_stderr, usage_error};

const EXAMPLES: &str = "\
Examples:
  # the controls of your own store
  chaos controls --table my-controls.yaml

In a checkout of Whitewater, which has the default table:
  # all controls, with what the table expects
  chaos controls --list
  # as many as start in ten minutes; the same command goes on from there
  chaos controls --target etcd --budget 10m
  # what this build says about the kept records
  chaos controls --rejudge";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct ControlArgs {
    /// The stores, their settings, the cells that are refused, and the known bugs.
    #[arg(long, value_name = "FILE", default_value = "chaos/controls.yaml")]
    table: PathBuf,

    /// Directory of the results. A cell that has one there is compared with the table, and not run.
    #[arg(short, long, alias = "output", value_name = "DIR", default_value = "target/controls")]
    out: PathBuf,

    /// Start no cell after this time; with 0s, only compare the kept results.
    #[arg(long, value_name = "DURATION", value_parser = edges::units::duration)]
    budget: Option<Duration>,

    /// Run these cells although they have a result. Their earlier mismatches stay visible.
    #[arg(long, value_enum, value_name = "CELLS")]
    again: Option<Again>,

    /// Number of cells at a time, or `auto`: as many as processors and memory allow [default: auto, but store files run alone].
    #[arg(long, value_name = "N")]
    jobs: Option<Jobs>,

    /// Print the cells with what the table expects, and run nothing.
    #[arg(long, conflicts_with_all = ["budget", "again"])]
    list: bool,

    /// Judge the kept records with this build, and print each verdict that changes. No store is needed or started.
    #[arg(long, conflicts_with_all = ["budget", "again", "list", "sample", "shard"])]
    rejudge: bool,

    #[command(flatten, next_help_heading = "Parts")]
    part: PartArgs,
}

#[derive(Debug, Args)]
struct PartArgs {
    /// Only these stores of the table, such as raft,etcd.
    #[arg(long = "target", alias = "store", value_name = "NAMES", value_delimiter = ',')]
    stores: Vec<String>,

    /// Only these built-in scenarios.
    #[arg(long = "scenario", value_name = "NAMES", value_delimiter = ',')]
    scenarios: Vec<String>,

    /// Only the I-th of N equal parts, such as 1/4.
    #[arg(long, value_name = "I/N", value_parser = parse_shard)]
    shard: Option<(usize, usize)>,

    /// Only N cells, drawn by --seed among those whose faults are possible on this machine.
    #[arg(long, value_name = "N", requires = "seed", value_parser = clap::value_parser!(u32).range(1..))]
    sample: Option<u32>,

    /// Any text that draws the sample, such as the hash of a commit.
    #[arg(long, value_name = "TEXT", requires = "sample")]
    seed: Option<String>,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Again {
    Mismatches,
    OtherBuilds,
    All,
}

impl From<Again> for controls::Again {
    fn from(again: Again) -> controls::Again {
        match again {
            Again::Mismatches => controls::Again::Mismatches,
            Again::OtherBuilds => controls::Again::OtherBuilds,
            Again::All => controls::Again::All,
        }
    }
}

pub(super) fn main(arguments: &ControlArgs) -> ExitCode {
    super::start_logging();
    if let Some(error) = folder_error(&arguments.out).filter(|_| !arguments.list && !arguments.rejudge) {
        return usage_error(error);
    }
    let table = match Table::read(&arguments.table) {
        Ok(table) => table,
        Err(error) => return usage_error(error),
    };
    let cells_of = if arguments.rejudge { controls::in_table } else { controls::on_this_machine };
    let PartArgs { stores, scenarios, shard, sample, seed } = &arguments.part;
    let part = Part { stores, scenarios, shard: *shard, sample: sample.zip(seed.as_deref()) };
    match part.select(&table, cells_of) {
        Err(error) => usage_error(error),
        Ok(cells) if arguments.rejudge => rejudge::main(cells, &arguments.out),
        Ok(cells) if arguments.list => {
            report::list(&cells);
            ExitCode::SUCCESS
        }
        Ok(cells) => super::exit_code(run(arguments, cells)),
    }
}

fn run(arguments: &ControlArgs, cells: Vec<Cell<'_>>) -> Result<Outcome, Box<dyn Error>> {
    let build = own_sha256().ok_or("cannot read this program, whose checksum is kept with each result")?;
    let ControlArgs { ref out, budget, again, jobs, .. } = *arguments;
    let options = Options { out, budget, again: again.map(Into::into), jobs, build: &build };
    let interruptible = super::interruptible(super::WINDING_UP)?;
    let report = Mutex::new(Report::default());
    let locked = || report.lock().unwrap_or_else(PoisonError::into_inner);
    controls::run(
        options,
        cells,
        &interruptible,
        &|cell, visit| locked().add(cell, visit, options),
        &print_stderr,
    )?;
    let is_interrupted = *interruptible.interrupt.borrow();
    Ok(locked().finish(out, is_interrupted))
}

fn parse_shard(text: &str) -> Result<(usize, usize), String> {
    let numbers =
        text.split_once('/').and_then(|(shard, shards)| shard.parse().ok().zip(shards.parse().ok()));
    numbers
        .filter(|(shard, shards)| (1..=*shards).contains(shard))
        .ok_or_else(|| "expected I/N with I from 1 to N, such as 1/4".to_owned())
}
