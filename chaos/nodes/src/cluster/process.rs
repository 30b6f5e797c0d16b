//! One node of a cluster, on this machine or on another host.

use std::sync::Arc;

use scenario::testbed::{ClusterError, Excuse};
use server::faults::{self, Answer, Loss};
use stores::target::{NodeSpec, Plan};

use super::{DataCopy, Exit};
use crate::node::tracer::NodeTracer;
use crate::node::{Node, RawExit, SharedNode, SharedPid};

/// A node with its command line, and with its process while there is one.
pub struct NodeProcess {
    node: SharedNode,
    /// The node's name and ports. All hosts and this machine reach them at the same addresses.
    spec: NodeSpec,
    /// The name of the node's host; `None` for this machine.
    host: Option<String>,
    pid: SharedPid,
    starts: u32,
    /// How often a member with a new name has replaced this node.
    pub(super) renamings: usize,
    /// Whether the node is allowed to fail.
    pub(crate) excuse: Excuse,
    pub(super) tracer: Option<Arc<dyn NodeTracer>>,
    /// Called whenever the node has become ready.
    once_ready: Option<Arc<dyn Fn() + Send + Sync>>,
}

impl NodeProcess {
    /// `pid` always tracks the current process of `node`.
    pub(super) fn new(
        node: Box<dyn Node>,
        spec: NodeSpec,
        host: Option<String>,
        pid: SharedPid,
    ) -> NodeProcess {
        assert_eq!(node.name(), spec.name, "a node has the specification of another one");
        NodeProcess {
            node: SharedNode::new(node, pid.clone()),
            spec,
            host,
            pid,
            starts: 0,
            renamings: 0,
            excuse: Excuse::default(),
            tracer: None,
            once_ready: None,
        }
    }

    /// Sets a callback for whenever the node has become ready.
    pub(super) fn once_ready(self, once_ready: Option<Box<dyn Fn() + Send + Sync>>) -> NodeProcess {
        NodeProcess { once_ready: once_ready.map(Arc::from), ..self }
    }

    /// All operations on the node.
    pub(crate) fn as_node(&mut self) -> &mut dyn Node {
        &mut self.node
    }

    pub fn ask_tracer(
        &self,
        request: tracer::Request,
    ) -> impl Future<Output = Result<tracer::Report, ClusterError>> + Send + use<> {
        let tracer = self
            .tracer
            .clone()
            .ok_or_else(|| ClusterError::process(self.name(), "was started without a tracer"));
        async move { tracer?.ask(request).await }
    }

    /// A handle to the node, for a task that runs concurrently with the owner of the cluster.
    pub fn shared(&self) -> SharedNode {
        self.node.clone()
    }

    /// Changes the node's addresses and command line; this takes effect at the next start. Only on this machine.
    pub(super) fn apply_plan(&mut self, plan: &Plan, node: usize) -> Result<(), ClusterError> {
        self.node.apply_plan(plan, node)?;
        self.spec = plan.seats[node].clone();
        Ok(())
    }

    pub fn node_spec(&self) -> &NodeSpec {
        &self.spec
    }

    /// The name of the node's host; `None` for this machine.
    pub fn host(&self) -> Option<&str> {
        self.host.as_deref()
    }

    pub fn name(&self) -> &str {
        &self.node_spec().name
    }

    /// The node's direct address for clients.
    pub fn address(&self) -> String {
        self.node_spec().address()
    }

    /// The PID of the node's process, if it has one.
    pub fn pid(&self) -> Option<i32> {
        self.node.pid()
    }

    /// A handle that always has the PID of the current process.
    pub fn shared_pid(&self) -> SharedPid {
        self.pid.clone()
    }

    /// Whether the node has a process that is not suspended.
    pub fn runs(&self) -> bool {
        self.pid().is_some() && !self.is_paused()
    }

    /// Whether the node is suspended.
    pub fn is_paused(&self) -> bool {
        self.node.is_paused()
    }

    /// The name of the node's host, and the free space there for its data in bytes; `None` on this machine, or if that is unknown.
    pub(crate) fn free_space_on_host(&self) -> Option<(&str, u64)> {
        Some((self.host()?, self.node.free_bytes()?))
    }

    /// How often the node has been started.
    pub fn starts(&self) -> u32 {
        self.starts
    }

