//! The names of the keys that a run writes.
//!
//! In an external cluster, others may have data. So the keys of a run have a unique prefix there, and the run deletes them at its end.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use engine::KeyNames;
use loadgen::{Answer, Client, WorkloadConfig};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::Run;
use crate::clients::session_key;
use crate::monitor::SAMPLE_INTERVAL;
use crate::testbed::Service;
use crate::workloads::{KeyRegistry, delete_lists};

/// Key of the first and the last write, which are not part of the history.
const PROBE_KEY: &str = "whitewater-probe";
/// Time for deleting a few keys.
const DELETE_TIMEOUT: Duration = Duration::from_secs(15);
/// The timeout for deleting grows by a second for this many keys.
const KEYS_PER_SECOND: u64 = 100;
/// Timeout of one delete, after which its key is tried again.
const DELETE_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// Keys that are deleted concurrently.
const DELETES_CONCURRENT_MAX: usize = 16;

#[derive(Debug)]
pub(super) struct Keys {
    /// The load writes the keys from 0 up to this number, which grows with each write-once key.
    count: Arc<AtomicU64>,
    /// The number of clients that write in sessions, each to a key of its own.
    sessions: u32,
    /// The `key_size` of the load.
    size: Option<usize>,
    /// Key of the first and the last write.
    probe: String,
    /// Keys of all shards; empty in a store without any.
    shard_probes: Vec<String>,
    /// The prefix of all keys of the run, in an external cluster.
    own_prefix: Option<String>,
    of_workloads: KeyRegistry,
}

impl Keys {
    pub(super) fn of(run: &Run<'_>) -> Keys {
        let new_prefix = || {
            let random = hosts::random() as u32;
            format!("whitewater-{random:08x}-")
        };
        let own_prefix = run.is_external().then(new_prefix);
        let workload = &run.scenario.workload;
        let mut keys = Keys::new(workload.shared_keys(), workload.sessions.value, own_prefix);
        keys.size = workload.key_size.map(|size| size.value as usize);
        let cluster = &run.scenario.cluster;
        if cluster.target.has_shards() {
            keys.shard_probes =
                keys.among_load(stores::target::shard_probe_count(cluster.nodes.value as usize) as u64);
        }
        keys
    }

    /// Probe keys that are spread over those of the load. Each sorts directly after one, so they also reach shards that are ranges.
    fn among_load(&self, probes: u64) -> Vec<String> {
        let mut load = WorkloadConfig::default();
        self.name(&mut load);
        let names = KeyNames::new(&load.key_prefix, self.size, 0);
        let numbers = (0..probes).map(|probe| probe * self.count().max(probes) / probes);
        numbers
            .map(|number| format!("{}-probe", names.name(number)))
            .collect()
    }

    fn new(count: u32, sessions: u32, own_prefix: Option<String>) -> Keys {
        Keys {
            count: Arc::new(AtomicU64::new(count.into())),
            sessions,
            size: None,
            shard_probes: Vec::new(),
            of_workloads: KeyRegistry::new(own_prefix.clone()),
            probe: match &own_prefix {
                Some(prefix) => format!("{prefix}probe"),
                None => PROBE_KEY.to_owned(),
            },
            own_prefix,
        }
    }

    /// The number of keys of the load so far.
    pub(super) fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    /// A hook that updates the number of keys from the events of the load. The name of a key ends with its number.
    pub(super) fn event_hook(&self) -> impl Fn(&record::Event) + Send + use<> {
        let count = Arc::clone(&self.count);
        move |event| {
            let digits = event.key.rsplit(|c: char| !c.is_ascii_digit()).next();
            if let Some(Ok(number)) = digits.map(str::parse::<u64>) {
                count.fetch_max(number + 1, Ordering::Relaxed);
            }
        }
    }

    /// The prefix of the keys, if they have to be deleted.
    pub(super) fn own_prefix(&self) -> Option<&str> {
        self.own_prefix.as_deref()
    }

    /// Key of the first and the last write.
    pub(super) fn probe(&self) -> &str {
        &self.probe
    }

    /// Key of the probes of each node's services.
    pub(super) fn of_services(&self) -> String {
        crate::probes::probe_key(self.own_prefix())
    }

    /// The names of the keys of transactions and locks.
    pub(super) fn of_workloads(&self) -> &KeyRegistry {
        &self.of_workloads
    }

