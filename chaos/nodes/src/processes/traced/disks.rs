//! Disks that stall, are slow, or return errors.
//!
//! A node may exit when its disk returns an error, unless its store file promises more. It is restarted when the fault is healed, and has
//! to come up. A process that runs on after a failed sync knows of the error, and is held to all that it acknowledges. The next process
//! does not, and may build on pages that only the cache has: once those are lost, the node counts as damaged.

use std::time::{Duration, Instant};

use judge::facts::{Cause, Deviation, FailedNode};
use record::Nanos;
use record::format::count;
use scenario::testbed::{DiskTrouble, Injection, Result, Testbed};
use storefile::model::OnDiskError;
use tracer::{Action, Hits, Report, Request, Rule, RuleId};

use super::super::{CRASH_CHECK_INTERVAL, process};
use super::{Processes, unseen};

/// Healing waits this long for a node that has met an error to exit.
const EXIT_WAIT: Duration = Duration::from_secs(1);
/// A node may take this much longer to exit, for instance to shut down in order.
const LATE_EXIT: Nanos = 10_000_000_000;

pub(super) struct TracedFault {
    trouble: DiskTrouble,
    /// Each target, with the process that it had.
    processes: Vec<(usize, Option<i32>)>,
}

/// A short write counts too, since many programs take it for a full disk.
fn fails_calls(rule: &Rule) -> bool {
    !matches!(rule.action, Action::Stall | Action::Slow { .. })
}

impl Processes {
    fn on_disk_error(&self) -> OnDiskError {
        self.cluster.kind().startup().map(|startup| startup.file().node.on_disk_error).unwrap_or_default()
    }

    pub(in crate::processes) async fn add_disk_rule(
        &mut self,
        mut trouble: DiskTrouble,
        injection: &mut Injection<'_>,
    ) -> Result {
        let (nodes, number) = (injection.nodes, injection.number);
        if let Action::IoError { seed } = &mut trouble.rule.action {
            *seed = injection.seed();
        }
        if fails_calls(&trouble.rule) && self.on_disk_error() != OnDiskError::Recovers {
            nodes.iter().for_each(|node| self.cluster.nodes()[*node].excuse.expect_disk_errors(true));
        }
        let processes = nodes.iter().map(|&node| (node, self.cluster.nodes()[node].pid())).collect();
        let request = Request::AddRule(RuleId::Fault(number), trouble.rule.clone());
        self.traced.disks.insert(number, TracedFault { trouble, processes });
        self.ask_tracers(nodes, |_| request.clone()).await.map(drop)
    }

    /// Removes the rule, records its hits, and restarts the nodes that it has ended.
    pub(in crate::processes) async fn remove_disk_rule(&mut self, injection: &mut Injection<'_>) -> Result {
        let number = injection.number;
        let Some(TracedFault { trouble, processes }) = self.traced.disks.remove(&number) else {
            return Ok(());
        };
        let reports =
            self.ask_tracers(injection.nodes, |_| Request::RemoveRule(RuleId::Fault(number))).await?;
        let (deadline, mut ended) = (Instant::now() + EXIT_WAIT, Vec::new());
        for ((node, pid), report) in processes.into_iter().zip(reports) {
            let (name, is_hit) = (self.name(node), report.hits.calls > 0);
            injection.add_evidence(
                is_hit,
                format!("the disk of {name}: {}", describe(&trouble.rule, &report.hits)),
            );
            if !is_hit || fails_calls(&trouble.rule) {
                unseen(&name, &report).into_iter().for_each(|limits| injection.notes(limits));
            }
            if !fails_calls(&trouble.rule) {
                continue;
            }
            if is_hit {
                self.await_exit(node, pid, deadline).await;
                self.traced.late_exits.insert(node, self.now() + LATE_EXIT);
            }
            if self.has_ended(node, pid, is_hit, injection).await? {
                ended.push(node);
            }
            // This ends the excuse of a node that has met no error.
            self.traced.late_exits.entry(node).or_insert(0);
            if trouble.evicts {
                self.evict(node, injection).await?;
            }
        }
        process::restart(&mut self.cluster, &ended, &self.monitor, &mut injection.evidence).await
    }

    async fn await_exit(&mut self, node: usize, pid: Option<i32>, deadline: Instant) {
        while self.cluster.nodes()[node].pid() == pid && Instant::now() < deadline {
            tokio::time::sleep(CRASH_CHECK_INTERVAL).await;
            self.check_for_crashes();
        }
    }

