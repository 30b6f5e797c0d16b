//! Compares the nodes of a store file: by their digests, or else by reading every key at each of them.

use std::sync::Arc;
use std::time::{Duration, Instant};

use analysis::timeline::DamageLog;
use engine::client::Client;
use engine::workload::Workload;
use judge::agreement::{DIGEST_MARGIN, DigestComparison, Held, Holdings, OpenKeys, ReadComparison, differ};
use judge::{Round, Wait};
use record::{Nanos, NodeSample};
use scenario::monitor::{Monitor, SAMPLE_INTERVAL};
use stores::outcome::{Answer, Outcome};
use tokio::task::JoinSet;
use tokio::time::sleep;

pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// After so many errors in a row, a node gets no more reads in this round.
pub(super) const ERRORS_MAX: usize = 3;
/// The most concurrent readers at a node, and the fewest keys that are worth one.
const READERS_MAX: usize = 16;
const READER_KEYS_MIN: usize = 32;
pub(super) const ROUND_PAUSE: Duration = Duration::from_millis(200);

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
    /// Leaves out the damaged and the `overdue` nodes, which may have been among those that were `serving`.
    pub(super) fn new(
        mut clients: Vec<(String, Client)>,
        serving: usize,
        damage: &DamageLog,
        overdue: &[String],
        is_slow: bool,
    ) -> Readers {
        let silent = clients.len() - serving;
        let has_damage = clients.iter().any(|(node, _)| damage.lasts(node));
        clients.retain(|(node, _)| !damage.lasts(node) && !overdue.contains(node));
        Readers {
            readers_max: if is_slow { 1 } else { READERS_MAX },
            has_shards: clients.iter().any(|(_, client)| client.target().has_shards()),
            serving: clients.len().saturating_sub(silent),
            clients,
            has_damage,
        }
    }

    /// Reads the keys at all nodes, until as many as before the faults return the same value for each.
    pub(super) async fn compare(&self, keys: &[Arc<str>], limit: Duration) -> ReadComparison {
        let mut comparison = ReadComparison {
            nodes: self.clients.iter().map(|(node, _)| node.clone()).collect(),
            serving: self.serving,
            has_shards: self.has_shards,
            keys: keys.len(),
            wait: None,
        };
        if self.serving < 2 {
            return comparison;
        }
        let (since, mut previous) = (Instant::now(), None);
        let mut open: OpenKeys = keys.iter().map(|key| (Arc::clone(key), Holdings::new())).collect();
        loop {
            let began = since.elapsed();
            self.read_round(&mut open).await;
            open.retain(|_, held| comparison.is_open(held));
            let round = Round { began, ended: since.elapsed(), seen: open.clone() };
            if began >= limit || ReadComparison::is_decided(&open) {
                comparison.wait = Some(Wait::new(previous, round));
                return comparison;
            }
            previous = Some(round);
            sleep(ROUND_PAUSE).await;
        }
    }

    /// Whether all nodes answered reads before any fault.
    pub(super) fn all_serve(&self) -> bool {
        self.serving >= self.clients.len()
    }

    /// Replaces the holdings of each key with what the nodes return now.
    async fn read_round(&self, open: &mut OpenKeys) {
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
}

/// The values that a node returns. Without damage, a text that no client has written counts as an error, such as an error page.
async fn read_keys(client: &Client, keys: Vec<Arc<str>>, has_damage: bool) -> Vec<(Arc<str>, Held)> {
    let (mut values, mut errors) = (Vec::new(), 0);
    for key in keys {
        let name = match client.get(&key, Instant::now() + READ_TIMEOUT.max(client.timeout())).await.outcome {
            Outcome::Ok(Answer::Read { value: None, .. }) => Some(Held::Absent),
            Outcome::Ok(Answer::Read { value: Some(value), .. }) => Workload::name_of(&key, &value)
                .map(|name| Held::Named(name.to_owned()))
                .or(has_damage.then_some(Held::Corrupt)),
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
    limit: Duration,
) -> Option<DigestComparison> {
    let earlier = monitor.since(0);
    let has_digest =
        |node: &String| earlier.iter().any(|sample| sample.node == *node && sample.digest.is_some());
    if !nodes.iter().all(has_digest) || is_constant(&earlier) {
        return None;
    }
    let (began, mut known, mut held) = (Instant::now(), earlier.len(), Holdings::new());
    let mut previous = None;
    loop {
        sleep(SAMPLE_INTERVAL).await;
        let samples = monitor.since(known);
        known += samples.len();
        let samples =
            samples.into_iter().filter(|sample| sample.time >= from && nodes.contains(&sample.node));
        held.extend(samples.filter_map(|sample| Some((sample.node, Held::Named(sample.digest?)))));
        let at = began.elapsed();
        let round = Round { began: at, ended: at, seen: held.clone() };
        if at >= limit + DIGEST_MARGIN || (held.len() == nodes.len() && !differ(&held)) {
            return Some(DigestComparison {
                nodes: nodes.len(),
                from,
                wait: Wait::new(previous, round),
                by_reads: None,
            });
        }
        previous = Some(round);
    }
}

/// Whether all digests are the same, whatever the load has written. Their agreement then shows nothing.
fn is_constant(samples: &[NodeSample]) -> bool {
    let mut digests = samples.iter().filter_map(|sample| sample.digest.as_ref());
    let first = digests.next();
    digests.all(|digest| Some(digest) == first)
}
