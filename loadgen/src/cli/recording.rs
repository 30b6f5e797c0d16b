//! Writes the record of a run to its directory.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, Sender, channel};

use engine::client::{Client, Reads};
use engine::run::LoadConfig;
use engine::run_data::RunData;
use engine::writer::{HistoryTarget, IntervalSink, Outputs};
use hosts::security::client::Sources;
use record::format::command_line;
use record::{
    DEFAULT_RUNS_ROOT, Event, HISTORY_FILE, HistoryWriter, LATENCY_FILE, Machine, Manifest, NodeInfo,
    RecordError, RunFolder, RunKind, SCHEMA_VERSION, binary_sha256, default_run_path, git_commit, rfc3339,
    with_causes,
};
use reports::detail::{OperationCollector, Operations};
use serde_json::{Value, json};

use super::CommandError;
use super::args::{OutputArgs, TargetArgs};
use super::write_errors::{BestEffortFile, WriteErrors, free_disk_space};

pub(super) fn create_folder(args: &OutputArgs, now_ms: u64) -> Result<RunFolder, CommandError> {
    let path = match &args.out {
        Some(path) => path.clone(),
        None => default_run_path(Path::new(DEFAULT_RUNS_ROOT), &args.name, now_ms)?,
    };
    Ok(RunFolder::create(path)?)
}

/// The manifest before the run. It is partial until the end of the run is written. `data` is a directory on the disk to describe: the
/// nodes' data directory if this process has started them.
pub(super) fn manifest(
    name: &str,
    config: &LoadConfig,
    configuration: Value,
    nodes: Vec<NodeInfo>,
    data: &Path,
    now_ms: u64,
) -> Manifest {
    let executable = std::env::current_exe();
    Manifest {
        schema: SCHEMA_VERSION,
        kind: RunKind::Load,
        name: name.to_owned(),
        about: String::new(),
        started_at: rfc3339(now_ms),
        duration: 0,
        seed: config.seed,
        command: command_to_repeat(command_line().into_iter().skip(1), config.seed),
        tool_version: env!("CARGO_PKG_VERSION").into(),
        commit: git_commit(Path::new(".")),
        binary_sha256: executable.and_then(|path| binary_sha256(&path)).ok(),
        machine: machine(data),
        nodes,
        configuration,
        partial: true,
        ending: None,
    }
}

/// The configuration as recorded in the manifest. `target` describes the store. `unreachable` is the number of nodes that
/// did not answer before the start, if known.
pub(super) fn configuration(
    args: &TargetArgs,
    target: &str,
    config: &LoadConfig,
    history: bool,
    unreachable: Option<usize>,
) -> Value {
    let mut document = json!({
        "load": config,
        "target": target,
        // The default of gRPC, so that runs stay comparable with those of earlier releases.
        "connections": args.connections.unwrap_or(2),
        "route": args.route.to_string(),
        "retries": args.retries,
        "redirects": !args.no_redirects,
        "dial_hints": args.dial_hints,
        "allow_unreachable": args.allow_unreachable,
        "history": history,
    });
    // With unusable certificates or tokens, the run ends before it measures anything.
    let client = args.endpoints().ok();
    let client = client.and_then(|endpoints| args.client_options(&endpoints, config.timeout).ok());
    if let Some(client) = client {
        let delays = [client.pause_first, client.pause_max];
        let delays = delays.map(|delay| humantime::format_duration(delay).to_string());
        let security = Sources::from(client.security);
        document["retry_delay"] = delays.join(",").into();
        document["tls"] = security.files.ca.is_some().into();
        document["token"] = (security.files.token.is_some() || security.password.is_some()).into();
    }
    // Tells whether `allow_unreachable` made a difference.
    if let Some(unreachable) = unreachable {
        document["unreachable_nodes"] = unreachable.into();
    }
    // Left out by default, so that runs stay comparable with those recorded before the flag existed.
    if args.reads == Reads::Serializable {
        document["reads"] = "serializable".into();
    }
    if args.dedicated_cores {
        document["dedicated_cores"] = true.into();
    }
    if let Some(nodes) = args.nodes {
        document["nodes"] = nodes.into();
    }
    if !args.node_arguments.is_empty() {
        document["node_arguments"] = edges::secrets::mask_options(&args.node_arguments).join(" ").into();
    }
    document
}

pub(super) fn nodes(client: &Client) -> Vec<NodeInfo> {
    let endpoints = client.endpoints().into_iter();
    endpoints
        .map(|(endpoint, id)| NodeInfo {
            id: id.map_or_else(|| endpoint.clone(), |id| id.to_string()),
            endpoint,
        })
        .collect()
}

/// The given arguments with the drawn seed, and without the output directory, which now exists.
fn command_to_repeat(arguments: impl Iterator<Item = String>, seed: u64) -> Vec<String> {
    let mut command = vec!["loadgen".to_owned()];
    let mut skip_value = false;
    let mut seeded = false;
    for argument in arguments {
        if std::mem::take(&mut skip_value) {
            continue;
        }
        let short = argument.starts_with("-o") && !argument.starts_with("--");
        if argument == "--out" || argument == "-o" {
            skip_value = true;
        } else if !argument.starts_with("--out=") && !short {
            seeded |= argument == "--seed" || argument.starts_with("--seed=");
            command.push(argument);
        }
    }
    if !seeded {
        command.extend(["--seed".to_owned(), seed.to_string()]);
    }
    command
}

/// Writes the history to disk and collects the operations for the report. A write error ends the file early.
struct HistoryFile {
    writer: Option<HistoryWriter>,
    path: PathBuf,
    write_errors: WriteErrors,
    page: Option<PageOperations>,
}

/// Collects operations for the report and sends them when the run has ended.
struct PageOperations {
    collector: OperationCollector,
    finished: Sender<Operations>,
}

