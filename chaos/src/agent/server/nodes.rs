//! The nodes of one host.
//!
//! Their orders are carried out one after the other, on the thread that drives the runtime: the system kills
//! a node when the thread that started it ends. An order that only waits ends early if its caller gives up, so
//! that it does not hold up the next ones. The results of the orders, as JSON:
//!
//! | order | result |
//! |---|---|
//! | `Kill`, `Stop`, `Pause`, `Resume` | `i32`: the process id |
//! | `Dark` | `(i32, Loss)` |
//! | `Answer` | `TimedAnswer` |
//! | `LastAnswer` | `Option<faults::Answer>` |
//! | `ExcusedEnd` | `Option<i32>`: the exit, see [`Exit::from_raw`](cluster::Exit::from_raw) |
//! | `EndedByItself` | `Option<Result<i32, NodeError>>`: an expected exit, or a crash |
//! | `ReadByte` | `u8` |
//! | `Said` | `String`: its log |
//! | all others | `null` |
//!
//! Nodes that somebody else has started are never left killed or suspended: see [`RunningProcess`].

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use loadgen::target::{NodeSpec, Plan, node_name};
use reports::with_causes;
use serde::Serialize;
use serde_json::Value;
use tokio::sync::{mpsc, oneshot};

use super::gateway::NodePorts;
use super::started_node::StartedNode;
use crate::agent::{Blueprint, NodeError, NodeOrder, NodeReport};
use crate::cluster::{self, ClusterError, Freezer, LocalProcess, ProcessGroups};
use crate::node::external::RunningProcess;
use crate::store::NodeOptions;

/// What is to be done with the nodes of this host, one after the other.
pub(super) enum Job {
    CarryOut(NodeRequest),
    /// Calls [`Nodes::end_all`], and sends the result there.
    EndAll(oneshot::Sender<Result<Vec<i32>, i32>>),
}

/// An order for a node, and where to send the report.
pub(super) struct NodeRequest {
    pub(super) node: usize,
    pub(super) order: NodeOrder,
    pub(super) reply: oneshot::Sender<NodeReport>,
}

/// The nodes of this host. Those that were started here are killed when this is dropped.
pub(super) struct Nodes {
    command: Vec<String>,
    folder: PathBuf,
    freezer: Freezer,
    ports: NodePorts,
    /// By number.
    nodes: BTreeMap<usize, Node>,
}

/// A prepared node.
enum Node {
    Started(Box<StartedNode>),
    /// Somebody else has started it. It is never frozen.
    Running(Box<RunningProcess>),
}

impl Nodes {
    /// No nodes at first. `command` starts one of the reference store; `folder` will hold those of all nodes.
    /// `freezer` and `ports` learn of each node.
    pub(super) fn new(command: Vec<String>, folder: PathBuf, freezer: Freezer, ports: NodePorts) -> Nodes {
        Nodes {
            command,
            folder,
            freezer,
            ports,
            nodes: BTreeMap::new(),
        }
    }

    /// Does everything that is asked, until there are no more senders.
    pub(super) async fn work(&mut self, mut jobs: mpsc::UnboundedReceiver<Job>) {
        while let Some(job) = jobs.recv().await {
            match job {
                Job::CarryOut(request) => self.answer(request).await,
                Job::EndAll(reply) => {
                    // If this fails, the caller does not wait for the result.
                    let _ = reply.send(self.end_all().await);
                }
            }
        }
    }

    /// Kills all nodes that were started here and removes the copies of their data, but heals the others. Then kills
    /// what the nodes have left behind, such as a store whose start script does not end with `exec`, or a database
    /// that outlives the program which watches over it. Returns the ids of these processes, or that of one which is
    /// still there.
    pub(super) async fn end_all(&mut self) -> Result<Vec<i32>, i32> {
        for node in std::mem::take(&mut self.nodes).into_values() {
            let ended = match node {
                Node::Started(mut node) => node
                    .kill()
                    .await
                    .map_err(|error| node_error(&error, &self.folder)),
                Node::Running(mut node) => node.end().await,
            };
            if let Err(error) = ended {
                tracing::warn!("{error}");
            }
        }
        ProcessGroups::kill_all(&self.folder).await
    }

    /// Carries out an order and reports its result, unless it only waits and its caller gives up.
    async fn answer(&mut self, request: NodeRequest) {
        let NodeRequest {
            node,
            order,
            mut reply,
        } = request;
        let only_waits = order.only_waits();
        let result = tokio::select! {
            biased;
            () = reply.closed(), if only_waits => return,
            result = self.carry_out(node, order) => result,
        };
        let node = self.nodes.get(&node);
        // What is not known must not look full.
        let free_bytes = match node {
            Some(Node::Running(_)) => None,
            _ => cluster::free_bytes(&self.folder),
        };
        let report = NodeReport {
            pid: node.and_then(Node::pid),
            is_paused: node.is_some_and(Node::is_paused),
            free_bytes: free_bytes.unwrap_or(u64::MAX),
            result,
        };
        // If this fails, the caller does not wait for the report.
        let _ = reply.send(report);
    }

