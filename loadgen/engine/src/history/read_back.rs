//! The reads after a load: each key through the cluster, and then at each node.
//!
//! A node's own data may lag, so a node is only read once it returns a write that followed the load. The node must then return what the
//! cluster has returned. Otherwise its read is added to the history, which is then not linearizable.

use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use record::{Event, EventKind};
use stores::outcome::Answer;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::{EventTemplate, FinalReads, HistoryLog};
use crate::client::{Call, Client};
use crate::clock::RunClock;
use crate::workload::Workload;

/// Keys that are read concurrently, through the cluster or at one node.
const CONCURRENT_MAX: u64 = 16;
/// With [`ReadPace::Multiplexed`], there is one concurrent read for so many keys, up to a limit.
const KEYS_PER_MULTIPLEXED_READ: u64 = 64;
const MULTIPLEXED_MAX: u64 = 128;
/// Timeout of one read, after which the key is tried again.
const READ_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two reads of the same key.
const READ_PAUSE: Duration = Duration::from_millis(50);
/// Time for a node to show the last write, and again to return what the cluster has returned.
const CATCH_UP_TIME: Duration = Duration::from_secs(2);
/// Time for a node to answer a read at all. On a busy machine, an election may come in between.
const ANSWER_TIME: Duration = Duration::from_secs(15);
/// One of so many keys is read at each node in the strongest way, whatever a weaker read would return.
const KEYS_PER_STRONG_READ: u64 = 64;
/// A node gets no more reads after this many keys for which it has returned a different value, or after one without an answer.
const DIFFERENCES_MAX: usize = 16;

/// The reads of the keys of one run.
#[derive(Debug)]
pub struct ReadBack {
    client: Client,
    workload: Arc<Workload>,
    /// The numbers of the keys.
    keys: Vec<u64>,
    clock: RunClock,
    /// The number of concurrent reads, and the timeout of each.
    concurrency: u64,
    timeout: Duration,
    next_process: AtomicU64,
    /// The number of each key that the cluster has answered for, and the completion event of that read.
    answers: Mutex<Vec<(u64, Event)>>,
}

/// How many keys are read at a time.
#[derive(Debug, Clone, Copy)]
pub enum ReadPace {
    /// As many as most stores answer in time.
    Usual,
    /// For a slow store: no more than its load has asked of it.
    Slow {
        /// The number of clients of the load.
        clients: u64,
        /// Their timeout.
        timeout: Duration,
    },
    /// For a store whose requests share connections: more if there are many keys. Concurrent reads share system calls, and in Raft a round
    /// of heartbeats.
    Multiplexed,
}

impl ReadPace {
    /// The number of concurrent reads of so many `keys`, and the timeout of each.
    fn limits(self, keys: u64) -> (u64, Duration) {
        match self {
            ReadPace::Usual => (CONCURRENT_MAX, READ_TIMEOUT),
            ReadPace::Slow { clients, timeout } => {
                (clients.clamp(1, CONCURRENT_MAX), timeout.max(READ_TIMEOUT))
            }
            ReadPace::Multiplexed => {
                let reads = keys / KEYS_PER_MULTIPLEXED_READ;
                (reads.clamp(CONCURRENT_MAX, MULTIPLEXED_MAX), READ_TIMEOUT)
            }
        }
    }
}

/// One node, and how to read from it alone.
#[derive(Debug)]
pub struct NodeReader {
    /// The node's name in the history.
    pub name: String,
    /// Clients with this node as their only endpoint, the one with the strongest reads first. Of those that the node serves, the last reads
    /// most keys, and the first a few and those that differ: a strong read may cost as much as a write.
    pub clients: Vec<Client>,
}

/// Why a node was not read in full.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unread {
    /// The node answered no read, as the followers of some stores do.
    NoReads,
    /// The node answered, but did not show the last write in time.
    Behind,
    /// This many keys were not compared.
    Keys(usize),
}

