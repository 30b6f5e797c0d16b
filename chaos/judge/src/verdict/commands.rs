//! What a user's command has done. The record shows which nodes fell silent; beyond that, it may have been any fault of these.

use analysis::timeline::{Assumptions, Unknown, named};
use record::effects::{Closes, FaultEffect, OnData, OnProcess};
use record::{FaultWindow, Nanos};

use super::RunRecord;
use crate::fault::SAMPLE_AGE_MAX;

/// A period in which a node did not answer after a command.
pub(super) struct Silence {
    /// The position of the command among the faults.
    pub command: usize,
    pub window: FaultWindow,
    pub effect: FaultEffect,
}

/// Gives each command the effect that it has on all nodes, and returns the silences that follow it.
pub(super) fn resolve(
    record: &RunRecord,
    effects: &mut [FaultEffect],
    assumptions: &Assumptions,
) -> Vec<Silence> {
    let (windows, samples, mut silences) = (&record.windows, &record.samples, Vec::<Silence>::new());
    for (command, (window, effect)) in windows.iter().zip(effects).enumerate() {
        if !effect.restarts_unseen || window.injected.is_none() {
            continue;
        }
        let is_anything = assumptions.grant(Unknown::Command, || named(window));
        // What a command has begun may go on after it.
        let next = windows.iter().map(|other| other.injecting).filter(|at| *at > window.injecting).min();
        let healed = window.healed.filter(|_| !is_anything).map(|at| at + SAMPLE_AGE_MAX);
        let reach = window.injecting..next.into_iter().chain(healed).min().unwrap_or(Nanos::MAX);
        for node in &window.targets {
            let own = Vec::from_iter(samples.iter().filter(|sample| sample.node == *node));
            let runs = Vec::from_iter(own.chunk_by(|one, next| one.is_answer() == next.is_answer()));
            for (at, silent) in
                runs.iter().enumerate().filter(|(_, run)| !run[0].is_answer() && reach.contains(&run[0].time))
            {
                let (before, after) =
                    (runs[..at].last().and_then(|run| run.last()), runs.get(at + 1).map(|run| run[0]));
                let has_restarted =
                    before.zip(after).is_some_and(|(old, new)| old.incarnation != new.incarnation);
                let effect = match (is_anything, has_restarted) {
                    (true, _) => FaultEffect::on_node(OnProcess::Killed, OnData::UnsyncedDropped),
                    (false, true) => FaultEffect::on_node(OnProcess::Killed, OnData::Kept),
                    (false, false) => FaultEffect::on_node(OnProcess::Paused, OnData::Kept),
                };
                let healing = after.and(silent.last()).map(|last| last.time);
                let window = FaultWindow {
                    targets: vec![node.clone()],
                    injecting: before.map_or(0, |sample| sample.time).max(window.injecting),
                    injected: healing.or(Some(silent[0].time)),
                    healing,
                    healed: after.map(|sample| sample.time),
                    ..window.clone()
                };
                silences.push(Silence { command, window, effect });
            }
        }
        // Somebody may have done several things by hand.
        let is_explained = silences.last().is_some_and(|last| last.command == command)
            && record.plan.get(command).is_some_and(|planned| !planned.is_by_hand);
        let blocks_replication = is_anything && !is_explained;
        *effect = FaultEffect {
            blocks_replication,
            closes: Closes::AnyTime,
            restarts_unseen: true,
            ..FaultEffect::default()
        };
    }
    silences
}
