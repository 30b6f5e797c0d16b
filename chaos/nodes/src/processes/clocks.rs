//! Clock faults. A node skews its own clock on command; a comparison with the clock of its machine proves the
//! effect.
//!
//! Several faults can affect one clock: their jumps add up, their drifts multiply ([`drift_of_all`]), and the clock is correct
//! again after the last one has ended. So the effect of a drift is measured whenever another fault changes the same clock, and once
//! more at the end.

use std::collections::BTreeMap;

use record::Evidence;
use scenario::fault::drift_of_all;
use scenario::syntax::{Drift, Jump};
use scenario::testbed::{ClusterError, Injection, evidence_of, neutral_evidence};
use server::faults::Command;

use super::commands::{NodeReply, send_commands};
use crate::cluster::Cluster;

/// How far two readings of correct clocks may differ, in seconds, because they are not taken at the same moment.
const CLOCK_ERROR_S: f64 = 0.005;

/// The skew that a fault applies to one clock.
pub(super) struct ClockFault {
    jump: Jump,
    drift: Drift,
    /// The clock's state after it was last changed.
    since: NodeReply,
    /// How often the node had read its clock before the fault.
    reads_before: u64,
    /// One observation for each period between two changes of the clock.
    observations: Vec<ClockObservation>,
}

/// The clock faults in force, keyed by the fault's index in the plan.
type Others = BTreeMap<usize, Vec<ClockFault>>;

/// The progress of a clock over some period.
struct ClockObservation {
    what: String,
    /// Whether the progress matches the expected skew.
    matches_fault: bool,
    /// Whether a correct clock could have made the same progress.
    matches_correct_clock: bool,
}

impl ClockObservation {
    fn proves_fault(&self) -> bool {
        self.matches_fault && !self.matches_correct_clock
    }
}

/// Skews clocks and measures the effect. `clocks` receives every clock that may have been changed, even after an error.
pub(super) async fn skew(
    cluster: &mut Cluster,
    others: &mut Others,
    jump: Jump,
    drift: Drift,
    clocks: &mut Vec<ClockFault>,
    injection: &mut Injection<'_>,
) -> Result<(), ClusterError> {
    let looks = injection.nodes.iter().map(|node| (*node, Command::Look));
    let before = send_commands(cluster, looks.collect()).await?;
    clocks.extend(before.iter().map(|reply| ClockFault {
        jump,
        drift,
        since: reply.clone(),
        reads_before: reply.answer.clock.looks,
        observations: Vec::new(),
    }));
    let others_drift: Vec<Drift> = before.iter().map(|reply| total_drift(others, reply)).collect();
    let set = before.iter().zip(&others_drift).map(|(reply, others)| {
        let drift = drift_of_all([*others, drift]).0 / 100.0;
        (reply.node, Command::Clock { by_ms: jump.ms, drift })
    });
    let after = send_commands(cluster, set.collect()).await?;
    for (((before, after), others_drift), clock) in before.iter().zip(after).zip(others_drift).zip(clocks) {
        let name = cluster.nodes()[before.node].name();
        if jump.ms != 0 {
            let drifts = [others_drift, drift_of_all([others_drift, drift])];
            let observation = observe_clock(name, before, &after, jump, drifts);
            injection.add_evidence(observation.proves_fault(), observation.what);
        }
        restart_observations(others, name, before, &after, others_drift);
        clock.since = after;
    }
    Ok(())
}

/// Measures and then removes a fault's skew; clocks without other faults are correct afterwards. Continues after errors, and
/// returns the first.
pub(super) async fn correct(
    cluster: &mut Cluster,
    others: &mut Others,
    clocks: &mut [ClockFault],
    evidence: &mut Vec<Evidence>,
) -> Result<(), ClusterError> {
    let mut result = Ok(());
    for clock in clocks {
        result = result.and(correct_one(cluster, others, clock, evidence).await);
    }
    result
}

