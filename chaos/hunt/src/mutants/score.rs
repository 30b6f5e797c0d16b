//! Runs on stores with planted bugs, and their results.

use judge::symptom::Symptom;
use record::{Aim, CheckName, MutantRuns, MutantTrials, Nanos};
use runner::sim::simulate;
use scenario::Scenario;
use server::mutants::{Mutant, plant_here};

use super::card::{Card, Class};

/// Scenarios designed for other bugs get fewer runs, by this factor.
const ELSEWHERE_DIVISOR: u64 = 20;

/// A store under test.
struct Subject {
    /// The planted bug; none for the correct store.
    card: Option<Card>,
    mutant: Option<Mutant>,
    trials: Vec<Trials>,
}

/// The runs of one scenario on one store.
struct Trials {
    scenario: usize,
    /// Runs scheduled so far, and so the offset of the next seed.
    scheduled: u64,
    result: MutantTrials,
    operations: Vec<u64>,
    times: Vec<Nanos>,
}

/// All stores under test, and the results so far.
pub(super) struct Bench {
    scenarios: Vec<Scenario>,
    subjects: Vec<Subject>,
}

/// A scheduled run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Task {
    subject: usize,
    trials: usize,
    seed: u64,
}

/// The result of a run.
pub(super) struct Ended {
    task: Task,
    /// The checks that failed, if any did.
    found: Option<Vec<String>>,
    /// Acknowledged operations and simulated time until the end of the run.
    operations: u64,
    time: Nanos,
}

impl Bench {
    /// Plans the runs. Each bug is tried with the scenario on its card and with the one called `generic`, which is not designed for any
    /// bug. The correct store and correct changes are tried with all of these. With `everywhere`, all stores get all scenarios.
    pub(super) fn new(scenarios: Vec<Scenario>, generic: &str, cards: &[Card], everywhere: bool) -> Bench {
        let aims = |card: Option<&Card>, name: &str| -> &[Aim] {
            let names_it = |card: &Card| card.scenario.as_deref() == Some(name);
            let is_bug = card.is_some_and(|card| card.class != Class::Equivalent);
            match name {
                _ if name == generic && card.is_some_and(|card| card.rare) => &[],
                _ if name == generic => &[Aim::Generic, Aim::Outside],
                _ if card.is_some_and(names_it) => &[Aim::Aimed],
                _ if everywhere || !is_bug && cards.iter().any(names_it) => &[Aim::Elsewhere],
                _ => &[],
            }
        };
        let trials = |card: Option<&Card>| {
            let all = scenarios.iter().enumerate().flat_map(|(number, scenario)| {
                let name = scenario.name.value.as_str();
                let of_aim = move |aim: &Aim| Trials::new(number, name, *aim);
                aims(card, name).iter().map(of_aim)
            });
            all.collect()
        };
        let mut subjects = vec![Subject { card: None, mutant: None, trials: trials(None) }];
        subjects.extend(cards.iter().filter_map(|card| {
            Some(Subject {
                mutant: Some(card.mutant().filter(|_| !card.held_out)?),
                trials: trials(Some(card)),
                card: Some(card.clone()),
            })
        }));
        Bench { scenarios, subjects }
    }

    /// Schedules the next runs. The first round has `seeds` runs for each bug and scenario. Later rounds double the runs of scenarios that
    /// should find a bug and have not. Scenarios designed for other bugs get only a few runs, once. Seeds start at `first`.
    pub(super) fn next_round(&mut self, first: u64, seeds: u64, controls: u64) -> Vec<Task> {
        let mut tasks = Vec::new();
        for (subject_index, subject) in self.subjects.iter_mut().enumerate() {
            let is_bug = subject.is_bug();
            for (trials_index, trials) in subject.trials.iter_mut().enumerate() {
                let should_catch = is_bug && matches!(trials.result.aim, Aim::Generic | Aim::Aimed);
                let more = match (trials.scheduled, trials.result.aim) {
                    (0, Aim::Generic) if !is_bug => controls,
                    (0, Aim::Elsewhere) => seeds.div_ceil(ELSEWHERE_DIVISOR),
                    (0, _) => seeds,
                    (scheduled, _) if should_catch && trials.result.caught == 0 => 2 * scheduled,
                    _ => 0,
                };
                tasks.extend((0..more).map(|seed| Task {
                    subject: subject_index,
                    trials: trials_index,
                    seed: first.wrapping_add(trials.scheduled + seed),
                }));
                trials.scheduled += more;
            }
        }
        // Interleaves all subjects, in case the time runs out.
        tasks.sort_by_key(|task| task.seed.wrapping_sub(first));
        tasks
    }

