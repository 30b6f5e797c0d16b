//! A node that several tasks use, so that one can wait for its start or its end while others go on.

use std::sync::Arc;

use futures_util::FutureExt as _;
use nix::unistd::Pid;
use scenario::testbed::ClusterError;
use stores::target::{Exit, Plan};
use tokio::sync::{Mutex, MutexGuard, watch};

use super::{KeptCopy, Node, NodeRequest, NodeResponse, SharedPid};

/// Passes each operation on to a node, one at a time. Clones share the node.
#[derive(Clone)]
pub struct SharedNode {
    name: Arc<str>,
    node: Arc<Mutex<Box<dyn Node>>>,
    pid: SharedPid,
    state: watch::Sender<State>,
}

#[derive(Debug, Clone, Copy, Default)]
struct State {
    /// The number of operations that hold or await the node's lock. The wait for a start yields to them.
    operations: usize,
    /// The number of tasks that wait for the node's start.
    start_watchers: usize,
    /// How often a caller may have ended the node's process, or learnt of the end.
    changes: u64,
    /// Whether the node was suspended after the last operation.
    is_paused: bool,
}

/// A guard that adds one to a counter of a [`State`] until it is dropped.
struct Counted(watch::Sender<State>, fn(&mut State) -> &mut usize);

impl Counted {
    fn new(state: &watch::Sender<State>, number: fn(&mut State) -> &mut usize) -> Counted {
        state.send_modify(|state| *number(state) += 1);
        Counted(state.clone(), number)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.send_modify(|state| *(self.1)(state) -= 1);
    }
}

impl SharedNode {
    /// `pid` always tracks the current process of `node`.
    pub fn new(node: Box<dyn Node>, pid: SharedPid) -> SharedNode {
        SharedNode {
            name: node.name().into(),
            node: Arc::new(Mutex::new(node)),
            pid,
            state: watch::Sender::default(),
        }
    }

    /// Like [`Node::ready`] for the present process, but that may be suspended or killed meanwhile. Returns false if it was ended
    /// before it responded.
    pub fn started(&self) -> impl Future<Output = Result<bool, ClusterError>> + Send + use<> {
        let (shared, pid, changes) = (self.clone(), self.pid(), self.state.borrow().changes);
        let watcher = Counted::new(&self.state, |state| &mut state.start_watchers);
        async move {
            let _watcher = watcher;
            loop {
                shared.until(|state| state.operations == 0 && !state.is_paused).await;
                let mut node = shared.node.lock().await;
                // An exit that no caller has caused or seen counts as a failed start.
                if node.pid() != pid && shared.state.borrow().changes != changes {
                    return Ok(false);
                }
                tokio::select! {
                    biased;
                    () = shared.until(|state| state.operations > 0) => {}
                    ready = node.ready() => return ready.map(|()| true),
                }
            }
        }
    }

    async fn until(&self, holds: fn(&State) -> bool) {
        // `self` holds the sender, so the channel stays open.
        let _ = self.state.subscribe().wait_for(holds).await;
    }

    async fn take_turn(&self) -> (MutexGuard<'_, Box<dyn Node>>, Counted) {
        let operation = Counted::new(&self.state, |state| &mut state.operations);
        (self.node.lock().await, operation)
    }

    fn note_change(&self, is_paused: bool) {
        self.state.send_modify(|state| (state.changes, state.is_paused) = (state.changes + 1, is_paused));
    }

    fn unless_busy(&self) -> Result<MutexGuard<'_, Box<dyn Node>>, ClusterError> {
        let busy = |_| ClusterError::process(&self.name, "is still starting or stopping");
        self.node.try_lock().map_err(busy)
    }
}

/// Whether the request needs a fully started process. SIGTERM, for example, would kill a process that has no handler yet.
fn needs_started_process(request: &NodeRequest) -> bool {
    matches!(
        request,
        NodeRequest::stop { .. }
            | NodeRequest::end { .. }
            | NodeRequest::send_command { .. }
            | NodeRequest::copy_data { .. }
    )
}

#[tonic::async_trait]
impl Node for SharedNode {
    fn name(&self) -> &str {
        &self.name
    }

