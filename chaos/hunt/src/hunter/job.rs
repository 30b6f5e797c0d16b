//! One job of a hunt: run after run.

use std::error::Error;
use std::ops::ControlFlow;
use std::path::Path;
use std::time::Duration;

use hosts::place::Inventory;
use record::{Check, CheckStatus, HuntEnd, HuntTimes, Outcome, RunFolder, Verdict};
use runner::exploration::Exploration;
use runner::{Engine, SCENARIO_FILE, as_drawn, sim};
use scenario::{AskedBy, CrashStates, Faults, Scenario, Span, panics};
use tracer::Model;

use super::processes::Ran;
use super::{Event, Hunter};
use crate::crash_points::set_model;
use crate::directory::remove;
use crate::ledger::{Confirmation, Ended, Entry, Ledger, RUNS};
use crate::scheduler::Slot;
use crate::seeds::not_deterministic;

/// A run draws the episodes of a scenario that lasts this many times `T`. Then a new cluster, with other settings, is worth its start.
const RUN_LENGTH: u32 = 100;
/// The time for the last episode of a run, beyond its share of the hunt.
const LOAD_ALLOWANCE: Duration = Duration::from_secs(120);
/// The longest load of a simulated run, in simulated time. The load ends earlier if its episodes are over.
const SIMULATED_LOAD_MAX: Duration = Duration::from_secs(600);
/// With fast clocks, one of so many runs has the real one.
const RUNS_PER_REAL_CLOCK: u64 = 5;

/// After the sweep, one of so many runs has a single node, if the store allows that: only such a node is asked for its writes in each crash
/// state.
const RUNS_PER_SINGLE_NODE: u64 = 6;
/// Such a run is mostly for its crash states.
const EPISODES_OF_SINGLE_NODE: usize = 8;
/// The parts of a hunt's time for the crash states of a run with one node, and of one with several, which only has to start.
const STATES_DIVISORS: [u32; 2] = [10, 30];

/// A run that is to be made.
pub(super) struct Planned {
    pub(super) number: u64,
    pub(super) seed: u64,
    pub(super) scenario: Scenario,
    /// If the run repeats that of the same number alone: the length of the first load.
    pub(super) repeats: Option<Duration>,
}

