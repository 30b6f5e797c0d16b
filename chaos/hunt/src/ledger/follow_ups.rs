//! Which failed runs a hunt has yet to repeat or to shrink, and with how much time.
//!
//! A repetition is alone, so all other jobs would idle while it waited for a shrinking. So neither begins while the other goes on.
//!
//! All finds together get the time of `--shrink-for`, and each at most half of what is left, so that later finds get some
//! too. The last one may use all of it. As long as no find accuses the store, a repetition may decide the verdict, so finds from a fast
//! clock wait for it. Once one does, shrinking comes first.
//!
//! On a store with deadlines of minutes, the machine would idle while a repetition waits for the other runs to end. So the repetition of a
//! run that has waited that long comes after the last run has begun.

use std::time::Duration;

use judge::symptom::Symptom;
use record::nanos::to_nanos;
use record::{Find, HuntEnd, NotShrunk, Outcome, Reproduction};

use super::{Ended, Ledger, accuses, have_same_check, is_untried};
use crate::ledger::RUNS;
use crate::scheduler::Doubt;

/// The smallest budget for shrinking. With less, not even a simulated search makes progress.
const SHRINKING_MIN: Duration = Duration::from_secs(1);
/// No further repetition begins once they have taken a quarter of the hunt.
const REPEATING_DIVISOR: u64 = 4;

/// How the shrinking of a find has ended.
pub(crate) struct Search {
    pub(crate) reproduction: Reproduction,
    /// What [`Ledger::begin_shrinking`] has reserved.
    pub(crate) budget: Duration,
    pub(crate) took: Duration,
    pub(crate) is_interrupted: bool,
}

/// What a job does next about a failed run.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum FollowUp {
    /// It shrinks the find with this index, or tries it on the real clock, until [`Ledger::end_follow_up`].
    Examine(usize),
    /// It repeats the run with this number alone, until [`Ledger::end_repetition`].
    Repeat(u64),
}

/// Whether the repetition of the run of this number decides a find.
fn waits_for(find: &Find, number: u64) -> bool {
    find.beside_others() == Some(&format!("{RUNS}/{number}"))
}

/// How the checkpoint lists a find to shrink: by its run, and by its place among the further finds of that run.
pub(super) fn entry_of(finds: &[Find], find: usize) -> String {
    let folder = &finds[find].folder;
    match finds[..find].iter().filter(|other| other.folder == *folder).count() {
        0 => folder.clone(),
        place => format!("{folder}#{place}"),
    }
}

impl Ledger {
    pub(crate) fn find(&self, index: usize) -> &Find {
        &self.hunt.finds[index]
    }

    /// Whether a find accuses the store.
    pub(crate) fn has_violation(&self) -> bool {
        self.hunt.finds.iter().any(accuses)
    }

    /// Whether the shrinking of a find has not come to its end.
    pub(crate) fn is_to_shrink(&self, find: usize) -> bool {
        self.checkpoint.to_shrink.contains(&entry_of(&self.hunt.finds, find))
    }

    /// Whether a find is the first that accuses the store. It is worth a run even after the end of the hunt.
    pub(crate) fn is_first_to_shrink(&self, find: usize) -> bool {
        self.hunt.finds.iter().position(accuses) == Some(find)
    }

    /// Gives a job its next task, unless another job is in the way. Until a find accuses the store, a repetition may decide the
    /// hunt, and comes first. One for which the jobs would idle long is put off while `more_runs_follow`.
    pub(crate) fn next_follow_up(&mut self, left: Duration, more_runs_follow: bool) -> Option<FollowUp> {
        if self.is_repeating {
            return None;
        }
        let is_put_off = more_runs_follow && self.is_slow_to_drain();
        let repetition = self.next_to_repeat(left).filter(|_| !is_put_off);
        let repeats_first = repetition.is_some() && !self.has_violation();
        let waiting = self.left_to_shrink.iter().copied();
        let next = waiting
            .filter(|find| !repeats_first && self.has_turn(*find))
            .min_by_key(|find| (self.rank_in_check(*find), *find));
        if let Some(find) = next {
            self.left_to_shrink.retain(|other| *other != find);
            self.examined.push(find);
            return Some(FollowUp::Examine(find));
        }
        let number = repetition.filter(|_| self.examined.is_empty())?;
        self.is_repeating = true;
        Some(FollowUp::Repeat(number))
    }

    /// Whether the jobs might idle for more than the share of repetitions, until the last run has ended and one can be alone.
    fn is_slow_to_drain(&self) -> bool {
        self.time_to_drain > self.hunt.planned / REPEATING_DIVISOR
    }

