//! The score of the scenario `episodes` at each level of evidence: in which run each bug is found first.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, OnceLock};

use record::{EvidenceLevel, Outcome};
use runner::sim::{as_simulated, symptoms_by_evidence};
use scenario::Scenario;
use serde::Serialize;
use server::mutants::{Mutant, plant_here};

use super::card::{Card, Class};

/// The seeds, numbers of runs and levels of evidence to score.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Limits {
    pub(super) first_seed: u64,
    /// The number of runs that the first score counts, and the most that a harmless change gets.
    pub(super) first_runs: u64,
    /// The maximum number of runs per bug.
    pub(super) runs: u64,
    /// The number of runs of the correct store.
    #[serde(skip)]
    pub(super) controls: u64,
    /// The lowest level that is scored. The runs of a bug end when this level has found it.
    #[serde(serialize_with = "by_name")]
    pub(super) evidence: EvidenceLevel,
    /// Whether the runs of a bug continue after it was found.
    pub(super) keeps_going: bool,
}

fn by_name<S: serde::Serializer>(level: &EvidenceLevel, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_str(level)
}

/// Bugs whose scores are added up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Set {
    /// The patterns were written with these bugs in view.
    Known,
    /// See [`Card::studied`].
    Studied,
    /// See [`Card::held_out`].
    HeldOut,
}

/// The result of all runs.
#[derive(Debug, Serialize)]
pub(super) struct LevelScore {
    pub(super) scenario: String,
    /// The version of the generator; absent if the scenario has its own episodes.
    pub(super) generator: Option<u32>,
    #[serde(flatten)]
    pub(super) limits: Limits,
    pub(super) bugs: Vec<BugRuns>,
    /// The runs without a bug.
    pub(super) controls: u64,
    /// The control runs that failed at any level, one line each.
    pub(super) alarms: Vec<String>,
    /// The seeds of the control runs that were inconclusive at the level `service`.
    pub(super) inconclusive: Vec<u64>,
}

/// The runs of one bug.
#[derive(Debug, Serialize)]
pub(super) struct BugRuns {
    pub(super) id: String,
    pub(super) bug: String,
    pub(super) set: Set,
    pub(super) runs: u64,
    /// How each level found the bug, by the name of the level.
    pub(super) found: BTreeMap<&'static str, Found>,
}

/// How a level has found a bug.
#[derive(Debug, Serialize)]
pub(super) struct Found {
    /// The first run that found the bug, counted from 1.
    pub(super) run: u64,
    pub(super) seed: u64,
    /// The checks that failed in that run.
    pub(super) checks: Vec<String>,
    /// The number of runs that found the bug.
    pub(super) times: u64,
}

/// What one run has shown.
struct RunResult {
    is_inconclusive: bool,
    /// The failed checks of each of [`EvidenceLevel::LEVELS`].
    failed: [Vec<String>; 3],
}

/// A store under test.
struct Subject {
    mutant: Option<Mutant>,
    /// Absent for a store without a bug.
    set: Option<Set>,
    runs_max: u64,
    /// The result of each run, by the number of the run, from 0.
    shown: Mutex<BTreeMap<u64, RunResult>>,
}

/// Runs one scenario on all stores. Any number of threads may share it: the score does not depend on their order.
pub(super) struct LevelBench {
    scenario: Scenario,
    limits: Limits,
    subjects: Vec<Subject>,
    /// Indexes of subjects, each with the number of a run and the level that needs it. In case the time runs out, the early runs of all
    /// come first, and the late ones that only `history` needs come last.
    tasks: Vec<(usize, u64, EvidenceLevel)>,
    /// The scenarios drawn from the first seeds, which all subjects share.
    drawn: Vec<OnceLock<Scenario>>,
}

