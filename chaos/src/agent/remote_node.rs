//! A node beside an agent on another host.

use std::sync::Arc;

use loadgen::target::NodeSpec;
use tokio::task::JoinSet;

use super::OrderQueue;
use crate::agent::{Agent, Blueprint, NodeOrder};
use crate::cluster::{ClusterError, KeptCopy};

pub(crate) struct RemoteProcess {
    pub(crate) node_spec: NodeSpec,
    pub(crate) orders: Arc<OrderQueue>,
    copies: u32,
    /// Asks whether the process has ended.
    _guard: JoinSet<()>,
}

impl RemoteProcess {
    /// Prepares node number `node` of a cluster without starting it. `node_spec` is its place here.
    pub(crate) async fn prepare(
        agent: Agent,
        blueprint: Blueprint,
        node: usize,
        node_spec: NodeSpec,
    ) -> Result<RemoteProcess, ClusterError> {
        let orders = Arc::new(OrderQueue::new(agent, node));
        orders
            .execute::<()>(NodeOrder::Prepare(Box::new(blueprint)))
            .await?;
        let mut guard = JoinSet::new();
        guard.spawn(Arc::clone(&orders).monitor());
        Ok(RemoteProcess {
            node_spec,
            orders,
            copies: 0,
            _guard: guard,
        })
    }

    /// Has its agent copy its data, and keep the copy.
    pub(crate) async fn copy_data(&mut self) -> Result<KeptCopy, ClusterError> {
        self.copies += 1;
        let number = self.copies;
        self.orders.execute::<()>(NodeOrder::CopyData(number)).await?;
        Ok(KeptCopy {
            orders: Arc::clone(&self.orders),
            number,
        })
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::future::ready;
    use std::path::Path;

    use serde_json::json;

    use super::*;
    use crate::agent::{NodeError, NodeReport, Order};
    use crate::cluster::NodeProcess;
    use crate::cluster::fake_host::fake_host;

    /// Otherwise, the store would be accused of not having written something there.
    #[tokio::test]
    async fn a_log_that_cannot_be_read_is_not_empty() {
        let host = fake_host("db1", |order| {
            let report = NodeReport {
                pid: None,
                is_paused: false,
                free_bytes: u64::MAX,
                result: Err(NodeError {
                    what: "node n1: its log cannot be read".to_owned(),
                    is_crash: false,
                }),
            };
            ready(match order {
                Order::Node { .. } => json!(report),
                _ => json!(0),
            })
        });
        let host = host.await;
        let agent = Agent::start(&host.name, host.command).await.unwrap();
        let process = RemoteProcess {
            node_spec: NodeSpec::new(Path::new("nodes"), "n1".to_owned(), &[1]),
            orders: Arc::new(OrderQueue::new(agent, 0)),
            copies: 0,
            _guard: JoinSet::new(),
        };
        let error = NodeProcess::from(process).read_log().await;
        let error = error.unwrap_err().to_string();
        assert_eq!(error, "on db1: node n1: its log cannot be read");
    }
}
