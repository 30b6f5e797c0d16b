//! What a run with episodes has explored, whatever its verdict: the situations that it reached, and the episode during which it failed.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use analysis::history::shown_at;
use analysis::situations::{self, Effect, NodeFault, Observed, Reached};
use judge::RunRecord;
use judge::crash_states::TriedStates;
use judge::facts::FailedNode;
use judge::fault::RecordedFault;
use record::{
    Cell, Cells, CheckStatus, EpisodeRun, FaultWindow, Function, Halt, Nanos, NodeInfo, TargetRole, Verdict,
};
use scenario::Scenario;
use scenario::store::Capability;

/// A wait for a recovery is worth shortening if it has lasted this long, and this many times `T`.
const LONG_WAIT: Duration = Duration::from_secs(30);
const LONG_WAIT_FAILOVERS: u32 = 30;

/// What a run has explored. Without episodes, only `has_crash` is set.
#[derive(Debug, Clone, Default)]
pub struct Exploration {
    pub failover_time: Option<Duration>,
    /// The number of episodes that began.
    pub episodes: u64,
    /// The same by their names.
    pub patterns: BTreeMap<String, u64>,
    pub chores: record::Chores,
    /// Whether each assertion of the store that should hold at least once has.
    pub assertions: BTreeMap<String, bool>,
    /// The nodes that have exited by themselves, also with an excuse, each with the index of the last episode before.
    pub failed_nodes: Vec<(FailedNode, Option<usize>)>,
    /// The number of faults with evidence of their effect.
    pub proven_faults: u64,
    /// Whether the run has a verdict on safety, whatever became of its deadlines.
    pub has_judged_safety: bool,
    /// Whether a node has exited without a cause.
    pub has_crash: bool,
    pub acknowledged: u64,
    /// The length of the load.
    pub load: Duration,
    /// The part of the load in which steps of episodes ran.
    pub in_episodes: Duration,
    pub situations: Reached,
    pub cells: Cells,
    /// See [`suspect`].
    pub suspect: Option<usize>,
    /// For how long the run waited in vain for a recovery, if that was long.
    pub long_wait: Option<Nanos>,
    pub file_operations: Vec<tracer::SeenOperation>,
    /// The points at which the power was cut at first sight.
    pub crash_points: Vec<tracer::CrashPoint>,
    pub crash_states: Option<TriedStates>,
}

impl Exploration {
    /// `scenario` is the one that ran, with its failover time. What the tracers have seen is in no record, so a run adds that.
    pub fn of(scenario: &Scenario, nodes: &[NodeInfo], record: &RunRecord, verdict: &Verdict) -> Exploration {
        if scenario.episodes.is_empty() {
            return Exploration { has_crash: record.has_crash(), ..Exploration::default() };
        }
        let nodes: Vec<String> = nodes.iter().map(|node| node.id.clone()).collect();
        let faults = record.windows.iter().zip(&record.plan);
        let faults: Vec<NodeFault<'_>> =
            faults.flat_map(|(window, fault)| node_faults(&nodes, window, fault)).collect();
        let observed = Observed {
            nodes: &nodes,
            events: &record.events,
            faults: &faults,
            samples: &record.samples,
            failover_time: scenario.failover_time_or_nominal().as_nanos() as Nanos,
        };
        let reached = situations::reached(observed);
        let length = |run: &EpisodeRun| run.ended.unwrap_or(record.load.ended).saturating_sub(run.began);
        let with_episode = |failed: &FailedNode| {
            let last = record.episodes.runs.iter().rfind(|run| run.began <= failed.at);
            (failed.clone(), last.map(|run| run.index))
        };
        let mut patterns = BTreeMap::new();
        for run in &record.episodes.runs {
            *patterns.entry(run.name.clone()).or_default() += 1;
        }
        Exploration {
            patterns,
            chores: record.chores.clone(),
            failed_nodes: record.errors.failed_nodes.iter().map(with_episode).collect(),
            cells: cells(scenario, record, observed),
            failover_time: scenario.failover_time.map(|time| time.0),
            episodes: record.episodes.runs.len() as u64,
            proven_faults: record.windows.iter().filter(|window| window.doubt().is_none()).count() as u64,
            in_episodes: Duration::from_nanos(record.episodes.runs.iter().map(length).sum()),
            has_judged_safety: judge::has_judged_safety(&scenario.brief(record), record, &verdict.checks),
            has_crash: record.has_crash(),
            acknowledged: record.load.load.counts.ok,
            load: Duration::from_nanos(record.load.ended.saturating_sub(record.load.started)),
            situations: if scenario.cluster.target.has_shards() {
                situations::without_leaders(reached)
            } else {
                reached
            },
            crash_states: record.crash_states.clone().filter(|states| !states.is_store_down),
            long_wait: long_wait(scenario, record),
            suspect: suspect(verdict, &record.episodes.runs, record.halt.as_ref(), record.final_reads_from),
            ..Exploration::default()
        }
    }
}