impl LevelBench {
    pub(super) fn new(scenario: Scenario, cards: &[Card], limits: Limits) -> LevelBench {
        let subject = |mutant, set, runs_max| Subject { mutant, set, runs_max, shown: Mutex::default() };
        let mut subjects = vec![subject(None, None, limits.controls)];
        // A rare bug needs a fault that is never drawn.
        subjects.extend(
            cards.iter().filter(|card| card.mutant().is_some() && (!card.rare || card.held_out)).map(
                |card| {
                    let set = match card.class {
                        Class::Equivalent => {
                            return subject(card.mutant(), None, limits.first_runs.min(limits.controls));
                        }
                        _ if card.studied => Set::Studied,
                        _ if card.held_out => Set::HeldOut,
                        _ => Set::Known,
                    };
                    subject(card.mutant(), Some(set), limits.runs)
                },
            ),
        );
        let (mut tasks, headline) = (Vec::new(), limits.evidence.max(EvidenceLevel::Service));
        for (index, subject) in subjects.iter().enumerate() {
            for run in 0..subject.runs_max {
                let is_late = run >= limits.first_runs;
                tasks.push((index, run, if is_late { headline } else { limits.evidence }));
                if is_late && limits.evidence < headline && subject.set.is_some() {
                    tasks.push((index, run, limits.evidence));
                }
            }
        }
        tasks.sort_by_key(|(_, run, level)| (*run >= limits.first_runs && *level < headline, *run));
        LevelBench {
            scenario,
            limits,
            subjects,
            tasks,
            drawn: (0..limits.runs.min(DRAWN_MAX)).map(|_| OnceLock::new()).collect(),
        }
    }

    /// The number of tasks. Most need no run.
    pub(super) fn tasks(&self) -> u64 {
        self.tasks.len() as u64
    }

    /// Executes the run of this number on this thread, unless an earlier one has found its bug.
    pub(super) fn run(&self, task: u64) {
        let (subject, run, evidence) = self.tasks[task as usize];
        let subject = &self.subjects[subject];
        let last = subject.last_needed(Limits { evidence, ..self.limits });
        if last.is_some_and(|last| last < run) || subject.shown().contains_key(&run) {
            return;
        }
        let seed = self.limits.first_seed.wrapping_add(run);
        let draw = || as_simulated(&self.scenario, seed);
        let scenario =
            self.drawn.get(run as usize).map_or_else(draw, |drawn| drawn.get_or_init(draw).clone());
        plant_here(subject.mutant.as_slice());
        let (service, all) = symptoms_by_evidence(&scenario, seed);
        plant_here(&[]);
        let is_inconclusive = service.outcome != Outcome::Pass && !service.is_violation();
        let [service, all] =
            [service, all].map(|found| if found.is_violation() { found.checks } else { Vec::new() });
        let mut history = service.clone();
        history.retain(|check| EvidenceLevel::of_check(check) == EvidenceLevel::History);
        let shown = RunResult { is_inconclusive, failed: [history, service, all] };
        subject.shown().insert(run, shown);
    }

    pub(super) fn score(self) -> LevelScore {
        let limits = self.limits;
        let mut score = LevelScore {
            generator: self.scenario.generator_version(),
            scenario: self.scenario.name.value,
            limits,
            bugs: Vec::new(),
            controls: 0,
            alarms: Vec::new(),
            inconclusive: Vec::new(),
        };
        for subject in &self.subjects {
            match subject.set {
                Some(set) => score.bugs.push(subject.runs(set, limits)),
                None => subject.add_controls(&mut score),
            }
        }
        score
    }
}

/// The maximum number of drawn scenarios to cache. Only a few bugs need later seeds.
const DRAWN_MAX: u64 = 200;

impl Subject {
    fn shown(&self) -> MutexGuard<'_, BTreeMap<u64, RunResult>> {
        self.shown.lock().expect("nothing panics with the lock")
    }

    /// The run after which no further one is needed, if there is one yet.
    fn last_needed(&self, limits: Limits) -> Option<u64> {
        if self.set.is_none() || limits.keeps_going {
            return None;
        }
        let shown = self.shown();
        let mut finds = shown.iter().filter(|(_, shown)| !shown.failed[limits.evidence as usize].is_empty());
        finds.next().map(|(run, _)| *run)
    }

    fn runs(&self, set: Set, limits: Limits) -> BugRuns {
        let last = self.last_needed(limits).unwrap_or(u64::MAX);
        let shown = self.shown();
        let found = |level: EvidenceLevel| {
            let failed = shown.range(..=last).map(|(run, shown)| (*run, &shown.failed[level as usize]));
            let mut finds = failed.filter(|(_, checks)| !checks.is_empty());
            let (run, checks) = finds.next()?;
            let found = Found {
                run: run + 1,
                seed: limits.first_seed.wrapping_add(run),
                checks: checks.clone(),
                times: 1 + finds.count() as u64,
            };
            Some((level.as_str(), found))
        };
        BugRuns {
            id: self.mutant.map(Mutant::id).unwrap_or_default(),
            bug: self.mutant.map(Mutant::description).unwrap_or_default(),
            set,
            runs: shown.range(..=last).count() as u64,
            found: limits.levels().filter_map(found).collect(),
        }
    }

    fn add_controls(&self, score: &mut LevelScore) {
        let store = self.mutant.map_or_else(|| "the correct store".to_owned(), Mutant::id);
        for (run, shown) in self.shown().iter() {
            let seed = score.limits.first_seed.wrapping_add(*run);
            score.controls += 1;
            score.inconclusive.extend(shown.is_inconclusive.then_some(seed));
            if let Some(checks) = shown.failed[1..].iter().find(|checks| !checks.is_empty()) {
                let alarm = format!("{} on {store}, seed {seed}: {}", score.subject(), checks.join(", "));
                score.alarms.push(alarm);
            }
        }
    }
}

