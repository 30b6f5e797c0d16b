//! The clients start their transactions at the same moments: at an even rate, hardly any would overlap. None is repeated, since a retry
//! with the same elements would hide a read of the attempt that failed.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use engine::clock::nanos;
use loadgen::RunClock;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use record::EventKind;
use record::transaction::{Step, TransactionEvent};
use stores::store::Guarantees;
use stores::target::{TransactionClient, TransactionError, TransactionOptions};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::generator::{Generator, final_append};
use super::{Transaction, may_read_old_snapshots};
use crate::clients::roaming::{ClientKind, Roaming};
use crate::monitor::Monitor;
use crate::scenario::{At, Scenario, Transactions};
use crate::testbed::Service;

/// How often a client leaves a node that commits. Otherwise all would stay with a deposed leader, and none would meet its successor.
const ROAMING: f64 = 0.02;
/// A client leaves a node that has committed for it after so many errors in a row. A client program reports conflicts as errors too.
const ERRORS_MAX: u32 = 4;
/// The pause after a final read has failed.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// The clients of a run. Dropping them stops them.
pub(crate) struct TransactionClients {
    tasks: JoinSet<()>,
    /// It reads the keys after the load; `None` if the scenario has no transactions.
    reader: Option<Client>,
}

/// What the clients share.
struct Shared {
    generator: Generator,
    transactions: Vec<Transaction>,
    /// The number of the next process. A client becomes a new one after an unknown outcome, as in Jepsen.
    processes: u64,
}

impl TransactionClients {
    /// Starts the clients of the scenario, if it has any. They use the endpoints of the load, and so its proxies.
    pub(crate) fn start(
        scenario: &Scenario,
        service: &Service,
        monitor: &Monitor,
        clock: RunClock,
        seed: u64,
    ) -> TransactionClients {
        let mut tasks = JoinSet::new();
        let Some(workload) = scenario.workload.transactions.as_deref() else {
            return TransactionClients { tasks, reader: None };
        };
        let options = TransactionOptions {
            timeout: scenario.workload.timeout.0,
            security: service.client_security(),
        };
        let clients = workload.clients.value;
        let shared = Arc::new(Mutex::new(Shared {
            generator: Generator::new(workload, seed),
            transactions: Vec::new(),
            processes: u64::from(clients) + 1,
        }));
        let connect = |endpoint: &str| {
            let client = service.target.transactions(endpoint, &options);
            client.expect("the store has been admitted with transactions")
        };
        let client = |number: u32| Client {
            process: number.into(),
            nodes: Roaming::new(&service.nodes, number, connect),
            errors_left: 0,
            timeout: options.timeout,
            steps_max: workload.steps.value as usize,
            shared: Arc::clone(&shared),
            clock,
        };
        for number in 0..clients {
            let rng = ClientKind::Transactions.rng(seed, number);
            tasks.spawn(client(number).run(workload.clone(), monitor.clone(), rng));
        }
        TransactionClients {
            tasks,
            reader: Some(client(clients)),
        }
    }

    /// Ends the load. The outcomes of its open transactions stay unknown.
    pub(crate) async fn stop(&mut self) {
        self.tasks.shutdown().await;
    }

