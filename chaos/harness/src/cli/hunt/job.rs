//! One job of a hunt: run after run, and the shrinking of what they find.

use std::error::Error;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::{Duration, Instant};

use hosts::place::Inventory;
use record::{HuntEnd, HuntTimes, NotShrunk, Outcome, Reproduction, RunFolder, Shrunk, Verdict};

use super::super::recorded_run::{RecordedRun, Secrets};
use super::super::run::options;
use super::super::selection::SelectedScenario;
use super::super::shrink::{Effort, Shrinking, remove, shrink_run};
use super::Hunter;
use super::directory::{RUNS, SHRUNK};
use super::ledger::{Confirmation, Ended, Entry, Search, headline};
use super::processes::Ran;
use crate::cli::scheduler::Slot;
use crate::panics;
use crate::runner::{self, Engine, SCENARIO_FILE, as_drawn};
use crate::scenario::{Scenario, Span};
use crate::shrink::episodes;
use crate::sim;
use crate::verdict::Exploration;

/// A run draws the episodes of a scenario that lasts this many times `T`. Then a new cluster, with other settings, is worth its start.
const RUN_LENGTH: u32 = 100;
/// The load of a run gets at most a quarter of the hunt, so that a slow store meets several settings; but it may always have this long.
const LOAD_ALLOWANCE: Duration = Duration::from_secs(60);
/// The longest load of a simulated run, in simulated time. The load ends earlier if its episodes are over.
const SIMULATED_LOAD_MAX: Duration = Duration::from_secs(600);
/// Runs for each scenario while a find is shrunk.
const TRIES_ON_PROCESSES: u32 = 2;
const TRIES_IN_SIMULATOR: u32 = 6;

/// The scenario of a seed, with the episodes for [`RUN_LENGTH`]. Its run ends with them, however long `T` turns out to be.
pub(super) fn draw(selected: &SelectedScenario, place: Option<&Inventory>, seed: u64) -> Scenario {
    let unit = selected.scenario.failover_time_or_nominal();
    let scenario = Scenario {
        failover_time: Some(Span(unit).into()),
        duration: Span(unit * RUN_LENGTH).into(),
        ..selected.scenario.clone()
    };
    Scenario {
        failover_time: None,
        ..as_drawn(place, &scenario, &super::super::executable(), seed)
    }
}

