//! `chaos gate`.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use clap::Args;
use hunt::directory::new_folder_error;
use hunt::gate::{Gate, Options, Results};
use hunt::measurement::Target;
use record::OutputFile;
use reports::document::{Depth, Fact, Place};
use reports::{ColorMode, GATE_FILE, RESULTS_PAGE, ResultArgs};

use super::bench::{Targets, length};
use super::{EXIT_FAILED, exit_code, print_stderr, usage_error};

const EXAMPLES: &str = "\
Examples:
  # the programs of a store file, in two directories
  chaos gate base/bin new/bin --target my-store.yaml
  # two settings of one store: --with belongs to the --target before it
  chaos gate --target my-store.yaml --target my-store.yaml --with cache=off

Exit codes: 0 pass, 1 the new build is slower or has a safety violation, 2 usage, 3 liveness violation, 4 undecided, 5 the tool or the \
start of a build failed, 130 interrupted.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(super) struct GateArgs {
    /// The directory with the programs of the base, which comes first in its PATH.
    #[arg(value_name = "BASE", requires = "new")]
    base: Option<PathBuf>,

    /// The directory with the programs of the new build.
    #[arg(value_name = "NEW")]
    new: Option<PathBuf>,

    /// Options of `loadgen run`, instead of the load of each trial: 200 reads and writes a second, for 2 s. It needs a --rate.
    #[arg(last = true, value_name = "LOAD")]
    load: Vec<String>,

    #[command(flatten)]
    targets: Targets,

    /// A scenario that the new build has to pass, or a directory of them; may be repeated [default: a kill and a power loss].
    #[arg(long = "scenario", value_name = "SCENARIO")]
    scenarios: Vec<String>,

    /// An anomaly fails the gate even if the manual of the store allows it.
    #[arg(long)]
    strict: bool,

    /// The longest time for the trials, which follow the scenarios.
    #[arg(long, value_name = "DURATION", default_value = "90s", value_parser = length)]
    budget: Duration,

    /// Number of nodes [default: that of the store, or of the scenario].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=9))]
    nodes: Option<u32>,

    /// Seed of the scenarios and the trials [default: a random one].
    #[arg(long, value_name = "N")]
    seed: Option<u64>,

    /// Directory of the runs and the page [default: target/runs/gate-TIME]
    #[arg(short, long, alias = "output", value_name = "DIR", help_heading = "Output")]
    out: Option<PathBuf>,

    /// Print one JSON document instead of the summary.
    #[arg(long, help_heading = "Output")]
    json: bool,

    #[command(flatten)]
    results: ResultArgs,
}

/// The base and the new build. Returns an error message.
fn builds(targets: &[Target], directories: [Option<PathBuf>; 2]) -> Result<[Target; 2], String> {
    let mut builds = match targets {
        [both] if directories[0].is_some() => [both.clone(), both.clone()],
        [base, new] => [base.clone(), new.clone()],
        _ => {
            return Err("error: name two builds, as in `chaos gate base/bin new/bin --target my-store.yaml`"
                .to_owned());
        }
    };
    for (build, directory) in builds.iter_mut().zip(directories) {
        if directory.is_some() && std::mem::replace(&mut build.programs, directory).is_some() {
            return Err("error: BASE and NEW name the programs already; leave out --programs".to_owned());
        }
    }
    Ok(builds)
}

pub(super) fn main(arguments: GateArgs) -> ExitCode {
    super::start_logging();
    let GateArgs { base, new, load, targets, scenarios, strict, budget, nodes, seed, out, json, mut results } =
        arguments;
    if let Some(error) = out.as_deref().and_then(new_folder_error).or_else(|| results.open().err()) {
        return usage_error(error);
    }
    let options = match builds(&targets.0, [base, new]) {
        Ok(builds) => Options { builds, scenarios, strict, load, budget, nodes, seed, out },
        Err(error) => return usage_error(error),
    };
    let gate = match Gate::new(&options) {
        Ok(gate) => gate,
        Err(error) => return usage_error(error),
    };
    let interruptible = super::interruptible("ending the run, and writing the page");
    match interruptible.and_then(|interruptible| gate.run(&interruptible, &print_stderr)) {
        Ok(Ok(found)) => report(&found, &results, json),
        Ok(Err(error)) => usage_error(error),
        Err(error) => exit_code(Err(error)),
    }
}

/// A file that cannot be written fails the command, but does not hide the exit code of a finding.
fn report(found: &Results, files: &ResultArgs, is_json: bool) -> ExitCode {
    let (ending, page) = (found.ending(), found.directory.join(RESULTS_PAGE));
    let html = found.document(Place::File(&page)).page_at(&page);
    let json = format!("{}\n", serde_json::json!({ "ending": ending, "gate": found }));
    let write = |path: &Path, text: &str| -> Result<(), Box<dyn Error>> {
        Ok(OutputFile::write(path, text.as_bytes())
            .map_err(|error| format!("cannot write {}: {error}", path.display()))?)
    };
    let written = write(&page, &html).and(write(&found.directory.join(GATE_FILE), &json));
    let mut document = found.document(Place::Nowhere);
    let finished = files.finish(&document);
    document.next.extend(written.is_ok().then(|| Fact::code("page", page.display())));
    if is_json {
        edges::streams::print(json);
    } else {
        edges::streams::print_coloured(document.text(Depth::Brief, ColorMode::Auto));
    }
    let mut code = ending.exit_code.unwrap_or(EXIT_FAILED);
    for error in finished.into_iter().chain([written]).filter_map(Result::err) {
        print_stderr(&format!("error: {error}"));
        code = if code == 0 { EXIT_FAILED } else { code };
    }
    ExitCode::from(code)
}
