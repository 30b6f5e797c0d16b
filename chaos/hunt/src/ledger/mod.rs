//! What a hunt has learnt so far, and what it has yet to do. It has no clock and no disk.

mod finds;
mod follow_ups;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use judge::symptom::Symptom;
use record::format::{count, plural};
use record::nanos::to_nanos;
use record::{
    Cells, CheckName, Checkpoint, Find, Hunt, HuntCounts, HuntEnd, HuntRun, HuntTimes, Nanos, NotShrunk,
    Outcome, Reproduction, SituationCount, Verdict,
};
use reports::{RUNS_LISTED_MAX, UNDECIDED_KEPT_MAX, is_decided, judge_hunt};
use runner::exploration::Exploration;
use scenario::{Generator, Progress, Scenario};

use self::follow_ups::entry_of;
use super::crash_points::CrashPoints;
use super::failover_times::FailoverTimes;

/// Subdirectories of the runs, and of the scenarios of the finds.
pub(crate) const RUNS: &str = "runs";

pub(crate) use self::follow_ups::{FollowUp, Search};

/// The hunt ends after this many errors in a row, since the next run would end the same way.
const ERRORS_IN_A_ROW_MAX: usize = 3;
/// The shortest load that is worth a run, in multiples of `T`: the quiet phase and an episode.
const LOAD_MIN: u32 = 8;
const PACES_MAX: usize = 5;

pub(crate) struct Ledger {
    /// The record of the hunt. Its finds keep their places.
    hunt: Hunt,
    /// Its `open_runs` are those that wait to be repeated.
    checkpoint: Checkpoint,
    /// The runs that this process has started and not counted, each with the time of its start.
    under_way: BTreeMap<u64, Duration>,
    /// The names of their episodes.
    planned: BTreeMap<u64, Vec<String>>,
    /// The patterns that have led to a violation which was known already.
    known_patterns: BTreeSet<String>,
    /// The finds that wait for a job to shrink them.
    left_to_shrink: Vec<usize>,
    pub(crate) crash_points: CrashPoints,
    pub(crate) failover_times: FailoverTimes,
    /// What [`Ledger::learn_pace`] has taken, the latest first.
    paces: Vec<(Nanos, Nanos)>,
    /// When each of the last runs ended, if they have ended with errors one after the other.
    errors_in_a_row: Vec<Duration>,
    /// What is neither spent nor reserved of the time for shrinking.
    time_for_shrinking: Duration,
    /// The finds that jobs follow up on.
    examined: Vec<usize>,
    /// Whether a job repeats a run alone, or waits to do so.
    is_repeating: bool,
    /// The longest time that a run to repeat has spent on waits and final checks. Other runs may need as long to end.
    time_to_drain: Nanos,
    may_shrink: bool,
}

/// A run with its verdict.
pub(crate) struct Ended<'a> {
    pub(crate) number: u64,
    pub(crate) seed: u64,
    pub(crate) scenario: &'a Scenario,
    pub(crate) verdict: &'a Verdict,
    pub(crate) exploration: &'a Exploration,
    /// The run folder, relative to the directory of the hunt. Only used if the run is kept.
    pub(crate) folder: &'a str,
    pub(crate) times: HuntTimes,
    pub(crate) confirmation: Confirmation,
    /// The time from the start of the hunt to the end of the run.
    pub(crate) after: Duration,
}

/// What stands behind a deadline that a run has missed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Confirmation {
    /// The run has missed none, or was alone, or had a fast clock.
    NotNeeded,
    /// It ran beside other clusters, and counts towards an earlier find of its check.
    ByEarlierFind,
    /// It ran beside other clusters, and its outcome is inconclusive.
    Missing,
    /// It has repeated such a run alone.
    OfEarlierRun,
}

