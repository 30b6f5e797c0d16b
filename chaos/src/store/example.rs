//! A store in one file, as an example: how to start, probe and observe `line-store`, a store of one node that only the tests have.
//! `loadgen/src/target/example/mod.rs` is the other half: it describes the protocol, and has the client and the command of a node.
//!
//! The tests below run whole scenarios on it. To get `target: lines` in the program, remove both `#[cfg(test)]` before `example` in
//! `mod.rs`.

use std::process::Command;
use std::sync::Arc;

use loadgen::target::{Installed, Launch, LocalError, Plan, Target, example};
use reports::record::{NodeSample, Role};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use super::connect::{connect, failed};
use super::probe::{Ping, pingable};
use super::{
    Answer, Attempt, NamedStore, NodeOptions, Observer, Protocol, StoreInfo, StoreKind, observe_each,
};

#[derive(Debug)]
pub(super) struct Lines {
    installed: Installed,
    /// From `with` in the scenario, and from `--node-arg`.
    arguments: Vec<String>,
}

/// Without `promise`, it is held to linearizability.
impl NamedStore for Lines {
    const INFO: StoreInfo = StoreInfo {
        name: "lines",
        program: Some(example::PROGRAM),
        ..StoreInfo::DEFAULT
    };

    fn new(installed: Installed, options: NodeOptions) -> Result<Lines, String> {
        let arguments = options.with_flags(&[]);
        Ok(Lines { installed, arguments })
    }
}

impl StoreKind for Lines {
    fn target(&self) -> Arc<dyn Target> {
        Arc::new(example::Lines)
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        let command = example::Lines.command_with(plan, node, &self.arguments);
        self.installed.command(&command)
    }

    fn protocol(&self, _port: usize) -> Option<Protocol> {
        Some(Protocol::Own(|address| pingable(Connection::open(address))))
    }

    fn observers(&self, nodes: &[(String, String)]) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| NodeObserver(address.to_owned()))
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        &[
            ("one_leader_per_term", "line-store has no terms"),
            ("log_matching", "line-store has no log"),
            ("leader_completeness", "line-store has no log"),
        ]
    }
}

struct Connection(BufReader<TcpStream>);

impl Connection {
    async fn open(address: &str) -> Result<Connection, String> {
        Ok(Connection(BufReader::new(connect(address).await?)))
    }

    /// How many writes the node has applied. It ignores the padding of the request.
    async fn writes(&mut self, padding: usize) -> Result<u64, String> {
        let (request, mut line) = (format!("0 status {}\n", "x".repeat(padding)), String::new());
        self.0.write_all(request.as_bytes()).await.map_err(failed)?;
        self.0.read_line(&mut line).await.map_err(failed)?;
        let count = line
            .strip_prefix("0 writes ")
            .and_then(|rest| rest.strip_suffix('\n')?.parse().ok());
        count.ok_or_else(|| format!("unexpected response {line:?}"))
    }
}

impl Ping for Connection {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move { self.writes(bytes).await.map(drop) })
    }
}

/// Samples the node at this address, with a new connection each time. `nats.rs` keeps one open, and has several nodes.
struct NodeObserver(String);

impl Observer for NodeObserver {
    fn sample(&mut self) -> Answer<'_, NodeSample> {
        Box::pin(async {
            let writes = Connection::open(&self.0).await.ok()?.writes(0).await.ok()?;
            Some(NodeSample {
                term: 1,
                commit: writes,
                applied: writes,
                ..NodeSample::bare("", 0, Role::Leader)
            })
        })
    }
}

#[cfg(test)]
#[path = "../../../loadgen/src/target/example/program.rs"]
mod program;

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use reports::record::{Outcome, Verdict};
    use tokio::sync::watch;

    use super::program;
    use crate::runner::{RunOptions, run_on};
    use crate::scenario::Scenario;
    use crate::testbed::Local;

    /// Runs a whole scenario with these settings, as `chaos run` does.
    async fn run(launcher: String, settings: &str) -> Verdict {
        let text = format!(
            "name: example\n\
             cluster: {{ target: lines, nodes: 1, with: {settings} }}\n\
             workload: {{ mix: {{ put: 1, get: 1 }}, rate: 200/s }}\n\
             duration: 4s\n\
             checks: {{ recovers_within: false }}\n\
             faults:\n\
             - kill: {{ target: leader, at: 1s, for: 300ms }}\n\
             - latency: {{ target: n1, links: clients, delay: 50ms, at: 2s, for: 1s }}\n"
        );
        let scenario = Scenario::parse("example.yaml", &text).unwrap_or_else(|error| panic!("{error}"));
        let folder = tempfile::tempdir().unwrap();
        let options = RunOptions {
            node_command: vec![launcher],
            ..RunOptions::in_folder(folder.path().join("run"))
        };
        let (_sender, interrupt) = watch::channel(false);
        let demands = Default::default();
        let result = run_on::<Local>(None, (&scenario, &demands), &options, interrupt, &|_| {}).await;
        result.unwrap().verdict
    }

    #[tokio::test]
    async fn it_keeps_its_writes_through_a_kill_and_slow_links() {
        let Some(launcher) = program::install() else {
            return;
        };
        let verdict = run(launcher, "{}").await;
        assert_eq!(verdict.outcome, Outcome::Pass, "{verdict:#?}");
    }

    #[tokio::test]
    async fn with_its_data_in_memory_it_is_found_out() {
        let Some(launcher) = program::install() else {
            return;
        };
        let verdict = run(launcher, "{ data: memory }").await;
        assert_eq!(verdict.outcome, Outcome::Violation, "{verdict:#?}");
    }
}
