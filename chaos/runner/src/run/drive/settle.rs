//! After the load: reads every written key, writes once more, waits until all nodes agree, and reads the keys at each of them.
//!
//! The run does not wait for a node that has crashed and is still down, since nobody would start it again, nor for one that has missed its
//! deadline after an episode already. A store that may lose writes gets time to agree on one leader, because a second leader would give
//! stale final reads.

use std::sync::Arc;
use std::time::Duration;

use engine::client::Client;
use engine::history::FinalReads;
use engine::workload::Workload;
use engine::{ReadBack, ReadPace};
use judge::agreement::Comparison;
use judge::node_reads::Unread;
use judge::{CONVERGE_TIMEOUT, RunRecord, have_converged};
use nodes::processes::Processes;
use record::{Nanos, NodeSample};
use scenario::monitor::SAMPLE_INTERVAL;
use scenario::store::Assumption;
use scenario::testbed::Testbed;
use tokio::time::{Instant, sleep};

use super::{Driver, Failure, SETTLE_TIMEOUT, write_value};
use crate::clients::Clients;

/// The final reads end after this time without an answer. Keys that are not read by then stay unread.
pub(super) const FINAL_READS_TIMEOUT: Duration = Duration::from_secs(15);
/// The time for followers to apply the last writes of the load, however long ago the last fault was.
const SETTLE_TIME_MIN: Duration = Duration::from_secs(5);
/// The value of the write after the load. A node that has it has all writes of the load.
pub(super) const LAST_VALUE: &str = "last";
/// Enough for ZooKeeper, whose digest of a write counts from the next one on.
const WRITES_PER_DIGEST: u64 = stores::zookeeper::DIGEST_INTERVAL + 2;
/// A digest that an idle node has not reported after this time needs further writes.
const DIGEST_PATIENCE: Nanos = 1_000_000_000;
/// If it is still missing after this time, the nodes are compared by reads.
const DIGEST_TIMEOUT: Nanos = 5_000_000_000;

/// Whether the nodes can be compared by their digests.
#[derive(PartialEq, Eq)]
enum Digests {
    Reported,
    Missing,
}

