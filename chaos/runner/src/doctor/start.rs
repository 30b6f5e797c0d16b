//! Steps 1 and 2: the programs of the file are there, and its nodes start.

use std::time::Duration;

use hosts::proc::ProcessStat;
use nodes::cluster::{Cluster, ClusterConfig};
use notation::yaml::Location;
use record::format::count;
use scenario::store::NodeOptions;
use scenario::testbed::{ClusterError, LateStart};
use stores::declared::{self, Launcher, start_commands};
use stores::target::{Log, Plan};

use super::attempt::name_of;
use super::finding::{Finding, Row};
use super::ports::PortWatch;
use super::{ProgressSink, seconds};

/// Step 1. The file itself is valid, or it would not have been read.
pub(super) fn check_programs(
    spec: &ClusterConfig,
    launcher: &Launcher,
    tell: &ProgressSink,
) -> Result<(), Finding> {
    let (file, client) = (launcher.file, &launcher.file.client);
    let kind = match (&client.http, &client.builtin) {
        (Some(_), _) => "HTTP".to_owned(),
        _ if client.grpc.is_some() => "gRPC".to_owned(),
        (_, Some(name)) => format!("the built-in one of {}", name.value),
        _ => "a program".to_owned(),
    };
    let operations: Vec<&str> = file.operations().into_iter().map(name_of).collect();
    tell.passed(format!("it is valid; the client is {kind}, with {}", operations.join(", ")));
    let options = NodeOptions {
        command: spec.command.clone(),
        settings: spec.settings.clone(),
        ..NodeOptions::default()
    };
    spec.store.kind(options).map_err(|error| Finding::new(error.to_string()))?;
    tell.passed("its programs are installed");
    let Some(command) = &file.version else {
        tell.skipped("there is no `version`, so reports do not say which one was tested");
        return Ok(());
    };
    match declared::version(
        &stores::target::Installed::new(spec.executable().to_owned(), None),
        file,
        &spec.settings,
    ) {
        Some(printed) => tell.passed(format!("version: {}", printed.lines().next().unwrap_or_default())),
        None => tell.warning(
            Finding::new("the command `version` fails")
                .at(file, command.location())
                .advice("run it by hand; it has to exit with 0"),
        ),
    }
    Ok(())
}

/// The commands of a node, at its very first start or at a later one, and their location in the file.
pub(super) fn commands(
    launcher: &Launcher,
    plan: &Plan,
    node: usize,
    is_first: bool,
) -> (Row, Option<Location>) {
    let lines: Vec<String> =
        launcher.commands(plan, node, is_first).iter().map(|words| record::format::command(words)).collect();
    let place = start_commands(launcher.file, node, is_first).first().and_then(|command| command.location());
    (
        (
            format!("command of {}", plan.seats[node].name),
            lines.join(
                "
",
            ),
        ),
        place,
    )
}

/// Explains why a node has not started or has ended, with its command and its log.
pub(super) fn explain(
    launcher: &Launcher,
    plan: Option<&Plan>,
    error: &ClusterError,
    is_first: bool,
) -> Finding {
    const SEE_THE_LOG: &str = "correct what the log complains about; the command can be tried by hand";
    let (name, what, advice) = match error {
        ClusterError::Disorderly(end) => return explain(launcher, plan, end, is_first),
        ClusterError::EndedEarly { node, exit, .. } if exit.is_success() => (
            node,
            format!("{node} ended with {exit} before it was ready, and left no process behind"),
            "start the server itself, in the foreground: what a service manager or a container engine starts is no part of the node",
        ),
        ClusterError::EndedEarly { node, exit, .. } if is_first => {
            (node, format!("{node} ended with {exit} before it was ready"), SEE_THE_LOG)
        }
        ClusterError::EndedEarly { node, exit, .. } => (
            node,
            format!("{node} ended with {exit} when it was restarted"),
            "`node.command` has to start a node on its existing data, after SIGKILL;\n\
             what only the first start may do belongs into `node.first`, `node.join` or `node.prepare`",
        ),
        ClusterError::Process { node, what } if launcher.state.lock().failure.is_some() => {
            return Finding::new(format!("{node}: {what}"))
                .advice("correct what it complains about; the nodes themselves have started");
        }
        ClusterError::Crashed { node, what, .. } | ClusterError::Process { node, what } => {
            (node, format!("{node}: {what}"), SEE_THE_LOG)
        }
        ClusterError::Spawn { node, source, .. } => match LateStart::behind(source) {
            Some(late) => (node, format!("{node}: {}", late.what()), SEE_THE_LOG),
            None => return Finding::new(error.to_string()),
        },
        other => return Finding::new(other.to_string()),
    };
    let finding = Finding::new(what);
    let Some((plan, node)) =
        plan.and_then(|plan| Some((plan, plan.seats.iter().position(|node| node.name == *name)?)))
    else {
        return finding;
    };
    let (command, place) = commands(launcher, plan, node, is_first);
    let finding = finding.rows([command]).at(launcher.file, place);
    finding.rows([log(plan, node)]).advice(advice)
}

