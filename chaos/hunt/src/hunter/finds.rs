//! What follows a failed run: its repetition alone, and its shrinking.
//!
//! If the store has missed a long measured deadline, every try would have to wait that long. So such a find is shrunk with a shorter
//! deadline, which still leaves room for the slowest recovery of the failed run.

use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use judge::symptom::Symptom;
use record::{Episodes, Find, NotShrunk, Outcome, Reproduction, Shrunk};
use runner::{Engine, SCENARIO_FILE, Steering};
use scenario::syntax::Within;
use scenario::{Scenario, Span};

use super::adoption::is_adopted_try;
use super::directory::SHRUNK;
use super::job::{Planned, draw};
use super::options::SHRINKING_ON_PROCESSES;
use super::{Event, Hunter};
use crate::ledger::{FollowUp, RUNS, Search, accuses};
use crate::recorded_run::{RecordedRun, Secrets};
use crate::scheduler::Slot;
use crate::shrink::{self, Control, Effort, Shrinking, episodes, shrink_run};

/// Runs for each scenario while a find is shrunk.
const TRIES_ON_PROCESSES: u32 = 2;
const TRIES_IN_SIMULATOR: u32 = 6;
/// The last episodes before an outage that a repetition has. Every other one may be an aimed power cut.
const LAST_EPISODES: usize = 4;

/// Those of the `planned` episodes with which a run is repeated. A wait that runs out ends the episodes, so the last ones are the likely
/// cause, and run twice. Any other deadline may have been missed in any episode.
fn episodes_to_repeat<E: Clone>(planned: &[E], ran: &Episodes) -> Vec<E> {
    if ran.runs.len() <= 2 * LAST_EPISODES || ran.waits.iter().all(|wait| wait.has_ended) {
        let count = ran.runs.last().map_or(1, |last| last.index + 1);
        return planned.iter().take(count).cloned().collect();
    }
    let last = &ran.runs[ran.runs.len() - LAST_EPISODES..];
    last.iter().chain(last).filter_map(|run| planned.get(run.index).cloned()).collect()
}

/// A deadline below the wait that has run out in a run, and well above each recovery that the store has made there.
fn shorter_deadline(run: &RecordedRun) -> Option<Span> {
    let waits = run.folder.read_episodes().ok()?.waits;
    let longest = |has_ended| {
        let lengths = waits
            .iter()
            .filter(|wait| wait.has_ended == has_ended)
            .map(|wait| wait.until.saturating_sub(wait.from));
        Duration::from_secs(Duration::from_nanos(lengths.max().unwrap_or(0)).as_secs())
    };
    let deadline = run.scenario.scenario.usual_deadline().max(4 * longest(true));
    (deadline < longest(false)).then_some(Span(deadline))
}

