//! What differs in a run on a user's store file: its times are measured, and the final reads wait until the nodes agree.

use std::time::Duration;

use loadgen::{ClientOptions, Route, Workload};
use record::{CheckStatus, Nanos};
use storefile::StoreFile;
use stores::store::Allows;

use super::agreement::{Readers, agreement, compare_digests};
use super::connections::node_client;
use super::settle::{CONVERGE_TIMEOUT, FINAL_READS_TIMEOUT, FinalReadPlan};
use super::{Driver, Failure, attempt_timeout, client_options, connect, connect_with};
use crate::fault::{Deadline, Pacer, Patience, PlannedFault};
use crate::scenario::{Reads, ScenarioSpec};
use crate::syntax::Within;
use crate::testbed::Service;
use crate::verdict::{ClientBreak, OwnStore, RunRecord, replicas};

/// The most by which a load is prolonged.
pub(super) const PROLONGATION_MAX: Duration = Duration::from_secs(3600);
/// A scenario whose last fault ends later than this before its load does not want writes after it.
const RECOVERY_TIME_MIN: Duration = Duration::from_millis(500);

/// The parts of a run that only a store file needs.
pub(super) struct OwnRun {
    pub(super) pacer: Pacer,
    readers: Readers,
}

impl OwnRun {
    /// For a cluster that has taken `start` until it accepted a write to the key `probe`.
    pub(super) async fn new(
        file: &StoreFile,
        scenario: &ScenarioSpec,
        service: &Service,
        (probe, start): (&str, Duration),
    ) -> Result<OwnRun, Failure> {
        let within = scenario.checks.recovers_within;
        let in_file = file.recovery_time().zip(file.recovers_within.as_ref());
        let in_file = in_file.map(|(limit, field)| Deadline::written(limit, &file.cite(field.location())));
        let patience = Patience::new(written(within).or(in_file), start);
        let pacer = Pacer::new(patience.with_failover_time(scenario.failover_time.map(|time| time.0)));
        if within == Within::ADAPTIVE {
            pacer.adapt(scenario.tolerance().fails_over);
        }
        let clients = service.nodes.iter().map(|node| {
            let client = node_client(
                scenario,
                service,
                node,
                (service.target.clone(), Reads::Linearizable),
            )?;
            Ok((node.id.clone(), client))
        });
        let clients = clients.collect::<Result<_, Failure>>()?;
        let readers = Readers::new(clients, probe).await;
        Ok(OwnRun { pacer, readers })
    }
}

/// The deadline that the scenario has in figures.
fn written(within: Within) -> Option<Deadline> {
    let limit = within.deadline().filter(|_| !within.is_measured())?;
    Some(Deadline::written(limit, "the scenario"))
}

impl Driver<'_> {
    /// Waits until a load that began at `begin` may end. Any other load ends by itself.
    pub(super) async fn end_of_load(&self, begin: Nanos, plan: &[PlannedFault]) {
        let Some(own) = &self.own else {
            return std::future::pending().await;
        };
        let duration = self.run.scenario.duration.0;
        let last = plan.iter().map(PlannedFault::end).max();
        let awaits_recovery = last.is_some_and(|last| last + RECOVERY_TIME_MIN <= duration);
        own.pacer
            .end_of_load(self.clock, begin + duration.as_nanos() as Nanos, awaits_recovery)
            .await;
    }

    /// Before the final reads, which could be stale otherwise: waits for a write, and until the nodes agree.
    pub(super) async fn wait_for_own_store(
        &self,
        own: &OwnRun,
        workload: &Workload,
        record: &mut RunRecord,
    ) -> Result<FinalReadPlan, Failure> {
        let (scenario, patience) = (self.run.scenario, own.pacer.patience());
        let limit = if own.pacer.has_missed_deadline(self.clock.now()) {
            FINAL_READS_TIMEOUT
        } else {
            patience.recovery().limit.max(FINAL_READS_TIMEOUT)
        };
        let mut serves = self.write_last(&self.client, limit).await.is_some();
        record.final_write_acknowledged = Some(serves);
        if !serves && self.serves_new_client().await? {
            serves = true;
            if let Some(store) = &mut record.own_store {
                // Nobody knows since when.
                store.breaks.push(ClientBreak {
                    from: 0,
                    until: self.clock.now(),
                    what: "the client program got no write acknowledged after the faults, but did at once when it was started again; \
                           it probably does not reconnect: make it open a new connection after an error"
                        .to_owned(),
                });
            }
        }
        let deadline = match written(scenario.checks.converges) {
            Some(deadline) => deadline,
            None if self.guarantees.allows(Allows::Divergence)
                || scenario.checks.converges == Within::Off =>
            {
                Deadline {
                    limit: CONVERGE_TIMEOUT,
                    why: format!("{} s, since the nodes need not agree", CONVERGE_TIMEOUT.as_secs()),
                }
            }
            None => patience.measured(),
        };
        let nodes = replicas(&self.service.names(), &self.guarantees, &self.monitor.samples());
        let keys: Vec<_> = (0..self.keys.count()).map(|key| workload.key(key)).collect();
        let mut were_read = false;
        let agreed = if !serves {
            agreement(CheckStatus::Skipped, "the store does not serve".to_owned())
        } else if let Some(agreed) = compare_digests(&self.monitor, &nodes, self.clock.now(), &deadline).await
        {
            own.readers.confirm(agreed, &keys).await
        } else {
            were_read = true;
            own.readers.compare(&keys, &deadline).await
        };
        let at_nodes = match agreed.check.status {
            CheckStatus::Pass => !were_read,
            // If its reads may be stale, a node that differs may only be late.
            CheckStatus::Liveness => !self.guarantees.allows(Allows::StaleReads),
            _ => false,
        };
        if let Some(store) = &mut record.own_store {
            store.agreement = Some(agreed);
        }
        // If the nodes still differ, the leader is the least likely to be behind.
        let options = ClientOptions {
            read_route: self.monitor.leader().map(Route::Endpoint),
            ..client_options(scenario, &self.service, Reads::Linearizable)
        };
        let client = connect_with(self.service.target.clone(), &self.service, options)?;
        Ok(FinalReadPlan {
            client,
            limit: if serves { limit } else { FINAL_READS_TIMEOUT },
            at_nodes,
        })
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

    /// What the verdict needs after a load of this length.
    pub(super) fn own_store(&self, length: Nanos) -> Option<OwnStore> {
        let own = self.own.as_ref()?;
        Some(OwnStore {
            recovery: own.pacer.patience().recovery(),
            waited: length.saturating_sub(self.run.scenario.duration.0.as_nanos() as Nanos),
            agreement: None,
            breaks: Vec::new(),
        })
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
