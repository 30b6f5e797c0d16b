//! The comparison of the nodes before the final reads. Some stores allow their nodes to differ for good.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use analysis::timeline::{CheckContext, Excuse, Standing};
use record::format::{count, count_all};
use record::nanos::to_nanos;
use record::sample_log::SAMPLE_INTERVAL;
use record::{
    Anomaly, AnomalyKind, Check, CheckName, CheckStatus, Event, EventKind, Function, Nanos, NodeSample, Value,
};
use serde::{Deserialize, Serialize};
use storefile::guarantees::{Allows, Guarantees};

use super::wait::{Wait, not_awaited};
use crate::facts::Deadline;

/// Digests are sampled, so they count for this long after the deadline.
pub const DIGEST_MARGIN: Duration = SAMPLE_INTERVAL.saturating_mul(2);

/// How a run has compared its nodes, and what they held.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Comparison {
    /// The store took no write, so its nodes were not compared.
    NotServing,
    Digests(DigestComparison),
    Reads(ReadComparison),
}

/// A wait for the same digest at all nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DigestComparison {
    pub nodes: usize,
    /// When the wait began.
    pub from: Nanos,
    pub wait: Wait<Holdings>,
    /// The reads that followed because the digests differed.
    pub by_reads: Option<Box<ReadComparison>>,
}

/// A wait for the same value of each key at all nodes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReadComparison {
    pub nodes: Vec<String>,
    /// How many of these nodes answered reads before any fault.
    pub serving: usize,
    pub has_shards: bool,
    pub keys: usize,
    /// Absent if too few nodes serve reads.
    pub wait: Option<Wait<OpenKeys>>,
}

/// The keys on which the nodes have not agreed yet.
pub type OpenKeys = BTreeMap<Arc<str>, Holdings>;

/// What some nodes hold, by their names.
pub type Holdings = BTreeMap<String, Held>;

/// What one node holds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Held {
    Absent,
    /// A text that no client has written.
    Corrupt,
    /// A digest, or the name of a value.
    Named(String),
}

impl fmt::Display for Held {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Held::Absent => "no value",
            Held::Corrupt => "a corrupt value",
            Held::Named(name) => name,
        })
    }
}

impl Comparison {
    pub(super) fn agreement(&self, deadline: &Deadline, samples: &[NodeSample]) -> Agreement {
        match self {
            Comparison::NotServing => agreement(CheckStatus::Skipped, "the store does not serve".to_owned()),
            Comparison::Digests(digests) => digests.agreement(deadline, samples),
            Comparison::Reads(reads) => reads.agreement(deadline),
        }
    }

    /// Whether final reads at each node can show more than this comparison. `is_of_all` says that it has left out no replica.
    pub fn needs_reads_at_nodes(
        &self,
        deadline: &Deadline,
        samples: &[NodeSample],
        guarantees: &Guarantees,
        is_of_all: bool,
    ) -> bool {
        let were_read = matches!(self, Comparison::Reads(_));
        match self.agreement(deadline, samples).check.status {
            CheckStatus::Pass => !were_read || !is_of_all,
            // If its reads may be stale, a node that differs may only be late.
            CheckStatus::Liveness => !guarantees.allows(Allows::StaleReads),
            // The corrupt values belong into the history.
            CheckStatus::Inconclusive => were_read,
            _ => false,
        }
    }
}

impl DigestComparison {
    /// Whether the digests accuse the store, so that reads have to confirm them.
    pub fn needs_confirmation(&self, deadline: &Deadline, samples: &[NodeSample]) -> bool {
        self.agreement(deadline, samples).differing.is_some()
    }

    fn agreement(&self, deadline: &Deadline, samples: &[NodeSample]) -> Agreement {
        let round = self.wait.deciding(deadline.limit + DIGEST_MARGIN);
        let held = &round.seen;
        if held.len() == self.nodes && !differ(held) {
            let (nodes, took) = (count_all(self.nodes, "node"), round.ended.as_secs_f64());
            return agreement(
                CheckStatus::Pass,
                format!("{nodes} reported the same digest after {took:.2} s"),
            );
        }
        let what =
            format!("{} of {} reported a digest: {}", held.len(), count(self.nodes, "node"), listed(held));
        if !differ(held) {
            return too_late(&what, round.began, deadline, None);
        }
        let until = self.from.saturating_add(to_nanos(round.ended));
        if !have_ever_agreed(&samples[..samples.partition_point(|sample| sample.time <= until)]) {
            let doubt = "no two nodes ever had the same digest, so `digest` in `status` probably depends on more than the data";
            return agreement(CheckStatus::Inconclusive, format!("{doubt}; {what}"));
        }
        let differing = (outsiders(held).count() as u64, self.nodes as u64);
        self.confirmed(too_late(&what, round.began, deadline, Some(differing)))
    }

