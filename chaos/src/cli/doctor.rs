//! `chaos doctor`.

use std::error::Error;
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};

use clap::Args;
use hunt::directory::new_folder_error;
use hunt::scheduler::Interruptible;
use nodes::cluster::{self, ClusterConfig};
use record::format::{count, printable};
use record::{Outcome, default_run_path, unix_time_ms};
use runner::doctor::{Event, Finding, Halt, ProgressSink, Step, examine};
use scenario::store::{Settings, Store};

use super::store_args::parse_setting;
use super::{print_stdout, usage_error};

/// The default directory for logs. It is outside `target/runs`, since it holds no run folders.
const DEFAULT_ROOT: &str = "target/doctor";
/// In the directory of an examination: all that `--verbose` prints.
const LOG_FILE: &str = "doctor.log";

#[derive(Debug, Args)]
pub(super) struct DoctorArgs {
    /// Store file; `chaos new --store NAME` writes one to begin with.
    #[arg(required_unless_present = "target")]
    file: Option<PathBuf>,

    /// The same as FILE, as the other commands name it.
    #[arg(long, value_name = "FILE", conflicts_with = "file")]
    target: Option<PathBuf>,

    /// Setting of the store file; may be repeated.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting)]
    with: Vec<(String, String)>,

    /// Number of nodes [default: 3, or the nearest that `nodes` in the file allows].
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=9))]
    nodes: Option<u8>,

    /// New directory for the logs [default: target/doctor/NAME-TIME].
    #[arg(short, long, alias = "output", value_name = "DIR")]
    out: Option<PathBuf>,

    /// Print every command, request and response.
    #[arg(short, long)]
    verbose: bool,
}

impl DoctorArgs {
    fn file(&self) -> &Path {
        let file = self.file.as_ref().or(self.target.as_ref());
        file.expect("clap requires one of them")
    }

    fn size(&self, store: &Store) -> u32 {
        self.nodes.map_or_else(|| store.nearest_size(3), u32::from)
    }
}

pub(super) fn main(arguments: &DoctorArgs) -> ExitCode {
    super::start_logging();
    let store = match Store::read(arguments.file()) {
        Ok(store) => store,
        Err(error) => return usage_error(format!("error: {error}")),
    };
    let settings: Settings = arguments.with.iter().cloned().collect();
    let problem = store.settings_error(&settings);
    if let Some(problem) = problem.or_else(|| store.size_error(&settings, arguments.size(&store))) {
        return usage_error(format!("error: {problem}"));
    }
    if let Some(error) = arguments.out.as_deref().and_then(new_folder_error) {
        return usage_error(error);
    }
    super::exit_code(doctor(arguments, store, settings))
}

fn doctor(arguments: &DoctorArgs, store: Store, settings: Settings) -> Result<Outcome, Box<dyn Error>> {
    let Interruptible { runtime, interrupt } = super::interruptible("stopping the nodes")?;
    let folder = match &arguments.out {
        Some(out) => out.clone(),
        None => default_run_path(Path::new(DEFAULT_ROOT), &store.to_string(), unix_time_ms())?,
    };
    let log = fs::create_dir_all(&folder).and_then(|()| File::create(folder.join(LOG_FILE)));
    let log = log.map_err(|error| format!("cannot write to {}: {error}", folder.display()))?;
    let spec = ClusterConfig {
        nodes: arguments.size(&store) as usize,
        folder: folder.clone(),
        store,
        command: hunt::program::node_command()?,
        node_arguments: Vec::new(),
        obedient: false,
        watch: Default::default(),
        link_prefix: String::new(),
        settings,
        hosts: None,
    };
    let printer =
        Arc::new(Mutex::new(Printer { log, is_verbose: arguments.verbose, step: Step::File, warnings: 0 }));
    let shared = Arc::clone(&printer);
    let tell =
        ProgressSink::new(move |event| shared.lock().unwrap_or_else(PoisonError::into_inner).event(event));
    let ended = runtime.block_on(examine(&spec, interrupt, &tell));
    cluster::mask_files(&folder);
    if ended.is_ok() {
        for node in (0..spec.nodes).map(stores::target::node_name) {
            // The logs stay.
            cluster::remove(&folder.join(node).join("data"))?;
        }
    }
    let mut printer = printer.lock().unwrap_or_else(PoisonError::into_inner);
    Ok(printer.finish(ended, arguments, &folder))
}

