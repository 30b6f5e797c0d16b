//! The runs of a hunt, in which what it has never done comes first: each simple episode, and then each pair of faults.

use std::collections::{BTreeMap, BTreeSet};

use judge::fault::Data;
use record::Cells;
use serde::Deserialize;
use serde_yaml::Value;
use storefile::model::Refuse;

use super::choice::{Read, Topic, Weighted};
use super::draft::Draft;
use super::library::Library;
use super::swarm::Swarm;
use super::{DrawnBy, Generator};
use crate::fault::episode::{Episode, Relation};
use crate::file::{Arguments, Scenario};
use crate::store::Capability;
use crate::syntax::Time;
use crate::workloads::KINDS;

/// One of six runs damages the files of a store that does not promise to survive that.
const DAMAGES: [bool; 6] = [true, false, false, false, false, false];
/// A run takes one of so many episodes that were drawn.
const DRAWN_PER_TAKEN: u32 = 2;

/// What a hunt has done, with its runs that are under way.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Progress {
    /// The number of episodes with each name.
    pub episodes: BTreeMap<String, u64>,
    /// The names of those that would only find again what is known.
    pub known: BTreeSet<String>,
    pub cells: Cells,
    /// The kinds of files that the store writes.
    pub files: Vec<String>,
    /// Whether there is still time for runs that have only simple episodes.
    pub may_sweep: bool,
}

/// `sweep.yaml`, which explains the fields.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Sweep {
    nodes: u32,
    per_run: usize,
    per_later_run: usize,
    auxiliary: Value,
    loads: Vec<Weighted>,
    extras: Vec<Weighted>,
    later_extras: Vec<Weighted>,
    episodes: Vec<Weighted>,
}

/// An entry of [`Sweep::extras`].
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
struct Extras {
    chores: Option<Time>,
    deletes: u32,
    arguments: Option<Arguments>,
}

impl Generator {
    /// Makes it draw the next run of a hunt.
    pub fn after(&mut self, progress: Progress) {
        self.progress = Some(progress);
    }

    pub(super) fn draw_for_hunt(
        &self,
        library: &Library,
        progress: &Progress,
        given: &Scenario,
        seed: u64,
    ) -> Scenario {
        let sweeps = [false, true].into_iter().filter(|_| progress.may_sweep);
        let swept =
            sweeps.filter_map(|damages| self.sweep(library, progress, given.clone(), damages, seed)).next();
        swept.unwrap_or_else(|| {
            let (mut scenario, mut store) = (given.clone(), library.of(&given.cluster.target));
            self.set_up(&library.runs, &store, &mut scenario, seed);
            self.add_extras(&library.sweep.later_extras, &mut scenario, seed);
            store.survives_damage |= may_damage(given) && Topic::Damaged.deal(&DAMAGES, 1, seed, 1 << 30)[0];
            let swarm = Swarm::deal(library, self.limits(&scenario, &store, seed), seed);
            let mut episodes = progress.least_done(simple_episodes(&library.sweep, &swarm, progress, seed));
            episodes.truncate(library.sweep.per_later_run);
            episodes.extend(progress.most_novel(swarm.episodes(DRAWN_PER_TAKEN)));
            (scenario.background, scenario.episodes) = (swarm.background(&episodes), episodes);
            scenario
        })
    }