/// The cells that the steps of the episodes have reached, and with a count of 0, those that the steps of the scenario could have.
fn cells(scenario: &Scenario, record: &RunRecord, observed: Observed<'_>) -> Cells {
    let store = &scenario.cluster.target;
    let has_roles = store.offers(Capability::Leader) && !store.has_shards();
    let steps = record.episodes.runs.iter().flat_map(|run| &run.steps);
    let windows = steps.filter_map(|step| record.windows.get(step.fault));
    let effective: Vec<&FaultWindow> = windows.filter(|window| has_taken_effect(window)).collect();
    let samples = if has_roles { observed.samples } else { &[] };
    let mut cells = situations::cells(Observed { samples, ..observed }, &effective);
    let nodes = observed.nodes.len() as u32;
    for step in scenario.episodes.iter().flat_map(|episode| &episode.steps) {
        let roles: &[TargetRole] = match (step.kind.has_target(), has_roles) {
            (false, _) => &[TargetRole::None],
            (true, false) => &[TargetRole::Unknown],
            (true, true) if nodes == 1 => &[TargetRole::Leader],
            // The leader cannot take over from itself.
            (true, true) if step.kind.capabilities() == [Capability::Transfers] => &[TargetRole::Follower],
            (true, true) => &[TargetRole::Leader, TargetRole::Follower],
        };
        for &role in roles {
            let cell = Cell { fault: step.kind.name().to_owned(), role, nodes, in_force: None };
            cells.0.entry(cell).or_default();
        }
    }
    cells
}

/// Whether a fault was injected, and has not been shown to have had no effect.
fn has_taken_effect(window: &FaultWindow) -> bool {
    window.injected.is_some() && window.evidence.iter().all(|one| one.effective || one.neutral)
}

fn long_wait(scenario: &Scenario, record: &RunRecord) -> Option<Nanos> {
    let long = LONG_WAIT.max(scenario.failover_time_or_nominal() * LONG_WAIT_FAILOVERS);
    let waited = record.missed_wait().map(|wait| wait.until.saturating_sub(wait.from));
    waited.filter(|waited| Duration::from_nanos(*waited) >= long)
}

/// What a fault did to each node. Nothing, if it was not injected, or if it has been shown to have had no effect.
fn node_faults<'a>(
    nodes: &'a [String],
    window: &'a FaultWindow,
    fault: &RecordedFault,
) -> Vec<NodeFault<'a>> {
    let Some(effect) = fault.kind.contribution.filter(|_| has_taken_effect(window)) else {
        return Vec::new();
    };
    let targets: BTreeSet<&String> = window.targets.iter().collect();
    // If a partition targets a majority, the remaining nodes are the ones that are cut off.
    let hits_targets = effect != Effect::Cut || 2 * targets.len() <= nodes.len();
    let hit = nodes.iter().filter(|node| targets.contains(node) == hits_targets);
    hit.map(|node| NodeFault {
        node,
        effect,
        from: window.injecting,
        until: window.healing.unwrap_or(Nanos::MAX),
    })
    .collect()
}

