//! Records a history in memory, from several threads.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use record::{Event, EventKind, Function, MISMATCH, Nanos, Value};

use super::History;

/// Records the requests of clients and the responses of the store.
///
/// ```
/// use checker::history::Recorder;
/// use checker::{CheckStatus, check_linearizable};
///
/// let store = std::sync::Mutex::new(None);
/// let recorder = Recorder::new();
/// std::thread::scope(|scope| {
///     for value in 1..=3 {
///         let mut client = recorder.client();
///         let store = &store;
///         scope.spawn(move || {
///             let write = client.write("x", value);
///             *store.lock().unwrap() = Some(value);
///             write.ok();
///
///             let read = client.read("x");
///             let answer = *store.lock().unwrap();
///             read.ok(answer);
///         });
///     }
/// });
/// let check = check_linearizable(&recorder.history());
/// assert_eq!(check.status, CheckStatus::Pass, "{}", check.detail);
/// ```
///
/// Every client has its own log, so recording adds no synchronisation between threads that could hide a race.
#[derive(Debug)]
pub struct Recorder {
    started: Instant,
    logs: Mutex<Vec<Log>>,
    next_process: Arc<AtomicU64>,
}

/// The events of one client.
type Log = Arc<Mutex<Vec<Event>>>;

impl Recorder {
    /// Starts the clock of a new history.
    #[expect(clippy::new_without_default, reason = "it starts a clock, which a default should not do")]
    pub fn new() -> Recorder {
        Recorder { started: Instant::now(), logs: Mutex::default(), next_process: Arc::default() }
    }

    /// Adds a client, which has at most one open operation. Each thread or task needs its own client.
    pub fn client(&self) -> Client {
        let log = Log::default();
        lock(&self.logs).push(Arc::clone(&log));
        Client {
            process: self.next_process.fetch_add(1, Ordering::Relaxed),
            next_process: Arc::clone(&self.next_process),
            started: self.started,
            last_end: 0,
            log,
        }
    }

    /// The history so far. Clients may still be active: the outcome of their open operations is unknown.
    pub fn history(&self) -> History {
        let logs = lock(&self.logs);
        // All logs are locked together. Otherwise the history could contain a read without the write that it observed.
        let logs: Vec<_> = logs.iter().map(|log| lock(log)).collect();
        let mut events: Vec<Event> = logs.iter().flat_map(|log| log.iter().cloned()).collect();
        drop(logs);
        // The sort is stable, so it keeps the order of the events of each client.
        events.sort_by_key(|event| event.time);
        History::new(&events).expect("a client has at most one open operation, and its clock is monotonic")
    }
}

/// A client of the store under test. Begin each operation before the call to the store, and end it after the call.
#[derive(Debug)]
pub struct Client {
    process: u64,
    next_process: Arc<AtomicU64>,
    started: Instant,
    last_end: Nanos,
    log: Log,
}

impl Client {
    /// Begins to read a key: one value, or all elements of a list or set.
    pub fn read(&mut self, key: impl ToString) -> PendingRead<'_> {
        PendingRead(self.begin(Function::Read, key, Value::Absent))
    }

    /// Begins to write a value.
    pub fn write(&mut self, key: impl ToString, value: impl ToString) -> PendingWrite<'_> {
        PendingWrite(self.begin(Function::Write, key, Value::One(value.to_string())))
    }

    /// Begins to delete a key.
    pub fn delete(&mut self, key: impl ToString) -> PendingWrite<'_> {
        PendingWrite(self.begin(Function::Delete, key, Value::Absent))
    }

    /// Begins to replace `expected` by `new`. `None::<&str>` expects that the key does not exist.
    pub fn compare_and_swap(
        &mut self,
        key: impl ToString,
        expected: Option<impl ToString>,
        new: impl ToString,
    ) -> PendingSwap<'_> {
        let expected = expected.map(|expected| expected.to_string());
        PendingSwap(self.begin(Function::Cas, key, Value::Pair(expected, Some(new.to_string()))))
    }

    /// Begins to append to a list or a text.
    pub fn append(&mut self, key: impl ToString, element: impl ToString) -> PendingWrite<'_> {
        PendingWrite(self.begin(Function::Append, key, Value::One(element.to_string())))
    }

    /// Begins to add an element to a set, or an amount to a counter.
    pub fn add(&mut self, key: impl ToString, element: impl ToString) -> PendingWrite<'_> {
        PendingWrite(self.begin(Function::Add, key, Value::One(element.to_string())))
    }

    /// Begins to acquire a mutex.
    pub fn acquire(&mut self, key: impl ToString) -> PendingWrite<'_> {
        PendingWrite(self.begin(Function::Acquire, key, Value::Absent))
    }

    /// Begins to release a mutex.
    pub fn release(&mut self, key: impl ToString) -> PendingWrite<'_> {
        PendingWrite(self.begin(Function::Release, key, Value::Absent))
    }

    fn begin(&mut self, f: Function, key: impl ToString, value: Value) -> Pending<'_> {
        let mut event = Event::bare(self.process, EventKind::Invoke, f, key.to_string(), value, self.now());
        // On a coarse clock, this time may equal the end of the last operation. Then the two would count as concurrent.
        while event.time == self.last_end {
            event.time = self.now();
        }
        lock(&self.log).push(event.clone());
        Pending { client: self, event }
    }

    fn now(&self) -> Nanos {
        self.started.elapsed().as_nanos() as Nanos
    }
}

