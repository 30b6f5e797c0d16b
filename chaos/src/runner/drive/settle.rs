//! After the load: reads every key, writes once more, waits until all nodes agree, and reads the keys at each of them.

use std::sync::Arc;
use std::time::Duration;

use engine::{ReadBack, Unread};
use loadgen::{Client, FinalReads, Workload};
use reports::record::{CheckStatus, Nanos};
use stores::store::Allows;
use tokio::time::{Instant, sleep};

use super::{Driver, Failure, SETTLE_TIMEOUT, write_value};
use crate::clients::Clients;
use crate::monitor::SAMPLE_INTERVAL;
use crate::syntax::Within;
use crate::testbed::Processes;
use crate::verdict::{RunRecord, convergence_check, replicas};

/// The final reads end after this time without an answer. Keys that are not read by then stay unread.
pub(super) const FINAL_READS_TIMEOUT: Duration = Duration::from_secs(15);
/// How long to wait for convergence if no check sets a limit.
pub(super) const CONVERGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The value of the write after the load. A node that has it has all writes of the load.
const LAST_VALUE: &str = "last";

/// How the keys are read after the load.
pub(super) struct FinalReadPlan {
    pub(super) client: Client,
    /// The time for the first answer.
    pub(super) limit: Duration,
    /// Whether they are then read at each node.
    pub(super) at_nodes: bool,
}

/// The end of the load, from which the final reads continue the history.
pub(super) struct FinalReadInput {
    pub(super) workload: Arc<Workload>,
    pub(super) next_process: u64,
}

impl Driver<'_> {
    pub(super) async fn settle(
        &self,
        testbed: &Processes,
        final_read_input: &FinalReadInput,
        clients: &mut Clients,
        record: &mut RunRecord,
    ) -> Result<(), Failure> {
        let mut sessions = clients.finish_writing(Instant::now() + FINAL_READS_TIMEOUT).await;
        // If they never agree, the final reads and the check of convergence will show it.
        testbed.wait_until_settled(SETTLE_TIMEOUT).await;
        let (workload, process) = (&final_read_input.workload, final_read_input.next_process);
        let plan = match &self.own {
            Some(own) => self.wait_for_own_store(own, workload, record).await?,
            None => FinalReadPlan {
                client: self.client.clone(),
                limit: FINAL_READS_TIMEOUT,
                at_nodes: true,
            },
        };
        let from = self.clock.now();
        record.final_reads_from = Some(from);
        let keys = ReadBack::new(
            plan.client,
            Arc::clone(workload),
            self.keys.count(),
            self.clock,
            process,
        );
        let reads = keys
            .through_cluster((Instant::now() + plan.limit).into(), FINAL_READS_TIMEOUT)
            .await;
        // The sessions get no time of their own if the cluster has stopped answering.
        let time_left = if reads.unread.is_empty() {
            FINAL_READS_TIMEOUT
        } else {
            Duration::ZERO
        };
        self.record_reads(reads, record)?;
        sessions.final_reads(Instant::now() + time_left).await;
        if self.online.halt().is_some() {
            return Ok(());
        }
        if self.own.is_none() {
            self.wait_for_convergence(from, clients, record).await;
        }
        let must_agree =
            self.run.scenario.checks.converges != Within::Off && !self.guarantees.allows(Allows::Divergence);
        if plan.at_nodes && must_agree && record.final_write_acknowledged == Some(true) {
            let last = (self.keys.probe(), LAST_VALUE);
            let (reads, unread) = keys.at_nodes(self.node_readers()?, last).await;
            self.record_reads(reads, record)?;
            let notes = unread
                .iter()
                .filter_map(|(node, why)| self.unread_note(node, *why));
            record.errors.notes.extend(notes);
        }
        Ok(())
    }

    /// Says that the verdict does not cover the data of a node, unless no run of this store does.
    fn unread_note(&self, node: &str, why: Unread) -> Option<String> {
        let why = match why {
            Unread::NoReads if !self.service.serves_anywhere => return None,
            Unread::NoReads => "it answered no read".to_owned(),
            Unread::Behind => "it did not show the last write".to_owned(),
            Unread::Keys(keys) => format!("{} could not be compared", reports::count(keys, "key")),
        };
        Some(format!("the final reads at {node} are incomplete: {why}"))
    }

    fn record_reads(&self, reads: FinalReads, record: &mut RunRecord) -> Result<(), Failure> {
        record.final_integrity_errors += reads.integrity_errors;
        for event in reads.events {
            self.recorder.append(&event)?;
            // The checker keeps a violation.
            let _ = self.online.check_event(&event);
        }
        Ok(())
    }

    /// Writes once more after the load. Returns the index of that write, or nothing after `limit`.
    pub(super) async fn write_last(&self, client: &Client, limit: Duration) -> Option<u64> {
        write_value(self.run.scenario, client, (self.keys.probe(), LAST_VALUE), limit).await
    }

    /// Makes a last write, which every watch has to deliver, and waits until all nodes agree.
    async fn wait_for_convergence(&self, from: Nanos, clients: &mut Clients, record: &mut RunRecord) {
        let last = self.write_last(&self.client, FINAL_READS_TIMEOUT).await;
        record.final_write_acknowledged = Some(last.is_some());
        if let Some(index) = last {
            clients
                .catch_up(index, Instant::now() + FINAL_READS_TIMEOUT)
                .await;
        }
        let within = self.run.scenario.checks.converges.deadline();
        let within = within.unwrap_or(CONVERGE_TIMEOUT);
        let deadline = self.clock.instant_of(from) + within + 2 * SAMPLE_INTERVAL;
        let names = replicas(&self.service.names(), &self.guarantees, &self.monitor.samples());
        let converges = convergence_check(self.run.is_external());
        loop {
            let check = converges(&self.monitor.samples(), &names, from, within.as_nanos() as Nanos);
            if check.status == CheckStatus::Pass || std::time::Instant::now() > deadline {
                return;
            }
            sleep(SAMPLE_INTERVAL).await;
        }
    }
}