/// The index in the scenario of the episode that most likely caused the failure of a run. It is a guess, which only decides what is tried
/// first, and how finds are grouped.
pub fn suspect(
    verdict: &Verdict,
    episodes: &[EpisodeRun],
    halt: Option<&Halt>,
    final_reads_from: Option<Nanos>,
) -> Option<usize> {
    let mut violated = verdict.checks.iter().filter(|check| check.status == CheckStatus::Violation);
    let proof = violated.find_map(|check| check.witness.as_ref());
    // Nothing tells when such a proof arose in a run that went on.
    if halt.is_none() && proof.is_some_and(|proof| proof.operations.is_empty()) {
        return None;
    }
    let operations = proof.iter().flat_map(|proof| &proof.operations);
    let (during, afterwards): (Vec<_>, Vec<_>) =
        operations.partition(|(invoke, _)| invoke.time < final_reads_from.unwrap_or(Nanos::MAX));
    let last = during.into_iter().max_by_key(|(invoke, _)| invoke.time);
    let episode = match last {
        // A write that the final reads lack was lost after its acknowledgement.
        Some((write, Some(end))) if write.f != Function::Read && !afterwards.is_empty() => {
            episodes.iter().find(|one| one.ended.is_none_or(|ended| ended >= end.time))
        }
        // An operation may wait until the next episode has begun. If the cluster does not recover, no further episode begins.
        _ => {
            let seen = last.map(|(invoke, _)| invoke.time).or(halt.map(|halt| halt.seen));
            episodes.iter().rfind(|one| one.began <= seen.unwrap_or(Nanos::MAX))
        }
    };
    episode.map(|episode| episode.index)
}

/// The index of the last episode that had begun when the failure showed. Unlike [`suspect`], it is no guess: no later one is the cause.
pub fn last_relevant(verdict: &Verdict, episodes: &[EpisodeRun]) -> Option<usize> {
    let violated = verdict.checks.iter().filter(|check| check.status == CheckStatus::Violation);
    let proofs =
        violated.filter_map(|check| check.witness.as_ref()).filter(|proof| !proof.operations.is_empty());
    let shown = proofs.map(shown_at).min().unwrap_or(Nanos::MAX);
    let last = episodes.iter().rfind(|one| one.began <= shown);
    last.or(episodes.first()).map(|episode| episode.index)
}

#[cfg(test)]
mod tests {
    use record::{CheckName, Event, EventKind, Outcome, Value, Witness};

    use super::*;

    /// With episodes from 10 to 20 and from 22 to 30, and final reads from 40 on.
    fn run_with(proof: &[(Function, Nanos, Nanos)]) -> (Verdict, [EpisodeRun; 2]) {
        let episode = |index, began, ended| EpisodeRun {
            index,
            name: String::new(),
            began,
            ended: Some(ended),
            roles: Default::default(),
            steps: Vec::new(),
            load: None,
        };
        let operation = |&(f, from, until): &(Function, Nanos, Nanos)| {
            let event = |kind, time| Event::bare(0, kind, f, "k".into(), Value::Absent, time);
            (event(EventKind::Invoke, from), Some(event(EventKind::Ok, until)))
        };
        let mut check = CheckName::Linearizable.check(CheckStatus::Violation, String::new());
        check.witness = Some(Witness {
            key: "k".into(),
            sentence: String::new(),
            operations: proof.iter().map(operation).collect(),
        });
        let verdict = Verdict { outcome: Outcome::Violation, reason: String::new(), checks: vec![check] };
        (verdict, [episode(0, 10, 20), episode(1, 22, 30)])
    }

    fn suspect_of(proof: &[(Function, Nanos, Nanos)]) -> Option<usize> {
        let (verdict, episodes) = run_with(proof);
        suspect(&verdict, &episodes, None, Some(40))
    }

    #[test]
    fn only_episodes_that_began_after_the_proof_are_irrelevant() {
        for (read, expected) in [(19, 0), (41, 1)] {
            let (verdict, episodes) =
                run_with(&[(Function::Write, 11, 12), (Function::Read, read, read + 1)]);
            assert_eq!(last_relevant(&verdict, &episodes), Some(expected));
        }
    }

    #[test]
    fn a_wrong_read_points_to_the_episode_before_it_and_a_lost_write_to_the_one_after_it() {
        use Function::{Read, Write};
        assert_eq!(suspect_of(&[(Write, 17, 18), (Read, 19, 23), (Read, 41, 42)]), Some(0));
        assert_eq!(suspect_of(&[(Write, 20, 21), (Read, 41, 42)]), Some(1));
        assert_eq!(suspect_of(&[(Write, 1, 2), (Read, 3, 4)]), None);
        assert_eq!(suspect_of(&[]), None);
    }
}
