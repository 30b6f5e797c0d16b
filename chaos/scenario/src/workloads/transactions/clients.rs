//! The clients start their transactions at the same moments: at an even rate, hardly any would overlap. None is repeated, since a retry
//! with the same elements would hide a read of the attempt that failed.
//!
//! A store that promises no real-time order may give a final read an old snapshot, which would look like a loss. On such a store, each
//! final read therefore follows an append to its key.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use engine::clock::{RunClock, nanos};
use rand_chacha::ChaCha8Rng;
use record::EventKind;
use record::transaction::{Step, TransactionEvent};
use stores::room::RoomAlarm;
use stores::target::{TransactionClient, TransactionError, TransactionOptions};
use stores::wire::RpcStatus;
use tokio::time::{Instant, sleep};

use super::generator::{Generator, final_append};
use super::{Transaction, Transactions, may_read_old_snapshots};
use crate::monitor::Monitor;
use crate::syntax::At;
use crate::workloads::Rehearsal;
use crate::workloads::clients::{Launch, Log};
use crate::workloads::roaming::Roaming;

/// How often a client leaves a node that commits. Otherwise all would stay with a deposed leader, and none would meet its successor.
const ROAMING: f64 = 0.02;
/// A client leaves a node that has committed for it after so many errors in a row. A client program reports conflicts as errors too.
const ERRORS_MAX: u32 = 4;
/// The pause after a final read has failed.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

/// What the clients share.
struct Shared {
    generator: Generator,
    /// The number of the next process. A client becomes a new one after an unknown outcome, as in Jepsen.
    processes: u64,
}

pub(super) fn start(workload: &Transactions, mut launch: Launch<'_, Transaction>) {
    let (start, log, clients) = (launch.start, launch.log.clone(), workload.clients.value);
    let options =
        TransactionOptions { timeout: start.plan.timeout, security: start.service.client_security() };
    let shared = Arc::new(Mutex::new(Shared {
        generator: Generator::new(workload, start.seed, start.keys.clone()),
        processes: u64::from(clients) + 1,
    }));
    let connect = |endpoint: &str| {
        let client = start.service.target.transactions(endpoint, &options);
        client.expect("the store has been admitted with transactions")
    };
    let client = |number: u32| Client {
        process: number.into(),
        nodes: Roaming::new(start.service, number, connect),
        errors_left: 0,
        timeout: options.timeout,
        shared: Arc::clone(&shared),
        log: log.clone(),
        clock: start.clock,
        room_alarm: start.service.room_alarm.clone(),
    };
    for number in 0..clients {
        launch.spawn(client(number).run(workload.clone(), start.monitor.clone(), launch.rng(number)));
    }
    let (reader, steps_max) = (client(clients), workload.steps.value as usize);
    let appends = may_read_old_snapshots(start.guarantees);
    launch.finally(move |limit| Box::pin(reader.read_back(limit, steps_max, appends)));
}

/// Deletes lists, and then appends to them and reads them in one transaction.
pub(super) async fn rehearse(workload: &Transactions, rehearsal: Rehearsal<'_>) -> Result<(), String> {
    let Rehearsal { plan, service, keys } = rehearsal;
    let options = &TransactionOptions { timeout: plan.timeout, security: service.client_security() };
    let lists =
        Vec::from_iter((0..workload.keys.value.min(4)).map(|list| keys.name(format!("t-trial-{list}"))));
    let steps = &Vec::from_iter(lists.iter().flat_map(|key| {
        [
            Step::Append { key: key.clone(), element: "1".to_owned() },
            Step::Read { key: key.clone(), list: None },
        ]
    }));
    let attempt = |endpoint: String| async move {
        let mut client = service
            .target
            .transactions(&endpoint, options)
            .expect("the store has been admitted with transactions");
        let result = client.execute(steps, options.timeout).await;
        result.map(drop).map_err(
            |(TransactionError::Conflict(error)
             | TransactionError::Failed(error)
             | TransactionError::Unknown(error))| error,
        )
    };
    if !super::delete_lists(service, &lists).await {
        return Err("their lists could not be deleted".to_owned());
    }
    rehearsal.at_any_node(attempt).await
}

struct Client {
    process: u64,
    nodes: Roaming<Box<dyn TransactionClient>>,
    /// The errors that the client still takes from the node in use.
    errors_left: u32,
    timeout: Duration,
    shared: Arc<Mutex<Shared>>,
    log: Log<Transaction>,
    clock: RunClock,
    room_alarm: RoomAlarm,
}

impl Client {
    async fn run(mut self, workload: Transactions, monitor: Monitor, mut rng: ChaCha8Rng) {
        let period = nanos(workload.period());
        loop {
            sleep(Duration::from_nanos(period - self.clock.now() % period)).await;
            if monitor.load_shape().stops_writes() || self.room_alarm.has_rung() {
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
                At::Any if self.nodes.roam(ROAMING, &mut rng) => self.errors_left = 0,
                At::Any => {}
            }
            let steps = self.shared().generator.next();
            if !self.attempt(steps, false).await && workload.at.value == At::Any {
                self.leave_failing_node();
            }
        }
    }

    /// Reads every key that was ever in use. Gives up after `limit` without a commit. With `appends`, each read follows an append to its key,
    /// so that it cannot get an old snapshot.
    async fn read_back(mut self, limit: Duration, steps_max: usize, appends: bool) {
        let reads = self.shared().generator.final_reads();
        for reads in reads.chunks(steps_max.div_ceil(1 + usize::from(appends))) {
            let deadline = Instant::now() + limit;
            for attempt in 0.. {
                let steps = reads.iter().flat_map(|read| {
                    let append = appends.then(|| final_append(read.key(), attempt));
                    append.into_iter().chain([read.clone()])
                });
                if self.attempt(steps.collect(), true).await {
                    break;
                }
                if Instant::now() > deadline {
                    return;
                }
                self.leave_failing_node();
                sleep(RETRY_PAUSE).await;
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
        let position = self
            .log
            .invoke(|| Transaction { invocation: event(EventKind::Invoke, steps.clone()), completion: None });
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
        if let Some(error) = &error {
            self.room_alarm.hear(&RpcStatus::of_store(error));
        }
        self.log.complete(position, |one| {
            one.completion = Some(TransactionEvent { error, ..event(kind, steps) })
        });
        if kind == EventKind::Info {
            let mut shared = self.shared.lock().unwrap_or_else(PoisonError::into_inner);
            self.process = shared.processes;
            shared.processes += 1;
        }
        kind == EventKind::Ok
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
