//! Aims power cuts at the operations that a store makes on its files, without knowing the store.
//!
//! A step holds its node at the first crash point at which the hunt has not cut the power yet. So a point that comes once is cut that once.
//! The record of the run has the point that each step has reached.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use judge::crash_states::Demand;
use record::CrashPointCount;
use runner::exploration::Exploration;
use scenario::Scenario;
use scenario::fault::episode::Episode;
use scenario::syntax::FileEvent;
use scenario::testbed::CutPoints;
use serde::Deserialize;
use serde_json::json;
use storefile::guarantees::Allows;
use tracer::{CrashPoint, Model, Moment, Operation};

/// Beyond this many, a point is listed only once it is cut.
const POINTS_MAX: usize = 500;
/// How long a step waits for a new point under load, and in a recovery. After that, any point will do.
const PATIENCE: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(5)];
/// How much longer it waits for any point.
const LAST_CHANCE: Duration = Duration::from_secs(3);
const AIMED_PER_DRAWN: usize = 2;
/// So many cuts in a row interrupt the recovery from the one before: if few points are left, and if many are.
const CUTS_IN_RECOVERY: [usize; 2] = [2, 8];
const MANY_POINTS: usize = 20;

#[derive(Default)]
pub(crate) struct CrashPoints {
    /// By operation and pattern of files.
    points: BTreeMap<(Operation, String), CrashPointCount>,
    /// The points that were cut, also in runs that are under way.
    cut: BTreeSet<CrashPoint>,
    /// Whether a run with one node, and one with several, has been unable to try any crash state. Later ones do not try again.
    pub(crate) lacks_states: [bool; 2],
    /// The classes of the crash states that were tried.
    pub(crate) tried_states: BTreeSet<String>,
}

impl CrashPoints {
    /// The points of a record.
    pub(crate) fn of(counts: &[CrashPointCount]) -> CrashPoints {
        let points = counts.iter().filter_map(|count| {
            let operation = Operation::deserialize(json!(count.operation)).ok()?;
            Some(((operation, count.files.clone()), count.clone()))
        });
        let points: BTreeMap<_, CrashPointCount> = points.collect();
        let cut = points.iter().flat_map(|((operation, files), count)| {
            let sides = [(Moment::Before, count.before), (Moment::After, count.after)]
                .into_iter()
                .filter(|(_, cuts)| *cuts > 0);
            sides.map(|(moment, _)| CrashPoint { operation: *operation, files: files.clone(), moment })
        });
        CrashPoints { cut: cut.collect(), points, ..CrashPoints::default() }
    }

    /// Exchanges the cut points with a run that is under way.
    pub(crate) fn share(&mut self, run: &CutPoints) {
        let mut run = run.lock();
        if *run != self.cut {
            self.cut.append(&mut run);
            run.clone_from(&self.cut);
        }
    }

    fn entry(&mut self, operation: Operation, files: &str) -> &mut CrashPointCount {
        let new = || CrashPointCount {
            operation: operation.to_string(),
            files: files.to_owned(),
            ..CrashPointCount::default()
        };
        self.points.entry((operation, files.to_owned())).or_insert_with(new)
    }

    pub(crate) fn learn(&mut self, run: &Exploration) {
        for seen in &run.file_operations {
            if self.points.len() < POINTS_MAX
                || self.points.contains_key(&(seen.operation, seen.files.clone()))
            {
                self.entry(seen.operation, &seen.files).sightings += 1;
            }
        }
        for point in &run.crash_points {
            let count = self.entry(point.operation, &point.files);
            count.tries += 1;
            *(if point.moment == Moment::Before { &mut count.before } else { &mut count.after }) += 1;
        }
        self.tried_states.extend(run.crash_states.iter().flat_map(|states| states.classes.iter().cloned()));
        if let Some(states) = &run.crash_states {
            self.lacks_states[usize::from(states.demand == Demand::StartAlone)] |= states.tried == 0;
        }
    }

    /// Puts aimed episodes between those of a scenario.
    pub(crate) fn aim(&self, scenario: &mut Scenario, model: Model) {
        // A store that may lose what all nodes have acknowledged need not form again either.
        let guarantees = scenario.weakest_guarantees(&scenario.cluster.settings());
        let may_forget =
            guarantees.allowances.iter().any(|one| matches!(one.allows, Allows::LossInCrash { .. }));
        let survives_outages = !may_forget
            && scenario.cluster.target.file().is_none_or(|file| file.episodes.survives_total_outages);
        let uncut = self.points.values().filter(|count| count.before + count.after == 0).count();
        let (cuts, mut numbers) =
            (CUTS_IN_RECOVERY[usize::from(self.points.is_empty() || uncut >= MANY_POINTS)], 0..);
        for drawn in std::mem::take(&mut scenario.episodes) {
            let aimed = numbers
                .by_ref()
                .take(AIMED_PER_DRAWN)
                .map(|number| episode(number, cuts, survives_outages, model));
            scenario.episodes.extend(aimed.chain([drawn]));
        }
    }