/// What to keep of a run, and whether it found something new.
pub(crate) struct Entry {
    /// Whether the record of the hunt refers to the run folder.
    pub(crate) is_kept: bool,
    /// Whether the run is the first to violate its check. The data of nodes is large, so only such a run keeps it.
    pub(crate) keeps_data: bool,
    /// The indexes of the finds that this run is the first to show.
    pub(crate) new_finds: Vec<usize>,
}

impl Ledger {
    /// Goes on from a record, which may be new.
    pub(crate) fn new(mut hunt: Hunt, time_for_shrinking: Duration) -> Ledger {
        let checkpoint = hunt.checkpoint.take().unwrap_or_default();
        let finds = 0..hunt.finds.len();
        let is_left = |find: &usize| {
            checkpoint.to_shrink.contains(&entry_of(&hunt.finds, *find))
                || (!hunt.end.is_final() && is_untried(&hunt.finds[*find]))
        };
        Ledger {
            left_to_shrink: finds.filter(is_left).collect(),
            known_patterns: BTreeSet::new(),
            crash_points: CrashPoints::of(&hunt.counts.crash_points),
            under_way: BTreeMap::new(),
            planned: BTreeMap::new(),
            failover_times: FailoverTimes::default(),
            paces: Vec::new(),
            errors_in_a_row: Vec::new(),
            time_for_shrinking: time_for_shrinking.saturating_sub(Duration::from_nanos(checkpoint.shrinking)),
            examined: Vec::new(),
            is_repeating: false,
            time_to_drain: 0,
            may_shrink: !time_for_shrinking.is_zero(),
            hunt,
            checkpoint,
        }
    }

    /// The number and the seed of a run that starts `now`, unless the hunt has ended. Those that a stop has cut short come first.
    pub(crate) fn next_run(&mut self, now: Duration) -> Option<(u64, u64)> {
        if self.hunt.end != HuntEnd::Unfinished {
            return None;
        }
        let number = if self.checkpoint.open_runs.is_empty() {
            self.new_number()
        } else {
            self.checkpoint.open_runs.remove(0)
        };
        self.under_way.insert(number, now);
        Some((number, self.hunt.seed.wrapping_add(number).wrapping_sub(1)))
    }

    /// A number that no run has had.
    pub(crate) fn new_number(&mut self) -> u64 {
        self.checkpoint.started_runs += 1;
        self.checkpoint.started_runs
    }

    /// The part of the time that is left for the load of a run on processes, if that is worth a run.
    pub(crate) fn time_for_load(&self, left: Duration) -> Option<Duration> {
        let Some((overhead, failover_time)) = self.checkpoint.pace else {
            return (!left.is_zero()).then(|| left * 2 / 3);
        };
        left.checked_sub(Duration::from_nanos(overhead))
            .filter(|load| *load >= Duration::from_nanos(failover_time) * LOAD_MIN)
    }

    /// Takes the time of a run without its load, and its `T`. The lower median of the last runs counts, so that a slow one does not end
    /// the hunt.
    fn learn_pace(&mut self, overhead: Nanos, failover_time: Nanos) {
        self.paces.insert(0, (overhead, failover_time));
        self.paces.truncate(PACES_MAX);
        let mut paces = self.paces.clone();
        paces.sort_by_key(|(overhead, failover_time)| overhead + failover_time * u64::from(LOAD_MIN));
        self.checkpoint.pace = Some(paces[(paces.len() - 1) / 2]);
    }

    /// Takes the name and version that a run reports. Returns an error message if the store was replaced while the hunt was stopped.
    pub(crate) fn name_store(&mut self, store: String) -> Result<(), String> {
        if self.hunt.counts.resumed > 0 && self.hunt.has_other_version_than(&store) {
            let before = &self.hunt.store;
            return Err(format!(
                "the store is now {store}, but the hunt began in {before}; put that back, or begin a new hunt"
            ));
        }
        if store != self.hunt.store_name() {
            self.hunt.store = store;
        }
        Ok(())
    }