impl ReadBack {
    /// Prepares to read the `keys` of a workload with these numbers. Process identifiers start at `first_process`, which must be beyond the
    /// identifiers of the load.
    pub fn new(
        client: Client,
        workload: Arc<Workload>,
        keys: Vec<u64>,
        clock: RunClock,
        first_process: u64,
        pace: ReadPace,
    ) -> Arc<ReadBack> {
        let (concurrency, timeout) = pace.limits(keys.len() as u64);
        Arc::new(ReadBack {
            client,
            workload,
            keys,
            clock,
            concurrency,
            timeout,
            next_process: AtomicU64::new(first_process),
            answers: Mutex::default(),
        })
    }

    /// Reads each key until it is answered, or until the `deadline`. Each answer extends the deadline to at least `idle_timeout` from then,
    /// so the time limit grows with the number of keys.
    pub async fn through_cluster(self: &Arc<Self>, deadline: Instant, idle_timeout: Duration) -> FinalReads {
        let log = Arc::new(HistoryLog::new(self.clock, true));
        let (next, deadline) = (Arc::new(AtomicUsize::new(0)), Arc::new(Mutex::new(deadline)));
        let mut readers = JoinSet::new();
        for _ in 0..self.concurrency.min(self.keys.len() as u64) {
            let (this, log, process) = (Arc::clone(self), Arc::clone(&log), self.new_process());
            let (next, deadline) = (Arc::clone(&next), Arc::clone(&deadline));
            readers.spawn(async move {
                let (mut unread, mut corrupt) = (Vec::new(), 0);
                while let Some(&number) = this.keys.get(next.fetch_add(1, Ordering::Relaxed)) {
                    match this.read_until(&deadline, &log, process, number).await {
                        Some(is_intact) => {
                            corrupt += u64::from(!is_intact);
                            let mut deadline = lock(&deadline);
                            *deadline = (*deadline).max(Instant::now() + idle_timeout);
                        }
                        None => unread.push(this.workload.key(number).to_string()),
                    }
                }
                (unread, corrupt)
            });
        }
        let (unread, corrupt): (Vec<_>, Vec<u64>) = readers.join_all().await.into_iter().unzip();
        let mut unread = unread.concat();
        unread.sort_unstable();
        FinalReads { events: log.take(), unread, integrity_errors: corrupt.into_iter().sum() }
    }

    /// Reads the keys with these numbers, each until it is answered. Returns the completions in their order, or `None` after the `deadline`.
    pub async fn keys(self: &Arc<Self>, numbers: &[u64], deadline: Instant) -> Option<Vec<Event>> {
        let (log, mut readers) = (Arc::new(HistoryLog::new(self.clock, false)), JoinSet::new());
        for numbers in numbers.chunks(numbers.len().div_ceil(self.concurrency as usize).max(1)) {
            let (this, log, numbers) = (Arc::clone(self), Arc::clone(&log), numbers.to_vec());
            readers.spawn(async move {
                for number in numbers {
                    this.read_until(&Mutex::new(deadline), &log, this.new_process(), number).await;
                }
            });
        }
        readers.join_all().await;
        let mut answers: std::collections::HashMap<u64, Event> = lock(&self.answers).drain(..).collect();
        numbers.iter().map(|number| answers.remove(number)).collect()
    }

    /// Reads one key until it is answered. Returns whether its value was intact, or `None` if the deadline has passed.
    async fn read_until(
        &self,
        deadline: &Mutex<Instant>,
        log: &HistoryLog,
        process: u64,
        number: u64,
    ) -> Option<bool> {
        let (call, template) = self.read_of(process, number);
        loop {
            let (now, deadline) = (Instant::now(), *lock(deadline));
            if now >= deadline {
                return None;
            }
            log.append(template.invocation());
            let result = self.client.execute(&call, deadline.min(now + self.timeout)).await;
            let (event, is_intact) = template.completion(&result, &self.workload);
            log.append(event.clone());
            if result.is_ok() {
                lock(&self.answers).push((number, event));
                return Some(is_intact);
            }
            sleep(READ_PAUSE).await;
        }
    }

