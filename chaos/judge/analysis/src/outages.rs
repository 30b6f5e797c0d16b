//! Which fault an outage belongs to. The finding and the cost of a fault both ask here, so they name the same one.

use record::effects::FaultEffect;
use record::outage::{OUTAGE_MIN, SLOW_ANSWER_MAX};
use record::{FaultWindow, Nanos};

use super::Period;
use super::writes::Writes;

/// The usual gap between acknowledgements is the median of so many before an outage.
const GAPS: usize = 16;
/// The start of an outage is uncertain by so many usual gaps: writes are sent at intervals, or at random.
const GAPS_OF_DOUBT: Nanos = 8;

/// An outage of writes, and the fault that it is charged to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Outage {
    /// From its cause on, whatever other faults fall into it.
    pub period: Period,
    /// The number of the fault; `None` if the outage began before any.
    pub cause: Option<usize>,
}

impl Outage {
    /// Charges a wait to the fault with which it began, or else to the last one before it. A fault that only slows nodes down yields to
    /// one that [does more](is_severe), if that came while the wait could still have been a slow answer.
    pub fn of(wait: Period, faults: &[FaultWindow], effects: &[FaultEffect], writes: &Writes) -> Outage {
        let candidates = (0..faults.len())
            .filter(|number| faults[*number].injected.is_some() && faults[*number].injecting < wait.until);
        let ahead = |number: usize| faults[number].injecting.saturating_sub(wait.from);
        let ago = |number: usize| wait.from.saturating_sub(faults[number].injected.unwrap_or_default());
        let distance = |number: &usize| ahead(*number).max(ago(*number));
        let does_more = |number: &usize| effects.get(*number).is_some_and(is_severe);

        let doubt = OUTAGE_MIN + GAPS_OF_DOUBT * usual_gap(writes, wait.from);
        let nearest = candidates.clone().min_by_key(distance).filter(|number| distance(number) < doubt);
        let earlier = candidates.clone().filter(|number| ahead(*number) == 0);
        let first = nearest.or(earlier.max_by_key(|number| faults[*number].injecting));
        let beside =
            candidates.filter(|number| ago(*number) < OUTAGE_MIN && ahead(*number) < SLOW_ANSWER_MAX);
        let cause = first.filter(does_more).or(beside.filter(does_more).min_by_key(distance)).or(first);
        Outage { period: Period { from: wait.from + cause.map_or(0, ahead), ..wait }, cause }
    }
}

/// Whether a fault may do more than slow nodes down a little.
pub fn is_severe(effect: &FaultEffect) -> bool {
    effect.blocks_replication || effect.alters_files() || effect.restarts_unseen
}

fn usual_gap(writes: &Writes, before: Nanos) -> Nanos {
    let earlier = &writes.acked[..writes.acked.partition_point(|write| write.acked <= before)];
    let mut gaps = Vec::from_iter(earlier.windows(2).rev().take(GAPS).map(|two| two[1].acked - two[0].acked));
    gaps.sort_unstable();
    gaps.get(gaps.len() / 2).copied().unwrap_or(0)
}
