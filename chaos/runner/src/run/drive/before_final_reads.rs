//! Without the assumption `exact-samples`, the final reads wait until the nodes agree.

use std::sync::Arc;
use std::time::Instant;

use analysis::timeline::DamageLog;
use engine::client::{ClientOptions, Route};
use engine::workload::Workload;
use judge::agreement::Comparison;
use judge::{ClientBreak, RunRecord};
use nodes::processes::Processes;
use record::Nanos;
use scenario::Reads;

use super::agreement::{READ_TIMEOUT, Readers, compare_digests};
use super::settle::{FINAL_READS_TIMEOUT, FinalReadPlan};
use super::{Driver, Failure, attempt_timeout, client_options, connect, connect_with, node_reads};
use crate::clients::Clients;

impl Driver<'_> {
    /// Before the final reads, which could be stale otherwise: waits for a write, and until the nodes agree.
    pub(super) async fn wait_before_final_reads(
        &self,
        testbed: &Processes,
        workload: &Workload,
        clients: &mut Clients,
        record: &mut RunRecord,
    ) -> Result<FinalReadPlan, Failure> {
        let (scenario, limit) = (self.run.scenario, self.timeout_after_load());
        let damage = testbed.damage();
        let mut serves = self.write_for_watches(testbed, limit, clients, record).await;
        if !serves && self.serves_new_client().await? {
            serves = true;
            // It is unknown when the client broke, so the break covers the whole run.
            record.client_breaks.push(ClientBreak {
                    from: 0,
                    until: self.clock.now(),
                    what: "the client program got no write acknowledged after the faults, but did at once when it was started again; \
                           it probably does not reconnect: make it open a new connection after an error"
                        .to_owned(),
                });
        }
        let deadline = record.convergence_deadline(&scenario.brief(record));
        let nodes = self.replicas();
        let keys = self.all_keys(workload);
        let (sound, since) = (record.awaited(damage.sound(&nodes)), Instant::now());
        let readers = self.readers(damage, record)?;
        let comparison = if !serves {
            Comparison::NotServing
        } else if let Some(mut digests) =
            compare_digests(&self.monitor, &sound, self.clock.now(), deadline.limit).await
        {
            if readers.all_serve() && digests.needs_confirmation(&deadline, &self.monitor.samples()) {
                digests.by_reads = Some(Box::new(readers.compare(&keys, READ_TIMEOUT).await));
            }
            Comparison::Digests(digests)
        } else {
            Comparison::Reads(readers.compare(&keys, deadline.limit).await)
        };
        if serves {
            record.node_reads = self.wait_for_nodes(since, damage, record).await?;
        }
        let at_nodes = comparison.needs_reads_at_nodes(
            &deadline,
            &self.monitor.samples(),
            &self.guarantees,
            sound == nodes,
        );
        record.comparison = Some(comparison);
        // If the nodes still differ, the leader is the least likely to be behind.
        let options = ClientOptions {
            read_route: self
                .monitor
                .leader()
                .filter(|_| !scenario.cluster.target.has_shards())
                .and_then(|leader| self.service.position_for_clients(leader))
                .map(Route::Endpoint),
            ..client_options(scenario, &self.service, Reads::Linearizable)
        };
        let client = connect_with(self.service.target.clone(), &self.service, options)?;
        Ok(FinalReadPlan {
            client,
            limit: if serves { limit } else { FINAL_READS_TIMEOUT },
            // No node has all keys.
            at_nodes: at_nodes && !scenario.cluster.target.has_shards(),
        })
    }

    pub(super) fn all_keys(&self, workload: &Workload) -> Vec<Arc<str>> {
        self.keys.written().into_iter().map(|key| workload.key(key)).collect()
    }

    pub(super) fn readers(&self, damage: &DamageLog, record: &RunRecord) -> Result<Readers, Failure> {
        let clients = node_reads::clients(self.run.scenario, &self.service)?;
        Ok(Readers::new(clients, self.serving, damage, &record.overdue_nodes, self.is_slow))
    }

    /// Whether a client program gets a write acknowledged at once if it is started again: with the time for one attempt at each node.
    async fn serves_new_client(&self) -> Result<bool, Failure> {
        if !self.service.target.restart_client().await {
            return Ok(false);
        }
        let scenario = self.run.scenario;
        let client = connect(scenario, &self.service, Reads::Linearizable)?;
        let limit = attempt_timeout(scenario) * self.service.nodes.len() as u32;
        Ok(self.write_last(&client, limit).await.is_some())
    }

    /// The times so far in which the client program did not work.
    pub(super) fn client_breaks(&self) -> Vec<ClientBreak> {
        let breaks = self.service.target.client_breaks().into_iter();
        let breaks = breaks.map(|one| ClientBreak {
            from: self.clock.nanos_of(one.from),
            until: one.until.map_or(Nanos::MAX, |until| self.clock.nanos_of(until)),
            what: one.what,
        });
        breaks.collect()
    }
}
