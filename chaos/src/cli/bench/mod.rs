//! `chaos bench`.

mod arguments;

use std::error::Error;
use std::process::ExitCode;
use std::time::Duration;

use hunt::bench::{Benchmark, Event, Planned};
use record::format::count;
use record::{Outcome, OutputFile};
use reports::document::{Cell, Depth, Fact, Place};
use reports::{ColorMode, RESULTS_PAGE, SideBySide};

use super::{exit_code, print_stderr, usage_error};

pub(super) use self::arguments::{BenchArgs, Targets, length};

pub(super) fn main(arguments: BenchArgs) -> ExitCode {
    super::start_logging();
    let options = arguments.options();
    let planned = match Planned::new(&options, &print_stderr) {
        Ok(planned) => planned,
        Err(error) => return usage_error(error),
    };
    match planned.lock() {
        Ok(Ok(benchmark)) => exit_code(measure(benchmark, options.targets.len())),
        Ok(Err(root)) => {
            usage_error(format!("error: the benchmark in {} is still running; stop it first", root.display()))
        }
        Err(error) => exit_code(Err(error)),
    }
}

fn measure(mut benchmark: Benchmark<'_>, stores: usize) -> Result<Outcome, Box<dyn Error>> {
    let interruptible = super::interruptible("ending the measurement, and writing the page")?;
    let root = benchmark.root.display().to_string();
    let minutes = |time: Duration| time.as_secs().div_ceil(60);
    benchmark.measure(&interruptible, &|event| {
        print_stderr(&match event {
            Event::Begins { measurements, left } => {
                let (measurements, stores) = (count(measurements, "measurement"), count(stores, "store"));
                format!("{root}: {measurements} on {stores}, in about {} min", minutes(left))
            }
            Event::Measures { number, of, round, step, target, left } => {
                format!("[{number}/{of}] round {round}: {step} on {target}; about {} min left", minutes(left))
            }
            Event::NotMeasured(why) => format!("  not measured: {why}"),
            Event::Note(note) => note.to_owned(),
        });
    })?;
    let is_interrupted = *interruptible.interrupt.borrow();
    report(&benchmark, is_interrupted)
}

/// Writes and prints the results.
fn report(benchmark: &Benchmark<'_>, is_interrupted: bool) -> Result<Outcome, Box<dyn Error>> {
    let results = SideBySide::read(std::slice::from_ref(&benchmark.root))?;
    let page = benchmark.root.join(RESULTS_PAGE);
    let mut document = results.document(Place::Nowhere);
    for (extension, text) in [
        ("html", results.document(Place::File(&page)).page_at(&page)),
        ("md", document.markdown()),
        ("csv", results.csv()),
    ] {
        let path = page.with_extension(extension);
        OutputFile::write(&path, text.as_bytes()).map_err(record::io_error("write", &path))?;
    }
    reports::index::link_back(&benchmark.root);
    let appended = reports::append_markdown(None, &document);
    document
        .next
        .push(Fact::new("page", Cell::code(page.display()).aside("(beside it: results.md and results.csv)")));
    edges::streams::print_coloured(document.text(Depth::Brief, ColorMode::Auto));
    appended?;
    if is_interrupted || benchmark.has_failures() {
        print_stderr(&format!(
            "to measure the rest, repeat the command with --out {}",
            benchmark.root.display()
        ));
    }
    Ok(benchmark.outcome().max(if is_interrupted { Outcome::Interrupted } else { Outcome::Pass }))
}
