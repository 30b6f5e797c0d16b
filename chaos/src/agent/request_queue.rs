//! The orders for a node on another host, which its agent gets one at a time. In between, the agent is asked
//! whether the node has exited unexpectedly: the cluster wants to know that without waiting.

use std::panic::resume_unwind;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use serde::de::DeserializeOwned;
use tokio::sync::OwnedMutexGuard;
use tokio::time::sleep;

use crate::agent::{Agent, NodeError, NodeOrder, NodeReport, Order};
use crate::cluster::{ClusterError, Exit, SharedPid};

/// Time between two questions whether the process has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(crate) struct OrderQueue {
    agent: Agent,
    /// The number of the node in the plan.
    node: usize,
    /// As in the last report.
    pid: SharedPid,
    /// As in the last report: the free space on the disk with its data.
    free_bytes: AtomicU64,
    /// Held while an order is carried out, so that no report overtakes a later one.
    turn: Arc<tokio::sync::Mutex<()>>,
    end: Mutex<End>,
}

/// The end of a process that was not asked to end.
#[derive(Debug, Default)]
struct End {
    /// How it ended, until somebody wants to know.
    exit: Option<Result<Exit, ClusterError>>,
    /// Whether the power of the node was cut, so that its end says nothing.
    is_expected: bool,
}

impl OrderQueue {
    pub(crate) fn new(agent: Agent, node: usize) -> OrderQueue {
        OrderQueue {
            pid: SharedPid::on_host(agent.clone()),
            agent,
            node,
            // Nothing is known to be full.
            free_bytes: AtomicU64::new(u64::MAX),
            turn: Arc::default(),
            end: Mutex::default(),
        }
    }

    pub(crate) fn pid(&self) -> &SharedPid {
        &self.pid
    }

    /// The host of the node, and the free space there for its data, in bytes.
    pub(crate) fn free_space(&self) -> (&str, u64) {
        (self.agent.host(), self.free_bytes.load(Ordering::Relaxed))
    }