    /// After [`ReadBack::through_cluster`]: reads the keys again, at each of the `nodes` that returns the `value` of this `key`. That value
    /// must have been written after the load. The history gets only reads with an answer. Also returns the nodes that were not read in
    /// full.
    pub async fn at_nodes(
        self: &Arc<Self>,
        nodes: Vec<NodeReader>,
        key: &str,
        value: &str,
    ) -> (FinalReads, Vec<(String, Unread)>) {
        let answers = Arc::new(std::mem::take(&mut *lock(&self.answers)));
        let mut readers = JoinSet::new();
        // The nodes may share processors, so they share the reads beyond the usual number.
        let share = self.concurrency / nodes.len().max(1) as u64;
        let concurrency = self.concurrency.min(CONCURRENT_MAX).max(share);
        for node in nodes {
            let (this, answers) = (Arc::clone(self), Arc::clone(&answers));
            let (key, value) = (key.to_owned(), value.to_owned());
            readers.spawn(async move {
                let (reads, unread) = match node.clients_that_show(&key, &value).await {
                    Ok(clients) => {
                        this.at_node(node.name.as_str().into(), &clients, answers, concurrency).await
                    }
                    Err(unread) => (Vec::new(), Some(unread)),
                };
                (reads, unread.map(|unread| (node.name, unread)))
            });
        }
        let (reads, unread): (Vec<_>, Vec<_>) = readers.join_all().await.into_iter().unzip();
        let reads: Vec<Read> = reads.into_iter().flatten().collect();
        let mut unread: Vec<_> = unread.into_iter().flatten().collect();
        unread.sort_unstable();
        let integrity_errors = reads.iter().filter(|read| !read.is_intact).count() as u64;
        let mut events: Vec<Event> = reads.into_iter().flat_map(|read| [read.invocation, read.end]).collect();
        events.sort_by_key(|event| event.time);
        let reads = FinalReads { events, unread: Vec::new(), integrity_errors };
        (reads, unread)
    }

    async fn at_node(
        self: Arc<Self>,
        name: Arc<str>,
        clients: &ServedClients,
        answers: Arc<Vec<(u64, Event)>>,
        concurrency: u64,
    ) -> (Vec<Read>, Option<Unread>) {
        let (next, differences) = (Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0)));
        let mut readers = JoinSet::new();
        for _ in 0..concurrency.min(self.keys.len() as u64) {
            let (this, clients, process) = (Arc::clone(&self), clients.clone(), self.new_process());
            let (name, answers) = (Arc::clone(&name), Arc::clone(&answers));
            let (next, differences) = (Arc::clone(&next), Arc::clone(&differences));
            readers.spawn(async move {
                let (mut reads, mut unanswered) = (Vec::new(), 0);
                while differences.load(Ordering::Relaxed) < DIFFERENCES_MAX
                    && let Some((number, expected)) = answers.get(next.fetch_add(1, Ordering::Relaxed))
                {
                    if expected.node.as_deref() == Some(&*name) {
                        continue;
                    }
                    match this.compare(&clients, process, *number, expected).await {
                        Err(NoAnswer) => {
                            differences.store(DIFFERENCES_MAX, Ordering::Relaxed);
                            unanswered += 1;
                        }
                        // For an absent key, a node may return its current index, on which nodes need not agree.
                        Ok(Some(read)) if read.end.value == expected.value => {
                            reads.extend((read.end.index == expected.index).then_some(read));
                        }
                        Ok(other) => {
                            differences.fetch_add(1, Ordering::Relaxed);
                            reads.extend(other);
                        }
                    }
                }
                (reads, unanswered)
            });
        }
        let (reads, unanswered): (Vec<_>, Vec<usize>) = readers.join_all().await.into_iter().unzip();
        let skipped = answers.len().saturating_sub(next.load(Ordering::Relaxed));
        let unread = skipped + unanswered.into_iter().sum::<usize>();
        let reads = reads.into_iter().flatten().collect();
        (reads, (unread > 0).then_some(Unread::Keys(unread)))
    }

    /// Reads a key at a node until the node returns the `expected` value. Another value is only returned if it persists, and if the cluster
    /// still has the expected one afterwards: a write of unknown outcome may take effect at any time.
    async fn compare(
        &self,
        node: &ServedClients,
        process: u64,
        number: u64,
        expected: &Event,
    ) -> Result<Option<Read>, NoAnswer> {
        let client =
            if number.is_multiple_of(KEYS_PER_STRONG_READ) { &node.strongest } else { &node.weakest };
        let first = self.read_once(client, process, number).await;
        if let Some(read) = first.filter(|read| read.end.value == expected.value) {
            return Ok(Some(read));
        }
        let (mut deadline, mut other) = (Instant::now() + ANSWER_TIME, None);
        while Instant::now() < deadline {
            match self.read_once(&node.strongest, process, number).await {
                Some(read) if read.end.value == expected.value => return Ok(Some(read)),
                Some(read) if other.is_none() => {
                    (deadline, other) = (Instant::now() + CATCH_UP_TIME, Some(read))
                }
                read => other = read.or(other),
            }
            sleep(READ_PAUSE).await;
        }
        let other = other.ok_or(NoAnswer)?;
        let again = self.read_once(&self.client, process, number).await.ok_or(NoAnswer)?;
        Ok((again.end.value == expected.value).then_some(other))
    }

    async fn read_once(&self, client: &Client, process: u64, number: u64) -> Option<Read> {
        let (call, template) = self.read_of(process, number);
        let mut invocation = template.invocation();
        invocation.time = self.clock.now();
        let result = client.execute(&call, Instant::now() + self.timeout).await;
        let (mut end, is_intact) = template.completion(&result, &self.workload);
        end.time = self.clock.now();
        (end.kind == EventKind::Ok).then_some(Read { invocation, end, is_intact })
    }

    fn read_of(&self, process: u64, number: u64) -> (Call, EventTemplate) {
        let key = self.workload.key(number);
        let call = Call::Get { key };
        let template = EventTemplate::of(process, &call, &self.workload);
        (call, template.expect("a read has one key"))
    }

    fn new_process(&self) -> u64 {
        self.next_process.fetch_add(1, Ordering::Relaxed)
    }
}

