//! Which fault has lost a write. The finding and the cost of a fault both ask here, so they name the same one.

use std::collections::HashMap;

use record::effects::{Closes, FaultEffect, OnData, OnProcess};
use record::format::count;
use record::{Event, EventKind, FaultWindow, Function, Nanos};

use super::{Acked, Loss, Observed, content};
use crate::outages::is_severe;
use crate::timeline::named;

/// A cause names at most so many faults.
const NAMED_MAX: usize = 3;

/// The fault that a loss counts for.
pub(super) struct Blame {
    pub(super) fault: usize,
    /// Whether the record points to this fault. If not, it is only the nearest one.
    is_shown: bool,
}

impl Observed<'_> {
    /// The faults that the record shows to have lost writes, those with the most first.
    pub fn cause_of_losses(&self) -> Option<String> {
        let blames = self.blames(&self.acked_writes());
        let mut lost = Vec::from_iter(self.faults.iter().map(|fault| (fault, 0_usize)));
        for blame in blames.iter().filter(|blame| blame.is_shown) {
            lost[blame.fault].1 += 1;
        }
        lost.retain(|(_, writes)| *writes > 0);
        lost.sort_by_key(|(_, writes)| std::cmp::Reverse(*writes));
        let (first, most) = *lost.first()?;
        if most == blames.len() {
            return Some(named(first));
        }
        let names = lost.iter().take(NAMED_MAX);
        let names = names.map(|(fault, writes)| format!("{} ({})", named(fault), count(*writes, "write")));
        let more = (lost.len() > NAMED_MAX).then(|| count(lost.len() - NAMED_MAX, "more fault"));
        Some(Vec::from_iter(names.chain(more)).join("; "))
    }

    /// One for each loss.
    pub(super) fn blames(&self, acked: &[Acked<'_>]) -> Vec<Blame> {
        let Some(losses) = self.losses.filter(|losses| !losses.is_empty()) else { return Vec::new() };
        let survivors =
            Vec::from_iter(acked.iter().filter(|one| one.is_read_back).map(|one| one.write.acked));
        let written: HashMap<_, _> =
            acked.iter().map(|one| ((one.process, one.write.acked), one.content)).collect();
        let acked_at: HashMap<_, _> = acked.iter().map(|one| (one.content, one.write.acked)).collect();
        // For each key, its reads with their invocations.
        let (mut invoked, mut reads) = (HashMap::new(), HashMap::<&str, Vec<(Nanos, &Event)>>::new());
        for read in self.events.iter().filter(|one| one.f == Function::Read) {
            if read.kind == EventKind::Invoke {
                invoked.insert(read.process, read.time);
            } else if let Some(at) = invoked.remove(&read.process).filter(|_| read.kind == EventKind::Ok) {
                reads.entry(read.key.as_str()).or_default().push((at, read));
            }
        }
        let missed_at = |loss: &Loss| {
            let (key, value) = (*written.get(&(loss.process, loss.write.acked))?)?;
            let is_older = |read: &Event| {
                content(read).is_none()
                    || acked_at.get(&content(read)).is_some_and(|at| *at < loss.write.started)
            };
            let later = reads.get(key)?.iter().rev().take_while(|(_, read)| read.time > loss.write.acked);
            let blind = later.take_while(|(_, read)| content(read) != Some((key, value)));
            blind
                .filter(|(at, read)| *at > loss.write.acked && is_older(read))
                .map(|(_, read)| read.time)
                .min()
        };
        let blame = |loss: &Loss| {
            let next_survivor = survivors.get(survivors.partition_point(|at| *at <= loss.write.acked));
            let [next_survivor, missed_at] =
                [next_survivor.copied(), missed_at(loss)].map(|time| time.unwrap_or(Nanos::MAX));
            self.blame(loss, next_survivor, missed_at)
        };
        losses.iter().map(blame).collect()
    }

    /// A history does not show when a write has vanished, so its fault is the first of these: the one at which the manual allows the
    /// loss; one that dropped data before a later write survived or a read missed this one; a severe one in force at the
    /// acknowledgement; a severe one before any later write survived; the nearest one, if possible not one that only slows down.
    fn blame(&self, loss: &Loss, next_survivor: Nanos, missed_at: Nanos) -> Blame {
        let acked = loss.write.acked;
        let injected = (0..self.faults.len()).filter(|number| self.faults[*number].injected.is_some());
        let is = |number: usize, test: fn(&FaultEffect) -> bool| self.effects.get(number).is_some_and(test);
        let begins = |number: &usize| self.faults[*number].injecting;
        let harmful = injected.clone().filter(|number| {
            !is(*number, |effect| !is_severe(effect) && effect.closes == Closes::Never)
                && !has_done_nothing(&self.faults[*number])
        });
        let severe = harmful.clone().filter(|number| !is(*number, |effect| !is_severe(effect)));
        let in_force = severe.clone().filter(|number| {
            let fault = &self.faults[*number];
            // A node may acknowledge writes before its restart is confirmed.
            let restarts = is(*number, |effect| effect.is_outage() && effect.process != OnProcess::Paused);
            let until = if restarts { fault.healing } else { fault.healed };
            fault.injecting <= acked && until.is_none_or(|at| at >= acked)
        });
        let rollbacks = severe
            .filter(|number| self.faults[*number].injected >= Some(acked) && begins(number) < next_survivor);
        let dropping = rollbacks
            .clone()
            .filter(|number| is(*number, |effect| effect.data != OnData::Kept) && begins(number) < missed_at);
        let last_until =
            |time: Nanos| harmful.clone().filter(|number| begins(number) <= time).max_by_key(begins);
        let shown = (loss.allowed_at.and_then(last_until))
            .or(dropping.min_by_key(begins))
            .or(in_force.max_by_key(begins))
            // A pause destroys no state, so it is the least likely of them.
            .or(rollbacks.min_by_key(|number| (self.faults[*number].kind == "pause", begins(number))));
        let fault = shown
            .or(last_until(acked))
            .or(harmful.clone().min_by_key(begins))
            .or(injected.clone().filter(|number| begins(number) <= acked).max_by_key(begins))
            .or(injected.clone().min_by_key(begins));
        Blame { fault: fault.unwrap_or(0), is_shown: shown.is_some() }
    }
}

/// As a power cut of a node that was down already.
fn has_done_nothing(fault: &FaultWindow) -> bool {
    fault.evidence.iter().any(|one| !one.neutral) && fault.evidence.iter().all(|one| !one.effective)
}
