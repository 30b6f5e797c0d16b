//! The record of a run: what processes or the simulator have shown, and no result of a check.

use std::time::Duration;

use analysis::Period;
use record::answers::Answer;
use record::effects::FaultEffect;
use record::hlog::IntervalLog;
use record::percentiles::Latencies;
use record::requests::Request;
use record::{Event, FaultWindow, Halt, Load, Messages, Nanos, NodeSample, Observation};
use serde::{Deserialize, Serialize};
use storefile::Settings;

use super::agreement::Comparison;
use super::copied::Incomplete;
use super::node_reads::NodeReads;
use super::{ClientBreak, Deadlines, ShardWait, forms};
use crate::brief::{Brief, WrittenDeadlines};
use crate::facts::{Deviation, Panic, RunErrors, Stall};
use crate::fault::RecordedFault;

/// The load of a run, with its period.
#[derive(Default, Serialize, Deserialize)]
pub struct LoadPeriod {
    #[serde(rename = "totals", with = "forms::totals")]
    pub load: Load,
    /// The latencies of successful operations: from the scheduled start, or without a schedule from the first attempt.
    #[serde(with = "forms::latencies")]
    pub response_times: Latencies,
    pub started: Nanos,
    pub ended: Nanos,
}

/// Everything observed during a run.
///
/// Its serialized form is `observed` in `facts.json`, so the names of the fields, also of their types, are a stored format. What is
/// skipped is in another file of the run folder, or no check uses it.
#[derive(Default, Serialize, Deserialize)]
pub struct RunRecord {
    /// The original nodes.
    pub nodes: Vec<String>,
    pub is_external: bool,
    #[serde(skip)]
    pub events: Vec<Event>,
    #[serde(skip)]
    pub observations: Vec<Observation>,
    #[serde(skip)]
    pub answers: Vec<Answer>,
    pub load: LoadPeriod,
    #[serde(skip)]
    pub windows: Vec<FaultWindow>,
    /// The planned fault of each window. Shorter than the plan of the scenario if the run ended early.
    #[serde(skip_deserializing)]
    pub plan: Vec<RecordedFault>,
    /// How faults have deviated from their kinds, each with the index of its window.
    pub deviations: Vec<(usize, Deviation)>,
    /// How much of the evidence of each window is from the testbed. The judge derives the rest from the samples and the history.
    pub evidence_counts: Vec<usize>,
    #[serde(skip)]
    pub episodes: record::Episodes,
    #[serde(skip)]
    pub samples: Vec<NodeSample>,
    /// The leadership transfers, snapshots and membership changes that were repeated until they were done or given up.
    pub requests: Vec<Request>,
    /// Start of the final reads; absent if the run was interrupted before their end.
    #[serde(skip)]
    pub final_reads_from: Option<Nanos>,
    /// For the runner: whether they have ended.
    #[serde(skip)]
    pub has_read_back: bool,
    pub final_integrity_errors: u64,
    /// Whether the write after the final reads was acknowledged; absent if there was none.
    pub final_write_acknowledged: Option<bool>,
    pub node_reads: NodeReads,
    /// What the nodes have shown when the suite asked them.
    pub probes: crate::facts::ProbeReport,
    pub errors: RunErrors,
    /// Set if the nodes were started on crash states after the final checks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crash_states: Option<super::crash_states::TriedStates>,
    /// The nodes that have started on a damaged log without reporting it.
    pub unreported_damage: Vec<String>,
    pub interrupted: bool,
    /// When an interrupt has stopped a load on real processes. From then on, the run has waited for nothing.
    #[serde(default)]
    pub interrupted_at: Option<Nanos>,
    /// Whether other clusters of the same command have run on this machine meanwhile.
    #[serde(default)]
    pub had_company: bool,
    /// The nodes that have exited, or have missed the deadline after an episode, and answered no read after the load. They were not
    /// awaited again.
    #[serde(default)]
    pub overdue_nodes: Vec<String>,
    /// The nodes that had exited by the last write, and that nobody would start again.
    #[serde(default)]
    pub exited_nodes: Vec<String>,
    /// The first panic of a thread or task of the suite.
    pub panic: Option<Panic>,
    /// Periods in which the test machine itself, or one with nodes, stalled.
    pub stalls: Vec<Stall>,
    /// The violation that stopped the run early.
    #[serde(skip)]
    pub halt: Option<Halt>,
    /// Whether a key that stayed absent has ended the load. A fault was cut short then, so the recovery from it is not judged.
    pub ended_for_missing_key: bool,
    /// Checks that the store does not support, each with the reason.
    pub unsupported_checks: Vec<(String, String)>,
    /// The settings of the store: as a node has told them, or else as they were given.
    #[serde(serialize_with = "forms::masked_settings")]
    pub settings_in_force: Settings,
    /// Set if the store has evicted keys during the run, or may have: "n1 has evicted 301 keys by its `maxmemory-policy`".
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evictions: Option<String>,
    /// The requests for `workload.chores`.
    #[serde(default, skip_serializing_if = "record::Chores::is_empty")]
    pub chores: record::Chores,
    /// For the page: the latencies of a load on real processes.
    #[serde(skip)]
    pub latencies: Option<IntervalLog>,
    /// For the page: the last messages between simulated nodes.
    #[serde(skip)]
    pub messages: Option<Messages>,
    /// What the scenario said when the run waited for its store. It is set when the record is written.
    pub written: Option<WrittenDeadlines>,
    /// Set if the run has measured its deadlines.
    pub deadlines: Option<Deadlines>,
    /// Set if the nodes were compared before the final reads.
    pub comparison: Option<Comparison>,
    /// The periods in which the client program did not work, by their beginning.
    pub client_breaks: Vec<ClientBreak>,
    /// The outages of single shards.
    pub shard_waits: Vec<ShardWait>,
    /// Set if the record is from a folder that lacks facts.
    #[serde(skip)]
    pub incomplete: Option<Incomplete>,
}