    /// Withdraws a finding of different digests if all nodes returned the same values. That is no pass: they may forward their reads.
    fn confirmed(&self, by_digests: Agreement) -> Agreement {
        let Some(same) = self.by_reads.as_ref().and_then(|reads| reads.same_values(Duration::MAX)) else {
            let keys = self
                .by_reads
                .iter()
                .flat_map(|reads| &reads.wait)
                .flat_map(|wait| wait.deciding(Duration::MAX).seen.clone());
            return Agreement { keys: keys.filter(|(_, held)| differ(held)).collect(), ..by_digests };
        };
        let detail = format!(
            "the digests differ, but {same}: either `digest` in `status` depends on more than the data, such as its order, or the nodes \
             differ where these reads do not show it; {}",
            by_digests.check.detail
        );
        agreement(CheckStatus::Inconclusive, detail)
    }
}

impl ReadComparison {
    /// Whether a key has to be read again.
    pub fn is_open(&self, held: &Holdings) -> bool {
        // Shards may have different numbers of replicas.
        let needed = if self.has_shards { 1 } else { self.serving };
        held.len() < needed || differ(held)
    }

    /// Whether no key is open but those with a corrupt value at some node. The check `integrity` judges whether damage explains these.
    pub fn is_decided(open: &OpenKeys) -> bool {
        open.values().all(|held| held.values().any(|one| *one == Held::Corrupt))
    }

    /// The sentence for nodes that have agreed within `limit`.
    fn same_values(&self, limit: Duration) -> Option<String> {
        let round = self.wait.as_ref()?.deciding(limit);
        let nodes = if self.has_shards {
            "the nodes of each shard that answered".to_owned()
        } else {
            count(self.serving, "node")
        };
        let (keys, took) = (count_all(self.keys, "key"), round.ended.as_secs_f64());
        round
            .seen
            .is_empty()
            .then(|| format!("{nodes} returned the same values for {keys} after {took:.2} s"))
    }

    fn agreement(&self, deadline: &Deadline) -> Agreement {
        let Some(wait) = &self.wait else {
            let why = "fewer than two nodes serve reads of a key, and there are no digests to compare";
            return agreement(CheckStatus::Skipped, why.to_owned());
        };
        if let Some(same) = self.same_values(deadline.limit) {
            return agreement(CheckStatus::Pass, same);
        }
        let round = wait.deciding(deadline.limit);
        let open = &round.seen;
        if let Some((key, held)) = open.first_key_value().filter(|_| Self::is_decided(open)) {
            let detail = format!(
                "the nodes differ only in corrupt values, which they may have from a damaged node; {key}: {}",
                listed(held)
            );
            return agreement(CheckStatus::Inconclusive, detail);
        }
        let different: Vec<_> = open.iter().filter(|(_, held)| differ(held)).collect();
        let Some((key, held)) = different.first() else {
            let names = self.nodes.iter().map(String::as_str);
            let silent: Vec<&str> =
                names.filter(|node| open.values().any(|held| !held.contains_key(*node))).collect();
            let what = format!(
                "{} served reads before the faults, but {} did not answer them",
                count(self.serving, "node"),
                silent.join(", ")
            );
            return too_late(&what, round.began, deadline, None);
        };
        let what = format!(
            "{} with different values, such as {key}: {}",
            count(different.len(), "key"),
            listed(held)
        );
        let keys = different.iter().map(|(key, held)| (Arc::clone(key), (*held).clone())).collect();
        let outsiders: BTreeSet<&String> = different.iter().flat_map(|(_, held)| outsiders(held)).collect();
        let differing = Some((outsiders.len() as u64, self.nodes.len() as u64));
        Agreement { keys, ..too_late(&what, round.began, deadline, differing) }
    }
}

/// Whether the nodes had the same data after the load.
#[derive(Debug, Clone)]
pub(super) struct Agreement {
    /// The check `converges`.
    check: Check,
    /// If the nodes differed: how many disagreed with most others, and how many were compared.
    differing: Option<(u64, u64)>,
    /// The keys in which they differed, if they were read.
    keys: OpenKeys,
}

impl Agreement {
    /// The check. If the manual allows nodes to differ, that is an anomaly and no lack of liveness.
    pub(super) fn judge(
        self,
        context: CheckContext<'_>,
        events: &[Event],
        anomalies: &mut Vec<Anomaly>,
    ) -> Check {
        let allowance = context.guarantees.allowances.iter().find(|allowance| match allowance.allows {
            Allows::PartialWrites => self.is_by_partial_writes(events),
            allows => allows == Allows::Divergence,
        });
        let Some((counts, allowance)) = self.differing.zip(allowance) else {
            let is_unread = self.differing.is_some()
                && self.keys.is_empty()
                && context.guarantees.allows(Allows::PartialWrites);
            return if is_unread {
                self.check.in_doubt("they may differ only in writes that were not acknowledged")
            } else {
                self.check
            };
        };
        let mut anomaly = Anomaly {
            checks: vec![self.check.name.clone()],
            ..Anomaly::new(AnomalyKind::Divergence, counts, None)
        };
        let excuse = Excuse::of_manual(allowance.manual, context.demands.against(allowance.allows));
        let differs = CheckName::Converges.check(CheckStatus::Violation, self.check.detail);
        let check = Standing::Excused(excuse).conclude(differs, Some(&mut anomaly));
        anomalies.push(anomaly);
        check
    }