    /// A run with every workload, of simple episodes that were never done; `None` if they are not worth a run.
    fn sweep(
        &self,
        library: &Library,
        progress: &Progress,
        mut scenario: Scenario,
        damages: bool,
        seed: u64,
    ) -> Option<Scenario> {
        let (sweep, mut store) = (&library.sweep, library.of(&scenario.cluster.target));
        store.survives_damage |= damages && may_damage(&scenario);
        if store.nodes.contains(&sweep.nodes) {
            store.nodes = vec![sweep.nodes];
        }
        let mut runs = library.runs.clone();
        (runs.auxiliary, runs.loads) = (sweep.auxiliary.clone(), sweep.loads.clone());
        self.set_up(&runs, &store, &mut scenario, seed);
        self.add_extras(&sweep.extras, &mut scenario, seed);
        let (file, is_offered) =
            (scenario.cluster.target.file(), self.offers(Capability::Workloads, &scenario.cluster.target));
        let declared = KINDS.iter().filter(|kind| is_offered && file.is_some_and(kind.info().is_declared));
        scenario.choose_workloads(|chosen| declared.for_each(|kind| kind.set(chosen, true)));
        let removes = self.offers(Capability::Removal, &scenario.cluster.target);
        let limits = super::Limits { removes, restores: false, ..self.limits(&scenario, &store, seed) };
        let mut episodes =
            progress.least_done(simple_episodes(sweep, &Swarm::deal(library, limits, seed), progress, seed));
        episodes.retain(|episode| progress.count(episode) == 0);
        episodes.truncate(sweep.per_run);
        (scenario.drawn_by, scenario.episodes) = (DrawnBy::Sweep, episodes);
        // Later runs begin with the few that are left.
        let has_damage = scenario.has_fault(|effects| effects.data != Data::Kept);
        (has_damage || 2 * scenario.episodes.len() >= sweep.per_run).then_some(scenario)
    }

    fn add_extras(&self, all: &[Weighted], scenario: &mut Scenario, seed: u64) {
        let dealt = Topic::Extras.deal(all, 1, seed, 0);
        let Extras { chores, deletes, arguments } = dealt[0].decide(&mut Topic::Extras.rng(seed, 0)).drawn();
        let (has_chores, workload) =
            (self.offers(Capability::Chores, &scenario.cluster.target), &mut scenario.workload);
        workload.chores = chores.filter(|_| has_chores).map(Into::into);
        workload.arguments = arguments.or(workload.arguments);
        for group in workload.groups.iter_mut().filter(|group| group.keys.shared().is_some()) {
            if group.mix.has_values() && group.mix.delete == 0 {
                group.mix.value.delete = deletes;
            }
        }
    }
}

/// Whether a hunt damages the files of a store that does not promise to survive that.
pub(super) fn may_damage(scenario: &Scenario) -> bool {
    let mut refused = scenario.cluster.target.file().into_iter().flat_map(|file| &file.refuse);
    !refused.any(Refuse::is_of_flipped_bits)
}

/// Those that the limits of a run allow, for each role and each kind of file.
fn simple_episodes(sweep: &Sweep, swarm: &Swarm<'_>, progress: &Progress, seed: u64) -> Vec<Episode> {
    let rng = &mut Topic::Extras.rng(seed, 1);
    let drafts = sweep.episodes.iter().flat_map(|entry| Draft::of(entry, rng).variants(&progress.files));
    drafts.filter_map(|draft| Some(swarm.accepted(draft)?.1)).collect()
}

impl Progress {
    fn count(&self, episode: &Episode) -> u64 {
        self.episodes.get(episode.name.as_str()).copied().unwrap_or(0)
    }

    fn least_done(&self, mut episodes: Vec<Episode>) -> Vec<Episode> {
        episodes.retain(|episode| !self.known.contains(episode.name.as_str()));
        episodes.sort_by_key(|episode| self.count(episode));
        episodes
    }