/// Prints events, and writes them to the log.
struct Printer {
    log: File,
    is_verbose: bool,
    /// The current step.
    step: Step,
    warnings: usize,
}

impl Printer {
    fn event(&mut self, event: Event) {
        match event {
            Event::Begins(step) => {
                self.step = step;
                self.print(&format!("{}. {}\n", step as u8, step.title()));
            }
            Event::Passed(what) => self.print(&marked("ok", &Finding::new(what))),
            Event::Skipped(what) => self.print(&marked("skipped", &Finding::new(what))),
            Event::Note(note) => self.print(&marked("note", &note)),
            Event::Warning(warning) => {
                self.warnings += 1;
                self.print(&marked("warning", &warning));
            }
            Event::Exchange(exchange) if self.is_verbose => self.print(&marked("", &exchange)),
            Event::Exchange(exchange) => self.write(&marked("", &exchange)),
        }
    }

    fn finish(&mut self, ended: Result<(), Halt>, arguments: &DoctorArgs, folder: &Path) -> Outcome {
        let (step, file) = (self.step as u8, printable(&arguments.file().display().to_string()));
        let (outcome, summary) = match ended {
            Ok(()) => {
                let warnings = match self.warnings {
                    0 => String::new(),
                    number => format!(", with {}", count(number, "warning")),
                };
                (Outcome::Pass, format!("{file} has passed{warnings}\nnext: {}", next_command(arguments)))
            }
            Err(Halt::Failed(findings)) => {
                for (number, finding) in findings.iter().enumerate() {
                    self.print(&marked(if number == 0 { "FAILED" } else { "hint" }, finding));
                }
                (Outcome::Error, format!("{file} has failed at step {step} of 7"))
            }
            Err(Halt::Undecided(finding)) => {
                self.print(&marked("UNCLEAR", &finding));
                (Outcome::Inconclusive, format!("either {file} or the store is wrong: see step {step}"))
            }
            Err(Halt::OfStore(finding)) => {
                self.print(&marked("FINDING", &finding));
                let summary = format!(
                    "{file} worked until the store did not recover from a fault: see step {step}\nnext: {}",
                    next_command(arguments)
                );
                (Outcome::Inconclusive, summary)
            }
            Err(Halt::Interrupted) => (Outcome::Interrupted, format!("interrupted at step {step} of 7")),
        };
        let folder = folder.display();
        self.print(&format!("\n{summary}\nlogs: {folder} ({LOG_FILE} has every request and response)\n"));
        outcome
    }

    /// Neither a closed terminal nor a full disk ends an examination.
    fn print(&mut self, text: &str) {
        self.write(text);
        print_stdout(text);
    }

    fn write(&mut self, text: &str) {
        let _ = self.log.write_all(text.as_bytes());
    }
}

/// A finding below its step, with a mark before its first line.
fn marked(mut mark: &str, finding: &Finding) -> String {
    let text = finding.to_string();
    let lines = text.lines().map(|line| {
        let line = format!("   {:7}  {line}", std::mem::take(&mut mark));
        format!("{}\n", line.trim_end())
    });
    lines.collect()
}

/// A first run with the same file and settings.
fn next_command(arguments: &DoctorArgs) -> String {
    let mut words = vec![hunt::program::name()];
    words.extend(["run", "leader-isolated", "--target"].map(str::to_owned));
    words.push(arguments.file().display().to_string());
    for (name, value) in &arguments.with {
        words.extend(["--with".to_owned(), edges::secrets::mask_option(&format!("{name}={value}"))]);
    }
    record::format::command(&words)
}
