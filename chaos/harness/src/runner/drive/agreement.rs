//! The check `converges` for a store file: by the digests of its nodes, or else by reading every key at each of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use loadgen::{Client, Outcome, Workload};
use record::format::{count, count_all};
use record::{CheckName, CheckStatus, Nanos, NodeSample};
use stores::outcome::Answer;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::fault::Deadline;
use crate::monitor::{Monitor, SAMPLE_INTERVAL};
use crate::testbed::DamageLog;
use crate::verdict::Agreement;

pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// After so many errors in a row, a node gets no more reads in this round.
pub(super) const ERRORS_MAX: usize = 3;
/// The most concurrent readers at a node, and the fewest keys that are worth one.
const READERS_MAX: usize = 16;
const READER_KEYS_MIN: usize = 32;
pub(super) const ROUND_PAUSE: Duration = Duration::from_millis(200);

/// In place of the name of a value, for a text that no client has written.
const CORRUPT: &str = "a corrupt value";

/// What some nodes hold, by their names: a digest, or the name of a value.
type Holdings = BTreeMap<String, String>;

/// A client for each node, which asks no other one.
pub(super) struct Readers {
    clients: Vec<(String, Client)>,
    /// How many of these nodes answered reads before any fault.
    serving: usize,
    /// Whether there is a damaged node, from which the others may have corrupt values.
    has_damage: bool,
    /// Whether each node has only some keys.
    has_shards: bool,
    /// The most concurrent readers at a node.
    readers_max: usize,
}

impl Readers {
    /// Leaves out the damaged nodes, which may have been among those that were `serving`.
    pub(super) fn new(
        mut clients: Vec<(String, Client)>,
        serving: usize,
        damage: &DamageLog,
        is_slow: bool,
    ) -> Readers {
        let silent = clients.len() - serving;
        let has_damage = clients.iter().any(|(node, _)| damage.lasts(node));
        clients.retain(|(node, _)| !damage.lasts(node));
        Readers {
            readers_max: if is_slow { 1 } else { READERS_MAX },
            has_shards: clients.iter().any(|(_, client)| client.target().has_shards()),
            serving: clients.len().saturating_sub(silent),
            clients,
            has_damage,
        }
    }

    /// Reads the keys at all nodes, until as many as before the faults return the same value for each.
    pub(super) async fn compare(&self, keys: &[Arc<str>], deadline: &Deadline) -> Agreement {
        if self.serving < 2 {
            return agreement(
                CheckStatus::Skipped,
                "fewer than two nodes serve reads of a key, and there are no digests to compare".to_owned(),
            );
        }
        let began = Instant::now();
        let open = keys.iter().map(|key| (Arc::clone(key), Holdings::new()));
        let mut open: BTreeMap<Arc<str>, Holdings> = open.collect();
        loop {
            let is_last = began.elapsed() >= deadline.limit;
            self.read_round(&mut open).await;
            // Shards may have different numbers of replicas.
            let needed = if self.has_shards { 1 } else { self.serving };
            open.retain(|_, held| held.len() < needed || differ(held));
            if open.is_empty() {
                let nodes = if self.has_shards {
                    "the nodes of each shard that answered".to_owned()
                } else {
                    count(self.serving, "node")
                };
                let keys = count_all(keys.len(), "key");
                let took = began.elapsed().as_secs_f64();
                return agreement(
                    CheckStatus::Pass,
                    format!("{nodes} returned the same values for {keys} after {took:.2} s"),
                );
            }
            if let Some(undecided) = only_corrupt(&open) {
                return undecided;
            }
            if is_last {
                return self.disagreement(&open, deadline);
            }
            sleep(ROUND_PAUSE).await;
        }
    }

    /// Withdraws a finding of different digests if all nodes return the same values. That is no pass: they may forward their reads.
    pub(super) async fn confirm(&self, by_digests: Agreement, keys: &[Arc<str>]) -> Agreement {
        if by_digests.differing.is_none() || self.serving < self.clients.len() {
            return by_digests;
        }
        let deadline = Deadline::written(READ_TIMEOUT, "the comparison by reads");
        let by_reads = self.compare(keys, &deadline).await.check;
        if by_reads.status != CheckStatus::Pass {
            return by_digests;
        }
        let detail = format!(
            "the digests differ, but {}: either `digest` in `status` depends on more than the data, such as its order, or the nodes \
             differ where these reads do not show it; {}",
            by_reads.detail, by_digests.check.detail
        );
        agreement(CheckStatus::Inconclusive, detail)
    }

