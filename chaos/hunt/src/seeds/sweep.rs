//! Runs many seeds of a scenario on the simulator.
//!
//! Only a summary of each seed is kept. A run that fails is repeated and recorded, since the same seed gives the same
//! run.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use record::{DEFAULT_RUNS_ROOT, Outcome, default_run_path, drawn_seed, unix_time_ms};
use runner::sim::{Coverage, Simulated, simulate};

use super::{Threads, not_deterministic};
use crate::flags::RunFlags;
use crate::scheduler::Interruptible;
use crate::selection::SelectedScenario;

/// Number of seeds listed for each outcome; the rest are only counted.
const SEEDS_SHOWN_MAX: usize = 5;

/// The summary of all seeds of one scenario.
#[derive(Default)]
pub struct Tally {
    pub first_seed: u64,
    pub seeds: u64,
    pub outcomes: BTreeMap<Outcome, u64>,
    /// The first seeds of each outcome except passes, with the reason. Those that are `in_doubt` come first.
    pub found: BTreeMap<Outcome, Vec<(u64, String)>>,
    /// The seeds that are inconclusive about a finding.
    in_doubt: BTreeSet<u64>,
    pub coverage: Coverage,
    pub simulated: Duration,
    pub acknowledged: u64,
    /// Sum over the traces of all runs: independent of their order, and equal only if every run was the same.
    pub trace: u64,
    /// In real time.
    pub took: Duration,
}

impl Tally {
    fn add(&mut self, seed: u64, one: Simulated) {
        let outcome = one.verdict.outcome;
        self.seeds += 1;
        *self.outcomes.entry(outcome).or_default() += 1;
        self.coverage += one.coverage;
        self.simulated += Duration::from_nanos(one.length);
        self.acknowledged += one.acknowledged;
        self.trace = self.trace.wrapping_add(one.trace);
        self.in_doubt.extend((one.verdict.best_summary() == Outcome::Inconclusive).then_some(seed));
        if outcome != Outcome::Pass {
            let found = self.found.entry(outcome).or_default();
            found.push((seed, one.verdict.reason));
            // Threads finish in any order, but the report has to be the same each time.
            found.sort_by_key(|(seed, _)| (!self.in_doubt.contains(seed), *seed));
            found.truncate(SEEDS_SHOWN_MAX);
        }
    }

    /// The most severe outcome. With `drawn` (random) faults, some seeds are inconclusive because a fault finds no
    /// target; the result is still a pass if at least half of the seeds passed, and no other has found anything.
    pub fn outcome(&self, drawn: bool) -> Outcome {
        let worst = self.outcomes.keys().copied().max().unwrap_or(Outcome::Pass);
        let passed = self.outcomes.get(&Outcome::Pass).copied().unwrap_or(0);
        match worst {
            Outcome::Inconclusive if drawn && self.in_doubt.is_empty() && 2 * passed >= self.seeds => {
                Outcome::Pass
            }
            worst => worst,
        }
    }
}

/// Consecutive seeds of one scenario.
pub struct Sweep<'a> {
    pub selected: &'a SelectedScenario,
    pub flags: &'a RunFlags,
    /// The first one; by default that of the scenario, or else a random one.
    pub seed: Option<u64>,
    pub seeds: u64,
    pub fail_fast: bool,
}

impl Sweep<'_> {
    pub fn run(&self, threads: &Threads<'_>) -> Tally {
        let SelectedScenario { label, scenario, .. } = self.selected;
        let (first_seed, started) = (self.seed.or(scenario.seed).unwrap_or_else(drawn_seed), Instant::now());
        let mut tally = Tally { first_seed, ..Tally::default() };
        let work = |number| {
            let seed = first_seed.wrapping_add(number);
            (seed, simulate(scenario, seed, self.flags.keep_going))
        };
        threads.run(label, self.seeds, work, |ended| {
            let Some((seed, one)) = ended else { return ControlFlow::Continue(()) };
            let stops = self.fail_fast && one.verdict.outcome >= Outcome::Error;
            tally.add(seed, one);
            if stops { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        Tally { took: started.elapsed(), ..tally }
    }

    /// Repeats the first seed with the worst failure, if one has failed, and records it below `out`. Returns that seed and its folder.
    pub fn record_failure(
        &self,
        tally: &Tally,
        out: Option<&Path>,
        Interruptible { runtime, interrupt }: &Interruptible,
    ) -> Result<Option<(u64, PathBuf)>, Box<dyn Error>> {
        let Some((outcome, found)) = tally.found.range(Outcome::Error..).next_back() else {
            return Ok(None);
        };
        let (SelectedScenario { label, source, scenario }, (seed, reason)) = (self.selected, &found[0]);
        let folder = match out {
            Some(out) => out.join(label),
            None => default_run_path(Path::new(DEFAULT_RUNS_ROOT), label, unix_time_ms())?,
        };
        let options = self.flags.options(source, folder, *seed)?;
        let verdict =
            runtime.block_on(runner::run(None, scenario, &options, interrupt.clone(), &|_| {})).verdict()?;
        reports::cli::mark_latest_in_default_root(&options.folder);
        if verdict.outcome != *outcome || verdict.reason != *reason {
            return Err(format!("{}: {}", options.folder.display(), not_deterministic(&verdict)).into());
        }
        Ok(Some((*seed, options.folder)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inconclusive_seeds_pass_only_if_their_faults_were_random() {
        let outcome = |passed: u64, drawn| {
            let outcomes = [(Outcome::Pass, passed), (Outcome::Inconclusive, 10 - passed)];
            let tally = Tally { seeds: 10, outcomes: outcomes.into(), ..Tally::default() };
            tally.outcome(drawn)
        };
        assert_eq!(outcome(5, true), Outcome::Pass);
        assert_eq!(outcome(4, true), Outcome::Inconclusive);
        assert_eq!(outcome(9, false), Outcome::Inconclusive);
    }

    #[test]
    fn a_seed_with_a_finding_in_doubt_is_named_first_and_not_outvoted() {
        use record::CheckStatus::{Inconclusive, Pass, Violation};
        let mut tally = Tally::default();
        let mut add = |seed, outcome, check| {
            let verdict = record::Verdict { outcome, reason: String::new(), checks: vec![check] };
            let coverage = Coverage::default();
            tally.add(
                seed,
                Simulated { verdict, inside: None, coverage, length: 0, acknowledged: 0, trace: 0 },
            );
            tally.outcome(true)
        };
        let check = |status| record::Check::new("a", status, String::new());
        for seed in 0..10 {
            add(seed, Outcome::Pass, check(Pass));
            add(seed + 10, Outcome::Pass, check(Pass));
            assert_eq!(add(seed + 20, Outcome::Inconclusive, check(Inconclusive)), Outcome::Pass);
        }
        assert_eq!(add(99, Outcome::Inconclusive, check(Violation).in_doubt("why")), Outcome::Inconclusive);
        assert_eq!(tally.found[&Outcome::Inconclusive][0].0, 99);
    }
}
