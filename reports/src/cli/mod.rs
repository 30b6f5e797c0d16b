//! The command line of `reports`, with the commands that other programs share.
//!
//! Results go to standard output, everything else to standard error. Exit codes: 0 success, 2 invalid arguments or not a
//! run, 5 I/O error. Only `merge` ends with the verdict.

pub(crate) mod compare;
pub(crate) mod compared;
mod error;
mod export;
pub(crate) mod findings;
pub(crate) mod list;
mod merge;
mod recorded;
pub(crate) mod results;
mod several;
mod show;
pub(crate) mod sides;
mod site;

use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{CommandFactory, Parser, Subcommand};
use edges::output::Destination;
use edges::say;
use record::format::printable;
use record::{DEFAULT_RUNS_ROOT, OutputFile, REPORT_FILE, Run, io_error, with_causes};

use crate::detail::Detail;
use crate::document::{Place, way_from};
use crate::formats::{FinishedRun, Selection, named};
use crate::html::index_page;
use crate::index::{INDEX_PAGE, Index, benchmarks, link_back};
use crate::side_by_side::SideBySide;
use crate::{JudgedRun, Manual, write_report};

pub use error::CommandError;
pub use export::ExportArgs;
pub use list::ListArgs;
pub use recorded::{mark_latest, mark_latest_in_default_root, run_path};
use several::Several;
pub use show::ShowArgs;
pub use sides::{ComparisonArgs, RUNS_MAX, RecordedRun, Sides};

const USAGE: u8 = 2;
const FAILURE: u8 = 5;

/// Show, export and compare recorded runs.
#[derive(Debug, Parser)]
#[command(name = "reports", version, about, after_help = AFTER_HELP)]
pub struct Cli {
    #[command(subcommand)]
    command: Command,
}

const AFTER_HELP: &str = "\
Examples:
  reports show latest           the last run of `chaos` or `loadgen`
  reports index                 a page with all runs
  reports index --site public   the same with each report, for any static host
  reports merge shards          one page and one verdict for a hunt's shards

Exit codes: 0 success, 2 invalid arguments or not a run, 5 I/O error. Only those of `merge` depend on a verdict; for that of a run, \
use `chaos` and `loadgen`.";

#[derive(Debug, Subcommand)]
enum Command {
    /// Write the HTML report of a run, hunt, suite, sweep or benchmark: one file that works offline.
    Render {
        /// Run folder, name of a run in target/runs, or `latest`.
        run: PathBuf,
        /// Output file; `-` is standard output [default: report.html, hunt.html or results.html in its folder]
        #[arg(short, long, alias = "output", value_name = "FILE")]
        out: Option<PathBuf>,
    },
    /// Print a summary of a run, hunt, suite, sweep or benchmark.
    Show(ShowArgs),
    /// List recorded runs and hunts, newest first.
    List(ListArgs),
    /// Export a run, hunt, suite, sweep or benchmark in the format of another tool.
    Export(ExportArgs),
    /// Compare runs on an HTML page: verdicts, confidence intervals and latency distributions. The exit code says whether the page was
    /// written. To fail a job if a new build is worse, use `chaos gate`.
    Compare(compare::CompareArgs),
    /// Merge the shards of a hunt into one, with each find once. The exit code is its verdict.
    Merge(merge::MergeArgs),
    /// Write an HTML index of all runs in a folder, with benchmark results.
    Index {
        /// Folder with runs, which may be nested in suites.
        #[arg(default_value = DEFAULT_RUNS_ROOT)]
        runs: PathBuf,
        /// Folder with the results of criterion.
        #[arg(long, value_name = "FOLDER", default_value = "target/criterion")]
        criterion: PathBuf,
        /// Write a site instead, for any static host: the index and the report of every run, in a folder of its own.
        #[arg(long, value_name = "FOLDER")]
        site: Option<PathBuf>,
    },
    /// Write a trace for Perfetto, with faults, roles and every operation.
    Trace {
        /// Run folder, name of a run in target/runs, or `latest`.
        run: PathBuf,
        /// Output file; `-` is standard output [default: trace.json in the run's folder]
        #[arg(short, long, alias = "output", value_name = "FILE")]
        out: Option<PathBuf>,
    },
    #[command(flatten)]
    Manual(Manual),
}

/// Runs the command line and returns its exit code.
pub fn main() -> ExitCode {
    edges::arguments::main(run)
}

fn run(cli: Cli) -> ExitCode {
    let error = match cli.command.run() {
        Ok(code) => return code,
        Err(error) => error,
    };
    say!("error: {}", with_causes(&error));
    ExitCode::from(match &error {
        CommandError::Usage(_) => USAGE,
        CommandError::Record(error) if error.is_not_a_run() => USAGE,
        CommandError::Record(_) | CommandError::Failed(_) => FAILURE,
    })
}