impl Hunter<'_> {
    /// Does all that waits to be done about failed runs, unless another job is in the way. That one will do it then.
    pub(super) async fn follow_up(&self, slot: &mut Slot<'_>) -> Result<(), Box<dyn Error>> {
        while !*self.interrupt.borrow() && !self.is_exploring() {
            let more_runs_follow = !self.stops_at_first_find() && self.has_further_runs();
            let left = self.time_left();
            let next = self.ledger().next_follow_up(left, more_runs_follow);
            match next {
                Some(FollowUp::Examine(find)) => self.examine(find, slot).await?,
                Some(FollowUp::Repeat(number)) => {
                    let started = Instant::now();
                    let repeated = self.repeat_alone(number, slot).await;
                    self.ledger().end_repetition(started.elapsed());
                    slot.share();
                    repeated?;
                }
                None => break,
            }
        }
        Ok(())
    }

    /// Runs the episodes again that have missed a deadline beside other clusters, once those have ended.
    async fn repeat_alone(&self, number: u64, slot: &mut Slot<'_>) -> Result<(), Box<dyn Error>> {
        let Some((first, symptom)) = self.failed_run(&self.folder.path().join(format!("{RUNS}/{number}")))
        else {
            self.ledger().close_repetition(number, None);
            return Ok(());
        };
        if self.ledger().confirm_by_earlier_find(number, &symptom) {
            return Ok(());
        }
        self.tell(Event::Repeats(number));
        slot.be_alone().await;
        if *self.stop.borrow() {
            return Ok(());
        }
        let (mut scenario, ran) = (first.scenario.scenario, first.folder.read_episodes()?);
        scenario.crash_states.take_if(|_| !symptom.is_of_crash_state());
        scenario.episodes = episodes_to_repeat(&scenario.episodes, &ran);
        let load = first.folder.read_manifest()?.map_or(0, |manifest| manifest.duration);
        let again = Planned { number, seed: first.seed, scenario, repeats: Some(Duration::from_nanos(load)) };
        self.run_one(&again, slot).await
    }

    /// Reads a run with its failure, or says why that is not possible.
    pub(super) fn failed_run(&self, run: &Path) -> Option<(RecordedRun, Symptom)> {
        let failed = self.recorded(run).and_then(|recorded| match recorded.symptom.clone() {
            Some(symptom) => Ok((recorded, symptom)),
            None => Err(format!("{} has no verdict", run.display())),
        });
        failed.inspect_err(|error| self.tell(Event::Unreadable(error))).ok()
    }

    /// The run of a find, with the failure that is its own.
    pub(super) fn run_of_find(&self, find: usize, run: &Path) -> Option<(RecordedRun, Symptom)> {
        let (recorded, mut symptom) = self.failed_run(run)?;
        let ledger = self.ledger();
        if ledger.shares_its_run(find) {
            let Find { outcome, check, .. } = ledger.find(find);
            symptom = Symptom { outcome: *outcome, checks: vec![check.clone()] };
        }
        Some((recorded, symptom))
    }

    /// A path as the record has it.
    pub(super) fn within_hunt(&self, path: &Path) -> Option<String> {
        Some(path.strip_prefix(self.folder.path()).ok()?.display().to_string())
    }

    /// How long the first run may take that shrinks a find, beyond its share of the time. A share of a short hunt is shorter than a run.
    fn first_run_max(&self, find: usize) -> Duration {
        if self.options.shrink_for.is_some() || self.options.flags.engine == Engine::Sim {
            Duration::ZERO
        } else if self.ledger().is_first_to_shrink(find) {
            self.time_until_overdue().max(SHRINKING_ON_PROCESSES)
        } else {
            self.time_until_overdue()
        }
    }

    /// Shrinks a new find, and tries the result on the real clock. If that clock decides whether the store is accused, the recorded
    /// scenario is tried there first.
    async fn examine(&self, find: usize, slot: &Slot<'_>) -> Result<(), Box<dyn Error>> {
        let run = &self.folder.path().join(&self.ledger().find(find).folder);
        let is_accusing = accuses(self.ledger().find(find));
        if !is_accusing {
            self.check_real_clock(find, run, None, slot).await?;
        }
        let shrunk = self.shrink(find, run, &slot.begin_run()).await?;
        if is_accusing || shrunk.is_some() {
            self.check_real_clock(find, run, shrunk.as_ref(), slot).await?;
        }
        self.ledger().end_follow_up(find);
        self.save()
    }

    /// Shrinks a find within its share of the time, unless that was done before the hunt was resumed.
    async fn shrink(
        &self,
        find: usize,
        run: &Path,
        steering: &Steering,
    ) -> Result<Option<Scenario>, Box<dyn Error>> {
        let (left, first_run_max) = (self.time_left(), self.first_run_max(find));
        let is_last = self.stops_at_first_find();
        let is_due = !*self.interrupt.borrow() && self.ledger().is_to_shrink(find);
        let budget =
            is_due.then(|| self.ledger().begin_shrinking(find, left, first_run_max, is_last)).flatten();
        match budget {
            Some(budget) => self.search(find, run, budget, steering).await,
            None => Ok(None),
        }
    }

    /// Returns the smallest scenario that reproduces a find, and gives the ledger the result of the search.
    async fn search(
        &self,
        find: usize,
        run: &Path,
        budget: Duration,
        steering: &Steering,
    ) -> Result<Option<Scenario>, Box<dyn Error>> {
        let started = Instant::now();
        let result = self.reproduce(find, run, budget, steering).await;
        let failed = Reproduction::NotTried { why: NotShrunk::Error };
        let reproduction = result.as_ref().map_or(failed, |(reproduction, _)| reproduction.clone());
        self.tell(Event::Searched(&reproduction));
        let search = Search {
            reproduction,
            budget,
            took: started.elapsed(),
            is_interrupted: *self.interrupt.borrow(),
        };
        self.ledger().end_shrinking(find, search);
        result.map(|(_, shrunk)| shrunk)
    }

    /// Reads the run of a find. The directory of a resumed hunt may come from anybody, so the run may name no program, file or host that
    /// the options do not. Returns an error message.
    pub(super) fn recorded(&self, run: &Path) -> Result<RecordedRun, String> {
        let secrets =
            Secrets { settings: &self.options.with, node_arguments: &self.options.flags.node_arguments };
        let (on, on_note) = (self.options.flags.on.as_deref(), &|note: &str| self.tell(Event::Note(note)));
        let recorded = RecordedRun::read(run, on, secrets, self.parse_run, on_note)?;
        let (theirs, flags) = (&recorded.scenario.scenario, &recorded.flags);
        let ours = draw(&self.scenario, self.place.as_ref(), recorded.seed);
        let chosen = runner::hazards(&ours, &self.options.flags.node_arguments, None);
        let named = runner::hazards(theirs, &flags.node_arguments, flags.toxiproxy.as_deref());
        let file = |scenario: &Scenario| scenario.cluster.target.user_file().map(|file| &file.text);
        if recorded.names_place
            || file(theirs) != file(&ours)
            || named.iter().any(|one| !chosen.contains(one))
        {
            return Err(format!(
                "{} was made with another store, place or settings than this hunt has",
                run.display()
            ));
        }
        Ok(recorded)
    }

    async fn reproduce(
        &self,
        find: usize,
        run: &Path,
        budget: Duration,
        steering: &Steering,
    ) -> Result<(Reproduction, Option<Scenario>), Box<dyn Error>> {
        let Some((mut recorded, symptom)) = self.run_of_find(find, run) else {
            return Ok((Reproduction::NotTried { why: NotShrunk::Error }, None));
        };
        // The find has missed the long deadline. A try that waited for it again would leave time for few others.
        let is_slow =
            symptom.outcome == Outcome::Liveness && self.ledger().find(find).avoidable_wait.is_some();
        let deadline = is_slow.then(|| shorter_deadline(&recorded)).flatten();
        let scenario = &mut recorded.scenario.scenario;
        if let Some(within) = deadline.map(Within::By) {
            (scenario.checks.recovers_within, scenario.checks.converges) = (within, within);
        }
        let effort = Effort {
            tries: match self.options.flags.engine {
                Engine::Process => TRIES_ON_PROCESSES,
                Engine::Sim => TRIES_IN_SIMULATOR,
            },
            budget,
            first_run_max: self.first_run_max(find),
            is_part_of_hunt: true,
            // The deadline of a try may be a shortened one.
            keeps_missed_deadlines: deadline.is_none() && !is_adopted_try(run),
        };
        let name = format!("{SHRUNK}/{}", self.ledger().name_of(find));
        let folder = self.folder.path().join(&name);
        self.clear_search(run, &folder)?;
        let on_event = &|event: shrink::Event<'_>| self.follow_search(event);
        let control = Control { steering, interrupt: self.interrupt.clone(), on_event };
        let searched = shrink_run(recorded, &symptom, &folder, effort, control).await;
        self.adopt_other_violations(run, &folder)?;
        let smallest = match searched? {
            Shrinking::Found(smallest) => smallest,
            Shrinking::NotReproduced { runs, had_errors } => {
                return Ok((self.not_reproduced(runs, had_errors), None));
            }
        };
        let deadline = deadline.map(|deadline| format!(", with the deadline shortened to {deadline}"));
        let shrunk = Shrunk {
            scenario: format!("{name}/{SCENARIO_FILE}"),
            size: episodes::size(&smallest.scenario) + &deadline.unwrap_or_default(),
            steps: episodes::outline(&smallest.scenario),
            shown: smallest.rates.1.shown,
            runs: smallest.rates.1.runs,
            is_minimal: smallest.stopped_because.is_none(),
            example: smallest.example.and_then(|run| self.within_hunt(&run)),
            command: smallest.command,
        };
        Ok((Reproduction::Shrunk(shrunk), Some(smallest.scenario)))
    }

    /// A hunt tells only the result of a search, and what that has left behind.
    pub(super) fn follow_search(&self, event: shrink::Event<'_>) {
        if let shrink::Event::NotRemoved(error) = event {
            self.tell(Event::Note(error));
        }
    }

    fn not_reproduced(&self, runs: u32, had_errors: bool) -> Reproduction {
        let why = match runs {
            1.. => return Reproduction::NotReproduced { runs },
            0 if *self.interrupt.borrow() => NotShrunk::Interrupted,
            0 if had_errors => NotShrunk::Error,
            0 => NotShrunk::RunTooLong,
        };
        Reproduction::NotTried { why }
    }
}

#[cfg(test)]
mod tests {
    use record::{EpisodeRun, ServiceWait};

    use super::*;

    #[test]
    fn only_a_long_run_that_ends_in_an_outage_is_repeated_by_its_last_episodes() {
        let repeated = |indexes: &[usize], has_ended| {
            let ran = Episodes {
                runs: Vec::from_iter(indexes.iter().map(|&index| EpisodeRun {
                    index,
                    name: String::new(),
                    began: 0,
                    ended: None,
                    roles: [].into(),
                    steps: Vec::new(),
                    load: None,
                })),
                waits: vec![ServiceWait { from: 1, until: 2, has_ended, not_serving: Vec::new() }],
                ..Episodes::default()
            };
            episodes_to_repeat(&Vec::from_iter(0..20), &ran)
        };
        let long = [0, 1, 2, 3, 4, 5, 6, 7, 9];
        assert_eq!(repeated(&long, false), [5, 6, 7, 9].repeat(2));
        assert_eq!(repeated(&long, true), Vec::from_iter(0..10));
        assert_eq!(repeated(&long[..3], false), [0, 1, 2]);
    }
}
