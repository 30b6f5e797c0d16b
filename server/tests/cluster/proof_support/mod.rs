//! Writers that record the outcomes of their writes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tonic::Status;

use crate::common::{Client, Cluster, calls, client, eventually, timed};

/// What one writer knows about a key that nobody else writes.
#[derive(Debug, Default, Clone)]
pub(crate) struct KeyWrites {
    /// Index and value of the last acknowledged write.
    acknowledged: (u64, String),
    /// Values written since then with an unknown outcome.
    perhaps: Vec<String>,
}

impl KeyWrites {
    /// Records a write, with its index if it was acknowledged.
    pub(crate) fn note(&mut self, value: &str, index: Option<u64>) {
        match index {
            Some(index) => {
                self.acknowledged = (index, value.to_owned());
                self.perhaps.clear();
            }
            None => self.perhaps.push(value.to_owned()),
        }
    }

    /// Whether a read may return this: the last acknowledged write, or a later one that was never answered.
    pub(crate) fn allows(&self, found: bool, index: u64, value: &str) -> bool {
        let (acknowledged, last) = &self.acknowledged;
        if index == *acknowledged {
            value == last && found == (index > 0)
        } else {
            index > *acknowledged && found && self.perhaps.iter().any(|perhaps| perhaps == value)
        }
    }
}

/// A linearizable read through one node: whether there is the key, its index and its value.
pub(crate) async fn read(node: &mut Client, key: &str) -> Result<(bool, u64, String), Status> {
    let request = timed(calls::get(key));
    let response = node.get(request).await?.into_inner();
    Ok((response.found, response.index, response.value))
}

pub(crate) async fn put(node: &mut Client, key: &str, value: &str) -> Result<u64, Status> {
    let request = timed(calls::put(key, value));
    Ok(node.put(request).await?.into_inner().index)
}

/// Reads all keys through node `leader`, even if it no longer leads, and checks their values.
pub(crate) async fn check(cluster: &Cluster, leader: usize, known: &[BTreeMap<String, KeyWrites>]) -> usize {
    let mut node = cluster.client(leader);
    let mut count = 0;
    for (key, known) in known.iter().flatten() {
        let what = format!("an answer to reading {key}");
        let (found, index, value) = eventually(&what, async || read(&mut node, key).await).await;
        assert!(
            known.allows(found, index, &value),
            "{key} is {value:?} (found: {found}, index {index}), but {known:?}"
        );
        count += 1;
    }
    assert!(count > 0, "nothing was written");
    count
}

/// Closed-loop writers, each with its own connections and its own keys.
pub(crate) struct Load {
    stop: Arc<AtomicBool>,
    acknowledged: Arc<AtomicU64>,
    tasks: Vec<tokio::task::JoinHandle<BTreeMap<String, KeyWrites>>>,
}

impl Load {
    /// Starts the writers from the `known` state; `round` makes the values unique.
    pub(crate) fn start(
        cluster: &Cluster,
        round: usize,
        known: Vec<BTreeMap<String, KeyWrites>>,
        keys: usize,
    ) -> Load {
        let stop = Arc::new(AtomicBool::new(false));
        let acknowledged = Arc::new(AtomicU64::new(0));
        let run = |(writer, known): (usize, BTreeMap<String, KeyWrites>)| {
            let clients: Vec<Client> = cluster.ports.iter().map(|port| client(*port)).collect();
            tokio::spawn(write(
                clients,
                format!("{writer}/{round}"),
                writer,
                keys,
                known,
                stop.clone(),
                acknowledged.clone(),
            ))
        };
        let tasks = known.into_iter().enumerate().map(run).collect();
        Load { stop, acknowledged, tasks }
    }

    /// Waits for this many more acknowledged writes.
    pub(crate) async fn progress(&self, writes: u64) {
        let goal = self.acknowledged.load(Ordering::Relaxed) + writes;
        eventually("acknowledged writes", async || {
            let count = self.acknowledged.load(Ordering::Relaxed);
            if count >= goal { Ok(()) } else { Err(count) }
        })
        .await;
    }

    pub(crate) async fn finish(self) -> Vec<BTreeMap<String, KeyWrites>> {
        self.stop.store(true, Ordering::Relaxed);
        let mut known = Vec::new();
        for task in self.tasks {
            known.push(task.await.unwrap());
        }
        known
    }
}

async fn write(
    mut clients: Vec<Client>,
    prefix: String,
    writer: usize,
    keys: usize,
    mut known: BTreeMap<String, KeyWrites>,
    stop: Arc<AtomicBool>,
    acknowledged: Arc<AtomicU64>,
) -> BTreeMap<String, KeyWrites> {
    let mut leader = 0;
    for number in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let (key, value) = (format!("{writer}/{}", number % keys), format!("value {prefix}/{number}"));
        let answer = put(&mut clients[leader], &key, &value).await;
        let refused = matches!(&answer, Err(status)
            if crate::common::outcome(status) == Some(proto::metadata::NOT_EXECUTED));
        if !refused {
            known.entry(key).or_default().note(&value, answer.as_ref().ok().copied());
        }
        match answer {
            Ok(_) => {
                acknowledged.fetch_add(1, Ordering::Relaxed);
            }
            Err(_) => {
                leader = (leader + 1) % clients.len();
                // Without a pause, the writers would take the processors from the election.
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        }
    }
    known
}