    /// Whether the node has exited, or was killed here because it needs a restart.
    async fn has_ended(
        &mut self,
        node: usize,
        pid: Option<i32>,
        is_hit: bool,
        injection: &mut Injection<'_>,
    ) -> Result<bool> {
        let (name, process) = (self.name(node), &self.cluster.nodes()[node]);
        let is_explained = self.traced.late_exits.contains_key(&node);
        if !is_explained && self.has_failing_disk(node) {
            return Ok(false);
        }
        match process.excuse.take_failure() {
            Some(failure) if is_explained => injection.deviates(
                Deviation::EndedAfterError,
                format!("{name} ended after a disk error, which is allowed: {failure}"),
            ),
            Some(failure) => {
                process.excuse.retract(&failure);
                let crash = FailedNode::exit(Some(name), self.clock.now(), failure);
                self.errors.failed_nodes.push(crash);
            }
            None if process.pid() != pid => return Ok(false),
            None if is_hit && self.on_disk_error() == OnDiskError::NeedsRestart => {
                self.cluster.node_mut(node).kill_if_running().await?;
                self.monitor.set_down(node, true);
                let what = format!(
                    "{name} was ended after a disk error (SIGKILL), because of `on_disk_error: needs-restart`"
                );
                injection.deviates(Deviation::EndedAfterError, what);
            }
            None => {
                injection.deviates(Deviation::KeptRunning, format!("{name} kept running"));
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn has_failing_disk(&self, node: usize) -> bool {
        let process = (node, self.cluster.nodes()[node].pid());
        let hits = |fault: &TracedFault| {
            fault.processes.iter().any(|hit| *hit == process || process == (hit.0, None))
        };
        self.traced.disks.values().any(|fault| fails_calls(&fault.trouble.rule) && hits(fault))
    }

    async fn evict(&mut self, node: usize, injection: &mut Injection<'_>) -> Result {
        let report = self.cluster.nodes()[node].ask_tracer(Request::Evict).await?;
        injection.notes(format!(
            "the page cache of {} dropped {} of failed syncs",
            self.name(node),
            count(report.bytes_dropped, "byte")
        ));
        self.excuse_failed_sync(node, &report, injection);
        Ok(())
    }

    /// Counts the node as damaged if it has just lost pages that an earlier process had failed to sync.
    pub(super) fn excuse_failed_sync(&mut self, node: usize, report: &Report, injection: &mut Injection<'_>) {
        if report.bytes_inherited == 0 {
            return;
        }
        let (process, bytes) = (&self.cluster.nodes()[node], count(report.bytes_inherited, "byte"));
        injection.deviates(
            Deviation::LostFailedSync,
            format!("{} lost {bytes} that an earlier process had failed to sync", process.name()),
        );
        process.excuse.set(Some(Cause::FailedSync));
        self.errors.damage.begin(process.name(), self.clock.now());
    }

    pub(in crate::processes) fn awaits_late_exits(&self) -> bool {
        !self.traced.late_exits.is_empty()
    }

    /// Restarts the nodes that have exited soon after a disk error, and ends the excuse of the others in time.
    pub(in crate::processes) async fn tend_late_exits(&mut self) {
        for (node, until) in self.traced.late_exits.clone() {
            let excuse = self.cluster.nodes()[node].excuse.clone();
            if self.has_failing_disk(node) {
                continue;
            }
            if excuse.expects_disk_errors()
                && excuse.take_failure().is_some()
                && let Err(error) =
                    process::restart(&mut self.cluster, &[node], &self.monitor, &mut Vec::new()).await
            {
                self.errors.add(&error, "a node could not be restarted after a disk error");
            }
            // Each descriptor of a file gets the error of a failed sync when it is next synced.
            if self.now() >= until
                && self.cluster.nodes()[node]
                    .ask_tracer(Request::Status)
                    .await
                    .is_ok_and(|report| report.owes_errors)
            {
                self.traced.late_exits.insert(node, self.now() + LATE_EXIT);
            } else if !excuse.expects_disk_errors() || self.now() >= until {
                excuse.expect_disk_errors(false);
                self.traced.late_exits.remove(&node);
            }
        }
    }
}

fn describe(rule: &Rule, hits: &Hits) -> String {
    let calls = match rule.operations[..] {
        [operation] => count(hits.calls, &operation.to_string()),
        _ => count(hits.calls, "call"),
    };
    let mut text = match rule.action {
        Action::Stall | Action::Break(_) => format!("{calls} held for {:.1?} in total", hits.held),
        Action::Slow { .. } => format!("{calls} delayed by {:.1?} in total", hits.held),
        Action::IoError { .. } => format!("{calls} failed with EIO"),
        Action::Full { .. } => format!("{calls} found no space"),
        Action::ShortWrite => format!("{calls} cut short"),
    };
    match (&hits.first, &rule.files) {
        (Some((operation, file)), _) => text += &format!(", first `{operation}` of {file}"),
        (None, Some(files)) => text += &format!(" on `{files}`"),
        (None, None) => {}
    }
    if hits.bytes_dropped > 0 {
        text += &format!("; the page cache takes {} for clean", count(hits.bytes_dropped, "unwritten byte"));
    }
    text
}
