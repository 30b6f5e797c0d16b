//! The names of the keys that a run writes.
//!
//! In an external cluster, others may have data. So the keys of a run have a unique prefix there, and the run deletes them at its end.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use engine::KeyNames;
use engine::client::Client;
use engine::workload::WorkloadConfig;
use futures_util::{StreamExt, stream};
use record::format::count;
use record::{EventKind, Function};
use scenario::monitor::SAMPLE_INTERVAL;
use scenario::testbed::Service;
use scenario::workloads::{KeyRegistry, delete_lists};
use stores::outcome::Answer;
use tokio::time::{Instant, sleep};

use super::{Run, RunEvent};
use crate::clients::session_key;

/// Key of the first and the last write, which are not part of the history.
const PROBE_KEY: &str = "whitewater-probe";
/// Deleting is given up after this time without progress. A failover may take as long.
const DELETE_PATIENCE: Duration = Duration::from_secs(10);
/// Time between two reports while keys are deleted.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// Timeout of one delete, after which its key is tried again.
const DELETE_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// Keys that are deleted concurrently.
const DELETES_CONCURRENT_MAX: usize = 16;

#[derive(Debug)]
pub(super) struct Keys {
    /// The number of keys that the load chooses from, without its write-once keys.
    shared: u64,
    /// The numbers of the keys to which the load has sent a write.
    written: Arc<Mutex<BTreeSet<u64>>>,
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
        let numbers = (0..probes).map(|probe| probe * self.shared.max(probes) / probes);
        numbers.map(|number| format!("{}-probe", names.name(number))).collect()
    }

    fn new(shared: u32, sessions: u32, own_prefix: Option<String>) -> Keys {
        Keys {
            shared: shared.into(),
            written: Arc::default(),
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

    /// The numbers of the keys that the load may have written so far, in ascending order. No other key of the load has a value.
    pub(super) fn written(&self) -> Vec<u64> {
        let written = self.written.lock().unwrap_or_else(PoisonError::into_inner);
        written.iter().copied().collect()
    }

    /// A hook that notes the written keys from the events of the load. The name of a key ends with its number.
    pub(super) fn event_hook(&self) -> impl Fn(&record::Event) + Send + use<> {
        let written = Arc::clone(&self.written);
        move |event| {
            if event.kind == EventKind::Invoke && event.f != Function::Read {
                let digits = event.key.rsplit(|c: char| !c.is_ascii_digit()).next();
                let mut written = written.lock().unwrap_or_else(PoisonError::into_inner);
                written.extend(digits.and_then(|digits| digits.parse::<u64>().ok()));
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
        scenario::probes::probe_key(self.own_prefix())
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
    pub(super) async fn delete(
        &self,
        client: &Client,
        service: &Service,
        on_event: &(dyn Fn(RunEvent) + Send + Sync),
    ) -> Option<String> {
        let lists = self.of_workloads.used();
        self.delete_with(client, &lists, || delete_lists(service, &lists), on_event).await
    }

    async fn delete_with<F: Future<Output = bool>>(
        &self,
        client: &Client,
        lists: &[String],
        delete_lists: impl Fn() -> F,
        on_event: &(dyn Fn(RunEvent) + Send + Sync),
    ) -> Option<String> {
        let prefix = self.own_prefix()?;
        if !client.target().supports(record::Operation::Delete) {
            return Some(format!("the client cannot delete keys; delete those that begin with `{prefix}`"));
        }
        let names = KeyNames::new(prefix, self.size, 0);
        let load = self.written().into_iter().map(|number| names.name(number).to_string());
        let sessions = (0..self.sessions).map(|number| session_key(prefix, number));
        let mut keys: Vec<String> = load
            .chain(sessions)
            .chain([self.probe.clone(), self.of_services()])
            .chain(self.shard_probes.clone())
            .chain(lists.iter().cloned())
            .collect();
        let (mut progress, mut reported) = (Instant::now(), Instant::now());
        let mut is_repeated = false;
        while progress.elapsed() < DELETE_PATIENCE {
            let are_lists_gone = delete_lists().await;
            let (mut left, mut untried) = (Vec::new(), keys.len());
            let deletes =
                stream::iter(keys.clone()).map(move |key| delete_key(client.clone(), key, is_repeated));
            let mut deletes = deletes.buffer_unordered(DELETES_CONCURRENT_MAX);
            while let Some((key, is_gone)) = deletes.next().await {
                // A key that is there again and again is no progress.
                if is_gone.is_some_and(|is_gone| is_gone || !is_repeated) {
                    progress = Instant::now();
                } else if progress.elapsed() >= DELETE_PATIENCE {
                    return Some(given_up(prefix));
                }
                untried -= 1;
                left.extend((is_gone != Some(true)).then_some(key));
                if reported.elapsed() >= REPORT_EVERY {
                    reported = Instant::now();
                    let open = count(untried + left.len(), "key");
                    let what = format!("deleting the keys of this run; up to {open} may be left");
                    on_event(RunEvent::Host { what });
                }
            }
            if are_lists_gone && left.is_empty() {
                return None;
            }
            // A write without a response may take effect after the first round, so the second has all keys again.
            if std::mem::replace(&mut is_repeated, true) {
                keys = left;
            }
            sleep(SAMPLE_INTERVAL).await;
        }
        Some(given_up(prefix))
    }
}

fn given_up(prefix: &str) -> String {
    format!(
        "not all keys of this run could be deleted, and none in the last {DELETE_PATIENCE:?}; delete those that begin with `{prefix}`"
    )
}

/// Deletes a key. Returns it, and whether it was not there; `None` without an answer. The client of a store file never says so: in a
/// repeated round, it is enough if a read finds none afterwards.
async fn delete_key(client: Client, key: String, is_repeated: bool) -> (String, Option<bool>) {
    let until = (Instant::now() + DELETE_ATTEMPT_TIMEOUT).into();
    let result = client.delete(&key, until).await;
    let is_gone = match result.answer() {
        Some(Answer::Deleted { existed: true, .. }) if is_repeated => {
            let read = client.get(&key, until).await;
            Some(matches!(read.answer(), Some(Answer::Read { value: None, .. })))
        }
        Some(Answer::Deleted { existed, .. }) => Some(!existed),
        _ => None,
    };
    (key, is_gone)
}

#[cfg(test)]
mod tests {
    use engine::client::{Call, ClientOptions};
    use engine::workload::Workload;
    use record::Operation;
    use stores::null::Null;
    use stores::outcome::Disposition;
    use stores::target::{Malformed, NodeStatus, Reply, Target};
    use stores::wire::RpcStatus;

    use super::*;

    const PREFIX: &str = "whitewater-0000002a-";

    fn keys(own_prefix: Option<&str>) -> Keys {
        let keys = Keys::new(20, 2, own_prefix.map(str::to_owned));
        (0..20).for_each(|number| send(&keys, Function::Write, number));
        keys
    }

    fn send(keys: &Keys, f: Function, number: u64) {
        let (key, value) = (format!("{PREFIX}{number}"), record::Value::Absent);
        keys.event_hook()(&record::Event::bare(0, EventKind::Invoke, f, key, value, 0));
    }

    /// The names of the keys of the load.
    fn names(keys: &Keys) -> Vec<String> {
        let mut config = WorkloadConfig { keys: keys.shared, ..WorkloadConfig::default() };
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
        refuses: bool,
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
            if self.refuses {
                return Err(Malformed("no permission".to_owned()));
            }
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
        delete_telling(keys, store, &|_| {}).await
    }

    async fn delete_telling(
        keys: &Keys,
        store: &Arc<Store>,
        on_event: &(dyn Fn(RunEvent) + Send + Sync),
    ) -> Option<String> {
        let none: [&str; 0] = [];
        let client = Client::of(Arc::clone(store) as Arc<dyn Target>, &none, ClientOptions::default());
        keys.delete_with(&client.unwrap(), &[], || async { true }, on_event).await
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
    fn only_keys_that_got_a_write_count() {
        let keys = Keys::new(u32::MAX, 0, None);
        for (f, number) in
            [(Function::Write, 5_000_000_000), (Function::Read, 7), (Function::Cas, 3), (Function::Write, 3)]
        {
            send(&keys, f, number);
        }
        assert_eq!(keys.written(), [3, 5_000_000_000]);
    }

    #[tokio::test(start_paused = true)]
    async fn deleting_reports_and_ends_soon_if_nothing_succeeds_however_many_keys_there_are() {
        let keys = keys(Some(PREFIX));
        (20..500).for_each(|number| send(&keys, Function::Write, number));
        let store = Arc::new(Store { refuses: true, ..Store::default() });
        let (began, told) = (Instant::now(), Mutex::new(Vec::new()));
        let tell = |_| told.lock().unwrap().push(began.elapsed());
        assert_eq!(delete_telling(&keys, &store, &tell).await, Some(given_up(PREFIX)));
        assert!(began.elapsed() < DELETE_PATIENCE + 2 * DELETE_ATTEMPT_TIMEOUT);
        assert!(told.lock().unwrap()[0] < REPORT_EVERY + 2 * DELETE_ATTEMPT_TIMEOUT);
    }

    /// The clock runs ahead while nothing happens.
    #[tokio::test(start_paused = true)]
    async fn keys_that_are_left_are_named() {
        let keys = keys(Some(PREFIX));
        let store = Arc::new(Store { comes_back: Some(keys.probe().to_owned()), ..Store::default() });
        let note = delete(&keys, &store).await.unwrap();
        assert!(note.contains(&format!("begin with `{PREFIX}`")), "{note}");
    }

    /// Otherwise, recorded runs could not be compared with others.
    #[tokio::test]
    async fn keys_keep_their_names_in_a_managed_cluster() {
        let keys = keys(None);
        assert_eq!((names(&keys)[1].as_str(), keys.probe()), ("k1", PROBE_KEY));
        let store =
            Arc::new(Store { keys: Mutex::new(names(&keys).into_iter().collect()), ..Store::default() });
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
                    probes.iter().any(|probe| range.contains(&probe) && !names.contains(probe)),
                    "{range:?}"
                );
            }
        }
    }
}