/// How the keys are read after the load.
pub(super) struct FinalReadPlan {
    pub(super) client: Client,
    /// The timeout for the first response.
    pub(super) limit: Duration,
    /// Whether the keys are then also read at each node.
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
        if testbed.has_crashed_for_good() && !self.takes_a_write().await {
            return Ok(());
        }
        let mut sessions = clients.finish_writing(Instant::now() + FINAL_READS_TIMEOUT).await;
        // If the nodes never agree on a leader, the final reads and the check of convergence will show it.
        testbed.wait_until_settled(self.time_to_settle(testbed, record)).await;
        let (workload, process) = (&final_read_input.workload, final_read_input.next_process);
        let damage = testbed.damage();
        let has_exact_samples = self.run.scenario.assumes(Assumption::ExactSamples);
        let plan = if has_exact_samples {
            FinalReadPlan { client: self.client.clone(), limit: self.timeout_after_load(), at_nodes: true }
        } else {
            self.wait_before_final_reads(testbed, workload, clients, record).await?
        };
        let from = self.clock.now();
        record.final_reads_from = Some(from);
        let keys = ReadBack::new(
            plan.client,
            Arc::clone(workload),
            self.keys.written(),
            self.clock,
            process,
            self.read_pace(),
        );
        let reads = keys.through_cluster((Instant::now() + plan.limit).into(), FINAL_READS_TIMEOUT).await;
        // The sessions get no time of their own if the cluster has stopped answering.
        let time_left = if reads.unread.is_empty() { FINAL_READS_TIMEOUT } else { Duration::ZERO };
        self.record_reads(reads, record)?;
        sessions.final_reads(Instant::now() + time_left).await;
        record.has_read_back = true;
        if self.online.halt().is_some() {
            return Ok(());
        }
        if has_exact_samples {
            let since = Instant::now().into();
            if self.wait_for_convergence(testbed, from, clients, record).await == Digests::Missing {
                let limit = record.convergence_deadline(&self.run.scenario.brief(record)).limit;
                let readers = self.readers(damage, record)?;
                let reads = readers.compare(&self.all_keys(workload), limit).await;
                record.comparison = Some(Comparison::Reads(reads));
            }
            if record.final_write_acknowledged == Some(true) {
                record.node_reads = self.wait_for_nodes(since, damage, record).await?;
            }
        }
        if plan.at_nodes
            && record.must_agree(&self.run.scenario.brief(record))
            && record.final_write_acknowledged == Some(true)
        {
            let (reads, unread) = keys.at_nodes(self.node_readers()?, self.keys.probe(), LAST_VALUE).await;
            self.record_reads(reads, record)?;
            record.node_reads.unread = unread.into_iter().map(|(node, why)| (node, recorded(why))).collect();
        }
        Ok(())
    }

    async fn takes_a_write(&self) -> bool {
        super::ProbeWrite::new(&self.client, self.keys.probe(), self.client.timeout()).attempt().await.is_ok()
    }

    /// A slow store gets fewer final reads at a time, and one with gRPC more, unless others use it too.
    pub(super) fn read_pace(&self) -> ReadPace {
        let (scenario, target) = (self.run.scenario, &self.service.target);
        let mut nodes = self.service.nodes.iter();
        let has_grpc =
            target.codec(None).is_none() && nodes.all(|node| target.carrier(&node.endpoint).is_none());
        if self.is_slow {
            ReadPace::Slow { clients: scenario.total_clients().into(), timeout: scenario.workload.timeout.0 }
        } else if has_grpc && !self.run.is_external() {
            ReadPace::Multiplexed
        } else {
            ReadPace::Usual
        }
    }

    /// What is left of the time in which the nodes are to agree on a leader. It counts from the last healing, like the deadline.
    fn time_to_settle(&self, testbed: &Processes, record: &RunRecord) -> Duration {
        // A second leader would give stale final reads.
        if self.guarantees.may_fork() {
            return SETTLE_TIMEOUT;
        }
        // A cluster that lacks a node never settles, but a follower that lags would give stale final reads.
        if !testbed.staying_down().is_empty() {
            return SETTLE_TIME_MIN;
        }
        if record.missed_wait().is_some() {
            return Duration::ZERO;
        }
        let healed = record.windows.iter().filter_map(|window| window.healed).max();
        let spent = self.clock.instant_of(healed.unwrap_or(record.load.ended)).elapsed();
        SETTLE_TIMEOUT.saturating_sub(spent).max(SETTLE_TIME_MIN)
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
        write_value(self.run.scenario, client, self.keys.probe(), LAST_VALUE, limit).await
    }

    /// Makes the last write, and waits until every watch has delivered it. Returns whether it was acknowledged within `limit`.
    pub(super) async fn write_for_watches(
        &self,
        testbed: &Processes,
        limit: Duration,
        clients: &mut Clients,
        record: &mut RunRecord,
    ) -> bool {
        let last = self.write_last(&self.client, limit).await;
        record.final_write_acknowledged = Some(last.is_some());
        if let Some(index) = last {
            let exited = testbed.staying_down().into_iter();
            record.exited_nodes = exited.map(|node| testbed.name(node)).collect();
            record.overdue_nodes = self.overdue_nodes(record).await;
            clients.catch_up(index, Instant::now() + FINAL_READS_TIMEOUT).await;
        }
        last.is_some()
    }

    /// Makes the last write, and waits until all nodes agree.
    async fn wait_for_convergence(
        &self,
        testbed: &Processes,
        from: Nanos,
        clients: &mut Clients,
        record: &mut RunRecord,
    ) -> Digests {
        let serves = self.write_for_watches(testbed, FINAL_READS_TIMEOUT, clients, record).await;
        let within = record.convergence_limit(&self.run.scenario.brief(record));
        let within = within.unwrap_or(CONVERGE_TIMEOUT);
        let deadline = self.clock.instant_of(from) + within + 2 * SAMPLE_INTERVAL;
        let names = self.replicas();
        let names = record.awaited(testbed.damage().sound(&names));
        let mut writes_left = WRITES_PER_DIGEST;
        // The reference store always has a digest.
        let may_read = self.run.scenario.cluster.target.file().is_some();
        let (began, is_still_out) = (self.clock.now(), !serves && record.missed_wait().is_some());
        loop {
            let samples = self.monitor.samples();
            if have_converged(&samples, &names, from, within, self.run.is_external()) {
                return Digests::Reported;
            }
            let is_over = is_still_out || std::time::Instant::now() > deadline;
            let since = if is_over { began } else { began + DIGEST_TIMEOUT };
            if may_read && serves && lack_digests(&samples, &names, since) {
                return Digests::Missing;
            }
            if is_over {
                return Digests::Reported;
            }
            if only_a_digest_is_missing(&samples, &names, from + DIGEST_PATIENCE) {
                for _ in 0..std::mem::take(&mut writes_left) {
                    let left = deadline.saturating_duration_since(std::time::Instant::now());
                    self.write_last(&self.client, left).await;
                }
            }
            sleep(SAMPLE_INTERVAL).await;
        }
    }
}