    pub(super) fn shard_probes(&self) -> &[String] {
        &self.shard_probes
    }

    /// Gives the keys of the load their names.
    pub(super) fn name(&self, workload: &mut WorkloadConfig) {
        if let Some(prefix) = &self.own_prefix {
            workload.key_prefix.clone_from(prefix);
        }
    }

    /// Deletes the keys from an external cluster. Returns a note if some may be left.
    pub(super) async fn delete(&self, client: &Client, service: &Service) -> Option<String> {
        let lists = self.of_workloads.used();
        self.delete_with(client, &lists, || delete_lists(service, &lists))
            .await
    }

    async fn delete_with<F: Future<Output = bool>>(
        &self,
        client: &Client,
        lists: &[String],
        delete_lists: impl Fn() -> F,
    ) -> Option<String> {
        let prefix = self.own_prefix()?;
        if !client.target().supports(record::Operation::Delete) {
            return Some(format!(
                "the client cannot delete keys; delete those that begin with `{prefix}`"
            ));
        }
        let names = KeyNames::new(prefix, self.size, 0);
        let load = (0..self.count()).map(|number| names.name(number).to_string());
        let sessions = (0..self.sessions).map(|number| session_key(prefix, number));
        let keys: Arc<[String]> = load
            .chain(sessions)
            .chain([self.probe.clone(), self.of_services()])
            .chain(self.shard_probes.clone())
            .chain(lists.iter().cloned())
            .collect();
        let limit = DELETE_TIMEOUT + Duration::from_secs(self.count() / KEYS_PER_SECOND);
        let deadline = Instant::now() + limit;
        let mut is_repeated = false;
        while Instant::now() < deadline {
            // A write without a response may take effect after the first round.
            if delete_lists().await && were_gone(client, &keys, deadline, is_repeated).await {
                return None;
            }
            is_repeated = true;
            sleep(SAMPLE_INTERVAL).await;
        }
        Some(format!(
            "not all keys of this run could be deleted within {limit:?}; delete those that begin with `{prefix}`"
        ))
    }
}