/// What a slow start is waiting for.
pub(super) fn waiting(launcher: &Launcher, plan: &Plan) -> Finding {
    let limit = format!("waiting up to {:?} (`node.starts_within`)", launcher.file.starts_within());
    match launcher.state.lock().unready.clone() {
        Some((node, why)) => {
            Finding::new(format!("{limit} for {}: {why}", plan.seats[node].name)).rows([log(plan, node)])
        }
        None => Finding::new(format!("{limit} for each command of the start")),
    }
}

/// Reports each new error of a command that is being repeated, as soon as `latest` has it.
pub(super) async fn report_failures(
    latest: impl Fn() -> Option<String>,
    tell: &ProgressSink,
) -> std::convert::Infallible {
    const POLL_INTERVAL: Duration = Duration::from_millis(100);
    const REPORTS_MAX: usize = 5;
    let mut reported = std::collections::BTreeSet::new();
    while reported.len() < REPORTS_MAX {
        tokio::time::sleep(POLL_INTERVAL).await;
        // Times and process IDs differ between attempts.
        if let Some(failure) =
            latest().filter(|failure| reported.insert(failure.replace(char::is_numeric, "")))
        {
            tell.note(Finding::new(format!(
                "{}\nit is tried again",
                failure.replacen(", and printed: ", ", and printed:\n", 1)
            )));
        }
    }
    std::future::pending().await
}

/// The errors in the log of a node, and its last lines.
pub(super) fn log(plan: &Plan, node: usize) -> Row {
    let node_spec = &plan.seats[node];
    let lines = Log::read(&node_spec.log, 0).excerpt();
    (format!("from {}/log", node_spec.name), lines.join("\n"))
}

/// Step 2, once the nodes have started.
pub(super) fn describe(launcher: &Launcher, cluster: &Cluster, took: Duration, tell: &ProgressSink) {
    let set_up = launcher.file.setup.as_ref().map_or("", |_| " and set up");
    let network = if cluster.namespace(0).is_some() {
        "each in a network namespace of its own"
    } else {
        "in the network of this machine"
    };
    let nodes = count(cluster.nodes().len(), "node");
    tell.passed(format!("{nodes} ready{set_up} after {}, {network}", seconds(took)));
    let stats = cluster.nodes()[0].shared_pid().processes().into_iter().filter_map(ProcessStat::of);
    let sessions: Vec<i32> = stats.map(|stat| stat.session).collect();
    if sessions.iter().any(|session| *session != sessions[0]) {
        tell.note(Finding::new(
            "a daemon has forked away from the command; faults reach it, but what it prints may be missing from the log",
        ));
    }
}

/// Checks the ports once the cluster takes writes. Some nodes do not open all their ports earlier.
pub(super) fn check_ports(ports: &PortWatch, tell: &ProgressSink) -> Result<(), Finding> {
    if let Some(finding) = ports.blocked() {
        return Err(finding);
    }
    let hints = ports.hints();
    if hints.is_empty() {
        tell.passed("the nodes listen on all declared ports, and on no others");
    }
    ports.needs_namespaces().into_iter().for_each(|note| tell.note(note));
    hints.into_iter().for_each(|hint| tell.warning(hint));
    Ok(())
}