    /// Reads every key that was ever in use. Gives up after `limit` without a commit. If the store may give a reader an old snapshot, each
    /// read follows an append to its key.
    pub(crate) async fn read_back(&mut self, limit: Duration, guarantees: &Guarantees) {
        let Some(reader) = &mut self.reader else { return };
        let reads = reader.shared().generator.final_reads();
        let appends = may_read_old_snapshots(guarantees);
        for reads in reads.chunks(reader.steps_max.div_ceil(1 + usize::from(appends))) {
            let deadline = Instant::now() + limit;
            for attempt in 0.. {
                let steps = reads.iter().flat_map(|read| {
                    let append = appends.then(|| final_append(read.key(), attempt));
                    append.into_iter().chain([read.clone()])
                });
                if reader.attempt(steps.collect(), true).await {
                    break;
                }
                if Instant::now() > deadline {
                    return;
                }
                reader.leave_failing_node();
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// All transactions, in order of invocation.
    pub(crate) fn into_history(self) -> Vec<Transaction> {
        let all = self
            .reader
            .map(|reader| std::mem::take(&mut reader.shared().transactions));
        all.unwrap_or_default()
    }

    pub(crate) fn log(&self) -> TransactionLog {
        TransactionLog(self.reader.as_ref().map(|reader| Arc::clone(&reader.shared)))
    }
}

/// What running clients have done. Unlike them, it can be shared between threads.
pub(crate) struct TransactionLog(Option<Arc<Mutex<Shared>>>);

impl TransactionLog {
    /// Lends the transactions so far.
    pub(crate) fn with_transactions<T>(&self, read: impl FnOnce(&[Transaction]) -> T) -> T {
        match &self.0 {
            Some(shared) => read(&shared.lock().unwrap_or_else(PoisonError::into_inner).transactions),
            None => read(&[]),
        }
    }
}

struct Client {
    process: u64,
    nodes: Roaming<Box<dyn TransactionClient>>,
    /// The errors that the client still takes from the node in use.
    errors_left: u32,
    timeout: Duration,
    steps_max: usize,
    shared: Arc<Mutex<Shared>>,
    clock: RunClock,
}

impl Client {
    async fn run(mut self, workload: Transactions, monitor: Monitor, mut rng: ChaCha8Rng) {
        let period = nanos(workload.period());
        loop {
            sleep(Duration::from_nanos(period - self.clock.now() % period)).await;
            if monitor.load_shape().stops_writes() {
                continue;
            }
            match workload.at.value {
                At::EachNode => {}
                At::Node(number) => self.nodes.move_to(usize::from(number) - 1),
                At::Leader => {
                    if let Some(leader) = monitor.leader() {
                        self.nodes.move_to(leader);
                    }
                }
                At::Any if rng.random_bool(ROAMING) => {
                    self.nodes.move_at_random(&mut rng);
                    self.errors_left = 0;
                }
                At::Any => {}
            }
            let steps = self.shared().generator.next();
            if !self.attempt(steps, false).await && workload.at.value == At::Any {
                self.leave_failing_node();
            }
        }
    }

    fn leave_failing_node(&mut self) {
        if self.errors_left == 0 {
            self.nodes.move_to_next();
        }
    }

    /// Runs and records a transaction. Returns whether it has committed.
    async fn attempt(&mut self, steps: Vec<Step>, is_final: bool) -> bool {
        let (process, clock, node) = (self.process, self.clock, self.nodes.name().to_owned());
        let event = |kind, steps| TransactionEvent {
            is_final,
            node: Some(node.clone()),
            ..TransactionEvent::new(process, kind, clock.now(), steps)
        };
        let index = {
            let all = &mut self.shared().transactions;
            all.push(Transaction {
                invocation: event(EventKind::Invoke, steps.clone()),
                completion: None,
            });
            all.len() - 1
        };
        let result = self.nodes.connection_mut().execute(&steps, self.timeout).await;
        self.errors_left = match result {
            Ok(_) | Err(TransactionError::Conflict(_)) => ERRORS_MAX,
            Err(TransactionError::Failed(_)) => self.errors_left.saturating_sub(1),
            Err(TransactionError::Unknown(_)) => 0,
        };
        let (kind, steps, error) = match result {
            Ok(steps) => (EventKind::Ok, steps, None),
            Err(TransactionError::Conflict(error) | TransactionError::Failed(error)) => {
                (EventKind::Fail, steps, Some(error))
            }
            Err(TransactionError::Unknown(error)) => (EventKind::Info, steps, Some(error)),
        };
        let shared = Arc::clone(&self.shared);
        let mut shared = shared.lock().unwrap_or_else(PoisonError::into_inner);
        shared.transactions[index].completion = Some(TransactionEvent {
            error,
            ..event(kind, steps)
        });
        if kind == EventKind::Info {
            self.process = shared.processes;
            shared.processes += 1;
        }
        kind == EventKind::Ok
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
