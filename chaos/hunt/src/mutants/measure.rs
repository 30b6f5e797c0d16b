//! Measures the parts of the score, one after the other.

use std::error::Error;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::{Duration, Instant};

use judge::symptom::Symptom;
use record::{EvidenceLevel, MutantScore, Outcome, SCHEMA_VERSION, git_commit, rfc3339, unix_time_ms};

use super::levels::{LevelBench, LevelScore, Limits};
use super::score::Bench;
use super::{Card, EPISODES_SCENARIO, GENERIC_SCENARIO, Results, processes, scenarios};
use crate::seeds::Threads;
use crate::selection::SelectedScenario;

/// The default of `--runs`, as a multiple of `--seeds`: the total for a bug that the first runs of episodes have missed.
const RUNS_FACTOR: u64 = 10;

/// The flags of `chaos mutants`. The first three stand for `--parts`.
#[derive(Clone, Copy)]
pub struct Options<'a> {
    pub with_episodes: bool,
    pub with_processes: bool,
    pub with_scenarios: bool,
    pub evidence: EvidenceLevel,
    pub runs: Option<u64>,
    pub keep_going: bool,
    pub on_processes: &'a [String],
    pub seeds: u64,
    pub controls: u64,
    pub budget: Duration,
    pub seed: u64,
    pub everywhere: bool,
    pub out: &'a Path,
}

pub enum Event<'a> {
    FalseAlarm(&'a str),
    RanOnProcesses {
        bug: &'a str,
        seed: u64,
        symptom: &'a Symptom,
    },
    /// That run has ended with an error.
    RunFailed {
        folder: &'a Path,
        reason: &'a str,
    },
}

/// What all parts share.
pub(super) struct Session<'a> {
    pub(super) options: Options<'a>,
    pub(super) threads: &'a Threads<'a>,
    pub(super) on_event: &'a dyn Fn(Event<'_>),
}

/// The outcome is a violation after a false alarm, or if a scenario has missed a bug that it should find; and inconclusive if time ran
/// out.
pub fn measure(
    options: Options<'_>,
    mutants: &[Card],
    selected: Vec<SelectedScenario>,
    threads: &Threads<'_>,
    on_event: &dyn Fn(Event<'_>),
) -> Result<(Results, Outcome), Box<dyn Error>> {
    let session = &Session { options, threads, on_event };
    std::fs::create_dir_all(options.out)?;
    let mut results = Results {
        scenarios: MutantScore {
            schema: SCHEMA_VERSION,
            started_at: rfc3339(unix_time_ms()),
            commit: git_commit(".".as_ref()),
            command: record::format::command_line(),
            seeds: options.seeds,
            ..MutantScore::default()
        },
        episodes: None,
        processes: Vec::new(),
    };
    let (episodes, others): (Vec<_>, Vec<_>) =
        selected.into_iter().partition(|one| one.scenario.name.value == EPISODES_SCENARIO);
    let episodes = episodes.first().ok_or("a file named `episodes` hides the built-in scenario")?;
    let mut outcomes = Vec::new();
    if options.with_episodes {
        let score = results.episodes.insert(session.score_episodes(episodes, mutants));
        outcomes.extend((!score.alarms.is_empty()).then_some(Outcome::Violation));
        outcomes.extend(score.cut_short_of(score.limits.first_runs).map(|_| Outcome::Inconclusive));
    }
    if options.with_processes {
        let mut bugs = options.on_processes.to_vec();
        if bugs.is_empty() {
            let marked = mutants.iter().filter(|card| card.also_on_processes);
            bugs.extend(marked.map(|card| card.id.clone()));
        }
        results.processes = processes::run(session, episodes, &bugs)?;
    }
    if options.with_scenarios {
        let mut known = mutants.to_vec();
        known.retain(|card| !card.held_out);
        let others = others.into_iter().map(|one| one.scenario).collect();
        let bench = Bench::new(others, GENERIC_SCENARIO, &known, options.everywhere);
        scenarios::run(session, bench, &mut results.scenarios);
        outcomes.push(scenarios::outcome(&results.scenarios));
    }
    let outcome = match outcomes.into_iter().max() {
        Some(Outcome::Violation) => Outcome::Violation,
        _ if threads.is_interrupted() => Outcome::Interrupted,
        outcome => outcome.unwrap_or(Outcome::Pass),
    };
    Ok((results, outcome))
}

impl Session<'_> {
    /// Whether a part that began at `started` may start no further run.
    pub(super) fn is_over(&self, started: Instant) -> bool {
        started.elapsed() >= self.options.budget || self.threads.is_interrupted()
    }

    /// Executes `count` runs on all threads, until the part [is over](Session::is_over).
    pub(super) fn simulate<T: Send>(
        &self,
        label: &str,
        count: u64,
        started: Instant,
        work: impl Fn(u64) -> T + Sync,
    ) -> Vec<T> {
        let mut ended = Vec::new();
        self.threads.run(label, count, work, |one| {
            ended.extend(one);
            if self.is_over(started) { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        ended
    }

    fn score_episodes(&self, selected: &SelectedScenario, mutants: &[Card]) -> LevelScore {
        let options = self.options;
        let runs = options.runs.unwrap_or(options.seeds.saturating_mul(RUNS_FACTOR));
        let limits = Limits {
            first_seed: options.seed,
            first_runs: options.seeds.min(runs),
            runs,
            controls: options.controls,
            evidence: options.evidence,
            keeps_going: options.keep_going,
        };
        let bench = LevelBench::new(selected.scenario.clone(), mutants, limits);
        self.simulate(EPISODES_SCENARIO, bench.tasks(), Instant::now(), |task| bench.run(task));
        let score = bench.score();
        for false_alarm in &score.alarms {
            (self.on_event)(Event::FalseAlarm(false_alarm));
        }
        score
    }
}