/// Deletes keys. Returns whether none of them was there. The client of a store file never says so: in a repeated round, it is enough if
/// a read finds none afterwards.
async fn were_gone(client: &Client, keys: &Arc<[String]>, deadline: Instant, is_repeated: bool) -> bool {
    let mut deleters = JoinSet::new();
    for first in 0..DELETES_CONCURRENT_MAX {
        let (client, keys) = (client.clone(), Arc::clone(keys));
        deleters.spawn(async move {
            let mut were_gone = true;
            for key in keys.iter().skip(first).step_by(DELETES_CONCURRENT_MAX) {
                let until = deadline.min(Instant::now() + DELETE_ATTEMPT_TIMEOUT);
                let result = client.delete(key, until.into()).await;
                were_gone &= match result.answer() {
                    Some(Answer::Deleted { existed: false, .. }) => true,
                    Some(Answer::Deleted { .. }) if is_repeated => {
                        let read = client.get(key, until.into()).await;
                        matches!(read.answer(), Some(Answer::Read { value: None, .. }))
                    }
                    _ => false,
                };
            }
            were_gone
        });
    }
    deleters.join_all().await.into_iter().all(|were_gone| were_gone)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::BTreeSet;
    use std::sync::Mutex;

    use loadgen::outcome::Disposition;
    use loadgen::target::{Malformed, NodeStatus, Null, Reply, Target};
    use loadgen::wire::RpcStatus;
    use loadgen::{Call, ClientOptions, Workload};
    use reports::record::Operation;

    use super::*;

    const PREFIX: &str = "whitewater-0000002a-";

    fn keys(own_prefix: Option<&str>) -> Keys {
        Keys::new(20, 2, own_prefix.map(str::to_owned))
    }

    /// The names of the keys of the load.
    fn names(keys: &Keys) -> Vec<String> {
        let mut config = WorkloadConfig {
            keys: keys.count(),
            ..WorkloadConfig::default()
        };
        keys.name(&mut config);
        let workload = Workload::new(config, 1).unwrap();
        workload.keys().map(|key| key.to_string()).collect()
    }

    /// A store in this process that answers deletes.
    #[derive(Debug, Default)]
    struct Store {
        keys: Mutex<BTreeSet<String>>,
        /// Written again after each delete.
        comes_back: Option<String>,
        /// Written after the first delete.
        late: Mutex<Option<String>>,
    }

    impl Target for Store {
        fn scheme(&self) -> &'static str {
            "test"
        }

        fn supports(&self, _: Operation) -> bool {
            true
        }

        fn answer<'a>(&self, call: &Call, _: &'a [u8]) -> Result<Reply<'a>, Malformed> {
            let Call::Delete { key } = call else {
                return Err(Malformed("only deletes are expected".to_owned()));
            };
            let mut keys = self.keys.lock().unwrap();
            let existed = keys.remove(&**key);
            keys.extend(self.late.lock().unwrap().take());
            keys.extend(self.comes_back.clone());
            let mut reply = Null.answer(call, &[])?;
            reply.answer = Answer::Deleted { index: 1, existed };
            Ok(reply)
        }

        fn disposition(&self, status: &RpcStatus) -> Disposition {
            Null.disposition(status)
        }

        fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
            Null.probed(body)
        }

        fn is_in_process(&self) -> bool {
            true
        }
    }

    async fn delete(keys: &Keys, store: &Arc<Store>) -> Option<String> {
        let none: [&str; 0] = [];
        let client = Client::of(
            Arc::clone(store) as Arc<dyn Target>,
            &none,
            ClientOptions::default(),
        );
        keys.delete_with(&client.unwrap(), &[], || async { true }).await
    }

    #[tokio::test]
    async fn a_run_deletes_its_keys_and_no_others() {
        let keys = keys(Some(PREFIX));
        let mut written = names(&keys);
        written.extend([0, 1].map(|number| session_key(PREFIX, number)));
        written.push(keys.probe().to_owned());
        assert!(written.iter().all(|key| key.starts_with(PREFIX)), "{written:?}");
        let others = ["k1".to_owned(), PROBE_KEY.to_owned()];
        let store = Arc::new(Store {
            keys: Mutex::new(written.iter().chain(&others).cloned().collect()),
            late: Mutex::new(Some(written[0].clone())),
            ..Store::default()
        });
        assert_eq!(delete(&keys, &store).await, None);
        assert_eq!(*store.keys.lock().unwrap(), BTreeSet::from(others));
    }

    #[test]
    fn keys_that_the_load_adds_are_counted() {
        let keys = keys(Some(PREFIX));
        for (number, expected) in [(3, 20), (41, 42), (40, 42)] {
            let (kind, f) = (record::EventKind::Invoke, record::Function::Write);
            keys.event_hook()(&record::Event::bare(
                0,
                kind,
                f,
                format!("{PREFIX}{number}"),
                record::Value::Absent,
                0,
            ));
            assert_eq!(keys.count(), expected);
        }
    }

    /// The clock runs ahead while nothing happens.
    #[tokio::test(start_paused = true)]
    async fn keys_that_are_left_are_named() {
        let keys = keys(Some(PREFIX));
        let store = Arc::new(Store {
            comes_back: Some(keys.probe().to_owned()),
            ..Store::default()
        });
        let note = delete(&keys, &store).await.unwrap();
        assert!(note.contains(&format!("begin with `{PREFIX}`")), "{note}");
    }

    /// Otherwise, recorded runs could not be compared with others.
    #[tokio::test]
    async fn keys_keep_their_names_in_a_managed_cluster() {
        let keys = keys(None);
        assert_eq!((names(&keys)[1].as_str(), keys.probe()), ("k1", PROBE_KEY));
        let store = Arc::new(Store {
            keys: Mutex::new(names(&keys).into_iter().collect()),
            ..Store::default()
        });
        assert_eq!(delete(&keys, &store).await, None);
        assert_eq!(store.keys.lock().unwrap().len(), 20);
    }

    #[test]
    fn probes_reach_every_range_of_the_keys_of_the_load() {
        for (count, prefix) in [(12, None), (1000, None), (100, Some(PREFIX.to_owned()))] {
            let keys = Keys::new(count, 0, prefix);
            let (mut names, probes) = (names(&keys), keys.among_load(20));
            names.sort();
            for range in names.chunks(names.len() / 4) {
                let range = &range[0]..range.last().unwrap();
                assert!(
                    probes
                        .iter()
                        .any(|probe| range.contains(&probe) && !names.contains(probe)),
                    "{range:?}"
                );
            }
        }
    }
}