impl RunRecord {
    /// The periods in which episodes gave the load fewer writes.
    pub(super) fn idle_periods(&self, brief: &Brief) -> Vec<Period> {
        let changes = self.episodes.runs.iter().filter_map(|run| {
            let (change, episode) = run.load.as_ref().zip(brief.episodes.get(run.index))?;
            episode
                .lessens_writes
                .then(|| Period { from: change.from, until: change.until.unwrap_or(Nanos::MAX) })
        });
        changes.collect()
    }

    /// Whether the write after the final reads was acknowledged, if there was one that counts.
    pub(super) fn final_write(&self) -> Option<bool> {
        self.final_write_acknowledged.filter(|_| !self.ended_for_missing_key)
    }

    /// Whether a node has exited without a cause, or failed twice on a crash state. Other programs may have caused a lack of memory.
    pub fn has_crash(&self) -> bool {
        let failed_state = self.crash_states.as_ref().and_then(|states| states.worst());
        failed_state.is_some_and(|state| state.is_repeated)
            || self.errors.crashes().any(|crash| crash.kind != crate::facts::FailureKind::OutOfMemory)
    }

    /// The wait after an episode that has run out, or was left with only crashed nodes. No episode has followed it.
    pub fn missed_wait(&self) -> Option<&record::ServiceWait> {
        self.episodes.waits.iter().find(|wait| !wait.has_ended)
    }

    /// Whether somebody has added faults to those of the scenario, through `--proxy-api`. A drill is about the faults that are made by hand.
    pub(super) fn was_tampered_with(&self) -> bool {
        !self.is_external && self.plan.iter().any(|fault| fault.is_by_hand)
    }

    /// These nodes without the overdue ones.
    pub fn awaited(&self, mut nodes: Vec<String>) -> Vec<String> {
        nodes.retain(|node| !self.overdue_nodes.contains(node));
        nodes
    }

    /// Whether the load has run to its end. One that was stopped says nothing about the remaining faults and recoveries.
    pub(super) fn has_whole_load(&self) -> bool {
        self.halt.as_ref().is_none_or(|halt| self.final_reads_from.is_some() && halt.seen >= self.load.ended)
    }

    /// The bytes of the load in a second.
    pub(super) fn load_rate(&self, brief: &Brief) -> u64 {
        /// The key of an operation, and the framing of a protocol.
        const OVERHEAD_BYTES: u64 = 128;
        let bytes = self.load.load.counts.total() * (u64::from(brief.load.value_size) + OVERHEAD_BYTES);
        bytes / Duration::from_nanos(self.load.ended.saturating_sub(self.load.started)).as_secs().max(1)
    }

    /// What each fault did.
    pub fn effects(&self, brief: &Brief) -> Vec<FaultEffect> {
        if let Some(incomplete) = &self.incomplete {
            return incomplete.effects.clone();
        }
        let faults = self.windows.iter().zip(&self.plan);
        faults
            .enumerate()
            .map(|(index, (window, planned))| {
                let own = self.deviations.iter().filter(|(fault, _)| *fault == index);
                let deviations: Vec<Deviation> = own.map(|(_, deviation)| *deviation).collect();
                planned.kind.effect(window, &deviations, self.load_rate(brief))
            })
            .collect()
    }

    /// The statistics of the load. The simulator keeps none, since the history has everything.
    pub fn load_statistics(&self) -> Option<&Load> {
        Some(&self.load.load).filter(|load| !load.intervals.is_empty())
    }
}
