//! Power cuts: the nodes are killed, and their tracers undo what was not durable.

use std::time::{Duration, Instant};

use judge::facts::Deviation;
use scenario::testbed::{Injection, PowerCut, Result, Testbed};
use tracer::{Action, Model, Operation, Request, Rule, RuleId};

use super::super::process;
use super::{Processes, unseen};

/// A power cut waits at most this long for a sync, so that it falls between a write and its sync.
const SYNC_WAIT_MAX: Duration = Duration::from_millis(200);
const POLL_INTERVAL: Duration = Duration::from_millis(4);

impl Processes {
    pub(in crate::processes) async fn cut_traced_power(
        &mut self,
        torn: bool,
        model: Model,
        injection: &mut Injection<'_>,
    ) -> Result {
        let (nodes, rule, leader) = (injection.nodes, RuleId::Fault(injection.number), self.monitor.leader());
        let (seed, is_aimed) = (torn.then(|| injection.seed()), self.traced.holds_any(nodes));
        // No node syncs from here on, so all lose their power at the same moment, however long the kills take.
        self.ask_tracers(nodes, |_| Request::AddRule(rule, Rule::new(Action::Stall, &[Operation::Sync])))
            .await?;
        let (deadline, mut is_due) = (Instant::now() + SYNC_WAIT_MAX, is_aimed);
        while !is_due && Instant::now() < deadline {
            let reports = self.ask_tracers(nodes, |_| Request::Hits(rule)).await?;
            is_due = reports.iter().any(|report| report.hits.calls > 0);
            // After the first sync too, since the other nodes are about to get the same write.
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let pids: Vec<i32> =
            nodes.iter().map(|node| self.cluster.nodes()[*node].pid().unwrap_or_default()).collect();
        let (_, killed) = process::kill(&self.cluster, &self.monitor, nodes).await;
        let cut =
            |node: usize| Request::CutPower { model, torn: seed.map(|seed| seed.wrapping_add(node as u64)) };
        let reports = self.ask_tracers(nodes, cut).await;
        self.ask_tracers(nodes, |_| Request::RemoveRule(rule)).await?;

        let (mut cut, mut blind) = (PowerCut::default(), None);
        for ((&node, pid), report) in nodes.iter().zip(pids).zip(reports?) {
            let who = process::describe(&self.cluster, node, pid, leader);
            injection.evidence.push(cut.record_traced_loss(&who, &report.loss));
            let name = self.name(node);
            if let Some(unseen) = unseen(&name, &report) {
                injection.deviations.push(Deviation::KeptUnseen);
                injection.add_evidence(
                    false,
                    format!(
                        "{unseen}, which the power cut has therefore kept; {}",
                        judge::crash_states::UNSEEN_ADVICE
                    ),
                );
            } else if !report.has_written {
                blind = Some(format!("{name} has written nothing in `{{data}}`"));
            }
            self.excuse_failed_sync(node, &report, injection);
        }
        // The effect of an aimed cut is its moment.
        cut.conclude(blind.as_deref().filter(|_| !is_aimed), injection);
        injection.remark = Some(format!("{model} model"));
        self.errors.models.insert(model.to_string());
        killed
    }
}
