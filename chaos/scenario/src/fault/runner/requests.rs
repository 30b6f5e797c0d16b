//! Repeats the transfers and snapshots that have failed, since a single one may fail in any store.

use std::ops::Range;

use record::Nanos;
use record::requests::Act;

use super::FaultRunner;
use crate::fault::Fault;
use crate::fault::episode::Series;
use crate::testbed::Testbed;

impl FaultRunner {
    /// Once the cluster serves after an episode, repeats the last transfer or snapshot that has failed.
    pub(super) async fn repeat_request_after_episode(&mut self, testbed: &mut impl Testbed) {
        let since = self.episodes.as_ref().and_then(Series::waits_since);
        if self.requests_settled == self.faults.len() || !since.is_some_and(|since| testbed.all_serve(since))
        {
            return;
        }
        let first = std::mem::replace(&mut self.requests_settled, self.faults.len());
        if self.repeat_request(testbed, first..self.faults.len()).await
            && let Some(episodes) = &mut self.episodes
        {
            episodes.wait_again(testbed.now());
        }
    }

    /// Repeats a transfer of the plan if it has failed without a reason. That delays the rest of the plan.
    pub(super) async fn repeat_listed_transfer(&self, testbed: &mut impl Testbed, number: usize) {
        if matches!(self.faults[number].kind, Fault::Transfer(_)) && self.is_calm(testbed.now()) {
            self.repeat_request(testbed, number..number + 1).await;
        }
    }

    fn is_calm(&self, now: Nanos) -> bool {
        let injected_faults = self.injector.injected_faults(&self.faults).map(|(_, injected)| injected);
        self.obligations.as_ref().is_some_and(|obligations| obligations.is_calm(injected_faults, now))
    }

    /// Repeats the last transfer and the last snapshot that have failed among the faults with these numbers. Returns whether there was one.
    async fn repeat_request(&self, testbed: &mut impl Testbed, numbers: Range<usize>) -> bool {
        let Some(obligations) = &self.obligations else {
            return false;
        };
        let failed = self.injector.injected_faults(&self.faults).filter_map(|(number, injected)| {
            let mut evidence = injected.window.evidence.iter();
            let has_failed = numbers.contains(&number) && evidence.any(|one| !one.effective && !one.neutral);
            let act = obligations.owed(injected.fault).filter(|_| has_failed)?;
            (!injected.window.targets.is_empty()).then_some((act, &injected.window.targets))
        });
        let failed: Vec<_> = failed.collect();
        let last = [Act::Transfer, Act::Snapshot].map(|act| failed.iter().rfind(|(other, _)| *other == act));
        for &(act, targets) in last.into_iter().flatten() {
            for node in 0..testbed.running().len() {
                if targets.contains(&testbed.name(node))
                    && let Err(error) = obligations.repeat(testbed, act, node).await
                {
                    testbed.errors().add_tool_error(&error, "a request could not be repeated");
                }
            }
        }
        !failed.is_empty()
    }
}