    /// Ends the hunt. Only the first reason is recorded.
    pub(crate) fn end(&mut self, end: HuntEnd) {
        if self.hunt.end == HuntEnd::Unfinished {
            self.hunt.end = end;
        }
        for find in &mut self.hunt.finds {
            if let Reproduction::NotTried { why } = &mut find.reproduction
                && (*why, end) == (NotShrunk::Pending, HuntEnd::Interrupted)
            {
                *why = NotShrunk::Interrupted;
            }
        }
    }

    /// Ends the hunt with an error.
    pub(crate) fn fail(&mut self, error: String) {
        self.end(HuntEnd::Error);
        self.hunt.error.get_or_insert(error);
    }

    /// The finds with the outcome and the check of this symptom, with their indexes.
    fn finds_with(&self, symptom: &Symptom) -> impl Iterator<Item = (usize, &Find)> {
        let finds = self.hunt.finds.iter().enumerate();
        finds.filter(|(_, find)| {
            find.outcome == symptom.outcome && Some(&find.check) == symptom.checks.first()
        })
    }

    /// The index of the first find that accuses the store of this symptom.
    pub(crate) fn find_like(&self, symptom: &Symptom) -> Option<usize> {
        self.finds_with(symptom).find_map(|(index, find)| accuses(find).then_some(index))
    }

    fn finds_of(&self, run: &Ended<'_>) -> Vec<Find> {
        let mut finds = run.finds();
        if run.confirmation == Confirmation::ByEarlierFind {
            let decisive = run.find();
            finds.retain(|find| Some(find) != decisive.as_ref() || find.cause.is_some());
            let earlier = self.find_like(&Symptom::of(run.verdict));
            finds.extend(
                earlier
                    .filter(|_| decisive.is_none_or(|find| find.cause.is_none()))
                    .map(|find| self.find(find).clone()),
            );
        }
        finds
    }

    /// Notes the episodes of a run that begins, so that no other run takes them for never done.
    pub(crate) fn plan(&mut self, number: u64, scenario: &Scenario) {
        self.planned
            .insert(number, scenario.episodes.iter().map(|episode| episode.name.value.clone()).collect());
    }

    /// What decides the next run.
    pub(crate) fn progress(&self, may_sweep: bool) -> Progress {
        let mut episodes = self.hunt.counts.patterns.clone();
        for name in self.planned.values().flatten() {
            *episodes.entry(name.clone()).or_default() += 1;
        }
        Progress {
            episodes,
            known: self.known_patterns.clone(),
            cells: self.hunt.counts.cells.clone(),
            files: self.crash_points.written_files(),
            may_sweep,
        }
    }

    /// Whether the record would refer to the directory of this run. If not, it never will.
    pub(crate) fn would_keep(&self, run: &Ended<'_>) -> bool {
        let is_new = |find: Find| {
            let known = self.hunt.finds.iter().find(|known| known.is_same(&find));
            known.is_none_or(|known| known.needs_fast_clock() && find.fast_clock.is_none())
        };
        let outcome = run.verdict.outcome;
        let is_example =
            !is_decided(outcome) && self.hunt.counts.runs_with(|other| other == outcome) < UNDECIDED_KEPT_MAX;
        is_example || run.confirmation == Confirmation::Missing || self.finds_of(run).into_iter().any(is_new)
    }