impl Command {
    fn run(self) -> Result<ExitCode, CommandError> {
        let done = match self {
            Command::Merge(arguments) => return Ok(arguments.run()?.exit_code().into()),
            Command::Render { run, out } => render_run(&run, out),
            Command::Show(arguments) => arguments.run(),
            Command::List(arguments) => arguments.run(),
            Command::Export(arguments) => arguments.run(),
            Command::Compare(arguments) => arguments.run(),
            Command::Index { runs, criterion, site } => index(&runs, &criterion, site.as_deref()),
            Command::Trace { run, out } => trace(&run, out),
            Command::Manual(manual) => Ok(manual.write(Cli::command())?),
        };
        done.map(|()| ExitCode::SUCCESS)
    }
}

fn render_run(run: &Path, out: Option<PathBuf>) -> Result<(), CommandError> {
    let path = recorded::run_path(run);
    if let Some(several) = Several::read(&path)? {
        let out = out.unwrap_or_else(|| path.join(several.page_name()));
        several.columns().map(SideBySide::render_runs).transpose()?;
        write_page(&out, &several.document(&path, place_of(&out)).page_at(&out))?;
        link_back(&path);
        return print_path(&out);
    }
    let folder = recorded::open(run)?;
    let run = Run::read(&folder)?;
    let out = out.or_else(|| folder.is_temporary().then(|| folder.output(REPORT_FILE)));
    let path = match out {
        None => write_report(&folder, &run)?,
        Some(path) => {
            let judged = JudgedRun::read(&folder, &run).placed_at(place_of(&path).file(), &folder);
            write_page(&path, &judged.page(&Detail::read(&folder, &run)))?;
            path
        }
    };
    print_path(&path)
}

/// The place from which the links of a page start; none if it goes to standard output.
fn place_of(page: &Path) -> Place<'_> {
    if Destination::of(page).is_ok_and(|written| written.is_stdout()) {
        Place::Nowhere
    } else {
        Place::File(page)
    }
}

fn index(runs: &Path, criterion: &Path, site: Option<&Path>) -> Result<(), CommandError> {
    let benchmarks = benchmarks(criterion);
    // Before the first run, the default folder does not exist. Any other that is missing is a mistake.
    if !benchmarks.is_empty() && runs == Path::new(DEFAULT_RUNS_ROOT) {
        std::fs::create_dir_all(runs).map_err(io_error("create", runs))?;
    }
    let (mut index, hunts) = Index::with_hunts(runs);
    let is_empty = index.runs.is_empty() && hunts.is_empty() && index.mutants.is_none();
    if is_empty && (benchmarks.is_empty() || !runs.is_dir()) {
        let none = format!("{} contains no runs", runs.display());
        return Err(CommandError::Usage(index.notes.into_iter().next().unwrap_or(none)));
    }
    index.benchmarks = benchmarks;
    if let Some(site) = site {
        return print_path(&site::write(site, runs, index, hunts)?);
    }
    // The page links to the runs' pages by relative paths.
    let out = runs.join(INDEX_PAGE);
    index.criterion_report = way_from(&out, &criterion.join("report/index.html"));
    // `.` and `..` are no names.
    let whole = runs.canonicalize().ok().filter(|_| runs.file_name().is_none());
    let name = whole.as_deref().and_then(Path::file_name).map_or(runs, Path::new);
    write_page(&out, &index_page(&index, &hunts, &name.display().to_string()))?;
    link_back(runs);
    print_path(&out)
}

fn trace(run: &Path, out: Option<PathBuf>) -> Result<(), CommandError> {
    let format = named("trace").expect("the format exists");
    let run = FinishedRun::read(recorded::open(run)?, format, &Selection::default())?;
    let path = out.unwrap_or_else(|| run.folder.output("trace.json"));
    let mut file = OutputFile::create(&path).map_err(io_error("write", &path))?;
    // The format flushes the buffer.
    format.write(&run, &mut io::BufWriter::new(&mut file))?;
    file.finish().map_err(io_error("write", &path))?;
    print_path(&path)
}

/// Writes a page atomically.
fn write_page(path: &Path, page: &str) -> Result<(), CommandError> {
    OutputFile::write(path, page.as_bytes()).map_err(|source| io_error("write", path)(source).into())
}

/// Prints where a file was written, unless that was standard output.
fn print_path(path: &Path) -> Result<(), CommandError> {
    if Destination::of(path).is_ok_and(|written| written.is_stdout()) {
        return Ok(());
    }
    Ok(print(format!("{}\n", path.display()))?)
}

/// Writes to standard output. A closed pipe is no error: its reader is done, as in `reports show RUN | head -1`.
pub fn print(text: impl AsRef<[u8]>) -> io::Result<()> {
    edges::streams::write(text.as_ref())
}

fn note(text: &str) {
    say!("note: {}", printable(text));
}