    fn pid(&self) -> Option<i32> {
        self.pid.get().map(Pid::as_raw)
    }

    fn is_paused(&self) -> bool {
        let known = self.state.borrow().is_paused;
        self.unless_busy().map_or(known, |node| node.is_paused())
    }

    async fn has_process(&self) -> bool {
        let (node, _operation) = self.take_turn().await;
        node.has_process().await
    }

    fn free_bytes(&self) -> Option<u64> {
        self.unless_busy().ok()?.free_bytes()
    }

    /// Returns `None` while the node is locked: the task that holds the lock learns of an exit.
    fn take_exit(&mut self) -> Option<Result<Exit, ClusterError>> {
        let exit = self.unless_busy().ok()?.take_exit()?;
        self.note_change(false);
        Some(exit)
    }

    fn take_copy(&mut self, number: u32) -> Result<Box<dyn KeptCopy>, ClusterError> {
        self.unless_busy()?.take_copy(number)
    }

    fn apply_plan(&mut self, plan: &Plan, node: usize) -> Result<(), ClusterError> {
        self.unless_busy()?.apply_plan(plan, node)
    }

    async fn forward(&mut self, request: NodeRequest) -> Result<NodeResponse, ClusterError> {
        if needs_started_process(&request) {
            self.until(|state| state.start_watchers == 0 || state.is_paused).await;
        }
        let (mut node, _operation) = self.take_turn().await;
        let response = request.dispatch(node.as_mut()).await;
        self.note_change(node.is_paused());
        response
    }

    fn notify(&mut self, request: NodeRequest) {
        if let Ok(mut node) = self.unless_busy() {
            // A notification does not wait.
            return drop(request.dispatch(node.as_mut()).now_or_never());
        }
        let mut shared = self.clone();
        tokio::spawn(async move { shared.forward(request).await });
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::{Instant, sleep};

    use super::*;

    const START: Duration = Duration::from_secs(3);

    /// A node that is ready after an uninterrupted wait of `START`.
    struct Slow(SharedPid, bool);

    #[tonic::async_trait]
    impl Node for Slow {
        fn name(&self) -> &str {
            "n1"
        }

        fn pid(&self) -> Option<i32> {
            self.0.get().map(Pid::as_raw)
        }

        fn is_paused(&self) -> bool {
            self.1
        }

        fn take_exit(&mut self) -> Option<Result<Exit, ClusterError>> {
            None
        }

        async fn ready(&mut self) -> Result<(), ClusterError> {
            assert!(self.pid().is_some() && !self.1, "it cannot respond");
            sleep(START).await;
            Ok(())
        }

        async fn pause(&mut self) -> Result<i32, ClusterError> {
            self.1 = true;
            Ok(7)
        }

        async fn resume(&mut self) -> Result<i32, ClusterError> {
            self.1 = false;
            Ok(7)
        }

        async fn kill(&mut self) -> Result<i32, ClusterError> {
            self.0.set(None);
            self.1 = false;
            Ok(7)
        }

        async fn stop(&mut self) -> Result<i32, ClusterError> {
            self.kill().await
        }
    }

    fn starting() -> SharedNode {
        let pid = SharedPid::default();
        pid.set(Some(Pid::from_raw(7)));
        SharedNode::new(Box::new(Slow(pid.clone(), false)), pid)
    }

    #[tokio::test(start_paused = true)]
    async fn a_node_that_is_starting_is_killed_at_once() {
        for wait in [None, Some(START / 2)] {
            let mut node = starting();
            let started = tokio::spawn(node.started());
            if let Some(wait) = wait {
                sleep(wait).await;
            }
            let asked = Instant::now();
            node.kill().await.unwrap();
            assert!(!started.await.unwrap().unwrap() && asked.elapsed().is_zero());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_start_goes_on_after_a_pause_and_a_stop_waits_for_it() {
        let mut node = starting();
        let started = tokio::spawn(node.started());
        sleep(START / 2).await;
        node.pause().await.unwrap();
        sleep(10 * START).await;
        assert!(node.is_paused() && !started.is_finished());
        node.resume().await.unwrap();
        node.stop().await.unwrap();
        assert!(started.await.unwrap().unwrap());
    }
}