    pub(crate) fn add(&mut self, run: &Ended<'_>) -> Entry {
        let (verdict, exploration) = (run.verdict, run.exploration);
        let is_kept = self.would_keep(run);
        let began = self.under_way.remove(&run.number);
        self.planned.remove(&run.number);
        self.hunt.counts.add(&run.counts(&self.hunt));
        self.crash_points.learn(exploration);
        // A simulated run has no times, and neither has a try.
        if let Some(time) = exploration.failover_time.filter(|_| run.times.starting > 0) {
            if run.has_verdict() {
                // Crash states end with the hunt.
                let states = exploration.crash_states.as_ref().map_or(0, |states| states.time);
                self.learn_pace(
                    run.times.starting + run.times.final_checks.saturating_sub(states),
                    to_nanos(time),
                );
            }
            if run.scenario.failover_time.is_none() {
                self.failover_times.add(run.scenario, time);
            }
        }
        self.count_error(run, began);
        let new_finds = Vec::from_iter(self.finds_of(run).into_iter().filter_map(|find| self.add_find(find)));
        match run.confirmation {
            Confirmation::Missing => {
                self.checkpoint.to_repeat.push(run.number);
                let waited = run.times.between_episodes + run.times.final_checks;
                self.time_to_drain = self.time_to_drain.max(waited);
            }
            Confirmation::OfEarlierRun => self.close_repetition(run.number, Some(&Symptom::of(verdict))),
            Confirmation::NotNeeded | Confirmation::ByEarlierFind => {}
        }
        if is_kept || self.hunt.runs.len() < RUNS_LISTED_MAX {
            self.hunt.runs.push(run.listed(is_kept));
        }
        let keeps_data = new_finds.iter().any(|&index| {
            let (earlier, find) = (&self.hunt.finds[..index], &self.hunt.finds[index]);
            find.outcome != Outcome::Pass && !earlier.iter().any(|other| have_same_check(other, find))
        });
        Entry { is_kept, keeps_data, new_finds }
    }

    /// Ends the hunt after too many errors in a row. Those of runs that overlap count as one, since one overload may have caused them.
    fn count_error(&mut self, run: &Ended<'_>, began: Option<Duration>) {
        let overlaps = began.zip(self.errors_in_a_row.last()).is_some_and(|(began, last)| began < *last);
        if run.verdict.outcome != Outcome::Error {
            self.errors_in_a_row.clear();
        } else if !overlaps {
            self.errors_in_a_row.push(run.after);
        }
        if self.errors_in_a_row.len() == ERRORS_IN_A_ROW_MAX {
            self.fail(format!(
                "{}\n{ERRORS_IN_A_ROW_MAX} runs in a row ended with an error",
                run.verdict.reason
            ));
        }
    }

    /// Counts the find of one run. Returns its index if it is new.
    fn add_find(&mut self, find: Find) -> Option<usize> {
        let finds = &mut self.hunt.finds;
        if let Some(known) = finds.iter_mut().find(|known| known.is_same(&find)) {
            known.runs += 1;
            self.known_patterns.extend(find.pattern.filter(|_| accuses(known)));
            if let Some(fast) = known.fast_clock.as_mut().filter(|_| find.fast_clock.is_none()) {
                fast.on_real_clock.get_or_insert(find.folder);
            }
            return None;
        }
        let (index, is_to_shrink) =
            (finds.len(), find.outcome >= Outcome::Liveness && find.check != CheckName::CrashStates);
        finds.push(find);
        self.checkpoint.to_shrink.extend(is_to_shrink.then(|| entry_of(finds, index)));
        Some(index)
    }

    /// `12 runs, 9 of 11 situations, 1 find`.
    pub(crate) fn status(&self) -> String {
        let (reached, missed) = (self.hunt.counts.reached().count(), self.hunt.counts.missed().count());
        let examining = if self.examined.is_empty() { "" } else { ", reproducing" };
        format!(
            "{}, {reached} of {} situations, {}{examining}",
            plural(self.hunt.counts.runs(), "run"),
            reached + missed,
            count(self.hunt.finds.len(), "find")
        )
    }

    /// The record, with the verdict and the checkpoint if the hunt ended now.
    pub(crate) fn record(&self, elapsed: Duration) -> Hunt {
        let mut checkpoint = self.checkpoint.clone();
        checkpoint.open_runs.extend(self.under_way.keys());
        checkpoint.open_runs.sort_unstable();
        let oldest = self.under_way.values().min();
        checkpoint.lost += oldest.map_or(0, |start| to_nanos(elapsed.saturating_sub(*start)));
        let mut hunt =
            Hunt { duration: to_nanos(elapsed), checkpoint: Some(checkpoint), ..self.hunt.clone() };
        hunt.counts.crash_points = self.crash_points.counts();
        hunt.runs.sort_by_key(|run| run.number);
        judge_hunt(&mut hunt);
        hunt
    }
}

