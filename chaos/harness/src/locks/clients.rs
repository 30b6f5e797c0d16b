//! Each client tries a random lock. If it gets it, it releases it after a while, or abandons it like a client that has crashed.
//! Every second owner that abandons a lock has only stalled: it outlives its TTL, and then releases the lock.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use engine::clock::nanos;
use loadgen::RunClock;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use record::{Function, Nanos};
use stores::target::{Acquisition, LockClient, LockError, LockOptions};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use super::{LockOperation, LockOutcome};
use crate::clients::roaming::{ClientKind, Roaming};
use crate::scenario::{Locks, Scenario};
use crate::testbed::Service;

/// The pause before each acquire.
const PAUSE_MS: std::ops::Range<u64> = 20..80;
/// How often a client leaves a node that answers. Otherwise all would stay with a deposed leader, and none would meet its successor.
const ROAMING: f64 = 0.03;
/// When an owner that has stalled releases its lock, in TTLs after the grant. By then, the next owner usually holds it.
const STALL_TTLS: f64 = 1.5;

/// The running clients. Dropping them stops them.
pub(crate) struct LockClients {
    tasks: JoinSet<()>,
    log: Log,
    clock: RunClock,
}

#[derive(Clone, Default)]
struct Log(Arc<Mutex<Vec<LockOperation>>>);

impl Log {
    fn operations(&self) -> MutexGuard<'_, Vec<LockOperation>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LockClients {
    /// Starts the clients of the scenario, if it has any. They use the endpoints of the load, and so its proxies.
    pub(crate) fn start(scenario: &Scenario, service: &Service, clock: RunClock, seed: u64) -> LockClients {
        let mut clients = LockClients {
            tasks: JoinSet::new(),
            log: Log::default(),
            clock,
        };
        let Some((locks, _)) = scenario.locks() else {
            return clients;
        };
        let options = LockOptions {
            ttl: locks.ttl(&scenario.cluster.target),
            timeout: scenario.workload.timeout.0,
            security: service.client_security(),
        };
        for number in 0..locks.clients.value {
            let connect = |endpoint: &str| {
                let client = service.target.locks(endpoint, &options);
                client.expect("a store file with `locks` has a client for them")
            };
            let client = Client {
                number,
                nodes: Roaming::new(&service.nodes, number, connect),
                options: options.clone(),
                log: clients.log.clone(),
                clock,
            };
            let rng = ClientKind::Locks.rng(seed, number);
            clients.tasks.spawn(client.compete(locks.clone(), rng));
        }
        clients
    }

    /// Lends the operations so far.
    pub(crate) fn with_operations<T>(&self, read: impl FnOnce(&[LockOperation]) -> T) -> T {
        read(&self.log.operations())
    }

    /// Stops the clients, and returns their operations in order of invocation.
    pub(crate) async fn finish(mut self) -> Vec<LockOperation> {
        self.tasks.shutdown().await;
        let (mut operations, now) = (std::mem::take(&mut *self.log.operations()), self.clock.now());
        for operation in &mut operations {
            operation.completed = operation.completed.min(now);
        }
        operations
    }
}

struct Client {
    number: u32,
    nodes: Roaming<Box<dyn LockClient>>,
    options: LockOptions,
    log: Log,
    clock: RunClock,
}

impl Client {
    async fn compete(mut self, locks: Locks, mut rng: ChaCha8Rng) {
        // A fixed share instead of chance, beginning with the first grant, so that a short run tests expiry too.
        let (mut abandon_percent, mut abandoned) = (99, 0_u32);
        let mut stalled = VecDeque::<(Nanos, String, String)>::new();
        for attempt in 1_u64.. {
            sleep(Duration::from_millis(rng.random_range(PAUSE_MS))).await;
            if stalled
                .front()
                .is_some_and(|(until, ..)| *until <= self.clock.now())
                && let Some((_, name, owner)) = stalled.pop_front()
            {
                self.release(&name, &owner).await;
            }
            if rng.random_bool(ROAMING) {
                self.nodes.move_at_random(&mut rng);
            }
            let name = format!("whitewater-lock-{}", rng.random_range(0..locks.names.value));
            let owner = format!("c{}-{attempt}", self.number);
            let LockOutcome::Granted { ttl, .. } = self.attempt(Function::Acquire, &name, &owner).await
            else {
                continue;
            };
            abandon_percent = abandon_percent % 100 + u32::from(locks.abandon.0);
            if abandon_percent < 100 {
                sleep(locks.hold.0).await;
                self.release(&name, &owner).await;
                continue;
            }
            abandoned += 1;
            if (abandoned + self.number).is_multiple_of(2) {
                let stall = (ttl as f64 * STALL_TTLS) as Nanos;
                stalled.push_back((self.clock.now().saturating_add(stall), name, owner));
            }
        }
    }

    /// Releases a lock at the first node that does not reject the request.
    async fn release(&mut self, name: &str, owner: &str) {
        for _ in 0..self.nodes.node_count() {
            let outcome = self.attempt(Function::Release, name, owner).await;
            if !matches!(outcome, LockOutcome::Fail { .. }) {
                break;
            }
        }
    }

    /// Executes and records an operation, and moves on to the next node after an error.
    async fn attempt(&mut self, f: Function, name: &str, owner: &str) -> LockOutcome {
        let index = self.record_invocation(f, name, owner);
        let result = timeout(self.options.timeout, self.send(f, name, owner)).await;
        let result =
            result.unwrap_or_else(|_| Err(LockError::Unknown("no answer before the deadline".to_owned())));
        let outcome = result.unwrap_or_else(|error| {
            self.nodes.move_to_next();
            match error {
                LockError::Failed(error) => LockOutcome::Fail { error },
                LockError::Unknown(error) => LockOutcome::Unknown { error },
            }
        });
        let operation = &mut self.log.operations()[index];
        (operation.completed, operation.outcome) = (self.clock.now(), outcome.clone());
        outcome
    }

    fn record_invocation(&self, f: Function, name: &str, owner: &str) -> usize {
        let mut operations = self.log.operations();
        operations.push(LockOperation {
            client: self.number,
            f,
            name: name.to_owned(),
            owner: owner.to_owned(),
            node: self.nodes.name().to_owned(),
            invoked: self.clock.now(),
            completed: Nanos::MAX,
            outcome: LockOutcome::Unknown {
                error: "the load has ended".to_owned(),
            },
        });
        operations.len() - 1
    }

    async fn send(&self, f: Function, name: &str, owner: &str) -> Result<LockOutcome, LockError> {
        let node = self.nodes.connection();
        if f == Function::Release {
            return Ok(if node.release(name, owner).await? {
                LockOutcome::Released
            } else {
                LockOutcome::NotHeld
            });
        }
        Ok(match node.acquire(name, owner).await? {
            Acquisition::Granted { token, ttl } => LockOutcome::Granted {
                token,
                ttl: nanos(ttl.unwrap_or(self.options.ttl)),
            },
            Acquisition::Refused { holder } => LockOutcome::Refused { holder },
        })
    }
}
