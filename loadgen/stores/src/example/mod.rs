//! The smallest store, as an example: how to start, probe and observe `line-store`, a store of one node that only the tests have.
//! [`client`] describes its protocol, and has the command of a node. `chaos/harness/src/store/example.rs` runs scenarios on it.

pub mod client;

use std::process::Command;
use std::sync::Arc;

use record::{CheckName, NodeSample, Role};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

use crate::store::connect::{connect, failed};
use crate::store::probe::{Ping, pingable};
use crate::store::{Answer, Attempt, Observer, Protocol, StoreInfo, StoreKind, observe_each};
use crate::target::{Installed, Launch, LocalError, Plan, Target};

/// What is known of the store before anything is started. Without `guarantees`, it is held to linearizability.
pub const INFO: StoreInfo = StoreInfo {
    program: Some(client::PROGRAM),
    ..StoreInfo::new("lines", |_, installed, options| {
        let arguments = options.with_flags();
        Ok(Arc::new(Lines { installed, arguments }))
    })
};

#[derive(Debug)]
struct Lines {
    installed: Installed,
    /// The arguments from `with` in the scenario, and from `--node-arg`.
    arguments: Vec<String>,
}

impl StoreKind for Lines {
    fn target(&self) -> Arc<dyn Target> {
        Arc::new(client::Lines)
    }

    fn command(&self, plan: &Plan, node: usize) -> Result<Command, LocalError> {
        let command = client::Lines.command_with(plan, node, &self.arguments);
        self.installed.command(&command)
    }

    fn protocol(&self, _port: usize) -> Option<Protocol> {
        Some(Protocol::Own(|address, _| pingable(Connection::open(address))))
    }

    fn observers(
        &self,
        _: &Plan,
        _: &Arc<dyn Target>,
        nodes: &[(String, String)],
        _: &hosts::security::client::Security,
    ) -> Vec<Box<dyn Observer>> {
        observe_each(nodes, |_, address| NodeObserver(address.to_owned()))
    }

    fn unsupported_checks(&self) -> &'static [(&'static str, &'static str)] {
        const {
            &[
                (CheckName::OneLeaderPerTerm.as_str(), "line-store has no terms"),
                (CheckName::LogMatching.as_str(), "line-store has no log"),
                (CheckName::LeaderCompleteness.as_str(), "line-store has no log"),
            ]
        }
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
        let count = line.strip_prefix("0 writes ").and_then(|rest| rest.strip_suffix('\n')?.parse().ok());
        count.ok_or_else(|| format!("unexpected response {line:?}"))
    }
}

impl Ping for Connection {
    fn ping(&mut self, bytes: usize) -> Attempt<'_, ()> {
        Box::pin(async move { self.writes(bytes).await.map(drop) })
    }
}

/// Samples the node at this address, with a new connection each time. `nats/observe.rs` keeps one open, and has several nodes.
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