    /// Starts the process; [`NodeProcess::ready`] waits until it responds.
    pub async fn start(&mut self) -> Result<(), ClusterError> {
        self.node.start().await?;
        self.starts += 1;
        Ok(())
    }

    /// Waits until the node responds.
    pub async fn ready(&mut self) -> Result<(), ClusterError> {
        self.node.ready().await?;
        if let Some(call) = &self.once_ready {
            call();
        }
        Ok(())
    }

    /// Like [`NodeProcess::ready`], but the process may be suspended or killed meanwhile. Returns false if it ended before it responded.
    pub fn started(&self) -> impl Future<Output = Result<bool, ClusterError>> + Send + use<> {
        let (started, once_ready) = (self.node.started(), self.once_ready.clone());
        async move {
            let responds = started.await?;
            if let Some(call) = once_ready.filter(|_| responds) {
                call();
            }
            Ok(responds)
        }
    }

    /// Kills the process (SIGKILL) and waits until it is gone. Returns its process id.
    pub async fn kill(&mut self) -> Result<i32, ClusterError> {
        self.node.kill().await
    }

    /// Kills the process, if there is one.
    pub(crate) async fn kill_if_running(&mut self) -> Result<(), ClusterError> {
        self.ended_by_itself().transpose()?;
        self.node.discard().await
    }

    /// Sends a command for the node's disk or clock; [`NodeProcess::answer`] waits for the reply. The node must have
    /// been started with [fault injection](super::ClusterConfig::obedient).
    pub async fn send_command(&mut self, command: faults::Command) -> Result<(), ClusterError> {
        self.node.send_command(command).await
    }

    /// Waits for the reply to the last command.
    pub async fn answer(&mut self) -> Result<Answer, ClusterError> {
        Ok(self.node.answer().await?.answer)
    }

    /// Cuts the node's power: its unsynced data is lost, or only part of it if `torn` is a seed.
    /// [`NodeProcess::await_power_off`] waits until the process is gone.
    pub async fn cut_power(&mut self, torn: Option<u64>) -> Result<(), ClusterError> {
        self.node.cut_power(torn).await
    }

    /// Waits until a node without power is gone. Returns its process id and what was lost.
    pub async fn await_power_off(&mut self) -> Result<(i32, Loss), ClusterError> {
        self.node.await_power_off().await
    }

    /// Stops the process (SIGTERM) and waits until it has exited. Returns its process id.
    pub async fn stop(&mut self) -> Result<i32, ClusterError> {
        self.node.stop().await
    }

    /// Suspends the process (SIGSTOP), and waits until the system reports it as stopped. Returns its process
    /// id.
    pub async fn pause(&mut self) -> Result<i32, ClusterError> {
        self.node.pause().await
    }

    /// Resumes a suspended process (SIGCONT). Returns its process id.
    pub async fn resume(&mut self) -> Result<i32, ClusterError> {
        self.node.resume().await
    }

    /// From now on, the node may exit with this code because of an injected fault. A restart or `None`
    /// revokes this.
    pub fn allow_exit(&mut self, exit_code: Option<i32>) {
        self.node.allow_exit(exit_code);
    }

    /// The exit of a process that was not asked to end: an expected one, or a crash. Returned once.
    pub fn ended_by_itself(&mut self) -> Option<Result<Exit, ClusterError>> {
        self.node.take_exit()
    }

    /// The expected exit of the last process, if there was one. With `wait`, the process gets time to exit.
    pub async fn allowed_exit(&mut self, wait: bool) -> Result<Option<Exit>, ClusterError> {
        Ok(self.node.allowed_exit(wait).await?.map(RawExit::into_exit))
    }

    /// The last reply before the process ended; `None` for stores other than the reference store.
    pub async fn last_answer(&mut self) -> Option<Answer> {
        self.node.last_answer().await.ok()?
    }

    /// Copies the node's data at a single moment, like a snapshot of a virtual machine: a running process is
    /// suspended meanwhile.
    pub async fn copy_data(&mut self) -> Result<DataCopy, ClusterError> {
        let number = self.node.copy_data().await?;
        Ok(DataCopy(self.node.take_copy(number)?))
    }

    /// The contents of the node's log.
    pub async fn log(&mut self) -> Result<String, ClusterError> {
        self.node.read_log().await
    }

    /// See [`Node::end`].
    pub(super) async fn end(&mut self) -> Result<(), ClusterError> {
        self.node.end().await
    }
}
