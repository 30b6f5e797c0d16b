//! Each client tries a random lock. If it gets it, it releases it after a while, keeps it by renewals, or abandons it like a client that has
//! crashed. Every second owner that abandons a lock has only stalled: it outlives its TTL, and then goes on as if it still held the lock.

use std::time::Duration;

use engine::clock::{RunClock, nanos};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use record::Nanos;
use stores::target::{Acquisition, LockClient, LockError, LockOptions};
use tokio::time::{sleep, timeout};

use super::{LockOperation, LockOutcome, Locks, Verb};
use crate::workloads::Rehearsal;
use crate::workloads::clients::{Launch, Log};
use crate::workloads::roaming::Roaming;

/// The pause before each acquire.
const PAUSE_MS: std::ops::Range<u64> = 20..80;
/// How often a client leaves a node that answers. Otherwise all would stay with a deposed leader, and none would meet its successor.
const ROAMING: f64 = 0.03;
/// When an owner that has stalled goes on, in TTLs after the grant. By then, the next owner usually holds the lock.
const STALL_TTLS: f64 = 1.5;
/// An owner that keeps its lock renews it so often in each TTL, as the client of etcd does, and so often in all.
const RENEWALS_PER_TTL: u64 = 3;
const RENEWALS: u64 = 4;

pub(super) fn start(locks: &Locks, mut launch: Launch<'_, LockOperation>) {
    let (plan, service) = (launch.start.plan, launch.start.service);
    let options =
        LockOptions { ttl: locks.ttl(plan), timeout: plan.timeout, security: service.client_security() };
    for number in 0..locks.clients.value {
        let connect = |endpoint: &str| {
            let client = service.target.locks(endpoint, &options);
            client.expect("a store file with `locks` has a client for them")
        };
        let client = Client {
            number,
            nodes: Roaming::new(service, number, connect),
            options: options.clone(),
            abandons: Quota::new(locks.abandon.0.into(), number),
            renews: Quota::new(locks.renew(plan), number),
            later: Vec::new(),
            log: launch.log.clone(),
            clock: launch.start.clock,
            keys: launch.start.keys.clone(),
        };
        launch.spawn(client.compete(locks.clone(), launch.rng(number)));
    }
}

/// Acquires, renews and releases a lock.
pub(super) async fn rehearse(locks: &Locks, rehearsal: Rehearsal<'_>) -> Result<(), String> {
    let Rehearsal { plan, service, keys } = rehearsal;
    let options =
        &LockOptions { ttl: locks.ttl(plan), timeout: plan.timeout, security: service.client_security() };
    let attempt = |endpoint: String| async move {
        let client = service
            .target
            .locks(&endpoint, options)
            .expect("a store file with `locks` has a client for them");
        // An earlier attempt may still hold its lock.
        let (name, owner) = (&keys.name(format!("lock-trial-{:08x}", hosts::random() as u32)), "trial");
        let requests = async {
            client.acquire(name, owner).await?;
            if locks.renew(plan) > 0 {
                client.renew(name, owner).await?;
            }
            client.release(name, owner).await.map(drop)
        };
        let result =
            timeout(3 * options.timeout, requests).await.map_err(|_| "no answer before the deadline")?;
        result.map_err(|(LockError::Failed(error) | LockError::Unknown(error))| error)
    };
    rehearsal.at_any_node(attempt).await
}

/// Chooses a fixed share of some grants, beginning with the first. By chance, a short run might have none.
struct Quota {
    percent: u32,
    sum: u32,
    chosen: u32,
}

impl Quota {
    /// Neighbouring clients begin with different turns.
    fn new(percent: u32, client: u32) -> Quota {
        Quota { percent, sum: 99, chosen: client }
    }

    /// `None` unless the next grant is chosen; then whether its owner comes back to release the lock, as every second one does.
    fn next(&mut self) -> Option<bool> {
        self.sum = self.sum % 100 + self.percent;
        self.chosen += u32::from(self.sum >= 100);
        (self.sum >= 100).then_some(self.chosen.is_multiple_of(2))
    }
}

/// A request that an owner will make.
struct Later {
    at: Nanos,
    f: Verb,
    name: String,
    owner: String,
}

