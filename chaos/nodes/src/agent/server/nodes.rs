//! The nodes of one host.
//!
//! Their requests are handled one after the other, on the thread that drives the runtime: the system kills a node when the thread that
//! started it ends. A request that only waits is cancelled if its caller gives up, so that it does not hold up the next ones.

use std::collections::BTreeMap;
use std::path::PathBuf;

use hosts::process::ProcessGroups;
use scenario::testbed::ClusterError;
use stores::target::{PlainFolder, node_name};
use tokio::sync::{mpsc, oneshot};

use super::gateway::NodePorts;
use crate::agent::{NodeFailure, NodeReport};
use crate::node::tracer::Tracers;
use crate::node::{ChildNode, ExternalNode, Freezer, Node, NodeConfig, NodeRequest, NodeResponse};

/// What is to be done with the nodes of this host, and where to send the result.
pub(super) enum Job {
    Prepare(usize, Box<NodeConfig>, oneshot::Sender<NodeReport>),
    Handle(usize, NodeRequest, oneshot::Sender<NodeReport>),
    EndAll(oneshot::Sender<Result<Vec<i32>, i32>>),
}

/// The nodes of this host. Child nodes are killed when this is dropped.
pub(super) struct Nodes {
    command: Vec<String>,
    folder: PathBuf,
    freezer: Freezer,
    tracers: Tracers,
    ports: NodePorts,
    /// The nodes by number.
    nodes: BTreeMap<usize, Box<dyn Node>>,
    /// The path of `folder` that child nodes are given; created with the first child node.
    plain: Option<PlainFolder>,
}

impl Nodes {
    /// No nodes at first. `command` starts a node of the reference store; `folder` will hold the directories of all nodes.
    /// `freezer` and `tracers` learn of each child node, and `ports` of each node.
    pub(super) fn new(
        command: Vec<String>,
        folder: PathBuf,
        freezer: Freezer,
        tracers: Tracers,
        ports: NodePorts,
    ) -> Nodes {
        Nodes { command, folder, freezer, tracers, ports, nodes: BTreeMap::new(), plain: None }
    }

    /// Does all jobs, until there are no more senders. A result is dropped if its caller has given up.
    pub(super) async fn work(&mut self, mut jobs: mpsc::UnboundedReceiver<Job>) {
        while let Some(job) = jobs.recv().await {
            match job {
                Job::Prepare(number, config, reply) => {
                    let result = self.prepare(number, &config).await;
                    let _ = reply.send(self.report(number, result.map(|()| NodeResponse::Done)));
                }
                Job::Handle(number, request, mut reply) => {
                    let only_waits = request.only_waits();
                    let result = tokio::select! {
                        biased;
                        () = reply.closed(), if only_waits => continue,
                        result = self.handle(number, request) => result,
                    };
                    let _ = reply.send(self.report(number, result));
                }
                Job::EndAll(reply) => {
                    let _ = reply.send(self.end_all().await);
                }
            }
        }
    }

    /// Kills all child nodes and removes the copies of their data, and heals external nodes. Then kills orphans, such as a store whose
    /// start script does not end with `exec`, or a database that outlives its supervisor. Returns their PIDs. Fails with the PID of a
    /// survivor.
    pub(super) async fn end_all(&mut self) -> Result<Vec<i32>, i32> {
        for mut node in std::mem::take(&mut self.nodes).into_values() {
            let ended = match node.discard().await {
                Ok(()) => node.end().await,
                Err(error) => Err(error),
            };
            if let Err(error) = ended {
                tracing::warn!("{error}");
            }
        }
        let killed = ProcessGroups::kill_all(&self.folder).await;
        self.tracers.lock().clear();
        self.plain = None;
        killed
    }

    async fn prepare(&mut self, number: usize, config: &NodeConfig) -> Result<(), ClusterError> {
        // A node that joins during a run may get the number of one that has left.
        if let Some(node) = self.nodes.get(&number).filter(|node| !node.is_idle()) {
            return Err(ClusterError::process(node.name(), "is still running, or has not been healed"));
        }
        let node: Box<dyn Node> = match &config.external {
            Some(store) => Box::new(ExternalNode::prepare(store.clone(), config, number).await?),
            None => {
                let kind = config.kind(self.command.clone())?;
                let plain = match self.plain.take() {
                    Some(plain) => plain,
                    None => PlainFolder::create(&self.folder, kind.startup().map(|startup| startup.file()))?,
                };
                let plan = self.plain.insert(plain).apply(config.plan(&self.folder));
                let mut child = ChildNode::prepare(&kind, config.peer_ports(), &plan, number)?;
                let executable = self.command.first().map(PathBuf::from).unwrap_or_default();
                if let Some(tracer) = child.trace(&executable, config.watch)? {
                    self.tracers.lock().insert(number, tracer);
                }
                self.freezer.add(&child.shared_pid());
                Box::new(child)
            }
        };
        self.ports.add(&config.nodes[number].ports);
        if config.has_real_addresses() {
            self.ports.wait_for(&config.nodes[number].ports);
        }
        self.nodes.insert(number, node);
        Ok(())
    }

    async fn handle(&mut self, number: usize, request: NodeRequest) -> Result<NodeResponse, ClusterError> {
        match self.nodes.get_mut(&number) {
            Some(node) => request.dispatch(node.as_mut()).await,
            None => Err(ClusterError::process(&node_name(number), "has not been prepared on this host")),
        }
    }

    fn report(&self, number: usize, result: Result<NodeResponse, ClusterError>) -> NodeReport {
        let node = self.nodes.get(&number);
        NodeReport {
            pid: node.and_then(|node| node.pid()),
            is_paused: node.is_some_and(|node| node.is_paused()),
            free_bytes: node.and_then(|node| node.free_bytes()),
            result: result.map_err(|error| NodeFailure::new(error, &self.folder)),
        }
    }
}

#[cfg(test)]
mod tests {
    use hosts::proc::ProcessStat;

    use super::*;
    use crate::node::external::fake_store::FakeStore;

    #[tokio::test]
    async fn an_external_node_outlives_the_agent() {
        let (store, folder) = (FakeStore::start().await, tempfile::tempdir().unwrap());
        let folder = folder.path().canonicalize().unwrap();
        let mut nodes =
            Nodes::new(Vec::new(), folder, Freezer::default(), Tracers::default(), NodePorts::default());
        nodes.prepare(0, &store.config(None, false)).await.unwrap();
        let state = || ProcessStat::of(store.pid()).map(|stat| stat.state);
        // What a violation does to all nodes.
        nodes.freezer.hold();
        for request in [NodeRequest::halt {}, NodeRequest::discard {}] {
            nodes.handle(0, request).await.unwrap();
            assert!(state().is_some_and(|state| state != 'T'), "{:?}", state());
        }
        nodes.handle(0, NodeRequest::pause {}).await.unwrap();
        assert_eq!(state(), Some('T'));
        assert_eq!(nodes.end_all().await, Ok(Vec::new()));
        assert!(state().is_some_and(|state| state != 'T'), "{:?}", state());
    }
}
