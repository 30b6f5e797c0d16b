//! Aims power cuts at the operations that a store makes on its files, without knowing the store.
//!
//! A step holds its node at the first crash point at which the hunt has not cut the power yet. So a point that comes once is cut that once.
//! The record of the run has the point that each step has reached.
//!
//! Drawn episodes have cuts too, because rare operations happen within other faults. An aimed episode under load cuts all nodes, since
//! intact ones may hide what one has lost. The other aimed episodes cut the power of a node while it recovers.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::Duration;

use judge::crash_states::Demand;
use record::CrashPointCount;
use runner::exploration::Exploration;
use scenario::Scenario;
use scenario::fault::episode::Episode;
use scenario::syntax::FileEvent;
use scenario::testbed::CutPoints;
use serde::Deserialize;
use serde_json::{Value, json};
use storefile::guarantees::Allows;
use tracer::{CrashPoint, Model, Moment, Operation};

/// Beyond this many, a point is listed only once it is cut.
const POINTS_MAX: usize = 500;
/// How long a step waits for a new point under load, and in a recovery. After that, any point will do.
const PATIENCE: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(5)];
/// How much longer it waits for any point.
const LAST_CHANCE: Duration = Duration::from_secs(3);
/// An aimed episode comes before so many drawn ones, if those have armed cuts of their own.
const DRAWN_PER_AIMED: usize = 4;
/// The armed cuts of a drawn episode, one after the other.
const ARMED_CUTS: usize = 2;
/// So many cuts in a row interrupt the recovery from the one before: if few points are left, and if many are.
const CUTS_IN_RECOVERY: [usize; 2] = [2, 8];
const MANY_POINTS: usize = 20;
/// So many kinds of files get an episode in which they have no room.
const FULL_FILES_MAX: usize = 8;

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

    /// The kinds of files that the store writes and syncs, as far as a hunt has time for them. Those that most runs have seen come first.
    pub(crate) fn written_files(&self) -> Vec<String> {
        let is_synced = |files: &String| self.points.contains_key(&(Operation::Sync, files.clone()));
        let written =
            self.points.iter().filter(|((what, files), _)| *what == Operation::Write && is_synced(files));
        let mut written = Vec::from_iter(written.map(|(_, count)| count));
        written.sort_by_key(|count| std::cmp::Reverse(count.sightings));
        written.iter().take(FULL_FILES_MAX).map(|count| count.files.clone()).collect()
    }

    /// Arms the cut at first sight in each episode of a scenario, and puts aimed episodes between them.
    pub(crate) fn aim(&self, scenario: &mut Scenario, model: Model) {
        // A store that may lose what all nodes have acknowledged need not form again either.
        let guarantees = scenario.weakest_guarantees(&scenario.cluster.settings());
        let may_forget =
            guarantees.allowances.iter().any(|one| matches!(one.allows, Allows::LossInCrash { .. }));
        let may_lose_any =
            scenario.cluster.target.file().is_none_or(|file| file.episodes.survives_total_outages);
        let uncut = self.points.values().filter(|count| count.before + count.after == 0).count();
        let cuts = CUTS_IN_RECOVERY[usize::from(self.points.is_empty() || uncut >= MANY_POINTS)];
        let every = if may_lose_any && scenario.cluster.nodes.value > 1 { DRAWN_PER_AIMED } else { 1 };
        for (number, mut drawn) in std::mem::take(&mut scenario.episodes).into_iter().enumerate() {
            let aimed = number
                .is_multiple_of(every)
                .then(|| episode(number / every, cuts, may_lose_any && !may_forget, model));
            if may_lose_any {
                arm(&mut drawn, number, model);
            }
            scenario.episodes.extend(aimed.into_iter().chain([drawn]));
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

/// Power cuts at first sight, each after the step of the turn before.
fn cuts(turns: Range<usize>, target: &str, number: usize, within: &str, model: Model) -> Vec<Value> {
    let cut = |turn: usize| {
        let mut cut = json!({ "id": format!("cut-{turn}"), "target": target, "on": { "before": "sync" }, "within": within,
            "torn": (number + turn) % 3 != 2, "model": model, "for": "0.1T" });
        if turn > 0 {
            cut["after"] = json!(format!("cut-{}", turn - 1));
        }
        json!({ "power-loss": cut })
    };
    turns.map(cut).collect()
}

/// After `patience`, its steps take any crash point.
fn at_first_sight(written: &Value, patience: Duration) -> Episode {
    let mut episode = Episode::parse(&written.to_string()).expect("it has the syntax of an episode");
    for step in &mut episode.steps {
        if let Some(event) = step.file_event().cloned() {
            step.value.wait_for(FileEvent { first_sight: Some(patience), ..event });
        }
    }
    episode
}

/// Adds cuts that come only if a node reaches a new crash point during the episode. Rare operations happen within other faults.
fn arm(drawn: &mut Episode, number: usize, model: Model) {
    let within = format!("{}T", drawn.longest(Duration::from_secs(1)).as_secs() + 1);
    let written = json!({ "name": "armed", "steps": cuts(0..ARMED_CUTS, "source", number, &within, model) });
    drawn.steps.extend(at_first_sight(&written, Duration::MAX).steps);
}

/// The aimed episode with this number. One of three hits the load, and the others a restart.
fn episode(number: usize, in_recovery: usize, may_cut_all: bool, model: Model) -> Episode {
    let patience = PATIENCE[usize::from(!number.is_multiple_of(3))];
    let within = format!("{}s", (patience + LAST_CHANCE).as_secs());
    let cuts = |turns, target| cuts(turns, target, number, &within, model);
    let written = match number % 3 {
        // The other nodes hide what one has lost.
        0 if may_cut_all => json!({ "name": "cut-all-at-new-point", "steps": cuts(0..1, "all") }),
        0 => json!({ "name": "cut-at-new-point", "steps": cuts(0..1, "source") }),
        side => {
            let kill = json!({ "kill": { "id": "cut-0", "target": "a", "for": "1.5T" } });
            let (role, steps) = (
                if side == 1 { "random" } else { "leader" },
                [vec![kill], cuts(1..in_recovery + 1, "a")].concat(),
            );
            json!({ "name": "cut-recovery-at-new-points", "roles": { "a": role }, "steps": steps })
        }
    };
    at_first_sight(&written, patience)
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
        assert_eq!(sights.count(), 1 + 2 * ARMED_CUTS);
        let recorded = scenario.with_crash_points(&[(2, point, 4)]).to_yaml();
        let recorded = Scenario::parse("b.yaml", &recorded).unwrap_or_else(|error| panic!("{error}"));
        let events = recorded.steps().map(|step| step.file_event().map(FileEvent::to_string));
        assert_eq!(
            Vec::from_iter(events),
            [Some("before sync".to_owned()), None, Some("after rename #5 of *.snap".to_owned()), None]
        );
    }

    #[test]
    fn a_store_that_survives_no_total_outage_loses_one_node_at_a_time() {
        let cuts = |store| {
            let scenario = aimed(&CrashPoints::default(), store);
            (scenario.episodes[0].name.contains("all"), scenario.steps().any(|step| step.is_armed()))
        };
        assert_eq!(["etcd", "nats", "galera"].map(cuts), [(true, true), (false, true), (false, false)]);
    }
}