    /// Replaces the holdings of each key with what the nodes return now.
    async fn read_round(&self, open: &mut BTreeMap<Arc<str>, Holdings>) {
        let mut readers = JoinSet::new();
        let keys: Vec<Arc<str>> = open.keys().cloned().collect();
        for keys in keys.chunks(keys.len().div_ceil(self.readers_max).max(READER_KEYS_MIN)) {
            for (node, client) in self.clients.iter().cloned() {
                let (keys, has_damage) = (keys.to_vec(), self.has_damage);
                readers.spawn(async move { (node, read_keys(&client, keys, has_damage).await) });
            }
        }
        open.values_mut().for_each(Holdings::clear);
        for (node, values) in readers.join_all().await {
            for (key, value) in values {
                open.entry(key).or_default().insert(node.clone(), value);
            }
        }
    }

    fn disagreement(&self, open: &BTreeMap<Arc<str>, Holdings>, deadline: &Deadline) -> Agreement {
        let different: Vec<_> = open.iter().filter(|(_, held)| differ(held)).collect();
        let Some((key, held)) = different.first() else {
            let names = self.clients.iter().map(|(node, _)| node.as_str());
            let silent: Vec<&str> = names
                .filter(|node| open.values().any(|held| !held.contains_key(*node)))
                .collect();
            let what = format!(
                "{} served reads before the faults, but {} did not answer them",
                count(self.serving, "node"),
                silent.join(", ")
            );
            return agreement(CheckStatus::Liveness, too_late(&what, deadline));
        };
        let what = format!(
            "{} with different values, such as {key}: {}",
            count(different.len(), "key"),
            listed(held)
        );
        let outsiders: BTreeSet<&String> = different.iter().flat_map(|(_, held)| outsiders(held)).collect();
        Agreement {
            differing: Some((outsiders.len() as u64, self.clients.len() as u64)),
            ..agreement(CheckStatus::Liveness, too_late(&what, deadline))
        }
    }
}

/// The result if each of the `open` keys has a corrupt value at some node. The check `integrity` judges whether the damage explains that.
fn only_corrupt(open: &BTreeMap<Arc<str>, Holdings>) -> Option<Agreement> {
    let (key, held) = open.first_key_value()?;
    let detail = format!(
        "the nodes differ only in corrupt values, which they may have from a damaged node; {key}: {}",
        listed(held)
    );
    let is_corrupt = |held: &Holdings| held.values().any(|value| value == CORRUPT);
    open.values()
        .all(is_corrupt)
        .then(|| agreement(CheckStatus::Inconclusive, detail))
}

/// The values that a node returns. Without damage, a text that no client has written counts as an error, such as an error page.
async fn read_keys(client: &Client, keys: Vec<Arc<str>>, has_damage: bool) -> Vec<(Arc<str>, String)> {
    let (mut values, mut errors) = (Vec::new(), 0);
    for key in keys {
        let name = match client
            .get(&key, Instant::now() + READ_TIMEOUT.max(client.timeout()))
            .await
            .outcome
        {
            Outcome::Ok(Answer::Read { value: None, .. }) => Some("no value".to_owned()),
            Outcome::Ok(Answer::Read {
                value: Some(value), ..
            }) => Workload::name_of(&key, &value)
                .or(has_damage.then_some(CORRUPT))
                .map(str::to_owned),
            // The key belongs to another shard.
            Outcome::Failed(failure)
                if client.target().has_shards() && failure.kind != record::OutcomeKind::TimeoutClient =>
            {
                continue;
            }
            _ => None,
        };
        errors = if name.is_some() { 0 } else { errors + 1 };
        if errors == ERRORS_MAX {
            break;
        }
        values.extend(name.map(|name| (key, name)));
    }
    values
}

