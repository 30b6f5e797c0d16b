//! `loadgen cleanup` and `loadgen run --cleanup`: delete what a load has written.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use engine::cleanup::{Cleaned, Extent, Written, clean_up};
use engine::run::LoadConfig;
use engine::run_data::RunData;
use engine::workload::{Workload, WorkloadConfig};
use record::format::{count, grouped};
use record::{Load, Operation, RunFolder, RunKind};
use serde::Deserialize;
use serde_json::json;

use super::args::{LOADED_PREFIX, RunArgs, TargetArgs};
use super::interrupt::until_interrupted;
use super::probing::block_on;
use super::{CommandError, session, units};
use crate::session::Session;

const AFTER_HELP: &str = "\
Examples:
  # what the last run has written
  loadgen cleanup latest --target etcd://a:2379
  # the records of `loadgen load`
  loadgen cleanup --target etcd://a:2379 --key-space 1m

Each key is read first, and deleted only if its value is from a load: such a value names its key, and has a checksum.

Exit codes:
  0    no such key is left
  2    wrong usage
  5    a key could not be read or deleted
  130  interrupted";

#[derive(Debug, Args)]
#[command(override_usage = "loadgen cleanup [OPTIONS] --target <URL> [RUN]...")]
#[command(after_help = AFTER_HELP)]
pub(super) struct CleanupArgs {
    /// Runs whose keys are deleted: their directories, their names, or `latest` [default: the records of `loadgen load`]
    #[arg(value_name = "RUN", conflicts_with_all = ["key_prefix", "key_space", "key_size"])]
    runs: Vec<PathBuf>,
    /// Without a run: the key prefix.
    #[arg(long, value_name = "TEXT", default_value = LOADED_PREFIX)]
    key_prefix: String,
    /// Without a run: the number of keys. Keys with higher numbers are deleted too, up to a long gap.
    #[arg(long, value_parser = units::count, default_value = "1000", value_name = "N")]
    key_space: u64,
    /// Without a run: the length of the keys in bytes, if their numbers are padded.
    #[arg(long, value_parser = units::bytes, value_name = "BYTES")]
    key_size: Option<usize>,
    /// Time limit of each read and each delete.
    #[arg(long, value_parser = units::duration, default_value = "2s", value_name = "DURATION")]
    timeout: Duration,
    /// Print the result as one JSON document.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    target: TargetArgs,
}

pub(super) fn run(args: &CleanupArgs) -> Result<u8, CommandError> {
    let endpoints = args.target.endpoints().map_err(CommandError::usage)?;
    if endpoints.wants_local_cluster() {
        return Err(CommandError::usage(format!(
            "{endpoints} would start a new cluster, which has no keys: name the nodes of the one that was loaded"
        )));
    }
    if args.timeout.is_zero() {
        return Err(CommandError::usage("--timeout must be above zero"));
    }
    check_target(&args.target)?;
    let loads = if args.runs.is_empty() {
        vec![named_keys(args)?]
    } else {
        args.runs.iter().map(|run| recorded_keys(run)).collect::<Result<_, _>>()?
    };
    let cleaned = async {
        delete(session::open_for_cleanup(&args.target, args.timeout).await?, loads, args.timeout).await
    };
    let results = block_on(async { until_interrupted(cleaned).await? })?;
    edges::streams::print_wrapped(if args.json {
        let each = results.iter().map(|(prefix, cleaned)| {
            json!({ "key_prefix": prefix, "deleted": cleaned.deleted, "kept": cleaned.kept, "failed": cleaned.failed })
        });
        format!("{:#}\n", json!({ "loads": each.collect::<Vec<_>>() }))
    } else {
        results.iter().map(|(prefix, cleaned)| describe(prefix, cleaned) + "\n").collect()
    });
    match results.iter().find_map(|(_, cleaned)| failure(cleaned)) {
        Some(failure) => {
            Err(CommandError::environment(format!("{failure}; repeat this command when the store serves")))
        }
        None => Ok(0),
    }
}

/// Refuses a store whose keys cannot be read and deleted.
pub(super) fn check_target(args: &TargetArgs) -> Result<(), CommandError> {
    let endpoints = args.endpoints().map_err(CommandError::usage)?;
    let mut needed = [Operation::Get, Operation::Delete].into_iter();
    match needed.find(|operation| !endpoints.target().supports(*operation)) {
        Some(operation) if !endpoints.wants_local_cluster() => Err(CommandError::usage(format!(
            "a cleanup needs {operation}, which {endpoints} does not support: delete the keys with the store's own tools"
        ))),
        _ => Ok(()),
    }
}