impl Limits {
    /// The levels that are scored, with the headline first.
    pub(super) fn levels(self) -> impl Iterator<Item = EvidenceLevel> {
        let levels = [EvidenceLevel::Service, EvidenceLevel::History, EvidenceLevel::All];
        levels.into_iter().filter(move |level| *level >= self.evidence)
    }
}

impl LevelScore {
    /// The scenario with its generator, as a sentence names them.
    pub(super) fn subject(&self) -> String {
        let generator = self.generator.map(|version| format!(" (generator {version})"));
        format!("{}{}", self.scenario, generator.unwrap_or_default())
    }

    /// The arguments of `chaos` that repeat the run of a seed at a level.
    pub(super) fn arguments(&self, level: EvidenceLevel, seed: u64) -> String {
        format!("run --engine sim {} --evidence {level} --seed {seed}", self.scenario)
    }

    /// The bugs that had fewer than `runs` runs, because the time ran out.
    pub(super) fn cut_short_of(&self, runs: u64) -> impl Iterator<Item = &BugRuns> {
        let lowest = self.limits.evidence.as_str();
        let bugs = self.bugs.iter();
        bugs.filter(move |bug| bug.runs < runs && !bug.found.contains_key(lowest))
    }
}

#[cfg(test)]
mod tests {
    use runner::sim::simulate;

    use super::*;
    use crate::mutants::cards;

    #[test]
    fn one_run_tells_what_the_runs_of_all_levels_find() {
        let text = "name: a\nduration: 3s\nworkload: { rate: 100/s }\nchecks: { recovers_within: false }\n\
                    faults: [partition: { shape: isolate, target: leader, at: 1s, for: 1s }]";
        let scenario = Scenario::parse("a.yaml", text).unwrap();
        // Clients see the first bug, and only the simulator sees the second here. The third keeps a cluster from starting.
        let mut cards = cards();
        cards.retain(|card| ["M45", "M32", "M43"].contains(&card.id.as_str()));
        let limits = Limits {
            first_seed: 1,
            first_runs: 1,
            runs: 2,
            controls: 1,
            evidence: EvidenceLevel::History,
            keeps_going: true,
        };
        let bench = LevelBench::new(scenario.clone(), &cards, limits);
        (0..bench.tasks()).rev().for_each(|task| bench.run(task));
        let score = bench.score();
        assert_eq!((score.controls, score.alarms.len()), (1, 0));
        for (card, runs) in cards.iter().zip(&score.bugs) {
            plant_here(&[card.mutant().unwrap()]);
            for level in EvidenceLevel::LEVELS {
                let scenario = scenario.clone().judged_by(level);
                let fails = |seed: &u64| {
                    let outcome = simulate(&scenario, *seed, false).verdict.outcome;
                    matches!(outcome, Outcome::Violation | Outcome::Liveness)
                };
                let first = runs.found.get(level.as_str()).map(|found| found.seed);
                assert_eq!(first, (1..=2).find(fails), "{} at {level}", card.id);
            }
            plant_here(&[]);
        }
        let levels: Vec<usize> = score.bugs.iter().map(|bug| bug.found.len()).collect();
        assert_eq!(levels, [1, 2, 3]);
    }
}
