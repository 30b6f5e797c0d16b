//! Keeps a run from blaming a store for a mistake in its store file.

use engine::workload::Workload;
use nodes::processes::Processes;
use scenario::store::Assumption;

use super::Run;
use super::failure::Failure;
use crate::doctor::{self, PortWatch};

/// Checks the answers of the client before the load, unless its store file assumes `correct-adapter`.
pub(super) async fn guard(run: &Run<'_>, testbed: &Processes) -> Result<(), Failure> {
    let (scenario, options) = (run.scenario, run.options);
    let Some(file) = scenario.cluster.target.file().filter(|file| !file.assumes(Assumption::CorrectAdapter))
    else {
        return Ok(());
    };
    // The load reports a workload that is invalid.
    let Ok(load) = Workload::new(scenario.load_config(options.seed).workload, options.seed) else {
        return Ok(());
    };
    let launcher = doctor::launcher(file, &scenario.cluster.settings(), &options.node_command);
    let (cluster, timeout) = (testbed.cluster(), scenario.workload.timeout.0);
    let mut checked = doctor::guard(&launcher, cluster, load, timeout).await;
    for kind in Vec::from_iter(scenario.workload.beside().kinds()) {
        // The trial of a workload leaves its keys behind.
        if checked.is_ok() && !cluster.is_external() {
            checked = doctor::check_workload(kind, file, cluster, timeout, false).await.map(drop);
        }
    }
    checked.map_err(|finding| Failure::Adapter { file: file.cite(None), finding: Box::new(finding) })
}

/// Adds hints to a failure before the load, if the store comes from a user's store file.
pub(super) fn explain(run: &Run<'_>, failure: Failure, ports: &PortWatch) -> Failure {
    let cluster = &run.scenario.cluster;
    let Some(file) = cluster.target.user_file().filter(|_| !failure.is_interrupt()) else {
        return failure;
    };
    let hints = match failure {
        // The cluster has formed.
        Failure::Adapter { .. } | Failure::ClientProgram(_) => Vec::new(),
        _ => ports.hints(),
    };
    let mut command = vec!["chaos".to_owned(), "doctor".to_owned(), file.path.display().to_string()];
    for (name, value) in cluster.shown_settings() {
        command.extend(["--with".to_owned(), format!("{name}={value}")]);
    }
    let advice = format!("`{}` tries the file step by step", record::format::command(&command));
    failure.with_others(hints.iter().map(ToString::to_string).chain([advice]).collect())
}
