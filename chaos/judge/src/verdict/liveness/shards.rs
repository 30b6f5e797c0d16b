//! The part of `recovers_within` for a store with shards: each of them has to take writes, and not just any.

use analysis::timeline::Needs;
use analysis::{Period, seconds};
use record::{CheckName, CheckStatus, Found};
use serde::{Deserialize, Serialize};

use super::{Facts, TimedCheck};

/// A period in which every attempt to write a probe key has failed.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ShardWait {
    pub key: String,
    pub period: Period,
    /// The error of the last attempt.
    pub error: String,
}

/// Extends the result for the store as a whole. An overdue shard comes first: while all clients wait for it, the load has no
/// acknowledged write even if the other shards serve.
pub(super) fn extend(facts: &Facts<'_>, mut whole: TimedCheck) -> TimedCheck {
    if !facts.brief.has_shards() {
        return whole;
    }
    let stretches = facts.during_load(Needs::Majority);
    let waits = facts.record.shard_waits.iter();
    let due = waits.flat_map(|wait| stretches.iter().map(move |stretch| (wait, stretch.within(wait.period))));
    let Some((wait, period)) =
        due.filter(|(_, period)| period.length() > 0).max_by_key(|(_, period)| period.length())
    else {
        return whole;
    };
    let what = format!("the shard of the key `{}` took no write for {}", wait.key, seconds(period.length()));
    let since = format!(" from {} on", seconds(period.from));
    let overdue = (period.length() > facts.limit).then(|| {
        let more = format!(
            "{since}, although no more nodes were away than `shards.tolerated_failures` allows: {}",
            wait.error
        );
        facts.missed(CheckName::RecoversWithin, period, facts.limit, Found::new(what.as_str()), &more)
    });
    match (overdue, whole.check.status) {
        (Some(mut shard), CheckStatus::Liveness) if shard.check.status == CheckStatus::Liveness => {
            shard.check.detail += &format!("; in the load as a whole, {}", whole.check.detail);
            shard
        }
        (_, CheckStatus::Liveness) => whole,
        (Some(shard), _) => shard,
        (None, _) => {
            whole.check.detail =
                format!("at worst, {what}{since}; for the first shard that served: {}", whole.check.detail);
            whole
        }
    }
}