/// Waits until all `nodes` report the same digest after `from`. `None` unless each of them has reported one in this run,
/// and the digests follow the data.
pub(super) async fn compare_digests(
    monitor: &Monitor,
    nodes: &[String],
    from: Nanos,
    deadline: &Deadline,
) -> Option<Agreement> {
    let earlier = monitor.since(0);
    let has_digest = |node: &String| {
        earlier
            .iter()
            .any(|sample| sample.node == *node && sample.digest.is_some())
    };
    if !nodes.iter().all(has_digest) || is_constant(&earlier) {
        return None;
    }
    let (began, mut known, mut held) = (Instant::now(), earlier.len(), Holdings::new());
    while began.elapsed() < deadline.limit + 2 * SAMPLE_INTERVAL {
        sleep(SAMPLE_INTERVAL).await;
        let samples = monitor.since(known);
        known += samples.len();
        let samples = samples
            .into_iter()
            .filter(|sample| sample.time >= from && nodes.contains(&sample.node));
        held.extend(samples.filter_map(|sample| Some((sample.node, sample.digest?))));
        if held.len() == nodes.len() && !differ(&held) {
            let (nodes, took) = (count_all(nodes.len(), "node"), began.elapsed().as_secs_f64());
            return Some(agreement(
                CheckStatus::Pass,
                format!("{nodes} reported the same digest after {took:.2} s"),
            ));
        }
    }
    let what = format!(
        "{} of {} reported a digest: {}",
        held.len(),
        count(nodes.len(), "node"),
        listed(&held)
    );
    Some(if !differ(&held) {
        agreement(CheckStatus::Liveness, too_late(&what, deadline))
    } else if have_ever_agreed(&monitor.since(0)) {
        Agreement {
            differing: Some((outsiders(&held).count() as u64, nodes.len() as u64)),
            ..agreement(CheckStatus::Liveness, too_late(&what, deadline))
        }
    } else {
        let doubt = "no two nodes ever had the same digest, so `digest` in `status` probably depends on more than the data";
        agreement(CheckStatus::Inconclusive, format!("{doubt}; {what}"))
    })
}

/// Whether all digests are the same, whatever the load has written. Their agreement then shows nothing.
fn is_constant(samples: &[NodeSample]) -> bool {
    let mut digests = samples.iter().filter_map(|sample| sample.digest.as_ref());
    let first = digests.next();
    digests.all(|digest| Some(digest) == first)
}

fn have_ever_agreed(samples: &[NodeSample]) -> bool {
    let mut first_with = BTreeMap::new();
    let mut digests = samples
        .iter()
        .filter_map(|sample| Some((sample.digest.as_ref()?, &sample.node)));
    digests.any(|(digest, node)| *first_with.entry(digest).or_insert(node) != node)
}

pub(super) fn agreement(status: CheckStatus, detail: String) -> Agreement {
    Agreement {
        check: CheckName::Converges.check(status, detail),
        differing: None,
    }
}

fn too_late(what: &str, deadline: &Deadline) -> String {
    format!("no convergence: {what}; the deadline is {}", deadline.why)
}

fn differ(held: &Holdings) -> bool {
    outsiders(held).next().is_some()
}

/// The nodes that do not hold what most of them do.
fn outsiders(held: &Holdings) -> impl Iterator<Item = &String> {
    let usual = held
        .values()
        .max_by_key(|one| held.values().filter(|other| other == one).count());
    held.iter()
        .filter(move |(_, one)| Some(*one) != usual)
        .map(|(node, _)| node)
}

fn listed(held: &Holdings) -> String {
    let parts: Vec<String> = held
        .iter()
        .map(|(node, one)| format!("{node} has {one:.40}"))
        .collect();
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_corrupt_value_excuses_no_difference_in_another_key() {
        let held = |value: &str| Holdings::from([("n2".into(), value.into()), ("n3".into(), "a".into())]);
        let mut open = BTreeMap::from([("k0".into(), held(CORRUPT))]);
        assert_eq!(
            only_corrupt(&open).map(|found| found.check.status),
            Some(CheckStatus::Inconclusive)
        );
        open.insert("k1".into(), held("b"));
        assert!(only_corrupt(&open).is_none());
    }
}