    /// The number of the run to repeat alone, if there is time for that. The first failure of a hunt is worth it even if no time is
    /// `left`, and so is a try that decides a find.
    fn next_to_repeat(&self, left: Duration) -> Option<u64> {
        let (counts, waiting) = (&self.hunt.counts, &self.checkpoint.to_repeat);
        let decides_find = |number: &&u64| self.hunt.finds.iter().any(|find| waits_for(find, **number));
        let deciding = waiting.iter().find(decides_find);
        let number = *deciding.or(waiting.first())?;
        let is_first = counts.unconfirmed == waiting.len() as u64 && !self.has_violation();
        let has_time = is_first
            || deciding.is_some()
            || (!left.is_zero() && counts.times.repeating < self.hunt.planned / REPEATING_DIVISOR);
        (has_time && self.hunt.end == HuntEnd::Unfinished).then_some(number)
    }

    /// Counts the run of this number towards a find of its check, if the hunt has made one since. Returns whether it has.
    pub(crate) fn confirm_by_earlier_find(&mut self, number: u64, symptom: &Symptom) -> bool {
        let Some(find) = self.find_like(symptom) else {
            return false;
        };
        self.hunt.finds[find].runs += 1;
        self.close_repetition(number, Some(symptom));
        true
    }

    /// Takes what the run of this number has given `alone`, if it could run. Until then, a resumed hunt would repeat it.
    pub(crate) fn close_repetition(&mut self, number: u64, alone: Option<&Symptom>) {
        self.checkpoint.to_repeat.retain(|other| *other != number);
        if !Doubt::MissedDeadline.remains(alone.map(|alone| alone.outcome)) {
            self.hunt.counts.unconfirmed = self.hunt.counts.unconfirmed.saturating_sub(1);
        }
        let has_failed = |find: &Find| {
            alone.is_some_and(|alone| alone.outcome == find.outcome && alone.checks.contains(&find.check))
        };
        let confirmed = self.hunt.finds.iter_mut().filter(|find| waits_for(find, number) && has_failed(find));
        for fast in confirmed.filter_map(|find| find.fast_clock.as_mut()) {
            fast.on_real_clock = fast.on_real_clock.take().or(fast.beside_others.take());
        }
    }

    pub(crate) fn end_repetition(&mut self, took: Duration) {
        self.is_repeating = false;
        self.hunt.counts.times.repeating += to_nanos(took);
    }

    /// Tries on the real clock are long, and must not take all jobs. So one job has those of safety violations, and one the others.
    fn has_turn(&self, find: usize) -> bool {
        let find = self.find(find);
        let is_in_the_way = |other: &Find| other.fast_clock.is_some() && other.outcome == find.outcome;
        !find.needs_fast_clock() || !self.examined.iter().any(|other| is_in_the_way(self.find(*other)))
    }

    /// The number of earlier finds with the check of this one. They are likely to have the same cause.
    fn rank_in_check(&self, find: usize) -> usize {
        let earlier = self.hunt.finds[..find].iter();
        earlier.filter(|other| have_same_check(other, self.find(find))).count()
    }

    /// Whether a find is to be tried on the real clock now: once, and again when it `is_shrunk`. The first find is worth one time even
    /// if its tries no longer fit into the hunt.
    pub(crate) fn is_to_try_on_real_clock(&self, find: usize, fits: bool, is_shrunk: bool) -> bool {
        let is_from_fast_clock = |find: &Find| find.outcome != Outcome::Pass && find.fast_clock.is_some();
        let is_first = self.hunt.finds.iter().position(is_from_fast_clock) == Some(find);
        let find = self.find(find);
        let is_due = if is_untried(find) {
            is_first || fits
        } else {
            is_shrunk && fits && find.needs_fast_clock() && find.beside_others().is_none()
        };
        is_due && self.hunt.error.is_none()
    }

    /// Whether a try of a find counts only without other clusters: it is a missed deadline, and no find of its check is confirmed.
    pub(crate) fn needs_run_alone(&self, find: usize) -> bool {
        let mut finds = self.hunt.finds.iter();
        !finds.any(|other| accuses(other) && have_same_check(other, self.find(find)))
    }

    /// Offers a new find to the jobs, once its run is on the disk.
    pub(crate) fn offer_to_shrink(&mut self, find: usize) {
        let Find { outcome, check, .. } = &self.hunt.finds[find];
        self.left_to_shrink.extend(
            (*outcome >= Outcome::Liveness && *check != record::CheckName::CrashStates).then_some(find),
        );
    }

    /// Whether a find has this failure: on the real clock, unless the failure `is_on_fast_clock` itself.
    pub(crate) fn knows(&self, symptom: &Symptom, is_on_fast_clock: bool) -> bool {
        self.finds_with(symptom).any(|(_, find)| is_on_fast_clock || !find.needs_fast_clock())
    }

