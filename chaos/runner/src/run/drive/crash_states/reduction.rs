//! Reduces a failed state to the undone changes that matter, by taking the others back.

use std::collections::BTreeSet;
use std::time::Instant;

use judge::crash_states::{Cause, CauseTimes, FailedState, Origin, StateSymptom};
use record::nanos::to_nanos;
use tracer::{ChangeId, Report, Request, Undone};

use super::{Expected, Failure, KeptState, RunEvent, Trials};

const TRIES_MAX: usize = 60;
/// A reduction has the time of so many starts that hang.
const STARTS_MAX: u32 = 6;

/// Takes changes back in ever smaller groups, the oldest first, until none can be taken back alone.
struct Search {
    /// The node fails without these.
    undone: BTreeSet<ChangeId>,
    /// The last one is taken back next.
    groups: Vec<Vec<ChangeId>>,
    has_shrunk: bool,
}

impl Search {
    fn new(undone: BTreeSet<ChangeId>) -> Search {
        Search { groups: vec![Vec::from_iter(undone.iter().copied())], undone, has_shrunk: false }
    }

    /// The changes to undo in the next try, unless the search is over.
    fn candidate(&self) -> Option<BTreeSet<ChangeId>> {
        let group = self.groups.last()?;
        Some(self.undone.iter().copied().filter(|id| !group.contains(id)).collect())
    }

    /// Takes the result of the try of the candidate.
    fn learn(&mut self, has_failed: bool) {
        let mut group = self.groups.pop().unwrap_or_default();
        if has_failed {
            self.undone.retain(|id| !group.contains(id));
            self.has_shrunk = true;
        } else if group.len() > 1 {
            let newer = group.split_off(group.len() / 2);
            self.groups.extend([newer, group]);
        }
        // A change may have mattered only beside one that was taken back later.
        if self.groups.is_empty() && std::mem::take(&mut self.has_shrunk) {
            self.groups = self.undone.iter().rev().map(|id| vec![*id]).collect();
        }
    }
}

impl Trials<'_> {
    async fn build(&mut self, index: usize, only: Option<BTreeSet<ChangeId>>) -> Result<Report, Failure> {
        Ok(self.testbed.ask_tracer(self.node, Request::BuildState { index, only, into: None }).await?)
    }

    /// Whether a state has failed for the same reason as an earlier one: it passes once that is taken back.
    pub(super) async fn has_known_cause(
        &mut self,
        index: usize,
        state: &KeptState,
        symptom: &StateSymptom,
    ) -> Result<bool, Failure> {
        if self.known(symptom).any(|known| known.is_of_kill() && known.files == state.origin.files) {
            return Ok(true);
        }
        let kinds: BTreeSet<String> =
            self.known(symptom).flat_map(|known| &known.causes).map(|cause| cause.kind.clone()).collect();
        if kinds.is_empty() {
            return Ok(false);
        }
        let undone = self.build(index, None).await?.undone;
        let others: BTreeSet<ChangeId> =
            undone.iter().filter(|change| !kinds.contains(&change.kind)).map(|change| change.id).collect();
        Ok(self.build(index, Some(others)).await?.undone != undone
            && self.start(&state.expected).await?.is_none())
    }

    /// Makes a repeated failure that of the reduced state, and returns the changes to undo for that. Otherwise the state stays as it is.
    pub(super) async fn reduce(
        &mut self,
        index: usize,
        failure: &mut FailedState,
        expected: &[Expected],
    ) -> Result<Option<BTreeSet<ChangeId>>, Failure> {
        if !failure.is_repeated || failure.origin.is_of_kill() {
            return Ok(None);
        }
        let what =
            format!("{} fails on a crash state; looking for the change that matters", failure.origin.node);
        (self.driver.run.on_event)(RunEvent::Host { what });
        let (began, limit) = (Instant::now(), self.start_limit() * STARTS_MAX);
        let undone = self.build(index, None).await?.undone;
        let mut search = Search::new(undone.iter().map(|change| change.id).collect());
        // A model loses some changes with others, so several candidates may be one state.
        let mut results: Vec<(Vec<Undone>, bool)> = vec![(undone, true)];
        while let Some(candidate) = search.candidate() {
            let is_interrupted = *self.driver.run.interrupt.borrow();
            if is_interrupted || results.len() > TRIES_MAX || began.elapsed() > limit {
                failure.origin.not_reduced = Some(if is_interrupted {
                    "the run was interrupted".to_owned()
                } else {
                    format!("the search took more than {TRIES_MAX} tries or {limit:.0?}")
                });
                return Ok(None);
            }
            let undone = self.build(index, Some(candidate)).await?.undone;
            let known = results.iter().find(|(other, _)| *other == undone).map(|(_, has_failed)| *has_failed);
            let has_failed = match known {
                Some(has_failed) => has_failed,
                None => self.start(expected).await?.is_some_and(|symptom| symptom.is_like(&failure.symptom)),
            };
            results.extend(known.is_none().then_some((undone, has_failed)));
            search.learn(has_failed);
        }
        let Report { loss, undone, .. } = self.build(index, Some(search.undone.clone())).await?;
        let Some(symptom) = self.start(expected).await?.filter(|again| again.is_like(&failure.symptom))
        else {
            failure.origin.not_reduced = Some("the node does not fail in every try".to_owned());
            return Ok(None);
        };
        let causes = search.undone.iter().filter_map(|id| undone.iter().find(|change| change.id == *id));
        let times = causes.clone().map(|change| CauseTimes {
            what: change.what.clone(),
            is_of_name: change.is_of_name,
            age: change.age.map(to_nanos),
            sync_age: change.sync_age.map(to_nanos),
        });
        failure.cause_times = times.collect();
        let causes = causes.map(|change| Cause { shown: change.shown.clone(), kind: change.kind.clone() });
        failure.origin = Origin { undone: loss.undone, causes: causes.collect(), ..failure.origin.clone() };
        failure.symptom = symptom;
        Ok(Some(search.undone))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is left of so many undone changes, and the number of tries. `fails` is told which changes are undone.
    fn reduced(changes: usize, fails: impl Fn(&[bool]) -> bool) -> (Vec<usize>, usize) {
        let (mut search, mut tries) = (Search::new((0..changes).map(ChangeId::Metadata).collect()), 0);
        while let Some(candidate) = search.candidate() {
            let undone = Vec::from_iter((0..changes).map(|one| candidate.contains(&ChangeId::Metadata(one))));
            search.learn(fails(&undone));
            tries += 1;
        }
        ((0..changes).filter(|one| search.undone.contains(&ChangeId::Metadata(*one))).collect(), tries)
    }

    #[test]
    fn one_change_among_a_thousand_is_found_in_few_tries() {
        let (left, tries) = reduced(1000, |undone| undone[617]);
        assert_eq!(left, [617]);
        assert!(tries < TRIES_MAX / 2, "{tries}");
    }

    #[test]
    fn all_changes_that_matter_are_left_and_no_others() {
        assert_eq!(reduced(10, |undone| undone[2] && undone[7]).0, [2, 7]);
        assert_eq!(reduced(10, |_| true), (Vec::new(), 1));
        assert_eq!(reduced(10, |undone| undone[5] && (undone[0] || !undone[9])).0, [5]);
    }

    #[test]
    fn a_change_that_is_lost_with_an_earlier_one_is_not_blamed() {
        assert_eq!(reduced(10, |undone| undone[..=4].contains(&true)).0, [4]);
    }
}