    /// Whether the nodes agree, but for those that have a write of unknown outcome.
    fn is_by_partial_writes(&self, events: &[Event]) -> bool {
        let unknown =
            events.iter().filter(|event| event.kind == EventKind::Info && event.f != Function::Read);
        let mut keys = self.keys.clone();
        for event in unknown {
            let written = match &event.value {
                Value::One(name) | Value::Pair(_, Some(name)) => Held::Named(name.clone()),
                _ => Held::Absent,
            };
            keys.get_mut(event.key.as_str())
                .into_iter()
                .for_each(|held| held.retain(|_, one| *one != written));
        }
        !keys.is_empty() && !keys.values().any(differ)
    }
}

fn agreement(status: CheckStatus, detail: String) -> Agreement {
    // Whenever this check is inconclusive, the nodes have differed.
    let suspected = (status == CheckStatus::Inconclusive).then_some(CheckStatus::Liveness);
    Agreement {
        check: Check { suspected, ..CheckName::Converges.check(status, detail) },
        differing: None,
        keys: OpenKeys::new(),
    }
}

/// The result for nodes that had not agreed when the run had `waited` so long.
fn too_late(what: &str, waited: Duration, deadline: &Deadline, differing: Option<(u64, u64)>) -> Agreement {
    if waited < deadline.limit {
        return agreement(CheckStatus::Inconclusive, format!("{what}; but {}", not_awaited(deadline.limit)));
    }
    let detail = format!("no convergence: {what}; the deadline is {deadline}");
    Agreement { differing, ..agreement(CheckStatus::Liveness, detail) }
}

fn have_ever_agreed(samples: &[NodeSample]) -> bool {
    let mut first_with = BTreeMap::new();
    let mut digests = samples.iter().filter_map(|sample| Some((sample.digest.as_ref()?, &sample.node)));
    digests.any(|(digest, node)| *first_with.entry(digest).or_insert(node) != node)
}

/// Whether some nodes hold something else than others.
pub fn differ(held: &Holdings) -> bool {
    outsiders(held).next().is_some()
}

/// The nodes that do not hold what most of them do.
fn outsiders(held: &Holdings) -> impl Iterator<Item = &String> {
    let usual = held.values().max_by_key(|one| held.values().filter(|other| other == one).count());
    held.iter().filter(move |(_, one)| Some(*one) != usual).map(|(node, _)| node)
}

fn listed(held: &Holdings) -> String {
    let parts: Vec<String> = held.iter().map(|(node, one)| format!("{node} has {one:.40}")).collect();
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verdict::Round;

    /// A round at this second, in which n2 holds these values, and n3 another one for each key.
    fn round(second: u64, values: &[Held]) -> Round<OpenKeys> {
        let held = |value: &Held| {
            Holdings::from([("n2".into(), value.clone()), ("n3".into(), Held::Named("a".into()))])
        };
        let (at, keys) = (Duration::from_secs(second), values.iter().enumerate());
        Round {
            began: at,
            ended: at,
            seen: keys.map(|(key, value)| (key.to_string().into(), held(value))).collect(),
        }
    }

    /// The result if the nodes differ after four seconds, and have these differences after five.
    fn status(values: &[Held], limit: u64) -> CheckStatus {
        let reads = ReadComparison {
            nodes: vec!["n2".into(), "n3".into()],
            serving: 2,
            has_shards: false,
            keys: 2,
            wait: Some(Wait::new(Some(round(4, &[Held::Absent])), round(5, values))),
        };
        reads
            .agreement(&Deadline::new(Duration::from_secs(limit), crate::facts::Basis::Scenario))
            .check
            .status
    }

    #[test]
    fn a_corrupt_value_excuses_no_difference_in_another_key() {
        assert_eq!(status(&[Held::Corrupt], 5), CheckStatus::Inconclusive);
        assert_eq!(status(&[Held::Corrupt, Held::Absent], 5), CheckStatus::Liveness);
    }

    #[test]
    fn a_comparison_decides_each_deadline_that_it_has_waited_for() {
        assert_eq!(status(&[], 3), CheckStatus::Liveness);
        assert_eq!(status(&[], 9), CheckStatus::Pass);
        assert_eq!(status(&[Held::Absent], 3), CheckStatus::Liveness);
        assert_eq!(status(&[Held::Absent], 9), CheckStatus::Inconclusive);
    }
}