impl Hunter<'_> {
    /// Hunts until the time is over, or the hunt has ended for another reason.
    pub(super) fn work(&self) {
        let job = async |slot: &mut Slot<'_>| {
            self.next_task(slot).await.unwrap_or_else(|error| {
                self.fail(&*error);
                ControlFlow::Break(())
            })
        };
        if let Err(error) = super::super::runtime().and_then(|runtime| self.scheduler.run(&runtime, job)) {
            self.fail(&error);
        }
        // A panic in a run must not lose the report of what the hunt has found so far.
        if let Some(panic) = panics::first() {
            self.fail(&panic);
        }
    }

    /// Shrinks a find that a stop has left, or else makes the next run.
    async fn next_task(&self, slot: &mut Slot<'_>) -> Result<ControlFlow<()>, Box<dyn Error>> {
        if *self.stop.borrow() {
            return Ok(ControlFlow::Break(()));
        }
        let left_over = self.ledger().next_left_to_shrink();
        if let Some((find, run)) = left_over {
            slot.begin_run();
            return self
                .shrink(find, &self.folder.path().join(run))
                .await
                .map(ControlFlow::Continue);
        }
        let next = self
            .time_for_load()
            .and_then(|load| Some((self.ledger().next_run(self.elapsed())?, load)));
        match next {
            Some(((number, seed), load)) => self
                .run_one(number, seed, load, slot)
                .await
                .map(ControlFlow::Continue),
            None => Ok(ControlFlow::Break(())),
        }
    }

    async fn run_one(
        &self,
        number: u64,
        seed: u64,
        load: Duration,
        slot: &mut Slot<'_>,
    ) -> Result<(), Box<dyn Error>> {
        let scenario = self.scenario(seed, load);
        let name = format!("{RUNS}/{number}");
        let folder = self.folder.path().join(&name);
        let Ran {
            verdict,
            exploration,
            times,
            confirmation,
        } = match self.arguments.engine {
            Engine::Process => self.run_on_processes(&scenario, seed, &folder, slot).await?,
            Engine::Sim => {
                let (verdict, exploration) = sim::explore(&scenario, seed, false).await;
                Ran {
                    verdict,
                    exploration,
                    times: HuntTimes::default(),
                    confirmation: Confirmation::NotNeeded,
                }
            }
        };
        if self.is_cut_short(&verdict) || (confirmation == Confirmation::Missing && *self.stop.borrow()) {
            return self.leave_uncounted(number, &folder);
        }
        let ended = Ended {
            number,
            seed,
            scenario: &scenario,
            verdict: &verdict,
            exploration: &exploration,
            folder: &name,
            times,
            confirmation,
            after: self.elapsed(),
        };
        let is_worth_recording = self.ledger().would_keep(&ended);
        let recorded = match self.arguments.engine {
            Engine::Sim if is_worth_recording => {
                self.record_simulation(&scenario, seed, &verdict, &folder).await
            }
            _ => Ok(()),
        };
        // A find counts even if its run cannot be written.
        let (entry, to_shrink) = self.count(&ended);
        self.tell(number, &verdict, &exploration, &entry);
        recorded?;
        if entry.is_kept {
            // At once, because a run on processes may not fail again when it is repeated.
            self.save()?;
            if !entry.keeps_data {
                runner::remove_data(&RunFolder::open(&folder)?);
            }
        } else if folder.exists() {
            remove(&folder)?;
        }
        match to_shrink {
            Some(find) => {
                // A deadline that was confirmed alone is shrunk alone.
                if verdict.outcome == Outcome::Violation {
                    slot.share();
                }
                self.shrink(find, &folder).await
            }
            None => Ok(()),
        }
    }

    fn scenario(&self, seed: u64, load: Duration) -> Scenario {
        let mut scenario = Scenario {
            duration: Span(load).into(),
            ..draw(&self.selected, self.place.as_ref(), seed)
        };
        if self.arguments.engine == Engine::Process {
            scenario.failover_time = self
                .ledger()
                .failover_times
                .of(&scenario)
                .map(|time| Span(time).into());
        }
        if scenario.has_crash_points(self.place.as_ref(), &super::super::executable()) {
            self.ledger()
                .crash_points
                .aim(&mut scenario, self.arguments.crash_model);
        }
        scenario
    }

    /// Whether a run on processes says nothing because the hunt was stopped. One that was overdue says that the store may hang.
    fn is_cut_short(&self, verdict: &Verdict) -> bool {
        let is_interrupted = *self.interrupt.borrow();
        match verdict.outcome {
            Outcome::Interrupted => is_interrupted || !self.is_overdue(),
            // The signal may have reached the nodes too.
            Outcome::Inconclusive | Outcome::Error => {
                is_interrupted && self.arguments.engine == Engine::Process
            }
            Outcome::Pass | Outcome::Liveness | Outcome::Violation => false,
        }
    }

    /// A user who has interrupted a run may want to see why it took so long, so it stays until it is repeated.
    fn leave_uncounted(&self, number: u64, folder: &Path) -> Result<(), Box<dyn Error>> {
        if !*self.interrupt.borrow() {
            return Ok(remove(folder)?);
        }
        let line = format!("run {number}: interrupted, and not counted: {}", folder.display());
        self.progress.tell(&line);
        Ok(())
    }

    /// Adds a run to the ledger, together with the end of the hunt if it is to stop there. Also returns the find to shrink.
    fn count(&self, ended: &Ended<'_>) -> (Entry, Option<usize>) {
        let mut ledger = self.ledger();
        let entry = ledger.add(ended);
        let to_shrink = entry
            .new_find
            .filter(|_| ended.verdict.outcome >= Outcome::Liveness);
        if to_shrink.is_some() && self.stops_at_first_find() {
            ledger.end(HuntEnd::FirstFind);
            self.stop.send_replace(true);
        }
        (entry, to_shrink)
    }

    /// How long the load of the next run may last; nothing if no run fits any more.
    fn time_for_load(&self) -> Option<Duration> {
        let left = self.time_left();
        match self.arguments.engine {
            Engine::Sim => (!left.is_zero()).then_some(SIMULATED_LOAD_MAX),
            Engine::Process => {
                let most = (self.arguments.time.0 / 4).max(LOAD_ALLOWANCE);
                let load = self.ledger().time_for_load(left)?.min(most);
                Some(Duration::from_secs(load.as_secs().max(1)))
            }
        }
    }

    /// The options of a run, which the scenario in its folder repeats.
    pub(super) fn options(&self, folder: &Path, seed: u64) -> std::io::Result<runner::RunOptions> {
        options(
            &self.of_runs,
            folder.join(SCENARIO_FILE).display(),
            folder.to_owned(),
            seed,
        )
    }

    /// Simulates a run again to record it, since the same seed gives the same run.
    async fn record_simulation(
        &self,
        scenario: &Scenario,
        seed: u64,
        verdict: &Verdict,
        folder: &Path,
    ) -> Result<(), Box<dyn Error>> {
        let options = self.options(folder, seed)?;
        // A simulation is not interrupted: it is short, and its verdict is known.
        let never = tokio::sync::watch::channel(false).1;
        let again = runner::run(None, scenario, &options, never, &|_| {})
            .await
            .verdict()?;
        if again.outcome == verdict.outcome {
            return Ok(());
        }
        let message = "internal error: the same seed gave another result; the simulator is not deterministic";
        Err(format!("{message}: {}", again.reason).into())
    }

    /// Prints a line for each run on processes. Simulated runs are too many, so only the kept ones get a line.
    fn tell(&self, number: u64, verdict: &Verdict, exploration: &Exploration, entry: &Entry) {
        if self.arguments.engine == Engine::Sim && !entry.is_kept {
            return;
        }
        let mut line = format!(
            "run {number}: {}",
            reports::count(exploration.episodes, "episode")
        );
        if let Some(time) = exploration.failover_time {
            line += &format!(", T = {}", reports::duration(time.as_nanos() as u64));
        }
        let word = if verdict.is_allowed_anomaly() {
            "allowed anomaly"
        } else {
            verdict.outcome.name()
        };
        let headline = headline(verdict);
        line += &match (entry.new_find, verdict.outcome) {
            (Some(_), _) => format!(": NEW {word}: {headline}"),
            (None, Outcome::Pass | Outcome::Interrupted) => format!(": {word}"),
            (None, _) => format!(": {word}: {headline}"),
        };
        self.progress.tell(&line);
    }

    /// Shrinks a new find, within its share of the time.
    async fn shrink(&self, find: usize, run: &Path) -> Result<(), Box<dyn Error>> {
        let (left, is_last) = (self.time_left(), self.stops_at_first_find());
        let Some(budget) = self.ledger().begin_shrinking(find, left, is_last) else {
            return Ok(());
        };
        let started = Instant::now();
        let result = self.reproduce(find, run, budget).await;
        let reproduction = result.as_ref().map_or(
            Reproduction::NotTried {
                why: NotShrunk::Error,
            },
            Clone::clone,
        );
        match &reproduction {
            Reproduction::NotTried { .. } => {}
            Reproduction::NotReproduced { runs } => {
                self.progress
                    .tell(&format!("  not reproduced in {}", reports::count(runs, "run")));
            }
            Reproduction::Shrunk(shrunk) => self.progress.tell(&format!("  shrunk to {}", shrunk.size)),
        }
        let search = Search {
            reproduction,
            budget,
            took: started.elapsed(),
            is_interrupted: *self.interrupt.borrow(),
        };
        self.ledger().end_shrinking(find, search);
        result.and_then(|_| self.save())
    }

    /// Reads the run of a find. The directory of a resumed hunt may come from anybody, so the run may name no program, file or host that
    /// the options do not. Returns an error message.
    fn recorded(&self, run: &Path) -> Result<RecordedRun, String> {
        let secrets = Secrets {
            settings: &self.arguments.store.with,
            node_arguments: &self.arguments.node_arguments,
        };
        let recorded = RecordedRun::read(run, self.arguments.on.as_deref(), secrets)?;
        let (theirs, arguments) = (&recorded.scenario.scenario, &recorded.arguments);
        let ours = draw(&self.selected, self.place.as_ref(), recorded.seed);
        let chosen = runner::hazards(&ours, &self.arguments.node_arguments, None);
        let named = runner::hazards(theirs, &arguments.node_arguments, arguments.toxiproxy.as_deref());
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
    ) -> Result<Reproduction, Box<dyn Error>> {
        let recorded = self.recorded(run).and_then(|recorded| {
            let symptom = recorded.symptom.clone();
            Ok((
                symptom.ok_or(format!("{} has no verdict", run.display()))?,
                recorded,
            ))
        });
        let (symptom, recorded) = match recorded {
            Ok(recorded) => recorded,
            Err(error) => {
                self.progress
                    .tell(&format!("  not shrunk: {}", error.trim_start_matches("error: ")));
                return Ok(Reproduction::NotTried {
                    why: NotShrunk::Error,
                });
            }
        };
        let effort = Effort {
            tries: match self.arguments.engine {
                Engine::Process => TRIES_ON_PROCESSES,
                Engine::Sim => TRIES_IN_SIMULATOR,
            },
            budget,
            is_part_of_hunt: true,
        };
        let name = format!("{SHRUNK}/{}", self.ledger().name_of(find));
        let folder = self.folder.path().join(&name);
        if folder.exists() {
            // It is from a search that was cut short, and the record on the disk may refer to it.
            self.save()?;
            remove(&folder)?;
        }
        Ok(
            match shrink_run(recorded, &symptom, &folder, effort, self.interrupt.clone()).await? {
                Shrinking::NotReproduced { runs: 0, had_errors } => Reproduction::NotTried {
                    why: if *self.interrupt.borrow() {
                        NotShrunk::Interrupted
                    } else if had_errors {
                        NotShrunk::Error
                    } else {
                        NotShrunk::RunTooLong
                    },
                },
                Shrinking::NotReproduced { runs, .. } => Reproduction::NotReproduced { runs },
                Shrinking::Found(smallest) => {
                    let example = smallest.example.as_deref();
                    let example = example.and_then(|path| path.strip_prefix(self.folder.path()).ok());
                    Reproduction::Shrunk(Shrunk {
                        scenario: format!("{name}/{SCENARIO_FILE}"),
                        size: episodes::size(&smallest.scenario),
                        steps: episodes::outline(&smallest.scenario),
                        shown: smallest.rates.1.shown,
                        runs: smallest.rates.1.runs,
                        is_minimal: smallest.stopped_because.is_none(),
                        example: example.map(|path| path.display().to_string()),
                        command: smallest.command,
                    })
                }
            },
        )
    }
}