    /// Executes a run on this thread.
    pub(super) fn run(&self, task: Task) -> Ended {
        let subject = &self.subjects[task.subject];
        let trials = &subject.trials[task.trials];
        let scenario = &self.scenarios[trials.scenario];
        plant_here(subject.mutant.as_slice());
        let run = simulate(scenario, task.seed, trials.result.aim == Aim::Outside);
        plant_here(&[]);
        let symptom = Symptom::of(&run.verdict);
        let is_caught = symptom.is_violation();
        let mut checks = symptom.checks;
        if let Some(inside) = run.inside {
            checks.retain(|check| *check != CheckName::Online && *check != inside);
            checks.push(inside);
        }
        Ended { task, found: is_caught.then_some(checks), operations: run.acknowledged, time: run.length }
    }

    /// Adds the result of a run. Returns a description if it was a false alarm.
    pub(super) fn note(&mut self, ended: Ended) -> Option<String> {
        let subject = &mut self.subjects[ended.task.subject];
        let is_bug = subject.is_bug();
        let trials = &mut subject.trials[ended.task.trials];
        trials.result.runs += 1;
        debug_assert_eq!(
            trials.result.caught,
            trials.times.len() as u64,
            "each run that caught the bug has its time"
        );
        let checks = ended.found?;
        trials.result.caught += 1;
        let seed = ended.task.seed;
        trials.result.seed = Some(trials.result.seed.unwrap_or(seed).min(seed));
        trials.operations.push(ended.operations);
        trials.times.push(ended.time);
        let store = subject.mutant.map_or_else(|| "the correct store".to_owned(), Mutant::id);
        let alarm = format!("{} on {store}, seed {seed}: {}", trials.result.scenario, checks.join(", "));
        for check in checks {
            *trials.result.checks.entry(check).or_default() += 1;
        }
        (!is_bug).then_some(alarm)
    }

    /// Runs without a bug, and the false alarms among them.
    pub(super) fn controls(&self) -> (u64, u64) {
        let controls = self.subjects.iter().filter(|subject| !subject.is_bug());
        let trials = controls.flat_map(|subject| &subject.trials);
        trials
            .fold((0, 0), |(runs, alarms), trials| (runs + trials.result.runs, alarms + trials.result.caught))
    }

    /// The results for each bug.
    pub(super) fn runs(&self) -> Vec<MutantRuns> {
        let bugs = self.subjects.iter().filter(|subject| subject.is_bug());
        bugs.map(Subject::runs).collect()
    }
}

impl Subject {
    fn is_bug(&self) -> bool {
        let class = self.card.as_ref().map(|card| card.class);
        class.is_some_and(|class| class != Class::Equivalent)
    }

    fn runs(&self) -> MutantRuns {
        let mutant = self.mutant;
        MutantRuns {
            id: mutant.map(Mutant::id).unwrap_or_default(),
            bug: mutant.map(Mutant::description).unwrap_or_default(),
            scenarios: self.trials.iter().map(Trials::summary).collect(),
        }
    }
}

impl Trials {
    fn new(scenario: usize, name: &str, aim: Aim) -> Trials {
        Trials {
            scenario,
            scheduled: 0,
            result: MutantTrials { scenario: name.to_owned(), aim, ..MutantTrials::default() },
            operations: Vec::new(),
            times: Vec::new(),
        }
    }

    fn summary(&self) -> MutantTrials {
        MutantTrials {
            operations: median(&self.operations),
            time: median(&self.times),
            ..self.result.clone()
        }
    }
}

/// The lower median.
fn median(values: &[u64]) -> Option<u64> {
    let mut values = values.to_vec();
    values.sort_unstable();
    values.get(values.len().checked_sub(1)? / 2).copied()
}