/// For `--cleanup`: deletes the keys of a run that has just ended, with its result if it has one. Returns what has failed, and what to do.
pub(super) async fn after_run(
    args: &RunArgs,
    config: LoadConfig,
    data: Option<&RunData>,
    folder: &Path,
) -> Option<String> {
    let cleaned = async {
        let workload = Workload::new(config.workload, config.seed).map_err(CommandError::usage)?;
        let warmup = data.map_or(0, |data| data.warmup.total());
        let operations = data.filter(|_| !config.preload).map(|data| data.load.planned + warmup);
        let inserts = data.map_or(0, |data| inserts(&data.load)) + warmup;
        let session = session::open_for_cleanup(&args.target, config.timeout).await?;
        delete(session, vec![own_keys(workload, operations, inserts)], config.timeout).await
    };
    let failure = match cleaned.await {
        Ok(results) => results.iter().find_map(|(prefix, cleaned)| {
            edges::say!("cleanup: {}", describe(prefix, cleaned));
            failure(cleaned)
        })?,
        Err(error) => error.to_string(),
    };
    let command = ["loadgen", "cleanup", &folder.display().to_string()].map(str::to_owned);
    Some(format!(
        "the cleanup has failed: {failure}; finish it with `{}` and the --target of the run",
        record::format::command(&command)
    ))
}

fn own_keys(workload: Workload, operations: Option<u64>, inserts: u64) -> Written {
    Written {
        extent: Extent::of_run(&workload, operations, inserts),
        workload: Arc::new(workload),
        is_own_only: true,
    }
}

fn inserts(load: &Load) -> u64 {
    let inserts = load.operations.get(&Operation::Insert);
    inserts.map_or(0, |inserts| inserts.counts.total())
}

/// The keys that the flags name, whichever load has written them.
fn named_keys(args: &CleanupArgs) -> Result<Written, CommandError> {
    let config = WorkloadConfig {
        key_prefix: args.key_prefix.clone(),
        keys: args.key_space,
        key_size: args.key_size,
        // Nothing is written, but a value has to have room for the longest key.
        value_size: (8 << 10).into(),
        ..WorkloadConfig::default()
    };
    Ok(Written {
        workload: Arc::new(Workload::new(config, 0).map_err(CommandError::usage)?),
        is_own_only: false,
        extent: Extent::Beyond(0),
    })
}

/// The keys of a recorded run, also of one that was killed. The record never chooses the store.
fn recorded_keys(run: &Path) -> Result<Written, CommandError> {
    let folder = RunFolder::open(reports::cli::run_path(run))?;
    let refuse = |why: &str| CommandError::usage(format!("{} {why}", run.display()));
    let manifest = folder.read_manifest()?;
    let manifest = manifest
        .ok_or_else(|| refuse("has no manifest.json, which names its keys; give them with --key-prefix"))?;
    if manifest.kind != RunKind::Load {
        return Err(refuse("is no run of loadgen; chaos deletes its keys by itself"));
    }
    let config = &manifest.configuration["load"];
    let workload = WorkloadConfig::deserialize(&config["workload"]).ok().zip(config["seed"].as_u64());
    let workload = workload.and_then(|(workload, seed)| Workload::new(workload, seed).ok());
    let workload = workload
        .ok_or_else(|| refuse("has no workload in its manifest.json; give its keys with --key-prefix"))?;
    // A damaged file only makes the search longer.
    let load = folder.read_load().ok().flatten();
    // Probes share their keys, agents leave out operations, and warm-up operations are not counted.
    let is_whole = manifest.command.get(1).is_some_and(|command| command == "run")
        && config["preload"] == false
        && config["warmup"] == "0s";
    let operations = load.as_ref().filter(|_| is_whole).map(|load| load.planned);
    Ok(own_keys(workload, operations, load.as_ref().map_or(0, inserts)))
}

/// Returns the key prefix of each load, and the result of its cleanup.
async fn delete(
    session: Session,
    loads: Vec<Written>,
    timeout: Duration,
) -> Result<Vec<(String, Cleaned)>, CommandError> {
    let mut results = Vec::new();
    for written in loads {
        let prefix = written.workload.config().key_prefix.clone();
        results.push((prefix, clean_up(&session.client, written, timeout).await));
    }
    session.close().await?;
    Ok(results)
}

fn describe(prefix: &str, cleaned: &Cleaned) -> String {
    let mut text = format!("deleted {} with the prefix `{prefix}`", count(grouped(cleaned.deleted), "key"));
    if cleaned.kept > 0 {
        text += &format!("; kept {} that this load has not written", grouped(cleaned.kept));
    }
    text
}

fn failure(cleaned: &Cleaned) -> Option<String> {
    let (key, failure) = cleaned.first_failure.as_ref()?;
    let keys = count(grouped(cleaned.failed), "key");
    Some(format!("at least {keys} could not be read or deleted, first `{key}`: {failure}"))
}