impl HistoryFile {
    fn append(&mut self, event: &Event) {
        let failed = self.writer.as_mut().and_then(|writer| writer.append(event).err());
        if let Some(error) = failed {
            self.writer = None;
            self.note_error(&error);
        }
        if let Some(page) = &mut self.page {
            page.collector.event(event);
        }
    }

    fn note_error(&self, error: &RecordError) {
        self.write_errors.note(with_causes(error));
        // This fails if the file has nothing to truncate, and then it frees nothing.
        let _ = free_disk_space(&self.path);
    }
}

/// The writer thread drops this after the last event, before the run ends for the other threads.
impl Drop for HistoryFile {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.writer.take().map(HistoryWriter::finish) {
            self.note_error(&error);
        }
        if let Some(PageOperations { collector, finished }) = self.page.take() {
            // The receiver is gone if the run was dropped.
            let _ = collector.finish().map(|operations| finished.send(operations));
        }
    }
}

/// The outputs of a run: files in its directory, and `intervals`. The receiver gets the operations for the report after
/// the run, if history and report are on.
pub(super) fn outputs(
    folder: &RunFolder,
    args: &OutputArgs,
    intervals: Option<IntervalSink>,
    write_errors: &WriteErrors,
) -> Result<(Outputs, Receiver<Operations>), CommandError> {
    let path = folder.file(LATENCY_FILE);
    let log = File::create_new(&path)
        .map_err(|error| CommandError::environment(format!("cannot create {}: {error}", path.display())))?;
    let (finished, operations) = channel();
    let history = if args.no_history {
        HistoryTarget::Discard
    } else {
        let mut file = HistoryFile {
            writer: Some(folder.history_writer()?),
            path: folder.file(HISTORY_FILE),
            write_errors: write_errors.clone(),
            page: (!args.no_report)
                .then(|| PageOperations { collector: OperationCollector::default(), finished }),
        };
        HistoryTarget::Stream(Box::new(move |event| {
            file.append(event);
            Ok(())
        }))
    };
    let outputs = Outputs {
        history,
        latency_log: Some(Box::new(BestEffortFile::new(log, LATENCY_FILE, write_errors.clone()))),
        intervals,
        watch: None,
    };
    Ok((outputs, operations))
}

/// Writes the final documents of a run. Errors are added to `write_errors`.
pub(super) fn write_documents(folder: &RunFolder, data: &RunData, write_errors: &WriteErrors) {
    if let Some(manifest) = &data.manifest {
        write_errors.ok_or_note(folder.write_manifest(manifest));
    }
    write_errors.ok_or_note(folder.write_load(&data.load));
    if let Some(resources) = &data.resources {
        write_errors.ok_or_note(folder.write_resources(resources));
    }
}

/// Writes the files that a local run streams, for a run whose data arrived at once.
pub(super) fn write_streams(
    folder: &RunFolder,
    data: &RunData,
    with_history: bool,
    write_errors: &WriteErrors,
) {
    let mut log = Vec::new();
    write_errors.ok_or_note(data.latencies.write(&mut log));
    write_errors.ok_or_note(folder.write_file(LATENCY_FILE, &log));
    if with_history {
        write_errors.ok_or_note(write_history(folder, &data.history));
    }
}

fn write_history(folder: &RunFolder, events: &[Event]) -> Result<(), RecordError> {
    let mut writer = folder.history_writer()?;
    events.iter().try_for_each(|event| writer.append(event))?;
    writer.finish()
}

fn machine(data: &Path) -> Machine {
    let machine = Machine::probe(data);
    let cores = crate::affinity::cores_at_first().and_then(|cores| cores.try_into().ok());
    Machine { cores: cores.or(machine.cores), ..machine }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Arguments {
        #[command(flatten)]
        target: TargetArgs,
    }

    #[test]
    fn the_configuration_says_whether_tls_and_a_token_are_in_use_but_not_which() {
        let folder = tempfile::tempdir().unwrap();
        let save = |name: &str, text: &str| {
            let path = folder.path().join(name);
            std::fs::write(&path, text).unwrap();
            path.display().to_string()
        };
        let issued = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let (ca, token) = (save("ca.pem", &issued.cert.pem()), save("token", "secret"));
        let of = |more: &[&str]| {
            let arguments = [&["loadgen", "--endpoints", "127.0.0.1:1"][..], more].concat();
            let target = Arguments::try_parse_from(arguments).unwrap().target;
            configuration(&target, "raft://127.0.0.1:1", &LoadConfig::default(), false, None)
        };
        let usual = of(&[]);
        let other =
            of(&["--tls-ca", &ca, "--token-file", &token, "--retry-delay", "50ms", "--allow-unreachable"]);
        for (setting, before, after) in [
            ("tls", json!(false), json!(true)),
            ("token", json!(false), json!(true)),
            ("retry_delay", json!("10ms,200ms"), json!("50ms,50ms")),
            ("allow_unreachable", json!(false), json!(true)),
        ] {
            assert_eq!((&usual[setting], &other[setting]), (&before, &after), "{setting}");
        }
        assert!(!other.to_string().contains("secret"));
    }

    #[test]
    fn the_command_to_repeat_has_a_seed_and_no_output_directory() {
        let repeat =
            |arguments: &[&str]| command_to_repeat(arguments.iter().map(|a| (*a).to_owned()), 7).join(" ");
        assert_eq!(repeat(&["run", "--out", "x", "--rate", "5"]), "loadgen run --rate 5 --seed 7");
        assert_eq!(repeat(&["run", "-ox", "--out=y", "--seed", "3"]), "loadgen run --seed 3");
        assert_eq!(repeat(&["run", "-o", "x", "--seed=3"]), "loadgen run --seed=3");
    }
}
