//! The manifest of a chaos run.

use std::path::Path;

use record::{
    Machine, Manifest, RunFolder, RunKind, SCHEMA_VERSION, git_commit, own_sha256, rfc3339, unix_time_ms,
};
use scenario::Scenario;

use super::RunOptions;

/// The manifest at the start of a run.
pub(super) fn begin(scenario: &Scenario, options: &RunOptions, folder: &RunFolder) -> Manifest {
    let mut configuration =
        serde_json::to_value(scenario.without_secrets().without_arguments()).unwrap_or_default();
    if let Some(version) = scenario.generator_version() {
        configuration["generator"] = version.into();
    }
    Manifest {
        schema: SCHEMA_VERSION,
        kind: RunKind::Chaos,
        name: scenario.name.value.clone(),
        about: scenario.about.clone(),
        started_at: rfc3339(unix_time_ms()),
        // Unknown until the load has ended, which a run that is killed never records.
        duration: 0,
        seed: options.seed,
        command: options.command.clone(),
        tool_version: env!("CARGO_PKG_VERSION").to_owned(),
        commit: git_commit(Path::new(".")),
        binary_sha256: own_sha256(),
        machine: Machine::probe(folder.path()),
        nodes: Vec::new(),
        configuration,
        partial: true,
        ending: None,
    }
}
