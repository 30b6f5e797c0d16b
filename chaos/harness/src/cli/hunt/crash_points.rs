//! Aims power cuts at the operations that a store makes on its files, without knowing the store.
//!
//! The tracers of each run report which operations they have seen on which kinds of file. In later runs, every other episode waits for one
//! of them, the least tried first.

use std::collections::BTreeMap;

use record::CrashPointCount;
use serde::Deserialize;
use serde_json::json;
use tracer::{Model, Moment, Operation};

use crate::fault::episode::Episode;
use crate::scenario::Scenario;
use crate::syntax::{FileEvent, FilePattern};
use crate::verdict::Exploration;

/// A store that gives its files random names has ever new points. Beyond this many, a new one replaces the least known.
const POINTS_MAX: usize = 500;

/// By operation and pattern of files. The order of operations puts changes of names, which are rare and risky, first.
#[derive(Default)]
pub(super) struct CrashPoints(BTreeMap<(Operation, String), Point>);

#[derive(Clone, Copy, Default)]
struct Point {
    is_seen_under_load: bool,
    /// The nodes and runs that have made the operation.
    sightings: u64,
    tries: u64,
    before: u64,
    after: u64,
}

impl Point {
    /// The lowest is tried next. A file that was seen only once may have a random name, so it waits until others were cut from both sides.
    fn rank(&self) -> (u64, bool) {
        (
            self.tries + 2 * u64::from(self.sightings < 2),
            !self.is_seen_under_load,
        )
    }
}

impl CrashPoints {
    /// The points of a record.
    pub(super) fn of(counts: &[CrashPointCount]) -> CrashPoints {
        let points = counts.iter().filter_map(|count| {
            let point = Point {
                is_seen_under_load: count.is_seen_under_load,
                sightings: count.sightings,
                tries: count.tries.max(count.before + count.after),
                before: count.before,
                after: count.after,
            };
            let operation = Operation::deserialize(json!(count.operation)).ok()?;
            Some(((operation, count.files.clone()), point))
        });
        CrashPoints(points.collect())
    }

    fn make_room(&mut self) {
        let least = self
            .0
            .iter()
            .min_by_key(|(_, point)| (point.before + point.after, point.sightings));
        if let Some(key) = least.map(|(key, _)| key.clone()) {
            self.0.remove(&key);
        }
    }

    pub(super) fn learn(&mut self, run: &Exploration) {
        for seen in &run.file_operations {
            let key = (seen.operation, seen.files.clone());
            if self.0.len() >= POINTS_MAX && !self.0.contains_key(&key) {
                self.make_room();
            }
            let point = self.0.entry(key).or_default();
            point.is_seen_under_load |= !seen.is_of_restart;
            point.sightings += 1;
        }
        for (event, has_come) in &run.file_events {
            let Some(point) = event
                .files
                .clone()
                .and_then(|files| self.0.get_mut(&(event.operation, files.0)))
            else {
                continue;
            };
            point.tries += 1;
            match event.moment {
                Moment::Before => point.before += u64::from(*has_come),
                Moment::After => point.after += u64::from(*has_come),
            }
        }
    }

    /// Adds aimed episodes to those of a scenario. Before anything is known, one waits for any sync, so that the nodes are traced.
    pub(super) fn aim(&self, scenario: &mut Scenario, model: Model) {
        if self.0.is_empty() {
            let event = FileEvent {
                moment: Moment::Before,
                operation: Operation::Sync,
                files: None,
                skip: 0,
            };
            return scenario
                .episodes
                .insert(scenario.episodes.len().min(1), episode(&event, None, true, model));
        }
        let mut points = self.0.clone();
        for drawn in std::mem::take(&mut scenario.episodes) {
            scenario.episodes.push(drawn);
            let Some(((operation, files), point)) = points.iter_mut().min_by_key(|(_, point)| point.rank())
            else {
                continue;
            };
            // Most is at risk before a sync, and after anything else.
            let is_before = (*operation == Operation::Sync) == (point.before + point.after).is_multiple_of(2);
            let moment = if is_before { Moment::Before } else { Moment::After };
            let event = FileEvent {
                moment,
                operation: *operation,
                files: Some(FilePattern(files.clone())),
                skip: 0,
            };
            // Each time that the operation has not come, the next circumstance is tried.
            let circumstance =
                point.tries - point.before - point.after + u64::from(!point.is_seen_under_load);
            let restarted = [None, Some("random"), Some("leader")][circumstance as usize % 3];
            scenario
                .episodes
                .push(episode(&event, restarted, point.tries % 3 != 2, model));
            (point.tries, point.before) = (point.tries + 1, point.before + 1);
        }
    }

