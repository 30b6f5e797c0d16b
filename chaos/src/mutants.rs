//! Mutation testing of the suite: bugs from real systems are planted in the store, one at a time, and the suite has to find them.

use reports::record::MutantRuns;

use crate::convert::Frozen;
use crate::scenario::Scenario;

pub use harness::mutants::{Card, Class, Ended, Task, cards, table};

/// All stores under test, and the results so far.
pub struct Bench(harness::mutants::Bench);

impl Bench {
    /// Plans the runs. Each bug is tried with the scenario on its card and with the one called `generic`, which is not designed for any
    /// bug. The correct store and correct changes are tried with all of these. With `everywhere`, all stores get all scenarios.
    pub fn new(scenarios: Vec<Scenario>, generic: &str, cards: &[Card], everywhere: bool) -> Bench {
        let scenarios = scenarios.iter().map(Scenario::to_working).collect();
        Bench(harness::mutants::Bench::new(
            scenarios, generic, cards, everywhere,
        ))
    }

    /// Schedules the next runs. The first round has `seeds` runs for each bug and scenario. Later rounds double the runs of scenarios that
    /// should find a bug and have not. Scenarios designed for other bugs get only a few runs, once. Seeds start at `first`.
    pub fn next_round(&mut self, first: u64, seeds: u64, controls: u64) -> Vec<Task> {
        self.0.next_round(first, seeds, controls)
    }

    /// Executes a run on this thread.
    pub fn run(&self, task: Task) -> Ended {
        self.0.run(task)
    }

    /// Adds the result of a run. Returns a description if it was a false alarm.
    pub fn note(&mut self, ended: Ended) -> Option<String> {
        self.0.note(ended)
    }

    /// Runs without a bug, and the false alarms among them.
    pub fn controls(&self) -> (u64, u64) {
        self.0.controls()
    }

    /// The results for each bug.
    pub fn runs(&self) -> Vec<MutantRuns> {
        self.0.runs()
    }
}