struct Client {
    number: u32,
    nodes: Roaming<Box<dyn LockClient>>,
    options: LockOptions,
    abandons: Quota,
    renews: Quota,
    /// The requests of one owner are in their order.
    later: Vec<Later>,
    log: Log<LockOperation>,
    keys: crate::workloads::KeyRegistry,
    clock: RunClock,
}

impl Client {
    async fn compete(mut self, locks: Locks, mut rng: ChaCha8Rng) {
        for attempt in 1..=u64::MAX {
            sleep(Duration::from_millis(rng.random_range(PAUSE_MS))).await;
            self.make_due_requests().await;
            self.nodes.roam(ROAMING, &mut rng);
            let name = self.keys.name(format!("whitewater-lock-{}", rng.random_range(0..locks.names.value)));
            let owner = format!("c{}-{attempt}", self.number);
            let LockOutcome::Granted { ttl, .. } = self.attempt(Verb::Acquire, &name, &owner).await else {
                continue;
            };
            let Some(requests) = self.plan_owner(ttl, nanos(locks.hold.0)) else {
                sleep(locks.hold.0).await;
                self.at_any_node(Verb::Release, &name, &owner).await;
                continue;
            };
            let now = self.clock.now();
            self.later.extend(requests.into_iter().map(|(after, f)| Later {
                at: now.saturating_add(after),
                f,
                name: name.clone(),
                owner: owner.clone(),
            }));
        }
    }

    /// The requests of the next owner, each with its time after the grant; `None` if it only holds its lock for a while.
    fn plan_owner(&mut self, ttl: Nanos, hold: Nanos) -> Option<Vec<(Nanos, Verb)>> {
        if let Some(comes_back) = self.abandons.next() {
            let stall = (ttl as f64 * STALL_TTLS) as Nanos;
            let renewal = (self.renews.percent > 0).then_some((stall, Verb::Renew));
            let requests = renewal.into_iter().chain([(stall, Verb::Release)]);
            return Some(requests.filter(|_| comes_back).collect());
        }
        let (releases, period) = (self.renews.next()?, ttl / RENEWALS_PER_TTL);
        let releases = releases || self.abandons.percent == 0;
        let renewals = (1..=RENEWALS).map(|number| (period.saturating_mul(number), Verb::Renew));
        let release = (period.saturating_mul(RENEWALS).saturating_add(hold), Verb::Release);
        Some(renewals.chain(releases.then_some(release)).collect())
    }

    async fn make_due_requests(&mut self) {
        let now = self.clock.now();
        for Later { f, name, owner, .. } in Vec::from_iter(self.later.extract_if(.., |one| one.at <= now)) {
            self.at_any_node(f, &name, &owner).await;
        }
    }

    /// Makes a request at the first node that does not reject it.
    async fn at_any_node(&mut self, f: Verb, name: &str, owner: &str) {
        for _ in 0..self.nodes.node_count() {
            if !matches!(self.attempt(f, name, owner).await, LockOutcome::Fail { .. }) {
                break;
            }
        }
    }

    /// Executes and records an operation, and moves on to the next node after an error.
    async fn attempt(&mut self, f: Verb, name: &str, owner: &str) -> LockOutcome {
        let position = self.log.invoke(|| LockOperation {
            client: self.number,
            f,
            name: name.to_owned(),
            owner: owner.to_owned(),
            node: self.nodes.name().to_owned(),
            invoked: self.clock.now(),
            completed: Nanos::MAX,
            outcome: LockOutcome::Unknown { error: "the load has ended".to_owned() },
        });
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
        self.log.complete(position, |one| (one.completed, one.outcome) = (self.clock.now(), outcome.clone()));
        outcome
    }

    async fn send(&self, f: Verb, name: &str, owner: &str) -> Result<LockOutcome, LockError> {
        let node = self.nodes.connection();
        let if_held = |is_held, done| if is_held { done } else { LockOutcome::NotHeld };
        Ok(match f {
            Verb::Renew => if_held(node.renew(name, owner).await?, LockOutcome::Renewed),
            Verb::Release => if_held(node.release(name, owner).await?, LockOutcome::Released),
            Verb::Acquire => match node.acquire(name, owner).await? {
                Acquisition::Granted { token, ttl } => {
                    LockOutcome::Granted { token, ttl: nanos(ttl.unwrap_or(self.options.ttl)) }
                }
                Acquisition::Refused { holder } => LockOutcome::Refused { holder },
            },
        })
    }
}