    /// First those that have a fault during another, if that pair has never been in force.
    fn most_novel(&self, mut drawn: Vec<Episode>) -> Vec<Episode> {
        let count = drawn.len().div_ceil(DRAWN_PER_TAKEN as usize);
        drawn.retain(|episode| {
            !(Draft::is_pattern(&episode.name) && self.known.contains(episode.name.as_str()))
        });
        let reached = self.cells.0.iter().filter(|(_, count)| **count > 0);
        let mut pairs = BTreeSet::from_iter(
            reached.filter_map(|(cell, _)| Some((cell.fault.as_str(), cell.in_force.as_deref()?))),
        );
        let (novel, others): (Vec<_>, Vec<_>) = drawn.into_iter().partition(|episode| {
            let known = pairs.len();
            pairs.extend(episode.steps.iter().filter_map(|step| {
                let (_, other) =
                    step.anchor(&episode.steps).filter(|(relation, _)| *relation != Relation::After)?;
                Some((step.kind.name(), episode.steps[other].kind.name()))
            }));
            pairs.len() > known
        });
        novel.into_iter().chain(others).take(count).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Faults;

    /// The runs of a hunt in which every episode begins.
    fn hunt(store: &str, runs: u64) -> Vec<Scenario> {
        let text = format!(
            "name: a\nduration: 60s\nfailover_time: 1s\ncluster: {{ target: {store} }}\nfaults: {{ episodes: 3 }}"
        );
        let mut scenario = Scenario::parse("a.yaml", &text).unwrap();
        let mut progress =
            Progress { files: vec!["wal/*.wal".to_owned()], may_sweep: true, ..Progress::default() };
        let next = |seed| {
            if let Faults::Episodes(generator) = &mut scenario.faults {
                generator.after(progress.clone());
            }
            let run = scenario.drawn(seed);
            Scenario::parse("drawn.yaml", &run.to_yaml()).unwrap_or_else(|error| panic!("{store}: {error}"));
            for episode in &run.episodes {
                *progress.episodes.entry(episode.name.value.clone()).or_default() += 1;
            }
            run
        };
        (1..=runs).map(next).collect()
    }

    #[test]
    fn a_hunt_does_each_simple_episode_once_before_it_draws_any() {
        for store in ["raft", "etcd", "nats", "postgres", "galera"] {
            let runs = hunt(store, 6);
            let (sweeps, later) = runs.split_at(runs.partition_point(Scenario::is_sweep));
            assert!(!later.is_empty() && !later.iter().any(Scenario::is_sweep), "{store}");
            let names =
                Vec::from_iter(sweeps.iter().flat_map(|run| &run.episodes).map(|one| one.name.as_str()));
            assert_eq!(BTreeSet::from_iter(&names).len(), names.len(), "{store}");
            for name in ["kill-of-leader", "stalled-disk-of-follower", "absence-of-10000-writes", "bit-flip"]
            {
                assert!(names.contains(&name), "{store}: {name}");
            }
            assert!(sweeps.iter().rev().skip(1).all(|run| run.episodes.len() >= 8), "{store}");
            assert!(sweeps.iter().all(|run| run.cluster.nodes.value == 3), "{store}");
            assert_eq!(sweeps[0].workload.chores.is_some(), store != "raft");
            assert!(!sweeps[0].has_fault(|effects| effects.data != Data::Kept), "{store}");
        }
    }

    #[test]
    fn a_store_that_refuses_flipped_bits_is_never_damaged() {
        assert!(!hunt("redis", 12).iter().any(|run| run.has_fault(|effects| effects.data != Data::Kept)));
    }

    #[test]
    fn a_sweep_has_every_kind_of_fault_that_episodes_draw() {
        let kinds = |runs: &[Scenario]| {
            BTreeSet::from_iter(runs.iter().flat_map(Scenario::steps).map(|step| step.kind.name()))
        };
        let runs = hunt("raft", 12);
        let (sweeps, later) = runs.split_at(runs.partition_point(Scenario::is_sweep));
        // A restore needs a restart beside it.
        assert!((&kinds(later) - &kinds(sweeps)).iter().all(|kind| *kind == "backup-restore"));
    }

    #[test]
    fn an_episode_with_a_new_pair_of_faults_comes_first_and_a_known_one_never() {
        let episode = |name: &str, second: &str| {
            let steps = format!(
                "pause: {{ id: a, target: n1, for: 1T }}, {second}: {{ target: n2, with: a, for: 1T }}"
            );
            Episode::parse(&format!("{{ name: {name}, steps: [{steps}] }}")).unwrap()
        };
        let cells = serde_json::from_str(
            r#"[{"fault":"kill","role":"leader","nodes":3,"in_force":"pause","count":1}]"#,
        );
        let progress =
            Progress { cells: cells.unwrap(), known: ["found".to_owned()].into(), ..Progress::default() };
        let drawn = [("found", "reset"), ("old", "kill"), ("new", "stop"), ("again", "stop")];
        let taken = progress.most_novel(drawn.map(|(name, second)| episode(name, second)).into());
        assert_eq!(Vec::from_iter(taken.iter().map(|one| one.name.as_str())), ["new", "old"]);
    }
}