    /// Carries out an order after the earlier ones. `T` is the type of its result.
    pub(crate) async fn execute<T>(self: &Arc<Self>, order: NodeOrder) -> Result<T, ClusterError>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let turn = self.next_turn().await;
        match order {
            // A node that has crashed never gets ready, and after the others, nobody would ask for the crash.
            NodeOrder::Ready | NodeOrder::Kill | NodeOrder::Stop | NodeOrder::End => {
                self.take_crash().map_or(Ok(()), Err)?;
            }
            NodeOrder::CutPower { .. } => self.lock().is_expected = true,
            _ => {}
        }
        match order.only_waits() {
            true => self.ask(order).await,
            false => self.finish(order, turn).await,
        }
    }

    /// Starts the process, unless an order has already done so whose caller had given up. Returns the crash
    /// of the last one instead if nobody knows of it yet.
    pub(crate) async fn start(self: &Arc<Self>) -> Result<(), ClusterError> {
        let turn = self.next_turn().await;
        if self.pid.get().is_some() {
            return Ok(());
        }
        match self.take_end() {
            Some(Err(crash)) => Err(crash),
            _ => self.finish(NodeOrder::Start, turn).await,
        }
    }

    async fn next_turn(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.turn).lock_owned().await
    }

    /// Sends an order and waits for its report, in a task of its own: even if the caller gives up, the host
    /// carries out the order, and the new state has to be known here.
    async fn finish<T>(
        self: &Arc<Self>,
        order: NodeOrder,
        turn: OwnedMutexGuard<()>,
    ) -> Result<T, ClusterError>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let queue = Arc::clone(self);
        let report = tokio::spawn(async move {
            let _turn = turn;
            queue.ask(order).await
        });
        report
            .await
            .unwrap_or_else(|panic| resume_unwind(panic.into_panic()))
    }

    /// Sends an order whose result does not matter.
    pub(crate) fn send(&self, order: NodeOrder) {
        let node = self.node;
        self.agent.send(Order::Node { node, order });
    }

    /// How the process has ended, if it was not asked to. Returned once.
    pub(crate) fn take_end(&self) -> Option<Result<Exit, ClusterError>> {
        std::mem::take(&mut *self.lock()).exit
    }

    /// The crash of the process, if nobody knows of it yet.
    fn take_crash(&self) -> Option<ClusterError> {
        self.lock().exit.take_if(|exit| exit.is_err())?.err()
    }

    /// Keeps asking whether the process has ended.
    pub(crate) async fn monitor(self: Arc<Self>) {
        loop {
            sleep(POLL_INTERVAL).await;
            let _turn = self.turn.lock().await;
            let is_expected = self.lock().is_expected;
            if !is_expected {
                self.ask_for_end().await;
            }
        }
    }

    /// Asks for the state of the node, after all earlier orders.
    pub(crate) async fn refresh(&self) {
        let _turn = self.turn.lock().await;
        self.ask_for_end().await;
    }

    async fn ask_for_end(&self) {
        if self.pid.get().is_none() {
            return;
        }
        let is_expected = self.lock().is_expected;
        let answer = self.ask::<Option<Result<i32, NodeError>>>(NodeOrder::EndedByItself);
        let exit = match answer.await {
            Ok(None) => return,
            Ok(Some(Ok(exit))) => Ok(Exit::from_raw(exit)),
            Ok(Some(Err(crash))) => Err(self.on_host(crash)),
            // Without its agent, the node has ended as well.
            Err(lost) => Err(lost),
        };
        self.pid.update(None, false);
        if !is_expected {
            self.lock().exit = Some(exit);
        }
    }

    async fn ask<T: DeserializeOwned>(&self, order: NodeOrder) -> Result<T, ClusterError> {
        let node = self.node;
        let report: NodeReport = self.agent.execute(Order::Node { node, order }).await?;
        self.pid.update(report.pid, report.is_paused);
        self.free_bytes.store(report.free_bytes, Ordering::Relaxed);
        let result = report.result.map_err(|error| self.on_host(error))?;
        serde_json::from_value(result).map_err(|error| {
            self.on_host(NodeError {
                what: format!("internal error: the result of an order cannot be read: {error}"),
                is_crash: false,
            })
        })
    }

    fn on_host(&self, error: NodeError) -> ClusterError {
        ClusterError::OnHost {
            host: self.agent.host().to_owned(),
            what: error.what,
            is_crash: error.is_crash,
        }
    }

    fn lock(&self) -> MutexGuard<'_, End> {
        self.end.lock().expect("no panic while the lock is held")
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use nix::unistd::Pid;
    use serde_json::{Value, json};
    use tokio::sync::Notify;
    use tokio::task::JoinSet;
    use tokio::time::timeout;

    use super::*;
    use crate::cluster::fake_host::fake_host;

    /// Orders for a node that is on a host named `db1`, which answers them with these reports.
    async fn orders<F, A>(answer: F) -> Arc<OrderQueue>
    where
        F: Fn(NodeOrder) -> A + Send + Sync + 'static,
        A: Future<Output = NodeReport> + Send + 'static,
    {
        let host = fake_host("db1", move |order| {
            let report = match order {
                Order::Node { order, .. } => Some(answer(order)),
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
        Arc::new(OrderQueue::new(agent, 0))
    }

    fn report(pid: Option<i32>, result: Value) -> NodeReport {
        NodeReport {
            pid,
            is_paused: false,
            free_bytes: 5,
            result: Ok(result),
        }
    }

    #[tokio::test]
    async fn a_node_that_ends_before_it_is_ready_is_reported_with_its_end() {
        let orders = orders(|order| async move {
            let crash = NodeError {
                what: "node n1 exited unexpectedly with exit code 3".to_owned(),
                is_crash: true,
            };
            match order {
                NodeOrder::Start => report(Some(7), Value::Null),
                NodeOrder::EndedByItself => report(None, json!(Some(Err::<i32, _>(crash)))),
                // It would wait in vain.
                _ => std::future::pending().await,
            }
        });
        let orders = orders.await;
        let mut guard = JoinSet::new();
        guard.spawn(Arc::clone(&orders).monitor());
        orders.start().await.unwrap();
        while orders.pid().get().is_some() {
            sleep(Duration::from_millis(1)).await;
        }
        let error = orders.execute::<()>(NodeOrder::Ready).await.unwrap_err();
        assert!(error.is_crash(), "{error}");
        assert_eq!(
            error.to_string(),
            "on db1: node n1 exited unexpectedly with exit code 3"
        );
        assert!(orders.take_end().is_none(), "it is reported once");
        assert_eq!(orders.free_space(), ("db1", 5));
    }

    #[tokio::test]
    async fn a_started_node_is_known_even_if_the_caller_has_given_up() {
        let started = Arc::new(Notify::new());
        let start = Arc::clone(&started);
        let orders = orders(move |order| {
            let start = Arc::clone(&start);
            async move {
                if matches!(order, NodeOrder::Start) {
                    start.notified().await;
                }
                report(Some(7), Value::Null)
            }
        });
        let orders = orders.await;
        let given_up = timeout(Duration::from_millis(50), orders.start()).await;
        assert!(given_up.is_err() && orders.pid().get().is_none());
        started.notify_one();
        orders.refresh().await;
        assert_eq!(orders.pid().get(), Some(Pid::from_raw(7)));
        // Not once more: that would wait for ever.
        orders.start().await.unwrap();
    }
}