/// The scenario of a seed, with the episodes for [`RUN_LENGTH`]. Its run ends with them, however long `T` turns out to be.
pub(super) fn draw(selected: &Scenario, place: Option<&Inventory>, seed: u64) -> Scenario {
    let unit = selected.failover_time_or_nominal();
    let scenario = Scenario {
        failover_time: Some(Span(unit).into()),
        duration: Span(unit * RUN_LENGTH).into(),
        ..selected.clone()
    };
    Scenario { failover_time: None, ..as_drawn(place, &scenario, &crate::program::executable(), seed) }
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
        if let Err(error) = crate::scheduler::runtime().and_then(|runtime| self.scheduler.run(&runtime, job))
        {
            self.fail(&error);
        }
        // A panic in a run must not lose the report of what the hunt has found so far.
        if let Some(panic) = panics::first() {
            self.fail(&panic);
        }
    }

    /// Makes the next run, and follows up on it. What a stop has left comes first.
    async fn next_task(&self, slot: &mut Slot<'_>) -> Result<ControlFlow<()>, Box<dyn Error>> {
        self.follow_up(slot).await?;
        let load = self.time_for_load().filter(|_| !*self.stop.borrow());
        let Some(((number, seed), load)) =
            load.and_then(|load| Some((self.ledger().next_run(self.elapsed())?, load)))
        else {
            return Ok(ControlFlow::Break(()));
        };
        let scenario = self.scenario_of_run(number, seed, load);
        self.run_one(&Planned { number, seed, scenario, repeats: None }, slot).await?;
        self.follow_up(slot).await.map(ControlFlow::Continue)
    }

    pub(super) async fn run_one(&self, planned: &Planned, slot: &Slot<'_>) -> Result<(), Box<dyn Error>> {
        let &Planned { number, seed, ref scenario, repeats } = planned;
        let name = format!("{RUNS}/{number}{}", repeats.map_or("", |_| "-alone"));
        let folder = self.folder.path().join(&name);
        let Ran { verdict, exploration, times, confirmation } = match self.options.flags.engine {
            Engine::Process => self.run_on_processes(planned, &folder, slot).await?,
            Engine::Sim => {
                let (verdict, exploration) = sim::explore(scenario, seed, false).await;
                Ran {
                    verdict,
                    exploration,
                    times: HuntTimes::default(),
                    confirmation: Confirmation::NotNeeded,
                }
            }
        };
        if self.is_cut_short(number, &verdict, &exploration) {
            return self.leave_uncounted(number, &folder);
        }
        let ended = Ended {
            number,
            seed,
            scenario,
            verdict: &verdict,
            exploration: &exploration,
            folder: &name,
            times,
            confirmation,
            after: self.elapsed(),
        };
        let is_worth_recording = self.ledger().would_keep(&ended);
        let recorded = match self.options.flags.engine {
            Engine::Sim if is_worth_recording => {
                self.record_simulation(scenario, seed, &verdict, &folder).await
            }
            _ => Ok(()),
        };
        // A find counts even if its run cannot be written.
        let entry = self.count(&ended);
        // Simulated runs are too many to tell of all.
        if self.options.flags.engine == Engine::Process || entry.is_kept {
            let new_finds = entry.new_finds.iter().map(|find| self.ledger().find(*find).clone()).collect();
            self.tell(Event::RunEnded {
                number,
                is_repetition: repeats.is_some(),
                scenario,
                verdict: &verdict,
                exploration: &exploration,
                new_finds,
            });
        }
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
        for find in entry.new_finds {
            self.ledger().offer_to_shrink(find);
        }
        Ok(())
    }

    fn scenario_of_run(&self, number: u64, seed: u64, load: Duration) -> Scenario {
        let (place, executable, model) =
            (self.place.as_ref(), crate::program::executable(), self.options.crash_model);
        let draw =
            |selected: &Scenario| Scenario { duration: Span(load).into(), ..draw(selected, place, seed) };
        let mut selected = self.scenario.clone();
        // No other job plans a run meanwhile.
        let mut ledger = self.ledger();
        if let (Faults::Episodes(generator), Engine::Process) =
            (&mut selected.faults, self.options.flags.engine)
        {
            // A slow store is left time for other episodes.
            generator.after(ledger.progress(self.elapsed() < self.time * 2 / 5));
        }
        let mut scenario = draw(&selected);
        let aims =
            |scenario: &Scenario| !scenario.is_sweep() && scenario.has_crash_points(place, &executable);
        let is_due = place.is_none() && aims(&scenario) && number.is_multiple_of(RUNS_PER_SINGLE_NODE);
        let single = selected.with_one_node().filter(|single| is_due && aims(single));
        if let Some(single) = &single {
            scenario = draw(single);
            scenario.episodes.truncate(EPISODES_OF_SINGLE_NODE);
        }
        ledger.plan(number, &scenario);
        if model != Model::default() && scenario.has_crash_points(place, &executable) {
            set_model(&mut scenario, model);
        }
        if let Some(rate) = self.clock_rate.filter(|_| !number.is_multiple_of(RUNS_PER_REAL_CLOCK)) {
            scenario.speed_up_clocks(rate);
        }
        if self.options.flags.engine == Engine::Process {
            scenario.failover_time = ledger.failover_times.of(&scenario).map(|time| Span(time).into());
        }
        if aims(&scenario) {
            let (points, several) = (&ledger.crash_points, usize::from(scenario.cluster.nodes.value > 1));
            points.aim(&mut scenario, model);
            let time = Span(Duration::from_secs((self.options.time.0 / STATES_DIVISORS[several]).as_secs()));
            let has_time =
                several == 0 || self.time_left() < self.share_of_run() + self.time_for_follow_ups();
            scenario.crash_states =
                (place.is_none() && has_time && !points.lacks_states[several]).then(|| {
                    CrashStates { time, model, asked_by: AskedBy::Hunt(points.tried_states.clone()) }.into()
                });
        }
        scenario
    }

    /// Whether a run on processes says nothing because the hunt was stopped. A load that was overdue says that the store may hang.
    fn is_cut_short(&self, number: u64, verdict: &Verdict, exploration: &Exploration) -> bool {
        let is_interrupted = *self.interrupt.borrow();
        // A later run has had only the rest of the hunt for its start. The first shows why a hunt has no verdict.
        let began_too_late = number > 1 && exploration.load.is_zero();
        match verdict.outcome {
            // The signal to the nodes may cause a missed deadline, but no wrong answer.
            _ if verdict.worst_finding().and_then(Check::finding) == Some(CheckStatus::Violation) => false,
            Outcome::Interrupted => is_interrupted || !self.is_overdue() || began_too_late,
            // The signal may have reached the nodes too.
            Outcome::Inconclusive | Outcome::Error => {
                is_interrupted && self.options.flags.engine == Engine::Process
            }
            Outcome::Pass | Outcome::Liveness | Outcome::Violation => false,
        }
    }

    /// A user who has interrupted a run may want to see why it took so long, so it stays until it is repeated.
    fn leave_uncounted(&self, number: u64, folder: &Path) -> Result<(), Box<dyn Error>> {
        if !*self.interrupt.borrow() {
            return Ok(remove(folder)?);
        }
        self.tell(Event::RunInterrupted { number, folder });
        Ok(())
    }

    /// Adds a run to the ledger, together with the end of the hunt if it is to stop there.
    fn count(&self, ended: &Ended<'_>) -> Entry {
        let mut ledger = self.ledger();
        let entry = ledger.add(ended);
        self.stop_at_violation(&mut ledger);
        entry
    }

    /// Ends a hunt that is to stop at its first violation, if it has one.
    pub(super) fn stop_at_violation(&self, ledger: &mut Ledger) {
        if self.stops_at_first_find() && ledger.has_violation() {
            ledger.end(HuntEnd::FirstFind);
            self.stop.send_replace(true);
        }
    }

    /// A run begins episodes for a quarter of the hunt, so that a slow store meets several settings.
    pub(super) fn share_of_run(&self) -> Duration {
        self.options.time.0 / 4
    }

    /// The last part of a hunt, in which it follows up on its finds.
    pub(super) fn time_for_follow_ups(&self) -> Duration {
        self.options.shrink_for.map_or(self.options.time.0 / 5, |time| time.0)
    }

    /// Whether new runs come before follow-ups. A simulated find is shrunk in seconds.
    pub(super) fn is_exploring(&self) -> bool {
        self.options.flags.engine == Engine::Process
            && !self.stops_at_first_find()
            && self.time_left() > self.time_for_follow_ups()
            && self.has_further_runs()
    }

    /// Whether a job whose run ended now would begin another.
    pub(super) fn has_further_runs(&self) -> bool {
        self.time_for_load().is_some() && !self.scheduler.is_closed()
    }

    /// How long the load of the next run may last; nothing if no run fits any more.
    pub(super) fn time_for_load(&self) -> Option<Duration> {
        let left = self.time_left();
        match self.options.flags.engine {
            Engine::Sim => (!left.is_zero()).then_some(SIMULATED_LOAD_MAX),
            Engine::Process => {
                let most = self.share_of_run() + LOAD_ALLOWANCE;
                let load = self.ledger().time_for_load(left)?.min(most);
                Some(Duration::from_secs(load.as_secs().max(1)))
            }
        }
    }

    /// The options of a run, which the scenario in its folder repeats.
    pub(super) fn run_options(&self, folder: &Path, seed: u64) -> std::io::Result<runner::RunOptions> {
        self.options.flags.options(folder.join(SCENARIO_FILE).display(), folder.to_owned(), seed)
    }

    /// Simulates a run again to record it, since the same seed gives the same run.
    async fn record_simulation(
        &self,
        scenario: &Scenario,
        seed: u64,
        verdict: &Verdict,
        folder: &Path,
    ) -> Result<(), Box<dyn Error>> {
        let options = self.run_options(folder, seed)?;
        // A simulation is not interrupted: it is short, and its verdict is known.
        let never = tokio::sync::watch::channel(false).1;
        let again = runner::run(None, scenario, &options, never, &|_| {}).await.verdict()?;
        if again.outcome == verdict.outcome { Ok(()) } else { Err(not_deterministic(&again)) }
    }
}