/// Two of the clients that a node serves, by the strength of their reads. They may be the same.
#[derive(Clone)]
struct ServedClients {
    strongest: Client,
    weakest: Client,
}

/// A key could not be compared.
struct NoAnswer;

/// A read with an answer.
struct Read {
    invocation: Event,
    end: Event,
    is_intact: bool,
}

impl NodeReader {
    /// The clients that get this value of a key from the node.
    async fn clients_that_show(&self, key: &str, value: &str) -> Result<ServedClients, Unread> {
        let began = Instant::now();
        while began.elapsed() < CATCH_UP_TIME {
            let (mut serves, mut current) = (false, Vec::new());
            for client in &self.clients {
                let result = client.get(key, Instant::now() + READ_TIMEOUT).await;
                match result.answer() {
                    Some(Answer::Read { value: Some(read), .. }) if read == value => {
                        current.push(client.clone())
                    }
                    answer => serves |= answer.is_some(),
                }
            }
            if let Some((strongest, weakest)) = current.first().cloned().zip(current.pop()) {
                return Ok(ServedClients { strongest, weakest });
            }
            if !serves {
                return Err(Unread::NoReads);
            }
            sleep(READ_PAUSE).await;
        }
        Err(Unread::Behind)
    }
}

fn lock<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use record::Value;
    use stores::null::Null;
    use stores::target::{Malformed, NodeStatus, Reply, Target};

    use super::*;
    use crate::client::ClientOptions;
    use crate::workload::WorkloadConfig;

    /// A store in this process that answers each read after a delay.
    #[derive(Debug)]
    struct Store(Mutex<BTreeMap<String, String>>, Duration);

    impl Target for Store {
        fn scheme(&self) -> &'static str {
            "test"
        }

        fn answer<'a>(&self, call: &Call, _: &'a [u8]) -> Result<Reply<'a>, Malformed> {
            let Call::Get { key } = call else {
                return Err(Malformed("only reads are expected".to_owned()));
            };
            std::thread::sleep(self.1);
            let value = lock(&self.0).get(&**key).cloned();
            Ok(Reply { answer: Answer::Read { value, index: 0 }, node: "", term: None })
        }

        fn probed(&self, body: &[u8]) -> Result<NodeStatus, Malformed> {
            Null.probed(body)
        }

        fn is_in_process(&self) -> bool {
            true
        }
    }

    fn workload() -> Arc<Workload> {
        Arc::new(Workload::new(WorkloadConfig::default(), 1).unwrap())
    }

    /// A store in which each key has the value of the write with this number, and the key `last` has this value.
    fn store(writes: [u64; 2], last: &str, delay: Duration) -> (Arc<Store>, Client) {
        let keys = ["k0", "k1"].into_iter().zip(writes);
        let values = keys.map(|(key, number)| (key.to_owned(), workload().value(number, key).0));
        let values = values.chain([("last".to_owned(), last.to_owned())]).collect();
        let store = Arc::new(Store(Mutex::new(values), delay));
        let client = Client::of::<&str>(store.clone(), &[], ClientOptions::default()).unwrap();
        (store, client)
    }

    #[test]
    fn only_many_keys_are_multiplexed_and_a_slow_store_gets_no_more_than_in_its_load() {
        let multiplexed = [10, 1024, 4096, 1 << 20].map(|keys| ReadPace::Multiplexed.limits(keys).0);
        assert_eq!(multiplexed, [16, 16, 64, 128]);
        let slow = |clients, millis| {
            let timeout = Duration::from_millis(millis);
            ReadPace::Slow { clients, timeout }.limits(1 << 20)
        };
        assert_eq!(slow(2, 5000), (2, Duration::from_secs(5)));
        assert_eq!(slow(300, 10), ReadPace::Usual.limits(1 << 20));
    }

    #[tokio::test]
    async fn the_time_grows_with_the_keys() {
        let (_, client) = store([1, 2], "", Duration::from_millis(5));
        for (idle_timeout, is_complete) in [(Duration::ZERO, false), (Duration::from_secs(60), true)] {
            let reads = ReadBack::new(
                client.clone(),
                workload(),
                (0..100).collect(),
                RunClock::start(),
                0,
                ReadPace::Usual,
            );
            let deadline = Instant::now() + Duration::from_millis(400);
            assert_eq!(reads.through_cluster(deadline, idle_timeout).await.unread.is_empty(), is_complete);
        }
    }

    #[tokio::test]
    async fn only_a_node_that_has_diverged_gets_another_value_into_the_history() {
        let (cluster, client) = store([1, 2], "final", Duration::ZERO);
        let reads = ReadBack::new(client, workload(), vec![0, 1], RunClock::start(), 0, ReadPace::Usual);
        let deadline = Instant::now() + Duration::from_secs(60);
        assert_eq!(reads.through_cluster(deadline, Duration::ZERO).await.events.len(), 4);
        // A write of unknown outcome takes effect.
        lock(&cluster.0).insert("k1".to_owned(), workload().value(3, "k1").0);
        let nodes = [([1, 3], "final"), ([8, 8], "earlier"), ([9, 3], "final")];
        let nodes = nodes.map(|(writes, last)| NodeReader {
            name: "n".to_owned(),
            clients: vec![store(writes, last, Duration::ZERO).1],
        });
        let (reads, unread) = reads.at_nodes(nodes.into(), "last", "final").await;
        assert_eq!(unread, [("n".to_owned(), Unread::Behind)]);
        let ends = reads.events.into_iter().filter(|event| event.kind == EventKind::Ok);
        let values: Vec<Value> = ends.map(|event| event.value).collect();
        assert_eq!(values, ["v1", "v9"].map(|name| Value::One(name.to_owned())));
    }

    #[tokio::test]
    async fn a_weak_read_that_differs_is_left_to_the_strong_one() {
        let client = |writes| store(writes, "final", Duration::ZERO).1;
        let reads =
            ReadBack::new(client([1, 2]), workload(), vec![0, 1], RunClock::start(), 0, ReadPace::Usual);
        reads.through_cluster(Instant::now() + Duration::from_secs(60), Duration::ZERO).await;
        let node = NodeReader { name: "n".to_owned(), clients: vec![client([1, 9]), client([7, 8])] };
        let events = reads.at_nodes(vec![node], "last", "final").await.0.events.into_iter();
        let values =
            Vec::from_iter(events.filter(|event| event.kind == EventKind::Ok).map(|event| event.value));
        assert_eq!(values, ["v1", "v9"].map(|name| Value::One(name.to_owned())));
    }
}