async fn correct_one(
    cluster: &mut Cluster,
    others: &mut Others,
    clock: &mut ClockFault,
    evidence: &mut Vec<Evidence>,
) -> Result<(), ClusterError> {
    let node = clock.since.node;
    let name = cluster.nodes()[node].name().to_owned();
    if cluster.nodes()[node].pid() != clock.since.pid {
        let what = format!("{name} ended meanwhile; the effect on its clock is unknown");
        // A jump was proven when it was made.
        evidence.push(neutral_evidence(what));
        return Ok(());
    }
    let now = send_commands(cluster, vec![(node, Command::Look)]).await?.remove(0);
    let others_drift = total_drift(others, &now);
    let all_drift = drift_of_all([others_drift, clock.drift]);
    if clock.drift.0 != 0.0 {
        let observation = observe_clock(&name, &clock.since, &now, Jump::default(), [all_drift; 2]);
        clock.observations.push(observation);
        evidence.extend(drift_evidence(&clock.observations));
    }
    let reads = now.answer.clock.looks - clock.reads_before;
    let times = record::format::count(reads, "time");
    let what = format!("{name} read its clock {times} while it was skewed");
    evidence.push(evidence_of(reads > 0, what));
    let is_last = !faults_on(others, &now).any(|_| true);
    let command = if is_last {
        Command::ClockRight
    } else {
        Command::Clock { by_ms: -clock.jump.ms, drift: others_drift.0 / 100.0 }
    };
    let after = send_commands(cluster, vec![(node, command)]).await?.remove(0);
    restart_observations(others, &name, &now, &after, all_drift);
    evidence.push(if is_last {
        evidence_of(after.answer.clock.is_right(), format!("the clock of {name} is right again"))
    } else {
        neutral_evidence(format!("the clock of {name} is left to its other faults"))
    });
    Ok(())
}

/// The other faults on the clock of this process.
fn faults_on<'a>(others: &'a Others, reply: &'a NodeReply) -> impl Iterator<Item = &'a ClockFault> {
    others.values().flatten().filter(|clock| clock.since.is_same_process(reply))
}

/// The combined drift of the other faults on the clock of this process.
fn total_drift(others: &Others, reply: &NodeReply) -> Drift {
    drift_of_all(faults_on(others, reply).map(|clock| clock.drift))
}

/// Ends the current observation of each other fault on a clock that has just been changed, and starts a new one. `drift` is the total
/// drift before the change.
fn restart_observations(
    others: &mut Others,
    name: &str,
    before: &NodeReply,
    after: &NodeReply,
    drift: Drift,
) {
    for clock in others.values_mut().flatten().filter(|clock| clock.since.is_same_process(after)) {
        if clock.drift.0 != 0.0 {
            let observation = observe_clock(name, &clock.since, before, Jump::default(), [drift; 2]);
            clock.observations.push(observation);
        }
        clock.since = after.clone();
    }
}

/// Evidence from all observations of a drift. One that is too short to show the drift is neutral if another one shows it.
fn drift_evidence(observations: &[ClockObservation]) -> impl Iterator<Item = Evidence> {
    let shown = observations.iter().any(ClockObservation::proves_fault);
    observations.iter().map(move |observation| {
        let what = observation.what.clone();
        if observation.matches_fault && observation.matches_correct_clock && shown {
            neutral_evidence(what)
        } else {
            evidence_of(observation.proves_fault(), what)
        }
    })
}

/// Compares the progress of a node's clock between two replies with the clock of its machine. `drifts` are
/// the lowest and the highest total drift that applied in between, in any order.
fn observe_clock(
    name: &str,
    before: &NodeReply,
    after: &NodeReply,
    jump: Jump,
    drifts: [Drift; 2],
) -> ClockObservation {
    let shown = (after.answer.clock.shows_ns as f64 - before.answer.clock.shows_ns as f64) / 1e9;
    // The node read its clock at some moment between the request and the reply.
    let least = after.asked_at.saturating_sub(before.answered_at).as_secs_f64();
    let most = (after.answered_at - before.asked_at).as_secs_f64();
    let fits = |jump: Jump, [Drift(one), Drift(other)]: [Drift; 2]| {
        let jump = jump.ms as f64 / 1e3;
        let (slow, fast) = (1.0 + one.min(other) / 100.0, 1.0 + one.max(other) / 100.0);
        (jump + least * slow - CLOCK_ERROR_S..=jump + most * fast + CLOCK_ERROR_S).contains(&shown)
    };
    ClockObservation {
        what: format!("the clock of {name} advanced by {shown:.3} s in {least:.3} to {most:.3} s"),
        matches_fault: fits(jump, drifts),
        matches_correct_clock: fits(Jump::default(), [Drift(0.0); 2]),
    }
}