    pub(super) fn counts(&self) -> Vec<CrashPointCount> {
        let counts = self.0.iter().map(|((operation, files), point)| CrashPointCount {
            operation: operation.to_string(),
            files: files.clone(),
            tries: point.tries,
            before: point.before,
            after: point.after,
            sightings: point.sightings,
            is_seen_under_load: point.is_seen_under_load,
        });
        counts.collect()
    }
}

/// Cuts the power of the first node that makes the operation; or of the node that is `restarted`, while it recovers and catches up.
fn episode(event: &FileEvent, restarted: Option<&str>, torn: bool, model: Model) -> Episode {
    let name = format!("cut-{}-{}", event.moment, event.operation);
    let written = match restarted {
        None => json!({
            "name": name,
            "steps": [{ "power-loss": { "target": "source", "on": event, "within": "3s", "torn": torn, "model": model, "for": "0.2T" } }],
        }),
        Some(node) => json!({
            "name": name,
            "roles": { "a": node },
            "steps": [
                { "kill": { "id": "down", "target": "a", "for": "1.5T" } },
                { "power-loss": { "target": "a", "after": "down", "on": event, "within": "4s", "torn": torn, "model": model, "for": "0.2T" } },
            ],
        }),
    };
    Episode::deserialize(&written).expect("it has the syntax of an episode")
}

#[cfg(test)]
mod tests {
    use tracer::SeenOperation;

    use super::*;

    /// The events of the aimed episodes among four drawn ones, each with its number of steps.
    fn aims(points: &CrashPoints) -> Vec<(FileEvent, usize)> {
        let drawn = "{ name: e, steps: [kill: { target: n1, for: 1T }] }, ".repeat(4);
        let text = format!("name: a\nduration: 600s\ncluster: {{ target: etcd }}\nepisodes: [{drawn}]");
        let mut scenario = Scenario::parse("a.yaml", &text).expect("it is valid");
        points.aim(&mut scenario, Model::Posix);
        assert!(scenario.to_yaml().contains("model: posix"));
        let scenario =
            Scenario::parse("b.yaml", &scenario.to_yaml()).unwrap_or_else(|error| panic!("{error}"));
        let episodes = scenario.episodes.iter();
        episodes
            .filter_map(|episode| Some((episode.steps.last()?.file_event()?.clone(), episode.steps.len())))
            .collect()
    }

    #[test]
    fn each_operation_is_tried_from_both_sides_and_after_a_restart_if_it_does_not_come() {
        let shown = |points: &CrashPoints| {
            Vec::from_iter(
                aims(points)
                    .iter()
                    .map(|(event, steps)| format!("{event}, {steps}")),
            )
        };
        let mut points = CrashPoints::default();
        assert_eq!(shown(&points), ["before sync, 1"]);
        let seen = [
            (Operation::Sync, "log", false),
            (Operation::Rename, "*.snap", true),
        ];
        let seen = seen.map(|(operation, files, is_of_restart)| SeenOperation {
            operation,
            files: files.to_owned(),
            is_of_restart,
        });
        points.learn(&Exploration {
            file_operations: seen.into(),
            ..Exploration::default()
        });
        assert_eq!(
            shown(&points),
            [
                "before sync of log, 1",
                "after rename of *.snap, 2",
                "after sync of log, 1",
                "before rename of *.snap, 2"
            ]
        );

        let file_events = aims(&points)
            .into_iter()
            .map(|(event, _)| event)
            .zip([false, true])
            .collect();
        points.learn(&Exploration {
            file_events,
            ..Exploration::default()
        });
        assert_eq!(
            shown(&points)[..2],
            ["before sync of log, 2", "before rename of *.snap, 2"]
        );
        assert_eq!(
            Vec::from_iter(points.counts().iter().map(|one| (one.tries, one.after))),
            [(1, 1), (1, 0)]
        );
        assert_eq!(
            shown(&CrashPoints::of(&points.counts())),
            shown(&points),
            "a resumed hunt aims the same"
        );
    }

    #[test]
    fn files_with_random_names_do_not_add_up_or_push_out_the_others() {
        let mut points = CrashPoints::default();
        for run in 0..2 * POINTS_MAX {
            let seen = ["log".to_owned(), format!("temporary-{run}")].map(|files| SeenOperation {
                operation: Operation::Sync,
                files,
                is_of_restart: false,
            });
            points.learn(&Exploration {
                file_operations: seen.into(),
                ..Exploration::default()
            });
        }
        let counts = points.counts();
        assert_eq!(
            (counts.len(), counts[0].sightings),
            (POINTS_MAX, 2 * POINTS_MAX as u64)
        );
    }
}