impl Ended<'_> {
    fn has_judged_only_safety(&self) -> bool {
        self.verdict.outcome == Outcome::Inconclusive && self.exploration.has_judged_safety
    }

    fn has_verdict(&self) -> bool {
        is_decided(self.verdict.outcome) || self.has_judged_only_safety()
    }

    /// The counters of this one run. What it has reached only counts if it says something about the store.
    fn counts(&self, hunt: &Hunt) -> HuntCounts {
        let exploration = self.exploration;
        let generator = Generator::default();
        let reached = hunt.counts.situations.iter().filter_map(|situation| {
            let count = *exploration.situations.get(situation.name.as_str())?;
            Some(SituationCount { count, runs: count.min(1), ..situation.clone() })
        });
        let no_states = exploration.crash_states.as_ref().filter(|states| states.tried == 0);
        let no_states = no_states.and_then(|states| Some(("crash states".to_owned(), states.shortcoming()?)));
        HuntCounts {
            outcomes: [(self.verdict.outcome, 1)].into(),
            proven_faults: Some(exploration.proven_faults * u64::from(self.has_verdict())),
            unconfirmed: (self.confirmation == Confirmation::Missing).into(),
            safety_only: self.has_judged_only_safety().into(),
            times: if self.confirmation == Confirmation::OfEarlierRun {
                HuntTimes::default()
            } else {
                self.times
            },
            crash_states: exploration.crash_states.as_ref().map_or(0, |states| states.tried),
            episodes: exploration.episodes,
            patterns: exploration.patterns.clone(),
            chores: exploration.chores.clone(),
            assertions: exploration.assertions.clone(),
            acknowledged: exploration.acknowledged,
            failover_times: exploration.failover_time.map(|time| (to_nanos(time), to_nanos(time))),
            situations: reached.filter(|_| self.has_verdict()).collect(),
            cells: if self.has_verdict() { exploration.cells.clone() } else { Cells::default() },
            exclusions: BTreeMap::from_iter(generator.exclusions(self.scenario).into_iter().chain(no_states)),
            ..HuntCounts::default()
        }
    }

    fn listed(&self, is_kept: bool) -> HuntRun {
        HuntRun {
            number: self.number,
            shard: None,
            seed: self.seed,
            nodes: self.scenario.cluster.nodes.value,
            with: self.scenario.cluster.shown_settings(),
            failover_time: self.exploration.failover_time.map(to_nanos),
            episodes: self.exploration.episodes,
            acknowledged: self.exploration.acknowledged,
            outcome: self.verdict.outcome,
            allowed_anomaly: self.verdict.is_allowed_anomaly(),
            reason: headline(self.verdict),
            folder: is_kept.then(|| self.folder.to_owned()),
        }
    }
}

/// Whether a find accuses the store. A deadline that was missed only on a fast clock does not.
pub(crate) fn accuses(find: &Find) -> bool {
    find.standing() >= Outcome::Liveness
}

/// Whether a violation is known only from a fast clock, and no try on the real one has had a verdict.
fn is_untried(find: &Find) -> bool {
    let has_no_tries = find.fast_clock.as_ref().is_some_and(|fast| fast.tries == 0);
    find.outcome != Outcome::Pass && find.needs_fast_clock() && has_no_tries
}

/// Whether the same check has failed in the same way, in whichever episodes.
fn have_same_check(one: &Find, other: &Find) -> bool {
    one.outcome == other.outcome && one.check == other.check
}

pub fn headline(verdict: &Verdict) -> String {
    verdict.reason.lines().next().unwrap_or_default().to_owned()
}