/// An open read. If it is dropped, its outcome is unknown.
#[must_use = "record the response of the store"]
#[derive(Debug)]
pub struct PendingRead<'a>(Pending<'a>);

impl PendingRead<'_> {
    /// The store returned this value; `None` if the key is absent.
    pub fn ok(self, value: Option<impl ToString>) {
        let value = value.map_or(Value::Absent, |value| Value::One(value.to_string()));
        self.0.complete_with(EventKind::Ok, value);
    }

    /// The store returned all elements of a list or set.
    pub fn ok_elements(self, elements: impl IntoIterator<Item = impl ToString>) {
        let elements = elements.into_iter().map(|element| element.to_string());
        self.0.complete_with(EventKind::Ok, Value::List(elements.collect()));
    }
}

/// An open write. If it is dropped, its outcome is unknown: it may take effect at any later time, or never.
#[must_use = "record the response of the store"]
#[derive(Debug)]
pub struct PendingWrite<'a>(Pending<'a>);

impl PendingWrite<'_> {
    /// The store acknowledged the write.
    pub fn ok(self) {
        self.0.complete(EventKind::Ok);
    }

    /// The write did not take effect and never will. After a timeout that is not certain: drop the write instead.
    pub fn fail(self) {
        self.0.complete(EventKind::Fail);
    }
}

/// An open compare-and-swap. If it is dropped, its outcome is unknown, like that of a [`PendingWrite`].
#[must_use = "record the response of the store"]
#[derive(Debug)]
pub struct PendingSwap<'a>(Pending<'a>);

impl PendingSwap<'_> {
    /// The store replaced the value.
    pub fn ok(self) {
        self.0.complete(EventKind::Ok);
    }

    /// The store found another value than expected; `None` if the key is absent. This counts as a read of that value.
    pub fn mismatch(mut self, found: Option<impl ToString>) {
        let new = match &self.0.event.value {
            Value::Pair(_, new) => new.clone(),
            _ => None,
        };
        self.0.event.error = Some(MISMATCH.to_owned());
        let found = found.map(|found| found.to_string());
        self.0.complete_with(EventKind::Fail, Value::Pair(found, new));
    }

    /// The compare-and-swap did not take effect and never will, for another reason or without reporting the value that was found.
    pub fn fail(self) {
        self.0.complete(EventKind::Fail);
    }
}

/// An open operation.
#[derive(Debug)]
struct Pending<'a> {
    client: &'a mut Client,
    /// The invocation; after the end, the completion.
    event: Event,
}

impl Pending<'_> {
    fn complete_with(mut self, kind: EventKind, value: Value) {
        self.event.value = value;
        self.complete(kind);
    }

    fn complete(mut self, kind: EventKind) {
        self.event.kind = kind;
    }
}

/// Records the completion.
impl Drop for Pending<'_> {
    fn drop(&mut self) {
        let client = &mut *self.client;
        if self.event.kind == EventKind::Invoke {
            self.event.kind = EventKind::Info;
            // The operation may still take effect, and a process has only one open operation. So the client continues as a new process.
            client.process = client.next_process.fetch_add(1, Ordering::Relaxed);
        }
        self.event.time = client.now();
        client.last_end = self.event.time;
        lock(&client.log).push(self.event.clone());
    }
}

/// Locks a mutex even if it is poisoned: a log is consistent after every push.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
