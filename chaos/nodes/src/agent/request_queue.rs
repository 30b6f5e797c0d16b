//! The requests for a node on another host, which its agent gets one at a time. In between, the agent is polled for an unexpected exit:
//! the cluster wants to know of it without waiting.

use std::panic::resume_unwind;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use scenario::testbed::ClusterError;
use stores::target::Exit;
use tokio::time::sleep;

use super::{Agent, NodeReport, Request};
use crate::node::tracer::NodeTracer;
use crate::node::{NodeConfig, NodeRequest, NodeResponse, SharedPid};

/// Time between two polls for an exit.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(super) struct RequestQueue {
    agent: Agent,
    /// The number of the node in the plan.
    node: usize,
    name: String,
    /// The PID in the agent's last report.
    pid: SharedPid,
    /// Held while a request is in flight, so that no report overtakes a later one.
    turn: Arc<tokio::sync::Mutex<()>>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The free disk space in the agent's last report.
    free_bytes: Option<u64>,
    /// The exit of a process that was not asked to end, until it is reported.
    exit: Option<Result<Exit, ClusterError>>,
    /// Whether the power of the node was cut, so that its exit is not a crash.
    expects_exit: bool,
}

#[tonic::async_trait]
impl NodeTracer for RequestQueue {
    async fn ask(&self, request: tracer::Request) -> Result<tracer::Report, ClusterError> {
        let node = self.node;
        Ok(self.agent.execute(Request::Tracer { node, request }).await?)
    }
}