    async fn carry_out(&mut self, number: usize, order: NodeOrder) -> Result<Value, NodeError> {
        let node = self.nodes.get_mut(&number);
        match (order, node) {
            // A node that joins during a run may get the number of one that has left.
            (NodeOrder::Prepare(blueprint), node)
                if node.as_ref().is_none_or(|node| node.can_be_replaced()) =>
            {
                self.prepare(number, *blueprint).await.map(json)
            }
            (order, Some(Node::Started(node))) => {
                let result = node.carry_out(order, &self.folder).await;
                result.map_err(|error| node_error(&error, &self.folder))
            }
            (order, Some(Node::Running(node))) => node.carry_out(order).await,
            (_, None) => {
                let error = process_error(&node_name(number), "has not been prepared on this host");
                Err(node_error(&error, &self.folder))
            }
        }
    }

    async fn prepare(&mut self, number: usize, mut blueprint: Blueprint) -> Result<(), NodeError> {
        let ports = blueprint.seats[number].ports.clone();
        let node = match blueprint.running.take() {
            Some(store) => {
                let process = RunningProcess::prepare(store, blueprint, number).await?;
                Node::Running(Box::new(process))
            }
            None => {
                let prepared = self.prepare_start(number, blueprint);
                prepared.map_err(|error| node_error(&error, &self.folder))?
            }
        };
        self.ports.add(&ports);
        self.nodes.insert(number, node);
        Ok(())
    }

    fn prepare_start(&self, number: usize, blueprint: Blueprint) -> Result<Node, ClusterError> {
        let plan = plan(&blueprint, &self.folder);
        let peer_ports = blueprint.store.info().peer_ports.len();
        let kind = blueprint.store.kind(NodeOptions {
            command: self.command.clone(),
            arguments: blueprint.arguments,
            in_process_faults: blueprint.in_process_faults,
            is_elsewhere: false,
            settings: blueprint.settings,
        })?;
        let process = LocalProcess::prepare(&kind, peer_ports, &plan, number)?;
        self.freezer.add(&process.shared_pid());
        Ok(Node::Started(Box::new(StartedNode::new(process))))
    }
}

impl Node {
    fn pid(&self) -> Option<i32> {
        match self {
            Node::Started(node) => node.process().pid(),
            Node::Running(node) => node.pid(),
        }
    }

    fn is_paused(&self) -> bool {
        match self {
            Node::Started(node) => node.process().is_paused(),
            Node::Running(node) => node.is_paused(),
        }
    }

    /// Whether another node may get its number.
    fn can_be_replaced(&self) -> bool {
        match self {
            Node::Started(node) => node.process().pid().is_none(),
            Node::Running(node) => !node.is_disturbed(),
        }
    }
}

/// The plan of the whole cluster, with all folders below `folder`.
fn plan(blueprint: &Blueprint, folder: &Path) -> Plan {
    let seats = blueprint.seats.iter().map(|node_spec| NodeSpec {
        proxies: node_spec.proxies.clone(),
        ..NodeSpec::new(folder, node_spec.name.clone(), &node_spec.ports)
    });
    Plan {
        token: blueprint.token.clone(),
        folder: folder.to_owned(),
        seats: seats.collect(),
    }
}

/// The result of an order.
pub(crate) fn json(result: impl Serialize) -> Value {
    serde_json::to_value(result).expect("numbers and texts can be written as JSON")
}

pub(super) fn process_error(node: &str, what: &str) -> ClusterError {
    ClusterError::Process {
        node: node.to_owned(),
        what: what.to_owned(),
    }
}

/// The error as text. Its paths are those at which `chaos` keeps the files after the run.
pub(super) fn node_error(error: &ClusterError, folder: &Path) -> NodeError {
    let here = format!("{}/", folder.display());
    NodeError {
        what: with_causes(error).replace(&here, "nodes/"),
        is_crash: error.is_crash(),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::io;

    use loadgen::sampling::ProcessStat;

    use super::*;
    use crate::node::external::fake_store::FakeStore;

    #[test]
    fn errors_name_files_where_they_will_be_after_the_run() {
        let error = ClusterError::Folder {
            path: "/tmp/whitewater-1/n1/data".into(),
            source: io::Error::other("disk full"),
        };
        let error = node_error(&error, Path::new("/tmp/whitewater-1"));
        assert_eq!(error.what, "cannot prepare nodes/n1/data: disk full");
    }

    #[tokio::test]
    async fn a_store_that_somebody_else_has_started_outlives_the_nodes() {
        let (store, folder) = (FakeStore::start().await, tempfile::tempdir().unwrap());
        let folder = folder.path().canonicalize().unwrap();
        let mut nodes = Nodes::new(Vec::new(), folder, Freezer::default(), NodePorts::default());
        let node = Box::new(store.as_node(None).await);
        nodes.nodes.insert(0, Node::Running(node));
        nodes.carry_out(0, NodeOrder::Pause).await.unwrap();
        let state = || ProcessStat::of(store.pid()).map(|stat| stat.state);
        assert_eq!(state(), Some('T'));
        assert_eq!(nodes.end_all().await, Ok(Vec::new()));
        assert!(state().is_some_and(|state| state != 'T'), "{:?}", state());
    }
}
