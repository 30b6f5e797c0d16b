//! The probes of each node's services, on real processes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use engine::auxiliary::{Request, Response};
use engine::client::{Call, Client};
use judge::RunRecord;
use nodes::processes::Processes;
use record::Event;
use scenario::probes::{ProbeClients, Prober, Reply};
use scenario::store::Assumption;
use scenario::testbed::{Service, Testbed};
use scenario::{AtEachNode, Reads, Scenario, Services};
use stores::target::{RangeOptions, Target};
use tonic::Status;

use super::connections::node_client;
use super::{Driver, Failure, ProbeWrite, attempt_timeout};
use crate::clients::{Node, single_call};
use crate::run::recorder::ClientRecorder;

/// For each node: its address, and a client that asks no other one.
pub(super) struct NodeClients {
    nodes: Vec<(String, Client)>,
    /// What makes the store's own clients for watches and scans, if it has such.
    ranges: (Arc<dyn Target>, RangeOptions),
    /// The timeout of the workload, which suits a slow store too.
    timeout_min: Duration,
    sink: Arc<ClientRecorder>,
}

/// What each node does for its clients. A built-in client knows that of its store. Otherwise the new cluster shows it: `serving` of its
/// nodes have answered reads, and each is asked to write this key.
pub(super) async fn at_each_node(
    scenario: &Scenario,
    service: &Service,
    clients: &[(String, Client)],
    serving: usize,
    key: &str,
) -> AtEachNode {
    let store = &scenario.cluster.target;
    if scenario.tolerance().is_reference {
        return AtEachNode::REFERENCE;
    }
    let reads = serving == clients.len();
    let mut writes = reads && service.serves_anywhere && !store.has_shards();
    if store.file().is_some_and(|file| file.client.builtin.is_none()) && scenario.services() != Services::None
    {
        for (_, client) in clients {
            let write = ProbeWrite::new(client, key, attempt_timeout(scenario));
            writes = writes && write.attempt().await.is_ok();
        }
    }
    AtEachNode {
        reads,
        usual_reads: service.serves_anywhere || !store.assumes(Assumption::LocalReads),
        writes,
    }
}

impl Driver<'_> {
    pub(super) fn prober(&self) -> Result<Prober<NodeClients>, Failure> {
        let (scenario, service) = (self.run.scenario, &self.service);
        let reads = if self.at_each_node.usual_reads { Reads::Linearizable } else { Reads::Serializable };
        let nodes = service.nodes.iter().map(|node| {
            let client = node_client(scenario, service, node, service.target.clone(), reads)?;
            Ok((node.endpoint.clone(), client))
        });
        let clients = NodeClients {
            nodes: nodes.collect::<Result<_, Failure>>()?,
            ranges: (Arc::clone(&service.target), self.range_options()),
            timeout_min: attempt_timeout(scenario),
            sink: Arc::new(self.sink()),
        };
        let plan = scenario.probe_plan(self.run.place, &self.guarantees, self.at_each_node);
        Ok(Prober::new(clients, plan, &self.keys.of_services()))
    }

    /// Runs the last round, unless the final reads have shown already that the cluster or a node does not serve.
    pub(super) async fn probe_services(
        &self,
        prober: &mut Prober<NodeClients>,
        testbed: &mut Processes,
        record: &RunRecord,
    ) {
        let serves = record.final_write_acknowledged == Some(true)
            && record.were_nodes_read(&self.run.scenario.brief(record));
        if serves && self.online.halt().is_none() {
            let scenario = self.run.scenario;
            let brief = &scenario.brief(record);
            let deadline = record.recovery_limit(brief).max(record.convergence_limit(brief));
            if scenario.is_drill() {
                prober.leave_out(&record.overdue_nodes);
            }
            prober.last_round(testbed, deadline.unwrap_or_default()).await;
        }
    }
}

impl ProbeClients<Processes> for NodeClients {
    async fn request(
        &mut self,
        _: &mut Processes,
        node: usize,
        request: Request,
        timeout: Duration,
    ) -> Result<Response, Status> {
        let (address, timeout) = (&self.nodes[node].0, timeout.max(self.timeout_min));
        // A new connection, which no earlier fault has broken.
        let (target, options) = &self.ranges;
        let node = Node::new(target.ranges(address, options), address, timeout);
        single_call(node, request, timeout, self.sink.clock, self.sink.clone()).await
    }

    async fn execute(&mut self, _: &mut Processes, node: usize, call: &Call, timeout: Duration) -> Reply {
        let until = Instant::now() + timeout.max(self.timeout_min);
        let result = self.nodes[node].1.execute(call, until).await;
        Reply { outcome: result.outcome, term: result.term }
    }

    fn record(&mut self, _: &mut Processes, event: Event) {
        // The run notices if it has to stop.
        let _ = self.sink.record(event);
    }

    fn may_be_damaged(&self, testbed: &Processes, node: usize) -> bool {
        testbed.damage().lasts(&testbed.name(node))
    }
}
