//! The additional clients of a run: the client of the groups, and the clients that ask a single node.

use std::sync::Arc;
use std::time::Duration;

use engine::NodeReader;
use engine::client::{Client, ClientOptions};
use engine::run::GroupLoad;
use nodes::processes::Processes;
use record::NodeInfo;
use scenario::testbed::Service;
use scenario::{Reads, Scenario};
use storefile::guarantees::Guarantees;
use stores::target::Target;

use super::{Driver, Failure, client_options, connect, connect_with};

/// Timeout of the probe that learns the nodes' own names.
const INTRODUCTION_TIMEOUT: Duration = Duration::from_secs(1);

impl Driver<'_> {
    /// The client of the load, and its groups if it has any.
    pub(super) async fn load_clients(&self) -> Result<(Client, Option<GroupLoad>), Failure> {
        let (scenario, groups) = (self.run.scenario, self.run.scenario.client_groups());
        let reads = scenario.workload.reads;
        if groups.is_empty() {
            return match reads {
                Reads::Linearizable => Ok((self.client.clone(), None)),
                reads => Ok((connect(scenario, &self.service, reads)?, None)),
            };
        }
        let options = ClientOptions {
            // A silent connection is closed after twice this time.
            timeout: scenario.longest_timeout(),
            ..client_options(scenario, &self.service, reads)
        };
        let client = connect_with(self.service.target.clone(), &self.service, options)?;
        if client.target().gives_leader_hints() {
            // Otherwise a hint at one of these nodes would be taken for a node that has joined, and its proxy be bypassed.
            client.probe_all(INTRODUCTION_TIMEOUT).await;
        }
        let monitor = self.monitor.clone();
        let positions =
            Vec::from_iter((0..self.service.nodes.len()).map(|node| self.service.position_for_clients(node)));
        let load = GroupLoad {
            groups,
            shape: monitor.load_shape().clone(),
            leader: Box::new(move || *positions.get(monitor.leader()?)?),
        };
        Ok((client, Some(load)))
    }

    /// A reader for each replica. It has the strongest reads, and local reads, which a follower may serve too.
    pub(super) fn node_readers(&self) -> Result<Vec<NodeReader>, Failure> {
        let (scenario, service) = (self.run.scenario, &self.service);
        let replicas = self.replicas();
        let strongest = self.strongest_target.clone().unwrap_or_else(|| service.target.clone());
        // A gateway answers for the replicas behind it.
        let nodes = service
            .for_clients
            .iter()
            .filter(|node| replicas.contains(&node.id) || !scenario.kinds().is_empty());
        let readers = nodes.map(|node| {
            let clients = vec![
                node_client(scenario, service, node, strongest.clone(), Reads::Linearizable)?,
                node_client(scenario, service, node, service.target.clone(), Reads::Serializable)?,
            ];
            let name = node.id.clone();
            Ok(NodeReader { name, clients })
        });
        readers.collect()
    }
}

/// A client that asks one node, once.
pub(super) fn node_client(
    scenario: &Scenario,
    service: &Service,
    node: &NodeInfo,
    target: Arc<dyn Target>,
    reads: Reads,
) -> Result<Client, Failure> {
    let options = ClientOptions {
        connections: service.connections.min(1),
        retries: Some(0),
        names: vec![node.id.clone()],
        dial_hints: false,
        ..client_options(scenario, service, reads)
    };
    Ok(Client::of(target, &[&node.endpoint], options)?)
}

/// The protocol with the strongest reads of the store, if the reads of the load are weaker.
pub(super) fn strongest_target(testbed: &Processes, guarantees: &Guarantees) -> Option<Arc<dyn Target>> {
    let settings = guarantees.strongest_read?.iter();
    let settings = settings.map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
    let target = testbed.cluster().target_with(settings.collect());
    Some(target.expect("a store knows the settings of its own clients"))
}