/// Whether a node answers at `since` or later, but has reported no digest in the [`DIGEST_TIMEOUT`] before its last answer.
fn lack_digests(samples: &[NodeSample], nodes: &[String], since: Nanos) -> bool {
    nodes.iter().any(|node| {
        let mut own = samples.iter().rev().filter(|sample| sample.node == *node).peekable();
        let Some(last) = own.peek().filter(|last| last.time >= since).map(|last| last.time) else {
            return false;
        };
        own.take_while(|sample| sample.time + DIGEST_TIMEOUT >= last)
            .all(|sample| sample.is_answer() && sample.digest.is_none())
    })
}

/// Whether all nodes have reported the same index from `since` on, but not all a digest, although the store has digests.
fn only_a_digest_is_missing(samples: &[NodeSample], nodes: &[String], since: Nanos) -> bool {
    let latest = |node: &String| {
        let sample = samples.iter().rfind(|sample| sample.node == *node)?;
        (sample.time >= since && sample.is_answer()).then_some(sample)
    };
    nodes.iter().map(latest).collect::<Option<Vec<_>>>().is_some_and(|latest| {
        latest.iter().all(|sample| sample.applied == latest[0].applied)
            && latest.iter().any(|sample| sample.digest.is_none())
            && samples.iter().any(|sample| sample.digest.is_some())
    })
}

fn recorded(why: engine::Unread) -> Unread {
    match why {
        engine::Unread::NoReads => Unread::NoReads,
        engine::Unread::Behind => Unread::Behind,
        engine::Unread::Keys(keys) => Unread::Uncompared(keys),
    }
}

#[cfg(test)]
mod tests {
    use record::Role;

    use super::*;

    #[test]
    fn a_node_lacks_a_digest_once_it_has_answered_without_one_for_a_while() {
        let second = 1_000_000_000;
        let samples = |digest_at| {
            Vec::from_iter((0..=10).map(|at| NodeSample {
                digest: (at == digest_at).then(|| "a".to_owned()),
                ..NodeSample::bare("n1", at * second, Role::Follower)
            }))
        };
        let nodes = ["n1".to_owned()];
        assert!(lack_digests(&samples(2), &nodes, 10 * second));
        assert!(!lack_digests(&samples(2), &nodes, 11 * second), "it is too early");
        assert!(!lack_digests(&samples(7), &nodes, 10 * second));
    }

    #[test]
    fn further_writes_are_only_for_idle_nodes_of_a_store_with_digests() {
        let sample = |node, applied, digest: Option<&str>| NodeSample {
            applied,
            digest: digest.map(str::to_owned),
            ..NodeSample::bare(node, 10, Role::Follower)
        };
        let nodes = ["n1", "n2"].map(str::to_owned);
        let is_missing = |first, second, since| only_a_digest_is_missing(&[first, second], &nodes, since);
        let whole = || sample("n1", 5, Some("a"));
        assert!(is_missing(whole(), sample("n2", 5, None), 10));
        assert!(!is_missing(whole(), sample("n2", 5, None), 11), "it is too early");
        assert!(!is_missing(whole(), sample("n2", 4, None), 10), "n2 still catches up");
        assert!(!is_missing(sample("n1", 5, None), sample("n2", 5, None), 10));
    }
}