impl RequestQueue {
    pub(super) fn new(agent: Agent, node: usize, name: String) -> RequestQueue {
        RequestQueue {
            pid: SharedPid::on_host(Box::new(agent.clone())),
            agent,
            node,
            name,
            turn: Arc::default(),
            state: Mutex::default(),
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    pub(super) fn pid(&self) -> &SharedPid {
        &self.pid
    }

    pub(super) fn free_bytes(&self) -> Option<u64> {
        self.lock().free_bytes
    }

    /// The first request for a node.
    pub(super) async fn prepare(&self, config: NodeConfig) -> Result<(), ClusterError> {
        debug_assert!(self.pid.get().is_none(), "{} is prepared twice", self.name);
        let (node, config) = (self.node, Box::new(config));
        self.exchange(Request::PrepareNode { node, config }).await.map(drop)
    }

    /// Sends a request after the earlier ones, and waits for its response.
    pub(super) async fn execute(
        self: &Arc<Self>,
        request: NodeRequest,
    ) -> Result<NodeResponse, ClusterError> {
        let turn = Arc::clone(&self.turn).lock_owned().await;
        match request {
            // An earlier request, whose caller gave up, has already started the node.
            NodeRequest::start { .. } if self.pid.get().is_some() => return Ok(NodeResponse::start(())),
            NodeRequest::start { .. } => {
                self.take_exit().transpose()?;
            }
            // Report a pending crash now: `ready` would hang, and the others would lose it.
            NodeRequest::ready { .. }
            | NodeRequest::kill { .. }
            | NodeRequest::stop { .. }
            | NodeRequest::end { .. } => {
                self.take_crash().map_or(Ok(()), Err)?;
            }
            NodeRequest::cut_power { .. } => self.lock().expects_exit = true,
            _ => {}
        }
        if request.only_waits() {
            return self.ask(request).await;
        }
        // In a task of its own: the agent handles the request even if the caller gives up, and the new state has to be known here.
        let queue = Arc::clone(self);
        let response = tokio::spawn(async move {
            let _turn = turn;
            queue.ask(request).await
        });
        response.await.unwrap_or_else(|panic| resume_unwind(panic.into_panic()))
    }

    /// Sends a request whose result does not matter.
    pub(super) fn send(&self, request: NodeRequest) {
        let node = self.node;
        self.agent.send(Request::Node { node, request });
    }

    /// How the process has ended, if it was not asked to. Returned once.
    pub(super) fn take_exit(&self) -> Option<Result<Exit, ClusterError>> {
        let mut state = self.lock();
        state.expects_exit = false;
        state.exit.take()
    }

    /// The crash of the process, if it is not reported yet.
    fn take_crash(&self) -> Option<ClusterError> {
        self.lock().exit.take_if(|exit| exit.is_err())?.err()
    }

    /// Keeps polling for an exit.
    pub(super) async fn monitor(self: Arc<Self>) {
        loop {
            sleep(POLL_INTERVAL).await;
            let _turn = self.turn.lock().await;
            let expects_exit = self.lock().expects_exit;
            if !expects_exit {
                self.poll_exit().await;
            }
        }
    }

    /// Asks for the state of the node, after all earlier requests.
    pub(super) async fn refresh(&self) {
        let _turn = self.turn.lock().await;
        self.poll_exit().await;
    }

    async fn poll_exit(&self) {
        if self.pid.get().is_none() {
            return;
        }
        let expects_exit = self.lock().expects_exit;
        let exit = match self.ask(NodeRequest::poll_exit {}).await {
            Ok(NodeResponse::poll_exit(None)) => return,
            Ok(NodeResponse::poll_exit(Some(exit))) => Ok(exit.into_exit()),
            Ok(_) => Err(ClusterError::wrong_response(&self.name)),
            // A crash, or a lost agent, with which the node has ended as well.
            Err(error) => Err(error),
        };
        self.pid.update(None, false);
        if !expects_exit {
            self.lock().exit = Some(exit);
        }
    }

    async fn ask(&self, request: NodeRequest) -> Result<NodeResponse, ClusterError> {
        let node = self.node;
        self.exchange(Request::Node { node, request }).await
    }

    async fn exchange(&self, request: Request) -> Result<NodeResponse, ClusterError> {
        let report: NodeReport = self.agent.execute(request).await?;
        self.pid.update(report.pid, report.is_paused);
        self.lock().free_bytes = report.free_bytes;
        report.result.map_err(|failure| failure.on_host(self.agent.host()))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no panic while the lock is held")
    }
}

#[cfg(test)]
mod tests {
    use nix::unistd::Pid;
    use serde_json::json;
    use tokio::sync::Notify;
    use tokio::task::JoinSet;
    use tokio::time::timeout;

    use super::*;
    use crate::agent::NodeFailure;
    use crate::cluster::fake_host::fake_host;

    /// The queue of a node that is on a host named `db1`, whose agent answers with these reports.
    async fn fake_queue<F, A>(answer: F) -> Arc<RequestQueue>
    where
        F: Fn(NodeRequest) -> A + Send + Sync + 'static,
        A: Future<Output = NodeReport> + Send + 'static,
    {
        let host = fake_host("db1", move |request| {
            let report = match request {
                Request::Node { request, .. } => Some(answer(request)),
                _ => None,
            };
            async move {
                match report {
                    Some(report) => json!(report.await),
                    None => json!(0),
                }
            }
        });
        let host = host.await;
        let agent = Agent::start(&host.name, host.command).await.unwrap();
        Arc::new(RequestQueue::new(agent, 0, "n1".to_owned()))
    }

    fn report(pid: Option<i32>, response: NodeResponse) -> NodeReport {
        NodeReport { pid, is_paused: false, free_bytes: Some(5), result: Ok(response) }
    }

    #[tokio::test]
    async fn a_node_that_ends_before_it_is_ready_is_reported_with_its_end() {
        let queue = fake_queue(|request| async move {
            let crash = NodeFailure::Crash("node n1 exited unexpectedly with exit code 3".to_owned());
            match request {
                NodeRequest::start {} => report(Some(7), NodeResponse::start(())),
                NodeRequest::poll_exit {} => {
                    NodeReport { result: Err(crash), ..report(None, NodeResponse::Done) }
                }
                // A `ready` request would never complete.
                _ => std::future::pending().await,
            }
        });
        let queue = queue.await;
        let mut guard = JoinSet::new();
        guard.spawn(Arc::clone(&queue).monitor());
        queue.execute(NodeRequest::start {}).await.unwrap();
        while queue.pid().get().is_some() {
            sleep(Duration::from_millis(1)).await;
        }
        let error = queue.execute(NodeRequest::ready {}).await.unwrap_err();
        assert!(error.is_crash(), "{error}");
        assert_eq!(error.to_string(), "on db1: node n1 exited unexpectedly with exit code 3");
        assert!(queue.take_exit().is_none(), "it is reported once");
        assert_eq!(queue.free_bytes(), Some(5));
    }

    #[tokio::test]
    async fn a_started_node_is_known_even_if_the_caller_has_given_up() {
        let started = Arc::new(Notify::new());
        let start = Arc::clone(&started);
        let queue = fake_queue(move |request| {
            let start = Arc::clone(&start);
            async move {
                if matches!(request, NodeRequest::start {}) {
                    start.notified().await;
                    return report(Some(7), NodeResponse::start(()));
                }
                report(Some(7), NodeResponse::poll_exit(None))
            }
        });
        let queue = queue.await;
        let given_up = timeout(Duration::from_millis(50), queue.execute(NodeRequest::start {})).await;
        assert!(given_up.is_err() && queue.pid().get().is_none());
        started.notify_one();
        queue.refresh().await;
        assert_eq!(queue.pid().get(), Some(Pid::from_raw(7)));
        // The start must not be sent again: the fake agent would never answer.
        queue.execute(NodeRequest::start {}).await.unwrap();
    }
}