    /// Takes the find of a run that was made to shrink or to confirm another. Like all those runs, it is not counted.
    pub(crate) fn add_find_of_try(&mut self, run: &Ended<'_>) {
        let Some(mut find) = run.find() else { return };
        find.reason += " (in a try to reproduce another find)";
        if let Some(find) = self.add_find(find) {
            self.offer_to_shrink(find);
        }
    }

    /// A name for a directory, which no other find has.
    pub(crate) fn name_of(&self, find: usize) -> String {
        let Find { check, folder, .. } = &self.hunt.finds[find];
        let twins = self.hunt.finds[..find]
            .iter()
            .filter(|other| (&other.check, &other.folder) == (check, folder))
            .count();
        let number = if twins > 0 { format!("-{}", twins + 1) } else { String::new() };
        format!("{}-{check}{number}", folder.rsplit('/').next().unwrap_or_default())
    }

    /// Whether the run of a find has another that accuses the store.
    pub(crate) fn shares_its_run(&self, find: usize) -> bool {
        let same = self.hunt.finds.iter().filter(|other| other.folder == self.find(find).folder);
        same.filter(|other| other.outcome >= Outcome::Liveness).count() > 1
    }

    /// Whether a find or a run waits for a job.
    pub(crate) fn has_follow_ups(&self) -> bool {
        !self.left_to_shrink.is_empty() || !self.checkpoint.to_repeat.is_empty()
    }

    /// Reserves time for shrinking a find, at most `left`. Unless the find is the last one, half of the budget stays for later finds,
    /// and three quarters if it may be due to a fast clock. If there is no time, the find gets the reason, or keeps the result of a search
    /// that was cut short. The first run needs no time `left`, since it has `first_run_max`.
    pub(crate) fn begin_shrinking(
        &mut self,
        find: usize,
        left: Duration,
        first_run_max: Duration,
        is_last: bool,
    ) -> Option<Duration> {
        let parts = match (accuses(self.find(find)), is_last) {
            (true, true) => 1,
            (true, false) => 2,
            (false, _) => 4,
        };
        let share = self.time_for_shrinking / parts;
        let obstacles = [
            (!self.may_shrink, NotShrunk::TurnedOff),
            (self.hunt.error.is_some(), NotShrunk::Error),
            (left.max(first_run_max) < SHRINKING_MIN, NotShrunk::HuntOver),
            (share < SHRINKING_MIN, NotShrunk::BudgetSpent),
        ];
        let (entry, find) = (entry_of(&self.hunt.finds, find), &mut self.hunt.finds[find]);
        if let Some((_, why)) = obstacles.into_iter().find(|(applies, _)| *applies) {
            if matches!(find.reproduction, Reproduction::NotTried { .. }) {
                find.reproduction = Reproduction::NotTried { why };
            }
            if why != NotShrunk::Error {
                self.checkpoint.to_shrink.retain(|other| *other != entry);
            }
            return None;
        }
        find.reproduction = Reproduction::NotTried { why: NotShrunk::Pending };
        let budget = share.min(left);
        self.time_for_shrinking -= budget;
        Some(budget)
    }

    /// Takes the result of a search. One that the user has interrupted is repeated if the hunt is resumed, with the same time.
    pub(crate) fn end_shrinking(&mut self, find: usize, search: Search) {
        let (entry, find) = (entry_of(&self.hunt.finds, find), &mut self.hunt.finds[find]);
        find.reproduction = search.reproduction;
        self.time_for_shrinking += search.budget.saturating_sub(search.took);
        self.hunt.counts.times.shrinking += to_nanos(search.took);
        if !search.is_interrupted {
            self.checkpoint.shrinking += to_nanos(search.took.min(search.budget));
            self.checkpoint.to_shrink.retain(|other| *other != entry);
        }
    }

    /// Takes the number of `tries` of a find on the real clock, and the directory of the one that has `failed`.
    pub(crate) fn note_real_clock(
        &mut self,
        find: usize,
        tries: u32,
        failed: Option<String>,
        took: Duration,
    ) {
        self.hunt.counts.times.shrinking += to_nanos(took);
        if let Some(fast) = &mut self.hunt.finds[find].fast_clock {
            fast.tries += tries;
            fast.on_real_clock = failed.or(fast.on_real_clock.take());
        }
    }

    /// Takes a `run` that has missed the deadline of a find on the real clock, but beside other clusters. Its repetition decides the find.
    pub(crate) fn note_miss_beside_others(&mut self, find: usize, run: &str) {
        if let Some(fast) = &mut self.hunt.finds[find].fast_clock {
            fast.beside_others = Some(run.to_owned());
        }
    }

    /// A job is done with its find.
    pub(crate) fn end_follow_up(&mut self, find: usize) {
        self.examined.retain(|other| *other != find);
    }
}