    pub(crate) fn counts(&self) -> Vec<CrashPointCount> {
        self.points.values().cloned().collect()
    }
}

/// Gives the drawn power cuts of a scenario a model.
pub(crate) fn set_model(scenario: &mut Scenario, model: Model) {
    for step in scenario.episodes.iter_mut().flat_map(|episode| &mut episode.steps) {
        step.value.kind.default_to_model(model);
    }
}

/// The aimed episode with this number. One of each pair hits the load, or the recovery from a drawn episode, and the other a restart.
fn episode(number: usize, cuts: usize, survives_outages: bool, model: Model) -> Episode {
    let is_of_restart = number % 2 == 1;
    let patience = PATIENCE[usize::from(is_of_restart)];
    let cut = |turn: usize, target: &str| {
        let (within, torn) = (format!("{}s", (patience + LAST_CHANCE).as_secs()), (number + turn) % 3 != 2);
        let mut cut = json!({ "id": format!("s{turn}"), "target": target, "on": { "before": "sync" }, "within": within, "torn": torn, "model": model, "for": "0.1T" });
        if turn > 0 {
            cut["after"] = json!(format!("s{}", turn - 1));
        }
        json!({ "power-loss": cut })
    };
    // The other nodes hide what one has lost, so every other cut under load hits all.
    let written = match (number % 4, survives_outages) {
        (0, true) => json!({ "name": "cut-all-at-new-point", "steps": [cut(0, "all")] }),
        (0 | 2, _) => {
            json!({ "name": "cut-at-new-point", "wait": !survives_outages, "steps": [cut(0, "source")] })
        }
        (side, _) => {
            let kill = json!({ "kill": { "id": "s0", "target": "a", "for": "1.5T" } });
            let steps = Vec::from_iter([kill].into_iter().chain((1..=cuts).map(|turn| cut(turn, "a"))));
            json!({ "name": "cut-recovery-at-new-points", "roles": { "a": if side == 1 { "random" } else { "leader" } }, "steps": steps })
        }
    };
    let mut episode = Episode::parse(&written.to_string()).expect("it has the syntax of an episode");
    for step in &mut episode.steps {
        if let Some(event) = step.file_event().cloned() {
            step.value.wait_for(FileEvent { first_sight: Some(patience), ..event });
        }
    }
    episode
}

#[cfg(test)]
mod tests {
    use super::*;

    fn aimed(points: &CrashPoints, store: &str) -> Scenario {
        let drawn = "{ name: e, steps: [kill: { target: n1, for: 1T }] }, ".repeat(2);
        let text = format!("name: a\nduration: 900s\ncluster: {{ target: {store} }}\nepisodes: [{drawn}]");
        let mut scenario = Scenario::parse("a.yaml", &text).expect("it is valid");
        points.aim(&mut scenario, Model::Posix);
        scenario
    }

    #[test]
    fn a_point_that_was_cut_is_known_to_other_runs_and_is_recorded_as_a_plain_event() {
        let point =
            CrashPoint { operation: Operation::Rename, files: "*.snap".to_owned(), moment: Moment::After };
        let mut points = CrashPoints::default();
        points.learn(&Exploration { crash_points: vec![point.clone()], ..Exploration::default() });
        // A resumed hunt knows the same.
        let (mut points, one, other) =
            (CrashPoints::of(&points.counts()), CutPoints::default(), CutPoints::default());
        let before = CrashPoint { moment: Moment::Before, ..point.clone() };
        one.lock().insert(before.clone());
        points.share(&one);
        points.share(&other);
        assert_eq!(*other.lock(), [before, point.clone()].into());

        let scenario = aimed(&points, "etcd");
        let sights = scenario.steps().filter_map(|step| step.file_event()?.first_sight);
        assert_eq!(sights.count(), 2 + 2 * CUTS_IN_RECOVERY[0]);
        let recorded = scenario.with_crash_points(&[(2, point, 4)]).to_yaml();
        let recorded = Scenario::parse("b.yaml", &recorded).unwrap_or_else(|error| panic!("{error}"));
        let events =
            Vec::from_iter(recorded.steps().take(3).map(|step| step.file_event().map(FileEvent::to_string)));
        assert_eq!(
            events,
            [Some("before sync".to_owned()), None, Some("after rename #5 of *.snap".to_owned())]
        );
    }

    #[test]
    fn a_store_that_survives_no_total_outage_loses_one_node_at_a_time() {
        let is_bold = |store| {
            aimed(&CrashPoints::default(), store)
                .episodes
                .iter()
                .any(|episode| !episode.wait || episode.name.contains("all"))
        };
        assert!(is_bold("etcd") && !is_bold("galera") && !is_bold("nats"));
    }
}
